#include "controller/decode/helper_batch.h"

#include "controller/decode/limits.h"
#include "controller/decode/scalar.h"
#include "proto/wire.h"

enum { HEAD_BYTES = 9 }; /* a call's size, request and slot */

static size_t call_bytes(const struct helper_call *call)
{
    return HEAD_BYTES + call->body[0].n + call->body[1].n;
}

static bool is_call_at(const struct helper_batch *b, size_t position,
                       const struct helper_call *call)
{
    struct slice sent = slice_after(printer_text(&b->request), position);
    return scalar_unsigned(slice_take(&sent, 4)) == call_bytes(call) - 4 &&
           slice_take(&sent, 1).at[0] == call->request &&
           scalar_unsigned(slice_take(&sent, 4)) == call->slot &&
           slice_equal(slice_take(&sent, call->body[0].n), call->body[0]) &&
           slice_starts_with(sent, call->body[1]);
}

void helper_batch_begin(struct helper_batch *b, const struct helper_call *call)
{
    b->calls_max = 2 * b->used_n;
    b->calls_n = b->used_n = 0;
    printer_reset(&b->request, SIZE_MAX);
    helper_batch_drop_results(b);
    helper_batch_add(b, call);
}

bool helper_batch_has_room(const struct helper_batch *b)
{
    return b->calls_n < b->calls_max && b->calls_n < HELPER_BATCH_CALLS_MAX;
}

void helper_batch_add(struct helper_batch *b, const struct helper_call *call)
{
    size_t position = printer_text(&b->request).n;
    if (b->calls_n > 0 && is_call_at(b, b->added_position, call)) return;
    if (b->calls_n > 0 && position + call_bytes(call) > HELPER_BATCH_BYTES_MAX) {
        b->calls_max = b->calls_n;
        return;
    }
    uint8_t *head = printer_extend(&b->request, HEAD_BYTES);
    scalar_store(call_bytes(call) - 4, head, 4);
    head[4] = (uint8_t)call->request;
    scalar_store(call->slot, head + 5, 4);
    print_raw(&b->request, call->body[0]);
    print_raw(&b->request, call->body[1]);
    b->added_position = position;
    b->calls_n++;
}

struct slice helper_batch_find(struct helper_batch *b, const struct helper_call *call)
{
    struct slice calls = printer_text(&b->request), results = printer_text(&b->response);
    for (size_t c = b->call_position, r = b->result_position; c < calls.n && r < results.n;) {
        struct reader reader = reader_of(slice_after(results, r));
        struct slice result = read_bytes(&reader, WIRE_CLASSIC);
        if (result.n == 0) break; /* the response is malformed */
        if (is_call_at(b, c, call)) {
            b->used_n += b->used_n == 0 || c > b->call_position;
            b->call_position = c;
            b->result_position = r;
            return result;
        }
        c += 4 + scalar_unsigned(slice_of(calls.at + c, 4));
        r += 4 + result.n;
    }
    return SLICE_NULL;
}

void helper_batch_drop_results(struct helper_batch *b)
{
    printer_reset(&b->response, HELPER_RESPONSE_BYTES_MAX);
    b->call_position = b->result_position = 0;
}

void helper_batch_close(struct helper_batch *b)
{
    printer_close(&b->request);
    printer_close(&b->response);
}
