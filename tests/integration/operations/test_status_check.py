"""`cluster status --check` is the gate of a rolling restart, so it must cover the controllers."""

from cluster import eventually


def test_check_names_a_stopped_controller_and_waits_for_its_return(start_cluster):
    cluster = start_cluster(controllers=3)
    cluster.wait_settled()
    leader = cluster.leading_controller()
    follower = next(node for node in cluster.controllers() if node is not leader)
    follower.kill()

    def times_out_with_the_status_of_a_failed_check():
        done = cluster.run("cluster", "status", "--wait", "--check", "--timeout", "2s")
        return done.returncode == 1 and f"check failed: controller {follower.number}" in done.stderr

    eventually("the check names the controller", times_out_with_the_status_of_a_failed_check, seconds=90)

    follower.start()
    cluster.flotilla("cluster", "status", "--wait", "--check", "--timeout", "100s")
