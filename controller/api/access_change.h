/* What the requests that read or change users, ACLs, quotas and revocations have in common.
 *
 * A struct access_change lives in its request's arena and is used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_ACCESS_CHANGE_H
#define FLOTILLA_CONTROLLER_API_ACCESS_CHANGE_H

#include "common/security/access_responses.h"
#include "controller/api/admin.h"
#include "controller/api/waits.h"

/* The latest tables. Borrowed until the handler returns to the event loop. */
const struct access *access_of_call(const struct admin_call *c);

static inline struct access_error access_error_of(struct admin_outcome outcome)
{
    return (struct access_error){ outcome.code, outcome.text };
}

/* Checks that this controller leads and that the client may perform the operation on the cluster. */
struct admin_outcome access_check_call(struct admin_call *c, enum acl_operation operation);
/* Passes on an earlier refusal. Otherwise refuses more than LIMIT_ACCESS_CHANGES. */
struct admin_outcome access_check_count(struct admin_call *c, struct admin_outcome refusal,
                                        uint64_t changes);

/* Where ACLs are enforced, only a super user may give a super user a password or an access key. The
 * caller could otherwise log in as that user, and lower the authorization mode. */
struct admin_outcome access_check_new_credential(struct admin_call *c, struct slice user);

/* Whether Raft would carry a secret in a command to another machine without TLS. */
bool access_replicates_in_plaintext(const struct admin_call *call);

struct access_change {
    struct admin_call *call;
    /* Runs exactly once, never from inside access_change_start. */
    void (*on_done)(struct access_change *change, struct admin_outcome outcome);
    /* private */
    struct command_op op;
    struct wait wait;
    struct broker_rows brokers;
    uint64_t version;
};

/* Encodes the command before it returns. */
void access_change_start(struct access_change *change, const struct metadata_command *command);
/* The same for a command that sets or deletes passwords. It adds the secret and the time. */
void access_change_credentials(struct access_change *change,
                               const struct metadata_command *command);

#endif
