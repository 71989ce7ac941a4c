#include "controller/state/validated_topics.h"

#include "common/base/feature_level.h"
#include "common/config/topic.h"

static bool is_on(const struct config_entry_array *configs, const char *setting)
{
    for (uint32_t i = 0; i < configs->n; i++)
        if (slice_equal_text(configs->at[i].name, setting))
            return slice_equal_text(configs->at[i].value, "true");
    return false;
}

static bool list_schemas(struct store *s, struct arena *a, struct slice topic, const char *suffix,
                         struct subject_schemas **out)
{
    struct subject_schemas *to = *out = arena_alloc(a, sizeof *to);
    struct sql q =
        sql_begin(s, "SELECT count(*) OVER (), id, guid FROM schema_versions"
                     " JOIN schemas USING (id) WHERE subject = ? || ? AND NOT is_deleted");
    sql_bind_text(&q, topic);
    sql_bind_text(&q, slice_of_text(suffix));
    bool fits = to != NULL;
    while (fits && sql_row(&q)) {
        size_t n = sql_u64(&q);
        if (to->ids.n == 0) {
            to->ids.at = arena_array(a, n, sizeof *to->ids.at);
            to->guids.at = arena_array(a, n, sizeof *to->guids.at);
        }
        fits = to->ids.at != NULL && to->guids.at != NULL;
        if (!fits) break;
        to->ids.at[to->ids.n++] = (int32_t)sql_int(&q);
        to->guids.at[to->guids.n++] = sql_uuid(&q);
    }
    sql_end(&q);
    return fits;
}

enum status validated_topic_add_schemas(struct store *s, struct arena *a,
                                        struct cluster_image_topic *topic)
{
    bool fits = true;
    if (store_feature_level(s) < FEATURE_LEVEL_4) return STATUS_OK;
    if (is_on(&topic->configs, TOPIC_KEY_VALIDATION))
        fits &= list_schemas(s, a, topic->name, "-key", &topic->key_schemas);
    if (is_on(&topic->configs, TOPIC_VALUE_VALIDATION))
        fits &= list_schemas(s, a, topic->name, "-value", &topic->value_schemas);
    return fits ? STATUS_OK : STATUS_NO_MEMORY;
}

static void touch_if_on(struct applying *a, struct slice subject, const char *suffix,
                        const char *setting)
{
    size_t n = strlen(suffix);
    if (subject.n <= n || memcmp(subject.at + subject.n - n, suffix, n) != 0) return;
    struct sql q =
        sql_begin(a->s, "SELECT topic_id FROM topics t JOIN topic_configs c USING (topic_id)"
                        " WHERE t.name = ? AND c.name = ? AND c.value = 'true' AND t.version != ?");
    sql_bind_text(&q, slice_of(subject.at, subject.n - n));
    sql_bind_text(&q, slice_of_text(setting));
    sql_bind_u64(&q, a->index);
    struct uuid topic_id = sql_row(&q) ? sql_uuid(&q) : (struct uuid){ { 0 } };
    sql_end(&q);
    if (!uuid_is_zero(topic_id)) touch_topic(a, topic_id);
}

void validated_topic_touch(struct applying *a, struct slice subject)
{
    touch_if_on(a, subject, "-key", TOPIC_KEY_VALIDATION);
    touch_if_on(a, subject, "-value", TOPIC_VALUE_VALIDATION);
}
