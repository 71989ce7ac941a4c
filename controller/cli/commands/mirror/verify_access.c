/* Compares ACLs, quotas and users, in both directions. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/access_rows.h"
#include "common/security/group_list.h"
#include "common/security/mirror_access.h"
#include "controller/cli/client/access_client.h"
#include "controller/cli/commands/mirror/access_keys.h"
#include "controller/cli/commands/mirror/extra_acls.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/passwords.h"
#include "controller/cli/commands/mirror/verify.h"
#include "controller/inventory/mirror_inventory.h"
#include "proto/mirror_selection.h"

static void report_unchecked(struct verification *v, const char *area, const struct err *err)
{
    findings_add(v->findings, FINDING_UNCHECKED, area, NULL, "%s (--skip %s leaves them out)",
                 err->text, area);
}

static void report_refusals(struct verification *v, const char *area,
                            const struct mirror_refusals *refusals)
{
    for (size_t i = 0; i < refusals->texts_n; i++)
        findings_add(v->findings, FINDING_DIFFERENCE, area, NULL, "cannot be copied: %s",
                     refusals->texts[i]);
    if (refusals->count > refusals->texts_n)
        findings_add(v->findings, FINDING_DIFFERENCE, area, NULL, "%zu more cannot be copied",
                     refusals->count - refusals->texts_n);
}

static void report_missing_acls(struct verification *v, const struct stored_acl_array acls[SIDES])
{
    const struct stored_acl_array *other = &acls[SIDE_LOCAL];
    for (uint32_t i = 0; i < acls[SIDE_SOURCE].n; i++) {
        const struct stored_acl *row = &acls[SIDE_SOURCE].at[i];
        if (other->n > 0 &&
            bsearch(row, other->at, other->n, sizeof *row, stored_acl_compare) != NULL)
            continue;
        char text[ACL_BINDING_TEXT_SIZE];
        struct acl_binding binding = access_acl_from_row(row);
        acl_binding_text(&binding, text);
        findings_add(v->findings, FINDING_DIFFERENCE, "acls", text, "missing here");
        v->may_yet_agree = true;
    }
}

/* The mirror counts the rows that it has added. More than the source has means that one which the
 * source has deleted is still in force here. */
static void check_copied_count(struct verification *v, const char *area, int32_t copied,
                               uint32_t at_source)
{
    if (copied <= (int64_t)at_source) return;
    findings_add(v->findings, FINDING_DIFFERENCE, area, NULL,
                 "%d were copied, but the source has only %u now", copied, at_source);
    v->may_yet_agree = true;
}

/* Returns whether all can match. */
static bool check_group_denials(struct verification *v, const struct stored_acl_array *source)
{
    uint32_t shown = 0;
    access_client_forget_group_rules(v->cli); /* a migration may have asked hours ago */
    for (uint32_t i = 0; i < source->n && shown < MIRROR_REFUSALS_SHOWN; i++) {
        struct acl_binding acl = access_acl_from_row(&source->at[i]);
        if (acl.permission != ACL_PERMISSION_DENY || !group_is_membership(acl.principal)) continue;
        const char *why = access_client_why_group_is_dead(v->cli, acl.permission);
        if (why == NULL) break;
        char text[ACL_BINDING_TEXT_SIZE];
        acl_binding_text(&acl, text);
        findings_add(v->findings, FINDING_DIFFERENCE, "acls", text, "cannot match here: %s", why);
        shown++;
    }
    return shown == 0;
}

/* Only the controllers compare the nodes' options, and remember the source's earlier users. */
static void report_laxer_items(struct verification *v, enum mirror_item_kind kind, const char *area)
{
    struct mirror_inventory inv;
    mirror_inventory_take(&inv, &v->mirror);
    for (const struct mirror_item *i = inv.items.at; i < inv.items.at + inv.items.n; i++) {
        if (i->kind != kind || (!slice_equal_text(i->reason, "acl_refused") &&
                                !slice_equal_text(i->reason, "laxer_than_source")))
            continue;
        findings_add(v->findings, FINDING_DIFFERENCE, area,
                     i->name.n > 0 ? arena_text(&v->arena, i->name) : NULL, "%s",
                     arena_text(&v->arena, i->detail));
        v->may_yet_agree = true;
    }
    mirror_inventory_close(&inv);
}

void verify_acls(struct verification *v)
{
    struct stored_acl_array acls[SIDES];
    struct mirror_refusals refusals[SIDES];
    struct err err;
    for (enum side side = 0; side < SIDES; side++) {
        struct describe_acls_response response;
        if (!inventory_acls(v->remotes[side], &v->arena, &response, &err)) {
            report_unchecked(v, "acls", &err);
            return;
        }
        bool fits = mirror_acls_plan(&v->mirror.selection, &response, &v->arena, &acls[side],
                                     &refusals[side]);
        ASSERT(fits);
    }
    v->compared[VERIFY_ACLS] = acls[SIDE_SOURCE].n;
    report_refusals(v, "acls", &refusals[SIDE_SOURCE]);
    report_missing_acls(v, acls);
    if (check_group_denials(v, &acls[SIDE_SOURCE]) && refusals[SIDE_SOURCE].denials == 0)
        report_laxer_items(v, MIRROR_ITEM_KIND_ACL, "acls");
    struct extra_acls_opts extra = {
        .source = v->remotes[SIDE_SOURCE],
        .selection = &v->mirror.selection,
        .there = acls[SIDE_SOURCE],
        .here = acls[SIDE_LOCAL],
        .suspect_kind =
            v->mirror.phase == MIRROR_PHASE_ENDED ? FINDING_WARNING : FINDING_DIFFERENCE,
    };
    v->may_yet_agree |= extra_acls_report(&extra, v->findings) && v->mirror.acls > 0;
    check_copied_count(v, "acls", v->mirror.acls, acls[SIDE_SOURCE].n);
}

static const char *entity_part(struct arena *a, const char *type, enum stored_match match,
                               struct slice name)
{
    if (match == STORED_MATCH_ABSENT) return "";
    return arena_printf(a, " %s=%s", type,
                        match == STORED_MATCH_DEFAULT ? "<default>" : arena_text(a, name));
}

const char *verify_quota_name(struct arena *a, const struct stored_quota *q)
{
    return arena_printf(a, "%s of%s%s%s", arena_text(a, q->key),
                        entity_part(a, "user", q->user_match, q->user),
                        entity_part(a, "client-id", q->client_id_match, q->client_id),
                        entity_part(a, "ip", q->ip_match, q->ip));
}

void verify_quotas(struct verification *v)
{
    struct stored_quota_array quotas[SIDES];
    struct mirror_refusals refusals[SIDES];
    struct err err;
    for (enum side side = 0; side < SIDES; side++) {
        struct describe_client_quotas_response response;
        if (!inventory_quotas(v->remotes[side], &v->arena, &response, &err)) {
            report_unchecked(v, "quotas", &err);
            return;
        }
        bool fits = mirror_quotas_plan(&response, &v->arena, &quotas[side], &refusals[side]);
        ASSERT(fits);
    }
    const struct stored_quota_array *source = &quotas[SIDE_SOURCE], *local = &quotas[SIDE_LOCAL];
    v->compared[VERIFY_QUOTAS] = source->n;
    report_refusals(v, "quotas", &refusals[SIDE_SOURCE]);
    for (uint32_t i = 0; i < source->n; i++) {
        const struct stored_quota *q = &source->at[i];
        const struct stored_quota *here =
            local->n > 0 ? bsearch(q, local->at, local->n, sizeof *q, stored_quota_compare) : NULL;
        if (here != NULL && here->value == q->value) continue;
        findings_add(v->findings, FINDING_DIFFERENCE, "quotas", verify_quota_name(&v->arena, q),
                     "%.15g at the source, but %s here", q->value,
                     here != NULL ? arena_printf(&v->arena, "%.15g", here->value) : "not set");
        v->may_yet_agree = true;
    }
    for (uint32_t i = 0; i < local->n; i++)
        if (source->n == 0 || bsearch(&local->at[i], source->at, source->n, sizeof *source->at,
                                      stored_quota_compare) == NULL)
            findings_add(v->findings, FINDING_WARNING, "quotas",
                         verify_quota_name(&v->arena, &local->at[i]), "only this cluster has it");
    check_copied_count(v, "quotas", v->mirror.quotas, source->n);
}

static void verify_access_keys(struct verification *v)
{
    struct err err;
    enum finding_kind kind =
        v->mirror.phase == MIRROR_PHASE_ENDED ? FINDING_WARNING : FINDING_DIFFERENCE;
    const struct access_keys_comparison keys = { .from = v->remotes[SIDE_SOURCE],
                                                 .to = v->remotes[SIDE_LOCAL],
                                                 .user_excludes =
                                                     &v->mirror.selection.user_excludes,
                                                 .missing_kind = kind,
                                                 .extra_kind = kind };
    if (!access_keys_compare(&keys, v->findings, &err)) report_unchecked(v, "users", &err);
}

/* Only Flotilla lists access keys. A standby's controllers notice each change of its passwords. */
static bool are_passwords_followed(struct verification *v)
{
    struct err ignored;
    json_t *keys = inventory_access_keys(v->remotes[SIDE_SOURCE], &ignored);
    bool is_flotilla = json_is_object(keys);
    json_decref(keys);
    return is_flotilla;
}

void verify_users(struct verification *v)
{
    struct err err;
    json_t *source = inventory_users(v->remotes[SIDE_SOURCE], &err);
    json_t *local = source != NULL ? inventory_users(v->remotes[SIDE_LOCAL], &err) : NULL;
    const char *user;
    const json_t *mechanisms;
    if (local == NULL) report_unchecked(v, "users", &err);
    json_object_foreach(local != NULL ? source : NULL, user, mechanisms)
    {
        json_int_t here = json_integer_value(json_object_get(local, user));
        /* The mirror's own login is needed only at the source. */
        if (here == 0 && slice_equal_text(v->mirror.user, user)) continue;
        if (mirror_patterns_match(&v->mirror.selection.user_excludes, slice_of_text(user)))
            continue;
        v->compared[VERIFY_USERS]++;
        if ((json_integer_value(mechanisms) & ~here) != 0)
            findings_add(v->findings, FINDING_DIFFERENCE, "users", user,
                         "%s; run flotilla user import, or flotilla user create",
                         here == 0 ? "missing here" : "lacks a SCRAM mechanism here");
    }
    bool is_standby = v->mirror.is_standby && v->mirror.phase < MIRROR_PHASE_ENDING;
    if (local != NULL && !(is_standby && are_passwords_followed(v)))
        passwords_compare(v->remotes[SIDE_SOURCE], source, local, FINDING_DIFFERENCE, v->findings);
    if (local != NULL) verify_access_keys(v);
    if (is_standby) report_laxer_items(v, MIRROR_ITEM_KIND_USER, "users");
    v->may_yet_agree |= is_standby && findings_count(v->findings, FINDING_DIFFERENCE) > 0;
    json_decref(source);
    json_decref(local);
}
