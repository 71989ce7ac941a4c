"""The settings of a real Kafka's groups arrive, change and go."""

import re

from cluster import eventually
from servers.mirrors import PATIENCE
from sources import TIMEOUT_S, Source

GROUP, SET, DELETE = 32, 0, 1


def alter(source, operation, settings):
    configs = [{"name": name, "operation": operation, "value": value} for name, value in settings.items()]
    source.ask("IncrementalAlterConfigs", 1, resources=[{"type": GROUP, "name": "workers", "configs": configs}])


def test_settings_follow_the_source_and_an_unknown_one_is_named(tmp_path, start_cluster):
    def has(pattern):
        return re.search(pattern, target.flotilla("group", "config", "workers"))

    target = start_cluster()
    settings = {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.jobs",
                "streams.num.standby.replicas": "1", "consumer.assignment.interval.ms": "500"}
    with Source(tmp_path / "kafka") as source:
        source.create_topic("jobs")
        alter(source, SET, settings)
        target.flotilla("mirror", "create", "old", source.bootstrap, "--wait", *PATIENCE)
        eventually("the settings arrive", lambda: has(r"reset +earliest") and has(r"name +dlq\.jobs"), TIMEOUT_S)
        assert has(r"standby.replicas +1")
        eventually("the status names what is left out",
                   lambda: "consumer.assignment.interval.ms" in str(target.ask("mirror", "status", "old")), TIMEOUT_S)
        alter(source, DELETE, settings)
        eventually("the settings go", lambda: has(r"reset +latest") and not has(r"dlq\.jobs"), TIMEOUT_S, pause=1)
