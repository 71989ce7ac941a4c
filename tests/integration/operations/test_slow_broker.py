"""A broker whose process stalls again and again is named, and leads nothing until it is well."""

import signal
import threading
import time
from typing import Any

import pytest
from cluster import eventually

pytestmark = pytest.mark.full

TIMEOUT_S = 180
STALL_S, AWAKE_S = 2, 0.1


def test_a_stalling_broker_is_named_and_leads_again_once_it_is_well(start_cluster: Any) -> None:
    cluster = start_cluster(1, 3)
    cluster.flotilla("topic", "create", "orders", "--place", "1,2,3", "--wait")
    process, healed = cluster["broker1"].child, threading.Event()

    def stutter() -> None:
        while not healed.is_set():
            process.send_signal(signal.SIGSTOP)
            time.sleep(STALL_S)
            process.send_signal(signal.SIGCONT)
            time.sleep(AWAKE_S)

    def state() -> tuple[str | None, int]:
        broker = cluster.ask("broker", "list")[0]
        return broker["slow_reason"], broker["leaders"]

    thread = threading.Thread(target=stutter)
    thread.start()
    try:
        eventually("broker 1 is slow and leads nothing", lambda: state() == ("cpu", 0), TIMEOUT_S, 1)
    finally:
        healed.set()
        thread.join()
    eventually("broker 1 leads again", lambda: state() == (None, 1), TIMEOUT_S, 1)
