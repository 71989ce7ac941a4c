/* Asks one broker of the source for its settings. Without a response, the previous result stays, and the
 * next broker is asked. */
#include "controller/mirror/defaults_check.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/config/mirror_defaults.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"

struct source_default {
    const struct topic_option *option;
    struct topic_value value;
    bool is_built_in;
};

struct defaults_check {
    struct mirror_watch *watch;
    uint64_t started_ms, due_ms; /* due_ms is UINT64_MAX while it runs */
    size_t failures;
    char node_id[16];
    struct describe_configs_resource resource;
    struct describe_configs_request request;
    struct kafka_call call;
    /* The last response. A source that withholds its settings has no defaults here. */
    uint64_t described_ms;
    ARRAY_OF(struct source_default) defaults;
};

struct defaults_check *defaults_check_new(struct mirror_watch *w)
{
    struct defaults_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    return c;
}

void defaults_check_free(struct defaults_check *c)
{
    ARRAY_FREE(&c->defaults);
    free(c);
}

/* One cluster cannot have the defaults of two sources. */
static bool is_needed(const struct mirror_watch *w)
{
    size_t standbys = 0;
    for (size_t i = 0; i < w->all->watches.n; i++) {
        const struct stored_mirror *m = &w->all->watches.at[i]->row.stored;
        standbys += m->is_standby && mirror_phase_is_copying(m->phase);
    }
    return w->row.stored.is_standby && mirror_phase_is_copying(w->row.stored.phase) &&
           standbys == 1;
}

static void take_defaults(struct defaults_check *c, const struct describe_configs_result *r)
{
    ARRAY_OF(struct source_setting) settings = { 0 };
    for (uint32_t i = 0; i < r->configs.n; i++)
        ARRAY_APPEND(&settings, source_setting_of(r->configs.at[i].name, r->configs.at[i].value,
                                                  r->configs.at[i].source));
    c->described_ms = c->started_ms;
    c->defaults.n = 0;
    for (size_t i = 0; i < topic_options_count(); i++) {
        struct source_default d = { .option = topic_option(i) };
        if (!mirror_default_is_compared(d.option)) continue;
        const struct source_setting *s =
            mirror_default_find(d.option, settings.at, settings.n, &d.value);
        d.is_built_in = s != NULL && s->is_default;
        if (s != NULL) ARRAY_APPEND(&c->defaults, d);
    }
    ARRAY_FREE(&settings);
}

static void on_described(struct kafka_call *call, enum status result, void *response)
{
    struct defaults_check *c = CONTAINER_OF(call, struct defaults_check, call);
    const struct describe_configs_response *a = response;
    bool has_result = a != NULL && a->results.n == 1;
    c->due_ms = c->started_ms + (has_result ? SETTINGS_EVERY_MS : TOPICS_EVERY_MS);
    c->failures += !has_result;
    if (has_result) take_defaults(c, a->results.at);
}

void defaults_check_step(struct defaults_check *c)
{
    struct mirror_watch *w = c->watch;
    const struct kafka_metadata *source = kafka_client_metadata(w->client);
    if (env_now_ms(w->env) < c->due_ms || w->row.stored.is_paused || source->brokers.n == 0 ||
        w->reason != MIRROR_REASON_NONE || !is_needed(w))
        return;
    int32_t node_id = source->brokers.at[c->failures % source->brokers.n].node_id;
    snprintf(c->node_id, sizeof c->node_id, "%d", node_id);
    c->started_ms = env_now_ms(w->env);
    c->due_ms = UINT64_MAX;
    c->resource =
        (struct describe_configs_resource){ CONFIG_RESOURCE_BROKER, slice_of_text(c->node_id),
                                            .keys.is_null = true };
    c->request = (struct describe_configs_request){ .resources = { .at = &c->resource, .n = 1 } };
    c->call = (struct kafka_call){ API_DESCRIBE_CONFIGS, .to = kafka_broker(node_id),
                                   .request = &c->request, .cb = on_described };
    kafka_call_start(w->client, &c->call);
}

/* The first other value that a broker here has, or a null slice. The built-in defaults of Kafka's
 * versions differ, and show no intent. */
static struct slice other_value(const struct mirror_watch *w, const struct source_default *d)
{
    for (size_t i = 0; i < broker_reports_count(w->all->reports); i++) {
        const struct mirror_report_response *report = broker_reports_at(w->all->reports, i);
        for (uint32_t k = 0; report != NULL && k < report->topic_defaults.n; k++) {
            const struct mirror_report_topic_default *here = &report->topic_defaults.at[k];
            if (slice_equal_text(here->name, d->option->name) &&
                !slice_equal_text(here->value, d->value.text) &&
                !(d->is_built_in && slice_equal_text(here->value, d->option->preset)))
                return here->value;
        }
    }
    return SLICE_NULL;
}

void defaults_check_list(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_DEFAULT_SETTING;
    const struct defaults_check *c = w->defaults_check;
    if (!is_needed(w) || (c->described_ms != 0 && c->defaults.n == 0)) {
        mirror_inventory_add(inv, kind, SLICE_NULL, MIRROR_ITEM_STATE_LEFT_OUT);
        return;
    }
    mirror_inventory_copied(inv, kind, SLICE_NULL, mirror_watch_age_ms(w, c->described_ms));
    for (const struct source_default *d = c->defaults.at; d < c->defaults.at + c->defaults.n; d++) {
        struct slice here = other_value(w, d);
        if (slice_is_null(here)) continue;
        mirror_inventory_not_copied(
            inv, kind, slice_of_text(d->option->broker_option), "defaults_differ",
            "topics that are created after a switch get %s here, but %s at the source",
            mirror_inventory_text(inv, here), d->value.text);
        /* The default also applies to this cluster's own topics, and may delete their records. */
        bool is_negative = d->value.text[0] == '-';
        mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "cluster", "config", "set",
                                d->option->broker_option, is_negative ? "--" : d->value.text,
                                is_negative ? d->value.text : NULL, NULL);
    }
}
