/* The cluster's users, ACLs, quotas and revoked certificates, indexed for lookups.
 *
 * Controllers get it from store_access and brokers from cluster_access. It is used only on the event
 * loop, and changes within one callback, so no request sees half of a change. The results of lookups
 * are valid until the next change; those of access_acls and access_quotas as long as the struct.
 *
 * A broker without metadata has none and must not serve clients. Below feature level 2 it is empty. */
#ifndef FLOTILLA_SECURITY_ACCESS_H
#define FLOTILLA_SECURITY_ACCESS_H

#include "common/base/buf.h"
#include "common/security/acl.h"
#include "common/security/authorizer.h"
#include "common/security/quota.h"
#include "common/security/scram.h"

enum {
    ACCESS_SECRET_BYTES = 32,
    ACCESS_FINGERPRINT_BYTES = 32, /* SHA-256 */
};

struct access;
/* proto/gen/access_tables.h */
struct access_tables;
struct stored_access_key;
struct stored_access_key_array;

struct access *access_new_empty(void);
/* Copies and indexes the tables. Returns INVALID with the cause if a row is invalid or out of order. */
enum status access_new(const struct access_tables *tables, struct access **out, struct err *err);
/* The same from the result of access_encoded. */
enum status access_decode(struct slice encoded, struct access **out, struct err *err);
/* Applies encoded structs access_delta, all or none, in a time that depends on their rows and not on
 * the tables. Returns INVALID with the cause, also if the first is not based on this version. */
enum status access_apply_deltas(struct access *a, struct slice encoded, struct err *err);
struct access *access_ref(struct access *a);
/* Accepts NULL. */
void access_unref(struct access *a);

/* The index of the metadata entry that last changed a table; 0 if none has. */
uint64_t access_version(const struct access *a);
/* The controller did not trust the connection with the credentials, so no user can log in. */
bool access_lacks_credentials(const struct access *a);

/* The cluster's authorization mode. No node is laxer, whatever its file says. */
enum authorizer_mode access_mode(const struct access *a);
/* See common/config/options_in_force.h. Empty before the first vote. */
struct slice access_options_in_force(const struct access *a);

struct access_totals {
    uint64_t users, acls;
    uint64_t acl_names_bytes; /* of their resource names and principals */
};
struct access_totals access_totals(const struct access *a);

bool access_has_user(const struct access *a, struct slice user);
/* NULL if no access key has this id. */
const struct stored_access_key *access_find_key(const struct access *a, struct slice key_id);
/* NULL if the user has no credential for the mechanism. */
const struct scram_credential *access_credential(const struct access *a, struct slice user,
                                                 enum scram_mechanism mechanism);
/* The credential that holds the user's latest password, or NULL if that one was deleted. `preferred`
 * decides between two that were set together, or before feature level 3 recorded their order. */
const struct scram_credential *access_latest_credential(const struct access *a, struct slice user,
                                                        enum scram_mechanism preferred);
/* ACCESS_SECRET_BYTES from which the salts of unknown users are derived. It is created with the
 * first user and never changes. Until then it is a null slice. */
struct slice access_secret(const struct access *a);
const struct acl_set *access_acls(const struct access *a);
const struct quota_table *access_quotas(const struct access *a);
bool access_is_revoked(const struct access *a, const uint8_t fingerprint[ACCESS_FINGERPRINT_BYTES]);

/* All rows in order, for listing. After a change, the first call of these four visits every row. */
const struct access_tables *access_rows(const struct access *a);
struct stored_access_key_array access_keys_of(const struct access *a, struct slice user);
/* The tables as the metadata image carries them. They include the SCRAM keys and access keys. */
struct slice access_encoded(const struct access *a);
/* The same without those and the secret. The caller releases the buffer. */
struct buf *access_encode_without_credentials(const struct access *a);

#endif
