/* The share sessions of one broker. A session belongs to one member of one share group, remembers
 * the partitions that the member fetches from, and is the holder of the records that it acquires.
 * It ends when the member closes it, or when its connection does.
 *
 * Owned by struct share_service and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_SESSION_H
#define FLOTILLA_BROKER_SHARE_SHARE_SESSION_H

#include "broker/share/share_pace.h"
#include "broker/share/share_suspicion.h"
#include "common/base/hash_table.h"
#include "common/base/list.h"
#include "common/base/uuid.h"
#include "proto/kafka_error.h"

enum { SHARE_EPOCH_OPEN = 0, SHARE_EPOCH_CLOSE = -1 };

struct share_sessions;

struct share_topic_partition {
    struct uuid topic_id;
    int32_t index;
};

/* For qsort and bsearch. */
int share_topic_partition_compare(const void *left, const void *right);

struct share_session {
    uint64_t id;        /* from 1, and never used again by this process */
    uint64_t holder_id; /* a hash of the member id, which is the same on all brokers */
    bool is_resumed;    /* it was never opened here, so its partitions are unknown */
    struct slice group_id, member_id;
    struct share_topic_partition *partitions; /* sorted */
    size_t partitions_n;
    size_t first_partition; /* where the next fetch begins, so that all partitions get their turn */
    uint64_t requests;      /* that have entered it */
    struct share_pace pace;
    struct share_suspicion suspicion;
    /* private */
    struct share_session_group *group;
    int32_t next_epoch;
    uint64_t connection; /* the serial number of the one that sent the last request */
    UT_hash_handle by_member, by_id, by_holder;
};

enum share_session_end {
    SHARE_SESSION_CLOSED,
    SHARE_SESSION_LOST,
    SHARE_SESSION_REOPENED, /* the member keeps its records, but may have missed a response */
};
/* Releases the records that the session holds. */
typedef void share_session_ended(void *owner, const struct share_session *session,
                                 enum share_session_end how);

struct share_sessions *share_sessions_new(share_session_ended *on_ended, void *owner);
/* Calls nothing back. */
void share_sessions_free(struct share_sessions *t);
size_t share_sessions_count(const struct share_sessions *t);

struct share_session_request {
    struct slice group_id, member_id;
    int32_t epoch;
    uint64_t connection;
    /* Durable locks outlast sessions, so their acknowledgements need none. */
    bool has_durable_locks, is_acknowledging;
};

/* Opens or continues the member's session. A member that opens its session again keeps its records.
 * The errors are SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH and
 * SHARE_SESSION_LIMIT_REACHED. */
enum kafka_error share_sessions_enter(struct share_sessions *t,
                                      const struct share_session_request *request,
                                      struct share_session **out);
/* Copies the sorted partitions. False, and nothing has changed, if they exceed a limit. */
bool share_sessions_set_partitions(struct share_sessions *t, struct share_session *session,
                                   const struct share_topic_partition *partitions, size_t n);
void share_sessions_end(struct share_sessions *t, struct share_session *take_session,
                        enum share_session_end how);
/* Ends the sessions of a connection that is gone. */
void share_sessions_disconnect(struct share_sessions *t, uint64_t connection);

/* The sessions of its group on this broker, including itself. */
int64_t share_session_members(const struct share_session *session);

/* NULL if it has ended. */
struct share_session *share_sessions_find(const struct share_sessions *t, uint64_t id);
/* A null slice if the session has ended. */
struct slice share_sessions_member_id(const struct share_sessions *t, uint64_t holder_id);

#endif
