#include "common/security/access_rows.h"

#include "common/base/assert.h"
#include "common/security/principal.h"

static_assert((int)STORED_MATCH_ABSENT == QUOTA_ABSENT &&
                  (int)STORED_MATCH_DEFAULT == QUOTA_DEFAULT &&
                  (int)STORED_MATCH_EXACT == QUOTA_NAMED,
              "a stored match converts by its number");

bool access_credential_from_row(const struct stored_credential *row, struct scram_credential *out)
{
    if (row->mechanism != SCRAM_SHA_256 && row->mechanism != SCRAM_SHA_512) return false;
    enum scram_mechanism mechanism = (enum scram_mechanism)row->mechanism;
    size_t key_bytes = scram_key_bytes(mechanism);
    if (row->iterations < SCRAM_ITERATIONS_MIN || row->iterations > SCRAM_ITERATIONS_MAX ||
        row->salt.n == 0 || row->salt.n > SCRAM_SALT_BYTES_MAX || row->stored_key.n != key_bytes ||
        row->server_key.n != key_bytes)
        return false;
    *out = (struct scram_credential){ .mechanism = mechanism,
                                      .iterations = (uint32_t)row->iterations,
                                      .salt_bytes = row->salt.n };
    memcpy(out->salt, row->salt.at, row->salt.n);
    memcpy(out->stored_key, row->stored_key.at, key_bytes);
    memcpy(out->server_key, row->server_key.at, key_bytes);
    return true;
}

struct stored_credential access_credential_to_row(struct slice user,
                                                  const struct scram_credential *credential)
{
    size_t key_bytes = scram_key_bytes(credential->mechanism);
    return (struct stored_credential){
        .user = user,
        .mechanism = (int8_t)credential->mechanism,
        .iterations = (int32_t)credential->iterations,
        .salt = slice_of(credential->salt, credential->salt_bytes),
        .stored_key = slice_of(credential->stored_key, key_bytes),
        .server_key = slice_of(credential->server_key, key_bytes),
    };
}

struct acl_binding access_acl_from_row(const struct stored_acl *row)
{
    return (struct acl_binding){
        .resource_type = (enum acl_resource_type)row->resource_type,
        .resource_name = row->resource_name,
        .pattern_type = (enum acl_pattern_type)row->pattern_type,
        .principal = row->principal,
        .host = row->host,
        .operation = (enum acl_operation)row->operation,
        .permission = (enum acl_permission)row->permission,
    };
}

struct stored_acl access_acl_to_row(const struct acl_binding *binding)
{
    return (struct stored_acl){
        .resource_type = (int8_t)binding->resource_type,
        .resource_name = binding->resource_name,
        .pattern_type = (int8_t)binding->pattern_type,
        .principal = binding->principal,
        .host = binding->host,
        .operation = (int8_t)binding->operation,
        .permission = (int8_t)binding->permission,
    };
}

struct quota_entity access_quota_entity(const struct stored_quota *row)
{
    return (struct quota_entity){
        .user = { (enum quota_match)row->user_match, row->user },
        .client_id = { (enum quota_match)row->client_id_match, row->client_id },
        .ip = { (enum quota_match)row->ip_match, row->ip },
    };
}

static struct slice stored_name(const struct quota_part *part)
{
    return part->match == QUOTA_NAMED ? part->name : slice_of_text("");
}

struct stored_quota access_quota_to_row(const struct quota_entity *entity, enum quota_kind kind,
                                        double value)
{
    return (struct stored_quota){
        .user_match = (enum stored_match)entity->user.match,
        .user = stored_name(&entity->user),
        .client_id_match = (enum stored_match)entity->client_id.match,
        .client_id = stored_name(&entity->client_id),
        .ip_match = (enum stored_match)entity->ip.match,
        .ip = stored_name(&entity->ip),
        .key = slice_of_text(quota_kind_name(kind)),
        .value = value,
    };
}

struct quota_part *access_quota_part(struct quota_entity *entity, struct slice type)
{
    if (slice_equal_text(type, ACCESS_ENTITY_USER)) return &entity->user;
    if (slice_equal_text(type, ACCESS_ENTITY_CLIENT_ID)) return &entity->client_id;
    return slice_equal_text(type, ACCESS_ENTITY_IP) ? &entity->ip : NULL;
}

static int compare_parts(const struct quota_part *a, const struct quota_part *b)
{
    if (a->match != b->match) return (int)a->match - (int)b->match;
    return slice_compare(stored_name(a), stored_name(b));
}

int access_quota_entity_compare(const struct quota_entity *a, const struct quota_entity *b)
{
    int order = compare_parts(&a->user, &b->user);
    if (order == 0) order = compare_parts(&a->client_id, &b->client_id);
    return order != 0 ? order : compare_parts(&a->ip, &b->ip);
}

const char *access_quota_add_part(struct quota_entity *entity, struct slice type, struct slice name)
{
    struct quota_part *part = access_quota_part(entity, type);
    if (part == NULL) return "The entity type must be user, client-id or ip.";
    if (part->match != QUOTA_ABSENT) return "The entity names an entity type twice.";
    part->match = slice_is_null(name) ? QUOTA_DEFAULT : QUOTA_NAMED;
    part->name = name;
    return NULL;
}

const char *access_quota_finish_entity(struct quota_entity *entity, struct arena *arena)
{
    const char *why = quota_entity_check(entity);
    struct env_ip ip;
    if (why != NULL || entity->ip.match != QUOTA_NAMED || !ip_parse(entity->ip.name, &ip))
        return why;
    char *text = arena_alloc(arena, IP_TEXT_SIZE);
    if (text == NULL) return "The request needs too much memory. Split it into smaller requests.";
    entity->ip.name = slice_of_text(ip_text(&ip, text));
    return NULL;
}
