"""`flotilla cluster restore` on real processes, by docs/operations/restore-cluster.md."""

import contextlib
import gzip
import itertools
import json
import re
import secrets
import subprocess
import threading

import pytest
from cluster import ACCEPTS_ACLS, build_bin, eventually
from confluent_kafka import Consumer, Producer
from servers.buckets import KEY_ID, NO_SEAWEEDFS, SECRET, BucketCluster, FakeStore, SeaweedFS, find_weed
from servers.secure_cluster import SecureCluster
from test_backup import restore, run_controller
from test_manual import Page, lose_disks

TIERED = ("--config", "remote.storage.enable=true")
UNTIERED = ("--config", "remote.storage.enable=false")
RECORDS = "".join(f"{number}\n" for number in range(50))
PASSWORD = "a long password"
PATIENCE_S = 180
PARTITIONS, KEYS = 4, 50


def key_file(path, text=None):
    path.touch(0o600)
    path.write_text(text or secrets.token_hex(32) + "\n")
    return str(path)


def start(folder, store, settings=(), **remote):
    return BucketCluster(folder, store, remote={"upload_every": "200ms", **remote}, settings=settings)


def await_backup(cluster, store):
    """Waits for a backup that began after this call."""
    for value in (1, 2):
        before = store.objects.get("backup/metadata")
        cluster.flotilla("quota", "set", "--for-user", "marker", f"producer_byte_rate={value}MiB")
        eventually("a new backup", lambda before=before: store.objects.get("backup/metadata") != before, PATIENCE_S)


def access_of(cluster):
    return [cluster.ask(kind, "list") for kind in ("user", "acl", "quota")]


class SecureBucketCluster(BucketCluster, SecureCluster):
    pass


def fill_secure_cluster(lost):
    for topic, settings in (("orders", [*TIERED, "--config", "retention.ms=86400000"]), ("scratch", UNTIERED)):
        lost.flotilla("topic", "create", topic, *settings, "--wait")
        lost.flotilla("produce", topic, stdin=RECORDS)
    lost.flotilla("user", "create", "billing-service", stdin=f"{PASSWORD}\n")
    lost.flotilla("acl", "add", "billing-service", "--producer", "--topic", "orders")
    lost.flotilla("group", "reset", "billing", "orders", "--to", "20", "--yes")
    await_backup(lost, lost.store)
    lost.flotilla("remote", "upload")

    def is_in_the_bucket():
        preview = lost.ask("cluster", "restore", "--dry-run")
        return preview["topics"][0]["offsets"] == 50 and not preview["lacks_offsets"]

    eventually("the records and offsets are uploaded", is_in_the_bucket, PATIENCE_S)


def assert_only_alter_on_the_cluster_may_restore(new, audit):
    visitor = new.issue_user("visitor")
    new.flotilla("acl", "add", "visitor", "--cluster", "--operation", "describe")
    for words in ([], ["--dry-run"]):
        assert "no Alter permission" in new.run("cluster", "restore", *words, "--certs", visitor).stderr
    eventually("the denial is audited", lambda: re.search(r"User:visitor.*RestoreCluster", audit.read_text()))
    new.flotilla("acl", "delete", "visitor", "--cluster", "--operation", "describe", "--yes")


def test_a_lost_cluster_returns_with_its_records_settings_users_and_offsets(tmp_path):
    key, audit = tmp_path / "backup.key", tmp_path / "audit.log"
    remote = {"upload_every": "200ms", "backup_key_file": str(key)}
    with FakeStore(tmp_path / "store") as store:
        lost = SecureBucketCluster(tmp_path / "lost", store, remote=remote)
        page = Page("restore-cluster", lost, sections=["Prepare", "Restore"])
        page.run("openssl rand", prelude=f"cd {tmp_path}")
        key_text = key.read_text().strip()
        with lost:
            fill_secure_cluster(lost)
            assert "this cluster" in lost.flotilla("cluster", "restore", "--dry-run")
            access, settings = access_of(lost), lost.ask("topic", "config", "orders")
            topic_id = lost.topic("orders")["topic_id"]
        assert b"billing-service" not in store.objects["backup/metadata"]

        key_file(key)
        with SecureBucketCluster(tmp_path / "new", store, remote=remote,
                                 settings=[f"controllers:audit_file={audit}", "log_level=debug"]) as new, page:
            page.cluster, as_admin = new, f"export FLOTILLA_CERTS={new.admin}"
            before = dict(store.objects)
            assert "encrypted with another key" in new.run("cluster", "restore").stderr
            key_file(key, f"\ufeff{key_text}\r\n\r\n")  # as a Windows editor saves it
            assert_only_alter_on_the_cluster_may_restore(new, audit)
            assert "all records: it was not tiered" in page.run("--dry-run", prelude=as_admin)
            assert store.objects == before

            assert "The cluster is restored" in page.run("cluster restore", prelude=as_admin)
            eventually("the restore is audited", lambda: re.search("Admin:admin.*restore from", audit.read_text()))
            assert (new.flotilla("consume", "orders"), new.flotilla("consume", "scratch")) == (RECORDS, "")
            assert (access_of(new), new.ask("topic", "config", "orders")) == (access, settings)
            assert new.topic("orders")["topic_id"] == topic_id
            assert [row["committed"] for row in new.ask("group", "describe", "billing")["partitions"]] == [20]
            login = ("--ca", new.ca, "--user", "billing-service", "--password-file", key_file(tmp_path / "p", PASSWORD))
            new.flotilla("produce", "orders", *login, stdin="new\n")
            assert new.run("consume", "orders", *login).returncode != 0
            assert "has already been restored" in new.flotilla("cluster", "restore")
            assert new.cluster_status()["remote_findings"] == []

            new.flotilla("debug", "bundle", tmp_path / "bundle.tar.gz")
            shown = gzip.decompress((tmp_path / "bundle.tar.gz").read_bytes()).decode() + audit.read_text()
            shown += "".join(node.log.read_text() for node in new.nodes.values())
            assert not [secret for secret in (key_text, KEY_ID, SECRET, PASSWORD) if secret in shown]


def test_a_restored_group_starts_at_the_beginning_of_a_partition_that_was_added_after_its_commit(tmp_path):
    with FakeStore(tmp_path / "store") as store:
        with start(tmp_path / "lost", store) as lost:
            lost.flotilla("topic", "create", "orders", "-p", 1, *TIERED, "--wait")
            lost.flotilla("group", "reset", "billing", "orders", "--yes")
            lost.flotilla("topic", "grow", "orders", 2, "--wait")
            await_backup(lost, store)
            upload_records(lost, "orders", 50)
            lost.flotilla("remote", "upload")
            eventually("the offsets are backed up",
                       lambda: not lost.ask("cluster", "restore", "--dry-run")["lacks_offsets"], PATIENCE_S)
        with start(tmp_path / "new", store) as new:
            new.flotilla("cluster", "restore")
            assert [row["committed"] for row in new.ask("group", "describe", "billing")["partitions"]] == [0, 0]


def upload_records(cluster, topic, end_offset):
    cluster.flotilla("produce", topic, stdin=RECORDS)

    def is_uploaded():
        rows = cluster.ask("cluster", "restore", "--dry-run")["topics"]
        return any(row["topic"] == topic and row["offsets"] == end_offset for row in rows)

    eventually("the records are uploaded", is_uploaded, PATIENCE_S)


@pytest.mark.ci
def test_a_restore_ends_with_its_losses_and_a_purge_removes_the_objects_that_it_left(tmp_path):
    with FakeStore(tmp_path / "store") as store:
        with start(tmp_path / "lost", store) as lost:
            for topic in ("orders", "off"):
                lost.flotilla("topic", "create", topic, "--partitions", 1, *TIERED, "--wait")
            await_backup(lost, store)
            for topic, end_offset in (("off", 50), ("orders", 50), ("orders", 100), ("orders", 150)):
                upload_records(lost, topic, end_offset)
            lost.flotilla("group", "reset", "billing", "orders", "--to", "20", "--yes")
            lost.flotilla("topic", "config", "off", "--set", "remote.storage.enable=false",
                          "--set", "remote.log.delete.on.disable=true")
            await_backup(lost, store)
            eventually("the offsets are backed up",
                       lambda: not lost.ask("cluster", "restore", "--dry-run")["lacks_offsets"], PATIENCE_S)
            orders, off = (lost.topic(topic)["topic_id"] + "/" for topic in ("orders", "off"))
        del store.objects[min(key for key in store.keys(orders) if "0050-0" in key)]

        with start(tmp_path / "new", store, ["brokers:remote.delete_after=1s"]) as new:
            done = new.run("cluster", "restore")
            assert done.returncode == 6
            assert "off is not tiered, but has objects" in done.stdout
            last_line = done.stdout.splitlines()[-1]
            assert re.match(r"Warning: topic orders: the restore lost .*offsets \d+ to 149", last_line)
            again = new.run("cluster", "restore", "--json")
            assert (again.returncode, list(json.loads(again.stdout)["problems"])) == (6, ["orders"])

            assert store.keys(off)
            assert "internal or staging" in new.run("remote", "purge", "__consumer_offsets", "--yes").stderr
            for topic in ("off", "orders"):
                new.flotilla("remote", "purge", topic, "--yes")
            eventually("the objects of the untiered topic are gone", lambda: not store.keys(off), PATIENCE_S)
            eventually("the loss is no longer reported", lambda: new.run("cluster", "restore").returncode == 0)
            new.flotilla("produce", "off", stdin=RECORDS)
            assert (new.flotilla("consume", "off"), new.flotilla("consume", "orders")) == (RECORDS, RECORDS)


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
        eventually("the status warns", lambda: "backup_without_users" in cluster.flotilla("cluster", "status"))
        verified = cluster.run("remote", "verify")
        assert verified.returncode == 1 and "would lose all passwords" in verified.stdout

        (controller,) = cluster.controllers()
        lose_disks(controller)
        options = cluster.remote["controller1"]
        for changed, expected in (({"prefix": "typo"}, "typo/backup/metadata: there is no such object"),
                                  ({"backup_key_file": key_file(tmp_path / "key")}, "it is not encrypted"),
                                  ({}, "the users are those of the brokers")):
            cluster.check_config("controller1", options | changed)
            done = run_controller(controller, "--restore-from-bucket")
            assert expected in (done.stderr if changed else done.stdout)
            assert done.returncode == bool(changed)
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
        assert "remote.backup_key_file" in cluster.check_config("controller1").stderr
        cluster.flotilla("topic", "create", "later", "--wait")
        eventually("the status has the reason", lambda: "fewer than 32" in cluster.flotilla("cluster", "status"))
        assert b"orders" not in store.objects["backup/metadata"]


class Load(threading.Thread):
    """Produces numbers to `orders` and, under a few keys, to `balances`. Records what was acknowledged."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "log_level": 0})
        self.acked, self.stop = {"orders": {}, "balances": {}}, threading.Event()

    def on_delivery(self, error, message):
        if error is None:
            self.acked[message.topic()][message.partition(), message.offset()] = message.value()

    def run(self):
        for number in itertools.count():
            value = b"%0200d" % number
            self.producer.produce("orders", value, partition=number % PARTITIONS, on_delivery=self.on_delivery)
            self.producer.produce("balances", value, str(number % KEYS), on_delivery=self.on_delivery)
            self.producer.poll(0)
            if number % 10 == 0 and self.stop.wait(0.01):
                break
        self.producer.purge()
        self.producer.flush(PATIENCE_S)
        del self.producer  # It would create its topics in the next cluster that has these ports.

    def await_progress(self):
        acked = len(self.acked["orders"])
        eventually("writes go on", lambda: len(self.acked["orders"]) > acked + 1000, PATIENCE_S)


def read(cluster, group, count):
    """Continues at the group's offsets, and commits."""
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "enable.auto.commit": False,
                         "auto.offset.reset": "earliest"})
    found = {}

    def has_all():
        messages = consumer.consume(min(1000, count - len(found)), 1)
        found.update({(m.partition(), m.offset()): m.value() for m in messages if not m.error()})
        return len(found) == count

    with contextlib.closing(consumer):
        consumer.subscribe(["orders"])
        eventually(f"{group} reads {count} records", has_all, PATIENCE_S, pause=0)
        consumer.commit(asynchronous=False)
    return found


def metadata_of(cluster):
    settings = [cluster.ask("topic", "config", topic) for topic in ("orders", "balances", "scratch")]
    defaults = [row for row in cluster.ask("cluster", "config") if row["is_dynamic"]]
    return [*access_of(cluster), defaults, *settings]


def has_uploaded(cluster, topic, records):
    rows = cluster.ask("remote", "status", topic)["topics"][0]["partitions"]
    ends = {row["partition"]: row["uploaded_end_offset"] or 0 for row in rows}
    return all(offset < ends.get(partition, 0) for partition, offset in records)


def kill_brokers_and_the_store(cluster, load):
    for broker in cluster.brokers():
        broker.kill()
        load.await_progress()
        broker.start()
        broker.wait_ready(PATIENCE_S)
    cluster.store.kill()
    load.await_progress()
    cluster.store.start()


def restore_despite_kills(cluster):
    """The command, the controller leader and a broker die while the restore runs."""
    with subprocess.Popen([build_bin() / "flotilla", "cluster", "restore", "--controllers",
                           cluster.controller_addresses], stdin=subprocess.DEVNULL) as command:
        eventually("the restore has begun", lambda: command.poll() == 0 or cluster.cluster_status()["restore"],
                   PATIENCE_S)
        command.kill()
    for node in (cluster.leading_controller(), cluster["broker1"]):
        node.kill()
        node.start()
    cluster.flotilla("cluster", "restore", "--timeout", f"{PATIENCE_S}s", seconds=PATIENCE_S)


@pytest.mark.full
@pytest.mark.skipif(find_weed() is None, reason=NO_SEAWEEDFS)
def test_after_kills_and_the_loss_of_every_disk_each_partition_is_a_prefix_and_groups_resume(tmp_path):
    options = {"remote": {"upload_every": "1s", "backup_key_file": key_file(tmp_path / "key")},
               "settings": ["broker:log.retention.check.interval.ms=500", ACCEPTS_ACLS]}
    tiered = (*TIERED, "--config", "segment.ms=1000", "--wait")
    with SeaweedFS(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, 3, 3, **options) as lost:
            lost.flotilla("topic", "create", "orders", "--partitions", PARTITIONS, *tiered,
                          "--config", "local.retention.ms=1000")
            lost.flotilla("topic", "create", "balances", "--partitions", 1, *tiered,
                          "--config", "cleanup.policy=compact")
            lost.flotilla("topic", "create", "scratch", *UNTIERED, "--wait")
            lost.flotilla("produce", "scratch", stdin=RECORDS)
            lost.flotilla("user", "create", "billing-service", stdin=f"{PASSWORD}\n")
            lost.flotilla("acl", "add", "billing-service", "--producer", "--topic", "orders")
            lost.flotilla("quota", "set", "--for-user", "billing-service", "producer_byte_rate=1MiB")
            lost.flotilla("cluster", "config", "--set", "log.retention.ms=30d")
            metadata = metadata_of(lost)
            assert all(metadata)
            load = Load(lost)
            load.start()
            early = read(lost, "billing", 500)
            lost.flotilla("remote", "upload", seconds=PATIENCE_S)
            kill_brokers_and_the_store(lost, load)
            safe = {topic: dict(records) for topic, records in load.acked.items()}
            eventually("the uploads have caught up with the outage",
                       lambda: all(has_uploaded(lost, *item) for item in safe.items()), PATIENCE_S, pause=1)
            eventually("every partition has records that are only in the bucket", lambda: all(
                row["local_start_offset"] for row in lost.ask("remote", "status", "orders")["topics"][0]["partitions"]),
                PATIENCE_S, pause=1)
            for node in lost.nodes.values():
                node.kill()
            load.stop.set()
            load.join()
            for node in lost.nodes.values():
                node.wipe()

        with BucketCluster(tmp_path / "new", store, 3, 3, **options) as new:
            preview = {row["topic"]: row for row in new.ask("cluster", "restore", "--dry-run")["topics"]}
            newer = "newer records, if not yet uploaded"
            assert {topic: row["loses"] for topic, row in preview.items()} == {
                "balances": newer, "orders": newer, "scratch": "all records: it was not tiered"}
            restore_despite_kills(new)
            assert metadata_of(new) == metadata

            # A record may have been uploaded although its acknowledgement was lost with the brokers.
            orders = read(new, "audit", preview["orders"]["offsets"])
            assert safe["orders"].items() <= orders.items()
            assert all(load.acked["orders"].get(place, value) == value for place, value in orders.items())
            assert all(int(value) == offset * PARTITIONS + partition for (partition, offset), value in orders.items())
            assert all(offset == 0 or (partition, offset - 1) in orders for partition, offset in orders)
            assert read(new, "billing", len(orders) - len(early)).keys() == orders.keys() - early.keys()

            end = preview["balances"]["offsets"]
            balances = {int(value) % KEYS: int(value) for value in new.flotilla("consume", "balances").split()}
            assert end >= len(safe["balances"])
            assert sorted(balances.values()) == list(range(end - KEYS, end))
            new.flotilla("produce", "orders", "--partition", 0, stdin="after the restore\n")
            last = new.flotilla("consume", "orders", "--partition", 0, "--from", "-1", "--format", "%o %v")
            offset, value = last.split(" ", 1)
            assert value == "after the restore"
            assert all(int(offset) > acked for partition, acked in load.acked["orders"] if partition == 0)
