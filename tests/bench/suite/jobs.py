"""Workloads that send, receive and delete the messages of a queue, over HTTP and beside RabbitMQ."""

import base64
import json
import time
from argparse import Namespace
from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from cluster import ClusterError, eventually
from servers.http_api import http_api_of

from suite import generators, queues, systems, topics
from suite.generators import Figures
from suite.workload import Metric, Workload, prefixed

BATCHES = {1: "single messages", 10: "batches of ten"}
USER, PASSWORD = "worker", "only for the benchmark"
POLL_S = 20  # the longest wait of a ReceiveMessage


class QueueLoad(Workload):
    """Every measurement gets a new queue, so that it meets no messages of an earlier one."""

    programs = ("bench_jobs",)
    settings = (*queues.SETTINGS, systems.HTTP_API)
    runs_on: ClassVar[Sequence[str]] = (systems.FLOTILLA,)
    system: Any

    def __init__(self, system: Any, options: Namespace) -> None:
        super().__init__(system, options)
        self.queues = 0

    def prepare(self) -> None:
        if self.system.name == systems.RABBITMQ:
            return
        cluster = self.system.cluster
        cluster.flotilla("user", "create", USER, stdin=f"{PASSWORD}\n")
        key = cluster.ask("user", "key", "create", USER)
        self.key = {"key_id": key["access_key_id"], "secret": key["secret_access_key"]}
        cluster.flotilla("acl", "add", USER, "--operation", "all", "--topic", "*", "--group", "*")
        self.apis = [http_api_of(cluster, broker.number).as_user(USER, PASSWORD) for broker in cluster.brokers()]
        topic = self.system.create_topic("visible", 1)
        eventually("the ACL has arrived", lambda: all(topic in a.request("GET", "/topics").body for a in self.apis))

    def new_name(self) -> str:
        self.queues += 1
        return f"{self.name}-{self.queues}"

    def sqs_queue(self, *, is_fifo: bool = False) -> dict[str, str]:
        """Asks every broker, so that each knows the queue."""
        name = self.new_name()
        request = {"QueueName": f"{name}.fifo", "Attributes": {"FifoQueue": "true"}} if is_fifo else {"QueueName": name}
        for api in self.apis:
            response = api.with_header("X-Amz-Target", "AmazonSQS.CreateQueue").request("POST", "/", request)
            if response.status != 200:
                raise ClusterError(f"CreateQueue: {response.text}")
        return {"protocol": "sqs", "ports": ",".join(str(api.port) for api in self.apis),
                "queue": response.body["QueueUrl"], **self.key}

    def share_queue(self) -> dict[str, str]:
        topic = self.system.create_topic(self.new_name(), 1)
        topic_id = queues.join(self.system.bootstrap, topic)
        return {"protocol": "share", "ports": topics.leader_address(self.system.bootstrap, topic).split(":")[1],
                "queue": topic, "topic_id": base64.urlsafe_b64encode(topic_id.bytes).decode().rstrip("=")}

    def quorum_queue(self) -> dict[str, str]:
        return {"protocol": "amqp", "ports": ",".join(map(str, self.system.cluster.ports)), "queue": self.new_name()}

    def load(self, queue: dict[str, str], meanwhile: Callable[[], object] | None = None, **options: int) -> Figures:
        return generators.run("bench_jobs", self.system, meanwhile or self.wait, **queue, **options)


class Jobs(QueueLoad):
    """16 senders and 16 workers send, receive and delete messages of 1 KiB in one queue."""

    name = "jobs"
    runs_on = (*systems.FLOTILLAS, systems.RABBITMQ)
    metrics = (
        *(Metric(f"{way}_{batch}_{key}", f"{way_title}, {batch_title}: {title}", higher_is_better=is_rate)
          for key, title, is_rate in (("records_per_s", "messages/s", True),
                                      ("cpu_s_per_million", "the servers' CPU per message, µs", False),
                                      ("client_cpu_s_per_million", "the generator's CPU per message, µs", False))
          for way, way_title in (("sqs", "Signed SQS"), ("share", "Share consumer"))
          for batch, batch_title in BATCHES.items()),
        Metric("wake_p50_ms", "From sending until a waiting worker has the message p50, ms"),
        Metric("wake_p99_ms", "From sending until a waiting worker has the message p99, ms"),
    )

    def sample(self) -> Figures:
        is_rabbit = self.system.name == systems.RABBITMQ
        new_queue = self.quorum_queue if is_rabbit else self.sqs_queue
        figures = prefixed("wake", self.load(new_queue(), senders=1, pause_ms=20))
        for batch in BATCHES:
            first = self.load(new_queue(), batch=batch)
            second = first if is_rabbit else self.load(self.share_queue(), batch=batch)
            figures |= prefixed(f"sqs_{batch}", first) | prefixed(f"share_{batch}", second)
        if is_rabbit and self.system.cluster.replicas_of_quorum_queues() != 3 * self.queues:
            raise ClusterError("a queue of RabbitMQ does not have three replicas")
        return figures


class Subscriptions(QueueLoad):
    """16 publishers send batches of ten messages of 1 KiB to a topic, and 18 workers empty its queues."""

    name = "subscriptions"
    runs_on = (systems.FLOTILLA, systems.RABBITMQ)
    metrics = (
        Metric("three_records_per_s", "Three queues: messages/s", higher_is_better=True),
        Metric("three_cpu_s_per_million", "Three queues: the servers' CPU per message, µs"),
        Metric("one_records_per_s", "One filtered subscription: messages/s", higher_is_better=True),
        Metric("many_records_per_s", "150 filtered subscriptions, of which one matches: messages/s",
               higher_is_better=True),
        Metric("ratio", "The rate with 150 subscriptions, as a multiple of that with one", higher_is_better=True),
        Metric("wake_p50_ms", "From publishing until a waiting worker has the message p50, ms"),
    )
    FILTERED, WORKERS = 150, 18

    def exchange(self, queues_n: int) -> dict[str, str]:
        names = [self.new_name() for _ in range(queues_n)]
        ports = ",".join(map(str, self.system.cluster.ports))
        return {"protocol": "amqp", "ports": ports, "queue": ",".join(names), "topic": names[0]}

    def sns_topic(self, filters: Sequence[str], read_n: int) -> dict[str, str]:
        """Subscribes a new queue for each filter. The workers get the first `read_n` of them."""
        name, cluster = self.new_name(), self.system.cluster
        cluster.flotilla("topic", "create", f"{name}.sns", "--partitions", 1, "--wait",
                         "--config", "flotilla.queue.sns.created.ms=1")
        subscribers = [self.sqs_queue() for _ in filters]
        for queue, policy in zip(subscribers, filters, strict=True):
            cluster.flotilla("queue", "subscribe", queue["queue"].rsplit("/")[-1], f"{name}.sns", "--filter", policy)
        return {**subscribers[0], "queue": ",".join(queue["queue"] for queue in subscribers[:read_n]),
                "topic": f"arn:aws:sns:us-east-1:000000000000:{name}"}

    def filtered(self, subscriptions: int) -> Figures:
        filters = [json.dumps({"kind": [f"kind-{number}"]}) for number in range(subscriptions)]
        return self.load(self.sns_topic(filters, 1), batch=10, workers=self.WORKERS)

    def sample(self) -> Figures:
        is_rabbit = self.system.name == systems.RABBITMQ

        def three_queues() -> dict[str, str]:
            return self.exchange(3) if is_rabbit else self.sns_topic(["{}"] * 3, 3)

        figures = prefixed("wake", self.load(three_queues(), senders=1, pause_ms=20, workers=self.WORKERS))
        figures |= prefixed("three", self.load(three_queues(), batch=10, workers=self.WORKERS))
        if not is_rabbit:
            figures |= prefixed("one", self.filtered(1)) | prefixed("many", self.filtered(self.sized(self.FILTERED)))
            figures["ratio"] = figures["many_records_per_s"] / figures["one_records_per_s"]
        return figures


class Polls(QueueLoad):
    """1,000 long polls wait on one queue, and a Kafka client writes 1,000 records/s beside HTTP clients."""

    name = "polls"
    metrics = (
        Metric("idle_cpu_percent", "Without polls: the cluster's CPU, % of a core"),
        Metric("waiting_cpu_percent", "1,000 waiting polls: more CPU, % of a core"),
        Metric("waiting_mib", "1,000 waiting polls: more memory, MiB"),
        Metric("wake_p50_ms", "From sending until one of 1,000 polls has the message p50, ms"),
        *(Metric(f"{key}_{rank}_ms", f"Produce latency {rank} {title}, ms")
          for key, title in (("alone", "without HTTP clients"), ("waiting", "beside 1,000 waiting polls"),
                             ("busy", "beside 32 HTTP clients at full speed"))
          for rank in ("p50", "p99")),
    )
    POLLS = 1000
    SETTLE_S = 8  # until the new partitions are idle

    def rounds(self) -> int:
        return 1

    def produce(self, topic: str, prefix: str) -> Figures:
        figures = generators.run("bench_paced", self.system, self.wait, topic=topic, partitions=3, rate=1000,
                                 linger_ms=0)
        return prefixed(prefix, {key: figures[key] for key in ("p50_ms", "p99_ms")})

    def cpu_percent_of_one_wait(self) -> float:
        """Every poll ends and begins again once in that time."""
        seconds, before_s = self.sized(POLL_S), self.system.cpu_s()
        time.sleep(seconds)
        return 100 * (self.system.cpu_s() - before_s) / seconds

    def sample(self) -> Figures:
        topic, polls = self.system.create_topic(self.name, 3), self.sized(self.POLLS)
        figures, before_mib = self.produce(topic, "alone"), self.system.memory_mib()

        def while_waiting() -> None:
            figures["waiting_cpu_percent"] = self.cpu_percent_of_one_wait() - figures["idle_cpu_percent"]
            figures["waiting_mib"] = self.system.memory_mib() - before_mib
            figures.update(self.produce(topic, "waiting"))

        queue = self.sqs_queue()
        time.sleep(self.sized(self.SETTLE_S))
        figures["idle_cpu_percent"] = self.cpu_percent_of_one_wait()
        self.load(queue, while_waiting, senders=0, workers=polls)
        figures["wake_p50_ms"] = self.load(self.sqs_queue(), senders=1, pause_ms=20, workers=polls)["p50_ms"]
        self.load(self.sqs_queue(), lambda: figures.update(self.produce(topic, "busy")))
        return figures
