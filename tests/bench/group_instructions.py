#!/usr/bin/env python3
"""Counts a broker's instructions for one Produce with 10,000 ACLs, under callgrind:

    tests/bench/group_instructions.py

It compares a user's own rule with a token of 200 groups, of which ACLs name one or all, and with one
that lacks the claim. 200 other groups have a Deny. It needs the release build and valgrind,
and fails if groups cost more than 2 %. Timers add a few percent to a round, so the lowest
round counts, and the comparison uses the instructions of the ACL checks, which are all that groups change.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).parents[1] / "lib"))
from access.acl_cases import succeed  # noqa: E402
from access.acl_client import Acl, create_acls  # noqa: E402
from cluster import HOST, TestCluster, eventually, free_ports  # noqa: E402
from servers.identity_provider import AUDIENCE, ISSUER, IdentityProvider  # noqa: E402
from wire import Connection, recent_batch  # noqa: E402

ACLS, GROUPS, REQUESTS, ROUNDS, EXTRA_MAX = 10_000, 200, 500, 3, 0.02
TEAMS = [f"/team {n:03}" for n in range(GROUPS)]
LOGINS = {"a user's rule": ("owner", []),
          "200 groups, 1 with ACLs": ("ann", [TEAMS[0], *(f"/other {n:03}" for n in range(GROUPS - 1))]),
          "200 groups, all with ACLs": ("bob", TEAMS),
          "no claim, 200 Denies": ("owner", None)}


def add_acls(admin: Connection) -> None:
    acls = [("owner", Acl("Allow", "Write", "Topic", "orders")),
            (TEAMS[0], Acl("Allow", "Write", "Topic", "orders", principal_type="Group"))]
    acls += [(f"/denied {n:03}", Acl("Deny", "Write", "Topic", "orders", principal_type="Group"))
             for n in range(GROUPS)]
    acls += [(TEAMS[n % GROUPS], Acl("Allow", "Write", "Topic", f"topic-{n}", principal_type="Group"))
             for n in range(ACLS - len(acls))]
    create_acls(admin, acls)


def log_in(address: str, token: str) -> Connection:
    connection = Connection(address, 120)
    connection.ask("SaslHandshake", 1, mechanism="OAUTHBEARER")
    succeed(connection, "SaslAuthenticate", 2, auth_bytes=f"n,,\1auth=Bearer {token}\1\1".encode())
    return connection


def count_round(connection: Connection, pid: int, folder: Path) -> tuple[float, float]:
    """The instructions for each request: all, and those of the ACL checks."""
    topics = [{"name": "orders", "partitions": [{"index": 0, "records": recent_batch([b"x" * 100])}]}]
    subprocess.run(["callgrind_control", "--zero", str(pid)], check=True, capture_output=True)
    for _ in range(REQUESTS):
        succeed(connection, "Produce", 9, acks=-1, timeout_ms=60000, topics=topics)
    subprocess.run(["callgrind_control", "--dump", str(pid)], check=True, capture_output=True)
    (dump,) = folder.glob("counts.*")
    (total,) = re.findall(r"^summary: (\d+)", dump.read_text(), re.M)
    listing = subprocess.run(["callgrind_annotate", "--inclusive=yes", "--threshold=100", "--auto=no", dump],
                             check=True, capture_output=True, text=True).stdout
    checks = re.findall(r"^ *([\d,]+) .*:authorizer_check\b", listing, re.M)[0]
    dump.unlink()
    return int(total) / REQUESTS, int(checks.replace(",", "")) / REQUESTS


def measure(folder: Path) -> dict[str, tuple[float, float]]:
    address = f"{HOST}:{free_ports(1)}"
    cluster = TestCluster(folder / "cluster", 1, 1, settings=[
        "brokers:listeners.sasl.kind=kafka", f"brokers:listeners.sasl.bind={address}",
        "brokers:listeners.sasl.authentication=OAUTHBEARER", "brokers:super_users=User:ANONYMOUS"])
    broker = cluster["broker1"]
    with IdentityProvider(folder) as provider:
        (cluster.folder / "common.yaml").write_text(
            f"oauth: {{jwks: '{provider.url}/keys', jwks_ca: {provider.ca}, issuer: '{ISSUER}', audience: {AUDIENCE}, "
            "groups_claim: groups}\n")
        with cluster:
            cluster.flotilla("topic", "create", "orders", "--partitions", 1, "--wait")
            with Connection(broker.address("kafka"), 120) as admin:
                add_acls(admin)
            broker.stop()
            command = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={folder}/counts", *broker.command()]
            process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            try:
                eventually("the broker is ready", lambda: not broker.not_ready(), 600, pause=1)
                connections = {name: log_in(address, provider.token(user, groups=groups))
                               for name, (user, groups) in LOGINS.items()}
                rounds = [{name: count_round(connection, process.pid, folder)
                           for name, connection in connections.items()} for _ in range(ROUNDS)]
            finally:
                process.kill()
                process.wait()
    return {name: min(counts[name] for counts in rounds) for name in LOGINS}


def main() -> int:
    with tempfile.TemporaryDirectory() as folder:
        counts = measure(Path(folder))
    base, base_checks = counts["a user's rule"]
    extra = {name: (checks - base_checks) / base for name, (_, checks) in counts.items()}
    for name, (total, checks) in counts.items():
        print(f"{name:26} {total:7,.0f} instructions, {checks:6,.0f} in ACL checks {extra[name]:+7.2%}")
    return 0 if max(extra.values()) <= EXTRA_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
