/* How the sources become one struct (config_load):
 * 1 defaults       the presets of the table, through the same parser as everything else
 * 2 file           the document's walk asks on_key for each key, then hands over its values
 * 3 environment    environment.c: FLOTILLA_LOG__SEGMENT__BYTES is log.segment.bytes
 * 4 --set          key=value, in the order of the command line
 * 5 completion     data_path.c and check.c: values made from others, and what must fit together
 * The first fault ends it, with its place and what is allowed. */
#include "common/config/config.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/config/list.h"
#include "common/config/state.h"
#include "common/config/value.h"

const char *config_program_name(enum config_program program)
{
    return program == CONFIG_BROKER ? "flotilla-broker" : "flotilla-controller";
}

enum config_program config_other_program(enum config_program program)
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
        config_option_variable(origin->alias != NULL ? origin->alias->key : key, variable,
                               sizeof variable);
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
            slot->option->is_private ? "..." : trace_escape(value, escaped), text);
    return false;
}

void config_warn(struct config *c, const char *format, ...)
{
    va_list args;
    if (c->warnings_count == CONFIG_WARNINGS_MAX) return;
    char **warning = &c->warnings[c->warnings_count++];
    va_start(args, format);
    int n = c->warnings_count < CONFIG_WARNINGS_MAX
                ? vasprintf(warning, format, args)
                : asprintf(warning, "further configuration warnings are not shown");
    va_end(args);
    ASSERT(n >= 0);
}

/* A key that is renamed as suggested keeps its number, so a different unit must be pointed out. */
static const char *unit_remark(const char *key, const char *suggestion)
{
    const char *typed = strrchr(key, '.'), *unit = strrchr(suggestion, '.');
    if (unit == NULL || (typed != NULL && strcmp(typed, unit) == 0)) return "";
    if (strcmp(unit, ".ms") == 0) return " It is in milliseconds, unless it has a unit as in 7d.";
    if (strcmp(unit, ".minutes") == 0) return " It is in minutes.";
    if (strcmp(unit, ".hours") == 0) return " It is in hours.";
    return "";
}

static void explain_unknown(enum config_program program, const char *key, struct err *err)
{
    char nearest[CONFIG_KEY_SIZE];
    struct config_kafka_advice advice = { 0 };
    enum config_program other = config_other_program(program);
    bool is_of_kafka = config_kafka_advice(program, key, &advice);
    if (config_option_resolve(other, key) != NULL || config_option_is_section(other, key))
        err_set(err, "is an option of %s, not of %s%s%s", config_program_name(other),
                config_program_name(program), advice.replacement != NULL ? "; use " : "",
                advice.replacement != NULL ? advice.replacement : "");
    else if (is_of_kafka && advice.replacement != NULL)
        err_set(err, "this Kafka setting is called %s here%s%s", advice.replacement,
                advice.text != NULL ? "; " : "", advice.text != NULL ? advice.text : "");
    else if (is_of_kafka)
        err_set(err, "this Kafka setting does not exist here; %s", advice.text);
    else if (config_option_suggest(program, key, nearest, sizeof nearest))
        err_set(err, "unknown key; did you mean %s?%s", nearest, unit_remark(key, nearest));
    else
        err_set(err, "unknown key; --help lists all keys");
}

static bool refuse_unknown(const struct config *c, const struct config_origin *origin,
                           const char *key, struct err *err)
{
    char where[CONFIG_WHERE_SIZE], escaped[TRACE_ESCAPED_SIZE];
    explain_unknown(c->program, key, err);
    err_wrap(err, "%s: %s", config_where(c, origin, key, where),
             trace_escape(slice_of_text(key), escaped));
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
        if (config_option_is_list(o)) continue; /* a listener's lists start empty */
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
                "%s: listeners: '%s' is not a valid listener name; allowed: up to %d characters "
                "from a-z, 0-9 and -, beginning with a letter",
                where, trace_escape(slice_of(name, n), escaped), CONFIG_NAME_SIZE - 1);
        return -1;
    }
    if (all->count == CONFIG_LISTENERS_MAX) {
        err_set(err,
                "%s: listeners: '%.*s' exceeds the maximum number of entries; allowed: up "
                "to %d",
                where, (int)n, name, CONFIG_LISTENERS_MAX);
        return -1;
    }
    int listener = (int)all->count++;
    slice_to_text(slice_of(name, n), all->item[listener].name, CONFIG_NAME_SIZE);
    c->listener_origin[listener] = origin;
    listener_preset(c, listener);
    return listener;
}

bool config_slot_find(struct config *c, const char *key, struct config_origin origin,
                      struct config_slot *out, struct err *err)
{
    const struct config_option *o = config_option_resolve(c->program, key);
    int listener = -1;
    if (o == NULL) return refuse_unknown(c, &origin, key, err);
    if (config_option_is_of_listener(o) && (listener = listener_of(c, key, origin, err)) < 0)
        return false;
    *out = config_slot_of(c, o, listener);
    out->assigning = origin;
    out->assigning.alias = config_alias_find(c->program, key);
    snprintf(out->key, sizeof out->key, "%s", key);
    return true;
}

/* ---- one value ------------------------------------------------------------------------------ */

static bool refuse_value(const struct config *c, const struct config_slot *slot, struct slice value,
                         const char *why, struct err *err)
{
    char allowed[160];
    struct config_option option = *slot->option;
    if (slot->origin->alias != NULL) option.plain_ms = false; /* the alias has its own unit */
    return config_refuse(c, slot, value, err, "%s; allowed: %s", why,
                         config_value_allowed(&option, allowed, sizeof allowed));
}

/* Fills the slot, or adds to its list. */
static bool take_value(const struct config *c, struct config_slot *slot, struct slice value,
                       struct err *err)
{
    const char *why;
    const struct config_alias *alias = slot->origin->alias;
    char with_unit[48];
    if (slot->option->type != CONFIG_TEXT) value = config_text_unwrap(value);
    struct slice parsed = value;
    if (alias != NULL && config_alias_adds_unit(alias, value)) {
        snprintf(with_unit, sizeof with_unit, "%.*s%s", (int)value.n, (const char *)value.at,
                 alias->unit);
        parsed = slice_of_text(with_unit);
    }
    return config_value_parse(slot->option, parsed, slot->field, &why) ||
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

/* "a, b" or "[a, b]" */
static bool take_items(const struct config *c, struct config_slot *slot, struct slice text,
                       struct err *err)
{
    struct slice item;
    text = config_text_unwrap(text);
    if (text.n >= 2 && text.at[0] == '[' && text.at[text.n - 1] == ']')
        text = slice_of(text.at + 1, text.n - 2);
    while (config_value_next_item(slot->option, &text, &item))
        if (!take_value(c, slot, item, err)) return false;
    return true;
}

/* A whole option as one text: a default, a variable, a --set. */
static bool take_text(const struct config *c, struct config_slot *slot, struct slice text,
                      struct err *err)
{
    if (!config_option_is_list(slot->option)) return take_value(c, slot, text, err);
    begin_list(slot);
    return take_items(c, slot, text, err) && end_list(c, slot, err);
}

/* Whether the slot keeps its value because the same source has set it under a stronger name. */
static bool is_outranked(struct config *c, const struct config_slot *slot)
{
    const struct config_alias *earlier = slot->origin->alias, *now = slot->assigning.alias;
    if (slot->origin->source != slot->assigning.source || earlier == now) return false;
    bool earlier_wins = earlier == NULL || (now != NULL && earlier < now);
    const struct config_alias *winner = earlier_wins ? earlier : now;
    config_warn(c, "ignoring an option that is also set under another name key=%s in_effect=%s",
                (earlier_wins ? now : earlier)->key,
                winner != NULL ? winner->key : slot->option->key);
    return earlier_wins;
}

bool config_slot_assign(struct config *c, const struct config_slot *slot, struct slice text,
                        struct err *err)
{
    struct config_slot draft = *slot;
    if (is_outranked(c, slot)) return true;
    draft.origin = &draft.assigning;
    draft.field = calloc(1, slot->option->size_bytes);
    ASSERT(draft.field != NULL);
    bool ok = take_text(c, &draft, text, err);
    if (ok) {
        memcpy(slot->field, draft.field, slot->option->size_bytes);
        *slot->origin = slot->assigning;
    }
    free(draft.field);
    return ok;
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
    bool is_skipping;        /* the last key is outranked */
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
    if (!config_slot_find(c, path, origin, &f->slot, f->err)) return CONFIG_SHAPE_REFUSED;
    f->is_skipping = is_outranked(c, &f->slot);
    if (!f->is_skipping) {
        *f->slot.origin = f->slot.assigning;
        begin_list(&f->slot);
    }
    return config_option_is_list(f->slot.option) ? CONFIG_SHAPE_LIST : CONFIG_SHAPE_VALUE;
}

static bool on_scalar(struct config_reader *r, const struct config_scalar *s)
{
    struct file_reader *f = CONTAINER_OF(r, struct file_reader, reader);
    struct config_slot slot = f->slot;
    if (f->is_skipping) return true;
    slot.assigning.mark = s->mark;
    slot.origin = &slot.assigning;
    if (config_option_is_list(slot.option)) return take_items(f->c, &slot, s->text, f->err);
    *f->slot.origin = slot.assigning;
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
    bool is_listeners = strcmp(path, "listeners") == 0; /* one line of text in Kafka */
    err_set(f->err, "%s: %s%s%s%s", where, escaped, path[0] == '\0' ? "" : ": ", what,
            is_listeners ? "; a listener is written as listeners.<name>.bind: HOST:PORT" : "");
}

static bool load_file(struct config *c, struct slice text, struct err *err)
{
    struct file_reader f = { .reader = { on_key, on_scalar, on_list_end, on_fault },
                             .c = c,
                             .err = err };
    if (text.n > CONFIG_FILE_BYTES_MAX) {
        err_set(err,
                "%s: the file is larger than the limit of 1 MiB; check that it is a "
                "configuration file",
                c->file_name);
        return false;
    }
    return config_document_walk(text, &f.reader);
}

/* ---- 4 --set -------------------------------------------------------------------------------- */

const char *config_set_split(const char *set, char key[CONFIG_KEY_SIZE])
{
    const char *equals = strchr(set, '=');
    if (equals == NULL) return NULL;
    slice_to_text(config_text_unwrap(slice_of(set, (size_t)(equals - set))), key, CONFIG_KEY_SIZE);
    return equals + 1;
}

static bool load_set(struct config *c, const char *set, struct err *err)
{
    struct config_origin origin = { .source = CONFIG_FROM_SET };
    struct config_slot slot;
    char key[CONFIG_KEY_SIZE], escaped[TRACE_ESCAPED_SIZE];
    const char *value = config_set_split(set, key);
    if (value == NULL) {
        err_set(err, "--set: '%s' has no equals sign; write KEY=VALUE",
                trace_escape(slice_of_text(set), escaped));
        return false;
    }
    if (config_option_is_section(c->program, key)) {
        err_set(err, "--set: %s: is a section; set one of its keys%s",
                trace_escape(slice_of_text(key), escaped),
                is_about_listeners(key) ? ", such as listeners.<name>.bind" : "");
        return false;
    }
    if (!config_slot_find(c, key, origin, &slot, err)) return false;
    /* Scripts append a --set to override a value, but a repeated list was meant to be added to. */
    bool is_open_list =
        slot.option->type == CONFIG_PRINCIPALS || slot.option->type == CONFIG_NETWORKS;
    if (is_open_list && slot.origin->source == CONFIG_FROM_SET)
        config_warn(c, "ignoring an earlier --set of a list; separate its items with commas key=%s",
                    slot.option->key);
    return config_slot_assign(c, &slot, slice_of_text(value), err);
}

/* ---- all of it ------------------------------------------------------------------------------ */

static bool load(struct config *c, const struct config_sources *from, struct err *err)
{
    load_defaults(c);
    if (from->file_name != NULL && !load_file(c, from->file_text, err)) return false;
    if (!config_load_environment(c, from, err)) return false;
    for (size_t i = 0; i < from->sets_count; i++)
        if (!load_set(c, from->sets[i], err)) return false;
    return config_resolve_data_path(c, from, err) && config_complete(c, err);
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
    for (size_t i = 0; i < c->warnings_count; i++) free(c->warnings[i]);
    free(c->file_name);
    free(c);
}

const char *config_warning(const struct config *c, size_t i)
{
    return i < c->warnings_count ? c->warnings[i] : NULL;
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
