"""The Kubernetes manifests fit the API schema, and give every pod a valid configuration."""

import os
import subprocess
import sys

import pytest
import yaml
from cluster import ROOT, build_bin
from manual.doc_pages import code_blocks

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
    subprocess.run([tmp_path / "bin/pip", "install", "--quiet", VALIDATOR], check=True)
    validate = [tmp_path / "bin/kubernetes-validate", "--strict", "--kubernetes-version", "1.31"]
    subprocess.run([*validate, MANIFESTS / "broker.yaml", MANIFESTS / "controller.yaml"], check=True)

    misspelled = tmp_path / "misspelled.yaml"
    misspelled.write_text((MANIFESTS / "broker.yaml").read_text().replace("readinessProbe", "readynessProbe"))
    assert subprocess.run([*validate, misspelled], check=False).returncode != 0


@pytest.mark.parametrize("role", ["controller", "broker"])
def test_every_pod_has_a_valid_configuration(role, tmp_path):
    binaries = build_bin("release")
    (script,) = code_blocks("docs/operations/kubernetes.md", "sh")
    subprocess.run(["bash", "-euo", "pipefail", "-c", KUBECTL + script], cwd=tmp_path, check=True,
                   env={"PATH": f"{binaries}:{os.environ['PATH']}"})
    text = (MANIFESTS / f"{role}.yaml").read_text()
    text = text.replace("/etc/flotilla/secret", f"{tmp_path}/flotilla-{role}").replace("/etc/flotilla/config", ".")
    objects = {document["kind"]: document for document in yaml.safe_load_all(text)}
    (tmp_path / f"{role}.yaml").write_text(objects["ConfigMap"]["data"][f"{role}.yaml"])
    (container,) = objects["StatefulSet"]["spec"]["template"]["spec"]["containers"]
    program, *arguments = container["command"]
    for node_id in "123":
        environment = {variable["name"]: variable.get("value", node_id).replace("$(FLOTILLA_NODE_ID)", node_id)
                       for variable in container["env"]}
        done = subprocess.run([binaries / program, *arguments, "--check-config"], cwd=tmp_path, env=environment,
                              capture_output=True, text=True, check=False)
        assert (done.returncode, done.stderr) == (0, "")
        assert os.path.isfile(environment["FLOTILLA_TLS__KEY"])
