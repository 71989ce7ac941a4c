#include "controller/cli/commands/topic/topic_restrictions.h"

#include "common/config/topic.h"
#include "controller/cli/client/topic_set.h"
#include "controller/cli/commands/topic/topic_config.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_mirrors.h"

static const struct exchange describe_mirrors = {
    .api_key = API_DESCRIBE_MIRRORS,
    .is_idempotent = true,
};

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

/* Returns one of the topics that is a standby's copy, or NULL. */
static const char *add_mirrors(struct cli *cli, const char *const *topics, size_t n,
                               struct topic_restrictions *r)
{
    struct describe_mirrors_request q = { .name = SLICE_NULL };
    struct describe_mirrors_response all = { 0 };
    struct arena arena;
    struct err ignored;
    const char *standby_copy = NULL;
    arena_init(&arena, cli->arena.limit_bytes);
    enum status s = controllers_ask(cli_controllers(cli), &describe_mirrors, &q, cli->timeout_ms,
                                    &arena, &all, &ignored);
    for (uint32_t i = 0; s == STATUS_OK && i < all.mirrors.n; i++)
        for (uint32_t j = 0; j < all.mirrors.at[i].topics.n; j++) {
            const struct describe_mirrors_topic *t = &all.mirrors.at[i].topics.at[j];
            size_t k = 0;
            while (k < n && !slice_equal_text(t->name, topics[k])) k++;
            /* Without an id, the name belongs to a local topic that is in the mirror's way. */
            if (k == n || uuid_is_zero(t->topic_id) || t->phase >= MIRROR_PHASE_ENDING) continue;
            r->produce = r->trim = r->grow =
                "the topic is a mirror's copy; change it at the source, or promote it first";
            if (all.mirrors.at[i].is_standby) standby_copy = topics[k];
            if (t->at_source == DESCRIBE_MIRRORS_AT_SOURCE_PRESENT) r->deletion = r->grow;
        }
    arena_close(&arena);
    return standby_copy;
}

const char *topic_find_standby_copy(struct cli *cli, const char *const *topics, size_t n)
{
    /* A user who names only brokers may be unable to reach a controller, and must not wait for one. */
    if (cli->cluster.controllers == NULL || cli_controllers(cli) == NULL) return NULL;
    return add_mirrors(cli, topics, n, &(struct topic_restrictions){ 0 });
}

struct topic_restrictions topic_restrictions_of(struct cli *cli, const char *topic)
{
    struct topic_restrictions r = { 0 };
    if (topic_set_is_internal(topic)) r.produce = r.trim = "the topic is internal";
    if (cli_controllers(cli) == NULL) return r;
    add_settings(cli, topic, &r);
    add_mirrors(cli, &topic, 1, &r);
    return r;
}
