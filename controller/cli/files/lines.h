/* lines -- standard input as lines, taken as they come: what has arrived is handed out without waiting
 * for more, so that a person sees each line written at once and a file goes in large steps. */
#ifndef FLOTILLA_CLI_LINES_H
#define FLOTILLA_CLI_LINES_H

#include <stdbool.h>

#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/base/text_encoding.h"

struct lines {
    int fd;
    bool
        converts_utf16; /* if the input begins with its byte order mark; set it before the first fill */
    size_t fill_bytes; /* a fill reads this much if it has arrived; may be raised between fills */
    /* private */
    int peek_fds[2];    /* a pipe of its own, or -1 */
    bool has_left_byte; /* the last that was read is still in the input's pipe */
    uint8_t *bytes;
    size_t capacity, begin, end;
    bool is_over;
    struct text_decoder decoder;
    uint8_t undecoded[65536];
    size_t undecoded_n;
};

void lines_init(struct lines *l, int fd);
/* If the input is a pipe, the last byte then stays in it until the next lines_fill. A writer that waits
 * for an empty pipe thus learns that the lines were processed (pipe_pacer.h). Call it before the first fill. */
void lines_leave_in_pipe(struct lines *l);
void lines_close(struct lines *l);
/* Waits for at least one more line and reads what is there. NOT_FOUND at the end. TOO_BIG: a line
 * above LIMIT_BATCH_BYTES. MALFORMED: invalid or unmarked UTF-16. IO. Lines handed out before are gone. */
enum status lines_fill(struct lines *l);
/* The next line without its newline; false: fill again. At the end of the input a line without a
 * newline counts. Valid until the next lines_fill. */
bool lines_next(struct lines *l, struct slice *line);
/* The same without taking the line. *skipped_bytes begins as 0, and moves past it. */
bool lines_peek(const struct lines *l, size_t *skipped_bytes, struct slice *line);

#endif
