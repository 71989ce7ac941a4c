/* What people do to a cluster while it storms: topics come, grow and go, partitions move, processes are
 * stopped for maintenance, and folders are lost (a new machine, a wrong rm) and replaced. Nobody knows
 * what became of an order that was not answered, so after one that name is left alone. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/replica_problem.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/random/storm_promises.h"

enum { SIDES = 2, SIDE_PARTITIONS_MAX = 5, ORDER_MS = 3000, REPLICAS = 3, ANSWER_MS = 5000 };
enum { HAND_OVER_MS = 1500 };

/* Of Kafka's, as answers to orders. */
enum {
    OK = 0,
    UNKNOWN_TOPIC = 3,
    TIMED_OUT = 7,
    EXISTS = 36,
    BAD_PARTITIONS = 37,
    TOO_FEW = 38,
    TOO_FEW_ONLINE = 19,
    NOT_CONTROLLER = 41, /* it lost its leadership before it began */
};

/* A topic that comes and goes. */
struct side {
    int number, names;
    bool is_there;
    int32_t partitions;
    int writers;
    struct kafka_writer *writer;
};

/* Leadership that is handed over, until somebody is told to take it. */
struct handover {
    int32_t partition, hang_ms;
    uint64_t until_ms;
    bool has_happened;
};

struct people {
    struct side sides[SIDES];
    struct handover handover;
    int lost_controller, lost_broker; /* wait to be replaced */
    uint64_t lost_ms;                 /* when a broker last lost something */
    int loser;                        /* which one */
    bool has_lost_a_controller;
    char refusal[512]; /* why they still wait */
};

/* ---- topics that come and go ---- */

static const char *side_name(const struct side *t, int name, char out[32])
{
    snprintf(out, 32, "side%d-%d", t->number, name);
    return out;
}

static bool is_expected(int16_t error, int16_t also)
{
    return error == OK || error == TIMED_OUT || error == KAFKA_NO_ANSWER || error == also ||
           error == TOO_FEW || error == TOO_FEW_ONLINE || error == NOT_CONTROLLER;
}

static bool side_create(struct storm *s, const int32_t *a)
{
    struct side *t = &s->people->sides[a[0]];
    char name[32], writer[16], why[256] = "";
    uint64_t unanswered = kafka_unanswered(s->k);
    if (t->is_there) return false;
    t->partitions = a[1];
    int16_t error = kafka_create_topic(s->k, side_name(t, t->names, name), t->partitions,
                                       a[2] == 0 ? -1 : REPLICAS, ORDER_MS, why);
    if (!is_expected(error, EXISTS)) storm_fail(s, "a topic is not created: %s", why);
    bool is_sure = kafka_unanswered(s->k) == unanswered;
    if (is_sure &&
        (error == TOO_FEW || error == TOO_FEW_ONLINE || error == EXISTS || error == NOT_CONTROLLER))
        return false;
    if (error != OK || !is_sure) {
        t->names++;
        return true;
    }
    t->is_there = true;
    snprintf(writer, sizeof writer, "s%d-%d", t->number, t->writers++);
    t->writer = kafka_writer_new(s->k, writer, name, 0, (struct sim_range){ 10, 200 });
    return true;
}

static bool side_grow(struct storm *s, const int32_t *a)
{
    struct side *t = &s->people->sides[a[0]];
    char name[32], why[256] = "";
    if (!t->is_there || t->partitions == SIDE_PARTITIONS_MAX) return false;
    int16_t error =
        kafka_grow_topic(s->k, side_name(t, t->names, name), t->partitions + 1, ORDER_MS, why);
    if (!is_expected(error, BAD_PARTITIONS)) storm_fail(s, "a topic does not grow: %s", why);
    if (error == OK || error == BAD_PARTITIONS) t->partitions++;
    return true;
}

static bool side_delete(struct storm *s, const int32_t *a)
{
    struct side *t = &s->people->sides[a[0]];
    char name[32], why[256] = "";
    uint64_t unanswered = kafka_unanswered(s->k);
    if (!t->is_there) return false;
    kafka_writer_give_up(t->writer);
    t->is_there = false;
    int16_t error = kafka_delete_topic(s->k, side_name(t, t->names, name), ORDER_MS, why);
    if (!is_expected(error, UNKNOWN_TOPIC) ||
        (error == UNKNOWN_TOPIC && kafka_unanswered(s->k) == unanswered))
        storm_fail(s, "a topic is not deleted: %s", why);
    if (error != OK || kafka_unanswered(s->k) != unanswered) t->names++;
    return true;
}

/* ---- much to write ---- */

/* More than the brokers keep behind a checkpoint for who lags: so files go while it storms. */
static bool rush(struct storm *s, const int32_t *a)
{
    kafka_writer_rush(s->writers[a[0]], (uint64_t)a[1]);
    return true;
}

/* ---- what is said to the controllers ---- */

static bool command(struct storm *s, const struct admin_command_request *q)
{
    return sysadmin_command(s->admin, q, ORDER_MS, s->people->refusal) == 0;
}

static struct admin_command_request about(enum admin_command_kind kind, int32_t partition)
{
    struct admin_command_request q = sysadmin_request(kind);
    q.topic = slice_of_text(STORM_TOPIC);
    q.partition = partition;
    return q;
}

/* To as many brokers as before, from the given one on. */
static bool move(struct storm *s, const int32_t *a)
{
    int32_t brokers[REPLICAS], n = flotilla_brokers(s->f);
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_REASSIGN, a[0]);
    if (n < REPLICAS) return false;
    for (int i = 0; i < REPLICAS; i++) brokers[i] = 1 + (a[1] + i) % n;
    q.brokers.at = brokers;
    q.brokers.n = REPLICAS;
    return command(s, &q);
}

/* The cancellation may arrive while an original replica is being removed, which then stays after all. */
static bool cancel_move(struct storm *s, const int32_t *a)
{
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_REASSIGNMENT_CANCEL, a[0]);
    if (!move(s, a)) return false;
    flotilla_run(s->f, (uint64_t)a[2]);
    return command(s, &q);
}

static bool elect(struct storm *s, const int32_t *a)
{
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_ELECT, a[0]);
    return command(s, &q);
}

/* ---- an heir who hangs ---- */

static void look_for_heir(void *arg)
{
    struct storm *s = arg;
    struct handover *h = &s->people->handover;
    int heir = flotilla_partition_heir(s->f, STORM_TOPIC, h->partition);
    if (heir == 0) {
        if (sim_now_ms(s->sim) < h->until_ms) sim_at(s->sim, 1, look_for_heir, s);
        return;
    }
    sim_process_stall(flotilla_process(s->f, BROKER(heir)), (uint64_t)h->hang_ms);
    h->has_happened = true;
}

/* Leadership goes to the next broker, which hangs just when it is told so. */
static bool hand_over(struct storm *s, const int32_t *a)
{
    struct handover *h = &s->people->handover;
    int leader = flotilla_partition_leader(s->f, STORM_TOPIC, a[0]);
    if (leader == 0) return false;
    *h = (struct handover){ a[0], a[1], sim_now_ms(s->sim) + HAND_OVER_MS, false };
    look_for_heir(s);
    if (move(s, (int32_t[]){ a[0], leader }) && elect(s, a)) flotilla_run(s->f, HAND_OVER_MS / 2);
    h->until_ms = 0;
    return h->has_happened;
}

/* A partition moves by one broker, and who comes is promoted without hearing of it. */
static bool recruit(struct storm *s, const int32_t *a)
{
    int leader = flotilla_partition_leader(s->f, STORM_TOPIC, a[0]);
    if (leader == 0 || flotilla_brokers(s->f) <= REPLICAS) return false;
    storm_awaits_recruit(s, a[0], a[1]);
    return move(s, (int32_t[]){ a[0], leader }) || move(s, (int32_t[]){ a[0], leader + 1 });
}

/* ---- maintenance ---- */

static bool restart(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    if (node == 0 || !flotilla_node_is_ready(s->f, node)) return false;
    if (!flotilla_try_stop(s->f, node)) return false;
    flotilla_run(s->f, (uint64_t)a[1]);
    storm_starts_again(s, node, 100);
    return true;
}

/* ---- folders that are lost, and who replaces them ---- */

static void wipe(struct storm *s, int node)
{
    if (flotilla_is_alive(s->f, node)) flotilla_kill(s->f, node, SIM_POWER_LOSS);
    flotilla_wipe(s->f, node);
    flotilla_try_start(s->f, node);
}

/* One folder is a minority; another may go when every controller votes again. */
bool storm_can_lose_controller(struct storm *s)
{
    return s->people->lost_controller == 0 && flotilla_controllers(s->f) >= 3 &&
           (!s->people->has_lost_a_controller || sysadmin_sees_all_vote(s->admin));
}

void storm_wipes_controller(struct storm *s, int n)
{
    s->people->lost_controller = n;
    s->people->has_lost_a_controller = true;
    wipe(s, CONTROLLER(n));
}

static bool lose_controller(struct storm *s, const int32_t *a)
{
    if (a[0] > flotilla_controllers(s->f) || !storm_can_lose_controller(s)) return false;
    storm_wipes_controller(s, a[0]);
    return true;
}

bool storm_can_lose_one(struct storm *s)
{
    char why[512];                /* and what was lost a moment ago nobody may have heard of yet */
    int loser = s->people->loser; /* nor of what it lost, for as long as its start hangs */
    if (loser != 0 && !flotilla_node_is_ready(s->f, loser)) return false;
    return !storm_lost_one(s) && sysadmin_sees_all_settled(s->admin, why);
}

int storm_loser(const struct storm *s)
{
    return storm_lost_one(s) ? s->people->loser : 0;
}

void storm_loses_one(struct storm *s, int node)
{
    promises_excuse(s->promises);
    s->people->lost_ms = sim_now_ms(s->sim);
    s->people->loser = node;
}

bool storm_lost_one(const struct storm *s)
{
    const struct people *p = s->people;
    return p != NULL && p->lost_ms != 0 &&
           (p->lost_broker != 0 || sim_now_ms(s->sim) < p->lost_ms + ANSWER_MS);
}

void storm_wipes_broker(struct storm *s, int n)
{
    s->people->lost_broker = n;
    storm_loses_one(s, BROKER(n));
    wipe(s, BROKER(n));
}

static bool lose_broker(struct storm *s, const int32_t *a)
{
    if (a[0] > flotilla_brokers(s->f) || storm_may_have_lost_another(s, a[0]) ||
        !storm_can_lose_one(s))
        return false;
    storm_wipes_broker(s, a[0]);
    return true;
}

/* It is ready again when somebody said so, and not before: also if the answer to that was lost. */
static void replace_controller(struct storm *s)
{
    int *lost = &s->people->lost_controller;
    if (*lost != 0 && flotilla_node_is_ready(s->f, CONTROLLER(*lost))) *lost = 0;
    if (*lost == 0) return;
    char name[32];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_CONTROLLER_ADD);
    q.node_id = q.replaces = *lost;
    q.host = slice_of_text(flotilla_name(CONTROLLER(*lost), name));
    q.port = CONTROLLER_PORT;
    command(s, &q);
}

static bool controllers_replace(const struct storm *s)
{
    return scenario_setting(s->scenario, SETTING_replace_after_ms) != 0;
}

static void replace_broker(struct storm *s)
{
    int *lost = &s->people->lost_broker;
    if (*lost != 0 && flotilla_node_is_ready(s->f, BROKER(*lost))) *lost = 0;
    if (*lost == 0 || controllers_replace(s)) return;
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_BROKER_REPLACE);
    q.broker_id = *lost;
    q.is_forced = true; /* its directory is gone, whatever the other replicas are doing */
    command(s, &q);
}

/* The status marks this remedy as lossy, because it cannot know that the liar has forged the
 * contradiction. The checks of the logs excuse no loss for it. */
static void replace_diverged(struct sim_operator *o)
{
    struct cluster_status_response status;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    bool has_status = sysadmin_status(o->admin, &arena, &status);
    for (uint32_t i = 0; has_status && i < status.partitions.n; i++) {
        const struct cluster_status_partition *p = &status.partitions.at[i];
        for (uint32_t k = 0; k < p->replicas.n; k++) {
            const struct cluster_status_replica *r = &p->replicas.at[k];
            if (r->is_replaceable &&
                replica_problem_is(arena_text(&arena, r->problem), REPLICA_PROBLEM_DIVERGED))
                operator_runs(o, "partition replace %s-%d %d", arena_text(&arena, p->topic),
                              p->partition, r->broker_id);
        }
    }
    arena_close(&arena);
}

void storm_replace_faulty(struct storm *s)
{
    struct sim_operator o = { .f = s->f, .admin = s->admin, .only_restores_redundancy = true };
    replace_diverged(&o);
    if (!controllers_replace(s)) operator_step(&o);
}

static bool replace(struct storm *s, const int32_t *a)
{
    if (s->people->lost_controller == 0 && s->people->lost_broker == 0) return false;
    replace_controller(s);
    replace_broker(s);
    return true;
}

/* ---- the part ---- */

#define NODE { ARGUMENT_NODE, 0, 0 }
#define MS(least, most) { ARGUMENT_MS, (least), (most) }
#define NUMBER(least, most) { ARGUMENT_NUMBER, (least), (most) }
#define SIDE NUMBER(0, SIDES - 1)
#define PARTITION NUMBER(0, STORM_PARTITIONS - 1)

static const struct verb verbs[] = {
    { "create", 10, { SIDE, NUMBER(1, 3), NUMBER(0, 1) }, side_create, true },
    { "grow", 8, { SIDE }, side_grow, true },
    { "delete", 9, { SIDE }, side_delete, true },
    { "rush", 3, { NUMBER(0, STORM_WRITERS - 1), MS(500, 2000) }, rush, false },
    { "move", 4, { PARTITION, NUMBER(0, 4) }, move, true },
    { "cancel-move", 4, { PARTITION, NUMBER(0, 4), NUMBER(0, 600) }, cancel_move, true },
    { "elect", 3, { PARTITION }, elect, true },
    { "hand-over", 3, { PARTITION, MS(700, 3000) }, hand_over, true },
    { "deaf-recruit", 6, { PARTITION, MS(500, 4000) }, recruit, true },
    { "restart", 4, { NODE, MS(50, 2000) }, restart, true },
    { "lose-controller", 4, { NUMBER(1, 5) }, lose_controller, true },
    { "lose-broker", 4, { NUMBER(1, 5) }, lose_broker, true },
    { "replace", 7, { { ARGUMENT_NONE, 0, 0 } }, replace, true },
};

static void begin(struct storm *s)
{
    s->people = calloc(1, sizeof *s->people);
    ASSERT(s->people != NULL);
    for (int i = 0; i < SIDES; i++) s->people->sides[i].number = i;
}

static void replace_who_is_lost(struct storm *s)
{
    const struct people *p = s->people;
    uint64_t end_ms = sim_now_ms(s->sim) + STORM_CALM_MS;
    while (p->lost_controller != 0 || p->lost_broker != 0) {
        replace_controller(s);
        replace_broker(s);
        flotilla_run(s->f, 100);
        if (sim_now_ms(s->sim) > end_ms)
            storm_fail(s, "%s is not replaced: %s",
                       p->lost_controller != 0 ? "a controller" : "a broker", p->refusal);
    }
}

static bool writers_are_idle(void *arg)
{
    const struct people *p = arg;
    for (int i = 0; i < SIDES; i++)
        if (p->sides[i].is_there && !kafka_writer_is_idle(p->sides[i].writer)) return false;
    return true;
}

static void calm(struct storm *s)
{
    replace_who_is_lost(s);
    for (int i = 0; i < SIDES; i++)
        if (s->people->sides[i].is_there) kafka_writer_stop(s->people->sides[i].writer);
    if (!flotilla_run_until(s->f, writers_are_idle, s->people, STORM_CALM_MS))
        storm_fail(s, "a writer of another topic waits for ever");
}

static void judge(struct storm *s)
{
    char name[32];
    for (struct side *t = s->people->sides; t < s->people->sides + SIDES; t++)
        for (int32_t p = 0; t->is_there && p < t->partitions; p++)
            storm_judge_log(s, side_name(t, t->names, name), p, &t->writer, p == 0, NULL);
}

static void clear_away(struct storm *s)
{
    char name[32];
    for (struct side *t = s->people->sides; t < s->people->sides + SIDES; t++)
        for (int i = 0; i <= t->names; i++) storm_drop(s, side_name(t, i, name));
}

static void end(struct storm *s)
{
    free(s->people);
}

const struct storm_part people_part = {
    .verbs = { .part = "people", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
