"""A real Kafka that accepts only OAuth tokens, which expire several times during the test."""

import json
import subprocess
from pathlib import Path
from typing import Any

from access.pki import write_secret
from cluster import eventually
from servers.cloud import CLIENT_ID, CLIENT_SECRET, IdentityService
from servers.identity_provider import AUDIENCE, ISSUER, IdentityProvider, public_jwk
from servers.mirrors import PATIENCE
from sources import TIMEOUT_S, SecureSource

PACKAGE = "org.apache.kafka.common.security.oauthbearer"


def oauth_source(folder: Path, provider: IdentityProvider) -> SecureSource:
    key = {name: public_jwk(provider.keys["rsa"])[name] for name in ("kty", "n", "e")}
    keys = write_secret(folder / "keys.json", json.dumps({"keys": [key | {"kid": "rsa"}]})).as_uri()
    kafka, listener = SecureSource(folder / "kafka", 1), "listener.name.sasl_ssl.oauthbearer"
    kafka.jvm.append(f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys}")
    settings = kafka["broker1"].configuration() | {
        "super.users": f"User:ANONYMOUS;User:{CLIENT_ID}",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": keys,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "sasl.oauthbearer.expected.issuer": ISSUER,
        f"{listener}.sasl.jaas.config": f"{PACKAGE}.OAuthBearerLoginModule required;",
        f"{listener}.sasl.server.callback.handler.class": f"{PACKAGE}.OAuthBearerValidatorCallbackHandler",
        f"{listener}.connections.max.reauth.ms": 3_600_000,  # The token's expiry comes first.
    }
    kafka["broker1"].configuration = lambda: settings
    return kafka


def test_mirror_and_producer_outlive_their_tokens(shared_cluster: Any, tmp_path: Path) -> None:
    with IdentityProvider(tmp_path) as provider, IdentityService(tmp_path / "service") as service, \
            oauth_source(tmp_path, provider) as kafka:
        kafka.create_topic("tokens")
        properties = write_secret(tmp_path / "client.properties", f"""
            bootstrap.servers={kafka.sasl_bootstrap}
            security.protocol=SASL_SSL
            ssl.ca.location={kafka.ca}
            https.ca.location={service.ca}
            sasl.mechanism=OAUTHBEARER
            sasl.oauthbearer.token.endpoint.url={service.url}/token
            sasl.oauthbearer.extensions=logicalCluster=lkc-1,identityPoolId=pool-1
            sasl.oauthbearer.client.id={CLIENT_ID}
            sasl.oauthbearer.client.secret={CLIENT_SECRET}""")
        create = ("mirror", "create", "tokens", "--source-config", properties, *PATIENCE)
        service.make_access_token = lambda expiry: provider.token(CLIENT_ID, iat=1, aud="another")
        eventually("the refusal is quoted", lambda: "invalid_token" in shared_cluster.run(*create).stderr, TIMEOUT_S)

        service.lifetime_s, expiries = 10, []

        def make_token(expiry: int) -> str:
            expiries.append(expiry)
            return provider.token(CLIENT_ID, iat=1, exp=expiry)

        service.make_access_token = make_token
        shared_cluster.flotilla(*create)
        command = [shared_cluster.binary("flotilla"), "produce", "tokens", "-F", properties]
        with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as producer:
            for number in range(3):
                print(number, file=producer.stdin, flush=True)
                eventually("the record is mirrored", lambda number=number: f"{number}\n" in shared_cluster.flotilla(
                    "consume", "tokens"), TIMEOUT_S, pause=0.5)
                latest = expiries[-1] + service.lifetime_s
                eventually("all those tokens have expired", lambda latest=latest: expiries[-1] > latest, TIMEOUT_S)
        assert (producer.returncode, shared_cluster.flotilla("consume", "tokens")) == (0, "0\n1\n2\n")
        shared_cluster.flotilla("mirror", "verify", "tokens", "--source-config", properties, *PATIENCE)
