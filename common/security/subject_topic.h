/* The rule that gives a subject the ACLs of a topic. The registry and the CLI share it. Pure. */
#ifndef FLOTILLA_SECURITY_SUBJECT_TOPIC_H
#define FLOTILLA_SECURITY_SUBJECT_TOPIC_H

#include <string.h>

#include "common/base/slice.h"

/* The part before the last hyphen, or else the whole subject. */
static inline struct slice subject_topic(struct slice subject)
{
    const uint8_t *hyphen = subject.n > 0 ? memrchr(subject.at + 1, '-', subject.n - 1) : NULL;
    return hyphen != NULL ? slice_of(subject.at, (size_t)(hyphen - subject.at)) : subject;
}

#endif
