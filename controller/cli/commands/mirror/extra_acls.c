#include "controller/cli/commands/mirror/extra_acls.h"

#include "common/rpc/login.h"
#include "common/security/access_rows.h"
#include "common/security/mirror_access.h"

static bool is_local(const struct cli *cli, struct slice principal)
{
    struct slice type = slice_of_text("User:");
    struct slice user = slice_starts_with(principal, type)
                            ? slice_of(principal.at + type.n, principal.n - type.n)
                            : principal;
    const char *given;
    for (size_t i = 0; (given = args_repeated(cli->args, "local-principal", i)) != NULL; i++)
        if (slice_equal_text(principal, given) || slice_equal_text(user, given)) return true;
    return cli->credentials != NULL && slice_equal(user, cli->credentials->user);
}

static bool names_copied_topic(const struct extra_acls_opts *o, const struct stored_acl *row)
{
    const struct metadata_topic_result_array *topics = &o->source->metadata.topics;
    if (row->resource_type != ACL_RESOURCE_TOPIC) return false;
    if (row->pattern_type != ACL_PATTERN_PREFIXED)
        return remote_topic(o->source, row->resource_name) != NULL;
    for (uint32_t i = 0; i < topics->n; i++)
        if (slice_starts_with(topics->at[i].name, row->resource_name) &&
            inventory_is_copied(o->selection, &topics->at[i]))
            return true;
    return false;
}

static json_t *principals_of(const struct stored_acl_array *acls)
{
    json_t *set = json_object();
    for (uint32_t i = 0; i < acls->n; i++)
        json_object_setn_new_nocheck(set, (const char *)acls->at[i].principal.at,
                                     acls->at[i].principal.n, json_true());
    return set;
}

bool extra_acls_report(const struct extra_acls_opts *opts, struct findings *out)
{
    json_t *principals = principals_of(&opts->there);
    bool has_suspect = false;
    for (uint32_t i = 0; i < opts->here.n; i++) {
        const struct stored_acl *row = &opts->here.at[i];
        if (opts->there.n > 0 &&
            bsearch(row, opts->there.at, opts->there.n, sizeof *row, stored_acl_compare) != NULL)
            continue;
        char text[ACL_BINDING_TEXT_SIZE];
        struct acl_binding binding = access_acl_from_row(row);
        acl_binding_text(&binding, text);
        if (is_local(opts->source->cli, row->principal)) {
            findings_add(out, FINDING_NOTE, "acls", text, "only this cluster has it");
            continue;
        }
        bool is_suspect = row->permission == ACL_PERMISSION_ALLOW &&
                          (names_copied_topic(opts, row) ||
                           json_object_getn(principals, (const char *)row->principal.at,
                                            row->principal.n) != NULL);
        findings_add(
            out, is_suspect ? opts->suspect_kind : FINDING_WARNING, "acls", text,
            "only this cluster has it, so the source may have revoked it; delete it here with flotilla acl delete, or accept it with --local-principal");
        has_suspect |= is_suspect;
    }
    json_decref(principals);
    return has_suspect;
}
