/* Parses the two XML documents that a store sends: a listing (ListObjectsV2) and an error. The
 * input is untrusted. A document type declaration is rejected, so no entity is ever expanded. */
#ifndef FLOTILLA_S3_S3_XML_H
#define FLOTILLA_S3_S3_XML_H

#include "common/base/arena.h"
#include "common/remote/bucket.h"

enum { S3_XML_TEXT_SIZE = 4096 }; /* of one element, with the NUL; a key has at most 1,024 bytes */

struct s3_listing {
    struct bucket_object *objects;
    size_t objects_n; /* at most BUCKET_LIST_PAGE_MAX */
    bool is_truncated;
    const char *continuation_token; /* may be NULL */
};

/* False unless the text is a complete listing. The result is allocated from the arena. */
bool s3_xml_parse_listing(struct slice text, struct arena *arena, struct s3_listing *out);

struct s3_error {
    char code[64];
    char message[1024];
};

/* What the text does not contain is left empty, and what is too long is cut. */
void s3_xml_parse_error(struct slice text, struct s3_error *out);

#endif
