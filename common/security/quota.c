#include "common/security/quota.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/security/distinguished_name.h"
#include "common/security/principal.h"

/* For each of the three parts its match, its length and its name. */
enum { KEY_BYTES_MAX = 3 * (2 + QUOTA_NAME_MAX) };
enum { SHAPES = 3 * 3 * 3 }; /* the combinations of their matches */

struct key {
    size_t n;
    uint8_t bytes[KEY_BYTES_MAX];
};

struct row {
    double values[QUOTA_KINDS]; /* 0 = not set */
    UT_hash_handle hh;
    uint8_t key[];
};

struct quota_table {
    struct row *rows;
    /* The numbers of values. A lookup skips the shapes that have none, so it costs nothing while no
     * quota is set. */
    uint32_t of_kind[QUOTA_KINDS], of_shape[QUOTA_KINDS][SHAPES];
    uint64_t indexed_total;
};

static const char *const KIND_NAMES[QUOTA_KINDS] = {
    [QUOTA_PRODUCER_BYTE_RATE] = "producer_byte_rate",
    [QUOTA_CONSUMER_BYTE_RATE] = "consumer_byte_rate",
    [QUOTA_REQUEST_PERCENTAGE] = "request_percentage",
    [QUOTA_CONTROLLER_MUTATION_RATE] = "controller_mutation_rate",
    [QUOTA_CONNECTION_CREATION_RATE] = "connection_creation_rate",
};

const char *quota_kind_name(enum quota_kind kind)
{
    ASSERT(kind < QUOTA_KINDS);
    return KIND_NAMES[kind];
}

enum quota_kind quota_kind_of(struct slice name)
{
    enum quota_kind kind = QUOTA_PRODUCER_BYTE_RATE;
    while (kind < QUOTA_KINDS && !slice_equal_text(name, KIND_NAMES[kind])) kind++;
    return kind;
}

static bool is_name_acceptable(struct quota_part part)
{
    return part.match != QUOTA_NAMED || (part.name.n > 0 && part.name.n <= QUOTA_NAME_MAX);
}

const char *quota_entity_check(const struct quota_entity *entity)
{
    bool names_client =
        entity->user.match != QUOTA_ABSENT || entity->client_id.match != QUOTA_ABSENT;
    struct env_ip ip;
    if (!names_client && entity->ip.match == QUOTA_ABSENT)
        return "The quota entity is empty; name a user, a client id or an IP address.";
    if (names_client && entity->ip.match != QUOTA_ABSENT)
        return "An IP address cannot be combined with a user or client id in a quota entity.";
    if (!is_name_acceptable(entity->user) || !is_name_acceptable(entity->client_id))
        return "The user and client id of a quota entity must have 1 to 255 bytes.";
    if (entity->ip.match == QUOTA_NAMED && !ip_parse(entity->ip.name, &ip))
        return "The IP address of a quota entity must be a numeric IPv4 or IPv6 address.";
    return NULL;
}

const char *quota_kind_check(const struct quota_entity *entity, enum quota_kind kind)
{
    bool is_ip = entity->ip.match != QUOTA_ABSENT;
    if (kind >= QUOTA_KINDS) return "The quota key is unknown.";
    if (is_ip == (kind == QUOTA_CONNECTION_CREATION_RATE)) return NULL;
    return is_ip ? "An IP address can only have a connection_creation_rate."
                 : "Only an IP address can have a connection_creation_rate.";
}

const char *quota_value_check(enum quota_kind kind, double value)
{
    bool is_fractional = kind == QUOTA_REQUEST_PERCENTAGE || kind == QUOTA_CONTROLLER_MUTATION_RATE;
    if (!(value > 0)) return "A quota must be greater than 0."; /* also true for NaN */
    if (value > (kind == QUOTA_CONNECTION_CREATION_RATE ? (double)INT32_MAX : (double)INT64_MAX))
        return "The quota is too large.";
    if (!is_fractional && value != (double)(uint64_t)value)
        return "A byte rate or connection rate must be a whole number.";
    return NULL;
}

struct quota_table *quota_table_new(void)
{
    struct quota_table *table = calloc(1, sizeof *table);
    ASSERT(table != NULL);
    return table;
}

void quota_table_free(struct quota_table *table)
{
    if (table == NULL) return;
    struct row *row = table->rows;
    HASH_CLEAR(hh, table->rows);
    while (row != NULL) {
        struct row *next = row->hh.next;
        free(row);
        row = next;
    }
    free(table);
}

static unsigned shape_of(const struct quota_entity *entity)
{
    return entity->user.match * 9 + entity->client_id.match * 3 + entity->ip.match;
}

static void key_append(struct key *key, struct quota_part part)
{
    size_t n = part.match == QUOTA_NAMED ? part.name.n : 0;
    ASSERT(n <= QUOTA_NAME_MAX);
    key->bytes[key->n++] = (uint8_t)part.match;
    key->bytes[key->n++] = (uint8_t)n;
    if (n > 0) memcpy(key->bytes + key->n, part.name.at, n);
    key->n += n;
}

/* Here the name of an address is its 16 bytes, because one address has many spellings. */
static struct row *find_row(const struct quota_table *table, const struct quota_entity *entity,
                            struct key *key)
{
    struct row *row;
    key->n = 0;
    key_append(key, entity->user);
    key_append(key, entity->client_id);
    key_append(key, entity->ip);
    HASH_FIND(hh, table->rows, key->bytes, key->n, row);
    return row;
}

void quota_table_set(struct quota_table *table, const struct quota_entity *entity,
                     enum quota_kind kind, double value)
{
    if (quota_entity_check(entity) != NULL || quota_kind_check(entity, kind) != NULL) return;
    if (quota_value_check(kind, value) != NULL) value = 0;
    struct quota_entity canonical = *entity;
    struct env_ip ip;
    struct key key;
    if (entity->ip.match == QUOTA_NAMED && ip_parse(entity->ip.name, &ip))
        canonical.ip.name = slice_of(ip.bytes, sizeof ip.bytes);
    struct row *row = find_row(table, &canonical, &key);
    if (row == NULL) {
        row = calloc(1, sizeof *row + key.n);
        ASSERT(row != NULL);
        memcpy(row->key, key.bytes, key.n);
        HASH_ADD_KEYPTR(hh, table->rows, row->key, key.n, row);
    }
    int added = (value > 0) - (row->values[kind] > 0);
    table->of_kind[kind] += (uint32_t)added;
    table->of_shape[kind][shape_of(entity)] += (uint32_t)added;
    table->indexed_total++;
    row->values[kind] = value;
    for (enum quota_kind other = 0; other < QUOTA_KINDS; other++)
        if (row->values[other] > 0) return;
    HASH_DEL(table->rows, row);
    free(row);
}

bool quota_table_has(const struct quota_table *table, enum quota_kind kind)
{
    return table->of_kind[kind] > 0;
}

uint64_t quota_table_indexed_total(const struct quota_table *table)
{
    return table->indexed_total;
}

static double value_of(const struct quota_table *table, const struct quota_entity *entity,
                       enum quota_kind kind)
{
    struct key key;
    if (table->of_shape[kind][shape_of(entity)] == 0 || !is_name_acceptable(entity->user) ||
        !is_name_acceptable(entity->client_id))
        return 0;
    const struct row *row = find_row(table, entity, &key);
    return row != NULL ? row->values[kind] : 0;
}

bool quota_table_find(const struct quota_table *table, enum quota_kind kind, struct slice user,
                      struct slice client_id, struct quota *out)
{
    static const enum quota_match order[3] = { QUOTA_NAMED, QUOTA_DEFAULT, QUOTA_ABSENT };
    char storage[PRINCIPAL_TEXT_SIZE];
    struct slice former = distinguished_name_former(user, storage);
    for (size_t i = 0; i < 9 && quota_table_has(table, kind); i++) {
        struct quota_entity entity = { .user = { order[i / 3], user },
                                       .client_id = { order[i % 3], client_id } };
        *out = (struct quota){ .value = value_of(table, &entity, kind),
                               .is_per_user = entity.user.match != QUOTA_ABSENT,
                               .is_per_client_id = entity.client_id.match != QUOTA_ABSENT };
        if (out->value == 0 && former.n > 0 && entity.user.match == QUOTA_NAMED) {
            entity.user.name = former;
            out->value = value_of(table, &entity, kind);
        }
        if (out->value > 0) return true;
    }
    return false;
}

bool quota_table_find_ip(const struct quota_table *table, const struct env_ip *ip, double *out)
{
    struct quota_entity entity = { .ip = { QUOTA_NAMED, slice_of(ip->bytes, sizeof ip->bytes) } };
    *out = value_of(table, &entity, QUOTA_CONNECTION_CREATION_RATE);
    if (*out > 0) return true;
    entity.ip.match = QUOTA_DEFAULT;
    *out = value_of(table, &entity, QUOTA_CONNECTION_CREATION_RATE);
    return *out > 0;
}
