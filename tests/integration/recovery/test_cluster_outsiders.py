"""The checks must notice configured controllers that are not part of the cluster."""

from cluster import eventually
from test_manual import lose_disks


def test_a_node_that_ran_alone_fails_the_checks_until_the_other_controllers_are_added(start_cluster):
    cluster = start_cluster(3, 1)
    first, second, third = cluster.controllers()
    lose_disks(*cluster.nodes.values())
    cluster.change(settings=[f"controller1:controllers=1@{first.address('control')}"])
    first.start()
    first.wait_ready()
    first.stop()
    cluster.change(settings=[])
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_settled()

    others = [f"{node.number}@{node.address('control')}" for node in (second, third)]
    checks = (("cluster", "status", "--check"), ("controller", "verify"))
    for check in checks:
        done = cluster.run(*check)
        assert (done.returncode, f"{others[0]} is configured, but is not a member" in done.stderr) == (1, True)
    assert cluster.cluster_status()["missing_controllers"] == others

    for address in others:
        cluster.flotilla("controller", "add", address, "--wait")
    eventually("both checks pass", lambda: all(cluster.run(*check).returncode == 0 for check in checks))
    cluster.flotilla("controller", "remove", "3")
    eventually("a deliberate removal fails no check", lambda: len(cluster.ask("controller", "list")) == 2)
    assert cluster.cluster_status()["missing_controllers"] == []


def test_discover_says_that_a_new_cluster_needs_all_controllers(start_cluster):
    cluster = start_cluster(3, 0)
    lose_disks(*cluster.controllers())
    for controller in cluster.controllers()[:2]:
        controller.start()
    eventually("the right cause", lambda: "2 of 3 controllers responded, and none is bootstrapped"
               in cluster.run("controller", "discover", "--timeout", "1s").stderr)


def move_broker(cluster, seed):
    broker = cluster["broker1"]
    broker.stop()
    cluster.change(settings=[f"broker1:controllers=[{seed.address('control')}]",
                             f"broker1:listeners.control.bind=127.0.0.2:{broker.port('control')}"])
    broker.start()


def is_registered_at_new_address(cluster):
    return cluster.cluster_status()["brokers"][0]["listeners"]["control"].startswith("127.0.0.2:")


def test_a_moved_broker_is_admitted_if_it_lists_only_a_follower(start_cluster):
    cluster = start_cluster(3, 1)
    leader = cluster.leading_controller()
    move_broker(cluster, next(node for node in cluster.controllers() if node is not leader))
    eventually("the broker is admitted", lambda: is_registered_at_new_address(cluster), 60)


def test_a_moved_broker_whose_only_controller_is_down_is_listed_with_the_reason(start_cluster):
    cluster = start_cluster(3, 1)
    leader = cluster.leading_controller()
    seed = next(node for node in cluster.controllers() if node is not leader)
    seed.stop()
    move_broker(cluster, seed)
    eventually("the status names the cause", lambda: any(
        problem["code"] == "broker_rejected" and "lists no running controller" in problem["message"]
        for problem in cluster.cluster_status()["problems"]))
    assert not is_registered_at_new_address(cluster)
    seed.start()
    eventually("the broker is admitted", lambda: is_registered_at_new_address(cluster), 60)
