/* links: raft */
/* fuzz_peer_frame -- a peer that may speak and says anything: scripts of raft messages and of our own
 * events, against the guard and the real libraft, with the effects that a replica would perform.
 * input   steps: one byte for what happens, then a few for its numbers, near the true ones or wild
 * holds   no crash; terms stay within 31 bits and never fall; what is stored is in the log; a committed
 *         entry is never replaced; our commit never falls; time standing still harms nobody */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/raft/guard.h"

enum { WINDOW = 8, BASE = 2, LOG_MAX = 4096, ENTRIES_MAX = 12 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct script {
    const uint8_t *at;
    size_t left;
};

struct world {
    struct raft raft;
    struct guard guard;
    struct guard_hits hits;
    struct raft_update u;
    struct script s;
    uint64_t now, term;
    uint64_t terms[LOG_MAX]; /* the log as a replica would have it */
    uint64_t last, commit;
    uint64_t committed_terms[LOG_MAX];
    struct raft_entry entries[ENTRIES_MAX];
    struct buf *changes[4];
    bool is_over;
};

/* ---- numbers ---- */

static uint8_t byte(struct script *s)
{
    if (s->left == 0) return 0;
    s->left--;
    return *s->at++;
}

/* Mostly around `near`, sometimes anything. */
static uint64_t number(struct script *s, uint64_t near)
{
    uint8_t b = byte(s);
    if (b >= 252) {
        uint64_t wild = 0;
        for (int i = 0; i < 8; i++) wild = wild << 8 | byte(s);
        return wild;
    }
    if (b >= 248) return (uint64_t)b - 248;
    int64_t delta = b % 16 < 8 ? 0 : (int64_t)(b % 32) - 24;
    return near + (uint64_t)delta;
}

/* ---- the world ---- */

static struct buf *members(const char *roles)
{
    struct configuration c = { .n = strlen(roles) };
    for (size_t i = 0; i < c.n; i++)
        c.members[i] = (struct member){ (int32_t)i + 1, i + 1,
                                        roles[i] == 'v' ? MEMBER_VOTER : MEMBER_STANDBY };
    return configuration_encode(&c, NULL);
}

static void begin(struct world *w)
{
    static const char *const roles[] = { "vvv", "vvvs", "vvvv", "svv" };
    uint8_t kind = byte(&w->s);
    for (size_t i = 0; i < 4; i++) w->changes[i] = members(roles[i]);
    w->now = 1000;
    guard_init(&w->guard, &w->raft,
               &(struct guard_options){ .replica_id = 1,
                                        .address = "1/1",
                                        .seed = kind,
                                        .election_timeout_ms = 750,
                                        .window = WINDOW,
                                        .hits = &w->hits,
                                        .name = "fuzz" });
    struct raft_entry held[32];
    struct guard_start s = { .term = 1 + kind % 5,
                             .index = BASE,
                             .index_term = 1,
                             .configuration_index = BASE,
                             .configuration = buf_slice(w->changes[kind % 4]),
                             .start_index = BASE + 1,
                             .entries = held,
                             .n = kind % 32 };
    w->last = BASE + s.n;
    for (uint32_t i = 0; i < s.n; i++) {
        held[i] = (struct raft_entry){ .term = 1 + i * (s.term - 1) / 32, .type = RAFT_COMMAND };
        w->terms[BASE + 1 + i] = held[i].term;
    }
    w->commit = w->guard.commit = BASE;
    w->is_over = guard_start(&w->guard, w->now, &s, &w->u) != GUARD_STEPPED;
}

static void end(struct world *w)
{
    guard_close(&w->guard);
    for (size_t i = 0; i < 4; i++) buf_unref(w->changes[i]);
}

/* ---- effects ---- */

static void take_entries(struct world *w)
{
    const struct raft_update *u = &w->u;
    ASSERT(u->entries.index > w->commit); /* the guard stops a leader that replaces these */
    ASSERT(u->entries.index <= w->last + 1);
    w->last = u->entries.index - 1;
    for (unsigned i = 0; i < u->entries.n && w->last + 1 < LOG_MAX; i++)
        w->terms[++w->last] = u->entries.batch[i].term;
    if (w->last + 1 == LOG_MAX) w->is_over = true;
}

static void check(struct world *w)
{
    uint64_t term = raft_current_term(&w->raft);
    ASSERT(term >= w->term && term <= INT32_MAX);
    w->term = term;
    ASSERT(w->is_over || guard_last_index(&w->guard) == w->last);
    ASSERT(w->raft.last_stored <= guard_last_index(&w->guard));
    for (uint64_t i = BASE + 1; i <= w->last && !w->is_over; i++)
        ASSERT(guard_term_at(&w->guard, i) == w->terms[i] || i <= w->raft.trail.offset);
    for (uint64_t i = BASE + 1; i <= w->commit; i++) ASSERT(w->committed_terms[i] == w->terms[i]);
}

static void effects(struct world *w, enum guard_verdict v)
{
    if (v == GUARD_STOP || v == GUARD_FAILED) w->is_over = true; /* closed, as a replica does */
    if (v != GUARD_STEPPED) return;
    if (w->u.flags & UPDATE_ENTRIES) take_entries(w);
    for (unsigned i = 0; i < w->u.messages.n; i++) ASSERT(w->u.messages.batch[i].server_id != 0);
    uint64_t commit = raft_commit_index(&w->raft);
    if (commit > w->last) commit = w->last;
    while (w->commit < commit) {
        w->commit++;
        w->committed_terms[w->commit] = w->terms[w->commit];
    }
    w->guard.commit = w->commit;
    check(w);
}

/* ---- what happens ---- */

static struct raft_message message(struct world *w, enum raft_message_type type)
{
    static const char *const addresses[] = { "0/0", "1/1", "2/2", "3/3", "4/4", "9/9" };
    static const uint8_t senders[16] = { 2, 3, 2, 3, 2, 3, 2, 3, 4, 4, 2, 3, 2, 0, 1, 5 };
    uint8_t from = senders[byte(&w->s) % 16];
    return (struct raft_message){ .type = type,
                                  .server_id = from == 5 ? 9 : from,
                                  .server_address = addresses[from] };
}

static void do_append(struct world *w)
{
    struct raft_message m = message(w, RAFT_APPEND_ENTRIES);
    struct raft_append_entries *a = &m.append_entries;
    a->term = number(&w->s, w->term);
    a->prev_log_index = number(&w->s, w->last);
    uint64_t true_term = guard_term_at(&w->guard, a->prev_log_index);
    a->prev_log_term = number(&w->s, true_term == 0 ? 1 : true_term);
    a->leader_commit = number(&w->s, w->commit + 1);
    a->entries = w->entries;
    a->n_entries = byte(&w->s) % ENTRIES_MAX;
    for (unsigned i = 0; i < a->n_entries; i++) {
        uint8_t kind = byte(&w->s);
        w->entries[i] = (struct raft_entry){ .term = number(&w->s, a->term), .type = 1 + kind % 3 };
        if (kind % 3 == 2) {
            struct buf *b = w->changes[kind % 4];
            w->entries[i].buf = (struct raft_buffer){ b->bytes, b->size_bytes - (kind > 240) };
        }
    }
    for (unsigned done = 0, all = a->n_entries; done < all || all == 0;) {
        a->entries = w->entries + done;
        a->n_entries = (unsigned)guard_split(a->entries, all - done);
        if (all == 0) a->n_entries = 0;
        if (all == 0) a->entries = NULL; /* as a heartbeat comes */
        unsigned n = a->n_entries;
        effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
        if (w->is_over || all == 0) return;
        a->prev_log_index += n - (unsigned)(a->entries - w->entries - done);
        a->prev_log_term = w->entries[done + n - 1].term;
        done += n;
    }
}

static void do_append_result(struct world *w)
{
    struct raft_message m = message(w, RAFT_APPEND_ENTRIES_RESULT);
    m.append_entries_result.term = number(&w->s, w->term);
    m.append_entries_result.rejected = byte(&w->s) % 3 == 0 ? number(&w->s, w->last) : 0;
    m.append_entries_result.last_log_index = number(&w->s, w->last);
    effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
}

static void do_vote(struct world *w)
{
    struct raft_message m = message(w, RAFT_REQUEST_VOTE);
    m.request_vote.term = number(&w->s, w->term + 1);
    m.request_vote.candidate_id = byte(&w->s) == 255 ? 7 : m.server_id;
    m.request_vote.last_log_index = number(&w->s, w->last);
    m.request_vote.last_log_term = number(&w->s, w->term);
    m.request_vote.disrupt_leader = byte(&w->s) % 2;
    m.request_vote.pre_vote = byte(&w->s) % 2;
    effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
}

static void do_vote_result(struct world *w)
{
    struct raft_message m = message(w, RAFT_REQUEST_VOTE_RESULT);
    m.request_vote_result.term = number(&w->s, w->term + byte(&w->s) % 2);
    m.request_vote_result.vote_granted = byte(&w->s) % 4 != 0;
    m.request_vote_result.pre_vote = byte(&w->s) % 2;
    effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
}

static void do_snapshot(struct world *w)
{
    struct raft_message m = message(w, RAFT_INSTALL_SNAPSHOT);
    m.install_snapshot.term = number(&w->s, w->term);
    m.install_snapshot.last_index = number(&w->s, w->last);
    m.install_snapshot.last_term = number(&w->s, 1);
    m.install_snapshot.conf_index = number(&w->s, BASE);
    effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
}

static void do_timeout_now(struct world *w)
{
    struct raft_message m = message(w, RAFT_TIMEOUT_NOW);
    m.timeout_now.term = number(&w->s, w->term);
    m.timeout_now.last_log_index = number(&w->s, w->last);
    m.timeout_now.last_log_term = number(&w->s, w->terms[w->last]);
    effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
}

static void do_unknown(struct world *w)
{
    struct raft_message m = message(w, (enum raft_message_type)byte(&w->s));
    if (m.type >= RAFT_APPEND_ENTRIES && m.type <= RAFT_TIMEOUT_NOW) return;
    effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
}

/* Everybody votes for us. */
static void do_win(struct world *w)
{
    effects(w, guard_persisted(&w->guard, w->now, w->last, &w->u));
    if (w->is_over || guard_is_leader(&w->guard)) return;
    if (raft_timeout(&w->raft) > w->now) w->now = raft_timeout(&w->raft);
    effects(w, guard_timeout(&w->guard, w->now, &w->u));
    for (int step = 0; step < 4 && !w->is_over; step++) {
        struct raft_message m = { .type = RAFT_REQUEST_VOTE_RESULT,
                                  .server_id = 2 + (uint64_t)step % 2,
                                  .server_address = step % 2 == 0 ? "2/2" : "3/3" };
        bool is_pre = w->raft.state == RAFT_CANDIDATE && w->raft.candidate_state.in_pre_vote;
        m.request_vote_result.term = w->term + is_pre;
        m.request_vote_result.vote_granted = true;
        m.request_vote_result.pre_vote = is_pre;
        effects(w, guard_receive(&w->guard, w->now, &m, &w->u));
    }
}

static void do_persisted(struct world *w)
{
    effects(w, guard_persisted(&w->guard, w->now, number(&w->s, w->last), &w->u));
}

static void do_timeout(struct world *w)
{
    w->now += (uint64_t)byte(&w->s) * 8;
    effects(w, guard_timeout(&w->guard, w->now, &w->u));
}

static void do_submit(struct world *w)
{
    uint8_t kind = byte(&w->s);
    enum raft_entry_type type = 1 + kind % 3;
    struct slice bytes = type == RAFT_CHANGE ? buf_slice(w->changes[kind % 4]) : SLICE_NULL;
    effects(w, guard_submit(&w->guard, w->now, type, bytes, &w->u));
}

static void do_confirm(struct world *w)
{
    uint64_t index = w->raft.configuration_uncommitted_index;
    struct configuration c;
    if (index == 0 || index > w->commit ||
        configuration_from_raft(&w->raft.configuration, &c) != STATUS_OK)
        return;
    struct buf *bytes = configuration_encode(&c, NULL);
    effects(w, guard_configuration(&w->guard, w->now, index, buf_slice(bytes), &w->u));
    buf_unref(bytes);
}

static void do_trim(struct world *w)
{
    struct guard_trim t = { .index = number(&w->s, w->commit),
                            .base = number(&w->s, w->commit > 10 ? w->commit - 10 : 1),
                            .configuration_index = BASE,
                            .configuration = buf_slice(w->changes[0]) };
    effects(w, guard_trim(&w->guard, w->now, &t, &w->u));
}

static void do_transfer(struct world *w)
{
    effects(w, guard_transfer(&w->guard, w->now, byte(&w->s) % 5, &w->u));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const kinds[])(struct world *w) = {
        do_append,  do_append,      do_append,      do_append_result, do_append_result,
        do_vote,    do_vote_result, do_vote_result, do_snapshot,      do_timeout_now,
        do_unknown, do_persisted,   do_persisted,   do_timeout,       do_timeout,
        do_submit,  do_submit,      do_confirm,     do_trim,          do_transfer,
        do_win,     do_win,
    };
    struct world *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->s = (struct script){ data, size };
    begin(w);
    while (!w->is_over && w->s.left > 0) kinds[byte(&w->s) % (sizeof kinds / sizeof kinds[0])](w);
    end(w);
    free(w);
    return 0;
}
