#include "common/config/long_setting.h"

#include "common/base/limits.h"
#include "common/base/utf8.h"
#include "common/config/queue_tags.h"
#include "common/config/sqs_queue.h"
#include "common/config/subscriptions.h"

bool topic_option_is_long(const struct topic_option *option)
{
    return queue_tags_is_setting(option) || strcmp(option->name, TOPIC_QUEUE_SUBSCRIPTIONS) == 0 ||
           strcmp(option->name, SQS_SETTING_POLICY) == 0 ||
           strcmp(option->name, SNS_SETTING_DISPLAY_NAME) == 0;
}

static bool check_subscriptions(struct slice value, struct err *expected)
{
    struct arena arena;
    struct subscriptions all;
    struct err why;
    arena_init(&arena, SIZE_MAX); /* the parser limits the list */
    bool is_valid = subscriptions_parse(value, &arena, &all, &why) == STATUS_OK;
    arena_close(&arena);
    if (!is_valid) err_set(expected, "a list of subscriptions (%s)", why.text);
    return is_valid;
}

bool long_setting_check(const struct topic_option *option, struct slice value, struct err *expected)
{
    if (queue_tags_is_setting(option)) return queue_tags_check(value, expected);
    if (strcmp(option->name, TOPIC_QUEUE_SUBSCRIPTIONS) == 0)
        return check_subscriptions(value, expected);
    if (value.n <= LIMIT_LONG_SETTING_BYTES && !slice_contains(value, '\0') &&
        utf8_valid_bytes(value) == value.n)
        return true;
    err_set(expected, "at most %d bytes of UTF-8, without NUL", LIMIT_LONG_SETTING_BYTES);
    return false;
}
