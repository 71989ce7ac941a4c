/* Copies records from a partition to another topic exactly once. Dead letters, delayed messages,
 * check requests and the messages of subscriptions all travel this way.
 *
 * 1. A source, which is an extension of the partition, submits a list of offsets on the leader.
 * 2. That list commits as an intent (ENTRY_FORWARD), and every replica calls the source's `take`.
 * 3. The leader reads the records, lets the source compose their copies, and sends those to the
 *    target's leader until it has committed them.
 * 4. Another ENTRY_FORWARD closes the intent, and every replica calls the source's `done`.
 *
 * A new leader repeats step 3 for every open intent. Each item has a sequence number, by which the
 * target discards what it already has. A partition has at most one open intent per target topic.
 *
 * From feature level 6, dead letters and redrives are bound to their target's id. If that topic is
 * deleted, its group no longer names it, or a redrive's owner is denied, step 4 abandons the intent, and
 * every replica calls the source's `undo`. So does the end of a subscription or of its queue.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARDER_H
#define FLOTILLA_BROKER_FORWARDING_FORWARDER_H

#include "broker/coordinator/leader_channel.h"
#include "broker/partition/partition_extension.h"
#include "proto/gen/forwarding.h"
#include "proto/record.h"

struct forwarder;
struct metrics;
struct service;

enum {
    FORWARD_ITEMS_MAX = 4096,
    FORWARD_CONTEXT_BYTES_MAX = 3 << 20, /* 1 MiB below feature level 8 */
    FORWARD_INTENTS_MAX = 64,            /* open in one partition; a further one waits */
    FORWARD_FEED_INTENTS_MAX = LIMIT_SUBSCRIPTIONS_PER_TOPIC, /* besides those; feature level 8 */
    FORWARD_RECORD_BYTES_MAX = 16 << 20,                      /* a larger original is not read */
};

struct forward_intent {
    enum extension_kind source;
    /* The topic's name. The partition is the source's, modulo the target's partition count. */
    struct slice target;
    struct slice context;       /* the source's own */
    struct forward_item *items; /* in the order of delivery */
    uint32_t n;
    /* Only for forwarder_submit: takes the place of the source's partition unless it is NULL. */
    const int32_t *partition;
};

/* One copy, for `compose`. It gets the time at which it is sent. */
struct forward_copy {
    const char *topic; /* of the original */
    int32_t partition;
    struct slice queue_group; /* of that topic; empty if it is no queue */
    struct slice target;      /* the name of the copy's topic */
    bool is_move;             /* the original is deleted soon after, so the copy must be complete */
    struct slice context;
    struct forward_item item;
    const struct record *original; /* NULL if it is no longer in the log, or is too large */
    bool is_original_forwarded;    /* a forwarder has written it, and no client */
    struct slice key, value;       /* null at first; they may point into the original */
    struct arena arena;            /* or into this, which has no limit */
    /* private */
    struct writer headers;
    uint32_t headers_n;
};
/* The bytes are copied. */
void forward_copy_add_header(struct forward_copy *copy, struct slice key, struct slice value);
/* Takes the key and the value of `r`, and adds its headers. */
void forward_copy_set(struct forward_copy *copy, const struct record *r);

/* `state` is the source's extension of the partition, which must exist before its first intent. */
struct forward_source {
    /* Step 2, on every replica and deterministic. Entries that preceded the intent may have made
     * items obsolete, so it may remove items or shorten the context. `time_ms` is the leader's wall
     * clock. Any result but OK ends the process. */
    enum status (*take)(void *state, struct forward_intent *intent, int64_t time_ms);
    /* Optional. On the leader, at least once before step 4. The copies lie below that offset of
     * the target. It may propose. False repeats the call later. */
    bool (*on_sent)(void *state, const struct forward_intent *intent, uint64_t target_end_offset);
    /* Optional. Step 4, on every replica and deterministic: the target has committed the copies. */
    void (*done)(void *state, const struct forward_intent *intent);
    /* Optional. Step 3, before each attempt. True: the record was finished meanwhile, and gets no copy. */
    bool (*is_withdrawn)(const void *state, struct slice context, uint64_t offset);
    /* Step 3, on a worker thread, so it sees only `copy`. False sends nothing for this item. */
    bool (*compose)(struct forward_copy *copy);
    /* On the leader: a target that was not ready may be so now. It may submit. */
    void (*on_ready)(void *state);
    /* Optional. False: records wait, and `flotilla cluster status` says that the topic refuses them. */
    bool (*accepts_target)(const struct cluster_topic *target);
    /* Only for dead letters: the group whose setting names the target. It points into `context`. */
    struct slice (*group_of)(struct slice context);
    /* Only for redrives: the owner that the intent itself names. It points into `context`. */
    struct slice (*owner_of)(struct slice context);
    /* Optional. An extension with two kinds of intents returns the source of this one. */
    const struct forward_source *(*variant_of)(struct slice context);
    /* Optional: the target's id or zero, and a metadata version that has that topic. */
    struct uuid (*target_id_of)(struct slice context, uint64_t *metadata_version);
    /* For such intents. Instead of `done`, on every replica and deterministic. */
    void (*undo)(void *state, const struct forward_intent *intent);
    /* Retention keeps the originals until their intent is closed. Queue retention always does. */
    bool pins_log;
    bool is_redrive; /* its batches get BATCH_REDRIVEN */
    bool is_feed;    /* the target's subscription to the source's topic names the owner */
};

struct forwarder_opts {
    struct env *env;
    struct account *account;
    struct metrics *metrics;
    struct catalog *catalog;
    const struct cluster *cluster;
    struct leader_channel *channel;
    struct service *service; /* whose rules apply to the owner of a setting (forward_access.h) */
};

/* Call it before the catalog opens a partition, and free it after the catalog. */
struct forwarder *forwarder_new(const struct forwarder_opts *opts);
/* Calls back when no job runs any more. The partitions have resigned. */
void forwarder_close(struct forwarder *f, void (*callback)(void *arg), void *arg);
void forwarder_free(struct forwarder *f);
/* Also before the catalog opens a partition. */
void forwarder_add_source(struct forwarder *f, enum extension_kind kind,
                          const struct forward_source *source);

/* Whether `p` has queue retention and the target could lose what it takes over: it has no queue
 * retention, and has not turned that off itself. Nothing is sent to such a target. */
bool forward_target_endangers_jobs(const struct partition *p, const struct cluster_topic *target);
/* Whether the leader `p` can submit to this topic now. Ask only when records are waiting: if the
 * topic is missing, that is reported as the reason why they wait. After false, `on_ready` follows. */
bool forwarder_is_ready(struct partition *p, enum extension_kind source, struct slice target);
/* Instead of forwarder_is_ready, if the source itself rules out the topic: reports `reason` in the
 * log and in `flotilla cluster status`. `on_ready` follows, and the report ends unless it is repeated
 * from there. */
void forwarder_report_wait(struct partition *p, struct slice target, enum forward_wait reason);
/* Visits the targets of the subscriptions that wait. partition_forward_wait leaves those out, unless
 * the partition cannot be read. */
void forwarder_each_stalled_feed(const struct partition *p,
                                 void (*visit)(void *arg, const char *target,
                                               enum forward_wait why),
                                 void *arg);
/* Step 1. The intent is copied, and has 1 to FORWARD_ITEMS_MAX items. True: `take` follows unless
 * leadership is lost. False: nothing happened, and `on_ready` follows. Not from `apply_*`. */
bool forwarder_submit(struct partition *p, const struct forward_intent *intent);
/* The lowest offset in the open intents that pin the log; UINT64_MAX if there is none. */
uint64_t forwarder_first_open_offset(const struct partition *p);
/* Whether the leader is building or sending copies that it began before its log start offset reached
 * `offset`, and that may be of records below it. That ends with the call's timeout at the latest. */
bool forwarder_is_sending_below(const struct partition *p, uint64_t offset);
/* The producer id of the partition's copies, or 0. No other partition of the same name has it. */
int64_t forwarder_producer_id(const struct partition *p);
/* Iterates over the open intents (forward_state.h). NULL begins and ends. */
struct open_intent;
const struct open_intent *forwarder_next_open(const struct partition *p,
                                              const struct open_intent *after);

#endif
