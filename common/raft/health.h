/* Finds the one broker that is much slower than its peers, and takes its leaderships away. health.c
 * has the steps.
 *
 * It only starts transfers and changes when elections begin, so a wrong verdict cannot lose records.
 * Owned by struct host and struct peer, and used only on the event loop. */
#ifndef FLOTILLA_RAFT_HEALTH_H
#define FLOTILLA_RAFT_HEALTH_H

#include "common/base/err.h"
#include "common/base/slow_reason.h"
#include "common/raft/delay_meter.h"
#include "common/raft/saturation.h"
#include "proto/gen/peer.h"

struct frame;
struct host;
struct metrics;
struct peer;
struct peer_frame;

/* The longest value of about the last second or two. */
struct recent_peak {
    uint64_t current_ms, previous_ms;
};

struct peer_health {
    uint64_t boot;    /* of the process that all this is about */
    uint32_t round;   /* of our probe that awaits its response; 0: none */
    uint64_t sent_ms; /* when that was first sent */
    bool has_sample;  /* the next tick judges `round_trip_ms` */
    uint64_t round_trip_ms, sampled_ms;
    uint64_t judged_ms; /* the meter has accounted for the time up to here */
    uint64_t traffic;   /* bytes of frames in both directions, halved every period */
    struct recent_peak peak;
    struct delay_meter meter;
    uint64_t suspected_ms; /* when the meter last became suspect */

    struct peer_rpc_probe heard; /* its last message */
    uint64_t heard_ms, round_heard_ms;
    uint8_t saturated_periods; /* for which its last notice of saturation still counts */
    bool owes_response;
    bool may_probe;   /* once per tick */
    bool needs_frame; /* otherwise the probe waits for a frame that is sent anyway */
};

struct health {
    bool is_enabled;
    enum slow_reason slow_reason;
    uint32_t rounds;
    uint64_t watching_until_ms;
    uint64_t period_began_ms;
    struct recent_peak stall, sync;
    uint64_t vote_sync_ms, log_sync_ms; /* the ages of the running syncs at the last tick */
    struct delay_meter disk;
    struct saturation saturation;
    uint64_t frame_bytes; /* sent to peers so far */
    uint64_t (*response_bytes)(void *arg);
    void *response_bytes_arg;
};

/* ---- for the owner of a host ---- */

/* Lets this host and its peers detect that one of them is slow. */
void host_allow_probes(struct host *h);
/* `total_bytes` returns what the process has sent in responses so far, which is part of its load. */
void host_count_responses(struct host *h, uint64_t (*total_bytes)(void *arg), void *arg);
enum slow_reason host_slow_reason(const struct host *h);
/* Why a replica's checkpoints keep failing, or OK. */
enum status host_checkpoint_failure(const struct host *h, struct err *why);
/* That peer is slow, so consumers should not be sent to it. */
bool host_peer_is_slow(struct host *h, int32_t node_id);
/* That peer has become suspect so recently that the controllers may not know of it yet. */
bool host_newly_suspects(struct host *h, int32_t node_id);

/* ---- for the host ---- */

void health_metrics(struct host *h, struct metrics *m);
/* `late_ms` is how late the event loop is with this tick. */
void health_on_tick(struct host *h, uint64_t late_ms);
/* Adds a probe to a frame for that peer, if one is due. */
void health_fill(struct host *h, struct peer *p, struct frame *f);
void health_receive(struct host *h, struct peer *p, const struct peer_frame *frame);
/* The peer should get neither a grace nor a leadership. */
bool health_distrusts(const struct peer *p);

#endif
