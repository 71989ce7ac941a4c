#include "controller/cli/views/transaction_status.h"

#include <inttypes.h>
#include <stdio.h>

enum { NAMED_MAX = 20 };

void transaction_status_add(const struct cluster_status_response *s, struct config_text *text)
{
    uint32_t overdue = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->overdue_transaction_minutes == 0 || ++overdue > NAMED_MAX) continue;
        config_text_add(text,
                        "%s%.*s-%d: a transaction has been open for %" PRIu32 " min, longer than "
                        "transaction.max.timeout.ms, and blocks read_committed consumers. See "
                        "flotilla transaction list --topic %.*s\n",
                        overdue == 1 ? "\n" : "", (int)p->topic.n, (const char *)p->topic.at,
                        p->partition, p->overdue_transaction_minutes, (int)p->topic.n,
                        (const char *)p->topic.at);
    }
    if (overdue > NAMED_MAX)
        config_text_add(text, "%" PRIu32 " more partitions have such a transaction; see -o json\n",
                        overdue - NAMED_MAX);
}

bool transaction_status_is_clear(const struct cluster_status_response *s, char *line, size_t size)
{
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->overdue_transaction_minutes == 0) continue;
        snprintf(line, size, "%.*s-%d: an overdue transaction blocks read_committed consumers",
                 (int)p->topic.n, (const char *)p->topic.at, p->partition);
        return false;
    }
    return true;
}
