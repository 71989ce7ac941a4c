# A topic with two filtered queues, and the policies that Amazon needs for it. The key comes from the environment.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }

provider "aws" {
  region                      = "eu-west-1"
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
  endpoints {
    sns = var.endpoint
    sqs = var.endpoint
  }
}

locals {
  filters = {
    paid  = { scope = "MessageAttributes", policy = jsonencode({ kind = ["paid"] }) }
    large = { scope = "MessageBody", policy = jsonencode({ order = { total = [{ numeric = [">", 100] }] } }) }
  }
}

resource "aws_sns_topic" "orders" {
  name         = "orders"
  display_name = "Orders"
  tags         = { team = "shop" }
}

resource "aws_sqs_queue" "all" {
  for_each = local.filters
  name     = each.key
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "sns.amazonaws.com" }
      Action    = "sqs:SendMessage"
      Resource  = "*"
      Condition = { ArnEquals = { "aws:SourceArn" = aws_sns_topic.orders.arn } }
    }]
  })
}

resource "aws_sns_topic_subscription" "all" {
  for_each             = local.filters
  topic_arn            = aws_sns_topic.orders.arn
  protocol             = "sqs"
  endpoint             = aws_sqs_queue.all[each.key].arn
  raw_message_delivery = each.key == "paid"
  filter_policy_scope  = each.value.scope
  filter_policy        = each.value.policy
}
