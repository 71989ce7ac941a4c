#include "controller/decode/decimal.h"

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

int64_t decimal_places(const struct decimal *d)
{
    size_t n = d->digits.n;
    if (d->sign == 0) return 0;
    while (d->digits.at[n - 1] == '0' || d->digits.at[n - 1] == '.') n--;
    return (int64_t)n - (memchr(d->digits.at, '.', n) != NULL) - d->exponent;
}

unsigned decimal_next_digit(const struct decimal *d, size_t *position)
{
    return (unsigned)(next_digit(d->digits, position) - '0');
}

bool decimal_magnitude(const struct decimal *d, uint64_t *out)
{
    size_t position = 0;
    *out = 0;
    for (int64_t i = 0; d->sign != 0 && i < d->exponent; i++)
        if (__builtin_mul_overflow(*out, 10, out) ||
            __builtin_add_overflow(*out, decimal_next_digit(d, &position), out))
            return false;
    return decimal_places(d) <= 0;
}

/* Both numbers are shifted until the divisor is whole. It has fewer than 64 factors of 2 or 5, so
 * further zeros at the end of the dividend change nothing. */
bool decimal_is_multiple(const struct decimal *d, const struct decimal *divisor)
{
    struct decimal whole = *divisor;
    int64_t places = decimal_places(d), zeros = decimal_places(divisor) - places;
    uint64_t modulus;
    size_t position = 0;
    __uint128_t rest = 0;
    whole.exponent += decimal_places(divisor);
    if (!decimal_magnitude(&whole, &modulus) || modulus == 0) return false;
    if (d->sign == 0 || zeros < 0) return d->sign == 0;
    for (int64_t n = d->exponent + places + (zeros < 64 ? zeros : 64); n > 0; n--)
        rest = (rest * 10 + decimal_next_digit(d, &position)) % modulus;
    return rest == 0;
}
