"""A CA that only one of three brokers trusts admits no client. The simulator covers the options and token keys."""

import shutil
import ssl

import pytest
from cluster import HOST, eventually
from servers.secure_cluster import SecureCluster
from wire import Closed


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("one_file") / "cluster", 1, 3) as running:
        running.other = running.folder / "other"
        running.flotilla("cert", "init", running.other, "--broker", f"1={HOST}")
        running.flotilla("cert", "issue", running.other, "--for-user", "root")
        yield running


def trust(cluster, name, *cas):
    (cluster[name].certs / "ca.pem").write_text("".join(ca.read_text() for ca in cas))
    cluster.reload(name)


def admits(cluster, name, certs):
    try:
        with cluster.wire(name, certs=certs) as connection:
            connection.ask("Metadata", 8, topics=[])
    except (Closed, ssl.SSLError, ConnectionError):
        return False
    return True


@pytest.mark.parametrize("holder", ["admin", "user-root"])
def test_a_ca_counts_only_while_most_brokers_trust_it(cluster, holder):
    certs, both = cluster.other / holder, (cluster.ca, cluster.other / "ca.pem")
    for name in ("broker2", "broker3"):
        trust(cluster, name, *both)
    eventually("two brokers put the CA in force", lambda: admits(cluster, "broker3", certs), 60)
    assert not admits(cluster, "broker1", certs)

    trust(cluster, "broker2", cluster.ca)
    eventually("the CA that one broker has kept is out of force", lambda: not admits(cluster, "broker3", certs), 60)
    cluster.wait_line("broker3", "session closed .*most nodes do not trust the CA.*", 60)
    assert admits(cluster, "broker3", cluster.admin)
    eventually("the status names the difference",
               lambda: "have different tls.ca entries" in cluster.flotilla("cluster", "status"))
    trust(cluster, "broker3", cluster.ca)


def test_a_stopped_cluster_with_a_new_ca_admits_its_administrator_before_any_broker_is_back(tmp_path):
    with SecureCluster(tmp_path / "cluster", 1, 1) as cluster:
        cluster.wait_line("controller1", ".*access rules have changed key=_authorization.in.force.*", 60)
        cluster.flotilla("user", "list")
        for node in cluster.nodes.values():
            node.stop()
        fresh = tmp_path / "fresh"
        cluster.flotilla("cert", "init", fresh, "--controller", f"1={HOST}", "--broker", f"1={HOST}")
        shutil.copytree(fresh, cluster.certs, dirs_exist_ok=True)
        cluster["controller1"].start()
        cluster["controller1"].wait_ready()
        cluster.flotilla("user", "list")
        cluster["broker1"].start()
        user = cluster.issue_user("ann")
        eventually("the broker admits a user of the new CA", lambda: admits(cluster, "broker1", user), 60)
