/* Reads the operations and the reassignments. Both tables exist from feature level 2 on; below it
 * every result is empty. Rows are plain data in the caller's arena, and NO_MEMORY means that the
 * arena is full. */
#ifndef FLOTILLA_CONTROLLER_STATE_QUERY_OPERATIONS_H
#define FLOTILLA_CONTROLLER_STATE_QUERY_OPERATIONS_H

#include "common/base/arena.h"
#include "controller/plan/placement.h"
#include "controller/state/store.h"
#include "proto/gen/operation_common.h"

enum operation_outcome { OPERATION_RUNNING, OPERATION_DONE, OPERATION_CANCELLED };

struct operation_row {
    uint64_t operation_id;
    enum operation_kind kind;
    enum operation_outcome outcome;
    int32_t broker;       /* -1 for a rebalance and a replication change */
    struct uuid topic_id; /* zero except for a replication change, like the next three */
    const char *topic;
    int32_t replication, original_wish;
    bool is_automatic;
    int64_t started_ms;
    uint32_t moves_started;
};

struct operation_rows {
    struct operation_row *at;
    size_t n;
};

/* All that run and the last LIMIT_OPERATIONS_ENDED that have ended, by id. */
enum status query_operations(struct store *s, struct arena *a, struct operation_rows *out);
/* The running operation of that kind on that broker (-1 for none), or NULL. */
const struct operation_row *operation_rows_find(const struct operation_rows *rows,
                                                enum operation_kind kind, int32_t broker);
/* The running replication change of that topic, or NULL. */
const struct operation_row *operation_rows_find_topic(const struct operation_rows *rows,
                                                      struct uuid topic_id);
/* Whether any operation or reassignment is running. */
bool query_has_running_operations(struct store *s);

struct reassignment_row {
    uint64_t raft_group;
    uint64_t operation_id; /* 0: none */
    struct placement original;
    int32_t original_wish; /* the topic's, if this reassignment changed it; else 0 */
    bool is_running;       /* a finished one is kept only while its operation can undo it */
};

struct reassignment_rows {
    struct reassignment_row *at;
    size_t n;
};

/* Those that run, by Raft group. */
enum status query_reassignments(struct store *s, struct arena *a, struct reassignment_rows *out);
const struct reassignment_row *reassignment_rows_find(const struct reassignment_rows *rows,
                                                      uint64_t raft_group);
/* False if the partition has no row, running or finished. */
bool query_reassignment(struct store *s, uint64_t raft_group, struct reassignment_row *out);

#endif
