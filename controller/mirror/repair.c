/* `mirror resume` with --keep, --recopy or --from. A repair applies only to what is reported as
 * blocked, so a repeated or mistyped command cannot discard records of a healthy topic. */
#include "controller/mirror/mirror_watch.h"

#include "controller/mirror/promotion_plan.h"
#include "proto/mirror_selection.h"

static const char *blocked_as(enum alter_mirror_repair repair)
{
    if (repair == ALTER_MIRROR_REPAIR_KEEP)
        return "as diverged or tombstones_missed, or to have lost records";
    return repair == ALTER_MIRROR_REPAIR_SKIP ? "as unreadable"
                                              : "in a way that a new copy resolves";
}

static enum status plan_topics(const struct mirror_watch *w, const struct alter_mirror_request *q,
                               struct arena *a,
                               struct metadata_command_changed_topic_array *changes,
                               struct string_array *names, struct err *err)
{
    for (size_t i = 0; i < w->topics.n; i++) {
        const struct mirror_topic_row *row = &w->topics.at[i];
        struct slice name = slice_of_text(row->name);
        struct observed_topic t;
        if (q->topics.n > 0 && !mirror_patterns_match(&q->topics, name)) continue;
        if (!mirror_watch_observe(w, row, a, &t)) return STATUS_NO_MEMORY;
        enum status status = promotion_plan_repair(&t, q, a, &changes->at[changes->n], err);
        if (status == STATUS_NOT_FOUND) continue;
        if (status != STATUS_OK) return status;
        changes->n++;
        names->at[names->n] = arena_slice(a, name);
        if (slice_is_null(names->at[names->n++])) return STATUS_NO_MEMORY;
    }
    if (changes->n == 0)
        err_set(err, "No selected topic or partition is reported to be blocked %s.",
                blocked_as(q->repair));
    else if (changes->n > 1 && q->repair == ALTER_MIRROR_REPAIR_SKIP)
        err_set(err, "%u topics are unreadable, and an offset applies to only one. Name it.",
                changes->n);
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

enum status mirroring_plan_repair(struct mirroring *m, const struct alter_mirror_request *q,
                                  struct arena *a, struct metadata_command *command,
                                  struct string_array *names, struct err *err)
{
    mirroring_load(m);
    const struct mirror_watch *w = mirroring_find(m, q->name);
    if (w == NULL) {
        err_set(err, "The mirror does not exist.");
        return STATUS_NOT_FOUND;
    }
    struct metadata_command_change_mirror_topics *x = &command->change_mirror_topics;
    command->kind = METADATA_COMMAND_CHANGE_MIRROR_TOPICS;
    metadata_command_change_mirror_topics_init(x);
    x->name = q->name;
    x->checked_version = w->row.version;
    *names = (struct string_array){ .at = arena_array(a, w->topics.n, sizeof *names->at) };
    err_set(err, "The mirror has too many partitions for one request. Name fewer topics.");
    if (names->at == NULL ||
        !metadata_command_changed_topic_array_init(&x->topics, a, (uint32_t)w->topics.n))
        return STATUS_NO_MEMORY;
    x->topics.n = 0;
    return plan_topics(w, q, a, &x->topics, names, err);
}
