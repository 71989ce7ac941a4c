/* Finds the source's batches at which a consumer of the copy would get stuck.
 *
 * This is laxer than Produce, because the source has already acknowledged the records. A batch that
 * some consumers can read is copied. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_MIRROR_SOURCE_RECORDS_H
#define FLOTILLA_BROKER_MIRROR_SOURCE_RECORDS_H

#include "proto/record_batch.h"

struct decompressor;

/* `d` may be NULL if the batch is not compressed. */
bool source_records_are_readable(const struct record_batch *batch, struct decompressor *d);
/* Returns the bytes from the first batch that is incomplete or not readable. It may take long. */
struct slice source_records_skip_readable(struct slice batches);

#endif
