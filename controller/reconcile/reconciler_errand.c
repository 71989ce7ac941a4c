/* A request to a broker                               and when it fails
 * 1 errand_start   the attempt begins                  its deadline ends it, whatever happens
 * 2 errand_go      its link is up: encode, send        down: waits for on_peer_up
 * 3 on_answer      obeyed: said so                     refused, link lost, too late: the attempt has
 *                                                      failed with that text, and backs off
 *                  a start that goes on over there:    its deadline
 *                  the attempt, too, till a report
 * The fence (term, applied index) is stamped when it is sent, so a retry carries the present one. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/rpc/call.h"
#include "controller/reconcile/reconciler_private.h"
#include "proto/gen/api.h"
#include "proto/gen/change_replica.h"
#include "proto/gen/start_partition_raft_group.h"
#include "proto/gen/stop_partition_raft_group.h"
#include "proto/status_code.h"

/* Exists while the broker has a request in flight. */
struct broker_errands {
    int32_t broker;
    size_t n;
    UT_hash_handle hh;
};

struct errand {
    struct reconciler *reconciler;
    struct action action;
    char topic[LIMIT_TOPIC_NAME + 1]; /* action.topic */
    struct uuid
        folder_id; /* of the broker when this was decided: it may come back with a new one */
    struct call call;
    bool is_sent, is_forgotten;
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

static void encode_start(const struct errand *e, struct writer *w)
{
    struct start_partition_raft_group_request q;
    struct node_member members[PLAN_REPLICAS_MAX];
    const struct action *a = &e->action;
    struct arena arena;
    arena_init(&arena, MIB(1));
    start_partition_raft_group_request_init(&q);
    q.fence = fence_now(e->reconciler);
    q.raft_group = a->raft_group;
    q.topic_name = slice_of_text(e->topic);
    q.topic_id = a->topic_id;
    q.partition = a->partition;
    q.replica_id = a->replica_id;
    q.folder_id = e->folder_id;
    for (size_t i = 0; i < a->members_n; i++)
        members[i] = member_of(e->reconciler, a->members[i].broker, a->members[i].replica_id,
                               a->members[i].voter);
    q.members = (struct node_member_array){ .at = members, .n = (uint32_t)a->members_n };
    q.is_join = a->join;
    q.refound_from_replica_id = a->refound_from;
    if (!topic_configs(e, &arena, &q.configs)) writer_fail(w, STATUS_TOO_BIG);
    start_partition_raft_group_request_encode(w, 0, &q);
    arena_close(&arena);
}

static void encode_stop(const struct errand *e, struct writer *w)
{
    struct stop_partition_raft_group_request q;
    const struct action *a = &e->action;
    stop_partition_raft_group_request_init(&q);
    q.fence = fence_now(e->reconciler);
    q.raft_group = a->raft_group;
    q.topic_name = slice_of_text(e->topic);
    q.topic_id = a->topic_id;
    q.partition = a->partition;
    q.replica_id = a->replica_id;
    q.is_erase = a->kind == ACTION_ERASE;
    stop_partition_raft_group_request_encode(w, 0, &q);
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
    uint64_t took_us = e->is_sent ? env_now_us(r->opts.env) - e->sent_us : 0;
    histogram_add(metric_histogram(r->durations, &metric), took_us);
    ++*metric_counter(r->totals, (const char *const[]){ metric, is_ok ? "success" : "error" });
}

static void tell_undone(const struct errand *e, const char *why)
{
    char name[LIMIT_ADDRESS];
    TRACE_WARN(e->reconciler->opts.env->trace,
               "broker did not complete request action=%s partition=%s-%d raft_group=%" PRIu64
               " address=%s error=\"%s\"",
               action_name(e->action.kind), e->topic, e->action.partition, e->action.raft_group,
               peer_name(e, name), why);
}

static void end(struct errand *e, const char *error)
{
    struct reconciler *r = e->reconciler;
    struct attempt_key key = e->action.key;
    count(e, error == NULL);
    if (error == NULL)
        tell_done(e);
    else
        tell_undone(e, error);
    errand_free(e);
    reconciler_ended(r, key, error);
}

/* A slow disk over there is no failure: to be tried again, or to be replaced by another, would only
 * make it slower. */
static void leave(struct errand *e, const char *why)
{
    count(e, false);
    tell_undone(e, why);
    reconciler_poke(e->reconciler); /* the broker has room for another request */
    errand_free(e);
}

static void errand_go(struct errand *e)
{
    struct reconciler *r = e->reconciler;
    struct process_id broker = { e->action.broker, PROCESS_BROKER };
    struct writer w;
    tell_connected(e);
    env_timer_stop(r->opts.env, &e->deadline);
    call_begin(&e->call, mesh_link(r->opts.node->mesh, broker), kinds[e->action.kind].api_key, 0,
               &w);
    switch (kinds[e->action.kind].api_key) {
    case API_START_PARTITION_RAFT_GROUP: encode_start(e, &w); break;
    case API_STOP_PARTITION_RAFT_GROUP: encode_stop(e, &w); break;
    default: encode_change(e, &w); break;
    }
    uint64_t now_ms = reconciler_now_ms(r);
    e->is_sent = true;
    e->sent_us = env_now_us(r->opts.env);
    call_send(&e->call, &w, e->until_ms > now_ms ? e->until_ms - now_ms : 1, on_answer);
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
    if (mesh_is_up(r->opts.node->mesh, (struct process_id){ action->broker, PROCESS_BROKER }))
        errand_go(e);
    else /* a little sooner than the attempt's own end, which knows no reason */
        env_timer_start(r->opts.env, &e->deadline, r->opts.request_timeout_ms * 9 / 10, on_waited);
}

static void on_waited(struct env_timer *t)
{
    struct errand *e = CONTAINER_OF(t, struct errand, deadline);
    char name[LIMIT_ADDRESS], why[128];
    snprintf(why, sizeof why, "cannot reach the broker at %.60s, its advertised control address",
             peer_name(e, name));
    end(e, why);
}

void errands_on_peer_up(struct reconciler *r, struct process_id p)
{
    LIST_FOR_EACH(it, &r->errands)
    {
        struct errand *e = LIST_ENTRY(it, struct errand, node);
        if (!e->is_sent && p.role == PROCESS_BROKER && e->action.broker == p.node_id) errand_go(e);
    }
}

/* Calls in flight still come back, each to its own errand, which then goes without a word. */
void errands_forget(struct reconciler *r)
{
    LIST_FOR_EACH_SAFE(it, &r->errands)
    {
        struct errand *e = LIST_ENTRY(it, struct errand, node);
        if (e->is_forgotten) continue;
        e->is_forgotten = true;
        if (e->is_sent)
            call_cancel(&e->call);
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

static void refused(int16_t code, struct slice text, char out[160])
{
    char escaped[TRACE_ESCAPED_SIZE];
    snprintf(out, 160, "%s%s%.*s", status_name(status_of_code(code)),
             slice_is_null(text) ? "" : ": ", 120,
             slice_is_null(text) ? "" : trace_escape(text, escaped));
}

/* "" = obeyed. *goes_on: not done yet, and the next report tells. */
static enum status read_answer(const struct errand *e, struct reader *body, struct arena *arena,
                               char error[160], bool *goes_on)
{
    struct start_partition_raft_group_response start;
    struct stop_partition_raft_group_response stop;
    struct change_replica_response change;
    error[0] = '\0';
    switch (kinds[e->action.kind].api_key) {
    case API_START_PARTITION_RAFT_GROUP:
        start_partition_raft_group_response_decode(body, 0, arena, &start);
        if (!start.is_success) refused(start.error_code, start.error, error);
        *goes_on = !start.is_success && status_of_code(start.error_code) == STATUS_TIMED_OUT;
        break;
    case API_STOP_PARTITION_RAFT_GROUP:
        stop_partition_raft_group_response_decode(body, 0, arena, &stop);
        if (!stop.is_success) refused(stop.error_code, stop.error, error);
        break;
    default:
        change_replica_response_decode(body, 0, arena, &change);
        if (change.error_code != 0) refused(change.error_code, change.error_message, error);
        break;
    }
    return reader_done(body);
}

static void on_answer(struct call *c, enum status result, struct reader *body)
{
    struct errand *e = CONTAINER_OF(c, struct errand, call);
    char error[160];
    bool goes_on = false;
    struct arena arena;
    if (e->is_forgotten) {
        errand_free(e);
        return;
    }
    arena_init(&arena, KIB(64));
    if (result == STATUS_OK) result = read_answer(e, body, &arena, error, &goes_on);
    if (result != STATUS_OK) snprintf(error, sizeof error, "%s", status_text(result));
    if (result == STATUS_OK && goes_on)
        leave(e, error);
    else
        end(e, error[0] == '\0' ? NULL : error);
    arena_close(&arena);
}
