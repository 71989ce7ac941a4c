"""A link with a delay, which can be cut, inside a network namespace of its own. It needs root.

A server listens on SERVER, and its client connects to REMOTE. A TUN device returns each packet with its addresses
swapped, which leaves the checksums valid. The kernel's own TCP therefore runs at both ends.
"""

import contextlib
import ctypes
import fcntl
import os
import select
import struct
import subprocess
import threading
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

SERVER, REMOTE = "10.9.0.1", "10.9.0.2"
CLONE_NEWNET, TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x40000000, 0x400454CA, 0x0001, 0x1000


def is_available() -> bool:
    return (os.access("/dev/net/tun", os.R_OK | os.W_OK)
            and subprocess.run(["unshare", "--net", "true"], check=False).returncode == 0)


class LossyLink:
    def __init__(self) -> None:
        self.delay_s, self.is_cut, self.lost_n, self._is_open = 0.0, False, 0, True
        self._device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(self._device, TUNSETIFF, struct.pack("16sH22x", b"lossy", IFF_TUN | IFF_NO_PI))
        for command in ("link set lo up", f"address add {SERVER} peer {REMOTE} dev lossy", "link set lossy up"):
            subprocess.run(["ip", *command.split()], check=True)
        self._thread = threading.Thread(target=self._carry)
        self._thread.start()

    def _carry(self) -> None:
        with contextlib.suppress(PermissionError):  # a busy machine must not add to the delay
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), -20)
        in_transit: deque[tuple[float, bytes]] = deque()
        while self._is_open:
            if select.select([self._device], [], [], 0.002)[0]:
                packet = os.read(self._device, 65536)
                is_ipv4 = packet[0] >> 4 == 4
                if is_ipv4 and self.is_cut:
                    self.lost_n += 1
                elif is_ipv4:
                    swapped = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
                    in_transit.append((time.monotonic() + self.delay_s, swapped))
            while in_transit and in_transit[0][0] <= time.monotonic():
                os.write(self._device, in_transit.popleft()[1])

    def close(self) -> None:
        self._is_open = False
        self._thread.join()
        os.close(self._device)


def run_with_link(story: Callable[[LossyLink], None]) -> None:
    """The story runs on a thread that has the namespace, and so do the processes that it starts."""

    def run() -> None:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "cannot create a network namespace")
        with contextlib.closing(LossyLink()) as link:
            story(link)

    with ThreadPoolExecutor(1) as pool:
        pool.submit(run).result()
