/* min.insync.replicas. A commit already means that a majority has the batch, so only a value above
 * the majority needs any work:
 *
 * 1. An acks=all append is rejected while the ISR is smaller than the value.
 * 2. After the commit, its response waits until that many voters have the batch.
 *
 * If the ISR becomes too small or leadership ends during step 2, the batch stays in the log and the
 * producer gets NOT_ENOUGH_REPLICAS_AFTER_APPEND. Raft reports no event when a follower acknowledges
 * a committed entry, so step 2 polls. */
#include "broker/partition/partition_impl.h"

enum { POLL_MIN_MS = 1, POLL_MAX_MS = 64 };

static void on_poll(struct env_timer *t);

/* 0 if a commit is enough. As in Kafka, the value is capped at the number of replicas. */
static size_t replicas_required(const struct partition *p, struct replica_facts *facts)
{
    if (p->spec.config.min_insync_replicas <= 2 || p->replica == NULL) return 0;
    replica_facts(p->replica, facts);
    size_t voters = 0, wanted = (size_t)p->spec.config.min_insync_replicas;
    for (size_t i = 0; i < facts->members_n; i++) voters += facts->members[i].role == MEMBER_VOTER;
    size_t required = wanted < voters ? wanted : voters;
    return required > voters / 2 + 1 ? required : 0;
}

bool insync_is_too_small(const struct partition *p)
{
    struct replica_facts facts;
    size_t required = replicas_required(p, &facts);
    return required > 0 && replica_in_sync_count(p->replica) < required;
}

static bool is_replicated(const struct partition *p, const struct partition_append *a)
{
    struct replica_facts facts;
    size_t required = replicas_required(p, &facts), holders = 0;
    if (required == 0) return true;
    uint64_t offset_end = a->base_offset + (uint64_t)a->view.count;
    /* A forwarder's repeat can be longer than the batch that it overlaps. */
    if (offset_end > p->high_watermark) offset_end = p->high_watermark;
    for (size_t i = 0; i < facts.members_n; i++)
        holders += facts.members[i].role == MEMBER_VOTER &&
                   partition_is_held_at(p, facts.members[i].replica_id, offset_end);
    return holders >= required;
}

bool insync_hold(struct partition_append *a)
{
    struct partition *p = a->partition;
    if (!a->is_acks_all || is_replicated(p, a)) return false;
    list_remove(&a->node);
    list_push_back(&p->replicating, &a->node);
    if (env_timer_is_running(&p->insync_timer) && p->insync_poll_ms == POLL_MIN_MS) return true;
    p->insync_poll_ms = POLL_MIN_MS;
    env_timer_start(p->shard->env, &p->insync_timer, p->insync_poll_ms, on_poll);
    return true;
}

static void on_poll(struct env_timer *t)
{
    struct partition *p = CONTAINER_OF(t, struct partition, insync_timer);
    while (!list_is_empty(&p->replicating)) {
        struct partition_append *a = LIST_ENTRY(p->replicating.next, struct partition_append, node);
        if (!is_replicated(p, a)) break;
        append_answer_later(a, STATUS_OK);
    }
    if (list_is_empty(&p->replicating)) return;
    if (insync_is_too_small(p)) {
        insync_fail_all(p, STATUS_UNAVAILABLE);
        return;
    }
    if (p->insync_poll_ms < POLL_MAX_MS) p->insync_poll_ms *= 2;
    env_timer_start(p->shard->env, &p->insync_timer, p->insync_poll_ms, on_poll);
}

void insync_fail_all(struct partition *p, enum status why)
{
    env_timer_stop(p->shard->env, &p->insync_timer);
    while (!list_is_empty(&p->replicating))
        append_answer_later(LIST_ENTRY(p->replicating.next, struct partition_append, node), why);
}
