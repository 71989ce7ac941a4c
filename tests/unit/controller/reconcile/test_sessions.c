#include <stdio.h>
#include <string.h>

#include "controller/plan/seen.h"
#include "controller/reconcile/sessions.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

enum { TIMEOUT_MS = 9000 };

struct fixture {
    struct sim_single sim;
    struct sessions *sessions;
    size_t changes, alive_changes;
    uint64_t sequence;
};

static void on_changed(void *owner)
{
    ((struct fixture *)owner)->changes++;
}

static void on_alive_changed(void *owner)
{
    ((struct fixture *)owner)->alive_changes++;
}

static void begin(struct fixture *f)
{
    memset(f, 0, sizeof *f);
    f->sim = sim_single_new(1, NULL, NULL);
    f->sessions = sessions_new(&(struct sessions_opts){ .env = f->sim.env,
                                                        .timeout_ms = TIMEOUT_MS,
                                                        .on_changed = on_changed,
                                                        .on_alive_changed = on_alive_changed,
                                                        .owner = f });
}

static void end(struct fixture *f)
{
    sessions_free(f->sessions);
    sim_single_free(&f->sim);
}

static struct greeting broker(int32_t node_id, uint64_t boot)
{
    return (struct greeting){ .process = { node_id, PROCESS_BROKER },
                              .folder_id = { { (uint8_t)node_id } },
                              .boot = boot,
                              .draw = boot * 100 };
}

static void register_broker(struct fixture *f, int32_t node_id, uint64_t boot)
{
    struct greeting g = broker(node_id, boot);
    sessions_register(f->sessions, &g, 1);
    f->sequence = 0;
}

struct beat {
    struct broker_heartbeat_request q;
    struct broker_heartbeat_replica replicas[4];
    struct broker_heartbeat_gone gone[4];
};

static void beat_init(struct fixture *f, struct beat *b, int32_t node_id, uint64_t boot, bool full)
{
    memset(b, 0, sizeof *b);
    broker_heartbeat_request_init(&b->q);
    b->q.node_id = node_id;
    b->q.boot = boot;
    b->q.draw = boot * 100;
    b->q.sequence = ++f->sequence;
    b->q.is_full = full;
    b->q.replicas.at = b->replicas;
    b->q.gone.at = b->gone;
}

static struct broker_heartbeat_replica *hosts(struct beat *b, uint64_t raft_group,
                                              uint64_t replica_id)
{
    struct broker_heartbeat_replica *r = &b->replicas[b->q.replicas.n++];
    broker_heartbeat_replica_init(r);
    r->raft_group = raft_group;
    r->replica_id = replica_id;
    r->state = BROKER_HEARTBEAT_REPLICA_STATE_RUNNING;
    return r;
}

static void leads(struct beat *b, uint64_t raft_group, uint64_t replica_id, uint32_t term)
{
    struct broker_heartbeat_replica *r = hosts(b, raft_group, replica_id);
    r->is_leader = r->is_serving = true;
    r->term = term;
}

static enum status say(struct fixture *f, const struct beat *b, bool *wants_full)
{
    return sessions_heartbeat(f->sessions, &b->q, wants_full);
}

static void an_empty_full_beat(struct fixture *f, int32_t node_id, uint64_t boot)
{
    struct beat b;
    bool wants_full;
    beat_init(f, &b, node_id, boot, true);
    assert_int_equal(say(f, &b, &wants_full), STATUS_OK);
    assert_false(wants_full);
}

static const struct seen_broker *seen(struct fixture *f, int32_t node_id)
{
    static struct seen all;
    sessions_seen(f->sessions, &all);
    return seen_broker_find(&all, node_id);
}

/* ---- being there ---- */

TEST(a_broker_that_never_registered_is_asked_to)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    beat_init(&f, &b, 1, 1, true);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_NOT_FOUND);
    end(&f);
}

TEST(a_replica_that_runs_with_a_problem_is_damaged)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    hosts(&b, 1001, 1);
    hosts(&b, 1001, 2)->problem = slice_of_text("3.log at 61");
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    const struct seen_broker *s = seen(&f, 1);
    assert_int_equal(seen_replica_find(s, 1001, 1)->state, SEEN_RUNNING);
    assert_int_equal(seen_replica_find(s, 1001, 2)->state, SEEN_DAMAGED);
    assert_string_equal(seen_replica_find(s, 1001, 2)->problem, "3.log at 61");
    end(&f);
}

TEST(it_is_alive_only_once_it_has_reported_everything)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    assert_false(sessions_is_alive(f.sessions, 1));
    beat_init(&f, &b, 1, 1, false);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(wants_full);
    assert_false(sessions_is_alive(f.sessions, 1));
    an_empty_full_beat(&f, 1, 1);
    assert_true(sessions_is_alive(f.sessions, 1));
    assert_int_equal(f.alive_changes, 1);
    end(&f);
}

/* A topic may be put there at once: its report is a matter of a moment. */
TEST(one_that_has_just_registered_is_expected_for_a_while)
{
    struct fixture f;
    struct session_facts facts;
    begin(&f);
    register_broker(&f, 1, 1);
    assert_true(sessions_find(f.sessions, 1, &facts));
    assert_true(facts.is_expected && !facts.is_alive);
    sim_run_for(f.sim.sim, TIMEOUT_MS);
    assert_true(sessions_find(f.sessions, 1, &facts));
    assert_false(facts.is_expected);
    end(&f);
}

TEST(silence_for_the_timeout_ends_its_life_and_a_heartbeat_renews_it)
{
    struct fixture f;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    sim_run_for(f.sim.sim, TIMEOUT_MS - 100);
    assert_true(sessions_is_alive(f.sessions, 1));
    sim_run_for(f.sim.sim, TIMEOUT_MS / 4);
    assert_false(sessions_is_alive(f.sessions, 1));
    assert_false(seen(&f, 1)->connected);
    an_empty_full_beat(&f, 1, 1);
    assert_true(sessions_is_alive(f.sessions, 1));
    assert_int_equal(f.alive_changes, 3);
    end(&f);
}

TEST(a_proven_death_needs_no_silence)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    sessions_end(f.sessions, 1);
    assert_false(sessions_is_alive(f.sessions, 1));
    beat_init(&f, &b, 1, 1, false); /* it lives after all: but what did it do meanwhile? */
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(wants_full);
    assert_false(sessions_is_alive(f.sessions, 1));
    end(&f);
}

/* Its leaderships have just moved away: one that was moved back would wait for its next start. */
TEST(one_that_is_stopping_is_given_nothing_more)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    assert_true(seen(&f, 1)->connected);
    size_t changes = f.changes;
    beat_init(&f, &b, 1, 1, false);
    b.q.is_shutting_down = true;
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_false(seen(&f, 1)->connected);
    assert_int_equal(f.changes, changes + 1);
    register_broker(&f, 1, 2);
    an_empty_full_beat(&f, 1, 2);
    assert_true(seen(&f, 1)->connected);
    end(&f);
}

TEST(an_earlier_run_is_fenced_and_a_later_one_must_register)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 5);
    beat_init(&f, &b, 1, 4, true);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_FENCED);
    beat_init(&f, &b, 1, 6, true);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_NOT_FOUND);
    end(&f);
}

TEST(another_leader_begins_with_nobody)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    sessions_clear(f.sessions);
    assert_null(seen(&f, 1));
    beat_init(&f, &b, 1, 1, true);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_NOT_FOUND);
    end(&f);
}

/* ---- what it hosts ---- */

TEST(replicas_are_sorted_for_the_planner)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    hosts(&b, 1003, 30);
    hosts(&b, 1001, 12);
    hosts(&b, 1001, 11);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    const struct seen_broker *x = seen(&f, 1);
    assert_int_equal(x->replicas_n, 3);
    assert_int_equal(x->replicas[0].replica_id, 11);
    assert_int_equal(x->replicas[1].replica_id, 12);
    assert_int_equal(x->replicas[2].replica_id, 30);
    assert_non_null(seen_replica_find(x, 1003, 30));
    end(&f);
}

TEST(a_delta_changes_adds_and_takes_away)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    hosts(&b, 1001, 11);
    hosts(&b, 1002, 21);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    size_t changes = f.changes;
    beat_init(&f, &b, 1, 1, false);
    hosts(&b, 1001, 11)->state = BROKER_HEARTBEAT_REPLICA_STATE_FAULTY;
    hosts(&b, 1003, 31);
    b.gone[b.q.gone.n++] = (struct broker_heartbeat_gone){ 1002, 21 };
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_false(wants_full);
    assert_int_equal(f.changes, changes + 1);
    const struct seen_broker *x = seen(&f, 1);
    assert_int_equal(x->replicas_n, 2);
    assert_int_equal(seen_replica_find(x, 1001, 11)->state, SEEN_FAULTY);
    assert_null(seen_replica_find(x, 1002, 21));
    assert_non_null(seen_replica_find(x, 1003, 31));
    end(&f);
}

/* With traffic every heartbeat tells of indexes, and a look at 50,000 partitions takes 70 ms. */
TEST(records_that_are_written_are_no_news_for_the_planner)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    size_t changes = f.changes;
    for (uint64_t written = 100; written < 1000; written += 100) {
        struct broker_heartbeat_member members[] = {
            { .replica_id = 1, .broker_id = 1, .role = GROUP_ROLE_VOTER, .match_index = written },
            { .replica_id = 2, .broker_id = 2, .role = GROUP_ROLE_VOTER, .match_index = written },
        };
        if (written == 900) members[1].match_index = 800; /* it has fallen behind */
        beat_init(&f, &b, 1, 1, false);
        leads(&b, 7, 1, 3);
        b.replicas[0].members = (struct broker_heartbeat_member_array){ .at = members, .n = 2 };
        b.replicas[0].last_index = b.replicas[0].commit_index = written;
        assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
        assert_int_equal(f.changes, changes + 1 + (written == 900));
        assert_int_equal(seen(&f, 1)->replicas[0].last_index, written);
    }
    end(&f);
}

TEST(a_delta_out_of_sequence_changes_nothing_and_asks_for_all)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    beat_init(&f, &b, 1, 1, false);
    b.q.sequence = ++f.sequence; /* one was lost */
    hosts(&b, 1001, 11);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(wants_full);
    assert_int_equal(seen(&f, 1)->replicas_n, 0);
    assert_true(sessions_is_alive(f.sessions, 1));
    end(&f);
}

/* What was done since the last report is not in it yet, and not undone either. */
TEST(a_heartbeat_that_tells_nothing_is_no_report)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    uint64_t reported_ms = seen(&f, 1)->heard_ms;
    sim_run_for(f.sim.sim, 100);
    f.sequence++;
    beat_init(&f, &b, 1, 1, false);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(wants_full);
    assert_int_equal(seen(&f, 1)->heard_ms, reported_ms);
    an_empty_full_beat(&f, 1, 1);
    assert_int_equal(seen(&f, 1)->heard_ms, reported_ms + 100);
    end(&f);
}

/* Its answer was late: so it is sent again, with the number that it had. */
TEST(a_delta_that_comes_twice_is_no_gap)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    an_empty_full_beat(&f, 1, 1);
    beat_init(&f, &b, 1, 1, false);
    hosts(&b, 1001, 1);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
        assert_false(wants_full);
    }
    beat_init(&f, &b, 1, 1, false);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_false(wants_full);
    assert_int_equal(seen(&f, 1)->replicas_n, 1);
    end(&f);
}

/* A connection that was given up may still be read: its last words are older than the next one's first. */
TEST(a_full_report_that_comes_late_changes_nothing)
{
    struct fixture f;
    struct beat old, b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &old, 1, 1, true);
    assert_int_equal(say(&f, &old, &wants_full), STATUS_OK);
    beat_init(&f, &b, 1, 1, false);
    hosts(&b, 1001, 1);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_int_equal(say(&f, &old, &wants_full), STATUS_OK);
    assert_int_equal(seen(&f, 1)->replicas_n, 1);
    end(&f);
}

TEST(a_full_report_forgets_what_it_does_not_name)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    hosts(&b, 1001, 11);
    hosts(&b, 1002, 21);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    beat_init(&f, &b, 1, 1, true);
    hosts(&b, 1002, 21);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_int_equal(seen(&f, 1)->replicas_n, 1);
    assert_null(seen_replica_find(seen(&f, 1), 1001, 11));
    end(&f);
}

TEST(a_new_run_begins_with_nothing)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    hosts(&b, 1001, 11);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    register_broker(&f, 1, 2);
    assert_false(sessions_is_alive(f.sessions, 1));
    assert_int_equal(seen(&f, 1)->replicas_n, 0);
    assert_int_equal(seen(&f, 1)->heard_ms, 0);
    end(&f);
}

/* ---- who leads ---- */

TEST(the_higher_term_leads)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    int32_t who;
    uint32_t term;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    leads(&b, 1001, 11, 7);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    register_broker(&f, 2, 1);
    beat_init(&f, &b, 2, 1, true);
    leads(&b, 1001, 12, 6);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(sessions_leader(f.sessions, 1001, &who, &term));
    assert_int_equal(who, 1);
    assert_int_equal(term, 7);
    beat_init(&f, &b, 2, 1, true);
    leads(&b, 1001, 12, 8);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(sessions_leader(f.sessions, 1001, &who, &term));
    assert_int_equal(who, 2);
    assert_int_equal(term, 8);
    end(&f);
}

/* Very many clients, each with a batch under way: the end of the log is always far ahead of everybody. */
TEST(under_load_who_keeps_up_has_caught_up)
{
    const struct membership_row rows[] = {
        { .replica_id = 1, .node_id = 1, .created = true, .runs = true },
        { .replica_id = 2, .node_id = 2, .created = true, .runs = true },
    };
    struct broker_heartbeat_member members[] = {
        { .replica_id = 1, .broker_id = 1, .role = GROUP_ROLE_VOTER, .match_index = 9990 },
        { .replica_id = 2, .broker_id = 2, .role = GROUP_ROLE_STANDBY, .match_index = 9100 },
    };
    struct membership_step step;
    struct fixture f;
    struct beat b;
    bool wants_full;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    leads(&b, 1001, 1, 2);
    b.replicas[0].is_configuration_committed = true;
    b.replicas[0].last_index = 10000;
    b.replicas[0].commit_index = 9000;
    b.replicas[0].members = (struct broker_heartbeat_member_array){ .at = members, .n = 2 };
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    membership_next(rows, 2, &seen_group_find(seen(&f, 1), 1001)->leader, 0, &step);
    assert_int_equal(step.kind, MEMBERSHIP_PROMOTE);
    end(&f);
}

TEST(a_leader_without_an_entry_of_its_term_is_none_yet)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    int32_t who;
    uint32_t term;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    leads(&b, 1001, 11, 7);
    b.replicas[0].is_serving = false;
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_false(sessions_leader(f.sessions, 1001, &who, &term));
    assert_int_equal(seen(&f, 1)->led_n, 1);
    end(&f);
}

TEST(who_steps_down_leads_no_more)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    int32_t who;
    uint32_t term;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    leads(&b, 1001, 11, 7);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    beat_init(&f, &b, 1, 1, false);
    hosts(&b, 1001, 11);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_false(sessions_leader(f.sessions, 1001, &who, &term));
    end(&f);
}

/* One that leads is replaced by another on the same broker: until that one has copied all, it leads on. */
TEST(a_replica_beside_the_leader_on_its_broker_takes_nothing_from_it)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    int32_t who;
    uint32_t term;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    leads(&b, 1001, 11, 7);
    hosts(&b, 1001, 14);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(sessions_leader(f.sessions, 1001, &who, &term));
    beat_init(&f, &b, 1, 1, false);
    b.gone[b.q.gone.n++] = (struct broker_heartbeat_gone){ 1001, 14 };
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_true(sessions_leader(f.sessions, 1001, &who, &term));
    beat_init(&f, &b, 1, 1, false);
    hosts(&b, 1001, 11);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    assert_false(sessions_leader(f.sessions, 1001, &who, &term));
    end(&f);
}

/* Its folder may be another by now: what it led before it does not lead because of that. */
TEST(a_new_run_leads_nothing_yet)
{
    struct fixture f;
    struct beat b;
    bool wants_full;
    int32_t who;
    uint32_t term;
    begin(&f);
    register_broker(&f, 1, 1);
    beat_init(&f, &b, 1, 1, true);
    leads(&b, 1001, 11, 7);
    assert_int_equal(say(&f, &b, &wants_full), STATUS_OK);
    register_broker(&f, 1, 2);
    assert_false(sessions_leader(f.sessions, 1001, &who, &term));
    end(&f);
}

/* ---- what it can run with ---- */

TEST(a_session_keeps_the_feature_level_of_its_registration)
{
    struct fixture f;
    struct session_facts facts;
    struct greeting g = broker(2, 1);
    begin(&f);
    register_broker(&f, 1, 1);
    sessions_register(f.sessions, &g, 3);
    assert_true(sessions_find(f.sessions, 2, &facts));
    assert_int_equal(facts.feature_level_max, 3);
    end(&f);
}
