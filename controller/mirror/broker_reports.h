/* Asks the brokers what they observe of mirror partitions and groups, and keeps each one's last
 * response. A broker that fails to respond has none, so its partitions are unknown.
 *
 * Owned by struct mirroring and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_BROKER_REPORTS_H
#define FLOTILLA_CONTROLLER_MIRROR_BROKER_REPORTS_H

#include "controller/mirror/observed.h"
#include "controller/state/metadata_group.h"
#include "proto/gen/mirror_report.h"

struct broker_reports;

struct broker_reports_opts {
    struct env *env;
    struct node *node;
    struct metadata_group *metadata;
    void (*on_response)(void *owner); /* also after a failure or a cancellation */
    void *owner;
};

struct broker_reports *broker_reports_new(const struct broker_reports_opts *opts);
/* Forgets all responses and cancels the requests. It may be freed once it is idle. */
void broker_reports_clear(struct broker_reports *r);
bool broker_reports_is_idle(const struct broker_reports *r);
void broker_reports_free(struct broker_reports *r);

/* Asks the brokers that were last asked more than `interval_ms` ago, or before the last ticket. */
void broker_reports_poll(struct broker_reports *r, uint64_t interval_ms);
uint64_t broker_reports_request(struct broker_reports *r, bool wants_groups);
bool broker_reports_has(const struct broker_reports *r, uint64_t ticket);

/* Later requests tell the brokers how far each mirror's records are copied. The times are this
 * controller's, and are translated to each broker's clock. */
void broker_reports_announce(struct broker_reports *r, const struct mirror_report_copied *copied,
                             uint32_t n);
/* The i-th broker's current response is at most this old. */
int64_t broker_reports_age_ms(const struct broker_reports *r, size_t i);

/* The results of these two are valid until the caller returns to the loop. */

/* Fills in one element for each partition of the topic. */
void broker_reports_of_topic(struct broker_reports *r, const struct mirror_topic_row *topic,
                             struct reported_partition *out);
size_t broker_reports_count(const struct broker_reports *r);
/* NULL if the i-th broker has no current response. */
const struct mirror_report_response *broker_reports_at(const struct broker_reports *r, size_t i);

#endif
