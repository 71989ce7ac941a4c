"""The Kubernetes manifests fit the API schema, and give every pod a valid configuration."""

import subprocess
import sys

import pytest
from cluster import ROOT, WITH_PROXY
from hosts import chart

MANIFESTS = ROOT / "configs/kubernetes"
VALIDATOR = "kubernetes-validate==1.37.0"


def test_the_manifests_fit_the_api_schema(tmp_path):
    subprocess.run([sys.executable, "-m", "venv", tmp_path], check=True)
    subprocess.run([WITH_PROXY, tmp_path / "bin/pip", "install", "--quiet", VALIDATOR], check=True)
    validate = [tmp_path / "bin/kubernetes-validate", "--strict", "--kubernetes-version", "1.31"]
    subprocess.run([*validate, MANIFESTS / "broker.yaml", MANIFESTS / "controller.yaml"], check=True)

    misspelled = tmp_path / "misspelled.yaml"
    misspelled.write_text((MANIFESTS / "broker.yaml").read_text().replace("readinessProbe", "readynessProbe"))
    assert subprocess.run([*validate, misspelled], check=False).returncode != 0


@pytest.mark.parametrize("role", ["controller", "broker"])
def test_every_pod_has_a_valid_configuration(role, tmp_path):
    done = chart.run("flotilla", "cert", "init", tmp_path / "certs", "--kubernetes", "flotilla",
                     "--namespace", "flotilla")
    name = f"flotilla-{role}"
    secrets = chart.secrets_of(done.stdout)
    pod = chart.Pod(chart.parse((MANIFESTS / f"{role}.yaml").read_text()), name, secrets, tmp_path / "pod")
    for node_id in (1, 2, 3):
        done = pod.start(node_id, "--check-config")
        assert (done.returncode, done.stderr) == (0, "")
