/* Every LOOK_MS          all replicas of all living processes are seen at one moment, then judged
 * each acknowledgement   (some of them) disks are asked for the record
 * every LOOK_LONG_MS     what whole processes know and hold
 *
 * storm_promises.h lists the invariants I1 to I18. The check of the final logs excuses no
 * acknowledged record that retention has kept. The checks of single replicas have these
 * exceptions, each of which follows from a condition in docs/guarantees.md:
 *
 * - I5 needs only one disk for a record that was sent before a broker lost its disk, because
 *   durability (P1) needs a majority of the disks. It needs no disk for a record in the bucket.
 * - I4 and I9 let a replica lack the entries that the fault lose-tail took, which is a loss that
 *   no node can notice.
 * - I9 does not compare a log with its disk if the run has corrupted that log (P7).
 * - I11 lets a vote be missing on a disk that was just lost, because that node does not vote
 *   again (P6). */
#include "tests/sim/random/storm_promises.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/partition/partition_impl.h"
#include "broker/tiering/tiering_status.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/config/staging_topic.h"
#include "common/raft/configuration.h"
#include "common/raft/replica_private.h"
#include "controller/controller.h"
#include "tests/sim/cluster/metadata_check.h"
#include "tests/sim/random/storm_disks.h"
#include "tests/sim/random/storm_durable.h"
#include "tests/sim/random/storm_seen.h"
#include "tests/sim/random/storm_tails.h"
#include "tests/sim/random/storm_tiering.h"

enum {
    LOOK_MS = 5,
    ONE_IN = 8, /* acknowledgements whose record is looked for on disks */
    ENTRIES_MAX = 65536,
    FILES_MAX = 16, /* and for each replica */
    REPLICA_FILES_MAX = 4,
    STREAMS_MAX = 256, /* who hangs for 40 s is called again and again */
};

struct known_group *promises_group(struct promises *p, uint64_t raft_group)
{
    struct known_group *g;
    HASH_FIND(hh, p->groups, &raft_group, sizeof raft_group, g);
    if (g != NULL) return g;
    g = calloc(1, sizeof *g);
    ASSERT(g != NULL);
    g->raft_group = raft_group;
    g->committed = calloc(ENTRIES_MAX, sizeof *g->committed);
    ASSERT(g->committed != NULL);
    HASH_ADD(hh, p->groups, raft_group, sizeof g->raft_group, g);
    return g;
}

static struct known_replica *replica_of(struct promises *p, const struct seen_now *x)
{
    struct known_replica *r = x->known; /* who was seen in this place before: mostly the same */
    struct replica_life key = { x->facts.id.raft_group, x->facts.id.replica_id,
                                sim_process_incarnation(flotilla_process(p->s->f, x->node)) };
    if (r != NULL && memcmp(&r->key, &key, sizeof key) == 0) return r;
    HASH_FIND(hh, p->replicas, &key, sizeof key, r);
    if (r != NULL) return r;
    r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->key = key;
    HASH_ADD(hh, p->replicas, key, sizeof r->key, r);
    return r;
}

/* ---- promises about one replica ---- */

/* I1, P1: there is one leader a term. I11, P5: he was elected by votes that are on disk. */
static void who_leads_was_elected_and_alone(struct promises *p, const struct seen_now *x)
{
    const struct replica_facts *f = &x->facts;
    struct known_group *g = promises_group(p, f->id.raft_group);
    struct term_leader *seen = &g->leaders[f->term % TERMS_KEPT];
    if (f->role != REPLICA_LEADER ||
        (seen->term == f->term && seen->replica_id == f->id.replica_id))
        return;
    if (seen->term == f->term)
        BROKEN(p, "two leaders in one term: raft group %" PRIu64 ", term %u", f->id.raft_group,
               f->term);
    *seen = (struct term_leader){ f->term, f->id.replica_id };
    if (f->term < g->leader_term) return; /* its voters may have left since */
    g->leader_term = f->term;
    size_t voters = 0, votes = 0;
    for (size_t i = 0; i < f->members_n; i++) {
        const struct member *m = &f->members[i];
        int node =
            f->id.raft_group == METADATA_RAFT_GROUP ? CONTROLLER(m->node_id) : BROKER(m->node_id);
        struct disk_promise d;
        if (m->role != MEMBER_VOTER) continue;
        voters++;
        bool is_known = disks_promise(p->s->f, node, f->id.raft_group, m->replica_id, &d);
        /* Its disk was replaced a moment after it had voted. */
        bool was_lost =
            (d.term == 0 && node == storm_loser(p->s)) || storm_has_rolled_back_lately(p->s, node);
        votes += !is_known || was_lost || d.term > f->term ||
                 (d.term == f->term && d.vote == f->id.replica_id);
    }
    /* It has changed its voters already: one came that could not vote for it, or went that had. */
    bool is_changed = x->log != NULL && rlog_term(x->log, f->configuration_index) == f->term;
    if (votes * 2 <= voters - is_changed)
        BROKEN(p, "a leader whose votes are not on disk: raft group %" PRIu64 ", term %u",
               f->id.raft_group, f->term);
}

/* I2, P2: what has the same index and term is the same, and so is what stands before it. */
static void equal_entries_are_equal_everywhere(struct promises *p, const struct seen_now *x,
                                               const struct entry *e)
{
    struct known_entry *k, wanted = { .key = { x->facts.id.raft_group, e->index, e->term } };
    uint32_t term_before = rlog_term(x->log, e->index - 1);
    HASH_FIND(hh, p->entries, &wanted.key, sizeof wanted.key, k);
    if (k == NULL) {
        k = malloc(sizeof *k);
        ASSERT(k != NULL);
        *k = (struct known_entry){ .key = wanted.key,
                                   .crc = e->batch_crc,
                                   .term_before = term_before };
        HASH_ADD(hh, p->entries, key, sizeof k->key, k);
    }
    if (k->crc != e->batch_crc ||
        (term_before != 0 && k->term_before != 0 && term_before != k->term_before))
        BROKEN(p, "two entries with one index and term: raft group %" PRIu64 ", %" PRIu64 "^%u",
               x->facts.id.raft_group, e->index, e->term);
}

/* P11 */
static void no_records_follow_the_closing(struct promises *p, const struct seen_now *x,
                                          const struct entry *e)
{
    struct entry before;
    if (e->count > 0 && rlog_entry(x->log, e->index - 1, &before) == STATUS_OK &&
        before.type == ENTRY_CLOSING)
        BROKEN(p, "records behind the end of a deleted topic: %s", x->folder);
}

static void look_at_new_entries(struct promises *p, const struct seen_now *x,
                                struct known_replica *k)
{
    uint64_t from = k->last_index;
    if (from > x->facts.last_index || rlog_term(x->log, from) != k->last_term)
        from = x->facts.applied_index; /* it was cut */
    for (uint64_t i = from + 1; i <= x->facts.last_index; i++) {
        struct entry e;
        if (rlog_entry(x->log, i, &e) != STATUS_OK) continue;
        equal_entries_are_equal_everywhere(p, x, &e);
        no_records_follow_the_closing(p, x, &e);
    }
    k->last_index = x->facts.last_index;
    k->last_term = rlog_term(x->log, k->last_index);
}

/* I4, P1: what is committed stays, and is the same everywhere. */
static void what_is_committed_never_changes(struct promises *p, const struct seen_now *x,
                                            struct known_replica *k)
{
    struct known_group *g = promises_group(p, x->facts.id.raft_group);
    for (uint64_t i = k->applied_index + 1; i <= x->facts.applied_index && i < ENTRIES_MAX; i++) {
        uint32_t term = rlog_term(x->log, i);
        if (term == 0) continue; /* below its base */
        if (g->committed[i] == 0) g->committed[i] = term;
        if (g->committed[i] != term)
            BROKEN(p,
                   "a committed entry has changed: raft group %" PRIu64 ", %" PRIu64
                   "^%u is committed, and term %u was",
                   g->raft_group, i, term, g->committed[i]);
        if (i >= g->committed_end) g->committed_end = i + 1;
    }
    k->applied_index = x->facts.applied_index;
}

/* I4, P2 */
static void the_commit_index_never_falls(struct promises *p, const struct seen_now *x,
                                         struct known_replica *k)
{
    if (x->facts.commit_index < k->commit_index)
        BROKEN(p, "a commit index falls: %s, %" PRIu64 " after %" PRIu64, x->folder,
               x->facts.commit_index, k->commit_index);
    k->commit_index = x->facts.commit_index;
}

/* Nor libraft's own, by which the guard allows changes and trims. It begins anew when it is started, which takes a while. */
static void the_core_forgets_no_commit(struct promises *p, const struct seen_now *x,
                                       struct known_replica *k)
{
    bool runs = x->facts.state == REPLICA_RUNNING && x->replica->raft_is_up;
    uint64_t index = runs ? raft_commit_index(&x->replica->raft) : 0;
    /* A restart that only raises the term can fall between two checks. */
    if (x->replica->start_term != k->core_start_term) k->core_commit_index = 0;
    k->core_start_term = x->replica->start_term;
    if (runs && index < k->core_commit_index)
        BROKEN(p, "libraft's commit index falls: %s, %" PRIu64 " after %" PRIu64, x->folder, index,
               k->core_commit_index);
    k->core_commit_index = index;
}

/* I3, P3: a leader that serves has everything that was committed before its term. */
static void who_serves_has_all_that_was_committed(struct promises *p, const struct seen_now *x,
                                                  struct known_replica *k)
{
    const struct replica_facts *f = &x->facts;
    const struct known_group *g = promises_group(p, f->id.raft_group);
    if (!f->serving || k->serving_term == f->term) return;
    k->serving_term = f->term;
    uint64_t i = g->committed_end;
    while (i > 1 && (g->committed[i - 1] == 0 || g->committed[i - 1] >= f->term)) i--;
    if (i <= 1) return;
    uint32_t term = rlog_term(x->log, i - 1);
    if (f->last_index < i - 1 || (term != 0 && term != g->committed[i - 1]))
        BROKEN(p, "a leader that lacks committed entries: raft group %" PRIu64 ", term %u",
               f->id.raft_group, f->term);
}

/* I6, P2 */
static void the_high_watermark_never_falls(struct promises *p, const struct seen_now *x,
                                           struct known_replica *k)
{
    if (x->high_watermark < k->high_watermark)
        BROKEN(p, "a high watermark falls: %" PRIu64 " after %" PRIu64, x->high_watermark,
               k->high_watermark);
    k->high_watermark = x->high_watermark;
}

/* I6, P2: also across restarts, unless a replayed connection has brought an old commit index. The
 * follower keeps that read floor, even if it meets a real leader only much later. */
static void a_follower_serves_no_less_than_before(struct promises *p, const struct seen_now *x)
{
    struct highest_watermark *k = &promises_group(p, x->facts.id.raft_group)->watermarks[x->node];
    bool may_have_old_floor = x->replica->read_floor.term != 0 && storm_has_replayed_lately(p->s);
    if (k->replica_id != x->facts.id.replica_id || x->high_watermark >= k->offset ||
        may_have_old_floor)
        *k = (struct highest_watermark){ x->facts.id.replica_id, x->high_watermark };
    else if (replica_keeps_up(x->replica))
        BROKEN(p, "a follower serves a lower high watermark: %s, %" PRIu64 " after %" PRIu64,
               x->folder, x->high_watermark, k->offset);
}

/* A mirror topic is trimmed where its source is. One that is copied again leaves the metadata. */
static bool may_follow_a_source(const struct promises *p, const struct seen_now *x)
{
    const struct broker *b = flotilla_broker(p->s->f, x->node - BROKER(0));
    const struct cluster_topic *t = cluster_topic_by_id(b->cluster, x->facts.id.topic_id);
    return t == NULL || t->mirror != NULL;
}

/* P1: records leave a log by an entry that is applied, and only as many as are beyond its retention. Whole
 * segments are counted, and those of followers end elsewhere; raft's own entries may stand on either side. */
static void retention_takes_only_what_is_due(struct promises *p, const struct seen_now *x,
                                             struct known_replica *k)
{
    enum { SLACK_BYTES = 1024 };
    bool has_moved = x->log_start_offset > k->log_start_offset;
    k->log_start_offset = x->log_start_offset;
    if (!has_moved || !x->facts.serving) return;
    if (x->facts.applied_index == k->applied_index)
        BROKEN(p, "a log start moves, and nothing was committed: %s", x->folder);
    if (is_staging_topic(x->facts.id.topic_id)) return; /* it keeps only what is pending: see Q7 */
    if (p->s->mirroring != NULL && may_follow_a_source(p, x)) return;
    const struct partition *partition = x->replica->spec.machine_arg;
    if (x->facts.id.raft_group != METADATA_RAFT_GROUP &&
        partition_spec(partition)->config.has_queue_retention)
        return; /* see Q11 */
    if (x->facts.id.raft_group != METADATA_RAFT_GROUP &&
        strcmp(partition_spec(partition)->topic, STORM_BACKFILL_TOPIC) == 0)
        return; /* see RT1 */
    if (x->facts.id.raft_group != METADATA_RAFT_GROUP &&
        partition_spec(partition)->config.role.kind == TOPIC_SNS)
        return; /* see F6 */
    /* The checkers of transactions, queues and tiering excuse whatever lies below the log start. */
    if (x->facts.id.raft_group != METADATA_RAFT_GROUP && storm_keeps_all(p->s))
        BROKEN(p, "retention takes too much: %s has no limit", x->folder);
    /* An earlier leader chose this start. The size has changed since, because uploads omit share groups' entries. */
    if (k->serving_term != x->facts.term) return;
    size_t n;
    uint64_t left_bytes = 0;
    struct rlog_segment_facts *all = rlog_all_segments(x->log, &n);
    for (size_t i = 0; i < n; i++) /* A segment can hold only the entries of share groups. */
        if (all[i].offset_end > x->log_start_offset || all[i].offset_base == x->log_start_offset)
            left_bytes += all[i].size_bytes;
    free(all);
    if (x->facts.id.raft_group != METADATA_RAFT_GROUP)
        left_bytes += tiering_status(partition).remote_bytes;
    if (left_bytes + SLACK_BYTES < KIB(scenario_setting(p->s->scenario, SETTING_keep_kib)))
        BROKEN(p, "retention takes too much: %s has %" PRIu64 " bytes left", x->folder, left_bytes);
}

/* I9, P1: a leader counts a follower's entries when they are durable there. */
static void counts_only_what_is_durable(struct promises *p, const struct seen_now *leader,
                                        const struct seen_now *follower)
{
    const struct replica_facts *f = &leader->facts, *g = &follower->facts;
    if (f->role != REPLICA_LEADER || f->term != g->term) return;
    if (leader->log == NULL || follower->log == NULL) return;
    for (size_t i = 0; i < f->members_n; i++)
        if (g->id.replica_id == f->members[i].replica_id && f->match_index[i] > g->durable_index &&
            f->match_index[i] > storm_lost_tail_end(p->s, &g->id))
            BROKEN(p,
                   "a leader counts what is not durable: raft group %" PRIu64 ", %" PRIu64
                   " of %" PRIu64,
                   f->id.raft_group, f->match_index[i], g->durable_index);
}

static void leaders_count_only_what_is_durable(struct promises *p, const struct seen_now *x)
{
    for (const struct seen_process *s = p->seen; s <= p->seen + FLOTILLA_NODES; s++)
        for (const struct seen_now *y = s->at; y < s->at + s->n; y++) {
            if (y->facts.id.raft_group != x->facts.id.raft_group) continue;
            counts_only_what_is_durable(p, x, y);
            counts_only_what_is_durable(p, y, x);
        }
}

/* Of one that does not run, or is damaged, nothing can be said. That what the others call durable is on their
 * disks is storm_durable.c's to see. */
static bool may_have_durably(const struct promises *p, const struct seen_now *leader,
                             uint64_t replica_id)
{
    uint64_t index = leader->facts.commit_index;
    for (const struct seen_process *s = p->seen; s <= p->seen + FLOTILLA_NODES; s++)
        for (const struct seen_now *y = s->at; y < s->at + s->n; y++) {
            const struct replica_facts *f = &y->facts;
            if (f->id.replica_id != replica_id || f->id.raft_group != leader->facts.id.raft_group)
                continue;
            if (y->log == NULL || f->state == REPLICA_FAULTY) return true;
            uint32_t term = rlog_term(y->log, index); /* 0: below its base */
            return f->durable_index >= index && (term == 0 || term == leader->facts.term);
        }
    return true;
}

/* I5, P1: of the voters of now, or of those before a change that came behind the entry. Stand-bys count for nothing. */
static void what_a_leader_commits_is_on_a_majority(struct promises *p, const struct seen_now *x,
                                                   const struct known_replica *k)
{
    const struct replica_facts *f = &x->facts;
    const struct rlog_configuration *all;
    if (!f->serving || f->commit_index == k->commit_index) return;
    for (size_t i = rlog_configurations(x->log, &all); i-- > 0;) {
        struct configuration c;
        size_t have = 0;
        ASSERT(configuration_decode(buf_slice(all[i].bytes), &c) == STATUS_OK);
        for (const struct member *m = c.members; m < c.members + c.n; m++)
            have += m->role == MEMBER_VOTER && may_have_durably(p, x, m->replica_id);
        if (have > configuration_voters(&c) / 2) return;
        if (all[i].index <= f->commit_index) break;
    }
    BROKEN(p,
           "committed, and not on a majority of the voters: raft group %" PRIu64 ", index %" PRIu64,
           f->id.raft_group, f->commit_index);
}

static bool are_members(const struct replica_facts *f, const struct configuration *c)
{
    if (c->n != f->members_n) return false;
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].replica_id != f->members[i].replica_id ||
            c->members[i].role != f->members[i].role)
            return false;
    return true;
}

/* I12, P1: a leader has begun one change of its members at a time, and acts by the newest. (Before it has a
 * commit of its own it does not know yet which of those that it found are committed.) No mutation
 * shows the first half: behind the reconciler, changes.c and the guard, libraft refuses, too (RAFT_CANTCHANGE). */
static void members_change_one_step_at_a_time(struct promises *p, const struct seen_now *x)
{
    const struct rlog_configuration *all;
    struct configuration last;
    size_t n = rlog_configurations(x->log, &all), open = 0;
    if (x->facts.role != REPLICA_LEADER || n == 0) return;
    for (size_t i = 0; i < n && x->facts.serving; i++) open += all[i].index > x->facts.commit_index;
    if (open > 1)
        BROKEN(p, "two changes of members at once: raft group %" PRIu64, x->facts.id.raft_group);
    if (configuration_decode(buf_slice(all[n - 1].bytes), &last) != STATUS_OK ||
        !are_members(&x->facts, &last))
        BROKEN(p, "a leader whose members are not those of its log: raft group %" PRIu64,
               x->facts.id.raft_group);
}

/* Most replicas rest most of the time: what was judged as it is now is not judged again. */
static void judge_replica(struct promises *p, const struct seen_now *x)
{
    the_high_watermark_never_falls(p, x, x->known);
    the_core_forgets_no_commit(p, x, x->known);
    if (x->log == NULL) return;
    durable_judge(p->durable, x->node, x->replica, &x->facts);
    if (!x->is_news) return;
    what_a_leader_commits_is_on_a_majority(p, x, x->known);
    the_commit_index_never_falls(p, x, x->known);
    a_follower_serves_no_less_than_before(p, x);
    leaders_count_only_what_is_durable(p, x);
    who_leads_was_elected_and_alone(p, x);
    look_at_new_entries(p, x, x->known);
    retention_takes_only_what_is_due(p, x, x->known);
    what_is_committed_never_changes(p, x, x->known);
    who_serves_has_all_that_was_committed(p, x, x->known);
    members_change_one_step_at_a_time(p, x);
}

/* ---- promises about processes ---- */

/* I16, P13: one that leaks, or has no end, passes this in a night. */
static void descriptors_stay_within_their_bound(struct promises *p, int node, size_t replicas)
{
    const struct sim_process *process = flotilla_process(p->s->f, node);
    size_t files = sim_process_files(process), streams = sim_process_streams(process);
    if (files > FILES_MAX + replicas * REPLICA_FILES_MAX || streams > STREAMS_MAX)
        BROKEN(p, "too many open: %zu files of %zu replicas, %zu connections", files, replicas,
               streams);
}

/* I16, P13 */
static void memory_stays_within_its_bound(struct promises *p, const struct account *a)
{
    if (a->used_bytes > a->limit_bytes + LIMIT_PEER_FRAME_BYTES)
        BROKEN(p, "memory beyond its bound: %zu bytes of %zu", a->used_bytes, a->limit_bytes);
}

/* False: somebody made something else of the same entries. */
static bool is_the_same_everywhere(struct promises *p, uint64_t raft_group, uint64_t applied_index,
                                   uint64_t hash)
{
    struct known_state *k, now = { .key = { raft_group, applied_index }, .hash = hash };
    HASH_FIND(hh, p->states, &now.key, sizeof now.key, k);
    if (k != NULL) return k->hash == hash;
    k = malloc(sizeof *k);
    ASSERT(k != NULL);
    *k = now;
    HASH_ADD(hh, p->states, key, sizeof k->key, k);
    return true;
}

/* I14, P18: controllers that have applied the same commands have the same state. */
static void equal_indexes_have_equal_states(struct promises *p, int node, struct controller *c)
{
    struct store *store = metadata_group_store(c->metadata);
    uint64_t applied_index = store_facts(store)->applied_index;
    struct known_controller *known = &p->controllers[node];
    uint64_t incarnation = sim_process_incarnation(flotilla_process(p->s->f, CONTROLLER(node)));
    if (known->incarnation == incarnation && known->applied_index == applied_index) return;
    *known = (struct known_controller){ incarnation, applied_index };
    if (!is_the_same_everywhere(p, METADATA_RAFT_GROUP, applied_index, store_hash(store)))
        BROKEN(p, "controllers differ in what they know at index %" PRIu64, applied_index);
}

/* I10, P4: whoever leads next knows every batch that a producer may repeat. */
static void all_know_the_same_of_producers(void *arg, struct partition *partition)
{
    struct promises *p = arg;
    struct replica_facts f;
    if (partition->replica == NULL) return;
    replica_facts(partition->replica, &f);
    if (f.state != REPLICA_RUNNING) return;
    struct buf *b = producers_save(partition->producers);
    uint32_t hash = crc32c(0, b->bytes, b->size_bytes);
    buf_unref(b);
    if (!is_the_same_everywhere(p, f.id.raft_group, f.applied_index, hash))
        BROKEN(p,
               "replicas differ in what they know of producers: raft group %" PRIu64
               ", replica %" PRIu64 ", index %" PRIu64,
               f.id.raft_group, f.id.replica_id, f.applied_index);
}

/* P6: who has heard of a later start does not go back to an earlier one. */
static void no_earlier_boot_is_let_in(struct promises *p, int node)
{
    const struct node *n = flotilla_node(p->s->f, node);
    for (int i = 1; i <= flotilla_brokers(p->s->f); i++) {
        const struct greeting *now =
            acquaintances_find(n->known, (struct process_id){ i, PROCESS_BROKER });
        struct known_boot *k = &p->boots[node][i];
        if (now == NULL) continue;
        if (k->judge == n->identity.draw && uuid_equal(k->folder_id, now->folder_id) &&
            now->boot < k->boot)
            BROKEN(p, "an earlier boot is let in: of broker %d", i);
        *k = (struct known_boot){ n->identity.draw, now->folder_id, now->boot };
    }
}

/* P11: what a broker knows of the cluster, deletions among it, does not go back. */
static void no_image_follows_a_newer_one(struct promises *p, int node, const struct broker *b)
{
    struct seen_process *s = &p->seen[node];
    uint64_t incarnation = sim_process_incarnation(flotilla_process(p->s->f, node));
    if (s->incarnation == incarnation && cluster_version(b->cluster) < s->image_version)
        BROKEN(p, "an older image is taken: %" PRIu64 " after %" PRIu64,
               cluster_version(b->cluster), s->image_version);
    s->incarnation = incarnation;
    s->image_version = cluster_version(b->cluster);
}

/* I20 */
static void incremental_images_equal_a_full_one(struct promises *p, int broker)
{
    struct err difference;
    struct seen_process *s = &p->seen[BROKER(broker)];
    uint64_t version = cluster_version(flotilla_broker(p->s->f, broker)->cluster);
    if (s->compared_version == version) return;
    enum metadata_verdict verdict = metadata_check(p->s->f, broker, &difference);
    if (verdict == METADATA_DIFFERS) BROKEN(p, "%s on broker %d", difference.text, broker);
    if (verdict == METADATA_EQUAL) s->compared_version = version;
}

/* ---- looking ---- */

static void see(struct promises *p, int node, struct replica *r, const struct partition *partition)
{
    struct seen_process *s = &p->seen[node];
    if (r == NULL) return;
    ASSERT(s->n < SEEN_MAX);
    struct seen_now *x = &s->at[s->n++];
    x->node = node;
    x->replica = r;
    x->log = replica_log(r);
    x->folder = replica_spec_of(r)->folder;
    x->high_watermark = partition != NULL ? partition->high_watermark : 0;
    x->log_start_offset = partition != NULL ? partition->log_start_offset : 0;
    replica_facts(r, &x->facts);
    x->known = replica_of(p, x);
    x->is_news = memcmp(&x->known->facts, &x->facts, sizeof x->facts) != 0;
    if (x->is_news) x->known->facts = x->facts;
}

static void see_partition(void *arg, struct partition *partition)
{
    struct promises *p = arg;
    see(p, p->at_node, partition_replica(partition), partition);
}

static void see_process(struct promises *p, int node)
{
    struct seen_process *s = &p->seen[node];
    const struct broker *b =
        node > FLOTILLA_CONTROLLERS ? flotilla_broker(p->s->f, node - FLOTILLA_CONTROLLERS) : NULL;
    const struct controller *c =
        node <= FLOTILLA_CONTROLLERS ? flotilla_controller(p->s->f, node) : NULL;
    bool is_there = b != NULL || c != NULL;
    uint64_t runs = is_there ? sim_process_runs(flotilla_process(p->s->f, node)) : 0;
    s->is_news = runs != s->runs;
    if (!s->is_news) return;
    s->runs = runs;
    s->n = 0;
    p->at_node = node;
    if (is_there && c != NULL) see(p, node, metadata_group_replica(c->metadata), NULL);
    if (!is_there || b == NULL) return;
    no_image_follows_a_newer_one(p, node, b);
    catalog_each(b->catalog, see_partition, p);
}

static void look_at_replicas(struct promises *p)
{
    for (int node = 1; node <= FLOTILLA_NODES; node++) see_process(p, node);
    for (struct seen_process *s = p->seen; s <= p->seen + FLOTILLA_NODES; s++)
        for (size_t i = 0; s->is_news && i < s->n; i++) judge_replica(p, &s->at[i]);
}

static void look_long(struct promises *p)
{
    struct flotilla *f = p->s->f;
    durable_judge_votes(p->durable);
    for (int i = 1; i <= flotilla_controllers(f); i++) {
        struct controller *c = flotilla_controller(f, i);
        if (c == NULL) continue;
        equal_indexes_have_equal_states(p, i, c);
        no_earlier_boot_is_let_in(p, CONTROLLER(i));
        memory_stays_within_its_bound(p, &c->node.account);
        descriptors_stay_within_their_bound(p, CONTROLLER(i), 1);
    }
    for (int i = 1; i <= flotilla_brokers(f); i++) {
        const struct broker *b = flotilla_broker(f, i);
        if (b == NULL) continue;
        catalog_each(b->catalog, all_know_the_same_of_producers, p);
        incremental_images_equal_a_full_one(p, i);
        no_earlier_boot_is_let_in(p, BROKER(i));
        memory_stays_within_its_bound(p, &b->node.account);
        memory_stays_within_its_bound(p, &b->peers_account);
        descriptors_stay_within_their_bound(p, BROKER(i), flotilla_hosted(f, i));
    }
}

static void look(void *arg)
{
    struct promises *p = arg;
    look_at_replicas(p);
    if (sim_now_ms(p->s->sim) >= p->next_long_ms) {
        look_long(p);
        p->next_long_ms = sim_now_ms(p->s->sim) + LOOK_LONG_MS;
    }
    sim_at(p->s->sim, LOOK_MS, look, p);
}

/* ---- promises to clients ---- */

/* -1: its topic may have fewer than three replicas. */
static int writer_number(const struct storm *s, const struct kafka_writer *w)
{
    for (int i = 0; i < STORM_WRITERS; i++)
        if (s->writers[i] == w) return i;
    return -1;
}

void promises_excuse(struct promises *p)
{
    for (int i = 0; i < STORM_WRITERS; i++)
        p->written_at_loss[i] = kafka_writer_written(p->s->writers[i]);
}

/* A sample of them, and all that may have been sent twice: their answer takes another way. */
static bool is_worth_a_look(struct promises *p, int writer, uint64_t value)
{
    const struct kafka_writer *w = p->s->writers[writer];
    if (kafka_writer_repeats(w) != p->repeats[writer])
        p->written_at_repeat[writer] = kafka_writer_written(w);
    p->repeats[writer] = kafka_writer_repeats(w);
    return p->acked++ % ONE_IN == 0 || value < p->written_at_repeat[writer];
}

static bool is_trimmed(struct storm *s, int32_t partition, int64_t offset)
{
    for (int i = 1; i <= flotilla_brokers(s->f); i++) {
        if (!flotilla_node_is_ready(s->f, BROKER(i))) continue;
        const struct broker *b = flotilla_broker(s->f, i);
        const struct cluster_topic *t =
            cluster_topic_by_name(b->cluster, slice_of_text(STORM_TOPIC));
        if (t == NULL) continue;
        const struct partition *p =
            catalog_find(b->catalog, t->topic_id, partition, CATALOG_ANY_RAFT_GROUP);
        if (p != NULL && offset < (int64_t)p->log_start_offset) return true;
    }
    return false;
}

/* Counts up to two. */
static int disks_with(struct flotilla *f, const char *value, size_t tail_bytes)
{
    int disks = 0;
    for (int i = 1; i <= flotilla_brokers(f) && disks < 2; i++)
        disks += disks_have_value(f, BROKER(i), value, tail_bytes);
    return disks;
}

/* I5, P1. What was sent before a folder was lost may have been there, which excuses that one disk. */
static void what_is_acknowledged_is_on_two_disks(void *arg, const struct kafka_writer *w,
                                                 uint64_t value)
{
    struct promises *p = arg;
    char text[64];
    int writer = writer_number(p->s, w);
    if (writer < 0 || !is_worth_a_look(p, writer, value)) return;
    int needed = value < p->written_at_loss[writer] ? 1 : 2;
    snprintf(text, sizeof text, "%s/%" PRIu64, kafka_writer_name(w), value);
    /* A new record is near the end of its log. A repeated one may lie anywhere. */
    int disks = disks_with(p->s->f, text, KIB(32));
    if (disks < needed) disks = disks_with(p->s->f, text, SIZE_MAX);
    /* The response to a repeated batch may come after its record has left the disks. */
    if (disks < needed && !storm_bucket_has_value(p->s, text) &&
        !is_trimmed(p->s, writer % STORM_PARTITIONS, kafka_writer_offset(w, value)))
        BROKEN(p, "an acknowledged record is on %d disks only: %s", disks, text);
}

/* ---- life ---- */

struct promises *promises_new(struct storm *s)
{
    struct promises *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->s = s;
    p->durable = durable_new(s);
    look(p);
    kafka_on_acked(s->k, what_is_acknowledged_is_on_two_disks, p);
    return p;
}

void promises_free(struct promises *p)
{
    struct known_entry *e, *next_e;
    struct known_group *g, *next_g;
    struct known_replica *r, *next_r;
    struct known_state *s, *next_s;
    HASH_ITER(hh, p->entries, e, next_e)
    {
        HASH_DEL(p->entries, e);
        free(e);
    }
    HASH_ITER(hh, p->groups, g, next_g)
    {
        HASH_DEL(p->groups, g);
        free(g->committed);
        free(g);
    }
    HASH_ITER(hh, p->replicas, r, next_r)
    {
        HASH_DEL(p->replicas, r);
        free(r);
    }
    HASH_ITER(hh, p->states, s, next_s)
    {
        HASH_DEL(p->states, s);
        free(s);
    }
    durable_free(p->durable);
    free(p);
}
