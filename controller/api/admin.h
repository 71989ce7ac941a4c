/* admin -- one of Kafka's admin requests, whether it came to this controller directly or through a
 * broker (Forward): the handler decodes, acts and encodes alike, here stands the difference.
 * life  admin_call_of / serve_forward -> admin_answer, exactly once; lives in the request's arena */
#ifndef FLOTILLA_CONTROLLER_API_ADMIN_H
#define FLOTILLA_CONTROLLER_API_ADMIN_H

#include "common/config/topic.h"
#include "common/rpc/authorize.h"
#include "controller/context/context.h"
#include "proto/kafka_error.h"

struct admin_call {
    struct request *request;
    struct controller *controller;
    struct arena *arena; /* the request's */
    int16_t version;
    struct reader body;
    bool is_forwarded;
    struct forwarded_client client; /* forwarded: what request->forwarded points to */
    struct uuid request_id; /* forwarded: the same when it is asked again; zero = it will not be */
    int32_t timeout_ms;     /* forwarded: what is left of it */
    bool is_elsewhere;      /* something was not done, as this controller does not lead */
    bool has_acted;         /* something was done, or may have been */
};

/* NULL: over the memory budget, and answered so. */
struct admin_call *admin_call_of(struct request *take_r);
/* Everything was read and nothing is left; else it is answered so. */
bool admin_decoded(struct admin_call *c);
/* command_start on behalf of the request's principal, which the log entry records. */
void admin_propose(const struct request *r, struct command_op *op,
                   const struct metadata_command *command);
void admin_begin_answer(struct admin_call *c, struct writer *w);
void admin_answer(struct admin_call *take_c, struct writer *take_w);
/* Forwarded, and this controller leads no more: the broker asks the one that does. */
void admin_send_on(struct admin_call *take_c);
/* Its answer does not fit into the memory budget. */
void admin_over_budget(struct admin_call *take_c);

/* One item's outcome, as Kafka says it. */
struct admin_outcome {
    int16_t code;
    struct slice text; /* null with 0; in the arena or static */
};
struct admin_outcome admin_outcome_of(struct admin_call *c, enum status result,
                                      const struct apply_result *applied);
__attribute__((format(printf, 3, 4))) struct admin_outcome
admin_fail(struct admin_call *c, int16_t code, const char *format, ...);
static inline struct admin_outcome admin_fine(void)
{
    return (struct admin_outcome){ 0, SLICE_NULL };
}
/* One item needs more than the request's arena has left. */
struct admin_outcome admin_out_of_memory(void);
/* "this controller does not lead; controller 2 does" */
struct admin_outcome admin_not_leading(struct admin_call *c);
/* As the service refuses: unauthorized. */
struct admin_outcome admin_refusal(enum status why, const char *text);

/* Checks the client's ACLs: fine, or the resource type's authorization error. Only the leader is
 * sure to have the current ACLs, so check for leadership first. */
struct admin_outcome admin_authorize(struct admin_call *c, enum acl_operation operation,
                                     enum acl_resource_type type, struct slice name);
struct admin_outcome admin_authorize_cluster(struct admin_call *c, enum acl_operation operation);
/* Charges the client's controller_mutation_rate: fine, or THROTTLING_QUOTA_EXCEEDED. */
struct admin_outcome admin_admit_mutations(struct admin_call *c, int16_t api_key,
                                           int64_t partitions);
/* Records the outcome of a change in the audit log, unless it was a denial, which has its own
 * record, or a referral to the leader. `detail` may be NULL. */
void admin_audit(const struct admin_call *c, enum acl_resource_type type, struct slice name,
                 const char *detail, struct admin_outcome outcome);

/* The handlers that Forward knows, too. */
void admin_serve_create_topics(struct admin_call *take_c);
void admin_serve_delete_topics(struct admin_call *take_c);
void admin_serve_create_partitions(struct admin_call *take_c);
void admin_serve_describe_configs(struct admin_call *take_c);
void admin_serve_alter_configs(struct admin_call *take_c);
void admin_serve_incremental_alter_configs(struct admin_call *take_c);
void admin_serve_elect_leaders(struct admin_call *take_c);
void admin_serve_alter_partition_reassignments(struct admin_call *take_c);
void admin_serve_list_partition_reassignments(struct admin_call *take_c);
void admin_serve_describe_quorum(struct admin_call *take_c);
void admin_serve_unregister_broker(struct admin_call *take_c);
void admin_serve_create_acls(struct admin_call *take_c);
void admin_serve_delete_acls(struct admin_call *take_c);
void admin_serve_alter_client_quotas(struct admin_call *take_c);
void admin_serve_alter_user_scram_credentials(struct admin_call *take_c);

#endif
