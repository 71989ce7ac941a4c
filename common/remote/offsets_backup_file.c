#include "common/remote/offsets_backup_file.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/storage/durable.h"

enum { MAGIC = 0x464c4f42 /* "FLOB" */, FORMAT = 1 };

struct buf *offsets_backup_file_encode(const struct offsets_backup *backup)
{
    struct writer w;
    writer_init(&w, NULL);
    offsets_backup_encode(&w, 0, backup);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    struct buf *file = durable_seal(MAGIC, FORMAT, buf_slice(body));
    buf_unref(body);
    return file;
}

bool offsets_backup_file_decode(struct slice file, struct arena *arena, struct offsets_backup *out)
{
    struct slice body = SLICE_NULL;
    if (durable_unseal(MAGIC, FORMAT, file, &body) != STATUS_OK) return false;
    struct reader r = reader_of(body);
    offsets_backup_decode(&r, 0, arena, out);
    return reader_done(&r) == STATUS_OK;
}

static int by_group(const void *left, const void *right)
{
    const struct offsets_backup_group *a = left, *b = right;
    int order = slice_compare(a->group_id, b->group_id);
    return order != 0 ? order : a->is_share - b->is_share;
}

static int by_partition(const void *left, const void *right)
{
    const struct offsets_backup_offset *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

void offsets_backup_sort(struct offsets_backup *backup)
{
    struct offsets_backup_group_array *groups = &backup->groups;
    if (groups->n > 0) qsort(groups->at, groups->n, sizeof *groups->at, by_group);
    for (uint32_t i = 0; i < groups->n; i++) {
        struct offsets_backup_offset_array *offsets = &groups->at[i].offsets;
        if (offsets->n > 0) qsort(offsets->at, offsets->n, sizeof *offsets->at, by_partition);
    }
}

/* `group` may be NULL. */
static struct offsets_backup_offset limit_of(const struct offsets_backup_group *group,
                                             const struct offsets_backup_offset *o)
{
    const struct offsets_backup_offset *found = NULL;
    if (group != NULL && group->offsets.n > 0)
        found = bsearch(o, group->offsets.at, group->offsets.n, sizeof *o, by_partition);
    if (found != NULL && found->offset >= 0) return *found;
    return (struct offsets_backup_offset){ .metadata = slice_of_text("") };
}

bool offsets_backup_hold_back(struct offsets_backup *backup, const struct offsets_backup *limits)
{
    bool has_lowered = false;
    for (uint32_t i = 0; i < backup->groups.n; i++) {
        const struct offsets_backup_group *g = &backup->groups.at[i], *same = NULL;
        if (limits->groups.n > 0)
            same = bsearch(g, limits->groups.at, limits->groups.n, sizeof *g, by_group);
        for (uint32_t j = 0; j < g->offsets.n; j++) {
            struct offsets_backup_offset *o = &g->offsets.at[j], limit = limit_of(same, o);
            if (o->offset <= limit.offset) continue;
            if (backup->as_of_ms != 0 && o->offset != OFFSETS_BACKUP_UNKNOWN)
                o->latest_offset = o->offset;
            o->offset = limit.offset;
            o->metadata = limit.metadata;
            has_lowered = true;
        }
    }
    return has_lowered;
}
