/* What the owner of a replica and the other files can read or set without stepping libraft. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/commit_marks.h"
#include "common/raft/replica_private.h"

bool replica_is_leader(const struct replica *r)
{
    return r->raft_is_up && r->raft.state == RAFT_LEADER;
}

bool replica_can_step(const struct replica *r)
{
    return r->state == REPLICA_RUNNING && r->effects == EFFECTS_NONE;
}

/* Read from libraft only when it may have changed: an entry with one, a cut, a start. */
const struct configuration *replica_configuration(const struct replica *of)
{
    struct replica *r = (struct replica *)(uintptr_t)of; /* the copy is no state */
    if (!r->raft_is_up) {
        r->members = (struct configuration){ .n = 0 };
        r->members_are_old = true;
    } else if (r->members_are_old) {
        enum status s = configuration_from_raft(&r->raft.configuration, &r->members);
        ASSERT(s == STATUS_OK); /* only what configuration_decode let pass is in there */
        r->members_are_old = false;
    }
    return &r->members;
}

int32_t replica_node_of(const struct replica *r, uint64_t replica_id)
{
    const struct member *m = configuration_find(replica_configuration(r), replica_id);
    if (m != NULL) return m->node_id;
    for (size_t i = 0; i < r->spec.known_n; i++)
        if (r->spec.known[i].replica_id == replica_id) return r->spec.known[i].node_id;
    return -1;
}

const struct rlog_configuration *replica_configuration_at(const struct replica *r, uint64_t index)
{
    const struct rlog_configuration *all, *found = NULL;
    size_t n = rlog_configurations(r->log, &all);
    for (size_t i = 0; i < n && all[i].index <= index; i++) found = &all[i];
    return found;
}

struct rlog *replica_log(struct replica *r)
{
    return r->state == REPLICA_RUNNING || r->state == REPLICA_HOLDING ? r->log : NULL;
}

const struct replica_spec *replica_spec_of(const struct replica *r)
{
    return &r->spec;
}

void replica_tally(const struct replica *r, struct replica_tally *out)
{
    *out = r->tally;
}

void replica_set_options(struct replica *r, struct rlog_options options)
{
    r->spec.options = options;
    if (r->log != NULL) rlog_set_options(r->log, options);
}

void replica_set_topic(struct replica *r, const char *topic)
{
    free(r->name);
    ASSERT(asprintf(&r->name, "%" PRIu64 "/%" PRIu64 " partition=%s-%" PRId32, r->key.raft_group,
                    r->key.replica_id, topic, r->spec.id.partition) > 0);
    r->guard.name = r->name;
}

void replica_set_known(struct replica *r, const struct member *members, size_t n)
{
    ASSERT(n <= MEMBERS_MAX);
    memcpy(r->spec.known, members, n * sizeof *members);
    r->spec.known_n = n;
}

static void facts_of_members(const struct replica *r, struct replica_facts *out)
{
    const struct configuration *c = replica_configuration(r);
    out->members_n = c->n;
    memcpy(out->members, c->members, sizeof out->members);
    if (!replica_is_leader(r)) return;
    for (size_t i = 0; i < c->n; i++) {
        out->match_index[i] = guard_match(&r->guard, c->members[i].replica_id);
        out->sync[i] = replica_member_sync(r, c->members[i].replica_id);
    }
}

static const char *problem_of(const struct replica *r)
{
    if (r->problem != NULL) return r->problem;
    return mend_problem(r) != NULL ? mend_problem(r) : install_problem(r);
}

int32_t replica_leader_node(const struct replica *r)
{
    return r->leader_node;
}

uint64_t replica_offset_end(const struct replica *r)
{
    if (r->fault == REPLICA_FAULT_DIVERGED) return commit_marks_get(r).offset_end;
    return r->log != NULL ? rlog_offset_end(r->log) : 0;
}

void replica_facts(const struct replica *r, struct replica_facts *out)
{
    struct rlog_facts log = { .base_index = 0 };
    if (r->log != NULL) rlog_facts(r->log, &log);
    uint64_t waiting = r->raft_is_up ? r->raft.configuration_uncommitted_index : 0;
    *out = (struct replica_facts){
        .id = r->spec.id,
        .state = r->state,
        .role = r->role,
        .term = r->term,
        .leader = r->leader,
        .leader_node = r->leader_node,
        .serving = r->serving,
        .commit_index = r->commit_index,
        .applied_index = r->applied_index,
        .last_index = log.last_index,
        .durable_index = log.durable_index,
        .offset_end = log.offset_end,
        .configuration_index = waiting != 0 ? waiting : r->confirmed_index,
        .configuration_committed = waiting == 0,
        .closing_in_log = r->closing_index != 0,
        .problem = problem_of(r),
        .fault = r->fault,
    };
    facts_of_members(r, out);
}

bool replica_keeps_up(const struct replica *r)
{
    if (host_slow_reason(r->host) != SLOW_NONE) return false;
    if (!r->read_floor.is_reached) return false;
    uint64_t silent_at = r->raft_is_up ? replica_silent_at(r) : 0;
    return silent_at > env_now_ms(r->host->env) && !host_is_stalled(r->host) &&
           r->applied_index + REPLICA_LAG_ENTRIES >= r->leader_commit &&
           (r->applied_index >= r->leader_commit ||
            env_now_ms(r->host->env) - r->goal_ms <= r->host->lag_max_ms);
}
