#include "controller/mirror/source_items.h"

#include "controller/mirror/kept_copies.h"
#include "controller/mirror/needed_topics.h"
#include "controller/mirror/registry_check.h"
#include "controller/mirror/staging_check.h"
#include "controller/mirror/topic_plan.h"
#include "controller/mirror/user_check.h"
#include "controller/mirror/visibility_check.h"
#include "controller/reconcile/group_rules.h"

/* Accounts for a topic of the source that the mirror has no copy of. */
static void list_other_topic(const struct mirror_watch *w, const struct kafka_topic *source,
                             struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_TOPIC;
    struct slice name = slice_of_text(source->name);
    switch (topic_plan_interest(&w->row.stored, source)) {
    case TOPIC_IS_IGNORED: return;
    case TOPIC_IS_WANTED:
        if (mirror_watch_find(w, name) != NULL) return; /* the description lists it */
        mirror_inventory_pending(inv, kind, name, "it is new at the source");
        break;
    case TOPIC_IS_LEFT_OUT:
        if (!needed_topics_list(w, source, inv) && !staging_check_list(w, source, inv))
            mirror_inventory_add(inv, kind, name, MIRROR_ITEM_STATE_LEFT_OUT);
        break;
    case TOPIC_MAY_BE_LEFT_OUT:
        mirror_inventory_not_copied(inv, kind, name, "topic_refused",
                                    "a promoted topic of this name was deleted here, and the "
                                    "source's may be a new one. Exclude it; removing that "
                                    "exclusion afterwards copies it");
        mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "mirror", "update", w->name,
                                "--exclude-topic", source->name, NULL);
        break;
    }
    inv->items.at[inv->items.n - 1].source_id = source->id;
}

static void list_other_topics(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const struct kafka_metadata *metadata = kafka_client_metadata(w->client);
    for (size_t i = 0; i < metadata->topics.n; i++)
        if (mirror_watch_row(w, slice_of_text(metadata->topics.at[i]->name)) == NULL)
            list_other_topic(w, metadata->topics.at[i], inv);
}

static void list_acls(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_ACL;
    struct err why;
    if (w->row.stored.skips_acls)
        mirror_inventory_add(inv, kind, SLICE_NULL, MIRROR_ITEM_STATE_LEFT_OUT);
    else if (w->are_acls_outdated)
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "acls_not_copied",
                                    "the source's ACLs cannot be copied");
    else if (w->refused_denials > 0)
        mirror_inventory_not_copied(
            inv, kind, SLICE_NULL, "acl_refused",
            "a Deny ACL of the source cannot be copied, so this cluster allows more");
    else if (w->group_denials > 0 && group_rules_judge(w->all->opts.node, &why).state !=
                                         CLUSTER_STATUS_GROUP_RULES_STATE_ARMED)
        mirror_inventory_not_copied(
            inv, kind, SLICE_NULL, "acl_refused",
            "a Deny ACL for a group cannot match here, so this cluster allows more: %s", why.text);
    else if (w->is_claim_denied && user_check_lacks_options(w))
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "acl_refused",
                                    "the ACLs for groups may match other users here, because the "
                                    "source denies reading its oauth.groups_claim, which needs "
                                    "DescribeConfigs on the cluster");
    else if (w->source_groups_claim[0] != '\0' &&
             !group_rules_read_claim(w->all->opts.node, w->source_groups_claim, &why))
        mirror_inventory_not_copied(
            inv, kind, SLICE_NULL, "acl_refused",
            "the ACLs for groups match other users here than at the source: %s", why.text);
    else
        mirror_inventory_copied(inv, kind, SLICE_NULL,
                                mirror_watch_age_ms(w, w->access_settled_ms));
}

static void list_quotas(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_QUOTA;
    if (w->row.stored.skips_quotas)
        mirror_inventory_add(inv, kind, SLICE_NULL, MIRROR_ITEM_STATE_LEFT_OUT);
    else if (w->are_quotas_outdated)
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "quotas_not_copied",
                                    "the source's quotas cannot be copied");
    else
        mirror_inventory_copied(inv, kind, SLICE_NULL,
                                mirror_watch_age_ms(w, w->access_settled_ms));
}

static void list_group_settings(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_GROUP_SETTING;
    if (w->group_settings_failure.text[0] != '\0')
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "group_settings_not_copied", "%s",
                                    w->group_settings_failure.text);
    else
        mirror_inventory_copied(inv, kind, SLICE_NULL,
                                mirror_watch_age_ms(w, w->access_settled_ms));
}

/* Each function accounts for one part of the source. */
static void (*const listers[])(const struct mirror_watch *w, struct mirror_inventory *inv) = {
    list_other_topics,     list_acls,           list_quotas, list_group_settings, user_check_list,
    visibility_check_list, registry_check_list,
};

static bool is_access_problem(const struct mirror_item *item)
{
    return item->state == MIRROR_ITEM_STATE_NOT_COPIED &&
           (item->kind == MIRROR_ITEM_KIND_ACL || item->kind == MIRROR_ITEM_KIND_QUOTA);
}

bool source_items_describe(const struct mirror_watch *w, struct arena *a,
                           struct describe_mirrors_mirror *out)
{
    struct mirror_inventory inv;
    bool is_copying = mirror_phase_is_copying(w->row.stored.phase);
    mirror_inventory_init(&inv);
    for (size_t i = 0; is_copying && i < sizeof listers / sizeof *listers; i++) listers[i](w, &inv);
    kept_copies_list(w, &inv);
    bool fits = mirror_item_array_init(&out->items, a, (uint32_t)inv.items.n);
    for (size_t i = 0; fits && i < inv.items.n; i++) {
        struct mirror_item *item = &out->items.at[i];
        fits = mirror_item_copy(&inv.items.at[i], a, item);
        if (fits && out->access_problem.n == 0 && is_access_problem(item))
            out->access_problem = item->detail;
    }
    mirror_inventory_close(&inv);
    return fits;
}
