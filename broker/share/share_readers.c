#include "broker/share/share_readers.h"

#include "broker/coordinator/lowest_commit_call.h"
#include "proto/gen/share_calls.h"

enum { CALL_TIMEOUT_MS = 10000, PEERS_MS = 60000 };

void share_readers_note_start(struct share_delivery *d, const struct share_change *change)
{
    d->first_offset = change->start_offset;
    d->peers_until_ms = env_now_ms(share_env(d)) + PEERS_MS;
}

static bool is_peer(const struct share_delivery *d)
{
    return env_now_ms(share_env(d)) < d->peers_until_ms &&
           share_sessions_has_group(d->owner->service->sessions, d->state->group_id);
}

bool share_readers_add_history(const struct share_partition *sp, struct offset_set *history)
{
    struct offset_set before_peers = { 0 };
    bool is_used = sp->state.has_history;
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        if (d->is_feed) continue; /* it has only copied the records */
        if (!is_peer(d)) {
            is_used |= share_group_add_history(d->state, history);
        } else if (d->state->skipped_offset == 0) {
            is_used = true;
            offset_set_append(&before_peers, 0, (uint64_t)d->first_offset);
        }
    }
    offset_set_add_all(history, &sp->state.history);
    offset_set_add_all(history, &before_peers);
    offset_set_close(&before_peers);
    return is_used;
}

void share_readers_add_queue_history(const struct share_partition *sp, struct offset_set *history)
{
    struct offset_set unfinished = { 0 };
    /* The groups that read a dead letter do not finish it. */
    if (partition_spec(sp->partition)->config.is_dead_letter_topic) return;
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        share_discard_add_group(d, &unfinished);
    struct offset_set finished = offset_set_complement(&unfinished, 0, offset_set_end(&unfinished));
    offset_set_add_all(history, &finished);
    offset_set_add_all(history, &sp->state.history);
    offset_set_close(&finished);
    offset_set_close(&unfinished);
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body);

/* Returns false if __consumer_offsets has no such partition. */
static bool ask(struct share_readers *r, int32_t offsets_partition)
{
    r->call = (struct leader_call){ .partition = offsets_partition,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_reply };
    return lowest_commit_call_start(r->service->opts.channel, r->service->opts.cluster,
                                    partition_spec(r->partition), &r->call);
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct share_readers *r = CONTAINER_OF(call, struct share_readers, call);
    struct partition *p = r->partition;
    struct lowest_commit_reply reply;
    struct reader bytes = reader_of(body);
    lowest_commit_reply_decode(&bytes, 0, NULL, &reply);
    bool is_answered = error == KAFKA_NONE && reader_ok(&bytes) && partition_replica(p) != NULL;
    if (is_answered) {
        int64_t offset = reply.highest_offset >= 0 ? reply.highest_offset : reply.offset;
        if (offset > r->read_offset) r->read_offset = offset;
        if (ask(r, call->partition + 1)) return;
    }
    share_jobs_end(&r->service->jobs);
    r->cb(r, is_answered ? STATUS_OK : STATUS_UNREACHABLE);
    partition_release(p);
}

bool share_readers_start(struct share_readers *r)
{
    if (!ask(r, 0)) return false;
    share_jobs_begin(&r->service->jobs);
    partition_hold(r->partition);
    return true;
}
