/* trio -- one partition on one or three nodes of the simulated world: the product's node (links, hard
 * states, raft host), a struct partition on each, and appends, reads and trims that remember their
 * answers. Node i is host "n<i>", its replica has the id i. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_PARTITION_TRIO_H
#define FLOTILLA_TESTS_UNIT_BROKER_PARTITION_TRIO_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/partition/partition_extension.h"
#include "common/node/node.h"
#include "proto/gen/api.h"
#include "proto/record.h"
#include "tests/sim/env/env_sim.h"

enum { TRIO_MAX = 3, TRIO_PORT = 9093, TRIO_GROUP = 1001, TRIO_APPENDS = 64 };

struct trio;

struct trio_append {
    struct partition_append append;
    size_t calls;
    enum status result;
    struct trio *trio;
    uint64_t at_ms;
};

/* One incarnation of a node; on the heap, a dead one stays as it was. */
struct trio_node {
    struct trio *trio;
    int at;
    struct node node;
    struct partition_shard shard;
    struct partition *partition;
    struct replica *replica;
    struct replica_close closing;
    size_t leaderships, states;
    bool is_replica_closed, is_closed;
};

struct trio {
    struct sim *sim;
    int n;
    struct sim_process *process[TRIO_MAX + 1];
    struct sim_disk *disk[TRIO_MAX + 1];
    struct trio_node *node[TRIO_MAX + 1];
    struct topic_config config;
    bool is_client; /* appends are validated and have acks=all, as those of Produce */
    const struct extension_type *groups; /* attached as EXTENSION_GROUPS; may be NULL */
    struct member members[TRIO_MAX];
    struct trio_append append[TRIO_APPENDS]; /* the last one is trio_write's */
};

/* ---- the program around it ---- */

static inline enum status trio_authorize(void *owner, const struct request *r, struct err *err)
{
    return STATUS_OK;
}

static inline const char *trio_may_greet(void *owner, const struct greeting *theirs,
                                         const struct caller *caller)
{
    return NULL;
}

static inline void trio_replicas_closed(void *owner)
{
    ((struct trio_node *)owner)->is_replica_closed = true;
}

static const struct api_row trio_rows[] = {
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, "hello", node_handle_hello, NULL, "Nothing",
      .is_raw = false },
    { API_PEER_FRAME, API_INTER_BROKER, LISTENER_CONTROL, NULL, node_handle_peer_frame, NULL,
      "Nothing", .is_raw = true },
    { API_READ_ENTRIES, API_INTER_BROKER, LISTENER_CONTROL, NULL, node_handle_read_entries, NULL,
      "Nothing", .is_raw = false },
};

static const struct node_program trio_program = {
    .rows = trio_rows,
    .rows_n = sizeof trio_rows / sizeof *trio_rows,
    .authorize = trio_authorize,
    .may_greet = trio_may_greet,
    .on_replicas_closed = trio_replicas_closed,
};

static inline void trio_on_leadership(void *owner, struct partition *p)
{
    ((struct trio_node *)owner)->leaderships++;
}

static inline void trio_on_state(void *owner, struct partition *p)
{
    ((struct trio_node *)owner)->states++;
}

static inline void trio_open_node(struct trio_node *tn)
{
    struct err err = { { 0 } };
    char host[16];
    snprintf(host, sizeof host, "n%d", tn->at);
    struct env *env = sim_process_env(tn->trio->process[tn->at]);
    struct node_opts o = {
        .env = env,
        .self = { tn->at, PROCESS_BROKER },
        .data_folder = "data",
        .memory_bytes = MIB(64),
        .tail_bytes = MIB(1),
        .sync_mode = SYNC_FILE,
        .segment_bytes = 1 << 30,
        .election_timeout_ms = 750,
        .tick_ms = 100,
        .host = host,
        .port = TRIO_PORT,
        .program = &trio_program,
        .owner = tn,
    };
    if (node_open(&tn->node, &o, &err) != STATUS_OK) fail_msg("node_open: %s", err.text);
    struct service_listener_opts lo = { .name = "control",
                                        .kind = LISTENER_CONTROL,
                                        .limits = { .frame_bytes_max = MIB(40) },
                                        .at = { .host = "0.0.0.0", .port = TRIO_PORT } };
    assert_int_equal(service_listen(tn->node.service, &lo, NULL, &err), STATUS_OK);
    for (int i = 1; i <= tn->trio->n; i++) {
        struct env_address at = { .port = TRIO_PORT };
        snprintf(at.host, sizeof at.host, "n%d", i);
        mesh_want(tn->node.mesh, (struct process_id){ i, PROCESS_BROKER }, &at);
    }
}

static inline void trio_open_partition(struct trio_node *tn)
{
    struct trio *t = tn->trio;
    struct err err = { { 0 } };
    struct partition_spec spec = { .id = { .cluster_id = { { 1 } },
                                           .topic_id = { { 2 } },
                                           .raft_group = TRIO_GROUP,
                                           .replica_id = (uint64_t)tn->at },
                                   .topic = "events",
                                   .config = t->config };
    struct replica_spec rs = { .id = spec.id,
                               .folder = "data/partition",
                               .options = { .segment_bytes = (uint64_t)t->config.segment_bytes },
                               .machine = &partition_machine };
    rs.is_new = env_path_exists(tn->node.env, rs.folder) == STATUS_NOT_FOUND;
    if (rs.is_new && replica_create_folder(tn->node.env, rs.folder, &rs.id, t->members,
                                           (size_t)t->n, &err) != STATUS_OK)
        fail_msg("replica_create_folder: %s", err.text);
    tn->shard = (struct partition_shard){ .env = tn->node.env,
                                          .account = &tn->node.account,
                                          .on_leadership = trio_on_leadership,
                                          .on_state = trio_on_state,
                                          .owner = tn };
    partition_shard_extend(&tn->shard, EXTENSION_GROUPS, t->groups, NULL);
    tn->partition = partition_new(&tn->shard, &spec);
    rs.machine_arg = tn->partition;
    assert_int_equal(host_start_replica(tn->node.host, &rs, &tn->replica), STATUS_OK);
    partition_set_replica(tn->partition, tn->replica);
}

static inline void trio_begin(void *arg)
{
    trio_open_node(arg);
    trio_open_partition(arg);
}

/* Starts node i, anew if it is dead. */
static inline void trio_start(struct trio *t, int i)
{
    if (t->node[i] != NULL) sim_process_restart(t->process[i]);
    struct trio_node *tn = t->node[i] = calloc(1, sizeof *tn);
    tn->trio = t;
    tn->at = i;
    sim_process_set_root(t->process[i], tn, NULL);
    assert_true(sim_process_call(t->process[i], trio_begin, tn));
}

static inline void trio_kill(struct trio *t, int i, enum sim_crash how)
{
    sim_process_crash(t->process[i], how);
}

static inline bool trio_lives(const struct trio *t, int i)
{
    return sim_process_is_alive(t->process[i]);
}

static inline struct trio *trio_new_with(int n, const struct topic_config *config,
                                         const struct extension_type *groups)
{
    struct trio *t = calloc(1, sizeof *t);
    t->sim = sim_new(1, NULL);
    t->n = n;
    t->config = config != NULL ? *config : topic_config_default();
    t->groups = groups;
    for (int i = 1; i <= n; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%d", i);
        t->disk[i] = sim_disk_new(t->sim, NULL);
        t->process[i] = sim_process_new(t->sim, name, t->disk[i]);
        t->members[i - 1] = (struct member){ i, (uint64_t)i, MEMBER_VOTER };
    }
    for (int i = 1; i <= n; i++) trio_start(t, i);
    return t;
}

static inline struct trio *trio_new(int n, const struct topic_config *config)
{
    return trio_new_with(n, config, NULL);
}

static inline void trio_run(struct trio *t, uint64_t ms)
{
    sim_run_for(t->sim, ms);
}

static inline struct partition_facts trio_facts(struct trio *t, int i)
{
    struct partition_facts f;
    partition_facts(t->node[i]->partition, &f);
    return f;
}

/* The node that serves; 0 = none does. */
static inline int trio_leader(struct trio *t)
{
    int leader = 0;
    uint32_t term = 0;
    for (int i = 1; i <= t->n; i++) {
        if (!trio_lives(t, i)) continue;
        struct partition_facts f = trio_facts(t, i);
        if (!f.is_serving || f.term < term) continue;
        leader = i;
        term = f.term;
    }
    return leader;
}

static inline int trio_wait_leader(struct trio *t)
{
    for (int i = 0; i < 2000 && trio_leader(t) == 0; i++) trio_run(t, 10);
    assert_true(trio_leader(t) != 0);
    return trio_leader(t);
}

static inline void trio_on_closed(void *arg)
{
    ((struct trio_node *)arg)->is_closed = true;
}

/* A clean stop, as the broker does it: nothing of it is left. */
static inline void trio_stop(struct trio *t, int i)
{
    struct trio_node *tn = t->node[i];
    node_close(&tn->node, 0, trio_on_closed, tn);
    for (int ms = 0; ms < 3000 && !tn->is_closed; ms++) trio_run(t, 1);
    assert_true(tn->is_closed);
    trio_run(t, 10); /* kernels let go of what was closed */
    assert_true(tn->is_replica_closed);
    partition_free(tn->partition);
    node_free(&tn->node);
    assert_int_equal(tn->node.account.used_bytes, 0);
    sim_process_set_root(t->process[i], NULL, NULL);
    assert_int_equal(sim_process_exit(t->process[i]), 0);
    memset(tn, 0, sizeof *tn);
}

static inline void trio_free(struct trio *t)
{
    for (int i = 1; i <= t->n; i++)
        if (trio_lives(t, i)) trio_stop(t, i);
    sim_free(t->sim);
    for (int i = 1; i <= t->n; i++) {
        if (t->node[i]->trio == NULL) free(t->node[i]); /* stopped cleanly: nobody buried it */
    }
    free(t);
}

/* ---- appends ---- */

static inline void trio_on_appended(struct partition_append *a, enum status result)
{
    struct trio_append *ta = CONTAINER_OF(a, struct trio_append, append);
    ta->calls++;
    ta->result = result;
    ta->at_ms = sim_now_ms(ta->trio->sim);
}

/* n records of `size` bytes each, at time_ms (0: now). */
static inline struct piece trio_batch(struct trio *t, int i, uint32_t n, size_t size,
                                      int64_t time_ms, struct record_batch_options o)
{
    struct record records[64];
    uint8_t *bytes = calloc(1, size + 1);
    memset(bytes, 'v', size);
    assert_true(n <= 64);
    if (time_ms == 0) time_ms = env_wall_ms(sim_process_env(t->process[i]));
    for (uint32_t r = 0; r < n; r++)
        records[r] = (struct record){
            .offset = r, .timestamp_ms = time_ms, .key = SLICE_NULL, .value = slice_of(bytes, size)
        };
    struct buf *b = record_batch_new(&t->node[i]->node.account, records, n, o);
    free(bytes);
    return (struct piece){ b, buf_slice(b) };
}

static inline void trio_append_piece(struct trio *t, int i, struct trio_append *a,
                                     struct piece take_batch, uint64_t timeout_ms)
{
    *a = (struct trio_append){ .trio = t };
    a->append.batch = take_batch;
    a->append.timeout_ms = timeout_ms;
    a->append.needs_validation = a->append.is_acks_all = t->is_client;
    a->append.cb = trio_on_appended;
    partition_append_start(t->node[i]->partition, &a->append);
    assert_int_equal(a->calls, 0);
}

static inline void trio_append(struct trio *t, int i, struct trio_append *a, uint32_t n,
                               size_t size)
{
    trio_append_piece(t, i, a, trio_batch(t, i, n, size, 0, RECORD_BATCH_PLAIN), 5000);
}

/* One after the other until it is answered. */
static inline enum status trio_write(struct trio *t, int i, uint32_t n, size_t size,
                                     uint64_t *offset)
{
    struct trio_append *a = &t->append[TRIO_APPENDS - 1];
    trio_append(t, i, a, n, size);
    for (int ms = 0; ms < 6000 && a->calls == 0; ms++) trio_run(t, 1);
    assert_int_equal(a->calls, 1);
    if (offset != NULL) *offset = a->append.base_offset;
    return a->result;
}

static inline void trio_idempotent(struct trio *t, int i, struct trio_append *a, int64_t producer,
                                   int16_t epoch, int32_t sequence, uint32_t n)
{
    struct record_batch_options o = { .producer_id = producer,
                                      .producer_epoch = epoch,
                                      .base_sequence = sequence };
    trio_append_piece(t, i, a, trio_batch(t, i, n, 10, 0, o), 5000);
}

/* ---- reads ---- */

struct trio_read {
    struct partition_read read;
    size_t calls;
    enum status result;
};

static inline void trio_on_read(struct partition_read *rd, enum status result)
{
    struct trio_read *r = CONTAINER_OF(rd, struct trio_read, read);
    r->calls++;
    r->result = result;
}

/* Complete when it returns; close it. */
static inline enum status trio_read(struct trio *t, int i, struct trio_read *r, uint64_t offset,
                                    size_t bytes_max)
{
    *r = (struct trio_read){ 0 };
    r->read.offset = offset;
    r->read.bytes_max = bytes_max;
    r->read.cb = trio_on_read;
    if (partition_read_start(t->node[i]->partition, &r->read, &r->result)) return r->result;
    for (int ms = 0; ms < 1000 && r->calls == 0; ms++) trio_run(t, 1);
    assert_int_equal(r->calls, 1);
    return r->result;
}

/* Reads everything from `offset` on; checks that offsets are dense; the end offset. */
static inline uint64_t trio_read_all(struct trio *t, int i, uint64_t offset)
{
    for (;;) {
        struct trio_read r;
        assert_int_equal(trio_read(t, i, &r, offset, 4096), STATUS_OK);
        size_t n = r.read.entries.n;
        for (size_t e = 0; e < n; e++) {
            struct record_batch b;
            assert_int_equal(record_batch_view(r.read.entries.entries[e].piece.slice, &b),
                             STATUS_OK);
            assert_true(record_batch_crc_holds(&b));
            assert_false(record_batch_is_internal(&b));
            assert_true(b.base_offset <= (int64_t)offset || e > 0);
            if (e > 0) assert_int_equal(b.base_offset, offset);
            offset = (uint64_t)record_batch_offset_end(&b);
        }
        partition_read_close(&r.read);
        if (n == 0) return offset;
    }
}

#endif
