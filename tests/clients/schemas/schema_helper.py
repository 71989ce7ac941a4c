"""Speaks controller/decode/helper_protocol.h, so that an oracle can ask many questions without a cluster."""

import contextlib
import socket
import struct
import subprocess
from collections.abc import Callable, Iterator

from cluster import build_bin

AVRO, PROTOBUF, JSON = range(3)
COMPARE, BACKWARD = 5, 1


@contextlib.contextmanager
def checker(language: int) -> Iterator[Callable[[str, str], str]]:
    """Yields a function that returns why a reader's schema cannot read a writer's, or "" if it can."""

    def problems(reader: str, writer: str) -> str:
        schemas = b"".join(
            struct.pack(">bbi", language, 0, len(text)) + text for text in (reader.encode(), writer.encode())
        )
        request = struct.pack(">bi", COMPARE, 0) + schemas + bytes([BACKWARD])
        ours.sendall(struct.pack(">ii", 4 + len(request), len(request)) + request)
        response = responses.read(int.from_bytes(responses.read(4), "big"))[4:]
        assert response[:1] == b"\0" and b"OLD_SCHEMA_INVALID" not in response, (response, reader, writer)
        return response[1:].decode()

    ours, theirs = socket.socketpair()
    command = [build_bin() / "flotilla-schema-helper", "--protocol=4"]
    with subprocess.Popen(command, stdin=theirs), ours, ours.makefile("rb") as responses:
        theirs.close()
        yield problems
