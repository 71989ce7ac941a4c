"""The scripts of the Helm chart's hooks, with the variables and files that the kubelet would give them."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import ACCEPTS_ACLS, HOST, eventually, free_ports
from hosts.chart import Pod, has_helm, render, run, secrets_of, write_parent

pytestmark = pytest.mark.skipif(not has_helm(), reason="Helm is not installed")

SINGLE = {"controller": {"replicas": 1}, "broker": {"replicas": 1}}
TOKEN_LOGIN = {"oauth": {"jwks": "/etc/flotilla/secrets/keys/jwks", "issuer": "shop", "audience": "log"}}


def run_hook(objects, name, cluster, controllers=0, brokers=0, **variables):
    """Runs its script as if the Services of so many nodes existed."""
    *shell, script = objects[f"Job/my-log-{name}"]["spec"]["template"]["spec"]["containers"][0]["command"]
    script = script.replace("$$", "$").replace("my-log-controller.shop.svc:9190", cluster.controller_addresses)
    links = {f"MY_LOG_{role}_{n + 1}_SERVICE_HOST": "192.0.2.1"
             for role, count in (("CONTROLLER", controllers), ("BROKER", brokers)) for n in range(count)}
    return run(*shell, script, FLOTILLA_CONTROLLERS=cluster.controller_addresses, **links, **variables)


def installed(**values):
    return render(**values).get("ConfigMap/my-log-installed", {}).get("data", {})


@pytest.fixture(scope="module")
def secrets(tmp_path_factory):
    done = run("flotilla", "cert", "init", tmp_path_factory.mktemp("certs"), "--kubernetes", "my-log",
               "--namespace", "shop")
    return secrets_of(done.stdout) | {"keys": {"misspelled": b"{}"}}


def test_the_hooks_provision_and_guard_a_cluster(start_cluster):
    cluster = start_cluster(brokers=2, settings=[ACCEPTS_ACLS])
    principal = "o'neil $(id) `id`"
    objects = render(controller={"replicas": 1}, broker={"replicas": 2},
                     topics=[{"name": "orders", "replication": 2, "config": {"retention.ms": 259200000}}],
                     acls=[{"principal": principal, "producer": True, "topics": ["orders"]}])
    for name in ("provision", "provision", "reprovision", "check-changes", "check-health"):
        done = run_hook(objects, name, cluster, controllers=1, brokers=2)
        assert done.returncode == 0, done.stderr
    assert "259200000" in cluster.flotilla("topic", "config", "orders", "-o", "json")
    assert principal in cluster.flotilla("acl", "list", "-o", "json")

    smaller, more_controllers = render(dev=True), render()
    for services in ({"controllers": 1, "brokers": 2}, {}):
        done = run_hook(smaller, "check-changes", cluster, **services, **installed(dev=True))
        assert done.returncode == 1 and "broker.replicas was not lowered" in done.stderr
        done = run_hook(more_controllers, "check-changes", cluster, **services)
        assert done.returncode == 1 and "controller.replicas cannot change from 1 to 3" in done.stderr


def test_the_acls_of_a_group_wait_until_the_brokers_read_groups(start_cluster):
    cluster = start_cluster(controllers=1, brokers=1)
    acls = [{"principal": "Group:/interns", "operations": ["read"], "topics": ["salaries"], "deny": True}]
    broker = cluster["broker1"]
    with ThreadPoolExecutor() as pool:
        hook = pool.submit(run_hook, render(**SINGLE, acls=acls), "provision", cluster)
        eventually("the hook has asked twice", lambda: hook.done() or cluster.metrics("controller1").get(
            'requests_total{api="DescribeAcls"}', 0) >= 2, 120)
        broker.stop()
        (cluster.folder / "common.yaml").write_text(
            f"oauth: {{jwks: 'https://{HOST}:{free_ports(1)}/keys', issuer: shop, audience: log, groups_claim: g}}\n")
        # The hook has no certificate here, so it stays anonymous on the first listener.
        cluster.settings += [f"broker1:{setting}" for setting in (
            "listeners.tokens.kind=kafka", f"listeners.tokens.bind={HOST}:{free_ports(1)}",
            "listeners.tokens.authentication=OAUTHBEARER", "super_users=User:ANONYMOUS")]
        broker.start()
        assert hook.result().returncode == 0, hook.result().stderr
    assert "Group:/interns" in cluster.flotilla("acl", "list")


def test_a_denial_that_fails_leaves_no_permission(start_cluster):
    cluster = start_cluster(settings=[ACCEPTS_ACLS])
    rule = {"principal": "shop", "operations": ["read"]}
    acls = [rule | {"topics": ["*"]}, rule | {"topics": ["salaries-*"], "deny": True}]
    done = run_hook(render(**SINGLE, acls=acls), "provision", cluster)
    assert done.returncode == 1 and "acls[1]" in done.stderr
    assert "shop" not in cluster.flotilla("acl", "list", "-o", "json")


@pytest.mark.full
@pytest.mark.parametrize(("before", "name"), [
    ({"fullnameOverride": "other"}, "fullnameOverride"),
    ({"insecure": True}, "insecure"),
    ({"dev": True}, "dev"),
    ({"broker": {"storage": {"size": "50Gi"}}}, "broker.storage.size"),
    ({"controller": {"storage": {"className": "fast"}}}, "controller.storage.className"),
])
def test_a_change_of_a_fixed_value_is_refused(before, name, shared_cluster):
    done = run_hook(render(), "check-changes", shared_cluster, 3, 3, **installed(**before))
    assert done.returncode == 1 and f"{name} cannot change" in done.stderr


def test_only_an_upgrade_that_restarts_pods_needs_a_healthy_cluster(shared_cluster, tmp_path):
    variables = installed() | {"FLOTILLA_CERTS": str(tmp_path)}  # without certificates, every command fails
    larger = render(broker={"replicas": 4}, topics=[{"name": "a"}])
    for name in ("check-changes", "check-health"):
        assert run_hook(larger, name, shared_cluster, 3, 3, **variables).returncode == 0
    done = run_hook(render(image={"tag": "next"}), "check-health", shared_cluster, 3, 3, **variables)
    assert done.returncode == 1 and "hooks.requireHealthy" in done.stderr


@pytest.mark.parametrize("name", ["check-changes", "check-health"])
def test_an_unreachable_cluster_of_the_manifests_is_not_taken_for_a_new_one(name, shared_cluster, tmp_path):
    objects = render()
    assert run_hook(objects, name, shared_cluster, FLOTILLA_CERTS=str(tmp_path)).returncode == 0
    done = run_hook(objects, name, shared_cluster, FLOTILLA_CERTS=str(tmp_path), INSTALLED_MANIFESTS="data: x")
    assert done.returncode == 1 and "could not be examined" in done.stderr


@pytest.mark.parametrize(("values", "message"), [
    ({"external": {"type": "NodePort", "host": "{nodeName}.example.com"}, "secretMounts": ["keys"]}, ""),
    ({"external": {"type": "LoadBalancer", "host": "kafka-{id}.example.com"}}, "--broker-host for external.host"),
    ({"secretMounts": ["absent"]}, "secretMounts: the Secret absent"),
    ({"secretMounts": ["keys"], "config": TOKEN_LOGIN}, "keys/jwks"),
])
def test_the_secrets_are_checked_before_a_pod_gets_them(values, message, secrets, tmp_path):
    done = run(*Pod(render(**SINGLE, **values), "my-log-check-config", secrets, tmp_path).command)
    assert done.returncode == (1 if message else 0) and message in done.stderr


def test_the_secrets_of_cert_manager_need_not_exist_yet(tmp_path):
    done = run(*Pod(render(tls={"certManager": {"enabled": True}}), "my-log-check-config", {}, tmp_path).command)
    assert (done.returncode, done.stderr) == (0, "")


def test_cert_manager_does_not_replace_the_ca_of_a_running_cluster(shared_cluster):
    own, other = ({"certManager": {"enabled": True, "issuerRef": issuer}} for issuer in ({}, {"name": "other"}))
    objects = render(tls=own)
    assert run_hook(objects, "check-changes", shared_cluster, 3, 3, **installed(tls=own)).returncode == 0
    for variables in (installed(), installed(tls=other), {"INSTALLED_MANIFESTS": "data: x"}):
        done = run_hook(objects, "check-changes", shared_cluster, 3, 3, **variables)
        assert done.returncode == 1 and "tls.certManager" in done.stderr


@pytest.mark.parametrize(("name", "events"), [("provision", "post-install,post-upgrade"),
                                              ("reprovision", "post-rollback")])
def test_helm_provisions_after_every_release_and_prints_the_log(name, events):
    annotations = render()[f"Job/my-log-{name}"]["metadata"]["annotations"]
    assert annotations["helm.sh/hook"] == events
    assert annotations["helm.sh/hook-output-log-policy"] == "hook-failed,hook-succeeded"


@pytest.mark.parametrize("name", ["check-changes", "provision"])
def test_an_installation_with_fewer_brokers_decommissions_none(name, start_cluster):
    cluster = start_cluster(brokers=2)
    done = run_hook(render(**SINGLE), name, cluster)
    assert done.returncode == 1 and "No broker was removed" in done.stderr
    assert [(each["state"] != "removed", each["mode"]) for each in cluster.ask("broker", "list")] == [(True, None)] * 2


@pytest.mark.parametrize(("broken", "status"), [(2, 1), (3, 0)])
def test_a_rollback_passes_only_if_it_replaces_the_broken_broker_first(broken, status, start_cluster):
    cluster = start_cluster(brokers=3)
    cluster.flotilla("topic", "create", "orders", "--wait")
    cluster.nodes[f"broker{broken}"].stop(60)
    eventually("it is missed", lambda: cluster.cluster_status()["impaired_nodes"] == [f"broker-{broken}"])
    one = {"controller": {"replicas": 1}}
    done = run_hook(render(**one), "check-rollback", cluster, 1, 3, **installed(**one, image={"tag": "next"}))
    assert done.returncode == status, done.stderr
    assert "status=pending-rollback" in done.stdout


def test_a_parent_chart_may_bring_the_certificates(tmp_path):
    objects = render(write_parent(tmp_path / "parent", "log"))
    done = run(*Pod(objects, "my-log-log-check-config", {}, tmp_path / "pod").command)
    assert (done.returncode, done.stderr) == (0, "")
