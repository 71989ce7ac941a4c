"""Runs `flotilla migrate` on a terminal, as an operator does."""

import contextlib
import os
import pty
import subprocess
import threading

from cluster import eventually
from sources import TIMEOUT_S


class Migration:
    def __init__(self, target, *words):
        self.output = ""
        self._terminal, inner = pty.openpty()
        command = [target.binary("flotilla"), "--controllers", target.controller_addresses, "--certs", target.admin,
                   "migrate", *words]
        self._process = subprocess.Popen(list(map(str, command)), stdin=inner, stdout=inner, stderr=inner)
        os.close(inner)
        self._thread = threading.Thread(target=self._read, daemon=True)
        self._thread.start()

    def _read(self):
        with contextlib.suppress(OSError):  # EIO, once the command has exited
            while data := os.read(self._terminal, 65536):
                self.output += data.decode(errors="replace")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()
        self._thread.join()
        os.close(self._terminal)
        print(self.output.replace("\r\n", "\n").replace("\r", "\n"))

    def wait_for(self, text):
        def is_printed():
            is_running = self._thread.is_alive()
            assert is_running or text in self.output, f"migrate has exited without printing {text!r}"
            return text in self.output

        eventually(f"migrate prints {text!r}", is_printed, 2 * TIMEOUT_S, pause=0.02)

    def answer(self, word):
        os.write(self._terminal, f"{word}\n".encode())

    def exit_status(self):
        return self._process.wait(TIMEOUT_S)
