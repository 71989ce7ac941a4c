"""ACLs on real processes: the matrix of all APIs (access/acl_matrix.py), and what a single request cannot show."""

import contextlib
import json
import re
import signal
from dataclasses import dataclass

import api_tables
import pytest
from access import acl_cases as cases
from access import acl_matrix
from access.acl_cases import CASES, codes, succeed
from access.acl_client import OPERATIONS, Acl, create_acls, create_users, delete_acl, log_in
from cluster import HOST, ClusterError, TestCluster, eventually, free_ports
from servers.identity_provider import AUDIENCE, ISSUER, IdentityProvider
from streams_wire import Member, partition_count, settle, subtopology
from wire import APIS, Closed, Connection, recent_batch, request_header

SASL_APIS = {"SaslHandshake", "SaslAuthenticate"}  # every login of the matrix sends them without a permission
CASE_APIS = {case.api for case in CASES}


class SecuredCluster(TestCluster):
    """One controller, and one broker with an anonymous and a SCRAM listener. User:root is a super user."""

    def __init__(self, folder, *settings):
        port = free_ports()
        self.sasl = f"{HOST}:{port + 150}"
        super().__init__(
            folder / "cluster",
            1,
            1,
            port=port,
            settings=[
                "brokers:listeners.sasl.kind=kafka",
                f"brokers:listeners.sasl.bind={self.sasl}",
                "brokers:listeners.sasl.authentication=SCRAM-SHA-256",
                "brokers:super_users=User:root",
                "brokers:auto.create.topics.enable=true",
                "brokers:offsets.topic.num.partitions=1",
                "brokers:transaction.state.log.num.partitions=1",
                f"brokers:group.consumer.session.timeout.ms={cases.LONG_MS}",
                f"broker1:audit_file={folder / 'broker1.audit'}",
                f"controller1:audit_file={folder / 'controller1.audit'}",
                *settings,
            ],
        )
        self.anonymous, self.controller = self["broker1"].address("kafka"), self["controller1"].address("control")

    def add_users(self, *users):
        """Works while the controller does not authenticate."""
        with Connection(self.controller) as connection:
            create_users(connection, users)

    def secure_controller(self, mechanisms="SCRAM-SHA-256"):
        self.settings += [f"controllers:authentication={mechanisms}", "controllers:super_users=User:root"]
        self["controller1"].stop()
        self["controller1"].start()
        self["controller1"].wait_ready()

    def audit(self, node, **wanted):
        lines = (self.folder.parent / f"{node}.audit").read_text().split("\n")[:-1]
        return [event for event in map(json.loads, lines) if wanted.items() <= event.items()]


@dataclass
class Secured:
    cluster: SecuredCluster
    admin: Connection
    matrix: acl_matrix.Matrix

    def user(self, name, *acls, source=None):
        create_users(self.admin, [name])
        create_acls(self.admin, [(name, acl) for acl in acls])
        return log_in(self.cluster.sasl, name, source)


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    with SecuredCluster(tmp_path_factory.mktemp("authorization")) as cluster:
        cluster.add_users("root")
        cluster.secure_controller()
        with log_in(cluster.sasl, "root") as admin:
            yield Secured(cluster, admin, acl_matrix.Matrix(admin))


def assert_no_violations(results):
    found = acl_matrix.violations(results)
    assert not found, "\n".join(found)


def cases_of(program):
    served = {row.api for row in api_tables.rows(program) if row.is_for_clients}
    return [case for case in CASES if case.api in served]


@pytest.fixture(scope="module")
def broker_results(secured):
    chosen = [case for case in cases_of("broker") if APIS[case.api].key < api_tables.FIRST_CONTROL_KEY]
    return secured.matrix.run(chosen, secured.cluster.sasl, secured.cluster.anonymous)


# ---- the matrix ----


@pytest.mark.parametrize("program", api_tables.SOURCES)
def test_every_api_row_has_a_case_that_agrees_with_its_rule(program):
    for row in api_tables.rows(program):
        if not row.is_for_clients or row.api in SASL_APIS:
            continue
        assert row.api in CASE_APIS, f"add a case for {row.api} to tests/lib/access/acl_cases.py"
        tested = {
            word for case in CASES if case.api == row.api for n in case.needs for word in (n.operation, n.resource)
        }
        named = set(re.findall(r"\w+", row.rule)) & {*cases.ERRORS, *OPERATIONS}
        assert named == tested, f"the rule of {row.api} and its cases name different permissions"


def test_permissions_page_is_current():
    assert api_tables.PAGE.read_text() == api_tables.current_page(), "run tests/lib/api_tables.py"


def test_broker_requires_exactly_the_declared_permissions(secured, broker_results):
    assert_no_violations(broker_results)
    assert {APIS[api].key for api in {r.case.api for r in broker_results} | SASL_APIS} == secured.matrix.served


def test_broker_requires_the_declared_permissions_for_control_apis(secured):
    chosen = [case for case in cases_of("broker") if APIS[case.api].key >= api_tables.FIRST_CONTROL_KEY]
    assert_no_violations(secured.matrix.run(chosen, secured.cluster.sasl, secured.cluster.anonymous))


def test_broker_answers_like_kafka(broker_results):
    comparable = [r for r in broker_results if r.case.is_like_kafka]
    ours, kafkas = acl_matrix.answers_of(comparable), acl_matrix.read_answers()
    for role in ("denied-Read:Topic", "without-Read:Topic"):  # Kafka reveals the id of the forbidden topic
        kafkas["AlterShareGroupOffsets", role, 0] = "errors=29"
    assert not ours.keys() - kafkas.keys(), "record Kafka's answers with tests/clients/acl_answers.py"
    assert {key: (answer, kafkas[key]) for key, answer in ours.items() if answer != kafkas[key]} == {}


def test_controller_requires_exactly_the_declared_permissions(secured):
    # A controller describes only the settings of topics.
    chosen = [case for case in cases_of("controller") if case.api != "DescribeConfigs" or not case.variant]
    assert_no_violations(secured.matrix.run(chosen, secured.cluster.controller, None))


@pytest.mark.ci
def test_every_permission_can_be_given_to_a_group(tmp_path):
    def log_in_as_member(address, user):
        token = provider.token(user, groups=["everyone", user, "~last"])
        connection = Connection(address, 120)
        connection.ask("SaslHandshake", 1, mechanism="OAUTHBEARER")
        succeed(connection, "SaslAuthenticate", 2, auth_bytes=f"n,,\1auth=Bearer {token}\1\1".encode())
        return connection

    cluster = SecuredCluster(tmp_path, "brokers:listeners.sasl.authentication=SCRAM-SHA-256,OAUTHBEARER")
    with IdentityProvider(tmp_path) as provider:
        (cluster.folder / "common.yaml").write_text(
            f"oauth: {{jwks: '{provider.url}/keys', jwks_ca: {provider.ca}, issuer: '{ISSUER}', audience: {AUDIENCE}, "
            "groups_claim: groups}\n")
        with cluster:
            cluster.add_users("root")
            cluster.secure_controller("SCRAM-SHA-256,OAUTHBEARER")
            with log_in(cluster.sasl, "root") as admin:
                matrix = acl_matrix.Matrix(admin, "Group", log_in_as_member)
                for is_kafkas in (True, False):
                    chosen = [case for case in cases_of("broker")
                              if (APIS[case.api].key < api_tables.FIRST_CONTROL_KEY) == is_kafkas]
                    assert_no_violations(matrix.run(chosen, cluster.sasl, cluster.anonymous))
                chosen = [case for case in cases_of("controller") if case.api != "DescribeConfigs" or not case.variant]
                assert_no_violations(matrix.run(chosen, cluster.controller, None))


def test_audit_log_names_the_client_of_every_denial_and_change(secured, broker_results):
    def audited(**wanted):
        events = [e for node in ("broker1", "controller1") for e in secured.cluster.audit(node, address=HOST, **wanted)]
        return {(e["api"], e["principal"].removeprefix("User:")) for e in events}

    users = [r for r in broker_results if r.role.name != acl_matrix.ANONYMOUS and r.case.variant != "settings"]
    denials = {(r.case.api, r.role.user) for r in users if r.outcome.errors}
    administrative = re.compile(r"(Create|Delete|Alter|IncrementalAlter).*|OffsetDelete")
    changes = {
        (r.case.api, r.role.user)
        for r in users
        if r.role.name == acl_matrix.ALLOWED and r.case.changes and administrative.fullmatch(r.case.api)
    }
    with contextlib.suppress(ClusterError):  # the assertions below say what is missing
        eventually(
            "the audit log is written",
            lambda: changes <= audited(event="change") and denials <= audited(outcome="denied"),
        )
    assert denials - audited(event="authorization", outcome="denied") == set()
    assert changes - audited(event="change", outcome="success") == set()
    denial = secured.cluster.audit("broker1", api="DeleteRecords", outcome="denied", operation="Delete")
    assert any(re.fullmatch(r"Deny User:\S+ Delete on Topic prefixed:app- from \*", e.get("rule", "")) for e in denial)
    series = 'authorization_denials_total{resource_type="Group",mode="enforce"}'
    eventually("denials are counted", lambda: secured.cluster.metrics("broker1")[series] > 0)


@pytest.mark.parametrize("program", api_tables.SOURCES)
def test_apis_of_nodes_reject_even_a_super_user(secured, program):
    cluster = secured.cluster
    node = f"{program}1"
    control = cluster[node].address("control")
    apis = {row.api for row in api_tables.rows(program) if not row.is_for_clients} - {"Hello"}
    for api in apis:
        with log_in(control, "root") if program == "controller" else Connection(control) as connection:
            connection.send(request_header(APIS[api], APIS[api].versions.lo, 1))
            with contextlib.suppress(Closed):
                connection.receive()

    def are_refused():
        metrics = cluster.metrics(node)
        return all(metrics[f'requests_refused_total{{api="{api}"}}'] > 0 for api in apis)

    eventually(f"{node} has refused {sorted(apis)}", are_refused)


def test_listeners_with_authentication_serve_nothing_else_before_it(secured):
    cluster, matrix = secured.cluster, secured.matrix
    assert matrix.served_before_login(cases_of("broker"), cluster.sasl) == {"ApiVersions"}
    # Without TLS, controllers need ControllerDiscover to find each other.
    assert matrix.served_before_login(cases_of("controller"), cluster.controller) == {
        "ApiVersions",
        "ControllerDiscover",
    }


# ---- more than one request ----


def test_forwarded_request_is_authorized_by_the_address_of_the_client(secured):
    elsewhere = "127.0.0.2"
    request = cases.creation("hosts", validate_only=True)
    with secured.user("roaming", Acl("Allow", "Create", "Topic", "hosts", host=elsewhere), source=elsewhere) as there:
        assert there.ask("CreateTopics", 7, **request)["topics"][0]["error_code"] == 0
    with log_in(secured.cluster.sasl, "roaming") as here:
        assert here.ask("CreateTopics", 7, **request)["topics"][0]["error_code"] == 29


def test_one_request_is_denied_only_for_its_forbidden_topics(secured):
    succeed(secured.admin, "CreateTopics", 7, **cases.creation("mixed"))
    topics = [
        {"name": name, "partitions": [{"index": 0, "records": recent_batch()}]} for name in (cases.THE_TOPIC, "mixed")
    ]
    with secured.user("mixer", Acl("Allow", "Write", "Topic", "mixed")) as user:

        def errors():
            response = user.ask("Produce", 9, acks=-1, timeout_ms=60000, topics=topics)
            return [topic["partitions"][0]["error_code"] for topic in response["topics"]]

        eventually("only the allowed topic takes its record", lambda: errors() == [29, 0])


def test_fetch_session_serves_neither_another_user_nor_a_revoked_topic(secured):
    read = Acl("Allow", "Read", "Topic", cases.THE_TOPIC)
    wanted = [{"name": cases.THE_TOPIC, "partitions": [{"fetch_offset": 10, "max_bytes": 1000}]}]
    with secured.user("reader", read) as reader, secured.user("thief", read) as thief:
        session = succeed(reader, "Fetch", 12, session_epoch=0, topics=wanted)["session_id"]
        assert thief.ask("Fetch", 12, session_id=session, session_epoch=1)["error_code"] == 70
        assert codes(reader.ask("Fetch", 12, session_id=session, session_epoch=1)) == set()
        delete_acl(secured.admin, "reader", read)
        assert codes(reader.ask("Fetch", 12, session_id=session, session_epoch=2)) == {29}


def test_group_apis_reveal_no_hidden_topic(secured):
    """KAFKA-18813"""
    ids = {
        name: succeed(secured.admin, "CreateTopics", 7, **cases.creation(name))["topics"][0]["topic_id"]
        for name in ("log-public", "log-secret")
    }
    acls = Acl("Allow", "Read", "Group", "logs"), Acl("Allow", "Read", "Topic", "log-public")
    with secured.user("tailer", *acls) as user:
        joining = cases.subscription("logs", subscribed_topic_regex="log-.*")
        assigned = eventually(
            "an assignment",
            lambda: succeed(user, "ConsumerGroupHeartbeat", 1, **joining)["assignment"]["topic_partitions"],
        )
        assert [topic["topic_id"] for topic in assigned] == [ids["log-public"]]
        other = {**cases.subscription("logs", subscribed_topic_names=["secret-to-be"]), "member_id": "o" * 22}
        succeed(secured.admin, "ConsumerGroupHeartbeat", 1, **other)
        described = succeed(user, "ConsumerGroupDescribe", 1, group_ids=["logs"])
        assert len(described["groups"][0]["members"]) == 2
        assert "secret" not in repr(described)


def test_metadata_from_a_controller_omits_settings_without_describe_configs(secured):
    request = cases.creation("tuned")
    request["topics"][0]["configs"] = [{"name": "retention.ms", "value": "123456789"}]
    succeed(secured.admin, "CreateTopics", 7, **request)
    secured.user("viewer", Acl("Allow", "Describe", "Topic", "tuned")).socket.close()
    for user, sees_settings in (("root", True), ("viewer", False)):
        with log_in(secured.cluster.controller, user) as connection:
            image = succeed(connection, "GetTopicMetadata", 0, topics=["tuned"])["image"]
            assert [bool(topic["configs"]) for topic in image["topics"]] == [sees_settings]


def test_broker_describes_the_security_protocol_of_each_listener(secured):
    settings = succeed(secured.admin, "DescribeConfigs", 1, **cases.configs(cases.BROKER_CONFIG, "1"))["results"][0][
        "configs"
    ]
    protocols = next(s["value"] for s in settings if s["name"] == "listener.security.protocol.map")
    assert set(protocols.split(",")) == {"KAFKA:PLAINTEXT", "CONTROL:PLAINTEXT", "SASL:SASL_PLAINTEXT"}


# ---- modes ----


def test_enforcing_broker_protects_a_controller_without_authorization(tmp_path):
    with SecuredCluster(tmp_path) as cluster:
        cluster.add_users("root", "alice")
        with log_in(cluster.sasl, "root") as root, log_in(cluster.sasl, "alice") as alice:
            grant = Acl("Allow", "Describe", "Group", "g")
            assert codes(alice.ask("CreateAcls", 3, creations=[grant.binding("alice")])) == {31}
            create_acls(root, [("alice", grant)])
            succeed(alice, "FindCoordinator", 3, key="g")
        # Alice may not create topics, so the broker created __consumer_offsets as itself.
        eventually(
            "the creation is audited",
            lambda: cluster.audit("controller1", resource="__consumer_offsets", principal="Node:broker/1"),
        )


def test_audit_mode_allows_and_reports_until_a_reload_enforces(tmp_path):
    with SecuredCluster(tmp_path, "brokers:listeners.sasl.authentication=") as cluster:
        broker = cluster["broker1"]
        configuration = broker.config.read_text()

        def reload_with(mode):
            broker.config.write_text(f"{configuration}authorization: {mode}\n")
            broker.signal(signal.SIGHUP)
            eventually(f"mode {mode}", lambda: cluster.metrics("broker1")[f'authorization_mode{{mode="{mode}"}}'])

        with Connection(cluster.anonymous) as client:
            reload_with("audit")
            succeed(client, "CreateTopics", 7, **cases.creation("t"))
            eventually("the topic is listed", lambda: succeed(client, "Metadata", 1, topics=None)["topics"])
            succeed(client, "Metadata", 1, topics=[{"name": "t"}])
            for node, operation in (("controller1", "Create"), ("broker1", "Describe")):
                eventually(
                    f"{node} reports the missing {operation}",
                    lambda n=node, o=operation: cluster.audit(n, outcome="would_deny", operation=o, resource="t"),
                )
            cluster.wait_line(
                "broker1", r'access allowed only by audit mode principal="User:ANONYMOUS" .*resource="t".*'
            )
            reload_with("enforce")
            assert codes(client.ask("Metadata", 1, topics=[{"name": "t"}])) == {29}


def test_internal_topics_of_a_streams_group_are_created_as_its_member_and_all_or_none(secured):
    acls = [
        Acl("Allow", "Read", "Group", "job"),
        Acl("Allow", "Describe", "Topic", "*"),
        Acl("Allow", "Create", "Topic", "job-1"),
    ]
    with secured.user("streamer", *acls) as client:
        member = Member(client, "job", "a", [subtopology("0", cases.THE_TOPIC, logs=["job-1", "job-2"])])
        member.await_status(3, "User:streamer lacks the permission Create on topic job-2")
        assert partition_count(client, "job-1") == 0
        create_acls(secured.admin, [("streamer", Acl("Allow", "Create", "Topic", "job-2"))])
        settle(member)
        member.beat(member_epoch=-1)
    eventually(
        "it is audited", lambda: secured.cluster.audit("controller1", principal="User:streamer", resource="job-2")
    )
