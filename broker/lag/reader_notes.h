/* What a partition's leader has seen of its readers that their commits do not show: where a client
 * began to read, where it fetches now, and which deleted records it asked for.
 *
 * Fetch names no group, so a client is known by its client id and host. If two such clients fetch at
 * about the same time, the higher offset counts, which cannot raise a false alarm.
 *
 * Owned by struct lag and used only on the event loop. */
#ifndef FLOTILLA_BROKER_LAG_READER_NOTES_H
#define FLOTILLA_BROKER_LAG_READER_NOTES_H

#include "broker/partition/partition.h"
#include "common/rpc/request.h"
#include "proto/gen/lag_calls.h"

enum { READER_NOTES_MAX = 32768 }; /* a further one replaces the oldest */

struct reader_notes {
    struct env *env;
    struct reader_note *by_key;
    uint64_t evicted_ms; /* when a note was last replaced */
};

/* The same on every broker, and never 0. The host has no leading slash. */
uint64_t reader_notes_client(struct slice client_id, struct slice host);

void reader_notes_fetch(struct reader_notes *all, const struct request *r,
                        const struct partition *p, int64_t offset, int64_t start_offset);
/* A reading with what is known of the client, and no record yet. */
struct lag_reading reader_notes_find(const struct reader_notes *all, const struct partition *p,
                                     uint64_t client);
void reader_notes_close(struct reader_notes *all);

#endif
