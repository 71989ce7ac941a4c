#include "broker/lag/lag_survey.h"

#include <stdlib.h>

#include "broker/group/log_cuts.h"
#include "broker/lag/lag_checkpoint.h"
#include "broker/lag/lag_leader.h"
#include "common/base/assert.h"

enum { CALL_MS = 2000 };

struct surveyed_group {
    struct lag_group group;
    struct surveyed_group *next_with_finding;
    UT_hash_handle hh;
};

struct probe_reader {
    struct lag_partition *partition;
    struct probe_reader *next;
};

/* One call. A partition with very many groups has several. */
struct probe {
    struct lag_survey *survey;
    uint64_t raft_group;
    struct leader_call call;
    bool is_running;
    struct lag_log log;
    struct probe_reader *readers;
    uint32_t readers_n;
    struct probe *next;
    UT_hash_handle hh;
};

struct lag_survey {
    struct lag_survey_opts opts;
    struct arena arena;
    struct surveyed_group *groups, *with_finding;
    struct probe *probes;      /* a list of all */
    struct probe *open_probes; /* those with room for a reader, by Raft group */
    size_t running;
    size_t unmeasured; /* groups and calls */
    void (*cb)(void *arg);
    void *arg;
};

struct lag_survey *lag_survey_new(const struct lag_survey_opts *opts)
{
    struct lag_survey *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    arena_init(&s->arena, LIMIT_REQUEST_ARENA_BYTES);
    if (opts->viewer != NULL) {
        s->arena.limit_bytes = opts->viewer->arena.limit_bytes;
        s->arena.account = opts->viewer->arena.account;
    }
    return s;
}

void lag_survey_free(struct lag_survey *s)
{
    if (s == NULL) return;
    for (struct probe *probe = s->probes; probe != NULL; probe = probe->next)
        if (probe->is_running) leader_call_cancel(&probe->call);
    HASH_CLEAR(hh, s->groups);
    HASH_CLEAR(hh, s->open_probes);
    arena_close(&s->arena);
    free(s);
}

static void judge(struct lag_survey *s)
{
    for (struct surveyed_group *g = s->groups; g != NULL; g = g->hh.next) {
        g->group.wall_ms = env_wall_ms(s->opts.env); /* no earlier than any leader's reply */
        lag_verdict(&g->group);
        if (memchr(g->group.has, true, sizeof g->group.has) == NULL) continue;
        g->next_with_finding = s->with_finding;
        s->with_finding = g;
    }
}

/* A consumer resumes where OffsetFetch tells it to. If that is news, the search began elsewhere. */
static void limit_to_cuts(struct lag_partition *p, const struct log_cuts *cuts)
{
    struct ledger_offset resumed = { .offset = p->stored_offset, .partition_term = p->commit_term };
    log_cuts_limit(cuts, &resumed);
    p->history.is_cut = resumed.offset != p->stored_offset;
    if (resumed.offset != p->committed_offset) p->reading.next_offset = -1;
    p->committed_offset = resumed.offset;
}

static void take_reply(struct probe *probe, struct slice body)
{
    struct reader r = reader_of(body);
    struct lag_reply reply;
    struct log_cuts cuts;
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    lag_reply_decode(&r, 0, &a, &reply);
    log_cuts_read(&r, &cuts);
    if (reader_ok(&r) && reply.readings.n == probe->readers_n) {
        const struct lag_reading *reading = reply.readings.at;
        probe->log = reply.log;
        for (struct probe_reader *each = probe->readers; each != NULL; each = each->next) {
            each->partition->reading = *reading++;
            limit_to_cuts(each->partition, &cuts);
        }
        probe->survey->unmeasured--;
    }
    arena_close(&a);
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct probe *probe = CONTAINER_OF(call, struct probe, call);
    struct lag_survey *s = probe->survey;
    probe->is_running = false;
    if (error == KAFKA_NONE) take_reply(probe, reply);
    if (--s->running > 0) return;
    judge(s);
    s->cb(s->arg);
}

static struct probe *probe_of(struct lag_survey *s, const struct cluster_topic *t,
                              int32_t partition)
{
    uint64_t raft_group = cluster_partition(t, partition)->raft_group;
    struct probe *probe;
    HASH_FIND(hh, s->open_probes, &raft_group, sizeof raft_group, probe);
    if (probe != NULL && probe->readers_n < LAG_READERS_PER_CALL) return probe;
    if (probe != NULL) HASH_DEL(s->open_probes, probe);
    probe = arena_alloc(&s->arena, sizeof *probe);
    if (probe == NULL) return NULL;
    *probe = (struct probe){ .survey = s,
                             .raft_group = raft_group,
                             .call = { .kind = LEADER_CALL_LAG,
                                       .topic_id = t->topic_id,
                                       .partition = partition,
                                       .timeout_ms = CALL_MS,
                                       .cb = on_reply },
                             .next = s->probes };
    lag_log_init(&probe->log);
    s->probes = probe;
    s->unmeasured++;
    HASH_ADD(hh, s->open_probes, raft_group, sizeof raft_group, probe);
    return probe;
}

static bool add_readers(struct lag_survey *s, struct lag_topic *t)
{
    const struct cluster_topic *known = cluster_topic_by_id(s->opts.cluster, t->id);
    for (struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        struct probe *probe = probe_of(s, known, p->index);
        struct probe_reader *reader = arena_alloc(&s->arena, sizeof *reader);
        if (probe == NULL || reader == NULL) return false;
        *reader = (struct probe_reader){ p, probe->readers };
        probe->readers = reader;
        probe->readers_n++;
        p->log = &probe->log;
        p->stored_offset = p->committed_offset;
        if (p->history.is_cut) p->committed_offset = p->history.position;
        lag_reading_init(&p->reading);
    }
    return true;
}

void lag_survey_add(struct lag_survey *s, const struct desk *d, struct slice group_id,
                    const struct lag_survey *previous)
{
    struct lag_observer observer = { s->opts.cluster, &s->arena, s->opts.viewer,
                                     s->opts.default_limit_ms };
    struct surveyed_group *g = arena_alloc(&s->arena, sizeof *g);
    s->unmeasured++;
    if (g == NULL) return;
    g->group = (struct lag_group){ .id = group_id,
                                   .now_ms = (int64_t)env_now_ms(s->opts.env),
                                   .wall_ms = env_wall_ms(s->opts.env) };
    if (!lag_observe(&observer, d, lag_survey_find(previous, group_id), &g->group)) return;
    for (uint32_t i = 0; i < g->group.topics_n; i++)
        if (!add_readers(s, &g->group.topics[i])) return;
    HASH_ADD_KEYPTR(hh, s->groups, g->group.id.at, g->group.id.n, g);
    s->unmeasured--;
}

void lag_survey_load(struct lag_survey *s, struct slice checkpoint)
{
    if (checkpoint.n == 0) return;
    s->arena.limit_bytes = SIZE_MAX; /* the checkpoint's size bounds it */
    struct reader r = reader_of(arena_slice(&s->arena, checkpoint));
    for (;;) {
        struct surveyed_group *g = arena_alloc(&s->arena, sizeof *g);
        ASSERT(g != NULL);
        g->group.now_ms = (int64_t)env_now_ms(s->opts.env);
        g->group.wall_ms = env_wall_ms(s->opts.env);
        if (!lag_checkpoint_read(&r, &s->arena, &g->group)) return;
        HASH_ADD_KEYPTR(hh, s->groups, g->group.id.at, g->group.id.n, g);
    }
}

static void start_probe(struct lag_survey *s, struct probe *probe)
{
    struct lag_reader readers[LAG_READERS_PER_CALL];
    struct lag_call call = { .readers.at = readers };
    struct writer w;
    for (const struct probe_reader *each = probe->readers; each != NULL; each = each->next)
        readers[call.readers.n++] = lag_verdict_reader(each->partition);
    writer_init(&w, NULL);
    lag_call_encode(&w, 0, &call);
    probe->is_running = true;
    s->running++;
    leader_call_start(s->opts.channel, &probe->call, writer_finish_buf(&w));
}

bool lag_survey_start(struct lag_survey *s, void (*cb)(void *arg), void *arg)
{
    s->cb = cb;
    s->arg = arg;
    for (struct probe *probe = s->probes; probe != NULL; probe = probe->next) start_probe(s, probe);
    if (s->running == 0) judge(s);
    return s->running == 0;
}

void lag_survey_remove(struct lag_survey *s, struct slice group_id)
{
    struct surveyed_group *g = NULL;
    if (s != NULL) HASH_FIND(hh, s->groups, group_id.at, group_id.n, g);
    if (g == NULL) return;
    HASH_DEL(s->groups, g);
    memset(g->group.has, 0, sizeof g->group.has); /* it stays in the list `with_finding` */
    g->group.topics_n = 0;
}

void lag_survey_note_reset(struct lag_survey *s, struct slice group_id)
{
    struct surveyed_group *g;
    if (s == NULL) return;
    HASH_FIND(hh, s->groups, group_id.at, group_id.n, g);
    if (g == NULL) {
        struct slice id = arena_slice(&s->arena, group_id);
        g = arena_alloc(&s->arena, sizeof *g);
        if (g == NULL || slice_is_null(id)) return;
        g->group = (struct lag_group){ .id = id,
                                       .now_ms = (int64_t)env_now_ms(s->opts.env),
                                       .summary = LAG_SUMMARY_EMPTY };
        HASH_ADD_KEYPTR(hh, s->groups, id.at, id.n, g);
    }
    g->group.history.reset_wall_ms = env_wall_ms(s->opts.env);
}

bool lag_survey_is_complete(const struct lag_survey *s)
{
    return s->unmeasured == 0;
}

static const struct lag_group *result_of(const struct surveyed_group *g)
{
    return g != NULL ? &g->group : NULL;
}

const struct lag_group *lag_survey_find(const struct lag_survey *s, struct slice group_id)
{
    struct surveyed_group *g = NULL;
    if (s != NULL) HASH_FIND(hh, s->groups, group_id.at, group_id.n, g);
    return result_of(g);
}

const struct lag_group *lag_survey_next(const struct lag_survey *s, const struct lag_group *after)
{
    if (after == NULL) return s != NULL ? result_of(s->groups) : NULL;
    return result_of(CONTAINER_OF(after, const struct surveyed_group, group)->hh.next);
}

const struct lag_group *lag_survey_next_with_finding(const struct lag_survey *s,
                                                     const struct lag_group *after)
{
    if (after == NULL) return s != NULL ? result_of(s->with_finding) : NULL;
    return result_of(CONTAINER_OF(after, const struct surveyed_group, group)->next_with_finding);
}
