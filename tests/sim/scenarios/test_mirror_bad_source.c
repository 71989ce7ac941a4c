/* Mirrors of sources that have unusual logs or misbehave. The source is scripted_source.h. */
#include <stdlib.h>

#include "proto/bytes.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/scripted_source.h"
#include "tests/sim/cluster/sim_secure.h"

enum { PATIENCE_MS = 60000, MAGIC_AT = 16, LAST_OFFSET_DELTA_AT = 23 };
#define FIVE_BILLION INT64_C(5000000000)

static struct served_cluster target;
static struct scripted_source *source;
static struct arena arena;

static void start_clusters(void (*before_open)(int node, struct env *env))
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = 3,
                                  .broker_sets = { "log.cleaner.backoff.ms=300ms",
                                                   "log.retention.check.interval.ms=500ms" },
                                  .before_open = before_open };
    arena_init(&arena, SIZE_MAX);
    target = served_cluster_start(flotilla_new(1, &opts));
    source = scripted_source_new(flotilla_sim(target.f));
}

static int set_up(void **state)
{
    start_clusters(NULL);
    return 0;
}

static void install_certificate(int node, struct env *env)
{
    static struct sim_secure tls[FLOTILLA_NODES + 1];
    struct process_id process = { node, PROCESS_CONTROLLER };
    if (node >= BROKER(1)) process = (struct process_id){ node - BROKER(0), PROCESS_BROKER };
    tls[node] = (struct sim_secure){ .secure.mode = SECURE_DIAL,
                                     .certificate = { .identity = secure_peer_of_process(process),
                                                      .ca = 1 } };
    sim_secure_install(&tls[node], env);
}

static int set_up_with_tls(void **state)
{
    start_clusters(install_certificate);
    return 0;
}

static int tear_down(void **state)
{
    scripted_source_free(source);
    served_cluster_free(&target);
    arena_close(&arena);
    return 0;
}

/* One record for each letter. */
static struct buf *batch_as(const char *letters, struct record_batch_options options)
{
    struct record records[16];
    uint32_t n = (uint32_t)strlen(letters);
    for (uint32_t i = 0; i < n; i++)
        records[i] = (struct record){ .timestamp_ms = env_wall_ms(target.client->env),
                                      .key = slice_of(letters + i, 1),
                                      .value = slice_of(letters + i, 1) };
    return record_batch_new(NULL, records, n, options);
}

static struct buf *append_at(int64_t offset, const char *letters)
{
    return scripted_source_append(source, offset, batch_as(letters, RECORD_BATCH_PLAIN));
}

static struct buf *append(const char *letters)
{
    return append_at(source->end_offset, letters);
}

static void await_end(int64_t offset)
{
    WANT(target.f, blocking_wait_for_end(target.client, "t", 0, offset, PATIENCE_MS));
}

static void start_mirror(void)
{
    mirror_admin_create(&target, SCRIPTED_BOOTSTRAP);
    await_end(source->end_offset);
}

/* `expected` is like "0a 1b 7c": each record's offset from `base`, and its value. */
static void expect_records_from(int64_t base, const char *expected)
{
    char found[512] = "";
    size_t n = 0;
    struct consumed_log log = consumed_log_read(target.client, "t", 0, ISOLATION_UNCOMMITTED);
    for (size_t i = 0; i < log.records.n; i++)
        n +=
            (size_t)snprintf(found + n, sizeof found - n, "%s%lld%s", i > 0 ? " " : "",
                             (long long)(log.records.at[i].offset - base), log.records.at[i].value);
    consumed_log_close(&log);
    assert_string_equal(found, expected);
}

static void expect_records(const char *expected)
{
    expect_records_from(0, expected);
}

static const struct describe_mirrors_topic *
await_status(enum describe_mirrors_state state, enum mirror_reason reason, const char *words)
{
    const struct describe_mirrors_topic *t =
        mirror_admin_await(&target, "t", state, reason, PATIENCE_MS, &arena);
    char detail[1024];
    slice_to_text(t->detail, detail, sizeof detail);
    if (strstr(detail, words) == NULL) fail_msg("'%s' is not in: %s", words, detail);
    return t;
}

static void await_blocked(enum mirror_reason reason, const char *words)
{
    await_status(DESCRIBE_MIRRORS_STATE_BLOCKED, reason, words);
}

static const struct describe_mirrors_topic *await_healthy(void)
{
    await_end(source->end_offset);
    flotilla_run(target.f, 2000); /* for the leader's next report */
    return await_status(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_NONE, "");
}

static void act(enum alter_mirror_action action)
{
    struct alter_mirror_request q = mirror_admin_request(action);
    mirror_admin_require(&target, &q);
    flotilla_run(target.f, 1000);
}

static void resume(enum alter_mirror_repair repair, int64_t offset)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME);
    q.repair = repair;
    q.offset = offset;
    mirror_admin_require(&target, &q);
}

static void replace_leader(void)
{
    int leader = flotilla_partition_leader(target.f, "t", 0);
    flotilla_kill(target.f, BROKER(leader), SIM_POWER_LOSS);
    flotilla_run(target.f, 3000);
    flotilla_start(target.f, BROKER(leader));
    flotilla_settle(target.f, PATIENCE_MS);
}

/* ---- unusual logs ---- */

TEST(holes_and_empty_or_thinned_batches_keep_the_offsets)
{
    append("ab");
    struct buf *thinned = append_at(5, "c");
    bytes_put_u32(thinned->bytes + LAST_OFFSET_DELTA_AT, 2);
    record_batch_seal(thinned, buf_slice(thinned));
    const struct record_batch header = { .magic = BATCH_MAGIC_KAFKA, .last_offset_delta = 3 };
    const struct record_batch_rest nothing = { .encoded = slice_of("", 0) };
    scripted_source_append(source, 8, record_batch_with_records(&header, &nothing));
    start_mirror();
    assert_int_equal(source->end_offset, 12);
    expect_records("0a 1b 5c");
    append_at(FIVE_BILLION, "d");
    assert_int_equal(await_healthy()->lost_offsets, 0);
    expect_records("0a 1b 5c 5000000000d");
}

TEST(topic_that_starts_at_five_billion_survives_restarts_and_promotion)
{
    int64_t offset;
    source->start_offset = source->end_offset = FIVE_BILLION;
    start_mirror(); /* KAFKA-12635: it is still empty */
    const struct describe_mirrors_topic *t = await_healthy();
    assert_int_equal(t->lag_offsets, 0);
    assert_int_equal(t->lost_offsets, 0);
    assert_int_equal(blocking_log_start(target.client, "t", 0), FIVE_BILLION);
    append("ab");
    await_healthy();
    for (int n = 1; n <= 3; n++) flotilla_kill(target.f, BROKER(n), SIM_POWER_LOSS);
    append("c");
    flotilla_start_all(target.f);
    await_healthy();
    act(ALTER_MIRROR_ACTION_PROMOTE);
    await_status(DESCRIBE_MIRRORS_STATE_PROMOTED, MIRROR_REASON_NONE, "");
    await_end(FIVE_BILLION + 3);
    assert_int_equal(blocking_produce(target.client, "t", 0, batch_as("d", RECORD_BATCH_PLAIN),
                                      &offset),
                     0);
    assert_int_equal(offset, FIVE_BILLION + 3);
    expect_records_from(FIVE_BILLION, "0a 1b 2c 3d");
}

TEST(local_compaction_keeps_the_offsets_around_a_long_hole)
{
    source->cleanup_policy = "compact";
    append("ab");
    append_at(FIVE_BILLION, "ac");
    start_mirror();
    flotilla_run(target.f, 8000);
    replace_leader();
    append("c");
    flotilla_run(target.f, 8000);
    await_healthy();
    expect_records("1b 5000000000a 5000000002c");
}

TEST(batch_above_the_topic_limit_is_copied)
{
    enum { VALUE_BYTES = 5 << 20 };
    struct record large = { .value = slice_of(arena_alloc(&arena, VALUE_BYTES), VALUE_BYTES) };
    scripted_source_append(source, 0, record_batch_new(NULL, &large, 1, RECORD_BATCH_PLAIN));
    append("a");
    start_mirror();
    expect_records("0 1a");
}

TEST(batch_that_begins_below_the_log_end_adds_its_remaining_records)
{
    append("abc");
    start_mirror();
    scripted_source_truncate(source, 0);
    append("abcde");
    await_healthy();
    expect_records("0a 1b 2c 3d 4e");
}

TEST(topic_that_starts_inside_a_batch_gets_its_remaining_records)
{
    append("abc");
    source->start_offset = 1;
    start_mirror();
    replace_leader();
    append("d");
    await_healthy();
    expect_records("1b 2c 3d");
}

/* KAFKA-17076 */
TEST(log_whose_last_batch_was_compacted_away_can_be_promoted)
{
    source->cleanup_policy = "compact";
    append("ab");
    append("c");
    start_mirror();
    scripted_source_truncate(source, 2);
    source->end_offset = 6;
    replace_leader();
    act(ALTER_MIRROR_ACTION_PROMOTE);
    await_status(DESCRIBE_MIRRORS_STATE_PROMOTED, MIRROR_REASON_NONE, "");
    await_end(6);
}

/* A Java consumer stalls if a batch's epoch is above the leader's (KIP-1279). */
TEST(batches_get_the_local_term_whatever_the_source_epoch)
{
    struct fetch_partition_result result;
    struct record_batch copy;
    source->epoch = 50;
    const struct buf *original = append("ab");
    start_mirror();
    assert_int_equal(blocking_fetch(target.client, "t", 0, 0, &arena, &result), 0);
    assert_int_equal(record_batch_view(records_piece(&result.records).slice, &copy), STATUS_OK);
    assert_in_range(copy.leader_epoch, 2, 49);
    assert_true(await_healthy()->partitions.at->report->term > 50);
    assert_int_equal(copy.bytes.n, original->size_bytes);
    assert_memory_equal(copy.bytes.at + MAGIC_AT, original->bytes + MAGIC_AT,
                        copy.bytes.n - MAGIC_AT);
}

/* ---- truncation ---- */

TEST(truncated_source_blocks_the_copy_until_the_operator_keeps_it)
{
    append("ab");
    append("cd");
    start_mirror();
    scripted_source_truncate(source, 2);
    source->epoch++;
    append("x");
    await_blocked(MIRROR_REASON_DIVERGED, "ends at offset 4, but differs from the source's log "
                                          "from offset 2");
    replace_leader();
    await_blocked(MIRROR_REASON_DIVERGED, "from offset 2");
    expect_records("0a 1b 2c 3d");
    resume(ALTER_MIRROR_REPAIR_KEEP, -1);
    flotilla_run(target.f, 5000);
    await_status(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_NONE, "");
    append("yz");
    await_healthy();
    replace_leader();
    append("w");
    await_healthy();
    expect_records("0a 1b 2c 3d 4z 5w");
}

TEST(source_without_the_copied_epoch_is_copied_again_on_request)
{
    append("ab");
    source->epoch = 1;
    append("cd");
    start_mirror();
    scripted_source_truncate(source, 2);
    source->epoch = 0;
    append("wxy");
    source->epoch = 2;
    await_blocked(MIRROR_REASON_DIVERGED, "from offset 2");
    resume(ALTER_MIRROR_REPAIR_RECOPY, -1);
    await_healthy();
    expect_records("0a 1b 2w 3x 4y");
}

/* As after a restore from a backup, or a new topic of the same name. */
TEST(other_records_with_the_same_epoch_are_diverged)
{
    append("ab");
    append("cd");
    start_mirror();
    act(ALTER_MIRROR_ACTION_PAUSE);
    replace_leader();
    scripted_source_truncate(source, 2);
    append("xyz");
    act(ALTER_MIRROR_ACTION_RESUME);
    await_blocked(MIRROR_REASON_DIVERGED, "ends at offset 4");
    expect_records("0a 1b 2c 3d");
}

TEST(source_that_shrinks_without_a_new_epoch_is_diverged)
{
    append("ab");
    append("cd");
    start_mirror();
    scripted_source_truncate(source, 2);
    await_blocked(MIRROR_REASON_DIVERGED, "ends at offset 4");
    expect_records("0a 1b 2c 3d");
}

/* The copy ends with "b" in epoch 1, and the source's log has nothing of that epoch any more. */
static void copy_an_epoch_that_the_source_forgets(void)
{
    source->cleanup_policy = "compact";
    append("a");
    source->epoch = 1;
    append("b");
    start_mirror();
    scripted_source_truncate(source, 1);
}

TEST(epoch_that_compaction_has_emptied_is_no_divergence)
{
    copy_an_epoch_that_the_source_forgets();
    source->epoch = 2;
    append_at(2, "b");
    await_healthy();
}

TEST(compacted_source_that_continues_an_earlier_epoch_is_diverged)
{
    copy_an_epoch_that_the_source_forgets();
    source->epoch = 0;
    append_at(2, "x");
    source->epoch = 2;
    await_blocked(MIRROR_REASON_DIVERGED, "ends at offset 2");
}

/* ---- tiered sources ---- */

/* KAFKA-15776, KAFKA-15931 */
TEST(slow_read_from_the_source_bucket_is_never_interrupted)
{
    source->remote_read_ms = 8000;
    append("ab");
    start_mirror();
    replace_leader();
    await_healthy();
    assert_int_equal(source->interrupted_reads, 0);
}

TEST(source_that_keeps_returning_nothing_gets_a_reason)
{
    source->remote_read_ms = INT32_MAX;
    append("ab");
    mirror_admin_create(&target, SCRIPTED_BOOTSTRAP);
    await_status(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_SOURCE_UNREACHABLE,
                 "keeps returning none at offset 0");
    source->remote_read_ms = 0;
    await_healthy();
}

TEST(withheld_records_of_a_compacted_topic_are_not_promoted_as_a_hole)
{
    source->cleanup_policy = "compact";
    append("a");
    start_mirror();
    source->remote_read_ms = INT32_MAX;
    append("b");
    act(ALTER_MIRROR_ACTION_PROMOTE);
    await_status(DESCRIBE_MIRRORS_STATE_PROMOTING, MIRROR_REASON_SOURCE_UNREACHABLE,
                 "keeps returning none");
    source->remote_read_ms = 0;
    await_status(DESCRIBE_MIRRORS_STATE_PROMOTED, MIRROR_REASON_NONE, "");
    expect_records("0a 1b");
}

TEST(empty_response_does_not_pass_the_comparison_of_the_last_batch)
{
    append("ab");
    start_mirror();
    act(ALTER_MIRROR_ACTION_PAUSE);
    scripted_source_truncate(source, 0);
    append("xy");
    source->remote_read_ms = INT32_MAX;
    act(ALTER_MIRROR_ACTION_RESUME);
    source->remote_read_ms = 0;
    await_blocked(MIRROR_REASON_DIVERGED, "ends at offset 2");
}

/* ---- retention and compaction ---- */

TEST(retention_that_passes_a_paused_mirror_is_reported_as_lost)
{
    append("ab");
    start_mirror();
    act(ALTER_MIRROR_ACTION_PAUSE);
    append("cde");
    append("f");
    source->start_offset = 5;
    act(ALTER_MIRROR_ACTION_RESUME);
    const struct describe_mirrors_topic *t = await_healthy();
    assert_int_equal(t->lost_offsets, 3);
    assert_int_equal(t->partitions.at->report->lost_from_offset, 2);
    assert_int_equal(t->partitions.at->report->lost_to_offset, 5);
    flotilla_run(target.f, 12000); /* until the barrier lets the log start follow */
    expect_records("5f");
}

TEST(compaction_beyond_a_long_lag_blocks_the_copy)
{
    source->cleanup_policy = "compact";
    source->delete_retention_ms = "10000";
    append("ab");
    start_mirror();
    flotilla_run(target.f, 12000);
    append_at(3, "c"); /* an idle copy has no lag */
    await_healthy();
    act(ALTER_MIRROR_ACTION_PAUSE);
    flotilla_run(target.f, 12000);
    replace_leader();
    append_at(6, "d");
    act(ALTER_MIRROR_ACTION_RESUME);
    await_blocked(MIRROR_REASON_TOMBSTONES_MISSED, "from offset 4");
    expect_records("0a 1b 3c");
    resume(ALTER_MIRROR_REPAIR_KEEP, -1);
    await_healthy();
    expect_records("0a 1b 3c 6d");
}

/* ---- unreadable batches ---- */

static void append_bad_crc(void)
{
    struct buf *batch = append("x");
    batch->bytes[batch->size_bytes - 2] ^= 1;
}

static void append_bad_marker(void)
{
    struct record_batch_options marker = { 7, 0, -1, BATCH_TRANSACTIONAL | BATCH_CONTROL };
    scripted_source_append(source, source->end_offset, batch_as("x", marker));
}

static void append_old_format(void)
{
    append("x")->bytes[MAGIC_AT] = 1;
}

static void append_long_batch(void)
{
    bytes_put_u32(append("x")->bytes + BATCH_LENGTH_AT, 65 << 20);
}

static void append_long_response(void)
{
    source->oversized_offset = source->end_offset;
    append("x");
}

TEST(unreadable_batch_blocks_the_copy_until_it_is_skipped)
{
    static const struct {
        void (*append)(void);
        const char *cause;
    } faults[] = {
        { append_bad_crc, "offset 2 cannot be copied: its CRC" },
        { append_bad_marker, "offset 5 cannot be copied: it is a malformed transaction marker" },
        { append_old_format, "offset 8 cannot be copied: it is not in message format 2" },
        { append_long_batch, "offset 11 cannot be copied: it is larger than 64 MiB" },
        { append_long_response, "offset 14 cannot be copied: it is larger than 64 MiB" },
    };
    append("a");
    start_mirror();
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        append("b");
        int64_t bad_offset = source->end_offset;
        faults[i].append();
        append("c");
        await_blocked(MIRROR_REASON_UNREADABLE, faults[i].cause);
        assert_int_equal(blocking_log_end(target.client, "t", 0), bad_offset);
        resume(ALTER_MIRROR_REPAIR_SKIP, bad_offset + 1);
        assert_int_equal(await_healthy()->lost_offsets, i + 1);
    }
    expect_records("0a 1b 3c 4b 6c 7b 9c 10b 12c 13b 15c");
}

TEST(batch_that_takes_minutes_to_arrive_is_copied)
{
    enum { VALUE_BYTES = 8 << 20, DELAY_US = 1000000 };
    append("a");
    start_mirror();
    for (int n = 1; n <= 3; n++) /* the window of 256 KiB then limits the bandwidth */
        sim_link_delay(source->process, flotilla_process(target.f, BROKER(n)), SIM_BOTH_WAYS,
                       (struct sim_range){ DELAY_US, DELAY_US });
    struct record large = { .value = slice_of(arena_alloc(&arena, VALUE_BYTES), VALUE_BYTES) };
    uint64_t begun_ms = sim_now_ms(flotilla_sim(target.f));
    scripted_source_append(source, 1, record_batch_new(NULL, &large, 1, RECORD_BATCH_PLAIN));
    WANT(target.f, blocking_wait_for_end(target.client, "t", 0, 2, 5 * PATIENCE_MS));
    assert_true(sim_now_ms(flotilla_sim(target.f)) - begun_ms > 31000); /* the timeout of a Fetch */
}

TEST(hole_of_more_than_2_to_the_44_offsets_is_unreadable)
{
    append("a");
    start_mirror();
    append_at(INT64_C(1) << 45, "b");
    await_blocked(MIRROR_REASON_UNREADABLE, "2^44");
    assert_int_equal(blocking_log_end(target.client, "t", 0), 1);
}

/* ---- refusals ---- */

TEST(denial_is_shown_and_retried)
{
    append("a");
    start_mirror();
    source->fetch_error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    append("b");
    await_status(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_SOURCE_DENIED, "Grant");
    expect_records("0a");
    source->fetch_error = 0;
    await_healthy();
}

static struct mirror_source login_with(const char *password)
{
    return (struct mirror_source){ .bootstrap = slice_of_text(SCRIPTED_BOOTSTRAP),
                                   .mechanism = slice_of_text("PLAIN"),
                                   .user = slice_of_text("mover"),
                                   .password = slice_of_text(password),
                                   .allows_cleartext_password = true };
}

TEST_WITH(rejected_login_is_shown_until_the_password_is_updated, set_up_with_tls, tear_down)
{
    append("a");
    mirror_admin_create_from(&target, login_with("secret"));
    await_healthy();
    source->password = "changed";
    scripted_source_disconnect(source);
    append("b");
    await_status(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_LOGIN_REJECTED,
                 "Invalid username or password");
    flotilla_run(target.f, PATIENCE_MS); /* it backs off */
    expect_records("0a");
    struct mirror_source changed = login_with("changed");
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.source = &changed;
    mirror_admin_require(&target, &q);
    WANT(target.f, blocking_wait_for_end(target.client, "t", 0, 2, 2000));
}

TEST(broker_without_cluster_tls_says_that_it_lacks_the_password)
{
    append("a");
    mirror_admin_create_from(&target, login_with("secret"));
    await_status(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_SECRETS_WITHHELD, "cluster TLS");
}

TEST(another_cluster_at_the_same_address_is_not_copied)
{
    append("a");
    start_mirror();
    source->cluster_id = "another";
    scripted_source_disconnect(source);
    append("b");
    await_status(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_WRONG_CLUSTER, "another");
    expect_records("0a");
}

TEST_FIXTURE(set_up, tear_down)
