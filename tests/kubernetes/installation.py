"""A namespace on the Kubernetes cluster that the environment names. README.md lists the variables."""

import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from cluster import ROOT, eventually
from hosts import chart
from manual.doc_pages import code_blocks

PATIENCE_SECONDS = 600
NODES = "app.kubernetes.io/name in (flotilla-broker,flotilla-controller)"


def setting(name: str) -> str:
    value = os.environ.get(f"TESTS_KUBERNETES_{name}", "")
    if not value:
        pytest.skip(f"TESTS_KUBERNETES_{name} is not set; see tests/kubernetes/README.md")
    return value


class Installation:
    """Its commands run in `directory`, and see a kubeconfig that has only the named context."""

    def __init__(self, namespace: str, directory: Path) -> None:
        self.namespace, self.directory = namespace, directory
        repository, tag = setting("IMAGE").rsplit(":", 1)
        self.values: dict[str, Any] = {"image": {"repository": repository, "tag": tag}}
        kubeconfig = directory / "kubeconfig"
        self.environment = chart.environment() | {"KUBECONFIG": str(kubeconfig), "HOME": str(directory)}
        config = yaml.safe_load(self.kubectl("config", "view", "--minify", "--flatten", "--kubeconfig",
                                             setting("CONFIG"), "--context", setting("CONTEXT")))
        config["contexts"][0]["context"]["namespace"] = namespace
        kubeconfig.touch(0o600)
        kubeconfig.write_text(yaml.safe_dump(config))
        shutil.copytree(ROOT / "configs", directory / "configs")

    def attempt(self, *command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(command, input=stdin, env=self.environment, cwd=self.directory, capture_output=True,
                              text=True, check=False)

    def run(self, *command: str, stdin: str = "") -> str:
        done = self.attempt(*command, stdin=stdin)
        assert done.returncode == 0, f"{shlex.join(command)}\n{done.stdout[-3000:]}{done.stderr}"
        return done.stdout

    def shell(self, script: str, stdin: str = "") -> str:
        return self.run("bash", "-euo", "pipefail", "-c", script, stdin=stdin)

    def kubectl(self, *words: str, stdin: str = "") -> str:
        return self.run("kubectl", *words, stdin=stdin)

    def items(self, *words: str) -> dict[str, Any]:
        return {each["metadata"]["name"]: each
                for each in json.loads(self.kubectl("get", *words, "--output", "json"))["items"]}

    def _write_values(self) -> None:
        (self.directory / "values.yaml").write_text(yaml.safe_dump(self.values))

    def follow_manual(self, words: str, *replacements: tuple[str, str]) -> str:
        """Runs the block of the manual that has these words."""
        pages = ("docs/operations/kubernetes.md", "docs/reference/helm-chart.md")
        (script,) = [block for page in pages for block in code_blocks(page, "sh") if words in block]
        for old, new in replacements:
            script = script.replace(old, new)
        self._write_values()
        return self.follow(script)

    def follow(self, script: str) -> str:
        """Runs a script that was written for the namespace flotilla."""
        script = script.replace("kubectl create namespace flotilla\n", "")
        return self.shell(re.sub(r"(?<=--namespace )flotilla|(?<=\.)flotilla(?=\.svc)", self.namespace, script))

    def try_upgrade(self, *options: str) -> subprocess.CompletedProcess[str]:
        self._write_values()
        return self.attempt("helm", "upgrade", "--install", "flotilla", "configs/helm/flotilla", "--values",
                            "values.yaml", "--timeout", f"{PATIENCE_SECONDS}s", *options)

    def upgrade(self, *options: str) -> None:
        done = self.try_upgrade(*options)
        assert done.returncode == 0, done.stderr
        self.await_pods()

    def await_pods(self) -> None:
        def are_current() -> bool:
            sets, pods = self.items("statefulsets").values(), self.pods().values()
            revisions = {each["status"].get("updateRevision") for each in sets
                         if each["status"].get("observedGeneration") == each["metadata"]["generation"]}
            return len(pods) == sum(each["spec"]["replicas"] for each in sets) and all(
                is_ready(pod) and pod["metadata"]["labels"]["controller-revision-hash"] in revisions for pod in pods)

        eventually("all pods are updated and ready", are_current, PATIENCE_SECONDS, pause=3)

    def pods(self) -> dict[str, Any]:
        return self.items("pods", "--selector", NODES)

    def processes(self) -> set[str]:
        """Changes whenever a node restarts."""
        return {pod["status"]["containerStatuses"][0]["containerID"] for pod in self.pods().values()}

    def claims(self) -> set[str]:
        return {claim["metadata"]["uid"] for claim in self.items("pvc").values()}

    def evict(self, pod: str) -> bool:
        """Returns False if the disruption budget forbids it."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        done = self.attempt("kubectl", "create", "--raw", f"/api/v1/namespaces/{self.namespace}/pods/{pod}/eviction",
                            "-f", "-", stdin=json.dumps(eviction))
        assert done.returncode == 0 or "disruption budget" in done.stderr, done.stderr
        return done.returncode == 0

    def start_client(self) -> None:
        """Starts a pod with the flotilla command that is no part of the release."""
        self.kubectl("create", "secret", "generic", "client", "--from-file", "certs/admin")
        self.kubectl("create", "-f", "-", stdin=(Path(__file__).parent / "client.yaml").read_text()
                     .replace("IMAGE", setting("IMAGE")).replace("NAMESPACE", self.namespace))
        self.kubectl("wait", "--for", "condition=Ready", "pod/client", f"--timeout={PATIENCE_SECONDS}s")

    def flotilla(self, *words: str) -> str:
        return self.kubectl("exec", "client", "--", "flotilla", *words, "--timeout", "5m")

    def await_health(self) -> None:
        self.await_pods()
        self.flotilla("cluster", "operations", "--wait")
        self.flotilla("cluster", "status", "--wait", "--check")

    def brokers(self) -> dict[int, Any]:
        listed = json.loads(self.flotilla("broker", "list", "--json"))
        return {broker["node_id"]: broker for broker in listed if broker["state"] != "removed"}


def is_ready(pod: Any) -> bool:
    return "deletionTimestamp" not in pod["metadata"] and any(
        (each["type"], each["status"]) == ("Ready", "True") for each in pod["status"].get("conditions", []))


@contextlib.contextmanager
def new_namespace(name: str, directory: Path) -> Iterator[Installation]:
    """Fails if the namespace exists, so that it deletes only what it has created."""
    installation = Installation(name, directory)
    installation.kubectl("create", "namespace", name)
    try:
        installation.kubectl("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted")
        yield installation
    finally:
        logs = installation.attempt("kubectl", "logs", "--selector", "app.kubernetes.io/name", "--all-containers",
                                    "--prefix", "--tail", "2000", "--ignore-errors")
        (directory / "pods.log").write_text(logs.stdout)
        installation.kubectl("delete", "namespace", name, "--wait=false")
