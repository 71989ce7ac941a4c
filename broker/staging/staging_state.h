/* The replicated state of a staging partition: which messages are pending, and when each is due.
 *
 *   a delayed message:  DELAYED -> finished by an intent or a cancellation
 *   a half message:     HALF -> finished by a cancellation or its expiry
 *                       HALF -> COMMITTED -> finished by an intent
 *
 * A message of an open transaction is DELAYED without a timer, so it can be canceled but not
 * delivered. The transaction's marker starts its timers and executes its commands. A commit can
 * overtake the marker of its half message, because EndTxn is answered before the markers are written.
 * That message becomes COMMITTED without a timer, and the marker then schedules or aborts it.
 *
 * A commit can arrive long after its message has left the log. The `endings` therefore keep the last
 * state of each finished half message: COMMITTED if it was delivered, and HALF if it never will be.
 * They are kept only for the newest pages, and only once an entry of feature level 8 has asked for it.
 *
 * A commit that meets such a HALF ending is late. It then waits like a half message itself, until its
 * copy, the notice, goes to the check topic. The ending becomes DELAYED, so a message gets one notice.
 *
 * It is pure, and equal on all replicas at the same Raft index. It must not move in memory. */
#ifndef FLOTILLA_BROKER_STAGING_STAGING_STATE_H
#define FLOTILLA_BROKER_STAGING_STAGING_STATE_H

#include "broker/staging/staging_headers.h"
#include "broker/staging/timer_queue.h"

enum { CHECK_INTERVAL_FIRST_MS = 5000 };
enum { ENDING_PAGES_MAX = 32 };      /* 512 KiB, for two million offsets */
enum { NOTICE_CHECKS = UINT16_MAX }; /* the `checks` of a late commit's timer */
/* How far a copy is assumed to have been behind its original, at most. */
enum { STAGING_LOST_OFFSETS_MAX = 100000000 };

enum staging_outcome {
    OUTCOME_DELIVERED,
    OUTCOME_CANCELED,
    OUTCOME_EXPIRED,
    OUTCOME_ABORTED,
    OUTCOME_PURGED,
    OUTCOMES
};

struct staged_transaction;
struct open_half;

struct staging_state {
    struct message_states messages;
    struct timer_queue queues[QUEUE_KINDS];
    int64_t check_after_ms; /* from the log, because replicas learn settings at different times */
    struct staged_transaction *transactions; /* open ones, by producer id */
    struct open_half *open_halves;           /* their uncommitted half messages, by offset */
    size_t transactions_bytes;               /* of both tables */
    size_t open_cancellations;               /* among their commands */
    struct staging_rules rules;
    struct staging_copying copying;
    struct message_states endings;
    uint32_t ending_pages_max;

    /* The rest is not replicated. The owner may reset the counts. */
    uint64_t finished[OUTCOMES], checks;
    uint64_t steps[QUEUE_KINDS]; /* spills, skips and intents that were applied */
    /* May be NULL. A command outside a transaction has met a message in this state. */
    void (*on_command)(struct staging_state *s, uint64_t command_offset, enum message_state met,
                       bool is_changed);
};

void staging_state_init(struct staging_state *s);
void staging_state_close(struct staging_state *s);
/* Its memory, with the windows that a leader would load. */
size_t staging_state_bytes(const struct staging_state *s);
/* The most that one more record adds to that, apart from a page of states. */
enum { STAGING_RECORD_BYTES = 128 };

/* Whether the offset is known as a half message that was canceled, aborted or purged, or has expired. */
bool staging_state_has_dropped(const struct staging_state *s, uint64_t offset);

/* These return MALFORMED for what no leader writes. */
enum status staging_state_apply_batch(struct staging_state *s, const struct record_batch *b);
enum status staging_state_apply_entry(struct staging_state *s, uint64_t index,
                                      struct slice payload);
/* The `take` of struct forward_source. */
enum status staging_state_apply_intent(struct staging_state *s, struct forward_intent *intent,
                                       int64_t time_ms);
void staging_state_apply_log_start(struct staging_state *s, uint64_t offset);
/* A copy has ended. It has only committed records, so transactions without a marker take effect. */
void staging_state_apply_import_end(struct staging_state *s, uint64_t end_offset, int64_t time_ms);

struct buf *staging_state_save(const struct staging_state *s);
/* Into an empty state. */
enum status staging_state_load(struct staging_state *s, struct slice bytes);

#endif
