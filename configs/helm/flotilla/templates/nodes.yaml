{{- $f := include "flotilla.facts" . | fromYaml }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "flotilla.metadata" (list $ "node") | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- range $role := list "controller" "broker" }}
{{- $values := get $.Values $role }}
{{- $config := include "flotilla.config" (list $ $role) }}
{{- $script := include "flotilla.startScript" (list $ $role) }}
{{- $selector := printf "{matchLabels: {app.kubernetes.io/name: %s-%s}}" $f.name $role }}
{{- $scheme := ternary "HTTPS" "HTTP" $f.secure }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "flotilla.metadata" (list $ (print $role "-config")) | nindent 2 }}
data:
  {{ $role }}.yaml: |
    {{- $config | nindent 4 }}
  start-{{ $role }}: |
    {{- $script | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "flotilla.metadata" (list $ $role) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {{ $selector }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "flotilla.metadata" (list $ $role) | nindent 2 }}
spec:
  serviceName: {{ $f.name }}-{{ $role }}
  replicas: {{ len (get $f $role).ids }}
  ordinals: {start: 1} # the ordinal is the node id
  podManagementPolicy: Parallel # a node needs the others to become ready
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {{ $selector }}
  template:
    metadata:
      labels:
        {{- include "flotilla.labels" (list $ $role) | nindent 8 }}
        {{- with $values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        {{- /* A pod gets the service account's cloud identity only when it is created. */}}
        checksum/config: {{ print $config $script (toJson $.Values.serviceAccount.annotations) | sha256sum | quote }}
        kubectl.kubernetes.io/default-container: {{ $role }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ $f.name }}-node
      enableServiceLinks: false # they would set FLOTILLA_* variables
      terminationGracePeriodSeconds: 120
      {{- include "flotilla.pod" $ | nindent 6 }}
      {{- include "flotilla.placement" $values }}
      affinity:
        podAntiAffinity:
          {{- if $values.onePerNode }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {{ $selector }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {{ $selector }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # a pod must be able to return to its volume
          labelSelector: {{ $selector }}
      {{- if $f.secure }}
      initContainers:
        - name: keys
          image: {{ quote $f.image }}
          {{- include "flotilla.container" $ | nindent 10 }}
          restartPolicy: Always
          command:
            - sh
            - -euc
            - |
              {{- include "flotilla.copyKeys" $ | replace "$" "$$" | nindent 14 }}
          env:
            - name: FLOTILLA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          startupProbe:
            exec: {command: [test, -d, /dev/shm/keys]}
            periodSeconds: 1
            failureThreshold: 60
          resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {cpu: 50m, memory: 32Mi}}
          volumeMounts:
            - {name: tls, mountPath: /etc/flotilla/role, readOnly: true}
      {{- end }}
      containers:
        - name: {{ $role }}
          image: {{ quote $f.image }}
          {{- include "flotilla.container" $ | nindent 10 }}
          command: [sh, /etc/flotilla/config/start-{{ $role }}]
          env:
            - name: FLOTILLA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            {{- if eq $role "broker" }}
            - name: NODE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- end }}
          ports:
            {{- range $name, $port := (get $f $role).ports }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
            {{- if and (eq $role "broker") ($.Values.httpApi).enabled }}
            - {name: http-api, containerPort: 8082}
            {{- end }}
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 450
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz/caught-up, port: http, scheme: {{ $scheme }}}
            {{- if and (eq $role "broker") (not $.Values.dev) }}
            # DNS caches keep the pod addresses behind the bootstrap name for 30 seconds. One of them
            # stays valid only if replacing three pods takes longer. Evictions ignore minReadySeconds.
            initialDelaySeconds: 15
            {{- end }}
            periodSeconds: 3
            timeoutSeconds: 5
          resources:
            {{- if $.Values.dev }}
            requests: {cpu: 50m, memory: 128Mi}
            {{- else }}
            {{- toYaml $values.resources | nindent 12 }}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: config, mountPath: /etc/flotilla/config, readOnly: true}
            {{- if $.Values.serviceAccount.tokenAudience }}
            - {name: identity, mountPath: /etc/flotilla/identity, readOnly: true}
            {{- end }}
            {{- range $i, $secret := $.Values.secretMounts }}
            - {name: secret-{{ $i }}, mountPath: /etc/flotilla/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
            {{- if and $.Values.notifySecret (eq $role "controller") }}
            - {name: notify, mountPath: /etc/flotilla/notify, readOnly: true}
            {{- end }}
      volumes:
        {{- if and $.Values.notifySecret (eq $role "controller") }}
        {{- /* A missing Secret must not keep a controller down. */}}
        - {name: notify, secret: {secretName: {{ quote $.Values.notifySecret }}, defaultMode: 288, optional: true}}
        {{- end }}
        - {name: config, configMap: {name: {{ $f.name }}-{{ $role }}-config}}
        {{- if $f.secure }}
        - name: tls
          {{- include "flotilla.nodeSecrets" (list $ $role) | nindent 10 }}
        {{- end }}
        {{- with $.Values.serviceAccount.tokenAudience }}
        - name: identity
          projected:
            defaultMode: 288
            sources:
              - serviceAccountToken: {audience: {{ quote . }}, path: token}
        {{- end }}
        {{- range $i, $secret := $.Values.secretMounts }}
        - {name: secret-{{ $i }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- if $.Values.labelClaims }}
        labels: {app.kubernetes.io/instance: {{ quote $.Release.Name }}}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ if $.Values.dev }}2Gi{{ else }}{{ $values.storage.size }}{{ end }}}
{{- end }}
