/* The table as text: the values in force, and the reference of everything there is. */
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/base/version.h"
#include "common/config/state.h"
#include "common/config/value.h"

enum { WIDTH = 96, COMMENT_COLUMN = 52 };

enum style { STYLE_EFFECTIVE, STYLE_REFERENCE };

static void print_help(const struct config_option *o, const char *prefix, struct text *out)
{
    char allowed[160], preset[96];
    text_wrap(out, prefix, WIDTH, o->help);
    config_value_allowed(o, allowed, sizeof allowed);
    if (o->preset_help != NULL)
        snprintf(preset, sizeof preset, "Default: %s.", o->preset_help);
    else
        preset[0] = '\0';
    text_add(out, "%sAllowed: %s.%s%s\n", prefix, allowed, preset[0] == '\0' ? "" : " ", preset);
}

static void print_origin(const struct config *c, const struct config_slot *slot, struct text *out)
{
    char where[CONFIG_WHERE_SIZE];
    text_pad(out, COMMENT_COLUMN);
    text_add(out, "# %s", config_where(c, slot->origin, slot->key, where));
}

static void print_slot(const struct config *c, const struct config_slot *slot, const char *key,
                       enum style style, struct text *out)
{
    if (slot->option->is_private && slot->origin->source != CONFIG_FROM_DEFAULT) {
        text_add(out, "# %s is set, but not shown\n", key);
        return;
    }
    text_add(out, "%s: ", key);
    config_value_print(slot->option, slot->field, out);
    if (style == STYLE_EFFECTIVE) print_origin(c, slot, out);
    text_add(out, "\n");
}

/* "listeners.*.tls.cert" -> "tls.cert" */
static const char *listener_field(const struct config_option *o)
{
    return strchr(o->key, '*') + 2;
}

static void print_listeners_help(struct text *out)
{
    text_wrap(
        out, "# ", WIDTH,
        "The listeners of this broker, under names of your choice. Listeners in a file replace "
        "the default ones. The environment and --set change or add individual listeners.");
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        if (!config_option_is_of_listener(o)) continue;
        text_add(out, "#\n#   %s\n", listener_field(o));
        print_help(o, "#     ", out);
    }
}

static void print_listeners(struct config *c, enum style style, struct text *out)
{
    if (style == STYLE_REFERENCE) print_listeners_help(out);
    text_add(out, "listeners:\n");
    for (size_t l = 0; l < c->values.broker.listeners.count; l++) {
        text_add(out, "  %s:\n", c->values.broker.listeners.item[l].name);
        for (size_t i = 0; i < config_options_count; i++) {
            const struct config_option *o = &config_options[i];
            if (!config_option_is_of_listener(o)) continue;
            struct config_slot slot = config_slot_of(c, o, (int)l);
            text_add(out, "    ");
            print_slot(c, &slot, listener_field(o), style, out);
        }
    }
}

static void print_options(struct config *c, enum style style, struct text *out)
{
    bool listeners_printed = false;
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        bool is_listener = config_option_is_of_listener(o);
        if (!config_option_is_of(o, c->program) || (is_listener && listeners_printed)) continue;
        if (style == STYLE_REFERENCE) text_add(out, "\n");
        if (is_listener) {
            print_listeners(c, style, out);
            listeners_printed = true;
            continue;
        }
        struct config_slot slot = config_slot_of(c, o, -1);
        if (style == STYLE_REFERENCE) print_help(o, "# ", out);
        print_slot(c, &slot, o->key, style, out);
    }
}

char *config_print(const struct config *c)
{
    struct config copy = *c; /* slots are made for writing */
    struct text out = { 0 };
    text_add(&out, "# %s " FLOTILLA_VERSION ": effective configuration\n",
             config_program_name(c->program));
    print_options(&copy, STYLE_EFFECTIVE, &out);
    return text_take(&out);
}

char *config_reference(enum config_program program)
{
    struct config_sources nothing = { .program = program };
    struct text out = { 0 };
    struct config *c;
    enum status s = config_load(&nothing, &c, NULL);
    ASSERT(s == STATUS_OK);
    text_wrap(&out, "# ", WIDTH, "Every option, with its default.");
    text_add(
        &out,
        "# All of them are optional. In the environment, log.segment.bytes is written\n"
        "# FLOTILLA_LOG__SEGMENT__BYTES, and on the command line --set log.segment.bytes=64MiB.\n"
        "# --set overrides the environment, and the environment overrides the file.\n"
        "#\n"
        "#   %s --config FILE\n",
        config_program_name(program));
    print_options(c, STYLE_REFERENCE, &out);
    config_free(c);
    return text_take(&out);
}
