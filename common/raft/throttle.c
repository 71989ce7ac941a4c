#include "common/raft/throttle.h"

#include "common/raft/replica_private.h"
#include "proto/gen/read_entries.h"

enum { CHUNKS_PER_SECOND = 8 };

void host_set_throttle(struct host *h, throttle_rate_fn *rate, void *arg)
{
    h->throttle = (struct throttle){ .rate = rate, .arg = arg };
}

void host_reset_throttle(struct host *h)
{
    h->throttle.resets++;
    for (int side = 0; side < THROTTLE_SIDES; side++) h->throttle.paid_until_us[side] = 0;
}

static uint64_t throttle_rate(const struct replica *r, enum throttle_side side, uint64_t receiver)
{
    const struct throttle *t = &r->host->throttle;
    const struct member *m = configuration_find(replica_configuration(r), receiver);
    if (t->rate == NULL || (m != NULL && m->role == MEMBER_VOTER)) return 0;
    return t->rate(t->arg, r->key.raft_group, side);
}

size_t throttle_chunk_bytes(const struct replica *r, enum throttle_side side, uint64_t receiver,
                            size_t bytes_max)
{
    uint64_t rate = throttle_rate(r, side, receiver);
    uint64_t bytes = rate / CHUNKS_PER_SECOND + 1;
    return rate != 0 && bytes < bytes_max ? (size_t)bytes : bytes_max;
}

size_t throttle_bytes_of(const struct read_entries_response *chunk)
{
    size_t bytes = chunk->state != NULL ? records_size_bytes(&chunk->state->bytes) : 0;
    for (uint32_t i = 0; i < chunk->entries.n; i++)
        bytes += records_size_bytes(&chunk->entries.at[i].records);
    return bytes;
}

uint32_t throttle_charge(struct replica *r, enum throttle_side side, uint64_t receiver,
                         const struct read_entries_response *chunk)
{
    uint64_t rate = throttle_rate(r, side, receiver);
    if (rate == 0) return 0;
    uint64_t *paid_until_us = &r->host->throttle.paid_until_us[side];
    uint64_t now_us = env_now_ms(r->host->env) * 1000;
    uint64_t latest_us = now_us + (uint64_t)THROTTLE_PAUSE_MAX_MS * 1000;
    if (*paid_until_us < now_us) *paid_until_us = now_us;
    *paid_until_us += throttle_bytes_of(chunk) * UINT64_C(1000000) / rate;
    if (*paid_until_us > latest_us) *paid_until_us = latest_us;
    return (uint32_t)((*paid_until_us - now_us) / 1000);
}
