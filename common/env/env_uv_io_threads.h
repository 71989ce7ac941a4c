/* The I/O threads. They take transfers from one queue, so any thread can serve any socket. A
 * transfer never blocks, and the threads sleep while the queue is empty.
 *
 * Owned by struct env_uv. All functions are called on the event loop. */
#ifndef FLOTILLA_ENV_ENV_UV_IO_THREADS_H
#define FLOTILLA_ENV_ENV_UV_IO_THREADS_H

#include "common/env/env_uv.h"
#include "common/env/env_uv_socket.h"

enum io_transfer_state { IO_TRANSFER_QUEUED, IO_TRANSFER_RUNNING, IO_TRANSFER_FINISHED };

struct io_transfer {
    void (*work)(struct io_transfer *t, struct env_uv_scratch *scratch); /* on an I/O thread */
    void (*done)(struct io_transfer *t);                                 /* on the event loop */
    /* private, under the mutex */
    enum io_transfer_state state;
    struct list node;
};

struct io_threads;

/* Returns NULL if `count` is 0. If the system refuses a thread, it logs that and uses fewer. */
struct io_threads *io_threads_new(struct env *env, unsigned count);
/* No transfer may be in flight. The loop must run once more to free the memory. */
void io_threads_close(struct io_threads *all);
/* False if `all` is NULL, or so many transfers are in flight that the caller should do the work. */
bool io_threads_have_room(const struct io_threads *all);
/* Queues a transfer. A sleeping thread finds it only after io_threads_wake. */
void io_threads_start(struct io_threads *all, struct io_transfer *t);
/* One wake-up for all transfers that were queued since the last call. `all` may be NULL. */
void io_threads_wake(struct io_threads *all);
/* Takes a transfer back, and waits for it if it is running. `done` is not called. */
void io_threads_recall(struct io_threads *all, struct io_transfer *t);
struct env_uv_io_stats io_threads_stats(const struct io_threads *all);

#endif
