/* Restores single topics into a running cluster:
 *
 * 1. Choose the source and the partitions (topic_choice.h), and list their objects for the preview.
 * 2. One command creates the empty replicas and adds the topic to the restore plan.
 * 3. The partitions' leaders restore them as in a restore of the cluster, and report that. The
 *    coordinators then load the groups' progress in it.
 * 4. Commit the end, which releases the objects of a deleted source.
 *
 * Deleting the topic cancels its restore. Part of struct cluster_restore and used only on the event
 * loop of the leader. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_TOPIC_RESTORE_H
#define FLOTILLA_CONTROLLER_RESTORE_TOPIC_RESTORE_H

#include "controller/restore/restore_context.h"

struct topic_preview {
    struct restore_source *source; /* NULL if the slot is free */
    uint64_t token, asked_ms;
};

/* Set `opts`, and zero the rest. */
struct topic_restore {
    const struct cluster_restore_opts *opts;
    struct topic_preview previews[LIMIT_TOPIC_RESTORES];
    struct command_op ending;
    bool is_ending;
};

/* Call it now and then. */
void topic_restore_step(struct topic_restore *r);
void topic_restore_stop(struct topic_restore *r);
/* As cluster_restore_describe. */
enum status topic_restore_describe(struct topic_restore *r, struct restore_call *call);

#endif
