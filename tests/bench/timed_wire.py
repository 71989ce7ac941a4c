"""Raw requests for benchmarks, whose times exclude Python's encoding and decoding."""

import time
from typing import Any

from wire import APIS, Connection, request_header, response_body


def frame(api: str, version: int, **fields: Any) -> bytes:
    return request_header(APIS[api], version, 1) + APIS[api].encode("request", version, fields)


def decode(api: str, version: int, data: bytes) -> dict[str, Any]:
    return APIS[api].decode("response", version, response_body(APIS[api], version, data)[1])


def timed_ask(connection: Connection, api: str, version: int, **fields: Any) -> tuple[dict[str, Any], float]:
    """Returns the response, and the milliseconds between sending and receiving."""
    request = frame(api, version, **fields)
    begun = time.perf_counter()
    connection.send(request)
    data = connection.receive()
    ms = (time.perf_counter() - begun) * 1000
    return decode(api, version, data), ms
