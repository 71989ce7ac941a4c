"""The web console's actions and pages on a cluster with many partitions."""

import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from web.console_client import ConsoleClient, sign_in_link

from suite import systems
from suite.generators import Figures
from suite.workload import Metric, OneController

ACTIONS: dict[str, dict[str, Any]] = {
    "cluster": {},
    "stats": {},
    "topic/list": {},
    "topic/partitions": {"topic": "wide", "count": 25},
    "record/read": {"topic": "wide", "newest": True},
    "group/describe": {"args": ["readers"]},
}
PAGES = {
    "overview": "[data-column=Broker]",
    "topics": "[data-column=Topic]",
    "topics/wide/partitions": "[data-column=Leader]",
    "topics/wide": ".record",
    "groups/readers": "[data-column=Committed]",
}
CHEAP_PAGE = "access"  # Its refreshes do not disturb the next measurement.
SHOW_PAGE = """const [hash, selector, done] = arguments;
    addEventListener('hashchange', function wait() {
        if (document.querySelector(selector)) done(); else setTimeout(wait, 2);
    }, { once: true });
    location.hash = hash;"""


def time_ms(work: Callable[..., object], *arguments: object, **options: object) -> float:
    began = time.monotonic()
    work(*arguments, **options)
    return (time.monotonic() - began) * 1000


def fill(cluster: Any, partitions: int) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "socket.timeout.ms": 300000})
    topics = [NewTopic("wide", partitions // 2, 1), *(NewTopic(f"t{i}", 10, 1) for i in range(partitions // 20))]
    for created in admin.create_topics(topics, operation_timeout=200, request_timeout=220).values():
        created.result()
    cluster.wait_settled(300)
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    for partition in range(0, partitions // 2, 10):
        producer.produce("wide", b'{"hello": "world"}', partition=partition)
    producer.flush(120)
    cluster.flotilla("group", "reset", "readers", "wide", "--timeout", "100s")


class Console(OneController):
    """The console's actions and pages with 10,000 partitions."""

    name = "console"
    runs_on = (systems.FLOTILLA,)
    settings = ("brokers:offsets.topic.num.partitions=1",)
    accepts = ("size",)
    metrics = (*(Metric(f"action {action}", f"Action {action}, ms") for action in ACTIONS),
               *(Metric(f"page {page}", f"Page {page}, ms") for page in PAGES))

    def prepare(self) -> None:
        from web.browser import Browser  # No other workload needs Selenium.

        fill(self.system.cluster, self.options.size or self.sized(10_000))
        controller = self.system.cluster["controller1"]
        self.console = ConsoleClient.with_token(controller)
        directory = self.resources.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-bench-"))
        self.browser = self.resources.enter_context(Browser(Path(directory, "profile")))
        self.browser.open(sign_in_link(controller))
        self.browser.go(CHEAP_PAGE)

    def sample(self) -> Figures:
        figures = {f"action {action}": time_ms(self.console.call, action, **parameters)
                   for action, parameters in ACTIONS.items()}
        for page, rows in PAGES.items():
            figures[f"page {page}"] = time_ms(self.browser.driver.execute_async_script, SHOW_PAGE, f"#/{page}", rows)
            self.browser.go(CHEAP_PAGE)
        return figures
