{{- with .Values.clusterFiles }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "flotilla.clusterFilesName" $ }}
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "flotilla.labels" (list $ "files") | nindent 4 }}
data:
  {{- range . }}
  {{ quote .name }}: {{ toJson .text }}
  {{- end }}
{{- end }}
