/* The responses to the latest changes. A browser that has lost a response repeats the request with the
 * same change id, and gets that response instead of a second change.
 *
 * Owned by struct console, and used by all HTTP threads. It is kept only in memory, as the sessions are. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_OUTCOMES_H
#define FLOTILLA_CONTROLLER_CONSOLE_OUTCOMES_H

#include <pthread.h>

#include "common/net/http_site.h"
#include "common/security/principal.h"

enum { OUTCOMES_MAX = 256, CHANGE_ID_SIZE = 40 };

struct outcome {
    char change_id[CHANGE_ID_SIZE]; /* empty: no request finds it */
    struct principal user;
    bool is_running;
    enum http_code code;
    char *body;
};

struct outcomes {
    pthread_mutex_t mutex;
    struct outcome at[OUTCOMES_MAX];
    size_t next; /* the oldest */
};

void outcomes_init(struct outcomes *all);
void outcomes_close(struct outcomes *all);

/* Returns NULL after filling in the response, if the change has begun before or its id is invalid.
 * Otherwise the caller runs it, and then calls outcomes_end. */
struct outcome *outcomes_begin(struct outcomes *all, const struct principal *user,
                               const char *change_id, struct http_response *response);
/* With a NULL response the change is forgotten, so that the same request runs again. */
void outcomes_end(struct outcomes *all, struct outcome *outcome,
                  const struct http_response *response);

#endif
