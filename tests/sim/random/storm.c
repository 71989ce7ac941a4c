/* 1 begin        a cluster is founded, a topic made, clients begin
 * 2 lines_run    each line of the scenario at its time
 * 3 calm         everything is whole again: writing goes on at once, then it settles
 * 4 judge        what stands in the logs against what clients were told
 * 5 clear_away   all topics are deleted, and nothing of them is left */
#include "tests/sim/random/storm.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/two_clusters.h"
#include "tests/sim/random/storm_promises.h"
#include "tests/sim/random/storm_tails.h"
#include "tests/sim/random/storm_tally.h"

enum { ORDER_MS = 20000, WARM_MS = 500, READERS_MS = 1000 };

/* Starvation and the weather are first: when they are calm, nothing is broken any more. */
static const struct storm_part *const parts[] = {
    &starvation_part,     &weather_part, &people_part, &rot_part,    &strangers_part,
    &crew_part,           &keys_part,    &ends_part,   &ghost_part,  &echo_part,
    &commands_part,       &orphans_part, &liar_part,   &wanted_part, &votes_part,
    &firewall_part,       &tails_part,   &copies_part,
#define X(name, tag, every) &name##_part,
    SCENARIO_WORKLOADS(X)
#undef X
};
enum { PARTS = sizeof parts / sizeof *parts };

static struct verbs verbs_of(int part)
{
    struct verbs verbs = parts[part]->verbs;
    int workload = part - (PARTS - WORKLOADS);
    if (workload < 0) return verbs;
    verbs.scope = VERBS_OF_ONE_WORKLOAD;
    verbs.workload = (enum setting)(FIRST_WORKLOAD + workload);
    return verbs;
}

/* A part that this run lacks has no hooks and no options. */
static const struct storm_part *part_of(const struct storm *s, int part)
{
    static const struct storm_part absent;
    struct verbs verbs = verbs_of(part);
    return scenario_has(s->scenario, &verbs) ? parts[part] : &absent;
}

const struct verbs *storm_verbs(size_t *n)
{
    static struct verbs verbs[PARTS];
    for (int i = 0; i < PARTS; i++) verbs[i] = verbs_of(i);
    *n = PARTS;
    return verbs;
}

_Noreturn void storm_fail(struct storm *s, const char *format, ...)
{
    va_list args;
    fprintf(stderr, "broken: ");
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fprintf(stderr, "\n");
    flotilla_print(s->f);
    abort();
}

struct sim_range storm_pace(const struct storm *s)
{
    return (struct sim_range){ 10, (uint64_t)scenario_setting(s->scenario, SETTING_pace_ms) };
}

uint64_t storm_dice(struct storm *s, uint64_t below)
{
    return sim_random(s->sim, below);
}

int storm_node(struct storm *s, int32_t argument)
{
    int n;
    if (argument == NODE_LEADER)
        return (n = flotilla_partition_leader(s->f, STORM_TOPIC, 0)) == 0 ? 0 : BROKER(n);
    if (argument == NODE_CHIEF) return (n = flotilla_leader(s->f)) == 0 ? 0 : CONTROLLER(n);
    if (argument == NODE_COORDINATOR && s->crew == NULL) return 0;
    if (argument == NODE_COORDINATOR) return (n = crew_coordinator(s->crew)) == 0 ? 0 : BROKER(n);
    return flotilla_process(s->f, argument) != NULL ? argument : 0;
}

int storm_node_of(struct storm *s, const struct sim_process *p)
{
    for (int i = 1; i <= FLOTILLA_NODES; i++)
        if (flotilla_process(s->f, i) == p) return i;
    return 0;
}

void storm_starts_again(struct storm *s, int node, uint64_t pause_ms)
{
    while (!flotilla_is_alive(s->f, node) && !flotilla_try_start(s->f, node))
        flotilla_run(s->f, pause_ms);
}

/* ---- 1 begin ---- */

static void on_sent(void *arg, const struct sim_sent *x)
{
    /* A mirror's source is another cluster, with the same node ids and Raft group ids. */
    if (strncmp(sim_process_name(x->from), SOURCE_PREFIX, strlen(SOURCE_PREFIX)) == 0) return;
    for (int i = 0; i < PARTS; i++)
        if (part_of(arg, i)->hears != NULL) parts[i]->hears(arg, x);
}

/* "name=value", if it is to be set. */
static const char *option(char out[48], const char *name, int32_t value, const char *unit)
{
    snprintf(out, 48, "%s=%d%s", name, value, unit);
    return out;
}

struct option_texts {
    char roll[48], keep[48], replace_after[48], scrub[48];
};

static struct flotilla_opts options_of(const struct scenario *sc, struct option_texts *texts)
{
    static const char *const sync[] = { "sync=auto", "sync=file", "sync=filesystem" };
    struct flotilla_opts o = { .controllers = scenario_setting(sc, SETTING_controllers),
                               .brokers = scenario_setting(sc, SETTING_brokers),
                               .broker_sets = { "erase_grace=1s",
                                                "log.retention.check.interval.ms=500ms" } };
    int32_t roll_ms = scenario_setting(sc, SETTING_roll_ms);
    int32_t keep_kib = scenario_setting(sc, SETTING_keep_kib);
    int32_t replace_after_ms = scenario_setting(sc, SETTING_replace_after_ms);
    int32_t scrub_ms = scenario_setting(sc, SETTING_scrub_ms);
    size_t n = 2;
    size_t controller_n = 0;
    if (scrub_ms != 0)
        o.broker_sets[n++] = o.controller_sets[controller_n++] =
            option(texts->scrub, "scrub_every", scrub_ms, "ms");
    o.broker_sets[n++] = sync[scenario_setting(sc, SETTING_sync)];
    if (roll_ms != 0) o.broker_sets[n++] = option(texts->roll, "log.roll.ms", roll_ms, "ms");
    if (keep_kib != 0)
        o.broker_sets[n++] = option(texts->keep, "log.retention.bytes", keep_kib, "KiB");
    if (scenario_setting(sc, SETTING_keys) != 0)
        o.broker_sets[n++] = "log.cleaner.backoff.ms=300ms";
    if (scenario_setting(sc, SETTING_consumers) != 0) {
        o.broker_sets[n++] = "offsets.topic.num.partitions=2";
        o.broker_sets[n++] = "group.min.session.timeout.ms=1s";
        o.broker_sets[n++] = "group.consumer.session.timeout.ms=4s";
    }
    if (replace_after_ms != 0)
        o.controller_sets[controller_n++] =
            option(texts->replace_after, "replace_after", replace_after_ms, "ms");
    return o;
}

static void add_options(const char *to[FLOTILLA_SETS], const char *const *options)
{
    for (; *options != NULL; options++) {
        size_t at = 0;
        while (at < FLOTILLA_SETS && to[at] != NULL && strcmp(to[at], *options) != 0) at++;
        ASSERT(at < FLOTILLA_SETS);
        to[at] = *options;
    }
}

static size_t writers_of(const struct storm *s, int32_t partition,
                         struct kafka_writer *out[STORM_WRITERS])
{
    size_t n = 0;
    for (int i = partition; i < STORM_WRITERS; i += STORM_PARTITIONS) out[n++] = s->writers[i];
    return n;
}

/* For as long as there are clients. */
static void judge_readers(void *arg)
{
    struct storm *s = arg;
    struct kafka_writer *writers[STORM_WRITERS];
    if (s->k == NULL) return;
    for (int32_t p = 0; p < STORM_PARTITIONS; p++) {
        size_t n = writers_of(s, p, writers);
        kafka_check_so_far(s->readers[p], writers, n);
    }
    sim_at(s->sim, READERS_MS, judge_readers, s);
}

static void clients_begin(struct storm *s)
{
    int known[FLOTILLA_BROKERS + 1] = { 0 };
    for (int i = 0; i < flotilla_brokers(s->f); i++) known[i] = i + 1;
    s->k = kafka_new(s->f, "client", known);
    s->admin = sysadmin_new(s->f, "desk");
    char why[256] = "";
    if (kafka_create_topic(s->k, STORM_TOPIC, STORM_PARTITIONS, -1, ORDER_MS, why) != 0)
        storm_fail(s, "in fine weather no topic is created: %s", why);
    for (int i = 0; i < STORM_WRITERS; i++) {
        char name[16];
        snprintf(name, sizeof name, "w%d", i);
        s->writers[i] =
            kafka_writer_new(s->k, name, STORM_TOPIC, i % STORM_PARTITIONS, storm_pace(s));
    }
    for (int32_t p = 0; p < STORM_PARTITIONS; p++)
        s->readers[p] = kafka_reader_new(s->k, STORM_TOPIC, p);
    judge_readers(s);
}

static void begin(struct storm *s, const struct scenario *sc)
{
    static struct option_texts texts; /* a clone is configured with them later */
    struct flotilla_opts o = options_of(sc, &texts);
    struct sim_opts so = sim_opts_default();
    so.link_us.max = 1000 * (uint64_t)scenario_setting(sc, SETTING_link_ms);
    o.sim = &so;
    /* In every fourth world, the brokers beyond the third share a machine with one of those. */
    if (sc->world % 4 == 1) o.machines = "abcabc";
    *s = (struct storm){ .scenario = sc };
    for (int i = 0; i < PARTS; i++) {
        add_options(o.broker_sets, part_of(s, i)->broker_sets);
        add_options(o.controller_sets, part_of(s, i)->controller_sets);
        if (part_of(s, i)->configure != NULL) parts[i]->configure(s, &o);
    }
    s->f = flotilla_new(sc->world, &o);
    /* In every fifth world one broker's file has a retention that must never apply. */
    if (sc->world % 5 == 2 && o.brokers >= 3)
        flotilla_reconfigure(s->f, BROKER(1), (const char *[]){ "log.retention.ms=200", NULL });
    s->sim = flotilla_sim(s->f);
    /* In every third world only four logs of a broker can have their files open at once. */
    for (int i = 1; i <= o.brokers && sc->world % 3 == 0; i++)
        sim_process_limit_files(flotilla_process(s->f, BROKER(i)), 144);
    for (int i = 0; i < PARTS; i++)
        if (part_of(s, i)->prepare != NULL) parts[i]->prepare(s);
    sim_on_sent(s->sim, on_sent, s);
    flotilla_start_all(s->f);
    flotilla_settle(s->f, ORDER_MS);
    clients_begin(s);
    s->tally = tally_new(s);
    s->promises = promises_new(s);
    flotilla_run(s->f, WARM_MS);
    for (int i = 0; i < PARTS; i++)
        if (part_of(s, i)->begin != NULL) parts[i]->begin(s);
}

/* ---- 2 the scenario ---- */

struct line {
    struct storm *s;
    const struct deed *deed;
};

static void line_happens(void *arg)
{
    const struct line *l = arg;
    if (l->deed->verb->happens(l->s, l->deed->arguments)) tally_deed(l->s->tally, l->deed->verb);
}

static void run_until_ms(struct storm *s, uint64_t at_ms)
{
    uint64_t now_ms = sim_now_ms(s->sim);
    if (at_ms > now_ms) flotilla_run(s->f, at_ms - now_ms);
}

static void lines_run(struct storm *s)
{
    const struct scenario *sc = s->scenario;
    uint64_t begun_ms = sim_now_ms(s->sim);
    struct line *lines = calloc(sc->n + 1, sizeof *lines);
    ASSERT(lines != NULL);
    for (size_t i = 0; i < sc->n; i++) {
        lines[i] = (struct line){ s, &sc->deeds[i] };
        if (!sc->deeds[i].verb->takes_time)
            sim_at(s->sim, sc->deeds[i].at_ms, line_happens, &lines[i]);
    }
    for (size_t i = 0; i < sc->n; i++) {
        if (!sc->deeds[i].verb->takes_time) continue;
        run_until_ms(s, begun_ms + sc->deeds[i].at_ms);
        line_happens(&lines[i]);
    }
    uint64_t last_ms = sc->n == 0 ? 0 : sc->deeds[sc->n - 1].at_ms;
    uint64_t length_ms = (uint64_t)scenario_setting(sc, SETTING_length_ms);
    run_until_ms(s, begun_ms + (length_ms > last_ms ? length_ms : last_ms + 1));
    free(lines);
}

/* ---- 3 calm ---- */

static bool writers_are_idle(void *arg)
{
    const struct storm *s = arg;
    for (int i = 0; i < STORM_WRITERS; i++)
        if (!kafka_writer_is_idle(s->writers[i])) return false;
    return true;
}

/* I18, P16: what should be comes about, by itself or because somebody asks for it. */
static void what_is_wanted_comes_about(struct storm *s)
{
    char why[512];
    uint64_t end_ms = sim_now_ms(s->sim) + STORM_CALM_MS;
    while (!sysadmin_sees_all_settled(s->admin, why)) {
        if (sim_now_ms(s->sim) > end_ms)
            storm_fail(s, "what the controllers want does not come about: %s", why);
        storm_replace_faulty(s);
        flotilla_run(s->f, 200);
    }
}

static void calm(struct storm *s)
{
    for (int i = 0; i < PARTS; i++) {
        if (part_of(s, i)->calm != NULL) parts[i]->calm(s);
        if (parts[i] == &weather_part) promises_healed(s->promises);
    }
    flotilla_settle(s->f, STORM_CALM_MS);
    what_is_wanted_comes_about(s);
    for (int i = 0; i < STORM_WRITERS; i++) kafka_writer_stop(s->writers[i]);
    if (!flotilla_run_until(s->f, writers_are_idle, s, STORM_CALM_MS))
        storm_fail(s, "a writer waits for ever");
}

/* ---- 4 judge ---- */

struct follower {
    const struct kafka_reader *reader;
    uint64_t end;
};

static bool has_read_all(void *arg)
{
    const struct follower *f = arg;
    return kafka_reader_offset(f->reader) >= f->end;
}

void storm_judge_log(struct storm *s, const char *topic, int32_t partition,
                     struct kafka_writer *const *writers, size_t n,
                     const struct kafka_reader *reader)
{
    /* Each small segment or object takes a Fetch, which queues behind other readers' long polls. */
    struct kafka_log *log = kafka_read(s->k, topic, partition, STORM_CALM_MS);
    if (log == NULL) storm_fail(s, "a log is not readable: %s-%d", topic, partition);
    if (storm_keeps_all(s) && kafka_log_start(log) > 0)
        storm_fail(s, "%s-%d begins at %" PRIu64 ", and was to keep everything", topic, partition,
                   kafka_log_start(log));
    struct follower f = { reader, kafka_log_end(log) };
    if (reader != NULL && !flotilla_run_until(s->f, has_read_all, &f, STORM_CALM_MS))
        storm_fail(s, "who follows %s-%d stands still at %" PRIu64 ", it goes on to %" PRIu64,
                   topic, partition, kafka_reader_offset(reader), f.end);
    if (n > 0)
        kafka_check(log, writers, n, reader);
    else if (kafka_log_end(log) != 0)
        storm_fail(s, "%s-%d is not empty, and nobody wrote to it", topic, partition);
    kafka_log_free(log);
}

bool storm_keeps_all(const struct storm *s)
{
    return scenario_setting(s->scenario, SETTING_keep_kib) == 0;
}

static bool metadata_is_even(void *arg)
{
    return flotilla_metadata_is_even(((struct storm *)arg)->f);
}

static void judge_logs(struct storm *s)
{
    for (int32_t p = 0; p < STORM_PARTITIONS; p++) {
        struct kafka_writer *here[STORM_WRITERS];
        size_t n = writers_of(s, p, here);
        storm_judge_log(s, STORM_TOPIC, p, here, n, s->readers[p]);
    }
}

static void judge(struct storm *s)
{
    judge_logs(s);
    if (kafka_init_producer(s->k, ORDER_MS) < 0) storm_fail(s, "a new producer gets no id");
    for (int i = 0; i < PARTS; i++)
        if (part_of(s, i)->judge != NULL) parts[i]->judge(s);
    if (!flotilla_run_until(s->f, metadata_is_even, s, ORDER_MS))
        storm_fail(s, "the controllers' states differ"); /* I14, P18 */
}

/* Advice: remedies that lose nothing end whatever still endangers a quorum. Spare: a broker can then stop. */
static void one_broker_is_spare(struct storm *s)
{
    struct sim_operator o = { .f = s->f, .admin = s->admin, .only_restores_redundancy = true };
    if (!operator_resolves(&o, STORM_CALM_MS))
        storm_fail(s, "Advice: a problem outlasts its remedies: %s; %s", o.problem, o.error);
    if (flotilla_brokers(s->f) < 3) return;
    int n = 1 + (int)storm_dice(s, (uint64_t)flotilla_brokers(s->f));
    /* Corruption that no read has met yet cannot be reported, and another stop would be a second failure. */
    int node = storm_may_have_lost_another(s, n) ? storm_bad_broker(s) : BROKER(n);
    flotilla_kill(s->f, node, SIM_KILL);
    for (int i = 0; i < STORM_PARTITIONS; i++) {
        kafka_writer_go_on(s->writers[i]);
        if (!kafka_writer_run(s->writers[i], 1, ORDER_MS))
            storm_fail(s, "Spare: no problem forbade a stop, and partition %d takes no writes", i);
        kafka_writer_stop(s->writers[i]);
    }
    if (!flotilla_run_until(s->f, writers_are_idle, s, STORM_CALM_MS))
        storm_fail(s, "a writer waits for ever");
    judge_logs(s);
    storm_starts_again(s, node, WARM_MS);
    if (!operator_resolves(&o, STORM_CALM_MS))
        storm_fail(s, "Advice: a problem outlasts a restart: %s; %s", o.problem, o.error);
}

/* ---- 5 nothing stays behind ---- */

/* A controller whose silence began in the storm may lose its lead now: whoever asked it asks again. */
void storm_drop(struct storm *s, const char *topic)
{
    enum { UNKNOWN_TOPIC = 3, TIMED_OUT = 7 };
    char why[256] = "";
    int16_t error = kafka_delete_topic(s->k, topic, ORDER_MS, why);
    if (error == TIMED_OUT) error = kafka_delete_topic(s->k, topic, ORDER_MS, why);
    if (error != 0 && error != UNKNOWN_TOPIC)
        storm_fail(s, "in fine weather a topic is not deleted: %s", why);
}

static bool no_folder_is_left(void *arg)
{
    struct storm *s = arg;
    size_t n = 0;
    for (int i = 1; i <= flotilla_brokers(s->f); i++) n += flotilla_folders(s->f, i);
    return n == 0;
}

static void clear_away(struct storm *s)
{
    storm_drop(s, STORM_TOPIC);
    for (int i = 0; i < PARTS; i++)
        if (part_of(s, i)->clear_away != NULL) parts[i]->clear_away(s);
    if (!flotilla_run_until(s->f, no_folder_is_left, s, STORM_CALM_MS))
        storm_fail(s, "all topics are deleted, and folders are left");
}

/* ---- one night ---- */

void storm_run(const struct scenario *scenario)
{
    struct storm s;
    begin(&s, scenario);
    lines_run(&s);
    calm(&s);
    judge(&s);
    one_broker_is_spare(&s);
    clear_away(&s);
    tally_tell(s.tally);
    sim_on_sent(s.sim, NULL, NULL);
    sysadmin_free(s.admin);
    kafka_free(s.k);
    s.k = NULL;
    for (int i = PARTS; i-- > 0;)
        if (part_of(&s, i)->end != NULL) parts[i]->end(&s);
    promises_free(s.promises);
    tally_free(s.tally);
    flotilla_free(s.f);
    for (int i = 0; i < PARTS; i++)
        if (part_of(&s, i)->release != NULL) parts[i]->release(&s);
}
