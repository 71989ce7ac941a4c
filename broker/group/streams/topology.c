#include "broker/group/streams/topology.h"

#include <stdlib.h>

#include "common/base/siphash.h"
#include "common/config/internal_topic.h"

enum { SUBTOPOLOGY_ID_BYTES_MAX = 255 }; /* every assignment repeats the ids */

uint64_t streams_hash(uint64_t seed, struct slice bytes)
{
    return siphash13(&(struct siphash_secret){ .k0 = seed }, bytes.n > 0 ? bytes : slice_of("", 0));
}

static bool reject(struct err *err, const char *object, struct slice name, const char *fault)
{
    char shown[TRACE_ESCAPED_SIZE];
    err_set(err, "%s %s %s.", object, trace_escape(name, shown), fault);
    return false;
}

static int by_id(const void *x, const void *y)
{
    const struct streams_subtopology *a = x, *b = y;
    return slice_compare(a->subtopology_id, b->subtopology_id);
}

int32_t topology_find_subtopology(const struct topology *t, struct slice id)
{
    const struct streams_subtopology key = { .subtopology_id = id },
                                     *all = t->declared.subtopologies.at;
    if (t->subtopologies_n == 0) return -1;
    const struct streams_subtopology *found =
        bsearch(&key, all, t->subtopologies_n, sizeof key, by_id);
    return found != NULL ? (int32_t)(found - all) : -1;
}

struct topology_topic *topology_find_topic(const struct topology *t, struct slice name)
{
    struct topology_topic *topic;
    HASH_FIND(hh, t->topics, name.at, name.n, topic);
    return topic;
}

bool topology_all_names(const struct streams_topology *declared,
                        bool (*test)(const void *arg, struct slice name), const void *arg)
{
    bool holds = true;
    for (uint32_t i = 0; holds && i < declared->subtopologies.n; i++) {
        const struct streams_subtopology *s = &declared->subtopologies.at[i];
        for (uint32_t k = 0; holds && k < s->source_topics.n; k++)
            holds = test(arg, s->source_topics.at[k]);
        for (uint32_t k = 0; holds && k < s->repartition_sink_topics.n; k++)
            holds = test(arg, s->repartition_sink_topics.at[k]);
        for (uint32_t k = 0; holds && k < s->repartition_source_topics.n; k++)
            holds = test(arg, s->repartition_source_topics.at[k].name);
        for (uint32_t k = 0; holds && k < s->state_changelog_topics.n; k++)
            holds = test(arg, s->state_changelog_topics.at[k].name);
    }
    return holds;
}

/* ---- the graph ---- */

static bool check_name(const void *arg, struct slice name)
{
    struct err *err = *(struct err *const *)arg;
    if (!topic_name_is_valid(name)) return reject(err, "Topic name", name, "is invalid");
    if (internal_topic_named(name) != INTERNAL_TOPIC_NONE)
        return reject(err, "Topic", name, "belongs to the brokers, so a topology cannot use it");
    return true;
}

/* The first use of a name decides the topic's kind and settings. */
static struct topology_topic *topic_of(struct topology *t, struct slice name,
                                       enum topology_topic_kind kind,
                                       const struct streams_topic_info *info)
{
    struct topology_topic *topic = topology_find_topic(t, name);
    if (topic != NULL) return topic;
    topic = arena_alloc(&t->arena, sizeof *topic);
    *topic = (struct topology_topic){ .name = name, .kind = kind, .info = info };
    HASH_ADD_KEYPTR(hh, t->topics, name.at, name.n, topic);
    return topic;
}

static bool add_input(struct topology *t, struct subtopology *s, struct slice name,
                      const struct streams_topic_info *info, struct err *err)
{
    enum topology_topic_kind kind = info != NULL ? TOPOLOGY_REPARTITION : TOPOLOGY_SOURCE;
    struct topology_topic *topic = topic_of(t, name, kind, info);
    if (topic->kind != kind)
        return reject(err, "Topic", name, "is both a source and a repartition topic");
    if (info != NULL && (info->partitions < 0 || info->partitions != topic->info->partitions))
        return reject(err, "Repartition topic", name,
                      "has a negative partition count, or two different ones");
    if (topic->readers != NULL && topic->readers->subtopology == s)
        return reject(err, "Topic", name, "is read twice by one subtopology");
    struct topology_edge *edge = &s->inputs.at[s->inputs.n++];
    *edge = (struct topology_edge){ s, topic, topic->readers };
    topic->readers = edge;
    return true;
}

static bool are_below(const struct int16_array *indexes, uint32_t n)
{
    for (uint32_t i = 0; i < indexes->n; i++)
        if (indexes->at[i] < 0 || (uint32_t)indexes->at[i] >= n) return false;
    return true;
}

static bool check_subtopology(const struct topology *t, uint32_t index, struct err *err)
{
    const struct streams_subtopology *d = &t->declared.subtopologies.at[index];
    const char *fault = NULL;
    for (uint32_t i = 0; i < d->copartition_groups.n; i++) {
        const struct streams_copartition_group *group = &d->copartition_groups.at[i];
        if (!are_below(&group->source_topics, d->source_topics.n) ||
            group->source_topic_regex.n > 0 ||
            !are_below(&group->repartition_source_topics, d->repartition_source_topics.n))
            fault = "has a copartition group with an index out of range";
    }
    if (d->source_topics.n + d->repartition_source_topics.n == 0) fault = "reads no topic";
    if (d->subtopology_id.n > SUBTOPOLOGY_ID_BYTES_MAX) fault = "has an id of more than 255 bytes";
    if (index > 0 && by_id(d - 1, d) == 0) fault = "is declared twice";
    return fault == NULL || reject(err, "Subtopology", d->subtopology_id, fault);
}

static bool add_inputs(struct topology *t, struct subtopology *s, struct err *err)
{
    const struct string_array *sources = &s->declared->source_topics;
    const struct streams_topic_info_array *internal = &s->declared->repartition_source_topics;
    s->unordered_inputs = sources->n + internal->n;
    s->inputs.at = arena_array(&t->arena, s->unordered_inputs, sizeof *s->inputs.at);
    for (uint32_t i = 0; i < sources->n; i++)
        if (!add_input(t, s, sources->at[i], NULL, err)) return false;
    for (uint32_t i = 0; i < internal->n; i++)
        if (!add_input(t, s, internal->at[i].name, &internal->at[i], err)) return false;
    return true;
}

/* A source may be the changelog of its own table. It then remains a source. */
static bool add_outputs(struct topology *t, struct subtopology *s, struct err *err)
{
    const struct streams_subtopology *d = s->declared;
    s->sinks.at = arena_array(&t->arena, d->repartition_sink_topics.n, sizeof *s->sinks.at);
    s->changelogs.at =
        arena_array(&t->arena, d->state_changelog_topics.n, sizeof *s->changelogs.at);
    for (uint32_t i = 0; i < d->repartition_sink_topics.n; i++) {
        struct topology_topic *topic = topology_find_topic(t, d->repartition_sink_topics.at[i]);
        if (topic == NULL || topic->kind != TOPOLOGY_REPARTITION || topic->info->partitions > 0)
            continue; /* its count does not depend on this writer */
        topic->unordered_writers++;
        s->sinks.at[s->sinks.n++] = (struct topology_edge){ s, topic, NULL };
    }
    for (uint32_t i = 0; i < d->state_changelog_topics.n; i++) {
        const struct streams_topic_info *info = &d->state_changelog_topics.at[i];
        if (info->partitions != 0)
            return reject(err, "Changelog topic", info->name, "must not declare a partition count");
        s->changelogs.at[s->changelogs.n++] =
            (struct topology_edge){ s, topic_of(t, info->name, TOPOLOGY_CHANGELOG, info), NULL };
    }
    return true;
}

/* ---- the order in which counts are derived ---- */

struct ordering {
    struct subtopology **ordered, **reached; /* reached: the count of some input is known */
    uint32_t ordered_n, reached_n;
};

static void append(struct ordering *o, struct subtopology *s)
{
    if (!s->is_ordered) o->ordered[o->ordered_n++] = s;
    s->is_ordered = true;
}

/* The topic has a count, which is final once all of its writers are ordered. */
static void reach(struct ordering *o, struct topology_topic *topic)
{
    if (topic->is_reached && topic->unordered_writers > 0) return;
    topic->is_reached = true;
    for (struct topology_edge *e = topic->readers; e != NULL; e = e->next_reader) {
        struct subtopology *s = e->subtopology;
        if (!s->is_reached) o->reached[o->reached_n++] = s;
        s->is_reached = true;
        if (topic->unordered_writers == 0 && --s->unordered_inputs == 0) append(o, s);
    }
}

/* A topological sort. Foreign-key joins form cycles, which are entered at the first subtopology that
 * has an input with a known count. */
static bool order(struct topology *t, struct err *err)
{
    struct ordering o = { .ordered = arena_array(&t->arena, t->subtopologies_n, sizeof *o.ordered),
                          .reached =
                              arena_array(&t->arena, t->subtopologies_n, sizeof *o.reached) };
    t->writers_first = o.ordered;
    for (struct topology_topic *topic = t->topics; topic != NULL; topic = topic->hh.next) {
        if (topic->unordered_writers > 0) continue;
        if (topic->kind == TOPOLOGY_REPARTITION && topic->info->partitions == 0)
            return reject(err, "Repartition topic", topic->name, "has no writer");
        reach(&o, topic);
    }
    for (uint32_t done = 0, entry = 0; done < t->subtopologies_n; done++) {
        while (done == o.ordered_n && entry < o.reached_n) append(&o, o.reached[entry++]);
        if (done == o.ordered_n) {
            err_set(err, "Repartition topics form a cycle without a source or a partition count.");
            return false;
        }
        const struct topology_edges *sinks = &o.ordered[done]->sinks;
        for (uint32_t i = 0; i < sinks->n; i++) {
            sinks->at[i].topic->unordered_writers--;
            reach(&o, sinks->at[i].topic);
        }
    }
    return true;
}

/* ---- the fingerprint ---- */

static uint64_t hash_names(uint64_t seed, const struct string_array *names)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < names->n; i++) sum += streams_hash(seed, names->at[i]);
    return sum;
}

static uint64_t hash_infos(uint64_t seed, const struct streams_topic_info_array *infos)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < infos->n; i++) {
        const struct streams_topic_info *info = &infos->at[i];
        uint64_t settings =
            (uint64_t)info->partitions << 32 | (uint64_t)(uint16_t)info->replication_factor << 16;
        for (uint32_t k = 0; k < info->topic_configs.n; k++)
            settings += streams_hash(streams_hash(0, info->topic_configs.at[k].key),
                                     info->topic_configs.at[k].value);
        sum += streams_hash(seed + settings, info->name);
    }
    return sum;
}

static uint64_t hash_subtopology(const struct streams_subtopology *d)
{
    uint64_t sum = hash_names(1, &d->source_topics) + hash_names(2, &d->repartition_sink_topics) +
                   hash_infos(3, &d->repartition_source_topics) +
                   hash_infos(4, &d->state_changelog_topics);
    for (uint32_t i = 0; i < d->copartition_groups.n; i++) {
        const struct streams_copartition_group *group = &d->copartition_groups.at[i];
        uint64_t names = 0;
        for (uint32_t k = 0; k < group->source_topics.n; k++)
            names += streams_hash(0, d->source_topics.at[group->source_topics.at[k]]);
        for (uint32_t k = 0; k < group->repartition_source_topics.n; k++)
            names += streams_hash(
                0, d->repartition_source_topics.at[group->repartition_source_topics.at[k]].name);
        sum += streams_hash(names, SLICE_NULL);
    }
    return streams_hash(sum, d->subtopology_id);
}

/* ---- its life ---- */

static void copy_declaration(struct topology *t, const struct streams_topology *declared)
{
    struct writer w;
    writer_init(&w, NULL);
    streams_topology_encode(&w, 0, declared);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    struct reader r = reader_of(arena_slice(&t->arena, buf_slice(bytes)));
    buf_unref(bytes);
    streams_topology_decode(&r, 0, &t->arena, &t->declared);
    ASSERT(reader_done(&r) == STATUS_OK);
    t->subtopologies_n = t->declared.subtopologies.n;
    if (t->subtopologies_n > 0)
        qsort(t->declared.subtopologies.at, t->subtopologies_n,
              sizeof *t->declared.subtopologies.at, by_id);
}

static bool build(struct topology *t, struct err *err)
{
    t->subtopologies = arena_array(&t->arena, t->subtopologies_n, sizeof *t->subtopologies);
    t->fingerprint = (uint64_t)t->declared.epoch;
    for (uint32_t i = 0; i < t->subtopologies_n; i++) {
        struct subtopology *s = &t->subtopologies[i];
        s->declared = &t->declared.subtopologies.at[i];
        if (!check_subtopology(t, i, err) || !add_inputs(t, s, err)) return false;
        t->fingerprint += hash_subtopology(s->declared);
    }
    for (uint32_t i = 0; i < t->subtopologies_n; i++)
        if (!add_outputs(t, &t->subtopologies[i], err)) return false;
    return order(t, err);
}

bool topology_check_size(const struct streams_topology *declared, struct err *err)
{
    struct writer measure = writer_counting();
    streams_topology_encode(&measure, 0, declared);
    if (measure.size_bytes <= LIMIT_STREAMS_TOPOLOGY_BYTES) return true;
    err_set(err, "The topology has %zu bytes, and the limit is %zu. Split the application.",
            measure.size_bytes, (size_t)LIMIT_STREAMS_TOPOLOGY_BYTES);
    return false;
}

struct topology *topology_new(const struct streams_topology *declared, struct account *account,
                              struct err *err)
{
    if (!topology_check_size(declared, err) ||
        !topology_all_names(declared, check_name, (const void *)&err))
        return NULL;
    struct topology *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    arena_init(&t->arena, SIZE_MAX); /* in proportion to the size that was just checked */
    t->arena.account = account;
    copy_declaration(t, declared);
    if (build(t, err)) return t;
    topology_free(t);
    return NULL;
}

void topology_free(struct topology *t)
{
    if (t == NULL) return;
    HASH_CLEAR(hh, t->topics);
    arena_close(&t->arena);
    free(t);
}
