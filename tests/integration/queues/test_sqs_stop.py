"""A clean stop gives the open connections of a load balancer no 503, after which Celery would stop polling."""

import contextlib

from cluster import TestCluster, eventually
from servers.http_api import Response, http_api_of, with_http_api


def test_an_idle_connection_is_served_or_closed_during_a_clean_stop(tmp_path):
    with with_http_api(TestCluster(tmp_path, 1, 1)) as cluster, contextlib.ExitStack() as stack:
        api = http_api_of(cluster).with_header("X-Amz-Target", "AmazonSQS.ListQueues")
        api.wait_ready()
        idle = [stack.enter_context(contextlib.closing(api.send("POST", "/", {}))) for _ in range(20)]
        statuses = {Response.of(connection).status for connection in idle}
        cluster["controller1"].pause()  # The broker's stop then takes a while.
        stack.callback(cluster["controller1"].resume)
        cluster["broker1"].terminate()
        eventually("the broker stops", lambda: "stopping;" in cluster["broker1"].log.read_text(), pause=0.01)
        for connection in idle:
            with contextlib.suppress(ConnectionError):
                connection.request("POST", "/", "{}", api.headers)
                statuses.add(Response.of(connection).status)
        assert statuses == {200}
