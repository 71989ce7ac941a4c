{{- /*
`helm template | kubectl apply` changes the StatefulSets without waiting for any hook, so the API server
guards them instead. kubectl ignores the annotation of a test hook and installs this policy. Helm and
Argo CD, which run the hooks in order, leave it out.
*/}}
{{- if and .Values.hooks.admissionPolicy (not .Values.dev) }}
{{- $f := include "flotilla.facts" . | fromYaml }}
{{- $name := printf "%s.%s.flotilla" $f.name .Release.Namespace }}
{{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "flotilla.labels" (list $ "policy") | nindent 4 }}
  annotations: {{ toJson $annotations }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
        resourceNames: [{{ $f.name }}-broker, {{ $f.name }}-controller]
  validations:
    - expression: object.metadata.name.endsWith("-broker") || object.spec.replicas == oldObject.spec.replicas
      message: controller.replicas cannot change.
    - expression: object.spec.replicas >= oldObject.spec.replicas
      messageExpression: >-
        "Decommission the brokers first, and then apply again: flotilla cluster scale --timeout 24h --brokers " +
        string(object.spec.replicas) +
        " && kubectl --namespace {{ .Release.Namespace }} scale statefulset/{{ $f.name }}-broker --replicas " +
        string(object.spec.replicas)
    {{- if .Values.hooks.requireHealthy }}
    - expression: >-
        object.spec.template == oldObject.spec.template || object.spec.updateStrategy.type == "OnDelete" ||
        oldObject.status.?readyReplicas.orValue(0) >= oldObject.spec.replicas
      message: >-
        A pod is not ready, so a restart could take a quorum away.
        See "Replacing a broken pod first" in docs/reference/helm-chart.md.
    {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "flotilla.labels" (list $ "policy") | nindent 4 }}
  annotations: {{ toJson $annotations }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
