#include "common/s3/s3_xml.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/cloud/xml_walk.h"

/* ---- listings ---- */

struct listing_walk {
    struct xml_walk walk;
    struct arena *arena;
    struct s3_listing *out;
    struct bucket_object object; /* that is being read */
    bool has_size, has_truncation_flag;
};

static bool keep_text(struct listing_walk *l, const char **out)
{
    const struct xml_walk *w = &l->walk;
    *out =
        w->text_n >= S3_XML_TEXT_SIZE ? NULL : arena_text(l->arena, slice_of(w->text, w->text_n));
    return *out != NULL;
}

static bool add_object(struct listing_walk *l)
{
    if (l->object.key == NULL || !l->has_size || l->out->objects_n == BUCKET_LIST_PAGE_MAX)
        return false;
    l->out->objects[l->out->objects_n++] = l->object;
    l->object = (struct bucket_object){ .key = NULL };
    l->has_size = false;
    return true;
}

static bool on_listing_element(struct xml_walk *w)
{
    enum { SIZE_DIGITS_MAX = 18 };
    struct listing_walk *l = CONTAINER_OF(w, struct listing_walk, walk);
    if (xml_walk_is_at(w, "/ListBucketResult/Contents")) return add_object(l);
    if (xml_walk_is_at(w, "/ListBucketResult/Contents/Key"))
        return w->text_n > 0 && keep_text(l, &l->object.key);
    if (xml_walk_is_at(w, "/ListBucketResult/Contents/Size")) {
        l->object.size_bytes = strtoull(w->text, NULL, 10);
        l->has_size = w->text_n > 0 && w->text_n <= SIZE_DIGITS_MAX &&
                      strspn(w->text, "0123456789") == w->text_n;
        return l->has_size;
    }
    /* GLACIER_IR, and Google's ARCHIVE, can be read at once. */
    if (xml_walk_is_at(w, "/ListBucketResult/Contents/StorageClass"))
        l->object.is_archived =
            strcmp(w->text, "GLACIER") == 0 || strcmp(w->text, "DEEP_ARCHIVE") == 0;
    if (xml_walk_is_at(w, "/ListBucketResult/IsTruncated")) {
        l->out->is_truncated = strcmp(w->text, "true") == 0;
        l->has_truncation_flag = l->out->is_truncated || strcmp(w->text, "false") == 0;
        return l->has_truncation_flag;
    }
    if (xml_walk_is_at(w, "/ListBucketResult/NextContinuationToken") && w->text_n > 0)
        return keep_text(l, &l->out->continuation_token);
    return true;
}

bool s3_xml_parse_listing(struct slice text, struct arena *arena, struct s3_listing *out)
{
    struct listing_walk l = { .walk.on_element = on_listing_element, .arena = arena, .out = out };
    *out = (struct s3_listing){ .objects = arena_array(arena, BUCKET_LIST_PAGE_MAX,
                                                       sizeof *out->objects) };
    return out->objects != NULL && xml_walk_document(&l.walk, text) && l.has_truncation_flag;
}

/* ---- errors ---- */

struct error_walk {
    struct xml_walk walk;
    struct s3_error *out;
};

static bool on_error_element(struct xml_walk *w)
{
    struct s3_error *out = CONTAINER_OF(w, struct error_walk, walk)->out;
    if (xml_walk_is_at(w, "/Error/Code"))
        snprintf(out->code, sizeof out->code, "%.*s", (int)sizeof out->code - 1, w->text);
    if (xml_walk_is_at(w, "/Error/Message"))
        snprintf(out->message, sizeof out->message, "%.*s", (int)sizeof out->message - 1, w->text);
    return true;
}

void s3_xml_parse_error(struct slice text, struct s3_error *out)
{
    struct error_walk e = { .walk.on_element = on_error_element, .out = out };
    out->code[0] = out->message[0] = '\0';
    (void)xml_walk_document(&e.walk, text);
}
