/* Creates and identifies the directory of a log. Blocking, for jobs. partition.meta gets its name
 * last, so a directory without it was never finished, and one with it is complete.
 *
 * rlog_create_all keeps that order for many directories at once:
 *
 * 1. Create each directory with its first segment, and with partition.meta under a temporary name.
 * 2. Sync the file system. A crash up to here leaves unfinished directories, which rlog_create
 *    completes when the controller repeats its request.
 * 3. Give each partition.meta its name.
 * 4. Sync the file system again. Only now may the replicas store a term or a vote.
 *
 * A directory whose step 1 or 3 fails is removed. A failed syncfs does not say which file was hit,
 * and it may be another program's. If step 2 fails, all directories are therefore removed. If step 4
 * fails, each directory is synced by itself, and an error there stops the process.
 *
 * A directory gets a job and five syncs of its own if fewer than three wait, if it exists
 * already or has failed in the batch, or if the group commit may not use syncfs. */
#include "common/storage/rlog_create.h"

#include <stdlib.h>

#include "common/storage/rlog_inside.h"

struct leftovers {
    struct env *env;
    const char *folder;
    enum status result;
};

static void each_leftover(void *arg, const char *name, bool is_folder)
{
    struct leftovers *left = arg;
    uint64_t first_index;
    enum segment_part part;
    char path[STORAGE_PATH_SIZE];
    struct env_file *file = NULL;
    uint64_t size;
    if (is_folder || !segment_name_parse(name, &first_index, &part) || part != SEGMENT_LOG) return;
    path_join(path, left->folder, name);
    if (left->result == STATUS_OK)
        left->result = env_file_open(left->env, path, ENV_OPEN_READ, &file);
    if (left->result != STATUS_OK) return;
    left->result = env_file_size(file, &size);
    if (left->result == STATUS_OK && size > 0) left->result = STATUS_CONFLICT;
    env_file_close(file);
}

/* CONFLICT if a segment in the folder has data. */
static enum status check_unused(struct env *env, const char *folder, struct err *err)
{
    struct leftovers left = { .env = env, .folder = folder };
    enum status s = env_path_list(env, folder, each_leftover, &left);
    if (s == STATUS_OK) s = left.result;
    if (s == STATUS_CONFLICT) err_set(err, "%s: contains segments but no %s", folder, META_NAME);
    return s;
}

static struct index_head first_head(const struct rlog_birth *birth)
{
    return (struct index_head){
        .raft_group = birth->id.raft_group,
        .replica_id = birth->id.replica_id,
        .first_index = birth->base_index + 1,
        .term_before = birth->base_term,
        .timestamp_max_before = -1,
    };
}

static struct buf *first_meta(const struct rlog_birth *birth)
{
    struct replica_meta meta;
    replica_meta_born(&meta, birth);
    struct buf *encoded = replica_meta_encode(&meta);
    replica_meta_close(&meta);
    return encoded;
}

static enum status fill(struct env *env, const char *folder, const struct rlog_birth *birth)
{
    struct index_head head = first_head(birth);
    struct segment_files files;
    enum status s = segment_make(env, folder, &head, &files);
    if (s != STATUS_OK) return s;
    segment_files_close(&files);
    struct buf *encoded = first_meta(birth);
    s = replica_meta_write(env, folder, encoded);
    buf_unref(encoded);
    if (s != STATUS_OK) segment_remove(env, folder, head.first_index);
    return s;
}

enum status rlog_create(struct env *env, const char *folder, const struct rlog_birth *birth,
                        struct err *err)
{
    char parent[STORAGE_PATH_SIZE];
    struct replica_meta meta;
    path_parent(parent, folder);
    enum status s = env_path_make_folder(env, folder);
    if (s == STATUS_OK) s = replica_meta_read(env, folder, &meta, err);
    if (s == STATUS_OK) {
        if (!replica_meta_is_birth(&meta, birth)) {
            err_set(err, "%s: belongs to another replica", folder);
            s = STATUS_CONFLICT;
        }
        replica_meta_close(&meta);
    } else if (s == STATUS_NOT_FOUND) {
        s = check_unused(env, folder, err);
        if (s == STATUS_OK) s = fill(env, folder, birth);
        if (s != STATUS_OK) (void)env_path_remove_folder(env, folder);
    }
    if (s == STATUS_OK) durable_sync_folder(env, parent);
    if (s == STATUS_DISK_FULL || s == STATUS_DENIED || s == STATUS_IO)
        env_failure_explain(env, s, folder, err);
    return s;
}

/* ---- many directories at once ---- */

#define META_TEMPORARY_NAME META_NAME ".tmp"

struct batch {
    struct env *env;
    /* The first file of the batch, which is empty. syncfs reports the writeback errors since its
     * descriptor was opened, so this one stays open from before the first write. */
    struct env_file *anchor;
};

static enum status write_new_file(struct batch *b, const char *path, struct slice content)
{
    struct env_file *file;
    enum status s = env_file_open(b->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file);
    if (s != STATUS_OK) return s;
    if (content.n > 0) s = env_file_write(file, content.at, content.n, 0);
    if (b->anchor == NULL)
        b->anchor = file;
    else
        env_file_close(file);
    return s;
}

static enum status write_files(struct batch *b, const struct rlog_creation *c)
{
    char path[STORAGE_PATH_SIZE];
    uint8_t head_bytes[INDEX_HEAD_BYTES];
    struct index_head head = first_head(&c->birth);
    index_head_encode(&head, head_bytes);
    segment_path(path, c->folder, head.first_index, SEGMENT_LOG);
    enum status s = write_new_file(b, path, SLICE_NULL);
    segment_path(path, c->folder, head.first_index, SEGMENT_INDEX);
    if (s == STATUS_OK) s = write_new_file(b, path, slice_of(head_bytes, sizeof head_bytes));
    struct buf *meta = first_meta(&c->birth);
    path_join(path, c->folder, META_TEMPORARY_NAME);
    if (s == STATUS_OK) s = write_new_file(b, path, buf_slice(meta));
    buf_unref(meta);
    return s;
}

static void abandon(struct env *env, struct rlog_creation *c)
{
    c->is_created = false;
    (void)rlog_remove(env, c->folder); /* rlog_create also copes with what is left. */
}

static void prepare_folder(struct batch *b, struct rlog_creation *c)
{
    c->is_created = env_path_exists(b->env, c->folder) == STATUS_NOT_FOUND &&
                    env_path_make_folder(b->env, c->folder) == STATUS_OK;
    if (c->is_created && write_files(b, c) != STATUS_OK) abandon(b->env, c);
}

static enum status name_meta(struct env *env, const char *folder)
{
    char from[STORAGE_PATH_SIZE], to[STORAGE_PATH_SIZE];
    path_join(from, folder, META_TEMPORARY_NAME);
    path_join(to, folder, META_NAME);
    return env_path_rename(env, from, to);
}

void rlog_create_all(struct env *env, struct rlog_creation *all, size_t n)
{
    struct batch b = { .env = env };
    for (size_t i = 0; i < n; i++) prepare_folder(&b, &all[i]);
    if (b.anchor == NULL) return;
    bool are_files_durable = env_file_syncfs(b.anchor) == STATUS_OK;
    for (size_t i = 0; i < n; i++) {
        if (!all[i].is_created) continue;
        if (!are_files_durable || name_meta(env, all[i].folder) != STATUS_OK) abandon(env, &all[i]);
    }
    bool are_names_durable = are_files_durable && env_file_syncfs(b.anchor) == STATUS_OK;
    for (size_t i = 0; i < n && !are_names_durable; i++)
        if (all[i].is_created) durable_sync_folder(env, all[i].folder);
    env_file_close(b.anchor);
}

void rlog_init_created(struct rlog *l, const struct rlog_birth *birth)
{
    struct index_head head = first_head(birth);
    replica_meta_born(&l->meta, birth);
    tail_init(&l->tail, head.first_index, l->shard->tail);
    l->writing = segment_new(&head);
    l->writing->is_made = true;
    rlog_segment_push(l, l->writing);
    l->last_index = birth->base_index;
    l->last_term = birth->base_term;
    l->handed_index = l->durable_index = l->indexed_index = l->sealed_index = l->last_index;
}

enum status rlog_identify(struct env *env, const char *folder, struct rlog_id *out)
{
    struct replica_meta meta;
    enum status s = replica_meta_read(env, folder, &meta, NULL);
    if (s != STATUS_OK) return s;
    *out = meta.id;
    replica_meta_close(&meta);
    return STATUS_OK;
}
