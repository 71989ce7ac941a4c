{{- $f := include "flotilla.facts" . | fromYaml }}
{{- if .Values.monitoring.podMonitor }}
{{- range $role := list "controller" "broker" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "flotilla.metadata" (list $ $role) | nindent 2 }}
    {{- with $.Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: {{ $f.name }}-{{ $role }}}}
  podMetricsEndpoints:
    - port: http
      {{- if $f.secure }}
      scheme: https
      authorization: {credentials: {name: {{ $f.name }}-metrics, key: token}}
      tlsConfig:
        serverName: {{ $f.name }}-{{ $role }}.{{ $f.domain }}
        ca: {secret: {name: {{ $f.name }}-{{ $role }}-1, key: ca.crt}}
      {{- end }}
      relabelings:
        # The alerts and the dashboard expect one job for each cluster, whose name starts like this.
        - {action: replace, targetLabel: job, replacement: flotilla/{{ $.Release.Namespace }}/{{ $f.name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "flotilla.metadata" (list $ "alerts") | nindent 2 }}
    {{- with $.Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- fromYaml . | toYaml | nindent 2 }}
{{- end }}
