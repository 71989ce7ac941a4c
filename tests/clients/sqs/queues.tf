# A tagged queue and a FIFO queue, each with a dead-letter queue. The key comes from the environment.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }
variable "tags" { type = map(string) }
variable "receives" { type = number }

provider "aws" {
  region                      = "eu-west-1"
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
  endpoints {
    sqs = var.endpoint
  }
  default_tags {
    tags = { "managed-by" = "opentofu" }
  }
}

resource "aws_sqs_queue" "dead" {
  name                      = "dead"
  message_retention_seconds = 1209600
}

resource "aws_sqs_queue" "jobs" {
  name                       = "jobs"
  visibility_timeout_seconds = 10 * var.receives
  receive_wait_time_seconds  = 5
  tags                       = var.tags
  redrive_policy = jsonencode({
    deadLetterTargetArn = replace(aws_sqs_queue.dead.arn, "000000000000", "123456789012")
    maxReceiveCount     = var.receives
  })
}

resource "aws_sqs_queue" "dead_orders" {
  name       = "dead-orders.fifo"
  fifo_queue = true
}

resource "aws_sqs_queue" "orders" {
  name                        = "orders.fifo"
  fifo_queue                  = true
  content_based_deduplication = var.receives > 3
  deduplication_scope         = "messageGroup"
  fifo_throughput_limit       = "perMessageGroupId"
  delay_seconds               = var.receives
  redrive_policy = jsonencode({
    deadLetterTargetArn = aws_sqs_queue.dead_orders.arn
    maxReceiveCount     = var.receives
  })
}
