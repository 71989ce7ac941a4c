#include "tests/sim/cluster/restore_admin.h"

#include "common/rpc/client.h"
#include "controller/controller.h"
#include "controller/state/restore_state.h"
#include "proto/gen/api.h"
#include "proto/status_code.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

enum { REQUEST_MS = 5000, PAUSE_MS = 100, STARTS_MAX = 20 };

struct restore_ask {
    struct ask ask;
    struct restore_cluster_request request;
    struct arena *arena;
    struct restore_cluster_response response;
    bool is_done, is_answered;
};

static uint64_t now_ms(struct served_cluster *c)
{
    return sim_now_ms(flotilla_sim(c->f));
}

static void encode(struct ask *a, struct writer *w)
{
    restore_cluster_request_encode(w, 0, &CONTAINER_OF(a, struct restore_ask, ask)->request);
}

static bool is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    enum status s = status_of_code(read_int16(&body));
    *leader_id = -1;
    return s == STATUS_NOT_LEADER || s == STATUS_NOT_READY;
}

static void on_response(struct ask *a, enum status result, struct reader *body)
{
    struct restore_ask *x = CONTAINER_OF(a, struct restore_ask, ask);
    x->is_done = true;
    x->is_answered = result == STATUS_OK;
    if (!x->is_answered) return;
    struct reader r = reader_of(arena_slice(x->arena, read_rest(body)));
    restore_cluster_response_decode(&r, 0, x->arena, &x->response);
    ASSERT(reader_done(&r) == STATUS_OK);
}

struct restore_cluster_response
restore_admin_send(struct served_cluster *c, struct restore_cluster_request q, struct arena *arena)
{
    q.token = now_ms(c);
    for (uint64_t start_ms = now_ms(c); now_ms(c) < start_ms + RESTORE_WAIT_MS;
         flotilla_run(c->f, PAUSE_MS)) {
        struct restore_ask x = { .ask = { .api_key = API_RESTORE_CLUSTER,
                                          .is_idempotent = true,
                                          .timeout_ms = REQUEST_MS,
                                          .encode = encode,
                                          .is_not_leading = is_not_leading,
                                          .cb = on_response },
                                 .request = q,
                                 .arena = arena };
        ask_start(sysadmin_client(c->admin), &x.ask);
        while (!x.is_done) flotilla_run(c->f, 5);
        if (x.is_answered && x.response.state != RESTORE_CLUSTER_STATE_READING &&
            x.response.state != RESTORE_CLUSTER_STATE_WAITING)
            return x.response;
    }
    kafka_fail(c->client, "RestoreCluster gets no result");
}

struct restore_cluster_response
restore_admin_ask(struct served_cluster *c, enum restore_cluster_action action, struct arena *arena)
{
    return restore_admin_send(c, (struct restore_cluster_request){ .action = action }, arena);
}

void restore_admin_start(struct served_cluster *c)
{
    restore_admin_start_with(c, (struct restore_cluster_request){
                                    .action = RESTORE_CLUSTER_ACTION_START, .is_confirmed = true });
}

void restore_admin_start_with(struct served_cluster *c, struct restore_cluster_request q)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    for (int starts = 1;; starts++) {
        struct restore_cluster_response a = restore_admin_send(c, q, &arena);
        if (a.state >= RESTORE_CLUSTER_STATE_RUNNING) break;
        struct slice why = a.preview != NULL ? a.preview->obstacle : a.error_message;
        if (starts == STARTS_MAX)
            kafka_fail(c->client, "the restore does not begin: %s", arena_text(&arena, why));
        flotilla_run(c->f, PAUSE_MS);
    }
    arena_close(&arena);
}

bool restore_admin_is_running(struct served_cluster *c)
{
    int leader = flotilla_leader(c->f);
    return leader == 0 ||
           restore_state_of(metadata_group_store(flotilla_controller(c->f, leader)->metadata))
                   .restore_id != 0;
}

void restore_admin_await(struct served_cluster *c)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    for (uint64_t start_ms = now_ms(c);; flotilla_run(c->f, PAUSE_MS)) {
        struct restore_cluster_response a =
            restore_admin_ask(c, RESTORE_CLUSTER_ACTION_STATUS, &arena);
        if (a.state == RESTORE_CLUSTER_STATE_DONE) break;
        if (now_ms(c) > start_ms + RESTORE_WAIT_MS)
            kafka_fail(c->client, "the restore does not end: %s", arena_text(&arena, a.detail));
    }
    arena_close(&arena);
    flotilla_settle(c->f, RESTORE_WAIT_MS);
    if (!sysadmin_settle(c->admin, RESTORE_WAIT_MS))
        kafka_fail(c->client, "the restored cluster does not settle");
}

struct restore_cluster_response restore_admin_start_topic(struct served_cluster *c,
                                                          struct restore_cluster_request q,
                                                          struct arena *arena)
{
    struct restore_cluster_topic_choice choice = *q.topic;
    q.topic = &choice;
    q.action = RESTORE_CLUSTER_ACTION_PREVIEW_TOPIC;
    struct restore_cluster_response a = restore_admin_send(c, q, arena);
    if (a.preview == NULL) return a;
    choice.confirmed_partitions = a.preview->lost_partitions;
    q.action = RESTORE_CLUSTER_ACTION_START_TOPIC;
    return restore_admin_send(c, q, arena);
}

void restore_admin_finish_topic(struct served_cluster *c, struct restore_cluster_request q)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    for (uint64_t start_ms = now_ms(c), refusals = 0;; flotilla_run(c->f, 5 * PAUSE_MS)) {
        struct restore_cluster_response a = restore_admin_start_topic(c, q, &arena);
        if (a.state == RESTORE_CLUSTER_STATE_DONE) break;
        struct slice why = a.preview != NULL ? a.preview->obstacle : a.error_message;
        refusals += why.n > 0;
        if (refusals == STARTS_MAX || now_ms(c) > start_ms + RESTORE_WAIT_MS)
            kafka_fail(c->client, "the topic is not restored: %s",
                       arena_text(&arena, why.n > 0 ? why : a.detail));
    }
    arena_close(&arena);
}
