/* Calls from a broker to the leader of a partition, wherever that leader is.
 *
 * Calls and replies travel as rows of the one-way message LeaderCalls, one message per broker and
 * loop iteration. A link answers ordinary requests in order, so with those one slow partition would
 * delay all others. A call is sent again until it gets a final reply: it may be executed more than
 * once, late and out of order, and its handler must allow for that. Two brokers that have no link
 * exchange their messages through a third one.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_COORDINATOR_LEADER_CHANNEL_H
#define FLOTILLA_BROKER_COORDINATOR_LEADER_CHANNEL_H

#include "broker/metadata/cluster.h"
#include "broker/partition/catalog.h"
#include "common/rpc/mesh.h"
#include "common/rpc/request.h"
#include "proto/kafka_error.h"

struct leader_channel;

/* These numbers are sent to other brokers. */
enum leader_call_kind {
    LEADER_CALL_TRANSACTION_VERIFY = 0, /* struct transaction_verify_call */
    LEADER_CALL_TRANSACTION_MARKER = 1, /* struct transaction_marker_call */
    LEADER_CALL_FORWARD = 2,            /* a record batch */
    LEADER_CALL_SHARE = 3,              /* struct share_call */
    LEADER_CALL_HIGH_WATERMARK = 4,     /* see log_ranges.c */
    LEADER_CALL_UPLOAD_PROGRESS = 5,    /* struct upload_progress_call */
    LEADER_CALL_COPY_END = 6,           /* empty; the reply is a staging_copy_end */
    LEADER_CALL_GATEWAY = 7,            /* see gateway_leader.c */
    LEADER_CALL_GATEWAY_CANCEL = 8,     /* the uint64 id of such a call */
    LEADER_CALL_QUEUE_OPEN = 9,         /* struct queue_open_call */
    LEADER_CALL_SHARE_GROUPS = 10,      /* empty; the reply is a share_group_list */
    LEADER_CALL_SHARE_FINAL = 11,       /* struct queue_open_call */
    LEADER_CALL_LOWEST_COMMIT = 12,     /* struct lowest_commit_call */
    LEADER_CALL_REDRIVE = 13,           /* struct redrive_call */
    LEADER_CALL_LAG = 14,               /* struct lag_call */
    LEADER_CALL_SHARE_SILENT = 15,      /* struct share_silent_call */
    LEADER_CALL_FEED = 16,              /* a record batch for a subscribed queue */
    LEADER_CALL_KINDS
};

struct leader_channel_opts {
    struct env *env;
    struct mesh *mesh;
    const struct cluster *cluster;
    const struct catalog *catalog;
    int32_t self; /* this broker's node id */
};

struct leader_channel *leader_channel_new(const struct leader_channel_opts *opts);
/* Sends nothing more, and fails every call, also a later one, with REQUEST_TIMED_OUT. */
void leader_channel_end(struct leader_channel *ch);
/* Every call has ended and every handler has replied. */
void leader_channel_free(struct leader_channel *ch);
/* Some partition may have a new leader. */
void leader_channel_on_leaders(struct leader_channel *ch);
/* Serves a LeaderCalls message. */
void leader_channel_receive(struct leader_channel *ch, struct request *take_r);

/* ---- calling ---- */

enum leader_call_pace {
    LEADER_CALL_EAGER, /* goes to a new leader at once */
    /* A second execution would be visible, so the old leader first gets some time to reply. */
    LEADER_CALL_CAUTIOUS,
    LEADER_CALL_LONG_POLL, /* a late reply is normal, so it is checked and sent again rarely */
};

struct leader_call {
    enum leader_call_kind kind;
    enum leader_call_pace pace;
    struct uuid topic_id;
    int32_t partition;
    uint64_t timeout_ms; /* 0: none */
    /* A metadata version by which the topic had been created, or 0. Brokers remember only recent
     * deletions, but a topic that this or a later version lacks has certainly been deleted. */
    uint64_t created_by_version;
    /* Runs exactly once unless the call is canceled, and never from inside leader_call_start. It
     * gets the handler's reply, which is valid during the callback, or else REQUEST_TIMED_OUT, or
     * UNKNOWN_TOPIC_ID if the topic was deleted. */
    void (*cb)(struct leader_call *call, enum kafka_error error, struct slice reply);
    /* May be NULL. It is asked before each later attempt, and regularly once the call is a second
     * old. True ends the call with REQUEST_TIMED_OUT. */
    bool (*is_abandoned)(struct leader_call *call);
    /* An attempt had no reply when the call took another route. The final reply then does not tell
     * whether an earlier leader has executed the call. */
    bool has_unanswered_attempt;
    uint64_t id;     /* set by leader_call_start; the handler sees it in struct leader_caller */
    unsigned sent_n; /* how often it has been sent, and so may have been executed */
    /* private */
    struct leader_channel *channel;
    struct buf *body;
    uint64_t started_ms, sent_ms;
    struct leader_route {
        int32_t broker; /* -1: none */
        uint32_t term;
        uint64_t link_generation; /* 0: no link is used, or that of a relay */
    } route;                      /* of the attempt that has no reply yet */
    struct env_timer timer;
    UT_hash_handle hh;
};

void leader_call_start(struct leader_channel *ch, struct leader_call *call, struct buf *take_body);
/* The callback will not run, but the leader may still execute the call. */
void leader_call_cancel(struct leader_call *call);
/* Sends a one-way call to the broker that `call` last went to, if any. It may be lost. `call` is in
 * flight, or its callback is running. */
void leader_call_follow_up(const struct leader_call *call, enum leader_call_kind kind,
                           struct buf *take_body);

/* ---- serving ---- */

/* Where a reply goes. It is plain data, which a handler copies if it replies later. */
struct leader_caller {
    struct leader_channel *channel;
    int32_t broker;
    uint64_t id;
};

/* Gets a call to a partition that this broker leads, and calls leader_reply exactly once, at once
 * or later. The body is valid only until it returns. LEADER_CALL_GATEWAY also arrives after
 * the leadership has gone, with `p` NULL, because its handler may know the call's outcome. */
typedef void leader_handler(void *owner, struct partition *p, struct slice body,
                            struct leader_caller caller);

void leader_channel_serve(struct leader_channel *ch, enum leader_call_kind kind,
                          leader_handler *handler, void *owner);

/* The reply that makes the channel send the call again. Every other error code ends the call. */
#define LEADER_REPLY_RETRY KAFKA_NOT_LEADER_OR_FOLLOWER

/* take_body may be NULL. */
void leader_reply(struct leader_caller caller, enum kafka_error error, struct buf *take_body);
/* Takes the place of leader_reply for a call that needs no reply. */
void leader_skip_reply(struct leader_caller caller);

#endif
