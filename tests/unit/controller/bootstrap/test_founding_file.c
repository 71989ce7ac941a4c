#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/bootstrap/founding_file.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

static struct sim_single a_folder(void)
{
    struct sim_single s = sim_single_new(1, NULL, NULL);
    assert_int_equal(env_path_make_folder(s.env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(s.env, ""), STATUS_OK);
    return s;
}

static struct founding_state a_state(enum founding_phase phase)
{
    struct founding_state x = { .phase = phase,
                                .made_genesis = true,
                                .cluster = { { 1, 2, 3 } },
                                .created_ms = 1700000000000,
                                .replica_id = 2,
                                .members_n = 3 };
    for (size_t i = 0; i < 3; i++) {
        x.members[i].node_id = (int32_t)i + 1;
        x.members[i].replica_id = i + 1;
        x.members[i].at.port = (uint16_t)(9190 + i);
        x.members[i].folder_id = (struct uuid){ { (uint8_t)(i + 50) } };
        snprintf(x.members[i].at.host, sizeof x.members[i].at.host, "controller%zu.example", i + 1);
    }
    return x;
}

static void assert_same(const struct founding_state *a, const struct founding_state *b)
{
    assert_int_equal(a->phase, b->phase);
    assert_int_equal(a->made_genesis, b->made_genesis);
    assert_true(uuid_equal(a->cluster, b->cluster));
    assert_int_equal(a->created_ms, b->created_ms);
    assert_int_equal(a->replica_id, b->replica_id);
    assert_int_equal(a->members_n, b->members_n);
    for (size_t i = 0; i < a->members_n; i++) {
        assert_int_equal(a->members[i].node_id, b->members[i].node_id);
        assert_int_equal(a->members[i].replica_id, b->members[i].replica_id);
        assert_int_equal(a->members[i].at.port, b->members[i].at.port);
        assert_string_equal(a->members[i].at.host, b->members[i].at.host);
        assert_true(uuid_equal(a->members[i].folder_id, b->members[i].folder_id));
    }
}

TEST(no_file_means_empty)
{
    struct sim_single s = a_folder();
    struct founding_state x;
    struct err err = { { 0 } };
    assert_int_equal(founding_file_read(s.env, "data", &x, &err), STATUS_OK);
    assert_int_equal(x.phase, FOUNDING_EMPTY);
    assert_int_equal(x.members_n, 0);
    sim_single_free(&s);
}

TEST(what_was_written_survives_a_power_loss)
{
    struct sim_single s = a_folder();
    for (int phase = FOUNDING_STORED; phase <= FOUNDING_STARTED; phase++) {
        struct founding_state written = a_state((enum founding_phase)phase), read;
        struct err err = { { 0 } };
        assert_int_equal(founding_file_write(s.env, "data", &written, &err), STATUS_OK);
        sim_single_reboot(&s, SIM_POWER_LOSS);
        assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_OK);
        assert_same(&read, &written);
    }
    sim_single_free(&s);
}

/* Else one sector would cost the whole data folder. */
TEST(the_twin_of_a_damaged_file_is_taken)
{
    static const char *const twins[] = { "data/founding", "data/founding.twin" };
    for (size_t i = 0; i < 2; i++) {
        struct sim_single s = a_folder();
        struct founding_state x = a_state(FOUNDING_STARTED), read;
        struct err err = { { 0 } };
        assert_int_equal(founding_file_write(s.env, "data", &x, &err), STATUS_OK);
        sim_disk_flip(s.disk, twins[i], 9, 1);
        assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_OK);
        assert_same(&read, &x);
        sim_disk_remove(s.disk, twins[i]);
        assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_OK);
        assert_same(&read, &x);
        sim_single_free(&s);
    }
}

static size_t file_size(const struct sim_single *s)
{
    size_t n;
    free(sim_disk_read(s->disk, "data/founding", &n));
    return n;
}

static void write_next(void *arg)
{
    struct sim_single *s = arg;
    struct founding_state next = a_state(FOUNDING_FOUNDED);
    struct err err = { { 0 } };
    founding_file_write(s->env, "data", &next, &err);
}

TEST(every_bit_that_rots_is_found)
{
    struct sim_single s = a_folder();
    struct founding_state x = a_state(FOUNDING_FOUNDED), read;
    struct err err = { { 0 } };
    assert_int_equal(founding_file_write(s.env, "data", &x, &err), STATUS_OK);
    sim_disk_remove(s.disk, "data/founding.twin");
    for (size_t bit = 0; bit < 8 * file_size(&s); bit++) {
        sim_disk_flip(s.disk, "data/founding", bit / 8, bit % 8);
        assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_CORRUPT);
        assert_string_equal(err.text, "data/founding: the data is corrupt");
        sim_disk_flip(s.disk, "data/founding", bit / 8, bit % 8);
    }
    assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_OK);
    sim_single_free(&s);
}

TEST(every_cut_is_found)
{
    struct sim_single s = a_folder();
    struct founding_state x = a_state(FOUNDING_FOUNDED), read;
    struct err err = { { 0 } };
    assert_int_equal(founding_file_write(s.env, "data", &x, &err), STATUS_OK);
    sim_disk_remove(s.disk, "data/founding.twin");
    for (size_t size = file_size(&s); size-- > 0;) {
        sim_disk_cut(s.disk, "data/founding", size);
        assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_CORRUPT);
    }
    sim_single_free(&s);
}

/* At each of its steps: what is found afterwards is the old or the new state, whole. */
TEST(a_crash_leaves_the_old_or_the_new_state)
{
    for (uint64_t step = 1; step <= 8; step++) {
        struct sim_single s = a_folder();
        struct founding_state old = a_state(FOUNDING_STORED), next = a_state(FOUNDING_FOUNDED),
                              read;
        struct err err = { { 0 } };
        assert_int_equal(founding_file_write(s.env, "data", &old, &err), STATUS_OK);
        sim_disk_crash_at(s.disk, step, SIM_POWER_LOSS);
        sim_process_call(s.process, write_next, &s);
        if (sim_process_is_alive(s.process)) sim_process_crash(s.process, SIM_POWER_LOSS);
        s.env = sim_process_restart(s.process);
        assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_OK);
        assert_same(&read, read.phase == FOUNDING_STORED ? &old : &next);
        sim_single_free(&s);
    }
}

TEST(a_full_disk_leaves_the_old_state)
{
    struct sim_single s = a_folder();
    struct founding_state old = a_state(FOUNDING_STORED), next = a_state(FOUNDING_FOUNDED), read;
    struct err err = { { 0 } };
    assert_int_equal(founding_file_write(s.env, "data", &old, &err), STATUS_OK);
    sim_disk_fail_next(s.disk, SIM_OP_WRITE, NULL, 1, SIM_FAULT_FULL, 0);
    assert_int_equal(founding_file_write(s.env, "data", &next, &err), STATUS_DISK_FULL);
    assert_int_equal(founding_file_read(s.env, "data", &read, &err), STATUS_OK);
    assert_same(&read, &old);
    sim_single_free(&s);
}
