#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/internal_batch.h"
#include "proto/record.h"
#include "tests/sim/raft/raft_cluster_private.h"

/* ---- writing ---- */

struct write {
    struct list node;
    struct cluster *c;
    struct proposal proposal;
    struct replica *replica;
    struct buf *bytes;
    uint32_t crc;
};

static void write_free(struct write *w)
{
    list_remove(&w->node);
    buf_unref(w->bytes);
    free(w);
}

static void on_proposal(struct proposal *p, enum status result)
{
    struct write *w = CONTAINER_OF(p, struct write, proposal);
    struct cluster *c = w->c;
    if (result == STATUS_OK) {
        c->writes.acknowledged++;
        cluster_acknowledged(c, w->replica, p->index, p->term, w->crc);
    } else {
        c->writes.lost++;
    }
    write_free(w);
}

struct proposing {
    struct cluster *c;
    struct replica *replica;
    enum entry_type type;
    size_t value_bytes;
    enum status result;
};

static struct buf *batch_of(struct cluster *c, size_t value_bytes)
{
    uint8_t *value = calloc(1, value_bytes + 8);
    uint64_t number = ++c->value_next;
    memcpy(value, &number, sizeof number);
    bool is_cold = c->opts.has_cold_keys && number % 5 == 0;
    bool is_tombstone = number % (is_cold ? 3 : 9) == 0;
    uint8_t key =
        (uint8_t)(is_cold ? CLUSTER_HOT_KEYS + sim_random(c->sim, CLUSTER_KEYS - CLUSTER_HOT_KEYS)
                          : number * number % CLUSTER_HOT_KEYS);
    struct record record = { .timestamp_ms = 1700000000000,
                             .key = slice_of(&key, 1),
                             .value =
                                 is_tombstone ? SLICE_NULL : slice_of(value, value_bytes + 8) };
    struct buf *b = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    free(value);
    return b;
}

static struct buf *internal_of(struct cluster *c, enum entry_type type)
{
    uint64_t number = ++c->value_next;
    if (type == ENTRY_CLOSING)
        return internal_batch_closing(NULL, (struct uuid){ { 2 } }, 1700000000000);
    return internal_batch_new(NULL, (enum internal_type)type, slice_of(&number, sizeof number),
                              1700000000000);
}

static void propose_here(void *arg)
{
    struct proposing *g = arg;
    struct write *w = calloc(1, sizeof *w);
    list_init(&w->node);
    list_push_back(&g->c->all_writes, &w->node);
    w->c = g->c;
    w->replica = g->replica;
    w->bytes = g->type == ENTRY_BATCH ? batch_of(g->c, g->value_bytes) : internal_of(g->c, g->type);
    w->proposal = (struct proposal){ .type = g->type,
                                     .piece = { w->bytes, buf_slice(w->bytes) },
                                     .count = g->type == ENTRY_BATCH ? 1 : 0,
                                     .cb = on_proposal };
    g->result = replica_propose(g->replica, &w->proposal);
    if (g->result != STATUS_OK) {
        g->c->writes.refused++;
        write_free(w);
        return;
    }
    struct record_batch b;
    record_batch_view(buf_slice(w->bytes), &b);
    w->crc = b.crc;
    g->c->writes.proposed++;
}

static enum status propose(struct cluster *c, uint64_t replica_id, enum entry_type type,
                           size_t value_bytes)
{
    struct proposing g = {
        .c = c, .replica = cluster_replica(c, replica_id), .type = type, .value_bytes = value_bytes
    };
    if (g.replica == NULL) return STATUS_CLOSED;
    sim_process_call(c->nodes[c->home[replica_id]].process, propose_here, &g);
    return g.result;
}

enum status cluster_propose(struct cluster *c, uint64_t replica_id, size_t value_bytes)
{
    return propose(c, replica_id, ENTRY_BATCH, value_bytes);
}

enum status cluster_propose_type(struct cluster *c, uint64_t replica_id, enum entry_type type)
{
    return propose(c, replica_id, type, 8);
}

struct waiting {
    struct cluster *c;
    uint64_t target;
};

static bool is_acknowledged(void *arg)
{
    struct waiting *w = arg;
    return w->c->writes.acknowledged + w->c->writes.lost >= w->target;
}

bool cluster_write(struct cluster *c, uint64_t replica_id, size_t n, size_t value_bytes)
{
    uint64_t acknowledged = c->writes.acknowledged, lost = c->writes.lost;
    for (size_t i = 0; i < n;) {
        enum status s = cluster_propose(c, replica_id, value_bytes);
        if (s == STATUS_BUSY)
            sim_run_for(c->sim, 1);
        else if (s != STATUS_OK)
            return false;
        else
            i++;
    }
    struct waiting w = { c, acknowledged + lost + n };
    sim_run_until(c->sim, is_acknowledged, &w, 20000);
    return c->writes.acknowledged == acknowledged + n;
}

struct cluster_writes cluster_writes(struct cluster *c)
{
    return c->writes;
}

/* ---- changes, transfers, checkpoints, reads ---- */

struct changing {
    struct list node; /* all_changes */
    struct replica_change change;
    struct replica_transfer transfer;
    struct replica_confirm confirm;
    struct cluster *c;
    uint64_t applied_anywhere; /* when the read came */
    struct replica *replica;
    uint64_t log_start_offset;
    enum status result;
    bool is_over, is_ours_to_free;
};

static void changing_free(struct changing *g)
{
    list_remove(&g->node);
    free(g);
}

static void changing_forget(struct cluster *c)
{
    changing_free(LIST_ENTRY(c->all_changes.next, struct changing, node));
}

static void changing_over(struct changing *g, enum status result)
{
    g->result = result;
    g->is_over = true;
    if (g->is_ours_to_free) changing_free(g);
}

static void on_change(struct replica_change *op, enum status result)
{
    changing_over(CONTAINER_OF(op, struct changing, change), result);
}

static void on_transfer(struct replica_transfer *op, enum status result)
{
    changing_over(CONTAINER_OF(op, struct changing, transfer), result);
}

static void on_confirm(struct replica_confirm *op, enum status result)
{
    struct changing *g = CONTAINER_OF(op, struct changing, confirm);
    struct replica_facts f;
    replica_facts(g->replica, &f);
    g->c->reads.confirmed += result == STATUS_OK;
    g->c->reads.refused += result != STATUS_OK;
    ASSERT(result != STATUS_OK || f.applied_index >= g->applied_anywhere); /* no read is old */
    changing_over(g, result);
}

static void confirm_here(void *arg)
{
    struct changing *g = arg;
    g->c->reads.begun++;
    replica_confirm_start(g->replica, &g->confirm);
    ASSERT(!g->is_over); /* never from inside */
}

static void change_here(void *arg)
{
    struct changing *g = arg;
    replica_change_start(g->replica, &g->change);
}

static void transfer_here(void *arg)
{
    struct changing *g = arg;
    replica_transfer_start(g->replica, &g->transfer);
}

static void checkpoint_here(void *arg)
{
    struct changing *g = arg;
    replica_checkpoint(g->replica, g->log_start_offset);
}

static bool changing_is_over(void *arg)
{
    return ((struct changing *)arg)->is_over;
}

static struct changing *changing_new(struct cluster *c, uint64_t replica_id)
{
    struct changing *g = calloc(1, sizeof *g);
    list_init(&g->node);
    list_push_back(&c->all_changes, &g->node);
    g->replica = cluster_replica(c, replica_id);
    g->change.cb = on_change;
    g->transfer.cb = on_transfer;
    g->confirm.cb = on_confirm;
    g->c = c;
    g->applied_anywhere = c->chain_end;
    return g;
}

static enum status changing_wait(struct cluster *c, struct changing *g, uint64_t max_ms)
{
    if (!sim_run_until(c->sim, changing_is_over, g, max_ms)) {
        g->is_ours_to_free = true;
        return STATUS_TIMED_OUT;
    }
    enum status s = g->result;
    if (s != STATUS_OK && g->change.err.text[0] != '\0' && getenv("CLUSTER_SAYS") != NULL)
        fprintf(stderr, "change: %s\n", g->change.err.text);
    changing_free(g);
    return s;
}

enum status cluster_change(struct cluster *c, uint64_t replica_id, enum replica_change_kind kind,
                           int node, uint64_t member, uint64_t max_ms)
{
    struct changing *g = changing_new(c, replica_id);
    ASSERT(g->replica != NULL);
    g->change.kind = kind;
    g->change.member = (struct member){ node, member, MEMBER_STANDBY };
    sim_process_call(c->nodes[c->home[replica_id]].process, change_here, g);
    return changing_wait(c, g, max_ms);
}

void cluster_change_begin(struct cluster *c, uint64_t replica_id, enum replica_change_kind kind,
                          int node, uint64_t member)
{
    struct changing *g = changing_new(c, replica_id);
    ASSERT(g->replica != NULL);
    g->is_ours_to_free = true;
    g->change.kind = kind;
    g->change.member = (struct member){ node, member, MEMBER_STANDBY };
    sim_process_call(c->nodes[c->home[replica_id]].process, change_here, g);
}

enum status cluster_transfer(struct cluster *c, uint64_t replica_id, uint64_t to,
                             uint64_t timeout_ms)
{
    struct changing *g = changing_new(c, replica_id);
    ASSERT(g->replica != NULL);
    g->transfer.to = to;
    g->transfer.timeout_ms = timeout_ms;
    sim_process_call(c->nodes[c->home[replica_id]].process, transfer_here, g);
    return changing_wait(c, g, timeout_ms + 1000);
}

void cluster_transfer_begin(struct cluster *c, uint64_t replica_id, uint64_t to)
{
    struct changing *g = changing_new(c, replica_id);
    ASSERT(g->replica != NULL);
    g->is_ours_to_free = true;
    g->transfer.to = to;
    g->transfer.timeout_ms = 3000;
    sim_process_call(c->nodes[c->home[replica_id]].process, transfer_here, g);
}

void cluster_checkpoint(struct cluster *c, uint64_t replica_id, uint64_t log_start_offset)
{
    struct changing *g = changing_new(c, replica_id);
    g->log_start_offset = log_start_offset;
    if (g->replica != NULL)
        sim_process_call(c->nodes[c->home[replica_id]].process, checkpoint_here, g);
    changing_free(g);
}

enum status cluster_confirm(struct cluster *c, uint64_t replica_id, uint64_t max_ms)
{
    struct changing *g = changing_new(c, replica_id);
    ASSERT(g->replica != NULL);
    sim_process_call(c->nodes[c->home[replica_id]].process, confirm_here, g);
    return changing_wait(c, g, max_ms);
}

void cluster_confirm_begin(struct cluster *c, uint64_t replica_id)
{
    struct changing *g = changing_new(c, replica_id);
    ASSERT(g->replica != NULL);
    g->is_ours_to_free = true;
    sim_process_call(c->nodes[c->home[replica_id]].process, confirm_here, g);
}

struct cluster_reads cluster_reads(struct cluster *c)
{
    return c->reads;
}

/* ---- compaction ---- */

struct compacting {
    struct list node; /* all_compactions */
    struct replica_compaction op;
    struct replica *replica;
    bool is_over, is_ours_to_free;
    enum status result;
};

static void compacting_free(struct compacting *g)
{
    list_remove(&g->node);
    free(g);
}

static void on_compacted(struct replica_compaction *op, enum status result)
{
    struct compacting *g = CONTAINER_OF(op, struct compacting, op);
    g->result = result;
    g->is_over = true;
    if (g->is_ours_to_free) compacting_free(g);
}

static void compact_here(void *arg)
{
    struct compacting *g = arg;
    g->op.log.below_index = replica_compact_below(g->replica, UINT64_MAX);
    g->result = STATUS_NOT_READY;
    if (g->op.log.below_index > 0) replica_compact_start(g->replica, &g->op);
}

static struct compacting *compact_begin(struct cluster *c, uint64_t replica_id,
                                        uint64_t delete_retention_ms)
{
    struct compacting *g = calloc(1, sizeof *g);
    list_init(&g->node);
    list_push_back(&c->all_compactions, &g->node);
    g->replica = cluster_replica(c, replica_id);
    g->op.cb = on_compacted;
    g->op.log.keys_max =
        1 + sim_random(c->sim, 2 * (c->opts.has_cold_keys ? CLUSTER_KEYS : CLUSTER_HOT_KEYS));
    g->op.log.now_ms = (int64_t)sim_now_ms(c->sim);
    g->op.log.delete_retention_ms = (int64_t)delete_retention_ms;
    uint64_t horizon_ms = sim_now_ms(c->sim) + delete_retention_ms;
    if (c->horizon_ms == 0 || horizon_ms < c->horizon_ms) c->horizon_ms = horizon_ms;
    if (g->replica != NULL)
        sim_process_call(c->nodes[c->home[replica_id]].process, compact_here, g);
    if (g->op.log.below_index == 0) g->is_over = true;
    return g;
}

void cluster_compact_begin(struct cluster *c, uint64_t replica_id, uint64_t delete_retention_ms)
{
    struct compacting *g = compact_begin(c, replica_id, delete_retention_ms);
    g->is_ours_to_free = true;
    if (g->is_over) compacting_free(g);
}

static bool compacting_is_over(void *arg)
{
    return ((struct compacting *)arg)->is_over;
}

enum status cluster_compact(struct cluster *c, uint64_t replica_id, uint64_t delete_retention_ms)
{
    struct compacting *g = compact_begin(c, replica_id, delete_retention_ms);
    bool over = sim_run_until(c->sim, compacting_is_over, g, 60000);
    ASSERT(over);
    enum status result = g->result;
    compacting_free(g);
    return result;
}

struct reading {
    struct rlog *log;
    struct rlog_read op;
    bool is_over;
};

static void on_values(struct rlog_read *op, enum status result)
{
    ASSERT(result == STATUS_OK);
    CONTAINER_OF(op, struct reading, op)->is_over = true;
}

static void read_here(void *arg)
{
    struct reading *g = arg;
    g->is_over = rlog_read_start(g->log, &g->op);
}

static bool reading_is_over(void *arg)
{
    return ((struct reading *)arg)->is_over;
}

void cluster_check_values(struct cluster *c, uint64_t replica_id)
{
    struct last_value read[CLUSTER_KEYS] = { { 0, false } };
    struct rlog *log = replica_log(cluster_replica(c, replica_id));
    struct rlog_facts f;
    rlog_facts(log, &f);
    ASSERT(f.offset_base == 0);
    for (uint64_t next = 0; next < f.offset_end;) {
        struct reading g = { .log = log,
                             .op = { .from_offset = next,
                                     .to_index = f.last_index,
                                     .bytes_max = KIB(64),
                                     .skip_internal = true,
                                     .cb = on_values } };
        sim_process_call(c->nodes[c->home[replica_id]].process, read_here, &g);
        bool over = sim_run_until(c->sim, reading_is_over, &g, 10000);
        ASSERT(over);
        ASSERT(g.op.n > 0);
        for (size_t i = 0; i < g.op.n; i++) {
            size_t replaced = cluster_values_learn(read, &g.op.entries[i]);
            ASSERT(replaced == 0 || entry_offset_end(&g.op.entries[i]) > f.clean_offset);
        }
        next = entry_offset_end(&g.op.entries[g.op.n - 1]);
        rlog_read_close(&g.op);
    }
    bool may_be_gone = c->horizon_ms != 0 && sim_now_ms(c->sim) >= c->horizon_ms;
    for (size_t key = 0; key < CLUSTER_KEYS; key++) {
        bool is_gone = may_be_gone && read[key].offset_end == 0 && c->last[key].is_deleted;
        ASSERT(is_gone || read[key].offset_end == c->last[key].offset_end);
    }
}

/* ---- the end ---- */

void cluster_orders_free(struct cluster *c)
{
    while (!list_is_empty(&c->all_changes)) changing_forget(c);
    for (struct list *node; (node = list_pop_front(&c->all_compactions)) != NULL;)
        free(LIST_ENTRY(node, struct compacting, node));
    while (!list_is_empty(&c->all_writes))
        write_free(LIST_ENTRY(c->all_writes.next, struct write, node));
}
