{{/* Fields of every pod. */}}
{{- define "flotilla.pod" -}}
automountServiceAccountToken: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes the values of a role. */}}
{{- define "flotilla.placement" -}}
{{- range $key, $value := pick . "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{- dict $key $value | toYaml | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}

{{/* Fields of every container. */}}
{{- define "flotilla.container" -}}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes (list $ ROLE). The source of the volume with the certificates of all its nodes. */}}
{{- define "flotilla.nodeSecrets" -}}
{{- $ := first . }}{{ $role := last . }}{{ $f := include "flotilla.facts" $ | fromYaml -}}
projected:
  defaultMode: 288 # 0440
  sources:
    - secret: {name: {{ $f.name }}-metrics, optional: true, items: [{key: token, path: token}]}
    {{- range (get $f $role).mountedIds }}
    - secret:
        name: {{ $f.name }}-{{ $role }}-{{ . }}
        optional: true
        items: [{key: ca.crt, path: {{ . }}/ca.pem}, {key: tls.crt, path: {{ . }}/cert.pem}, {key: tls.key, path: {{ . }}/key.pem}]
    {{- end }}
{{- end }}

{{/*
The pods of a StatefulSet share one template, so their volume has the keys of the whole role. Only this
sidecar mounts it, and passes the pod's own files to the node. A subPath would miss renewals, and an
emptyDir would stop kubectl drain. The containers of a pod share /dev/shm.
*/}}
{{- define "flotilla.copyKeys" -}}
id=$FLOTILLA_NODE_ID copied=
trap 'exit 0' TERM
while true; do
    from=$(readlink -e /etc/flotilla/role/..data || echo /etc/flotilla/role)
    if [ "$from" != "$copied" ]; then
        old=$(readlink /dev/shm/keys || true) new=$(mktemp -d /dev/shm/keys.XXXXXX)
        for file in $id token; do
            [ ! -e "$from/$file" ] || cp -RL "$from/$file" "$new"
        done
        [ -d "$from" ] # the kubelet has not replaced it meanwhile
        ln -sfn "$new" /dev/shm/keys
        rm -rf "$old"
        copied=$from
    fi
    sleep 2 & wait
done
{{- end }}

{{/*
The rest of the spec of a pod that runs a script with the flotilla command, as the administrator.
Takes a dict of root and script, and optionally provisions and runsBeforeRelease.
*/}}
{{- define "flotilla.toolsPod" -}}
{{- $ := .root }}{{ $f := include "flotilla.facts" $ | fromYaml }}
      {{- include "flotilla.pod" $ | nindent 6 }}
      {{- include "flotilla.placement" $.Values.controller }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: flotilla
          image: {{ quote $f.toolsImage }}
          {{- include "flotilla.container" $ | nindent 10 }}
          workingDir: /dev/shm # writable, and unlike an emptyDir no obstacle to kubectl drain
          command:
            - sh
            - -euc
            {{- /* The kubelet expands $(NAME), and reduces $$ to $. */}}
            - |
              {{- .script | replace "$" "$$" | nindent 14 }}
          env:
            - name: FLOTILLA_CONTROLLERS
              value: {{ range $i, $id := $f.controller.ids }}{{ if $i }},{{ end }}{{ $f.name }}-controller-{{ $id }}.{{ $f.domain }}:9190{{ end }}
            {{- if $f.secure }}
            - {name: FLOTILLA_CERTS, value: /etc/flotilla/admin}
            {{- end }}
          {{- if .runsBeforeRelease }}
            - name: INSTALLED_MANIFESTS
              valueFrom: {configMapKeyRef: {name: {{ $f.name }}-controller, key: controller.yaml, optional: true}}
          envFrom:
            - configMapRef: {name: {{ include "flotilla.defaultName" $ }}-installed, optional: true}
          {{- end }}
          resources: {{ toJson $.Values.hooks.resources }}
          {{- $volumes := ternary (include "flotilla.provisionVolumes" $ | fromYaml) dict (not (empty .provisions)) }}
          {{- if or $f.secure $volumes }}
          volumeMounts:
            {{- if $f.secure }}
            - {name: admin, mountPath: /etc/flotilla/admin, readOnly: true}
            {{- end }}
            {{- range $path, $volume := $volumes }}
            - {name: {{ $volume.name }}, mountPath: {{ $path }}, readOnly: true}
            {{- end }}
      volumes:
        {{- range $volumes }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
        {{- if $f.secure }}
        - name: admin
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ $f.name }}-admin
                  optional: {{ not (empty .runsBeforeRelease) }}
                  items: [{key: ca.crt, path: ca.pem}, {key: tls.crt, path: cert.pem}, {key: tls.key, path: key.pem}]
              {{- range $i, $user := ternary $.Values.users list (not (empty .provisions)) }}
              - secret:
                  name: {{ quote $user.passwordSecret.name }}
                  optional: true # so that the script can name a missing one
                  items: [{key: {{ quote $user.passwordSecret.key }}, path: password-{{ $i }}}]
              {{- end }}
        {{- end }}
{{- end }}
