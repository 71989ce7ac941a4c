/* Opening a replica                                      and when it fails
 * 0 on_first_term    a new one has a hard state at all
 * 1 on_log_opened    the log is recovered                damaged: faulty, named, until mend.c mended
 *                                                        it; no room, no descriptor: again when
 *                                                        there is one
 * 2 on_imported      the machine has its state at X      it cannot: faulty
 * 3 on_term          term and vote are durable           no record of a vote that may have been cast:
 *                                                        faulty (it must come back under a new id)
 * 4 start            RAFT_START from what the disk says  impossible: faulty
 *
 * Closing (stop, a full disk, libraft refused, a copied log): replica_reopen marks, the next
 * replica_run does it: libraft is closed, waiters are told, operations in flight end, the log is
 * closed; then as the reason says. An opening runs to its end before it is closed. */
#include "common/raft/life.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/commit_marks.h"
#include "common/raft/host_restore.h"
#include "common/raft/replica_private.h"
#include "common/storage/durable.h"
#include "common/storage/hard_state_ends.h"

/* A full disk is looked at again so often; two batches of any size must fit, else it would be full
 * again at once. */
enum { ROOM_POLL_MS = 1000 };
/* A disk that refused a write once may take it now; one that goes on refusing costs this replica. */
enum { REFUSALS_MAX = 3 };
static const uint64_t room_bytes = LIMIT_DISK_HEADROOM_BYTES;

/* Exists from replica_open until the replica runs or has failed to open. */
struct replica_opening {
    struct replica *replica;
    struct rlog_birth birth; /* if log.birth points to it */
    struct buf *birth_configuration;
    struct rlog_open log;
    struct state_import import;
    char import_path[STORAGE_PATH_SIZE];
};

static void on_durable(void *owner, uint64_t index);
static void on_disk_full(void *owner, uint64_t first);
static void on_damage(void *owner, struct rlog_range where);
static void on_first_term(struct hard_state_put *put);
static void on_log_opened(struct rlog_open *op, enum status result, struct rlog *take_log);
static void on_imported(struct state_import *op, enum status result);
static void on_term(struct hard_state_put *put);
static void on_log_closed(struct rlog_close *op);
static void on_room_poll(struct env_timer *t);

static const struct rlog_events log_events = { .on_durable = on_durable,
                                               .on_disk_full = on_disk_full,
                                               .on_damage = on_damage };

/* ---- birth and end ---- */

static void opening_free(struct replica *r)
{
    if (r->opening != NULL) buf_unref(r->opening->birth_configuration);
    free(r->opening);
    r->opening = NULL;
}

struct replica *replica_new(struct host *h, const struct replica_spec *spec)
{
    struct replica *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->host = h;
    r->spec = *spec;
    r->key = (struct replica_key){ spec->id.raft_group, spec->id.replica_id };
    r->leader_node = -1;
    ASSERT(asprintf(&r->name, "%" PRIu64 "/%" PRIu64, r->key.raft_group, r->key.replica_id) > 0);
    list_init(&r->dirty);
    list_init(&r->hinted);
    list_init(&r->campaign.node);
    list_init(&r->leading);
    list_init(&r->ticking);
    list_init(&r->active);
    list_init(&r->hungry);
    list_init(&r->proposals);
    list_init(&r->confirms.waiting);
    list_init(&r->confirms.asking);
    list_init(&r->lanes);
    list_init(&r->changes);
    list_init(&r->transfers);
    list_init(&r->leases);
    list_init(&r->loans);
    mailbox_init(&r->mailbox);
    return r;
}

/* At the host's end its owner hears of all of them together, and asks for facts until then. */
static void replica_free(struct replica *r)
{
    ASSERT(r->children == 0 && r->log == NULL && !r->raft_is_up);
    struct host *h = r->host;
    host_forget_replica(h, r);
    replica_set_problem(r, REPLICA_FAULT_OTHER, NULL);
    if (h->is_closing)
        list_push_back(&h->closed, &r->dirty);
    else
        replica_free_memory(r);
}

static void raft_stop(struct replica *r)
{
    if (!r->raft_is_up) return;
    r->raft_is_up = false;
    r->effects = EFFECTS_NONE;
    r->receiving = NULL;
    mailbox_clear(&r->mailbox);
    guard_close(&r->guard);
    deadlines_disarm(&r->host->deadlines, &r->deadline);
    r->durable_index = 0;
    r->timeout_is_due = r->tick_is_due = r->barrier_is_due = r->trim_is_due = false;
    r->hint_ends_ms = 0;
    list_remove(&r->hinted);
    campaign_end(r);
    r->campaign.dead_leader = 0;
}

void replica_dispose(struct replica *r)
{
    raft_stop(r);
    env_timer_stop(r->host->env, &r->outcome_timer);
    lanes_dispose(r);
    apply_dispose(r);
    checkpoint_dispose(r);
    install_dispose(r);
    lease_dispose(r);
    mend_dispose(r);
    if (r->opening != NULL) rlog_open_dispose(&r->opening->log);
    rlog_dispose(r->log_is_closing ? r->log_closing.log : r->log);
    host_forget_replica(r->host, r);
    opening_free(r);
    free(r->apply_read);
    free(r->checkpoint.read);
    free(r->problem);
    replica_free_memory(r);
}

void replica_free_memory(struct replica *r)
{
    free(r->leadership);
    free(r->name);
    free(r);
}

void replica_set_problem(struct replica *r, enum replica_fault fault, const char *text)
{
    char *copy = text != NULL ? strdup(text) : NULL;
    ASSERT(copy != NULL || text == NULL);
    free(r->problem);
    r->problem = copy;
    r->fault = fault;
}

struct replica_read *replica_read_new(struct replica *r, const struct rlog_read *op)
{
    struct replica_read *read = malloc(sizeof *read);
    ASSERT(read != NULL);
    *read = (struct replica_read){ .replica = r, .op = *op };
    return read;
}

void replica_read_free(struct replica_read **read)
{
    rlog_read_close(&(*read)->op);
    free(*read);
    *read = NULL;
}

void replica_child_begin(struct replica *r)
{
    r->children++;
}

void replica_child_end(struct replica *r)
{
    ASSERT(r->children > 0);
    r->children--;
    replica_wake(r);
}

/* ---- opening ---- */

static void opening_end(struct replica *r)
{
    opening_free(r);
    replica_child_end(r);
}

/* Such a log is opened only to measure it, because the status advises to keep the longest one. */
static bool has_diverged(const struct replica *r)
{
    struct hard_state_value v;
    return hard_state_get(r->host->shard.hard_state, r->key.raft_group, r->key.replica_id, &v) ==
               STATUS_OK &&
           v.durable_end == HARD_STATE_END_DIVERGED;
}

/* What the owner has said about the directory holds only for the first opening. */
static void opening_new(struct replica *r)
{
    struct replica_spec *spec = &r->spec;
    struct replica_opening *o = calloc(1, sizeof *o);
    ASSERT(o != NULL && r->opening == NULL);
    r->opening = o;
    o->replica = r;
    o->log = (struct rlog_open){ .shard = &r->host->shard,
                                 .events = &log_events,
                                 .owner = r,
                                 .accepts_lost_journal = has_diverged(r),
                                 .is_folder_synced = spec->is_folder_synced,
                                 .cb = on_log_opened };
    snprintf(o->log.folder, sizeof o->log.folder, "%s", spec->folder);
    if (spec->skips_recovery) {
        size_t founders_n = spec->is_founder ? spec->known_n : 0;
        o->birth_configuration = replica_birth(&spec->id, spec->known, founders_n, &o->birth);
        o->log.birth = &o->birth;
    }
    spec->is_folder_synced = spec->skips_recovery = false;
}

void replica_open(struct replica *r)
{
    struct hard_state_value none = { .term = 0 };
    opening_new(r);
    r->state = REPLICA_OPENING;
    replica_child_begin(r);
    if (r->spec.is_new && !r->machine_has_state &&
        hard_state_get(r->host->shard.hard_state, r->key.raft_group, r->key.replica_id, &none) !=
            STATUS_OK)
        hard_state_put(r->host->shard.hard_state, r->key.raft_group, r->key.replica_id,
                       (struct hard_state_value){ .term = r->spec.term_floor }, &r->promise,
                       on_first_term);
    else
        on_first_term(&r->promise);
}

static void on_first_term(struct hard_state_put *put)
{
    struct replica *r = CONTAINER_OF(put, struct replica, promise);
    r->opening->log.options = r->spec.options;
    rlog_open_start(&r->opening->log);
}

static bool is_of_this_replica(const struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    return log.id.raft_group == r->key.raft_group && log.id.replica_id == r->key.replica_id &&
           uuid_equal(log.id.topic_id, r->spec.id.topic_id) &&
           log.id.partition == r->spec.id.partition;
}

/* A machine that ran before the log was closed goes on where it was. */
static void import_begin(struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    const char *name = rlog_state_name(r->log);
    struct replica_opening *o = r->opening;
    snprintf(o->import_path, sizeof o->import_path, "%s/%s", r->spec.folder, name);
    o->import = (struct state_import){ .path = name[0] == '\0' ? NULL : o->import_path,
                                       .index = log.checkpoint.index,
                                       .cb = on_imported };
    if (r->machine_has_state || r->spec.machine->import_state == NULL)
        on_imported(&o->import, STATUS_OK);
    else
        r->spec.machine->import_state(r->spec.machine_arg, &o->import);
}

/* The log is opened again every second. `problem` is the cause, or NULL if the disk is full. */
static void open_later(struct replica *r, const char *problem)
{
    if (problem != NULL && (r->problem == NULL || strcmp(r->problem, problem) != 0))
        TRACE_WARN(r->host->env->trace,
                   "replica is offline until its files are accessible replica=%s error=\"%s\"",
                   r->name, problem);
    replica_set_problem(r, REPLICA_FAULT_OTHER, problem);
    replica_reopen(r, REOPEN_WITH_ROOM);
}

static void on_log_opened(struct rlog_open *op, enum status result, struct rlog *take_log)
{
    struct replica *r = CONTAINER_OF(op, struct replica_opening, log)->replica;
    r->log = take_log;
    if (result == STATUS_OK && is_of_this_replica(r) && !has_diverged(r)) {
        rlog_set_options(r->log, r->spec.options); /* they may have changed meanwhile */
        mend_recall(r, op->marked_index);
        import_begin(r);
        return;
    }
    const char *text = op->err.text[0] != '\0' ? op->err.text : status_text(result);
    if (result == STATUS_DISK_FULL)
        open_later(r, NULL);
    else if (result == STATUS_DENIED || (result == STATUS_IO && r->refusals++ < REFUSALS_MAX))
        open_later(r, text);
    else if (result == STATUS_OK && is_of_this_replica(r))
        replica_fail_as(r, REPLICA_FAULT_DIVERGED, STATUS_FAULTY, REPLICA_PROBLEM_DIVERGED " of %s",
                        r->spec.folder);
    else if (result == STATUS_OK)
        replica_fail(r, STATUS_FAULTY, "directory %s belongs to another replica", r->spec.folder);
    else
        replica_fail_as(r, op->fault, result == STATUS_IO ? STATUS_FAULTY : result, "%s", text);
    if (result == STATUS_FAULTY) mend_note(r, op->damage);
    opening_end(r);
}

static void opening_fails(struct replica *r, const char *text)
{
    replica_fail(r, STATUS_FAULTY, "%s", text);
    opening_end(r);
}

/* What was applied stays applied: also when a full disk cut the log below it. */
static void position(struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint64_t applied =
        log.checkpoint.index > log.base_index ? log.checkpoint.index : log.base_index;
    if (r->closing_index > r->applied_index)
        r->closing_index = 0; /* it may have gone with the log's end; applying finds it again */
    if (!r->machine_has_state || r->applied_index < applied) {
        r->applied_index = applied;
        r->applied_offset = log.checkpoint.offset;
    }
    if (r->commit_index < r->applied_index) r->commit_index = r->applied_index;
    r->machine_has_state = true;
}

/* Nothing was ever promised under this id: no entry, no term beyond its birth. */
static bool is_newborn(const struct rlog_facts *log)
{
    return log->last_index == log->base_index && log->base_index <= 2 && log->base_term <= 1 &&
           log->checkpoint.index <= log->base_index;
}

/* The configuration that libraft will have in effect. */
static bool is_lone_voter(const struct replica *r, uint64_t last_index)
{
    struct configuration c;
    const struct rlog_configuration *rc = replica_configuration_at(r, last_index);
    return rc != NULL && configuration_decode(buf_slice(rc->bytes), &c) == STATUS_OK &&
           configuration_is_sole_voter(&c, r->key.replica_id);
}

static bool skip_terms(struct replica *r)
{
    if (r->first_term == 0 && !r->spec.is_new) r->first_term = r->start_term;
    uint32_t term = r->first_term + RESTORE_SKIPPED_TERMS;
    if (!r->host->skips_terms || r->first_term == 0 || r->start_term >= term || term >= INT32_MAX)
        return false;
    r->start_term = term;
    r->start_vote = 0;
    return true;
}

void replica_raise_term(struct replica *r, uint32_t term)
{
    if (term <= r->term) return;
    r->least_term = term;
    replica_reopen(r, REOPEN_NOW);
}

static void on_imported(struct state_import *op, enum status result)
{
    struct replica_opening *o = CONTAINER_OF(op, struct replica_opening, import);
    struct replica *r = o->replica;
    struct rlog_facts log;
    struct hard_state_value v = { .term = 0 };
    struct err cause;
    if (result != STATUS_OK) env_failure_explain(r->host->env, result, o->import_path, &cause);
    if (result == STATUS_DISK_FULL || result == STATUS_DENIED) {
        open_later(r, result == STATUS_DENIED ? cause.text : NULL);
        opening_end(r);
        return;
    }
    if (result != STATUS_OK) {
        err_wrap(&cause, "the state file cannot be read");
        opening_fails(r, cause.text);
        return;
    }
    position(r);
    rlog_facts(r->log, &log);
    enum status s =
        hard_state_get(r->host->shard.hard_state, r->key.raft_group, r->key.replica_id, &v);
    if (s != STATUS_OK && !(s == STATUS_NOT_FOUND && is_newborn(&log))) {
        opening_fails(
            r, "its Raft term and vote are lost, so it must be replaced under a new replica id");
        return;
    }
    r->start_term = v.term > log.base_term ? v.term : log.base_term;
    r->start_vote = v.term >= log.base_term ? v.vote : 0;
    bool has_skipped = skip_terms(r);
    if (r->start_term < r->least_term) {
        r->start_term = r->least_term;
        r->start_vote = 0;
        has_skipped = true;
    }
    r->start_term_is_new = is_lone_voter(r, log.last_index);
    if (r->start_term_is_new) { /* GUARD_SOLE_VOTER: it leads at once, so in a term of its own */
        r->start_term++;
        r->start_vote = r->key.replica_id;
    }
    if (s == STATUS_OK && !r->start_term_is_new && !has_skipped) {
        on_term(&r->promise);
        return;
    }
    hard_state_put(r->host->shard.hard_state, r->key.raft_group, r->key.replica_id,
                   (struct hard_state_value){ .term = r->start_term,
                                              .vote = r->start_vote,
                                              .durable_end = log.durable_index },
                   &r->promise, on_term);
}

/* ---- START ---- */

/* Without the window's entries below X a follower would be unsafe. */
static struct raft_entry *start_entries(const struct replica *r, uint64_t first, uint32_t n)
{
    struct raft_entry *entries = calloc(n > 0 ? n : 1, sizeof *entries);
    ASSERT(entries != NULL);
    const struct rlog_term_run *runs;
    size_t runs_n = rlog_term_runs(r->log, &runs), run = 0;
    for (uint32_t i = 0; i < n; i++) {
        while (run + 1 < runs_n && runs[run + 1].first_index <= first + i) run++;
        entries[i] = (struct raft_entry){ .term = runs[run].term, .type = RAFT_COMMAND };
    }
    const struct rlog_configuration *all;
    size_t all_n = rlog_configurations(r->log, &all);
    for (size_t i = 0; i < all_n; i++)
        if (all[i].index >= first && all[i].index - first < n) {
            struct raft_entry *e = &entries[all[i].index - first];
            e->type = RAFT_CHANGE;
            e->buf = (struct raft_buffer){ all[i].bytes->bytes, all[i].bytes->size_bytes };
        }
    return entries;
}

static void start_metadata(struct replica *r, const struct rlog_facts *log, struct guard_start *s)
{
    s->index = log->checkpoint.index;
    if (s->index < log->base_index ||
        !guard_overlap_is_enough(&r->guard, s->index, log->base_index))
        s->index = log->base_index;
    s->index_term = rlog_term(r->log, s->index);
    const struct rlog_configuration *c = replica_configuration_at(r, s->index);
    if (c == NULL) return; /* GUARD_START_DISK says no */
    s->configuration_index = c->index;
    s->configuration = buf_slice(c->bytes);
}

/* The rest of what is held: it may be any number of entries, and their terms are few. */
static struct guard_run *start_runs(const struct replica *r, struct guard_start *s)
{
    const struct rlog_term_run *runs;
    size_t n = rlog_term_runs(r->log, &runs);
    struct guard_run *below = calloc(n + 1, sizeof *below);
    ASSERT(below != NULL);
    for (size_t i = 0; i < n && runs[i].first_index < s->start_index; i++) {
        uint64_t end = i + 1 < n ? runs[i + 1].first_index : s->start_index;
        if (end > s->start_index) end = s->start_index;
        if (end > s->base + 1) below[s->below_n++] = (struct guard_run){ end - 1, runs[i].term };
    }
    return below;
}

static bool is_of_new_group(const struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    const struct configuration *c = replica_configuration(r);
    bool is_first_term = r->start_term == log.base_term || r->start_term == r->spec.term_floor;
    return is_newborn(&log) && is_first_term && c->n > 1 && c->members[0].role == MEMBER_VOTER;
}

/* Only restored copies can contradict it. A leader's mark may be ahead of its own disk.
 * A directory below feature level 6 has no marks, but a durable end within the current term's entries
 * was raised by record_log_ends, and so is committed. */
static uint64_t earlier_commit(const struct replica *r)
{
    struct commit_mark mark = commit_marks_get(r);
    if (mark.index > guard_last_index(&r->guard)) mark.index = guard_last_index(&r->guard);
    if (mark.index > 0 && guard_term_at(&r->guard, mark.index) == mark.term) return mark.index;
    struct hard_state_value v;
    struct replica_facts facts;
    replica_facts(r, &facts);
    bool is_known = !uuid_is_zero(facts.id.topic_id) &&
                    hard_state_get(r->host->shard.hard_state, r->key.raft_group, r->key.replica_id,
                                   &v) == STATUS_OK;
    return is_known && guard_term_at(&r->guard, v.durable_end) == v.term ? v.durable_end : 0;
}

static enum guard_verdict start(struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    struct guard_start s = { .term = r->start_term,
                             .vote = r->start_vote,
                             .term_is_new = r->start_term_is_new,
                             .start_index = log.base_index + 1,
                             .base = log.base_index };
    if (log.base_index > 0) start_metadata(r, &log, &s);
    if (s.index > log.base_index) s.start_index = s.index - LIMIT_INFLIGHT_ENTRIES - 1;
    s.n = (uint32_t)(log.last_index + 1 - s.start_index);
    s.entries = start_entries(r, s.start_index, s.n);
    struct guard_run *below = start_runs(r, &s);
    s.below = below;
    r->confirmed_index = s.configuration_index;
    enum guard_verdict v = guard_start(&r->guard, env_now_ms(r->host->env), &s, &r->update);
    free(s.entries);
    free(below);
    if (v == GUARD_STEPPED) r->guard.earlier_commit = earlier_commit(r);
    return v;
}

static void raft_begin(struct replica *r)
{
    char address[MEMBER_ADDRESS_SIZE];
    struct member self = { .node_id = r->host->options.self.node_id,
                           .replica_id = r->key.replica_id };
    member_address(&self, address);
    guard_init(&r->guard, &r->raft,
               &(struct guard_options){ .replica_id = r->key.replica_id,
                                        .address = address,
                                        .seed = (uint32_t)rng_next(&r->host->rng),
                                        .election_timeout_ms = r->host->options.election_timeout_ms,
                                        .window = LIMIT_INFLIGHT_ENTRIES,
                                        .hits = &r->host->hits,
                                        .trace = r->host->env->trace,
                                        .name = r->name });
    r->guard.commit = r->commit_index;
    r->raft_is_up = true;
    r->members_are_old = true;
}

static void on_term(struct hard_state_put *put)
{
    struct replica *r = CONTAINER_OF(put, struct replica, promise);
    if (r->reopen == REOPEN_NOT) {
        raft_begin(r);
        if (start(r) == GUARD_STEPPED) {
            r->state = REPLICA_RUNNING;
            replica_set_problem(r, REPLICA_FAULT_OTHER, NULL);
            r->refusals = 0;
            if (is_of_new_group(r))
                campaign_bootstrap(r);
            else if (r->least_term != 0 && r->start_term == r->least_term && !r->start_term_is_new)
                campaign_at_once(r); /* it has just given up its leadership to raise its term */
            replica_effects(r);
        } else {
            replica_fail(r, STATUS_FAULTY, "the Raft state on disk is inconsistent: %s",
                         guard_rule_name(r->guard.last));
        }
    }
    opening_end(r);
}

/* ---- what the log tells ---- */

static void on_durable(void *owner, uint64_t index)
{
    struct replica *r = owner;
    if (!r->raft_is_up) return;
    r->durable_index = index;
    replica_wake(r);
}

static void on_disk_full(void *owner, uint64_t first)
{
    struct replica *r = owner;
    if (r->reopen != REOPEN_NOT) return;
    const char *problem = rlog_problem(r->log);
    if (problem == NULL)
        TRACE_WARN(r->host->env->trace,
                   "replica is offline until the disk has free space replica=%s index=%" PRIu64,
                   r->name, first);
    r->stopped_why = STATUS_DISK_FULL;
    open_later(r, problem);
}

static void on_damage(void *owner, struct rlog_range where)
{
    mend_note(owner, where);
}

/* ---- closing ---- */

void replica_reopen(struct replica *r, enum reopen why)
{
    if (why > r->reopen) r->reopen = why;
    replica_wake(r);
}

static void tell_stopped(struct replica *r)
{
    enum status why = r->stopped_why;
    r->stopped_why = STATUS_OK;
    if (why == STATUS_OK) return;
    const char *text = r->problem != NULL ? r->problem : status_text(why);
    r->spec.machine->stopped(r->spec.machine_arg, why, text);
}

/* Everybody who waits is told, nobody is served any more. */
static void close_begin(struct replica *r)
{
    sleep_end(r);
    replica_role_ends(r);
    raft_stop(r);
    lanes_clear(r);
    enum status why = r->reopen == REOPEN_NEVER ? STATUS_CLOSED : STATUS_LEADERSHIP_LOST;
    proposals_end(r, STATUS_LEADERSHIP_LOST);
    confirms_end(r);
    changes_end(r, why);
    transfer_end(r, why);
    lease_end_all(r);
    compaction_stop(r);
    if (r->reopen != REOPEN_ADOPTED) install_stop(r);
}

static enum replica_state state_of(enum reopen why)
{
    switch (why) {
    case REOPEN_NOT: break;
    case REOPEN_NOW: return REPLICA_OPENING;
    case REOPEN_WITH_ROOM: return REPLICA_FULL;
    case REOPEN_ADOPTED: return REPLICA_INSTALLING;
    case REOPEN_NEVER: return REPLICA_CLOSING;
    }
    UNREACHABLE();
}

bool replica_has_room(const struct replica *r)
{
    struct env_disk disk;
    return env_path_disk(r->host->env, r->spec.folder, &disk) == STATUS_OK &&
           disk.free_bytes >= room_bytes;
}

void replica_open_again(struct replica *r)
{
    r->reopen = REOPEN_NOT;
    replica_open(r);
}

static void on_room_poll(struct env_timer *t)
{
    struct replica *r = CONTAINER_OF(t, struct replica, room_timer);
    r->room_was_polled = true;
    replica_wake(r);
}

static void wait_for_room(struct replica *r)
{
    if (env_timer_is_running(&r->room_timer)) return;
    bool is_polled = r->room_was_polled;
    r->room_was_polled = false;
    if (is_polled && (r->problem != NULL || replica_has_room(r)))
        replica_open_again(r);
    else
        env_timer_start(r->host->env, &r->room_timer, ROOM_POLL_MS, on_room_poll);
}

static void closed_for_good(struct replica *r)
{
    struct replica_close *op = r->closing;
    env_timer_stop(r->host->env, &r->room_timer);
    if (op == NULL) {
        r->state = REPLICA_FAULTY; /* named and shown until it is mended or somebody stops it */
        mend_run(r);
        return;
    }
    install_dispose(r);
    mend_dispose(r);
    struct host *h = r->host;
    r->spec.machine->closed(r->spec.machine_arg);
    replica_free(r);
    op->cb(op);
    host_replica_is_gone(h);
}

/* The log is closed and nothing is under way. */
static void closed(struct replica *r)
{
    switch (r->reopen) {
    case REOPEN_NOT: UNREACHABLE();
    case REOPEN_NOW: replica_open_again(r); return;
    case REOPEN_WITH_ROOM: wait_for_room(r); return;
    case REOPEN_ADOPTED: install_adopt(r); return;
    case REOPEN_NEVER: closed_for_good(r); return;
    }
}

void replica_close_run(struct replica *r)
{
    if (r->effects == EFFECTS_HELD) return; /* on_promise brings us back */
    close_begin(r);
    tell_stopped(r);
    if (r->state == REPLICA_FAULTY && r->closing == NULL) {
        mend_run(r);
        return;
    }
    mend_stop(r);
    r->state = state_of(r->reopen);
    if (r->children > 0) return; /* the last one brings us back */
    if (r->log == NULL) {
        closed(r);
        return;
    }
    replica_child_begin(r);
    struct rlog *log = r->log;
    r->log = NULL;
    r->log_is_closing = true;
    rlog_close_start(log, &r->log_closing, on_log_closed);
}

static void on_log_closed(struct rlog_close *op)
{
    struct replica *r = CONTAINER_OF(op, struct replica, log_closing);
    r->log_is_closing = false;
    replica_child_end(r);
}

/* ---- a folder ---- */

struct buf *replica_birth(const struct rlog_id *id, const struct member *members, size_t members_n,
                          struct rlog_birth *out)
{
    struct configuration c = { .n = members_n };
    *out = (struct rlog_birth){ .id = *id };
    if (members_n == 0) return NULL;
    ASSERT(members_n <= MEMBERS_MAX);
    memcpy(c.members, members, members_n * sizeof *members);
    struct buf *bytes = configuration_encode(&c, NULL);
    out->base_index = FOUNDING_INDEX;
    out->base_term = FOUNDING_TERM;
    out->configuration = buf_slice(bytes);
    return bytes;
}

enum status replica_create_folder(struct env *env, const char *folder, const struct rlog_id *id,
                                  const struct member *members, size_t members_n, struct err *err)
{
    struct rlog_birth birth;
    struct buf *bytes = replica_birth(id, members, members_n, &birth);
    enum status s = rlog_create(env, folder, &birth, err);
    buf_unref(bytes);
    return s;
}

enum status replica_refound_folder(struct env *env, const char *folder, const struct rlog_id *id,
                                   int32_t node_id, uint64_t base_index, uint32_t base_term,
                                   struct err *err)
{
    struct rlog_birth birth;
    struct member alone = { node_id, id->replica_id, MEMBER_VOTER };
    ASSERT(base_index >= FOUNDING_INDEX);
    struct buf *bytes = replica_birth(id, &alone, 1, &birth);
    birth.base_index = base_index;
    birth.base_term = base_term;
    enum status s = rlog_create(env, folder, &birth, err);
    buf_unref(bytes);
    return s;
}
