{{- /*
The hooks of the next upgrade compare their values with these. The name ignores fullnameOverride, so
that they also notice a change of that value.
*/}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "flotilla.defaultName" . }}-installed
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "flotilla.labels" (list $ "installed") | nindent 4 }}
data:
  INSTALLED_VALUES: {{ include "flotilla.fixedValues" . | quote }}
  INSTALLED_PODS: {{ include "flotilla.podsChecksum" . | quote }}
  {{- /* Argo CD runs hooks only when an ordinary object differs. */}}
  VALUES_CHECKSUM: {{ toJson .Values | sha256sum | quote }}
