"""Machines for the deployment page: each has its own network, processes, /etc, /var and home directory.

They hang on a bridge of the administrator's machine, and nothing reaches the real network. The commands
ssh, scp, sudo, apt and systemctl are the stand-ins of tests/lib/hosts/stand-in. Namespaces need root.
"""

import os
import shutil
import signal
import subprocess
from pathlib import Path

from cluster import ROOT, build_bin

STAND_INS = ("ssh", "scp", "sudo", "apt", "systemctl")
ADMIN_ADDRESS = "10.0.0.100"
# What the programs need from the real /etc. The accounts and the host names are the machine's own.
SHARED_ETC = ("alternatives", "ld.so.cache", "login.defs")
BOOT = """
    mount --bind "$1/usr-local-bin" /usr/local/bin
    mount --bind "$1/var-lib" /var/lib
    mount --bind "$1/var-log" /var/log
    mount --bind "$1/etc" /etc
    ip link set lo up
    echo booted
    while :; do sleep 1000; done
"""


def are_available() -> bool:
    return subprocess.run(["unshare", "--net", "--mount", "--pid", "--fork", "true"], check=False).returncode == 0


class Machine:
    def __init__(self, network: Network, name: str, *namespaces: str) -> None:
        self.name, self.root = name, network.directory / name
        self.home, self.etc = self.root / "home", self.root / "etc"
        for directory in ("home", "etc", "var-lib", "var-log"):
            (self.root / directory).mkdir(parents=True)
        (self.root / "usr-local-bin").symlink_to(network.programs)
        subprocess.run(["cp", "--archive", *(f"/etc/{shared}" for shared in SHARED_ETC), self.etc], check=True)
        (self.etc / "passwd").write_text("root:x:0:0::/root:/bin/sh\n")
        (self.etc / "group").write_text("root:x:0:\n")
        (self.etc / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
        (self.etc / "hosts").write_text("".join(f"{address} {host}\n" for host, address in network.addresses.items()))

        self._environment = {
            "PATH": "/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin",
            "HOME": str(self.home),
            "MACHINES": str(network.directory),
            "PACKAGE_SOURCE": str(ROOT / "configs/package"),
        } | {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        boot = [
            "unshare",
            "--net",
            "--mount",
            *namespaces,
            "--fork",
            "--kill-child",
            "sh",
            "-ec",
            BOOT,
            "sh",
            self.root,
        ]
        self.process = subprocess.Popen(boot, stdout=subprocess.PIPE, text=True, start_new_session=True)
        assert self.process.stdout is not None and self.process.stdout.readline() == "booted\n"

        at = f"/proc/{self.process.pid}/ns"
        enter = f"nsenter --net={at}/net --mount={at}/mnt" + (f" --pid={at}/pid_for_children" if namespaces else "")
        (self.root / "enter").write_text(f'HOME={self.home} exec {enter} --wdns={self.home} bash -ec "$1"\n')

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs a shell script as root, in the home directory. It stops at the first failure."""
        command = ["sh", str(self.root / "enter"), script]
        return subprocess.run(
            command, env=self._environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )

    def run(self, script: str) -> str:
        done = self.attempt(script)
        assert done.returncode == 0, f"{self.name}: {script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def power_off(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.communicate()


class Network:
    """An administrator's machine, and node1.example, node2.example, ... at 10.0.0.1, 10.0.0.2, ..."""

    def __init__(self, directory: Path, count: int) -> None:
        self.directory, self.programs = directory, directory / "programs"
        self.addresses = {f"node{n}.example": f"10.0.0.{n}" for n in range(1, count + 1)}
        self.nodes: list[Machine] = []
        shutil.copytree(build_bin(), self.programs)
        for name in STAND_INS:
            shutil.copy(ROOT / "tests/lib/hosts/stand-in", self.programs / name)

    def __enter__(self) -> Network:
        self.admin = Machine(self, "admin")  # it shares our processes, so that it can enter the other machines
        try:
            self.admin.run(f"ip link add lan up type bridge; ip address add {ADMIN_ADDRESS}/24 dev lan")
            for number, (host, address) in enumerate(self.addresses.items()):
                self.nodes.append(node := Machine(self, host, "--pid", "--mount-proc"))
                self.admin.run(f"ip link add port{number} up master lan type veth peer eth0 netns {node.process.pid}")
                node.run(f"ip address add {address}/24 dev eth0; ip link set eth0 up")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for machine in (*self.nodes, self.admin):
            machine.power_off()
        for log in sorted(self.directory.glob("*/var-log/*.out")):
            print(f"--- the end of {log}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")
