"""Follows the manual from `flotilla dev` to a validated topic."""

import os
import subprocess
from pathlib import Path

from cluster import build_bin
from manual.doc_pages import code_blocks
from servers.dev_cluster import dev_process, read_addresses


def test_page_leads_to_a_validated_topic_and_a_second_version(tmp_path: Path) -> None:
    def run(script: str, status: int = 0) -> str:
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=tmp_path,
            env=environment,
            text=True,
            capture_output=True,
            check=False,
        )
        assert done.returncode == status, done
        return done.stdout + done.stderr

    start, register, write, write_text, break_schema, evolve = code_blocks("docs/operations/register-schemas.md", "sh")
    assert start == "flotilla dev\n"
    with dev_process([build_bin() / "flotilla"], "--port", 0, "--dir", tmp_path / "cluster") as dev:
        controllers = read_addresses(dev)["controllers"]
        environment = {"PATH": f"{build_bin()}:{os.defpath}", "HOME": tmp_path, "FLOTILLA_CONTROLLERS": controllers}
        assert "version 1 of orders-value" in run(register)
        assert '{"id":1,"item":"tea"}' in run(write)
        assert "orders-value" in run(write_text, status=1)
        assert "READER_FIELD_MISSING_DEFAULT_VALUE at Order.note" in run(break_schema, status=1)
        assert "version 2 of orders-value" in run(evolve)
