/* Checks these invariants of tiered storage:
 *
 * TS4  A restore at any moment yields a prefix of each partition, or a compacted topic's earlier
 *     state.
 * M9  A consumer that stores its own offsets gets each new record, however far it had read.
 *
 * A topic is not checked if the backup precedes its tiering. */
#include "tests/sim/random/storm_restore.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/tiering/tiering_service.h"
#include "common/base/feature_level.h"
#include "common/base/rng.h"
#include "common/remote/backup_keys.h"
#include "controller/controller.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/restore_admin.h"
#include "tests/sim/random/storm_tally.h"

enum { KEYS_LOG = STORM_PARTITIONS, LOGS };
enum { LISTING_PAGE_KEYS = 3 };

struct acked_value {
    char text[sizeof((struct consumed_record *)NULL)->value]; /* empty if none was acknowledged */
};

struct expected_log {
    ARRAY_OF(struct acked_value) values; /* by offset */
    uint64_t uploaded_end_offset;        /* when the copy was taken; 0 if it is not known */
    bool is_complete;                    /* retention has removed nothing */
};

struct restore_checker {
    struct storm *storm;
    struct sim_bucket *bucket, *copy;
    struct rng rng;
    uint64_t backups, writes;
    int64_t tiered_ms; /* a later backup has the topics as tiered ones */
    int brokers;
    int64_t keys; /* of the compacted topic; 0 if there is none */
    struct expected_log logs[LOGS];
};

/* ---- during the run ---- */

static bool has_marker(const struct restore_checker *c, const struct partition *p)
{
    const struct rlog_id *id = &partition_spec(p)->id;
    const struct object_chain *chain = &tiering_manifest(p)->chain;
    struct partition_facts facts;
    partition_facts(p, &facts);
    const struct remote_key key = {
        .kind = REMOTE_KEY_MARKER,
        .marker = { chain->generation, facts.log_start_offset, chain->first_offset },
    };
    const struct remote_key_text text =
        remote_key_text((struct remote_partition){ id->topic_id, id->partition }, &key);
    return sim_bucket_find(c->bucket, text.text) != NULL;
}

static void note_uploaded_end(void *arg, struct partition *p)
{
    struct restore_checker *c = arg;
    const struct manifest *m = tiering_manifest(p);
    const struct partition_spec *spec = partition_spec(p);
    /* A compacted partition may return to an earlier moment, but not to its empty beginning. */
    if (m != NULL && strcmp(spec->topic, STORM_KEYS_TOPIC) == 0 && m->chain.objects.n > 0 &&
        has_marker(c, p))
        c->logs[KEYS_LOG].uploaded_end_offset = 1;
    if (m == NULL || strcmp(spec->topic, STORM_TOPIC) != 0 ||
        spec->id.partition >= STORM_PARTITIONS || !has_marker(c, p))
        return;
    uint64_t *end_offset = &c->logs[spec->id.partition].uploaded_end_offset;
    if (m->chain.end_offset > *end_offset) *end_offset = m->chain.end_offset;
}

/* The nth write replaces the copy with a chance of 1 in n, so all are equally likely in the end. The
 * first backup may have been made before the topics were tiered. */
static void on_write(void *arg, enum bucket_verb verb, const char *key)
{
    struct restore_checker *c = arg;
    c->backups += strcmp(key, BACKUP_METADATA_KEY) == 0;
    if (c->backups == 0 || rng_below(&c->rng, ++c->writes) != 0) return;
    if (c->copy != NULL) sim_bucket_free(c->copy);
    c->copy = sim_bucket_copy(c->bucket, c->writes);
    for (int i = 0; i < LOGS; i++) c->logs[i].uploaded_end_offset = 0;
    for (int n = 1; n <= flotilla_brokers(c->storm->f); n++) {
        const struct broker *b = flotilla_broker(c->storm->f, n);
        if (b != NULL && b->catalog != NULL) catalog_each(b->catalog, note_uploaded_end, c);
    }
}

struct restore_checker *restore_checker_new(struct storm *s, struct sim_bucket *bucket)
{
    struct restore_checker *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    *c = (struct restore_checker){ .storm = s, .bucket = bucket, .rng = { s->scenario->world } };
    for (int n = 1; n <= flotilla_controllers(s->f); n++) {
        const struct controller *controller = flotilla_controller(s->f, n);
        if (controller != NULL && env_wall_ms(controller->env) > c->tiered_ms)
            c->tiered_ms = env_wall_ms(controller->env);
    }
    sim_bucket_options(bucket)->on_write = on_write;
    sim_bucket_options(bucket)->arg = c;
    return c;
}

static void note_writer(struct expected_log *log, const struct kafka_writer *w)
{
    for (uint64_t n = 0; n < kafka_writer_written(w); n++) {
        int64_t offset = kafka_writer_offset(w, n);
        if (offset < 0) continue;
        while (log->values.n <= (size_t)offset)
            ARRAY_APPEND(&log->values, (struct acked_value){ "" });
        struct acked_value *value = &log->values.at[offset];
        int length =
            snprintf(value->text, sizeof value->text, "%s/%" PRIu64, kafka_writer_name(w), n);
        ASSERT(length > 0 && (size_t)length < sizeof value->text);
    }
}

void restore_checker_note_writers(struct restore_checker *c)
{
    struct storm *s = c->storm;
    sim_bucket_options(c->bucket)->on_write = NULL;
    c->brokers = flotilla_brokers(s->f);
    for (int i = 0; i < LOGS; i++) c->logs[i].is_complete = storm_keeps_all(s);
    for (int i = 0; i < STORM_WRITERS; i++)
        note_writer(&c->logs[i % STORM_PARTITIONS], s->writers[i]);
    if (s->bookkeeper != NULL) {
        note_writer(&c->logs[KEYS_LOG], s->bookkeeper);
        c->keys = scenario_setting(s->scenario, SETTING_keys);
    }
    tally_corner(s->tally, "restores from the bucket", c->copy != NULL);
}

/* ---- after the run ---- */

static bool is_acked_value(const struct expected_log *log, const struct consumed_record *r)
{
    if ((size_t)r->offset >= log->values.n) return false;
    const char *text = log->values.at[r->offset].text;
    size_t n = strlen(text);
    return n > 0 && strncmp(r->value, text, n) == 0 && (r->value[n] < '0' || r->value[n] > '9');
}

/* Keys are written in turn, so the last `keys` offsets hold the last value of each. Returns the number
 * of offsets in the partition. */
static int64_t check_log(struct kafka *k, const char *topic, int32_t partition,
                         const struct expected_log *expected, int64_t keys)
{
    struct consumed_log log = consumed_log_read(k, topic, partition, ISOLATION_COMMITTED);
    int64_t end = blocking_log_end(k, topic, partition), start = log.start_offset;
    if (expected->is_complete && start > 0)
        kafka_fail(k, "TS4: a restore lacks an uploaded record: %s-%d starts at %" PRId64, topic,
                   partition, start);
    int64_t next = keys > 0 && end - keys > start ? end - keys : start;
    for (size_t i = 0; i < log.records.n; i++) {
        const struct consumed_record *r = &log.records.at[i];
        if (!is_acked_value(expected, r))
            kafka_fail(k, "TS4: a restored record was not acknowledged: %s-%d has %s at %" PRId64,
                       topic, partition, r->value, r->offset);
        next += r->offset == next;
    }
    if (next != end || (uint64_t)end < expected->uploaded_end_offset)
        kafka_fail(k, "TS4: a restore lacks an uploaded record: %s-%d at %" PRId64, topic,
                   partition, next);
    consumed_log_close(&log);
    return end - start;
}

static void check_own_offset(struct kafka *k, int32_t partition,
                             const struct expected_log *expected)
{
    struct consumed_log inbox = { .position = (int64_t)expected->values.n };
    uint64_t deadline_ms = sim_now_ms(k->sim) + RESTORE_WAIT_MS;
    while (blocking_produce_values(k, STORM_TOPIC, partition, 0, 1) != 0) {
        if (sim_now_ms(k->sim) > deadline_ms) kafka_fail(k, "the restored topic takes no record");
        sim_run_for(k->sim, KAFKA_RETRY_MS);
    }
    consumed_log_resume(&inbox, k, STORM_TOPIC, partition);
    if (inbox.records.n == 0 || strcmp(inbox.records.at[inbox.records.n - 1].value, "v/0") != 0)
        kafka_fail(k, "M9: a consumer at offset %zu of partition %d misses a new record",
                   expected->values.n, partition);
    consumed_log_close(&inbox);
}

/* NULL unless the backup has the topic as a tiered one. */
static const struct restore_cluster_topic *previewed(const struct restore_cluster_preview *p,
                                                     const char *name)
{
    for (uint32_t i = 0; i < p->topics.n; i++)
        if (slice_equal_text(p->topics.at[i].name, name) &&
            p->topics.at[i].kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED)
            return &p->topics.at[i];
    return NULL;
}

static void delete_and_restore_topic(struct served_cluster *cluster)
{
    struct restore_cluster_topic_choice choice = { .name = slice_of_text(STORM_TOPIC),
                                                   .partition = -1 };
    if (kafka_delete_topic(cluster->client, STORM_TOPIC, RESTORE_WAIT_MS, NULL) != 0)
        kafka_fail(cluster->client, "the restored topic cannot be deleted");
    restore_admin_finish_topic(cluster, (struct restore_cluster_request){ .topic = &choice });
}

static void check_restore(struct restore_checker *c, struct served_cluster *cluster)
{
    bool is_rehearsal = rng_below(&c->rng, 3) == 0;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct restore_cluster_response a =
        restore_admin_ask(cluster, RESTORE_CLUSTER_ACTION_PREVIEW, &arena);
    if (a.preview == NULL)
        kafka_fail(cluster->client, "TS4: the bucket cannot be restored: %s",
                   arena_text(&arena, a.error_message));
    restore_admin_start_with(cluster, (struct restore_cluster_request){
                                          .action = is_rehearsal ? RESTORE_CLUSTER_ACTION_REHEARSE
                                                                 : RESTORE_CLUSTER_ACTION_START,
                                          .is_confirmed = true,
                                          .allows_laxer_access = true });
    restore_admin_await(cluster);
    const struct restore_cluster_topic *topic = previewed(a.preview, STORM_TOPIC);
    if (a.preview->backup_ms > c->tiered_ms &&
        (topic == NULL || (c->keys > 0 && previewed(a.preview, STORM_KEYS_TOPIC) == NULL)))
        kafka_fail(cluster->client,
                   "TS4: a topic that was tiered before the backup is not restored");
    int64_t offsets = 0;
    for (int32_t p = 0; topic != NULL && p < STORM_PARTITIONS; p++)
        offsets += check_log(cluster->client, STORM_TOPIC, p, &c->logs[p], 0);
    if (topic != NULL && storm_keeps_all(c->storm) && (uint64_t)offsets != topic->offsets)
        kafka_fail(cluster->client, "TS4: the preview counted %" PRIu64 " offsets, not %" PRId64,
                   topic->offsets, offsets);
    if (previewed(a.preview, STORM_KEYS_TOPIC) != NULL)
        (void)check_log(cluster->client, STORM_KEYS_TOPIC, 0, &c->logs[KEYS_LOG], c->keys);
    const struct sim_bucket_counts counts = sim_bucket_counts(c->copy);
    if (is_rehearsal && counts.requests[BUCKET_PUT] + counts.requests[BUCKET_DELETE] > 0)
        kafka_fail(cluster->client, "TS4: a rehearsal has written to the bucket");
    if (!is_rehearsal && offsets > 0 && storm_keeps_all(c->storm)) {
        delete_and_restore_topic(cluster);
        for (int32_t p = 0; p < STORM_PARTITIONS; p++)
            (void)check_log(cluster->client, STORM_TOPIC, p, &c->logs[p], 0);
    }
    /* Retention could remove the new record, and a backup may be from before level 8. */
    bool has_gaps =
        topic != NULL && !is_rehearsal && storm_keeps_all(c->storm) &&
        cluster_feature_level(flotilla_broker(cluster->f, 1)->cluster) >= FEATURE_LEVEL_8;
    for (int32_t p = 0; has_gaps && p < STORM_PARTITIONS; p++)
        check_own_offset(cluster->client, p, &c->logs[p]);
    arena_close(&arena);
}

void restore_checker_finish(struct restore_checker *take_c)
{
    if (take_c->copy != NULL) {
        sim_bucket_options(take_c->copy)->page_size = LISTING_PAGE_KEYS;
        const struct flotilla_opts opts = { .controllers = 1,
                                            .brokers = take_c->brokers,
                                            .bucket = take_c->copy };
        struct served_cluster cluster =
            served_cluster_start(flotilla_new(rng_next(&take_c->rng), &opts));
        check_restore(take_c, &cluster);
        served_cluster_free(&cluster);
        sim_bucket_free(take_c->copy);
    }
    for (int i = 0; i < LOGS; i++) ARRAY_FREE(&take_c->logs[i].values);
    free(take_c);
}
