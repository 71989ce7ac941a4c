#include "common/cloud/xml_walk.h"

#include <expat.h>
#include <limits.h>
#include <stdio.h>

#include "common/base/assert.h"

static void stop(struct xml_walk *w)
{
    w->has_failed = true;
    XML_StopParser(w->parser, XML_FALSE);
}

static void clear_text(struct xml_walk *w)
{
    w->text_n = 0;
    w->is_text_cut = false;
}

static void on_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
    struct xml_walk *w = arg;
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
    struct xml_walk *w = arg;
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
    struct xml_walk *w = arg;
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

bool xml_walk_document(struct xml_walk *w, struct slice text)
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
