# Generated from the Helm chart by configs/helm/generate-manifests. Change it with a kustomize patch.
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker
    app.kubernetes.io/instance: "flotilla"
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: flotilla-broker}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-1
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-1
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-1}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-2
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-2
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-2}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-3
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-3
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-3}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-4
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-4
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-4}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-5
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-5
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-5}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-6
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-6
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-6}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-7
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-7
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-7}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-8
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-8
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-8}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-9
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-9
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-9}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-10
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-10
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-10}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-11
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-11
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-11}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-broker-12
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-12
    app.kubernetes.io/instance: "flotilla"
spec:
  selector: {statefulset.kubernetes.io/pod-name: flotilla-broker-12}
  publishNotReadyAddresses: true # the nodes must reach each other to become ready
  ports:
    - {name: control, port: 9093}
    - {name: http, port: 9644}
    - {name: kafka, port: 9092}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla-broker
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker
    app.kubernetes.io/instance: "flotilla"
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: flotilla-broker}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: flotilla-broker-config
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker-config
    app.kubernetes.io/instance: "flotilla"
data:
  broker.yaml: |
    allow:
    - 10.0.0.0/8
    - 100.64.0.0/10
    - 172.16.0.0/12
    - 192.168.0.0/16
    controllers:
    - 1@flotilla-controller-1.flotilla.svc:9190
    - 2@flotilla-controller-2.flotilla.svc:9190
    - 3@flotilla-controller-3.flotilla.svc:9190
    data: /var/lib/flotilla/data
    http: 0.0.0.0:9644
    http_tls: true
    listeners.control.bind: 0.0.0.0:9093
    listeners.control.kind: control
    listeners.kafka.authentication:
    - mtls
    - scram-sha-512
    listeners.kafka.bind: 0.0.0.0:9092
    listeners.kafka.kind: kafka
    listeners.kafka.tls.enabled: true
    low_disk: 2GiB
  start-broker: |
    set -eua
    id=$FLOTILLA_NODE_ID
    [ -z "$NODE_ZONE" ] || FLOTILLA_RACK=$NODE_ZONE
    FLOTILLA_MACHINE=$NODE_NAME
    FLOTILLA_LISTENERS__CONTROL__ADVERTISED=flotilla-broker-$id.flotilla.svc:9093
    FLOTILLA_LISTENERS__KAFKA__ADVERTISED=flotilla-broker-$id.flotilla.svc:9092
    tls=/etc/flotilla/tls # only the hook that checks the configuration mounts it
    [ -d $tls ] || tls=/dev/shm/keys
    FLOTILLA_TLS__CA=$tls/$id/ca.pem
    FLOTILLA_TLS__CERT=$tls/$id/cert.pem
    FLOTILLA_TLS__KEY=$tls/$id/key.pem
    FLOTILLA_HTTP_TOKEN_FILE=$tls/token
    if [ ! -e "$FLOTILLA_TLS__CERT" ]; then
        echo "The Secret flotilla-broker-$id is missing. Create it with: flotilla cert init DIR" \
            "--kubernetes flotilla --namespace flotilla | kubectl create -f -" \
            "(with cert issue instead if the cluster already has a CA)" >&2
        exit 1
    fi
    if [ ! -e "$FLOTILLA_HTTP_TOKEN_FILE" ]; then
        # Without the Secret flotilla-metrics, a random token keeps /metrics closed.
        FLOTILLA_HTTP_TOKEN_FILE=$(mktemp -p /dev/shm)
        head -c 24 /dev/urandom | base64 > "$FLOTILLA_HTTP_TOKEN_FILE"
    fi
    # Clients reconnect just after a broker stops. If the pod's address is gone by then, but still behind
    # its Service, they wait for their connect timeout. The pod therefore stays to refuse them.
    set +e
    linger_seconds=0
    flotilla-broker --config /etc/flotilla/config/broker.yaml "$@" &
    trap 'linger_seconds=5; kill -TERM $!' TERM
    trap 'kill -HUP $!' HUP
    while true; do
        wait $!
        status=$?
        kill -0 $! 2> /dev/null || break # a signal also ends the wait
    done
    sleep $linger_seconds
    exit $status
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flotilla-broker
  namespace: "flotilla"
  labels:
    app.kubernetes.io/name: flotilla-broker
    app.kubernetes.io/instance: "flotilla"
spec:
  serviceName: flotilla-broker
  replicas: 3
  ordinals: {start: 1} # the ordinal is the node id
  podManagementPolicy: Parallel # a node needs the others to become ready
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {matchLabels: {app.kubernetes.io/name: flotilla-broker}}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: flotilla-broker
        app.kubernetes.io/instance: "flotilla"
      annotations:
        checksum/config: "88374c4870bd7c55953996be745da38df0b523e43cad22bff3f8b607f72a6637"
        kubectl.kubernetes.io/default-container: broker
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
              labelSelector: {matchLabels: {app.kubernetes.io/name: flotilla-broker}}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # a pod must be able to return to its volume
          labelSelector: {matchLabels: {app.kubernetes.io/name: flotilla-broker}}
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
        - name: broker
          image: "flotilla:latest"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [sh, /etc/flotilla/config/start-broker]
          env:
            - name: FLOTILLA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: NODE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          ports:
            - {name: control, containerPort: 9093}
            - {name: http, containerPort: 9644}
            - {name: kafka, containerPort: 9092}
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
            # DNS caches keep the pod addresses behind the bootstrap name for 30 seconds. One of them
            # stays valid only if replacing three pods takes longer. Evictions ignore minReadySeconds.
            initialDelaySeconds: 15
            periodSeconds: 3
            timeoutSeconds: 5
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: config, mountPath: /etc/flotilla/config, readOnly: true}
      volumes:
        - {name: config, configMap: {name: flotilla-broker-config}}
        - name: tls
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: {name: flotilla-metrics, optional: true, items: [{key: token, path: token}]}
              - secret:
                  name: flotilla-broker-1
                  optional: true
                  items: [{key: ca.crt, path: 1/ca.pem}, {key: tls.crt, path: 1/cert.pem}, {key: tls.key, path: 1/key.pem}]
              - secret:
                  name: flotilla-broker-2
                  optional: true
                  items: [{key: ca.crt, path: 2/ca.pem}, {key: tls.crt, path: 2/cert.pem}, {key: tls.key, path: 2/key.pem}]
              - secret:
                  name: flotilla-broker-3
                  optional: true
                  items: [{key: ca.crt, path: 3/ca.pem}, {key: tls.crt, path: 3/cert.pem}, {key: tls.key, path: 3/key.pem}]
              - secret:
                  name: flotilla-broker-4
                  optional: true
                  items: [{key: ca.crt, path: 4/ca.pem}, {key: tls.crt, path: 4/cert.pem}, {key: tls.key, path: 4/key.pem}]
              - secret:
                  name: flotilla-broker-5
                  optional: true
                  items: [{key: ca.crt, path: 5/ca.pem}, {key: tls.crt, path: 5/cert.pem}, {key: tls.key, path: 5/key.pem}]
              - secret:
                  name: flotilla-broker-6
                  optional: true
                  items: [{key: ca.crt, path: 6/ca.pem}, {key: tls.crt, path: 6/cert.pem}, {key: tls.key, path: 6/key.pem}]
              - secret:
                  name: flotilla-broker-7
                  optional: true
                  items: [{key: ca.crt, path: 7/ca.pem}, {key: tls.crt, path: 7/cert.pem}, {key: tls.key, path: 7/key.pem}]
              - secret:
                  name: flotilla-broker-8
                  optional: true
                  items: [{key: ca.crt, path: 8/ca.pem}, {key: tls.crt, path: 8/cert.pem}, {key: tls.key, path: 8/key.pem}]
              - secret:
                  name: flotilla-broker-9
                  optional: true
                  items: [{key: ca.crt, path: 9/ca.pem}, {key: tls.crt, path: 9/cert.pem}, {key: tls.key, path: 9/key.pem}]
              - secret:
                  name: flotilla-broker-10
                  optional: true
                  items: [{key: ca.crt, path: 10/ca.pem}, {key: tls.crt, path: 10/cert.pem}, {key: tls.key, path: 10/key.pem}]
              - secret:
                  name: flotilla-broker-11
                  optional: true
                  items: [{key: ca.crt, path: 11/ca.pem}, {key: tls.crt, path: 11/cert.pem}, {key: tls.key, path: 11/key.pem}]
              - secret:
                  name: flotilla-broker-12
                  optional: true
                  items: [{key: ca.crt, path: 12/ca.pem}, {key: tls.crt, path: 12/cert.pem}, {key: tls.key, path: 12/key.pem}]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
