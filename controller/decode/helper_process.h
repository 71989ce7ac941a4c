/* Starts and calls the helper process, which parses schemas and decodes records with them. Schemas
 * come from whoever can write to the registry, and a small one can make libprotobuf take gigabytes.
 * The helper limits its own memory and CPU time, and is killed if it does not respond.
 *
 * Owned by one decoder. The calls block. */
#ifndef FLOTILLA_DECODE_HELPER_PROCESS_H
#define FLOTILLA_DECODE_HELPER_PROCESS_H

#include <sys/types.h>

#include "controller/decode/helper_batch.h"

/* All zeros is a helper that has not been started. */
struct helper_process {
    /* After HELPER_CALL_DIED: another process has killed it, or it got too little CPU. */
    bool was_interrupted;
    /* private */
    pid_t pid;
    int fd;
    struct helper_batch batch;
};

/* Where a call finds its result without a round trip, and what adds to a batch that it begins. */
struct helper_batching {
    struct helper_batch *batch;
    void (*add_calls)(void *arg);
    void *arg;
};

enum helper_result {
    HELPER_CALL_OK,
    HELPER_CALL_REJECTED, /* the process keeps its schemas */
    HELPER_CALL_DIED,     /* the next call starts a new process, which has no schemas */
    HELPER_CALL_UNAVAILABLE,
};

/* Starts the process if none runs. Without `batching`, the call is a batch of one. *text is valid until
 * the next call. */
enum helper_result helper_process_call(struct helper_process *h, const struct helper_call *call,
                                       const struct helper_batching *batching, struct slice *text,
                                       struct err *err);
/* Forgets a process that has ended since the last call, and its schemas, so that the next call starts
 * a new one and is not blamed for that end. */
void helper_process_reap(struct helper_process *h);
/* Kills the process, if one runs. The struct can be used again. */
void helper_process_close(struct helper_process *h);

#endif
