"""What the tests of cloud identities share."""

import os
import subprocess
import tarfile
from pathlib import Path
from typing import Any

from cluster import build_bin, eventually
from servers.cloud import HIDDEN, FakeMsk


def await_bucket(cluster: Any) -> None:
    eventually("the bucket works", lambda: cluster.flotilla("remote", "check"), 120, pause=0.3)


def assert_no_secret(cluster: Any, folder: Path, *more_secrets: str) -> None:
    cluster.flotilla("debug", "bundle", folder / "bundle.tar.gz")
    with tarfile.open(folder / "bundle.tar.gz") as bundle:
        shown = "".join(file.read().decode() for member in bundle if (file := bundle.extractfile(member)))
    shown += "".join(node.log.read_text() for node in cluster.nodes.values())
    leaks = [line for line in shown.splitlines() if any(secret in line for secret in (HIDDEN, *more_secrets))]
    assert not leaks, leaks


def run_cli(*words: object, **variables: object) -> subprocess.CompletedProcess[str]:
    """The command gets none of the caller's AWS settings."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "FLOTILLA_"))}
    environment = inherited | {name: str(value) for name, value in variables.items()}
    return subprocess.run([build_bin() / "flotilla", *map(str, words)], env=environment, capture_output=True, text=True,
                          timeout=300, check=False)


def msk_properties(folder: Path, msk: FakeMsk) -> Path:
    (folder / "msk.properties").write_text(
        f"bootstrap.servers={msk.bootstrap}\nsecurity.protocol=SASL_SSL\nssl.truststore.location={msk.ca}\n"
        "sasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;\n"
        "sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler\n")
    return folder / "msk.properties"
