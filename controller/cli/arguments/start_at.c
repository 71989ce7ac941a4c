#include "controller/cli/arguments/start_at.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>

#include "common/config/point_in_time.h"

static bool number_parse(const char *text, int64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0;
}

static bool time_parse(const char *text, int64_t now_ms, struct start_at *out, struct err *err)
{
    struct point_in_time time;
    enum status s = point_in_time_parse(text, now_ms, &time, err);
    if (s == STATUS_MALFORMED)
        err_set(err, "expected beginning (earliest), end (latest), an offset, -N for the last N "
                     "records, a time ago such as -1h, a date and time such as "
                     "2026-01-31T12:00:00Z, or @MILLISECONDS since 1970");
    out->number =
        time.wall_ms > 0 ? time.wall_ms : 0; /* ListOffsets gives negative times other meanings */
    if (time.lacks_zone)
        out->warning =
            "has no time zone and is read as UTC; add Z or an offset such as +01:00 to be explicit";
    return s == STATUS_OK;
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
