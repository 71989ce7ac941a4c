"""Every entrance to a cluster gives the same user the same decision, and takes the same password."""

import contextlib
import functools
import hashlib
import json
import re
import signal
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

import pytest
from access.acl_cases import codes, succeed
from access.acl_client import Acl, create_acls, create_users
from cluster import HOST, TestCluster, build_bin, eventually, free_ports
from servers.secure_cluster import SecureCluster
from web.console_client import ConsoleClient
from wire import Closed, Connection, recent_batch

TOPIC, PASSWORD = "orders", "password"  # the password of acl_client's users
AUTHORIZATION_ERRORS = {29, 31}
DENIAL = re.compile(
    "AUTHORIZATION_FAILED|authorization failed|needs DescribeConfigs|permission|authentication|log in|deny_principals"
)

EVERYTHING = Acl("Allow", "All", "Topic", TOPIC)
ACLS = {
    "owner": [EVERYTHING],
    "reader": [Acl("Allow", "Read", "Topic", "ord", is_prefixed=True)],
    "denied": [EVERYTHING, Acl("Deny", "Write", "Topic", "*"), Acl("Deny", "AlterConfigs", "Topic", TOPIC)],
    "elsewhere": [Acl("Allow", "All", "Topic", TOPIC, host="127.0.0.9")],
    "stranger": [],
    "admin": [],  # in super_users
    "locked": [EVERYTHING],  # in deny_principals
}
ACTIONS = {"read", "write", "configure"}
ALLOWED = {"owner": ACTIONS, "reader": {"read"}, "denied": {"read"}, "admin": ACTIONS}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    port = free_ports()
    plaintext = f"{HOST}:{port + 150}"
    settings = [
        "controllers:authentication=[mtls, SCRAM-SHA-256, PLAIN]",
        "super_users=User:admin",
        "brokers:listeners.sasl.kind=kafka",
        f"brokers:listeners.sasl.bind={plaintext}",
        "brokers:listeners.sasl.tls.enabled=false",
        "brokers:listeners.sasl.authentication=PLAIN",
    ]
    with SecureCluster(tmp_path_factory.mktemp("entrances") / "cluster", port=port, settings=settings) as running:
        running.plaintext = plaintext
        running.password_file = running.folder / "password"
        running.password_file.touch(0o600)
        running.password_file.write_text(PASSWORD)
        running.flotilla("topic", "create", TOPIC, "--partitions", 1, "--wait")
        running.flotilla("produce", TOPIC, stdin="first\n")
        with running.wire("broker1", certs=running.admin) as admin:
            create_users(admin, ACLS)
            create_acls(admin, [("*", Acl("Allow", "IdempotentWrite", "Cluster", "kafka-cluster"))])
            create_acls(admin, [(user, acl) for user, acls in ACLS.items() for acl in acls])
        running.user_certs = {user: running.issue_user(user) for user in ACLS}
        yield running


@contextlib.contextmanager
def configured(cluster, **lines_by_node):
    originals = {name: cluster[name].config.read_text() for name in lines_by_node}
    try:
        for name, lines in lines_by_node.items():
            cluster[name].config.write_text(f"{originals[name]}{lines}\n")
            cluster.reload(name)
        yield
    finally:
        for name, text in originals.items():
            cluster[name].config.write_text(text)
            cluster.reload(name)


# ---- entrances ----


def logs_in(connection, user, password):
    connection.ask("SaslHandshake", 1, mechanism="PLAIN")
    return not codes(connection.ask("SaslAuthenticate", 2, auth_bytes=f"\0{user}\0{password}".encode()))


REQUESTS = {
    "read": ("Fetch", 12, lambda: {"topics": [{"name": TOPIC, "partitions": [{"index": 0, "max_bytes": 1}]}]}),
    "write": (
        "Produce",
        9,
        lambda: {
            "acks": -1,
            "timeout_ms": 60000,
            "topics": [{"name": TOPIC, "partitions": [{"index": 0, "records": recent_batch()}]}],
        },
    ),
    "configure": (
        "IncrementalAlterConfigs",
        1,
        lambda: {"resources": [{"type": 2, "name": TOPIC, "configs": [{"name": "retention.ms", "value": "-1"}]}]},
    ),
}


def allowed_on_wire(connect, actions, user=None):
    """Logs in with PLAIN if there is a user."""
    allowed = set()
    with contextlib.suppress(Closed, ConnectionError), connect() as connection:
        if user and not logs_in(connection, user, PASSWORD):
            return allowed
        for action in actions:
            api, version, fields = REQUESTS[action]
            errors = codes(connection.ask(api, version, **fields()))
            assert errors <= AUTHORIZATION_ERRORS, f"{action}: {errors}"
            if not errors:
                allowed.add(action)
    return allowed


def allowed_in_console(cluster, user, actions):
    calls = {
        "read": ("record/read", {"topic": TOPIC}),
        "write": ("record/produce", {"topic": TOPIC, "value": "v"}),
        "configure": ("topic/configure", {"args": [TOPIC], "options": {"set": "retention.ms=-1"}}),
    }
    console = ConsoleClient(cluster["controller1"])
    if console.login(user=user, password=PASSWORD).status == 401:
        return set()
    replies = {action: console.post(*calls[action]) for action in actions}
    for reply in replies.values():
        assert reply.status == 200 or DENIAL.search(reply.text), reply.text
    return {action for action, reply in replies.items() if reply.status == 200}


def allowed_in_cli(cluster, actions, *options):
    commands = {
        "read": ("consume", TOPIC, "--count", 1),
        "write": ("produce", TOPIC),
        "configure": ("topic", "config", TOPIC, "--set", "retention.ms=-1"),
    }
    results = {action: cluster.run(*commands[action], *options, stdin="v\n") for action in actions}
    for done in results.values():
        assert done.returncode == 0 or DENIAL.search(done.stderr), done.stderr
    return {action for action, done in results.items() if done.returncode == 0}


def password_of(cluster, user):
    login = ("--user", user, "--password-file", cluster.password_file, "--sasl-mechanism", "SCRAM-SHA-256")
    return "--ca", cluster.ca, *login


@dataclass(frozen=True)
class Entrance:
    allowed: Callable[[SecureCluster, str, set[str]], set[str]]
    is_controller_port: bool = False

    @property
    def actions(self):
        return {"configure"} if self.is_controller_port else ACTIONS


# A broker forwards "configure" to the controller.
ENTRANCES = {
    "broker, certificate": Entrance(
        lambda c, user, actions: allowed_on_wire(lambda: c.wire("broker1", certs=c.user_certs[user]), actions)
    ),
    "broker, PLAIN over TLS": Entrance(
        lambda c, user, actions: allowed_on_wire(lambda: c.wire("broker1"), actions, user)
    ),
    "broker, PLAIN without TLS": Entrance(
        lambda c, user, actions: allowed_on_wire(lambda: Connection(c.plaintext), actions, user)
    ),
    "broker, CLI with SCRAM": Entrance(
        lambda c, user, actions: allowed_in_cli(c, actions, "-b", c.bootstrap, *password_of(c, user))
    ),
    "console": Entrance(allowed_in_console),
    "controller, certificate": Entrance(
        lambda c, user, actions: allowed_on_wire(lambda: c.wire("controller1", "control", c.user_certs[user]), actions),
        is_controller_port=True,
    ),
    "controller, PLAIN": Entrance(
        lambda c, user, actions: allowed_on_wire(lambda: c.wire("controller1", "control"), actions, user),
        is_controller_port=True,
    ),
    "controller, CLI with SCRAM": Entrance(
        lambda c, user, actions: allowed_in_cli(c, actions, *password_of(c, user)), is_controller_port=True
    ),
}
LOCKOUT = "deny_principals: [User:locked]"


def wrong_decisions(cluster, entrances):
    return {
        (name, user): sorted(allowed)
        for name, entrance in entrances.items()
        for user in ACLS
        if (allowed := entrance.allowed(cluster, user, entrance.actions)) != ALLOWED.get(user, set()) & entrance.actions
    }


def test_each_user_gets_the_same_decision_at_every_entrance(cluster):
    with configured(cluster, broker1=LOCKOUT, controller1=LOCKOUT):
        assert wrong_decisions(cluster, ENTRANCES) == {}


def test_a_laxer_controller_opens_nothing(cluster):
    with configured(cluster, broker1=LOCKOUT, controller1="authorization: audit"):
        eventually(
            "the controller has the broker's rules",
            lambda: not ENTRANCES["controller, PLAIN"].allowed(cluster, "locked", {"configure"}),
        )
        assert wrong_decisions(cluster, ENTRANCES) == {}
    with configured(cluster, broker1=LOCKOUT, controller1=f"{LOCKOUT}\nauthorization: off"):
        assert wrong_decisions(cluster, ENTRANCES) == {}


def test_the_brokers_lockout_ends_a_session_on_a_controller_until_it_is_lifted(cluster):
    def may_configure():
        return ENTRANCES["controller, certificate"].allowed(cluster, "owner", {"configure"})

    with cluster.wire("controller1", "control") as session:
        assert logs_in(session, "owner", PASSWORD)
        with configured(cluster, broker1="deny_principals: [User:owner]"):
            eventually("the controller rejects the user", lambda: not may_configure())
            with pytest.raises((Closed, ConnectionError)):
                session.receive()
    eventually("the controller admits the user again", may_configure)


def test_a_broker_audits_its_lockout_of_a_console_user(tmp_path):
    audit = tmp_path / "audit.log"
    settings = ["broker1:deny_principals=User:ANONYMOUS", f"broker1:audit_file={audit}"]
    wanted = {"principal": "User:ANONYMOUS", "client_id": "flotilla-console", "outcome": "denied"}
    with TestCluster(tmp_path / "cluster", 1, 1, settings) as cluster:
        console = ConsoleClient.with_token(cluster["controller1"])

        def is_audited():
            assert console.post("record/read", {"topic": TOPIC}).status != 200
            return any(wanted.items() <= json.loads(line).items() for line in audit.read_text().split("\n")[:-1])

        eventually("the broker audits the lockout", is_audited)


def test_a_laxer_controller_that_has_heard_no_broker_holds_console_users_to_their_acls(cluster):
    controller, broker = cluster["controller1"], cluster["broker1"]
    change = ("topic/configure", {"args": [TOPIC], "options": {"set": "retention.ms=-1"}})
    broker.stop()
    try:
        controller.stop()
        controller.start()
        controller.wait_ready()
        with configured(cluster, controller1="authorization: audit"):
            console = ConsoleClient(controller)
            eventually("the user signs in", lambda: console.login(user="stranger", password=PASSWORD).status == 200)
            assert "no AlterConfigs permission" in console.post(*change).text
    finally:
        broker.start()
        broker.wait_ready()
        cluster.wait_settled()


def test_a_controllers_lockout_holds_for_forwarded_requests(cluster):
    with configured(cluster, controller1=LOCKOUT):
        eventually("only the controller locks the user out",
                   lambda: ENTRANCES["broker, certificate"].allowed(cluster, "locked", ACTIONS) == {"read", "write"})


def test_locking_out_anonymous_closes_every_entrance(tmp_path):
    with TestCluster(tmp_path / "cluster", 1, 1) as cluster:
        console = ConsoleClient.with_token(cluster["controller1"])
        console.call("topic/list")
        for name, listeners in {"controller1": ["control"], "broker1": ["kafka", "control"]}.items():
            node = cluster[name]
            node.config.write_text(f"{node.config.read_text()}deny_principals: [User:ANONYMOUS]\n")
            node.signal(signal.SIGHUP)
            for listener in listeners:
                eventually(f"{name} closes {listener}", functools.partial(refuses_anonymous, node.address(listener)))
            assert "deny_principals of controller 1" in console.post("topic/list").text


def refuses_anonymous(address):
    with contextlib.suppress(Closed, ConnectionError), Connection(address) as connection:
        return bool(codes(connection.ask("DescribeNode", 0, part=1)))
    return True


# ---- the console's other actions ----

GROUP = "workers"
RESOURCES = [("Cluster", "kafka-cluster"), ("Topic", "*"), ("Group", GROUP)]
# The operator comes last, because it uses up what a step has prepared.
STAFF = {
    "stranger": [],
    "viewer": [Acl("Allow", operation, *on) for operation in ("Describe", "DescribeConfigs") for on in RESOURCES]
    + [Acl("Allow", "Read", "Topic", "*")],
    "operator": [Acl("Allow", "All", *on) for on in [*RESOURCES, ("Group", "fed.sqs-feed"), ("TransactionalId", "*")]],
}


@dataclass(frozen=True)
class Step:
    """A console action, and the command line that sends the same requests directly."""

    action: str
    parameters: dict
    command: str
    prepare: str = ""
    audited_api: str = ""
    is_for_viewers: bool = False


ACL = {"args": ["dave"], "options": {"operation": "read", "topic": TOPIC}}
ACL_WORDS = f"dave --operation read --topic {TOPIC}"
STEPS = [
    Step("topic/trim", {"args": ["trimmed"], "options": {"to": "end"}}, "topic trim trimmed --to end",
         "produce trimmed", "DeleteRecords"),
    Step("dlq/replay", {"args": [GROUP], "options": {"reason": "rejected"}}, f"dlq replay {GROUP} --reason rejected",
         audited_api="Redrive"),
    Step("queue-redrive", {"name": GROUP}, f"queue redrive {GROUP}", audited_api="Redrive"),
    Step("queue/subscribe", {"args": ["fed", "trimmed"]}, "queue subscribe fed trimmed", "queue create fed"),
    Step("queue/unsubscribe", {"args": ["fed", "trimmed"]}, "queue unsubscribe fed trimmed",
         "queue subscribe fed trimmed"),
    Step("group/configure", {"args": [GROUP], "options": {"lag-limit": "2h"}}, f"group config {GROUP} --lag-limit 2h"),
    Step("group/delete-offsets", {"args": [GROUP, "trimmed"]}, f"group delete-offsets {GROUP} trimmed",
         f"group reset {GROUP} trimmed --share"),
    Step("user/create", {"user": "dave", "password": "p"}, "user create dave",
         "user delete dave --if-exists", "AlterUserScramCredentials"),
    Step("user/password", {"user": "dave", "password": "p"}, "user password dave"),
    Step("user/delete", {"args": ["dave"]}, "user delete dave", "user create dave --if-not-exists"),
    Step("acl/add", ACL, f"acl add {ACL_WORDS}", audited_api="CreateAcls"),
    Step("acl/delete", ACL, f"acl delete {ACL_WORDS}", f"acl add {ACL_WORDS}", "DeleteAcls"),
    Step("quota/set", {"args": ["request_percentage=50"], "options": {"for-user": "dave"}},
         "quota set --for-user dave request_percentage=50", audited_api="AlterClientQuotas"),
    Step("quota/delete", {"options": {"for-user": "dave"}}, "quota delete --for-user dave",
         "quota set --for-user dave request_percentage=50"),
    Step("cluster/rebalance", {}, "cluster rebalance", audited_api="AdminCommand"),
    Step("cluster/cancel", {"args": ["999"]}, "cluster cancel 999"),
    Step("broker/decommission", {"args": ["1"]}, "broker decommission 1"),
    Step("quota/list", {}, "quota list", is_for_viewers=True),
    Step("broker/settings", {"options": {"broker": 1}}, "cluster config --broker 1", is_for_viewers=True),
]


@pytest.fixture(scope="module")
def consoles(cluster):
    """A signed-in client for each of STAFF."""
    with cluster.wire("broker1", certs=cluster.admin) as admin:
        create_users(admin, STAFF.keys() - ACLS.keys())
        create_acls(admin, [(user, acl) for user, acls in STAFF.items() for acl in acls])
    cluster.flotilla("topic", "create", "trimmed", "--partitions", 1, "--wait")
    cluster.flotilla("group", "config", GROUP, "--dead-letters=dlq.orders", "--set=share.auto.offset.reset=earliest")
    cluster.flotilla("consume", TOPIC, "--share", GROUP, "--follow", "--count", 1, "--ack", "reject", "--timeout", "2m")
    eventually("the dead letter is written", lambda: cluster.ask("dlq", "list", GROUP)["total"] > 0)
    clients = {user: ConsoleClient(cluster["controller1"]) for user in STAFF}
    assert all(client.login(user=user, password=PASSWORD).status == 200 for user, client in clients.items())
    return clients


def is_audited(cluster, **fields):
    logs = (cluster[name].folder / "audit.log" for name in ("controller1", "broker1"))
    return any(fields.items() <= json.loads(line).items() for log in logs for line in log.read_text().split("\n")[:-1])


@pytest.mark.parametrize("step", STEPS, ids=lambda step: step.action)
def test_a_console_action_is_decided_like_its_command_foretold_and_audited(cluster, consoles, step):
    def allowed(attempt):
        if step.prepare:
            cluster.flotilla(*step.prepare.split(), stdin="p\n")
        return {user for user in STAFF if not DENIAL.search(attempt(user))}

    def directly(user):
        login = ("-b", cluster.bootstrap, *password_of(cluster, user))
        return cluster.run(*step.command.split(), *login, stdin="p\n").stderr

    expected = {"operator", "viewer"} if step.is_for_viewers else {"operator"}
    assert allowed(lambda user: consoles[user].post(step.action, step.parameters).json().get("error", "")) == expected
    assert allowed(directly) == expected
    for user in STAFF:
        # Without Describe on the cluster, Kafka's protocol tells nothing about its settings, nor a topic's.
        is_knowable = user != "stranger" or step.action not in ("quota/list", "broker/settings", "queue/unsubscribe")
        denied = consoles[user].call("permissions", topic="trimmed", group=GROUP)
        assert (step.action in denied) == (user not in expected and is_knowable)
    for user, outcome in {"viewer": "denied", "operator": "success"}.items() if step.audited_api else ():
        entry = {"api": step.audited_api, "principal": f"User:{user}", "outcome": outcome}
        audited = functools.partial(is_audited, cluster, client_id="flotilla-console", **entry)
        eventually(f"the audit log has {entry}", audited)


def test_the_console_lists_only_the_groups_of_a_topic_that_the_user_may_describe(cluster, consoles):
    cluster.flotilla("group", "reset", "hidden", TOPIC)
    found = {user: console.call("topic/groups", topic=TOPIC) for user, console in consoles.items()}
    assert {user: [row["group"] for row in result["groups"]] for user, result in found.items()} == {
        "stranger": [], "viewer": [GROUP], "operator": [GROUP]}


def test_creating_topics_is_foretold_as_denied_until_an_acl_allows_some_name(cluster, consoles):
    def is_denied():
        return "topic/create" in consoles["viewer"].call("permissions", user="viewer")

    assert is_denied()
    cluster.flotilla("acl", "add", "viewer", "--operation", "create", "--topic", "own.", "--prefixed")
    assert not is_denied()
    consoles["viewer"].call("topic/create", args=["own.topic"])


# ---- passwords ----


class Passwords:
    """One user, who begins with the password "old" for both mechanisms."""

    def __init__(self, cluster, user):
        self.cluster, self.user = cluster, user
        cluster.flotilla("user", "create", user, "--iterations", 4096, stdin="old\n")

    def alter(self, **fields):
        with self.cluster.wire("broker1", certs=self.cluster.admin) as admin:
            succeed(admin, "AlterUserScramCredentials", 0, **fields)

    def set(self, mechanism, password):
        salted = hashlib.pbkdf2_hmac({1: "sha256", 2: "sha512"}[mechanism], password.encode(), b"salt", 4096)
        credential = {"mechanism": mechanism, "iterations": 4096, "salt": b"salt", "salted_password": salted}
        self.alter(upsertions=[{"name": self.user, **credential}])

    def delete(self, mechanism):
        self.alter(deletions=[{"name": self.user, "mechanism": mechanism}])

    def mechanisms(self):
        with self.cluster.wire("controller1", "control", certs=self.cluster.admin) as admin:
            (result,) = admin.ask("DescribeUserScramCredentials", 0, users=[{"name": self.user}])["results"]
        return [credential["mechanism"] for credential in result["credentials"]]

    def opens(self, password, source):
        """Failed logins slow down their address, so each test has its own."""
        with self.cluster.wire("broker1", source=source) as connection:
            by_plain = logs_in(connection, self.user, password)
        return by_plain, self.console().login(user=self.user, password=password).status == 200

    def console(self):
        return ConsoleClient(self.cluster["controller1"])


BOTH, NEITHER = (True, True), (False, False)


@pytest.mark.parametrize("mechanism", [1, 2], ids=["SHA-256", "SHA-512"])
def test_a_password_that_is_changed_or_deleted_for_one_mechanism_opens_nothing(cluster, mechanism):
    user, source = Passwords(cluster, f"changing{mechanism}"), f"127.0.0.{20 + mechanism}"
    session = user.console()
    assert session.login(user=user.user, password="old").status == 200

    user.set(mechanism, "new")
    assert session.post("topic/list").status == 401
    eventually("the new password works", lambda: user.opens("new", source) == BOTH, seconds=15)
    assert user.opens("old", source) == NEITHER

    user.delete(mechanism)
    eventually("the new password has stopped working", lambda: user.opens("new", source) == NEITHER, seconds=15)
    assert user.opens("old", source) == NEITHER


def test_describe_shows_the_mechanisms_that_work_and_access_keys_end_with_the_last(cluster):
    def has_key():
        return user.user in [row["user"] for row in cluster.ask("user", "key", "list")]

    user = Passwords(cluster, "rotating")
    cluster.flotilla("user", "key", "create", user.user)
    user.set(1, "second")
    assert user.mechanisms() == [1]
    user.set(2, "second")
    assert user.mechanisms() == [1, 2]
    user.delete(1)
    assert (user.mechanisms(), has_key()) == ([2], True)
    cluster.flotilla("user", "password", user.user, stdin="third\n")
    user.delete(2)
    assert (user.mechanisms(), has_key()) == ([], False)


def test_only_a_super_user_gives_a_super_user_a_credential(cluster):
    def as_operator(*words):
        return subprocess.run([build_bin() / "flotilla", *words, "--certs", cluster.certs / "user-operator",
                               "--controllers", cluster.controller_addresses],
                              input="taken\n", capture_output=True, text=True, check=False)

    cluster.flotilla("cert", "issue", cluster.certs, "--for-user", "operator")
    cluster.flotilla("acl", "add", "operator", "--operation", "alter", "--cluster")
    assert as_operator("user", "create", "ordinary").returncode == 0
    for words in (("user", "password", "admin"), ("user", "key", "create", "admin")):
        done = as_operator(*words)
        assert done.returncode != 0 and "only a super user" in done.stderr


def test_deleting_the_older_credential_keeps_the_latest_password(cluster):
    user = Passwords(cluster, "migrating")
    user.set(1, "old")
    user.set(2, "new")
    user.delete(1)
    eventually("the new password works", lambda: user.opens("new", "127.0.0.23") == BOTH, seconds=15)
