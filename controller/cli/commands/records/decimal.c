#include "controller/cli/commands/records/decimal.h"

#include <ctype.h>

enum { EXPONENT_DIGITS_MAX = 9 };

static size_t skip_digits(struct slice text, size_t i)
{
    while (i < text.n && isdigit(text.at[i])) i++;
    return i;
}

static bool has_at(struct slice text, size_t i, char c)
{
    return i < text.n && tolower(text.at[i]) == c;
}

static bool parse_exponent(struct slice text, size_t i, int64_t *out)
{
    *out = 0;
    if (!has_at(text, i, 'e')) return i == text.n;
    bool is_negative = has_at(text, ++i, '-');
    i += is_negative || has_at(text, i, '+');
    if (i == text.n || text.n - i > EXPONENT_DIGITS_MAX || skip_digits(text, i) < text.n)
        return false;
    for (; i < text.n; i++) *out = *out * 10 + (text.at[i] - '0');
    if (is_negative) *out = -*out;
    return true;
}

bool decimal_parse(struct slice text, struct decimal *out)
{
    bool is_negative = has_at(text, 0, '-');
    size_t first = is_negative || has_at(text, 0, '+') ? 1 : 0, point = skip_digits(text, first);
    size_t end = has_at(text, point, '.') ? skip_digits(text, point + 1) : point;
    bool has_digits = point > first || end > point + 1;
    if (!has_digits || !parse_exponent(text, end, &out->exponent)) return false;
    out->is_plain = end == text.n && point > first && text.at[0] != '+' &&
                    (text.at[first] != '0' || point == first + 1);
    while (first < end && (text.at[first] == '0' || text.at[first] == '.')) first++;
    out->sign = first == end ? 0 : is_negative ? -1 : 1;
    out->digits = slice_of(text.at + first, end - first);
    out->exponent += (int64_t)point - (int64_t)first + (first > point);
    return true;
}

static uint8_t next_digit(struct slice digits, size_t *i)
{
    *i += has_at(digits, *i, '.');
    return *i < digits.n ? digits.at[(*i)++] : '0';
}

int decimal_compare(const struct decimal *a, const struct decimal *b)
{
    if (a->sign != b->sign) return a->sign < b->sign ? -1 : 1;
    if (a->exponent != b->exponent) return a->exponent < b->exponent ? -a->sign : a->sign;
    for (size_t i = 0, j = 0; i < a->digits.n || j < b->digits.n;) {
        uint8_t left = next_digit(a->digits, &i), right = next_digit(b->digits, &j);
        if (left != right) return left < right ? -a->sign : a->sign;
    }
    return 0;
}
