/* A round:
 *
 * 1. Take a survey, which plans everything that is left to move.
 * 2. Assess each operation, and request the leader elections that it is waiting for.
 * 3. Propose one command: end an operation that has finished, start one for auto_rebalance, or start
 *    the planned moves that have their turn.
 *
 * A command that fails is not retried; the next round decides again. Rounds run only while there is
 * an operation or a reassignment, or to check the balance for auto_rebalance. */
#include "controller/reconcile/balancer.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/reconciler_private.h"

enum {
    ROUND_MS = 500,
    AUTOMATIC_CHECK_MS = 5000,
    /* Between two rounds, so that planning takes a small share of the event loop. */
    REST_MS = 100,
    PARTITIONS_PER_REST_MS = 25,
    MOVES_PER_COMMAND = 256,
    ELECTIONS_PER_ROUND = 128,
    ELECTION_MS = 2000,
};

struct balancer {
    struct reconciler *reconciler;
    struct env *env;
    struct env_timer timer;
    uint64_t timer_at_ms; /* 0: not running */
    uint64_t rest_until_ms, automatic_check_ms;
    uint64_t version; /* of the metadata at the last round */
    struct balancer_report *reports;
    size_t reports_n;
    struct command_op op;
    bool is_proposing;
    struct err news; /* logged if the command is applied */
};

static void on_round(struct env_timer *t);

/* ---- life ---- */

struct balancer *balancer_new(struct reconciler *r)
{
    struct balancer *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->reconciler = r;
    b->env = r->opts.env;
    return b;
}

static void set_reports(struct balancer *b, struct balancer_report *take_reports, size_t n)
{
    free(b->reports);
    b->reports = take_reports;
    b->reports_n = n;
}

void balancer_stop(struct balancer *b)
{
    if (b->is_proposing) command_forget(&b->op);
    env_timer_stop(b->env, &b->timer);
    set_reports(b, NULL, 0);
    b->is_proposing = false;
    b->timer_at_ms = b->version = 0;
}

void balancer_free(struct balancer *b)
{
    ASSERT(!b->is_proposing && b->reports == NULL);
    free(b);
}

static struct store *store_of(const struct balancer *b)
{
    return metadata_group_store(b->reconciler->opts.metadata);
}

static void round_by(struct balancer *b, uint64_t at_ms)
{
    uint64_t now_ms = env_now_ms(b->env);
    if (at_ms < b->rest_until_ms) at_ms = b->rest_until_ms;
    if (at_ms <= now_ms) at_ms = now_ms + 1;
    if (b->timer_at_ms != 0 && b->timer_at_ms <= at_ms) return;
    b->timer_at_ms = at_ms;
    env_timer_start(b->env, &b->timer, at_ms - now_ms, on_round);
}

static bool is_automatic_check_due(const struct balancer *b)
{
    return b->reconciler->opts.auto_rebalance && env_now_ms(b->env) >= b->automatic_check_ms;
}

void balancer_poke(struct balancer *b)
{
    const struct store_facts *facts = store_facts(store_of(b));
    if (facts->version != b->version || is_automatic_check_due(b)) round_by(b, 0);
}

const struct balancer_report *balancer_report(const struct balancer *b, uint64_t operation_id)
{
    for (size_t i = 0; i < b->reports_n; i++)
        if (b->reports[i].operation_id == operation_id) return &b->reports[i];
    return NULL;
}

/* ---- commands ---- */

static void on_applied(struct command_op *op, enum status result)
{
    struct balancer *b = CONTAINER_OF(op, struct balancer, op);
    b->is_proposing = false;
    if (result == STATUS_OK && op->applied.status == STATUS_OK)
        TRACE_INFO(b->env->trace, "%s", b->news.text);
    else
        TRACE_WARN(b->env->trace, "operation step failed, will retry if still needed error=\"%s\"",
                   result != STATUS_OK ? status_text(result) : op->applied.text);
    round_by(b, env_now_ms(b->env) + ROUND_MS);
}

static void propose(struct balancer *b, const struct metadata_command *command)
{
    b->is_proposing = true;
    b->op.cb = on_applied;
    command_start(b->reconciler->opts.metadata, &b->op, command);
}

static void end_operation(struct balancer *b, const struct operation_row *row)
{
    struct metadata_command c = { .kind = METADATA_COMMAND_END_OPERATION };
    metadata_command_end_operation_init(&c.end_operation);
    c.end_operation.operation_id = row->operation_id;
    err_set(&b->news, "operation finished operation=%" PRIu64 " kind=%s moves=%" PRIu32,
            row->operation_id, operation_kind_text(row->kind), row->moves_started);
    propose(b, &c);
}

static void start_automatically(struct balancer *b, enum operation_kind kind, int32_t broker)
{
    struct metadata_command c = { .kind = METADATA_COMMAND_START_OPERATION };
    metadata_command_start_operation_init(&c.start_operation);
    c.start_operation.kind = kind;
    c.start_operation.broker_id = broker;
    c.start_operation.is_automatic = true;
    c.start_operation.started_ms = env_wall_ms(b->env);
    err_set(&b->news, "auto_rebalance started an operation kind=%s broker=%d",
            operation_kind_text(kind), (int)broker);
    propose(b, &c);
}

/* ---- moves ---- */

/* Preferred leaders change and traffic is evened out last, because the replicas that are still to move
 * for other reasons affect the choice. */
static bool has_copies_left(const struct survey *s)
{
    for (size_t i = 0; i < s->plan.partitions_n; i++)
        if (s->partitions[i].operation != NULL && s->plan.partitions[i].reason != BALANCE_TRAFFIC &&
            balance_copies(&s->plan.partitions[i]) > 0)
            return true;
    return false;
}

/* Draining does not wait for an earlier move: that move may be stuck on the drained broker. */
static bool can_start(const struct survey *s, size_t partition, bool are_copies_left)
{
    const struct survey_partition *x = &s->partitions[partition];
    const struct balance_partition *p = &s->plan.partitions[partition];
    if (x->operation == NULL || x->leader == NULL) return false;
    if (x->is_changing && p->reason != BALANCE_DRAIN) return false;
    if (p->reason == BALANCE_TRAFFIC && are_copies_left) return false;
    size_t copies = balance_copies(p);
    if (copies == 0) return p->reason != BALANCE_EVENNESS || !are_copies_left;
    for (size_t i = 0; i < p->to.n; i++)
        if (!placement_has(&p->from, p->to.brokers[i]) &&
            s->brokers[survey_broker_index(s, p->to.brokers[i])].incoming >= LIMIT_MOVES_PER_BROKER)
            return false;
    return x->wanted->n + copies <= PLAN_REPLICAS_MAX;
}

static struct int32_array array_of(struct placement *p)
{
    return (struct int32_array){ .at = p->brokers, .n = (uint32_t)p->n };
}

static void start_moves(struct balancer *b, struct survey *s)
{
    struct metadata_command c = { .kind = METADATA_COMMAND_MOVE_PARTITIONS };
    struct metadata_command_move moves[MOVES_PER_COMMAND];
    size_t moves_n = 0;
    bool are_copies_left = has_copies_left(s);
    for (size_t i = 0; i < s->plan.partitions_n && moves_n < MOVES_PER_COMMAND; i++) {
        struct balance_partition *p = &s->plan.partitions[i];
        if (!can_start(s, i, are_copies_left)) continue;
        for (size_t j = 0; j < p->to.n; j++)
            s->brokers[survey_broker_index(s, p->to.brokers[j])].incoming +=
                !placement_has(&p->from, p->to.brokers[j]);
        moves[moves_n] = (struct metadata_command_move){
            .operation_id = s->partitions[i].operation->operation_id,
            .raft_group = s->partitions[i].wanted->raft_group,
            .from_brokers = array_of(&p->from),
            .to_brokers = array_of(&p->to),
        };
        moves_n++;
    }
    if (moves_n == 0) return;
    metadata_command_move_partitions_init(&c.move_partitions);
    c.move_partitions.moves.at = moves;
    c.move_partitions.moves.n = (uint32_t)moves_n;
    err_set(&b->news, "reassignments started for operations partitions=%zu", moves_n);
    propose(b, &c);
}

/* A change of leader restarts the partition's snapshot transfers, so moving partitions are left out. */
static void request_elections(struct balancer *b, const struct survey *s,
                              const struct operation_row *row)
{
    size_t requested = 0;
    for (size_t i = 0; i < s->plan.partitions_n && requested < ELECTIONS_PER_ROUND; i++) {
        const struct survey_partition *p = &s->partitions[i];
        if (p->leader == NULL || p->is_changing || p->operation != NULL ||
            !progress_awaits_election(s, row, p) ||
            seen_progress(&s->seen, p->wanted, wanted_preferred(p->wanted), p->leader) !=
                PROGRESS_CAUGHT_UP)
            continue;
        reconciler_elect(b->reconciler, p->wanted->raft_group, ELECTION_MS);
        requested++;
    }
}

/* ---- a round ---- */

static struct balancer_report assess(const struct balancer *b, const struct survey *s,
                                     const struct operation_row *row)
{
    const struct balancer_report *before = balancer_report(b, row->operation_id);
    struct balancer_report report = { .operation_id = row->operation_id,
                                      .moves_started = row->moves_started };
    if (before != NULL) report.estimator = before->estimator;
    progress_assess(s, row, &report.progress);
    report.remaining_ms =
        estimator_update(&report.estimator, env_now_ms(b->env), report.progress.bytes_left);
    if (report.progress.state == OPERATION_IS_BLOCKED) report.remaining_ms = -1;
    return report;
}

static void advance_operations(struct balancer *b, struct survey *s)
{
    static const struct operation_row manual = { .kind = OPERATION_KIND_REASSIGNMENT,
                                                 .broker = -1 };
    const struct operation_row *finished = NULL;
    struct balancer_report *reports = calloc(s->operations.n + 1, sizeof *reports);
    size_t n = 0;
    ASSERT(reports != NULL);
    reports[n++] = assess(b, s, &manual);
    for (size_t i = 0; i < s->operations.n; i++) {
        const struct operation_row *row = &s->operations.at[i];
        if (row->outcome != OPERATION_RUNNING) continue;
        reports[n] = assess(b, s, row);
        if (reports[n++].progress.state == OPERATION_IS_FINISHED) finished = row;
        request_elections(b, s, row);
    }
    set_reports(b, reports, n);
    if (finished != NULL)
        end_operation(b, finished);
    else if (!s->is_premature)
        start_moves(b, s);
}

static bool start_evacuation(struct balancer *b, const struct survey *s)
{
    for (size_t i = 0; i < s->plan.brokers_n; i++) {
        const struct balance_broker *broker = &s->plan.brokers[i];
        if (!s->brokers[i].is_overdue || broker->role == BALANCE_DRAINED ||
            broker->before.replicas == 0)
            continue;
        start_automatically(b, OPERATION_KIND_EVACUATION, broker->node_id);
        return true;
    }
    return false;
}

/* The survey's first operation is the rebalance that would be started. */
static bool is_rebalance_needed(const struct survey *s)
{
    const struct operation_rows running = { .at = s->operations.at + 1, .n = s->operations.n - 1 };
    if (s->reassignments.n > 0 ||
        operation_rows_find(&running, OPERATION_KIND_REBALANCE, -1) != NULL)
        return false;
    for (size_t i = 0; i < s->plan.partitions_n; i++)
        if (s->plan.partitions[i].reason == BALANCE_EVENNESS ||
            s->plan.partitions[i].reason == BALANCE_TRAFFIC)
            return true;
    return false;
}

static void check_automatically(struct balancer *b, const struct survey *s)
{
    if (s->is_premature || start_evacuation(b, s)) return;
    if (is_rebalance_needed(s)) start_automatically(b, OPERATION_KIND_REBALANCE, -1);
}

static void on_round(struct env_timer *t)
{
    static const struct operation_row rebalance = { .kind = OPERATION_KIND_REBALANCE,
                                                    .broker = -1,
                                                    .is_automatic = true };
    struct balancer *b = CONTAINER_OF(t, struct balancer, timer);
    uint64_t now_ms = env_now_ms(b->env);
    struct survey s;
    b->timer_at_ms = 0;
    if (b->is_proposing || !metadata_group_leads(b->reconciler->opts.metadata)) return;
    b->version = store_facts(store_of(b))->version;
    bool is_check = is_automatic_check_due(b);
    if (!is_check && !query_has_running_operations(store_of(b))) {
        set_reports(b, NULL, 0);
        return;
    }
    bool is_complete = survey_open(&s, b->reconciler, is_check ? &rebalance : NULL);
    if (is_complete && is_check) check_automatically(b, &s);
    if (is_complete && !is_check) advance_operations(b, &s);
    b->rest_until_ms = now_ms + REST_MS + s.plan.partitions_n / PARTITIONS_PER_REST_MS;
    if (is_check) b->automatic_check_ms = b->rest_until_ms + AUTOMATIC_CHECK_MS;
    survey_close(&s);
    round_by(b, now_ms + ROUND_MS);
}
