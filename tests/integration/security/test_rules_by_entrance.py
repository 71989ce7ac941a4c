"""Every rule at every entrance. A rule's keywords name the entrances to which it does not apply, and say why.

All cells share one cluster. Each has its own user, queue and client address, so none is affected by another's limits.
The table runs a second time on another cluster, where clients log in with tokens and every ACL names a group.
"""

import contextlib
import itertools
import json
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
from access.acl_client import Acl, create_acls, create_users, delete_acl
from access.entrances import ENTRANCES, Http, Kafka, Outcome, Registry, Sqs
from cluster import HOST, eventually
from servers.builtin_registry import with_registry
from servers.http_api import http_api_of
from servers.https_cluster import HttpsApiCluster
from servers.identity_provider import GroupsCluster, IdentityProvider, OAuthCluster
from servers.sqs_clients import error_of, sqs_client

PATIENCE_S = 120
PENALTY_S, FAILURES_MAX = 1, 10
SECRET = "written after the revocation"
NUMBERS = itertools.count(1)

NEVER_WAITS = {"registry": "No request waits for a later change.",
               "console": "A page asks again instead of waiting, and each call checks the session and the ACLs."}
NO_RECORDS = "It neither reads nor writes records."
SHARED_ADDRESS = "Clients share the address of a load balancer, so only the number of connections is limited."

RULES = {}


def rule(**reasons_against):
    def register(check):
        RULES[check] = reasons_against
        return check

    assert reasons_against.keys() <= ENTRANCES.keys()
    return register


class Cluster(HttpsApiCluster, OAuthCluster):
    principal_type = "User"


class ClusterWithGroups(HttpsApiCluster, GroupsCluster):
    principal_type = "Group"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from run_cluster(Cluster, tmp_path_factory.mktemp("rules"))


@pytest.fixture(scope="module")
def cluster_with_groups(tmp_path_factory):
    yield from run_cluster(ClusterWithGroups, tmp_path_factory.mktemp("rules-by-group"))


def run_cluster(kind, folder):
    settings = ["super_users=User:owner", "brokers:max.connections.per.ip=24"]
    with IdentityProvider(folder) as provider, \
            with_registry(kind(folder / "cluster", provider, settings=settings)) as running, \
            running.wire("broker1", certs=running.admin) as admin:
        running.provider, running.as_admin = provider, admin
        admin.socket.settimeout(PATIENCE_S)
        create_users(admin, ["owner"])
        yield running


def until_served(operation, *arguments):
    eventually(f"{operation.__name__} is served", lambda: operation(*arguments) == Outcome.SERVED, PATIENCE_S)


def owner_of(client):
    return Sqs(client.cluster, HOST, client.queue, "owner")


def permission_of(client):
    return Acl("Allow", "All", "Topic", client.queue, is_prefixed=True, principal_type=client.cluster.principal_type)


def token_of(client, **claims):
    """Its user is a member of the group with the same name."""
    return client.cluster.provider.token(client.user, **{"groups": ["everyone", client.user], **claims})


def new_client(cluster, entrance):
    """Its user may do everything with its empty queue."""
    number = next(NUMBERS)
    client = entrance(cluster, f"127.0.1.{number}", f"queue{number}x", f"user{number}x")
    if cluster.principal_type == "Group":
        client.token = token_of(client)
    else:
        create_users(cluster.as_admin, [client.user])
    create_acls(cluster.as_admin, [(client.user, permission_of(client)),
                                   (client.user, replace(permission_of(client), resource_type="Group"))])
    until_served(owner_of(client).create, client.queue)
    return client


def audit_events(client):
    lines = (line for node in client.cluster.nodes.values()
             for line in (node.folder / "audit.log").read_text().splitlines())
    return [json.loads(line) for line in lines if line.endswith("}") and f'"{client.source}"' in line]


def seconds_of(operation, expected):
    began = time.monotonic()
    assert operation() == expected
    return time.monotonic() - began


# ---- logins and ACLs ----


@rule()
def a_login_needs_the_password_of_an_existing_user(client):
    until_served(client.write)
    assert replace(client, password="wrong").write() == Outcome.UNAUTHENTICATED
    assert replace(client, user="unknown").write() == Outcome.UNAUTHENTICATED


@rule()
def guesses_are_slowed_but_not_the_users_who_share_their_address(client):
    until_served(client.write)
    stale = replace(client, password="the one of last month")
    guesses = [replace(client, user=f"guess{n}") for n in range(FAILURES_MAX)]
    with ThreadPoolExecutor(FAILURES_MAX) as pool:
        assert set(pool.map(lambda c: c.write(), guesses + [stale] * FAILURES_MAX)) == {Outcome.UNAUTHENTICATED}
    eventually("a write without the penalty", lambda: seconds_of(client.write, Outcome.SERVED) < PENALTY_S, 40)
    with ThreadPoolExecutor(FAILURES_MAX) as pool:  # The failures above may have left the penalty's window.
        list(pool.map(lambda c: c.write(), guesses))
        slowed = [replace(client, user="one more"), replace(client, password="one more")]
        assert min(pool.map(lambda c: seconds_of(c.write, Outcome.UNAUTHENTICATED), slowed)) >= PENALTY_S


@rule(kafka="A delayed login occupies no thread, and the listener has no share for waiting requests.")
def penalized_logins_beyond_the_share_of_waiting_requests_are_refused_at_once(client):
    guess = replace(client, user="guess")
    headers, path = guess.authorization(), client.write_path
    if client.listener == "http":
        headers, path = {"Origin": f"https://{HOST}:{client.port}"}, "/console/api/login"
    body = json.dumps({"user": guess.user, "password": "wrong"})
    request = "".join([f"POST {path} HTTP/1.1\r\nHost: {HOST}:{client.port}\r\nContent-Length: {len(body)}\r\n",
                       *(f"{name}: {value}\r\n" for name, value in headers.items()), "\r\n", body]).encode()

    def is_one_refused():
        count = {"http_api": 22, "http": 30, "schema_registry": 420}[client.listener]  # above the share
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(client.open_tls()) for _ in range(count)]
            for connection in connections:
                with contextlib.suppress(OSError):
                    connection.sendall(request)
            statuses = set()
            for connection in connections:
                with contextlib.suppress(OSError):
                    statuses.add(connection.recv(12)[-3:])
        assert b"200" not in statuses
        return b"503" in statuses

    until_served(client.write)
    eventually("a login is refused", is_one_refused, PATIENCE_S)
    until_served(client.write)


@rule()
def acls_decide(client):
    until_served(client.write)
    delete_acl(client.cluster.as_admin, client.user, permission_of(client))
    eventually("a denial", lambda: client.write() == Outcome.DENIED, PATIENCE_S)


def deny(client, principal):
    client.cluster.flotilla("acl", "add", principal, "--deny", "--operation", "all", "--topic", client.queue,
                            "--prefixed")


def until_denied(client):
    eventually("a denial", lambda: client.write() == Outcome.DENIED, PATIENCE_S)


@rule()
def a_deny_binds_the_subject_of_a_certificate_in_any_spelling(client):
    create_acls(client.cluster.as_admin, [("*", replace(permission_of(client), principal_type="User"))])
    delete_acl(client.cluster.as_admin, client.user, permission_of(client))
    until_served(client.write)
    deny(client, f"User:CN={client.user.upper()}, O=corp")
    until_denied(client)


@rule()
def a_deny_binds_subgroups_and_parts_of_a_string(client):
    def member(groups):
        return replace(client, token=token_of(client, groups=groups))

    temps = f"/temps of {client.user}"
    create_acls(client.cluster.as_admin, [(client.user, replace(permission_of(client), principal_type="User"))])
    deny(client, f"Group:{temps}")
    for groups in ([f"{temps}/eu"], f"staff {temps}", f"staff,{temps}/eu"):
        until_denied(member(groups))
    for groups in ([f"{temps}2"], [f"staff,{temps}"], [temps[1:]]):  # its own Allow lifts a possible match
        until_served(member(groups).write)


@rule()
def a_part_of_a_string_gains_no_allow(client):
    until_served(replace(client, token=token_of(client, groups=client.user)).write)
    assert replace(client, token=token_of(client, groups=f"{client.user}, Europe")).write() == Outcome.DENIED


@rule()
def a_deny_binds_a_token_without_the_claim_unless_an_allow_names_its_user(client):
    lost = replace(client, token=client.cluster.provider.token(client.user))
    permission = replace(permission_of(client), principal_type="User")
    create_acls(client.cluster.as_admin, [("*", permission)])
    until_served(lost.write)
    deny(client, "Group:temps")
    until_denied(lost)
    until_served(client.write)
    create_acls(client.cluster.as_admin, [(client.user, permission)])
    until_served(lost.write)


@rule()
def logins_and_denials_are_audited_with_user_and_address(client):
    until_served(client.write)
    replace(client, password="wrong", token=client.token and token_of(client, groups=[0])).write()
    delete_acl(client.cluster.as_admin, client.user, permission_of(client))
    eventually("a denial", lambda: client.write() == Outcome.DENIED, PATIENCE_S)
    eventually("all three are audited", lambda: {"success", "failure", "denied"} <= {
        event["outcome"] for event in audit_events(client) if event.get("principal") == f"User:{client.user}"},
        PATIENCE_S)


# ---- revocation during a wait ----


def assert_wait_gets_nothing(client, wait, revoke):
    """`wait` returns the text of its response. The message must still be there for another worker."""
    cluster, owner = client.cluster, owner_of(client)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(wait)
        eventually("the request waits", lambda: waiting.done() or (
            any(event["outcome"] == "success" for event in audit_events(client)) if isinstance(client, Kafka)
            else cluster.metrics("broker1")["http_api_waiting_polls"] == 1), PATIENCE_S)
        revoke()
        until_served(owner.write, SECRET)
        assert SECRET not in waiting.result()
    eventually("the message is received", lambda: owner.read() and SECRET in owner.last_response, PATIENCE_S)
    cluster.wait_for_polls(0)


def assert_read_gets_nothing(client, revoke):
    assert_wait_gets_nothing(client, lambda: client.read() and client.last_response, revoke)


@rule(**NEVER_WAITS)
def a_deleted_user_gets_nothing_from_its_wait(client):
    assert_read_gets_nothing(client, lambda: client.cluster.flotilla("user", "delete", client.user))


@rule(**NEVER_WAITS)
def a_revoked_acl_applies_to_a_wait(client):
    assert_read_gets_nothing(client, lambda: delete_acl(client.cluster.as_admin, client.user, permission_of(client)))


@rule(**NEVER_WAITS, kafka="A connection has up to an hour for a rotation; see the unit tests of the gate.")
def a_changed_password_gets_nothing_from_its_wait(client):
    assert_read_gets_nothing(
        client, lambda: client.cluster.flotilla("user", "password", client.user, stdin="another long password\n"))


@rule(**NEVER_WAITS)
def a_denied_principal_gets_nothing_from_its_wait(client):
    def lock_out():
        config = client.cluster["broker1"].config
        lines = [line for line in config.read_text().splitlines() if not line.startswith("deny_principals")]
        config.write_text("\n".join([*lines, f"deny_principals: [User:{client.user}]\n"]))
        client.cluster.reload("broker1")
        eventually("it is denied", lambda: replace(client).write() == Outcome.UNAUTHENTICATED, PATIENCE_S)

    assert_read_gets_nothing(client, lock_out)


@rule(**NEVER_WAITS)
def an_expired_token_gets_nothing_from_its_wait(client):
    expiry = int(time.time()) + 3
    client.token = token_of(client, exp=expiry)

    def expire():
        logged_in = time.time()  # at the latest. A token that arrives late gets 30 s for the skew of clocks.
        end = expiry if logged_in < expiry else expiry + 30
        eventually("the token has expired", lambda: time.time() > end + 0.1, PATIENCE_S)

    assert_read_gets_nothing(client, expire)


@rule(**NEVER_WAITS, kafka="It has no access keys.", rest="It shares SQS's login, and has no client that signs.")
def a_deleted_key_gets_nothing_from_its_wait(client):
    cluster = client.cluster
    key = cluster.ask("user", "key", "create", client.user)
    sqs = sqs_client(http_api_of(cluster, tls=cluster.ssl_context()).url, key["access_key_id"],
                     key["secret_access_key"], cluster.ca, attempts=1)
    eventually("the key works", lambda: not error_of(sqs.list_queues), PATIENCE_S)
    assert_wait_gets_nothing(
        client, lambda: error_of(sqs.receive_message, QueueUrl=client.queue, WaitTimeSeconds=20) or SECRET,
        lambda: cluster.flotilla("user", "key", "delete", key["access_key_id"]))


# ---- quotas ----


def assert_throttled(client, setting, operation, node="broker1"):
    client.cluster.flotilla("quota", "set", "--for-user", client.user, setting)
    series = f'quota_throttled_total{{quota="{setting.partition("=")[0]}",principal="User:{client.user}"}}'
    eventually("the user is throttled", lambda: operation() and client.cluster.metrics(node)[series], PATIENCE_S)


@rule(registry=NO_RECORDS)
def producer_byte_rate(client):
    assert_throttled(client, "producer_byte_rate=1000", lambda: client.write("x" * 10500))


@rule(registry=NO_RECORDS)
def consumer_byte_rate(client):
    assert_throttled(client, "consumer_byte_rate=1000", lambda: owner_of(client).write("x" * 10500) and client.read())


@rule(registry="It counts the time of a broker's event loop, and the controllers serve the registry.")
def request_percentage(client):
    assert_throttled(client, "request_percentage=0.0001", client.write)


@rule(rest="It creates no topics.", registry="It creates no topics.")
def controller_mutation_rate(client):
    assert_throttled(client, "controller_mutation_rate=0.1", lambda: client.create(f"{client.queue}{next(NUMBERS)}"),
                     "controller1")


@rule(rest=SHARED_ADDRESS, sqs=SHARED_ADDRESS, registry=SHARED_ADDRESS, console=SHARED_ADDRESS)
def connection_creation_rate(client):
    def is_refused():
        with contextlib.suppress(OSError), client.open_tls():
            return False
        return True

    client.cluster.flotilla("quota", "set", "--ip", client.source, "connection_creation_rate=1")
    eventually("a connection is refused", is_refused, PATIENCE_S, pause=0)
    assert client.cluster.count_lines("broker1", f"over connection_creation_rate address={client.source}")


# ---- certificates ----


@rule()
def a_renewed_certificate_is_served_unless_it_has_lost_its_host(client):
    cluster, node = client.cluster, client.cluster[client.node]

    def serial_number():
        with client.open_tls() as connection:
            return connection.getpeercert()["serialNumber"]

    def renew(hosts, outcome):
        cluster.flotilla("cert", "issue", cluster.certs, "--renew", "--replace-hosts", f"--{node.role}", f"1={hosts}")
        cluster.reload(node.name, outcome)

    old = serial_number()
    try:
        renew("other.example", "certificate reload failed")
        eventually("it is reported", lambda: cluster.metrics(node.name)["http_reload_failed"] == 1, 30)
        assert serial_number() == old
    finally:
        renew(f"{HOST},localhost", "certificates loaded")
    eventually("the new certificate is served", lambda: serial_number() != old, PATIENCE_S)


# ---- limits ----


@rule()
def a_request_that_is_too_large_is_refused_before_it_is_sent(client):
    if isinstance(client, Http):
        with client.open_tls() as connection:
            connection.sendall(f"POST {client.write_path} HTTP/1.1\r\nHost: {HOST}\r\nExpect: 100-continue\r\n"
                               f"Content-Length: {100 << 20}\r\n\r\n".encode())
            status = connection.makefile("rb").readline().split()[1]
        assert status in ({b"422"} if isinstance(client, Registry) else {b"413", b"400"})
        return
    with client.cluster.wire("broker1", source=client.source) as connection:
        assert client.log_in(connection)
        connection.send_raw(struct.pack(">ihh", (100 << 20) + 1, 0, 9))
        with contextlib.suppress(ConnectionError):
            assert connection.socket.recv(1) == b""


@rule(kafka="A request has no such headers.")
def headers_are_served_up_to_their_limit_and_refused_beyond(client):
    for name in ("Cookie", "X-Session"):
        client.extra_headers = {name: "s=" + "a" * 44000}
        until_served(client.write)
        client.extra_headers = {name: "s=" + "a" * 49000}
        assert client.write() == Outcome.OTHER and "48 KiB" in client.last_response


@rule()
def a_listener_at_its_limit_is_reported_and_http_closes_the_longest_idle_connection(client):
    """Kafka's clients hold their connections for long, so that listener refuses the newest, as in Kafka."""
    cluster = client.cluster
    line = "too many are open" if isinstance(client, Kafka) else f"connections listener={client.listener} "
    lines, idle = cluster.count_lines(client.node, line), []
    with contextlib.ExitStack() as stack:
        def is_full_with_more():
            idle.extend(stack.enter_context(client.open_socket()) for _ in range(8))
            return cluster.count_lines(client.node, line) > lines

        eventually("the limit is logged", is_full_with_more, PATIENCE_S, pause=0.02)
        if isinstance(client, Http):
            until_served(client.write)
            assert idle[0].recv(1) == b""
    node = cluster[client.node]
    eventually("the problem is listed", lambda: any(
        problem["code"] == "listener_full" and problem["object"].startswith(f"{node.role}-1/")
        for problem in cluster.cluster_status()["problems"]), PATIENCE_S)


# These wait for a delay to pass, so the default tier tries only one entrance.
SLOW = {guesses_are_slowed_but_not_the_users_who_share_their_address, an_expired_token_gets_nothing_from_its_wait,
        penalized_logins_beyond_the_share_of_waiting_requests_are_refused_at_once,
        producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate,
        a_renewed_certificate_is_served_unless_it_has_lost_its_host, a_denied_principal_gets_nothing_from_its_wait,
        a_listener_at_its_limit_is_reported_and_http_closes_the_longest_idle_connection}
ONLY_WITH_GROUPS = {a_deny_binds_subgroups_and_parts_of_a_string, a_part_of_a_string_gains_no_allow,
                    a_deny_binds_a_token_without_the_claim_unless_an_allow_names_its_user}


@pytest.mark.parametrize(("check", "entrance"), [
    pytest.param(check, entrance, id=f"{check.__name__}-{name}",
                 marks=[pytest.mark.full] if check in SLOW and name != "sqs" else [])
    for check, reasons_against in RULES.items() for name, entrance in ENTRANCES.items()
    if name not in reasons_against and check not in ONLY_WITH_GROUPS])
def test_rule(cluster, check, entrance):
    check(new_client(cluster, entrance))


# Passwords and access keys carry no groups.
WITHOUT_TOKENS = {a_login_needs_the_password_of_an_existing_user, a_deleted_user_gets_nothing_from_its_wait,
                  guesses_are_slowed_but_not_the_users_who_share_their_address,
                  penalized_logins_beyond_the_share_of_waiting_requests_are_refused_at_once,
                  a_changed_password_gets_nothing_from_its_wait, a_deleted_key_gets_nothing_from_its_wait}


@pytest.mark.full
@pytest.mark.parametrize(("check", "entrance"), [
    pytest.param(check, entrance, id=f"{check.__name__}-{name}") for check, reasons_against in RULES.items()
    for name, entrance in ENTRANCES.items() if name not in reasons_against and check not in WITHOUT_TOKENS])
def test_rule_with_groups(cluster_with_groups, check, entrance):
    check(new_client(cluster_with_groups, entrance))
