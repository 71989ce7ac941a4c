{{- $f := include "flotilla.facts" . | fromYaml }}
{{- $manager := .Values.tls.certManager }}
{{- if $manager.enabled }}
{{- $issuer := $manager.issuerRef | default (dict "kind" "Issuer" "name" (print $f.name "-ca")) }}
{{- if not $manager.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "flotilla.metadata" (list $ "self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "flotilla.metadata" (list $ "ca") | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $f.name }} cluster CA
  secretName: {{ $f.name }}-ca
  duration: 87600h
  # With a new key, renewed nodes and the others would reject each other.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: {{ $f.name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "flotilla.metadata" (list $ "ca") | nindent 2 }}
spec:
  ca: {secretName: {{ $f.name }}-ca}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "flotilla.metadata" (list $ "admin") | nindent 2 }}
spec:
  commonName: admin
  secretName: {{ $f.name }}-admin
  uris: ["spiffe://flotilla/admin/admin"]
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {{ toJson $issuer }}
{{- range $role := list "controller" "broker" }}
{{- range $id := (get $f $role).ids }}
{{- $node := print $role "-" $id }}
{{- $services := list $node $role }}
{{- $hosts := list "localhost" }}
{{- if eq $role "controller" }}
{{- $services = concat $services (list "console" "registry") }}
{{- $hosts = concat $hosts $.Values.console.hosts }}
{{- else }}
{{- $services = append $services "http" }}
{{- $hosts = concat $hosts $manager.brokerHosts }}
{{- if and $f.external (not (contains "{node" $.Values.external.host)) }}
{{- $hosts = concat $hosts (list $.Values.external.host (replace "{id}" "bootstrap" $.Values.external.host)) }}
{{- end }}
{{- end }}
{{- range $services }}
{{- $hosts = append $hosts (include "flotilla.serviceNames" (list $ .)) }}
{{- end }}
{{- $names := list }}{{ $addresses := list }}
{{- range join "," $hosts | replace "{id}" (toString $id) | splitList "," | uniq }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "flotilla.metadata" (list $ $node) | nindent 2 }}
spec:
  commonName: {{ $f.name }}-{{ $node }}
  secretName: {{ $f.name }}-{{ $node }}
  uris: ["spiffe://flotilla/{{ $role }}/{{ $id }}"]
  dnsNames: {{ toJson $names }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- end }}
{{- end }}
