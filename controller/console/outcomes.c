#include "controller/console/outcomes.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/console/runner.h"

void outcomes_init(struct outcomes *all)
{
    memset(all, 0, sizeof *all);
    pthread_mutex_init(&all->mutex, NULL);
}

void outcomes_close(struct outcomes *all)
{
    for (size_t i = 0; i < OUTCOMES_MAX; i++) free(all->at[i].body);
    pthread_mutex_destroy(&all->mutex);
}

static struct outcome *find(struct outcomes *all, const struct principal *user, const char *id)
{
    for (struct outcome *o = all->at; o < all->at + OUTCOMES_MAX; o++)
        if (strcmp(o->change_id, id) == 0 && principal_equal(&o->user, user)) return o;
    return NULL;
}

/* Far fewer actions run at once than there are slots. */
static struct outcome *add(struct outcomes *all, const struct principal *user, const char *id)
{
    struct outcome *o;
    do o = &all->at[all->next++ % OUTCOMES_MAX];
    while (o->is_running);
    free(o->body);
    *o = (struct outcome){ .user = *user, .is_running = true };
    snprintf(o->change_id, sizeof o->change_id, "%s", id);
    return o;
}

struct outcome *outcomes_begin(struct outcomes *all, const struct principal *user,
                               const char *change_id, struct http_response *response)
{
    if (change_id[0] == '\0' || strlen(change_id) >= CHANGE_ID_SIZE) {
        console_respond_error(response, HTTP_BAD_REQUEST, "the change id is empty or too long");
        return NULL;
    }
    pthread_mutex_lock(&all->mutex);
    struct outcome *known = find(all, user, change_id), *added = NULL;
    if (known == NULL) {
        added = add(all, user, change_id);
    } else if (known->is_running) {
        console_respond_error(response, HTTP_GATEWAY_TIMEOUT, "the first attempt is still running");
    } else {
        char *body = strdup(known->body);
        ASSERT(body != NULL);
        http_respond_owned(response, known->code, "application/json", body, strlen(body));
    }
    pthread_mutex_unlock(&all->mutex);
    return added;
}

void outcomes_end(struct outcomes *all, struct outcome *outcome,
                  const struct http_response *response)
{
    pthread_mutex_lock(&all->mutex);
    outcome->is_running = false;
    if (response == NULL) {
        outcome->change_id[0] = '\0';
    } else {
        outcome->code = response->code;
        outcome->body = strndup((const char *)response->body.at, response->body.n);
        ASSERT(outcome->body != NULL);
    }
    pthread_mutex_unlock(&all->mutex);
}
