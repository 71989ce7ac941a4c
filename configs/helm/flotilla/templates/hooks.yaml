{{- $f := include "flotilla.facts" . | fromYaml }}
{{- $roles := list "controller" "broker" }}
{{- /*
The programs themselves check the new configuration before any pod gets it. The ConfigMaps still
have the old one, so the files come from this pod's annotations.
*/}}
{{ include "flotilla.hook" (list $ "check-config" "pre-install,pre-upgrade" 1) }}
        {{- range $roles }}
        flotilla/{{ . }}.yaml: {{ include "flotilla.config" (list $ .) | toJson }}
        flotilla/start-{{ . }}: {{ include "flotilla.startScript" (list $ .) | toJson }}
        {{- end }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      {{- include "flotilla.pod" $ | nindent 6 }}
      {{- include "flotilla.placement" .Values.controller }}
      containers:
        {{- range $roles }}
        - name: {{ . }}
          image: {{ quote $f.image }}
          {{- include "flotilla.container" $ | nindent 10 }}
          command:
            - sh
            - -euc
            - |
              export NODE_ZONE=zone NODE_NAME=node NODE_IP=192.0.2.1
              for id in {{ join " " (get $f .).ids }}; do
                  FLOTILLA_NODE_ID=$id sh /etc/flotilla/config/start-{{ . }} --print-config > /dev/null
              done
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/flotilla/config, readOnly: true}
            {{- if $f.secure }}
            - {name: {{ . }}-tls, mountPath: /etc/flotilla/tls, readOnly: true}
            {{- end }}
        {{- end }}
      volumes:
        - name: config
          downwardAPI:
            items:
              {{- range list "controller.yaml" "start-controller" "broker.yaml" "start-broker" }}
              - {path: {{ . }}, fieldRef: {fieldPath: "metadata.annotations['flotilla/{{ . }}']"}}
              {{- end }}
        {{- range ternary $roles list $f.secure }}
        - name: {{ . }}-tls
          {{- include "flotilla.nodeSecrets" (list $ .) | nindent 10 }}
        {{- end }}
---
{{ include "flotilla.hook" (list $ "check-replicas" "pre-install,pre-upgrade,pre-rollback" 2) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: true
      {{- include "flotilla.toolsPod" (dict "root" $ "script" (include "flotilla.shrinkScript" $) "certificateIsOptional" true) }}
{{- if and .Values.hooks.requireHealthy (not .Values.dev) }}
---
{{ include "flotilla.hook" (list $ "check-health" "pre-upgrade" 3) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: true
      {{- include "flotilla.toolsPod" (dict "root" $ "script" (include "flotilla.healthScript" $) "certificateIsOptional" true) }}
{{- end }}
---
{{ include "flotilla.hook" (list $ "provision" "post-install,post-upgrade,post-rollback" 1) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      {{- include "flotilla.toolsPod" (dict "root" $ "script" (include "flotilla.provisionScript" $) "users" .Values.users) }}
