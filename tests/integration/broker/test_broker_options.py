"""What a broker tells tools about itself: its options under Kafka's names, its features and its version."""

import re
import time

import pytest
from cluster import TestCluster, eventually
from txn_wire import RawProducer, find_coordinator
from wire import ROOT, Connection

INITIAL_DELAY_MS = 1000
OWN_SECTIONS = ("listeners.", "tls.", "oauth.", "mirror.", "remote.identity.", "http_api.")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = [
        "brokers:replica.lag.time.max.ms=2m",
        "brokers:max.connections.per.ip=77",
        "brokers:offsets.topic.num.partitions=1",
        f"brokers:group.initial.rebalance.delay.ms={INITIAL_DELAY_MS}",
    ]
    with TestCluster(tmp_path_factory.mktemp("options") / "cluster", 1, 1, settings) as started:
        yield started


def described(cluster):
    with Connection(cluster.bootstrap) as c:
        return c.ask("DescribeConfigs", 4, resources=[{"type": 4, "name": "1", "keys": None}])["results"][0]["configs"]


def test_every_option_with_a_kafka_name_is_described_once(cluster):
    page = (ROOT / "common/config/option.c").read_text()
    rows = re.findall(r'^    \{ "([a-z_.*]+)",(.*?)\.help =', page, re.MULTILINE | re.DOTALL)
    of_broker = {key for key, row in rows if "OF_BROKER" in row or "OF_BOTH" in row}
    expected = {key for key in of_broker if "." in key and not key.startswith(OWN_SECTIONS)}
    expected.remove("remote.proxy")  # Its URL may hold a password.
    expected.add("authorization")  # The cluster stores it.
    assert "transaction.max.timeout.ms" in expected

    names = [config["name"] for config in described(cluster)]
    assert len(names) == len(set(names))
    assert of_broker & set(names) == expected


def test_values_are_in_the_form_that_kafka_uses(cluster):
    values = {config["name"]: config["value"] for config in described(cluster)}
    assert values["replica.lag.time.max.ms"] == "120000"
    assert values["max.connections.per.ip"] == "77"
    assert values["auto.create.topics.enable"] == "true"
    assert values["errors.deadletterqueue.topic.name.prefix"] == ""


@pytest.mark.parametrize(("node", "listener"), [("broker1", "kafka"), ("controller1", "control")])
def test_api_versions_reports_the_features(cluster, node, listener):
    with Connection(cluster[node].address(listener)) as c:
        answer = c.ask("ApiVersions", 4, client_software_name="test", client_software_version="1")
    supported = {f["name"]: f["version_max"] for f in answer["supported_features"]}
    assert {f["name"]: f["version_max_level"] for f in answer["finalized_features"]} == supported
    assert supported.keys() == {
        f"{name}.version" for name in ("flotilla", "metadata", "share", "streams", "transaction")
    }


def test_tools_find_a_recent_kafka(cluster):
    """franz-go stops at the first release that has an API which is not listed. Kafbat UI reads the setting."""
    between_kafka_nodes = {4, 5, 6, 7, 52, 53, 54, 56, 58, 59, 62, 63, 67}
    with Connection(cluster.bootstrap) as c:
        listed = {api["key"] for api in c.ask("ApiVersions", 0)["api_keys"]}
    assert listed >= set(range(70)) - between_kafka_nodes
    assert {c["name"]: c["value"] for c in described(cluster)}["inter.broker.protocol.version"] == "4.4"


@pytest.mark.parametrize("version", [4, 5])
def test_a_producer_enrols_with_a_batched_version_of_add_partitions_to_txn(cluster, version):
    """@platformatic/kafka uses the newest version that is listed."""
    name = f"batched-{version}"
    cluster.flotilla("topic", "create", name, "--partitions", 1, "--wait")
    zombie, producer = (RawProducer(find_coordinator(cluster.bootstrap, name), name) for _ in range(2))
    assert (zombie.init(), producer.init()) == (0, 0)
    assert zombie.add_partition(name, version=version) == 90
    assert producer.add_partition(name, version=version) == 0
    assert (producer.produce(name, b"enrolled", version=9), producer.end(True, version=3)) == (0, 0)
    eventually("the record is committed",
               lambda: cluster.flotilla("consume", name, "--isolation", "committed").split() == ["enrolled"])


def test_the_versions_of_add_partitions_to_txn_for_brokers_are_listed_but_verify_nothing(cluster):
    """Without them, franz-go takes the broker for Kafka 3.5."""
    transaction = {"transactional_id": "t", "verify_only": True, "topics": [{"name": "t", "partitions": [0]}]}
    with Connection(cluster.bootstrap) as c:
        assert {api["key"]: api["version_max"] for api in c.ask("ApiVersions", 0)["api_keys"]}[24] == 5
        for version in (4, 5):
            for transactions in [transaction], [], [transaction | {"verify_only": False}] * 2:
                assert c.ask("AddPartitionsToTxn", version, transactions=transactions)["error_code"] == 31


def test_a_new_group_waits_for_the_initial_rebalance_delay(cluster):
    fields = {"group_id": "g", "session_timeout_ms": 30000, "rebalance_timeout_ms": 30000}
    protocols = [{"name": "range", "metadata": b""}]
    with Connection(find_coordinator(cluster.bootstrap, "g", key_type=0)) as c:

        def seconds_to_join():
            started = time.monotonic()
            joined = c.ask("JoinGroup", 3, protocol_type="consumer", protocols=protocols, **fields)
            return joined["error_code"] == 0 and time.monotonic() - started

        assert eventually("the member has joined", seconds_to_join) >= 0.9 * INITIAL_DELAY_MS / 1000
