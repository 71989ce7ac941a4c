#!/bin/bash
# Creates what the application expects. Mount it at /etc/flotilla-init.sh, or run
# `flotilla dev --init ./init.sh`. Each step can be repeated, as it is after a failure.
set -euo pipefail

flotilla topic create orders --partitions 3 --if-not-exists

sqs()
{
    curl --silent --show-error --fail-with-body --noproxy '*' "$AWS_ENDPOINT_URL_SQS" --write-out '\n' \
        --header 'Content-Type: application/x-amz-json-1.0' --header "X-Amz-Target: AmazonSQS.$1" --data "$2"
}

sqs CreateQueue '{"QueueName": "thumbnails"}'
