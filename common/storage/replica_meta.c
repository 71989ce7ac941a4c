#include "common/storage/replica_meta.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/crc32c.h"
#include "common/storage/compacted.h"
#include "common/storage/durable.h"
#include "common/storage/segment.h"
#include "proto/gen/disk.h"
#include "proto/record_batch.h"

/* Who compacts nothing can go back to a program that knows no compaction. */
enum { FORMAT = 1, FORMAT_COMPACTED = 2 };
#define META_MAGIC UINT32_C(0x464c4d54)  /* "FLMT" */
#define ADOPT_MAGIC UINT32_C(0x464c4144) /* "FLAD" */
#define META_BYTES_MAX MIB(64)
/* A decoded file: its arrays, which are a little larger in memory than on disk. */
#define META_ARENA_BYTES MIB(256)

void replica_meta_close(struct replica_meta *m)
{
    annals_close(&m->annals);
    free(m->compacted);
    m->compacted = NULL;
    m->compacted_n = 0;
}

/* ---- birth ---- */

static uint32_t birth_crc(struct slice configuration)
{
    return slice_is_null(configuration) ? 0 : crc32c(0, configuration.at, configuration.n);
}

void replica_meta_born(struct replica_meta *m, const struct rlog_birth *birth)
{
    *m = (struct replica_meta){
        .id = birth->id,
        .birth_index = birth->base_index,
        .birth_term = birth->base_term,
        .birth_crc = birth_crc(birth->configuration),
        .base_index = birth->base_index,
        .base_term = birth->base_term,
        .checkpoint = { .index = birth->base_index, .term = birth->base_term },
    };
    if (slice_is_null(birth->configuration)) return;
    m->checkpoint.configuration_index = birth->base_index;
    annals_add_configuration(&m->annals, birth->base_index, birth->configuration);
}

static bool id_equal(const struct rlog_id *a, const struct rlog_id *b)
{
    return uuid_equal(a->cluster_id, b->cluster_id) && uuid_equal(a->topic_id, b->topic_id) &&
           a->partition == b->partition && a->raft_group == b->raft_group &&
           a->replica_id == b->replica_id;
}

bool replica_meta_is_birth(const struct replica_meta *m, const struct rlog_birth *birth)
{
    return id_equal(&m->id, &birth->id) && m->birth_index == birth->base_index &&
           m->birth_term == birth->base_term && m->birth_crc == birth_crc(birth->configuration);
}

/* ---- bytes: encode ---- */

static void encode_configurations(const struct replica_meta *m, struct disk_meta *disk)
{
    const struct annals *h = &m->annals;
    struct disk_configuration *at = calloc(h->configurations_n + 1, sizeof *at);
    ASSERT(at != NULL);
    uint32_t n = 0;
    for (size_t i = 0; i < h->configurations_n; i++) {
        const struct rlog_configuration *c = &h->configurations[i];
        if (c->index <= m->checkpoint.index)
            at[n++] = (struct disk_configuration){ c->index, buf_slice(c->bytes) };
    }
    disk->configurations = (struct disk_configuration_array){ .at = at, .n = n };
}

static void encode_runs(const struct replica_meta *m, struct disk_meta *disk)
{
    const struct annals *h = &m->annals;
    struct disk_term_run *at = calloc(h->runs_n + 1, sizeof *at);
    ASSERT(at != NULL);
    uint32_t n = 0;
    for (size_t i = 0; i < h->runs_n && h->runs[i].first_index <= m->checkpoint.index; i++)
        at[n++] = (struct disk_term_run){ h->runs[i].first_index, h->runs[i].first_offset,
                                          h->runs[i].term };
    disk->runs = (struct disk_term_run_array){ .at = at, .n = n };
}

static void encode_compacted(const struct replica_meta *m, struct disk_meta *disk)
{
    struct disk_compacted *at = calloc(m->compacted_n + 1, sizeof *at);
    ASSERT(at != NULL);
    for (size_t i = 0; i < m->compacted_n; i++) {
        const struct compacted_facts *c = &m->compacted[i];
        at[i] = (struct disk_compacted){ c->first_index,     c->generation, c->n,
                                         c->base_offset,     c->offset_end, c->size_bytes,
                                         c->timestamp_max_ms };
    }
    disk->compacted = (struct disk_compacted_array){ .at = at, .n = (uint32_t)m->compacted_n };
    disk->clean_offset = m->clean_offset;
}

static uint32_t format_of(const struct replica_meta *m)
{
    return m->compacted_n > 0 || m->clean_offset > 0 ? FORMAT_COMPACTED : FORMAT;
}

/* The arrays are the caller's: disk_meta_release. */
static void meta_to_disk(const struct replica_meta *m, struct disk_meta *disk)
{
    *disk = (struct disk_meta){
        .cluster = m->id.cluster_id,
        .topic = m->id.topic_id,
        .partition = m->id.partition,
        .raft_group = m->id.raft_group,
        .replica = m->id.replica_id,
        .birth_index = m->birth_index,
        .birth_term = m->birth_term,
        .birth_crc = m->birth_crc,
        .base_index = m->base_index,
        .base_term = m->base_term,
        .checkpoint = { m->checkpoint.index, m->checkpoint.term, m->checkpoint.offset,
                        m->checkpoint.log_start_offset, m->checkpoint.configuration_index },
        .state_name = slice_of_text(m->state.name),
        .state_bytes = m->state.size_bytes,
        .state_crc = m->state.crc,
    };
    encode_configurations(m, disk);
    encode_runs(m, disk);
    encode_compacted(m, disk);
}

static void disk_meta_release(struct disk_meta *disk)
{
    free(disk->compacted.at);
    free(disk->configurations.at);
    free(disk->runs.at);
}

static struct buf *seal_and_release(uint32_t magic, uint32_t format, struct writer *w)
{
    struct buf *body = writer_finish_buf(w);
    ASSERT(body != NULL);
    struct buf *file = durable_seal(magic, format, buf_slice(body));
    buf_unref(body);
    return file;
}

struct buf *replica_meta_encode(const struct replica_meta *m)
{
    struct disk_meta disk;
    struct writer w;
    meta_to_disk(m, &disk);
    writer_init(&w, NULL);
    disk_meta_encode(&w, (int16_t)format_of(m), &disk);
    disk_meta_release(&disk);
    return seal_and_release(META_MAGIC, format_of(m), &w);
}

struct buf *adoption_encode(const struct adoption *a)
{
    struct disk_adopt disk = { .keep_to = a->keep_to };
    struct writer w;
    disk.files.at = calloc(a->files_n + 1, sizeof *disk.files.at);
    ASSERT(disk.files.at != NULL);
    for (size_t i = 0; i < a->files_n; i++)
        disk.files.at[disk.files.n++] = slice_of_text(a->files[i]);
    meta_to_disk(&a->meta, &disk.meta);
    writer_init(&w, NULL);
    disk_adopt_encode(&w, (int16_t)format_of(&a->meta), &disk);
    disk_meta_release(&disk.meta);
    free(disk.files.at);
    return seal_and_release(ADOPT_MAGIC, format_of(&a->meta), &w);
}

/* ---- bytes: decode ---- */

/* What is whole by its CRC may still be nothing that we would have written. */
static bool annals_is_sane(const struct disk_meta *disk)
{
    if (disk->runs.n > LIMIT_ARRAY_ELEMENTS) return false;
    if (disk->configurations.n > 0 &&
        disk->configurations.at[disk->configurations.n - 1].index > disk->checkpoint.index)
        return false;
    for (uint32_t i = 1; i < disk->configurations.n; i++) {
        if (disk->configurations.at[i].index <= disk->configurations.at[i - 1].index) return false;
    }
    for (uint32_t i = 1; i < disk->runs.n; i++) {
        const struct disk_term_run *before = &disk->runs.at[i - 1], *run = &disk->runs.at[i];
        if (run->first_index <= before->first_index || run->term <= before->term) return false;
    }
    const struct disk_checkpoint *x = &disk->checkpoint;
    if (disk->runs.n > 0) {
        const struct disk_term_run *last = &disk->runs.at[disk->runs.n - 1];
        if (last->first_index > x->index || last->term > x->term) return false;
    }
    if (x->index == disk->base_index) return x->term == disk->base_term;
    /* what is held up to X has a term */
    return x->index > disk->base_index && disk->runs.n > 0 &&
           disk->runs.at[0].first_index <= disk->base_index + 1 &&
           disk->runs.at[disk->runs.n - 1].term == x->term;
}

/* Numbers and offsets rise, up to base; no entry is smaller than a batch's header. */
static bool compacted_is_sane(const struct disk_meta *disk)
{
    uint64_t next_index = 1,
             next_offset = disk->compacted.n > 0 ? disk->compacted.at[0].base_offset : 0;
    for (uint32_t i = 0; i < disk->compacted.n; i++) {
        const struct disk_compacted *c = &disk->compacted.at[i];
        if (c->generation == 0 || c->entries == 0 || c->first_index < next_index ||
            c->first_index > disk->base_index || c->entries > disk->base_index + 1 - c->first_index)
            return false;
        if (c->base_offset != next_offset || c->offset_end <= c->base_offset ||
            c->offset_end > disk->checkpoint.offset)
            return false;
        if (c->bytes > SEGMENT_BYTES_LIMIT || c->bytes / BATCH_HEADER_BYTES < c->entries)
            return false;
        next_index = c->first_index + c->entries;
        next_offset = c->offset_end;
    }
    return disk->clean_offset <= disk->checkpoint.offset;
}

bool state_name_is_fine(const char *name)
{
    return strncmp(name, RLOG_STATE_PREFIX, strlen(RLOG_STATE_PREFIX)) == 0 &&
           strchr(name, '/') == NULL;
}

static void compacted_from_disk(const struct disk_meta *disk, struct replica_meta *out)
{
    out->clean_offset = disk->clean_offset;
    if (disk->compacted.n == 0) return;
    out->compacted = calloc(disk->compacted.n, sizeof *out->compacted);
    ASSERT(out->compacted != NULL);
    out->compacted_n = disk->compacted.n;
    for (uint32_t i = 0; i < disk->compacted.n; i++) {
        const struct disk_compacted *c = &disk->compacted.at[i];
        out->compacted[i] = (struct compacted_facts){ c->first_index,  c->generation, c->entries,
                                                      c->base_offset,  c->offset_end, c->bytes,
                                                      c->timestamp_max };
    }
}

static bool meta_from_disk(const struct disk_meta *disk, struct replica_meta *out)
{
    *out = (struct replica_meta){
        .id = { disk->cluster, disk->topic, disk->partition, disk->raft_group, disk->replica },
        .birth_index = disk->birth_index,
        .birth_term = disk->birth_term,
        .birth_crc = disk->birth_crc,
        .base_index = disk->base_index,
        .base_term = disk->base_term,
        .checkpoint = { disk->checkpoint.index, disk->checkpoint.term, disk->checkpoint.offset,
                        disk->checkpoint.log_start_offset, disk->checkpoint.configuration_index },
        .state = { .size_bytes = disk->state_bytes, .crc = disk->state_crc },
    };
    if (!annals_is_sane(disk) || !compacted_is_sane(disk)) return false;
    if (!slice_to_text(disk->state_name, out->state.name, sizeof out->state.name)) return false;
    if (out->state.name[0] != '\0' && !state_name_is_fine(out->state.name)) return false;
    for (uint32_t i = 0; i < disk->configurations.n; i++)
        annals_add_configuration(&out->annals, disk->configurations.at[i].index,
                                 disk->configurations.at[i].bytes);
    for (uint32_t i = 0; i < disk->runs.n; i++)
        annals_add_entry(&out->annals, disk->runs.at[i].first_index, disk->runs.at[i].first_offset,
                         disk->runs.at[i].term);
    compacted_from_disk(disk, out);
    return true;
}

static enum status unseal(uint32_t magic, struct slice file, struct slice *body, int16_t *format,
                          struct err *err)
{
    enum status s = STATUS_UNSUPPORTED_VERSION;
    for (*format = FORMAT; s == STATUS_UNSUPPORTED_VERSION && *format <= FORMAT_COMPACTED;
         ++*format)
        s = durable_unseal(magic, (uint32_t)*format, file, body);
    --*format;
    if (s == STATUS_OK) return s;
    err_set(err, s == STATUS_UNSUPPORTED_VERSION
                     ? "unsupported format; run the newer version that wrote this file"
                     : "corrupt: checksum mismatch");
    return STATUS_FAULTY;
}

static enum status sane(bool holds, struct err *err)
{
    if (!holds) err_set(err, "corrupt: inconsistent fields");
    return holds ? STATUS_OK : STATUS_FAULTY;
}

bool replica_meta_is_sane(const struct replica_meta *m)
{
    struct disk_meta disk;
    meta_to_disk(m, &disk);
    bool holds = annals_is_sane(&disk) && compacted_is_sane(&disk);
    disk_meta_release(&disk);
    return holds;
}

enum status replica_meta_decode(struct slice file, struct replica_meta *out, struct err *err)
{
    struct slice body;
    int16_t format;
    enum status s = unseal(META_MAGIC, file, &body, &format, err);
    if (s != STATUS_OK) return s;
    struct arena arena;
    struct disk_meta disk;
    struct reader r = reader_of(body);
    arena_init(&arena, META_ARENA_BYTES);
    disk_meta_decode(&r, format, &arena, &disk);
    bool holds = reader_done(&r) == STATUS_OK && meta_from_disk(&disk, out);
    arena_close(&arena);
    return sane(holds, err);
}

/* A name from disk is not followed wherever it leads. */
static bool name_is_fine(const char *name)
{
    uint64_t first_index;
    enum segment_part part;
    uint32_t generation;
    return segment_name_parse(name, &first_index, &part) ||
           compacted_name_parse(name, &first_index, &generation, &part) || state_name_is_fine(name);
}

static bool adoption_from_disk(const struct disk_adopt *disk, struct adoption *out)
{
    *out = (struct adoption){ .keep_to = disk->keep_to };
    if (!meta_from_disk(&disk->meta, &out->meta)) return false;
    out->files = calloc(disk->files.n + 1, sizeof *out->files);
    ASSERT(out->files != NULL);
    for (uint32_t i = 0; i < disk->files.n; i++) {
        char *name = out->files[out->files_n++];
        if (!slice_to_text(disk->files.at[i], name, sizeof *out->files)) return false;
        if (!name_is_fine(name)) return false;
    }
    return true;
}

enum status adoption_decode(struct slice file, struct adoption *out, struct err *err)
{
    struct slice body;
    int16_t format;
    *out = (struct adoption){ 0 };
    enum status s = unseal(ADOPT_MAGIC, file, &body, &format, err);
    if (s != STATUS_OK) return s;
    struct arena arena;
    struct disk_adopt disk;
    struct reader r = reader_of(body);
    arena_init(&arena, META_ARENA_BYTES);
    disk_adopt_decode(&r, format, &arena, &disk);
    bool holds = reader_done(&r) == STATUS_OK && adoption_from_disk(&disk, out);
    arena_close(&arena);
    return sane(holds, err);
}

void adoption_close(struct adoption *a)
{
    replica_meta_close(&a->meta);
    free(a->files);
    a->files = NULL;
}

/* ---- files ---- */

static enum status read_file(struct env *env, const char *path, struct buf **out, struct err *err)
{
    enum status s = durable_read(env, path, META_BYTES_MAX, out);
    if (s == STATUS_OK || s == STATUS_NOT_FOUND || s == STATUS_DENIED) return s;
    err_set(err, "%s: cannot be read (%s)", path, env_failure_reason(env, s));
    return STATUS_FAULTY;
}

enum status replica_meta_read(struct env *env, const char *folder, struct replica_meta *out,
                              struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    struct buf *file;
    path_join(path, folder, META_NAME);
    *out = (struct replica_meta){ 0 };
    enum status s = read_file(env, path, &file, err);
    if (s != STATUS_OK) return s;
    s = replica_meta_decode(buf_slice(file), out, err);
    buf_unref(file);
    if (s != STATUS_OK) {
        err_wrap(err, "%s", path);
        replica_meta_close(out);
    }
    return s;
}

enum status replica_meta_write(struct env *env, const char *folder, struct buf *encoded)
{
    char path[STORAGE_PATH_SIZE];
    path_join(path, folder, META_NAME);
    return durable_replace(env, path, buf_slice(encoded));
}

enum status adoption_read(struct env *env, const char *folder, struct adoption *out,
                          struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    struct buf *file;
    path_join(path, folder, ADOPT_NAME);
    *out = (struct adoption){ 0 };
    enum status s = read_file(env, path, &file, err);
    if (s != STATUS_OK) return s;
    s = adoption_decode(buf_slice(file), out, err);
    buf_unref(file);
    if (s != STATUS_OK) {
        err_wrap(err, "%s", path);
        adoption_close(out);
    }
    return s;
}

/* ---- state files ---- */

enum status state_file_measure(struct env *env, const char *folder, struct state_file *state)
{
    enum { CHUNK_BYTES = 256 * 1024 };
    char path[STORAGE_PATH_SIZE];
    struct env_file *file;
    path_join(path, folder, state->name);
    enum status s = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK) return s;
    uint8_t *chunk = malloc(CHUNK_BYTES);
    ASSERT(chunk != NULL);
    state->size_bytes = 0;
    state->crc = 0;
    for (size_t got = CHUNK_BYTES; got == CHUNK_BYTES && s == STATUS_OK;) {
        s = env_file_read(file, chunk, CHUNK_BYTES, state->size_bytes, &got);
        state->crc = crc32c(state->crc, chunk, got);
        state->size_bytes += got;
    }
    free(chunk);
    env_file_close(file);
    return s;
}
