#include "common/config/quantity.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

enum { SPELLINGS_MAX = 5, FRACTION_DIGITS_MAX = 6 };

struct unit {
    int64_t size;
    const char *spellings[SPELLINGS_MAX]; /* the first one is printed */
};

/* Printing stops at the unit of size 1, so the units below it are only read. */
static const struct unit byte_units[] = {
    { INT64_C(1) << 40, { "TiB", "Ti" } },
    { 1 << 30, { "GiB", "Gi" } },
    { 1 << 20, { "MiB", "Mi" } },
    { 1 << 10, { "KiB", "Ki" } },
    { 1, { "B", "byte", "bytes" } },
    { INT64_C(1000000000000), { "TB" } },
    { 1000000000, { "GB" } },
    { 1000000, { "MB" } },
    { 1000, { "kB" } },
    { 0 },
};

static const struct unit time_units[] = {
    { 86400000, { "d", "day", "days" } },
    { 3600000, { "h", "hr", "hrs", "hour", "hours" } },
    { 60000, { "m", "min", "mins", "minute", "minutes" } },
    { 1000, { "s", "sec", "secs", "second", "seconds" } },
    { 1, { "ms", "msec", "millisecond", "milliseconds" } },
    { 604800000, { "w", "week", "weeks" } },
    { 0 },
};

static const char out_of_range[] = "is out of range";

static bool refuse(const char **why, const char *text)
{
    *why = text;
    return false;
}

static struct slice take_while(struct slice *text, int (*belongs)(int))
{
    size_t n = 0;
    while (n < text->n && belongs(text->at[n])) n++;
    return slice_take(text, n);
}

static bool digits_value(struct slice digits, int64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < digits.n; i++)
        if (__builtin_mul_overflow(*out, 10, out) ||
            __builtin_add_overflow(*out, digits.at[i] - '0', out))
            return false;
    return true;
}

static bool unit_size(enum quantity_kind kind, struct slice name, int64_t *out, const char **why)
{
    bool is_bytes = kind == QUANTITY_BYTES;
    if (is_bytes && name.n == 1 && strchr("kmgt", tolower(name.at[0])) != NULL)
        return refuse(why, "has an ambiguous unit (GB counts in 1000s and GiB in 1024s)");
    if (!is_bytes && slice_equal_text(name, "M"))
        return refuse(why, "has an ambiguous unit (write m for minutes, or give months in days)");
    for (const struct unit *unit = is_bytes ? byte_units : time_units; unit->size != 0; unit++)
        for (size_t i = 0; i < SPELLINGS_MAX && unit->spellings[i] != NULL; i++) {
            const char *spelling = unit->spellings[i];
            if (strlen(spelling) != name.n ||
                strncasecmp(spelling, (const char *)name.at, name.n) != 0)
                continue;
            *out = unit->size;
            return true;
        }
    return refuse(why, "has an unknown unit");
}

/* whole.fraction times size. A part of a byte or of a millisecond is dropped. */
static bool scale(struct slice whole, struct slice fraction, int64_t size, int64_t *out)
{
    int64_t numerator, denominator = 1;
    if (fraction.n > FRACTION_DIGITS_MAX) fraction.n = FRACTION_DIGITS_MAX;
    for (size_t i = 0; i < fraction.n; i++) denominator *= 10;
    return digits_value(whole, out) && digits_value(fraction, &numerator) &&
           !__builtin_mul_overflow(*out, size, out) &&
           !__builtin_add_overflow(*out, numerator * size / denominator, out);
}

/* One number and its unit from the start of *text. *size is 0 if there is no unit. */
static bool take_term(enum quantity_kind kind, struct slice *text, int64_t *out, int64_t *size,
                      const char **why)
{
    struct slice whole = take_while(text, isdigit), fraction = SLICE_NULL;
    if (whole.n == 0) return refuse(why, "does not begin with a number");
    if (whole.n > 1 && whole.at[0] == '0') return refuse(why, "has a leading zero");
    if (text->n > 1 && text->at[0] == '.' && isdigit(text->at[1])) {
        slice_take(text, 1);
        fraction = take_while(text, isdigit);
    }
    if (text->n > 1 && strchr(",._' ", text->at[0]) != NULL && isdigit(text->at[1]))
        return refuse(why, "has a separator between its digits");
    *size = 0;
    if (text->n > 0) {
        take_while(text, isblank);
        if (!unit_size(kind, take_while(text, isalpha), size, why)) return false;
    }
    if (*size <= 1 && fraction.n > 0) return refuse(why, "is not a whole number");
    return scale(whole, fraction, *size == 0 ? 1 : *size, out) || refuse(why, out_of_range);
}

static bool count_parse(struct slice text, int64_t *out, const char **why)
{
    struct slice digits = take_while(&text, isdigit);
    if (digits.n == 0 || text.n > 0) return refuse(why, "is not a whole number");
    if (digits.n > 1 && digits.at[0] == '0') return refuse(why, "has a leading zero");
    return digits_value(digits, out) || refuse(why, out_of_range);
}

bool quantity_parse(enum quantity_kind kind, struct slice text, int64_t *out, const char **why)
{
    int64_t size;
    if (kind == QUANTITY_COUNT) return count_parse(text, out, why);
    if (!take_term(kind, &text, out, &size, why)) return false;
    if (size == 0 && kind == QUANTITY_DURATION && *out != 0) return refuse(why, "has no unit");
    if (kind == QUANTITY_BYTES && text.n > 0) return refuse(why, "has an unknown unit");
    while (text.n > 0) { /* the later terms of 1h30m */
        int64_t term;
        take_while(&text, isblank);
        if (text.n == 0 || !isdigit(text.at[0])) return refuse(why, "has an unknown unit");
        if (!take_term(kind, &text, &term, &size, why)) return false;
        if (size == 0) return refuse(why, "has no unit after its last number");
        if (__builtin_add_overflow(*out, term, out)) return refuse(why, out_of_range);
    }
    return true;
}

void quantity_format(enum quantity_kind kind, int64_t value, char *out, size_t size)
{
    const struct unit *unit = kind == QUANTITY_BYTES ? byte_units : time_units;
    while (unit->size > 1 && (value % unit->size != 0 || value == 0)) unit++;
    if (value == -1 || kind == QUANTITY_COUNT || (kind == QUANTITY_BYTES && unit->size == 1))
        snprintf(out, size, "%lld", (long long)value);
    else
        snprintf(out, size, "%lld%s", (long long)(value / unit->size), unit->spellings[0]);
}
