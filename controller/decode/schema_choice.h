/* Finds the id of the schema that a user has chosen for writing. */
#ifndef FLOTILLA_DECODE_SCHEMA_CHOICE_H
#define FLOTILLA_DECODE_SCHEMA_CHOICE_H

#include "common/base/arena.h"
#include "controller/decode/decode.h"

struct schema_choice {
    char id[SCHEMA_ID_SIZE]; /* "" until a subject's version has been looked up */
    struct slice subject;    /* null if the user gave an id */
    int32_t version;         /* -1 is the latest */
};

/* `text` is an id, a GUID, SUBJECT, SUBJECT:VERSION or SUBJECT:latest. Without a subject, as in
 * "latest", ":2" and "", it is that of the topic and the part. The result borrows `text`. */
struct schema_choice schema_choice_parse(const char *text, const char *topic, enum record_part part,
                                         struct arena *a);
/* Sets the id, unless it is known. Blocks, and returns STATUS_NOT_FOUND only if the registry says so. */
enum status schema_choice_resolve(struct schema_choice *choice, struct registry *registry,
                                  struct err *err);

#endif
