"""cluster -- clusters for tests: examples/local-cluster, imported, with what tests need besides.

    from cluster import TestCluster                    # sys.path has tests/lib

    with TestCluster(folder, brokers=5) as cluster:    # up and ready; down at the end, whatever happens
        cluster.flotilla("topic", "create", "t", "--wait")
        leader = cluster.topic("t")["partitions"][0]["leader"]
        cluster[f"broker{leader}"].kill()
        cluster.wait_settled()

Ports are free ones, so that several clusters can run at once. At the end of a failed test the last lines
of each log are printed.
"""
import contextlib
import importlib.machinery
import importlib.util
import json
import os
import re
import socket
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def _load(path):
    loader = importlib.machinery.SourceFileLoader("local_cluster", str(path))
    spec = importlib.util.spec_from_loader("local_cluster", loader)
    module = importlib.util.module_from_spec(spec)
    keep, sys.dont_write_bytecode = sys.dont_write_bytecode, True
    try:
        loader.exec_module(module)
    finally:
        sys.dont_write_bytecode = keep
    return module


local_cluster = _load(ROOT / "examples/local-cluster")
ClusterError = local_cluster.ClusterError
HOST = local_cluster.HOST
ACCEPTS_ACLS = "controllers:development=true"  # a setting for a cluster that stores ACLs, but checks none


WITH_PROXY = ROOT / "tests/lib/with-proxy"  # precedes a command that downloads
PRESET = os.environ.get("TESTS_PRESET", "release")


def build_bin(preset=PRESET):
    """The programs of a build, as tests/lib/build makes them."""
    return Path(os.environ.get("TESTS_BUILD", ROOT / "build")) / preset / "bin"


def is_sanitized():
    return b"__asan_init" in (build_bin() / "flotilla").read_bytes()


PORT_RANGES = [base for base in range(10000, 32000, local_cluster.PORTS_END) if not 18600 < base < 20000]
RESERVATIONS_MAX = 4
_reservations = {}  # first port -> the socket whose abstract name reserves the range


def free_ports(count=local_cluster.PORTS_END):
    """Reserves a range of unused ports below the ephemeral range and returns its first port.

    The reservation keeps other test processes out of the range while its servers start or restart.
    It lasts until release_ports, until this process exits, or for RESERVATIONS_MAX more calls."""
    assert count <= local_cluster.PORTS_END
    if len(_reservations) == RESERVATIONS_MAX:
        release_ports(next(iter(_reservations)))
    for i in range(len(PORT_RANGES)):
        base = PORT_RANGES[(os.getpid() + i) % len(PORT_RANGES)]
        reservation = socket.socket(socket.AF_UNIX)
        with contextlib.suppress(OSError):
            reservation.bind(f"\0flotilla-test-ports-{base}")
            if all(_is_free(port) for port in range(base, base + count)):
                _reservations[base] = reservation
                return base
        reservation.close()
    raise ClusterError(f"no range of {count} ports is free between {PORT_RANGES[0]} and {PORT_RANGES[-1]}")


def release_ports(base):
    if reservation := _reservations.pop(base, None):
        reservation.close()


def _is_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind((HOST, port))
        except OSError:
            return False
        return True


def eventually(what, check, seconds=30, pause=0.1):
    """Calls check until it answers something true, and returns that. Errors of the check count as "not
    yet"; the last one is told."""
    until = time.monotonic() + seconds
    while True:
        seen = None
        try:
            if result := check():
                return result
        except (ClusterError, OSError, subprocess.SubprocessError, KeyError, IndexError) as error:
            seen = error
        if time.monotonic() > until:
            raise ClusterError(f"not within {seconds:g} s: {what}" + (f" ({seen})" if seen else "")) from seen
        time.sleep(pause)


HTTP_CACHE_S = 0.9  # FRESH_US in common/net/http_probes.c


def let_http_cache_expire() -> None:
    """After this call, every node serves /metrics and /readyz from a rendering made after the call began.

    A node reuses one rendering for HTTP_CACHE_S, and a response does not reveal its age. Call this before a
    baseline, or before asserting that a value has not changed. To wait for a value, use `eventually`."""
    time.sleep(HTTP_CACHE_S)


class Flotilla(ClusterError):
    """The flotilla command failed: its exit status and its words."""

    def __init__(self, words, done):
        super().__init__(f"flotilla {' '.join(words)} ended with {done.returncode}: {done.stderr.strip()}")
        self.status, self.stdout, self.stderr = done.returncode, done.stdout, done.stderr


LINE = re.compile(r"(?P<time>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+Z) \[(?P<level>[A-Z]+)\] (?P<text>.*)")


class TestCluster(local_cluster.Cluster):
    """A cluster of its own for a test, beginning from nothing in `folder`."""

    __test__ = False  # not a test case, whatever its name suggests to collectors

    def __init__(self, folder, controllers=3, brokers=3, settings=(), binaries=None, port=None):
        self.first_port = port or free_ports()
        local_cluster.Cluster.make(folder, controllers, brokers, self.first_port, settings, binaries or build_bin())
        super().__init__(folder)

    def __enter__(self):
        try:
            self.up()
        except BaseException:
            self._tell()
            self.down(seconds=5)
            raise
        return self

    def __exit__(self, kind, *_):
        if kind is not None:
            self._tell()
        killed = self.down(seconds=5 if kind else local_cluster.STOP_SECONDS)
        release_ports(self.first_port)
        if kind is None and killed:
            raise ClusterError(f"{', '.join(killed)} did not end on SIGTERM")

    def _tell(self):
        for node in self.nodes.values():
            print(f"--- {node.name}, {node.state()}, the end of {node.log}:{node.log_tail(6)}", file=sys.stderr)

    # -- the flotilla command --

    def run(self, *words, stdin=None, seconds=120, **more):
        """The command as it is: a CompletedProcess, whatever it ended with."""
        environment = {k: v for k, v in os.environ.items() if not k.startswith("FLOTILLA_")}
        environment["FLOTILLA_CONTROLLERS"] = self.controller_addresses
        environment.setdefault("XDG_CACHE_HOME", str(self.folder / "cache"))
        return subprocess.run([str(self.binary("flotilla")), *map(str, words)], input=stdin, text=True,
                              capture_output=True, timeout=seconds, env=environment, check=False, **more)

    def flotilla(self, *words, **more):
        """Its standard output; class Flotilla is raised unless it ended with 0."""
        words = [str(word) for word in words]
        done = self.run(*words, **more)
        if done.returncode != 0:
            raise Flotilla(words, done)
        return done.stdout

    def ask(self, *words, **more):
        """The same with -o json, decoded."""
        return json.loads(self.flotilla(*words, "-o", "json", **more))

    def topic(self, name):
        return self.ask("topic", "describe", name)["topics"][0]

    def cluster_status(self):
        return self.ask("cluster", "status")

    def wait_settled(self, seconds=60):
        self.flotilla("cluster", "status", "--wait", "--timeout", f"{int(seconds)}s", seconds=seconds + 10)

    def leading_controller(self):
        """Its node, as a majority confirms it."""
        leaders = eventually("a controller leads",
                             lambda: [c["node_id"] for c in self.ask("controller", "verify") if c.get("is_leader")])
        return self[f"controller{leaders[0]}"]

    # -- logs and metrics --

    def log_lines(self, name):
        """(time, level, text) of each line of the log in our form; the rest (sanitizers) has level None."""
        for line in self[name].log.read_text(errors="replace").splitlines():
            m = LINE.fullmatch(line)
            yield (m["time"], m["level"], m["text"]) if m else (None, None, line)

    def wait_line(self, name, pattern, seconds=30):
        """The first line whose text matches the whole pattern: its re.Match."""
        regex = re.compile(pattern)
        return eventually(f"a line in the log of {name} like {pattern}",
                          lambda: next((m for _, _, text in self.log_lines(name) if (m := regex.fullmatch(text))), None),
                          seconds)

    def metrics(self, name):
        """{'requests_total{api="Fetch"}': 12.0, ...}, up to HTTP_CACHE_S old: see let_http_cache_expire."""
        with urllib.request.urlopen(f"http://{self[name].address('http')}/metrics", timeout=60) as answer:
            text = answer.read().decode()
        pairs = (line.rsplit(" ", 1) for line in text.splitlines() if line and not line.startswith("#"))
        return {key: float(value) for key, value in pairs}

    def descriptors(self, name):
        return len(os.listdir(f"/proc/{self[name].pid()}/fd"))

    def replica_folders(self, name):
        """Names of the replicas' folders on that broker's disk."""
        with contextlib.suppress(FileNotFoundError):
            return sorted(p.name for p in (self[name].data / "partitions").iterdir() if p.is_dir())
        return []
