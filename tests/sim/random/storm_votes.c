/* Somebody listens to what replicas say to each other, and asks the disk of the speaker whether it could still say so
 * after a power loss. A frame is found by its magic: one that a full socket cuts in two is not heard. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <uthash.h>

#include "common/base/assert.h"
#include "proto/gen/peer.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_disks.h"

enum { PEER_VERSION = 1 };

/* One replica, and the highest term that it was heard in. */
struct votes {
    struct speaker {
        uint64_t raft_group, replica_id;
    } key;
    uint32_t term;
    UT_hash_handle hh;
};

/* What a message says of its sender. Pre-votes say nothing: they are about a term to come. */
static struct disk_promise promised_by(const struct peer_message *m)
{
    const struct peer_rpc *x = &m->rpc;
    struct disk_promise p = { .term = 0 };
    if (x->kind == PEER_RPC_APPEND_ENTRIES) {
        p.term = x->append_entries.term;
    } else if (x->kind == PEER_RPC_APPEND_ENTRIES_RESULT) {
        p.term = x->append_entries_result.term;
    } else if (x->kind == PEER_RPC_REQUEST_VOTE && !x->request_vote.pre_vote) {
        p.term = x->request_vote.term;
        p.vote = m->from_replica_id;
    } else if (x->kind == PEER_RPC_REQUEST_VOTE_RESULT && !x->request_vote_result.pre_vote) {
        p.term = x->request_vote_result.term;
        p.vote = x->request_vote_result.vote_granted ? m->to_replica_id : 0;
    }
    return p;
}

static bool is_new_term(struct storm *s, const struct peer_message *m, uint32_t term)
{
    struct speaker key = { m->raft_group, m->from_replica_id };
    struct votes *v;
    HASH_FIND(hh, s->votes, &key, sizeof key, v);
    if (v == NULL) {
        v = calloc(1, sizeof *v);
        ASSERT(v != NULL);
        v->key = key;
        HASH_ADD(hh, s->votes, key, sizeof key, v);
    }
    if (term <= v->term) return false;
    v->term = term;
    return true;
}

/* I11, P5 */
static void votes_and_terms_are_on_disk_when_they_leave(struct storm *s, int node,
                                                        const struct peer_message *m)
{
    struct disk_promise said = promised_by(m), d;
    if (!is_new_term(s, m, said.term) && said.vote == 0) return;
    if (!disks_promise(s->f, node, m->raft_group, m->from_replica_id, &d)) return;
    if (d.term < said.term || (d.term == said.term && said.vote != 0 && d.vote != said.vote))
        storm_fail(s, "a %s leaves that is not on disk: raft group %" PRIu64 ", term %u",
                   said.vote != 0 ? "vote" : "term", m->raft_group, said.term);
}

static void hear_frame(struct storm *s, int node, struct slice bytes)
{
    struct reader r = reader_of(bytes);
    struct peer_frame_header header;
    struct peer_message m;
    struct arena a;
    arena_init(&a, MIB(1));
    peer_frame_header_decode(&r, PEER_VERSION, &a, &header);
    for (uint32_t i = 0; reader_ok(&r) && i < header.count; i++) {
        peer_message_decode(&r, PEER_VERSION, &a, &m);
        if (reader_ok(&r)) votes_and_terms_are_on_disk_when_they_leave(s, node, &m);
    }
    arena_close(&a);
}

static void hears(struct storm *s, const struct sim_sent *x)
{
    static const char magic[] = { 'F', 'L', 'P', 'F' };
    const uint8_t *at = x->bytes.at, *end = at + x->bytes.n;
    if (x->port != BROKER_PORT && x->port != CONTROLLER_PORT) return;
    int node = storm_node_of(s, x->from);
    if (node == 0) return;
    for (; (at = memmem(at, (size_t)(end - at), magic, sizeof magic)) != NULL; at++)
        hear_frame(s, node, slice_of(at, (size_t)(end - at)));
}

static void end(struct storm *s)
{
    struct votes *v = s->votes;
    HASH_CLEAR(hh, s->votes);
    for (struct votes *next; v != NULL; v = next) {
        next = v->hh.next;
        free(v);
    }
}

const struct storm_part votes_part = { .hears = hears, .end = end };
