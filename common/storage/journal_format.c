#include "common/storage/journal_format.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "proto/gen/disk.h"

enum { FORMAT = 1, CRC_BYTES = 4, FIELDS_BYTES = JOURNAL_HEAD_BYTES - CRC_BYTES };

void journal_path(char out[STORAGE_PATH_SIZE], const char *folder, int file)
{
    int n = snprintf(out, STORAGE_PATH_SIZE, "%s/journal.%d", folder, file);
    ASSERT(n > 0 && n < STORAGE_PATH_SIZE);
}

/* Returns the CRC. Each piece is summed while its copy is still in the CPU's cache. */
static uint32_t copy_body(const struct message *body, uint8_t *out)
{
    uint32_t crc = 0;
    for (uint32_t i = 0; i < body->n; i++) {
        struct slice piece = body->at[i].slice;
        memcpy(out, piece.at, piece.n);
        crc = crc32c(crc, out, piece.n);
        out += piece.n;
    }
    return crc;
}

void journal_frame_encode(uint32_t salt, uint64_t sequence, const struct message *body,
                          uint8_t *out)
{
    size_t end = JOURNAL_HEAD_BYTES + body->size_bytes;
    ASSERT(body->size_bytes <= UINT32_MAX);
    uint32_t body_crc = copy_body(body, out + JOURNAL_HEAD_BYTES);
    memset(out + end, 0, journal_frame_bytes(body->size_bytes) - end);

    struct disk_journal_frame head = {
        .format = FORMAT,
        .salt = salt,
        .sequence = sequence,
        .body_bytes = (uint32_t)body->size_bytes,
        .body_crc = body_crc,
    };
    struct writer w = writer_over(out, JOURNAL_HEAD_BYTES);
    disk_journal_frame_encode(&w, FORMAT, &head);
    ASSERT(w.size_bytes == FIELDS_BYTES);
    write_uint32(&w, crc32c(0, out, FIELDS_BYTES));
}

enum status journal_frame_decode(const uint8_t at[JOURNAL_HEAD_BYTES], uint32_t salt,
                                 struct journal_frame *out)
{
    struct disk_journal_frame head;
    struct reader r = reader_of(slice_of(at, JOURNAL_HEAD_BYTES));
    disk_journal_frame_decode(&r, FORMAT, NULL, &head);
    uint32_t crc = read_uint32(&r);
    if (reader_done(&r) != STATUS_OK || crc != crc32c(0, at, FIELDS_BYTES) || head.salt != salt)
        return STATUS_CORRUPT;
    if (head.format != FORMAT) return STATUS_UNSUPPORTED_VERSION;
    *out = (struct journal_frame){ .salt = head.salt,
                                   .sequence = head.sequence,
                                   .body_bytes = head.body_bytes,
                                   .body_crc = head.body_crc };
    return STATUS_OK;
}

/* The fields of disk_journal_record, whose generated encoder always copies the batch. */
void journal_record_encode(struct writer *w, const struct journal_record *record)
{
    ASSERT(record->batch.n <= INT32_MAX);
    write_uint64(w, record->raft_group);
    write_uint64(w, record->replica_id);
    write_uint64(w, record->index);
    write_uint32(w, record->term_before);
    write_int32(w, (int32_t)record->batch.n);
    writer_splice(w, (struct piece){ record->batch_buf, record->batch });
}

bool journal_record_next(struct reader *r, struct journal_record *out)
{
    struct disk_journal_record record;
    if (!reader_ok(r) || reader_left(r) == 0) return false;
    disk_journal_record_decode(r, FORMAT, NULL, &record);
    *out = (struct journal_record){ .raft_group = record.raft_group,
                                    .replica_id = record.replica,
                                    .index = record.index,
                                    .term_before = record.term_before,
                                    .batch = record.batch };
    return reader_ok(r);
}
