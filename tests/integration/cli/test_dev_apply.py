"""flotilla dev --apply."""

import json
import os
import subprocess

from cluster import build_bin
from servers.dev_cluster import dev_process, read_addresses, run_against

FLOTILLA = [build_bin() / "flotilla"]


def test_the_files_are_applied_at_every_start_and_before_init(tmp_path):
    (tmp_path / "it's.yaml").write_text("topics: {orders: {partitions: 1}}\n")
    for partitions in (2, 3):
        (tmp_path / "local.yaml").write_text(f"topics: {{orders: {{partitions: {partitions}}}}}\n")
        with dev_process(FLOTILLA, "--port", 0, "--dir", "data", "--apply", "it's.yaml", "--apply", "local.yaml",
                         "--init", "flotilla topic offsets orders", cwd=tmp_path,
                         env={**os.environ, "FLOTILLA_PROFILE": "production"}) as dev:
            topics = json.loads(run_against(FLOTILLA, read_addresses(dev), "topic", "list", "-o", "json"))
            assert [each["partitions"] for each in topics if each["topic"] == "orders"] == [partitions]


def test_a_mistake_in_a_file_fails_the_start(tmp_path):
    (tmp_path / "cluster.yaml").write_text("topics:\n  orders: {partitons: 2}\n")
    done = subprocess.run([*FLOTILLA, "dev", "--port", "0", "--dir", "data", "--ready-file", "ready",
                           "--apply", "cluster.yaml", "--init", "touch initialized"],
                          cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert "cluster.yaml:2: " in done.stderr and "did you mean 'partitions'?" in done.stderr
    assert not (tmp_path / "ready").exists() and not (tmp_path / "initialized").exists()
