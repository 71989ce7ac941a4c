/* The ordered channel between two processes that carries the messages of sleeping groups.
 *
 * Such a frame starts with a numbered pulse, followed by the notices (SLEEP, ASLEEP, WAKE) that were
 * queued since the last one. Nothing is retransmitted: a receiver that misses a number wakes every
 * group that it shares with the sender. Owned by struct peer and used only on the event loop. */
#ifndef FLOTILLA_RAFT_PULSE_H
#define FLOTILLA_RAFT_PULSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct frame;
struct host;
struct peer;
struct peer_frame;
struct peer_message;

struct pulse {
    /* Replicas here that sleep and rely on this peer. Pulses are sent while there are any. */
    uint32_t sleepers;
    bool is_due;
    uint64_t sent_sequence;
    struct peer_message *notices; /* [notices_sent, notices_n) wait for a frame */
    size_t notices_sent, notices_n, notices_capacity;

    uint64_t heard_sequence;
    uint64_t heard_ms;    /* when the last complete pulse was read */
    uint64_t said_ms;     /* when it arrived at the earliest; before heard_ms after a stall */
    uint64_t expected_ms; /* when `sleepers` last rose from 0 */
};

/* ---- sending ---- */

void pulse_notify(struct host *h, struct peer *p, const struct peer_message *notice);
/* Adds a pulse and notices to an empty frame, if one is due. */
void pulse_fill(struct pulse *pulse, struct frame *f);
/* Drops the queued notices and skips a number, so that the peer notices the loss. */
void pulse_discard(struct pulse *pulse);

/* ---- receiving ---- */

/* Whether pulse_receive handles this message, and no replica's mailbox. */
bool pulse_owns(const struct peer_message *m);
void pulse_receive(struct host *h, struct peer *p, const struct peer_frame *frame);

#endif
