"""A minimal Debian in a directory, for testing installations. It needs root."""

import contextlib
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from cluster import WITH_PROXY

HOST_CODENAME = re.findall(r"^VERSION_CODENAME=(\w+)", Path("/etc/os-release").read_text(), re.M)[0]
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root",
               "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C.UTF-8"}
# Unlike chroot, pivot_root lets the programs inside create namespaces, as some tests do. The mounts are private to the
# command, so they disappear with it.
ENTER = """set -e
mount --bind "$0" "$0"
cd "$0"
mount --rbind /dev dev
mount --rbind /sys sys
mount -t proc proc proc
pivot_root . mnt
umount --lazy /mnt
cd /
exec "$@"
"""


class Debian:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.prefix = ["unshare", "--mount", "sh", "-c", ENTER, str(root)]

    def run(self, *command: object) -> str:
        return subprocess.run([*self.prefix, *map(str, command)], env=ENVIRONMENT, check=True, text=True,
                              stdout=subprocess.PIPE).stdout


def is_possible() -> bool:
    return subprocess.run(["unshare", "--mount", "true"], check=False).returncode == 0


@contextlib.contextmanager
def bootstrapped(root: Path, codename: str, *options: str) -> Iterator[Debian]:
    """It uses the host's package mirror. After a failure the directory stays."""
    query = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", f"Codename: {HOST_CODENAME}"]
    mirror = subprocess.run(query, check=True, text=True, stdout=subprocess.PIPE).stdout.split()[0]
    subprocess.run([WITH_PROXY, "debootstrap", "--variant=minbase", *options, codename, root, mirror], check=True,
                   stdout=subprocess.DEVNULL, env=os.environ | {"TMPDIR": "/tmp"})
    shutil.copy("/etc/hosts", root / "etc")
    yield Debian(root)
    shutil.rmtree(root)
