#include "controller/cli/views/streams_view.h"

#include <stdlib.h>

const struct column streams_task_columns[] = {
    { "PROCESS", "process_id", COLUMN_TEXT }, { "ENDPOINT", "endpoint", COLUMN_TEXT },
    { "TASK", "task", COLUMN_TEXT },          { "ROLE", "role", COLUMN_TEXT },
    { "LAG", "lag", COLUMN_NUMBER },          { "RESTORE LAG", "restore_lag", COLUMN_NUMBER },
    { "MEMBER", "member_id", COLUMN_TEXT },   { 0 },
};

#define SORT(array, compare)                                                                       \
    ((array).n > 0 ? qsort((array).at, (array).n, sizeof *(array).at, compare) : (void)0)
#define FIND(array, key, compare)                                                                  \
    ((array).n > 0 ? bsearch(key, (array).at, (array).n, sizeof *(array).at, compare) : NULL)

static int by_subtopology(const void *x, const void *y)
{
    const struct streams_group_describe_subtopology *a = x, *b = y;
    return slice_compare(a->subtopology_id, b->subtopology_id);
}

static int by_process(const void *x, const void *y)
{
    const struct streams_group_describe_member *a = x, *b = y;
    int order = slice_compare(a->process_id, b->process_id);
    return order != 0 ? order : slice_compare(a->client_id, b->client_id);
}

static int by_task(const void *x, const void *y)
{
    const struct streams_task_offset *a = x, *b = y;
    int order = slice_compare(a->subtopology_id, b->subtopology_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* An unknown subtopology has no topics. */
static const struct streams_group_describe_subtopology *
subtopology_of(const struct streams_group_describe_group *g, struct slice id)
{
    static const struct streams_group_describe_subtopology unknown;
    const struct streams_group_describe_subtopology key = { .subtopology_id = id }, *found = NULL;
    if (g->topology != NULL) found = FIND(g->topology->subtopologies, &key, by_subtopology);
    return found != NULL ? found : &unknown;
}

static uint32_t count_inputs(const struct streams_group_describe_subtopology *s)
{
    return s->source_topics.n + s->repartition_source_topics.n;
}

static struct slice input_at(const struct streams_group_describe_subtopology *s, uint32_t i)
{
    return i < s->source_topics.n ? s->source_topics.at[i]
                                  : s->repartition_source_topics.at[i - s->source_topics.n].name;
}

static bool list_inputs(const struct streams_group_describe_group *g,
                        const struct streams_task_ids_array *tasks, struct arena *a,
                        struct consumer_assignment_topic_array *out)
{
    size_t n = 0;
    for (uint32_t i = 0; i < tasks->n; i++)
        n += count_inputs(subtopology_of(g, tasks->at[i].subtopology_id));
    out->at = arena_array(a, n, sizeof *out->at);
    for (uint32_t i = 0; out->at != NULL && i < tasks->n; i++) {
        const struct streams_group_describe_subtopology *s =
            subtopology_of(g, tasks->at[i].subtopology_id);
        for (uint32_t k = 0; k < count_inputs(s); k++)
            out->at[out->n++] =
                (struct consumer_assignment_topic){ input_at(s, k), tasks->at[i].partitions };
    }
    return out->at != NULL;
}

bool group_facts_of_streams(struct streams_group_describe_group *g, struct arena *a,
                            struct group_facts *out)
{
    *out = (struct group_facts){ .type = "streams",
                                 .state = g->state,
                                 .protocol_type = slice_of_text("streams"),
                                 .protocol = g->assignor,
                                 .last_rebalance = g->last_rebalance,
                                 .members = arena_array(a, g->members.n, sizeof *out->members),
                                 .members_n = g->members.n };
    if (out->members == NULL) return false;
    if (g->topology != NULL) SORT(g->topology->subtopologies, by_subtopology);
    SORT(g->members, by_process);
    for (uint32_t i = 0; i < g->members.n; i++) {
        struct streams_group_describe_member *m = &g->members.at[i];
        SORT(m->task_offsets, by_task);
        SORT(m->task_end_offsets, by_task);
        out->members[i] = (struct group_member){
            m->member_id, m->instance_id, m->client_id, m->client_host, { 0 }
        };
        if (!list_inputs(g, &m->assignment.active_tasks, a, &out->members[i].reads)) return false;
    }
    return true;
}

/* ---- tasks ---- */

static json_t *input_lag(const struct streams_group_describe_subtopology *s, int32_t partition,
                         const struct group_lines *lines)
{
    int64_t lag = 0;
    for (uint32_t i = 0; i < count_inputs(s); i++) {
        const struct group_line *line = group_lines_find(lines, input_at(s, i), partition);
        if (line != NULL && !group_knows_lag(line)) return json_null();
        if (line != NULL) lag += group_lag(line);
    }
    return json_integer(lag);
}

static json_t *restore_lag(const struct streams_group_describe_member *m, struct slice subtopology,
                           int32_t partition)
{
    const struct streams_task_offset key = { subtopology, partition, 0 };
    const struct streams_task_offset *at = FIND(m->task_offsets, &key, by_task);
    const struct streams_task_offset *end = FIND(m->task_end_offsets, &key, by_task);
    if (end == NULL || end->offset == INT64_MAX) return json_null();
    int64_t offset = at != NULL && at->offset > 0 ? at->offset : 0;
    return json_integer(end->offset > offset ? end->offset - offset : 0);
}

static json_t *numbered(struct slice name, char separator, int number)
{
    json_t *text = show_text(name);
    json_t *both = json_sprintf("%s%c%d", json_string_value(text), separator, number);
    json_decref(text);
    return both;
}

/* `lines` is NULL for the roles that read no input. */
static void add_tasks(json_t *rows, const struct streams_group_describe_group *g,
                      const struct streams_group_describe_member *m, const char *role,
                      const struct streams_task_ids_array *tasks, const struct group_lines *lines)
{
    const struct streams_endpoint *e = m->user_endpoint;
    for (uint32_t i = 0; i < tasks->n; i++)
        for (uint32_t k = 0; k < tasks->at[i].partitions.n; k++) {
            struct slice id = tasks->at[i].subtopology_id;
            int32_t partition = tasks->at[i].partitions.at[k];
            json_t *row = json_pack(
                "{s:o, s:o, s:o, s:s, s:o, s:o, s:o}", "process_id", show_text(m->process_id),
                "endpoint", e != NULL ? numbered(e->host, ':', e->port) : json_null(), "task",
                numbered(id, '_', partition), "role", role, "lag",
                lines != NULL ? input_lag(subtopology_of(g, id), partition, lines) : json_null(),
                "restore_lag", restore_lag(m, id, partition), "member_id", show_text(m->member_id));
            json_array_append_new(rows, row);
        }
}

json_t *streams_task_rows(const struct streams_group_describe_group *g,
                          const struct group_lines *lines)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < g->members.n; i++) {
        const struct streams_group_describe_member *m = &g->members.at[i];
        add_tasks(rows, g, m, "active", &m->assignment.active_tasks, lines);
        add_tasks(rows, g, m, "standby", &m->assignment.standby_tasks, NULL);
        add_tasks(rows, g, m, "warmup", &m->assignment.warmup_tasks, NULL);
    }
    return rows;
}

/* ---- growing a topic ---- */

static bool has_name(const struct string_array *names, struct slice name)
{
    for (uint32_t i = 0; i < names->n; i++)
        if (slice_equal(names->at[i], name)) return true;
    return false;
}

static bool has_topic(const struct streams_topic_info_array *topics, struct slice name)
{
    for (uint32_t i = 0; i < topics->n; i++)
        if (slice_equal(topics->at[i].name, name)) return true;
    return false;
}

/* A description does not tell declared counts from derived ones, so any repartition topic counts. */
bool streams_growth_conflicts(const struct streams_group_describe_group *g, struct slice topic,
                              int32_t partitions)
{
    for (uint32_t i = 0; g->topology != NULL && i < g->topology->subtopologies.n; i++) {
        const struct streams_group_describe_subtopology *s = &g->topology->subtopologies.at[i];
        const struct streams_topic_info_array *changelogs = &s->state_changelog_topics;
        if (has_topic(changelogs, topic) || has_topic(&s->repartition_source_topics, topic))
            return true;
        if (!has_name(&s->source_topics, topic)) continue;
        if ((changelogs->n > 0 && changelogs->at[0].partitions < partitions) || count_inputs(s) > 1)
            return true;
    }
    return false;
}
