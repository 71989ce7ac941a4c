/* SQS's rule for the name of a new queue, without its suffix .fifo, and for the id of a batch entry. */
#ifndef FLOTILLA_BASE_SQS_NAME_H
#define FLOTILLA_BASE_SQS_NAME_H

#include <ctype.h>

#include "common/base/slice.h"

enum { SQS_NAME_BYTES_MAX = 80 };

static inline bool sqs_name_is_valid(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (!isalnum(text.at[i]) && text.at[i] != '-' && text.at[i] != '_') return false;
    return text.n > 0 && text.n <= SQS_NAME_BYTES_MAX;
}

#endif
