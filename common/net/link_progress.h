/* Lets a link's owner tell a slow upload from a silent peer. Used only on the event loop. */
#ifndef FLOTILLA_NET_LINK_PROGRESS_H
#define FLOTILLA_NET_LINK_PROGRESS_H

#include <stddef.h>

struct link;

/* Written bytes that the peer's kernel has not acknowledged. It costs a system call. */
size_t link_unacknowledged_bytes(const struct link *k);

#endif
