/* The limits of decoding. docs/limits.md says what happens at each of them. */
#ifndef FLOTILLA_DECODE_LIMITS_H
#define FLOTILLA_DECODE_LIMITS_H

enum {
    DECODE_DEPTH_MAX = 100,           /* nested objects and arrays */
    DECODE_TEXT_BYTES_MAX = 16 << 20, /* of the JSON that one key or value expands to */
};

#endif
