# Three controllers. docs/operations/kubernetes.md creates the secret that they need.
apiVersion: v1
kind: ConfigMap
metadata:
  name: flotilla-controller
data:
  controller.yaml: |
    data: /var/lib/flotilla/data
    controllers:
      - 1@flotilla-controller-1.flotilla-controller.flotilla.svc:9190
      - 2@flotilla-controller-2.flotilla-controller.flotilla.svc:9190
      - 3@flotilla-controller-3.flotilla-controller.flotilla.svc:9190
    listen: 0.0.0.0:9190
    # Pod addresses change, so all private ranges are allowed. Narrow this to the pod network.
    allow: [10.0.0.0/8, 100.64.0.0/10, 172.16.0.0/12, 192.168.0.0/16]
    tls.ca: /etc/flotilla/secret/ca.pem
    http: 0.0.0.0:9645
    http_tls: true
    http_token_file: /etc/flotilla/secret/metrics-token
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-controller
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes must find each other to become ready
  selector: {app.kubernetes.io/name: flotilla-controller}
  ports:
    - {name: control, port: 9190}
    - {name: http, port: 9645}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla-controller
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla-controller}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flotilla-controller
spec:
  serviceName: flotilla-controller
  replicas: 3
  ordinals: {start: 1} # the ordinal is the node id
  podManagementPolicy: Parallel # a new cluster needs all controllers at once
  minReadySeconds: 30 # time to catch up before the next pod restarts
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla-controller}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla-controller}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # they would set FLOTILLA_* variables
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: flotilla-controller}
      containers:
        - name: controller
          image: flotilla
          command: [flotilla-controller, --config, /etc/flotilla/config/controller.yaml]
          env:
            - name: FLOTILLA_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: FLOTILLA_TLS__CERT
              value: /etc/flotilla/secret/$(FLOTILLA_NODE_ID)-cert.pem
            - name: FLOTILLA_TLS__KEY
              value: /etc/flotilla/secret/$(FLOTILLA_NODE_ID)-key.pem
          ports:
            - {name: control, containerPort: 9190}
            - {name: http, containerPort: 9645}
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 450
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 250m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: config, mountPath: /etc/flotilla/config, readOnly: true}
            - {name: secret, mountPath: /etc/flotilla/secret, readOnly: true}
      volumes:
        - name: config
          configMap: {name: flotilla-controller}
        - name: secret
          secret: {secretName: flotilla-controller, defaultMode: 288} # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
