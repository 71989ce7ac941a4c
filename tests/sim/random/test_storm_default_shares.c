/* A share group without settings, whose workers have their clients' defaults:
 *
 * Q22  Only a worker ends a job, whatever outages there are. A job that always fails stays, is
 *      retried ever more rarely, and keeps no other job from running.
 * Q23  Healthy workers finish any backlog and run each job once, if one job fits one lock. With jobs
 *      of a few seconds, that includes a rolling restart. The workers need little more time than the
 *      jobs do, whether those are uneven, run in parallel, or wait among jobs that fail slowly.
 *
 * Like the real clients, a worker acknowledges only after the last job of a poll, and only to the
 * broker that delivered them. Every second worker polls all brokers at once, as Java's client does.
 * For more seeds:
 *
 *     SIM_SEEDS=100 build/release/tests/sim_storm_default_shares */
#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { WORKERS = 4, JOBS_MAX = 1000, ANSWER_MS = 2000, PATIENCE_MS = 900000, ATTEMPTS_MAX = 12 };

struct job {
    int32_t partition;
    int64_t offset;
};

struct worker {
    struct run *run;
    struct kafka *k;
    char id[16];
    bool polls_all_brokers;
    bool is_closing; /* a short-lived worker closes its sessions after each poll */
    size_t broker_at;
    struct session {
        int32_t epoch;
        struct job held[PARTITIONS * JOBS_MAX];
        size_t held_n;
    } sessions[BROKERS];
    bool has_worked; /* on what it holds, so it acknowledges next */
    struct kafka_request request;
    struct env_timer timer;
};

enum habit { SEQUENTIAL, PARALLEL, SHORT_LIVED };

struct run {
    struct scene *scene;
    enum habit habit;
    uint64_t began_ms, work_ms; /* of the last backlog */
    int64_t jobs;               /* of each partition */
    int64_t poison_every;       /* 0: no job always fails */
    int64_t poison_below;       /* so do the jobs below this offset */
    bool is_database_down, is_ending;
    const struct worker *broken; /* it fails each job at once */
    struct {
        int attempts, successes;
        uint64_t duration_ms;
    } fates[PARTITIONS][JOBS_MAX];
    struct worker workers[WORKERS];
    size_t workers_n;
};

static uint64_t dice(const struct run *r, uint64_t low, uint64_t high)
{
    return low + sim_random(r->scene->k->sim, high - low + 1);
}

static bool is_poison(const struct run *r, int64_t offset)
{
    return offset < r->poison_below || (r->poison_every > 0 && offset % r->poison_every == 0);
}

/* ---- a worker ---- */

static void on_step(struct env_timer *t);

static void step_after(struct worker *w, uint64_t delay_ms)
{
    if (!w->run->is_ending) env_timer_start(w->k->env, &w->timer, delay_ms, on_step);
}

static size_t jobs_held(const struct worker *w)
{
    size_t n = 0;
    for (size_t i = 0; i < BROKERS; i++) n += w->sessions[i].held_n;
    return n;
}

static uint64_t time_for_poll(const struct worker *w)
{
    uint64_t sum_ms = 0, longest_ms = 0;
    if (w == w->run->broken) return 0;
    for (const struct session *s = w->sessions; s < w->sessions + BROKERS; s++) {
        for (const struct job *job = s->held; job < s->held + s->held_n; job++) {
            uint64_t ms = w->run->fates[job->partition][job->offset].duration_ms;
            sum_ms += ms;
            if (ms > longest_ms) longest_ms = ms;
        }
    }
    return w->run->habit == PARALLEL ? longest_ms : sum_ms;
}

/* Java's poll can return with the first response, so the application never sees the others. */
static void overlook_later_responses(struct worker *w)
{
    bool has_seen_one = false;
    for (struct session *s = w->sessions; s < w->sessions + BROKERS; s++) {
        if (has_seen_one) s->held_n = 0;
        has_seen_one |= s->held_n > 0;
    }
}

static bool has_session(const struct worker *w)
{
    for (size_t i = 0; i < BROKERS; i++)
        if (w->sessions[i].epoch > 0) return true;
    return false;
}

static void turn_to_next_broker(struct worker *w)
{
    uint64_t delay_ms = 0;
    w->broker_at = (w->broker_at + 1) % BROKERS;
    if (jobs_held(w) == 0) {
        w->is_closing = w->run->habit == SHORT_LIVED && w->has_worked && has_session(w);
        w->has_worked = w->is_closing;
        delay_ms = 50;
    } else if (!w->has_worked && (!w->polls_all_brokers || w->sessions[w->broker_at].held_n > 0)) {
        w->has_worked = true;
        if (w->run->habit == SHORT_LIVED) overlook_later_responses(w);
        delay_ms = time_for_poll(w);
    }
    step_after(w, delay_ms);
}

static void on_response(struct kafka_request *request, enum status result, struct reader *body)
{
    struct worker *w = CONTAINER_OF(request, struct worker, request);
    struct session *session = &w->sessions[w->broker_at];
    struct share_fetch_response a = { .error_code = KAFKA_NO_ANSWER };
    struct arena arena;
    arena_init(&arena, MIB(1));
    if (result == STATUS_OK) share_fetch_response_decode(body, SHARE_VERSION, &arena, &a);
    session->epoch = a.error_code == KAFKA_NONE && !w->is_closing ? session->epoch + 1 : 0;
    session->held_n = 0;
    if (result != STATUS_OK) link_cut(w->k->brokers[w->broker_at].link);
    for (uint32_t i = 0; a.topics.n > 0 && i < a.topics.at->partitions.n; i++) {
        const struct share_fetch_partition_result *p = &a.topics.at->partitions.at[i];
        for (uint32_t j = 0; j < p->acquired.n; j++) {
            const struct share_fetch_acquired *range = &p->acquired.at[j];
            for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++)
                session->held[session->held_n++] = (struct job){ p->index, offset };
        }
    }
    arena_close(&arena);
    turn_to_next_broker(w);
}

static int8_t outcome_of(const struct worker *w, struct job job)
{
    struct run *r = w->run;
    bool succeeds = !r->is_database_down && w != r->broken && !is_poison(r, job.offset);
    r->fates[job.partition][job.offset].attempts++;
    r->fates[job.partition][job.offset].successes += succeeds;
    return succeeds ? SHARE_ACK_ACCEPT : SHARE_ACK_RELEASE;
}

static bool leads_a_partition(struct run *r, int broker)
{
    for (int32_t i = 0; i < PARTITIONS; i++)
        if (flotilla_partition_leader(r->scene->f, "t", i) == broker) return true;
    return false;
}

static void on_step(struct env_timer *t)
{
    static int8_t types[PARTITIONS][JOBS_MAX];
    static struct share_fetch_acknowledgement acks[PARTITIONS][JOBS_MAX];
    struct worker *w = CONTAINER_OF(t, struct worker, timer);
    const struct session *session = &w->sessions[w->broker_at];
    bool closes = w->is_closing && session->epoch > 0;
    if (session->held_n == 0 && !closes &&
        (w->has_worked || !leads_a_partition(w->run, (int)w->broker_at + 1))) {
        turn_to_next_broker(w);
        return;
    }
    struct share_fetch_partition partitions[PARTITIONS];
    for (int32_t i = 0; i < PARTITIONS; i++)
        partitions[i] = (struct share_fetch_partition){ i, .acknowledgements.at = acks[i] };
    for (const struct job *job = session->held; job < session->held + session->held_n; job++) {
        uint32_t at = partitions[job->partition].acknowledgements.n++;
        types[job->partition][at] = outcome_of(w, *job);
        acks[job->partition][at] = (struct share_fetch_acknowledgement){
            job->offset, job->offset, { .at = &types[job->partition][at], .n = 1 }
        };
    }
    struct share_fetch_topic topic = { w->run->scene->topic_id,
                                       { .at = partitions, .n = PARTITIONS } };
    struct share_fetch_request q = { .group_id = slice_of_text("g"),
                                     .member_id = slice_of_text(w->id),
                                     .session_epoch = closes ? SHARE_EPOCH_CLOSE : session->epoch,
                                     .max_bytes = MIB(1),
                                     .max_records = w->has_worked ? 0 : 500,
                                     .topics = { .at = &topic, .n = 1 } };
    struct writer out;
    kafka_begin_as(w->k, &w->request, w->broker_at, API_SHARE_FETCH, SHARE_VERSION, &out);
    share_fetch_request_encode(&out, SHARE_VERSION, &q);
    kafka_send(&w->request, &out, ANSWER_MS, on_response);
}

static void add_worker(struct run *r)
{
    struct worker *w = &r->workers[r->workers_n++];
    snprintf(w->id, sizeof w->id, "worker%zu", r->workers_n);
    w->run = r;
    w->polls_all_brokers = r->workers_n % 2 == 1;
    w->k = kafka_new(r->scene->f, w->id, (int[]){ 1, 2, 3, 0 });
    step_after(w, 0);
}

/* ---- a run ---- */

static void add_backlog(struct run *r, int64_t jobs, struct sim_range job_ms)
{
    char keys[JOBS_MAX + 1] = "";
    assert_true(r->jobs + jobs <= JOBS_MAX);
    memset(keys, '.', (size_t)jobs);
    r->began_ms = sim_now_ms(r->scene->k->sim);
    r->work_ms = 0;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        for (int64_t offset = r->jobs; offset < r->jobs + jobs; offset++) {
            r->fates[i][offset].duration_ms = dice(r, job_ms.min, job_ms.max);
            r->work_ms += r->fates[i][offset].duration_ms;
        }
        append_batch(r->scene, i, batch_of(r->scene, keys, CODEC_NONE));
    }
    r->jobs += jobs;
}

/* The backlog arrives when the group is no longer new, because its first responses may run twice. */
static struct run *run_new(uint64_t seed, enum habit habit, int64_t jobs, struct sim_range job_ms)
{
    struct run *r = calloc(1, sizeof *r);
    void *scene;
    share_setup_with_defaults(&scene, seed);
    r->scene = scene;
    r->habit = habit;
    struct share_call call = { .group_id = slice_of_text("g"), .start_timestamp_ms = -1 };
    for (int32_t i = 1; i < PARTITIONS; i++)
        assert_int_equal(share_admin_call(r->scene->k, "t", i, &call, NULL), KAFKA_NONE);
    if (habit == SHORT_LIVED)
        configure(r->scene, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t"));
    flotilla_run(r->scene->f, 30000);
    add_backlog(r, jobs, job_ms);
    while (r->workers_n < (habit == SEQUENTIAL ? WORKERS - 1 : 1)) add_worker(r);
    return r;
}

static int64_t unfinished_in(struct run *r, int32_t partition)
{
    struct share_call call = { .action = SHARE_ACTION_DESCRIBE, .group_id = slice_of_text("g") };
    struct share_reply reply;
    assert_int_equal(share_admin_call(r->scene->k, "t", partition, &call, &reply), KAFKA_NONE);
    return reply.lag;
}

static void await_end(struct run *r)
{
    int64_t poisoned = 0;
    for (int64_t offset = 0; offset < r->jobs; offset++) poisoned += is_poison(r, offset);
    uint64_t end_ms = sim_now_ms(r->scene->k->sim) + PATIENCE_MS;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        for (; unfinished_in(r, i) > poisoned; flotilla_run(r->scene->f, 1000))
            if (sim_now_ms(r->scene->k->sim) > end_ms) fail_msg("Q23: the backlog stays");
        if (unfinished_in(r, i) < poisoned) fail_msg("Q22: a job that always fails is gone");
    }
}

static void await_end_within(struct run *r, uint64_t allowed_ms)
{
    await_end(r);
    uint64_t took_ms = sim_now_ms(r->scene->k->sim) - r->began_ms;
    if (took_ms > allowed_ms)
        fail_msg("Q23: the backlog took %" PRIu64 " ms, not %" PRIu64, took_ms, allowed_ms);
}

static void judge(struct run *take_r, int successes_max)
{
    await_end(take_r);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        for (int offset = 0; offset < take_r->jobs; offset++) {
            int successes = take_r->fates[i][offset].successes;
            if (successes == 0 && !is_poison(take_r, offset))
                fail_msg("Q22: job %d of partition %d is gone", offset, i);
            if (take_r->fates[i][offset].attempts > ATTEMPTS_MAX)
                fail_msg("Q22: job %d of partition %d spins", offset, i);
            if (successes > successes_max)
                fail_msg("Q23: job %d of partition %d has run %d times", offset, i, successes);
        }
    }
    take_r->is_ending = true;
    for (struct worker *w = take_r->workers; w < take_r->workers + take_r->workers_n; w++) {
        env_timer_stop(w->k->env, &w->timer);
        while (w->request.is_running) flotilla_run(take_r->scene->f, 10);
        kafka_free(w->k);
    }
    scene_teardown(&(void *){ take_r->scene });
    free(take_r);
}

static void work_off_slow_jobs(void *arg, uint64_t seed)
{
    struct run *r = run_new(seed, SEQUENTIAL, 20, (struct sim_range){ 10000, 28000 });
    flotilla_run(r->scene->f, dice(r, 0, 60000));
    add_worker(r);
    judge(r, 1);
}

TEST(a_backlog_of_slow_jobs_runs_once)
{
    sim_for_seeds(1, 2, work_off_slow_jobs, NULL);
}

static void restart_in_turn(void *arg, uint64_t seed)
{
    uint64_t longest_ms = 2000 + seed % 3 * 3000;
    struct run *r = run_new(seed, SEQUENTIAL, 40, (struct sim_range){ longest_ms / 2, longest_ms });
    for (int n = 1; n <= BROKERS; n++) {
        flotilla_run(r->scene->f, dice(r, 1000, 8000));
        flotilla_stop(r->scene->f, BROKER(n));
        flotilla_start(r->scene->f, BROKER(n));
        flotilla_settle(r->scene->f, SETTLE_MS);
        for (int tries = 0; !leads_a_partition(r, n); tries++) {
            assert_true(tries < 300);
            elect_preferred_leaders(r->scene);
            flotilla_run(r->scene->f, 500);
        }
        if (n == 1) add_worker(r);
    }
    judge(r, 1);
}

TEST(a_rolling_restart_runs_no_short_job_twice)
{
    sim_for_seeds(1, 3, restart_in_turn, NULL);
}

/* Without a pause, the first slow jobs are in responses that were sized for quick ones. */
static void change_the_kind_of_job(void *arg, uint64_t seed)
{
    struct run *r = run_new(seed, SEQUENTIAL, 400, (struct sim_range){ 1, 2 });
    bool pauses = seed % 2 == 0;
    if (pauses) {
        await_end(r);
        flotilla_run(r->scene->f, 2000);
    }
    uint64_t longest_ms = pauses ? 28000 : 5000;
    add_backlog(r, pauses ? 25 : 40, (struct sim_range){ longest_ms / 2, longest_ms });
    if (pauses) await_end_within(r, r->work_ms / r->workers_n + 6 * longest_ms);
    judge(r, 1);
}

TEST(slow_jobs_behind_quick_ones_run_once)
{
    sim_for_seeds(1, 2, change_the_kind_of_job, NULL);
}

/* The limit needs a dozen responses to grow, and the backlog then fits a few. */
static void work_in_parallel(void *arg, uint64_t seed)
{
    uint64_t longest_ms = 900 + seed % 3 * 5000;
    struct run *r = run_new(seed, PARALLEL, 1000, (struct sim_range){ longest_ms / 3, longest_ms });
    await_end_within(r, 30 * longest_ms);
    judge(r, 1);
}

TEST(a_worker_that_runs_uneven_jobs_in_parallel_gets_large_responses)
{
    sim_for_seeds(1, 3, work_in_parallel, NULL);
}

static void close_after_each_poll(void *arg, uint64_t seed)
{
    judge(run_new(seed, SHORT_LIVED, 12, (struct sim_range){ 500, 1500 }), 1);
}

TEST(short_lived_workers_turn_no_job_into_a_dead_letter)
{
    sim_for_seeds(1, 1, close_after_each_poll, NULL);
}

/* The healthy jobs get a third of the time at least, after the responses that are running. */
static void fail_slowly(void *arg, uint64_t seed)
{
    struct run *r = run_new(seed, SEQUENTIAL, 30, (struct sim_range){ 1000, 2000 });
    r->poison_below = r->jobs;
    flotilla_run(r->scene->f, dice(r, 90000, 120000));
    add_backlog(r, 300, (struct sim_range){ 4, 6 });
    await_end_within(r, 3 * r->work_ms + 40000);
    judge(r, 1);
}

TEST(jobs_that_fail_slowly_get_a_bounded_share_of_the_time)
{
    sim_for_seeds(1, 1, fail_slowly, NULL);
}

/* The broken worker must not make the jobs back off while the healthy ones are idle. */
static void break_one_worker(void *arg, uint64_t seed)
{
    uint64_t longest_ms = seed % 2 == 0 ? 700 : 6000;
    struct run *r = run_new(seed, SEQUENTIAL, 60, (struct sim_range){ longest_ms / 2, longest_ms });
    r->broken = &r->workers[dice(r, 0, r->workers_n - 1)];
    await_end_within(r, r->work_ms / (r->workers_n - 1) + 6 * longest_ms + 5000);
    judge(r, 1);
}

TEST(a_broken_worker_keeps_no_job_from_the_healthy_ones)
{
    sim_for_seeds(1, 2, break_one_worker, NULL);
}

/* The crash can repeat jobs that were running. */
static void lose_the_database(void *arg, uint64_t seed)
{
    struct run *r = run_new(seed, SEQUENTIAL, 40, (struct sim_range){ 1, 20 });
    r->poison_every = (int64_t)dice(r, 2, 10);
    flotilla_run(r->scene->f, dice(r, 0, 300));
    r->is_database_down = true;
    flotilla_run(r->scene->f, dice(r, 5000, 40000));
    int broker = fail_over(r->scene);
    flotilla_run(r->scene->f, dice(r, 15000, 30000));
    flotilla_start(r->scene->f, BROKER(broker));
    r->is_database_down = false;
    judge(r, 2);
}

TEST(an_outage_ends_no_job_and_failing_jobs_neither_spin_nor_starve_others)
{
    sim_for_seeds(1, 2, lose_the_database, NULL);
}
