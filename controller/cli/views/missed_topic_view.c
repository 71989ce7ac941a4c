#include "controller/cli/views/missed_topic_view.h"

#include <stdio.h>

#include "common/base/feature_level.h"
#include "controller/cli/views/status_view.h"

enum { COMMAND_SIZE = 360, RENAMED_LENGTH_MAX = 200 };

/* A namesake without a leader may be a deleted topic that has returned. Its deletion frees the name. */
static bool is_name_in_use(const struct cluster_status_response *s,
                           const struct cluster_status_missed_topic *t)
{
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (slice_equal(p->topic, t->topic) && !uuid_equal(p->topic_id, t->topic_id) &&
            p->leader_broker_id >= 0 && !p->is_deleting)
            return true;
    }
    return false;
}

static const char *command_for(const struct cluster_status_response *s,
                               const struct cluster_status_missed_topic *t, char out[COMMAND_SIZE])
{
    char id[UUID_TEXT_SIZE];
    struct slice name = t->topic.n > 0 ? t->topic : slice_of_text("NAME");
    bool renames = is_name_in_use(s, t);
    if (renames && name.n > RENAMED_LENGTH_MAX) name.n = RENAMED_LENGTH_MAX;
    uuid_to_text(t->topic_id, id);
    snprintf(out, COMMAND_SIZE, "flotilla topic adopt %.*s%s --id %s%s", (int)name.n,
             (const char *)name.at, renames ? "-recovered" : "", id, renames ? " --force" : "");
    return out;
}

void missed_topic_view_add(const struct cluster_status_response *s, struct config_text *text)
{
    char command[COMMAND_SIZE];
    if (s->missed_topics.n == 0) return;
    config_text_add(text,
                    "\nBrokers have partitions that a recovery of the controllers missed. Run:\n");
    for (uint32_t i = 0; i < s->missed_topics.n; i++)
        config_text_add(text, "  %s\n", command_for(s, &s->missed_topics.at[i], command));
}

json_t *missed_topic_view_tree(const struct cluster_status_response *s)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < s->missed_topics.n; i++) {
        const struct cluster_status_missed_topic *t = &s->missed_topics.at[i];
        json_t *name = t->topic.n > 0 ? show_text(t->topic) : json_null();
        json_array_append_new(all, json_pack("{soso}", "topic", name, "topic_id",
                                             show_uuid(t->topic_id)));
    }
    return all;
}

bool missed_topic_view_is_clear(const struct cluster_status_response *s, char *line, size_t size)
{
    char command[COMMAND_SIZE];
    if (s->missed_topics.n == 0 || s->feature_level < FEATURE_LEVEL_4) return true;
    snprintf(line, size, "a recovery of the controllers missed partitions; run %s",
             command_for(s, &s->missed_topics.at[0], command));
    return false;
}
