#include "controller/cli/views/missed_topic_view.h"

#include <stdio.h>

#include "common/base/feature_level.h"
#include "controller/cli/views/status_view.h"

enum { COMMAND_SIZE = 320 };

static const char *command_for(const struct cluster_status_missed_topic *t, char out[COMMAND_SIZE])
{
    char id[UUID_TEXT_SIZE];
    struct slice name = t->topic.n > 0 ? t->topic : slice_of_text("NAME");
    uuid_to_text(t->topic_id, id);
    snprintf(out, COMMAND_SIZE, "flotilla topic adopt %.*s --id %s", (int)name.n,
             (const char *)name.at, id);
    return out;
}

void missed_topic_view_add(const struct cluster_status_response *s, struct config_text *text)
{
    char command[COMMAND_SIZE];
    if (s->missed_topics.n == 0) return;
    config_text_add(text,
                    "\nBrokers have partitions that a recovery of the controllers missed. Run:\n");
    for (uint32_t i = 0; i < s->missed_topics.n; i++)
        config_text_add(text, "  %s\n", command_for(&s->missed_topics.at[i], command));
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
             command_for(&s->missed_topics.at[0], command));
    return false;
}
