/* The bucket as the backup of a compacted topic. */
#include <stdlib.h>
#include <string.h>

#include "broker/tiering/tiering_plan.h"
#include "common/remote/object_format.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/tiered_cluster.h"

enum { KEYS = 26, ABSENT = -1 };

/* The offset of each key's newest value. The keys are "a" to "z". */
struct table {
    int64_t offsets[KEYS];
};

static struct table written;

static struct table empty_table(void)
{
    struct table table;
    for (int i = 0; i < KEYS; i++) table.offsets[i] = ABSENT;
    return table;
}

static struct tiered *compacted_topic(void)
{
    written = empty_table();
    return tiered_new(&(struct tiered_opts){
        .settings = { "cleanup.policy", "compact", "segment.ms", "500", "min.cleanable.dirty.ratio",
                      "0", "delete.retention.ms", "500", "local.retention.ms", "1" } });
}

static int64_t put(struct tiered *t, char key, uint32_t records)
{
    int64_t end =
        tiered_append(t, (struct tiered_batch){ .key = (char[]){ key, '\0' }, .records = records });
    written.offsets[key - 'a'] = end - 1;
    return end;
}

static int64_t delete_key(struct tiered *t, char key)
{
    written.offsets[key - 'a'] = ABSENT;
    return tiered_append(t, (struct tiered_batch){
                                .key = (char[]){ key, '\0' }, .records = 1, .is_tombstone = true });
}

static void await_compaction(struct tiered *t, int64_t offset)
{
    for (int n = 1; n <= 3; n++) TIERED_AWAIT(t, tiered_log(t, n).clean_offset >= (uint64_t)offset);
}

/* Returns the number of records. */
static size_t replay_object(struct tiered *t, const struct remote_object *o, struct table *table)
{
    const struct buf *body =
        sim_bucket_find(t->bucket, remote_object_key(tiered_partition_id(t), o).text);
    size_t tail_bytes, records = 0;
    assert_non_null(body);
    assert_int_equal(object_tail_bytes(buf_slice(body), &tail_bytes), STATUS_OK);
    struct record_batch b;
    for (struct slice rest = slice_of(body->bytes, body->size_bytes - tail_bytes); rest.n > 0;
         rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n)) {
        struct record_iterator it;
        assert_int_equal(record_batch_view(rest, &b), STATUS_OK);
        record_iterator_init(&it, &b, b.records);
        for (struct record r; record_next(&it, &r); records++)
            table->offsets[r.key.at[0] - 'a'] = slice_is_null(r.value) ? ABSENT : r.offset;
    }
    return records;
}

static bool is_backed_up(struct tiered *t)
{
    const struct manifest *m = tiered_manifest(t);
    return m->chain.generation != 0 && !m->is_closed && m->rebuild.generation == 0 &&
           m->chain.end_offset ==
               partition_high_watermark(tiered_replica(t, tiered_leader(t, 0), 0));
}

/* Waits until the chain is complete, and compares it with what was written. Returns its records. */
static size_t check_backup(struct tiered *t)
{
    struct table table = empty_table();
    size_t records = 0;
    TIERED_AWAIT(t, is_backed_up(t));
    const struct object_chain *chain = &tiered_manifest(t)->chain;
    for (size_t i = 0; i < chain->objects.n; i++)
        records += replay_object(t, &chain->objects.at[i], &table);
    assert_memory_equal(&table, &written, sizeof table);
    return records;
}

static void await_tidy_bucket(struct tiered *t)
{
    TIERED_AWAIT(t, tiered_count_keys(t, REMOTE_KEY_OBJECT) == tiered_status(t).objects_n &&
                        tiered_count_keys(t, REMOTE_KEY_MARKER) == 1 &&
                        tiered_count_keys(t, REMOTE_KEY_PROBE) == 0);
}

TEST(records_stay_on_the_disks_and_fetch_never_reads_the_bucket)
{
    struct tiered *t = compacted_topic();
    for (int i = 0; i < KEYS; i++) put(t, (char)('a' + i), 1);
    check_backup(t);
    for (int n = 1; n <= 3; n++) leave_little_room(t->f, n);
    flotilla_kill(t->f, CONTROLLER(1), SIM_KILL);
    tiered_restart_brokers(t, SIM_KILL); /* Redpanda 29674 */
    flotilla_run(t->f, 15000);
    assert_int_equal(tiered_status(t).local_start_offset, 0);
    tiered_fail_bucket(t, SIM_BUCKET_HANG);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), KEYS);
    tiered_free(t);
}

TEST(compaction_waits_for_the_upload_of_a_tombstone)
{
    struct tiered *t = compacted_topic();
    put(t, 'a', 1);
    int64_t uploaded = put(t, 'b', 1);
    check_backup(t);
    uint64_t generation = tiered_manifest(t)->chain.generation;
    tiered_fail_bucket(t, SIM_BUCKET_FAIL);
    int64_t end = delete_key(t, 'a');
    flotilla_run(t->f, 40000);
    for (int n = 1; n <= 3; n++) assert_true(tiered_log(t, n).clean_offset <= (uint64_t)uploaded);
    sim_bucket_heal(t->bucket);
    assert_int_equal(check_backup(t), 3);
    assert_int_equal(tiered_manifest(t)->chain.generation, generation);
    await_compaction(t, end);
    tiered_free(t);
}

TEST(a_chain_that_outgrows_the_log_is_replaced)
{
    struct tiered *t = compacted_topic();
    put(t, 'z', 1);
    check_backup(t);
    uint64_t generation = tiered_manifest(t)->chain.generation;
    delete_key(t, 'z');
    int64_t end = 0;
    for (int i = 0; i < 60; i++) {
        end = put(t, (char)('a' + i % 3), 50);
        flotilla_run(t->f, 100);
    }
    await_compaction(t, end);
    TIERED_AWAIT(t, tiered_status(t).remote_bytes <=
                        2 * tiered_status(t).local_bytes + TIERED_OBJECT_BYTES);
    assert_true(check_backup(t) < (size_t)end / 2);
    assert_true(tiered_manifest(t)->chain.generation > generation);
    await_tidy_bucket(t);
    tiered_free(t);
}

TEST(a_deleted_key_leaves_the_bucket_after_a_week)
{
    struct tiered *t = compacted_topic();
    put(t, 'a', 1);
    check_backup(t);
    delete_key(t, 'a');
    await_compaction(t, put(t, 'b', 1));
    TIERED_AWAIT(t, tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED) == 1);
    assert_int_equal(check_backup(t), 3);
    uint64_t generation = tiered_manifest(t)->chain.generation;
    sim_wall_jump(t->k->sim, TIERING_REBUILD_AGE_MS);
    TIERED_AWAIT(t, tiered_manifest(t)->chain.generation > generation);
    assert_int_equal(check_backup(t), 1);
    await_tidy_bucket(t);

    generation = tiered_manifest(t)->chain.generation; /* an idle topic is not uploaded again */
    sim_wall_jump(t->k->sim, TIERING_REBUILD_AGE_MS);
    flotilla_run(t->f, 5000);
    assert_int_equal(tiered_manifest(t)->newest_generation, generation);
    tiered_free(t);
}

static enum sim_bucket_fault fail_rebuild(void *arg, const struct sim_bucket_request *request)
{
    struct remote_key key;
    struct tiered *t = arg;
    bool is_rebuilt = remote_key_parse(tiered_partition_id(t), request->key, &key) &&
                      key.kind == REMOTE_KEY_OBJECT &&
                      key.object.generation > tiered_manifest(t)->chain.generation;
    return is_rebuilt && request->verb == BUCKET_GET ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(a_rebuild_pauses_compaction_and_a_new_leader_abandons_it)
{
    struct tiered *t = compacted_topic();
    put(t, 'a', 1);
    check_backup(t);
    int64_t clean = put(t, 'b', 1);
    await_compaction(t, clean);
    sim_bucket_options(t->bucket)->on_request = fail_rebuild;
    sim_bucket_options(t->bucket)->arg = t;
    sim_wall_jump(t->k->sim, TIERING_REBUILD_AGE_MS);
    TIERED_AWAIT(t, tiered_manifest(t)->rebuild.generation != 0);
    uint64_t unfinished = tiered_manifest(t)->rebuild.generation;
    int64_t end = delete_key(t, 'a');
    TIERED_AWAIT(t, tiered_status(t).uploaded_end_offset == (uint64_t)end); /* of the old chain */
    flotilla_run(t->f, 5000);
    for (int n = 1; n <= 3; n++) assert_int_equal(tiered_log(t, n).clean_offset, clean);

    sim_bucket_options(t->bucket)->on_request = NULL;
    tiered_restart_brokers(t, SIM_KILL);
    TIERED_AWAIT(t, tiered_manifest(t)->chain.generation > unfinished);
    check_backup(t);
    await_compaction(t, end);
    await_tidy_bucket(t);
    tiered_free(t);
}

/* The tombstone vanishes from the log before it is uploaded, so only a new chain can be right. */
static void check_that_compaction_continues(struct tiered *t,
                                            void (*lose_patience)(struct tiered *t))
{
    put(t, 'a', 1);
    put(t, 'b', 1);
    check_backup(t);
    uint64_t generation = tiered_manifest(t)->chain.generation;
    tiered_fail_bucket(t, SIM_BUCKET_FAIL);
    delete_key(t, 'a');
    put(t, 'c', 1);
    flotilla_run(t->f, 35000);
    assert_false(tiered_manifest(t)->is_closed);
    lose_patience(t);
    TIERED_AWAIT(t, tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED) == 2);
    assert_true(tiered_manifest(t)->is_closed);
    assert_string_not_equal(tiered_status(t).error, "");
    assert_true(tiered_status(t).upload_lag_ms >= 35000);

    sim_bucket_heal(t->bucket);
    for (int n = 1; n <= 3; n++) sim_disk_set_others(flotilla_disk(t->f, BROKER(n)), 0);
    check_backup(t);
    assert_true(tiered_manifest(t)->chain.generation > generation);
    await_tidy_bucket(t);
    tiered_free(t);
}

static void let_an_hour_pass(struct tiered *t)
{
    sim_wall_jump(t->k->sim, TIERING_OUTAGE_MS);
}

static void fill_a_followers_disk(struct tiered *t)
{
    leave_little_room(t->f, tiered_leader(t, 0) % 3 + 1);
}

TEST(compaction_continues_after_an_outage_of_an_hour)
{
    check_that_compaction_continues(compacted_topic(), let_an_hour_pass);
}

TEST(compaction_continues_during_an_outage_when_a_disk_is_low)
{
    check_that_compaction_continues(compacted_topic(), fill_a_followers_disk);
}

TEST(a_missing_object_is_replaced_by_a_new_chain)
{
    struct tiered *t = compacted_topic();
    tiering_inspector_allow_missing_objects(t->inspector);
    put(t, 'a', 1);
    check_backup(t);
    struct remote_object lost = tiered_manifest(t)->chain.objects.at[0];
    sim_bucket_remove(t->bucket, remote_object_key(tiered_partition_id(t), &lost).text);
    TIERED_AWAIT(t, tiered_manifest(t)->chain.generation > lost.generation);
    check_backup(t);
    TIERED_AWAIT(t, tiered_status(t).error[0] == '\0');
    tiered_free(t);
}

TEST(a_compacted_topic_with_remote_records_is_reported)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .settings = { "segment.ms", "500", "min.cleanable.dirty.ratio", "0", "delete.retention.ms",
                      "500", "local.retention.ms", "1" } });
    int64_t remote_end = put(t, 'a', 1);
    tiered_await_remote(t, 0);
    assert_int_equal(sysadmin_set(t->admin, SYSADMIN_BROKER, "", "log.cleanup.policy", "compact"),
                     KAFKA_INVALID_CONFIG);

    /* The brokers miss that tiering was off, so they keep the remote records. */
    for (int n = 1; n <= 3; n++) flotilla_kill(t->f, BROKER(n), SIM_KILL);
    assert_int_equal(tiered_set(t, "remote.log.delete.on.disable", "true"), 0);
    assert_int_equal(tiered_set(t, "remote.storage.enable", "false"), 0);
    assert_int_equal(tiered_set(t, "cleanup.policy", "compact"), 0);
    assert_int_equal(tiered_set(t, "remote.storage.enable", "true"), 0);
    for (int n = 1; n <= 3; n++) flotilla_start(t->f, BROKER(n));
    TIERED_AWAIT(t, strstr(tiered_status(t).error, "compaction is paused") != NULL);
    int64_t end = delete_key(t, 'a');
    flotilla_run(t->f, 10000);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), 2);

    assert_int_equal(tiered_set(t, "cleanup.policy", "compact,delete"), 0);
    flotilla_run(t->f, 500);
    assert_int_equal(blocking_delete_records(t->k, TIERED_TOPIC, 0, remote_end), 0);
    await_compaction(t, end);
    assert_string_equal(tiered_status(t).error, "");
    tiered_free(t);
}
