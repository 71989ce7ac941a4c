/* One event after the other into libraft, and what each asks for, in order.
 *
 *   events, in this order        effects, in this order        why in this order
 *   1 committed configurations   1 promise (term, vote)        durable before anything else of this
 *   2 a new leader's barrier                                   step leaves; events wait meanwhile
 *   3 trimmed log                2 entries                     in memory at once; written at the
 *   4 what the log made durable                                turn's end, their copies travel now
 *   5 messages, as they came     3 messages                    wait for the promise, not for entries
 *   6 timeouts                   4 commit index                applied after the step
 *   7 changes, transfers         5 role, timer                 a new role or timeout sets no flag
 *
 * A promise takes a sync: effects stop behind it (EFFECTS_HELD, REPLICA_HOLDING) and go on when it is
 * durable. libraft's update stays valid until the next step, and none comes before. Only a deposed
 * leader's new role does not wait for a slow sync (resign_while_held).
 * When libraft refuses a message its state may have moved in memory only: close, start from disk. */
#include "common/raft/replica.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/commit_marks.h"
#include "common/raft/replica_private.h"
#include "common/storage/hard_state_ends.h"
#include "proto/internal_batch.h"
#include "proto/replica_problem.h"

/* Two syncs of the slowest disk that keeps its roles (host_watch.c): one may have begun before the vote came. */
enum { VOTES_MS_MAX = 10000 };

static void on_promise(struct hard_state_put *put);
static void effects_finish(struct replica *r);

/* ---- stopping by itself ---- */

void replica_fail_as(struct replica *r, enum replica_fault fault, enum status why,
                     const char *format, ...)
{
    va_list args;
    struct err problem;
    if (r->reopen == REOPEN_NEVER) return;
    va_start(args, format);
    vsnprintf(problem.text, sizeof problem.text, format, args);
    va_end(args);
    replica_set_problem(r, fault, problem.text);
    if (fault == REPLICA_FAULT_DIVERGED) commit_marks_note_length(r);
    TRACE_ERROR(r->host->env->trace, "replica stopped replica=%s detail=\"%s\" error=\"%s\"",
                r->name, r->problem, status_text(why));
    r->stopped_why = r->problem_why = why;
    replica_reopen(r, REOPEN_NEVER);
}

/* ---- effect 1: the promise ---- */

static void take_messages(struct replica *r);

static void promise_start(struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    r->effects = EFFECTS_HELD;
    r->state = REPLICA_HOLDING;
    r->promise_began_ms = env_now_ms(r->host->env);
    replica_child_begin(r);
    hard_state_put(r->host->shard.hard_state, r->key.raft_group, r->key.replica_id,
                   (struct hard_state_value){ .term = (uint32_t)raft_current_term(&r->raft),
                                              .vote = raft_voted_for(&r->raft),
                                              .durable_end = log.durable_index },
                   &r->promise, on_promise);
}

static void on_promise(struct hard_state_put *put)
{
    struct replica *r = CONTAINER_OF(put, struct replica, promise);
    ASSERT(r->effects == EFFECTS_HELD);
    if (r->reopen == REOPEN_NOT) {
        r->state = REPLICA_RUNNING;
        r->timeout_is_due = false; /* of before: the timer is set anew */
        effects_finish(r);
        replica_wake(r);
    } else {
        r->effects = EFFECTS_NONE; /* closed meanwhile: nothing of that step leaves */
    }
    replica_child_end(r);
}

/* ---- effect 2: entries ---- */

static struct buf *stamped_internal(struct replica *r, enum internal_type type,
                                    struct slice payload)
{
    return internal_batch_new(r->host->options.account, type, payload, env_wall_ms(r->host->env));
}

struct entry replica_stamp(struct replica *r, enum entry_type type, struct piece piece,
                           uint32_t count)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint32_t term = (uint32_t)raft_current_term(&r->raft);
    record_batch_stamp(piece.buf, piece.slice, (int64_t)log.offset_end, term);
    struct record_batch b;
    enum status s = record_batch_view(piece.slice, &b);
    ASSERT(s == STATUS_OK); /* who proposes has checked it */
    return (struct entry){ .index = log.last_index + 1,
                           .term = term,
                           .type = type,
                           .offset = log.offset_end,
                           .count = count,
                           .length_bytes = (uint32_t)piece.slice.n,
                           .timestamp_max_ms = b.max_timestamp_ms,
                           .batch_crc = b.crc,
                           .piece = piece };
}

static bool append_one(struct replica *r, const struct entry *e)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    if (e->index != log.last_index + 1 || e->offset != log.offset_end) {
        replica_fail_as(r, REPLICA_FAULT_DIVERGED, STATUS_CONFLICT,
                        "log diverges, and " REPLICA_PROBLEM_DIVERGED ": entry %" PRIu64
                        " has offset %" PRIu64 ", "
                        "but this log continues at entry %" PRIu64 ", offset %" PRIu64,
                        e->index, e->offset, log.last_index + 1, log.offset_end);
        return false;
    }
    rlog_set_cold(r->log, !replica_is_leader(r));
    rlog_append(r->log, e);
    r->members_are_old = r->members_are_old || e->type == ENTRY_CONFIGURATION;
    if (e->type == ENTRY_CLOSING && r->closing_index == 0) r->closing_index = e->index;
    return true;
}

static void append_barrier(struct replica *r)
{
    struct buf *bytes = stamped_internal(r, INTERNAL_BARRIER, slice_of("", 0));
    struct entry e = replica_stamp(r, ENTRY_BARRIER, (struct piece){ bytes, buf_slice(bytes) }, 0);
    append_one(r, &e);
    buf_unref(bytes);
}

static bool cut(struct replica *r, uint64_t index)
{
    if (index <= r->commit_index) {
        replica_fail_as(r, REPLICA_FAULT_DIVERGED, STATUS_CONFLICT,
                        "log diverges, and " REPLICA_PROBLEM_DIVERGED ": entry %" PRIu64
                        " is committed here, but "
                        "the leader has a different entry at that index",
                        index);
        return false;
    }
    rlog_cut(r->log, index);
    r->members_are_old = true; /* a change may be rolled back */
    if (r->durable_index >= index) r->durable_index = index - 1;
    if (r->closing_index >= index) r->closing_index = 0;
    return true;
}

static void take_entries(struct replica *r)
{
    const struct raft_update *u = &r->update;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    if (u->entries.index <= log.last_index && !cut(r, u->entries.index)) return;
    if (u->entries.batch == &r->raft.barrier) {
        append_barrier(r);
        return;
    }
    /* of a received append libraft may keep only the end: the entries that are new here */
    const struct entry *from = &r->submitting;
    if (r->receiving != NULL)
        from = &r->receiving->entries[u->entries.batch - r->receiving->raft_entries];
    for (unsigned i = 0; i < u->entries.n; i++)
        if (!append_one(r, &from[i])) return;
}

/* ---- effects 3 to 5 ---- */

static void take_messages(struct replica *r)
{
    for (unsigned i = 0; i < r->update.messages.n; i++) {
        struct raft_message *m = &r->update.messages.batch[i];
        if (m->type == RAFT_APPEND_ENTRIES_RESULT)
            m->append_entries_result.capacity = contact_capacity(r->host);
        if (m->type == RAFT_APPEND_ENTRIES_RESULT) padding_request(r, &m->append_entries_result);
        if (m->type == RAFT_REQUEST_VOTE_RESULT) campaign_on_vote(r, &m->request_vote_result);
        lanes_post(r, m);
    }
}

/* libraft's commit index may fall on a follower, pass a leader's own storage, and begins anew at a
 * start: ours is its running maximum, within what is held. */
static void take_commit(struct replica *r)
{
    uint64_t commit = raft_commit_index(&r->raft), last = rlog_last_index(r->log);
    if (commit > last) commit = last;
    if (commit >= r->commit_index) r->commit_index = commit;
    r->guard.commit = r->commit_index;
}

static enum replica_role role_of(const struct raft *raft)
{
    switch (raft->state) {
    case RAFT_LEADER: return REPLICA_LEADER;
    case RAFT_CANDIDATE: return REPLICA_CANDIDATE;
    default: return REPLICA_FOLLOWER;
    }
}

static void begin_to_lead(struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    bool has_barrier = rlog_term(r->log, log.last_index) == raft_current_term(&r->raft);
    r->own_first = has_barrier ? log.last_index : log.last_index + 1;
    r->leads_since_ms = env_now_ms(r->host->env);
    r->barrier_is_due = !has_barrier; /* libraft writes none where nothing is uncommitted */
    ASSERT(r->leadership == NULL);
    r->leadership = calloc(1, sizeof *r->leadership);
    ASSERT(r->leadership != NULL);
    sync_begin(r);
    host_unhint(r->host, r); /* before the first tick: its quorum check uses the same timeout */
    host_lead(r->host, r, true);
}

static void end_to_lead(struct replica *r)
{
    r->leadership_was_lost = true;
    r->serving = r->barrier_is_due = r->tick_is_due = false;
    host_lead(r->host, r, false);
    lanes_drop_appends(r);
    lease_end_all(r);
    free(r->leadership);
    r->leadership = NULL;
}

static void take_role(struct replica *r)
{
    enum replica_role role = role_of(&r->raft);
    uint32_t term = (uint32_t)raft_current_term(&r->raft);
    const char *address = NULL;
    raft_id leader = guard_followed(&r->guard, &address);
    struct member at = { .node_id = leader != 0 && leader == r->leader ? r->leader_node : -1 };
    if (leader != 0 && leader != r->leader && !member_parse_address(address, &at)) at.node_id = -1;
    if (role == REPLICA_LEADER) { /* libraft names nobody while it transfers */
        leader = r->key.replica_id;
        at.node_id = r->host->options.self.node_id;
    }
    bool leads_anew = role == REPLICA_LEADER && (r->role != REPLICA_LEADER || r->term != term);
    if (r->role == REPLICA_LEADER && (role != REPLICA_LEADER || leads_anew)) end_to_lead(r);
    if (leads_anew) begin_to_lead(r);
    if (role == REPLICA_CANDIDATE && term != r->term) {
        r->asked_ms = env_now_ms(r->host->env);
        r->vote_is_split = false;
    }
    if (leader != 0) r->votes_ms = 0;
    /* The next leader was heard. An append from a peer without a link may be the dead leader's last. */
    if (leader != 0 && role == REPLICA_FOLLOWER && leader != r->leader &&
        (term != r->term || peers_get(r->host, at.node_id)->is_up))
        host_unhint(r->host, r);
    if (role == r->role && term == r->term && leader == r->leader) return;
    if (role == REPLICA_CANDIDATE && r->role != REPLICA_CANDIDATE) {
        r->tally.elections++;
        r->host->elections++;
    }
    r->tally.leader_changes += leader != r->leader;
    r->patience_ms = (uint32_t)rng_below(&r->host->rng, REPLICA_PATIENCE_MS);
    TRACE_DEBUG(r->host->env->trace, "Raft role changed replica=%s term=%u role=%s leader=%llu",
                r->name, term, raft_state_name(r->raft.state), leader);
    r->role = role;
    if (term != r->term && r->has_known_leader)
        r->predecessor_until_ms = env_now_ms(r->host->env) + PREDECESSOR_WAIT_MS;
    r->has_known_leader |= leader != 0;
    r->term = term;
    r->leader = leader;
    r->leader_node = at.node_id;
    r->role_is_untold = true;
}

void replica_forget_leader(struct replica *r)
{
    ASSERT(r->effects == EFFECTS_NONE);
    sleep_end(r);
    guard_forget_leader(&r->guard);
    take_role(r);
    host_rearm(r->host, r);
}

static void receiving_done(struct replica *r)
{
    struct mailbox_message *m = r->receiving;
    r->receiving = NULL;
    if (m != NULL && m->done == m->n) mailbox_pop(&r->mailbox);
}

static void effects_finish(struct replica *r)
{
    r->effects = EFFECTS_RUNNING;
    if (role_of(&r->raft) != REPLICA_LEADER)
        lanes_drop_appends(r); /* what a leader queued must not leave when it is none */
    if (r->update.flags & UPDATE_ENTRIES) take_entries(r);
    if (r->reopen == REOPEN_NOT) {
        if (r->update.flags & UPDATE_MESSAGES) take_messages(r);
        if (r->update.flags & UPDATE_COMMIT) take_commit(r);
        take_role(r);
        host_rearm(r->host, r);
    }
    receiving_done(r);
    r->effects = EFFECTS_NONE;
}

void replica_effects(struct replica *r)
{
    ASSERT(r->effects == EFFECTS_NONE);
    sleep_end(r);
    if (r->update.flags & UPDATE_PROMISE)
        promise_start(r);
    else
        effects_finish(r);
}

/* ---- events ---- */

static uint64_t now_ms(const struct replica *r)
{
    return env_now_ms(r->host->env);
}

bool replica_submit(struct replica *r, enum raft_entry_type type, struct slice configuration)
{
    enum guard_verdict v = guard_submit(&r->guard, now_ms(r), type, configuration, &r->update);
    if (v == GUARD_STEPPED)
        replica_effects(r);
    else if (v == GUARD_FAILED)
        replica_reopen(r, REOPEN_NOW); /* entries may be in its trail that are not in the log */
    return v == GUARD_STEPPED;
}

/* Every replica tells libraft at once which change is committed, else it refuses the next for ever. */
static bool step_configuration(struct replica *r)
{
    const struct rlog_configuration *all;
    size_t n = rlog_configurations(r->log, &all);
    for (size_t i = 0; i < n && all[i].index <= r->commit_index; i++) {
        if (all[i].index <= r->confirmed_index) continue;
        r->confirmed_index = all[i].index;
        if (r->raft.configuration_uncommitted_index != all[i].index)
            continue; /* libraft took it as committed when it started */
        if (guard_configuration(&r->guard, now_ms(r), all[i].index, buf_slice(all[i].bytes),
                                &r->update) == GUARD_STEPPED)
            replica_effects(r);
        return true;
    }
    return false;
}

static bool step_barrier(struct replica *r)
{
    if (!r->barrier_is_due) return false;
    r->barrier_is_due = false;
    struct buf *bytes = stamped_internal(r, INTERNAL_BARRIER, slice_of("", 0));
    r->submitting = replica_stamp(r, ENTRY_BARRIER, (struct piece){ bytes, buf_slice(bytes) }, 0);
    replica_submit(r, RAFT_BARRIER, SLICE_NULL);
    buf_unref(bytes);
    return true;
}

static bool step_durable(struct replica *r)
{
    uint64_t index = r->durable_index;
    if (index == 0) return false;
    r->durable_index = 0;
    if (guard_persisted(&r->guard, now_ms(r), index, &r->update) == GUARD_STEPPED)
        replica_effects(r);
    return true;
}

/* The next part of the first message. Parts of an append behind its first one go on only where the
 * one before was taken; libraft would answer each with a reject. */
static bool next_part(struct replica *r, struct mailbox_message *m, struct raft_message *part)
{
    *part = m->rpc;
    if (m->rpc.type != RAFT_APPEND_ENTRIES || m->n == 0) return true;
    struct raft_append_entries *a = &part->append_entries;
    a->entries = m->raft_entries + m->done;
    a->n_entries = (unsigned)guard_split(a->entries, m->n - m->done);
    if (m->done > 0) {
        a->prev_log_index += m->done;
        a->prev_log_term = m->raft_entries[m->done - 1].term;
        if (guard_term_at(&r->guard, a->prev_log_index) != a->prev_log_term) return false;
    }
    return true;
}

/* A second change proves the former one committed (GUARD_CHANGE_UNCONFIRMED). */
static bool confirm_former(struct replica *r, const struct raft_message *part)
{
    uint64_t index = guard_unconfirmed(&r->guard, part);
    const struct rlog_configuration *c = index == 0 ? NULL : replica_configuration_at(r, index);
    if (c == NULL || c->index != index) return false;
    if (guard_configuration(&r->guard, now_ms(r), index, buf_slice(c->bytes), &r->update) !=
        GUARD_STEPPED)
        return false;
    r->confirmed_index = index;
    replica_effects(r);
    return true;
}

static void on_divergence_recorded(struct hard_state_put *put)
{
    replica_child_end(CONTAINER_OF(put, struct replica, promise));
}

/* A restart forgets the commit index, and the leader could then truncate the last copy of
 * acknowledged records. With HARD_STATE_END_DIVERGED as its durable end, the replica only
 * reports its log's length after a restart. The metadata log has no topic, and no records. */
static void record_divergence(struct replica *r)
{
    struct hard_state *hs = r->host->shard.hard_state;
    struct hard_state_value value;
    struct replica_facts facts;
    replica_facts(r, &facts);
    if (uuid_is_zero(facts.id.topic_id) ||
        hard_state_get(hs, r->key.raft_group, r->key.replica_id, &value) != STATUS_OK)
        return;
    value.durable_end = HARD_STATE_END_DIVERGED;
    replica_child_begin(r);
    hard_state_put(hs, r->key.raft_group, r->key.replica_id, value, &r->promise,
                   on_divergence_recorded);
}

static void received(struct replica *r, enum guard_verdict v, const struct raft_message *part)
{
    switch (v) {
    case GUARD_STEPPED: replica_effects(r); return;
    case GUARD_HELD: install_hold(r, part); break;
    case GUARD_DROPPED: break;
    case GUARD_STOP:
        if (r->guard.last == GUARD_COMMITTED_CONFLICT) record_divergence(r);
        replica_fail_as(r,
                        r->guard.last == GUARD_COMMITTED_CONFLICT ? REPLICA_FAULT_DIVERGED
                                                                  : REPLICA_FAULT_OTHER,
                        STATUS_CONFLICT,
                        "Raft safety check failed (%s) on a message from replica %llu in term "
                        "%" PRIu64,
                        guard_rule_text(r->guard.last), part->server_id,
                        (uint64_t)raft_current_term(&r->raft));
        break;
    case GUARD_FAILED:
        TRACE_ERROR(r->host->env->trace,
                    "libraft rejected a message, reopening the replica replica=%s from=%llu "
                    "error=\"%s\"",
                    r->name, part->server_id, raft_strerror(r->guard.rv));
        replica_reopen(r, REOPEN_NOW);
        break;
    }
    receiving_done(r);
}

static bool is_response_to_this_leader(const struct replica *r, const struct raft_message *m)
{
    return m->type == RAFT_APPEND_ENTRIES_RESULT && replica_is_leader(r) &&
           m->append_entries_result.term == raft_current_term(&r->raft);
}

/* After note_leader_commit, and only for an append that the guard has accepted. */
static void note_read_floor(struct replica *r, uint64_t term)
{
    if (term < raft_current_term(&r->raft)) return;
    if (term == r->read_floor.term && r->leader_commit >= r->read_floor.index) return;
    r->read_floor.term = term;
    r->read_floor.index = r->leader_commit;
}

static void note_leader_commit(struct replica *r, uint64_t index)
{
    r->leader_commit = index;
    if (r->applied_index < r->goal_index) return;
    r->goal_index = index;
    r->goal_ms = now_ms(r);
}

/* Older snapshots can elect a leader in a term that they have forgotten. Its entries would pass for
 * those that are committed here, because Raft compares only indexes and terms. */
static bool is_term_reused(struct replica *r, const struct mailbox_message *m)
{
    if (m->rpc.type != RAFT_APPEND_ENTRIES || m->incarnation == 0) return false;
    uint64_t term = m->rpc.append_entries.term;
    if (term == r->heard_leader.term && m->incarnation == r->heard_leader.incarnation) return false;
    r->heard_leader.term = term;
    r->heard_leader.incarnation = m->incarnation;
    struct commit_mark mark = commit_marks_get(r);
    return term == mark.term && mark.leader_incarnation != 0 &&
           mark.leader_incarnation != m->incarnation;
}

static bool step_message(struct replica *r)
{
    struct mailbox_message *m = mailbox_first(&r->mailbox);
    struct raft_message part;
    if (m == NULL) return false;
    if (!next_part(r, m, &part) || (part.type == RAFT_TIMEOUT_NOW && r->host->is_stopping)) {
        mailbox_pop(&r->mailbox);
        return true;
    }
    if (is_term_reused(r, m)) {
        guard_hit(&r->guard, GUARD_COMMITTED_CONFLICT);
        received(r, GUARD_STOP, &part);
        return true;
    }
    if (confirm_former(r, &part)) return true;
    if (part.type == RAFT_APPEND_ENTRIES_RESULT)
        padding_take_request(r, &part.append_entries_result);
    if (is_response_to_this_leader(r, &part)) contact_heard(r, &part, m->said_ms);
    if (guard_contradicts_match(&r->guard, &part)) sync_on_lost_entries(r, &part);
    campaign_on_message(r, &part);
    if (part.type == RAFT_REQUEST_VOTE && !part.request_vote.pre_vote &&
        part.request_vote.term == raft_current_term(&r->raft))
        r->vote_is_split = true;
    if (part.type == RAFT_APPEND_ENTRIES) {
        m->done += part.append_entries.n_entries;
        if (part.append_entries.term >= raft_current_term(&r->raft))
            note_leader_commit(r, part.append_entries.leader_commit); /* before it is clamped */
    }
    r->receiving = m;
    enum guard_verdict v = guard_receive(&r->guard, now_ms(r), &part, &r->update);
    if (v == GUARD_STEPPED && part.type == RAFT_APPEND_ENTRIES)
        note_read_floor(r, part.append_entries.term);
    received(r, v, &part);
    if (is_response_to_this_leader(r, &part)) sync_on_response(r, &part);
    return true;
}

static void lone_voter_timeout(struct replica *r)
{
    if (r->guard.last == GUARD_SOLE_VOTER && raft_timeout(&r->raft) <= now_ms(r))
        replica_reopen(r, REOPEN_NOW); /* START in a new term that was made durable */
    else
        host_rearm(r->host, r);
}

uint64_t replica_silent_at(const struct replica *r)
{
    if (r->raft.state != RAFT_FOLLOWER || r->leader == 0 || r->hint_ends_ms != 0) return 0;
    uint64_t since = r->raft.election_timer_start;
    uint64_t heard = peers_get(r->host, r->leader_node)->heard_ms;
    if (heard > since) since = heard;
    if (r->host->awake_ms > since) since = r->host->awake_ms;
    return since + r->host->options.election_timeout_ms + r->patience_ms;
}

/* With libraft's share of chance in it: two who asked at one time would else do so each time. */
uint64_t replica_votes_until(const struct replica *r)
{
    if (r->raft.state != RAFT_CANDIDATE || r->raft.candidate_state.in_pre_vote) return 0;
    uint64_t drawn_ms = r->raft.candidate_state.randomized_election_timeout;
    return r->asked_ms + drawn_ms + (r->vote_is_split ? 0 : r->votes_ms);
}

/* A vote is durable before it is given. Where a disk takes longer for that than a candidate waits, each new
 * election makes the votes of the last one worthless, and nobody would ever lead. A split vote says nothing
 * of disks, and no waiting decides it. */
static void wait_longer_for_votes(struct replica *r)
{
    r->votes_ms = 4 * r->votes_ms + r->raft.election_timeout;
    if (r->votes_ms > VOTES_MS_MAX) r->votes_ms = VOTES_MS_MAX;
}

static bool step_timeout(struct replica *r)
{
    bool leads = replica_is_leader(r);
    bool due = leads ? r->tick_is_due : r->timeout_is_due;
    r->tick_is_due = r->timeout_is_due = false;
    if (!due) return false;
    if (!leads && r->host->is_stopping) return false; /* it would have to hand over again at once */
    if (!leads && !campaign_may_begin(r)) return false;
    if (leads && sleep_takes_tick(r)) return false;
    if (leads) sync_on_tick(r);
    uint64_t silent_at = replica_silent_at(r);
    if (silent_at != 0 && silent_at <= now_ms(r)) host_elect_now(r->host, r);
    if (replica_votes_until(r) != 0 && !r->vote_is_split) wait_longer_for_votes(r);
    r->guard.quorum_grace_ms = leads ? (uint32_t)lag_voters_grace_ms(r) : 0;
    if (guard_timeout(&r->guard, now_ms(r), &r->update) == GUARD_STEPPED)
        replica_effects(r);
    else
        lone_voter_timeout(r);
    return true;
}

static bool step_next(struct replica *r)
{
    return step_configuration(r) || step_barrier(r) || checkpoint_trim(r) || step_durable(r) ||
           campaign_step_dead_leader(r) || step_message(r) || step_timeout(r) || changes_step(r) ||
           transfer_step(r);
}

/* ---- between steps: the machine ---- */

/* Stepping down promises nothing, so a slow disk must not keep the clients here. A prompt sync is
 * awaited, because the successor needs as long for its votes, and the clients can then be sent to it. */
static void resign_while_held(struct replica *r)
{
    if (r->effects == EFFECTS_HELD && r->role == REPLICA_LEADER && !replica_is_leader(r) &&
        now_ms(r) - r->promise_began_ms >= r->host->options.tick_ms)
        take_role(r);
}

static void tell_role(struct replica *r)
{
    if (!r->role_is_untold) return;
    r->role_is_untold = false;
    if (r->leadership_was_lost) {
        r->leadership_was_lost = false;
        proposals_deposed(r);
        changes_end(r, STATUS_LEADERSHIP_LOST);
        transfer_end(r, STATUS_OK);
    }
    r->spec.machine->role_changed(r->spec.machine_arg, r->role, r->term, r->leader);
}

void replica_commit_whole_log(struct replica *r)
{
    ASSERT(r->role == REPLICA_FOLLOWER && r->effects == EFFECTS_NONE && r->receiving == NULL);
    uint64_t last = guard_last_index(&r->guard);
    char address[MEMBER_ADDRESS_SIZE];
    member_address(&(struct member){ .node_id = r->leader_node, .replica_id = r->leader }, address);
    struct raft_message heartbeat = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = r->leader,
        .server_address = address,
        .append_entries = { .term = r->term,
                            .prev_log_index = last,
                            .prev_log_term = r->term,
                            .leader_commit = last },
    };
    campaign_on_message(r, &heartbeat);
    note_leader_commit(r, last);
    note_read_floor(r, heartbeat.append_entries.term);
    enum guard_verdict v = guard_receive(&r->guard, now_ms(r), &heartbeat, &r->update);
    r->update.flags &= ~(unsigned)UPDATE_MESSAGES;
    received(r, v, &heartbeat);
    replica_wake(r);
    /* A new role and a committed configuration come before entries, so those wait for replica_run. */
    if (r->reopen == REOPEN_NOT && !r->role_is_untold &&
        r->raft.configuration_uncommitted_index == 0)
        apply_run(r);
}

static void tell_serving(struct replica *r)
{
    if (r->serving || !replica_is_leader(r) || r->role_is_untold ||
        r->applied_index < r->own_first || rlog_term(r->log, r->own_first) != r->term)
        return;
    r->serving = true;
    TRACE_INFO(r->host->env->trace, "became leader replica=%s term=%u first_index=%" PRIu64,
               r->name, r->term, r->own_first);
    r->spec.machine->serving(r->spec.machine_arg, r->term);
}

static void check_read_floor(struct replica *r)
{
    struct read_floor *f = &r->read_floor;
    if (f->is_reached || f->term == 0 || r->applied_index < f->index) return;
    f->is_reached = rlog_term(r->log, r->applied_index) >= f->term;
}

static void tell_sync(struct replica *r)
{
    if (!r->sync_is_untold || !r->serving) return;
    r->sync_is_untold = false;
    if (r->spec.machine->sync_changed != NULL) r->spec.machine->sync_changed(r->spec.machine_arg);
}

static void join_run_queue(struct replica *r, struct list *queue)
{
    list_remove(&r->dirty);
    list_push_back(queue, &r->dirty);
    r->is_routine = queue == &r->host->routine;
    r->dirty_ms = now_ms(r);
}

void replica_wake(struct replica *r)
{
    if (!list_is_linked(&r->dirty) || r->is_routine) join_run_queue(r, &r->host->dirty);
    host_turn_wanted(r->host);
}

void replica_wake_for_heartbeat(struct replica *r)
{
    if (!list_is_linked(&r->dirty)) join_run_queue(r, &r->host->routine);
    host_turn_wanted(r->host);
}

void replica_role_ends(struct replica *r)
{
    if (r->role == REPLICA_LEADER) end_to_lead(r);
    if (r->role != REPLICA_FOLLOWER || r->leader != 0) {
        r->role = REPLICA_FOLLOWER;
        r->leader = 0;
        r->leader_node = -1;
        r->role_is_untold = true;
    }
    tell_role(r);
}

static void count_unwritten(struct replica *r)
{
    bool follows = r->log != NULL && r->reopen == REOPEN_NOT && !replica_is_leader(r);
    r->host->unwritten_bytes -= r->unwritten_bytes;
    r->unwritten_bytes = follows ? rlog_unwritten_bytes(r->log) : 0;
    r->host->unwritten_bytes += r->unwritten_bytes;
}

void replica_run(struct replica *r)
{
    while (r->reopen == REOPEN_NOT && replica_can_step(r) && step_next(r));
    if (r->reopen == REOPEN_NOT && r->raft_is_up) {
        resign_while_held(r);
        tell_role(r); /* its losses come before what was committed since */
        apply_run(r);
        if (r->reopen == REOPEN_NOT) proposals_settle(r);
        check_read_floor(r);
    }
    if (r->reopen == REOPEN_NOT && r->raft_is_up) tell_serving(r);
    if (r->reopen == REOPEN_NOT && r->raft_is_up) tell_sync(r);
    if (r->reopen == REOPEN_NOT) confirms_run(r);
    if (r->reopen == REOPEN_NOT && r->raft_is_up) checkpoint_poll(r);
    if (r->reopen == REOPEN_NOT && r->raft_is_up) compaction_run(r);
    if (r->reopen == REOPEN_NOT && r->raft_is_up) mend_run(r);
    if (r->reopen == REOPEN_NOT && r->closing != NULL && !proposals_delay_close(r) &&
        !checkpoint_last(r))
        replica_reopen(r, REOPEN_NEVER);
    if (r->reopen == REOPEN_WITH_ROOM && r->closing != NULL)
        replica_reopen(r, REOPEN_NEVER); /* P9: an end needs no room */
    campaign_poll(r);
    sleep_poll(r);
    count_unwritten(r);
    if (r->reopen != REOPEN_NOT) replica_close_run(r);
}
