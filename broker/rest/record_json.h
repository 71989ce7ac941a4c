/* Records as the REST routes read and write them. It runs off the event loop. */
#ifndef FLOTILLA_BROKER_REST_RECORD_JSON_H
#define FLOTILLA_BROKER_REST_RECORD_JSON_H

#include "broker/gateway/exchange.h"
#include "proto/record.h"

enum { RECORD_JSON_DEPTH_MAX = 2048 };

/* How a key or a value appears in JSON. Each later one can carry whatever an earlier one can. */
enum field_encoding { FIELD_JSON, FIELD_TEXT, FIELD_BASE64, FIELD_ENCODINGS };

static inline const char *field_encoding_name(enum field_encoding encoding)
{
    static const char *const names[FIELD_ENCODINGS] = { "json", "text", "base64" };
    return names[encoding];
}

/* The usual encoding of a header's value, given that of the record's. */
static inline enum field_encoding field_encoding_of_headers(enum field_encoding usual)
{
    return usual == FIELD_JSON ? FIELD_TEXT : usual;
}

struct posted_record {
    struct record record;
    uint32_t index;    /* in the request */
    int32_t partition; /* -1: the client leaves the choice to the broker */
};

/* Reads the request's body into its arena. Returns the number of records, or 0 after responding. */
uint32_t record_json_parse(struct exchange *x, enum field_encoding usual,
                           struct posted_record **out);

struct rest_printer {
    struct exchange *exchange;
    enum field_encoding usual;
    struct slice topic;
    int32_t partition;
    uint32_t records_n;
    /* private */
    char *text;
    size_t size_bytes, capacity;
    bool has_failed;
};

/* Returns false if the request is rejected for lack of memory. */
bool rest_printer_add(struct rest_printer *p, const struct record *record);
/* Responds with the array of the records. Returns false like rest_printer_add. */
bool rest_printer_respond(struct rest_printer *p);
void rest_printer_close(struct rest_printer *p);

#endif
