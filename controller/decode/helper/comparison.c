#include "controller/decode/helper/comparison.h"

#include <stdio.h>

#include "common/base/utf8.h"
#include "controller/decode/schema_check.h"

enum result { UNDECIDED, HOLDS, FAILS_UNREPORTED, FAILS };

void comparison_close(struct comparison *c)
{
    json_decref(c->results);
    ARRAY_FREE(&c->held);
}

static void remember(struct comparison *c, const struct comparison_question *q, enum result result)
{
    if (c->results == NULL) c->results = json_object();
    json_object_setn_new_nocheck(c->results, (const char *)q, sizeof *q, json_integer(result));
}

bool comparison_ask(struct comparison *c, struct comparison_question q)
{
    json_int_t known = json_integer_value(json_object_getn(c->results, (const char *)&q, sizeof q));
    if (known == HOLDS) return true;
    if (known == FAILS || (known == FAILS_UNREPORTED && c->muted > 0)) return false;
    if (c->depth == COMPARISON_DEPTH_MAX)
        return comparison_fail(c, "TOO_DEEP",
                               "the types refer to each other over more than %d levels",
                               COMPARISON_DEPTH_MAX);
    size_t held_before = c->held.n;
    remember(c, &q, HOLDS);
    ARRAY_APPEND(&c->held, q);
    c->depth++;
    bool holds = q.decide(c, &q);
    c->depth--;
    if (holds) return true;
    /* The results since then may rest on the assumption that this question holds. */
    while (c->held.n > held_before) remember(c, &c->held.at[--c->held.n], UNDECIDED);
    remember(c, &q, c->muted > 0 ? FAILS_UNREPORTED : FAILS);
    return false;
}

size_t comparison_enter(struct comparison *c, const char *prefix, const char *name)
{
    size_t mark = strlen(c->place);
    snprintf(c->place + mark, sizeof c->place - mark, "%s%s", prefix, name);
    return mark;
}

void comparison_leave(struct comparison *c, size_t mark)
{
    c->place[mark] = '\0';
}

void comparison_clean_message(char *text)
{
    for (const char *end = text + strlen(text); text < end;) {
        size_t n = utf8_char_bytes(slice_of(text, (size_t)(end - text)));
        if (n == 0 || (uint8_t)*text < ' ' || *text == '\x7f') *text = '?';
        text += n > 0 ? n : 1;
    }
}

bool comparison_fail(struct comparison *c, const char *rule, const char *format, ...)
{
    char explanation[600], line[1024];
    va_list arguments;
    if (c->muted > 0 || c->problems_n++ >= SCHEMA_PROBLEMS_MAX) return false;
    va_start(arguments, format);
    vsnprintf(explanation, sizeof explanation, format, arguments);
    va_end(arguments);
    snprintf(line, sizeof line, "%s at %s: %s", rule,
             c->place[0] != '\0' ? c->place : "the top level", explanation);
    comparison_clean_message(line);
    print_raw(c->problems, slice_of_text(line));
    print_char(c->problems, '\n');
    return false;
}
