"""The HTTP API, access keys and the settings of SQS queues need feature level 5."""

import release_data
from cluster import eventually
from level_2_data import PASSWORD
from release import V0_4
from servers.http_api import http_api_of, with_http_api
from servers.sqs_clients import bodies, error_of, receive, sqs_client

NUMBERS = ["visibility.ms", "delay.ms", "wait.ms", "max.message.bytes", "created.ms", "modified.ms", "creating"]
SETTINGS = ["flotilla.queue.group=gated.sqs", "flotilla.queue.retention=true",
            *(f"flotilla.queue.sqs.{name}=1024" for name in NUMBERS)]


def test_routes_keys_and_queue_settings_are_refused_until_the_upgrade_is_finalized(tmp_path):
    with with_http_api(release_data.restore(tmp_path / "cluster", V0_4)) as cluster:
        cluster.flotilla("topic", "create", "gated", "--partitions", 1, "--wait", "--timeout", "100s")
        cluster.flotilla("acl", "add", "alice", "--operation", "all", "--prefixed",
                         "--topic", "gated", "--group", "gated")
        api = http_api_of(cluster).as_user("alice", PASSWORD)
        eventually("the broker has its metadata", lambda: api.request("GET", "/readyz").status == 501, 90)
        for response in (api.request("GET", "/topics"), api.write("gated", {"value": "early"}), api.read("gated")):
            assert (response.status, "--finalize" in response.text) == (501, True), response
        assert "--finalize" in error_of(sqs_client(api.url).create_queue, QueueName="gated-jobs")
        changes = [("topic", "config", "gated", "--set", setting) for setting in SETTINGS]
        for change in [*changes, ("user", "key", "create", "alice")]:
            done = cluster.run(*change)
            assert (done.returncode, "--finalize" in done.stderr) == (1, True), (change, done.stderr)

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        eventually("the routes serve", lambda: api.read("gated").status == 200)
        api.write("gated", {"value": "late"}).ok()
        assert api.values("gated") == ["late"]
        for change in changes:
            cluster.flotilla(*change)
        key = cluster.ask("user", "key", "create", "alice")
        sqs = sqs_client(api.url, key["access_key_id"], key["secret_access_key"])
        eventually("a queue is created", lambda: not error_of(sqs.create_queue, QueueName="gated-jobs"), 90)
        sqs.send_message(QueueUrl="gated-jobs", MessageBody="job")
        assert bodies(receive(sqs, "gated-jobs")) == ["job"]
