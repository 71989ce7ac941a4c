#include "proto/forward_wait.h"

static const struct {
    const char *name, *text;
} rows[] = {
    [FORWARD_WAIT_NONE] = { "none", "nothing waits" },
    [FORWARD_WAIT_TARGET_MISSING] = { "target_missing", "the target topic does not exist" },
    [FORWARD_WAIT_PARTITION_MISSING] = { "partition_missing",
                                         "the target topic was created again with fewer partitions" },
    [FORWARD_WAIT_TARGET_REFUSES] = { "target_refuses",
                                      "the target is a staging or internal topic, or is not "
                                      "enabled for dead letters" },
    [FORWARD_WAIT_TARGET_FULL] = { "target_full", "the target partition is out of disk space" },
    [FORWARD_WAIT_TARGET_UNDER_REPLICATED] = { "target_under_replicated",
                                               "the target partition has fewer in-sync replicas "
                                               "than min.insync.replicas" },
    [FORWARD_WAIT_TARGET_UNAVAILABLE] = { "target_unavailable",
                                          "the target partition has no reachable leader" },
    [FORWARD_WAIT_SOURCE_UNREADABLE] = { "source_unreadable",
                                         "the leader cannot read them from its log, or a job "
                                         "of a queue can have no dead letter" },
    [FORWARD_WAIT_TARGET_MISNAMED] = { "target_misnamed",
                                       "the name of the dead-letter topic does not begin with "
                                       "errors.deadletterqueue.topic.name.prefix" },
    [FORWARD_WAIT_OWNER_DENIED] = { "owner_denied",
                                    "the user that chose the target may no longer read the source "
                                    "or write to the target; see `flotilla acl paths`" },
    [FORWARD_WAIT_CHECK_TOPIC_MISSING] = { "check_topic_missing",
                                           "the check topic does not exist" },
    [FORWARD_WAIT_FILTER_INVALID] = { "filter_invalid",
                                      "the leader cannot parse the filter of a queue's subscription" },
    [FORWARD_WAIT_SUBSCRIPTION_INVALID] = { "subscription_invalid",
                                            "the topic has become a queue, or its subscriber is no "
                                            "longer a queue" },
    [FORWARD_WAIT_FEED_GROUP_UNAVAILABLE] = { "feed_group_unavailable",
                                              "the coordinator of a subscription's feed group has "
                                              "not responded, or cannot create the group" },
};
enum { ROWS = sizeof rows / sizeof *rows };

const char *forward_wait_name(int wait)
{
    return wait >= 0 && wait < ROWS ? rows[wait].name : "unknown";
}

const char *forward_wait_text(int wait)
{
    return wait >= 0 && wait < ROWS ? rows[wait].text : "this version does not know the reason";
}
