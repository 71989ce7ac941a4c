/* The invariants of a migration:
 *
 * M1  Every mirrored record equals the source's at that offset, or the topic is reported as
 *     diverged. An intact source is never reported so.
 * M2  No aborted or undecided record is served, and no response ends with a filler.
 * M3  No client's batch precedes the end entry, and no mirrored batch follows it.
 * M4  A copied group offset never exceeds the local end, and none is copied after a takeover.
 * M5  After a promotion with stopped producers, each group has consumed every record exactly
 *     once.
 *
 * After a failover, M1 lets the copy differ from its source where a forced recovery may have
 * lost records. The copy never shrinks. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/group/coordinator_impl.h"
#include "broker/mirror/mirror_partition.h"
#include "common/base/assert.h"
#include "proto/status_code.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/mirror_workload_private.h"

enum { ORDER_MS = 20000, STOP_MS = 3000, SETTLE_MS = 120000, POLL_MS = 200, INSPECTION_MS = 50 };

#define BROKEN(w, ...) kafka_fail((w)->target_client, __VA_ARGS__)

/* ---- checks while it runs ---- */

void mirror_check_served(const struct mirror_workload *w, const struct consumed_log *log,
                         size_t first)
{
    for (size_t i = first; i < log->records.n; i++) {
        const struct consumed_record *r = &log->records.at[i];
        uint32_t number = (uint32_t)strtoul(r->value + 1, NULL, 10);
        if (r->value[0] == VALUE_TRANSACTIONAL &&
            (number >= w->decided_n || !is_committed_transaction(number)))
            BROKEN(w, "M2: the aborted or undecided record %s is served at offset %" PRId64,
                   r->value, r->offset);
        if (i > 0 && r[-1].value[0] == VALUE_LOCAL && r->value[0] != VALUE_LOCAL)
            BROKEN(w, "M3: the mirrored record at offset %" PRId64 " follows a client's",
                   r->offset);
    }
}

struct acceptance {
    const struct mirror_client *client;
    int64_t offset;
};

static void check_end_entry(void *acceptance, struct partition *p)
{
    const struct acceptance *a = acceptance;
    struct mirror_facts mirror = mirror_partition_facts(p);
    if (strcmp(partition_spec(p)->topic, a->client->topic) == 0 &&
        partition_spec(p)->id.partition == a->client->partition &&
        (int64_t)partition_high_watermark(p) > a->offset &&
        (!mirror.has_ended || (int64_t)mirror.end_offset > a->offset))
        BROKEN(a->client->w, "M3: a client's batch at offset %" PRId64 " precedes the end entry",
               a->offset);
}

void mirror_check_accepted(const struct mirror_client *c, int64_t offset)
{
    const struct broker *b = flotilla_broker(c->w->target->f, (int)c->request.at + 1);
    if (b != NULL) catalog_each(b->catalog, check_end_entry, &(struct acceptance){ c, offset });
}

static void note_log_end(void *workload, struct partition *p)
{
    struct mirror_workload *w = workload;
    struct partition_facts facts;
    if (strcmp(partition_spec(p)->topic, MIRROR_DURABLE_TOPIC) != 0) return;
    int64_t *highest = &w->highest_ends[partition_spec(p)->id.partition];
    partition_facts(p, &facts);
    if ((int64_t)facts.offset_end > *highest) *highest = (int64_t)facts.offset_end;
}

static void inspect_offset(struct mirror_workload *w, const struct ledger_offset *o)
{
    struct flotilla *f = w->target->f;
    if (slice_equal_text(o->metadata, COMMITTED_AT_SOURCE_LATE))
        BROKEN(w, "M4: an offset is copied after its group's takeover");
    if (!slice_equal_text(o->metadata, COMMITTED_AT_SOURCE) ||
        o->offset <= w->highest_ends[o->partition])
        return;
    for (int n = 1; n <= flotilla_brokers(f); n++)
        if (flotilla_broker(f, n) != NULL)
            catalog_each(flotilla_broker(f, n)->catalog, note_log_end, w);
    /* Without a leader, every replica that has the offset may be down. */
    if (o->offset > w->highest_ends[o->partition] &&
        flotilla_partition_leader(f, MIRROR_DURABLE_TOPIC, o->partition) != 0)
        BROKEN(w, "M4: the copied offset %" PRId64 " exceeds the local end %" PRId64, o->offset,
               w->highest_ends[o->partition]);
}

static void inspect_group(struct mirror_workload *w, const struct broker *b, struct slice id)
{
    struct desk *d;
    if (b == NULL || coordinator_desk(b->coordinator, id, &d) != KAFKA_NONE) return;
    const struct ledger_group *g = ledger_group(d->ledger, id);
    for (int32_t i = 0; g != NULL && i < DURABLE_PARTITIONS; i++) {
        const struct ledger_offset *o = ledger_offset(g, slice_of_text(MIRROR_DURABLE_TOPIC), i);
        if (o != NULL) inspect_offset(w, o);
    }
}

static void raise_to_fragile_end(void *highest, struct partition *p)
{
    int64_t *end = highest;
    if (strcmp(partition_spec(p)->topic, MIRROR_FRAGILE_TOPIC) == 0 &&
        (int64_t)partition_high_watermark(p) > *end)
        *end = (int64_t)partition_high_watermark(p);
}

/* The highest high watermark of the running brokers, and at least `end`. */
static int64_t fragile_end(struct flotilla *f, int64_t end)
{
    for (int n = 1; n <= flotilla_brokers(f); n++) {
        const struct broker *b = flotilla_broker(f, n);
        if (b != NULL && b->catalog != NULL) catalog_each(b->catalog, raise_to_fragile_end, &end);
    }
    return end;
}

static void on_inspection(struct env_timer *t)
{
    struct mirror_workload *w = CONTAINER_OF(t, struct mirror_workload, inspection);
    for (int n = 1; n <= flotilla_brokers(w->target->f); n++)
        for (int i = 0; i < MIRROR_GROUPS; i++)
            inspect_group(w, flotilla_broker(w->target->f, n), slice_of_text(w->groups[i].id));
    w->fragile_copied_end = fragile_end(w->target->f, w->fragile_copied_end);
    env_timer_start(w->target_client->env, t, INSPECTION_MS, on_inspection);
}

/* ---- the operator ---- */

void mirror_workload_move_group(struct mirror_workload *w, int group)
{
    w->groups[group].wants_to_move = true;
}

void mirror_workload_allow_divergence(struct mirror_workload *w)
{
    int64_t survivor_end = fragile_end(w->source->f, 0);
    if (!w->may_diverge || survivor_end < w->fragile_intact_end)
        w->fragile_intact_end = survivor_end;
    w->may_diverge = true;
}

static bool have_writers_stopped(void *workload)
{
    const struct mirror_workload *w = workload;
    for (size_t i = 0; i < sizeof w->writers / sizeof *w->writers; i++)
        if (!w->writers[i].is_stopped) return false;
    return true;
}

bool mirror_workload_promote(struct mirror_workload *w)
{
    char text[512];
    struct slice topic = slice_of_text(MIRROR_DURABLE_TOPIC);
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_PROMOTE);
    q.topics = (struct string_array){ .at = &topic, .n = 1 };
    w->are_writers_stopping = true;
    return flotilla_run_until(w->target->f, have_writers_stopped, w, STOP_MS) &&
           mirror_admin_alter(w->target, &q, text) == 0;
}

bool mirror_workload_fail_over(struct mirror_workload *w)
{
    char text[512];
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_FAILOVER);
    w->may_have_failed_over = true;
    return mirror_admin_alter(w->target, &q, text) == 0;
}

/* ---- the final checks ---- */

static void await(struct mirror_workload *w, bool (*holds)(void *workload), const char *what)
{
    uint64_t deadline_ms = sim_now_ms(w->target_client->sim) + SETTLE_MS;
    while (!holds(w)) {
        if (sim_now_ms(w->target_client->sim) > deadline_ms) BROKEN(w, "%s", what);
        flotilla_run(w->target->f, POLL_MS);
    }
}

void mirror_workload_stop_producers(struct mirror_workload *w)
{
    w->are_writers_stopping = true;
    await(w, have_writers_stopped, "the source's producers do not finish");
}

/* A request whose response was lost may have been carried out, so that its repetition is refused. */
static bool request_end(void *workload)
{
    struct mirror_workload *w = workload;
    struct arena arena;
    char text[512];
    struct alter_mirror_request resume = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME);
    (void)mirror_admin_alter(w->target, &resume, text);
    (void)(w->may_have_failed_over ? mirror_workload_fail_over(w) : mirror_workload_promote(w));
    arena_init(&arena, SIZE_MAX);
    const struct describe_mirrors_mirror *m = mirror_admin_describe(w->target, &arena);
    const struct describe_mirrors_topic *t =
        mirror_admin_topic(w->target, MIRROR_DURABLE_TOPIC, &arena);
    bool is_requested = m != NULL && t != NULL && t->phase >= MIRROR_PHASE_PROMOTING &&
                        (w->may_have_failed_over ? m->are_groups_released : !m->is_paused);
    arena_close(&arena);
    return is_requested;
}

static bool is_target_in_use(void *workload)
{
    const struct mirror_workload *w = workload;
    for (int32_t i = 0; i < DURABLE_PARTITIONS; i++) {
        int64_t offset = w->local_writers[i].first_acked_offset;
        if (offset < 0 || w->readers[i].logs[i].position <= offset) return false;
        for (const struct mirror_client *g = w->groups; g < w->groups + MIRROR_GROUPS; g++)
            if (!g->has_moved || g->logs[i].position <= offset) return false;
    }
    return true;
}

static void expect_same(struct mirror_workload *w, const char *invariant,
                        const struct consumed_log *a, const struct consumed_log *b, int64_t from,
                        int64_t to)
{
    int64_t offset = consumed_log_difference(a, b, from, to);
    if (offset >= 0) BROKEN(w, "%s, at offset %" PRId64, invariant, offset);
}

/* After a failover a group may repeat records, and may have read some that were never copied. */
static void expect_none_skipped(struct mirror_workload *w, const struct consumed_log *consumed,
                                const struct consumed_log *copy)
{
    const struct consumed_record *got = consumed->records.at, *end = got + consumed->records.n;
    for (size_t i = 0; i < copy->records.n && copy->records.at[i].offset < consumed->position;
         i++) {
        const struct consumed_record *r = &copy->records.at[i];
        while (got < end && (got->offset != r->offset || strcmp(got->value, r->value) != 0)) got++;
        if (got == end) BROKEN(w, "M4: a group has skipped offset %" PRId64, r->offset);
    }
}

static void judge_durable(struct mirror_workload *w, int32_t partition, int64_t end_entry_offset)
{
    struct consumed_log original =
        consumed_log_read(w->source->client, MIRROR_DURABLE_TOPIC, partition, ISOLATION_COMMITTED);
    struct consumed_log copy =
        consumed_log_read(w->target_client, MIRROR_DURABLE_TOPIC, partition, ISOLATION_UNCOMMITTED);
    const struct consumed_log *read = &w->readers[partition].logs[partition];
    mirror_check_served(w, &copy, 0);
    for (size_t i = 0; i < copy.records.n; i++)
        if ((copy.records.at[i].value[0] == VALUE_LOCAL) !=
            (copy.records.at[i].offset >= end_entry_offset))
            BROKEN(w, "M3: %s at offset %" PRId64 " is on the wrong side of the end entry",
                   copy.records.at[i].value, copy.records.at[i].offset);
    expect_same(w, "M1: the copy differs from the source", &original, &copy, 0, end_entry_offset);
    expect_same(w, "M1: a replica served another log", read, &copy, 0, read->position);
    if (!w->may_have_failed_over && original.position != end_entry_offset)
        BROKEN(w, "M5: the source ends at %" PRId64 ", and was promoted at %" PRId64,
               original.position, end_entry_offset);
    for (int i = 0; i < MIRROR_GROUPS; i++) {
        const struct consumed_log *consumed = &w->groups[i].logs[partition];
        if (w->may_have_failed_over)
            expect_none_skipped(w, consumed, &copy);
        else
            expect_same(w, "M5: a group has lost or repeated a record", consumed, &copy, 0,
                        consumed->position);
    }
    w->tally.records += copy.records.n;
    consumed_log_close(&original);
    consumed_log_close(&copy);
}

static bool is_fragile_diverged(struct mirror_workload *w)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    const struct describe_mirrors_topic *t =
        mirror_admin_topic(w->target, MIRROR_FRAGILE_TOPIC, &arena);
    bool is_diverged = t != NULL && t->reason == MIRROR_REASON_DIVERGED;
    if (t != NULL) w->tally.lost_offsets = (uint64_t)t->lost_offsets;
    arena_close(&arena);
    return is_diverged;
}

static bool is_fragile_copied(struct mirror_workload *w)
{
    struct kafka *source = w->source->client, *target = w->target_client;
    int64_t start = blocking_log_start(source, MIRROR_FRAGILE_TOPIC, 0);
    int64_t end = blocking_log_end(source, MIRROR_FRAGILE_TOPIC, 0);
    if (start < 0 || end < 0 || end != blocking_log_end(target, MIRROR_FRAGILE_TOPIC, 0))
        return false;
    /* A recovery can also undo a trim. */
    int64_t local_start = blocking_log_start(target, MIRROR_FRAGILE_TOPIC, 0);
    return local_start == start || (w->may_diverge && local_start > start);
}

static void expect_copy_kept(struct mirror_workload *w)
{
    int64_t end = blocking_log_end(w->target_client, MIRROR_FRAGILE_TOPIC, 0);
    if (!w->may_have_recopied && end >= 0 && end < w->fragile_copied_end)
        BROKEN(w, "M1: the copy has shrunk from %" PRId64 " to %" PRId64, w->fragile_copied_end,
               end);
}

/* Copies a diverged topic again. */
static bool repair_fragile(void *workload)
{
    struct mirror_workload *w = workload;
    char text[512];
    if (!is_fragile_diverged(w)) return is_fragile_copied(w);
    if (!w->may_diverge) BROKEN(w, "M1: a topic is reported as diverged, but has lost nothing");
    expect_copy_kept(w);
    w->may_have_recopied = true;
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME);
    q.repair = ALTER_MIRROR_REPAIR_RECOPY;
    if (mirror_admin_alter(w->target, &q, text) == 0) w->tally.divergences++;
    return false;
}

static void judge_fragile(struct mirror_workload *w)
{
    if (!w->may_have_failed_over) await(w, repair_fragile, "the fragile topic is not copied");
    struct consumed_log original =
        consumed_log_read(w->source->client, MIRROR_FRAGILE_TOPIC, 0, ISOLATION_COMMITTED);
    struct consumed_log copy =
        consumed_log_read(w->target_client, MIRROR_FRAGILE_TOPIC, 0, ISOLATION_UNCOMMITTED);
    if (!w->may_diverge && copy.start_offset > original.start_offset)
        BROKEN(w, "M1: the copy starts at %" PRId64 ", above its source", copy.start_offset);
    int64_t from =
        original.start_offset > copy.start_offset ? original.start_offset : copy.start_offset;
    int64_t to = copy.position;
    /* After a failover nothing watches the source, so the copy keeps what the source has lost. */
    if (w->may_have_failed_over && w->may_diverge && w->fragile_intact_end < to)
        to = w->fragile_intact_end;
    expect_copy_kept(w);
    expect_same(w, "M1: the copy differs from the source, and is not reported as diverged",
                &original, &copy, from, to);
    consumed_log_close(&original);
    consumed_log_close(&copy);
}

static bool delete_mirror(void *workload)
{
    const struct mirror_workload *w = workload;
    char text[512];
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_DELETE;
    int error = mirror_admin_alter(w->target, &q, text);
    return error == 0 || status_of_code((int16_t)error) == STATUS_NOT_FOUND;
}

struct mirror_tally mirror_workload_judge(struct mirror_workload *w)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    await(w, request_end, "the controllers do not accept the promotion or failover");
    for (int i = 0; i < MIRROR_GROUPS; i++) mirror_workload_move_group(w, i);
    const struct describe_mirrors_topic *t =
        mirror_admin_await(w->target, MIRROR_DURABLE_TOPIC, DESCRIBE_MIRRORS_STATE_PROMOTED,
                           MIRROR_REASON_NONE, SETTLE_MS, &arena);
    await(w, is_target_in_use, "the clients cannot use the promoted topic");
    mirror_clients_stop(w);
    env_timer_stop(w->target_client->env, &w->inspection);
    for (int32_t i = 0; i < DURABLE_PARTITIONS; i++)
        judge_durable(w, i, t->partitions.at[i].end_offset);
    judge_fragile(w);
    w->tally.failovers = t->is_failover;
    w->tally.promotions = !t->is_failover;
    await(w, delete_mirror, "the mirror cannot be deleted");
    arena_close(&arena);
    return w->tally;
}

/* ---- lifetime ---- */

static struct kafka *connect_to(struct flotilla *f, const char *host)
{
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    for (int n = 1; n <= flotilla_brokers(f); n++) brokers[n - 1] = n;
    return kafka_new(f, host, brokers);
}

static void create_mirror(struct mirror_workload *w)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_CREATE);
    struct mirror_source source;
    struct slice groups = slice_of_text("mover-*");
    struct mirror_selection selection = { .groups = { .at = &groups, .n = 1 } };
    mirror_source_init(&source);
    source.bootstrap = slice_of_text(SOURCE_BOOTSTRAP);
    q.source = &source;
    q.selection = &selection;
    mirror_admin_require(w->target, &q);
}

static bool is_under_way(void *workload)
{
    const struct mirror_workload *w = workload;
    return w->decided_n > 0 && w->tally.refusals > 0;
}

struct mirror_workload *mirror_workload_new(struct served_cluster *source,
                                            struct served_cluster *target)
{
    char why[256] = "";
    struct mirror_workload *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->source = source;
    w->target = target;
    w->source_client = connect_to(source->f, "source-applications");
    w->target_client = connect_to(target->f, "target-applications");
    if (kafka_create_topic(source->client, MIRROR_DURABLE_TOPIC, DURABLE_PARTITIONS, 3, ORDER_MS,
                           why) != 0 ||
        kafka_create_topic(source->client, MIRROR_FRAGILE_TOPIC, 1, 3, ORDER_MS, why) != 0)
        BROKEN(w, "the source's topics are not created: %s", why);
    mirror_clients_start(w);
    create_mirror(w);
    env_timer_start(w->target_client->env, &w->inspection, INSPECTION_MS, on_inspection);
    await(w, is_under_way, "M3: a new mirror topic does not refuse its producers");
    return w;
}

void mirror_workload_free(struct mirror_workload *w)
{
    kafka_free(w->source_client);
    kafka_free(w->target_client);
    for (int32_t i = 0; i < DURABLE_PARTITIONS; i++) {
        consumed_log_close(&w->readers[i].logs[i]);
        for (int g = 0; g < MIRROR_GROUPS; g++) consumed_log_close(&w->groups[g].logs[i]);
    }
    free(w);
}
