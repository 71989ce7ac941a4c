/* links: sim */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/partition/catalog.h"
#include "broker/partition/compactor.h"
#include "proto/record.h"
#include "tests/sim/env_sim.h"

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
    int64_t records_age_ms; /* of those that are written */
};

static enum status send_frame(void *owner, struct process_id to, struct piece *take_pieces,
                              size_t n)
{
    for (size_t i = 0; i < n; i++) buf_unref(take_pieces[i].buf);
    return STATUS_CLOSED;
}

static size_t queued(void *owner, struct process_id to)
{
    return 0;
}

static void on_leadership(void *owner, struct partition *p)
{
}

static void on_state(void *owner, struct partition *p)
{
    struct fixture *x = owner;
    if (partition_replica(p) == NULL) {
        const struct rlog_id *id = &partition_spec(p)->id;
        assert_null(catalog_replica(x->c, id->raft_group, id->replica_id));
        x->gone++;
    }
}

static void forbid(struct fixture *x, uint64_t replica_id)
{
    assert_true(x->tombstones_n < sizeof x->tombstones / sizeof *x->tombstones);
    x->tombstones[x->tombstones_n++] = replica_id;
}

static bool is_tombstoned(void *owner, uint64_t raft_group, uint64_t replica_id)
{
    const struct fixture *x = owner;
    for (size_t i = 0; i < x->tombstones_n; i++)
        if (raft_group == 1001 && x->tombstones[i] == replica_id) return true;
    return false;
}

static void on_opened(void *arg)
{
    ((struct fixture *)arg)->opened++;
}

static void bury(void *root)
{
    struct incarnation *i = root;
    catalog_free(i->c);
    host_free(i->host);
    metrics_free(i->metrics);
    free(i);
}

static void begin(struct fixture *x)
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
        .low_disk_bytes = LOW_DISK,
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

static void open_all(struct fixture *x)
{
    int before = x->opened;
    catalog_open_all(x->c, on_opened, x);
    assert_false(catalog_is_open(x->c));
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(x->opened, before + 1);
    assert_true(catalog_is_open(x->c));
}

static void on_host_closed(struct host_close *op)
{
    op->host = NULL;
}

static void set_flag(void *arg)
{
    *(bool *)arg = true;
}

static void look(void *arg, struct partition *p)
{
    struct partition_facts f;
    partition_facts(p, &f);
    assert_true(f.offset_end >= f.high_watermark);
}

/* Clients ask for partitions until the last connection is gone: also for those whose replica is. */
static void end(struct fixture *x)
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
static void lose_everything_unsynced(struct fixture *x)
{
    sim_disk_options(x->s.disk)->loss = SIM_LOSS_ALL;
}

static void reboot(struct fixture *x, enum sim_crash how)
{
    if (sim_process_is_alive(x->s.process)) sim_process_crash(x->s.process, how);
    sim_process_restart(x->s.process);
    x->s.env = sim_process_env(x->s.process);
    begin(x);
}

static int setup(void **state)
{
    static struct fixture x;
    x = (struct fixture){ .s = sim_single_new(5, NULL, NULL) };
    begin(&x);
    *state = &x;
    return 0;
}

static int teardown(void **state)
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

static void on_start(struct catalog_start *op, enum status result)
{
    struct start *s = CONTAINER_OF(op, struct start, op);
    s->called++;
    s->result = result;
}

static struct rlog_id id_of(uint64_t replica_id)
{
    return (struct rlog_id){ .cluster_id = cluster,
                             .topic_id = topic,
                             .partition = 0,
                             .raft_group = 1001,
                             .replica_id = replica_id };
}

/* A founding voter, alone. */
static void founder(struct start *s, uint64_t replica_id)
{
    *s = (struct start){ .op = { .spec = { .id = id_of(replica_id), .topic = "t" },
                                 .members_n = 1,
                                 .members = { { NODE, replica_id, MEMBER_VOTER } },
                                 .cb = on_start } };
    s->op.spec.config = topic_config_default();
}

static void start_begin(struct fixture *x, struct start *s)
{
    s->called = 0;
    catalog_start(x->c, &s->op);
    assert_int_equal(s->called, 0); /* never from inside */
}

static enum status start(struct fixture *x, struct start *s)
{
    start_begin(x, s);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s->called, 1);
    return s->result;
}

static void start_founder(struct fixture *x, uint64_t replica_id)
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

static void on_stop(struct catalog_stop *op, enum status result)
{
    struct stop *s = CONTAINER_OF(op, struct stop, op);
    s->called++;
    s->result = result;
}

static struct stop stop_of(uint64_t replica_id, bool is_erase)
{
    return (struct stop){ .op = { .raft_group = 1001,
                                  .replica_id = replica_id,
                                  .topic_id = topic,
                                  .is_erase = is_erase,
                                  .cb = on_stop } };
}

static enum status stop(struct fixture *x, uint64_t replica_id, bool is_erase)
{
    struct stop s = stop_of(replica_id, is_erase);
    catalog_stop(x->c, &s.op);
    assert_int_equal(s.called, 0);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s.called, 1);
    return s.result;
}

static const char *folder_of(uint64_t replica_id, const char *in, char out[256])
{
    char text[UUID_TEXT_SIZE];
    uuid_to_text(topic, text);
    snprintf(out, 256, "data/%s/%s-0-%llu", in, text, (unsigned long long)replica_id);
    return out;
}

static bool is_in(struct fixture *x, uint64_t replica_id, const char *in)
{
    char path[256], file[280];
    size_t n;
    snprintf(file, sizeof file, "%s/partition.meta", folder_of(replica_id, in, path));
    uint8_t *at = sim_disk_read(x->s.disk, file, &n);
    free(at);
    return at != NULL;
}

static struct partition *found(struct fixture *x)
{
    return catalog_find(x->c, topic, 0, CATALOG_ANY_RAFT_GROUP);
}

static void name(struct fixture *x)
{
    struct topic_config config = topic_config_default();
    catalog_name_topic(x->c, topic, "t", &config);
}

/* ---- starting ---- */

static void a_founder_runs_and_leads(void **state)
{
    struct fixture *x = *state;
    struct partition_facts f;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 3000);
    assert_non_null(found(x));
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 7));
    assert_ptr_equal(found(x), catalog_leader(x->c, 1001));
    partition_facts(found(x), &f);
    assert_int_equal(f.role, REPLICA_LEADER);
    assert_true(f.is_serving);
    assert_int_equal(catalog_count(x->c), 1);
}

static void what_was_started_is_there_after_a_power_loss(void **state)
{
    struct fixture *x = *state;
    lose_everything_unsynced(x);
    open_all(x);
    start_founder(x, 7);
    reboot(x, SIM_POWER_LOSS);
    name(x);
    open_all(x);
    sim_run_for(x->s.sim, 3000);
    assert_non_null(found(x));
    assert_non_null(catalog_leader(x->c, 1001));
}

static void the_same_start_again_says_that_it_runs(void **state)
{
    struct fixture *x = *state;
    struct start s, t;
    open_all(x);
    founder(&s, 7);
    founder(&t, 7);
    start_begin(x, &s);
    start_begin(x, &t); /* while the first is under way */
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s.result, STATUS_OK);
    assert_int_equal(t.result, STATUS_OK);
    assert_int_equal(start(x, &s), STATUS_OK);
    assert_true(s.op.was_running);
    assert_int_equal(catalog_count(x->c), 1);
}

static void a_newcomer_is_made_empty_and_waits_for_its_leader(void **state)
{
    struct fixture *x = *state;
    struct start s;
    struct partition_facts f;
    open_all(x);
    founder(&s, 8);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 5000);
    partition_facts(catalog_replica(x->c, 1001, 8), &f);
    assert_int_equal(f.role, REPLICA_FOLLOWER);
}

static void before_the_folders_were_looked_at_nothing_is_started_or_stopped(void **state)
{
    struct fixture *x = *state;
    struct start s;
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_NOT_READY);
    assert_int_equal(stop(x, 7, false), STATUS_NOT_READY);
    assert_int_equal(stop(x, 7, true), STATUS_NOT_READY);
}

static void a_folder_of_another_birth_is_refused(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    founder(&s, 7);
    s.op.members[1] = (struct member){ 2, 9, MEMBER_VOTER };
    s.op.members_n = 2;
    assert_int_equal(start(x, &s), STATUS_CONFLICT);
    assert_true(s.op.err.text[0] != '\0');
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_OK);
}

static void a_replica_of_another_topic_is_refused(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    founder(&s, 7);
    s.op.spec.id.topic_id = other_topic;
    assert_int_equal(start(x, &s), STATUS_CONFLICT);
}

static void a_stopped_replica_whose_folder_is_gone_does_not_begin_empty(void **state)
{
    struct fixture *x = *state;
    struct start s;
    char path[256];
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    sim_disk_remove(x->s.disk, folder_of(7, "partitions", path));
    founder(&s, 7);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_FAULTY);
    assert_false(is_in(x, 7, "partitions"));
}

static void a_wiped_folder_of_one_that_voted_is_faulty_after_a_restart(void **state)
{
    struct fixture *x = *state;
    struct start s;
    char path[256];
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    sim_process_crash(x->s.process, SIM_KILL);
    sim_disk_remove(x->s.disk, folder_of(7, "partitions", path));
    reboot(x, SIM_KILL);
    open_all(x);
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_FAULTY);
}

static void without_room_nothing_is_left_behind_and_it_works_later(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    for (uint32_t nth = 1; nth < 6; nth++) {
        sim_disk_fail_next(x->s.disk, SIM_OP_CREATE | SIM_OP_WRITE, "*partitions/*", nth,
                           SIM_FAULT_FULL, 0);
        founder(&s, 7);
        assert_int_equal(start(x, &s), STATUS_DISK_FULL);
        assert_false(is_in(x, 7, "partitions"));
        assert_int_equal(catalog_count(x->c), 0);
        sim_disk_heal(x->s.disk);
    }
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_OK);
}

/* Whatever the moment: what was said to run is there; and if not, the next start succeeds. */
static void a_crash_at_any_moment_of_a_start_can_be_repeated(void **state)
{
    struct fixture *x = *state;
    int said = 0, crashed = 0;
    open_all(x);
    for (uint64_t at = 1; at < 30; at++) {
        struct start s;
        uint64_t replica_id = 100 + at;
        founder(&s, replica_id);
        s.op.spec.id.raft_group = s.op.spec.id.replica_id;
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        start_begin(x, &s);
        sim_run_for(x->s.sim, 200);
        bool was_said = s.called == 1 && s.result == STATUS_OK;
        crashed += !sim_process_is_alive(x->s.process);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        open_all(x);
        said += was_said;
        if (was_said) assert_non_null(catalog_replica(x->c, replica_id, replica_id));
        founder(&s, replica_id);
        s.op.spec.id.raft_group = s.op.spec.id.replica_id;
        assert_int_equal(start(x, &s), STATUS_OK);
    }
    assert_true(said > 0);
    assert_true(crashed > 8);
    const char *const *strangers;
    assert_int_equal(catalog_strangers(x->c, &strangers), 0);
}

/* ---- stopping ---- */

static void a_stop_keeps_the_folder_and_a_start_goes_on_from_it(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    uint32_t term = 0;
    struct partition_facts f;
    partition_facts(found(x), &f);
    term = f.term;
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_int_equal(x->gone, 1);
    assert_null(found(x));
    assert_true(is_in(x, 7, "partitions"));
    assert_int_equal(stop(x, 7, false), STATUS_NOT_FOUND);

    founder(&s, 7);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    partition_facts(found(x), &f);
    assert_true(f.term > term);
}

struct hosted_facts {
    size_t n, stopped, damaged;
};

static void count_hosted(void *arg, const struct catalog_hosted *h)
{
    struct hosted_facts *f = arg;
    f->n++;
    f->stopped += h->partition == NULL && h->problem == NULL;
    f->damaged += h->problem != NULL;
}

static struct hosted_facts hosted(struct fixture *x)
{
    struct hosted_facts f = { 0 };
    catalog_each_hosted(x->c, count_hosted, &f);
    return f;
}

static void a_stopped_replica_is_still_hosted(void **state)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_int_equal(hosted(x).n, 1);
    assert_int_equal(hosted(x).stopped, 1);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    assert_int_equal(hosted(x).n, 0);
}

/* ---- erasing ---- */

static size_t erased(struct fixture *x, uint64_t *replica_id)
{
    const struct catalog_erased *e;
    size_t n = catalog_erased(x->c, &e);
    if (n > 0) *replica_id = e[n - 1].replica_id;
    return n;
}

static void an_erased_folder_goes_to_trash_and_after_the_grace_away(void **state)
{
    struct fixture *x = *state;
    uint64_t replica_id = 0;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* it is stopped first */
    assert_false(is_in(x, 7, "partitions"));
    assert_true(is_in(x, 7, "trash"));
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* again: it is on its way */
    assert_int_equal(erased(x, &replica_id), 0);
    sim_run_for(x->s.sim, GRACE_MS + 1000);
    assert_false(is_in(x, 7, "trash"));
    assert_int_equal(erased(x, &replica_id), 1);
    assert_int_equal(replica_id, 7);
    catalog_erased_forget(x->c, 1);
    assert_int_equal(erased(x, &replica_id), 0);
    assert_int_equal(stop(x, 7, true),
                     STATUS_OK); /* once more: nothing is there, and that is said */
    assert_int_equal(erased(x, &replica_id), 1);
}

/* Somebody removed it, or a crash came right behind it. Its votes had a place for ever. */
static void who_is_erased_without_a_folder_leaves_no_votes_behind(void **state)
{
    struct fixture *x = *state;
    struct hard_state_value v;
    struct hard_state *votes = host_shard(x->host)->hard_state;
    char path[256];
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_int_equal(hard_state_get(votes, 1001, 7, &v), STATUS_OK);
    sim_disk_remove(x->s.disk, folder_of(7, "partitions", path));
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    assert_int_equal(hard_state_get(votes, 1001, 7, &v), STATUS_NOT_FOUND);
}

static void a_restart_goes_on_with_the_trash(void **state)
{
    struct fixture *x = *state;
    uint64_t replica_id = 0;
    lose_everything_unsynced(x);
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    reboot(x, SIM_POWER_LOSS);
    open_all(x);
    assert_int_equal(catalog_count(x->c), 0);
    assert_true(is_in(x, 7, "trash"));
    sim_run_for(x->s.sim, GRACE_MS + 1000);
    assert_false(is_in(x, 7, "trash"));
    assert_int_equal(erased(x, &replica_id), 1);
    assert_int_equal(replica_id, 7);
}

static void a_folder_of_another_raft_group_is_not_erased(void **state)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    struct stop s = stop_of(7, true);
    s.op.raft_group = 1002;
    catalog_stop(x->c, &s.op);
    sim_run_for(x->s.sim, 1000);
    assert_int_equal(s.result, STATUS_CONFLICT);
    assert_true(is_in(x, 7, "partitions"));
}

static void a_crash_at_any_moment_of_an_erase_leaves_one_folder_and_can_be_repeated(void **state)
{
    struct fixture *x = *state;
    int crashed = 0;
    open_all(x);
    for (uint64_t at = 1; at < 12; at++) {
        uint64_t replica_id = 100 + at;
        start_founder(x, replica_id);
        assert_int_equal(stop(x, replica_id, false), STATUS_OK);
        struct stop s = stop_of(replica_id, true);
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        catalog_stop(x->c, &s.op);
        sim_run_for(x->s.sim, GRACE_MS + 2000);
        crashed += !sim_process_is_alive(x->s.process);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        assert_false(is_in(x, replica_id, "partitions") && is_in(x, replica_id, "trash"));
        forbid(x, replica_id);
        open_all(x);
        assert_null(catalog_replica(x->c, 1001, replica_id));
        assert_int_equal(stop(x, replica_id, true), STATUS_OK);
        sim_run_for(x->s.sim, GRACE_MS + 2000);
        assert_false(is_in(x, replica_id, "partitions"));
        assert_false(is_in(x, replica_id, "trash"));
    }
    assert_true(crashed > 5);
}

/* ---- what is found at start ---- */

static size_t strangers(struct fixture *x)
{
    const char *const *names;
    return catalog_strangers(x->c, &names);
}

static void a_tombstoned_replica_is_kept_named_and_never_started(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    reboot(x, SIM_KILL);
    forbid(x, 7);
    open_all(x);
    assert_int_equal(catalog_count(x->c), 0);
    assert_int_equal(strangers(x), 1);
    assert_true(is_in(x, 7, "partitions"));
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_DELETED);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    assert_int_equal(strangers(x), 0);
    assert_true(is_in(x, 7, "trash"));
}

static void folders_that_are_not_ours_are_kept_and_named(void **state)
{
    struct fixture *x = *state;
    char path[256], file[300];
    struct rlog_id foreign = id_of(9);
    struct member m = { NODE, 9, MEMBER_VOTER };
    open_all(x);
    start_founder(x, 7);
    foreign.cluster_id = (struct uuid){ { 0xc2 } };
    assert_int_equal(replica_create_folder(x->s.env, folder_of(9, "partitions", path), &foreign, &m,
                                           1, &x->err),
                     STATUS_OK);
    foreign = id_of(10);
    assert_int_equal(replica_create_folder(x->s.env, folder_of(11, "partitions", path), &foreign,
                                           &m, 1, &x->err),
                     STATUS_OK);
    sim_disk_put(x->s.disk, "data/partitions/notes/readme", "x", 1);
    snprintf(file, sizeof file, "%s/left", folder_of(12, "partitions", path));
    sim_disk_put(x->s.disk, file, "x", 1);
    reboot(x, SIM_KILL);
    open_all(x);
    assert_int_equal(catalog_count(x->c), 1);
    assert_non_null(catalog_replica(x->c, 1001, 7));
    assert_int_equal(strangers(x), 4);
    assert_true(is_in(x, 9, "partitions"));
}

static void a_damaged_folder_is_named_and_not_started(void **state)
{
    struct fixture *x = *state;
    char path[256], file[300];
    struct start s;
    open_all(x);
    start_founder(x, 7);
    sim_process_crash(x->s.process, SIM_KILL);
    snprintf(file, sizeof file, "%s/partition.meta", folder_of(7, "partitions", path));
    sim_disk_flip(x->s.disk, file, 40, 3);
    reboot(x, SIM_KILL);
    open_all(x);
    assert_int_equal(hosted(x).damaged, 1);
    assert_int_equal(catalog_count(x->c), 0);
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_FAULTY);
    assert_non_null(strstr(s.op.err.text, "partition.meta"));
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* a committed tombstone is enough */
    assert_int_equal(hosted(x).n, 0);
}

enum { MANY = 40 };

static void given_many_folders(struct fixture *x)
{
    static struct start s[MANY];
    open_all(x);
    for (uint64_t i = 0; i < MANY; i++) {
        founder(&s[i], 100 + i);
        s[i].op.spec.id.raft_group = 2000 + i;
        s[i].op.spec.id.partition = (int32_t)i;
        start_begin(x, &s[i]);
    }
    sim_run_for(x->s.sim, 5000);
    for (size_t i = 0; i < MANY; i++) assert_int_equal(s[i].result, STATUS_OK);
    reboot(x, SIM_POWER_LOSS);
    name(x);
}

static void then_all_of_them_run(struct fixture *x)
{
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(catalog_count(x->c), MANY);
    for (int32_t i = 0; i < MANY; i++)
        assert_non_null(catalog_find(x->c, topic, i, CATALOG_ANY_RAFT_GROUP));
}

static void many_folders_are_all_started(void **state)
{
    given_many_folders(*state);
    open_all(*state);
    then_all_of_them_run(*state);
}

/* Else they would be replaced, whole as they are. */
static void folders_for_which_descriptors_do_not_last_are_not_called_damaged(void **state)
{
    struct fixture *x = *state;
    given_many_folders(x);
    sim_process_limit_files(x->s.process, sim_process_files(x->s.process) + 4);
    open_all(x);
    sim_process_limit_files(x->s.process, 0);
    then_all_of_them_run(x);
}

/* ---- a log goes on under a new id ---- */

struct refound {
    struct catalog_refound op;
    int called;
    enum status result;
};

static void on_refound(struct catalog_refound *op, enum status result)
{
    struct refound *r = CONTAINER_OF(op, struct refound, op);
    r->called++;
    r->result = result;
}

static void refound_begin(struct fixture *x, struct refound *r, uint64_t from, uint64_t to)
{
    memset(r, 0, sizeof *r);
    r->op.id = id_of(to);
    r->op.from_replica_id = from;
    r->op.node_id = NODE;
    r->op.cb = on_refound;
    catalog_refound(x->c, &r->op);
    assert_int_equal(r->called, 0);
}

static enum status refound(struct fixture *x, uint64_t from, uint64_t to)
{
    static struct refound r;
    refound_begin(x, &r, from, to);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(r.called, 1);
    return r.result;
}

static enum status take_over(struct fixture *x, uint64_t from, uint64_t to)
{
    static struct start s;
    forbid(x, from);
    founder(&s, to);
    s.op.is_join = s.op.is_refounded = true;
    return start(x, &s);
}

static void on_appended(struct partition_append *a, enum status result)
{
    *(enum status *)((char *)a + sizeof *a) = result;
}

static struct partition_facts facts(struct fixture *x, uint64_t replica_id)
{
    struct partition_facts f;
    partition_facts(catalog_replica(x->c, 1001, replica_id), &f);
    return f;
}

/* Appends `n` batches of one record each; they are committed. */
static void write_batches(struct fixture *x, uint64_t replica_id, int n)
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

static void a_survivors_log_goes_on_under_a_new_id_with_a_vote_of_its_own(void **state)
{
    struct fixture *x = *state;
    lose_everything_unsynced(x);
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 30);
    uint32_t term = facts(x, 7).term;

    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_null(catalog_replica(x->c, 1001, 7));
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    assert_true(facts(x, 20).is_serving);
    assert_true(facts(x, 20).term > term);
    assert_int_equal(facts(x, 20).high_watermark, 30);
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 20));
    struct replica_facts rf;
    replica_facts(catalog_replica(x->c, 1001, 20) ? partition_replica(found(x)) : NULL, &rf);
    assert_int_equal(rf.members_n, 1);
    assert_int_equal(rf.members[0].replica_id, 20);

    reboot(x, SIM_POWER_LOSS);
    name(x);
    open_all(x);
    sim_run_for(x->s.sim, 3000);
    assert_int_equal(catalog_count(x->c), 1);
    assert_int_equal(facts(x, 20).high_watermark, 30);
    assert_true(facts(x, 20).is_serving);
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* the old folder goes when it is told to */
    assert_true(is_in(x, 7, "trash"));
}

/* One of two: it cannot lead any more, whatever it does. */
static void a_raft_group_without_a_majority_lives_again(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    name(x);
    founder(&s, 7);
    s.op.members[1] = (struct member){ 2, 8, MEMBER_VOTER };
    s.op.members_n = 2;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 10000);
    assert_int_not_equal(facts(x, 7).role, REPLICA_LEADER);
    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    assert_true(facts(x, 20).is_serving);
    write_batches(x, 20, 3);
}

static void a_refounding_that_is_repeated_changes_nothing(void **state)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 3);
    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_int_equal(refound(x, 7, 20), STATUS_OK); /* the answer was lost before the start */
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(refound(x, 7, 20), STATUS_OK); /* and after it */
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    assert_int_equal(facts(x, 20).high_watermark, 3);
}

/* From where and how far it goes, and how many bytes are left; they may lie in other files than before. */
static struct rlog_segment_facts compacted_part(struct fixture *x)
{
    struct rlog_segment_facts all[64], sum = { 0 };
    size_t n = rlog_segments(replica_log(partition_replica(found(x))), all, 64);
    sum.offset_base = all[0].offset_base;
    for (size_t i = 0; i < n && all[i].is_compacted; i++) {
        sum.offset_end = all[i].offset_end;
        sum.size_bytes += all[i].size_bytes;
    }
    return sum;
}

static void what_compaction_left_goes_on_too(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    struct compactor *compactor = compactor_new(x->s.env, x->c, 500);
    open_all(x);
    config.is_deleted = false;
    config.is_compacted = true;
    config.segment_bytes = KIB(16);
    config.min_cleanable_dirty_ratio = 0;
    name(x);
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 1000);
    sim_run_for(x->s.sim, 60000);
    compactor_stop(compactor);
    sim_run_for(x->s.sim, 2000);
    struct rlog_segment_facts before = compacted_part(x);
    assert_true(before.offset_end > 100 && before.size_bytes > 0);

    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    assert_int_equal(facts(x, 20).high_watermark, 1000);
    assert_int_equal(facts(x, 20).log_start_offset, 0);
    struct rlog_segment_facts after = compacted_part(x);
    assert_int_equal(after.offset_end, before.offset_end);
    assert_int_equal(after.size_bytes, before.size_bytes);
    compactor_free(compactor);
}

/* cleanup.policy=compact,delete */
static void what_is_too_old_goes_and_the_rest_is_compacted(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    struct compactor *compactor = compactor_new(x->s.env, x->c, 500);
    open_all(x);
    config.is_deleted = config.is_compacted = true;
    config.segment_bytes = KIB(16);
    config.min_cleanable_dirty_ratio = 0;
    config.retention_ms = 120000;
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    for (uint64_t start = 0; start < 3000; start += 1000) {
        write_batches(x, 7, 1000);
        sim_run_for(x->s.sim, 50000);
        struct rlog_segment_facts left = compacted_part(x);
        assert_int_equal(facts(x, 7).log_start_offset, start);
        assert_int_equal(left.offset_base, start);
        assert_true(left.offset_end > start + 500);
        assert_true(left.size_bytes < KIB(1)); /* there are ten keys */
        sim_run_for(x->s.sim, 120000);
        assert_int_equal(facts(x, 7).log_start_offset, start + 1000);
    }
    compactor_stop(compactor);
    sim_run_for(x->s.sim, 2000);
    compactor_free(compactor);
}

static void while_a_log_is_copied_neither_replica_is_touched(void **state)
{
    struct fixture *x = *state;
    struct refound r, twice;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    sim_disk_fail_next(x->s.disk, SIM_OP_CREATE, "*refound/*", 1, SIM_FAULT_HANG, 8000);
    refound_begin(x, &r, 7, 20);
    sim_run_for(x->s.sim, 100);
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_BUSY);
    assert_int_equal(stop(x, 7, true), STATUS_BUSY);
    refound_begin(x, &twice, 7, 20);
    sim_run_for(x->s.sim, 100);
    assert_int_equal(twice.result, STATUS_BUSY);
    sim_run_for(x->s.sim, 10000);
    assert_int_equal(r.result, STATUS_OK);
}

/* A new leader of the controllers may say both at once. */
static void a_survivor_that_is_being_started_is_not_copied(void **state)
{
    struct fixture *x = *state;
    struct refound r;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    founder(&s, 7);
    start_begin(x, &s);
    refound_begin(x, &r, 7, 20);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(s.result, STATUS_OK);
    assert_int_equal(r.result, STATUS_BUSY);
}

/* It is tried again and again, and each time nobody else could write. */
static void a_refounding_that_cannot_fit_says_so_and_fills_no_disk(void **state)
{
    struct fixture *x = *state;
    struct refound r;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    uint64_t free_bytes = sim_disk_options(x->s.disk)->size_bytes - sim_disk_used(x->s.disk);
    sim_disk_set_others(x->s.disk, free_bytes - MIB(1));
    refound_begin(x, &r, 7, 20);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(r.result, STATUS_DISK_FULL);
    assert_non_null(strstr(r.op.err.text, "make room"));
    uint64_t needed_bytes = strtoull(strstr(r.op.err.text, "needs ") + 6, NULL, 10);
    assert_true(needed_bytes > 2 * LIMIT_BATCH_BYTES + 5 * BATCH_HEADER_BYTES); /* the log counts */
}

static void what_has_no_log_is_no_survivor(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    assert_int_equal(refound(x, 7, 20), STATUS_NOT_FOUND);
    founder(&s, 8);
    s.op.is_join = true; /* a newcomer that never heard of its leader */
    assert_int_equal(start(x, &s), STATUS_OK);
    assert_int_equal(refound(x, 8, 20), STATUS_NOT_FOUND);
}

static void count_half_made(void *arg, const char *path, size_t n)
{
    *(size_t *)arg += strstr(path, "refound/") != NULL && strstr(path, "/incoming/") != NULL;
}

static void without_room_a_refounding_is_given_up_and_the_survivor_runs_on(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    sim_disk_fail_always(x->s.disk, SIM_OP_WRITE | SIM_OP_CREATE, "*refound/*", SIM_FAULT_FULL, 0);
    assert_int_equal(refound(x, 7, 20), STATUS_DISK_FULL);
    sim_disk_heal(x->s.disk);
    size_t files = 0;
    sim_disk_fail_always(x->s.disk, SIM_OP_WRITE, "*/adopt.tmp", SIM_FAULT_FULL, 0);
    assert_int_equal(refound(x, 7, 20), STATUS_DISK_FULL);
    sim_disk_walk(x->s.disk, count_half_made, &files);
    assert_int_equal(files, 0); /* all was copied, and would take the room */
    sim_disk_heal(x->s.disk);
    founder(&s, 7);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(facts(x, 7).high_watermark, 5);
}

/* Whatever the moment: either the survivor is as it was, or the new one has everything. */
static void a_crash_at_any_moment_of_a_refounding_loses_nothing(void **state)
{
    struct fixture *x = *state;
    int crashed = 0, ready = 0;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    for (uint64_t at = 1; at < 150; at += 4) {
        struct refound *r = calloc(1, sizeof *r); /* dies with the process */
        struct start s;
        uint64_t to = 100 + at;
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        refound_begin(x, r, 7, to);
        sim_run_for(x->s.sim, 3000);
        ready += r->called == 1 && r->result == STATUS_OK;
        crashed += !sim_process_is_alive(x->s.process);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        free(r);
        open_all(x);
        sim_run_for(x->s.sim, 3000);
        assert_null(catalog_replica(x->c, 1001, to)); /* never half made */
        assert_int_equal(facts(x, 7).high_watermark, 5);
        founder(&s, 7);
    }
    assert_true(crashed > 8);
    assert_true(ready > 0);

    for (uint64_t at = 1; at < 8; at++) { /* and while it is put in place */
        uint64_t from = at == 1 ? 7 : 200 + at - 1, to = 200 + at;
        struct start s;
        assert_int_equal(refound(x, from, to), STATUS_OK);
        forbid(x, from);
        founder(&s, to);
        s.op.is_join = s.op.is_refounded = true;
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        start_begin(x, &s);
        sim_run_for(x->s.sim, 3000);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        open_all(x);
        assert_int_equal(refound(x, from, to), STATUS_OK);
        assert_int_equal(take_over(x, from, to), STATUS_OK);
        sim_run_for(x->s.sim, 3000);
        assert_true(facts(x, to).is_serving);
        assert_int_equal(facts(x, to).high_watermark, 5);
    }
}

/* ---- who serves ---- */

static void a_topic_is_served_only_while_the_cluster_names_it(void **state)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    assert_null(found(x));
    name(x);
    assert_non_null(found(x));
    catalog_forget_topic(x->c, topic);
    assert_null(found(x));
    assert_non_null(catalog_replica(x->c, 1001, 7)); /* it runs on */
}

static void of_two_replicas_of_one_raft_group_the_leader_serves_else_the_newer(void **state)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    name(x);
    start_founder(x, 7);
    founder(&s, 8);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 2000);
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 7));
    assert_int_equal(catalog_count(x->c), 2);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 8));
    assert_non_null(found(x));
}

static void a_configuration_reaches_the_partitions_of_its_topic(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    assert_int_equal(replica_spec_of(partition_replica(found(x)))->options.segment_ms,
                     config.segment_ms);
    config.retention_ms = 5;
    catalog_name_topic(x->c, topic, "t", &config);
    assert_int_equal(partition_spec(found(x))->config.retention_ms, 5);
}

/* As when a topic is altered right after it was created. */
static void a_configuration_that_changes_while_its_partition_is_made_counts(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    struct start s;
    open_all(x);
    name(x);
    founder(&s, 7);
    start_begin(x, &s);
    config.retention_ms = 5;
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s.result, STATUS_OK);
    assert_int_equal(partition_spec(found(x))->config.retention_ms, 5);
    catalog_name_topic(x->c, topic, "t", &config); /* the next image says nothing new */
    assert_int_equal(partition_spec(found(x))->config.retention_ms, 5);
}

/* ---- the disk ---- */

static void leave_free(struct fixture *x, uint64_t bytes)
{
    uint64_t size = sim_disk_options(x->s.disk)->size_bytes;
    sim_disk_set_others(x->s.disk, size - sim_disk_used(x->s.disk) - bytes);
    sim_run_for(x->s.sim, 6000);
}

static void room_on_a_low_disk_is_noticed_within_two_seconds(void **state)
{
    struct fixture *x = *state;
    open_all(x);
    leave_free(x, LOW_DISK - 1000);
    assert_true(catalog_disk_is_low(x->c));
    sim_disk_set_others(x->s.disk, 0);
    sim_run_for(x->s.sim, 2000);
    assert_false(catalog_disk_is_low(x->c));
}

static void a_disk_is_low_until_a_quarter_more_is_free(void **state)
{
    struct fixture *x = *state;
    uint64_t free_bytes, total_bytes;
    open_all(x);
    assert_false(catalog_disk_is_low(x->c));
    catalog_disk(x->c, &free_bytes, &total_bytes);
    assert_true(free_bytes > 0 && free_bytes <= total_bytes);
    leave_free(x, LOW_DISK - 1000);
    assert_true(catalog_disk_is_low(x->c));
    leave_free(x, LOW_DISK + LOW_DISK / 8);
    assert_true(catalog_disk_is_low(x->c));
    leave_free(x, LOW_DISK + LOW_DISK / 2);
    assert_false(catalog_disk_is_low(x->c));
    leave_free(x, LOW_DISK + LOW_DISK / 8);
    assert_false(catalog_disk_is_low(x->c));
}

/* ---- ages ---- */

/* The last file never goes: it must end before its records can. Both come with one look, which is minutes from
 * the next. */
static void records_that_are_too_old_go_also_from_the_last_file(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(facts(x, 7).log_start_offset, 0);
    config.retention_ms = 3000;
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, RETENTION_CHECK_MS + 100);
    assert_int_equal(facts(x, 7).log_start_offset, 5);
    assert_int_equal(facts(x, 7).high_watermark, 5);
}

/* Its image was damaged, and no controller answers: the broker's defaults are not the topic's. */
static void nothing_goes_of_a_topic_whose_settings_are_not_known(void **state)
{
    struct fixture *x = *state;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    reboot(x, SIM_KILL);
    sim_wall_jump(x->s.sim, 2 * topic_config_default().retention_ms);
    open_all(x);
    sim_run_for(x->s.sim, 3 * RETENTION_CHECK_MS);
    assert_int_equal(facts(x, 7).log_start_offset, 0);
    name(x);
    sim_run_for(x->s.sim, 3 * RETENTION_CHECK_MS);
    assert_int_equal(facts(x, 7).log_start_offset, 5);
}

static void a_partition_is_not_served_from_another_raft_group_than_the_image_names(void **state)
{
    struct fixture *x = *state;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    uint64_t raft_group =
        partition_spec(catalog_find(x->c, topic, 0, CATALOG_ANY_RAFT_GROUP))->id.raft_group;
    assert_non_null(catalog_find(x->c, topic, 0, raft_group));
    assert_null(catalog_find(x->c, topic, 0, raft_group + 1));
}

static size_t segments(struct fixture *x)
{
    struct rlog_segment_facts all[16];
    return rlog_segments(replica_log(partition_replica(found(x))), all, 16);
}

/* Of a terabyte: meanwhile logs that are written to need new files, by the same few threads, and a process
 * that is to end does not wait for it. */
static void a_large_folder_goes_away_in_portions(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    bool is_quiet = false;
    open_all(x);
    start_founder(x, 7);
    config.segment_bytes = 1;
    catalog_name_topic(x->c, topic, "t", &config);
    write_batches(x, 7, 300);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    struct sim_disk_opts *disk = sim_disk_options(x->s.disk), before = *disk;
    disk->entry_us = (struct sim_range){ 10000, 10000 };
    sim_run_for(x->s.sim, GRACE_MS);
    assert_true(is_in(x, 7, "trash"));
    catalog_quiet(x->c, set_flag, &is_quiet);
    sim_run_for(x->s.sim, 1000);
    assert_true(is_quiet);
    *disk = before;
    reboot(x, SIM_KILL);
    open_all(x);
    sim_run_for(x->s.sim, GRACE_MS + 5000);
    assert_false(is_in(x, 7, "trash"));
}

static void a_topics_segment_ms_ends_a_file_that_is_not_full(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    sim_run_for(x->s.sim, 5000);
    size_t before = segments(x);
    config.segment_ms = 3000;
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 10000);
    assert_int_equal(segments(x), before + 1);
    assert_int_equal(facts(x, 7).log_start_offset, 0);
}

static void a_segment_size_that_changes_while_a_log_is_opened_counts(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    reboot(x, SIM_KILL);
    name(x);
    catalog_open_all(x->c, on_opened, x);
    while (found(x) == NULL) sim_run_for(x->s.sim, 1);
    assert_null(replica_log(partition_replica(found(x))));
    config.segment_bytes = KIB(16);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 1000);
    assert_true(segments(x) > 3);
}

/* One that nobody fills, on a broker that never runs for so long. */
static void a_file_grows_old_over_restarts(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    config.segment_ms = 60000;
    open_all(x);
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    size_t before = segments(x);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(segments(x), before);
        reboot(x, SIM_KILL);
        catalog_name_topic(x->c, topic, "t", &config);
        open_all(x);
        sim_run_for(x->s.sim, 20000);
    }
    assert_int_equal(segments(x), before + 1);
}

/* As of a topic that is copied from elsewhere; a wall clock that jumps makes such records, too. */
static void records_with_old_times_end_one_file_and_no_more(void **state)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    config.segment_ms = 60000;
    config.retention_ms = -1;
    x->records_age_ms = INT64_C(365) * 86400000;
    open_all(x);
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    size_t before = segments(x);
    for (int i = 0; i < 10; i++) {
        write_batches(x, 7, 5);
        sim_run_for(x->s.sim, 2000);
    }
    assert_int_equal(segments(x), before + 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_founder_runs_and_leads),
        TEST(what_was_started_is_there_after_a_power_loss),
        TEST(the_same_start_again_says_that_it_runs),
        TEST(a_newcomer_is_made_empty_and_waits_for_its_leader),
        TEST(before_the_folders_were_looked_at_nothing_is_started_or_stopped),
        TEST(a_folder_of_another_birth_is_refused),
        TEST(a_replica_of_another_topic_is_refused),
        TEST(a_stopped_replica_whose_folder_is_gone_does_not_begin_empty),
        TEST(a_wiped_folder_of_one_that_voted_is_faulty_after_a_restart),
        TEST(without_room_nothing_is_left_behind_and_it_works_later),
        TEST(a_crash_at_any_moment_of_a_start_can_be_repeated),
        TEST(a_stop_keeps_the_folder_and_a_start_goes_on_from_it),
        TEST(a_stopped_replica_is_still_hosted),
        TEST(an_erased_folder_goes_to_trash_and_after_the_grace_away),
        TEST(who_is_erased_without_a_folder_leaves_no_votes_behind),
        TEST(a_large_folder_goes_away_in_portions),
        TEST(a_restart_goes_on_with_the_trash),
        TEST(a_folder_of_another_raft_group_is_not_erased),
        TEST(a_crash_at_any_moment_of_an_erase_leaves_one_folder_and_can_be_repeated),
        TEST(a_tombstoned_replica_is_kept_named_and_never_started),
        TEST(folders_that_are_not_ours_are_kept_and_named),
        TEST(a_damaged_folder_is_named_and_not_started),
        TEST(many_folders_are_all_started),
        TEST(folders_for_which_descriptors_do_not_last_are_not_called_damaged),
        TEST(a_survivors_log_goes_on_under_a_new_id_with_a_vote_of_its_own),
        TEST(a_raft_group_without_a_majority_lives_again),
        TEST(a_refounding_that_is_repeated_changes_nothing),
        TEST(what_compaction_left_goes_on_too),
        TEST(what_is_too_old_goes_and_the_rest_is_compacted),
        TEST(while_a_log_is_copied_neither_replica_is_touched),
        TEST(a_survivor_that_is_being_started_is_not_copied),
        TEST(a_refounding_that_cannot_fit_says_so_and_fills_no_disk),
        TEST(what_has_no_log_is_no_survivor),
        TEST(without_room_a_refounding_is_given_up_and_the_survivor_runs_on),
        TEST(a_crash_at_any_moment_of_a_refounding_loses_nothing),
        TEST(a_topic_is_served_only_while_the_cluster_names_it),
        TEST(of_two_replicas_of_one_raft_group_the_leader_serves_else_the_newer),
        TEST(a_configuration_reaches_the_partitions_of_its_topic),
        TEST(a_configuration_that_changes_while_its_partition_is_made_counts),
        TEST(room_on_a_low_disk_is_noticed_within_two_seconds),
        TEST(a_disk_is_low_until_a_quarter_more_is_free),
        TEST(records_that_are_too_old_go_also_from_the_last_file),
        TEST(nothing_goes_of_a_topic_whose_settings_are_not_known),
        TEST(a_partition_is_not_served_from_another_raft_group_than_the_image_names),
        TEST(a_topics_segment_ms_ends_a_file_that_is_not_full),
        TEST(a_segment_size_that_changes_while_a_log_is_opened_counts),
        TEST(a_file_grows_old_over_restarts),
        TEST(records_with_old_times_end_one_file_and_no_more),
    };
#undef TEST
    return cmocka_run_group_tests(tests, NULL, NULL);
}
