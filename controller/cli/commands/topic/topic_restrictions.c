#include "controller/cli/commands/topic/topic_restrictions.h"

#include "common/config/topic.h"
#include "controller/cli/client/topic_set.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/topic/topic_config.h"
#include "controller/inventory/mirror_inventory.h"

static void add_settings(struct cli *cli, const char *topic, struct topic_restrictions *r)
{
    struct describe_configs_config_array settings = topic_config_in_force(cli, topic);
    for (uint32_t i = 0; i < settings.n; i++) {
        const struct describe_configs_config *c = &settings.at[i];
        if (slice_equal_text(c->name, TOPIC_FENCED_BY) && c->value.n > 0)
            r->produce = r->trim = "the topic is fenced, because another cluster has taken it over";
        else if (slice_equal_text(c->name, "cleanup.policy") &&
                 slice_equal_text(c->value, "compact"))
            r->trim = "the topic's cleanup.policy does not include delete";
    }
}

static void add_mirrors(struct cli *cli, const char *topic, struct topic_restrictions *r)
{
    struct describe_mirrors_mirror_array mirrors = { 0 };
    struct arena arena;
    struct err ignored;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    int failed = mirrors_describe_quietly(cli, NULL, MIRROR_TOPICS, &arena, &mirrors, &ignored);
    for (uint32_t i = 0; failed == CLI_DONE && i < mirrors.n; i++)
        for (uint32_t j = 0; j < mirrors.at[i].topics.n; j++) {
            const struct describe_mirrors_topic *t = &mirrors.at[i].topics.at[j];
            /* Without an id, the name belongs to a local topic that is in the mirror's way. */
            if (!slice_equal_text(t->name, topic) || uuid_is_zero(t->topic_id) ||
                t->phase >= MIRROR_PHASE_ENDING)
                continue;
            r->produce = r->trim = r->grow =
                "the topic is a mirror's copy; change it at the source, or promote it first";
            if (!mirror_topic_is_gone(t)) r->deletion = r->grow;
        }
    arena_close(&arena);
}

struct topic_restrictions topic_restrictions_of(struct cli *cli, const char *topic)
{
    struct topic_restrictions r = { 0 };
    if (topic_set_is_internal(topic)) r.produce = r.trim = "the topic is internal";
    if (cli_controllers(cli) == NULL) return r;
    add_settings(cli, topic, &r);
    add_mirrors(cli, topic, &r);
    return r;
}
