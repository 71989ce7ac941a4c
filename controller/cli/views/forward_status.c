#include "controller/cli/views/forward_status.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/forward_wait.h"

enum { NAMED_MAX = 20 };

void forward_status_add(const struct cluster_status_response *s, struct config_text *text)
{
    uint32_t waiting = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->forward_wait == FORWARD_WAIT_NONE || ++waiting > NAMED_MAX) continue;
        config_text_add(text, "%s%.*s-%d: records wait to be forwarded, because %s\n",
                        waiting == 1 ? "\n" : "", (int)p->topic.n, (const char *)p->topic.at,
                        p->partition, forward_wait_text(p->forward_wait));
    }
    if (waiting > NAMED_MAX)
        config_text_add(text, "%" PRIu32 " more partitions have such records; see -o json\n",
                        waiting - NAMED_MAX);
    if (waiting > 0) config_text_add(text, "The log of a partition's leader names the target.\n");
}

bool forward_status_is_clear(const struct cluster_status_response *s, char *line, size_t size)
{
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->forward_wait == FORWARD_WAIT_NONE) continue;
        snprintf(line, size, "%.*s-%d: records wait to be forwarded, because %s", (int)p->topic.n,
                 (const char *)p->topic.at, p->partition, forward_wait_text(p->forward_wait));
        return false;
    }
    return true;
}
