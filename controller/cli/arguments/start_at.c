#include "controller/cli/arguments/start_at.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/config/quantity.h"
#include "common/config/unix_time.h"

static bool number_parse(const char *text, int64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0;
}

/* Takes one of `choices` from *at. */
static bool take_one_of(const char **at, const char *choices)
{
    if (**at == '\0' || strchr(choices, **at) == NULL) return false;
    *at += 1;
    return true;
}

/* Takes a number of exactly `digits` digits that is at most `max`. */
static bool take_field(const char **at, int digits, int max, int *out)
{
    for (*out = 0; digits > 0; digits--, *at += 1) {
        if (!isdigit((unsigned char)**at)) return false;
        *out = *out * 10 + (**at - '0');
    }
    return *out <= max;
}

static bool take_date(const char **at, int64_t *out_ms)
{
    int year, month, day;
    if (!take_field(at, 4, 9999, &year) || !take_one_of(at, "-") ||
        !take_field(at, 2, 12, &month) || !take_one_of(at, "-") || !take_field(at, 2, 31, &day))
        return false;
    struct tm date = { .tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day };
    *out_ms = (int64_t)timegm(&date) * 1000;
    return date.tm_mon == month - 1 && date.tm_mday == day; /* timegm moves 30 February to March */
}

static bool take_time_of_day(const char **at, int64_t *out_ms)
{
    int hour, minute, second = 0, ms = 0;
    if (!take_field(at, 2, 23, &hour) || !take_one_of(at, ":") || !take_field(at, 2, 59, &minute))
        return false;
    if (take_one_of(at, ":")) {
        if (!take_field(at, 2, 60, &second)) return false;
        if (take_one_of(at, ".,"))
            for (int weight = 100; isdigit((unsigned char)**at); weight /= 10, *at += 1)
                ms += weight * (**at - '0');
    }
    *out_ms = ((hour * 60 + minute) * 60 + second) * INT64_C(1000) + ms;
    return true;
}

/* "Z", "UTC", "+01", "+0100" or "-01:30" */
static bool zone_parse(const char *at, int64_t *offset_ms)
{
    int hours, minutes = 0;
    take_one_of(&at, " ");
    if (strcasecmp(at, "Z") == 0 || strcasecmp(at, "UTC") == 0) return true;
    int64_t sign = *at == '-' ? -1 : 1;
    if (!take_one_of(&at, "+-") || !take_field(&at, 2, 23, &hours)) return false;
    if ((take_one_of(&at, ":") || *at != '\0') && !take_field(&at, 2, 59, &minutes)) return false;
    *offset_ms = sign * (hours * 60 + minutes) * 60000;
    return *at == '\0';
}

static bool iso_time_parse(const char *at, struct start_at *out)
{
    int64_t date_ms, time_ms = 0, offset_ms = 0;
    if (!take_date(&at, &date_ms)) return false;
    if (*at != '\0' && (!take_one_of(&at, "Tt ") || !take_time_of_day(&at, &time_ms))) return false;
    if (*at != '\0' && !zone_parse(at, &offset_ms)) return false;
    if (*at == '\0')
        out->warning =
            "has no time zone and is read as UTC; add Z or an offset such as +01:00 to be explicit";
    out->number = date_ms + time_ms - offset_ms;
    return true;
}

/* In the wrong unit, a time selects all records or none, and a trim or a reset acts on that. */
static bool epoch_time_check(const struct start_at *s, struct err *err)
{
    enum unix_time_guess guess = unix_time_guess(s->number);
    if (guess != UNIX_TIME_SECONDS && guess != UNIX_TIME_FINER) return true;
    int64_t meant_ms = guess == UNIX_TIME_SECONDS ? s->number * 1000 : s->number;
    while (unix_time_guess(meant_ms) == UNIX_TIME_FINER) meant_ms /= 1000;
    err_set(err, "looks like %s since 1970, but @ takes milliseconds; did you mean @%lld?",
            guess == UNIX_TIME_SECONDS ? "seconds" : "microseconds or nanoseconds",
            (long long)meant_ms);
    return false;
}

static bool time_parse(const char *text, int64_t now_ms, struct start_at *out, struct err *err)
{
    int64_t ago_ms;
    const char *why;
    if (text[0] == '@' && number_parse(text + 1, &out->number)) return epoch_time_check(out, err);
    if (text[0] == '-' &&
        quantity_parse(QUANTITY_DURATION, slice_of_text(text + 1), &ago_ms, &why)) {
        out->number = now_ms - ago_ms;
    } else if (!iso_time_parse(text + (text[0] == '@'), out)) {
        err_set(err, "expected beginning (earliest), end (latest), an offset, -N for the last N "
                     "records, a time ago such as -1h, a date and time such as "
                     "2026-01-31T12:00:00Z, or @MILLISECONDS since 1970");
        return false;
    }
    if (out->number < 0) out->number = 0; /* ListOffsets gives negative times other meanings */
    return true;
}

bool start_at_parse(const char *text, int64_t now_ms, struct start_at *out, struct err *err)
{
    *out = (struct start_at){ 0 };
    if (strcasecmp(text, "beginning") == 0 || strcasecmp(text, "earliest") == 0)
        out->kind = START_AT_BEGINNING;
    else if (strcasecmp(text, "end") == 0 || strcasecmp(text, "latest") == 0)
        out->kind = START_AT_END;
    else if (number_parse(text, &out->number))
        out->kind = START_AT_OFFSET;
    else if (text[0] == '-' && number_parse(text + 1, &out->number))
        out->kind = START_AT_LAST;
    else
        out->kind = START_AT_TIME;
    return out->kind != START_AT_TIME || time_parse(text, now_ms, out, err);
}

int64_t start_at_offset(const struct start_at *s, int64_t first, int64_t end, int64_t at_time)
{
    switch (s->kind) {
    case START_AT_BEGINNING: return first;
    case START_AT_END: return end;
    case START_AT_OFFSET: return s->number;
    case START_AT_LAST: return end - first > s->number ? end - s->number : first;
    case START_AT_TIME: return at_time;
    }
    return first;
}
