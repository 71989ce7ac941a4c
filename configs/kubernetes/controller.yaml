# Generated from the Helm chart by configs/helm/generate-manifests. Change it with a kustomize patch.
apiVersion: v1
kind: Service
metadata:
  name: flotilla-controller
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-controller
    app.kubernetes.io/instance: "flotilla"
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: flotilla-controller}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9190}
    - {name: http, port: 9645}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-controller-1
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-controller-1
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-controller-1}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9190}
    - {name: http, port: 9645}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-controller-2
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-controller-2
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-controller-2}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9190}
    - {name: http, port: 9645}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-controller-3
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-controller-3
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-controller-3}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9190}
    - {name: http, port: 9645}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-console
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-console
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {app.kubernetes.io/name: flotilla-controller}
  sessionAffinity: ClientIP # a session exists on one controller
  ports:
    - {name: https, port: 9645}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla-controller
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-controller
    app.kubernetes.io/instance: "flotilla"
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: flotilla-controller}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: flotilla-node
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-node
    app.kubernetes.io/instance: "flotilla"
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: flotilla-controller-config
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-controller-config
    app.kubernetes.io/instance: "flotilla"
data:
  controller.yaml: |
    allow:
    - 10.0.0.0/8
    - 100.64.0.0/10
    - 172.16.0.0/12
    - 192.168.0.0/16
    console_hosts: localhost,flotilla-console,flotilla-console.flotilla,flotilla-console.flotilla.svc,flotilla-console.flotilla.svc.cluster.local
    controllers:
    - 1@flotilla-controller-1.flotilla.svc:9190
    - 2@flotilla-controller-2.flotilla.svc:9190
    - 3@flotilla-controller-3.flotilla.svc:9190
    data: /var/lib/flotilla/data
    http: 0.0.0.0:9645
    http_tls: true
    listen: 0.0.0.0:9190
  start-controller: |
    set -eua
    id=$FLOTILLA_NODE_ID
    tls=/etc/flotilla/tls # only the hook that checks the configuration mounts it
    [ -d $tls ] || tls=/dev/shm/keys
    FLOTILLA_TLS__CA=$tls/$id/ca.pem
    FLOTILLA_TLS__CERT=$tls/$id/cert.pem
    FLOTILLA_TLS__KEY=$tls/$id/key.pem
    FLOTILLA_HTTP_TOKEN_FILE=$tls/token
    if [ ! -e "$FLOTILLA_TLS__CERT" ]; then
        echo "The Secret flotilla-controller-$id is missing. Create it with: flotilla cert init DIR" \
            "--kubernetes flotilla --namespace flotilla | kubectl create -f -" \
            "(with cert issue instead if the cluster already has a CA)" >&2
        exit 1
    fi
    if [ ! -e "$FLOTILLA_HTTP_TOKEN_FILE" ]; then
        # Without the Secret flotilla-metrics, a random token keeps /metrics closed.
        FLOTILLA_HTTP_TOKEN_FILE=$(mktemp -p /dev/shm)
        head -c 24 /dev/urandom | base64 > "$FLOTILLA_HTTP_TOKEN_FILE"
    fi
    exec flotilla-controller --config /etc/flotilla/config/controller.yaml "$@"
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flotilla-controller
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-controller
    app.kubernetes.io/instance: "flotilla"
spec:
  serviceName: flotilla-controller
  replicas: 3
  ordinals: {start: 1} # the ordinal is the node id
  podManagementPolicy: Parallel # a node needs the others to become ready
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {matchLabels: {app.kubernetes.io/name: flotilla-controller}}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: flotilla-controller
        app.kubernetes.io/instance: "flotilla"
      annotations:
        checksum/config: "ad5175e5d3a91d3c3789fdd4ed4c67f26737f2ce6c49d49c43ba2e9bf41601dd"
        kubectl.kubernetes.io/default-container: controller
    spec:
      serviceAccountName: flotilla-node
      enableServiceLinks: false # they would set FLOTILLA_* variables
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app.kubernetes.io/name: flotilla-controller}}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # a pod must be able to return to its volume
          labelSelector: {matchLabels: {app.kubernetes.io/name: flotilla-controller}}
      initContainers:
        - name: keys
          image: "flotilla:latest"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          restartPolicy: Always
          command:
            - sh
            - -euc
            - |
              id=$$FLOTILLA_NODE_ID copied=
              trap 'exit 0' TERM
              while true; do
                  from=$$(readlink -e /etc/flotilla/role/..data || echo /etc/flotilla/role)
                  if [ "$$from" != "$$copied" ]; then
                      old=$$(readlink /dev/shm/keys || true) new=$$(mktemp -d /dev/shm/keys.XXXXXX)
                      for file in $$id token; do
                          [ ! -e "$$from/$$file" ] || cp -RL "$$from/$$file" "$$new"
                      done
                      [ -d "$$from" ] # the kubelet has not replaced it meanwhile
                      ln -sfn "$$new" /dev/shm/keys
                      rm -rf "$$old"
                      copied=$$from
                  fi
                  sleep 2 & wait
              done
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
      containers:
        - name: controller
          image: "flotilla:latest"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [sh, /etc/flotilla/config/start-controller]
          env:
            - name: FLOTILLA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: control, containerPort: 9190}
            - {name: http, containerPort: 9645}
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 450
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz/caught-up, port: http, scheme: HTTPS}
            periodSeconds: 3
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: config, mountPath: /etc/flotilla/config, readOnly: true}
      volumes:
        - {name: config, configMap: {name: flotilla-controller-config}}
        - name: tls
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: {name: flotilla-metrics, optional: true, items: [{key: token, path: token}]}
              - secret:
                  name: flotilla-controller-1
                  optional: true
                  items: [{key: ca.crt, path: 1/ca.pem}, {key: tls.crt, path: 1/cert.pem}, {key: tls.key, path: 1/key.pem}]
              - secret:
                  name: flotilla-controller-2
                  optional: true
                  items: [{key: ca.crt, path: 2/ca.pem}, {key: tls.crt, path: 2/cert.pem}, {key: tls.key, path: 2/key.pem}]
              - secret:
                  name: flotilla-controller-3
                  optional: true
                  items: [{key: ca.crt, path: 3/ca.pem}, {key: tls.crt, path: 3/cert.pem}, {key: tls.key, path: 3/key.pem}]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
