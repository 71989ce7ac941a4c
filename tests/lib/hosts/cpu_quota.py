"""A CPU quota for the nodes of a test cluster, which needs no control group."""

import contextlib
import signal
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

PERIOD_S = 0.1


def _send(nodes: Sequence[Any], number: int) -> None:
    for node in nodes:
        if (child := node.child) is not None:
            child.send_signal(number)  # does nothing once the process has exited


@contextlib.contextmanager
def cpu_quota(nodes: Sequence[Any], share: float) -> Iterator[None]:
    """Stops the nodes for all but `share` of every period, also after they were restarted."""
    ending = threading.Event()

    def enforce() -> None:
        while not ending.is_set():
            _send(nodes, signal.SIGSTOP)
            time.sleep(PERIOD_S * (1 - share))
            _send(nodes, signal.SIGCONT)
            time.sleep(PERIOD_S * share)

    thread = threading.Thread(target=enforce)
    thread.start()
    try:
        yield
    finally:
        ending.set()
        thread.join()
