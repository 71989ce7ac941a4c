#include "broker/partition/backlog_meter.h"

#include <string.h>

#include "common/base/assert.h"

void backlog_meter_init(struct backlog_meter *m, uint64_t limit_bytes, uint64_t start_offset)
{
    m->limit_bytes = limit_bytes;
    m->marks[0] = (struct backlog_mark){ .offset = start_offset };
    m->n = 1;
    m->counted_bytes = m->counted_ms = 0;
}

uint64_t backlog_meter_end_offset(const struct backlog_meter *m)
{
    return m->marks[m->n - 1].offset;
}

void backlog_meter_add(struct backlog_meter *m, uint64_t end_offset, uint64_t size_bytes)
{
    struct backlog_mark end = m->marks[m->n - 1];
    ASSERT(end_offset > end.offset);
    uint64_t step_bytes = m->limit_bytes / BACKLOG_MARKS_PER_LIMIT;
    if (m->n > 1 && end.position - m->marks[m->n - 2].position <= step_bytes) {
        m->n--;
    } else if (m->n == BACKLOG_MARKS_MAX) {
        m->n--;
        memmove(m->marks + 1, m->marks + 2, (m->n - 1) * sizeof *m->marks);
    }
    m->counted_bytes += size_bytes;
    m->marks[m->n++] = (struct backlog_mark){ end_offset, end.position + size_bytes };
}

uint64_t backlog_meter_bytes_from(const struct backlog_meter *m, uint64_t offset)
{
    size_t i = m->n - 1;
    if (offset >= m->marks[i].offset) return 0;
    while (i > 0 && m->marks[i - 1].offset > offset) i--;
    uint64_t bytes = m->marks[m->n - 1].position - m->marks[i].position;
    if (i == 0) return bytes;
    const struct backlog_mark *low = &m->marks[i - 1], *high = &m->marks[i];
    double share = (double)(high->offset - offset) / (double)(high->offset - low->offset);
    return bytes + (uint64_t)(share * (double)(high->position - low->position));
}

uint64_t backlog_meter_bytes_of(const struct backlog_meter *m, uint64_t from, uint64_t end,
                                backlog_counter *count, const void *arg)
{
    double bytes = 0;
    for (const struct backlog_mark *high = m->marks + 1; high < m->marks + m->n; high++) {
        const struct backlog_mark *low = high - 1;
        uint64_t first = from > low->offset ? from : low->offset;
        uint64_t last = end < high->offset ? end : high->offset;
        if (first >= last) continue;
        bytes += (double)count(arg, first, last) * (double)(high->position - low->position) /
                 (double)(high->offset - low->offset);
    }
    return (uint64_t)bytes;
}
