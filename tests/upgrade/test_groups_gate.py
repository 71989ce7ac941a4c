"""Groups need feature level 7, because an older node would ignore those of a forwarded request."""

import pytest
import release_data
from cluster import HOST, eventually, free_ports
from servers.identity_provider import AUDIENCE, ISSUER, IdentityProvider
from wire import Closed, Connection

DENY = ("acl", "add", "Group:interns", "--deny", "--operation", "read", "--topic", "orders")


def test_a_broker_that_reads_groups_accepts_no_token_until_the_upgrade_is_finalized(tmp_path):
    def log_in():
        with Connection(addresses["broker1"]) as connection:
            connection.ask("SaslHandshake", 1, mechanism="OAUTHBEARER")
            message = f"n,,\1auth=Bearer {provider.token('ann', groups=['interns'])}\1\1"
            return connection.ask("SaslAuthenticate", 2, auth_bytes=message.encode())["error_code"] == 0

    addresses = {f"broker{number}": f"{HOST}:{free_ports(1)}" for number in range(1, release_data.BROKERS + 1)}
    with IdentityProvider(tmp_path) as provider, release_data.restore(tmp_path / "cluster") as cluster:
        (cluster.folder / "common.yaml").write_text(
            f"oauth: {{jwks: '{provider.url}/keys', jwks_ca: {provider.ca}, issuer: '{ISSUER}', audience: {AUDIENCE}, "
            "groups_claim: groups}\n")
        # One broker's file puts no issuer in force, so each broker gets a listener for tokens.
        for name, bind in addresses.items():
            cluster[name].stop()
            cluster.settings += [f"{name}:listeners.sasl.kind=kafka", f"{name}:listeners.sasl.bind={bind}",
                                 f"{name}:listeners.sasl.authentication=OAUTHBEARER", f"{name}:authorization=off"]
            cluster[name].start()
            cluster[name].wait_ready()
        with pytest.raises(Closed):
            log_in()
        cluster.wait_line("broker1", "session closed .*oauth.groups_claim needs feature level 7.*")
        assert "feature level 7" in cluster.run(*DENY).stderr

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        eventually("the token is accepted", log_in, 90)
        cluster.flotilla("cluster", "config", "set", "authorization", "audit")
        cluster.flotilla(*DENY)
