/* Finds the blocks of a PEM file as people save it: indented, wrapped at any width, among other text,
 * or on one line as in a JSON string or a Java properties file. OpenSSL's reader silently skips a
 * block whose BEGIN does not start a line. The functions have no effects. */
#ifndef FLOTILLA_TLS_PEM_TEXT_H
#define FLOTILLA_TLS_PEM_TEXT_H

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/base/status.h"

/* The slices point into the text. */
struct pem_block {
    struct slice label; /* "CERTIFICATE" */
    struct slice body;
    size_t line; /* of its BEGIN */
};

/* Set `text`, and zero the rest. */
struct pem_scanner {
    struct slice text;
    size_t position, newlines;
    bool is_in_comment, has_text_on_line;
};

/* Skips blocks that are commented out with '#'. Returns NOT_FOUND after the last block, and MALFORMED
 * if a BEGIN or END line is missing. */
enum status pem_next_block(struct pem_scanner *s, struct pem_block *out, struct err *err);
/* Writes at most block->body.n bytes. Returns their number, or 0 if the body is not base64. */
size_t pem_block_decode(const struct pem_block *block, uint8_t *out);

#endif
