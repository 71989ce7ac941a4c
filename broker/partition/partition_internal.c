/* Internal entries that a partition leader appends for itself.
 *
 * ENTRY_LEVEL precedes the first entry that needs feature level 2. A broker of level 1 starts its
 * replicas before it registers, so it cannot know the cluster's level, and it would serve aborted
 * records as committed. It refuses a log with this entry instead. */
#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"

static void on_proposal_ended(struct proposal *proposal, enum status result)
{
    CONTAINER_OF(proposal, struct internal_proposal, proposal)->is_running = false;
}

enum status internal_propose(struct partition *p, struct internal_proposal *ip,
                             enum entry_type type, struct buf *take_batch)
{
    ASSERT(!ip->is_running);
    enum status s = STATUS_NOT_LEADER;
    ip->proposal = (struct proposal){
        .type = type,
        .piece = { .buf = take_batch, .slice = buf_slice(take_batch) },
        .cb = on_proposal_ended,
    };
    if (p->is_serving && !p->is_ended && p->replica != NULL)
        s = replica_propose(p->replica, &ip->proposal);
    ip->is_running = s == STATUS_OK;
    buf_unref(take_batch);
    return s;
}

int32_t shard_feature_level(const struct partition_shard *shard)
{
    if (shard->feature_level == NULL) return FEATURE_LEVEL_PREVIOUS;
    return shard->feature_level(shard->feature_level_arg);
}

enum status internal_require_level_2(struct partition *p)
{
    if (p->level >= FEATURE_LEVEL_2 || p->level_entry.is_running) return STATUS_OK;
    struct buf *batch =
        internal_batch_level(p->shard->account, FEATURE_LEVEL_2, env_wall_ms(p->shard->env));
    return internal_propose(p, &p->level_entry, ENTRY_LEVEL, batch);
}
