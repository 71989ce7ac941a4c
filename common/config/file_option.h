/* The options in a broker's file that decide how long the cluster keeps data, and in how many copies.
 * One broker acts on them for all replicas, so the cluster has one value of each in force, which
 * controller/reconcile/file_agreement.h derives from the files. It is stored among the cluster's
 * settings, and ranks below those that an administrator has set. Pure. */
#ifndef FLOTILLA_CONFIG_FILE_OPTION_H
#define FLOTILLA_CONFIG_FILE_OPTION_H

#include "common/config/topic.h"

struct config_broker;

/* BrokerRegister lists the values in this order, so a new option goes last. */
enum file_option {
    FILE_RETENTION_MS,
    FILE_RETENTION_BYTES,
    FILE_OFFSETS_RETENTION_MINUTES,
    FILE_REPLICATION,
    FILE_OFFSETS_REPLICATION,
    FILE_TRANSACTION_REPLICATION,
    FILE_OPTIONS,
};

/* Holds the default of remote.storage.enable, which ranks below the cluster's setting. It becomes "true"
 * once all nodes have a bucket, unless an upgrade to feature level 8 has found topics and set it to
 * "false". A restore takes it from the backup. */
#define FILE_TIERING_ROW "_files.tiering"
#define TOPIC_TIERING "remote.storage.enable"

const char *file_option_name(enum file_option which);
/* The name under which the value in force is stored. No client can set a setting of that name. */
const char *file_option_row(enum file_option which);
bool file_option_is_row(const char *name);
/* The topic setting whose default a row of that name holds, or NULL. */
const struct topic_option *file_option_topic_option_of_row(const char *name);
int64_t file_option_stated(const struct config_broker *config, enum file_option which);
/* Whether the value `a` keeps data for longer, or in more copies, than `b`. */
bool file_option_is_safer(enum file_option which, int64_t a, int64_t b);
/* Adds a value to the `n` that are sorted with the safest first. */
void file_option_insert(enum file_option which, int64_t values[], size_t n, int64_t value);

#endif
