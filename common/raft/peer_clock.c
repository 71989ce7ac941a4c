#include "common/raft/peer_clock.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/replica_private.h"

enum {
    SEND_EVERY_MS = 500,
    VALID_MS = 10000, /* the clock of a peer that has been silent for longer may have been set */
    /* Only the notice of saturation, the probe and the lag report follow the clock in a frame. */
    LAST_MESSAGES = 4,
};

/* A larger reading is no date, and sums with it could overflow. */
#define WALL_MAX_MS (INT64_C(1) << 60)

void host_allow_clocks(struct host *h, bool is_allowed)
{
    h->sends_clock = is_allowed;
}

void peer_clock_fill(struct host *h, struct peer *p, struct frame *f)
{
    if (!h->sends_clock || frame_is_empty(f) || env_now_ms(h->env) < p->clock.due_ms) return;
    p->clock.due_ms = env_now_ms(h->env) + SEND_EVERY_MS;
    frame_add_rpc(f, &(struct replica_key){ .raft_group = 0 }, 0,
                  &(struct peer_rpc){ .kind = PEER_RPC_CLOCK,
                                      .clock.wall_ms = env_wall_ms(h->env) });
}

void peer_clock_receive(struct host *h, struct peer *p, const struct peer_frame *frame)
{
    uint32_t n = frame->messages.n;
    for (uint32_t i = n > LAST_MESSAGES ? n - LAST_MESSAGES : 0; i < n; i++) {
        const struct peer_rpc *rpc = &frame->messages.at[i].rpc;
        if (rpc->kind != PEER_RPC_CLOCK || rpc->clock.wall_ms > WALL_MAX_MS) continue;
        p->clock.wall_ms = rpc->clock.wall_ms;
        p->clock.heard_ms = env_now_ms(h->env);
    }
}

static int compare_clocks(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

struct agreed_time agreed_time_of(int64_t *clocks_ms, size_t n, size_t quorum)
{
    ASSERT(quorum > n / 2 && quorum <= n);
    qsort(clocks_ms, n, sizeof *clocks_ms, compare_clocks);
    /* A reading is behind by the time that it took to get here, so the latest that is close counts. */
    size_t last = n - 1;
    while (clocks_ms[last] - clocks_ms[quorum - 1] > CLOCK_TOLERANCE_MS) last--;
    return (struct agreed_time){ .is_known = true,
                                 .earliest_ms = clocks_ms[n - quorum],
                                 .latest_ms = clocks_ms[last] };
}

struct agreed_time replica_agreed_time(const struct replica *r, int64_t wall_ms)
{
    struct host *h = r->host;
    struct replica_facts facts;
    int64_t clocks_ms[MEMBERS_MAX + 1] = { wall_ms };
    size_t n = 1, members = 1; /* a replica that does not vote yet counts its own clock too */
    replica_facts(r, &facts);
    for (const struct member *m = facts.members; m < facts.members + facts.members_n; m++) {
        if (m->role != MEMBER_VOTER || m->node_id == h->options.self.node_id) continue;
        const struct peer_clock *clock = &peers_get(h, m->node_id)->clock;
        uint64_t age_ms = env_now_ms(h->env) - clock->heard_ms;
        members++;
        if (clock->wall_ms > 0 && age_ms <= VALID_MS)
            clocks_ms[n++] = clock->wall_ms + (int64_t)age_ms;
    }
    size_t quorum = (members / 2) + 1;
    if (facts.role != REPLICA_LEADER && n >= 2 && n < quorum) quorum = n;
    if (facts.members_n == 0 || n < quorum) return (struct agreed_time){ .latest_ms = wall_ms };
    return agreed_time_of(clocks_ms, n, quorum);
}
