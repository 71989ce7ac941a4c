/* admin -- one of Kafka's admin requests, whether it came to this controller directly or through a
 * broker (Forward): the handler acts alike, here stands the difference.
 * life  admin_call_of / serve_forward -> ADMIN_RESPOND, exactly once; lives in the request's arena */
#ifndef FLOTILLA_CONTROLLER_API_ADMIN_H
#define FLOTILLA_CONTROLLER_API_ADMIN_H

#include "common/config/topic.h"
#include "common/rpc/authorize.h"
#include "controller/context/context.h"
#include "proto/kafka_error.h"

/* One item's outcome, as Kafka says it. */
struct admin_outcome {
    int16_t code;
    struct slice text; /* null with 0; in the arena or static */
};

struct admin_call {
    struct request *request;
    struct controller *controller;
    struct arena *arena; /* the request's */
    int16_t version;
    const struct api *api;
    void *decoded;                /* see ADMIN_DECODED */
    struct admin_outcome refusal; /* the service rejected the caller; respond with this */
    bool is_forwarded;
    struct forwarded_client client; /* forwarded: what request->forwarded points to */
    struct uuid request_id; /* forwarded: the same when it is asked again; zero = it will not be */
    int32_t timeout_ms;     /* forwarded: what is left of it */
    bool is_elsewhere;      /* something was not done, as this controller does not lead */
    bool has_acted;         /* something was done, or may have been */
};

/* The context of an API's row in api_table.c. `serve` gets direct, forwarded and rejected requests,
 * so it starts with admin_admit, or looks at `refusal` itself. */
struct admin_api {
    void (*serve)(struct admin_call *take_c);
    bool is_forwarded; /* brokers may send it in a Forward */
};
/* The `handle` and `refuse` of such a row. */
void admin_handle(struct request *take_r);
void admin_refuse(struct request *take_r, enum status why, const char *text);

/* For a direct request. NULL: over the memory budget, and answered so. */
struct admin_call *admin_call_of(struct request *take_r);

/* Like REQUEST_DECODED and REQUEST_RESPOND, for the client's request inside a Forward too. */
#define ADMIN_DECODED(c, api) ((struct api##_request *)admin_decoded(c, api##_api_key))
void *admin_decoded(const struct admin_call *c, int16_t api_key);
#define ADMIN_RESPOND(take_c, api, response)                                                       \
    admin_respond(take_c, api##_api_key, (const struct api##_response *){ response })
void admin_respond(struct admin_call *take_c, int16_t api_key, const void *response);

/* Fine if the service admitted the caller and this controller leads. */
struct admin_outcome admin_admit(struct admin_call *c);
/* command_start on behalf of the request's principal, which the log entry records. */
void admin_propose(const struct request *r, struct command_op *op,
                   const struct metadata_command *command);
/* Forwarded, and this controller leads no more: the broker asks the one that does. */
void admin_send_on(struct admin_call *take_c);
/* Its answer does not fit into the memory budget. */
void admin_over_budget(struct admin_call *take_c);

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

#endif
