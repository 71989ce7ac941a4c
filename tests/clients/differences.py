"""differences -- what differ leaves out of the comparison, and where Flotilla answers otherwise on purpose."""
import uuid

ZERO = uuid.UUID(int=0)
# Fields, and why nobody compares them.
IGNORED = {
    "throttle_time_ms": "always 0, because the compared clusters set no quotas",
    "error_message": "human-readable text", "message": "human-readable text", "documentation": "human-readable text",
    "cluster_id": "cluster-specific", "host": "cluster-specific", "port": "cluster-specific", "node_endpoints": "cluster-specific",
    "log_dir": "cluster-specific", "usable_bytes": "cluster-specific", "total_bytes": "cluster-specific", "session_id": "a random number",
    "producer_id": "the next free id", "generation_id": "the number of rebalances differs",
    "leader_epoch": "a Raft term, which starts at 1 or later", "committed_leader_epoch": "as leader_epoch",
    "current_leader": "contains a leader epoch", "diverging_epoch": "contains a leader epoch",
    "size_bytes": "Flotilla's logs also hold Raft's entries",
    "api_keys": "the served APIs differ",
    "may_change_replication": "echoes the request",
    "last_rebalance": "a field that only Flotilla has",
}
LEFT_OUT = {
    "DescribeQuorum": "describes the controllers, which differ",
    "UnregisterBroker": "the compared clusters have one broker",
    "UpdateFeatures": "would downgrade Kafka's features, so answers.py compares it",
    "AlterReplicaLogDirs": "names a directory, which differs, so answers.py compares it",
    **dict.fromkeys(("AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn", "TxnOffsetCommit", "WriteTxnMarkers", "DescribeProducers",
                     "DescribeTransactions", "ListTransactions"), "needs a live producer, so the scripted transactions compare it"),
    **dict.fromkeys(("ShareGroupHeartbeat", "ShareGroupDescribe", "ShareFetch", "ShareAcknowledge", "DescribeShareGroupOffsets",
                     "AlterShareGroupOffsets", "DeleteShareGroupOffsets"), "needs a live member, so the scripted share groups compare it"),
    **dict.fromkeys(("StreamsGroupHeartbeat", "StreamsGroupDescribe", "StreamsGroupTopologyDescriptionUpdate"),
                    "needs a live member, so streams_answers.py compares it"),
    **dict.fromkeys(("SaslHandshake", "SaslAuthenticate", "DescribeAcls", "CreateAcls", "DeleteAcls", "DescribeClientQuotas", "AlterClientQuotas",
                     "DescribeUserScramCredentials", "AlterUserScramCredentials"), "the compared clusters have no users or ACLs"),
}
SET_IN_KAFKA = "file.delete.delay.ms"  # differ lowers its default in Kafka, so that a long run does not fill the disk
OLDEST = {"JoinGroup": 1}  # a newcomer of version 0 waits for the others as long as a session lasts


class Trimmed(int):
    """A group's offset that has no retained record before it."""


def always(_kafka, _ours, _fields):
    return True


def pairs(*wanted):
    """Kafka's value and ours."""
    return lambda kafka, ours, _: (kafka, ours) in wanted


def has(fields, name, is_so):
    """Is there such a field anywhere in the request?"""
    if isinstance(fields, list):
        return any(has(row, name, is_so) for row in fields)
    return isinstance(fields, dict) and any(key == name and is_so(value) or has(value, name, is_so) for key, value in fields.items())


def asked(name, is_so):
    return lambda _kafka, _ours, fields: has(fields, name, is_so)


TWO = "the request has two errors, and Flotilla reports the other one"
GONE = "a consumer group without members is removed with its last offset, and in Kafka some minutes later"
CONFIGS = "the source of some defaults differs: `answers.py` compares every setting"
# APIs, path, what must hold of both values and the request, reason. The first that fits is taken.
DECIDED = [
    ("AlterConfigs|CreateTopics|IncrementalAlterConfigs", ".*/error_code", lambda kafka, ours, _: kafka and ours, TWO),
    ("JoinGroup|SyncGroup", "/error_code", pairs((25, 23), (23, 24)), TWO),
    ("ListOffsets", ".*/error_code", pairs((35, 75), (35, 3)), TWO),
    ("Produce", ".*/error_code", pairs((3, 21), (87, 21), (100, 21)), TWO),
    ("ApiVersions", "/.*features.*", always, "Flotilla reports its own feature and only three of Kafka's"),
    ("CreateTopics|DescribeConfigs", ".*/synonyms.*", always, CONFIGS),
    ("CreateTopics|DescribeConfigs", ".*/source", pairs((3, 5)), CONFIGS),
    ("DescribeConfigs", ".*/error_code", pairs((42, 3), (42, 0), (42, 17)), "a kind of resource that no client asks for fails Kafka's whole response"),
    ("DescribeTopicPartitions", ".*", asked("name", lambda name: name == ""), "an empty name fails Kafka's whole response"),
    ("Fetch", "/error_code", lambda kafka, _, fields: kafka == -1 and has(fields, "topic_id", lambda topic: topic == ZERO),
     "the id zero among others fails Kafka's whole response"),
    ("Fetch", ".*", asked("max_bytes", lambda size: size < 0), "negative sizes, which no client sends, are 0"),
    ("Fetch", ".*/records", lambda kafka, ours, _: ours and kafka == ours[:len(kafka or ())], "Kafka fills the rest of a response with a partial batch"),
    ("Fetch", ".*/error_code", lambda kafka, ours, fields: (kafka, ours) == (1, 0) and has(fields, "last_fetched_epoch", lambda epoch: epoch != -1),
     "Kafka does not know an epoch in which nothing was written"),
    ("ListConfigResources", "/resources.*", always, "there are no loggers to configure"),
    ("ListOffsets", ".*/(offset|timestamp)", asked("timestamp", lambda time: time == -3),
     "the record with the largest timestamp was deleted, and Kafka still returns it"),
    ("DeleteGroups|DescribeGroups|OffsetDelete", ".*/error_code", pairs((0, 69)), GONE),
    ("OffsetFetch", ".*/committed_offset", pairs((-1, 0)), "a group that has commits starts at the beginning of a partition that was empty"),
    ("OffsetFetch", ".*/committed_offset", lambda kafka, ours, _: isinstance(ours, Trimmed) and kafka < ours,
     "a group's position can pass deleted offsets, but no record that is retained"),
    ("OffsetCommit", ".*/error_code", pairs((25, 22), (25, 69)), GONE),
    ("ConsumerGroupDescribe", ".*/assignment_epoch", lambda kafka, ours, _: kafka > ours, "after a member leaves, the next heartbeat computes the assignment"),
    ("DescribeGroups|ListGroups", ".*/(group_state|protocol_type)", pairs(("Empty", "Dead"), ("consumer", "")), GONE),
    ("ListGroups", "/groups/[*]", lambda kafka, ours, _: not ours and kafka.get("group_state", "Empty") == "Empty", GONE),
]
