"""Puts a current confluent-kafka before Debian's, whose SCRAM messages Kafka 4 rejects."""

import re
import subprocess
import sys

from cluster import ROOT, WITH_PROXY
from programs import built

REQUIREMENT = re.search(r"^confluent-kafka==\S+", (ROOT / "tests/clients/python/requirements.txt").read_text(), re.M)[0]
DIRECTORY = built(REQUIREMENT.replace("==", "-"))

if not (DIRECTORY / "installed").exists():
    subprocess.run([sys.executable, "-m", "venv", "--clear", DIRECTORY], check=True)
    subprocess.run([WITH_PROXY, DIRECTORY / "bin/pip", "install", "-q", "--target", DIRECTORY / "new", REQUIREMENT],
                   check=True)
    (DIRECTORY / "new").rename(DIRECTORY / "installed")
sys.path.insert(0, str(DIRECTORY / "installed"))
