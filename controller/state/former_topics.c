#include "controller/state/former_topics.h"

#include "common/base/assert.h"
#include "controller/state/query.h"
#include "proto/mirror_selection.h"

/* A copy of the `n` elements, with space for one more. */
static void *grown(struct arena *a, const void *elements, size_t n, size_t element_bytes)
{
    void *copy = arena_array(a, n + 1, element_bytes);
    ASSERT(copy != NULL);
    return n > 0 ? memcpy(copy, elements, n * element_bytes) : copy;
}

void former_topics_add_deleted(struct stored_mirror *m, struct arena *a, struct slice name,
                               struct uuid source_topic_id)
{
    struct mirror_deleted_topic_array *list = &m->deleted_ids;
    list->at = grown(a, list->at, list->n, sizeof *list->at);
    list->at[list->n++] = (struct mirror_deleted_topic){ name, source_topic_id };
}

static void describe(struct store *s, struct arena *a, struct uuid topic_id,
                     struct mirror_recopied_topic *t)
{
    struct topic_row topic;
    struct config_rows configs;
    ASSERT(query_topic_by_id(s, a, topic_id, &topic) == STATUS_OK);
    ASSERT(query_topic_configs(s, a, topic_id, &configs) == STATUS_OK);
    t->name = slice_of_text(topic.name);
    t->replication_wish = topic.replication_wish;
    ASSERT(mirror_kept_setting_array_init(&t->settings, a, (uint32_t)configs.n));
    for (size_t i = 0; i < configs.n; i++)
        t->settings.at[i] = (struct mirror_kept_setting){ slice_of_text(configs.at[i].name),
                                                          slice_of_text(configs.at[i].value) };
}

void former_topics_add_recopied(struct stored_mirror *m, struct store *s, struct arena *a,
                                struct uuid topic_id)
{
    struct mirror_recopied_topic_array *list = &m->recopied_topics;
    list->at = grown(a, list->at, list->n, sizeof *list->at);
    describe(s, a, topic_id, &list->at[list->n++]);
}

static bool stays(const struct stored_mirror *m, struct slice name, struct slice forgotten)
{
    return !slice_equal(name, forgotten) && mirror_selects_topic(&m->selection, name);
}

bool former_topics_forget(struct stored_mirror *m, struct slice name)
{
    const struct stored_mirror before = *m;
    m->deleted_topics.n = m->deleted_ids.n = m->recopied_topics.n = 0;
    for (uint32_t i = 0; i < before.deleted_topics.n; i++)
        if (stays(m, m->deleted_topics.at[i], name))
            m->deleted_topics.at[m->deleted_topics.n++] = m->deleted_topics.at[i];
    for (uint32_t i = 0; i < before.deleted_ids.n; i++)
        if (stays(m, m->deleted_ids.at[i].name, name))
            m->deleted_ids.at[m->deleted_ids.n++] = m->deleted_ids.at[i];
    for (uint32_t i = 0; i < before.recopied_topics.n; i++)
        if (stays(m, m->recopied_topics.at[i].name, name))
            m->recopied_topics.at[m->recopied_topics.n++] = m->recopied_topics.at[i];
    return m->deleted_topics.n < before.deleted_topics.n ||
           m->recopied_topics.n < before.recopied_topics.n;
}

struct uuid former_topics_deleted_id(const struct stored_mirror *m, struct slice name)
{
    for (uint32_t i = 0; i < m->deleted_ids.n; i++)
        if (slice_equal(m->deleted_ids.at[i].name, name))
            return m->deleted_ids.at[i].source_topic_id;
    return (struct uuid){ 0 };
}

const struct mirror_recopied_topic *former_topics_predecessor(const struct stored_mirror *m,
                                                              struct store *s, struct arena *a,
                                                              struct slice name)
{
    for (uint32_t i = 0; i < m->recopied_topics.n; i++)
        if (slice_equal(m->recopied_topics.at[i].name, name)) return &m->recopied_topics.at[i];
    struct uuid kept_id = query_kept_copy(s, a, name);
    if (uuid_is_zero(kept_id)) return NULL;
    struct mirror_recopied_topic *kept = arena_alloc(a, sizeof *kept);
    describe(s, a, kept_id, kept);
    return kept;
}
