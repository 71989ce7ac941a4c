#include "common/base/log_line.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/json_escape.h"
#include "common/base/time_text.h"

enum { FIELDS_MAX = 32 };

struct output {
    char *at;
    size_t n;
};

struct field {
    struct slice key, value;
};

__attribute__((format(printf, 2, 3))) static void add(struct output *o, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    int n = vsnprintf(o->at + o->n, LOG_LINE_SIZE - o->n, format, list);
    va_end(list);
    ASSERT(n >= 0 && (size_t)n < LOG_LINE_SIZE - o->n);
    o->n += (size_t)n;
}

static bool is_control(uint8_t c)
{
    return c < ' ' || c == 0x7f;
}

static void add_text_line(struct output *o, const struct log_line *line)
{
    add(o, "%s", time_text_with_ms(line->wall_ms).text);
    add(o, " [%s] ", trace_level_name(line->level));
    for (const char *c = line->text; *c != '\0'; c++)
        o->at[o->n++] = is_control((uint8_t)*c) ? ' ' : *c;
    if (line->dropped_lines > 0) add(o, " dropped_lines=%" PRIu64, line->dropped_lines);
}

static void add_bytes(void *output, const void *bytes, size_t n)
{
    struct output *o = output;
    ASSERT(n < LOG_LINE_SIZE - o->n);
    memcpy(o->at + o->n, bytes, n);
    o->n += n;
}

static void add_string(struct output *o, struct slice text)
{
    o->at[o->n++] = '"';
    json_escape(text.at, text.n, JSON_ESCAPE_LOG, add_bytes, o);
    o->at[o->n++] = '"';
}

/* Reads key=value or key="value" at the start of a word. Returns its end, or NULL. */
static const char *parse_field(const char *word, struct field *out)
{
    size_t key_bytes = strspn(word, "abcdefghijklmnopqrstuvwxyz0123456789_.");
    if (key_bytes == 0 || word[key_bytes] != '=') return NULL;
    const char *value = word + key_bytes + 1;
    bool is_quoted = *value == '"';
    value += is_quoted;
    const char *end = value;
    while (*end != '\0' &&
           (is_quoted ? *end != '"' || (end[1] != ' ' && end[1] != '\0') : *end != ' '))
        end++;
    *out = (struct field){ slice_of(word, key_bytes), slice_of(value, (size_t)(end - value)) };
    return end + (*end == '"');
}

static size_t parse_fields(const char *text, struct field out[FIELDS_MAX])
{
    size_t n = 0;
    while (*text != '\0' && n < FIELDS_MAX) {
        const char *end = parse_field(text, &out[n]);
        bool is_new = end != NULL;
        for (size_t i = 0; is_new && i < n; i++) is_new = !slice_equal(out[i].key, out[n].key);
        n += is_new;
        text = end != NULL ? end : text + strcspn(text, " ");
        text += strspn(text, " ");
    }
    return n;
}

static void add_json_line(struct output *o, const struct log_line *line)
{
    struct field fields[FIELDS_MAX];
    size_t n = parse_fields(line->text, fields);
    add(o, "{\"time\":\"");
    add(o, "%s", time_text_with_ms(line->wall_ms).text);
    add(o, "\",\"level\":\"%s\",\"message\":", trace_level_word(line->level));
    add_string(o, slice_of_text(line->text));
    add(o, ",\"fields\":{");
    for (size_t i = 0; i < n; i++) {
        if (i > 0) add(o, ",");
        add_string(o, fields[i].key);
        add(o, ":");
        add_string(o, fields[i].value);
    }
    add(o, "}");
    if (line->dropped_lines > 0) add(o, ",\"dropped_lines\":%" PRIu64, line->dropped_lines);
    add(o, "}");
}

size_t log_line_format(const struct log_line *line, enum trace_format format,
                       char out[LOG_LINE_SIZE])
{
    struct output o = { .at = out };
    char text[TRACE_LINE_SIZE];
    struct log_line bounded = *line;
    snprintf(text, sizeof text, "%s", line->text);
    bounded.text = text;
    if (format == TRACE_FORMAT_JSON)
        add_json_line(&o, &bounded);
    else
        add_text_line(&o, &bounded);
    out[o.n++] = '\n';
    return o.n;
}
