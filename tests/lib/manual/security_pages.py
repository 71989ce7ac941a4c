"""Runs the commands of the security pages, with a test cluster in place of the machines that they name."""

import os
import re
import subprocess
from pathlib import Path

from cluster import HOST, TestCluster, build_bin

from manual.doc_pages import code_blocks


class SecurityPage:
    """Leaving the context fails if one of the page's `sh` blocks has not run."""

    def __init__(self, name: str, cluster: TestCluster, directory: Path) -> None:
        self.path = f"docs/operations/{name}.md"
        self.blocks = code_blocks(self.path, "sh")
        self.uses_deployment = any("cluster/certs" in block for block in self.blocks)
        self.cluster, self.directory = cluster, directory

    def __enter__(self) -> SecurityPage:
        return self

    def __exit__(self, error_type: type | None, *_: object) -> None:
        assert error_type or not self.blocks, f"{self.path} has commands that no test runs: {self.blocks}"

    def run(self, phrase: str, times_left: int = 0) -> str:
        """Runs the next block, which must contain the phrase. It stays the next one while it has times left."""
        block = self.blocks[0] if times_left else self.blocks.pop(0)
        assert phrase in block, f"the next block of {self.path} does not contain {phrase!r}:\n{block}"
        script = re.sub(
            r"node\d\.example|10\.0\.0\.\d", HOST, block.replace("node1.example:9092", self.cluster.bootstrap)
        )
        environment = {name: value for name, value in os.environ.items() if not name.startswith("FLOTILLA_")}
        environment["PATH"] = f"{build_bin()}:{environment['PATH']}"
        environment["FLOTILLA_CONTROLLERS"] = self.cluster.controller_addresses
        if self.uses_deployment:
            script = script.replace("cluster/certs", "certs")
            environment["FLOTILLA_CERTS"] = "certs/admin"  # in place of the profile
        return subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=self.directory,
            env=environment,
            text=True,
            stdout=subprocess.PIPE,
            timeout=400,
            check=True,
        ).stdout
