"""A RabbitMQ cluster on loopback, from the Debian packages that `tests/lib/deps --only unpacked-rabbitmq` unpacks.

It has its own ports, port mapper (epmd), cookie and files, so it never meets another RabbitMQ on this machine."""

import contextlib
import os
import secrets
import signal
import subprocess
from pathlib import Path

from cluster import HOST, ClusterError, eventually, free_ports, release_ports

LIB = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "flotilla-rabbitmq/usr/lib"
NODES = (1, 2, 3)
START_S = 300


class RabbitCluster:
    def __init__(self, folder: Path) -> None:
        self.folder, self.cookie = folder, secrets.token_hex(16)
        self.erts = next(LIB.glob("erlang/erts-*/bin"))
        self.epmd_port = free_ports(1 + 2 * len(NODES))
        self.ports = [self.epmd_port + number for number in NODES]
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self) -> None:
        """The nodes start one after the other, so that they form one cluster."""
        (self.folder / "bin").mkdir(parents=True)
        (self.folder / "bin/erl").symlink_to(self.erts / "erlexec")  # Debian's script assumes /usr/lib.
        self._spawn("epmd", [self.erts / "epmd", "-address", HOST, "-port", str(self.epmd_port)], {})
        for number in NODES:
            self._start_node(number)

    def kill(self) -> None:
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self.processes.clear()
        release_ports(self.epmd_port)

    def replicas_of_quorum_queues(self) -> int:
        """The replicas that have a directory, over all nodes."""
        return len(list(self.folder.glob("node*/data/*/quorum/*/*/config")))

    def _spawn(self, name: str, command: list[str | Path], environment: dict[str, str]) -> Path:
        log = self.folder / f"{name}.log"
        with log.open("w") as output:
            self.processes.append(subprocess.Popen(command, env=environment, cwd=self.folder, start_new_session=True,
                                                   stdin=subprocess.DEVNULL, stdout=output, stderr=output))
        return log

    def _start_node(self, number: int) -> None:
        home = self.folder / f"node{number}"
        home.mkdir()
        (home / "rabbitmq.conf").write_text(
            f"listeners.tcp.1 = {HOST}:{self.ports[number - 1]}\n"
            f"distribution.listener.interface = {HOST}\n"
            "cluster_formation.peer_discovery_backend = classic_config\n"
            + "".join(f"cluster_formation.classic_config.nodes.{n} = node{n}@localhost\n" for n in range(1, number)))
        server = next(LIB.glob("rabbitmq/lib/*/sbin/rabbitmq-server"))
        log = self._spawn(home.name, [server], self._environment(number, home))

        def has_started() -> bool:
            return "Server startup complete" in log.read_text()

        eventually("RabbitMQ starts", lambda: has_started() or self.processes[-1].poll() is not None, START_S)
        if not has_started():
            raise ClusterError(f"RabbitMQ has exited: {log.read_text()[-2000:]}")

    def _environment(self, number: int, home: Path) -> dict[str, str]:
        own = {
            "NODENAME": f"node{number}@localhost",
            "DIST_PORT": self.ports[-1] + number,
            "CONFIG_FILE": home / "rabbitmq.conf",
            "ADVANCED_CONFIG_FILE": home / "advanced.config",
            "CONF_ENV_FILE": home / "env.conf",
            "ENABLED_PLUGINS_FILE": home / "plugins",
            "MNESIA_BASE": home / "data",
            "LOG_BASE": home,
            "LOGS": "-",
            # Schedulers that spin would take the shared cores from the other nodes.
            "SERVER_ADDITIONAL_ERL_ARGS": f"+sbwt none +sbwtdcpu none +sbwtdio none -setcookie {self.cookie}",
        }
        return {
            **{f"RABBITMQ_{name}": str(value) for name, value in own.items()},
            "PATH": f"{self.folder / 'bin'}:/usr/bin:/bin", "HOME": str(home), "LANG": "C.UTF-8",
            "ROOTDIR": str(LIB / "erlang"), "BINDIR": str(self.erts), "EMU": "beam", "PROGNAME": "erl",
            "ERL_EPMD_PORT": str(self.epmd_port), "ERL_EPMD_ADDRESS": HOST,
            "ERL_FLAGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
            "RUNNING_UNDER_SYSTEMD": "true",  # The script then becomes the server, instead of forking it.
        }
