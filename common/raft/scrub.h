/* scrub -- reads the logs of a host from disk, slowly and again and again, so that rot is found
 * before somebody needs those bytes. It is a reader like any other: each entry is checked against its
 * index record, and of damage the replica hears as when a client or a follower had met it.
 *
 * pace    all of it once in host_options.scrub_every_ms, a MiB at a time, at most 5 MB a second, and
 *         behind everybody else at the disk. Where it was is not kept: a start begins anywhere
 * life    scrub_new -> scrub_stop, before the replicas are closed -> scrub_free, after
 * owner   struct host; loop thread */
#ifndef FLOTILLA_RAFT_SCRUB_H
#define FLOTILLA_RAFT_SCRUB_H

#include "common/raft/host.h"

struct scrub;

struct scrub *scrub_new(struct host *h);
void scrub_stop(struct scrub *s);
void scrub_free(struct scrub *s);

#endif
