{{/* A subchart adds its name or alias, because RELEASE-admin and the like may be its parent's. */}}
{{- define "flotilla.defaultName" -}}
{{ .Release.Name }}{{ if not .Chart.IsRoot }}-{{ .Chart.Name | lower | replace "_" "-" }}{{ end }}
{{- end }}

{{- define "flotilla.name" -}}
{{ .Values.fullnameOverride | default (include "flotilla.defaultName" .) }}
{{- end }}

{{/*
What the templates derive from the values. Each template starts with
`$f := include "flotilla.facts" . | fromYaml`. `flotilla cert --kubernetes` builds the same names.
*/}}
{{- define "flotilla.facts" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
name: {{ include "flotilla.name" . | quote }}
domain: {{ .Release.Namespace }}.svc
secure: {{ not (or .Values.insecure .Values.dev) }}
external: {{ ne .Values.external.type "none" }}
image: {{ printf "%s:%s" .Values.image.repository $tag | quote }}
toolsImage: {{ printf "%s:%s" .Values.image.repository (.Values.image.toolsTag | default $tag) | quote }}
{{- range $role := list "broker" "controller" }}
{{- $count := ternary 1 (get $.Values $role).replicas (not (empty $.Values.dev)) | int }}
{{ $role }}:
  ids: [{{ seq $count | replace " " ", " }}]
  {{- if eq $role "broker" }}
  mountedIds: [{{ seq (int $.Values.maxBrokers) | replace " " ", " }}]
  ports: {kafka: 9092, control: 9093, http: 9644}
  {{- else }}
  mountedIds: [{{ seq $count | replace " " ", " }}]
  ports: {control: 9190, http: 9645}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ SUFFIX). No label has a version, which would restart the pods. */}}
{{- define "flotilla.labels" -}}
{{- $ := first . -}}
app.kubernetes.io/name: {{ include "flotilla.name" $ }}-{{ last . }}
app.kubernetes.io/instance: {{ quote $.Release.Name }}
{{- end }}

{{/* Takes (list $ SUFFIX). It ends with the labels, so that more can follow. */}}
{{- define "flotilla.metadata" -}}
{{- $ := first . -}}
name: {{ include "flotilla.name" $ }}-{{ last . }}
namespace: {{ quote $.Release.Namespace }}
labels:
  {{- include "flotilla.labels" . | nindent 2 }}
{{- end }}

{{/* Takes (list $ SUFFIX). Every spelling of that Service's name, separated by commas. */}}
{{- define "flotilla.serviceNames" -}}
{{- $ := first . -}}
{{- $short := printf "%s-%s" (include "flotilla.name" $) (last .) -}}
{{- $long := printf "%s.%s" $short $.Release.Namespace -}}
{{ $short }},{{ $long }},{{ $long }}.svc,{{ $long }}.svc.{{ $.Values.clusterDomain }}
{{- end }}
