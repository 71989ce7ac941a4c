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
              {{- include "flotilla.configScript" (list $ .) | replace "$" "$$" | nindent 14 }}
          resources: {{ toJson $.Values.hooks.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/flotilla/config, readOnly: true}
            {{- if $f.secure }}
            - {name: {{ . }}-tls, mountPath: /etc/flotilla/tls, readOnly: true}
            {{- end }}
            {{- range $i, $secret := $.Values.secretMounts }}
            - {name: secret-{{ $i }}, mountPath: /etc/flotilla/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
            {{- if and $.Values.notifySecret (eq . "controller") }}
            - {name: notify, mountPath: /etc/flotilla/notify, readOnly: true}
            {{- end }}
        {{- end }}
      volumes:
        {{- with .Values.notifySecret }}
        - {name: notify, secret: {secretName: {{ quote . }}, defaultMode: 288, optional: true}}
        {{- end }}
        {{- range $i, $secret := .Values.secretMounts }}
        - {name: secret-{{ $i }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288, optional: true}}
        {{- end }}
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
{{ include "flotilla.hook" (list $ "check-changes" "pre-install,pre-upgrade" 2) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: true
      {{- include "flotilla.toolsPod" (dict "root" $ "script" (include "flotilla.changesScript" $) "runsBeforeRelease" true) }}
{{- if and .Values.hooks.requireHealthy (not .Values.dev) }}
---
{{ include "flotilla.hook" (list $ "check-health" "pre-install,pre-upgrade" 3) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: true
      {{- include "flotilla.toolsPod" (dict "root" $ "script" (include "flotilla.healthScript" $) "runsBeforeRelease" true) }}
{{- end }}
---
{{ include "flotilla.hook" (list $ "check-rollback" "pre-rollback" 1) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: true
      {{- include "flotilla.toolsPod" (dict "root" $ "script" (include "flotilla.rollbackScript" $) "runsBeforeRelease" true) }}
---
{{ include "flotilla.hook" (list $ "reprovision" "post-rollback" 1) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      {{- include "flotilla.toolsPod" (dict "root" $ "script" (print (include "flotilla.rollbackAdvice" $) "\n" (include "flotilla.provisionScript" $)) "provisions" true) }}
{{- $provisionPod := include "flotilla.toolsPod" (dict "root" $ "script" (include "flotilla.provisionScript" $) "provisions" true) }}
---
{{ include "flotilla.hook" (list $ "provision" "post-install,post-upgrade" 1) }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      {{- $provisionPod }}
{{- /*
With --wait, that hook runs only once the parent chart's pods are ready, and they may need the topics
for that. A subchart therefore also runs it as an ordinary Job. A Job cannot change or run again, so
each revision has another name.
*/}}
{{- if and (not .Chart.IsRoot) (include "flotilla.declaresObjects" .) }}
{{- $spec := include "flotilla.jobSpec" (list $ "provision") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- $checksum := print .Release.Revision $spec $provisionPod | sha256sum | trunc 8 }}
  {{- include "flotilla.metadata" (list $ (print "provision-" $checksum)) | nindent 2 }}
{{ $spec }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      {{- $provisionPod }}
{{- end }}
