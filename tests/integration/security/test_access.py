"""Users, ACLs, quotas and revocations: the CLI, Kafka's APIs, and the copy that brokers keep."""

import json
import stat
import subprocess
from contextlib import suppress

import pytest
from cluster import TestCluster, eventually
from servers.secure_cluster import SecureCluster
from terminal import Terminal
from test_manual import Page
from wire import Closed, Connection

ANY, TOPIC = 1, 2
MATCH, LITERAL, PREFIXED = 2, 3, 4
READ, WRITE = 3, 4
ALLOW = 3
SHA_256, SHA_512 = 1, 2
UNSUPPORTED_SASL_MECHANISM, UNSUPPORTED_VERSION, INVALID_REQUEST = 33, 35, 42
RESOURCE_NOT_FOUND, DUPLICATE_RESOURCE, UNACCEPTABLE_CREDENTIAL = 91, 92, 93
USAGE, NOT_FOUND, EXISTS = 2, 4, 5
AUDITING = ["authorization=audit"]


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("shared") / "cluster", 1, 1, AUDITING) as cluster:
        yield cluster


@pytest.fixture(params=["broker", "controller"])
def server(request, shared_cluster):
    """A connection to each kind of process that serves the APIs."""
    listener = "kafka" if request.param == "broker" else "control"
    with Connection(str(shared_cluster[f"{request.param}1"].address(listener))) as connection:
        yield connection


def acl(principal, name="orders", **changes):
    return {
        "resource_type": TOPIC,
        "resource_name": name,
        "pattern_type": LITERAL,
        "principal": principal,
        "host": "*",
        "operation": READ,
        "permission": ALLOW,
        **changes,
    }


def acl_filter(**changes):
    return {
        "resource_type": ANY,
        "resource_name": None,
        "pattern_type": ANY,
        "principal": None,
        "host": None,
        "operation": ANY,
        "permission": ANY,
        **changes,
    }


def codes(results):
    return [result["error_code"] for result in results]


def described_acls(connection, version=3, **changes):
    response = connection.ask("DescribeAcls", version, **acl_filter(**changes))
    assert response["error_code"] == 0
    return [(resource["name"], entry["operation"]) for resource in response["resources"] for entry in resource["acls"]]


def upsertion(name, mechanism=SHA_256, **changes):
    return {
        "name": name,
        "mechanism": mechanism,
        "iterations": 4096,
        "salt": b"salt",
        "salted_password": b"p" * (32 if mechanism == SHA_256 else 64),
        **changes,
    }


def alter_users(connection, deletions=(), upsertions=()):
    response = connection.ask("AlterUserScramCredentials", 0, deletions=list(deletions), upsertions=list(upsertions))
    return {result["user"]: result["error_code"] for result in response["results"]}


def described_users(connection, *names):
    response = connection.ask("DescribeUserScramCredentials", 0, users=[{"name": name} for name in names] or None)
    assert response["error_code"] == 0
    return {
        result["user"]: result["error_code"] or [info["mechanism"] for info in result["credentials"]]
        for result in response["results"]
    }


def quota_entry(entity, **values):
    return {
        "entity": [{"type": kind, "name": name} for kind, name in entity.items()],
        "ops": [{"key": key, "value": value or 0, "remove": value is None} for key, value in values.items()],
    }


def alter_quotas(connection, *entries, validate_only=False):
    return codes(connection.ask("AlterClientQuotas", 1, entries=list(entries), validate_only=validate_only)["entries"])


def describe_quotas(connection, *components, is_strict=False):
    fields = [dict(zip(("entity_type", "match_type", "match"), component, strict=True)) for component in components]
    response = connection.ask("DescribeClientQuotas", 1, components=fields, is_strict=is_strict)
    return response["error_code"] or [
        ({part["type"]: part["name"] for part in entry["entity"]}, {v["key"]: v["value"] for v in entry["values"]})
        for entry in response["entries"]
    ]


@pytest.mark.parametrize("version", [1, 2, 3])
def test_acls_are_created_described_and_deleted_per_item(server, version):
    user = "User:wire"
    creations = [
        acl(user),
        acl(user, operation=WRITE),
        acl(user, "ord", pattern_type=PREFIXED),
        acl(user, "other"),
        acl(user),
        acl("no-type"),
        acl(user, ""),
        acl(user, operation=ANY),
        acl(user, resource_type=99),
    ]
    assert codes(server.ask("CreateAcls", version, creations=creations)["results"]) == [0] * 5 + [INVALID_REQUEST] * 4
    assert sorted(described_acls(server, version, principal=user, resource_name="orders", pattern_type=MATCH)) == [
        ("ord", READ),
        ("orders", READ),
        ("orders", WRITE),
    ]
    assert server.ask("DescribeAcls", version, **acl_filter(operation=99))["error_code"] == INVALID_REQUEST

    filters = [acl_filter(principal=user, operation=WRITE), acl_filter(principal="User:none"), acl_filter(permission=0)]
    results = server.ask("DeleteAcls", version, filters=filters)["results"]
    assert codes(results) == [0, 0, INVALID_REQUEST]
    assert [result["matches"] for result in results] == [
        [{"error_code": 0, "error_message": None, **acl(user, operation=WRITE)}],
        [],
        [],
    ]
    assert sorted(described_acls(server, principal=user)) == [("ord", READ), ("orders", READ), ("other", READ)]
    server.ask("DeleteAcls", version, filters=[acl_filter(principal=user)])
    assert described_acls(server, principal=user) == []


def test_a_request_with_too_many_acls_changes_nothing(server):
    creations = [acl("User:many", f"t{number}") for number in range(10_001)]
    assert set(codes(server.ask("CreateAcls", 3, creations=creations)["results"])) == {INVALID_REQUEST}
    assert described_acls(server, principal="User:many") == []


def test_a_users_credentials_change_together_or_not_at_all(server):
    assert alter_users(
        server,
        [{"name": "absent", "mechanism": SHA_256}],
        [
            upsertion("both"),
            upsertion("both", SHA_512),
            upsertion("twice"),
            upsertion("twice"),
            upsertion(""),
            upsertion("weak"),
            upsertion("weak", SHA_512, iterations=4095),
            upsertion("slow", iterations=16385),
            upsertion("md5", 3),
            upsertion("short", salted_password=b"x"),
            upsertion("nul\0"),
        ],
    ) == {
        "both": 0,
        "absent": RESOURCE_NOT_FOUND,
        "twice": DUPLICATE_RESOURCE,
        "md5": UNSUPPORTED_SASL_MECHANISM,
        **dict.fromkeys(["", "weak", "slow", "short", "nul\0"], UNACCEPTABLE_CREDENTIAL),
    }
    assert described_users(server, "both", "weak", "twice", "twice") == {
        "both": [SHA_256, SHA_512],
        "weak": RESOURCE_NOT_FOUND,
        "twice": DUPLICATE_RESOURCE,
    }
    assert alter_users(server, [{"name": "both", "mechanism": SHA_256}]) == {"both": 0}
    assert "both" not in described_users(server)  # its credentials were set together


def test_quotas_follow_kafkas_entities_and_filters(server):
    user, pair, address = {"user": "q"}, {"user": "q", "client-id": None}, {"ip": "::ffff:10.0.0.1"}
    assert alter_quotas(server, quota_entry(user, producer_byte_rate=1), validate_only=True) == [0]
    assert describe_quotas(server, ("user", 0, "q")) == []
    assert (
        alter_quotas(
            server,
            quota_entry(user, producer_byte_rate=1024, request_percentage=12.5),
            quota_entry(pair, consumer_byte_rate=5),
            quota_entry(address, connection_creation_rate=3),
        )
        == [0] * 3
    )
    invalid = [
        quota_entry({}, producer_byte_rate=1),
        quota_entry({"rack": "a"}, producer_byte_rate=1),
        quota_entry({"user": "a", "ip": None}, producer_byte_rate=1),
        quota_entry({"user": "b"}, unknown=1),
        quota_entry({"user": "c"}, producer_byte_rate=1.5),
        quota_entry({"user": "d"}, producer_byte_rate=-1),
        quota_entry({"user": "e"}, request_percentage=float("nan")),
        quota_entry({"ip": "a.example"}),
        quota_entry(user, producer_byte_rate=1),
        quota_entry(user, consumer_byte_rate=1),
    ]
    assert alter_quotas(server, *invalid) == [INVALID_REQUEST] * len(invalid)

    own = (user, {"producer_byte_rate": 1024, "request_percentage": 12.5})
    assert describe_quotas(server, ("user", 0, "q")) == [own, (pair, {"consumer_byte_rate": 5})]
    assert describe_quotas(server, ("user", 0, "q"), is_strict=True) == [own]
    assert describe_quotas(server, ("client-id", 1, None)) == [(pair, {"consumer_byte_rate": 5})]
    assert describe_quotas(server, ("ip", 2, None)) == [({"ip": "10.0.0.1"}, {"connection_creation_rate": 3})]
    assert describe_quotas(server, ("rack", 2, None)) == UNSUPPORTED_VERSION
    assert describe_quotas(server, ("user", 0, None)) == INVALID_REQUEST
    assert describe_quotas(server, ("user", 2, None), ("ip", 2, None)) == INVALID_REQUEST

    assert (
        alter_quotas(
            server,
            quota_entry(user, producer_byte_rate=None, request_percentage=None),
            quota_entry(pair, consumer_byte_rate=None),
            quota_entry(address, connection_creation_rate=None),
        )
        == [0] * 3
    )
    assert describe_quotas(server, ("user", 0, "q")) == describe_quotas(server, ("ip", 2, None)) == []


def test_a_certificate_is_revoked_listed_and_restored(shared_cluster):
    list_all, revoke, restore = 1, 2, 3
    with Connection(str(shared_cluster["controller1"].address("control"))) as controller:

        def ask(action, fingerprint=b""):
            response = controller.ask(
                "RevokeCertificate", 0, action=action, fingerprint=fingerprint, note="lost laptop"
            )
            return response["error_code"] == 0, [
                (r["fingerprint"], r["note"], r["revoked_by"]) for r in response["revocations"]
            ]

        revoked = [(b"f" * 32, "lost laptop", "User:ANONYMOUS")]
        assert ask(revoke, b"f" * 31) == (False, [])
        assert ask(revoke, b"f" * 32) == ask(revoke, b"f" * 32) == ask(list_all) == (True, revoked)
        assert ask(restore, b"f" * 32) == (True, [])


def test_controllers_send_the_tables_only_to_brokers(shared_cluster):
    shared_cluster.flotilla("user", "create", "hidden", stdin="secret\n")
    with Connection(str(shared_cluster["controller1"].address("control"))) as controller:
        response = controller.ask("GetTopicMetadata", 0, since_version=-1, lacks_credentials=True)
    assert response["error_code"] == 0
    assert response["image"].get("access") is None


def test_user_commands_report_missing_and_existing_users(shared_cluster):
    run = shared_cluster.run
    assert run("user", "create", "dora", stdin="\n").returncode == USAGE
    assert run("user", "create", "dora", stdin="x" * 1025).returncode == USAGE
    assert run("user", "password", "dora", stdin="x\n").returncode == NOT_FOUND
    assert json.loads(run("user", "create", "dora", "--json", stdin="x\n").stdout) == {"user": "dora", "created": True}
    assert run("user", "create", "dora", stdin="x\n").returncode == EXISTS
    assert shared_cluster.ask("user", "create", "dora", "--if-not-exists", stdin="") == {
        "user": "dora",
        "created": False,
    }
    shared_cluster.flotilla("user", "password", "dora", "--iterations", 5000, stdin="y\n")
    assert {"user": "dora", "mechanisms": ["SCRAM-SHA-256", "SCRAM-SHA-512"], "iterations": [5000, 5000]} in (
        shared_cluster.ask("user", "list")
    )
    shared_cluster.flotilla("user", "delete", "dora")
    assert run("user", "delete", "dora").returncode == NOT_FOUND


def test_acl_commands_expand_roles_and_name_the_deciding_rule(shared_cluster):
    def summary(*words):
        return sorted((row["resource_type"], row["operation"]) for row in shared_cluster.ask("acl", *words))

    def explain(*words):
        (row,) = shared_cluster.ask("acl", "explain", "erin", *words)
        return row["is_allowed_by_acls"], row["rule"] and row["rule"]["resource_name"]

    consumer = ["erin", "--consumer", "--topic", "logs.", "--group", "g", "--prefixed"]
    assert summary("add", *consumer) == [("Group", "Read"), ("Topic", "Describe"), ("Topic", "Read")]
    assert summary("add", "erin", "--producer", "--topic", "out", "--transactional-id", "x") == [
        ("Topic", "Create"),
        ("Topic", "Describe"),
        ("Topic", "Write"),
        ("TransactionalId", "Describe"),
        ("TransactionalId", "Write"),
    ]
    shared_cluster.flotilla(
        "acl", "add", "erin", "--deny", "--operation", "read", "--topic", "logs.a", "--host", "10.0.0.7"
    )
    assert explain("--operation", "read", "--topic", "logs.a") == (True, "logs.")
    assert explain("--operation", "read", "--topic", "logs.a", "--host", "10.0.0.7") == (False, "logs.a")
    assert explain("--operation", "write", "--topic", "logs.a") == (False, None)
    assert summary("list", "erin", "--topic", "logs.b") == [("Topic", "Describe"), ("Topic", "Read")]

    for words in (
        ["--topic", "t"],
        ["--consumer", "--topic", "t"],
        ["--operation", "write", "--group", "g"],
        ["--operation", "fly", "--cluster"],
        ["--operation", "read", "--topic", "t", "--host", "a.example"],
    ):
        assert shared_cluster.run("acl", "add", "erin", *words).returncode == USAGE
    assert shared_cluster.run("acl", "delete", "erin", "--all", "--topic", "out").returncode == USAGE
    assert len(summary("delete", *consumer)) == 3
    assert shared_cluster.run("acl", "delete", *consumer).returncode == NOT_FOUND
    assert len(summary("delete", "erin", "--all")) == 5
    assert "User:erin keeps 1 Deny" in shared_cluster.run("acl", "delete", "erin", "--all", "--if-exists").stderr
    assert summary("delete", "erin", "--all", "--deny") == [("Topic", "Read")]


def test_a_new_user_is_told_of_the_allows_of_its_name(shared_cluster):
    shared_cluster.flotilla("acl", "add", "heir", "--operation", "read", "--topic", "estate")
    done = shared_cluster.run("user", "create", "heir", stdin="a long password\n")
    assert (done.returncode, "gets the 1 Allow that its name already has" in done.stderr) == (0, True)


def test_quota_commands_take_sizes_and_defaults(shared_cluster):
    entity = ["--default-user", "--client-id", "app"]
    row = {"user": None, "client_id": "app", "ip": None, "defaults": ["user"]}
    rate, share = (
        {**row, "quota": "producer_byte_rate", "value": 2 << 20},
        {**row, "quota": "request_percentage", "value": 2.5},
    )
    assert shared_cluster.ask("quota", "set", *entity, "producer_byte_rate=2MiB", "request_percentage=2.5") == [
        rate,
        share,
    ]
    assert "<default>" in shared_cluster.flotilla("quota", "list", "--client-id", "app")
    for words in (
        ["producer_byte_rate=1"],
        [*entity, "speed=1"],
        [*entity, "producer_byte_rate=0"],
        [*entity, "request_percentage"],
    ):
        assert shared_cluster.run("quota", "set", *words).returncode == USAGE
    assert shared_cluster.ask("quota", "delete", *entity, "request_percentage") == [share]
    assert shared_cluster.ask("quota", "delete", *entity) == [rate]
    assert shared_cluster.run("quota", "delete", *entity).returncode == NOT_FOUND


def test_a_broker_restarts_with_the_tables_while_the_controllers_are_down(start_cluster):
    cluster = start_cluster(settings=AUDITING)
    broker, controller = cluster["broker1"], cluster["controller1"]
    cluster.flotilla("user", "create", "alice", stdin="planted-password\n")
    cluster.flotilla("quota", "set", "--for-user", "alice", "producer_byte_rate=1000")
    cluster.flotilla("acl", "add", "alice", "--operation", "read", "--topic", "orders")
    eventually("the broker has stored the change", lambda: not cluster.ask("broker", "list")[0]["is_access_stale"])
    controller.kill()
    broker.kill()
    broker.start()
    broker.wait_ready()

    def acls():
        """The broker hangs up until it has found that no controller answers."""
        with Connection(str(broker.address("kafka"))) as connection, suppress(Closed):
            return described_acls(connection)

    assert eventually("the broker describes its ACLs", acls) == [("orders", READ)]
    with Connection(str(broker.address("kafka"))) as connection:
        assert described_users(connection) == {"alice": [SHA_256, SHA_512]}
        assert describe_quotas(connection) == [({"user": "alice"}, {"producer_byte_rate": 1000})]

    files = [broker.data / "image", *(path for path in controller.data.rglob("*") if path.is_file())]
    assert {stat.S_IMODE(path.stat().st_mode) for path in files} == {0o600}
    assert not any(b"planted-password" in path.read_bytes() for path in [*files, broker.log, controller.log])


def test_passwords_and_acls_work_on_loopback_while_the_controllers_are_down(start_cluster):
    settings = ["brokers:listeners.kafka.authentication=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN"]
    cluster = start_cluster(settings=settings)
    broker = cluster["broker1"]

    def produce(user, password, mechanism="SCRAM-SHA-256"):
        """Returns kcat's error output, or None after a success."""
        command = ["kcat", "-P", "-b", cluster.bootstrap, "-t", "orders", "-p", "0"]
        for setting in (
            "security.protocol=SASL_PLAINTEXT",
            f"sasl.mechanism={mechanism}",
            f"sasl.username={user}",
            f"sasl.password={password}",
        ):
            command += ["-X", setting]
        done = subprocess.run(command, input="record\n", text=True, capture_output=True, timeout=120, check=False)
        return done.stderr if done.returncode else None

    cluster.flotilla("topic", "create", "orders", "--wait")
    for user in ("alice", "bob"):
        cluster.flotilla("user", "create", user, stdin="old\n")
        cluster.flotilla("acl", "add", user, "--producer", "--topic", "orders")
    cluster.flotilla("user", "password", "alice", stdin="new\n")
    cluster.flotilla("acl", "delete", "bob", "--operation", "write", "--topic", "orders")
    eventually("the broker has stored the change", lambda: not cluster.ask("broker", "list")[0]["is_access_stale"])
    cluster["controller1"].kill()
    broker.kill()
    broker.start()
    broker.wait_ready()
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"):
        assert produce("alice", "new", mechanism) is None
    assert "SASL authentication error" in produce("alice", "old")
    assert "Topic authorization failed" in produce("bob", "old")


@pytest.mark.parametrize(("repeated", "status"), [("typed-secret", 0), ("other-secret", USAGE)])
def test_a_terminal_is_prompted_twice_without_echo(shared_cluster, repeated, status):
    command = [
        shared_cluster.binary("flotilla"),
        "user",
        "create",
        f"typist{status}",
        "-c",
        shared_cluster.controller_addresses,
    ]
    with Terminal() as terminal:
        device = terminal.device
        with subprocess.Popen(command, stdin=device, stdout=device, stderr=device) as process:
            for prompt, answer in (("New password: ", "typed-secret"), ("Repeat the password: ", repeated)):
                terminal.wait_for(prompt)
                terminal.type(answer + "\n")
            assert process.wait(120) == status
        assert "secret" not in terminal.screen()


def test_changes_are_audited_with_their_principal_and_without_secrets(tmp_path):
    audit = tmp_path / "audit.jsonl"
    with SecureCluster(tmp_path / "cluster", settings=[f"controllers:audit_file={audit}"]) as cluster:
        cluster.flotilla("user", "create", "alice", stdin="planted-password\n")
        cluster.flotilla("acl", "add", "alice", "--operation", "read", "--topic", "orders")
        cluster.flotilla("quota", "set", "--for-user", "alice", "producer_byte_rate=1000")
        assert cluster.run("acl", "delete", "alice", "--all", "--certs", cluster.issue_user("alice")).returncode == 1
        assert len(cluster.ask("acl", "list")) == 1
    for detail in ("set SCRAM-SHA-512", "Allow User:alice Read on Topic", "set producer_byte_rate=1000 for user=alice"):
        assert any(detail in line and "Admin:admin" in line for line in audit.read_text().splitlines())
    assert "planted-password" not in audit.read_text()


def test_a_broker_that_misses_a_change_is_named_until_it_has_it(start_cluster):
    cluster = start_cluster(settings=AUDITING)
    cluster["broker1"].pause()
    done = cluster.run("acl", "add", "alice", "--operation", "read", "--topic", "orders")
    assert done.returncode == 0
    assert "broker 1 has not confirmed the change" in done.stderr
    assert "access stale" in cluster.flotilla("broker", "list")
    assert "access stale" in cluster.run("cluster", "status").stdout
    cluster["broker1"].resume()
    eventually("the broker has the change", lambda: not cluster.ask("broker", "list")[0]["is_access_stale"])


@pytest.mark.full
def test_the_commands_of_the_manual_work(start_cluster):
    cluster = start_cluster(settings=["authorization=enforce", "super_users=User:ANONYMOUS"])
    with Page("users-and-acls", cluster) as page:
        assert "SCRAM-SHA-512" in page.run("user create", prelude="cd $(mktemp -d); trap 'rm -r $PWD' EXIT")
        page.run("acl add")
        assert "Deny User:orders-service Write" in page.run("acl explain")
        assert "10MiB" in page.run("quota set")
        page.run("user delete")
        assert "access stale" not in page.run("broker list")
