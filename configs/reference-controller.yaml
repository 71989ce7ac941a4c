# Every option, with its default.
# Any of them can be left out. In the environment log.segment.bytes is
# FLOTILLA_LOG__SEGMENT__BYTES, on the command line --set log.segment.bytes=64MiB;
# --set wins over the environment, the environment over the file.
#
#   flotilla-controller --config FILE

# Who this process is: unique among the brokers, and among the controllers. Never give the id of
# a process whose data folder still exists to another one.
# Allowed: 0 to 2147483647.
node_id: 1

# The data folder, made when it is missing. One process at a time has it locked.
# Allowed: text of 1 to 511 bytes. Default: ./flotilla-data/controller-<node_id>.
data: ./flotilla-data/controller-1

# Where this controller listens for brokers, other controllers, the flotilla command and Kafka's
# admin tools.
# Allowed: host:port, as in 10.0.0.1:9092 or [::1]:9092.
listen: 127.0.0.1:9190

# How others reach this controller. Needed only by a newcomer, which is not in its own list of
# controllers.
# Allowed: host:port, as in 10.0.0.1:9092 or [::1]:9092. Default: this node's entry in controllers.
advertised: 127.0.0.1:9190

# All controllers, 1, 3 or 5, this one among them; the same list for each. A new cluster is born
# when all of them are there; later it only says where to look, so who moves one changes its
# address in all files and restarts them.
# Allowed: 1, 3 or 5 different ones, each node id@host:port, as in 1@10.0.0.1:9190. Default: this controller alone.
controllers: [1@127.0.0.1:9190]

# From where, beside loopback and the addresses of configured controllers, calls are taken: from
# processes of the cluster, whose node id, role and cluster are checked as well, and by
# controllers from the flotilla command.
# Allowed: up to 64 addresses and networks, as in 10.1.2.3, 10.1.0.0/16, fd00::/8.
allow: []

# Listen beyond loopback although nothing is encrypted and nobody is asked who they are. Whoever
# reaches the port can read, write and delete.
# Allowed: true or false.
insecure: false

# Where /metrics, /healthz and /readyz are served.
# Allowed: host:port, as in 10.0.0.1:9092 or [::1]:9092.
http: 127.0.0.1:9645

# The least important line that still goes to stderr.
# Allowed: debug, info, warn or error.
log_level: info

# How many files are made durable at once: file syncs each, filesystem syncs them together, auto
# does the latter where the file system reports its errors.
# Allowed: auto, file or filesystem.
sync: auto

# How long a leader may be silent before others elect a new one. The same in all processes.
# Allowed: 300ms to 1m, in ms, s, m, h or d.
election_timeout: 750ms

# Bytes of requests and answers held at one time. At the limit sockets are not read until some
# have left; it is no cap on the process.
# Allowed: 16MiB to 1TiB, in B, KiB, MiB, GiB or TiB.
memory: 256MiB

# Connections at one time at each listener. One more is closed at once.
# Allowed: 16 to 1000000.
max.connections: 10000

# How long a broker may take to start or stop a partition before the command is sent again.
# Allowed: 1s to 10m, in ms, s, m, h or d.
command_timeout: 30s

# How long a broker may be silent before the controllers take it for gone.
# Allowed: 1s to 10m, in ms, s, m, h or d (a plain number is ms).
broker.session.timeout.ms: 9s

# How long a replica whose log is lost or damaged, and a broker that came back with an empty
# data folder, wait for a person; then they are made anew from the others, if a majority of each
# partition is well without them. Counted by the leading controller from when it first saw it,
# anew by each new leader. 0: never.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
replace_after: 10m

# Partitions of a topic that is created without a number: by brokers for topics that they create
# themselves, by controllers for requests that leave it open.
# Allowed: 1 to 10000.
num.partitions: 1

# Replicas of a topic that is created without a number. -1: 3, or 1 with fewer than 3 brokers,
# raised as brokers join. 2 and 4 stand still sooner than 1 and 3 do.
# Allowed: -1, or 1 to 5.
default.replication.factor: -1

# In this time all that lies on disk is read once, at most 5 MB a second, so that damage is
# found before a reader needs those bytes. 0: never.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
scrub_every: 7d
