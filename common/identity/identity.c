#include "common/identity/identity.h"

#include <stdio.h>

#include "common/base/crc32c.h"
#include "common/identity/reserve.h"
#include "proto/wire.h"

enum {
    IDENTITY_MAGIC = 0x464c4944 /* "FLID" */,
    BODY_BYTES = 4 + 2 + 1 + 4 + 16 + 16 + 8,
    FILE_BYTES = BODY_BYTES + 4,
    NAME_SIZE = 256,
};

static const char FILE_NAME[] = "identity", TWIN_NAME[] = "identity.twin";

static void path_in(const struct identity *id, const char *name, char out[256])
{
    snprintf(out, 256, "%s/%s", id->folder, name);
}

static struct buf *identity_encode(const struct identity *id)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uint32(&w, IDENTITY_MAGIC);
    write_uint16(&w, (uint16_t)id->feature_level);
    write_uint8(&w, (uint8_t)id->process.role);
    write_int32(&w, id->process.node_id);
    write_uuid(&w, id->cluster_id);
    write_uuid(&w, id->folder_id);
    write_uint64(&w, id->boot);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body->size_bytes == BODY_BYTES);
    writer_init(&w, NULL);
    write_raw(&w, buf_slice(body));
    write_uint32(&w, crc32c(0, body->bytes, body->size_bytes));
    buf_unref(body);
    return writer_finish_buf(&w);
}

static enum status identity_decode(struct slice bytes, struct identity *out)
{
    struct reader rd = reader_of(bytes);
    if (read_uint32(&rd) != IDENTITY_MAGIC) return STATUS_CORRUPT;
    out->feature_level = read_uint16(&rd);
    if (out->feature_level < FEATURE_LEVEL_OLDEST || out->feature_level > FEATURE_LEVEL_NEWEST)
        return STATUS_UNSUPPORTED_VERSION;
    out->process.role = read_uint8(&rd);
    out->process.node_id = read_int32(&rd);
    out->cluster_id = read_uuid(&rd);
    out->folder_id = read_uuid(&rd);
    out->boot = read_uint64(&rd);
    bool sealed = bytes.n == FILE_BYTES && read_uint32(&rd) == crc32c(0, bytes.at, BODY_BYTES);
    return sealed && reader_done(&rd) == STATUS_OK ? STATUS_OK : STATUS_CORRUPT;
}

/* Written beside, synced, renamed, folder synced: the file is whole at any moment. */
static enum status write_file(const struct identity *id, const char *name, struct slice bytes)
{
    char path[256], beside[256];
    path_in(id, name, path);
    path_in(id, "identity.new", beside);
    struct env_file *file = NULL;
    enum status s = env_file_open(id->env, beside, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &file);
    if (s == STATUS_OK) s = env_file_truncate(file, 0);
    if (s == STATUS_OK) s = env_file_write(file, bytes.at, bytes.n, 0);
    enum status synced = s == STATUS_OK ? env_file_datasync(file) : STATUS_OK;
    if (synced != STATUS_OK)
        env_fatal(id->env,
                  "sync failed, so the contents of the disk are unknown file=%s error=\"%s\"",
                  beside, env_failure_reason(id->env, synced));
    env_file_close(file);
    if (s == STATUS_OK) s = env_path_rename(id->env, beside, path);
    if (s == STATUS_OK) s = env_path_sync_folder(id->env, id->folder);
    return s;
}

/* Nobody hears of it before both are written, so either will do. */
static enum status identity_write(const struct identity *id)
{
    struct buf *bytes = identity_encode(id);
    enum status s = write_file(id, FILE_NAME, buf_slice(bytes));
    if (s == STATUS_OK) s = write_file(id, TWIN_NAME, buf_slice(bytes));
    buf_unref(bytes);
    return s;
}

static void explain_write_failure(const struct identity *id, enum status s, struct err *err)
{
    char path[256];
    path_in(id, FILE_NAME, path);
    env_failure_explain(id->env, s, path, err);
}

static enum status read_file(const struct identity *id, const char *name, struct identity *out)
{
    char path[256];
    path_in(id, name, path);
    struct env_file *file = NULL;
    enum status s = env_file_open(id->env, path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK) return s;
    uint8_t bytes[FILE_BYTES + 1];
    size_t n = 0;
    s = env_file_read(file, bytes, sizeof bytes, 0, &n);
    env_file_close(file);
    *out = *id;
    return s == STATUS_OK ? identity_decode(slice_of(bytes, n), out) : s;
}

/* As durable_may_take_twin, which stands above this folder. */
static bool may_take_twin(enum status why)
{
    return why == STATUS_CORRUPT || why == STATUS_IO || why == STATUS_NOT_FOUND;
}

static enum status identity_read(struct identity *id, struct err *err)
{
    char path[256];
    struct identity found;
    struct process_id self = id->process;
    path_in(id, FILE_NAME, path);
    enum status s = read_file(id, FILE_NAME, &found);
    struct err why;
    env_failure_explain(id->env, s, path, &why);
    if (may_take_twin(s) && read_file(id, TWIN_NAME, &found) == STATUS_OK) {
        TRACE_WARN(id->env->trace,
                   "identity file is corrupt or missing, using its redundant copy file=%s", path);
        s = STATUS_OK;
    }
    if (s == STATUS_NOT_FOUND) return s;
    if (s != STATUS_OK) {
        err_set(err, "%s", why.text);
        return s;
    }
    *id = found;
    if (id->process.role != self.role || id->process.node_id != self.node_id) {
        err_set(
            err,
            "%s belongs to %s %d, but this process is %s %d; check the options `data` and `node_id`",
            path, id->process.role == PROCESS_CONTROLLER ? "controller" : "broker",
            id->process.node_id, self.role == PROCESS_CONTROLLER ? "controller" : "broker",
            self.node_id);
        return STATUS_CONFLICT;
    }
    return STATUS_OK;
}

static enum status sync_parent(struct identity *id, size_t length)
{
    char path[256];
    size_t n = length;
    while (n > 0 && id->folder[n - 1] != '/') n--;
    while (n > 1 && id->folder[n - 1] == '/') n--;
    snprintf(path, sizeof path, "%.*s", n > 0 ? (int)n : 1, n > 0 ? id->folder : ".");
    return env_path_sync_folder(id->env, path);
}

/* With its parents: the default is ./flotilla-data/<name>, where nothing is yet. What is made is
 * durable: a folder that a power loss takes away again would come back as another's, and a start that
 * finds ours made and not yet durable (it died in between) makes it so. */
static enum status make_folders(struct identity *id)
{
    char path[256];
    size_t length = strlen(id->folder);
    enum status s = STATUS_OK;
    for (size_t i = 1; s == STATUS_OK && i <= length; i++) {
        if (id->folder[i] != '/' && id->folder[i] != '\0') continue;
        snprintf(path, sizeof path, "%.*s", (int)i, id->folder);
        if (i < length && env_path_exists(id->env, path) == STATUS_OK) continue;
        s = env_path_make_folder(id->env, path);
        if (s != STATUS_OK) break;
        s = sync_parent(id, i);
        if (s == STATUS_DENIED && i == length)
            s = STATUS_OK; /* not ours to open: made by its owner */
    }
    return s;
}

static void explain_lock_failure(struct identity *id, enum status s, struct err *err)
{
    if (s == STATUS_BUSY)
        err_set(err, "%s: another process uses this data directory", id->folder);
    else if (s == STATUS_NOT_FOUND)
        err_set(
            err,
            "%s: cannot create the data directory, because a part of its path is not a directory",
            id->folder);
    else if (s == STATUS_EXISTS)
        err_set(err,
                "%s is a file, but `data` must name a directory; change `data` or move the file",
                id->folder);
    else
        env_failure_explain(id->env, s, id->folder, err);
}

static enum status lock_folder(struct identity *id, struct err *err)
{
    char path[256];
    enum status s = make_folders(id);
    path_in(id, "lock", path);
    if (s == STATUS_OK)
        s = env_file_open(id->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &id->lock);
    if (s == STATUS_OK) s = env_file_lock(id->lock);
    if (s != STATUS_OK) explain_lock_failure(id, s, err);
    return s;
}

/* What an interrupted first start, a file system, a file server or a desktop leaves in an otherwise
 * empty directory. None of our own files is hidden. */
static bool is_harmless(const char *name)
{
    static const char *const names[] = {
        "lock",      "identity.new", "lost+found",
        "@eaDir",    "#recycle",     "#snapshot",
        "~snapshot", "$RECYCLE.BIN", "System Volume Information",
        "Thumbs.db", "desktop.ini",  "flotilla-data", /* of flotilla dev, in the image's volume */
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) return true;
    }
    return name[0] == '.';
}

/* A directory without an identity must not hold anything else of ours: its identity was lost, and with
 * it the start counter that reveals an outdated copy. `arg` receives the first unexpected name. */
static void note_entry(void *arg, const char *name, bool is_folder)
{
    char *unexpected = arg;
    if (unexpected[0] == '\0' && !is_harmless(name)) snprintf(unexpected, NAME_SIZE, "%s", name);
}

static void draw_folder_id(struct identity *id)
{
    uint8_t random[16];
    env_random(id->env, random, sizeof random);
    id->folder_id = uuid_from_random(random);
    id->is_new = true;
}

static enum status identity_begin(struct identity *id, struct err *err)
{
    char unexpected[NAME_SIZE] = "";
    enum status s = env_path_list(id->env, id->folder, note_entry, unexpected);
    if (s != STATUS_OK) {
        env_failure_explain(id->env, s, id->folder, err);
        return s;
    }
    if (unexpected[0] != '\0') {
        err_set(
            err,
            "%s contains `%s` but no identity file: either it is not a data directory, or its identity was lost. A new node needs an empty directory; check the option `data`",
            id->folder, unexpected);
        return STATUS_CORRUPT;
    }
    draw_folder_id(id);
    return s;
}

static bool set_folder(struct identity *out, const char *folder, struct err *err)
{
    if (strlen(folder) > IDENTITY_FOLDER_MAX) {
        err_set(
            err,
            "the path of the data directory %.40s... is longer than %d bytes; use a shorter one",
            folder, IDENTITY_FOLDER_MAX);
        return false;
    }
    strcpy(out->folder, folder);
    return true;
}

enum status identity_check(struct env *env, const char *folder, struct process_id process,
                           struct err *err)
{
    struct identity id = { .env = env, .process = process };
    if (!set_folder(&id, folder, err)) return STATUS_INVALID;
    enum status s = identity_read(&id, err);
    if (s == STATUS_NOT_FOUND) s = identity_begin(&id, err);
    return s == STATUS_CONFLICT || s == STATUS_UNSUPPORTED_VERSION || s == STATUS_CORRUPT
               ? s
               : STATUS_OK;
}

int32_t identity_peek_level(struct env *env, const char *folder, struct process_id process)
{
    struct identity id = { .env = env, .process = process };
    struct err ignored;
    bool is_known = set_folder(&id, folder, &ignored) &&
                    identity_read(&id, &ignored) == STATUS_OK && !uuid_is_zero(id.cluster_id);
    return is_known ? id.feature_level : FEATURE_LEVEL_UNKNOWN;
}

bool identity_is_in_use(struct env *env, const char *folder)
{
    char path[256];
    struct env_file *lock = NULL;
    snprintf(path, sizeof path, "%s/lock", folder);
    enum status s = env_file_open(env, path, ENV_OPEN_WRITE, &lock);
    if (s == STATUS_OK) s = env_file_lock(lock);
    env_file_close(lock);
    return s == STATUS_BUSY;
}

enum status identity_open(struct env *env, const char *folder, struct process_id process,
                          struct identity *out, struct err *err)
{
    *out = (struct identity){ .env = env,
                              .process = process,
                              .feature_level = FEATURE_LEVEL_OLDEST,
                              .feature_level_min = FEATURE_LEVEL_PREVIOUS,
                              .feature_level_max = FEATURE_LEVEL_NEWEST };
    if (!set_folder(out, folder, err)) return STATUS_INVALID;
    enum status s = lock_folder(out, err);
    if (s != STATUS_OK) goto fail;
    reserve_give_up(env, folder);
    s = identity_read(out, err);
    if (s == STATUS_NOT_FOUND) s = identity_begin(out, err);
    if (s != STATUS_OK) goto fail;
    out->boot++;
    env_random(env, &out->draw, sizeof out->draw);
    s = identity_write(out);
    if (s == STATUS_DISK_FULL && reserve_give_up(env, folder)) s = identity_write(out);
    if (s != STATUS_OK) {
        explain_write_failure(out, s, err);
        goto fail;
    }
    return STATUS_OK;
fail:
    identity_close(out);
    return s;
}

void identity_close(struct identity *id)
{
    env_file_close(id->lock);
    id->lock = NULL;
}

enum status identity_raise_feature_level(struct identity *id, int32_t level, struct err *err)
{
    int32_t before = id->feature_level;
    if (level <= before) return STATUS_OK;
    if (level > id->feature_level_max) {
        err_set(err, "the cluster is at feature level %d, but this program supports only level %d",
                (int)level, (int)id->feature_level_max);
        return STATUS_UNSUPPORTED_VERSION;
    }
    id->feature_level = level;
    enum status s = identity_write(id);
    if (s == STATUS_DISK_FULL && level == id->feature_level_min &&
        reserve_give_up(id->env, id->folder))
        s = identity_write(id); /* a broker's replicas stay closed until it succeeds */
    if (s == STATUS_OK) return s;
    id->feature_level = before; /* so that the next call writes the file again */
    err_set(err, "cannot record feature level %d in %s/identity: %s", (int)level, id->folder,
            status_text(s));
    return s;
}

bool identity_is_below_served(const struct identity *id, int32_t level)
{
    return level != FEATURE_LEVEL_UNKNOWN && level < id->feature_level_min;
}

enum status identity_set_cluster(struct identity *id, struct uuid cluster_id, struct err *err)
{
    if (uuid_equal(id->cluster_id, cluster_id)) return STATUS_OK;
    if (!uuid_is_zero(id->cluster_id)) {
        char ours[UUID_TEXT_SIZE], theirs[UUID_TEXT_SIZE];
        uuid_to_text(id->cluster_id, ours);
        uuid_to_text(cluster_id, theirs);
        err_set(err, "%s belongs to cluster %s, not to %s", id->folder, ours, theirs);
        return STATUS_CONFLICT;
    }
    id->cluster_id = cluster_id;
    enum status s = identity_write(id);
    if (s == STATUS_OK) return s;
    id->cluster_id = (struct uuid){ { 0 } }; /* who tries again must not find it done */
    explain_write_failure(id, s, err);
    return s;
}

enum status identity_advance(struct identity *id, uint64_t boot, struct err *err)
{
    id->boot = boot;
    enum status s = identity_write(id);
    if (s != STATUS_OK) explain_write_failure(id, s, err);
    return s;
}

enum status identity_renew(struct identity *id, struct err *err)
{
    draw_folder_id(id);
    id->cluster_id = (struct uuid){ { 0 } };
    id->feature_level = FEATURE_LEVEL_OLDEST;
    return identity_advance(id, 1, err);
}
