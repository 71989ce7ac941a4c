"""Rehearsing and verifying with credentials that a real store limits to reading."""

import datetime
import hashlib
import json
import urllib.parse
import urllib.request
from pathlib import Path
from xml.etree import ElementTree

import pytest
from cluster import eventually
from servers.buckets import BUCKET, BucketCluster, MinIO, authorization, find_store
from test_backup import run_controller
from test_cluster_restore import RECORDS
from test_restore_second_faults import fill, start

POLICY = {"Version": "2012-10-17", "Statement": [{
    "Effect": "Allow", "Action": ["s3:GetObject", "s3:ListBucket"],
    "Resource": [f"arn:aws:s3:::{BUCKET}", f"arn:aws:s3:::{BUCKET}/*"]}]}


def read_only_credentials(store: MinIO, path: Path) -> str:
    body = urllib.parse.urlencode({"Action": "AssumeRole", "Version": "2011-06-15", "Policy": json.dumps(POLICY)})
    headers = {"host": store.endpoint.removeprefix("http://"),
               "x-amz-content-sha256": hashlib.sha256(body.encode()).hexdigest(),
               "x-amz-date": datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ")}
    headers["authorization"] = authorization("POST", "/", headers, store.key_id, store.secret, "sts")
    with urllib.request.urlopen(urllib.request.Request(store.endpoint, body.encode(), headers), timeout=60) as response:
        found = ElementTree.parse(response)
    path.touch(0o600)
    path.write_text(f"[default]\naws_access_key_id = {found.findtext('.//{*}AccessKeyId')}\n"
                    f"aws_secret_access_key = {found.findtext('.//{*}SecretAccessKey')}\n"
                    f"aws_session_token = {found.findtext('.//{*}SessionToken')}\n")
    return str(path)


@pytest.mark.full
@pytest.mark.skipif(find_store("minio") is None, reason="MinIO is not installed")
def test_read_only_credentials_suffice_for_a_rehearsal_and_a_verification(tmp_path: Path) -> None:
    with MinIO(tmp_path / "store") as store, start(tmp_path / "live", store) as live:
        fill(live, "orders", "--partitions", 1)
        live.flotilla("group", "reset", "billing", "orders", "--to", 20, "--yes")
        live.flotilla("remote", "upload")
        reader = {"credentials_file": read_only_credentials(store, tmp_path / "reader")}
        with BucketCluster(tmp_path / "writer", store, remote=reader | {"prefix": "unused"}) as writer:
            eventually("the store refuses a write", lambda: "AccessDenied" in writer.run("remote", "check").stdout)
        with BucketCluster(tmp_path / "rehearsal", store, remote=reader) as second:
            second.flotilla("cluster", "restore", "--rehearse", "--yes")
            assert second.flotilla("consume", "orders") == RECORDS
            assert second.ask("group", "describe", "billing")["partitions"][0]["committed"] == 20
            second.flotilla("topic", "delete", "orders")
            eventually("the rehearsal is healthy", lambda: second.cluster_status()["remote_findings"] == [])
        done = run_controller(second["controller1"], "--verify-bucket")
        assert (done.returncode, "orders: 50 offsets" in done.stdout) == (0, True), done.stderr
        live.flotilla("remote", "verify")
