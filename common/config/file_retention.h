/* The topic defaults in a broker's file that delete records. A leader deletes on all replicas, so the
 * cluster has one value of each in force, which controller/reconcile/file_agreement.h derives from the
 * files. It is stored among the cluster's settings, and ranks below those that an administrator has
 * set. Pure. */
#ifndef FLOTILLA_CONFIG_FILE_RETENTION_H
#define FLOTILLA_CONFIG_FILE_RETENTION_H

#include "common/config/topic.h"

enum file_retention { FILE_RETENTION_MS, FILE_RETENTION_BYTES, FILE_RETENTIONS };

const struct topic_option *file_retention_option(enum file_retention which);
/* The name under which the value in force is stored. No client can set a setting of that name. */
const char *file_retention_row(enum file_retention which);
/* The setting whose value a row of that name holds, or NULL. */
const struct topic_option *file_retention_option_of_row(const char *name);
int64_t *file_retention_field(struct topic_config *config, enum file_retention which);
/* Whether the limit `a` keeps more records than `b`. -1 is no limit. */
bool file_retention_is_longer(int64_t a, int64_t b);

#endif
