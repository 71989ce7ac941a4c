#include "broker/share/share_backlogs.h"

#include "broker/share/share_impl.h"

static struct history_group row_of(const struct share_partition *sp, struct slice group,
                                   struct share_counts c)
{
    return (struct history_group){ .id = group,
                                   .topic = slice_of_text(partition_spec(sp->partition)->topic),
                                   .backlog = { .lag = (double)c.unfinished,
                                                .waiting = (double)c.waiting,
                                                .in_flight = (double)c.in_flight,
                                                .sent_per_second = c.sent_per_second,
                                                .finished_per_second = c.finished_per_second } };
}

void share_backlogs_each(const struct share_service *s,
                         void (*visit)(void *arg, struct history_group row), void *arg)
{
    LIST_FOR_EACH(node, &s->led)
    {
        const struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        for (struct share_delivery *d = NULL; (d = share_delivery_next(sp->partition, d)) != NULL;)
            visit(arg, row_of(sp, share_delivery_group(d), share_counts_of(d)));
        struct slice own = slice_of_text(partition_spec(sp->partition)->config.queue_group);
        if (own.n == 0 || share_partition_delivery(sp, own) != NULL) continue;
        struct share_counts unread = share_counts_without_state(sp->partition);
        unread.sent_per_second = share_rate_per_second(sp->sent, env_now_ms(s->opts.env));
        visit(arg, row_of(sp, own, unread));
    }
}
