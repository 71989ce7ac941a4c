#include "broker/partition/forwarded_batch.h"

#include "broker/partition/producers.h"
#include "proto/record.h"

/* Null unless the first record has this header. */
static struct slice header_of(const struct record_batch *b, const char *key)
{
    struct record_iterator it;
    struct record first;
    if (!producer_id_is_forwarder(b->producer_id) || record_batch_codec(b) != CODEC_NONE)
        return SLICE_NULL;
    record_iterator_init(&it, b, b->records);
    if (!record_next(&it, &first)) return SLICE_NULL;
    struct reader headers = reader_of(first.headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal_text(h.key, key)) return h.value;
    return SLICE_NULL;
}

bool forwarded_batch_is_redriven(const struct record_batch *b)
{
    return (b->attributes & BATCH_REDRIVEN) != 0 && producer_id_is_forwarder(b->producer_id);
}

struct slice forwarded_batch_addressee(const struct record_batch *b)
{
    return forwarded_batch_is_redriven(b) ? header_of(b, REDRIVEN_HEADER) : SLICE_NULL;
}

bool forwarded_batch_has_dead_letters(const struct record_batch *b)
{
    return header_of(b, "__dlq.errors.topic").n > 0;
}
