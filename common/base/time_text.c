#include "common/base/time_text.h"

#include <stdio.h>
#include <time.h>

static struct time_text format_time(int64_t wall_ms, const char *fraction)
{
    struct time_text out;
    struct tm utc = { 0 };
    gmtime_r(&(time_t){ wall_ms / 1000 }, &utc);
    snprintf(out.text, sizeof out.text, "%04d-%02hhu-%02hhuT%02hhu:%02hhu:%02hhu%.4sZ",
             utc.tm_year + 1900, (unsigned char)(utc.tm_mon + 1), (unsigned char)utc.tm_mday,
             (unsigned char)utc.tm_hour, (unsigned char)utc.tm_min, (unsigned char)utc.tm_sec,
             fraction);
    return out;
}

struct time_text time_text_of(int64_t wall_ms)
{
    return format_time(wall_ms, "");
}

struct time_text time_text_with_ms(int64_t wall_ms)
{
    char fraction[8];
    snprintf(fraction, sizeof fraction, ".%03d", (int)(wall_ms % 1000));
    return format_time(wall_ms, fraction);
}

struct time_text duration_text(int64_t ms, enum duration_style style)
{
    static const int64_t unit_s[] = { 1, 60, 3600, 86400 };
    static const char *const words[] = { "s", "min", "h", "days" };
    static const char letters[] = "smhd";
    /* For each style, the seconds from which it uses minutes, hours and days. */
    static const int64_t from_s[][3] = {
        [DURATION_ROUGH] = { 120, 2 * 3600, 2 * 86400 },
        [DURATION_FINE] = { 100, 100 * 60 - 30, INT64_MAX },
        [DURATION_SHORT] = { 120, 2 * 3600, INT64_MAX },
        [DURATION_TWO_UNITS] = { 60, 3600, 86400 },
    };
    struct time_text out;
    const size_t size = sizeof out.text;
    long long s = ms > 0 ? ms / 1000 : 0, minutes = (s + 30) / 60;
    size_t u = 0;
    while (u < 3 && s >= from_s[style][u]) u++;
    if (style == DURATION_ROUGH)
        snprintf(out.text, size, "%.0f %s", ms > 0 ? (double)ms / 1000 / (double)unit_s[u] : 0,
                 words[u]);
    else if (style == DURATION_FINE && u == 2)
        snprintf(out.text, size, "%lld h %lld min", minutes / 60, minutes % 60);
    else if (style == DURATION_FINE)
        snprintf(out.text, size, "%lld %s", u == 0 ? s : minutes, words[u]);
    else if (style == DURATION_SHORT || u == 0)
        snprintf(out.text, size, "%lld%c", s / unit_s[u], letters[u]);
    else
        snprintf(out.text, size, "%lld%c%d%c", s / unit_s[u], letters[u],
                 (int)(s % unit_s[u] / unit_s[u - 1]), letters[u - 1]);
    return out;
}
