/* The pure decisions, for what a simulated Flotilla source never reports. */
#include <math.h>
#include <string.h>

#include "common/security/acl.h"
#include "common/security/mirror_access.h"
#include "controller/mirror/access_plan.h"
#include "controller/mirror/promotion_plan.h"
#include "controller/mirror/status_plan.h"
#include "controller/mirror/topic_plan.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"

enum { CONFIRMED_MS = 20000, NOW_MS = 21000 };

static struct arena arena;
static struct mirror_topic_row row;
static struct mirror_partition_report report;
static struct reported_partition reported;
static struct source_end ends[2];
static struct observed_topic topic;
static struct stored_mirror mirror;

/* One partition that is copied up to offset 100, where the source has stood still for long. */
static int set_up(void **state)
{
    arena_init(&arena, SIZE_MAX);
    stored_mirror_init(&mirror);
    mirror.name = slice_of_text("m");
    row = (struct mirror_topic_row){ .name = "t", .partitions = 1 };
    stored_mirror_topic_init(&row.stored);
    mirror_partition_report_init(&report);
    report.log_end_offset = report.copied_offset = report.source_end_offset = 100;
    report.lag_ms = 0;
    reported = (struct reported_partition){ .report = &report };
    ends[0] = ends[1] = (struct source_end){ 100, 100, .since_ms = 1, .confirmed_ms = NOW_MS };
    topic =
        (struct observed_topic){ .row = &row, .partitions = &reported, .ends = ends, .ends_n = 1 };
    return 0;
}

static int tear_down(void **state)
{
    arena_close(&arena);
    return 0;
}

static void expect_words(const char *text, const char *words)
{
    if (strstr(text, words) == NULL) fail_msg("'%s' is not in: %s", words, text);
}

/* ---- promotion and repair ---- */

#define EXPECT_WAIT(change, words)                                                                 \
    do {                                                                                           \
        struct err why;                                                                            \
        set_up(NULL);                                                                              \
        assert_true(promotion_plan_is_ready(&topic, CONFIRMED_MS, NOW_MS, &why));                  \
        change;                                                                                    \
        assert_false(promotion_plan_is_ready(&topic, CONFIRMED_MS, NOW_MS, &why));                 \
        expect_words(why.text, words);                                                             \
    } while (0)

TEST(each_doubt_holds_a_promotion_back_and_is_named)
{
    EXPECT_WAIT(ends[0].stable_offset = 90, "open transaction at the source, from offset 90");
    EXPECT_WAIT(ends[0].stable_offset = -1, "has not reported the end");
    EXPECT_WAIT(ends[0].confirmed_ms = CONFIRMED_MS - 1, "has not reported the end");
    EXPECT_WAIT(ends[0].since_ms = NOW_MS - 9999, "been idle for 9 of 10 s");
    EXPECT_WAIT(topic.ends_n = 0, "has not reported the end");
    EXPECT_WAIT(topic.ends_n = 2, "the source has 2 partitions");
    EXPECT_WAIT(reported.report = NULL, "has not reported");
    EXPECT_WAIT(report.copied_offset = 99, "1 offsets left");
    EXPECT_WAIT(report.copied_offset = 101, "is ahead");
    EXPECT_WAIT(report.reason = MIRROR_REASON_DIVERGED, "blocked: diverged");
    EXPECT_WAIT(row.stored.is_source_deleted = topic.is_listed = true, "source_deleted");
    EXPECT_WAIT(row.stored.is_paused = true, "paused");
}

static enum status repair(enum alter_mirror_repair how, int64_t offset,
                          struct metadata_command_changed_topic *out)
{
    struct alter_mirror_request q = { .repair = how, .partition = -1, .offset = offset };
    struct err err;
    return promotion_plan_repair(&topic, &q, &arena, out, &err);
}

TEST(repair_applies_only_to_the_block_that_it_resolves)
{
    struct metadata_command_changed_topic change;
    topic.is_listed = true;
    report.source_end_offset = 200;
    report.reason = MIRROR_REASON_SOURCE_UNREACHABLE;
    assert_int_equal(repair(ALTER_MIRROR_REPAIR_RECOPY, -1, &change), STATUS_NOT_FOUND);
    report.reason = MIRROR_REASON_TOMBSTONES_MISSED;
    assert_int_equal(repair(ALTER_MIRROR_REPAIR_SKIP, 150, &change), STATUS_NOT_FOUND);
    assert_int_equal(repair(ALTER_MIRROR_REPAIR_KEEP, -1, &change), STATUS_OK);
    assert_int_equal(change.offsets.at[0], 100);
    report.reason = MIRROR_REASON_UNREADABLE;
    assert_int_equal(repair(ALTER_MIRROR_REPAIR_KEEP, -1, &change), STATUS_NOT_FOUND);
    assert_int_equal(repair(ALTER_MIRROR_REPAIR_SKIP, 100, &change), STATUS_INVALID);
    assert_int_equal(repair(ALTER_MIRROR_REPAIR_SKIP, 201, &change), STATUS_INVALID);
    assert_int_equal(repair(ALTER_MIRROR_REPAIR_SKIP, 200, &change), STATUS_OK);
    assert_int_equal(change.offsets.at[0], 200);
}

/* ---- status ---- */

static struct describe_mirrors_topic summary(void)
{
    struct describe_mirrors_topic out;
    assert_true(status_plan_topic(&mirror, &topic, &arena, &out));
    return out;
}

TEST(lag_is_never_negative_and_is_unknown_without_a_report)
{
    report.source_end_offset = 130;
    reported.age_ms = 700;
    assert_true(summary().lag_offsets == 30 && summary().lag_ms == 700);
    report.source_end_offset = 50;
    assert_int_equal(summary().lag_offsets, 0);
    reported.report = NULL;
    assert_true(summary().lag_offsets == -1 && summary().lag_ms == -1);
    assert_int_equal(summary().state, DESCRIBE_MIRRORS_STATE_UNKNOWN);
}

TEST(every_blocked_partition_is_named)
{
    struct mirror_partition_report diverged = report;
    diverged.partition = 1;
    diverged.reason = MIRROR_REASON_DIVERGED;
    struct reported_partition partitions[] = {
        reported, { .report = &diverged }, reported, { .report = &diverged }
    };
    topic.partitions = partitions;
    row.partitions = 2;
    assert_string_equal(arena_text(&arena, summary().detail), "partition 1");
    row.partitions = 4;
    expect_words(arena_text(&arena, summary().detail), "2 partitions (1, 3)");
}

TEST(only_what_outlasts_the_confirmation_is_an_obstacle)
{
    enum { LATE_MS = CONFIRMED_MS + PROMOTION_GRACE_MS };
    struct err why;
    ends[0] = (struct source_end){ .offset = -1, .stable_offset = 100 };
    source_end_observe(ends, 100, LATE_MS, LATE_MS); /* the first look shows no movement */
    assert_int_equal(promotion_plan_obstacle(&topic, CONFIRMED_MS, &why),
                     DESCRIBE_MIRRORS_OBSTACLE_NONE);
    source_end_observe(ends, 101, LATE_MS + 1, LATE_MS + 1);
    assert_int_equal(promotion_plan_obstacle(&topic, CONFIRMED_MS, &why),
                     DESCRIBE_MIRRORS_OBSTACLE_SOURCE_BUSY);
    assert_int_equal(promotion_plan_obstacle(&topic, LATE_MS, &why),
                     DESCRIBE_MIRRORS_OBSTACLE_NONE);
    source_end_observe(ends, 101, LATE_MS + 20000, LATE_MS + 20000);
    assert_int_equal(promotion_plan_obstacle(&topic, CONFIRMED_MS, &why),
                     DESCRIBE_MIRRORS_OBSTACLE_OPEN_TRANSACTION);
    expect_words(why.text, "partition 0 has an open transaction at the source, from offset 100");
}

TEST(write_that_is_seen_late_because_of_an_outage_is_no_obstacle)
{
    enum { LATE_MS = CONFIRMED_MS + PROMOTION_GRACE_MS };
    struct err why;
    ends[0] = (struct source_end){ .offset = -1, .stable_offset = 101 };
    source_end_observe(ends, 100, CONFIRMED_MS - 1, CONFIRMED_MS - 1);
    source_end_observe(ends, 101, LATE_MS + 4000, LATE_MS + 4000);
    assert_int_equal(promotion_plan_obstacle(&topic, CONFIRMED_MS, &why),
                     DESCRIBE_MIRRORS_OBSTACLE_NONE);
    source_end_observe(ends, 102, LATE_MS + 4200, LATE_MS + 4200);
    assert_int_equal(promotion_plan_obstacle(&topic, CONFIRMED_MS, &why),
                     DESCRIBE_MIRRORS_OBSTACLE_SOURCE_BUSY);
}

/* ---- topics and settings ---- */

TEST(source_without_topic_ids_has_another_topic_if_it_has_fewer_partitions)
{
    struct kafka_topic source = { .name = "t", .partitions_n = 3 };
    row.partitions = 3;
    assert_int_equal(topic_plan_presence(&row, &source), SOURCE_HAS_TOPIC);
    source.partitions_n = 2;
    assert_int_equal(topic_plan_presence(&row, &source), SOURCE_LACKS_TOPIC);
    source.error_code = KAFKA_LEADER_NOT_AVAILABLE;
    assert_int_equal(topic_plan_presence(&row, &source), SOURCE_IS_UNSURE);
    source = (struct kafka_topic){ .name = "t", .partitions_n = 3 };
    row.stored.is_source_deleted = true;
    assert_int_equal(topic_plan_presence(&row, &source), SOURCE_LACKS_TOPIC);
}

struct planned_settings {
    const char *copied, *skipped;
    size_t skipped_n;
};

static struct planned_settings plan_settings(const char *const given[][2], size_t n)
{
    struct source_setting *source = arena_array(&arena, n, sizeof *source);
    struct topic_config defaults = topic_config_default();
    struct mirror_settings plan;
    for (size_t i = 0; i < n; i++)
        source[i] = (struct source_setting){ slice_of_text(given[i][0]), slice_of_text(given[i][1]),
                                             .is_default = false };
    assert_true(
        mirror_settings_plan(source, n, &defaults, (struct settings_source){ 0 }, &arena, &plan));
    struct planned_settings out = { "", "", plan.skipped_n };
    for (size_t i = 0; i < plan.copied_n; i++)
        out.copied = arena_printf(&arena, "%s%s=%s ", out.copied, plan.copied[i].option->name,
                                  plan.copied[i].value);
    for (size_t i = 0; i < plan.skipped_n; i++)
        out.skipped = arena_printf(&arena, "%s%s\n", out.skipped, plan.skipped[i]);
    return out;
}

/* Returns the changes as "name=value ", where a removal has no value. */
static const char *tiering_changes(struct tiering_copy copy, const char *own, const char *copied)
{
    struct config_row rows[3] = { { "remote.log.delete.on.disable", "true" } };
    struct config_rows stored = { .at = rows, .n = 1 };
    struct config_entry entries[3];
    struct config_entry_array out = { .at = entries };
    const char *text = "";
    if (own != NULL) rows[stored.n++] = (struct config_row){ "remote.storage.enable", own };
    if (copied != NULL) rows[stored.n++] = (struct config_row){ COPIED_TIERING_ROW, copied };
    topic_plan_tiering(copy, &stored, &out);
    for (uint32_t i = 0; i < out.n; i++)
        text = arena_printf(&arena, "%s%s=%s ", text, arena_text(&arena, entries[i].name),
                            entries[i].value.n > 0 ? arena_text(&arena, entries[i].value) : "");
    return text;
}

TEST(stated_tiering_is_copied_but_never_against_an_operators_false)
{
    static const char enables[] = "remote.storage.enable=true _copied.tiering=true ";
    struct tiering_copy copy = { .stated = "true", .has_bucket = true, .feature_level = 7 };
    assert_null(strstr(tiering_changes(copy, NULL, NULL), "true"));
    copy.feature_level = 8;
    assert_string_equal(tiering_changes(copy, NULL, NULL), enables);
    assert_string_equal(tiering_changes(copy, "false", "false"), enables);
    assert_string_equal(tiering_changes(copy, "false", NULL), "");
    copy.is_reverse = true;
    assert_string_equal(tiering_changes(copy, "false", NULL), enables);
    copy.stated = NULL;
    assert_string_equal(tiering_changes(copy, "true", NULL), "");
    assert_string_equal(tiering_changes(copy, "true", "true"), "_copied.tiering= ");
    copy.stated = "false";
    assert_string_equal(
        tiering_changes(copy, "true", NULL),
        "remote.log.delete.on.disable= remote.storage.enable=false _copied.tiering=false ");
}

TEST(settings_of_other_systems_are_translated_clamped_or_listed)
{
    static const char *const given[][2] = {
        { "message.timestamp.difference.max.ms", "5000" },
        { "remote.storage.enable", "true" },
        { "segment.bytes", "100" },
        { "compression.type", "brotli" },
        { "redpanda.remote.read", "true\n" },
    };
    struct planned_settings plan = plan_settings(given, sizeof given / sizeof *given);
    assert_string_equal(plan.copied, "message.timestamp.after.max.ms=5000 "
                                     "message.timestamp.before.max.ms=5000 segment.bytes=1048576 ");
    assert_int_equal(plan.skipped_n, 4);
    expect_words(plan.skipped, "remote.storage.enable=true: tiering");
    expect_words(plan.skipped, "segment.bytes=100: copied as 1048576");
    expect_words(plan.skipped, "compression.type=brotli: ");
    expect_words(plan.skipped, "redpanda.remote.read=true?: Flotilla has no such setting");
}

TEST(periods_that_redpanda_turns_off_with_minus_one_become_endless)
{
    static const char *const given[][2] = {
        { "delete.retention.ms", "-1" },
        { "retention.ms", "-1" },
        { "segment.ms", "-1" },
    };
    struct planned_settings plan = plan_settings(given, sizeof given / sizeof *given);
    assert_string_equal(plan.copied, "delete.retention.ms=9223372036854775807 retention.ms=-1 "
                                     "segment.ms=9223372036854775807 ");
    assert_int_equal(plan.skipped_n, 0);
}

enum { OWN = 1, STATIC = 4, BUILT_IN = 5 };

static struct source_setting setting(const char *name, const char *value, int8_t origin)
{
    return source_setting_of(slice_of_text(name), slice_of_text(value), origin);
}

static const char *rows_for(struct source_setting source)
{
    struct topic_config defaults = topic_config_default();
    struct mirror_settings plan;
    struct config_entry_array rows;
    const char *text = "";
    assert_true(
        mirror_settings_plan(&source, 1, &defaults, (struct settings_source){ 0 }, &arena, &plan));
    assert_int_equal(topic_plan_settings(&plan, &(struct config_rows){ .n = 0 }, &defaults, &arena,
                                         &rows, NULL),
                     STATUS_OK);
    for (uint32_t i = 0; i < rows.n; i++)
        text = arena_printf(&arena, "%s%s=%s ", text, arena_text(&arena, rows.at[i].name),
                            arena_text(&arena, rows.at[i].value));
    return text;
}

TEST(each_setting_keeps_its_origin)
{
    struct source_setting own = setting("retention.ms", "5", OWN);
    source_setting_add_synonym(&own, own);
    source_setting_add_synonym(&own, setting("log.retention.hours", "2", STATIC));
    source_setting_add_synonym(&own, setting("log.retention.hours", "168", BUILT_IN));
    assert_string_equal(rows_for(own), "_inherited.retention.ms=7200000 retention.ms=5 ");
    assert_string_equal(rows_for(setting("compression.type", "producer", OWN)),
                        "compression.type=producer ");
    assert_string_equal(rows_for(setting("min.insync.replicas", "3", STATIC)),
                        "_inherited.min.insync.replicas=3 ");
    assert_string_equal(rows_for(setting("min.insync.replicas", "3", BUILT_IN)), "");
    for (size_t i = 0; i < topic_options_count(); i++)
        assert_true(strcmp(TOPIC_INHERITED_PREFIX, topic_option(i)->name) < 0);
}

TEST(retention_is_tolerated_for_longer_once_the_source_trims_the_log)
{
    struct topic_config c = {
        .is_deleted = true, .retention_ms = 4000, .retention_bytes = 400, .segment_bytes = 7
    };
    assert_int_equal(mirror_tolerated_retention(c, 0).retention_ms, 604000);
    assert_int_equal(mirror_tolerated_retention(c, 1).retention_ms, 605000);
    assert_int_equal(mirror_tolerated_retention(c, 1).retention_bytes, 507);
    c.retention_ms = INT64_MAX;
    assert_int_equal(mirror_tolerated_retention(c, 1).retention_ms, -1);
    c.is_deleted = false;
    assert_int_equal(mirror_tolerated_retention(c, 0).retention_bytes, -1);
    c.is_deleted = c.has_queue_retention = true;
    assert_int_equal(mirror_tolerated_retention(c, 0).retention_ms, -1);
    c.role = (struct topic_role){ TOPIC_QUEUE, .has_period = true, .period_ms = 60000 };
    assert_int_equal(mirror_tolerated_retention(c, 0).retention_ms, 660000);
}

/* ---- ACLs ---- */

static struct stored_acl acl(const char *name, enum acl_permission permission, const char *mark)
{
    return (struct stored_acl){ .resource_type = ACL_RESOURCE_TOPIC,
                                .resource_name = slice_of_text(name),
                                .pattern_type = ACL_PATTERN_PREFIXED,
                                .principal = slice_of_text("User:ann"),
                                .host = slice_of_text(ACL_WILDCARD),
                                .operation = ACL_OP_READ,
                                .permission = (int8_t)permission,
                                .mirror = slice_of_text(mark) };
}

static struct metadata_command_alter_acls plan_acls(struct stored_acl_array source,
                                                    struct stored_acl_array local)
{
    struct metadata_command_alter_acls plan;
    assert_true(access_plan_acls(&mirror, &(struct mirror_topic_rows){ &row, 1 }, &source, &local,
                                 &arena, &plan));
    return plan;
}

TEST(changes_that_restrict_go_into_the_first_of_several_commands)
{
    struct stored_acl_array source;
    struct stored_acl local[] = { acl("old-allow", ACL_PERMISSION_ALLOW, "m"),
                                  acl("old-deny", ACL_PERMISSION_DENY, "m"),
                                  acl("other", ACL_PERMISSION_ALLOW, "another-mirror") };
    assert_true(stored_acl_array_init(&source, &arena, ACCESS_PLAN_CHANGES_MAX + 1));
    for (uint32_t i = 0; i < source.n; i++)
        source.at[i] = acl(arena_printf(&arena, "a%05u", i),
                           i + 1 < source.n ? ACL_PERMISSION_ALLOW : ACL_PERMISSION_DENY, "");
    struct metadata_command_alter_acls plan =
        plan_acls(source, (struct stored_acl_array){ .at = local, .n = 3 });
    assert_int_equal(plan.deletions.n, 1);
    assert_true(slice_equal_text(plan.deletions.at->resource_name, "old-allow"));
    assert_int_equal(plan.creations.n, ACCESS_PLAN_CHANGES_MAX - 1);
    assert_int_equal(plan.creations.at->permission, ACL_PERMISSION_DENY);
}

TEST(excluded_prefix_keeps_its_acl_only_if_it_covers_a_promoted_topic)
{
    struct slice excludes[] = { slice_of_text("o*"), slice_of_text("p*") };
    struct stored_acl local[] = { acl("ord", ACL_PERMISSION_DENY, "m"),
                                  acl("pay", ACL_PERMISSION_ALLOW, "m") };
    row.name = "orders";
    mirror.selection.excludes = (struct string_array){ .at = excludes, .n = 2 };
    struct metadata_command_alter_acls plan =
        plan_acls((struct stored_acl_array){ 0 }, (struct stored_acl_array){ .at = local, .n = 2 });
    assert_true(plan.creations.n == 1 && plan.creations.at->mirror.n == 0);
    assert_true(slice_equal_text(plan.creations.at->resource_name, "ord"));
    assert_true(plan.deletions.n == 1 && slice_equal_text(plan.deletions.at->resource_name, "pay"));
}

TEST(deny_acl_that_cannot_be_stored_is_counted)
{
    struct describe_acls_entry entries[] = {
        { slice_of_text("User:ann"), slice_of_text("*"), ACL_OP_READ,
          .permission = ACL_PERMISSION_ALLOW },
        { slice_of_text("no-type"), slice_of_text("*"), ACL_OP_READ,
          .permission = ACL_PERMISSION_DENY },
    };
    struct describe_acls_resource resource = { .type = ACL_RESOURCE_TOPIC,
                                               .name = slice_of_text("t"),
                                               .pattern_type = ACL_PATTERN_LITERAL,
                                               .acls = { .at = entries, .n = 2 } };
    struct stored_acl_array rows;
    struct mirror_refusals refusals;
    assert_true(mirror_acls_plan(&mirror.selection,
                                 &(struct describe_acls_response){
                                     .resources = { .at = &resource, .n = 1 } },
                                 &arena, &rows, &refusals));
    assert_true(rows.n == 1 && refusals.denials == 1);
    expect_words(refusals.texts[0], "no-type");
}

/* The controllers could not apply a command with such a quota. */
TEST(quota_that_is_not_a_number_is_refused)
{
    struct describe_client_quotas_entity user = { slice_of_text("user"), slice_of_text("ann") };
    struct describe_client_quotas_value values[] = {
        { slice_of_text("request_percentage"), NAN },
        { slice_of_text("producer_byte_rate"), 1000 },
    };
    struct describe_client_quotas_entry entry = { .entity = { .at = &user, .n = 1 },
                                                  .values = { .at = values, .n = 2 } };
    struct describe_client_quotas_response source = { .entries = { .at = &entry, .n = 1 } };
    struct stored_quota_array rows;
    struct mirror_refusals refusals;
    assert_true(mirror_quotas_plan(&source, &arena, &rows, &refusals));
    assert_true(rows.n == 1 && rows.at->value == 1000 && refusals.count == 1);
    expect_words(refusals.texts[0], "request_percentage of user ann");
}

TEST_FIXTURE(set_up, tear_down)
