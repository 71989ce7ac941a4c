"""Stands in for flotilla-schema-helper, and passes each request to the real one.

Usage: helper_relay.py LOG HELPER PROTOCOL. LOG gets a line with the numbers of calls and of results for each round
trip. A request that contains CRASH ends this process by a signal instead.
"""

import os
import signal
import socket
import subprocess
import sys


def receive(connection: socket.socket) -> bytes:
    size = connection.recv(4, socket.MSG_WAITALL)
    return size + connection.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL) if size else b""


def fields_in(message: bytes) -> int:
    count, position = 0, 4
    while position < len(message):
        count, position = count + 1, position + 4 + int.from_bytes(message[position:position + 4], "big")
    return count


def main(log_path: str, *command: str) -> None:
    caller, (ours, theirs) = socket.socket(fileno=0), socket.socketpair()
    with subprocess.Popen(command, stdin=theirs.fileno()), ours, open(log_path, "a") as log:
        theirs.close()
        while request := receive(caller):
            if b"CRASH" in request:
                os.kill(os.getpid(), signal.SIGUSR1)
            ours.sendall(request)
            response = receive(ours)
            print(fields_in(request), fields_in(response), file=log, flush=True)
            caller.sendall(response)


if __name__ == "__main__":
    main(*sys.argv[1:])
