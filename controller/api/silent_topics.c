#include "controller/api/silent_topics.h"

#include "common/base/order.h"
#include "common/base/time_text.h"
#include "common/config/topic.h"
#include "common/health/wait.h"

/* As partition_silent_since_ms, and 0 without a leader. */
static int64_t silent_since_ms(const struct wanted_partition *p, const struct sessions *sessions)
{
    int32_t leader;
    uint32_t term;
    struct replica_report report;
    if (!sessions_leader(sessions, p->raft_group, &leader, &term) ||
        !sessions_is_alive(sessions, leader))
        return 0;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (r->broker == leader &&
            sessions_report(sessions, leader, p->raft_group, r->replica_id, &report))
            return report.silent_since_ms;
    return 0;
}

static void judge_topic(const struct wanted_partition *partitions, size_t n,
                        const struct sessions *sessions, int64_t wall_ms, struct problems *ps)
{
    struct wait_facts wait;
    wait_facts_init(&wait);
    for (size_t i = 0; i < n; i++) {
        int64_t since_ms = silent_since_ms(&partitions[i], sessions);
        if (since_ms == 0) return;
        wait.since_ms = max_i64(wait.since_ms, since_ms);
    }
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

void silent_topics_add_findings(const struct wanted *w, const struct sessions *sessions,
                                int64_t wall_ms, struct problems *ps)
{
    for (size_t i = 0, n; i < w->partitions_n; i += n) {
        n = wanted_same_topic(w, i);
        if (!w->partitions[i].deleting) judge_topic(&w->partitions[i], n, sessions, wall_ms, ps);
    }
}
