#include "controller/cli/commands/records/text_matcher.h"

#include <ctype.h>

#include "common/base/assert.h"
#include "common/regex/re2_shim.h"

#define PATTERN_MEMORY_BYTES (4 << 20)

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
    return as_literal(m->text, a);
}

bool text_matcher_compile(struct text_matcher *m, struct arena *a, struct err *err)
{
    ASSERT(m->text.n <= TEXT_MATCHER_BYTES_MAX);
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

bool text_matcher_matches(const struct text_matcher *m, struct slice bytes)
{
    if (slice_is_null(bytes)) return false;
    if (m->re != NULL) return re2_shim_partial_match(m->re, (const char *)bytes.at, bytes.n);
    if (m->how == TEXT_EQUALS) return slice_equal(bytes, m->text);
    return memmem(bytes.at, bytes.n, m->text.at, m->text.n) != NULL;
}
