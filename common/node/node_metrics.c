/* What every process shows of its disk and its listeners; asked for when somebody looks. */
#include "common/node/node_metrics.h"

#include "common/storage/group_commit.h"
#include "common/storage/journal.h"

/* A frame of the journal counts as a round with one sync. */
static struct group_commit_stats commit_stats(const struct node *n)
{
    struct group_commit_stats s;
    group_commit_stats(host_shard(n->host)->group_commit, &s);
    if (n->journal == NULL) return s;
    struct journal_stats journal = journal_stats(n->journal);
    s.rounds += journal.frames;
    s.syncs += journal.frames;
    s.members += journal.members;
    if (journal.last_us > s.last_us) s.duration_last_us = journal.duration_last_us;
    return s;
}

static void emit_journal_bytes(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)journal_stats(((struct node *)arg)->journal).frames_bytes);
}

static double journal_backlog_bytes(void *arg)
{
    return (double)journal_stats(((struct node *)arg)->journal).backlog_bytes;
}

static void emit_syncs(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)commit_stats(arg).syncs);
}

static void emit_rounds(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)commit_stats(arg).rounds);
}

static void emit_members(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)commit_stats(arg).members);
}

static void emit_entries(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)host_shard(((struct node *)arg)->host)->durable_entries);
}

static void emit_written(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)host_shard(((struct node *)arg)->host)->durable_bytes);
}

static double last_round_seconds(void *arg)
{
    return (double)commit_stats(arg).duration_last_us / 1e6;
}

static double uses_syncfs(void *arg)
{
    return commit_stats(arg).using_syncfs ? 1 : 0;
}

struct listener_reading {
    struct metrics_reading *into;
    uint64_t (*of)(struct listener *l);
};

static void each_listener(void *arg, struct listener *l)
{
    const struct listener_reading *r = arg;
    const char *name = listener_name(l);
    metrics_emit(r->into, &name, (double)r->of(l));
}

static uint64_t bytes_in(struct listener *l)
{
    return listener_stats(l)->bytes_in;
}

static uint64_t bytes_out(struct listener *l)
{
    return listener_stats(l)->bytes_out;
}

static uint64_t connections(struct listener *l)
{
    return listener_connections(l);
}

static uint64_t bad_input(struct listener *l)
{
    return listener_stats(l)->bad_input;
}

static uint64_t turned_away(struct listener *l)
{
    return listener_turned_away(l);
}

static void emit_bytes_in(void *arg, struct metrics_reading *into)
{
    struct listener_reading r = { into, bytes_in };
    service_each_listener(((struct node *)arg)->service, each_listener, &r);
}

static void emit_bytes_out(void *arg, struct metrics_reading *into)
{
    struct listener_reading r = { into, bytes_out };
    service_each_listener(((struct node *)arg)->service, each_listener, &r);
}

static void emit_connections(void *arg, struct metrics_reading *into)
{
    struct listener_reading r = { into, connections };
    service_each_listener(((struct node *)arg)->service, each_listener, &r);
}

static void emit_bad_input(void *arg, struct metrics_reading *into)
{
    struct listener_reading r = { into, bad_input };
    service_each_listener(((struct node *)arg)->service, each_listener, &r);
}

static void emit_turned_away(void *arg, struct metrics_reading *into)
{
    struct listener_reading r = { into, turned_away };
    service_each_listener(((struct node *)arg)->service, each_listener, &r);
}

void node_metrics_open(struct node *n)
{
    static const char *const listener[] = { "listener" };
    struct metrics *m = n->metrics;
    metrics_read(m, METRIC_COUNTER, "log_syncs_total", "Calls of fdatasync and syncfs for logs.",
                 NULL, 0, emit_syncs, n);
    metrics_read(m, METRIC_COUNTER, "log_sync_rounds_total", "Group commit rounds completed.", NULL,
                 0, emit_rounds, n);
    metrics_read(
        m, METRIC_COUNTER, "log_sync_logs_total",
        "Logs written, summed over all group commit rounds. Divide by the rounds to get the logs per round.",
        NULL, 0, emit_members, n);
    metrics_read(m, METRIC_COUNTER, "log_written_entries_total",
                 "Raft entries written. Divide by the syncs to get the entries per sync.", NULL, 0,
                 emit_entries, n);
    metrics_read(m, METRIC_COUNTER, "log_written_bytes_total", "Bytes of Raft entries written.",
                 NULL, 0, emit_written, n);
    metrics_gauge(m, "log_sync_last_seconds", "Duration of the latest group commit round.",
                  last_round_seconds, n);
    metrics_gauge(m, "log_sync_uses_syncfs",
                  "1 if the group commit syncs many logs with one syncfs call, otherwise 0.",
                  uses_syncfs, n);
    if (n->journal != NULL) {
        metrics_read(m, METRIC_COUNTER, "journal_written_bytes_total",
                     "Bytes written to the journal, including the padding of its frames.", NULL, 0,
                     emit_journal_bytes, n);
        metrics_gauge(m, "journal_backlog_bytes",
                      "Bytes that the journal keeps for replicas that are not running.",
                      journal_backlog_bytes, n);
    }
    metrics_read(m, METRIC_COUNTER, "listener_received_bytes_total", "Bytes received, by listener.",
                 listener, 1, emit_bytes_in, n);
    metrics_read(m, METRIC_COUNTER, "listener_sent_bytes_total", "Bytes sent, by listener.",
                 listener, 1, emit_bytes_out, n);
    metrics_read(m, METRIC_GAUGE, "listener_connections", "Open connections, by listener.",
                 listener, 1, emit_connections, n);
    metrics_read(m, METRIC_COUNTER, "listener_turned_away_total",
                 "Connections rejected because the connection limit was reached, by listener.",
                 listener, 1, emit_turned_away, n);
    metrics_read(m, METRIC_COUNTER, "listener_bad_input_total",
                 "Connections closed because of invalid input, by listener.", listener, 1,
                 emit_bad_input, n);
}
