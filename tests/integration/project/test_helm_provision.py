"""The chart's hook provision, with its mounts, over several releases on one secure cluster."""

import base64
import gzip
import itertools
import json
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml
from cluster import ROOT, build_bin, eventually, free_ports, local_cluster
from hosts.chart import Pod, has_helm, render, run, template

pytestmark = pytest.mark.skipif(not has_helm(), reason="Helm is not installed")

SINGLE = {"controller": {"replicas": 1}, "broker": {"replicas": 1}}
ODD_NAME = "o'neil $(id) <\"\\n&> a=b"
DENY = {"principal": "intern", "deny": True, "operations": ["read"], "topics": ["ledger"]}


def user(name):
    return {"name": name, "passwordSecret": {"name": "passwords", "key": name}}


def reader(name, topic="ledger"):
    return {"principal": name, "consumer": True, "topics": [topic], "groups": ["readers"]}


class Releases:
    def __init__(self, cluster, directory):
        self.cluster = cluster
        self.pods = (directory / f"pod-{n}" for n in itertools.count())
        self.password_file = directory / "password"
        self.password_file.touch(0o600)
        self.passwords = {name: f"{name}'s password" for name in ("billing", "vendor")}

    def attempt(self, helm_records=(), hook="provision", prelude="", **values):
        admin = self.cluster.certs / "admin"
        secrets = {"my-log-admin": {key: (admin / file).read_bytes() for key, file in
                                    (("ca.crt", "ca.pem"), ("tls.crt", "cert.pem"), ("tls.key", "key.pem"))},
                   "passwords": {name: text.encode() for name, text in self.passwords.items()}}
        pod = Pod(render(**SINGLE, **values), f"my-log-{hook}", secrets, next(self.pods))
        (pod.directory / "releases").mkdir()
        for revision, record in enumerate(helm_records, 1):
            (pod.directory / f"releases/v{revision}").write_bytes(record)
        return run(*pod.command[:-1], prelude + pod.command[-1], FLOTILLA_CONTROLLERS=self.cluster.controller_addresses,
                   FLOTILLA_CERTS=str(pod.directory / "admin"))

    def install(self, **values):
        done = self.attempt(**values)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def run(self, *words, stdin=""):
        return run("flotilla", *words, "--controllers", self.cluster.controller_addresses,
                   "--certs", self.cluster.certs / "admin", stdin=stdin)

    def flotilla(self, *words, stdin=""):
        done = self.run(*words, stdin=stdin)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def principals(self):
        acls = json.loads(self.flotilla("acl", "list", "-o", "json"))
        return {each["principal"].removeprefix("User:") for each in acls} - {"*"}

    def acls(self):
        return {(each["permission"], each["principal"].removeprefix("User:"), each["operation"])
                for each in json.loads(self.flotilla("acl", "list", "-o", "json")) if each["principal"] != "User:*"}

    def users(self):
        return {each["user"] for each in json.loads(self.flotilla("user", "list", "-o", "json"))} - {"client"}

    def may(self, name, password, *words):
        self.password_file.write_text(password)
        done = run("flotilla", *words, "--bootstrap", self.cluster["broker1"].address("kafka"), "--user", name,
                   "--password-file", self.password_file, "--ca", self.cluster.certs / "ca.pem", stdin="a record\n")
        return done.returncode == 0


def secure_releases(directory):
    cluster = local_cluster.Cluster.make(directory / "cluster", 1, 1, free_ports(), (), build_bin(), secure=True)
    try:
        cluster.up()
        yield Releases(cluster, directory)
    finally:
        cluster.down()


@pytest.fixture
def releases(tmp_path):
    yield from secure_releases(tmp_path)


@pytest.fixture
def standby(tmp_path):
    (tmp_path / "west").mkdir()
    yield from secure_releases(tmp_path / "west")


@pytest.fixture
def old_chart(tmp_path):
    done = run("sh", "-ec", 'git -C "$1" archive fcaa5580 configs/helm/flotilla | tar -x -C "$2"', "sh", ROOT, tmp_path)
    if done.returncode != 0:
        pytest.skip("this checkout lacks the commit of 0.7.0")
    return tmp_path / "configs/helm/flotilla"


def test_a_release_revokes_what_it_drops_and_nothing_else(releases):
    releases.install()
    assert "__flotilla_chart" not in releases.flotilla("topic", "list")
    releases.flotilla("topic", "create", "ledger")
    releases.flotilla("acl", "add", "auditor", "--operation", "read", "--topic", "ledger")
    releases.flotilla("user", "create", "auditor", stdin="made by hand\n")
    ledger = {"name": "ledger", "config": {"retention.ms": -1}}
    releases.install(topics=[ledger | {"config": {"retention.ms": -1, "max.message.bytes": 77777}}, {"name": "old"}],
                     users=[user("billing"), user("vendor")],
                     acls=[reader("billing"), reader("vendor"), reader(ODD_NAME)])
    leaked, vendors = releases.passwords.values()
    assert releases.may("billing", leaked, "consume", "ledger") and releases.may("vendor", vendors, "consume", "ledger")
    assert "77777" in releases.flotilla("topic", "config", "ledger", "-o", "json")

    releases.passwords["billing"] = "a new password"
    releases.install(topics=[ledger], users=[user("billing")], acls=[reader("billing")])
    assert releases.may("billing", "a new password", "consume", "ledger")
    assert not releases.may("billing", leaked, "consume", "ledger")
    assert releases.principals() == {"auditor", "billing"}
    assert "vendor" not in releases.flotilla("user", "list")
    assert "77777" not in releases.flotilla("topic", "config", "ledger", "-o", "json")

    releases.flotilla("acl", "add", "vendor", "--operation", "read", "--topic", "ledger")
    releases.install()
    assert releases.principals() == {"auditor", "vendor"}
    users = releases.flotilla("user", "list")
    assert "auditor" in users and "billing" not in users
    assert {"ledger", "old"} <= set(releases.flotilla("topic", "list").split())


def test_what_a_failed_release_has_granted_is_revoked_by_the_next(releases):
    releases.install(topics=[{"name": "ledger", "partitions": 2}], acls=[reader("billing")])
    done = releases.attempt(topics=[{"name": "ledger", "partitions": 1}], acls=[reader("billing"), reader("vendor")])
    assert done.returncode == 1 and "does not match" in done.stderr and "partitions" in done.stderr
    done = releases.attempt(topics=[{"name": "ledger", "config": {"retention.sm": 1}}], acls=[reader("intern")])
    assert done.returncode == 1 and "topics[0]" in done.stderr
    assert releases.principals() == {"billing", "vendor"}
    releases.install(acls=[reader("billing")])
    assert releases.principals() == {"billing"}


def test_cluster_files_are_applied_with_their_secrets_and_below_the_values(releases):
    releases.install(users=[user("billing")])
    text = yaml.safe_dump({"topics": {"ledger": {"partitions": 2}}, "queues": {"jobs": {}},
                           "users": {"billing": {"password-file": "/etc/flotilla/secrets/passwords/vendor"}},
                           "acls": [{"principal": "billing", "producer": True, "topic": "*"}]})
    releases.install(secretMounts=["passwords"], clusterFiles=[{"name": "shop.yaml", "text": text}],
                     topics=[{"name": "ledger", "partitions": 3}])
    assert len(json.loads(releases.flotilla("topic", "offsets", "ledger", "-o", "json"))) == 3
    assert "jobs" in releases.flotilla("queue", "list")
    assert releases.may("billing", releases.passwords["vendor"], "produce", "ledger")
    assert not releases.may("billing", releases.passwords["vendor"], "produce", "__flotilla_chart")
    releases.install()
    assert releases.principals() == set()


def test_a_dropped_subscription_fails_each_release_until_it_is_accepted(releases):
    def files(text):
        return {"secretMounts": ["passwords"], "clusterFiles": [{"name": "a.yaml", "text": text}]}

    secret = "{password-file: /etc/flotilla/secrets/passwords/vendor}"
    releases.passwords |= {"no": "no's password", "007": "007's password"}
    releases.install(users=[user("no"), user("007")], **files(
        f"users: {{partner: {secret}}}\n"
        "topics: {ledger: {}}\nqueues: {feed: {subscriptions: {ledger: {}}}}\n"
        "cluster: {config: {message.max.bytes: 77777}}\ngroups: {billing: {lag-limit: 1h}}"))
    moved = f"users: {{no: {secret}, 007: {secret}}}\n"
    done = releases.attempt(**files(moved + "queues: {feed: {}}"))
    assert done.returncode == 1 and "accept: [subscription ledger to none]" in done.stderr
    releases.install(**files(moved + "queues: {feed: {accept: [subscription ledger to none]}}"))
    exported = yaml.load(releases.flotilla("export"), yaml.BaseLoader)
    assert set(exported["users"]) - {"client"} == {"no", "007"} and exported["queues"] == {"feed": {}}
    assert "groups" not in exported and "77777" not in str(exported)


def test_a_dropped_password_or_feed_fails_each_release_while_it_is_in_force(releases):
    def files(text):
        return {"clusterFiles": [{"name": "a.yaml", "text": text}]}

    releases.install(users=[user("vendor")],
                     **files("topics: {ledger: {}}\nqueues: {feed: {subscriptions: {ledger: {}}}}"))
    done = releases.attempt(**files("users: {vendor: {}}"))
    assert done.returncode == 1 and "dropped the password of user vendor" in done.stderr
    assert "dropped queue feed, whose subscription to ledger goes on" in done.stderr
    releases.install(**files("queues: {feed: {accept: [subscription ledger to none]}}"))
    assert "vendor" not in releases.flotilla("user", "list")
    assert "ledger" not in releases.flotilla("queue", "subscriptions")


def test_a_release_that_changed_nothing_does_not_adopt_what_an_operator_has_made(releases):
    releases.flotilla("user", "create", "auditor", stdin="made by hand\n")
    releases.flotilla("acl", "add", "intern", "--deny", "--operation", "read", "--topic", "ledger")
    releases.install(acls=[reader("*")])
    text = ("users: {auditor: {password-file: /no/such/file}}\n"
            "acls: [{principal: intern, deny: true, operation: read, topic: ledger}]")
    done = releases.attempt(acls=[reader("*")], clusterFiles=[{"name": "a.yaml", "text": text}])
    assert done.returncode == 1 and "nothing was changed" in done.stderr
    releases.install(acls=[reader("*")])
    assert "auditor" in releases.flotilla("user", "list") and releases.principals() == {"intern"}


def test_what_an_operator_has_made_stays_and_is_listed_when_a_release_drops_it(releases):
    releases.passwords |= {"auditor": "made by hand", "partner": "from the chart"}
    releases.flotilla("topic", "create", "ledger")
    for name in ("auditor", "partner"):
        releases.flotilla("user", "create", name, stdin="made by hand\n")
        releases.flotilla("acl", "add", name, "--operation", "read", "--topic", "ledger")
    releases.flotilla("acl", "add", "intern", "--deny", "--operation", "read", "--topic", "ledger")
    declared = {"users": [user("auditor"), user("partner"), user("vendor")],
                "acls": [reader("auditor"), reader("vendor"), DENY]}
    releases.install(**declared)
    releases.install(**declared)
    assert releases.may("partner", "from the chart", "consume", "ledger")

    output = releases.install()
    assert releases.acls() == {("Allow", "auditor", "Read"), ("Allow", "partner", "Read"), ("Deny", "intern", "Read")}
    assert releases.users() == {"auditor", "partner"}
    assert releases.may("auditor", "made by hand", "consume", "ledger")
    assert not releases.may("partner", "from the chart", "consume", "ledger")
    for dropped in ("user auditor", "user partner", "'Allow User:auditor Read on Topic", "'Deny User:intern Read"):
        assert f"? the files have dropped {dropped}" in output

    # The chart has forgotten what it has removed.
    releases.passwords["partner"] = "set again by hand"
    releases.flotilla("user", "password", "partner", stdin="set again by hand\n")
    releases.flotilla("user", "create", "vendor", stdin=releases.passwords["vendor"])
    releases.flotilla("acl", "add", "vendor", "--operation", "read", "--topic", "ledger")
    releases.install(**declared)
    releases.install()
    assert all(releases.may(name, releases.passwords[name], "consume", "ledger") for name in ("partner", "vendor"))


def kill_before_command(number, counter):
    """Shell code with which a hook kills itself before that command, counted from its first dry run."""
    return (f'flotilla() {{ case "$*" in "apply --dry-run"*) touch {counter} ;; esac; '
            f'[ ! -e {counter} ] || {{ echo >> {counter}; [ "$(wc -l < {counter})" != {number} ] || kill -9 $$; }}; '
            'command flotilla "$@"; }\n')


@pytest.mark.full
@pytest.mark.timeout(1800)
def test_a_rollback_undoes_exactly_what_a_hook_has_done_before_it_was_killed(releases, tmp_path):
    releases.flotilla("topic", "create", "ledger")
    releases.flotilla("user", "create", "vendor", stdin="made by hand\n")
    releases.flotilla("acl", "add", "vendor", "--operation", "read", "--topic", "ledger")
    releases.flotilla("acl", "add", "intern", "--deny", "--operation", "read", "--topic", "ledger")
    good = {"acls": [reader("reports")]}
    releases.install(**good)
    before = releases.acls()
    for number in itertools.count(2):
        done = releases.attempt(prelude=kill_before_command(number, tmp_path / f"counter-{number}"),
                                users=[user("billing"), user("vendor")],
                                acls=[reader("billing"), reader("vendor"), DENY])
        assert done.returncode in (0, -9), done.stderr
        was_replaced = "user password vendor" in done.stdout
        releases.install(hook="reprovision", **good)
        assert (releases.acls(), releases.users()) == (before, {"vendor"}), number
        assert not releases.may("vendor", releases.passwords["vendor"], "consume", "ledger"), number
        assert releases.may("vendor", "made by hand", "consume", "ledger") != was_replaced, number
        if done.returncode == 0:
            break
        releases.flotilla("user", "password", "vendor", stdin="made by hand\n")
    assert number > 10


def test_a_rollback_restores_the_values_of_its_release_or_fails(releases):
    ledger = {"name": "ledger", "config": {"retention.ms": "3d"}}
    good = {"topics": [ledger], "users": [user("billing")], "acls": [reader("billing")]}
    bad = {"topics": [ledger], "users": [user("vendor")], "acls": [reader("vendor")]}
    releases.install(**good)
    releases.install(**bad)
    releases.install(hook="reprovision", **good)
    assert releases.principals() == releases.users() == {"billing"}
    assert releases.may("billing", releases.passwords["billing"], "consume", "ledger")

    releases.install(**bad | {"topics": [ledger | {"config": {"retention.ms": "7d"}}]})
    done = releases.attempt(hook="reprovision", **good)
    assert done.returncode == 1 and "accept: [retention.ms 7d to 3d]" in done.stderr
    assert "status=pending-rollback" in done.stdout


def test_a_release_revokes_and_denies_while_a_topic_is_being_migrated(releases, start_cluster):
    source = start_cluster(controllers=1, brokers=1)
    source.flotilla("topic", "create", "legacy.log", "--wait")
    releases.install(acls=[reader("billing", "*")])
    releases.flotilla("migrate", source.bootstrap, "--topic", "legacy.*", "--exclude-topic", "_schemas", "--no-promote",
                      "--timeout", "90s")
    releases.install(acls=[{"principal": "intern", "deny": True, "operations": ["all"], "topics": ["*"]}])
    assert releases.principals() == {"intern"}


def test_a_standbys_release_fails_until_the_mirror_has_copied_a_new_password(releases, standby, tmp_path):
    releases.install(users=[user("vendor")], acls=[reader("vendor")])
    standby.flotilla("mirror", "create", "east", "--source-config", tmp_path / "cluster/client.properties",
                     "--wait", "--timeout", "90s")
    standby.install(users=[user("vendor")], acls=[reader("vendor")])
    standby.passwords["vendor"] = "a new password"
    done = standby.attempt(users=[user("vendor")], acls=[reader("vendor")])
    assert done.returncode == 1 and "user vendor has another password than its secret" in done.stderr

    # The mirror has created them, and yet a release must be able to revoke them.
    standby.flotilla("mirror", "failover", "east", "--yes")
    standby.install()
    assert "vendor" not in standby.principals() | standby.users()


def test_the_printed_remedies_turn_a_cluster_with_the_primarys_values_into_its_standby(releases, standby, tmp_path):
    def check():
        return standby.run("mirror", "status", "east", "--check")

    def follow_advice():
        done = check()
        if advice := done.stderr.partition("run: flotilla ")[2]:
            assert "--exclude" not in advice
            standby.run(*shlex.split(advice))
        return done.returncode == 0

    values = {"topics": [{"name": "ledger"}], "users": [user("vendor")], "acls": [reader("vendor")]}
    releases.install(**values)
    standby.install(**values)
    releases.flotilla("produce", "ledger", stdin="a record\n")
    standby.flotilla("mirror", "create", "east", "--source-config", tmp_path / "cluster/client.properties")
    eventually("the check passes", follow_advice, 180, 1)
    standby.install(**values)
    assert standby.flotilla("consume", "ledger", "--from", "beginning") == "a record\n"


def helm_record(chart, status, **values):
    """The part of Helm's Secret that the hook reads, escaped as Go does it."""
    hooks = [{"name": yaml.safe_load(text)["metadata"]["name"], "kind": "Job", "manifest": text}
             for text in template(SINGLE | values, chart).stdout.split("\n---\n") if "\nkind: Job\n" in text]
    text = json.dumps({"name": "my-log", "info": {"status": status}, "hooks": hooks}, separators=(",", ":"))
    return base64.b64encode(gzip.compress(text.translate({ord(c): f"\\u{ord(c):04x}" for c in "<>&"}).encode()))


def test_the_access_that_the_chart_of_0_7_0_has_granted_is_revoked(releases, old_chart):
    chart = old_chart
    old = {"users": [user("billing"), user("vendor")],
           "acls": [reader("billing"), reader("vendor") | {"topics": ["a", "b"], "prefixed": True}, reader(ODD_NAME)]}
    releases.install(chart=chart, **old)
    releases.flotilla("acl", "add", "auditor", "--consumer", "--topic", "ledger", "--group", "readers")
    assert releases.principals() == {"auditor", "billing", "vendor", ODD_NAME}
    records = [helm_record(chart, "superseded", acls=[reader("auditor")]), helm_record(chart, "deployed", **old)]
    releases.install(helm_records=records, users=[user("billing")], acls=[reader("billing")])
    assert releases.principals() == {"auditor", "billing"}
    assert "vendor" not in releases.flotilla("user", "list")
    releases.install()
    assert releases.principals() == {"auditor"} and not releases.users()


def test_the_upgrade_after_a_rollback_to_the_chart_of_0_7_0_revokes_what_that_has_left(releases, old_chart):
    old = {"users": [user("billing")], "acls": [reader("billing")]}
    records = [helm_record(old_chart, "deployed", **old)]
    releases.install(chart=old_chart, **old)
    releases.install(helm_records=records, users=[user("vendor")], acls=[reader("vendor")])
    releases.install(chart=old_chart, hook="grow", **old)
    releases.install(helm_records=records, **old)
    assert releases.principals() == releases.users() == {"billing"}


def test_the_two_jobs_of_a_subchart_may_run_at_once_on_an_insecure_cluster(start_cluster, tmp_path):
    cluster = start_cluster(controllers=1, brokers=1)
    objects = render(dev=True, topics=[{"name": f"t{n}"} for n in range(5)],
                     clusterFiles=[{"name": "a.yaml", "text": "queues: {jobs: {subscriptions: {t0: {}}}}"}])
    pods = [Pod(objects, "my-log-provision", {}, tmp_path / name) for name in ("hook", "job")]
    with ThreadPoolExecutor() as pool:
        for done in pool.map(lambda pod: run(*pod.command, FLOTILLA_CONTROLLERS=cluster.controller_addresses), pods):
            assert done.returncode == 0, done.stderr
    assert list(yaml.safe_load(cluster.flotilla("export"))["queues"]["jobs"]["subscriptions"]) == ["t0"]
