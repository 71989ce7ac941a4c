#include "controller/recovery/survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/rpc/call.h"
#include "common/rpc/mesh.h"
#include "proto/gen/api.h"
#include "proto/gen/get_cached_metadata.h"

enum { SURVEY_MS = 10000, ROUND_MS = 100 };

struct surveyed_broker {
    int32_t node_id;
    struct survey *survey;
    struct call call;
    bool is_asking, has_responded;
    bool is_empty; /* it responded, but has no metadata */
    UT_hash_handle hh;
};

struct survey {
    struct survey_opts opts;
    struct survey_result result;
    struct acquaintances *known;
    struct mesh *mesh;
    struct surveyed_broker *brokers;
    struct arena arena; /* of `newest` */
    struct get_cached_metadata_response newest;
    struct env_timer round;
    uint64_t deadline_ms;
    bool is_closing;
};

static struct process_id process_of(int32_t node_id)
{
    return (struct process_id){ .node_id = node_id, .role = PROCESS_BROKER };
}

static bool is_active(const struct cluster_image_broker *b)
{
    return b->state == CLUSTER_IMAGE_BROKER_STATE_ACTIVE ||
           b->state == CLUSTER_IMAGE_BROKER_STATE_SILENT;
}

static struct surveyed_broker *broker_of_id(struct survey *s, int32_t node_id)
{
    struct surveyed_broker *b = NULL;
    HASH_FIND(hh, s->brokers, &node_id, sizeof node_id, b);
    if (b != NULL) return b;
    b = malloc(sizeof *b);
    ASSERT(b != NULL);
    *b = (struct surveyed_broker){ .node_id = node_id, .survey = s };
    HASH_ADD(hh, s->brokers, node_id, sizeof b->node_id, b);
    return b;
}

static void connect_to(struct survey *s, const struct cluster_image_broker *b)
{
    for (uint32_t i = 0; i < b->listeners.n; i++) {
        const struct listener_address *l = &b->listeners.at[i];
        if (!slice_equal_text(l->name, "control")) continue;
        struct env_address at = { .port = l->port };
        slice_to_text(l->host, at.host, sizeof at.host);
        mesh_want(s->mesh, process_of(b->node_id), &at);
    }
}

/* The response's bytes are copied first, because the decoded image points into them. */
static void on_response(struct call *c, enum status result, struct reader *body)
{
    struct surveyed_broker *b = CONTAINER_OF(c, struct surveyed_broker, call);
    struct survey *s = b->survey;
    b->is_asking = false;
    if (result != STATUS_OK || s->is_closing) return;
    struct arena arena;
    struct get_cached_metadata_response a;
    size_t size_bytes = reader_left(body);
    arena_init(&arena, LIMIT_PEER_FRAME_BYTES * 10);
    uint8_t *copy = arena_alloc(&arena, size_bytes + 1);
    ASSERT(copy != NULL);
    memcpy(copy, read_raw(body, size_bytes).at, size_bytes);
    struct reader r = reader_of(slice_of(copy, size_bytes));
    get_cached_metadata_response_decode(&r, 0, &arena, &a);
    b->has_responded = reader_done(&r) == STATUS_OK && a.error_code == 0 && a.version != 0;
    b->is_empty = reader_done(&r) == STATUS_OK && a.error_code == 0 && a.version == 0;
    if (b->has_responded && uuid_is_zero(s->opts.self->cluster_id))
        s->opts.self->cluster_id = a.image.cluster_id;
    if (b->has_responded && a.image.version > s->result.newest->version && a.image.is_full &&
        uuid_equal(a.image.cluster_id, s->opts.self->cluster_id)) {
        arena_close(&s->arena);
        s->arena = arena;
        s->newest = a;
        s->result.newest = &s->newest.image;
    } else {
        arena_close(&arena);
    }
}

static void ask(struct survey *s, struct surveyed_broker *b)
{
    struct get_cached_metadata_request q = { .since_version = s->result.newest->version };
    struct writer w;
    b->is_asking = true;
    call_begin(&b->call, mesh_link(s->mesh, process_of(b->node_id)), API_GET_CACHED_METADATA, 0,
               &w);
    get_cached_metadata_request_encode(&w, 0, &q);
    call_send(&b->call, &w, SURVEY_MS, on_response);
}

static void note_silent(struct survey *s, const struct surveyed_broker *b)
{
    int32_t node_id = b->node_id;
    char address[LIMIT_ADDRESS];
    char *text = s->result.silent.text;
    size_t length = strlen(text);
    const char *refusal = mesh_refusal(s->mesh, process_of(node_id));
    if (refusal == NULL && b->is_empty) refusal = "it has no metadata";
    snprintf(text + length, sizeof s->result.silent.text - length, "%sbroker %d at %s (%s)",
             length > 0 ? ", " : "", node_id, mesh_name(s->mesh, process_of(node_id), address),
             refusal != NULL ? refusal : "no response");
}

static void on_round(struct env_timer *t)
{
    struct survey *s = CONTAINER_OF(t, struct survey, round);
    const struct cluster_image *newest = s->result.newest;
    bool is_late = env_now_ms(s->opts.env) >= s->deadline_ms;
    s->result = (struct survey_result){ .newest = newest };
    for (uint32_t i = 0; i < newest->brokers.n; i++) {
        if (!is_active(&newest->brokers.at[i])) continue;
        struct surveyed_broker *b = broker_of_id(s, newest->brokers.at[i].node_id);
        s->result.brokers++;
        s->result.responded += b->has_responded;
        if (b->has_responded) continue;
        connect_to(s, &newest->brokers.at[i]);
        note_silent(s, b);
        if (!is_late && !b->is_asking && mesh_is_up(s->mesh, process_of(b->node_id))) ask(s, b);
    }
    s->is_closing = is_late || s->result.responded == s->result.brokers ||
                    (s->opts.ends_at_majority && survey_has_majority(&s->result));
    if (s->is_closing)
        mesh_close(s->mesh, s->opts.cb, s->opts.owner);
    else
        env_timer_start(s->opts.env, t, ROUND_MS, on_round);
}

/* The rounds look at the links, so the mesh's events are not needed. */
static void on_up(void *owner, struct process_id p, const struct greeting *theirs)
{
}

static void on_down(void *owner, struct process_id p, bool proven_dead)
{
}

static void on_writable(void *owner, struct process_id p)
{
}

struct survey *survey_start(const struct survey_opts *opts)
{
    static const struct mesh_events events = { on_up, on_down, on_writable };
    struct survey *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    opts->self->standing = STANDING_RECOVERING;
    s->result.newest = opts->backup;
    s->deadline_ms = env_now_ms(opts->env) + SURVEY_MS;
    arena_init(&s->arena, 0);
    s->known = acquaintances_new(opts->env);
    s->mesh = mesh_new(&(struct mesh_opts){ .env = opts->env,
                                            .account = opts->account,
                                            .self = opts->self,
                                            .known = s->known,
                                            .events = &events });
    env_timer_start(opts->env, &s->round, 0, on_round);
    return s;
}

const struct survey_result *survey_result(const struct survey *s)
{
    return &s->result;
}

void survey_free(struct survey *s)
{
    if (s == NULL) return;
    mesh_free(s->mesh);
    acquaintances_free(s->known);
    struct surveyed_broker *b = s->brokers;
    HASH_CLEAR(hh, s->brokers);
    while (b != NULL) {
        struct surveyed_broker *next = b->hh.next;
        free(b);
        b = next;
    }
    arena_close(&s->arena);
    free(s);
}
