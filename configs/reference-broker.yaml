# Every option, with its default.
# All of them are optional. In the environment, log.segment.bytes is written
# FLOTILLA_LOG__SEGMENT__BYTES, and on the command line --set log.segment.bytes=64MiB.
# --set overrides the environment, and the environment overrides the file.
#
#   flotilla-broker --config FILE

# Id of this node. It must be unique among the brokers, or among the controllers. Reuse an id
# only to replace a node whose data directory is lost.
# Allowed: 0 to 2147483647.
node_id: 1

# Data directory. It is created if it is missing, and only one process can use it at a time. A
# leading ~ and $VARIABLES are expanded.
# Allowed: text of 1 to 511 bytes. Default: ./flotilla-data/broker-<node_id>.
data: ./flotilla-data/broker-1

# Rack or availability zone of this broker. Replicas of a partition are spread over racks, and
# consumers whose client.rack matches can fetch from this broker. Empty means no rack.
# Allowed: text of 0 to 255 bytes.
rack: ""

# Name of the machine that this broker shares with others in its rack. Replicas of a partition
# go to different machines if there are enough. Empty means the advertised host of the control
# listener; set it if brokers of one machine advertise different hosts, as containers do.
# Allowed: text of 0 to 255 bytes.
machine: ""

# The listeners of this broker, under names of your choice. Listeners in a file replace the
# default ones. The environment and --set change or add individual listeners.
#
#   kind
#     Traffic that this listener accepts: kafka for clients, control for controllers and other
#     brokers. A broker needs exactly one control listener and at least one kafka listener.
#     Allowed: kafka or control.
#
#   bind
#     Address that this listener binds to. "[::]:9092" accepts both IPv6 and IPv4.
#     Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092".
#
#   advertised
#     Address that clients or nodes using this listener are told to connect to. Required if bind
#     is a wildcard address.
#     Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092". Default: the same as bind.
#
#   advertised_for
#     Comma-separated entries NETWORK=HOST:PORT. A client is told the address of the first entry
#     whose network contains its IP address, instead of advertised. Other brokers still name
#     advertised, so use it only with a single broker, as flotilla dev does.
#     Allowed: text of 0 to 511 bytes.
#
#   authentication
#     Ways in which clients of this kafka listener may authenticate: mtls for a client
#     certificate, and SASL mechanisms. If the list is empty, every client is User:ANONYMOUS.
#     Allowed: a list of mtls, SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER.
#
#   tls.enabled
#     Require TLS on this kafka listener.
#     Allowed: true or false. Default: true if it has TLS files, or has authentication and tls.cert is set.
#
#   tls.cert
#     PEM file with the certificate that this listener presents, followed by its intermediate
#     certificates. Empty means the node's tls.cert.
#     Allowed: text of 0 to 511 bytes.
#
#   tls.key
#     PEM file with the private key of this listener's certificate. Empty means the node's
#     tls.key.
#     Allowed: text of 0 to 511 bytes.
#
#   tls.client_ca
#     PEM file with the CAs whose client certificates this listener accepts for mtls. Empty
#     means the node's tls.ca.
#     Allowed: text of 0 to 511 bytes.
#
#   insecure
#     Allow this listener to bind to an address other than loopback although it lacks TLS or
#     authentication.
#     Allowed: true or false.
#
#   insecure_cleartext_passwords
#     Offer PLAIN on this listener although it has no TLS (SASL_PLAINTEXT). Everyone who can
#     read its network traffic learns the passwords. Use it only until the clients have moved to
#     TLS or SCRAM.
#     Allowed: true or false.
listeners:
  kafka:
    kind: kafka
    bind: 127.0.0.1:9092
    advertised: 127.0.0.1:9092
    advertised_for: ""
    authentication: []
    tls.enabled: false
    tls.cert: ""
    tls.key: ""
    tls.client_ca: ""
    insecure: false
    insecure_cleartext_passwords: false
  control:
    kind: control
    bind: 127.0.0.1:9093
    advertised: 127.0.0.1:9093
    advertised_for: ""
    authentication: []
    tls.enabled: false
    tls.cert: ""
    tls.key: ""
    tls.client_ca: ""
    insecure: false
    insecure_cleartext_passwords: false

# Addresses of all controllers (1, 3 or 5). Host names are resolved again for every connection.
# If an entry has a node id (1@host:port), the controller at that address must have that id.
# Allowed: 1, 3 or 5 different controllers, each HOST:PORT or ID@HOST:PORT.
controllers: [127.0.0.1:9190]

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

# Whether ACLs are checked. enforce denies what no ACL allows. audit allows it but records it in
# the audit log. The cluster's mode applies instead if it is stricter. SIGHUP reloads this
# option.
# Allowed: off, audit or enforce. Default: enforce if any listener has authentication, otherwise off.
authorization: off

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
http: 127.0.0.1:9644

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

# Address on which the broker serves the REST routes and Amazon SQS's protocol, usually port
# 8082. It uses HTTPS if http_tls is set, and requires a login if any listener has
# authentication. Empty turns the server off.
# Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092".
http_api.listen: ""

# Comma-separated domain names under which clients may read from an HTTP API that has no
# authentication. IP addresses, names without a dot and advertised hosts are always accepted.
# Other names are rejected, to keep web pages out. It also applies to /metrics on loopback
# without a token.
# Allowed: text of 0 to 511 bytes.
http_api.hosts: ""

# Connections that the HTTP API keeps open. Each has a thread. Three quarters of them may wait
# in long polls. At the limit, the one that has been idle longest is closed.
# Allowed: 4 to 20000.
http_api.max_connections: 2000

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

# Threads that read and write sockets and run TLS when the event loop has much to transfer. With
# 0, the event loop does all of that itself. -1 means half of the cores that the process may
# use, at most 8, and 0 on two cores or fewer. Lower it if several brokers share a machine
# without CPU limits.
# Allowed: -1, or 0 to 64.
io_threads: -1

# Free space on the data directory's disk below which the broker hands leadership to other
# replicas. A partition rejects writes if a majority of its replicas is below this limit. Reads,
# deletions and elections continue.
# Allowed: 1MiB to 1024TiB, with a unit such as KiB, MiB, GiB, MB or GB.
low_disk: 256MiB

# Maximum number of open connections per listener. Further connections are closed immediately.
# Allowed: 16 to 1000000.
max.connections: 10000

# Maximum number of open connections from one address to one listener. Further connections are
# closed immediately. The HTTP API closes an idle one instead.
# Allowed: 1 to 1000000.
max.connections.per.ip: 2000

# Time that a follower may be behind its leader before it leaves the in-sync replica set (ISR).
# A follower that disconnects or stops responding leaves sooner.
# Allowed: 1s to 1d, in ms, s, m, h or d (a plain number is ms).
replica.lag.time.max.ms: 30s

# When another broker stops responding and has been replaced as a leader, tell librdkafka's
# clients and the CLI. This broker hides the other one in Metadata, closes producers'
# connections between two requests, and gives consumers a retriable error. If false, clients
# wait for their own timeouts.
# Allowed: true or false.
reconnect_clients: true

# Time for which the files of a deleted topic stay in the trash directory before they are
# removed.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
erase_grace: 1m

# Create a topic automatically when a client asks for one that does not exist and the client
# allows automatic creation.
# Allowed: true or false.
auto.create.topics.enable: true

# Default number of partitions of a new topic. The broker's value applies to automatically
# created topics, and the controller's value to CreateTopics requests that give no number.
# Allowed: 1 to 10000.
num.partitions: 1

# Default number of replicas of a new topic. -1 means 3, or 1 while there are fewer than 3
# brokers; such a topic gains replicas as brokers join. Use an odd number: 2 replicas tolerate
# no broker failure, and 4 tolerate only one, as 3 do.
# Allowed: -1, or 1 to 5.
default.replication.factor: -1

# Largest record batch that the broker accepts. The topic setting max.message.bytes overrides
# it.
# Allowed: 1KiB to 64MiB, with a unit such as KiB, MiB, GiB, MB or GB.
message.max.bytes: 1048588

# Size at which a partition starts a new segment file. The topic setting segment.bytes overrides
# it.
# Allowed: 1MiB to 2147483647, with a unit such as KiB, MiB, GiB, MB or GB.
log.segment.bytes: 1GiB

# Size at which the journal starts its next file. The journal makes the small appends of all
# partitions durable with one sync, and takes up to twice this space. 0 turns it off, so that
# every append is synced in its own segment.
# Allowed: 0 to 256MiB, with a unit such as KiB, MiB, GiB, MB or GB.
journal_size: 64MiB

# Age at which a partition starts a new segment file. The topic setting segment.ms overrides it.
# Allowed: 1ms to 36500d, in ms, s, m, h or d (a plain number is ms).
log.roll.ms: 7d

# Age after which records may be deleted. Whole segments are deleted at a time. -1 keeps records
# forever. A change applies once the brokers' files agree. The topic setting retention.ms
# overrides it.
# Allowed: -1, or 1ms to 36500d, in ms, s, m, h or d (a plain number is ms).
log.retention.ms: 7d

# Size of a partition above which its oldest segments are deleted. -1 means no limit. The topic
# setting retention.bytes overrides it.
# Allowed: -1, or 1 or more, with a unit such as KiB, MiB, GiB, MB or GB.
log.retention.bytes: -1

# Interval at which each partition checks for segments that retention allows it to delete.
# Allowed: 100ms to 1d, in ms, s, m, h or d (a plain number is ms).
log.retention.check.interval.ms: 5m

# Interval at which the broker checks for partitions to compact. It applies to topics whose
# cleanup.policy includes compact.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
log.cleaner.backoff.ms: 15s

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

# Size of a partition's waiting records at which an upload starts. Each object is built in
# remote.memory.
# Allowed: 4KiB to 256MiB, with a unit such as KiB, MiB, GiB, MB or GB.
remote.object_bytes: 64MiB

# How long an object that is no longer needed stays in the bucket for reads that are in
# progress. On controllers, the least time for which a deleted topic can be restored.
# Allowed: 100ms to 365d, in ms, s, m, h or d.
remote.delete_after: 10m

# How long the controllers keep a deleted topic's objects in the bucket, so that it can be
# restored.
# Allowed: 100ms to 365d, in ms, s, m, h or d. Default: 1d, or remote.delete_after if that is set.
remote.keep_deleted_topics: 1d

# Memory budget for uploads and for the cache of remote records. It is allocated only when it is
# needed.
# Allowed: 16MiB to 1TiB, with a unit such as KiB, MiB, GiB, MB or GB.
remote.memory: 256MiB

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

# Number of partitions of __consumer_offsets, over whose leaders the consumer groups are spread.
# The topic is created with the first consumer group, and the number cannot be changed
# afterwards.
# Allowed: 1 to 10000.
offsets.topic.num.partitions: 50

# Number of replicas of __consumer_offsets. -1 has the same meaning as in
# default.replication.factor.
# Allowed: -1, or 1 to 5.
offsets.topic.replication.factor: -1

# Minutes for which committed offsets are kept after their commit, and after the last member has
# left their consumer group. -1 keeps them as long as their records exist; after a week, such a
# group holds back no records and is not measured.
# Allowed: -1, or 1 to 2147483647.
offsets.retention.minutes: -1

# Smallest session.timeout.ms that a consumer may request. A member that sends no heartbeat for
# its session timeout is removed from its group, and its partitions are reassigned.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
group.min.session.timeout.ms: 6s

# Largest session.timeout.ms that a consumer may request.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
group.max.session.timeout.ms: 30m

# How long an empty group of the classic protocol waits for another member before it assigns
# partitions. Each member that joins restarts the wait, up to the consumers'
# max.poll.interval.ms. With 0 it waits 20 ms after each member, and at most 300 ms. Kafka's
# default is 3s.
# Allowed: 0ms to 2147483647ms, in ms, s, m, h or d (a plain number is ms).
group.initial.rebalance.delay.ms: 0ms

# Session timeout of consumers that use group.protocol=consumer (KIP-848), which cannot request
# their own. Their heartbeat interval is 5 seconds or a third of this value, whichever is
# shorter.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
group.consumer.session.timeout.ms: 45s

# How long a record may wait for a consumer group before the status lists the group. -1 sets no
# limit. flotilla group config --lag-limit overrides it for one group. Give every broker the
# same value.
# Allowed: -1, or 1ms to 36500d, in ms, s, m, h or d (a plain number is ms).
group.lag.limit.ms: 15m

# Prefix that the name of a share group's dead-letter topic must have. Empty allows any name.
# Allowed: text of 0 to 249 bytes.
errors.deadletterqueue.topic.name.prefix: ""

# Create a share group's dead-letter topic when it is needed and does not exist.
# Allowed: true or false.
errors.deadletterqueue.auto.create.topics.enable: false

# Maximum number of members of a consumer group. Further consumers are rejected with
# GROUP_MAX_SIZE_REACHED.
# Allowed: 1 to 2147483647.
group.max.size: 10000

# Number of partitions of __transaction_state, over whose leaders the transactional ids are
# spread. The topic is created for the first transactional producer, and the number cannot be
# changed afterwards.
# Allowed: 1 to 10000.
transaction.state.log.num.partitions: 50

# Number of replicas of __transaction_state. -1 has the same meaning as in
# default.replication.factor.
# Allowed: -1, or 1 to 5.
transaction.state.log.replication.factor: -1

# Largest transaction.timeout.ms that a producer may request. An abandoned transaction blocks
# read_committed consumers of its partitions until it times out.
# Allowed: 1ms to 2147483647ms, in ms, s, m, h or d (a plain number is ms).
transaction.max.timeout.ms: 1h

# Time after which the coordinator forgets a transactional id that has had no transaction. A
# producer that still uses the id must then be restarted.
# Allowed: 1ms to 2147483647ms, in ms, s, m, h or d (a plain number is ms).
transactional.id.expiration.ms: 7d
