/* A node's part of the day's history: the events that it has recorded itself, and on the controllers
 * a copy of everything. docs/reference/history.md has the design.
 *
 * Owned by the broker or the controller, and used only on the event loop. */
#ifndef FLOTILLA_HISTORY_HISTORY_H
#define FLOTILLA_HISTORY_HISTORY_H

#include "common/history/history_set.h"
#include "common/identity/identity.h"
#include "common/security/audit.h"
#include "proto/gen/exchange_history.h"

enum {
    HISTORY_TEXT_BYTES_MAX = 512,   /* longer objects and messages are shortened */
    HISTORY_PAGE_BYTES = 128 << 10, /* of one exchange, in each direction */
};

struct history;

/* Records the start, and from then on the changes that `audit` hears of. Blocks, and cannot fail.
 * Entries stay in memory while *feature_level, which outlives the result, is one at which no
 * node serves. */
struct history *history_open(struct env *env, const struct identity *self, struct audit *audit,
                             const int32_t *feature_level);
/* Records the stop, and calls back when the file has been written. */
void history_stop(struct history *h, void (*on_closed)(void *arg), void *arg);
void history_free(struct history *h);

const struct history_set *history_entries(const struct history *h);
/* Whether the controller leader has recently passed on all that it has for this node. */
bool history_is_current(const struct history *h);

/* Sets the entry's sequence. */
void history_record(struct history *h, struct history_entry entry);
/* An event of this node itself. */
void history_record_node(struct history *h, const char *kind, const char *message);
/* Adds another node's entries. */
void history_merge(struct history *h, struct slice frames);
/* The node's side of ExchangeHistory. The caller releases the result, which holds out->entries. */
struct buf *history_exchange(struct history *h, const struct exchange_history_request *q,
                             struct exchange_history_response *out);

#endif
