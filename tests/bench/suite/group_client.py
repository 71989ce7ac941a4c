"""Raw requests of many consumer groups at once."""

import contextlib
import functools
import itertools
from collections import defaultdict
from collections.abc import Sequence

from cluster import ClusterError, eventually
from timed_wire import decode, frame
from wire import Connection

from suite import topics
from suite.topics import Message

IN_FLIGHT = 96  # requests of one connection; a broker accepts 128
MEMBER_ID_REQUIRED = 79


def checked(response: Message, error_code: int = 0) -> Message:
    if response["error_code"] != error_code:
        raise ClusterError(f"a request failed: {response}")
    return response


def address_of(node: Message) -> str:
    return f"{node['host']}:{node['port']}"


def join_request(group: str, session_timeout_ms: int = 45_000) -> Message:
    return {"group_id": group, "session_timeout_ms": session_timeout_ms, "rebalance_timeout_ms": 300_000,
            "protocol_type": "consumer", "protocols": [{"name": "range", "metadata": bytes(10)}]}


def assignments(joined: Message) -> list[Message]:
    return [{"member_id": member["member_id"], "assignment": b"x"} for member in joined["members"]]


def by_coordinator(address: str, groups: Sequence[str]) -> dict[str, list[str]]:
    def find() -> list[Message]:
        with Connection(address) as c:
            return [checked(row) for row in c.ask("FindCoordinator", 4, coordinator_keys=groups)["coordinators"]]

    found = defaultdict(list)
    for row in eventually("every group has a coordinator", find, topics.TIMEOUT_S):
        found[address_of(row)].append(row["key"])
    return found


def one_per_partition(address: str, groups: Sequence[str]) -> list[str]:
    """A group of each partition of __consumer_offsets, which Kafka derives from Java's String.hashCode()."""
    def hash_code(group: str) -> int:
        return functools.reduce(lambda code, byte: 31 * code + byte, group.encode(), 0) & 0x7FFFFFFF

    partitions = len(topics.leaders(address, "__consumer_offsets"))
    found = {hash_code(group) % partitions: group for group in groups}
    if len(found) != partitions:
        raise ClusterError(f"{len(groups)} groups cover only {len(found)} of {partitions} coordinator partitions")
    return list(found.values())


def form_groups(address: str, groups: Sequence[str], members: int) -> list[bytes]:
    """Returns a Heartbeat request for each member.

    A JoinGroup delays the later requests of its connection, so each member that joins has its own. All members get
    their ids first, which makes the rebalance wait for them."""
    heartbeats = []
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(address)) for _ in range(IN_FLIGHT)]

        def ask(api: str, version: int, requests: list[Message], error_code: int = 0) -> list[tuple[Message, Message]]:
            used = list(zip(connections, requests, strict=False))
            for c, request in used:
                c.send(frame(api, version, **request))
            return [(request, checked(decode(api, version, c.receive()), error_code)) for c, request in used]

        for first in range(0, len(groups), IN_FLIGHT // members):
            joins = [join_request(g) for g in groups[first:first + IN_FLIGHT // members] for _ in range(members)]
            joins = [join | {"member_id": response["member_id"]}
                     for join, response in ask("JoinGroup", 4, joins, MEMBER_ID_REQUIRED)]
            syncs = []
            for join, joined in ask("JoinGroup", 4, joins):
                member = {key: (join | joined)[key] for key in ("group_id", "generation_id", "member_id")}
                syncs.append(member | {"assignments": assignments(joined)})
                heartbeats.append(frame("Heartbeat", 2, **member))
            ask("SyncGroup", 2, syncs)
    return heartbeats


class Pipeline:
    """Sends encoded requests in a cycle, many at once.

    Their responses must end with the error code, as those of Heartbeat 2 and of OffsetCommit 7 for one partition do."""

    def __init__(self, address: str, requests: Sequence[bytes]) -> None:
        self.connection, self.in_flight = Connection(address), 0
        self.frames = itertools.cycle([len(request).to_bytes(4, "big") + request for request in requests])

    def send(self, count: int) -> None:
        for first in range(0, count, IN_FLIGHT):
            at_once = min(IN_FLIGHT, count - first)
            self._receive_until(IN_FLIGHT - at_once)
            self.connection.send_raw(b"".join(itertools.islice(self.frames, at_once)))
            self.in_flight += at_once

    def _receive_until(self, in_flight: int) -> None:
        while self.in_flight > in_flight:
            self.in_flight -= 1
            checked({"error_code": int.from_bytes(self.connection.receive()[-2:], "big")})

    def close(self) -> None:
        self._receive_until(0)
        self.connection.socket.close()
