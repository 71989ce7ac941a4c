#include "tests/sim/cluster/sim_trimmer.h"

#include "broker/partition/partition_queue.h"

static struct trimmer {
    struct env *env;
    struct partition *partition;
    uint64_t pause_ms;
    struct env_timer timer;
    struct partition_trim trim;
} trimmer;

static void trim_one_offset(struct env_timer *timer);

static void on_trimmed(struct partition_trim *trim, enum status result)
{
    if (result == STATUS_OK) trim->offset++;
    if (trimmer.pause_ms > 0)
        env_timer_start(trimmer.env, &trimmer.timer, trimmer.pause_ms, trim_one_offset);
}

static void trim_one_offset(struct env_timer *timer)
{
    partition_trim_start(trimmer.partition, &trimmer.trim);
}

int trimmer_run_beside(struct sim_operator *op, const char *command, struct broker *leader,
                       const char *topic, int32_t partition, uint64_t pause_ms)
{
    struct uuid id = cluster_topic_by_name(leader->cluster, slice_of_text(topic))->topic_id;
    struct partition *p = catalog_find(leader->catalog, id, partition, CATALOG_ANY_RAFT_GROUP);
    trimmer = (struct trimmer){ leader->env, p, pause_ms, .trim.cb = on_trimmed };
    trimmer.trim.offset = partition_next_log_start(p);
    on_trimmed(&trimmer.trim, STATUS_OK);
    int status = operator_runs(op, "%s", command);
    trimmer.pause_ms = 0;
    flotilla_run(op->f, pause_ms + 1000);
    return status;
}
