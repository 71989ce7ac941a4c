/* Measures how fast a member of a share group works, and limits its next response to what it
 * finishes in a few seconds. Clients acknowledge only whole responses, and by default ask for 500
 * records, which slow jobs would not finish within a lock or a handover.
 *
 * A member starts with one record, and its limit grows with the records that it accepts. A failure
 * is often quicker than the job, so it raises no limit. If the group sets its lock duration, the
 * operator has chosen how long a response may take, and only an expired lock lowers the limit.
 *
 * Part of struct share_session. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_PACE_H
#define FLOTILLA_BROKER_SHARE_SHARE_PACE_H

#include "common/config/group.h"

enum { SHARE_PACE_UNKNOWN = 0, SHARE_PACE_UNLIMITED = INT32_MAX };

/* What a member has said about its records. */
struct share_pace_acks {
    int64_t accepted, failed;
    bool has_renewed, is_late;
};

/* All zeros before the first delivery. */
struct share_pace {
    /* private */
    int64_t limit, held;
    uint64_t active_ms;
    int64_t single_ms; /* how long one record takes; 0 if that is not known */
    unsigned singles;
    /* The running measurement, which ends when as many records as one response had are acknowledged. */
    int64_t records; /* 0: none runs */
    uint64_t began_ms;
    struct share_pace_acks acks;
};

/* The most records that the next response may have, or SHARE_PACE_UNKNOWN. */
int64_t share_pace_limit(struct share_pace *p, const struct group_config *config, uint64_t now_ms);
/* The member gets a response that was filled under this limit. */
void share_pace_deliver(struct share_pace *p, int64_t records, int64_t limit, uint64_t now_ms);
void share_pace_acknowledge(struct share_pace *p, const struct group_config *config,
                            struct share_pace_acks acks, uint64_t now_ms);
/* How long the locks of the last response last. */
int64_t share_pace_lock_ms(const struct share_pace *p, const struct group_config *config,
                           int64_t brokers);

#endif
