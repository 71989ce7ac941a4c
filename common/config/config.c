/* How the sources become one struct (config_load):
 * 1 defaults       the presets of the table, through the same parser as everything else
 * 2 file           the document's walk asks on_key for each key, then hands over its values
 * 3 environment    FLOTILLA_LOG__SEGMENT__BYTES is log.segment.bytes
 * 4 --set          key=value, in the order of the command line
 * 5 completion     check.c: values made from others, and what must fit together
 * The first fault ends it, with its place and what is allowed. */
#include "common/config/config.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/config/state.h"
#include "common/config/value.h"

const char *config_program_name(enum config_program program)
{
    return program == CONFIG_BROKER ? "flotilla-broker" : "flotilla-controller";
}

static enum config_program other_program(enum config_program program)
{
    return program == CONFIG_BROKER ? CONFIG_CONTROLLER : CONFIG_BROKER;
}

/* ---- messages ------------------------------------------------------------------------------- */

const char *config_where(const struct config *c, const struct config_origin *origin,
                         const char *key, char out[CONFIG_WHERE_SIZE])
{
    enum { NAME_MAX_SHOWN = 160 };
    char variable[CONFIG_KEY_SIZE + 16];
    switch (origin->source) {
    case CONFIG_FROM_DEFAULT: snprintf(out, CONFIG_WHERE_SIZE, "default"); break;
    case CONFIG_FROM_FILE: {
        size_t n = strlen(c->file_name);
        const char *name = n > NAME_MAX_SHOWN ? c->file_name + n - NAME_MAX_SHOWN : c->file_name;
        snprintf(out, CONFIG_WHERE_SIZE, "%s:%d:%d", name, origin->mark.line, origin->mark.column);
        break;
    }
    case CONFIG_FROM_ENVIRONMENT:
        config_option_variable(key, variable, sizeof variable);
        snprintf(out, CONFIG_WHERE_SIZE, "environment %s", variable);
        break;
    case CONFIG_FROM_SET: snprintf(out, CONFIG_WHERE_SIZE, "--set"); break;
    }
    return out;
}

bool config_refuse(const struct config *c, const struct config_slot *slot, struct slice value,
                   struct err *err, const char *why, ...)
{
    char where[CONFIG_WHERE_SIZE], escaped[TRACE_ESCAPED_SIZE], text[320];
    va_list args;
    va_start(args, why);
    vsnprintf(text, sizeof text, why, args);
    va_end(args);
    err_set(err, "%s: %s: '%s' %s", config_where(c, slot->origin, slot->key, where), slot->key,
            trace_escape(value, escaped), text);
    return false;
}

static bool refuse_unknown(const struct config *c, const struct config_origin *origin,
                           const char *key, struct err *err)
{
    char where[CONFIG_WHERE_SIZE], meant[CONFIG_KEY_SIZE], escaped[TRACE_ESCAPED_SIZE];
    enum config_program other = other_program(c->program);
    config_where(c, origin, key, where);
    trace_escape(slice_of_text(key), escaped);
    if (config_option_find(other, key) != NULL || config_option_is_section(other, key))
        err_set(err, "%s: %s: is of %s, %s has no such key", where, escaped,
                config_program_name(other), config_program_name(c->program));
    else if (config_option_suggest(c->program, key, meant, sizeof meant))
        err_set(err, "%s: %s: unknown key; did you mean %s?", where, escaped, meant);
    else
        err_set(err, "%s: %s: unknown key; --help lists them", where, escaped);
    return false;
}

/* ---- slots ---------------------------------------------------------------------------------- */

static size_t option_index(const struct config_option *o)
{
    size_t i = (size_t)(o - config_options);
    ASSERT(i < CONFIG_OPTIONS_MAX);
    return i;
}

struct config_slot config_slot_of(struct config *c, const struct config_option *o, int listener)
{
    struct config_slot slot = { .option = o };
    ASSERT(config_option_is_of(o, c->program));
    if (listener < 0) {
        slot.field = (char *)&c->values + o->at[c->program];
        slot.origin = &c->origin[option_index(o)];
        snprintf(slot.key, sizeof slot.key, "%s", o->key);
        return slot;
    }
    struct config_listener *l = &c->values.broker.listeners.item[listener];
    const char *star = strchr(o->key, '*');
    slot.field = (char *)l + o->at[CONFIG_BROKER];
    slot.origin = &c->listener_field_origin[listener][option_index(o)];
    snprintf(slot.key, sizeof slot.key, "%.*s%s%s", (int)(star - o->key), o->key, l->name,
             star + 1);
    return slot;
}

struct config_slot config_slot_named(struct config *c, const char *key)
{
    const struct config_option *o = config_option_find(c->program, key);
    ASSERT(o != NULL);
    return config_slot_of(c, o, -1);
}

/* ---- listeners by name ---------------------------------------------------------------------- */

static void listeners_clear(struct config *c)
{
    memset(&c->values.broker.listeners, 0, sizeof c->values.broker.listeners);
    memset(c->listener_origin, 0, sizeof c->listener_origin);
    memset(c->listener_field_origin, 0, sizeof c->listener_field_origin);
}

static bool listener_name_is_valid(const char *name, size_t n)
{
    if (n == 0 || n >= CONFIG_NAME_SIZE || !islower((unsigned char)name[0])) return false;
    for (size_t i = 0; i < n; i++)
        if (!islower((unsigned char)name[i]) && !isdigit((unsigned char)name[i]) && name[i] != '-')
            return false;
    return true;
}

static void listener_preset(struct config *c, int listener)
{
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        const char *why;
        if (!config_option_is_of_listener(o) || o->preset == NULL) continue;
        bool ok = config_value_parse(o, slice_of_text(o->preset),
                                     config_slot_of(c, o, listener).field, &why);
        ASSERT(ok);
    }
}

/* The listener that `key` ("listeners.<name>" or "listeners.<name>.<field>") is about, made if it
 * is new; -1 with err. */
static int listener_of(struct config *c, const char *key, struct config_origin origin,
                       struct err *err)
{
    struct config_listeners *all = &c->values.broker.listeners;
    const char *name = strchr(key, '.') + 1;
    size_t n = strcspn(name, ".");
    char where[CONFIG_WHERE_SIZE];
    for (size_t i = 0; i < all->count; i++)
        if (slice_equal_text(slice_of(name, n), all->item[i].name)) return (int)i;
    config_where(c, &origin, key, where);
    if (!listener_name_is_valid(name, n)) {
        char escaped[TRACE_ESCAPED_SIZE];
        err_set(err,
                "%s: listeners: '%s' is no name of a listener; allowed: up to %d of a to z, "
                "0 to 9 and -, beginning with a letter",
                where, trace_escape(slice_of(name, n), escaped), CONFIG_NAME_SIZE - 1);
        return -1;
    }
    if (all->count == CONFIG_LISTENERS_MAX) {
        err_set(err, "%s: listeners: '%.*s' is one too many; allowed: up to %d", where, (int)n,
                name, CONFIG_LISTENERS_MAX);
        return -1;
    }
    int listener = (int)all->count++;
    slice_to_text(slice_of(name, n), all->item[listener].name, CONFIG_NAME_SIZE);
    c->listener_origin[listener] = origin;
    listener_preset(c, listener);
    return listener;
}

/* The slot of a key that somebody wrote. */
static bool slot_find(struct config *c, const char *key, struct config_origin origin,
                      struct config_slot *out, struct err *err)
{
    const struct config_option *o = config_option_find(c->program, key);
    int listener = -1;
    if (o == NULL) return refuse_unknown(c, &origin, key, err);
    if (config_option_is_of_listener(o) && (listener = listener_of(c, key, origin, err)) < 0)
        return false;
    *out = config_slot_of(c, o, listener);
    return true;
}

/* ---- one value ------------------------------------------------------------------------------ */

static bool refuse_value(const struct config *c, const struct config_slot *slot, struct slice value,
                         const char *why, struct err *err)
{
    char allowed[160];
    return config_refuse(c, slot, value, err, "%s; allowed: %s", why,
                         config_value_allowed(slot->option, allowed, sizeof allowed));
}

/* Fills the slot, or adds to its list. */
static bool take_value(const struct config *c, struct config_slot *slot, struct slice value,
                       struct err *err)
{
    const char *why;
    return config_value_parse(slot->option, value, slot->field, &why) ||
           refuse_value(c, slot, value, why, err);
}

static void begin_list(struct config_slot *slot)
{
    if (config_option_is_list(slot->option)) config_value_clear(slot->option, slot->field);
}

static bool end_list(const struct config *c, struct config_slot *slot, struct err *err)
{
    const char *why;
    char allowed[160], where[CONFIG_WHERE_SIZE];
    if (config_value_list_is_complete(slot->option, slot->field, &why)) return true;
    err_set(err, "%s: %s: %s; allowed: %s", config_where(c, slot->origin, slot->key, where),
            slot->key, why, config_value_allowed(slot->option, allowed, sizeof allowed));
    return false;
}

static struct slice trim(struct slice s)
{
    while (s.n > 0 && s.at[0] == ' ') s = slice_of(s.at + 1, s.n - 1);
    while (s.n > 0 && s.at[s.n - 1] == ' ') s.n--;
    return s;
}

/* "a, b" */
static bool take_items(const struct config *c, struct config_slot *slot, struct slice text,
                       struct err *err)
{
    begin_list(slot);
    while (trim(text).n > 0) {
        const uint8_t *comma = memchr(text.at, ',', text.n);
        size_t n = comma == NULL ? text.n : (size_t)(comma - text.at);
        if (!take_value(c, slot, trim(slice_of(text.at, n)), err)) return false;
        text = comma == NULL ? SLICE_NULL : slice_of(comma + 1, text.n - n - 1);
    }
    return end_list(c, slot, err);
}

/* A whole option as one text: a default, a variable, a --set. */
static bool take_text(const struct config *c, struct config_slot *slot, struct slice text,
                      struct err *err)
{
    return config_option_is_list(slot->option) ? take_items(c, slot, text, err)
                                               : take_value(c, slot, text, err);
}

/* ---- 1 defaults ----------------------------------------------------------------------------- */

static void default_listener(struct config *c, const char *name, enum config_listener_kind kind,
                             const char *bind)
{
    struct config_listeners *all = &c->values.broker.listeners;
    struct config_listener *l = &all->item[all->count++];
    const char *why;
    l->kind = kind;
    snprintf(l->name, sizeof l->name, "%s", name);
    bool ok = config_address_parse(slice_of_text(bind), &l->bind, &why);
    ASSERT(ok);
}

static void load_defaults(struct config *c)
{
    struct err err;
    ASSERT(config_options_count <= CONFIG_OPTIONS_MAX);
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        if (!config_option_is_of(o, c->program) || o->preset == NULL) continue;
        if (config_option_is_of_listener(o)) continue;
        struct config_slot slot = config_slot_of(c, o, -1);
        bool ok = take_text(c, &slot, slice_of_text(o->preset), &err);
        ASSERT(ok);
    }
    if (c->program != CONFIG_BROKER) return;
    default_listener(c, "kafka", CONFIG_LISTENER_KAFKA, CONFIG_DEFAULT_KAFKA_ADDRESS);
    default_listener(c, "control", CONFIG_LISTENER_CONTROL, CONFIG_DEFAULT_BROKER_ADDRESS);
}

/* ---- 2 file --------------------------------------------------------------------------------- */

struct file_reader {
    struct config_reader reader;
    struct config *c;
    struct err *err;
    struct config_slot slot; /* of the last key */
};

static bool is_about_listeners(const char *path)
{
    return strcmp(path, "listeners") == 0 || strncmp(path, "listeners.", 10) == 0;
}

static enum config_shape enter_section(struct file_reader *f, const char *path,
                                       struct config_origin origin)
{
    bool is_listener = strncmp(path, "listeners.", 10) == 0;
    if (is_listener && listener_of(f->c, path, origin, f->err) < 0) return CONFIG_SHAPE_REFUSED;
    return CONFIG_SHAPE_SECTION;
}

static enum config_shape on_key(struct config_reader *r, const char *path, struct config_mark mark)
{
    struct file_reader *f = CONTAINER_OF(r, struct file_reader, reader);
    struct config *c = f->c;
    struct config_origin origin = { .source = CONFIG_FROM_FILE, .mark = mark };
    bool is_first = c->listeners_origin.source == CONFIG_FROM_DEFAULT;
    if (c->program == CONFIG_BROKER && is_about_listeners(path) && is_first) {
        c->listeners_origin = origin;
        listeners_clear(c);
    }
    if (config_option_is_section(c->program, path)) return enter_section(f, path, origin);
    if (!slot_find(c, path, origin, &f->slot, f->err)) return CONFIG_SHAPE_REFUSED;
    *f->slot.origin = origin;
    begin_list(&f->slot);
    return config_option_is_list(f->slot.option) ? CONFIG_SHAPE_LIST : CONFIG_SHAPE_VALUE;
}

static bool on_scalar(struct config_reader *r, const struct config_scalar *s)
{
    struct file_reader *f = CONTAINER_OF(r, struct file_reader, reader);
    struct config_origin at_value = { .source = CONFIG_FROM_FILE, .mark = s->mark };
    struct config_slot slot = f->slot;
    slot.origin = &at_value;
    enum config_type type = slot.option->type;
    if (s->quoted && (type == CONFIG_BOOL || type == CONFIG_INT))
        return refuse_value(f->c, &slot, s->text, "is a text, because of its quotes", f->err);
    if (!config_option_is_list(slot.option)) *f->slot.origin = at_value;
    return take_value(f->c, &slot, s->text, f->err);
}

static bool on_list_end(struct config_reader *r)
{
    struct file_reader *f = CONTAINER_OF(r, struct file_reader, reader);
    return end_list(f->c, &f->slot, f->err);
}

static void on_fault(struct config_reader *r, const char *path, struct config_mark mark,
                     const char *what)
{
    struct file_reader *f = CONTAINER_OF(r, struct file_reader, reader);
    struct config_origin origin = { .source = CONFIG_FROM_FILE, .mark = mark };
    char where[CONFIG_WHERE_SIZE], escaped[TRACE_ESCAPED_SIZE];
    config_where(f->c, &origin, path, where);
    trace_escape(slice_of_text(path), escaped);
    err_set(f->err, "%s: %s%s%s", where, escaped, path[0] == '\0' ? "" : ": ", what);
}

static bool load_file(struct config *c, struct slice text, struct err *err)
{
    struct file_reader f = { .reader = { on_key, on_scalar, on_list_end, on_fault },
                             .c = c,
                             .err = err };
    if (text.n > CONFIG_FILE_BYTES_MAX) {
        err_set(err, "%s: is larger than 1 MiB, which no configuration is", c->file_name);
        return false;
    }
    return config_document_walk(text, &f.reader);
}

/* ---- 3 environment -------------------------------------------------------------------------- */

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

static bool refuse_variable(const struct config *c, struct slice variable, const char *key,
                            struct err *err)
{
    char escaped[TRACE_ESCAPED_SIZE], meant[CONFIG_KEY_SIZE], meant_variable[CONFIG_KEY_SIZE + 16];
    trace_escape(variable, escaped);
    if (!config_option_suggest(c->program, key, meant, sizeof meant)) {
        err_set(err, "environment %s: unknown variable; --help lists them", escaped);
        return false;
    }
    config_option_variable(meant, meant_variable, sizeof meant_variable);
    err_set(err, "environment %s: unknown variable; did you mean %s?", escaped, meant_variable);
    return false;
}

/* What is meant for the flotilla command; FLOTILLA_CONTROLLERS means the same to all. */
static const char *const command_variables[] = { "FLOTILLA_BOOTSTRAP" };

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

/* What belongs to another of our programs is passed over: all may be started from one environment. */
static bool load_variable(struct config *c, struct slice variable, struct slice value,
                          struct err *err)
{
    struct config_origin origin = { .source = CONFIG_FROM_ENVIRONMENT };
    struct config_slot slot;
    char key[CONFIG_KEY_SIZE];
    bool is_spelled_right = key_of_variable(variable, key, sizeof key);
    bool is_ours = is_spelled_right && config_option_find(c->program, key) != NULL;
    if (!is_ours) {
        bool is_theirs = config_option_find(other_program(c->program), key) != NULL;
        return (is_spelled_right && is_theirs) || refuse_variable(c, variable, key, err);
    }
    if (!slot_find(c, key, origin, &slot, err)) return false;
    *slot.origin = origin;
    note_variable(c, variable);
    return take_text(c, &slot, value, err);
}

static bool load_environment(struct config *c, char *const *environment, struct err *err)
{
    for (; environment != NULL && *environment != NULL; environment++) {
        const char *equals = strchr(*environment, '=');
        if (equals == NULL || strncmp(*environment, "FLOTILLA_", 9) != 0) continue;
        struct slice variable = slice_of(*environment, (size_t)(equals - *environment));
        if (is_of_command(variable) || is_of_kubernetes(*environment, equals)) continue;
        if (!load_variable(c, variable, slice_of_text(equals + 1), err)) return false;
    }
    return true;
}

/* ---- 4 --set -------------------------------------------------------------------------------- */

static bool load_set(struct config *c, const char *set, struct err *err)
{
    struct config_origin origin = { .source = CONFIG_FROM_SET };
    struct config_slot slot;
    char key[CONFIG_KEY_SIZE], escaped[TRACE_ESCAPED_SIZE];
    const char *equals = strchr(set, '=');
    if (equals == NULL) {
        err_set(err, "--set: '%s' has no =; allowed: key=value",
                trace_escape(slice_of_text(set), escaped));
        return false;
    }
    slice_to_text(slice_of(set, (size_t)(equals - set)), key, sizeof key);
    if (config_option_is_section(c->program, key)) {
        err_set(err, "--set: %s: is a section; name one of its keys", key);
        return false;
    }
    if (!slot_find(c, key, origin, &slot, err)) return false;
    *slot.origin = origin;
    return take_text(c, &slot, slice_of_text(equals + 1), err);
}

/* ---- all of it ------------------------------------------------------------------------------ */

static bool load(struct config *c, const struct config_sources *from, struct err *err)
{
    load_defaults(c);
    if (from->file_name != NULL && !load_file(c, from->file_text, err)) return false;
    if (!load_environment(c, from->environment, err)) return false;
    for (size_t i = 0; i < from->sets_count; i++)
        if (!load_set(c, from->sets[i], err)) return false;
    return config_complete(c, err);
}

enum status config_load(const struct config_sources *from, struct config **out, struct err *err)
{
    struct config *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->program = from->program;
    if (from->file_name != NULL) {
        c->file_name = strdup(from->file_name);
        ASSERT(c->file_name != NULL);
        for (char *at = c->file_name; *at != '\0'; at++) /* it goes into messages and comments */
            if (iscntrl((unsigned char)*at)) *at = '?';
    }
    *out = NULL;
    if (!load(c, from, err)) {
        config_free(c);
        return STATUS_INVALID;
    }
    *out = c;
    return STATUS_OK;
}

void config_free(struct config *c)
{
    if (c == NULL) return;
    free(c->file_name);
    free(c);
}

const char *config_variables(const struct config *c)
{
    return c->variables;
}

const struct config_broker *config_broker(const struct config *c)
{
    ASSERT(c->program == CONFIG_BROKER);
    return &c->values.broker;
}

const struct config_controller *config_controller(const struct config *c)
{
    ASSERT(c->program == CONFIG_CONTROLLER);
    return &c->values.controller;
}
