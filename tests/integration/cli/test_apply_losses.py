"""What a plan cannot see is never harmless, and diff passes only a plan that apply can run."""

import struct

import pytest
from cluster import eventually
from servers.secure_cluster import SecureCluster
from txn_wire import find_coordinator
from wire import Connection

FAILED, USAGE = 1, 2
SMALL = ["brokers:offsets.topic.num.partitions=1"]
ACCESS = """
topics: {hr-app-sums-changelog: {}, hr.salaries: {}, shop.in: {partitions: 1}}
acls:
  - {principal: reviewer, operation: [describe, describe-configs], cluster: true}
  - {principal: reviewer, operation: [describe, describe-configs], topic: [shop], group: [shop], prefixed: true}
  - {principal: ci, operation: [describe, alter-configs, alter], cluster: true}
  - {principal: ci, operation: [all], topic: [shop], group: [shop], prefixed: true}
  - {principal: team, operation: [alter-configs], cluster: true}
  - {principal: team, operation: [all], topic: [shop], prefixed: true}
"""


@pytest.fixture
def file(tmp_path):
    def write(text):
        (tmp_path / "cluster.yaml").write_text(text)
        return tmp_path / "cluster.yaml"

    return write


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    folder = tmp_path_factory.mktemp("losses")
    (folder / "access.yaml").write_text(ACCESS)
    with SecureCluster(folder / "cluster", settings=SMALL) as cluster:
        cluster.flotilla("apply", folder / "access.yaml", "--wait")
        cluster.flotilla("produce", "hr.salaries", stdin="a\n")
        cluster.flotilla("consume", "hr.salaries", "--group", "hr-app")
        yield cluster


@pytest.fixture(scope="module")
def users(secure):
    return {name: ("--certs", secure.issue_user(name)) for name in ("reviewer", "ci", "team")}


@pytest.mark.parametrize(("user", "command"), [("ci", "apply"), ("reviewer", "diff")])
def test_a_shorter_default_is_blocked_while_a_topic_is_hidden(secure, users, file, user, command):
    done = secure.run(command, file("cluster: {config: {log.retention.ms: 1d}}"), *users[user])
    assert done.returncode == FAILED and "in 2 topics that you may not describe" in done.stdout
    assert "accept: [log.retention.ms default to 1d]" in done.stdout
    # A hidden topic may have inherited a longer one from the source of a mirror.
    assert secure.run("diff", file("cluster: {config: {log.retention.ms: 30d}}"), *users[user]).returncode == FAILED
    secure.flotilla("diff", file("cluster: {config: {log.retention.ms: 30d}}"))
    secure.flotilla("diff", file("cluster: {config: {log.retention.ms: -1}}"), *users[user])


@pytest.mark.parametrize("user", ["ci", "team"])
def test_cluster_config_does_not_call_hidden_topics_safe(secure, users, user):
    def may_delete(retention):
        change = ("cluster", "config", "--set", f"log.retention.ms={retention}", "--dry-run")
        return secure.ask(*change, *users[user])["may_delete_records"]

    assert may_delete("1d") and may_delete("30d") and not may_delete("-1")


@pytest.mark.parametrize(("user", "command"), [("ci", "apply"), ("reviewer", "diff")])
def test_growth_is_blocked_while_a_group_is_hidden(secure, users, file, user, command):
    path = file("topics: {shop.in: {partitions: 2}}")
    done = secure.run(command, path, *users[user])
    assert done.returncode == FAILED and "could not check whether a streams group" in done.stdout
    assert "accept: [partitions 1 to 2]" in done.stdout
    secure.flotilla("diff", path)


def test_a_hidden_group_without_internal_topics_blocks_no_growth(tmp_path, file):
    with SecureCluster(tmp_path / "cluster", settings=SMALL) as cluster:
        cluster.flotilla("apply", file(ACCESS.replace("hr-app-sums-changelog", "hr.other")), "--wait")
        cluster.flotilla("produce", "hr.salaries", stdin="a\n")
        cluster.flotilla("consume", "hr.salaries", "--group", "hr-app")
        cluster.flotilla("diff", file("topics: {shop.in: {partitions: 2}}"), "--certs", cluster.issue_user("reviewer"))


def test_grow_does_not_call_a_filtered_list_of_groups_complete(secure, users):
    assert secure.ask("topic", "grow", "shop.in", 2, "--dry-run", *users["team"])["may_stop_groups"]


def test_the_manuals_reviewer_passes_a_plan_unless_an_object_is_unknown(secure, users, file):
    path = file("owns: [shop*]\ncluster: {}\ntopics: {shop.new: {}}\nqueues: {shop-jobs: {dead-letters: shop-failed}}\n"
                "users: {shop: {password-env: UNSET}}\nquotas: [{for-user: shop, producer_byte_rate: 1MiB}]")
    shown = secure.flotilla("diff", path, "--prune", "--previous", path, *users["reviewer"])
    assert "the user who applies this becomes the owner" in shown
    file("topics: {hr.new: {}}\nacls: [{principal: ci, operation: [all], topic: [hr.new]}]")
    done = secure.run("diff", path, *users["ci"])
    assert done.returncode == FAILED and "x topic hr.new is unknown" in done.stdout
    assert "apply those first" in done.stderr


@pytest.mark.parametrize(("text", "status", "error"), [
    ("topics: {shop.a.b: {}, shop.a_b: {}}", FAILED, "collides with topic 'shop.a.b'"),
    ("topics: {shop_in: {}}", FAILED, "collides with topic 'shop.in'"),
    ("topics: {shop.huge: {replication: 5}}", FAILED, ":1: shop.huge: "),
    ("queues: {shop-a: {dead-letters: shop-b.fifo}, shop-b.fifo: {}}", FAILED, "only a FIFO queue can have"),
    ("queues: {shop-a: {dead-letters: shop.in}}", FAILED, "shop.in is a topic, and no queue"),
    ("queues: {shop-a: {dead-letters: shop-b}}\ntopics: {shop-b: {}}", FAILED, "the files declare shop-b as a topic"),
    ("users: {ann: {}}", USAGE, "user ann needs password-env"),
    ("", USAGE, "cluster.yaml is empty"),
    (" \n", USAGE, "cluster.yaml is empty"),
])
def test_diff_fails_on_what_would_stop_apply(secure, users, file, text, status, error):
    for login in ((), users["reviewer"]):
        done = secure.run("diff", file(text), *login)
        assert done.returncode == status and error in done.stderr


@pytest.mark.parametrize(("name", "setting", "entry"), [
    ("table", "cleanup.policy=compact", "cleanup.policy compact to default"),
    ("forever", "retention.ms=-1", "retention.ms -1 to default"),
    ("month", "retention.ms=30d", "retention.ms 30d to default"),
])
def test_records_that_would_expire_sooner_need_accept_at_any_age(shared_cluster, file, name, setting, entry):
    name = f"young-{name}"
    shared_cluster.flotilla("topic", "create", name, "--config", setting, "--wait")
    done = shared_cluster.run("apply", file(f"topics: {{{name}: {{}}}}"), "--prune")
    assert done.returncode == FAILED and "expire sooner" in done.stdout and f"accept: [{entry}]" in done.stdout
    path = file(f"topics: {{{name}: {{accept: [{entry}]}}}}")
    assert "no step needs" not in shared_cluster.flotilla("diff", path)
    assert "no step needs" not in shared_cluster.flotilla("apply", path, "--prune")
    assert f"? {path}:1: no step needs accept: [{entry}]" in shared_cluster.flotilla("diff", path, "--check")


def test_only_a_shorter_period_of_a_queue_needs_accept(shared_cluster, file):
    shared_cluster.flotilla("apply", file("queues: {young-jobs: {retention: 2d}}"))
    shared_cluster.flotilla("produce", "young-jobs", stdin="job\n")
    done = shared_cluster.run("diff", file("queues: {young-jobs: {retention: 1d}}"))
    assert done.returncode == FAILED and "accept: [retention 2d to 1d]" in done.stdout
    shared_cluster.flotilla("apply", file("queues: {young-jobs: {retention: 3d}}"))


@pytest.mark.parametrize(("name", "before", "after", "entry"), [
    ("rejects", "dead-letters: dlq.rejects", "", "errors.deadletterqueue.topic.name dlq.rejects to default"),
    ("retries", "", "config: {share.delivery.count.limit: 2}", "share.delivery.count.limit default to 2"),
    ("heir-1", "config: {share.delivery.count.limit: -1}", "", "share.delivery.count.limit -1 to default"),
])
def test_a_running_share_group_loses_no_records_without_accept(shared_cluster, file, name, before, after, entry):
    def groups(keys):
        return file(f"topics: {{{name}.in: {{}}}}\n"
                    f"groups: {{{name}: {{{keys}}}, heir-*: {{config: {{share.delivery.count.limit: 1}}}}}}")

    shared_cluster.flotilla("apply", groups(before), "--wait")
    shared_cluster.flotilla("diff", groups(after), "--prune")  # The group has not started.
    shared_cluster.flotilla("produce", f"{name}.in", stdin="job\n")
    shared_cluster.flotilla("consume", f"{name}.in", "--share", name, "--count", 1)
    done = shared_cluster.run("apply", groups(after), "--prune")
    assert done.returncode == FAILED and "the group can lose" in done.stdout and entry in done.stdout
    entries = done.stdout.partition("add to the group: ")[2].splitlines()[0]
    shared_cluster.flotilla("apply", groups(f"{entries}, {after}"), "--prune")
    shared_cluster.flotilla("apply", groups(before), "--prune")


@pytest.mark.parametrize("reader", ["worker", "feed"])
def test_a_topics_first_own_retention_needs_accept_if_it_has_jobs(shared_cluster, file, reader):
    topic = f"spared-{reader}"
    shared_cluster.flotilla("apply", file(f"topics: {{{topic}: {{}}}}\nqueues: {{{topic}-queue: {{}}}}"), "--wait")
    shared_cluster.flotilla("produce", topic, stdin="job\n")
    path = file(f"topics: {{{topic}: {{config: {{retention.ms: 30d}}}}}}")
    shared_cluster.flotilla("diff", path)
    if reader == "worker":
        shared_cluster.flotilla("consume", topic, "--share", topic, "--count", 1)
    else:
        shared_cluster.flotilla("queue", "subscribe", f"{topic}-queue", topic)
    done = shared_cluster.run("apply", path)
    assert done.returncode == FAILED and "accept: [retention.ms default to 30d]" in done.stdout


def test_the_printed_entry_accepts_a_narrower_filter(shared_cluster, file):
    def queue(keys):
        return file(f"topics: {{trips: {{}}}}\nqueues:\n  trip-feed:\n    subscriptions:\n      trips: {{{keys}}}")

    narrow = """filter: '{"way": ["Land''s End to Dover"]}'"""
    shared_cluster.flotilla("apply", queue(""))
    done = shared_cluster.run("apply", queue(narrow))
    assert done.returncode == FAILED and "nothing was changed" in done.stderr
    entries = done.stdout.partition("add to the subscription: ")[2].splitlines()[0]
    shared_cluster.flotilla("apply", queue(f"{entries}, {narrow}"))
    shared_cluster.flotilla("apply", queue(""), "--prune")


def test_a_new_cluster_takes_shorter_defaults_together_with_its_topics(start_cluster, file):
    single = start_cluster(settings=SMALL)
    defaults = "cluster: {config: {log.retention.ms: %s}}\ntopics: {t: {}}\nqueues: {q: {delay: 1s}}"
    single.flotilla("apply", file(defaults % "2d"))
    single.flotilla("produce", "t", stdin="a\n")
    assert "accept: [log.retention.ms 2d to 1d]" in single.run("diff", file(defaults % "1d")).stdout


def test_growth_is_blocked_by_a_running_or_stopped_classic_streams_application(shared_cluster, file):
    shared_cluster.flotilla("topic", "create", "counted", "uncounted", "count-store-changelog", "--partitions", 1,
                            "--wait")
    subscription = struct.pack(">hih7si", 0, 1, 7, b"counted", -1)

    def stopped_groups(topic):
        return shared_cluster.ask("topic", "grow", topic, 2, "--dry-run")["streams_groups"]

    with Connection(find_coordinator(shared_cluster.bootstrap, "count", 0)) as c:
        def join():
            joined = c.ask("JoinGroup", 3, group_id="count", session_timeout_ms=60_000, rebalance_timeout_ms=60_000,
                           protocol_type="consumer", protocols=[{"name": "stream", "metadata": subscription}])
            return joined["error_code"] == 0 and joined

        joined = eventually("the member has joined", join)
        member = {"group_id": "count", "member_id": joined["member_id"]}
        assert c.ask("SyncGroup", 1, **member, generation_id=joined["generation_id"])["error_code"] == 0
        done = shared_cluster.run("apply", file("topics: {counted: {partitions: 2}}"))
        assert done.returncode == FAILED and "streams group count may stop" in done.stdout
        assert stopped_groups("uncounted") == []
        c.ask("OffsetCommit", 5, **member, generation_id_or_member_epoch=joined["generation_id"],
              topics=[{"name": "counted", "partitions": [{}]}])
        assert c.ask("LeaveGroup", 1, **member)["error_code"] == 0
    assert [stopped_groups(topic) for topic in ("counted", "uncounted")] == [["count"], []]


def test_the_controllers_and_brokers_of_a_plan_must_be_one_clusters(shared_cluster, start_cluster, file):
    other = start_cluster(settings=SMALL)
    done = other.run("apply", file("topics: {astray: {}}"), "--controllers", other.controller_addresses,
                     "--bootstrap", shared_cluster.bootstrap)
    assert done.returncode == USAGE and "but the brokers to cluster" in done.stderr
    assert "astray" not in other.flotilla("topic", "list")


def test_a_new_replication_replaces_the_one_that_is_running(start_cluster, file):
    cluster = start_cluster(controllers=1, brokers=3, settings=SMALL)
    cluster.flotilla("topic", "create", "moving", "--partitions", 1, "--replication", 1, "--wait")
    cluster.flotilla("produce", "moving", stdin=("x" * 1000 + "\n") * 2000)
    cluster.flotilla("cluster", "throttle", "1KiB/s")
    cluster.flotilla("topic", "replication", "moving", 2)
    path = file("topics: {moving: {replication: 3}}")
    assert "whose target was 2 replicas" in cluster.run("apply", path).stderr
    cluster.flotilla("diff", path, "--check")
    cluster.flotilla("cluster", "throttle", "off")
    eventually("three voters", lambda: [replica["role"] for replica in
                                        cluster.topic("moving")["partitions"][0]["replicas"]] == ["voter"] * 3, 120)


def test_a_removed_quota_is_not_called_a_dry_run(secure, file):
    secure.flotilla("quota", "set", "--for-user", "old", "producer_byte_rate=1MiB", "consumer_byte_rate=1MiB")
    shown = secure.flotilla("apply", file("quotas: [{for-user: old, producer_byte_rate: 1MiB}]"), "--prune")
    assert "- quota delete" in shown and "dry run" not in shown


def test_export_notes_a_changed_message_size_of_a_queue(shared_cluster):
    shared_cluster.flotilla("queue", "create", "sized")
    assert "max.message.bytes" not in shared_cluster.flotilla("export", "sized")
    shared_cluster.flotilla("topic", "config", "sized", "--set", "max.message.bytes=4096")
    assert "sized: max.message.bytes=4096" in shared_cluster.run("export", "sized").stdout
