/* A request to a broker                               and when it fails
 * 1 errand_start   the attempt begins                  its deadline ends it, whatever happens
 * 2 errands_send   its link is up: encode, send        down: waits for on_peer_up
 * 3 on_answer      obeyed: said so                     refused, link lost, too late: the attempt has
 *                                                      failed with that text, and backs off
 *                  a start that goes on over there:    its deadline
 *                  the attempt, too, till a report
 * The fence (term, applied index) is stamped when it is sent, so a retry carries the present one.
 *
 * The starts that are ready for one broker share a message, and so do the
 * stops. A broker works on only 128 messages of a connection at once, and it shares syncs only among
 * the commands that it has. Each command still has its own result, attempt and log lines.
 *
 * A queued start request is sent as it was planned. That includes join=false for a group that
 * the other voters have bootstrapped in the meantime. It is safe because a broker never starts
 * an empty replica for which it has a stored vote. Never sending it after the bootstrap would
 * replace the replicas of a broker that was a second late. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/rpc/call.h"
#include "controller/reconcile/reconciler_private.h"
#include "proto/gen/api.h"
#include "proto/gen/change_replica.h"
#include "proto/gen/start_partition_raft_groups.h"
#include "proto/gen/stop_partition_raft_groups.h"
#include "proto/status_code.h"

/* A message is sent once its commands take this much memory, which only large topic settings reach. */
#define MESSAGE_FULL_BYTES KIB(512)
#define MESSAGE_ARENA_BYTES MIB(4)

/* One request on the wire. */
struct errand_message {
    struct call call;
    int16_t api_key; /* of each of its commands */
    uint32_t n;
    struct list errands;
    /* Until it is sent: */
    struct arena arena;
    struct start_partition_raft_group_request *starts;
    struct stop_partition_raft_group_request *stops;
};

/* Exists while the broker has a request in flight. */
struct broker_errands {
    int32_t broker;
    size_t n;
    struct errand_message *filling; /* only during send_ready */
    UT_hash_handle hh;
};

struct errand {
    struct reconciler *reconciler;
    struct action action;
    char topic[LIMIT_TOPIC_NAME + 1]; /* action.topic */
    struct uuid
        folder_id; /* of the broker when this was decided: it may come back with a new one */
    struct errand_message *message; /* NULL until it is sent */
    struct list in_message;
    bool is_new; /* errands_send has not seen it yet */
    bool is_forgotten;
    uint64_t sent_us, until_ms;
    struct env_timer deadline; /* while it waits for the link */
    struct list node;
};

static void on_waited(struct env_timer *t);
static void on_answer(struct call *c, enum status result, struct reader *body);

/* ---- what each kind is called ---- */

struct errand_kind {
    int16_t api_key;
    const char *metric;
    enum change_replica_kind change;
};

static const struct errand_kind kinds[ACTION_KINDS] = {
    [ACTION_START] = { API_START_PARTITION_RAFT_GROUP, "start_raft_group", 0 },
    [ACTION_REFOUND] = { API_START_PARTITION_RAFT_GROUP, "refound_raft_group", 0 },
    [ACTION_STOP] = { API_STOP_PARTITION_RAFT_GROUP, "stop_raft_group", 0 },
    [ACTION_ERASE] = { API_STOP_PARTITION_RAFT_GROUP, "erase_raft_group", 0 },
    [ACTION_ADD_STANDBY] = { API_CHANGE_REPLICA, "add_standby", CHANGE_REPLICA_KIND_ADD_STANDBY },
    [ACTION_PROMOTE] = { API_CHANGE_REPLICA, "promote_replica", CHANGE_REPLICA_KIND_PROMOTE },
    [ACTION_REMOVE] = { API_CHANGE_REPLICA, "remove_replica", CHANGE_REPLICA_KIND_REMOVE },
    [ACTION_TRANSFER] = { API_CHANGE_REPLICA, "transfer_leadership", CHANGE_REPLICA_KIND_TRANSFER },
    [ACTION_CLOSE] = { API_CHANGE_REPLICA, "close_raft_group", CHANGE_REPLICA_KIND_CLOSE },
};

static const char *peer_name(const struct errand *e, char out[LIMIT_ADDRESS])
{
    struct process_id broker = { e->action.broker, PROCESS_BROKER };
    return mesh_name(e->reconciler->opts.node->mesh, broker, out);
}

static void tell_sending(const struct errand *e)
{
    struct trace *t = e->reconciler->opts.env->trace;
    const struct action *a = &e->action;
    char name[LIMIT_ADDRESS];
    peer_name(e, name);
    if (a->kind == ACTION_START)
        TRACE_INFO(t,
                   "Sending StartPartitionRaftGroup request to %s for group %" PRIu64 " (join=%s)",
                   name, a->raft_group, a->join ? "true" : "false");
    else if (a->kind == ACTION_STOP)
        TRACE_INFO(t, "Sending StopRaftGroup command to %s for group %" PRIu64, name,
                   a->raft_group);
    else
        TRACE_DEBUG(t,
                    "sending request to broker action=%s partition=%s-%d raft_group=%" PRIu64
                    " replica=%" PRIu64 " address=%s",
                    action_name(a->kind), e->topic, a->partition, a->raft_group, a->replica_id,
                    name);
}

static void tell_connected(const struct errand *e)
{
    char name[LIMIT_ADDRESS];
    if (e->action.kind == ACTION_START || e->action.kind == ACTION_STOP)
        TRACE_INFO(e->reconciler->opts.env->trace, "Connected to broker at %s for %s request",
                   peer_name(e, name),
                   e->action.kind == ACTION_START ? "StartPartitionRaftGroup"
                                                  : "StopPartitionRaftGroup");
}

static void tell_done(const struct errand *e)
{
    struct trace *t = e->reconciler->opts.env->trace;
    const struct action *a = &e->action;
    char name[LIMIT_ADDRESS];
    if (a->kind == ACTION_START)
        TRACE_INFO(t, "Successfully started Raft group %" PRIu64 " for partition %s-%d (join=%s)",
                   a->raft_group, e->topic, a->partition, a->join ? "true" : "false");
    else if (a->kind == ACTION_STOP)
        TRACE_INFO(t, "Successfully stopped Raft group %" PRIu64 " for partition %s-%d",
                   a->raft_group, e->topic, a->partition);
    else
        TRACE_INFO(t,
                   "broker completed request action=%s partition=%s-%d raft_group=%" PRIu64
                   " replica=%" PRIu64 " address=%s",
                   action_name(a->kind), e->topic, a->partition, a->raft_group, a->replica_id,
                   peer_name(e, name));
}

/* ---- encoding ---- */

static struct fence fence_now(const struct reconciler *r)
{
    const struct store_facts *f = store_facts(metadata_group_store(r->opts.metadata));
    return (struct fence){ .cluster_id = f->cluster_id,
                           .term = metadata_group_term(r->opts.metadata),
                           .applied_index = f->applied_index };
}

/* Its host points into the reconciler's cache, which does not change before the message is sent. */
static struct node_member member_of(const struct reconciler *r, int32_t broker, uint64_t replica_id,
                                    bool voter)
{
    struct node_member m;
    node_member_init(&m);
    m.broker_id = broker;
    m.replica_id = replica_id;
    m.role = voter ? GROUP_ROLE_VOTER : GROUP_ROLE_STANDBY;
    const struct broker_row *row = reconciler_broker(r, broker);
    for (size_t i = 0; row != NULL && i < row->listeners_n; i++) {
        if (strcmp(row->listeners[i].name, "control") != 0) continue;
        m.host = slice_of_text(row->listeners[i].host);
        m.port = row->listeners[i].port;
    }
    return m;
}

/* False: the tables are too large for the arena (they were read a moment ago, so they are not). */
static bool topic_configs(const struct errand *e, struct arena *arena,
                          struct config_entry_array *out)
{
    struct config_rows rows;
    struct store *store = metadata_group_store(e->reconciler->opts.metadata);
    if (query_topic_configs(store, arena, e->action.topic_id, &rows) != STATUS_OK ||
        !config_entry_array_init(out, arena, (uint32_t)rows.n))
        return false;
    for (size_t i = 0; i < rows.n; i++) {
        out->at[i].name = slice_of_text(rows.at[i].name);
        out->at[i].value = slice_of_text(rows.at[i].value);
    }
    return true;
}

static struct start_partition_raft_group_request start_of(const struct errand *e,
                                                          struct arena *arena)
{
    const struct action *a = &e->action;
    struct start_partition_raft_group_request q = {
        .fence = fence_now(e->reconciler),
        .raft_group = a->raft_group,
        .topic_name = slice_of_text(e->topic),
        .topic_id = a->topic_id,
        .partition = a->partition,
        .replica_id = a->replica_id,
        .folder_id = e->folder_id,
        .is_join = a->join,
        .refound_from_replica_id = a->refound_from,
        .term_floor = query_term_floor(metadata_group_store(e->reconciler->opts.metadata)),
    };
    bool fits = node_member_array_init(&q.members, arena, (uint32_t)a->members_n) &&
                topic_configs(e, arena, &q.configs);
    ASSERT(fits);
    for (size_t i = 0; i < a->members_n; i++)
        q.members.at[i] = member_of(e->reconciler, a->members[i].broker, a->members[i].replica_id,
                                    a->members[i].voter);
    return q;
}

static struct stop_partition_raft_group_request stop_of(const struct errand *e)
{
    const struct action *a = &e->action;
    return (struct stop_partition_raft_group_request){
        .fence = fence_now(e->reconciler),
        .raft_group = a->raft_group,
        .topic_name = slice_of_text(e->topic),
        .topic_id = a->topic_id,
        .partition = a->partition,
        .replica_id = a->replica_id,
        .is_erase = a->kind == ACTION_ERASE,
    };
}

static void encode_change(const struct errand *e, struct writer *w)
{
    struct change_replica_request q;
    const struct action *a = &e->action;
    change_replica_request_init(&q);
    q.fence = fence_now(e->reconciler);
    q.raft_group = a->raft_group;
    q.topic_name = slice_of_text(e->topic);
    q.topic_id = a->topic_id;
    q.partition = a->partition;
    q.kind = kinds[a->kind].change;
    q.term = a->term;
    q.configuration_index = a->configuration_index;
    q.member = member_of(e->reconciler, a->member_node, a->replica_id, a->kind == ACTION_PROMOTE);
    q.timeout_ms = (int32_t)e->reconciler->opts.request_timeout_ms;
    change_replica_request_encode(w, 0, &q);
}

/* ---- life ---- */

static struct broker_errands *errands_of(const struct reconciler *r, int32_t broker)
{
    struct broker_errands *b;
    HASH_FIND(hh, r->errands_by_broker, &broker, sizeof broker, b);
    return b;
}

static void errand_link(struct errand *e)
{
    struct reconciler *r = e->reconciler;
    struct broker_errands *b = errands_of(r, e->action.broker);
    if (b == NULL) {
        b = calloc(1, sizeof *b);
        ASSERT(b != NULL);
        b->broker = e->action.broker;
        HASH_ADD(hh, r->errands_by_broker, broker, sizeof b->broker, b);
    }
    b->n++;
    list_init(&e->node);
    list_push_back(&r->errands, &e->node);
    r->errands_n++;
}

static void errand_free(struct errand *e)
{
    struct reconciler *r = e->reconciler;
    struct broker_errands *b = errands_of(r, e->action.broker);
    if (--b->n == 0) {
        HASH_DEL(r->errands_by_broker, b);
        free(b);
    }
    env_timer_stop(r->opts.env, &e->deadline);
    list_remove(&e->node);
    r->errands_n--;
    free(e);
}

static void count(const struct errand *e, bool is_ok)
{
    struct reconciler *r = e->reconciler;
    const char *metric = kinds[e->action.kind].metric;
    uint64_t took_us = e->message != NULL ? env_now_us(r->opts.env) - e->sent_us : 0;
    histogram_add(metric_histogram(r->durations, &metric), took_us);
    ++*metric_counter(r->totals, (const char *const[]){ metric, is_ok ? "success" : "error" });
}

/* A request can always meet a broker that is still busy with the one before, that is shutting down,
 * or that has just handed its leadership over. That is worth a warning only if it goes on. */
static bool is_routine(const struct errand *e, enum status why)
{
    enum { ROUTINE_FAILURES_MAX = 5 };
    const struct attempt *t = attempts_find(&e->reconciler->attempts, e->action.key);
    bool is_transient = why == STATUS_BUSY || why == STATUS_TIMED_OUT || why == STATUS_NOT_READY ||
                        why == STATUS_CLOSED || why == STATUS_CANCELED ||
                        why == STATUS_NOT_LEADER || why == STATUS_LEADERSHIP_LOST;
    bool is_outdated =
        why == STATUS_CONFLICT && kinds[e->action.kind].api_key == API_CHANGE_REPLICA;
    /* A stop that timed out may have succeeded before its repetition arrived. */
    bool is_repeated = why == STATUS_NOT_FOUND && e->action.kind == ACTION_STOP;
    return (is_transient || is_outdated || is_repeated) &&
           (t == NULL || t->failures < ROUTINE_FAILURES_MAX);
}

static void tell_undone(const struct errand *e, enum status why, const char *error)
{
    char name[LIMIT_ADDRESS];
    trace_line(e->reconciler->opts.env->trace, is_routine(e, why) ? TRACE_INFO : TRACE_WARN,
               "broker did not complete request action=%s partition=%s-%d raft_group=%" PRIu64
               " address=%s error=\"%s\"",
               action_name(e->action.kind), e->topic, e->action.partition, e->action.raft_group,
               peer_name(e, name), error);
}

/* `error` is NULL after a success. */
static void end(struct errand *e, enum status why, const char *error)
{
    struct reconciler *r = e->reconciler;
    struct attempt_key key = e->action.key;
    count(e, error == NULL);
    if (error == NULL)
        tell_done(e);
    else
        tell_undone(e, why, error);
    errand_free(e);
    reconciler_ended(r, key, error);
}

/* A slow disk over there is no failure: to be tried again, or to be replaced by another, would only
 * make it slower. */
static void leave(struct errand *e, const char *why)
{
    count(e, false);
    tell_undone(e, STATUS_TIMED_OUT, why);
    reconciler_poke(e->reconciler); /* the broker has room for another request */
    errand_free(e);
}

/* ---- sending ---- */

static int16_t wire_api_key(const struct errand_message *m)
{
    if (m->n == 1) return m->api_key;
    return m->api_key == API_START_PARTITION_RAFT_GROUP ? API_START_PARTITION_RAFT_GROUPS
                                                        : API_STOP_PARTITION_RAFT_GROUPS;
}

static void message_send(struct reconciler *r, struct broker_errands *b)
{
    struct errand_message *m = b->filling;
    if (m == NULL) return;
    b->filling = NULL;
    const struct errand *oldest = LIST_ENTRY(m->errands.next, struct errand, in_message);
    struct process_id broker = { b->broker, PROCESS_BROKER };
    struct start_partition_raft_groups_request starts = { .commands = { .at = m->starts,
                                                                        .n = m->n } };
    struct stop_partition_raft_groups_request stops = { .commands = { .at = m->stops, .n = m->n } };
    struct writer w;
    call_begin(&m->call, mesh_link(r->opts.node->mesh, broker), wire_api_key(m), 0, &w);
    switch (wire_api_key(m)) {
    case API_START_PARTITION_RAFT_GROUP:
        start_partition_raft_group_request_encode(&w, 0, m->starts);
        break;
    case API_START_PARTITION_RAFT_GROUPS:
        start_partition_raft_groups_request_encode(&w, 0, &starts);
        break;
    case API_STOP_PARTITION_RAFT_GROUP:
        stop_partition_raft_group_request_encode(&w, 0, m->stops);
        break;
    case API_STOP_PARTITION_RAFT_GROUPS:
        stop_partition_raft_groups_request_encode(&w, 0, &stops);
        break;
    default: encode_change(oldest, &w); break;
    }
    arena_close(&m->arena);
    uint64_t now_ms = reconciler_now_ms(r);
    call_send(&m->call, &w, oldest->until_ms > now_ms ? oldest->until_ms - now_ms : 1, on_answer);
}

static struct errand_message *message_new(int16_t api_key, size_t capacity)
{
    struct errand_message *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->api_key = api_key;
    list_init(&m->errands);
    arena_init(&m->arena, MESSAGE_ARENA_BYTES);
    if (api_key == API_START_PARTITION_RAFT_GROUP)
        m->starts = arena_array(&m->arena, capacity, sizeof *m->starts);
    if (api_key == API_STOP_PARTITION_RAFT_GROUP)
        m->stops = arena_array(&m->arena, capacity, sizeof *m->stops);
    ASSERT(m->starts != NULL || m->stops != NULL || api_key == API_CHANGE_REPLICA);
    return m;
}

static void message_add(struct errand *e)
{
    struct reconciler *r = e->reconciler;
    struct broker_errands *b = errands_of(r, e->action.broker);
    int16_t api_key = kinds[e->action.kind].api_key;
    size_t capacity = api_key != API_CHANGE_REPLICA ? LIMIT_COMMAND_BATCH : 1;
    if (b->filling != NULL && b->filling->api_key != api_key) message_send(r, b);
    if (b->filling == NULL) b->filling = message_new(api_key, capacity);
    struct errand_message *m = b->filling;
    tell_connected(e);
    env_timer_stop(r->opts.env, &e->deadline);
    if (m->starts != NULL) m->starts[m->n] = start_of(e, &m->arena);
    if (m->stops != NULL) m->stops[m->n] = stop_of(e);
    e->message = m;
    e->sent_us = env_now_us(r->opts.env);
    list_init(&e->in_message);
    list_push_back(&m->errands, &e->in_message);
    if (++m->n == capacity || m->arena.used_bytes >= MESSAGE_FULL_BYTES) message_send(r, b);
}

/* Sends the errands from `first` to the end of the list, as far as their links are up. */
static void send_ready(struct reconciler *r, struct list *first)
{
    for (struct list *it = first; it != &r->errands; it = it->next) {
        struct errand *e = LIST_ENTRY(it, struct errand, node);
        struct process_id broker = { e->action.broker, PROCESS_BROKER };
        e->is_new = false;
        if (e->message == NULL && mesh_is_up(r->opts.node->mesh, broker)) message_add(e);
    }
    for (struct broker_errands *b = r->errands_by_broker; b != NULL; b = b->hh.next)
        message_send(r, b);
}

void errands_send(struct reconciler *r)
{
    struct list *first = &r->errands;
    while (first->prev != &r->errands && LIST_ENTRY(first->prev, struct errand, node)->is_new)
        first = first->prev;
    send_ready(r, first);
}

void errand_start(struct reconciler *r, const struct action *action)
{
    ASSERT(kinds[action->kind].metric != NULL);
    struct errand *e = calloc(1, sizeof *e);
    ASSERT(e != NULL);
    e->reconciler = r;
    e->action = *action;
    snprintf(e->topic, sizeof e->topic, "%s", action->topic);
    e->action.topic = e->topic;
    const struct broker_row *broker = reconciler_broker(r, action->broker);
    if (broker != NULL) e->folder_id = broker->folder_id;
    errand_link(e);
    e->until_ms = reconciler_now_ms(r) + r->opts.request_timeout_ms;
    attempts_started(&r->attempts, action->key, action->basis, reconciler_now_ms(r));
    tell_sending(e);
    e->is_new = true;
    /* a little sooner than the attempt's own end, which knows no reason */
    if (!mesh_is_up(r->opts.node->mesh, (struct process_id){ action->broker, PROCESS_BROKER }))
        env_timer_start(r->opts.env, &e->deadline, r->opts.request_timeout_ms * 9 / 10, on_waited);
}

static void on_waited(struct env_timer *t)
{
    struct errand *e = CONTAINER_OF(t, struct errand, deadline);
    char name[LIMIT_ADDRESS], why[128];
    snprintf(why, sizeof why, "cannot reach the broker at %.60s, its advertised control address",
             peer_name(e, name));
    end(e, STATUS_UNREACHABLE, why);
}

void errands_on_peer_up(struct reconciler *r, struct process_id p)
{
    if (p.role == PROCESS_BROKER && errands_of(r, p.node_id) != NULL)
        send_ready(r, r->errands.next);
}

/* Calls in flight still come back, each to its own errand, which then goes without a word. */
void errands_forget(struct reconciler *r)
{
    LIST_FOR_EACH_SAFE(it, &r->errands)
    {
        struct errand *e = LIST_ENTRY(it, struct errand, node);
        if (e->is_forgotten) continue;
        e->is_forgotten = true;
        if (e->message != NULL)
            call_cancel(&e->message->call);
        else
            errand_free(e);
    }
}

void errands_count(struct reconciler *r)
{
    const struct wanted w = wanted_cache_brokers(r->cache);
    struct wanted_broker *all = (struct wanted_broker *)w.brokers;
    for (size_t i = 0; i < w.brokers_n; i++) {
        struct process_id broker = { all[i].place.node_id, PROCESS_BROKER };
        const struct broker_errands *in_flight = errands_of(r, broker.node_id);
        all[i].requests = in_flight != NULL ? in_flight->n : 0;
        all[i].unreached = !mesh_is_up(r->opts.node->mesh, broker);
    }
}

/* ---- answers ---- */

/* What a broker said to one command. */
struct outcome {
    bool is_success;
    int16_t error_code;
    struct slice error;
};

/* Fills one outcome for each command. */
static void read_starts(const struct errand_message *m, struct reader *body, struct arena *arena,
                        struct outcome *out)
{
    struct start_partition_raft_group_response single;
    struct start_partition_raft_groups_response all = { .results = { .at = &single, .n = 1 } };
    if (m->n == 1)
        start_partition_raft_group_response_decode(body, 0, arena, &single);
    else
        start_partition_raft_groups_response_decode(body, 0, arena, &all);
    if (all.error_code == 0 && all.results.n != m->n) reader_fail(body, STATUS_MALFORMED);
    for (uint32_t i = 0; i < m->n && reader_ok(body); i++) {
        out[i] = (struct outcome){ .error_code = all.error_code, .error = all.error };
        if (all.error_code != 0) continue;
        const struct start_partition_raft_group_response *x = &all.results.at[i];
        out[i] = (struct outcome){ x->is_success, x->error_code, x->error };
    }
}

static void read_stops(const struct errand_message *m, struct reader *body, struct arena *arena,
                       struct outcome *out)
{
    struct stop_partition_raft_group_response single;
    struct stop_partition_raft_groups_response all = { .results = { .at = &single, .n = 1 } };
    if (m->n == 1)
        stop_partition_raft_group_response_decode(body, 0, arena, &single);
    else
        stop_partition_raft_groups_response_decode(body, 0, arena, &all);
    if (all.error_code == 0 && all.results.n != m->n) reader_fail(body, STATUS_MALFORMED);
    for (uint32_t i = 0; i < m->n && reader_ok(body); i++) {
        out[i] = (struct outcome){ .error_code = all.error_code, .error = all.error };
        if (all.error_code != 0) continue;
        const struct stop_partition_raft_group_response *x = &all.results.at[i];
        out[i] = (struct outcome){ x->is_success, x->error_code, x->error };
    }
}

static enum status read_outcomes(const struct errand_message *m, struct reader *body,
                                 struct arena *arena, struct outcome *out)
{
    struct change_replica_response change;
    switch (m->api_key) {
    case API_START_PARTITION_RAFT_GROUP: read_starts(m, body, arena, out); break;
    case API_STOP_PARTITION_RAFT_GROUP: read_stops(m, body, arena, out); break;
    default:
        change_replica_response_decode(body, 0, arena, &change);
        *out = (struct outcome){ change.error_code == 0, change.error_code, change.error_message };
        break;
    }
    return reader_done(body);
}

static void take_outcome(struct errand *e, const struct outcome *o)
{
    char escaped[TRACE_ESCAPED_SIZE], error[160];
    if (o->is_success) {
        end(e, STATUS_OK, NULL);
        return;
    }
    enum status why = status_of_code(o->error_code);
    bool has_text = !slice_is_null(o->error);
    snprintf(error, sizeof error, "%s%s%.120s", status_name(why), has_text ? ": " : "",
             has_text ? trace_escape(o->error, escaped) : "");
    /* A start that has timed out goes on at the broker, and the next heartbeat reports it. */
    if (why == STATUS_TIMED_OUT && kinds[e->action.kind].api_key == API_START_PARTITION_RAFT_GROUP)
        leave(e, error);
    else
        end(e, why, error);
}

static void on_answer(struct call *c, enum status result, struct reader *body)
{
    struct errand_message *m = CONTAINER_OF(c, struct errand_message, call);
    struct outcome outcomes[LIMIT_COMMAND_BATCH] = { 0 };
    struct arena arena;
    arena_init(&arena, MESSAGE_ARENA_BYTES);
    if (result == STATUS_OK) result = read_outcomes(m, body, &arena, outcomes);
    for (uint32_t i = 0; i < m->n; i++) {
        struct errand *e = LIST_ENTRY(list_pop_front(&m->errands), struct errand, in_message);
        if (e->is_forgotten)
            errand_free(e);
        else if (result != STATUS_OK)
            end(e, result, status_text(result));
        else
            take_outcome(e, &outcomes[i]);
    }
    arena_close(&arena);
    free(m);
}
