/* The replicated share state, compared with a table that has a row for every offset. */
#include <stdio.h>

#include "broker/share/share_state.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"

enum { OFFSETS = 200, HOUR_MS = 3600 * 1000 };

static enum share_effect replace(struct share_state *s, enum share_change_kind kind,
                                 const char *group, int64_t epoch, int64_t time_ms)
{
    struct share_change change = { .kind = kind, .group_id = slice_of_text(group), .epoch = epoch };
    return share_state_apply(s, &change, time_ms);
}

static enum share_effect update(struct share_state *s, int64_t generation,
                                struct share_range *ranges, uint32_t n)
{
    struct share_change change = { .kind = SHARE_CHANGE_KIND_UPDATE,
                                   .group_id = slice_of_text("g"),
                                   .epoch = generation,
                                   .ranges = { .at = ranges, .n = n } };
    assert_true(share_change_is_valid(&change));
    return share_state_apply(s, &change, 0);
}

static bool is_same_state(const struct share_range *a, const struct share_range *b)
{
    return a->outcome == b->outcome && a->delivery_count == b->delivery_count;
}

static void assert_matches(const struct share_state *s, const struct share_range *model)
{
    const struct share_group_state *g = share_state_find(s, slice_of_text("g"));
    for (int64_t offset = 0; offset < g->frontier; offset++) {
        const struct share_range *range = share_group_range_at(g, offset);
        if (model[offset].outcome == SHARE_OUTCOME_FINISHED)
            assert_null(range);
        else
            assert_true(range != NULL && is_same_state(range, &model[offset]));
    }
    for (size_t i = 1; i < g->ranges.n; i++) {
        const struct share_range *left = &g->ranges.at[i - 1], *right = &g->ranges.at[i];
        assert_true(left->end_offset < right->first_offset ||
                    (left->end_offset == right->first_offset && !is_same_state(left, right)));
    }
}

static uint32_t draw_ranges(struct rng *dice, int64_t end_offset, struct share_range *out)
{
    uint32_t n = 0;
    for (int64_t at = (int64_t)rng_below(dice, (uint64_t)end_offset); n < 5;) {
        int64_t end = at + 1 + (int64_t)rng_below(dice, 8);
        if (end > end_offset) break;
        out[n++] = (struct share_range){ .first_offset = at,
                                         .end_offset = end,
                                         .outcome = (enum share_outcome)rng_below(dice, 3),
                                         .delivery_count = (int16_t)rng_below(dice, 2) };
        at = end + (int64_t)rng_below(dice, 3);
    }
    return n;
}

TEST(random_updates_match_the_model_also_after_a_reload)
{
    struct rng dice = { 1 };
    struct share_state s = { 0 };
    struct share_range model[OFFSETS], ranges[5];
    for (int i = 0; i < OFFSETS; i++)
        model[i] = (struct share_range){ .outcome = SHARE_OUTCOME_AVAILABLE };
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 3, 0);
    for (int64_t round = 0; round < 3000; round++) {
        uint32_t n = draw_ranges(&dice, 10 + round * (OFFSETS - 10) / 3000, ranges);
        assert_int_equal(update(&s, 3, ranges, n), SHARE_UPDATED);
        for (uint32_t i = 0; i < n; i++) {
            for (int64_t at = ranges[i].first_offset; at < ranges[i].end_offset; at++)
                model[at] = ranges[i];
        }
        if (round % 10 == 0) {
            struct buf *saved = share_state_save(&s);
            assert_int_equal(share_state_load(&s, buf_slice(saved)), STATUS_OK);
            buf_unref(saved);
        }
        assert_matches(&s, model);
    }
    share_state_close(&s);
}

TEST(update_from_before_a_reset_is_ignored)
{
    struct share_state s = { 0 };
    struct share_range accepted = { .end_offset = 5 };
    assert_int_equal(update(&s, 1, &accepted, 1), SHARE_IGNORED);
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 1, 0);
    assert_int_equal(replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 2, 0), SHARE_IGNORED);
    assert_int_equal(update(&s, 1, &accepted, 1), SHARE_UPDATED);
    assert_int_equal(replace(&s, SHARE_CHANGE_KIND_RESET, "g", 3, 0), SHARE_REPLACED);
    assert_int_equal(update(&s, 1, &accepted, 1), SHARE_IGNORED);
    assert_int_equal(share_state_find(&s, slice_of_text("g"))->frontier, 0);
    share_state_close(&s);
}

TEST(deleted_groups_give_way_to_new_ones_at_the_limit_and_after_an_hour)
{
    struct share_state s = { 0 };
    for (int i = 0; i < SHARE_GROUPS_MAX; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(replace(&s, SHARE_CHANGE_KIND_INITIALIZE, id, 1, 0), SHARE_REPLACED);
    }
    assert_int_equal(replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "new", 1, 0), SHARE_IGNORED);
    assert_int_equal(share_state_epoch(&s, slice_of_text("new")), -1);
    replace(&s, SHARE_CHANGE_KIND_DELETE, "0", 2, 0);
    replace(&s, SHARE_CHANGE_KIND_DELETE, "1", 2, 0);
    replace(&s, SHARE_CHANGE_KIND_DELETE, "2", 2, 0);
    assert_int_equal(replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "new", 1, 0), SHARE_REPLACED);
    assert_int_equal(share_state_epoch(&s, slice_of_text("2")), 2);
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "later", 1, HOUR_MS + 1);
    assert_int_equal(share_state_epoch(&s, slice_of_text("2")), -1);
    share_state_close(&s);
}

TEST(truncated_section_is_malformed_and_leaves_the_state_empty)
{
    struct share_state s = { 0 };
    struct share_range accepted = { .first_offset = 4, .end_offset = 5 };
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 1, 0);
    update(&s, 1, &accepted, 1);
    struct buf *saved = share_state_save(&s);
    for (size_t n = 1; n < saved->size_bytes; n++) {
        assert_int_equal(share_state_load(&s, slice_of(saved->bytes, n)), STATUS_MALFORMED);
        assert_null(share_state_next(&s, NULL));
    }
    buf_unref(saved);
}

static uint8_t reload(struct share_state *s)
{
    struct buf *saved = share_state_save(s);
    uint8_t format = saved->bytes[0];
    assert_int_equal(share_state_load(s, buf_slice(saved)), STATUS_OK);
    buf_unref(saved);
    return format;
}

TEST(history_of_a_deleted_group_outlasts_its_epoch_and_is_kept_only_on_request)
{
    struct share_state s = { 0 };
    struct share_range accepted = { .first_offset = 4, .end_offset = 9 };
    struct share_change deletion = { .kind = SHARE_CHANGE_KIND_DELETE,
                                     .group_id = slice_of_text("g"),
                                     .epoch = 4,
                                     .keeps_history = true };
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 1, 0);
    update(&s, 1, &accepted, 1);
    replace(&s, SHARE_CHANGE_KIND_DELETE, "g", 2, 0);
    assert_int_equal(reload(&s), 0);
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 3, 0);
    update(&s, 3, &accepted, 1);
    assert_int_equal(share_state_apply(&s, &deletion, 0), SHARE_REPLACED);
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "later", 1, HOUR_MS + 1);
    assert_int_equal(share_state_epoch(&s, slice_of_text("g")), -1);
    assert_int_equal(reload(&s), SHARE_FORMAT_HISTORY);
    assert_int_equal(offset_set_count(&s.history, 0, 4), 0);
    assert_int_equal(offset_set_count(&s.history, 4, OFFSETS), 5);
    share_state_close(&s);
}

TEST(dismissed_records_are_no_history_however_scattered_until_a_reset_returns_them)
{
    struct share_state s = { 0 };
    struct offset_set history = { 0 };
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 1, 0);
    for (int64_t offset = 0; offset < OFFSETS; offset++) {
        struct share_range range = { .first_offset = offset, .end_offset = offset + 1 };
        struct share_change change = { .kind = SHARE_CHANGE_KIND_UPDATE,
                                       .group_id = slice_of_text("g"),
                                       .epoch = 1,
                                       .ranges = { .at = &range, .n = 1 },
                                       .is_dismissal = offset >= 10 && offset % 2 == 0 };
        assert_int_equal(share_state_apply(&s, &change, 0), SHARE_UPDATED);
    }
    assert_int_equal(reload(&s), SHARE_FORMAT_HISTORY);
    assert_true(share_group_add_history(share_state_find(&s, slice_of_text("g")), &history));
    assert_int_equal(offset_set_count(&history, 0, 10), 10);
    for (uint64_t offset = 10; offset < OFFSETS; offset += 2)
        assert_false(offset_set_has(&history, offset));
    replace(&s, SHARE_CHANGE_KIND_RESET, "g", 2, 0);
    assert_int_equal(reload(&s), 0);
    offset_set_close(&history);
    share_state_close(&s);
}

TEST(snapshot_without_groups_keeps_the_queue_version)
{
    struct share_state s = { .queue_version = 7 };
    struct buf *saved = share_state_save(&s);
    assert_int_equal(share_state_load(&s, buf_slice(saved)), STATUS_OK);
    assert_int_equal(s.queue_version, 7);
    buf_unref(saved);
}

TEST(snapshot_has_the_new_format_only_while_it_has_holds_and_keeps_their_holders_apart)
{
    struct share_state s = { 0 };
    struct share_range holds[] = {
        { .first_offset = 0, .end_offset = 1, .outcome = SHARE_OUTCOME_LOCKED, .holder_id = 7 },
        { .first_offset = 1, .end_offset = 2, .outcome = SHARE_OUTCOME_LOCKED, .holder_id = 9 },
    };
    replace(&s, SHARE_CHANGE_KIND_INITIALIZE, "g", 3, 0);
    update(&s, 3, holds, 2);
    struct buf *with = share_state_save(&s);
    assert_int_equal(with->bytes[0], SHARE_FORMAT_HOLDS);
    assert_int_equal(share_state_load(&s, buf_slice(with)), STATUS_OK);
    assert_int_equal(share_group_range_at(share_state_next(&s, NULL), 1)->holder_id, 9);
    update(&s, 3, &(struct share_range){ .end_offset = 2, .outcome = SHARE_OUTCOME_AVAILABLE }, 1);
    struct buf *without = share_state_save(&s);
    assert_int_equal(without->bytes[0], 0);
    buf_unref(with);
    buf_unref(without);
    share_state_close(&s);
}
