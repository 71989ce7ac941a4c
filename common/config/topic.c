#include "common/config/topic.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/limits.h"

struct row {
    struct topic_option option;
    size_t at; /* of the int64_t in struct topic_config, for numbers */
    int64_t min, max;
    const char *only;    /* fixed texts: the one value that is honoured ... */
    const char *refusal; /* ... and why not another */
};

#define NUMBER(field, lo, hi) .at = offsetof(struct topic_config, field), .min = (lo), .max = (hi)

static const struct row rows[] = {
    { .option = { "cleanup.policy", TOPIC_OPTION_LIST,
                  "What becomes of old segments: delete them, compact them to the last record of "
                  "each key, both, or nothing.",
                  "log.cleanup.policy" } },
    { .option = { "compression.type", TOPIC_OPTION_STRING,
                  "Batches are stored as their producer compressed them.", "compression.type" },
      .only = "producer",
      .refusal = "batches are never compressed anew" },
    { .option = { "delete.retention.ms", TOPIC_OPTION_LONG,
                  "How long a compacted topic's readers may still see that a key was deleted.",
                  "log.cleaner.delete.retention.ms" },
      NUMBER(delete_retention_ms, 0, INT64_MAX) },
    { .option = { "max.compaction.lag.ms", TOPIC_OPTION_LONG,
                  "Age at which records are compacted, however few they are.",
                  "log.cleaner.max.compaction.lag.ms" },
      NUMBER(max_compaction_lag_ms, 1, INT64_MAX) },
    { .option = { "max.message.bytes", TOPIC_OPTION_INT, "Largest record batch.",
                  "message.max.bytes" },
      NUMBER(max_message_bytes, 0, LIMIT_BATCH_BYTES) },
    { .option = { "message.timestamp.after.max.ms", TOPIC_OPTION_LONG,
                  "How far in the future a record's time may lie.",
                  "log.message.timestamp.after.max.ms" },
      NUMBER(timestamp_after_max_ms, 0, INT64_MAX) },
    { .option = { "message.timestamp.before.max.ms", TOPIC_OPTION_LONG,
                  "How far in the past a record's time may lie.",
                  "log.message.timestamp.before.max.ms" },
      NUMBER(timestamp_before_max_ms, 0, INT64_MAX) },
    { .option = { "message.timestamp.type", TOPIC_OPTION_STRING,
                  "Whose clock stamps records: CreateTime, LogAppendTime.",
                  "log.message.timestamp.type" } },
    { .option = { "min.cleanable.dirty.ratio", TOPIC_OPTION_DOUBLE,
                  "Share of a log, 0 to 1, that must be new since its last compaction.",
                  "log.cleaner.min.cleanable.ratio" } },
    { .option = { "min.compaction.lag.ms", TOPIC_OPTION_LONG,
                  "How long every record stays, whatever replaces it.",
                  "log.cleaner.min.compaction.lag.ms" },
      NUMBER(min_compaction_lag_ms, 0, INT64_MAX) },
    { .option = { "min.insync.replicas", TOPIC_OPTION_INT,
                  "Every acknowledged record is on a majority, which satisfies this.",
                  "min.insync.replicas" },
      NUMBER(min_insync_replicas, 1, LIMIT_REPLICATION) },
    { .option = { "retention.bytes", TOPIC_OPTION_LONG,
                  "Size of a partition above which its oldest segments go; -1: no bound.",
                  "log.retention.bytes" },
      NUMBER(retention_bytes, -1, INT64_MAX) },
    { .option = { "retention.ms", TOPIC_OPTION_LONG,
                  "Age of its newest record at which a segment goes; -1: for ever.",
                  "log.retention.ms" },
      NUMBER(retention_ms, -1, INT64_MAX) },
    { .option = { "segment.bytes", TOPIC_OPTION_INT, "Size at which a new segment begins.",
                  "log.segment.bytes" },
      NUMBER(segment_bytes, 1024 * 1024, INT32_MAX) },
    { .option = { "segment.ms", TOPIC_OPTION_LONG, "Age at which a new segment begins.",
                  "log.roll.ms" },
      NUMBER(segment_ms, 1, INT64_MAX) },
    { .option = { "unclean.leader.election.enable", TOPIC_OPTION_BOOLEAN,
                  "A replica that lacks acknowledged records never leads.",
                  "unclean.leader.election.enable" },
      .only = "false",
      .refusal = "a leader that lacks acknowledged records would lose them; `flotilla partition "
                 "recover` is the explicit way out" },
};

enum { ROWS = sizeof rows / sizeof *rows };

struct topic_config topic_config_default(void)
{
    return (struct topic_config){
        .retention_ms = INT64_C(7) * 24 * 3600 * 1000,
        .retention_bytes = -1,
        .segment_bytes = INT64_C(1) << 30,
        .segment_ms = INT64_C(7) * 24 * 3600 * 1000,
        .max_message_bytes = LIMIT_BATCH_BYTES_DEFAULT,
        .timestamp_before_max_ms = INT64_MAX,
        .timestamp_after_max_ms = 3600 * 1000,
        .min_insync_replicas = 1,
        .max_compaction_lag_ms = INT64_MAX,
        .delete_retention_ms = INT64_C(24) * 3600 * 1000,
        .min_cleanable_dirty_ratio = 0.5,
        .is_deleted = true,
    };
}

static const struct row *row_find(struct slice name)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (slice_equal_text(name, rows[i].option.name)) return &rows[i];
    }
    return NULL;
}

static enum status set_number(struct topic_config *c, const struct row *row, const char *text,
                              struct err *err)
{
    char *end;
    errno = 0;
    long long n = strtoll(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || n < row->min || n > row->max) {
        err_set(err, "%s: '%s' is not a whole number from %" PRId64 " to %" PRId64,
                row->option.name, text, row->min, row->max);
        return STATUS_INVALID;
    }
    int64_t value = n;
    memcpy((char *)c + row->at, &value, sizeof value);
    return STATUS_OK;
}

static enum status set_timestamp_type(struct topic_config *c, const char *text, struct err *err)
{
    bool append = strcmp(text, "LogAppendTime") == 0;
    if (!append && strcmp(text, "CreateTime") != 0) {
        err_set(err, "message.timestamp.type: '%s' is neither CreateTime nor LogAppendTime", text);
        return STATUS_INVALID;
    }
    c->is_log_append_time = append;
    return STATUS_OK;
}

static bool is_word(const char *at, size_t n, const char *word)
{
    return n == strlen(word) && strncmp(at, word, n) == 0;
}

/* Words between commas, each as often as one likes, as Kafka takes them. */
static enum status set_policy(struct topic_config *c, const char *text, struct err *err)
{
    bool is_deleted = false, is_compacted = false;
    for (const char *at = text; *at != '\0';) {
        at += strspn(at, " ");
        size_t n = strcspn(at, " ,");
        bool deletes = is_word(at, n, "delete"), compacts = is_word(at, n, "compact");
        if (!deletes && !compacts) {
            err_set(err, "cleanup.policy: '%s' is neither delete, compact nor both", text);
            return STATUS_INVALID;
        }
        is_deleted |= deletes;
        is_compacted |= compacts;
        at += n + strspn(at + n, " ");
        if (*at == ',') at++;
    }
    c->is_deleted = is_deleted;
    c->is_compacted = is_compacted;
    return STATUS_OK;
}

static enum status set_ratio(struct topic_config *c, const char *text, struct err *err)
{
    char *end;
    double ratio = strtod(text, &end);
    if (end == text || *end != '\0' || !(ratio >= 0 && ratio <= 1)) {
        err_set(err, "min.cleanable.dirty.ratio: '%s' is no number from 0 to 1", text);
        return STATUS_INVALID;
    }
    c->min_cleanable_dirty_ratio = ratio;
    return STATUS_OK;
}

static enum status set_insync(struct topic_config *c, const struct row *row, const char *text,
                              int32_t replication, struct err *err)
{
    struct topic_config changed = *c;
    enum status s = set_number(&changed, row, text, err);
    if (s != STATUS_OK) return s;
    int32_t majority = replication / 2 + 1;
    if (replication > 0 && changed.min_insync_replicas > majority) {
        err_set(err,
                "min.insync.replicas: %s is above the majority (%d of %d replicas), on which every "
                "record is before it is acknowledged",
                text, majority, replication);
        return STATUS_INVALID;
    }
    *c = changed;
    return STATUS_OK;
}

enum status topic_config_set(struct topic_config *c, struct slice name, struct slice value,
                             int32_t replication, struct err *err)
{
    char text[64], name_text[128];
    const struct row *row = row_find(name);
    slice_to_text(name, name_text, sizeof name_text);
    if (row == NULL) {
        err_set(err, "%s: there is no such topic configuration here", name_text);
        return STATUS_NOT_FOUND;
    }
    if (slice_is_null(value) || !slice_to_text(value, text, sizeof text)) {
        err_set(err, "%s: a value is missing or too long", name_text);
        return STATUS_INVALID;
    }
    if (row->only != NULL) {
        if (strcmp(text, row->only) == 0) return STATUS_OK;
        err_set(err, "%s: only '%s' is served: %s", name_text, row->only, row->refusal);
        return STATUS_INVALID;
    }
    if (row->option.type == TOPIC_OPTION_LIST) return set_policy(c, text, err);
    if (row->option.type == TOPIC_OPTION_DOUBLE) return set_ratio(c, text, err);
    if (strcmp(row->option.name, "message.timestamp.type") == 0)
        return set_timestamp_type(c, text, err);
    if (strcmp(row->option.name, "min.insync.replicas") == 0)
        return set_insync(c, row, text, replication, err);
    return set_number(c, row, text, err);
}

/* The first word of a list, and what is behind it. False: there is none. */
static bool next_word(struct slice *list, struct slice *word)
{
    while (list->n > 0 && (*list->at == ',' || *list->at == ' '))
        *list = slice_of(list->at + 1, list->n - 1);
    if (list->n == 0) return false; /* it may be null */
    size_t n = 0;
    while (n < list->n && list->at[n] != ',' && list->at[n] != ' ') n++;
    *word = slice_of(list->at, n);
    *list = slice_of(list->at + n, list->n - n);
    return true;
}

static bool has_word(struct slice list, struct slice word)
{
    struct slice w;
    while (next_word(&list, &w))
        if (slice_equal(w, word)) return true;
    return false;
}

static void add_words(char out[64], struct slice list, struct slice but_not)
{
    struct slice word;
    while (next_word(&list, &word)) {
        size_t n = strlen(out);
        if (has_word(but_not, word)) continue;
        snprintf(out + n, 64 - n, "%s%.*s", n > 0 ? "," : "", (int)word.n, (const char *)word.at);
    }
}

bool topic_config_change_list(const struct topic_config *c, const struct topic_option *option,
                              enum topic_list_change change, struct slice words, char out[64])
{
    char now[64];
    if (option->type != TOPIC_OPTION_LIST) return false;
    topic_config_text(c, option->name, now);
    out[0] = '\0';
    add_words(out, slice_of_text(now), change == TOPIC_LIST_TAKE ? words : SLICE_NULL);
    if (change == TOPIC_LIST_ADD) add_words(out, words, slice_of_text(now));
    return true;
}

size_t topic_options_count(void)
{
    return ROWS;
}

const struct topic_option *topic_option(size_t i)
{
    ASSERT(i < ROWS);
    return &rows[i].option;
}

void topic_config_text(const struct topic_config *c, const char *name, char out[64])
{
    const struct row *row = row_find(slice_of_text(name));
    ASSERT(row != NULL);
    if (row->only != NULL) {
        snprintf(out, 64, "%s", row->only);
    } else if (row->option.type == TOPIC_OPTION_LIST) {
        snprintf(out, 64, "%s%s%s", c->is_compacted ? "compact" : "",
                 c->is_compacted && c->is_deleted ? "," : "", c->is_deleted ? "delete" : "");
    } else if (row->option.type == TOPIC_OPTION_DOUBLE) {
        snprintf(out, 64, "%g", c->min_cleanable_dirty_ratio);
    } else if (row->max == 0) {
        snprintf(out, 64, "%s", c->is_log_append_time ? "LogAppendTime" : "CreateTime");
    } else {
        int64_t value;
        memcpy(&value, (const char *)c + row->at, sizeof value);
        snprintf(out, 64, "%" PRId64, value);
    }
}

bool topic_name_is_valid(struct slice name)
{
    if (name.n == 0 || name.n > LIMIT_TOPIC_NAME || slice_equal_text(name, ".") ||
        slice_equal_text(name, ".."))
        return false;
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.at[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '-') return false;
    }
    return true;
}
