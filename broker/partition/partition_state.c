/* The state file of a partition: what an entry below the checkpoint left behind. One file a
 * checkpoint, written and synced by a job, named by the replica's partition.meta.
 *
 *   magic u32, version u16, index u64, high watermark u64, log start u64, flags u8,
 *   producers (length u32, producers_save), trailer (length u32, as its type saves it; from version
 *   2 on), CRC32C of all before it
 *
 * Version 3 has more between the producers and the trailer: the partition's feature level i32, and
 * a count u16 of sections, each with tag u16, length u32 and bytes. A replica writes it only after
 * it has applied an ENTRY_LEVEL.
 *
 * 1 partition_checkpoint    what it is now; of a large extension a copy, which may be tens of MB
 * 2 write_work (job)        encode, write, sync    no room: DISK_FULL; any other error ends the process
 * 3 on_written              name it, call back
 * and back: partition_import_state -> read_work (job): decode -> on_read: the partition's from now on;
 * CORRUPT makes the replica faulty */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/partition_dedup.h"
#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/storage/durable.h"
#include "proto/wire.h"

enum {
    STATE_MAGIC = 0x464c5053 /* "FLPS" */,
    STATE_VERSION_LEVEL_1 = 2,
    STATE_VERSION_SECTIONS = 3,
    FLAG_CLOSING = 1,
    STATE_BYTES_MAX = 256 << 20,
};

/* One extension's state on its way to the file. All zeros if it is empty. */
struct section {
    const struct extension_type *type;
    struct buf *bytes;
    void *frozen; /* instead of `bytes` */
};

struct state_job {
    struct env_job job;
    struct partition *partition;
    struct env *env;
    char path[512];
    struct buf *bytes; /* to write, as far as they are encoded, or read; NULL */
    bool has_sections;
    struct section saved[SECTION_TRAILER + 1]; /* by tag */
    /* As they were read. */
    uint64_t high_watermark, log_start_offset;
    uint8_t flags;
    struct slice producers;
    int32_t level;
    struct slice sections[SECTIONS_N];
    size_t trailer_kind;
    const struct extension_type *trailer_type; /* NULL: the partition has none */
    void *trailer;                             /* NULL: none, or it is the partition's already */
    enum status result;
    struct state_checkpoint *checkpoint;
    struct state_export *export;
    struct state_import *import;
};

static void write_work(struct env_job *job);
static void on_written(struct env_job *job);
static void read_work(struct env_job *job);
static void on_read(struct env_job *job);

static struct state_job *state_job_new(struct partition *p)
{
    struct state_job *j = calloc(1, sizeof *j);
    ASSERT(j != NULL);
    j->partition = p;
    j->env = p->shard->env;
    return j;
}

/* ---- out ---- */

/* Its length, then the bytes, which it takes. */
static void put_part(struct writer *w, struct buf *take_part)
{
    write_uint32(w, (uint32_t)take_part->size_bytes);
    write_raw(w, buf_slice(take_part));
    buf_unref(take_part);
}

/* NULL if the section is empty. */
static struct buf *section_bytes(const struct section *take_section)
{
    return take_section->frozen != NULL ? take_section->type->save_frozen(take_section->frozen)
                                        : take_section->bytes;
}

static void put_sections(struct writer *w, const struct section *take_sections)
{
    struct buf *bytes[SECTIONS_N];
    uint16_t count = 0;
    for (size_t tag = 0; tag < SECTIONS_N; tag++) {
        bytes[tag] = section_bytes(&take_sections[tag]);
        count += bytes[tag] != NULL;
    }
    write_uint16(w, count);
    for (size_t tag = 0; tag < SECTIONS_N; tag++) {
        if (bytes[tag] == NULL) continue;
        write_uint16(w, (uint16_t)tag);
        put_part(w, bytes[tag]);
    }
}

/* All but the sections and the trailer. */
static struct buf *encode_head(const struct partition *p, uint64_t index)
{
    bool has_sections = p->level >= FEATURE_LEVEL_2;
    struct writer w;
    writer_init(&w, NULL);
    write_uint32(&w, STATE_MAGIC);
    write_uint16(&w, has_sections ? STATE_VERSION_SECTIONS : STATE_VERSION_LEVEL_1);
    write_uint64(&w, index);
    write_uint64(&w, p->high_watermark);
    write_uint64(&w, p->log_start_offset);
    write_uint8(&w, p->is_closing_committed ? FLAG_CLOSING : 0);
    put_part(&w, producers_save(p->producers));
    if (has_sections) write_int32(&w, p->level);
    struct buf *head = writer_finish_buf(&w);
    ASSERT(head != NULL);
    return head;
}

static void take_state(struct state_job *j, uint64_t index)
{
    struct partition *p = j->partition;
    j->bytes = encode_head(p, index);
    j->has_sections = p->level >= FEATURE_LEVEL_2;
    if (j->has_sections) j->saved[SECTION_ABORTED].bytes = aborted_index_save(p->aborted);
    if (j->has_sections) j->saved[SECTION_ARRIVALS].bytes = arrival_log_save(p);
    if (j->has_sections) j->saved[SECTION_GAP].bytes = gap_save(p);
    if (j->has_sections) j->saved[SECTION_DEDUP].bytes = dedup_save(p);
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) {
        const struct extension_type *type = extension_type_of(p, kind);
        const void *state = p->extensions[kind];
        if (state == NULL || (!j->has_sections && type->section != SECTION_TRAILER)) continue;
        j->saved[type->section] = type->freeze != NULL
                                      ? (struct section){ type, .frozen = type->freeze(state) }
                                      : (struct section){ type, .bytes = type->save(state) };
    }
}

void partition_checkpoint(void *machine, struct state_checkpoint *op)
{
    struct state_job *j = state_job_new(machine);
    j->checkpoint = op;
    take_state(j, op->index);
    snprintf(op->state_name, sizeof op->state_name, "state-%020" PRIu64, op->index);
    snprintf(j->path, sizeof j->path, "%s/%s", op->folder, op->state_name);
    env_spawn(j->env, &j->job, ENV_JOB_OTHER, write_work, on_written);
}

void partition_export_state(void *machine, struct state_export *op)
{
    struct state_job *j = state_job_new(machine);
    struct replica_facts rf;
    replica_facts(j->partition->replica, &rf);
    op->index = rf.applied_index;
    j->export = op;
    take_state(j, op->index);
    snprintf(j->path, sizeof j->path, "%s", op->path);
    env_spawn(j->env, &j->job, ENV_JOB_OTHER, write_work, on_written);
}

static struct buf *encode_all(struct buf *take_head, const struct state_job *j)
{
    struct writer w;
    writer_init(&w, NULL);
    write_raw(&w, buf_slice(take_head));
    buf_unref(take_head);
    if (j->has_sections) put_sections(&w, j->saved);
    struct buf *trailer = section_bytes(&j->saved[SECTION_TRAILER]);
    put_part(&w, trailer != NULL ? trailer : buf_new(NULL, 0));
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    writer_init(&w, NULL);
    write_raw(&w, buf_slice(body));
    write_uint32(&w, crc32c(0, body->bytes, body->size_bytes));
    buf_unref(body);
    struct buf *all = writer_finish_buf(&w);
    ASSERT(all != NULL);
    return all;
}

static void write_work(struct env_job *job)
{
    struct state_job *j = CONTAINER_OF(job, struct state_job, job);
    struct env_file *file = NULL;
    j->bytes = encode_all(j->bytes, j);
    j->result = env_file_open(j->env, j->path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &file);
    if (j->result != STATUS_OK) return;
    j->result = durable_truncate(j->env, file, j->path, 0);
    if (j->result == STATUS_OK)
        j->result = durable_write(j->env, file, j->path, j->bytes->bytes, j->bytes->size_bytes, 0);
    if (j->result == STATUS_OK) durable_sync(j->env, file, j->path);
    env_file_close(file);
    if (j->result != STATUS_OK) (void)durable_clear(j->env, j->path); /* nobody else knows of it */
}

static void on_written(struct env_job *job)
{
    struct state_job *j = CONTAINER_OF(job, struct state_job, job);
    if (j->checkpoint != NULL) j->checkpoint->size_bytes = j->bytes->size_bytes;
    buf_unref(j->bytes);
    if (j->checkpoint != NULL)
        j->checkpoint->cb(j->checkpoint, j->result);
    else
        j->export->cb(j->export, j->result);
    free(j);
}

/* ---- in ---- */

void partition_import_state(void *machine, struct state_import *op)
{
    struct state_job *j = state_job_new(machine);
    j->import = op;
    j->trailer_kind = extension_of_trailer(j->partition);
    if (j->trailer_kind < EXTENSION_KINDS)
        j->trailer_type = extension_type_of(j->partition, j->trailer_kind);
    snprintf(j->path, sizeof j->path, "%s", op->path != NULL ? op->path : "");
    env_spawn(j->env, &j->job, ENV_JOB_OTHER, read_work, on_read);
}

static void read_sections(struct state_job *j, struct reader *rd)
{
    j->level = read_int32(rd);
    if (j->level > FEATURE_LEVEL_NEWEST) reader_fail(rd, STATUS_UNSUPPORTED_VERSION);
    for (uint16_t left = read_uint16(rd); left > 0 && reader_ok(rd); left--) {
        uint16_t tag = read_uint16(rd);
        if (tag < SECTIONS_N)
            j->sections[tag] = read_raw(rd, read_uint32(rd));
        else
            reader_fail(rd, STATUS_UNSUPPORTED_VERSION);
    }
}

static enum status state_decode(struct state_job *j)
{
    struct slice bytes = buf_slice(j->bytes);
    if (bytes.n < sizeof(uint32_t)) return STATUS_CORRUPT;
    struct slice body = slice_of(bytes.at, bytes.n - sizeof(uint32_t));
    struct reader seal = reader_of(slice_of(body.at + body.n, sizeof(uint32_t)));
    if (read_uint32(&seal) != crc32c(0, body.at, body.n)) return STATUS_CORRUPT;
    struct reader rd = reader_of(body);
    if (read_uint32(&rd) != STATE_MAGIC) return STATUS_CORRUPT;
    uint16_t version = read_uint16(&rd);
    if (version < 1 || version > STATE_VERSION_SECTIONS) return STATUS_UNSUPPORTED_VERSION;
    if (read_uint64(&rd) != j->import->index) return STATUS_CORRUPT; /* of another checkpoint */
    j->high_watermark = read_uint64(&rd);
    j->log_start_offset = read_uint64(&rd);
    j->flags = read_uint8(&rd);
    j->producers = read_raw(&rd, read_uint32(&rd));
    j->level = FEATURE_LEVEL_1;
    if (version >= STATE_VERSION_SECTIONS) read_sections(j, &rd);
    struct slice content = version < 2 ? SLICE_NULL : read_raw(&rd, read_uint32(&rd));
    enum status s = reader_done(&rd);
    if (s != STATUS_OK) return s;
    if (j->trailer_type == NULL) return content.n == 0 ? STATUS_OK : STATUS_CORRUPT;
    j->trailer = j->trailer_type->create(NULL, NULL);
    return j->trailer_type->load(j->trailer, content);
}

static void read_work(struct env_job *job)
{
    struct state_job *j = CONTAINER_OF(job, struct state_job, job);
    if (j->path[0] == '\0') return;
    struct env_file *file = NULL;
    uint64_t size_bytes = 0;
    size_t got = 0;
    j->result = env_file_open(j->env, j->path, ENV_OPEN_READ, &file);
    if (j->result == STATUS_OK) j->result = env_file_size(file, &size_bytes);
    if (j->result == STATUS_OK && size_bytes > STATE_BYTES_MAX) j->result = STATUS_CORRUPT;
    if (j->result == STATUS_OK) {
        j->bytes = buf_new(NULL, size_bytes);
        j->result = env_file_read(file, j->bytes->bytes, size_bytes, 0, &got);
    }
    if (j->result == STATUS_OK && got != size_bytes) j->result = STATUS_CORRUPT;
    env_file_close(file);
    if (j->result == STATUS_OK) j->result = state_decode(j);
}

static void trailer_replace(struct partition *p, struct state_job *j)
{
    j->trailer_type->destroy(p->extensions[j->trailer_kind]);
    p->extensions[j->trailer_kind] = j->trailer;
    j->trailer = NULL;
}

static void state_begin_empty(struct partition *p)
{
    producers_free(p->producers);
    p->producers = producers_new(PRODUCER_EXPIRATION_MS);
    producers_join(p->producers, &p->shard->producers, p);
    (void)aborted_index_load(p->aborted, SLICE_NULL);
    arrival_log_close(p);
    (void)gap_load(p, SLICE_NULL);
    dedup_forget(p);
    extensions_free(p);
    extensions_open(p);
    p->level = FEATURE_LEVEL_1;
    p->high_watermark = p->log_start_offset = p->log_start_checkpointed = 0;
    p->is_closing_committed = false;
}

static enum status load_sections(struct partition *p, const struct slice *sections)
{
    enum status s = aborted_index_load(p->aborted, sections[SECTION_ABORTED]);
    if (s == STATUS_OK) s = arrival_log_load(p, sections[SECTION_ARRIVALS]);
    if (s == STATUS_OK) s = gap_load(p, sections[SECTION_GAP]);
    extensions_close(p);
    extensions_open(p);
    for (enum section_tag tag = SECTION_ABORTED + 1; tag < SECTIONS_N && s == STATUS_OK; tag++)
        if (tag != SECTION_ARRIVALS && tag != SECTION_DEDUP && tag != SECTION_GAP &&
            sections[tag].n > 0)
            s = extension_load(p, tag, sections[tag]);
    return s;
}

static enum status state_take(struct partition *p, struct state_job *j)
{
    enum status s = producers_load(p->producers, j->producers);
    if (s == STATUS_OK) s = load_sections(p, j->sections);
    if (s == STATUS_OK) s = dedup_load(p, j->sections[SECTION_DEDUP], j->high_watermark);
    if (s != STATUS_OK) {
        state_begin_empty(p); /* half of a state would contradict the high watermark */
        return s;
    }
    p->level = j->level;
    p->state_loaded_ms = env_now_ms(p->shard->env);
    producers_enforce_budget(p->shard);
    if (j->trailer != NULL) trailer_replace(p, j);
    p->high_watermark = j->high_watermark;
    p->log_start_offset = j->log_start_offset;
    p->log_start_checkpointed = partition_local_start_offset(p);
    p->is_closing_committed = (j->flags & FLAG_CLOSING) != 0;
    return STATUS_OK;
}

static void on_read(struct env_job *job)
{
    struct state_job *j = CONTAINER_OF(job, struct state_job, job);
    if (j->result == STATUS_OK && j->bytes == NULL)
        state_begin_empty(j->partition);
    else if (j->result == STATUS_OK)
        j->result = state_take(j->partition, j);
    if (j->result == STATUS_MALFORMED || j->result == STATUS_NOT_FOUND)
        j->result = STATUS_CORRUPT; /* partition.meta names it: it must be there */
    if (j->trailer != NULL) j->trailer_type->destroy(j->trailer);
    buf_unref(j->bytes);
    j->import->cb(j->import, j->result);
    free(j);
}
