#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/record.h"
#include "tests/sim/raft/raft_cluster_private.h"

/* ---- the oracle ---- */

static uint64_t mix(uint64_t hash, const struct entry *e)
{
    uint64_t z = hash ^ (e->index * UINT64_C(0x9e3779b97f4a7c15)) ^ ((uint64_t)e->term << 32) ^
                 e->batch_crc ^ ((uint64_t)e->type << 56) ^ (e->offset << 7);
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return (z ^ (z >> 31)) | 1;
}

size_t cluster_values_learn(struct last_value last[CLUSTER_KEYS], const struct entry *e)
{
    struct record_batch b;
    struct record_iterator it;
    struct record r;
    size_t replaced = 0;
    if (e->type != ENTRY_BATCH) return 0;
    ASSERT(record_batch_view(e->piece.slice, &b) == STATUS_OK);
    record_iterator_init(&it, &b, b.records);
    while (record_next(&it, &r)) {
        replaced += last[r.key.at[0]].offset_end != 0;
        last[r.key.at[0]] = (struct last_value){ (uint64_t)r.offset + 1, slice_is_null(r.value) };
    }
    ASSERT(it.status == STATUS_OK);
    return replaced;
}

static void oracle_applied(struct cluster *c, const struct machine *m, const struct entry *e)
{
    ASSERT(e->index < ORACLE_MAX);
    if (c->chain[e->index] == 0) {
        cluster_values_learn(c->last, e);
        c->chain[e->index] = m->hash;
        c->crc[e->index] = e->batch_crc;
        c->applied_ms[e->index] = sim_now_ms(c->sim);
        if (e->index > c->chain_end) c->chain_end = e->index;
    }
    ASSERT(c->chain[e->index] == m->hash); /* committed entries are the same everywhere, for ever */
}

static void oracle_leads(struct cluster *c, uint32_t term, uint64_t replica_id)
{
    ASSERT(term < TERMS_MAX);
    ASSERT(c->leader_of_term[term] == 0 || c->leader_of_term[term] == replica_id);
    c->leader_of_term[term] = replica_id;
}

/* I12: else two leaders, each with a change of its own, can have majorities that do not meet (Ongaro, "bug in
 * single-server membership changes", raft-dev, 2015). */
static void no_change_came_before_the_own_commit(const struct machine *m)
{
    struct replica *r = cluster_replica(m->c, m->replica_id);
    struct replica_facts f = cluster_facts(m->c, m->replica_id);
    ASSERT(r == NULL || rlog_term(replica_log(r), f.configuration_index) < m->term ||
           f.configuration_index <= FOUNDING_INDEX);
}

static bool holds_durably(struct cluster *c, uint64_t replica_id, uint64_t index, uint32_t term)
{
    struct replica *r = cluster_replica(c, replica_id);
    struct rlog *log = r == NULL ? NULL : replica_log(r);
    struct rlog_facts f;
    if (log == NULL) return false;
    rlog_facts(log, &f);
    return f.durable_index >= index && (rlog_term(log, index) == term || f.base_index > index);
}

/* Voters that are down may have it too: nothing can be said against them. */
static bool is_on_majority(struct cluster *c, const struct configuration *conf, uint64_t index,
                           uint32_t term)
{
    size_t voters = 0, have = 0;
    for (size_t i = 0; i < conf->n; i++) {
        if (conf->members[i].role != MEMBER_VOTER) continue;
        uint64_t id = conf->members[i].replica_id;
        struct replica *r = cluster_replica(c, id);
        voters++;
        have += r == NULL || replica_log(r) == NULL || holds_durably(c, id, index, term);
    }
    return have > voters / 2;
}

/* At the moment of an acknowledgement a majority has it on disk: of the voters of now, or of those
 * before a change that came behind the entry and after its commit. */
void cluster_acknowledged(struct cluster *c, struct replica *leader, uint64_t index, uint32_t term,
                          uint32_t crc)
{
    const struct rlog_configuration *all;
    if (!cluster_is_honest(c)) return;
    size_t n = rlog_configurations(replica_log(leader), &all);
    bool is_safe = false;
    for (size_t i = n; i-- > 0 && !is_safe;) {
        struct configuration conf;
        ASSERT(configuration_decode(buf_slice(all[i].bytes), &conf) == STATUS_OK);
        is_safe = is_on_majority(c, &conf, index, term);
        if (all[i].index <= index) break;
    }
    if (!is_safe) cluster_print(c);
    ASSERT(is_safe);
    ASSERT(c->acked_n < ACKS_MAX);
    ASSERT(c->crc[index] == crc);
    c->acked_index[c->acked_n] = index;
    c->acked_crc[c->acked_n++] = crc;
}

void cluster_check_acknowledged(struct cluster *c)
{
    for (size_t i = 0; i < c->acked_n; i++) {
        ASSERT(c->acked_index[i] <= c->chain_end);
        ASSERT(c->crc[c->acked_index[i]] == c->acked_crc[i]);
    }
}

void cluster_check_answers(struct cluster *c)
{
    enum { LATE_MS = 250 }; /* a sign of life was under way, or waits for its turn */
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++) {
        if (!cluster_may_answer(c, id)) continue;
        uint64_t lacks = cluster_facts(c, id).applied_index + 1;
        ASSERT(lacks > c->chain_end || c->applied_ms[lacks] == 0 ||
               c->applied_ms[lacks] + CLUSTER_ELECTION_MS + LATE_MS >= sim_now_ms(c->sim));
    }
}

/* ---- the machine ---- */

static void machine_apply(void *arg, const struct entry *e)
{
    struct machine *m = arg;
    if (e->index <= m->applied_index) return; /* known already */
    ASSERT(e->index == m->applied_index + 1);
    struct record_batch b;
    ASSERT(e->piece.buf != NULL);
    ASSERT(record_batch_view(e->piece.slice, &b) == STATUS_OK);
    ASSERT((uint64_t)b.base_offset == e->offset);
    ASSERT((uint32_t)b.leader_epoch == e->term);
    ASSERT(record_batch_crc_holds(&b));
    m->hash = mix(m->hash, e);
    m->applied_index = e->index;
    if (cluster_is_honest(m->c)) oracle_applied(m->c, m, e);
}

static void machine_role_changed(void *arg, enum replica_role role, uint32_t term, uint64_t leader)
{
    struct machine *m = arg;
    ASSERT(term >= m->term);
    m->role = role;
    m->term = term;
    m->serving = false;
    if (role == REPLICA_LEADER && cluster_is_honest(m->c)) oracle_leads(m->c, term, m->replica_id);
}

static void machine_serving(void *arg, uint32_t term)
{
    struct machine *m = arg;
    ASSERT(m->role == REPLICA_LEADER && m->term == term);
    if (cluster_is_honest(m->c)) no_change_came_before_the_own_commit(m);
    m->serving = true;
    m->stopped = STATUS_OK;
}

static void machine_applied(void *arg, uint64_t index)
{
    struct machine *m = arg;
    ASSERT(index == m->applied_index);
}

static void machine_stopped(void *arg, enum status why, const char *text)
{
    struct machine *m = arg;
    m->stopped = why;
}

static void machine_closed(void *arg)
{
    const struct machine *m = arg;
    ASSERT(!m->serving && m->role != REPLICA_LEADER); /* it was told before */
}

struct state_file {
    uint64_t index, hash;
};

/* What fills a state file behind its head follows from that, and from its place. */
static uint8_t *filling_new(const struct machine *m, const struct state_file *s, size_t *n)
{
    size_t bytes = m->c->opts.state_bytes;
    *n = bytes > sizeof *s ? bytes - sizeof *s : 0;
    uint8_t *filling = malloc(*n + 1);
    ASSERT(filling != NULL);
    for (size_t i = 0; i < *n; i++) filling[i] = (uint8_t)((s->hash + i) % 251);
    return filling;
}

static enum status filling_write(const struct machine *m, const struct state_file *s,
                                 struct env_file *file)
{
    size_t n;
    uint8_t *filling = filling_new(m, s, &n);
    enum status result = n == 0 ? STATUS_OK : env_file_write(file, filling, n, sizeof *s);
    free(filling);
    return result;
}

static void filling_check(const struct machine *m, const struct state_file *s,
                          struct env_file *file)
{
    size_t n, got;
    uint8_t *filling = filling_new(m, s, &n), *found = malloc(n + 1);
    if (n > 0 && env_file_read(file, found, n + 1, sizeof *s, &got) == STATUS_OK)
        ASSERT(got == n && memcmp(found, filling, n) == 0);
    free(filling);
    free(found);
}

static void write_work(struct env_job *job)
{
    struct machine *m = CONTAINER_OF(job, struct machine, job);
    struct state_file s = { m->op_index, m->op_hash };
    struct env_file *file;
    m->op_status = env_file_open(m->env, m->path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &file);
    if (m->op_status != STATUS_OK) return;
    m->op_status = env_file_truncate(file, 0);
    if (m->op_status == STATUS_OK) m->op_status = env_file_write(file, &s, sizeof s, 0);
    if (m->op_status == STATUS_OK) m->op_status = filling_write(m, &s, file);
    if (m->op_status == STATUS_OK) m->op_status = env_file_datasync(file);
    env_file_close(file);
}

static void on_checkpoint_written(struct env_job *job)
{
    struct machine *m = CONTAINER_OF(job, struct machine, job);
    struct state_checkpoint *op = m->checkpoint;
    m->checkpoint = NULL;
    op->cb(op, m->op_status);
}

static void nothing_work(struct env_job *job)
{
    struct machine *m = CONTAINER_OF(job, struct machine, job);
    m->op_status = STATUS_OK;
}

static void machine_checkpoint(void *arg, struct state_checkpoint *op)
{
    struct machine *m = arg;
    ASSERT(m->checkpoint == NULL);
    ASSERT(op->index == m->applied_index);
    m->checkpoint = op;
    if (!m->c->opts.has_state_files) {
        env_spawn(m->env, &m->job, ENV_JOB_OTHER, nothing_work, on_checkpoint_written);
        return;
    }
    m->op_index = m->applied_index;
    m->op_hash = m->hash;
    snprintf(op->state_name, sizeof op->state_name, "state-%" PRIu64, op->index);
    snprintf(m->path, sizeof m->path, "%s/%s", op->folder, op->state_name);
    env_spawn(m->env, &m->job, ENV_JOB_OTHER, write_work, on_checkpoint_written);
}

/* An export has a struct of its own: it may run beside a checkpoint. */
struct export_run {
    struct machine copy, *of;
    struct state_export *op;
};

static void on_exported(struct env_job *job)
{
    struct export_run *x = CONTAINER_OF(job, struct export_run, copy.job);
    struct state_export *op = x->op;
    enum status s = x->copy.op_status;
    x->of->is_exporting = false;
    free(x);
    op->cb(op, s);
}

static void machine_export(void *arg, struct state_export *op)
{
    struct machine *m = arg;
    struct export_run *x = calloc(1, sizeof *x);
    ASSERT(!m->is_exporting);
    m->is_exporting = true;
    x->of = m;
    x->op = op;
    x->copy.c = m->c;
    x->copy.env = m->env;
    x->copy.op_index = op->index = m->applied_index;
    x->copy.op_hash = m->hash;
    snprintf(x->copy.path, sizeof x->copy.path, "%s", op->path);
    env_spawn(m->env, &x->copy.job, ENV_JOB_OTHER, write_work, on_exported);
}

static void read_work(struct env_job *job)
{
    struct machine *m = CONTAINER_OF(job, struct machine, job);
    struct state_file s = { 0, 0 };
    struct env_file *file;
    size_t got = 0;
    m->op_status = STATUS_OK;
    if (m->path[0] == '\0') return;
    m->op_status = env_file_open(m->env, m->path, ENV_OPEN_READ, &file);
    if (m->op_status != STATUS_OK) return;
    m->op_status = env_file_read(file, &s, sizeof s, 0, &got);
    if (got != sizeof s) m->op_status = STATUS_FAULTY;
    if (m->op_status == STATUS_OK) filling_check(m, &s, file);
    m->op_index = s.index;
    m->op_hash = s.hash;
    env_file_close(file);
}

static void on_imported(struct env_job *job)
{
    struct machine *m = CONTAINER_OF(job, struct machine, job);
    struct state_import *op = m->import;
    m->import = NULL;
    if (!cluster_is_honest(m->c)) {
        m->applied_index = op->index;
        op->cb(op, m->op_status);
        return;
    }
    if (m->path[0] == '\0' || op->index <= 2) {
        /* no state file: what a real machine keeps elsewhere, the oracle knows */
        m->op_index = op->index;
        m->op_hash = op->index <= 2 ? 1 : m->c->chain[op->index];
    }
    ASSERT(m->op_status != STATUS_OK || m->op_index == op->index);
    ASSERT(m->op_index <= 2 || m->op_hash == m->c->chain[m->op_index]);
    ASSERT(m->op_index >= m->applied_index || m->applied_index == 2); /* P2 */
    m->applied_index = m->op_index;
    m->hash = m->op_hash;
    op->cb(op, m->op_status);
}

static void machine_import(void *arg, struct state_import *op)
{
    struct machine *m = arg;
    m->import = op;
    m->path[0] = '\0';
    if (op->path != NULL) snprintf(m->path, sizeof m->path, "%s", op->path);
    env_spawn(m->env, &m->job, ENV_JOB_OTHER, read_work, on_imported);
}

const struct state_machine cluster_machine = {
    .apply = machine_apply,
    .role_changed = machine_role_changed,
    .serving = machine_serving,
    .applied = machine_applied,
    .checkpoint = machine_checkpoint,
    .export_state = machine_export,
    .import_state = machine_import,
    .stopped = machine_stopped,
    .closed = machine_closed,
};

const struct state_machine cluster_plain_machine = {
    .apply = machine_apply,
    .role_changed = machine_role_changed,
    .serving = machine_serving,
    .applied = machine_applied,
    .checkpoint = machine_checkpoint,
    .import_state = machine_import,
    .stopped = machine_stopped,
    .closed = machine_closed,
};
