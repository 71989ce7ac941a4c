/* Checks what a leader says about its snapshot, and decides which part of the local log stays. This is
 * the decision in step 2 of install.c, and does no I/O. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/install_private.h"
#include "proto/replica_problem.h"

static void copy_runs(struct install *in, const struct read_entries_run_array *from)
{
    in->runs = calloc(from->n + 1, sizeof *in->runs);
    ASSERT(in->runs != NULL);
    for (uint32_t i = 0; i < from->n; i++)
        in->runs[i] = (struct rlog_term_run){ .first_index = from->at[i].first_index,
                                              .first_offset = from->at[i].first_offset,
                                              .term = from->at[i].term };
    in->adoption.runs = in->runs;
    in->adoption.runs_n = from->n;
}

static bool copy_configurations(struct install *in,
                                const struct read_entries_configuration_array *from)
{
    struct configuration c;
    in->configurations = calloc(from->n + 1, sizeof *in->configurations);
    ASSERT(in->configurations != NULL);
    in->adoption.configurations = in->configurations;
    for (uint32_t i = 0; i < from->n; i++) {
        if (configuration_decode(from->at[i].bytes, &c) != STATUS_OK ||
            (i > 0 && from->at[i].index <= from->at[i - 1].index))
            return false;
        in->configurations[i].index = from->at[i].index;
        in->configurations[i].bytes =
            buf_copy(in->replica->host->options.account, from->at[i].bytes);
        in->adoption.configurations_n = i + 1;
    }
    return from->n > 0;
}

/* The leader's term at index, from what it said; 0 = unknown. */
static uint32_t leader_term(const struct install *in, const struct read_entries_facts *f,
                            uint64_t index)
{
    uint32_t term = 0;
    if (index == f->base_index) return f->base_term;
    if (index < f->base_index || index > f->checkpoint.index) return 0;
    for (size_t i = 0; i < in->adoption.runs_n && in->runs[i].first_index <= index; i++)
        term = in->runs[i].term;
    return term;
}

/* The last entry that both logs have: the same (index, term) means the same log up to there. */
static uint64_t common_prefix(const struct install *in, const struct read_entries_facts *f)
{
    struct rlog_facts log;
    rlog_facts(in->replica->log, &log);
    uint64_t index = log.last_index < f->checkpoint.index ? log.last_index : f->checkpoint.index;
    uint64_t low = log.base_index > f->base_index ? log.base_index : f->base_index;
    for (; index >= low && index > 0; index--)
        if (rlog_term(in->replica->log, index) == leader_term(in, f, index)) return index;
    return 0;
}

static bool facts_are_sane(const struct read_entries_facts *f)
{
    const struct read_entries_checkpoint *x = &f->checkpoint;
    return f->base_index >= 2 && f->base_term >= 1 && x->index >= f->base_index && x->term >= 1 &&
           x->term <= INT32_MAX && x->offset >= f->base_offset &&
           f->compacted_offset <= f->base_offset && x->configuration_index <= x->index &&
           x->configuration_index >= 1;
}

/* The log that stays begins where it did, and the leader may have forgotten terms of that time. */
static void keep_own_runs(struct install *in, uint64_t keep)
{
    const struct rlog_term_run *own;
    size_t own_n = rlog_term_runs(in->replica->log, &own), n = 0;
    uint64_t theirs = in->adoption.runs_n > 0 ? in->runs[0].first_index : UINT64_MAX;
    while (n < own_n && own[n].first_index <= keep && own[n].first_index < theirs) n++;
    if (n == 0) return;
    struct rlog_term_run *all = calloc(n + in->adoption.runs_n, sizeof *all);
    ASSERT(all != NULL);
    memcpy(all, own, n * sizeof *all);
    memcpy(all + n, in->runs, in->adoption.runs_n * sizeof *all);
    free(in->runs);
    in->adoption.runs = in->runs = all;
    in->adoption.runs_n += n;
}

/* What was committed here and is still held: a full disk may have cost the end of the log. */
static uint64_t committed_here(const struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint64_t index = r->guard.earlier_commit;
    if (index < r->commit_index) index = r->commit_index;
    return index < log.last_index ? index : log.last_index;
}

const char *install_take_facts(struct install *in, const struct read_entries_facts *f)
{
    struct replica *r = in->replica;
    if (!facts_are_sane(f)) return "the snapshot metadata is invalid";
    if (f->checkpoint.term > raft_current_term(&r->raft))
        return "the snapshot's term is newer than this replica's"; /* no start takes entries above its own term */
    copy_runs(in, &f->runs);
    if (!copy_configurations(in, &f->configurations))
        return "the snapshot's Raft configurations are invalid";
    if (leader_term(in, f, f->checkpoint.index) != f->checkpoint.term)
        return "the snapshot's term history is invalid";
    uint64_t keep = common_prefix(in, f);
    if (keep == f->checkpoint.index) return "the local log already contains the snapshot";
    uint64_t committed = committed_here(r);
    if (keep < committed && committed >= f->base_index && committed <= f->checkpoint.index) {
        replica_fail_as(r, REPLICA_FAULT_DIVERGED, STATUS_CONFLICT,
                        "divergent logs: " REPLICA_PROBLEM_DIVERGED " at index %" PRIu64,
                        committed);
        return "divergent logs";
    }
    keep_own_runs(in, keep);
    in->adoption.options = r->spec.options;
    in->adoption.keep_to = keep;
    in->adoption.base_index = keep > 0 ? keep : f->base_index;
    in->adoption.base_term = leader_term(in, f, in->adoption.base_index);
    in->adoption.base_offset = f->base_offset; /* of a common prefix: with the first entry */
    /* Whose own entries stay keeps its own old ones, too. An answer that was not asked to speak of it
     * does not. */
    bool has_compacted = keep == 0 && in->request.takes_compacted;
    in->compacted_offset = has_compacted ? f->compacted_offset : f->base_offset;
    in->adoption.compacted_offset = in->compacted_offset;
    in->adoption.clean_offset = f->clean_offset;
    in->adoption.checkpoint =
        (struct rlog_checkpoint){ .index = f->checkpoint.index,
                                  .term = f->checkpoint.term,
                                  .offset = f->checkpoint.offset,
                                  .log_start_offset = f->checkpoint.log_start_offset,
                                  .configuration_index = f->checkpoint.configuration_index };
    in->has_state = f->state_name.n > 0;
    if (in->has_state)
        snprintf(in->adoption.state_name, sizeof in->adoption.state_name, "state-%020" PRIu64,
                 f->checkpoint.index);
    in->next_index = in->adoption.base_index + 1;
    return NULL;
}

void install_free_facts(struct install *in)
{
    for (size_t i = 0; i < in->adoption.configurations_n; i++)
        buf_unref(in->configurations[i].bytes);
    free(in->configurations);
    free(in->runs);
    in->configurations = NULL;
    in->runs = NULL;
    in->adoption = (struct rlog_adoption){ .base_index = 0 };
}
