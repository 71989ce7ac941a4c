/* Judges one node's clients, and words the verdicts with their remedies. Pure.
 * docs/reference/client-activity.md has the rules. */
#ifndef FLOTILLA_ACTIVITY_CLIENT_FINDINGS_H
#define FLOTILLA_ACTIVITY_CLIENT_FINDINGS_H

#include "common/activity/refusals.h"
#include "common/health/problems.h"

/* Visits only the clients of the last half minute. */
void floods_add_findings(const struct activity *a, int32_t broker_id, uint64_t now_ms,
                         struct problems *ps);
void refusals_add_findings(const struct refusals *all, uint64_t now_ms, struct problems *ps);
/* Adds one refusal, ongoing or not, for a user who may describe its resource. */
void refusal_explain(const struct refusals *all, const struct refusal *r, struct problems *ps);

/* Adds `acl add` or `quota set` for names that a client has really used. It appends --force if the
 * command would take one of them for a typo. */
void finding_remedy_for_client(struct problems *ps, struct remedy_command *command);

/* "1.5 MiB/s", in the arena. */
const char *finding_byte_rate(struct problems *ps, double bytes_per_second);
/* "User:alice at 10.0.0.7 (client id billing, librdkafka 2.3.0)", in the arena. */
const char *finding_client(struct problems *ps, const struct activity_identity *identity);
/* Summarizes the finding that was just listed. `client` may be NULL. The other two texts are not
 * copied. */
void finding_set_brief(struct problems *ps, const struct activity_identity *client,
                       const char *impact, const char *cause);

#endif
