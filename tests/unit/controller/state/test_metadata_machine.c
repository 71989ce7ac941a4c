#include "controller/state/metadata_machine.h"
#include "proto/internal_batch.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

struct machine {
    struct fixture f;
    struct metadata_machine *m;
    int applied, serving, replaced, stopped, roles;
    uint32_t term;
    uint64_t next; /* index of the next entry */
};

static void on_role(void *owner, enum replica_role role, uint32_t term, uint64_t leader)
{
    ((struct machine *)owner)->roles++;
}

static void on_serving(void *owner, uint32_t term)
{
    ((struct machine *)owner)->serving++;
    ((struct machine *)owner)->term = term;
}

static void on_applied(void *owner)
{
    ((struct machine *)owner)->applied++;
}

static void on_replaced(void *owner)
{
    ((struct machine *)owner)->replaced++;
}

static void on_stopped(void *owner, enum status why, const char *text)
{
    ((struct machine *)owner)->stopped++;
}

static void on_closed(void *owner)
{
}

static void on_no_room(void *owner)
{
}

static const struct metadata_events events = { on_role,    on_serving, on_applied, on_replaced,
                                               on_stopped, on_closed,  on_no_room };

static void machine_init(struct machine *x)
{
    memset(x, 0, sizeof *x);
    fixture_init(&x->f);
    metadata_machine_new(x->f.sim.env, x->f.store, &events, x, &x->m);
    x->next = 1;
}

static void machine_close(struct machine *x)
{
    metadata_machine_free(x->m);
    fixture_close(&x->f);
}

/* An entry as the replica hands it over: the bytes are valid during the call only. */
static void commit_at(struct machine *x, uint64_t index, uint32_t term, enum entry_type type,
                      const struct metadata_command *c)
{
    struct slice payload = c != NULL ? encode_command(&x->f.arena, c) : slice_of("", 0);
    struct buf *buf =
        internal_batch_new(NULL, (enum internal_type)(int)type, payload, 1700000000000);
    struct entry e = {
        .index = index, .term = term, .type = type, .piece = { buf, buf_slice(buf) }
    };
    metadata_machine_table.apply(x->m, &e);
    buf_unref(buf);
}

static void commit(struct machine *x, const struct metadata_command *c)
{
    commit_at(x, x->next++, 1, ENTRY_COMMAND, c);
}

static void commit_cluster(struct machine *x)
{
    struct metadata_command c = found_command(&x->f.arena);
    commit(x, &c);
    for (int32_t i = 1; i <= 3; i++) {
        c = register_command(&x->f.arena, i, (uint8_t)(100 + i), 1, 5);
        commit(x, &c);
    }
}

static uint64_t applied_index(struct machine *x)
{
    return store_facts(x->f.store)->applied_index;
}

/* ---- apply ---- */

TEST(entries_of_every_kind_are_applied_in_order)
{
    struct machine x;
    machine_init(&x);
    commit_at(&x, x.next++, 1, ENTRY_BARRIER, NULL);
    commit_at(&x, x.next++, 1, ENTRY_CONFIGURATION, NULL);
    commit_cluster(&x);
    metadata_machine_table.applied(x.m, x.next - 1);
    assert_int_equal(applied_index(&x), 6);
    assert_int_equal(store_facts(x.f.store)->version, 6);
    assert_int_equal(x.applied, 1);
    machine_close(&x);
}

TEST(what_comes_again_after_a_restart_is_skipped)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    uint64_t hash = store_hash(x.f.store);
    x.next = 1;
    commit_cluster(&x);
    assert_int_equal(store_hash(x.f.store), hash);
    machine_close(&x);
}

TEST(roles_and_service_are_passed_on)
{
    struct machine x;
    machine_init(&x);
    metadata_machine_table.role_changed(x.m, REPLICA_LEADER, 7, 1);
    metadata_machine_table.serving(x.m, 7);
    metadata_machine_table.stopped(x.m, STATUS_FAULTY, "why");
    assert_int_equal(x.roles, 1);
    assert_int_equal(x.serving, 1);
    assert_int_equal(x.term, 7);
    assert_int_equal(x.stopped, 1);
    machine_close(&x);
}

TEST(the_proposer_gets_its_own_result)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    struct metadata_command c = create_command(&x.f.arena, 1, "orders", "1 2 3");
    struct metadata_waiter first = { 0 }, again = { 0 }, other_term = { 0 }, gone = { 0 };
    metadata_wait(x.m, &first, x.next, 1);
    metadata_wait(x.m, &other_term, x.next, 9);
    metadata_wait(x.m, &again, x.next + 1, 1);
    metadata_wait(x.m, &gone, x.next + 1, 1);
    metadata_forget(&gone);
    commit(&x, &c);
    assert_true(first.is_applied);
    assert_int_equal(first.result.status, STATUS_OK);
    assert_int_equal(first.result.raft_group_first, 1001);
    assert_false(other_term.is_applied);
    assert_false(again.is_applied);
    commit(&x, &c);
    assert_true(again.is_applied);
    assert_int_equal(again.result.status, STATUS_EXISTS);
    assert_int_equal(again.result.kafka_error, 36);
    assert_false(gone.is_applied);
    metadata_forget(&first);
    machine_close(&x);
}

struct bad_entry {
    struct machine *x;
    const uint8_t *bytes;
    size_t n;
};

static void commit_bytes(void *arg)
{
    struct bad_entry *b = arg;
    struct buf *buf = internal_batch_new(NULL, INTERNAL_COMMAND, slice_of(b->bytes, b->n), 1);
    struct entry e = {
        .index = b->x->next, .term = 1, .type = ENTRY_COMMAND, .piece = { buf, buf_slice(buf) }
    };
    sim_process_set_root(b->x->f.sim.process, buf, NULL);
    metadata_machine_table.apply(b->x->m, &e);
}

TEST(a_command_of_a_newer_program_stops_this_controller)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    struct bad_entry b = { &x, (const uint8_t *)"FLMC\0\1\x7f\x7f", 8 };
    assert_false(sim_process_call(x.f.sim.process, commit_bytes, &b));
    ASSERT_SAYS(sim_process_fatal(x.f.sim.process), "metadata entry 5 of term 1");
    ASSERT_SAYS(sim_process_fatal(x.f.sim.process), "A newer program wrote it");
    store_end(x.f.store);
    metadata_machine_free(x.m);
    fixture_close(&x.f);
}

/* ---- no room ---- */

TEST(without_room_entries_wait_and_are_applied_in_order_later)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    sim_disk_fail_always(x.f.sim.disk, SIM_OP_WRITE, "*metadata.db*", SIM_FAULT_FULL, 0);
    struct metadata_command a = create_command(&x.f.arena, 1, "a", "1 2 3");
    struct metadata_command b = create_command(&x.f.arena, 2, "b", "1 2 3");
    struct metadata_waiter waits = { 0 };
    metadata_wait(x.m, &waits, x.next, 1);
    commit(&x, &a);
    commit_at(&x, x.next++, 1, ENTRY_BARRIER, NULL);
    commit(&x, &b);
    assert_int_equal(applied_index(&x), 4);
    assert_false(waits.is_applied);
    sim_run_for(x.f.sim.sim, 5 * METADATA_RETRY_MS);
    assert_int_equal(applied_index(&x), 4);
    assert_int_equal(x.applied, 0);
    sim_disk_heal(x.f.sim.disk);
    struct metadata_command c = create_command(&x.f.arena, 3, "c", "1 2 3");
    commit(&x, &c); /* there is room, but it is not its turn */
    assert_int_equal(applied_index(&x), 4);
    sim_run_for(x.f.sim.sim, METADATA_RETRY_MS + 1);
    assert_int_equal(applied_index(&x), 8);
    assert_int_equal(x.applied, 1);
    assert_true(waits.is_applied);
    assert_int_equal(waits.result.raft_group_first, 1001);
    assert_string_equal(rows(&x.f, 2, 0), "4@1:FV 5@2:FV 6@3:FV");
    machine_close(&x);
}

/* A new leader, whose log goes on where its database has stopped. */
TEST(nobody_serves_before_what_waits_for_room_is_applied)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    sim_disk_fail_always(x.f.sim.disk, SIM_OP_WRITE, "*metadata.db*", SIM_FAULT_FULL, 0);
    struct metadata_command a = create_command(&x.f.arena, 1, "a", "1 2 3");
    commit(&x, &a);
    metadata_machine_table.role_changed(x.m, REPLICA_LEADER, 7, 1);
    commit_at(&x, x.next++, 7, ENTRY_BARRIER, NULL);
    metadata_machine_table.serving(x.m, 7);
    sim_run_for(x.f.sim.sim, 5 * METADATA_RETRY_MS);
    assert_int_equal(x.serving, 0);
    sim_disk_heal(x.f.sim.disk);
    sim_run_for(x.f.sim.sim, METADATA_RETRY_MS + 1);
    assert_int_equal(applied_index(&x), 6);
    assert_int_equal(x.serving, 1);
    assert_int_equal(x.term, 7);
    machine_close(&x);
}

TEST(who_was_succeeded_while_it_waited_for_room_does_not_serve)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    sim_disk_fail_always(x.f.sim.disk, SIM_OP_WRITE, "*metadata.db*", SIM_FAULT_FULL, 0);
    metadata_machine_table.role_changed(x.m, REPLICA_LEADER, 7, 1);
    commit_at(&x, x.next++, 7, ENTRY_BARRIER, NULL);
    metadata_machine_table.serving(x.m, 7);
    metadata_machine_table.role_changed(x.m, REPLICA_FOLLOWER, 8, 2);
    sim_disk_heal(x.f.sim.disk);
    sim_run_for(x.f.sim.sim, 2 * METADATA_RETRY_MS);
    assert_int_equal(applied_index(&x), 5);
    assert_int_equal(x.serving, 0);
    machine_close(&x);
}

TEST(what_waits_is_freed_with_the_machine)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    sim_disk_fail_always(x.f.sim.disk, SIM_OP_WRITE, "*metadata.db*", SIM_FAULT_FULL, 0);
    struct metadata_command a = create_command(&x.f.arena, 1, "a", "1 2 3");
    commit(&x, &a);
    sim_disk_heal(x.f.sim.disk);
    machine_close(&x);
}

/* ---- checkpoint, export, import ---- */

struct answer {
    union {
        struct state_checkpoint checkpoint;
        struct state_export export;
        struct state_import import;
    };
    int calls;
    enum status result;
};

static void on_checkpoint(struct state_checkpoint *op, enum status result)
{
    struct answer *a = CONTAINER_OF(op, struct answer, checkpoint);
    a->calls++;
    a->result = result;
}

static void on_export(struct state_export *op, enum status result)
{
    struct answer *a = CONTAINER_OF(op, struct answer, export);
    a->calls++;
    a->result = result;
}

static void on_import(struct state_import *op, enum status result)
{
    struct answer *a = CONTAINER_OF(op, struct answer, import);
    a->calls++;
    a->result = result;
}

static void start_checkpoint(void *arg)
{
    struct machine *x = ((void **)arg)[0];
    struct answer *a = ((void **)arg)[1];
    metadata_machine_table.checkpoint(x->m, &a->checkpoint);
}

static void start_import(void *arg)
{
    struct machine *x = ((void **)arg)[0];
    struct answer *a = ((void **)arg)[1];
    metadata_machine_table.import_state(x->m, &a->import);
}

static void start_export(void *arg)
{
    struct machine *x = ((void **)arg)[0];
    struct answer *a = ((void **)arg)[1];
    metadata_machine_table.export_state(x->m, &a->export);
    assert_int_equal(a->calls, 0); /* never from inside */
}

static void run(struct machine *x, struct answer *a, void (*start)(void *arg))
{
    assert_true(sim_process_call(x->f.sim.process, start, (void *[]){ x, a }));
    for (int i = 0; i < 10000 && a->calls == 0; i++) sim_run_for(x->f.sim.sim, 1);
    assert_int_equal(a->calls, 1);
}

TEST(a_checkpoint_holds_what_was_applied_and_names_no_file)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    struct answer a = { .checkpoint = {
                            .folder = "data/metadata", .index = 3, .cb = on_checkpoint } };
    run(&x, &a, start_checkpoint);
    assert_int_equal(a.result, STATUS_OK);
    assert_int_equal(a.checkpoint.index, 3); /* not above what was asked for */
    assert_string_equal(a.checkpoint.state_name, "");
    a = (struct answer){ .checkpoint = { .index = 99, .cb = on_checkpoint } };
    run(&x, &a, start_checkpoint);
    assert_int_equal(a.checkpoint.index, 4); /* not above what there is */
    machine_close(&x);
}

static void export_machine(struct machine *x, struct answer *a)
{
    *a = (struct answer){ .export = { .path = "data/state.db", .cb = on_export } };
    run(x, a, start_export);
    assert_int_equal(a->result, STATUS_OK);
    assert_int_equal(a->export.index, applied_index(x));
}

/* The same disk, another store: a controller that begins with nothing. */
static void machine_anew(struct machine *x)
{
    metadata_machine_free(x->m);
    store_close(x->f.store);
    sim_disk_remove(x->f.sim.disk, FIXTURE_PATH);
    fixture_open_store(&x->f);
    metadata_machine_new(x->f.sim.env, x->f.store, &events, x, &x->m);
}

TEST(a_controller_that_begins_with_nothing_takes_over_an_export)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    uint64_t hash = store_hash(x.f.store);
    struct answer e, i;
    export_machine(&x, &e);
    machine_anew(&x);
    i = (struct answer){ .import = { .path = NULL, .index = 0, .cb = on_import } };
    run(&x, &i, start_import);
    assert_int_equal(i.result, STATUS_OK);
    i = (struct answer){ .import = { .path = "data/state.db", .index = 4, .cb = on_import } };
    run(&x, &i, start_import);
    assert_int_equal(i.result, STATUS_OK);
    assert_int_equal(x.replaced, 1);
    assert_int_equal(store_hash(x.f.store), hash);
    struct metadata_command c = create_command(&x.f.arena, 1, "a", "1 2 3");
    commit(&x, &c);
    i = (struct answer){ .import = { .path = "data/state.db", .index = 4, .cb = on_import } };
    run(&x, &i, start_import); /* at the next start the same file is older */
    assert_int_equal(i.result, STATUS_OK);
    assert_int_equal(x.replaced, 1);
    assert_int_equal(applied_index(&x), 5);
    machine_close(&x);
}

TEST(a_state_that_is_gone_or_damaged_is_faulty_not_empty)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    struct answer e, i;
    export_machine(&x, &e);
    machine_anew(&x);
    i = (struct answer){ .import = { .path = NULL, .index = 4, .cb = on_import } };
    run(&x, &i, start_import);
    assert_int_equal(i.result, STATUS_FAULTY);
    sim_disk_overwrite(x.f.sim.disk, "data/state.db", 4096, "damage", 6);
    i = (struct answer){ .import = { .path = "data/state.db", .index = 4, .cb = on_import } };
    run(&x, &i, start_import);
    assert_int_equal(i.result, STATUS_FAULTY);
    assert_int_equal(applied_index(&x), 0);
    assert_int_equal(x.replaced, 0);
    machine_close(&x);
}

TEST(an_import_drops_what_waited_for_room_below_it)
{
    struct machine x;
    machine_init(&x);
    commit_cluster(&x);
    struct metadata_command a = create_command(&x.f.arena, 1, "a", "1 2 3");
    commit(&x, &a);
    struct answer e, i;
    export_machine(&x, &e);
    machine_anew(&x);
    x.next = 1;
    sim_disk_fail_always(x.f.sim.disk, SIM_OP_WRITE, "*metadata.db*", SIM_FAULT_FULL, 0);
    commit_cluster(&x);
    assert_int_equal(applied_index(&x), 0);
    sim_disk_heal(x.f.sim.disk);
    i = (struct answer){ .import = { .path = "data/state.db", .index = 5, .cb = on_import } };
    run(&x, &i, start_import);
    assert_int_equal(i.result, STATUS_OK);
    assert_int_equal(applied_index(&x), 5);
    sim_run_for(x.f.sim.sim, 3 * METADATA_RETRY_MS);
    assert_int_equal(applied_index(&x), 5);
    machine_close(&x);
}
