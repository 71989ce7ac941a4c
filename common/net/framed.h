/* framed -- a stream as frames both ways; what connection and link have in common.
 *
 * life    framed_new -> on_read, framed_take, framed_put, framed_flush ... -> framed_close
 *         -> on_closed after its last write was called back, then freed
 * owner   struct connection or struct link
 * order   one write at a time: what is put meanwhile leaves with the next */
#ifndef FLOTILLA_NET_FRAMED_H
#define FLOTILLA_NET_FRAMED_H

#include "common/net/inbox.h"
#include "common/net/outbox.h"

struct framed;

struct framed_events {
    void (*on_read)(void *owner, size_t n); /* there may be frames to take */
    void (*on_written)(void *owner, size_t n);
    /* At most once: the other side ended, or reading or writing failed. */
    void (*on_end)(void *owner, enum status why);
};

struct framed *framed_new(struct env *env, struct env_stream *take_stream, const struct inbox *in,
                          const struct framed_events *events, void *owner);
/* No event comes any more; on_closed does, never from inside. */
void framed_close(struct framed *f, void (*on_closed)(void *arg), void *arg);

void framed_read_start(struct framed *f);
void framed_read_stop(struct framed *f);
enum inbox_found framed_take(struct framed *f, struct piece *take_out);
const struct inbox *framed_inbox(const struct framed *f);
/* For changing its account and limits between frames. */
struct inbox *framed_mutable_inbox(struct framed *f);
struct env_stream *framed_stream(const struct framed *f);
void framed_shrink_inbox(struct framed *f);

void framed_put(struct framed *f, struct message *take_frame);
/* Writes what is put, unless a write runs (then its end does). Once a turn. */
void framed_flush(struct framed *f);
size_t framed_out_bytes(const struct framed *f);
/* Before somebody is cut for taking nothing: whether the running write goes on, if slowly. */
void framed_look(struct framed *f);
/* When the running write began, or was last seen to go on; 0 = none runs. */
uint64_t framed_writing_since_us(const struct framed *f);

#endif
