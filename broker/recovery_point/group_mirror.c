/* Decides which groups a coordinator copies, from the mirror's goal and each group's mark
 * (proto/schema/coordinator/mirror_mark.schema).
 *
 * - A mark outlives the deletion or expiry of its group, which must not restart the copying. It
 *   is erased with the mirror, or when neither cluster has the group.
 * - The offsets of a group with the mark `copying` expire only after the promotion, once
 *   ABSENT_LISTINGS complete listings in a row have lacked the group.
 * - The mark `local` means that local clients used the id first, or that the source has no such
 *   group. A reverse mirror treats an existing group as local only while it has members, and
 *   leaves it to a client's request to write that mark. Members from before a crash expire with
 *   their sessions, and the copying then begins.
 * - `mirror resume --group` stores a pattern with its metadata version, and each mark stores the
 *   last such version that it has seen. The coordinator turns an older mark into `copying`,
 *   unless the group has local members or the source lacks it. */
#include "broker/recovery_point/group_mirror_impl.h"

#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/metadata/auto_create.h"
#include "broker/mirror/mirror_source.h"
#include "broker/recovery_point/offset_batch.h"
#include "common/base/assert.h"
#include "proto/mirror_selection.h"

enum {
    TICK_MS = 1000,
    CLIENT_WAITS_MS = 15000, /* after its last request */
    MARKS_ERASED_PER_TICK = 1000,
    RENEWALS_PER_RETENTION = 8,
};

/* ---- groups ---- */

struct mirrored_group *mirrored_group_find(const struct group_mirror *m, struct slice id)
{
    struct mirrored_group *g;
    HASH_FIND(hh, m->groups, id.at, id.n, g);
    return g;
}

struct mirrored_group *mirrored_group_get(struct group_mirror *m, struct slice id)
{
    struct mirrored_group *g = mirrored_group_find(m, id);
    if (g != NULL || HASH_COUNT(m->groups) >= MIRRORED_GROUPS_MAX) return g;
    g = calloc(1, sizeof *g + id.n);
    ASSERT(g != NULL);
    if (id.n > 0) memcpy(g + 1, id.at, id.n);
    g->id = slice_of(g + 1, id.n);
    g->source_members = -1;
    g->listed_ms = g->observed_ms = g->current_ms = BARRIER_NEVER;
    HASH_ADD_KEYPTR(hh, m->groups, g->id.at, g->id.n, g);
    return g;
}

void mirrored_group_set_state(struct mirrored_group *g, enum mirror_group_state state,
                              const char *detail)
{
    g->state = state;
    free(g->detail);
    g->detail = detail != NULL ? strdup(detail) : NULL;
}

/* The next job starts again from the stored offsets. */
static void forget_offsets(struct group_mirrors *all, struct mirrored_group *g)
{
    held_offsets_clear(&g->offsets);
    g->usage = (struct source_usage){ 0 };
    g->observed_ms = g->current_ms = BARRIER_NEVER;
    g->ticket = ++all->tickets;
}

static void mirrored_group_free(struct group_mirror *m, struct mirrored_group *g)
{
    ASSERT(g->jobs == 0 && !g->is_storing);
    HASH_DEL(m->groups, g);
    held_offsets_clear(&g->offsets);
    free(g->detail);
    free(g);
}

/* Clients can ask for any id, so what only they have named must not stay. */
static void forget_unused_groups(struct group_mirror *m)
{
    uint64_t now_ms = env_now_ms(mirror_opts(m)->env);
    struct mirrored_group *g, *next;
    HASH_ITER(hh, m->groups, g, next)
    {
        const struct desk *d = mirror_desk(m, g->id);
        if (g->jobs > 0 || g->is_storing || now_ms < g->client_waits_until_ms) continue;
        if (d == NULL ||
            (!is_listed(g) && desk_mark(d, m->since_version, g->id) == MIRROR_MARK_NONE))
            mirrored_group_free(m, g);
    }
}

/* ---- mirrors ---- */

const struct stored_mirror *mirror_of_version(const struct cluster *c, uint64_t since_version)
{
    const struct stored_mirror_array *mirrors = cluster_mirrors(c);
    for (uint32_t i = 0; i < mirrors->n; i++)
        if (mirrors->at[i].since_version == since_version) return &mirrors->at[i];
    return NULL;
}

const struct stored_mirror *group_mirror_goal(const struct group_mirror *m)
{
    return m->is_closed ? NULL : mirror_of_version(mirror_opts(m)->cluster, m->since_version);
}

struct group_mirror *group_mirror_find(const struct group_mirrors *all, uint64_t since_version)
{
    struct group_mirror *m;
    HASH_FIND(hh, all->open, &since_version, sizeof since_version, m);
    return m;
}

static unsigned hash_selection(const struct mirror_selection *selection)
{
    struct writer w;
    unsigned hash;
    writer_init(&w, NULL);
    mirror_selection_encode(&w, 0, selection);
    struct buf *encoded = writer_finish_buf(&w);
    HASH_VALUE(encoded->bytes, encoded->size_bytes, hash);
    buf_unref(encoded);
    return hash;
}

static void mirror_open(struct group_mirrors *all, const struct stored_mirror *goal)
{
    const struct coordinator_opts *opts = &all->coordinator->opts;
    struct group_mirror *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    *m = (struct group_mirror){ .all = all,
                                .since_version = goal->since_version,
                                .source_version = goal->source_version,
                                .client = mirror_source_connect(opts->env, opts->account, goal),
                                .selection_hash = hash_selection(&goal->selection),
                                .references = 1,
                                .covered_ms = -1,
                                .covered_start_ms = -1 };
    if (m->client == NULL)
        err_set(&m->last_error, "the broker has not received the source's credentials");
    list_init(&m->periodic.waiting);
    list_init(&m->urgent.waiting);
    HASH_ADD(hh, all->open, since_version, sizeof m->since_version, m);
    all->alive++;
}

static void on_all_closed(struct env_deferred *d)
{
    struct group_mirrors *all = CONTAINER_OF(d, struct group_mirrors, closed);
    all->on_closed(all->on_closed_arg);
}

static void report_if_closed(struct group_mirrors *all)
{
    if (all->alive == 0 && all->on_closed != NULL)
        env_defer(all->coordinator->opts.env, &all->closed, on_all_closed);
}

void group_mirror_unref(struct group_mirror *m)
{
    struct group_mirrors *all = m->all;
    if (--m->references > 0) return;
    while (m->groups != NULL) mirrored_group_free(m, m->groups);
    free(m);
    all->alive--;
    report_if_closed(all);
}

static void on_client_closed(void *arg)
{
    group_mirror_unref(arg);
}

static void mirror_close(struct group_mirror *m)
{
    m->is_closed = true;
    HASH_DEL(m->all->open, m);
    mirror_jobs_run(m);
    if (m->client != NULL)
        kafka_client_close(m->client, on_client_closed, m);
    else
        group_mirror_unref(m);
}

/* Earlier rounds say nothing of a topic that is copied again. */
static void void_outdated_rounds(struct group_mirror *m)
{
    for (struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        const struct held_offset *h = g->offsets;
        while (h != NULL && cluster_topic_by_id(mirror_opts(m)->cluster, h->key.topic_id) != NULL)
            h = h->hh.next;
        if (h != NULL) g->observed_ms = g->current_ms = BARRIER_NEVER;
    }
}

void group_mirrors_follow_metadata(struct group_mirrors *all)
{
    const struct cluster *cluster = all->coordinator->opts.cluster;
    const struct stored_mirror_array *goals = cluster_mirrors(cluster);
    if (all->metadata_version == cluster_mirrors_version(cluster) || all->on_closed != NULL) return;
    all->metadata_version = cluster_mirrors_version(cluster);
    struct group_mirror *m, *next;
    HASH_ITER(hh, all->open, m, next)
    {
        const struct stored_mirror *goal = group_mirror_goal(m);
        if (goal == NULL || goal->source_version != m->source_version ||
            hash_selection(&goal->selection) != m->selection_hash ||
            goal->are_secrets_withheld != (m->client == NULL))
            mirror_close(m);
        else
            void_outdated_rounds(m);
    }
    for (uint32_t i = 0; i < goals->n; i++)
        if (group_mirror_find(all, goals->at[i].since_version) == NULL)
            mirror_open(all, &goals->at[i]);
}

/* ---- marks ---- */

static void on_written(struct coordinator_write *w, enum kafka_error result)
{
    free(w);
}

void desk_write_unawaited(struct desk *d, const struct stored *records, uint32_t n)
{
    struct coordinator_write *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->cb = on_written;
    coordinator_write_start(d, w, records, n);
}

void desk_write_mark(struct desk *d, uint64_t mirror, struct slice id,
                     const struct mirror_mark_value *value)
{
    struct stored record = { { COORDINATOR_KEY_MIRROR_MARK, .mirror_mark = { id, mirror } },
                             value };
    desk_write_unawaited(d, &record, 1);
}

struct mirror_mark_value group_mirror_mark_value(const struct group_mirror *m, const struct desk *d,
                                                 struct slice id, enum mirror_mark mark)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    const struct mirror_mark_value before = desk_mark_value(d, m->since_version, id);
    struct mirror_mark_value value = { .mark = mark, .switch_version = before.switch_version };
    if (goal != NULL && before.mark == MIRROR_MARK_NONE)
        value.switch_version = goal->switch_version;
    if (goal != NULL && goal->resumed_groups.n > 0)
        value.resume_version = goal->resumed_groups.at[goal->resumed_groups.n - 1].version;
    /* An earlier coordinator may have had newer metadata. */
    if (before.resume_version > value.resume_version) value.resume_version = before.resume_version;
    if (mark > MIRROR_MARK_COPYING) source_usage_save(m, d, id, &value);
    return value;
}

void group_mirror_write_mark(const struct group_mirror *m, struct desk *d, struct slice id,
                             enum mirror_mark mark)
{
    struct mirror_mark_value value = group_mirror_mark_value(m, d, id, mark);
    desk_write_mark(d, m->since_version, id, &value);
}

static bool is_deleted(const struct cluster *c, uint64_t mirror)
{
    return mirror <= cluster_version(c) && mirror_of_version(c, mirror) == NULL;
}

static void erase_marks_of_deleted_mirrors(const struct group_mirrors *all, struct desk *d)
{
    size_t erased = 0;
    if (coordinator_writes_in_doubt(&d->shard)) return;
    for (uint64_t mirror = 0;
         (mirror = mirror_marks_next_mirror(ledger_marks(d->ledger), mirror)) != 0;) {
        if (!is_deleted(d->coordinator->opts.cluster, mirror)) continue;
        for (const struct marked_group *x = NULL;
             erased < MARKS_ERASED_PER_TICK &&
             (x = mirror_marks_next(ledger_marks(d->ledger), mirror, x)) != NULL;
             erased++)
            if (x->value.mark == MIRROR_MARK_COPYING || x->value.mark == MIRROR_MARK_PROVISIONAL)
                standby_apply_switch(all, d, mirror, x->id);
            else
                desk_write_mark(d, mirror, x->id, NULL);
    }
}

/* ---- decisions ---- */

bool group_mirror_is_released(const struct stored_mirror *goal, struct slice id)
{
    return goal->are_groups_released || !cluster_mirror_follows_group(goal, id);
}

/* Offsets in the topics of another mirror are that mirror's copies, or have its mark. */
static bool has_local_offsets(const struct cluster *c, const struct stored_mirror *goal,
                              const struct ledger_group *g)
{
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        const struct cluster_topic *known = cluster_topic_by_name(c, t->name);
        if (known == NULL ||
            (known->mirror != NULL && !slice_equal(known->mirror->mirror, goal->name)))
            continue;
        for (uint32_t i = 0; i < t->offsets_n; i++)
            if (uuid_is_zero(t->offsets[i].topic_id) ||
                uuid_equal(t->offsets[i].topic_id, known->topic_id))
                return true;
    }
    return false;
}

static bool is_copied_by_any(const struct ledger *l, struct slice id)
{
    for (uint64_t mirror = 0; (mirror = mirror_marks_next_mirror(ledger_marks(l), mirror)) != 0;)
        if (mirror_marks_get(ledger_marks(l), mirror, id) == MIRROR_MARK_COPYING) return true;
    return false;
}

bool group_has_local_members(const struct desk *d, struct slice id)
{
    const struct consumer_group *live = consumer_group_look(d, id);
    return (live != NULL && consumer_group_members(live) > 0) || share_group_size(d, id) > 0;
}

bool group_mirror_finds_local(const struct desk *d, const struct stored_mirror *goal,
                              struct slice id)
{
    const struct ledger_group *stored = ledger_group(d->ledger, id);
    if (desk_mark(d, goal->since_version, id) != MIRROR_MARK_NONE) return false;
    if (goal->is_standby && goal->phase < MIRROR_PHASE_ENDING) return false;
    if (group_has_local_members(d, id)) return true;
    /* On the way back the groups exist already, with the offsets at which they left. */
    if (goal->is_reverse || stored == NULL) return false;
    if (share_group_has_id(d, id)) return !is_copied_by_any(d->ledger, id);
    return stored->pending != NULL || has_local_offsets(d->coordinator->opts.cluster, goal, stored);
}

static bool is_mirrored(const struct desk *d, const struct stored_mirror *goal, struct slice id)
{
    enum mirror_mark mark = desk_mark(d, goal->since_version, id);
    bool is_deleted_here = mark == MIRROR_MARK_BY_PARTITION && ledger_group(d->ledger, id) == NULL;
    return !is_settled(mark) && !is_deleted_here && !group_mirror_is_released(goal, id) &&
           !group_mirror_finds_local(d, goal, id);
}

/* Whether the operator has asked to copy the group again since it got its mark. */
static bool is_resumed(const struct desk *d, const struct stored_mirror *goal, struct slice id)
{
    const struct mirror_group_resumption_array *all = &goal->resumed_groups;
    const struct mirror_mark_value value = desk_mark_value(d, goal->since_version, id);
    if (!is_settled(value.mark) && value.mark != MIRROR_MARK_BY_PARTITION) return false;
    for (uint32_t i = all->n; i > 0 && all->at[i - 1].version > value.resume_version; i--)
        if (mirror_pattern_matches(all->at[i - 1].pattern, id)) return true;
    return false;
}

/* A group keeps its offsets if it is in use here, or if the source has none to replace them with.
 * Writing its old mark again declines the resumption for good. Returns whether it is copied again. */
static bool resume_group(struct group_mirror *m, struct desk *d, struct slice id)
{
    struct mirrored_group *g = mirrored_group_find(m, id);
    const struct ledger_group *stored = ledger_group(d->ledger, id);
    bool is_accepted = is_listed(g) && g->absent_listings == 0 && !group_has_local_members(d, id) &&
                       (stored == NULL || stored->pending == NULL) &&
                       !group_mirror_is_released(group_mirror_goal(m), id);
    enum mirror_mark mark = is_accepted ? MIRROR_MARK_COPYING : desk_mark(d, m->since_version, id);
    struct mirror_mark_value value = group_mirror_mark_value(m, d, id, mark);
    /* The local offsets stay until the source's are stored, and the source may be lost by now. */
    value.has_diverged |= is_accepted;
    desk_write_mark(d, m->since_version, id, &value);
    if (!is_accepted) return false;
    forget_offsets(m->all, g);
    m->next_round_ms = 0;
    return true;
}

/* No consumer can keep these offsets alive before the switch, however long the source has been
 * lost. They are written again, so that nearly all of their retention is left by then. */
static void renew_copies(struct desk *d, struct slice id)
{
    const struct coordinator_opts *opts = &d->coordinator->opts;
    const struct ledger_group *g = ledger_group(d->ledger, id);
    int64_t due_ms =
        env_wall_ms(opts->env) - (coordinator_offsets_retention(opts).ms / RENEWALS_PER_RETENTION);
    struct offset_batch batch;
    if (g == NULL || g->pending != NULL || coordinator_writes_concern(&d->shard, id)) return;
    batch.n = 0;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        for (uint32_t i = 0; i < t->offsets_n && batch.n < OFFSET_BATCH_MAX; i++) {
            const struct ledger_offset *o = &t->offsets[i];
            if ((!o->is_copy && !o->is_provisional) || o->commit_ms > due_ms) continue;
            struct offset_commit_value v =
                offset_copy(opts, (struct offset_key){ o->topic_id, o->partition }, o->offset,
                            o->metadata);
            v.leader_epoch = o->leader_epoch;
            v.partition_term = o->partition_term;
            v.is_copy = o->is_copy;
            v.is_provisional = o->is_provisional;
            v.source_offset = o->source_offset;
            offset_batch_add(&batch, id, t->name, o->partition, v);
        }
    }
    if (batch.n > 0) desk_write_unawaited(d, batch.records, batch.n);
}

/* A resumption comes first, because any new mark would decline it. */
static void tick_marks(struct group_mirror *m, struct desk *d)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    if (coordinator_writes_in_doubt(&d->shard)) return;
    for (const struct marked_group *x = NULL;
         (x = mirror_marks_next(ledger_marks(d->ledger), m->since_version, x)) != NULL;) {
        struct mirrored_group *g = mirrored_group_get(m, x->id);
        if (g == NULL || coordinator_writes_concern(&d->shard, x->id)) continue;
        if (is_resumed(d, goal, x->id)) {
            if (!goal->is_paused && mirror_round_has_covered(m, d)) resume_group(m, d, x->id);
        } else if (g->absent_listings == ABSENT_LISTINGS && g->jobs == 0 && !g->is_storing &&
                   ledger_group(d->ledger, g->id) == NULL && !share_group_has_id(d, g->id)) {
            held_offsets_clear(&g->offsets);
            desk_write_mark(d, m->since_version, g->id, NULL); /* neither cluster has it */
        } else if (source_usage_is_unsaved(m, d, x)) {
            group_mirror_write_mark(m, d, x->id, x->value.mark);
        } else if (goal->is_standby && !g->is_storing &&
                   (goal->switch_version != 0 || goal->forced_groups.n > 0)) {
            if (standby_apply_switch(m->all, d, m->since_version, g->id))
                standby_settle_commits(d, g->id);
        }
        if (!g->is_storing && desk_mark(d, m->since_version, g->id) == MIRROR_MARK_COPYING &&
            group_mirror_retains(m->all, d, g->id))
            renew_copies(d, g->id);
    }
}

struct desk *group_mirror_copy_desk(const struct group_mirror *m, struct slice id)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    struct desk *d = goal != NULL ? mirror_desk(m, id) : NULL;
    return d != NULL && is_mirrored(d, goal, id) && !is_resumed(d, goal, id) ? d : NULL;
}

/* ---- requests ---- */

/* Only a client's request starts an attempt. Otherwise a client that gave up could end the copying
 * hours later, when the group is empty at the source for a moment. */
static void request_takeover(struct group_mirror *m, struct slice id, enum group_entrance entrance)
{
    uint64_t now_ms = env_now_ms(mirror_opts(m)->env);
    struct mirrored_group *g = mirrored_group_get(m, id);
    if (g == NULL) return;
    g->client_waits_until_ms = now_ms + CLIENT_WAITS_MS;
    if (now_ms < g->next_takeover_ms) return;
    g->next_takeover_ms = UINT64_MAX;
    struct mirror_job *j = mirror_job_queue(m, JOB_TAKEOVER, g);
    /* Consumers that do not join a group move one by one, each with its own partitions. */
    j->takeover = entrance == ENTRANCE_JOIN ? MIRROR_MARK_TAKEN_OVER : MIRROR_MARK_BY_PARTITION;
    mirror_jobs_run(m);
}

/* The mark precedes the client's records in the log, so even a later coordinator with older metadata
 * copies nothing over them. */
static bool admits(struct group_mirror *m, struct desk *d, struct slice id,
                   enum group_entrance entrance)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    enum mirror_mark mark = desk_mark(d, m->since_version, id);
    if (is_resumed(d, goal, id) && resume_group(m, d, id)) return false;
    if (is_settled(mark)) return true;
    if (goal->is_standby && is_mirrored(d, goal, id)) {
        standby_admit(m, d, id);
        return true;
    }
    if (is_mirrored(d, goal, id)) {
        if (mark == MIRROR_MARK_BY_PARTITION && entrance == ENTRANCE_COMMIT) return true;
        request_takeover(m, id, entrance);
        return false;
    }
    if (mark != MIRROR_MARK_NONE)
        group_mirror_write_mark(m, d, id, MIRROR_MARK_TAKEN_OVER);
    else if (mirror_selects_group(&goal->selection, id))
        group_mirror_write_mark(m, d, id, MIRROR_MARK_LOCAL);
    return true;
}

enum kafka_error group_mirror_admit(struct group_mirrors *all, struct desk *d,
                                    struct slice group_id, enum group_entrance entrance)
{
    bool is_admitted = true;
    group_mirrors_follow_metadata(all);
    for (uint64_t mirror = 0;
         (mirror = mirror_marks_next_mirror(ledger_marks(d->ledger), mirror)) != 0;)
        if (!standby_apply_switch(all, d, mirror, group_id))
            return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    for (struct group_mirror *m = all->open; m != NULL; m = m->hh.next)
        is_admitted &= admits(m, d, group_id, entrance);
    return is_admitted ? KAFKA_NONE : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

bool group_mirror_retains(const struct group_mirrors *all, const struct desk *d,
                          struct slice group_id)
{
    const struct cluster *cluster = d->coordinator->opts.cluster;
    for (uint64_t mirror = 0;
         (mirror = mirror_marks_next_mirror(ledger_marks(d->ledger), mirror)) != 0;) {
        const struct stored_mirror *goal = mirror_of_version(cluster, mirror);
        enum mirror_mark mark = desk_mark(d, mirror, group_id);
        if (!is_being_copied(mark) || is_deleted(cluster, mirror) ||
            (goal != NULL && group_mirror_is_released(goal, group_id)))
            continue;
        /* The source may have lost the group together with its topics. */
        if (mark == MIRROR_MARK_COPYING && goal != NULL && goal->phase < MIRROR_PHASE_ENDING)
            return true;
        const struct group_mirror *m = group_mirror_find(all, mirror);
        const struct mirrored_group *g = m != NULL ? mirrored_group_find(m, group_id) : NULL;
        if (g == NULL || g->absent_listings < ABSENT_LISTINGS) return true;
    }
    return false;
}

static void open_barrier(struct group_mirror *m, int64_t copied_until_ms)
{
    for (struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next)
        g->is_dirty |= held_offsets_open(g->offsets, copied_until_ms);
}

void group_mirrors_note_copied(struct group_mirrors *all, const struct mirror_report_copied *copied)
{
    group_mirrors_follow_metadata(all);
    struct group_mirror *m = group_mirror_find(all, copied->mirror);
    if (m == NULL) return;
    open_barrier(m, copied->until_ms);
    mirrored_groups_store(m);
}

/* ---- life ---- */

static void tick_mirror(struct group_mirror *m)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    struct coordinator *c = m->all->coordinator;
    forget_unused_groups(m);
    for (struct desk *d = NULL; (d = coordinator_next_desk(c, d)) != NULL;) tick_marks(m, d);
    /* A promotion has copied all records. */
    if (goal->phase >= MIRROR_PHASE_ENDING && !goal->are_groups_released)
        open_barrier(m, INT64_MAX);
    mirrored_groups_store(m);
    /* The promotion waits for a round that begins after its confirmation. */
    if (goal->phase == MIRROR_PHASE_PROMOTING && !m->was_promoting) m->next_round_ms = 0;
    m->was_promoting = goal->phase == MIRROR_PHASE_PROMOTING;
    if (goal->is_paused || m->client == NULL) return;
    /* No client may have needed a coordinator so far. */
    if (coordinator_topic_metadata(&c->topic) == NULL && !goal->are_groups_released)
        auto_create_topic(c->opts.auto_create, slice_of_text(CONSUMER_OFFSETS_TOPIC), NULL);
    if (m->round_tasks == 0 && env_now_ms(c->opts.env) >= m->next_round_ms &&
        coordinator_next_desk(c, NULL) != NULL)
        mirror_round_start(m);
}

static void on_tick(struct env_timer *t)
{
    struct group_mirrors *all = CONTAINER_OF(t, struct group_mirrors, tick);
    group_mirrors_follow_metadata(all);
    for (struct desk *d = NULL; (d = coordinator_next_desk(all->coordinator, d)) != NULL;)
        erase_marks_of_deleted_mirrors(all, d);
    for (struct group_mirror *m = all->open; m != NULL; m = m->hh.next) tick_mirror(m);
    env_timer_start(all->coordinator->opts.env, &all->tick, TICK_MS, on_tick);
}

struct group_mirrors *group_mirrors_new(struct coordinator *c)
{
    struct group_mirrors *all = calloc(1, sizeof *all);
    ASSERT(all != NULL);
    all->coordinator = c;
    all->metadata_version = UINT64_MAX;
    env_timer_start(c->opts.env, &all->tick, TICK_MS, on_tick);
    return all;
}

void group_mirrors_forget(struct group_mirrors *all, const struct desk *d)
{
    for (struct group_mirror *m = all->open; m != NULL; m = m->hh.next) {
        const struct cluster_topic *t = coordinator_topic_metadata(&all->coordinator->topic);
        for (struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next)
            if (t == NULL ||
                coordinator_partition(g->id, (int32_t)t->partitions_n) == d->shard.number)
                forget_offsets(all, g);
    }
}

void group_mirrors_close(struct group_mirrors *all, void (*on_closed)(void *arg), void *arg)
{
    env_timer_stop(all->coordinator->opts.env, &all->tick);
    while (all->open != NULL) mirror_close(all->open);
    all->on_closed = on_closed;
    all->on_closed_arg = arg;
    report_if_closed(all);
}

void group_mirrors_free(struct group_mirrors *all)
{
    ASSERT(all == NULL || all->alive == 0);
    free(all);
}
