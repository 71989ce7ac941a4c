/* A round copies all groups that this broker coordinates:
 *
 * 1. Ask the source for its brokers.
 * 2. Send ListGroups to each. The broker that lists a group is its coordinator, so the round needs
 *    no FindCoordinator.
 * 3. Queue periodic jobs for the listed groups, in batches.
 * 4. If every broker has responded, count an absence for each marked group that was not listed. A
 *    listing also omits denied groups, so only the group's coordinator can confirm a deletion.
 *
 * After a failure the round copies what it can, reports the error and concludes nothing. */
#include <stdlib.h>

#include "broker/recovery_point/group_mirror_impl.h"
#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/list_groups.h"
#include "proto/mirror_selection.h"

enum {
    ROUND_MS = 4500, /* the next tick after this is five seconds later */
    GROUPS_PER_JOB = 100,
    OFFSET_FETCH_BATCHES_FROM_VERSION = 8,
};

struct broker_listing {
    struct listing *listing;
    struct kafka_call call;
};

struct listing {
    struct group_mirror *mirror;
    struct kafka_refresh refresh;
    struct list_groups_request request;
    struct broker_listing *brokers;
    size_t waiting;
    bool has_failed;
};

void mirror_round_fail(struct group_mirror *m, const char *why)
{
    if (m->round_error.text[0] == '\0') err_set(&m->round_error, "%s", why);
}

void mirror_round_end_task(struct group_mirror *m)
{
    if (--m->round_tasks > 0) return;
    const struct stored_mirror *goal = group_mirror_goal(m);
    bool has_failed = m->round_error.text[0] != '\0';
    if (has_failed && goal != NULL && !goal->are_groups_released && m->last_error.text[0] == '\0')
        TRACE_WARN(mirror_opts(m)->env->trace,
                   "cannot copy all group offsets from the source mirror=%.*s error=\"%s\"",
                   (int)goal->name.n, (const char *)goal->name.at, m->round_error.text);
    m->last_error = m->round_error;
    mirrored_groups_store(m);
    if (has_failed) return;
    m->covered_ms = mirror_now_ms(m);
    m->covered_start_ms = m->round_start_ms;
}

bool mirror_round_has_covered(const struct group_mirror *m, const struct desk *d)
{
    return d->opened_ms < m->covered_start_ms;
}

/* A source that has lost its offsets responds as if the groups had been deleted. Operators
 * rarely delete most groups at once, and a copy that is kept by mistake does no harm.
 *
 * Such groups keep their copies until the source lists them again, or until they are deleted or
 * taken over here. That fails no check. A new coordinator decides again, by the groups that are
 * missing then. */
static bool have_most_groups_vanished(const struct group_mirror *m)
{
    size_t vanished = 0, remaining = 0;
    for (const struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        if (g->absent_listings > 0 || !group_mirror_has_copies(m, g->id)) continue;
        vanished += g->listed_ms != m->round_start_ms;
        remaining += g->listed_ms == m->round_start_ms;
    }
    return vanished > 1 && vanished > remaining;
}

static void conclude(struct group_mirror *m)
{
    bool is_loss = have_most_groups_vanished(m);
    for (struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        if (g->listed_ms == m->round_start_ms) continue;
        if (g->presence != SOURCE_VANISHED) g->presence = is_loss ? SOURCE_VANISHED : SOURCE_IDLE;
        if (g->absent_listings < ABSENT_LISTINGS) g->absent_listings++;
        if (group_mirror_has_copies(m, g->id))
            mirror_job_queue(m, JOB_PERIODIC, g)->is_share =
                share_group_has_id(mirror_desk(m, g->id), g->id);
        else if (env_now_ms(mirror_opts(m)->env) >= g->client_waits_until_ms)
            g->state = MIRROR_GROUP_STATE_COPYING; /* no later job would clear a failure */
    }
    mirror_jobs_run(m);
}

static void listing_end(struct listing *l)
{
    struct group_mirror *m = l->mirror;
    if (!l->has_failed && group_mirror_goal(m) != NULL) conclude(m);
    free(l->brokers);
    free(l);
    mirror_round_end_task(m);
}

static void listing_fail(struct listing *l, const char *why)
{
    l->has_failed = true;
    mirror_round_fail(l->mirror, why);
}

/* Returns the group if it is to be copied or watched. */
static struct mirrored_group *note_group(struct listing *l, const struct stored_mirror *goal,
                                         const struct list_groups_group *row)
{
    struct group_mirror *m = l->mirror;
    struct desk *d = mirror_desk(m, row->group_id);
    if (d == NULL || !mirror_selects_group(&goal->selection, row->group_id)) return NULL;
    struct mirrored_group *g = mirrored_group_get(m, row->group_id);
    static_assert(MIRRORED_GROUPS_MAX == 100000, "the message names the limit");
    if (g == NULL) listing_fail(l, "a broker copies at most 100,000 groups: select fewer");
    if (g == NULL || g->listed_ms == m->round_start_ms) return NULL;
    if (!is_listed(g) && mirror_round_has_covered(m, d) &&
        desk_mark(d, m->since_version, g->id) == MIRROR_MARK_NONE)
        g->observed_ms = g->current_ms = m->covered_start_ms; /* the group did not exist then */
    g->listed_ms = m->round_start_ms;
    g->absent_listings = 0;
    bool is_share = slice_equal_any_case(row->group_type, SHARE_PROTOCOL_TYPE) ||
                    slice_equal_any_case(row->protocol_type, SHARE_PROTOCOL_TYPE);
    bool is_active = row->group_state.n > 0 && !slice_equal_any_case(row->group_state, "Empty") &&
                     !slice_equal_any_case(row->group_state, "Dead");
    if (is_share != g->is_share) held_offsets_clear(&g->offsets);
    g->is_share = is_share;
    g->presence = is_active ? SOURCE_ACTIVE : SOURCE_IDLE;
    if (env_now_ms(mirror_opts(m)->env) >= g->client_waits_until_ms)
        g->source_members = row->group_state.n > 0 && !is_active ? 0 : -1;
    /* A cluster that returns from a crash keeps its members until their sessions expire. On the way
     * back, only a client's join or commit therefore makes a group permanently local. */
    if (!goal->is_reverse && group_mirror_finds_local(d, goal, g->id))
        group_mirror_write_mark(m, d, g->id, MIRROR_MARK_LOCAL);
    return g;
}

static void queue_jobs(struct listing *l, int32_t node, const struct list_groups_group_array *rows)
{
    struct group_mirror *m = l->mirror;
    const struct stored_mirror *goal = group_mirror_goal(m);
    struct mirror_job *consumers = NULL, *shares = NULL;
    if (goal == NULL) return;
    bool takes_batches =
        kafka_client_version(m->client, API_OFFSET_FETCH) >= OFFSET_FETCH_BATCHES_FROM_VERSION;
    for (uint32_t i = 0; i < rows->n; i++) {
        struct mirrored_group *g = note_group(l, goal, &rows->at[i]);
        if (g == NULL) continue;
        struct mirror_job **job = g->is_share ? &shares : &consumers;
        if (*job == NULL || !takes_batches || (*job)->items.n == GROUPS_PER_JOB)
            *job = mirror_job_queue(m, JOB_PERIODIC, g);
        else
            mirror_job_add(*job, g);
        (*job)->source_node = node;
    }
    mirror_jobs_run(m);
}

static void on_groups(struct kafka_call *call, enum status result, void *response)
{
    struct listing *l = CONTAINER_OF(call, struct broker_listing, call)->listing;
    const struct list_groups_response *a = response;
    struct err err;
    if (result != STATUS_OK) {
        listing_fail(l, call->err.text);
    } else if (a->error_code != KAFKA_NONE) {
        err_set(&err, "source broker %d cannot list its groups: %s", call->to.node_id,
                source_error_name(a->error_code).text);
        listing_fail(l, err.text);
    }
    if (result == STATUS_OK) queue_jobs(l, call->to.node_id, &a->groups);
    if (--l->waiting == 0) listing_end(l);
}

static void on_brokers(struct kafka_refresh *refresh, enum status result)
{
    struct listing *l = CONTAINER_OF(refresh, struct listing, refresh);
    struct group_mirror *m = l->mirror;
    const struct kafka_metadata *source = m->is_closed ? NULL : kafka_client_metadata(m->client);
    if (result != STATUS_OK || source == NULL || source->brokers.n == 0) {
        listing_fail(l,
                     result != STATUS_OK ? refresh->call.err.text : "the source names no broker");
        listing_end(l);
        return;
    }
    l->waiting = source->brokers.n;
    l->brokers = calloc(l->waiting, sizeof *l->brokers);
    ASSERT(l->brokers != NULL);
    for (size_t i = 0; i < source->brokers.n; i++) {
        l->brokers[i].listing = l;
        l->brokers[i].call = (struct kafka_call){ .api_key = API_LIST_GROUPS,
                                                  .to = kafka_broker(source->brokers.at[i].node_id),
                                                  .timeout_ms = SOURCE_CALL_MS,
                                                  .request = &l->request,
                                                  .cb = on_groups };
        kafka_call_start(m->client, &l->brokers[i].call);
    }
}

void mirror_round_start(struct group_mirror *m)
{
    struct listing *l = calloc(1, sizeof *l);
    ASSERT(l != NULL && m->round_tasks == 0);
    m->round_tasks = 1;
    m->next_round_ms = env_now_ms(mirror_opts(m)->env) + ROUND_MS;
    m->round_start_ms = mirror_now_ms(m);
    m->round_error.text[0] = '\0';
    l->mirror = m;
    list_groups_request_init(&l->request);
    l->refresh = (struct kafka_refresh){ .timeout_ms = SOURCE_CALL_MS, .cb = on_brokers };
    kafka_refresh_start(m->client, &l->refresh);
}
