/* The tags of an SQS queue. They are one topic setting, a list such as "team":"billing","tier":"",
 * which is the only value that can be longer than TOPIC_VALUE_BYTES_MAX. Amazon's alphabet has no
 * quotation mark, so nothing is escaped.
 *
 * Every controller applies queue_tags_change to the same command, so its rules and limits are part of
 * feature level 6. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_QUEUE_TAGS_H
#define FLOTILLA_CONFIG_QUEUE_TAGS_H

#include "common/base/arena.h"
#include "common/config/topic.h"

enum {
    /* These are Amazon's. */
    QUEUE_TAGS_MAX = 50,
    QUEUE_TAG_KEY_CHARACTERS_MAX = 128,
    QUEUE_TAG_VALUE_CHARACTERS_MAX = 256,
    /* A string of Kafka's protocol can hold the setting. Only tags beyond ASCII can reach this. */
    QUEUE_TAGS_BYTES_MAX = 32000,
};

struct queue_tag {
    struct slice key, value; /* the value is null in a list of keys, such as "team","tier" */
};

bool queue_tags_is_setting(const struct topic_option *option);
bool queue_tag_check(struct queue_tag tag, struct err *err);
/* Takes the first tag off a list. False at its end, and where it is malformed. */
bool queue_tags_next(struct slice *list, struct queue_tag *out);
/* Null if the list has no such key. */
struct slice queue_tags_find(struct slice list, struct slice key);
/* Whether this may be the setting's value. */
bool queue_tags_check(struct slice list, struct err *err);
/* The tags of `list` with those of `items` added or replaced, or without the keys in `items`. Returns
 * null with the reason in `err`. */
struct slice queue_tags_change(struct slice list, enum topic_list_change change, struct slice items,
                               struct arena *a, struct err *err);

#endif
