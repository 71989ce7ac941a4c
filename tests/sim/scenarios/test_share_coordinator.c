/* Members join and leave a share group, and an operator resets and deletes it, while brokers crash,
 * pause and are cut off in the middle of those requests. No record is consumed, so only these requests
 * move a start offset. After each round the faults end, and these invariants are checked:
 *
 * SC1  A member is assigned only partitions in which the group has delivery state.
 * SC2  A member that was told its epoch is not fenced or forgotten within its session.
 * SC3  An acknowledged reset stays in effect until the next reset or deletion.
 * SC4  After an acknowledged deletion, no partition has state of the group.
 * SC5  Without faults, every member has every partition, so no job waits beside an idle member. */
#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/share_group_fixture.h"

enum { MEMBERS = 4, ROUNDS = 14, RETRY_MS = 100, ALL = (1 << PARTITIONS) - 1 };

static uint64_t draw(struct scene *s, uint64_t below)
{
    return sim_random(flotilla_sim(s->f), below);
}

/* ---- faults ---- */

static void strike(struct scene *s)
{
    int victim = draw(s, 2) == 0 ? s->coordinator : 1 + (int)draw(s, BROKERS);
    struct sim_process *process = flotilla_process(s->f, BROKER(victim));
    flotilla_run(s->f, draw(s, 4) == 0 ? 0 : draw(s, 12));
    switch (draw(s, 4)) {
    case 0: flotilla_kill(s->f, BROKER(victim), SIM_KILL); return;
    case 1: flotilla_kill(s->f, BROKER(victim), SIM_CRASH_LOSES_CACHE); return;
    case 2:
        sim_process_pause(process);
        flotilla_run(s->f, 3000);
        sim_process_resume(process);
        return;
    default:
        for (int n = 1; n <= BROKERS; n++)
            if (n != victim) sim_cut(process, flotilla_process(s->f, BROKER(n)), SIM_BOTH_WAYS);
    }
}

/* The calls that a cut has held back arrive now, after newer ones. */
static void heal(struct scene *s)
{
    sim_heal_all(flotilla_sim(s->f));
    for (int n = 1; n <= BROKERS; n++)
        if (!flotilla_is_alive(s->f, BROKER(n))) flotilla_start(s->f, BROKER(n));
    flotilla_run(s->f, 2500);
    flotilla_settle(s->f, SETTLE_MS);
}

/* Waits a moment if the request should be repeated. */
static bool should_retry(struct scene *s, int16_t code, int *attempts)
{
    if (code != KAFKA_NO_ANSWER && code != KAFKA_NOT_COORDINATOR &&
        code != KAFKA_COORDINATOR_NOT_AVAILABLE && code != KAFKA_COORDINATOR_LOAD_IN_PROGRESS &&
        code != KAFKA_REQUEST_TIMED_OUT)
        return false;
    if (++*attempts > SETTLE_MS / RETRY_MS) kafka_fail(s->k, "a request keeps failing: %d", code);
    flotilla_run(s->f, RETRY_MS);
    return true;
}

/* ---- members ---- */

static void beat(struct scene *s, struct consumer *m)
{
    int16_t code;
    int attempts = 0;
    do code = heartbeat(s, m, m->epoch == 0 ? "t" : NULL);
    while (should_retry(s, code, &attempts));
    if (code != 0) kafka_fail(s->k, "SC2: member %s gets error %d", m->id, code);
}

static void check_assigned_state(struct scene *s, const struct consumer *m)
{
    for (int32_t i = 0; i < PARTITIONS; i++)
        if ((m->partitions >> i & 1) != 0 && start_offset(s, "t", i) < 0)
            kafka_fail(s->k, "SC1: %s is assigned partition %d, which has no state", m->id, i);
}

static void join_and_leave(struct scene *s)
{
    struct consumer members[MEMBERS] = {
        { .id = "a" }, { .id = "b" }, { .id = "c" }, { .id = "d" }
    };
    size_t n = 1 + draw(s, MEMBERS), struck = draw(s, 2) == 0 ? 0 : draw(s, n);
    for (size_t i = 0; i < n; i++) {
        if (i == struck) s->during_request = strike;
        beat(s, &members[i]);
    }
    heal(s);
    for (size_t i = 0; i < n; i++) check_assigned_state(s, &members[i]);
    for (size_t i = 0; i < n; i++) {
        beat(s, &members[i]);
        if (members[i].partitions != ALL)
            kafka_fail(s->k, "SC5: %s has only the partitions %#x", members[i].id,
                       (unsigned)members[i].partitions);
    }
    for (size_t i = 0; i < n; i++) {
        int attempts = 0;
        while (should_retry(s, leave(s, &members[i]), &attempts)) continue;
    }
}

/* ---- the operator ---- */

/* `expected` has the last acknowledged reset of each partition, or -1. */
static void reset_one(struct scene *s, int64_t expected[PARTITIONS])
{
    int32_t partition = (int32_t)draw(s, PARTITIONS);
    int16_t code;
    int attempts = 0;
    expected[partition] = (int64_t)draw(s, RECORDS);
    do code = reset(s, "t", partition, expected[partition]);
    while (should_retry(s, code, &attempts));
    if (code != 0) kafka_fail(s->k, "a reset gets error %d", code);
}

static void delete_all(struct scene *s, int64_t expected[PARTITIONS])
{
    bool is_whole_group = draw(s, 2) == 0;
    int16_t code;
    int attempts = 0;
    s->during_request = strike;
    do code = is_whole_group ? delete_group(s) : delete_offsets(s, "t");
    while (should_retry(s, code, &attempts));
    if (code != 0 && code != KAFKA_GROUP_ID_NOT_FOUND && code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        kafka_fail(s->k, "a deletion gets error %d", code);
    heal(s);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        if (start_offset(s, "t", i) >= 0) kafka_fail(s->k, "SC4: partition %d still has state", i);
        expected[i] = -1;
    }
}

static void run_seed(void *arg, uint64_t seed)
{
    struct scene s;
    int64_t expected[PARTITIONS] = { -1, -1, -1 };
    scene_begin(&s, seed);
    share_admin_configure_group(s.k, "g",
                                (const char *[]){ "share.session.timeout.ms", "600000", NULL });
    for (int round = 0; round < ROUNDS; round++) {
        switch (draw(&s, 3)) {
        case 0: join_and_leave(&s); break;
        case 1: delete_all(&s, expected); break;
        default:
            s.during_request = strike;
            for (int i = 0; i < 3; i++) reset_one(&s, expected);
            heal(&s);
        }
        for (int32_t i = 0; i < PARTITIONS; i++)
            if (expected[i] >= 0 && start_offset(&s, "t", i) != expected[i])
                kafka_fail(s.k, "SC3: partition %d has lost its reset", i);
    }
    scene_end(&s);
}

TEST(acknowledged_changes_survive_faults)
{
    sim_for_seeds(1, 3, run_seed, NULL);
}
