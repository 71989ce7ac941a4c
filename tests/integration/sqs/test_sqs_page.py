"""Follows docs/queues/sqs.md in one shell, against `flotilla dev`."""

import os
import subprocess

from cluster import build_bin
from manual.doc_pages import code_blocks
from servers.dev_cluster import dev_process, read_addresses
from servers.sqs_clients import attributes, counts, sdk_environment, sqs_client

PAGE = "docs/queues/sqs.md"


def test_the_page_leads_to_a_working_queue(tmp_path):
    address, *steps = code_blocks(PAGE, "sh")
    assert address.startswith("export SQS=")
    (tmp_path / "worker.py").write_text(*code_blocks(PAGE, "python"))
    with dev_process([build_bin() / "flotilla"], "--port", 0, "--dir", tmp_path / "dev") as dev:
        addresses = read_addresses(dev)
        environment = {name: value for name, value in sdk_environment().items() if not name.startswith("FLOTILLA_")}
        environment |= {"SQS": addresses["http_api"], "FLOTILLA_CONTROLLERS": addresses["controllers"],
                        "PATH": f"{build_bin()}:{os.environ['PATH']}"}
        done = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", "".join(steps)], cwd=tmp_path, env=environment,
                              text=True, capture_output=True, timeout=300, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        for shown in code_blocks(PAGE, "text"):
            assert f"\n{shown}" in done.stdout
        sqs = sqs_client(addresses["http_api"])
        assert counts(sqs, "photos") == (0, 0, 0)
        assert ":failed" in attributes(sqs, "photos")["RedrivePolicy"]
