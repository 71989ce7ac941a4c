#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "controller/plan/membership.h"
#include "tests/lib/c/test.h"

/* A story is told in words:
 *   rows     "1 2 3- 4x 5?"   replica ids, each on the node of its last digit; it runs, unless
 *            '-' leaves, 'x' is lost, 'o' was given up and runs on, '?' stays and does not run, '!' leaves and does not run,
 *            '*' runs and was asked for as leader, '+' the same and does not run, '_' has a low disk
 *   members  "1v 2v 3v 4s"    what the leader says; the first one leads; 's' stand-by
 *            "4s~"            '~' is behind */
struct story {
    const char *rows, *members, *expected;
};

static size_t read_rows(const char *text, struct membership_row out[], uint64_t *preferred)
{
    size_t n = 0;
    for (char *end; *text != '\0'; text = end + strspn(end, " -xo?!*+_")) {
        uint64_t id = strtoull(text, &end, 10);
        struct membership_row row = { id,    (int32_t)(id % 10), FATE_STAYS, true, true,
                                      false, *end == '_' };
        if (*end == '-' || *end == '!') row.fate = FATE_LEAVES;
        if (*end == 'x' || *end == 'o') row.fate = FATE_LOST;
        if (*end == '?' || *end == '!' || *end == 'x' || *end == '+') row.runs = false;
        if (*end == '*' || *end == '+') *preferred = id;
        out[n++] = row;
    }
    return n;
}

static struct seen_leader read_members(const char *text)
{
    struct seen_leader l = { .term = 5,
                             .serving = true,
                             .configuration_committed = true,
                             .configuration_index = 9,
                             .commit_index = 1000 };
    for (char *end; *text != '\0'; text = end + strspn(end, "vs~ ")) {
        uint64_t id = strtoull(text, &end, 10);
        bool is_behind = strcspn(end, "~") < strcspn(end, " ");
        l.members[l.members_n++] = (struct seen_member){ .replica_id = id,
                                                         .node_id = (int32_t)(id % 10),
                                                         .voter = *end == 'v',
                                                         .match_index = is_behind ? 100 : 1000 };
    }
    l.replica_id = l.members[0].replica_id;
    l.node_id = l.members[0].node_id;
    return l;
}

static void tell(const struct story *s, char *out, size_t size)
{
    static const char *const names[] = {
        [MEMBERSHIP_SETTLED] = "settled", [MEMBERSHIP_WAITS] = "waits",
        [MEMBERSHIP_ADD_STANDBY] = "add", [MEMBERSHIP_PROMOTE] = "promote",
        [MEMBERSHIP_REMOVE] = "remove",   [MEMBERSHIP_TRANSFER] = "transfer",
    };
    struct membership_row rows[PLAN_REPLICAS_MAX];
    uint64_t preferred = 0;
    size_t n = read_rows(s->rows, rows, &preferred);
    struct seen_leader leader = read_members(s->members);
    struct membership_step step;
    membership_next(rows, n, &leader, preferred, &step);
    if (step.kind == MEMBERSHIP_SETTLED)
        snprintf(out, size, "settled");
    else if (step.kind == MEMBERSHIP_WAITS)
        snprintf(out, size, "waits: %s", step.why);
    else
        snprintf(out, size, "%s %llu", names[step.kind], (unsigned long long)step.replica_id);
}

static void expect(const struct story *stories, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char got[256];
        tell(&stories[i], got, sizeof got);
        if (strncmp(got, stories[i].expected, strlen(stories[i].expected)) != 0)
            fail_msg("rows '%s', members '%s': expected '%s', got '%s'", stories[i].rows,
                     stories[i].members, stories[i].expected, got);
    }
}
#define EXPECT(...)                                                                                \
    expect((const struct story[]){ __VA_ARGS__ },                                                  \
           sizeof((const struct story[]){ __VA_ARGS__ }) / sizeof(struct story))

TEST(what_is_as_it_should_be_is_left_alone)
{
    EXPECT({ "1 2 3", "1v 2v 3v", "settled" }, { "1", "1v", "settled" },
           { "1 2", "2v 1v", "settled" }, { "1 2 3? 4 5", "1v 2v 3v 4v 5v", "settled" });
}

TEST(a_new_replica_is_added_caught_up_and_promoted)
{
    EXPECT({ "1 2 3 4", "1v 2v 3v", "add 4" },
           { "1 2 3 4", "1v 2v 3v 4s~",
             "waits: wait for standby replica 4 on node 4 to catch up (900 entries" },
           { "1 2 3 4", "1v 2v 3v 4s", "promote 4" }, { "1 2 3 4", "1v 2v 3v 4v", "settled" });
}

TEST(a_replica_that_does_not_run_is_not_added_and_is_named)
{
    EXPECT({ "1 2 3?", "1v 2v", "waits: wait for replica 3 on node 3 to start" },
           { "1 2 3?", "1v 2v 3s", "waits: wait for standby replica 3 on node 3 to start" });
}

TEST(one_grows_to_three_only_when_both_have_caught_up)
{
    EXPECT({ "1 2 3", "1v", "add 2" }, { "1 2 3", "1v 2s", "add 3" },
           { "1 2 3", "1v 2s 3s~", "waits: wait for standby replica 3 on node 3 to catch up (900" },
           { "1 2 3?", "1v 2s", "waits: wait for replica 3 on node 3 to start" },
           { "1 2 3", "1v 2s 3s", "promote 2" }, { "1 2 3", "1v 2v 3s", "promote 3" },
           { "1 2 3", "1v 2v 3v", "settled" });
}

TEST(one_grows_to_two_on_request)
{
    EXPECT({ "1 2", "1v 2s~", "waits" }, { "1 2", "1v 2s", "promote 2" });
}

TEST(a_dead_voter_is_removed_when_its_successor_has_caught_up)
{
    EXPECT({ "1 2 3x 4", "1v 2v 3v", "add 4" },
           { "1 2 3x 4", "1v 2v 3v 4s~", "waits: wait for standby replica 4" },
           { "1 2 3x 4", "1v 2v 3v 4s", "remove 3" }, { "1 2 3x 4", "1v 2v 4s", "promote 4" },
           { "1 2 3! 4", "1v 2v 3v 4s", "remove 3" }, { "1 2 3- 4", "1v 2v 3v 4s", "promote 4" },
           { "1- 2 3x 11 4?", "1v 2v 3v 11s", "promote 11" }, /* without 3, node 1 had a majority */
           { "1 2 3x 4", "1v 2v 3v 4v", "remove 3" }, { "1 2 3x 4", "1v 2v 4v", "settled" });
}

/* P1: that it does not run is only what the controller hears. One voter alone would acknowledge. */
TEST(nobody_makes_way_if_a_majority_is_fewer_then)
{
    EXPECT({ "1 2! 3", "1v 2v 3s", "promote 3" }, { "1 2 3 4! 5", "1v 2v 3v 4v 5s", "promote 5" },
           { "1 2 3 4x 5x 6 7", "1v 2v 3v 4v 5v 6s 7s", "remove 4" });
}

/* "flotilla partition replace" of one that runs with damage, while another is gone for good. */
TEST(a_voter_that_was_given_up_counts_while_it_runs)
{
    EXPECT({ "1 2o 3x 4 5", "1v 2v 3v 4s 5s", "remove 3" },
           { "1 2o 4 5", "1v 2v 4s 5s", "promote 4" }, { "1 2o 4 5", "1v 2v 4v 5s", "promote 5" },
           { "1 2o 4 5", "1v 2v 4v 5v", "remove 2" });
}

TEST(a_moved_voter_is_removed_after_its_successor_votes)
{
    EXPECT({ "1- 2 3 4", "2v 1v 3v", "add 4" }, { "1- 2 3 4", "2v 1v 3v 4v", "remove 1" });
}

TEST(a_leader_that_leaves_gives_its_leadership_away_first)
{
    EXPECT({ "1- 2 3 4", "1v 2v 3v 4v", "transfer 2" },
           { "1- 2_ 3 4", "1v 2v 3v 4v", "transfer 3" }, { "2_ 1-", "1v 2v", "transfer 2" },
           { "1- 2? 3 4", "1v 2v~ 3v 4v", "transfer 3" }, { "2 1-", "1v 2s", "promote 2" },
           { "2 1-", "1v 2v", "transfer 2" }, { "2 1-", "2v 1v", "remove 1" },
           { "2 1-", "2v", "settled" });
}

TEST(a_leader_that_leaves_waits_for_an_heir)
{
    EXPECT({ "2? 1-", "1v 2v", "waits: the leader on node 1 cannot be removed" });
}

TEST(all_three_move_in_turns_and_never_below_three)
{
    EXPECT({ "4 5 6 1- 2- 3-", "1v 2v 3v", "add 4" },
           { "4 5 6 1- 2- 3-", "1v 2v 3v 4s 5s 6s", "promote 4" },
           { "4 5 6 1- 2- 3-", "1v 2v 3v 4v 5s 6s", "remove 2" },
           { "4 5 6 1- 2- 3-", "1v 3v 4v 5s 6s", "promote 5" },
           { "4 5 6 1- 2- 3-", "1v 3v 4v 5v 6s", "remove 3" },
           { "4 5 6 1- 2- 3-", "1v 4v 5v 6v", "transfer 4" },
           { "4 5 6 1- 2- 3-", "4v 1v 5v 6v", "remove 1" });
}

/* P1: with old and new on one disk, two votes of three were one disk (seed 70527). */
TEST(who_comes_back_to_a_node_takes_the_place_of_who_is_still_there)
{
    EXPECT({ "1- 2- 3- 12 13 4", "3v 1v 2v 12v 13s", "remove 2" },
           { "1! 2- 3- 12 13 4", "3v 1v 2v 12v 13s", "remove 2" },
           { "1- 2- 3- 12 13 4", "3v 1v 12v 13v 4s", "transfer 12" },
           { "1- 2- 3- 12 13 4", "12v 3v 1v 13v 4s", "remove 3" },
           { "1- 2- 11 12", "2v 1v 11v 12s~", "remove 1" }); /* of two, too */
}

/* Who is double leaves first, but holds nobody up who can leave now. */
TEST(one_that_is_dead_leaves_before_a_double_that_is_needed)
{
    EXPECT({ "1x 2x 3- 13 4 11 12", "13v 1v 2v 3v 4v 11s 12s", "remove 1" });
}

/* It waited for ever for others who had not been let in. */
TEST(who_cannot_leave_yet_holds_nobody_up)
{
    EXPECT({ "1- 2- 3? 4? 5o 11 15", "5v 1v 2v 3v 4v", "add 11" },
           { "1- 2- 3? 4? 5o 11 15", "5v 1v 2v 3v 4v 11s 15s", "promote 11" },
           { "1- 2? 3? 4 5", "4v 1v 2v 3v 5v", "waits: remove replica 1 on node 1 once" });
}

enum { NODES = 7, WALKS = 5000, STEPS = 120, NOBODY = -1 };

struct walk {
    struct rng dice;
    struct membership_row rows[64];
    size_t n;
    struct seen_leader leader;
    uint64_t next_id;
    int32_t replication, away;
};

static bool one_in(struct walk *w, uint64_t n)
{
    return rng_below(&w->dice, n) == 0;
}

static bool is_member(const struct walk *w, uint64_t replica_id)
{
    for (size_t i = 0; i < w->leader.members_n; i++)
        if (w->leader.members[i].replica_id == replica_id) return true;
    return false;
}

static void walk_add_row(struct walk *w, int32_t node)
{
    w->rows[w->n++] =
        (struct membership_row){ ++w->next_id, node, FATE_STAYS, .created = true, .runs = true };
}

/* Whoever is there leaves, even where its node is named again: as the tables have it. */
static void walk_assign(struct walk *w)
{
    int32_t first = (int32_t)rng_below(&w->dice, NODES);
    size_t before = w->n;
    for (int32_t k = 0; k < w->replication; k++) {
        int32_t node = (first + k) % NODES;
        size_t at = 0;
        while (at < before && (w->rows[at].node_id != node || w->rows[at].fate != FATE_STAYS)) at++;
        if (at < before)
            w->rows[at].created = false; /* stays: marked for the next lines */
        else
            walk_add_row(w, node);
    }
    for (size_t i = 0; i < before; i++) {
        if (w->rows[i].created && w->rows[i].fate == FATE_STAYS) w->rows[i].fate = FATE_LEAVES;
        w->rows[i].created = true;
    }
}

static void walk_replace(struct walk *w)
{
    struct membership_row *row = &w->rows[rng_below(&w->dice, w->n)];
    if (row->fate != FATE_STAYS) return;
    row->fate = FATE_LOST;
    walk_add_row(w, row->node_id);
}

/* What people do and what fails: of two nobody may be away, for then nothing is led. */
static void walk_accident(struct walk *w)
{
    size_t kept = 0;
    for (size_t i = 0; i < w->n; i++)
        if (w->rows[i].fate == FATE_STAYS || is_member(w, w->rows[i].replica_id))
            w->rows[kept++] = w->rows[i];
    w->n = kept;
    if (w->n + (size_t)w->replication > PLAN_REPLICAS_MAX) return;
    if (one_in(w, 3)) walk_assign(w);
    if (one_in(w, 3) && w->n < PLAN_REPLICAS_MAX) walk_replace(w);
    if (w->replication > 2 && one_in(w, 3))
        w->away = one_in(w, 2) ? NOBODY : (int32_t)rng_below(&w->dice, NODES);
}

/* False: no majority is there, or nobody of it can lead. */
static bool walk_elect(struct walk *w)
{
    struct seen_leader *l = &w->leader;
    size_t voters = 0, living = 0;
    const struct seen_member *heir = NULL;
    for (size_t i = 0; i < l->members_n; i++) {
        struct seen_member *m = &l->members[i];
        if (m->node_id != w->away && one_in(w, 3)) m->match_index = l->commit_index;
        if (!m->voter) continue;
        voters++;
        if (m->node_id == w->away) continue;
        living++;
        if (heir == NULL || m->replica_id == l->replica_id) heir = m;
    }
    if (living <= voters / 2) return false;
    l->replica_id = heir->replica_id;
    l->node_id = heir->node_id;
    for (size_t i = 0; i < w->n; i++) w->rows[i].runs = w->rows[i].node_id != w->away;
    return true;
}

static void walk_step(struct walk *w, const struct membership_step *s)
{
    struct seen_leader *l = &w->leader;
    size_t at = 0;
    while (at < l->members_n && l->members[at].replica_id != s->replica_id) at++;
    switch (s->kind) {
    case MEMBERSHIP_ADD_STANDBY:
        l->members[l->members_n++] =
            (struct seen_member){ .replica_id = s->replica_id, .node_id = s->node_id };
        break;
    case MEMBERSHIP_PROMOTE: l->members[at].voter = true; break;
    case MEMBERSHIP_REMOVE: l->members[at] = l->members[--l->members_n]; break;
    case MEMBERSHIP_TRANSFER:
        l->replica_id = s->replica_id;
        l->node_id = s->node_id;
        break;
    case MEMBERSHIP_SETTLED:
    case MEMBERSHIP_WAITS: break;
    }
}

/* How many disks have an acknowledged record, if it is on as few as may be. */
static size_t disks_of_a_majority(const struct seen_leader *l)
{
    size_t voters = 0, votes = 0, disks = 0, on[NODES] = { 0 };
    for (size_t i = 0; i < l->members_n; i++) {
        voters += l->members[i].voter;
        on[l->members[i].node_id] += l->members[i].voter;
    }
    for (; votes <= voters / 2; disks++) {
        size_t most = 0;
        for (size_t node = 1; node < NODES; node++)
            if (on[node] > on[most]) most = node;
        votes += on[most];
        on[most] = 0;
    }
    return disks;
}

/* A voter is slow where the others are a majority without it. */
static void walk_fall_behind(struct walk *w)
{
    struct seen_leader *l = &w->leader;
    struct seen_member *slow = &l->members[rng_below(&w->dice, l->members_n)];
    size_t voters = 0, others = 0;
    for (size_t i = 0; i < l->members_n; i++) {
        const struct seen_member *m = &l->members[i];
        voters += m->voter;
        others += m->voter && m != slow && m->match_index == l->commit_index;
    }
    if (slow->replica_id != l->replica_id && others > voters / 2) slow->match_index = 0;
}

static void walk(uint64_t seed, int32_t replication)
{
    struct walk w = { .dice = { seed }, .replication = replication, .away = NOBODY };
    struct membership_step step = { .kind = MEMBERSHIP_WAITS };
    w.leader = (struct seen_leader){ .replica_id = 1, .serving = true, .commit_index = 1000 };
    w.leader.configuration_committed = true;
    for (int32_t k = 0; k < replication; k++) {
        walk_add_row(&w, k);
        w.leader.members[w.leader.members_n++] = (struct seen_member){
            .replica_id = (uint64_t)k + 1, .node_id = k, .voter = true, .match_index = 1000
        };
    }
    for (int k = 0; k < STEPS && (k < STEPS / 2 || step.kind != MEMBERSHIP_SETTLED); k++) {
        if (k < STEPS / 2 && one_in(&w, 3)) walk_accident(&w);
        if (k == STEPS / 2) w.away = NOBODY;
        if (!walk_elect(&w)) continue;
        if (replication > 2 && k < STEPS / 2 && one_in(&w, 2)) walk_fall_behind(&w);
        size_t before = disks_of_a_majority(&w.leader);
        membership_next(w.rows, w.n, &w.leader, 0, &step);
        walk_step(&w, &step);
        assert_true(walk_elect(&w));
        assert_true(disks_of_a_majority(&w.leader) >= ((size_t)replication + 1) / 2);
        if (replication == 2 && before == 1) /* no way leads round it, but it ends at once */
            assert_true(step.kind == MEMBERSHIP_REMOVE || step.kind == MEMBERSHIP_TRANSFER);
    }
    assert_int_equal(step.kind, MEMBERSHIP_SETTLED);
    assert_int_equal(w.leader.members_n, replication);
}

TEST(however_often_a_partition_is_moved_no_disk_has_a_majority)
{
    for (uint64_t seed = 1; seed <= WALKS; seed++) walk(seed, 1 + (int32_t)(seed % 5));
}

/* It was to take the place of one that was given up, and its own log was damaged on the way. */
TEST(a_newcomer_that_does_not_vote_yet_can_be_replaced)
{
    struct membership_row rows[PLAN_REPLICAS_MAX];
    uint64_t preferred;
    size_t n = read_rows("1o 2 11?", rows, &preferred);
    struct seen_leader leader = read_members("2v 1v 11s~");
    assert_true(membership_can_spare(rows, n, &leader, 11));
    leader.members_n--; /* not let in yet */
    assert_true(membership_can_spare(rows, n, &leader, 11));
    assert_false(membership_can_spare(rows, n, &leader, 2));
}

TEST(shrinking_removes_one_at_a_time)
{
    EXPECT({ "1 2- 3-", "1v 2v 3v", "remove 2" }, { "1 3-", "1v 3v", "remove 3" },
           { "1 2- 3!", "1v 2v 3v", "remove 3" });
}

TEST(a_voter_is_not_removed_when_the_rest_would_have_no_sound_majority)
{
    EXPECT({ "1 2? 3? 4-", "1v 2v 3v 4v", "waits: remove replica 4 on node 4 once a majority" },
           { "1 2 3 4-", "1v 2v~ 3v~ 4v", "waits: remove replica 4 on node 4 once a majority" },
           { "1 2 3? 4-", "1v 2v 3v 4v", "remove 4" });
}

TEST(a_standby_is_not_promoted_into_a_majority_that_is_down)
{
    EXPECT({ "1 2? 3? 4 5", "1v 2v 3v 4s 5v", "promote 4" }, /* five voters, three of them sound */
           { "1 2? 3? 4", "1v 2v 3v 4s", "waits: promote standby replica 4 on node 4 once" });
}

TEST(members_that_no_row_knows_are_removed)
{
    EXPECT({ "1 2 3", "1v 2v 3v 9s", "remove 9" }, { "1 2 3", "1v 2v 3v 9v", "remove 9" },
           { "1 2 3 4-", "1v 2v 3v 4s", "remove 4" });
}

TEST(the_preferred_leader_is_elected_only_on_request_and_only_if_fit)
{
    EXPECT({ "2 1 3", "1v 2v 3v", "settled" }, { "2* 1 3", "1v 2v 3v", "transfer 2" },
           { "2* 1 3", "2v 1v 3v", "settled" }, { "2* 1 3", "1v 2v~ 3v", "settled" },
           { "2+ 1 3", "1v 2v 3v", "settled" });
}

TEST(nothing_is_changed_while_a_change_is_uncommitted_or_the_leader_is_new)
{
    struct membership_row rows[PLAN_REPLICAS_MAX];
    uint64_t preferred = 0;
    size_t n = read_rows("1 2 3 4", rows, &preferred);
    struct seen_leader leader = read_members("1v 2v 3v");
    struct membership_step step;
    leader.configuration_committed = false;
    membership_next(rows, n, &leader, 0, &step);
    assert_int_equal(step.kind, MEMBERSHIP_WAITS);
    assert_non_null(strstr(step.why, "membership change to commit"));
    leader.configuration_committed = true;
    leader.serving = false;
    membership_next(rows, n, &leader, 0, &step);
    assert_int_equal(step.kind, MEMBERSHIP_WAITS);
    assert_non_null(strstr(step.why, "commit an entry in term 5"));
}
