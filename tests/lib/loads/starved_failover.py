"""Kills and restarts one of three brokers while all are under a CPU quota, and counts what that sets off."""

import time
from dataclasses import dataclass
from typing import Any

from cluster import eventually
from hosts.cpu_quota import cpu_quota
from wire import Connection

TOPIC = "starved"
TIMEOUT_S = 900
POLL_S = 2  # A starved broker needs CPU time for each response, too.


@dataclass(frozen=True)
class Recovery:
    lost_leaders: int
    disturbed: int  # partitions whose leader survived, and that changed their leader or its epoch nevertheless
    elections: int  # that the surviving brokers started
    leaders_s: float  # from the kill until every partition has a leader
    healthy_s: float  # from the restart until `cluster status --check` succeeds


def _partitions(broker: Any) -> list[dict[str, Any]]:
    with Connection(broker.address("kafka"), TIMEOUT_S) as connection:
        return connection.ask("Metadata", 9, topics=[{"name": TOPIC}])["topics"][0]["partitions"]


def _leaders(broker: Any) -> dict[int, tuple[int, int]]:
    """The leader and its epoch, by partition."""
    return {p["index"]: (p["leader_id"], p["leader_epoch"]) for p in _partitions(broker)}


def _total(cluster: Any, brokers: list[Any], metric: str) -> int:
    return int(sum(cluster.metrics(broker.name)[metric] for broker in brokers))


def _create_sleeping_partitions(cluster: Any, partitions: int) -> None:
    """The controllers would later move a leader that is not the preferred one, which looks like a disturbance."""
    brokers = cluster.brokers()

    def have_preferred_leaders() -> bool:
        misled = [p["index"] for p in _partitions(brokers[0]) if p["leader_id"] != p["replica_nodes"][0]]
        for index in misled:
            cluster.run("partition", "elect", f"{TOPIC}-{index}")
        return not misled

    cluster.flotilla("topic", "create", TOPIC, "-p", partitions, "-r", len(brokers), "--wait",
                     "--timeout", f"{TIMEOUT_S}s", seconds=TIMEOUT_S)
    cluster.wait_settled(TIMEOUT_S)
    eventually("the preferred replicas lead", have_preferred_leaders, TIMEOUT_S, POLL_S)
    eventually("all groups sleep",
               lambda: _total(cluster, brokers, "raft_replicas_asleep") >= len(brokers) * partitions, TIMEOUT_S, 0.5)


def recover(cluster: Any, partitions: int, share: float) -> Recovery:
    """The cluster has no topic yet. Each broker gets `share` of a core from the kill on."""
    victim, *survivors = brokers = cluster.brokers()
    _create_sleeping_partitions(cluster, partitions)
    kept = {p: leader for p, leader in _leaders(survivors[0]).items() if leader[0] != victim.number}
    elections_before = _total(cluster, survivors, "raft_elections_total")

    def all_have_surviving_leaders() -> bool:
        return {leader for leader, _ in _leaders(survivors[0]).values()} == {broker.number for broker in survivors}

    with cpu_quota(brokers, share):
        killed_at = time.monotonic()
        victim.kill()
        eventually("the survivors lead all partitions", all_have_surviving_leaders, TIMEOUT_S, POLL_S)
        restarted_at = time.monotonic()
        victim.start()
        eventually("the cluster is healthy", lambda: cluster.run("cluster", "status", "--check").returncode == 0,
                   TIMEOUT_S, POLL_S)
        healthy_at = time.monotonic()
    return Recovery(lost_leaders=partitions - len(kept),
                    disturbed=len(kept.items() - _leaders(survivors[0]).items()),
                    elections=_total(cluster, survivors, "raft_elections_total") - elections_before,
                    leaders_s=restarted_at - killed_at, healthy_s=healthy_at - restarted_at)
