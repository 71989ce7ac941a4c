/* The mirrors on one broker. The service extends the partitions of mirror topics, copies those that
 * the broker leads, and reports on them.
 *
 * Owned by struct broker and used only on the event loop. Create it before the first partition. */
#ifndef FLOTILLA_BROKER_MIRROR_MIRROR_SERVICE_H
#define FLOTILLA_BROKER_MIRROR_MIRROR_SERVICE_H

#include "broker/metadata/cluster.h"
#include "broker/partition/catalog.h"
#include "common/base/metrics.h"

struct mirror_report_copied;
struct mirror_service;
struct mirror_report_topic_array;

struct mirror_service_opts {
    struct env *env;
    struct account *account; /* fetched data takes at most a quarter of it */
    struct metrics *metrics;
    struct catalog *catalog;
    const struct cluster *cluster;
};

struct mirror_service *mirror_service_new(const struct mirror_service_opts *opts);
/* After catalog_end. `on_closed` is never called from inside. */
void mirror_service_close(struct mirror_service *m, void (*on_closed)(void *arg), void *arg);
/* After catalog_free. */
void mirror_service_free(struct mirror_service *m);

void mirror_service_on_metadata(struct mirror_service *m);
void mirror_service_on_leadership(struct mirror_service *m, struct partition *p);

/* Moves the log start offsets that have waited for these records. */
void mirror_service_note_copied(struct mirror_service *m,
                                const struct mirror_report_copied *copied);
/* Describes the partitions of mirror topics that this broker leads. False: the arena is full. */
bool mirror_service_report(struct mirror_service *m, struct arena *a,
                           struct mirror_report_topic_array *out);

/* Whether a planned switch has moved the topic to another cluster. */
bool mirror_is_fenced(const struct cluster_topic *topic);
/* The error message for a write that partition_check_writable has denied. `topic` may be NULL. */
const char *mirror_refusal_text(const struct cluster_topic *topic, struct arena *a);

#endif
