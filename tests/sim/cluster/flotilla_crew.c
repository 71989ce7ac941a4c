/* One member, one request at a time                  and when it fails
 * FIND   who coordinates?                             another broker is asked
 * JOIN   wait for the others, get a generation        by the code: with the same id, with a new one, or
 *                                                     never again (fenced)
 * SYNC   the leader assigns; partitions come back     as JOIN
 * FETCH  where were they left?                        again
 * WORK   heartbeats and commits, in turn              as JOIN
 * LEAVE  then it is off                               then, too */
#include <stdlib.h>

#include "broker/group/coordinator.h"
#include "common/config/internal_topic.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "tests/sim/cluster/flotilla_crew_private.h"

const char *hand_does(const struct hand *m)
{
    static const char *const words[] = {
        "looks for its coordinator", "joins", "waits for its partitions",
        "fetches positions",         "works", "leaves"
    };
    return words[m->step];
}

/* I13, P17 */
static void a_position_does_not_go_back(struct hand *m, int partition, int64_t found, int64_t known)
{
    const struct place *p = &m->crew->places[partition];
    if (found >= known) return;
    for (uint32_t i = 0; i < p->unknown_n; i++)
        if (p->unknown[i] == found) return;
    BROKEN(m, "partition %d is at %" PRId64 ", and was committed at %" PRId64, partition, found,
           known);
}

/* Else a deposed coordinator would hand out old ones. */
static void positions_are_told_when_a_majority_was_asked(struct hand *m)
{
    const struct post *p = desk_post(m);
    if (p->alone_ms != 0 && p->alone_ms < m->sent_ms)
        BROKEN(m, "a coordinator tells positions, and has reached nobody since it was asked");
}

/* Whatever it is waiting for meanwhile. A static one may be sent away by its namesake. */
void who_is_heard_in_time_stays(struct hand *m)
{
    if (m->crew->protocol == CREW_MIXED || m->instance != NULL || m->sure_ms == 0) return;
    if (m->sent_ms + SLACK_MS < m->sure_ms + m->speaks->patience_ms &&
        desk_is_steady_since(m, m->sure_ms))
        BROKEN(m, "%s was heard in time, and is unknown when it %s", m->id, hand_does(m));
}

/* ---- whims --------------------------------------------------------------------------------------- */

bool hand_has_whim(struct hand *m, uint64_t one_in)
{
    return m->crew->has_whims && sim_random(m->crew->sim, one_in) == 0;
}

void hand_get_busy(struct hand *m)
{
    struct sim *sim = m->crew->sim;
    m->busy_until_ms = sim_now_ms(sim) + SESSION_MS + sim_random(sim, REBALANCE_MS);
}

bool hand_is_busy(const struct hand *m)
{
    return sim_now_ms(m->crew->sim) < m->busy_until_ms;
}

/* ---- what comes of an answer ------------------------------------------------------------------- */

static void on_step(struct env_timer *t);

void hand_go_on(struct hand *m, enum step step, uint64_t ms)
{
    m->step = step;
    if (m->is_on) env_timer_start(m->k->env, &m->timer, ms, on_step);
}

void hand_drop(struct hand *m)
{
    m->mine = m->clings_to = 0;
    m->busy_until_ms = 0;
    m->has_positions = m->joins_next = false;
}

void hand_turn_off(struct hand *m)
{
    uint64_t now_ms = sim_now_ms(m->crew->sim);
    if (m->is_on && m->instance != NULL) m->crew->named_ms = now_ms;
    if (m->is_on && m->id[0] != '\0') {
        memcpy(m->gone_id, m->id, sizeof m->id);
        m->gone_ms = now_ms > m->hung_until_ms ? now_ms : m->hung_until_ms;
        /* Its JoinGroup still counts for a session, and the next generation begins another one. */
        if (m->crew->protocol == CREW_CLASSIC && m->step == JOIN && m->request.is_running)
            m->gone_ms += m->speaks->session_ms;
    }
    m->sure_ms = 0;
    m->is_on = false;
    hand_drop(m);
    env_timer_stop(m->k->env, &m->timer);
}

/* False: there is no answer. The coordinator may have moved, and what was asked may have been done. */
bool hand_hears(struct hand *m, enum status result)
{
    if (result == STATUS_OK) return m->is_on;
    link_cut(m->k->brokers[m->request.at].link);
    hand_go_on(m, FIND, KAFKA_RETRY_MS);
    return false;
}

void hand_decoded(struct hand *m, struct reader *body, struct arena *a)
{
    if (reader_done(body) != STATUS_OK)
        BROKEN(m, "an answer does not decode when a member %s", hand_does(m));
    arena_close(a);
}

void hand_rest(struct hand *m)
{
    hand_go_on(m, WORK, STEP_MS + sim_random(m->crew->sim, 3 * STEP_MS));
}

/* ---- FIND ---------------------------------------------------------------------------------------- */

static void on_found(struct kafka_request *r, enum status result, struct reader *body);

static void find(struct hand *m)
{
    struct writer w;
    struct find_coordinator_request q;
    struct slice key = slice_of_text(m->crew->group);
    m->ask_at = (m->ask_at + 1) % m->k->brokers_n;
    kafka_begin(m->k, &m->request, m->ask_at, API_FIND_COORDINATOR, &w);
    find_coordinator_request_init(&q);
    q.coordinator_keys = (struct string_array){ .at = &key, .n = 1 };
    find_coordinator_request_encode(&w, m->request.version, &q);
    kafka_send(&m->request, &w, KAFKA_ANSWER_MS, on_found);
}

static void on_found(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, request);
    struct find_coordinator_response a;
    struct arena arena;
    if (!hand_hears(m, result)) return;
    arena_init(&arena, MIB(1));
    find_coordinator_response_decode(body, r->version, &arena, &a);
    const struct find_coordinator_coordinator *c = &a.coordinators.at[0];
    if (c->error_code == KAFKA_NONE) {
        kafka_learn_broker(m->k, c->node_id, c->host, c->port);
        m->coordinator = kafka_at(m->k, c->node_id);
        m->found_ms = sim_now_ms(m->crew->sim);
    }
    bool is_found = c->error_code == KAFKA_NONE;
    hand_decoded(m, body, &arena);
    /* A member that has partitions goes on with them: it is one still, wherever that is written. */
    if (!is_found)
        hand_go_on(m, FIND, KAFKA_RETRY_MS);
    else
        hand_go_on(m, m->mine == 0 ? JOIN : m->has_positions ? WORK : FETCH, 0);
}

/* ---- FETCH --------------------------------------------------------------------------------------- */

static void on_fetched(struct kafka_request *r, enum status result, struct reader *body);

static void fetch_begin(struct hand *m, struct kafka_request *r, struct writer *w)
{
    struct offset_fetch_request q;
    struct offset_fetch_group g;
    struct offset_fetch_topic t;
    int32_t partitions[CREW_PARTITIONS] = { 0, 1, 2 };
    kafka_begin_as(m->k, r, m->coordinator, API_OFFSET_FETCH, 8, w);
    offset_fetch_request_init(&q);
    offset_fetch_group_init(&g);
    offset_fetch_topic_init(&t);
    t.name = slice_of_text(m->crew->topic);
    t.partition_indexes = (struct int32_array){ .at = partitions, .n = CREW_PARTITIONS };
    g.group_id = slice_of_text(m->crew->group);
    g.topics = (struct offset_fetch_topic_array){ .at = &t, .n = 1 };
    q.groups = (struct offset_fetch_group_array){ .at = &g, .n = 1 };
    offset_fetch_request_encode(w, 8, &q);
}

static void fetch(struct hand *m)
{
    struct writer w;
    fetch_begin(m, &m->request, &w);
    for (int p = 0; p < CREW_PARTITIONS; p++) m->known[p] = m->crew->places[p].acked;
    m->sent_ms = sim_now_ms(m->crew->sim);
    kafka_send(&m->request, &w, KAFKA_ANSWER_MS, on_fetched);
}

static void on_fetched(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, request);
    struct offset_fetch_response a;
    struct arena arena;
    if (!hand_hears(m, result)) return;
    arena_init(&arena, MIB(1));
    offset_fetch_response_decode(body, r->version, &arena, &a);
    const struct offset_fetch_group_result *g = &a.groups.at[0];
    int16_t error = g->error_code;
    for (uint32_t i = 0; error == KAFKA_NONE && i < g->topics.at[0].partitions.n; i++) {
        int32_t partition = g->topics.at[0].partitions.at[i].partition_index;
        int64_t found = g->topics.at[0].partitions.at[i].committed_offset;
        a_position_does_not_go_back(m, partition, found, m->known[partition]);
        if (!m->has_positions) m->position[partition] = found < 0 ? 0 : found;
    }
    hand_decoded(m, body, &arena);
    if (error == KAFKA_NONE) positions_are_told_when_a_majority_was_asked(m);
    m->has_positions |= error == KAFKA_NONE;
    if (m->speaks->obey(m, error)) hand_go_on(m, WORK, 0);
}

/* ---- commits ------------------------------------------------------------------------------------- */

static void on_committed(struct kafka_request *r, enum status result, struct reader *body);

/* Invariant: a request observes the effects of all earlier ones on its connection. */
static void on_probed(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, probe);
    struct offset_fetch_response a;
    struct arena arena;
    if (result != STATUS_OK) return;
    arena_init(&arena, MIB(1));
    offset_fetch_response_decode(body, r->version, &arena, &a);
    const struct offset_fetch_group_result *g = &a.groups.at[0];
    for (uint32_t i = 0; g->error_code == KAFKA_NONE && i < g->topics.at[0].partitions.n; i++) {
        int32_t partition = g->topics.at[0].partitions.at[i].partition_index;
        int64_t found = g->topics.at[0].partitions.at[i].committed_offset;
        a_position_does_not_go_back(m, partition, found, m->probe_known[partition]);
    }
    hand_decoded(m, body, &arena);
}

static void probe_behind_commit(struct hand *m)
{
    struct writer w;
    m->is_probed = m->crew->commits % PROBE_EVERY == 0 && !m->probe.is_running;
    if (!m->is_probed) return;
    for (int p = 0; p < CREW_PARTITIONS; p++) m->probe_known[p] = -1;
    fetch_begin(m, &m->probe, &w);
    kafka_send(&m->probe, &w, KAFKA_ANSWER_MS, on_probed);
}

void hand_commit(struct hand *m, uint32_t partitions)
{
    struct writer w;
    struct offset_commit_request q;
    struct offset_commit_topic t;
    struct offset_commit_partition parts[CREW_PARTITIONS];
    int16_t version = m->speaks->commit_version;
    kafka_begin_as(m->k, &m->request, m->coordinator, API_OFFSET_COMMIT, version, &w);
    offset_commit_request_init(&q);
    offset_commit_topic_init(&t);
    q.group_id = slice_of_text(m->crew->group);
    q.generation_id_or_member_epoch = m->generation;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->instance);
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    t.name = slice_of_text(m->crew->topic);
    t.partitions = (struct offset_commit_partition_array){ .at = parts, .n = 0 };
    for (int p = 0; p < CREW_PARTITIONS; p++) {
        if ((partitions >> p & 1u) == 0) continue;
        struct offset_commit_partition *part = &parts[t.partitions.n++];
        offset_commit_partition_init(part);
        part->partition_index = p;
        part->committed_offset = m->position[p] += 1 + (int64_t)sim_random(m->crew->sim, 9);
        part->committed_metadata = slice_of("", 0);
    }
    offset_commit_request_encode(&w, version, &q);
    m->sent_ms = sim_now_ms(m->crew->sim);
    m->commits = true;
    m->offered = partitions;
    kafka_send(&m->request, &w, KAFKA_ANSWER_MS, on_committed);
    probe_behind_commit(m);
}

/* It may be committed now, or in a while. */
static void commit_is_unknown(struct hand *m)
{
    for (int i = 0; i < CREW_PARTITIONS; i++) {
        struct place *p = &m->crew->places[i];
        if ((m->offered >> i & 1u) != 0) p->unknown[p->unknown_n++ % UNKNOWN] = m->position[i];
        if (p->unknown_n > UNKNOWN) p->unknown_n = UNKNOWN;
    }
}

static void commit_is_acked(struct hand *m)
{
    m->speaks->judge_commit(m);
    for (int p = 0; p < CREW_PARTITIONS; p++)
        if ((m->offered >> p & 1u) != 0 && m->position[p] > m->crew->places[p].acked)
            m->crew->places[p].acked = m->position[p];
    for (int p = 0; m->is_probed && p < CREW_PARTITIONS; p++)
        if ((m->offered >> p & 1u) != 0) m->probe_known[p] = m->position[p];
    m->committed_ms = sim_now_ms(m->crew->sim);
    m->crew->commits++;
}

static void on_committed(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, request);
    struct offset_commit_response a;
    struct arena arena;
    m->commits = false;
    if (result != STATUS_OK) commit_is_unknown(m);
    if (!hand_hears(m, result)) return;
    arena_init(&arena, MIB(1));
    offset_commit_response_decode(body, r->version, &arena, &a);
    int16_t error = a.topics.at[0].partitions.at[0].error_code;
    hand_decoded(m, body, &arena);
    if (error == KAFKA_NONE) commit_is_acked(m);
    if (error == KAFKA_NOT_COORDINATOR || error == KAFKA_COORDINATOR_NOT_AVAILABLE)
        commit_is_unknown(m); /* it may have been appended */
    if (m->step == SYNC && (error == KAFKA_NONE || error == KAFKA_REBALANCE_IN_PROGRESS)) {
        m->has_committed_early = error == KAFKA_NONE;
        hand_go_on(m, SYNC, 0);
        return;
    }
    if (!m->speaks->obey(m, error)) return;
    if (m->joins_next)
        hand_go_on(m, JOIN, 0);
    else
        hand_rest(m);
}

/* ---- one after the other ------------------------------------------------------------------------- */

static void work(struct hand *m)
{
    if (hand_has_whim(m, 6))
        fetch(m); /* to show how far behind it is */
    else if (m->mine != 0 && !m->is_news && (m->joins_next || sim_random(m->crew->sim, 3) != 0))
        hand_commit(m, m->mine);
    else
        m->speaks->beat(m);
}

static void on_step(struct env_timer *t)
{
    struct hand *m = CONTAINER_OF(t, struct hand, timer);
    if (m->request.is_running || m->probe.is_running) { /* of the life or the step before */
        env_timer_start(m->k->env, t, STEP_MS, on_step);
        return;
    }
    switch (m->step) {
    case FIND: find(m); return;
    case JOIN: m->speaks->join(m); return;
    case SYNC: m->speaks->sync(m); return;
    case FETCH: fetch(m); return;
    case WORK: work(m); return;
    case LEAVE: m->speaks->leave(m); return;
    }
}

/* ---- the crew ------------------------------------------------------------------------------------ */

static bool is_modern(const struct hand *m)
{
    return m->crew->protocol == CREW_MODERN ||
           (m->crew->protocol == CREW_MIXED && m->number % 2 == 0);
}

struct crew *crew_new(struct flotilla *f, const char *topic, enum crew_protocol protocol)
{
    static const char *const groups[] = { "crew", "modern-crew", "mixed-crew" };
    struct crew *c = calloc(1, sizeof *c);
    int known[FLOTILLA_BROKERS + 1] = { 0 };
    ASSERT(c != NULL);
    c->f = f;
    c->protocol = protocol;
    c->group = groups[protocol];
    c->sim = flotilla_sim(f);
    snprintf(c->topic, sizeof c->topic, "%s", topic);
    for (int i = 0; i < flotilla_brokers(f); i++) known[i] = i + 1;
    for (int i = 0; i < GENERATIONS * CREW_PARTITIONS; i++)
        c->owners[i / CREW_PARTITIONS][i % CREW_PARTITIONS].member = -1;
    for (int i = 0; i < CREW_PARTITIONS; i++) c->places[i].acked = -1;
    for (int i = 0; i < CREW; i++) {
        struct hand *m = &c->members[i];
        char host[32];
        snprintf(host, sizeof host, "consumer%d", i);
        m->crew = c;
        m->number = i;
        m->k = kafka_new(f, host, known);
        m->speaks = is_modern(m) ? &crew_modern : &crew_classic;
        m->instance = i >= CREW - 2 && protocol != CREW_MIXED ? "anchor" : NULL;
    }
    desks_watch(c);
    return c;
}

void crew_free(struct crew *c)
{
    desks_leave(c);
    for (int i = 0; i < CREW; i++) {
        hand_turn_off(&c->members[i]);
        kafka_free(c->members[i].k);
    }
    free(c);
}

void crew_allow_whims(struct crew *c, bool are_allowed)
{
    c->has_whims = are_allowed;
}

bool crew_start(struct crew *c, int member)
{
    struct hand *m = &c->members[member];
    if (m->is_on) return false;
    m->is_on = true;
    m->was_fenced = false;
    m->id[0] = '\0';
    hand_drop(m);
    hand_go_on(m, FIND, 0);
    return true;
}

bool crew_crash(struct crew *c, int member)
{
    struct hand *m = &c->members[member];
    if (!m->is_on) return false;
    if (m->commits) commit_is_unknown(m);
    m->commits = false;
    if (m->instance != NULL && m->request.is_running) c->ghost_ms = sim_now_ms(c->sim);
    hand_turn_off(m);
    for (size_t i = 0; i < m->k->brokers_n; i++) link_cut(m->k->brokers[i].link);
    return true;
}

bool crew_leave(struct crew *c, int member)
{
    struct hand *m = &c->members[member];
    if (!m->is_on || m->step != WORK || m->request.is_running) return false;
    hand_go_on(m, LEAVE, 0);
    return true;
}

bool crew_is_leaving(const struct crew *c, int member)
{
    return c->members[member].is_on && c->members[member].step == LEAVE;
}

bool crew_stall(struct crew *c, int member, uint64_t ms)
{
    struct hand *m = &c->members[member];
    if (!m->is_on) return false;
    sim_process_stall(m->k->process, ms);
    m->hung_until_ms = sim_now_ms(c->sim) + sim_process_stalled_ms(m->k->process);
    return true;
}

int crew_coordinator(const struct crew *c)
{
    struct slice group = slice_of_text(c->group);
    return flotilla_partition_leader(c->f, CONSUMER_OFFSETS_TOPIC,
                                     coordinator_partition(group, CREW_OFFSETS_PARTITIONS));
}

bool crew_is_at_work(struct crew *c)
{
    uint64_t now_ms = sim_now_ms(c->sim);
    uint32_t held = 0;
    for (int i = 0; i < CREW; i++) {
        const struct hand *m = &c->members[i];
        if (m->is_on && m->step == WORK && m->generation >= c->generation && m->mine != 0 &&
            m->committed_ms + 10 * STEP_MS > now_ms)
            held |= m->mine;
    }
    return held == (1u << CREW_PARTITIONS) - 1;
}

void crew_print(const struct crew *c)
{
    for (int i = 0; i < CREW; i++) {
        const struct hand *m = &c->members[i];
        fprintf(stderr, "member %d: %s%s, generation %d, partitions %x, %s\n", i,
                !m->is_on ? "off" : hand_does(m), m->was_fenced ? ", fenced" : "", m->generation,
                m->mine, m->id);
    }
}

uint64_t crew_commits(const struct crew *c)
{
    return c->commits;
}

uint64_t crew_generations(const struct crew *c)
{
    return c->generations;
}
