/* Reads a request of SQS's Query protocol, and gives the object that the JSON protocol would send for
 * it. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_SQS_SQS_FORM_H
#define FLOTILLA_BROKER_SQS_SQS_FORM_H

#include "broker/sqs/sqs_error.h"
#include "common/base/arena.h"

enum {
    /* The largest batch has about 500. */
    SQS_FORM_PARAMETERS_MAX = 1024,
    SQS_FORM_NAME_BYTES_MAX = 256,
    /* An entry, one of its attributes, its value, and a list in that. */
    SQS_FORM_DEPTH_MAX = 4,
};

/* `query` follows the '?' of the URL. Both are percent-encoded, and may be empty. The object also has
 * the members Action and Version. Returns NULL with the error. The arena must have no limit. */
json_t *sqs_form_parse(struct slice query, struct slice body, struct arena *a, struct sqs_error *e);
/* The same for SNS, which names its lists and maps differently. */
json_t *sns_form_parse(struct slice query, struct slice body, struct arena *a, struct sqs_error *e);

#endif
