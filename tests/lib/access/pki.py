"""Certificates as other CAs issue them: with intermediates, any subject and any lifetime.

    root = Certificate("CN=Root", is_ca=True)
    server = Certificate("CN=server", root, hosts=["127.0.0.1"], days=2)
    write_secret(directory / "key.pem", server.key_pem)
"""

import datetime
import ipaddress
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


class Certificate:
    """Self-signed without an issuer. With negative `days`, it has expired."""

    def __init__(
        self,
        subject: str,
        issuer: Certificate | None = None,
        *,
        is_ca: bool = False,
        hosts: Sequence[str] = (),
        days: int = 365,
        key: Any = None,
    ) -> None:
        self.key: Any = key or ec.generate_private_key(ec.SECP256R1())
        self.name: x509.Name = x509.Name.from_rfc4514_string(subject)
        issuer = issuer or self
        now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
        builder = x509.CertificateBuilder(
            issuer.name, self.name, self.key.public_key(), x509.random_serial_number(), now - 9 * day, now + days * day
        ).add_extension(x509.BasicConstraints(ca=is_ca, path_length=None), critical=True)
        if hosts:
            builder = builder.add_extension(x509.SubjectAlternativeName(map(_general_name, hosts)), critical=False)
        signed = builder.sign(issuer.key, hashes.SHA256())
        self.der = signed.public_bytes(serialization.Encoding.DER)
        self.pem = signed.public_bytes(serialization.Encoding.PEM).decode()
        self.key_pem: str = self.key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        ).decode()


def write_secret(path: Path, content: str | bytes) -> Path:
    """Replaces the file in one step, because a node may be reading it."""
    new = path.with_suffix(".new")
    new.touch(mode=0o600)
    new.write_bytes(content.encode() if isinstance(content, str) else content)
    return new.replace(path)
