/* trace -- diagnostic lines: one decision, one line. The sink adds time and level; the real one
 * (common/env/env_uv) writes "2026-01-31T12:00:00.123Z [INFO] ..." to stderr, the simulator keeps
 * them per process.
 * Text that a client made goes through trace_escape: nobody else's bytes reach the log raw. */
#ifndef FLOTILLA_BASE_TRACE_H
#define FLOTILLA_BASE_TRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/slice.h"

enum trace_level { TRACE_DEBUG, TRACE_INFO, TRACE_WARN, TRACE_ERROR };
enum trace_format { TRACE_FORMAT_TEXT, TRACE_FORMAT_JSON };

struct trace {
    _Atomic(enum trace_level) level_min; /* changes at run time, while other threads log */
    void (*write)(struct trace *t, enum trace_level level, const char *line);
};

enum { TRACE_LINE_SIZE = 1024, TRACE_ESCAPED_SIZE = 64 * 4 + 4 };

__attribute__((format(printf, 3, 4))) void trace_line(struct trace *t, enum trace_level level,
                                                      const char *format, ...);

#define TRACE_DEBUG(t, ...) trace_line(t, TRACE_DEBUG, __VA_ARGS__)
#define TRACE_INFO(t, ...) trace_line(t, TRACE_INFO, __VA_ARGS__)
#define TRACE_WARN(t, ...) trace_line(t, TRACE_WARN, __VA_ARGS__)
#define TRACE_ERROR(t, ...) trace_line(t, TRACE_ERROR, __VA_ARGS__)

const char *trace_level_name(enum trace_level level); /* "WARN" */
const char *trace_level_word(enum trace_level level); /* "warn", as in the configuration */
/* Changes the level, and logs the change whatever the level is. */
void trace_set_level(struct trace *t, enum trace_level level);

/* For lines that strangers cause, so that a flood of attempts is no flood of lines: 20 at once, then
 * one a second. Zero is a full one. */
struct trace_ration {
    /* private */
    uint64_t second, left_out;
    unsigned lines;
};
enum { TRACE_LEFT_OUT_SIZE = 64 };
/* Whether this line may be written. Then left_out, for its end, is "" or " (12 such lines were left
 * out)". */
bool trace_ration_take(struct trace_ration *r, uint64_t now_us, char left_out[TRACE_LEFT_OUT_SIZE]);

/* Printable ASCII but backslash stays, the rest becomes \xNN; cut after 64 bytes with "...".
 * Returns out. */
const char *trace_escape(struct slice text, char out[TRACE_ESCAPED_SIZE]);

#endif
