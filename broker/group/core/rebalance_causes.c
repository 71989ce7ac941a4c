#include "broker/group/core/rebalance_causes.h"

/* Cooperative assignors and Kafka Streams follow a change of members with further rebalances. */
enum { FOLLOW_UPS_MAX = 2 };
enum { SHORT_LIFE_MS = 60000 };

static void count(struct rebalance_causes *c, uint32_t *counter, struct member_name member)
{
    *counter += 1;
    c->has_left = c->requests == 0;
    slice_to_text(member.id, c->member_id, sizeof c->member_id);
    slice_to_text(member.client_id, c->client_id, sizeof c->client_id);
    slice_to_text(member.host, c->host, sizeof c->host);
}

uint32_t rebalance_causes_join(struct rebalance_causes *c)
{
    c->requests = 0;
    return c->repeats;
}

void rebalance_causes_leave(struct rebalance_causes *c, struct member_name member,
                            uint32_t repeats_at_join)
{
    c->requests = 0;
    if (repeats_at_join == c->repeats) count(c, &c->repeats, member);
}

void rebalance_causes_expire(struct rebalance_causes *c, struct member_name member,
                             int64_t lived_ms)
{
    c->requests = 0;
    if (lived_ms < SHORT_LIFE_MS) count(c, &c->crashes, member);
}

void rebalance_causes_request(struct rebalance_causes *c, struct member_name member)
{
    if (++c->requests > FOLLOW_UPS_MAX) count(c, &c->repeats, member);
}
