/* Formats one log line, as text for people or as a JSON object for a log collector. Pure. */
#ifndef FLOTILLA_BASE_LOG_LINE_H
#define FLOTILLA_BASE_LOG_LINE_H

#include "common/base/trace.h"

/* A JSON line has the text twice, and escaping makes up to six bytes of one. */
enum { LOG_LINE_SIZE = 2 * 6 * TRACE_LINE_SIZE + 512 };

struct log_line {
    int64_t wall_ms;
    enum trace_level level;
    const char *text;       /* cut at TRACE_LINE_SIZE */
    uint64_t dropped_lines; /* since the previous line that was written */
};

/* Returns the size of the line, which ends with its only line feed and has no NUL after it. */
size_t log_line_format(const struct log_line *line, enum trace_format format,
                       char out[LOG_LINE_SIZE]);

#endif
