#include "controller/restore/expected_ends.h"

#include <string.h>

void expected_ends_close(struct expected_ends *e)
{
    ARRAY_FREE(&e->rows);
}

static int by_partition(const void *left, const void *right)
{
    const struct uploaded_end *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static bool is_later(const struct uploaded_end *a, const struct uploaded_end *b)
{
    return a->generation != b->generation ? a->generation > b->generation
                                          : a->end_offset > b->end_offset;
}

void expected_ends_add(struct expected_ends *e, struct uploaded_end_array ends)
{
    if (ends.n == 0) return;
    for (uint32_t i = 0; i < ends.n; i++) ARRAY_APPEND(&e->rows, ends.at[i]);
    struct uploaded_end *rows = e->rows.at;
    size_t last = 0;
    qsort(rows, e->rows.n, sizeof *rows, by_partition);
    for (size_t i = 1; i < e->rows.n; i++) {
        if (by_partition(&rows[last], &rows[i]) != 0)
            rows[++last] = rows[i];
        else if (is_later(&rows[i], &rows[last]))
            rows[last] = rows[i];
    }
    e->rows.n = last + 1;
}

void expected_ends_apply(struct expected_ends *e, struct remote_partition p,
                         struct restore_chain *chain)
{
    const struct uploaded_end key = { .topic_id = p.topic_id, .partition = p.partition };
    struct uploaded_end *row =
        e->rows.n > 0 ? bsearch(&key, e->rows.at, e->rows.n, sizeof key, by_partition) : NULL;
    if (row == NULL) return;
    if (chain->missing_end_offset == 0 && chain->newest_generation <= row->generation &&
        chain->end_offset < row->end_offset)
        chain->missing_end_offset = chain->lost_end_offset = row->end_offset;
    row->end_offset = 0;
}
