"""The Helm chart without a cluster. tests/kubernetes installs it on a real one."""

import re
import shutil

import pytest
import yaml
from cluster import ROOT, eventually
from cryptography import x509
from hosts.chart import CHART, Pod, has_helm, parse, render, run, secrets_of, template, write_parent

pytestmark = pytest.mark.skipif(not has_helm(), reason="Helm is not installed")

RELEASE = ("--kubernetes", "my-log", "--namespace", "shop")
OAUTH = {"jwks": "https://login.example/keys", "issuer": "https://login.example", "audience": ["kafka", "console"],
         "groupsClaim": "realm_access.roles", "consoleAudience": "proxy-client"}
BALANCERS = {"type": "LoadBalancer", "host": "kafka-{id}.example.com", "annotations": {"dns": "kafka-{id}"}}
ALERTS = (ROOT / "configs/prometheus/alerts.yaml").read_text()


def cert(*words):
    done = run("flotilla", "cert", *words)
    assert (done.returncode, done.stderr) == (0, "")
    return secrets_of(done.stdout)


def names_in(secret, kind=x509.DNSName):
    extensions = x509.load_pem_x509_certificate(secret["tls.crt"]).extensions
    return set(extensions.get_extension_for_class(x509.SubjectAlternativeName).value.get_values_for_type(kind))


def pod_templates(objects):
    return {name: each["spec"]["template"] for name, each in objects.items() if name.startswith("StatefulSet/")}


@pytest.fixture(scope="module")
def secrets(tmp_path_factory):
    hosts = "kafka-{id}.example.com,kafka-bootstrap.example.com,192.0.2.7"
    return cert("init", tmp_path_factory.mktemp("certs"), *RELEASE, "--broker-host", hosts)


def test_the_chart_passes_lint_and_has_the_version_of_the_sources():
    done = run("helm", "lint", "--strict", CHART, "--kube-version", "1.31.0")
    assert done.returncode == 0, done.stdout
    version = re.search(r'FLOTILLA_VERSION "(.*)"', (ROOT / "common/base/version.h").read_text())[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == version


def test_the_values_are_short_and_in_the_reference():
    def names(values, prefix=""):
        for key, value in values.items():
            is_group = isinstance(value, dict) and value and key not in ("resources", "podSecurityContext")
            yield from names(value, f"{prefix}{key}.") if is_group else [prefix + key]

    text, page = (CHART / "values.yaml").read_text(), (ROOT / "docs/reference/helm-chart.md").read_text()
    assert len(text.splitlines()) < 150
    values = {re.sub(r"^(broker|controller)\.", "ROLE.", name) for name in names(yaml.safe_load(text))}
    assert {name for name in values if f"`{name}`" not in page} == set()


def test_the_manifests_are_generated_from_the_chart(tmp_path):
    assert run(ROOT / "configs/helm/generate-manifests", tmp_path).returncode == 0
    for name in ("broker.yaml", "controller.yaml"):
        assert (tmp_path / name).read_text() == (ROOT / "configs/kubernetes" / name).read_text()


@pytest.mark.parametrize(("values", "expected"), [
    ({}, ["my-log-broker-2.shop.svc:9092", "zone-b", "worker-7"]),
    ({"dev": True}, ["insecure: true"]),
    ({"httpApi": {"enabled": True}}, ["0.0.0.0:8082"]),
    ({"httpApi": {"enabled": True}, "dev": True, "ipv6": True}, ["[::]:8082", "my-log-http.shop.svc"]),
    ({"oauth": OAUTH, "console": {"tokenHeader": "Authorization"}},
     ["realm_access.roles", "kafka,console", "proxy-client", "OAUTHBEARER", "console_token_header: Authorization"]),
    ({"ipv6": True, "controller": {"replicas": 5}}, ["[::]:9092"]),
    ({"external": {"type": "NodePort", "host": "{nodeIP}"}}, ["192.0.2.7:31092"]),
    ({"external": BALANCERS}, ["kafka-2.example.com:9094"]),
    ({"broker": {"config": {"log": {"retention.ms": 259200000}, "rack": "east", "low_disk": "5GiB"}}},
     ["3d", "east", "5GiB"]),
])
def test_every_pod_has_a_valid_configuration_and_certificate(values, expected, secrets, tmp_path):
    objects, printed = render(**values), ""
    for role, node_id in (("controller", 1), ("broker", 2)):
        pod = Pod(objects, f"my-log-{role}", secrets, tmp_path / role)
        done = pod.start(node_id, "--check-config")
        assert (done.returncode, done.stderr) == (0, "")
        printed += pod.start(node_id, "--print-config").stdout
    assert [text for text in expected if text not in printed] == []


def test_a_pod_names_its_missing_secret_and_needs_no_metrics_token(secrets, tmp_path):
    pod = Pod(render(), "my-log-broker", {"my-log-broker-1": secrets["my-log-broker-1"]}, tmp_path)
    assert pod.start(1, "--check-config").returncode == 0
    assert "The Secret my-log-broker-2 is missing" in pod.start(2, "--check-config").stderr


@pytest.mark.parametrize("role", ["broker", "controller"])
def test_a_node_sees_only_its_own_key_and_gets_its_renewal(role, secrets, tmp_path):
    objects = render()
    spec = pod_templates(objects)[f"StatefulSet/my-log-{role}"]["spec"]
    assert [mount["name"] for mount in spec["containers"][-1]["volumeMounts"]] == ["data", "config"]
    pod, keys = Pod(objects, f"my-log-{role}", secrets, tmp_path), tmp_path / "keys"
    with pod.sidecar(2):
        assert {str(path.relative_to(keys)) for path in keys.rglob("*") if path.is_file()} == {
            "2/ca.pem", "2/cert.pem", "2/key.pem", "token"}
        assert (keys / "2/key.pem").read_bytes() == secrets[f"my-log-{role}-2"]["tls.key"]
        renewed = shutil.copytree(tmp_path / "role", tmp_path / "renewed")
        (renewed / "2/key.pem").unlink()
        (renewed / "2/key.pem").write_text("renewed")
        (tmp_path / "role/..data").symlink_to(renewed)  # as the kubelet publishes a change
        eventually("the node has the new key", lambda: run("cat", keys / "2/key.pem").stdout == "renewed", 60)


def test_only_a_change_of_its_configuration_restarts_a_pod():
    objects = render(external=BALANCERS)
    assert render(external=BALANCERS) == objects
    before = pod_templates(objects)
    assert pod_templates(render(external=BALANCERS, broker={"replicas": 7}, topics=[{"name": "a"}])) == before
    after = pod_templates(render(external=BALANCERS, broker={"config": {"memory": "1GiB"}}))
    assert [name for name in before if before[name] != after[name]] == ["StatefulSet/my-log-broker"]


def test_the_http_api_is_off_by_default_and_its_service_is_in_the_certificates(secrets):
    for off in (render(), render(httpApi=None)):  # helm upgrade --reuse-values leaves new values out
        assert "Service/my-log-http" not in off
        assert "http_api" not in str(off)
    objects = render(httpApi={"enabled": True})
    service, pod = objects["Service/my-log-http"]["spec"], pod_templates(objects)["StatefulSet/my-log-broker"]
    assert service["selector"].items() <= pod["metadata"]["labels"].items()
    assert {"name": service["ports"][0]["targetPort"], "containerPort": 8082} in pod["spec"]["containers"][-1]["ports"]
    assert "my-log-http.shop.svc" in names_in(secrets["my-log-broker-2"])


def test_another_cloud_role_restarts_the_pods():
    before, after = (pod_templates(render(serviceAccount={"annotations": {"role": role}})) for role in "ab")
    assert all(before[name] != after[name] for name in before)


def test_the_manifests_have_a_service_for_each_broker_whose_secret_they_mount():
    text = (ROOT / "configs/kubernetes/broker.yaml").read_text()
    assert {f"Service/{name}" for name in re.findall(r"flotilla-broker-\d+", text)} <= set(parse(text))


def test_subcharts_have_names_of_their_own_and_provision_without_a_hook(tmp_path):
    objects = render(write_parent(tmp_path, "east", "west"), east={"dev": True, "topics": [{"name": "a"}]})
    assert {re.split("[-.]", name)[2] for name in objects} == {"east", "west"}
    (job,) = [each for each in objects.values() if each["kind"] == "Job" and "annotations" not in each["metadata"]]
    assert job["spec"] == objects["Job/my-log-east-provision"]["spec"]


def test_every_pod_can_have_the_labels_and_limits_that_a_namespace_requires():
    required = {"podLabels": {"team": "a"}, "resources": {"limits": {"cpu": 2}}}
    for each in render(broker=required, controller=required, hooks=required).values():
        if pod := each.get("spec", {}).get("template"):
            assert pod["metadata"]["labels"]["team"] == "a"
            assert all(container["resources"]["limits"]["cpu"] == 2 for container in pod["spec"]["containers"])


def test_cert_manager_is_asked_for_the_names_that_the_command_issues(secrets):
    objects = render(external=BALANCERS, tls={"certManager": {"enabled": True, "brokerHosts": ["192.0.2.7"]}})
    for name in ("my-log-broker-3", "my-log-controller-2", "my-log-admin"):
        spec = objects[f"Certificate/{name}"]["spec"]
        assert set(spec.get("dnsNames", [])) == names_in(secrets[spec["secretName"]])
        assert set(spec["uris"]) == names_in(secrets[name], x509.UniformResourceIdentifier)
    assert objects["Certificate/my-log-broker-3"]["spec"]["ipAddresses"] == ["192.0.2.7"]
    assert objects["Service/my-log-external-3"]["metadata"]["annotations"] == {"dns": "kafka-3"}


def test_monitoring_and_an_assigned_user_id_are_rendered():
    objects = render(monitoring={"podMonitor": True, "rules": ALERTS, "labels": {"release": "prometheus"}},
                     podSecurityContext={"runAsUser": None})
    assert objects["PrometheusRule/my-log-alerts"]["spec"] == yaml.safe_load(ALERTS)
    assert objects["PodMonitor/my-log-broker"]["metadata"]["labels"]["release"] == "prometheus"
    assert "runAsUser" not in str(objects)


@pytest.mark.parametrize(("values", "name"), [
    ({"broker": {"replica": 3}}, "replica"),
    ({"broker": {"replicas": 0}}, "broker.replicas"),
    ({"broker": {"replicas": 13}}, "maxBrokers"),
    ({"controller": {"replicas": 2}}, "controller.replicas"),
    ({"broker": {"storage": {"size": "10GB"}}}, "broker.storage.size"),
    ({"broker": {"config": {"tls": {"cert": "x"}}}}, "broker.config.tls.cert"),
    ({"config": {"http_api.listen": "0.0.0.0:1"}}, "config.http_api.listen"),
    ({"image": {"repository": "flotilla:1"}}, "image.repository"),
    ({"image": {"tag": "@sha256:" + "0" * 64}}, "image.tag"),
    ({"broker": {"resources": {"limits": {"memory": "4GiB"}}}}, "broker.resources.limits.memory"),
    ({"tls": {"certManager": {"issuerRef": {"kind": "Issuer"}}}}, "issuerRef"),
    ({"fullnameOverride": "a.b"}, "fullnameOverride"),
    ({"external": {"type": "NodePort"}}, "external.host"),
    ({"external": {"type": "NodePort", "host": "$(id)"}}, "external.host"),
    ({"external": {"type": "LoadBalancer", "host": "kafka.example.com"}}, "external.host"),
    ({"external": BALANCERS, "insecure": True}, "external.type"),
    ({"topics": [{"name": "a", "replication": 5}]}, r"topics\[0].replication"),
    ({"acls": [{"principal": "a", "consumer": True, "topics": ["t"]}]}, "consumer needs topics and groups"),
    ({"config": {"log.retention.ms": 1000, "log": {"retention": {"ms": 2000}}}}, "log.retention.ms is set twice"),
    ({"acls": [{"principal": "a"}]}, r"acls\[0]"),
])
def test_a_bad_value_is_named(values, name):
    done = template(values)
    assert done.returncode != 0 and re.search(name, done.stderr)


def test_cert_issue_replaces_only_the_secrets_that_lack_something(tmp_path):
    def changed(before, after):
        return {name.removeprefix("my-log-") for name in after if before.get(name) != after[name]}

    first = cert("init", tmp_path, *RELEASE, "--broker-host", "old.example")
    assert (tmp_path / "ca-key.pem").read_bytes() not in [data for each in first.values() for data in each.values()]
    more = cert("issue", tmp_path, *RELEASE, "--max-brokers", "13")
    assert changed(first, more) == {"broker-13"}
    named = cert("issue", tmp_path, *RELEASE, "--broker-host", "b{id}.example")
    assert changed(more, named) == {f"broker-{n}" for n in range(1, 14)}
    assert {"old.example", "b2.example"} <= names_in(named["my-log-broker-2"])
    assert changed(named, cert("issue", tmp_path, *RELEASE, "--renew")) == changed({}, named) - {"metrics"}


@pytest.mark.parametrize(("options", "message"), [
    (RELEASE[:2], "needs --namespace"),
    (RELEASE[2:], "needs --kubernetes"),
    (("--kubernetes", "My.Log", *RELEASE[2:]), "not a valid release name"),
    ((*RELEASE, "--broker", "1=a"), "cannot be combined"),
    ((*RELEASE, "--broker-host", "{nodeIP}"), "--broker-host"),
])
def test_cert_init_writes_nothing_for_a_wrong_release(options, message, tmp_path):
    done = run("flotilla", "cert", "init", tmp_path, *options)
    assert (done.returncode, done.stdout, list(tmp_path.iterdir())) == (2, "", [])
    assert message in done.stderr


@pytest.mark.parametrize("other", [("--kubernetes", "my-log", "--namespace", "staging"),
                                   ("--kubernetes", "log", "--namespace", "shop")])
def test_a_second_release_does_not_get_the_first_ones_keys(other, tmp_path):
    first = cert("init", tmp_path, *RELEASE)
    for verb in ("init", "issue"):
        done = run("flotilla", "cert", verb, tmp_path, *other)
        assert done.returncode != 0 and done.stdout == "" and "new directory" in done.stderr
    assert cert("issue", tmp_path, *RELEASE) == first


def test_a_release_does_not_get_the_ca_of_a_cluster_with_other_ids(tmp_path):
    run("flotilla", "cert", "init", tmp_path, "--admin", "ann", "--controller", "10=a.example").check_returncode()
    done = run("flotilla", "cert", "issue", tmp_path, *RELEASE)
    assert done.returncode == 1 and "new directory" in done.stderr


def test_no_alias_of_an_option_loses_silently():
    source = (ROOT / "common/config/kafka_names.c").read_text()
    aliases = re.findall(r'\{ "(.*?)", "(.*?)"', source[:source.index("config_aliases_count")])
    assert aliases
    for alias, option in aliases:
        done = template({"config": {option: 1}, "broker": {"config": {alias: 2}}})
        assert re.search("set twice|cannot be set", done.stderr)


@pytest.mark.parametrize("values", [{"topics": [{"name": "a"}]}, {"hooks": {"timeout": "1h"}},
                                    {"acls": [{"principal": "a", "producer": True, "topics": ["t"], "deny": True}]}])
def test_a_value_that_only_hooks_use_changes_an_ordinary_object(values):
    assert render(**values)["ConfigMap/my-log-installed"] != render()["ConfigMap/my-log-installed"]


def test_claims_get_the_instance_label_only_on_request():
    def claim(**values):
        return render(**values)["StatefulSet/my-log-broker"]["spec"]["volumeClaimTemplates"][0]["metadata"]

    assert claim() == {"name": "data"}  # any other template would stop the upgrade of an existing release
    assert claim(labelClaims=True)["labels"] == {"app.kubernetes.io/instance": "my-log"}


def test_only_the_controllers_get_the_receivers_of_alerts(secrets, tmp_path):
    objects = render(notifySecret="pager")
    assert "pager" not in str(objects["StatefulSet/my-log-broker"])
    for content, status in ((b"name: production\n", 0), (b"recievers: {}\n", 1)):
        pod = Pod(objects, "my-log-controller", secrets | {"pager": {"notify.yaml": content}}, tmp_path / str(status))
        done = pod.start(1, "--check-config")
        assert (done.returncode, "did you mean `receivers`?" in done.stderr) == (status, status == 1)
