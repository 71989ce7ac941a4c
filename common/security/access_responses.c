#include "common/security/access_responses.h"

#include <stdlib.h>

#include "common/security/access_rows.h"
#include "common/security/principal.h"
#include "proto/kafka_error.h"

static struct access_error error_of(enum kafka_error code, const char *message)
{
    return (struct access_error){ (int16_t)code, slice_of_text(message) };
}

/* ---- DescribeAcls ---- */

static bool is_same_pattern(const struct acl_binding *a, const struct acl_binding *b)
{
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type &&
           slice_equal(a->resource_name, b->resource_name);
}

static bool list_acls(const struct acl_set *acls, const struct acl_filter *filter,
                      struct arena *arena, struct describe_acls_resource_array *out)
{
    uint32_t n = (uint32_t)acl_set_count_matches(acls, filter);
    struct describe_acls_entry_array entries;
    if (!describe_acls_entry_array_init(&entries, arena, n) ||
        !describe_acls_resource_array_init(out, arena, n))
        return false;
    out->n = entries.n = 0;
    const struct acl_binding *previous = NULL;
    struct acl_cursor cursor = acl_set_select(acls, filter);
    for (const struct acl_binding *acl; (acl = acl_cursor_next(&cursor)) != NULL;) {
        if (previous == NULL || !is_same_pattern(previous, acl))
            out->at[out->n++] = (struct describe_acls_resource){
                .type = (int8_t)acl->resource_type,
                .name = acl->resource_name,
                .pattern_type = (int8_t)acl->pattern_type,
                .acls = { .at = &entries.at[entries.n] },
            };
        entries.at[entries.n++] = (struct describe_acls_entry){
            .principal = acl->principal,
            .host = acl->host,
            .operation = (int8_t)acl->operation,
            .permission = (int8_t)acl->permission,
        };
        out->at[out->n - 1].acls.n++;
        previous = acl;
    }
    return true;
}

bool access_describe_acls(const struct access *access, const struct describe_acls_request *request,
                          struct access_error refusal, struct arena *arena,
                          struct describe_acls_response *out)
{
    struct acl_filter filter = {
        .resource_type = (enum acl_resource_type)request->resource_type,
        .resource_name = request->resource_name,
        .pattern_type = (enum acl_pattern_type)request->pattern_type,
        .principal = request->principal,
        .host = request->host,
        .operation = (enum acl_operation)request->operation,
        .permission = (enum acl_permission)request->permission,
    };
    struct err err;
    if (refusal.code == 0 && acl_filter_check(&filter, &err) != STATUS_OK)
        refusal = error_of(KAFKA_INVALID_REQUEST, arena_text(arena, slice_of_text(err.text)));
    describe_acls_response_init(out);
    out->error_code = refusal.code;
    out->error_message = refusal.message;
    return refusal.code != 0 || list_acls(access_acls(access), &filter, arena, &out->resources);
}

/* ---- DescribeUserScramCredentials ---- */

static int compare_described_users(const void *left, const void *right)
{
    const struct describe_user_scram_credentials_result *a = left, *b = right;
    return slice_compare(a->user, b->user);
}

static void fail_user(struct describe_user_scram_credentials_result *result,
                      struct access_error error)
{
    result->error_code = error.code;
    result->error_message = error.message;
}

static bool name_all_users(const struct access *access, struct arena *arena,
                           struct describe_user_scram_credentials_result_array *out)
{
    const struct stored_credential_array *rows = &access_rows(access)->credentials;
    if (!describe_user_scram_credentials_result_array_init(out, arena, rows->n)) return false;
    out->n = 0;
    for (uint32_t i = 0; i < rows->n; i++)
        if (i == 0 || !slice_equal(rows->at[i - 1].user, rows->at[i].user))
            out->at[out->n++].user = rows->at[i].user;
    return true;
}

static bool name_requested_users(const struct describe_user_scram_credentials_request *request,
                                 struct arena *arena,
                                 struct describe_user_scram_credentials_result_array *out)
{
    uint32_t n = request->users.n;
    if (!describe_user_scram_credentials_result_array_init(out, arena, n)) return false;
    for (uint32_t i = 0; i < n; i++) out->at[i].user = request->users.at[i].name;
    if (n > 1) qsort(out->at, n, sizeof *out->at, compare_described_users);
    out->n = 0;
    for (uint32_t i = 0; i < n; i++) {
        if (out->n > 0 && slice_equal(out->at[out->n - 1].user, out->at[i].user))
            fail_user(&out->at[out->n - 1],
                      error_of(KAFKA_DUPLICATE_RESOURCE, "The request names this user twice."));
        else
            out->at[out->n++].user = out->at[i].user;
    }
    return true;
}

static bool describe_user(const struct access *access, struct arena *arena,
                          struct describe_user_scram_credentials_result *result)
{
    struct describe_user_scram_credentials_info_array *infos = &result->credentials;
    if (!describe_user_scram_credentials_info_array_init(infos, arena, SCRAM_SHA_512)) return false;
    infos->n = 0;
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
        const struct scram_credential *credential = access_credential(access, result->user, m);
        if (credential == NULL) continue;
        infos->at[infos->n].mechanism = (int8_t)m;
        infos->at[infos->n++].iterations = (int32_t)credential->iterations;
    }
    if (infos->n == 0)
        fail_user(result, error_of(KAFKA_RESOURCE_NOT_FOUND, "The user has no SCRAM credential."));
    return true;
}

static bool list_key_ids(const struct access *access, struct arena *arena,
                         struct describe_user_scram_credentials_result *result)
{
    struct stored_access_key_array keys = access_keys_of(access, result->user);
    if (keys.n == 0) return true;
    struct slice *ids = arena_array(arena, keys.n, sizeof *ids);
    if (ids == NULL) return false;
    for (uint32_t i = 0; i < keys.n; i++) ids[i] = keys.at[i].key_id;
    result->access_key_ids = (struct string_array){ .at = ids, .n = keys.n };
    return true;
}

bool access_describe_users(const struct access *access,
                           const struct describe_user_scram_credentials_request *request,
                           struct access_error refusal, struct arena *arena,
                           struct describe_user_scram_credentials_response *out)
{
    if (refusal.code == 0 && access_lacks_credentials(access))
        refusal =
            error_of(KAFKA_INVALID_REQUEST,
                     "This broker has no credentials, because controllers send them only over "
                     "TLS or loopback. Configure tls.cluster.");
    describe_user_scram_credentials_response_init(out);
    out->error_code = refusal.code;
    out->error_message = refusal.message;
    out->lists_access_keys = request->wants_access_keys && refusal.code == 0;
    bool wants_all = request->users.n == 0 && refusal.code == 0;
    if (wants_all ? !name_all_users(access, arena, &out->results)
                  : !name_requested_users(request, arena, &out->results))
        return false;
    for (uint32_t i = 0; i < out->results.n; i++) {
        struct describe_user_scram_credentials_result *result = &out->results.at[i];
        if (refusal.code != 0) fail_user(result, refusal);
        if (result->error_code == 0 && !describe_user(access, arena, result)) return false;
        if (out->lists_access_keys && !list_key_ids(access, arena, result)) return false;
    }
    return true;
}

/* ---- DescribeClientQuotas ---- */

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

/* A part that matches any name is QUOTA_NAMED with a null name. */
static struct access_error add_component(const struct describe_client_quotas_component *component,
                                         struct quota_entity *filter)
{
    struct quota_part *part = access_quota_part(filter, component->entity_type);
    if (part == NULL)
        return error_of(component->entity_type.n == 0 ? KAFKA_INVALID_REQUEST
                                                      : KAFKA_UNSUPPORTED_VERSION,
                        "The entity type must be user, client-id or ip.");
    if (part->match != QUOTA_ABSENT)
        return error_of(KAFKA_INVALID_REQUEST, "The filter names an entity type twice.");
    if (component->match_type < MATCH_EXACT || component->match_type > MATCH_ANY)
        return error_of(KAFKA_INVALID_REQUEST, "The match type is unknown.");
    if ((component->match_type == MATCH_EXACT) == slice_is_null(component->match))
        return error_of(KAFKA_INVALID_REQUEST,
                        "An exact match needs a name, and the other match types take none.");
    part->match = component->match_type == MATCH_DEFAULT ? QUOTA_DEFAULT : QUOTA_NAMED;
    part->name = component->match;
    if (filter->ip.match != QUOTA_ABSENT &&
        (filter->user.match != QUOTA_ABSENT || filter->client_id.match != QUOTA_ABSENT))
        return error_of(KAFKA_INVALID_REQUEST,
                        "An IP address cannot be combined with a user or client id in a filter.");
    return error_of(KAFKA_NONE, NULL);
}

static bool part_matches(const struct quota_part *filter, const struct quota_part *part,
                         bool is_strict)
{
    if (filter->match == QUOTA_ABSENT) return !is_strict || part->match == QUOTA_ABSENT;
    if (filter->match == QUOTA_DEFAULT) return part->match == QUOTA_DEFAULT;
    if (slice_is_null(filter->name)) return part->match != QUOTA_ABSENT;
    return part->match == QUOTA_NAMED && slice_equal(filter->name, part->name);
}

static void add_part(struct describe_client_quotas_entity_array *to, const char *type,
                     const struct quota_part *part)
{
    if (part->match == QUOTA_ABSENT) return;
    to->at[to->n].type = slice_of_text(type);
    to->at[to->n++].name = part->match == QUOTA_NAMED ? part->name : SLICE_NULL;
}

static bool begin_entry(const struct quota_entity *entity, struct arena *arena,
                        struct describe_client_quotas_entry *entry)
{
    if (!describe_client_quotas_entity_array_init(&entry->entity, arena, 3) ||
        !describe_client_quotas_value_array_init(&entry->values, arena, QUOTA_KINDS))
        return false;
    entry->entity.n = entry->values.n = 0;
    add_part(&entry->entity, ACCESS_ENTITY_USER, &entity->user);
    add_part(&entry->entity, ACCESS_ENTITY_CLIENT_ID, &entity->client_id);
    add_part(&entry->entity, ACCESS_ENTITY_IP, &entity->ip);
    return true;
}

static bool list_quotas(const struct stored_quota_array *rows, const struct quota_entity *filter,
                        bool is_strict, struct arena *arena,
                        struct describe_client_quotas_response *out)
{
    if (!describe_client_quotas_entry_array_init(&out->entries, arena, rows->n)) return false;
    out->entries.n = 0;
    struct quota_entity previous = { 0 };
    struct describe_client_quotas_entry *entry = NULL;
    for (uint32_t i = 0; i < rows->n; i++) {
        struct quota_entity entity = access_quota_entity(&rows->at[i]);
        if (!part_matches(&filter->user, &entity.user, is_strict) ||
            !part_matches(&filter->client_id, &entity.client_id, is_strict) ||
            !part_matches(&filter->ip, &entity.ip, is_strict))
            continue;
        if (entry == NULL || entry->values.n == QUOTA_KINDS ||
            access_quota_entity_compare(&previous, &entity) != 0) {
            entry = &out->entries.at[out->entries.n++];
            if (!begin_entry(&entity, arena, entry)) return false;
        }
        entry->values.at[entry->values.n].key = rows->at[i].key;
        entry->values.at[entry->values.n++].value = rows->at[i].value;
        previous = entity;
    }
    return true;
}

bool access_describe_quotas(const struct access *access,
                            const struct describe_client_quotas_request *request,
                            struct access_error refusal, struct arena *arena,
                            struct describe_client_quotas_response *out)
{
    struct quota_entity filter = { 0 };
    for (uint32_t i = 0; i < request->components.n && refusal.code == 0; i++)
        refusal = add_component(&request->components.at[i], &filter);
    describe_client_quotas_response_init(out);
    out->error_code = refusal.code;
    out->error_message = refusal.message;
    out->entries.is_null = refusal.code != 0;
    if (refusal.code != 0) return true;
    struct env_ip ip;
    char canonical[IP_TEXT_SIZE];
    if (filter.ip.name.n > 0 && ip_parse(filter.ip.name, &ip))
        filter.ip.name = slice_of_text(ip_text(&ip, canonical));
    return list_quotas(&access_rows(access)->quotas, &filter, request->is_strict, arena, out);
}

/* ---- one result for all items ---- */

bool access_create_acls_results(const struct create_acls_request *request,
                                struct access_error error, struct arena *arena,
                                struct create_acls_response *out)
{
    create_acls_response_init(out);
    if (!create_acls_result_array_init(&out->results, arena, request->creations.n)) return false;
    for (uint32_t i = 0; i < out->results.n; i++) {
        out->results.at[i].error_code = error.code;
        out->results.at[i].error_message = error.message;
    }
    return true;
}

bool access_delete_acls_results(const struct delete_acls_request *request,
                                struct access_error error, struct arena *arena,
                                struct delete_acls_response *out)
{
    delete_acls_response_init(out);
    if (!delete_acls_result_array_init(&out->results, arena, request->filters.n)) return false;
    for (uint32_t i = 0; i < out->results.n; i++) {
        out->results.at[i].error_code = error.code;
        out->results.at[i].error_message = error.message;
    }
    return true;
}

static int compare_altered_users(const void *left, const void *right)
{
    const struct alter_user_scram_credentials_result *a = left, *b = right;
    return slice_compare(a->user, b->user);
}

bool access_alter_users_results(const struct alter_user_scram_credentials_request *request,
                                struct access_error error, struct arena *arena,
                                struct alter_user_scram_credentials_response *out)
{
    struct alter_user_scram_credentials_result_array *results = &out->results;
    uint32_t deletions = request->deletions.n, n = deletions + request->upsertions.n;
    alter_user_scram_credentials_response_init(out);
    if (!alter_user_scram_credentials_result_array_init(results, arena, n)) return false;
    for (uint32_t i = 0; i < n; i++)
        results->at[i] = (struct alter_user_scram_credentials_result){
            .user = i < deletions ? request->deletions.at[i].name
                                  : request->upsertions.at[i - deletions].name,
            .error_code = error.code,
            .error_message = error.message,
        };
    if (n > 1) qsort(results->at, n, sizeof *results->at, compare_altered_users);
    results->n = 0;
    for (uint32_t i = 0; i < n; i++)
        if (i == 0 || !slice_equal(results->at[results->n - 1].user, results->at[i].user))
            results->at[results->n++] = results->at[i];
    return true;
}

bool access_alter_quotas_results(const struct alter_client_quotas_request *request,
                                 struct access_error error, struct arena *arena,
                                 struct alter_client_quotas_response *out)
{
    alter_client_quotas_response_init(out);
    if (!alter_client_quotas_result_array_init(&out->entries, arena, request->entries.n))
        return false;
    for (uint32_t i = 0; i < out->entries.n; i++) {
        out->entries.at[i].error_code = error.code;
        out->entries.at[i].error_message = error.message;
        out->entries.at[i].entity = request->entries.at[i].entity;
    }
    return true;
}

bool access_list_revocations(const struct access *access, struct arena *arena, struct slice *out)
{
    const struct stored_revocation_array *rows = &access_rows(access)->revocations;
    *out = slice_of("", 0);
    if (rows->n == 0) return true;
    uint8_t(*all)[ACCESS_FINGERPRINT_BYTES] = arena_array(arena, rows->n, sizeof *all);
    if (all == NULL) return false;
    for (uint32_t i = 0; i < rows->n; i++) memcpy(all[i], rows->at[i].fingerprint.at, sizeof *all);
    *out = slice_of(all, rows->n * sizeof *all);
    return true;
}
