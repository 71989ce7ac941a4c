/* The calls of one round trip to the helper process, and their results. The first call is needed now.
 * The others are guesses at the next calls, and a result is used only for an identical call, so a
 * wrong guess costs only time. A batch holds twice as many calls as were used of the previous one,
 * which bounds that time. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_BATCH_H
#define FLOTILLA_DECODE_HELPER_BATCH_H

#include "controller/decode/helper_protocol.h"
#include "controller/decode/printer.h"

struct helper_call {
    enum helper_request request;
    uint32_t slot;
    struct slice body[2]; /* sent one after the other */
};

/* All zeros is an empty batch. */
struct helper_batch {
    struct printer request, response; /* as in helper_protocol.h, without their sizes */
    size_t calls_n;
    /* private */
    size_t calls_max, used_n;
    size_t added_position;                 /* of the call that was added last */
    size_t call_position, result_position; /* of the call that was found last */
};

/* Replaces the batch's calls with this one. */
void helper_batch_begin(struct helper_batch *b, const struct helper_call *call);
bool helper_batch_has_room(const struct helper_batch *b);
/* Leaves out a call that repeats the last one. A call that does not fit ends the batch instead. */
void helper_batch_add(struct helper_batch *b, const struct helper_call *call);
/* Returns the result of an identical call, or a null slice. The calls before that one are dropped. */
struct slice helper_batch_find(struct helper_batch *b, const struct helper_call *call);
/* For when a slot gets another schema. */
void helper_batch_drop_results(struct helper_batch *b);
void helper_batch_close(struct helper_batch *b);

#endif
