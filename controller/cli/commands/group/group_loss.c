#include "controller/cli/commands/group/group_loss.h"

#include "common/config/group.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/commands/group/group_config.h"
#include "controller/cli/commands/topic/loss_preview.h"
#include "controller/cli/commands/topic/setting_loss.h"

enum { REQUEST_MS = 3000 };

#define DELIVERY_LIMIT "share.delivery.count.limit"

/* Maps the settings that the group or one of its prefixes sets to their values. NULL if that is unknown. */
static json_t *chosen_settings(struct cli *cli, struct brokers *b, const char *group)
{
    struct configs_query query = { CONFIG_RESOURCE_GROUP, .name = slice_of_text(group) };
    struct describe_configs_result_array results;
    (void)configs_ask(b, BROKERS_IN_TURN, query, REQUEST_MS, &cli->arena, &results, NULL);
    if (results.n == 0 || results.at->error_code != 0) return NULL;
    json_t *chosen = json_object();
    for (uint32_t i = 0; i < results.at->configs.n; i++) {
        const struct describe_configs_config *c = &results.at->configs.at[i];
        if (c->source != SOURCE_DEFAULT)
            tree_put(chosen, arena_text(&cli->arena, c->name), show_text(c->value));
    }
    return chosen;
}

/* A group's own value hides that of its prefix. An id that no group has, with the same prefixes, shows it. */
static json_t *settings_of_prefixes(struct cli *cli, struct brokers *b, const char *group)
{
    size_t n = strlen(group);
    if (strcmp(group, "*") == 0) return json_object();
    if (group_id_is_prefix(slice_of_text(group))) n -= 2;
    return chosen_settings(cli, b, arena_printf(&cli->arena, "%.*s\x01", (int)n, group));
}

static bool can_lose(const struct incremental_alter_configs_config *change)
{
    const struct group_option *option = group_option_find(change->name);
    return option != NULL && setting_can_lose(SETTING_OF_GROUP, option->name);
}

/* NULL if that is unknown. */
static json_t *settings_after(struct cli *cli, struct brokers *b, const char *group, json_t *before,
                              const struct incremental_alter_configs_config_array *changes)
{
    json_t *after = json_copy(before), *inherited = NULL;
    for (uint32_t i = 0; after != NULL && i < changes->n; i++) {
        const struct incremental_alter_configs_config *c = &changes->at[i];
        const struct group_option *option = group_option_find(c->name);
        struct topic_value value;
        if (!can_lose(c)) continue;
        if (c->operation != OPERATION_DELETE) {
            if (group_value_parse(option, c->value, &value, NULL) == STATUS_OK)
                tree_put(after, option->name, json_string(value.text));
            continue;
        }
        if (inherited == NULL) inherited = settings_of_prefixes(cli, b, group);
        json_object_del(after, option->name);
        json_object_set(after, option->name, json_object_get(inherited, option->name));
        if (inherited != NULL) continue;
        json_decref(after);
        after = NULL;
    }
    json_decref(inherited);
    if (after != NULL && args_has_option(cli->args, "no-dead-letters") &&
        args_has(cli->args, "no-dead-letters"))
        json_object_del(after, DEAD_LETTER_TOPIC);
    return after;
}

static const char *value_in(const json_t *chosen, const char *name)
{
    bool has_dead_letters = slice_of_text(tree_text(chosen, DEAD_LETTER_TOPIC)).n > 0;
    if (has_dead_letters && strcmp(name, DELIVERY_LIMIT) == 0) return "-1"; /* it discards none */
    if (json_object_get(chosen, name) != NULL) return tree_text(chosen, name);
    /* The default reads as latest, but skips only what other groups have finished. */
    if (strcmp(name, "share.auto.offset.reset") == 0) return "default";
    return group_option_find(slice_of_text(name))->preset;
}

static const char *loss_of(const char *name, const json_t *before, const json_t *after)
{
    if (before == NULL || after == NULL) return "records, because its settings cannot be read";
    unsigned conditions = value_in(after, DELIVERY_LIMIT)[0] != '-' ? WHILE_DISCARDING : 0;
    if (value_in(after, DEAD_LETTER_TOPIC)[0] != '\0') conditions |= WHILE_DEAD_LETTERS;
    return setting_loss((struct setting_change){ SETTING_OF_GROUP, name, value_in(before, name),
                                                 value_in(after, name), conditions });
}

struct prefix_search {
    struct slice prefix;
    bool is_found;
};

static void look_for_prefix(void *arg, int32_t coordinator,
                            const struct list_groups_group_array *groups)
{
    struct prefix_search *s = arg;
    for (uint32_t i = 0; i < groups->n; i++) {
        struct slice id = groups->at[i].group_id;
        s->is_found |= id.n >= s->prefix.n && slice_equal(slice_of(id.at, s->prefix.n), s->prefix);
    }
}

/* Files usually give a group its settings before it starts, which takes nothing from it. */
static bool has_not_started(struct cli *cli, struct brokers *b, const char *group)
{
    struct list_groups_group unused;
    struct prefix_search search = { .prefix = slice_of(group, strlen(group) - 1) };
    struct group_listing listing = {
        .type = "share", .request_ms = REQUEST_MS, .visit = look_for_prefix, .arg = &search
    };
    if (groups_find(cli, b, group, &unused) != GROUP_ABSENT) return false;
    return !group_id_is_prefix(slice_of_text(group)) ||
           (brokers_all(b, loop_now_ms(&cli->loop) + REQUEST_MS, &cli->arena, &listing.brokers) ==
                CLI_DONE &&
            groups_each(cli, b, &listing, NULL) && !search.is_found);
}

bool group_loss_confirm(struct cli *cli, struct brokers *b, const char *group, const char *queue,
                        const struct incremental_alter_configs_config_array *changes)
{
    bool is_risky = false, loses = false;
    for (uint32_t i = 0; i < changes->n; i++) is_risky |= can_lose(&changes->at[i]);
    if (!is_risky || cli->step == NULL ||
        (queue != NULL ? loss_preview_is_unused(cli, b, queue) : has_not_started(cli, b, group)))
        return true;
    json_t *before = chosen_settings(cli, b, group);
    json_t *after = settings_after(cli, b, group, before, changes);
    for (uint32_t i = 0; i < changes->n; i++) {
        const char *name = arena_text(&cli->arena, changes->at[i].name);
        const char *loss = can_lose(&changes->at[i]) ? loss_of(name, before, after) : NULL;
        if (loss != NULL)
            cli_warn(cli, "with this change of %s, the group can lose %s", name, loss);
        loses |= loss != NULL;
    }
    json_decref(before);
    json_decref(after);
    if (loses) confirm_foresee(cli);
    return !loses || args_is_dry_run(cli->args) || confirm(cli, "Change the settings anyway?");
}
