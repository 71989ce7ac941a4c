#include "controller/cli/client/upcoming_records.h"

#include "common/compress/decompress.h"

/* A larger batch is worth a round trip of its own, and is not decompressed twice. */
enum { PLAIN_BYTES_MAX = 16 << 10 };

static bool offer_records(struct record_iterator it, struct look_ahead *ahead)
{
    for (struct record r; record_next(&it, &r);)
        if (!look_ahead_offer(ahead, &r, NULL)) return false;
    return true;
}

static bool offer_batch(const struct record_batch *batch, struct look_ahead *ahead)
{
    struct decompressed plain = { 0 };
    struct record_iterator it;
    if ((batch->attributes & BATCH_CONTROL) != 0) return true;
    enum status s = decompress(record_batch_codec(batch), batch->records, PLAIN_BYTES_MAX, &plain);
    record_iterator_init(&it, batch, plain.bytes);
    bool wants_more = s == STATUS_OK && offer_records(it, ahead);
    decompressed_close(&plain);
    return wants_more;
}

void upcoming_records_offer(void *arg, struct look_ahead *ahead)
{
    const struct upcoming_records *u = arg;
    struct record_batch batch;
    if (u->records == NULL || !offer_records(*u->records, ahead)) return;
    for (struct slice rest = u->batches;
         record_batch_view(rest, &batch) == STATUS_OK && offer_batch(&batch, ahead);)
        rest = slice_after(rest, batch.bytes.n);
}
