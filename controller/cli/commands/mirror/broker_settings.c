#include "controller/cli/commands/mirror/broker_settings.h"

#include "common/config/mirror_defaults.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"

struct topic_settings broker_settings_read(struct remote *r, struct arena *a)
{
    struct topic_settings out = { .n = 0 };
    if (r->metadata.brokers.n == 0) return out;
    int32_t node_id = r->metadata.brokers.at[0].node_id;
    struct describe_configs_resource broker = { CONFIG_RESOURCE_BROKER,
                                                slice_of_text(arena_printf(a, "%d", node_id)),
                                                .keys.is_null = true };
    struct describe_configs_request request = { .resources = { .at = &broker, .n = 1 } };
    struct broker_request q = { API_DESCRIBE_CONFIGS, 4, node_id, .request = &request };
    remote_start(r, &q, a);
    brokers_wait(r->brokers);
    const struct describe_configs_response *response = q.response;
    if (response == NULL || response->results.n != 1) return out;
    const struct describe_configs_config_array *all = &response->results.at->configs;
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
