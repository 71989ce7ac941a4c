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

# Allow listening on addresses other than loopback. Connections are neither encrypted nor
# authenticated, so any client that can reach a port can read, write and delete data.
# Allowed: true or false.
insecure: false

# Address of the HTTP server for /metrics, /healthz and /readyz.
# Allowed: HOST:PORT, as in 10.0.0.1:9092 or "[::1]:9092".
http: 127.0.0.1:9645

# Lowest severity of the log lines that are written to standard error.
# Allowed: debug, info, warn or error.
log_level: info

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
