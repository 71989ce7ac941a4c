/* limits -- every bound of the product: what it bounds, why that size, what happens when it is
 * reached (wait, refuse, drop, close). */
#ifndef FLOTILLA_BASE_LIMITS_H
#define FLOTILLA_BASE_LIMITS_H

#include "common/base/assert.h"

#define KIB(n) ((size_t)(n) << 10)
#define MIB(n) ((size_t)(n) << 20)

/* One frame from a client, and an answer to one: a few names can ask for very much. Kafka's
 * socket.request.max.bytes. Larger: the connection is closed. */
#define LIMIT_FRAME_BYTES MIB(100)
/* One frame between our processes: a few appends of full batches. Larger: the link is closed. */
#define LIMIT_PEER_FRAME_BYTES MIB(80)
/* An admin request that a broker forwards. It fits the frames of a controller of feature level 1.
 * Larger: the client's connection is closed. */
#define LIMIT_FORWARDED_BYTES MIB(32)
/* One record batch, the ceiling of max.message.bytes. Larger: MESSAGE_TOO_LARGE. */
#define LIMIT_BATCH_BYTES MIB(64)
/* The same below feature level 2, because programs of level 1 take a larger batch for corruption. */
#define LIMIT_BATCH_BYTES_LEVEL_1 MIB(16)
/* Free space that a log needs to resume after a full disk, and that copies leave to the logs. */
#define LIMIT_DISK_HEADROOM_BYTES MIB(32)
/* Default of max.message.bytes, as in Kafka: 1 MiB and the batch header's 12 bytes of log overhead. */
#define LIMIT_BATCH_BYTES_DEFAULT (MIB(1) + 12)
/* A metadata command or any internal batch. */
#define LIMIT_COMMAND_BYTES MIB(4)
/* What decoding one request may take from its arena. Beyond: the request is refused. */
#define LIMIT_REQUEST_ARENA_BYTES MIB(64)
/* The same while those that wait hold twice the memory that the process was given: enough for whoever
 * asks for little. */
#define LIMIT_REQUEST_ARENA_SHORT_BYTES KIB(64)
/* Requests of one connection that wait for their answer; the next is not read from the socket. */
#define LIMIT_CONN_REQUESTS 128
/* Answers not yet taken by a connection's socket; beyond it the connection is not read. */
#define LIMIT_CONN_OUT_BYTES MIB(64)
/* A frame's bytes must make progress within this time, else the connection is closed. */
#define LIMIT_FRAME_PROGRESS_MS 30000
/* The same while memory is short: whoever holds some of it and stands still is in everybody's way. */
#define LIMIT_FRAME_PROGRESS_SHORT_MS 3000
/* Connections with nothing in flight are closed after this (Kafka's connections.max.idle.ms). */
#define LIMIT_CONN_IDLE_MS 600000
/* Elements of one array from the wire (Kafka 4.4 refuses more, too). */
#define LIMIT_ARRAY_ELEMENTS 1000000
/* Tagged fields of one struct from the wire (Kafka 4.4). */
#define LIMIT_TAGGED_FIELDS 10000
/* Entries that a leader sends beyond what a follower acknowledged (raft's max_inflight_entries).
 * Overlap W of a checkpoint is this plus one. */
#define LIMIT_INFLIGHT_ENTRIES 256
/* Entries that are appended and not yet committed, per raft group; beyond it proposals are BUSY.
 * raft's commit scan is linear in it. */
#define LIMIT_UNCOMMITTED_ENTRIES 4096
/* Bytes of raft frames queued for one peer; beyond it appends stay descriptors. */
#define LIMIT_PEER_OUT_BYTES MIB(16)
/* Entries read from disk at once for a follower, and one part of a snapshot transfer. */
#define LIMIT_APPEND_BYTES MIB(4)
/* What readers' sessions may remember in all: 200 bytes a partition. Beyond it who was silent longest
 * begins anew, and newcomers name all that they read in each request. */
#define LIMIT_FETCH_SESSIONS_BYTES MIB(64)
/* Names, as in Kafka: [a-zA-Z0-9._-]{1,249}, not "." or "..". */
#define LIMIT_TOPIC_NAME 249
#define LIMIT_REPLICATION 5
/* Start or stop commands in one message of a controller. A broker closes the connection on more. */
#define LIMIT_COMMAND_BATCH 256
#define LIMIT_PARTITIONS_PER_TOPIC 10000
/* Of all topics together; docs/internals/scaling.md says what bounds it. Internal topics may exceed it.
 * More: POLICY_VIOLATION. */
#define LIMIT_PARTITIONS 200000
/* The same below feature level 2. It cannot rise, because controllers of level 1 reject more. */
#define LIMIT_PARTITIONS_LEVEL_1 50000
/* The metadata of all topics must fit the arena of one request. More: POLICY_VIOLATION. */
#define LIMIT_TOPICS 50000
/* Deleted replicas that one broker has still to erase. At the limit no partition is created. */
#define LIMIT_UNERASED_REPLICAS 50000
/* Every broker receives all of these whenever one changes, and indexes them on its event loop. A
 * quota is one key of one entity. More: POLICY_VIOLATION. */
#define LIMIT_USERS 10000
#define LIMIT_ACCESS_KEYS 10000
#define LIMIT_ACCESS_KEYS_PER_USER 10
#define LIMIT_ACLS 50000
#define LIMIT_ACL_NAMES_BYTES MIB(16)
#define LIMIT_QUOTAS 10000
#define LIMIT_REVOKED_CERTIFICATES 10000
/* Credentials, ACLs or quotas that one request changes, as in Kafka. More: INVALID_REQUEST. */
#define LIMIT_ACCESS_CHANGES 10000
/* Groups that have settings. Every broker receives all of them whenever one changes. More:
 * POLICY_VIOLATION. */
#define LIMIT_CONFIGURED_GROUPS 10000
/* The id of such a group, in bytes. More: INVALID_REQUEST. */
#define LIMIT_CONFIGURED_GROUP_ID 512
/* Topics that one member of a share group subscribes to. More: INVALID_REQUEST. */
#define LIMIT_SHARE_SUBSCRIPTION 10000
#define LIMIT_BROKERS 1024
#define LIMIT_CONTROLLERS 5
/* Operations (rebalance, decommission, ...) that run at a time. More: the command is rejected. */
#define LIMIT_OPERATIONS 256
/* The metadata database in a backup, which travels in one response. More: the backup fails. */
#define LIMIT_BACKUP_BYTES MIB(60)
/* Operations that stay listed after they have ended. Older ones are forgotten. */
#define LIMIT_OPERATIONS_ENDED 32
/* Replicas that operations are creating on one broker at a time. Further moves wait their turn. */
#define LIMIT_MOVES_PER_BROKER 32
/* The encoded topology of a streams group, and its tasks. The coordinator checks and assigns them on
 * the event loop. More: STREAMS_INVALID_TOPOLOGY. */
#define LIMIT_STREAMS_TOPOLOGY_BYTES MIB(1)
#define LIMIT_STREAMS_TASKS 100000
/* The ids, endpoint and tags of one member of a streams group. More: INVALID_REQUEST. */
#define LIMIT_STREAMS_MEMBER_BYTES KIB(16)
/* Standbys of one task, and the tags that separate them. More: INVALID_CONFIG. */
#define LIMIT_STREAMS_STANDBYS 2
#define LIMIT_STREAMS_TAGS 8
/* Streams groups that one broker reports as unable to start. Further ones wait for a free place. */
#define LIMIT_FAILING_GROUPS 32
/* Protocols that one member of a consumer group offers to assign partitions by. More: INVALID_REQUEST. */
#define LIMIT_GROUP_PROTOCOLS 32
/* New members of one consumer group that got an id and have not come with it yet; the next is turned
 * away. */
#define LIMIT_GROUP_PENDING 10000
/* What the consumer groups here and their members take: names, subscriptions, assignments. At the limit
 * nobody new is taken in; a quarter above it nobody says more, or is assigned more, than before. */
#define LIMIT_GROUP_MEMBERS_BYTES MIB(256)
/* The memory of the transactional ids in one partition of __transaction_state. At the
 * limit a new id gets COORDINATOR_NOT_AVAILABLE; a sixth above it, so does a transaction that grows. */
#define LIMIT_TRANSACTION_STORE_BYTES MIB(48)
/* Requests that wait for one transactional id. More: CONCURRENT_TRANSACTIONS. */
#define LIMIT_TRANSACTION_WAITERS 16384
/* Calls from other brokers to the partition leaders of this one that have no reply yet. More are
 * dropped, and their senders retry. */
#define LIMIT_LEADER_CALLS 65536
/* The body of a request to the HTTP API, which leaves room for 1 MiB of escaped text. More: 413. */
#define LIMIT_HTTP_API_BODY_BYTES MIB(4)
/* Records in one request or response of the REST routes. More: 422, or a shorter response. */
#define LIMIT_HTTP_API_RECORDS 10000
/* A batch that the HTTP API reads, before and after decompression. The latter covers what Produce
 * accepts by default. More: 422. */
#define LIMIT_HTTP_API_BATCH_BYTES MIB(16)
#define LIMIT_HTTP_API_DECOMPRESSED_BYTES MIB(32)
/* What the HTTP API's requests on one broker take while they are served. More: 503. */
#define LIMIT_HTTP_API_MEMORY_BYTES MIB(256)
/* Replies that a leader keeps for repeated calls of the HTTP API. More: the oldest are dropped. */
#define LIMIT_HTTP_API_REPLIES_BYTES MIB(32)
/* Calls of the HTTP API that one broker serves as a leader. Waits may take half. More: 503. */
#define LIMIT_HTTP_API_CALLS 32768
/* The header by which a topic deduplicates. More: INVALID_RECORD. */
#define LIMIT_DEDUP_ID_BYTES 512
/* Ids that one partition has stored within five minutes. More: the error of a full queue. */
#define LIMIT_DEDUP_IDS 1048576
/* The subscriptions of one queue, or one policy. A string of Kafka's protocol can hold it. More:
 * INVALID_CONFIG. */
#define LIMIT_LONG_SETTING_BYTES 32000
/* The topics that one queue subscribes to. More: INVALID_CONFIG. */
#define LIMIT_SUBSCRIPTIONS_PER_QUEUE 250
/* The queues that one topic feeds. Its leaders apply every filter to every record. More:
 * POLICY_VIOLATION. */
#define LIMIT_SUBSCRIPTIONS_PER_TOPIC 1000
/* One message of Publish, and all of a PublishBatch, as at Amazon. More: InvalidParameter or
 * BatchRequestTooLong. */
#define LIMIT_SNS_MESSAGE_BYTES KIB(256)
/* The name of an SNS topic, which leaves room for SNS_TOPIC_SUFFIX. More: InvalidParameter. */
#define LIMIT_SNS_TOPIC_NAME 245
/* host:port text */
#define LIMIT_ADDRESS 272

static_assert(LIMIT_BATCH_BYTES < LIMIT_PEER_FRAME_BYTES, "one batch fits one frame");

#endif
