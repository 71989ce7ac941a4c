"""An OAuth identity provider on loopback, and a secured cluster that trusts it.

    with IdentityProvider(directory) as provider, OAuthCluster(folder, provider) as cluster:
        token = provider.token("alice")
"""
import datetime
import http.server
import ipaddress
import json
import ssl
import threading
import time
from pathlib import Path
from typing import Any

import jwt
from cluster import HOST
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from servers.secure_cluster import SecureCluster

ISSUER, AUDIENCE = "https://login.example", "kafka"


def write_certificate(directory: Path) -> tuple[Path, Path]:
    """Returns the files of a self-signed certificate for the loopback address, and of its key."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "identity provider")])
    now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number(), now - day, now + day)
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(HOST))]), critical=False)
        .sign(key, hashes.SHA256()))
    paths = directory / "provider.pem", directory / "provider-key.pem"
    paths[0].write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    paths[1].write_bytes(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                           serialization.NoEncryption()))
    return paths


def public_jwk(key: Any) -> dict[str, Any]:
    if isinstance(key, rsa.RSAPrivateKey):
        return dict(json.loads(jwt.algorithms.RSAAlgorithm.to_jwk(key.public_key())))
    point = key.public_key().public_numbers()  # PyJWT would drop leading zeros, which RFC 7518 forbids
    size = (key.key_size + 7) // 8
    x, y = (jwt.utils.base64url_encode(number.to_bytes(size, "big")).decode() for number in (point.x, point.y))
    return {"kty": "EC", "crv": f"P-{key.key_size}", "x": x, "y": y}


class Handler(http.server.BaseHTTPRequestHandler):
    server: IdentityProvider

    def do_GET(self) -> None:
        self.server.paths.append(self.path)
        keys = [{**public_jwk(key), "kid": key_id} for key_id, key in self.server.keys.items()]
        body = json.dumps({"keys": keys}).encode() + b" " * self.server.padding_bytes
        self.send_response(self.server.status)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


class IdentityProvider(http.server.ThreadingHTTPServer):
    """Serves its key set over HTTPS. A test may change `keys`, `status` and `padding_bytes`."""

    def __init__(self, directory: Path) -> None:
        super().__init__((HOST, 0), Handler)
        self.ca, key = write_certificate(directory)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.ca, key)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"https://{HOST}:{self.server_port}"
        self.keys: dict[str, Any] = {"rsa": rsa.generate_private_key(65537, 2048),
                                     "ec": ec.generate_private_key(ec.SECP256R1()),
                                     "ES384": ec.generate_private_key(ec.SECP384R1()),
                                     "ES512": ec.generate_private_key(ec.SECP521R1())}
        self.paths: list[str] = []  # of all requests so far
        self.status, self.padding_bytes = 200, 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def token(self, user: str, key_id: str = "rsa", key: Any = None, header: dict[str, Any] | None = None,
              **claims: Any) -> str:
        key = key or self.keys[key_id]
        algorithm = "RS256" if isinstance(key, rsa.RSAPrivateKey) else "ES256"
        claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": user, "exp": int(time.time()) + 3600, **claims}
        return jwt.encode(claims, jwt.Key.load(key, algorithm), algorithm, {"kid": key_id, **(header or {})})


class OAuthCluster(SecureCluster):
    """Its Kafka listeners offer every mechanism."""

    def __init__(self, folder: Path, provider: IdentityProvider, **more: Any) -> None:
        super().__init__(folder, **more)
        self.environment["no_proxy"] = HOST
        self.extra_lines = (f"oauth.jwks: {provider.url}/keys\noauth.jwks_ca: {provider.ca}\n"
                            f"oauth.issuer: {ISSUER}\noauth.audience: {AUDIENCE}\n")
        for node in self.brokers():
            lines = node.security_configuration().replace("PLAIN]", "PLAIN, OAUTHBEARER]")
            node.security_configuration = lambda lines=lines: lines + self.extra_lines


class GroupsCluster(OAuthCluster):
    """All its nodes read the claim `groups`, and the console takes a token from the header X-Token."""

    def __init__(self, folder: Path, provider: IdentityProvider, **more: Any) -> None:
        super().__init__(folder, provider, **more)
        self.provider = provider
        self.extra_lines += "oauth.groups_claim: groups\n"
        for node in self.controllers():
            lines = f"{node.security_configuration()}{self.extra_lines}console_token_header: X-Token\n"
            node.security_configuration = lambda lines=lines: lines
