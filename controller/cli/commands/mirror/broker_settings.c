#include "controller/cli/commands/mirror/broker_settings.h"

#include "common/config/mirror_defaults.h"
#include "controller/cli/client/configs.h"

struct topic_settings broker_settings_read(struct remote *r, struct arena *a)
{
    struct topic_settings out = { .n = 0 };
    if (r->metadata.brokers.n == 0) return out;
    int32_t node_id = r->metadata.brokers.at[0].node_id;
    struct configs_query query = { CONFIG_RESOURCE_BROKER,
                                   .name = slice_of_text(arena_printf(a, "%d", node_id)) };
    struct describe_configs_result_array results;
    if (configs_ask(r->brokers, node_id, query, r->cli->timeout_ms, a, &results, NULL) != STATUS_OK)
        return out;
    const struct describe_configs_config_array *all = &results.at->configs;
    out.at = arena_array(a, all->n, sizeof *out.at);
    for (; out.n < all->n; out.n++)
        out.at[out.n] =
            source_setting_of(all->at[out.n].name, all->at[out.n].value, all->at[out.n].source);
    return out;
}

void broker_settings_compare_defaults(const struct defaults_comparison *c, struct findings *out)
{
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        struct topic_value there, here;
        if (mirror_default_is_compared(o) &&
            mirror_default_find(o, c->there->at, c->there->n, &there) != NULL &&
            mirror_default_find(o, c->here->at, c->here->n, &here) != NULL &&
            strcmp(there.text, here.text) != 0)
            findings_add(out, c->kind, "brokers", o->broker_option,
                         "topics that are created later get %s=%s %s, but %s %s; %s", o->name,
                         here.text, c->here_name, there.text, c->there_name, c->advice);
    }
}
