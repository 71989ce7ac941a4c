/* One scripted test for each row of GUARD_RULES, over the real raft_step and no engine. */
#include "common/raft/guard.h"
#include "tests/lib/c/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"

enum { WINDOW = 4, OVERLAP = WINDOW + 1, ELECTION_MS = 750, BASE = 2, ENTRIES_MAX = 64 };

struct engine {
    struct raft raft;
    struct guard guard;
    struct guard_hits hits;
    struct raft_update u;
    uint64_t now;
    struct raft_entry entries[ENTRIES_MAX]; /* of the message being built */
    struct buf *changes[ENTRIES_MAX];
    size_t changes_n;
};

/* ---- given ---- */

/* "1v 2v 3s": replica n lives on node n */
static struct configuration members(const char *text)
{
    struct configuration c = { .n = 0 };
    for (; *text != '\0'; text += text[0] == ' ') {
        int id = atoi(text);
        while (*text >= '0' && *text <= '9') text++;
        c.members[c.n++] = (struct member){
            .node_id = id,
            .replica_id = (uint64_t)id,
            .role = *text++ == 'v' ? MEMBER_VOTER : MEMBER_STANDBY,
        };
    }
    return c;
}

static struct slice change_bytes(struct engine *e, const char *text)
{
    struct configuration c = members(text);
    assert_true(e->changes_n < ENTRIES_MAX);
    e->changes[e->changes_n] = configuration_encode(&c, NULL);
    return buf_slice(e->changes[e->changes_n++]);
}

static void engine_new(struct engine *e, uint64_t id)
{
    memset(e, 0, sizeof *e);
    e->now = 1000;
    char address[MEMBER_ADDRESS_SIZE];
    struct member self = { .node_id = (int32_t)id, .replica_id = id };
    member_address(&self, address);
    guard_init(&e->guard, &e->raft,
               &(struct guard_options){
                   .replica_id = id,
                   .address = address,
                   .seed = (uint32_t)id * 7919,
                   .election_timeout_ms = ELECTION_MS,
                   .window = WINDOW,
                   .hits = &e->hits,
                   .name = "t",
               });
}

static void engine_close(struct engine *e)
{
    guard_close(&e->guard);
    for (size_t i = 0; i < e->changes_n; i++) buf_unref(e->changes[i]);
}

/* A founded log: base 2 of term 1, then one entry for each given term ("1 1 2"). */
static struct guard_start founded(struct engine *e, const char *who, uint32_t term,
                                  const char *terms)
{
    struct guard_start s = {
        .term = term,
        .index = BASE,
        .index_term = 1,
        .configuration_index = BASE,
        .configuration = change_bytes(e, who),
        .start_index = BASE + 1,
        .entries = e->entries,
    };
    for (; *terms != '\0'; terms += terms[0] == ' ') {
        e->entries[s.n++] = (struct raft_entry){
            .term = (raft_term)strtoull(terms, (char **)(uintptr_t)&terms, 10),
            .type = RAFT_COMMAND,
        };
    }
    return s;
}

static void given_follower(struct engine *e, const char *who, uint32_t term, const char *terms)
{
    engine_new(e, 1);
    struct guard_start s = founded(e, who, term, terms);
    assert_int_equal(guard_start(&e->guard, e->now, &s, &e->u), GUARD_STEPPED);
}

/* ---- when ---- */

static struct raft_message from(uint64_t id, enum raft_message_type type)
{
    static const char *const addresses[] = { "0/0", "1/1", "2/2", "3/3", "4/4", "5/5" };
    return (struct raft_message){ .type = type, .server_id = id, .server_address = addresses[id] };
}

static struct raft_message append(struct engine *e, uint64_t leader, uint64_t term, uint64_t prev,
                                  uint64_t prev_term, const char *terms)
{
    struct raft_message m = from(leader, RAFT_APPEND_ENTRIES);
    m.append_entries.term = term;
    m.append_entries.prev_log_index = prev;
    m.append_entries.prev_log_term = prev_term;
    m.append_entries.entries = e->entries;
    for (; *terms != '\0'; terms += terms[0] == ' ')
        e->entries[m.append_entries.n_entries++] = (struct raft_entry){
            .term = (raft_term)strtoull(terms, (char **)(uintptr_t)&terms, 10),
            .type = RAFT_COMMAND,
        };
    return m;
}

static void make_change(struct engine *e, size_t at, const char *who)
{
    struct slice bytes = change_bytes(e, who);
    e->entries[at].type = RAFT_CHANGE;
    e->entries[at].buf = (struct raft_buffer){ (void *)(uintptr_t)bytes.at, bytes.n };
}

static struct raft_message result(uint64_t peer, uint64_t term, uint64_t rejected, uint64_t last)
{
    struct raft_message m = from(peer, RAFT_APPEND_ENTRIES_RESULT);
    m.append_entries_result.term = term;
    m.append_entries_result.rejected = rejected;
    m.append_entries_result.last_log_index = last;
    return m;
}

static struct raft_message vote(uint64_t peer, uint64_t term, bool granted, bool pre)
{
    struct raft_message m = from(peer, RAFT_REQUEST_VOTE_RESULT);
    m.request_vote_result.term = term;
    m.request_vote_result.vote_granted = granted;
    m.request_vote_result.pre_vote = pre;
    return m;
}

static struct raft_message ask_vote(uint64_t peer, uint64_t term, uint64_t last, uint64_t last_term)
{
    struct raft_message m = from(peer, RAFT_REQUEST_VOTE);
    m.request_vote.term = term;
    m.request_vote.candidate_id = peer;
    m.request_vote.last_log_index = last;
    m.request_vote.last_log_term = last_term;
    return m;
}

static struct raft_message snapshot(uint64_t leader, uint64_t term, uint64_t index,
                                    uint64_t index_term)
{
    struct raft_message m = from(leader, RAFT_INSTALL_SNAPSHOT);
    m.install_snapshot.term = term;
    m.install_snapshot.last_index = index;
    m.install_snapshot.last_term = index_term;
    m.install_snapshot.conf_index = 2;
    return m;
}

static enum guard_verdict receive(struct engine *e, struct raft_message m)
{
    return guard_receive(&e->guard, ++e->now, &m, &e->u);
}

static void when_timer_expires(struct engine *e)
{
    e->now = raft_timeout(&e->raft) > e->now ? raft_timeout(&e->raft) : e->now;
    assert_int_equal(guard_timeout(&e->guard, e->now, &e->u), GUARD_STEPPED);
}

static void given_candidate(struct engine *e, const char *who, uint32_t term, const char *terms)
{
    given_follower(e, who, term, terms);
    when_timer_expires(e);
    assert_int_equal(raft_state(&e->raft), RAFT_CANDIDATE);
}

/* Replica 1 leads term + 1 with its barrier appended, all of it stored. */
static void given_leader(struct engine *e, const char *who, uint32_t term, const char *terms)
{
    given_candidate(e, who, term, terms);
    assert_int_equal(receive(e, vote(2, term + 1, true, true)), GUARD_STEPPED);
    assert_int_equal(receive(e, vote(2, term + 1, true, false)), GUARD_STEPPED);
    assert_int_equal(raft_state(&e->raft), RAFT_LEADER);
    if (guard_last_index(&e->guard) > e->raft.last_stored)
        guard_persisted(&e->guard, e->now, guard_last_index(&e->guard), &e->u);
}

static enum guard_verdict submit(struct engine *e)
{
    return guard_submit(&e->guard, ++e->now, RAFT_COMMAND, SLICE_NULL, &e->u);
}

static void when_submitted_and_stored(struct engine *e, size_t n)
{
    while (n-- > 0) assert_int_equal(submit(e), GUARD_STEPPED);
    assert_int_equal(guard_persisted(&e->guard, e->now, guard_last_index(&e->guard), &e->u),
                     GUARD_STEPPED);
}

static void when_acknowledged(struct engine *e, uint64_t peer, uint64_t index)
{
    assert_int_equal(receive(e, result(peer, raft_current_term(&e->raft), 0, index)),
                     GUARD_STEPPED);
}

/* A leader with an own-term commit, so that changes are allowed. */
static void given_serving_leader(struct engine *e, const char *who)
{
    given_leader(e, who, 1, "1 1");
    when_acknowledged(e, 2, guard_last_index(&e->guard));
    assert_true(raft_commit_index(&e->raft) == guard_last_index(&e->guard));
}

/* ---- then ---- */

static const struct raft_message *sent(const struct engine *e, uint64_t to,
                                       enum raft_message_type type)
{
    for (unsigned i = 0; i < e->u.messages.n; i++)
        if (e->u.messages.batch[i].server_id == to && e->u.messages.batch[i].type == type)
            return &e->u.messages.batch[i];
    return NULL;
}

#define THEN_DROPPED(e, rule, verdict)                                                             \
    do {                                                                                           \
        uint64_t before_ = (e)->hits.n[rule];                                                      \
        assert_int_equal(verdict, GUARD_DROPPED);                                                  \
        assert_int_equal((e)->hits.n[rule], before_ + 1);                                          \
    } while (0)

#define THEN_STOPPED(e, rule, verdict)                                                             \
    do {                                                                                           \
        assert_int_equal(verdict, GUARD_STOP);                                                     \
        assert_int_equal((e)->guard.last, rule);                                                   \
        assert_int_equal((e)->hits.n[rule], 1);                                                    \
    } while (0)

/* ---- the library ---- */

TEST(the_library_that_runs_is_the_one_the_rules_were_made_for)
{
    assert_true(guard_library_is_known());
}

TEST(every_rule_has_a_number_a_name_and_a_text)
{
    for (int i = 0; i < GUARD_RULE_COUNT; i++) {
        assert_int_equal(guard_rule_number(i)[0], 'L');
        assert_non_null(guard_rule_name(i));
        assert_true(strlen(guard_rule_text(i)) > 10);
    }
}

/* ---- every message ---- */

TEST(a_message_without_a_sender_or_from_ourselves_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "");
    m.server_id = 0;
    THEN_DROPPED(&e, GUARD_SENDER_NONE, receive(&e, m));
    m = append(&e, 2, 1, 2, 1, "");
    m.server_address = NULL;
    THEN_DROPPED(&e, GUARD_SENDER_NONE, receive(&e, m));
    THEN_DROPPED(&e, GUARD_SENDER_NONE, receive(&e, append(&e, 1, 1, 2, 1, "")));
    engine_close(&e);
}

TEST(a_term_that_would_brick_the_group_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 5, "");
    uint64_t bound = 5 + (1 << 20);
    THEN_DROPPED(&e, GUARD_TERM_BOUND, receive(&e, ask_vote(2, UINT64_MAX, 9, 1)));
    THEN_DROPPED(&e, GUARD_TERM_BOUND, receive(&e, ask_vote(2, bound + 1, 9, 1)));
    THEN_DROPPED(&e, GUARD_TERM_BOUND, receive(&e, ask_vote(2, 0, 0, 0)));
    assert_int_equal(raft_current_term(&e.raft), 5);
    assert_int_equal(receive(&e, ask_vote(2, bound, 9, 1)), GUARD_STEPPED);
    assert_int_equal(raft_current_term(&e.raft), bound);
    engine_close(&e);
}

TEST(a_term_beyond_31_bits_is_dropped_also_when_we_are_near_it)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", INT32_MAX - 1, "");
    THEN_DROPPED(&e, GUARD_TERM_BOUND, receive(&e, ask_vote(2, (uint64_t)INT32_MAX + 1, 9, 1)));
    assert_int_equal(receive(&e, ask_vote(2, INT32_MAX, 9, 1)), GUARD_STEPPED);
    engine_close(&e);
}

TEST(an_unknown_message_type_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "");
    m.type = (enum raft_message_type)7;
    THEN_DROPPED(&e, GUARD_TYPE_UNKNOWN, receive(&e, m));
    engine_close(&e);
}

/* ---- votes ---- */

TEST(a_vote_asked_for_somebody_else_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = ask_vote(2, 2, 9, 1);
    m.request_vote.candidate_id = 9;
    THEN_DROPPED(&e, GUARD_CANDIDATE_FOREIGN, receive(&e, m));
    assert_int_equal(raft_voted_for(&e.raft), 0);
    engine_close(&e);
}

TEST(who_votes_in_a_transfer_follows_nobody_in_the_new_term_yet)
{
    struct engine e;
    const char *address;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = ask_vote(3, 2, 9, 1);
    assert_int_equal(receive(&e, append(&e, 2, 1, 1, 1, "")), GUARD_STEPPED);
    assert_int_equal(guard_followed(&e.guard, &address), 2);
    m.request_vote.disrupt_leader = true;
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    assert_int_equal(raft_current_term(&e.raft), 2);
    assert_int_equal(guard_followed(&e.guard, &address), 0);
    engine_close(&e);
}

TEST(a_candidate_with_an_impossible_log_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    THEN_DROPPED(&e, GUARD_CANDIDATE_LOG, receive(&e, ask_vote(2, 2, 9, 3)));
    THEN_DROPPED(&e, GUARD_CANDIDATE_LOG, receive(&e, ask_vote(2, 2, 9, 0)));
    THEN_DROPPED(&e, GUARD_CANDIDATE_LOG, receive(&e, ask_vote(2, 2, 0, 1)));
    engine_close(&e);
}

TEST(a_vote_that_nobody_waits_for_changes_nothing)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    THEN_DROPPED(&e, GUARD_VOTE_STRAY, receive(&e, vote(2, 9, true, true)));
    THEN_DROPPED(&e, GUARD_VOTE_STRAY, receive(&e, vote(2, 9, true, false)));
    assert_int_equal(raft_current_term(&e.raft), 1);
    when_timer_expires(&e); /* pre-votes are asked for now, real ones are not */
    THEN_DROPPED(&e, GUARD_VOTE_STRAY, receive(&e, vote(2, 2, true, false)));
    assert_int_equal(raft_state(&e.raft), RAFT_CANDIDATE);
    engine_close(&e);
}

TEST(a_pre_vote_granted_beyond_the_next_term_does_not_bump_ours)
{
    struct engine e;
    given_candidate(&e, "1v 2v 3v", 1, "");
    THEN_DROPPED(&e, GUARD_PRE_VOTE_AHEAD, receive(&e, vote(2, 3, true, true)));
    assert_int_equal(raft_current_term(&e.raft), 1);
    engine_close(&e);
}

TEST(a_candidate_that_nobody_hears_does_not_raise_its_term_for_ever)
{
    struct engine e;
    given_candidate(&e, "1v 2v 3v", 1, "");
    assert_int_equal(receive(&e, vote(2, 2, true, true)), GUARD_STEPPED);
    assert_int_equal(raft_current_term(&e.raft), 2);
    assert_false(sent(&e, 3, RAFT_REQUEST_VOTE)->request_vote.pre_vote);
    for (int i = 0; i < 5; i++) when_timer_expires(&e);
    assert_int_equal(raft_current_term(&e.raft), 2);
    assert_true(sent(&e, 3, RAFT_REQUEST_VOTE)->request_vote.pre_vote);
    assert_int_equal(e.hits.n[GUARD_VOTES_UNHEARD], 1);
    assert_int_equal(receive(&e, vote(2, 3, true, true)), GUARD_STEPPED); /* and then it may */
    assert_int_equal(receive(&e, vote(2, 3, true, false)), GUARD_STEPPED);
    assert_int_equal(raft_state(&e.raft), RAFT_LEADER);
    engine_close(&e);
}

TEST(who_asks_for_a_pre_vote_below_our_term_hears_of_it)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 5, "");
    struct raft_message m = ask_vote(2, 3, 9, 1);
    m.request_vote.pre_vote = true;
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    assert_false(sent(&e, 2, RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted);
    assert_int_equal(sent(&e, 2, RAFT_REQUEST_VOTE_RESULT)->request_vote_result.term, 5);
    assert_int_equal(e.hits.n[GUARD_PRE_VOTE_BEHIND], 1);
    engine_close(&e);
    given_candidate(&e, "1v 2v 3v", 2, "");
    assert_int_equal(receive(&e, vote(2, 5, false, true)), GUARD_STEPPED);
    assert_int_equal(raft_current_term(&e.raft), 5);
    engine_close(&e);
}

TEST(a_stand_by_votes_since_it_may_be_promoted_already)
{
    struct engine e;
    given_follower(&e, "1s 2v", 1, "1");
    assert_int_equal(receive(&e, ask_vote(2, 2, 3, 1)), GUARD_STEPPED);
    assert_int_equal(e.hits.n[GUARD_VOTE_STANDBY], 1);
    assert_true(sent(&e, 2, RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted);
    assert_int_equal(raft_voted_for(&e.raft), 2);
    assert_true(e.u.flags & UPDATE_PROMISE);
    assert_int_equal(raft_role(&e.raft), RAFT_STANDBY);
    assert_int_equal(receive(&e, ask_vote(3, 2, 9, 1)), GUARD_STEPPED); /* once a term */
    assert_false(sent(&e, 3, RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted);
    when_timer_expires(&e); /* and it never asks itself */
    assert_int_equal(raft_state(&e.raft), RAFT_FOLLOWER);
    engine_close(&e);
}

TEST(a_stand_by_forgets_a_leader_that_fell_silent_and_votes)
{
    struct engine e;
    given_follower(&e, "1s 2v 3v", 1, "1");
    receive(&e, append(&e, 2, 1, 3, 1, ""));
    e.now += 10; /* early: it may still be there */
    assert_int_equal(guard_timeout(&e.guard, e.now, &e.u), GUARD_STEPPED);
    assert_int_equal(receive(&e, ask_vote(3, 2, 3, 1)), GUARD_STEPPED);
    assert_false(sent(&e, 3, RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted);
    when_timer_expires(&e);
    assert_int_equal(e.hits.n[GUARD_LEADER_SILENT], 1);
    assert_int_equal(receive(&e, ask_vote(3, 2, 3, 1)), GUARD_STEPPED);
    assert_true(sent(&e, 3, RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted);
    engine_close(&e);
}

TEST(an_append_from_below_our_log_begins_behind_what_is_committed)
{
    struct engine e;
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2v 3v", 2, "1 1 2 2"); /* 21..24 above a base of 20 */
    s.index = 20;
    s.start_index = 21;
    e.guard.commit = 22;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    assert_int_equal(receive(&e, append(&e, 2, 3, 9, 1, "1 1")), GUARD_STEPPED); /* all known */
    const struct raft_message *m = sent(&e, 2, RAFT_APPEND_ENTRIES_RESULT);
    assert_int_equal(m->append_entries_result.rejected, 0);
    assert_int_equal(m->append_entries_result.last_log_index, 22);
    /* 10..25: 23 and 24 are ours already, 25 is new */
    assert_int_equal(receive(&e, append(&e, 2, 3, 9, 1, "1 1 1 1 1 1 1 1 1 1 1 1 1 2 2 3")),
                     GUARD_STEPPED);
    assert_int_equal(e.hits.n[GUARD_PREV_COMMITTED], 2);
    assert_int_equal(e.u.entries.index, 25);
    assert_int_equal(e.u.entries.n, 1);
    assert_int_equal(guard_last_index(&e.guard), 25);
    engine_close(&e);
}

/* The leader runs from an accepted snapshot, and its whole log lies below ours. */
TEST(a_later_term_below_our_log_contradicts_what_is_committed)
{
    struct engine e;
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2v 3v", 2, "1 1 2 2"); /* 21..24 above a base of 20 */
    s.index = 20;
    s.start_index = 21;
    e.guard.commit = 22;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    assert_int_equal(receive(&e, append(&e, 2, 10002, 9, 1, "10002")), GUARD_STOP);
    assert_int_equal(receive(&e, append(&e, 2, 10002, 10, 10002, "")), GUARD_STOP);
    assert_int_equal(e.hits.n[GUARD_COMMITTED_CONFLICT], 2);
    engine_close(&e);
}

/* A full disk cost the end of its log; what was committed is remembered all the same. */
TEST(an_append_from_below_our_log_begins_at_its_end_where_more_was_committed)
{
    struct engine e;
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2v 3v", 2, "1 1"); /* 21, 22 above a base of 20 */
    s.index = 20;
    s.start_index = 21;
    e.guard.commit = 30;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    assert_int_equal(receive(&e, append(&e, 2, 3, 18, 1, "1 1 1 1 2")), GUARD_STEPPED);
    assert_int_equal(e.hits.n[GUARD_PREV_COMMITTED], 1);
    assert_int_equal(e.u.entries.index, 23);
    assert_int_equal(e.u.entries.n, 1);
    engine_close(&e);
}

TEST(a_lone_voter_does_not_start_in_the_term_it_had)
{
    struct engine e;
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2s", 3, "1 3");
    s.vote = 1;
    THEN_STOPPED(&e, GUARD_SOLE_VOTER, guard_start(&e.guard, e.now, &s, &e.u));
    s.term = 4;
    s.term_is_new = true;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    assert_int_equal(raft_state(&e.raft), RAFT_LEADER);
    assert_int_equal(raft_current_term(&e.raft), 4);
    engine_close(&e);
}

TEST(a_lone_voter_never_elects_itself_by_timeout)
{
    struct engine e;
    given_follower(&e, "1v 2v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "1");
    make_change(&e, 0, "1v 2s"); /* 2 demotes itself and leaves us alone */
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    guard_persisted(&e.guard, e.now, 3, &e.u);
    e.now += 10 * ELECTION_MS;
    THEN_DROPPED(&e, GUARD_SOLE_VOTER, guard_timeout(&e.guard, e.now, &e.u));
    m = from(2, RAFT_TIMEOUT_NOW);
    m.timeout_now.term = 1;
    m.timeout_now.last_log_index = 3;
    m.timeout_now.last_log_term = 1;
    THEN_DROPPED(&e, GUARD_SOLE_VOTER, receive(&e, m));
    assert_int_equal(raft_state(&e.raft), RAFT_FOLLOWER);
    engine_close(&e);
}

/* ---- appends and snapshots from a leader ---- */

TEST(another_leader_in_our_own_term_stops_the_replica)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    THEN_STOPPED(&e, GUARD_TWO_LEADERS, receive(&e, append(&e, 3, 2, 3, 1, "2")));
    assert_int_equal(receive(&e, snapshot(3, 2, 3, 1)), GUARD_STOP);
    assert_int_equal(raft_state(&e.raft), RAFT_LEADER);
    engine_close(&e);
}

TEST(a_previous_index_and_term_that_do_not_go_together_are_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    THEN_DROPPED(&e, GUARD_PREV_TERM, receive(&e, append(&e, 2, 1, 0, 1, "")));
    THEN_DROPPED(&e, GUARD_PREV_TERM, receive(&e, append(&e, 2, 1, 2, 0, "")));
    THEN_DROPPED(&e, GUARD_PREV_TERM, receive(&e, append(&e, 2, 1, 2, 3, "")));
    engine_close(&e);
}

TEST(entries_from_one_on_are_dropped_where_the_log_begins_later)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    THEN_DROPPED(&e, GUARD_PREV_BELOW_TRAIL, receive(&e, append(&e, 2, 1, 0, 0, "1 1")));
    assert_int_equal(guard_last_index(&e.guard), BASE);
    engine_close(&e);
}

TEST(entry_terms_that_fall_or_exceed_are_dropped)
{
    static const char *const broken[] = { "0", "2 1", "1", "4" };
    struct engine e;
    given_follower(&e, "1v 2v 3v", 2, "2");
    for (size_t i = 0; i < sizeof broken / sizeof broken[0]; i++)
        THEN_DROPPED(&e, GUARD_ENTRY_TERM, receive(&e, append(&e, 2, 3, 3, 2, broken[i])));
    assert_int_equal(guard_last_index(&e.guard), 3);
    engine_close(&e);
}

TEST(an_entry_type_that_libraft_does_not_know_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "1");
    e.entries[0].type = (enum raft_entry_type)4;
    THEN_DROPPED(&e, GUARD_ENTRY_TYPE, receive(&e, m));
    e.entries[0].type = (enum raft_entry_type)0;
    THEN_DROPPED(&e, GUARD_ENTRY_TYPE, receive(&e, m));
    engine_close(&e);
}

TEST(a_configuration_that_does_not_decode_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "1");
    make_change(&e, 0, "1v 2v 3v 4s");
    size_t whole = e.entries[0].buf.len;
    for (size_t n = 0; n < whole; n++) {
        e.entries[0].buf.len = n;
        THEN_DROPPED(&e, GUARD_CONFIGURATION_BYTES, receive(&e, m));
    }
    e.entries[0].buf = (struct raft_buffer){ .base = NULL, .len = 0 };
    THEN_DROPPED(&e, GUARD_CONFIGURATION_BYTES, receive(&e, m));
    assert_int_equal(raft_commit_index(&e.raft), BASE);
    engine_close(&e);
}

TEST(a_change_that_is_not_first_is_dropped_and_split_puts_it_first)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "1 1 1 1");
    make_change(&e, 2, "1v 2v 3v 4s");
    THEN_DROPPED(&e, GUARD_CHANGE_NOT_FIRST, receive(&e, m));
    assert_int_equal(guard_split(e.entries, 4), 2);
    assert_int_equal(guard_split(e.entries + 2, 2), 2);
    m.append_entries.n_entries = 2;
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    m.append_entries.prev_log_index = 4;
    m.append_entries.entries = e.entries + 2;
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    assert_int_equal(e.raft.configuration_uncommitted_index, 5);
    engine_close(&e);
}

TEST(a_second_change_waits_until_the_first_is_confirmed)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "1");
    make_change(&e, 0, "1v 2v 3v 4s");
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    m = append(&e, 2, 1, 3, 1, "1");
    make_change(&e, 0, "1v 2v 3v 4v");
    THEN_DROPPED(&e, GUARD_CHANGE_UNCONFIRMED, receive(&e, m));
    assert_int_equal(guard_unconfirmed(&e.guard, &m), 3);
    assert_int_equal(guard_configuration(&e.guard, e.now, 3, change_bytes(&e, "1v 2v 3v 4s"), &e.u),
                     GUARD_STEPPED);
    assert_int_equal(guard_unconfirmed(&e.guard, &m), 0);
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    assert_int_equal(e.raft.configuration_committed_index, 3);
    assert_int_equal(e.raft.configuration_uncommitted_index, 4);
    engine_close(&e);
}

TEST(a_second_change_that_is_dropped_confirms_nothing)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "1");
    make_change(&e, 0, "1v 2v 3v 4s");
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    m = append(&e, 2, 1, 3, 1, "2"); /* an entry above its leader's term */
    make_change(&e, 0, "1v 2v 3v 4v");
    assert_int_equal(guard_unconfirmed(&e.guard, &m), 0);
    m = append(&e, 2, 1, 3, 1, "1");
    make_change(&e, 0, "1v 2v 3v 4v");
    e.entries[0].buf.len = 0;
    assert_int_equal(guard_unconfirmed(&e.guard, &m), 0);
    THEN_DROPPED(&e, GUARD_CONFIGURATION_BYTES, receive(&e, m));
    engine_close(&e);
}

TEST(a_change_that_replaces_the_unconfirmed_one_rolls_it_back)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    struct raft_message m = append(&e, 2, 1, 2, 1, "1");
    make_change(&e, 0, "1v 2v 3v 4s");
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    m = append(&e, 3, 2, 2, 1, "2");
    make_change(&e, 0, "1v 2v 3v 5s");
    assert_int_equal(guard_unconfirmed(&e.guard, &m), 0);
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    assert_int_equal(e.raft.configuration_uncommitted_index, 3);
    assert_int_equal(e.raft.configuration_committed_index, 2);
    assert_int_equal(e.raft.configuration.servers[3].id, 5);
    engine_close(&e);
}

TEST(a_leader_that_contradicts_what_is_committed_here_stops_the_replica)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 2, "1 1 2");
    e.guard.commit = 5; /* libraft's own begins at 2 again */
    THEN_STOPPED(&e, GUARD_COMMITTED_CONFLICT, receive(&e, append(&e, 2, 3, 2, 1, "1 3")));
    assert_int_equal(receive(&e, append(&e, 2, 3, 4, 2, "")), GUARD_STOP);
    assert_int_equal(receive(&e, snapshot(2, 3, 4, 3)), GUARD_STOP);
    assert_int_equal(guard_last_index(&e.guard), 5);
    e.guard.commit = 3; /* what is not committed may be replaced */
    assert_int_equal(receive(&e, append(&e, 2, 3, 2, 1, "1 3")), GUARD_STEPPED);
    assert_int_equal(e.u.entries.index, 4);
    engine_close(&e);
}

TEST(a_commit_index_does_not_fall_by_an_append_that_proves_less)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "1 1 1 1");
    struct raft_message m = append(&e, 2, 1, 6, 1, "");
    m.append_entries.leader_commit = 6;
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    assert_int_equal(raft_commit_index(&e.raft), 6);
    m = append(&e, 2, 1, 3, 1, "");
    m.append_entries.leader_commit = 8;
    assert_int_equal(receive(&e, m), GUARD_STEPPED);
    assert_int_equal(e.hits.n[GUARD_COMMIT_BEYOND], 1);
    assert_int_equal(raft_commit_index(&e.raft), 6);
    engine_close(&e);
}

TEST(a_snapshot_with_nonsense_is_dropped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 2, "");
    receive(&e, append(&e, 2, 2, 2, 1, ""));
    THEN_DROPPED(&e, GUARD_SNAPSHOT_FIELDS, receive(&e, snapshot(2, 2, 0, 1)));
    THEN_DROPPED(&e, GUARD_SNAPSHOT_FIELDS, receive(&e, snapshot(2, 2, 9, 0)));
    THEN_DROPPED(&e, GUARD_SNAPSHOT_FIELDS, receive(&e, snapshot(2, 2, 9, 3)));
    struct raft_message m = snapshot(2, 2, 9, 2);
    m.install_snapshot.conf_index = 0;
    THEN_DROPPED(&e, GUARD_SNAPSHOT_FIELDS, receive(&e, m));
    m.install_snapshot.conf_index = 10;
    THEN_DROPPED(&e, GUARD_SNAPSHOT_FIELDS, receive(&e, m));
    engine_close(&e);
}

TEST(a_snapshot_is_taken_from_the_leader_of_this_term_only)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 2, "");
    THEN_DROPPED(&e, GUARD_SNAPSHOT_STRAY, receive(&e, snapshot(2, 2, 9, 2)));
    receive(&e, append(&e, 2, 2, 2, 1, ""));
    THEN_DROPPED(&e, GUARD_SNAPSHOT_STRAY, receive(&e, snapshot(3, 2, 9, 2)));
    THEN_DROPPED(&e, GUARD_SNAPSHOT_STRAY, receive(&e, snapshot(2, 3, 9, 2)));
    assert_int_equal(raft_current_term(&e.raft), 2);
    engine_close(&e);
}

TEST(a_snapshot_is_held_while_the_replica_keeps_its_log_and_votes)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 2, "1 1");
    receive(&e, append(&e, 2, 2, 4, 1, ""));
    assert_int_equal(receive(&e, snapshot(2, 2, 9, 2)), GUARD_HELD);
    assert_int_equal(e.hits.n[GUARD_SNAPSHOT_HELD], 1);
    assert_int_equal(guard_last_index(&e.guard), 4);
    assert_false(e.raft.snapshot.installing);
    engine_close(&e);
}

TEST(a_snapshot_that_we_have_is_answered_at_once)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 2, "1 1");
    receive(&e, append(&e, 2, 2, 4, 1, ""));
    assert_int_equal(receive(&e, snapshot(2, 2, 3, 1)), GUARD_STEPPED);
    const struct raft_message *m = sent(&e, 2, RAFT_APPEND_ENTRIES_RESULT);
    assert_non_null(m);
    assert_int_equal(m->append_entries_result.rejected, 0);
    assert_int_equal(m->append_entries_result.last_log_index, 3);
    engine_close(&e);
}

TEST(the_answer_to_a_stale_leader_is_never_a_success)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 5, "1 1");
    assert_int_equal(receive(&e, append(&e, 2, 4, 0, 0, "")), GUARD_STEPPED);
    const struct raft_message *m = sent(&e, 2, RAFT_APPEND_ENTRIES_RESULT);
    assert_int_equal(m->append_entries_result.rejected, 1);
    assert_int_equal(m->append_entries_result.last_log_index, 0);
    assert_int_equal(m->append_entries_result.term, 5);
    assert_int_equal(receive(&e, snapshot(2, 4, 9, 1)), GUARD_STEPPED);
    m = sent(&e, 2, RAFT_APPEND_ENTRIES_RESULT);
    assert_int_equal(m->append_entries_result.rejected, 1);
    assert_int_equal(m->append_entries_result.last_log_index, 0);
    assert_int_equal(receive(&e, append(&e, 2, 4, 4, 1, "4")), GUARD_STEPPED);
    m = sent(&e, 2, RAFT_APPEND_ENTRIES_RESULT);
    assert_int_equal(m->append_entries_result.rejected, 4);
    assert_int_equal(m->append_entries_result.last_log_index, 3);
    assert_int_equal(e.hits.n[GUARD_STALE_RESULT], 3);
    engine_close(&e);
}

/* ---- results at a leader ---- */

static void follower_loses_entries(uint64_t rejected)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_submitted_and_stored(&e, 4);
    when_acknowledged(&e, 2, 7);
    assert_int_equal(receive(&e, result(2, 2, rejected, 4)), GUARD_STEPPED);
    assert_int_equal(e.hits.n[GUARD_REJECT_BELOW_MATCH], 1);
    assert_int_equal(guard_match(&e.guard, 2), 0);
    assert_int_equal(receive(&e, result(2, 2, 8, 4)), GUARD_STEPPED);
    when_acknowledged(&e, 2, 5);
    assert_int_equal(guard_match(&e.guard, 2), 5);
    assert_int_equal(sent(&e, 2, RAFT_APPEND_ENTRIES)->append_entries.prev_log_index, 5);
    assert_int_equal(sent(&e, 2, RAFT_APPEND_ENTRIES)->append_entries.n_entries, 3);
    assert_int_equal(raft_commit_index(e.guard.raft), 7);
    engine_close(&e);
}

TEST(a_follower_that_lost_acknowledged_entries_gets_them_again)
{
    follower_loses_entries(7);
    follower_loses_entries(8);
}

/* A checkpoint at index 20 that keeps the entries after 10. */
static struct guard_trim trim_at_20(struct engine *e)
{
    return (struct guard_trim){ .index = 20,
                                .base = 10,
                                .configuration_index = 2,
                                .configuration = change_bytes(e, "1v 2v 3v") };
}

/* Rejects each probe above `last_equal`. Returns their number, and leaves the one that it accepts. */
static int when_probes_conflict(struct engine *e, uint64_t peer, uint64_t last_equal)
{
    int probes = 0;
    when_acknowledged(e, peer, BASE + 1);
    receive(e, result(peer, 2, BASE + 1, BASE)); /* The leader starts again at its log's end. */
    for (uint64_t prev = guard_last_index(&e->guard); prev > last_equal; probes++) {
        assert_int_equal(receive(e, result(peer, 2, prev, prev - 1)), GUARD_STEPPED);
        assert_null(sent(e, peer, RAFT_INSTALL_SNAPSHOT));
        prev = sent(e, peer, RAFT_APPEND_ENTRIES)->append_entries.prev_log_index;
    }
    return probes;
}

TEST(a_long_conflict_takes_few_probes)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_submitted_and_stored(&e, 2000);
    assert_int_equal(when_probes_conflict(&e, 3, 1400), 10);
    uint64_t prev = sent(&e, 3, RAFT_APPEND_ENTRIES)->append_entries.prev_log_index;
    assert_in_range(prev, 1400 - 600, 1400);
    engine_close(&e);
}

/* The probe has skipped below the follower's log, so the follower responds with its commit index. */
TEST(the_first_acknowledgement_after_a_skip_is_probed_before_it_counts)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_submitted_and_stored(&e, 2000);
    when_probes_conflict(&e, 3, 1400);
    uint64_t commit_index = raft_commit_index(e.guard.raft);
    for (int repeated = 0; repeated < 2; repeated++) {
        assert_int_equal(receive(&e, result(3, 2, 0, 1400)), GUARD_STEPPED);
        assert_int_equal(guard_match(&e.guard, 3), 0);
        assert_int_equal(raft_commit_index(e.guard.raft), commit_index);
    }
    e.now += 100;
    when_timer_expires(&e);
    assert_int_equal(sent(&e, 3, RAFT_APPEND_ENTRIES)->append_entries.prev_log_index, 1401);
    assert_int_equal(receive(&e, result(3, 2, 1401, 1400)), GUARD_STEPPED);
    assert_int_equal(sent(&e, 3, RAFT_APPEND_ENTRIES)->append_entries.prev_log_index, 1400);
    when_acknowledged(&e, 3, 1400);
    assert_int_equal(guard_match(&e.guard, 3), 1400);
    engine_close(&e);
}

TEST(an_acknowledgement_of_the_probe_itself_counts_at_once)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_submitted_and_stored(&e, 2000);
    when_probes_conflict(&e, 3, 1400);
    uint64_t probe = sent(&e, 3, RAFT_APPEND_ENTRIES)->append_entries.prev_log_index;
    when_acknowledged(&e, 3, probe);
    assert_int_equal(guard_match(&e.guard, 3), probe);
    engine_close(&e);
}

TEST(the_search_for_a_conflict_causes_no_snapshot)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_submitted_and_stored(&e, 30);
    for (uint64_t i = 4; i <= 34; i++) when_acknowledged(&e, 2, i);
    struct guard_trim t = trim_at_20(&e);
    assert_int_equal(guard_trim(&e.guard, e.now, &t, &e.u), GUARD_STEPPED);
    assert_int_equal(when_probes_conflict(&e, 3, 11), 5);
    assert_int_equal(sent(&e, 3, RAFT_APPEND_ENTRIES)->append_entries.prev_log_index, 11);
    engine_close(&e);
}

TEST(a_peer_cannot_acknowledge_what_was_never_appended)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    THEN_DROPPED(&e, GUARD_RESULT_INDEX, receive(&e, result(2, 2, 0, 5)));
    assert_int_equal(guard_match(&e.guard, 2), 0);
    engine_close(&e);
}

static uint64_t snapshot_sent(const struct engine *e, uint64_t to)
{
    const struct raft_message *m = sent(e, to, RAFT_INSTALL_SNAPSHOT);
    return m == NULL ? 0 : m->install_snapshot.last_index;
}

TEST(a_snapshot_pointer_follows_when_the_leaders_checkpoint_moves_on)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_submitted_and_stored(&e, 30);
    for (uint64_t i = 4; i <= 34; i++) when_acknowledged(&e, 2, i);
    struct guard_trim t = trim_at_20(&e);
    assert_int_equal(guard_trim(&e.guard, e.now, &t, &e.u), GUARD_STEPPED);
    receive(&e, result(3, 2, 3, 2)); /* far behind: gets the pointer */
    e.now += 100;
    guard_timeout(&e.guard, e.now, &e.u);
    receive(&e, result(3, 2, 20, 2));
    assert_int_equal(snapshot_sent(&e, 3), 20);
    t.index = 30;
    t.base = 20;
    assert_int_equal(guard_trim(&e.guard, e.now, &t, &e.u), GUARD_STEPPED);
    e.now += 100;
    receive(&e, result(3, 2, 30, 2)); /* anchored at 30 now; without the row: ignored for ever */
    assert_int_equal(e.hits.n[GUARD_SNAPSHOT_MOVED], 1);
    assert_int_equal(snapshot_sent(&e, 3), 30);
    engine_close(&e);
}

/* ---- our own calls ---- */

TEST(time_never_falls_within_an_instance)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_acknowledged(&e, 2, 3);
    uint64_t before = e.now;
    e.now -= 500;
    assert_int_equal(guard_timeout(&e.guard, e.now, &e.u), GUARD_STEPPED);
    assert_int_equal(e.hits.n[GUARD_TIME_FELL], 1);
    assert_int_equal(e.raft.now, before);
    assert_int_equal(raft_state(&e.raft), RAFT_LEADER);
    engine_close(&e);
}

TEST(a_start_that_the_disk_does_not_support_is_refused)
{
    struct engine e;
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2v 3v", 2, "1 2");
    struct guard_start broken[] = { s, s, s, s, s, s, s };
    broken[0].index = 1;                      /* founded at 2 or later */
    broken[1].index_term = 3;                 /* above the term */
    broken[2].configuration_index = 3;        /* above the checkpoint */
    broken[3].start_index = 4;                /* a hole */
    broken[4].configuration = SLICE_NULL;     /* nobody */
    broken[5].term = 1;                       /* an entry above the term */
    broken[6].term = (uint32_t)INT32_MAX + 1; /* not 31 bits */
    for (size_t i = 0; i < sizeof broken / sizeof broken[0]; i++) {
        assert_int_equal(guard_start(&e.guard, e.now, &broken[i], &e.u), GUARD_STOP);
        assert_int_equal(e.hits.n[GUARD_START_DISK], i + 1);
    }
    e.entries[1].term = 0;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STOP);
    engine_close(&e);
}

TEST(a_checkpoint_starts_only_with_the_windows_entries_below_it)
{
    struct engine e;
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2v 3v", 1, "1 1 1 1 1 1 1 1");
    assert_true(guard_overlap_is_enough(&e.guard, 2, 2));
    assert_true(guard_overlap_is_enough(&e.guard, 3 + OVERLAP, 2));
    assert_false(guard_overlap_is_enough(&e.guard, 2 + OVERLAP, 2));
    s.index = 2 + OVERLAP;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STOP);
    assert_true(e.hits.n[GUARD_START_OVERLAP] >= 2);
    s.index = 3 + OVERLAP;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    assert_int_equal(raft_commit_index(&e.raft), 3 + OVERLAP);
    engine_close(&e);
}

/* Some years of small batches. */
TEST(a_log_of_a_billion_entries_starts_from_its_terms)
{
    struct engine e;
    enum { BILLION = 1000 * 1000 * 1000 };
    static const struct guard_run below[] = { { 500, 1 }, { BILLION / 2, 2 }, { BILLION - 1, 4 } };
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2v 3v", 5, "4 4 5 5 5 5 5 5");
    s.start_index = BILLION;
    s.index = BILLION + OVERLAP;
    s.index_term = 5;
    s.base = BASE;
    s.below = below;
    s.below_n = 3;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    assert_int_equal(guard_last_index(&e.guard), BILLION + 7);
    static const uint64_t terms[][2] = {
        { BASE, 0 },        { BASE + 1, 1 },        { 500, 1 },         { 501, 2 },
        { BILLION / 2, 2 }, { BILLION / 2 + 1, 4 }, { BILLION - 1, 4 }, { BILLION, 4 },
        { BILLION + 1, 4 }, { BILLION + 2, 5 },     { BILLION + 7, 5 }, { BILLION + 8, 0 },
    };
    for (size_t i = 0; i < sizeof terms / sizeof *terms; i++)
        assert_int_equal(guard_term_at(&e.guard, terms[i][0]), terms[i][1]);
    receive(&e, append(&e, 2, 6, BILLION + 5, 5, "6 6 6 6")); /* it goes on as any other */
    assert_int_equal(e.u.entries.index, BILLION + 6);
    assert_int_equal(guard_term_at(&e.guard, BILLION + 9), 6);
    engine_close(&e);
}

/* More than libraft can count: it knows the later ones. */
TEST(a_log_of_five_billion_entries_ends_where_it_ends)
{
    struct engine e;
    const uint64_t many = UINT64_C(5000000000);
    const struct guard_run below[] = { { 500, 1 }, { many - 500, 2 }, { many - 1, 4 } };
    engine_new(&e, 1);
    struct guard_start s = founded(&e, "1v 2v 3v", 5, "4 4 5 5 5 5 5 5");
    s.start_index = many;
    s.index = many + OVERLAP;
    s.index_term = 5;
    s.base = BASE;
    s.below = below;
    s.below_n = 3;
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    assert_true(guard_last_index(&e.guard) == many + 7);
    assert_int_equal(guard_term_at(&e.guard, many - 501), 2);
    assert_int_equal(guard_term_at(&e.guard, 500), 0);
    receive(&e, append(&e, 2, 6, many + 7, 5, "6 6 6 6"));
    assert_true(e.u.entries.index == many + 8);
    assert_int_equal(guard_persisted(&e.guard, e.now, many + 11, &e.u), GUARD_STEPPED);
    struct raft_message m = append(&e, 2, 6, many + 11, 6, "");
    m.append_entries.leader_commit = many + 11;
    receive(&e, m);
    struct guard_trim t = { .index = many + 10,
                            .base = guard_base_min(many + 11),
                            .configuration_index = BASE,
                            .configuration = change_bytes(&e, "1v 2v 3v") };
    assert_int_equal(guard_trim(&e.guard, e.now, &t, &e.u), GUARD_STEPPED);
    assert_true(guard_last_index(&e.guard) == many + 11);
    assert_int_equal(guard_term_at(&e.guard, t.base), 0);
    assert_int_equal(guard_term_at(&e.guard, t.base + 1), 2);
    engine_close(&e);
}

TEST(a_write_that_was_truncated_meanwhile_acknowledges_nothing_new)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "1");
    receive(&e, append(&e, 2, 1, 3, 1, "1 1 1 1")); /* 4..7 of term 1 in flight */
    receive(&e, append(&e, 3, 2, 4, 1, "2 2 2"));   /* 5..7 of term 2 replace them */
    assert_int_equal(e.u.entries.index, 5);
    assert_int_equal(guard_persisted(&e.guard, e.now, 4, &e.u), GUARD_STEPPED);
    THEN_DROPPED(&e, GUARD_PERSISTED_STALE, guard_persisted(&e.guard, e.now, 4, &e.u));
    assert_int_equal(e.raft.last_stored, 4);
    engine_close(&e);
}

TEST(a_completion_beyond_the_logs_end_is_clipped)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    receive(&e, append(&e, 2, 1, 2, 1, "1 1"));
    assert_int_equal(guard_persisted(&e.guard, e.now, 99, &e.u), GUARD_STEPPED);
    assert_int_equal(e.hits.n[GUARD_PERSISTED_BEYOND], 1);
    assert_int_equal(e.raft.last_stored, 4);
    engine_close(&e);
}

TEST(a_candidate_has_nothing_in_flight)
{
    struct engine e;
    given_candidate(&e, "1v 2v 3v", 1, "1");
    THEN_DROPPED(&e, GUARD_PERSISTED_ROLE, guard_persisted(&e.guard, e.now, 3, &e.u));
    engine_close(&e);
}

TEST(nothing_is_submitted_without_leading_or_during_a_transfer)
{
    struct engine e;
    given_follower(&e, "1v 2v 3v", 1, "");
    THEN_DROPPED(&e, GUARD_SUBMIT_ROLE, submit(&e));
    engine_close(&e);
    given_serving_leader(&e, "1v 2v 3v");
    assert_int_equal(guard_transfer(&e.guard, e.now, 2, &e.u), GUARD_STEPPED);
    assert_non_null(sent(&e, 2, RAFT_TIMEOUT_NOW));
    THEN_DROPPED(&e, GUARD_SUBMIT_ROLE, submit(&e));
    engine_close(&e);
}

TEST(a_submitted_entry_has_the_leaders_own_term)
{
    struct engine e;
    given_serving_leader(&e, "1v 2v 3v");
    assert_int_equal(submit(&e), GUARD_STEPPED);
    assert_int_equal(e.u.entries.n, 1);
    assert_int_equal(e.u.entries.batch[0].term, raft_current_term(&e.raft));
    e.raft.current_term = (raft_term)INT32_MAX + 1;
    THEN_DROPPED(&e, GUARD_SUBMIT_TERM, submit(&e));
    engine_close(&e);
}

static enum guard_verdict submit_change(struct engine *e, const char *who)
{
    return guard_submit(&e->guard, ++e->now, RAFT_CHANGE, change_bytes(e, who), &e->u);
}

TEST(no_change_before_an_own_term_commit)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    THEN_DROPPED(&e, GUARD_CHANGE_OWN_COMMIT, submit_change(&e, "1v 2v 3v 4s"));
    when_acknowledged(&e, 2, guard_last_index(&e.guard));
    assert_int_equal(submit_change(&e, "1v 2v 3v 4s"), GUARD_STEPPED);
    engine_close(&e);
}

/* libraft appends no barrier where nothing is uncommitted: then its commit index is of another term */
TEST(no_change_either_where_libraft_wrote_no_barrier)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "");
    assert_int_equal(guard_last_index(&e.guard), BASE);
    THEN_DROPPED(&e, GUARD_CHANGE_OWN_COMMIT, submit_change(&e, "1v 2v 3v 4s"));
    engine_close(&e);
}

TEST(one_change_at_a_time_until_it_is_confirmed)
{
    struct engine e;
    given_serving_leader(&e, "1v 2v 3v");
    assert_int_equal(submit_change(&e, "1v 2v 3v 4s"), GUARD_STEPPED);
    uint64_t index = guard_last_index(&e.guard);
    guard_persisted(&e.guard, e.now, index, &e.u);
    when_acknowledged(&e, 2, index);
    THEN_DROPPED(&e, GUARD_CHANGE_RUNNING, submit_change(&e, "1v 2v 3v 4v"));
    guard_configuration(&e.guard, e.now, index, change_bytes(&e, "1v 2v 3v 4s"), &e.u);
    assert_int_equal(submit_change(&e, "1v 2v 3v 4v"), GUARD_STEPPED);
    engine_close(&e);
}

TEST(a_change_alters_one_member_and_keeps_the_order)
{
    static const char *const refused[] = {
        "1v 2v 4v",    /* one replaced in place: it would inherit the other's match index */
        "1v 3v 2v",    /* two swapped */
        "4s 1v 2v 3v", /* not at the end */
        "1v 2s 3s",    /* two roles */
        "1v",          /* two removed */
        "1v 2v 3v",    /* none */
        "1s 2s 3s",    /* nobody votes */
    };
    struct engine e;
    given_serving_leader(&e, "1v 2v 3v");
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        THEN_DROPPED(&e, GUARD_CHANGE_STEP, submit_change(&e, refused[i]));
    THEN_DROPPED(&e, GUARD_CHANGE_STEP,
                 guard_submit(&e.guard, e.now, RAFT_CHANGE, SLICE_NULL, &e.u));
    assert_int_equal(submit_change(&e, "1v 3v"), GUARD_STEPPED);
    engine_close(&e);
}

TEST(only_the_configuration_that_waits_is_confirmed)
{
    struct engine e;
    given_serving_leader(&e, "1v 2v 3v");
    assert_int_equal(submit_change(&e, "1v 2v 3v 4s"), GUARD_STEPPED);
    struct slice bytes = change_bytes(&e, "1v 2v 3v 4s");
    THEN_DROPPED(&e, GUARD_CONFIRM_ORDER, guard_configuration(&e.guard, e.now, 3, bytes, &e.u));
    assert_int_equal(e.raft.configuration_uncommitted_index, guard_last_index(&e.guard));
    engine_close(&e);
}

TEST(the_log_is_trimmed_only_within_commit_storage_and_window)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    when_submitted_and_stored(&e, 30);
    for (uint64_t i = 4; i <= 30; i++) when_acknowledged(&e, 2, i);
    struct guard_trim t = trim_at_20(&e);
    struct guard_trim refused[] = { t, t, t, t, t, t };
    refused[0].index = 31;               /* not committed */
    refused[1].base = 20 - OVERLAP + 1;  /* the window's entries would be gone */
    refused[2].base = 2;                 /* nothing goes */
    refused[3].index = 2;                /* not above the previous one */
    refused[4].configuration_index = 21; /* not in force there */
    refused[5].base = 21;                /* above the checkpoint */
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        THEN_DROPPED(&e, GUARD_TRIM_BOUNDS, guard_trim(&e.guard, e.now, &refused[i], &e.u));
    assert_int_equal(guard_trim(&e.guard, e.now, &t, &e.u), GUARD_STEPPED);
    assert_int_equal(e.raft.trail.offset, 10);
    THEN_DROPPED(&e, GUARD_TRIM_BOUNDS, guard_trim(&e.guard, e.now, &t, &e.u));
    engine_close(&e);
}

TEST(leadership_goes_only_to_a_voter_that_has_everything)
{
    struct engine e;
    given_serving_leader(&e, "1v 2v 3v 4s");
    THEN_DROPPED(&e, GUARD_TRANSFER_TARGET, guard_transfer(&e.guard, e.now, 1, &e.u));
    THEN_DROPPED(&e, GUARD_TRANSFER_TARGET, guard_transfer(&e.guard, e.now, 3, &e.u));
    THEN_DROPPED(&e, GUARD_TRANSFER_TARGET, guard_transfer(&e.guard, e.now, 4, &e.u));
    THEN_DROPPED(&e, GUARD_TRANSFER_TARGET, guard_transfer(&e.guard, e.now, 9, &e.u));
    assert_int_equal(guard_transfer(&e.guard, e.now, 2, &e.u), GUARD_STEPPED);
    engine_close(&e);
}

/* ---- what libraft does right and the engine relies on ---- */

TEST(a_newcomer_starts_empty_and_stays_silent)
{
    struct engine e;
    engine_new(&e, 4);
    struct guard_start s = { .term = 0, .start_index = 1 };
    assert_int_equal(guard_start(&e.guard, e.now, &s, &e.u), GUARD_STEPPED);
    when_timer_expires(&e);
    assert_int_equal(raft_state(&e.raft), RAFT_FOLLOWER);
    assert_int_equal(e.u.messages.n, 0);
    engine_close(&e);
}

TEST(a_barriers_bytes_are_freed_by_the_guard)
{
    struct engine e;
    given_leader(&e, "1v 2v 3v", 1, "1");
    assert_int_equal(guard_last_index(&e.guard), 4); /* the barrier; LSan sees the rest */
    assert_null(e.raft.barrier.buf.base);
    engine_close(&e);
}
