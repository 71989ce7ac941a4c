/* What a streams group tells tools and the offset APIs about itself. */
#include "broker/group/streams/streams_group_impl.h"

/* In Kafka Streams a topic has one reader. With very many, a commit needs the current epoch. */
enum { READERS_CHECKED_MAX = 8 };

static const struct topology_edge *readers_of(const struct streams_group *g, struct slice name)
{
    const struct topology_topic *topic =
        g->topology != NULL ? topology_find_topic(g->topology, name) : NULL;
    return topic != NULL ? topic->readers : NULL;
}

bool streams_group_had(const struct streams_group *g, struct slice member_id, int32_t epoch,
                       struct slice topic, int32_t partition)
{
    const struct topology_edge *e = readers_of(g, topic);
    for (int i = 0; e != NULL && i < READERS_CHECKED_MAX; i++, e = e->next_reader) {
        uint32_t subtopology = (uint32_t)(e->subtopology - g->topology->subtopologies);
        if (modern_group_had(&g->base, member_id, epoch, task_of(subtopology, partition)))
            return true;
    }
    return false;
}

bool streams_group_reads(const struct streams_group *g, struct slice topic)
{
    return readers_of(g, topic) != NULL;
}

const struct topology *streams_group_topology(const struct streams_group *g)
{
    return g->topology;
}

void streams_group_facts(const struct streams_group *g, struct modern_facts *out)
{
    modern_group_facts(&g->base, out);
    out->assignor = STREAMS_ASSIGNOR;
    if (out->members == 0 || g->base.topics_hash != 0) return;
    out->state = "NotReady";
    out->is_stable = false;
}

static bool describe_topics(const struct streams_group *g,
                            const struct streams_topic_info_array *declared, struct arena *a,
                            struct streams_topic_info_array *out)
{
    bool has_counts =
        g->layout.status == STREAMS_READY || g->layout.status == STREAMS_MISSING_INTERNAL_TOPICS;
    if (!streams_topic_info_array_init(out, a, declared->n)) return false;
    for (uint32_t i = 0; i < declared->n; i++) {
        out->at[i] = declared->at[i];
        if (has_counts)
            out->at[i].partitions =
                topology_find_topic(g->topology, declared->at[i].name)->partitions;
    }
    return true;
}

static bool describe_topology(const struct streams_group *g, struct arena *a,
                              struct streams_group_describe_topology *out)
{
    if (g->topology == NULL) return true;
    out->epoch = g->topology->declared.epoch;
    if (!streams_group_describe_subtopology_array_init(&out->subtopologies, a,
                                                       g->topology->subtopologies_n))
        return false;
    for (uint32_t i = 0; i < out->subtopologies.n; i++) {
        const struct streams_subtopology *d = g->topology->subtopologies[i].declared;
        struct streams_group_describe_subtopology *row = &out->subtopologies.at[i];
        row->subtopology_id = d->subtopology_id;
        row->source_topics = d->source_topics;
        row->repartition_sink_topics = d->repartition_sink_topics;
        if (!describe_topics(g, &d->state_changelog_topics, a, &row->state_changelog_topics) ||
            !describe_topics(g, &d->repartition_source_topics, a, &row->repartition_source_topics))
            return false;
    }
    return true;
}

static bool describe_member(const struct streams_group *g, struct streams_member *m,
                            struct arena *a, struct streams_group_describe_member *out)
{
    out->member_id = m->base.id;
    out->member_epoch = m->base.epoch;
    out->instance_id = m->metadata.instance_id;
    out->rack_id = m->metadata.rack_id;
    out->client_id = m->metadata.client_id;
    out->client_host = m->metadata.client_host;
    out->topology_epoch = m->metadata.topology_epoch;
    out->process_id = m->metadata.process_id;
    out->user_endpoint = m->metadata.user_endpoint;
    out->client_tags = m->metadata.client_tags;
    return task_offsets_write(&m->offsets, g->topology, a, &out->task_offsets) &&
           task_offsets_write(&m->end_offsets, g->topology, a, &out->task_end_offsets) &&
           streams_member_write(g, m, STAGE_ASSIGNED, a, &out->assignment) &&
           streams_member_write(g, m, STAGE_TARGET, a, &out->target_assignment);
}

bool streams_group_describe(struct streams_group *g, struct arena *a,
                            struct streams_group_describe_group *out)
{
    struct modern_facts facts;
    struct err status = { "" };
    streams_refresh_layout(g);
    streams_group_facts(g, &facts);
    if (!streams_awaits_metadata(g)) streams_layout_detail(g, &status);
    if (g->members_to_stop > 0) err_set(&status, STREAMS_SHUTDOWN_DETAIL, g->shutdown_member);
    out->state = slice_of_text(facts.state);
    out->epoch = facts.epoch;
    out->assignment_epoch = facts.target_epoch;
    out->assignor = slice_of_text(facts.assignor);
    out->last_rebalance = slice_of_text(facts.why);
    out->status = arena_slice(a, slice_of_text(status.text));
    out->topology = arena_alloc(a, sizeof *out->topology);
    if (slice_is_null(out->status) || out->topology == NULL ||
        !describe_topology(g, a, out->topology) ||
        !streams_group_describe_member_array_init(&out->members, a, facts.members))
        return false;
    uint32_t i = 0;
    LIST_FOR_EACH(node, &g->base.members)
    {
        if (!describe_member(g, streams_member_at(node), a, &out->members.at[i++])) return false;
    }
    return true;
}
