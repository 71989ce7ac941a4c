/* cluster_fixture -- what the tests over a simulated raft group share. */
#ifndef FLOTILLA_TESTS_UNIT_RAFT_CLUSTER_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_RAFT_CLUSTER_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/internal_batch.h"
#include "proto/peer_frame.h"
#include "tests/sim/raft/raft_cluster.h"

static inline struct cluster *given(uint64_t seed, struct cluster_opts o)
{
    return raft_cluster_new(seed, &o);
}

static inline struct cluster *given_three(uint64_t seed)
{
    return given(seed, (struct cluster_opts){ .voters = 3 });
}

static inline uint64_t then_somebody_leads(struct cluster *c)
{
    uint64_t leader = cluster_run_until_leader(c, 10000);
    assert_true(leader != 0);
    return leader;
}

static inline void then_all_is_even(struct cluster *c)
{
    if (!cluster_run_until_even(c, 20000)) {
        cluster_print(c);
        fail_msg("not even");
    }
    cluster_check_acknowledged(c);
}

/* Another replica of the first three than the leader (and than `not_this`). */
static inline uint64_t other_than(uint64_t leader, uint64_t not_this)
{
    for (uint64_t id = 1; id <= 3; id++)
        if (id != leader && id != not_this) return id;
    return 0;
}

/* ---- frames by hand ---- */

struct crafted {
    struct peer_message message;
    struct peer_rpc_entry entries[8];
    struct buf *batches[8];
    uint32_t n;
    uint64_t boot;
    uint32_t generation;
};

static inline struct crafted craft(uint64_t from, uint64_t to, enum peer_rpc_kind kind)
{
    struct crafted f = { .boot = 1, .generation = 1000 };
    peer_message_init(&f.message);
    f.message.raft_group = CLUSTER_GROUP;
    f.message.from_replica_id = from;
    f.message.to_replica_id = to;
    f.message.rpc.kind = kind;
    return f;
}

static inline void craft_append(struct crafted *f, uint32_t term, uint64_t prev, uint32_t prev_term)
{
    f->message.rpc.append_entries.term = term;
    f->message.rpc.append_entries.prev_log_index = prev;
    f->message.rpc.append_entries.prev_log_term = prev_term;
    f->message.rpc.append_entries.leader_commit = 0;
}

static inline void craft_barrier(struct crafted *f, uint32_t term, uint64_t offset)
{
    struct buf *b = internal_batch_new(NULL, INTERNAL_BARRIER, slice_of("", 0), 1);
    record_batch_stamp(b, buf_slice(b), (int64_t)offset, term);
    f->batches[f->n] = b;
    f->entries[f->n++] = (struct peer_rpc_entry){ .term = term,
                                                  .type = INTERNAL_BARRIER,
                                                  .length_bytes = (uint32_t)b->size_bytes };
}

static inline struct buf *craft_bytes(struct crafted *f)
{
    struct writer w;
    f->message.rpc.append_entries.entries.at = f->entries;
    f->message.rpc.append_entries.entries.n = f->n;
    struct peer_frame frame = { .boot = f->boot,
                                .generation = f->generation,
                                .messages = { .at = &f->message, .n = 1 } };
    writer_init(&w, NULL);
    peer_frame_encode(&w, &frame);
    for (uint32_t i = 0; i < f->n; i++) {
        writer_splice(&w, (struct piece){ f->batches[i], buf_slice(f->batches[i]) });
        buf_unref(f->batches[i]);
    }
    struct buf *bytes = writer_finish_buf(&w);
    assert_non_null(bytes);
    return bytes;
}

static inline enum status when_injected(struct cluster *c, struct crafted *f)
{
    struct buf *bytes = craft_bytes(f);
    enum status s = cluster_inject(c, cluster_node_of(c, f->message.from_replica_id),
                                   cluster_node_of(c, f->message.to_replica_id), buf_slice(bytes));
    buf_unref(bytes);
    return s;
}

#endif
