#include "tests/sim/random/storm_durable.h"

#include <inttypes.h>
#include <stdlib.h>

#include <uthash.h>

#include "common/base/assert.h"
#include "common/raft/replica_private.h"
#include "common/storage/journal_inside.h"
#include "common/storage/rlog_inside.h"
#include "tests/sim/random/storm_disks.h"
#include "tests/sim/random/storm_tails.h"

/* One replica. What was judged as it is now is not judged again. */
struct history {
    struct {
        uint64_t raft_group, replica_id;
    } key;
    uint64_t kept_index; /* it has had that on its disk, and known it to be committed */
    struct life {
        uint64_t incarnation; /* of its process */
        uint64_t stored_index, sealed_index, cut_generation;
        uint64_t journaled_first, journaled_last, journal_first_sequence;
        bool has_log, has_raft;
    } life;
    UT_hash_handle hh;
};

struct durable {
    struct storm *s;
    struct history *replicas;
};

struct look {
    struct storm *s;
    int node;
    struct replica *replica;
    const struct replica_facts *facts;
    struct rlog *log;
    const char *folder;
    struct history *h;
};

/* ---- a start ---- */

/* I11, P5 */
static void who_has_voted_knows_it(const struct look *x)
{
    const struct rlog_id *id = &x->facts->id;
    const struct raft *raft = &x->replica->raft;
    struct disk_promise d;
    if (x->h->life.has_raft || !x->replica->raft_is_up) return;
    x->h->life.has_raft = true;
    if (disks_promise(x->s->f, x->node, id->raft_group, id->replica_id, &d) &&
        d.term == raft->current_term && d.vote != 0 && d.vote != raft->voted_for)
        storm_fail(x->s, "a vote is forgotten: %s, term %u", x->folder, d.term);
}

/* I4, P6, P7: whatever happened to its disk, a replica goes on with all that was committed there, or not at all. */
static void who_goes_on_has_lost_nothing(const struct look *x)
{
    const struct replica_facts *f = x->facts;
    uint64_t kept_index = f->commit_index < f->durable_index ? f->commit_index : f->durable_index;
    if (f->last_index < x->h->kept_index && x->h->kept_index > storm_lost_tail_end(x->s, &f->id))
        storm_fail(x->s, "a replica goes on without what it had: %s, %" PRIu64 " of %" PRIu64,
                   x->folder, f->last_index, x->h->kept_index);
    if (kept_index > x->h->kept_index) x->h->kept_index = kept_index;
}

static bool is_cutting(const struct rlog *l)
{
    return l->cut_index != 0 || l->data == DATA_CUT;
}

static struct disk_segment last_segment(const struct look *x)
{
    return disks_segment(x->s->f, x->node, x->folder, x->facts->id.raft_group,
                         segment_first(rlog_segment_last(x->log)));
}

/* P7: the rest of a torn write would lie behind the next entry, where the next start looks for more. */
static void no_torn_tail_is_left(const struct look *x)
{
    if (x->h->life.has_log || is_cutting(x->log) || storm_log_is_rotten(x->s, x->node, x->folder))
        return;
    if (last_segment(x).log_bytes > rlog_segment_last(x->log)->size_bytes)
        storm_fail(x->s, "a start leaves bytes behind the last entry: %s", x->folder);
}

/* ---- writes ---- */

/* I9, P1. Asked of the last entry, and of the last file when it begins: it may have found there what stands in
 * the cache alone. */
static void what_is_called_stored_is(const struct look *x)
{
    struct entry e;
    uint64_t index = x->log->stored_index;
    bool begins = x->h->life.stored_index == 0 && index == x->facts->last_index;
    if (index == x->h->life.stored_index) return;
    const struct segment *in = rlog_segment_at(x->log, index);
    if (in == NULL) return;
    x->h->life.stored_index = index;
    if (storm_log_is_rotten(x->s, x->node, x->folder)) return; /* it was there */
    if (begins ? !disks_have_file(x->s->f, x->node, x->folder, segment_first(in))
               : rlog_entry(x->log, index, &e) == STATUS_OK &&
                     !disks_have_batch(x->s->f, x->node, x->folder, segment_first(in), e.batch_crc))
        storm_fail(x->s, "what is called durable is not on disk: %s, index %" PRIu64, x->folder,
                   index);
}

/* I9, P1. Asked of the first and the last entry that the segment lacks, and again whenever the journal
 * gives up frames. */
static void what_only_the_journal_has_is_in_it(const struct look *x)
{
    struct life *life = &x->h->life;
    uint64_t ends[] = { x->log->stored_index + 1, x->facts->durable_index };
    if (ends[0] > ends[1]) return;
    const struct journal *j = x->log->shard->journal;
    bool has_moved =
        j->phase != JOURNAL_ANCHORING && j->anchor.first_sequence != life->journal_first_sequence;
    uint64_t known[] = { life->journaled_first, life->journaled_last };
    for (size_t i = 0; i < 2; i++) {
        struct entry e;
        if (ends[i] == known[i] && !has_moved) continue;
        ASSERT(rlog_entry(x->log, ends[i], &e) == STATUS_OK);
        if (!disks_have_journaled(x->s->f, x->node, &x->facts->id, &e))
            storm_fail(x->s, "what is called durable is not in the journal: %s, index %" PRIu64,
                       x->folder, ends[i]);
    }
    life->journaled_first = ends[0];
    life->journaled_last = ends[1];
    if (has_moved) life->journal_first_sequence = j->anchor.first_sequence;
}

/* P7: damage in what is sealed is told from a torn tail. Records that a start has read count when it has written
 * them again. */
static void what_is_called_sealed_is(const struct look *x)
{
    uint64_t index = x->log->sealed_index;
    if (index == x->h->life.sealed_index || x->log->index_suspect != 0 || is_cutting(x->log))
        return;
    x->h->life.sealed_index = index;
    const struct segment *in = rlog_segment_at(x->log, index);
    if (in != NULL && !disks_have_records(x->s->f, x->node, x->folder, segment_first(in), index))
        storm_fail(x->s, "what is called sealed is not on disk: %s, index %" PRIu64, x->folder,
                   index);
}

/* P6, P7: a crash after a cut must not make a sound replica look as if it had lost something. */
static void nothing_vouches_for_what_was_cut(const struct look *x)
{
    const struct rlog_id *id = &x->facts->id;
    struct disk_promise d;
    if (x->log->cut_generation == x->h->life.cut_generation || is_cutting(x->log)) return;
    x->h->life.cut_generation = x->log->cut_generation;
    struct disk_segment last = last_segment(x);
    if (last.sealed_bytes > last.log_bytes)
        storm_fail(x->s, "an index seals what was cut: %s", x->folder);
    if (disks_promise(x->s->f, x->node, id->raft_group, id->replica_id, &d) &&
        d.durable_end > x->facts->durable_index)
        storm_fail(x->s, "a hard state promises what was cut: %s, index %" PRIu64, x->folder,
                   d.durable_end);
}

/* I11, P5 */
static void a_torn_vote_leaves_the_one_before(struct storm *s, int node)
{
    char name[32];
    if (!disks_twins_are_close(s->f, node))
        storm_fail(s, "one twin of the hard states is not written: %s", flotilla_name(node, name));
}

/* ---- looking ---- */

static struct history *history_of(struct durable *d, int node, const struct rlog_id *id)
{
    struct history *h, first = { .key = { id->raft_group, id->replica_id } };
    uint64_t incarnation = sim_process_incarnation(flotilla_process(d->s->f, node));
    HASH_FIND(hh, d->replicas, &first.key, sizeof first.key, h);
    if (h == NULL) {
        h = malloc(sizeof *h);
        ASSERT(h != NULL);
        *h = first;
        HASH_ADD(hh, d->replicas, key, sizeof h->key, h);
    }
    if (h->life.incarnation != incarnation) h->life = (struct life){ .incarnation = incarnation };
    return h;
}

void durable_judge(struct durable *d, int node, struct replica *r,
                   const struct replica_facts *facts)
{
    struct look x = { .s = d->s,
                      .node = node,
                      .replica = r,
                      .facts = facts,
                      .log = replica_log(r),
                      .folder = replica_spec_of(r)->folder,
                      .h = history_of(d, node, &facts->id) };
    who_has_voted_knows_it(&x);
    who_goes_on_has_lost_nothing(&x);
    no_torn_tail_is_left(&x);
    what_is_called_stored_is(&x);
    what_only_the_journal_has_is_in_it(&x);
    what_is_called_sealed_is(&x);
    nothing_vouches_for_what_was_cut(&x);
    x.h->life.has_log = true;
}

void durable_judge_votes(struct durable *d)
{
    for (int node = 1; node <= FLOTILLA_NODES; node++)
        if (storm_node(d->s, node) != 0 && flotilla_is_alive(d->s->f, node))
            a_torn_vote_leaves_the_one_before(d->s, node);
}

/* ---- life ---- */

struct durable *durable_new(struct storm *s)
{
    struct durable *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    d->s = s;
    return d;
}

void durable_free(struct durable *d)
{
    struct history *h, *next;
    HASH_ITER(hh, d->replicas, h, next)
    {
        HASH_DEL(d->replicas, h);
        free(h);
    }
    free(d);
}
