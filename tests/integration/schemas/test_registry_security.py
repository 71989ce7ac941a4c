"""Logins, ACLs and the audit log of the built-in schema registry."""

import json
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from cluster import HOST, TestCluster, build_bin, eventually
from servers.builtin_registry import Registry, record, reference, registry_of, with_registry
from servers.identity_provider import IdentityProvider, OAuthCluster

PASSWORD = "pass:word-of-the-test"
INT = {"schema": '"int"'}
User = Callable[..., Registry]


@pytest.fixture(scope="module")
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[IdentityProvider]:
    with IdentityProvider(tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, provider: IdentityProvider) -> Iterator[TestCluster]:
    made = OAuthCluster(tmp_path_factory.mktemp("secure") / "cluster", provider)
    node = made["controller1"]
    lines = node.security_configuration() + made.extra_lines
    lines += "http_tls: true\nauthentication: [mtls, OAUTHBEARER]\ndeny_principals: [User:banned]\n"
    node.security_configuration = lambda: lines
    node.not_ready = lambda: None  # That probe does not speak HTTPS, and the broker's shows the same.
    with with_registry(made):
        yield made


@pytest.fixture
def anonymous(cluster: OAuthCluster) -> Registry:
    return registry_of(cluster, tls=cluster.ssl_context())


def allow(cluster: TestCluster, name: str, operation: str, topic: str) -> None:
    cluster.flotilla(
        "acl", "add", name, "--operation", operation.lower().replace("configs", "-configs"), "--topic", topic
    )


@pytest.fixture
def user(cluster: TestCluster, anonymous: Registry, provider: IdentityProvider) -> User:
    """Logs in with a token. Each keyword allows an operation on a topic. "client" is a super user."""

    def log_in(name: str, **topics: str) -> Registry:
        for operation, topic in topics.items():
            allow(cluster, name, operation, topic)
        return anonymous.with_header("Authorization", f"Bearer {provider.token(name)}")

    return log_in


def test_a_request_needs_valid_credentials(cluster: TestCluster, anonymous: Registry, user: User) -> None:
    cluster.flotilla("user", "create", "ann", stdin=PASSWORD)
    ann = anonymous.as_user("ann", PASSWORD)
    assert ann.get("/subjects") == user("tom").get("/subjects") == []
    malformed = [anonymous.with_header("Authorization", value) for value in ("Basic !", "Bearer x.y.z")]
    for stranger in (anonymous, anonymous.as_user("ann", "wrong"), user("banned"), *malformed):
        assert stranger.error("GET", "/schemas/types") == 401
    cluster.flotilla("user", "delete", "ann")
    assert ann.error("GET", "/subjects") == 401


def test_each_route_needs_its_operation_on_the_subjects_topic(user: User) -> None:
    subject = "my-orders-com.example.Order"
    user("client").register(subject, '"int"')
    users = {
        name: user(name, **{name: "my-orders"}) for name in ("Describe", "Read", "Write", "AlterConfigs", "Delete")
    }
    reads = ["versions", "versions/1", "versions/latest/schema", "versions/1/referencedby"]
    routes = [
        *(("Read Write", "GET", f"/subjects/{subject}/{path}", None) for path in reads),
        *(("Read Write", "GET", f"/{kind}/{subject}?defaultToGlobal=true", None) for kind in ("config", "mode")),
        ("Read Write", "POST", f"/subjects/{subject}", INT),
        ("Read Write", "POST", f"/compatibility/subjects/{subject}/versions", INT),
        ("Write", "POST", f"/subjects/{subject}/versions", {"schema": '"long"'}),
        ("AlterConfigs", "PUT", f"/config/{subject}", {"compatibility": "NONE"}),
        ("AlterConfigs", "PUT", f"/mode/{subject}", {"mode": "READWRITE"}),
        *(("AlterConfigs", "DELETE", f"/{kind}/{subject}", None) for kind in ("config", "mode")),
        ("", "PUT", f"/mode/{subject}?force=true", {"mode": "IMPORT"}),
        ("", "POST", f"/subjects/{subject}/versions", {**INT, "id": 9}),
        ("", "PUT", "/config", {"compatibility": "NONE"}),
        ("", "PUT", "/mode", {"mode": "READONLY"}),
        ("", "GET", "/subjects/absent-value/versions/1", None),
        ("Delete", "DELETE", f"/subjects/{subject}/versions/1", None),
        ("Delete", "DELETE", f"/subjects/{subject}", None),
    ]
    for allowed, *request in routes:
        statuses = {name: registry.request(*request)[0] for name, registry in users.items()}
        assert statuses == {name: 200 if name in allowed else 403 for name in users}, request


def test_a_user_sees_its_subjects_and_what_they_refer_to_and_nothing_else(user: User) -> None:
    root, shop = user("client"), user("shop", Write="shop")
    money = root.register("money", record("Money"))
    newer = root.register("money", record("Money", "secret"))
    root.register("price", record("Price", it="Money"), references=[reference("Money", "money")])
    item = {"schema": record("Item", it="Price"), "references": [reference("Price", "price")]}
    assert shop.error("POST", "/subjects/shop-value/versions", item) == 40301
    own = root.register("shop-value", **item)
    assert root.register("hidden-value", **item) == shop.register("shop-value", **item) == own

    assert shop.get(f"/schemas/ids/{money}")["schema"] == shop.get("/subjects/money/versions/1")["schema"]
    assert (
        shop.error("GET", "/subjects/money/versions/2") == shop.error("GET", "/subjects/money/versions/latest") == 40301
    )
    hidden = [f"ids/{newer}{part}" for part in ("", "/schema", "/subjects", "/versions")]
    for path in (*hidden, "guids/" + root.get(f"/schemas/ids/{newer}")["guid"]):
        assert shop.request("GET", f"/schemas/{path}") == shop.request("GET", "/schemas/ids/999999")
    assert shop.get("/subjects") == shop.get(f"/schemas/ids/{own}/subjects") == ["shop-value"]
    assert len(shop.get("/schemas")) == len(shop.get(f"/schemas/ids/{own}/versions")) == 1
    assert [registry.get("/flotilla/next-id")["hasHiddenSubjects"] for registry in (shop, root)] == [True, False]


def test_a_producer_finds_the_imports_of_its_schema_and_nothing_newer(cluster: TestCluster, user: User) -> None:
    root, till, path = user("client"), user("till", Write="till"), "/subjects/shop%2Fcoin.proto"
    used, newer, unknown = (
        {"schema": f'syntax = "proto3"; message Coin {{ int32 a = {n}; }}', "schemaType": "PROTOBUF"} for n in (1, 2, 3)
    )
    coin = root.register("shop/coin.proto", **used)
    root.register("shop/coin.proto", **newer)
    imports = [reference("coin.proto", "shop/coin.proto")]
    root.register("till-value", 'import "coin.proto"; message Sale {}', schemaType="PROTOBUF", references=imports)

    assert till.get(f"{path}/versions/latest")["id"] == coin
    for route in (path, f"{path}/versions"):
        assert till.ok("POST", route, used)["id"] == coin
        assert till.error("POST", route, newer) == user("stranger").error("POST", route, used) == 40301
        assert till.request("POST", route, newer) == till.request("POST", route, unknown)
    allow(cluster, "till", "Read", "shop/coin.proto")
    assert till.get(f"{path}/versions/latest")["version"] == 2


def test_an_acl_can_name_any_existing_subject(cluster: TestCluster, user: User) -> None:
    user("client").register("Sample Order", '"int"')
    assert user("sampler", Read="Sample Order").get("/subjects") == ["Sample Order"]
    assert [acl.get("problem") for acl in cluster.ask("acl", "list", "sampler")] == [None]
    deny = ("acl", "add", "unsampled", "--deny", "--operation", "read", "--force", "--topic")
    cluster.flotilla(*deny, "Sample Order")
    assert "would never match" in cluster.run(*deny, "Sample Ord").stderr


@pytest.mark.parametrize(("subject", "wrong", "right"), [
    ("Large Order", "Large Ord", "Large Order"), ("sales-Big Order", "sales-Big Order", "sales"),
    ("lib/my-big-money.proto", "lib/my-big-money.proto", "lib/my-big"),
])
def test_an_acl_that_misses_its_subject_is_refused(cluster, user, subject, wrong, right) -> None:
    user("client").register(subject, '"int"')
    assert "would never match" in cluster.run("acl", "add", "typist", "--operation", "read", "--topic", wrong).stderr
    assert subject in user("typist", Read=right).get("/subjects")


def test_restricted_registration_leaves_new_versions_to_the_pipeline(cluster: TestCluster, user: User) -> None:
    app, pipeline = user("app", Write="ledger"), user("pipeline", AlterConfigs="ledger", Read="ledger")
    restrict = ("schema", "config", "--global", "--restrict-registration")
    assert cluster.ask(*restrict, "true")["restrict_registration"]
    try:
        user("client").ok("DELETE", "/config")
        assert app.error("POST", "/subjects/ledger-value/versions", INT) == 40301
        assert pipeline.error("PUT", "/config", {"restrictRegistration": False}) == 40301
        assert pipeline.register("ledger-value", '"int"') == app.register("ledger-value", '{"type": "int"}')
    finally:
        cluster.flotilla(*restrict, "false")
    assert app.register("ledger-value", '"long"')


def test_an_alias_gives_only_the_reading_that_the_owner_of_its_target_grants(user: User) -> None:
    root, team = user("client"), user("team", All="team")
    schema_id = root.register("vault-value", record("Vault"))
    assert team.error("PUT", "/config/team-value", {"alias": "vault-value"}) == 40301
    root.ok("PUT", "/config/team-value", {"alias": "vault-value"})
    assert team.register("team-value", team.get(f"/schemas/ids/{schema_id}")["schema"]) == schema_id
    assert team.error("POST", "/subjects/team-value/versions", {"schema": record("Vault", "more")}) == 40301


def test_changes_and_denials_are_audited(cluster: TestCluster, user: User) -> None:
    clerk = user("clerk", Write="books")
    schema_id = clerk.register("books-value", record("Book"))
    assert clerk.error("DELETE", "/subjects/books-value") == 40301

    def events() -> set[tuple[str, ...]]:
        lines = map(json.loads, (cluster["controller1"].folder / "audit.log").read_text().splitlines())
        return {(e["outcome"], e.get("resource"), e.get("detail")) for e in lines if e.get("principal") == "User:clerk"}

    expected = {("success", "books-value", f"register version=1 id={schema_id}"), ("denied", "books", None)}
    eventually("the audit log has both", lambda: expected <= events())


def test_every_controller_applies_the_acls_that_only_the_brokers_enforce(tmp_path: Path) -> None:
    with with_registry(TestCluster(tmp_path / "cluster", 3, 1, ["broker:authorization=enforce"])) as open_cluster:
        registries = [registry_of(open_cluster, n) for n in (1, 2, 3)]
        eventually("the broker has reported", lambda: registries[0].error("GET", "/config/orders-value") == 40301)
        open_cluster.flotilla("user", "create", "ann", stdin=PASSWORD)
        allow(open_cluster, "ann", "Write", "orders")
        for registry in registries:
            ann = registry.as_user("ann", PASSWORD)
            eventually(
                "the user is known", lambda ann=ann: ann.request("POST", "/subjects/orders/versions", INT)[0] == 200
            )
        for registry in registries:
            assert registry.error("GET", "/schemas/ids/1") == 40403


def test_a_user_that_a_broker_locks_out_cannot_look_up_ids(tmp_path: Path) -> None:
    with with_registry(TestCluster(tmp_path / "cluster", 1, 2, ["broker1:deny_principals=User:ann"])) as open_cluster:
        anyone = registry_of(open_cluster)
        ann = anyone.as_user("ann", PASSWORD)
        open_cluster.flotilla("user", "create", "ann", stdin=PASSWORD)
        eventually("the broker has reported", lambda: ann.request("GET", "/subjects")[0] == 403)
        assert ann.error("GET", f"/schemas/ids/{anyone.register('orders-value', record('Order'))}") == 40301


@pytest.mark.full
def test_a_controller_that_starts_without_a_quorum_applies_the_acls(tmp_path: Path) -> None:
    with with_registry(TestCluster(tmp_path / "cluster", 3, 1, ["broker:authorization=enforce"])) as open_cluster:
        open_cluster.flotilla("user", "create", "ann", stdin=PASSWORD)
        allow(open_cluster, "ann", "Write", "orders")
        leader = open_cluster.leading_controller()
        stranger = registry_of(open_cluster, leader.number)
        ann = stranger.as_user("ann", PASSWORD)
        eventually("the user is known", lambda: ann.request("POST", "/subjects/orders/versions", INT)[0] == 200)
        for node in open_cluster.controllers():
            node.stop()
        leader.start()
        eventually("the controller serves its copy", lambda: ann.request("GET", "/schemas/ids/1")[0] == 200)
        assert stranger.get("/schemas") == []
        for target in ("/schemas/ids/1", "/subjects/orders/versions"):
            assert stranger.error("GET", target) == 50004


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ("schema_registry.listen: 0.0.0.0:8081", "set http_tls and authentication"),
        ("schema_registry.listen: 0.0.0.0:8081\ninsecure: true\nauthentication: [SCRAM-SHA-256]", "needs http_tls"),
        (f"schema_registry: {{listen: '{HOST}:8081', url: 'http://{HOST}:8082'}}", "cannot be combined"),
        (f"schema_registry.listen: {HOST}:8081\nhttp: {HOST}:8081", "is already used by http"),
    ],
    ids=["exposed", "cleartext passwords", "two registries", "one port"],
)
def test_an_unsafe_or_contradictory_address_is_refused(tmp_path: Path, lines: str, words: str) -> None:
    (tmp_path / "controller.yaml").write_text(lines + "\n")
    command = [build_bin() / "flotilla-controller", "--config", "controller.yaml", "--check-config"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 2 and words in done.stderr
