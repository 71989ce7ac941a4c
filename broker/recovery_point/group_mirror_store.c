/* Makes the stored offsets of mirrored groups equal to their safe ones. For each dirty group:
 *
 * 1. Ask the leaders for the local ends, but only of partitions in which an offset has advanced.
 * 2. For a takeover, check that the source's latest offsets are within those ends, and make them safe.
 * 3. Clamp each offset, and write those that changed, with the group's mark in every write.
 * 4. For a share group, reset its start offsets instead, after the mark has committed.
 * 5. For a takeover, write the mark that ends the copying.
 *
 * Each step checks again that this broker may copy the group. While a failed write may still commit,
 * nothing is written, because that write could be the mark of step 5. After a failure the group is
 * dirty again, and a takeover needs another request.
 *
 * Step 3 clamps to the local high watermark, and after a promotion to the end entry. The
 * partition's leader names that entry, because this broker's metadata may not show a failover
 * yet. Copies are written with the leader epoch -1, and a new coordinator takes the stored
 * offsets as safe.
 *
 * From feature level 6, a Flotilla source also returns the offsets that a share group has
 * finished above each start offset. They have a barrier of their own, whose position is their
 * number, so a rewind is safe at once. The group's record stores them beside the start offset,
 * and step 4 applies both in one entry. Each run of unfinished jobs takes about two bytes of
 * GROUP_FINISHED_BYTES_MAX. */
#include <stdlib.h>

#include "broker/group/log_ranges.h"
#include "broker/recovery_point/group_mirror_impl.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/offset_set.h"

enum { END_CALL_MS = 1000, GROUPS_PER_PASS = 100 };

struct group_store {
    struct store_pass *pass;
    struct mirrored_group *group;
    int64_t safe_ms;       /* of what is written; BARRIER_NEVER if an offset is left out */
    size_t finished_bytes; /* of the partitions that step 3 has visited */
    size_t writes;         /* in flight */
    void (*next_step)(struct group_store *s, struct desk *d);
    struct share_offsets_change share;
};

struct store_write {
    struct coordinator_write write;
    struct group_store *store;
};

/* Some groups that share step 1. */
struct store_pass {
    struct group_mirror *mirror;
    enum mirror_mark takeover; /* of step 5, or NONE */
    struct arena arena;
    struct log_ranges ends;
    struct group_store groups[GROUPS_PER_PASS];
    size_t groups_n, unfinished;
};

/* Where one held offset goes. */
struct destination {
    const struct cluster_topic *topic; /* NULL if the offset is no longer copied */
    const struct ledger_offset *stored;
    struct share_presence share;
    int64_t end_offset; /* the partition is known to have reached it */
};

/* ---- steps 1 and 2 ---- */

/* An earlier copy was clamped too, so it counts as an end. */
static struct destination destination_of(const struct group_store *s, struct desk *d,
                                         const struct held_offset *h)
{
    const struct group_mirror *m = s->pass->mirror;
    const struct cluster_topic *t = cluster_topic_by_id(mirror_opts(m)->cluster, h->key.topic_id);
    if (t == NULL || group_mirror_topic(m, slice_of_text(t->name)) != t ||
        group_mirror_partition_is_local(m, d, s->group->id, t, h->key.partition))
        return (struct destination){ .topic = NULL };
    struct destination to = { t, desk_offset(d, s->group->id, t, h->key.partition),
                              share_group_presence(d, s->group->id, t, h->key.partition),
                              log_ranges_copied_end(&s->pass->ends, t, h->key.partition) };
    if (to.end_offset < h->stored_offset) to.end_offset = h->stored_offset;
    if (to.end_offset < copied_offset(to.stored)) to.end_offset = copied_offset(to.stored);
    return to;
}

static bool is_beyond_end(struct destination to, const struct held_offset *h, int64_t offset)
{
    return to.topic != NULL && offset != BARRIER_DELETED &&
           group_mirror_limit(to.topic, h->key.partition, offset) > to.end_offset;
}

/* A takeover needs the records that a share group has finished above its start offset too. */
static int64_t latest_end(const struct held_offset *h)
{
    struct offset_set finished = offset_set_decode(barrier_metadata(&h->finished.latest));
    int64_t end = (int64_t)offset_set_end(&finished);
    offset_set_close(&finished);
    return end > h->barrier.latest.offset ? end : h->barrier.latest.offset;
}

static void pass_add(struct store_pass *p, struct desk *d, struct mirrored_group *g)
{
    struct group_store *s = &p->groups[p->groups_n++];
    *s = (struct group_store){ .pass = p, .group = g };
    g->is_storing = true;
    for (const struct held_offset *h = g->offsets; h != NULL; h = h->hh.next) {
        const struct barrier *b = &h->barrier;
        int64_t offset = p->takeover != MIRROR_MARK_NONE ? latest_end(h) : b->safe.offset;
        if (is_beyond_end(destination_of(s, d, h), h, offset)) log_ranges_ask(&p->ends, h->key);
    }
}

static bool prepare_takeover(struct group_store *s, struct desk *d)
{
    for (const struct held_offset *h = s->group->offsets; h != NULL; h = h->hh.next) {
        struct destination to = destination_of(s, d, h);
        struct err why;
        if (!is_beyond_end(to, h, latest_end(h))) continue;
        err_set(
            &why,
            "the group is at offset %lld of %s-%d at the source, and the copy has not reached it",
            (long long)latest_end(h), to.topic->name, h->key.partition);
        mirrored_group_set_state(s->group, MIRROR_GROUP_STATE_WAITING_FOR_RECORDS, why.text);
        return false;
    }
    if (s->pass->takeover == MIRROR_MARK_TAKEN_OVER)
        held_offsets_open(s->group->offsets, INT64_MAX);
    return true;
}

/* ---- writing ---- */

static void pass_release(struct store_pass *p)
{
    if (--p->unfinished > 0) return;
    group_mirror_unref(p->mirror);
    log_ranges_close(&p->ends);
    arena_close(&p->arena);
    free(p);
}

/* A step either starts writes, or leaves the next one to follow at once. */
static void run_steps(struct group_store *s)
{
    while (s->writes == 0 && s->next_step != NULL) {
        void (*step)(struct group_store *, struct desk *) = s->next_step;
        struct desk *d = group_mirror_copy_desk(s->pass->mirror, s->group->id);
        s->next_step = NULL;
        if (d != NULL && !coordinator_writes_in_doubt(&d->shard))
            step(s, d);
        else
            s->group->is_dirty = true;
    }
    if (s->writes > 0) return;
    s->group->is_storing = false;
    pass_release(s->pass);
}

static void fail(struct group_store *s, enum kafka_error error)
{
    s->group->store_error = error;
    s->group->is_dirty = true;
    s->next_step = NULL;
}

static void on_written(struct coordinator_write *w, enum kafka_error result)
{
    struct group_store *s = CONTAINER_OF(w, struct store_write, write)->store;
    if (result != KAFKA_NONE) fail(s, result);
    s->writes--;
    run_steps(s);
}

/* Writes the mark together with the batch, which is empty afterwards. */
static void write_marked(struct group_store *s, struct desk *d, enum mirror_mark mark,
                         struct offset_batch *batch)
{
    uint64_t mirror = s->pass->mirror->since_version;
    struct store_write *w = arena_alloc(&s->pass->arena, sizeof *w);
    struct mirror_mark_value value =
        group_mirror_mark_value(s->pass->mirror, d, s->group->id, mark);
    batch->records[batch->n] =
        (struct stored){ { COORDINATOR_KEY_MIRROR_MARK, .mirror_mark = { s->group->id, mirror } },
                         &value };
    *w = (struct store_write){ .write.cb = on_written, .store = s };
    s->writes++;
    coordinator_write_start(d, &w->write, batch->records, batch->n + 1);
    batch->n = 0;
}

/* ---- steps 4 and 5 ---- */

static void finish(struct group_store *s, struct desk *d)
{
    struct mirrored_group *g = s->group;
    const struct stored_mirror *goal = group_mirror_goal(s->pass->mirror);
    char name[TRACE_ESCAPED_SIZE];
    g->store_error = KAFKA_NONE;
    if (!g->usage.is_ahead && s->safe_ms > g->current_ms && s->safe_ms <= g->observed_ms)
        g->current_ms = s->safe_ms;
    if (s->pass->takeover == MIRROR_MARK_NONE) return;
    if (s->pass->takeover != MIRROR_MARK_LOCAL)
        TRACE_INFO(d->coordinator->opts.env->trace,
                   "taking a group over from the source mirror=%.*s group=%s offsets=%u",
                   (int)goal->name.n, (const char *)goal->name.at, trace_escape(g->id, name),
                   HASH_COUNT(g->offsets));
    write_marked(s, d, s->pass->takeover, &(struct offset_batch){ .n = 0 });
}

/* A reset that a partition has not confirmed is stored, and no member reads it before then. */
static void on_share_reset(struct share_wait *w, enum kafka_error result)
{
    struct group_store *s = CONTAINER_OF(w, struct group_store, share.wait);
    for (const struct share_offsets_item *x = s->share.items; x < s->share.items + s->share.n;
         x++) {
        const struct cluster_topic *t =
            cluster_topic_by_name(mirror_opts(s->pass->mirror)->cluster, x->topic);
        struct held_offset *h = t != NULL ? mirrored_offset(s->group, t, x->partition) : NULL;
        if (result == KAFKA_NONE && x->error != KAFKA_REQUEST_TIMED_OUT) result = x->error;
        bool is_stored = result == KAFKA_NONE && x->start_offset != BARRIER_DELETED;
        if (h != NULL) h->stored_offset = is_stored ? x->start_offset : -1;
        if (h != NULL) h->stored_finished_crc = crc32c(0, x->finished.at, x->finished.n);
    }
    if (result != KAFKA_NONE) fail(s, result);
    s->writes--;
    run_steps(s);
}

static void reset_share_group(struct group_store *s, struct desk *d)
{
    s->share.wait.cb = on_share_reset;
    s->share.group_id = s->group->id;
    s->next_step = finish;
    enum kafka_error error = share_group_copy_offsets(d, &s->share);
    s->writes += error == KAFKA_NONE;
    if (error != KAFKA_NONE) fail(s, error);
}

/* ---- step 3 ---- */

/* Returns -1 if the stored offset must stay. */
static int64_t clamp(struct group_store *s, struct destination to, const struct held_offset *h)
{
    int64_t offset = h->barrier.safe.offset;
    if (!is_beyond_end(to, h, offset))
        return group_mirror_limit(to.topic, h->key.partition, offset);
    s->group->clamped_offsets++;
    if (log_ranges_get(&s->pass->ends, h->key).end_offset >= 0) return to.end_offset;
    s->safe_ms = BARRIER_NEVER;
    s->group->is_dirty = true;
    return to.stored != NULL || to.share.exists ? -1 : 0;
}

/* The offsets from the end entry on are local ones, which the source's group has not finished. */
static struct slice safe_finished(struct group_store *s, struct destination to,
                                  const struct held_offset *h)
{
    struct offset_set all = offset_set_decode(barrier_metadata(&h->finished.safe));
    int64_t end = group_mirror_limit(to.topic, h->key.partition, (int64_t)offset_set_end(&all));
    struct buf *bytes =
        offset_set_encode(&all, (uint64_t)end, GROUP_FINISHED_BYTES_MAX - s->finished_bytes);
    struct slice finished =
        bytes != NULL ? arena_slice(&s->pass->arena, buf_slice(bytes)) : slice_of("", 0);
    s->finished_bytes += finished.n;
    buf_unref(bytes);
    offset_set_close(&all);
    return finished;
}

static void plan_start_offset(struct group_store *s, struct desk *d, struct destination to,
                              const struct held_offset *h)
{
    int64_t offset = clamp(s, to, h);
    bool is_standby = cluster_standby_of(d->coordinator->opts.cluster, to.topic) != NULL;
    int64_t stored_offset = is_standby ? to.share.source_offset : h->stored_offset;
    struct slice finished = offset != BARRIER_DELETED ? safe_finished(s, to, h) : slice_of("", 0);
    struct slice source = to.share.source_finished;
    bool has_finished =
        is_standby ? finished.n == source.n && (source.n == 0 || slice_equal(finished, source))
                   : crc32c(0, finished.at, finished.n) == h->stored_finished_crc;
    if (offset < 0 || (to.share.exists && offset == stored_offset && has_finished)) return;
    s->share.items[s->share.n++] =
        (struct share_offsets_item){ arena_slice(&s->pass->arena, slice_of_text(to.topic->name)),
                                     h->key.partition, offset, KAFKA_NONE, finished };
}

static bool is_current(const struct ledger_offset *stored, const struct offset_commit_value *v)
{
    return stored != NULL && stored->offset == v->offset && stored->is_copy == v->is_copy &&
           stored->leader_epoch == v->leader_epoch && slice_equal(stored->metadata, v->metadata) &&
           stored->is_provisional == v->is_provisional &&
           stored->source_offset == v->source_offset &&
           !log_cuts_may_follow(stored, v->partition_term);
}

static void plan_offset(struct group_store *s, struct desk *d, struct destination to,
                        const struct held_offset *h, struct offset_batch *batch)
{
    const struct coordinator_opts *opts = &d->coordinator->opts;
    struct slice id = s->group->id, topic = slice_of_text(to.topic->name);
    struct offset_commit_value v =
        offset_copy(opts, h->key, clamp(s, to, h), barrier_metadata(&h->barrier.safe));
    /* A write would discard the offset of a local transaction. */
    if (v.offset < 0 || ledger_is_pending(ledger_group(d->ledger, id), topic, h->key.partition)) {
        s->safe_ms = BARRIER_NEVER;
        s->group->is_dirty = true;
        return;
    }
    /* No mirror fills a promoted log again after it has lost its end, so its cuts go on applying. */
    if (to.stored != NULL && to.topic->mirror != NULL &&
        to.topic->mirror->phase == MIRROR_PHASE_ENDED &&
        log_cuts_may_follow(to.stored, v.partition_term))
        v.partition_term = to.stored->partition_term;
    standby_keep_commit(group_mirror_goal(s->pass->mirror), d, id, to.stored, &v);
    if (!is_current(to.stored, &v)) offset_batch_add(batch, id, topic, h->key.partition, v);
}

static void write_changes(struct group_store *s, struct desk *d)
{
    struct mirrored_group *g = s->group;
    enum mirror_mark mark = desk_mark(d, s->pass->mirror->since_version, g->id);
    struct offset_batch batch = { .n = 0 };
    struct held_offset *h, *next;
    ASSERT(!is_settled(mark));
    bool needs_mark = !is_being_copied(mark) && g->offsets != NULL;
    if (needs_mark) mark = MIRROR_MARK_COPYING;
    /* The first copy after a resumption ends the divergence. */
    needs_mark |= mark == MIRROR_MARK_COPYING && g->usage.is_observed &&
                  desk_mark_value(d, s->pass->mirror->since_version, g->id).has_diverged;
    s->share.items = arena_array(&s->pass->arena, HASH_COUNT(g->offsets), sizeof *s->share.items);
    g->clamped_offsets = 0;
    HASH_ITER(hh, g->offsets, h, next)
    {
        struct destination to = destination_of(s, d, h);
        if (cluster_topic_by_id(d->coordinator->opts.cluster, h->key.topic_id) == NULL)
            g->observed_ms = g->current_ms = BARRIER_NEVER; /* it may be copied again */
        if (to.topic == NULL ||
            (h->barrier.safe.offset == BARRIER_DELETED && to.stored == NULL && !to.share.exists))
            held_offsets_remove(&g->offsets, h);
        else if (g->is_share)
            plan_start_offset(s, d, to, h);
        else
            plan_offset(s, d, to, h, &batch);
        if (batch.n == OFFSET_BATCH_MAX) write_marked(s, d, mark, &batch);
    }
    if (batch.n > 0 || s->share.n > 0 || needs_mark) write_marked(s, d, mark, &batch);
    s->next_step = s->share.n > 0 ? reset_share_group : finish;
}

static void begin(struct group_store *s, struct desk *d)
{
    struct mirrored_group *g = s->group;
    if (coordinator_writes_concern(&d->shard, g->id)) return;
    if (s->pass->takeover != MIRROR_MARK_NONE && !prepare_takeover(s, d)) return;
    g->is_dirty = false;
    s->safe_ms = held_offsets_safe_ms(g->offsets, g->observed_ms);
    s->next_step = write_changes;
    if (!g->is_share && g->offsets != NULL && share_group_has_id(d, g->id))
        fail(s, KAFKA_GROUP_ID_NOT_FOUND);
}

/* ---- passes ---- */

static void on_ends(struct log_ranges *ends)
{
    struct store_pass *p = CONTAINER_OF(ends, struct store_pass, ends);
    p->unfinished = p->groups_n + 1;
    for (size_t i = 0; i < p->groups_n; i++) {
        p->groups[i].next_step = begin;
        run_steps(&p->groups[i]);
    }
    pass_release(p);
}

static struct store_pass *pass_new(struct group_mirror *m, enum mirror_mark takeover)
{
    struct store_pass *p = malloc(sizeof *p);
    ASSERT(p != NULL);
    *p = (struct store_pass){ .mirror = m, .takeover = takeover };
    p->ends = (struct log_ranges){ mirror_opts(m)->channel, mirror_opts(m)->cluster, &p->arena,
                                   END_CALL_MS, .cb = on_ends };
    arena_init(&p->arena, SIZE_MAX); /* in proportion to the groups' offsets */
    m->references++;
    return p;
}

void mirrored_groups_store(struct group_mirror *m)
{
    for (struct mirrored_group *g = m->groups; g != NULL;) {
        struct store_pass *p = pass_new(m, MIRROR_MARK_NONE);
        for (; g != NULL && p->groups_n < GROUPS_PER_PASS; g = g->hh.next) {
            struct desk *d =
                g->is_dirty && !g->is_storing ? group_mirror_copy_desk(m, g->id) : NULL;
            if (d != NULL) pass_add(p, d, g);
        }
        if (p->ends.waiting == 0) on_ends(&p->ends);
    }
}

void mirror_job_take_over(const struct mirror_job *j)
{
    const struct job_item *item = &j->items.at[0];
    struct group_mirror *m = j->mirror;
    struct mirrored_group *g = item->group;
    struct desk *d = group_mirror_copy_desk(m, g->id);
    if (d == NULL || !item->has_offsets || item->outcome != MIRROR_GROUP_STATE_COPYING ||
        g->ticket != j->ticket || g->is_storing || group_mirror_goal(m)->is_standby)
        return;
    enum mirror_mark mark = j->is_share ? MIRROR_MARK_TAKEN_OVER : j->takeover;
    if (!j->is_found && item->offsets.n == 0 &&
        desk_mark(d, m->since_version, g->id) == MIRROR_MARK_NONE)
        mark = MIRROR_MARK_LOCAL;
    struct store_pass *p = pass_new(m, mark);
    pass_add(p, d, g);
    if (p->ends.waiting == 0) on_ends(&p->ends);
}
