"""Groups need feature level 7, because an older node would ignore those of a forwarded request."""

import pytest
import release_data
from cluster import HOST, eventually, free_ports
from servers.identity_provider import AUDIENCE, ISSUER, IdentityProvider
from wire import Closed, Connection

DENY = ("acl", "add", "Group:interns", "--deny", "--operation", "read", "--topic", "orders")


def test_a_broker_that_reads_groups_accepts_no_token_until_the_upgrade_is_finalized(tmp_path):
    def log_in():
        with Connection(address) as connection:
            connection.ask("SaslHandshake", 1, mechanism="OAUTHBEARER")
            message = f"n,,\1auth=Bearer {provider.token('ann', groups=['interns'])}\1\1"
            return connection.ask("SaslAuthenticate", 2, auth_bytes=message.encode())["error_code"] == 0

    address = f"{HOST}:{free_ports(1)}"
    with IdentityProvider(tmp_path) as provider, release_data.restore(tmp_path / "cluster") as cluster:
        broker = cluster["broker1"]
        broker.stop()
        (cluster.folder / "common.yaml").write_text(
            f"oauth: {{jwks: '{provider.url}/keys', jwks_ca: {provider.ca}, issuer: '{ISSUER}', audience: {AUDIENCE}, "
            "groups_claim: groups}\n")
        cluster.settings += ["broker1:listeners.sasl.kind=kafka", f"broker1:listeners.sasl.bind={address}",
                             "broker1:listeners.sasl.authentication=OAUTHBEARER", "broker1:authorization=off"]
        broker.start()
        broker.wait_ready()
        with pytest.raises(Closed):
            log_in()
        cluster.wait_line("broker1", "session closed .*oauth.groups_claim needs feature level 7.*")
        assert "feature level 7" in cluster.run(*DENY).stderr

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        eventually("the token is accepted", log_in, 90)
        cluster.flotilla("cluster", "config", "set", "authorization", "audit")
        cluster.flotilla(*DENY)
