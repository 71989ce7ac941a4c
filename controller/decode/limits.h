/* The limits of decoding. docs/reference/record-formats.md says what happens at each of them. */
#ifndef FLOTILLA_DECODE_LIMITS_H
#define FLOTILLA_DECODE_LIMITS_H

enum {
    DECODE_DEPTH_MAX = 100,            /* nested objects and arrays, in a record or in a schema */
    DECODE_TEXT_BYTES_MAX = 16 << 20,  /* of the JSON that one key or value expands to */
    ENCODE_TREE_BYTES_MAX = 128 << 20, /* of parsed JSON, which takes 80 bytes for each value */

    REGISTRY_TIMEOUT_MS = 5000,
    REGISTRY_RESPONSE_BYTES_MAX = 2 << 20,

    SCHEMA_BYTES_MAX = 4 << 20, /* of a schema together with its references */
    SCHEMA_REFERENCES_MAX = 250,
    SCHEMA_DOWNLOAD_MS_MAX = 15000, /* likewise */
    SCHEMA_CACHE_BYTES_MAX = 16 << 20,
    SCHEMA_CACHE_MS = 300000, /* ids are immutable, but a test registry may be emptied */
    SCHEMA_RETRY_MS = 10000,  /* how long a failure is remembered */

    HELPER_MEMORY_BYTES_MAX = 256 << 20,
    HELPER_CPU_MS_MAX = 2000,   /* for one schema or one record */
    HELPER_WAIT_MS_MAX = 20000, /* likewise, in case the helper gets no CPU */
    HELPER_SCHEMAS_MAX = 4096,  /* a further one takes the place of another */
    HELPER_REQUEST_BYTES_MAX = 16 << 20,

    /* Of one round trip. Its first call is served whatever its size. */
    HELPER_BATCH_CALLS_MAX = 256,
    HELPER_BATCH_BYTES_MAX = 128 << 10,   /* of calls, which then fit the socket's buffer */
    HELPER_BATCH_RESULTS_BYTES = 1 << 20, /* the helper begins no further call after these two */
    HELPER_BATCH_MS = 50,
    HELPER_RESPONSE_BYTES_MAX = HELPER_BATCH_RESULTS_BYTES + 5 + DECODE_TEXT_BYTES_MAX,
};

#endif
