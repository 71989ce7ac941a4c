"""differences -- what differ leaves out of the comparison, and where Flotilla answers otherwise on purpose."""
import uuid

ZERO = uuid.UUID(int=0)
# Fields, and why nobody compares them.
IGNORED = {
    "throttle_time_ms": "0 here until there are quotas",
    "error_message": "texts for people", "message": "texts for people", "documentation": "texts for people",
    "cluster_id": "each cluster's own", "host": "each cluster's own", "port": "each cluster's own", "node_endpoints": "each cluster's own",
    "log_dir": "each cluster's own", "usable_bytes": "each cluster's own", "total_bytes": "each cluster's own", "session_id": "a random number",
    "producer_id": "the next one that is free", "generation_id": "how many there were is each cluster's own",
    "leader_epoch": "a term of raft, which begins at 1 or later", "committed_leader_epoch": "as leader_epoch",
    "current_leader": "tells an epoch", "diverging_epoch": "tells an epoch",
    "size_bytes": "there are entries of raft in our logs, too",
    "api_keys": "what is served: docs/reference/kafka-compatibility.md has the list",
    "may_change_replication": "repeats the question",
    "last_rebalance": "a field of our own",
}
LEFT_OUT = {
    "DescribeQuorum": "tells of the controllers, which are each cluster's own",
    "UnregisterBroker": "there is one broker",
}
SET_IN_KAFKA = "file.delete.delay.ms"  # differ lowers its default in Kafka, so that a long run does not fill the disk
OLDEST = {"JoinGroup": 1}  # a newcomer of version 0 waits for the others as long as a session lasts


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


TWO = "two things are wrong, and the other one is told"
GONE = "a consumer group without members is gone with its last offset, in Kafka some minutes later"
CONFIGS = "the source of some defaults differs: `answers.py` compares every setting"
# APIs, path, what must hold of both values and the request, reason. The first that fits is taken.
DECIDED = [
    ("AlterConfigs|CreateTopics|IncrementalAlterConfigs", ".*/error_code", lambda kafka, ours, _: kafka and ours, TWO),
    ("JoinGroup|SyncGroup", "/error_code", pairs((25, 23), (23, 24)), TWO),
    ("ListOffsets", ".*/error_code", pairs((35, 75), (35, 3)), TWO),
    ("Produce", ".*/error_code", pairs((3, 21), (87, 21), (100, 21)), TWO),
    ("ApiVersions", "/.*features.*", always, "no features are told yet"),
    ("CreateTopics|DescribeConfigs", ".*/synonyms.*", always, CONFIGS),
    ("CreateTopics|DescribeConfigs", ".*/source", pairs((3, 5)), CONFIGS),
    ("DescribeConfigs", ".*/error_code", pairs((42, 3), (42, 0), (42, 17)), "a kind of resource that no client asks for fails Kafka's whole answer"),
    ("DescribeTopicPartitions", ".*", asked("name", lambda name: name == ""), "an empty name fails Kafka's whole answer"),
    ("Fetch", "/error_code", lambda kafka, _, fields: kafka == -1 and has(fields, "topic_id", lambda topic: topic == ZERO),
     "the id zero among others fails Kafka's whole answer"),
    ("Fetch", ".*", asked("max_bytes", lambda size: size < 0), "negative sizes, which no client sends, are 0"),
    ("Fetch", ".*/records", lambda kafka, ours, _: ours and kafka == ours[:len(kafka or ())], "Kafka fills the rest of an answer with half a batch"),
    ("Fetch", ".*/error_code", lambda kafka, ours, fields: (kafka, ours) == (1, 0) and has(fields, "last_fetched_epoch", lambda epoch: epoch != -1),
     "Kafka does not know an epoch in which nothing was written"),
    ("ListConfigResources", "/resources.*", always, "there are no loggers to configure"),
    ("ListOffsets", ".*/(offset|timestamp)", asked("timestamp", lambda time: time == -3),
     "the record of the largest time was deleted, and Kafka still names it"),
    ("DeleteGroups|DescribeGroups|OffsetDelete", ".*/error_code", pairs((0, 69)), GONE),
    ("OffsetCommit", ".*/error_code", pairs((25, 22), (25, 69)), GONE),
    ("ConsumerGroupDescribe", ".*/assignment_epoch", lambda kafka, ours, _: kafka > ours, "when a member left, the others' next heartbeat makes the assignment"),
    ("DescribeGroups|ListGroups", ".*/(group_state|protocol_type)", pairs(("Empty", "Dead"), ("consumer", "")), GONE),
    ("ListGroups", "/groups/[*]", lambda kafka, ours, _: not ours and kafka.get("group_state", "Empty") == "Empty", GONE),
]
