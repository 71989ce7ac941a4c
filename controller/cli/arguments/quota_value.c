#include "controller/cli/arguments/quota_value.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/config/list.h"
#include "common/config/quantity.h"

/* A comma before a digit stays in the value, where it causes an error: 1,000 is ambiguous. */
bool quota_value_next(struct slice *list, struct slice *setting)
{
    size_t n = 0;
    if (config_text_unwrap(*list).n == 0) return false;
    while (n < list->n && (list->at[n] != ',' || (n + 1 < list->n && isdigit(list->at[n + 1]))))
        n++;
    *setting = config_text_unwrap(slice_of(list->at, n));
    n += n < list->n;
    *list = slice_of(list->at + n, list->n - n);
    return true;
}

static bool parse_number(const char *text, double *out)
{
    char *end;
    *out = strtod(text, &end);
    return end != text && *end == '\0';
}

/* Not 1.000, in which the dot may separate thousands. */
static bool is_whole_double(const char *text)
{
    const char *rest = text + strspn(text, "0123456789");
    if (strcmp(rest, ".0") == 0) return true;
    if (*rest == '.') rest += 1 + strspn(rest + 1, "0123456789");
    return toupper((unsigned char)rest[0]) == 'E' &&
           (isdigit((unsigned char)rest[1]) || rest[1] == '+');
}

static bool parse_byte_rate(char *text, double *out, struct err *err)
{
    size_t n = strlen(text);
    int64_t bytes;
    const char *why;
    if (is_whole_double(text) && parse_number(text, out)) return true;
    if (n > 2 && strcmp(text + n - 2, "/s") == 0) n -= 2;
    if (quantity_parse(QUANTITY_BYTES, slice_of(text, n), &bytes, &why)) {
        *out = (double)bytes;
        return true;
    }
    err_set(err, "the value %s; write bytes per second, as in 1048576 or 10MiB", why);
    return false;
}

bool quota_value_parse(enum quota_kind kind, struct slice text, double *out, struct err *err)
{
    char copy[64];
    text = config_text_unwrap(text);
    if (kind == QUOTA_REQUEST_PERCENTAGE && text.n > 0 && text.at[text.n - 1] == '%') text.n--;
    err_set(err, "the value must be a number, as in 25 or 0.5");
    if (!slice_to_text(text, copy, sizeof copy)) return false;
    bool is_bytes = kind == QUOTA_PRODUCER_BYTE_RATE || kind == QUOTA_CONSUMER_BYTE_RATE;
    if (!(is_bytes ? parse_byte_rate(copy, out, err) : parse_number(copy, out))) return false;
    const char *why = quota_value_check(kind, *out);
    if (why != NULL) err_set(err, "%s", why);
    return why == NULL;
}
