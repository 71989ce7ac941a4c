"""A proxy in front of one plaintext broker, which counts requests and can change responses."""

import contextlib
import socketserver
import struct
import threading
from collections.abc import Callable
from typing import Any

from cluster import HOST
from wire import BY_KEY, Connection, WireError, response_body

Message = dict[str, Any]


class KafkaProxy(socketserver.ThreadingTCPServer):
    """`edits` maps the name of an API to a function that gets the request and changes the response in place."""

    daemon_threads = True

    def __init__(self, broker: str, **edits: Callable[[Message, Message], None]) -> None:
        super().__init__((HOST, 0), _Relay)
        self.broker = broker
        self.bootstrap = f"{HOST}:{self.server_address[1]}"
        self.edits = {"Metadata": self._advertise, **edits}
        self.answers: dict[str, Callable[[Message], Message]] = {}  # by API; these requests are not passed on
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def _advertise(self, _request: Message, response: Message) -> None:
        for broker in response["brokers"]:
            broker["port"] = self.server_address[1]

    def answered(self, request: bytes) -> bytes | None:
        key, version, correlation_id, client_id_bytes = struct.unpack_from(">hhih", request)
        api = BY_KEY[key]
        if api.name not in self.answers:
            return None
        tags = bytes(api.is_flexible(version))
        fields = api.decode("request", version, request[10 + max(client_id_bytes, 0) + len(tags):])
        body = api.encode("response", version, self.answers[api.name](fields))
        return struct.pack(">i", correlation_id) + tags + body

    def edited(self, request: bytes, response: bytes) -> bytes:
        key, version, _, client_id_bytes = struct.unpack_from(">hhih", request)
        api = BY_KEY[key]
        self.requests.append(api.name)
        if api.name not in self.edits:
            return response
        _, body = response_body(api, version, response)
        fields = api.decode("response", version, body)
        header_bytes = 10 + max(client_id_bytes, 0) + api.is_flexible(version)
        self.edits[api.name](api.decode("request", version, request[header_bytes:]), fields)
        return response[:-len(body)] + api.encode("response", version, fields)


class _Relay(socketserver.StreamRequestHandler):
    server: KafkaProxy
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with contextlib.suppress(OSError, WireError), Connection(self.server.broker, 120) as broker:
            while size := self.rfile.read(4):
                request = self.rfile.read(int.from_bytes(size, "big"))
                if (response := self.server.answered(request)) is None:
                    broker.send(request)
                    response = self.server.edited(request, broker.receive())
                self.wfile.write(struct.pack(">i", len(response)) + response)
