/* DescribeConfigs: of topics, what is in force and where it comes from; of this broker, what topics get
 * from it that set nothing themselves, and the options that Kafka's tools know; of all brokers together
 * (the broker without a name), what was set for them. Answered from what this broker knows. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/context/context.h"
#include "broker/handlers/handlers.h"
#include "proto/gen/describe_configs.h"
#include "proto/kafka_error_map.h"

enum resource_type { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };
enum config_source { SOURCE_TOPIC = 1, SOURCE_CLUSTER = 3, SOURCE_STATIC = 4, SOURCE_DEFAULT = 5 };
enum { ORIGINS_MAX = 4 };

struct origin {
    const char *name, *value;
    enum config_source source;
};

struct shown {
    const char *name, *help;
    enum topic_option_type type;
    struct origin origins[ORIGINS_MAX]; /* the one in force first, then those that it hides */
    uint32_t origins_n;
    bool is_read_only;
};

struct describe {
    struct request *request;
    struct broker *broker;
    struct describe_configs_request q;
    const struct describe_configs_resource *resource;
    struct describe_configs_result *result;
};

static bool is_asked(const struct describe *d, const char *name)
{
    if (d->resource->keys.is_null || d->resource->keys.n == 0) return true;
    for (uint32_t i = 0; i < d->resource->keys.n; i++) {
        if (slice_equal_text(d->resource->keys.at[i], name)) return true;
    }
    return false;
}

static void fail(struct describe *d, enum kafka_error error, const char *text)
{
    d->result->error_code = (int16_t)error;
    d->result->error_message = slice_of_text(text);
    request_count_error(d->request, d->result->error_code);
}

static void show(struct describe *d, const struct shown *s)
{
    if (!is_asked(d, s->name)) return;
    struct describe_configs_config *c = &d->result->configs.at[d->result->configs.n++];
    describe_configs_config_init(c);
    c->name = slice_of_text(s->name);
    c->value = slice_of_text(s->origins[0].value);
    c->is_read_only = s->is_read_only;
    c->source = (int8_t)s->origins[0].source;
    c->type = (int8_t)s->type;
    if (d->q.include_documentation) c->documentation = slice_of_text(s->help);
    if (!d->q.include_synonyms ||
        !describe_configs_synonym_array_init(&c->synonyms, &d->request->arena, s->origins_n))
        return;
    for (uint32_t i = 0; i < s->origins_n; i++) {
        c->synonyms.at[i].name = slice_of_text(s->origins[i].name);
        c->synonyms.at[i].value = slice_of_text(s->origins[i].value);
        c->synonyms.at[i].source = (int8_t)s->origins[i].source;
    }
}

static bool is_set(const struct cluster_topic *t, const char *name)
{
    for (size_t i = 0; i < t->configs_n; i++) {
        if (strcmp(t->configs[i].name, name) == 0) return true;
    }
    return false;
}

static void add_origin(struct shown *s, const char *name, const char *value,
                       enum config_source source)
{
    ASSERT(s->origins_n < ORIGINS_MAX);
    s->origins[s->origins_n++] = (struct origin){ name, value, source };
}

/* From what the topic sets (t NULL: from what all topics get) down to Kafka's default; a level that says
 * what the next one says is not told. */
static void find_origins(struct describe *d, const struct cluster_topic *t,
                         const struct topic_option *o, struct shown *s)
{
    enum { LEVELS = ORIGINS_MAX };
    const struct topic_config plain = topic_config_default();
    const struct topic_config *in[LEVELS] = { t != NULL ? &t->config : &plain,
                                              cluster_topic_defaults(d->broker->cluster),
                                              &d->broker->topic_defaults, &plain };
    static const enum config_source source[LEVELS] = { SOURCE_TOPIC, SOURCE_CLUSTER, SOURCE_STATIC,
                                                       SOURCE_DEFAULT };
    char text[LEVELS][64];
    bool is_told[LEVELS] = { [0] = t != NULL && is_set(t, o->name), [LEVELS - 1] = true };
    for (size_t i = 0; i < LEVELS; i++) topic_config_text(in[i], o->name, text[i]);
    for (size_t i = 1; i < LEVELS - 1; i++) is_told[i] = strcmp(text[i], text[i + 1]) != 0;
    for (size_t i = 0; i < LEVELS; i++) {
        const char *name = i == 0 ? o->name : o->broker_option;
        if (is_told[i])
            add_origin(s, name, arena_text(&d->request->arena, slice_of_text(text[i])), source[i]);
    }
}

static void describe_topic(struct describe *d)
{
    struct arena *a = &d->request->arena;
    const struct cluster_topic *t = cluster_topic_by_name(d->broker->cluster, d->resource->name);
    if (t == NULL) {
        bool valid = topic_name_is_valid(d->resource->name);
        fail(d, valid ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_INVALID_TOPIC, NULL);
        return;
    }
    if (!describe_configs_config_array_init(&d->result->configs, a,
                                            (uint32_t)topic_options_count())) {
        fail(d, KAFKA_UNKNOWN_SERVER_ERROR, "over the memory budget");
        return;
    }
    d->result->configs.n = 0;
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        struct shown shown = { .name = o->name, .help = o->help, .type = o->type };
        find_origins(d, t, o, &shown);
        show(d, &shown);
    }
}

/* A broker's options stand in its file. */
static void show_static(struct describe *d, const char *name, const char *value,
                        enum topic_option_type type)
{
    struct shown shown = { .name = name, .type = type, .is_read_only = true };
    add_origin(&shown, name, value, SOURCE_STATIC);
    show(d, &shown);
}

static void show_number(struct describe *d, const char *name, int64_t value)
{
    show_static(d, name, arena_printf(&d->request->arena, "%" PRId64, value), TOPIC_OPTION_LONG);
}

/* What topics get that set nothing themselves, by the broker's names. For all brokers together: only
 * what was set for them. */
static void show_defaults(struct describe *d, bool is_set_only)
{
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        struct shown shown = { .name = o->broker_option, .help = o->help, .type = o->type };
        find_origins(d, NULL, o, &shown);
        if (is_set_only && shown.origins[0].source != SOURCE_CLUSTER) continue;
        if (is_set_only) shown.origins_n = 1;
        show(d, &shown);
    }
}

static void describe_broker(struct describe *d)
{
    const uint32_t rows = 8 + (uint32_t)topic_options_count();
    const struct config_broker *c = d->broker->config;
    struct arena *a = &d->request->arena;
    char own_id[16];
    snprintf(own_id, sizeof own_id, "%d", c->node_id);
    bool is_all = d->resource->name.n == 0;
    if (!is_all && !slice_equal_text(d->resource->name, own_id)) {
        fail(d, KAFKA_INVALID_REQUEST, "a broker describes itself: ask that one");
        return;
    }
    if (!describe_configs_config_array_init(&d->result->configs, a, rows)) {
        fail(d, KAFKA_UNKNOWN_SERVER_ERROR, "over the memory budget");
        return;
    }
    d->result->configs.n = 0;
    show_defaults(d, is_all);
    if (is_all) return;
    show_static(d, "auto.create.topics.enable", c->auto_create_topics ? "true" : "false",
                TOPIC_OPTION_BOOLEAN);
    show_number(d, "broker.id", c->node_id);
    show_static(d, "broker.rack", c->rack[0] != '\0' ? c->rack : NULL, TOPIC_OPTION_STRING);
    show_number(d, "default.replication.factor", c->default_replication);
    show_number(d, "log.retention.check.interval.ms", c->retention_check_ms);
    show_number(d, "node.id", c->node_id);
    show_number(d, "num.partitions", c->default_partitions);
    ASSERT(d->result->configs.n <= rows);
}

void handle_describe_configs(struct request *take_r)
{
    struct describe d = { .request = take_r, .broker = broker_of(take_r) };
    struct describe_configs_response a;
    describe_configs_request_decode(&take_r->body, request_version(take_r), &take_r->arena, &d.q);
    describe_configs_response_init(&a);
    if (!reader_ok(&take_r->body) ||
        !describe_configs_result_array_init(&a.results, &take_r->arena, d.q.resources.n)) {
        request_hang_up(take_r, "a DescribeConfigs request that does not decode");
        return;
    }
    for (uint32_t i = 0; i < d.q.resources.n; i++) {
        d.resource = &d.q.resources.at[i];
        d.result = &a.results.at[i];
        d.result->type = d.resource->type;
        d.result->name = d.resource->name;
        if (d.resource->type == RESOURCE_TOPIC)
            describe_topic(&d);
        else if (d.resource->type == RESOURCE_BROKER)
            describe_broker(&d);
        else
            fail(&d, KAFKA_INVALID_REQUEST, "only topics (2) and brokers (4) have configurations");
    }
    struct writer w;
    request_begin_answer(take_r, &w);
    describe_configs_response_encode(&w, request_version(take_r), &a);
    request_answer(take_r, &w);
}
