#include "controller/api/topic_tags.h"

#include "common/config/long_setting.h"
#include "controller/state/stored_tags.h"

/* Every broker gets all settings in one frame, so the few long ones have a common limit. */
enum { LONG_TAGS_MIB_MAX = 8 };

/* `changed` is null for the reason in `expected`. */
static struct admin_outcome check(struct admin_call *c, const char *what, const char *tags,
                                  struct slice changed, const struct err *expected)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    if (slice_is_null(changed))
        return admin_fail(c, KAFKA_INVALID_CONFIG, "Invalid %s: expected %s.", what,
                          expected->text);
    if (changed.n > TOPIC_VALUE_BYTES_MAX && changed.n > slice_of_text(tags).n &&
        stored_tags_long_bytes(store) >= (int64_t)MIB(LONG_TAGS_MIB_MAX))
        return admin_fail(
            c, KAFKA_INVALID_CONFIG,
            "The queues with more than %d bytes of %s have reached their common limit of %d MiB.",
            TOPIC_VALUE_BYTES_MAX, what, LONG_TAGS_MIB_MAX);
    return admin_fine();
}

struct admin_outcome topic_tags_set(struct admin_call *c, const struct topic_option *option,
                                    const char **tags, struct slice value, struct slice *proposed)
{
    struct err expected = { "a value that is not null" };
    struct admin_outcome o =
        check(c, queue_tags_is_setting(option) ? "tags" : option->name, *tags,
              long_setting_check(option, value, &expected) ? value : SLICE_NULL, &expected);
    if (o.code != 0) return o;
    *tags = arena_text(c->arena, value);
    *proposed = slice_of_text(*tags);
    return *tags != NULL ? o : admin_out_of_memory();
}

struct admin_outcome topic_tags_change(struct admin_call *c, const char *tags,
                                       enum topic_list_change change, struct slice items,
                                       struct slice *proposed)
{
    struct err expected;
    struct admin_outcome o =
        check(c, "tags", tags,
              queue_tags_change(slice_of_text(tags), change, items, c->arena, &expected),
              &expected);
    if (o.code != 0) return o;
    *proposed = slice_of_text(
        arena_printf(c->arena, "%c%.*s",
                     change == TOPIC_LIST_APPEND ? STORED_TAGS_APPEND : STORED_TAGS_SUBTRACT,
                     (int)items.n, (const char *)items.at));
    return slice_is_null(*proposed) ? admin_out_of_memory() : o;
}
