#include "common/s3/s3_xml.h"

#include <expat.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* Calls on_element at the end of each element, with its path, such as "/Error/Code", and its text. */
struct walk {
    bool (*on_element)(struct walk *w); /* false stops the walk */
    XML_Parser parser;
    char path[256];
    size_t path_n;
    char text[S3_XML_TEXT_SIZE];
    size_t text_n;
    bool is_text_cut, has_failed;
};

static void stop(struct walk *w)
{
    w->has_failed = true;
    XML_StopParser(w->parser, XML_FALSE);
}

static void clear_text(struct walk *w)
{
    w->text_n = 0;
    w->is_text_cut = false;
}

static void on_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
    struct walk *w = arg;
    size_t room = sizeof w->path - w->path_n;
    size_t n = (size_t)snprintf(w->path + w->path_n, room, "/%s", name);
    if (n < room)
        w->path_n += n;
    else
        stop(w);
    clear_text(w);
}

static void on_text(void *arg, const XML_Char *text, int length)
{
    struct walk *w = arg;
    size_t room = sizeof w->text - 1 - w->text_n, n = (size_t)length;
    if (n > room) {
        n = room;
        w->is_text_cut = true;
    }
    memcpy(w->text + w->text_n, text, n);
    w->text_n += n;
}

static void on_end(void *arg, const XML_Char *name)
{
    struct walk *w = arg;
    if (w->has_failed) return;
    w->text[w->text_n] = '\0';
    if (!w->on_element(w)) stop(w);
    w->path_n -= 1 + strlen(name);
    w->path[w->path_n] = '\0';
    clear_text(w);
}

static void on_doctype(void *arg, const XML_Char *name, const XML_Char *system_id,
                       const XML_Char *public_id, int has_internal_subset)
{
    stop(arg);
}

static bool walk_document(struct walk *w, struct slice text)
{
    if (text.n == 0 || text.n > INT_MAX) return false;
    w->parser = XML_ParserCreate("UTF-8");
    ASSERT(w->parser != NULL);
    XML_SetUserData(w->parser, w);
    XML_SetElementHandler(w->parser, on_start, on_end);
    XML_SetCharacterDataHandler(w->parser, on_text);
    XML_SetStartDoctypeDeclHandler(w->parser, on_doctype);
    bool ok = XML_Parse(w->parser, (const char *)text.at, (int)text.n, XML_TRUE) == XML_STATUS_OK;
    XML_ParserFree(w->parser);
    return ok && !w->has_failed;
}

static bool is_at(const struct walk *w, const char *path)
{
    return strcmp(w->path, path) == 0;
}

/* ---- listings ---- */

struct listing_walk {
    struct walk walk;
    struct arena *arena;
    struct s3_listing *out;
    struct bucket_object object; /* that is being read */
    bool has_size, has_truncation_flag;
};

static bool keep_text(struct listing_walk *l, const char **out)
{
    const struct walk *w = &l->walk;
    *out = w->is_text_cut ? NULL : arena_text(l->arena, slice_of(w->text, w->text_n));
    return *out != NULL;
}

static bool add_object(struct listing_walk *l)
{
    if (l->object.key == NULL || !l->has_size || l->out->objects_n == BUCKET_LIST_PAGE_MAX)
        return false;
    l->out->objects[l->out->objects_n++] = l->object;
    l->object.key = NULL;
    l->has_size = false;
    return true;
}

static bool on_listing_element(struct walk *w)
{
    enum { SIZE_DIGITS_MAX = 18 };
    struct listing_walk *l = CONTAINER_OF(w, struct listing_walk, walk);
    if (is_at(w, "/ListBucketResult/Contents")) return add_object(l);
    if (is_at(w, "/ListBucketResult/Contents/Key"))
        return w->text_n > 0 && keep_text(l, &l->object.key);
    if (is_at(w, "/ListBucketResult/Contents/Size")) {
        l->object.size_bytes = strtoull(w->text, NULL, 10);
        l->has_size = w->text_n > 0 && w->text_n <= SIZE_DIGITS_MAX &&
                      strspn(w->text, "0123456789") == w->text_n;
        return l->has_size;
    }
    if (is_at(w, "/ListBucketResult/IsTruncated")) {
        l->out->is_truncated = strcmp(w->text, "true") == 0;
        l->has_truncation_flag = l->out->is_truncated || strcmp(w->text, "false") == 0;
        return l->has_truncation_flag;
    }
    if (is_at(w, "/ListBucketResult/NextContinuationToken") && w->text_n > 0)
        return keep_text(l, &l->out->continuation_token);
    return true;
}

bool s3_xml_parse_listing(struct slice text, struct arena *arena, struct s3_listing *out)
{
    struct listing_walk l = { .walk.on_element = on_listing_element, .arena = arena, .out = out };
    *out = (struct s3_listing){ .objects = arena_array(arena, BUCKET_LIST_PAGE_MAX,
                                                       sizeof *out->objects) };
    return out->objects != NULL && walk_document(&l.walk, text) && l.has_truncation_flag;
}

/* ---- errors ---- */

struct error_walk {
    struct walk walk;
    struct s3_error *out;
};

static bool on_error_element(struct walk *w)
{
    struct s3_error *out = CONTAINER_OF(w, struct error_walk, walk)->out;
    if (is_at(w, "/Error/Code"))
        snprintf(out->code, sizeof out->code, "%.*s", (int)sizeof out->code - 1, w->text);
    if (is_at(w, "/Error/Message"))
        snprintf(out->message, sizeof out->message, "%.*s", (int)sizeof out->message - 1, w->text);
    return true;
}

void s3_xml_parse_error(struct slice text, struct s3_error *out)
{
    struct error_walk e = { .walk.on_element = on_error_element, .out = out };
    out->code[0] = out->message[0] = '\0';
    (void)walk_document(&e.walk, text);
}
