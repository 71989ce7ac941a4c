/* A disk that forgets: this program runs itself again as the victim, with lossdisk preloaded; the
 * victim works on its files and kills itself; then the power fails, and what is left is compared. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "tests/lib/c/power_loss.h"
#include "tests/lib/c/test.h"

/* ---- what victims do, in their disk's folder ---- */

static int opened(const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    ASSERT(fd >= 0);
    return fd;
}

static void put(const char *path, off_t position, const char *text)
{
    int fd = opened(path);
    ASSERT(pwrite(fd, text, strlen(text), position) == (ssize_t)strlen(text));
    close(fd);
}

static void cut(const char *path, off_t size)
{
    int fd = opened(path);
    ASSERT(ftruncate(fd, size) == 0);
    close(fd);
}

static void sync_file(const char *path)
{
    int fd = opened(path);
    ASSERT(fdatasync(fd) == 0);
    close(fd);
}

static void sync_folder(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ASSERT(fd >= 0);
    ASSERT(fsync(fd) == 0);
    close(fd);
}

static void sync_all(void)
{
    int fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ASSERT(fd >= 0);
    ASSERT(syncfs(fd) == 0);
    close(fd);
}

static void move(const char *from, const char *to)
{
    ASSERT(rename(from, to) == 0);
}

static void make(const char *path)
{
    ASSERT(mkdir(path, 0750) == 0);
}

static void drop(const char *path)
{
    ASSERT(unlink(path) == 0);
}

/* Every disk begins with these, durable: a=old, b=other. */

static void writes_nothing(void)
{
    close(opened("a"));
}

static void writes(void)
{
    put("a", 0, "NEW and longer");
}

static void writes_and_syncs(void)
{
    writes();
    sync_file("a");
}

static void writes_two_and_syncs_one(void)
{
    put("a", 0, "AAA");
    put("b", 0, "BBB");
    sync_file("b");
}

static void writes_after_a_sync(void)
{
    put("a", 0, "one");
    put("a", 3, "two");
    sync_file("a");
    put("a", 0, "x");
    put("a", 6, "three");
    put("a", 1, "yy");
}

static void syncs_all_and_goes_on(void)
{
    put("a", 0, "AAA");
    put("c", 0, "CCC");
    sync_all();
    put("b", 0, "BBB");
    put("d", 0, "DDD");
}

static void writes_each_way(void)
{
    int fd = opened("a");
    ASSERT(write(fd, "12", 2) == 2);
    struct iovec parts[] = { { (void *)"3", 1 }, { (void *)"45", 2 } };
    ASSERT(writev(fd, parts, 2) == 3);
    ASSERT(pwritev(fd, parts, 2, 5) == 3);
    ASSERT(pwritev2(fd, parts, 2, 8, 0) == 3);
    ASSERT(pwrite64(fd, "9", 1, 11) == 1);
    int end = open("b", O_WRONLY | O_APPEND | O_CLOEXEC);
    ASSERT(write(end, "end", 3) == 3);
    int same = dup(end);
    ASSERT(write(same, "END", 3) == 3);
}

static void cuts(void)
{
    cut("a", 1);
    put("a", 1, "zzzz");
    cut("b", 20);
}

static void cuts_and_syncs(void)
{
    cut("a", 1);
    sync_file("a");
}

static void allocates(void)
{
    int fd = opened("a");
    ASSERT(posix_fallocate(fd, 0, 4096) == 0);
    ASSERT(pwrite(fd, "far", 3, 1000) == 3);
    ASSERT(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 2) == 0);
}

static void empties_at_opening(void)
{
    int fd = open("a", O_WRONLY | O_TRUNC | O_CLOEXEC);
    ASSERT(fd >= 0);
    ASSERT(write(fd, "n", 1) == 1);
    ASSERT(close(creat("b", 0640)) == 0);
}

static void creates(void)
{
    put("c", 0, "new");
    sync_file("c"); /* its bytes; nobody made its name durable */
}

static void creates_durably(void)
{
    put("c", 0, "new");
    sync_file("c");
    sync_folder(".");
}

static void creates_the_name_only(void)
{
    put("c", 0, "new");
    sync_folder(".");
}

static void removes_a_folder_durably_and_not_its_file(void)
{
    make("f");
    put("f/c", 0, "new");
    sync_all();
    drop("f/c");
    ASSERT(rmdir("f") == 0);
    sync_folder(".");
}

static void lists_and_writes_to_a_pipe(void)
{
    int fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), ends[2];
    ASSERT(pipe(ends) == 0);
    ASSERT(closedir(fdopendir(fd)) == 0);
    ASSERT(fcntl(ends[1], F_DUPFD_CLOEXEC, fd) == fd);
    ASSERT(write(fd, "x", 1) == 1);
}

static void makes_a_folder(void)
{
    make("f");
    put("f/c", 0, "new");
    sync_file("f/c");
    sync_folder("f");
}

static void makes_a_folder_durably(void)
{
    makes_a_folder();
    sync_folder(".");
}

static void replaces(void)
{
    put("a.tmp", 0, "newer");
    sync_file("a.tmp");
    move("a.tmp", "a");
}

static void replaces_durably(void)
{
    replaces();
    sync_folder(".");
}

static void moves_between_folders(void)
{
    make("f");
    sync_folder(".");
    move("a", "f/a");
    move("b", "f/b");
    move("f/b", "f/c");
}

static void moves_between_folders_durably(void)
{
    make("f");
    sync_folder(".");
    move("a", "f/a");
    sync_folder("f");
}

static void removes(void)
{
    put("a", 0, "AAA"); /* what a name that comes back leads to is what was synced */
    drop("a");
    ASSERT(remove("b") == 0);
    put("b", 0, "another file");
}

static void removes_durably(void)
{
    drop("a");
    sync_folder(".");
}

static void removes_folders(void)
{
    make("f");
    put("f/c", 0, "c");
    sync_all();
    drop("f/c");
    ASSERT(rmdir("f") == 0);
}

static void moves_a_folder_with_a_file(void)
{
    make("f");
    put("f/c", 0, "c");
    sync_all();
    put("f/c", 0, "d");
    move("f", "trash");
    put("trash/c", 1, "e");
    drop("trash/c");
}

static void links(void)
{
    ASSERT(link("a", "c") == 0);
    put("c", 0, "AAA");
}

static void writes_many_sectors(void)
{
    char sector[512];
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 64; i++) {
            memset(sector, round == 0 ? 'a' + i % 26 : 'A' + i % 26, sizeof sector);
            int fd = opened("big");
            ASSERT(pwrite(fd, sector, sizeof sector, i * 512) == (ssize_t)sizeof sector);
            close(fd);
        }
        if (round == 0) sync_file("big");
        if (round == 0) sync_folder(".");
    }
}

static void makes_a_chain_of_names(void)
{
    for (int i = 0; i < 8; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%d", i);
        put(name, 0, "x");
        sync_file(name);
    }
}

static void writes_through_a_map(void)
{
    int fd = opened("a");
    ASSERT(mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) != MAP_FAILED);
}

static const struct victim {
    const char *name;
    void (*act)(void);
} victims[] = {
#define VICTIM(name) { #name, name }
    VICTIM(writes_nothing),
    VICTIM(writes),
    VICTIM(writes_and_syncs),
    VICTIM(writes_two_and_syncs_one),
    VICTIM(writes_after_a_sync),
    VICTIM(syncs_all_and_goes_on),
    VICTIM(writes_each_way),
    VICTIM(cuts),
    VICTIM(cuts_and_syncs),
    VICTIM(allocates),
    VICTIM(empties_at_opening),
    VICTIM(creates),
    VICTIM(creates_durably),
    VICTIM(creates_the_name_only),
    VICTIM(lists_and_writes_to_a_pipe),
    VICTIM(removes_a_folder_durably_and_not_its_file),
    VICTIM(makes_a_folder),
    VICTIM(makes_a_folder_durably),
    VICTIM(replaces),
    VICTIM(replaces_durably),
    VICTIM(moves_between_folders),
    VICTIM(moves_between_folders_durably),
    VICTIM(removes),
    VICTIM(removes_durably),
    VICTIM(removes_folders),
    VICTIM(moves_a_folder_with_a_file),
    VICTIM(links),
    VICTIM(writes_many_sectors),
    VICTIM(makes_a_chain_of_names),
    VICTIM(writes_through_a_map),
#undef VICTIM
};

/* The victim's main: it ends by kill -9, or by lossdisk's own hand. */
static int be_victim(const char *folder, const char *name)
{
    ASSERT(chdir(folder) == 0);
    for (size_t i = 0; i < sizeof victims / sizeof *victims; i++) {
        if (strcmp(victims[i].name, name) != 0) continue;
        victims[i].act();
        kill(getpid(), SIGKILL);
    }
    return 3;
}

/* ---- the world ---- */

struct world {
    char base[64], disks[80], disk[96], other[96], journals[80], journal[96];
    struct power_loss_report report;
};

static struct world *world_new(void)
{
    struct world *w = calloc(1, sizeof *w);
    assert_non_null(w);
    snprintf(w->base, sizeof w->base, "%s/lossdisk-XXXXXX",
             getenv("TMPDIR") != NULL && strlen(getenv("TMPDIR")) < 40 ? getenv("TMPDIR") : "/tmp");
    assert_non_null(mkdtemp(w->base));
    snprintf(w->disks, sizeof w->disks, "%s/disks", w->base);
    snprintf(w->disk, sizeof w->disk, "%s/one", w->disks);
    snprintf(w->other, sizeof w->other, "%s/two", w->disks);
    snprintf(w->journals, sizeof w->journals, "%s/journals", w->base);
    snprintf(w->journal, sizeof w->journal, "%s/one", w->journals);
    const char *folders[] = { w->disks, w->disk, w->other, w->journals };
    for (size_t i = 0; i < 4; i++) assert_int_equal(mkdir(folders[i], 0750), 0);
    int here = open(".", O_RDONLY | O_CLOEXEC);
    assert_int_equal(chdir(w->disk), 0);
    put("a", 0, "old");
    put("b", 0, "other");
    assert_int_equal(fchdir(here), 0);
    close(here);
    return w;
}

static void world_free(struct world *w)
{
    char command[200];
    snprintf(command, sizeof command, "rm -rf %s", w->base);
    assert_int_equal(system(command), 0);
    free(w);
}

static int run_in(struct world *w, const char *folder, const char *name)
{
    char self[PATH_MAX], library[PATH_MAX], root[PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", self, sizeof self - 1);
    assert_true(n > 0);
    self[n] = '\0';
    char *slash = strrchr(self, '/');
    snprintf(library, sizeof library, "%.*s/../lib/lossdisk.so", (int)(slash - self), self);
    if (access(library, R_OK) != 0) fail_msg("%s is not built", library);
    snprintf(root, sizeof root, "%s/*", w->disks);
    pid_t pid = fork();
    if (pid == 0) {
        setenv("LD_PRELOAD", library, 1);
        setenv("LOSSDISK_ROOT", root, 1);
        setenv("LOSSDISK_JOURNAL", w->journals, 1);
        setenv("ASAN_OPTIONS", "verify_asan_link_order=0:handle_abort=0", 1);
        execl(self, self, "--victim", folder, name, (char *)NULL);
        _exit(4);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status;
}

static void run(struct world *w, const char *name)
{
    int status = run_in(w, w->disk, name);
    if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL) fail_msg("%s ended otherwise", name);
}

static void lose_power(struct world *w, enum power_loss_mode mode, uint64_t seed)
{
    char why[PATH_MAX + 200] = "";
    if (!power_loss(w->disk, w->journal, mode, seed, &w->report, why, sizeof why))
        fail_msg("%s", why);
}

/* "a=old b=other f/ f/c=new" of a folder, in order of names; long files as their size. */
static void describe(const char *folder, const char *prefix, char *out, size_t size)
{
    struct dirent **names = NULL;
    int n = scandir(folder, &names, NULL, alphasort);
    assert_true(n >= 0);
    for (int i = 0; i < n; i++) {
        char path[PATH_MAX], name[2 * NAME_MAX];
        const char *d_name = names[i]->d_name;
        if (strcmp(d_name, ".") != 0 && strcmp(d_name, "..") != 0) {
            struct stat st;
            snprintf(path, sizeof path, "%s/%s", folder, d_name);
            snprintf(name, sizeof name, "%s%s", prefix, d_name);
            assert_int_equal(lstat(path, &st), 0);
            size_t at = strlen(out);
            const char *space = at > 0 ? " " : "";
            if (S_ISDIR(st.st_mode)) {
                snprintf(out + at, size - at, "%s%s/", space, name);
                strcat(name, "/");
                describe(path, name, out, size);
            } else {
                char bytes[64] = "";
                FILE *file = fopen(path, "r");
                assert_non_null(file);
                size_t got = fread(bytes, 1, sizeof bytes - 1, file);
                fclose(file);
                for (size_t b = 0; b < got; b++) {
                    if (bytes[b] == '\0') bytes[b] = '0';
                }
                if (st.st_size >= (off_t)sizeof bytes)
                    snprintf(bytes, sizeof bytes, "%lld bytes", (long long)st.st_size);
                snprintf(out + at, size - at, "%s%s=%s", space, name, bytes);
            }
        }
        free(names[i]);
    }
    free(names);
}

static void expect_disk(struct world *w, const char *expected)
{
    char found[4096] = "";
    describe(w->disk, "", found, sizeof found);
    assert_string_equal(found, expected);
}

/* The whole story: `name` works and is killed, nothing unsynced survives the power loss. */
static void expect(const char *name, const char *before, const char *after)
{
    struct world *w = world_new();
    run(w, name);
    expect_disk(w, before);
    lose_power(w, POWER_LOSS_ALL, 0);
    expect_disk(w, after);
    world_free(w);
}

/* ---- the promises ---- */

TEST(what_was_not_synced_is_gone)
{
    expect("writes_nothing", "a=old b=other", "a=old b=other");
    expect("writes", "a=NEW and longer b=other", "a=old b=other");
    expect("writes_each_way", "a=123453453459 b=otherendEND", "a=old b=other");
}

TEST(what_was_synced_stays)
{
    expect("writes_and_syncs", "a=NEW and longer b=other", "a=NEW and longer b=other");
    expect("cuts_and_syncs", "a=o b=other", "a=o b=other");
}

TEST(a_sync_of_one_file_is_none_of_another)
{
    expect("writes_two_and_syncs_one", "a=AAA b=BBBer", "a=old b=BBBer");
}

TEST(a_sync_covers_what_was_written_before_it)
{
    expect("writes_after_a_sync", "a=xyytwothree b=other", "a=onetwo b=other");
}

TEST(syncfs_covers_files_and_names)
{
    expect("syncs_all_and_goes_on", "a=AAA b=BBBer c=CCC d=DDD", "a=AAA b=other c=CCC");
}

TEST(who_gets_the_number_of_a_listed_folder_is_no_file)
{
    expect("lists_and_writes_to_a_pipe", "a=old b=other", "a=old b=other");
}

TEST(nothing_comes_back_into_a_folder_that_is_gone)
{
    expect("removes_a_folder_durably_and_not_its_file", "a=old b=other", "a=old b=other");
}

TEST(sizes_come_back)
{
    expect("cuts", "a=ozzzz b=other000000000000000", "a=old b=other");
    expect("allocates", "a=4096 bytes b=other", "a=old b=other");
    expect("empties_at_opening", "a=n b=", "a=old b=other");
}

TEST(a_name_is_durable_when_its_folder_is)
{
    expect("creates", "a=old b=other c=new", "a=old b=other");
    expect("creates_durably", "a=old b=other c=new", "a=old b=other c=new");
    expect("creates_the_name_only", "a=old b=other c=new", "a=old b=other c=");
    expect("makes_a_folder", "a=old b=other f/ f/c=new", "a=old b=other");
    expect("makes_a_folder_durably", "a=old b=other f/ f/c=new", "a=old b=other f/ f/c=new");
    expect("links", "a=AAA b=other c=AAA", "a=old b=other");
}

TEST(a_rename_is_durable_when_a_folder_of_it_is)
{
    expect("replaces", "a=newer b=other", "a=old b=other");
    expect("replaces_durably", "a=newer b=other", "a=newer b=other");
    expect("moves_between_folders", "f/ f/a=old f/c=other", "a=old b=other f/");
    expect("moves_between_folders_durably", "b=other f/ f/a=old", "b=other f/ f/a=old");
}

TEST(what_was_removed_comes_back)
{
    expect("removes", "b=another file", "a=old b=other");
    expect("removes_durably", "b=other", "b=other");
    expect("removes_folders", "a=old b=other", "a=old b=other f/ f/c=c");
    expect("moves_a_folder_with_a_file", "a=old b=other trash/", "a=old b=other f/ f/c=c");
}

TEST(a_later_process_syncs_what_an_earlier_one_wrote)
{
    struct world *w = world_new();
    run(w, "writes");
    run(w, "writes_and_syncs");
    lose_power(w, POWER_LOSS_ALL, 0);
    expect_disk(w, "a=NEW and longer b=other");
    world_free(w);
}

TEST(after_a_power_loss_all_is_durable_and_it_begins_anew)
{
    struct world *w = world_new();
    run(w, "creates_the_name_only");
    lose_power(w, POWER_LOSS_ALL, 0);
    assert_true(w->report.taken_back > 0);
    lose_power(w, POWER_LOSS_ALL, 0);
    assert_int_equal(w->report.records, 0);
    run(w, "writes_two_and_syncs_one");
    lose_power(w, POWER_LOSS_ALL, 0);
    expect_disk(w, "a=old b=BBBer c=");
    world_free(w);
}

TEST(a_disk_is_not_another_disk)
{
    struct world *w = world_new();
    int status = run_in(w, w->other, "creates");
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    run(w, "writes");
    lose_power(w, POWER_LOSS_ALL, 0);
    expect_disk(w, "a=old b=other");
    char found[200] = "";
    describe(w->other, "", found, sizeof found);
    assert_string_equal(found, "c=new");
    world_free(w);
}

TEST(beside_the_disks_nothing_is_noted)
{
    struct world *w = world_new();
    int status = run_in(w, w->base, "writes");
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    char found[200] = "";
    describe(w->journals, "", found, sizeof found);
    assert_string_equal(found, "");
    world_free(w);
}

TEST(what_is_not_modelled_ends_the_process)
{
    struct world *w = world_new();
    int status = run_in(w, w->disk, "writes_through_a_map");
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    world_free(w);
}

TEST(a_record_that_the_kill_cut_short_never_happened)
{
    struct world *w = world_new();
    char path[120];
    struct stat st;
    run(w, "writes_after_a_sync"); /* its last record is that of writing yy at 1 */
    snprintf(path, sizeof path, "%s.journal", w->journal);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(truncate(path, st.st_size - 3), 0);
    run(w, "writes_nothing");
    lose_power(w, POWER_LOSS_ALL, 0);
    expect_disk(w, "a=oyy"
                   "two b=other"); /* as if the kernel had written it */
    world_free(w);
}

/* ---- dice ---- */

TEST(with_dice_each_sector_is_old_or_new_and_both_occur)
{
    size_t all_old = 0, all_new = 0, mixed = 0;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct world *w = world_new();
        char path[120], bytes[64 * 512];
        run(w, "writes_many_sectors");
        lose_power(w, POWER_LOSS_DICE, seed);
        snprintf(path, sizeof path, "%s/big", w->disk);
        FILE *file = fopen(path, "r");
        assert_non_null(file);
        assert_int_equal(fread(bytes, 1, sizeof bytes, file), sizeof bytes);
        fclose(file);
        size_t fresh = 0;
        for (size_t i = 0; i < sizeof bytes; i++) {
            char older = (char)('a' + i / 512 % 26), newer = (char)('A' + i / 512 % 26);
            assert_true(bytes[i] == bytes[i / 512 * 512]); /* a sector is whole */
            assert_true(bytes[i] == older || bytes[i] == newer);
            fresh += bytes[i] == newer;
        }
        if (fresh == 0)
            all_old++;
        else if (fresh == sizeof bytes)
            all_new++;
        else
            mixed++;
        world_free(w);
    }
    assert_true(all_old > 0 && all_new > 0 && mixed > 0);
}

TEST(with_dice_the_first_names_survive)
{
    size_t survivors[9] = { 0 }, lengths = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct world *w = world_new();
        run(w, "makes_a_chain_of_names");
        lose_power(w, POWER_LOSS_DICE, seed);
        size_t n = 0;
        for (size_t i = 0; i < 8; i++) {
            char path[120];
            snprintf(path, sizeof path, "%s/n%zu", w->disk, i);
            bool is_there = access(path, F_OK) == 0;
            assert_true(is_there == (n == i) || !is_there); /* none after a gap */
            n += is_there;
        }
        survivors[n]++;
        world_free(w);
    }
    for (size_t i = 0; i < 9; i++) lengths += survivors[i] > 0;
    assert_true(lengths >= 3);
}

TEST(with_dice_what_was_synced_stays)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct world *w = world_new();
        char found[4096] = "";
        run(w, "writes_after_a_sync"); /* one sector: all of it survives, or nothing */
        lose_power(w, POWER_LOSS_DICE, seed);
        describe(w->disk, "", found, sizeof found);
        if (strcmp(found, "a=onetwo b=other") != 0 && strcmp(found, "a=xyytwo b=other") != 0 &&
            strcmp(found, "a=xyytwothree b=other") != 0 &&
            strcmp(found, "a=onetwo00000 b=other") != 0)
            fail_msg("seed %llu: %s", (unsigned long long)seed, found);
        world_free(w);
    }
}

TEST(the_same_seed_loses_the_same)
{
    char found[2][4096] = { "", "" };
    struct power_loss_report reports[2];
    for (size_t i = 0; i < 2; i++) {
        struct world *w = world_new();
        run(w, "writes_many_sectors");
        run(w, "makes_a_chain_of_names");
        run(w, "cuts");
        lose_power(w, POWER_LOSS_DICE, 4);
        describe(w->disk, "", found[i], sizeof found[i]);
        reports[i] = w->report;
        world_free(w);
    }
    assert_string_equal(found[0], found[1]);
    assert_memory_equal(&reports[0], &reports[1], sizeof reports[0]);
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "--victim") == 0) return be_victim(argv[2], argv[3]);
    return test_main(argc, argv);
}
