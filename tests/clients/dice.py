"""dice -- random requests: every field by its schema, most of them with a value that means something.

    dice = Dice(seed, versions); version, fields = dice.request(name)     # for side.py, which knows each cluster's own
    then(name, version, fields, answer)                                   # what a client does at once after this answer
"""
import random
import uuid
from questions import NOBODY, T0, ZERO
from setting_questions import VALUES
from side import Own
from wire import APIS, generate, holds, record_batch

OURS = 10000  # tags from there on are Flotilla's own
ODD = 0.07  # of the values are ones that no sane client sends


def named(name):
    """A topic, or a consumer group."""
    return Own(name, lambda side: side.k.name(name))


def topic_id(name):
    return Own(f"id of {name}", lambda side: side.k.create(name)[0])


def epoch(delta):
    return Own(f"epoch{delta:+}", lambda side: side.epoch() + delta)


def generation(delta):
    return Own(f"generation{delta:+}", lambda side: side.member()[1] + delta)


def member_epoch(delta):
    """Of who is named in the same request, in the new protocol: what it was last told."""
    return Own(f"its epoch{delta:+}" if delta else "its epoch", lambda side: side.heard().get("member_epoch", 0) + delta)


OWNED = ([Own("its partitions", lambda side: side.heard().get("owned", []))], [None])
MEMBER = Own("member", lambda side: side.member()[0])
NAMES = ([named("full"), named("three"), named("log")], [named("none"), "", "a b", "x" * 250])
BATCHES = ([record_batch(), record_batch([b"a", b"b"], times=[T0, T0 + 5]), record_batch([b"x" * 300])],
           [record_batch(crc=1), record_batch() * 2, record_batch(magic=0), record_batch([]), b""])
NOTHING = ([], [])
FRESH = ([named(f"fresh{n}") for n in range(6)], [named("none"), "a b", ""])  # come and go
SETTINGS = ["retention.ms", "max.message.bytes", "cleanup.policy", "segment.bytes"]
SMALL = ([0, 1, 2], [-1, 3, 99])
ALONE = named("alone")  # a group with a static member, whom others would wait for again and again
MEETING = ([named("g1"), named("g2"), named("g3")], ["", named("nobody")])
NEXT = ([named("n1"), named("n2")], [""])  # consumer groups whose members speak the new protocol
GROUPS = ([*MEETING[0], ALONE, *NEXT[0]], MEETING[1])
NO_TOPICS, ONE_TOPIC = bytes(10), b"\0\0\0\0\0\1\0\1t\0\0\0\0"  # what a consumer says of itself
RANGE, STICKY, READS = ({"name": name, "metadata": data} for name, data in (("range", NO_TOPICS), ("sticky", NO_TOPICS), ("range", ONE_TOPIC)))
# Who joins a group that has a member waits for it as long as this; time enough to take one's partitions.
REBALANCE_MS, SESSION_MS = 1500, 1800000
# By field, or by API and field: (usual values, odd ones). What is not here follows from its type.
POOLS = {
    "CreateTopics.name": FRESH, "DeleteTopics.name": FRESH, "DeleteTopics.topic_names": FRESH, "DeleteTopics.topic_id": ([ZERO], [NOBODY]),
    "CreatePartitions.name": ([named("fresh0"), named("fresh1")], [named("none")]), "count": ([1, 2, 3], [0, -1]),
    "Metadata.topic_id": ([ZERO], []), "DescribeQuorum.name": (["__cluster_metadata"], [named("full")]),
    "num_partitions": ([1, 2, -1], [0, -2]), "replication_factor": ([1, -1], [0, 2, -2]), "validate_only": ([False, True], []),
    "name": NAMES, "topic_name": NAMES, "topic_names": NAMES,
    "topic_id": ([topic_id("full"), topic_id("three"), topic_id("log")], [NOBODY, ZERO]),
    "index": ([0], [1, 2, 3, -1]), "partition_index": SMALL, "partition_indexes": SMALL, "partition": SMALL, "partitions": SMALL,
    "current_leader_epoch": ([-1, -1, epoch(0)], [epoch(1), epoch(5)]), "leader_epoch": ([epoch(0)], [epoch(1), -1]),
    "last_fetched_epoch": ([-1, epoch(0)], []), "replica_id": ([-1], [-2]), "isolation_level": ([0, 1], []),
    "replica_state": NOTHING, "cluster_id": ([None], []), "rack_id": (["", "r1"], []),
    "fetch_offset": (list(range(8)), [-1, -2, 100, 2**62]), "max_wait_ms": ([0, 1], [-1]), "min_bytes": ([0, 1], [-1]),
    "max_bytes": ([100, 1000, 1 << 20], [0, -1]), "session_id": ([0], [77]), "session_epoch": ([-1, 0], [1]), "log_start_offset": ([-1, 0], []),
    "forgotten_topics": NOTHING, "assignments": NOTHING, "timestamp": ([-1, -2, -3, *range(T0, T0 + 52, 3)], [-4, -5, -6, -7, 0]),
    "timeout_ms": ([15000], []), "offset": ([0, 1, 2, -1], [-2, 100]),
    "transactional_id": ([None], []), "acks": ([-1, 1], [2, -2]), "records": BATCHES,
    "allow_auto_topic_creation": ([False], []), "include_cluster_authorized_operations": ([False, True], []),
    "group_id": GROUPS, "OffsetCommit.group_id": (GROUPS[0], []),
    "group_ids": GROUPS, "groups": GROUPS, "groups_names": GROUPS, "key": GROUPS, "coordinator_keys": GROUPS, "key_type": ([0], [2, 3]),
    "member_id": ([MEMBER, MEMBER, ""], ["stranger"]), "group_instance_id": ([None], ["static"]), "generation_id": ([generation(0)], [generation(1), generation(-1), -1]),
    "SyncGroup.assignments": ([[{"member_id": MEMBER, "assignment": b"b"}]], [[]]),
    "JoinGroup.group_id": MEETING, "JoinGroup.member_id": ([MEMBER] * 6 + [""], ["stranger"]),
    "JoinGroup.protocols": ([[RANGE], [RANGE, STICKY], [READS]], [[]]), "protocol_type": (["consumer"], ["connect", ""]), "SyncGroup.protocol_name": (["range"], ["sticky", None]),
    "session_timeout_ms": ([SESSION_MS], [10, SESSION_MS + 1]), "rebalance_timeout_ms": ([REBALANCE_MS], []),
    "generation_id_or_member_epoch": ([-1, generation(0)], [0, 5]), "committed_offset": ([0, 1, 5, 1000], [-1]),
    # Nobody reads nothing at all: who joins so makes Kafka 4.4 take all partitions from the others.
    "ConsumerGroupHeartbeat.group_id": NEXT, "ConsumerGroupHeartbeat.rack_id": (["r1", None], [""]), "ConsumerGroupHeartbeat.member_id": (["one", "two", "three"], []), "instance_id": ([None], []),
    "member_epoch": ([member_epoch(0)] * 8 + [-1], [member_epoch(1), member_epoch(-1), -3]), "ConsumerGroupHeartbeat.rebalance_timeout_ms": ([60000], [-1]),
    "subscribed_topic_names": ([[named("three")], [named("three"), named("log")], [named("log")]], [None, [named("none")]]),
    "subscribed_topic_regex": ([None], []), "server_assignor": (["range"], ["x", ""]), "ConsumerGroupHeartbeat.topic_partitions": OWNED,
    "committed_leader_epoch": ([-1, 0, 3], []), "committed_metadata": (["", "m", None], ["y" * 5000]), "retention_time_ms": ([-1], [60000]),
    "require_stable": ([False, True], []), "states_filter": (["Empty", "Stable", "Dead"], ["empty", "x"]), "types_filter": (["classic", "consumer"], ["x"]),
    "endpoint_type": ([1], [2, 3]), "response_partition_limit": ([2000, 1, 2], [0, -1]), "cursor": ([None], []),
    "resources.type": ([2], [3, 0]), "configs.name": (SETTINGS, ["no.such", ""]), "operation": ([0, 1], [2, 3]),
    "configs.value": (["1100000", "1200000"], ["delete", "x", None, "-2"]), "election_type": ([0], []), "replicas": ([1], []), "broker_ids": ([1], []),
    "may_change_replication": ([False, True], []), "keys": (list(VALUES), ["no.such"]),
}


class Dice:
    def __init__(self, seed, versions):
        """versions: {API: (lowest, highest)}"""
        self.random, self.versions = random.Random(seed), versions

    def request(self, name):
        version = self.random.randint(*self.versions[name])
        fields = self._struct(name, APIS[name].schema.scope["request"], version)
        if name == "DescribeTopicPartitions" and not fields["topics"]:
            fields["response_partition_limit"] = 2000  # a page of all topics would have those of other workers
        if name == "JoinGroup" and fields.get("group_instance_id"):
            fields |= {"group_id": ALONE, "member_id": "", "protocols": [RANGE]}  # it starts anew, and is what it was
        return version, fields

    def _struct(self, place, struct, version):
        return {f.name: self._field(place, f, version) for f in struct.fields if holds(f.versions, version) and (
            f.tag is None or f.tag < OURS and self.random.random() < 0.3)}

    def _field(self, place, f, version):
        """`place` is the API, or the field in which this one stands."""
        if not f.is_array:
            return self._value(place, f, version)
        if f.null and holds(f.null, version) and self.random.random() < 0.1:
            return None
        pool = pool_of(place, f)
        if pool == NOTHING:
            return []
        if pool is OWNED or pool and isinstance(pool[0][0], list):
            return self._pick(pool)
        found = [self._value(place, f, version) for _ in range(self.random.choice((0, 1, 1, 1, 2, 3)))]
        return list({repr(identity(v)): v for v in found}.values())

    def _value(self, place, f, version):
        pool = pool_of(place, f)
        if pool and (pool == NOTHING or not isinstance(f.type, generate.Struct) or f.null):
            return self._pick(pool)
        if isinstance(f.type, generate.Struct):
            return self._struct(f"{place.partition('.')[0]}.{f.name}", f.type, version)
        if isinstance(f.type, generate.Enum):
            return self.random.choice(f.type.rows)[1]
        return {"bool": self.random.random() < 0.5, "string": "s", "bytes": b"", "uuid": uuid.UUID(int=0), "float64": 0.0}.get(f.base, 0)

    def _pick(self, pool):
        usual, odd = pool
        return self.random.choice(odd if odd and self.random.random() < ODD else usual or odd or [{}])


def then(name, version, fields, answer):
    """(name, version, fields), or None. Who joins takes the id that it is given, and then its partitions."""
    error = answer["error_code"] if name == "JoinGroup" and isinstance(answer, dict) else None
    if error == 79:
        return name, version, {**fields, "member_id": MEMBER}
    if error != 0:
        return None
    agreed = {"protocol_type": fields["protocol_type"], "protocol_name": answer["protocol_name"]}
    version = min(version, 5)
    return "SyncGroup", version, {
        "group_id": fields["group_id"], "generation_id": generation(0), "member_id": MEMBER, "assignments": [{"member_id": MEMBER, "assignment": b"a"}],
        **({"group_instance_id": fields.get("group_instance_id")} if version >= 3 else {}), **(agreed if version >= 5 else {})}


def identity(value):
    """What must not be named twice in one list: no client does it, and answers to it are decided otherwise."""
    if isinstance(value, dict):
        return next((value[name] for name in ("name", "topic_id", "index", "partition_index", "partition", "group_id", "member_id") if name in value), value)
    return value


def pool_of(place, f):
    """The narrowest that there is: by API and outer field, by API, by outer field, by name."""
    api, _, outer = place.partition(".")
    return next((POOLS[name] for name in (f"{api}.{outer}.{f.name}", f"{outer}.{f.name}", f"{api}.{f.name}", f.name) if name in POOLS), None)
