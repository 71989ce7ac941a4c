/* Decides which replicas a heartbeat examines and reports.
 *
 * Starts, stops, roles and changes of the ISR are reported at once. A replica that was created
 * or removed is examined by the next regular heartbeat, without the others unless 2,048 such
 * changes came at once. Awake replicas are examined at each heartbeat, or at every second one
 * above 2,000. All replicas are examined at an interval of 1 s per 100, up to a minute. */
#include "broker/agent/report.h"

#include <stdlib.h>

#include "broker/partition/catalog_activity.h"
#include "broker/partition/partition_arrivals.h"
#include "broker/partition/partition_restored.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/hash_table.h"
#include "common/base/siphash.h"
#include "common/raft/install.h"

enum { PROGRESS_MS = 5000, LAG_ENTRIES = 64, STRANGERS_MAX = 256 };

/* Bounds the cost of examining sleeping replicas, whose state hardly changes. */
enum { SCANNED_PER_SECOND = 100, SCAN_INTERVAL_MAX_S = 60 };
/* All groups wake when a broker fails or returns, which is when the event loop has least time. More
 * active replicas than this are examined by every second heartbeat only. A longer pause would make
 * the controller repeat actions whose effect it has not seen (ATTEMPT_BELIEVED_MS). */
enum { ACTIVE_PER_HEARTBEAT = 2000 };

struct noted_key {
    uint64_t raft_group, replica_id;
};

/* What somebody may act upon. Compared as bytes: zeroed first. */
struct standing {
    int32_t state, leader_broker, members_n;
    uint32_t term, problem_crc;
    uint32_t is_leader, is_serving, is_committed, is_closing, is_closed;
    uint32_t is_restored;
    uint64_t leader_replica, configuration_index, overdue_transaction_minutes, forward_wait;
    int64_t overdue_producer_id, silent_since_ms;
    struct {
        uint64_t replica_id;
        int32_t broker, role;
        int64_t sync; /* wide enough to leave no padding */
    } members[MEMBERS_MAX];
};

/* What changes all the time. */
struct progress {
    uint64_t offset_start, offset_end, high_watermark, size_bytes, commit_index, last_index;
    uint64_t transferred_bytes, match_sum;
};

struct noted {
    struct noted_key key;
    UT_hash_handle hh;
    uint64_t standing, standing_filled; /* see standing_of */
    struct progress progress, progress_filled;
    uint64_t told_ms;
    bool is_told, is_filled, is_seen;
    struct list changed;  /* report.changed */
    struct list examined; /* report.examined */
};

struct report {
    struct env *env;
    const struct catalog *catalog;
    const struct cluster *cluster;
    struct noted *noted;
    struct list changed;  /* named by report_note since the last report_fill */
    struct list examined; /* by the last report_fill */
    uint64_t examined_total;
    uint64_t scanned_ms;                 /* of the last put_all */
    uint64_t noted_generation;           /* earlier changes of the catalog have been examined */
    size_t active_n;                     /* examined by the last put_active */
    uint64_t transaction_timeout_max_ms; /* 0: not set */
    bool names_topics;
    bool needs_full, was_full;
    uint32_t strangers_crc, strangers_crc_filled;
    bool has_strangers, has_strangers_filled;
};

/* One filling. */
struct filling {
    struct report *report;
    struct arena *arena;
    struct broker_heartbeat_request *out;
    bool is_full;
    size_t hosted;
    uint64_t now_ms;
};

struct report *report_new(struct env *env, const struct catalog *catalog,
                          const struct cluster *cluster)
{
    struct report *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    *r = (struct report){ .env = env, .catalog = catalog, .cluster = cluster, .needs_full = true };
    list_init(&r->changed);
    list_init(&r->examined);
    return r;
}

void report_free(struct report *r)
{
    if (r == NULL) return;
    struct noted *n, *next;
    HASH_ITER(hh, r->noted, n, next)
    {
        HASH_DEL(r->noted, n);
        free(n);
    }
    free(r);
}

static struct noted *noted_of(struct report *r, uint64_t raft_group, uint64_t replica_id)
{
    struct noted_key key = { raft_group, replica_id };
    struct noted *n;
    HASH_FIND(hh, r->noted, &key, sizeof key, n);
    if (n != NULL) return n;
    n = calloc(1, sizeof *n);
    ASSERT(n != NULL);
    n->key = key;
    list_init(&n->changed);
    list_init(&n->examined);
    HASH_ADD(hh, r->noted, key, sizeof n->key, n);
    return n;
}

void report_note(struct report *r, uint64_t raft_group, uint64_t replica_id)
{
    struct noted *n = noted_of(r, raft_group, replica_id);
    if (!list_is_linked(&n->changed)) list_push_back(&r->changed, &n->changed);
}

/* The replica counts as gone until put_hosted finds it. */
static void examine(struct report *r, struct noted *n)
{
    if (list_is_linked(&n->examined)) return;
    n->is_seen = n->is_filled = false;
    list_remove(&n->changed);
    list_push_back(&r->examined, &n->examined);
    r->examined_total++;
}

/* ---- one replica ---- */

static enum broker_heartbeat_replica_state state_of(enum replica_state state)
{
    switch (state) {
    case REPLICA_OPENING:
    case REPLICA_INSTALLING: return BROKER_HEARTBEAT_REPLICA_STATE_OPENING;
    case REPLICA_RUNNING:
    case REPLICA_HOLDING: return BROKER_HEARTBEAT_REPLICA_STATE_RUNNING;
    case REPLICA_FULL: return BROKER_HEARTBEAT_REPLICA_STATE_FULL;
    case REPLICA_FAULTY: return BROKER_HEARTBEAT_REPLICA_STATE_FAULTY;
    case REPLICA_CLOSING: return BROKER_HEARTBEAT_REPLICA_STATE_STOPPED;
    }
    UNREACHABLE();
}

static enum broker_heartbeat_member_sync sync_of(const struct replica_facts *rf, size_t member)
{
    if (rf->role != REPLICA_LEADER) return BROKER_HEARTBEAT_MEMBER_SYNC_UNREPORTED;
    if (rf->sync[member] == SYNC_CAUGHT_UP) return BROKER_HEARTBEAT_MEMBER_SYNC_CAUGHT_UP;
    if (rf->sync[member] == SYNC_UNRESPONSIVE) return BROKER_HEARTBEAT_MEMBER_SYNC_UNRESPONSIVE;
    return BROKER_HEARTBEAT_MEMBER_SYNC_BEHIND;
}

static void put_members(const struct filling *f, const struct replica_facts *rf,
                        struct broker_heartbeat_replica *out)
{
    bool fits =
        broker_heartbeat_member_array_init(&out->members, f->arena, (uint32_t)rf->members_n);
    ASSERT(fits);
    for (size_t i = 0; i < rf->members_n; i++)
        out->members.at[i] = (struct broker_heartbeat_member){
            .replica_id = rf->members[i].replica_id,
            .broker_id = rf->members[i].node_id,
            .role = rf->members[i].role == MEMBER_VOTER ? GROUP_ROLE_VOTER : GROUP_ROLE_STANDBY,
            .match_index = rf->role == REPLICA_LEADER ? rf->match_index[i] : 0,
            .sync = sync_of(rf, i),
        };
}

void report_set_transaction_timeout_max(struct report *r, uint64_t timeout_ms)
{
    r->transaction_timeout_max_ms = timeout_ms;
}

void report_name_topics(struct report *r, bool names_topics)
{
    r->names_topics = names_topics;
}

static uint32_t overdue_transaction_minutes(const struct report *r, const struct partition *p)
{
    enum { MINUTE_MS = 60000 };
    uint64_t age_ms = partition_oldest_transaction_ms(p);
    if (r->transaction_timeout_max_ms == 0 || age_ms <= r->transaction_timeout_max_ms) return 0;
    return (uint32_t)((age_ms + MINUTE_MS - 1) / MINUTE_MS);
}

static void put_running(const struct filling *f, const struct partition *p,
                        struct broker_heartbeat_replica *out)
{
    struct replica_facts rf;
    struct partition_facts pf;
    struct rlog_facts lf = { .size_bytes = 0 };
    replica_facts(partition_replica(p), &rf);
    partition_facts(p, &pf);
    struct rlog *log = replica_log(partition_replica(p));
    if (log != NULL) rlog_facts(log, &lf);
    out->state = state_of(rf.state);
    bool is_down = rf.state == REPLICA_FAULTY || rf.state == REPLICA_FULL;
    bool is_damaged = out->state == BROKER_HEARTBEAT_REPLICA_STATE_RUNNING && rf.problem != NULL;
    bool lacks_space = rf.state == REPLICA_FULL && rf.problem == NULL; /* the state says it all */
    if ((is_down && !lacks_space) || is_damaged)
        out->problem =
            arena_slice(f->arena, slice_of_text(rf.problem != NULL ? rf.problem : pf.stopped_why));
    if (out->problem.n > 0) out->fault = (uint8_t)rf.fault;
    out->is_leader = rf.role == REPLICA_LEADER;
    out->is_serving = out->is_leader && rf.serving;
    out->term = rf.term;
    if (out->is_leader)
        out->overdue_transaction_minutes = overdue_transaction_minutes(f->report, p);
    if (out->overdue_transaction_minutes > 0)
        out->overdue_producer_id = partition_oldest_transaction_producer(p);
    if (out->is_serving)
        out->silent_since_ms = partition_silent_since_ms(p, env_wall_ms(f->report->env));
    out->forward_wait = (int8_t)partition_forward_wait(p);
    out->is_restored = partition_is_restored(p);
    out->leader_broker_id = rf.leader_node;
    out->leader_replica_id = rf.leader;
    out->offset_start = pf.log_start_offset;
    out->offset_end = pf.offset_end;
    out->high_watermark = pf.high_watermark;
    out->size_bytes = lf.size_bytes;
    out->transferred_bytes = install_received_bytes(partition_replica(p));
    out->commit_index = rf.commit_index;
    out->last_index = rf.last_index;
    out->configuration_index = rf.configuration_index;
    out->is_configuration_committed = rf.configuration_committed;
    out->is_closing_in_log = rf.closing_in_log;
    out->is_closing_committed = pf.is_closing_committed;
    put_members(f, &rf, out);
}

static void put_stopped(const struct filling *f, const struct catalog_hosted *h,
                        struct broker_heartbeat_replica *out)
{
    out->state = h->problem != NULL ? BROKER_HEARTBEAT_REPLICA_STATE_FAULTY
                                    : BROKER_HEARTBEAT_REPLICA_STATE_STOPPED;
    out->problem = arena_slice(f->arena, slice_of_text(h->problem));
    out->is_closing_committed = h->is_closing_committed;
}

/* ---- is it news? ---- */

/* A hash of struct standing, which would otherwise take 650 bytes for each replica. */
static uint64_t standing_of(const struct broker_heartbeat_replica *x)
{
    static const struct siphash_secret no_secret = { 0, 0 };
    struct standing s;
    memset(&s, 0, sizeof s);
    s.state = (int32_t)x->state;
    s.leader_broker = x->leader_broker_id;
    s.term = x->term;
    s.overdue_producer_id = x->overdue_producer_id;
    s.overdue_transaction_minutes = x->overdue_transaction_minutes;
    s.silent_since_ms = x->silent_since_ms;
    s.forward_wait = (uint8_t)x->forward_wait;
    s.problem_crc = slice_is_null(x->problem) ? 0 : crc32c(1, x->problem.at, x->problem.n);
    s.is_restored = x->is_restored;
    s.is_leader = x->is_leader;
    s.is_serving = x->is_serving;
    s.is_committed = x->is_configuration_committed;
    s.is_closing = x->is_closing_in_log;
    s.is_closed = x->is_closing_committed;
    s.leader_replica = x->leader_replica_id;
    s.configuration_index = x->configuration_index;
    s.members_n = (int32_t)x->members.n;
    for (uint32_t i = 0; i < x->members.n; i++) {
        s.members[i].replica_id = x->members.at[i].replica_id;
        s.members[i].broker = x->members.at[i].broker_id;
        s.members[i].role = (int32_t)x->members.at[i].role;
        s.members[i].sync = (int64_t)x->members.at[i].sync;
    }
    size_t used_bytes = offsetof(struct standing, members) + x->members.n * sizeof *s.members;
    return siphash13(&no_secret, slice_of(&s, used_bytes));
}

static struct progress progress_of(const struct broker_heartbeat_replica *x)
{
    struct progress p = { x->offset_start, x->offset_end, x->high_watermark,    x->size_bytes,
                          x->commit_index, x->last_index, x->transferred_bytes, 0 };
    for (uint32_t i = 0; i < x->members.n; i++) p.match_sum += x->members.at[i].match_index;
    return p;
}

/* A leader whose members are not all voters at its heels. */
static bool somebody_waits(const struct broker_heartbeat_replica *x)
{
    if (!x->is_leader) return false;
    for (uint32_t i = 0; i < x->members.n; i++) {
        const struct broker_heartbeat_member *m = &x->members.at[i];
        if (m->role != GROUP_ROLE_VOTER || m->match_index + LAG_ENTRIES < x->last_index)
            return true;
    }
    return false;
}

static bool is_due(const struct filling *f, const struct noted *n,
                   const struct broker_heartbeat_replica *x)
{
    if (f->is_full || !n->is_told) return true;
    if (n->standing != n->standing_filled) return true;
    if (memcmp(&n->progress, &n->progress_filled, sizeof n->progress) == 0) return false;
    return somebody_waits(x) || x->transferred_bytes > 0 || f->now_ms - n->told_ms >= PROGRESS_MS;
}

/* ---- all of them ---- */

/* A folder that does not say its raft group any more: the cluster may know. */
static uint64_t raft_group_of(const struct report *r, const struct rlog_id *id)
{
    if (id->raft_group != 0) return id->raft_group;
    const struct cluster_topic *t = cluster_topic_by_id(r->cluster, id->topic_id);
    const struct cluster_partition *p = t != NULL ? cluster_partition(t, id->partition) : NULL;
    return p != NULL ? p->raft_group : 0;
}

static void put_hosted(void *arg, const struct catalog_hosted *h)
{
    struct filling *f = arg;
    struct broker_heartbeat_replica x;
    uint64_t raft_group = raft_group_of(f->report, &h->id);
    if (raft_group == 0) return; /* in nobody's tables: as good as a stranger */
    broker_heartbeat_replica_init(&x);
    x.raft_group = raft_group;
    x.replica_id = h->id.replica_id;
    x.topic_id = h->id.topic_id;
    x.partition = h->id.partition;
    if (h->partition != NULL && partition_replica(h->partition) != NULL)
        put_running(f, h->partition, &x);
    else
        put_stopped(f, h, &x);
    struct noted *n = noted_of(f->report, raft_group, x.replica_id);
    examine(f->report, n);
    n->is_seen = true;
    n->standing_filled = standing_of(&x);
    n->progress_filled = progress_of(&x);
    n->is_filled = is_due(f, n, &x);
    if (!n->is_filled) return;
    if (f->report->names_topics)
        x.topic =
            arena_slice(f->arena,
                        slice_of_text(cluster_last_topic_name(f->report->cluster, x.topic_id)));
    f->out->replicas.at[f->out->replicas.n++] = x;
}

static void count_hosted(void *arg, const struct catalog_hosted *h)
{
    ((struct filling *)arg)->hosted++;
}

static void reserve_replicas(struct filling *f, size_t n)
{
    bool fits = broker_heartbeat_replica_array_init(&f->out->replicas, f->arena, (uint32_t)n);
    ASSERT(fits);
    f->out->replicas.n = 0;
}

static void put_all(struct filling *f)
{
    struct report *r = f->report;
    r->scanned_ms = f->now_ms;
    r->noted_generation = catalog_generation(r->catalog);
    for (struct noted *n = r->noted; n != NULL; n = n->hh.next) examine(r, n);
    catalog_each_hosted(r->catalog, count_hosted, f);
    reserve_replicas(f, f->hosted);
    catalog_each_hosted(r->catalog, put_hosted, f);
}

static void put_noted(struct filling *f)
{
    struct report *r = f->report;
    size_t count = 0;
    for (struct list *node; (node = list_pop_front(&r->changed)) != NULL; count++)
        examine(r, LIST_ENTRY(node, struct noted, changed));
    reserve_replicas(f, count);
    LIST_FOR_EACH(node, &r->examined)
    {
        const struct noted *n = LIST_ENTRY(node, struct noted, examined);
        struct catalog_hosted h;
        if (catalog_find_hosted(r->catalog, n->key.raft_group, n->key.replica_id, &h) &&
            raft_group_of(r, &h.id) == n->key.raft_group)
            put_hosted(f, &h);
    }
}

static bool is_scan_due(const struct filling *f)
{
    const struct report *r = f->report;
    uint64_t elapsed_s = (f->now_ms - r->scanned_ms) / 1000;
    return elapsed_s >= HASH_COUNT(r->noted) / SCANNED_PER_SECOND ||
           elapsed_s >= SCAN_INTERVAL_MAX_S;
}

static void note_changed(void *report, uint64_t raft_group, uint64_t replica_id)
{
    report_note(report, raft_group, replica_id);
}

/* Returns false if only a scan can find the replicas that were added, started, stopped or removed. */
static bool note_catalog_changes(struct report *r)
{
    if (!catalog_each_changed(r->catalog, r->noted_generation, note_changed, r)) return false;
    r->noted_generation = catalog_generation(r->catalog);
    return true;
}

static void note_active(void *report, uint64_t raft_group, uint64_t replica_id)
{
    struct report *r = report;
    report_note(r, raft_group, replica_id);
    r->active_n++;
}

/* A replica stays active until its last progress is due. */
static void put_active(struct filling *f)
{
    struct report *r = f->report;
    bool skips = r->active_n > ACTIVE_PER_HEARTBEAT;
    r->active_n = 0;
    if (!skips) catalog_each_active(r->catalog, PROGRESS_MS, note_active, r);
    put_noted(f);
}

static bool is_gone(const struct noted *n)
{
    return n->is_told && !n->is_seen;
}

static void put_gone(struct filling *f)
{
    struct report *r = f->report;
    uint32_t count = 0;
    LIST_FOR_EACH(node, &r->examined)
    {
        count += is_gone(LIST_ENTRY(node, struct noted, examined));
    }
    bool fits = broker_heartbeat_gone_array_init(&f->out->gone, f->arena, count);
    ASSERT(fits);
    f->out->gone.n = 0;
    LIST_FOR_EACH(node, &r->examined)
    {
        const struct noted *n = LIST_ENTRY(node, struct noted, examined);
        if (is_gone(n))
            f->out->gone.at[f->out->gone.n++] =
                (struct broker_heartbeat_gone){ n->key.raft_group, n->key.replica_id };
    }
}

static void put_erased(struct filling *f)
{
    const struct catalog_erased *erased;
    size_t n = catalog_erased(f->report->catalog, &erased);
    bool fits = broker_heartbeat_gone_array_init(&f->out->erased, f->arena, (uint32_t)n);
    ASSERT(fits);
    for (size_t i = 0; i < n; i++)
        f->out->erased.at[i] =
            (struct broker_heartbeat_gone){ erased[i].raft_group, erased[i].replica_id };
}

static void put_strangers(struct filling *f)
{
    struct report *r = f->report;
    const char *const *names;
    size_t n = catalog_strangers(r->catalog, &names);
    if (n > STRANGERS_MAX)
        n = STRANGERS_MAX; /* for people: enough to see that there is something */
    uint32_t crc = crc32c(0, &n, sizeof n);
    for (size_t i = 0; i < n; i++) crc = crc32c(crc, names[i], strlen(names[i]));
    r->strangers_crc_filled = crc;
    r->has_strangers_filled = n > 0;
    if (!f->is_full && crc == r->strangers_crc) return;
    struct string_array *out = &f->out->strangers;
    out->at = arena_array(f->arena, n, sizeof *out->at);
    ASSERT(out->at != NULL);
    for (; out->n < n; out->n++)
        out->at[out->n] = arena_slice(f->arena, slice_of_text(names[out->n]));
}

/* What changed cannot say that nobody is left: no names mean that they are as they were. */
static bool strangers_are_gone(const struct report *r)
{
    const char *const *names;
    return r->has_strangers && catalog_strangers(r->catalog, &names) == 0;
}

void report_fill(struct report *r, enum report_scope scope, struct arena *a,
                 struct broker_heartbeat_request *out)
{
    struct filling f = { .report = r,
                         .arena = a,
                         .out = out,
                         .is_full = r->needs_full || strangers_are_gone(r),
                         .now_ms = env_now_ms(r->env) };
    ASSERT(catalog_is_open(r->catalog));
    ASSERT(f.is_full ||
           list_is_empty(&r->examined)); /* report_told or report_forget came between */
    while (!list_is_empty(&r->examined)) list_pop_front(&r->examined);
    if (f.is_full ||
        (scope == REPORT_ALL_REPLICAS && (is_scan_due(&f) || !note_catalog_changes(r))))
        put_all(&f);
    else if (scope == REPORT_ALL_REPLICAS)
        put_active(&f);
    else
        put_noted(&f);
    put_gone(&f);
    put_erased(&f);
    put_strangers(&f);
    catalog_disk(r->catalog, &out->disk_free_bytes, &out->disk_total_bytes);
    out->disk_low_free_bytes = catalog_disk_is_low(r->catalog) ? out->disk_free_bytes : 0;
    out->disk_free_bytes -= out->disk_low_free_bytes; /* none of that is for records */
    out->is_full = r->was_full = f.is_full;
}

void report_told(struct report *r)
{
    for (struct list *node; (node = list_pop_front(&r->examined)) != NULL;) {
        struct noted *n = LIST_ENTRY(node, struct noted, examined);
        if (!n->is_seen && list_is_linked(&n->changed)) {
            n->is_told = false; /* it was noted while the heartbeat was in flight */
        } else if (!n->is_seen) {
            HASH_DEL(r->noted, n);
            free(n);
        } else if (n->is_filled) {
            n->standing = n->standing_filled;
            n->progress = n->progress_filled;
            n->told_ms = env_now_ms(r->env);
            n->is_told = true;
        }
    }
    r->strangers_crc = r->strangers_crc_filled;
    r->has_strangers = r->has_strangers_filled;
    if (r->was_full) r->needs_full = false;
}

void report_forget(struct report *r)
{
    r->needs_full = true;
}

uint64_t report_examined(const struct report *r)
{
    return r->examined_total;
}
