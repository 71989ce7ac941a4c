# Every option, with its default.
# Any of them can be left out. In the environment log.segment.bytes is
# FLOTILLA_LOG__SEGMENT__BYTES, on the command line --set log.segment.bytes=64MiB;
# --set wins over the environment, the environment over the file.
#
#   flotilla-broker --config FILE

# Who this process is: unique among the brokers, and among the controllers. Never give the id of
# a process whose data folder still exists to another one.
# Allowed: 0 to 2147483647.
node_id: 1

# The data folder, made when it is missing. One process at a time has it locked.
# Allowed: text of 1 to 511 bytes. Default: ./flotilla-data/broker-<node_id>.
data: ./flotilla-data/broker-1

# Which rack, room or zone this broker fails with. Replicas of a partition go to different racks
# first; consumers that name the same one (client.rack) read here. Empty: none.
# Allowed: text of 0 to 255 bytes.
rack: ""

# Where this broker listens, by names of your choice. A file that has listeners replaces the
# default ones; environment and --set change or add single ones.
#
#   kind
#     Who connects here: Kafka clients, or controllers and other brokers. A broker has one
#     control listener and at least one for kafka.
#     Allowed: kafka or control.
#
#   bind
#     Where this listener listens. [::]:9092 takes IPv6 and IPv4.
#     Allowed: host:port, as in 10.0.0.1:9092 or [::1]:9092.
#
#   advertised
#     What those who come through this listener are told to connect to.
#     Allowed: host:port, as in 10.0.0.1:9092 or [::1]:9092. Default: the same as bind.
listeners:
  kafka:
    kind: kafka
    bind: 127.0.0.1:9092
    advertised: 127.0.0.1:9092
  control:
    kind: control
    bind: 127.0.0.1:9093
    advertised: 127.0.0.1:9093

# All controllers, 1, 3 or 5. Names are resolved anew at every connection. With the node id in
# front (1@host:port) the one that answers must have it.
# Allowed: 1, 3 or 5 different ones, each host:port or node id@host:port.
controllers: [127.0.0.1:9190]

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
http: 127.0.0.1:9644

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

# With less free space than this on the data folder's disk a broker hands its partitions over to
# others. Those without a majority that has room refuse writes; reads, deletes and votes go on.
# Allowed: 1MiB to 1024TiB, in B, KiB, MiB, GiB or TiB.
low_disk: 256MiB

# Connections at one time at each listener. One more is closed at once.
# Allowed: 16 to 1000000.
max.connections: 10000

# How long the files of a deleted topic stay in the trash folder before they are removed.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
erase_grace: 1m

# Create a topic when a client that allows it asks for one that does not exist.
# Allowed: true or false.
auto.create.topics.enable: true

# Partitions of a topic that is created without a number: by brokers for topics that they create
# themselves, by controllers for requests that leave it open.
# Allowed: 1 to 10000.
num.partitions: 1

# Replicas of a topic that is created without a number. -1: 3, or 1 with fewer than 3 brokers,
# raised as brokers join. 2 and 4 stand still sooner than 1 and 3 do.
# Allowed: -1, or 1 to 5.
default.replication.factor: -1

# The largest record batch that is taken.
# Allowed: 1KiB to 16MiB, in B, KiB, MiB, GiB or TiB.
message.max.bytes: 1048588

# Size at which a partition begins its next file.
# Allowed: 1MiB to 2147483647, in B, KiB, MiB, GiB or TiB.
log.segment.bytes: 1GiB

# Age at which a partition begins its next file.
# Allowed: 1ms to 36500d, in ms, s, m, h or d (a plain number is ms).
log.roll.ms: 7d

# Age at which records may be deleted, whole files at a time. -1: never.
# Allowed: -1, or 1ms to 36500d, in ms, s, m, h or d (a plain number is ms).
log.retention.ms: 7d

# Size of a partition above which its oldest files are deleted. -1: no limit.
# Allowed: -1, or 1 or more, in B, KiB, MiB, GiB or TiB.
log.retention.bytes: -1

# How often a partition looks for files to delete.
# Allowed: 100ms to 1d, in ms, s, m, h or d (a plain number is ms).
log.retention.check.interval.ms: 5m

# How often a broker looks for partitions to compact, where a topic's cleanup.policy says so.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
log.cleaner.backoff.ms: 15s

# In this time all that lies on disk is read once, at most 5 MB a second, so that damage is
# found before a reader needs those bytes. 0: never.
# Allowed: 0ms to 365d, in ms, s, m, h or d.
scrub_every: 7d

# Partitions of __consumer_offsets, which is made with the first consumer group: over so many
# leaders the consumer groups can be spread. It cannot be changed later.
# Allowed: 1 to 10000.
offsets.topic.num.partitions: 50

# Replicas of __consumer_offsets, as default.replication.factor.
# Allowed: -1, or 1 to 5.
offsets.topic.replication.factor: -1

# How long committed offsets are kept after the last member of their consumer group has left,
# or, without members, after their commit.
# Allowed: 1 to 2147483647.
offsets.retention.minutes: 10080

# The shortest session.timeout.ms that a member of a consumer group may have: who is silent for
# so long is taken for dead, and the others get its partitions.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
group.min.session.timeout.ms: 6s

# The longest session.timeout.ms that a member of a consumer group may have.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
group.max.session.timeout.ms: 30m

# The same for members that speak the protocol of KIP-848 (group.protocol=consumer), who cannot
# ask for one. They are told to be heard every 5 s, or three times as often as this.
# Allowed: 1ms to 1d, in ms, s, m, h or d (a plain number is ms).
group.consumer.session.timeout.ms: 45s

# Members that one consumer group may have. The next one is turned away.
# Allowed: 1 to 2147483647.
group.max.size: 10000
