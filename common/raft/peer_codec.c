#include "common/raft/peer_codec.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/raft/replica_private.h"
#include "common/storage/segment.h"
#include "proto/internal_batch.h"

static_assert(FRAME_FULL_BYTES + LIMIT_BATCH_BYTES + MIB(4) < LIMIT_PEER_FRAME_BYTES,
              "a frame that is almost full, one batch of any size, descriptors");

/* ---- out ---- */

void frame_init(struct frame *f)
{
    *f = (struct frame){ .n = 0 };
    arena_init(&f->arena, LIMIT_REQUEST_ARENA_BYTES);
}

static void frame_clear(struct frame *f)
{
    for (size_t i = 0; i < f->entries_n; i++) buf_unref(f->entries[i].piece.buf);
    f->entries_n = f->gathered_from = f->bytes = 0;
    f->n = 0;
    f->has_large_batch = false;
    arena_close(&f->arena);
    arena_init(&f->arena, LIMIT_REQUEST_ARENA_BYTES);
}

void frame_close(struct frame *f)
{
    frame_clear(f);
    arena_close(&f->arena);
    free(f->messages);
    free(f->entries);
}

void frame_gather(struct frame *f, const struct entry *e)
{
    ARRAY_GROW(f->entries, f->entries_capacity, f->entries_n + 1);
    f->entries[f->entries_n++] = *e;
    buf_ref(e->piece.buf);
    f->bytes += e->length_bytes;
    f->has_large_batch |= e->length_bytes >= FRAME_APPEND_BYTES;
}

static struct peer_rpc_entry_array gathered(struct frame *f, size_t n)
{
    struct peer_rpc_entry_array a;
    ASSERT(f->entries_n - f->gathered_from == n);
    bool fits = peer_rpc_entry_array_init(&a, &f->arena, (uint32_t)n);
    ASSERT(fits); /* FRAME_FULL_* bound it far below the arena */
    for (size_t i = 0; i < n; i++) {
        const struct entry *e = &f->entries[f->gathered_from + i];
        a.at[i] = (struct peer_rpc_entry){ .term = e->term,
                                           .type = (uint8_t)e->type,
                                           .length_bytes = e->length_bytes };
    }
    f->gathered_from = f->entries_n;
    return a;
}

static void rpc_append(struct frame *f, const struct raft_append_entries *a, struct peer_rpc *out)
{
    out->kind = PEER_RPC_APPEND_ENTRIES;
    out->append_entries = (struct peer_rpc_append_entries){
        .term = (uint32_t)a->term,
        .prev_log_index = a->prev_log_index,
        .prev_log_term = (uint32_t)a->prev_log_term,
        .leader_commit = a->leader_commit,
        .entries = gathered(f, a->n_entries),
    };
}

static void rpc_append_result(const struct raft_append_entries_result *a, struct peer_rpc *out)
{
    out->kind = PEER_RPC_APPEND_ENTRIES_RESULT;
    out->append_entries_result = (struct peer_rpc_append_entries_result){
        .term = (uint32_t)a->term,
        .rejected = a->rejected,
        .last_log_index = a->last_log_index,
        .features = a->features,
        .capacity = a->capacity,
    };
}

static void rpc_vote(const struct raft_request_vote *v, struct peer_rpc *out)
{
    out->kind = PEER_RPC_REQUEST_VOTE;
    out->request_vote = (struct peer_rpc_request_vote){
        .term = (uint32_t)v->term,
        .last_log_index = v->last_log_index,
        .last_log_term = (uint32_t)v->last_log_term,
        .disrupt_leader = v->disrupt_leader,
        .pre_vote = v->pre_vote,
    };
}

static void rpc_vote_result(const struct raft_request_vote_result *v, struct peer_rpc *out)
{
    out->kind = PEER_RPC_REQUEST_VOTE_RESULT;
    out->request_vote_result = (struct peer_rpc_request_vote_result){
        .term = (uint32_t)v->term,
        .vote_granted = v->vote_granted,
        .pre_vote = v->pre_vote,
        .features = v->features,
        .capacity = v->capacity,
    };
}

static void rpc_snapshot(struct frame *f, const struct raft_install_snapshot *s,
                         struct slice configuration, struct peer_rpc *out)
{
    out->kind = PEER_RPC_INSTALL_SNAPSHOT;
    out->install_snapshot = (struct peer_rpc_install_snapshot){
        .term = (uint32_t)s->term,
        .last_index = s->last_index,
        .last_term = (uint32_t)s->last_term,
        .configuration_index = s->conf_index,
        .configuration = arena_slice(&f->arena, configuration),
    };
    f->bytes += configuration.n;
}

static void rpc_timeout_now(const struct raft_timeout_now *t, struct peer_rpc *out)
{
    out->kind = PEER_RPC_TIMEOUT_NOW;
    out->timeout_now = (struct peer_rpc_timeout_now){
        .term = (uint32_t)t->term,
        .last_log_index = t->last_log_index,
        .last_log_term = (uint32_t)t->last_log_term,
    };
}

static void rpc_of(struct frame *f, const struct raft_message *m, struct slice configuration,
                   struct peer_rpc *out)
{
    switch (m->type) {
    case RAFT_APPEND_ENTRIES: rpc_append(f, &m->append_entries, out); return;
    case RAFT_APPEND_ENTRIES_RESULT: rpc_append_result(&m->append_entries_result, out); return;
    case RAFT_REQUEST_VOTE: rpc_vote(&m->request_vote, out); return;
    case RAFT_REQUEST_VOTE_RESULT: rpc_vote_result(&m->request_vote_result, out); return;
    case RAFT_INSTALL_SNAPSHOT: rpc_snapshot(f, &m->install_snapshot, configuration, out); return;
    case RAFT_TIMEOUT_NOW: rpc_timeout_now(&m->timeout_now, out); return;
    }
    UNREACHABLE();
}

void frame_add_rpc(struct frame *f, const struct replica_key *from, uint64_t to,
                   const struct peer_rpc *rpc)
{
    ARRAY_GROW(f->messages, f->capacity, f->n + 1);
    struct peer_message *out = &f->messages[f->n++];
    peer_message_init(out);
    out->raft_group = from->raft_group;
    out->from_replica_id = from->replica_id;
    out->to_replica_id = to;
    out->rpc = *rpc;
    f->bytes += 64;
}

void frame_add(struct frame *f, const struct replica_key *from, uint64_t to,
               const struct raft_message *m, struct slice configuration)
{
    struct peer_rpc rpc;
    rpc_of(f, m, configuration, &rpc);
    frame_add_rpc(f, from, to, &rpc);
}

void frame_finish(struct frame *f, uint64_t boot, uint32_t generation, struct account *account,
                  struct message *out)
{
    struct peer_frame frame = { .boot = boot,
                                .generation = generation,
                                .messages = { .at = f->messages, .n = f->n } };
    struct writer w;
    writer_init(&w, account);
    peer_frame_encode(&w, &frame);
    for (size_t i = 0; i < f->entries_n; i++) writer_splice(&w, f->entries[i].piece);
    enum status s = writer_finish(&w, out);
    ASSERT(s == STATUS_OK); /* only sizes can fail, and those are bounded here */
    frame_clear(f);
}

/* ---- in: batches ---- */

static enum status internal_check(struct slice bytes, uint8_t type, struct slice *payload)
{
    struct internal_batch b;
    enum status s = internal_batch_parse(bytes, &b); /* its CRC too */
    if (s != STATUS_OK) return s;
    *payload = b.payload;
    return (uint8_t)b.type == type ? STATUS_OK : STATUS_CORRUPT;
}

/* As strict as the log, which takes a misfit for a bug of ours. */
enum status entry_from_batch(struct piece bytes, uint64_t index, uint32_t term, uint8_t type,
                             struct entry *out, struct slice *payload)
{
    struct record_batch b;
    *payload = SLICE_NULL;
    *out = (struct entry){ .index = index };
    enum status s = record_batch_view(bytes.slice, &b);
    if (s == STATUS_OK) s = entry_of_batch(&b, index, out);
    if (s != STATUS_OK) return s;
    out->piece = bytes;
    if (out->length_bytes != bytes.slice.n || out->term != term || (uint8_t)out->type != type)
        return STATUS_CORRUPT;
    if (internal_type_is_known(type)) return internal_check(bytes.slice, type, payload);
    return record_batch_received_crc_holds(&b, bytes.buf) ? STATUS_OK : STATUS_CORRUPT;
}

static enum raft_entry_type raft_type(uint8_t type)
{
    if (type == ENTRY_CONFIGURATION) return RAFT_CHANGE;
    return type == ENTRY_BARRIER ? RAFT_BARRIER : RAFT_COMMAND;
}

static enum status take_entry(const struct peer_rpc_entry *d, struct piece bytes, uint64_t index,
                              const struct frame_input *in, struct entry *out,
                              struct raft_entry *re)
{
    struct slice payload;
    struct piece kept = piece_keep_among(in->account, bytes, in->payload_bytes);
    enum status s = entry_from_batch(kept, index, d->term, d->type, out, &payload);
    out->piece = kept; /* the message's to free, also when it is bad */
    *re = (struct raft_entry){ .term = d->term, .type = raft_type(d->type) };
    if (re->type == RAFT_CHANGE)
        re->buf = (struct raft_buffer){ (void *)(uintptr_t)payload.at, payload.n };
    return s;
}

static enum status take_append(const struct peer_rpc_append_entries *a, struct frame_input *in,
                               struct mailbox_message *m)
{
    struct reader *payload = &in->payload;
    enum status s = STATUS_OK;
    for (uint32_t i = 0; s == STATUS_OK && i < a->entries.n; i++) {
        struct piece bytes = read_piece(payload, a->entries.at[i].length_bytes);
        if (!reader_ok(payload)) return payload->status;
        s = take_entry(&a->entries.at[i], bytes, a->prev_log_index + 1 + i, in, &m->entries[i],
                       &m->raft_entries[i]);
    }
    m->rpc.type = RAFT_APPEND_ENTRIES;
    m->rpc.append_entries.term = a->term;
    m->rpc.append_entries.prev_log_index = a->prev_log_index;
    m->rpc.append_entries.prev_log_term = a->prev_log_term;
    m->rpc.append_entries.leader_commit = a->leader_commit;
    return s;
}

/* ---- in: messages ---- */

static enum status skip_payload(const struct peer_message *m, struct reader *payload)
{
    if (m->rpc.kind == PEER_RPC_APPEND_ENTRIES)
        for (uint32_t i = 0; i < m->rpc.append_entries.entries.n; i++)
            read_piece(payload, m->rpc.append_entries.entries.at[i].length_bytes);
    return payload->status;
}

static void take_append_result(const struct peer_rpc_append_entries_result *a,
                               struct raft_message *m)
{
    m->type = RAFT_APPEND_ENTRIES_RESULT;
    m->append_entries_result.term = a->term;
    m->append_entries_result.rejected = a->rejected;
    m->append_entries_result.last_log_index = a->last_log_index;
    m->append_entries_result.features = a->features;
    m->append_entries_result.capacity = a->capacity;
}

static void take_vote(const struct peer_rpc_request_vote *v, uint64_t from, struct raft_message *m)
{
    m->type = RAFT_REQUEST_VOTE;
    m->request_vote.term = v->term;
    m->request_vote.candidate_id = from;
    m->request_vote.last_log_index = v->last_log_index;
    m->request_vote.last_log_term = v->last_log_term;
    m->request_vote.disrupt_leader = v->disrupt_leader;
    m->request_vote.pre_vote = v->pre_vote;
}

static void take_vote_result(const struct peer_rpc_request_vote_result *v, struct raft_message *m)
{
    m->type = RAFT_REQUEST_VOTE_RESULT;
    m->request_vote_result.term = v->term;
    m->request_vote_result.vote_granted = v->vote_granted;
    m->request_vote_result.pre_vote = v->pre_vote;
    m->request_vote_result.features = v->features;
    m->request_vote_result.capacity = v->capacity;
}

static void take_snapshot(const struct peer_rpc_install_snapshot *s, struct raft_message *m)
{
    m->type = RAFT_INSTALL_SNAPSHOT;
    m->install_snapshot.term = s->term;
    m->install_snapshot.last_index = s->last_index;
    m->install_snapshot.last_term = s->last_term;
    m->install_snapshot.conf_index = s->configuration_index;
    /* conf and data stay empty: libraft only ever answers it (GUARD_SNAPSHOT_HELD) */
}

static void take_timeout_now(const struct peer_rpc_timeout_now *t, struct raft_message *m)
{
    m->type = RAFT_TIMEOUT_NOW;
    m->timeout_now.term = t->term;
    m->timeout_now.last_log_index = t->last_log_index;
    m->timeout_now.last_log_term = t->last_log_term;
}

static enum status take_rpc(const struct peer_message *m, struct frame_input *in,
                            struct mailbox_message *out)
{
    switch (m->rpc.kind) {
    case PEER_RPC_APPEND_ENTRIES: return take_append(&m->rpc.append_entries, in, out);
    case PEER_RPC_APPEND_ENTRIES_RESULT:
        take_append_result(&m->rpc.append_entries_result, &out->rpc);
        return STATUS_OK;
    case PEER_RPC_REQUEST_VOTE:
        take_vote(&m->rpc.request_vote, m->from_replica_id, &out->rpc);
        return STATUS_OK;
    case PEER_RPC_REQUEST_VOTE_RESULT:
        take_vote_result(&m->rpc.request_vote_result, &out->rpc);
        return STATUS_OK;
    case PEER_RPC_INSTALL_SNAPSHOT:
        take_snapshot(&m->rpc.install_snapshot, &out->rpc);
        return STATUS_OK;
    case PEER_RPC_TIMEOUT_NOW: take_timeout_now(&m->rpc.timeout_now, &out->rpc); return STATUS_OK;
    case PEER_RPC_PULSE:
    case PEER_RPC_SLEEP:
    case PEER_RPC_ASLEEP:
    case PEER_RPC_PROBE:
    case PEER_RPC_CLOCK:
    case PEER_RPC_WAKE:
    case PEER_RPC_CONFIRM:
    case PEER_RPC_CONFIRM_RESULT: break; /* the host's, not libraft's */
    }
    return STATUS_UNSUPPORTED_VERSION;
}

enum status peer_message_take(const struct peer_message *m, struct frame_input *in, bool wanted,
                              struct mailbox_message **out)
{
    struct reader *payload = &in->payload;
    *out = NULL;
    if (!wanted) return skip_payload(m, payload);
    uint32_t n = m->rpc.kind == PEER_RPC_APPEND_ENTRIES ? m->rpc.append_entries.entries.n : 0;
    struct mailbox_message *taken = mailbox_message_new(in->spares, n);
    struct reader whole = *payload;
    enum status s = take_rpc(m, in, taken);
    if (s != STATUS_OK) {
        mailbox_message_free(taken);
        *payload = whole;
        return skip_payload(m, payload) == STATUS_OK && n > 0 ? STATUS_CORRUPT : s;
    }
    struct member from = { .node_id = in->from_node, .replica_id = m->from_replica_id };
    member_address(&from, taken->address);
    taken->rpc.server_id = m->from_replica_id;
    taken->rpc.server_address = taken->address;
    *out = taken;
    return STATUS_OK;
}
