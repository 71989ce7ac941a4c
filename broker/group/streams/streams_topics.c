/* Whether the topics of a streams group are ready, and which internal ones to create when. */
#include "broker/group/streams/streams_group_impl.h"
#include "broker/metadata/cluster_mirrors.h"
#include "proto/mirror_selection.h"

enum {
    CREATION_TIMEOUT_MS = 20000, /* longer than the request can take */
    CREATION_RETRY_MS = 3000,
    METADATA_DELAY_MS = 500, /* for created topics to appear here */
};

void streams_refresh_layout(struct streams_group *g)
{
    uint64_t version = cluster_version(g->base.all->cluster);
    if (g->topology == NULL || (g->base.topics_version == version && version != 0)) return;
    g->base.topics_version = version;
    topology_derive(g->topology, g->base.all->cluster, &g->layout);
    if (g->layout.status != STREAMS_MISSING_INTERNAL_TOPICS) g->creation_error.text[0] = '\0';
}

bool streams_awaits_metadata(const struct streams_group *g)
{
    const struct cluster *cluster = g->base.all->cluster;
    bool is_older = cluster_version(cluster) < g->metadata_version;
    if (g->layout.status == STREAMS_READY) return is_older && g->layout.hash != g->base.topics_hash;
    return is_older || cluster_is_incomplete(cluster);
}

void streams_layout_detail(const struct streams_group *g, struct err *out)
{
    const char *error = g->creation_error.text;
    err_set(out, "%s%s%s", g->layout.detail.text, error[0] != '\0' ? " " : "", error);
}

static bool lacks_internal_topics(const struct streams_group *g)
{
    return g->layout.status == STREAMS_MISSING_INTERNAL_TOPICS && !streams_awaits_metadata(g);
}

bool streams_group_awaits_topics(struct streams_group *g)
{
    streams_refresh_layout(g);
    return lacks_internal_topics(g) && g->creation_error.text[0] == '\0';
}

bool streams_group_is_blocked(const struct streams_group *g, struct err *reason)
{
    if (g->topology == NULL || g->layout.status == STREAMS_READY || streams_awaits_metadata(g))
        return false;
    streams_layout_detail(g, reason);
    if (!lacks_internal_topics(g)) return true;
    return g->creation_error.text[0] != '\0' && !g->is_creation_throttled;
}

const char *streams_group_risk(const struct streams_group *g)
{
    const char *detail = g->layout.detail.text;
    return g->layout.status == STREAMS_READY && detail[0] != '\0' ? detail : NULL;
}

/* An empty topic of that name would keep the mirror from copying the application's state. */
static bool is_left_to_mirror(const struct cluster *cluster, struct slice topic, struct err *err)
{
    const struct stored_mirror_array *mirrors = cluster_mirrors(cluster);
    char name[TRACE_ESCAPED_SIZE];
    for (uint32_t i = 0; i < mirrors->n; i++) {
        const struct stored_mirror *m = &mirrors->at[i];
        if (m->phase >= MIRROR_PHASE_ENDING || !mirror_selects_topic(&m->selection, topic))
            continue;
        err_set(
            err,
            "They are not created while mirror %s selects them. Wait for the copies, or exclude them from the mirror.",
            trace_escape(m->name, name));
        return true;
    }
    return false;
}

static bool describe_creation(const struct topology_topic *topic, struct arena *a,
                              struct create_topics_topic *out)
{
    const struct streams_topic_info *info = topic->info;
    out->name = topic->name;
    out->num_partitions = topic->partitions;
    out->replication_factor =
        (int16_t)(info->replication_factor == 0 ? -1 : info->replication_factor);
    if (!create_topics_config_array_init(&out->configs, a, info->topic_configs.n)) return false;
    for (uint32_t i = 0; i < info->topic_configs.n; i++) {
        out->configs.at[i].name = info->topic_configs.at[i].key;
        out->configs.at[i].value = info->topic_configs.at[i].value;
    }
    return true;
}

static void warn_of_lost_changelog(const struct streams_group *g,
                                   const struct topology_topic *topic)
{
    char name[TRACE_ESCAPED_SIZE];
    TRACE_WARN(g->base.all->trace,
               "recreating a deleted changelog, whose state is lost consumer_group=%s topic=%.*s",
               trace_escape(buf_slice(g->base.name), name), (int)topic->name.n,
               (const char *)topic->name.at);
}

bool streams_group_take_missing(struct streams_group *g, uint64_t now_ms, struct arena *a,
                                struct create_topics_topic_array *out)
{
    struct err err;
    streams_refresh_layout(g);
    if (!lacks_internal_topics(g) || now_ms < g->creation_due_ms ||
        !create_topics_topic_array_init(out, a, HASH_COUNT(g->topology->topics)))
        return false;
    out->n = 0;
    const struct topology_topic *changelog = NULL;
    for (const struct topology_topic *t = g->topology->topics; t != NULL; t = t->hh.next) {
        if (t->existing_partitions > 0) continue;
        if (is_left_to_mirror(g->base.all->cluster, t->name, &err)) {
            streams_group_created(g, err.text, false, now_ms);
            return false;
        }
        if (!describe_creation(t, a, &out->at[out->n++])) return false;
        if (t->kind == TOPOLOGY_CHANGELOG) changelog = t;
    }
    if (changelog != NULL && g->was_ready && g->creation_error.text[0] == '\0')
        warn_of_lost_changelog(g, changelog);
    g->creation_due_ms = now_ms + CREATION_TIMEOUT_MS;
    return true;
}

void streams_group_created(struct streams_group *g, const char *error, bool is_throttled,
                           uint64_t now_ms)
{
    bool is_relevant = error != NULL && g->layout.status == STREAMS_MISSING_INTERNAL_TOPICS;
    err_set(&g->creation_error, "%s", is_relevant ? error : "");
    g->is_creation_throttled = is_throttled;
    g->creation_due_ms = now_ms + (error != NULL ? CREATION_RETRY_MS : METADATA_DELAY_MS);
}
