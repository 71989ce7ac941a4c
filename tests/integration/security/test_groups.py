"""ACLs for the groups of a token, on real processes. test_authorization.py and test_rules_by_entrance.py also run
their tables with groups."""

import json
import signal
import subprocess
import time

import pytest
from access.acl_cases import codes
from access.entrances import ENTRANCES, Console, Kafka, Outcome, Sqs
from cluster import HOST, build_bin, eventually
from cryptography.hazmat.primitives.asymmetric import ec
from servers.builtin_registry import with_registry
from servers.https_cluster import HttpsApiCluster
from servers.identity_provider import GroupsCluster, IdentityProvider
from web.console_client import ConsoleClient
from wire import Closed

PATIENCE_S = 60
MANY = [f"/project {n}, engineering" for n in range(200)]


class Cluster(HttpsApiCluster, GroupsCluster):
    pass


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("groups")
    settings = ["brokers:auto.create.topics.enable=true"]
    with IdentityProvider(folder) as provider, \
            with_registry(Cluster(folder / "cluster", provider, settings=settings)) as running:
        running.flotilla("acl", "add", "Group:staff", "--operation", "all", "--topic", "*", "--group", "*")
        running.flotilla("acl", "add", "Group:interns", "--deny", "--operation", "all", "--topic", "*")
        staff = client_of(running, Sqs, groups=["staff"])
        eventually("the queue is created", lambda: staff.create("jobs") == Outcome.SERVED, PATIENCE_S)
        yield running


def client_of(cluster, entrance, user="ann", queue="jobs", **claims):
    return entrance(cluster, HOST, queue, user, token=cluster.provider.token(user, **claims))


@pytest.mark.parametrize("entrance", ENTRANCES.values())
def test_one_token_gets_the_same_decision_at_every_entrance(cluster, entrance):
    member = client_of(cluster, entrance, groups=[*MANY, "staff"])
    eventually("a member is served", lambda: member.write() == Outcome.SERVED, PATIENCE_S)
    for user, groups in (("ann", [*MANY, "staff", "interns"]), ("ann", MANY), ("ann", None), ("Group:staff", [])):
        assert client_of(cluster, entrance, user, groups=groups).write() == Outcome.DENIED
    assert client_of(cluster, entrance, groups=["staff"], hasgroups=True).write() == Outcome.UNAUTHENTICATED
    listener = {"http": "console"}.get(entrance.listener, entrance.listener)
    eventually("the log says why", lambda: client_of(cluster, entrance, hasgroups=True).write() and any(
        f"listener={listener} " in line and "ann" in line and "left the groups out" in line
        for _, _, line in cluster.log_lines(entrance.node)), PATIENCE_S, pause=1)


def test_a_topic_is_created_automatically_only_with_all_groups(cluster):
    def has_created(topic, groups):
        client_of(cluster, Kafka, groups=groups).call("Metadata", 9, topics=[{"name": topic}])
        return topic in cluster.flotilla("topic", "list")

    cluster.flotilla("acl", "add", "Group:no-creation", "--deny", "--operation", "create", "--topic", "*")
    assert not has_created("forbidden", ["staff", "no-creation"])
    eventually("the topic is created", lambda: has_created("automatic", ["staff"]), PATIENCE_S)


def test_a_new_login_without_the_group_ends_an_idle_fetch_session(cluster):
    cluster.flotilla("topic", "create", "idle", "--partitions", 1, "--wait")
    topics = [{"name": "idle", "partitions": [{"index": 0, "max_bytes": 1 << 20}]}]
    with cluster.wire("broker1") as connection:
        assert client_of(cluster, Kafka, groups=["staff"]).log_in(connection)
        session = connection.ask("Fetch", 12, session_epoch=0, topics=topics)["session_id"]
        assert not codes(connection.ask("Fetch", 12, session_id=session, session_epoch=1, topics=[]))
        assert client_of(cluster, Kafka, groups=["alumni"]).log_in(connection)
        assert codes(connection.ask("Fetch", 12, session_id=session, session_epoch=2, topics=[])) == {29}


def test_a_team_owns_its_dead_letters_and_redrives_as_long_as_its_acls_last(cluster):
    rules = ["Group:shop", "--operation", "all", "--topic", "shop", "--group", "shop", "--prefixed"]
    cluster.flotilla("acl", "add", *rules)
    worker = client_of(cluster, Sqs, queue="shop", groups=["everyone", "shop"])
    dead = client_of(cluster, Sqs, queue="shop-dead", groups=[*MANY, "shop"])
    arn = "arn:aws:sqs:us-east-1:000000000000:shop-dead"
    assert worker.create("shop-dead") == Outcome.SERVED
    policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 1})
    assert worker.call("CreateQueue", QueueName="shop", Attributes={"RedrivePolicy": policy}) == Outcome.SERVED
    assert "Group:shop" in cluster.flotilla("acl", "paths")

    def receives(client):
        client.call("ReceiveMessage", QueueUrl=client.queue, VisibilityTimeout=1, WaitTimeSeconds=1)
        return "an order" in client.last_response

    def has_dead_letter():
        receives(worker)
        dead.call("GetQueueAttributes", QueueUrl=dead.queue, AttributeNames=["ApproximateNumberOfMessages"])
        return '"1"' in dead.last_response

    eventually("the message is sent", lambda: worker.write("an order") == Outcome.SERVED, PATIENCE_S)
    eventually("it becomes a dead letter", has_dead_letter, PATIENCE_S)
    cluster.flotilla("acl", "add", "Group:readers", "--consumer", "--topic", "shop-dead", "--group", "*")
    cluster.flotilla("acl", "add", "Group:writers", "--operation", "write", "--topic", "shop")
    split = client_of(cluster, Sqs, groups=["readers", "writers"])
    assert split.call("StartMessageMoveTask", SourceArn=arn, DestinationArn=arn.removesuffix("-dead")) == Outcome.DENIED
    assert dead.call("StartMessageMoveTask", SourceArn=arn) == Outcome.SERVED
    eventually("the message is back", lambda: receives(worker), PATIENCE_S)
    assert "Group:shop has no" in cluster.run("acl", "delete", *rules, "--yes").stderr


ARN = "arn:aws:sqs:us-east-1:000000000000:"


def redrive_policy(target: str) -> dict[str, str]:
    return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": ARN + target, "maxReceiveCount": 1})}


@pytest.fixture(scope="module")
def payments(cluster):
    cluster.flotilla("acl", "add", "Group:pay", "--operation", "all", "--topic", "pay", "--group", "pay", "--prefixed")
    cluster.flotilla("acl", "add", "Group:temps", "--deny", "--operation", "read", "--operation", "write",
                     "--topic", "pay-cards")
    member = client_of(cluster, Sqs, groups=["pay"])
    eventually("the queue is created", lambda: member.create("pay-dead") == Outcome.SERVED, PATIENCE_S)
    assert member.call("CreateQueue", QueueName="pay-cards", Attributes=redrive_policy("pay-dead")) == Outcome.SERVED
    return client_of(cluster, Sqs, groups=["pay", "temps"])


def test_a_member_with_an_unrelated_deny_sets_a_dead_letter_topic_and_redrives(payments):
    assert payments.call("CreateQueue", QueueName="pay-new", Attributes=redrive_policy("pay-dead")) == Outcome.SERVED
    assert payments.call("StartMessageMoveTask", SourceArn=ARN + "pay-dead") == Outcome.SERVED


def test_a_later_deny_of_the_caller_stops_dead_letters_that_the_owner_is_allowed_later(cluster, payments):
    cluster.flotilla("acl", "add", "Group:late", "--operation", "all", "--topic", "late", "--group", "late",
                     "--prefixed")
    deny = ["Group:guests", "--deny", "--operation", "read", "--topic", "hr"]
    cluster.flotilla("acl", "add", "Group:late", "--operation", "all", "--group", "hr.sqs")
    worker = client_of(cluster, Sqs, queue="hr", groups=["staff"])
    guest = client_of(cluster, Sqs, queue="late-dead", groups=["late", "guests"])
    assert worker.create("hr") == Outcome.SERVED
    eventually("the queue is created", lambda: guest.create("late-dead") == Outcome.SERVED, PATIENCE_S)
    configs = [{"name": name, "operation": 0, "value": value} for name, value in (
        ("errors.deadletterqueue.topic.name", "late-dead"), ("errors.deadletterqueue.copy.record.enable", "true"),
        ("share.delivery.count.limit", "2"))]
    with cluster.wire("broker1") as connection:
        assert client_of(cluster, Kafka, groups=[*MANY, "late", "guests/eu"]).log_in(connection)
        eventually("the path is set", lambda: not codes(connection.ask(
            "IncrementalAlterConfigs", 1, resources=[{"type": 32, "name": "hr.sqs", "configs": configs}])), 20)
    cluster.flotilla("acl", "add", *deny)
    cluster.flotilla("acl", "add", "Group:late", "--operation", "read", "--topic", "hr")
    assert "Deny Group:guests Read" in cluster.flotilla("acl", "paths")
    eventually("the message is sent", lambda: worker.write("a salary") == Outcome.SERVED, PATIENCE_S)

    def receives(client: Sqs) -> bool:
        client.call("ReceiveMessage", QueueUrl=client.queue, VisibilityTimeout=1, WaitTimeSeconds=1)
        return "a salary" in client.last_response

    def is_copy_denied() -> bool:
        receives(worker)
        return any('principal="Group:late"' in line and "deny_acl_may_name_caller" in line
                   and "api=dead_letters" in line for _, _, line in cluster.log_lines(worker.node))

    eventually("the broker refuses the copy", is_copy_denied, PATIENCE_S)
    assert not receives(guest)
    cluster.flotilla("acl", "delete", *deny, "--yes")
    eventually("the dead letter arrives", lambda: receives(guest), PATIENCE_S)


def test_a_queue_whose_dead_letters_can_have_no_owner_leaves_no_topic(cluster, payments):
    cluster.flotilla("acl", "add", "Group:long", "--deny", "--operation", "read", "--topic", "other")
    member = client_of(cluster, Sqs, groups=["pay", *(f"long/{n:0400}" for n in range(45))])
    cluster.flotilla("acl", "add", "Group:pay", "--operation", "all", "--topic", "mark")
    eventually("the broker has the ACLs", lambda: member.call("GetQueueUrl", QueueName="mark") != Outcome.DENIED)
    assert member.call("CreateQueue", QueueName="pay-long", Attributes=redrive_policy("pay-dead")) == Outcome.DENIED
    assert "too many or too long" in member.last_response
    assert "pay-long" not in cluster.flotilla("topic", "list")


def test_a_member_of_separate_groups_of_readers_and_writers_creates_a_queue(cluster):
    for group, operation in (("a", "create"), ("a", "alter-configs"), ("r", "read"), ("w", "write")):
        cluster.flotilla("acl", "add", f"Group:{group}", "--operation", operation, "--topic", "split", "--prefixed")
    cluster.flotilla("acl", "add", "Group:r", "--operation", "all", "--group", "split", "--prefixed")
    member = client_of(cluster, Sqs, queue="split", groups=["a", "r", "w"])
    eventually("the queue is created", lambda: member.create("split") == Outcome.SERVED, 20)
    eventually("a delayed message is accepted", lambda: member.call(
        "SendMessage", QueueUrl="split", MessageBody="later", DelaySeconds=1) == Outcome.SERVED, PATIENCE_S)
    eventually("it is delivered", lambda: member.call("ReceiveMessage", QueueUrl="split", WaitTimeSeconds=1)
               and "later" in member.last_response, PATIENCE_S)


def test_a_rejected_token_ends_the_session_of_the_console_that_it_would_replace(cluster):
    client = console(cluster, {"X-Token": cluster.provider.token("ann", groups=["staff"])})
    client.login()
    assert client.post("topic/list").status == 200
    client.headers["X-Token"] = cluster.provider.token("bob", groups=[1])
    assert client.post("login").status == 401
    assert client.post("topic/list").status == 401


def test_explain_names_the_group_that_decides(cluster):
    def reason(*principals):
        return cluster.ask("acl", "explain", *principals, "--operation", "read", "--topic", "t")[0]["reason"]

    assert reason("ann", "Group:staff").startswith("Allow Group:staff")
    assert reason("ann", "Group:staff", "Group:interns").startswith("Deny Group:interns")
    assert reason("ann", "Group:staff", "Group:interns/eu").startswith("Deny Group:interns")
    assert reason("ann", "--groups-string", "staff interns").startswith("Deny Group:interns")
    assert reason("ann", "--groups-string", "staff, eu") == "no ACL allows it"
    assert reason("ann", "--no-groups-claim").endswith("an Allow for its user would lift it")
    assert reason("Group:staff").startswith("Allow Group:staff")
    assert reason("ann") == reason("User:Group:staff") == "no ACL allows it"
    assert "write Group:staff" in cluster.run("acl", "explain", "ann", "staff", "--consumer", "--topic", "t",
                                              "--group", "g").stderr
    assert not any("problem" in row for row in cluster.ask("acl", "list", "Group:interns"))


def test_a_deny_for_a_group_names_the_wildcard_allows_that_it_affects(cluster):
    for topic, operation in (("wiki", "read"), ("wiki", "write"), ("news", "read")):
        cluster.flotilla("acl", "add", "*", "--operation", operation, "--topic", topic)
    warnings = cluster.run("acl", "add", "Group:bots", "--deny", "--operation", "read", "--topic", "wi",
                           "--prefixed").stderr
    assert warnings.count("Allow User:*") == 1 and "Allow User:* Read on Topic literal:wiki" in warnings


def test_a_quota_for_a_group_is_refused(cluster):
    for force in ([], ["--force"]):
        done = cluster.run("quota", "set", "--for-user", "Group:staff", "producer_byte_rate=1000", *force)
        assert done.returncode != 0 and "quota cannot apply to a group" in done.stderr
        assert "--force" not in done.stderr


def test_a_stated_separator_splits_a_string_of_groups(tmp_path):
    with IdentityProvider(tmp_path) as provider:
        spaced = GroupsCluster(tmp_path / "cluster", provider)
        spaced.extra_lines += 'oauth.groups_separator: " "\n'
        with spaced:
            spaced.flotilla("topic", "create", "jobs", "--partitions", 1, "--wait")
            spaced.flotilla("acl", "add", "Group:staff", "--operation", "write", "--topic", "jobs")
            member = client_of(spaced, Kafka, groups="everyone staff")
            eventually("a member is served", lambda: member.write() == Outcome.SERVED, PATIENCE_S)


def console(cluster, headers):
    client = ConsoleClient(cluster["controller1"], cluster.ssl_context())
    client.headers |= headers
    return client


def test_the_console_trusts_only_a_signed_token_in_its_own_header(cluster):
    token = cluster.provider.token("ann", groups=["staff", "b"])
    for headers in ({"X-Token": "ann"}, {"X-Token": token[:-4] + "AAAA"}, {"Authorization": f"Bearer {token}"},
                    {"X-Forwarded-User": "ann"}, {"X-Token": cluster.provider.token("ann", aud="another")}):
        assert console(cluster, headers).login().status == 401
    assert console(cluster, {"X-Token": token}).login(user="ann", password="wrong").status == 401
    assert console(cluster, {"X-Token": token}).post("topic/list").status == 401
    assert console(cluster, {"X-Token": token, "Origin": "https://other.example"}).login().status == 403
    for value in (token, f"bearer {token}"):
        session = console(cluster, {"X-Token": value}).login().json()
        assert (session["user"], session["groups"]) == ("ann", ["b", "staff"])


def test_a_withdrawn_signing_key_ends_its_sessions_and_no_others(cluster):
    def reload_until(what, condition):
        def check():
            for node in cluster.nodes.values():
                node.signal(signal.SIGHUP)
            return condition()
        eventually(what, check, PATIENCE_S, pause=1)

    def is_open(connection):
        try:
            return bool(connection.ask("Metadata", 9, topics=[]))
        except (OSError, Closed):
            return False

    cluster.provider.keys["leaked"] = ec.generate_private_key(ec.SECP256R1())
    leaked, kept = (cluster.provider.token("ann", key_id, groups=["staff"]) for key_id in ("leaked", "ec"))
    sessions = [console(cluster, {"X-Token": token}) for token in (leaked, kept)]
    reload_until("the console knows the key", lambda: all(session.login().status == 200 for session in sessions))
    with cluster.wire("broker1") as ended, cluster.wire("broker1") as other:
        assert Kafka(cluster, HOST, "jobs", "ann", token=leaked).log_in(ended)
        assert Kafka(cluster, HOST, "jobs", "ann", token=kept).log_in(other)
        cluster.provider.keys["leaked"] = ec.generate_private_key(ec.SECP256R1())  # the id stays
        reload_until("the connection closes", lambda: not is_open(ended))
        reload_until("the console's session ends", lambda: sessions[0].post("topic/list").status == 401)
        assert is_open(other) and sessions[1].post("topic/list").status == 200


def test_a_session_of_the_console_ends_with_its_token(cluster):
    end = int(time.time()) + 4
    client = console(cluster, {"X-Token": cluster.provider.token("ann", exp=end - 30)})  # the skew of clocks is 30 s
    client.login()
    eventually("the token has expired", lambda: time.time() > end + 0.1)
    assert client.post("topic/list").status == 401
    assert Console(cluster, HOST, "jobs", "ann", token=client.headers["X-Token"]).write() == Outcome.UNAUTHENTICATED


@pytest.mark.parametrize(("lines", "complaint"), [
    ("console_token_header: X-Token\n", "needs a controller with authentication"),
    ("console_token_header: X-Token\nauthentication: [PLAIN]\n", "needs oauth.jwks"),
    ("console_token_header: 'X-Token: a'\n", "the name of an HTTP header"),
])
def test_an_incomplete_configuration_of_single_sign_on_is_refused(tmp_path, lines, complaint):
    (tmp_path / "c.yaml").write_text(f"node_id: 1\ndata: {tmp_path}/data\ncontrollers: [1@{HOST}:9190]\n{lines}")
    done = subprocess.run([build_bin() / "flotilla-controller", "--config", tmp_path / "c.yaml", "--check-config"],
                          capture_output=True, text=True, check=False)
    assert done.returncode != 0 and complaint in done.stderr
