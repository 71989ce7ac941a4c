# Every option, with its default.
# All of them are optional. In the environment, log.segment.bytes is written
# FLOTILLA_LOG__SEGMENT__BYTES, and on the command line --set log.segment.bytes=64MiB.
# --set overrides the environment, and the environment overrides the file.
#
#   flotilla-controller --config FILE

# Id of this node. It must be unique among the brokers, or among the controllers. Reuse an id
# only to replace a node whose data directory is lost.
# Allowed: 0 to 2147483647.
node_id: 1

# Data directory. It is created if it is missing, and only one process can use it at a time. A
# leading ~ and $VARIABLES are expanded.
# Allowed: text of 1 to 511 bytes. Default: ./flotilla-data/controller-<node_id>.
data: ./flotilla-data/controller-1

# Address on which this controller accepts connections from brokers, other controllers, the
# flotilla command and Kafka admin tools.
# Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092".
listen: 127.0.0.1:9190

# Address at which other nodes reach this controller. Set it on a controller that joins an
# existing cluster and is therefore not in its own controllers list.
# Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092". Default: this node's entry in controllers.
advertised: 127.0.0.1:9190

# Node ids and addresses of all controllers (1, 3 or 5), including this one. Use the same list
# on every controller. A new cluster is bootstrapped once all of them are running. After that
# the list only supplies addresses: to move a controller, change its address on every node and
# restart the nodes.
# Allowed: 1, 3 or 5 different controllers, each ID@HOST:PORT, as in 1@10.0.0.1:9190. Default: only this controller.
controllers: [1@127.0.0.1:9190]

# Networks from which other nodes may connect, in addition to loopback and the addresses in
# controllers. The node id, role and cluster id of a connecting node are checked as well. On a
# controller the list also applies to the flotilla command. It does not restrict Kafka clients
# of a broker.
# Allowed: up to 64 addresses and networks, as in 10.1.2.3, 10.1.0.0/16, fd00::/8.
allow: []

# Allow every port of this node to listen on addresses other than loopback without TLS and
# authentication. Any client that can reach such a port can read, write and delete data.
# Allowed: true or false.
insecure: false

# Mutual TLS between brokers and controllers. require uses only TLS. accept and dial are the
# steps by which a running cluster gets there: both accept TLS and plaintext, and dial also
# opens its own connections with TLS. SIGHUP reloads all tls options.
# Allowed: off, accept, dial or require. Default: require if tls.cert is set, otherwise off.
tls.cluster: off

# PEM file with the CA certificates of this cluster. Do not share a CA between clusters: it
# issues the identities of nodes and administrators.
# Allowed: text of 0 to 511 bytes.
tls.ca: ""

# PEM file with this node's certificate, as written by flotilla cert init. Certificate, key and
# CA files are reloaded within 10 seconds of a change.
# Allowed: text of 0 to 511 bytes.
tls.cert: ""

# PEM file with this node's unencrypted private key. It must not be world-readable.
# Allowed: text of 0 to 511 bytes.
tls.key: ""

# Key exchange groups in OpenSSL's syntax, such as X25519:P-256. Empty follows the system's
# OpenSSL policy.
# Allowed: text of 0 to 511 bytes.
tls.groups: ""

# User name of a client certificate: its common name (cn), or its whole subject in the form of
# Java's X500Principal.getName(), which Kafka uses by default (dn).
# Allowed: cn or dn.
tls.principal: cn

# Ways in which the flotilla command and Kafka admin tools may authenticate to this controller:
# mtls for a certificate, and SASL mechanisms.
# Allowed: a list of mtls, SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER. Default: all (OAUTHBEARER only with oauth.jwks), or none if tls.cluster is off.
authentication: []

# Whether ACLs are checked. enforce denies what no ACL allows. audit allows it but records it in
# the audit log. The cluster's mode applies instead if it is stricter. SIGHUP reloads this
# option.
# Allowed: off, audit or enforce. Default: enforce if any listener has authentication, otherwise off.
authorization: off

# Accept ACLs while authorization is off, and do not report that they can be evaded. flotilla
# dev sets it. Never set it in production.
# Allowed: true or false.
development: false

# Principals that may do everything, in addition to the holders of administrator certificates.
# An entry counts only while most brokers have it too. SIGHUP reloads this option.
# Allowed: up to 32 principals, as in User:alice, Admin:root.
super_users: []

# Principals that this node rejects regardless of ACLs, even while the controllers are down. All
# nodes reject those that most brokers list. SIGHUP reloads this option.
# Allowed: up to 32 principals, as in User:alice, Admin:root.
deny_principals: []

# File that receives authentications, denials and administrative changes as JSON lines. SIGHUP
# reopens it. Empty disables the audit log.
# Allowed: text of 0 to 511 bytes.
audit_file: ""

# File or https:// URL with the JSON Web Key Set that verifies OAUTHBEARER tokens. It can be set
# only in the configuration file.
# Allowed: text of 0 to 511 bytes.
oauth.jwks: ""

# PEM file with the CAs that verify the server of oauth.jwks. Empty means the system's CAs.
# Allowed: text of 0 to 511 bytes.
oauth.jwks_ca: ""

# Value that the iss claim of a token must have.
# Allowed: text of 0 to 511 bytes.
oauth.issuer: ""

# Comma-separated values, of which the aud claim of a token must contain one.
# Allowed: text of 0 to 511 bytes.
oauth.audience: ""

# Comma-separated audiences that only the console accepts, usually the client id of its sign-on
# proxy. Keep them out of oauth.audience, or the proxy's ID tokens may log in to Kafka too.
# Allowed: text of 0 to 511 bytes.
oauth.console_audience: ""

# Accept tokens that have no aud claim, as Amazon Cognito issues them. Such a token logs in even
# if oauth.issuer issued it for another service.
# Allowed: true or false.
oauth.allow_missing_audience: false

# Claim of a token that holds the user name.
# Allowed: text of 1 to 255 bytes.
oauth.principal_claim: sub

# Claim of a token that lists the user's groups, which ACLs name as Group:NAME. Dots select a
# nested claim, as in realm_access.roles. Empty means that users have no groups. Set it on every
# node that accepts tokens.
# Allowed: text of 0 to 511 bytes.
oauth.groups_claim: ""

# Text between the groups of a claim that is one string, such as a comma or a space. Empty means
# that an Allow must name the whole string. A Deny binds any part of it.
# Allowed: text of 0 to 511 bytes.
oauth.groups_separator: ""

# Time after which a SASL client must authenticate again or is disconnected (KIP-368). 0 means
# no limit other than the expiry of an OAUTHBEARER token.
# Allowed: 0ms to 365d, in ms, s, m, h or d (a plain number is ms).
connections.max.reauth.ms: 0ms

# Address of the HTTP server for /metrics, /healthz and /readyz.
# Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092".
http: 127.0.0.1:9645

# Serve HTTPS instead of HTTP on the http address.
# Allowed: true or false.
http_tls: false

# PEM file with the certificate for HTTPS. Empty means tls.cert.
# Allowed: text of 0 to 511 bytes.
http_cert: ""

# PEM file with the private key for HTTPS. Empty means tls.key.
# Allowed: text of 0 to 511 bytes.
http_key: ""

# File with the bearer token that /metrics requires. It must not be world-readable. Empty means
# that no token is required.
# Allowed: text of 0 to 511 bytes.
http_token_file: ""

# Allow the HTTP server to bind to an address other than loopback without http_tls and
# http_token_file. Anyone who can reach it can then read the metrics.
# Allowed: true or false.
http_insecure: false

# Serve the web console at /console/ on the http address.
# Allowed: true or false.
console: true

# Comma-separated host names under which browsers may reach the console, besides localhost and
# the hosts of http and advertised. It also applies to /metrics and the schema registry on
# loopback without a login. With insecure, setting it also serves a console without
# authentication beyond loopback, where its sign-in link can be overheard.
# Allowed: text of 0 to 511 bytes.
console_hosts: ""

# HTTP header in which a sign-on proxy passes the user's signed token to the console, with or
# without Bearer. The oauth options verify it. Empty disables single sign-on.
# Allowed: text of 0 to 511 bytes.
console_token_header: ""

# File with the receivers of alerts. It must not be world-readable, and is reloaded when it
# changes. Empty sends nothing.
# Allowed: text of 0 to 511 bytes.
notify.file: ""

# Address on which the built-in schema registry serves Confluent's REST API, usually port 8081.
# It uses HTTPS if http_tls is set, and requires a login if authentication is set. Empty turns
# the server off.
# Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092".
schema_registry.listen: ""

# http:// or https:// URL of an outside schema registry with which the console decodes Avro,
# Protobuf and JSON Schema records. This option and the next two can be set only in the
# configuration file.
# Allowed: text of 0 to 511 bytes.
schema_registry.url: ""

# File with one line for the schema registry: USER:PASSWORD, or Bearer TOKEN. It is read at
# startup.
# Allowed: text of 0 to 511 bytes.
schema_registry.credentials_file: ""

# PEM file with the CAs that verify the schema registry. Empty means the system's CAs.
# Allowed: text of 0 to 511 bytes.
schema_registry.ca: ""

# Lowest severity of the log lines that are written to standard error. SIGHUP and flotilla
# cluster log-level change it at run time.
# Allowed: debug, info, warn or error.
log_level: info

# Format of the log. With json, each line is an object with time, level, message and fields.
# Allowed: text or json.
log_format: text

# How writes to several files are made durable. file calls fdatasync for each file, filesystem
# calls syncfs once for all of them, and auto uses syncfs only where the file system reports
# write errors through it.
# Allowed: auto, file or filesystem.
sync: auto

# Time without a message from a Raft leader after which its followers start an election. Use the
# same value on all nodes.
# Allowed: 300ms to 1m, in ms, s, m, h or d.
election_timeout: 750ms

# Memory budget for requests and responses in flight. At the limit the node stops reading from
# sockets until memory is released. This does not limit the total memory of the process.
# Allowed: 16MiB to 1TiB, with a unit such as KiB, MiB, GiB, MB or GB.
memory: 256MiB

# Maximum number of open connections per listener. Further connections are closed immediately.
# Allowed: 16 to 1000000.
max.connections: 10000

# Maximum number of open connections from one address to one listener. Further connections are
# closed immediately. The HTTP API closes an idle one instead.
# Allowed: 1 to 1000000.
max.connections.per.ip: 2000

# Time that a broker has to start or stop a partition replica before the controller sends the
# request again.
# Allowed: 1s to 10m, in ms, s, m, h or d.
command_timeout: 30s

# Time without a heartbeat after which the controllers consider a broker offline.
# Allowed: 1s to 10m, in ms, s, m, h or d (a plain number is ms).
broker.session.timeout.ms: 9s

# Move each partition's leadership back to its preferred replica once that replica has caught
# up. If false, leadership stays where it is until a preferred leader election is requested, for
# example with flotilla partition elect.
# Allowed: true or false.
auto.leader.rebalance.enable: true

# Move replicas whenever their numbers, leaders, disk use or traffic are uneven, as flotilla
# cluster rebalance does, and replace the replicas of a broker that stays offline. This also
# overrides manual reassignments. Use the same value on all controllers.
# Allowed: true or false.
auto_rebalance: false

# With auto_rebalance, the time that a broker may be offline before its replicas are rebuilt on
# other brokers. A broker in maintenance is exempt. The time restarts when the controller leader
# changes. 0 disables this.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
evacuate_after: 15m

# Time to wait for an operator before replacing a replica whose log is lost or corrupt, or the
# replicas of a broker that restarted with an empty data directory. They are rebuilt from the
# other replicas, provided that each partition has a healthy majority without them. The time
# counts from when the controller leader first sees the problem, and restarts when that leader
# changes. 0 disables automatic replacement.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
replace_after: 10m

# Default number of partitions of a new topic. The broker's value applies to automatically
# created topics, and the controller's value to CreateTopics requests that give no number.
# Allowed: 1 to 10000.
num.partitions: 1

# Default number of replicas of a new topic. -1 means 3, or 1 while there are fewer than 3
# brokers; such a topic gains replicas as brokers join. Use an odd number: 2 replicas tolerate
# no broker failure, and 4 tolerate only one, as 3 do.
# Allowed: -1, or 1 to 5.
default.replication.factor: -1

# Period in which the background scrub reads and verifies all data on disk, at no more than 5 MB
# per second, to find corruption before the data is needed. 0 disables the scrub.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
scrub_every: 7d

# URL of the S3-compatible store for tiered storage, such as https://s3.eu-west-1.amazonaws.com.
# Use the same endpoint, bucket and prefix on all nodes. They can be set only in the
# configuration file.
# Allowed: text of 0 to 200 bytes.
remote.endpoint: ""

# Region for which requests to the bucket are signed.
# Allowed: text of 1 to 63 bytes.
remote.region: us-east-1

# Name of the bucket, which must exist. Empty disables tiered storage.
# Allowed: text of 0 to 63 bytes.
remote.bucket: ""

# Start of the keys of this cluster's objects. Clusters that share a bucket need different
# prefixes, none of which lies inside another.
# Allowed: text of 0 to 200 bytes.
remote.prefix: ""

# Put the bucket's name into the path of the URL instead of into its host name.
# Allowed: true or false. Default: false for Amazon S3 unless the bucket's name has a dot, otherwise true.
remote.path_style: false

# PEM file with the CAs that verify the store. Empty means the system's CAs.
# Allowed: text of 0 to 511 bytes.
remote.ca: ""

# Allow an http:// endpoint other than loopback. Anyone who can read that network traffic can
# then read the records.
# Allowed: true or false.
remote.insecure: false

# File with aws_access_key_id, aws_secret_access_key and optionally aws_session_token, one name
# = value on each line. It must not be world-readable. Changes take effect without a restart.
# Allowed: text of 0 to 511 bytes.
remote.credentials_file: ""

# Where this node gets temporary credentials for the bucket, instead of remote.credentials_file.
# No other source is tried if it fails.
# Allowed: none, web_identity, container or instance.
remote.identity.source: none

# URL of the identity service. Empty means the platform's AWS_* variable for that source, or
# else Amazon's address.
# Allowed: text of 0 to 511 bytes.
remote.identity.endpoint: ""

# Role that web_identity assumes. Empty means $AWS_ROLE_ARN.
# Allowed: text of 0 to 511 bytes.
remote.identity.role_arn: ""

# File with the token for web_identity or container, which is read for each renewal. Empty means
# the platform's AWS_* variable.
# Allowed: text of 0 to 511 bytes.
remote.identity.token_file: ""

# PEM file with the CAs that verify the identity service. Empty means the system's CAs.
# Allowed: text of 0 to 511 bytes.
remote.identity.ca: ""

# HTTP proxy for the bucket and for web_identity, as http://[USER:PASSWORD@]HOST:PORT. Variables
# such as https_proxy are ignored.
# Allowed: text of 0 to 511 bytes.
remote.proxy: ""

# Id, alias or ARN of the KMS key with which the store encrypts new objects. Empty means the
# bucket's default.
# Allowed: text of 0 to 511 bytes.
remote.kms_key: ""

# Storage class of new objects that hold records, such as STANDARD_IA. Empty means the bucket's
# default.
# Allowed: text of 0 to 511 bytes.
remote.storage_class: ""

# File with the secret that encrypts the metadata backups in the bucket. Without it, they omit
# the users' credentials. Keep a copy outside the cluster.
# Allowed: text of 0 to 511 bytes.
remote.backup_key_file: ""

# Bytes per second that this node uploads at most, on average. 0 means no limit.
# Allowed: 0 to 1TiB, with a unit such as KiB, MiB, GiB, MB or GB.
remote.upload_rate: 0

# Longest time for which records and metadata wait for their upload; offsets can wait twice as
# long, and a compacted topic an hour longer while another topic is behind. A restore loses
# about this much. A shorter time costs more requests.
# Allowed: 100ms to 1d, in ms, s, m, h or d.
remote.upload_every: 5m

# Interval at which a partition's leader lists its objects, to delete orphans and to find
# missing ones. The objects of a deleted topic are purged again after this time.
# Allowed: 1s to 365d, in ms, s, m, h or d.
remote.list_every: 1d

# How long an object that is no longer needed stays in the bucket for reads that are in
# progress. On controllers, the least time for which a deleted topic can be restored.
# Allowed: 100ms to 365d, in ms, s, m, h or d.
remote.delete_after: 10m

# How long the controllers keep a deleted topic's objects in the bucket, so that it can be
# restored.
# Allowed: 100ms to 365d, in ms, s, m, h or d. Default: 1d, or remote.delete_after if that is set.
remote.keep_deleted_topics: 1d

# Where this node gets the AWS credentials with which mirrors log in to MSK (AWS_MSK_IAM). The
# bucket's credentials are never used for that.
# Allowed: none, web_identity, container or instance.
mirror.identity.source: none

# Like remote.identity.endpoint, for mirrors.
# Allowed: text of 0 to 511 bytes.
mirror.identity.endpoint: ""

# Like remote.identity.role_arn, for mirrors.
# Allowed: text of 0 to 511 bytes.
mirror.identity.role_arn: ""

# Like remote.identity.token_file, for mirrors.
# Allowed: text of 0 to 511 bytes.
mirror.identity.token_file: ""

# Like remote.identity.ca, for mirrors.
# Allowed: text of 0 to 511 bytes.
mirror.identity.ca: ""

# File with keys for MSK, instead of mirror.identity.source. It has the format of
# remote.credentials_file.
# Allowed: text of 0 to 511 bytes.
mirror.credentials_file: ""

# Brokers that may receive this node's IAM login, as HOST or *.DOMAIN, separated by commas. A
# receiver can use the login itself for 15 minutes.
# Allowed: text of 0 to 511 bytes.
mirror.iam_hosts: ""

# Like remote.proxy, for the token endpoints of mirrors. Kafka connections do not use it.
# Allowed: text of 0 to 511 bytes.
mirror.proxy: ""
