/* The inside of struct share_group, for share_group.c (life, writes and waits), share_heartbeat.c
 * (members) and share_admin.c (offsets and deletion). */
#ifndef FLOTILLA_BROKER_GROUP_SHARE_GROUP_IMPL_H
#define FLOTILLA_BROKER_GROUP_SHARE_GROUP_IMPL_H

#include "broker/group/coordinator_impl.h"
#include "broker/group/share_calls.h"
#include "broker/group/share_group.h"

/* The members and topics are ahead of the ledger by the writes in flight. */
struct share_group {
    struct desk *desk;
    struct slice id;
    bool exists;            /* false before its first write, and after its deletion */
    int64_t empty_since_ms; /* wall clock; -1 while it has members */
    struct share_members members;
    struct share_topics topics;

    /* The versions of the metadata and of the topics at the last share_group_refresh. */
    uint64_t refreshed_metadata, refreshed_topics;
    uint64_t no_new_topics_until_ms; /* after a write that was too large */
    uint64_t assigned_topics;        /* topics.ready_version at the last assignment */
    uint64_t no_assignment_until_ms;

    struct list writes; /* in flight, oldest first */
    uint64_t writes_started;
    /* A write has failed, so the group must be loaded again. It serves no requests until then. */
    bool is_outdated;
    uint64_t reload_at_ms;

    int64_t committed_epoch;   /* the state epoch in the ledger */
    struct share_calls *calls; /* for the pending slots; NULL if none were started */
    uint64_t call_again_at_ms; /* after a call has failed; UINT64_MAX: none has */

    struct list awaiting_topics, awaiting_commit; /* struct share_wait */
    uint32_t deletions;                           /* among awaiting_topics */
    struct env_deferred settle;
    struct env_timer timer;
    uint64_t timer_ms; /* UINT64_MAX: it does not run */
    size_t counted_bytes;
    UT_hash_handle hh;
};

static inline struct coordinator *share_coordinator(const struct share_group *g)
{
    return g->desk->coordinator;
}

static inline uint64_t share_now_ms(const struct share_group *g)
{
    return env_now_ms(share_coordinator(g)->opts.env);
}

/* As share_group_open, but makes an empty group if the id is free. It exists from its first write. */
enum kafka_error share_group_open_or_make(struct desk *d, struct slice group_id,
                                          struct share_group **out);
/* As share_topics_initialize. On a standby, the state becomes provisional. */
const struct share_topic *share_group_use_topic(struct share_group *g,
                                                const struct cluster_topic *t);
/* Forgets deleted topics, and makes the new partitions of subscribed topics pending. The caller must
 * write the group if topics.needs_epoch is then set. */
void share_group_refresh(struct share_group *g);

enum share_write {
    SHARE_WRITE_GROUP,
    SHARE_WRITE_METADATA,
    SHARE_WRITE_ASSIGNMENT,
    SHARE_WRITE_REMOVAL,
};
/* Writes the group's record, its topics if they have changed, and that part of the member. */
void share_group_write(struct share_group *g, enum share_write what, const struct share_member *m);
/* Writes tombstones for a group without members and topics. */
void share_group_erase(struct share_group *g);

/* Once w->is_ready holds or the time is up, w->proceed runs. Its result goes to w->cb when all
 * writes started by then are committed. */
void share_group_await(struct share_group *g, struct share_wait *w, uint64_t timeout_ms);

/* share_heartbeat.c: removes the members whose sessions have ended. */
void share_group_expire(struct share_group *g);
/* Gives every member a whole session from now. */
void share_group_renew_sessions(struct share_group *g);

/* share_admin.c: writes the group, and waits for the partitions. The caller sets is_ready and proceed. */
void share_group_store_and_await(struct share_group *g, struct share_wait *w);
/* share_feed.c: initializes added partitions, and deletes the state of ended subscriptions. */
void share_feed_sweep(struct share_group *g);

#endif
