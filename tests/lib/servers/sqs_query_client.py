"""A boto3 client that speaks SQS's Query protocol. It is the pinned SDK of sqs_clients.py, with the description
of SQS from the last botocore that used this protocol."""

import fcntl
import functools
import importlib
import subprocess
from pathlib import Path
from typing import Any

from cluster import WITH_PROXY, build_bin

from servers.sqs_clients import sdk_directories, sqs_client

MODEL = "botocore==1.31.80"


@functools.cache
def _session() -> Any:
    folder = build_bin().parents[1] / "sqs-query-model"
    pip = Path(sdk_directories()[0]).parent / "bin/pip"
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / MODEL).exists():
            subprocess.run([WITH_PROXY, pip, "install", "-q", "--no-deps", "--no-compile", "--upgrade", "--target",
                            folder, MODEL], check=True)
            (folder / "models").mkdir(exist_ok=True)
            (folder / "botocore/data/sqs").rename(folder / "models/sqs")
            (folder / MODEL).touch()
    core = importlib.import_module("botocore.session").Session()
    core.set_config_variable("data_path", str(folder / "models"))
    return importlib.import_module("boto3").Session(botocore_session=core)


def _use_former_name(params: dict[str, Any], **_: Any) -> None:
    if "MessageSystemAttributeNames" in params:
        params["AttributeNames"] = params.pop("MessageSystemAttributeNames")


def query_client(endpoint: str) -> Any:
    client = sqs_client(endpoint, new_session=_session)
    assert client.meta.service_model.protocol == "query"
    client.meta.events.register("provide-client-params.sqs.ReceiveMessage", _use_former_name)
    return client
