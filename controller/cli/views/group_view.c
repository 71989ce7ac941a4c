#include "controller/cli/views/group_view.h"

#include <stdlib.h>
#include <string.h>

#include "controller/cli/views/problem_view.h"
#include "proto/gen/lag_report.h"
#include "proto/wire.h"

const struct column group_member_columns[] = {
    { "MEMBER", "member_id", COLUMN_TEXT },        { "INSTANCE", "instance_id", COLUMN_TEXT },
    { "CLIENT", "client_id", COLUMN_TEXT },        { "HOST", "host", COLUMN_TEXT },
    { "PARTITIONS", "partitions", COLUMN_NUMBER }, { 0 },
};

const struct column group_line_columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "COMMITTED", "committed", COLUMN_NUMBER },
    { "END", "end", COLUMN_NUMBER },
    { "LAG", "lag", COLUMN_NUMBER },
    { "MEMBER", "member_id", COLUMN_TEXT },
    { "BEHIND", "behind", COLUMN_PROSE },
    { "POSITION", "position", COLUMN_PROSE },
    { 0 },
};

const struct column group_share_line_columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "START", "committed", COLUMN_NUMBER },
    { "END", "end", COLUMN_NUMBER },
    { "LAG", "lag", COLUMN_NUMBER },
    { "MEMBERS", "members", COLUMN_NUMBER },
    { 0 },
};

/* ---- three protocols, one view ---- */

/* Assignments of other protocol types than "consumer" are their clients' own. */
static void read_assignment(const struct describe_groups_group *g, struct slice bytes,
                            struct arena *a, struct consumer_assignment_topic_array *out)
{
    struct consumer_assignment assigned;
    struct reader r = reader_of(bytes);
    *out = (struct consumer_assignment_topic_array){ 0 };
    if (bytes.n == 0 || !slice_equal_text(g->protocol_type, "consumer")) return;
    consumer_assignment_decode(&r, 0, a, &assigned); /* what follows is the client's */
    if (reader_ok(&r)) *out = assigned.topics;
}

static bool members_init(struct group_facts *out, struct arena *a, uint32_t n)
{
    out->members = arena_array(a, n, sizeof *out->members);
    out->members_n = n;
    return out->members != NULL;
}

bool group_facts_of_classic(const struct describe_groups_group *g, struct arena *a,
                            struct group_facts *out)
{
    *out = (struct group_facts){ .type = "classic",
                                 .state = g->group_state,
                                 .protocol_type = g->protocol_type,
                                 .protocol = g->protocol_data,
                                 .last_rebalance = g->last_rebalance };
    if (!members_init(out, a, g->members.n)) return false;
    for (uint32_t i = 0; i < g->members.n; i++) {
        const struct describe_groups_member *m = &g->members.at[i];
        out->members[i] = (struct group_member){
            m->member_id, m->group_instance_id, m->client_id, m->client_host, { 0 }
        };
        read_assignment(g, m->member_assignment, a, &out->members[i].reads);
    }
    return true;
}

bool group_facts_of_modern(const struct consumer_group_describe_group *g, struct arena *a,
                           struct group_facts *out)
{
    *out = (struct group_facts){ .type = "consumer",
                                 .state = g->state,
                                 .protocol_type = slice_of_text("consumer"),
                                 .protocol = g->assignor,
                                 .last_rebalance = g->last_rebalance };
    if (!members_init(out, a, g->members.n)) return false;
    for (uint32_t i = 0; i < g->members.n; i++) {
        const struct consumer_group_describe_member *m = &g->members.at[i];
        struct consumer_assignment_topic_array *reads = &out->members[i].reads;
        out->members[i] = (struct group_member){
            m->member_id, m->instance_id, m->client_id, m->client_host, { 0 }
        };
        if (!consumer_assignment_topic_array_init(reads, a, m->assignment.topic_partitions.n))
            return false;
        for (uint32_t j = 0; j < reads->n; j++) {
            reads->at[j].name = m->assignment.topic_partitions.at[j].topic_name;
            reads->at[j].partitions = m->assignment.topic_partitions.at[j].partitions;
        }
    }
    return true;
}

bool group_facts_of_share(const struct share_group_describe_group *g, struct arena *a,
                          struct group_facts *out)
{
    *out = (struct group_facts){ .type = "share",
                                 .state = g->state,
                                 .protocol_type = slice_of_text("share"),
                                 .protocol = g->assignor,
                                 .last_rebalance = slice_of_text("") };
    if (!members_init(out, a, g->members.n)) return false;
    for (uint32_t i = 0; i < g->members.n; i++) {
        const struct share_group_describe_member *m = &g->members.at[i];
        const struct share_group_describe_topic_partitions_array *topics =
            &m->assignment.topic_partitions;
        struct group_member *to = &out->members[i];
        *to = (struct group_member){ .id = m->member_id,
                                     .client_id = m->client_id,
                                     .host = m->client_host };
        if (!consumer_assignment_topic_array_init(&to->reads, a, topics->n)) return false;
        for (uint32_t j = 0; j < topics->n; j++) {
            to->reads.at[j].name = topics->at[j].topic_name;
            to->reads.at[j].partitions = topics->at[j].partitions;
        }
    }
    return true;
}

/* ---- lines ---- */

static int compare(const void *a, const void *b)
{
    const struct group_line *x = a, *y = b;
    size_t n = x->topic.n < y->topic.n ? x->topic.n : y->topic.n;
    int order = n > 0 ? memcmp(x->topic.at, y->topic.at, n) : 0;
    if (order == 0) order = (x->topic.n > y->topic.n) - (x->topic.n < y->topic.n);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

/* What the same partition has in two places becomes one line. */
static void merge(struct group_lines *lines)
{
    uint32_t n = 0;
    if (lines->n > 0) qsort(lines->at, lines->n, sizeof *lines->at, compare);
    for (uint32_t i = 0; i < lines->n; i++) {
        const struct group_line *l = &lines->at[i];
        if (n == 0 || compare(&lines->at[n - 1], l) != 0) {
            lines->at[n++] = *l;
            continue;
        }
        struct group_line *first = &lines->at[n - 1];
        if (l->committed >= 0) first->committed = l->committed;
        if (l->member_id.n > 0) first->member_id = l->member_id;
        if (l->lag >= 0) first->lag = l->lag;
        first->members_n += l->members_n;
    }
    lines->n = n;
}

static bool add(struct group_lines *lines, struct arena *a, struct group_line line)
{
    if ((lines->n & (lines->n + 1)) == 0) { /* full at 0, 1, 3, 7, ...: twice as many, and one */
        struct group_line *more = arena_array(a, 2 * (size_t)lines->n + 1, sizeof *more);
        if (more == NULL) return false;
        if (lines->n > 0) memcpy(more, lines->at, lines->n * sizeof *more);
        lines->at = more;
    }
    line.end = line.age_ms = -1;
    lines->at[lines->n++] = line;
    return true;
}

static bool collect_read(const struct group_member *m, struct arena *a, struct group_lines *out)
{
    for (uint32_t i = 0; i < m->reads.n; i++) {
        const struct consumer_assignment_topic *t = &m->reads.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++)
            if (!add(out, a,
                     (struct group_line){ .topic = t->name,
                                          .partition = t->partitions.at[j],
                                          .committed = -1,
                                          .member_id = m->id,
                                          .members_n = 1,
                                          .lag = -1 }))
                return false;
    }
    return true;
}

static bool add_assignments(const struct group_facts *g, struct arena *a, struct group_lines *out)
{
    for (uint32_t i = 0; i < g->members_n; i++)
        if (!collect_read(&g->members[i], a, out)) return false;
    merge(out);
    return true;
}

bool group_lines_collect(const struct group_facts *g,
                         const struct offset_fetch_topic_result_array *offsets, struct arena *a,
                         struct group_lines *out)
{
    *out = (struct group_lines){ 0 };
    for (uint32_t i = 0; i < offsets->n; i++) {
        const struct offset_fetch_topic_result *t = &offsets->at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++)
            if (!add(out, a,
                     (struct group_line){ .topic = t->name,
                                          .partition = t->partitions.at[j].partition_index,
                                          .committed = t->partitions.at[j].committed_offset }))
                return false;
    }
    return add_assignments(g, a, out);
}

bool group_lines_of_share(const struct group_facts *g,
                          const struct describe_share_group_offsets_topic_result_array *offsets,
                          struct arena *a, struct group_lines *out)
{
    *out = (struct group_lines){ 0 };
    for (uint32_t i = 0; i < offsets->n; i++) {
        const struct describe_share_group_offsets_topic_result *t = &offsets->at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++)
            if (!add(out, a,
                     (struct group_line){ .topic = t->name,
                                          .partition = t->partitions.at[j].index,
                                          .committed = t->partitions.at[j].start_offset,
                                          .lag = t->partitions.at[j].lag }))
                return false;
    }
    if (!add_assignments(g, a, out)) return false;
    for (uint32_t i = 0; i < out->n; i++) out->at[i].is_shared = out->at[i].is_reported = true;
    return true;
}

bool group_lines_add_abandoned(const struct lag_report *report, struct arena *a,
                               struct group_lines *lines)
{
    if (report == NULL) return true;
    struct group_lines all = { 0 };
    for (uint32_t i = 0; i < lines->n; i++)
        if (!add(&all, a, lines->at[i])) return false;
    for (uint32_t i = 0; i < report->topics.n; i++) {
        const struct lag_report_topic *t = &report->topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            const struct lag_report_partition *p = &t->partitions.at[j];
            if (p->committed_offset >= 0 || group_lines_find(lines, t->name, p->index) != NULL)
                continue;
            if (!add(&all, a, (struct group_line){ t->name, p->index, .committed = -1 }))
                return false;
        }
    }
    merge(&all);
    *lines = all;
    return true;
}

const struct group_line *group_lines_find(const struct group_lines *lines, struct slice topic,
                                          int32_t partition)
{
    const struct group_line key = { .topic = topic, .partition = partition };
    return lines->n > 0 ? bsearch(&key, lines->at, lines->n, sizeof key, compare) : NULL;
}

bool group_knows_lag(const struct group_line *l)
{
    return l->is_reported ? l->lag >= 0 : l->end >= 0;
}

int64_t group_lag(const struct group_line *l)
{
    if (l->is_reported) return l->lag > 0 ? l->lag : 0;
    int64_t from = l->committed >= 0 ? l->committed : l->first;
    return l->end > from ? l->end - from : 0;
}

json_t *group_member_rows(const struct group_facts *g)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < g->members_n; i++) {
        const struct group_member *m = &g->members[i];
        int partitions = 0;
        for (uint32_t j = 0; j < m->reads.n; j++) partitions += (int)m->reads.at[j].partitions.n;
        json_array_append_new(rows,
                              json_pack("{s:o, s:o, s:o, s:o, s:i}", "member_id", show_text(m->id),
                                        "instance_id", show_nonempty(m->instance_id), "client_id",
                                        show_text(m->client_id), "host", show_text(m->host),
                                        "partitions", partitions));
    }
    return rows;
}

json_t *group_line_rows(const struct group_lines *lines)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < lines->n; i++) {
        const struct group_line *l = &lines->at[i];
        json_array_append_new(rows,
                              json_pack("{s:o, s:i, s:o, s:o, s:o, s:o}", "topic",
                                        show_text(l->topic), "partition", l->partition, "committed",
                                        show_id(l->committed), "end", show_id(l->end), "lag",
                                        group_knows_lag(l) ? json_integer(group_lag(l))
                                                           : json_null(),
                                        "member_id", show_nonempty(l->member_id)));
        if (l->is_shared)
            json_object_set_new(json_array_get(rows, i), "members", json_integer(l->members_n));
        else
            json_object_update_new(json_array_get(rows, i),
                                   json_pack("{s:o, s:o}", "lag_ms", show_id(l->age_ms), "wait",
                                             problem_view_wait(l->wait)));
    }
    return rows;
}
