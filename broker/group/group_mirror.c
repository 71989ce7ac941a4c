#include "broker/group/group_mirror_impl.h"

#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/group/share_group.h"
#include "broker/metadata/auto_create.h"
#include "broker/mirror/mirror_source.h"
#include "common/base/assert.h"
#include "proto/mirror_selection.h"

enum {
    TICK_MS = 1000,
    CLIENT_WAITS_MS = 15000, /* after its last request */
    MARKS_ERASED_PER_TICK = 1000,
};

static void on_tick(struct env_timer *t);

/* ---- groups ---- */

static struct mirrored_group *find(const struct group_mirror *m, struct slice id)
{
    struct mirrored_group *g;
    HASH_FIND(hh, m->groups, id.at, id.n, g);
    return g;
}

struct mirrored_group *mirrored_group_get(struct group_mirror *m, struct slice id)
{
    struct mirrored_group *g = find(m, id);
    if (g != NULL || HASH_COUNT(m->groups) >= MIRRORED_GROUPS_MAX) return g;
    g = calloc(1, sizeof *g + id.n);
    ASSERT(g != NULL);
    if (id.n > 0) memcpy(g + 1, id.at, id.n);
    g->id = slice_of(g + 1, id.n);
    g->source_members = -1;
    HASH_ADD_KEYPTR(hh, m->groups, g->id.at, g->id.n, g);
    return g;
}

void mirrored_group_free(struct group_mirror *m, struct mirrored_group *g)
{
    ASSERT(g->jobs == 0);
    HASH_DEL(m->groups, g);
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
        struct desk *d = NULL;
        if (g->jobs > 0 || now_ms < g->client_waits_until_ms) continue;
        if (coordinator_desk(m->all->coordinator, g->id, &d) != KAFKA_NONE ||
            (!g->is_listed && desk_mark(d, m->since_version, g->id) == MIRROR_MARK_NONE))
            mirrored_group_free(m, g);
    }
}

/* ---- mirrors ---- */

static const struct stored_mirror *goal_of(const struct cluster *c, uint64_t since_version)
{
    const struct stored_mirror_array *mirrors = cluster_mirrors(c);
    for (uint32_t i = 0; i < mirrors->n; i++)
        if (mirrors->at[i].since_version == since_version) return &mirrors->at[i];
    return NULL;
}

const struct stored_mirror *group_mirror_goal(const struct group_mirror *m)
{
    return m->is_closed ? NULL : goal_of(mirror_opts(m)->cluster, m->since_version);
}

static struct group_mirror *mirror_of(const struct group_mirrors *all, uint64_t since_version)
{
    LIST_FOR_EACH(node, &all->open)
    {
        struct group_mirror *m = LIST_ENTRY(node, struct group_mirror, node);
        if (m->since_version == since_version) return m;
    }
    return NULL;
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
                                .references = 1,
                                .covered_ms = -1 };
    if (m->client == NULL)
        err_set(&m->last_error, "the broker has not received the source's credentials");
    list_init(&m->periodic.waiting);
    list_init(&m->urgent.waiting);
    list_init(&m->node);
    list_push_back(&all->open, &m->node);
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
    ARRAY_FREE(&m->round_desks);
    ARRAY_FREE(&m->covered_desks);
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
    list_remove(&m->node);
    mirror_jobs_run(m);
    if (m->client != NULL)
        kafka_client_close(m->client, on_client_closed, m);
    else
        group_mirror_unref(m);
}

/* Afterwards every mirror in the metadata is open, and no other. */
static void follow_metadata(struct group_mirrors *all)
{
    const struct cluster *cluster = all->coordinator->opts.cluster;
    const struct stored_mirror_array *goals = cluster_mirrors(cluster);
    if (all->metadata_version == cluster_mirrors_version(cluster) || all->on_closed != NULL) return;
    all->metadata_version = cluster_mirrors_version(cluster);
    LIST_FOR_EACH_SAFE(node, &all->open)
    {
        struct group_mirror *m = LIST_ENTRY(node, struct group_mirror, node);
        const struct stored_mirror *goal = group_mirror_goal(m);
        if (goal == NULL || goal->source_version != m->source_version ||
            goal->are_secrets_withheld != (m->client == NULL))
            mirror_close(m);
    }
    for (uint32_t i = 0; i < goals->n; i++)
        if (mirror_of(all, goals->at[i].since_version) == NULL) mirror_open(all, &goals->at[i]);
}

/* ---- marks ---- */

static void on_mark_written(struct coordinator_write *w, enum kafka_error result)
{
    free(w);
}

void group_mirror_write_mark(struct desk *d, uint64_t mirror, struct slice id,
                             enum mirror_mark mark)
{
    struct mirror_mark_value value = { .mark = mark };
    struct stored record = { { COORDINATOR_KEY_MIRROR_MARK, .mirror_mark = { id, mirror } },
                             mark != MIRROR_MARK_NONE ? &value : NULL };
    struct coordinator_write *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->cb = on_mark_written;
    coordinator_write_start(d, w, &record, 1);
}

static bool is_deleted(const struct cluster *c, uint64_t mirror)
{
    return mirror <= cluster_version(c) && goal_of(c, mirror) == NULL;
}

static void erase_marks_of_deleted_mirrors(struct desk *d)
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
            group_mirror_write_mark(d, mirror, x->id, MIRROR_MARK_NONE);
    }
}

/* ---- decisions ---- */

/* The mirror copies nothing into the group, and no client waits for the source. */
static bool is_released(const struct stored_mirror *goal, struct slice id)
{
    return goal->are_groups_released || !mirror_selects_group(&goal->selection, id) ||
           mirror_patterns_match(&goal->forced_groups, id);
}

static bool is_settled(enum mirror_mark mark)
{
    return mark == MIRROR_MARK_TAKEN_OVER || mark == MIRROR_MARK_LOCAL;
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

bool group_mirror_finds_local(const struct desk *d, const struct stored_mirror *goal,
                              struct slice id)
{
    const struct consumer_group *live = consumer_group_look(d, id);
    const struct ledger_group *stored = ledger_group(d->ledger, id);
    if (desk_mark(d, goal->since_version, id) != MIRROR_MARK_NONE) return false;
    if ((live != NULL && consumer_group_members(live) > 0) || share_group_size(d, id) > 0)
        return true;
    /* On the way back the groups exist already, with the offsets at which they left. */
    if (goal->is_reverse || stored == NULL) return false;
    if (share_group_has_id(d, id)) return !is_copied_by_any(d->ledger, id);
    return stored->pending != NULL || has_local_offsets(d->coordinator->opts.cluster, goal, stored);
}

static bool is_mirrored(const struct desk *d, const struct stored_mirror *goal, struct slice id)
{
    return !is_settled(desk_mark(d, goal->since_version, id)) && !is_released(goal, id) &&
           !group_mirror_finds_local(d, goal, id);
}

struct desk *group_mirror_copy_desk(const struct group_mirror *m, struct slice id)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    struct desk *d = NULL;
    if (goal == NULL || coordinator_desk(m->all->coordinator, id, &d) != KAFKA_NONE) return NULL;
    return is_mirrored(d, goal, id) ? d : NULL;
}

/* ---- requests ---- */

/* Only a client's request starts an attempt. Otherwise a client that gave up could end the copying
 * hours later, when the group is empty at the source for a moment. */
static void request_takeover(struct group_mirror *m, struct slice id)
{
    uint64_t now_ms = env_now_ms(mirror_opts(m)->env);
    struct mirrored_group *g = mirrored_group_get(m, id);
    if (g == NULL) return;
    g->client_waits_until_ms = now_ms + CLIENT_WAITS_MS;
    if (now_ms < g->next_takeover_ms) return;
    g->wants_takeover = true;
    mirror_jobs_serve(m, g);
}

/* The mark precedes the client's records in the log, so even a later coordinator with older metadata
 * copies nothing over them. */
static bool admits(struct group_mirror *m, struct desk *d, struct slice id)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    enum mirror_mark mark = desk_mark(d, m->since_version, id);
    if (is_settled(mark)) return true;
    if (is_mirrored(d, goal, id)) {
        request_takeover(m, id);
        return false;
    }
    if (mark == MIRROR_MARK_COPYING)
        group_mirror_write_mark(d, m->since_version, id, MIRROR_MARK_TAKEN_OVER);
    else if (mirror_selects_group(&goal->selection, id))
        group_mirror_write_mark(d, m->since_version, id, MIRROR_MARK_LOCAL);
    return true;
}

/* An earlier coordinator has copied the group for a mirror that this broker has not heard of yet. */
static bool is_copied_by_unknown_mirror(const struct desk *d, struct slice id)
{
    uint64_t mirror = cluster_version(d->coordinator->opts.cluster);
    while ((mirror = mirror_marks_next_mirror(ledger_marks(d->ledger), mirror)) != 0)
        if (desk_mark(d, mirror, id) == MIRROR_MARK_COPYING) return true;
    return false;
}

enum kafka_error group_mirror_admit(struct desk *d, struct slice group_id)
{
    struct group_mirrors *all = d->coordinator->mirrors;
    bool is_admitted = !is_copied_by_unknown_mirror(d, group_id);
    follow_metadata(all);
    for (uint64_t mirror = 0;
         (mirror = mirror_marks_next_mirror(ledger_marks(d->ledger), mirror)) != 0;)
        if (is_deleted(d->coordinator->opts.cluster, mirror) &&
            desk_mark(d, mirror, group_id) == MIRROR_MARK_COPYING)
            group_mirror_write_mark(d, mirror, group_id, MIRROR_MARK_NONE);
    LIST_FOR_EACH(node, &all->open)
    {
        is_admitted &= admits(LIST_ENTRY(node, struct group_mirror, node), d, group_id);
    }
    return is_admitted ? KAFKA_NONE : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

static bool is_reachable(const struct group_mirror *m)
{
    return m->client != NULL && (kafka_client_state(m->client) == KAFKA_CLIENT_CONNECTED ||
                                 kafka_client_state(m->client) == KAFKA_CLIENT_CONNECTING);
}

uint64_t group_mirror_refresh(struct desk *d, struct slice group_id)
{
    struct group_mirrors *all = d->coordinator->mirrors;
    uint64_t ticket = 0;
    follow_metadata(all);
    LIST_FOR_EACH(node, &all->open)
    {
        struct group_mirror *m = LIST_ENTRY(node, struct group_mirror, node);
        const struct stored_mirror *goal = group_mirror_goal(m);
        if (goal->is_paused || !is_reachable(m) || !is_mirrored(d, goal, group_id)) continue;
        struct mirrored_group *g = mirrored_group_get(m, group_id);
        if (g == NULL) continue;
        if (ticket == 0) ticket = ++all->tickets;
        g->wanted_ticket = ticket;
        mirror_jobs_serve(m, g);
    }
    return ticket;
}

bool group_mirror_is_refreshed(const struct coordinator *c, struct slice group_id, uint64_t ticket)
{
    LIST_FOR_EACH(node, &c->mirrors->open)
    {
        const struct mirrored_group *g =
            find(LIST_ENTRY(node, struct group_mirror, node), group_id);
        if (g != NULL && g->finished_ticket < ticket && g->finished_ticket < g->wanted_ticket)
            return false;
    }
    return true;
}

bool group_mirror_retains(const struct desk *d, struct slice group_id)
{
    const struct cluster *cluster = d->coordinator->opts.cluster;
    for (uint64_t mirror = 0;
         (mirror = mirror_marks_next_mirror(ledger_marks(d->ledger), mirror)) != 0;) {
        const struct stored_mirror *goal = goal_of(cluster, mirror);
        if (desk_mark(d, mirror, group_id) != MIRROR_MARK_COPYING || is_deleted(cluster, mirror) ||
            (goal != NULL && is_released(goal, group_id)))
            continue;
        const struct group_mirror *m = mirror_of(d->coordinator->mirrors, mirror);
        const struct mirrored_group *g = m != NULL ? find(m, group_id) : NULL;
        if (g == NULL || g->absent_listings < ABSENT_LISTINGS) return true;
    }
    return false;
}

/* ---- reports ---- */

static bool describe(const struct group_mirror *m, const struct desk *d, struct slice id,
                     struct mirror_group_report *out)
{
    enum mirror_mark mark = desk_mark(d, m->since_version, id);
    const struct mirrored_group *g = find(m, id);
    const struct ledger_group *stored = ledger_group(d->ledger, id);
    mirror_group_report_init(out);
    out->group_id = id;
    out->is_share = share_group_has_id(d, id) || (g != NULL && g->is_share);
    out->detail = SLICE_NULL;
    if (mark == MIRROR_MARK_LOCAL) {
        out->state = MIRROR_GROUP_STATE_LOCAL;
        return g != NULL && g->is_listed; /* otherwise the source has no group of that name */
    }
    out->offsets = stored != NULL ? (int32_t)stored->offsets_n : 0;
    if (g != NULL && g->stored_ticket != 0) out->offsets = g->offsets;
    if (mark == MIRROR_MARK_TAKEN_OVER || is_released(group_mirror_goal(m), id)) {
        out->state = MIRROR_GROUP_STATE_TAKEN_OVER;
        return mark != MIRROR_MARK_NONE;
    }
    if (g == NULL) return true;
    bool is_waited_for = env_now_ms(mirror_opts(m)->env) < g->client_waits_until_ms;
    if (is_waited_for || g->state == MIRROR_GROUP_STATE_FAILED) out->state = g->state;
    if (out->state != MIRROR_GROUP_STATE_COPYING) out->detail = slice_of_text(g->detail);
    out->source_members = g->source_members;
    out->clamped_offsets = g->clamped_offsets;
    return mark != MIRROR_MARK_NONE || out->state != MIRROR_GROUP_STATE_COPYING ||
           g->clamped_offsets > 0;
}

static bool report_groups(const struct group_mirror *m, struct arena *a,
                          struct mirror_group_report_array *out)
{
    struct coordinator *c = m->all->coordinator;
    uint64_t mirror = m->since_version;
    size_t most = HASH_COUNT(m->groups);
    for (struct desk *d = NULL; (d = coordinator_next_desk(c, d)) != NULL;)
        for (const struct marked_group *x = NULL;
             (x = mirror_marks_next(ledger_marks(d->ledger), mirror, x)) != NULL;)
            most += find(m, x->id) == NULL;
    if (!mirror_group_report_array_init(out, a, (uint32_t)most)) return false;
    out->n = 0;
    for (struct desk *d = NULL; (d = coordinator_next_desk(c, d)) != NULL;)
        for (const struct marked_group *x = NULL;
             (x = mirror_marks_next(ledger_marks(d->ledger), mirror, x)) != NULL;)
            if (find(m, x->id) == NULL) out->n += describe(m, d, x->id, &out->at[out->n]);
    for (const struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        struct desk *d = NULL;
        if (coordinator_desk(c, g->id, &d) == KAFKA_NONE)
            out->n += describe(m, d, g->id, &out->at[out->n]);
    }
    return true;
}

static int32_t count_covered_desks(const struct group_mirror *m)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    int32_t n = 0;
    for (struct desk *d = NULL; (d = coordinator_next_desk(m->all->coordinator, d)) != NULL;) {
        bool is_covered = goal->are_groups_released; /* the marks are all there is to know */
        for (size_t i = 0; i < m->covered_desks.n; i++)
            is_covered |= m->covered_desks.at[i] == d->shard.number;
        n += is_covered;
    }
    return n;
}

bool group_mirrors_report(struct coordinator *c, struct arena *a,
                          struct mirror_report_coordinator_array *out)
{
    const struct stored_mirror_array *goals = cluster_mirrors(c->opts.cluster);
    follow_metadata(c->mirrors);
    if (!mirror_report_coordinator_array_init(out, a, goals->n)) return false;
    out->n = 0;
    LIST_FOR_EACH(node, &c->mirrors->open)
    {
        const struct group_mirror *m = LIST_ENTRY(node, struct group_mirror, node);
        const struct stored_mirror *goal = group_mirror_goal(m);
        struct mirror_report_coordinator *row = &out->at[out->n++];
        bool has_error = m->last_error.text[0] != '\0' && !goal->are_groups_released;
        row->mirror = goal->name;
        row->partitions = count_covered_desks(m);
        row->round_ms_ago =
            m->covered_ms < 0 ? -1 : (int64_t)env_now_ms(c->opts.env) - m->covered_ms;
        row->error = has_error ? slice_of_text(m->last_error.text) : SLICE_NULL;
        if (!report_groups(m, a, &row->groups)) return false;
    }
    return true;
}

/* ---- life ---- */

static void tick_mirror(struct group_mirror *m)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    struct coordinator *c = m->all->coordinator;
    forget_unused_groups(m);
    if (goal->is_paused || goal->are_groups_released || m->client == NULL) return;
    /* No client may have needed a coordinator so far. */
    if (coordinator_topic_metadata(&c->topic) == NULL)
        auto_create_topic(c->opts.auto_create, slice_of_text(CONSUMER_OFFSETS_TOPIC), NULL);
    if (!m->is_in_round && env_now_ms(c->opts.env) >= m->next_round_ms &&
        coordinator_next_desk(c, NULL) != NULL)
        mirror_round_start(m);
}

static void on_tick(struct env_timer *t)
{
    struct group_mirrors *all = CONTAINER_OF(t, struct group_mirrors, tick);
    follow_metadata(all);
    for (struct desk *d = NULL; (d = coordinator_next_desk(all->coordinator, d)) != NULL;)
        erase_marks_of_deleted_mirrors(d);
    LIST_FOR_EACH(node, &all->open)
    {
        tick_mirror(LIST_ENTRY(node, struct group_mirror, node));
    }
    env_timer_start(all->coordinator->opts.env, &all->tick, TICK_MS, on_tick);
}

struct group_mirrors *group_mirrors_new(struct coordinator *c)
{
    struct group_mirrors *all = calloc(1, sizeof *all);
    ASSERT(all != NULL);
    all->coordinator = c;
    all->metadata_version = UINT64_MAX;
    list_init(&all->open);
    env_timer_start(c->opts.env, &all->tick, TICK_MS, on_tick);
    return all;
}

void group_mirrors_close(struct coordinator *c, void (*on_closed)(void *arg), void *arg)
{
    struct group_mirrors *all = c->mirrors;
    env_timer_stop(c->opts.env, &all->tick);
    while (!list_is_empty(&all->open))
        mirror_close(LIST_ENTRY(all->open.next, struct group_mirror, node));
    all->on_closed = on_closed;
    all->on_closed_arg = arg;
    report_if_closed(all);
}

void group_mirrors_free(struct group_mirrors *all)
{
    ASSERT(all->alive == 0);
    free(all);
}
