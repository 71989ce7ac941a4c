#include "controller/decode/default_subject.h"

#include <stdio.h>

#include "common/config/topic.h"

void default_subject(const struct decode_input *in, char out[SCHEMA_SUBJECT_SIZE])
{
    struct slice topic = schema_frame_header(in->record, "__dlq.errors.topic");
    if (!topic_name_is_valid(topic)) topic = slice_of_text(in->topic);
    out[0] = '\0';
    if (topic.n > 0)
        snprintf(out, SCHEMA_SUBJECT_SIZE, "%.*s-%s", (int)topic.n, (const char *)topic.at,
                 in->part == RECORD_KEY ? "key" : "value");
}
