/* The table of deleted topics whose objects are still to be removed from the bucket. A row waits
 * first for the purge, and then for its repetition, which finds the uploads that arrived late. The
 * table exists from feature level 3; below it, the queries find nothing. */
#ifndef FLOTILLA_CONTROLLER_STATE_REMOTE_PURGES_H
#define FLOTILLA_CONTROLLER_STATE_REMOTE_PURGES_H

#include "controller/state/query.h"
#include "proto/gen/metadata_commands.h"

enum { REMOTE_PURGES_MAX = 100000 };

struct remote_purge_row {
    struct uuid topic_id;
    char name[LIMIT_TOPIC_NAME + 1]; /* empty if the purge has no grace period */
    int64_t due_ms;                  /* wall clock of the repetition; 0 before the first purge */
};

/* The row that follows `after` in the order of due_ms and topic id. `after` may be NULL. It skips the
 * ids of existing topics, which a restore may have brought back. */
bool query_next_remote_purge(struct store *s, const struct remote_purge_row *after,
                             struct remote_purge_row *out);
/* The rows that wait for their first purge. */
int32_t query_remote_purges_waiting(struct store *s);
/* The ids of at most `max` of those rows that have this name. */
size_t query_remote_purges_named(struct store *s, struct slice name, struct uuid out[], size_t max);
bool query_remote_purge(struct store *s, struct uuid topic_id, struct remote_purge_row *out);
/* Of an existing topic, or of one that was deleted at feature level 4 and waits for its first purge.
 * The arena must have no limit. */
bool query_topic_definition(struct store *s, struct arena *arena, struct uuid topic_id,
                            struct topic_definition *out);
/* The wall time, for a topic that was deleted at feature level 8 and waits for its first purge; else 0. */
int64_t query_topic_deleted_ms(struct store *s, struct uuid topic_id);
/* By a topic's own setting or by the cluster's default. */
bool query_has_tiered_topics(struct store *s);
/* Likewise, but a default does not count where a setting overrides it. */
bool query_tiering_is_in_force(struct store *s);

/* ---- for apply.c and apply_topics.c ---- */

struct applying;

void apply_set_remote_purge(struct applying *a, const struct metadata_command_set_remote_purge *x);
/* Call it while the topic's rows still exist. */
void remote_purges_add_deleted(struct applying *a, const struct metadata_command_finish_delete *x);
/* Rejects the command if REMOTE_PURGES_MAX rows wait for their first purge. */
bool need_room_for_purges(struct applying *a);

#endif
