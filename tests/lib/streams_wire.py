"""Members of a streams group on a raw connection.

Tasks are written as in Kafka Streams: "1_3" is partition 3 of subtopology 1."""

from collections.abc import Iterable
from typing import Any

from cluster import eventually
from wire import Connection

Fields = dict[str, Any]
ROLES = ("active", "standby", "warmup")
RETRIABLE = (14, 15, 16)  # the coordinator is loading, unavailable or elsewhere
GROUP_CONFIG = 32
TIMEOUT_S = 120


def subtopology(
    name: str,
    *sources: str,
    logs: Iterable[str] = (),
    reads: Iterable[str] = (),
    writes: Iterable[str] = (),
    **more: Any,
) -> Fields:
    return {"subtopology_id": name, "source_topics": list(sources), "repartition_sink_topics": list(writes),
            "state_changelog_topics": [{"name": topic} for topic in logs],
            "repartition_source_topics": [{"name": topic} for topic in reads], **more}


def task_lists(tasks: dict[str, list[str]]) -> Fields:
    lists = {}
    for role in ROLES:
        partitions: dict[str, list[int]] = {}
        for name, partition in (task.split("_") for task in tasks.get(role, ())):
            partitions.setdefault(name, []).append(int(partition))
        lists[f"{role}_tasks"] = [
            {"subtopology_id": name, "partitions": numbers} for name, numbers in partitions.items()
        ]
    return lists


def tasks_of(lists: Fields) -> dict[str, list[str]]:
    return {role: sorted(f"{row['subtopology_id']}_{p}" for row in lists[f"{role}_tasks"] for p in row["partitions"])
            for role in ROLES}


def offsets(tasks: Iterable[str], offset: int) -> list[Fields]:
    return [
        {"subtopology_id": name, "partition": int(p), "offset": offset} for name, p in (t.split("_") for t in tasks)
    ]


def joining(subtopologies: list[Fields], process: str = "process") -> Fields:
    return {"rebalance_timeout_ms": 300_000, "topology": {"subtopologies": subtopologies}, "process_id": process,
            "client_tags": [], **task_lists({})}


def partition_count(c: Connection, topic: str) -> int:
    return len(
        c.ask("Metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"][0]["partitions"]
    )


def create_topic(c: Connection, topic: str, partitions: int) -> str:
    c.ask(
        "CreateTopics",
        5,
        topics=[{"name": topic, "num_partitions": partitions, "replication_factor": -1}],
        timeout_ms=60_000,
    )
    eventually(f"{topic} exists", lambda: partition_count(c, topic) == partitions, TIMEOUT_S, 0.01)
    return topic


def configure(c: Connection, group: str, **settings: object) -> None:
    """Removes the delays of the assignment, and sets streams.a.b for each a_b."""
    settings = {"initial_rebalance_delay_ms": 0, "assignment_interval_ms": 0, **settings}
    wanted = {f"streams.{name.replace('_', '.')}": str(value) for name, value in settings.items()}
    resource = {"type": GROUP_CONFIG, "name": group}
    c.ask(
        "IncrementalAlterConfigs",
        1,
        resources=[{**resource, "configs": [{"name": n, "value": v} for n, v in wanted.items()]}],
    )

    def has_arrived() -> bool:
        configs = c.ask("DescribeConfigs", 4, resources=[{**resource, "keys": None}])["results"][0]["configs"]
        return wanted.items() <= {row["name"]: row["value"] for row in configs}.items()

    eventually("the settings arrive", has_arrived, TIMEOUT_S, 0.01)


class Member:
    """It takes each assignment at once, and reports its tasks in every heartbeat."""

    def __init__(
        self, c: Connection, group: str, name: str, topology: list[Fields], version: int = 1, **metadata: Any
    ) -> None:
        self.c, self.group, self.name, self.version = c, group, name, version
        self.join = joining(topology, f"process-{name}") | metadata
        self.epoch = self.endpoints_epoch = 0
        self.tasks: dict[str, list[str]] = {role: [] for role in ROLES}
        self.statuses: dict[int, str] = {}
        self.endpoints: list[Fields] = []

    def send(self, **fields: Any) -> Fields:
        """The member does not learn the response, as if that were lost."""
        request = {"group_id": self.group, "member_id": self.name, "member_epoch": self.epoch,
                   "instance_id": self.join.get("instance_id"), "endpoint_information_epoch": self.endpoints_epoch,
                   **(self.join if fields.get("member_epoch", self.epoch) == 0 else task_lists(self.tasks)), **fields}

        def attempt() -> Fields | None:
            response = self.c.ask("StreamsGroupHeartbeat", self.version, **request)
            if response["error_code"] not in RETRIABLE:
                return response
            self.c.ask("FindCoordinator", 0, key=self.group)
            return None

        return eventually("the coordinator responds", attempt, TIMEOUT_S)

    def beat(self, **fields: Any) -> Fields:
        response = self.send(**fields)
        assert response["error_code"] == 0, response
        self.epoch, self.endpoints_epoch = response["member_epoch"], response["endpoint_information_epoch"]
        self.statuses = {row["status_code"]: row["status_detail"] for row in response["status"] or ()}
        if response["active_tasks"] is not None:
            self.tasks = tasks_of(response)
        if response["partitions_by_user_endpoint"] is not None:
            self.endpoints = response["partitions_by_user_endpoint"]
        return response

    def await_status(self, code: int, text: str = "") -> None:
        eventually(f"status {code} with '{text}'", lambda: self.beat() and text in self.statuses[code], TIMEOUT_S, 0.02)

    def describe(self) -> Fields:
        return self.c.ask("StreamsGroupDescribe", 1, group_ids=[self.group])["groups"][0]

    def commit(self, topic: str, partition: int, offset: int = 1, **fields: Any) -> int:
        request = {
            "group_id": self.group,
            "member_id": self.name,
            "generation_id_or_member_epoch": self.epoch,
            **fields,
        }
        topics = [{"name": topic, "partitions": [{"partition_index": partition, "committed_offset": offset}]}]
        return self.c.ask("OffsetCommit", 9, **request, topics=topics)["topics"][0]["partitions"][0]["error_code"]


def settle(*members: Member) -> None:
    def is_stable() -> bool:
        is_quiet = [member.beat()["active_tasks"] is None for member in members]
        return all(is_quiet) and members[0].describe()["state"] == "Stable"

    eventually("the group is stable", is_stable, TIMEOUT_S, 0.01)
