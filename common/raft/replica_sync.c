/* The leader's in-sync replica set (ISR), defined by time as in Kafka.
 *
 * 1. With each response, the leader computes when the follower last had every committed entry.
 *    Under load a follower rarely has the current commit index, so the leader also sets it a goal:
 *    a follower that reaches the commit index of time t was caught up at time t.
 * 2. A follower joins the ISR when that time is at most one election timeout ago, plus any grace
 *    for slow processes (lag.h).
 * 3. It leaves when that time is older than replica.lag.time.max.ms, when it stops responding, or
 *    when its connection closes. A restarted follower therefore always has to catch up first.
 * 4. It also leaves when it turns out to lack entries that it has acknowledged.
 *
 * The ISR does not affect commits or elections, which need a majority of the voters.
 *
 * A silent follower leaves after four election timeouts. A new leader counts connected followers
 * as in sync for one election timeout, unless they reject an append. */
#include <inttypes.h>

#include "common/base/assert.h"
#include "common/raft/replica_private.h"

/* Both are multiples of the election timeout, which operators raise on slow networks. */
enum { CAUGHT_UP_TIMEOUTS = 4, UNRESPONSIVE_TIMEOUTS = 12 };

bool member_sync_is_in_isr(enum member_sync sync)
{
    return sync == SYNC_CAUGHT_UP || sync == SYNC_LAGGING || sync == SYNC_PRESUMED;
}

static struct follower *follower_find(const struct replica *r, uint64_t replica_id)
{
    for (size_t i = 0; r->leadership != NULL && i < MEMBERS_MAX; i++)
        if (r->leadership->followers[i].replica_id == replica_id)
            return &r->leadership->followers[i];
    return NULL;
}

enum member_sync replica_member_sync(const struct replica *r, uint64_t replica_id)
{
    const struct follower *f = follower_find(r, replica_id);
    if (f != NULL) return f->sync;
    return replica_id == r->key.replica_id ? SYNC_CAUGHT_UP : SYNC_CATCHING_UP;
}

bool sync_is_close(const struct replica *r, uint64_t replica_id)
{
    const struct follower *f = follower_find(r, replica_id);
    if (f == NULL || f->sync != SYNC_CAUGHT_UP) return false;
    return guard_match(&r->guard, replica_id) >= r->commit_index ||
           env_now_ms(r->host->env) - f->caught_up_ms <= r->host->options.tick_ms;
}

size_t replica_in_sync_count(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    size_t n = 0;
    if (!replica_is_leader(r)) return 0;
    for (const struct member *m = c->members; m < c->members + c->n; m++)
        n +=
            m->role == MEMBER_VOTER && member_sync_is_in_isr(replica_member_sync(r, m->replica_id));
    return n;
}

/* A new member takes the slot of a replica that is no longer in the configuration. */
static struct follower *follower_of(struct replica *r, uint64_t replica_id)
{
    ASSERT(r->leadership != NULL);
    struct follower *end = r->leadership->followers + MEMBERS_MAX;
    struct follower *f = follower_find(r, replica_id);
    if (f != NULL) return f;
    for (f = r->leadership->followers; f < end; f++)
        if (configuration_find(replica_configuration(r), f->replica_id) == NULL) break;
    ASSERT(f < end);
    *f = (struct follower){ .replica_id = replica_id,
                            .sync = SYNC_CATCHING_UP,
                            .heard_ms = env_now_ms(r->host->env) };
    return f;
}

static void set_sync(struct replica *r, struct follower *f, enum member_sync sync)
{
    if (f->sync == sync) return;
    /* To rejoin, it must reach a goal that is set after it left, however short its absence was. */
    if (member_sync_is_in_isr(f->sync) && !member_sync_is_in_isr(sync)) f->goal_index = 0;
    f->sync = sync;
    r->sync_is_untold = true;
}

void sync_begin(struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    for (const struct member *m = c->members; m < c->members + c->n; m++)
        if (m->replica_id != r->key.replica_id && peers_get(r->host, m->node_id)->is_up)
            follower_of(r, m->replica_id)->sync = SYNC_PRESUMED;
}

/* Returns whether the follower reached a goal, which sets caught_up_ms. */
static bool note_progress(const struct replica *r, struct follower *f, uint64_t now_ms)
{
    uint64_t match = guard_match(&r->guard, f->replica_id);
    uint64_t goal = r->commit_index > r->own_first ? r->commit_index : r->own_first;
    if (match < f->goal_index) return false;
    bool has_reached = match >= goal || f->goal_index != 0;
    if (has_reached) f->caught_up_ms = match >= goal ? now_ms : f->goal_ms;
    f->goal_index = goal;
    f->goal_ms = now_ms;
    return has_reached;
}

void sync_on_response(struct replica *r, const struct raft_message *response)
{
    const struct member *m = configuration_find(replica_configuration(r), response->server_id);
    if (m == NULL || m->replica_id == r->key.replica_id) return;
    struct follower *f = follower_of(r, m->replica_id);
    bool is_rejection = response->append_entries_result.rejected != 0;
    f->heard_ms = env_now_ms(r->host->env);
    bool has_reached = !is_rejection && note_progress(r, f, f->heard_ms);
    if (f->sync == SYNC_CAUGHT_UP || f->sync == SYNC_LAGGING) return;
    const struct peer *p = peers_get(r->host, m->node_id);
    uint64_t lag_ms = f->heard_ms - f->caught_up_ms;
    uint64_t join_ms = r->host->options.election_timeout_ms + lag_group_grace_ms(r->host, p);
    if (has_reached && p->is_up && lag_ms <= join_ms && lag_ms <= r->host->lag_max_ms) {
        f->link_generation = p->generation;
        set_sync(r, f, SYNC_CAUGHT_UP);
    } else if (is_rejection || f->sync == SYNC_UNRESPONSIVE) {
        set_sync(r, f, SYNC_CATCHING_UP);
    }
}

void sync_on_lost_entries(struct replica *r, const struct raft_message *response)
{
    struct follower *f = follower_of(r, response->server_id);
    TRACE_WARN(r->host->env->trace,
               "follower lost acknowledged entries, sending them again replica=%s node=%d "
               "last_index=%llu acknowledged_index=%" PRIu64,
               r->name, replica_node_of(r, f->replica_id),
               response->append_entries_result.last_log_index,
               guard_match(&r->guard, f->replica_id));
    set_sync(r, f, SYNC_CATCHING_UP);
    f->goal_index = 0;
}

void sync_on_pulse(struct replica *r, uint64_t replica_id, uint64_t at_ms)
{
    struct follower *f = follower_find(r, replica_id);
    if (f != NULL && f->heard_ms < at_ms) f->heard_ms = f->caught_up_ms = f->goal_ms = at_ms;
}

static enum member_sync sync_now(const struct replica *r, const struct follower *f,
                                 const struct peer *p)
{
    uint64_t now_ms = env_now_ms(r->host->env), timeout_ms = r->host->options.election_timeout_ms;
    uint64_t silent_ms = now_ms - f->heard_ms, lag_ms = now_ms - f->caught_up_ms;
    uint64_t grace_ms = lag_group_grace_ms(r->host, p);
    uint64_t caught_up_ms = CAUGHT_UP_TIMEOUTS * timeout_ms + grace_ms;
    if (silent_ms > UNRESPONSIVE_TIMEOUTS * timeout_ms + grace_ms) return SYNC_UNRESPONSIVE;
    if (!p->is_up || !member_sync_is_in_isr(f->sync)) return SYNC_CATCHING_UP;
    if (f->sync == SYNC_PRESUMED)
        return now_ms - r->leads_since_ms < timeout_ms + grace_ms ? SYNC_PRESUMED
                                                                  : SYNC_CATCHING_UP;
    if (p->generation != f->link_generation || silent_ms > caught_up_ms ||
        lag_ms > r->host->lag_max_ms)
        return SYNC_CATCHING_UP;
    return lag_ms > caught_up_ms ? SYNC_LAGGING : SYNC_CAUGHT_UP;
}

void sync_on_tick(struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    for (const struct member *m = c->members; m < c->members + c->n; m++) {
        if (m->replica_id == r->key.replica_id) continue;
        struct follower *f = follower_of(r, m->replica_id);
        set_sync(r, f, sync_now(r, f, peers_get(r->host, m->node_id)));
    }
}
