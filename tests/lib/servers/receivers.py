"""Receivers of alerts on loopback: mocks of the hosted services, and Debian's Alertmanager.

The mocks have the limits and errors that the services document. None was compared with its service."""

import contextlib
import json
import os
import re
import subprocess
import threading
import urllib.request
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from cluster import HOST, eventually, free_ports, release_ports

SECRET = "s3cr3t0123456789abcdef0123456789"  # in every URL and key, and as long as a PagerDuty key
ALERTMANAGER = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"),
                    "flotilla-alertmanager/usr/bin/prometheus-alertmanager")


# Each returns the status, and the text that a person would see. An exception becomes HTTP 400.
def slack(body: Any) -> tuple[int, str]:
    (block,) = body["blocks"]
    assert body["text"] and block["type"] == "section" and block["text"]["type"] == "plain_text"
    assert 0 < len(block["text"]["text"]) <= 3000
    return 200, block["text"]["text"]


def discord(body: Any) -> tuple[int, str]:
    assert 0 < len(body["content"]) <= 2000 and body["allowed_mentions"] == {"parse": []}
    before, code_block, after = body["content"].split("```")
    assert not before and not after
    return 204, code_block


def teams(body: Any) -> tuple[int, str]:
    (attachment,) = body["attachments"]
    assert len(json.dumps(body)) <= 28_000 and body["type"] == "message"
    assert attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
    assert attachment["content"]["type"] == "AdaptiveCard"
    runs = [run for block in attachment["content"]["body"] for run in block["inlines"]]
    assert all(run["type"] == "TextRun" for run in runs)  # a TextBlock would render Markdown
    return 202, "\n".join(run["text"] for run in runs)


def pagerduty(body: Any) -> tuple[int, str]:
    assert body["routing_key"] == SECRET and 0 < len(body["dedup_key"]) <= 255
    if body["event_action"] == "resolve":
        return 202, f"{body['dedup_key']} has ended"
    payload = body["payload"]
    assert body["event_action"] == "trigger" and 0 < len(payload["summary"]) <= 1024 and payload["source"]
    assert payload["severity"] in ("critical", "error", "warning", "info")
    return 202, payload["summary"]


def ntfy(body: Any) -> tuple[int, str]:
    assert re.fullmatch(r"[-\w]{1,64}", body["topic"]) and body["priority"] in range(1, 6)
    assert len(body["message"].encode()) <= 4096 and not body.get("markdown")
    return 200, f"{body['title']}\n{body['message']}"


def webhook(body: Any) -> tuple[int, str]:
    assert set(body) == {"key", "state", "code", "urgency", "cluster", "title", "text", "time"}
    assert len(body["title"].encode()) <= 120 and len(body["text"].encode()) <= 1000
    return 200, f"{body['title']}\n{body['text']}"


SERVICES: dict[str, Callable[[Any], tuple[int, str]]] = {
    service.__name__: service for service in (slack, discord, teams, pagerduty, ntfy, webhook)}


class Mocks(ThreadingHTTPServer):
    """Serves /NAME/SECRET. Any other name than a service's accepts everything."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), Handler)
        self.shown: list[tuple[str, str]] = []  # the name and the text of each accepted request
        self.authorizations: dict[str, str] = {}
        self.errors: dict[str, list[int]] = {}  # the statuses of a name's next requests

    def url(self, name: str) -> str:
        return f"http://{HOST}:{self.server_port}/{name}/{SECRET}"

    def texts(self, name: str, words: str = "") -> list[str]:
        return [text for receiver, text in self.shown if receiver == name and words in text]


class Handler(BaseHTTPRequestHandler):
    server: Mocks

    def do_POST(self) -> None:
        name = self.path.split("/")[1]
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, text = 200, body.decode()
        if self.server.errors.get(name):
            status = self.server.errors[name].pop(0)
        elif name in SERVICES:
            try:
                assert self.headers["Content-Type"] == "application/json"
                status, text = SERVICES[name](json.loads(body))
            except (AssertionError, KeyError, TypeError, ValueError):
                status = 400
        if status < 300:
            self.server.authorizations[name] = self.headers.get("Authorization", "")
            self.server.shown.append((name, text))
        reply = b"" if status == 204 else self.path.encode()  # services repeat the URL in their errors
        self.send_response(status)
        self.send_header("Content-Length", str(len(reply)))
        self.send_header("Location", self.server.url("redirected"))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_POST

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def serve_mocks() -> Iterator[Mocks]:
    with Mocks() as mocks:
        threading.Thread(target=mocks.serve_forever, daemon=True).start()
        try:
            yield mocks
        finally:
            mocks.shutdown()


def active_alerts(url: str) -> Any:
    with urllib.request.urlopen(url, timeout=30) as response:
        return json.load(response)


@contextlib.contextmanager
def run_alertmanager(directory: Path, forwards_to: str) -> Iterator[str]:
    """Yields the URL of its alerts. It joins no cluster."""
    port = free_ports()
    route = {"receiver": "mock", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s"}
    config = {"route": route, "receivers": [{"name": "mock", "webhook_configs": [{"url": forwards_to}]}]}
    (directory / "alertmanager.yaml").write_text(json.dumps(config))
    url = f"http://{HOST}:{port}/api/v2/alerts"
    with subprocess.Popen([ALERTMANAGER, f"--config.file={directory}/alertmanager.yaml",
                           f"--storage.path={directory}/alertmanager", f"--web.listen-address={HOST}:{port}",
                           "--cluster.listen-address="]) as process:
        try:
            eventually("Alertmanager serves", lambda: active_alerts(url) == [], 120)
            yield url
        finally:
            process.kill()
            release_ports(port)
