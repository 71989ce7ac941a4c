"""Cases for answers.py: features, and the APIs of what a default Kafka has switched off or has only one of."""

from typing import Any

from questions import Kafka, case

SAFE_DOWNGRADE = 2


@case
def feature_tokens_are_refused(k: Kafka) -> dict[str, Any]:
    owner = {"owner_type": "User", "owner_name": "alice"}
    return {
        "create": k.ask("CreateDelegationToken", 1, max_lifetime_ms=-1),
        "create, version 3": k.ask("CreateDelegationToken", 3, max_lifetime_ms=-1),
        "create for another": k.ask("CreateDelegationToken", 3, max_lifetime_ms=-1, **owner),
        "renew": k.ask("RenewDelegationToken", 2, hmac=b"x", renew_period_ms=1000),
        "expire": k.ask("ExpireDelegationToken", 2, hmac=b"x", expiry_period_ms=-1),
        "describe": k.ask("DescribeDelegationToken", 3, owners=None),
    }


@case
def feature_log_dirs(k: Kafka) -> dict[str, Any]:
    k.create("dirs")
    own = k.ask("DescribeLogDirs", 2, topics=[])["results"][0]["log_dir"]

    def move(path: str, topic: str = "dirs", partition: int = 0) -> Any:
        dirs = [{"path": path, "topics": [{"name": k.name(topic), "partitions": [partition]}]}]
        return k.ask("AlterReplicaLogDirs", 2, dirs=dirs)

    return {
        "to its own directory": move(own),
        "to another directory": move("/elsewhere"),
        "to a relative path": move("data"),
        "an unknown topic": move(own, topic="none"),
        "an unknown partition": move(own, partition=5),
        "an unknown topic to another directory": move("/elsewhere", topic="none"),
        "nothing": k.ask("AlterReplicaLogDirs", 1, dirs=[]),
    }


@case
def feature_updates(k: Kafka) -> dict[str, Any]:
    def update(version: int, *levels: tuple[str, int], **how: Any) -> Any:
        updates = [{"feature": name, "level": level, **how} for name, level in levels]
        return k.ask("UpdateFeatures", version, updates=updates)

    current, unknown = ("transaction.version", 2), ("no.such.feature", 1)
    seen = {f"{name}, version {version}": update(version, *levels) for version in range(3) for name, levels in (
        ("the current level", [current]),
        ("an unknown feature", [unknown]),
        ("one good and one bad", [current, unknown]),
        ("too high", [("transaction.version", 99)]),
        ("lower, as an upgrade", [("transaction.version", 1)]),
        ("nothing", []),
    )}  # fmt: skip
    return {
        **seen,
        "a negative level": update(2, ("transaction.version", -1)),
        "twice": update(1, current, current),
        "an unknown type of update": update(2, current, upgrade_type=9),
        "the current level, as a downgrade": update(2, current, upgrade_type=SAFE_DOWNGRADE),
    }
