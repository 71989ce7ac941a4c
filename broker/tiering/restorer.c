/* The leader's part of a restore. It makes an empty partition continue the objects in the bucket:
 *
 * 1. List the partition, and choose the chain (restore_chain.h). If the records are those of another
 *    topic, list that one too, and copy its chain (object_copy.h).
 * 2. Put its objects into the manifest, with as many entries as that takes.
 * 3. Advance the log to the chain's end: with fillers if the records may stay in the bucket, and for
 *    a compacted or staging topic by downloading and importing them.
 * 4. Commit the log start offset, the objects' arrival times, a gap for the records that were not
 *    uploaded (partition_gap.h) and the entry that ends the restore, and tell the controllers.
 *
 * A new leader starts again at step 1 until step 2 is complete, and later lists the keys for their
 * gap and continues at the log's end.
 * Failed requests are repeated. An object that stays unreadable ends the log there, or becomes
 * a hole.
 *
 * A gap before the first listed object is always bridged. An object that must be downloaded is
 * given up after 30 s if it is missing, corrupt or refused, and after five minutes of other
 * errors (unreadable_object.c). A listing is never given up, because the partition would return
 * empty and hide its objects.
 *
 * A restore's marker hides the objects behind a gap only from the first write on, so until then
 * another attempt can use them. In a restored cluster even an empty partition writes a marker,
 * which hides the objects of its earlier life. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_arrivals.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_import.h"
#include "broker/partition/partition_restored.h"
#include "broker/tiering/object_copy.h"
#include "broker/tiering/unreadable_object.h"
#include "common/config/staging_topic.h"
#include "common/remote/bucket_node.h"
#include "proto/txn_marker.h"

enum {
    OBJECTS_PER_ENTRY = 4096,
    IMPORT_BYTES = 4 << 20, /* that wait for their commit at one time */
    RETRY_MS = 100,
    SMALL_OBJECTS_AHEAD = 16,
};

struct restorer {
    struct tiered_partition *tp;
    struct env_deferred wake;
    struct env_timer timer;
    struct partition_watch watch;
    struct bucket_request request;
    struct failure failure;
    enum restore_gaps gaps;
    struct uuid source_topic_id;
    struct remote_partition listed; /* first this partition, and then the source */
    struct object_copy *copy;       /* NULL unless the source is still to be copied */
    struct restore_listing listing;
    char after[BUCKET_KEY_SIZE];
    uint64_t gap_end_offset; /* the highest that the lost cluster has recorded */
    bool is_listed, has_begun;
    /* A policy can refuse the partition's prefix, and still allow the listing of all keys that the
     * controller has just made. The two forms therefore take turns after a refusal. */
    bool lists_all_keys;
    struct restore_chain chain;
    struct proposal proposal;
    bool is_proposing;
    struct unreadable_object unreadable; /* the next one to import */
};

static void advance(struct restorer *r);

static void on_wake(struct env_deferred *d)
{
    advance(CONTAINER_OF(d, struct restorer, wake));
}

static void wake(struct restorer *r)
{
    env_defer(tiered_env(r->tp), &r->wake, on_wake);
}

static void on_timer(struct env_timer *t)
{
    advance(CONTAINER_OF(t, struct restorer, timer));
}

static void on_change(struct partition_watch *w)
{
    wake(CONTAINER_OF(w, struct restorer, watch));
}

/* A commit or a download ends the wait sooner. */
static void wait_a_moment(struct restorer *r)
{
    partition_watch(r->tp->partition, &r->watch);
    env_timer_start(tiered_env(r->tp), &r->timer, RETRY_MS, on_timer);
}

static void on_proposal_ended(struct proposal *proposal, enum status result)
{
    struct restorer *r = CONTAINER_OF(proposal, struct restorer, proposal);
    r->is_proposing = false;
    r->has_begun &= result == STATUS_OK;
    wait_a_moment(r);
    if (result == STATUS_OK) wake(r);
}

static bool propose(struct restorer *r, const struct tiering_entry *entry)
{
    r->proposal.cb = on_proposal_ended;
    r->is_proposing = tiered_propose(r->tp, entry, &r->proposal) == STATUS_OK;
    if (!r->is_proposing) wait_a_moment(r);
    return r->is_proposing;
}

/* ---- step 1 ---- */

static void on_copy_changed(void *arg)
{
    wake(arg);
}

static void end_listing(struct restorer *r)
{
    r->is_listed = uuid_equal(r->listed.topic_id, r->source_topic_id);
    if (r->tp->manifest.restore.phase == RESTORE_PHASE_IMPORTING) {
        r->listed.topic_id = r->source_topic_id;
    } else if (!r->is_listed) {
        r->copy = object_copy_new(r->tp, r->source_topic_id, on_copy_changed, r);
        object_copy_note_present(r->copy, &r->listing);
        r->listed.topic_id = r->source_topic_id;
    } else if (r->copy != NULL) {
        r->chain = object_copy_begin(r->copy, &r->listing, r->gaps);
    } else {
        r->chain = restore_chain_bridge(&r->listing, r->gaps);
    }
    restore_listing_close(&r->listing);
    r->after[0] = '\0';
}

static void copy_next(struct restorer *r)
{
    switch (object_copy_step(r->copy)) {
    case OBJECT_COPY_RUNNING:
        env_timer_start(tiered_env(r->tp), &r->timer, RETRY_MS, on_timer);
        return;
    case OBJECT_COPY_INCOMPLETE:
        restore_chain_close(&r->chain);
        r->is_listed = false;
        break;
    case OBJECT_COPY_COMPLETE:
        object_copy_free(r->copy);
        r->copy = NULL;
        break;
    }
    wake(r);
}

static bool is_past_partition(const struct restorer *r, const char *key)
{
    const struct remote_key_text prefix = remote_key_prefix(r->listed);
    return strncmp(key, prefix.text, strlen(prefix.text)) > 0;
}

static void note_gap(struct restorer *r, const char *text)
{
    struct remote_key key;
    if (remote_key_parse(r->listed, text, &key) && key.kind == REMOTE_KEY_GAP &&
        key.gap_end_offset > r->gap_end_offset)
        r->gap_end_offset = key.gap_end_offset;
}

static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct restorer *r = CONTAINER_OF(request, struct restorer, request);
    bool has_room = true;
    wake(r);
    if (result->outcome == BUCKET_REJECTED) {
        r->lists_all_keys = !r->lists_all_keys;
        if (r->lists_all_keys) return;
    }
    if (result->outcome != BUCKET_OK) {
        failure_note(r->tp, &r->failure, result->outcome, "cannot list the objects to restore",
                     result->message);
        return;
    }
    for (size_t i = 0; i < result->objects_n && has_room; i++) {
        has_room = restore_listing_add(&r->listing, r->listed, &result->objects[i]);
        note_gap(r, result->objects[i].key);
    }
    if (!has_room) {
        restore_listing_close(&r->listing);
        r->after[0] = '\0';
        failure_note(r->tp, &r->failure, BUCKET_REJECTED, "cannot list the objects to restore",
                     "the partition has more than 1,000,000 keys");
        return;
    }
    failure_clear(&r->failure);
    if (result->has_more) {
        snprintf(r->after, sizeof r->after, "%s", result->objects[result->objects_n - 1].key);
        if (!is_past_partition(r, r->after)) return;
    }
    end_listing(r);
}

static void list_page(struct restorer *r)
{
    struct env *env = tiered_env(r->tp);
    struct remote_key_text prefix = remote_key_prefix(r->listed);
    if (env_now_ms(env) < r->failure.until_ms) {
        env_timer_start(env, &r->timer, r->failure.until_ms - env_now_ms(env), on_timer);
    } else if (r->tp->service->opts.bucket == NULL) {
        failure_note(r->tp, &r->failure, BUCKET_REJECTED, "cannot restore the partition",
                     "the leader's broker has no remote.bucket");
    } else if (!bucket_confirm_ownership(r->tp->service->opts.bucket)) {
        env_timer_start(env, &r->timer, RETRY_MS, on_timer);
    } else {
        struct bucket_list list = { .prefix = prefix.text };
        if (r->lists_all_keys)
            list = (struct bucket_list){ .prefix = "", .start_after = prefix.text };
        if (r->after[0] != '\0') list.start_after = r->after;
        r->request.cb = on_listed;
        bucket_list(r->tp->service->opts.bucket, &r->request, &list);
    }
}

/* ---- step 2 ---- */

static void begin_adoption(struct restorer *r)
{
    const struct restore_chain *c = &r->chain;
    int64_t wall_ms = env_wall_ms(tiered_env(r->tp));
    uint64_t newest = r->tp->manifest.newest_generation;
    if (c->newest_generation > newest) newest = c->newest_generation;
    r->has_begun =
        propose(r,
                &(struct tiering_entry){
                    .kind = TIERING_ENTRY_RESTORE,
                    .restore = { .generation = wall_ms > 0 && (uint64_t)wall_ms > newest
                                                   ? (uint64_t)wall_ms
                                                   : newest + 1,
                                 .metadata_version = cluster_version(r->tp->service->opts.cluster),
                                 .first_offset = c->first_offset,
                                 .lost_end_offset = c->lost_end_offset } });
}

static void adopt_next(struct restorer *r)
{
    const struct restore_chain *c = &r->chain;
    size_t done = r->tp->manifest.chain.objects.n, left = c->objects.n - done;
    size_t n = left < OBJECTS_PER_ENTRY ? left : OBJECTS_PER_ENTRY;
    (void)propose(r, &(struct tiering_entry){
                         .kind = TIERING_ENTRY_ADOPT,
                         .adopt = { .objects = { .at = n > 0 ? c->objects.at + done : NULL,
                                                 .n = (uint32_t)n },
                                    .end_offset = n < left ? c->objects.at[done + n].first_offset
                                                           : c->end_offset,
                                    .is_last = n == left } });
}

/* ---- steps 3 and 4 ---- */

static enum status import_arrivals(struct tiered_partition *tp)
{
    const struct object_chain *chain = &tp->manifest.chain;
    for (size_t i = 0; i < chain->objects.n; i++)
        partition_import_arrival(tp->partition, (struct arrival_sample){
                                                    (int64_t)chain_object_end(chain, i),
                                                    .wall_ms = chain->objects.at[i].arrived_ms });
    return partition_propose_arrivals(tp->partition, 0);
}

/* Each restore of the cluster has raised the number of the bucket's owner. Their gaps, and the records
 * behind those, may not have been uploaded. */
int32_t earlier_restores(const struct cluster *cluster, const struct rlog_id *id)
{
    enum { COUNTED_MAX = 100 }; /* the number comes from the bucket, and a gap costs fillers */
    const struct topic_restore_plan *plan =
        cluster_restore_of_partition(cluster, id->topic_id, id->partition);
    uint64_t restores = cluster_restore_plan(cluster)->cluster.owner_number +
                        (plan != NULL ? (uint64_t)plan->restores_in_place : 0);
    return restores > COUNTED_MAX ? COUNTED_MAX : restores > 0 ? (int32_t)restores - 1 : 0;
}

static enum status plan_gap(const struct restorer *r, uint64_t end_offset)
{
    struct tiered_partition *tp = r->tp;
    uint64_t known_end_offset = tp->manifest.restore.lost_end_offset;
    if (known_end_offset < r->gap_end_offset) known_end_offset = r->gap_end_offset;
    const struct object_chain *chain = &tp->manifest.chain;
    struct arrival_series arrivals = { 0 };
    for (size_t i = 0; i < chain->objects.n; i++) {
        const struct remote_object *o = &chain->objects.at[i];
        int64_t wall_ms = o->arrived_ms > 0 ? o->arrived_ms : o->max_timestamp_ms;
        if (wall_ms > 0)
            (void)arrival_series_add(&arrivals,
                                     (struct arrival_sample){ (int64_t)chain_object_end(chain, i),
                                                              .wall_ms = wall_ms });
    }
    enum status s = partition_plan_gap(
        tp->partition,
        (struct lost_tail){
            (int64_t)known_end_offset - (int64_t)end_offset, .arrivals = &arrivals,
            .earlier_restores =
                earlier_restores(tp->service->opts.cluster, &partition_spec(tp->partition)->id) });
    arrival_series_close(&arrivals);
    return s;
}

static void finish(struct restorer *r, uint64_t end_offset, bool is_remote)
{
    struct partition *p = r->tp->partition;
    uint64_t first_offset = r->tp->manifest.restore.first_offset;
    const struct object_chain *chain = &r->tp->manifest.chain;
    bool resigns = chain->objects.n > 0 &&
                   partition_pass_epoch(p, chain->objects.at[chain->objects.n - 1].term);
    enum status s = resigns ? STATUS_NOT_LEADER : partition_import_fill(p, end_offset);
    if (s == STATUS_OK && first_offset > 0) s = partition_import_log_start(p, first_offset);
    if (s == STATUS_OK) s = import_arrivals(r->tp);
    if (s == STATUS_OK) s = plan_gap(r, end_offset);
    if (s != STATUS_OK) {
        wait_a_moment(r);
        return;
    }
    (void)propose(r, &(struct tiering_entry){ .kind = TIERING_ENTRY_RESTORED,
                                              .restored.is_remote = is_remote });
}

static bool is_staging(const struct partition *p)
{
    return is_staging_topic(partition_spec(p)->id.topic_id);
}

/* Imported batches bypass the aborted-transaction index, so the aborted ones are left out. */
static enum import_verdict check_batch(struct tiered_partition *tp,
                                       const struct partition_read *read, const struct entry *e)
{
    struct record_batch b;
    enum status s = record_batch_view(e->piece.slice, &b);
    ASSERT(s == STATUS_OK);
    if (b.count == 0 || (record_batch_is_marker(&b) && !is_staging(tp->partition)))
        return IMPORT_OMIT;
    for (size_t i = 0; i < read->aborted.n && record_batch_is_transactional(&b); i++) {
        const struct aborted_txn *row = &read->aborted.rows[i];
        if (row->producer_id == b.producer_id && row->first_offset <= e->offset &&
            e->offset < row->marker_offset)
            return IMPORT_OMIT;
    }
    return partition_import_check(tp->partition, &b, env_now_ms(tiered_env(tp)));
}

static void import_batches(struct tiered_partition *tp, const struct partition_read *read)
{
    struct partition *p = tp->partition;
    enum status s = STATUS_OK;
    for (size_t i = 0; i < read->entries.n && s == STATUS_OK; i++) {
        const struct entry *e = &read->entries.entries[i];
        if (e->offset < partition_import_end(p)) continue;
        enum import_verdict verdict = check_batch(tp, read, e);
        if (verdict == IMPORT_BUSY || verdict == IMPORT_AWAITS_TARGET) return;
        if (verdict == IMPORT_APPEND) s = partition_import_batch(p, e->piece);
    }
    if (s == STATUS_OK)
        (void)partition_import_fill(p,
                                    entry_offset_end(&read->entries.entries[read->entries.n - 1]));
}

static bool is_lost(struct restorer *r, uint64_t offset)
{
    const struct object_chain *chain = &r->tp->manifest.chain;
    enum read_failure failure = r->tp->is_read_rejected ? READ_REJECTED : READ_UNAVAILABLE;
    if (damage_find(r->tp, chain->objects.at[chain_find(chain, offset)].nonce) != NULL)
        failure = READ_DAMAGED;
    return unreadable_object_is_lost(&r->unreadable, r->tp->service, failure);
}

static void give_up(struct restorer *r, uint64_t offset)
{
    if (r->gaps != RESTORE_GAPS_SKIP_ALL || r->tp->manifest.chain.objects.n == CHAIN_OBJECTS_MAX)
        finish(r, offset, false);
    else if (propose(r,
                     &(struct tiering_entry){ .kind = TIERING_ENTRY_SKIP, .skip.offset = offset }))
        r->unreadable = (struct unreadable_object){ .follows_loss = true };
}

/* Otherwise each of them would cost a round trip to the store. */
static void prefetch_small_objects(struct tiered_partition *tp, uint64_t offset)
{
    const struct object_chain *chain = &tp->manifest.chain;
    size_t first = chain_find(chain, offset) + 1;
    for (size_t i = first; i < chain->objects.n && i < first + SMALL_OBJECTS_AHEAD; i++) {
        const struct remote_object *o = &chain->objects.at[i];
        struct downloaded_range range;
        if (restore_is_hole(o) || o->size_bytes > tp->service->block_bytes) return;
        (void)download_range(tp, o, o->first_offset, DOWNLOAD_PREFETCH, &range);
    }
}

static uint64_t next_import_offset(const struct tiered_partition *tp)
{
    uint64_t log_end = partition_import_end(tp->partition);
    return log_end > tp->manifest.restore.first_offset ? log_end
                                                       : tp->manifest.restore.first_offset;
}

/* Imports what has been downloaded, from several objects if they are small. */
static enum status import_downloaded(struct restorer *r)
{
    struct tiered_partition *tp = r->tp;
    const struct object_chain *chain = &tp->manifest.chain;
    enum status s = STATUS_OK;
    for (size_t bytes = 0;
         s == STATUS_OK && bytes < IMPORT_BYTES && next_import_offset(tp) < chain->end_offset;) {
        struct partition_read read = { .offset = next_import_offset(tp),
                                       .bytes_max = IMPORT_BYTES - bytes,
                                       .is_read_committed = true };
        s = remote_read(tp, &read);
        if (s == STATUS_OK) {
            if (!restore_is_hole(&chain->objects.at[chain_find(chain, read.offset)]))
                r->unreadable = (struct unreadable_object){ 0 };
            import_batches(tp, &read);
            for (size_t i = 0; i < read.entries.n; i++)
                bytes += read.entries.entries[i].length_bytes;
            if (next_import_offset(tp) == read.offset) s = STATUS_BUSY;
        }
        partition_read_close(&read);
    }
    return s;
}

static void import_next(struct restorer *r)
{
    struct tiered_partition *tp = r->tp;
    if (next_import_offset(tp) >= tp->manifest.chain.end_offset) {
        finish(r, tp->manifest.chain.end_offset, false);
        return;
    }
    bool is_committing =
        partition_import_end(tp->partition) > partition_high_watermark(tp->partition);
    enum status s = is_committing ? STATUS_BUSY : import_downloaded(r);
    if (s == STATUS_IO && is_lost(r, next_import_offset(tp))) {
        give_up(r, next_import_offset(tp));
        return;
    }
    if (s != STATUS_IO) prefetch_small_objects(tp, next_import_offset(tp));
    wait_a_moment(r);
}

/* ---- choosing the next step ---- */

static void advance(struct restorer *r)
{
    struct tiered_partition *tp = r->tp;
    const struct manifest *m = &tp->manifest;
    if (r->is_proposing || bucket_request_is_running(&r->request)) return;
    if (m->restore.phase == RESTORE_PHASE_DONE) {
        const struct partition_spec *spec = partition_spec(tp->partition);
        TRACE_INFO(tiered_env(tp)->trace, "partition restored partition=%s-%d end_offset=%" PRIu64,
                   spec->topic, spec->id.partition, m->restore.end_offset);
        if (tp->restore_loss != NULL)
            TRACE_ERROR(tiered_env(tp)->trace,
                        "partition restored with losses partition=%s-%d error=\"%s\"", spec->topic,
                        spec->id.partition, tp->restore_loss);
        restorer_stop(tp);
        restorer_follow(tp);
        tiering_leader_wake(tp->leader);
        janitor_wake(tp->janitor);
    } else if (!r->is_listed) {
        list_page(r);
    } else if (m->restore.phase == RESTORE_PHASE_IMPORTING) {
        restore_chain_close(&r->chain);
        if (partition_spec(tp->partition)->config.is_compacted || is_staging(tp->partition))
            import_next(r);
        else
            finish(r, m->chain.end_offset, true);
    } else if (r->copy != NULL) {
        copy_next(r);
    } else if (!r->has_begun) {
        begin_adoption(r);
    } else if (m->restore.phase == RESTORE_PHASE_ADOPTING) {
        adopt_next(r);
    }
}

/* ---- the interface ---- */

static bool is_wanted(const struct cluster *cluster, const struct rlog_id *id)
{
    return cluster_restore_id(cluster) != 0 ||
           cluster_restore_of_partition(cluster, id->topic_id, id->partition) != NULL;
}

/* A replica can start, and lead, before its broker has the metadata that says what it is for. */
static bool is_ahead_of_metadata(const struct cluster_topic *topic, const struct rlog_id *id)
{
    const struct cluster_partition *cp = cluster_partition(topic, id->partition);
    for (uint32_t i = 0; cp != NULL && i < cp->replicas_n; i++)
        if (cp->replicas[i].replica_id >= id->replica_id) return false;
    return true;
}

static enum restore_gaps gaps_of(const struct cluster *cluster,
                                 const struct topic_restore_plan *plan)
{
    bool skips =
        plan != NULL ? plan->skips_gaps : cluster_restore_plan(cluster)->cluster.skips_gaps;
    return skips ? RESTORE_GAPS_SKIP_ALL : RESTORE_GAPS_SKIP_LEADING;
}

bool tiering_is_restoring(void *service, const struct partition *p)
{
    const struct tiering_service *s = service;
    const struct manifest *m = tiering_manifest(p);
    if (m != NULL && m->restore.phase != RESTORE_PHASE_NONE)
        return m->restore.phase != RESTORE_PHASE_DONE;
    if (partition_high_watermark(p) > 0) return false;
    const struct rlog_id *id = &partition_spec(p)->id;
    const struct cluster_topic *topic = cluster_topic_by_id(s->opts.cluster, id->topic_id);
    return topic != NULL && topic->config.is_tiered &&
           (is_wanted(s->opts.cluster, id) || is_ahead_of_metadata(topic, id));
}

void restorer_follow(struct tiered_partition *tp)
{
    const struct cluster *cluster = tp->service->opts.cluster;
    const struct rlog_id *id = &partition_spec(tp->partition)->id;
    const struct cluster_topic *topic = cluster_topic_by_id(cluster, id->topic_id);
    if (tp->restorer != NULL || topic == NULL) return;
    if (tp->manifest.restore.phase == RESTORE_PHASE_DONE && is_wanted(cluster, id))
        partition_mark_restored(tp->partition);
    if (!tiering_is_restoring(tp->service, tp->partition) || is_ahead_of_metadata(topic, id))
        return;
    const struct topic_restore_plan *plan =
        cluster_restore_of_partition(cluster, id->topic_id, id->partition);
    tp->restorer = malloc(sizeof *tp->restorer);
    ASSERT(tp->restorer != NULL);
    *tp->restorer =
        (struct restorer){ .tp = tp,
                           .watch.cb = on_change,
                           .gaps = gaps_of(cluster, plan),
                           .source_topic_id = plan != NULL ? plan->source_topic_id : id->topic_id,
                           .listed = tiered_id(tp) };
    wake(tp->restorer);
}

void restorer_stop(struct tiered_partition *tp)
{
    struct restorer *r = tp->restorer;
    if (r == NULL) return;
    bucket_cancel(&r->request);
    proposal_forget(&r->proposal);
    object_copy_free(r->copy);
    partition_unwatch(&r->watch);
    env_defer_cancel(&r->wake);
    env_timer_stop(tiered_env(tp), &r->timer);
    failure_clear(&r->failure);
    restore_listing_close(&r->listing);
    restore_chain_close(&r->chain);
    free(r);
    tp->restorer = NULL;
}

const char *restorer_error(const struct restorer *r)
{
    return r->failure.text == NULL && r->copy != NULL ? object_copy_error(r->copy)
                                                      : r->failure.text;
}
