/* Blocking, for jobs: a folder's birth, and who a folder says it is. partition.meta comes last: a
 * folder without it was never finished. */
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

static enum status fill(struct env *env, const char *folder, const struct rlog_birth *birth)
{
    struct index_head head = {
        .raft_group = birth->id.raft_group,
        .replica_id = birth->id.replica_id,
        .first_index = birth->base_index + 1,
        .term_before = birth->base_term,
        .timestamp_max_before = -1,
    };
    struct segment_files files;
    struct replica_meta meta;
    enum status s = segment_make(env, folder, &head, &files);
    if (s != STATUS_OK) return s;
    segment_files_close(&files);
    replica_meta_born(&meta, birth);
    struct buf *encoded = replica_meta_encode(&meta);
    s = replica_meta_write(env, folder, encoded);
    buf_unref(encoded);
    replica_meta_close(&meta);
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

enum status rlog_identify(struct env *env, const char *folder, struct rlog_id *out)
{
    struct replica_meta meta;
    enum status s = replica_meta_read(env, folder, &meta, NULL);
    if (s != STATUS_OK) return s;
    *out = meta.id;
    replica_meta_close(&meta);
    return STATUS_OK;
}
