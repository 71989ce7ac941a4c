/* The services' formats, as data: a URL, a header, and JSON bodies with placeholders such as
 * ${title}. Placeholders are replaced inside parsed strings, so a body is always valid JSON.
 * The functions are pure. */
#ifndef FLOTILLA_NOTIFY_FORMATS_H
#define FLOTILLA_NOTIFY_FORMATS_H

#include "common/base/err.h"
#include "common/base/uuid.h"
#include "common/health/problem_table.h"

struct notify_format {
    const char *name;
    const char *url;          /* NULL: each receiver needs its own */
    const char *header;       /* sent only if the receiver has a secret; may be NULL */
    const char *open, *close; /* without `close`, `open` serves for both */
    bool needs_refresh;       /* the service forgets its alerts when it restarts */
};

extern const struct notify_format notify_formats[]; /* ends with a NULL name */

/* A format with the overrides of notify.file. Only `header`, `secret` and `close` may be NULL. */
struct receiver {
    const char *name;
    const struct notify_format *format;
    const char *url, *secret, *header, *open, *close;
    const char *proxy, *cas;
    enum problem_urgency urgency; /* the lowest that it gets */
    bool skips[PROBLEM_CODES];
};

struct notify_message {
    const char *cluster_name; /* may be NULL */
    struct uuid cluster_id;
    const char *code, *text;
    enum problem_urgency urgency;
    bool closes;
    int64_t wall_ms;
};

struct notify_rendered {
    char *header, *body; /* the header may be NULL */
};

/* Fails if a template is invalid. The error quotes nothing of the receiver. */
bool notify_render(const struct receiver *r, const struct notify_message *m,
                   struct notify_rendered *out, struct err *err);
void notify_rendered_close(struct notify_rendered *r);

#endif
