/* Limits a committed offset to the place where its log lost its end.
 *
 * From feature level 6, a commit or a copied offset stores its partition's term. If the term has
 * skipped since, OffsetFetch asks the partition's leader for the cuts, and limits what it
 * returns. The stored offset stays until the next commit. A running consumer relies on its own
 * check of leader epochs (KIP-320). Share groups need none of this, because their state is in
 * the partition and is shortened with its log. */
#include "broker/group/log_cuts.h"

#include "broker/partition/partition_gap.h"

void log_cuts_write(struct writer *w, struct partition *p)
{
    struct rlog *log = replica_log(partition_replica(p));
    const struct rlog_term_run *runs;
    struct partition_facts facts;
    size_t written = 0;
    partition_facts(p, &facts);
    for (size_t i = log != NULL ? rlog_term_runs(log, &runs) : 0;
         i-- > 0 && written < LOG_CUTS_MAX;) {
        uint32_t term = runs[i].term, found;
        uint64_t offset;
        /* Retention may have dropped the terms before the first one that is known. */
        if (term - (i > 0 ? runs[i - 1].term : 0) < SKIPPED_TERMS_MIN ||
            !partition_epoch_end(p, term - 1, &found, &offset))
            continue;
        write_uint32(w, term);
        write_uint64(w, offset > facts.log_start_offset ? offset : facts.log_start_offset);
        written++;
    }
}

void log_cuts_read(struct reader *r, struct log_cuts *out)
{
    for (out->n = 0; out->n < LOG_CUTS_MAX && reader_ok(r) && reader_left(r) > 0; out->n++) {
        out->at[out->n].term = read_uint32(r);
        out->at[out->n].offset = read_int64(r);
    }
}

/* Below feature level 6, only the leader epoch that some clients send dates a commit. */
bool log_cuts_may_follow(const struct ledger_offset *o, uint32_t term)
{
    int64_t committed_in = o->partition_term;
    if (o->leader_epoch > committed_in) committed_in = o->leader_epoch;
    return committed_in > 0 && term - committed_in >= SKIPPED_TERMS_MIN && !o->is_provisional;
}

void log_cuts_limit(const struct log_cuts *cuts, struct ledger_offset *o)
{
    const struct ledger_offset committed = *o;
    for (const struct log_cut *cut = cuts->at; cut < cuts->at + cuts->n; cut++) {
        if (!log_cuts_may_follow(&committed, cut->term) || o->offset <= cut->offset) continue;
        o->offset = cut->offset;
        o->leader_epoch = -1;
    }
}
