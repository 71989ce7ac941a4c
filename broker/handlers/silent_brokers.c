/* 1. A broker announces that it leads a partition, which it does only after a majority has elected it.
 *    The former leader becomes a suspect, and is pinged.
 * 2. The suspect is hidden once it has been silent for CONFIRM_MS, no connected broker follows it, and
 *    it leads no partition that could replace it. A round of reconnections begins, unless the broker
 *    has caused too many. So far that concerns only clients that can repeat their requests safely.
 * 3. When its session has ended, it is hidden from all others too, and a second round reaches the
 *    producers without a producer id. They repeat whatever the broker has not answered, so telling them
 *    of a short stall would double the records that it had already replicated.
 * 4. The suspect is forgotten when it responds, or after HIDDEN_MS.
 *
 * After an ordinary leadership transfer the ping is answered. A broker that has crashed refuses
 * connections, so its clients have noticed by themselves, and it is never hidden.
 *
 * The last part of this file is what the silent broker itself does when it returns. */
#include "broker/handlers/silent_brokers.h"

#include <stdlib.h>

#include "broker/agent/offline_brokers.h"
#include "broker/handlers/topic_view.h"
#include "broker/metadata/cluster_announcements.h"
#include "common/base/assert.h"
#include "common/raft/stall.h"
#include "common/rpc/mesh_probe.h"
#include "proto/gen/fetch.h"

enum {
    TICK_MS = 100,
    CONFIRM_MS = 500,
    /* Step 3 waits at least this long. A session can also end because the controllers are unreachable. */
    SHORT_STALL_MS = 6000,
    HIDDEN_MS = 300000,      /* by then, librdkafka has refreshed its metadata by itself */
    AFTER_STALL_MS = 3000,   /* until a broker has heard what happened during its stall */
    RETURN_DELAY_MS = 3000,  /* until the other survivors have heard of a return too */
    AFTER_RETURN_MS = 30000, /* to find a moment at which an admin client is idle */
    LINK_IDLE_MS = 2000,     /* a link that is in use is pinged sooner */
};

enum peer_state { PEER_RESPONSIVE, PEER_SUSPECTED, PEER_HIDDEN };

struct peer {
    int32_t node_id;
    enum peer_state state;
    bool is_expired;           /* it is hidden, and its session has ended */
    bool has_round[AUDIENCES]; /* since it was hidden */
    uint64_t suspected_us;
    uint64_t paid_until_ms; /* each round adds SILENT_BROKER_INTERVAL_MS */
    UT_hash_handle hh;
};

struct silent_brokers {
    struct broker *broker;
    struct peer *peers; /* at most one for each broker that has been in the metadata */
    struct client_reconnects *reconnects;
    struct env_timer tick;
    bool has_hidden;          /* with a round, as of the last tick */
    uint64_t admins_until_ms; /* a hidden broker has returned, and admin clients are told */
    /* Of this broker's own silence; 0 if there is none. */
    uint64_t lost_group;  /* a Raft group that it has stopped leading without a transfer */
    uint64_t returned_us; /* when it heard of that group's new leader */
};

static struct peer *find(const struct silent_brokers *s, int32_t node_id)
{
    struct peer *p;
    HASH_FIND(hh, s->peers, &node_id, sizeof node_id, p);
    return p;
}

static struct process_id process_of(const struct peer *p)
{
    return (struct process_id){ p->node_id, PROCESS_BROKER };
}

static bool has_responded(const struct silent_brokers *s, const struct peer *p)
{
    const struct link *link = mesh_link(s->broker->node.mesh, process_of(p));
    return link == NULL || (link_is_up(link) && link_heard_us(link) > p->suspected_us);
}

bool silent_brokers_include(const struct silent_brokers *s, int32_t node_id)
{
    const struct peer *p = find(s, node_id);
    return p != NULL && p->state == PEER_HIDDEN && !has_responded(s, p) &&
           !broker_is_followed(s->broker, node_id);
}

bool silent_brokers_hide_from(const struct silent_brokers *s, const struct caller *caller,
                              int32_t node_id)
{
    return silent_brokers_include(s, node_id) &&
           (find(s, node_id)->is_expired || client_repeats_safely(caller));
}

void silent_brokers_note_told(struct silent_brokers *s, struct caller *caller)
{
    for (const struct peer *p = s->peers; p != NULL; p = p->hh.next)
        if (silent_brokers_hide_from(s, caller, p->node_id))
            client_reconnects_note_told(s->reconnects, caller);
}

/* librdkafka uses no fetch session, and accepts a response that has only one of its partitions. */
bool silent_brokers_interrupt_fetch(struct silent_brokers *s, struct request *r)
{
    if (!s->has_hidden || r->caller == NULL) return false;
    const struct fetch_request *q = REQUEST_DECODED(r, fetch);
    if (q->session_id != 0 || q->topics.n == 0 || q->topics.at[0].partitions.n == 0 ||
        !client_reconnects_claim_fetch(s->reconnects, r->caller))
        return false;
    struct fetch_partition_result partition;
    fetch_partition_result_init(&partition);
    partition.index = q->topics.at[0].partitions.at[0].index;
    partition.error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    partition.high_watermark = -1;
    struct fetch_topic_result topic = { q->topics.at[0].name, q->topics.at[0].topic_id,
                                        .partitions = { .at = &partition, .n = 1 } };
    struct fetch_response a = { .topics = { .at = &topic, .n = 1 } };
    REQUEST_RESPOND(r, fetch, &a);
    return true;
}

struct leader_search {
    const struct broker *broker;
    const struct cluster_broker *suspect;
    bool is_found;
};

static void search_topic(void *arg, const struct cluster_topic *t)
{
    struct leader_search *q = arg;
    int32_t node_id = q->suspect->node_id;
    for (size_t i = 0; i < t->partitions_n && !q->is_found; i++) {
        const struct cluster_partition *p = &t->partitions[i];
        if (p->replicas_n < 3) continue; /* it cannot elect a successor, so it is not waited for */
        if (p->leader_broker == node_id && !q->suspect->is_silent)
            q->is_found = true;
        else if (p->leader_broker == node_id || p->leader_broker < 0)
            q->is_found = partition_view_leader(q->broker, t, p) == node_id;
    }
}

/* Clients may reach a broker that this one does not, and must keep it for as long as it may lead.
 * A partition without a known successor counts until the controllers miss the broker too. */
static bool may_lead(const struct broker *b, int32_t node_id)
{
    struct leader_search q = { b, cluster_broker(b->cluster, node_id),
                               broker_is_followed(b, node_id) };
    if (!q.is_found) cluster_each_known_topic(b->cluster, search_topic, &q);
    return q.is_found;
}

static void search_small_partitions(void *arg, const struct cluster_topic *t)
{
    struct leader_search *q = arg;
    for (size_t i = 0; i < t->partitions_n; i++) {
        const struct cluster_partition *p = &t->partitions[i];
        for (size_t j = 0; p->replicas_n < 3 && j < p->replicas_n; j++)
            q->is_found |= p->replicas[j].broker == q->suspect->node_id;
    }
}

/* A producer of such a partition must keep its connection to the broker. If it then learned of the
 * other partitions' new leaders, new records would overtake those that wait on that connection. A
 * survivor cannot know which producers these are, so it leaves all of them alone. */
static bool is_irreplaceable(const struct broker *b, int32_t node_id)
{
    struct leader_search q = { b, cluster_broker(b->cluster, node_id), false };
    if (q.suspect != NULL) cluster_each_known_topic(b->cluster, search_small_partitions, &q);
    return q.is_found;
}

static bool is_due(const struct silent_brokers *s, const struct peer *p)
{
    const struct broker *b = s->broker;
    return env_now_us(b->env) - p->suspected_us >= CONFIRM_MS * UINT64_C(1000) &&
           mesh_is_silent(b->node.mesh, process_of(p)) && !may_lead(b, p->node_id);
}

static void count_survivor(void *arg, struct process_id peer, struct link *link)
{
    struct reconnect_round *round = arg;
    if (peer.role != PROCESS_BROKER || peer.node_id == round->silent_id || !link_is_up(link))
        return;
    round->survivors_n++;
    round->rank += peer.node_id < round->self_id;
}

static void begin_round(struct silent_brokers *s, struct peer *p, enum reconnect_audience audience)
{
    const struct broker *b = s->broker;
    struct reconnect_round round = { .audience = audience,
                                     .silent_id = p->node_id,
                                     .self_id = b->config->node_id,
                                     .survivors_n = 1 };
    p->has_round[audience] = true;
    mesh_each(b->node.mesh, count_survivor, &round);
    client_reconnects_begin(s->reconnects, &round);
}

/* Only rounds are limited. A survivor that has none left still hides the broker, because another
 * survivor's round can send clients to it. */
static void begin_round_if_allowed(struct silent_brokers *s, struct peer *p)
{
    const struct broker *b = s->broker;
    uint64_t now_ms = env_now_ms(b->env);
    ASSERT(p->state == PEER_HIDDEN && b->config->reconnects_clients);
    if (p->has_round[AUDIENCE_SAFE_REPEATS] ||
        p->paid_until_ms > now_ms + SILENT_BROKER_INTERVAL_MS)
        return;
    if (p->paid_until_ms < now_ms) p->paid_until_ms = now_ms;
    p->paid_until_ms += SILENT_BROKER_INTERVAL_MS;
    TRACE_INFO(b->env->trace, "telling clients to leave a silent broker broker=%d clients=%s",
               p->node_id, is_irreplaceable(b, p->node_id) ? "consumers" : "all");
    begin_round(s, p, AUDIENCE_SAFE_REPEATS);
}

static bool has_lost_its_session(const struct silent_brokers *s, const struct peer *p)
{
    const struct broker *b = s->broker;
    return env_now_us(b->env) - p->suspected_us >= SHORT_STALL_MS * UINT64_C(1000) &&
           offline_brokers_include(b->agent, cluster_broker(b->cluster, p->node_id));
}

static void advance_hidden(struct silent_brokers *s, struct peer *p)
{
    begin_round_if_allowed(s, p);
    p->is_expired |= has_lost_its_session(s, p);
    if (p->is_expired && p->has_round[AUDIENCE_SAFE_REPEATS] &&
        !p->has_round[AUDIENCE_PLAIN_PRODUCERS])
        begin_round(s, p, AUDIENCE_PLAIN_PRODUCERS);
}

static void on_tick(struct env_timer *t)
{
    struct silent_brokers *s = CONTAINER_OF(t, struct silent_brokers, tick);
    const struct broker *b = s->broker;
    bool has_suspects = false, is_hiding = false;
    enum reconnect_scope scope = RECONNECT_SAFE_REPEATS;
    s->has_hidden = false;
    for (struct peer *p = s->peers; p != NULL; p = p->hh.next) {
        if (p->state == PEER_RESPONSIVE) continue;
        const struct cluster_broker *known = cluster_broker(b->cluster, p->node_id);
        if (known == NULL || known->is_stopping || has_responded(s, p) ||
            env_now_us(b->env) - p->suspected_us > HIDDEN_MS * UINT64_C(1000)) {
            if (p->state == PEER_HIDDEN && has_responded(s, p))
                s->admins_until_ms = env_now_ms(b->env) + AFTER_RETURN_MS;
            p->state = PEER_RESPONSIVE;
            p->is_expired = false;
            memset(p->has_round, 0, sizeof p->has_round);
            continue;
        }
        has_suspects = true;
        if (p->state == PEER_SUSPECTED && is_due(s, p)) p->state = PEER_HIDDEN;
        if (p->state == PEER_HIDDEN) advance_hidden(s, p);
        if (!silent_brokers_include(s, p->node_id)) continue;
        s->has_hidden |= p->has_round[AUDIENCE_SAFE_REPEATS];
        is_hiding = true;
        if (p->has_round[AUDIENCE_PLAIN_PRODUCERS] && scope == RECONNECT_SAFE_REPEATS)
            scope = RECONNECT_ALL;
        if (is_irreplaceable(b, p->node_id)) scope = RECONNECT_CONSUMERS;
    }
    if (s->has_hidden) client_reconnects_step(s->reconnects, scope);
    bool tells_admins = env_now_ms(b->env) < s->admins_until_ms;
    bool is_delayed = env_now_ms(b->env) + AFTER_RETURN_MS < s->admins_until_ms + RETURN_DELAY_MS;
    if (tells_admins && !is_delayed && !is_hiding)
        client_reconnects_step(s->reconnects, RECONNECT_ADMINS);
    if (has_suspects || tells_admins) env_timer_start(b->env, t, TICK_MS, on_tick);
}

static void on_replaced(void *arg, int32_t former_leader)
{
    struct silent_brokers *s = arg;
    const struct broker *b = s->broker;
    if (former_leader == b->config->node_id || cluster_broker(b->cluster, former_leader) == NULL)
        return;
    struct peer *p = find(s, former_leader);
    if (p == NULL) {
        p = calloc(1, sizeof *p);
        ASSERT(p != NULL);
        p->node_id = former_leader;
        HASH_ADD(hh, s->peers, node_id, sizeof p->node_id, p);
    }
    if (p->state != PEER_RESPONSIVE) return;
    p->state = PEER_SUSPECTED;
    p->suspected_us = env_now_us(b->env);
    struct mesh_probe probe = { .since_us = p->suspected_us };
    list_init(&probe.node);
    (void)mesh_probe_waits(b->node.mesh, process_of(p), &probe);
    list_remove(&probe.node); /* only its ping is needed */
    if (!env_timer_is_running(&s->tick)) env_timer_start(b->env, &s->tick, TICK_MS, on_tick);
}

/* ---- this broker's return ---- */

/* Clients and relaying brokers have repeated their requests at the new leaders. Their kernels still
 * retransmit the first copies, even from closed sockets, and a leader would execute those again.
 * A connection with traffic since the return has none left, or has been reset by its peer. */
static void end_if_abandoned(void *arg, struct connection *c)
{
    const struct silent_brokers *s = arg;
    const struct caller *caller = connection_user(c);
    bool is_broker = caller->said_hello && caller->greeting.process.role == PROCESS_BROKER;
    uint64_t active_us = connection_active_us(c), idle_us = env_now_us(s->broker->env) - active_us;
    if (is_broker && active_us < s->returned_us && idle_us > LINK_IDLE_MS * UINT64_C(1000))
        connection_close(c);
}

/* The response to a write that waited for its outcome does not show that its client is there. */
static void finish_if_abandoned(void *arg, struct connection *c)
{
    const struct silent_brokers *s = arg;
    if (connection_received_us(c) < s->returned_us && client_may_have_left(connection_user(c)))
        connection_finish(c);
}

static void fence_listener(void *arg, struct listener *l)
{
    const struct broker *b = ((const struct silent_brokers *)arg)->broker;
    if (listener_is_internal(l))
        listener_each(l, end_if_abandoned, arg);
    else if (b->config->reconnects_clients)
        listener_each(l, finish_if_abandoned, arg);
}

static bool was_stalled(const struct broker *b)
{
    uint64_t now_ms = env_now_ms(b->env), ended_ms = stall_latest(b->node.host, now_ms).ended_ms;
    return ended_ms != 0 && now_ms - ended_ms < AFTER_STALL_MS;
}

/* 1. The broker notes that it has stopped leading a partition in its own term, or just after a
 *    stall. A leadership transfer does neither.
 * 2. It has returned when it hears of another leader of that partition.
 * 3. Before it leads again, it ends the connections that have had no traffic since then. These
 *    are the links of other brokers, and the connections of clients that can be told, unless
 *    they have used acks=0. With reconnect_clients=false, it ends only the links.
 *
 * A paused process reads its socket buffers as soon as it resumes, and cannot commit those
 * requests in its old term. A virtual machine that is frozen together with its clock notices no
 * stall, and may miss step 1. */
void silent_brokers_on_leadership(struct silent_brokers *s, const struct partition *p)
{
    const struct broker *b = s->broker;
    const struct rlog_id *id = &partition_spec(p)->id;
    const struct cluster_topic *t = cluster_topic_by_id(b->cluster, id->topic_id);
    const struct cluster_partition *known = t != NULL ? cluster_partition(t, id->partition) : NULL;
    if (known == NULL || known->replicas_n < 3) return;
    struct partition_facts f;
    partition_facts(p, &f);
    /* The metadata cannot say whether it led, because the successor's announcement may arrive first. */
    bool led = f.deposed_term != 0, leads = f.role == REPLICA_LEADER;
    /* A transfer ends with a newer term. A leader that hears no majority steps down in its own. */
    if (led && !leads && (f.term == f.deposed_term || was_stalled(b)))
        s->lost_group = known->raft_group;
    if (s->lost_group == known->raft_group && f.leader_node >= 0) {
        s->lost_group = 0;
        if (f.leader_node != b->config->node_id) s->returned_us = env_now_us(b->env);
    }
    if (!leads || s->returned_us == 0) return;
    service_each_listener(b->node.service, fence_listener, s);
    s->returned_us = 0;
}

struct silent_brokers *silent_brokers_new(struct broker *b)
{
    struct silent_brokers *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->broker = b;
    s->reconnects = client_reconnects_new(b->env, b->node.service, b->node.metrics);
    if (b->config->reconnects_clients) cluster_watch_replacements(b->cluster, on_replaced, s);
    return s;
}

void silent_brokers_stop(struct silent_brokers *s)
{
    cluster_watch_replacements(s->broker->cluster, NULL, NULL);
    env_timer_stop(s->broker->env, &s->tick);
    s->has_hidden = false;
    for (struct peer *p = s->peers; p != NULL; p = p->hh.next) p->state = PEER_RESPONSIVE;
}

void silent_brokers_free(struct silent_brokers *s)
{
    if (s == NULL) return;
    struct peer *p, *next;
    HASH_ITER(hh, s->peers, p, next)
    {
        HASH_DEL(s->peers, p);
        free(p);
    }
    client_reconnects_free(s->reconnects);
    free(s);
}
