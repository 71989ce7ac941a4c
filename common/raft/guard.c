#include "common/raft/guard.h"

#include <limits.h>
#include <stdlib.h>

#include "common/base/assert.h"

/* Terms are Kafka leader epochs, 31 bits; and one bad frame may not use them up. */
static const uint64_t term_max = INT32_MAX;
static const uint64_t term_leap = UINT64_C(1) << 20;
/* Half of what it can count: the rest is for what comes until somebody trims. */
static const uint64_t entries_max = UINT64_C(1) << 31;

/* As guard_anchor.doubted_index: the search has skipped back, and has no acknowledgement yet. */
#define DOUBT_NEXT UINT64_MAX

/* What libraft's own encoder sends (its message.h); results of version > 1 tell pre-votes apart. */
enum { VERSION_REQUEST_VOTE = 2, VERSION_RESULT = 2 };

static_assert(RAFT_VERSION_NUMBER == 2201,
              "the rules and memory rules are those of libraft 0.22.1");

/* hours: a copy may take that long, and libraft's timeout would only send the pointer again */
enum { INSTALL_SNAPSHOT_TIMEOUT_MS = 24 * 3600 * 1000 };
/* far below the tick: a leader is driven by the host's tick alone, and a heartbeat is always due */
enum { HEARTBEAT_TIMEOUT_MS = 10 };

/* ---- the table's texts ---- */

const char *guard_rule_name(enum guard_rule rule)
{
    static const char *const names[] = {
#define GUARD_NAME(name, number, text) #name,
        GUARD_RULES(GUARD_NAME)
#undef GUARD_NAME
    };
    return names[rule];
}

const char *guard_rule_number(enum guard_rule rule)
{
    static const char *const numbers[] = {
#define GUARD_NUMBER(name, number, text) number,
        GUARD_RULES(GUARD_NUMBER)
#undef GUARD_NUMBER
    };
    return numbers[rule];
}

const char *guard_rule_text(enum guard_rule rule)
{
    static const char *const texts[] = {
#define GUARD_TEXT(name, number, text) (text),
        GUARD_RULES(GUARD_TEXT)
#undef GUARD_TEXT
    };
    return texts[rule];
}

void guard_hit(struct guard *g, enum guard_rule rule)
{
    g->last = rule;
    g->hits->n[rule]++;
    if (rule == GUARD_COMMIT_BEYOND || rule == GUARD_START_OVERLAP || rule == GUARD_VOTE_STRAY ||
        rule == GUARD_SNAPSHOT_HELD)
        return; /* everyday */
    TRACE_DEBUG(g->trace, "Raft safety check applied replica=%s guard=%s number=%s action=\"%s\"",
                g->name, guard_rule_name(rule), guard_rule_number(rule), guard_rule_text(rule));
}

/* ---- life ---- */

void guard_init(struct guard *g, struct raft *raft, const struct guard_options *o)
{
    memset(raft, 0, sizeof *raft); /* raft_init sets neither the random state nor all of the rest */
    g->raft = raft;
    g->window = o->window;
    g->hits = o->hits;
    g->trace = o->trace;
    g->name = o->name;
    g->time_ms = 0;
    memset(g->anchors, 0, sizeof g->anchors);
    int rv = raft_init(raft, NULL, NULL, o->replica_id, o->address);
    ASSERT(rv == 0);     /* without an io only memory can fail */
    raft->tracer = NULL; /* the default one formats every message into static buffers */
    /* libraft would begin with room for 16 messages, a tenth of an idle replica's memory. It doubles
     * the room when a step needs more. */
    raft->n_messages_cap = 2;
    raft->messages = raft_malloc(raft->n_messages_cap * sizeof *raft->messages);
    ASSERT(raft->messages != NULL);
    raft_seed(raft, o->seed);
    raft_set_pre_vote(raft, true);
    raft_set_election_timeout(raft, o->election_timeout_ms);
    raft_set_heartbeat_timeout(raft, HEARTBEAT_TIMEOUT_MS);
    raft_set_install_snapshot_timeout(raft, INSTALL_SNAPSHOT_TIMEOUT_MS);
    raft_set_max_inflight_entries(raft, o->window);
}

void guard_close(struct guard *g)
{
    raft_close(g->raft, NULL);
}

/* ---- facts ---- */

/* libraft keeps runs of terms: records [front, back) of (last index of the term, term). */
uint64_t guard_term_at(const struct guard *g, uint64_t index)
{
    const struct raft_trail *t = &g->raft->trail;
    if (index == 0) return 0;
    unsigned n = t->front <= t->back ? t->back - t->front : t->size - t->front + t->back;
    if (n > 0 && index > t->offset)
        for (unsigned i = 0; i < n; i++) {
            unsigned at = (t->front + i) % t->size;
            if (index <= t->records[at].index) return t->records[at].term;
        }
    return index == t->snapshot.index ? t->snapshot.term : 0;
}

uint64_t guard_last_index(const struct guard *g)
{
    return raft_last_index(g->raft);
}

bool guard_is_leader(const struct guard *g)
{
    return g->raft->state == RAFT_LEADER;
}

static const struct raft_server *server_find(const struct guard *g, raft_id id)
{
    const struct raft_configuration *c = &g->raft->configuration;
    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].id == id) return &c->servers[i];
    return NULL;
}

bool guard_is_sole_voter(const struct guard *g)
{
    const struct raft_configuration *c = &g->raft->configuration;
    const struct raft_server *self = server_find(g, g->raft->id);
    unsigned voters = 0;
    for (unsigned i = 0; i < c->n; i++) voters += c->servers[i].role == RAFT_VOTER;
    return voters == 1 && self != NULL && self->role == RAFT_VOTER;
}

uint64_t guard_match(const struct guard *g, uint64_t replica_id)
{
    raft_index match = 0;
    return raft_match_index(g->raft, replica_id, &match) == 0 ? match : 0;
}

/* raft.h only declares a leader's record of a follower. probe_progress checks this layout against
 * the library that runs. */
struct raft_progress {
    unsigned short state, unused_flags[3];
    raft_index next_index, match_index;
    raft_time unused_times[2];
    raft_index snapshot_index;
    raft_time unused_snapshot_time;
};
enum { PROGRESS_PROBE, PROGRESS_PIPELINE };

static struct raft_progress *progress_of(const struct guard *g, uint64_t replica_id)
{
    const struct raft_server *server = server_find(g, replica_id);
    ASSERT(guard_is_leader(g) && server != NULL);
    return &g->raft->leader_state.progress[server - g->raft->configuration.servers];
}

/* ---- one step ---- */

/* Falls: libraft's leader would see all peers lost, or wrap (progress.c:117, 149). */
static uint64_t step_time(struct guard *g, uint64_t now_ms)
{
    if (now_ms < g->time_ms)
        guard_hit(g, GUARD_TIME_FELL);
    else
        g->time_ms = now_ms;
    return g->time_ms;
}

static struct guard_anchor *anchor_of(struct guard *g, uint64_t replica_id)
{
    struct guard_anchor *free_one = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (g->anchors[i].replica_id == replica_id) return &g->anchors[i];
        if (free_one == NULL && server_find(g, g->anchors[i].replica_id) == NULL)
            free_one = &g->anchors[i];
    }
    ASSERT(free_one != NULL); /* replica_id is a member, and there are at most MEMBERS_MAX */
    *free_one = (struct guard_anchor){ .replica_id = replica_id };
    return free_one;
}

static void note_snapshots_sent(struct guard *g, const struct raft_update *u)
{
    for (unsigned i = 0; i < u->messages.n; i++) {
        const struct raft_message *m = &u->messages.batch[i];
        if (m->type == RAFT_INSTALL_SNAPSHOT)
            anchor_of(g, m->server_id)->index = m->install_snapshot.last_index;
    }
}

/* A new leader's own barrier comes with eight bytes that are ours to free; they say nothing. */
static void free_barrier(struct guard *g, struct raft_update *u)
{
    struct raft_entry *barrier = &g->raft->barrier;
    if ((u->flags & UPDATE_ENTRIES) == 0 || u->entries.batch != barrier) return;
    raft_free(barrier->buf.base);
    barrier->buf = (struct raft_buffer){ .base = NULL, .len = 0 };
    barrier->batch = NULL;
}

static void note_leader(struct guard *g, const struct raft_message *m)
{
    uint64_t term = raft_current_term(g->raft);
    if ((m->type == RAFT_APPEND_ENTRIES && m->append_entries.term == term) ||
        (m->type == RAFT_INSTALL_SNAPSHOT && m->install_snapshot.term == term))
        g->led_term = term;
}

uint64_t guard_followed(const struct guard *g, const char **address)
{
    raft_id leader = 0;
    if (g->led_term == raft_current_term(g->raft)) raft_leader(g->raft, &leader, address);
    return leader;
}

static enum guard_verdict step(struct guard *g, struct raft_event *event, uint64_t now_ms,
                               struct raft_update *u)
{
    event->time = step_time(g, now_ms);
    event->capacity = 0; /* with a threshold a new leader's barrier can be refused (L24): unused */
    g->rv = raft_step(g->raft, event, u);
    if (g->rv != 0) return GUARD_FAILED;
    ASSERT((u->flags & UPDATE_SNAPSHOT) == 0); /* SNAPSHOT_HELD */
    if (u->flags & UPDATE_MESSAGES) note_snapshots_sent(g, u);
    if (event->type == RAFT_RECEIVE) note_leader(g, event->receive.message);
    free_barrier(g, u);
    return GUARD_STEPPED;
}

/* ---- START ---- */

bool guard_overlap_is_enough(struct guard *g, uint64_t index, uint64_t base)
{
    if (index == base || base + 1 + g->window + 1 <= index) return true;
    guard_hit(g, GUARD_START_OVERLAP);
    return false;
}

/* The configuration that libraft will have in effect: the last change above the metadata's. */
static enum status start_configuration(const struct guard_start *s, struct configuration *out)
{
    enum status status = configuration_decode(s->configuration, out);
    for (uint32_t i = 0; status == STATUS_OK && i < s->n; i++)
        if (s->entries[i].type == RAFT_CHANGE && s->start_index + i > s->configuration_index)
            status =
                configuration_decode(slice_of(s->entries[i].buf.base, s->entries[i].buf.len), out);
    return status;
}

static bool start_terms_hold(const struct guard_start *s)
{
    uint64_t term = 1;
    for (uint32_t i = 0; i < s->n; i++) {
        uint64_t index = s->start_index + i;
        if (s->entries[i].term < term || s->entries[i].term > s->term) return false;
        term = s->entries[i].term;
        if (index == s->index && term != s->index_term) return false;
    }
    return true;
}

/* A newcomer that has heard of a term and not of a configuration yet. */
static bool start_is_empty(const struct guard_start *s)
{
    return s->index == 0;
}

static bool start_bounds_hold(const struct guard_start *s)
{
    if (start_is_empty(s)) return s->term <= term_max && s->start_index == 1 && s->n == 0;
    uint64_t base = s->start_index - 1;
    return s->term <= term_max && s->index >= 2 && s->index_term >= 1 && s->index_term <= s->term &&
           s->configuration_index >= 1 && s->configuration_index <= s->index &&
           s->start_index >= 1 && base <= s->index && base + s->n >= s->index;
}

static enum guard_verdict start_check(struct guard *g, const struct guard_start *s)
{
    struct configuration c = { .n = 0 };
    if (!start_bounds_hold(s) || !start_terms_hold(s) ||
        (!start_is_empty(s) && start_configuration(s, &c) != STATUS_OK) ||
        !guard_overlap_is_enough(g, s->index, s->start_index - 1)) {
        guard_hit(g, GUARD_START_DISK);
        return GUARD_STOP;
    }
    if (configuration_is_sole_voter(&c, g->raft->id) &&
        !(s->term_is_new && s->vote == g->raft->id)) {
        guard_hit(g, GUARD_SOLE_VOTER);
        return GUARD_STOP;
    }
    return GUARD_STEPPED;
}

static void start_metadata(const struct guard_start *s, struct raft_snapshot_metadata *out)
{
    struct configuration c;
    enum status status = configuration_decode(s->configuration, &c);
    ASSERT(status == STATUS_OK);
    *out = (struct raft_snapshot_metadata){ .index = s->index,
                                            .term = s->index_term,
                                            .configuration_index = s->configuration_index };
    configuration_to_raft(&c, &out->configuration); /* libraft takes it */
}

uint64_t guard_base_min(uint64_t last_index)
{
    return last_index > entries_max ? last_index - entries_max : 0;
}

/* As if the entries below start_index had been in the array: as many as libraft can count. */
static void extend_trail(struct guard *g, const struct guard_start *s)
{
    struct raft_trail *t = &g->raft->trail, longer = *t;
    unsigned kept = t->front <= t->back ? t->back - t->front : t->size - t->front + t->back;
    uint64_t base = guard_base_min(guard_last_index(g));
    if (base < s->base) base = s->base;
    if (s->below_n == 0 || base >= t->offset) return;
    ASSERT(kept > 0);
    longer.size = (unsigned)s->below_n + kept + 1; /* one is never used */
    longer.front = longer.back = 0;
    longer.records = raft_calloc(longer.size, sizeof *longer.records);
    ASSERT(longer.records != NULL);
    for (size_t i = 0; i < s->below_n; i++) {
        bool goes_on = i + 1 == s->below_n && s->below[i].term == t->records[t->front].term;
        if (goes_on) break; /* the array has its end */
        if (s->below[i].last_index <= base) continue;
        longer.records[longer.back].index = s->below[i].last_index;
        longer.records[longer.back++].term = s->below[i].term;
    }
    for (unsigned i = 0; i < kept; i++)
        longer.records[longer.back++] = t->records[(t->front + i) % t->size];
    longer.offset = base;
    raft_free(t->records);
    *t = longer;
}

enum guard_verdict guard_start(struct guard *g, uint64_t now_ms, const struct guard_start *s,
                               struct raft_update *u)
{
    struct raft_snapshot_metadata metadata;
    if (start_check(g, s) != GUARD_STEPPED) return GUARD_STOP;
    struct raft_event event = { .type = RAFT_START };
    event.start.term = s->term;
    event.start.voted_for = s->vote;
    event.start.start_index = s->start_index;
    event.start.entries = s->entries;
    event.start.n_entries = s->n;
    if (!start_is_empty(s)) {
        start_metadata(s, &metadata);
        event.start.metadata = &metadata;
    }
    enum guard_verdict v = step(g, &event, now_ms, u);
    ASSERT(v == GUARD_STEPPED); /* what can be wrong was checked; libraft would free our array */
    extend_trail(g, s);
    return v;
}

/* ---- RECEIVE: one row a function ---- */

static uint64_t message_term(const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_APPEND_ENTRIES: return m->append_entries.term;
    case RAFT_APPEND_ENTRIES_RESULT: return m->append_entries_result.term;
    case RAFT_REQUEST_VOTE: return m->request_vote.term;
    case RAFT_REQUEST_VOTE_RESULT: return m->request_vote_result.term;
    case RAFT_INSTALL_SNAPSHOT: return m->install_snapshot.term;
    case RAFT_TIMEOUT_NOW: return m->timeout_now.term;
    }
    return 0;
}

static bool is_current(const struct guard *g, const struct raft_message *m)
{
    return message_term(m) == g->raft->current_term;
}

static bool sender_none(struct guard *g, struct raft_message *m)
{
    return m->server_id == 0 || m->server_address == NULL || m->server_id == g->raft->id;
}

static bool type_unknown(struct guard *g, struct raft_message *m)
{
    return m->type < RAFT_APPEND_ENTRIES || m->type > RAFT_TIMEOUT_NOW;
}

static bool term_bound(struct guard *g, struct raft_message *m)
{
    uint64_t term = message_term(m);
    uint64_t bound = g->raft->current_term + term_leap;
    return term < 1 || term > (bound < term_max ? bound : term_max);
}

static bool candidate_foreign(struct guard *g, struct raft_message *m)
{
    return m->request_vote.candidate_id != m->server_id;
}

static bool candidate_log(struct guard *g, struct raft_message *m)
{
    const struct raft_request_vote *v = &m->request_vote;
    return v->last_log_term > v->term || (v->last_log_index == 0) != (v->last_log_term == 0);
}

/* libraft reads in_pre_vote before it looks whether it is a candidate (recv_request_vote_result.c:32):
 * of a follower that is a byte of its leader's address. */
static bool vote_stray(struct guard *g, struct raft_message *m)
{
    return g->raft->state != RAFT_CANDIDATE ||
           g->raft->candidate_state.in_pre_vote != m->request_vote_result.pre_vote;
}

static bool pre_vote_ahead(struct guard *g, struct raft_message *m)
{
    const struct raft_request_vote_result *v = &m->request_vote_result;
    return v->pre_vote && v->vote_granted && v->term > g->raft->current_term + 1;
}

/* libraft leads at once, in the term as it is, where it is the only voter: the same term may have
 * had another leader, and a stand-by would hold other entries under the same (index, term). */
static bool sole_voter(struct guard *g, struct raft_message *m)
{
    return guard_is_sole_voter(g);
}

static bool two_leaders(struct guard *g, struct raft_message *m)
{
    return guard_is_leader(g) && is_current(g, m);
}

static bool prev_term(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    return (a->prev_log_index == 0) != (a->prev_log_term == 0) || a->prev_log_term > a->term;
}

/* No log of ours has an entry 1: raft groups are founded at a base of 2. libraft appends such entries
 * without a look at where its trail starts (replication.c:831). */
static bool prev_below_trail(struct guard *g, struct raft_message *m)
{
    return m->append_entries.prev_log_index == 0 && m->append_entries.n_entries > 0;
}

static bool entry_term(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    uint64_t before = a->prev_log_term;
    for (unsigned i = 0; i < a->n_entries; i++) {
        uint64_t term = a->entries[i].term;
        if (term == 0 || term < before || term > a->term) return true;
        before = term;
    }
    return false;
}

static bool entry_type(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    for (unsigned i = 0; i < a->n_entries; i++)
        if (a->entries[i].type < RAFT_COMMAND || a->entries[i].type > RAFT_CHANGE) return true;
    return false;
}

static bool configuration_bytes(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    struct configuration c;
    for (unsigned i = 0; i < a->n_entries; i++) {
        const struct raft_buffer *b = &a->entries[i].buf;
        if (a->entries[i].type == RAFT_CHANGE &&
            configuration_decode(slice_of(b->base, b->len), &c) != STATUS_OK)
            return true;
    }
    return false;
}

/* libraft notes the index of the append's first new entry for a change anywhere in it
 * (replication.c:851): it is never confirmed then, and its rollback is missed. */
static bool change_not_first(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    for (unsigned i = 1; i < a->n_entries; i++)
        if (a->entries[i].type == RAFT_CHANGE) return true;
    return false;
}

static bool change_unconfirmed(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    uint64_t waits = g->raft->configuration_uncommitted_index;
    bool has_change =
        m->type == RAFT_APPEND_ENTRIES && a->n_entries > 0 && a->entries[0].type == RAFT_CHANGE;
    if (!has_change || waits == 0 || waits > a->prev_log_index || a->term < g->raft->current_term)
        return false;
    /* the same entry before it: by log matching the waiting one is the leader's too, and a leader
     * appends no change before the former is committed */
    return guard_term_at(g, a->prev_log_index) == a->prev_log_term;
}

/* A trimmed entry is gone, but terms never fall: it had at most that of the first entry left. */
static bool contradicts(const struct guard *g, uint64_t index, uint64_t term)
{
    uint64_t ours = guard_term_at(g, index), offset = g->raft->trail.offset;
    if (ours == 0 && index <= offset && offset <= g->commit) {
        uint64_t most = guard_term_at(g, offset < g->commit ? offset + 1 : offset);
        return most != 0 && term > most;
    }
    return (index <= g->commit || index <= g->earlier_commit) && ours != 0 && ours != term;
}

/* libraft checks against its own commit index, which begins anew at every start. */
static bool committed_conflict(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    if (a->term < g->raft->current_term) return false;
    if (contradicts(g, a->prev_log_index, a->prev_log_term)) return true;
    for (unsigned i = 0; i < a->n_entries; i++)
        if (contradicts(g, a->prev_log_index + 1 + i, a->entries[i].term)) return true;
    return false;
}

/* libraft rejects an append whose previous entry lies below its trail, though everything there is
 * committed and therefore the leader's too. A leader whose match is lower (its copy of the log begins
 * earlier than ours, or our acknowledgement was lost) would be rejected for ever. So what we both
 * have is left out: the append begins behind our commit index. */
static bool prev_committed(struct guard *g, struct raft_message *m)
{
    struct raft_append_entries *a = &m->append_entries;
    /* a full disk may have cost the end of a log whose commit index is remembered */
    uint64_t held = g->commit < guard_last_index(g) ? g->commit : guard_last_index(g);
    if (a->term < g->raft->current_term || a->prev_log_index == 0 || a->prev_log_index >= held ||
        guard_term_at(g, a->prev_log_index) != 0)
        return false;
    uint64_t known = held - a->prev_log_index;
    unsigned skip = known < a->n_entries ? (unsigned)known : a->n_entries;
    if (skip > 0) a->entries += skip; /* a heartbeat has no array */
    a->n_entries -= skip;
    a->prev_log_index = held;
    a->prev_log_term = guard_term_at(g, held);
    return true;
}

/* min(leader_commit, prev + n) without the maximum with the own one falls back (replication.c:812);
 * and our own splitting makes prev + n smaller than what the leader meant. */
static bool commit_beyond(struct guard *g, struct raft_message *m)
{
    struct raft_append_entries *a = &m->append_entries;
    raft_index proven = a->prev_log_index + a->n_entries;
    if (a->leader_commit <= proven) return false;
    a->leader_commit = proven;
    return true;
}

static bool snapshot_fields(struct guard *g, struct raft_message *m)
{
    const struct raft_install_snapshot *s = &m->install_snapshot;
    return s->last_index == 0 || s->last_term == 0 || s->last_term > s->term ||
           s->conf_index == 0 || s->conf_index > s->last_index;
}

static bool snapshot_conflict(struct guard *g, struct raft_message *m)
{
    const struct raft_install_snapshot *s = &m->install_snapshot;
    return s->term >= g->raft->current_term && contradicts(g, s->last_index, s->last_term);
}

/* We are there already: libraft only answers, which ends the leader's snapshot state. */
static bool snapshot_is_held_already(const struct guard *g, const struct raft_install_snapshot *s)
{
    return s->last_index <= g->raft->trail.snapshot.index ||
           guard_term_at(g, s->last_index) == s->last_term;
}

static bool snapshot_stray(struct guard *g, struct raft_message *m)
{
    if (message_term(m) < g->raft->current_term) return false; /* answered, with STALE_RESULT */
    return message_term(m) > g->raft->current_term || g->raft->state != RAFT_FOLLOWER ||
           g->raft->follower_state.current_leader.id != m->server_id;
}

static bool snapshot_held(struct guard *g, struct raft_message *m)
{
    return message_term(m) == g->raft->current_term &&
           !snapshot_is_held_already(g, &m->install_snapshot);
}

bool guard_contradicts_match(const struct guard *g, const struct raft_message *m)
{
    const struct raft_append_entries_result *a = &m->append_entries_result;
    if (m->type != RAFT_APPEND_ENTRIES_RESULT || a->rejected == 0) return false;
    if (!guard_is_leader(g) || !is_current(g, m) || m->server_id == g->raft->id) return false;
    uint64_t match = guard_match(g, m->server_id);
    return a->rejected <= match || a->last_log_index < match;
}

/* libraft never lowers a match index: progress.c:373 asserts, or that follower gets no entry again.
 * The guard therefore restores what a new leader knows about it. That is safe also if the response
 * was only outdated, because a lower match index commits nothing. */
static bool reject_below_match(struct guard *g, struct raft_message *m)
{
    if (!guard_contradicts_match(g, m)) return false;
    struct raft_progress *p = progress_of(g, m->server_id);
    p->state = PROGRESS_PROBE;
    p->match_index = p->snapshot_index = 0;
    p->next_index = guard_last_index(g) + 1;
    anchor_of(g, m->server_id)->index = 0;
    return true;
}

/* A probe that has skipped back may lie below the follower's log. The follower then acknowledges its
 * commit index without a comparison (prev_committed), which is false if its history has diverged.
 * Such an acknowledgement is no match, and the next probe is just above it. Its repetitions are
 * ignored until that probe has a response. */
static bool doubt_match(struct guard *g, struct raft_append_entries_result *a,
                        struct raft_progress *p, struct guard_anchor *anchor)
{
    uint64_t index = a->last_log_index;
    if (anchor->doubted_index == DOUBT_NEXT)
        anchor->doubted_index = index >= p->next_index ? index : 0;
    if (p->state != PROGRESS_PROBE || index > anchor->doubted_index || index == guard_last_index(g))
        anchor->doubted_index = 0;
    if (anchor->doubted_index == 0) return false;
    if (p->next_index < index + 2) p->next_index = index + 2;
    a->last_log_index = p->match_index;
    return true;
}

/* libraft probes one index further back for each rejection, so a deposed leader with a thousand
 * uncommitted entries would need a thousand round trips. The guard doubles the distance instead,
 * and so may go about as far below the last common entry as there are conflicting ones. It stays
 * within the leader's log, but not within the follower's: see doubt_match.
 *
 * The search takes at most thirteen rejections. If retention deletes the entries to resend
 * meanwhile, the follower gets a snapshot. A follower stops as diverged if the leader's entry
 * below its log has a later term than the first one that it still has. */
static bool conflict_search(struct guard *g, struct raft_message *m)
{
    struct raft_append_entries_result *a = &m->append_entries_result;
    if (!guard_is_leader(g) || !is_current(g, m) || server_find(g, m->server_id) == NULL)
        return false;
    const struct raft_progress *p = progress_of(g, m->server_id);
    struct guard_anchor *anchor = anchor_of(g, m->server_id);
    uint64_t *first = &anchor->conflict_index;
    if (a->rejected == 0) {
        *first = 0;
        return doubt_match(g, a, progress_of(g, m->server_id), anchor);
    }
    if (p->state != PROGRESS_PROBE || a->rejected != p->next_index - 1) return false;
    anchor->doubted_index = 0;
    if (a->last_log_index != a->rejected - 1) return false;
    if (*first < a->rejected) *first = a->rejected;
    uint64_t skip = *first - a->rejected, lowest = g->raft->trail.offset + 1;
    if (lowest < p->match_index) lowest = p->match_index;
    if (skip == 0 || a->last_log_index <= lowest) return false;
    a->last_log_index = a->last_log_index - lowest > skip ? a->last_log_index - skip : lowest;
    anchor->doubted_index = DOUBT_NEXT;
    return true;
}

static bool result_index(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries_result *a = &m->append_entries_result;
    return guard_is_leader(g) && is_current(g, m) && a->rejected == 0 &&
           a->last_log_index > guard_last_index(g);
}

#define TYPE(t) (1u << (t))
#define TYPES_ALL UINT_MAX
#define TYPES_LEADERS (TYPE(RAFT_APPEND_ENTRIES) | TYPE(RAFT_INSTALL_SNAPSHOT))

/* In order: later rows may rely on earlier ones. GUARD_STEPPED = mended, go on. */
static const struct receive_row {
    enum guard_rule rule;
    unsigned types;
    bool (*hits)(struct guard *g, struct raft_message *m);
    enum guard_verdict verdict;
} receive_rows[] = {
    { GUARD_TYPE_UNKNOWN, TYPES_ALL, type_unknown, GUARD_DROPPED },
    { GUARD_SENDER_NONE, TYPES_ALL, sender_none, GUARD_DROPPED },
    { GUARD_TERM_BOUND, TYPES_ALL, term_bound, GUARD_DROPPED },

    { GUARD_CANDIDATE_FOREIGN, TYPE(RAFT_REQUEST_VOTE), candidate_foreign, GUARD_DROPPED },
    { GUARD_CANDIDATE_LOG, TYPE(RAFT_REQUEST_VOTE), candidate_log, GUARD_DROPPED },
    { GUARD_VOTE_STRAY, TYPE(RAFT_REQUEST_VOTE_RESULT), vote_stray, GUARD_DROPPED },
    { GUARD_PRE_VOTE_AHEAD, TYPE(RAFT_REQUEST_VOTE_RESULT), pre_vote_ahead, GUARD_DROPPED },
    { GUARD_SOLE_VOTER, TYPE(RAFT_TIMEOUT_NOW), sole_voter, GUARD_DROPPED },

    { GUARD_PREV_TERM, TYPE(RAFT_APPEND_ENTRIES), prev_term, GUARD_DROPPED },
    { GUARD_PREV_BELOW_TRAIL, TYPE(RAFT_APPEND_ENTRIES), prev_below_trail, GUARD_DROPPED },
    { GUARD_ENTRY_TERM, TYPE(RAFT_APPEND_ENTRIES), entry_term, GUARD_DROPPED },
    { GUARD_ENTRY_TYPE, TYPE(RAFT_APPEND_ENTRIES), entry_type, GUARD_DROPPED },
    { GUARD_CONFIGURATION_BYTES, TYPE(RAFT_APPEND_ENTRIES), configuration_bytes, GUARD_DROPPED },
    { GUARD_CHANGE_NOT_FIRST, TYPE(RAFT_APPEND_ENTRIES), change_not_first, GUARD_DROPPED },
    { GUARD_SNAPSHOT_FIELDS, TYPE(RAFT_INSTALL_SNAPSHOT), snapshot_fields, GUARD_DROPPED },

    { GUARD_TWO_LEADERS, TYPES_LEADERS, two_leaders, GUARD_STOP },
    { GUARD_COMMITTED_CONFLICT, TYPE(RAFT_APPEND_ENTRIES), committed_conflict, GUARD_STOP },
    { GUARD_COMMITTED_CONFLICT, TYPE(RAFT_INSTALL_SNAPSHOT), snapshot_conflict, GUARD_STOP },
    { GUARD_PREV_COMMITTED, TYPE(RAFT_APPEND_ENTRIES), prev_committed, GUARD_STEPPED },
    { GUARD_CHANGE_UNCONFIRMED, TYPE(RAFT_APPEND_ENTRIES), change_unconfirmed, GUARD_DROPPED },
    { GUARD_COMMIT_BEYOND, TYPE(RAFT_APPEND_ENTRIES), commit_beyond, GUARD_STEPPED },
    { GUARD_SNAPSHOT_STRAY, TYPE(RAFT_INSTALL_SNAPSHOT), snapshot_stray, GUARD_DROPPED },
    { GUARD_SNAPSHOT_HELD, TYPE(RAFT_INSTALL_SNAPSHOT), snapshot_held, GUARD_HELD },

    { GUARD_RESULT_INDEX, TYPE(RAFT_APPEND_ENTRIES_RESULT), result_index, GUARD_DROPPED },
    { GUARD_REJECT_BELOW_MATCH, TYPE(RAFT_APPEND_ENTRIES_RESULT), reject_below_match,
      GUARD_STEPPED },
    { GUARD_CONFLICT_SEARCH, TYPE(RAFT_APPEND_ENTRIES_RESULT), conflict_search, GUARD_STEPPED },
};

static bool is_about(const struct receive_row *row, const struct raft_message *m)
{
    return row->types == TYPES_ALL || (row->types & TYPE(m->type)) != 0;
}

static enum guard_verdict receive_check(struct guard *g, struct raft_message *m)
{
    for (size_t i = 0; i < sizeof receive_rows / sizeof receive_rows[0]; i++) {
        const struct receive_row *row = &receive_rows[i];
        if (!is_about(row, m) || !row->hits(g, m)) continue;
        guard_hit(g, row->rule);
        if (row->verdict != GUARD_STEPPED) return row->verdict;
    }
    return GUARD_STEPPED;
}

/* ---- RECEIVE ---- */

size_t guard_split(const struct raft_entry *entries, size_t n)
{
    size_t part = 1;
    while (part < n && entries[part].type != RAFT_CHANGE) part++;
    return part < n ? part : n;
}

/* What an earlier row refuses proves nothing, and a change that was confirmed is never rolled back. */
uint64_t guard_unconfirmed(struct guard *g, const struct raft_message *m)
{
    struct raft_message asked = *m;
    if (!change_unconfirmed(g, &asked)) return 0;
    for (const struct receive_row *row = receive_rows; row->rule != GUARD_CHANGE_UNCONFIRMED; row++)
        if (row->verdict != GUARD_STEPPED && is_about(row, m) && row->hits(g, &asked)) return 0;
    return g->raft->configuration_uncommitted_index;
}

static void set_versions(struct raft_message *m)
{
    if (m->type == RAFT_REQUEST_VOTE) m->request_vote.version = VERSION_REQUEST_VOTE;
    if (m->type == RAFT_REQUEST_VOTE_RESULT) m->request_vote_result.version = VERSION_RESULT;
    if (m->type == RAFT_APPEND_ENTRIES_RESULT) m->append_entries_result.version = VERSION_RESULT;
}

/* All entries of an append share one batch, which libraft frees unless it flags ENTRIES. */
static void set_token(struct raft_message *m, void *token)
{
    for (unsigned i = 0; i < m->append_entries.n_entries; i++)
        m->append_entries.entries[i].batch = token;
}

/* An answer to a leader of an older term says "rejected = prev" (0 looks like success) and leaves
 * last_log_index as the stack had it (recv_append_entries.c:44). If that one leads again in our
 * term it would take the garbage as our acknowledgement. It still has to hear the new term. */
static void mend_stale_result(struct guard *g, struct raft_update *u)
{
    for (unsigned i = 0; i < u->messages.n; i++) {
        struct raft_append_entries_result *a = &u->messages.batch[i].append_entries_result;
        if (u->messages.batch[i].type != RAFT_APPEND_ENTRIES_RESULT) continue;
        guard_hit(g, GUARD_STALE_RESULT);
        if (a->rejected == 0) a->rejected = 1;
        a->last_log_index = a->rejected - 1;
    }
}

/* libraft answers a pre-vote with the term that was asked for. Who is two terms behind never hears of ours
 * then; if its log is the longer one it refuses us, too, and of two neither leads ever again. */
static void mend_pre_vote_result(struct guard *g, struct raft_update *u)
{
    for (unsigned i = 0; i < u->messages.n; i++) {
        struct raft_request_vote_result *v = &u->messages.batch[i].request_vote_result;
        if (u->messages.batch[i].type != RAFT_REQUEST_VOTE_RESULT || !v->pre_vote ||
            v->term >= g->raft->current_term)
            continue;
        guard_hit(g, GUARD_PRE_VOTE_BEHIND);
        v->term = g->raft->current_term;
    }
}

/* A leader sends the pointer once and then heartbeats anchored at its snapshot; it leaves that state
 * only when the very index that it pointed to is rejected. When its snapshot moved on meanwhile, the
 * rejects name the newer one and are ignored for ever: reject the older one for the peer, and it
 * sends the newer pointer. */
static bool snapshot_moved(struct guard *g, struct raft_message *m, const struct raft_update *u)
{
    struct raft_append_entries_result *a = &m->append_entries_result;
    if (m->type != RAFT_APPEND_ENTRIES_RESULT || u->flags != 0 || !guard_is_leader(g) ||
        !is_current(g, m) || a->rejected == 0 || server_find(g, m->server_id) == NULL)
        return false;
    uint64_t pointed = anchor_of(g, m->server_id)->index;
    if (a->rejected != g->raft->trail.snapshot.index || pointed == 0 || pointed >= a->rejected ||
        pointed <= guard_match(g, m->server_id))
        return false;
    a->rejected = pointed;
    if (a->last_log_index >= pointed) a->last_log_index = pointed - 1;
    return true;
}

/* libraft lets nobody vote who is no voter in its own configuration. But a leader that appended the
 * promotion of a stand-by and fell before the stand-by had it counts on that very vote: of one voter
 * and the promoted second neither leads ever again. Whose votes count is the candidate's to say, by
 * its configuration; whoever is asked votes by its term, its vote and its log (Ongaro, 2014, 4.2.2).
 * So for this one step we are a voter. */
static enum guard_verdict vote_step(struct guard *g, uint64_t now_ms, struct raft_event *event,
                                    struct raft_update *u)
{
    struct raft_server *self = (struct raft_server *)(uintptr_t)server_find(g, g->raft->id);
    if (self == NULL || self->role == RAFT_VOTER) return step(g, event, now_ms, u);
    guard_hit(g, GUARD_VOTE_STANDBY);
    int role = self->role;
    self->role = RAFT_VOTER;
    enum guard_verdict v = step(g, event, now_ms, u);
    self->role = role; /* a vote changes no configuration: it is where it was */
    return v;
}

static enum guard_verdict receive_step(struct guard *g, uint64_t now_ms, struct raft_message *m,
                                       struct raft_update *u)
{
    struct raft_event event = { .type = RAFT_RECEIVE };
    event.receive.message = m;
    if (m->type == RAFT_REQUEST_VOTE) {
        enum guard_verdict voted = vote_step(g, now_ms, &event, u);
        if (voted == GUARD_STEPPED) mend_pre_vote_result(g, u);
        return voted;
    }
    enum guard_verdict v = step(g, &event, now_ms, u);
    if (v != GUARD_STEPPED || !snapshot_moved(g, m, u)) return v;
    guard_hit(g, GUARD_SNAPSHOT_MOVED);
    return step(g, &event, now_ms, u);
}

enum guard_verdict guard_receive(struct guard *g, uint64_t now_ms, struct raft_message *m,
                                 struct raft_update *u)
{
    enum guard_verdict v = receive_check(g, m);
    if (v != GUARD_STEPPED) return v;
    set_versions(m);
    bool is_append = m->type == RAFT_APPEND_ENTRIES;
    void *token = NULL;
    if (is_append && m->append_entries.n_entries > 0) {
        token = raft_malloc(1);
        ASSERT(token != NULL);
        set_token(m, token);
    }
    bool is_stale =
        (is_append || m->type == RAFT_INSTALL_SNAPSHOT) && message_term(m) < g->raft->current_term;
    v = receive_step(g, now_ms, m, u);
    if (v == GUARD_STEPPED && token != NULL && (u->flags & UPDATE_ENTRIES)) raft_free(token);
    if (v == GUARD_STEPPED && is_stale) mend_stale_result(g, u);
    return v;
}

/* ---- our own events ---- */

static enum guard_verdict refuse(struct guard *g, enum guard_rule rule)
{
    guard_hit(g, rule);
    return GUARD_DROPPED;
}

enum guard_verdict guard_persisted(struct guard *g, uint64_t now_ms, uint64_t index,
                                   struct raft_update *u)
{
    if (g->raft->state == RAFT_CANDIDATE) return refuse(g, GUARD_PERSISTED_ROLE);
    if (index > guard_last_index(g)) {
        guard_hit(g, GUARD_PERSISTED_BEYOND);
        index = guard_last_index(g);
    }
    if (index <= g->raft->last_stored) return refuse(g, GUARD_PERSISTED_STALE);
    struct raft_event event = { .type = RAFT_PERSISTED_ENTRIES };
    event.persisted_entries.index = index;
    return step(g, &event, now_ms, u);
}

/* A voter whose timer expires becomes a candidate and forgets its leader; a stand-by only starts its
 * timer again (timeout.c), and "has a leader" would refuse every vote for ever. */
static void forget_silent_leader(struct guard *g, uint64_t now_ms)
{
    const struct raft_server *self = server_find(g, g->raft->id);
    bool is_voter = self != NULL && self->role == RAFT_VOTER;
    if (g->raft->state != RAFT_FOLLOWER || is_voter || now_ms < raft_timeout(g->raft) ||
        g->raft->follower_state.current_leader.id == 0)
        return;
    guard_hit(g, GUARD_LEADER_SILENT);
    guard_forget_leader(g);
}

void guard_forget_leader(struct guard *g)
{
    ASSERT(g->raft->state == RAFT_FOLLOWER);
    raft_free(g->raft->follower_state.current_leader.address);
    g->raft->follower_state.current_leader.id = 0;
    g->raft->follower_state.current_leader.address = NULL;
}

/* libraft asks for pre-votes once, and then raises its term with each try. Who is cut off between the two
 * comes back after two weeks with a term that TERM_BOUND lets nobody hear. */
static void ask_first_again(struct guard *g, uint64_t now_ms)
{
    if (g->raft->state != RAFT_CANDIDATE || g->raft->candidate_state.in_pre_vote ||
        now_ms < raft_timeout(g->raft))
        return;
    guard_hit(g, GUARD_VOTES_UNHEARD);
    g->raft->candidate_state.in_pre_vote = true;
    g->raft->candidate_state.disrupt_leader = false; /* a transfer's right is over with its try */
}

enum guard_verdict guard_timeout(struct guard *g, uint64_t now_ms, struct raft_update *u)
{
    forget_silent_leader(g, now_ms);
    ask_first_again(g, now_ms);
    if (!guard_is_leader(g) && guard_is_sole_voter(g)) return refuse(g, GUARD_SOLE_VOTER);
    struct raft_event event = { .type = RAFT_TIMEOUT };
    if (!guard_is_leader(g) || g->quorum_grace_ms == 0) return step(g, &event, now_ms, u);
    unsigned timeout_ms = g->raft->election_timeout;
    g->raft->election_timeout += g->quorum_grace_ms;
    enum guard_verdict v = step(g, &event, now_ms, u);
    raft_set_election_timeout(g->raft, timeout_ms); /* if it stepped down, also its new timer */
    return v;
}

void guard_restart_timer(struct guard *g, uint64_t at_ms)
{
    if (at_ms > g->raft->election_timer_start) g->raft->election_timer_start = at_ms;
}

void guard_expire_timer(struct guard *g, uint64_t now_ms, unsigned delay_ms)
{
    if (g->raft->state != RAFT_FOLLOWER) return;
    g->raft->election_timer_start = now_ms;
    g->raft->follower_state.randomized_election_timeout = delay_ms;
}

/* Without an entry of its own term committed, a leader's change may overwrite a change of an
 * earlier term that a majority of the other configuration holds (Ongaro, raft-dev, July 2015). */
static bool has_own_commit(const struct guard *g)
{
    return guard_term_at(g, g->raft->commit_index) == g->raft->current_term;
}

static enum guard_verdict change_check(struct guard *g, struct slice bytes)
{
    struct configuration from, to;
    if (!has_own_commit(g)) return refuse(g, GUARD_CHANGE_OWN_COMMIT);
    if (g->raft->configuration_uncommitted_index != 0) return refuse(g, GUARD_CHANGE_RUNNING);
    if (configuration_decode(bytes, &to) != STATUS_OK ||
        configuration_from_raft(&g->raft->configuration, &from) != STATUS_OK ||
        !configuration_is_one_step(&from, &to))
        return refuse(g, GUARD_CHANGE_STEP);
    return GUARD_STEPPED;
}

enum guard_verdict guard_submit(struct guard *g, uint64_t now_ms, enum raft_entry_type type,
                                struct slice configuration, struct raft_update *u)
{
    if (!guard_is_leader(g) || raft_transferee(g->raft) != 0) return refuse(g, GUARD_SUBMIT_ROLE);
    if (g->raft->current_term == 0 || g->raft->current_term > term_max)
        return refuse(g, GUARD_SUBMIT_TERM);
    if (type == RAFT_CHANGE && change_check(g, configuration) != GUARD_STEPPED)
        return GUARD_DROPPED;
    g->submitted = (struct raft_entry){
        .term = g->raft->current_term,
        .type = type,
        .buf = { .base = (void *)(uintptr_t)configuration.at, .len = configuration.n },
        .batch = &g->submitted, /* any address: libraft asks only that there is one */
    };
    struct raft_event event = { .type = RAFT_SUBMIT };
    event.submit.entries = &g->submitted;
    event.submit.n = 1; /* a refused change would leave those before it in the trail (L5) */
    return step(g, &event, now_ms, u);
}

enum guard_verdict guard_configuration(struct guard *g, uint64_t now_ms, uint64_t index,
                                       struct slice bytes, struct raft_update *u)
{
    struct configuration c;
    if (g->raft->configuration_uncommitted_index != index || index == 0)
        return refuse(g, GUARD_CONFIRM_ORDER);
    if (configuration_decode(bytes, &c) != STATUS_OK) return refuse(g, GUARD_CONFIGURATION_BYTES);
    struct raft_event event = { .type = RAFT_CONFIGURATION };
    event.configuration.index = index;
    configuration_to_raft(&c, &event.configuration.conf); /* libraft takes it */
    return step(g, &event, now_ms, u);
}

static bool trim_is_within(const struct guard *g, const struct guard_trim *t)
{
    const struct raft *r = g->raft;
    return t->index > r->trail.snapshot.index && t->index <= r->commit_index &&
           t->index <= r->last_stored && t->base > r->trail.offset && t->base < t->index &&
           t->index - t->base >= (uint64_t)g->window + 1 && t->index - t->base <= UINT_MAX &&
           guard_term_at(g, t->index) != 0 &&
           t->configuration_index <= r->configuration_committed_index &&
           t->configuration_index <= t->index;
}

enum guard_verdict guard_trim(struct guard *g, uint64_t now_ms, const struct guard_trim *t,
                              struct raft_update *u)
{
    struct configuration c;
    if (!trim_is_within(g, t)) return refuse(g, GUARD_TRIM_BOUNDS);
    if (configuration_decode(t->configuration, &c) != STATUS_OK)
        return refuse(g, GUARD_CONFIGURATION_BYTES);
    struct raft_event event = { .type = RAFT_SNAPSHOT };
    event.snapshot.metadata.index = t->index;
    event.snapshot.metadata.term = guard_term_at(g, t->index);
    event.snapshot.metadata.configuration_index = t->configuration_index;
    event.snapshot.trailing = (unsigned)(t->index - t->base);
    configuration_to_raft(&c, &event.snapshot.metadata.configuration); /* libraft takes it */
    return step(g, &event, now_ms, u);
}

enum guard_verdict guard_transfer(struct guard *g, uint64_t now_ms, uint64_t replica_id,
                                  struct raft_update *u)
{
    const struct raft_server *target = server_find(g, replica_id);
    if (!guard_is_leader(g) || raft_transferee(g->raft) != 0) return refuse(g, GUARD_SUBMIT_ROLE);
    if (target == NULL || replica_id == g->raft->id || target->role != RAFT_VOTER ||
        guard_match(g, replica_id) != guard_last_index(g))
        return refuse(g, GUARD_TRANSFER_TARGET);
    struct raft_event event = { .type = RAFT_TRANSFER };
    event.transfer.server_id = replica_id;
    return step(g, &event, now_ms, u);
}

/* ---- the library that runs ---- */

static void probe_vote(struct guard *g, struct raft_update *u, uint64_t term, bool is_pre)
{
    struct raft_message m = { .type = RAFT_REQUEST_VOTE_RESULT,
                              .server_id = 2,
                              .server_address = "2/2" };
    m.request_vote_result.term = term;
    m.request_vote_result.vote_granted = true;
    m.request_vote_result.pre_vote = is_pre;
    guard_receive(g, 0, &m, u);
}

/* libraft's raft_version_number is not exported. What the next version changed is who owns entries:
 * only in 0.22.1 a new leader's barrier comes in raft->barrier, at the end of struct raft. */
static bool probe_barrier(struct guard *g, struct raft_update *u)
{
    guard_timeout(g, raft_timeout(g->raft), u);
    probe_vote(g, u, 2, true);
    probe_vote(g, u, 2, false);
    return guard_is_leader(g) && (u->flags & UPDATE_ENTRIES) && u->entries.index == 4 &&
           u->entries.batch == &g->raft->barrier && g->raft->trail.offset == 2;
}

static bool probe_progress(struct guard *g, struct raft_update *u)
{
    const struct raft_progress *p = progress_of(g, 2);
    struct raft_message stored = { .type = RAFT_APPEND_ENTRIES_RESULT,
                                   .server_id = 2,
                                   .server_address = "2/2",
                                   .append_entries_result = { .term = 2, .last_log_index = 4 } };
    if (p->state != PROGRESS_PROBE || p->match_index != 0) return false;
    return guard_receive(g, 0, &stored, u) == GUARD_STEPPED && p->state == PROGRESS_PIPELINE &&
           p->match_index == 4 && p->next_index == 5 && p->snapshot_index == 0;
}

bool guard_library_is_known(void)
{
    struct guard_hits hits = { .n = { 0 } };
    struct raft raft;
    struct raft_update u;
    struct guard g = { .commit = 0 };
    struct configuration two = { .members = { { 1, 1, MEMBER_VOTER }, { 2, 2, MEMBER_VOTER } },
                                 .n = 2 };
    guard_init(&g, &raft,
               &(struct guard_options){ .replica_id = 1,
                                        .address = "1/1",
                                        .election_timeout_ms = 1000,
                                        .window = 1,
                                        .hits = &hits,
                                        .name = "probe" });
    struct buf *bytes = configuration_encode(&two, NULL);
    struct raft_entry entry = { .term = 1, .type = RAFT_COMMAND };
    struct guard_start s = { .term = 1,
                             .index = 2,
                             .index_term = 1,
                             .configuration_index = 2,
                             .configuration = buf_slice(bytes),
                             .start_index = 3,
                             .entries = &entry,
                             .n = 1 };
    bool known = guard_start(&g, 0, &s, &u) == GUARD_STEPPED && probe_barrier(&g, &u) &&
                 probe_progress(&g, &u);
    guard_close(&g);
    buf_unref(bytes);
    return known;
}
