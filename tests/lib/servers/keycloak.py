"""A real Keycloak and a real oauth2-proxy on loopback. `tests/lib/deps --only keycloak oauth2-proxy` installs them."""

import contextlib
import json
import os
import secrets
import shutil
import socket
import ssl
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from cluster import HOST, ClusterError, eventually

from servers.identity_provider import write_certificate

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"))
KEYCLOAK, OAUTH2_PROXY = CACHE / "flotilla-keycloak", CACHE / "flotilla-oauth2-proxy/bin/oauth2-proxy"
START_SECONDS = 1200
JVM = "-Xms64m -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.net.preferIPv4Stack=true"


@contextlib.contextmanager
def serving(command: Sequence[Any], environment: dict[str, str], log: Path, port: int) -> Iterator[None]:
    """Runs a server, from the moment at which it accepts connections."""
    with log.open("w") as output:
        process = subprocess.Popen([str(word) for word in command], env=os.environ | environment, stdout=output,
                                   stderr=subprocess.STDOUT)

    def has_started_or_ended() -> bool:
        with socket.socket() as probe:
            return process.poll() is not None or probe.connect_ex((HOST, port)) == 0

    try:
        eventually(f"{command[0]} listens", has_started_or_ended, START_SECONDS, pause=0.5)
        if process.poll() is not None:
            raise ClusterError(f"{command[0]} has ended:\n{log.read_text()}")
        yield
    finally:
        process.kill()
        process.wait()


class Keycloak:
    """It serves one realm at `port` over HTTPS, and at the next port over HTTP."""

    def __init__(self, folder: Path, port: int, realm: dict[str, Any]) -> None:
        self.folder, self.port, self.realm = folder, port, realm
        folder.mkdir()
        self.ca, self.key = write_certificate(folder)
        self.url = f"https://{HOST}:{port}"
        self.realm_url = f"{self.url}/realms/{realm['realm']}"
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}),
            urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca)))

    @contextlib.contextmanager
    def running(self) -> Iterator[Keycloak]:
        home = self.folder / "home"
        shutil.copytree(KEYCLOAK, home)  # It writes into its installation.
        (home / "data/import").mkdir(parents=True)
        (home / "data/import/realm.json").write_text(json.dumps(self.realm))
        command = [home / "bin/kc.sh", "start-dev", "--import-realm", f"--http-host={HOST}", f"--hostname={self.url}",
                   f"--https-port={self.port}", f"--http-port={self.port + 1}",
                   f"--https-certificate-file={self.ca}", f"--https-certificate-key-file={self.key}"]
        # It would otherwise look for the system's D-Bus.
        environment = {"JAVA_OPTS": JVM, "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={self.folder}/no-bus",
                       "KC_BOOTSTRAP_ADMIN_USERNAME": "admin", "KC_BOOTSTRAP_ADMIN_PASSWORD": "admin"}
        with serving(command, environment, self.folder / "log", self.port):
            eventually("the realm is imported", lambda: self.request(self.realm_url), START_SECONDS, pause=0.5)
            yield self

    def request(self, url: str, form: dict[str, str] | None = None, **more: Any) -> Any:
        body = urllib.parse.urlencode(form).encode() if form else None
        with self.opener.open(urllib.request.Request(url, body, **more), timeout=120) as response:
            return json.loads(response.read() or "null")

    def token(self, client: str, secret: str) -> dict[str, Any]:
        form = {"grant_type": "client_credentials", "client_id": client, "client_secret": secret}
        return dict(self.request(f"{self.realm_url}/protocol/openid-connect/token", form))

    def tokens_of_person(self, client: str, user: str, password: str, secret: str = "") -> dict[str, Any]:
        """The client must allow direct access grants. A public one has no secret."""
        form = {"grant_type": "password", "client_id": client, "username": user, "password": password,
                "scope": "openid"} | ({"client_secret": secret} if secret else {})
        return dict(self.request(f"{self.realm_url}/protocol/openid-connect/token", form))

    def set_membership(self, user: str, group_path: str, is_member: bool) -> None:
        form = {"grant_type": "password", "client_id": "admin-cli", "username": "admin", "password": "admin"}
        token = self.request(f"{self.url}/realms/master/protocol/openid-connect/token", form)["access_token"]
        api, headers = f"{self.url}/admin/realms/{self.realm['realm']}", {"Authorization": f"Bearer {token}"}
        member = self.request(f"{api}/users?exact=true&username={user}", headers=headers)[0]
        group = self.request(f"{api}/group-by-path{group_path}", headers=headers)
        self.request(f"{api}/users/{member['id']}/groups/{group['id']}", headers=headers,
                     method="PUT" if is_member else "DELETE")


def oauth2_proxy(folder: Path, config: str, port: int, client_secret: str,
                 cas: Sequence[Path]) -> contextlib.AbstractContextManager[None]:
    (folder / "oauth2-proxy.toml").write_text(config)
    (folder / "trusted.pem").write_text("".join(ca.read_text() for ca in cas))
    environment = {"OAUTH2_PROXY_CLIENT_SECRET": client_secret, "OAUTH2_PROXY_COOKIE_SECRET": secrets.token_hex(16),
                   "SSL_CERT_FILE": str(folder / "trusted.pem")}
    return serving([OAUTH2_PROXY, "--config", folder / "oauth2-proxy.toml"], environment, folder / "oauth2-proxy.log",
                   port)
