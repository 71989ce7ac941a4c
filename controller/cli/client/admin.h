/* admin -- what can be asked of the controllers' leader, typed: Kafka's admin APIs and our own. The
 * request's and the response's structs are proto's; texts of the response live in the arena.
 *
 *     struct delete_topics_request q; ... ; struct delete_topics_response r;
 *     enum status s = admin_delete_topics(controllers, &q, timeout_ms, &arena, &r, &err);
 *
 * The status says whether there is an answer (controllers_ask); what it says stands in the response. */
#ifndef FLOTILLA_CLI_ADMIN_H
#define FLOTILLA_CLI_ADMIN_H

#include "controller/cli/client/controllers.h"
#include "proto/gen/admin_command.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/controller_discover.h"
#include "proto/gen/controller_verify.h"
#include "proto/gen/create_partitions.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/incremental_alter_configs.h"

#define ADMIN_TOO_OLD "runs a release that is too old for this command; use that release's flotilla"

enum status admin_create_topics(struct controllers *s, const struct create_topics_request *q,
                                uint64_t timeout_ms, struct arena *a,
                                struct create_topics_response *r, struct err *err);
enum status admin_command(struct controllers *s, const struct admin_command_request *q,
                          uint64_t timeout_ms, struct arena *a, struct admin_command_response *r,
                          struct err *err);
/* All pages; `topics` NULL: every topic. */
enum status admin_cluster_status(struct controllers *s, const struct string_array *topics,
                                 uint64_t timeout_ms, struct arena *a,
                                 struct cluster_status_response *r, struct err *err);

/* For cli_ask and cli_require. */
extern const struct exchange admin_create_topics_api, admin_delete_topics_api,
    admin_create_partitions_api, admin_describe_configs_api, admin_alter_configs_api;

/* Everybody's own word, for controllers_ask_each. */
extern const struct exchange admin_discover; /* struct controller_discover_response */
extern const struct exchange admin_verify;   /* struct controller_verify_response */
extern const struct exchange admin_status;   /* struct cluster_status_response */

#endif
