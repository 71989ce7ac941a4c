"""What processes of this machine cost, read from /proc and from their CPU clocks."""

import contextlib
import os
import re
import resource
import time
from collections.abc import Iterable
from pathlib import Path


def cpu_seconds(pids: Iterable[int]) -> float:
    """User and system time of all threads, from the clocks of clock_getcpuclockid. /proc counts in steps of 10 ms."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def family_cpu_seconds(pid: int) -> float:
    """Of a process and of its children, both those that run and those that it has waited for."""
    total = cpu_seconds([pid])
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            total += cpu_seconds(map(int, children.read_text().split()))
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return total + (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def exited_cpu_seconds() -> float:
    """Of the child processes that this process has waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main_thread_cpu_seconds(pids: Iterable[int]) -> float:
    return sum(int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) for pid in pids) / 1e9


def threads_named(pid: int, pattern: str) -> list[Path]:
    """The /proc directories of the threads whose names start with a match of the pattern."""
    found = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if re.match(pattern, (thread / "comm").read_text()):
                found.append(thread)
    return found


def thread_cpu_seconds(thread: Path) -> float:
    fields = (thread / "stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _field(path: str, name: str) -> int:
    return next(int(line.split()[1]) for line in Path(path).read_text().splitlines() if line.startswith(f"{name}:"))


def memory_mib(pid: int) -> float:
    return _field(f"/proc/{pid}/status", "VmRSS") / 1024


def written_bytes(pids: Iterable[int]) -> int:
    """Bytes that the processes have sent to storage, or have made dirty in the page cache."""
    return sum(_field(f"/proc/{pid}/io", "write_bytes") for pid in pids)


def disk_read_bytes(pids: Iterable[int]) -> int:
    """Bytes that were read from storage for the processes, including the kernel's read-ahead."""
    return sum(_field(f"/proc/{pid}/io", "read_bytes") for pid in pids)


def read_call_bytes(pids: Iterable[int]) -> int:
    """Bytes that the processes got from calls such as read and sendfile, also out of the page cache."""
    return sum(_field(f"/proc/{pid}/io", "rchar") for pid in pids)


def listeners_of(bootstrap: str) -> list[int]:
    """The processes of this machine that listen at these addresses."""
    wanted = set()
    ports = {int(address.rsplit(":", 1)[1]) for address in bootstrap.split(",")}
    for table in ("tcp", "tcp6"):
        for line in Path(f"/proc/net/{table}").read_text(encoding="utf-8").splitlines()[1:]:
            fields = line.split()
            if fields[3] == "0A" and int(fields[1].rsplit(":", 1)[1], 16) in ports:
                wanted.add(f"socket:[{fields[9]}]")
    pids = set()
    for link in Path("/proc").glob("[0-9]*/fd/*"):
        with contextlib.suppress(OSError):
            if os.readlink(link) in wanted:
                pids.add(int(link.parts[2]))
    return sorted(pids)
