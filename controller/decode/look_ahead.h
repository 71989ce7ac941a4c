/* Lets a decoder see the records that it will probably get next, so that they share one round trip to
 * the helper process. What it sees never changes a result. */
#ifndef FLOTILLA_DECODE_LOOK_AHEAD_H
#define FLOTILLA_DECODE_LOOK_AHEAD_H

#include "proto/record.h"

struct look_ahead;

/* Offers the records after the current one in their order, until look_ahead_offer returns false. */
typedef void (*look_ahead_cb)(void *arg, struct look_ahead *ahead);

/* `json` is NULL, or has the texts that would be encoded as its key and value. */
bool look_ahead_offer(struct look_ahead *ahead, const struct record *record,
                      const struct slice *json);

#endif
