#include "common/base/trace.h"

#include <stdarg.h>
#include <stdio.h>

enum { LINES_AT_ONCE = 20 };

void trace_line(struct trace *t, enum trace_level level, const char *format, ...)
{
    if (t == NULL || level < t->level_min) return;
    char line[TRACE_LINE_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    t->write(t, level, line);
}

const char *trace_level_name(enum trace_level level)
{
    static const char *const names[] = { "DEBUG", "INFO", "WARN", "ERROR" };
    return names[level];
}

const char *trace_level_word(enum trace_level level)
{
    static const char *const words[] = { "debug", "info", "warn", "error" };
    return words[level];
}

void trace_set_level(struct trace *t, enum trace_level level)
{
    char line[64];
    if (level == t->level_min) return;
    snprintf(line, sizeof line, "log level changed from=%s to=%s", trace_level_word(t->level_min),
             trace_level_word(level));
    t->level_min = level;
    t->write(t, TRACE_INFO, line);
}

bool trace_ration_take(struct trace_ration *r, uint64_t now_us, char left_out[TRACE_LEFT_OUT_SIZE])
{
    uint64_t second = now_us / 1000000, gained = second - r->second;
    r->second = second;
    r->lines = gained < r->lines ? r->lines - (unsigned)gained : 0;
    if (r->lines == LINES_AT_ONCE) {
        r->left_out++;
        return false;
    }
    r->lines++;
    left_out[0] = '\0';
    if (r->left_out > 0)
        snprintf(left_out, TRACE_LEFT_OUT_SIZE, " suppressed_lines=%llu",
                 (unsigned long long)r->left_out);
    r->left_out = 0;
    return true;
}

const char *trace_escape(struct slice text, char out[TRACE_ESCAPED_SIZE])
{
    static const char hex[] = "0123456789abcdef";
    size_t n = 0;
    size_t end = text.n < 64 ? text.n : 64;
    for (size_t i = 0; i < end; i++) {
        uint8_t c = text.at[i];
        if (c >= 0x20 && c < 0x7f && c != '\\') {
            out[n++] = (char)c;
            continue;
        }
        out[n++] = '\\';
        out[n++] = 'x';
        out[n++] = hex[c >> 4];
        out[n++] = hex[c & 15];
    }
    for (const char *dots = end < text.n ? "..." : ""; *dots != '\0'; dots++) out[n++] = *dots;
    out[n] = '\0';
    return out;
}
