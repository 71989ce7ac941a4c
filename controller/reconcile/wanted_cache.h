/* The metadata tables in the planner's form, kept up to date by reading only what has changed.
 *
 * A refresh reads the brokers if any has changed, and the partitions that the store lists as touched
 * (touches.h). If that list does not reach back far enough, it reads the topics whose version has
 * risen. Tombstones are not kept, but read when they are asked for.
 *
 * Owned by struct reconciler and used only on the event loop. Whatever the cache returns is valid
 * until the next refresh. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_WANTED_CACHE_H
#define FLOTILLA_CONTROLLER_RECONCILE_WANTED_CACHE_H

#include "common/base/hash_table.h"
#include "controller/plan/reconcile.h"
#include "controller/reconcile/group_set.h"
#include "controller/state/query.h"

struct wanted_cache;

struct cached_topic {
    struct topic_row row;                /* its version may be out of date */
    struct wanted_partition *partitions; /* by partition number */
    size_t partitions_n;
    /* For reconciler_is_ready. Zero when the topic has been read. */
    size_t unready_partition; /* where the last check stopped */
    uint64_t unready_round;   /* the round in which it did; 0 if the topic was compared since */
    /* private */
    char name[LIMIT_TOPIC_NAME + 1];
    struct cached_group *groups;
    uint64_t selection;
    bool is_stale; /* the whole topic was touched since it was read */
    UT_hash_handle hh;
};

/* Each refresh adds what it found changed to `changes`. */
struct wanted_cache *wanted_cache_new(struct group_changes *changes);
void wanted_cache_free(struct wanted_cache *c);
void wanted_cache_clear(struct wanted_cache *c);

/* NO_MEMORY leaves the cache empty. */
enum status wanted_cache_refresh(struct wanted_cache *c, struct store *s);

/* The following need a refresh in the same event-loop iteration. NO_MEMORY leaves *out empty. */

/* Everything, ordered as query_wanted orders it. */
enum status wanted_cache_all(struct wanted_cache *c, struct store *s, struct wanted *out);
/* All brokers, and the partitions and tombstones of the given distinct Raft groups. A topic that is
 * being deleted comes with all its partitions, because the planner decides about them together. */
enum status wanted_cache_select(struct wanted_cache *c, struct store *s, struct arena *a,
                                const uint64_t *raft_groups, size_t n, struct wanted *out);

/* The following return the state as of the last refresh. */

/* All brokers with their load, and no partition. */
struct wanted wanted_cache_brokers(const struct wanted_cache *c);
size_t wanted_cache_partition_count(const struct wanted_cache *c);
/* Adds the Raft groups of all partitions to `out`. */
void wanted_cache_list_all(const struct wanted_cache *c, struct group_set *out);
/* Adds the groups that a change of these brokers touches, and perhaps others. Empties `brokers`. */
void wanted_cache_list_touched(const struct wanted_cache *c, struct group_set *brokers,
                               struct group_set *out);
/* At most `max` groups, behind those of the last call. After the last group it starts again. */
size_t wanted_cache_list_next(struct wanted_cache *c, uint64_t *out, size_t max);
/* These three return NULL if there is none. */
const struct broker_row *wanted_cache_broker_row(const struct wanted_cache *c, int32_t node_id);
struct cached_topic *wanted_cache_topic(const struct wanted_cache *c, struct uuid topic_id);
const struct wanted_partition *wanted_cache_partition(const struct wanted_cache *c,
                                                      uint64_t raft_group);
/* How many partitions were read from the database so far: a measure of work. */
uint64_t wanted_cache_reads(const struct wanted_cache *c);

#endif
