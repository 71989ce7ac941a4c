"""Users and ACLs for the authorization tests, through Kafka's protocol. All users share one password."""

import base64
import hashlib
import hmac
from collections.abc import Iterable
from dataclasses import dataclass, field

from cluster import ClusterError, eventually
from wire import Closed, Connection

from access.acl_cases import Fields, succeed

SALT, ITERATIONS = b"the same salt for all", 4096
SALTED_PASSWORD = hashlib.pbkdf2_hmac("sha256", b"password", SALT, ITERATIONS)
SCRAM_SHA_256 = 1
# Positions are Kafka's numbers.
RESOURCE_TYPES = ["", "Any", "Topic", "Group", "Cluster", "TransactionalId"]
OPERATIONS = [
    "",
    "Any",
    "All",
    "Read",
    "Write",
    "Create",
    "Delete",
    "Alter",
    "Describe",
    "ClusterAction",
    "DescribeConfigs",
    "AlterConfigs",
    "IdempotentWrite",
]
PERMISSIONS = ["", "Any", "Deny", "Allow"]
LITERAL, PREFIXED = 3, 4


@dataclass(frozen=True, order=True)
class Acl:
    permission: str
    operation: str
    resource_type: str
    name: str
    is_prefixed: bool = False
    host: str = "*"
    principal_type: str = field(default="User", repr=False)

    def binding(self, user: str) -> Fields:
        return {
            "resource_type": RESOURCE_TYPES.index(self.resource_type),
            "resource_name": self.name,
            "pattern_type": PREFIXED if self.is_prefixed else LITERAL,
            "principal": f"{self.principal_type}:{user}",
            "host": self.host,
            "operation": OPERATIONS.index(self.operation),
            "permission": PERMISSIONS.index(self.permission),
        }


def create_users(admin: Connection, users: Iterable[str]) -> None:
    credential = {
        "mechanism": SCRAM_SHA_256,
        "iterations": ITERATIONS,
        "salt": SALT,
        "salted_password": SALTED_PASSWORD,
    }
    succeed(admin, "AlterUserScramCredentials", 0, upsertions=[{"name": user, **credential} for user in users])


def _await_acl(admin: Connection, binding: Fields, exists: bool) -> None:
    """A broker describes the ACLs that it applies."""
    eventually(
        "the broker has the ACL change",
        lambda: bool(succeed(admin, "DescribeAcls", 3, **binding)["resources"]) == exists,
        pause=0.02,
    )


def create_acls(admin: Connection, acls: list[tuple[str, Acl]]) -> None:
    bindings = [acl.binding(user) for user, acl in acls]
    succeed(admin, "CreateAcls", 3, creations=bindings)
    _await_acl(admin, bindings[-1], exists=True)


def delete_acl(admin: Connection, user: str, acl: Acl) -> None:
    succeed(admin, "DeleteAcls", 3, filters=[acl.binding(user)])
    _await_acl(admin, acl.binding(user), exists=False)


def _exchange(connection: Connection, message: str) -> str:
    response = connection.ask("SaslAuthenticate", 2, auth_bytes=message.encode())
    if response["error_code"]:
        raise ClusterError(f"SASL failed: {response['error_message']}")
    return response["auth_bytes"].decode()


def authenticate(connection: Connection, user: str) -> None:
    connection.ask("SaslHandshake", 1, mechanism="SCRAM-SHA-256")
    first = f"n={user},r=nonce"
    challenge = _exchange(connection, f"n,,{first}")
    final = f"c=biws,{challenge.split(',')[0]}"
    key = hmac.digest(SALTED_PASSWORD, b"Client Key", "sha256")
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
    _exchange(connection, f"{final},p={base64.b64encode(proof).decode()}")


def log_in(address: str, user: str, source: str | None = None) -> Connection:
    """Waits until the server knows the user."""

    def attempt() -> Connection:
        connection = Connection(address, seconds=120, source=source)
        try:
            authenticate(connection, user)
        except (ClusterError, Closed) as error:
            connection.socket.close()
            raise ClusterError(str(error)) from error
        return connection

    return eventually(f"{user} logs in at {address}", attempt, seconds=120)
