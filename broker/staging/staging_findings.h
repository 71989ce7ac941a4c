/* Lists the staging topics whose oldest half message has had no decision for longer than the lag limit.
 * Such a message keeps all later records of its partition on the disks.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_STAGING_STAGING_FINDINGS_H
#define FLOTILLA_BROKER_STAGING_STAGING_FINDINGS_H

#include "broker/partition/arrivals.h"
#include "broker/staging/staging.h"
#include "common/health/problems.h"

/* A topic's own limit is that of the group with the topic's name. */
void staging_findings_add(const struct staging *s, const struct arrivals *arrivals,
                          int64_t default_limit_ms, struct problems *ps);

#endif
