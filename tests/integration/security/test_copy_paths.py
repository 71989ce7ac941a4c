"""A broker copies records only while the user that chose the destination could do so itself."""

import json

import pytest
from access.acl_cases import codes
from access.acl_client import Acl, create_acls, delete_acl
from cluster import eventually
from servers.secure_cluster import SecureCluster

DELIVER_TO, CHECK_TOPIC = "flotilla.deliver.to", "flotilla.check.topic"
DEAD_LETTERS, COPY = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = [
        "brokers:offsets.topic.num.partitions=1",
        "brokers:errors.deadletterqueue.auto.create.topics.enable=true",
    ]
    with SecureCluster(tmp_path_factory.mktemp("copy_paths") / "cluster", settings=settings) as running:
        yield running


class Tenant:
    """A user with all permissions on the topics and groups that begin with its name and a dot."""

    def __init__(self, cluster, name, *acls):
        self.cluster, self.name, self.certs = cluster, name, cluster.issue_user(name)
        self.add(*(Acl("Allow", "All", kind, f"{name}.", is_prefixed=True) for kind in ("Topic", "Group")), *acls)

    def add(self, *acls):
        with self.cluster.wire("broker1", certs=self.cluster.admin) as admin:
            create_acls(admin, [(self.name, acl) for acl in acls])

    def remove(self, acl):
        with self.cluster.wire("broker1", certs=self.cluster.admin) as admin:
            delete_acl(admin, self.name, acl)

    def does(self, *words, **more):
        return self.cluster.flotilla(*words, "-b", self.cluster.bootstrap, "--certs", self.certs, **more)

    def is_refused(self, *words, **more):
        """Returns the error message."""
        done = self.cluster.run(*words, "-b", self.cluster.bootstrap, "--certs", self.certs, **more)
        assert done.returncode != 0, f"{self.name} may {words}"
        return done.stderr

    def reject_one(self, topic, group):
        self.does("consume", topic, "--share", group, "--ack", "reject", "--follow", "--count", 1)


def create(cluster, *topics):
    cluster.flotilla("topic", "create", *topics, "--partitions", 1, "--wait")


def values(cluster, topic):
    return cluster.flotilla("consume", topic).splitlines()


def await_values(cluster, topic, *wanted):
    eventually(f"{topic} has {wanted}", lambda: values(cluster, topic) == list(wanted), seconds=60)


def await_audit(cluster, node, **wanted):
    def events():
        return map(json.loads, (cluster[node].folder / "audit.log").read_text().split("\n")[:-1])

    eventually(f"{node} audits {wanted}", lambda: any(wanted.items() <= e.items() for e in events()))


def await_waiting(cluster, topic):
    line = f"{topic}-0: records wait to be forwarded, because the user that chose the target"
    eventually(f"{topic} waits", lambda: line in cluster.run("cluster", "status").stdout)


def path_of(cluster, source, kind="delivery"):
    (path,) = [p for p in cluster.ask("acl", "paths") if (p["source"], p["kind"]) == (source, kind)]
    return path


def explain(cluster, user, operation, topic):
    (row,) = cluster.ask("acl", "explain", user, "--operation", operation, "--topic", topic)
    return row["is_allowed"], [(path["source"], path["destination"]) for path in row["paths"]]


# ---- staging topics ----


def test_messages_wait_while_the_owner_lacks_write_and_go_on_under_a_new_owner(cluster):
    write = Acl("Allow", "Write", "Topic", "pay")
    create(cluster, "pay")
    a = Tenant(cluster, "a", write)
    a.does("topic", "create", "a.later", "--config", f"{DELIVER_TO}=pay")
    a.does("produce", "a.later", stdin="allowed\n")
    await_values(cluster, "pay", "allowed")
    await_audit(cluster, "controller1", principal="User:a", resource="a.later", detail=f"{DELIVER_TO}=pay")
    assert explain(cluster, "a", "write", "pay") == (True, [("a.later", "pay")])

    # The message is due, and finds its target missing until the permission has gone.
    cluster.flotilla("topic", "delete", "pay", "--wait", "--yes")
    a.does("produce", "a.later", stdin="pending\n")
    a.remove(write)
    create(cluster, "pay")
    a.is_refused("produce", "a.later", stdin="refused\n")
    await_waiting(cluster, "a.later")
    assert values(cluster, "pay") == []
    await_audit(cluster, "broker1", principal="User:a", api="delivery", detail="copy from a.later to pay")
    assert explain(cluster, "a", "write", "a.later") == (False, [("a.later", "pay")])
    assert path_of(cluster, "a.later")["problem"].startswith("the owner User:a has no Write permission on pay")

    cluster.flotilla("topic", "config", "a.later", "--set", f"{DELIVER_TO}=pay")
    await_values(cluster, "pay", "pending")
    assert path_of(cluster, "a.later")["owner"] == "Admin:admin"


def test_a_producer_needs_no_allow_on_the_target_but_a_deny_holds(cluster):
    create(cluster, "ledger")
    cluster.flotilla("topic", "create", "b.outbox", "--deliver-to", "ledger", "--wait")
    b = Tenant(cluster, "b")
    b.does("produce", "b.outbox", "--delay", "1h", stdin="later\n")
    b.does("produce", "b.outbox", stdin="allowed\n")
    await_values(cluster, "ledger", "allowed")
    b.add(Acl("Deny", "Write", "Topic", "ledger"))
    b.is_refused("produce", "b.outbox", stdin="refused\n")
    assert "denies the Write permission" in b.is_refused("staged", "commit", "b.outbox", "0-0")
    b.does("staged", "cancel", "b.outbox", "0-0")
    assert explain(cluster, "b", "write", "b.outbox")[0] is False
    assert path_of(cluster, "b.outbox")["refused_producers"] == ["User:b"]


def test_choosing_a_destination_needs_read_on_the_staging_topic(cluster):
    create(cluster, "c.in", "c.scratch", "c.checks")
    cluster.flotilla("topic", "create", "c.hidden", "--deliver-to", "c.in", "--check-topic", "c.checks", "--wait")
    c = Tenant(cluster, "c", Acl("Deny", "Read", "Topic", "c.hidden", is_prefixed=True))
    assert "needs the Read permission" in c.is_refused(
        "topic", "config", "c.hidden", "--set", f"{CHECK_TOPIC}=c.scratch"
    )
    assert "needs the Read permission" in c.is_refused("topic", "create", "c.hidden2", "--config", f"{DELIVER_TO}=c.in")
    assert path_of(cluster, "c.hidden", "check_requests")["denied_readers"] == ["User:c"]
    assert explain(cluster, "c", "read", "c.hidden") == (False, [("c.hidden", "c.in"), ("c.hidden", "c.checks")])


def test_check_requests_stop_when_the_owner_loses_read(cluster):
    create(cluster, "d.in", "d.checks")
    cluster.flotilla("topic", "create", "d.outbox", "--deliver-to", "d.in", "--wait")
    d, deny = Tenant(cluster, "d"), Acl("Deny", "Read", "Topic", "d.outbox")
    d.does("topic", "config", "d.outbox", "--set", f"{CHECK_TOPIC}=d.checks", "--set", "flotilla.check.after.ms=1")
    d.add(deny)
    cluster.flotilla("produce", "d.outbox", "--half", "shop", stdin="secret\n")
    await_waiting(cluster, "d.outbox")
    assert values(cluster, "d.checks") == []
    d.remove(deny)
    eventually("the check request arrives", lambda: "secret" in values(cluster, "d.checks"))


def test_a_client_can_neither_remove_nor_forge_the_owner(cluster):
    create(cluster, "e.in")
    e = Tenant(cluster, "e")
    e.does("topic", "create", "e.later", "--config", f"{DELIVER_TO}=e.in")
    e.is_refused("topic", "config", "e.later", "--set", f"{DELIVER_TO}.owner=127.0.0.1 Admin:admin")
    e.does("topic", "config", "e.later", "--unset", f"{DELIVER_TO}.owner")
    resource = {"type": 2, "name": "e.later", "configs": [{"name": DELIVER_TO, "value": "e.in"}]}
    for certs in (e.certs, cluster.admin):
        with cluster.wire("broker1", certs=certs) as connection:
            assert not codes(connection.ask("AlterConfigs", 2, resources=[resource]))
    assert path_of(cluster, "e.later")["owner"] == "User:e"


# ---- dead letters ----


def start_group(tenant, group, *settings):
    words = [word for setting in ("share.auto.offset.reset=earliest", *settings) for word in ("--set", setting)]
    tenant.does("group", "config", group, *words)


def test_choosing_or_widening_dead_letters_needs_write_on_their_topic(cluster):
    f = Tenant(cluster, "f")
    assert "needs the Write permission" in f.is_refused("group", "config", "f.g", "--set", f"{DEAD_LETTERS}=dlq.other")
    cluster.flotilla("group", "config", "f.g", "--set", f"{DEAD_LETTERS}=dlq.other", "--set", f"{COPY}=false")
    assert "needs the Write permission" in f.is_refused("group", "config", "f.g", "--set", f"{COPY}=true")
    f.does("group", "config", "f.g", "--set", f"{DEAD_LETTERS}=dlq.other", "--set", "share.delivery.count.limit=3")
    f.add(Acl("Deny", "Write", "Topic", "dlq.other"))
    path = path_of(cluster, "f.g", "dead_letters")
    assert (path["owner"], path["denied_writers"]) == ("Admin:admin", ["User:f"])
    explanation = cluster.flotilla("acl", "explain", "f", "--operation", "write", "--topic", "dlq.other")
    assert explanation.splitlines()[-1].split() == ["dead_letters", "f.g", "dlq.other", "Admin:admin"]


def test_dead_letters_wait_until_the_owner_may_create_their_topic_and_read_their_source(cluster):
    create(cluster, "worker.in")
    cluster.flotilla("produce", "worker.in", stdin="secret\n")
    worker = Tenant(cluster, "worker")
    g = Tenant(cluster, "g", Acl("Allow", "AlterConfigs", "Group", "worker.g"), Acl("Allow", "Write", "Topic", "dlq.g"))
    start_group(worker, "worker.g")
    start_group(g, "worker.g", f"{DEAD_LETTERS}=dlq.g", f"{COPY}=true")
    await_audit(cluster, "controller1", principal="User:g", resource="worker.g", outcome="success")
    worker.reject_one("worker.in", "worker.g")

    await_audit(cluster, "broker1", principal="User:g", api="dead_letters", operation="Create", resource="dlq.g")
    g.add(Acl("Allow", "Create", "Topic", "dlq.g"))
    await_waiting(cluster, "worker.in")
    eventually("the dead-letter topic is empty", lambda: values(cluster, "dlq.g") == [])
    assert "User:g has no Read permission on worker.in" in path_of(cluster, "worker.g", "dead_letters")["problem"]
    g.add(Acl("Allow", "Read", "Topic", "worker.in"))
    assert not path_of(cluster, "worker.g", "dead_letters").get("problem")
    await_values(cluster, "dlq.g", "secret")


# ---- queues ----


def test_naming_another_queues_group_needs_read_on_that_group(cluster):
    q, foreign = Tenant(cluster, "q"), "flotilla.queue.group=shop.sqs"
    assert "Read permission on group 'shop.sqs'" in q.is_refused("topic", "create", "q.jobs", "--config", foreign)
    q.does("topic", "create", "q.jobs", "--config", "flotilla.queue.group=q.jobs.sqs")
    assert "Read permission on group 'shop.sqs'" in q.is_refused("topic", "config", "q.jobs", "--set", foreign)
    cluster.flotilla("topic", "config", "q.jobs", "--set", foreign)
    q.does("topic", "config", "q.jobs", "--set", foreign, "--set", "retention.ms=-1")
    q.does("topic", "config", "q.jobs", "--set", "flotilla.queue.group=unused")
    assert "Read permission" in q.is_refused("topic", "create", "q.more", "--config", "flotilla.queue.group=unused")
