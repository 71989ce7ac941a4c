"""A dead broker leaves Metadata, because admin clients wait for every listed broker."""

from collections.abc import Callable

import pytest
from cluster import TestCluster, eventually
from wire import Connection


def listed_by(cluster: TestCluster, name: str) -> set[int]:
    with Connection(cluster[name].address("kafka")) as connection:
        return {broker["node_id"] for broker in connection.ask("Metadata", 9, topics=[])["brokers"]}


@pytest.mark.full
@pytest.mark.parametrize("controllers", [1, 3])
def test_a_broker_that_dies_with_the_controller_leader_leaves_metadata(
    start_cluster: Callable[..., TestCluster], controllers: int
) -> None:
    cluster = start_cluster(controllers=controllers, brokers=3)
    survivors = ("broker1", "broker2")
    eventually("all brokers are listed", lambda: all(listed_by(cluster, name) == {1, 2, 3} for name in survivors))
    cluster.leading_controller().kill()
    cluster["broker3"].kill()
    eventually("broker 3 is omitted", lambda: all(listed_by(cluster, name) == {1, 2} for name in survivors), seconds=90)
