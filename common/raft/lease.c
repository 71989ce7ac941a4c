/* The leader's side of a copy (api 1012): a lease pins the log from its first entry on and names one
 * export of the machine's state; the copy ends exactly at the export's index.
 *
 * 1 host_read_entries   queued: answered in its turn     not leading, unknown asker: refused
 * 2 on_question         no lease yet: begin one          another export runs: refused, asked again
 *   on_exported         the state file is there          it cannot be made: refused, lease ends;
 *                                                        the asker did not wait: for its next try
 *   on_summed           its checksums are noted
 * 3 answer_facts        base, end, terms, configurations, size of the state file
 *   on_read             entries from the log's disk      below the base by now: asker begins anew
 *   on_chunk            a piece of the state file        not as it was written: refused, lease ends
 * 4 on_idle             60 s without a question, the asker caught up, or the leadership lost: pin
 *                       and file go
 *   host_set_disk_low   low disk: pins count for nothing. Room is worth more than a copy's progress: it
 *                       goes on if what it still needs is there, else begins anew
 *
 * Without any of that: one entry by its address, for who has damaged bytes there (mend.c). Any replica
 * answers it from its folder, a faulty one too. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/raft/replica_private.h"
#include "proto/gen/read_entries.h"
#include "proto/status_code.h"

enum { LEASES_MAX = 2 * LIMIT_REPLICATION, LOANS_MAX = 2 };
#define CHUNK_BYTES MIB(1)

struct question {
    struct host *host;
    struct host_answer *answer; /* NULL: the asker has gone */
    struct process_id from;
    struct read_entries_request ask;
    struct env_deferred deferred;
};

struct lease {
    struct list node; /* replica->leases */
    struct replica *replica;
    uint64_t id;
    uint64_t asker; /* replica id */
    uint64_t pin_index;
    uint64_t asked_offset, asked_index;
    uint64_t offset; /* next behind export.index */
    bool is_ending;
    bool is_busy;      /* a question is being worked on */
    bool is_exporting; /* the machine is writing the state file: one at a time */
    struct question *question;
    char path[512];
    struct state_export export;
    struct rlog_read read;
    struct env_job job;
    struct buf *chunk;
    uint64_t chunk_position, state_bytes;
    size_t chunk_n;
    uint32_t *chunk_crcs; /* of the file when it was new: it may lie there for hours */
    enum status chunk_status;
    struct env_timer idle_timer;
};

/* One entry that is being read for somebody who mends. */
struct loan {
    struct list node; /* replica->loans */
    struct replica *replica;
    struct question *question;
    struct env_job job;
    struct buf *batch;
    enum status result;
};

static void on_question(struct env_deferred *d);
static void loan_work(struct env_job *job);
static void on_loan(struct env_job *job);
static void on_exported(struct state_export *op, enum status result);
static void sum_work(struct env_job *job);
static void on_summed(struct env_job *job);
static void on_offset(struct rlog_read *op, enum status result);
static void on_read(struct rlog_read *op, enum status result);
static void chunk_work(struct env_job *job);
static void on_chunk(struct env_job *job);
static void on_idle(struct env_timer *t);

int16_t host_ask_version(const struct read_entries_request *ask)
{
    if (ask->takes_compacted || ask->wants_compacted || ask->entry_is_compacted) return 2;
    return ask->wants_entry ? 1 : 0;
}

/* ---- answers ---- */

static void answer(struct question *q, const struct read_entries_response *response)
{
    struct host_answer *a = q->answer;
    free(q);
    if (a == NULL) return;
    a->run = NULL;
    a->cb(a, response);
}

static void refuse(struct question *q, enum status why)
{
    struct read_entries_response response;
    read_entries_response_init(&response);
    response.error_code = status_code(why);
    response.error_message = slice_of_text(status_text(why));
    answer(q, &response);
}

void host_read_entries(struct host *h, struct process_id from,
                       const struct read_entries_request *ask, struct host_answer *a)
{
    struct question *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->host = h;
    q->answer = a;
    q->from = from;
    q->ask = *ask;
    a->run = q;
    env_defer(h->env, &q->deferred, on_question);
}

void host_answer_forget(struct host_answer *a)
{
    struct question *q = a->run;
    a->run = NULL;
    if (q != NULL) q->answer = NULL;
}

/* ---- leases ---- */

static void lease_free(struct lease *l)
{
    list_remove(&l->node);
    buf_unref(l->chunk);
    free(l->chunk_crcs);
    free(l);
}

static void unlink_work(struct env_job *job)
{
    struct lease *l = CONTAINER_OF(job, struct lease, job);
    env_path_unlink(l->replica->host->env, l->path); /* left behind it costs space only */
}

static void on_unlinked(struct env_job *job)
{
    struct lease *l = CONTAINER_OF(job, struct lease, job);
    struct replica *r = l->replica;
    lease_free(l);
    replica_child_end(r);
}

static void lease_end(struct lease *l)
{
    struct replica *r = l->replica;
    l->is_ending = true;
    env_timer_stop(r->host->env, &l->idle_timer);
    if (l->is_busy) return;                                /* lease_rest brings us back */
    if (r->reopen == REOPEN_NOT) replica_checkpoint(r, 0); /* what it held back goes now */
    if (l->path[0] == '\0') {
        lease_free(l);
        return;
    }
    l->is_busy = true;
    replica_child_begin(r);
    env_spawn(r->host->env, &l->job, ENV_JOB_OTHER, unlink_work, on_unlinked);
}

static void on_idle(struct env_timer *t)
{
    lease_end(CONTAINER_OF(t, struct lease, idle_timer));
}

void lease_end_all(struct replica *r)
{
    LIST_FOR_EACH_SAFE(it, &r->leases)
    {
        struct lease *l = LIST_ENTRY(it, struct lease, node);
        if (!l->is_ending) lease_end(l);
    }
}

/* A follower that has the whole snapshot asks nothing more, and its lease would hold back retention
 * and compaction until the idle timeout. */
void lease_end_finished(struct replica *r)
{
    LIST_FOR_EACH_SAFE(it, &r->leases)
    {
        struct lease *l = LIST_ENTRY(it, struct lease, node);
        if (l->is_ending || l->is_busy || !replica_is_leader(r)) continue;
        if (guard_match(&r->guard, l->asker) >= l->export.index) lease_end(l);
    }
}

uint64_t lease_pin(struct replica *r)
{
    uint64_t pin = UINT64_MAX;
    if (r->host->is_disk_low) return pin;
    LIST_FOR_EACH(it, &r->leases)
    {
        const struct lease *l = LIST_ENTRY(it, struct lease, node);
        if (!l->is_ending && l->pin_index < pin) pin = l->pin_index;
    }
    return pin;
}

/* Half of a copy from before a compaction and half from after it may lack a tombstone and have what it
 * deleted. */
bool lease_holds(const struct replica *r)
{
    return !list_is_empty(&r->leases);
}

/* Said again as long as it is so: what was held back may go only now. */
void host_set_disk_low(struct host *h, bool is_low)
{
    h->is_disk_low = is_low;
    for (struct replica *r = h->replicas; is_low && r != NULL; r = r->hh.next)
        if (!list_is_empty(&r->leases)) replica_checkpoint(r, 0);
}

void lease_dispose(struct replica *r)
{
    LIST_FOR_EACH_SAFE(it, &r->leases)
    {
        struct lease *l = LIST_ENTRY(it, struct lease, node);
        free(l->question);
        if (l->read.cb != NULL) rlog_read_close(&l->read);
        lease_free(l);
    }
    for (struct list *node; (node = list_pop_front(&r->loans)) != NULL;) {
        struct loan *l = LIST_ENTRY(node, struct loan, node);
        buf_unref(l->batch);
        free(l->question);
        free(l);
    }
}

static struct lease *lease_find(struct replica *r, uint64_t id)
{
    LIST_FOR_EACH(it, &r->leases)
    {
        struct lease *l = LIST_ENTRY(it, struct lease, node);
        if (l->id == id && !l->is_ending) return l;
    }
    return NULL;
}

static struct lease *lease_of(struct replica *r, uint64_t asker)
{
    LIST_FOR_EACH(it, &r->leases)
    {
        struct lease *l = LIST_ENTRY(it, struct lease, node);
        if (l->asker == asker && !l->is_ending) return l;
    }
    return NULL;
}

/* One that begins anew gets what was made for its last try, if the copy would still reach what libraft
 * points to: an export may take longer than anybody waits for it. */
static struct lease *lease_again(struct replica *r, uint64_t asker)
{
    struct lease *l = lease_of(r, asker);
    if (l == NULL || l->is_busy || l->export.index >= r->raft.trail.snapshot.index) return l;
    lease_end(l);
    return NULL;
}

static bool is_exporting(const struct replica *r)
{
    LIST_FOR_EACH(it, &r->leases)
    if (LIST_ENTRY(it, struct lease, node)->is_exporting) return true;
    return false;
}

/* Answered: the lease waits for the next question, or ends. Nobody looks at it after that. */
static void lease_rest(struct lease *l)
{
    l->is_busy = false;
    if (l->is_ending)
        lease_end(l);
    else
        env_timer_start(l->replica->host->env, &l->idle_timer, LEASE_IDLE_MS, on_idle);
}

static struct question *question_of(struct lease *l)
{
    struct question *q = l->question;
    l->question = NULL;
    return q;
}

/* ---- 2 ---- */

static void lease_begin(struct replica *r, struct question *q)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    struct lease *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    list_init(&l->node);
    list_push_back(&r->leases, &l->node);
    l->replica = r;
    l->id = rng_next(&r->host->rng) | 1;
    l->asker = q->ask.from_replica_id;
    l->pin_index = log.first_number;
    l->asked_index = r->applied_index;
    l->asked_offset = r->applied_offset;
    l->question = q;
    l->is_busy = l->is_exporting = true;
    /* of a state file's name: what a crash leaves of it goes at the next start */
    snprintf(l->path, sizeof l->path, "%s/" RLOG_STATE_PREFIX "export-%016" PRIx64, r->spec.folder,
             l->id);
    l->export =
        (struct state_export){ .path = l->path, .index = r->applied_index, .cb = on_exported };
    replica_child_begin(r);
    if (r->spec.machine->export_state == NULL) {
        l->path[0] = '\0';
        on_exported(&l->export, STATUS_OK);
    } else {
        r->spec.machine->export_state(r->spec.machine_arg, &l->export);
    }
}

static void export_fails(struct lease *l, enum status why)
{
    struct replica *r = l->replica;
    TRACE_WARN(r->host->env->trace,
               "snapshot creation failed replica=%s target_replica=%" PRIu64 " error=\"%s\"",
               r->name, l->asker, env_failure_reason(r->host->env, why));
    l->is_ending = true;
    refuse(question_of(l), why);
    lease_rest(l);
    replica_child_end(r);
}

static void answer_facts(struct lease *l);

static void export_done(struct lease *l)
{
    struct replica *r = l->replica;
    if (l->is_ending || r->log == NULL)
        refuse(question_of(l), STATUS_NOT_LEADER);
    else
        answer_facts(l);
    lease_rest(l);
    replica_child_end(r);
}

static void on_exported(struct state_export *op, enum status result)
{
    struct lease *l = CONTAINER_OF(op, struct lease, export);
    struct host *h = l->replica->host;
    l->is_exporting = false;
    l->chunk_status = result;
    if (result != STATUS_OK || l->path[0] == '\0') {
        on_summed(&l->job);
        return;
    }
    l->chunk = buf_new(h->options.account, CHUNK_BYTES);
    env_spawn(h->env, &l->job, ENV_JOB_READ, sum_work, on_summed);
}

/* The one at chunk_position; behind the end there is an empty one. */
static uint32_t chunk_read(struct lease *l)
{
    struct env_file *file;
    l->chunk_n = 0;
    l->chunk_status = env_file_open(l->replica->host->env, l->path, ENV_OPEN_READ, &file);
    if (l->chunk_status != STATUS_OK) return 0;
    l->chunk_status =
        env_file_read(file, l->chunk->bytes, CHUNK_BYTES, l->chunk_position, &l->chunk_n);
    env_file_close(file);
    return crc32c(0, l->chunk->bytes, l->chunk_n);
}

static void sum_work(struct env_job *job)
{
    struct lease *l = CONTAINER_OF(job, struct lease, job);
    for (size_t i = 0; l->chunk_status == STATUS_OK && l->state_bytes == i * CHUNK_BYTES; i++) {
        ARRAY_RESIZE(l->chunk_crcs, i + 1);
        l->chunk_position = l->state_bytes;
        l->chunk_crcs[i] = chunk_read(l);
        l->state_bytes += l->chunk_n;
    }
}

static void on_summed(struct env_job *job)
{
    struct lease *l = CONTAINER_OF(job, struct lease, job);
    struct replica *r = l->replica;
    const struct state_export *op = &l->export;
    buf_unref(l->chunk);
    l->chunk = NULL;
    if (l->chunk_status != STATUS_OK || r->log == NULL) {
        export_fails(l, l->chunk_status != STATUS_OK ? l->chunk_status : STATUS_NOT_LEADER);
        return;
    }
    l->offset = l->asked_offset;
    if (op->index == l->asked_index) {
        export_done(l);
        return;
    }
    l->read = (struct rlog_read){
        .from_index = op->index, .to_index = op->index, .bytes_max = 1, .cb = on_offset
    };
    if (rlog_read_start(r->log, &l->read)) on_offset(&l->read, STATUS_OK);
}

static void on_offset(struct rlog_read *op, enum status result)
{
    struct lease *l = CONTAINER_OF(op, struct lease, read);
    bool is_there = result == STATUS_OK && op->n == 1;
    l->offset = is_there ? entry_offset_end(&op->entries[0]) : 0;
    rlog_read_close(op);
    op->cb = NULL;
    if (is_there)
        export_done(l);
    else
        export_fails(l, STATUS_OUT_OF_RANGE);
}

static void read_entries(struct lease *l, const struct read_entries_request *ask)
{
    struct replica *r = l->replica;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint64_t to = ask->to_index;
    size_t bytes_max = ask->bytes_max > 0 && (size_t)ask->bytes_max < LIMIT_APPEND_BYTES
                           ? (size_t)ask->bytes_max
                           : LIMIT_APPEND_BYTES;
    l->read = (struct rlog_read){
        .from_index = ask->wants_compacted ? 0 : ask->first_index,
        .from_offset = ask->compacted_offset,
        .to_index = to != 0 && to < l->export.index ? to : l->export.index,
        .bytes_max = throttle_chunk_bytes(r, THROTTLE_SEND, l->asker, bytes_max),
        .cb = on_read,
    };
    if (ask->wants_compacted) l->read.to_index = log.base_index;
    replica_child_begin(r);
    if (rlog_read_start(r->log, &l->read)) on_read(&l->read, STATUS_OK);
}

static bool is_chunk(const struct lease *l, uint64_t position)
{
    return l->chunk_crcs != NULL && position % CHUNK_BYTES == 0 && position <= l->state_bytes;
}

static void work(struct lease *l, struct question *q)
{
    struct replica *r = l->replica;
    env_timer_stop(r->host->env, &l->idle_timer);
    l->question = q;
    l->is_busy = true;
    if (q->ask.wants_facts) {
        answer_facts(l);
        lease_rest(l);
    } else if (q->ask.wants_state && !is_chunk(l, q->ask.state_position)) {
        refuse(question_of(l), STATUS_OUT_OF_RANGE);
        lease_rest(l);
    } else if (q->ask.wants_state) {
        l->chunk_position = q->ask.state_position;
        buf_unref(l->chunk); /* an answer on its way may still hold it */
        l->chunk = buf_new(r->host->options.account, CHUNK_BYTES);
        replica_child_begin(r);
        env_spawn(r->host->env, &l->job, ENV_JOB_READ, chunk_work, on_chunk);
    } else {
        read_entries(l, &q->ask);
    }
}

static enum status may_ask(const struct question *q, struct replica *r)
{
    if (r == NULL) return STATUS_NOT_FOUND;
    /* serving or not: what is applied is committed, and without this copy it may never serve */
    if (!replica_is_leader(r) || r->reopen != REOPEN_NOT || r->log == NULL)
        return STATUS_NOT_LEADER;
    if (replica_node_of(r, q->ask.from_replica_id) != q->from.node_id) return STATUS_DENIED;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    bool is_compacted = log.offset_base != log.offset_at_base;
    return q->ask.wants_facts && is_compacted && !q->ask.takes_compacted
               ? STATUS_UNSUPPORTED_VERSION
               : STATUS_OK;
}

static size_t count(const struct list *list)
{
    size_t n = 0;
    LIST_FOR_EACH(it, list)
    n++;
    return n;
}

/* Whoever can name an entry's CRC has its index record: it is, or was, one of us. */
static enum status may_borrow(const struct question *q, const struct replica *r)
{
    if (r == NULL || r->closing != NULL) return STATUS_NOT_FOUND;
    if (q->from.role != q->host->options.self.role) return STATUS_DENIED;
    return count(&r->loans) < LOANS_MAX ? STATUS_OK : STATUS_BUSY;
}

static void lend(struct question *q, struct replica *r)
{
    enum status s = may_borrow(q, r);
    if (s != STATUS_OK) {
        refuse(q, s);
        return;
    }
    struct loan *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->replica = r;
    l->question = q;
    list_init(&l->node);
    list_push_back(&r->loans, &l->node);
    replica_child_begin(r);
    env_spawn(r->host->env, &l->job, ENV_JOB_READ, loan_work, on_loan);
}

static void on_question(struct env_deferred *d)
{
    struct question *q = CONTAINER_OF(d, struct question, deferred);
    struct replica *r = host_find(q->host, q->ask.raft_group, q->ask.to_replica_id);
    if (q->ask.wants_entry) {
        lend(q, r);
        return;
    }
    enum status s = may_ask(q, r);
    struct lease *l = NULL;
    if (s == STATUS_OK && q->ask.lease != 0)
        l = lease_find(r, q->ask.lease);
    else if (s == STATUS_OK)
        l = lease_again(r, q->ask.from_replica_id);
    if (s == STATUS_OK && l == NULL && q->ask.lease == 0 && count(&r->leases) < LEASES_MAX &&
        !is_exporting(r)) {
        lease_begin(r, q);
        return;
    }
    if (s == STATUS_OK && l == NULL) s = q->ask.lease == 0 ? STATUS_BUSY : STATUS_NOT_FOUND;
    if (s == STATUS_OK && (l->asker != q->ask.from_replica_id || l->is_busy)) s = STATUS_BUSY;
    if (s == STATUS_OK)
        work(l, q);
    else
        refuse(q, s);
}

/* ---- 3 ---- */

static void fill_runs(const struct lease *l, struct arena *a, struct read_entries_run_array *out)
{
    const struct rlog_term_run *runs;
    uint32_t n = (uint32_t)rlog_term_runs(l->replica->log, &runs);
    while (n > 0 && runs[n - 1].first_index > l->export.index) n--;
    if (!read_entries_run_array_init(out, a, n)) return;
    for (uint32_t i = 0; i < n; i++)
        out->at[i] = (struct read_entries_run){ .first_index = runs[i].first_index,
                                                .first_offset = runs[i].first_offset,
                                                .term = runs[i].term };
}

static void fill_configurations(const struct lease *l, struct arena *a,
                                struct read_entries_configuration_array *out)
{
    const struct rlog_configuration *all;
    uint32_t n = (uint32_t)rlog_configurations(l->replica->log, &all);
    while (n > 0 && all[n - 1].index > l->export.index) n--;
    if (!read_entries_configuration_array_init(out, a, n)) return;
    for (uint32_t i = 0; i < n; i++)
        out->at[i] = (struct read_entries_configuration){ .index = all[i].index,
                                                          .bytes = buf_slice(all[i].bytes) };
}

static void answer_facts(struct lease *l)
{
    struct replica *r = l->replica;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    const struct rlog_configuration *rc = replica_configuration_at(r, l->export.index);
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    struct read_entries_response response;
    read_entries_response_init(&response);
    struct read_entries_facts facts;
    read_entries_facts_init(&facts);
    facts.base_index = log.base_index;
    facts.base_term = log.base_term;
    facts.base_offset = log.offset_at_base;
    facts.compacted_offset = log.offset_base;
    facts.clean_offset = log.clean_offset;
    facts.checkpoint = (struct read_entries_checkpoint){
        .index = l->export.index,
        .term = rlog_term(r->log, l->export.index),
        .offset = l->offset,
        .log_start_offset = log.checkpoint.log_start_offset,
        .configuration_index = rc == NULL ? 0 : rc->index,
    };
    fill_runs(l, &arena, &facts.runs);
    fill_configurations(l, &arena, &facts.configurations);
    facts.state_name = slice_of_text(l->path[0] == '\0' ? "" : "state");
    response.lease = l->id;
    response.term = r->term;
    response.facts = &facts;
    answer(question_of(l), &response);
    arena_close(&arena);
}

static void fill_entries(const struct rlog_read *op, struct arena *a,
                         struct read_entries_entry_array *out)
{
    if (!read_entries_entry_array_init(out, a, (uint32_t)op->n)) return;
    for (size_t i = 0; i < op->n; i++) {
        out->at[i].index = op->entries[i].index;
        out->at[i].term = op->entries[i].term;
        out->at[i].type = (uint8_t)op->entries[i].type;
        out->at[i].records = records_of(&op->entries[i].piece);
    }
}

static void on_read(struct rlog_read *op, enum status result)
{
    struct lease *l = CONTAINER_OF(op, struct lease, read);
    struct replica *r = l->replica;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    struct read_entries_response response;
    read_entries_response_init(&response);
    response.error_code = status_code(result);
    response.lease = l->id;
    response.term = r->term;
    if (result == STATUS_FAULTY) l->is_ending = true; /* or retention never takes that damage */
    if (result == STATUS_OK) fill_entries(op, &arena, &response.entries);
    response.pause_ms = throttle_charge(r, THROTTLE_SEND, l->asker, &response);
    answer(question_of(l), &response);
    rlog_read_close(op);
    op->cb = NULL;
    arena_close(&arena);
    lease_rest(l);
    replica_child_end(r);
}

static void chunk_work(struct env_job *job)
{
    struct lease *l = CONTAINER_OF(job, struct lease, job);
    uint32_t crc = chunk_read(l);
    /* P7: the asker reads it when its old log is gone, and cannot go back then. */
    if (l->chunk_status == STATUS_OK && crc != l->chunk_crcs[l->chunk_position / CHUNK_BYTES])
        l->chunk_status = STATUS_FAULTY;
}

static void on_chunk(struct env_job *job)
{
    struct lease *l = CONTAINER_OF(job, struct lease, job);
    struct replica *r = l->replica;
    struct read_entries_response response;
    read_entries_response_init(&response);
    response.error_code = status_code(l->chunk_status);
    response.lease = l->id;
    response.term = r->term;
    struct read_entries_state_chunk chunk;
    read_entries_state_chunk_init(&chunk);
    struct piece piece = { l->chunk, SLICE_NULL };
    if (l->chunk_status == STATUS_OK) {
        piece.slice = slice_of(l->chunk->bytes, l->chunk_n);
        chunk.position = l->chunk_position;
        chunk.crc = l->chunk_crcs[l->chunk_position / CHUNK_BYTES];
        chunk.is_last = l->chunk_position + l->chunk_n == l->state_bytes;
        chunk.bytes = records_of(&piece);
        response.state = &chunk;
        response.pause_ms = throttle_charge(r, THROTTLE_SEND, l->asker, &response);
    } else {
        TRACE_WARN(
            r->host->env->trace,
            "snapshot file is unreadable and will be created again replica=%s file=%s error=\"%s\"",
            r->name, l->path, env_failure_reason(r->host->env, l->chunk_status));
        l->is_ending = true;
    }
    answer(question_of(l), &response);
    lease_rest(l);
    replica_child_end(r);
}

/* ---- one entry for who mends ---- */

static void loan_work(struct env_job *job)
{
    struct loan *l = CONTAINER_OF(job, struct loan, job);
    const struct read_entries_request *ask = &l->question->ask;
    struct rlog_address entry = { .index = ask->first_index,
                                  .term = ask->entry_term,
                                  .length_bytes = ask->entry_length_bytes,
                                  .batch_crc = ask->entry_crc,
                                  .offset = ask->entry_offset,
                                  .is_compacted = ask->entry_is_compacted };
    l->result = rlog_lend(job->env, l->replica->spec.folder, ask->raft_group, &entry, &l->batch);
}

static void on_loan(struct env_job *job)
{
    struct loan *l = CONTAINER_OF(job, struct loan, job);
    struct replica *r = l->replica;
    struct read_entries_response response;
    read_entries_response_init(&response);
    response.error_code = status_code(l->result);
    struct piece batch = { l->batch, l->result == STATUS_OK ? buf_slice(l->batch) : SLICE_NULL };
    struct read_entries_entry entry = { .index = l->question->ask.first_index,
                                        .term = l->question->ask.entry_term,
                                        .records = records_of(&batch) };
    if (l->result == STATUS_OK)
        response.entries = (struct read_entries_entry_array){ .at = &entry, .n = 1 };
    answer(l->question, &response);
    list_remove(&l->node);
    buf_unref(l->batch);
    free(l);
    replica_child_end(r);
}
