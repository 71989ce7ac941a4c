/* The token buckets that enforce quotas.
 *
 * A bucket fills at its quota's rate and holds ten seconds' worth. Usage is charged after the fact,
 * so a bucket can go into debt, and the client then has to wait until the debt is paid. A full
 * bucket is the same as none, so idle clients cost no memory.
 *
 * Owned by the throttle of a service and used only on the event loop. */
#ifndef FLOTILLA_SECURITY_QUOTA_METER_H
#define FLOTILLA_SECURITY_QUOTA_METER_H

#include "common/security/quota.h"

enum {
    QUOTA_BURST_S = 10,
    /* Beyond it, new client ids share one bucket per user. At a tenth more, new users and addresses
     * share one bucket as well. */
    QUOTA_BUCKETS_MAX = 100000,
    QUOTA_DELAY_MAX_S = 300, /* of one wait; a larger debt causes further waits */
};

/* Which bucket, and how fast it fills. */
struct quota_usage {
    enum quota_kind kind;
    struct slice user;      /* or the bytes of an address; null if all users share the bucket */
    struct slice client_id; /* null if all client ids share it */
    double rate;            /* per second */
};

struct quota_meter;

struct quota_meter *quota_meter_new(struct env *env);
void quota_meter_free(struct quota_meter *m);
/* Takes `amount`, which may be 0, out of the bucket. Returns how long the client has to wait. */
uint64_t quota_meter_charge_us(struct quota_meter *m, const struct quota_usage *usage,
                               double amount);
/* Takes `amount` only if the bucket holds that much. */
bool quota_meter_take(struct quota_meter *m, const struct quota_usage *usage, double amount);
size_t quota_meter_buckets(const struct quota_meter *m);

#endif
