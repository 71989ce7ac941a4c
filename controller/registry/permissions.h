/* Applies the cluster's ACLs to subjects. A subject has the ACLs of the topic that is named before
 * its last hyphen, as in orders-value and orders-com.example.Order. Without a hyphen, it has those
 * of a topic of its own name. The topic need not exist. Private to controller/registry. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_PERMISSIONS_H
#define FLOTILLA_CONTROLLER_REGISTRY_PERMISSIONS_H

#include "controller/registry/call.h"

/* Read or Write on the topic or on that of an alias, or DescribeConfigs on the cluster. It reports
 * nothing. */
bool rest_can_read(const struct rest_call *c, struct slice subject);
/* The same, but false if only the audit mode allows it. */
bool rest_is_granted_reading(const struct rest_call *c, struct slice subject);

/* These report a denial and respond if they return false. An empty subject means the cluster. */
bool rest_authorize(struct rest_call *c, enum acl_operation operation, struct slice subject);
bool rest_authorize_read(struct rest_call *c, struct slice subject);
/* For a new version of the subject in the path. */
bool rest_authorize_registration(struct rest_call *c);

/* A client may also read whatever a schema of its subjects refers to, directly or not. These steps
 * run `next` if the client may read the version or the id, and respond otherwise. The version need
 * not exist. An id that is denied looks like one that does not exist. */
void rest_authorize_version(struct rest_call *c, struct slice subject, int32_t version,
                            rest_step *next);
/* For any version of the subject in the path. Unless the client can read the whole subject, this
 * sets at.version to the newest one that it may read. */
void rest_authorize_any_version(struct rest_call *c, rest_step *next);
/* Follows one of the two above, and names the step that runs instead of its denial. */
void rest_if_denied(struct rest_call *c, rest_step *otherwise);
/* For the id or the GUID in the path. */
void rest_authorize_id(struct rest_call *c, rest_step *next);

#endif
