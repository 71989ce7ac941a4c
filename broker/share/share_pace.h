/* Decides how many records a member of a share group gets in one response, and how long it may hold
 * them. Clients acknowledge only whole responses, and by default ask for 500 records.
 *
 * The next jobs can always be slower than the last, so the locks do not depend on any measurement: a
 * member has one lock duration for each record that it holds. The size of a response is a guess. It is
 * kept as small as throughput allows, so that a wrong guess costs little:
 *
 * - A member starts with one record, and again after a pause without jobs, unless its last response
 *   was slow.
 * - The limit grows with the records that it accepts, up to what it finishes in half a second.
 * - Beyond that, it grows while a larger response takes less time for each record, because the member
 *   then works in parallel. Otherwise it halves, and the same comparison undoes a useless reduction.
 *
 * If the group sets its lock duration, the operator has chosen how long a response may take, and only
 * an expired lock lowers the limit.
 *
 * Part of struct share_session. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_PACE_H
#define FLOTILLA_BROKER_SHARE_SHARE_PACE_H

#include "common/config/group.h"

enum { SHARE_PACE_UNLIMITED = INT32_MAX };

/* What a member has said about its records. */
struct share_pace_acks {
    int64_t accepted, failed;
    int64_t released; /* of the failed ones */
    bool has_renewed, is_late;
};

struct share_pace_sample {
    int64_t records, took_ms;
};

/* All zeros before the first delivery. */
struct share_pace {
    /* private */
    int64_t limit, held;
    uint64_t active_ms;
    bool has_found_nothing;        /* since its last delivery */
    struct share_pace_sample last; /* the last measurement */
    bool is_parallel;              /* by the last two measurements of different sizes */
    /* The running measurement, which ends when as many records as one response had are acknowledged. */
    int64_t records; /* 0: none runs */
    uint64_t began_ms;
    struct share_pace_acks acks;
};

/* The most records that the next response may have. `first` applies before the first delivery, and
 * after a pause if that is less than the member had. */
int64_t share_pace_limit(const struct share_pace *p, const struct group_config *config,
                         int64_t first, uint64_t now_ms);
/* The member gets a response that was filled under this limit. */
void share_pace_deliver(struct share_pace *p, int64_t records, int64_t limit, uint64_t now_ms);
/* No record waits for the member. Without this, a pause may only be work for another broker. */
void share_pace_find_nothing(struct share_pace *p);
void share_pace_acknowledge(struct share_pace *p, const struct group_config *config,
                            struct share_pace_acks acks, uint64_t now_ms);
/* How long the locks of the last response last. */
int64_t share_pace_lock_ms(const struct share_pace *p, const struct group_config *config,
                           int64_t brokers);

#endif
