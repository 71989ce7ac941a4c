{{- $f := include "flotilla.facts" . | fromYaml }}
{{- if $f.external }}
{{- $external := .Values.external }}
{{- range $id := prepend $f.broker.ids 0 }}
{{- $label := $id | default "bootstrap" | toString }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list $ (print "external-" $label)) | nindent 2 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ replace "{id}" $label $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  externalTrafficPolicy: Local # login limits and ACLs need the client's own address
  publishNotReadyAddresses: true # a broker can lead some partitions while others catch up
  {{- if $id }}
  selector: {statefulset.kubernetes.io/pod-name: {{ $f.name }}-broker-{{ $id }}}
  {{- else }}
  selector: {app.kubernetes.io/name: {{ $f.name }}-broker}
  {{- end }}
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  ports:
    - name: kafka
      port: {{ $external.port }}
      targetPort: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.nodePort $id }}
      {{- end }}
{{- end }}
{{- end }}
