/* 1. Note the log's offsets, and what is known of each reader's client.
 * 2. If a reader is behind, queue the call. The broker runs one of these searches at a time.
 * 3. For each reader, skip markers and aborted batches until a record is found.
 * 4. Reply, with the time that each such record has waited.
 *
 * After SEARCH_MS or a failed read, a reading tells how far the search got. The coordinator continues
 * from there in its next round, and does not ask again for a record that it knows. */
#include "broker/lag/lag_leader.h"

#include <stdlib.h>

#include "broker/group/log_cuts.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_remote.h"
#include "common/base/assert.h"
#include "proto/txn_marker.h"

enum {
    SEARCH_MS = 700, /* the channel repeats a call after a second */
    READS_PER_READER = 64,
    SKIP_BYTES = 64 << 10,
    SEARCHES_MAX = 4096,
};

struct search {
    struct lag_leader *leader;
    struct leader_caller caller;
    uint64_t raft_group, until_ms;
    struct arena arena;
    struct lag_call call;
    struct lag_reply reply;
    uint32_t at, reads; /* the current reader, and the reads made for it */
    struct partition_read read;
    struct list node;
};

static void on_read(struct partition_read *read, enum status result);

static int64_t capacity_records(const struct partition *p)
{
    const struct topic_config *config = &partition_spec(p)->config;
    const struct rlog *stored = replica_log(partition_replica(p));
    struct rlog_facts log;
    if (stored == NULL || !config->is_deleted || config->has_queue_retention ||
        config->retention_bytes < 0)
        return -1;
    rlog_facts(stored, &log);
    if (log.offset_end <= log.offset_base) return -1;
    return config->retention_bytes /
           (int64_t)(log.size_bytes / (log.offset_end - log.offset_base) + 1);
}

static bool is_for_application(const struct partition_read *read, const struct entry *e)
{
    struct record_batch b;
    if (record_batch_view(e->piece.slice, &b) != STATUS_OK || (b.attributes & BATCH_CONTROL) != 0 ||
        b.count == 0)
        return false;
    for (size_t i = 0; record_batch_is_transactional(&b) && i < read->aborted.n; i++) {
        const struct aborted_txn *txn = &read->aborted.rows[i];
        if (txn->producer_id == b.producer_id && txn->first_offset <= e->offset &&
            e->offset < txn->marker_offset)
            return false;
    }
    return true;
}

static void take_read(struct search *s, enum status result)
{
    struct lag_reading *r = &s->reply.readings.at[s->at];
    size_t n = result == STATUS_OK ? s->read.entries.n : 0;
    s->reads = n > 0 ? s->reads + 1 : READS_PER_READER;
    for (size_t i = 0; i < n && !r->has_record; i++) {
        const struct entry *e = &s->read.entries.entries[i];
        r->has_record = is_for_application(&s->read, e);
        int64_t offset = (int64_t)(r->has_record ? e->offset : entry_offset_end(e));
        if (offset > r->next_offset) r->next_offset = offset;
        if (r->has_record) r->timestamp_ms = e->timestamp_max_ms;
    }
    partition_read_close(&s->read);
}

/* Returns false if on_read will be called. */
static bool search_on(struct search *s)
{
    struct partition *p = catalog_leader(s->leader->catalog, s->raft_group);
    const struct lag_log *log = &s->reply.log;
    while (p != NULL && s->at < s->reply.readings.n && env_now_ms(s->leader->env) < s->until_ms) {
        struct lag_reading *r = &s->reply.readings.at[s->at];
        bool has_offsets = r->next_offset >= 0 && r->next_offset < log->end_offset;
        /* In the bucket, any offset but the last is taken for a record. */
        bool is_remote = has_offsets && r->next_offset < (int64_t)partition_local_start_offset(p);
        r->has_record |= is_remote && r->next_offset + 1 < log->stable_offset;
        if (!has_offsets || is_remote || r->has_record || s->reads == READS_PER_READER) {
            s->at++;
            s->reads = 0;
            continue;
        }
        enum status result;
        s->read =
            (struct partition_read){ .offset = (uint64_t)r->next_offset,
                                     .bytes_max = s->reads < 2 ? 1 : SKIP_BYTES,
                                     .is_read_committed = r->next_offset <= log->stable_offset,
                                     .skips_download = true,
                                     .cb = on_read };
        if (!partition_read_start(p, &s->read, &result)) return false;
        take_read(s, result);
    }
    return true;
}

static void date_readings(struct search *s, const struct partition *p)
{
    for (uint32_t i = 0; i < s->reply.readings.n; i++) {
        struct lag_reading *r = &s->reply.readings.at[i];
        int64_t offset = r->next_offset >= 0 ? r->next_offset : s->call.readers.at[i].offset;
        if (offset < 0 || offset >= s->reply.log.end_offset) continue;
        struct arrival a = arrivals_find(s->leader->arrivals, p, offset);
        r->waited_ms = a.waited_ms;
        r->sampled_offset =
            a.end_offset < s->reply.log.end_offset ? a.end_offset : s->reply.log.end_offset;
        r->is_at_least = a.is_at_least;
    }
}

static void finish(struct search *take_s)
{
    struct partition *p = catalog_leader(take_s->leader->catalog, take_s->raft_group);
    struct writer w;
    writer_init(&w, NULL);
    if (p != NULL) date_readings(take_s, p);
    lag_reply_encode(&w, 0, &take_s->reply);
    if (p != NULL) log_cuts_write(&w, p);
    leader_reply(take_s->caller, KAFKA_NONE, writer_finish_buf(&w));
    arena_close(&take_s->arena);
    free(take_s);
}

static struct search *first_search(const struct lag_leader *l)
{
    return LIST_ENTRY(l->searches.next, struct search, node);
}

static void run_queue(struct lag_leader *l)
{
    while (l->searches_n > 0 && search_on(first_search(l))) {
        l->searches_n--;
        finish(LIST_ENTRY(list_pop_front(&l->searches), struct search, node));
    }
}

static void on_read(struct partition_read *read, enum status result)
{
    struct search *s = CONTAINER_OF(read, struct search, read);
    ASSERT(s == first_search(s->leader));
    take_read(s, result);
    run_queue(s->leader);
}

/* Returns whether any reading needs a search. */
static bool begin_readings(struct search *s, const struct partition *p)
{
    const struct lag_log *log = &s->reply.log;
    bool needs_search = false;
    for (uint32_t i = 0; i < s->call.readers.n; i++) {
        const struct lag_reader *reader = &s->call.readers.at[i];
        struct lag_reading *r = &s->reply.readings.at[i];
        *r = reader_notes_find(&s->leader->notes, p, reader->client);
        bool follows = reader->follows_fetches && r->fetches > 0 && !r->is_fetch_old;
        int64_t offset = follows ? r->fetch_offset : reader->offset;
        bool is_known = !reader->wants_record && offset == reader->offset;
        if (offset < 0 || (is_known && offset >= log->start_offset)) continue;
        r->next_offset = offset > log->start_offset ? offset : log->start_offset;
        needs_search |= r->next_offset < log->end_offset;
    }
    return needs_search;
}

/* A hung disk must not keep the offsets of other partitions from being reported. */
static bool has_room(const struct lag_leader *l)
{
    return l->searches_n == 0 ||
           (l->searches_n < SEARCHES_MAX && env_now_ms(l->env) < first_search(l)->until_ms);
}

static void serve(void *owner, struct partition *p, struct slice body, struct leader_caller caller)
{
    struct lag_leader *l = owner;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (!facts.is_serving || partition_is_restoring(p)) {
        leader_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    struct search *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct search){
        .leader = l,
        .caller = caller,
        .raft_group = partition_spec(p)->id.raft_group,
        .until_ms = env_now_ms(l->env) + SEARCH_MS,
        .reply.log = { .start_offset = (int64_t)facts.log_start_offset,
                       .stable_offset = (int64_t)facts.last_stable_offset,
                       .end_offset = (int64_t)facts.high_watermark,
                       .gap_first_offset = partition_gap(p).first_offset,
                       .gap_end_offset = partition_gap(p).end_offset,
                       .capacity_records = capacity_records(p),
                       .producer_id = partition_oldest_transaction_producer(p),
                       .transaction_age_ms = (int64_t)partition_oldest_transaction_ms(p) },
    };
    struct reader r = reader_of(body);
    arena_init(&s->arena, sizeof(struct lag_reading) * 4 * LAG_READERS_PER_CALL);
    lag_call_decode(&r, 0, &s->arena, &s->call);
    if (!reader_ok(&r) || !lag_reading_array_init(&s->reply.readings, &s->arena, s->call.readers.n))
        s->call.readers.n = s->reply.readings.n = 0;
    if (!begin_readings(s, p) || !has_room(l)) {
        finish(s);
        return;
    }
    list_init(&s->node);
    list_push_back(&l->searches, &s->node);
    if (++l->searches_n == 1) run_queue(l);
}

void lag_leader_init(struct lag_leader *l, struct env *env, const struct catalog *catalog,
                     const struct arrivals *arrivals, struct leader_channel *channel)
{
    *l = (struct lag_leader){
        .env = env, .catalog = catalog, .arrivals = arrivals, .notes.env = env
    };
    list_init(&l->searches);
    leader_channel_serve(channel, LEADER_CALL_LAG, serve, l);
}

void lag_leader_close(struct lag_leader *l)
{
    ASSERT(l->searches_n == 0);
    reader_notes_close(&l->notes);
}
