/* slice -- bytes that somebody else owns. Plain data; valid as long as its owner says.
 * at == NULL is "null" where a format knows null; an empty slice has at != NULL, n == 0. */
#ifndef FLOTILLA_BASE_SLICE_H
#define FLOTILLA_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

struct slice {
    const uint8_t *at;
    size_t n;
};

#define SLICE_NULL ((struct slice){ NULL, 0 })

static inline struct slice slice_of(const void *at, size_t n)
{
    return (struct slice){ at, n };
}

static inline struct slice slice_of_text(const char *text)
{
    return text == NULL ? SLICE_NULL : slice_of(text, strlen(text));
}

static inline bool slice_is_null(struct slice s)
{
    return s.at == NULL;
}

static inline bool slice_equal(struct slice a, struct slice b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.at, b.at, a.n) == 0);
}

static inline bool slice_equal_text(struct slice a, const char *text)
{
    return slice_equal(a, slice_of_text(text));
}

/* Below, at or above 0, by bytes; what ends first comes first. */
static inline int slice_compare(struct slice a, struct slice b)
{
    size_t n = a.n < b.n ? a.n : b.n;
    int order = n == 0 ? 0 : memcmp(a.at, b.at, n);
    return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

/* What follows the first `n` bytes, which must exist. */
static inline struct slice slice_after(struct slice s, size_t n)
{
    return n == 0 ? s : slice_of(s.at + n, s.n - n);
}

/* Takes the first `n` bytes, which must exist, off *s. */
static inline struct slice slice_take(struct slice *s, size_t n)
{
    struct slice head = slice_of(s->at, n);
    *s = slice_after(*s, n);
    return head;
}

static inline bool slice_contains(struct slice s, char c)
{
    return s.n > 0 && memchr(s.at, c, s.n) != NULL;
}

static inline bool slice_starts_with(struct slice s, struct slice prefix)
{
    return s.n >= prefix.n && slice_equal(slice_of(s.at, prefix.n), prefix);
}

static inline bool slice_has_prefix(struct slice s, const char *prefix)
{
    return slice_starts_with(s, slice_of_text(prefix));
}

static inline bool slice_has_suffix(struct slice s, const char *suffix)
{
    size_t n = strlen(suffix);
    return s.n >= n && slice_equal_text(slice_after(s, s.n - n), suffix);
}

/* Takes the prefix off *s, if it is there. */
static inline bool slice_take_prefix(struct slice *s, const char *prefix)
{
    if (!slice_has_prefix(*s, prefix)) return false;
    *s = slice_after(*s, strlen(prefix));
    return true;
}

/* These two ignore the case of ASCII letters. */
static inline bool slice_has_prefix_any_case(struct slice s, const char *prefix)
{
    size_t n = strlen(prefix);
    return s.n >= n && (n == 0 || strncasecmp((const char *)s.at, prefix, n) == 0);
}

static inline bool slice_equal_any_case(struct slice s, const char *text)
{
    return s.n == strlen(text) && slice_has_prefix_any_case(s, text);
}

/* Without the ASCII white space at both ends. */
static inline struct slice slice_trim(struct slice s)
{
    struct slice spaces = slice_of_text(" \t\n\v\f\r");
    while (s.n > 0 && slice_contains(spaces, (char)s.at[0])) s = slice_after(s, 1);
    while (s.n > 0 && slice_contains(spaces, (char)s.at[s.n - 1])) s.n--;
    return s;
}

/* Copies as a NUL-terminated text, cut at size - 1; returns whether all of it fitted. */
static inline bool slice_to_text(struct slice s, char *out, size_t size)
{
    size_t n = s.n < size ? s.n : size - 1;
    if (n > 0) memcpy(out, s.at, n);
    out[n] = '\0';
    return n == s.n;
}

#endif
