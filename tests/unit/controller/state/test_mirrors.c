/* The commands of mirrors, in the orders that only a race between two of them produces. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

#include "common/security/access.h"
#include "controller/state/image.h"
#include "controller/state/merge_image.h"
#include "controller/state/query_mirrors.h"
#include "proto/mirror_secrets.h"

#define NAME slice_of_text("m")

static enum status create_mirror(struct fixture *f, const char *name)
{
    struct metadata_command c = command_of(METADATA_COMMAND_CREATE_MIRROR);
    stored_mirror_init(&c.create_mirror.mirror);
    c.create_mirror.mirror.name = slice_of_text(name);
    c.create_mirror.mirror.source.password = slice_of_text("first");
    return apply(f, &c);
}

static struct mirror_row mirror_of(struct fixture *f)
{
    struct mirror_row row;
    assert_int_equal(query_mirror(f->store, &f->arena, NAME, &row), STATUS_OK);
    return row;
}

static enum status create_copy(struct fixture *f, uint8_t id, const char *name, uint64_t since)
{
    struct metadata_command c = create_command(&f->arena, id, name, "1");
    c.create_topic.mirror = NAME;
    c.create_topic.mirror_since_version = since;
    return apply(f, &c);
}

static void begin_at_level_3(struct fixture *f)
{
    struct metadata_command c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = FEATURE_LEVEL_3;
    fixture_cluster(f, 1);
    assert_int_equal(apply(f, &c), STATUS_OK);
}

/* The mirror "m" with topic 1, "t". */
static void begin(struct fixture *f)
{
    begin_at_level_3(f);
    assert_int_equal(create_mirror(f, "m"), STATUS_OK);
    assert_int_equal(create_copy(f, 1, "t", f->index), STATUS_OK);
}

static enum status steer(struct fixture *f, enum command_mirror_step step)
{
    struct metadata_command c = command_of(METADATA_COMMAND_STEER_MIRROR);
    c.steer_mirror = (struct metadata_command_steer_mirror){ .name = NAME, .step = step };
    return apply(f, &c);
}

static enum status change(struct fixture *f, enum command_mirror_change what, uint64_t version)
{
    int64_t offset = 10;
    struct metadata_command_changed_topic topic = { .topic_id = uuid_of(1),
                                                    .change = what,
                                                    .offsets = { .at = &offset, .n = 1 } };
    struct metadata_command c = command_of(METADATA_COMMAND_CHANGE_MIRROR_TOPICS);
    c.change_mirror_topics =
        (struct metadata_command_change_mirror_topics){ .name = NAME,
                                                        .checked_version = version,
                                                        .ends_mirror = true,
                                                        .topics = { .at = &topic, .n = 1 } };
    return apply(f, &c);
}

static enum status grow(struct fixture *f, int32_t partitions_before)
{
    struct metadata_command c = command_of(METADATA_COMMAND_CREATE_PARTITIONS);
    c.create_partitions.topic_id = uuid_of(1);
    c.create_partitions.partitions_before = partitions_before;
    placements_of(&f->arena, "1", &c.create_partitions.partitions);
    return apply(f, &c);
}

static struct metadata_command update_command(void)
{
    struct metadata_command c = command_of(METADATA_COMMAND_UPDATE_MIRROR);
    metadata_command_update_mirror_init(&c.update_mirror);
    c.update_mirror.name = NAME;
    return c;
}

static enum status delete_mirror(struct fixture *f)
{
    struct metadata_command c = command_of(METADATA_COMMAND_DELETE_MIRROR);
    c.delete_mirror = (struct metadata_command_delete_mirror){ NAME, .keeps_topics = true };
    return apply(f, &c);
}

static bool has_topic(struct fixture *f, const char *name)
{
    struct topic_row row;
    return query_topic_by_name(f->store, &f->arena, slice_of_text(name), &row) == STATUS_OK &&
           row.state != TOPIC_DELETING;
}

TEST(level_and_limit_are_checked_when_the_command_is_applied)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    assert_int_equal(create_mirror(&f, "m"), STATUS_UNSUPPORTED_VERSION);
    assert_int_equal(create_copy(&f, 1, "t", 0), STATUS_NOT_FOUND);
    assert_int_equal(steer(&f, COMMAND_MIRROR_STEP_FAILOVER), STATUS_NOT_FOUND);
    fixture_close(&f);

    begin(&f);
    assert_int_equal(create_mirror(&f, "m"), STATUS_EXISTS);
    for (int i = 1; i < MIRRORS_MAX; i++)
        assert_int_equal(create_mirror(&f, arena_printf(&f.arena, "m%d", i)), STATUS_OK);
    assert_int_equal(create_mirror(&f, "one-more"), STATUS_INVALID);
    fixture_close(&f);
}

TEST(whichever_of_a_cancellation_and_the_ending_comes_second_is_rejected)
{
    struct fixture f;
    begin(&f);
    assert_int_equal(steer(&f, COMMAND_MIRROR_STEP_PROMOTE), STATUS_OK);
    uint64_t checked = mirror_of(&f).version;
    assert_int_equal(steer(&f, COMMAND_MIRROR_STEP_CANCEL), STATUS_OK);
    assert_int_equal(steer(&f, COMMAND_MIRROR_STEP_PROMOTE), STATUS_OK);
    assert_int_equal(change(&f, COMMAND_MIRROR_CHANGE_ENDING, checked), STATUS_CONFLICT);

    assert_int_equal(change(&f, COMMAND_MIRROR_CHANGE_ENDING, mirror_of(&f).version), STATUS_OK);
    assert_int_equal(steer(&f, COMMAND_MIRROR_STEP_CANCEL), STATUS_CONFLICT);
    assert_int_equal(change(&f, COMMAND_MIRROR_CHANGE_RECOPY, mirror_of(&f).version),
                     STATUS_CONFLICT);
    assert_int_equal(change(&f, COMMAND_MIRROR_CHANGE_ENDED, mirror_of(&f).version), STATUS_OK);
    assert_int_equal(mirror_of(&f).stored.phase, MIRROR_PHASE_ENDED);
    fixture_close(&f);
}

TEST(ending_and_a_new_topic_or_partition_exclude_each_other)
{
    struct fixture f;
    begin(&f);
    assert_int_equal(steer(&f, COMMAND_MIRROR_STEP_PROMOTE), STATUS_OK);
    uint64_t checked = mirror_of(&f).version;
    assert_int_equal(grow(&f, 1), STATUS_OK);
    assert_int_equal(change(&f, COMMAND_MIRROR_CHANGE_ENDING, checked), STATUS_CONFLICT);
    checked = mirror_of(&f).version;
    assert_int_equal(create_copy(&f, 2, "u", 0), STATUS_OK);
    assert_int_equal(change(&f, COMMAND_MIRROR_CHANGE_ENDING, checked), STATUS_CONFLICT);

    assert_int_equal(steer(&f, COMMAND_MIRROR_STEP_FAILOVER), STATUS_OK);
    assert_int_equal(grow(&f, 2), STATUS_CONFLICT);
    assert_int_equal(create_copy(&f, 3, "v", 0), STATUS_CONFLICT);
    assert_false(has_topic(&f, "v"));
    fixture_close(&f);
}

TEST(topic_is_not_created_for_a_mirror_that_has_excluded_it_or_was_replaced)
{
    struct fixture f;
    struct slice excluded = slice_of_text("u");
    struct metadata_command c = update_command();
    begin(&f);
    uint64_t since = mirror_of(&f).stored.since_version;
    c.update_mirror.selection =
        &(struct mirror_selection){ .excludes = { .at = &excluded, .n = 1 } };
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_int_equal(create_copy(&f, 2, "u", since), STATUS_CONFLICT);
    assert_int_equal(delete_mirror(&f), STATUS_OK);
    assert_int_equal(create_mirror(&f, "m"), STATUS_OK);
    assert_int_equal(create_copy(&f, 2, "u", since), STATUS_NOT_FOUND);
    assert_false(has_topic(&f, "u"));
    fixture_close(&f);
}

TEST(deletion_that_passed_the_leaders_check_spares_a_mirror_topic)
{
    struct fixture f;
    begin(&f);
    assert_int_equal(delete_topic(&f, 1), STATUS_CONFLICT);
    assert_true(has_topic(&f, "t"));
    fixture_close(&f);
}

TEST(acl_of_a_deleted_mirror_is_not_stored)
{
    struct fixture f;
    struct stored_acl acl = { .resource_type = ACL_RESOURCE_TOPIC,
                              .resource_name = slice_of_text("t"),
                              .pattern_type = ACL_PATTERN_LITERAL,
                              .principal = slice_of_text("User:ann"),
                              .host = slice_of_text(ACL_WILDCARD),
                              .operation = ACL_OP_READ,
                              .permission = ACL_PERMISSION_ALLOW,
                              .mirror = NAME };
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_ACLS);
    c.alter_acls.creations = (struct stored_acl_array){ .at = &acl, .n = 1 };
    begin(&f);
    assert_int_equal(delete_mirror(&f), STATUS_OK);
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_int_equal(access_totals(store_access(f.store)).acls, 0);
    fixture_close(&f);
}

/* Merges what a broker without the secrets has of `now` into `backup`. Returns the password. */
static const char *restored_password(struct fixture *backup, struct fixture *now)
{
    struct cluster_image image;
    struct merge_summary summary;
    struct mirror_source source;
    struct err err = { "" };
    assert_int_equal(image_build(now->store, &now->arena, -1, NULL, &(struct image_live){ 0 },
                                 &image),
                     STATUS_OK);
    assert_int_equal(query_mirrors_with_sources(now->store, &now->arena, &image.mirrors),
                     STATUS_OK);
    assert_true(mirrors_withhold_secrets(&image.mirrors, &now->arena));
    assert_int_equal(merge_image(backup->store, &image, &summary, &err), STATUS_OK);
    if (query_mirror_source(backup->store, &backup->arena, NAME, &source) != STATUS_OK)
        return "(no mirror)";
    return arena_text(&backup->arena, source.password);
}

TEST(restore_uses_the_backups_password_only_for_the_same_source)
{
    struct fixture backup, now;
    struct mirror_source moved;
    struct stored_mirror_topic *topic;
    struct metadata_command c = update_command();
    begin(&backup);
    begin(&now);
    assert_int_equal(steer(&now, COMMAND_MIRROR_STEP_FAILOVER), STATUS_OK);
    assert_string_equal(restored_password(&backup, &now), "first");
    assert_int_equal(query_mirror_topic(backup.store, &backup.arena, uuid_of(1), &topic),
                     STATUS_OK);
    assert_int_equal(topic->phase, MIRROR_PHASE_ENDING);

    mirror_source_init(&moved);
    moved.password = slice_of_text("second");
    c.update_mirror.source = &moved;
    assert_int_equal(apply(&now, &c), STATUS_OK);
    assert_string_equal(restored_password(&backup, &now), "");
    assert_int_equal(delete_mirror(&now), STATUS_OK);
    assert_string_equal(restored_password(&backup, &now), "(no mirror)");
    assert_int_equal(query_mirror_topic(backup.store, &backup.arena, uuid_of(1), &topic),
                     STATUS_OK);
    assert_null(topic);
    fixture_close(&backup);
    fixture_close(&now);
}
