/* Fetch reads batches from many partitions, and waits if they have too few:
 *
 * 1. Lay out one part for each partition of the request. In a fetch session, those are the
 *    partitions that the session has not parked (fetch_session.h).
 * 2. Make a pass over the parts in order. A read from disk suspends the pass. A part that has
 *    reached the high watermark becomes idle, and later passes skip it until its partition moves.
 * 3. Respond if there are any records, if the client has to act, or if max_wait_ms has passed. The
 *    session then parks the idle parts.
 * 4. Otherwise watch the partitions, and repeat from step 2 when one moves, at most once per
 *    event-loop iteration. Repeat from step 1 if it was a parked one.
 *
 * With a min_bytes above 1, the first passes only count bytes, from the logs' indexes (fetch_tally.h).
 * When the wait is over, a last pass reads. A waiting Fetch thus holds no records, and never reads
 * any that it would have to read again.
 *
 * A partition that moves during a suspended pass causes another pass. If the memory budget refuses
 * a read from disk, a timer repeats the pass. If the client leaves, nothing is kept.
 *
 * The counting ends when any of these holds:
 *
 * - The tallies reach min_bytes, or the response's share of the memory. A partition whose next
 *   batch exceeds its limit counts as that limit.
 * - The consumer is behind: its offset is in the bucket, or one read from disk cannot bring it
 *   to the end of the partition. Eviction from memory alone does not end a wait.
 * - The client has to act on an error, or max_wait_ms has passed.
 *
 * For read_committed, counts and reads both stop at the last stable offset. */
#include <stdlib.h>

#include "broker/context/context.h"
#include "broker/handlers/advertised.h"
#include "broker/handlers/fetch_budget.h"
#include "broker/handlers/fetch_records.h"
#include "broker/handlers/fetch_session.h"
#include "broker/handlers/fetch_tally.h"
#include "broker/handlers/handlers.h"
#include "broker/handlers/nearest.h"
#include "broker/handlers/silent_brokers.h"
#include "broker/handlers/streams_clients.h"
#include "broker/handlers/target.h"
#include "broker/handlers/transfers.h"
#include "broker/lag/lag.h"
#include "broker/partition/forwarded_batch.h"
#include "broker/partition/partition_arrivals.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_remote.h"
#include "common/base/client_ids.h"
#include "common/rpc/gate.h"
#include "common/rpc/long_poll.h"
#include "common/rpc/throttle.h"
#include "proto/gen/fetch.h"

/* Record batches of one answer, as Kafka's fetch.max.bytes; the first one comes whole, however big. */
enum { ANSWER_BYTES_MAX = 55 << 20 };
/* After so many partitions whose first batch did not fit, the disk is left alone until the next Fetch. */
enum { MISFITS_MAX = 4 };
/* The replica id that kafka-replica-verification sends. */
enum { DEBUGGING_CONSUMER_ID = -2 };
/* A Fetch that waits for memory tries again with exponential backoff. */
enum { RETRY_MIN_MS = 5, RETRY_MAX_MS = 160 };
/* Idle partitions are visited this often, for the changes that call no watch. Whether a follower
 * keeps up, and which replica is nearest, change with time alone. */
enum { REVISIT_MS = 10000, REVISIT_WITH_RACK_MS = 500 };

struct fetch_part {
    struct fetch *fetch;
    const struct fetch_partition *q;
    struct fetch_partition_result *result;
    struct slice topic_name;
    struct uuid topic_id;
    enum kafka_error denial;     /* of its topic, by target_authorize */
    struct partition *partition; /* valid in this turn, and as long as it is read or watched */
    int64_t offset;              /* to read from: the fetch offset, or the end of a trimmed gap */
    struct partition_read read;
    struct fetch_tally *tally; /* that `read` continues, in a counting pass */
    struct partition_watch watch;
    bool has_read;
    bool is_idle; /* it is at the high watermark, and has been watched since `result` was filled */
    bool is_confirmed;      /* a quorum has confirmed the leadership since the request arrived */
    uint64_t idle_until_ms; /* see fetch_idle_until_ms */
    size_t refused_bytes;   /* of its next batch, if that was read and did not fit into memory */
    struct piece *pieces;   /* room for what is found, in every pass the same */
    size_t pieces_max;
    struct fetch_aborted_transaction *aborted; /* from malloc, because every pass has its own */
    struct piece one;                          /* whatever there is of memory: a batch comes */
    struct buf *gap_batch;                     /* see take_gap */
    struct buf *arrivals;                      /* holds result->arrivals */
};

struct fetch {
    struct request *request;
    struct broker *broker;
    struct fetch_request q;
    struct fetch_response a;
    struct fetch_session_link session;
    struct fetch_conditions conditions; /* under which the idle parts were visited */
    /* Holds the parts and the response: the request's arena at first, and `later_layout` once the
     * parts were laid out again. That one is emptied each time, so a long wait cannot exhaust it. */
    struct arena *layout, later_layout;
    struct fetch_part *parts;
    uint32_t parts_n, at; /* at: the partition that the pass reads now */
    uint32_t served;      /* partitions of this pass that may bring something later */
    uint32_t misfits;     /* of this pass */
    uint32_t watched;     /* the first so many are, or have moved */
    bool has_moved;       /* something of this pass, since it was looked at */
    size_t bytes;         /* found in this pass */
    struct fetch_tallies tallies;
    size_t missing_bytes; /* of min_bytes, in a counting pass; 0 ends the counting */
    bool is_counting;     /* passes read no records yet */
    bool is_passing;      /* pass_end will come */
    bool is_reading;      /* a callback of at's read is due */
    bool is_gone, is_over, is_waiting_for_leader, is_waiting_for_room;
    bool is_throttled; /* the client is over its quota, and gets not even a first batch */
    bool has_news;     /* something that the client has to act upon: it must not wait */
    uint64_t started_us;
    uint64_t acl_generation;          /* of the authorizer when this pass began */
    struct partition_confirm confirm; /* instead of at's read */
    struct env_timer deadline;
    struct env_deferred again;
    struct env_timer retry;
    uint64_t retry_ms;
};

static bool lay_out(struct fetch *f);
static void pass_start(struct fetch *f);
static void pass_next(struct fetch *f);
static void on_read(struct partition_read *read, enum status result);
static void on_confirmed(struct partition_confirm *confirm, enum status result);
static void on_change(struct partition_watch *w);
static void on_retry(struct env_timer *t);
static void on_again(struct env_deferred *d);
static void on_deadline(struct env_timer *t);
static void on_gone(struct request *r);

/* ---- answering ---- */

static void part_let_go(struct fetch_part *part)
{
    if (part->has_read) partition_read_close(&part->read);
    part->has_read = false;
    free(part->aborted);
    part->aborted = NULL;
    buf_unref(part->gap_batch);
    part->gap_batch = NULL;
}

static void close_parts(struct fetch *f)
{
    for (uint32_t i = 0; i < f->parts_n; i++) {
        partition_unwatch(&f->parts[i].watch);
        part_let_go(&f->parts[i]);
        buf_unref(f->parts[i].arrivals);
    }
    f->parts_n = 0;
    if (f->layout == &f->later_layout) arena_close(f->layout);
}

static void fetch_close(struct fetch *f)
{
    struct env *env = f->broker->env;
    env_timer_stop(env, &f->deadline);
    env_defer_cancel(&f->again);
    env_timer_stop(env, &f->retry);
    fetch_session_unlink(&f->session);
    fetch_tallies_close(&f->tallies);
    close_parts(f);
}

static void fetch_exceed_memory(struct fetch *f)
{
    fetch_close(f);
    request_hang_up(f->request, "Fetch request exceeds the memory limit of one request");
}

static void park_idle_parts(struct fetch *f)
{
    if (!fetch_session_is_linked(&f->session)) return;
    for (const struct fetch_part *part = f->parts; part < f->parts + f->parts_n; part++)
        if (part->is_idle)
            fetch_session_park(&f->session, part->topic_name, part->topic_id, part->q->index,
                               part->partition);
}

/* Only when the answer leaves: the texts are the cluster's, and the next image replaces them. */
static void hint_endpoint(struct fetch *f, int32_t leader_id)
{
    const struct cluster_broker *cb = cluster_broker(f->broker->cluster, leader_id);
    const struct cluster_listener *cl = cb != NULL && f->request->caller != NULL
                                            ? cluster_listener(cb, f->request->caller->listener)
                                            : NULL;
    if (cl == NULL) return;
    for (uint32_t i = 0; i < f->a.node_endpoints.n; i++) {
        if (f->a.node_endpoints.at[i].node_id == leader_id) return;
    }
    struct fetch_node_endpoint *e = &f->a.node_endpoints.at[f->a.node_endpoints.n++];
    cl = advertised_listener(f->request, leader_id, cl);
    fetch_node_endpoint_init(e);
    e->node_id = leader_id;
    e->host = slice_of_text(cl->host);
    e->port = cl->port;
    e->rack = cb->rack[0] != '\0' ? slice_of_text(cb->rack) : SLICE_NULL;
}

static void fetch_answer(struct fetch *f)
{
    struct request *r = f->request;
    bool counts_idle = transfer_samples_idle_reads(r);
    for (uint32_t i = 0; i < f->parts_n; i++) {
        const struct fetch_partition_result *result = f->parts[i].result;
        size_t size_bytes = records_size_bytes(&result->records);
        if (size_bytes > 0 || (counts_idle && result->error_code == KAFKA_NONE))
            transfer_count(f->broker, r, f->parts[i].topic_name,
                           &(struct activity_transfer){
                               ACTIVITY_READ, f->parts[i].topic_id, result->index, size_bytes,
                               .has_offset = true, .offset = f->parts[i].q->fetch_offset },
                           0);
        if (result->current_leader.leader_id >= 0)
            hint_endpoint(f, result->current_leader.leader_id);
    }
    struct writer w;
    fetch_session_answer(f->broker->fetch_sessions, &r->principal, &f->q, request_version(r), &f->a,
                         env_now_ms(f->broker->env));
    park_idle_parts(f);
    request_encode_response(r, &w, &f->a);
    fetch_close(f); /* the answer holds its own references */
    request_answer(r, &w);
}

/* As in Kafka a topic that does not exist lets the others wait: whoever keeps asking for it after its
 * deletion would never pause. */
static void part_fail(struct fetch_part *part, enum kafka_error error, const struct target *t)
{
    struct fetch *f = part->fetch;
    /* Clients below version 6 do not know this error, and would not retry it. */
    if (error == KAFKA_STORAGE_ERROR && request_version(f->request) < 6)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    part->result->error_code = (int16_t)error;
    part->result->high_watermark = part->result->last_stable_offset = -1;
    part->result->log_start_offset = -1;
    f->has_news = f->has_news || t->partition != NULL;
    if (error != KAFKA_NOT_LEADER_OR_FOLLOWER && error != KAFKA_FENCED_LEADER_EPOCH) return;
    /* The field exists from version 12, but the leader's address only from 16 (KIP-951). kafka-python
     * raises an error when it is sent to a broker that it does not know. */
    if (request_version(f->request) < 16) return;
    target_leader(t, part->q->current_leader_epoch, &part->result->current_leader.leader_id,
                  &part->result->current_leader.leader_epoch);
}

static void result_reset(struct fetch_part *part)
{
    part->is_idle = false;
    part->idle_until_ms = 0;
    fetch_partition_result_init(part->result);
    part->result->index = part->q->index;
    part->result->high_watermark = -1;
    part->result->aborted_transactions.is_null = part->fetch->q.isolation_level == 0;
    part_let_go(part);
}

static void tell_ends(struct fetch_part *part, uint64_t log_start_offset,
                      uint64_t last_stable_offset, uint64_t high_watermark)
{
    ASSERT(last_stable_offset <= high_watermark);
    part->result->high_watermark = (int64_t)high_watermark;
    part->result->last_stable_offset = (int64_t)last_stable_offset;
    part->result->log_start_offset = (int64_t)log_start_offset;
}

/* For a mirror. Its last record is included, because its new leader may lack the time of that. */
static void tell_arrivals(struct fetch_part *part, int64_t end_offset)
{
    if (!part->fetch->q.wants_arrivals || part->partition == NULL) return;
    uint64_t from_offset = part->q->fetch_offset > 0 ? (uint64_t)part->q->fetch_offset - 1 : 0;
    buf_unref(part->arrivals);
    part->arrivals = partition_export_arrivals(part->partition, from_offset, (uint64_t)end_offset,
                                               env_wall_ms(part->fetch->broker->env));
    part->result->arrivals = buf_slice(part->arrivals);
    part->result->gap_first_offset = partition_gap(part->partition).first_offset;
    part->result->gap_end_offset = partition_gap(part->partition).end_offset;
}

/* The response may end before the read does. */
static void tell_aborted(struct fetch_part *part, uint64_t end_offset)
{
    const struct aborted_lookup *found = &part->read.aborted;
    if (found->n == 0) return;
    part->aborted = calloc(found->n, sizeof *part->aborted);
    ASSERT(part->aborted != NULL);
    uint32_t n = 0;
    for (size_t i = 0; i < found->n; i++) {
        if (found->rows[i].first_offset >= end_offset) continue;
        part->aborted[n].producer_id = found->rows[i].producer_id;
        part->aborted[n++].first_offset = (int64_t)found->rows[i].first_offset;
    }
    part->result->aborted_transactions.at = part->aborted;
    part->result->aborted_transactions.n = n;
}

/* ---- authorization ---- */

/* Runs before every pass, so it also covers a Fetch that waited and the partitions of a session. */
static void authorize_parts(struct fetch *f)
{
    struct fetch_part *part = f->parts;
    f->acl_generation = authorizer_generation(service_authorizer(f->request->service));
    for (uint32_t i = 0; i < f->q.topics.n; i++) {
        const struct fetch_topic *topic = &f->q.topics.at[i];
        enum kafka_error denial =
            target_authorize(f->request, ACL_OP_READ, topic->name, topic->topic_id);
        for (uint32_t j = 0; j < topic->partitions.n; j++) (part++)->denial = denial;
    }
}

static void part_deny(struct fetch_part *part)
{
    result_reset(part);
    part->partition = NULL;
    part_fail(part, part->denial, &(struct target){ .error = part->denial });
}

/* The ACLs may have changed while the pass waited for the disk. */
static void withhold_revoked_parts(struct fetch *f)
{
    if (f->acl_generation == authorizer_generation(service_authorizer(f->request->service))) return;
    authorize_parts(f);
    for (uint32_t i = 0; i < f->parts_n; i++)
        if (f->parts[i].denial != KAFKA_NONE) part_deny(&f->parts[i]);
}

/* ---- a pass over the partitions ---- */

static bool may_wait_for_leader(const struct fetch *f)
{
    uint64_t waited_us = env_now_us(f->broker->env) - f->started_us;
    return !f->is_over && waited_us < PARTITION_READY_WAIT_MS * 1000;
}

/* KIP-320: the reader's last epoch ends before its offset here, so it has read what is not ours. Of a follower's
 * last epoch that cannot be said: it goes on, or another has begun, where the follower has not heard of it yet. */
static bool has_diverged(struct fetch_part *part, const struct target *t)
{
    uint32_t epoch;
    uint64_t end_offset;
    /* its session may remember the epoch from a request of a later version */
    if (request_version(part->fetch->request) < 12) return false;
    if (part->q->last_fetched_epoch < 0 ||
        !partition_position_epoch_end(part->partition, (uint32_t)part->q->last_fetched_epoch,
                                      &epoch, &end_offset))
        return false;
    if (epoch == (uint32_t)part->q->last_fetched_epoch &&
        end_offset >= (uint64_t)part->q->fetch_offset)
        return false;
    if (t->facts.is_following && end_offset == t->facts.high_watermark) return false;
    part->result->diverging_epoch.epoch = (int32_t)epoch;
    part->result->diverging_epoch.end_offset = (int64_t)end_offset;
    part->fetch->has_news = true;
    return true;
}

/* `read_bytes` have just been read for this response and are not yet part of f->bytes. */
static struct fetch_budget budget_of(const struct fetch *f, size_t read_bytes)
{
    const struct account *account = &f->broker->node.account;
    const struct connection *connection = request_connection(f->request);
    size_t own_bytes = f->bytes + read_bytes;
    return (struct fetch_budget){
        .limit_bytes = account->limit_bytes,
        .used_bytes = account->used_bytes > own_bytes ? account->used_bytes - own_bytes : 0,
        .unsent_bytes = connection != NULL ? connection_out_bytes(connection) : 0,
        .drain_ms = connection != NULL ? connection_drain_ms(connection) : UINT64_MAX,
    };
}

/* What the client's limits leave for this partition. */
static size_t requested_room(const struct fetch *f, const struct fetch_part *part)
{
    size_t limit = f->q.max_bytes < 0 ? 0 : (size_t)f->q.max_bytes;
    size_t left = f->bytes < limit ? limit - f->bytes : 0;
    size_t own = part->q->max_bytes < 0 ? 0 : (size_t)part->q->max_bytes;
    return own < left ? own : left;
}

/* The share is computed again for each partition, because other responses grow meanwhile. */
static size_t room_for(const struct fetch *f, const struct fetch_part *part)
{
    struct fetch_budget budget = budget_of(f, 0);
    size_t share = fetch_budget_share(&budget), requested = requested_room(f, part);
    size_t left = f->bytes < share ? share - f->bytes : 0;
    return requested < left ? requested : left;
}

static void make_room(struct fetch_part *part, size_t pieces)
{
    if (part->pieces == NULL) {
        part->pieces = &part->one;
        part->pieces_max = 1;
    }
    if (pieces <= part->pieces_max) return;
    size_t max = pieces > 2 * part->pieces_max ? pieces : 2 * part->pieces_max;
    struct piece *more = arena_array(part->fetch->layout, max, sizeof *more);
    if (more == NULL) return; /* then it is less */
    part->pieces = more;
    part->pieces_max = max;
}

/* What one partition contributes to the response. */
struct taken {
    size_t pieces_n, bytes;
    uint64_t end_offset; /* where the consumer continues */
    bool is_cut_short;   /* a batch that was read did not fit */
};

/* A redrive reaches only its share group. Mirrors, the CLI and the console must see the log as it is. */
static bool is_hidden(const struct fetch *f, const struct entry *e)
{
    return forwarded_batch_is_addressed(e->piece.slice) &&
           !client_id_is_own(f->request->header.client_id);
}

/* Such a consumer must not step over lost records. */
static bool fills_store(const struct fetch *f)
{
    return streams_client_fills_stores(f->request->header.client_id);
}

/* Batches without records are left out. Clients step over the gap when they see the next batch, but
 * kafka-go repeats records after an empty batch that ends a response, and fails on two in a row. */
static struct taken take_batches(struct fetch_part *part)
{
    const struct rlog_read *read = &part->read.entries;
    struct taken taken = { 0 };
    for (size_t i = 0; i < read->n; i++) {
        const struct entry *e = &read->entries[i];
        if (e->piece.slice.n == BATCH_HEADER_BYTES) continue;
        if (is_hidden(part->fetch, e)) continue;
        bool is_first = part->fetch->bytes == 0 && taken.pieces_n == 0;
        bool fits = is_first || taken.bytes + e->piece.slice.n <= part->read.bytes_max;
        taken.is_cut_short = !fits || !fetch_records_append(part->pieces, &taken.pieces_n,
                                                            part->pieces_max, e->piece);
        if (taken.is_cut_short) break;
        taken.bytes += e->piece.slice.n;
        taken.end_offset = entry_offset_end(e);
    }
    return taken;
}

/* Only empty batches follow the fetch offset. The consumer must still get to the end of the log, or
 * its lag would never be zero and an application that reads to the end would wait for ever. */
static struct taken take_gap(struct fetch_part *part)
{
    const struct rlog_read *read = &part->read.entries;
    const struct entry *last = &read->entries[read->n - 1];
    uint64_t end_offset = entry_offset_end(last);
    uint64_t gap_offset = (uint64_t)partition_gap(part->partition).first_offset;
    /* A position inside the partition's gap would make Streams discard a good store. */
    if (part->read.offset < gap_offset && gap_offset < end_offset && fills_store(part->fetch))
        end_offset = gap_offset;
    part->gap_batch = fetch_records_gap_batch(request_version(part->fetch->request),
                                              part->read.offset, end_offset, last->term);
    struct slice bytes = buf_slice(part->gap_batch);
    if (part->fetch->bytes > 0 && bytes.n > part->read.bytes_max)
        return (struct taken){ .is_cut_short = true };
    part->pieces[0] = (struct piece){ part->gap_batch, bytes };
    return (struct taken){ .pieces_n = 1, .bytes = bytes.n, .end_offset = end_offset };
}

/* Takes what was read into the answer; the first non-empty partition brings at least one batch with records
 * (KIP-74), later ones only what fits. */
static void part_take(struct fetch_part *part, enum status result)
{
    struct fetch *f = part->fetch;
    tell_ends(part, part->read.log_start_offset, part->read.last_stable_offset,
              part->read.high_watermark);
    if (result != STATUS_OK) {
        struct target t;
        target_find(f->broker, part->topic_name, part->topic_id, part->q->index, -1, &t);
        bool had_news = f->has_news;
        part_fail(part, kafka_error_of(result, false), &t);
        /* A failure of the bucket lasts, and consumers would repeat the Fetch without a pause. */
        if (part->read.is_remote) f->has_news = had_news;
        return;
    }
    const struct rlog_read *e = &part->read.entries;
    make_room(part, e->n);
    struct taken taken = take_batches(part);
    if (taken.pieces_n > 0)
        tell_aborted(part, taken.end_offset);
    else if (e->n > 0 && !taken.is_cut_short)
        taken = take_gap(part);
    part->result->records = (struct records){ .at = part->pieces, .n = (uint32_t)taken.pieces_n };
    if (taken.pieces_n > 0) tell_arrivals(part, (int64_t)taken.end_offset);
    f->bytes += taken.bytes;
    if (taken.pieces_n > 0 || e->n == 0) return;
    f->misfits += f->bytes > 0;
    part_let_go(part);
}

/* A follower serves only consumers that sent a rack id (KIP-392), and tools that compare replicas.
 * Any other client has come by mistake, and would take this log's end for the partition's. */
static void part_find(struct fetch_part *part, struct target *t)
{
    struct fetch *f = part->fetch;
    bool wants_any_replica = f->q.rack_id.n > 0 || f->q.replica_id == DEBUGGING_CONSUMER_ID ||
                             f->q.replica_state.replica_id == DEBUGGING_CONSUMER_ID;
    (wants_any_replica ? target_find_to_read : target_find)(f->broker, part->topic_name,
                                                            part->topic_id, part->q->index,
                                                            part->q->current_leader_epoch, t);
    part->partition = t->hosted;
}

/* Nothing is read for who has a replica nearer than this leader: it is told so at once. */
static bool is_sent_on(struct fetch_part *part, const struct target *t)
{
    struct fetch *f = part->fetch;
    const struct caller *caller = f->request->caller;
    uint64_t offset = (uint64_t)part->q->fetch_offset;
    if (caller == NULL || !t->facts.is_serving || offset < t->facts.log_start_offset ||
        offset > t->facts.high_watermark)
        return false;
    part->result->preferred_read_replica =
        nearest_replica(f->broker, t, f->q.rack_id, caller->listener, offset);
    f->has_news |= part->result->preferred_read_replica >= 0;
    return part->result->preferred_read_replica >= 0;
}

/* kafkajs stays for five minutes with the replica that it was sent to, whatever error that one answers, and
 * joins its consumer group again after each. It does go where it is sent next. Clients of version 12 and
 * later leave a replica after an error. */
static bool is_sent_to_leader(struct fetch_part *part, const struct target *t)
{
    struct fetch *f = part->fetch;
    int32_t leader, epoch;
    if (f->q.rack_id.n == 0 || request_version(f->request) >= 12 ||
        t->error != KAFKA_NOT_LEADER_OR_FOLLOWER)
        return false;
    target_leader(t, part->q->current_leader_epoch, &leader, &epoch);
    if (!mesh_is_up(f->broker->node.mesh, (struct process_id){ leader, PROCESS_BROKER }))
        return false; /* nor would it leave a dead one; our own id is nobody's link */
    /* The high watermark stays -1, because this replica does not know it. */
    part->result->preferred_read_replica = leader;
    f->has_news = true;
    return true;
}

static bool is_in_range(const struct fetch_part *part, const struct target *t)
{
    uint64_t offset = (uint64_t)part->offset;
    return offset >= t->facts.log_start_offset && offset <= t->facts.offset_end;
}

/* A full partition counts as its limit, which smaller batches would have reached. */
static void part_credit(struct fetch_part *part)
{
    struct fetch *f = part->fetch;
    size_t bytes = part->tally->bytes, room = requested_room(f, part);
    if (part->tally->is_full && bytes < room) bytes = room;
    f->missing_bytes -= bytes < f->missing_bytes ? bytes : f->missing_bytes;
}

/* After a failure or without memory, the reading pass decides what the client gets. */
static void part_take_sizes(struct fetch_part *part, enum status result)
{
    const struct partition_read *read = &part->read;
    if (result == STATUS_OK && !read->entries.is_on_disk) {
        fetch_tally_add(part->tally, read->entries.entries, read->entries.n,
                        read->is_read_committed ? read->last_stable_offset : read->high_watermark);
        part_credit(part);
    } else {
        part->fetch->missing_bytes = 0;
    }
    part_let_go(part);
}

/* Returns false if the index is being read. A consumer that one read cannot bring to the end of
 * the partition is behind, and does not wait for more. */
static bool part_count(struct fetch_part *part, const struct target *t)
{
    struct fetch *f = part->fetch;
    bool is_read_committed = f->q.isolation_level != 0;
    uint64_t end_offset = is_read_committed ? t->facts.last_stable_offset : t->facts.high_watermark;
    struct fetch_position from = { t->topic->topic_id, part->q->index, (uint64_t)part->offset };
    bool may_wait =
        is_in_range(part, t) && partition_read_reaches(part->partition, from.offset, end_offset);
    part->tally = may_wait ? fetch_tallies_get(&f->tallies, from, &f->request->arena) : NULL;
    if (part->tally == NULL) {
        f->missing_bytes = 0;
        return true;
    }
    size_t counted = part->tally->bytes, room = requested_room(f, part);
    if (room > f->missing_bytes) room = f->missing_bytes;
    if (part->tally->is_full || part->tally->end_offset >= end_offset || counted > room) {
        part_credit(part);
        return true;
    }
    struct fetch_budget budget = budget_of(f, 0);
    part->read = (struct partition_read){ .offset = part->tally->end_offset,
                                          .bytes_max = room - counted,
                                          .memory_only = !fetch_budget_admits(&budget, 0),
                                          .sizes_only = true,
                                          .is_read_committed = is_read_committed,
                                          .skips_download = true,
                                          .cb = on_read };
    part->has_read = true;
    enum status result;
    if (!partition_read_start(part->partition, &part->read, &result)) return false;
    part_take_sizes(part, result);
    return true;
}

/* Streams 4.4 hangs, and keeps the store, if a global store is out of range while it is loaded. That
 * consumer is therefore moved far beyond the log's end. The loading ends, and its next Fetch fails. */
static void reject_stale_store(struct fetch_part *part, const struct target *t)
{
    struct fetch *f = part->fetch;
    if (!streams_client_is_global(f->request->header.client_id)) {
        part_fail(part, KAFKA_OFFSET_OUT_OF_RANGE, t);
    } else if (f->is_counting) {
        f->missing_bytes = 0;
    } else {
        uint64_t offset = (uint64_t)partition_gap(part->partition).end_offset + (UINT64_C(1) << 48);
        tell_ends(part, t->facts.log_start_offset, t->facts.last_stable_offset,
                  t->facts.high_watermark);
        part->gap_batch =
            fetch_records_gap_batch(request_version(f->request), offset, offset + 1, t->facts.term);
        part->one = (struct piece){ part->gap_batch, buf_slice(part->gap_batch) };
        part->result->records = (struct records){ .at = &part->one, .n = 1 };
        f->bytes += part->one.slice.n;
    }
}

/* True: done in this turn. */
static bool part_read(struct fetch_part *part)
{
    struct fetch *f = part->fetch;
    struct target t;
    if (part->denial != KAFKA_NONE) {
        part_deny(part);
        return true;
    }
    if (part->is_idle) {
        f->served++;
        return true;
    }
    fetch_sessions_count_visit(f->broker->fetch_sessions);
    result_reset(part);
    part_find(part, &t);
    if (t.is_about_to_serve && may_wait_for_leader(f)) {
        /* A new leader has no high watermark until it commits an entry of its own term. The Fetch
         * waits for that; the error is sent only if other partitions end the wait first. */
        bool had_news = f->has_news;
        part_fail(part, KAFKA_NOT_LEADER_OR_FOLLOWER, &t);
        f->has_news = had_news;
        f->is_waiting_for_leader = true;
        return true;
    }
    if (t.error != KAFKA_NONE) {
        if (!is_sent_to_leader(part, &t)) part_fail(part, t.error, &t);
        return true;
    }
    if (partition_is_restoring(part->partition)) {
        f->served++;
        part_fail(part, KAFKA_NOT_LEADER_OR_FOLLOWER, &(struct target){ .error = KAFKA_NONE });
        return true;
    }
    /* The source of a mirror may have the offset. */
    if (part->q->fetch_offset > (int64_t)t.facts.offset_end &&
        partition_check_writable(part->partition) != STATUS_OK) {
        f->served++;
        part_fail(part, KAFKA_OFFSET_NOT_AVAILABLE, &t);
        return true;
    }
    /* A reset would race with the first new record. A mirror must learn that its records are lost. */
    bool awaits_gap =
        !f->q.wants_arrivals && partition_gap_awaits(part->partition, part->q->fetch_offset);
    part->offset = partition_gap_skip_trimmed(part->partition, part->q->fetch_offset);
    struct offset_gap gap = partition_gap(part->partition);
    int64_t offset = part->q->fetch_offset;
    if (gap.first_offset <= offset && offset < gap.end_offset && fills_store(f)) {
        if (offset != gap.first_offset && offset != (int64_t)t.facts.log_start_offset) {
            f->served++;
            reject_stale_store(part, &t);
            return true;
        }
        /* This store lacks nothing, and crosses the gap in one step once all of it is open. */
        awaits_gap = (int64_t)t.facts.high_watermark < gap.end_offset;
        if (!awaits_gap && part->offset < gap.end_offset) part->offset = gap.end_offset - 1;
    }
    /* A consumer that is told OFFSET_OUT_OF_RANGE resets its position, and this leader may be
     * deposed without knowing it. The consumer may then have read that far from its successor. */
    if (t.facts.is_serving && part->q->fetch_offset > (int64_t)t.facts.offset_end &&
        !part->is_confirmed && !awaits_gap) {
        if (f->is_counting) { /* The reading pass confirms. */
            f->missing_bytes = 0;
            return true;
        }
        f->confirm.cb = on_confirmed;
        partition_confirm_start(part->partition, &f->confirm);
        return false;
    }
    f->served++;
    bool is_behind = t.facts.is_following && part->q->fetch_offset > (int64_t)t.facts.offset_end;
    if (part->q->fetch_offset < 0 || (is_behind && !awaits_gap)) { /* the leader may have it */
        part_fail(part, is_behind ? KAFKA_OFFSET_NOT_AVAILABLE : KAFKA_OFFSET_OUT_OF_RANGE, &t);
        return true;
    }
    tell_ends(part, t.facts.log_start_offset, t.facts.last_stable_offset, t.facts.high_watermark);
    tell_arrivals(part, part->q->fetch_offset);
    reader_notes_fetch(lag_reader_notes(f->broker->lag), f->request, part->partition, part->offset,
                       (int64_t)t.facts.log_start_offset);
    if (is_sent_on(part, &t) || has_diverged(part, &t)) return true;
    if (awaits_gap ||
        ((uint64_t)part->q->fetch_offset == t.facts.high_watermark && is_in_range(part, &t))) {
        part->result->records = (struct records){ .n = 0 };
        part->is_idle = true;
        part->idle_until_ms = fetch_idle_until_ms_from(part->partition, &t.facts);
        partition_watch(part->partition, &part->watch);
        return true;
    }
    if (f->is_counting) return part_count(part, &t);
    size_t room = room_for(f, part);
    bool has_room = room > 0 || (f->bytes == 0 && !f->is_throttled);
    if (!has_room && is_in_range(part, &t)) return true;
    struct fetch_budget budget = budget_of(f, 0);
    bool memory_only =
        f->misfits >= MISFITS_MAX || !fetch_budget_admits(&budget, f->bytes + part->refused_bytes);
    part->read = (struct partition_read){ .offset = (uint64_t)part->offset,
                                          .bytes_max = room,
                                          .memory_only = memory_only,
                                          .is_read_committed = f->q.isolation_level != 0,
                                          .skips_download = true,
                                          .cb = on_read };
    part->has_read = true;
    enum status result;
    if (!partition_read_start(part->partition, &part->read, &result)) return false;
    f->is_waiting_for_room |= part->read.entries.is_on_disk;
    part_take(part, result);
    return true;
}

/* The session id spreads the periodic visits of different sessions over time. */
static struct fetch_conditions conditions_now(const struct fetch *f)
{
    uint64_t period_ms = f->q.rack_id.n > 0 ? REVISIT_WITH_RACK_MS : REVISIT_MS;
    return (struct fetch_conditions){
        .metadata_version = cluster_version(f->broker->cluster),
        .acl_generation = authorizer_generation(service_authorizer(f->request->service)),
        .groups = f->request->principal.groups,
        .period = (env_now_ms(f->broker->env) + (uint32_t)f->q.session_id) / period_ms,
    };
}

static bool lay_out_again(struct fetch *f)
{
    close_parts(f);
    f->layout = &f->later_layout;
    arena_init(f->layout, f->request->arena.limit_bytes);
    f->layout->account = f->request->arena.account;
    return fetch_session_list(&f->session, &f->q.topics, f->layout) && lay_out(f);
}

/* Decides which partitions the next pass visits. Returns false if they exceed the memory limit. */
static bool choose_parts(struct fetch *f)
{
    struct fetch_conditions now = conditions_now(f);
    bool has_changed = !fetch_conditions_equal(&now, &f->conditions);
    f->conditions = now;
    /* The clock is read afresh, because this very iteration may have stalled. */
    uint64_t now_ms = env_clock_us(f->broker->env) / 1000;
    if (fetch_session_has_unparked(&f->session, &now, now_ms)) return lay_out_again(f);
    for (struct fetch_part *part = f->parts; part < f->parts + f->parts_n; part++) {
        if (part->is_idle && part->idle_until_ms <= now_ms)
            part->idle_until_ms = fetch_idle_until_ms(part->partition);
        if (has_changed || part->idle_until_ms <= now_ms) part->is_idle = false;
        if (!part->is_idle) partition_unwatch(&part->watch);
    }
    return true;
}

/* The response cannot exceed its share of the memory, so it does not wait for more. */
static size_t awaited_bytes(const struct fetch *f)
{
    struct fetch_budget budget = budget_of(f, 0);
    size_t share = fetch_budget_share(&budget);
    return (size_t)f->q.min_bytes < share ? (size_t)f->q.min_bytes : share;
}

static void pass_start(struct fetch *f)
{
    if (!choose_parts(f)) {
        fetch_exceed_memory(f);
        return;
    }
    f->is_passing = true;
    f->at = 0;
    ASSERT(f->bytes == 0); /* a pass that has found records is the last */
    if (f->is_over) f->is_counting = false;
    if (f->is_counting) f->missing_bytes = awaited_bytes(f);
    f->served = f->misfits = 0;
    f->has_news = f->is_waiting_for_leader = f->is_waiting_for_room = false;
    f->has_moved = false;
    env_timer_stop(f->broker->env, &f->retry);
    f->watched = 0;
    authorize_parts(f);
    pass_next(f);
}

/* Those that this pass has looked at, before the turn ends: what moves later is noticed, and what ends is
 * not touched any more. Who will be answered after this pass, or makes another, need not know. */
static void watch_seen(struct fetch *f, uint32_t seen)
{
    if (f->has_news || f->is_over || f->has_moved) return;
    for (; f->watched < seen; f->watched++) {
        struct fetch_part *part = &f->parts[f->watched];
        if (part->partition != NULL) partition_watch(part->partition, &part->watch);
    }
}

/* During a pass this only marks the Fetch, and pass_end starts the next one. */
static void look_again(struct fetch *f)
{
    f->has_moved = true;
    if (!f->is_passing) env_defer(f->broker->env, &f->again, on_again);
}

static void set_deadline(struct fetch *f)
{
    uint64_t wait_ms = (uint64_t)f->q.max_wait_ms;
    if (env_timer_is_running(&f->deadline)) return;
    if (f->is_waiting_for_leader && wait_ms > PARTITION_READY_WAIT_MS)
        wait_ms = PARTITION_READY_WAIT_MS;
    long_poll_start(f->request, &f->deadline, wait_ms, on_deadline);
}

static void fetch_wait(struct fetch *f)
{
    set_deadline(f);
    if (f->has_moved) {
        look_again(f);
        return;
    }
    watch_seen(f, f->parts_n);
    if (!f->is_waiting_for_room) return;
    env_timer_start(f->broker->env, &f->retry, f->retry_ms, on_retry);
    if (f->retry_ms < RETRY_MAX_MS) f->retry_ms *= 2;
}

static void pass_end(struct fetch *f)
{
    f->is_passing = false;
    withhold_revoked_parts(f);
    bool enough = f->is_counting ? f->missing_bytes == 0 : f->bytes > 0;
    bool may_get_more = f->served > 0 || fetch_session_has_parked(&f->session);
    bool in_vain = (f->q.min_bytes <= 0 || !may_get_more) && !f->is_waiting_for_leader;
    bool is_due = enough || in_vain || f->has_news || f->is_over || f->q.max_wait_ms == 0;
    if (!is_due) {
        fetch_wait(f);
    } else if (f->is_counting) {
        f->is_counting = false;
        look_again(f);
    } else {
        fetch_answer(f);
    }
}

static void pass_next(struct fetch *f)
{
    for (; f->at < f->parts_n && (!f->is_counting || f->missing_bytes > 0); f->at++) {
        if (!part_read(&f->parts[f->at])) {
            f->is_reading = true;
            watch_seen(f, f->at + 1);
            return;
        }
    }
    pass_end(f);
}

/* The first batch of a response may exceed its share, and its size is known only after the read.
 * If the budget does not admit it, it is dropped and not read again until it would fit. */
static bool part_refuse_oversized(struct fetch_part *part)
{
    struct fetch *f = part->fetch;
    const struct rlog_read *read = &part->read.entries;
    size_t size_bytes = 0;
    for (size_t i = 0; i < read->n; i++) size_bytes += read->entries[i].piece.slice.n;
    struct fetch_budget budget = budget_of(f, size_bytes);
    if (f->bytes > 0 || size_bytes <= part->read.bytes_max ||
        fetch_budget_admits(&budget, size_bytes))
        return false;
    part->refused_bytes = size_bytes;
    part_let_go(part);
    f->is_waiting_for_room = true;
    return true;
}

/* Returns false if the client has left meanwhile, which ends the Fetch. */
static bool pass_resume(struct fetch *f)
{
    f->is_reading = false;
    if (!f->is_gone) return true;
    fetch_close(f);
    request_drop(f->request);
    return false;
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct fetch *f = CONTAINER_OF(confirm, struct fetch, confirm);
    struct fetch_part *part = &f->parts[f->at];
    if (!pass_resume(f)) return;
    part->is_confirmed = result == STATUS_OK;
    if (!part->is_confirmed) {
        struct target t;
        part_find(part, &t);
        part_fail(part, KAFKA_NOT_LEADER_OR_FOLLOWER, &t);
        f->at++;
    }
    pass_next(f);
}

static void on_read(struct partition_read *read, enum status result)
{
    struct fetch_part *part = CONTAINER_OF(read, struct fetch_part, read);
    struct fetch *f = part->fetch;
    if (!pass_resume(f)) return;
    if (f->is_counting) {
        part_take_sizes(part, result);
        /* The disk has more than the partition's limit. Waiting would only add to that backlog. */
        if (part->tally->is_full) f->missing_bytes = 0;
    } else if (result != STATUS_OK || !part_refuse_oversized(part)) {
        part_take(part, result);
    }
    f->at++;
    pass_next(f);
}

/* ---- waiting ---- */

static void on_change(struct partition_watch *w)
{
    struct fetch_part *part = CONTAINER_OF(w, struct fetch_part, watch);
    part->is_idle = false;
    look_again(part->fetch);
}

/* A Fetch that has lost its session cannot learn of the parked partitions, and must not wait. */
static void on_session_change(struct fetch_session_link *link)
{
    struct fetch *f = CONTAINER_OF(link, struct fetch, session);
    if (!fetch_session_is_linked(link)) f->is_over = true;
    look_again(f);
}

static void on_retry(struct env_timer *t)
{
    look_again(CONTAINER_OF(t, struct fetch, retry));
}

static void on_again(struct env_deferred *d)
{
    struct fetch *f = CONTAINER_OF(d, struct fetch, again);
    ASSERT(!f->is_passing);
    pass_start(f);
}

static void on_deadline(struct env_timer *t)
{
    struct fetch *f = CONTAINER_OF(t, struct fetch, deadline);
    f->is_over = true;
    if (f->is_reading) return; /* pass_end ends the wait */
    env_defer_cancel(&f->again);
    pass_start(f);
}

static void on_gone(struct request *r)
{
    struct fetch *f = r->user;
    f->is_gone = true;
    if (f->is_reading) return; /* its callback ends it */
    fetch_close(f);
    request_drop(r);
}

/* ---- the request ---- */

static bool lay_out(struct fetch *f)
{
    struct arena *a = f->layout;
    fetch_response_init(&f->a);
    uint32_t n = 0;
    for (uint32_t i = 0; i < f->q.topics.n; i++) n += f->q.topics.at[i].partitions.n;
    f->parts = arena_array(a, n, sizeof *f->parts);
    bool fits = f->parts != NULL && fetch_topic_result_array_init(&f->a.topics, a, f->q.topics.n) &&
                fetch_node_endpoint_array_init(&f->a.node_endpoints, a, n);
    if (!fits) return false;
    f->a.node_endpoints.n = 0;
    for (uint32_t i = 0; i < f->q.topics.n; i++) {
        const struct fetch_topic *topic = &f->q.topics.at[i];
        struct fetch_topic_result *result = &f->a.topics.at[i];
        result->name = topic->name;
        result->topic_id = topic->topic_id;
        if (!fetch_partition_result_array_init(&result->partitions, a, topic->partitions.n))
            return false;
        for (uint32_t j = 0; j < topic->partitions.n; j++) {
            struct fetch_part *part = &f->parts[f->parts_n++];
            part->fetch = f;
            part->q = &topic->partitions.at[j];
            part->result = &result->partitions.at[j];
            part->result->index = part->q->index;
            part->topic_name = topic->name;
            part->topic_id = topic->topic_id;
            part->watch.cb = on_change;
        }
    }
    return true;
}

static enum kafka_error take_request(struct fetch *f)
{
    if (f->q.replica_id >= 0 || f->q.replica_state.replica_id >= 0)
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED; /* nobody fetches as a replica here */
    return fetch_session_begin(f->broker->fetch_sessions, &f->request->principal, &f->q,
                               request_version(f->request), &f->request->arena,
                               env_now_ms(f->broker->env));
}

static void refuse(struct fetch *f, enum kafka_error error)
{
    f->a.error_code = (int16_t)error;
    for (uint32_t i = 0; i < f->parts_n; i++) {
        f->parts[i].result->error_code = (int16_t)error;
        f->parts[i].result->high_watermark = -1;
    }
    fetch_answer(f);
}

void handle_fetch(struct request *take_r)
{
    if (silent_brokers_interrupt_fetch(broker_of(take_r)->silent_brokers, take_r)) return;
    struct fetch *f = arena_alloc(&take_r->arena, sizeof *f);
    f->request = take_r;
    f->broker = broker_of(take_r);
    f->started_us = env_now_us(f->broker->env);
    f->retry_ms = RETRY_MIN_MS;
    f->layout = &take_r->arena;
    f->q = *REQUEST_DECODED(take_r, fetch);
    enum kafka_error error = take_request(f);
    if (!lay_out(f)) {
        fetch_exceed_memory(f);
        return;
    }
    int32_t quota_bytes = request_fetch_bytes_max(take_r);
    f->is_throttled = quota_bytes == 0;
    if (f->q.max_wait_ms < 0 || f->is_throttled) f->q.max_wait_ms = 0;
    f->q.max_wait_ms = gate_limit_wait_ms(f->request, f->q.max_wait_ms);
    if (f->q.max_bytes > quota_bytes) f->q.max_bytes = quota_bytes;
    if (f->q.max_bytes > ANSWER_BYTES_MAX) f->q.max_bytes = ANSWER_BYTES_MAX; /* P13 */
    if (f->q.min_bytes > f->q.max_bytes) f->q.min_bytes = f->q.max_bytes;     /* more never comes */
    if (error != KAFKA_NONE) {
        refuse(f, error);
        return;
    }
    f->is_counting = f->q.min_bytes > 1 && f->q.max_wait_ms > 0;
    f->session.cb = on_session_change;
    fetch_session_link(f->broker->fetch_sessions, &take_r->principal, &f->q, &f->session);
    take_r->user = f;
    take_r->on_gone = on_gone;
    pass_start(f);
}
