/* The alphabets and encodings of SQS's protocol. Nothing here has effects, and any thread may call
 * it. Like all arenas in this library, those given here must have no limit. */
#ifndef FLOTILLA_BROKER_SQS_SQS_TEXT_H
#define FLOTILLA_BROKER_SQS_SQS_TEXT_H

#include "common/base/arena.h"
#include "common/base/uuid.h"

/* The length of the longest prefix that a message may contain: UTF-8 of the characters of XML 1.0. */
size_t sqs_text_valid_bytes(struct slice text);
bool sqs_text_is_valid(struct slice text);
/* The name of a new queue, or the id of a batch entry. */
bool sqs_text_is_name(struct slice text);
/* A MessageGroupId or a MessageDeduplicationId. */
bool sqs_text_is_id(struct slice text);
/* A decimal number, with an optional sign, fraction and exponent. */
bool sqs_text_is_number(struct slice text);

/* Each removes the affix from *text and returns true, or changes nothing. */
bool sqs_text_strip_prefix(struct slice *text, const char *prefix);
bool sqs_text_strip_suffix(struct slice *text, const char *suffix);
/* What follows the last separator, or all of the text. */
struct slice sqs_text_last_part(struct slice text, char separator);

struct slice sqs_text_to_base64(struct arena *a, struct slice bytes);
/* Null unless `text` is exactly what sqs_text_to_base64 writes. */
struct slice sqs_text_from_base64(struct arena *a, struct slice text);

struct uuid sqs_text_md5(struct slice bytes);
struct slice sqs_text_md5_hex(struct arena *a, struct slice bytes);
struct slice sqs_text_sha256_hex(struct arena *a, struct slice bytes);
/* In the form 8-4-4-4-12. */
struct slice sqs_text_of_uuid(struct arena *a, struct uuid id);

#endif
