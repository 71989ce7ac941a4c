/* A leader copies one partition in these steps:
 *
 * 1. Append the begin entry, unless the log has it. If the log had records before, find the last one
 *    (continued_log.c).
 * 2. Find the source's leader, and check the topic id (source_link.c).
 * 3. Ask that leader whether its log still contains the copy (source_check.c), and compare the last
 *    copied batch with it.
 * 4. Fetch from the log end, and append (source_fetch.c, copier_append.c).
 * 5. Append the end entry when the metadata says so. A failover first plans a gap (partition_gap.h).
 *
 * After any failure it backs off and returns to step 2 (copier_failures.c). The log end is the only
 * position, so a new leader also starts there. This file compares the log with the goal in the
 * metadata, whenever either has changed. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/partition/partition_extension.h"
#include "broker/partition/partition_import.h"
#include "common/base/feature_level.h"

/* A commit also repeats the attempt, but a leadership transfer or a low disk ends without one. */
enum { REPEAT_BUSY_MS = 20, REPEAT_MS = 1000 };

struct copier *copier_new(struct mirror_partition *mp)
{
    struct copier *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    struct partition_facts facts;
    partition_facts(mp->partition, &facts);
    c->service = mp->service;
    c->partition = mp->partition;
    c->state = mp->state;
    c->log_start_offset = facts.log_start_offset;
    c->checked_retention_ms = -1;
    c->leads_since_ms = mirror_now_ms(c->service);
    c->gap_ms = c->state.lost_to_offset > facts.log_start_offset ? c->leads_since_ms : -1;
    mirror_lag_init(&c->lag);
    mirror_lag_init(&c->age);
    list_init(&c->service_node);
    list_init(&c->due_node);
    list_init(&c->node);
    list_init(&c->link_node);
    list_init(&c->changed_node);
    list_push_back(&c->service->copiers, &c->service_node);
    copier_wake(c);
    return c;
}

void copier_free(struct copier *c)
{
    copier_stop(c);
    continued_log_forget(c);
    source_discards_close(c);
    arrival_series_close(&c->arrivals);
    copier_release_below(c, UINT64_MAX);
    copier_clear_failures(c);
    env_timer_stop(copier_env(c), &c->repeat_timer);
    list_remove(&c->service_node);
    list_remove(&c->due_node);
    mirror_service_wake(c->service); /* a session may wait for its memory */
    ARRAY_FREE(&c->uncommitted);
    free(c);
}

void copier_wake(struct copier *c)
{
    if (!list_is_linked(&c->due_node)) list_push_back(&c->service->due, &c->due_node);
    mirror_service_wake(c->service);
}

void copier_stop(struct copier *c)
{
    if (c->step == COPIER_FETCHING) source_fetch_remove(c->session, c);
    copier_drop_fetched(c);
    env_timer_stop(copier_env(c), &c->backoff_timer);
    list_remove(&c->node);
    list_remove(&c->link_node);
    if (c->session != NULL) mirror_service_wake(c->service); /* the session may be empty now */
    c->session = NULL;
    c->link = NULL;
    c->needs_start = c->has_forgotten_epoch = false;
    c->is_checking_hole = c->has_withheld_records = false;
    c->jump_offset = 0;
    c->step = COPIER_STOPPED;
}

int64_t copier_copied_offset(const struct copier *c)
{
    int64_t high_watermark = (int64_t)partition_high_watermark(c->partition);
    return c->hole_end_offset > high_watermark ? c->hole_end_offset : high_watermark;
}

void copier_update_lag(struct copier *c)
{
    if (c->is_in_session && c->has_response) {
        mirror_lag_confirm(&c->lag, c->session->answered_ms);
        mirror_lag_confirm(&c->age, c->session->answered_sent_ms);
    }
    mirror_lag_advance(&c->lag, copier_copied_offset(c));
    mirror_lag_advance(&c->age, copier_copied_offset(c));
}

enum status copier_propose(struct copier *c, struct mirror_entry entry)
{
    struct writer w;
    writer_init(&w, NULL);
    mirror_entry_encode(&w, 0, &entry);
    struct buf *payload = writer_finish_buf(&w);
    struct proposal proposal = { .cb = NULL };
    enum status s =
        partition_propose(c->partition, EXTENSION_MIRROR, buf_slice(payload), &proposal);
    proposal_forget(&proposal);
    buf_unref(payload);
    if (s == STATUS_OK) mirror_state_apply(&c->state, &entry, proposal.offset);
    return s;
}

/* ---- the goal ---- */

static void trace_step(const struct copier *c, const char *what)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    TRACE_INFO(copier_env(c)->trace, "%s partition=%s-%d offset=%" PRIu64, what, spec->topic,
               spec->id.partition, partition_import_end(c->partition));
}

/* Only the topic of a reverse mirror can have had writers. A marker after the begin entry would not
 * reach the producer table, so their transactions must end first. */
static enum status begin(struct copier *c, const struct stored_mirror_topic *goal)
{
    struct partition_facts facts;
    partition_facts(c->partition, &facts);
    if (facts.offset_end > facts.high_watermark ||
        producers_open_count(partition_producers(c->partition)) > 0)
        return STATUS_NOT_READY;
    copier_stop(c);
    copier_clear_failures(c);
    mirror_lag_init(&c->lag);
    mirror_lag_init(&c->age);
    c->hole_end_offset = c->gap_end_offset = 0;
    c->checked_retention_ms = -1;
    continued_log_forget(c);
    source_discards_forget(c);
    c->source_start = (struct barrier){ 0 };
    c->log_start_offset = facts.log_start_offset;
    return copier_propose(c, (struct mirror_entry){ .kind = MIRROR_ENTRY_BEGIN,
                                                    .begin = { goal->since_version } });
}

/* A restart, a new leader or a pause forgets the source's end, but a failover's gap must cover it.
 * The gap's room for a burst covers a smaller lag. A failure is repeated after the next response. */
static void record_source_end(struct copier *c)
{
    int64_t source_end = c->lag.source.end_offset, step = GAP_BURST_OFFSETS / 100;
    if (source_end > c->state.source_end_offset && source_end - c->state.source_end_offset > step &&
        source_end - step > (int64_t)partition_import_end(c->partition) &&
        cluster_feature_level(c->service->opts.cluster) >= FEATURE_LEVEL_8)
        (void)copier_propose(c, (struct mirror_entry){ .kind = MIRROR_ENTRY_BEHIND,
                                                       .behind = { source_end } });
}

static enum status plan_gap(struct copier *c)
{
    int64_t source_end = c->lag.source.end_offset;
    if (source_end < c->state.source_end_offset) source_end = c->state.source_end_offset;
    struct lost_tail tail = { .known_offsets =
                                  source_end - (int64_t)partition_import_end(c->partition) };
    if (c->age.caught_up_ms >= 0)
        tail.complete_ms =
            env_wall_ms(copier_env(c)) - (mirror_now_ms(c->service) - c->age.caught_up_ms);
    return partition_plan_gap(c->partition, tail);
}

/* `goal` is NULL if the mirror was deleted, which acts as a failover. */
static enum status end(struct copier *c, const struct stored_mirror_topic *goal, int64_t end_offset)
{
    copier_stop(c);
    copier_clear_failures(c);
    enum status s = end_offset >= 0 ? copier_skip_to(c, (uint64_t)end_offset) : STATUS_OK;
    if (s == STATUS_OK && end_offset >= 0) { /* a promotion has copied all records */
        barrier_open(&c->source_start, INT64_MAX);
        s = copier_follow_log_start(c);
    }
    if (s == STATUS_OK) s = partition_propose_arrivals(c->partition, 0);
    if (s == STATUS_OK && (goal == NULL || goal->is_failover)) s = plan_gap(c);
    if (s == STATUS_OK)
        s = copier_propose(c, (struct mirror_entry){ .kind = MIRROR_ENTRY_END,
                                                     .end = { c->state.since_version } });
    if (s == STATUS_OK) trace_step(c, "mirroring ended");
    return s;
}

/* Carries out `mirror resume`, and checks where a reverse mirror starts. */
static enum status repair(struct copier *c, const struct stored_mirror_partition *goal)
{
    int64_t log_end = (int64_t)partition_import_end(c->partition);
    if (c->state.block_reason != MIRROR_REASON_NONE) {
        if (goal->keep_at_offset != log_end || goal->resume_version <= c->state.resume_version)
            return STATUS_OK;
        enum status s =
            copier_propose(c, (struct mirror_entry){
                                  .kind = MIRROR_ENTRY_RESUME,
                                  .resume = { .version = goal->resume_version,
                                              .wall_ms = env_wall_ms(copier_env(c)) } });
        if (s == STATUS_OK) trace_step(c, "mirroring resumed by the operator");
        return s;
    }
    if (c->state.begin_offset != (uint64_t)goal->start_offset && c->state.resume_version == 0)
        return copier_block(c, MIRROR_REASON_DIVERGED,
                            goal->start_offset < log_end ? goal->start_offset : log_end);
    if (goal->skip_to_offset <= log_end) return STATUS_OK;
    copier_stop(c);
    copier_clear_failures(c);
    enum status s = copier_record_loss(c, (uint64_t)goal->skip_to_offset);
    if (s == STATUS_OK) s = copier_skip_to(c, (uint64_t)goal->skip_to_offset);
    if (s == STATUS_OK) trace_step(c, "mirroring skipped ahead at the operator's request");
    return s;
}

static enum status copy(struct copier *c, const struct stored_mirror *mirror,
                        const struct stored_mirror_topic *goal)
{
    if (mirror == NULL || mirror->is_paused || goal->is_paused || goal->is_source_deleted ||
        c->state.block_reason != MIRROR_REASON_NONE) {
        copier_stop(c);
        copier_clear_failures(c);
        mirror_lag_forget_source(&c->lag);
        mirror_lag_forget_source(&c->age);
        return STATUS_OK;
    }
    if (c->step == COPIER_FETCHING && source_check_awaits_purge(c)) copier_stop(c);
    source_discards_poll(c);
    if (c->step != COPIER_STOPPED) return copier_append(c);
    enum status s = continued_log_search(c);
    if (s != STATUS_OK) return s;
    struct source_link *link = source_link_get(c->service, mirror);
    c->source_topic_id = goal->source_topic_id;
    if (link != NULL)
        source_link_locate(link, c);
    else
        copier_fail(c, MIRROR_REASON_SECRETS_WITHHELD,
                    "The controllers send the source's credentials only over cluster TLS or "
                    "loopback, and this broker uses neither.");
    return STATUS_OK;
}

static enum status follow_goal(struct copier *c)
{
    const struct cluster *cluster = c->service->opts.cluster;
    const struct rlog_id *id = &partition_spec(c->partition)->id;
    const struct cluster_topic *topic = cluster_topic_by_id(cluster, id->topic_id);
    const struct mirror_partition *current = mirror_service_find(c->service, topic, id->partition);
    bool is_mirroring = mirror_state_is_mirroring(&c->state);
    if (current == NULL || current->copier != c || topic->is_deleting ||
        cluster_version(cluster) < c->state.since_version) {
        copier_stop(c); /* the metadata does not describe this log, or not yet */
        return is_mirroring ? STATUS_NOT_READY : STATUS_OK;
    }
    const struct stored_mirror_topic *goal = topic->mirror;
    if (!is_mirroring && mirror_partition_needs_gap(c->partition, goal))
        return partition_copy_gap(c->partition, GAP_BURST_OFFSETS);
    if (goal == NULL || goal->phase == MIRROR_PHASE_ENDED)
        return is_mirroring ? end(c, goal, -1) : STATUS_OK;

    enum status s = c->state.since_version < goal->since_version ? begin(c, goal) : STATUS_OK;
    if (s != STATUS_OK || c->state.has_ended) return s;
    struct stored_mirror_partition directives = cluster_mirror_partition(topic, id->partition);
    if (goal->phase == MIRROR_PHASE_ENDING) return end(c, goal, directives.end_offset);
    if (partition_pass_epoch(c->partition, c->state.source_epoch)) return STATUS_NOT_READY;
    record_source_end(c);
    s = repair(c, &directives);
    return s != STATUS_OK ? s : copy(c, cluster_mirror(cluster, goal->mirror), goal);
}

static void on_repeat(struct env_timer *t)
{
    copier_wake(CONTAINER_OF(t, struct copier, repeat_timer));
}

void copier_advance(struct copier *c)
{
    copier_release_below(c, partition_high_watermark(c->partition));
    copier_update_lag(c);
    enum status s = follow_goal(c);
    /* No event reports a low disk, which ends the wait of a log start. */
    if (s == STATUS_OK && (c->step != COPIER_FETCHING || !barrier_is_waiting(&c->source_start)))
        env_timer_stop(copier_env(c), &c->repeat_timer);
    else if (s == STATUS_DISK_FULL && c->step != COPIER_STOPPED)
        copier_fail(c, MIRROR_REASON_NONE,
                    "The copy waits, because this partition's brokers are low on disk space.");
    else
        env_timer_start(copier_env(c), &c->repeat_timer,
                        s == STATUS_BUSY ? REPEAT_BUSY_MS : REPEAT_MS, on_repeat);
}
