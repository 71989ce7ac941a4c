#include "controller/notify/alerts.h"

#include "common/base/assert.h"
#include "common/base/utf8.h"

enum { MESSAGE_BYTES_MAX = 400, LINES_BYTES_MAX = 700, REMEDY_BYTES_MAX = 250 };

void alerts_add_plain(struct text *to, struct slice words, size_t bytes_max)
{
    words = utf8_shorten(words, bytes_max);
    while (words.n > 0) {
        size_t n = utf8_char_bytes(words);
        bool is_safe = utf8_begins_with_alphanumeric(words) ||
                       slice_contains(slice_of_text(" .,:;_-/()%'=+"), (char)words.at[0]);
        struct slice character = slice_take(&words, n > 0 ? n : 1);
        if (is_safe)
            text_append(to, character.at, character.n);
        else
            text_put(to, character.at[0] == '`' || character.at[0] == '"' ? "'" : "?");
    }
}

void alerts_keep(struct alerts *all, enum problem_code code)
{
    ASSERT(code < PROBLEM_CODES);
    all->of[code].may_exist = true;
}

void alerts_note_due(struct alerts *all, enum problem_code code, const struct problem *p,
                     int64_t due_ms)
{
    ASSERT(problem_alerting_of(code).urgency != PROBLEM_URGENCY_NONE);
    struct due_problems *due = &all->of[code].sweeping;
    struct slice message = utf8_shorten(p->message, MESSAGE_BYTES_MAX);
    if (due->count == 0 || due_ms > due->latest_due_ms) due->latest_due_ms = due_ms;
    due->count += 1 + (size_t)p->omitted;
    if (due->listed == ALERT_PROBLEMS_MAX || due->lines.n + message.n > LINES_BYTES_MAX) return;
    due->listed++;
    alerts_add_plain(&due->lines, message, MESSAGE_BYTES_MAX);
    text_put(&due->lines, "\n");
}

void alerts_finish_sweep(struct alerts *all, int64_t now_ms)
{
    for (struct alert *a = all->of; a < all->of + PROBLEM_CODES; a++) {
        bool is_due = a->sweeping.count > 0;
        if (is_due || a->may_exist || !all->has_swept) a->seen_ms = now_ms;
        if (is_due) {
            a->state = ALERT_OPEN;
            text_close(&a->due.lines);
            a->due = a->sweeping;
        } else if (now_ms - a->seen_ms >= ALERT_QUIET_MS) {
            a->state = ALERT_CLOSED;
        }
        a->sweeping = (struct due_problems){ 0 };
        a->may_exist = false;
    }
    all->has_swept = true;
    all->swept_ms = now_ms;
}

char *alerts_text(const struct alerts *all, enum problem_code code)
{
    const struct due_problems *due = &all->of[code].due;
    struct text t = { 0 };
    if (due->listed > 0) text_put(&t, due->lines.at);
    if (due->count > due->listed) text_add(&t, "and %zu more\n", due->count - due->listed);
    text_put(&t, "Remedy: ");
    alerts_add_plain(&t, slice_of_text(problem_row(code)->remedy), REMEDY_BYTES_MAX);
    ASSERT(t.n <= ALERT_TEXT_BYTES_MAX);
    return text_take(&t);
}

void alerts_reset(struct alerts *all)
{
    for (struct alert *a = all->of; a < all->of + PROBLEM_CODES; a++) {
        text_close(&a->due.lines);
        text_close(&a->sweeping.lines);
    }
    memset(all, 0, sizeof *all);
}
