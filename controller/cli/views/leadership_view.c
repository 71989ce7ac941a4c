#include "controller/cli/views/leadership_view.h"

#include <inttypes.h>
#include <stdio.h>

bool leadership_view_returns_within(const struct cluster_status_response *s, uint64_t ms,
                                    char *line, size_t size)
{
    size_t n = 0;
    int64_t last_ms = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->verdict != CLUSTER_STATUS_VERDICT_SETTLED || p->next_action.n == 0 ||
            p->next_try_ms < 0 || (uint64_t)p->next_try_ms >= ms)
            continue;
        n++;
        if (p->next_try_ms > last_ms) last_ms = p->next_try_ms;
    }
    if (n > 0)
        snprintf(
            line, size,
            "the leadership of %zu partition%s returns to the preferred replica within %" PRId64
            " s",
            n, n == 1 ? "" : "s", (last_ms + 999) / 1000);
    return n > 0;
}

void leadership_view_add(const struct cluster_status_response *s, struct text *text)
{
    char line[256];
    if (leadership_view_returns_within(s, UINT64_MAX, line, sizeof line))
        text_add(text, "\n%s\n", line);
}
