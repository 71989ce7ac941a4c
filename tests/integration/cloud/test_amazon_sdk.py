"""Requests and signatures, compared with those of botocore and of Amazon's MSK signer."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from cloud_checks import await_bucket, msk_properties, run_cli
from cluster import WITH_PROXY
from programs import built
from servers.buckets import KEY_ID, SECRET, BucketCluster
from servers.cloud import SOURCES, FakeMsk, IdentityService, Request, RoleStore, decode_msk_token

pytestmark = pytest.mark.full
REQUIREMENTS = ["aws-msk-iam-sasl-signer-python==1.0.2", "boto3==1.40.0", "botocore==1.40.0", "freezegun==1.5.1"]
NO_LOOKUPS = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull,
              "AWS_SHARED_CREDENTIALS_FILE": os.devnull}


def call_sdk(*calls: list[Any]) -> list[str]:
    folder = built(f"amazon-sdk-{os.environ.get('PYTEST_XDIST_WORKER', 'gw0')}")
    installed = folder / " ".join(REQUIREMENTS)
    if not installed.exists():
        subprocess.run([sys.executable, "-m", "venv", "--clear", folder], check=True)
        subprocess.run([WITH_PROXY, folder / "bin/pip", "install", "-q", "--no-compile", *REQUIREMENTS], check=True)
        installed.touch()
    return json.loads(subprocess.check_output([folder / "bin/python", Path(__file__).with_name("amazon_sdk.py")],
                                              input=json.dumps(calls), text=True, env=NO_LOOKUPS))


def essence(requests: list[Request]) -> set[tuple[object, ...]]:
    return {(method, target, *sorted(body.split(b"&")),
             *sorted(pair for pair in headers.items() if pair[0].startswith(("x-aws", "authorization"))))
            for method, target, headers, body in requests}


@pytest.mark.parametrize("source", SOURCES)
def test_requests_and_signatures_equal_botocores(tmp_path: Path, source: str) -> None:
    remote = {"kms_key": "alias/records", "storage_class": "STANDARD_IA", "prefix": "a=b"}
    with IdentityService(tmp_path, uses_tls=False) as service, RoleStore(tmp_path / "store", service, source) as store:
        with BucketCluster(tmp_path / "cluster", store, remote=remote) as cluster:
            await_bucket(cluster)
        ours, service.requests = service.requests, []
        calls = []
        for method, target, headers, body in store.requests:
            token = headers["x-amz-security-token"]
            signed = {name: value for name, value in headers.items() if name not in ("accept", "content-length")}
            keys = [KEY_ID, service.issued[token], token]
            calls.append(["sign_s3", keys, method, store.endpoint + target, signed, body.hex()])
        token, *signatures = call_sdk(["fetch", service.options(source)], *calls)
    assert token in service.issued
    assert essence(ours) == essence(service.requests)
    assert {request.method for request in store.requests} == {"PUT", "GET", "DELETE"}
    assert signatures == [request.headers["authorization"] for request in store.requests]


@pytest.mark.parametrize("session_token", ["", "a+b/c=" * 200], ids=["static", "temporary"])
def test_msk_token_equals_the_signers(tmp_path: Path, shared_cluster: Any, session_token: str) -> None:
    with IdentityService(tmp_path) as service, FakeMsk(tmp_path / "msk", shared_cluster.bootstrap, service) as msk:
        service.issued[session_token] = SECRET
        run_cli("topic", "list", "-F", msk_properties(tmp_path, msk), "--aws-credentials", "environment",
                AWS_REGION=msk.REGION, AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET,
                AWS_SESSION_TOKEN=session_token).check_returncode()
    host, query = decode_msk_token(msk.tokens[0])
    (theirs,) = call_sdk(["sign_msk", [KEY_ID, SECRET, session_token or None], msk.REGION, query["X-Amz-Date"]])
    assert (host, query) == decode_msk_token(theirs)
