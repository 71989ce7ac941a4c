"""A failover among brokers that are short of CPU time."""

from loads import starved_failover

from suite import systems
from suite.generators import Figures
from suite.workload import Metric, Workload

SHARES = {3000: 0.015, 9000: 0.025}  # of a core for each broker, by its replicas
SMOKE_SHARE = 0.5


class Starved(Workload):
    """A broker is killed and restarted under a CPU quota, with 3,000 and with 9,000 replicas on each broker."""

    name = "starved"
    runs_on = (systems.FLOTILLA,)
    starts_empty = True
    needs_quiet = False
    metrics = tuple(
        Metric(f"{key}_{size}", f"{size:,} replicas, {share} of a core: {title}")
        for size, share in SHARES.items()
        for key, title in (("disturbed", "surviving leaders that were replaced"),
                           ("elections", "elections per lost leader"),
                           ("leaders_s", "until all partitions have a leader, s"),
                           ("healthy_s", "from the restart until the cluster is healthy, s")))
    system: systems.Flotilla

    def rounds(self) -> int:
        """A sample takes about ten minutes."""
        return 1

    def sample(self) -> Figures:
        figures: Figures = {}
        for size, share in SHARES.items():
            if figures:
                self.system.clear()
                self.system.start(self.settings)
            recovery = starved_failover.recover(self.system.cluster, self.sized(size),
                                                SMOKE_SHARE if self.options.smoke else share)
            figures |= {f"disturbed_{size}": recovery.disturbed,
                        f"elections_{size}": recovery.elections / recovery.lost_leaders,
                        f"leaders_s_{size}": recovery.leaders_s, f"healthy_s_{size}": recovery.healthy_s}
        return figures
