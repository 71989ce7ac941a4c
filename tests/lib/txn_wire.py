"""A transactional producer made of raw requests, for tests that choose every request and version."""

from typing import Any

from cluster import ClusterError, eventually
from wire import Connection, recent_batch

TRANSACTIONAL = 0x10  # the batch attribute
RETRIABLE = (3, 5, 6, 14, 15, 16, 19, 51)
PATIENCE_S = 120


def find_coordinator(bootstrap: str, key: str, key_type: int = 1) -> str:
    """Waits for the coordinator of a transactional id, or with key type 0 of a group."""

    def find() -> str:
        with Connection(bootstrap.split(",", maxsplit=1)[0]) as connection:
            answer = connection.ask("FindCoordinator", 3, key=key, key_type=key_type)
        if answer["error_code"]:
            raise ClusterError(f"FindCoordinator: {answer}")
        return f"{answer['host']}:{answer['port']}"

    return eventually(f"{key} has a coordinator", find, PATIENCE_S)


def first_error(answer: dict[str, Any]) -> int:
    """The error code of a response about one partition, or of a whole response."""
    answer = (answer.get("transactions") or [answer])[0]
    return answer["topics"][0]["partitions"][0]["error_code"] if "topics" in answer else answer["error_code"]


class RawProducer:
    """Sends everything to one broker, which must coordinate the id and lead the partitions.

    Each method retries while the error is retriable, and returns the final error code.
    """

    def __init__(self, address: str, transactional_id: str) -> None:
        self.address, self.transactional_id = address, transactional_id
        self.producer_id, self.epoch = -1, -1
        self.sequences: dict[tuple[str, int], int] = {}

    def ask(self, api: str, version: int, **fields: Any) -> dict[str, Any]:
        def attempt() -> dict[str, Any]:
            with Connection(self.address) as connection:
                answer = connection.ask(api, version, transactional_id=self.transactional_id, **fields)
            if first_error(answer) in RETRIABLE:
                raise ClusterError(f"{api}: {answer}")
            return answer

        return eventually(f"{api} has a final result", attempt, PATIENCE_S, 0.02)

    def identity(self) -> dict[str, int]:
        return {"producer_id": self.producer_id, "producer_epoch": self.epoch}

    def adopt(self, answer: dict[str, Any]) -> int:
        if not answer["error_code"] and "producer_id" in answer:
            self.producer_id, self.epoch, self.sequences = answer["producer_id"], answer["producer_epoch"], {}
        return answer["error_code"]

    def init(self, version: int = 4, timeout_ms: int = 600_000) -> int:
        """Names the producer's identity if it has one."""
        identity = self.identity() if version >= 3 else {}
        return self.adopt(self.ask("InitProducerId", version, transaction_timeout_ms=timeout_ms, **identity))

    def add_partition(self, topic: str, partition: int = 0, version: int = 3) -> int:
        topics = [{"name": topic, "partitions": [partition]}]
        fields = {"topics": topics, **self.identity()}
        batched = [{"transactional_id": self.transactional_id, **fields}]
        return first_error(self.ask("AddPartitionsToTxn", version, transactions=batched, **fields))

    def add_offsets(self, group: str, version: int = 3) -> int:
        return first_error(self.ask("AddOffsetsToTxn", version, group_id=group, **self.identity()))

    def produce(self, topic: str, value: bytes = b"v", partition: int = 0, version: int = 12) -> int:
        """Version 12 enrols the partition by itself."""
        sequence = self.sequences.get((topic, partition), 0)
        batch = recent_batch([value], attributes=TRANSACTIONAL, base_sequence=sequence, **self.identity())
        topics = [{"name": topic, "partitions": [{"index": partition, "records": batch}]}]
        error = first_error(self.ask("Produce", version, acks=-1, timeout_ms=30000, topics=topics))
        self.sequences[topic, partition] = sequence + (error == 0)
        return error

    def commit_offset(self, group: str, topic: dict[str, Any], offset: int, version: int = 5, **member: Any) -> int:
        """Commits an offset of partition 0. `topic` has the name or the topic_id."""
        topics = [{**topic, "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
        return first_error(
            self.ask("TxnOffsetCommit", version, group_id=group, topics=topics, **self.identity(), **member)
        )

    def end(self, commit: bool, version: int = 5) -> int:
        return self.adopt(self.ask("EndTxn", version, committed=commit, **self.identity()))
