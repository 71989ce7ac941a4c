#include "common/storage/annals.h"

#include <stdlib.h>

#include "common/base/array.h"

void annals_close(struct annals *h)
{
    annals_cut(h, 0);
    free(h->runs);
    free(h->configurations);
    *h = (struct annals){ 0 };
}

void annals_copy(struct annals *to, const struct annals *from, uint64_t index)
{
    *to = (struct annals){ 0 };
    for (size_t i = 0; i < from->runs_n && from->runs[i].first_index <= index; i++)
        annals_add_entry(to, from->runs[i].first_index, from->runs[i].first_offset,
                         from->runs[i].term);
    for (size_t i = 0; i < from->configurations_n; i++) {
        if (from->configurations[i].index <= index)
            annals_add_configuration(to, from->configurations[i].index,
                                     buf_slice(from->configurations[i].bytes));
    }
}

void annals_add_entry(struct annals *h, uint64_t index, uint64_t offset, uint32_t term)
{
    if (h->runs_n > 0) {
        const struct rlog_term_run *last = &h->runs[h->runs_n - 1];
        ASSERT(index > last->first_index);
        ASSERT(term >= last->term);
        if (term == last->term) return;
    }
    ARRAY_GROW(h->runs, h->runs_capacity, h->runs_n + 1);
    h->runs[h->runs_n++] =
        (struct rlog_term_run){ .first_index = index, .first_offset = offset, .term = term };
}

void annals_add_configuration(struct annals *h, uint64_t index, struct slice bytes)
{
    ASSERT(h->configurations_n == 0 || index > h->configurations[h->configurations_n - 1].index);
    ARRAY_GROW(h->configurations, h->configurations_capacity, h->configurations_n + 1);
    h->configurations[h->configurations_n++] =
        (struct rlog_configuration){ .index = index, .bytes = buf_copy(NULL, bytes) };
}

void annals_cut(struct annals *h, uint64_t index)
{
    while (h->runs_n > 0 && h->runs[h->runs_n - 1].first_index >= index) h->runs_n--;
    while (h->configurations_n > 0 && h->configurations[h->configurations_n - 1].index >= index)
        buf_unref(h->configurations[--h->configurations_n].bytes);
}

const struct rlog_configuration *annals_configuration(const struct annals *h, uint64_t index)
{
    const struct rlog_configuration *found = NULL;
    for (size_t i = 0; i < h->configurations_n && h->configurations[i].index <= index; i++)
        found = &h->configurations[i];
    return found;
}

void annals_drop_configurations(struct annals *h, uint64_t index)
{
    const struct rlog_configuration *in_force = annals_configuration(h, index);
    if (in_force == NULL) return;
    size_t dropped = (size_t)(in_force - h->configurations);
    for (size_t i = 0; i < dropped; i++) buf_unref(h->configurations[i].bytes);
    h->configurations_n -= dropped;
    for (size_t i = 0; i < h->configurations_n; i++)
        h->configurations[i] = h->configurations[i + dropped];
}

void annals_drop_runs(struct annals *h, uint64_t index)
{
    size_t dropped = 0;
    while (dropped + 1 < h->runs_n && h->runs[dropped + 1].first_index <= index) dropped++;
    h->runs_n -= dropped;
    for (size_t i = 0; i < h->runs_n; i++) h->runs[i] = h->runs[i + dropped];
}

uint32_t annals_term(const struct annals *h, uint64_t index)
{
    size_t low = 0, high = h->runs_n; /* runs below low begin at or before index */
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (h->runs[middle].first_index <= index)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? 0 : h->runs[low - 1].term;
}
