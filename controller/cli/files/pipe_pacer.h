/* Hands records to the reader of a pipe or a Unix socket one at a time. The kernel buffers what is
 * written, so a write that succeeds does not show that `head` or a script has taken the record, and a
 * group must not finish it yet.
 *
 * A reader that enlarges the pipe asks for many records at once, and gets them. `flotilla produce` does
 * so, and keeps the pipe from being empty until they are acknowledged (lines.h).
 *
 * Owned by the command. It blocks, for as long as the reader takes. */
#ifndef FLOTILLA_CLI_PIPE_PACER_H
#define FLOTILLA_CLI_PIPE_PACER_H

#include <stdbool.h>
#include <stdio.h>

enum pipe_pacer_kind { PIPE_PACER_OFF, PIPE_PACER_PIPE, PIPE_PACER_SOCKET };

/* All zeros is a pacer that is off. */
struct pipe_pacer {
    enum pipe_pacer_kind kind;
    bool
        is_ahead; /* records may be in the pipe, and must not be finished before pipe_pacer_drain */
    FILE *record; /* the owner prints each record here; NULL if the pacer is off */
    /* private */
    int fd;
    int capacity_bytes; /* that the pipe had */
    int shrunk_bytes;   /* -1 if it could not shrink */
    char *bytes;        /* of `record` */
    size_t size_bytes;
};

/* Runs before each record, and ten times a second while the reader is busy. False ends the wait. */
typedef bool (*pipe_pacer_tick)(void *arg);

/* The pacer stays off unless `out` is a pipe or a Unix socket. */
void pipe_pacer_open(struct pipe_pacer *p, FILE *out);
void pipe_pacer_close(struct pipe_pacer *p);
/* Call it after printing each record. Returns false unless the reader has taken all of it, or the
 * pacer is ahead. */
bool pipe_pacer_deliver(struct pipe_pacer *p, pipe_pacer_tick tick, void *arg);
/* Returns false unless the reader has taken all records for which pipe_pacer_deliver returned true. */
bool pipe_pacer_drain(struct pipe_pacer *p, pipe_pacer_tick tick, void *arg);
bool pipe_pacer_is_closed(const struct pipe_pacer *p);

#endif
