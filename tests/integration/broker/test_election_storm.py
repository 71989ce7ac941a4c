"""Brokers under a CPU quota replace the leaders of a killed broker, and no others."""

import pytest
from loads.starved_failover import recover

pytestmark = pytest.mark.full

PARTITIONS, SHARE = 900, 0.03
ELECTIONS_PER_LOSS_MAX = 3


def test_starved_brokers_hold_elections_only_for_lost_leaders_and_become_healthy(start_cluster):
    recovery = recover(start_cluster(1, 3), PARTITIONS, SHARE)
    assert recovery.disturbed == 0
    assert 0 < recovery.lost_leaders <= recovery.elections <= ELECTIONS_PER_LOSS_MAX * recovery.lost_leaders
