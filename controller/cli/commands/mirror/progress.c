#include "controller/cli/commands/mirror/progress.h"

#include <stdio.h>

#include "common/base/time_text.h"
#include "controller/cli/commands/mirror/mirror_view.h"
#include "proto/mirror_selection.h"

/* The copy of a busy source never has a lag of zero. It has caught up if it stays this close for this
 * long, which a partition that has only just started cannot do. */
enum { CLOSE_MS = 2000, STAYS_CLOSE_MS = 4000, SAMPLE_MS = 1000, ESTIMATE_AFTER_MS = 2000 };

struct backlog {
    double bytes_copied, bytes_left, offsets_left;
    uint32_t topics, unknown_partitions, unsized_partitions;
    bool is_close;
};

static bool is_awaited(const struct progress *p, const struct describe_mirrors_topic *t)
{
    return p->topics.n == 0 || mirror_patterns_match(&p->topics, t->name);
}

static enum progress_verdict obstacle_of(const struct progress *p,
                                         const struct describe_mirrors_mirror *m, struct err *line)
{
    const struct describe_mirrors_topic *retried = NULL;
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        if (!is_awaited(p, t) || t->phase >= MIRROR_PHASE_ENDING || mirror_topic_is_gone(t))
            continue;
        if (t->state == DESCRIBE_MIRRORS_STATE_BLOCKED ||
            t->state == DESCRIBE_MIRRORS_STATE_PAUSED) {
            mirror_view_topic_line(t, line);
            return PROGRESS_STUCK;
        }
        if (t->reason != MIRROR_REASON_NONE) retried = t;
    }
    if (m->phase >= MIRROR_PHASE_ENDING) return PROGRESS_WAITING;
    if (m->is_paused && p->topics.n == 0) {
        err_set(line, "the mirror is paused");
        return PROGRESS_STUCK;
    }
    if (m->reason != MIRROR_REASON_NONE)
        mirror_view_has_problem(m, line);
    else if (retried != NULL)
        mirror_view_topic_line(retried, line);
    else
        return PROGRESS_WAITING;
    return PROGRESS_TROUBLE;
}

/* Negative if it is unknown. */
static double bytes_per_offset(const struct progress *p, struct slice topic,
                               const struct mirror_partition_report *r)
{
    const json_t *sizes = json_object_getn(p->bytes_per_offset, (const char *)topic.at, topic.n);
    const json_t *size = json_array_get(sizes, (size_t)r->partition);
    if (json_is_real(size)) return json_real_value(size);
    if (r->log_end_offset <= r->log_start_offset) return -1;
    return (double)r->size_bytes / (double)(r->log_end_offset - r->log_start_offset);
}

static void add_topic(const struct progress *p, const struct describe_mirrors_topic *t,
                      struct backlog *b)
{
    b->topics++;
    b->bytes_copied += (double)t->size_bytes;
    if (t->state == DESCRIBE_MIRRORS_STATE_PROMOTED || mirror_topic_is_deleted(t)) return;
    if (t->partitions.n == 0)
        b->unknown_partitions += t->partition_count > 0 ? (uint32_t)t->partition_count : 1;
    for (uint32_t i = 0; i < t->partitions.n; i++) {
        const struct describe_mirrors_partition *part = &t->partitions.at[i];
        const struct mirror_partition_report *r = part->report;
        if (r == NULL || part->lag_offsets < 0) {
            b->unknown_partitions++;
            continue;
        }
        /* Records behind an open transaction cannot be copied yet. */
        if (part->lag_offsets == 0 ||
            (r->source_stable_offset >= 0 && r->copied_offset >= r->source_stable_offset))
            continue;
        double size = bytes_per_offset(p, t->name, r);
        b->offsets_left += (double)part->lag_offsets;
        b->bytes_left += size > 0 ? size * (double)part->lag_offsets : 0;
        b->unsized_partitions += size < 0;
        b->is_close = b->is_close && r->lag_ms >= 0 && r->lag_ms <= CLOSE_MS;
    }
}

static void add_sample(struct progress *p, uint64_t now_ms, double left, bool is_bytes)
{
    if (is_bytes != p->are_samples_bytes) p->samples_n = 0;
    p->are_samples_bytes = is_bytes;
    if (p->samples_n > 0 && now_ms - p->samples[p->samples_n - 1].time_ms < SAMPLE_MS) return;
    if (p->samples_n == PROGRESS_SAMPLES)
        memmove(p->samples, p->samples + 1, --p->samples_n * sizeof *p->samples);
    p->samples[p->samples_n++] = (struct progress_sample){ now_ms, left };
}

/* It goes by how fast the backlog shrinks, so it allows for what the source still receives. */
static void estimate(const struct progress *p, char out[64])
{
    const struct progress_sample *first = p->samples, *last = &p->samples[p->samples_n - 1];
    double elapsed_ms = (double)(last->time_ms - first->time_ms), gained = first->left - last->left;
    if (elapsed_ms < ESTIMATE_AFTER_MS)
        out[0] = '\0';
    else if (gained <= 0 || last->left * elapsed_ms / gained > 1e12)
        snprintf(out, 64, ", not catching up at present");
    else
        snprintf(
            out, 64, ", about %s to go",
            duration_text((int64_t)(last->left * elapsed_ms / gained) + 999, DURATION_FINE).text);
}

static const char *bytes_text(double bytes, char out[16])
{
    return show_bytes(bytes < 1e18 ? (uint64_t)bytes : (uint64_t)1e18, out);
}

static void describe_backlog(struct progress *p, const struct backlog *b, uint64_t now_ms,
                             struct err *line)
{
    char copied[16], left[16], time_left[64];
    bool is_sized = b->unsized_partitions == 0;
    add_sample(p, now_ms, is_sized ? b->bytes_left : b->offsets_left, is_sized);
    estimate(p, time_left);
    if (is_sized)
        err_set(line, "%s copied, %s left%s", bytes_text(b->bytes_copied, copied),
                bytes_text(b->bytes_left, left), time_left);
    else
        err_set(line, "%s copied, %.0f offsets left%s", bytes_text(b->bytes_copied, copied),
                b->offsets_left, time_left);
}

enum progress_verdict progress_of_copy(struct progress *p, const struct describe_mirrors_mirror *m,
                                       uint64_t now_ms, struct err *line)
{
    struct backlog b = { .is_close = true };
    char copied[16];
    enum progress_verdict verdict = obstacle_of(p, m, line);
    for (uint32_t i = 0; i < m->topics.n; i++)
        if (is_awaited(p, &m->topics.at[i])) add_topic(p, &m->topics.at[i], &b);
    bool is_listed = m->topics_compared_ms_ago >= 0 || m->phase == MIRROR_PHASE_ENDED;
    bool is_known = verdict == PROGRESS_WAITING && is_listed && b.unknown_partitions == 0;
    if (!is_known || !b.is_close)
        p->close_since_ms = 0;
    else if (p->close_since_ms == 0)
        p->close_since_ms = now_ms;
    if (verdict != PROGRESS_WAITING) return verdict;
    if (!is_listed) {
        err_set(line, "listing the source's topics");
    } else if (!is_known) {
        err_set(line, "%s copied; %u partition%s not reported yet",
                bytes_text(b.bytes_copied, copied), b.unknown_partitions,
                b.unknown_partitions == 1 ? " has" : "s have");
    } else if (b.offsets_left == 0 ||
               (b.is_close && now_ms - p->close_since_ms >= STAYS_CLOSE_MS)) {
        err_set(line, "caught up: %u topic%s, %s", b.topics, b.topics == 1 ? "" : "s",
                bytes_text(b.bytes_copied, copied));
        return PROGRESS_DONE;
    } else {
        describe_backlog(p, &b, now_ms, line);
    }
    return PROGRESS_WAITING;
}

/* The line is about the topic that explains the wait best. */
static int urgency_of(const struct describe_mirrors_topic *t)
{
    return t->obstacle != DESCRIBE_MIRRORS_OBSTACLE_NONE ? 2 : t->detail.n > 0;
}

enum progress_verdict progress_of_promotion(const struct progress *p,
                                            const struct describe_mirrors_mirror *m,
                                            struct err *line)
{
    const struct describe_mirrors_topic *waiting = NULL;
    uint32_t total = 0, promoted = 0;
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        /* A failover passes over a topic that was never created here. */
        if (!is_awaited(p, t) || (uuid_is_zero(t->topic_id) && m->phase >= MIRROR_PHASE_ENDING))
            continue;
        total++;
        if (t->state == DESCRIBE_MIRRORS_STATE_PROMOTED) {
            promoted++;
        } else if (t->phase < MIRROR_PHASE_PROMOTING && !uuid_is_zero(t->topic_id)) {
            err_set(line, "the promotion of topic %.*s was cancelled", (int)t->name.n,
                    (const char *)t->name.at);
            return PROGRESS_STUCK;
        } else if (waiting == NULL || urgency_of(t) > urgency_of(waiting)) {
            waiting = t;
        }
    }
    if (waiting == NULL && (p->topics.n > 0 || m->phase == MIRROR_PHASE_ENDED)) {
        err_set(line, "%u topic%s promoted", total, total == 1 ? " is" : "s are");
        return PROGRESS_DONE;
    }
    enum progress_verdict verdict = obstacle_of(p, m, line);
    if (verdict != PROGRESS_WAITING) return verdict;
    if (waiting != NULL)
        mirror_view_topic_line(waiting, line);
    else
        err_set(line, "finishing");
    err_wrap(line, "%u of %u topics promoted", promoted, total);
    if (waiting == NULL || waiting->obstacle == DESCRIBE_MIRRORS_OBSTACLE_NONE)
        return PROGRESS_WAITING;
    struct err cause = *line;
    err_set(line, "%s; %s", cause.text, mirror_view_remedy(waiting));
    return PROGRESS_OBSTRUCTED;
}
