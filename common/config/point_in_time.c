#include "common/config/point_in_time.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/config/quantity.h"
#include "common/config/unix_time.h"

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

static bool iso_time_parse(const char *at, struct point_in_time *out)
{
    int64_t date_ms, time_ms = 0, offset_ms = 0;
    if (!take_date(&at, &date_ms)) return false;
    if (*at != '\0' && (!take_one_of(&at, "Tt ") || !take_time_of_day(&at, &time_ms))) return false;
    if (*at != '\0' && !zone_parse(at, &offset_ms)) return false;
    out->lacks_zone = *at == '\0';
    out->wall_ms = date_ms + time_ms - offset_ms;
    return true;
}

/* In the wrong unit, a time selects all records or none, and a trim or a reset acts on that. */
static bool epoch_time_check(const struct point_in_time *s, struct err *err)
{
    enum unix_time_guess guess = unix_time_guess(s->wall_ms);
    if (guess != UNIX_TIME_SECONDS && guess != UNIX_TIME_FINER) return true;
    int64_t meant_ms = guess == UNIX_TIME_SECONDS ? s->wall_ms * 1000 : s->wall_ms;
    while (unix_time_guess(meant_ms) == UNIX_TIME_FINER) meant_ms /= 1000;
    err_set(err, "looks like %s since 1970, but @ takes milliseconds; did you mean @%lld?",
            guess == UNIX_TIME_SECONDS ? "seconds" : "microseconds or nanoseconds",
            (long long)meant_ms);
    return false;
}

static bool epoch_time_parse(const char *text, struct point_in_time *out)
{
    char *end;
    if (text[0] != '@' || !isdigit((unsigned char)text[1])) return false;
    errno = 0;
    out->wall_ms = strtoll(text + 1, &end, 10);
    return *end == '\0' && errno == 0;
}

enum status point_in_time_parse(const char *text, int64_t now_ms, struct point_in_time *out,
                                struct err *err)
{
    int64_t ago_ms;
    const char *why;
    *out = (struct point_in_time){ 0 };
    if (epoch_time_parse(text, out)) return epoch_time_check(out, err) ? STATUS_OK : STATUS_INVALID;
    if (text[0] == '-' && !isdigit((unsigned char)text[strlen(text) - 1]) &&
        quantity_parse(QUANTITY_DURATION, slice_of_text(text + 1), &ago_ms, &why)) {
        out->wall_ms = now_ms - ago_ms;
        return STATUS_OK;
    }
    return iso_time_parse(text + (text[0] == '@'), out) ? STATUS_OK : STATUS_MALFORMED;
}

int64_t point_in_time_upper_bound(const char *text, int64_t now_ms)
{
    struct point_in_time time;
    if (point_in_time_parse(text, now_ms, &time, NULL) != STATUS_OK) return 0;
    if (time.wall_ms <= 0) return 1;
    return time.wall_ms + (text[0] != '@' && time.wall_ms % 1000 == 0 ? 999 : 0);
}
