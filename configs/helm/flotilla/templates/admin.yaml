{{- if .Values.admin.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "flotilla.metadata" (list $ "admin") | nindent 2 }}
spec:
  strategy: {type: Recreate} # so that kubectl exec never picks a pod that is about to go
  selector:
    matchLabels:
      {{- include "flotilla.labels" (list $ "admin") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "flotilla.labels" (list $ "admin") | nindent 8 }}
        {{- with .Values.hooks.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      enableServiceLinks: false
      {{- include "flotilla.toolsPod" (dict "root" $ "script" "exec sleep inf") }}
{{- end }}
