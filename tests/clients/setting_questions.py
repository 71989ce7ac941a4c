"""Questions for answers.py about every topic setting of Kafka 4.4. Case names begin with "setting_"."""

import time
from collections.abc import Sequence
from typing import Any

from questions import Kafka, alter, case, described, topics_of

TOPIC, BROKER, GROUP = 2, 4, 32
SET, DELETE, APPEND, SUBTRACT = range(4)
INT_MAX, LONG_MAX = 2**31 - 1, 2**63 - 1


def around(lowest: int, highest: int) -> list[str]:
    """Both ends of a range, and the values just outside it."""
    return [str(n) for n in (lowest - 1, lowest, highest, highest + 1)]


FLAG = ["false", "true", "False", " TRUE ", "no", "0", ""]
THROTTLES = ["", "*", " * ", "0:1", "0:1, 1:2", "0", "0:", "a:b", "*,0:1", "0:1,,1:2", "0:1,0:1", "0:1," * 40 + "9:9"]
VALUES = {
    "cleanup.policy": ["delete,compact", " compact , delete ", "Delete", "compact delete", "delete,", ",", " "],
    "compression.gzip.level": [*around(1, 9), "-1", "-2"],
    "compression.lz4.level": around(1, 17),
    "compression.type": ["uncompressed", "gzip", "snappy", "lz4", "zstd", "producer ", "none", "LZ4", ""],
    "compression.zstd.level": [*around(-131072, 22), "0"],
    "delete.retention.ms": around(0, LONG_MAX),
    "errors.deadletterqueue.group.enable": FLAG,
    "file.delete.delay.ms": around(0, LONG_MAX),
    "flush.messages": around(1, LONG_MAX),
    "flush.ms": around(0, LONG_MAX),
    "follower.replication.throttled.replicas": THROTTLES,
    "index.interval.bytes": around(0, INT_MAX),
    "leader.replication.throttled.replicas": THROTTLES,
    "local.retention.bytes": around(-2, LONG_MAX),
    "local.retention.ms": around(-2, LONG_MAX),
    "max.compaction.lag.ms": around(1, LONG_MAX),
    "max.decompressed.message.bytes": around(1, INT_MAX - 8),
    "max.message.bytes": [*around(0, INT_MAX), "20000000", str(64 << 20)],
    "message.timestamp.after.max.ms": around(0, LONG_MAX),
    "message.timestamp.before.max.ms": around(0, LONG_MAX),
    "message.timestamp.type": [" CreateTime", "LogAppendTime\t", "logappendtime"],
    "min.cleanable.dirty.ratio": [
        "0",
        "1",
        "1.0",
        ".5",
        "5e-1",
        "0.5d",
        "0.5f",
        "0x1p-1",
        "-0.0",
        "-0.1",
        "1.1",
        "nan",
        "0,5",
        "",
    ],
    "min.compaction.lag.ms": around(0, LONG_MAX),
    "min.insync.replicas": [*around(1, INT_MAX), "3"],
    "preallocate": FLAG,
    "remote.copy.lag.bytes": around(-1, LONG_MAX),
    "remote.copy.lag.ms": around(-1, LONG_MAX),
    "remote.log.copy.disable": FLAG,
    "remote.log.delete.on.disable": FLAG,
    "remote.storage.enable": FLAG,
    "retention.bytes": around(-LONG_MAX - 1, LONG_MAX),
    "retention.ms": [
        "60000 ",
        "60000\n",
        "+5",
        "007",
        "-0",
        "1.0",
        "1e3",
        "0x10",
        "1_000",
        "6 0",
        "7d",
        "+",
        " " * 100 + "5",
    ],
    "segment.bytes": around(1 << 20, INT_MAX),
    "segment.index.bytes": around(4, INT_MAX),
    "segment.jitter.ms": around(0, LONG_MAX),
    "segment.ms": around(1, LONG_MAX),
    "unclean.leader.election.enable": FLAG,
}


def validate(k: Kafka, wanted: Sequence[dict[str, str]]) -> list[int]:
    """The error code of CreateTopics for each set of settings."""
    topics = [
        {
            "name": k.name(f"valid{i:03}"),
            "num_partitions": 1,
            "replication_factor": 1,
            "configs": [{"name": name, "value": value} for name, value in configs.items()],
        }
        for i, configs in enumerate(wanted)
    ]
    return [row[1] for row in topics_of(k.ask("CreateTopics", 7, timeout_ms=10000, validate_only=True, topics=topics))]


@case
def setting_values(k: Kafka) -> dict[str, int]:
    out = {}
    for name, values in VALUES.items():
        for value, error in zip(values, validate(k, [{name: value} for value in values]), strict=True):
            out[f"{name}={value[-24:]!r}"] = error
    return out


@case
def setting_combinations(k: Kafka) -> dict[str, int]:
    wanted = {
        "minimum lag above maximum": {"min.compaction.lag.ms": "2000", "max.compaction.lag.ms": "1000"},
        "equal lags": {"min.compaction.lag.ms": "1000", "max.compaction.lag.ms": "1000"},
        "local retention above retention": {"local.retention.ms": "2000", "retention.ms": "1000"},
        "remote lag above retention": {"remote.copy.lag.ms": "2000", "retention.ms": "1000"},
        "level of another codec": {"compression.type": "lz4", "compression.zstd.level": "9"},
    }
    return dict(zip(wanted, validate(k, list(wanted.values())), strict=True))


def by_name(configs: list[dict[str, Any]]) -> dict[str, Any]:
    return {config.pop("name"): config for config in configs}


@case
def setting_defaults(k: Kafka) -> dict[str, Any]:
    k.create("defaults")
    return by_name(described(k, 4, TOPIC, k.name("defaults"), None, include_synonyms=True)["configs"])


SPELLINGS = {
    "plain": {
        "cleanup.policy": "delete,compact",
        "min.cleanable.dirty.ratio": "1.0",
        "flush.ms": "1000",
        "segment.ms": "604800000",
    },
    "spaces": {
        "cleanup.policy": " compact , delete ",
        "segment.ms": " 60000\n",
        "compression.type": "lz4 ",
        "preallocate": " True",
    },
    "numbers": {"segment.ms": "+007", "min.cleanable.dirty.ratio": "1", "retention.bytes": "-5"},
    "lists": {"cleanup.policy": "delete,delete", "leader.replication.throttled.replicas": "0:1, 1:1"},
    "empty": {"cleanup.policy": "", "leader.replication.throttled.replicas": ""},
    **{
        f"ratio {r}": {"min.cleanable.dirty.ratio": r}
        for r in ("0", "0.10", "0.001", "0.0001", "0.00012345", "0.123456789012", ".5f")
    },
}


@case
def setting_spellings(k: Kafka) -> dict[str, Any]:
    """How CreateTopics and DescribeConfigs report the values that were set."""
    out = {}
    for i, (what, configs) in enumerate(SPELLINGS.items()):
        topic = {"name": k.name(f"spelled{i}"), "num_partitions": 1, "replication_factor": 1}
        topic["configs"] = [{"name": name, "value": value} for name, value in configs.items()]
        created = k.ask("CreateTopics", 7, timeout_ms=10000, topics=[topic])["topics"][0]["configs"]
        out[f"{what}, created"] = {c["name"]: c["value"] for c in created if c["name"] in configs}
        out[f"{what}, described"] = by_name(described_soon(k, f"spelled{i}", list(configs))["configs"])
    return out


def described_soon(k: Kafka, topic: str, keys: list[str]) -> dict[str, Any]:
    """A broker learns of a new topic shortly after the controller created it."""
    deadline = time.monotonic() + 30
    while (answer := described(k, 4, TOPIC, k.name(topic), keys, include_synonyms=True))["error_code"]:
        if time.monotonic() > deadline:
            break
        time.sleep(0.05)
    return dict(answer)


def value_after(k: Kafka, topic: str, name: str, marker: int) -> str:
    """The value of a setting, once the broker has seen all earlier changes of the topic."""
    alter(k, [("flush.ms", SET, str(marker))], name=topic)
    deadline = time.monotonic() + 30
    while True:
        values = {c["name"]: c["value"] for c in described_soon(k, topic, ["flush.ms", name])["configs"]}
        if values["flush.ms"] == str(marker) or time.monotonic() > deadline:
            return str(values[name])
        time.sleep(0.05)


@case
def setting_changes(k: Kafka) -> dict[str, Any]:
    k.create("changed", configs={"min.compaction.lag.ms": "5000"})
    throttled = "leader.replication.throttled.replicas"
    steps = {
        "append to the default": [("cleanup.policy", APPEND, "compact")],
        "append what is there": [("cleanup.policy", APPEND, "delete")],
        "subtract": [("cleanup.policy", SUBTRACT, "delete")],
        "subtract the rest": [("cleanup.policy", SUBTRACT, "compact")],
        "append throttles": [(throttled, APPEND, "0:1,1:1")],
        "append more throttles": [(throttled, APPEND, "2:1")],
        "subtract a throttle": [(throttled, SUBTRACT, "1:1")],
        "delete throttles": [(throttled, DELETE, None)],
        "maximum lag below the stored minimum": [("max.compaction.lag.ms", SET, "1000")],
        "both lags at once": [("max.compaction.lag.ms", SET, "1000"), ("min.compaction.lag.ms", DELETE, None)],
    }
    return {
        what: [alter(k, changes, name="changed")[0][1], value_after(k, "changed", changes[0][0], i)]
        for i, (what, changes) in enumerate(steps.items())
    }


@case
def setting_of_groups(k: Kafka) -> dict[str, Any]:
    keys = ["consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"]
    return {
        "any group": described(k, 4, GROUP, "any-group", keys, include_synonyms=True),
        "no name": described(k, 4, GROUP, "", keys)["error_code"],
    }


@case
def setting_of_the_broker(k: Kafka) -> dict[str, Any]:
    """The values are each cluster's own, so this compares which keys exist and their types."""
    keys = [
        "advertised.listeners", "auto.create.topics.enable", "broker.id", "broker.rack", "default.replication.factor",
        "delete.topic.enable", "group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms",
        "group.max.session.timeout.ms", "group.max.size", "group.min.session.timeout.ms",
        "listener.security.protocol.map", "listeners", "log.cleaner.backoff.ms", "log.dir", "log.dirs",
        "log.retention.check.interval.ms", "log.retention.hours", "log.roll.hours", "max.connections", "node.id",
        "num.partitions", "offsets.retention.minutes", "offsets.topic.num.partitions",
        "offsets.topic.replication.factor", "process.roles", "socket.request.max.bytes", "connections.max.idle.ms",
        "producer.id.expiration.ms", "connections.max.reauth.ms", "max.connections.per.ip", "replica.lag.time.max.ms",
        "transaction.max.timeout.ms", "transactional.id.expiration.ms", "transaction.state.log.num.partitions",
        "transaction.state.log.replication.factor", "group.initial.rebalance.delay.ms",
    ]  # fmt: skip
    return {c["name"]: c["type"] for c in described(k, 4, BROKER, "1", keys)["configs"]}
