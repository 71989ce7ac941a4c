/* api -- one row per API of the Kafka protocol and of ours (keys from 1000): what ApiVersions
 * answers and dispatch checks. The rows are generated: proto/gen/api.h. */
#ifndef FLOTILLA_PROTO_API_H
#define FLOTILLA_PROTO_API_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct api {
    int16_t key;
    const char *name;
    int16_t version_min, version_max; /* what is decoded, answered, encoded */
    int16_t advertised_min;           /* below version_min where clients test for old versions */
    int16_t flexible_from;            /* WIRE_NEVER if none is */
    bool has_kafka_codes;             /* else its error codes are those of status_code.h */
};

/* NULL if the key is unknown. */
const struct api *api_find(int16_t key);

static inline bool api_serves(const struct api *api, int16_t version)
{
    return version >= api->version_min && version <= api->version_max;
}

#endif
