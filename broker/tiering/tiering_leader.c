/* The leader of a tiered partition carries out the planner's steps, one at a time:
 *
 * 1. Gather a view of the manifest, the log and the topic's settings, and plan (tiering_plan.h).
 * 2. For an upload, build and send the object (upload.c). A compacted topic first waits until the other
 *    topics are uploaded. After its first object, a leader searches for lost uploads (lost_uploads.h).
 * 3. Propose the entry, wait until it is applied, and plan again.
 *
 * After a failed upload it backs off, and the janitor deletes the object in case it has arrived. A
 * leader that is deposed between steps 2 and 3 leaves an orphan, which its successor finds.
 *
 * During an outage, an upload or a probe can wait for hours behind those of other partitions. The
 * leader keeps planning meanwhile, and gives it up for a step that cannot wait. */
#include <inttypes.h>
#include <string.h>

#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_arrivals.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_import.h"
#include "broker/partition/partition_queue.h"
#include "broker/partition/retention.h"
#include "broker/tiering/lost_uploads.h"
#include "broker/tiering/tiering_backup.h"
#include "broker/tiering/tiering_impl.h"

enum {
    PROPOSAL_RETRY_MS = 100,
    IGNORED_ENTRY_PAUSE_MS = 1000,
    LAG_MARKS_MAX = 32,
    LAG_MARKS_PER_UPLOAD = 8,
    TRANSACTION_SHOWN_MS = 10000, /* after the upload that it prevents was due */
};

enum leader_state {
    LEADER_IDLE,
    LEADER_PROBING,
    LEADER_UPLOADING,
    LEADER_SEARCHING,
    LEADER_WAITING_TO_PROPOSE,
    LEADER_PROPOSING,
};

/* The records from this offset to the next mark were committed at about this time. */
struct lag_mark {
    uint64_t offset;
    int64_t since_ms; /* monotonic */
};

struct tiering_leader {
    struct tiered_partition *tp;
    enum leader_state state;
    struct env_deferred wake;
    struct env_timer timer;
    struct upload *upload;
    enum upload_kind upload_kind;
    struct bucket_request probe;
    struct lost_uploads lost;
    struct tiering_entry entry;
    struct proposal proposal;
    bool had_effect; /* the last entry */
    uint64_t rests_until_ms;
    struct failure failure;
    int64_t failing_since_wall_ms;
    bool has_probed, prefers_rebuild, wants_release;
    /* What waits for its upload. */
    uint64_t waiting_bytes, unplanned_bytes;
    uint64_t committed_offset, stable_offset, inherited_end_offset;
    int64_t gap_end_offset; /* when the last entry was applied */
    uint64_t hurried_end_offset, job_serial, job_end_offset;
    struct lag_mark marks[LAG_MARKS_MAX];
    size_t marks_n;
    /* Of a compacted topic. The bucket has the other topics' records from before `safe_end_offset`. */
    enum compacted_wait wait;
    uint64_t noted_end_offset, safe_end_offset;
};

static void advance(struct tiering_leader *l);

static int64_t now_ms(const struct tiering_leader *l)
{
    return (int64_t)env_now_ms(tiered_env(l->tp));
}

static void on_timer(struct env_timer *t)
{
    advance(CONTAINER_OF(t, struct tiering_leader, timer));
}

static void on_wake(struct env_deferred *d)
{
    advance(CONTAINER_OF(d, struct tiering_leader, wake));
}

void tiering_leader_wake(struct tiering_leader *l)
{
    env_defer(tiered_env(l->tp), &l->wake, on_wake);
}

static void become_idle(struct tiering_leader *l)
{
    l->state = LEADER_IDLE;
    tiering_leader_wake(l);
}

/* ---- what waits for its upload ---- */

static uint64_t uploaded_end_offset(const struct tiering_leader *l)
{
    const struct object_chain *chain = &l->tp->manifest.chain;
    struct partition_facts facts;
    partition_facts(l->tp->partition, &facts);
    return chain->generation != 0 ? chain->end_offset : facts.log_start_offset;
}

static void drop_uploaded_marks(struct tiering_leader *l)
{
    uint64_t end_offset = uploaded_end_offset(l);
    size_t n = end_offset >= l->committed_offset ? l->marks_n : 0;
    while (n + 1 < l->marks_n && l->marks[n + 1].offset <= end_offset) n++;
    l->marks_n -= n;
    memmove(l->marks, l->marks + n, l->marks_n * sizeof *l->marks);
    if (end_offset >= partition_high_watermark(l->tp->partition)) l->waiting_bytes = 0;
}

/* For records that have no mark: those of earlier leaders, or of a chain that was shortened. */
static void mark_backlog(struct tiering_leader *l)
{
    uint64_t end_offset = uploaded_end_offset(l);
    struct rlog *log = replica_log(partition_replica(l->tp->partition));
    if (end_offset >= l->committed_offset || (l->marks_n > 0 && l->marks[0].offset <= end_offset))
        return;
    l->marks[0] = (struct lag_mark){ end_offset, now_ms(l) };
    l->marks_n = 1;
    l->inherited_end_offset = l->committed_offset;
    l->waiting_bytes = 0;
    size_t n = 0;
    struct rlog_segment_facts *segments = log != NULL ? rlog_all_segments(log, &n) : NULL;
    for (size_t i = 0; i < n; i++) {
        const struct rlog_segment_facts *s = &segments[i];
        if (s->offset_end <= end_offset || s->offset_end == s->offset_base) continue;
        uint64_t from = s->offset_base > end_offset ? s->offset_base : end_offset;
        l->waiting_bytes += (uint64_t)((double)s->size_bytes * (double)(s->offset_end - from) /
                                       (double)(s->offset_end - s->offset_base));
    }
    free(segments);
}

static void add_mark(struct tiering_leader *l)
{
    int64_t spacing_ms = l->tp->service->opts.config->upload_every_ms / LAG_MARKS_PER_UPLOAD;
    if (l->marks_n > 0 && now_ms(l) - l->marks[l->marks_n - 1].since_ms < spacing_ms) return;
    if (l->marks_n == LAG_MARKS_MAX) {
        l->marks_n /= 2;
        for (size_t i = 1; i < l->marks_n; i++) l->marks[i] = l->marks[2 * i];
    }
    l->marks[l->marks_n++] = (struct lag_mark){ l->committed_offset, now_ms(l) };
}

/* A new leader does not know how long records have waited for its predecessor. Once an upload has
 * read them their timestamps tell, unless those are event times from before the generation. */
static int64_t waiting_since_ms(const struct tiering_leader *l)
{
    const struct manifest *m = &l->tp->manifest;
    int64_t since_ms = l->marks[0].since_ms, begun_ms = (int64_t)m->chain.generation;
    if (l->upload == NULL || l->upload_kind != UPLOAD_APPEND || m->rebuild.generation != 0 ||
        l->marks[0].offset >= l->inherited_end_offset || upload_first_timestamp_ms(l->upload) < 0)
        return since_ms;
    int64_t written_ms = upload_first_timestamp_ms(l->upload);
    int64_t age_ms =
        env_wall_ms(tiered_env(l->tp)) - (written_ms > begun_ms ? written_ms : begun_ms);
    return now_ms(l) - age_ms < since_ms ? now_ms(l) - age_ms : since_ms;
}

uint64_t tiering_leader_lag_ms(const struct tiering_leader *l)
{
    return l->marks_n > 0 ? (uint64_t)(now_ms(l) - waiting_since_ms(l)) : 0;
}

bool tiering_leader_has_backlog(const struct tiering_leader *l)
{
    return uploaded_end_offset(l) < l->inherited_end_offset;
}

void tiering_leader_on_batch(struct tiering_leader *l, size_t size_bytes)
{
    l->waiting_bytes += size_bytes;
    l->unplanned_bytes += size_bytes;
}

void tiering_leader_on_applied(struct tiering_leader *l)
{
    struct partition_facts facts;
    partition_facts(l->tp->partition, &facts);
    bool has_news = l->unplanned_bytes >= l->tp->service->block_bytes;
    if (facts.high_watermark > l->committed_offset) {
        has_news |= l->marks_n == 0;
        add_mark(l);
        l->committed_offset = facts.high_watermark;
    }
    if (facts.last_stable_offset > l->stable_offset) {
        const struct manifest *m = &l->tp->manifest;
        has_news |= l->stable_offset <= m->chain.end_offset || m->rebuild.generation != 0;
        l->stable_offset = facts.last_stable_offset;
    }
    if (partition_gap(l->tp->partition).end_offset != l->gap_end_offset) {
        l->gap_end_offset = partition_gap(l->tp->partition).end_offset;
        has_news = true;
        janitor_wake(l->tp->janitor);
    }
    if (has_news && l->state == LEADER_IDLE) tiering_leader_wake(l);
}

/* ---- step 3 ---- */

static const struct remote_object *object_of(const struct tiering_entry *e)
{
    if (e->kind == TIERING_ENTRY_OBJECT) return &e->object.object;
    return e->kind == TIERING_ENTRY_REPAIR ? &e->repair.object : NULL;
}

static void discard(struct tiering_leader *l, const struct remote_object *o)
{
    l->lost.has_own_orphans = true;
    janitor_discard(l->tp->janitor,
                    &(struct remote_key){ .kind = REMOTE_KEY_OBJECT, .object = *o });
}

/* The newest object's bytes per offset give the size of what still waits. */
static void estimate_waiting_bytes(struct tiering_leader *l, const struct remote_object *o)
{
    uint64_t waiting = partition_high_watermark(l->tp->partition) - o->end_offset;
    double bytes = (double)waiting * o->size_bytes / (double)(o->end_offset - o->first_offset);
    l->waiting_bytes = bytes < 0x1p62 ? (uint64_t)bytes : UINT64_C(1) << 62;
}

static void log_entry(const struct tiering_leader *l)
{
    static const char *const events[] = {
        [TIERING_ENTRY_BEGIN] = "began",        [TIERING_ENTRY_REPAIR] = "repaired_object",
        [TIERING_ENTRY_REBUILD] = "rebuilding", [TIERING_ENTRY_COMPLETE] = "rebuilt",
        [TIERING_ENTRY_ABANDON] = "abandoned",  [TIERING_ENTRY_DISABLE] = "disabled",
        [TIERING_ENTRY_RELEASE] = "purging",    [TIERING_ENTRY_RECOVER] = "recovered",
    };
    const struct partition_spec *spec = partition_spec(l->tp->partition);
    const struct manifest *m = &l->tp->manifest;
    if (events[l->entry.kind] == NULL) return;
    TRACE_INFO(tiered_env(l->tp)->trace,
               "tiered storage changed partition=%s-%d event=%s generation=%" PRIu64
               " uploaded_end_offset=%" PRIu64,
               spec->topic, spec->id.partition, events[l->entry.kind], m->newest_generation,
               m->chain.end_offset);
}

void tiering_leader_on_entry(struct tiering_leader *l, bool had_effect)
{
    l->had_effect = had_effect;
}

static void on_proposal_ended(struct proposal *proposal, enum status result)
{
    struct tiering_leader *l = CONTAINER_OF(proposal, struct tiering_leader, proposal);
    const struct remote_object *o = object_of(&l->entry);
    if (result != STATUS_OK) { /* the outcome is unknown, so the object must stay */
        l->rests_until_ms = (uint64_t)now_ms(l) + IGNORED_ENTRY_PAUSE_MS;
    } else if (!l->had_effect) {
        l->rests_until_ms = (uint64_t)now_ms(l) + IGNORED_ENTRY_PAUSE_MS;
        if (o != NULL) discard(l, o);
    } else {
        log_entry(l);
        if (l->entry.kind == TIERING_ENTRY_RECOVER) l->lost.state = LOST_UPLOADS_NONE;
        if (l->entry.kind == TIERING_ENTRY_OBJECT &&
            o->generation == l->tp->manifest.chain.generation)
            estimate_waiting_bytes(l, o);
    }
    drop_uploaded_marks(l);
    become_idle(l);
}

static enum status submit(struct tiering_leader *l)
{
    struct partition *p = l->tp->partition;
    enum status s = STATUS_OK;
    if (l->entry.kind == TIERING_ENTRY_DISABLE)
        s = partition_import_log_start(p, partition_local_start_offset(p));
    l->proposal.cb = on_proposal_ended;
    return s == STATUS_OK ? tiered_propose(l->tp, &l->entry, &l->proposal) : s;
}

/* Only an object is worth keeping for another attempt. Any other entry is planned again. */
static void propose(struct tiering_leader *l)
{
    enum status s = submit(l);
    if (s == STATUS_OK) {
        l->state = LEADER_PROPOSING;
        return;
    }
    l->state = object_of(&l->entry) != NULL ? LEADER_WAITING_TO_PROPOSE : LEADER_IDLE;
    if (s != STATUS_DELETED)
        env_timer_start(tiered_env(l->tp), &l->timer, PROPOSAL_RETRY_MS, on_timer);
}

/* ---- step 2 ---- */

static void note_failure(struct tiering_leader *l, enum bucket_outcome outcome, const char *message)
{
    if (l->failure.text == NULL) l->failing_since_wall_ms = env_wall_ms(tiered_env(l->tp));
    failure_note(l->tp, &l->failure, outcome, "cannot upload records", message);
}

static void note_success(struct tiering_leader *l)
{
    failure_clear(&l->failure);
    outage_clear(l->tp->service);
}

static void on_searched(struct lost_uploads *u, const struct bucket_result *result)
{
    struct tiering_leader *l = CONTAINER_OF(u, struct tiering_leader, lost);
    if (u->state == LOST_UPLOADS_NONE) {
        propose(l);
        return;
    }
    if (result->outcome != BUCKET_OK) note_failure(l, result->outcome, result->message);
    discard(l, object_of(&l->entry));
    become_idle(l);
}

static void add_uploaded_object(struct tiering_leader *l)
{
    if (l->lost.state == LOST_UPLOADS_NONE) {
        propose(l);
        return;
    }
    l->state = LEADER_SEARCHING;
    lost_uploads_search(&l->lost);
}

static void on_uploaded(void *arg, const struct upload_result *r)
{
    struct tiering_leader *l = arg;
    if (l->marks_n > 0) l->marks[0].since_ms = waiting_since_ms(l);
    l->upload = NULL;
    if (r->status == STATUS_OK) {
        note_success(l);
        l->entry = l->upload_kind == UPLOAD_REPAIR
                       ? (struct tiering_entry){ .kind = TIERING_ENTRY_REPAIR,
                                                 .repair.object = *r->object }
                       : (struct tiering_entry){ .kind = TIERING_ENTRY_OBJECT,
                                                 .object.object = *r->object };
        add_uploaded_object(l);
        return;
    }
    if (r->object != NULL) discard(l, r->object);
    if (r->status == STATUS_OUT_OF_RANGE || r->status == STATUS_NOT_LEADER)
        l->rests_until_ms = (uint64_t)now_ms(l) + PROPOSAL_RETRY_MS;
    else
        note_failure(l, r->outcome, r->message);
    /* Without an object, the failure is that of this partition's log. */
    if (r->object != NULL) outage_note(l->tp->service, r->outcome, &l->failure);
    become_idle(l);
}

static void on_probed(struct bucket_request *request, const struct bucket_result *result)
{
    struct tiering_leader *l = CONTAINER_OF(request, struct tiering_leader, probe);
    l->has_probed = result->outcome == BUCKET_OK;
    if (l->has_probed) {
        note_success(l);
        janitor_discard(l->tp->janitor, &(struct remote_key){ .kind = REMOTE_KEY_PROBE });
    } else {
        note_failure(l, result->outcome, result->message);
        outage_note(l->tp->service, result->outcome, &l->failure);
    }
    become_idle(l);
}

static void probe(struct tiering_leader *l)
{
    struct remote_key_text key =
        remote_key_text(tiered_id(l->tp), &(struct remote_key){ .kind = REMOTE_KEY_PROBE });
    l->state = LEADER_PROBING;
    l->probe.cb = on_probed;
    bucket_put(l->tp->service->opts.bucket, &l->probe, &(struct bucket_put){ .key = key.text });
}

/* ---- step 1 ---- */

static const struct remote_object *first_local_damage(const struct tiered_partition *tp)
{
    const struct object_chain *chain = &tp->manifest.chain;
    if (tp->damaged == NULL) return NULL;
    for (size_t i = chain_find(chain, partition_local_start_offset(tp->partition));
         i < chain->objects.n; i++)
        if (damage_find(tp, chain->objects.at[i].nonce) != NULL) return &chain->objects.at[i];
    return NULL;
}

static uint64_t expired_offset(const struct tiering_leader *l, const struct rlog *log,
                               const struct topic_config *config)
{
    const struct tiered_partition *tp = l->tp;
    uint64_t offset = partition_local_start_offset(tp->partition);
    if (config->local_retention_ms < 0 && config->local_retention_bytes < 0) return offset;
    size_t n;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n);
    int64_t wall_ms = env_wall_ms(tiered_env(tp));
    struct retention_age age =
        partition_retention_age(tp->partition, config->local_retention_ms, wall_ms);
    /* A timestamp in the future must not keep a segment on the disks that the bucket has anyway. */
    for (struct rlog_segment_facts *s = segments; s < segments + n; s++)
        if (s->timestamp_max_ms > age.now_ms)
            s->timestamp_max_ms = partition_arrived_ms(tp->partition, s->offset_end, wall_ms);
    offset = retention_local_start(segments, n, config, offset, tp->manifest.chain.end_offset, age);
    free(segments);
    return offset;
}

static bool is_waiting_for_turn(const struct tiering_leader *l)
{
    return l->state == LEADER_PROBING || (l->upload != NULL && upload_is_queued(l->upload));
}

/* The failures of other partitions count for one that has not had its turn. */
static const struct upload_outage *outage_ahead(const struct tiering_leader *l)
{
    bool is_waiting = is_waiting_for_turn(l) || l->wait != COMPACTED_NOT_WAITING;
    return l->failure.text == NULL && is_waiting ? outage_find(l->tp->service) : NULL;
}

static struct tiering_view view_of(struct tiering_leader *l, const struct rlog *log,
                                   const struct topic_config *config)
{
    const struct tiered_partition *tp = l->tp;
    const struct tiering_service *s = tp->service;
    struct partition_facts facts;
    struct rlog_facts log_facts;
    partition_facts(tp->partition, &facts);
    rlog_facts(log, &log_facts);
    const struct upload_outage *outage = outage_ahead(l);
    int64_t wall_ms = env_wall_ms(s->opts.env);
    int64_t failing_since_ms = outage != NULL ? outage->since_wall_ms : l->failing_since_wall_ms;
    return (struct tiering_view){
        .manifest = &tp->manifest,
        .config = config,
        .metadata_version = cluster_version(s->opts.cluster),
        .object_bytes = s->object_bytes,
        .upload_every_ms = (uint64_t)s->opts.config->upload_every_ms,
        .term = facts.term,
        .wall_ms = wall_ms,
        .log_start_offset = facts.log_start_offset,
        .last_stable_offset = facts.last_stable_offset,
        .high_watermark = facts.high_watermark,
        .clean_offset = log_facts.clean_offset,
        .discarded_end_offset = offset_set_end(partition_discarded(tp->partition)),
        .local_bytes = log_facts.size_bytes,
        .expired_offset = expired_offset(l, log, config),
        .needed_offset = partition_first_locally_needed_offset(tp->partition),
        .is_disk_low = replica_has_low_voter(partition_replica(tp->partition)),
        .waiting_bytes = l->waiting_bytes,
        .lag_ms = tiering_leader_lag_ms(l),
        .has_inherited_backlog = tiering_leader_has_backlog(l),
        .is_hurried = uploaded_end_offset(l) < l->hurried_end_offset,
        .has_bucket = s->opts.bucket != NULL,
        /* The gap of an empty log needs a generation too, or the janitor would not record it. */
        .was_restored = cluster_restore_plan(s->opts.cluster)->was_restored ||
                        partition_gap(tp->partition).end_offset > 0,
        .is_backing_off = (uint64_t)now_ms(l) < l->failure.until_ms,
        .is_failing = l->failure.text != NULL || outage != NULL,
        .failing_ms = wall_ms > failing_since_ms ? (uint64_t)(wall_ms - failing_since_ms) : 0,
        .awaits_listing = !janitor_has_listed(tp->janitor),
        .has_lost_uploads = l->lost.state == LOST_UPLOADS_FOUND,
        .has_probed = l->has_probed,
        .prefers_rebuild = l->prefers_rebuild,
        .damaged = first_local_damage(tp),
    };
}

/* Everything that is not a matter of time wakes the leader when it changes. */
static void sleep_until_due(struct tiering_leader *l, const struct tiering_view *v)
{
    struct env *env = tiered_env(l->tp);
    if (v->is_backing_off)
        env_timer_start(env, &l->timer, l->failure.until_ms - env_now_ms(env), on_timer);
    else if (l->marks_n > 0 && v->lag_ms < v->upload_every_ms)
        env_timer_start(env, &l->timer, v->upload_every_ms - v->lag_ms, on_timer);
}

/* Ends a compacted topic's object at the safe offset. Returns false if that leaves nothing to upload.
 * Compaction waits for the upload, so a low disk or a long outage ends the wait. */
static bool limit_to_safe_end(struct tiering_leader *l, const struct tiering_view *v,
                              struct upload_plan *plan)
{
    const struct cluster *cluster = l->tp->service->opts.cluster;
    uint64_t lag_max_ms = v->upload_every_ms + TIERING_OUTAGE_MS;
    if (!v->config->is_compacted || v->is_disk_low || v->lag_ms >= lag_max_ms ||
        cluster_restore_id(cluster) != 0)
        return true;
    uint64_t end_offset = v->manifest->chain.end_offset;
    if (end_offset < l->safe_end_offset) end_offset = l->safe_end_offset;
    if (plan->end_offset_max > end_offset) plan->end_offset_max = end_offset;
    if (end_offset >= plan->end_offset_min) return true;
    /* An object that is only full must not make all other partitions upload small ones. */
    bool is_due = v->is_hurried || v->has_inherited_backlog || v->lag_ms >= v->upload_every_ms ||
                  plan->generation != v->manifest->chain.generation;
    l->wait = is_due ? COMPACTED_OVERDUE : COMPACTED_WAITING;
    uint64_t until_lag_ms = is_due ? lag_max_ms : v->upload_every_ms;
    env_timer_start(tiered_env(l->tp), &l->timer, until_lag_ms - v->lag_ms, on_timer);
    return false;
}

static void take_step(struct tiering_leader *l, const struct tiering_view *v)
{
    struct tiering_step step = tiering_plan(v);
    l->has_probed = false;
    l->wait = COMPACTED_NOT_WAITING;
    if (l->wants_release && !manifest_needs_recovery(v->manifest, v->term)) {
        l->entry = tiering_plan_release(v);
        propose(l);
        l->wants_release = l->state != LEADER_PROPOSING;
        return;
    }
    switch (step.kind) {
    case TIERING_WAIT: sleep_until_due(l, v); return;
    case TIERING_PROBE: probe(l); return;
    case TIERING_PROPOSE:
        l->entry = step.entry;
        propose(l);
        return;
    case TIERING_UPLOAD:
        if (!limit_to_safe_end(l, v, &step.upload)) return;
        l->state = LEADER_UPLOADING;
        l->upload_kind = step.upload.kind;
        l->prefers_rebuild = step.upload.generation != v->manifest->rebuild.generation;
        step.upload.is_retry = l->failure.text != NULL;
        l->upload = upload_start(l->tp, &step.upload, v->term, on_uploaded, l);
        return;
    }
}

/* Local retention alone can wait, because a canceled upload loses its place in the queue. */
static bool must_give_up_turn(const struct tiering_view *v)
{
    struct tiering_step step = tiering_plan(v);
    if (step.kind != TIERING_PROPOSE) return step.kind == TIERING_WAIT;
    return step.entry.kind != TIERING_ENTRY_LOCAL_START || v->is_disk_low;
}

static void cancel_request(struct tiering_leader *l)
{
    if (l->upload != NULL) upload_cancel(l->upload);
    bucket_cancel(&l->probe);
    bucket_cancel(&l->lost.request);
    l->upload = NULL;
    l->state = LEADER_IDLE;
}

static void advance(struct tiering_leader *l)
{
    struct env *env = tiered_env(l->tp);
    drop_uploaded_marks(l);
    mark_backlog(l);
    if (l->state == LEADER_WAITING_TO_PROPOSE) {
        propose(l);
        return;
    }
    const struct cluster_topic *topic = tiered_topic(l->tp);
    const struct rlog *log = replica_log(partition_replica(l->tp->partition));
    if (topic == NULL && l->state == LEADER_UPLOADING) cancel_request(l);
    if ((l->state != LEADER_IDLE && !is_waiting_for_turn(l)) || topic == NULL || log == NULL)
        return;
    l->unplanned_bytes = 0;
    if (env_now_ms(env) < l->rests_until_ms) {
        env_timer_start(env, &l->timer, l->rests_until_ms - env_now_ms(env), on_timer);
        return;
    }
    struct tiering_view view = view_of(l, log, &topic->config);
    if (is_waiting_for_turn(l)) {
        if (!must_give_up_turn(&view)) return;
        cancel_request(l);
    }
    /* A failure no longer matters once there is nothing left to upload. */
    if (!view.is_backing_off && l->stable_offset <= uploaded_end_offset(l) &&
        view.damaged == NULL && tiering_plan(&view).kind == TIERING_WAIT)
        failure_clear(&l->failure);
    take_step(l, &view);
}

/* ---- the interface ---- */

void tiering_leader_release_fences(struct tiering_leader *l)
{
    l->wants_release = true;
    tiering_leader_wake(l);
}

void tiering_leader_hurry(struct tiering_leader *l, uint64_t end_offset)
{
    if (end_offset > l->committed_offset) end_offset = l->committed_offset;
    if (end_offset <= l->hurried_end_offset) return;
    l->hurried_end_offset = end_offset;
    tiering_leader_wake(l);
}

void tiering_skip_compacted_wait(struct partition *p)
{
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (tp == NULL || tp->leader == NULL) return;
    tp->leader->safe_end_offset = tp->leader->noted_end_offset = facts.last_stable_offset;
    tiering_leader_wake(tp->leader);
}

enum compacted_wait tiering_compacted_wait(const struct tiering_service *s)
{
    enum compacted_wait wait = COMPACTED_NOT_WAITING;
    LIST_FOR_EACH(node, &s->leaders)
    {
        const struct tiering_leader *l =
            LIST_ENTRY(node, struct tiered_partition, leader_node)->leader;
        if (l->wait > wait) wait = l->wait;
    }
    return wait;
}

/* Also those that do not wait yet, so that one barrier in each interval serves them all. */
void tiering_note_compacted_ends(struct tiering_service *s)
{
    LIST_FOR_EACH(node, &s->leaders)
    {
        struct tiering_leader *l = LIST_ENTRY(node, struct tiered_partition, leader_node)->leader;
        l->noted_end_offset = l->stable_offset;
    }
}

void tiering_open_compacted_ends(struct tiering_service *s)
{
    LIST_FOR_EACH(node, &s->leaders)
    {
        struct tiering_leader *l = LIST_ENTRY(node, struct tiered_partition, leader_node)->leader;
        l->safe_end_offset = l->noted_end_offset;
        if (l->wait != COMPACTED_NOT_WAITING) tiering_leader_wake(l);
        l->wait = COMPACTED_NOT_WAITING;
    }
}

uint64_t tiering_leader_upload_now(struct tiering_leader *l, uint64_t serial)
{
    if (serial > l->job_serial) {
        l->job_serial = serial;
        l->job_end_offset = l->hurried_end_offset = partition_high_watermark(l->tp->partition);
        l->failure.until_ms = 0;
        tiering_leader_wake(l);
    }
    return l->job_end_offset;
}

bool tiering_leader_is_adding(const struct tiering_leader *l, uint64_t nonce)
{
    const struct remote_object *o = object_of(&l->entry);
    return (l->upload != NULL && upload_nonce(l->upload) == nonce) ||
           (o != NULL && o->nonce == nonce);
}

bool tiering_leader_has_lost(const struct tiering_leader *l, const struct remote_key *key)
{
    return lost_uploads_include(&l->lost, key);
}

const char *tiering_leader_transaction_delay(const struct tiering_leader *l, uint64_t due_ms)
{
    const struct manifest *m = &l->tp->manifest;
    bool is_blocked = l->stable_offset <= uploaded_end_offset(l) ||
                      (m->rebuild.generation != 0 && l->stable_offset < m->rebuild_end_offset);
    if (!is_blocked || l->stable_offset >= l->committed_offset ||
        tiering_leader_lag_ms(l) < due_ms + TRANSACTION_SHOWN_MS)
        return NULL;
    return "an open transaction keeps all later records out of the bucket; see `flotilla "
           "transaction list`";
}

const char *tiering_leader_error(const struct tiering_leader *l)
{
    if (l->failure.text != NULL) return l->failure.text;
    if (outage_ahead(l) != NULL) return outage_ahead(l)->error.text;
    uint64_t every_ms = (uint64_t)l->tp->service->opts.config->upload_every_ms;
    const char *delay = tiering_leader_transaction_delay(l, every_ms);
    if (delay != NULL) return delay;
    /* Once it is due, the other topics may take one more interval to end their transactions. */
    if (l->wait == COMPACTED_OVERDUE &&
        tiering_leader_lag_ms(l) >= (2 * every_ms) + TRANSACTION_SHOWN_MS)
        return "a compacted topic is uploaded after the others, and one of those is behind";
    const char *attempt = l->upload != NULL ? upload_failure(l->upload) : "";
    return attempt[0] != '\0' ? attempt : NULL;
}

void tiering_leader_start(struct tiered_partition *tp)
{
    struct tiering_leader *l = tp->leader = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    struct partition_facts facts;
    partition_facts(tp->partition, &facts);
    l->tp = tp;
    l->lost = (struct lost_uploads){ .tp = tp, .cb = on_searched };
    if (tp->manifest.chain.generation == 0) l->lost.state = LOST_UPLOADS_NONE;
    l->committed_offset = facts.high_watermark;
    l->stable_offset = facts.last_stable_offset;
    tiering_leader_wake(l);
}

void tiering_leader_stop(struct tiered_partition *tp)
{
    struct tiering_leader *l = tp->leader;
    cancel_request(l);
    proposal_forget(&l->proposal);
    env_defer_cancel(&l->wake);
    env_timer_stop(tiered_env(tp), &l->timer);
    failure_clear(&l->failure);
    free(l);
    tp->leader = NULL;
}
