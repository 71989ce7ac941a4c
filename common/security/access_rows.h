/* Converts between the stored rows of the access tables and the types that lookups use. Results
 * borrow the slices of their arguments. */
#ifndef FLOTILLA_SECURITY_ACCESS_ROWS_H
#define FLOTILLA_SECURITY_ACCESS_ROWS_H

#include "common/security/access.h"
#include "proto/gen/access_tables.h"

/* Kafka's names for the components of a quota entity. */
#define ACCESS_ENTITY_USER "user"
#define ACCESS_ENTITY_CLIENT_ID "client-id"
#define ACCESS_ENTITY_IP "ip"

/* Returns false if the row is not a valid credential. */
bool access_credential_from_row(const struct stored_credential *row, struct scram_credential *out);
struct stored_credential access_credential_to_row(struct slice user,
                                                  const struct scram_credential *credential);

struct acl_binding access_acl_from_row(const struct stored_acl *row);
struct stored_acl access_acl_to_row(const struct acl_binding *binding);

struct quota_entity access_quota_entity(const struct stored_quota *row);
struct stored_quota access_quota_to_row(const struct quota_entity *entity, enum quota_kind kind,
                                        double value);
/* The component of the entity that has this type in Kafka's protocol; NULL for an unknown type. */
struct quota_part *access_quota_part(struct quota_entity *entity, struct slice type);
/* Build an entity from the components of a message: add each, then finish it. A null name is the
 * default. An address gets one spelling, so that it has one row. Both return NULL, or what is wrong. */
const char *access_quota_add_part(struct quota_entity *entity, struct slice type,
                                  struct slice name);
const char *access_quota_finish_entity(struct quota_entity *entity, struct arena *arena);
/* Orders entities like the rows of the table. */
int access_quota_entity_compare(const struct quota_entity *a, const struct quota_entity *b);

#endif
