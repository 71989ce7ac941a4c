#include "common/config/mirror_settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/config/file_option.h"
#include "common/config/long_setting.h"

/* Before Kafka 3.6, this one setting limited timestamps in both directions. */
#define TIMESTAMP_DIFFERENCE "message.timestamp.difference.max.ms"

#define MIN_INSYNC "min.insync.replicas"

enum {
    ORIGIN_BROKER = 2,
    ORIGIN_BUILT_IN = 5,
    MINUTE_MS = 60000,
    RETENTION_DELAY_MS = 10 * MINUTE_MS
};

struct source_setting source_setting_of(struct slice name, struct slice value, int8_t origin)
{
    return (struct source_setting){ name, value, .is_default = origin == ORIGIN_BUILT_IN,
                                    .is_inherited =
                                        origin >= ORIGIN_BROKER && origin <= ORIGIN_BUILT_IN };
}

void source_setting_add_synonym(struct source_setting *s, struct source_setting synonym)
{
    if (!synonym.is_inherited || !slice_is_null(s->default_value)) return;
    s->default_name = synonym.name;
    s->default_value = synonym.value;
}

struct planning {
    const struct source_setting *source;
    size_t n;
    const struct topic_config *defaults;
    struct settings_source from;
    struct arena *arena;
    struct mirror_settings *out;
    bool is_full;
};

static bool has_prefix(const struct topic_option *option, const char *prefix)
{
    return strncmp(option->name, prefix, strlen(prefix)) == 0;
}

/* NULL if the setting is copied. */
static const char *why_left_out(const struct topic_option *option)
{
    if (has_prefix(option, MIN_INSYNC)) return "a majority of replicas always acknowledges a write";
    if (has_prefix(option, "remote.") || has_prefix(option, "local.retention."))
        return "tiering settings are not copied";
    if (strstr(option->name, ".throttled.replicas") != NULL) return "it names the source's brokers";
    if (topic_option_is_validation(option)) return "it is copied only with --source-registry";
    if (has_prefix(option, TOPIC_FENCED_BY)) return "it keeps only the source read-only";
    if (has_prefix(option, "flotilla.") && !topic_option_is_queue(option) &&
        !has_prefix(option, TOPIC_SILENCE_LIMIT))
        return "only staging topics have it";
    if (option->support == TOPIC_OPTION_FALSE_ONLY) return "Flotilla does not support it";
    return NULL;
}

bool mirror_setting_is_copied(const struct topic_option *option)
{
    return why_left_out(option) == NULL;
}

bool mirror_settings_decide(const struct mirror_settings *plan, const struct topic_option *option)
{
    return mirror_setting_is_copied(option) ||
           (plan->copies_min_insync && has_prefix(option, MIN_INSYNC)) ||
           (plan->copies_schemas && topic_option_is_validation(option));
}

/* The controllers do not know the defaults in the brokers' configuration files. And a later change of
 * the cluster's default cleanup policy must not compact the copy. */
static bool is_always_copied(const struct topic_option *option)
{
    static const char *const names[] = { "cleanup.policy", "max.message.bytes", "retention.bytes",
                                         "retention.ms",   "segment.bytes",     "segment.ms" };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(option->name, names[i]) == 0) return true;
    return false;
}

static int shown_bytes(struct slice text)
{
    return text.n < 100 ? (int)text.n : 100;
}

static void skip(struct planning *p, const struct source_setting *s, const char *why)
{
    if (p->out->skipped_n == MIRROR_SETTINGS_SKIPPED_MAX) return;
    char *text = arena_printf(p->arena, "%.*s=%.*s: %s", shown_bytes(s->name),
                              s->name.n > 0 ? (const char *)s->name.at : "", shown_bytes(s->value),
                              (const char *)s->value.at, why);
    p->is_full |= text == NULL;
    if (text == NULL) return;
    for (char *c = text; *c != '\0'; c++)
        if (*c < ' ' || *c > '~') *c = '?';
    p->out->skipped[p->out->skipped_n++] = text;
}

static const struct source_setting *find(const struct planning *p, const char *name)
{
    for (size_t i = 0; i < p->n; i++)
        if (slice_equal_text(p->source[i].name, name) && !slice_is_null(p->source[i].value))
            return &p->source[i];
    return NULL;
}

/* The nearest accepted value keeps the source's intent better than the local default would. */
static bool clamp(const struct topic_option *option, struct slice input, struct topic_value *out)
{
    char text[24], *end;
    if ((option->type != TOPIC_OPTION_INT && option->type != TOPIC_OPTION_LONG) ||
        !slice_to_text(input, text, sizeof text))
        return false;
    int64_t number = strtoll(text, &end, 10);
    if (end == text || *end != '\0' || (number >= option->min && number <= option->max))
        return false;
    snprintf(out->text, sizeof out->text, "%" PRId64,
             number < option->min ? option->min : option->max);
    return true;
}

/* Redpanda turns these periods off with -1. The nearest value would mean the opposite. */
static bool is_endless(const struct topic_option *option, struct slice input)
{
    return slice_equal_text(input, "-1") && (strcmp(option->name, "delete.retention.ms") == 0 ||
                                             strcmp(option->name, "segment.ms") == 0);
}

static bool parse(struct planning *p, const struct topic_option *option,
                  const struct source_setting *s, struct topic_value *out)
{
    struct err err;
    if (topic_value_parse(option, s->value, out, &err) == STATUS_OK) return true;
    if (is_endless(option, s->value)) {
        snprintf(out->text, sizeof out->text, "%" PRId64, option->max);
        return true;
    }
    bool is_clamped = clamp(option, s->value, out);
    if (is_clamped) err_set(&err, "copied as %.24s, the nearest value that is allowed", out->text);
    skip(p, s, err.text);
    return is_clamped;
}

/* A setting of schema validation is copied under Flotilla's name, whichever name the source uses. */
static const struct source_setting *find_by_any_name(const struct planning *p,
                                                     const struct topic_option *option)
{
    const struct topic_option *synonym = topic_option_synonym(option);
    const struct source_setting *s = find(p, option->name);
    if (topic_option_has_confluent_name(option)) return NULL;
    return s == NULL && synonym != NULL ? find(p, synonym->name) : s;
}

/* With the default strategy in place of the source's own class, the topic would reject its records. */
static bool needs_unknown_strategy(const struct planning *p, const struct topic_option *option)
{
    bool is_key = strcmp(option->name, TOPIC_KEY_VALIDATION) == 0;
    if (!is_key && strcmp(option->name, TOPIC_VALUE_VALIDATION) != 0) return false;
    const struct topic_option *strategy =
        topic_option_find(slice_of_text(is_key ? TOPIC_KEY_STRATEGY : TOPIC_VALUE_STRATEGY));
    const struct source_setting *s = find_by_any_name(p, strategy);
    struct topic_value value;
    return s != NULL && topic_value_parse(strategy, s->value, &value, NULL) != STATUS_OK;
}

/* Kafka may give a period in minutes or hours. */
static bool parse_hidden_default(const struct topic_option *option, const struct source_setting *s,
                                 struct topic_value *out)
{
    char name[64] = "";
    if (topic_value_parse(option, s->default_value, out, NULL) != STATUS_OK) return false;
    slice_to_text(s->default_name, name, sizeof name);
    int64_t minutes = strstr(name, ".hours") != NULL ? 60 : strstr(name, ".minutes") != NULL;
    int64_t count = strtoll(out->text, NULL, 10);
    if (minutes == 0 || count <= 0) return true;
    if (count > INT32_MAX || option->type != TOPIC_OPTION_LONG) return false;
    snprintf(out->text, sizeof out->text, "%" PRId64, count * minutes * MINUTE_MS);
    return true;
}

static const char *keep(struct planning *p, const struct topic_value *value)
{
    const char *kept = arena_text(p->arena, slice_of_text(value->text));
    p->is_full |= kept == NULL;
    return kept;
}

/* NULL if this cluster's default will do. */
static const char *inherit(struct planning *p, const struct topic_option *option,
                           const struct topic_value *value)
{
    struct topic_value local;
    topic_config_text(p->defaults, option, &local);
    return strcmp(value->text, local.text) != 0 || is_always_copied(option) ? keep(p, value) : NULL;
}

/* A majority gives what a default of 1 or 2 asks for. Flotilla's built-in value is that majority, and
 * would not fit a copy with fewer replicas. */
static bool is_met_by_majority(const struct source_setting *s)
{
    return s->is_default || (s->is_inherited &&
                             (slice_equal_text(s->value, "1") || slice_equal_text(s->value, "2")));
}

/* Kafka's value is no decision about backups: there, false is the default and tiering is no backup. */
static void plan_tiering(struct planning *p, const struct topic_option *option,
                         const struct source_setting *s)
{
    struct topic_value value;
    if (s->is_default) return;
    if (!p->from.is_flotilla)
        skip(p, s, why_left_out(option));
    else if (s->is_inherited && slice_equal_text(s->value, "false"))
        p->out->is_untiered_by_cluster = true;
    else if (s->is_inherited)
        skip(p, s, "it is the source's default, and this cluster's applies");
    else if (parse(p, option, s, &value))
        p->out->tiering = keep(p, &value);
}

static void plan_option(struct planning *p, const struct topic_option *option)
{
    const struct source_setting *s = find_by_any_name(p, option);
    if (s == NULL && has_prefix(option, "message.timestamp.") && option->type == TOPIC_OPTION_LONG)
        s = find(p, TIMESTAMP_DIFFERENCE);
    if (s == NULL) return;
    if (has_prefix(option, TOPIC_TIERING)) {
        plan_tiering(p, option, s);
        return;
    }
    if (has_prefix(option, MIN_INSYNC)) {
        if (is_met_by_majority(s)) return;
        p->out->copies_min_insync = true;
    }
    if (!mirror_settings_decide(p->out, option)) {
        if (!s->is_default && !slice_equal_text(s->value, option->preset))
            skip(p, s, why_left_out(option));
        return;
    }
    if (topic_option_is_long(option) && s->value.n > 0 &&
        long_setting_check(option, s->value, NULL)) {
        const char *tags = arena_text(p->arena, s->value);
        p->is_full |= tags == NULL;
        p->out->copied[p->out->copied_n++] =
            (struct mirror_setting){ option, .value = tags, .is_own = true };
        return;
    }
    struct topic_value value, hidden;
    if (!parse(p, option, s, &value)) return;
    struct mirror_setting copy = { option, .is_own = !s->is_inherited };
    copy.value = copy.is_own ? keep(p, &value) : inherit(p, option, &value);
    if (copy.value == NULL) return;
    if (needs_unknown_strategy(p, option)) {
        skip(p, s, "its subject name strategy is not supported, so the copy is not validated");
        return;
    }
    if (option->broker_option == NULL)
        copy.is_own = true; /* there is no such default here */
    else if (!copy.is_own)
        copy.inherited = copy.value;
    else if (parse_hidden_default(option, s, &hidden))
        copy.inherited = inherit(p, option, &hidden);
    p->out->copied[p->out->copied_n++] = copy;
}

bool mirror_settings_plan(const struct source_setting *source, size_t n,
                          const struct topic_config *local_defaults, struct settings_source from,
                          struct arena *a, struct mirror_settings *out)
{
    struct planning p = { source, n, local_defaults, from, a, out, .is_full = false };
    *out = (struct mirror_settings){
        .copied = arena_array(a, topic_options_count(), sizeof *out->copied),
        .copies_schemas = from.copies_schemas,
    };
    if (out->copied == NULL) return false;
    for (size_t i = 0; i < topic_options_count(); i++) plan_option(&p, topic_option(i));
    for (size_t i = 0; i < n; i++)
        if (!source[i].is_default && !slice_is_null(source[i].value) &&
            topic_option_find(source[i].name) == NULL &&
            !slice_equal_text(source[i].name, TIMESTAMP_DIFFERENCE))
            skip(&p, &source[i], "Flotilla has no such setting");
    return !p.is_full;
}

static int64_t widened(int64_t limit, int64_t margin)
{
    return limit < 0 || limit > INT64_MAX - margin ? -1 : limit + margin;
}

/* A log that no longer starts at 0 is being trimmed by the source, in whole segments. */
struct topic_config mirror_tolerated_retention(struct topic_config config,
                                               uint64_t log_start_offset)
{
    if (!config.is_deleted || config.has_queue_retention) config.retention_bytes = -1;
    /* The subscriptions of an SNS topic keep what they need, however old it is. */
    config.retention_ms = config.sns_created_ms != 0 ? -1 : topic_config_expiry_ms(&config);
    if (log_start_offset > 0) {
        config.retention_ms = widened(config.retention_ms, config.retention_ms / 4);
        config.retention_bytes =
            widened(config.retention_bytes, (config.retention_bytes / 4) + config.segment_bytes);
    }
    config.retention_ms = widened(config.retention_ms, RETENTION_DELAY_MS);
    return config;
}
