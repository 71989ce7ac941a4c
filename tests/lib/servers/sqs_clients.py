"""Amazon's SDK for tests. Every client has an explicit endpoint on loopback and explicit keys, and looks nothing up.

    sqs = sqs_client("http://127.0.0.1:20007")
    subprocess.run(command, env=sdk_environment())     # for a program that makes its own client

Debian's boto3 speaks only SQS's XML protocol, so a pinned one is installed into the build directory.
"""

import fcntl
import functools
import importlib
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock
from urllib.parse import urlsplit

from cluster import WITH_PROXY, build_bin, eventually

SDK = ("boto3==1.40.0", "botocore==1.40.0", "s3transfer==0.13.1")
SDK_DEPENDENCIES = ("jmespath==1.0.1", "python-dateutil==2.9.0.post0", "six==1.17.0", "urllib3==2.5.0")
REGION = "us-east-1"
LARGEST_TAGS = {f"{number:k>128}": "v" * 256 for number in range(50)}
NO_LOOKUPS = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull, "BOTO_CONFIG": os.devnull,
              "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "AWS_DEFAULT_REGION": REGION, "AWS_DEFAULTS_MODE": "legacy"}


@functools.cache
def sdk_directories() -> tuple[str, str]:
    """Installs the SDK and its dependencies, and returns the directory of each."""
    folder = build_bin().parents[1] / "sqs-sdk"
    installed = folder / " ".join(SDK + SDK_DEPENDENCIES)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists():
            subprocess.run([sys.executable, "-m", "venv", "--clear", folder], check=True)
            for name, packages in (("sdk", SDK), ("dependencies", SDK_DEPENDENCIES)):
                subprocess.run([WITH_PROXY, folder / "bin/pip", "install", "-q", "--no-deps", "--target", folder / name,
                                *packages], check=True)
            installed.touch()
    return str(folder / "sdk"), str(folder / "dependencies")


def sdk_environment() -> dict[str, str]:
    """This process's environment with the SDK on Python's path, and without the user's AWS settings and proxies."""
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}
    return kept | NO_LOOKUPS | {"PYTHONPATH": os.pathsep.join(sdk_directories())}


@functools.cache
def _session() -> Any:
    sdk, dependencies = sdk_directories()
    sys.path[:] = [sdk, *sys.path, dependencies]  # Other tests keep Debian's urllib3.
    return importlib.import_module("boto3").Session()


def sqs_client(endpoint: str, key_id: str = "test", secret: str = "test", ca: Path | None = None,
               attempts: int = 5, new_session: Callable[[], Any] | None = None, service: str = "sqs") -> Any:
    """A boto3 client. It does not validate parameters, so that the server's checks can be tested."""
    assert urlsplit(endpoint).hostname in ("127.0.0.1", "localhost"), endpoint
    # Debian's awscli installs awscrt, with which the SDK would sign in native code.
    with mock.patch.dict(os.environ, sdk_environment() | {"BOTO_DISABLE_CRT": "true"}, clear=True):
        session = _session()  # It also puts the SDK on the path.
        session = new_session() if new_session else session
        config = importlib.import_module("botocore.config").Config(
            retries={"total_max_attempts": attempts}, proxies={}, parameter_validation=False, read_timeout=120)
        return session.client(service, endpoint_url=endpoint, region_name=REGION, aws_access_key_id=key_id,
                              aws_secret_access_key=secret, verify=str(ca) if ca else None, config=config)


def error_of(operation: Any, **parameters: Any) -> str:
    """Calls a client's method, and returns its error as "CODE: MESSAGE", or "" if it succeeds."""
    try:
        operation(**parameters)
    except operation.__self__.exceptions.ClientError as error:
        return "{Code}: {Message}".format(**error.response["Error"])
    return ""


def receive(sqs: Any, url: str, count: int = 1, **parameters: Any) -> list[dict[str, Any]]:
    """Receives so many messages with all their attributes. By default they stay invisible for an hour."""
    messages: list[dict[str, Any]] = []
    parameters = {"WaitTimeSeconds": 2, "VisibilityTimeout": 3600, "MessageAttributeNames": ["All"],
                  "MessageSystemAttributeNames": ["All"], **parameters}

    def has_all() -> bool:
        wanted = min(10, count - len(messages))
        messages.extend(sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=wanted, **parameters).get("Messages", []))
        return len(messages) == count

    eventually(f"{count} messages arrive", has_all, 90, pause=0)
    return messages


def counts(sqs: Any, url: str) -> tuple[int, ...]:
    """The available, invisible and delayed messages."""
    names = [f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed")]
    attributes = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=names)["Attributes"]
    return tuple(int(attributes[name]) for name in names)


def attributes(sqs: Any, url: str) -> dict[str, str]:
    return dict(sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"])


def tags(sqs: Any, url: str) -> dict[str, str]:
    return dict(sqs.list_queue_tags(QueueUrl=url).get("Tags", {}))


def bodies(messages: list[dict[str, Any]]) -> list[str]:
    return sorted(message["Body"] for message in messages)


def redrive_policy(target: str, receives: int) -> dict[str, str]:
    """The attribute, spelled as GetQueueAttributes returns it."""
    arn = f"arn:aws:sqs:{REGION}:000000000000:{target}"
    return {"RedrivePolicy": f'{{"deadLetterTargetArn":"{arn}","maxReceiveCount":{receives}}}'}
