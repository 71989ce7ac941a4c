/* The configured quotas, and Kafka's rules for finding the one that applies to a client.
 * quota_meter.h enforces them.
 *
 * A table belongs to the access tables of a process, and is used only on the event loop. */
#ifndef FLOTILLA_SECURITY_QUOTA_H
#define FLOTILLA_SECURITY_QUOTA_H

#include "common/base/slice.h"
#include "common/env/env.h"

enum { QUOTA_NAME_MAX = 255 }; /* of a user or client id in an entity */

/* The numbers are stored in the metadata. */
enum quota_kind {
    QUOTA_PRODUCER_BYTE_RATE,
    QUOTA_CONSUMER_BYTE_RATE,
    QUOTA_REQUEST_PERCENTAGE,
    QUOTA_CONTROLLER_MUTATION_RATE,
    QUOTA_CONNECTION_CREATION_RATE,
    QUOTA_KINDS
};

/* Kafka's key: "producer_byte_rate". */
const char *quota_kind_name(enum quota_kind kind);
/* QUOTA_KINDS if there is no such key. */
enum quota_kind quota_kind_of(struct slice name);

enum quota_match { QUOTA_ABSENT, QUOTA_DEFAULT, QUOTA_NAMED };

struct quota_part {
    enum quota_match match;
    struct slice name; /* only with QUOTA_NAMED */
};

/* A user, a client id, both, or an address. */
struct quota_entity {
    struct quota_part user, client_id, ip;
};

/* Each returns NULL, or a sentence that says what is wrong. */
const char *quota_entity_check(const struct quota_entity *entity);
const char *quota_kind_check(const struct quota_entity *entity, enum quota_kind kind);
const char *quota_value_check(enum quota_kind kind, double value);

struct quota_table;

struct quota_table *quota_table_new(void);
void quota_table_free(struct quota_table *table);
/* Copies the names. Ignores an entity or a kind that fails its check above. A value that fails its
 * check, such as 0, removes the quota. */
void quota_table_set(struct quota_table *table, const struct quota_entity *entity,
                     enum quota_kind kind, double value);
bool quota_table_has(const struct quota_table *table, enum quota_kind kind);
/* How many values have been set or removed, which measures the work. */
uint64_t quota_table_indexed_total(const struct quota_table *table);

/* The quota that applies, and which clients share it. */
struct quota {
    double value;
    bool is_per_user, is_per_client_id;
};

/* Kafka's precedence: the user's own rows, then the default user's, then rows without a user.
 * Within each: the client id's row, then the default client id's, then the row without one. */
bool quota_table_find(const struct quota_table *table, enum quota_kind kind, struct slice user,
                      struct slice client_id, struct quota *out);
/* The connection_creation_rate of the address, or else the default one. */
bool quota_table_find_ip(const struct quota_table *table, const struct env_ip *ip, double *out);

#endif
