/* lone_catalog -- a catalog and its raft host in one simulated process that has no peers, and starts, stops and
 * appends that remember their answers. All replicas are of raft group 1001. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_PARTITION_LONE_CATALOG_H
#define FLOTILLA_TESTS_UNIT_BROKER_PARTITION_LONE_CATALOG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/partition/catalog.h"
#include "proto/record.h"
#include "tests/sim/env/env_sim.h"

enum { GRACE_MS = 60000, RETENTION_CHECK_MS = 1000, LOW_DISK = 1 << 20, NODE = 1 };

static const struct uuid cluster = { { 0xc1 } }, topic = { { 0x70 } }, other_topic = { { 0x71 } };

/* What dies with a process. */
struct incarnation {
    struct account account;
    struct metrics *metrics;
    struct host *host;
    struct catalog *c;
};

struct fixture {
    struct sim_single s;
    struct incarnation *i;
    struct host *host;
    struct catalog *c;
    struct err err;
    int opened, gone;
    uint64_t tombstones[32]; /* of raft group 1001 */
    size_t tombstones_n;
    int64_t records_age_ms;  /* of those that are written */
    uint64_t low_disk_bytes; /* from the next start; 0: LOW_DISK */
};

static inline enum status send_frame(void *owner, struct process_id to, struct piece *take_pieces,
                                     size_t n)
{
    for (size_t i = 0; i < n; i++) buf_unref(take_pieces[i].buf);
    return STATUS_CLOSED;
}

static inline size_t queued(void *owner, struct process_id to)
{
    return 0;
}

static inline void on_leadership(void *owner, struct partition *p)
{
}

static inline void on_state(void *owner, struct partition *p)
{
    struct fixture *x = owner;
    if (partition_replica(p) == NULL) {
        const struct rlog_id *id = &partition_spec(p)->id;
        assert_null(catalog_replica(x->c, id->raft_group, id->replica_id));
        x->gone++;
    }
}

static inline void forbid(struct fixture *x, uint64_t replica_id)
{
    assert_true(x->tombstones_n < sizeof x->tombstones / sizeof *x->tombstones);
    x->tombstones[x->tombstones_n++] = replica_id;
}

static inline bool is_tombstoned(void *owner, uint64_t raft_group, uint64_t replica_id)
{
    const struct fixture *x = owner;
    for (size_t i = 0; i < x->tombstones_n; i++)
        if (raft_group == 1001 && x->tombstones[i] == replica_id) return true;
    return false;
}

static inline void on_opened(void *arg)
{
    ((struct fixture *)arg)->opened++;
}

static inline void bury(void *root)
{
    struct incarnation *i = root;
    catalog_free(i->c);
    host_free(i->host);
    metrics_free(i->metrics);
    free(i);
}

static inline void begin(struct fixture *x)
{
    struct hard_state *hs;
    struct incarnation *i = x->i = calloc(1, sizeof *i);
    struct env *env = x->s.env;
    assert_int_equal(env_path_make_folder(env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(env, "."), STATUS_OK);
    assert_int_equal(hard_state_open(env, "data/hard-state", true, &hs, &x->err), STATUS_OK);
    account_init(&i->account, MIB(64));
    i->metrics = metrics_new();
    struct host_options o = {
        .env = env,
        .metrics = i->metrics,
        .account = &i->account,
        .self = { NODE, PROCESS_BROKER },
        .boot = sim_process_incarnation(x->s.process),
        .data_folder = "data",
        .hard_state = hs,
        .sync_mode = SYNC_FILE,
        .segment_bytes = 1 << 30,
        .tail_budget_bytes = 1 << 20,
        .election_timeout_ms = 750,
        .tick_ms = 100,
        .send_frame = send_frame,
        .peer_queued_bytes = queued,
        .owner = x,
    };
    assert_int_equal(host_new(&o, &x->host, &x->err), STATUS_OK);
    x->c = catalog_new(&(struct catalog_opts){
        .env = env,
        .host = x->host,
        .account = &i->account,
        .data_folder = "data",
        .erase_grace_ms = GRACE_MS,
        .retention_check_ms = RETENTION_CHECK_MS,
        .low_disk_bytes = x->low_disk_bytes != 0 ? x->low_disk_bytes : LOW_DISK,
        .defaults = topic_config_default(),
        .on_leadership = on_leadership,
        .on_state = on_state,
        .is_tombstoned = is_tombstoned,
        .owner = x,
    });
    catalog_set_cluster(x->c, cluster);
    i->host = x->host;
    i->c = x->c;
    sim_process_set_root(x->s.process, i, bury);
}

static inline void open_all(struct fixture *x)
{
    int before = x->opened;
    catalog_open_all(x->c, on_opened, x);
    assert_false(catalog_is_open(x->c));
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(x->opened, before + 1);
    assert_true(catalog_is_open(x->c));
}

static inline void on_host_closed(struct host_close *op)
{
    op->host = NULL;
}

static inline void set_flag(void *arg)
{
    *(bool *)arg = true;
}

static inline void look(void *arg, struct partition *p)
{
    struct partition_facts f;
    partition_facts(p, &f);
    assert_true(f.offset_end >= f.high_watermark);
}

/* Clients ask for partitions until the last connection is gone: also for those whose replica is. */
static inline void end(struct fixture *x)
{
    bool is_quiet = false;
    struct host_close op = { .cb = on_host_closed };
    catalog_quiet(x->c, set_flag, &is_quiet);
    sim_run_for(x->s.sim, 1000);
    assert_true(is_quiet);
    host_close_start(x->host, 100, &op);
    for (int i = 0; i < 5000 && op.host != NULL; i++) {
        sim_run_for(x->s.sim, 1);
        catalog_each(x->c, look, NULL);
    }
    assert_null(op.host);
    catalog_end(x->c);
    sim_process_set_root(x->s.process, NULL, NULL);
    bury(x->i);
}

/* Nothing that was not synced survives, instead of what the dice leave. */
static inline void lose_everything_unsynced(struct fixture *x)
{
    sim_disk_options(x->s.disk)->loss = SIM_LOSS_ALL;
}

static inline void reboot(struct fixture *x, enum sim_crash how)
{
    if (sim_process_is_alive(x->s.process)) sim_process_crash(x->s.process, how);
    sim_process_restart(x->s.process);
    x->s.env = sim_process_env(x->s.process);
    begin(x);
}

static inline int setup(void **state)
{
    static struct fixture x;
    x = (struct fixture){ .s = sim_single_new(5, NULL, NULL) };
    begin(&x);
    *state = &x;
    return 0;
}

static inline int teardown(void **state)
{
    struct fixture *x = *state;
    end(x);
    sim_single_free(&x->s);
    return 0;
}

/* ---- operations ---- */

struct start {
    struct catalog_start op;
    int called;
    enum status result;
};

static inline void on_start(struct catalog_start *op, enum status result)
{
    struct start *s = CONTAINER_OF(op, struct start, op);
    s->called++;
    s->result = result;
}

static inline struct rlog_id id_of(uint64_t replica_id)
{
    return (struct rlog_id){ .cluster_id = cluster,
                             .topic_id = topic,
                             .partition = 0,
                             .raft_group = 1001,
                             .replica_id = replica_id };
}

/* A founding voter, alone. */
static inline void founder(struct start *s, uint64_t replica_id)
{
    *s = (struct start){ .op = { .spec = { .id = id_of(replica_id), .topic = "t" },
                                 .members_n = 1,
                                 .members = { { NODE, replica_id, MEMBER_VOTER } },
                                 .cb = on_start } };
    s->op.spec.config = topic_config_default();
}

static inline void start_begin(struct fixture *x, struct start *s)
{
    s->called = 0;
    catalog_start(x->c, &s->op);
    assert_int_equal(s->called, 0); /* never from inside */
}

static inline enum status start(struct fixture *x, struct start *s)
{
    start_begin(x, s);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s->called, 1);
    return s->result;
}

static inline void start_founder(struct fixture *x, uint64_t replica_id)
{
    struct start s;
    founder(&s, replica_id);
    assert_int_equal(start(x, &s), STATUS_OK);
}

struct stop {
    struct catalog_stop op;
    int called;
    enum status result;
};

static inline void on_stop(struct catalog_stop *op, enum status result)
{
    struct stop *s = CONTAINER_OF(op, struct stop, op);
    s->called++;
    s->result = result;
}

static inline struct stop stop_of(uint64_t replica_id, bool is_erase)
{
    return (struct stop){ .op = { .raft_group = 1001,
                                  .replica_id = replica_id,
                                  .topic_id = topic,
                                  .is_erase = is_erase,
                                  .cb = on_stop } };
}

static inline enum status stop(struct fixture *x, uint64_t replica_id, bool is_erase)
{
    struct stop s = stop_of(replica_id, is_erase);
    catalog_stop(x->c, &s.op);
    assert_int_equal(s.called, 0);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s.called, 1);
    return s.result;
}

static inline const char *folder_of(uint64_t replica_id, const char *in, char out[256])
{
    char text[UUID_TEXT_SIZE];
    uuid_to_text(topic, text);
    snprintf(out, 256, "data/%s/%s-0-%llu", in, text, (unsigned long long)replica_id);
    return out;
}

static inline bool is_in(struct fixture *x, uint64_t replica_id, const char *in)
{
    char path[256], file[280];
    size_t n;
    snprintf(file, sizeof file, "%s/partition.meta", folder_of(replica_id, in, path));
    uint8_t *at = sim_disk_read(x->s.disk, file, &n);
    free(at);
    return at != NULL;
}

static inline struct partition *found(struct fixture *x)
{
    return catalog_find(x->c, topic, 0, CATALOG_ANY_RAFT_GROUP);
}

static inline void name(struct fixture *x)
{
    struct topic_config config = topic_config_default();
    catalog_name_topic(x->c, topic, "t", &config);
}

struct hosted_facts {
    size_t n, stopped, damaged;
};

static inline void count_hosted(void *arg, const struct catalog_hosted *h)
{
    struct hosted_facts *f = arg;
    f->n++;
    f->stopped += h->partition == NULL && h->problem == NULL;
    f->damaged += h->problem != NULL;
}

static inline struct hosted_facts hosted(struct fixture *x)
{
    struct hosted_facts f = { 0 };
    catalog_each_hosted(x->c, count_hosted, &f);
    return f;
}

/* ---- records ---- */

static inline void on_appended(struct partition_append *a, enum status result)
{
    *(enum status *)((char *)a + sizeof *a) = result;
}

static inline struct partition_facts facts(struct fixture *x, uint64_t replica_id)
{
    struct partition_facts f;
    partition_facts(catalog_replica(x->c, 1001, replica_id), &f);
    return f;
}

/* Appends `n` batches of one record each; they are committed. */
static inline void write_batches(struct fixture *x, uint64_t replica_id, int n)
{
    uint64_t offset = facts(x, replica_id).offset_end;
    for (int i = 0; i < n; i++) {
        struct {
            struct partition_append op;
            enum status result;
        } a = { .result = STATUS_BUSY };
        char value[32], key[32];
        snprintf(value, sizeof value, "value %d", i);
        snprintf(key, sizeof key, "key %d", i % 10);
        struct record r = { .timestamp_ms = env_wall_ms(x->s.env) - x->records_age_ms,
                            .key = slice_of_text(key),
                            .value = slice_of_text(value),
                            .headers = slice_of("", 0) };
        struct buf *b = record_batch_new(&x->i->account, &r, 1, RECORD_BATCH_PLAIN);
        a.op = (struct partition_append){ .batch = { b, buf_slice(b) },
                                          .timeout_ms = 1000,
                                          .cb = on_appended };
        partition_append_start(catalog_replica(x->c, 1001, replica_id), &a.op);
        sim_run_for(x->s.sim, 50);
        assert_int_equal(a.result, STATUS_OK);
        assert_int_equal(a.op.base_offset, offset++);
    }
}

static inline void leave_free(struct fixture *x, uint64_t bytes)
{
    uint64_t size = sim_disk_options(x->s.disk)->size_bytes;
    sim_disk_set_others(x->s.disk, size - sim_disk_used(x->s.disk) - bytes);
    sim_run_for(x->s.sim, 6000);
}

#endif
