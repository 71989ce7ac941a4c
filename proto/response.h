/* The error codes of any API's response, which the schemas locate: a field named error_code, or one
 * that is marked `counted`. The functions are pure, and proto/response_errors.py generates them. */
#ifndef FLOTILLA_PROTO_RESPONSE_H
#define FLOTILLA_PROTO_RESPONSE_H

#include "proto/wire.h"

/* An error, with what the response says about it. The other members may be null or zero. */
struct response_error {
    int16_t code;
    struct slice topic, group, message;
    struct uuid topic_id;
};

/* What a whole request is about. Each member may be null. */
struct request_subject {
    struct slice group, instance, transactional_id;
};

/* Visits each code other than 0 that this version of the response carries, at any depth. */
void response_each_error(int16_t api_key, int16_t version, const void *response,
                         void (*visit)(void *arg, const struct response_error *e), void *arg);
struct request_subject request_subject_of(int16_t api_key, const void *request);
/* Kafka's name, such as "MESSAGE_TOO_LARGE". NULL if kafka_error.h lacks the code. */
const char *response_code_name(int16_t code);

/* The response's own code, or else that of its first item. Returns KAFKA_INVALID_REQUEST if it has
 * no item, or more than items_max. */
int16_t response_code(int16_t api_key, const void *response, uint32_t items_max);

/* Sets the response's own code, which it must have, and the message if it has one. */
void response_fail(int16_t api_key, void *response, int16_t code, const char *message);

#endif
