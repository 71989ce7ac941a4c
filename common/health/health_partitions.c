/* The problems of partitions and their replicas. The planner's verdict is the evidence: a partition
 * is settled only if its leader has reported that every replica has caught up. */
#include <inttypes.h>

#include "common/health/health.h"
#include "proto/forward_wait.h"
#include "proto/replica_problem.h"

#define SLICE_ARGS(s) (int)(s).n, (s).n > 0 ? (const char *)(s).at : ""

struct examined {
    struct problems *ps;
    const struct cluster_status_response *status;
    const struct cluster_status_partition *p;
    const char *name; /* NULL until a problem needs it */
};

static const char *name_of(struct examined *x)
{
    if (x->name == NULL)
        x->name = problems_text(x->ps, "%.*s-%d", SLICE_ARGS(x->p->topic), x->p->partition);
    return x->name;
}

static const struct cluster_status_replica *
replica_in_state(const struct cluster_status_partition *p, const char *state)
{
    for (uint32_t i = 0; i < p->replicas.n; i++)
        if (slice_equal_text(p->replicas.at[i].state, state)) return &p->replicas.at[i];
    return NULL;
}

static bool is_diverged(struct examined *x, const struct cluster_status_replica *r)
{
    return replica_fault_of(r->fault, problems_copy(x->ps, r->problem)) == REPLICA_FAULT_DIVERGED;
}

/* Restored copies have two histories. Either side can be the one that has stopped, so the longest
 * log decides. */
static bool advise_diverged(struct examined *x)
{
    const struct cluster_status_replica *best = NULL;
    bool has_leader = x->p->leader_broker_id >= 0, has_diverged = false, is_complete = true;
    for (uint32_t i = 0; i < x->p->replicas.n; i++) {
        const struct cluster_status_replica *r = &x->p->replicas.at[i];
        has_diverged |= is_diverged(x, r);
        if (!is_diverged(x, r) && !slice_equal_text(r->state, "running")) {
            is_complete &=
                !r->is_wanted || health_is_outdated(x->status, NODE_ROLE_BROKER, r->broker_id);
            continue;
        }
        if (best == NULL || r->offset_end > best->offset_end ||
            (r->offset_end == best->offset_end && is_diverged(x, r) != has_leader))
            best = r;
    }
    if (!has_diverged || best == NULL || (has_leader && !is_diverged(x, best))) return false;
    const char *broker = problems_text(x->ps, "%d", best->broker_id);
    remedy_run(x->ps,
               &(struct remedy_command){
                   is_complete
                       ? "keep the committed records that the other replicas lack"
                       : "only if the missing replicas are permanently lost, keep the longest log",
                   "partition recover", .operands = { name_of(x) },
                   .options = { "--from", broker, "--force" }, .is_lossy = true });
    return true;
}

/* Such a replica is not lost, so a last resort would give up its records for nothing. */
static bool advise_outdated(struct examined *x)
{
    for (uint32_t i = 0; i < x->p->replicas.n; i++) {
        int32_t broker = x->p->replicas.at[i].broker_id;
        if (!health_is_outdated(x->status, NODE_ROLE_BROKER, broker)) continue;
        remedy_act(x->ps, REMEDY_REPAIR, REMEDY_BROKER(broker),
                   "follow the remedy for the outdated data directory of broker %d", broker);
        return true;
    }
    return false;
}

static void advise_return(struct examined *x)
{
    const struct cluster_status_replica *away = replica_in_state(x->p, "away");
    if (away != NULL)
        remedy_act(x->ps, REMEDY_START, REMEDY_BROKER(away->broker_id),
                   "start broker %d, or repair the connection to it", away->broker_id);
    else
        remedy_act(x->ps, REMEDY_REPAIR, REMEDY_BROKER(-1),
                   "fix the problems of its brokers and replicas, or the network between them");
}

static bool is_only_log_short(struct examined *x)
{
    return x->p->replicas.n == 1 &&
           replica_fault_of(x->p->replicas.at[0].fault,
                            problems_copy(x->ps, x->p->replicas.at[0].problem)) ==
               REPLICA_FAULT_SHORT_LOG;
}

static void advise_short_log(struct examined *x)
{
    const char *broker = problems_text(x->ps, "%d", x->p->replicas.at[0].broker_id);
    remedy_run(x->ps, &(struct remedy_command){ "continue from what is left", "partition recover",
                                                .operands = { name_of(x) },
                                                .options = { "--from", broker, "--force" },
                                                .is_lossy = true });
}

static void advise_last_resort(struct examined *x)
{
    struct problems *ps = x->ps;
    const struct cluster_status_last_resort *r = x->p->last_resort;
    if (r == NULL || x->status->later_metadata_broker >= 0) return;
    if (r->recover_from < 0 && !x->p->is_deleting && is_only_log_short(x)) advise_short_log(x);
    const char *topic = problems_copy(ps, x->p->topic);
    if (r->recover_from >= 0)
        remedy_run(
            ps, &(struct remedy_command){
                    "only if the other replicas are permanently lost, continue from the survivor",
                    "partition recover", .operands = { name_of(x) },
                    .options = { "--from", problems_text(ps, "%d", r->recover_from), "--force" },
                    .is_lossy = true });
    if (r->may_restore)
        remedy_run(ps, &(struct remedy_command){
                           "if the topic is tiered, continue from its uploaded records",
                           "topic restore", .operands = { topic },
                           .options = { "--partition", problems_text(ps, "%d", x->p->partition),
                                        "--force" },
                           .is_lossy = true });
    if (r->may_delete)
        remedy_run(ps, &(struct remedy_command){
                           "only if its replicas are permanently lost, give up the whole topic",
                           "topic delete", .operands = { topic }, .options = { "--force" },
                           .is_lossy = true });
}

static void check_verdict(struct examined *x)
{
    const struct cluster_status_partition *p = x->p;
    if (p->verdict == CLUSTER_STATUS_VERDICT_SETTLED) return;
    struct slice why = p->blocked_by.n > 0    ? p->blocked_by
                       : p->next_action.n > 0 ? p->next_action
                                              : p->actual;
    if (p->verdict == CLUSTER_STATUS_VERDICT_WORKING) {
        if (problems_add(x->ps, PROBLEM_PARTITION_CHANGING, name_of(x), "%s: %s%.*s", name_of(x),
                         p->next_action.n > 0 ? "next: " : "", SLICE_ARGS(why)))
            remedy_wait(x->ps);
        return;
    }
    /* The planner's sentence would repeat the remedies, without marking the lossy ones. */
    if (p->last_resort != NULL) why = p->actual;
    enum problem_code code =
        p->leader_broker_id < 0 ? PROBLEM_PARTITION_UNAVAILABLE : PROBLEM_PARTITION_DEGRADED;
    if (!problems_add(x->ps, code, name_of(x), "%s: %s%.*s", name_of(x),
                      p->last_resort != NULL ? "no quorum, " : "", SLICE_ARGS(why)))
        return;
    bool has_diverged = advise_diverged(x);
    if (advise_outdated(x)) return;
    advise_return(x);
    if (!has_diverged) advise_last_resort(x);
}

static void add_damaged(struct examined *x, const struct cluster_status_replica *r)
{
    if (!problems_add(x->ps, PROBLEM_REPLICA_DAMAGED, name_of(x),
                      "%s: the replica on broker %d is %.*s%s%.*s", name_of(x), r->broker_id,
                      SLICE_ARGS(r->state), r->problem.n > 0 ? ": " : "", SLICE_ARGS(r->problem)))
        return;
    bool has_diverged = is_diverged(x, r);
    if (has_diverged) advise_diverged(x);
    if (has_diverged)
        remedy_act(
            x->ps, REMEDY_REPAIR, REMEDY_BROKER(r->broker_id),
            "it may have acknowledged records that the leader lacks, so first save its directory on broker %d",
            r->broker_id);
    if (is_only_log_short(x))
        advise_short_log(x);
    else if (x->p->replicas.n == 1)
        remedy_act(x->ps, REMEDY_REPAIR, REMEDY_BROKER(r->broker_id),
                   "it is the only replica, so copy what is still readable to a new topic");
    else if (r->is_replaceable)
        remedy_run(x->ps, &(struct remedy_command){
                              "copy it again from the other replicas", "partition replace",
                              .operands = { name_of(x), problems_text(x->ps, "%d", r->broker_id) },
                              .is_lossy = has_diverged });
    else
        remedy_act(
            x->ps, REMEDY_REPAIR, REMEDY_BROKER(-1),
            "keep it until a majority of the other replicas is healthy; see flotilla topic describe");
}

static void check_replica(struct examined *x, const struct cluster_status_replica *r)
{
    bool is_full = slice_equal_text(r->state, "without room");
    if (!r->is_wanted) return;
    if (r->is_replaceable || slice_equal_text(r->state, "faulty") ||
        slice_equal_text(r->state, "damaged")) {
        add_damaged(x, r);
    } else if (is_full || slice_equal_text(r->state, "inaccessible")) {
        struct slice why = r->problem.n > 0 ? r->problem : slice_of_text("the disk is full");
        if (problems_add(x->ps, PROBLEM_REPLICA_OFFLINE, name_of(x),
                         "%s: the replica on broker %d is offline: %.*s", name_of(x), r->broker_id,
                         SLICE_ARGS(why)))
            remedy_act(x->ps, is_full ? REMEDY_FREE_SPACE : REMEDY_REPAIR,
                       REMEDY_BROKER(r->broker_id),
                       "fix that cause on broker %d, which then restarts the replica",
                       r->broker_id);
    }
}

static void check_placement(struct examined *x)
{
    static const struct remedy_command rebalance = { .description = "spread the replicas",
                                                     .name = "cluster rebalance" };
    if (x->p->shares_machine &&
        problems_add(x->ps, PROBLEM_PARTITION_SHARES_MACHINE, name_of(x),
                     "%s has several replicas on one machine and none on another", name_of(x)))
        remedy_run(x->ps, &rebalance);
    if (x->p->quorum_domain.n > 0 &&
        problems_add(x->ps, PROBLEM_PARTITION_QUORUM_EXPOSED, name_of(x),
                     "%s would not survive the loss of one %.*s", name_of(x),
                     SLICE_ARGS(x->p->quorum_domain)))
        remedy_run(x->ps, &rebalance);
}

static void check_forwarding(struct examined *x)
{
    const struct cluster_status_partition *p = x->p;
    if (p->forward_wait != FORWARD_WAIT_NONE &&
        problems_add(x->ps, PROBLEM_FORWARDING_STALLED, name_of(x),
                     "%s: records wait to be forwarded, because %s", name_of(x),
                     forward_wait_text(p->forward_wait)))
        remedy_act(x->ps, REMEDY_REPAIR, REMEDY_NO_NODE, "%s, which the log of broker %d names",
                   p->forward_wait == FORWARD_WAIT_SOURCE_UNREADABLE
                       ? "examine the record or the disk"
                       : "repair the target",
                   p->leader_broker_id);
}

static void check_transactions(struct examined *x)
{
    struct problems *ps = x->ps;
    const struct cluster_status_partition *p = x->p;
    if (p->overdue_transaction_minutes == 0 ||
        !problems_add(ps, PROBLEM_TRANSACTION_OVERDUE, name_of(x),
                      "%s: a transaction has been open for %" PRIu32 " min, longer than "
                      "transaction.max.timeout.ms, and blocks read_committed consumers",
                      name_of(x), p->overdue_transaction_minutes))
        return;
    const char *topic = problems_text(ps, "--topic=%.*s", SLICE_ARGS(p->topic));
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "have its producer end it; see flotilla transaction list %s", topic);
    if (p->overdue_producer_id >= 0)
        remedy_run(ps, &(struct remedy_command){
                           "abort it here, although other partitions may have committed it",
                           "transaction abort",
                           .options = { topic, "--partition", problems_text(ps, "%d", p->partition),
                                        "--producer-id",
                                        problems_text(ps, "%" PRId64, p->overdue_producer_id) },
                           .is_lossy = true });
}

/* A deletion is an everyday event, unless it has lost the majority that it needs. */
static void check_deletion(struct examined *x)
{
    if (x->p->last_resort != NULL) check_verdict(x);
    if (x->p->partition != 0) return;
    const char *topic = problems_copy(x->ps, x->p->topic);
    if (problems_add(x->ps, PROBLEM_TOPIC_DELETING, topic, "topic %s is being deleted", topic))
        remedy_wait(x->ps);
}

static uint32_t replication_of(const struct cluster_status_partition *p)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < p->replicas.n; i++) n += p->replicas.at[i].is_wanted;
    return n;
}

static uint32_t registered_brokers(const struct cluster_status_response *s)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->brokers.n; i++)
        n += !slice_equal_text(s->brokers.at[i].state, "removed");
    return n;
}

/* With Kafka, two replicas tolerate a failure, so their owner expects that here too. `listed` is the
 * topic that was listed last. */
static void check_replication(struct examined *x, struct slice *listed)
{
    if (x->p->verdict != CLUSTER_STATUS_VERDICT_SETTLED || replication_of(x->p) != 2 ||
        slice_equal(x->p->topic, *listed))
        return;
    *listed = x->p->topic;
    const char *topic = problems_copy(x->ps, x->p->topic);
    if (!problems_add(x->ps, PROBLEM_TOPIC_TWO_REPLICAS, topic,
                      "topic %s has two replicas, so it is unavailable while either broker is down",
                      topic))
        return;
    if (registered_brokers(x->status) == 2)
        remedy_act(x->ps, REMEDY_RECONFIGURE, REMEDY_NO_NODE,
                   "add a third broker, and then a third replica");
    else
        remedy_run(x->ps, &(struct remedy_command){ "add a third replica", "topic replication",
                                                    .operands = { topic, "3" } });
}

bool health_may_stop_node(const struct cluster_status_response *s)
{
    bool has_peers = registered_brokers(s) > 1;
    for (uint32_t i = 0; has_peers && i < s->partitions.n; i++)
        if (!s->partitions.at[i].is_deleting && replication_of(&s->partitions.at[i]) == 1)
            return false;
    return !problems_forbid_stop(&s->problems);
}

/* The status and the alerts show only the first problems of a code. Those should name many topics,
 * and the applications' topics before the internal ones. */
enum pass { PASS_FIRST_OF_TOPIC, PASS_REST, PASS_INTERNAL, PASSES };

static void check_pass(struct problems *ps, const struct cluster_status_response *s, enum pass pass)
{
    struct slice listed_topic = SLICE_NULL, degraded_topic = SLICE_NULL,
                 leaderless_topic = SLICE_NULL;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        struct examined x = { .ps = ps, .status = s, .p = &s->partitions.at[i] };
        enum pass own = slice_has_prefix(x.p->topic, "__") ? PASS_INTERNAL : PASS_REST;
        struct slice *last = x.p->leader_broker_id < 0 ? &leaderless_topic : &degraded_topic;
        if (own == PASS_REST && x.p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED &&
            !slice_equal(x.p->topic, *last)) {
            own = PASS_FIRST_OF_TOPIC;
            *last = x.p->topic;
        }
        if (own != pass) continue;
        if (x.p->is_deleting) {
            check_deletion(&x);
            continue;
        }
        for (uint32_t j = 0; j < x.p->replicas.n; j++) check_replica(&x, &x.p->replicas.at[j]);
        check_verdict(&x);
        check_replication(&x, &listed_topic);
        check_placement(&x);
        check_forwarding(&x);
        check_transactions(&x);
    }
}

void health_of_partitions(struct problems *ps, const struct cluster_status_response *s)
{
    for (enum pass pass = 0; pass < PASSES; pass++) check_pass(ps, s, pass);
}
