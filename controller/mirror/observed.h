/* What the controller leader has seen of one mirror topic. This plain data is the input of the pure
 * decisions in this directory. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_OBSERVED_H
#define FLOTILLA_CONTROLLER_MIRROR_OBSERVED_H

#include "controller/state/query_mirrors.h"
#include "proto/gen/mirror_common.h"

struct reported_partition {
    const struct mirror_partition_report *report; /* NULL if there is no current one */
    int32_t broker;
    int64_t age_ms;
};

/* The end of a source's partition. Times are those of env_now_ms. */
struct source_end {
    int64_t offset, stable_offset; /* -1 if unknown */
    /* The end was at `offset` in a response that arrived at the first time, and still there for a
     * request that was sent at the second. */
    uint64_t since_ms, confirmed_ms;
    uint64_t moved_after_ms; /* when it was last confirmed at another offset, or 0 */
};

struct observed_topic {
    const struct mirror_topic_row *row;
    const struct reported_partition *partitions; /* one for each of the row's */
    const struct source_end *ends;               /* the source may have more, or none be known */
    size_t ends_n;
    const char *ends_error;    /* may be NULL */
    enum mirror_reason reason; /* from the comparison with the source */
    const char *detail;
    bool is_listed;    /* the source has a topic of this name */
    bool is_missing;   /* the last listing lacked the topic that was copied */
    bool is_recreated; /* that listing had another of this name, with the id `successor_id` */
    struct uuid successor_id;
    bool is_returned; /* it is promoted, and a mirror of the source has copied it back since */
    bool is_excluded; /* it is promoted, and the operator has removed it from the selection */
    bool has_staging_topics; /* its mirror has some, which may write to it */
};

static inline struct stored_mirror_partition directives_of(const struct mirror_topic_row *row,
                                                           int32_t partition)
{
    if ((uint32_t)partition < row->stored.partitions.n) return row->stored.partitions.at[partition];
    struct stored_mirror_partition defaults;
    stored_mirror_partition_init(&defaults);
    return defaults;
}

/* Whether the partition lacks records, and the operator has not accepted that yet. */
static inline bool has_unaccepted_loss(const struct observed_topic *t, int32_t partition)
{
    const struct mirror_partition_report *r = t->partitions[partition].report;
    return r != NULL && r->lost_offsets > 0 &&
           r->lost_to_offset > directives_of(t->row, partition).skip_to_offset;
}

#endif
