"""Power losses on real file systems, for root. The kernel's shutdown of one drops all that it has not committed."""

import contextlib
import fcntl
import os
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

FS_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


def _run(*words: str | Path) -> None:
    subprocess.run(words, check=True)


@contextlib.contextmanager
def mounted_disk(folder: Path, file_system: str = "ext4") -> Iterator[Path]:
    """Mounts a new file system on a new directory. Its image lies beside that."""
    folder.mkdir()
    with folder.with_suffix(".image").open("wb") as image:
        image.truncate(2 << 30)
    _run(f"mkfs.{file_system}", "-q", image.name)
    _run("mount", "-o", "loop", image.name, folder)
    try:
        yield folder
    finally:
        _run("umount", "--lazy", folder)


def cut_power(disk: Path, *brokers: Any) -> None:
    """Kills the brokers that use the disk, and mounts what is left of it."""
    descriptor = os.open(disk, os.O_RDONLY)
    fcntl.ioctl(descriptor, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
    os.close(descriptor)
    for broker in brokers:
        broker.kill()
    # Another test's mount namespace can keep the dead file system alive, so a copy of the image is mounted.
    image, copy = disk.with_suffix(".image"), disk.with_suffix(".copy")
    _run("umount", "--lazy", disk)
    _run("cp", "--sparse=always", image, copy)
    copy.rename(image)
    _run("mount", "-o", "loop", image, disk)
