/* The part of a watch that keeps the built-in schema registry in step with the source's. Private to
 * controller/mirror. For a mirror without a registry, it does nothing and holds nothing back. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_SCHEMA_SYNC_H
#define FLOTILLA_CONTROLLER_MIRROR_SCHEMA_SYNC_H

#include "controller/mirror/mirror_watch.h"

struct schema_sync *schema_sync_new(struct mirror_watch *w);
void schema_sync_step(struct schema_sync *s);
/* The next round starts soon, and reads the settings of all subjects. */
void schema_sync_hurry(struct schema_sync *s);
/* Cancels the round that is under way. */
void schema_sync_stop(struct schema_sync *s);
void schema_sync_free(struct schema_sync *s);

/* Called in each step of a promotion, with whether nothing else delays it. True once a round has
 * succeeded that began after that was first so. */
bool schema_sync_finish(struct schema_sync *s, bool is_rest_ready);
/* Whether the latest round keeps the promotion from ending, and why. */
bool schema_sync_holds_back(const struct schema_sync *s, struct err *why);
/* As in recovery_point.h. */
int64_t schema_sync_age_ms(const struct schema_sync *s);

/* Returns false if the arena is full. */
bool schema_sync_describe(const struct schema_sync *s, const struct mirror_source *source,
                          struct arena *a, struct describe_mirrors_mirror *out);

#endif
