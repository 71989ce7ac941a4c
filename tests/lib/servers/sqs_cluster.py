"""A test cluster whose brokers serve SQS. It can be mixed with BucketCluster and SecureCluster."""

from typing import Any

from cluster import TestCluster

from servers.http_api import http_api_of, with_http_api
from servers.sqs_clients import sqs_client


class SqsCluster(TestCluster):
    def __enter__(self) -> Any:
        self.change(settings=[*self.settings, "brokers:offsets.topic.num.partitions=1",
                              "brokers:transaction.state.log.num.partitions=1"])
        with_http_api(self)
        return super().__enter__()

    def endpoint(self, broker: str = "broker1") -> str:
        return http_api_of(self, self[broker].number).url

    def sqs(self, broker: str = "broker1") -> Any:
        return sqs_client(self.endpoint(broker))

    def sns(self, broker: str = "broker1") -> Any:
        return sqs_client(self.endpoint(broker), service="sns")
