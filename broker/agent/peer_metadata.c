/* A broker without controllers asks one linked peer after another:
 *
 * 1. It sends GetCachedMetadata with its own version.
 * 2. The peer includes its image only if its access tables have changed after that version. A
 *    forced recovery counts as such a change.
 * 3. The broker takes the whole image like one from a controller, so its disk still holds one exact
 *    version of the metadata.
 *
 * A failed call is not repeated, because the next peer's turn follows. */
#include "broker/agent/peer_metadata.h"

#include "broker/agent/agent_impl.h"
#include "common/base/feature_level.h"
#include "proto/gen/api.h"
#include "proto/gen/get_cached_metadata.h"

enum {
    ASK_EVERY_MS = 250,
    IDLE_MS = 1000,
    ASK_TIMEOUT_MS = 30000,
    UNANSWERED_MS = 2000, /* a broker with controllers has a response to a heartbeat by then */
};
#define IMAGE_ARENA_BYTES MIB(2048)

static void on_timer(struct env_timer *t);

static bool may_have_missed_rules(const struct agent *a)
{
    return cluster_access(a->opts.cluster) != NULL &&
           (a->is_access_withheld || session_unanswered_ms(a->session) >= UNANSWERED_MS);
}

struct search {
    const struct agent *agent;
    struct link *link;
    int32_t node_id;
};

/* Orders the brokers after the one that was asked last first. */
static uint32_t distance(const struct search *s, int32_t node_id)
{
    return (uint32_t)node_id - (uint32_t)s->agent->peer_metadata.asked - 1;
}

/* An older program would close the link on this request from a broker. */
static void consider(void *arg, struct process_id p, struct link *k)
{
    struct search *s = arg;
    const struct greeting *peer = acquaintances_find(s->agent->opts.node->known, p);
    if (p.role != PROCESS_BROKER || !link_is_up(k) || peer == NULL ||
        peer->feature_level_max < FEATURE_LEVEL_8)
        return;
    if (s->link != NULL && distance(s, s->node_id) < distance(s, p.node_id)) return;
    s->link = k;
    s->node_id = p.node_id;
}

/* A lower term is that of controllers which a recovery has left behind. */
static void take_response(struct agent *a, struct reader *body)
{
    struct arena arena;
    struct get_cached_metadata_response r;
    arena_init(&arena, IMAGE_ARENA_BYTES);
    get_cached_metadata_response_decode(body, 0, &arena, &r);
    if (reader_done(body) == STATUS_OK && r.error_code == 0 && r.image.is_full &&
        r.image.version > cluster_version(a->opts.cluster) &&
        r.image.term >= cluster_term(a->opts.cluster) && may_have_missed_rules(a) &&
        session_apply(a->session, &r.image, NULL) == STATUS_OK)
        TRACE_INFO(a->env->trace, "took newer metadata from a peer broker=%d version=%llu",
                   a->peer_metadata.asked, (unsigned long long)r.image.version);
    arena_close(&arena);
}

static void on_response(struct call *c, enum status result, struct reader *body)
{
    struct agent *a = CONTAINER_OF(c, struct agent, peer_metadata.call);
    a->peer_metadata.is_calling = false;
    if (result == STATUS_OK && !a->peer_metadata.is_stopped) take_response(a, body);
}

static void ask_next_peer(struct agent *a)
{
    struct peer_metadata *x = &a->peer_metadata;
    struct search next = { .agent = a };
    struct writer w;
    mesh_each(a->opts.node->mesh, consider, &next);
    if (next.link == NULL) return;
    x->asked = next.node_id;
    x->is_calling = true;
    call_begin(&x->call, next.link, API_GET_CACHED_METADATA, 0, &w);
    get_cached_metadata_request_encode(&w, 0,
                                       &(struct get_cached_metadata_request){
                                           .since_version = cluster_version(a->opts.cluster) });
    call_send(&x->call, &w, ASK_TIMEOUT_MS, on_response);
}

static void on_timer(struct env_timer *t)
{
    struct agent *a = CONTAINER_OF(t, struct agent, peer_metadata.timer);
    agent_review_access(a);
    if (may_have_missed_rules(a) && !a->peer_metadata.is_calling) ask_next_peer(a);
    peer_metadata_start(a);
}

void peer_metadata_start(struct agent *a)
{
    if (may_have_missed_rules(a))
        env_timer_start(a->env, &a->peer_metadata.timer, ASK_EVERY_MS, on_timer);
    else
        env_timer_start_coarse(a->env, &a->peer_metadata.timer, IDLE_MS, on_timer);
}

void peer_metadata_stop(struct agent *a)
{
    a->peer_metadata.is_stopped = true;
    env_timer_stop(a->env, &a->peer_metadata.timer);
    if (a->peer_metadata.is_calling) call_cancel(&a->peer_metadata.call);
}
