#include "broker/staging/staging_findings.h"

#include "broker/staging/staging_impl.h"
#include "common/base/array.h"
#include "common/health/wait.h"

struct undecided {
    const char *topic;
    struct wait_facts wait;
};

static struct wait_facts measure(const struct staging_partition *x, const struct arrivals *arrivals,
                                 int64_t default_limit_ms)
{
    const struct staging_opts *opts = &x->staging->opts;
    const struct partition_spec *spec = partition_spec(x->partition);
    int64_t own_ms = cluster_group_config(opts->cluster, slice_of_text(spec->topic))->lag_limit_ms;
    struct wait_facts w;
    wait_facts_init(&w);
    w.limit_ms = own_ms != 0 ? own_ms : default_limit_ms;
    w.partition = spec->id.partition;
    w.offset = (int64_t)message_states_first_half(&x->state.messages);
    w.records = (int64_t)x->state.messages.counts[MESSAGE_HALF];
    struct arrival a = arrivals_find(arrivals, x->partition, w.offset);
    w.waited_ms = a.waited_ms;
    w.is_at_least = a.is_at_least;
    w.since_ms = env_wall_ms(opts->env) - a.waited_ms;
    return w;
}

static void add_finding(const struct undecided *u, struct problems *ps)
{
    if (problems_omit_least_urgent(ps, FINDING_QUEUE_UNATTENDED, &u->wait)) return;
    const char *topic = problems_text(ps, "%s", u->topic);
    if (!problems_add(ps, FINDING_QUEUE_UNATTENDED, topic,
                      "a half message of topic %s has waited %s for its commit or cancellation",
                      topic, wait_measure_text(&u->wait).text))
        return;
    problems_set_topic(ps, topic);
    problems_set_wait(ps, &u->wait);
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "start the application that answers its check requests");
    remedy_run(ps, &(struct remedy_command){ "list the messages, to commit or cancel them yourself",
                                             "staged list", .operands = { topic } });
    remedy_raise_limit(ps, topic, u->wait.waited_ms, INT64_MAX);
}

void staging_findings_add(const struct staging *s, const struct arrivals *arrivals,
                          int64_t default_limit_ms, struct problems *ps)
{
    ARRAY_OF(struct undecided) worst = { 0 }; /* one partition of each topic */
    LIST_FOR_EACH(node, &s->led)
    {
        const struct staging_partition *x = LIST_ENTRY(node, struct staging_partition, led_node);
        if (x->state.messages.counts[MESSAGE_HALF] == 0 ||
            partition_check_writable(x->partition) != STATUS_OK) /* a mirror's copy */
            continue;
        struct undecided u = { partition_spec(x->partition)->topic,
                               measure(x, arrivals, default_limit_ms) };
        if (!wait_is_over_limit(&u.wait)) continue;
        size_t i = 0;
        while (i < worst.n && strcmp(worst.at[i].topic, u.topic) != 0) i++;
        if (i == worst.n)
            ARRAY_APPEND(&worst, u);
        else if (wait_is_worse(&u.wait, &worst.at[i].wait))
            worst.at[i] = u;
    }
    for (size_t i = 0; i < worst.n; i++) add_finding(&worst.at[i], ps);
    ARRAY_FREE(&worst);
}
