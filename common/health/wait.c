#include "common/health/wait.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/queue_names.h"
#include "common/base/time_text.h"

static const struct {
    const char *name, *text;
} causes[WAIT_CAUSES] = {
    [WAIT_NO_MEMBER] = { "no_member", "no member" },
    [WAIT_NO_COMMIT] = { "no_commit", "no member, and no commit" },
    [WAIT_UNASSIGNED] = { "unassigned", "no member has the partition" },
    [WAIT_REBALANCE] = { "rebalance", "the group is rebalancing" },
    [WAIT_TRANSACTION] = { "transaction", "behind a transaction that has been open" },
    [WAIT_NO_PROGRESS] = { "no_progress", "no progress" },
    [WAIT_READING] = { "reading", "the group is reading" },
    [WAIT_STANDBY] = { "standby", "a standby's copy of the group" },
    [WAIT_UNSUBSCRIBED] = { "unsubscribed", "no member subscribes to the topic" },
    [WAIT_NO_WORKER] = { "no_worker", "no worker takes the messages" },
    [WAIT_IN_PROGRESS] = { "in_progress", "workers take messages, but have not finished this one" },
};

bool wait_is_worse(const struct wait_facts *a, const struct wait_facts *b)
{
    if (wait_is_over_limit(a) != wait_is_over_limit(b)) return wait_is_over_limit(a);
    /* An unknown wait is worse than none. */
    return b->waited_ms == 0 ? a->waited_ms != 0 : a->waited_ms > 0 && a->waited_ms > b->waited_ms;
}

const char *wait_position_name(const struct wait_facts *w)
{
    static const char *const names[WAIT_POSITIONS] = { NULL, "commit", "fetch", "subscription" };
    return w->position < WAIT_POSITIONS ? names[w->position] : NULL;
}

const char *wait_cause_name(const struct wait_facts *w)
{
    return w->cause < WAIT_CAUSES ? causes[w->cause].name : NULL;
}

struct wait_text wait_measure_text(const struct wait_facts *w)
{
    struct wait_text t;
    snprintf(t.text, sizeof t.text, "%s%s (%s%s)", w->is_at_least ? "at least " : "",
             duration_of(w->waited_ms).text, w->limit_ms >= 0 ? "limit " : "no limit",
             w->limit_ms >= 0 ? duration_of(w->limit_ms).text : "");
    return t;
}

struct wait_text wait_cause_text(const struct wait_facts *w)
{
    struct wait_text t;
    const char *text = wait_cause_name(w) != NULL ? causes[w->cause].text : "";
    if (w->cause == WAIT_NO_PROGRESS && w->position == WAIT_POSITION_FETCH)
        text = "no commit, and no further fetch";
    else if (w->cause == WAIT_NO_PROGRESS && w->position != WAIT_POSITION_COMMIT)
        text = "no first commit";
    else if (w->cause == WAIT_NO_PROGRESS)
        text = "no new commit";
    else if (w->cause == WAIT_NO_WORKER && w->cause_since_ms >= 0)
        text = "no worker has taken a message";
    if (w->cause == WAIT_READING && w->read_per_second >= 0)
        snprintf(t.text, sizeof t.text, "reads %.1f/s while %.1f/s arrive", w->read_per_second,
                 w->written_per_second);
    else if (w->cause_since_ms >= 0)
        snprintf(t.text, sizeof t.text, "%s for %s", text,
                 duration_of(w->since_ms + w->waited_ms - w->cause_since_ms).text);
    else
        snprintf(t.text, sizeof t.text, "%s", text);
    return t;
}

struct wait_text wait_forecast_text(int64_t in_ms)
{
    struct wait_text t = { "at any moment" };
    if (in_ms >= 1000) snprintf(t.text, sizeof t.text, "in %s", duration_of(in_ms).text);
    return t;
}

void problems_set_wait(struct problems *ps, const struct wait_facts *w)
{
    ASSERT(ps->list->n > 0);
    struct wait_facts *copy = arena_alloc(ps->arena, sizeof *copy);
    ps->is_incomplete |= copy == NULL;
    if (copy != NULL) *copy = *w;
    ps->list->at[ps->list->n - 1].wait = copy;
}

void remedy_raise_limit(struct problems *ps, const char *group, int64_t waited_ms,
                        int64_t limit_max_ms)
{
    enum { HOUR_MS = 3600000, NIGHTLY_MS = 25 * HOUR_MS, WEEKLY_MS = 8 * 24 * HOUR_MS };
    int64_t limit_ms = waited_ms < NIGHTLY_MS ? NIGHTLY_MS : WEEKLY_MS;
    const char *limit = limit_ms == NIGHTLY_MS ? "25h" : "8d";
    /* The retention would lower such a limit, and the group would be listed again. */
    if (waited_ms >= limit_ms || limit_ms > limit_max_ms) limit = "off";
    struct slice queue = queue_name_before(slice_of_text(group), SQS_GROUP_SUFFIX);
    if (queue.n > 0) {
        remedy_run(ps, &(struct remedy_command){
                           "if such a wait is normal, change the queue's limit", "queue config",
                           .operands = { problems_copy(ps, queue) },
                           .options = { "--sqs", "--lag-limit", limit } });
        return;
    }
    remedy_run(ps, &(struct remedy_command){ "if such a wait is normal, change the group's limit",
                                             "group config", .operands = { group },
                                             .options = { "--lag-limit", limit } });
}
