/* Reads a whole registry through Confluent's REST API. It blocks, so it runs in a job. */
#ifndef FLOTILLA_CONTROLLER_SCHEMA_COPY_SOURCE_READER_H
#define FLOTILLA_CONTROLLER_SCHEMA_COPY_SOURCE_READER_H

#include "controller/schema_copy/source_listing.h"
#include "controller/schema_copy/source_transport.h"

/* Of one response. If the list of all schemas is larger, the versions are read one by one. */
#define LIMIT_SOURCE_RESPONSE_BYTES MIB(64)
/* Settings take two requests for each subject. If there is a previous listing, only those of so many
 * known subjects are read again, in turn. */
enum { SETTINGS_REFRESHED_MAX = 250 };

struct source_reader {
    const struct source_transport *transport;
    void *connection;
    atomic_bool *is_canceled;
    char own_cluster_id[UUID_TEXT_SIZE];
    const struct source_listing *previous; /* may be NULL */
    struct source_listing *listing;        /* starts empty */
    struct copy_report *report;
};

/* If it sets report->error, the listing is incomplete and must not be used. */
void source_reader_run(const struct source_reader *r);

#endif
