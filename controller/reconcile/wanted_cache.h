/* The metadata tables in the planner's form, kept up to date by reading only what has changed.
 *
 * A refresh reads the topics whose version has risen. If every entry since the last refresh was
 * announced, it reads only the announced partitions: recording the replicas of a large topic takes
 * many commands, and each raises the version of the whole topic. A change of a broker reads
 * everything. Tombstones are not kept, but read when they are asked for.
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
    struct topic_row row;
    struct wanted_partition *partitions; /* by partition number */
    size_t partitions_n;
    /* For reconciler_is_ready. Zero when the topic has been read. */
    size_t unready_partition; /* where the last check stopped */
    uint64_t unready_sweep;   /* the sweep after which it did; 0 if the topic was compared since */
    /* private */
    char name[LIMIT_TOPIC_NAME + 1];
    struct cached_group *groups;
    uint64_t selection;
    UT_hash_handle hh;
};

/* Each refresh adds what it found changed to `changes`. */
struct wanted_cache *wanted_cache_new(struct group_changes *changes);
void wanted_cache_free(struct wanted_cache *c);
void wanted_cache_clear(struct wanted_cache *c);

/* The applied entry at `index` changed the replicas and tombstones of these Raft groups at most. */
void wanted_cache_announce(struct wanted_cache *c, uint64_t index, const uint64_t *raft_groups,
                           size_t n);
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
/* These three return NULL if there is none. */
const struct broker_row *wanted_cache_broker_row(const struct wanted_cache *c, int32_t node_id);
struct cached_topic *wanted_cache_topic(const struct wanted_cache *c, struct uuid topic_id);
const struct wanted_partition *wanted_cache_partition(const struct wanted_cache *c,
                                                      uint64_t raft_group);
/* How many partitions were read from the database so far: a measure of work. */
uint64_t wanted_cache_reads(const struct wanted_cache *c);

#endif
