#include "broker/share/share_suspicion.h"

enum {
    SUSPECT_RELEASES = 8,
    FIRST_REST_MS = 1000,
    DOUBLINGS_MAX = 6,
    /* A member that has not asked for this long may hang, or work in other partitions now. */
    RELIABLE_MS = FIRST_REST_MS << DOUBLINGS_MAX,
};

void share_suspicion_acknowledge(struct share_suspicion *s, int64_t accepted, int64_t released)
{
    if (accepted > 0)
        *s = (struct share_suspicion){ 0 };
    else if (s->releases < SUSPECT_RELEASES)
        s->releases += released;
}

void share_suspicion_forget(struct share_reliable_member *reliable, uint64_t holder_id)
{
    if (reliable->holder_id == holder_id) *reliable = (struct share_reliable_member){ 0 };
}

enum share_trust share_suspicion_ask(const struct share_suspicion *s, uint64_t holder_id,
                                     struct share_reliable_member *reliable, uint64_t now_ms)
{
    if (s->releases == 0)
        *reliable = (struct share_reliable_member){ holder_id, now_ms + RELIABLE_MS };
    else
        share_suspicion_forget(reliable, holder_id);
    if (s->releases < SUSPECT_RELEASES || now_ms >= reliable->until_ms) return SHARE_TRUSTED;
    return now_ms < s->rest_end_ms ? SHARE_RESTING : SHARE_PROBED;
}

void share_suspicion_probe(struct share_suspicion *s, uint64_t now_ms)
{
    s->rest_end_ms = now_ms + ((uint64_t)FIRST_REST_MS << s->probes);
    if (s->probes < DOUBLINGS_MAX) s->probes++;
}
