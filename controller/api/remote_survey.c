#include "controller/api/remote_survey.h"

#include "common/node/node_remote.h"
#include "common/rpc/call.h"
#include "common/security/backup_cipher.h"
#include "controller/api/remote_requests.h"
#include "controller/state/query.h"
#include "proto/gen/api.h"

enum { TIMEOUT_MS = 3000 };

enum member_state { MEMBER_DONE, MEMBER_CALLING, MEMBER_PROBING };

struct survey_member {
    struct remote_survey *survey;
    uint32_t index;
    enum member_state state;
    struct call call;
    struct bucket_probe_waiter probe; /* of this controller itself */
};

/* NULL if the arena is full. */
static struct backup_report *key_report(const struct controller *c, struct arena *arena)
{
    struct {
        struct backup_report report;
        char key_id[BACKUP_KEY_ID_SIZE];
        struct err error;
    } *own = arena_alloc(arena, sizeof *own);
    if (own == NULL) return NULL;
    (void)backup_key_id(c->env, c->config->remote.backup_key_file, own->key_id, &own->error);
    own->report.key_id = slice_of_text(own->key_id);
    own->report.key_error = slice_of_text(own->error.text);
    return &own->report;
}

void serve_remote_report(struct request *take_r)
{
    if (REQUEST_DECODED(take_r, remote_report)->job == NULL) {
        node_handle_remote_report(take_r);
        return;
    }
    const struct controller *c = controller_of(take_r);
    struct remote_report_response a = { .bucket = bucket_report(c->node.bucket),
                                        .backup = key_report(c, &take_r->arena) };
    REQUEST_RESPOND(take_r, remote_report, &a);
}

static void on_all_done(struct env_deferred *d)
{
    struct remote_survey *s = CONTAINER_OF(d, struct remote_survey, done);
    if (s->call != NULL) s->call->request->on_gone = NULL;
    s->on_done(s);
}

/* `problem` is NULL if the member's response has been stored. */
static void finish(struct survey_member *m, const char *problem)
{
    struct remote_survey *s = m->survey;
    struct remote_node *node = &s->nodes.at[m->index];
    struct remote_report_response *response = &s->responses[m->index];
    if (problem != NULL) {
        remote_report_response_init(response);
        node->problem = slice_of_text(problem);
    }
    node->bucket = response->bucket;
    node->steps = response->steps;
    m->state = MEMBER_DONE;
    if (--s->waiting == 0) env_defer(s->controller->env, &s->done, on_all_done);
}

static void store_response(struct survey_member *m, struct slice bytes)
{
    struct arena *arena = m->survey->arena;
    struct reader copy = reader_of(arena_slice(arena, bytes));
    remote_report_response_decode(&copy, 0, arena, &m->survey->responses[m->index]);
    finish(m, reader_done(&copy) == STATUS_OK
                  ? NULL
                  : "its report exceeds the memory limit of a request; ask for one topic");
}

static void on_response(struct call *call, enum status result, struct reader *body)
{
    struct survey_member *m = CONTAINER_OF(call, struct survey_member, call);
    if (result == STATUS_OK)
        store_response(m, read_rest(body));
    else
        finish(m, "it did not respond");
}

static void on_probed(struct bucket_probe_waiter *w, struct remote_check_step_array steps)
{
    struct survey_member *m = CONTAINER_OF(w, struct survey_member, probe);
    struct arena *arena = m->survey->arena;
    struct remote_report_response *own = &m->survey->responses[m->index];
    own->bucket = bucket_report(m->survey->controller->node.bucket);
    own->bucket.message = arena_slice(arena, own->bucket.message);
    bool fits = !slice_is_null(own->bucket.message) &&
                remote_check_step_array_init(&own->steps, arena, steps.n);
    for (uint32_t i = 0; fits && i < steps.n; i++) {
        own->steps.at[i] = steps.at[i]; /* the names are literals */
        own->steps.at[i].message = arena_slice(arena, steps.at[i].message);
        fits = !slice_is_null(own->steps.at[i].message);
    }
    finish(m, fits ? NULL : "its report exceeds the memory limit of a request");
}

static void ask(struct survey_member *m, const struct remote_report_request *q)
{
    struct node *self = &m->survey->controller->node;
    const struct remote_node *node = &m->survey->nodes.at[m->index];
    struct process_id peer = { node->node_id, node->role == NODE_ROLE_BROKER ? PROCESS_BROKER
                                                                             : PROCESS_CONTROLLER };
    bool is_self =
        peer.role == PROCESS_CONTROLLER && peer.node_id == self->identity.process.node_id;
    bool is_check = q->action == REMOTE_REPORT_ACTION_CHECK;
    if (is_self && is_check && self->bucket != NULL) {
        m->state = MEMBER_PROBING;
        m->probe.cb = on_probed;
        node_probe_bucket(self, &m->probe);
    } else if (is_self) {
        if (q->job != NULL)
            m->survey->responses[m->index].backup =
                key_report(m->survey->controller, m->survey->arena);
        on_probed(&m->probe, (struct remote_check_step_array){ 0 });
    } else if (!mesh_is_up(self->mesh, peer)) {
        finish(m, "it is not connected");
    } else {
        struct writer w;
        m->state = MEMBER_CALLING;
        call_begin(&m->call, mesh_link(self->mesh, peer), API_REMOTE_REPORT, 0, &w);
        remote_report_request_encode(&w, 0, q);
        call_send(&m->call, &w, TIMEOUT_MS + (is_check ? BUCKET_PROBE_MS : 0), on_response);
    }
}

/* The calls end by themselves when the controller stops, but its own probe would delay that. */
static void on_gone(struct request *r)
{
    struct remote_survey *s = r->user;
    for (struct survey_member *m = s->members; m < s->members + s->nodes.n; m++) {
        if (m->state != MEMBER_PROBING) continue;
        bucket_probe_leave(&m->probe);
        finish(m, "the client has disconnected");
    }
}

static void add_node(struct remote_survey *s, enum node_role role, int32_t node_id)
{
    for (uint32_t i = 0; i < s->nodes.n; i++) /* a controller that is being replaced has two rows */
        if (s->nodes.at[i].role == role && s->nodes.at[i].node_id == node_id) return;
    struct remote_node *node = &s->nodes.at[s->nodes.n];
    remote_node_init(node);
    node->role = role;
    node->node_id = node_id;
    s->members[s->nodes.n] = (struct survey_member){ .survey = s, .index = s->nodes.n };
    s->nodes.n++;
}

bool remote_survey_start(struct remote_survey *s, const struct remote_report_request *q)
{
    struct arena *arena = s->arena;
    struct store *store = metadata_group_store(s->controller->metadata);
    struct controller_rows controllers;
    struct broker_rows brokers;
    if (query_controllers(store, arena, &controllers) != STATUS_OK ||
        query_brokers(store, arena, &brokers) != STATUS_OK)
        return false;
    size_t capacity = controllers.n + brokers.n;
    s->nodes.at = arena_array(arena, capacity, sizeof *s->nodes.at);
    s->responses = arena_array(arena, capacity, sizeof *s->responses);
    s->members = arena_array(arena, capacity, sizeof *s->members);
    if (s->nodes.at == NULL || s->responses == NULL || s->members == NULL) return false;
    for (size_t i = 0; i < controllers.n; i++)
        add_node(s, NODE_ROLE_CONTROLLER, controllers.at[i].node_id);
    for (size_t i = 0; i < brokers.n; i++)
        if (brokers.at[i].state != BROKER_REMOVED)
            add_node(s, NODE_ROLE_BROKER, brokers.at[i].node_id);
    ASSERT(s->nodes.n > 0);
    s->waiting = s->nodes.n;
    if (s->call != NULL) {
        s->call->request->user = s;
        s->call->request->on_gone = on_gone;
    }
    for (uint32_t i = 0; i < s->nodes.n; i++) ask(&s->members[i], q);
    return true;
}

void remote_survey_forget(struct remote_survey *s)
{
    ASSERT(s->waiting == 0);
    env_defer_cancel(&s->done);
}
