#include "common/history/history.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "common/base/version.h"
#include "common/history/history_change.h"
#include "common/history/history_file.h"
#include "common/security/audit_observer.h"

enum { CURRENT_MS = 6000 }; /* three rounds of the collector */

struct history {
    struct env *env;
    const struct identity *self;
    struct history_set *set;
    struct history_file *file;
    uint64_t current_until_ms;
};

static void store(struct history *h)
{
    history_set_expire(h->set, env_wall_ms(h->env));
    history_file_flush(h->file);
}

/* Does not split a UTF-8 character. */
static struct slice shorten(struct slice text, char out[HISTORY_TEXT_BYTES_MAX + 1])
{
    if (text.n <= HISTORY_TEXT_BYTES_MAX) return text;
    size_t n = utf8_shorten(text, HISTORY_TEXT_BYTES_MAX - strlen("...")).n;
    memcpy(out, text.at, n);
    memcpy(out + n, "...", sizeof "...");
    return slice_of(out, n + strlen("..."));
}

void history_record(struct history *h, struct history_entry entry)
{
    char object[HISTORY_TEXT_BYTES_MAX + 1], message[HISTORY_TEXT_BYTES_MAX + 1];
    char detail[HISTORY_TEXT_BYTES_MAX + 1];
    struct history_event event;
    if (entry.event != NULL) {
        event = *entry.event;
        event.object = shorten(event.object, object);
        event.message = shorten(event.message, message);
        event.detail = shorten(event.detail, detail);
        entry.event = &event;
    }
    entry.sequence = history_set_end(h->set);
    history_set_add(h->set, &entry);
    store(h);
}

void history_record_node(struct history *h, const char *kind, const char *message)
{
    char node[32];
    snprintf(node, sizeof node, "%s %d",
             h->self->process.role == PROCESS_BROKER ? "broker" : "controller",
             h->self->process.node_id);
    struct history_event event = { .kind = slice_of_text(kind),
                                   .object = slice_of_text(node),
                                   .message = slice_of_text(message),
                                   .permission = HISTORY_PERMISSION_DESCRIBE };
    history_record(h, (struct history_entry){ .time_ms = env_wall_ms(h->env),
                                              .entry_class = HISTORY_CLASS_HEALTH,
                                              .event = &event });
}

static void on_change(void *arg, const struct audit_event *change)
{
    struct history *h = arg;
    struct history_entry entry = { .time_ms = env_wall_ms(h->env) };
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    if (change->kind == AUDIT_RELOAD)
        history_record_node(h, "reload",
                            change->outcome == AUDIT_SUCCESS
                                ? "reloaded its configuration and certificates"
                                : arena_printf(&arena, "did not reload everything: %s",
                                               change->detail));
    else
        for (uint32_t i = 0; history_change_describe(change, i, &arena, &entry); i++)
            history_record(h, entry);
    arena_close(&arena);
}

void history_merge(struct history *h, struct slice frames)
{
    history_set_add_frames(h->set, frames);
    store(h);
}

struct buf *history_exchange(struct history *h, const struct exchange_history_request *q,
                             struct exchange_history_response *out)
{
    *out = (struct exchange_history_response){ .incarnation = h->self->draw };
    if (q->incarnation == out->incarnation) out->cursor = q->cursor;
    struct buf *frames = history_set_frames(h->set, &out->cursor, HISTORY_PAGE_BYTES);
    out->entries = buf_slice(frames);
    bool has_sent_all = out->cursor == history_set_end(h->set);
    history_merge(h, q->entries);
    if (q->incarnation == out->incarnation && q->entries.n < HISTORY_PAGE_BYTES)
        h->current_until_ms = env_now_ms(h->env) + CURRENT_MS;
    if (has_sent_all) out->cursor = history_set_end(h->set); /* the leader has what it sent */
    return frames;
}

bool history_is_current(const struct history *h)
{
    return env_now_ms(h->env) < h->current_until_ms;
}

const struct history_set *history_entries(const struct history *h)
{
    return h->set;
}

struct history *history_open(struct env *env, const struct identity *self, struct audit *audit,
                             const int32_t *feature_level)
{
    struct history *h = malloc(sizeof *h);
    ASSERT(h != NULL);
    *h = (struct history){ .env = env, .self = self, .set = history_set_new() };
    h->file = history_file_open(env, self->folder, h->set, feature_level);
    audit_observe(audit, on_change, h);
    if (history_file_was_left_open(h->file))
        history_record_node(h, "crash",
                            "started version " FLOTILLA_VERSION
                            " after a crash, kill or power loss");
    else if (self->is_new)
        history_record_node(h, "start",
                            "started version " FLOTILLA_VERSION " with a new data directory");
    else
        history_record_node(h, "start", "started version " FLOTILLA_VERSION);
    return h;
}

void history_stop(struct history *h, void (*on_closed)(void *arg), void *arg)
{
    history_record_node(h, "stop", "stopped cleanly");
    history_file_close(h->file, on_closed, arg);
}

void history_free(struct history *h)
{
    if (h == NULL) return;
    history_file_free(h->file);
    history_set_free(h->set);
    free(h);
}
