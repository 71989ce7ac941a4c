#include "controller/state/stored_tags.h"

#include "common/config/queue_tags.h"
#include "common/config/sqs_queue.h"
#include "controller/state/applying.h"

bool stored_tags_apply_change(struct applying *a, struct uuid topic_id,
                              const struct config_entry *c)
{
    if (!slice_equal_text(c->name, SQS_SETTING_TAGS) || c->value.n == 0 ||
        (c->value.at[0] != STORED_TAGS_APPEND && c->value.at[0] != STORED_TAGS_SUBTRACT))
        return false;
    struct arena arena;
    struct err expected;
    arena_init(&arena, SIZE_MAX); /* two lists of tags */
    struct sql q =
        SQL_QUERY(a->s, "SELECT value FROM topic_configs WHERE topic_id = ? AND name = ?", topic_id,
                  c->name);
    struct slice tags =
        queue_tags_change(sql_row(&q) ? sql_text(&q) : SLICE_NULL,
                          c->value.at[0] == STORED_TAGS_APPEND ? TOPIC_LIST_APPEND
                                                               : TOPIC_LIST_SUBTRACT,
                          slice_of(c->value.at + 1, c->value.n - 1), &arena, &expected);
    sql_end(&q);
    if (slice_is_null(tags))
        reject(a, STATUS_INVALID, KAFKA_INVALID_CONFIG, "Invalid tags: expected %s.",
               expected.text);
    else if (tags.n == 0)
        SQL_RUN(a->s, "DELETE FROM topic_configs WHERE topic_id = ? AND name = ?", topic_id,
                c->name);
    else
        SQL_RUN(a->s, "REPLACE INTO topic_configs (topic_id, name, value) VALUES (?, ?, ?)",
                topic_id, c->name, tags);
    arena_close(&arena);
    return true;
}

int64_t stored_tags_long_bytes(struct store *s)
{
    return SQL_NUMBER(s,
                      "SELECT coalesce(sum(n), 0) FROM (SELECT length(CAST(value AS BLOB)) AS n"
                      " FROM topic_configs WHERE name GLOB 'flotilla.queue.*') WHERE n > ?",
                      (int64_t)TOPIC_VALUE_BYTES_MAX);
}
