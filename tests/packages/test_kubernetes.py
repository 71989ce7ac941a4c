"""The Kubernetes manifests fit the API schema, and give every pod a valid configuration."""

import re
import subprocess
import sys

import pytest
from cluster import ROOT, WITH_PROXY
from hosts import chart
from release import V0_3

MANIFESTS = ROOT / "configs/kubernetes"
VALIDATOR = "kubernetes-validate==1.37.0"
# Writes each secret to a directory, as the kubelet would mount it, and ignores the other commands.
KUBECTL = """
kubectl()
{
    [ "${4-}" = secret ] || return 0
    mkdir "$6"
    for file in "${@:7}"; do
        file=${file#--from-file=}
        name=${file%%=*}
        install -m 0440 "${file#*=}" "$6/${name##*/}"
    done
}
"""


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
    """With the Secrets that the manual of 0.3.0 created. test_helm_chart.py has today's."""
    page = subprocess.check_output(["git", "show", f"{V0_3.commit}:docs/operations/kubernetes.md"], cwd=ROOT, text=True)
    script = re.search(r"```sh\n(.*?)```", page, re.DOTALL)[1]
    subprocess.run(["bash", "-euo", "pipefail", "-c", KUBECTL + script], cwd=tmp_path, check=True,
                   env=chart.environment())
    name = f"flotilla-{role}"
    secrets = {name: {path.name: path.read_bytes() for path in (tmp_path / name).iterdir()}}
    pod = chart.Pod(chart.parse((MANIFESTS / f"{role}.yaml").read_text()), name, secrets, tmp_path / "pod")
    for node_id in (1, 2, 3):
        done = pod.start(node_id, "--check-config")
        assert (done.returncode, done.stderr) == (0, "")
