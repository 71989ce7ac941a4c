/* The flotilla command as a member of a consumer group, with the consumer protocol (KIP-848).
 *
 * The owner calls membership_tick between fetches, and commits what it has printed before each
 * call, so a partition can be given up at any tick. Every function that returns an int returns
 * CLI_DONE or has reported what failed. */
#ifndef FLOTILLA_CLI_MEMBERSHIP_H
#define FLOTILLA_CLI_MEMBERSHIP_H

#include "controller/cli/client/topic_set.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"

struct membership {
    struct cli *cli;
    struct brokers *brokers;
    const char *group;
    struct topic_set topics;
    /* private */
    char id[UUID_TEXT_SIZE];
    int32_t epoch; /* 0: not a member */
    uint64_t heartbeat_due_ms;
    struct arena arena; /* of the assignment */
    struct consumer_group_heartbeat_topic_partitions_array assignment;
};

/* The public fields are set already. */
void membership_init(struct membership *m);
/* Sends a heartbeat if one is due. After a change, the owner reads from the committed offsets. */
int membership_tick(struct membership *m, bool *has_changed);
/* Sends a heartbeat for an owner that cannot give up a partition yet. The assignment stays as it is,
 * and `is_reassigned` says whether the next tick will change it. */
int membership_keep_alive(struct membership *m, bool *is_reassigned);
struct int32_array membership_partitions(const struct membership *m, struct uuid topic_id);
/* The result is in the command's arena. An offset is -1 where nothing is committed. */
int membership_committed(struct membership *m, struct offset_fetch_topic_array topics,
                         struct offset_fetch_topic_result_array *out);
int membership_commit(struct membership *m, struct offset_commit_topic_array topics);
/* Leaves the group, so that the others take over at once. */
void membership_close(struct membership *m);

#endif
