"""The CLI in the hands of ordinary users: their files, their mistakes, and only the permissions that Kafka needs."""

import functools
import itertools
import json
import os
import subprocess

import pytest
from cluster import build_bin, eventually
from confluent_kafka import Producer
from servers.secure_cluster import SecureCluster

PASSWORD = "grüne Wiese"
numbers = itertools.count()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("users") / "cluster") as c:
        c.flotilla("topic", "create", "team.orders", "payroll", "--wait")
        yield c


def secret_file(path, content):
    path.write_bytes(content)
    path.chmod(0o600)
    return path


class User:
    """Has a certificate, and one ACL for each grant, which is written as "read topic orders" or "alter cluster"."""

    def __init__(self, cluster, *grants, address="--bootstrap"):
        self.cluster, self.name = cluster, f"user{next(numbers)}"
        self.options = ["--certs", cluster.issue_user(self.name), address,
                        cluster.bootstrap if address == "--bootstrap" else cluster.controller_addresses]
        for operation, kind, *name in map(str.split, grants):
            prefixed = ["--prefixed"] if name and name[0].endswith(".") else []
            cluster.flotilla("acl", "add", self.name, "--operation", operation, f"--{kind}", *name, *prefixed)

    def run(self, line, **more):
        return self.cluster.run(*line.split(), *self.options, **more)

    def do(self, line, **more):
        done = self.run(line, **more)
        assert done.returncode == 0, f"{line}: {done.stderr}"
        warnings = [text for text in done.stderr.splitlines() if "warning" in text]
        if line.startswith("topic grow"):  # These users cannot see the groups that it might stop.
            assert "could not check whether a streams group depends" in warnings.pop(0), f"{line}: {done.stderr}"
        for text in warnings:  # A slow disk can delay a broker's confirmation.
            assert "has not confirmed the change" in text, f"{line}: {done.stderr}"
        return done

    def ask(self, line):
        return json.loads(self.do(f"{line} -o json").stdout)


# ---- permissions ----


@pytest.mark.parametrize("address", ["--bootstrap", "--controllers"])
def test_the_owner_of_topics_manages_them_without_a_permission_on_the_cluster(cluster, address):
    owner = User(cluster, "all topic team.", address=address)
    owner.do("topic create team.new --partitions 2 --config retention.ms=1d --wait")
    owner.do("topic grow team.new 3 --wait")
    assert [(t["topic"], t["partitions"]) for t in owner.ask("topic list")] == [("team.new", 3), ("team.orders", 1)]
    partition = owner.ask("topic describe team.new")["topics"][0]["partitions"][2]
    assert (partition["leader"], partition["verdict"], partition["raft_group"]) == (1, "settled", None)
    assert {"name": "retention.ms", "value": "86400000", "source": "topic"} in owner.ask("topic config team.new")
    assert "TOPIC_AUTHORIZATION_FAILED" in owner.run("topic describe payroll").stderr
    assert owner.run("topic describe team.none").returncode == cluster.run("topic", "describe", "team.none").returncode
    assert "--partitions 3" in owner.do("topic delete --regex team.n.* --wait").stderr
    cluster.flotilla("topic", "create", "team.new", "--timeout", "1m")
    cluster.flotilla("topic", "delete", "team.new", "--wait")


def test_a_forced_deletion_without_alter_on_the_cluster_deletes_nothing(cluster):
    cluster.flotilla("topic", "create", "forced")
    done = User(cluster, "all topic forced").run("topic delete forced --force")
    assert (done.returncode, cluster.topic("forced")["is_deleting"]) == (1, False)
    assert "nothing was deleted" in done.stderr
    User(cluster, "all topic forced", "alter cluster").do("topic delete forced --force")


def test_an_explicit_deny_is_not_reported_as_a_missing_acl(cluster):
    user = User(cluster, "all topic payroll")
    cluster.flotilla("acl", "add", user.name, "--deny", "--operation", "describe", "--topic", "payroll")
    eventually("the denial", lambda: "an ACL denies it, or none allows it" in user.run("topic offsets payroll").stderr)


def test_listing_topics_causes_no_denial(cluster):
    owner = User(cluster, "describe topic team.")
    assert "team.orders" in owner.do("topic list").stdout
    assert cluster.count_lines("controller1", f"principal=User:{owner.name} ") == 0


def test_a_user_that_may_only_create_a_topic_is_told_that_it_cannot_wait(cluster):
    done = User(cluster, "create topic blind").run("topic create blind --wait")
    assert done.returncode == 0
    assert "not waiting, because that needs Describe on topic blind" in done.stderr


def test_a_transaction_is_visible_without_a_permission_on_the_internal_topic(cluster):
    owner = User(cluster, "write transactional-id billing", "write topic payroll")
    producer = Producer(cluster.rdkafka(**cluster.mtls(owner.options[1]), **{"transactional.id": "billing"}))
    producer.init_transactions(60)
    assert [t["transactional_id"] for t in owner.ask("transaction list")] == ["billing"]
    assert owner.ask("transaction describe billing")["transactional_id"] == "billing"
    producer.begin_transaction()
    producer.produce("payroll", b"x")
    assert producer.flush(60) == 0
    owner.do("transaction abort billing")


# Each job with the ACLs that Kafka's tools need for it. A job may rely on those before it.
JOBS = [
    (["write topic team.orders"], ["produce team.orders"]),
    (["read topic team.orders"],
     ["consume team.orders", "consume --regex team.*", "transaction list --topic team.orders"]),
    (["read topic team.orders", "read group g"],
     ["consume team.orders --group g", "group reset g team.orders --to beginning"]),
    (["describe group g", "describe topic team.orders"], ["group list", "group describe g"]),
    (["describe-configs group g"], ["group config g"]),
    (["alter-configs group g"], ["group config g --set share.auto.offset.reset=earliest"]),
    (["delete group g"], ["group delete g"]),
    (["read topic team.orders", "read group g"], ["consume team.orders --share g --count 1"]),
    (["describe group g", "describe topic team.orders"], ["group describe g"]),
    (["alter-configs group g", "alter-configs topic dlq.g", "write topic dlq.g", "read topic team.orders"],
     ["group config g --dead-letters dlq.g"]),
    (["describe-configs group g", "read topic dlq.g"], ["dlq list g"]),
    (["read topic later"], ["staged list later"]),
    (["describe-configs topic payroll"], ["topic config payroll"]),
    (["alter-configs topic payroll"], ["topic config payroll --set retention.ms=7d"]),
    (["alter topic payroll"], ["topic grow payroll 2 --wait"]),
    (["delete topic payroll"], ["topic trim payroll --to end"]),
    (["describe cluster"], ["cluster status", "broker list", "cluster disk", "user list", "acl list",
                            "acl explain ana --producer --topic payroll"]),
    (["describe-configs cluster"], ["cluster config", "quota list", "cluster log-level"]),
    (["alter-configs cluster"], ["cluster config set log.retention.ms 3d",
                                 "quota set --for-user q producer_byte_rate=1MiB", "quota delete --for-user q"]),
    (["alter cluster"], ["user create ana", "user password ana", "user delete ana",
                         "acl add ana --producer --topic payroll", "acl delete ana --all"]),
]


@pytest.mark.parametrize("address", ["--bootstrap", pytest.param("--controllers", marks=pytest.mark.full)])
def test_each_command_works_with_the_permissions_that_kafka_needs(tmp_path, address):
    with SecureCluster(tmp_path / "cluster") as cluster:
        cluster.flotilla("topic", "create", "team.orders", "payroll", "dlq.g")
        cluster.flotilla("topic", "create", "later", "--deliver-to", "team.orders")
        for grants, lines in JOBS:
            user = User(cluster, *grants, address=address)
            for line in lines:
                user.do(line, stdin="a line\n")


def test_reading_commands_work_while_the_controllers_are_down(start_cluster):
    def succeeded(*words):
        done = cluster.run(*words)
        return done if done.returncode == 0 else None

    cluster = start_cluster()
    cluster.flotilla("topic", "create", "orders", "--wait")
    cluster.flotilla("group", "reset", "g", "orders", "--to", "end")
    cluster["controller1"].kill()
    for line in ["topic list", "topic describe orders"]:
        done = eventually(line, functools.partial(succeeded, *line.split(), "-t", "1s", "-b", cluster.bootstrap))
        assert "orders" in done.stdout
        assert "no controller responds" in done.stderr
    for line in ["topic config orders", "produce orders", "consume orders", "group list", "group describe g",
                 "group config g", "transaction list", "cluster config", "cluster disk", "user list", "acl list",
                 "quota list"]:
        cluster.flotilla(*line.split(), "-b", cluster.bootstrap, stdin="x\n")


def test_a_missing_login_is_named_without_waiting(cluster):
    done = cluster.run("topic", "list", "--ca", cluster.ca, "-b", cluster.bootstrap, "-t", "10m", seconds=60)
    assert "requires a login with" in done.stderr
    assert "--user" in done.stderr


def test_a_producer_without_write_is_told_so_without_waiting(cluster):
    done = User(cluster, "read topic payroll").run("produce payroll -t 10m", stdin="x\n", seconds=60)
    assert done.returncode == 1
    assert "no ACL allows this user to write" in done.stderr


def test_a_disk_below_low_disk_shows_its_free_space_and_the_option(start_cluster):
    cluster = start_cluster(settings=["brokers:low_disk=1000TiB"])
    eventually("the report", lambda: [b for b in cluster.ask("broker", "list") if b["state"] == "disk full"])
    assert cluster.ask("broker", "list")[0]["disk_free_bytes"] > 0
    assert "low_disk" in cluster.flotilla("broker", "list")


# ---- rules that can never match ----


@pytest.mark.parametrize(("rule", "advice"), [
    (["intern", "--topic", "payroll.*"], "--topic payroll. --prefixed"),
    (["system:serviceaccount:shop:api", "--topic", "payroll"], "write User:system:serviceaccount:shop:api"),
])
def test_a_dead_acl_is_refused_and_a_stored_one_is_marked_and_deletable(cluster, rule, advice):
    rule = [*rule, "--operation", "all"]
    done = cluster.run("acl", "add", *rule)
    assert done.returncode == 2
    assert advice in done.stderr
    cluster.flotilla("acl", "add", *rule, "--force")
    assert advice in cluster.ask("acl", "list", rule[0])[0]["problem"]
    assert advice in cluster.flotilla("acl", "list")
    assert len(cluster.ask("acl", "delete", *rule)) == 1


def test_kafkas_api_refuses_a_deny_that_cannot_bind_as_meant(cluster):
    cluster.flotilla("acl", "add", "Doe, John", "--operation", "write", "--topic", "t", "--force")
    rules = {("user:api", "t", 3): 42, ("User:api,other", "t", 3): 42, ("User:api*", "t", 3): 42,
             ("Group:*", "t", 3): 42,
             ("Role:api", "t", 3): 42, ("User:api", "t*", 3): 42, ("User:api", "t.*", 3): 42, ("User:api", "*", 4): 42,
             ("User:O=partner", "t", 3): 42, ("User:Doe, John", "t", 3): 0, ("Group:Temps (*)", "t", 3): 0}
    with cluster.wire("broker1", certs=cluster.admin) as connection:
        results = connection.ask("CreateAcls", 3, creations=[{
            "resource_type": 2, "resource_name": name, "pattern_type": pattern, "principal": principal, "host": "*",
            "operation": 3, "permission": 2} for principal, name, pattern in rules])["results"]
    assert [result["error_code"] for result in results] == list(rules.values())
    assert "write --topic t --prefixed" in results[5]["error_message"]


def test_a_deny_for_a_super_user_is_refused_and_explain_follows_the_options(tmp_path):
    settings = ["super_users=User:root", "deny_principals=User:eve"]
    with SecureCluster(tmp_path / "cluster", 1, 1, settings=settings) as cluster:
        rule = ["--operation", "read", "--topic", "t"]
        eventually("the broker has reported", lambda: cluster.ask("acl", "explain", "root", *rule)[0]["is_allowed"])
        done = cluster.run("acl", "add", "root", "--deny", *rule)
        assert done.returncode == 1 and "super_users" in done.stderr
        assert "User:root is in super_users" in cluster.run("acl", "add", "Root", "--deny", *rule).stderr
        cluster.flotilla("acl", "add", "root@partner.com", "--deny", *rule)
        cluster.flotilla("acl", "add", "*", *rule)
        assert [cluster.ask("acl", "explain", user, *rule)[0]["is_allowed"] for user in ("ann", "Eve")] == [True, False]


def test_an_acl_for_an_operation_that_does_not_apply_is_marked_and_deletable(cluster):
    with cluster.wire("broker1", certs=cluster.admin) as connection:
        connection.ask("CreateAcls", 3, creations=[{
            "resource_type": 3, "resource_name": "g", "pattern_type": 3, "principal": "User:odd", "host": "*",
            "operation": 4, "permission": 2}])
    assert cluster.ask("acl", "list", "odd")[0]["problem"] == "no request needs Write on a Group"
    cluster.flotilla("acl", "delete", "odd", "--deny", "--operation", "write", "--group", "g")


def test_explain_reads_a_name_with_colons_as_the_broker_does(cluster):
    name, question = "system:serviceaccount:shop:web", ["--operation", "read", "--topic", "payroll"]
    cluster.flotilla("acl", "add", name, *question, "--force")
    assert not cluster.ask("acl", "explain", name, *question)[0]["is_allowed"]
    cluster.flotilla("acl", "add", f"User:{name}", *question)
    assert cluster.ask("acl", "explain", name, *question)[0]["is_allowed"]
    assert {acl["principal"] for acl in cluster.ask("acl", "list", name)} == {name, f"User:{name}"}


def test_an_acl_that_misses_an_existing_name_by_its_case_or_pattern_causes_a_warning(cluster):
    cluster.flotilla("user", "create", "intern", stdin="secret\n")
    done = cluster.run("acl", "add", "Intern", "--operation", "all", "--topic", "Payroll", "--topic", "team.")
    assert done.returncode == 0
    assert "Intern does not match the user intern" in done.stderr
    assert "Payroll does not match the topic payroll" in done.stderr
    assert "add --prefixed" in done.stderr


def test_a_deny_spares_a_namesake_with_its_own_allow_and_says_so(cluster):
    rule = ["--operation", "read", "--topic", "ledger"]
    cluster.flotilla("user", "create", "orders", stdin="secret\n")
    cluster.flotilla("acl", "add", "orders", *rule)
    assert "does not override 'Allow User:orders" in cluster.run("acl", "add", "orders@staging", "--deny", *rule).stderr
    cluster.flotilla("acl", "add", "Orders", "--deny", *rule)
    assert cluster.ask("acl", "explain", "orders", *rule)[0]["is_allowed"]


def test_a_dead_quota_is_refused_and_a_stored_one_is_marked_and_deletable(cluster):
    as_kafka_prints = ["consumer_byte_rate=1.048576E7,", "producer_byte_rate=1024.0,request_percentage=25.0"]
    done = cluster.run("quota", "set", "--for-user", "User:loader", *as_kafka_prints)
    assert done.returncode == 2
    assert "write loader" in done.stderr
    cluster.flotilla("quota", "set", "--for-user", "User:loader", *as_kafka_prints, "--force")
    quotas = cluster.ask("quota", "list")
    assert sorted(q["value"] for q in quotas) == [25, 1024, 10485760]
    assert all("write loader" in q["problem"] for q in quotas)
    assert len(cluster.ask("quota", "delete", "--for-user", "User:loader")) == 3


@pytest.mark.parametrize("key", ["super_users", "deny_principals"])
@pytest.mark.parametrize(("principal", "status", "advice"), [
    ("User:*", 2, "no wildcard"), ("User:User:ana", 2, "write ana"), ("User: ana", 2, "write ana"),
    ("User:ana;user:bob", 2, "second principal"), ("User:ana,bob", 0, "not a list"),
    ("User:CN=ana", 0, "tls.principal"),
])
def test_the_configuration_names_a_principal_that_would_match_no_client(key, principal, status, advice):
    done = subprocess.run([build_bin() / "flotilla-broker", "--set", f"{key}={principal}", "--print-config"],
                          env={}, text=True, capture_output=True, check=False, timeout=60)
    assert done.returncode == status
    binds_anyway = key == "deny_principals" and "CN=" in principal
    assert (advice in done.stderr) != binds_anyway


# ---- files ----


def test_a_password_is_the_same_however_it_was_saved(cluster, tmp_path):
    login = ["topic", "list", "-b", cluster.bootstrap, "--ca", cluster.ca, "--user", "shop", "--password-file"]
    plain = secret_file(tmp_path / "plain", f"{PASSWORD}\n".encode())
    cluster.flotilla("user", "create", "shop", stdin="old\n")
    for encoding in ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le"]:
        saved = secret_file(tmp_path / encoding, f"\ufeff{PASSWORD}\r\nsecond line\r\n".encode(encoding))
        with saved.open() as file:
            subprocess.run([cluster.binary("flotilla"), "user", "password", "shop", "--certs", cluster.admin,
                            "-c", cluster.controller_addresses], stdin=file, env={}, check=True, timeout=60)
        cluster.flotilla(*login, plain)
        cluster.flotilla(*login, saved)
    unmarked = secret_file(tmp_path / "unmarked", f"{PASSWORD}\n".encode("utf-16-le"))
    assert "UTF-16 without a byte order mark" in cluster.run(*login, unmarked).stderr
    done = cluster.run("user", "password", "shop", stdin="a\0b\0\n\0")
    assert "UTF-16 without a byte order mark" in done.stderr
    cluster.flotilla(*login, "/dev/stdin", stdin=PASSWORD)
    done = cluster.run("produce", "payroll", *login[2:], "/dev/stdin", stdin=f"{PASSWORD}\nrecord\n")
    assert "both the records and --password-file" in done.stderr


def test_a_ca_and_a_configuration_may_come_through_a_pipe(cluster):
    cluster.flotilla("topic", "list", "-b", cluster.bootstrap, "--certs", cluster.admin, "--ca", "/dev/stdin",
                     stdin=cluster.ca.read_text())
    done = subprocess.run([cluster.binary("flotilla-broker"), "--config", "/dev/stdin", "--print-config"], env={},
                          input="rack: Zürich\r\n".encode("utf-16"), capture_output=True, check=True, timeout=60)
    assert "Zürich" in done.stdout.decode()


def test_a_profile_keeps_its_mechanism(cluster, tmp_path):
    def flotilla(*words):
        return subprocess.run([cluster.binary("flotilla"), *words], env={"HOME": os.fspath(tmp_path)}, text=True,
                              capture_output=True, check=False, timeout=60)

    flotilla("profile", "create", "prod", "-b", cluster.bootstrap, "--ca", cluster.ca, "--user", "nobody",
             "--password-file", secret_file(tmp_path / "password", b"wrong"), "--sasl-mechanism", "SCRAM-SHA-256")
    assert "as nobody with SCRAM-SHA-256" in flotilla("topic", "list").stderr
