"""`flotilla cluster restore` on real processes, by docs/operations/restore-cluster.md."""

import secrets
import threading

import pytest
from buckets import NO_SEAWEEDFS, BucketCluster, FakeStore, SeaweedFS, find_weed
from cluster import eventually
from confluent_kafka import Consumer, Producer, TopicPartition
from doc_pages import code_blocks
from test_backup import restore
from test_manual import lose_disks

TIERED = ("--config", "remote.storage.enable=true")
RECORDS = "".join(f"{number}\n" for number in range(50))
PATIENCE_S = 180


def key_file(path, text=None):
    path.touch(0o600)
    path.write_text(text or secrets.token_hex(32) + "\n")
    return str(path)


def start(folder, store, **remote):
    return BucketCluster(folder, store, remote={"upload_every": "200ms", **remote})


def await_backup(cluster, store):
    """Waits for a backup that began after this call."""
    for value in (1, 2):
        before = store.objects.get("backup/metadata")
        cluster.flotilla("quota", "set", "--for-user", "marker", f"producer_byte_rate={value}MiB")
        eventually("a new backup", lambda before=before: store.objects.get("backup/metadata") != before, PATIENCE_S)


def access_of(cluster):
    return [cluster.ask(kind, "list") for kind in ("user", "acl", "quota")]


def test_a_lost_cluster_returns_with_its_records_settings_users_and_offsets(tmp_path):
    key = key_file(tmp_path / "key")
    with FakeStore(tmp_path / "store") as store:
        with start(tmp_path / "lost", store, backup_key_file=key) as lost:
            lost.flotilla("topic", "create", "orders", *TIERED, "--config", "retention.ms=86400000", "--wait")
            lost.flotilla("topic", "create", "scratch", "--wait")
            lost.flotilla("user", "create", "billing-service", stdin="a long password\n")
            lost.flotilla("acl", "add", "billing-service", "--producer", "--topic", "orders")
            for topic in ("orders", "scratch"):
                lost.flotilla("produce", topic, stdin=RECORDS)
            lost.flotilla("group", "reset", "billing", "orders", "--to", "20", "--yes")
            await_backup(lost, store)
            eventually("the offsets are backed up", lambda: store.keys("backup/offsets-"), PATIENCE_S)
            eventually("the records are uploaded", lambda: any("0050-" in key for key in store.keys()), PATIENCE_S)
            access, settings = access_of(lost), lost.ask("topic", "config", "orders")
            topic_id = lost.topic("orders")["topic_id"]
        assert b"billing-service" not in store.objects["backup/metadata"]

        # The same key, as a Windows editor saves it.
        key_file(tmp_path / "copy", "\ufeff" + (tmp_path / "key").read_text().strip() + "\r\n\r\n")
        with start(tmp_path / "new", store, backup_key_file=key_file(tmp_path / "wrong")) as new:
            assert "encrypted with another key" in new.run("cluster", "restore").stderr
            (tmp_path / "copy").rename(tmp_path / "wrong")
            preview, begin = (block.split()[1:] for block in code_blocks("docs/operations/restore-cluster.md", "sh")[1:3])
            before = dict(store.objects)
            assert "all records: it was not tiered" in new.flotilla(*preview)
            rows = new.ask(*preview)["topics"]
            assert [(row["topic"], row["offsets"]) for row in rows] == [("orders", 50), ("scratch", 0)]
            assert store.objects == before

            assert "The cluster is restored" in new.flotilla(*begin)
            assert new.flotilla("consume", "orders") == RECORDS
            assert new.flotilla("consume", "scratch") == ""
            assert (access_of(new), new.ask("topic", "config", "orders")) == (access, settings)
            assert new.topic("orders")["topic_id"] == topic_id
            assert [row["committed"] for row in new.ask("group", "describe", "billing")["partitions"]] == [20]
            assert "has already been restored" in new.flotilla(*begin)
            new.flotilla("cluster", "status", "--wait", "--check")


def test_without_a_key_the_backup_has_no_credentials_and_still_restores_the_controllers(tmp_path):
    with FakeStore(tmp_path / "store") as store, start(tmp_path / "cluster", store) as cluster:
        cluster.flotilla("topic", "create", "orders", "--wait")
        for user in ("a-deleted-user", "a-present-user"):
            cluster.flotilla("user", "create", user, stdin="a long password\n")
        cluster.flotilla("user", "delete", "a-deleted-user", "--yes")
        await_backup(cluster, store)
        backup = store.objects["backup/metadata"]
        assert (b"orders" in backup, b"a-present-user" in backup, b"a-deleted-user" in backup) == (True, False, False)
        users = cluster.ask("user", "list")

        (controller,) = cluster.controllers()
        lose_disks(controller)
        (tmp_path / "backup").write_bytes(backup)
        assert "the users are those of the brokers" in restore(controller, tmp_path / "backup").stdout
        controller.start()
        controller.wait_ready()
        assert cluster.ask("user", "list") == users


def test_an_encrypted_backup_restores_the_controllers_and_a_bad_key_file_stops_backups(tmp_path):
    key = key_file(tmp_path / "key")
    with FakeStore(tmp_path / "store") as store, start(tmp_path / "cluster", store, backup_key_file=key) as cluster:
        cluster.flotilla("topic", "create", "orders", "--wait")
        await_backup(cluster, store)
        (controller,) = cluster.controllers()
        lose_disks(controller)
        (tmp_path / "backup").write_bytes(store.objects["backup/metadata"])
        assert "Restored cluster" in restore(controller, tmp_path / "backup").stdout

        controller.start()
        controller.wait_ready()
        key_file(tmp_path / "key", "too short")
        cluster.flotilla("topic", "create", "later", "--wait")
        eventually("the status has the reason", lambda: "fewer than 32" in cluster.flotilla("cluster", "status"))
        assert b"orders" not in store.objects["backup/metadata"]


class Load(threading.Thread):
    """Produces numbers, and records which one each offset was acknowledged with."""

    def __init__(self, cluster, topic):
        super().__init__(daemon=True)
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
        self.topic, self.acked, self.stop = topic, {}, threading.Event()

    def on_delivery(self, error, message):
        if error is None:
            self.acked[message.partition(), message.offset()] = message.value()

    def run(self):
        number = 0
        while not self.stop.wait(0.01):
            for number in range(number + 1, number + 21):  # noqa: B020
                self.producer.produce(self.topic, b"%0200d" % number, partition=number % 4, on_delivery=self.on_delivery)
            self.producer.poll(0)
        self.producer.flush(PATIENCE_S)


def read(cluster, group, count, topic="orders"):
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "enable.auto.commit": False,
                         "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition(topic, partition) for partition in range(4)])
    found = {}

    def has_all():
        messages = consumer.consume(min(1000, count - len(found)), 1)
        found.update({(m.partition(), m.offset()): m.value() for m in messages if not m.error()})
        return len(found) == count

    eventually(f"{group} reads {count} records", has_all, PATIENCE_S, pause=0)
    consumer.commit(asynchronous=False)
    consumer.close()
    return found


@pytest.mark.full
@pytest.mark.skipif(find_weed() is None, reason=NO_SEAWEEDFS)
def test_after_kills_and_the_loss_of_every_disk_each_partition_is_a_prefix_and_groups_resume(tmp_path):
    remote = {"upload_every": "1s"}
    with SeaweedFS(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, 3, 3, remote) as lost:
            lost.flotilla("topic", "create", "orders", "--partitions", 4, *TIERED, "--config", "segment.ms=1000",
                          "--config", "local.retention.ms=1000", "--wait")
            load = Load(lost, "orders")
            load.start()
            early = read(lost, "billing", 500)
            eventually("the offsets are backed up", lambda: store.keys("backup/offsets-"), PATIENCE_S)

            def await_progress():
                acked = len(load.acked)
                eventually("writes go on", lambda: len(load.acked) > acked + 2000, PATIENCE_S)

            for broker in lost.brokers():
                broker.kill()
                await_progress()
                broker.start()
                broker.wait_ready()
            store.kill()
            await_progress()
            store.start()
            before_the_end = dict(load.acked)
            eventually("uploads have caught up with the outage", lambda: all(
                max(int(key.split("/")[3].split("-")[1]) for key in store.keys() if f"/{p}/" in key
                    and key.split("/")[-1][0].isdigit()) > max(o for q, o in before_the_end if q == p)
                for p in range(4)), PATIENCE_S, pause=1)
            for node in lost.nodes.values():
                node.kill()
            load.stop.set()
            load.producer.purge()
            load.join()
            for node in lost.nodes.values():
                node.wipe()

        with BucketCluster(tmp_path / "new", store, 3, 3, remote) as new:
            (row,) = new.ask("cluster", "restore", "--dry-run")["topics"]
            new.flotilla("cluster", "restore", seconds=PATIENCE_S)
            restored = read(new, "audit", row["offsets"])
            assert before_the_end.items() <= restored.items()
            assert all(load.acked.get(place, value) == value for place, value in restored.items())
            assert all(offset == 0 or (partition, offset - 1) in restored for partition, offset in restored)
            assert read(new, "billing", len(restored) - len(early)).keys() == restored.keys() - early.keys()
