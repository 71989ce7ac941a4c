#include "controller/cli/commands/mirror/left_behind.h"

#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/group_offsets.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum { NAMES_PER_REQUEST = 1000 };

enum evidence { EVIDENCE_PREFIXED_ACL = 1, EVIDENCE_LITERAL_ACL, EVIDENCE_DISK };

struct search {
    struct remote *source;
    const struct mirror_selection *selection;
    json_t *candidates; /* maps a name to its strongest evidence */
    struct arena arena;
};

static json_int_t evidence_of(const struct search *s, struct slice name)
{
    return json_integer_value(json_object_getn(s->candidates, (const char *)name.at, name.n));
}

static void add_candidate(struct search *s, struct slice name, enum evidence evidence)
{
    if (topic_name_is_valid(name) && remote_topic(s->source, name) == NULL &&
        mirror_selects_topic(s->selection, name) && !mirror_topic_is_internal(name, false) &&
        !mirror_leaves_provider_topic(s->selection, name) && evidence_of(s, name) < evidence)
        json_object_setn_new(s->candidates, (const char *)name.at, name.n, json_integer(evidence));
}

static void add_stored_topic(void *search, const struct describe_log_dirs_topic_result *t)
{
    if (t->partitions.n > 0) add_candidate(search, t->name, EVIDENCE_DISK);
}

static void add_topics_of_acls(struct search *s)
{
    struct describe_acls_response acls;
    struct err ignored; /* the checks of the ACLs report it */
    if (!inventory_acls(s->source, &s->arena, &acls, &ignored)) return;
    for (uint32_t i = 0; i < acls.resources.n; i++) {
        const struct describe_acls_resource *r = &acls.resources.at[i];
        if (r->type == ACL_RESOURCE_TOPIC)
            add_candidate(s, r->name,
                          r->pattern_type == ACL_PATTERN_PREFIXED ? EVIDENCE_PREFIXED_ACL
                                                                  : EVIDENCE_LITERAL_ACL);
    }
}

static void report_denied(struct search *s, const struct slice *names, size_t n,
                          enum finding_kind kind, struct findings *out)
{
    struct err err;
    const struct metadata_response *r =
        inventory_topics_named(s->source, names, n, &s->arena, &err);
    if (r == NULL)
        findings_add(out, kind, "topics", NULL, "cannot look for hidden topics: %s", err.text);
    for (uint32_t i = 0; r != NULL && i < r->topics.n; i++) {
        const struct metadata_topic_result *t = &r->topics.at[i];
        if (t->error_code != KAFKA_TOPIC_AUTHORIZATION_FAILED || !topic_name_is_valid(t->name))
            continue;
        json_int_t evidence = evidence_of(s, t->name);
        const char *name =
            arena_printf(&s->arena, "%.*s%s", (int)t->name.n, (const char *)t->name.at,
                         evidence == EVIDENCE_PREFIXED_ACL ? "*" : "");
        findings_add(
            out, evidence == EVIDENCE_DISK ? kind : FINDING_WARNING, "topics", name,
            "%s, because the source's user may not describe it; grant that user Read and DescribeConfigs, or leave it out with --exclude-topic",
            evidence == EVIDENCE_DISK
                ? "is on the source's disks, but stays behind"
                : "is named in the source's ACLs, and stays behind if it exists");
    }
}

void left_behind_staging_topics(struct remote *source, const struct mirror_selection *selection,
                                enum finding_kind kind, struct findings *out)
{
    const struct metadata_topic_result_array *topics = &source->metadata.topics;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct topic_settings *omitted = arena_array(&arena, topics->n, sizeof *omitted);
    size_t n = 0;
    for (uint32_t i = 0; i < topics->n; i++) {
        const struct metadata_topic_result *t = &topics->at[i];
        if (is_staging_topic(t->topic_id) && !mirror_selects_topic(selection, t->name) &&
            !mirror_excludes_topic(selection, t->name))
            omitted[n++].topic = arena_slice(&arena, t->name);
    }
    if (n > 0) inventory_settings(source, omitted, n, &arena);
    for (size_t i = 0; i < n; i++) {
        struct slice target = inventory_setting(&omitted[i], STAGING_DELIVER_TO);
        if (target.n > 0 && !mirror_selects_topic(selection, target)) continue;
        findings_add(
            out, kind, "topics", arena_text(&arena, omitted[i].topic),
            "holds the pending messages of %s, but is not selected; add it to the mirror with --topic, or leave it out with --exclude-topic",
            target.n > 0 ? arena_text(&arena, target) : "a topic that the source does not name");
    }
    arena_close(&arena);
}

void left_behind_hidden_topics(struct remote *source, const struct mirror_selection *selection,
                               enum finding_kind kind, struct findings *out)
{
    struct search s = { source, selection, .candidates = json_object() };
    struct slice names[NAMES_PER_REQUEST];
    struct err err;
    size_t n = 0;
    arena_init(&s.arena, SIZE_MAX / 2);
    if (!inventory_log_dirs(source, add_stored_topic, &s, &err))
        findings_add(
            out, FINDING_WARNING, "topics", NULL,
            "topics that the source's user may not describe could stay behind unnoticed, because the log directories are unknown: %s",
            err.text);
    add_topics_of_acls(&s);
    for (void *it = json_object_iter(s.candidates); it != NULL;) {
        names[n++] = slice_of_text(json_object_iter_key(it));
        it = json_object_iter_next(s.candidates, it);
        if (it != NULL && n < NAMES_PER_REQUEST) continue;
        report_denied(&s, names, n, kind, out);
        n = 0;
    }
    json_decref(s.candidates);
    arena_close(&s.arena);
}

static struct slice first_selected_topic(const struct mirror_selection *selection, json_t *offsets)
{
    const char *key;
    const json_t *offset;
    json_object_foreach(offsets, key, offset)
    {
        if (mirror_selects_topic(selection, group_offsets_topic(key)) &&
            !mirror_leaves_provider_topic(selection, group_offsets_topic(key)))
            return group_offsets_topic(key);
    }
    return SLICE_NULL;
}

static bool is_namesake(const struct remote *source, const struct mirror_selection *selection,
                        struct slice id)
{
    struct mirror_selection without = *selection;
    without.excludes.n = 0;
    for (uint32_t i = 0; i < selection->excludes.n; i++)
        if (mirror_pattern_matches(selection->excludes.at[i], id) &&
            !pattern_matches_a_topic(selection->excludes.at[i], source))
            return false;
    return mirror_selects_group(&without, id);
}

void left_behind_groups(struct remote *source, const struct mirror_selection *selection,
                        const struct listed_groups *groups, enum finding_kind namesake_kind,
                        struct findings *out)
{
    struct arena arena;
    size_t n = 0;
    arena_init(&arena, SIZE_MAX / 2);
    struct listed_group *others = arena_array(&arena, groups->n, sizeof *others);
    for (size_t i = 0; i < groups->n; i++)
        if (!mirror_selects_group(selection, groups->at[i].id)) others[n++] = groups->at[i];
    json_t *all = group_offsets_read(source, others, n);
    for (size_t i = 0; i < n; i++) {
        json_t *offsets = json_array_get(all, i);
        struct slice topic = first_selected_topic(selection, offsets);
        const char *id = arena_text(&arena, others[i].id);
        if (json_is_string(offsets))
            findings_add(out, FINDING_NOTE, "groups", id,
                         "is not selected, and may have offsets on selected topics: %s",
                         json_string_value(offsets));
        else if (!slice_is_null(topic) && is_namesake(source, selection, others[i].id))
            findings_add(
                out, namesake_kind, "groups", id,
                "--exclude matches both a topic and this group, whose offsets on %s stay behind; say which is meant with --exclude-topic and --exclude-group",
                arena_text(&arena, topic));
        else if (!slice_is_null(topic))
            findings_add(
                out, FINDING_WARNING, "groups", id,
                "is not selected, so its offsets on selected topics, such as %s, stay behind; here it would start at its auto.offset.reset",
                arena_text(&arena, topic));
    }
    json_decref(all);
    arena_close(&arena);
}

bool pattern_matches_a_topic(struct slice pattern, const struct remote *source)
{
    for (uint32_t i = 0; i < source->metadata.topics.n; i++)
        if (mirror_pattern_matches(pattern, source->metadata.topics.at[i].name)) return true;
    return false;
}

bool pattern_matches_a_group(struct slice pattern, const struct listed_groups *groups)
{
    for (size_t i = 0; i < groups->n; i++)
        if (mirror_pattern_matches(pattern, groups->at[i].id)) return true;
    return false;
}
