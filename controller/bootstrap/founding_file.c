#include "controller/bootstrap/founding_file.h"

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/feature_level.h"
#include "common/storage/durable.h"
#include "proto/gen/genesis.h"

enum {
    FOUNDING_MAGIC = 0x464c464f /* "FLFO" */,
    FOUNDING_VERSION = 1,
    FILE_BYTES_MAX = 8192,
    CRC_BYTES = 4,
};

/* ---- form: a head of our own, the genesis as it is sent, a checksum over both ---- */

static void fill_members(const struct founding_state *x, struct genesis_request *q,
                         struct controller_member out[FOUNDING_MEMBERS_MAX])
{
    for (size_t i = 0; i < x->members_n; i++) {
        controller_member_init(&out[i]);
        out[i].node_id = x->members[i].node_id;
        out[i].replica_id = x->members[i].replica_id;
        out[i].host = slice_of_text(x->members[i].at.host);
        out[i].port = x->members[i].at.port;
        out[i].role = GROUP_ROLE_VOTER;
        out[i].folder_id = x->members[i].folder_id;
    }
    q->members = (struct controller_member_array){ .at = out, .n = (uint32_t)x->members_n };
}

static struct buf *encode(const struct founding_state *x)
{
    struct controller_member members[FOUNDING_MEMBERS_MAX];
    struct genesis_request q;
    struct writer w;
    genesis_request_init(&q);
    q.phase = GENESIS_PHASE_PROPOSE;
    q.cluster_id = x->cluster;
    q.created_ms = x->created_ms;
    q.feature_level = x->feature_level;
    fill_members(x, &q, members);
    writer_init(&w, NULL);
    write_uint32(&w, FOUNDING_MAGIC);
    write_uint16(&w, FOUNDING_VERSION);
    write_uint8(&w, (uint8_t)x->phase);
    write_bool(&w, x->made_genesis);
    write_uint64(&w, x->replica_id);
    genesis_request_encode(&w, 0, &q);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    writer_init(&w, NULL);
    write_raw(&w, buf_slice(body));
    write_uint32(&w, crc32c(0, body->bytes, body->size_bytes));
    buf_unref(body);
    struct buf *file = writer_finish_buf(&w);
    ASSERT(file != NULL);
    ASSERT(file->size_bytes <= FILE_BYTES_MAX);
    return file;
}

static enum status take_members(const struct controller_member_array *from,
                                struct founding_state *out)
{
    if (from->n > FOUNDING_MEMBERS_MAX) return STATUS_CORRUPT;
    out->members_n = from->n;
    for (uint32_t i = 0; i < from->n; i++) {
        struct founding_member *m = &out->members[i];
        m->node_id = from->at[i].node_id;
        m->replica_id = from->at[i].replica_id;
        m->at.port = from->at[i].port;
        m->folder_id = from->at[i].folder_id;
        if (!slice_to_text(from->at[i].host, m->at.host, sizeof m->at.host)) return STATUS_CORRUPT;
    }
    return STATUS_OK;
}

static enum status decode_body(struct slice body, struct arena *arena, struct founding_state *out)
{
    struct reader rd = reader_of(body);
    struct genesis_request q;
    if (read_uint32(&rd) != FOUNDING_MAGIC) return STATUS_CORRUPT;
    if (read_uint16(&rd) != FOUNDING_VERSION) return STATUS_UNSUPPORTED_VERSION;
    uint8_t phase = read_uint8(&rd);
    out->made_genesis = read_bool(&rd);
    out->replica_id = read_uint64(&rd);
    genesis_request_decode(&rd, 0, arena, &q);
    if (reader_done(&rd) != STATUS_OK || phase > FOUNDING_REFOUNDING) return STATUS_CORRUPT;
    out->phase = (enum founding_phase)phase;
    out->cluster = q.cluster_id;
    out->created_ms = q.created_ms;
    out->feature_level = q.feature_level;
    if (q.feature_level > FEATURE_LEVEL_NEWEST) return STATUS_UNSUPPORTED_VERSION;
    return take_members(&q.members, out);
}

static enum status decode(struct slice file, struct founding_state *out)
{
    if (file.n < CRC_BYTES || file.n > FILE_BYTES_MAX) return STATUS_CORRUPT;
    struct slice body = slice_of(file.at, file.n - CRC_BYTES);
    struct reader rd = reader_of(slice_of(file.at + body.n, CRC_BYTES));
    if (read_uint32(&rd) != crc32c(0, body.at, body.n)) return STATUS_CORRUPT;
    struct arena arena;
    arena_init(&arena, KIB(64));
    enum status s = decode_body(body, &arena, out);
    arena_close(&arena);
    return s;
}

/* ---- file ---- */

static enum status read_file(struct env *env, const char *path, struct founding_state *out)
{
    struct buf *file;
    *out = (struct founding_state){ .phase = FOUNDING_EMPTY };
    enum status s = durable_read(env, path, FILE_BYTES_MAX, &file);
    if (s != STATUS_OK) return s == STATUS_TOO_BIG ? STATUS_CORRUPT : s;
    s = decode(buf_slice(file), out);
    buf_unref(file);
    return s;
}

enum status founding_file_read(struct env *env, const char *folder, struct founding_state *out,
                               struct err *err)
{
    char path[STORAGE_PATH_SIZE], twin[STORAGE_PATH_SIZE];
    struct founding_state other;
    path_join(path, folder, "founding");
    path_append(twin, path, ".twin");
    enum status s = read_file(env, path, out);
    if (durable_may_take_twin(s) && read_file(env, twin, &other) == STATUS_OK) {
        TRACE_WARN(env->trace, "file is corrupt or missing, using its redundant copy file=%s",
                   path);
        *out = other;
        return STATUS_OK;
    }
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    if (s != STATUS_OK) err_set(err, "%s: %s", path, status_text(s));
    return s;
}

/* The twin first: what has no room leaves the file as it was, and that one counts. */
enum status founding_file_write(struct env *env, const char *folder,
                                const struct founding_state *state, struct err *err)
{
    char path[STORAGE_PATH_SIZE], twin[STORAGE_PATH_SIZE];
    path_join(path, folder, "founding");
    path_append(twin, path, ".twin");
    struct buf *bytes = encode(state);
    enum status s = durable_replace(env, twin, buf_slice(bytes));
    if (s == STATUS_OK) s = durable_replace(env, path, buf_slice(bytes));
    buf_unref(bytes);
    if (s != STATUS_OK) err_set(err, "%s: %s", path, status_text(s));
    return s;
}
