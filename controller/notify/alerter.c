/* 1. Every controller reads the file every ten seconds, so that a new leader has the last valid one.
 * 2. The leader loads from the history what each receiver has been told. It does so again whenever
 *    the file changes.
 * 3. Every two seconds, it sends each idle receiver the next notice of its outbox.
 * 4. It records each delivery in the history, and the first of a series of failures.
 *
 * A failed notice stays in the outbox. A delivery whose event has not reached the next leader is
 * repeated, with the same key. */
#include "controller/notify/alerter.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/notify/notify_file.h"
#include "controller/notify/outbox.h"
#include "controller/notify/sender.h"

enum {
    SEND_EVERY_MS = 2000,
    READ_EVERY_MS = 10000,
    FAILURES_PER_EVENT = 100, /* so that the history's day has one of a lasting series */
};

struct channel {
    struct alerter *alerter;
    struct outbox outbox;
    struct sender sender;
    struct notice sending;
    struct err last_failure;
};

struct alerter {
    struct env *env;
    const char *path;
    const struct identity *self;
    struct history *history;
    struct env_timer read_timer, send_timer;
    struct notify_load load;
    struct notify_file *file; /* the last valid one, or NULL */
    struct err file_error, failure;
    unsigned tests;
    /* Of the leader. */
    bool leads, is_muted;
    struct alerts alerts;
    struct channel channels[NOTIFY_RECEIVERS_MAX];
    size_t channels_n;
    /* Until then, a receiver's failure continues the one that the previous leader has reported. */
    int64_t inherits_failure_until_ms;
    struct sender heartbeat;
    int64_t next_heartbeat_ms;
    bool has_heartbeat_failed;
};

static int64_t now_ms(const struct alerter *a)
{
    return (int64_t)env_now_ms(a->env);
}

/* ---- the history ---- */

enum outcome { OUTCOME_OPENED, OUTCOME_CLOSED, OUTCOME_FAILED, OUTCOMES };

static const char *const event_kinds[OUTCOMES] = { "alert", "alert_ended", "alert_failed" };

static const char *event_message(enum problem_code code, enum outcome outcome,
                                 const struct receiver *r, char out[128])
{
    snprintf(out, 128, "%s%s %s to %s", outcome == OUTCOME_CLOSED ? "end of " : "",
             problem_row(code)->code, outcome == OUTCOME_FAILED ? "not delivered" : "sent",
             r->name);
    return out;
}

/* The history never drops the latest event with each message; see history_set.c. */
static void record(const struct channel *c, enum outcome outcome)
{
    char message[128];
    struct history_event e = {
        .kind = slice_of_text(event_kinds[outcome]),
        .code = slice_of_text(problem_row(c->sending.code)->code),
        .object = slice_of_text(""),
        .message =
            slice_of_text(event_message(c->sending.code, outcome, c->outbox.receiver, message)),
        .permission = HISTORY_PERMISSION_DESCRIBE,
    };
    history_record(c->alerter->history,
                   (struct history_entry){ .time_ms = env_wall_ms(c->alerter->env),
                                           .entry_class = HISTORY_CLASS_SETTING,
                                           .event = &e });
}

static void load_delivery(void *arg, const struct history_entry *entry)
{
    struct alerter *a = arg;
    const struct history_event *e = entry->event;
    enum outcome outcome = 0;
    while (outcome < OUTCOMES && !slice_equal_text(e->kind, event_kinds[outcome])) outcome++;
    if (outcome == OUTCOMES) return;
    int64_t age_ms = env_wall_ms(a->env) - entry->time_ms;
    struct notice told = { outcome == OUTCOME_CLOSED ? NOTICE_CLOSE : NOTICE_OPEN,
                           problem_code_of(e->code), now_ms(a) - (age_ms > 0 ? age_ms : 0) };
    for (size_t i = 0; i < a->channels_n && told.code != PROBLEM_CODES; i++) {
        char message[128];
        struct channel *c = &a->channels[i];
        if (!slice_equal_text(e->message,
                              event_message(told.code, outcome, c->outbox.receiver, message)))
            continue;
        if (outcome == OUTCOME_FAILED) {
            outbox_note_failure(&c->outbox, told, told.swept_ms);
            err_set(&c->last_failure, "it has not been tried again yet");
        } else {
            outbox_note_delivery(&c->outbox, told);
        }
    }
}

/* ---- sending ---- */

static void on_sent(struct sender *s)
{
    struct channel *c = CONTAINER_OF(s, struct channel, sender);
    struct alerter *a = c->alerter;
    const char *name = c->outbox.receiver->name, *code = problem_row(c->sending.code)->code;
    if (!s->is_delivered) {
        TRACE_WARN(a->env->trace, "alert not delivered receiver=%s code=%s error=\"%s\"", name,
                   code, s->outcome);
        err_set(&c->last_failure, "%s", s->outcome);
        outbox_note_failure(&c->outbox, c->sending, now_ms(a));
        if (c->sending.kind != NOTICE_REFRESH &&
            c->outbox.of[c->sending.code].failures % FAILURES_PER_EVENT == 1)
            record(c, OUTCOME_FAILED);
        if (now_ms(a) < a->inherits_failure_until_ms)
            c->outbox.failing_since_ms = now_ms(a) - ALERTER_FAILING_MS;
        return;
    }
    outbox_note_delivery(&c->outbox, c->sending);
    if (c->sending.kind == NOTICE_REFRESH) return;
    TRACE_INFO(a->env->trace, "alert delivered receiver=%s code=%s state=%s", name, code,
               c->sending.kind == NOTICE_CLOSE ? "closed" : "open");
    record(c, c->sending.kind == NOTICE_CLOSE ? OUTCOME_CLOSED : OUTCOME_OPENED);
}

static void send_next(struct alerter *a, struct channel *c)
{
    if (sender_is_running(&c->sender)) return;
    c->sending = outbox_next(&c->outbox, &a->alerts, now_ms(a));
    if (c->sending.kind == NOTICE_NONE) return;
    bool closes = c->sending.kind == NOTICE_CLOSE;
    char *text = closes ? NULL : alerts_text(&a->alerts, c->sending.code);
    sender_start(&c->sender, a->env, c->outbox.receiver,
                 &(struct notify_message){
                     .cluster_name = a->file->cluster_name,
                     .cluster_id = a->self->cluster_id,
                     .code = problem_row(c->sending.code)->code,
                     .text = closes ? "The problem has not been seen for five minutes." : text,
                     .urgency = problem_alerting_of(c->sending.code).urgency,
                     .closes = closes,
                     .wall_ms = env_wall_ms(a->env),
                 });
    free(text);
}

static void on_send_due(struct env_timer *t)
{
    struct alerter *a = CONTAINER_OF(t, struct alerter, send_timer);
    env_timer_start_coarse(a->env, t, SEND_EVERY_MS, on_send_due);
    for (size_t i = 0; i < a->channels_n && !a->is_muted; i++) send_next(a, &a->channels[i]);
}

static void on_heartbeat_sent(struct sender *s)
{
    struct alerter *a = CONTAINER_OF(s, struct alerter, heartbeat);
    if (!s->is_delivered && !a->has_heartbeat_failed)
        TRACE_WARN(a->env->trace, "heartbeat not delivered error=\"%s\"", s->outcome);
    a->has_heartbeat_failed = !s->is_delivered;
}

void alerter_finish_sweep(struct alerter *a, bool is_muted)
{
    ASSERT(a->leads);
    alerts_finish_sweep(&a->alerts, now_ms(a));
    a->is_muted = is_muted;
    if (is_muted || a->file == NULL || a->file->heartbeat.url == NULL ||
        sender_is_running(&a->heartbeat) || now_ms(a) < a->next_heartbeat_ms ||
        now_ms(a) < a->inherits_failure_until_ms || alerter_failure(a)[0] != '\0')
        return;
    a->next_heartbeat_ms = now_ms(a) + MINUTE_MS;
    sender_start(&a->heartbeat, a->env, &a->file->heartbeat, NULL);
}

const char *alerter_failure(struct alerter *a)
{
    a->failure.text[0] = '\0';
    for (const struct channel *c = a->channels; c < a->channels + a->channels_n; c++)
        if (c->outbox.is_failing && now_ms(a) - c->outbox.failing_since_ms >= ALERTER_FAILING_MS)
            err_set(&a->failure, "receiver %s has failed for 15 minutes or more: %.100s",
                    c->outbox.receiver->name, c->last_failure.text);
    if (a->file_error.text[0] != '\0')
        err_set(&a->failure, "notify.file is unusable, so %s: %.400s",
                a->file != NULL ? "its earlier contents apply" : "nothing is sent",
                a->file_error.text);
    return a->failure.text;
}

bool alerter_has_sent(const struct alerter *a, enum problem_code code)
{
    for (const struct channel *c = a->channels; c < a->channels + a->channels_n; c++)
        if (c->outbox.of[code].is_open) return true;
    return false;
}

uint64_t alerter_digest(const struct alerter *a)
{
    uint64_t digest = 0;
    if (a->file == NULL && a->path[0] != '\0') return ALERTER_DIGEST_UNKNOWN;
    if (a->file == NULL || (a->file->receivers_n == 0 && a->file->heartbeat.url == NULL))
        return ALERTER_DIGEST_NO_RECEIVERS;
    for (size_t i = 0; i < sizeof digest; i++) digest = digest << 8 | a->file->digest[i];
    return digest;
}

/* ---- the receivers ---- */

static void close_channels(struct alerter *a)
{
    env_timer_stop(a->env, &a->send_timer);
    sender_cancel(&a->heartbeat, a->env);
    for (; a->channels_n > 0; a->channels_n--)
        sender_cancel(&a->channels[a->channels_n - 1].sender, a->env);
}

static void open_channels(struct alerter *a)
{
    if (!a->leads || a->file == NULL) return;
    for (a->channels_n = 0; a->channels_n < a->file->receivers_n; a->channels_n++)
        a->channels[a->channels_n] =
            (struct channel){ .alerter = a,
                              .outbox.receiver = &a->file->receivers[a->channels_n],
                              .sender.cb = on_sent };
    history_set_each(history_entries(a->history), HISTORY_CLASS_SETTING, 0, load_delivery, a);
    env_timer_start_coarse(a->env, &a->send_timer, SEND_EVERY_MS, on_send_due);
}

static bool has_moved(const struct receiver *r, const struct notify_file *earlier)
{
    for (size_t i = 0; earlier != NULL && i < earlier->receivers_n; i++) {
        const struct receiver *was = &earlier->receivers[i];
        if (strcmp(was->name, r->name) == 0)
            return strcmp(was->url, r->url) != 0 ||
                   !slice_equal(slice_of_text(was->secret), slice_of_text(r->secret));
    }
    return false;
}

static void use_file(struct alerter *a, struct notify_file *take_file)
{
    struct notify_file *earlier = a->file;
    close_channels(a);
    a->file = take_file;
    a->next_heartbeat_ms = 0;
    open_channels(a);
    for (struct channel *c = a->channels; c < a->channels + a->channels_n; c++)
        if (has_moved(c->outbox.receiver, earlier)) outbox_remind(&c->outbox);
    notify_file_free(earlier);
    TRACE_INFO(a->env->trace, "notify.file loaded receivers=%zu heartbeat=%s", a->file->receivers_n,
               a->file->heartbeat.url != NULL ? "true" : "false");
}

static void on_read_due(struct env_timer *t)
{
    struct alerter *a = CONTAINER_OF(t, struct alerter, read_timer);
    notify_load_start(&a->load, a->env, a->path);
}

static void on_loaded(struct notify_load *load, struct notify_file *take_file, const char *error)
{
    struct alerter *a = CONTAINER_OF(load, struct alerter, load);
    env_timer_start_coarse(a->env, &a->read_timer, READ_EVERY_MS, on_read_due);
    if (take_file == NULL && strcmp(error, a->file_error.text) != 0)
        TRACE_ERROR(a->env->trace, "notify.file not loaded error=\"%s\"", error);
    err_set(&a->file_error, "%s", take_file == NULL ? error : "");
    if (take_file == NULL) return;
    if (a->file != NULL && memcmp(a->file->digest, take_file->digest, SHA256_BYTES) == 0)
        notify_file_free(take_file);
    else
        use_file(a, take_file);
}

/* ---- lifetime ---- */

struct alerter *alerter_new(struct env *env, const char *path, const struct identity *self,
                            struct history *history)
{
    struct alerter *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->env = env;
    a->path = path;
    a->self = self;
    a->history = history;
    a->load.cb = on_loaded;
    a->heartbeat.cb = on_heartbeat_sent;
    if (path[0] != '\0') notify_load_start(&a->load, env, path);
    return a;
}

void alerter_lead(struct alerter *a, bool was_failing)
{
    ASSERT(!a->leads);
    a->leads = true;
    a->inherits_failure_until_ms = was_failing ? now_ms(a) + MINUTE_MS : 0;
    open_channels(a);
}

bool alerter_leads(const struct alerter *a)
{
    return a->leads;
}

void alerter_follow(struct alerter *a)
{
    a->leads = false;
    close_channels(a);
    alerts_reset(&a->alerts);
}

void alerter_stop(struct alerter *a)
{
    close_channels(a);
    env_timer_stop(a->env, &a->read_timer);
    notify_load_cancel(&a->load);
    notify_file_free(a->file);
    a->file = NULL;
}

void alerter_free(struct alerter *a)
{
    if (a == NULL) return;
    ASSERT(!a->leads && a->tests == 0);
    alerter_stop(a);
    free(a);
}

struct alerts *alerter_alerts(struct alerter *a)
{
    return &a->alerts;
}

bool alerter_admit_test(struct alerter *a)
{
    if (a->tests == ALERTER_TESTS_MAX) return false;
    a->tests++;
    return true;
}

void alerter_end_test(struct alerter *a)
{
    ASSERT(a->tests > 0);
    a->tests--;
}
