"""The generated pages in docs/reference match the programs."""

import subprocess
import sys

from cluster import ROOT


def test_the_configuration_cli_and_metrics_references_are_up_to_date():
    done = subprocess.run([sys.executable, ROOT / "docs/generate-reference", "--check"], capture_output=True,
                          text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
