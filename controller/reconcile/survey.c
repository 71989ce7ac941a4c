#include "controller/reconcile/survey.h"

#include "controller/plan/seen.h"
#include "controller/reconcile/reconciler_private.h"

/* Differences in disk use that are not worth a move. auto_rebalance tolerates more, or it would
 * chase every segment that retention deletes. */
#define DISK_TOLERANCE_BYTES MIB(4)
#define DISK_TOLERANCE_AUTOMATIC_BYTES MIB(1024)
/* The same for traffic, in bytes per second. */
#define TRAFFIC_TOLERANCE_BYTES KIB(4)
#define TRAFFIC_TOLERANCE_AUTOMATIC_BYTES MIB(1)
/* Moves leave this much of a disk free, or a twentieth of a smaller one. */
#define DISK_RESERVE_BYTES MIB(1024)

static uint64_t size_of(const struct sessions *sessions, const struct wanted_partition *p)
{
    uint64_t size = 0;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        struct replica_report report;
        if (sessions_report(sessions, r->broker, p->raft_group, r->replica_id, &report) &&
            report.size_bytes > size)
            size = report.size_bytes;
    }
    return size;
}

/* The same as size_of, and several times faster for all partitions in order. */
static uint64_t seen_size_of(const struct seen *seen, const struct wanted_partition *p)
{
    uint64_t size = 0;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        const struct seen_replica *x =
            seen_replica_find(seen_broker_find(seen, r->broker), p->raft_group, r->replica_id);
        if (x != NULL && x->size_bytes > size) size = x->size_bytes;
    }
    return size;
}

static bool is_joining(const struct wanted_replica *r)
{
    return r->fate == FATE_STAYS && !r->voter;
}

static uint64_t bytes_left_of(const struct sessions *sessions, const struct wanted_partition *p,
                              const struct wanted_replica *r)
{
    struct replica_report report = { .size_bytes = 0 };
    uint64_t size = size_of(sessions, p);
    sessions_report(sessions, r->broker, p->raft_group, r->replica_id, &report);
    uint64_t copied = report.size_bytes + report.transferred_bytes;
    return size > copied ? size - copied : 0;
}

uint64_t survey_bytes_left(const struct sessions *sessions, const struct wanted_partition *p)
{
    uint64_t left = 0;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (is_joining(r)) left += bytes_left_of(sessions, p, r);
    return left;
}

int survey_broker_index(const struct survey *s, int32_t node_id)
{
    const struct wanted_broker *b = wanted_broker_find(s->wanted, node_id);
    return b != NULL ? (int)(b - s->wanted->brokers) : -1;
}

/* ---- brokers ---- */

static uint64_t room_of(const struct session_facts *f)
{
    if (f->disk_total_bytes == 0) return UINT64_MAX;
    uint64_t reserve = f->disk_total_bytes / 20;
    if (reserve > DISK_RESERVE_BYTES) reserve = DISK_RESERVE_BYTES;
    return f->disk_free_bytes > reserve ? f->disk_free_bytes - reserve : 0;
}

static const struct operation_row *draining_of(const struct survey *s, size_t broker)
{
    int32_t node_id = s->wanted->brokers[broker].place.node_id;
    const struct operation_row *row =
        operation_rows_find(&s->operations, OPERATION_KIND_DECOMMISSION, node_id);
    if (row != NULL || !s->brokers[broker].is_overdue) return row;
    return operation_rows_find(&s->operations, OPERATION_KIND_EVACUATION, node_id);
}

/* An evacuation that an earlier leader started goes on without waiting for the time again. */
static bool is_overdue(const struct survey *s, const struct wanted_broker *w, uint64_t heard_ms)
{
    const struct reconciler *r = s->reconciler;
    uint64_t since_ms = heard_ms > r->leading_since_ms ? heard_ms : r->leading_since_ms;
    if (!r->opts.auto_rebalance || r->opts.evacuate_after_ms == 0 || w->is_in_maintenance)
        return false;
    return reconciler_now_ms(r) - since_ms >= r->opts.evacuate_after_ms ||
           operation_rows_find(&s->operations, OPERATION_KIND_EVACUATION, w->place.node_id) != NULL;
}

static void survey_broker(struct survey *s, size_t i)
{
    const struct reconciler *r = s->reconciler;
    const struct wanted_broker *w = &s->wanted->brokers[i];
    struct survey_broker *b = &s->brokers[i];
    struct session_facts f = { .heard_ms = 0 };
    sessions_find(r->opts.sessions, w->place.node_id, &f);
    b->is_online = f.is_alive && !f.is_shutting_down;
    b->is_overdue = !b->is_online && is_overdue(s, w, f.heard_ms);
    if (f.heard_ms == 0 && reconciler_now_ms(r) - r->leading_since_ms < r->opts.session_timeout_ms)
        s->is_premature = true;
    bool is_open = b->is_online && !w->held && !w->is_in_maintenance;
    enum balance_role role = is_open ? BALANCE_OPEN : BALANCE_FROZEN;
    if (draining_of(s, i) != NULL) role = BALANCE_DRAINED;
    if (role == BALANCE_FROZEN && !(b->is_overdue && w->place.replicas == 0)) s->absent = w;
    s->plan.brokers[i] = (struct balance_broker){ .node_id = w->place.node_id,
                                                  .rack = w->place.rack,
                                                  .machine = w->place.machine,
                                                  .role = role,
                                                  .is_offline = !b->is_online || w->held,
                                                  .capacity_bytes = f.disk_total_bytes,
                                                  .room_bytes = room_of(&f) };
}

/* ---- partitions ---- */

static void count_on_brokers(struct survey *s, const struct wanted_partition *p)
{
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        int i = survey_broker_index(s, r->broker);
        if (i < 0) continue;
        s->brokers[i].rows++;
        if (!is_joining(r) || p->deleting) continue;
        uint64_t *room = &s->plan.brokers[i].room_bytes;
        uint64_t left = bytes_left_of(s->reconciler->opts.sessions, p, r);
        *room -= left < *room ? left : *room;
        s->brokers[i].incoming++;
    }
}

static void add_partition(struct survey *s, const struct wanted_partition *p, uint32_t topic,
                          const struct operation_row *replication)
{
    const struct seen_group *group = reconcile_leader(p, &s->seen);
    struct survey_partition *x = &s->partitions[s->plan.partitions_n];
    struct balance_partition *b = &s->plan.partitions[s->plan.partitions_n++];
    x->wanted = p;
    x->leader = p->founded && group != NULL && group->leader.serving ? &group->leader : NULL;
    x->operation = replication;
    b->topic = topic;
    b->size_bytes = seen_size_of(&s->seen, p);
    b->replication = replication != NULL ? (uint8_t)replication->replication : 0;
    b->from = wanted_assignment(p);
    if (s->knows_traffic)
        traffic_history_rates(sessions_traffic(s->reconciler->opts.sessions),
                              reconciler_now_ms(s->reconciler), p->raft_group, b->traffic);
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (r->fate != FATE_STAYS || !r->voter) x->is_changing = true;
}

static void add_partitions(struct survey *s)
{
    const struct wanted *w = s->wanted;
    uint32_t topic = 0;
    for (size_t i = 0, n = 0; i < w->partitions_n; i += n, topic++) {
        const struct operation_row *replication =
            operation_rows_find_topic(&s->operations, w->partitions[i].topic_id);
        n = wanted_same_topic(w, i);
        for (const struct wanted_partition *p = &w->partitions[i]; p < w->partitions + i + n; p++) {
            count_on_brokers(s, p);
            if (!p->deleting) add_partition(s, p, topic, replication);
        }
    }
}

/* ---- the plan ---- */

/* Logs grow and traffic changes while replicas move. The bound on moves makes sure that a rebalance
 * ends anyway. */
static void set_tolerances(struct balance *plan, const struct operation_row *rebalance)
{
    if (rebalance->moves_started > LIMIT_REPLICATION * plan->partitions_n) return;
    plan->disk_tolerance_bytes =
        rebalance->is_automatic ? DISK_TOLERANCE_AUTOMATIC_BYTES : DISK_TOLERANCE_BYTES;
    plan->traffic_tolerance =
        rebalance->is_automatic ? TRAFFIC_TOLERANCE_AUTOMATIC_BYTES : TRAFFIC_TOLERANCE_BYTES;
}

static void plan(struct survey *s)
{
    const struct operation_row *rebalance =
        operation_rows_find(&s->operations, OPERATION_KIND_REBALANCE, -1);
    s->plan.evens_out = rebalance != NULL && s->absent == NULL;
    if (s->plan.evens_out) set_tolerances(&s->plan, rebalance);
    balance_plan(&s->plan);
    for (size_t i = 0; i < s->plan.partitions_n; i++) {
        const struct balance_partition *p = &s->plan.partitions[i];
        const struct operation_row **operation = &s->partitions[i].operation;
        switch (p->reason) {
        case BALANCE_UNCHANGED: *operation = NULL; break;
        case BALANCE_REPLICATION: break; /* add_partition has set it */
        case BALANCE_DRAIN:
            *operation = draining_of(s, (size_t)survey_broker_index(s, p->drained_broker));
            break;
        case BALANCE_EVENNESS:
        case BALANCE_TRAFFIC: *operation = rebalance; break;
        }
    }
}

/* It goes first, so that it takes the place of a running operation on the same subject. */
static bool add_proposed(struct survey *s, const struct operation_row *proposed)
{
    struct operation_row *all = arena_array(&s->arena, s->operations.n + 1, sizeof *all);
    if (all == NULL) return false;
    all[0] = *proposed;
    for (size_t i = 0; i < s->operations.n; i++) all[i + 1] = s->operations.at[i];
    s->operations = (struct operation_rows){ .at = all, .n = s->operations.n + 1 };
    return true;
}

bool survey_open(struct survey *s, struct reconciler *r, const struct operation_row *proposed)
{
    struct store *store = metadata_group_store(r->opts.metadata);
    struct arena *a = &s->arena;
    *s = (struct survey){ .reconciler = r, .wanted = reconciler_wanted(r) };
    arena_init(a, RECONCILER_ARENA_BYTES);
    sessions_seen(r->opts.sessions, &s->seen);
    s->knows_traffic =
        traffic_history_is_known(sessions_traffic(r->opts.sessions), reconciler_now_ms(r));
    s->plan.brokers_n = s->wanted->brokers_n;
    s->plan.brokers = arena_array(a, s->wanted->brokers_n, sizeof *s->plan.brokers);
    s->brokers = arena_array(a, s->wanted->brokers_n, sizeof *s->brokers);
    s->plan.partitions = arena_array(a, s->wanted->partitions_n, sizeof *s->plan.partitions);
    s->partitions = arena_array(a, s->wanted->partitions_n, sizeof *s->partitions);
    /* The reconciler has no brokers to show if it could not read the metadata. */
    if (s->wanted->brokers == NULL || s->plan.brokers == NULL || s->brokers == NULL ||
        s->plan.partitions == NULL || s->partitions == NULL ||
        query_operations(store, a, &s->operations) != STATUS_OK ||
        query_reassignments(store, a, &s->reassignments) != STATUS_OK ||
        (proposed != NULL && !add_proposed(s, proposed)))
        return false;
    for (size_t i = 0; i < s->wanted->brokers_n; i++) survey_broker(s, i);
    add_partitions(s);
    plan(s);
    return true;
}

void survey_close(struct survey *s)
{
    arena_close(&s->arena);
}
