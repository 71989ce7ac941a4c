/* Visits the elements of an untrusted XML document. A document type declaration is rejected, so no
 * entity is ever expanded. */
#ifndef FLOTILLA_CLOUD_XML_WALK_H
#define FLOTILLA_CLOUD_XML_WALK_H

#include "common/base/slice.h"

enum { XML_WALK_TEXT_SIZE = 8192 }; /* of one element, with the NUL; a session token fits */

/* Calls on_element at the end of each element, with its path, such as "/Error/Code", and its text. */
struct xml_walk {
    bool (*on_element)(struct xml_walk *w); /* false stops the walk */
    struct XML_ParserStruct *parser;
    char path[256];
    size_t path_n;
    char text[XML_WALK_TEXT_SIZE];
    size_t text_n;
    bool is_text_cut, has_failed;
};

/* `w` is zeroed except for on_element. False if the text is malformed or the walk was stopped. */
bool xml_walk_document(struct xml_walk *w, struct slice text);

static inline bool xml_walk_is_at(const struct xml_walk *w, const char *path)
{
    return strcmp(w->path, path) == 0;
}

#endif
