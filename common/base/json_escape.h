/* Writes any bytes as the content of a JSON string. This header is compiled as both C and C++. Pure. */
#ifndef FLOTILLA_BASE_JSON_ESCAPE_H
#define FLOTILLA_BASE_JSON_ESCAPE_H

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Every style escapes quotes, backslashes and the bytes below 0x20. */
enum json_escape_style {
    JSON_ESCAPE_RECORD,  /* has \n, \r and \t. A byte that is not UTF-8 becomes U+FFFD. */
    JSON_ESCAPE_JANSSON, /* as jansson prints. The text must be UTF-8. */
    JSON_ESCAPE_LOG,     /* also escapes DEL. A byte that is not UTF-8 becomes U+FFFD. */
    JSON_ESCAPE_AUDIT,   /* a byte that is not printable UTF-8 becomes the same code point */
};

/* Calls `put` with the pieces of the result, which has no quotes around it. */
void json_escape(const void *text, size_t size_bytes, enum json_escape_style style,
                 void (*put)(void *arg, const void *bytes, size_t n), void *arg);

#ifdef __cplusplus
}
#endif

#endif
