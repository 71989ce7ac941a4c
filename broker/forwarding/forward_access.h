/* Checks the permissions of the principal on whose behalf a broker forwards records: the owner of
 * the setting that names the target (common/security/copy_path.h). Nothing is cached, so a change of
 * the ACLs applies to the next batch. Denials are reported like those of requests.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARD_ACCESS_H
#define FLOTILLA_BROKER_FORWARDING_FORWARD_ACCESS_H

#include "broker/forwarding/forwarder.h"
#include "common/security/acl.h"

struct request;

/* Whether the owner may read the topic of `p` and write to the intent's target. */
bool forward_access_allows(const struct forwarder *f, struct partition *p,
                           const struct forward_intent *intent);
/* Whether the owner of a redrive, as copy_owner_choose writes it, has the permission. */
bool forward_access_owner_may(const struct forwarder *f, struct slice owner,
                              enum acl_operation operation, enum acl_resource_type type,
                              struct slice name);
/* Whether the owner of a group's dead-letter setting could create the topic itself. */
bool forward_access_may_create(const struct forwarder *f, struct slice group_id,
                               struct slice topic);
/* For a client that may write to the topic, which is given by id if the name is null. Returns why
 * it may nevertheless not stage or commit messages there; NULL if it may, or for another kind of
 * topic. */
const char *forward_access_refuse_staging(const struct forwarder *f, const struct request *r,
                                          struct slice name, struct uuid topic_id);

#endif
