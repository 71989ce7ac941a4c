#include "controller/api/silent_topics.h"

#include "common/base/order.h"
#include "common/base/time_text.h"
#include "common/config/topic.h"
#include "common/health/wait.h"
#include "controller/state/query.h"

/* Sets *since_ms as partition_silent_since_ms does. Returns false without a leader's report. */
static bool find_silence(const struct wanted_partition *p, const struct sessions *sessions,
                         int64_t *since_ms)
{
    int32_t leader;
    uint32_t term;
    struct replica_report report;
    if (!sessions_leader(sessions, p->raft_group, &leader, &term) ||
        !sessions_is_alive(sessions, leader))
        return false;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        if (r->broker != leader ||
            !sessions_report(sessions, leader, p->raft_group, r->replica_id, &report))
            continue;
        *since_ms = report.silent_since_ms;
        return true;
    }
    return false;
}

/* When a topic without any record was created, if its own limit has passed since; otherwise -1. The
 * cluster's default does not count, because many topics are meant to stay empty. */
static int64_t unwritten_since_ms(struct store *store, struct uuid topic_id, int64_t wall_ms)
{
    struct topic_config own = topic_config_default();
    struct topic_row topic = { 0 };
    struct config_rows rows;
    struct arena a;
    arena_init(&a, SIZE_MAX);
    if (query_topic_by_id(store, &a, topic_id, &topic) == STATUS_OK &&
        query_topic_configs(store, &a, topic_id, &rows) == STATUS_OK)
        for (size_t i = 0; i < rows.n; i++)
            topic_config_apply(&own, slice_of_text(rows.at[i].name),
                               slice_of_text(rows.at[i].value));
    arena_close(&a);
    bool is_silent = own.silence_limit_ms > 0 && wall_ms - topic.created_ms > own.silence_limit_ms;
    return is_silent ? topic.created_ms : -1;
}

static void judge_topic(struct store *store, const struct wanted_partition *partitions, size_t n,
                        const struct sessions *sessions, int64_t wall_ms, struct problems *ps)
{
    struct wait_facts wait;
    wait_facts_init(&wait);
    for (size_t i = 0; i < n; i++) {
        int64_t since_ms = 0;
        if (!find_silence(&partitions[i], sessions, &since_ms)) return;
        if (since_ms == 0) return;
        wait.since_ms = max_i64(wait.since_ms, since_ms);
    }
    if (wait.since_ms < 0) wait.since_ms = unwritten_since_ms(store, partitions->topic_id, wall_ms);
    if (wait.since_ms < 0) return;
    wait.waited_ms = max_i64(wall_ms - wait.since_ms, 0);
    if (problems_omit_least_urgent(ps, FINDING_TOPIC_SILENT, &wait)) return;
    const char *topic = problems_text(ps, "%s", partitions->topic);
    if (!problems_add(ps, FINDING_TOPIC_SILENT, topic,
                      "topic %s has had no write for %s, which exceeds its " TOPIC_SILENCE_LIMIT,
                      topic, duration_of(wait.waited_ms).text))
        return;
    problems_set_topic(ps, topic);
    problems_set_wait(ps, &wait);
    remedy_run(ps, &(struct remedy_command){ "find its producers, and start or repair them",
                                             "topic describe", .operands = { topic } });
    remedy_run(ps, &(struct remedy_command){ "if such a pause is normal, remove the limit",
                                             "topic config", .operands = { topic },
                                             .options = { "--unset", TOPIC_SILENCE_LIMIT } });
}

void silent_topics_add_findings(struct store *store, const struct wanted *w,
                                const struct sessions *sessions, int64_t wall_ms,
                                struct problems *ps)
{
    for (size_t i = 0, n; i < w->partitions_n; i += n) {
        n = wanted_same_topic(w, i);
        if (!w->partitions[i].deleting)
            judge_topic(store, &w->partitions[i], n, sessions, wall_ms, ps);
    }
}
