/* message_type -- a message as data: its name, versions and codec behind function pointers. For
 * what treats all messages alike: dispatch, tests, fuzz targets, dumps. The table is generated. */
#ifndef FLOTILLA_PROTO_MESSAGE_TYPE_H
#define FLOTILLA_PROTO_MESSAGE_TYPE_H

#include "proto/dump.h"
#include "proto/wire.h"

struct message_type {
    const char *name;
    int16_t api_key; /* -1: no API's */
    int16_t version_min, version_max;
    size_t size_bytes; /* of the struct */
    void (*init)(void *x);
    void (*decode)(struct reader *r, int16_t version, struct arena *a, void *x);
    void (*encode)(struct writer *w, int16_t version, const void *x);
    void (*dump)(struct dump *d, int16_t version, const void *x);
};
/* By name, as in "produce_request"; NULL if there is none. */
const struct message_type *message_type_find(const char *name);

/* The request and the response of an API. `response` is NULL for an API that has none. */
struct api_messages {
    const struct message_type *request, *response;
};
struct api_messages api_messages_of(int16_t api_key);

#endif
