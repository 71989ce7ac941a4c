/* Derives the partition counts of a topology:
 *
 * 1. Every source must exist.
 * 2. A repartition topic has its declared count. Without one, it follows the existing changelogs of
 *    its reader, or else keeps its existing count, because the classic client and Kafka's versions
 *    all derive different ones. A new topic, or one that was created automatically, gets the
 *    count of the widest input of its writers.
 * 3. The topics of a copartition group get equal counts.
 * 4. A subtopology has as many tasks, and its changelogs as many partitions, as its widest input.
 * 5. Existing internal topics must have exactly these counts.
 *
 * The first fault decides the status. The later steps still run, so every count is defined.
 *
 * Repartition topics may form a cycle, as they do in foreign-key joins, if one of its inputs has
 * a known partition count. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/group/streams/topology.h"

#define NAME(topic) (int)(topic)->name.n, (const char *)(topic)->name.at

/* Returns where to put the detail, or NULL if an earlier fault has decided. */
static struct err *fail(struct topology_layout *out, enum streams_status_code status)
{
    if (out->status != STREAMS_READY) return NULL;
    out->status = status;
    return &out->detail;
}

static void report_missing(const struct topology *t, enum streams_status_code status,
                           struct topology_layout *out)
{
    bool wants_sources = status == STREAMS_MISSING_SOURCE_TOPICS;
    char names[LIMIT_TOPIC_NAME + 3] = "", more[32] = "";
    size_t used = 0, omitted = 0;
    for (const struct topology_topic *topic = t->topics; topic != NULL; topic = topic->hh.next) {
        if (topic->existing_partitions > 0 || (topic->kind == TOPOLOGY_SOURCE) != wants_sources)
            continue;
        if (used + 2 + topic->name.n < sizeof names)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%.*s",
                                     used > 0 ? ", " : "", NAME(topic));
        else
            omitted++;
    }
    if (omitted > 0) snprintf(more, sizeof more, " and %zu more", omitted);
    if (used > 0)
        err_set(fail(out, status), "%s topics %s%s are missing.",
                wants_sources ? "Source" : "Internal", names, more);
}

static int32_t widest_input(const struct subtopology *s)
{
    int32_t widest = 0;
    for (uint32_t i = 0; i < s->inputs.n; i++)
        if (s->inputs.at[i].topic->partitions > widest) widest = s->inputs.at[i].topic->partitions;
    return widest;
}

static void widen(const struct topology_edges *edges, enum topology_topic_kind kind,
                  int32_t partitions)
{
    for (uint32_t i = 0; i < edges->n; i++) {
        struct topology_topic *topic = edges->at[i].topic;
        if (topic->kind == kind && !topic->is_settled && topic->partitions < partitions)
            topic->partitions = partitions;
    }
}

static struct topology_topic *copartitioned(const struct subtopology *s,
                                            const struct streams_copartition_group *group,
                                            uint32_t i)
{
    if (i < group->source_topics.n) return s->inputs.at[group->source_topics.at[i]].topic;
    uint32_t index = (uint32_t)group->repartition_source_topics.at[i - group->source_topics.n];
    return s->inputs.at[s->declared->source_topics.n + index].topic;
}

static bool has_fixed_count(const struct topology_topic *topic)
{
    return topic->kind == TOPOLOGY_SOURCE || topic->info->partitions > 0;
}

static void note_writer(const struct subtopology *s)
{
    int32_t widest = widest_input(s);
    for (uint32_t i = 0; i < s->sinks.n; i++)
        if (s->sinks.at[i].topic->widest_writer < widest)
            s->sinks.at[i].topic->widest_writer = widest;
}

/* A repartition topic can be replaced without a loss of state, and a changelog cannot. Only a
 * doubtful changelog yields, if it disagrees with both that topic and its writers. */
static void follow_changelogs(const struct subtopology *s)
{
    int32_t logged = 0;
    bool is_doubtful = false, has_open_input = false;
    for (uint32_t i = 0; i < s->changelogs.n; i++) {
        const struct topology_topic *topic = s->changelogs.at[i].topic;
        if (topic->kind != TOPOLOGY_CHANGELOG || topic->is_unconfigured ||
            topic->existing_partitions <= logged)
            continue;
        logged = topic->existing_partitions;
        is_doubtful = topic->is_doubtful;
    }
    for (uint32_t i = 0; i < s->inputs.n; i++)
        has_open_input |= s->inputs.at[i].topic->partitions == 0;
    bool fits = has_open_input ? widest_input(s) <= logged : widest_input(s) == logged;
    for (uint32_t i = 0; logged > 0 && i < s->inputs.n; i++) {
        struct topology_topic *topic = s->inputs.at[i].topic;
        bool stays = fits || (is_doubtful && topic->widest_writer != logged);
        if (has_fixed_count(topic) || (stays && topic->is_settled)) continue;
        topic->partitions = logged;
        topic->is_settled = true;
    }
}

/* The topic of a copartition group whose count is hardest to change decides for the others. */
static bool outranks(const struct topology_topic *topic, const struct topology_topic *model)
{
    if (has_fixed_count(topic)) return true;
    if (topic->is_settled != model->is_settled) return topic->is_settled;
    return topic->partitions > model->partitions;
}

/* Applications get these texts in an exception, and some match Kafka's wording. */
static void report_mismatch(const struct topology_topic *model, const struct topology_topic *topic,
                            struct topology_layout *out)
{
    struct err *detail = fail(out, STREAMS_INCORRECTLY_PARTITIONED_TOPICS);
    if (model->kind == topic->kind)
        err_set(detail,
                "Following topics do not have the same number of partitions: [{%.*s=%d, %.*s=%d}]",
                NAME(model), model->partitions, NAME(topic), topic->partitions);
    else
        err_set(detail,
                "Number of partitions [%d] of repartition topic [%.*s] doesn't match number of "
                "partitions [%d] of the source topic.",
                topic->partitions, NAME(topic), model->partitions);
}

/* A later group can change the count of a shared topic, so the checks follow all adoptions. */
enum copartition_step { ADOPT, CHECK };

static void copartition(enum copartition_step step, const struct subtopology *s,
                        const struct streams_copartition_group *group, struct topology_layout *out)
{
    uint32_t n = group->source_topics.n + group->repartition_source_topics.n;
    if (n == 0) return;
    const struct topology_topic *model = copartitioned(s, group, 0);
    for (uint32_t i = 1; i < n && !has_fixed_count(model); i++) {
        const struct topology_topic *topic = copartitioned(s, group, i);
        if (outranks(topic, model)) model = topic;
    }
    for (uint32_t i = 0; i < n; i++) {
        struct topology_topic *topic = copartitioned(s, group, i);
        if (step == ADOPT && !has_fixed_count(topic)) topic->partitions = model->partitions;
        if (step == CHECK && topic->partitions != model->partitions)
            report_mismatch(model, topic, out);
    }
}

static void count_tasks(struct topology *t, struct topology_layout *out)
{
    uint64_t id_bytes = 0; /* the stored assignments may repeat an id for each of its tasks */
    for (uint32_t i = 0; i < t->subtopologies_n; i++) {
        struct subtopology *s = &t->subtopologies[i];
        s->tasks = (uint32_t)widest_input(s);
        s->first_task = (uint32_t)out->tasks;
        out->tasks += s->tasks;
        id_bytes += (uint64_t)s->tasks * s->declared->subtopology_id.n;
        widen(&s->changelogs, TOPOLOGY_CHANGELOG, (int32_t)s->tasks);
    }
    out->is_too_large = out->tasks > LIMIT_STREAMS_TASKS || id_bytes > LIMIT_STREAMS_TOPOLOGY_BYTES;
    if (!out->is_too_large) return;
    out->status = STREAMS_INCORRECTLY_PARTITIONED_TOPICS;
    if (out->tasks <= LIMIT_STREAMS_TASKS)
        err_set(&out->detail, "The subtopology ids of all tasks exceed 1 MiB. Use shorter ids.");
    else
        err_set(&out->detail,
                "The topology has %" PRIu64
                " tasks, and the limit is %d. Use fewer partitions, or split the application.",
                out->tasks, LIMIT_STREAMS_TASKS);
}

static void report_counts(const struct topology *t, enum topology_topic_kind kind,
                          struct topology_layout *out)
{
    for (const struct topology_topic *topic = t->topics; topic != NULL; topic = topic->hh.next) {
        int32_t existing = topic->existing_partitions;
        if (topic->kind != kind || existing == 0 || existing == topic->partitions) continue;
        const char *advice =
            "Its state fits only the old count. Return to that, or reset the application and delete its state.dir.";
        if (kind == TOPOLOGY_REPARTITION)
            advice =
                "Stop the application and delete only that topic. Its unprocessed records are lost.";
        else if (topic->is_unconfigured)
            advice =
                "It has no settings. If it was created automatically, stop the application and delete only that topic.";
        err_set(fail(out, STREAMS_INCORRECTLY_PARTITIONED_TOPICS),
                "Internal topic %.*s has %d partitions, but the topology needs %d. %s", NAME(topic),
                existing, topic->partitions, advice);
    }
}

static void compare_with_existing(const struct topology *t, struct topology_layout *out)
{
    uint64_t hash = 0;
    for (const struct topology_topic *topic = t->topics; topic != NULL; topic = topic->hh.next) {
        if (topic->existing_partitions == 0) continue;
        hash += streams_hash((uint64_t)topic->partitions, topic->name);
        out->has_changelog |= topic->kind == TOPOLOGY_CHANGELOG;
    }
    report_counts(t, TOPOLOGY_CHANGELOG, out); /* first, because its remedy covers the other */
    report_counts(t, TOPOLOGY_REPARTITION, out);
    report_missing(t, STREAMS_MISSING_INTERNAL_TOPICS, out);
    if (out->status == STREAMS_READY) out->hash = hash | 1;
}

static bool declares_compaction(const struct topology_topic *topic)
{
    const struct streams_key_value_array *configs = &topic->info->topic_configs;
    for (uint32_t i = 0; i < configs->n; i++)
        if (slice_equal_text(configs->at[i].key, "cleanup.policy"))
            return !slice_equal_text(configs->at[i].value, "delete");
    return false;
}

/* A producer's Metadata request can create a deleted internal topic before the coordinator does. */
static void read_existing(struct topology_topic *topic, const struct cluster_topic *existing,
                          struct topology_layout *out)
{
    topic->existing_partitions = existing != NULL ? (int32_t)existing->partitions_n : 0;
    topic->partitions = topic->info != NULL ? topic->info->partitions : topic->existing_partitions;
    topic->is_settled = topic->is_unconfigured = topic->is_doubtful = false;
    topic->widest_writer = 0;
    if (existing == NULL || has_fixed_count(topic)) return;
    topic->is_unconfigured = existing->configs_n == 0 && topic->info->topic_configs.n > 0;
    topic->is_doubtful =
        existing->partitions_n == 1 || existing->configs_n < topic->info->topic_configs.n;
    if (topic->kind == TOPOLOGY_REPARTITION) {
        topic->is_settled = !topic->is_unconfigured;
        if (topic->is_settled) topic->partitions = topic->existing_partitions;
    } else if (!existing->config.is_compacted && declares_compaction(topic)) {
        err_set(
            &out->detail,
            "Changelog %.*s is not compacted, so retention erases state. Set its cleanup.policy to compact. If it was deleted, its earlier state is lost.",
            NAME(topic));
    }
}

void topology_derive(struct topology *t, const struct cluster *cluster, struct topology_layout *out)
{
    *out = (struct topology_layout){ .status = STREAMS_READY };
    for (struct topology_topic *topic = t->topics; topic != NULL; topic = topic->hh.next)
        read_existing(topic, cluster_topic_by_name(cluster, topic->name), out);
    report_missing(t, STREAMS_MISSING_SOURCE_TOPICS, out);
    for (uint32_t i = 0; i < t->subtopologies_n; i++) note_writer(&t->subtopologies[i]);
    for (uint32_t i = 0; i < t->subtopologies_n; i++) follow_changelogs(&t->subtopologies[i]);
    for (uint32_t i = 0; i < t->subtopologies_n; i++)
        widen(&t->writers_first[i]->sinks, TOPOLOGY_REPARTITION, widest_input(t->writers_first[i]));
    for (enum copartition_step step = ADOPT; step <= CHECK; step++)
        for (uint32_t i = 0; i < t->subtopologies_n; i++) {
            const struct subtopology *s = &t->subtopologies[i];
            for (uint32_t k = 0; k < s->declared->copartition_groups.n; k++)
                copartition(step, s, &s->declared->copartition_groups.at[k], out);
        }
    count_tasks(t, out);
    compare_with_existing(t, out);
}
