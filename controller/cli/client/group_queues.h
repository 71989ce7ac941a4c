/* Finds out which topics are queues, for commands whose effect on a queue differs. The functions
 * report nothing. A setting that cannot be read counts as not set, and the brokers decide in any case. */
#ifndef FLOTILLA_CLI_GROUP_QUEUES_H
#define FLOTILLA_CLI_GROUP_QUEUES_H

#include "common/config/topic.h"
#include "controller/cli/client/brokers.h"

bool group_queues_has_setting(struct cli *cli, struct brokers *b, struct slice topic,
                              const char *name, const char *value);
/* The topic's settings and its role. A staging topic counts as an ordinary one. */
struct topic_config group_queues_config(struct cli *cli, struct brokers *b, struct slice topic);
bool group_queues_keeps_jobs(struct cli *cli, struct brokers *b, struct slice topic);
/* Whether the topic is known to set neither value of it, so that no queue moves a job there. */
bool group_queues_is_unprotected(struct cli *cli, struct brokers *b, struct slice topic);
/* Whether it is also known to have no retention.ms of its own. */
bool group_queues_has_default_retention(struct cli *cli, struct brokers *b, struct slice topic);

enum queue_use {
    QUEUES_NONE,     /* no topic has queue retention */
    QUEUES_UNUSED,   /* the share group has no state in those that have it */
    QUEUES_EXPIRING, /* those that it reads have a period, so no failed job waits in them */
    QUEUES_USED,
};
/* What a group that reads this topic has. */
enum queue_use group_queues_use_of(struct cli *cli, struct brokers *b, struct slice topic);
enum queue_use group_queues_use(struct cli *cli, struct brokers *b, const char *group);
/* Whether the topic is known to exist, and to be no SQS queue. */
bool group_queues_is_plain_topic(struct cli *cli, struct brokers *b, struct slice topic);

#endif
