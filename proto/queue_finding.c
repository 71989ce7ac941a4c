#include "proto/queue_finding.h"

bool queue_findings_add(struct queue_finding_array *list, struct arena *a,
                        const struct queue_finding *f)
{
    if (f->kind < 0 || f->kind >= QUEUE_FINDING_KINDS) return true;
    uint32_t of_kind = 0;
    for (uint32_t i = 0; i < list->n; i++) {
        struct queue_finding *known = &list->at[i];
        if (known->kind != f->kind) continue;
        of_kind++;
        if (!slice_equal(known->topic, f->topic) || !slice_equal(known->group_id, f->group_id))
            continue;
        if (__builtin_add_overflow(known->records, f->records, &known->records))
            known->records = INT64_MAX;
        return true;
    }
    if (of_kind == QUEUE_FINDINGS_PER_KIND) return true;
    if (list->n == 0) list->at = arena_array(a, QUEUE_FINDINGS_MAX, sizeof *list->at);
    struct queue_finding copy = *f;
    copy.topic = arena_slice(a, f->topic);
    copy.group_id = arena_slice(a, f->group_id);
    if (list->at == NULL || slice_is_null(copy.topic) || slice_is_null(copy.group_id)) return false;
    list->at[list->n++] = copy;
    return true;
}

bool queue_findings_add_all(struct queue_finding_array *list, struct arena *a,
                            const struct queue_finding_array *more)
{
    for (uint32_t i = 0; i < more->n; i++)
        if (!queue_findings_add(list, a, &more->at[i])) return false;
    return true;
}
