#include <string.h>

#include "common/identity/identity.h"
#include "common/identity/reserve.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

static const struct process_id broker1 = { .node_id = 1, .role = PROCESS_BROKER };

static void create_file(struct env *env, const char *path, uint64_t size_bytes)
{
    struct env_file *file;
    assert_int_equal(env_path_make_folder(env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(env, "."), STATUS_OK);
    assert_int_equal(env_file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file), STATUS_OK);
    assert_int_equal(env_file_truncate(file, size_bytes), STATUS_OK);
    env_file_close(file);
}

TEST(new_data_directory_may_hold_hidden_and_file_server_entries)
{
    struct sim_single world = sim_single_new(1, NULL, NULL);
    struct identity id;
    create_file(world.env, "data/.gitkeep", 0);
    assert_int_equal(env_path_make_folder(world.env, "data/.snapshot"), STATUS_OK);
    assert_int_equal(env_path_make_folder(world.env, "data/@eaDir"), STATUS_OK);
    assert_int_equal(identity_open(world.env, "data", broker1, &id, NULL), STATUS_OK);
    assert_true(id.is_new);
    identity_close(&id);
    sim_single_free(&world);
}

TEST(directory_without_identity_is_rejected_with_the_name_of_its_file)
{
    struct sim_single world = sim_single_new(1, NULL, NULL);
    struct identity id;
    struct err err;
    create_file(world.env, "data/.gitkeep", 0);
    create_file(world.env, "data/hard-state", 0);
    assert_int_equal(identity_open(world.env, "data", broker1, &id, &err), STATUS_CORRUPT);
    assert_non_null(strstr(err.text, "data contains `hard-state` but no identity file"));
    sim_single_free(&world);
}

static void on_reserve_closed(void *arg)
{
}

TEST(zero_filled_reserve_is_rewritten_where_the_file_system_may_compress)
{
    struct sim_single world = sim_single_new(1, NULL, NULL);
    struct reserve reserve;
    size_t size_bytes, counts[256] = { 0 };
    sim_disk_options(world.disk)->kind = ENV_FS_OTHER;
    create_file(world.env, "data/reserve", MIB(2));
    reserve_open(&reserve, world.env, "data");
    sim_run_for(world.sim, 15000);
    const uint8_t *bytes = sim_disk_peek_durable(world.disk, "data/reserve", &size_bytes);
    assert_int_equal(size_bytes, MIB(2));
    for (size_t i = 0; i < size_bytes; i++) counts[bytes[i]]++;
    for (size_t i = 0; i < 256; i++) assert_in_range(counts[i], size_bytes / 512, size_bytes / 128);
    reserve_close(&reserve, on_reserve_closed, NULL);
    sim_run_for(world.sim, 10);
    sim_single_free(&world);
}
