/* Reads the parameters of a request, and writes the members of a response. A parameter that is null
 * counts as absent. A function that returns false has set the error. Any thread may call these. */
#ifndef FLOTILLA_BROKER_SQS_SQS_JSON_H
#define FLOTILLA_BROKER_SQS_SQS_JSON_H

#include "broker/sqs/sqs_error.h"

/* The object in a request's body, which may be empty; or NULL with the error. */
json_t *sqs_json_parse(struct slice body, struct sqs_error *e);

/* Null unless the value is a string. */
struct slice sqs_json_slice(const json_t *value);

/* *out is NULL or null if the parameter is absent. */
bool sqs_json_get(const json_t *in, const char *name, json_type type, json_t **out,
                  struct sqs_error *e);
bool sqs_json_text(const json_t *in, const char *name, struct slice *out, struct sqs_error *e);
/* An array of strings. */
bool sqs_json_names(const json_t *in, const char *name, json_t **out, struct sqs_error *e);
/* The text must not be empty. */
bool sqs_json_required_text(const json_t *in, const char *name, struct slice *out,
                            struct sqs_error *e);
/* From 1 to `max`. *value keeps its default if the parameter is absent. */
bool sqs_json_count(const json_t *in, const char *name, int64_t max, int64_t *value,
                    struct sqs_error *e);
/* From 0 to `max_s` seconds. *value_ms keeps its default if the parameter is absent. */
bool sqs_json_duration(const json_t *in, const char *name, int64_t max_s, int64_t *value_ms,
                       struct sqs_error *e);
bool sqs_json_fail_missing(struct sqs_error *e, const char *name);

/* `names` may be NULL. */
bool sqs_json_names_have(const json_t *names, const char *name);

/* Adds nothing if the text is null. It must be valid UTF-8. */
void sqs_json_set_text(json_t *out, const char *name, struct slice text);
/* As a string, like all attributes. */
void sqs_json_set_number(json_t *out, const char *name, int64_t number);
/* Like Amazon, leaves out an empty array or object. */
void sqs_json_set_unless_empty(json_t *out, const char *name, json_t *take_value);

/* Whether two texts, of which each may be NULL, are the same JSON. */
bool sqs_json_texts_equal(const char *a, const char *b);

#endif
