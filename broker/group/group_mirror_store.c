/* Stores the offsets that a job has fetched:
 *
 * 1. Ask the leaders for the local ends, but only of partitions in which an offset has advanced.
 * 2. Clamp each offset, and write those that changed, with the group's mark in every write. A round
 *    or a refresh leaves advances and deletions for later (group_mirror_hold.c).
 * 3. For a share group, reset its start offsets instead, after the mark has committed.
 * 4. For a takeover in which nothing was clamped or has failed, write the mark that ends the copying.
 *
 * Each step checks again that this broker may copy the group. While a failed write may still commit,
 * nothing is written, because that write could be the mark of step 4. */
#include <stdlib.h>

#include "broker/coordinator/leader_channel.h"
#include "broker/group/group_mirror_impl.h"
#include "broker/group/share_group.h"
#include "common/base/assert.h"
#include "proto/mirror_selection.h"

enum {
    END_CALL_MS = 1000,
    RECORDS_PER_WRITE = 200,   /* they fit a batch even with the longest group id */
    METADATA_BYTES_MAX = 4096, /* as for OffsetCommit */
};

struct end_key {
    struct uuid topic_id;
    int64_t partition;
};

struct local_end {
    struct end_key key;
    int64_t offset, start_offset; /* -1: unknown */
    struct mirror_job *job;
    struct leader_call call;
    UT_hash_handle hh;
};

struct item_write {
    struct coordinator_write write;
    struct job_item *item;
};

struct item_store {
    struct job_item *item;
    struct source_offset *changed; /* clamped */
    uint32_t changed_n;
    uint32_t raised_n;               /* of those, the ones that are only the local log start */
    struct source_offset *refreshed; /* of a refresh, the changes that wait; otherwise NULL */
    uint32_t refreshed_n;
    bool has_held;    /* some change waits for the records */
    bool has_omitted; /* some offset is not stored, because its partition's end is unknown */
    size_t writes;    /* in flight */
    void (*next_step)(struct job_item *item, struct desk *d);
    struct share_offsets_change share;
    uint64_t share_digest;
};

static void store_items(struct mirror_job *j);

/* ---- which offsets are copied ---- */

/* Whether the controllers have yet to create the partition. */
static bool is_still_to_come(const struct group_mirror *m, const struct source_offset *o)
{
    const struct cluster *c = mirror_opts(m)->cluster;
    const struct stored_mirror *goal = group_mirror_goal(m);
    const struct cluster_topic *t = group_mirror_topic(m, o->topic);
    if (t != NULL) return o->partition >= 0 && t->mirror->phase < MIRROR_PHASE_ENDING;
    if (cluster_topic_by_name(c, o->topic) != NULL || goal->phase >= MIRROR_PHASE_ENDING ||
        !mirror_selects_topic(&goal->selection, o->topic) ||
        mirror_topic_is_internal(o->topic, false))
        return false;
    return !mirror_patterns_match(&goal->deleted_topics, o->topic);
}

/* Records beyond the end entry are local ones, which the source's group has not read. */
static int64_t wanted_offset(const struct cluster_topic *t, const struct source_offset *o)
{
    int64_t end = t->mirror->phase >= MIRROR_PHASE_ENDING
                      ? cluster_mirror_partition(t, o->partition).end_offset
                      : -1;
    return end >= 0 && end < o->offset ? end : o->offset;
}

static const struct ledger_offset *stored_offset(const struct ledger_group *g,
                                                 const struct cluster_topic *t,
                                                 const struct source_offset *o)
{
    const struct ledger_offset *stored = ledger_offset(g, o->topic, o->partition);
    return stored != NULL && uuid_equal(stored->topic_id, t->topic_id) ? stored : NULL;
}

/* Of a share group's start offsets. It does not depend on their order, and is never 0. */
static uint64_t digest_add(uint64_t digest, const struct cluster_topic *t, int32_t partition,
                           int64_t offset)
{
    uint64_t x = (uint64_t)offset * UINT64_C(0x9e3779b97f4a7c15) +
                 cluster_partition(t, partition)->raft_group;
    x = (x ^ (x >> 32)) * UINT64_C(0xbf58476d1ce4e5b9);
    return digest + ((x ^ (x >> 29)) << 1);
}
enum { DIGEST_EMPTY = 1 };

static bool is_copied_share_group(const struct job_item *item)
{
    const struct group_mirror *m = item->job->mirror;
    const struct desk *d = item->job->is_share ? group_mirror_copy_desk(m, item->group->id) : NULL;
    return d != NULL && has_feature_level_4(m) &&
           desk_mark(d, m->since_version, item->group->id) == MIRROR_MARK_COPYING;
}

/* Before the mirror has first caught up, a group without offsets would be worse off: by default, its
 * consumers start at the end. */
static bool must_wait_for_records(const struct job_item *item, const struct ledger_offset *stored,
                                  const struct source_offset *o)
{
    const struct mirror_job *j = item->job;
    if (j->kind == JOB_RAISE) return true;
    if (j->kind == JOB_TAKEOVER || j->kind == JOB_RELEASE ||
        group_mirror_goal(j->mirror)->phase >= MIRROR_PHASE_ENDING)
        return false;
    if (stored != NULL && o->offset != OFFSET_DELETED && o->offset <= stored->offset) return false;
    return j->mirror->has_caught_up || (stored != NULL && stored->is_copy) ||
           is_copied_share_group(item);
}

/* For an offset that waits. Normally the records arrive before the next round. */
static bool may_raise(const struct job_item *item, const struct source_offset *o)
{
    const struct mirror_job *j = item->job;
    return (j->kind == JOB_RAISE || item->group->held != NULL) && o->offset != OFFSET_DELETED &&
           has_feature_level_4(j->mirror);
}

/* ---- local ends ---- */

static struct local_end *find_end(const struct mirror_job *j, const struct cluster_topic *t,
                                  int32_t partition)
{
    struct end_key key = { t->topic_id, partition };
    struct local_end *e;
    HASH_FIND(hh, j->ends, &key, sizeof key, e);
    return e;
}

static void on_end(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct local_end *e = CONTAINER_OF(call, struct local_end, call);
    struct reader r = reader_of(reply);
    int64_t offset = error == KAFKA_NONE ? read_int64(&r) : -1;
    if (reader_ok(&r)) e->offset = offset;
    if (error == KAFKA_NONE && reader_left(&r) >= sizeof e->start_offset)
        e->start_offset = read_int64(&r);
    if (--e->job->waiting == 0) store_items(e->job);
}

static void ask_end(struct mirror_job *j, const struct cluster_topic *t, int32_t partition)
{
    if (find_end(j, t, partition) != NULL) return;
    struct local_end *e = arena_alloc(&j->arena, sizeof *e);
    *e = (struct local_end){ .key = { t->topic_id, partition },
                             .offset = -1,
                             .start_offset = -1,
                             .job = j,
                             .call = { .kind = LEADER_CALL_HIGH_WATERMARK,
                                       .topic_id = t->topic_id,
                                       .partition = partition,
                                       .timeout_ms = END_CALL_MS,
                                       .cb = on_end } };
    HASH_ADD(hh, j->ends, key, sizeof e->key, e);
    j->waiting++;
    bool wants_start = has_feature_level_4(j->mirror);
    leader_call_start(mirror_opts(j->mirror)->channel, &e->call,
                      buf_copy(NULL, slice_of("\1", wants_start ? 1 : 0)));
}

static void ask_ends(struct job_item *item)
{
    struct group_mirror *m = item->job->mirror;
    const struct desk *d = group_mirror_copy_desk(m, item->group->id);
    if (d == NULL) return;
    const struct stored_mirror *goal = group_mirror_goal(m);
    const struct ledger_group *g = ledger_group(d->ledger, item->group->id);
    for (uint32_t i = 0; i < item->offsets_n; i++) {
        const struct source_offset *o = &item->offsets[i];
        const struct cluster_topic *t = group_mirror_topic(m, o->topic);
        if (t == NULL || cluster_partition(t, o->partition) == NULL) continue;
        const struct ledger_offset *stored = stored_offset(g, t, o);
        if (item->job->kind != JOB_REFRESH && must_wait_for_records(item, stored, o) &&
            !may_raise(item, o))
            continue;
        if (stored == NULL || stored->offset < wanted_offset(t, o) || goal->is_reverse)
            ask_end(item->job, t, o->partition);
    }
}

/* ---- clamping ---- */

/* The highest offset that the partition is known to have reached, or -1. An earlier copy was
 * clamped too, so it counts. A reverse mirror also finds offsets that clients chose freely. */
static int64_t known_end(const struct mirror_job *j, const struct cluster_topic *t,
                         const struct ledger_offset *stored, int32_t partition)
{
    const struct local_end *e = find_end(j, t, partition);
    int64_t end = e != NULL ? e->offset : -1;
    bool counts = stored != NULL && !group_mirror_goal(j->mirror)->is_reverse;
    return counts && stored->offset > end ? stored->offset : end;
}

/* Offsets are also written again halfway through their retention, so that those of a released group
 * do not expire at once. */
static bool is_current(const struct group_mirror *m, const struct ledger_offset *stored,
                       const struct source_offset *o)
{
    const struct coordinator_opts *opts = mirror_opts(m);
    return stored != NULL && stored->offset == o->offset && stored->leader_epoch == -1 &&
           (stored->is_copy || !has_feature_level_4(m)) &&
           slice_equal(stored->metadata, o->metadata) &&
           env_wall_ms(opts->env) - stored->commit_ms < opts->offsets_retention_ms / 2;
}

static void hold_for_records(struct job_item *item, const struct source_offset *o, const char *why)
{
    char topic[LIMIT_TOPIC_NAME + 1];
    item->group->clamped_offsets++;
    job_item_hold(item, MIRROR_GROUP_STATE_WAITING_FOR_RECORDS,
                  "the group is at offset %lld of %s-%d at the source, and %s",
                  (long long)o->offset, kafka_source_text(o->topic, topic, sizeof topic),
                  o->partition, why);
}

/* The topic that gets the offset, or NULL. */
static const struct cluster_topic *destination_of(struct job_item *item,
                                                  const struct source_offset *o)
{
    const struct group_mirror *m = item->job->mirror;
    const struct cluster_topic *t = group_mirror_topic(m, o->topic);
    bool exists = t != NULL && cluster_partition(t, o->partition) != NULL;
    if (exists && source_offset_is_of(o, t)) return t;
    if (o->offset != OFFSET_DELETED && is_still_to_come(m, o))
        hold_for_records(item, o,
                         exists ? "the source no longer reports the topic that was copied"
                                : "the mirror has not created that partition");
    return NULL;
}

static bool lacks_share_state(const struct job_item *item, const struct cluster_topic *t,
                              int32_t partition)
{
    struct desk *d = group_mirror_copy_desk(item->job->mirror, item->group->id);
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open(d, item->group->id, &g);
    if (error != KAFKA_NONE) return error == KAFKA_GROUP_ID_NOT_FOUND;
    const struct share_topic *known =
        share_topics_find(share_group_topics(g), slice_of_text(t->name));
    return known == NULL || !uuid_equal(known->topic_id, t->topic_id) ||
           (uint32_t)partition >= known->slots_n;
}

/* A share group follows the log start by itself, once the partition has state for it. */
static void raise_to_log_start(struct job_item *item, const struct cluster_topic *t,
                               const struct ledger_offset *stored, struct source_offset o)
{
    const struct local_end *e = find_end(item->job, t, o.partition);
    struct item_store *s = item->store;
    if (e == NULL || (item->job->is_share && !lacks_share_state(item, t, o.partition))) return;
    if (e->start_offset < o.offset) o.offset = e->start_offset;
    /* A reset starts the topic's other partitions at their ends, so none may be left out. */
    if (item->job->is_share && o.offset < 0) o.offset = 0;
    if (o.offset <= (stored != NULL ? stored->offset : -1)) return;
    o.metadata = slice_of("", 0);
    s->changed[s->changed_n++] = o;
    s->raised_n++;
}

static struct slice storable_metadata(struct slice metadata)
{
    return metadata.n == 0 || metadata.n > METADATA_BYTES_MAX ? slice_of("", 0) : metadata;
}

static void add_refreshed(struct job_item *item, const struct cluster_topic *t,
                          const struct ledger_offset *stored, struct source_offset o)
{
    int64_t wanted = wanted_offset(t, &o), end = known_end(item->job, t, stored, o.partition);
    if (end < 0) return;
    o.offset = end < wanted ? end : wanted;
    o.metadata = storable_metadata(o.metadata);
    item->store->refreshed[item->store->refreshed_n++] = o;
}

static void plan_offset(struct job_item *item, const struct ledger_group *g, struct source_offset o)
{
    const struct cluster_topic *t = destination_of(item, &o);
    struct item_store *s = item->store;
    if (t == NULL) return;
    const struct ledger_offset *stored = stored_offset(g, t, &o);
    if (o.offset == OFFSET_DELETED && stored == NULL) return;
    if (must_wait_for_records(item, stored, &o)) {
        s->has_held = true;
        item->group->offsets += stored != NULL || item->job->is_share;
        if (may_raise(item, &o)) raise_to_log_start(item, t, stored, o);
        if (s->refreshed != NULL) add_refreshed(item, t, stored, o);
        return;
    }
    if (o.offset == OFFSET_DELETED) {
        s->changed[s->changed_n++] = o;
        return;
    }
    int64_t wanted = wanted_offset(t, &o), end = known_end(item->job, t, stored, o.partition);
    if (end < wanted)
        hold_for_records(item, &o,
                         end < 0 ? "the local leader has not responded"
                                 : "the copy has not reached it");
    s->has_omitted |= end < 0;
    if (end < 0) return;
    o.offset = wanted < end ? wanted : end;
    o.metadata = storable_metadata(o.metadata);
    item->group->offsets++;
    s->share_digest = digest_add(s->share_digest, t, o.partition, o.offset);
    if (!is_current(item->job->mirror, stored, &o)) s->changed[s->changed_n++] = o;
}

static void plan(struct job_item *item, const struct desk *d)
{
    struct mirror_job *j = item->job;
    struct item_store *s = item->store = arena_alloc(&j->arena, sizeof *s);
    const struct ledger_group *g = ledger_group(d->ledger, item->group->id);
    s->item = item;
    s->changed = arena_array(&j->arena, item->offsets_n, sizeof *s->changed);
    if (j->kind == JOB_REFRESH && !j->is_share)
        s->refreshed = arena_array(&j->arena, item->offsets_n, sizeof *s->refreshed);
    s->share_digest = DIGEST_EMPTY;
    item->group->offsets = item->group->clamped_offsets = 0;
    for (uint32_t i = 0; i < item->offsets_n; i++) {
        if (group_mirror_partition_is_local(j->mirror, d, item->group->id, &item->offsets[i]))
            item->group->offsets++;
        else
            plan_offset(item, g, item->offsets[i]);
    }
    if (j->kind == JOB_REFRESH) refreshed_offsets_keep(item, s->refreshed, s->refreshed_n);
    s->has_held |= j->kind == JOB_PERIODIC && item->group->clamped_offsets > 0;
    if (j->is_share && s->share_digest == item->group->share_digest && j->kind != JOB_TAKEOVER &&
        s->raised_n == 0 && share_group_has_id(d, item->group->id))
        s->changed_n = 0;
}

/* ---- writing ---- */

static void release_job(struct mirror_job *j)
{
    if (--j->waiting > 0) return;
    HASH_CLEAR(hh, j->ends);
    mirror_job_finish(j);
}

static void item_done(struct job_item *item)
{
    item->group->is_storing = false;
    release_job(item->job);
}

static struct desk *writable_desk(const struct job_item *item)
{
    struct desk *d = group_mirror_copy_desk(item->job->mirror, item->group->id);
    return d != NULL && !coordinator_writes_in_doubt(&d->shard) ? d : NULL;
}

static void fail_to_store(struct job_item *item, enum kafka_error error)
{
    job_item_hold(item, MIRROR_GROUP_STATE_FAILED, "the offsets cannot be stored: %s",
                  error == KAFKA_MESSAGE_TOO_LARGE
                      ? "the group's partition of " CONSUMER_OFFSETS_TOPIC " is full"
                  : error == KAFKA_GROUP_ID_NOT_FOUND
                      ? "a local group of another type has this id"
                      : "the coordinator or a partition is unavailable");
    item->store->next_step = NULL;
}

static void run_next_step(struct job_item *item)
{
    struct desk *d = item->store->next_step != NULL ? writable_desk(item) : NULL;
    if (d != NULL)
        item->store->next_step(item, d);
    else
        item_done(item);
}

static void on_written(struct coordinator_write *w, enum kafka_error result)
{
    struct job_item *item = CONTAINER_OF(w, struct item_write, write)->item;
    if (result != KAFKA_NONE) fail_to_store(item, result);
    if (--item->store->writes == 0) run_next_step(item);
}

/* Writes the mark and n offsets. */
static void write_marked(struct job_item *item, struct desk *d, enum mirror_mark mark,
                         const struct source_offset *offsets, uint32_t n)
{
    const struct coordinator_opts *opts = &d->coordinator->opts;
    struct slice id = item->group->id;
    struct item_write *w = arena_alloc(&item->job->arena, sizeof *w);
    struct offset_commit_value values[RECORDS_PER_WRITE];
    struct mirror_mark_value value =
        group_mirror_mark_value(d, item->job->mirror->since_version, id, mark);
    struct stored records[1 + RECORDS_PER_WRITE];
    records[0] = (struct stored){ { COORDINATOR_KEY_MIRROR_MARK,
                                    .mirror_mark = { id, item->job->mirror->since_version } },
                                  &value };
    for (uint32_t i = 0; i < n; i++) {
        const struct source_offset *o = &offsets[i];
        /* The source's leader epochs mean nothing here, and would stall or rewind a Java consumer. */
        values[i] = (struct offset_commit_value){
            .offset = o->offset,
            .leader_epoch = -1,
            .metadata = o->metadata,
            .commit_timestamp_ms = env_wall_ms(opts->env),
            .expire_timestamp_ms = -1,
            .topic_id = cluster_topic_by_name(opts->cluster, o->topic)->topic_id,
            .is_copy = has_feature_level_4(item->job->mirror),
        };
        records[1 + i] = (struct stored){ { COORDINATOR_KEY_OFFSET_COMMIT,
                                            .offset_commit = { id, o->topic, o->partition } },
                                          o->offset != OFFSET_DELETED ? &values[i] : NULL };
    }
    *w = (struct item_write){ .write.cb = on_written, .item = item };
    item->store->writes++;
    coordinator_write_start(d, &w->write, records, 1 + n);
}

static void log_takeover(const struct job_item *item)
{
    const struct stored_mirror *goal = group_mirror_goal(item->job->mirror);
    char name[TRACE_ESCAPED_SIZE];
    TRACE_INFO(mirror_opts(item->job->mirror)->env->trace,
               "taking a group over from the source mirror=%.*s group=%s offsets=%d",
               (int)goal->name.n, (const char *)goal->name.at, trace_escape(item->group->id, name),
               item->group->offsets);
}

/* A release is as current as it can be, even if the source's group has committed beyond a log's end. */
static void note_stored(const struct job_item *item)
{
    struct mirrored_group *g = item->group;
    bool is_complete =
        item->outcome == MIRROR_GROUP_STATE_COPYING || item->job->kind == JOB_RELEASE;
    if (!is_complete || item->job->kind == JOB_RAISE || item->store->has_held ||
        item->store->has_omitted)
        return;
    if (!g->usage.is_ahead && item->asked_ms > g->current_ms) g->current_ms = item->asked_ms;
    if (item->job->kind != JOB_RELEASE) held_offsets_drop(g);
}

/* Consumers that do not join a group move one by one, each with its own partitions. */
static enum mirror_mark mark_after_takeover(const struct job_item *item)
{
    bool is_whole =
        item->group->is_joining || item->job->is_share || !has_feature_level_4(item->job->mirror);
    return is_whole ? MIRROR_MARK_TAKEN_OVER : MIRROR_MARK_BY_PARTITION;
}

static void end_copying(struct job_item *item, struct desk *d)
{
    struct mirror_job *j = item->job;
    note_stored(item);
    if (j->kind != JOB_TAKEOVER || item->outcome != MIRROR_GROUP_STATE_COPYING) {
        item_done(item);
        return;
    }
    bool is_from_source =
        j->is_found || item->offsets_n > 0 ||
        desk_mark(d, j->mirror->since_version, item->group->id) != MIRROR_MARK_NONE;
    if (is_from_source) log_takeover(item);
    item->store->next_step = NULL;
    write_marked(item, d, is_from_source ? mark_after_takeover(item) : MIRROR_MARK_LOCAL, NULL, 0);
}

/* A reset that a partition has not confirmed is stored, and no member reads it before then. */
static void on_share_reset(struct share_wait *w, enum kafka_error result)
{
    struct item_store *s = CONTAINER_OF(w, struct item_store, share.wait);
    for (uint32_t i = 0; i < s->share.n && result == KAFKA_NONE; i++)
        if (s->share.items[i].error != KAFKA_REQUEST_TIMED_OUT) result = s->share.items[i].error;
    s->next_step = end_copying;
    s->item->group->share_digest = result == KAFKA_NONE ? s->share_digest : 0;
    if (result != KAFKA_NONE) fail_to_store(s->item, result);
    run_next_step(s->item);
}

static void reset_share_group(struct job_item *item, struct desk *d)
{
    struct item_store *s = item->store;
    s->share = (struct share_offsets_change){
        .wait.cb = on_share_reset,
        .group_id = item->group->id,
        .items = arena_array(&item->job->arena, s->changed_n, sizeof *s->share.items),
        .n = s->changed_n,
    };
    for (uint32_t i = 0; i < s->changed_n; i++)
        s->share.items[i] = (struct share_offsets_item){ .topic = s->changed[i].topic,
                                                         .partition = s->changed[i].partition,
                                                         .start_offset = s->changed[i].offset };
    enum kafka_error error = share_group_reset_offsets(d, &s->share);
    if (error != KAFKA_NONE) on_share_reset(&s->share.wait, error);
}

static void write_changes(struct job_item *item, struct desk *d)
{
    struct item_store *s = item->store;
    s->next_step = item->job->is_share ? reset_share_group : end_copying;
    if (s->changed_n == 0) {
        end_copying(item, d);
    } else if (item->job->is_share) {
        write_marked(item, d, MIRROR_MARK_COPYING, NULL, 0);
    } else if (share_group_has_id(d, item->group->id)) {
        fail_to_store(item, KAFKA_GROUP_ID_NOT_FOUND);
        item_done(item);
    } else {
        enum mirror_mark mark = desk_mark(d, item->job->mirror->since_version, item->group->id);
        if (mark == MIRROR_MARK_NONE) mark = MIRROR_MARK_COPYING;
        ASSERT(mark == MIRROR_MARK_COPYING || mark == MIRROR_MARK_BY_PARTITION);
        for (uint32_t i = 0; i < s->changed_n; i += RECORDS_PER_WRITE) {
            uint32_t left = s->changed_n - i;
            write_marked(item, d, mark, s->changed + i,
                         left < RECORDS_PER_WRITE ? left : RECORDS_PER_WRITE);
        }
    }
}

static void store_items(struct mirror_job *j)
{
    j->waiting = 1;
    for (size_t i = 0; i < j->items.n; i++) {
        struct job_item *item = &j->items.at[i];
        struct mirrored_group *g = item->group;
        struct desk *d = item->has_offsets ? writable_desk(item) : NULL;
        if (d == NULL || item->ticket < g->stored_ticket) continue;
        item->is_postponed = g->is_storing || coordinator_writes_concern(&d->shard, g->id);
        if (item->is_postponed) continue;
        g->is_storing = true;
        j->waiting++;
        plan(item, d);
        if (!item->store->has_held || item->store->changed_n > item->store->raised_n)
            g->stored_ticket = item->ticket;
        if (item->store->has_held && j->kind != JOB_RAISE &&
            item->outcome != MIRROR_GROUP_STATE_FAILED)
            held_offsets_keep(item);
        write_changes(item, d);
    }
    release_job(j);
}

void mirror_job_store(struct mirror_job *j)
{
    for (size_t i = 0; i < j->items.n; i++) ask_ends(&j->items.at[i]);
    if (j->waiting == 0) store_items(j);
}
