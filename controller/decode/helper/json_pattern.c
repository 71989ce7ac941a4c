#include "controller/decode/helper/json_pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "controller/decode/printer.h"

#define LIKE_ECMASCRIPT                                                                            \
    (PCRE2_UTF | PCRE2_ALT_BSUX | PCRE2_ALLOW_EMPTY_CLASS | PCRE2_DOLLAR_ENDONLY |                 \
     PCRE2_MATCH_UNSET_BACKREF | PCRE2_NEVER_BACKSLASH_C)

struct json_pattern {
    pcre2_code *code; /* NULL if it is invalid */
    int error;
    UT_hash_handle hh;
};

static bool is_class_escape(struct slice text, size_t i)
{
    return i + 1 < text.n && text.at[i] == '\\' && memchr("dDsSwW", text.at[i + 1], 6) != NULL;
}

/* ECMAScript and Java take the hyphen of [\w-.] for itself, and PCRE2 for an invalid range. */
static void escape_hyphens(struct slice text, struct printer *out)
{
    bool follows_class = false;
    for (size_t i = 0, n; i < text.n; i += n) {
        n = text.at[i] == '\\' && i + 1 < text.n ? 2 : 1;
        if (text.at[i] == '-' && (follows_class || is_class_escape(text, i + 1)))
            print_char(out, '\\');
        print_raw(out, slice_of(text.at + i, n));
        follows_class = is_class_escape(text, i);
    }
}

static pcre2_code *compile(struct slice text, int *error)
{
    pcre2_compile_context *context = pcre2_compile_context_create(NULL);
    struct printer escaped = { 0 };
    size_t position;
    ASSERT(context != NULL);
    pcre2_set_compile_extra_options(context,
                                    PCRE2_EXTRA_ALT_BSUX | PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
    printer_reset(&escaped, SIZE_MAX);
    escape_hyphens(text, &escaped);
    text = printer_text(&escaped);
    pcre2_code *code = pcre2_compile(text.at, text.n, LIKE_ECMASCRIPT, error, &position, context);
    printer_close(&escaped);
    pcre2_compile_context_free(context);
    return code;
}

static const struct json_pattern *compiled(struct json_patterns *p, struct slice text)
{
    struct json_pattern *pattern;
    HASH_FIND(hh, p->by_text, text.at, text.n, pattern);
    if (pattern != NULL) return pattern;
    pattern = calloc(1, sizeof *pattern);
    ASSERT(pattern != NULL);
    pattern->code = compile(text, &pattern->error);
    HASH_ADD_KEYPTR(hh, p->by_text, text.at, text.n, pattern);
    return pattern;
}

bool json_patterns_match(struct json_patterns *p, struct slice pattern, struct slice text,
                         struct err *problem)
{
    const struct json_pattern *found = compiled(p, pattern);
    int result = found->error;
    uint8_t reason[128];
    if (found->code != NULL) {
        pcre2_match_data *match = pcre2_match_data_create(1, NULL);
        result = pcre2_match(found->code, text.at, text.n, 0, 0, match, NULL);
        pcre2_match_data_free(match);
        if (result >= 0 || result == PCRE2_ERROR_NOMATCH) return result >= 0;
    }
    pcre2_get_error_message(result, reason, sizeof reason);
    err_set(problem, "%s, in the pattern %.*s", reason, (int)pattern.n, (const char *)pattern.at);
    return false;
}

void json_patterns_close(struct json_patterns *p)
{
    struct json_pattern *pattern = p->by_text;
    HASH_CLEAR(hh, p->by_text);
    while (pattern != NULL) {
        struct json_pattern *next = pattern->hh.next;
        pcre2_code_free(pattern->code);
        free(pattern);
        pattern = next;
    }
}
