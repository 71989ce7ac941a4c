/* Carries out the operator's decision at the next start:
 *
 * - To be replaced, the node erases its own files and draws a new directory id. It then joins
 *   like a node with a new disk.
 * - To be accepted, the node moves its start counter and its age to the wall clock in
 *   milliseconds, beyond those of every other copy. A broker also skips 10,000 terms, which
 *   voids its forgotten votes, and drops its block of producer ids. */
#include "common/node/verdict.h"

#include <string.h>

#include "common/identity/reserve.h"
#include "common/raft/host.h"
#include "common/storage/durable.h"
#include "common/storage/hard_state.h"

enum { MAGIC = 0x464c5644 /* "FLVD" */, FORMAT = 1, FILE_BYTES_MAX = 256 };
/* An accepted copy gets this far ahead of the others even if its wall clock is wrong. */
enum { ACCEPT_LEAD = 1000000 };

static const char FILE_NAME[] = "verdict";

bool verdict_read(const struct identity *self, struct directory_verdict *out)
{
    char path[STORAGE_PATH_SIZE];
    struct buf *file = NULL;
    struct slice body;
    *out = (struct directory_verdict){ .decision = HELLO_DECISION_NONE };
    path_join(path, self->folder, FILE_NAME);
    if (env_path_exists(self->env, path) == STATUS_NOT_FOUND) return false;
    enum status s = durable_read(self->env, path, FILE_BYTES_MAX, &file);
    if (s == STATUS_OK && durable_unseal(MAGIC, FORMAT, buf_slice(file), &body) == STATUS_OK) {
        struct reader r = reader_of(body);
        struct hello_verdict_file stored;
        hello_verdict_file_decode(&r, 0, NULL, &stored);
        if (reader_done(&r) == STATUS_OK)
            *out = (struct directory_verdict){ stored.decision, stored.boot, stored.age };
    }
    buf_unref(file);
    return s != STATUS_NOT_FOUND;
}

enum status verdict_write(const struct identity *self, const struct directory_verdict *v)
{
    char path[STORAGE_PATH_SIZE];
    struct writer w;
    writer_init(&w, NULL);
    hello_verdict_file_encode(&w, 0, &(struct hello_verdict_file){ v->decision, v->boot, v->age });
    struct buf *body = writer_finish_buf(&w), *file = durable_seal(MAGIC, FORMAT, buf_slice(body));
    path_join(path, self->folder, FILE_NAME);
    enum status s = durable_replace(self->env, path, buf_slice(file));
    if (s == STATUS_DISK_FULL && reserve_give_up(self->env, self->folder))
        s = durable_replace(self->env, path, buf_slice(file));
    buf_unref(file);
    buf_unref(body);
    return s;
}

static void remove_file(const struct identity *self, const char *name)
{
    char path[STORAGE_PATH_SIZE];
    path_join(path, self->folder, name);
    durable_unlink(self->env, path);
    durable_sync_folder(self->env, self->folder);
}

/* ---- replace ---- */

/* Other files may be the operator's, such as certificates, backups and audit logs. */
static bool holds_node_state(const char *name)
{
    static const char *const names[] = {
        "fence",   "fence.twin", "founding",       "founding.twin",   "hard-state",
        "image",   "image.log",  "metadata.db",    "metadata.db-wal", "producer-ids",
        "refound", "restore.db", "restore.db-wal", "commits",
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0) return true;
    return strncmp(name, "journal.", strlen("journal.")) == 0;
}

/* Part of a directory's listing, because entries cannot be removed while it is being listed. */
struct batch {
    bool (*matches)(const char *name); /* NULL: every name */
    struct {
        char name[256];
        bool is_directory;
    } entries[128];
    size_t n;
};

static void add_to_batch(void *arg, const char *name, bool is_directory)
{
    struct batch *b = arg;
    if (b->n == sizeof b->entries / sizeof *b->entries || (b->matches != NULL && !b->matches(name)))
        return;
    slice_to_text(slice_of_text(name), b->entries[b->n].name, sizeof b->entries->name);
    b->entries[b->n++].is_directory = is_directory;
}

static enum status erase_in(struct env *env, const char *directory, bool (*matches)(const char *))
{
    struct batch b = { .matches = matches };
    enum status s = STATUS_OK;
    do {
        b.n = 0;
        s = env_path_list(env, directory, add_to_batch, &b);
        for (size_t i = 0; i < b.n && s == STATUS_OK; i++) {
            char path[STORAGE_PATH_SIZE];
            path_join(path, directory, b.entries[i].name);
            s = b.entries[i].is_directory ? erase_in(env, path, NULL) : env_path_unlink(env, path);
            if (s == STATUS_OK && b.entries[i].is_directory) s = env_path_remove_folder(env, path);
        }
    } while (b.n > 0 && s == STATUS_OK);
    return s;
}

static bool is_not_of_the_file_system(const char *name)
{
    return strcmp(name, "lost+found") != 0 && name[0] != '.';
}

/* These may be mount points or symbolic links, which are emptied and stay. */
static enum status erase_directories(const struct identity *self)
{
    static const char *const names[] = { "metadata", "partitions", "trash" };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char path[STORAGE_PATH_SIZE];
        path_join(path, self->folder, names[i]);
        if (env_path_exists(self->env, path) == STATUS_NOT_FOUND) continue;
        enum status s = erase_in(self->env, path, is_not_of_the_file_system);
        if (s != STATUS_OK) return s;
        if (env_path_remove_folder(self->env, path) != STATUS_OK)
            durable_sync_folder(self->env, path);
    }
    return STATUS_OK;
}

/* A start would take a directory that has stayed for replicas whose votes are lost. */
static enum status create_hard_state(const struct identity *self, struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    struct hard_state *hs = NULL;
    path_join(path, self->folder, "hard-state");
    enum status s = hard_state_open(self->env, path, true, &hs, err);
    if (s == STATUS_OK) hard_state_close(hs);
    return s;
}

enum status verdict_apply_replace(struct identity *self, struct err *err)
{
    struct directory_verdict v;
    if (!verdict_read(self, &v) || v.decision != HELLO_DECISION_REPLACE) return STATUS_OK;
    TRACE_WARN(self->env->trace, "erasing the outdated data, as the operator decided directory=%s",
               self->folder);
    enum status s = erase_directories(self);
    if (s == STATUS_OK) s = erase_in(self->env, self->folder, holds_node_state);
    if (s != STATUS_OK) {
        env_failure_explain(self->env, s, self->folder, err);
        return s;
    }
    s = identity_renew(self, err);
    if (s == STATUS_OK) s = create_hard_state(self, err);
    if (s == STATUS_OK) remove_file(self, FILE_NAME);
    return s;
}

/* ---- accept ---- */

/* The clock runs faster than either counter, so of two accepted copies the later one wins, also if
 * no peer has told it of the other. */
static uint64_t ahead_of(uint64_t own, uint64_t seen, int64_t wall_ms)
{
    uint64_t least = (own > seen ? own : seen) + ACCEPT_LEAD;
    return wall_ms > 0 && (uint64_t)wall_ms > least ? (uint64_t)wall_ms : least;
}

enum status verdict_apply_accept(struct identity *self, struct hard_state *hs, struct err *err)
{
    struct directory_verdict v;
    if (!verdict_read(self, &v) || v.decision != HELLO_DECISION_ACCEPT) return STATUS_OK;
    int64_t wall_ms = env_wall_ms(self->env);
    /* The original has voted in later terms, and has handed out more of its producer ids. A
     * controller is accepted by --recover, which has chosen a new term already. */
    uint32_t terms = self->process.role == PROCESS_BROKER ? REFOUND_TERMS_MISSED_MAX : 0;
    remove_file(self, "producer-ids");
    enum status s =
        hard_state_advance(hs, ahead_of(hard_state_age(hs), v.age, wall_ms), terms, err);
    if (s == STATUS_OK) s = identity_advance(self, ahead_of(self->boot, v.boot, wall_ms), err);
    if (s != STATUS_OK) return s;
    remove_file(self, FILE_NAME);
    TRACE_INFO(self->env->trace, "data directory accepted as the last copy directory=%s",
               self->folder);
    return STATUS_OK;
}
