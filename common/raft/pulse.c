#include "common/raft/pulse.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/raft/replica_private.h"

enum {
    /* Half of a frame, so that a wave of notices does not hold up appends. */
    NOTICES_PER_FRAME = FRAME_FULL_MESSAGES / 2,
    /* The queue of a blocked link is bounded by these, and then discarded. */
    NOTICES_PER_REPLICA = 4,
    NOTICES_MIN = 64,
};

/* ---- sending ---- */

static void clear_notices(struct pulse *pulse)
{
    free(pulse->notices);
    pulse->notices = NULL;
    pulse->notices_sent = pulse->notices_n = pulse->notices_capacity = 0;
    pulse->is_due = false;
}

void pulse_discard(struct pulse *pulse)
{
    clear_notices(pulse);
    pulse->sent_sequence++;
}

void pulse_notify(struct host *h, struct peer *p, const struct peer_message *notice)
{
    struct pulse *pulse = &p->pulse;
    if (!p->is_up) return;                            /* peer_up skips a number */
    if (h->is_closing && h->replicas == NULL) return; /* the host takes no more turns */
    if (pulse->notices_n >= NOTICES_MIN + NOTICES_PER_REPLICA * h->replicas_n) pulse_discard(pulse);
    ARRAY_GROW(pulse->notices, pulse->notices_capacity, pulse->notices_n + 1);
    pulse->notices[pulse->notices_n++] = *notice;
    pulse->is_due = true;
    host_turn_wanted(h);
}

void pulse_fill(struct pulse *pulse, struct frame *f)
{
    if (!pulse->is_due) return;
    ASSERT(frame_is_empty(f));
    size_t end = pulse->notices_sent + NOTICES_PER_FRAME;
    if (end > pulse->notices_n) end = pulse->notices_n;
    struct peer_rpc rpc = {
        .kind = PEER_RPC_PULSE,
        .pulse = { .sequence = ++pulse->sent_sequence, .is_complete = end == pulse->notices_n },
    };
    frame_add_rpc(f, &(struct replica_key){ .raft_group = 0 }, 0, &rpc);
    for (; pulse->notices_sent < end; pulse->notices_sent++) {
        const struct peer_message *m = &pulse->notices[pulse->notices_sent];
        frame_add_rpc(f, &(struct replica_key){ m->raft_group, m->from_replica_id },
                      m->to_replica_id, &m->rpc);
    }
    if (rpc.pulse.is_complete) clear_notices(pulse);
}

/* ---- receiving ---- */

static bool is_notice(const struct peer_message *m)
{
    return m->rpc.kind == PEER_RPC_SLEEP || m->rpc.kind == PEER_RPC_ASLEEP ||
           m->rpc.kind == PEER_RPC_WAKE;
}

bool pulse_owns(const struct peer_message *m)
{
    return m->rpc.kind == PEER_RPC_PULSE || is_notice(m);
}

void pulse_receive(struct host *h, struct peer *p, const struct peer_frame *frame)
{
    if (frame->messages.n == 0 || frame->messages.at[0].rpc.kind != PEER_RPC_PULSE) return;
    const struct peer_rpc_pulse *pulse = &frame->messages.at[0].rpc.pulse;
    bool has_gap = pulse->sequence != p->pulse.heard_sequence + 1;
    p->pulse.heard_sequence = pulse->sequence;
    if (has_gap) sleep_end_with(h, p);
    for (uint32_t i = 1; i < frame->messages.n; i++)
        if (is_notice(&frame->messages.at[i])) sleep_on_notice(h, p, &frame->messages.at[i]);
    /* The pulse vouches only for the groups that still sleep after all notices up to it. */
    if (!pulse->is_complete) return;
    p->pulse.heard_ms = env_now_ms(h->env);
    p->pulse.said_ms = host_said_ms(h);
}
