"""Follows docs/operations/deployment.md on machines that are namespaces, with the servers as the service user."""

import json
import re
import shlex

import pytest
from cluster import eventually
from hosts import machines
from manual.doc_pages import code_blocks

SET_UP, CHECK, FIRST_USER, ADD_CONTROLLERS = code_blocks("docs/operations/deployment.md", "sh")
(MOVE_CONTROLLER,) = code_blocks("docs/operations/move-controller.md", "sh")
REPLACE_BROKER = next(block for block in code_blocks("docs/operations/replace-broker.md", "sh") if "replace" in block)
INSTALL_PACKAGE = "touch flotilla_test.deb; apt install ./flotilla_test.deb"
PATIENCE_S = 120
SIGN_IN = """
import http.client, ssl, sys
origin, login = sys.argv[1:]
tls = ssl.create_default_context(cafile="cluster/certs/ca.pem")
console = http.client.HTTPSConnection(origin.removeprefix("https://"), context=tls)
console.request("POST", "/console/api/login", login, {"Origin": origin})
assert console.getresponse().status == 200
"""


@pytest.fixture
def network(request, tmp_path):
    if not machines.are_available():
        pytest.skip("namespaces need root")
    with machines.Network(tmp_path, getattr(request, "param", 3)) as started:
        (started.admin.home / "flotilla_test.deb").touch()
        yield started


def ask(network, line):
    return json.loads(network.admin.run(f"flotilla {line} --timeout 2m -o json"))


def assert_survives_the_loss_of_the_first_machine(network, records):
    def has_three_replicas():
        partitions = ask(network, "topic describe orders")["topics"][0]["partitions"]
        return all(len(partition["replicas"]) == 3 for partition in partitions)

    eventually("the topic has three replicas", has_three_replicas, PATIENCE_S)
    network.admin.run(CHECK)
    assert len(ask(network, "controller list")) == 3
    network.nodes[0].power_off()
    network.admin.run("echo later | flotilla produce orders --timeout 2m")
    assert network.admin.run("flotilla consume orders --timeout 2m").split() == [*records, "later"]
    # A new controller leader takes a broker for alive until its session timeout, and could place the topic there.
    eventually("the broker is offline",
               lambda: "broker_offline" in [row["code"] for row in ask(network, "cluster status")["problems"]],
               PATIENCE_S)
    network.admin.run("flotilla topic create later --replication 1 --timeout 2m")


@pytest.mark.full
def test_the_page_sets_up_a_secure_cluster_of_three_machines(network):
    admin, node = network.admin, network.nodes[1]
    admin.run(SET_UP)
    admin.run(CHECK)

    eventually("every broker has registered", lambda: len(ask(network, "broker list")) == 3, PATIENCE_S)
    security = ask(network, "cluster status")["security"]
    assert [(process["tls_cluster"], process["authorization"]) for process in security] == [("require", "enforce")] * 6
    assert node.run("ps -o user= -C flotilla-broker,flotilla-controller").split() == ["flotilla"] * 2
    secrets = "/etc/flotilla/metrics-token /etc/flotilla/tls/*/key.pem"
    assert node.run(f"stat -c %U:%G:%a {secrets}").split() == ["root:flotilla:640"] * 3
    assert [path.name for path in node.home.iterdir()] == ["flotilla_test.deb"]

    admin.run("flotilla topic create orders --wait --timeout 2m; echo first | flotilla produce orders --timeout 2m")
    anonymous = admin.attempt("flotilla consume orders -b node1.example:9092 --ca cluster/certs/ca.pem --timeout 1s")
    assert (anonymous.returncode != 0, anonymous.stdout) == (True, "")
    assert_survives_the_loss_of_the_first_machine(network, ["first"])


@pytest.mark.full
@pytest.mark.parametrize("source", ["the page", "cluster init"])
def test_the_first_user_signs_in_to_the_console(network, source):
    admin = network.admin
    printed = admin.run(SET_UP)
    admin.run(CHECK)
    commands = FIRST_USER if source == "the page" else "".join(re.findall(r"^  flotilla .*\n", printed, re.M))
    admin.run(f"umask 077; echo 'a long password' > password\n{{\n{commands}\n}} < password")
    (origin,) = re.findall(r"(https://\S+)/console/", printed)
    login = json.dumps({"user": "operator", "password": "a long password"})
    admin.run(f"/usr/bin/python3 -c {shlex.quote(SIGN_IN)} {origin} '{login}'")
    admin.run("flotilla topic create orders -b node1.example:9092 --ca cluster/certs/ca.pem "
              "--user operator --password-file password -t 2m")


def start_packaged_node(node):
    node.run(f"{INSTALL_PACKAGE}; systemctl enable --now flotilla-controller flotilla-broker")
    node.run("flotilla cluster status --wait --check --timeout 2m")


@pytest.mark.full
def test_the_packaged_one_node_cluster_grows_to_three_machines(network):
    start_packaged_node(network.nodes[0])
    network.nodes[0].run("flotilla topic create orders --wait -t 2m; echo first | flotilla produce orders -t 2m")
    network.nodes[0].run("flotilla group reset billing orders --to end --yes -t 2m")

    network.admin.run(SET_UP)
    network.admin.run(ADD_CONTROLLERS)
    assert [row["committed"] for row in ask(network, "group describe billing")["partitions"]] == [1]
    assert_survives_the_loss_of_the_first_machine(network, ["first"])


@pytest.mark.full
def test_a_secure_one_node_cluster_grows_to_three_machines(network):
    one_machine = re.sub(r"[ ,]node[23]\.example(:9190)?", "", SET_UP)
    network.admin.run(one_machine.replace("production", "small"))
    network.admin.run(CHECK)
    network.admin.run("flotilla topic create orders --wait -t 2m; echo first | flotilla produce orders -t 2m")

    network.admin.run(SET_UP.replace("cluster init", "cluster init --update"))
    network.admin.run(ADD_CONTROLLERS)
    assert_survives_the_loss_of_the_first_machine(network, ["first"])


@pytest.mark.full
@pytest.mark.parametrize("network", [4], indirect=True)
def test_a_lost_machine_is_replaced_by_one_with_another_name(network):
    admin = network.admin
    admin.run(SET_UP)
    admin.run(CHECK)
    eventually("every broker has registered", lambda: len(ask(network, "broker list")) == 3, PATIENCE_S)
    admin.run("flotilla topic create orders --wait -t 2m; echo first | flotilla produce orders -t 2m")
    network.nodes[2].power_off()

    set_up = SET_UP.replace("cluster init", "cluster init --update").replace("node3", "node4")
    set_up = set_up.replace("profile create production --use", "profile set production")
    admin.run(re.sub(r"for host in [^;]*", "for host in node4.example", set_up))
    admin.run(MOVE_CONTROLLER)
    eventually("the broker awaits its replacement", lambda: "replace" in admin.run("flotilla broker list"), PATIENCE_S)
    admin.run(REPLACE_BROKER)
    for host in ("node1.example", "node2.example"):
        admin.run(CHECK)
        admin.run(re.sub(r"for host in [^;]*", f"for host in {host}", set_up))
    assert_survives_the_loss_of_the_first_machine(network, ["first"])


@pytest.mark.parametrize("leftover", ["true", "groupadd --system flotilla", "useradd --system --gid root flotilla"])
def test_the_package_creates_the_service_user_and_group_if_either_is_missing(network, leftover):
    node = network.nodes[0]
    node.run(f"{leftover}; {INSTALL_PACKAGE}")
    assert node.run("stat -c %U:%G /var/lib/flotilla") == "flotilla:flotilla\n"


def test_the_install_script_changes_nothing_that_would_lose_data_or_not_start(network):
    node = network.nodes[1]
    node.run("flotilla cluster init cluster node1.example node2.example node3.example")

    def refusal(host):
        before = {path: path.read_bytes() for path in node.etc.glob("flotilla/*.yaml*")}
        done = node.attempt(f"sh cluster/{host}/install.sh")
        assert done.returncode == 1
        assert {path: path.read_bytes() for path in node.etc.glob("flotilla/*.yaml*")} == before
        return done.stderr

    assert "Install the Debian package first" in refusal("node2.example")

    node.run(f"{INSTALL_PACKAGE}; mkdir /var/lib/flotilla/broker; touch /var/lib/flotilla/broker/identity")
    assert "holds the data of broker 1, but this directory is for broker 2" in refusal("node2.example")

    node.run("echo 'no_such_option: 1' >> cluster/node1.example/broker.yaml")
    assert "broker.yaml is not valid on this machine" in refusal("node1.example")

    node.run("mv /var/lib/flotilla/broker /var/lib/big; sed -i 's|/flotilla/broker$|/big|' /etc/flotilla/broker.yaml")
    assert "keeps its data in /var/lib/big" in refusal("node1.example")


def test_the_install_script_gives_the_controller_its_receivers_of_alerts(network):
    node = network.nodes[0]
    node.run("mkdir cluster; install -m 600 <(echo 'name: production') cluster/notify.yaml")
    node.run(f"flotilla cluster init cluster node1.example; {INSTALL_PACKAGE}; sh cluster/node1.example/install.sh")
    assert node.run("stat -c %a:%G /etc/flotilla/notify.yaml") == "640:flotilla\n"
    command = "flotilla notify test --certs cluster/certs/admin --controllers node1.example:9190"
    eventually("the controller has read the file", lambda: "names no receiver" in node.attempt(command).stderr,
               PATIENCE_S)


def test_the_install_script_drops_no_option_that_was_edited_on_the_machine(network):
    node, install = network.nodes[0], "sh cluster/node1.example/install.sh"
    installed, offered = "/etc/flotilla/broker.yaml", "cluster/node1.example/broker.yaml"
    node.run(f"flotilla cluster init cluster node1.example; {INSTALL_PACKAGE}")
    node.run(f"echo 'log.retention.ms: 90d' >> {installed}")
    assert "drop edits of /etc/flotilla/broker.yaml: log.retention.ms." in node.attempt(install).stderr
    node.run(f"echo 'log.retention.ms: 90d' >> {offered}; {install}")

    node.run(f"sed -i s/90d/30d/ {offered}; {install}")
    node.run(f"sed -i s/30d/365d/ {installed}")
    assert "log.retention.ms." in node.attempt(install).stderr
    assert "365d" in node.run(f"cat {installed}")
