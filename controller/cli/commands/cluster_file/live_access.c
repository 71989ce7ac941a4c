/* Reads users, ACLs and quotas. */
#include "common/base/assert.h"
#include "common/rpc/login.h"
#include "common/security/access_rows.h"
#include "common/security/quota.h"
#include "common/tls/tls.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "controller/cli/commands/security/acl_mode.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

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

static struct acl_binding binding_of(const struct describe_acls_resource *resource,
                                     const struct describe_acls_entry *e)
{
    return (struct acl_binding){ (enum acl_resource_type)resource->type,
                                 resource->name,
                                 (enum acl_pattern_type)resource->pattern_type,
                                 e->principal,
                                 e->host,
                                 (enum acl_operation)e->operation,
                                 (enum acl_permission)e->permission };
}

/* A listing marks the copies from one source. Nearly every cluster has at most one. */
static int read_copied_acls(struct live_reading *r)
{
    struct live_cluster *live = r->live;
    ARRAY_OF(struct live_copied_acl) copies = { 0 };
    int result = CLI_DONE;
    for (uint32_t k = 0; result == CLI_DONE && k < live->mirrors.n; k++) {
        const struct describe_mirrors_mirror *m = &live->mirrors.at[k];
        struct describe_acls_response acls = { 0 };
        struct err err;
        if (!live_mirror_copies(m, DECLARED_ACL)) continue;
        if (!inventory_marked_acls(&r->remote, m->source_cluster_id, r->arena, &acls, &err))
            result = cli_fail(r->cli, CLI_TIMED_OUT, "cannot read %s", err.text);
        for (uint32_t i = 0; i < acls.resources.n; i++) {
            const struct describe_acls_resource *resource = &acls.resources.at[i];
            for (uint32_t j = 0; j < resource->acls.n; j++)
                if (resource->acls.at[j].is_copy)
                    ARRAY_APPEND(&copies, (struct live_copied_acl){
                                              binding_of(resource, &resource->acls.at[j]),
                                              (const char *)m->name.at });
        }
    }
    live->copied_acls = arena_array(r->arena, copies.n + 1, sizeof *copies.at);
    ASSERT(live->copied_acls != NULL);
    for (size_t i = 0; i < copies.n; i++) live->copied_acls[live->copied_acls_n++] = copies.at[i];
    ARRAY_FREE(&copies);
    return result;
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
        for (uint32_t j = 0; j < resource->acls.n; j++)
            ARRAY_APPEND(&r->live->acls, binding_of(resource, &resource->acls.at[j]));
    }
    return read_copied_acls(r);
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

/* A mirror never changes a user that was created here. Only a broker tells which ones are copies. If it
 * cannot, every user that the mirror selects counts as one, because a new password would end the copying. */
static int mark_copied_users(struct live_reading *r, const struct describe_mirrors_mirror *m)
{
    struct describe_user_scram_credentials_request request = {
        .users.is_null = true, .wants_export = true, .mirror_cluster_id = m->source_cluster_id
    };
    struct broker_request q = { API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, BROKERS_ANY,
                                .request = &request };
    int failed = live_ask(r, &q, r->arena);
    if (failed != CLI_DONE) return failed;
    const struct describe_user_scram_credentials_response *users = q.response;
    json_t *own = json_object();
    for (uint32_t i = 0; i < users->results.n; i++)
        if (users->results.at[i].precedence != DESCRIBE_USER_SCRAM_CREDENTIALS_PRECEDENCE_CALLER)
            live_note(own, users->results.at[i].user, "");
    for (size_t i = 0; i < r->live->set.of[DECLARED_USER].n; i++) {
        struct declaration *d = r->live->set.of[DECLARED_USER].at[i];
        if (json_object_get(own, d->name) == NULL &&
            !mirror_patterns_match(&m->selection.user_excludes, slice_of_text(d->name)))
            live_put(r, &d->options, "mirror", (const char *)m->name.at);
    }
    json_decref(own);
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
    for (uint32_t i = 0; failed == CLI_DONE && i < r->live->mirrors.n; i++)
        if (live_mirror_copies(&r->live->mirrors.at[i], DECLARED_USER))
            failed = mark_copied_users(r, &r->live->mirrors.at[i]);
    return failed;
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

static const char *certificate_principal(struct live_reading *r, enum tls_user_name user_name)
{
    struct secure_peer self;
    if (!tls_own_identity(r->cli->tls, user_name, &self)) return NULL;
    if (self.kind != SECURE_PEER_USER && self.kind != SECURE_PEER_ADMIN) return NULL;
    return arena_printf(r->arena, "%s:%s", self.kind == SECURE_PEER_USER ? "User" : "Admin",
                        self.name);
}

static void identify_caller(struct live_reading *r)
{
    struct live_cluster *live = r->live;
    const struct credentials *login = r->cli->credentials;
    bool has_deny = false;
    if (login != NULL && login->token == NULL) {
        live->caller = arena_printf(r->arena, "User:%s", arena_text(r->arena, login->user));
    } else if (login == NULL && r->cli->tls == NULL) {
        live->caller = "User:ANONYMOUS";
    } else if (login == NULL) {
        live->caller = certificate_principal(r, TLS_USER_NAME_CN);
        live->caller_subject = certificate_principal(r, TLS_USER_NAME_DN);
    }
    for (size_t i = 0; i < r->files->of[DECLARED_ACL].n; i++)
        has_deny |= declared_find(&r->files->of[DECLARED_ACL].at[i]->options, "deny") != NULL;
    if (!has_deny || live->unknown_activity != NULL || !live->is_flotilla) return;
    struct slice caller = slice_of_text(live->caller),
                 subject = slice_of_text(live->caller_subject);
    live->is_caller_exempt =
        slice_has_prefix(caller, "Admin:") ||
        acl_mode_is_exempt(r->cli, caller.n > 0 ? caller : slice_of_text("")) ||
        (subject.n > 0 && acl_mode_is_exempt(r->cli, subject));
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
    if (r->files != NULL) identify_caller(r);
    for (size_t i = 0; result == CLI_DONE && i < sizeof parts / sizeof *parts; i++) {
        if (live_offers(r, parts[i].api_key, parts[i].version))
            result = parts[i].read(r);
        else
            r->live->unlisted[parts[i].kind] = TOO_OLD;
    }
    return result;
}
