"""An installation from the manifests of the previous release moves on with its volumes and records."""

import re

import pytest
from cluster import ROOT, eventually
from counting_producers import PARTITIONS, TOPIC, Inside, producing
from installation import PATIENCE_SECONDS, new_namespace, setting
from release import RELEASES

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]


def write_manifests(installation, read, image):
    for name in ("broker.yaml", "controller.yaml", "kustomization.yaml"):
        text = read(f"configs/kubernetes/{name}").replace(".flotilla.svc", f".{installation.namespace}.svc")
        text = text.replace("namespace: flotilla", f"namespace: {installation.namespace}")
        repository, tag = image.rsplit(":", 1)
        text = re.sub(r"newName: .*", f'newName: {repository}\n    newTag: "{tag}"', text)
        (installation.directory / "configs/kubernetes" / name).write_text(text)


@pytest.fixture
def old(request, tmp_path):
    """Installed as the manual of that release says."""
    image = setting("PREVIOUS_IMAGE")
    with new_namespace(f"flotilla-test-{request.node.name.split('_')[1]}", tmp_path) as old:
        def read(path):
            return old.run("git", "-C", str(ROOT), "show", f"{RELEASES[-1].commit}:{path}")

        write_manifests(old, read, image)
        script = re.search(r"```sh\n(.*?)```", read("docs/operations/kubernetes.md"), re.DOTALL)[1]
        old.follow(re.sub(r"helm install .*", "kubectl apply --kustomize configs/kubernetes", script))
        old.start_client()
        old.await_health()
        old.flotilla("topic", "create", TOPIC, "--partitions", str(PARTITIONS), "--replication", "3", "--wait")
        claims = old.claims()
        yield old
        assert old.claims() == claims


def runs_previous_version(installation):
    return [broker["software_version"].startswith(f"{RELEASES[-1]}+") for broker in installation.brokers().values()]


def test_helm_takes_over_and_goes_back_and_forth_between_the_versions(old):
    with producing(old, Inside(old), wait_seconds_max=5):
        old.follow_manual("--take-ownership")
        old.await_health()
    assert runs_previous_version(old) == [False] * 3
    with producing(old, Inside(old), wait_seconds_max=5):
        previous, new = setting("PREVIOUS_IMAGE").rsplit(":", 1)[1], old.values["image"]["tag"]
        old.upgrade("--set-string", f"image.tag={previous},image.toolsTag={new}")
        old.await_health()
        assert runs_previous_version(old) == [True] * 3
        old.run("helm", "rollback", "flotilla")
        old.await_health()
    assert runs_previous_version(old) == [False] * 3


def test_kustomize_keeps_working_and_evictions_cause_no_outage(old):
    def evict_brokers():
        for n in (1, 2, 3):
            eventually("a broker is evicted", lambda n=n: old.evict(f"flotilla-broker-{n}"), PATIENCE_SECONDS, 0.5)
        old.await_health()

    write_manifests(old, lambda path: (ROOT / path).read_text(), setting("IMAGE"))
    with producing(old, Inside(old)):
        old.kubectl("apply", "--kustomize", "configs/kubernetes")
        old.await_health()
        old.follow_manual("--renew")
        evict_brokers()
    with producing(old, Inside(old), wait_seconds_max=5):
        evict_brokers()
