#include "controller/restore/restore_context.h"

/* Any broker may come to lead a partition, so the shortest retention counts. */
static int64_t shortest_default_retention_ms(const struct broker_buckets *all)
{
    int64_t shortest_ms = -1;
    for (size_t i = 0; i < all->brokers.n; i++) {
        int64_t retention_ms = all->brokers.at[i].default_retention_ms;
        if (retention_ms >= 0 && (shortest_ms < 0 || retention_ms < shortest_ms))
            shortest_ms = retention_ms;
    }
    return shortest_ms;
}

struct restore_source_opts restore_source_opts_of(const struct cluster_restore_opts *o,
                                                  bool skips_gaps)
{
    return (struct restore_source_opts){
        .env = o->env,
        .store = restore_store(o),
        .bucket = o->node->bucket,
        .config = o->config,
        .default_retention_ms = shortest_default_retention_ms(o->broker_buckets),
        .gaps = skips_gaps ? RESTORE_GAPS_SKIP_ALL : RESTORE_GAPS_SKIP_LEADING,
    };
}

struct restore_target restore_target_of(const struct cluster_restore_opts *o, struct arena *arena)
{
    struct restore_target t = { .store = restore_store(o) };
    if (!reconciler_placement(o->reconciler, arena, &t.brokers, &t.brokers_n)) t.brokers_n = 0;
    return t;
}

void restore_progress_add(struct restore_progress *progress, const struct cluster_restore_opts *o,
                          const struct wanted_partition *p)
{
    progress->total++;
    for (const struct wanted_replica *x = p->replicas; x < p->replicas + p->n; x++) {
        struct replica_report report;
        if (sessions_report(o->sessions, x->broker, p->raft_group, x->replica_id, &report) &&
            report.is_restored) {
            progress->done++;
            return;
        }
    }
    if (progress->waiting == NULL) progress->waiting = p;
}

static struct slice problem_of(const struct broker_bucket *b, const struct wanted_partition *p)
{
    for (const struct remote_problem *x = b->problems; x < b->problems + b->problems_n; x++)
        if (x->partition == p->partition && slice_compare(x->topic, slice_of_text(p->topic)) == 0)
            return x->detail;
    return b->report.message;
}

/* Adds what a broker of the waiting partition has reported about its bucket, if anything. */
void restore_progress_describe(const struct restore_progress *progress,
                               const struct cluster_restore_opts *o, const char *what,
                               struct err *out)
{
    const struct wanted_partition *p = progress->waiting;
    err_set(out, "restoring %s: %zu of %zu partitions are done, and %s-%d is not", what,
            progress->done, progress->total, p->topic, (int)p->partition);
    for (const struct wanted_replica *x = p->replicas; x < p->replicas + p->n; x++) {
        const struct broker_bucket *b = broker_buckets_find(o->broker_buckets, x->broker);
        if (b == NULL && !sessions_is_alive(o->sessions, x->broker)) continue;
        struct slice why = b == NULL ? slice_of_text("it has no bucket") : problem_of(b, p);
        if (why.n == 0) continue;
        const struct err step = *out;
        err_set(out, "%s (broker %d: %.*s)", step.text, (int)x->broker, (int)why.n,
                (const char *)why.at);
        return;
    }
}
