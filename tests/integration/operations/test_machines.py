"""Several brokers on one machine: placement, `status --check`, `cluster init` and the template unit."""

import json
import subprocess

import pytest
import yaml
from cluster import ROOT, TestCluster, build_bin
from hosts import machines
from manual.doc_pages import code_blocks

HOSTS = ("a.example", "b.example", "c.example")


def init(root, *words):
    command = [build_bin() / "flotilla", "cluster", "init", root, *words, "--profile", ""]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_check_fails_for_a_shared_machine_until_a_rebalance_separates_the_replicas(tmp_path):
    settings = ["broker1:machine=Big One", "broker2:machine=big one", "broker3:machine=b"]
    with TestCluster(tmp_path, controllers=1, brokers=3, settings=settings) as cluster:
        cluster.flotilla("topic", "create", "orders", "--partitions", 4, "--replication", 2, "--wait")
        for partition in cluster.topic("orders")["partitions"]:
            assert 3 in [replica["broker"] for replica in partition["replicas"]]
        cluster.flotilla("cluster", "status", "--wait", "--check")

        cluster.flotilla("partition", "reassign", "orders-1", "--brokers", "1,2", "--wait")
        cluster.wait_settled()
        failed = cluster.run("cluster", "status", "--check")
        assert failed.returncode == 1
        assert "orders-1 has several replicas on one machine and none on another" in failed.stderr
        assert [broker["machine"] for broker in cluster.cluster_status()["brokers"]] == ["Big One", "big one", "b"]
        partitions = cluster.topic("orders")["partitions"]
        assert [partition["shares_machine"] for partition in partitions] == [False, True, False, False]

        assert "TRAFFIC" in cluster.flotilla("cluster", "rebalance", "--dry-run")
        cluster.flotilla("cluster", "rebalance", "--wait")
        cluster.flotilla("cluster", "status", "--wait", "--check")


def test_brokers_of_one_machine_enter_maintenance_together_unless_they_share_a_partition(tmp_path):
    settings = ["broker1:machine=a", "broker2:machine=a", "broker3:machine=b"]
    with TestCluster(tmp_path, controllers=1, brokers=3, settings=settings) as cluster:
        cluster.flotilla("topic", "create", "orders", "--partitions", 2, "--replication", 2, "--wait")
        for broker in (1, 2):
            cluster.flotilla("broker", "maintenance", broker, "--wait")
        assert "add --force" in cluster.run("broker", "maintenance", 3).stderr

        cluster.flotilla("broker", "maintenance", 2, "--off", "--wait")
        cluster.flotilla("partition", "reassign", "orders-1", "--brokers", "2,1", "--wait")
        assert "add --force" in cluster.run("broker", "maintenance", 2).stderr


def test_init_gives_each_broker_of_a_machine_its_own_id_ports_directory_and_key(tmp_path):
    rows = json.loads(init(tmp_path, *HOSTS, "--brokers-per-machine", "3", "-o", "json").stdout)
    assert [row["node_id"] for row in rows] == [1, 101, 201, 2, 102, 202, 3, 103, 203]

    machine = tmp_path / "b.example"
    names = ("broker", "broker-102", "broker-202")
    brokers = [yaml.safe_load((machine / f"{name}.yaml").read_text()) for name in names]
    assert [broker["node_id"] for broker in brokers] == [2, 102, 202]
    assert [broker["data"] for broker in brokers] == [f"/var/lib/flotilla/{name}" for name in names]
    addresses = [listener["bind"] for broker in brokers for listener in broker["listeners"].values()]
    assert len({*addresses, *(broker["http"] for broker in brokers)}) == 9
    assert len({broker["audit_file"] for broker in brokers}) == 3
    assert len({(machine / f"tls/{name}/key.pem").read_text() for name in names}) == 3


def test_the_sizing_page_names_the_files_that_its_command_writes(tmp_path):
    (command,) = code_blocks("docs/operations/sizing.md", "sh")
    assert init(tmp_path, *command.split()[4:]).returncode == 0
    for name in ("broker.yaml", "broker-102.yaml", "broker-202.yaml"):
        assert (tmp_path / "node2.example" / name).exists()
        assert f"`{name}`" in (ROOT / "docs/operations/sizing.md").read_text()


def test_update_can_add_brokers_to_the_machines_but_not_forget_them(tmp_path):
    assert init(tmp_path, *HOSTS).returncode == 0
    assert init(tmp_path, *HOSTS, "--update", "--brokers-per-machine", "2").returncode == 0
    assert (tmp_path / "c.example/broker-103.yaml").exists()
    forgotten = init(tmp_path, *HOSTS, "--update")
    assert (forgotten.returncode, "--brokers-per-machine" in forgotten.stderr) == (2, True)


def test_init_refuses_more_brokers_than_have_node_ids(tmp_path):
    hosts = [f"h{number}.example" for number in range(101)]
    refused = init(tmp_path / "cluster", *hosts, "--allow", "10.0.0.0/8", "--brokers-per-machine", "2")
    assert (refused.returncode, "suffice for 100 machines" in refused.stderr) == (2, True)
    assert not (tmp_path / "cluster").exists()


def test_the_template_unit_differs_from_the_plain_one_only_in_its_instance():
    plain, template = (
        (ROOT / f"configs/package/flotilla-broker{suffix}.service").read_text() for suffix in ("", "@")
    )
    assert "--config /etc/flotilla/broker-%i.yaml" in template
    assert template.replace("-%i", "").replace(" %i", "") == plain


@pytest.mark.full
def test_three_machines_with_two_brokers_each_survive_the_loss_of_one(tmp_path):
    if not machines.are_available():
        pytest.skip("namespaces need root")
    set_up, check, *_ = code_blocks("docs/operations/deployment.md", "sh")
    with machines.Network(tmp_path, 3) as network:
        admin = network.admin
        (admin.home / "flotilla_test.deb").touch()
        admin.run(set_up.replace("cluster init", "cluster init --brokers-per-machine 2"))
        admin.run(check)
        assert network.nodes[1].run("ps -o user= -C flotilla-broker").split() == ["flotilla"] * 2

        admin.run("flotilla topic create orders --partitions 6 --wait --timeout 2m")
        admin.run(check)
        described = json.loads(admin.run("flotilla topic describe orders -o json"))["topics"][0]
        for partition in described["partitions"]:
            assert sorted(replica["broker"] % 100 for replica in partition["replicas"]) == [1, 2, 3]
        network.nodes[0].power_off()
        for partition in range(6):
            admin.run(f"echo {partition} | flotilla produce orders --partition {partition} --timeout 2m")
        assert sorted(admin.run("flotilla consume orders --timeout 2m").split()) == list("012345")
