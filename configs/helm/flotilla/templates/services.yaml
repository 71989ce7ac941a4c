{{- $f := include "flotilla.facts" . | fromYaml }}
{{- /*
Each node is addressed through a ClusterIP Service of its own. The pod's address changes with every
restart, and DNS caches would give the old one to its peers for another 30 seconds. Id 0 stands for
the headless Service of the role.
*/}}
{{- range $role := list "controller" "broker" }}
{{- range $id := prepend (get $f $role).ids 0 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list $ (ternary $role (print $role "-" $id) (not $id))) | nindent 2 }}
spec:
  {{- if $id }}
  selector: {statefulset.kubernetes.io/pod-name: {{ $f.name }}-{{ $role }}-{{ $id }}}
  {{- else }}
  clusterIP: None
  selector: {app.kubernetes.io/name: {{ $f.name }}-{{ $role }}}
  {{- end }}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    {{- range $name, $port := (get $f $role).ports }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list $ "console") | nindent 2 }}
spec:
  selector: {app.kubernetes.io/name: {{ $f.name }}-controller}
  sessionAffinity: ClientIP # a session exists on one controller
  ports:
    - {name: {{ ternary "https" "http" $f.secure }}, port: 9645}
{{- if .Values.schemaRegistry.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list $ "registry") | nindent 2 }}
spec:
  selector: {app.kubernetes.io/name: {{ $f.name }}-controller}
  ports:
    - {name: {{ ternary "https" "http" $f.secure }}, port: 8081}
{{- end }}
{{- if (.Values.httpApi).enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list $ "http") | nindent 2 }}
spec:
  selector: {app.kubernetes.io/name: {{ $f.name }}-broker}
  ports:
    # The name leaves out the pods that have not been restarted with the listener yet.
    - {name: {{ ternary "https" "http" $f.secure }}, port: 8082, targetPort: http-api}
{{- end }}
