"""flotilla cluster backup and flotilla-controller --restore, by docs/operations/backup.md."""

import stat
import subprocess
import threading

import pytest
from cluster import build_bin, eventually
from confluent_kafka import Producer
from test_manual import Page, lose_disks

RECORDS = "".join(f"{number}\n" for number in range(50))


def run_controller(controller, *arguments):
    command = [build_bin() / "flotilla-controller", "--config", controller.config, *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def restore(controller, backup, *more):
    return run_controller(controller, "--restore", backup, *more)


class SteadyProducer(threading.Thread):
    def __init__(self, cluster, topic):
        super().__init__(daemon=True)
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
        self.topic, self.sent, self.errors, self.stop = topic, 0, [], threading.Event()

    def run(self):
        while not self.stop.wait(0.05):
            self.producer.produce(self.topic, str(self.sent), on_delivery=lambda error, _: self.errors.append(error))
            self.sent += 1
            self.producer.poll(0)
        self.producer.flush()


@pytest.mark.ci
def test_three_controllers_return_from_a_backup_under_load_and_adopt_newer_topics(start_cluster, tmp_path):
    cluster = start_cluster(3, 3)
    backup = tmp_path / "flotilla.backup"
    first, *others = cluster.controllers()
    cluster.flotilla("topic", "create", "orders", "--config", "retention.ms=3600000", "--wait")
    cluster.flotilla("user", "create", "gone", stdin="a long password\n")
    load = SteadyProducer(cluster, "orders")
    load.start()
    with Page("backup", cluster) as page:
        page.replacements |= {"/etc/flotilla/controller.yaml": first.config, "/var/backups/flotilla.backup": backup}
        page.run("cluster backup")
        assert stat.S_IMODE(backup.stat().st_mode) == 0o600

        cluster.flotilla("user", "delete", "gone")
        cluster.flotilla("user", "create", "kept", stdin="a long password\n")
        cluster.flotilla("topic", "config", "orders", "--set", "retention.ms=7200000")
        cluster.flotilla("topic", "create", "later", "--config", "segment.ms=987654321", "--wait")
        cluster.flotilla("produce", "later", stdin=RECORDS)
        lose_disks(first, *others)

        assert "Topics adopted with their records: 1." in page.run("--restore")
        first.start()
        first.wait_ready()
        for controller in others:
            controller.start()
        cluster.wait_settled()
        page.run("controller add")
        assert [controller["role"] for controller in cluster.ask("controller", "list")] == ["voter"] * 3

        lose_disks(first, *others)
        for controller in (first, *others):
            controller.start()
        first.wait_ready()
        eventually("the status names the brokers", lambda: len(cluster.cluster_status()["rejected_brokers"]) == 3)
        assert "is rejected: it belongs to another cluster" in cluster.run("cluster", "status", "--check").stderr
        assert "have probably lost their data" in cluster.run("cluster", "backup", tmp_path / "next").stderr
        lose_disks(first, *others)
        page.replacements["node1.example:9093"] = cluster["broker1"].address("control")
        assert "3 of 3 brokers responded" in page.run("--restore-from-brokers")
        first.start()
        first.wait_ready()
        cluster.wait_settled()

    load.stop.set()
    load.join()
    assert load.errors == [None] * load.sent
    assert cluster.flotilla("consume", "orders").split() == [str(number) for number in range(load.sent)]
    assert cluster.flotilla("consume", "later") == RECORDS
    assert "987654321" in cluster.flotilla("topic", "config", "later", "-o", "json")
    assert "7200000" in cluster.flotilla("topic", "config", "orders", "-o", "json")
    users = cluster.flotilla("user", "list")
    assert ("gone" in users, "kept" in users) == (False, True)


@pytest.mark.ci
def test_one_controller_is_restored_only_from_a_whole_file_into_an_empty_directory(start_cluster, tmp_path):
    cluster = start_cluster(1, 1)
    backup, damaged = tmp_path / "backup", tmp_path / "damaged"
    (controller,), (broker,) = cluster.controllers(), cluster.brokers()
    cluster.flotilla("topic", "create", "orders")
    cluster.flotilla("produce", "orders", stdin=RECORDS)
    assert "is not a directory" in cluster.run("cluster", "backup", str(tmp_path / "no/such")).stderr
    cluster.flotilla("cluster", "backup", str(backup))
    cluster.flotilla("topic", "create", "missed")
    cluster.flotilla("produce", "missed", stdin=RECORDS)

    controller.stop()
    assert "holds a controller's data" in restore(controller, backup).stderr
    controller.wipe()
    whole = backup.read_bytes()
    for content in (whole[:-1], whole[:5000] + bytes([whole[5000] ^ 1]) + whole[5001:], b""):
        damaged.write_bytes(content)
        done = restore(controller, damaged)
        assert (done.returncode, f"{damaged}: this is not a backup" in done.stderr) == (1, True)

    broker.stop()
    done = restore(controller, backup, "--force")
    assert (done.returncode, "0 of 1 brokers responded" in done.stdout) == (0, True), done.stderr
    controller.start()
    broker.start()
    cluster.wait_settled()
    assert cluster.flotilla("consume", "orders") == RECORDS

    topic_id = cluster.wait_line("broker1", r"topic is no longer in the metadata topic=missed topic_id=(\S+)")[1]
    assert topic_id in cluster.flotilla("broker", "list", "-o", "json")
    adopt = ("topic", "adopt", "missed", "--id", topic_id, "--wait")
    eventually("the topic is adopted", lambda: cluster.run(*adopt).returncode == 0)
    assert cluster.flotilla("consume", "missed") == RECORDS
