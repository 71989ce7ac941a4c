"""Renders the Helm chart, and starts a pod's program from rendered objects as the kubelet would."""

import base64
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml
from cluster import ROOT, build_bin, eventually

CHART = ROOT / "configs/helm/flotilla"
PINNED_HELM = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "flotilla-helm/bin"
Objects = dict[str, Any]  # by "Kind/name"


def environment() -> dict[str, str]:
    """Has this build's programs and the helm of tests/lib/deps, and names no Kubernetes cluster."""
    return {"PATH": f"{build_bin()}:{PINNED_HELM}:{os.environ['PATH']}", "KUBECONFIG": os.devnull}


def has_helm() -> bool:
    return shutil.which("helm", path=environment()["PATH"]) is not None


def run(*command: str | Path, stdin: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, input=stdin, env=environment() | variables, capture_output=True, text=True,
                          check=False)


def template(values: dict[str, Any], chart: Path = CHART) -> subprocess.CompletedProcess[str]:
    """Of the release my-log in the namespace shop."""
    return run("helm", "template", "my-log", chart, "--namespace", "shop", "--kube-version", "1.31.0", "--values", "-",
               stdin=yaml.safe_dump(values))


def parse(text: str) -> Objects:
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in yaml.safe_load_all(text) if each}


def render(chart: Path = CHART, **values: Any) -> Objects:
    done = template(values, chart)
    assert done.returncode == 0, done.stderr
    return parse(done.stdout)


def write_parent(directory: Path, *aliases: str) -> Path:
    """Writes a chart without templates that has this chart as a subchart, once for each alias."""
    shutil.copytree(CHART, directory / "charts/flotilla")
    (directory / "templates").mkdir()
    dependencies = [{"name": "flotilla", "version": ">=0.0.0-0", "alias": alias} for alias in aliases]
    (directory / "Chart.yaml").write_text(
        yaml.safe_dump({"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": dependencies}))
    return directory


def secrets_of(text: str) -> dict[str, dict[str, bytes]]:
    """Decodes the output of `flotilla cert init --kubernetes`."""
    return {secret["metadata"]["name"]: {key: base64.b64decode(value) for key, value in secret["data"].items()}
            for secret in yaml.safe_load(text)["items"]}


class Pod:
    """The mounts of a pod's last container and of its sidecar, in a directory that stands for /etc/flotilla."""

    def __init__(self, objects: Objects, name: str, secrets: dict[str, dict[str, bytes]], directory: Path) -> None:
        pod = (objects.get(f"StatefulSet/{name}") or objects[f"Job/{name}"])["spec"]["template"]
        container = pod["spec"]["containers"][-1]
        self.annotations = pod["metadata"]["annotations"]
        self.directory = directory
        self.command = self._command(container)
        self.sidecars = [each for each in pod["spec"].get("initContainers", []) if each.get("restartPolicy")]
        mounts = {mount["name"]: Path(self._local(mount["mountPath"]))
                  for each in (container, *self.sidecars) for mount in each["volumeMounts"]}
        for volume in (each for each in pod["spec"]["volumes"] if each["name"] in mounts):
            mounts[volume["name"]].mkdir(parents=True)
            for file, content in self._files(volume, objects, secrets).items():
                path = mounts[volume["name"]] / file
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(content)
                path.chmod(0o440)

    def _command(self, container: Any) -> list[str]:
        return [self._local(word).replace("$$", "$") for word in container["command"]]

    @contextmanager
    def sidecar(self, node_id: int) -> Iterator[None]:
        """Runs the sidecar, if there is one, from when its startup probe passes."""
        if not self.sidecars:
            yield
            return
        probe = [self._local(word) for word in self.sidecars[0]["startupProbe"]["exec"]["command"]]
        Path(probe[-1]).unlink(missing_ok=True)
        with subprocess.Popen(self._command(self.sidecars[0]), env=environment() | {"FLOTILLA_NODE_ID": str(node_id)},
                              start_new_session=True) as process:
            try:
                eventually("the sidecar has started", lambda: run(*probe).returncode == 0, 60)
                yield
            finally:
                os.killpg(process.pid, signal.SIGKILL)

    def _local(self, text: str) -> str:
        return text.replace("/dev/shm", "/etc/flotilla").replace("/etc/flotilla", str(self.directory))

    def _files(self, volume: Any, objects: Objects, secrets: dict[str, dict[str, bytes]]) -> dict[str, bytes]:
        if "configMap" in volume:
            texts = objects[f"ConfigMap/{volume['configMap']['name']}"]["data"]
            return {name: self._local(text).encode() for name, text in texts.items()}
        if "downwardAPI" in volume:
            return {item["path"]: self._local(self.annotations[item["fieldRef"]["fieldPath"].split("'")[1]]).encode()
                    for item in volume["downwardAPI"]["items"]}
        if "secret" in volume:
            return secrets.get(volume["secret"]["secretName"], {})
        files: dict[str, bytes] = {}
        for source in volume.get("projected", {}).get("sources", []):
            if data := secrets.get(source.get("secret", {}).get("name")):
                items = source["secret"].get("items")
                files |= {item["path"]: data[item["key"]] for item in items} if items else data
        return files

    def start(self, node_id: int, option: str, node_ip: str = "192.0.2.7") -> subprocess.CompletedProcess[str]:
        """The option is --check-config or --print-config."""
        with self.sidecar(node_id):
            return run(*self.command, option, FLOTILLA_NODE_ID=str(node_id), NODE_ZONE="zone-b", NODE_NAME="worker-7",
                       NODE_IP=node_ip)
