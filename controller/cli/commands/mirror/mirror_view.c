#include "controller/cli/commands/mirror/mirror_view.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/text.h"
#include "common/base/time_text.h"
#include "controller/cli/commands/mirror/inventory_view.h"
#include "controller/cli/commands/mirror/schemas_view.h"
#include "controller/cli/views/status_view.h"

/* The copy of a deleted topic has that state too, but needs no operator. */
static bool is_blocked(const struct describe_mirrors_topic *t)
{
    return t->state == DESCRIBE_MIRRORS_STATE_BLOCKED && !mirror_topic_is_gone(t);
}

enum describe_mirrors_state mirror_view_state(const struct describe_mirrors_mirror *m)
{
    uint32_t in[DESCRIBE_MIRRORS_STATE_PROMOTED + 1] = { 0 };
    for (uint32_t i = 0; i < m->topics.n; i++) {
        if (is_blocked(&m->topics.at[i])) return DESCRIBE_MIRRORS_STATE_BLOCKED;
        in[m->topics.at[i].state]++;
    }
    if (m->phase == MIRROR_PHASE_ENDED && in[DESCRIBE_MIRRORS_STATE_PROMOTED] == m->topics.n)
        return DESCRIBE_MIRRORS_STATE_PROMOTED;
    if (m->is_paused) return DESCRIBE_MIRRORS_STATE_PAUSED;
    if (m->phase != MIRROR_PHASE_MIRRORING) return DESCRIBE_MIRRORS_STATE_PROMOTING;
    if (m->topics_compared_ms_ago < 0 || in[DESCRIBE_MIRRORS_STATE_UNKNOWN] > 0)
        return DESCRIBE_MIRRORS_STATE_UNKNOWN;
    return DESCRIBE_MIRRORS_STATE_MIRRORING;
}

void mirror_view_topic_line(const struct describe_mirrors_topic *t, struct err *out)
{
    struct text text = { 0 };
    text_add(&text, "topic %.*s ", (int)t->name.n, (const char *)t->name.at);
    if (t->state == DESCRIBE_MIRRORS_STATE_UNKNOWN)
        text_add(&text, "has partitions that have not reported");
    else
        text_add(&text, "is %s", describe_mirrors_state_text(t->state));
    if (t->reason != MIRROR_REASON_NONE) text_add(&text, " (%s)", mirror_reason_text(t->reason));
    if (t->detail.n > 0) text_add(&text, ": %.*s", (int)t->detail.n, (const char *)t->detail.at);
    char *line = text_take(&text);
    err_set(out, "%s", line);
    free(line);
}

bool mirror_view_is_incomplete(const struct describe_mirrors_mirror *m, struct err *why)
{
    struct mirror_inventory inv;
    const struct mirror_item *pending = NULL;
    bool can_complete = true;
    mirror_inventory_take(&inv, m);
    for (size_t i = 0; i < inv.items.n; i++) {
        const struct mirror_item *item = &inv.items.at[i];
        if (item->state == MIRROR_ITEM_STATE_PENDING && pending == NULL) pending = item;
        /* Such an item can leave the ages of others unknown for good. */
        if (item->state == MIRROR_ITEM_STATE_NOT_COPIED && item->kind != MIRROR_ITEM_KIND_USER &&
            item->kind != MIRROR_ITEM_KIND_DEFAULT_SETTING)
            can_complete = false;
    }
    for (uint32_t i = 0; i < m->topics.n; i++)
        can_complete &= !m->topics.at[i].has_open_transaction;
    bool is_incomplete = pending != NULL && (can_complete || m->groups_detail.n > 0);
    if (is_incomplete) mirror_item_line(pending, why);
    mirror_inventory_close(&inv);
    return is_incomplete;
}

bool mirror_view_has_problem(const struct describe_mirrors_mirror *m, struct err *why)
{
    struct mirror_inventory inv;
    mirror_inventory_take(&inv, m);
    const struct mirror_item *worst = mirror_inventory_worst(&inv, MIRROR_MAX_AGE_MS);
    bool has_problem = worst != NULL;
    if (has_problem) err_set(why, "%s", inventory_view_advice(&inv, worst));
    mirror_inventory_close(&inv);
    return has_problem;
}

const char *mirror_view_remedy(const struct describe_mirrors_topic *t)
{
    if (t->obstacle == DESCRIBE_MIRRORS_OBSTACLE_SOURCE_BUSY)
        return "stop its producer or redrive, or leave its further records behind with flotilla mirror "
               "failover MIRROR TOPIC, and then flotilla mirror update MIRROR --exclude-topic TOPIC";
    if (t->obstacle == DESCRIBE_MIRRORS_OBSTACLE_RECORDS_WOULD_EXPIRE)
        return "raise its retention at the source, or accept that with flotilla mirror promote MIRROR --allow-expiry";
    if (t->obstacle == DESCRIBE_MIRRORS_OBSTACLE_OPEN_TRANSACTION)
        return "let its producer end it, or abort it at the source with kafka-transactions.sh "
               "(find-hanging, abort)";
    /* The inventory has the remedies of the other reasons. */
    if (t->reason != MIRROR_REASON_SOURCE_DELETED) return NULL;
    if (mirror_topic_is_gone(t)) return "the copy stays until flotilla topic delete TOPIC";
    return "replace the old copy with flotilla mirror resume MIRROR TOPIC --recopy";
}

/* ---- JSON ---- */

json_t *mirror_view_strings(const struct string_array *strings)
{
    json_t *array = json_array();
    for (uint32_t i = 0; i < strings->n; i++)
        json_array_append_new(array, show_text(strings->at[i]));
    return array;
}

static json_t *reason_tree(enum mirror_reason reason)
{
    return reason == MIRROR_REASON_NONE ? json_null() : json_string(mirror_reason_text(reason));
}

static json_t *partition_tree(const struct describe_mirrors_partition *p)
{
    struct mirror_partition_report unknown;
    mirror_partition_report_init(&unknown);
    unknown.log_start_offset = unknown.log_end_offset = unknown.stable_still_ms = -1;
    unknown.lost_offsets = -1;
    const struct mirror_partition_report *r = p->report != NULL ? p->report : &unknown;
    json_t *row = json_pack("{s:i}", "partition", p->partition);
    tree_put(row, "leader", show_id(p->leader_broker_id));
    tree_put(row, "is_reported", json_boolean(p->report != NULL));
    tree_put(row, "start_offset", show_id(r->log_start_offset));
    tree_put(row, "end_offset", show_id(r->log_end_offset));
    tree_put(row, "source_start_offset", show_id(r->source_start_offset));
    tree_put(row, "source_end_offset",
             show_id(r->source_end_offset > p->source_end_offset ? r->source_end_offset
                                                                 : p->source_end_offset));
    tree_put(row, "source_stable_offset", show_id(r->source_stable_offset));
    tree_put(row, "stable_still_ms", show_id(r->stable_still_ms));
    tree_put(row, "lag_offsets", show_id(p->lag_offsets));
    tree_put(row, "lag_ms", show_id(r->lag_ms));
    tree_put(row, "lost_offsets", show_id(r->lost_offsets));
    tree_put(row, "lost_from_offset", show_id(r->lost_from_offset));
    tree_put(row, "lost_to_offset", show_id(r->lost_to_offset));
    tree_put(row, "promoted_at_offset", show_id(p->end_offset));
    tree_put(row, "reason", reason_tree(r->reason));
    tree_put(row, "detail", show_nonempty(r->detail));
    return row;
}

static json_t *topic_tree(const struct describe_mirrors_topic *t)
{
    json_t *row = json_object(), *partitions = json_array();
    tree_put(row, "topic", show_text(t->name));
    tree_put(row, "state", json_string(describe_mirrors_state_text(t->state)));
    tree_put(row, "is_held", json_boolean(t->phase == MIRROR_PHASE_HOLDING));
    tree_put(row, "is_deleted",
             json_boolean(mirror_topic_is_deleted(t) && t->phase < MIRROR_PHASE_ENDING));
    tree_put(row, "is_failover", json_boolean(t->is_failover));
    tree_put(row, "reason", reason_tree(t->reason));
    tree_put(row, "detail", show_nonempty(t->detail));
    tree_put(row, "remedy", show_nonempty(slice_of_text(mirror_view_remedy(t))));
    tree_put(row, "partition_count", json_integer(t->partition_count));
    tree_put(row, "unknown_partitions", json_integer(t->unknown_partitions));
    tree_put(row, "lag_offsets", show_id(t->lag_offsets));
    tree_put(row, "lag_ms", show_id(t->lag_ms));
    tree_put(row, "size_bytes", json_integer((json_int_t)t->size_bytes));
    tree_put(row, "expiring_offsets", json_integer(t->expiring_offsets));
    tree_put(row, "lost_offsets", json_integer(t->lost_offsets));
    tree_put(row, "uncopied_offsets", json_integer(t->uncopied_offsets));
    tree_put(row, "skipped_settings", mirror_view_strings(&t->skipped_settings));
    for (uint32_t i = 0; i < t->partitions.n; i++)
        json_array_append_new(partitions, partition_tree(&t->partitions.at[i]));
    tree_put(row, "partitions", partitions);
    return row;
}

static json_t *group_tree(const struct mirror_group_report *g)
{
    const char *conflict =
        g->conflict != MIRROR_GROUP_CONFLICT_NONE ? mirror_group_conflict_text(g->conflict) : NULL;
    return json_pack("{s:o, s:s, s:s, s:o, s:i, s:i, s:o, s:s?}", "group", show_text(g->group_id),
                     "type", g->is_share ? "share" : "consumer", "state",
                     mirror_group_state_text(g->state), "source_members",
                     show_id(g->source_members), "offsets", g->offsets, "clamped_offsets",
                     g->clamped_offsets, "detail", show_nonempty(g->detail), "conflict", conflict);
}

/* One topic whose lag is unknown makes the mirror's unknown. */
static void add_totals(json_t *row, const struct describe_mirrors_mirror *m)
{
    bool is_known = m->topics_compared_ms_ago >= 0, is_time_known = is_known;
    int64_t lag_offsets = 0, lag_ms = 0, size_bytes = 0, blocked = 0, promoted = 0;
    for (size_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        size_bytes += (int64_t)t->size_bytes;
        blocked += is_blocked(t);
        promoted += t->state == DESCRIBE_MIRRORS_STATE_PROMOTED;
        if (t->state == DESCRIBE_MIRRORS_STATE_PROMOTED || mirror_topic_is_deleted(t)) continue;
        is_known = is_known && t->lag_offsets >= 0 &&
                   !__builtin_add_overflow(lag_offsets, t->lag_offsets, &lag_offsets);
        is_time_known = is_time_known && t->lag_ms >= 0;
        if (t->lag_ms > lag_ms) lag_ms = t->lag_ms;
    }
    bool is_copying = m->phase != MIRROR_PHASE_ENDED;
    tree_put(row, "topic_count", json_integer(m->topics.n));
    tree_put(row, "topics_blocked", json_integer(blocked));
    tree_put(row, "topics_promoted", json_integer(promoted));
    tree_put(row, "lag_offsets", show_id(is_known && is_copying ? lag_offsets : -1));
    tree_put(row, "lag_ms", show_id(is_time_known && is_copying ? lag_ms : -1));
    tree_put(row, "size_bytes", json_integer(size_bytes));
}

json_t *mirror_view_summary(const struct describe_mirrors_mirror *m)
{
    struct err problem;
    json_t *row = json_object();
    tree_put(row, "mirror", show_text(m->name));
    tree_put(row, "state", json_string(describe_mirrors_state_text(mirror_view_state(m))));
    tree_put(row, "is_paused", json_boolean(m->is_paused));
    tree_put(row, "is_held", json_boolean(m->phase == MIRROR_PHASE_HOLDING));
    tree_put(row, "may_alter", json_boolean(m->may_alter));
    tree_put(row, "is_reverse", json_boolean(m->is_reverse));
    tree_put(row, "is_standby", json_boolean(m->is_standby));
    tree_put(row, "reason", reason_tree(m->reason));
    tree_put(row, "detail", show_nonempty(m->detail));
    tree_put(row, "problem",
             mirror_view_has_problem(m, &problem) ? show_text(slice_of_text(problem.text))
                                                  : json_null());
    tree_put(row, "created", show_time(m->created_ms));
    tree_put(row, "source",
             json_pack("{s:o, s:o, s:b, s:b, s:o, s:o}", "bootstrap", show_text(m->bootstrap),
                       "cluster_id", show_nonempty(m->source_cluster_id), "uses_tls", m->uses_tls,
                       "has_client_certificate", m->has_client_certificate, "mechanism",
                       show_nonempty(m->mechanism), "user", show_nonempty(m->user)));
    tree_put(row, "selection",
             json_pack("{s:o, s:o, s:o, s:o, s:o}", "topics",
                       mirror_view_strings(&m->selection.topics), "groups",
                       mirror_view_strings(&m->selection.groups), "excludes",
                       mirror_view_strings(&m->selection.excludes), "topic_excludes",
                       mirror_view_strings(&m->selection.topic_excludes), "group_excludes",
                       mirror_view_strings(&m->selection.group_excludes)));
    tree_put(json_object_get(row, "selection"), "user_excludes",
             mirror_view_strings(&m->selection.user_excludes));
    tree_put(row, "replication_factor",
             show_id(m->replication_factor > 0 ? m->replication_factor : -1));
    tree_put(row, "bytes_per_second",
             m->bytes_per_second > 0 ? json_integer((json_int_t)m->bytes_per_second) : json_null());
    tree_put(row, "acls", m->skips_acls ? json_null() : json_integer(m->acls));
    tree_put(row, "quotas", m->skips_quotas ? json_null() : json_integer(m->quotas));
    tree_put(row, "schemas", schemas_view_tree(m));
    add_totals(row, m);
    tree_put(row, "records_age_ms", show_id(m->records_age_ms));
    tree_put(row, "offsets_age_ms", show_id(m->offsets_age_ms));
    tree_put(row, "metadata_age_ms", show_id(m->metadata_age_ms));
    tree_put(row, "slowest_topic", show_nonempty(m->slowest_topic));
    return row;
}

/* A standby's renamed copy has left the mirror, so only the inventory has it. */
static json_t *renamed_topic_tree(const struct mirror_item *item)
{
    json_t *row = topic_tree(
        &(struct describe_mirrors_topic){ .name = item->name,
                                          .state = DESCRIBE_MIRRORS_STATE_BLOCKED,
                                          .at_source = DESCRIBE_MIRRORS_AT_SOURCE_DELETED,
                                          .reason = MIRROR_REASON_SOURCE_DELETED,
                                          .detail = item->detail });
    tree_put(row, "remedy", json_string("flotilla topic undelete TOPIC renames it back"));
    if (item->kept_as.n > 0) tree_put(row, "kept_as", show_text(item->kept_as));
    return row;
}

json_t *mirror_view_tree(const struct describe_mirrors_mirror *m)
{
    json_t *tree = mirror_view_summary(m), *topics = json_array(), *groups = json_array();
    for (uint32_t i = 0; i < m->topics.n; i++)
        json_array_append_new(topics, topic_tree(&m->topics.at[i]));
    for (uint32_t i = 0; m->phase < MIRROR_PHASE_ENDING && i < m->items.n; i++)
        if (m->items.at[i].kind == MIRROR_ITEM_KIND_TOPIC &&
            m->items.at[i].state == MIRROR_ITEM_STATE_DELETED)
            json_array_append_new(topics, renamed_topic_tree(&m->items.at[i]));
    for (uint32_t i = 0; i < m->groups.n; i++)
        json_array_append_new(groups, group_tree(&m->groups.at[i]));
    tree_put(tree, "notes", mirror_view_strings(&m->notes));
    tree_put(tree, "late_topics", mirror_view_strings(&m->late_topics));
    tree_put(tree, "topics", topics);
    tree_put(tree, "groups", groups);
    tree_put(tree, "inventory", inventory_view_tree(m));
    tree_put(tree, "are_groups_complete", json_boolean(m->are_groups_complete));
    tree_put(tree, "groups_detail", show_nonempty(m->groups_detail));
    return tree;
}

/* ---- text ---- */

static void add_remark(struct text *t, const char **separator, const char *text)
{
    if (text == NULL) return;
    text_add(t, "%s%s", *separator, text);
    *separator = "; ";
}

static json_t *remark_of(const json_t *row)
{
    struct text t = { 0 };
    const char *separator = "", *detail = tree_text(row, "detail");
    add_remark(&t, &separator, tree_text(row, "reason"));
    if (separator[0] != '\0' && detail != NULL) separator = ": ";
    add_remark(&t, &separator, detail);
    add_remark(&t, &separator, tree_text(row, "remedy"));
    if (tree_number(row, "lost_offsets") > 0) {
        add_remark(&t, &separator, "the source deleted ");
        text_add(&t, "%lld offsets before they were copied", tree_number(row, "lost_offsets"));
    }
    if (tree_number(row, "expiring_offsets") > 0) {
        add_remark(&t, &separator, "once it is promoted, retention deletes ");
        text_add(&t, "%lld offsets", tree_number(row, "expiring_offsets"));
    }
    if (tree_number(row, "uncopied_offsets") > 0) {
        add_remark(&t, &separator, "source_written: ");
        text_add(&t, "%lld offsets at the source are not here",
                 tree_number(row, "uncopied_offsets"));
    }
    if (tree_number(row, "stable_still_ms") >= 1000) {
        add_remark(&t, &separator, "a transaction has been open at offset ");
        text_add(&t, "%lld for %s", tree_number(row, "source_stable_offset"),
                 duration_text(tree_number(row, "stable_still_ms"), DURATION_FINE).text);
    }
    char *text = text_take(&t);
    json_t *remark = json_string(text);
    free(text);
    return remark;
}

/* A copy of the row with the columns that only people get. */
static json_t *readable(const json_t *row)
{
    char text[32];
    json_t *copy = json_copy((json_t *)row);
    if (json_is_integer(json_object_get(row, "lag_ms")))
        tree_put(copy, "behind",
                 json_string(duration_text(tree_number(row, "lag_ms"), DURATION_FINE).text));
    tree_put(copy, "size", json_string(show_bytes((uint64_t)tree_number(row, "size_bytes"), text)));
    if (json_is_true(json_object_get(row, "is_deleted")))
        tree_put(copy, "state", json_string("deleted"));
    tree_put(copy, "remark", remark_of(row));
    return copy;
}

char *mirror_view_list_text(const json_t *summaries)
{
    static const struct column columns[] = {
        { "MIRROR", "mirror", COLUMN_TEXT },     { "SOURCE", "bootstrap", COLUMN_TEXT },
        { "STATE", "state", COLUMN_TEXT },       { "TOPICS", "topic_count", COLUMN_NUMBER },
        { "LAG", "lag_offsets", COLUMN_NUMBER }, { "BEHIND", "behind", COLUMN_NUMBER },
        { "PROBLEM", "problem", COLUMN_PROSE },  { 0 },
    };
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(summaries); i++) {
        json_t *row = readable(json_array_get(summaries, i));
        json_object_set(row, "bootstrap",
                        json_object_get(json_object_get(row, "source"), "bootstrap"));
        json_array_append_new(rows, row);
    }
    char *text = show_table(rows, columns);
    json_decref(rows);
    return text;
}

static void add_patterns(struct text *t, const char *label, const json_t *patterns)
{
    for (size_t i = 0; i < json_array_size(patterns); i++)
        text_add(t, "%s%s", i == 0 ? label : ",", json_string_value(json_array_get(patterns, i)));
    if (json_array_size(patterns) > 0) text_add(t, "\n");
}

static void add_age(struct text *t, const char *label, const json_t *age_ms)
{
    if (json_is_integer(age_ms))
        text_add(t, "%s %s old", label,
                 duration_text(json_integer_value(age_ms), DURATION_FINE).text);
    else
        text_add(t, "%s of unknown age", label);
}

void mirror_view_add_ages(struct text *t, const json_t *m)
{
    enum { USUAL_AGE_MS = 5000 };
    const json_t *records_ms = json_object_get(m, "records_age_ms");
    add_age(t, "records", records_ms);
    if (tree_text(m, "slowest_topic") != NULL &&
        (json_is_null(records_ms) || json_integer_value(records_ms) > USUAL_AGE_MS))
        text_add(t, " (topic %s)", tree_text(m, "slowest_topic"));
    add_age(t, ", offsets", json_object_get(m, "offsets_age_ms"));
    add_age(t, ", metadata", json_object_get(m, "metadata_age_ms"));
    text_add(t, "\n");
}

static void add_heading(struct text *t, const json_t *m)
{
    const json_t *source = json_object_get(m, "source"),
                 *selection = json_object_get(m, "selection");
    char rate[16];
    text_add(t, "mirror:   %s\nstate:    %s%s\nsource:   %s", tree_text(m, "mirror"),
             tree_text(m, "state"),
             json_is_true(json_object_get(m, "is_held")) ? " (held until it is confirmed)" : "",
             tree_text(source, "bootstrap"));
    if (json_is_true(json_object_get(source, "uses_tls"))) text_add(t, ", with TLS");
    if (tree_text(source, "user") != NULL) text_add(t, ", as %s", tree_text(source, "user"));
    text_add(t, "\n");
    add_patterns(t, "topics:   ", json_object_get(selection, "topics"));
    add_patterns(t, "groups:   ", json_object_get(selection, "groups"));
    add_patterns(t, "excluded: ", json_object_get(selection, "excludes"));
    add_patterns(t, "excluded: topics ", json_object_get(selection, "topic_excludes"));
    add_patterns(t, "excluded: groups ", json_object_get(selection, "group_excludes"));
    add_patterns(t, "excluded: users ", json_object_get(selection, "user_excludes"));
    if (tree_number(m, "replication_factor") > 0)
        text_add(t, "replicas: %lld\n", tree_number(m, "replication_factor"));
    if (tree_number(m, "bytes_per_second") > 0)
        text_add(t, "rate:     %s/s for each broker\n",
                 show_bytes((uint64_t)tree_number(m, "bytes_per_second"), rate));
    if (tree_number(m, "acls") + tree_number(m, "quotas") > 0)
        text_add(t, "copied:   acls %lld, quotas %lld\n", tree_number(m, "acls"),
                 tree_number(m, "quotas"));
    schemas_view_add_heading(t, json_object_get(m, "schemas"));
    if (strcmp(tree_text(m, "state"), "promoted") != 0) {
        text_add(t, "failover: would bring back ");
        mirror_view_add_ages(t, m);
    }
    if (tree_text(m, "problem") != NULL)
        text_add(t, "problem:  %s\n", tree_text(m, "problem"));
    else if (tree_text(m, "detail") != NULL)
        text_add(t, "note:     %s\n", tree_text(m, "detail"));
}

static void add_topics(struct text *t, const json_t *topics)
{
    static const struct column topic_columns[] = {
        { "TOPIC", "topic", COLUMN_TEXT },
        { "STATE", "state", COLUMN_TEXT },
        { "PARTITIONS", "partition_count", COLUMN_NUMBER },
        { "SIZE", "size", COLUMN_NUMBER },
        { "LAG", "lag_offsets", COLUMN_NUMBER },
        { "BEHIND", "behind", COLUMN_NUMBER },
        { "REASON", "remark", COLUMN_PROSE },
        { 0 },
    };
    static const struct column partition_columns[] = {
        { "TOPIC", "topic", COLUMN_TEXT },
        { "PARTITION", "partition", COLUMN_NUMBER },
        { "LEADER", "leader", COLUMN_NUMBER },
        { "END", "end_offset", COLUMN_NUMBER },
        { "SOURCE END", "source_end_offset", COLUMN_NUMBER },
        { "LAG", "lag_offsets", COLUMN_NUMBER },
        { "BEHIND", "behind", COLUMN_NUMBER },
        { "REASON", "remark", COLUMN_PROSE },
        { 0 },
    };
    json_t *topic_rows = json_array(), *partition_rows = json_array();
    for (size_t i = 0; i < json_array_size(topics); i++) {
        const json_t *topic = json_array_get(topics, i);
        const json_t *partitions = json_object_get(topic, "partitions");
        json_array_append_new(topic_rows, readable(topic));
        for (size_t j = 0; j < json_array_size(partitions); j++) {
            json_t *row = readable(json_array_get(partitions, j));
            json_object_set(row, "topic", json_object_get(topic, "topic"));
            json_array_append_new(partition_rows, row);
        }
    }
    status_add_table(t, topic_rows, topic_columns);
    status_add_table(t, partition_rows, partition_columns);
}

static void add_notes(struct text *t, const json_t *m)
{
    static const struct column columns[] = { { "NOT COPIED", "subject", COLUMN_TEXT },
                                             { "WHY", "why", COLUMN_PROSE },
                                             { 0 } };
    const json_t *topics = json_object_get(m, "topics"), *notes = json_object_get(m, "notes");
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(topics); i++) {
        json_t *topic = json_array_get(topics, i);
        const json_t *skipped = json_object_get(topic, "skipped_settings");
        for (size_t j = 0; j < json_array_size(skipped); j++)
            json_array_append_new(rows, json_pack("{s:O, s:O}", "subject",
                                                  json_object_get(topic, "topic"), "why",
                                                  json_array_get(skipped, j)));
    }
    for (size_t i = 0; i < json_array_size(notes); i++)
        json_array_append_new(rows, json_pack("{s:s, s:O}", "subject", "(mirror)", "why",
                                              json_array_get(notes, i)));
    const json_t *late = json_object_get(m, "late_topics");
    for (size_t i = 0; i < json_array_size(late); i++)
        json_array_append_new(rows,
                              json_pack("{s:O, s:s}", "subject", json_array_get(late, i), "why",
                                        "source_written: the topic came too late for this "
                                        "mirror; copy it with another, or exclude it"));
    if (tree_text(m, "groups_detail") != NULL)
        json_array_append_new(rows, json_pack("{s:s, s:s}", "subject", "(groups)", "why",
                                              tree_text(m, "groups_detail")));
    status_add_table(t, rows, columns);
}

char *mirror_view_text(const json_t *tree)
{
    static const struct column group_columns[] = {
        { "GROUP", "group", COLUMN_TEXT },
        { "STATE", "state", COLUMN_TEXT },
        { "OFFSETS", "offsets", COLUMN_NUMBER },
        { "MEMBERS AT SOURCE", "source_members", COLUMN_NUMBER },
        { "REASON", "detail", COLUMN_PROSE },
        { 0 },
    };
    struct text t = { 0 };
    add_heading(&t, tree);
    add_topics(&t, json_object_get(tree, "topics"));
    status_add_table(&t, json_incref(json_object_get(tree, "groups")), group_columns);
    add_notes(&t, tree);
    schemas_view_add_findings(&t, json_object_get(tree, "schemas"));
    inventory_view_add_table(&t, json_object_get(tree, "inventory"));
    return text_take(&t);
}
