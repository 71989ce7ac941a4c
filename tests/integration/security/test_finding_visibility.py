"""Which findings about groups the status shows, and to whom."""

import pytest
from cluster import eventually
from servers.secure_cluster import SecureCluster

HIDDEN = ["payroll", "CORP\\xavier", "long" * 70]  # messages escape the second id, and cut the third


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("visibility") / "cluster"
    with SecureCluster(folder, settings=["broker:offsets.topic.num.partitions=1"]) as c:
        c.flotilla("acl", "add", "intern", "--operation", "describe", "--topic", "orders", "--group", "*", "--cluster")
        for group in HIDDEN:
            c.flotilla("acl", "add", "intern", "--deny", "--operation", "describe", "--group", group)
        for topic, groups in (("refunds", ["billing"]), ("orders", ["billing", *HIDDEN])):
            c.flotilla("topic", "create", topic, "--partitions", 1, "--wait")
            c.flotilla("produce", topic, stdin="a\nb\n")
            for group in groups:
                c.flotilla("group", "reset", group, topic)
            c.flotilla("topic", "trim", topic, "--to", "end", "--yes")
        eventually("the findings", lambda: len(c.cluster_status()["findings"]) == len(HIDDEN) + 2, 120, 1)
        yield c


@pytest.mark.parametrize("entrance", ["controller", "broker"])
def test_denied_groups_and_topics_are_hidden(cluster, entrance):
    address = ["--bootstrap", cluster.bootstrap] if entrance == "broker" else []
    status = cluster.ask("cluster", "status", "--certs", cluster.issue_user("intern"), *address)
    assert [(f["group"], f["topic"]) for f in status["findings"]] == [("billing", "orders")]


def test_listing_groups_without_describe_on_them_is_no_refusal(cluster):
    def denials():
        refusals = cluster.ask("cluster", "connections", "--clients")["refusals"]
        return [r["object"] for r in refusals if r["principal"] == "User:viewer"]

    cluster.flotilla("acl", "add", "viewer", "--operation", "describe", "--cluster")
    certs = cluster.issue_user("viewer")
    assert {row["lag"] for row in cluster.ask("group", "list", "--certs", certs)} == {None}
    assert denials() == []
    cluster.run("group", "describe", "billing", "--certs", certs)
    assert denials() != []


def test_each_topic_of_a_group_has_a_finding_whose_remedy_spares_the_other(cluster):
    findings = {f["topic"]: f for f in cluster.cluster_status()["findings"] if f["group"] == "billing"}
    assert findings.keys() == {"orders", "refunds"}
    cluster.flotilla(*findings["refunds"]["remedies"][-1]["arguments"][1:], "--yes")
    assert [f["topic"] for f in cluster.ask("group", "describe", "billing")["findings"]] == ["orders"]


def test_an_event_names_no_hidden_topic_and_no_setting(cluster):
    cluster.flotilla("topic", "create", "secret-jobs", "--partitions", 1, "--wait",
                     "--config", "flotilla.queue.group=workers")
    cluster.flotilla("queue", "purge", "secret-jobs", "--yes")
    cluster.flotilla("acl", "add", "intern", "--operation", "describe", "--topic", "later")
    cluster.flotilla("topic", "create", "later", "--partitions", 1, "--config", "flotilla.deliver.to=refunds")
    eventually("the event", lambda: "purge secret-jobs-0" in str(cluster.ask("cluster", "events")), 120, 1)
    shown = str(cluster.ask("cluster", "events", "--certs", cluster.issue_user("intern")))
    assert [name for name in ("topic later", "secret-jobs", "refunds") if name in shown] == ["topic later"]


def test_a_list_that_hidden_findings_have_filled_is_called_incomplete(cluster):
    cluster.flotilla("topic", "create", "crowded", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "crowded", stdin="a\nb\n")
    for i in range(21):
        cluster.flotilla("group", "reset", f"g{i}", "crowded")
    cluster.flotilla("topic", "trim", "crowded", "--to", "end", "--yes")
    eventually("a full list", lambda: any(f["omitted"] for f in cluster.cluster_status()["findings"]), 120, 1)
    assert len(cluster.cluster_status()["findings"]) == 20
    for address in ([], ["--bootstrap", cluster.bootstrap]):
        status = cluster.ask("cluster", "status", "--certs", cluster.issue_user("intern"), *address)
        assert (status["findings"], status["brokers_without_findings"]) == ([], [1])
