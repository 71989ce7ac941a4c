/* The simulated disk: what it keeps, what it may lose, how it fails. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

enum { SEEDS = 60 };

static struct sim_single single(uint64_t seed, enum sim_loss loss)
{
    struct sim_disk_opts opts = sim_disk_opts_default();
    opts.loss = loss;
    return sim_single_new(seed, NULL, &opts);
}

static struct env_file *file_at(struct env *env, const char *path)
{
    struct env_file *f = NULL;
    assert_int_equal(env_file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &f),
                     STATUS_OK);
    return f;
}

static void write_text(struct env_file *f, uint64_t position, const char *text)
{
    assert_int_equal(env_file_write(f, text, strlen(text), position), STATUS_OK);
}

static void write_filled(struct env_file *f, uint64_t position, char fill, size_t n)
{
    char *bytes = malloc(n);
    memset(bytes, fill, n);
    assert_int_equal(env_file_write(f, bytes, n, position), STATUS_OK);
    free(bytes);
}

static void put_file(struct env *env, const char *path, const char *text)
{
    struct env_file *f = file_at(env, path);
    write_text(f, 0, text);
    assert_int_equal(env_file_datasync(f), STATUS_OK);
    env_file_close(f);
    assert_int_equal(env_path_sync_folder(env, "."), STATUS_OK);
}

static bool holds(const struct sim_disk *d, const char *path, const char *text)
{
    size_t n;
    uint8_t *at = sim_disk_read(d, path, &n);
    bool same = at != NULL && n == strlen(text) && memcmp(at, text, n) == 0;
    free(at);
    return same;
}

static bool is_there(const struct sim_disk *d, const char *path)
{
    size_t n;
    uint8_t *at = sim_disk_read(d, path, &n);
    free(at);
    return at != NULL;
}

static bool holds_durably(const struct sim_disk *d, const char *path, const char *text)
{
    size_t n;
    uint8_t *at = sim_disk_read_durable(d, path, &n);
    bool same = at != NULL && n == strlen(text) && memcmp(at, text, n) == 0;
    free(at);
    return same;
}

/* ---- files as they should be ---- */

TEST(what_is_written_is_read_and_listed)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    assert_int_equal(env_path_make_folder(s.env, "data/x"), STATUS_NOT_FOUND);
    assert_int_equal(env_path_make_folder(s.env, "data"), STATUS_OK);
    assert_int_equal(env_path_make_folder(s.env, "/data/"), STATUS_OK);
    struct env_file *f = file_at(s.env, "./data/one"), *again;
    struct slice pieces[] = { slice_of_text("hello "), slice_of_text("world") };
    assert_int_equal(env_file_writev(f, pieces, 2, 4), STATUS_OK);
    char in[32] = { 0 };
    size_t got;
    assert_int_equal(env_file_read(f, in, sizeof in, 4, &got), STATUS_OK);
    assert_int_equal(got, 11);
    assert_string_equal(in, "hello world");
    assert_int_equal(env_file_read(f, in, 3, 0, &got), STATUS_OK);
    assert_memory_equal(in, "\0\0\0", 3);
    assert_int_equal(env_file_read(f, in, 3, 15, &got), STATUS_OK);
    assert_int_equal(got, 0);
    uint64_t size;
    assert_int_equal(env_file_truncate(f, 9), STATUS_OK);
    assert_int_equal(env_file_size(f, &size), STATUS_OK);
    assert_int_equal(size, 9);
    assert_int_equal(env_file_open(s.env, "data/one", ENV_OPEN_WRITE | ENV_OPEN_CREATE, &again),
                     STATUS_EXISTS);
    assert_int_equal(env_file_open(s.env, "data/two", ENV_OPEN_READ, &again), STATUS_NOT_FOUND);
    assert_int_equal(env_path_remove_folder(s.env, "data"), STATUS_EXISTS);
    assert_int_equal(env_path_rename(s.env, "data/one", "data/two"), STATUS_OK);
    assert_int_equal(env_path_exists(s.env, "data/one"), STATUS_NOT_FOUND);
    assert_int_equal(env_path_unlink(s.env, "data/two"), STATUS_OK);
    assert_int_equal(env_path_unlink(s.env, "data/two"), STATUS_OK);
    assert_int_equal(env_path_remove_folder(s.env, "data"), STATUS_OK);
    env_file_close(f);
    assert_int_equal(sim_disk_used(s.disk), 0);
    sim_single_free(&s);
}

static void note_name(void *arg, const char *name, bool is_folder)
{
    char *all = arg;
    strcat(all, name);
    strcat(all, is_folder ? "/ " : " ");
}

TEST(names_are_listed_in_order)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    const char *names[] = { "b", "a", "00001.log", "c", "Z" };
    for (size_t i = 0; i < 5; i++) env_file_close(file_at(s.env, names[i]));
    assert_int_equal(env_path_make_folder(s.env, "aa"), STATUS_OK);
    char all[100] = "";
    assert_int_equal(env_path_list(s.env, "", note_name, all), STATUS_OK);
    assert_string_equal(all, "00001.log Z a aa/ b c ");
    sim_single_free(&s);
}

/* ---- power ---- */

TEST(unsynced_bytes_are_lost_at_a_power_loss_and_not_at_a_kill)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    put_file(s.env, "f", "old");
    struct env_file *f = file_at(s.env, "f");
    write_text(f, 0, "new and longer");
    sim_single_reboot(&s, SIM_KILL);
    assert_true(holds(s.disk, "f", "new and longer"));
    assert_true(holds_durably(s.disk, "f", "old"));
    sim_single_reboot(&s, SIM_POWER_LOSS);
    assert_true(holds(s.disk, "f", "old"));
    sim_single_free(&s);
}

TEST(synced_bytes_survive_whatever_the_dice_say)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct sim_single s = single(seed, SIM_LOSS_RANDOM);
        put_file(s.env, "f", "one");
        struct env_file *f = file_at(s.env, "f");
        write_text(f, 3, " two");
        assert_int_equal(env_file_datasync(f), STATUS_OK);
        write_text(f, 7, " three");
        assert_int_equal(env_file_truncate(f, 8), STATUS_OK);
        sim_single_reboot(&s, SIM_POWER_LOSS);
        size_t n;
        uint8_t *at = sim_disk_read(s.disk, "f", &n);
        assert_true(n >= 7);
        assert_memory_equal(at, "one two", 7);
        free(at);
        sim_single_free(&s);
    }
}

TEST(a_power_loss_tears_writes_by_sector)
{
    (void)state;
    size_t mixed = 0, older = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct sim_single s = single(seed, SIM_LOSS_DICE);
        struct env_file *f = file_at(s.env, "f");
        write_filled(f, 0, 'a', 8192);
        assert_int_equal(env_file_datasync(f), STATUS_OK);
        assert_int_equal(env_path_sync_folder(s.env, "."), STATUS_OK);
        write_filled(f, 0, 'b', 8192);
        write_filled(f, 0, 'c', 8192);
        sim_single_reboot(&s, SIM_POWER_LOSS);
        size_t n, seen[3] = { 0 };
        uint8_t *at = sim_disk_read(s.disk, "f", &n);
        assert_int_equal(n, 8192);
        for (size_t i = 0; i < n; i++) {
            assert_in_range(at[i], 'a', 'c');
            assert_int_equal(at[i], at[i / 512 * 512]);
            seen[at[i] - 'a']++;
        }
        free(at);
        mixed += seen[0] > 0 && seen[2] > 0;
        older += seen[1] > 0;
        sim_single_free(&s);
    }
    assert_true(mixed > SEEDS / 4);
    assert_true(older > SEEDS / 4);
}

TEST(sizes_and_contents_survive_apart)
{
    (void)state;
    size_t long_without_content = 0, shorter = 0, garbage = 0;
    for (uint64_t seed = 1; seed <= 4 * SEEDS; seed++) {
        struct sim_single s = single(seed, SIM_LOSS_DICE);
        put_file(s.env, "f", "");
        struct env_file *f = file_at(s.env, "f");
        write_filled(f, 0, 'x', 2048);
        write_filled(f, 2048, 'y', 2048);
        sim_single_reboot(&s, SIM_POWER_LOSS);
        size_t n;
        uint8_t *at = sim_disk_read(s.disk, "f", &n);
        assert_true(n == 0 || n == 2048 || n == 4096);
        shorter += n == 2048;
        bool has_zeros = false, has_garbage = false;
        for (size_t i = 0; i < n; i++) {
            char right = i < 2048 ? 'x' : 'y';
            has_zeros = has_zeros || at[i] == 0;
            has_garbage = has_garbage || (at[i] != 0 && at[i] != right);
        }
        long_without_content += has_zeros;
        garbage += has_garbage;
        free(at);
        sim_single_free(&s);
    }
    assert_true(long_without_content > 5);
    assert_true(shorter > 5);
    assert_true(garbage > 0);
}

/* The story of a cut: entries of 4096 bytes in a log, the last two are cut off and others follow. */
static bool accepts_a_mixture(uint64_t seed, bool cut_is_synced)
{
    struct sim_single s = single(seed, SIM_LOSS_DICE);
    struct env_file *f = file_at(s.env, "log");
    write_filled(f, 0, 'a', 3 * 4096);
    assert_int_equal(env_file_datasync(f), STATUS_OK);
    assert_int_equal(env_path_sync_folder(s.env, "."), STATUS_OK);
    assert_int_equal(env_file_truncate(f, 4096), STATUS_OK);
    if (cut_is_synced) assert_int_equal(env_file_datasync(f), STATUS_OK);
    write_filled(f, 4096, 'b', 512);
    sim_single_reboot(&s, SIM_POWER_LOSS);
    size_t n;
    uint8_t *at = sim_disk_read(s.disk, "log", &n);
    bool mixture = n == 3 * 4096 && at[4096] == 'b' && at[5000] == 'a';
    free(at);
    sim_single_free(&s);
    return mixture;
}

TEST(a_cut_that_was_not_synced_may_leave_a_new_head_on_an_old_body)
{
    (void)state;
    size_t mixtures = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        mixtures += accepts_a_mixture(seed, false);
        assert_false(accepts_a_mixture(seed, true));
    }
    assert_true(mixtures > 0);
}

TEST(the_kernel_may_write_back_one_page_and_not_its_neighbour)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    put_file(s.env, "index", "");
    struct env_file *f = file_at(s.env, "index");
    write_filled(f, 0, '1', 4096);
    write_filled(f, 4096, '2', 4096);
    sim_disk_write_back(s.disk, "index", 4096, 4096);
    sim_single_reboot(&s, SIM_POWER_LOSS);
    size_t n;
    uint8_t *at = sim_disk_read(s.disk, "index", &n);
    assert_int_equal(n, 8192);
    assert_int_equal(at[0], 0);
    assert_int_equal(at[4096], '2');
    free(at);
    sim_single_free(&s);
}

/* A file of sectors that each hold one letter, and everything a power loss may make of it. */
enum { MODEL_SECTORS = 24 };

struct model {
    bool may_hold[MODEL_SECTORS][256]; /* letters since the last sync, the synced one among them */
    bool may_be_long[MODEL_SECTORS + 1];
    uint8_t now[MODEL_SECTORS];
    size_t n; /* sectors */
};

static void model_settle(struct model *m)
{
    struct model settled = { .n = m->n };
    memcpy(settled.now, m->now, m->n);
    for (size_t i = 0; i < MODEL_SECTORS; i++) settled.may_hold[i][settled.now[i]] = true;
    settled.may_be_long[m->n] = true;
    *m = settled;
}

static void model_set(struct model *m, size_t i, uint8_t letter)
{
    m->now[i] = letter;
    m->may_hold[i][letter] = true;
}

static void model_write(struct model *m, struct env_file *f, size_t from, size_t n, uint8_t letter)
{
    write_filled(f, from * 512, (char)letter, n * 512);
    for (size_t i = 0; i < n; i++) model_set(m, from + i, letter);
    if (m->n < from + n) m->n = from + n;
    m->may_be_long[m->n] = true;
}

static void model_cut(struct model *m, struct env_file *f, size_t n)
{
    assert_int_equal(env_file_truncate(f, n * 512), STATUS_OK);
    for (size_t i = n; i < MODEL_SECTORS; i++) model_set(m, i, 0);
    m->n = n;
    m->may_be_long[n] = true;
}

static void model_check(const struct model *m, const struct sim_disk *d)
{
    size_t n;
    uint8_t *at = sim_disk_read(d, "f", &n);
    assert_non_null(at);
    assert_int_equal(n % 512, 0);
    assert_true(m->may_be_long[n / 512]);
    for (size_t i = 0; i < n; i++) {
        assert_true(m->may_hold[i / 512][at[i]]);
        assert_int_equal(at[i], at[i / 512 * 512]);
    }
    free(at);
}

static void model_step(struct model *m, struct sim_single *s, struct env_file *f, uint8_t letter)
{
    size_t from = sim_random(s->sim, MODEL_SECTORS);
    switch (sim_random(s->sim, 5)) {
    case 0:
        assert_int_equal(env_file_datasync(f), STATUS_OK);
        model_settle(m);
        break;
    case 1: model_cut(m, f, from); break;
    default: model_write(m, f, from, 1 + sim_random(s->sim, MODEL_SECTORS - from), letter);
    }
}

static void model_run(void *arg, uint64_t seed)
{
    size_t *losses = arg;
    struct sim_single s = single(seed, seed % 2 == 0 ? SIM_LOSS_RANDOM : SIM_LOSS_DICE);
    sim_disk_options(s.disk)->garbage_percent = 0;
    put_file(s.env, "f", "");
    struct model m = { 0 };
    model_settle(&m);
    for (int rounds = 0; rounds < 4; rounds++) {
        struct env_file *f = file_at(s.env, "f");
        size_t steps = 1 + sim_random(s.sim, 12);
        for (size_t i = 0; i < steps; i++) model_step(&m, &s, f, (uint8_t)('a' + i));
        uint64_t before = sim_disk_digest(s.disk, false);
        sim_single_reboot(&s, SIM_POWER_LOSS);
        model_check(&m, s.disk);
        *losses += sim_disk_digest(s.disk, false) != before;
        assert_true(sim_disk_digest(s.disk, false) == sim_disk_digest(s.disk, true));
        size_t n;
        uint8_t *at = sim_disk_read(s.disk, "f", &n);
        m = (struct model){ .n = n / 512 };
        for (size_t i = 0; i < m.n; i++) m.now[i] = at[i * 512];
        free(at);
        model_settle(&m);
    }
    sim_single_free(&s);
}

TEST(a_power_loss_invents_nothing)
{
    (void)state;
    size_t losses = 0;
    sim_for_seeds(1, 500, model_run, &losses);
    assert_true(losses > 0);
}

/* ---- entries ---- */

TEST(a_new_file_needs_its_folder_synced)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    struct env_file *f = file_at(s.env, "f");
    write_text(f, 0, "content");
    assert_int_equal(env_file_datasync(f), STATUS_OK);
    sim_single_reboot(&s, SIM_POWER_LOSS);
    assert_false(is_there(s.disk, "f"));
    f = file_at(s.env, "f");
    write_text(f, 0, "content");
    assert_int_equal(env_path_sync_folder(s.env, "/"), STATUS_OK);
    sim_single_reboot(&s, SIM_POWER_LOSS);
    assert_true(holds(s.disk, "f", ""));
    sim_single_free(&s);
}

TEST(a_rename_without_its_folder_synced_is_there_or_not_but_never_half)
{
    (void)state;
    size_t kept = 0, lost = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct sim_single s = single(seed, SIM_LOSS_RANDOM);
        put_file(s.env, "meta", "old");
        put_file(s.env, "meta.tmp", "new");
        assert_int_equal(env_path_rename(s.env, "meta.tmp", "meta"), STATUS_OK);
        sim_single_reboot(&s, SIM_POWER_LOSS);
        bool is_new = holds(s.disk, "meta", "new");
        assert_true(is_new || holds(s.disk, "meta", "old"));
        assert_int_equal(is_there(s.disk, "meta.tmp"), !is_new);
        kept += is_new;
        lost += !is_new;
        sim_single_free(&s);
    }
    assert_true(kept > 5);
    assert_true(lost > 5);
}

static size_t runs_with_b_and_not_a(enum sim_loss_of_entries how)
{
    size_t found = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct sim_single s = single(seed, SIM_LOSS_DICE);
        sim_disk_options(s.disk)->loss_of_entries = how;
        env_file_close(file_at(s.env, "a"));
        env_file_close(file_at(s.env, "b"));
        sim_single_reboot(&s, SIM_POWER_LOSS);
        found += is_there(s.disk, "b") && !is_there(s.disk, "a");
        sim_single_free(&s);
    }
    return found;
}

TEST(entries_of_a_folder_become_durable_in_their_order_unless_told_otherwise)
{
    (void)state;
    assert_int_equal(runs_with_b_and_not_a(SIM_ENTRIES_PREFIX), 0);
    assert_true(runs_with_b_and_not_a(SIM_ENTRIES_ANY_SUBSET) > 5);
}

TEST(an_unlink_may_come_back_and_a_folder_takes_its_content_along)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    put_file(s.env, "f", "content");
    assert_int_equal(env_path_unlink(s.env, "f"), STATUS_OK);
    assert_int_equal(env_path_make_folder(s.env, "g"), STATUS_OK);
    env_file_close(file_at(s.env, "g/inside"));
    assert_int_equal(env_path_sync_folder(s.env, "g"), STATUS_OK);
    sim_single_reboot(&s, SIM_POWER_LOSS);
    assert_true(holds(s.disk, "f", "content"));
    assert_int_equal(env_path_exists(s.env, "g"), STATUS_NOT_FOUND);
    sim_single_free(&s);
}

TEST(a_rename_between_folders_is_one_change)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct sim_single s = single(seed, SIM_LOSS_DICE);
        sim_disk_put(s.disk, "incoming/1.log", "one", 3);
        sim_disk_put(s.disk, "log/0.log", "zero", 4);
        assert_int_equal(env_path_rename(s.env, "incoming/1.log", "log/1.log"), STATUS_OK);
        if (seed % 3 == 0) assert_int_equal(env_path_sync_folder(s.env, "log"), STATUS_OK);
        sim_single_reboot(&s, SIM_POWER_LOSS);
        bool there = holds(s.disk, "log/1.log", "one");
        assert_int_equal(holds(s.disk, "incoming/1.log", "one"), !there);
        assert_true(there || seed % 3 != 0);
        sim_single_free(&s);
    }
}

/* ---- errors of syncs ---- */

TEST(after_a_failed_sync_the_cache_is_new_the_disk_old_and_the_next_sync_ok)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_NONE);
    put_file(s.env, "f", "old");
    struct env_file *f = file_at(s.env, "f");
    write_text(f, 0, "new");
    sim_disk_fail_next(s.disk, SIM_OP_SYNC, "f", 1, SIM_FAULT_IO, 1);
    assert_int_equal(env_file_datasync(f), STATUS_IO);
    assert_int_equal(env_file_datasync(f), STATUS_OK);
    assert_true(holds(s.disk, "f", "new"));
    assert_true(holds_durably(s.disk, "f", "old"));
    sim_single_reboot(&s, SIM_KILL);
    assert_true(holds(s.disk, "f", "new"));
    f = file_at(s.env, "f");
    assert_int_equal(env_file_datasync(f), STATUS_OK); /* reads well, syncs well */
    sim_single_reboot(&s, SIM_POWER_LOSS);
    assert_true(holds(s.disk, "f", "old")); /* and is gone */
    sim_single_free(&s);
}

TEST(bytes_lost_in_a_failed_sync_are_durable_once_written_again)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    put_file(s.env, "f", "old!");
    struct env_file *f = file_at(s.env, "f");
    write_text(f, 0, "new");
    sim_disk_fail_next(s.disk, SIM_OPS_CHANGING, "f", 1, SIM_FAULT_IO, 1);
    assert_int_equal(env_file_datasync(f), STATUS_IO);
    write_text(f, 3, "?"); /* the same page: written back with its lost neighbour */
    assert_int_equal(env_file_datasync(f), STATUS_OK);
    assert_true(holds_durably(s.disk, "f", "new?"));
    sim_single_free(&s);
}

TEST(a_failed_writeback_is_told_once_to_each_descriptor)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    put_file(s.env, "f", "old");
    struct env_file *f = file_at(s.env, "f"), *g = file_at(s.env, "f");
    sim_disk_fail_next(s.disk, SIM_OP_WRITE, "f", 1, SIM_FAULT_WRITEBACK, 0);
    write_text(f, 0, "new");
    assert_int_equal(env_file_datasync(g), STATUS_IO);
    assert_int_equal(env_file_datasync(g), STATUS_OK);
    struct env_file *late = file_at(s.env, "f");
    assert_int_equal(env_file_datasync(late), STATUS_OK); /* it was told to somebody before */
    assert_int_equal(env_file_datasync(f), STATUS_IO);
    assert_int_equal(env_file_syncfs(f), STATUS_IO);
    assert_int_equal(env_file_syncfs(f), STATUS_OK);
    assert_true(holds_durably(s.disk, "f", "old"));
    sim_single_free(&s);
}

TEST(syncfs_syncs_everything_and_on_other_file_systems_hides_errors)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    struct env_file *root = file_at(s.env, "keep");
    assert_int_equal(env_path_make_folder(s.env, "d"), STATUS_OK);
    for (int i = 0; i < 3; i++) {
        char path[16];
        snprintf(path, sizeof path, "d/%d", i);
        struct env_file *f = file_at(s.env, path);
        write_text(f, 0, "all");
        env_file_close(f);
    }
    sim_disk_fail_next(s.disk, SIM_OP_SYNCFS, NULL, 1, SIM_FAULT_IO, 1);
    assert_int_equal(env_file_syncfs(root), STATUS_IO);
    assert_true(holds_durably(s.disk, "d/1", ""));
    struct env_file *f = file_at(s.env, "d/1");
    assert_int_equal(env_file_datasync(f), STATUS_IO);
    write_text(f, 0, "all");
    assert_int_equal(env_file_syncfs(root), STATUS_OK);
    sim_disk_options(s.disk)->syncfs_reports_errors = false;
    write_text(f, 0, "ALL");
    sim_disk_fail_next(s.disk, SIM_OP_SYNCFS, NULL, 1, SIM_FAULT_IO, 1);
    assert_int_equal(env_file_syncfs(root), STATUS_OK);
    assert_int_equal(env_file_datasync(f), STATUS_IO);
    sim_single_reboot(&s, SIM_POWER_LOSS);
    assert_true(holds(s.disk, "d/1", "all"));
    assert_false(holds(s.disk, "d/2", "all"));
    sim_single_free(&s);
}

TEST(a_disk_that_lies_says_ok_and_forgets)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_NONE);
    put_file(s.env, "f", "old");
    sim_disk_fail_always(s.disk, SIM_OP_SYNC | SIM_OP_SYNCFS, NULL, SIM_FAULT_LIE, 0);
    struct env_file *f = file_at(s.env, "f");
    write_text(f, 0, "new");
    assert_int_equal(env_file_datasync(f), STATUS_OK);
    sim_single_reboot(&s, SIM_POWER_LOSS);
    assert_true(holds(s.disk, "f", "old"));
    sim_single_free(&s);
}

/* ---- space ---- */

TEST(a_full_disk_writes_what_fits_and_recovers_when_there_is_room)
{
    (void)state;
    struct sim_disk_opts opts = sim_disk_opts_default();
    opts.size_bytes = 64 << 10;
    struct sim_single s = sim_single_new(1, NULL, &opts);
    struct env_file *f = file_at(s.env, "f"), *g;
    write_filled(f, 0, 'a', 60 << 10);
    struct env_disk info;
    assert_int_equal(env_path_disk(s.env, ".", &info), STATUS_OK);
    assert_int_equal(info.free_bytes, 4 << 10);
    assert_int_equal(info.total_bytes, 64 << 10);
    char more[8 << 10];
    memset(more, 'b', sizeof more);
    assert_int_equal(env_file_write(f, more, sizeof more, 60 << 10), STATUS_DISK_FULL);
    uint64_t size;
    assert_int_equal(env_file_size(f, &size), STATUS_OK);
    assert_int_equal(size, 64 << 10);
    assert_int_equal(env_file_truncate(f, 70 << 10), STATUS_DISK_FULL);
    assert_int_equal(env_file_open(s.env, "g", ENV_OPEN_WRITE | ENV_OPEN_CREATE, &g),
                     STATUS_DISK_FULL);
    assert_int_equal(env_file_write(f, more, sizeof more, 0), STATUS_OK); /* in place */
    assert_int_equal(env_file_truncate(f, 20 << 10), STATUS_OK);
    assert_int_equal(env_file_write(f, more, sizeof more, 20 << 10), STATUS_OK);
    sim_disk_set_others(s.disk, 64 << 10);
    assert_int_equal(env_file_write(f, more, sizeof more, 28 << 10), STATUS_DISK_FULL);
    sim_single_free(&s);
}

/* ---- rot and misbehaviour ---- */

TEST(faults_of_reads_and_writes_do_what_they_say)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    struct env_file *f = file_at(s.env, "f");
    char in[4] = "";
    size_t got, n;
    write_text(f, 0, "abcd");
    sim_disk_fail_next(s.disk, SIM_OP_READ, "f", 2, SIM_FAULT_FLIP, 0);
    assert_int_equal(env_file_read(f, in, 4, 0, &got), STATUS_OK);
    assert_memory_equal(in, "abcd", 4);
    assert_int_equal(env_file_read(f, in, 4, 0, &got), STATUS_OK);
    assert_memory_not_equal(in, "abcd", 4);
    assert_int_equal(env_file_read(f, in, 4, 0, &got), STATUS_OK);
    assert_memory_equal(in, "abcd", 4);
    sim_disk_fail_next(s.disk, SIM_OP_READ, "*.idx", 1, SIM_FAULT_IO, 0);
    sim_disk_fail_next(s.disk, SIM_OP_READ, "?", 1, SIM_FAULT_IO, 0);
    assert_int_equal(env_file_read(f, in, 4, 0, &got), STATUS_IO);
    sim_disk_fail_next(s.disk, SIM_OP_WRITE, NULL, 1, SIM_FAULT_MISDIRECT, 6);
    write_text(f, 0, "xy");
    assert_true(sim_disk_faults_met(s.disk) == 3);
    uint8_t *at = sim_disk_read(s.disk, "f", &n);
    assert_int_equal(n, 8);
    assert_memory_equal(at, "abcd\0\0xy", 8);
    free(at);
    sim_disk_flip(s.disk, "f", 1, 0);
    sim_disk_overwrite(s.disk, "f", 2, "CD", 2);
    sim_disk_cut(s.disk, "f", 4);
    assert_true(holds(s.disk, "f", "acCD"));
    sim_disk_fail_next(s.disk, SIM_OP_WRITE, NULL, 1, SIM_FAULT_ZERO, 0);
    write_filled(f, 0, 'z', 1024);
    at = sim_disk_read(s.disk, "f", &n);
    assert_int_equal((at[0] == 0) + (at[512] == 0), 1);
    free(at);
    sim_single_free(&s);
}

TEST(a_lock_excludes_another_process_until_its_holder_dies)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    struct sim_process *other = sim_process_new(s.sim, "other", s.disk);
    struct env_file *mine = file_at(s.env, "lock");
    struct env_file *theirs = file_at(sim_process_env(other), "lock");
    assert_int_equal(env_file_lock(mine), STATUS_OK);
    assert_int_equal(env_file_lock(theirs), STATUS_BUSY);
    sim_process_crash(s.process, SIM_KILL);
    assert_int_equal(env_file_lock(theirs), STATUS_OK);
    env_file_close(theirs);
    sim_single_free(&s);
}

TEST(a_clone_is_equal_and_goes_its_own_way)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_ALL);
    put_file(s.env, "f", "old");
    struct env_file *f = file_at(s.env, "f");
    write_text(f, 0, "new");
    assert_int_equal(env_path_make_folder(s.env, "d"), STATUS_OK);
    struct sim *world = sim_new(2, NULL);
    struct sim_disk *copy = sim_disk_clone(world, s.disk);
    assert_true(sim_disk_digest(copy, false) == sim_disk_digest(s.disk, false));
    assert_true(sim_disk_digest(copy, true) == sim_disk_digest(s.disk, true));
    sim_disk_power_loss(copy);
    assert_true(holds(copy, "f", "old"));
    assert_true(holds(s.disk, "f", "new"));
    sim_disk_copy(copy, "g", s.disk, "f");
    assert_true(holds_durably(copy, "g", "new"));
    sim_disk_remove(copy, "f");
    assert_false(is_there(copy, "f"));
    sim_free(world);
    sim_single_free(&s);
}

/* ---- crash at every operation ---- */

struct replacer {
    struct env *env;
    bool syncs_content, said_done;
    enum status result;
};

/* The way partition.meta is written; without the sync of the content it is wrong. */
static void replace_meta(void *arg)
{
    struct replacer *r = arg;
    struct env_file *f;
    r->result = env_file_open(r->env, "meta.tmp", ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &f);
    if (r->result != STATUS_OK) return;
    r->result = env_file_write(f, "NEW CONTENT", 11, 0);
    if (r->result == STATUS_OK && r->syncs_content) r->result = env_file_datasync(f);
    env_file_close(f);
    if (r->result != STATUS_OK) return;
    r->result = env_path_rename(r->env, "meta.tmp", "meta");
    if (r->result == STATUS_OK) r->result = env_path_sync_folder(r->env, "");
    r->said_done = r->result == STATUS_OK;
}

/* Returns whether meta is whole, and new if that was said. */
static bool survives(uint64_t seed, uint64_t crash_at, bool syncs_content, bool *has_crashed)
{
    struct sim_single s = single(seed, SIM_LOSS_RANDOM);
    put_file(s.env, "meta", "old content");
    struct replacer r = { .env = s.env, .syncs_content = syncs_content };
    sim_disk_crash_at(s.disk, crash_at, SIM_POWER_LOSS);
    *has_crashed = !sim_process_call(s.process, replace_meta, &r);
    assert_int_equal(*has_crashed, r.result == STATUS_IO);
    assert_null(sim_process_fatal(s.process));
    sim_single_reboot(&s, SIM_POWER_LOSS);
    bool is_new = holds(s.disk, "meta", "NEW CONTENT");
    bool is_old = holds(s.disk, "meta", "old content");
    sim_single_free(&s);
    return is_new || (is_old && !r.said_done);
}

TEST(a_right_replacement_survives_a_crash_at_every_operation_and_a_wrong_one_does_not)
{
    (void)state;
    size_t wrong = 0, points = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        bool has_crashed = true;
        points = 0;
        for (uint64_t n = 1; has_crashed; n++, points++)
            assert_true(survives(seed, n, true, &has_crashed));
        for (uint64_t n = 1; n < points; n++) wrong += !survives(seed, n, false, &has_crashed);
    }
    assert_int_equal(points, 6); /* create, write, sync, rename, sync of the folder; none */
    assert_true(wrong > 0);
}

TEST(every_operation_can_fail)
{
    (void)state;
    for (uint32_t n = 1; n <= 5; n++) {
        struct sim_single s = single(n, SIM_LOSS_RANDOM);
        put_file(s.env, "meta", "old content");
        uint64_t before = sim_disk_ops(s.disk, SIM_OPS_CHANGING);
        struct replacer r = { .env = s.env, .syncs_content = true };
        sim_disk_fail_next(s.disk, SIM_OPS_CHANGING, NULL, n, SIM_FAULT_IO, 0);
        assert_true(sim_process_call(s.process, replace_meta, &r));
        assert_int_equal(r.result, STATUS_IO);
        assert_int_equal(sim_disk_ops(s.disk, SIM_OPS_CHANGING), before + n);
        sim_single_free(&s);
    }
}

/* ---- a crash in the middle of a job ---- */

struct steps {
    struct env_job job;
    struct env *env;
    struct env_file *file;
    uint64_t done_ms;
};

static void steps_work(struct env_job *job)
{
    struct steps *w = CONTAINER_OF(job, struct steps, job);
    for (uint64_t i = 0; i < 4; i++) {
        if (env_file_write(w->file, "x", 1, i) != STATUS_OK)
            env_fatal(w->env, "write %d failed", (int)i);
    }
}

static void steps_done(struct env_job *job)
{
    struct steps *w = CONTAINER_OF(job, struct steps, job);
    w->done_ms = env_now_ms(w->env);
}

TEST(a_disk_that_is_stuck_answers_all_at_one_moment)
{
    (void)state;
    struct sim_single s = single(1, SIM_LOSS_NONE);
    struct steps w[2] = { { .env = s.env, .file = file_at(s.env, "f") },
                          { .env = s.env, .file = file_at(s.env, "g") } };
    uint64_t until_ms = sim_now_ms(s.sim) + 20000;
    sim_disk_fail_always(s.disk, SIM_OPS_ALL, NULL, SIM_FAULT_STUCK, until_ms);
    for (int i = 0; i < 2; i++) {
        env_spawn(s.env, &w[i].job, ENV_JOB_OTHER, steps_work, steps_done);
        sim_run_for(s.sim, 9000);
    }
    sim_single_settle(&s);
    for (int i = 0; i < 2; i++) assert_in_range(w[i].done_ms, until_ms, until_ms + 10);
    sim_single_free(&s);
}

TEST(a_crash_may_come_in_the_middle_of_a_job_s_work)
{
    (void)state;
    size_t seen[5] = { 0 };
    for (uint64_t seed = 1; seed <= 4 * SEEDS; seed++) {
        struct sim_single s = single(seed, SIM_LOSS_NONE);
        struct steps w = { .env = s.env, .file = file_at(s.env, "f") };
        env_spawn(s.env, &w.job, ENV_JOB_OTHER, steps_work, steps_done);
        sim_single_reboot(&s, SIM_KILL);
        assert_null(sim_process_fatal(s.process));
        size_t n;
        free(sim_disk_read(s.disk, "f", &n));
        seen[n]++;
        sim_single_free(&s);
    }
    for (size_t n = 0; n <= 4; n++) assert_true(seen[n] > 0);
}
