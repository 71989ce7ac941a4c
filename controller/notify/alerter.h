/* The controller leader's alerts, their delivery to the receivers of notify.file, and the heartbeat.
 *
 * Owned by struct controller and used only on the event loop. */
#ifndef FLOTILLA_NOTIFY_ALERTER_H
#define FLOTILLA_NOTIFY_ALERTER_H

#include "common/history/history.h"
#include "controller/notify/alerts.h"

enum { ALERTER_FAILING_MS = 15 * MINUTE_MS, ALERTER_TESTS_MAX = 4 };

/* With an empty path it keeps the alerts, and sends nothing. All arguments outlive the result. */
struct alerter *alerter_new(struct env *env, const char *path, const struct identity *self,
                            struct history *history);
/* Accepts NULL. */
void alerter_free(struct alerter *a);

/* `was_failing`: the history says that notifications_failing is open. */
void alerter_lead(struct alerter *a, bool was_failing);
bool alerter_leads(const struct alerter *a);
void alerter_follow(struct alerter *a);
/* From now on it sends nothing, and no longer reads the file. */
void alerter_stop(struct alerter *a);

/* The leader's sweeps report to these. */
struct alerts *alerter_alerts(struct alerter *a);
/* A muted cluster sends neither alerts nor the heartbeat. */
void alerter_finish_sweep(struct alerter *a, bool is_muted);
/* The message of notifications_failing, or "". It is valid until the next call. */
const char *alerter_failure(struct alerter *a);
/* Whether some receiver has this alert open. */
bool alerter_has_sent(const struct alerter *a, enum problem_code code);

/* Controllers that would send the same have the same digest. */
enum { ALERTER_DIGEST_UNKNOWN = 0, ALERTER_DIGEST_NO_RECEIVERS = 1 };
uint64_t alerter_digest(const struct alerter *a);

/* Tests share the threads for HTTP with the alerts, so only ALERTER_TESTS_MAX run at once. */
bool alerter_admit_test(struct alerter *a);
void alerter_end_test(struct alerter *a);

#endif
