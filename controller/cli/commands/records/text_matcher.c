#include "controller/cli/commands/records/text_matcher.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/regex/re2_shim.h"

#define PATTERN_MEMORY_BYTES (4 << 20)

/* Many producers write é as \u00e9, with digits of either case. Text that is not UTF-8 has no such
 * spelling. */
static void spell_as_json(struct text_matcher *m, struct arena *a)
{
    json_t *string = json_stringn((const char *)m->text.at, m->text.n);
    char *quoted = json_dumps(string, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
    json_decref(string);
    if (quoted == NULL) return;
    struct slice inside = slice_of(quoted + 1, strlen(quoted) - 2);
    if (!slice_equal(inside, m->text)) m->in_json[0] = arena_slice(a, inside);
    for (char *at = quoted; *at != '\0'; at++) {
        if (*at != '\\') continue;
        at++;
        if (*at != 'u') continue;
        for (int i = 1; i <= 4; i++) at[i] = (char)tolower((unsigned char)at[i]);
    }
    if (!slice_is_null(m->in_json[0]) && !slice_equal(inside, m->in_json[0]))
        m->in_json[1] = arena_slice(a, inside);
    free(quoted);
}

static const char *as_literal(struct slice text, struct arena *a)
{
    char *pattern = arena_alloc(a, 2 * text.n + 1), *to = pattern;
    ASSERT(pattern != NULL);
    for (size_t i = 0; i < text.n; i++) {
        if (text.at[i] < 0x80 && ispunct(text.at[i])) *to++ = '\\';
        *to++ = (char)text.at[i];
    }
    return pattern;
}

static const char *pattern_of(const struct text_matcher *m, struct arena *a)
{
    if (m->how == TEXT_PATTERN) return arena_text(a, m->text);
    if (m->how == TEXT_EQUALS) return arena_printf(a, "^%s$", as_literal(m->text, a));
    if (slice_is_null(m->in_json[0])) return as_literal(m->text, a);
    return arena_printf(a, "%s|%s", as_literal(m->text, a), as_literal(m->in_json[0], a));
}

bool text_matcher_compile(struct text_matcher *m, struct arena *a, struct err *err)
{
    ASSERT(m->text.n <= TEXT_MATCHER_BYTES_MAX);
    if (m->how == TEXT_CONTAINS) spell_as_json(m, a);
    if (m->how != TEXT_PATTERN && !m->ignores_case) return true;
    const char *pattern = arena_printf(a, "%s%s", m->ignores_case ? "(?i)" : "", pattern_of(m, a));
    ASSERT(pattern != NULL);
    m->re = re2_shim_new(pattern, strlen(pattern), PATTERN_MEMORY_BYTES);
    const char *error = re2_shim_error(m->re);
    if (error == NULL && m->how == TEXT_PATTERN &&
        re2_shim_program_size(m->re) > TEXT_MATCHER_INSTRUCTIONS_MAX)
        error = "the pattern is too complex; use smaller counts in {}";
    if (error != NULL) err_set(err, "%s", error);
    return error == NULL;
}

void text_matcher_close(struct text_matcher *m)
{
    re2_shim_free(m->re);
}

static bool contains(struct slice bytes, struct slice part)
{
    return !slice_is_null(part) && memmem(bytes.at, bytes.n, part.at, part.n) != NULL;
}

bool text_matcher_matches(const struct text_matcher *m, struct slice bytes)
{
    if (slice_is_null(bytes)) return false;
    if (m->re != NULL) return re2_shim_partial_match(m->re, (const char *)bytes.at, bytes.n);
    if (m->how == TEXT_EQUALS) return slice_equal(bytes, m->text);
    return contains(bytes, m->text) || contains(bytes, m->in_json[0]) ||
           contains(bytes, m->in_json[1]);
}
