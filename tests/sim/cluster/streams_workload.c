#include "tests/sim/cluster/streams_workload.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/gen/api.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/streams_group_heartbeat.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/share_admin.h"

enum {
    THREADS = 2,
    PROCESSES = 3,
    MEMBERS = THREADS * PROCESSES,
    SUBTOPOLOGIES = 2,
    PARTITIONS = 4
};
/* A set of tasks has bit `subtopology * PARTITIONS + partition`. The second subtopology has state. */
enum {
    TASKS = SUBTOPOLOGIES * PARTITIONS,
    ALL = (1 << TASKS) - 1,
    STATEFUL = ALL >> PARTITIONS << PARTITIONS
};
enum { ACTIVE, STANDBY, WARMUP, ROLES };
/* A member relies on half of its session, since a deposed coordinator responds for a moment. */
enum { TICK_MS = 50, LEASE_MS = 6000, SETTLE_MS = 120000, CHANGELOG_END = 1000000 };

static const char *const subtopology_ids[] = { "0", "1" };
static const char *const inputs[] = { STREAMS_SOURCE, STREAMS_REPARTITION };

struct thread {
    struct streams_workload *w;
    struct kafka_request request;
    int process;
    char id[16], instance_id[24], process_id[24];
    size_t broker;
    int32_t epoch, endpoints_epoch;
    unsigned told[ROLES], runs[ROLES], restored;
    unsigned endpoints[PROCESSES]; /* the active tasks of each */
    bool must_report;
    uint64_t due_ms, sent_ms, lease_until_ms;
    unsigned former_tasks; /* that it last gave up, in former_epoch */
    int32_t former_epoch;
};

struct streams_workload {
    struct kafka *k;
    struct thread threads[MEMBERS];
    struct env_timer timer;
    uint64_t faulty_until_ms;
    unsigned incarnations;
    bool is_stopped, excuses_statuses;
    struct streams_tally tally;
};

static uint64_t now_ms(const struct streams_workload *w)
{
    return sim_now_ms(w->k->sim);
}

static bool misbehaves(const struct streams_workload *w, uint64_t one_in)
{
    return now_ms(w) < w->faulty_until_ms && sim_random(w->k->sim, one_in) == 0;
}

static bool has_lease(const struct thread *t)
{
    return now_ms(t->w) < t->lease_until_ms;
}

static unsigned copies_of(const struct thread *t)
{
    return t->runs[ACTIVE] | t->runs[STANDBY] | t->runs[WARMUP];
}

static void drop_tasks(struct thread *t, int32_t epoch)
{
    memset(t->told, 0, sizeof t->told);
    memset(t->runs, 0, sizeof t->runs);
    t->epoch = epoch;
    t->lease_until_ms = t->restored = t->former_tasks = 0;
    t->must_report = true;
}

static void restart(struct thread *t)
{
    drop_tasks(t, 0);
    snprintf(t->id, sizeof t->id, "member%u", ++t->w->incarnations);
    t->endpoints_epoch = 0;
    t->due_ms = now_ms(t->w) + sim_random(t->w->k->sim, 3000);
}

/* ---- responses ---- */

static unsigned bits_of(bool is_stateful, const struct int32_array *partitions)
{
    unsigned tasks = 0;
    for (uint32_t i = 0; i < partitions->n; i++) tasks |= 1U << partitions->at[i];
    return is_stateful ? tasks << PARTITIONS : tasks;
}

static void check_exclusion(const struct thread *t)
{
    for (const struct thread *other = t->w->threads; other < t->w->threads + MEMBERS; other++) {
        if (other == t || !has_lease(other) || !has_lease(t)) continue;
        if (t->runs[ACTIVE] & other->runs[ACTIVE])
            kafka_fail(t->w->k, "SG1: %s and %s run the same task", t->id, other->id);
        if (t->process == other->process && (copies_of(t) & copies_of(other)))
            kafka_fail(t->w->k, "SG2: %s has two copies of a task", t->process_id);
    }
}

/* New tasks start at once, and revoked ones end in finish_revocation. */
static void take_tasks(struct thread *t, const struct streams_group_heartbeat_response *a)
{
    const struct streams_task_ids_array *lists[] = { &a->active_tasks, &a->standby_tasks,
                                                     &a->warmup_tasks };
    unsigned taken = 0;
    for (int role = 0; role < ROLES; role++) {
        t->told[role] = 0;
        for (uint32_t i = 0; i < lists[role]->n; i++)
            t->told[role] |= bits_of(slice_equal_text(lists[role]->at[i].subtopology_id, "1"),
                                     &lists[role]->at[i].partitions);
        if (role == WARMUP && (t->told[role] & ~t->runs[role])) t->w->tally.warmups++;
        t->runs[role] = (t->runs[role] | t->told[role]) & ~taken;
        taken |= t->runs[role];
    }
    t->must_report = true;
    t->due_ms = now_ms(t->w);
}

static void take_endpoints(struct thread *t,
                           const struct streams_group_heartbeat_endpoint_array *rows)
{
    memset(t->endpoints, 0, sizeof t->endpoints);
    for (uint32_t i = 0; i < rows->n; i++)
        for (uint32_t k = 0; k < rows->at[i].active_partitions.n; k++) {
            const struct streams_group_heartbeat_topic_partitions *p =
                &rows->at[i].active_partitions.at[k];
            t->endpoints[rows->at[i].user_endpoint.port] |=
                bits_of(slice_equal_text(p->topic, STREAMS_REPARTITION), &p->partitions);
        }
}

static void take_response(struct thread *t, const struct streams_group_heartbeat_response *a)
{
    for (uint32_t i = 0; i < a->status.n; i++)
        if (a->status.at[i].status_code <= 2 && !t->w->excuses_statuses)
            kafka_fail(t->w->k, "SG4: %s gets status %d", t->id, a->status.at[i].status_code);
    t->w->tally.statuses += a->status.n;
    t->w->tally.joins += t->epoch == 0;
    t->epoch = a->member_epoch;
    t->endpoints_epoch = a->endpoint_information_epoch;
    t->lease_until_ms = t->sent_ms + LEASE_MS;
    t->due_ms = now_ms(t->w) + (uint64_t)a->heartbeat_interval_ms;
    t->must_report = false;
    if (!a->active_tasks.is_null) take_tasks(t, a);
    if (!a->partitions_by_user_endpoint.is_null) take_endpoints(t, &a->partitions_by_user_endpoint);
    check_exclusion(t);
}

static void take_error(struct thread *t, int16_t error)
{
    if (error == KAFKA_UNRELEASED_INSTANCE_ID) {
        t->due_ms = now_ms(t->w) + 1000;
        return;
    }
    if (has_lease(t) || (error != KAFKA_UNKNOWN_MEMBER_ID && error != KAFKA_FENCED_MEMBER_EPOCH &&
                         error != KAFKA_FENCED_INSTANCE_ID))
        kafka_fail(t->w->k, "SG5: %s gets error %d in epoch %d", t->id, error, t->epoch);
    drop_tasks(t, 0);
}

static void on_heartbeat(struct kafka_request *r, enum status result, struct reader *body)
{
    struct thread *t = CONTAINER_OF(r, struct thread, request);
    struct streams_group_heartbeat_response a = { .error_code = KAFKA_NOT_COORDINATOR };
    struct arena arena;
    if (t->w->is_stopped) return;
    arena_init(&arena, MIB(1));
    if (result == STATUS_OK) streams_group_heartbeat_response_decode(body, r->version, &arena, &a);
    t->must_report = true;
    if (kafka_may_repeat_at_coordinator(a.error_code))
        t->broker = (t->broker + 1) % t->w->k->brokers_n;
    else if (misbehaves(t->w, 4))
        t->w->tally.lost_responses++;
    else if (t->epoch < 0)
        restart(t);
    else if (a.error_code == KAFKA_NONE)
        take_response(t, &a);
    else
        take_error(t, a.error_code);
    arena_close(&arena);
}

/* ---- requests ---- */

static struct streams_topology *topology_in(struct arena *a)
{
    struct streams_topology *t = arena_alloc(a, sizeof *t);
    struct slice *names = arena_array(a, SUBTOPOLOGIES, sizeof *names);
    streams_subtopology_array_init(&t->subtopologies, a, SUBTOPOLOGIES);
    struct streams_subtopology *s = t->subtopologies.at;
    for (int i = 0; i < SUBTOPOLOGIES; i++) {
        names[i] = slice_of_text(inputs[i]);
        s[i].subtopology_id = slice_of_text(subtopology_ids[i]);
    }
    s[0].source_topics = (struct string_array){ .at = &names[0], .n = 1 };
    s[0].repartition_sink_topics = (struct string_array){ .at = &names[1], .n = 1 };
    streams_topic_info_array_init(&s[1].repartition_source_topics, a, 1);
    streams_topic_info_array_init(&s[1].state_changelog_topics, a, 1);
    s[1].repartition_source_topics.at[0].name = names[1];
    s[1].state_changelog_topics.at[0].name = slice_of_text(STREAMS_CHANGELOG);
    return t;
}

static struct streams_task_ids_array list_tasks(unsigned tasks, struct arena *a)
{
    struct streams_task_ids_array list = { .at = arena_array(a, TASKS, sizeof *list.at) };
    for (int task = 0; task < TASKS; task++) {
        if (!(tasks >> task & 1)) continue;
        int32_t *partition = arena_alloc(a, sizeof *partition);
        *partition = task % PARTITIONS;
        list.at[list.n++] =
            (struct streams_task_ids){ slice_of_text(subtopology_ids[task / PARTITIONS]),
                                       { .at = partition, .n = 1 } };
    }
    return list;
}

static struct streams_task_offset_array list_offsets(unsigned tasks, struct arena *a)
{
    struct streams_task_offset_array list = { .at = arena_array(a, PARTITIONS, sizeof *list.at) };
    for (int p = 0; p < PARTITIONS; p++)
        if (tasks >> (PARTITIONS + p) & 1)
            list.at[list.n++] =
                (struct streams_task_offset){ slice_of_text("1"), p, CHANGELOG_END };
    return list;
}

static void send_heartbeat(struct thread *t)
{
    struct streams_endpoint endpoint = { slice_of_text("host"), (uint16_t)t->process };
    struct streams_group_heartbeat_request q;
    struct arena a;
    struct writer w;
    arena_init(&a, MIB(1));
    streams_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(STREAMS_GROUP);
    q.member_id = slice_of_text(t->id);
    q.member_epoch = t->epoch;
    q.endpoint_information_epoch = t->endpoints_epoch;
    if (t->instance_id[0] != '\0') q.instance_id = slice_of_text(t->instance_id);
    if (t->epoch == 0) {
        q.topology = topology_in(&a);
        q.rebalance_timeout_ms = 10 * SETTLE_MS;
        q.process_id = slice_of_text(t->process_id);
        q.user_endpoint = &endpoint;
    }
    if (t->must_report) {
        q.active_tasks = list_tasks(t->runs[ACTIVE], &a);
        q.standby_tasks = list_tasks(t->runs[STANDBY], &a);
        q.warmup_tasks = list_tasks(t->runs[WARMUP], &a);
    }
    q.task_offsets = list_offsets(t->restored, &a);
    if (t->process != 1) /* that one never learns them, as with an empty changelog */
        q.task_end_offsets = list_offsets(copies_of(t), &a);
    t->sent_ms = now_ms(t->w);
    kafka_begin(t->w->k, &t->request, t->broker, API_STREAMS_GROUP_HEARTBEAT, &w);
    streams_group_heartbeat_request_encode(&w, t->request.version, &q);
    kafka_send(&t->request, &w, KAFKA_ANSWER_MS, on_heartbeat);
    arena_close(&a);
}

static void on_stale_commit(struct kafka_request *r, enum status result, struct reader *body)
{
    struct thread *t = CONTAINER_OF(r, struct thread, request);
    struct offset_commit_response a;
    struct arena arena;
    if (result != STATUS_OK) return;
    arena_init(&arena, MIB(1));
    offset_commit_response_decode(body, r->version, &arena, &a);
    int16_t error = a.topics.at[0].partitions.at[0].error_code;
    arena_close(&arena);
    if (error == KAFKA_NONE)
        kafka_fail(t->w->k, "SG3: %s commits a moved task in epoch %d", t->id, t->former_epoch);
    t->w->tally.stale_commits += error == KAFKA_STALE_MEMBER_EPOCH;
}

/* Returns false unless a task that it gave up in an earlier epoch now runs elsewhere. */
static bool send_stale_commit(struct thread *t)
{
    enum { VERSION = 9 };
    unsigned moved = 0;
    struct writer w;
    for (const struct thread *other = t->w->threads; other < t->w->threads + MEMBERS; other++)
        if (other != t && has_lease(other)) moved |= other->runs[ACTIVE] & t->former_tasks;
    if (moved == 0 || t->epoch <= t->former_epoch) return false;
    int task = __builtin_ctz(moved);
    struct offset_commit_partition partition;
    offset_commit_partition_init(&partition);
    partition.partition_index = task % PARTITIONS;
    struct offset_commit_topic topic = { .name = slice_of_text(inputs[task / PARTITIONS]),
                                         .partitions = { .at = &partition, .n = 1 } };
    struct offset_commit_request q;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(STREAMS_GROUP);
    q.member_id = slice_of_text(t->id);
    q.generation_id_or_member_epoch = t->former_epoch;
    q.topics = (struct offset_commit_topic_array){ .at = &topic, .n = 1 };
    t->former_tasks = 0;
    kafka_begin_as(t->w->k, &t->request, t->broker, API_OFFSET_COMMIT, VERSION, &w);
    offset_commit_request_encode(&w, VERSION, &q);
    kafka_send(&t->request, &w, KAFKA_ANSWER_MS, on_stale_commit);
    return true;
}

static void finish_revocation(struct thread *t)
{
    if (memcmp(t->runs, t->told, sizeof t->runs) == 0) return;
    if (t->runs[ACTIVE] != t->told[ACTIVE]) {
        t->former_tasks = t->runs[ACTIVE] & ~t->told[ACTIVE];
        t->former_epoch = t->epoch;
    }
    memcpy(t->runs, t->told, sizeof t->runs);
    t->must_report = true;
    t->w->tally.revocations++;
}

static void step(struct thread *t)
{
    if (t->request.is_running || now_ms(t->w) < t->due_ms || send_stale_commit(t)) return;
    if (t->epoch > 0 && misbehaves(t->w, 200)) {
        restart(t); /* a crash */
        return;
    }
    if (t->epoch > 0 && misbehaves(t->w, 25)) drop_tasks(t, t->instance_id[0] != '\0' ? -2 : -1);
    if (!misbehaves(t->w, 2)) finish_revocation(t);
    if (sim_random(t->w->k->sim, 3) == 0) t->restored = copies_of(t);
    send_heartbeat(t);
}

static void on_tick(struct env_timer *timer)
{
    struct streams_workload *w = CONTAINER_OF(timer, struct streams_workload, timer);
    for (int i = 0; i < MEMBERS; i++) step(&w->threads[i]);
    env_timer_start(w->k->env, &w->timer, TICK_MS, on_tick);
}

/* ---- the run ---- */

/* The members try the brokers in turn, so only this request creates __consumer_offsets. */
static void find_coordinator(struct kafka *k)
{
    struct find_coordinator_request q = { .key = slice_of_text(STREAMS_GROUP) };
    struct blocking_call call;
    struct arena a;
    arena_init(&a, MIB(1));
    find_coordinator_request_encode(blocking_call_begin(&call, k, 1, API_FIND_COORDINATOR, 0), 0,
                                    &q);
    if (!blocking_call_run(&call, &a)) kafka_fail(k, "FindCoordinator gets no response");
    arena_close(&a);
}

struct streams_workload *streams_workload_new(struct flotilla *f)
{
    struct streams_workload *w = calloc(1, sizeof *w);
    int brokers[KAFKA_BROKERS] = { 0 };
    ASSERT(w != NULL);
    for (int i = 0; i < flotilla_brokers(f); i++) brokers[i] = i + 1;
    w->k = kafka_new(f, "streams", brokers);
    share_admin_configure_group(w->k, STREAMS_GROUP,
                                (const char *[]){ "streams.session.timeout.ms", "12000",
                                                  "streams.heartbeat.interval.ms", "500",
                                                  "streams.assignment.interval.ms", "200",
                                                  "streams.num.standby.replicas", "1", NULL });
    find_coordinator(w->k);
    return w;
}

void streams_workload_start(struct streams_workload *w, uint64_t faulty_ms)
{
    char why[256] = "";
    if (kafka_create_topic(w->k, STREAMS_SOURCE, PARTITIONS, 3, SETTLE_MS, why) != 0)
        kafka_fail(w->k, "the source is not created: %s", why);
    flotilla_run(w->k->f, 500); /* SG4 does not cover the usual delay of the metadata */
    w->faulty_until_ms = now_ms(w) + faulty_ms;
    for (int i = 0; i < MEMBERS; i++) {
        struct thread *t = &w->threads[i];
        *t = (struct thread){ .w = w, .process = i / THREADS };
        snprintf(t->process_id, sizeof t->process_id, "process%d", t->process);
        if (t->process == 0) snprintf(t->instance_id, sizeof t->instance_id, "static%d", i);
        restart(t);
    }
    env_timer_start(w->k->env, &w->timer, TICK_MS, on_tick);
}

void streams_workload_excuse_statuses(struct streams_workload *w)
{
    w->excuses_statuses = true;
}

static const char *violation(const struct streams_workload *w)
{
    unsigned all[ROLES] = { 0 }, endpoints[PROCESSES] = { 0 };
    for (const struct thread *t = w->threads; t < w->threads + MEMBERS; t++) {
        int surplus = __builtin_popcount(t->runs[ACTIVE]) - TASKS / MEMBERS;
        if (!has_lease(t) || t->must_report) return "SG6: a member does not come to rest";
        if (surplus < 0 || surplus > 1) return "SG6: the tasks are not in balance";
        for (int role = 0; role < ROLES; role++) all[role] |= t->runs[role];
        endpoints[t->process] |= t->runs[ACTIVE];
    }
    for (int i = 0; i < PROCESSES; i++) {
        int surplus = __builtin_popcount(endpoints[i]) - TASKS / PROCESSES;
        if (surplus < 0 || surplus > 1) return "SG6: the processes are not in balance";
    }
    if (all[ACTIVE] != ALL) return "SG6: a task does not run";
    if (all[STANDBY] != STATEFUL || all[WARMUP] != 0)
        return "SG6: a standby is missing, or a warm-up does not end";
    for (int i = 0; i < MEMBERS; i++)
        if (memcmp(w->threads[i].endpoints, endpoints, sizeof endpoints) != 0)
            return "SG7: an endpoint table is wrong";
    return NULL;
}

void streams_workload_judge(struct streams_workload *w)
{
    w->faulty_until_ms = 0;
    for (uint64_t end_ms = now_ms(w) + SETTLE_MS; violation(w) != NULL;
         flotilla_run(w->k->f, TICK_MS))
        if (now_ms(w) > end_ms) kafka_fail(w->k, "%s", violation(w));
}

struct streams_tally streams_workload_tally(const struct streams_workload *w)
{
    return w->tally;
}

void streams_workload_stop(struct streams_workload *w)
{
    w->is_stopped = true;
    env_timer_stop(w->k->env, &w->timer);
    for (int i = 0; i < MEMBERS; i++)
        while (w->threads[i].request.is_running) flotilla_run(w->k->f, TICK_MS);
}

void streams_workload_free(struct streams_workload *w)
{
    streams_workload_stop(w);
    kafka_free(w->k);
    free(w);
}
