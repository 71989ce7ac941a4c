#include "controller/cli/files/option_file.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/config/document.h"
#include "common/config/option.h"

/* ---- reading ---- */

struct parsing {
    struct config_reader reader;
    const char *name, *section;
    struct arena *arena;
    struct option_file_entry **next_entry;
    struct option_file_value **next_value;
    struct err *err;
};

static void on_fault(struct config_reader *r, const char *key, struct config_mark mark,
                     const char *what)
{
    struct parsing *p = CONTAINER_OF(r, struct parsing, reader);
    err_set(p->err, "%s:%d:%d: %s%s%s", p->name, mark.line, mark.column, key,
            key[0] != '\0' ? ": " : "", what);
}

static enum config_shape refuse_key(struct parsing *p, const char *key, struct config_mark mark)
{
    char nearest[128];
    struct err what;
    if (config_option_suggest(CONFIG_BROKER, key, nearest, sizeof nearest) ||
        config_option_suggest(CONFIG_CONTROLLER, key, nearest, sizeof nearest))
        err_set(&what, "unknown key; did you mean %s?", nearest);
    else
        err_set(&what, "unknown key; see flotilla-broker --help and flotilla-controller --help");
    on_fault(&p->reader, key, mark, what.text);
    return CONFIG_SHAPE_REFUSED;
}

static bool is_in_section(const char *key, const char *section)
{
    size_t n = strlen(section);
    return strncmp(key, section, n) == 0 && key[n] == '.';
}

static enum config_shape on_key(struct config_reader *r, const char *key, struct config_mark mark)
{
    struct parsing *p = CONTAINER_OF(r, struct parsing, reader);
    key = arena_printf(p->arena, "%s", key);
    ASSERT(key != NULL);
    if (p->section != NULL && !is_in_section(key, p->section)) p->section = NULL;
    if (config_option_is_section(CONFIG_BROKER, key) ||
        config_option_is_section(CONFIG_CONTROLLER, key)) {
        if (p->section == NULL) p->section = key;
        return CONFIG_SHAPE_SECTION;
    }
    const struct config_option *option = config_option_resolve(CONFIG_BROKER, key);
    if (option == NULL) option = config_option_resolve(CONFIG_CONTROLLER, key);
    if (option == NULL) return refuse_key(p, key, mark);
    struct option_file_entry *entry = arena_alloc(p->arena, sizeof *entry);
    ASSERT(entry != NULL);
    *entry = (struct option_file_entry){ .key = key,
                                         .line = mark.line,
                                         .is_list = config_option_is_list(option),
                                         .section = p->section };
    *p->next_entry = entry;
    p->next_entry = &entry->next;
    p->next_value = &entry->values;
    return entry->is_list ? CONFIG_SHAPE_LIST : CONFIG_SHAPE_VALUE;
}

static bool on_scalar(struct config_reader *r, const struct config_scalar *s)
{
    struct parsing *p = CONTAINER_OF(r, struct parsing, reader);
    struct option_file_value *value = arena_alloc(p->arena, sizeof *value);
    const char *text = arena_text(p->arena, s->text);
    if (value == NULL || text == NULL || strlen(text) != s->text.n) {
        on_fault(r, "", s->mark, "the value is too long, or contains a NUL character");
        return false;
    }
    value->text = text;
    *p->next_value = value;
    p->next_value = &value->next;
    return true;
}

static bool on_list_end(struct config_reader *r)
{
    return true;
}

bool option_file_parse(const char *name, struct slice text, struct arena *arena,
                       struct option_file *out, struct err *err)
{
    struct parsing p = { .reader = { on_key, on_scalar, on_list_end, on_fault },
                         .name = name,
                         .arena = arena,
                         .next_entry = &out->entries,
                         .err = err };
    out->entries = NULL;
    return config_document_walk(text, &p.reader);
}

const struct option_file_entry *option_file_find(const struct option_file *file, const char *key)
{
    const struct option_file_entry *e = file->entries;
    while (e != NULL && strcmp(e->key, key) != 0) e = e->next;
    return e;
}

/* ---- writing ---- */

static bool needs_quotes(const char *text)
{
    for (const char *c = text; *c != '\0'; c++)
        if (!isalnum((unsigned char)*c) && strchr(c == text ? "/" : "/._-", *c) == NULL)
            return true;
    return text[0] == '\0' || strcmp(text, "null") == 0;
}

/* A JSON string is also a YAML scalar. */
static void append_scalar(const char *scalar, struct text *text)
{
    json_t *string = json_string(scalar);
    char *quoted = json_dumps(string, JSON_ENCODE_ANY);
    ASSERT(quoted != NULL); /* the YAML parser accepts only UTF-8 */
    text_add(text, "%s", needs_quotes(scalar) ? quoted : scalar);
    free(quoted);
    json_decref(string);
}

static void append_values(const struct option_file_entry *e, struct text *text)
{
    text_add(text, ": %s", e->is_list ? "[" : "");
    for (const struct option_file_value *v = e->values; v != NULL; v = v->next) {
        append_scalar(v->text, text);
        if (v->next != NULL) text_add(text, ", ");
    }
    text_add(text, "%s\n", e->is_list ? "]" : "");
}

static bool has_section(const struct option_file *file, const char *section)
{
    for (const struct option_file_entry *e = file->entries; e != NULL; e = e->next)
        if (is_in_section(e->key, section)) return true;
    return false;
}

/* A file can open a section only once, so further options of that section get dotted keys. */
void option_file_append(const struct option_file *file, enum config_program program,
                        const struct option_file *before, struct text *text)
{
    const char *open_section = NULL;
    for (const struct option_file_entry *e = file->entries; e != NULL; e = e->next) {
        if (config_option_resolve(program, e->key) == NULL) continue;
        const char *key = e->key;
        if (e->section != NULL && !has_section(before, e->section)) {
            if (e->section != open_section) text_add(text, "%s:\n", e->section);
            open_section = e->section;
            key += strlen(e->section) + 1;
            text_add(text, "  ");
        }
        append_scalar(key, text);
        append_values(e, text);
    }
}
