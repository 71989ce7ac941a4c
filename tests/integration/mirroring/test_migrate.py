"""flotilla migrate and the pages on moving and on disaster recovery, with real clients."""

import contextlib
import json
import os
import pty
import re
import signal
import subprocess
import tarfile

import pytest
from cluster import TestCluster, eventually
from confluent_kafka import Producer
from servers.mirrors import AUDITING, PATIENCE, SMALL, GroupMember, fill, records, topic_status, wait_copied, wait_topic
from servers.secure_cluster import SecureCluster, SteadyProducer
from test_manual import Page
from test_user_import import FIXTURES

PASSWORD = "never-in-a-log-7c1f"


class Migration:
    """flotilla migrate in the background, with a terminal as its input."""

    def __init__(self, target, log, *words):
        self.log = log
        self.terminal, inner = pty.openpty()
        with log.open("w") as output:
            # A shell that runs the tests in the background makes its children ignore SIGINT.
            self.process = subprocess.Popen(
                ["env", "--default-signal=INT",
                 target.binary("flotilla"), "migrate", "-c", target.controller_addresses, *map(str, words)],
                stdin=inner, stdout=output, stderr=output)
        os.close(inner)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)
        print(self.log.read_text())

    def wait_for(self, pattern):
        eventually(pattern, lambda: self.process.poll() is not None or re.search(pattern, self.log.read_text()), 180)
        assert re.search(pattern, self.log.read_text())

    def answer(self, word):
        self.wait_for(r"\[yes/no\]")
        os.write(self.terminal, f"{word}\n".encode())
        return self.process.wait(180)

    def interrupt(self):
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(60) == -signal.SIGINT
        return self.log.read_text().partition("Interrupted. ")[2]


@pytest.mark.full
def test_applications_move_with_nothing_lost_or_repeated(start_cluster, tmp_path):
    source, target = start_cluster(settings=SMALL), start_cluster(1, 3, settings=SMALL)
    source.flotilla("topic", "create", "orders", "--partitions", 4, "--wait")
    seen = []
    with contextlib.ExitStack() as stack:
        def consumer(cluster):
            return stack.enter_context(GroupMember(cluster.bootstrap, "billing", "orders", seen))

        def producer(name, cluster):
            return stack.enter_context(SteadyProducer(name, "orders", {"bootstrap.servers": cluster.bootstrap}))

        old_consumer, old_producer = consumer(source), producer("old", source)
        eventually("the consumer reads", lambda: old_consumer.count > 0, 120)
        migration = stack.enter_context(Migration(target, tmp_path / "log", source.bootstrap))
        migration.wait_for(r"no differences[\s\S]*acks=0[\s\S]*\[yes/no\]")

        new_consumer = consumer(target)
        eventually("the group waits", lambda: target.ask("mirror", "status", "migration")["groups"][0]["state"]
                   == "waiting_for_members", 120)
        assert new_consumer.count == 0
        old_consumer.stop()
        eventually("the group has moved", lambda: new_consumer.count > 0, 120)

        new_producer = producer("new", target)
        written = old_producer.finish()
        assert new_producer.acknowledged == 0
        assert migration.answer("yes") == 0
        new_producer.wait_until_flowing()
        written += new_producer.finish()
        eventually("everything is consumed", lambda: len(seen) >= len(written), 120)
    assert sorted(seen) == sorted(written)
    assert set(records(source, "orders")) < set(records(target, "orders"))
    target.flotilla("mirror", "verify", "migration")
    target.flotilla("mirror", "status", "migration", "--check")

    source.flotilla("produce", "orders", stdin="forgotten\n")
    wait_topic(target, "migration", "orders", uncopied_offsets=1)
    assert "source_written" in target.run("mirror", "status", "migration", "--check").stdout


@pytest.mark.full
def test_an_interrupted_migration_resumes_and_promotes_only_when_told(start_cluster, tmp_path):
    source, target = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    source.flotilla("topic", "create", "big", "--wait")
    source.flotilla("topic", "create", "other", "--wait")
    producer = Producer({"bootstrap.servers": source.bootstrap, "batch.size": 20000})
    for _ in range(4000):
        producer.produce("big", "x" * 1000)
    assert producer.flush(120) == 0

    def state():
        topic = topic_status(target, "migration", "big")
        return topic["state"], topic["is_held"]

    with Migration(target, tmp_path / "log", source.bootstrap, "--rate", "100KiB") as migration:
        migration.wait_for(r"copied, [\d.]+ MiB left, about \d+ (s|min) to go")
        notice = migration.interrupt()
    assert re.match(r"Nothing is promoted.*\nTo resume, .*mirror delete migration --delete-topics", notice)
    assert state() == ("mirroring", False)

    another = target.run("migrate", source.bootstrap, "--topic", "other")
    assert (another.returncode, "--delete-topics" in another.stderr) == (5, False)
    unattended = target.run("migrate", source.bootstrap, "--rate", 0, stdin="yes\n")
    assert (unattended.returncode, "--yes" in unattended.stderr) == (1, True)
    assert state() == ("mirroring", False)

    with Migration(target, tmp_path / "log", source.bootstrap) as migration:
        migration.wait_for(r"\[yes/no\]")
        notice = migration.interrupt()
    assert re.match(r"The topics stay in the state promoting.*\nTo resume, .*mirror promote migration --cancel", notice)
    assert state() == ("promoting", True)
    assert "state promoting" in target.run("migrate", source.bootstrap, stdin="").stderr
    with Migration(target, tmp_path / "log", source.bootstrap) as migration:
        assert migration.answer("\nno") == 1
    assert state() == ("mirroring", False)

    source.flotilla("user", "create", "ann", stdin="a long password\n")
    refused = target.run("migrate", source.bootstrap, "--yes")
    assert (refused.returncode, "difference (users): ann" in refused.stdout) == (1, True)
    assert state() == ("mirroring", False)

    with SteadyProducer("late", "other", {"bootstrap.servers": source.bootstrap}) as late:
        late.wait_until_flowing()
        with Migration(target, tmp_path / "log", source.bootstrap, "--yes", "--skip", "users") as migration:
            migration.wait_for("topics promoted")
            notice = migration.interrupt()
        target.flotilla(*notice.rpartition("run: flotilla ")[2].split())
        written = late.finish()
    assert "become writable once" in notice

    result = target.ask("migrate", source.bootstrap, "--yes", "--skip", "users")
    assert (result["is_promoted"], result["verification"]["compared"]["records"]) == (True, 4000 + len(written))
    assert target.ask("migrate", source.bootstrap, "--yes")["is_promoted"]
    target.flotilla("produce", "big", stdin="x\n")


def write_properties(path, **settings):
    path.write_text("".join(f"{name.replace('_', '.')}={value}\n" for name, value in settings.items()))
    path.chmod(0o600)
    return path


@pytest.mark.full
def test_a_secured_source_names_what_it_denies_and_its_secrets_stay_hidden(start_cluster, tmp_path):
    target = start_cluster(settings=[*AUDITING, "broker:log_level=debug", "controller:log_level=debug"])
    with SecureCluster(tmp_path / "source", settings=SMALL) as source:
        fill(source, "orders")
        source.flotilla("user", "create", "mover", stdin=f"{PASSWORD}\n")
        source.flotilla("acl", "add", "mover", "--operation", "describe", "--topic", "orders")

        def login(password):
            return "--source-config", write_properties(
                tmp_path / "client.properties", bootstrap_servers=source.bootstrap, security_protocol="SASL_SSL",
                sasl_mechanism="SCRAM-SHA-512", ssl_truststore_type="PEM", ssl_truststore_location=source.ca,
                sasl_jaas_config=f'ScramLoginModule required username="mover" password="{password}";')

        outputs = [target.run("migrate", *login("wrong"), "--dry-run"), target.run("migrate", *login(PASSWORD))]
        assert [done.returncode for done in outputs] == [1, 1]
        assert "cannot log in" in outputs[0].stderr
        for permission in ("Read on the topic", "DescribeConfigs on the topic", "Describe on the cluster"):
            assert permission in outputs[1].stdout

        read = ("mover", "--operation", "read", "--topic", "orders")
        source.flotilla("acl", "add", *read, "--operation", "describe-configs")
        target.flotilla("mirror", "create", "east", *login(PASSWORD), "--wait", *PATIENCE)
        assert "ACLs cannot be copied" in target.run("mirror", "status", "east", "--check").stderr
        partial = target.run("mirror", "verify", "east", *login(PASSWORD), "-o", "json")
        unchecked = {row["area"] for row in json.loads(partial.stdout)["findings"] if row["kind"] == "unchecked"}
        assert (partial.returncode, unchecked) == (1, {"acls", "quotas", "users", "groups"})
        target.flotilla("mirror", "verify", "east", *login(PASSWORD), "--skip", "acls,quotas,users,groups")
        assert "--source options" in target.run("mirror", "verify", "east").stderr
        assert "uses TLS" in target.run("mirror", "update", "east", "--source", source.bootstrap).stderr

        source.flotilla("acl", "delete", *read)
        wait_topic(target, "east", "orders", reason="source_denied")
        source.flotilla("acl", "add", *read)

        certificate = source.issue_user("mover")
        subprocess.run(["openssl", "pkcs12", "-export", "-in", "cert.pem", "-inkey", "key.pem", "-out", "store.p12",
                        "-passout", f"pass:{PASSWORD}"], cwd=certificate, check=True)
        by_store = write_properties(tmp_path / "store.properties", security_protocol="SSL", ssl_ca_location=source.ca,
                                    ssl_keystore_location=certificate / "store.p12", ssl_keystore_password=PASSWORD)
        target.flotilla("mirror", "update", "east", "--source-config", by_store, "--force")
        source.flotilla("produce", "orders", stdin="by certificate\n")
        wait_copied(source, target, "orders")
        target.flotilla("mirror", "create", "both", source.bootstrap, "--topic", "none", *login(PASSWORD),
                        "--source-cert", certificate / "cert.pem", "--source-key", certificate / "key.pem")
        key_line = (certificate / "key.pem").read_text().splitlines()[1]

    wait_topic(target, "east", "orders", reason="source_unreachable")
    assert target.run("mirror", "status", "east", "--check").returncode == 1
    target.flotilla("debug", "bundle", tmp_path / "bundle.tar")
    with tarfile.open(tmp_path / "bundle.tar") as bundle:
        texts = [bundle.extractfile(member).read().decode(errors="replace") for member in bundle if member.isfile()]
    texts += [node.log.read_text(errors="replace") for node in target.nodes.values()]
    texts += [done.stdout + done.stderr for done in outputs] + [target.flotilla("mirror", "list", "-o", "json")]
    assert not [text for text in texts if PASSWORD in text or key_line in text]
    target.flotilla("mirror", "failover", "east")
    assert len(records(target, "orders")) == 11


@pytest.mark.full
def test_a_source_with_plain_but_no_tls_is_mirrored_once_the_risk_is_accepted(start_cluster, tmp_path):
    target, source = start_cluster(settings=AUDITING), start_cluster(settings=SMALL)
    fill(source, "orders")
    source.flotilla("user", "create", "mover", stdin=f"{PASSWORD}\n")
    source["broker1"].stop()
    config = source["broker1"].config
    config.write_text(config.read_text().replace("kind: kafka\n", "kind: kafka\n    authentication: [plain]\n"))
    source["broker1"].start()
    source["broker1"].wait_ready()
    login = write_properties(tmp_path / "client.properties", bootstrap_servers=source.bootstrap,
                             security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN", sasl_username="mover",
                             sasl_password=PASSWORD)
    words = ("migrate", "--source-config", login, "--no-promote")
    assert "--source-insecure-cleartext-password" in target.run(*words).stderr
    assert "no differences" in target.flotilla(*words, "--source-insecure-cleartext-password")
    assert len(records(target, "orders")) == 10


@pytest.mark.full
def test_dry_run_says_that_the_disks_are_too_small(start_cluster, tmp_path):
    source, disk = start_cluster(settings=SMALL), tmp_path / "disk"
    disk.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "none", disk], check=False).returncode != 0:
        pytest.skip("a small file system needs root")
    try:
        with TestCluster(disk / "cluster", 1, 1, [*SMALL, "broker:low_disk=1MiB"]) as target:
            fill(source, "small")
            fill(source, "large", 0)
            source.flotilla("produce", "large", stdin=("x" * 100_000 + "\n") * 700)
            done = target.run("migrate", source.bootstrap, "--yes")
            assert (done.returncode, "disks: too small; 67 MiB needed" in done.stdout) == (1, True), done.stdout
            assert target.ask("mirror", "list") == []
            checks = target.ask("migrate", source.bootstrap, "--dry-run", "--exclude", "large")["checks"]
            assert checks["disks"] == "large_enough"
    finally:
        subprocess.run(["umount", disk], check=True)


@pytest.mark.full
def test_the_page_on_moving_from_kafka_works_as_written(start_cluster, tmp_path):
    source, target = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders")
    source.flotilla("user", "import", FIXTURES / "4.4")
    properties = write_properties(tmp_path / "client.properties", bootstrap_servers=source.bootstrap)
    with Page("../moving-from-kafka", target) as page:
        page.replacements = {"client.properties": properties, "__cluster_metadata-0": FIXTURES / "4.4"}
        assert "warning (users)" in page.run("--dry-run", repeats=True)
        page.run("user import")
        words = page.take("flotilla migrate").replace("client.properties", str(properties)).split()[2:]
        with Migration(target, tmp_path / "log", *words) as migration:
            assert migration.answer("yes") == 0
        page.run("mirror delete")
    target.flotilla("produce", "orders", stdin="moved\n")
    assert len(records(target, "orders")) == 11


@pytest.mark.full
@pytest.mark.parametrize("is_planned", [True, False])
def test_disaster_recovery_page_switches_over_and_returns(start_cluster, tmp_path, is_planned):
    east, west = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(east, "orders")
    east.flotilla("group", "reset", "billing", "orders", "--to", 4)
    with Page("disaster-recovery", west, sections=[
        "Set up the standby", "Check the standby",
        "The primary still runs: switch over" if is_planned else "The primary is lost: fail over",
        "Return to the primary",
    ]) as page:
        for name, cluster in (("east.properties", east), ("west.properties", west)):
            page.replacements[name] = write_properties(tmp_path / name, bootstrap_servers=cluster.bootstrap)
        page.replacements["east1:9190"] = f"{east.controller_addresses} --yes --tails {tmp_path}"
        page.run("mirror create east")
        assert "no differences" in page.run("mirror verify")
        west.flotilla("consume", "orders", "--group", "billing", "--count", 1)
        if is_planned:
            page.run("promote")
        else:
            east["broker1"].kill()
            assert re.search(r"orders +0 +10 ", page.run("failover"))
        west.flotilla("produce", "orders", stdin="written in the west\n")
        assert len(west.flotilla("consume", "orders", "--group", "billing").splitlines()) == 7
        if not is_planned:
            east["broker1"].start()
            east.wait_settled()
            east.flotilla("produce", "orders", stdin="left behind\n")
        assert ("saved 1 record of topic orders" in page.run("mirror return")) != is_planned
    east.flotilla("produce", "orders", stdin="home again\n")
    assert east.flotilla("consume", "orders", "--group", "billing") == "home again\n"
    wait_copied(east, west, "orders")
    west.flotilla("mirror", "status", "east", "--check")
