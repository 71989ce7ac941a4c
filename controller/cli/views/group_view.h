/* group_view -- a consumer group, whichever protocol it speaks, as a tree of values and as rows of tables:
 * its members, and how far it has read of each partition. Pure. */
#ifndef FLOTILLA_CLI_GROUP_VIEW_H
#define FLOTILLA_CLI_GROUP_VIEW_H

#include "common/base/arena.h"
#include "controller/cli/format/show.h"
#include "proto/gen/consumer_assignment.h"
#include "proto/gen/consumer_group_describe.h"
#include "proto/gen/describe_groups.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/share_group_describe.h"

struct lag_report;

struct group_member {
    struct slice id, instance_id, client_id, host;
    struct consumer_assignment_topic_array reads;
};

struct group_facts {
    const char *type; /* "classic", "consumer", "share", "streams" */
    struct slice state, protocol_type;
    struct slice protocol;       /* how partitions are assigned */
    struct slice last_rebalance; /* why; empty: not told */
    struct group_member *members;
    uint32_t members_n;
};

/* All false: over the arena's limit. Texts stay the answer's. */
bool group_facts_of_classic(const struct describe_groups_group *g, struct arena *a,
                            struct group_facts *out);
bool group_facts_of_modern(const struct consumer_group_describe_group *g, struct arena *a,
                           struct group_facts *out);
bool group_facts_of_share(const struct share_group_describe_group *g, struct arena *a,
                          struct group_facts *out);

/* One partition that it has read, or that is assigned to a member. */
struct group_line {
    struct slice topic;
    int32_t partition;
    int64_t committed;      /* -1: nothing yet */
    int64_t first;          /* of the partition, where nothing is committed */
    int64_t end;            /* of the partition; -1: not known */
    struct slice member_id; /* one of them, if several share it */
    /* Only of a share group, whose start offset is in `committed`. */
    bool is_shared;
    uint32_t members_n;
    /* The brokers report the lag of a share group, and from feature level 6 that of any group. */
    bool is_reported;
    int64_t lag, age_ms;           /* -1: not known */
    const struct wait_facts *wait; /* may be NULL */
};

struct group_lines {
    struct group_line *at; /* by topic and partition */
    uint32_t n;
};

/* False: over the arena's limit. */
bool group_lines_collect(const struct group_facts *g,
                         const struct offset_fetch_topic_result_array *offsets, struct arena *a,
                         struct group_lines *out);
bool group_lines_of_share(const struct group_facts *g,
                          const struct describe_share_group_offsets_topic_result_array *offsets,
                          struct arena *a, struct group_lines *out);
/* Adds the partitions that a member has left before its first commit. `report` may be NULL. */
bool group_lines_add_abandoned(const struct lag_report *report, struct arena *a,
                               struct group_lines *lines);
/* NULL if there is no such line. */
const struct group_line *group_lines_find(const struct group_lines *lines, struct slice topic,
                                          int32_t partition);
bool group_knows_lag(const struct group_line *l);
/* Records still to be read; what nobody has begun counts whole, what is not known not at all. */
int64_t group_lag(const struct group_line *l);

extern const struct column group_member_columns[];
extern const struct column group_line_columns[];
extern const struct column group_share_line_columns[];
json_t *group_member_rows(const struct group_facts *g);
json_t *group_line_rows(const struct group_lines *lines);

#endif
