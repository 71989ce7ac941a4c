"""Rollbacks, reinstallations and rendered charts neither take a quorum away nor remove a broker unasked."""

import json
import re
import zlib

import pytest
import yaml
from cluster import eventually
from hosts import chart
from installation import PATIENCE_SECONDS, is_ready, new_namespace, setting

pytestmark = [pytest.mark.full, pytest.mark.timeout(1800)]


@pytest.fixture
def release(request, tmp_path):
    with new_namespace(f"flotilla-test-{zlib.crc32(request.node.name.encode())}", tmp_path) as release:
        small = {"resources": {"requests": {"cpu": "50m", "memory": "64Mi"}}}
        release.values |= {"insecure": True, "labelClaims": True, "broker": small | {"replicas": 3},
                           "controller": small | {"replicas": 1}, "topics": [{"name": "orders", "partitions": 3}]}
        yield release


@pytest.fixture
def pair(release):
    """Two brokers, each of which has the only replica of a partition."""
    release.values["broker"]["replicas"] = 2
    release.values["topics"][0]["replication"] = 1
    return release


def flotilla(release, *words, stdin=""):
    return release.kubectl("exec", "-i", "deploy/flotilla-admin", "--", "flotilla", *words, "--timeout", "5m",
                           stdin=stdin)


def members(release):
    return [each["node_id"] for each in json.loads(flotilla(release, "broker", "list", "--json"))
            if each["state"] != "removed" and each["mode"] is None]


def rendered(release):
    return release.run("helm", "template", "flotilla", "configs/helm/flotilla", "--values", "-",
                       stdin=json.dumps(release.values))


def test_a_rollback_of_a_stuck_upgrade_stops_no_second_broker_and_can_be_unlocked(release):
    release.upgrade("--wait")
    node = release.pods()["flotilla-broker-2"]["spec"]["nodeName"]
    release.values["broker"]["nodeSelector"] = {"flotilla-test": "allowed"}
    release.kubectl("label", "nodes", "--selector", f"kubernetes.io/hostname!={node}", "flotilla-test=allowed")
    try:
        assert release.try_upgrade().returncode == 0
        eventually("the upgrade is stuck at broker 2",
                   lambda: "flotilla-broker-2" in release.items("pods", "--field-selector", "status.phase=Pending"),
                   PATIENCE_SECONDS, pause=2)
        before = release.pods()["flotilla-broker-3"]["metadata"]["uid"]
        done = release.attempt("helm", "rollback", "flotilla")
        assert done.returncode != 0 and "flotilla-broker-2 is impaired" in done.stdout + done.stderr
        third = release.pods()["flotilla-broker-3"]
        assert third["metadata"]["uid"] == before and is_ready(third)
        release.shell(re.search("kubectl .*?status=pending-rollback", done.stdout + done.stderr)[0])
        assert release.try_upgrade().returncode == 0
        release.follow_manual("OnDelete")
        release.await_pods()
        del release.values["broker"]["nodeSelector"]
        release.upgrade()
    finally:
        release.kubectl("label", "nodes", "--all", "flotilla-test-")


def test_an_installation_over_kept_volumes_removes_no_broker(pair):
    pair.upgrade("--wait")
    assert len(pair.items("pvc", "--selector", "app.kubernetes.io/instance=flotilla")) == 3
    pair.run("helm", "uninstall", "flotilla", "--wait")
    done = pair.try_upgrade("--set", "broker.replicas=1")
    assert done.returncode != 0 and "No broker was removed" in done.stdout + done.stderr
    pair.upgrade("--wait")
    assert members(pair) == [1, 2]


def sync_in_phases(release):
    """As Argo CD does: the hooks of both installations and upgrades run before and after the other objects."""
    def run_hooks(event):
        hooks = [each for each in objects if event in annotation(each, "hook")]
        for job in sorted(hooks, key=lambda each: annotation(each, "hook-weight")):
            release.kubectl("replace", "--force", "-f", "-", stdin=json.dumps(job))
            release.kubectl("wait", "--for", "condition=Complete", f"job/{job['metadata']['name']}", "--timeout=5m")

    def annotation(each, name):
        return each["metadata"].get("annotations", {}).get(f"helm.sh/{name}", "")

    objects = chart.parse(rendered(release)).values()
    run_hooks("pre-upgrade")
    release.kubectl("apply", "-f", "-",
                    stdin=yaml.safe_dump_all(each for each in objects if not annotation(each, "hook")))
    release.await_pods()
    run_hooks("post-upgrade")


def test_a_sync_in_phases_decommissions_before_it_shrinks(pair):
    sync_in_phases(pair)
    for partition in "012":
        flotilla(pair, "produce", "orders", "--partition", partition, stdin="kept\n")
    pair.values["broker"]["replicas"] = 1
    sync_in_phases(pair)
    assert members(pair) == [1] and flotilla(pair, "consume", "orders") == "kept\n" * 3


def test_kubectl_apply_cannot_skip_a_decommission_or_restart_beside_an_unready_pod(pair):
    def refusal():
        return pair.attempt("kubectl", "apply", "-f", "-", stdin=rendered(pair)).stderr

    try:
        pair.follow_manual("helm template")
        pair.await_pods()
        pair.kubectl("wait", "--for", "condition=Complete", "job/flotilla-provision", "--timeout=5m")
        pair.values["broker"]["replicas"] = 1
        advice = re.search(r"apply again: (flotilla cluster scale .* --replicas 1)", refusal())[1]
        assert is_ready(pair.pods()["flotilla-broker-2"])
        pair.shell(f"kubectl exec deploy/flotilla-admin -- {advice}")
        pair.follow_manual("helm template")
        assert members(pair) == [1]
        pair.await_pods()

        pair.values["broker"]["nodeSelector"] = {"flotilla-test": "nowhere"}
        pair.follow_manual("helm template")
        eventually("no broker is ready",
                   lambda: not pair.items("statefulsets")["flotilla-broker"]["status"].get("readyReplicas"),
                   300, pause=2)
        pair.values["broker"]["podAnnotations"] = {"round": "two"}
        assert "A pod is not ready" in refusal()
    finally:
        pair.kubectl("delete", "validatingadmissionpolicy,validatingadmissionpolicybinding",
                     f"flotilla.{pair.namespace}.flotilla")


def test_a_parent_chart_brings_the_certificates(release):
    directory = chart.write_parent(release.directory / "parent", "log")
    secrets = release.run("flotilla", "cert", "init", "certs", "--kubernetes", "shop-log",
                          "--namespace", release.namespace)
    (directory / "templates/secrets.yaml").write_text(yaml.safe_dump_all(json.loads(secrets)["items"]))
    release.values["broker"]["replicas"] = 1
    release.run("helm", "install", "shop", "parent", "--values", "-", "--wait", f"--timeout={PATIENCE_SECONDS}s",
                stdin=json.dumps({"log": release.values | {"insecure": False}}))
    assert "orders" in release.kubectl("exec", "deploy/shop-log-admin", "--", "flotilla", "topic", "list")


def test_a_volume_is_replaced_although_its_node_is_gone(release):
    kill, boot = setting("KILL_NODE"), setting("BOOT_NODE")
    release.values["broker"]["onePerNode"] = False
    release.upgrade("--wait")
    nodes = {name: pod["spec"]["nodeName"] for name, pod in release.items("pods").items()}
    name, node = next(each for each in nodes.items()
                      if "broker" in each[0] and list(nodes.values()).count(each[1]) == 1)
    release.run("sh", "-c", kill, "sh", node)
    try:
        release.follow_manual("out-of-service", ("worker-2", node))
        release.follow_manual("pvc/data-flotilla-broker-2", ("flotilla-broker-2", name))
        eventually("the broker is held", lambda: '"held"' in flotilla(release, "broker", "list", "--json"),
                   PATIENCE_SECONDS, pause=3)
        flotilla(release, "broker", "replace", name[-1], "--wait")
        release.await_pods()
        assert release.pods()[name]["spec"]["nodeName"] != node
    finally:
        release.run("sh", "-c", boot, "sh", node)
        release.kubectl("taint", "node", node, "node.kubernetes.io/out-of-service-")
