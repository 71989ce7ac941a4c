/* Tells a broker that is saturated by its load from one that is sick. Pure.
 *
 * Both are slower than their peers, so the first verdict is an experiment: if the delays move to
 * another broker with the leaderships, the load causes them. Both brokers then remember the rate at
 * which they were sending. Delays from two thirds of that rate on cause no further hand-over,
 * unless the broker has since carried such a rate for a minute without any. */
#ifndef FLOTILLA_RAFT_SATURATION_H
#define FLOTILLA_RAFT_SATURATION_H

#include "common/raft/delay_meter.h"

/* A zeroed struct is ready for use. Rates are in bytes sent per second. */
struct saturation {
    uint64_t sampled_ms, sent_bytes;
    uint64_t rate, stall_ms; /* smoothed over a few samples */
    uint64_t busy_rate;      /* from which delays are normal; 0: not known */
    uint64_t busy_stall_ms;  /* usual under that load; much longer ones have another cause */
    uint64_t busy_ms;        /* when that last explained a delay */
    /* Since when it is that busy without delays, and sent_bytes then. */
    uint64_t easy_since_ms, easy_bytes;
    struct delay_meter unexplained; /* of the delays at lower rates */
    /* When this broker, and when a peer, last began to hand over, with this broker's rate then. */
    struct handover_mark {
        uint64_t at_ms, rate, stall_ms;
    } own, peers;
};

struct saturation_sample {
    uint64_t sent_bytes; /* since the start */
    uint64_t delay_ms;   /* that this broker causes */
    uint64_t stall_ms;   /* the longest of its event loop */
    bool is_accused;     /* most peers find this broker slow */
    bool suspects_peer;  /* some peer is late now, and has been for a while */
};

/* Called about once a second. */
void saturation_add(struct saturation *s, struct saturation_sample sample, uint64_t now_ms,
                    uint64_t election_timeout_ms);
void saturation_on_own_handover(struct saturation *s, uint64_t now_ms);
void saturation_on_peer_handover(struct saturation *s, uint64_t now_ms);
/* Called as soon as the peers find this broker slow, and before each verdict. */
void saturation_on_accusation(struct saturation *s, uint64_t now_ms, uint64_t election_timeout_ms);
/* Any broker would have had this one's recent delays under its load. */
bool saturation_explains_delays(const struct saturation *s);
/* This broker has such a load now. */
bool saturation_is_reached(const struct saturation *s);

#endif
