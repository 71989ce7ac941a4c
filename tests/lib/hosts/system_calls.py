"""Counts the system calls of running processes with strace."""

import contextlib
import re
import signal
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from cluster import ClusterError


def _wait_until_attached(messages: Iterable[str], waiting: set[int]) -> None:
    """strace also reports threads that start or exit meanwhile."""
    line = ""
    for line in messages:
        if denied := re.search(r"(\d+)\): Operation not permitted", line):
            if int(denied[1]) in waiting:
                raise PermissionError(f"strace needs root or CAP_SYS_PTRACE to attach: {line.strip()}")
        elif attached := re.search(r"Process (\d+) attached", line):
            waiting.discard(int(attached[1]))
            if not waiting:
                return
    raise ClusterError(f"strace cannot attach to the processes {sorted(waiting)}: {line}")


@contextlib.contextmanager
def counted(pids: Sequence[int]) -> Iterator[Counter[str]]:
    """Yields a counter that holds the calls of all threads, by name, once the block has ended.

    sched_yield is left out, because the event loop calls it only to wait for a thread that strace has stopped."""
    calls: Counter[str] = Counter()
    with tempfile.NamedTemporaryFile("r") as summary:
        command = ["strace", "--follow-forks", "--summary-only", "--summary-columns=calls,name",
                   "--trace=!sched_yield", f"--output={summary.name}", *(f"--attach={pid}" for pid in pids)]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
            assert strace.stderr
            try:
                _wait_until_attached(strace.stderr, set(pids))
                yield calls
            finally:
                strace.send_signal(signal.SIGINT)
                strace.communicate()
        calls.update({name: int(count) for count, name in re.findall(r"^ *(\d+) +(\w+)$", summary.read(), re.M)})
        del calls["total"]
