#include "controller/plan/attempts.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"

void attempts_init(struct attempts *a)
{
    *a = (struct attempts){ .deadline_ms = ATTEMPT_DEADLINE_MS };
}

static void forget(struct attempts *a, struct attempt *t)
{
    HASH_DEL(a->by_key, t);
    free(t);
}

void attempts_close(struct attempts *a)
{
    struct attempt *t, *next;
    HASH_ITER(hh, a->by_key, t, next)
    {
        forget(a, t);
    }
}

static struct attempt *find(const struct attempts *a, struct attempt_key key)
{
    struct attempt *t;
    HASH_FIND(hh, a->by_key, &key, sizeof key, t);
    return t;
}

const struct attempt *attempts_find(const struct attempts *a, struct attempt_key key)
{
    return find(a, key);
}

static struct attempt *add(struct attempts *a, struct attempt_key key)
{
    struct attempt *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->key = key;
    HASH_ADD(hh, a->by_key, key, sizeof t->key, t);
    return t;
}

bool attempts_due(const struct attempts *a, struct attempt_key key, uint64_t basis, uint64_t now_ms,
                  uint64_t *next_ms)
{
    const struct attempt *t = find(a, key);
    *next_ms = 0;
    if (t == NULL) return true;
    switch (t->state) {
    case ATTEMPT_RUNNING: return false;
    case ATTEMPT_DONE:
        *next_ms = t->ended_ms + ATTEMPT_BELIEVED_MS;
        return t->basis != basis || now_ms >= *next_ms;
    case ATTEMPT_FAILED: *next_ms = t->next_ms; return now_ms >= *next_ms;
    }
    UNREACHABLE();
}

void attempts_started(struct attempts *a, struct attempt_key key, uint64_t basis, uint64_t now_ms)
{
    struct attempt *t = find(a, key);
    if (t == NULL) t = add(a, key);
    t->state = ATTEMPT_RUNNING;
    t->basis = basis;
    t->started_ms = now_ms;
    a->unchanged_until_ms = 0;
}

static uint64_t backoff_ms(uint32_t failures)
{
    ASSERT(failures >= 1);
    uint64_t wait = ATTEMPT_BACKOFF_FIRST_MS;
    for (uint32_t i = 1; i < failures && wait < ATTEMPT_BACKOFF_MAX_MS; i++) wait *= 2;
    return wait < ATTEMPT_BACKOFF_MAX_MS ? wait : ATTEMPT_BACKOFF_MAX_MS;
}

static void end(struct attempt *t, const char *error, uint64_t now_ms)
{
    t->ended_ms = now_ms;
    if (error == NULL) {
        t->state = ATTEMPT_DONE;
        t->failures = 0;
        return;
    }
    t->state = ATTEMPT_FAILED;
    if (t->failures++ == 0) t->first_failure_ms = now_ms;
    t->next_ms = now_ms + backoff_ms(t->failures);
    snprintf(t->error, sizeof t->error, "%s", error);
}

void attempts_ended(struct attempts *a, struct attempt_key key, const char *error, uint64_t now_ms)
{
    struct attempt *t = find(a, key);
    if (t != NULL && t->state == ATTEMPT_RUNNING) end(t, error, now_ms);
    a->unchanged_until_ms = 0;
}

void attempts_forget_done(struct attempts *a, struct attempt_key key)
{
    struct attempt *t = find(a, key);
    if (t != NULL && t->state == ATTEMPT_DONE) forget(a, t);
}

static void end_unanswered(struct attempt *t, uint64_t deadline_ms, uint64_t now_ms)
{
    char error[64];
    snprintf(error, sizeof error, "no response within %g s", (double)deadline_ms / 1000);
    end(t, error, now_ms);
}

static uint64_t sooner(uint64_t a, uint64_t b)
{
    return a == 0 || b < a ? b : a;
}

/* False: it is too old. *at_ms: when to look at it again. */
static bool expire(struct attempt *t, uint64_t deadline_ms, uint64_t now_ms, uint64_t *at_ms)
{
    if (t->state == ATTEMPT_RUNNING && now_ms >= t->started_ms + deadline_ms)
        end_unanswered(t, deadline_ms, now_ms);
    *at_ms =
        t->state == ATTEMPT_RUNNING ? t->started_ms + deadline_ms : t->ended_ms + ATTEMPT_KEPT_MS;
    if (*at_ms <= now_ms) return false;
    if (t->state == ATTEMPT_FAILED && t->next_ms > now_ms) *at_ms = t->next_ms;
    return true;
}

void attempts_expire(struct attempts *a, uint64_t now_ms, uint64_t *next_ms)
{
    struct attempt *t, *next;
    uint64_t at_ms;
    *next_ms = a->unchanged_until_ms;
    if (now_ms < *next_ms) return;
    *next_ms = 0;
    HASH_ITER(hh, a->by_key, t, next)
    {
        if (expire(t, a->deadline_ms, now_ms, &at_ms))
            *next_ms = sooner(*next_ms, at_ms);
        else
            forget(a, t);
    }
    a->unchanged_until_ms = *next_ms;
}
