#include "controller/api/hot_partitions.h"

#include "common/activity/client_findings.h"

enum { HOT_BYTES_PER_SECOND = 64 << 10, HOT_FACTOR = 5 };

static bool judge_topic(const struct wanted_partition *partitions, size_t n,
                        const struct traffic_history *traffic, uint64_t now_ms, struct problems *ps)
{
    const struct wanted_partition *hot = partitions;
    struct write_rates highest = { 0 };
    double sum = 0;
    for (size_t i = 0; i < n; i++) {
        struct write_rates rates =
            traffic_history_writes(traffic, now_ms, partitions[i].raft_group);
        sum += rates.mean;
        if (rates.lowest <= highest.lowest) continue;
        highest = rates;
        hot = &partitions[i];
    }
    double others = (sum - highest.mean) / (double)(n - 1);
    if (highest.lowest < HOT_BYTES_PER_SECOND || highest.lowest < HOT_FACTOR * others) return true;
    if (highest.is_early) return false;
    const char *name = problems_text(ps, "%s-%d", hot->topic, hot->partition);
    if (!problems_add(
            ps, FINDING_PARTITION_HOT, name,
            "partition %s takes %s of writes, while the other %zu of its topic average %s", name,
            finding_byte_rate(ps, highest.mean), n - 1, finding_byte_rate(ps, others)))
        return true;
    const char *topic = problems_text(ps, "%s", hot->topic);
    problems_set_topic(ps, topic);
    finding_set_brief(ps, NULL,
                      problems_text(ps, "%s of writes", finding_byte_rate(ps, highest.mean)),
                      problems_text(ps, "the other partitions average %s",
                                    finding_byte_rate(ps, others)));
    remedy_run(ps, &(struct remedy_command){ "find its writers, and make them spread their keys",
                                             "topic describe", .operands = { topic } });
    return true;
}

bool hot_partitions_add_findings(const struct wanted *w, const struct traffic_history *traffic,
                                 uint64_t now_ms, struct problems *ps)
{
    bool is_complete = true;
    for (size_t i = 0, n; i < w->partitions_n; i += n) {
        n = wanted_same_topic(w, i);
        if (n > 1 && !w->partitions[i].deleting)
            is_complete &= judge_topic(&w->partitions[i], n, traffic, now_ms, ps);
    }
    return is_complete;
}
