#include "controller/cli/commands/group/group_share_report.h"

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/health/wait.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_queues.h"

enum { REQUEST_MS = 5000 };

/* The shares of one group in one topic. */
struct topic_shares {
    const struct describe_queues_topic *topic;
    const struct describe_queues_share *worst;
    int32_t partitions_n;
    int64_t records;
};

/* `group` is null for all. */
static struct group_share_responses ask_about(struct cli *cli, struct brokers *b,
                                              struct slice group)
{
    struct describe_queues_request q;
    struct int32_array ids;
    if (brokers_all(b, loop_now_ms(&cli->loop) + REQUEST_MS, &cli->arena, &ids) != CLI_DONE)
        return (struct group_share_responses){ 0 };
    struct group_share_responses all = { arena_array(&cli->arena, ids.n + 1, sizeof *all.at),
                                         ids.n };
    ASSERT(all.at != NULL);
    describe_queues_request_init(&q);
    q.name = group;
    for (uint32_t i = 0; i < ids.n; i++) {
        all.at[i] = (struct broker_request){ .api_key = API_DESCRIBE_QUEUES,
                                             .node_id = ids.at[i],
                                             .request = &q };
        brokers_start(b, &all.at[i], REQUEST_MS, &cli->arena);
    }
    brokers_wait(b);
    return all;
}

struct group_share_responses group_share_report_ask(struct cli *cli, struct brokers *b)
{
    return ask_about(cli, b, SLICE_NULL);
}

static struct topic_shares shares_in(const struct describe_queues_topic *t, struct slice group,
                                     struct topic_shares sum)
{
    sum.topic = t;
    for (uint32_t i = 0; i < t->shares.n; i++) {
        const struct describe_queues_share *s = &t->shares.at[i];
        if (s->wait == NULL || !slice_equal(s->group_id, group)) continue;
        if (sum.worst == NULL || wait_is_worse(s->wait, sum.worst->wait)) sum.worst = s;
        sum.partitions_n++;
        sum.records += s->waiting + s->in_flight + s->failed;
    }
    return sum;
}

static void add_topic(struct lag_report *report, const struct topic_shares *shares)
{
    struct lag_report_topic *t = &report->topics.at[report->topics.n++];
    struct lag_summary *sum = &report->summary;
    lag_report_topic_init(t);
    lag_summary_init(&t->summary);
    t->name = shares->topic->name;
    t->wait = shares->worst->wait;
    t->summary.trend = LAG_TREND_UNKNOWN;
    t->summary.records = shares->records;
    t->summary.is_complete = shares->partitions_n == shares->topic->partitions;
    /* A partition without a leader may hold a message. */
    t->summary.age_ms = t->summary.is_complete || t->wait->waited_ms > 0 ? t->wait->waited_ms : -1;
    if (sum->age_ms == 0 || t->summary.age_ms > (sum->age_ms > 0 ? sum->age_ms : 0))
        sum->age_ms = t->summary.age_ms;
    if (shares->worst->findings.n > 0)
        report->findings.at[report->findings.n++] = shares->worst->findings.at[0];
}

const struct lag_report *group_share_report_of(struct cli *cli, struct group_share_responses all,
                                               struct slice group)
{
    ARRAY_OF(struct topic_shares) topics = { 0 };
    for (uint32_t i = 0; i < all.n; i++) {
        const struct describe_queues_response *r = all.at[i].response;
        for (uint32_t j = 0; r != NULL && j < r->topics.n; j++) {
            const struct describe_queues_topic *t = &r->topics.at[j];
            size_t k = 0;
            while (k < topics.n && !slice_equal(topics.at[k].topic->name, t->name)) k++;
            struct topic_shares sum =
                shares_in(t, group, k < topics.n ? topics.at[k] : (struct topic_shares){ 0 });
            if (k < topics.n)
                topics.at[k] = sum;
            else if (sum.worst != NULL)
                ARRAY_APPEND(&topics, sum);
        }
    }
    if (topics.n == 0) return NULL;
    struct lag_report *report = arena_alloc(&cli->arena, sizeof *report);
    ASSERT(report != NULL);
    report->topics.at = arena_array(&cli->arena, topics.n, sizeof *report->topics.at);
    report->findings.at = arena_array(&cli->arena, topics.n, sizeof *report->findings.at);
    ASSERT(report->topics.at != NULL && report->findings.at != NULL);
    lag_summary_init(&report->summary);
    report->summary.trend = LAG_TREND_UNKNOWN;
    report->summary.age_ms = 0;
    for (size_t i = 0; i < topics.n; i++) add_topic(report, &topics.at[i]);
    ARRAY_FREE(&topics);
    return report;
}

/* The partitions of a topic repeat its findings, so each code counts once for each topic. */
static void warn_once(struct cli *cli, const struct problem_array *findings, json_t *seen)
{
    for (uint32_t i = 0; i < findings->n; i++) {
        const struct problem *f = &findings->at[i];
        const char *key = arena_printf(&cli->arena, "%s %s", arena_text(&cli->arena, f->code),
                                       arena_text(&cli->arena, f->topic));
        if (json_object_get(seen, key) != NULL) continue;
        json_object_set_new(seen, key, json_true());
        cli_warn(cli, "%s; see flotilla cluster status", arena_text(&cli->arena, f->message));
    }
}

void group_share_report_warn(struct cli *cli, struct brokers *b, struct slice group)
{
    struct group_share_responses all = ask_about(cli, b, group);
    json_t *seen = json_object();
    for (uint32_t i = 0; i < all.n; i++) {
        const struct describe_queues_response *r = all.at[i].response;
        for (uint32_t j = 0; r != NULL && j < r->topics.n; j++)
            for (uint32_t k = 0; k < r->topics.at[j].shares.n; k++)
                if (slice_equal(r->topics.at[j].shares.at[k].group_id, group))
                    warn_once(cli, &r->topics.at[j].shares.at[k].findings, seen);
    }
    json_decref(seen);
}
