/* What a broker tells the controller leader and the group coordinators about its uploads. */
#ifndef FLOTILLA_BROKER_HANDLERS_BACKUP_REPORT_H
#define FLOTILLA_BROKER_HANDLERS_BACKUP_REPORT_H

#include "broker/coordinator/leader_channel.h"
#include "proto/gen/remote_report.h"

struct broker;

/* Also works on the request's job. The arena must have no limit. Encode the result in this iteration
 * of the event loop. */
struct backup_report *backup_report_of(const struct broker *b,
                                       const struct remote_report_request *q, struct arena *arena);

/* Its owner is the broker. */
leader_handler serve_upload_progress;

#endif
