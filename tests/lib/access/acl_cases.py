"""The cases of the authorization matrix: for each API, a request and the permissions that it needs.

acl_matrix.py sends every case in every version. To cover a new API, add a Case to CASES. The request may name
fields that only some versions have; the others are left out."""

import uuid
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

from cluster import eventually
from streams_wire import joining, subtopology
from wire import APIS, Connection, recent_batch

TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = "Topic", "Group", "Cluster", "TransactionalId"
ERRORS = {TOPIC: 29, GROUP: 30, CLUSTER: 31, TRANSACTIONAL_ID: 53}
DENIED = 8  # in the control protocol
FILTERED = 0
# The matrix grants permissions on names with this prefix, and creates these resources before it starts.
PREFIX = "app-"
THE_TOPIC, THE_GROUP, THE_CONSUMER_GROUP, THE_TRANSACTION = "app-topic", "app-group", "app-consumers", "app-transaction"
SUBJECT = "subject"  # the user whose ACLs, quotas and credentials the admin cases change
LONG_MS = 900_000
TOPIC_CONFIG, BROKER_CONFIG, GROUP_CONFIG = 2, 4, 32
Fields = dict[str, Any]


@dataclass(frozen=True)
class Need:
    operation: str
    resource: str
    error: int | None = None  # without it; by default the code of the resource type

    @property
    def expected_error(self) -> int:
        return ERRORS[self.resource] if self.error is None else self.error


@dataclass
class Scene:
    """What one request refers to."""

    version: int
    number: int  # differs between the requests of a case
    new: str  # a name that only this request uses
    topic_id: uuid.UUID
    topic: str = THE_TOPIC
    group: str = THE_GROUP
    prepared: Any = None


@dataclass(frozen=True)
class Case:
    api: str
    needs: tuple[Need, ...]
    request: Callable[[Scene], Fields]
    variant: str = ""
    versions: range = range(100)
    changes: bool = False  # when it is allowed, acl_matrix.snapshot shows its effect
    prepare: Callable[[Connection, Scene], Any] | None = None  # runs as a super user; the result is Scene.prepared
    alternatives: tuple[str, ...] = ()  # other operations on the same resource that would also do
    is_like_kafka: bool = True  # otherwise Kafka lacks the feature, or needs other permissions

    @property
    def name(self) -> str:
        return f"{self.api}/{self.variant}" if self.variant else self.api

    @property
    def served_versions(self) -> range:
        served = APIS[self.api].versions
        return range(max(self.versions.start, served.lo), min(self.versions.stop, served.hi + 1))


def on(resource: str, *operations: str, error: int | None = None) -> tuple[Need, ...]:
    return tuple(Need(operation, resource, error) for operation in operations)


def codes(value: Any) -> set[int]:
    """Every error code in a response, at any depth."""
    if isinstance(value, list):
        return set().union(*map(codes, value))
    if not isinstance(value, dict):
        return set()
    own = {code for key, code in value.items() if key.endswith("error_code") and code}
    return own | codes(list(value.values()))


def succeed(admin: Connection, api: str, version: int, **fields: Any) -> Fields:
    """Repeats the request until its response has no error, because coordinators and leaders take time to start."""

    def attempt() -> Fields | None:
        response = admin.ask(api, version, **fields)
        if errors := codes(response):
            raise KeyError(f"errors {sorted(errors)}")
        return response

    return eventually(f"{api} succeeds", attempt, seconds=120, pause=0.02)


# ---- requests that also prepare other cases ----


def topics(s: Scene, **partition: Any) -> list[Fields]:
    return [{"name": s.topic, "topic_id": s.topic_id, "partitions": [partition]}]


def named_topics(s: Scene, partition: Any) -> list[Fields]:
    return [{"name": s.topic, "partitions": [partition]}]


def registry_case(resource: str, operation: str, method: str, target: str, body: bytes = b"") -> Case:
    def request(s: Scene) -> Fields:
        return {"method": method, "target": target.format(s.topic), "body": body}

    return Case("SchemaRegistry", on(resource, operation, error=31), request, operation + resource, is_like_kafka=False)


def creation(name: str, **more: Any) -> Fields:
    return {"topics": [{"name": name, "num_partitions": 1, "replication_factor": 1}], "timeout_ms": 60000, **more}


def staging_creation(s: Scene) -> Fields:
    target = [{"name": "flotilla.deliver.to", "value": s.topic}]
    topic = {"name": s.new, "num_partitions": -1, "replication_factor": -1, "configs": target}
    return {"topics": [topic], "timeout_ms": 60000, "validate_only": True}


def production(s: Scene, **header: int) -> Fields:
    return {"acks": -1, "timeout_ms": 60000, "topics": topics(s, index=0, records=recent_batch(**header))}


def commit(s: Scene, group: str) -> Fields:
    return {"group_id": group, "topics": topics(s, partition_index=0, committed_offset=s.number, committed_metadata="")}


def join(group: str) -> Fields:
    return {
        "group_id": group,
        "session_timeout_ms": LONG_MS,
        "rebalance_timeout_ms": LONG_MS,
        "protocol_type": "test",
        "protocols": [{"name": "only"}],
    }


def subscription(group: str, **what: Any) -> Fields:
    return {"group_id": group, "member_id": "m" * 22, "rebalance_timeout_ms": LONG_MS, "topic_partitions": [], **what}


def binding(s: Scene) -> Fields:
    return {
        "resource_type": 2,
        "resource_name": s.new,
        "principal": f"User:{SUBJECT}",
        "host": "*",
        "operation": 3,
        "permission": 3,
    }


def create_topic(admin: Connection, s: Scene) -> uuid.UUID:
    return succeed(admin, "CreateTopics", 7, **creation(s.new))["topics"][0]["topic_id"]


def share_partition(s: Scene, **partition: Any) -> Fields:
    wanted = [{"topic_id": s.topic_id, "partitions": [{"index": 0, **partition}]}]
    return {"group_id": "app-shares", "member_id": f"{s.number:021}A", "topics": wanted}


def share_fetch(s: Scene) -> Fields:
    return share_partition(s) | {"max_records": 1}


def share_acknowledgement(s: Scene) -> Fields:
    """Opens the member's session again, because a request with a denied topic also uses up an epoch."""
    s.prepared.ask("ShareFetch", 1, **share_fetch(s))
    accepted = [{"first_offset": 0, "last_offset": 0, "types": [1]}]
    return share_partition(s, acknowledgements=accepted) | {"session_epoch": 1}


def share_records(s: Scene, **what: Any) -> Fields:
    return {"group_id": s.group, "topic": s.topic, **what}


def create_queue(admin: Connection, s: Scene) -> uuid.UUID:
    request = creation(s.new)
    request["topics"][0]["configs"] = [{"name": "flotilla.queue.group", "value": s.new}]
    topic_id = succeed(admin, "CreateTopics", 7, **request)["topics"][0]["topic_id"]
    succeed(admin, "Queue", 0, action="receive", topic_id=topic_id, max_records=1)
    return topic_id


def create_topic_with_group_settings(admin: Connection, s: Scene) -> None:
    create_topic(admin, s)
    settings = configs(GROUP_CONFIG, f"{s.new}.sqs", "share.session.timeout.ms", LONG_MS)
    succeed(admin, "IncrementalAlterConfigs", 1, **settings)


def queue_case(action: str, operation: str) -> Case:
    return Case(
        "Queue",
        on(TOPIC, operation) + on(GROUP, operation),
        lambda s: {"topic_id": s.prepared or s.topic_id, "action": action, "max_records": 1},
        action,
        prepare=create_queue,
    )


def create_group(admin: Connection, s: Scene) -> None:
    succeed(admin, "OffsetCommit", 8, **commit(s, s.new))


def join_group(admin: Connection, s: Scene) -> Fields:
    response = succeed(admin, "JoinGroup", 3, **join(s.new))
    return {"group_id": s.new, "member_id": response["member_id"], "generation_id": response["generation_id"]}


def share_subscription(s: Scene) -> Fields:
    return {"group_id": s.new, "member_id": "A" * 22, "subscribed_topic_names": [s.topic]}


def join_share_group(admin: Connection, s: Scene) -> None:
    lasting = configs(GROUP_CONFIG, s.new, "share.session.timeout.ms", LONG_MS)
    succeed(admin, "IncrementalAlterConfigs", 1, **lasting)

    def assigned() -> Any:
        return (succeed(admin, "ShareGroupHeartbeat", 1, **share_subscription(s))["assignment"] or {})[
            "topic_partitions"
        ]

    eventually("the share consumer gets its partition", assigned, seconds=120)


def streams_join(s: Scene) -> Fields:
    return {"group_id": s.new, "member_id": "A" * 22, **joining([subtopology("0", s.topic)])}


def join_streams_group(admin: Connection, s: Scene) -> None:
    """The member leaves again, so that the group's state does not change later."""
    succeed(admin, "StreamsGroupHeartbeat", 1, **streams_join(s))
    succeed(admin, "StreamsGroupHeartbeat", 1, group_id=s.new, member_id="A" * 22, member_epoch=-1)


def share_reset(s: Scene) -> Fields:
    return {"group_id": s.new, "topics": named_topics(s, {"index": 0, "start_offset": 0})}


def create_share_group(admin: Connection, s: Scene) -> None:
    succeed(admin, "AlterShareGroupOffsets", 0, **share_reset(s))


def init_producer(admin: Connection, s: Scene) -> Fields:
    succeed(admin, "FindCoordinator", 3, key=s.new, key_type=1)
    response = succeed(admin, "InitProducerId", 4, transactional_id=s.new, transaction_timeout_ms=LONG_MS)
    return {
        "transactional_id": s.new,
        "producer_id": response["producer_id"],
        "producer_epoch": response["producer_epoch"],
    }


def begin_transaction(admin: Connection, s: Scene) -> Fields:
    producer = init_producer(admin, s)
    succeed(admin, "AddPartitionsToTxn", 3, **producer, topics=named_topics(s, 0))
    return producer


def configs(kind: int, name: str, key: str | None = None, value: object = None, **more: Any) -> Fields:
    rest = {"configs": [{"name": key, "value": str(value)}]} if key else {"keys": None}
    return {"resources": [{"type": kind, "name": name, **rest}], **more}


def broker_defaults(s: Scene) -> Fields:
    """Kafka refuses to drop the cluster's min.insync.replicas."""
    values = {"message.max.bytes": 2_000_000 + s.number, "min.insync.replicas": 1}
    entries = [{"name": name, "value": str(value)} for name, value in values.items()]
    return {"resources": [{"type": BROKER_CONFIG, "name": "", "configs": entries}]}


def offsets_of(group: str, wanted: list[Fields] | None) -> Fields:
    return {"group_id": group, "topics": wanted, "groups": [{"group_id": group, "topics": wanted}]}


def deletion(name: str) -> Fields:
    return {"topic_names": [name], "topics": [{"name": name}], "timeout_ms": 60000}


def altering_configs(api: str) -> list[Case]:
    return [
        Case(
            api,
            on(TOPIC, "AlterConfigs"),
            changes=True,
            request=lambda s: configs(TOPIC_CONFIG, s.topic, "max.message.bytes", 100_000 + s.number),
        ),
        Case(api, on(CLUSTER, "AlterConfigs"), broker_defaults, "brokers", changes=True),
        Case(
            api,
            on(GROUP, "AlterConfigs"),
            variant="group",
            request=lambda s: configs(
                GROUP_CONFIG, s.group, "consumer.heartbeat.interval.ms", 5000, validate_only=True
            ),
        ),
    ]


CREATE_TOPICS = Case("CreateTopics", on(TOPIC, "Create"), lambda s: creation(s.new), changes=True)
DELETE_TOPICS = Case("DeleteTopics", on(TOPIC, "Delete"), lambda s: deletion(s.new), changes=True, prepare=create_topic)
AUTO_CREATE = Case(
    "Metadata",
    on(TOPIC, "Describe", "Create"),
    lambda s: {"topics": [{"name": s.new}]},
    "auto-create",
    versions=range(12, 100),
    changes=True,
)
IDEMPOTENT = Case("InitProducerId", on(CLUSTER, "IdempotentWrite"), lambda s: {"transaction_timeout_ms": 60000})
MARKERS = Case(
    "WriteTxnMarkers",
    on(CLUSTER, "Alter"),
    alternatives=("ClusterAction",),
    request=lambda s: {"markers": [{"producer_id": 77777, "topics": named_topics(s, 0)}]},
)

CASES = [
    # Records
    Case("Produce", on(TOPIC, "Write"), production, changes=True),
    Case(
        "Produce",
        on(TRANSACTIONAL_ID, "Write") + on(TOPIC, "Write"),
        variant="transactional",
        request=lambda s: {
            "transactional_id": s.new,
            **production(s, attributes=16, producer_id=77778, producer_epoch=0, base_sequence=0),
        },
    ),
    Case("Fetch", on(TOPIC, "Read"), lambda s: {"topics": topics(s, index=0, fetch_offset=10, max_bytes=1000)}),
    Case(
        "ListOffsets",
        on(TOPIC, "Describe"),
        lambda s: {"replica_id": -1, "topics": named_topics(s, {"index": 0, "timestamp": -1})},
    ),
    Case("OffsetForLeaderEpoch", on(TOPIC, "Describe"), lambda s: {"topics": named_topics(s, {"index": 0})}),
    Case(
        "DeleteRecords",
        on(TOPIC, "Delete"),
        changes=True,
        request=lambda s: {"topics": named_topics(s, {"index": 0, "offset": s.version + 1}), "timeout_ms": 60000},
    ),
    Case("DescribeProducers", on(TOPIC, "Read"), lambda s: {"topics": named_topics(s, 0)}),
    Case("StagedMessages", on(TOPIC, "Read"), lambda s: {"topic": s.topic, "action": "list"}, "list"),
    Case("StagedMessages", on(TOPIC, "Write"), lambda s: {"topic": s.topic, "action": "cancel", "offsets": [0]}),
    Case("ShareFetch", on(GROUP, "Read") + on(TOPIC, "Read"), share_fetch),
    Case(
        "ShareAcknowledge",
        on(GROUP, "Read") + on(TOPIC, "Read"),
        share_acknowledgement,
        prepare=lambda admin, s: admin,
    ),
    Case("ShareRecords", on(GROUP, "Describe") + on(TOPIC, "Describe"), share_records),
    Case("Redrive", on(TOPIC, "Describe"), lambda s: {"action": "list", "name": s.topic, "name_kind": "any"}),
    Case(
        "Redrive",
        on(TOPIC, "Read") + on(GROUP, "Read") + on(TOPIC, "Write"),
        lambda s: {"action": "start", "name": s.new if s.prepared else s.topic, "name_kind": "any",
                   "destination": s.topic},
        "start",
        prepare=create_queue,
    ),
    queue_case("receive", "Read"),
    queue_case("count", "Describe"),
    queue_case("purge", "Read"),
    Case(
        "Queue",
        on(TOPIC, "Read") + on(GROUP, "Read"),
        lambda s: {"topic_id": s.topic_id, "action": "purge_group", "group_id": s.new},
        "purge_group",
    ),
    Case(
        "Queue",
        on(TOPIC, "Read") + on(GROUP, "Read"),
        lambda s: {"topic_id": s.topic_id, "action": "delete_message", "group_id": s.new, "items": [{}]},
        "delete_message",
    ),
    Case("DescribeQueues", on(TOPIC, "Describe", error=FILTERED), lambda s: {"name": s.new, "topics": [s.topic]}),
    Case(
        "QueueAdmin",
        on(TOPIC, "Describe"),
        lambda s: {"operation": "delete_queue", "parameters": f'{{"QueueUrl": "{s.new}"}}'.encode()},
    ),
    # Topics
    Case(
        "Metadata",
        on(TOPIC, "Describe"),
        lambda s: {"topics": [{"name": s.topic}], "include_topic_authorized_operations": True},
    ),
    Case("Metadata", on(TOPIC, "Describe"), lambda s: {"topics": [{"topic_id": s.topic_id}]}, "by-id", range(12, 100)),
    Case("Metadata", on(TOPIC, "Describe", error=FILTERED), lambda s: {"topics": None if s.version else []}, "all"),
    Case(
        "Metadata",
        on(CLUSTER, "Describe", error=FILTERED),
        lambda s: {"include_cluster_authorized_operations": True},
        "cluster-operations",
        range(8, 11),
    ),
    AUTO_CREATE,
    replace(
        AUTO_CREATE, variant="auto-create-by-cluster", needs=on(TOPIC, "Describe") + on(CLUSTER, "Create", error=29)
    ),
    Case("DescribeTopicPartitions", on(TOPIC, "Describe"), lambda s: {"topics": [{"name": s.topic}]}),
    Case("DescribeTopicPartitions", on(TOPIC, "Describe", error=FILTERED), lambda s: {}, "all"),
    CREATE_TOPICS,
    replace(CREATE_TOPICS, variant="by-cluster", needs=on(CLUSTER, "Create", error=29), versions=range(7, 100)),
    Case(
        "CreateTopics",
        on(TOPIC, "Create", "Read", "Write"),
        staging_creation,
        "staging",
        range(7, 100),
        is_like_kafka=False,
    ),
    Case(
        "CreateTopics",
        on(TOPIC, "Create", "DescribeConfigs"),
        lambda s: creation(s.new, validate_only=True),
        "settings",
        range(5, 100),
        alternatives=("AlterConfigs",),
    ),
    DELETE_TOPICS,
    replace(DELETE_TOPICS, variant="by-cluster", needs=on(CLUSTER, "Delete", error=29), versions=range(6, 100)),
    Case(
        "DeleteTopics",
        on(TOPIC, "Delete") + on(GROUP, "AlterConfigs"),
        lambda s: {**deletion(s.new), "queue_group": f"{s.new}.sqs"},
        "queue",
        range(6, 100),
        changes=True,
        prepare=create_topic_with_group_settings,
        is_like_kafka=False,
    ),
    replace(
        DELETE_TOPICS,
        variant="by-id",
        versions=range(6, 100),
        request=lambda s: {"topics": [{"topic_id": s.prepared}], "timeout_ms": 60000},
    ),
    Case(
        "CreatePartitions",
        on(TOPIC, "Alter"),
        changes=True,
        prepare=create_topic,
        request=lambda s: {"topics": [{"name": s.new, "count": 2, "assignments": None}], "timeout_ms": 60000},
    ),
    # Settings
    Case("DescribeConfigs", on(TOPIC, "DescribeConfigs"), lambda s: configs(TOPIC_CONFIG, s.topic)),
    Case("DescribeConfigs", on(CLUSTER, "DescribeConfigs"), lambda s: configs(BROKER_CONFIG, ""), "brokers"),
    Case("DescribeConfigs", on(GROUP, "DescribeConfigs"), lambda s: configs(GROUP_CONFIG, s.group), "group"),
    *altering_configs("AlterConfigs"),
    *altering_configs("IncrementalAlterConfigs"),
    Case("ListConfigResources", on(CLUSTER, "DescribeConfigs"), lambda s: {"types": [TOPIC_CONFIG]}),
    # Groups
    Case("FindCoordinator", on(GROUP, "Describe"), lambda s: {"key": s.group, "coordinator_keys": [s.group]}),
    Case("JoinGroup", on(GROUP, "Read"), lambda s: join(s.new), changes=True),
    Case(
        "SyncGroup",
        on(GROUP, "Read"),
        prepare=join_group,
        changes=True,
        request=lambda s: {**s.prepared, "protocol_type": "test", "protocol_name": "only"},
    ),
    Case("Heartbeat", on(GROUP, "Read"), lambda s: {"group_id": s.group, "member_id": "unknown"}),
    Case(
        "LeaveGroup",
        on(GROUP, "Read"),
        prepare=join_group,
        changes=True,
        request=lambda s: {
            "group_id": s.new,
            "member_id": s.prepared["member_id"],
            "members": [{"member_id": s.prepared["member_id"]}],
        },
    ),
    Case(
        "ConsumerGroupHeartbeat",
        on(GROUP, "Read") + on(TOPIC, "Describe"),
        changes=True,
        request=lambda s: subscription(s.new, subscribed_topic_names=[s.topic]),
    ),
    Case(
        "DescribeGroups", on(GROUP, "Describe"), lambda s: {"groups": [s.group], "include_authorized_operations": True}
    ),
    Case(
        "ConsumerGroupDescribe",
        on(GROUP, "Describe") + on(TOPIC, "Describe"),
        lambda s: {"group_ids": [THE_CONSUMER_GROUP], "include_authorized_operations": True},
    ),
    # The topic does not exist, because it depends on timing whether the first response has an assignment.
    Case(
        "ShareGroupHeartbeat",
        on(GROUP, "Read") + on(TOPIC, "Describe"),
        lambda s: share_subscription(replace(s, topic=s.new)),
    ),
    Case(
        "ShareGroupDescribe",
        on(GROUP, "Describe") + on(TOPIC, "Describe"),
        lambda s: {"group_ids": [s.new], "include_authorized_operations": True},
        prepare=join_share_group,
    ),
    Case("StreamsGroupHeartbeat", on(GROUP, "Read") + on(TOPIC, "Describe"), streams_join, changes=True),
    Case(
        "StreamsGroupDescribe",
        on(GROUP, "Describe") + on(TOPIC, "Describe"),
        lambda s: {"group_ids": [s.new], "include_authorized_operations": True},
        prepare=join_streams_group,
    ),
    Case("StreamsGroupTopologyDescriptionUpdate", on(GROUP, "Read"), lambda s: {"group_id": s.new, "member_id": "A"}),
    Case(
        "DescribeShareGroupOffsets",
        on(GROUP, "Describe") + on(TOPIC, "Describe"),
        lambda s: {"groups": [{"group_id": s.new, "topics": named_topics(s, 0)}]},
    ),
    Case(
        "DescribeShareGroupOffsets",
        on(GROUP, "Describe") + on(TOPIC, "Describe", error=FILTERED),
        lambda s: {"groups": [{"group_id": s.new, "topics": None}]},
        "all",
        prepare=create_share_group,
    ),
    Case("AlterShareGroupOffsets", on(GROUP, "Read") + on(TOPIC, "Read"), share_reset),
    Case(
        "DeleteShareGroupOffsets",
        on(GROUP, "Delete") + on(TOPIC, "Read"),
        lambda s: {"group_id": s.new, "topics": [{"name": s.topic}]},
        prepare=create_share_group,
    ),
    Case("ListGroups", on(GROUP, "Describe", error=FILTERED), lambda s: {}),
    Case("ListGroups", on(CLUSTER, "Describe", error=FILTERED), lambda s: {}, "by-cluster"),
    Case("DeleteGroups", on(GROUP, "Delete"), lambda s: {"groups_names": [s.new]}, changes=True, prepare=create_group),
    Case("OffsetCommit", on(GROUP, "Read") + on(TOPIC, "Read"), lambda s: commit(s, s.group), changes=True),
    Case(
        "OffsetFetch",
        on(GROUP, "Describe") + on(TOPIC, "Describe"),
        lambda s: offsets_of(s.group, [{"name": s.topic, "topic_id": s.topic_id, "partition_indexes": [0]}]),
    ),
    Case(
        "OffsetFetch",
        on(GROUP, "Describe") + on(TOPIC, "Describe", error=FILTERED),
        lambda s: offsets_of(s.group, None),
        "all",
        range(2, 100),
    ),
    Case(
        "OffsetDelete",
        on(GROUP, "Delete") + on(TOPIC, "Read"),
        changes=True,
        prepare=create_group,
        request=lambda s: {"group_id": s.new, "topics": named_topics(s, {"partition_index": 0})},
    ),
    # Transactions
    IDEMPOTENT,
    replace(IDEMPOTENT, variant="by-topic", needs=on(TOPIC, "Write", error=31)),
    Case(
        "InitProducerId",
        on(TRANSACTIONAL_ID, "Write"),
        variant="transactional",
        changes=True,
        request=lambda s: {"transactional_id": s.new, "transaction_timeout_ms": LONG_MS},
    ),
    Case(
        "FindCoordinator",
        on(TRANSACTIONAL_ID, "Describe"),
        variant="transaction",
        versions=range(1, 100),
        request=lambda s: {"key": s.new, "key_type": 1, "coordinator_keys": [s.new]},
    ),
    Case(
        "AddPartitionsToTxn",
        on(TRANSACTIONAL_ID, "Write") + on(TOPIC, "Write"),
        versions=range(4),
        changes=True,
        prepare=init_producer,
        request=lambda s: {**s.prepared, "topics": named_topics(s, 0)},
    ),
    Case(
        "AddPartitionsToTxn",
        on(TRANSACTIONAL_ID, "Write") + on(TOPIC, "Write"),
        variant="batched",
        versions=range(4, 100),
        is_like_kafka=False,  # Kafka needs ClusterAction instead.
        changes=True,
        prepare=init_producer,
        request=lambda s: {"transactions": [{**s.prepared, "topics": named_topics(s, 0)}]},
    ),
    Case(
        "AddOffsetsToTxn",
        on(TRANSACTIONAL_ID, "Write") + on(GROUP, "Read"),
        changes=True,
        prepare=init_producer,
        request=lambda s: {**s.prepared, "group_id": s.group},
    ),
    Case(
        "TxnOffsetCommit",
        on(TRANSACTIONAL_ID, "Write") + on(GROUP, "Read") + on(TOPIC, "Read"),
        prepare=init_producer,
        request=lambda s: {**s.prepared, **commit(s, s.new)},
    ),
    Case("EndTxn", on(TRANSACTIONAL_ID, "Write"), lambda s: s.prepared, changes=True, prepare=begin_transaction),
    MARKERS,
    replace(MARKERS, variant="cluster-action", needs=on(CLUSTER, "ClusterAction"), alternatives=("Alter",)),
    Case(
        "DescribeTransactions",
        on(TRANSACTIONAL_ID, "Describe") + on(TOPIC, "Describe", error=FILTERED),
        lambda s: {"transactional_ids": [THE_TRANSACTION]},
    ),
    Case("ListTransactions", on(TRANSACTIONAL_ID, "Describe", error=FILTERED), lambda s: {}),
    # The cluster
    Case("ApiVersions", (), lambda s: {"client_software_name": "test", "client_software_version": "1"}),
    Case(
        "DescribeCluster",
        on(CLUSTER, "Describe", error=FILTERED),
        lambda s: {"include_cluster_authorized_operations": True},
    ),
    Case("DescribeLogDirs", on(CLUSTER, "Describe"), lambda s: {"topics": None}, versions=range(3, 100)),
    Case(
        "DescribeLogDirs",
        on(CLUSTER, "Describe", error=FILTERED),
        lambda s: {"topics": None},
        "no-error-field",
        range(3),
    ),
    Case(
        "DescribeQuorum",
        on(CLUSTER, "Describe"),
        lambda s: {"topics": [{"name": "__cluster_metadata", "partitions": [{"index": 0}]}]},
    ),
    Case("ElectLeaders", on(CLUSTER, "Alter"), lambda s: {"topics": named_topics(s, 0)}),
    Case(
        "AlterPartitionReassignments",
        on(CLUSTER, "Alter"),
        lambda s: {"topics": named_topics(s, {"index": 0, "replicas": [1]})},
    ),
    Case("ListPartitionReassignments", on(CLUSTER, "Describe"), lambda s: {}),
    Case("UnregisterBroker", on(CLUSTER, "Alter"), lambda s: {"broker_id": 77}),
    Case(
        "AlterReplicaLogDirs",
        on(CLUSTER, "Alter"),
        lambda s: {"dirs": [{"path": "/elsewhere", "topics": named_topics(s, 0)}]},
    ),
    Case(
        "UpdateFeatures",
        on(CLUSTER, "Alter"),
        lambda s: {"updates": [{"feature": "transaction.version", "level": 2}]},
    ),
    Case("CreateDelegationToken", (), lambda s: {"max_lifetime_ms": -1}),
    Case("RenewDelegationToken", (), lambda s: {"hmac": b"x"}),
    Case("ExpireDelegationToken", (), lambda s: {"hmac": b"x"}),
    Case("DescribeDelegationToken", (), lambda s: {"owners": None}),
    # Security
    Case("DescribeAcls", on(CLUSTER, "Describe"), binding),
    Case("CreateAcls", on(CLUSTER, "Alter"), lambda s: {"creations": [binding(s)]}, changes=True),
    Case(
        "DeleteAcls",
        on(CLUSTER, "Alter"),
        lambda s: {"filters": [binding(s)]},
        changes=True,
        prepare=lambda admin, s: succeed(admin, "CreateAcls", 3, creations=[binding(s)]),
    ),
    Case("DescribeUserScramCredentials", on(CLUSTER, "Describe"), lambda s: {"users": [{"name": SUBJECT}]}),
    Case(
        "AlterUserScramCredentials",
        on(CLUSTER, "Alter"),
        changes=True,
        request=lambda s: {
            "upsertions": [
                {
                    "name": SUBJECT,
                    "mechanism": 1,
                    "iterations": 4097 + s.number,
                    "salt": b"s" * 16,
                    "salted_password": b"p" * 32,
                }
            ]
        },
    ),
    Case("DescribeClientQuotas", on(CLUSTER, "DescribeConfigs"), lambda s: {}),
    Case(
        "AlterClientQuotas",
        on(CLUSTER, "AlterConfigs"),
        changes=True,
        request=lambda s: {
            "entries": [
                {
                    "entity": [{"type": "user", "name": SUBJECT}],
                    "ops": [{"key": "producer_byte_rate", "value": 1000.0 + s.number}],
                }
            ]
        },
    ),
    # Flotilla's own APIs. Those that only nodes may call need no case.
    Case("ControllerDiscover", (), lambda s: {}),
    Case("ControllerVerify", (), lambda s: {}),
    Case("DescribeNode", on(CLUSTER, "Describe", error=DENIED), lambda s: {"part": "connections"}, "connections"),
    Case("DescribeNode", on(CLUSTER, "Alter", error=DENIED), lambda s: {"part": "configuration"}),
    Case("LogLevel", on(CLUSTER, "DescribeConfigs", error=DENIED), lambda s: {}, "read"),
    Case("LogLevel", on(CLUSTER, "AlterConfigs", error=DENIED), lambda s: {"level": 1}),
    Case("TestNotifications", on(CLUSTER, "Alter", error=DENIED), lambda s: {}),
    Case("GetTopicMetadata", on(TOPIC, "Describe", error=FILTERED), lambda s: {}),
    Case("ClusterStatus", on(CLUSTER, "Describe", error=DENIED), lambda s: {}),
    Case("AdminCommand", on(CLUSTER, "Alter", error=DENIED), lambda s: {"kind": "broker_remove", "broker_id": 77}),
    Case("AccessKeys", on(CLUSTER, "Describe", error=31), lambda s: {"action": "list"}, "list"),
    Case("AccessKeys", on(CLUSTER, "Alter", error=31), lambda s: {"action": "delete", "key_id": "FK" + "A" * 18}),
    Case("ImportUsers", on(CLUSTER, "Alter", error=31), lambda s: {"users": []}),
    Case("DescribeRemote", on(CLUSTER, "Describe", error=DENIED), lambda s: {}),
    Case("CheckRemote", on(CLUSTER, "Describe", error=DENIED), lambda s: {}),
    Case("CheckRemote", on(CLUSTER, "Alter", error=DENIED), lambda s: {"job": {"kind": "upload", "id": 1}}, "upload"),
    Case("PurgeRemote", on(CLUSTER, "Alter", error=DENIED), lambda s: {"topic": "absent"}),
    Case("RestoreCluster", on(CLUSTER, "Alter", error=DENIED), lambda s: {"action": "status"}),
    replace(registry_case(TOPIC, "Read", "GET", "/subjects/{}-value/versions"), alternatives=("Write",)),
    registry_case(TOPIC, "Write", "POST", "/subjects/{}-value/versions", b'{"schema": "\\"int\\""}'),
    registry_case(TOPIC, "Delete", "DELETE", "/subjects/{}-value"),
    registry_case(TOPIC, "AlterConfigs", "PUT", "/config/{}-value", b'{"compatibility": "FULL"}'),
    registry_case(CLUSTER, "AlterConfigs", "DELETE", "/config"),
    Case("Backup", on(CLUSTER, "Alter", error=DENIED), lambda s: {"timeout_ms": 60000}),
    Case(
        "AlterMirror",
        on(CLUSTER, "Alter", error=DENIED),
        lambda s: {"action": "pause", "name": "absent", "repair": "none", "unpromoted_topics": "refuse"},
    ),
    Case(
        "AlterMirror",
        on(CLUSTER, "Describe", error=DENIED),
        lambda s: {"action": "compare_schemas", "name": "absent", "repair": "none", "unpromoted_topics": "refuse",
                   "check_id": uuid.uuid4()},
        "compare",
    ),
    Case("DescribeHistory", on(CLUSTER, "Describe", error=31), lambda s: {}, is_like_kafka=False),
    Case("DescribeMirrors", on(CLUSTER, "Describe", error=DENIED), lambda s: {}),
    Case("RevokeCertificate", on(CLUSTER, "Describe", error=DENIED), lambda s: {"action": "list"}, "list"),
    Case(
        "RevokeCertificate",
        on(CLUSTER, "Alter", error=DENIED),
        lambda s: {"action": "revoke", "fingerprint": b"f" * 32},
    ),
]
