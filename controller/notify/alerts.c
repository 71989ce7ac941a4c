#include "controller/notify/alerts.h"

#include "common/base/assert.h"
#include "common/base/utf8.h"

enum { MESSAGE_BYTES_MAX = 400, LINES_BYTES_MAX = 700 };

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
    /* A warning must not be called ended because it has come true. */
    if (code == PROBLEM_BROKER_DISK_FULL) alerts_keep(all, PROBLEM_BROKER_DISK_FILLING);
    if (code == PROBLEM_CERTIFICATE_EXPIRED) alerts_keep(all, PROBLEM_CERTIFICATE_EXPIRING);
}

static bool has_room(const struct due_problems *due, size_t line_bytes)
{
    return due->listed < ALERT_PROBLEMS_MAX && due->lines.n + line_bytes <= LINES_BYTES_MAX;
}

static void add_problem(struct due_problems *to, const struct problem *p)
{
    struct slice message = utf8_shorten(p->message, MESSAGE_BYTES_MAX);
    to->count += 1 + (size_t)p->omitted;
    if (!has_room(to, message.n)) return;
    to->listed++;
    alerts_add_plain(&to->lines, message, MESSAGE_BYTES_MAX);
    text_put(&to->lines, "\n");
}

/* False if the command would need quotes, or has a character that must be replaced. */
static bool add_remedy(struct text *to, const struct remedy *r)
{
    bool is_exact = true;
    alerts_add_plain(to, r->description, SIZE_MAX);
    for (uint32_t i = 0; i < r->command.n; i++) {
        text_put(to, i == 0 ? ": " : " ");
        size_t start = to->n;
        alerts_add_plain(to, r->command.at[i], SIZE_MAX);
        is_exact &= to->n > start && strpbrk(to->at + start, " ?;()'") == NULL;
    }
    return is_exact;
}

/* The table's remedy cannot fit every cause of a code. This takes the problem's alternatives, the best
 * first, until one is lossy or cannot be shown completely. */
static void take_remedies(struct due_problems *to, const struct problem *p)
{
    struct text t = { 0 };
    for (uint32_t i = 0; i < p->remedies.n && !p->remedies.at[i].is_lossy; i++) {
        if (i > 0) text_put(&t, "\nOr: ");
        if (!add_remedy(&t, &p->remedies.at[i]) || t.n > ALERT_REMEDY_BYTES_MAX) break;
        slice_to_text(slice_of(t.at, t.n), to->remedy, sizeof to->remedy);
    }
    text_close(&t);
}

void alerts_note_due(struct alerts *all, enum problem_code code, const struct problem *p,
                     int64_t known_ms)
{
    ASSERT(problem_alerting_of(code).urgency != PROBLEM_URGENCY_NONE);
    struct due_problems *due = &all->of[code].sweeping;
    if (due->count == 0 || known_ms > due->latest_known_ms) due->latest_known_ms = known_ms;
    if (due->count == 0) take_remedies(due, p);
    add_problem(due, p);
}

void alerts_note_waiting(struct alerts *all, enum problem_code code, const struct problem *p)
{
    add_problem(&all->of[code].waiting, p);
}

static void append_waiting(struct due_problems *due, const struct due_problems *waiting)
{
    const char *line = waiting->lines.at;
    due->count += waiting->count;
    for (size_t i = 0, n; i < waiting->listed; i++, line += n + 1) {
        n = strcspn(line, "\n");
        if (!has_room(due, n)) return;
        due->listed++;
        text_append(&due->lines, line, n + 1);
    }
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
            append_waiting(&a->due, &a->waiting);
        } else if (now_ms - a->seen_ms >= ALERT_QUIET_MS) {
            a->state = ALERT_CLOSED;
        }
        text_close(&a->waiting.lines);
        a->sweeping = a->waiting = (struct due_problems){ 0 };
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
    text_put(&t, due->remedy[0] != '\0' && due->count > 1 ? "Remedy for the first: " : "Remedy: ");
    if (due->remedy[0] != '\0')
        text_put(&t, due->remedy);
    else
        alerts_add_plain(&t, slice_of_text(problem_row(code)->remedy), ALERT_REMEDY_BYTES_MAX);
    ASSERT(t.n <= ALERT_TEXT_BYTES_MAX);
    return text_take(&t);
}

void alerts_reset(struct alerts *all)
{
    for (struct alert *a = all->of; a < all->of + PROBLEM_CODES; a++) {
        text_close(&a->due.lines);
        text_close(&a->sweeping.lines);
        text_close(&a->waiting.lines);
    }
    memset(all, 0, sizeof *all);
}
