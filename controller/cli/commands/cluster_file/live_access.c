/* Reads users, ACLs and quotas. */
#include "common/rpc/login.h"
#include "common/security/access_rows.h"
#include "common/security/quota.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

#define TOO_OLD "this version of Kafka cannot list them"

/* Without an error code, there was no response. */
static int note_unlisted(struct live_reading *r, enum declaration_kind kind, int16_t error_code,
                         const char *denial, const struct err *err)
{
    if (error_code == 0) return cli_fail(r->cli, CLI_TIMED_OUT, "cannot read %s", err->text);
    r->live->unlisted[kind] = error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED
                                  ? denial
                                  : arena_printf(r->arena, "%s", err->text);
    return CLI_DONE;
}

static int read_acls(struct live_reading *r)
{
    struct describe_acls_response acls = { 0 };
    struct err err;
    r->live->has_authorizer = true;
    if (!inventory_acls(&r->remote, r->arena, &acls, &err))
        return note_unlisted(r, DECLARED_ACL, acls.error_code,
                             "listing them needs Describe on the cluster", &err);
    r->live->has_authorizer = acls.error_code != KAFKA_SECURITY_DISABLED;
    for (uint32_t i = 0; i < acls.resources.n; i++) {
        const struct describe_acls_resource *resource = &acls.resources.at[i];
        for (uint32_t j = 0; j < resource->acls.n; j++) {
            const struct describe_acls_entry *e = &resource->acls.at[j];
            ARRAY_APPEND(&r->live->acls,
                         (struct acl_binding){
                             (enum acl_resource_type)resource->type, resource->name,
                             (enum acl_pattern_type)resource->pattern_type, e->principal, e->host,
                             (enum acl_operation)e->operation,
                             (enum acl_permission)e->permission });
        }
    }
    return CLI_DONE;
}

static void take_user(struct live_reading *r, struct slice name)
{
    const char *text =
        r->files != NULL || live_selects(r, name) ? live_text(r, DECLARED_USER, name) : NULL;
    if (text != NULL) live_declare(r, DECLARED_USER, text);
}

static int read_kafka_users(struct live_reading *r)
{
    struct err err;
    const char *name;
    size_t name_bytes;
    json_t *users = inventory_users(&r->remote, &err), *mechanisms;
    if (users == NULL) r->live->unlisted[DECLARED_USER] = arena_printf(r->arena, "%s", err.text);
    json_object_keylen_foreach(users, name, name_bytes, mechanisms)
        take_user(r, slice_of(name, name_bytes));
    json_decref(users);
    return CLI_DONE;
}

/* Without TLS between the nodes, only the controllers have the users. A broker then refuses with
 * INVALID_REQUEST, and an export through it is complete enough, because no user can log in there. */
static int read_users(struct live_reading *r)
{
    static const struct exchange describe = { .api_key = API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                              .is_idempotent = true };
    struct describe_user_scram_credentials_request request = { .users.is_null = true };
    struct describe_user_scram_credentials_response users;
    if (!r->live->is_flotilla) return read_kafka_users(r);
    int failed = cli_ask(r->cli, &describe, &request, &users);
    if (failed != CLI_DONE) return failed;
    if (users.error_code == KAFKA_INVALID_REQUEST && r->files == NULL)
        live_cluster_remark(r->live, DECLARED_USER,
                            "all: without TLS between the nodes, only --controllers lists them");
    else if (users.error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        r->live->unlisted[DECLARED_USER] = "listing the users needs Describe on the cluster";
    else if (users.error_code != 0)
        r->live->unlisted[DECLARED_USER] = live_explain(r, users.error_code, users.error_message);
    for (uint32_t i = 0; i < users.results.n; i++) take_user(r, users.results.at[i].user);
    return CLI_DONE;
}

/* ---- quotas ---- */

static const struct client_option {
    const char *type, *named, *by_default;
} client_options[] = {
    { ACCESS_ENTITY_USER, "for-user", "default-user" },
    { ACCESS_ENTITY_CLIENT_ID, "client-id", "default-client-id" },
    { ACCESS_ENTITY_IP, "ip", "default-ip" },
};
enum { CLIENT_OPTIONS = sizeof client_options / sizeof *client_options };

/* A quota has the name of its user, or else of its client id or address. A default has none. */
static bool selects_quota(const struct live_reading *r, const struct declared_value *clients,
                          size_t n)
{
    for (size_t i = 0; r->files == NULL && i < n; i++)
        if (!slice_has_prefix(slice_of_text(clients[i].key), "default-"))
            return live_selects(r, slice_of_text(clients[i].text));
    return r->files != NULL || live_selects(r, slice_of_text(""));
}

/* The shortest text that reads back as the same number. */
static const char *number_text(struct live_reading *r, double value)
{
    const char *text = arena_printf(r->arena, "%.15g", value);
    if (value >= 1e15) return arena_printf(r->arena, "%.0f", value);
    return strtod(text, NULL) == value ? text : arena_printf(r->arena, "%.17g", value);
}

static void take_quota(struct live_reading *r, const struct describe_client_quotas_entry *entry)
{
    struct declared_value clients[CLIENT_OPTIONS];
    size_t n = 0;
    for (const struct client_option *part = client_options; part < client_options + CLIENT_OPTIONS;
         part++)
        for (uint32_t i = 0; i < entry->entity.n && n < CLIENT_OPTIONS; i++) {
            struct slice name = entry->entity.at[i].name;
            if (!slice_equal_text(entry->entity.at[i].type, part->type)) continue;
            clients[n] =
                slice_is_null(name)
                    ? (struct declared_value){ part->by_default, .text = "true" }
                    : (struct declared_value){ part->named,
                                               .text = live_text(r, DECLARED_QUOTA, name) };
            if (clients[n++].text == NULL) return;
        }
    if (n == 0 || !selects_quota(r, clients, n)) return;
    struct declaration *d = live_declare(r, DECLARED_QUOTA, "");
    for (size_t i = 0; i < n; i++) live_put(r, &d->options, clients[i].key, clients[i].text);
    for (uint32_t i = 0; i < entry->values.n; i++) {
        const struct describe_client_quotas_value *v = &entry->values.at[i];
        live_put_setting(r, d, v->key, slice_of_text(number_text(r, v->value)),
                         quota_kind_of(v->key) == QUOTA_KINDS ? "Flotilla has no such quota"
                                                              : NULL);
    }
}

static int read_quotas(struct live_reading *r)
{
    struct describe_client_quotas_response quotas = { 0 };
    struct err err;
    if (!inventory_quotas(&r->remote, r->arena, &quotas, &err))
        return note_unlisted(r, DECLARED_QUOTA, quotas.error_code,
                             "listing them needs DescribeConfigs on the cluster", &err);
    for (uint32_t i = 0; i < quotas.entries.n; i++) take_quota(r, &quotas.entries.at[i]);
    return CLI_DONE;
}

/* ---- all ---- */

static const char *caller_of(struct live_reading *r)
{
    const struct credentials *login = r->cli->credentials;
    if (login == NULL) return r->cli->tls == NULL ? "User:ANONYMOUS" : NULL;
    if (login->token != NULL) return NULL;
    return arena_printf(r->arena, "User:%s", arena_text(r->arena, login->user));
}

int live_read_access(struct live_reading *r)
{
    static const struct {
        enum declaration_kind kind;
        int16_t api_key, version;
        int (*read)(struct live_reading *r);
    } parts[] = {
        { DECLARED_USER, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, read_users },
        { DECLARED_ACL, API_DESCRIBE_ACLS, 3, read_acls },
        { DECLARED_QUOTA, API_DESCRIBE_CLIENT_QUOTAS, 1, read_quotas },
    };
    int result = CLI_DONE;
    r->live->caller = caller_of(r);
    for (size_t i = 0; result == CLI_DONE && i < sizeof parts / sizeof *parts; i++) {
        if (live_offers(r, parts[i].api_key, parts[i].version))
            result = parts[i].read(r);
        else
            r->live->unlisted[parts[i].kind] = TOO_OLD;
    }
    return result;
}
