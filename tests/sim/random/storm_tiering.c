/* Tiered storage in a randomized run. A cluster default makes every topic of the run tiered, so the
 * checkers of all other workloads read across the local start offset, which shows TS2. This part adds
 * a faulty bucket, readers that start again from the beginning, and tiering_inspector.h.
 *
 * TS2  Consumers get the same records as from an untiered topic, in both isolation levels. */
#include "tests/sim/random/storm_tiering.h"

#include <string.h>

#include "broker/broker.h"
#include "broker/tiering/tiering_status.h"
#include "tests/sim/cluster/sim_identity.h"
#include "tests/sim/cluster/tiering_inspector.h"
#include "tests/sim/random/storm_restore.h"
#include "tests/sim/random/storm_tally.h"

enum { BASE_PERCENT = 2, REPLAYS_MAX = 8, STALL_MS = 2500, LATE_MS = 3000 };

struct replay {
    struct kafka_reader *reader;
    int32_t partition;
};

struct tiering_workload {
    struct sim_bucket *bucket;
    struct sim_identity identity; /* of a quarter of the runs */
    struct tiering_inspector *inspector;
    struct restore_checker *restore;
    struct replay replays[REPLAYS_MAX];
    size_t replays_n;
    bool is_calm;
};

static void set_faults(struct tiering_workload *w, enum sim_bucket_fault main_fault,
                       uint32_t percent)
{
    static const enum sim_bucket_fault usual[] = { SIM_BUCKET_FAIL, SIM_BUCKET_LOSE_RESPONSE,
                                                   SIM_BUCKET_LATE, SIM_BUCKET_CORRUPT,
                                                   SIM_BUCKET_FALSE_404 };
    uint32_t *chances = sim_bucket_options(w->bucket)->percent;
    sim_bucket_heal(w->bucket);
    w->identity.fault = SIM_IDENTITY_NO_FAULT;
    if (w->is_calm) return;
    w->identity.fault = (enum sim_identity_fault)(percent % SIM_IDENTITY_FAULTS);
    for (size_t i = 0; i < sizeof usual / sizeof *usual; i++) chances[usual[i]] = BASE_PERCENT;
    if (main_fault != SIM_BUCKET_NO_FAULT) chances[main_fault] = percent;
}

bool storm_bucket_has_value(const struct storm *s, const char *value)
{
    const struct sim_object *objects = NULL;
    size_t n = s->tiering != NULL ? sim_bucket_objects(s->tiering->bucket, "", &objects) : 0;
    size_t value_bytes = strlen(value) + 1; /* the number of headers follows, which is 0 */
    for (size_t i = 0; i < n; i++)
        if (memmem(objects[i].body->bytes, objects[i].body->size_bytes, value, value_bytes) != NULL)
            return true;
    return false;
}

/* ---- verbs ---- */

static void end_fault(void *arg)
{
    struct storm *s = arg;
    if (s->tiering != NULL) set_faults(s->tiering, SIM_BUCKET_NO_FAULT, 0);
}

static bool bucket_fault(struct storm *s, const int32_t *a)
{
    set_faults(s->tiering, (enum sim_bucket_fault)a[0], (uint32_t)a[1]);
    sim_at(s->sim, (uint64_t)a[2], end_fault, s);
    return true;
}

static bool replay(struct storm *s, const int32_t *a)
{
    struct tiering_workload *w = s->tiering;
    if (w->replays_n == REPLAYS_MAX) return false;
    w->replays[w->replays_n++] = (struct replay){ kafka_reader_new(s->k, STORM_TOPIC, a[0]), a[0] };
    return true;
}

/* ---- the part ---- */

static void configure(struct storm *s, struct flotilla_opts *opts)
{
    struct tiering_workload *w = s->tiering = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->bucket = opts->bucket = sim_bucket_new(s->scenario->world);
    struct sim_bucket_opts *bucket = sim_bucket_options(w->bucket);
    bucket->latency_ms_max = 40;
    bucket->stall_ms = STALL_MS;
    bucket->late_ms_max = LATE_MS;
    bucket->page_size = 5;
    w->identity.lifetime_s = 4;
    if (s->scenario->world % 4 == 0) opts->identity = &w->identity;
}

static void set_default(struct storm *s, const char *name, const char *value)
{
    if (sysadmin_set(s->admin, SYSADMIN_BROKER, "", name, value) != 0)
        storm_fail(s, "without faults, %s cannot be set", name);
}

static size_t writers_of(const struct storm *s, int32_t partition, struct kafka_writer **out)
{
    size_t n = 0;
    for (int i = partition; i < STORM_WRITERS; i += STORM_PARTITIONS) out[n++] = s->writers[i];
    return n;
}

static void begin(struct storm *s)
{
    set_default(s, "log.local.retention.ms", s->scenario->world % 3 == 0 ? "2500" : "400");
    set_default(s, "log.remote.storage.enable", "true");
    s->tiering->inspector = tiering_inspector_new(s->k, s->tiering->bucket);
    s->tiering->restore = restore_checker_new(s, s->tiering->bucket);
    set_faults(s->tiering, SIM_BUCKET_NO_FAULT, 0);
}

static void calm(struct storm *s)
{
    s->tiering->is_calm = true;
    set_faults(s->tiering, SIM_BUCKET_NO_FAULT, 0);
}

static void count_if_uploaded(void *count, struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    struct tiering_status status = tiering_status(p);
    if (facts.is_serving && strcmp(partition_spec(p)->topic, STORM_TOPIC) == 0 &&
        status.uploaded_end_offset == facts.high_watermark &&
        (status.local_start_offset == facts.high_watermark || status.objects_n == 0))
        ++*(int *)count;
}

static bool is_all_remote(void *arg)
{
    struct storm *s = arg;
    int count = 0;
    for (int n = 1; n <= flotilla_brokers(s->f); n++)
        if (flotilla_broker(s->f, n) != NULL)
            catalog_each(flotilla_broker(s->f, n)->catalog, count_if_uploaded, &count);
    return count >= STORM_PARTITIONS;
}

static void judge(struct storm *s)
{
    struct tiering_workload *w = s->tiering;
    struct kafka_writer *writers[STORM_WRITERS];
    restore_checker_note_writers(w->restore);
    if (!flotilla_run_until(s->f, is_all_remote, s, STORM_CALM_MS))
        storm_fail(s, "without faults, records stay on the disks beyond their local retention");
    for (int32_t p = 0; p < STORM_PARTITIONS; p++)
        storm_judge_log(s, STORM_TOPIC, p, writers, writers_of(s, p, writers), NULL);
    for (const struct replay *r = w->replays; r < w->replays + w->replays_n; r++)
        storm_judge_log(s, STORM_TOPIC, r->partition, writers, writers_of(s, r->partition, writers),
                        r->reader);
    tally_corner(s->tally, "orphans in the bucket",
                 tiering_inspector_await_cleanup(w->inspector, STORM_CALM_MS));
    struct sim_bucket_counts counts = sim_bucket_counts(w->bucket);
    tally_corner(s->tally, "bucket faults", counts.faults);
    tally_corner(s->tally, "credentials requested", w->identity.requests);
    tally_corner(s->tally, "objects written", counts.requests[BUCKET_PUT]);
    tally_corner(s->tally, "objects deleted", counts.requests[BUCKET_DELETE]);
    tiering_inspector_free(w->inspector);
}

static void release(struct storm *s)
{
    restore_checker_finish(s->tiering->restore);
    sim_bucket_free(s->tiering->bucket);
    free(s->tiering);
}

static const struct verb verbs[] = {
    { "bucket",
      4,
      { { ARGUMENT_NUMBER, SIM_BUCKET_FAIL, SIM_BUCKET_FAULTS - 1 },
        { ARGUMENT_NUMBER, 10, 90 },
        { ARGUMENT_MS, 100, 4000 } },
      bucket_fault,
      false },
    { "replay", 4, { { ARGUMENT_NUMBER, 0, STORM_PARTITIONS - 1 } }, replay, false },
};

const struct storm_part tiering_part = {
    .verbs = { .part = "tiering", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .broker_sets = { "remote.object_bytes=8KiB", "remote.upload_every=300ms",
                     "remote.delete_after=700ms", "remote.list_every=3s" },
    .controller_sets = { "remote.upload_every=2s" },
    .configure = configure,
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .release = release,
};
