#include "broker/partition/partition_import.h"

#include "broker/partition/partition_impl.h"
#include "common/storage/index.h"
#include "proto/record.h"

uint64_t partition_import_end(const struct partition *p)
{
    uint64_t end = p->replica != NULL ? replica_offset_end(p->replica) : 0;
    return end > p->high_watermark ? end : p->high_watermark;
}

static enum status propose(struct partition *p, enum entry_type type, struct piece take_batch,
                           uint32_t count)
{
    struct proposal proposal = { .type = type, .piece = take_batch, .count = count };
    enum status s = replica_propose(p->replica, &proposal);
    proposal_forget(&proposal);
    buf_unref(take_batch.buf);
    return s;
}

struct buf *partition_filler_new(uint32_t count)
{
    const struct record_batch header = { .magic = BATCH_MAGIC_KAFKA,
                                         .last_offset_delta = (int32_t)count - 1,
                                         .producer_id = -1,
                                         .producer_epoch = -1,
                                         .base_sequence = -1 };
    const struct record_batch_rest no_records = { .encoded = slice_of("", 0),
                                                  .base_timestamp_ms = -1,
                                                  .max_timestamp_ms = -1 };
    return record_batch_with_records(&header, &no_records);
}

enum status partition_import_fill(struct partition *p, uint64_t offset)
{
    enum status s = append_check_place(p);
    while (s == STATUS_OK && partition_import_end(p) < offset) {
        uint64_t left = offset - partition_import_end(p);
        uint32_t count = left < INDEX_COUNT_MAX ? (uint32_t)left : INDEX_COUNT_MAX;
        struct buf *filler = partition_filler_new(count);
        struct buf *counted = buf_copy(p->shard->account, buf_slice(filler));
        buf_unref(filler);
        s = propose(p, ENTRY_BATCH, (struct piece){ counted, buf_slice(counted) }, count);
    }
    return s;
}

enum status partition_import_batch(struct partition *p, struct piece batch)
{
    struct record_batch b;
    enum status s = record_batch_view(batch.slice, &b);
    ASSERT(s == STATUS_OK && b.magic == BATCH_MAGIC_KAFKA && b.base_offset >= 0);
    ASSERT(b.last_offset_delta >= 0 && (uint32_t)b.last_offset_delta < INDEX_COUNT_MAX);
    s = partition_import_fill(p, (uint64_t)b.base_offset);
    if (s != STATUS_OK) return s;
    ASSERT(partition_import_end(p) == (uint64_t)b.base_offset);
    return propose(p, ENTRY_BATCH, piece_keep(p->shard->account, batch),
                   (uint32_t)b.last_offset_delta + 1);
}

enum status partition_import_log_start(struct partition *p, uint64_t offset)
{
    enum status s = append_check_place(p);
    if (s != STATUS_OK && s != STATUS_DISK_FULL) return s;
    ASSERT(offset <= partition_import_end(p));
    struct buf *entry =
        internal_batch_log_start(p->shard->account, (int64_t)offset, env_wall_ms(p->shard->env));
    return propose(p, ENTRY_LOG_START, (struct piece){ entry, buf_slice(entry) }, 0);
}
