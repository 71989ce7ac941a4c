#include "proto/status_code.h"

#include <stddef.h>

#include "common/base/assert.h"

/* A number is never used again. */
static const int16_t codes[] = {
    [STATUS_OK] = 0,
    [STATUS_MALFORMED] = 1,
    [STATUS_UNSUPPORTED_VERSION] = 2,
    [STATUS_TOO_BIG] = 3,
    [STATUS_CORRUPT] = 4,
    [STATUS_INVALID] = 5,
    [STATUS_NOT_FOUND] = 6,
    [STATUS_EXISTS] = 7,
    [STATUS_DENIED] = 8,
    [STATUS_NOT_LEADER] = 9,
    [STATUS_NOT_READY] = 10,
    [STATUS_LEADERSHIP_LOST] = 11,
    [STATUS_TIMED_OUT] = 12,
    [STATUS_BUSY] = 13,
    [STATUS_CLOSED] = 14,
    [STATUS_CANCELED] = 15,
    [STATUS_UNREACHABLE] = 16,
    [STATUS_REFUSED] = 17,
    [STATUS_DISK_FULL] = 18,
    [STATUS_IO] = 19,
    [STATUS_FAULTY] = 20,
    [STATUS_OUT_OF_RANGE] = 21,
    [STATUS_FENCED] = 22,
    [STATUS_CONFLICT] = 23,
    [STATUS_DELETED] = 24,
    [STATUS_NO_MEMORY] = 25,
    [STATUS_OUT_OF_ORDER] = 26,
    [STATUS_PRODUCER_FENCED] = 27,
    [STATUS_BAD_TIMESTAMP] = 28,
    [STATUS_QUEUE_FULL] = 29,
    [STATUS_UNAVAILABLE] = 30,
};

static_assert(sizeof codes / sizeof codes[0] == STATUS_COUNT, "every status has a number");

int16_t status_code(enum status status)
{
    ASSERT(status < STATUS_COUNT);
    return codes[status];
}

enum status status_of_code(int16_t code)
{
    for (size_t i = 0; i < STATUS_COUNT; i++)
        if (codes[i] == code) return (enum status)i;
    return STATUS_UNSUPPORTED_VERSION;
}
