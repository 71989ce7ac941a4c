#include "controller/api/setting_audit.h"

#include "common/config/long_setting.h"
#include "controller/state/group_configs.h"
#include "controller/state/stored_subscriptions.h"
#include "proto/config_entries.h"

static const char *add_topics(const char *text, const char *sign, struct slice list,
                              struct arena *a)
{
    for (struct slice topic; text != NULL && subscriptions_next_topic(&list, &topic);)
        text = arena_printf(a, "%s%s%s%.*s", text, text[0] != '\0' ? " " : "", sign, (int)topic.n,
                            (const char *)topic.at);
    return text;
}

/* "orders" for a stored list, and "+audit -orders" for a change. */
static struct slice topics_of(struct slice value, struct arena *a)
{
    struct stored_subscriptions_change change;
    const char *text =
        stored_subscriptions_decode(value, &change)
            ? add_topics(add_topics("", "+", change.appended, a), "-", change.subtracted, a)
            : add_topics("", "", value, a);
    return slice_of_text(text != NULL ? text : "(hidden)");
}

/* Tags, policies and filters are free text, which may hold anything. */
static struct slice shown(struct slice name, struct slice value, struct arena *a)
{
    const struct topic_option *option = topic_option_find(name);
    if (slice_is_null(value)) return slice_of_text("(default)");
    if (slice_equal_text(name, TOPIC_QUEUE_SUBSCRIPTIONS)) return topics_of(value, a);
    if (option != NULL && topic_option_is_long(option)) return slice_of_text("(hidden)");
    return value.n > 0 ? value : slice_of_text("(empty)");
}

struct string_array setting_audit_details(struct admin_call *c, struct acl_resource of,
                                          const struct config_rows *stored,
                                          const struct config_entry_array *changes)
{
    struct string_array none = { 0 };
    struct string_array out = { .at = arena_array(c->arena, changes->n, sizeof *out.at) };
    struct config_entry_array group = { 0 };
    struct store *store = metadata_group_store(c->controller->metadata);
    if (out.at == NULL || (of.type == ACL_RESOURCE_GROUP &&
                           group_configs_of(store, c->arena, of.name, &group) != STATUS_OK))
        return none;
    for (uint32_t i = 0; i < changes->n; i++) {
        const char *name = arena_text(c->arena, changes->at[i].name);
        if (name == NULL) return none;
        struct slice from = config_entries_value(&group, name), to = changes->at[i].value;
        for (size_t j = 0; j < stored->n; j++)
            if (strcmp(stored->at[j].name, name) == 0) from = slice_of_text(stored->at[j].value);
        if (slice_equal(from, to) && slice_is_null(from) == slice_is_null(to)) continue;
        from = shown(changes->at[i].name, from, c->arena);
        to = shown(changes->at[i].name, to, c->arena);
        const char *detail = arena_printf(c->arena, "%s: %.*s -> %.*s", name, (int)from.n,
                                          (const char *)from.at, (int)to.n, (const char *)to.at);
        if (detail == NULL) return none;
        out.at[out.n++] = slice_of_text(detail);
    }
    return out;
}
