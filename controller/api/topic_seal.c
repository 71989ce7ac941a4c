#include "controller/api/topic_seal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/order.h"
#include "controller/api/feed_survey.h"
#include "controller/api/topic_drain.h"

enum { WAIT_MS = 4000 };

struct seal {
    struct feed_survey survey;
    const char *topic; /* in the request's arena */
    struct env *env;
    topic_seal_cb *on_done;
    void *arg;
};

static bool is_final(struct feed_survey *s)
{
    for (const struct list_offsets_partition_result *p = s->partitions; p < s->partitions + s->n;
         p++)
        if (p->offset < 0 || (p->uploaded_offset < p->stable_offset && !p->is_upload_failing))
            return false;
    return true;
}

static int64_t count_unuploaded(const struct feed_survey *s)
{
    int64_t offsets = 0;
    if (!feed_survey_is_complete(s)) return -1;
    for (size_t i = 0; i < s->n; i++)
        offsets += max_i64(s->partitions[i].offset - s->partitions[i].uploaded_offset, 0);
    return offsets;
}

/* If the leadership or the topic is gone, the deletion fails by itself. */
static void on_surveyed(struct feed_survey *s, enum status result)
{
    struct seal seal = *CONTAINER_OF(s, struct seal, survey);
    int64_t offsets = result == STATUS_OK || result == STATUS_TIMED_OUT ? count_unuploaded(s) : -1;
    if (offsets != 0)
        TRACE_WARN(
            seal.env->trace,
            "deleting a topic before its last records are uploaded topic=%s offsets=%" PRId64,
            seal.topic, offsets);
    free(CONTAINER_OF(s, struct seal, survey));
    seal.on_done(seal.arg, offsets);
}

void topic_seal_start(struct admin_call *c, const struct topic_row *topic, topic_seal_cb *on_done,
                      void *arg)
{
    if (!topic_drain_uploads(c, topic)) {
        on_done(arg, 0);
        return;
    }
    struct seal *seal = malloc(sizeof *seal);
    ASSERT(seal != NULL);
    *seal = (struct seal){ .survey = { .topic_id = topic->topic_id,
                                       .timeout_ms = WAIT_MS,
                                       .wants_upload = true,
                                       .wants_seal = true,
                                       .has_enough = is_final,
                                       .cb = on_surveyed },
                           .topic = topic->name,
                           .env = c->controller->env,
                           .on_done = on_done,
                           .arg = arg };
    feed_survey_start(c->controller, &seal->survey);
}
