"""Mocks of other Kafka products: a plaintext Flotilla broker behind a proxy that departs from Kafka as they do."""

import base64
import hashlib
import hmac
import os
import threading
from collections.abc import Callable, Mapping

from wire import APIS

from servers.kafka_proxy import KafkaProxy, Message

UNKNOWN_OPERATIONS = -2 ** 31
CLUSTER_AUTHORIZATION_FAILED, SASL_AUTHENTICATION_FAILED = 31, 58

Edit = Callable[[Message, Message], None]


def offering(highest: Mapping[str, int]) -> Edit:
    """Limits the versions of these APIs, of which -1 removes one, and removes Flotilla's own."""
    limits = {APIS[name].key: version for name, version in highest.items()}

    def edit(_request: Message, response: Message) -> None:
        for row in response["api_keys"]:
            row["version_max"] = min(row["version_max"], limits.get(row["key"], row["version_max"]))
        response["api_keys"] = [row for row in response["api_keys"] if row["version_max"] >= 0 and row["key"] < 1000]
    return edit


def denied(emptied: str) -> Edit:
    return lambda _request, response: response.update({"error_code": CLUSTER_AUTHORIZATION_FAILED, emptied: []})


def plain_login(password: str) -> Callable[[bytes], bytes | None]:
    return lambda message: b"" if message.split(b"\0")[2] == password.encode() else None


class ScramLogin(threading.local):
    """The server's side of SCRAM-SHA-256. Each connection has a thread, and so its own state."""

    def __init__(self, password: str, salt_bytes: int) -> None:
        self.salt = os.urandom(salt_bytes)
        self.salted = hashlib.pbkdf2_hmac("sha256", password.encode(), self.salt, 4096)
        self.transcript = b""

    def __call__(self, message: bytes) -> bytes | None:
        if message.startswith(b"n,,"):
            challenge = message.split(b",")[3] + b"x" * 130 + b",s=" + base64.b64encode(self.salt) + b",i=4096"
            self.transcript = message[3:] + b"," + challenge + b","
            return challenge
        signed, proof = (self.transcript + message).split(b",p=")
        client, server = (hmac.digest(self.salted, side + b" Key", "sha256") for side in (b"Client", b"Server"))
        signature = hmac.digest(hashlib.sha256(client).digest(), signed, "sha256")
        if bytes(a ^ b for a, b in zip(base64.b64decode(proof), signature, strict=True)) != client:
            return None
        return b"v=" + base64.b64encode(hmac.digest(server, signed, "sha256"))


class HostedSource(KafkaProxy):
    """`login` returns the response to a SASL message, or None to reject it."""

    def __init__(self, broker: str, login: Callable[[bytes], bytes | None] = lambda _message: None,
                 hides_operations: bool = False, **edits: Edit) -> None:
        self._login, self._hides_operations = login, hides_operations
        super().__init__(broker, FindCoordinator=self._advertise_coordinators, **edits)
        self.answers = {"SaslHandshake": lambda request: {"mechanisms": [request["mechanism"]]},
                        "SaslAuthenticate": self._authenticate}

    def _authenticate(self, request: Message) -> Message:
        reply = self._login(request["auth_bytes"])
        return {"error_code": SASL_AUTHENTICATION_FAILED if reply is None else 0, "auth_bytes": reply or b""}

    def _advertise_coordinators(self, _request: Message, response: Message) -> None:
        for coordinator in response.get("coordinators", [response]):
            coordinator["port"] = self.server_address[1]

    def _advertise(self, request: Message, response: Message) -> None:
        super()._advertise(request, response)
        if self._hides_operations:
            response["cluster_authorized_operations"] = UNKNOWN_OPERATIONS
            for topic in response["topics"]:
                topic["topic_authorized_operations"] = UNKNOWN_OPERATIONS
