"""Users, ACLs and quotas need feature level 2."""

import release_data
from cluster import eventually
from wire import Connection

UNSUPPORTED_VERSION = 35
CHANGES = [
    ("user", "create", "alice"),
    ("acl", "add", "alice", "--operation", "read", "--topic", "orders"),
    ("quota", "set", "--for-user", "alice", "producer_byte_rate=1000"),
]


def image_format(broker):
    return int.from_bytes((broker.data / "image").read_bytes()[4:8], "big")


def test_changes_are_refused_until_the_upgrade_is_finalized(tmp_path):
    with release_data.restore(tmp_path / "cluster") as cluster:
        broker = cluster["broker1"]
        for words in CHANGES:
            done = cluster.run(*words, stdin="password\n")
            assert done.returncode == 1
            assert "flotilla cluster upgrade --finalize" in done.stderr
            assert cluster.ask(words[0], "list") == []
        with Connection(broker.address("kafka")) as connection:
            deletions = [{"name": "alice", "mechanism": 1}]
            (result,) = connection.ask("AlterUserScramCredentials", 0, deletions=deletions)["results"]
        assert result["error_code"] == UNSUPPORTED_VERSION
        assert "flotilla cluster upgrade --finalize" in result["error_message"]
        assert image_format(broker) == 1

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        cluster.flotilla("cluster", "config", "set", "authorization", "audit")
        for words in CHANGES:
            cluster.flotilla(*words, stdin="password\n")
            assert len(cluster.ask(words[0], "list")) == 1
        eventually("the broker has stored the tables, or appended their changes",
                   lambda: image_format(broker) >= 2 or b"alice" in (broker.data / "image.log").read_bytes())
