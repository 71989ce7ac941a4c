#include "common/config/document.h"

#include <stdio.h>
#include <string.h>
#include <yaml.h>

#include "common/base/assert.h"
#include "common/config/yaml_fault.h"

enum { PATH_SIZE = 96, DEPTH_MAX = 8, KEYS_MAX = 256 };

/* Every key so far, so that a second one can name the line of the first. */
struct seen {
    char path[PATH_SIZE];
    int line;
};

struct walk {
    struct slice text;
    struct config_reader *reader;
    yaml_parser_t parser;
    yaml_event_t event; /* the current one, owned */
    bool has_event;
    char path[PATH_SIZE];        /* of the current key */
    size_t section_n[DEPTH_MAX]; /* length of the path of each open mapping */
    size_t depth;                /* open mappings */
    size_t seen_count;
    struct seen seen[KEYS_MAX];
};

static bool fault(struct walk *w, const char *what)
{
    w->reader->on_fault(w->reader, w->path, yaml_fault_mark(w->event.start_mark), what);
    return false;
}

/* The structure is wrong at `mark`. */
static bool structure_fault(struct walk *w, const char *path, struct config_mark mark,
                            const char *what)
{
    struct err said;
    err_set(&said, "%s", what);
    yaml_fault_add_hidden_cause(w->text, mark.line, &said);
    w->reader->on_fault(w->reader, path, mark, said.text);
    return false;
}

/* The current event is not what its key needs. */
static bool shape_fault(struct walk *w, const char *what)
{
    return structure_fault(w, w->path, yaml_fault_mark(w->event.start_mark), what);
}

/* ---- events --------------------------------------------------------------------------------- */

static bool fault_of_yaml(struct walk *w)
{
    struct err what;
    struct config_mark mark = yaml_fault_describe(&w->parser, w->text, &what);
    return structure_fault(w, "", mark, what.text);
}

static bool has_tag_or_anchor(const yaml_event_t *e)
{
    switch (e->type) {
    case YAML_SCALAR_EVENT: return e->data.scalar.anchor != NULL || e->data.scalar.tag != NULL;
    case YAML_SEQUENCE_START_EVENT:
        return e->data.sequence_start.anchor != NULL || e->data.sequence_start.tag != NULL;
    case YAML_MAPPING_START_EVENT:
        return e->data.mapping_start.anchor != NULL || e->data.mapping_start.tag != NULL;
    default: return false;
    }
}

static bool next(struct walk *w)
{
    if (w->has_event) yaml_event_delete(&w->event);
    w->has_event = yaml_parser_parse(&w->parser, &w->event);
    if (!w->has_event) return fault_of_yaml(w);
    if (w->event.type == YAML_ALIAS_EVENT)
        return fault(w, "YAML aliases (*name) are not supported");
    if (has_tag_or_anchor(&w->event))
        return fault(w, "YAML tags (!name) and anchors (&name) are not supported");
    return true;
}

static struct config_scalar scalar_of(const yaml_event_t *e)
{
    return (struct config_scalar){
        .text = slice_of(e->data.scalar.value, e->data.scalar.length),
        .quoted = e->data.scalar.style != YAML_PLAIN_SCALAR_STYLE,
        .mark = yaml_fault_mark(e->start_mark),
    };
}

/* "key:" with nothing behind it, or with one of YAML's words for nothing. */
static bool is_nothing(const struct config_scalar *s)
{
    return !s->quoted &&
           (s->text.n == 0 || slice_equal_text(s->text, "~") || slice_equal_text(s->text, "null"));
}

/* ---- keys ----------------------------------------------------------------------------------- */

static bool remember(struct walk *w)
{
    for (size_t i = 0; i < w->seen_count; i++) {
        char what[64];
        if (strcmp(w->seen[i].path, w->path) != 0) continue;
        snprintf(what, sizeof what, "is set twice, first on line %d", w->seen[i].line);
        return fault(w, what);
    }
    if (w->seen_count == KEYS_MAX) return fault(w, "too many keys");
    struct seen *s = &w->seen[w->seen_count++];
    memcpy(s->path, w->path, sizeof s->path);
    s->line = (int)w->event.start_mark.line + 1;
    return true;
}

/* The path of the key that is the current event. */
static bool enter_key(struct walk *w)
{
    size_t n = w->section_n[w->depth - 1];
    w->path[n] = '\0';
    if (w->event.type != YAML_SCALAR_EVENT) return shape_fault(w, "a key must be non-empty text");
    struct config_scalar key = scalar_of(&w->event);
    if (key.text.n == 0) return fault(w, "a key must be non-empty text");
    if (n > 0) w->path[n++] = '.';
    bool whole = slice_to_text(key.text, w->path + n, sizeof w->path - n);
    return (whole && strlen(w->path + n) == key.text.n) || fault(w, "unknown key");
}

/* ---- what follows a key --------------------------------------------------------------------- */

static bool walk_value(struct walk *w)
{
    if (w->event.type != YAML_SCALAR_EVENT) return shape_fault(w, CONFIG_NO_SINGLE_VALUE);
    struct config_scalar s = scalar_of(&w->event);
    if (is_nothing(&s) && s.text.n > 0)
        return fault(w, "has no value, because YAML reads ~ and null as nothing; put it in quotes");
    if (is_nothing(&s)) return fault(w, "has no value; remove the line to use the default");
    return w->reader->on_scalar(w->reader, &s);
}

static bool walk_list(struct walk *w)
{
    if (w->event.type == YAML_SCALAR_EVENT)
        return walk_value(w) && w->reader->on_list_end(w->reader);
    if (w->event.type != YAML_SEQUENCE_START_EVENT)
        return shape_fault(w, "expected a list, as in [a, b]");
    while (next(w)) {
        if (w->event.type == YAML_SEQUENCE_END_EVENT) return w->reader->on_list_end(w->reader);
        if (!walk_value(w)) return false;
    }
    return false;
}

static bool enter_section(struct walk *w)
{
    if (w->event.type != YAML_MAPPING_START_EVENT)
        return shape_fault(w, "expected a section of key: value lines");
    ASSERT(w->depth < DEPTH_MAX);
    w->section_n[w->depth++] = strlen(w->path);
    return true;
}

static bool walk_key(struct walk *w)
{
    if (!enter_key(w) || !remember(w)) return false;
    enum config_shape shape =
        w->reader->on_key(w->reader, w->path, yaml_fault_mark(w->event.start_mark));
    if (shape == CONFIG_SHAPE_REFUSED || !next(w)) return false;
    switch (shape) {
    case CONFIG_SHAPE_REFUSED: return false;
    case CONFIG_SHAPE_SECTION: return enter_section(w);
    case CONFIG_SHAPE_VALUE: return walk_value(w);
    case CONFIG_SHAPE_LIST: return walk_list(w);
    }
    UNREACHABLE();
}

static bool walk_root(struct walk *w)
{
    if (w->event.type == YAML_SCALAR_EVENT) { /* "---" and nothing else */
        struct config_scalar s = scalar_of(&w->event);
        if (is_nothing(&s)) return true;
    }
    if (!enter_section(w)) return false;
    while (w->depth > 0) {
        if (!next(w)) return false;
        if (w->event.type == YAML_MAPPING_END_EVENT)
            w->depth--;
        else if (!walk_key(w))
            return false;
    }
    w->path[0] = '\0';
    return true;
}

static bool walk_stream(struct walk *w)
{
    bool has_document = false;
    while (next(w)) {
        switch (w->event.type) {
        case YAML_STREAM_START_EVENT:
        case YAML_DOCUMENT_END_EVENT: break;
        case YAML_DOCUMENT_START_EVENT:
            if (has_document)
                return fault(w,
                             "a second YAML document begins here; the file must contain only one");
            has_document = true;
            if (!next(w) || !walk_root(w)) return false;
            break;
        case YAML_STREAM_END_EVENT: return true;
        default: UNREACHABLE();
        }
    }
    return false;
}

bool config_document_walk(struct slice text, struct config_reader *reader)
{
    slice_take_prefix(&text, "\ufeff");
    struct walk w = { .text = text, .reader = reader };
    int made = yaml_parser_initialize(&w.parser);
    ASSERT(made);
    yaml_parser_set_encoding(&w.parser, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&w.parser, text.n == 0 ? (const uint8_t *)"" : text.at, text.n);
    bool ok = walk_stream(&w);
    if (w.has_event) yaml_event_delete(&w.event);
    yaml_parser_delete(&w.parser);
    return ok;
}
