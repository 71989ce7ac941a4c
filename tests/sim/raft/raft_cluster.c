#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "tests/sim/raft/raft_cluster_private.h"

/* ---- nodes ---- */

static void folder_of(uint64_t replica_id, char out[256])
{
    snprintf(out, 256, "data/g%d-r%" PRIu64, CLUSTER_GROUP, replica_id);
}

static struct rlog_id id_of(uint64_t replica_id)
{
    return (struct rlog_id){ .cluster_id = { { 1 } },
                             .topic_id = { { 2 } },
                             .partition = 3,
                             .raft_group = CLUSTER_GROUP,
                             .replica_id = replica_id };
}

static void node_dispose(void *arg)
{
    struct node *n = arg;
    if (n->host != NULL) host_free(n->host);
    n->host = NULL;
    for (int i = 1; i <= CLUSTER_REPLICAS; i++) {
        free(n->machines[i]);
        n->machines[i] = NULL;
        n->replicas[i] = NULL;
    }
}

static void replica_begin(struct node *n, uint64_t replica_id, bool is_new)
{
    struct cluster *c = n->c;
    struct machine *m = n->machines[replica_id];
    if (m == NULL) m = n->machines[replica_id] = calloc(1, sizeof *m);
    *m = (struct machine){ .c = c,
                           .replica_id = replica_id,
                           .node = n->number,
                           .env = sim_process_env(n->process),
                           .hash = 1,
                           .applied_index = 2 };
    struct replica_spec spec = {
        .id = id_of(replica_id),
        .options = { .segment_bytes = c->opts.segment_bytes },
        .machine = c->opts.has_state_files ? &cluster_machine : &cluster_plain_machine,
        .machine_arg = m,
        .is_new = is_new,
        .known_n = c->told_n,
    };
    folder_of(replica_id, spec.folder);
    memcpy(spec.known, c->told, sizeof spec.known);
    enum status s = host_start_replica(n->host, &spec, &n->replicas[replica_id]);
    ASSERT(s == STATUS_OK);
    n->hosts[replica_id] = true;
}

static void host_begin(struct node *n)
{
    struct env *env = sim_process_env(n->process);
    struct err err;
    struct hard_state *hs = NULL;
    account_init(&n->account, MIB(256));
    enum status s = hard_state_open(env, "data/hard-state", true, &hs, &err);
    ASSERT(s == STATUS_OK);
    struct host_options ho = {
        .env = env,
        .account = &n->account,
        .self = { .node_id = n->number, .role = PROCESS_BROKER },
        .boot = ++n->boot,
        .data_folder = "data",
        .hard_state = hs,
        .sync_mode = SYNC_AUTO,
        .segment_bytes = n->c->opts.segment_bytes,
        .tail_budget_bytes = n->c->opts.tail_bytes,
        .election_timeout_ms = CLUSTER_ELECTION_MS,
        .tick_ms = CLUSTER_TICK_MS,
        .send_frame = cluster_send_frame,
        .peer_queued_bytes = cluster_peer_queued_bytes,
        .ask = cluster_ask,
        .ask_cancel = cluster_ask_cancel,
        .owner = n,
    };
    s = host_new(&ho, &n->host, &err);
    ASSERT(s == STATUS_OK);
    if (n->c->opts.sleeps) cluster_allow_sleep(n);
}

static void node_links_up(void *arg)
{
    struct node *n = arg;
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (i != n->number && cluster_is_alive(n->c, i) && !n->c->pipes[n->number][i].is_cut)
            host_peer_up(n->host, (struct process_id){ .node_id = i, .role = PROCESS_BROKER });
}

static void node_boot(void *arg)
{
    struct node *n = arg;
    host_begin(n);
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++)
        if (n->hosts[id]) replica_begin(n, id, false);
    node_links_up(n);
}

struct founding {
    struct node *node;
    uint64_t replica_id;
    const struct member *members;
    size_t members_n;
};

static void found_here(void *arg)
{
    struct founding *f = arg;
    struct err err = { .text = "" };
    struct env *env = sim_process_env(f->node->process);
    char folder[256];
    struct rlog_id id = id_of(f->replica_id);
    folder_of(f->replica_id, folder);
    enum status s = replica_create_folder(env, folder, &id, f->members, f->members_n, &err);
    ASSERT(s == STATUS_OK);
    replica_begin(f->node, f->replica_id, true);
}

static void make_data_folder(void *arg)
{
    struct node *n = arg;
    struct env *env = sim_process_env(n->process);
    ASSERT(env_path_make_folder(env, "data") == STATUS_OK);
    ASSERT(env_path_sync_folder(env, ".") == STATUS_OK);
}

static void node_is_gone(struct cluster *c, int node);

static void on_death(void *arg, struct sim_process *p)
{
    struct cluster *c = arg;
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (c->nodes[i].process == p && sim_process_fatal(p) != NULL && !c->opts.may_die) {
            fprintf(stderr, "node %d died: %s\n", i, sim_process_fatal(p));
            abort();
        }
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (c->nodes[i].process == p) node_is_gone(c, i); /* sim_disk_crash_at */
}

static void oracle_begin(struct cluster *c)
{
    c->chain = calloc(ORACLE_MAX, sizeof *c->chain);
    c->crc = calloc(ORACLE_MAX, sizeof *c->crc);
    c->applied_ms = calloc(ORACLE_MAX, sizeof *c->applied_ms);
    c->acked_index = calloc(ACKS_MAX, sizeof *c->acked_index);
    c->acked_crc = calloc(ACKS_MAX, sizeof *c->acked_crc);
    c->leader_of_term = calloc(TERMS_MAX, sizeof *c->leader_of_term);
}

struct cluster *raft_cluster_new(uint64_t seed, const struct cluster_opts *o)
{
    struct cluster *c = calloc(1, sizeof *c);
    struct sim_opts so = o->sim != NULL ? *o->sim : sim_opts_default();
    so.on_death = on_death;
    so.print = so.print || getenv("SIM_PRINT") != NULL;
    so.on_death_arg = c;
    c->opts = *o;
    if (c->opts.segment_bytes == 0) c->opts.segment_bytes = MIB(64);
    if (c->opts.tail_bytes == 0) c->opts.tail_bytes = MIB(64);
    if (c->opts.link_ms.max == 0) c->opts.link_ms = (struct sim_range){ 1, 1 };
    c->sim = sim_new(seed, &so);
    if (cluster_is_honest(c)) oracle_begin(c);
    list_init(&c->all_writes);
    list_init(&c->all_compactions);
    list_init(&c->all_changes);
    struct member first[MEMBERS_MAX];
    for (size_t i = 0; i < o->voters; i++)
        first[i] = (struct member){ (int32_t)i + 1, i + 1, MEMBER_VOTER };
    memcpy(c->told, first, sizeof first);
    c->told_n = o->voters;
    for (int a = 1; a <= CLUSTER_NODES; a++)
        for (int b = 1; b <= CLUSTER_NODES; b++) {
            c->pipes[a][b].c = c;
            c->pipes[a][b].ms = c->opts.link_ms;
            list_init(&c->pipes[a][b].flights);
        }
    for (int i = 1; i <= CLUSTER_NODES; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%d", i);
        struct node *n = &c->nodes[i];
        n->c = c;
        n->number = i;
        n->disk = sim_disk_new(c->sim, o->disk);
        n->process = sim_process_new(c->sim, name, n->disk);
        sim_process_set_root(n->process, n, node_dispose);
        sim_process_call(n->process, make_data_folder, n);
    }
    for (int i = 1; i <= CLUSTER_NODES; i++) {
        struct node *n = &c->nodes[i];
        sim_process_call(n->process, node_boot, n);
        if ((size_t)i > o->voters) continue;
        c->home[i] = i;
        struct founding f = { n, (uint64_t)i, first, o->voters };
        sim_process_call(n->process, found_here, &f);
    }
    for (int i = 1; i <= CLUSTER_NODES; i++)
        sim_process_call(c->nodes[i].process, node_links_up, &c->nodes[i]);
    return c;
}

void raft_cluster_free(struct cluster *c)
{
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (cluster_is_alive(c, i)) cluster_crash(c, i, SIM_KILL);
    while (c->flights > 0) sim_run_for(c->sim, 100); /* frames and questions end by themselves */
    sim_free(c->sim);
    cluster_orders_free(c);
    free(c->chain);
    free(c->crc);
    free(c->applied_ms);
    free(c->acked_index);
    free(c->acked_crc);
    free(c->leader_of_term);
    free(c);
}

struct sim *cluster_sim(struct cluster *c)
{
    return c->sim;
}

struct sim_process *cluster_process(struct cluster *c, int node)
{
    return c->nodes[node].process;
}

struct sim_disk *cluster_disk(struct cluster *c, int node)
{
    return c->nodes[node].disk;
}

struct host *cluster_host(struct cluster *c, int node)
{
    return c->nodes[node].host;
}

bool cluster_is_alive(struct cluster *c, int node)
{
    return c->nodes[node].process != NULL && sim_process_is_alive(c->nodes[node].process);
}

/* ---- processes ---- */

static void node_is_gone(struct cluster *c, int node)
{
    c->nodes[node].host = NULL;
    for (int i = 1; i <= CLUSTER_REPLICAS; i++) c->nodes[node].replicas[i] = NULL;
    for (int i = 1; i <= CLUSTER_NODES; i++) {
        if (i == node) continue;
        cluster_pipe_break(c, i, node, c->opts.hints && !c->pipes[i][node].is_cut);
        cluster_pipe_break(c, node, i, false);
    }
}

void cluster_crash(struct cluster *c, int node, enum sim_crash how)
{
    sim_process_crash(c->nodes[node].process, how);
    node_is_gone(c, node);
}

void cluster_restart(struct cluster *c, int node)
{
    struct node *n = &c->nodes[node];
    sim_process_restart(n->process);
    sim_process_set_root(n->process, n, node_dispose);
    sim_process_call(n->process, node_boot, n);
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (i != node) cluster_pipe_mend(c, i, node);
}

static void on_host_closed(struct host_close *op)
{
    struct node *n = CONTAINER_OF(op, struct node, closing);
    n->is_closed = true;
}

struct stopping {
    struct node *node;
    uint64_t transfer_ms;
};

static void stop_here(void *arg)
{
    struct stopping *s = arg;
    s->node->is_closed = false;
    s->node->closing.cb = on_host_closed;
    host_close_start(s->node->host, s->transfer_ms, &s->node->closing);
}

static bool is_closed(void *arg)
{
    return ((struct node *)arg)->is_closed;
}

static void free_here(void *arg)
{
    node_dispose(arg);
}

bool cluster_stop(struct cluster *c, int node, uint64_t transfer_ms)
{
    struct node *n = &c->nodes[node];
    struct stopping s = { n, transfer_ms };
    sim_process_call(n->process, stop_here, &s);
    if (!sim_run_until(c->sim, is_closed, n, 10000)) return false;
    for (int i = 1; i <= CLUSTER_NODES; i++)
        cluster_link_news(c, node, i, false, true); /* links outlive it */
    sim_process_call(n->process, free_here, n);
    size_t left_behind = sim_process_exit(n->process);
    ASSERT(left_behind == 0);
    node_is_gone(c, node);
    return true;
}

/* ---- replicas ---- */

struct replica *cluster_replica(struct cluster *c, uint64_t replica_id)
{
    int node = c->home[replica_id];
    if (node == 0 || !cluster_is_alive(c, node)) return NULL;
    return c->nodes[node].replicas[replica_id];
}

static struct machine *machine_of(struct cluster *c, uint64_t replica_id)
{
    return cluster_replica(c, replica_id) == NULL
               ? NULL
               : c->nodes[c->home[replica_id]].machines[replica_id];
}

struct replica_facts cluster_facts(struct cluster *c, uint64_t replica_id)
{
    struct replica_facts f = { .state = REPLICA_CLOSING };
    struct replica *r = cluster_replica(c, replica_id);
    if (r != NULL) replica_facts(r, &f);
    return f;
}

int cluster_node_of(struct cluster *c, uint64_t replica_id)
{
    return c->home[replica_id];
}

enum status cluster_stopped(struct cluster *c, uint64_t replica_id)
{
    struct machine *m = machine_of(c, replica_id);
    return m == NULL ? STATUS_OK : m->stopped;
}

uint64_t cluster_leader(struct cluster *c)
{
    uint64_t leader = 0;
    uint32_t term = 0;
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++) {
        struct replica_facts f = cluster_facts(c, id);
        if (f.serving && f.term > term) {
            leader = id;
            term = f.term;
        }
    }
    return leader;
}

static bool is_member(struct cluster *c, uint64_t leader, uint64_t replica_id)
{
    struct replica_facts f = cluster_facts(c, leader);
    for (size_t i = 0; i < f.members_n; i++)
        if (f.members[i].replica_id == replica_id) return true;
    return leader == 0;
}

/* The newest Start names the members and the new one; who was removed long ago is not named. */
static void told_add(struct cluster *c, struct member m)
{
    size_t n = 0;
    for (size_t i = 0; i < c->told_n; i++)
        if (c->told[i].replica_id != m.replica_id &&
            (c->told_n < MEMBERS_MAX || is_member(c, cluster_leader(c), c->told[i].replica_id)))
            c->told[n++] = c->told[i];
    ASSERT(n < MEMBERS_MAX);
    c->told[n++] = m;
    c->told_n = n;
}

void cluster_start_newcomer(struct cluster *c, int node, uint64_t replica_id)
{
    struct founding f = { &c->nodes[node], replica_id, NULL, 0 };
    c->home[replica_id] = node;
    told_add(c, (struct member){ node, replica_id, MEMBER_STANDBY });
    cluster_tell_members(c);
    sim_process_call(c->nodes[node].process, found_here, &f);
}

static void tell_here(void *arg)
{
    struct node *n = arg;
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++)
        if (n->replicas[id] != NULL) replica_set_known(n->replicas[id], n->c->told, n->c->told_n);
}

void cluster_tell_members(struct cluster *c)
{
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (cluster_is_alive(c, i)) sim_process_call(c->nodes[i].process, tell_here, &c->nodes[i]);
}

struct stop_one {
    struct replica_close close;
    struct node *node;
    uint64_t replica_id;
    bool is_over;
};

static void on_replica_closed(struct replica_close *op)
{
    struct stop_one *s = CONTAINER_OF(op, struct stop_one, close);
    s->is_over = true;
}

static void stop_replica_here(void *arg)
{
    struct stop_one *s = arg;
    host_stop_replica(s->node->host, s->node->replicas[s->replica_id], &s->close,
                      on_replica_closed);
    s->node->replicas[s->replica_id] = NULL;
    s->node->hosts[s->replica_id] = false;
}

static bool stop_is_over(void *arg)
{
    return ((struct stop_one *)arg)->is_over;
}

void cluster_stop_replica(struct cluster *c, int node, uint64_t replica_id)
{
    struct stop_one s = { .node = &c->nodes[node], .replica_id = replica_id };
    sim_process_call(s.node->process, stop_replica_here, &s);
    bool over = sim_run_until(c->sim, stop_is_over, &s, 10000);
    ASSERT(over);
    free(s.node->machines[replica_id]);
    s.node->machines[replica_id] = NULL;
}

struct start_one {
    struct node *node;
    uint64_t replica_id;
};

static void start_replica_here(void *arg)
{
    struct start_one *s = arg;
    replica_begin(s->node, s->replica_id, false);
}

void cluster_start_replica(struct cluster *c, int node, uint64_t replica_id)
{
    struct start_one s = { &c->nodes[node], replica_id };
    sim_process_call(s.node->process, start_replica_here, &s);
}

/* ---- time ---- */

void cluster_run(struct cluster *c, uint64_t ms)
{
    sim_run_for(c->sim, ms);
}

static bool has_leader(void *arg)
{
    return cluster_leader(arg) != 0;
}

uint64_t cluster_run_until_leader(struct cluster *c, uint64_t max_ms)
{
    sim_run_until(c->sim, has_leader, c, max_ms);
    return cluster_leader(c);
}

struct until {
    struct cluster *c;
    uint64_t replica_id, index;
    enum replica_state state;
};

static bool until_applied(void *arg)
{
    struct until *u = arg;
    struct replica_facts f = cluster_facts(u->c, u->replica_id);
    return f.state != REPLICA_CLOSING && f.applied_index >= u->index;
}

bool cluster_run_until_applied(struct cluster *c, uint64_t replica_id, uint64_t index,
                               uint64_t max_ms)
{
    struct until u = { .c = c, .replica_id = replica_id, .index = index };
    return sim_run_until(c->sim, until_applied, &u, max_ms);
}

static bool until_state(void *arg)
{
    struct until *u = arg;
    return cluster_facts(u->c, u->replica_id).state == u->state;
}

bool cluster_run_until_state(struct cluster *c, uint64_t replica_id, enum replica_state state,
                             uint64_t max_ms)
{
    struct until u = { .c = c, .replica_id = replica_id, .state = state };
    return sim_run_until(c->sim, until_state, &u, max_ms);
}

static bool is_even(void *arg)
{
    struct cluster *c = arg;
    uint64_t leader = cluster_leader(c);
    if (leader == 0) return false;
    struct replica_facts l = cluster_facts(c, leader);
    if (l.applied_index != l.last_index) return false;
    for (size_t i = 0; i < l.members_n; i++) {
        if (cluster_replica(c, l.members[i].replica_id) == NULL) continue;
        struct replica_facts f = cluster_facts(c, l.members[i].replica_id);
        if (f.applied_index != l.last_index || f.last_index != l.last_index || f.term != l.term)
            return false;
    }
    return true;
}

bool cluster_run_until_even(struct cluster *c, uint64_t max_ms)
{
    return sim_run_until(c->sim, is_even, c, max_ms);
}

static void low_here(void *host)
{
    host_set_disk_low(host, true);
}

static void not_low_here(void *host)
{
    host_set_disk_low(host, false);
}

void cluster_set_disk_low(struct cluster *c, int node, bool is_low)
{
    sim_process_call(c->nodes[node].process, is_low ? low_here : not_low_here,
                     cluster_host(c, node));
}

bool cluster_may_answer(struct cluster *c, uint64_t replica_id)
{
    struct replica *r = cluster_replica(c, replica_id);
    return r != NULL && replica_may_answer(r);
}

static void print_replica(struct cluster *c, uint64_t id)
{
    struct replica_facts f = cluster_facts(c, id);
    struct replica *r = cluster_replica(c, id);
    struct rlog_facts log = { .base_index = 0 };
    if (r == NULL) return;
    if (replica_log(r) != NULL) rlog_facts(replica_log(r), &log);
    fprintf(stderr,
            "n%d replica %2" PRIu64 " state=%d role=%d term=%u leader=%" PRIu64 " commit=%" PRIu64
            " applied=%" PRIu64 " base=%" PRIu64 " X=%" PRIu64 " durable=%" PRIu64 " last=%" PRIu64
            " (term %u) conf=%" PRIu64 "%s:",
            c->home[id], id, f.state, f.role, f.term, f.leader, f.commit_index, f.applied_index,
            log.base_index, log.checkpoint.index, log.durable_index, log.last_index, log.last_term,
            f.configuration_index, f.configuration_committed ? "" : "?");
    for (size_t i = 0; i < f.members_n; i++)
        fprintf(stderr, " %d/%" PRIu64 "%s(%" PRIu64 ")", f.members[i].node_id,
                f.members[i].replica_id, f.members[i].role == MEMBER_VOTER ? "v" : "s",
                f.match_index[i]);
    fprintf(stderr, " %s\n", f.problem == NULL ? "" : f.problem);
}

void cluster_print(struct cluster *c)
{
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++) print_replica(c, id);
}

uint64_t cluster_hits(struct cluster *c, enum guard_rule rule)
{
    uint64_t n = 0;
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (c->nodes[i].host != NULL && cluster_is_alive(c, i))
            n += host_guard_hits(c->nodes[i].host)->n[rule];
    return n;
}
