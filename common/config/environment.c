/* Options from the environment: FLOTILLA_LOG__SEGMENT__BYTES is log.segment.bytes.
 *
 * A variable that misspells an option stops the start (misspelled_variable.h). A process also inherits
 * variables that were not meant for it, so any other causes only a warning. The exceptions are a KAFKA_
 * variable that asks to keep records that the broker would delete, and one that names a data directory
 * while the node has its default one. No message has the value, which may be a secret. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/file_option.h"
#include "common/config/list.h"
#include "common/config/misspelled_variable.h"
#include "common/config/quantity.h"
#include "common/config/state.h"
#include "common/config/value.h"

enum { VARIABLE_SIZE = CONFIG_KEY_SIZE + 16 };

/* "FLOTILLA_LOG__SEGMENT__BYTES" -> "log.segment.bytes"; false if it is not written as we would. */
static bool key_of_variable(struct slice variable, char *key, size_t size)
{
    static const size_t skip = sizeof "FLOTILLA_" - 1;
    char again[CONFIG_KEY_SIZE + 16];
    size_t n = 0;
    for (size_t i = skip; i < variable.n && n + 1 < size; i++) {
        bool is_dot = i + 1 < variable.n && variable.at[i] == '_' && variable.at[i + 1] == '_';
        key[n++] = is_dot ? '.' : (char)tolower(variable.at[i]);
        i += is_dot;
    }
    key[n] = '\0';
    config_option_variable(key, again, sizeof again);
    return slice_equal_text(variable, again);
}

/* What is meant for the flotilla command; FLOTILLA_CONTROLLERS means the same to all. */
static const char *const command_variables[] = {
    "FLOTILLA_BOOTSTRAP",      "FLOTILLA_CERTS",          "FLOTILLA_CA",
    "FLOTILLA_USER",           "FLOTILLA_PASSWORD_FILE",  "FLOTILLA_PROFILE",
    "FLOTILLA_SASL_MECHANISM", "FLOTILLA_COMMAND_CONFIG", "FLOTILLA_REGISTRY",
    "FLOTILLA_TOKEN_FILE",     "FLOTILLA_TOKEN_COMMAND",  "FLOTILLA_OAUTH_URL",
    "FLOTILLA_OAUTH_SCOPE",    "FLOTILLA_OAUTH_CA",       "FLOTILLA_AWS_CREDENTIALS",
    "FLOTILLA_TOKEN_PROXY",    "FLOTILLA_DEV_INIT",       "FLOTILLA_DEV_OPTIONS",
};

static bool is_of_command(struct slice variable)
{
    for (size_t i = 0; i < sizeof command_variables / sizeof command_variables[0]; i++)
        if (slice_equal_text(variable, command_variables[i])) return true;
    return false;
}

/* Kubernetes tells every container of a namespace where its Services are: of one that is called flotilla, or
 * flotilla-broker, in variables that begin like ours: ..._SERVICE_HOST, ..._SERVICE_PORT_KAFKA,
 * ..._PORT=tcp://10.0.0.1:9092, ..._PORT_9092_TCP_ADDR. */
static bool is_of_kubernetes(const char *variable, const char *equals)
{
    const char *service = strstr(variable, "_SERVICE_"), *port = strstr(variable, "_PORT");
    if (service != NULL && service < equals)
        return strncmp(service, "_SERVICE_HOST=", 14) == 0 ||
               strncmp(service, "_SERVICE_PORT", 13) == 0;
    if (port == NULL || port > equals) return false;
    port += sizeof "_PORT" - 1;
    return strncmp(port, "=tcp://", 7) == 0 || strncmp(port, "=udp://", 7) == 0 ||
           (port[0] == '_' && isdigit((unsigned char)port[1]));
}

static void note_variable(struct config *c, struct slice variable)
{
    size_t n = strlen(c->variables);
    snprintf(c->variables + n, sizeof c->variables - n, "%s%.*s", n > 0 ? ", " : "",
             (int)variable.n, (const char *)variable.at);
}

static void warn_ignored(struct config *c, const char *phrase, struct slice variable,
                         const char *replacement_key)
{
    char escaped[TRACE_ESCAPED_SIZE], replacement[VARIABLE_SIZE];
    trace_escape(variable, escaped);
    if (replacement_key == NULL) {
        config_warn(c, "%s name=%s", phrase, escaped);
        return;
    }
    config_option_variable(replacement_key, replacement, sizeof replacement);
    config_warn(c, "%s name=%s use_instead=%s", phrase, escaped, replacement);
}

static bool refuse_variable(const struct config *c, struct slice variable, const char *words,
                            const char *meant, struct err *err)
{
    char escaped[TRACE_ESCAPED_SIZE], replacement[VARIABLE_SIZE];
    struct config_kafka_advice advice = { .text = "--help lists all options" };
    config_option_variable(meant, replacement, sizeof replacement);
    if (meant[0] != '\0') {
        err_set(err, "did you mean %s?", replacement);
    } else {
        config_kafka_advice(c->program, words, &advice);
        err_set(err, "%s", advice.text);
    }
    err_wrap(err, "environment %s: is not an option of %s, and would have no effect",
             trace_escape(variable, escaped), config_program_name(c->program));
    return false;
}

/* Kafka's container images spell log.dirs as KAFKA_LOG_DIRS or KAFKA_CFG_LOG_DIRS. */
static void key_of_kafka_variable(struct slice variable, char key[VARIABLE_KEY_SIZE])
{
    size_t skip =
        strlen(strncmp((const char *)variable.at, "KAFKA_CFG_", 10) == 0 ? "KAFKA_CFG_" : "KAFKA_");
    variable_words(slice_of(variable.at + skip, variable.n - skip), key);
}

static void warn_kafka_variable(struct config *c, struct slice variable)
{
    char key[VARIABLE_KEY_SIZE];
    struct config_kafka_advice advice = { 0 };
    key_of_kafka_variable(variable, key);
    const struct config_alias *alias = config_alias_find(c->program, key);
    if (alias != NULL && alias->unit == NULL)
        advice.replacement = alias->option_key;
    else if (config_option_resolve(c->program, key) != NULL)
        advice.replacement = key;
    else
        config_kafka_advice(c->program, key, &advice);
    warn_ignored(c, "ignoring Kafka environment variable", variable, advice.replacement);
}

/* The first variable that gives Kafka's setting `key` a value. */
static bool find_kafka_variable(char *const *environment, const char *key, struct slice *variable,
                                struct slice *value)
{
    for (char *const *entry = environment; entry != NULL && *entry != NULL; entry++) {
        char words[VARIABLE_KEY_SIZE];
        const char *equals = strchr(*entry, '=');
        if (equals == NULL || strncmp(*entry, "KAFKA_", 6) != 0) continue;
        *variable = slice_of(*entry, (size_t)(equals - *entry));
        *value = config_text_unwrap(slice_of_text(equals + 1));
        key_of_kafka_variable(*variable, words);
        if (value->n > 0 && strcmp(words, key) == 0) return true;
    }
    return false;
}

/* Kafka allows any 64-bit number, which the option's own range would reject. -1 is unlimited. */
static bool asks_for_more(struct slice value, int64_t unit, enum quantity_kind kind, int64_t limit)
{
    char text[32], *end;
    const char *why;
    slice_to_text(value, text, sizeof text);
    int64_t asked = strtoll(text, &end, 10);
    if (*end == '\0')
        asked = asked < 0 || asked > INT64_MAX / unit ? -1 : asked * unit;
    else if (!quantity_parse(kind, value, &asked, &why))
        return false;
    return file_option_is_safer(FILE_RETENTION_MS, asked, limit);
}

static bool refuse_deletion(struct slice variable, const char *key, struct err *err)
{
    char escaped[TRACE_ESCAPED_SIZE], replacement[VARIABLE_SIZE];
    struct config_kafka_advice advice;
    config_option_variable(key, replacement, sizeof replacement);
    if (config_kafka_advice(CONFIG_BROKER, key, &advice))
        err_set(err, "remove it, and %s", advice.text);
    else
        err_set(err, "remove it, or did you mean %s?", replacement);
    err_wrap(
        err,
        "environment %s: has no effect, so the broker would delete records that it asks to keep",
        trace_escape(variable, escaped));
    return false;
}

/* The operator has then probably mounted a volume at Kafka's path. The image's own path would be an
 * anonymous volume, which a new container does not get. */
static bool check_kafka_directory(struct config *c, char *const *environment, struct err *err)
{
    static const char image_data[] = "/var/lib/flotilla"; /* of configs/container-*.yaml */
    struct config_slot data = config_slot_named(c, "data");
    struct slice variable, value;
    char escaped[TRACE_ESCAPED_SIZE];
    bool is_preset =
        data.origin->source == CONFIG_FROM_DEFAULT ||
        (data.origin->source == CONFIG_FROM_FILE && strcmp(data.field, image_data) == 0);
    if (!is_preset ||
        (!find_kafka_variable(environment, "log.dirs", &variable, &value) &&
         !find_kafka_variable(environment, "log.dir", &variable, &value)) ||
        slice_equal_text(value, data.field))
        return true;
    err_set(
        err,
        "environment %s: has no effect, so the node would keep its data in %s: remove it to accept that, or set FLOTILLA_DATA for a new node",
        trace_escape(variable, escaped), (const char *)data.field);
    return false;
}

/* A KAFKA_ variable may belong to a Kafka on the same machine, so it stops the start only if the value
 * in effect would lose what it asks to keep. */
bool config_check_kafka_variables(struct config *c, char *const *environment, struct err *err)
{
    static const struct {
        const char *key;
        int64_t unit_ms;
    } times[] = { { "log.retention.ms", 1 }, /* in Kafka's order of precedence */
                  { "log.retention.minutes", 60000 },
                  { "log.retention.hours", 3600000 } };
    struct slice variable, value;
    if (!check_kafka_directory(c, environment, err)) return false;
    if (c->program != CONFIG_BROKER) return true;
    const struct config_broker *b = config_broker(c);
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        if (!find_kafka_variable(environment, times[i].key, &variable, &value)) continue;
        if (asks_for_more(value, times[i].unit_ms, QUANTITY_DURATION, b->retention_ms))
            return refuse_deletion(variable, times[i].key, err);
        break;
    }
    if (find_kafka_variable(environment, "log.retention.bytes", &variable, &value) &&
        asks_for_more(value, 1, QUANTITY_BYTES, b->retention_bytes))
        return refuse_deletion(variable, "log.retention.bytes", err);
    if (find_kafka_variable(environment, "log.cleanup.policy", &variable, &value) &&
        memmem(value.at, value.n, "delete", strlen("delete")) == NULL &&
        (b->retention_ms >= 0 || b->retention_bytes >= 0))
        return refuse_deletion(variable, "log.cleanup.policy", err);
    return true;
}

/* These name a file, which the programs take only from the command line. */
static bool names_config_file(const char *words)
{
    return strcmp(words, "config") == 0 || strcmp(words, "config.file") == 0 ||
           strcmp(words, "config.path") == 0;
}

static bool check_unknown_variable(struct config *c, struct slice variable, struct err *err)
{
    char words[VARIABLE_KEY_SIZE], meant[VARIABLE_KEY_SIZE], escaped[TRACE_ESCAPED_SIZE];
    struct slice name = variable_without_prefix(variable);
    variable_words(variable_without_extra_words(name), words);
    if (names_config_file(words) && c->file_name == NULL) {
        err_set(err, "environment %s: the file would not be read; give it with --config FILE",
                trace_escape(variable, escaped));
        return false;
    }
    if (variable_means_option(c->program, name, meant))
        return refuse_variable(c, variable, words, meant, err);
    warn_ignored(c, "ignoring unknown environment variable", variable,
                 meant[0] != '\0' ? meant : NULL);
    return true;
}

static bool is_overridden(const struct config *c, const struct config_sources *from,
                          const char *key)
{
    const struct config_option *option = config_option_resolve(c->program, key);
    for (size_t i = 0; i < from->sets_count; i++) {
        char set_key[CONFIG_KEY_SIZE];
        if (config_set_split(from->sets[i], set_key) == NULL) continue;
        if (config_option_is_of_listener(option)
                ? strcmp(set_key, key) == 0
                : config_option_resolve(c->program, set_key) == option)
            return true;
    }
    return false;
}

/* The flotilla command takes any number of controllers, with or without their node ids. */
static bool is_command_list(struct slice value, struct config_controllers *out)
{
    struct slice item;
    const char *why;
    for (out->count = 0; config_list_next(&value, &item); out->count++)
        if (out->count == LIMIT_CONTROLLERS ||
            !config_controller_address_parse(item, &out->item[out->count], &why))
            return false;
    return out->count > 0;
}

/* An invalid value stops the start, unless the variable has no effect or is the command's. */
static bool load_option(struct config *c, const struct config_sources *from, struct slice variable,
                        const char *key, struct slice value, struct err *err)
{
    struct config_slot slot;
    struct config_controllers list;
    struct err invalid;
    if (!config_slot_find(c, key, (struct config_origin){ .source = CONFIG_FROM_ENVIRONMENT },
                          &slot, err))
        return false;
    if (config_slot_assign(c, &slot, value, &invalid)) {
        note_variable(c, variable);
    } else if (is_overridden(c, from, key)) {
        warn_ignored(c, "ignoring invalid environment variable that --set overrides", variable,
                     NULL);
    } else if (slice_equal_text(variable, "FLOTILLA_CONTROLLERS") &&
               is_command_list(value, &list)) {
        c->ignored_controllers = list;
        config_warn(c,
                    "ignoring environment variable in the format of the flotilla command "
                    "name=FLOTILLA_CONTROLLERS reason=\"a %s\"",
                    c->program == CONFIG_BROKER
                        ? "broker needs 1, 3 or 5 different controllers"
                        : "controller needs 1, 3 or 5 different entries, each ID@HOST:PORT");
    } else {
        err_set(err, "%s", invalid.text);
        return false;
    }
    return true;
}

/* Options of the other program cause only a warning: both may be started from one environment. */
static bool load_variable(struct config *c, const struct config_sources *from,
                          struct slice variable, struct slice value, struct err *err)
{
    char key[CONFIG_KEY_SIZE];
    if (!key_of_variable(variable, key, sizeof key))
        return check_unknown_variable(c, variable, err);
    if (config_option_resolve(c->program, key) != NULL)
        return load_option(c, from, variable, key, value, err);
    if (config_option_resolve(config_other_program(c->program), key) == NULL)
        return check_unknown_variable(c, variable, err);
    warn_ignored(c,
                 c->program == CONFIG_BROKER ? "ignoring environment variable for controllers"
                                             : "ignoring environment variable for brokers",
                 variable, NULL);
    return true;
}

bool config_load_environment(struct config *c, const struct config_sources *from, struct err *err)
{
    for (char *const *entry = from->environment; entry != NULL && *entry != NULL; entry++) {
        const char *equals = strchr(*entry, '=');
        if (equals == NULL) continue;
        struct slice variable = slice_of(*entry, (size_t)(equals - *entry));
        if (is_of_command(variable) || is_of_kubernetes(*entry, equals)) continue;
        if (strncmp(*entry, "KAFKA_", 6) == 0) warn_kafka_variable(c, variable);
        if (!slice_is_null(variable_without_prefix(variable)) &&
            !load_variable(c, from, variable, slice_of_text(equals + 1), err))
            return false;
    }
    return true;
}
