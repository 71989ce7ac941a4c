#include "common/raft/catch_up.h"

#include "common/raft/replica_private.h"

bool catch_up_is_voter(const struct replica *r)
{
    const struct member *self = configuration_find(replica_configuration(r), r->key.replica_id);
    return self != NULL && self->role == MEMBER_VOTER;
}

static bool has_reached(const struct replica *r, uint64_t goal_index)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    /* A new leader's commit index covers the earlier terms only once it lies in its own term. */
    return r->applied_index >= goal_index && log.durable_index >= goal_index &&
           rlog_term(r->log, r->applied_index) == r->term &&
           r->applied_index + REPLICA_LAG_ENTRIES >= r->leader_commit;
}

const char *catch_up_poll(struct catch_up *c, const struct replica *r)
{
    if (r == NULL) return "is not running";
    if (r->state == REPLICA_FAULTY) return "is faulty";
    if (r->state == REPLICA_FULL) return "is out of disk space or file descriptors";
    if (r->state != REPLICA_RUNNING && r->state != REPLICA_HOLDING) return "is opening its log";
    if (r->log == NULL) return "is opening its log";
    if (r->serving) return NULL;
    if (r->leader == 0 || replica_is_leader(r)) return "has no leader";
    if (c->goal_index == 0) c->goal_index = r->leader_commit;
    if (c->goal_index == 0 || !has_reached(r, c->goal_index)) return "is behind its leader";
    return NULL;
}
