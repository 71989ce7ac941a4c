/* Reads the mirrors and their topics. Below feature level 3 there are none.
 *
 * As in query.h, results are in the caller's arena, and NO_MEMORY means that it is full. */
#ifndef FLOTILLA_CONTROLLER_STATE_QUERY_MIRRORS_H
#define FLOTILLA_CONTROLLER_STATE_QUERY_MIRRORS_H

#include "common/base/feature_level.h"
#include "controller/plan/mirror_steps.h"
#include "controller/state/query.h"
#include "controller/state/store.h"

struct mirror_row {
    struct stored_mirror stored; /* its `source` is empty; see query_mirror_source */
    uint64_t version;            /* of the last change of the mirror or one of its topics */
};

struct mirror_rows {
    struct mirror_row at[MIRRORS_MAX];
    size_t n;
};

/* Ordered by name. */
enum status query_mirrors(struct store *s, struct arena *a, struct mirror_rows *out);
enum status query_mirror(struct store *s, struct arena *a, struct slice name,
                         struct mirror_row *out);
/* The `version` of a mirror; 0 if there is none of that name. */
uint64_t query_mirror_version(struct store *s, struct slice name);
/* The result contains secrets. */
enum status query_mirror_source(struct store *s, struct arena *a, struct slice name,
                                struct mirror_source *out);

/* All mirrors as brokers get them, with their secrets, and the version of their last change. */
enum status query_mirrors_with_sources(struct store *s, struct arena *a,
                                       struct stored_mirror_array *out);
uint64_t query_mirrors_version(struct store *s);
bool query_mirrors_have_secrets(struct store *s);

struct mirror_topic_row {
    struct uuid topic_id;
    const char *name;
    int32_t partitions;
    struct stored_mirror_topic stored;
};

struct mirror_topic_rows {
    struct mirror_topic_row *at;
    size_t n;
};

/* From feature level 4, a promoted topic keeps its row under this name when its mirror is deleted. The
 * row says where the topic came from, so that the other cluster can follow it without a new copy. */
#define MIRROR_DELETED slice_of_text("")

/* Ordered by name. A topic that is being deleted belongs to no mirror. */
enum status query_mirror_topics(struct store *s, struct arena *a, struct slice mirror,
                                struct mirror_topic_rows *out);
/* *out is NULL for an ordinary topic. */
enum status query_mirror_topic(struct store *s, struct arena *a, struct uuid topic_id,
                               struct stored_mirror_topic **out);
/* The same, but also for a promoted topic whose mirror is deleted. */
enum status query_mirror_origin(struct store *s, struct arena *a, struct uuid topic_id,
                                struct stored_mirror_topic **out);

/* The topic's name, or the pattern of the step that matches its target. A staging topic switches with its
 * target, because a copy would follow the source's deliveries, which no longer reach the target here. */
struct slice query_mirror_steered_name(struct store *s, const struct mirror_topic_row *t,
                                       const struct metadata_command_steer_mirror *x);

/* Whether the copy may be deleted without a promotion, because the source has deleted its topic. */
bool mirror_topic_is_orphan(struct store *s, const struct stored_mirror_topic *t);

/* A renamed copy of a deleted topic (common/base/kept_name.h). */
struct kept_copy_row {
    struct uuid topic_id;
    const char *name;
    int64_t newer_copies; /* of the same original name */
};

struct kept_copy_rows {
    struct kept_copy_row *at;
    size_t n;
};

/* The arena must have no limit. */
struct kept_copy_rows query_kept_copies(struct store *s, struct arena *a);
/* The id of the newest copy that had this name; zero if there is none. */
struct uuid query_kept_copy(struct store *s, struct arena *a, struct slice original);

/* A standby's own ACLs and quotas may be from when it was in use, or from an earlier mirror. It marks
 * those that the source has too, and then follows their changes. */
static inline bool mirror_adopts_rules(const struct stored_mirror *m, int32_t feature_level)
{
    return m->is_standby && (m->is_reverse || feature_level >= FEATURE_LEVEL_6);
}
/* False unless it is a staging topic whose target exists. */
bool query_staging_target(struct store *s, struct arena *a, struct uuid topic_id,
                          struct topic_row *out);
/* The staging topic with the lowest id above *id that delivers to the target. */
bool query_next_staging_topic(struct store *s, struct uuid target_id, struct uuid *id,
                              int64_t *partitions);
/* The ids of all of them. */
enum status query_staging_topics(struct store *s, struct arena *a, struct uuid target_id,
                                 struct uuid_array *out);

#endif
