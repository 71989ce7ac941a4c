#include "controller/api/status_subjects.h"

#include "common/health/problems.h"
#include "controller/state/missing_subjects.h"

static bool has_had_records(struct controller *c, const struct missing_subject *m)
{
    const struct wanted_partition *all = reconciler_topic_partitions(c->reconciler, m->topic_id);
    for (int32_t i = 0; all != NULL && i < m->partitions; i++) {
        for (const struct wanted_replica *r = all[i].replicas; r < all[i].replicas + all[i].n;
             r++) {
            struct replica_report report;
            if (sessions_report(c->sessions, r->broker, all[i].raft_group, r->replica_id,
                                &report) &&
                report.offset_end > 0)
                return true;
        }
    }
    return false;
}

bool status_add_missing_subjects(struct controller *c, struct arena *arena,
                                 struct cluster_status_missing_subject_array *out)
{
    struct missing_subject *m;
    if (!missing_subjects_find(metadata_group_store(c->metadata), arena, &m)) return false;
    out->at = arena_array(arena, PROBLEMS_LISTED_PER_CODE, sizeof *out->at);
    if (out->at == NULL) return false;
    for (; m != NULL && out->n < PROBLEMS_LISTED_PER_CODE; m = m->next) {
        /* The first producer of a new topic usually registers the schema. */
        if (!m->has_deleted_versions && !has_had_records(c, m)) continue;
        out->at[out->n++] =
            (struct cluster_status_missing_subject){ .topic = slice_of_text(m->topic),
                                                     .subject = slice_of_text(m->subject),
                                                     .setting = slice_of_text(m->setting) };
    }
    return true;
}
