"""Shorthands for tests of SNS. Clients come from sqs_client(..., service="sns")."""

import json
from typing import Any

from servers.sqs_clients import REGION

RAW = {"RawMessageDelivery": "true"}


def queue_arn(name: str) -> str:
    return f"arn:aws:sqs:{REGION}:000000000000:{name}"


def topic_arn(name: str) -> str:
    return f"arn:aws:sns:{REGION}:000000000000:{name}"


def subscribe(sns: Any, topic: str, queue: str, **attributes: Any) -> str:
    """Takes names, and returns the subscription's ARN. An attribute that is no string is sent as JSON."""
    texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in attributes.items()}
    return str(sns.subscribe(TopicArn=topic_arn(topic), Protocol="sqs", Endpoint=queue_arn(queue),
                             Attributes=texts)["SubscriptionArn"])


def string_attributes(**values: str) -> dict[str, dict[str, str]]:
    return {name: {"DataType": "String", "StringValue": value} for name, value in values.items()}


def policy_for(queue: str, topic: str, effect: str = "Allow") -> str:
    """The policy with which Amazon lets a topic write to a queue."""
    return json.dumps({"Version": "2012-10-17", "Statement": [{
        "Effect": effect, "Principal": {"Service": "sns.amazonaws.com"}, "Action": "sqs:SendMessage",
        "Resource": queue_arn(queue), "Condition": {"ArnEquals": {"aws:SourceArn": topic_arn(topic)}}}]})
