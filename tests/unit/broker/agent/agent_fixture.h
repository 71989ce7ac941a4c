/* agent_fixture -- whole brokers (broker_open) in the simulated world, and one controller that is the
 * test: it answers registrations, heartbeats and polls for metadata, and sends commands. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_AGENT_AGENT_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_AGENT_AGENT_FIXTURE_H

#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "common/rpc/mesh.h"
#include "proto/gen/allocate_producer_ids.h"
#include "proto/gen/broker_heartbeat.h"
#include "proto/gen/broker_register.h"
#include "proto/gen/change_replica.h"
#include "proto/gen/controller_discover.h"
#include "proto/gen/get_topic_metadata.h"
#include "proto/gen/start_partition_raft_group.h"
#include "proto/gen/stop_partition_raft_group.h"
#include "proto/status_code.h"
#include "tests/unit/broker/agent/fake_controller.h"
#include "tests/unit/broker/metadata/images.h"

enum { BROKERS = 3, HEARTBEAT_MS = 500 };

struct world;

struct one_broker {
    struct world *world;
    int32_t id;
    struct sim_disk *disk;
    struct sim_process *process;
    struct config *config;
    struct broker *b;
    bool is_stopped;
    /* what the controller heard of it */
    int registrations, heartbeats, full_heartbeats, farewells;
    bool is_newly_registered; /* no heartbeat since */
    uint64_t heard_folder_boot;
    struct uuid claimed_cluster;
    struct arena arena;                   /* of last */
    struct broker_heartbeat_request last; /* the last that had replicas, gone or erased */
    uint64_t sequence;
    uint64_t erased[8];
    size_t erased_n;
    size_t strangers_n; /* as a controller counts them */
};

struct world {
    struct sim *sim;
    struct sim_process *controller_process;
    struct fake_controller controller;
    struct mesh *mesh; /* the controller's links to brokers */
    struct one_broker brokers[BROKERS];
    struct uuid cluster;
    struct arena arena; /* of images */
    struct cluster_image image;
    struct request *polls[16];
    enum status refuse_registration, refuse_heartbeat;
    bool is_held, is_controller_up;
    uint64_t fence_index;
};

/* ---- the controller: answers ---- */

static inline struct world *world_of(const struct request *r)
{
    return fake_of(r)->test;
}

static inline struct one_broker *broker_by_id(struct world *x, int32_t id)
{
    return id >= 1 && id <= BROKERS ? &x->brokers[id - 1] : NULL;
}

static inline void handle_register(struct request *take_r)
{
    struct world *x = world_of(take_r);
    struct broker_register_request q;
    struct broker_register_response a;
    struct writer w;
    broker_register_request_decode(&take_r->body, 0, &take_r->arena, &q);
    assert_int_equal(reader_done(&take_r->body), STATUS_OK);
    struct one_broker *b = broker_by_id(x, q.me.node_id);
    assert_non_null(b);
    assert_int_equal(q.listeners.n, 2);
    b->registrations++;
    b->is_newly_registered = true;
    b->claimed_cluster = q.me.cluster_id;
    b->heard_folder_boot = q.me.boot;
    broker_register_response_init(&a);
    a.error_code = status_code(x->refuse_registration);
    a.error_message = slice_of_text("because the test says so");
    a.cluster_id = x->cluster;
    a.term = 3;
    a.feature_level = FEATURE_LEVEL_PREVIOUS;
    a.heartbeat_ms = HEARTBEAT_MS;
    a.session_timeout_ms = 6 * HEARTBEAT_MS;
    a.is_held = x->is_held;
    request_begin_answer(take_r, &w);
    broker_register_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

/* Keeps what the heartbeat says after the request is gone. */
static inline void remember(struct one_broker *b, const struct broker_heartbeat_request *q)
{
    struct writer w;
    if (q->replicas.n + q->gone.n + q->erased.n == 0) return;
    writer_init(&w, NULL);
    broker_heartbeat_request_encode(&w, 0, q);
    struct buf *bytes = writer_finish_buf(&w);
    arena_close(&b->arena);
    arena_init(&b->arena, MIB(4));
    struct slice copy = arena_slice(&b->arena, buf_slice(bytes));
    buf_unref(bytes);
    struct reader r = reader_of(copy);
    broker_heartbeat_request_decode(&r, 0, &b->arena, &b->last);
    assert_int_equal(reader_done(&r), STATUS_OK);
}

static inline void handle_heartbeat(struct request *take_r)
{
    struct world *x = world_of(take_r);
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    struct writer w;
    broker_heartbeat_request_decode(&take_r->body, 0, &take_r->arena, &q);
    assert_int_equal(reader_done(&take_r->body), STATUS_OK);
    struct one_broker *b = broker_by_id(x, q.node_id);
    if (b->is_newly_registered) assert_true(q.is_full);
    b->is_newly_registered = false;
    b->heartbeats++;
    b->full_heartbeats += q.is_full;
    b->farewells += q.is_shutting_down;
    broker_heartbeat_response_init(&a);
    a.error_code = status_code(x->refuse_heartbeat);
    a.term = 3;
    if (x->refuse_heartbeat == STATUS_OK) {
        a.wants_full = !q.is_full && q.sequence != b->sequence + 1;
        b->sequence = q.sequence;
        if (q.is_full || q.strangers.n > 0) b->strangers_n = q.strangers.n;
        remember(b, &q);
        for (uint32_t i = 0; i < q.erased.n && b->erased_n < 8; i++)
            b->erased[b->erased_n++] = q.erased.at[i].replica_id;
    }
    x->refuse_heartbeat = STATUS_OK;
    request_begin_answer(take_r, &w);
    broker_heartbeat_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

static inline void answer_poll(struct world *x, struct request *take_r)
{
    struct get_topic_metadata_response a;
    struct writer w;
    get_topic_metadata_response_init(&a);
    a.image = x->image;
    request_begin_answer(take_r, &w);
    get_topic_metadata_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

static inline void poll_gone(struct request *r)
{
    struct world *x = world_of(r);
    for (size_t i = 0; i < 16; i++)
        if (x->polls[i] == r) x->polls[i] = NULL;
    request_drop(r);
}

static inline void handle_poll(struct request *take_r)
{
    struct world *x = world_of(take_r);
    struct get_topic_metadata_request q;
    get_topic_metadata_request_decode(&take_r->body, 0, &take_r->arena, &q);
    assert_int_equal(reader_done(&take_r->body), STATUS_OK);
    if (x->image.version != 0 && q.since_version < (int64_t)x->image.version) {
        answer_poll(x, take_r);
        return;
    }
    take_r->on_gone = poll_gone;
    request_let_pass(take_r);
    for (size_t i = 0; i < 16; i++)
        if (x->polls[i] == NULL) {
            x->polls[i] = take_r;
            return;
        }
    assert_true(false);
}

static inline void handle_ids(struct request *take_r)
{
    struct allocate_producer_ids_response a;
    struct writer w;
    allocate_producer_ids_response_init(&a);
    a.count = 1000000;
    request_begin_answer(take_r, &w);
    allocate_producer_ids_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

static inline void handle_discover(struct request *take_r)
{
    struct controller_discover_response a;
    struct writer w;
    controller_discover_response_init(&a);
    a.cluster_id = world_of(take_r)->cluster;
    a.node_id = a.leader_id = 1;
    a.term = 3;
    request_begin_answer(take_r, &w);
    controller_discover_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

static const struct api_row controller_rows[] = {
    { API_CONTROLLER_DISCOVER, API_METADATA_READ, LISTENER_CONTROL, NULL, handle_discover, NULL,
      "Nothing", .is_raw = true },
    { API_GET_TOPIC_METADATA, API_INTER_BROKER, LISTENER_CONTROL, NULL, handle_poll, NULL,
      "Nothing", .is_raw = true },
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, NULL, fake_handle_hello, NULL, "Nothing",
      .is_raw = false },
    { API_BROKER_REGISTER, API_INTER_BROKER, LISTENER_CONTROL, NULL, handle_register, NULL,
      "Nothing", .is_raw = true },
    { API_BROKER_HEARTBEAT, API_INTER_BROKER, LISTENER_CONTROL, NULL, handle_heartbeat, NULL,
      "Nothing", .is_raw = true },
    { API_ALLOCATE_PRODUCER_IDS, API_INTER_BROKER, LISTENER_CONTROL, NULL, handle_ids, NULL,
      "Nothing", .is_raw = true },
};

static inline void on_link_up(void *owner, struct process_id p, const struct greeting *theirs)
{
}
static inline void on_link_down(void *owner, struct process_id p, bool proven_dead)
{
}
static inline void on_link_writable(void *owner, struct process_id p)
{
}
static const struct mesh_events controller_mesh_events = { on_link_up, on_link_down,
                                                           on_link_writable };

static inline void controller_up(void *arg)
{
    struct world *x = arg;
    fake_controller_open(&x->controller, x->controller_process, controller_rows,
                         sizeof controller_rows / sizeof *controller_rows, x->cluster, x);
    x->mesh = mesh_new(&(struct mesh_opts){ .env = x->controller.env,
                                            .self = &x->controller.identity,
                                            .known = x->controller.known,
                                            .events = &controller_mesh_events,
                                            .owner = x });
    for (int i = 0; i < BROKERS; i++) {
        struct env_address at = { .port = 9093 };
        snprintf(at.host, sizeof at.host, "broker%d", i + 1);
        mesh_want(x->mesh, (struct process_id){ i + 1, PROCESS_BROKER }, &at);
    }
    x->is_controller_up = true;
}

/* All that it holds is closed: it is as if it were gone. */
static inline void controller_down(struct world *x)
{
    bool is_closed = false;
    mesh_close(x->mesh, fake_on_closed, &is_closed);
    sim_run_for(x->sim, 200);
    assert_true(is_closed);
    mesh_free(x->mesh);
    fake_controller_close(&x->controller, x->sim);
    x->is_controller_up = false;
}

/* The controllers' metadata moves on: long polls are answered. The image names the folders that run, held ones, too. */
static inline void image_set(struct world *x, const struct cluster_image *image)
{
    x->image = *image;
    for (uint32_t i = 0; i < image->brokers.n; i++) {
        struct cluster_image_broker *known = &x->image.brokers.at[i];
        const struct one_broker *b = broker_by_id(x, known->node_id);
        if (b != NULL && b->b != NULL) known->folder_id = b->b->node.identity.folder_id;
    }
    for (size_t i = 0; i < 16; i++) {
        struct request *r = x->polls[i];
        x->polls[i] = NULL;
        if (r != NULL) answer_poll(x, r);
    }
    sim_run_for(x->sim, 500);
}

/* ---- brokers ---- */

static inline struct config *config_of(int32_t id)
{
    static const char text[] = "node_id: %d\n"
                               "data: data\n"
                               "insecure: true\n"
                               "listeners:\n"
                               "  kafka:\n"
                               "    kind: kafka\n"
                               "    bind: 0.0.0.0:9092\n"
                               "    advertised: broker%d:9092\n"
                               "  inside:\n"
                               "    kind: control\n"
                               "    bind: 0.0.0.0:9093\n"
                               "    advertised: broker%d:9093\n"
                               "controllers: [1@controller:9190]\n"
                               "erase_grace: 10s\n";
    char file[1024];
    struct err err = { { 0 } };
    struct config *config = NULL;
    snprintf(file, sizeof file, text, id, id, id);
    struct config_sources from = { .program = CONFIG_BROKER,
                                   .file_name = "test.yaml",
                                   .file_text = slice_of_text(file) };
    enum status s = config_load(&from, &config, &err);
    if (s != STATUS_OK) fail_msg("%s", err.text);
    return config;
}

static inline void broker_start(struct one_broker *b)
{
    struct err err = { { 0 } };
    env_path_make_folder(sim_process_env(b->process), "data"); /* a mounted volume */
    env_path_sync_folder(sim_process_env(b->process), ".");
    enum status s = broker_open(sim_process_env(b->process), config_broker(b->config), &b->b, &err);
    if (s != STATUS_OK) fail_msg("%s", err.text);
    sim_process_set_root(b->process, b->b, NULL); /* buried with the process */
}

static inline void on_broker_stopped(void *arg)
{
    ((struct one_broker *)arg)->is_stopped = true;
}

static inline void broker_end(struct one_broker *b)
{
    b->is_stopped = false;
    broker_stop(b->b, on_broker_stopped, b);
    for (int i = 0; i < 200 && !b->is_stopped; i++) sim_run_for(b->world->sim, 100);
    assert_true(b->is_stopped);
    sim_process_set_root(b->process, NULL, NULL);
    broker_free(b->b);
    b->b = NULL;
    sim_run_for(b->world->sim, 100); /* what it let go of in passing ends */
}

static inline void broker_kill(struct one_broker *b, enum sim_crash how)
{
    sim_process_crash(b->process, how);
    b->b = NULL;
}

/* And until the controller has a link to the new run: after a power loss the old one looks up. */
static inline void broker_restart(struct one_broker *b, enum sim_crash how)
{
    struct world *x = b->world;
    struct process_id p = { b->id, PROCESS_BROKER };
    struct link *k = x->is_controller_up ? mesh_link(x->mesh, p) : NULL;
    uint64_t before = k != NULL ? link_generation(k) : 0;
    if (b->b != NULL) broker_kill(b, how);
    sim_process_restart(b->process);
    broker_start(b);
    sim_run_for(x->sim, 3000);
    for (int i = 0; k != NULL && i < 200; i++) {
        if (link_generation(k) != before && link_is_up(k)) return;
        sim_run_for(x->sim, 100);
    }
}

static inline struct world *world_new(int brokers)
{
    struct world *x = calloc(1, sizeof *x);
    x->sim = sim_new(3, NULL);
    x->cluster = images_uuid(0xc1);
    x->fence_index = 100;
    arena_init(&x->arena, MIB(16));
    x->controller_process = sim_process_new(x->sim, "controller", sim_disk_new(x->sim, NULL));
    controller_up(x);
    for (int i = 0; i < BROKERS; i++) {
        struct one_broker *b = &x->brokers[i];
        char name[32];
        snprintf(name, sizeof name, "broker%d", i + 1);
        b->world = x;
        b->id = i + 1;
        b->disk = sim_disk_new(x->sim, NULL);
        b->process = sim_process_new(x->sim, name, b->disk);
        b->config = config_of(b->id);
        arena_init(&b->arena, MIB(4));
        if (i < brokers) broker_start(b);
    }
    sim_run_for(x->sim, 2000);
    return x;
}

static inline void world_free(struct world *x)
{
    for (int i = 0; i < BROKERS; i++) {
        if (x->brokers[i].b != NULL) broker_end(&x->brokers[i]);
        config_free(x->brokers[i].config);
        arena_close(&x->brokers[i].arena);
    }
    if (x->is_controller_up) controller_down(x);
    arena_close(&x->arena);
    sim_free(x->sim);
    free(x);
}

/* ---- the controller: commands ---- */

struct answer {
    bool came;
    enum status result; /* of the call */
    bool is_success;
    enum status error_code;
    char text[512]; /* error or message */
    int32_t leader;
    uint32_t term;
    uint64_t configuration_index;
};

struct sending {
    struct call call;
    int16_t api_key;
    struct answer answer;
};

static inline void on_command_answer(struct call *c, enum status result, struct reader *body)
{
    struct sending *s = CONTAINER_OF(c, struct sending, call);
    struct arena a;
    arena_init(&a, KIB(64));
    s->answer.came = true;
    s->answer.result = result;
    if (result == STATUS_OK && s->api_key == API_START_PARTITION_RAFT_GROUP) {
        struct start_partition_raft_group_response r;
        start_partition_raft_group_response_decode(body, 0, &a, &r);
        assert_int_equal(r.is_success, slice_is_null(r.error));
        s->answer.is_success = r.is_success;
        s->answer.error_code = status_of_code(r.error_code);
        slice_to_text(r.is_success ? r.message : r.error, s->answer.text, sizeof s->answer.text);
    } else if (result == STATUS_OK && s->api_key == API_STOP_PARTITION_RAFT_GROUP) {
        struct stop_partition_raft_group_response r;
        stop_partition_raft_group_response_decode(body, 0, &a, &r);
        s->answer.is_success = r.is_success;
        s->answer.error_code = status_of_code(r.error_code);
        slice_to_text(r.is_success ? r.message : r.error, s->answer.text, sizeof s->answer.text);
    } else if (result == STATUS_OK) {
        struct change_replica_response r;
        change_replica_response_decode(body, 0, &a, &r);
        s->answer.error_code = status_of_code(r.error_code);
        s->answer.is_success = r.error_code == 0;
        s->answer.leader = r.leader_broker_id;
        s->answer.term = r.term;
        s->answer.configuration_index = r.configuration_index;
        slice_to_text(r.error_message, s->answer.text, sizeof s->answer.text);
    }
    arena_close(&a);
}

static inline void send_begin(struct world *x, int32_t broker, struct sending *s, int16_t api_key,
                              struct writer *w)
{
    struct link *k = mesh_link(x->mesh, (struct process_id){ broker, PROCESS_BROKER });
    assert_non_null(k);
    assert_true(link_is_up(k));
    *s = (struct sending){ .api_key = api_key };
    call_begin(&s->call, k, api_key, 0, w);
}

static inline struct answer send_end(struct world *x, struct sending *s, struct writer *w)
{
    call_send(&s->call, w, 60000, on_command_answer);
    for (int i = 0; i < 600 && !s->answer.came; i++) sim_run_for(x->sim, 100);
    assert_true(s->answer.came);
    return s->answer;
}

/* A fence that is newer than every one before. */
static inline struct fence fence_next(struct world *x)
{
    return (struct fence){ .cluster_id = x->cluster, .term = 3, .applied_index = ++x->fence_index };
}

/* Topic "t", partition 0, raft group 1001, with its only voter on that broker. */
static inline struct start_partition_raft_group_request
start_request(struct world *x, int32_t broker, uint64_t replica_id)
{
    struct start_partition_raft_group_request q;
    start_partition_raft_group_request_init(&q);
    q.fence = fence_next(x);
    q.raft_group = 1001;
    q.topic_name = slice_of_text("t");
    q.topic_id = images_uuid(1);
    q.replica_id = replica_id;
    const struct one_broker *b = broker_by_id(x, broker);
    if (b != NULL && b->b != NULL) q.folder_id = b->b->node.identity.folder_id;
    node_member_array_init(&q.members, &x->arena, 1);
    q.members.at[0].broker_id = broker;
    q.members.at[0].replica_id = replica_id;
    q.members.at[0].role = GROUP_ROLE_VOTER;
    return q;
}

static inline struct answer send_start(struct world *x, int32_t broker,
                                       const struct start_partition_raft_group_request *q)
{
    struct sending s;
    struct writer w;
    send_begin(x, broker, &s, API_START_PARTITION_RAFT_GROUP, &w);
    start_partition_raft_group_request_encode(&w, 0, q);
    return send_end(x, &s, &w);
}

static inline struct answer start_replica(struct world *x, int32_t broker, uint64_t replica_id)
{
    struct start_partition_raft_group_request q = start_request(x, broker, replica_id);
    return send_start(x, broker, &q);
}

static inline struct stop_partition_raft_group_request
stop_request(struct world *x, uint64_t replica_id, bool is_erase)
{
    struct stop_partition_raft_group_request q;
    stop_partition_raft_group_request_init(&q);
    q.fence = fence_next(x);
    q.raft_group = 1001;
    q.topic_name = slice_of_text("t");
    q.topic_id = images_uuid(1);
    q.replica_id = replica_id;
    q.is_erase = is_erase;
    return q;
}

static inline struct answer send_stop(struct world *x, int32_t broker,
                                      const struct stop_partition_raft_group_request *q)
{
    struct sending s;
    struct writer w;
    send_begin(x, broker, &s, API_STOP_PARTITION_RAFT_GROUP, &w);
    stop_partition_raft_group_request_encode(&w, 0, q);
    return send_end(x, &s, &w);
}

static inline struct answer stop_replica(struct world *x, int32_t broker, uint64_t replica_id,
                                         bool is_erase)
{
    struct stop_partition_raft_group_request q = stop_request(x, replica_id, is_erase);
    return send_stop(x, broker, &q);
}

static inline struct change_replica_request
change_request(struct world *x, enum change_replica_kind kind, int32_t broker, uint64_t replica_id)
{
    struct change_replica_request q;
    change_replica_request_init(&q);
    q.fence = fence_next(x);
    q.raft_group = 1001;
    q.topic_name = slice_of_text("t");
    q.topic_id = images_uuid(1);
    q.kind = kind;
    q.member.broker_id = broker;
    q.member.replica_id = replica_id;
    q.member.role = GROUP_ROLE_VOTER;
    q.timeout_ms = 5000;
    return q;
}

static inline struct answer send_change(struct world *x, int32_t broker,
                                        const struct change_replica_request *q)
{
    struct sending s;
    struct writer w;
    send_begin(x, broker, &s, API_CHANGE_REPLICA, &w);
    change_replica_request_encode(&w, 0, q);
    return send_end(x, &s, &w);
}

/* The image with topic "t" as start_request makes it: one partition. */
static inline struct cluster_image image_with_topic(struct world *x, uint64_t version)
{
    struct cluster_image image = images_full(&x->arena, version);
    struct cluster_image_topic *t = images_add_topic(&image, &x->arena, "t", 1, 1001, 1);
    t->partitions.at[0].replicas.n = 1;
    t->partitions.at[0].replicas.at[0].replica_id = 7;
    return image;
}

#endif
