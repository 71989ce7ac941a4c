"""The clients of tests/faults/endurance. A round uses new names, checks its records, and deletes what it created."""

import collections
import contextlib
import functools
import json
import socket
import struct
import time
from collections.abc import Callable, Iterable
from typing import Any

import wire
from cluster import HOST, ClusterError, TestCluster, eventually
from confluent_kafka import Consumer, Producer
from servers.http_api import http_api_of
from txn_wire import find_coordinator
from web.console_client import http_request

TIMEOUT_S = 120
RECORDS = 10
CONNECTIONS = 10
GROUP_ID_NOT_FOUND = 69
GROUP_RESOURCE = 32
CLIENT_TOPIC_PAIRS_MAX = 50_000
DELETED_TOPICS_MAX = 10_000
CACHED_ENTRIES = 30_000  # of about 150 bytes, for a log cache of 4 MiB
SHARE_SETTINGS = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
# These topics outlive their groups and producers, so that no deletion of a topic hides a leak.
ALWAYS_READ, ALWAYS_WRITTEN = "always-read", "always-written"


class WrongRecordsError(Exception):
    """Records were lost, duplicated or invented."""


def retry(what: str, attempt: Callable[[], Any]) -> Any:
    def guarded() -> Any:
        try:
            return attempt()
        except wire.WireError as error:
            raise ClusterError(str(error)) from error

    return eventually(what, guarded, TIMEOUT_S, 0.5)


def expect_delivery(reader: str, expected: list[str], receive: Callable[[], Iterable[str]]) -> None:
    """Groups and queues deliver at least once."""
    received: set[str] = set()
    for _ in range(2 * TIMEOUT_S):
        received.update(receive())
        if received >= set(expected):
            break
        time.sleep(0.5)
    if received != set(expected):
        raise WrongRecordsError(f"{reader} received {sorted(received)} instead of {expected}")


class Rounds:
    def __init__(self, cluster: TestCluster, broker: Any) -> None:
        self.cluster, self.address = cluster, broker.address("kafka")
        self.sqs_address = f"{HOST}:{http_api_of(cluster, broker.number).port}"
        self.written: list[str] = []
        for topic in (ALWAYS_READ, ALWAYS_WRITTEN):
            self.create_topic(topic)
        self.command("produce", ALWAYS_READ, stdin=ALWAYS_READ)

    def command(self, *words: str, stdin: str = "") -> list[str]:
        return str(retry(" ".join(words), lambda: self.cluster.flotilla(*words, stdin=stdin) + "\n")).split()

    def create_topic(self, name: str) -> None:
        self.command("topic", "create", name, "--partitions=3", "--replication=3", "--if-not-exists", "--wait")

    def client_settings(self, name: str) -> dict[str, Any]:
        return {"bootstrap.servers": self.address, "client.id": name, "log_level": 0}

    def fetch_as(self, client_ids: Iterable[str]) -> None:
        api = wire.APIS["Fetch"]
        body = api.encode("request", 11, {"topics": [
            {"name": ALWAYS_READ, "partitions": [{"index": index, "max_bytes": 1000} for index in range(3)]}]})
        for client_id in client_ids:
            with wire.Connection(self.address, TIMEOUT_S) as connection:
                # A reset leaves no port in TIME_WAIT, of which the machine would run out.
                connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                connection.send(wire.request_header(api, 11, 1, client_id) + body)
                connection.receive()

    def create_and_delete(self, names: list[str]) -> None:
        with wire.Connection(self.address, TIMEOUT_S) as connection:
            topics = [{"name": name, "num_partitions": 2, "replication_factor": 1} for name in names]
            outcomes = connection.ask("CreateTopics", 4, topics=topics, timeout_ms=TIMEOUT_S * 1000)["topics"]
            outcomes += connection.ask("DeleteTopics", 3, topic_names=names, timeout_ms=TIMEOUT_S * 1000)["topics"]
        if failed := [one for one in outcomes if one["error_code"]]:
            raise ClusterError(f"the tables of deleted topics were not filled: {failed}")

    def fill_caches(self) -> None:
        """Fills the bounded structures that the rounds would need many hours for, with entries of a similar size."""
        self.fetch_as(f"early-{number}" for number in range(CLIENT_TOPIC_PAIRS_MAX))
        for first in range(0, DELETED_TOPICS_MAX, 50):
            self.create_and_delete([f"early-{number}" for number in range(first, first + 50)])
        self.create_topic("filler")
        producer = Producer(self.client_settings("filler") | {"batch.num.messages": 1, "max.in.flight": 10})
        for number in range(CACHED_ENTRIES):
            producer.produce("filler", bytes(100), partition=number % 3)
        if producer.flush(2 * TIMEOUT_S):
            raise ClusterError("the log cache of the brokers was not filled")

        def change_settings(first: int) -> bool:
            """Alternately sets and deletes a setting, of more groups than the controller lists as changed."""
            with wire.Connection(self.address, TIMEOUT_S) as connection:
                response = connection.ask("IncrementalAlterConfigs", 1, resources=[
                    {"type": GROUP_RESOURCE, "name": f"filler-of-the-metadata-log-{first // 200}-{number}",
                     "configs": [{"name": "share.delivery.count.limit", "value": "2", "operation": first // 100 % 2}]}
                    for number in range(100)])
            return not any(one["error_code"] for one in response["responses"])

        for first in range(0, CACHED_ENTRIES, 100):
            retry("the metadata log grows", functools.partial(change_settings, first))

    def produce(self, name: str) -> list[str]:
        values = [f"{name}-{number}" for number in range(2 * RECORDS)]
        errors: list[Any] = []
        producer = Producer(self.client_settings(f"{name}-idempotent") | {"enable.idempotence": True})
        for topic, value in [(ALWAYS_WRITTEN, name), *((name, value) for value in values[:RECORDS])]:
            producer.produce(topic, value, value, on_delivery=lambda error, _: errors.append(error))
        if producer.flush(TIMEOUT_S) or any(errors):
            raise ClusterError(f"the idempotent producer failed: {errors}")
        self.written.append(name)
        producer = Producer(self.client_settings(f"{name}-transactional") | {"transactional.id": name})
        producer.list_topics(name, TIMEOUT_S)
        producer.init_transactions(TIMEOUT_S)
        for batch, end in ((["aborted"], producer.abort_transaction), (values[RECORDS:], producer.commit_transaction)):
            producer.begin_transaction()
            for value in batch:
                producer.produce(name, value, value)
            producer.flush(TIMEOUT_S)
            end(TIMEOUT_S)
        return values

    def ask_coordinator(self, group: str, api: str, version: int, **fields: Any) -> Any:
        with wire.Connection(find_coordinator(self.address, group, 0)) as connection:
            return connection.ask(api, version, **fields)

    def delete_group(self, group: str) -> None:
        ask = functools.partial(self.ask_coordinator, group, "DeleteGroups", 2, groups_names=[group])
        retry(f"{group} is deleted", lambda: ask()["results"][0]["error_code"] in (0, GROUP_ID_NOT_FOUND))

    def classic_group(self, group: str, topics: list[str], values: list[str]) -> None:
        settings = {"group.id": group, "auto.offset.reset": "earliest", "session.timeout.ms": 15000}
        with contextlib.closing(Consumer(self.client_settings(group) | settings)) as consumer:
            consumer.subscribe(topics)
            expect_delivery(group, values, lambda: [
                record.value().decode() for record in consumer.consume(len(values), 1) if not record.error()])

    def consumer_protocol_group(self, group: str, topics: list[str]) -> None:
        """Joins, commits and leaves with raw requests, because Debian's librdkafka may lack KIP-848."""
        ask = functools.partial(self.ask_coordinator, group, group_id=group, member_id=f"{group}-member")

        def attempt() -> bool:
            joined = ask("ConsumerGroupHeartbeat", 1, rebalance_timeout_ms=30000, subscribed_topic_names=topics,
                         topic_partitions=[])
            committed = ask("OffsetCommit", 9, generation_id_or_member_epoch=joined["member_epoch"],
                            topics=[{"name": topic, "partitions": [{"partition_index": 0}]} for topic in topics])
            left = ask("ConsumerGroupHeartbeat", 1, member_epoch=-1)
            return not any(one["error_code"] for one in (joined, committed["topics"][0]["partitions"][0], left))

        retry(f"a member of {group} commits", attempt)

    def share_group(self, group: str, topics: list[str], values: list[str]) -> None:
        self.command("group", "config", group, *(f"--set={key}={value}" for key, value in SHARE_SETTINGS.items()))
        # A command that fails may have printed and acknowledged records.
        expect_delivery(group, values, lambda: self.cluster.run("consume", *topics, "--share", group).stdout.split())

    def topic_round(self, name: str, cleanup: contextlib.ExitStack) -> None:
        cleanup.callback(self.command, "topic", "delete", name, "--if-exists")
        cleanup.callback(self.command, "group", "config", f"{name}-share",
                         *(f"--unset={key}" for key in SHARE_SETTINGS))
        for kind in ("classic", "consumer", "share"):
            cleanup.callback(self.delete_group, f"{name}-{kind}")
        self.create_topic(name)
        values, topics = self.produce(name), [name, ALWAYS_READ]
        self.classic_group(f"{name}-classic", topics, [*values, ALWAYS_READ])
        self.consumer_protocol_group(f"{name}-consumer", topics)
        self.share_group(f"{name}-share", topics, [*values, ALWAYS_READ])
        if sorted(stored := self.command("consume", name)) != sorted(values):
            raise WrongRecordsError(f"{name} holds {stored} instead of {values}")
        self.fetch_as(f"{name}-{number}" for number in range(CONNECTIONS))

    def sqs(self, action: str, accepted_error: str = "", **parameters: Any) -> Any:
        headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}

        def attempt() -> Any:
            reply = http_request(self.sqs_address, "POST", "/", json.dumps(parameters).encode(), headers)
            if reply.status != 200 and not (accepted_error and accepted_error in reply.text):
                raise ClusterError(reply.text)
            return reply

        return json.loads(retry(action, attempt).text or "{}")

    def queue_round(self, name: str, cleanup: contextlib.ExitStack) -> None:
        dead, values = f"{name}-dead", [f"{name}-{number}" for number in range(RECORDS)]
        arn = f"arn:aws:sqs:us-east-1:000000000000:{dead}"
        policy = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 1})}
        for queue, attributes in ((dead, {}), (name, policy)):
            cleanup.callback(self.sqs, "DeleteQueue", "QueueDoesNotExist", QueueUrl=queue)
            self.sqs("CreateQueue", QueueName=queue, Attributes=attributes)
        for value in values:
            self.sqs("SendMessage", QueueUrl=name, MessageBody=value)

        def receive(queue: str, timeout_s: int) -> Any:
            response = self.sqs("ReceiveMessage", QueueUrl=queue, MaxNumberOfMessages=10, VisibilityTimeout=timeout_s)
            return response.get("Messages", [])

        def have_all_failed() -> bool:
            receive(name, 0)
            counts = self.sqs("GetQueueAttributes", QueueUrl=dead, AttributeNames=["All"])["Attributes"]
            return int(counts["ApproximateNumberOfMessages"]) >= RECORDS

        def redrive_and_finish() -> Iterable[str]:
            # A message whose delivery is lost in a failover becomes a dead letter again.
            if not (messages := receive(name, 30)):
                tasks = self.sqs("ListMessageMoveTasks", SourceArn=arn).get("Results", [])
                if all(task["Status"] != "RUNNING" for task in tasks):
                    self.sqs("StartMessageMoveTask", SourceArn=arn)
            for message in messages:
                self.sqs("DeleteMessage", "ReceiptHandle", QueueUrl=name, ReceiptHandle=message["ReceiptHandle"])
                yield message["Body"]

        try:
            retry(f"{dead} has all messages", have_all_failed)
        finally:  # After a timeout too, because lost messages must fail the run.
            expect_delivery(name, values, redrive_and_finish)

    def wrong_lasting_records(self) -> list[str]:
        stored = collections.Counter(self.command("consume", ALWAYS_WRITTEN))
        return [f"{ALWAYS_WRITTEN} holds {value} {stored[value]} times" for value in self.written if stored[value] != 1]
