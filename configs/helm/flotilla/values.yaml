# docs/reference/helm-chart.md explains these values.

# One broker and one controller, insecure and with small volumes, for tests.
dev: false
# No TLS and no authentication: every pod that reaches the cluster can read and delete its data.
insecure: false
# Starts the name of every object. Empty means the release's name, and RELEASE-flotilla in a subchart.
fullnameOverride: ""

image:
  repository: flotilla # where you pushed the image that the Dockerfile builds
  tag: "" # empty means the chart's version
  toolsTag: "" # for the hooks and the admin pod; empty means the same as tag
  pullPolicy: IfNotPresent
  pullSecrets: []

# Options of both brokers and controllers, such as remote.bucket.
config: {}

broker:
  replicas: 3
  config: {}
  storage: {size: 100Gi, className: ""} # fixed at installation
  resources:
    requests: {cpu: "1", memory: 1Gi}
  onePerNode: true # false spreads the pods over the nodes only where possible
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

controller:
  replicas: 3 # 1, 3 or 5; fixed at installation
  config: {}
  storage: {size: 2Gi, className: ""}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
  onePerNode: true
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

# Gives the claims the label app.kubernetes.io/instance. Kubernetes allows that only at installation.
labelClaims: false

# The brokers mount this many certificates, so that growing up to it restarts nothing.
maxBrokers: 12

# By default, the Secrets of `flotilla cert init --kubernetes` must exist.
tls:
  certManager:
    enabled: false
    issuerRef: {} # a CA of this cluster only; empty creates one
    brokerHosts: [] # further names and addresses; {id} is the broker's id

# Clients outside Kubernetes.
external:
  type: none # NodePort or LoadBalancer
  host: "" # what a broker advertises, with {id}, {nodeIP} or {nodeName}
  nodePort: 31090 # of the bootstrap Service; broker N has this plus N
  port: 9094 # of each load balancer
  annotations: {} # {id} is the broker's id, or "bootstrap"
  sourceRanges: []

# Logins with the tokens of an identity provider. Setting jwks turns them on.
oauth:
  jwks: "" # https:// URL of its key set
  issuer: ""
  audience: []
  consoleAudience: "" # the client id of the console's sign-on proxy
  principalClaim: sub
  groupsClaim: "" # lets acls name Group:NAME

console:
  hosts: [] # further names that browsers use
  tokenHeader: "" # in which a sign-on proxy passes the user's token

schemaRegistry:
  enabled: false

# REST and SQS clients.
httpApi:
  enabled: false

# A hook makes the cluster match these, or fails. It removes the ACLs, users and settings that an
# earlier release created and this one lacks. It never deletes a topic.
topics: [] # {name: orders, partitions: 6, config: {retention.ms: 604800000}}
users: [] # {name: shop, passwordSecret: {name: shop, key: password}}
acls: [] # {principal: shop, producer: true, topics: [orders]}
# Files for flotilla apply, in order, and the schemas that they name. The values above override them.
clusterFiles: [] # {name: shop.yaml, text: "queues: {jobs: {}}"}

# A pod with the flotilla command and the administrator's certificate, for kubectl exec.
admin:
  enabled: true

hooks:
  requireHealthy: true # refuse to restart pods while that could take a quorum away
  admissionPolicy: true # guards the StatefulSets where kubectl applies the rendered chart
  timeout: 24h # for decommissions and new brokers; Helm's own --timeout applies too
  podAnnotations: {}
  # These two are also the admin pod's.
  podLabels: {}
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 1Gi}

serviceAccount:
  annotations: {} # such as eks.amazonaws.com/role-arn
  tokenAudience: "" # mounts a token with this audience at /etc/flotilla/identity/token

# Each of these Secrets is mounted at /etc/flotilla/secrets/NAME.
secretMounts: []

# A Secret with the key notify.yaml, which names the receivers of alerts. Only controllers mount it.
notifySecret: ""

# Both need the Prometheus operator.
monitoring:
  podMonitor: false
  rules: "" # --set-file monitoring.rules=configs/prometheus/alerts.yaml
  labels: {}

ipv6: false
clusterDomain: cluster.local

# Set the three ids to null where the platform assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
