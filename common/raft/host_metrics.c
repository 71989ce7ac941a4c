/* The metrics of a Raft host. They are read from its replicas and counters at each scrape. */
#include "common/raft/host_metrics.h"

#include "common/raft/host_private.h"
#include "common/raft/replica_private.h"
#include "common/raft/scrub.h"

static void emit_hits(void *arg, struct metrics_reading *into)
{
    const struct host *h = arg;
    for (int i = 0; i < GUARD_RULE_COUNT; i++) {
        const char *labels[] = { guard_rule_number(i), guard_rule_name(i) };
        metrics_emit(into, labels, (double)h->hits.n[i]);
    }
}

static double replicas_count(void *arg)
{
    return (double)((struct host *)arg)->replicas_n;
}

static double asleep_count(void *arg)
{
    return (double)((struct host *)arg)->asleep_n;
}

static void emit_roles(void *arg, struct metrics_reading *into)
{
    static const char *const names[] = { "follower", "candidate", "leader" };
    const struct host *h = arg;
    double counts[3] = { 0, 0, 0 };
    for (const struct replica *r = h->replicas; r != NULL; r = r->hh.next) counts[r->role]++;
    for (size_t i = 0; i < 3; i++) metrics_emit(into, &names[i], counts[i]);
}

static void emit_elections(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)((struct host *)arg)->elections);
}

static void emit_messages(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)((struct host *)arg)->messages_sent);
}

static double queued_count(void *arg)
{
    return (double)((struct host *)arg)->campaigns.waiting_n;
}

static double lag_seconds(void *arg)
{
    return ((struct host *)arg)->lag.sustained_ms / 1000.0;
}

static void emit_mended(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)((struct host *)arg)->entries_mended);
}

static void emit_scrub_bytes(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)((struct host *)arg)->scrubbed.bytes);
}

static void emit_scrub_damages(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)((struct host *)arg)->scrubbed.damages);
}

static void emit_finds(void *arg, struct metrics_reading *into)
{
    static const char *const names[] = {
#define X(name, text) text,
        LOG_FINDS(X)
#undef X
    };
    const struct host *h = arg;
    for (int i = 0; i < LOG_FINDS_N; i++) metrics_emit(into, &names[i], (double)h->shard.finds[i]);
}

static double damaged_count(void *arg)
{
    double n = 0;
    for (const struct replica *r = ((struct host *)arg)->replicas; r != NULL; r = r->hh.next)
        n += r->state == REPLICA_FAULTY || mend_problem(r) != NULL;
    return n;
}

void host_metrics(struct host *h, struct metrics *m)
{
    static const char *const find_labels[] = { "found" };
    static const char *const hit_labels[] = { "number", "rule" };
    static const char *const role_labels[] = { "role" };
    if (m == NULL) return;
    health_metrics(h, m);
    metrics_read(m, METRIC_COUNTER, "raft_guard_hits_total",
                 "Raft messages and events that a safety check in front of libraft "
                 "dropped, corrected or rejected, by rule. Some are normal after elections "
                 "and restarts.",
                 hit_labels, 2, emit_hits, h);
    metrics_gauge(m, "raft_replicas", "Raft replicas hosted by this process.", replicas_count, h);
    metrics_read(m, METRIC_GAUGE, "raft_replicas_by_role",
                 "Raft replicas hosted by this process, by current role.", role_labels, 1,
                 emit_roles, h);
    metrics_gauge(m, "raft_replicas_asleep",
                  "Replicas of idle Raft groups, which exchange no heartbeats of their own.",
                  asleep_count, h);
    metrics_gauge(m, "raft_replicas_damaged",
                  "Replicas, running or stopped, with corruption that automatic repair "
                  "could not fix.",
                  damaged_count, h);
    metrics_read(m, METRIC_COUNTER, "raft_elections_total",
                 "Elections started by replicas of this process.", NULL, 0, emit_elections, h);
    metrics_read(m, METRIC_COUNTER, "raft_messages_sent_total",
                 "Raft messages sent to other processes. One network write carries many.", NULL, 0,
                 emit_messages, h);
    metrics_gauge(m, "raft_elections_queued",
                  "Replicas that wait for their turn to start an election.", queued_count, h);
    metrics_gauge(m, "raft_lag_seconds",
                  "How late this process has recently been with Raft work. Above 0 it is short of "
                  "CPU time, and election timeouts are extended.",
                  lag_seconds, h);
    metrics_read(
        m, METRIC_COUNTER, "log_recoveries_total",
        "Log recoveries at replica start, by finding: an intact log (nothing_to_mend), "
        "unindexed entries (unsealed_tail), a partial write (torn_tail), a rebuilt index "
        "(no_index, no_record), removed leftovers (segment_begun, segment_left, file_left), "
        "a completed snapshot install (copy_adopted), corruption (damage), lost entries "
        "(lost_end) or a lost vote (lost_vote).",
        find_labels, 1, emit_finds, h);
    metrics_read(m, METRIC_COUNTER, "raft_entries_mended_total",
                 "Corrupt log entries that were repaired with a copy from another replica.", NULL,
                 0, emit_mended, h);
    metrics_read(m, METRIC_COUNTER, "scrub_bytes_total",
                 "Log bytes that the background scrub read and found intact.", NULL, 0,
                 emit_scrub_bytes, h);
    metrics_read(m, METRIC_COUNTER, "scrub_damages_total",
                 "Corrupt log ranges found by the background scrub.", NULL, 0, emit_scrub_damages,
                 h);
}
