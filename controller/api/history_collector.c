/* Every ROUND_MS, the leader does this:
 *
 * 1. It records the sample that the previous round has requested, if any.
 * 2. It sends ExchangeHistory to every connected node. The other controllers get its new entries. If
 *    none is connected, the broker with the lowest id gets them. All nodes get the checkpoints.
 * 3. It merges the entries of each response, and goes on at once after a full page.
 *
 * The first round in each HISTORY_SAMPLE_MS of the wall clock also requests the brokers' traffic, so a
 * new leader keeps the rhythm. Cursors advance only with a response, so the next round repeats a failed
 * exchange. They start again when a node restarts, because it may have lost entries. */
#include "controller/api/history_collector.h"

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/history/history.h"
#include "common/history/history_traffic.h"
#include "common/rpc/call.h"
#include "common/rpc/visibility.h"
#include "controller/api/history_problems.h"
#include "controller/notify/alerter.h"
#include "proto/gen/api.h"

enum {
    ROUND_MS = 2000,
    TIMEOUT_MS = 30000,
    ROLLOUT_PAUSE_MS_MAX = 5 * MINUTE_MS, /* between two controllers that get a new notify.file */
    /* The average over a longer time would hide that the cluster was not observed. */
    REPORT_MS_MAX = 2 * HISTORY_SAMPLE_MS - 2 * ROUND_MS,
};

struct peer {
    struct history_collector *collector;
    struct process_id process;
    uint64_t incarnation;
    uint64_t received;      /* cursor in the peer's set */
    uint64_t sent, sending; /* cursors in the leader's set */
    bool is_wanted, is_calling, keeps_copy;
    bool has_skipped; /* `sent` has passed entries that were not sent */
    struct call call;
    struct err notify_failure; /* these two as of its last response */
    uint64_t notify_digest;
};

struct pending_sample {
    int64_t time_ms; /* 0: none was requested */
    size_t brokers_wanted;
    struct history_sample sample;
    ARRAY_OF(struct history_broker) brokers;
    ARRAY_OF(struct history_topic) topics;
    ARRAY_OF(struct history_group) groups;
    struct arena names;
};

struct history_collector {
    struct controller *controller;
    struct history_problems *problems; /* NULL on a follower */
    struct env_timer round;
    ARRAY_OF(struct peer *) peers;
    int64_t sampled_ms;
    struct pending_sample pending;
    uint64_t notify_digest;     /* of this controller, as of the last round */
    uint64_t notify_changed_ms; /* when the digest of any controller last changed */
};

/* ---- samples ---- */

static void add_report(struct pending_sample *p, const struct history_sample *report)
{
    if (p->time_ms == 0 || report->brokers.n != 1 || report->duration_ms > REPORT_MS_MAX ||
        report->topics.n > HISTORY_REPORTED_TOPICS_MAX ||
        report->groups.n > HISTORY_REPORTED_TOPICS_MAX)
        return;
    if (report->duration_ms > p->sample.duration_ms) p->sample.duration_ms = report->duration_ms;
    p->sample.omits_topics |= report->omits_topics;
    ARRAY_APPEND(&p->brokers, report->brokers.at[0]);
    for (uint32_t i = 0; i < report->topics.n; i++) {
        struct history_topic topic = report->topics.at[i];
        topic.name = arena_slice(&p->names, topic.name);
        if (slice_is_null(topic.name))
            p->sample.omits_topics = true;
        else
            ARRAY_APPEND(&p->topics, topic);
    }
    for (uint32_t i = 0; i < report->groups.n; i++) {
        struct history_group group = report->groups.at[i];
        group.id = arena_slice(&p->names, group.id);
        group.topic = arena_slice(&p->names, group.topic);
        if (!slice_is_null(group.id) && !slice_is_null(group.topic))
            ARRAY_APPEND(&p->groups, group);
    }
}

static void finish_sample(struct history_collector *h)
{
    struct pending_sample *p = &h->pending;
    if (p->time_ms == 0) return;
    p->sample.is_partial = p->brokers.n < p->brokers_wanted;
    p->sample.brokers.at = p->brokers.at;
    p->sample.brokers.n = (uint32_t)p->brokers.n;
    p->sample.topics.at = p->topics.at;
    p->sample.topics.n = (uint32_t)p->topics.n;
    p->sample.groups.at = p->groups.at;
    p->sample.groups.n = (uint32_t)p->groups.n;
    history_traffic_rank(&p->sample, HISTORY_TOPICS_MAX);
    if (p->brokers.n > 0)
        history_record(h->controller->history,
                       (struct history_entry){ .time_ms = p->time_ms,
                                               .entry_class = HISTORY_CLASS_SAMPLE,
                                               .sample = &p->sample });
    ARRAY_FREE(&p->brokers);
    ARRAY_FREE(&p->topics);
    ARRAY_FREE(&p->groups);
    arena_close(&p->names);
    *p = (struct pending_sample){ 0 };
}

static bool begin_sample_if_due(struct history_collector *h)
{
    int64_t wall_ms = env_wall_ms(h->controller->env);
    if (wall_ms / HISTORY_SAMPLE_MS == h->sampled_ms / HISTORY_SAMPLE_MS) return false;
    h->pending.time_ms = h->sampled_ms = wall_ms;
    arena_init(&h->pending.names, LIMIT_REQUEST_ARENA_BYTES);
    for (size_t i = 0; i < h->peers.n; i++)
        h->pending.brokers_wanted += h->peers.at[i]->process.role == PROCESS_BROKER;
    return true;
}

/* ---- exchanges ---- */

static bool can_exchange(const struct peer *p)
{
    const struct node *node = &p->collector->controller->node;
    const struct greeting *theirs = acquaintances_find(node->known, p->process);
    return mesh_is_up(node->mesh, p->process) && theirs != NULL &&
           uuid_equal(theirs->cluster_id, node->identity.cluster_id);
}

/* A controller that restarts with the same file is no progress of a rollout. */
static void note_digest(struct history_collector *h, uint64_t *kept, uint64_t digest)
{
    if (digest == ALERTER_DIGEST_UNKNOWN || digest == *kept) return;
    *kept = digest;
    h->notify_changed_ms = env_now_ms(h->controller->env);
}

static void on_exchanged(struct call *call, enum status result, struct reader *body);

static void exchange(struct peer *p, struct exchange_history_request q)
{
    struct controller *c = p->collector->controller;
    if (p->is_calling || c->is_stopping || !can_exchange(p)) return;
    if (p->keeps_copy && p->has_skipped) p->sent = 0;
    p->has_skipped = !p->keeps_copy;
    p->sending = p->sent;
    const struct history_set *set = history_entries(c->history);
    struct buf *frames = p->keeps_copy
                             ? history_set_frames(set, &p->sending, HISTORY_PAGE_BYTES)
                             : history_set_checkpoint_frames(set, &p->sending, HISTORY_PAGE_BYTES);
    q.entries = buf_slice(frames);
    q.incarnation = p->incarnation;
    q.cursor = p->received;
    struct writer w;
    p->is_calling = true;
    call_begin(&p->call, mesh_link(c->node.mesh, p->process), API_EXCHANGE_HISTORY, 0, &w);
    exchange_history_request_encode(&w, 0, &q);
    call_send(&p->call, &w, TIMEOUT_MS, on_exchanged);
    buf_unref(frames);
}

static void use_response(struct peer *p, const struct exchange_history_response *r)
{
    struct history *history = p->collector->controller->history;
    p->sent = r->incarnation == p->incarnation ? p->sending : 0;
    p->incarnation = r->incarnation;
    p->received = r->cursor;
    slice_to_text(r->notify_failure, p->notify_failure.text, sizeof p->notify_failure.text);
    note_digest(p->collector, &p->notify_digest, r->notify_digest);
    bool lacks_entries = p->sent < history_set_end(history_entries(history));
    history_merge(history, r->entries);
    if (r->traffic != NULL) add_report(&p->collector->pending, r->traffic);
    if (lacks_entries || r->entries.n >= HISTORY_PAGE_BYTES)
        exchange(p, (struct exchange_history_request){ .wants_traffic = false });
}

static void on_exchanged(struct call *call, enum status result, struct reader *body)
{
    struct peer *p = CONTAINER_OF(call, struct peer, call);
    p->is_calling = false;
    if (result != STATUS_OK || p->collector->problems == NULL) return;
    struct exchange_history_response r;
    struct arena arena;
    arena_init(&arena, MIB(1));
    exchange_history_response_decode(body, 0, &arena, &r);
    if (reader_done(body) == STATUS_OK) use_response(p, &r);
    arena_close(&arena);
}

void serve_exchange_history(struct request *take_r)
{
    struct exchange_history_response r;
    struct buf *frames = history_exchange(controller_of(take_r)->history,
                                          REQUEST_DECODED(take_r, exchange_history), &r);
    r.notify_failure = slice_of_text(alerter_failure(controller_of(take_r)->alerter));
    r.notify_digest = alerter_digest(controller_of(take_r)->alerter);
    REQUEST_RESPOND(take_r, exchange_history, &r);
    buf_unref(frames);
}

/* ---- rounds ---- */

static void want_peer(void *arg, struct process_id process, struct link *link)
{
    struct history_collector *h = arg;
    for (size_t i = 0; i < h->peers.n; i++) {
        struct peer *p = h->peers.at[i];
        if (p->process.role != process.role || p->process.node_id != process.node_id) continue;
        p->is_wanted = true;
        return;
    }
    struct peer *p = malloc(sizeof *p);
    ASSERT(p != NULL);
    *p = (struct peer){ .collector = h, .process = process, .is_wanted = true };
    ARRAY_APPEND(&h->peers, p);
}

static void update_peers(struct history_collector *h)
{
    for (size_t i = 0; i < h->peers.n; i++) h->peers.at[i]->is_wanted = false;
    mesh_each(h->controller->node.mesh, want_peer, h);
    for (size_t i = h->peers.n; i-- > 0;) {
        if (h->peers.at[i]->is_wanted || h->peers.at[i]->is_calling) continue;
        free(h->peers.at[i]);
        h->peers.at[i] = h->peers.at[--h->peers.n];
    }
}

static void place_copies(struct history_collector *h)
{
    struct peer *lowest = NULL;
    bool has_copy = false;
    for (size_t i = 0; i < h->peers.n; i++) {
        struct peer *p = h->peers.at[i];
        p->keeps_copy = p->process.role == PROCESS_CONTROLLER;
        if (!can_exchange(p)) continue;
        has_copy |= p->keeps_copy;
        if (lowest == NULL || p->process.node_id < lowest->process.node_id) lowest = p;
    }
    if (!has_copy && lowest != NULL) lowest->keeps_copy = true;
}

static void on_round(struct env_timer *t)
{
    struct history_collector *h = CONTAINER_OF(t, struct history_collector, round);
    env_timer_start_coarse(h->controller->env, t, ROUND_MS, on_round);
    finish_sample(h);
    note_digest(h, &h->notify_digest, alerter_digest(h->controller->alerter));
    update_peers(h);
    place_copies(h);
    struct exchange_history_request q = { .wants_traffic = begin_sample_if_due(h) };
    for (size_t i = 0; i < h->peers.n; i++) exchange(h->peers.at[i], q);
}

struct history_collector *history_collector_new(struct controller *c)
{
    struct history_collector *h = malloc(sizeof *h);
    ASSERT(h != NULL);
    *h = (struct history_collector){ .controller = c };
    return h;
}

void history_collector_lead(struct history_collector *h)
{
    history_collector_follow(h);
    history_record_node(h->controller->history, "leader", "became the leader of the controllers");
    h->problems = history_problems_new(h->controller);
    env_timer_start_coarse(h->controller->env, &h->round, ROUND_MS, on_round);
}

void history_collector_follow(struct history_collector *h)
{
    env_timer_stop(h->controller->env, &h->round);
    finish_sample(h);
    for (size_t i = 0; i < h->peers.n; i++) {
        h->peers.at[i]->notify_failure.text[0] = '\0';
        h->peers.at[i]->notify_digest = ALERTER_DIGEST_UNKNOWN;
    }
    history_problems_free(h->problems);
    h->problems = NULL;
}

void history_collector_date(const struct history_collector *h, struct cluster_status_response *s)
{
    history_problems_date(h->problems, "problem", &s->problems);
    history_problems_date(h->problems, "finding", &s->findings);
}

bool history_collector_carry(struct history_collector *h, const struct request *caller,
                             struct arena *a, struct cluster_status_response *s)
{
    struct problems problems = { .arena = a,
                                 .list = &s->problems,
                                 .feature_level = s->feature_level };
    struct problems all = { .arena = a, .list = &(struct problem_array){ 0 } };
    struct problems visible = { .arena = a, .list = &s->findings };
    if ((s->is_evaluated &&
         !history_problems_carry(h->problems, s, "problem", &s->problems, &problems)) ||
        !history_problems_carry(h->problems, s, "finding", &s->findings, &all))
        return false;
    (void)visibility_merge_findings(visibility_of(caller), all.list, &visible);
    return !visible.is_incomplete;
}

bool history_collector_has_open(const struct history_collector *h, enum problem_code code,
                                const char *object)
{
    return history_problems_is_open(h->problems, code, object);
}

static const char *notify_difference(const struct history_collector *h, const struct peer *p)
{
    uint64_t own = alerter_digest(h->controller->alerter);
    if (own == ALERTER_DIGEST_UNKNOWN || p->notify_digest == ALERTER_DIGEST_UNKNOWN ||
        p->notify_digest == own || !can_exchange(p))
        return "";
    /* Even during a rollout, the operator must know that no alert would be sent now. */
    if (own == ALERTER_DIGEST_NO_RECEIVERS)
        return "notify.file applies, but the present leader has no receivers and sends nothing";
    if (env_now_ms(h->controller->env) - h->notify_changed_ms < ROLLOUT_PAUSE_MS_MAX &&
        !history_problems_is_open(h->problems, PROBLEM_NOTIFICATIONS_FAILING, NULL))
        return "";
    return p->notify_digest == ALERTER_DIGEST_NO_RECEIVERS
               ? "notify.file is not set or has no receivers, so nothing is sent"
               : "notify.file applies, which differs from that of the present leader";
}

const char *history_collector_notify_failure(const struct history_collector *h, int32_t node_id)
{
    for (size_t i = 0; i < h->peers.n; i++) {
        const struct peer *p = h->peers.at[i];
        if (p->process.role != PROCESS_CONTROLLER || p->process.node_id != node_id) continue;
        return p->notify_failure.text[0] != '\0' ? p->notify_failure.text : notify_difference(h, p);
    }
    return "";
}

void history_collector_free(struct history_collector *h)
{
    ASSERT(h->problems == NULL);
    for (size_t i = 0; i < h->peers.n; i++) {
        ASSERT(!h->peers.at[i]->is_calling);
        free(h->peers.at[i]);
    }
    ARRAY_FREE(&h->peers);
    free(h);
}
