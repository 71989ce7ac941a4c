/* GetTopicMetadata, a long poll
 * 1 handle    decode; watched until there is something to say
 * 2 look      at each change: newer metadata, another set of living brokers, no longer leading
 * 3 answer    what is newer; the whole if the change log does not reach back
 *   deadline  the same, with nothing new in it
 *
 * After a large answer the next waits a little: while a topic of thousands of partitions is made, each
 * step of it is news for every broker, and so is each of hundreds of brokers that comes or goes; the leader
 * must hear and plan meanwhile.
 *
 * Who is alive is known by sessions alone and has no version in the tables: what was told last on a
 * connection is remembered with it, and brokers are told again when it has changed. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/api/handlers.h"
#include "controller/state/image.h"
#include "proto/gen/get_topic_metadata.h"
#include "proto/status_code.h"

enum {
    WAIT_MAX_MS = 60000,
    REST_US_PER_PARTITION = 10,
    REST_US_PER_BROKER = 10,
    REST_US_MIN = 1000,
    AGAIN_US = 100000
};

/* caller->user */
struct watcher {
    uint64_t alive_told; /* controller's alive_version in the last answer */
};

struct watch {
    struct request *request;
    struct controller *controller;
    struct get_topic_metadata_request q;
    uint64_t alive_told;
    struct env_timer deadline;
    struct list node;
};

static void on_deadline(struct env_timer *t);

/* ---- what was told on this connection ---- */

static struct watcher *watcher_of(struct caller *caller)
{
    if (caller->user == NULL) caller->user = calloc(1, sizeof(struct watcher));
    ASSERT(caller->user != NULL);
    return caller->user;
}

void watches_forget_caller(struct caller *caller)
{
    free(caller->user);
    caller->user = NULL;
}

/* ---- the answer ---- */

static void answer(struct request *take_r, struct get_topic_metadata_response *a)
{
    struct writer w;
    request_count_error(take_r, a->error_code);
    request_begin_answer(take_r, &w);
    get_topic_metadata_response_encode(&w, 0, a);
    request_answer(take_r, &w);
}

static void answer_no(struct request *take_r, enum status why, const char *text)
{
    struct get_topic_metadata_response a;
    get_topic_metadata_response_init(&a);
    a.error_code = status_code(why);
    a.error_message = slice_of_text(text);
    a.leader_id = controller_leader(controller_of(take_r));
    answer(take_r, &a);
}

void refuse_get_topic_metadata(struct request *take_r, enum status why, const char *text)
{
    answer_no(take_r, why, text);
}

static bool leader_of(void *owner, uint64_t raft_group, int32_t *broker, uint32_t *term)
{
    return sessions_leader(((struct controller *)owner)->sessions, raft_group, broker, term);
}

/* Right after an election a broker not heard of yet is not silent, only new to this leader. */
static bool is_silent(void *owner, int32_t node_id)
{
    struct controller *c = owner;
    struct session_facts f;
    uint64_t leading_ms = env_now_ms(c->env) - c->leading_since_ms;
    if (sessions_find(c->sessions, node_id, &f) && f.heard_ms != 0) return !f.is_alive;
    return leading_ms >= (uint64_t)c->config->broker_session_timeout_ms;
}

static void rest(struct controller *c, const struct cluster_image *told)
{
    uint64_t rest_us = (uint64_t)told->brokers.n * REST_US_PER_BROKER;
    for (uint32_t i = 0; i < told->topics.n; i++)
        rest_us += told->topics.at[i].partitions.n * REST_US_PER_PARTITION;
    if (rest_us >= REST_US_MIN) c->watches_rest_until_us = env_now_us(c->env) + rest_us;
}

static void watch_answer(struct watch *w)
{
    struct request *r = w->request;
    struct controller *c = w->controller;
    struct get_topic_metadata_response a;
    struct image_live live = { .owner = c,
                               .term = metadata_group_term(c->metadata),
                               .leader_of = leader_of,
                               .is_silent = is_silent };
    env_timer_stop(c->env, &w->deadline);
    list_remove(&w->node);
    get_topic_metadata_response_init(&a);
    enum status s = image_build(metadata_group_store(c->metadata), &r->arena, w->q.since_version,
                                w->q.topics.is_null ? NULL : &w->q.topics, &live, &a.image);
    bool knows_alive = w->alive_told == c->alive_version;
    if (s == STATUS_OK && !a.image.are_brokers_full && !knows_alive)
        s = image_add_nodes(metadata_group_store(c->metadata), &r->arena, &live, &a.image);
    if (s != STATUS_OK) {
        TRACE_ERROR(c->env->trace, "cannot build a metadata response status=%s", status_name(s));
        answer_no(r, s, "the metadata exceeds the memory limit of one request");
        return;
    }
    rest(c, &a.image);
    a.leader_id = controller_leader(c);
    if (r->caller != NULL) watcher_of(r->caller)->alive_told = c->alive_version;
    answer(r, &a);
}

static void watch_end(struct watch *w, enum status why)
{
    env_timer_stop(w->controller->env, &w->deadline);
    list_remove(&w->node);
    answer_no(w->request, why, "this controller is not the leader");
}

/* ---- waiting ---- */

static bool has_news(const struct watch *w)
{
    uint64_t version = store_facts(metadata_group_store(w->controller->metadata))->version;
    return w->q.since_version < 0 || version != (uint64_t)w->q.since_version ||
           w->alive_told != w->controller->alive_version;
}

static void on_again(struct env_timer *t)
{
    watches_look(CONTAINER_OF(t, struct controller, watches_again));
}

static void look_again_in(struct controller *c, uint64_t us)
{
    if (!env_timer_is_running(&c->watches_again))
        env_timer_start_us(c->env, &c->watches_again, us, on_again);
}

/* True: it was answered. A leader that has not heard a majority lately says nothing: it may be none. */
static bool look(struct watch *w)
{
    struct controller *c = w->controller;
    uint64_t now_us = env_now_us(c->env);
    if (!controller_leads(c) || c->is_stopping) {
        watch_end(w, STATUS_NOT_LEADER);
        return true;
    }
    if (!has_news(w)) return false;
    if (!metadata_group_may_answer(c->metadata))
        look_again_in(c, AGAIN_US);
    else if (now_us < c->watches_rest_until_us)
        look_again_in(c, c->watches_rest_until_us - now_us);
    else {
        watch_answer(w);
        return true;
    }
    return false;
}

void watches_look(struct controller *c)
{
    LIST_FOR_EACH_SAFE(it, &c->watches)
    {
        look(LIST_ENTRY(it, struct watch, node));
    }
}

void watches_close(struct controller *c)
{
    watches_look(c);
    env_timer_stop(c->env, &c->watches_again);
}

static void on_deadline(struct env_timer *t)
{
    struct watch *w = CONTAINER_OF(t, struct watch, deadline);
    if (!controller_leads(w->controller) || !metadata_group_may_answer(w->controller->metadata))
        watch_end(w, STATUS_NOT_LEADER);
    else
        watch_answer(w);
}

void serve_get_topic_metadata(struct request *take_r)
{
    struct watch *w = arena_alloc(&take_r->arena, sizeof *w);
    request_let_pass(take_r); /* signs of life */
    get_topic_metadata_request_decode(&take_r->body, 0, &take_r->arena, &w->q);
    if (reader_done(&take_r->body) != STATUS_OK) {
        request_hang_up(take_r, "malformed GetTopicMetadata request");
        return;
    }
    w->request = take_r;
    w->controller = controller_of(take_r);
    if (take_r->caller != NULL) w->alive_told = watcher_of(take_r->caller)->alive_told;
    int32_t wait_ms = w->q.max_wait_ms < 0 ? 0 : w->q.max_wait_ms;
    list_init(&w->node);
    list_push_back(&w->controller->watches, &w->node);
    if (look(w)) return;
    env_timer_start(w->controller->env, &w->deadline,
                    (uint64_t)(wait_ms < WAIT_MAX_MS ? wait_ms : WAIT_MAX_MS), on_deadline);
}
