"""The machine's own limits: what its disk and its loopback interface do without any broker."""

import contextlib
import fcntl
import mmap
import os
import socket
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from suite.generators import Figures
from suite.workload import Metric

NAME = "machine"
LARGE_BYTES, SMALL_BYTES = 1 << 20, 4096
SECONDS = 0.5
WRITERS = 8
METRICS = (
    Metric("disk_mb_per_s", "Disk: 1 MiB appends, each synced, the faster of the next two, MB/s"),
    Metric("buffered_mb_per_s", "Disk: through the page cache, MB/s"),
    Metric("direct_mb_per_s", "Disk: with O_DIRECT, MB/s"),
    Metric("sync_ms", "Disk: a 4 KiB append and its sync, p50, ms"),
    Metric("loopback_mb_per_s", "Loopback: one TCP stream, MB/s"),
    Metric("round_trip_ms", "Loopback: a round trip, p50, ms"),
)


def busy_cores() -> float:
    """How many cores other work keeps busy, over half a second."""

    def idle_s() -> float:
        return float(Path("/proc/uptime").read_text().split()[1])

    before, began = idle_s(), time.monotonic()
    time.sleep(SECONDS)
    return max(0, (os.cpu_count() or 1) - (idle_s() - before) / (time.monotonic() - began))


def _durations_s(step: Callable[[], object]) -> list[float]:
    durations, end = [], time.perf_counter() + SECONDS
    while (began := time.perf_counter()) < end:
        step()
        durations.append(time.perf_counter() - began)
    return durations


def _mb_per_s(durations_s: list[float]) -> float:
    return LARGE_BYTES / 1e6 / statistics.mean(durations_s)


def _synced_appends(directory: Path, size_bytes: int, flags: int = 0) -> list[float]:
    path = directory / "disk-probe"
    with mmap.mmap(-1, size_bytes) as block:  # aligned, as O_DIRECT requires
        block.write(os.urandom(size_bytes))
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | flags)
        try:
            return _durations_s(lambda: (os.write(descriptor, block), os.fdatasync(descriptor)))
        finally:
            os.close(descriptor)
            path.unlink()


def parallel_mb_per_s(directory: Path, seconds: float, delay_s: float) -> float:
    """The rate of eight threads that append 1 MiB directly and sync it. Both steps take `delay_s` longer."""

    def write(number: int) -> int:
        with mmap.mmap(-1, LARGE_BYTES) as block, open(directory / f"probe-{number}", "wb", buffering=0) as file:
            block.write(content)
            with contextlib.suppress(OSError):  # Some file systems have no direct I/O.
                fcntl.fcntl(file, fcntl.F_SETFL, os.O_DIRECT)
            while time.monotonic() < began + seconds:
                file.write(block)
                time.sleep(2 * delay_s)
                os.fdatasync(file)
            return file.tell()

    content, began = os.urandom(LARGE_BYTES), time.monotonic()
    with ThreadPoolExecutor(WRITERS) as pool:
        return sum(pool.map(write, range(WRITERS))) / 1e6 / (time.monotonic() - began)


def _disk_counter(directory: Path, field: int) -> int | None:
    device = directory.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counters.read_text().split()[field]) if counters.exists() else None


def disk_requests(directory: Path) -> int | None:
    """The write requests that the directory's device has completed for all processes. None without a device."""
    return _disk_counter(directory, 4)


def disk_written_bytes(directory: Path) -> int:
    """The bytes of those requests. 0 without a device."""
    return 512 * (_disk_counter(directory, 6) or 0)


@contextlib.contextmanager
def _loopback_peer(echoes: bool) -> Iterator[socket.socket]:
    """A connection to a child process that reads everything, and may send it back."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        if (pid := os.fork()) == 0:
            try:
                peer, buffer = listener.accept()[0], bytearray(LARGE_BYTES)
                while size := peer.recv_into(buffer):
                    if echoes:
                        peer.sendall(buffer[:size])
            finally:
                os._exit(0)
        with socket.create_connection(listener.getsockname()) as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            yield connection
        os.waitpid(pid, 0)


def sample(directory: Path) -> Figures:
    figures = {"buffered_mb_per_s": _mb_per_s(_synced_appends(directory, LARGE_BYTES))}
    with contextlib.suppress(OSError):  # Some file systems have no direct I/O.
        figures["direct_mb_per_s"] = _mb_per_s(_synced_appends(directory, LARGE_BYTES, os.O_DIRECT))
    figures["disk_mb_per_s"] = max(figures.values())
    figures["sync_ms"] = 1000 * statistics.median(_synced_appends(directory, SMALL_BYTES))
    with _loopback_peer(echoes=False) as connection:
        block = bytes(LARGE_BYTES)
        figures["loopback_mb_per_s"] = _mb_per_s(_durations_s(lambda: connection.sendall(block)))
    with _loopback_peer(echoes=True) as connection:
        figures["round_trip_ms"] = 1000 * statistics.median(
            _durations_s(lambda: (connection.sendall(b"x"), connection.recv(1))))
    return figures
