/* 1. Ask every broker for its part of the queues.
 * 2. If that names dead-letter topics or the topics of share groups, ask again for those too. A broker
 *    cannot know that they matter unless it leads a partition in which the group has state.
 * 3. Add up each topic, and then each queue.
 * 4. Add the share groups that only their coordinators know. */
#include "controller/cli/client/queue_rows.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/queue_names.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/stakes.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_queues.h"
#include "proto/kafka_error.h"
#include "proto/queue_finding.h"

enum { REQUEST_MS = 5000 };

struct census {
    struct cli *cli;
    const char *name;
    struct int32_array brokers;
    struct broker_request *requests; /* one for each broker */
    uint32_t responses_n;
    /* A share group may read a topic that no response has. */
    bool may_miss_topics;
    /* JSON objects by name serve as hash tables. */
    json_t *rows, *held; /* held: the messages that a topic holds as a dead-letter queue */
    json_t *queue_groups;
};

static const struct describe_queues_response *response_of(const struct census *c, uint32_t i)
{
    const struct describe_queues_response *a = c->requests[i].response;
    return a != NULL && a->error_code == KAFKA_NONE ? a : NULL;
}

static void set_by(json_t *table, struct slice key, json_t *take_value)
{
    json_object_setn_new_nocheck(table, (const char *)key.at, key.n, take_value);
}

static json_t *get_by(const json_t *table, struct slice key)
{
    return json_object_getn(table, (const char *)key.at, key.n);
}

/* ---- steps 1 and 2 ---- */

static void ask_brokers(struct census *c, struct brokers *b,
                        const struct describe_queues_request *q)
{
    for (uint32_t i = 0; i < c->brokers.n; i++) {
        c->requests[i] = (struct broker_request){ .api_key = API_DESCRIBE_QUEUES,
                                                  .node_id = c->brokers.at[i],
                                                  .request = q };
        brokers_start(b, &c->requests[i], REQUEST_MS, &c->cli->arena);
    }
    brokers_wait(b);
}

static struct string_array further_topics(const struct census *c)
{
    json_t *names = json_object(), *unused;
    for (uint32_t i = 0; i < c->brokers.n; i++) {
        const struct describe_queues_response *a = response_of(c, i);
        for (uint32_t t = 0; a != NULL && t < a->topics.n; t++) {
            for (uint32_t s = 0; s < a->topics.at[t].shares.n; s++) {
                const struct describe_queues_share *share = &a->topics.at[t].shares.at[s];
                if (!share->is_queue_group) set_by(names, a->topics.at[t].name, json_null());
                if (share->dead_letter_topic.n > 0)
                    set_by(names, share->dead_letter_topic, json_null());
            }
        }
    }
    struct string_array all = { .at = arena_array(&c->cli->arena, json_object_size(names) + 1,
                                                  sizeof *all.at) };
    ASSERT(all.at != NULL);
    const char *name;
    json_object_foreach(names, name, unused)
    {
        all.at[all.n++] = arena_slice(&c->cli->arena, slice_of_text(name));
    }
    json_decref(names);
    return all;
}

static void check_responses(struct census *c)
{
    for (uint32_t i = 0; i < c->brokers.n; i++) {
        const struct describe_queues_response *a = response_of(c, i);
        c->responses_n += a != NULL;
        c->may_miss_topics |= a == NULL || a->has_offline_topic;
        if (a == NULL)
            cli_warn(c->cli, "broker %d gave no counts; it is down or starting", c->brokers.at[i]);
    }
}

/* ---- rows ---- */

static const char *const figures[] = { "waiting",       "in_flight",       "delayed",
                                       "failed",        "blocked",         "backing_off",
                                       "oldest_age_ms", "sent_per_second", "finished_per_second" };

/* The byte after the name keeps the two types apart. */
static json_t *row_of(struct census *c, struct slice name, bool is_sqs)
{
    uint8_t *key = arena_alloc(&c->cli->arena, name.n + 1);
    ASSERT(key != NULL);
    memcpy(key, name.at, name.n);
    key[name.n] = is_sqs ? 0 : 1;
    json_t *row = get_by(c->rows, slice_of(key, name.n + 1));
    if (row != NULL) return row;
    row = json_pack("{s:o, s:s, s:o, s:[]}", "queue", show_text(name), "type",
                    is_sqs ? "sqs" : "share", "group", is_sqs ? json_null() : show_text(name),
                    "topics");
    for (size_t i = 0; i < sizeof figures / sizeof *figures; i++)
        json_object_set_new(row, figures[i],
                            strstr(figures[i], "_per_") != NULL ? json_real(0) : json_integer(0));
    json_object_update_new(row, json_pack("{s:n, s:n, s:n, s:n, s:b, s:b, s:n, s:n}",
                                          "dead_letter_queue", "dead_letters", "max_attempts",
                                          "full_of", "is_mirrored", false, "is_fifo", false,
                                          "held_up_by", "longest_group"));
    set_by(c->rows, slice_of(key, name.n + 1), row);
    return row;
}

static void forget(json_t *row, const char *key)
{
    json_object_set_new(row, key, json_null());
}

/* The delayed messages are counted in other partitions, so they may still be known. */
static void forget_counts(json_t *row, bool keeps_delayed)
{
    for (size_t i = 0; i < sizeof figures / sizeof *figures; i++)
        if (!keeps_delayed || strcmp(figures[i], "delayed") != 0) forget(row, figures[i]);
}

/* A figure that is unknown stays so. */
static void add(json_t *row, const char *key, int64_t n)
{
    json_t *sum = json_object_get(row, key);
    if (json_is_integer(sum)) json_integer_set(sum, json_integer_value(sum) + n);
}

static void add_rate(json_t *row, const char *key, double per_second)
{
    json_t *sum = json_object_get(row, key);
    if (json_is_real(sum)) json_real_set(sum, json_real_value(sum) + per_second);
}

static void add_share(json_t *row, const struct describe_queues_share *s, struct slice topic)
{
    static const char *const limits[] = { NULL, "in_flight", "key_order", "failed",
                                          "other_groups" };
    add(row, "waiting", s->waiting);
    add(row, "in_flight", s->in_flight);
    add(row, "failed", s->failed);
    add(row, "delayed", s->delayed);
    if (s->crowding_records > 0)
        json_object_set_new(row, "longest_group",
                            json_pack("{s:n, s:I, s:I}", "message_group", "messages",
                                      (json_int_t)s->crowding_records, "offset",
                                      (json_int_t)s->crowding_offset));
    if (s->full_window == QUEUE_FINDING_FULL_BEHIND_KEYS)
        json_object_set(row, "held_up_by", json_object_get(row, "longest_group"));
    add(row, "blocked", s->blocked);
    add(row, "backing_off", s->backing_off);
    add_rate(row, "sent_per_second", s->sent_per_second);
    add_rate(row, "finished_per_second", s->finished_per_second);
    json_t *age = json_object_get(row, "oldest_age_ms");
    if (s->oldest_age_ms > json_integer_value(age)) json_integer_set(age, s->oldest_age_ms);
    if (s->oldest_age_ms < 0) forget(row, "oldest_age_ms");
    static const char *const crowds[QUEUE_FINDING_KINDS] = {
        [QUEUE_FINDING_FULL_IN_FLIGHT] = "in_flight",
        [QUEUE_FINDING_FULL_BEHIND_KEYS] = "key_order",
        [QUEUE_FINDING_FULL_OF_RETRIES] = "retries",
    };
    if (s->full_window >= 0 && s->full_window < QUEUE_FINDING_KINDS &&
        crowds[s->full_window] != NULL)
        json_object_set_new(row, "full_of", json_string(crowds[s->full_window]));
    if (s->limit != DESCRIBE_QUEUES_LIMIT_NONE)
        json_object_set_new(row, "full_of", json_string(limits[s->limit]));
    if (!slice_is_null(s->group_id)) json_object_set_new(row, "group", show_text(s->group_id));
    if (slice_is_null(s->dead_letter_topic)) return;
    if (s->dead_letter_topic.n == 0 || slice_equal(s->dead_letter_topic, topic)) {
        json_object_set_new(row, "dead_letters", json_integer(0));
        return;
    }
    json_object_set_new(row, "dead_letter_queue", show_text(s->dead_letter_topic));
    json_object_set_new(row, "max_attempts", show_id(s->delivery_limit));
}

/* ---- step 3 ---- */

/* The responses about one topic. */
struct topic_parts {
    const struct describe_queues_topic **at;
    size_t n;
    /* By partition: the response of the newest leader, or NULL. */
    struct led_partition {
        const struct describe_queues_topic *part;
        const struct describe_queues_log *log;
    } *partitions;
    int64_t delayed; /* -1: unknown */
};

static void choose_leaders(struct census *c, struct topic_parts *t)
{
    const struct describe_queues_topic *first = t->at[0];
    int32_t counted = 0, staging_partitions = 0;
    t->partitions =
        arena_array(&c->cli->arena, (size_t)first->partitions + 1, sizeof *t->partitions);
    ASSERT(t->partitions != NULL);
    for (size_t i = 0; i < t->n; i++) {
        const struct describe_queues_topic *part = t->at[i];
        if (!uuid_equal(part->topic_id, first->topic_id)) continue;
        if (part->staging_partitions > staging_partitions)
            staging_partitions = part->staging_partitions;
        counted += part->counted_staging_partitions;
        t->delayed += part->delayed;
        for (uint32_t j = 0; j < part->logs.n; j++) {
            const struct describe_queues_log *log = &part->logs.at[j];
            if (log->partition < 0 || log->partition >= first->partitions) continue;
            struct led_partition *p = &t->partitions[log->partition];
            if (p->log == NULL || p->log->leader_epoch < log->leader_epoch)
                *p = (struct led_partition){ part, log };
        }
    }
    if (counted != staging_partitions) t->delayed = -1;
}

/* Adds the topic to the row of its own queue, or else to that of a share group. */
static json_t *add_topic(struct census *c, const struct topic_parts *t, struct slice group)
{
    bool is_sqs = slice_is_null(group);
    struct slice name = t->at[0]->name;
    json_t *row = row_of(c, is_sqs ? name : group, is_sqs);
    json_array_append_new(json_object_get(row, "topics"), show_text(name));
    if (t->at[0]->is_mirrored) json_object_set_new(row, "is_mirrored", json_true());
    if (is_sqs && t->at[0]->is_fifo) json_object_set_new(row, "is_fifo", json_true());
    add(row, "delayed", t->delayed);
    if (t->delayed < 0) forget(row, "delayed");
    bool *is_counted = calloc((size_t)t->at[0]->partitions + 1, sizeof *is_counted);
    ASSERT(is_counted != NULL);
    for (size_t i = 0; i < t->n; i++) {
        for (uint32_t j = 0; j < t->at[i]->shares.n; j++) {
            const struct describe_queues_share *s = &t->at[i]->shares.at[j];
            if (s->is_queue_group != is_sqs || (!is_sqs && !slice_equal(s->group_id, group)) ||
                s->partition < 0 || s->partition >= t->at[0]->partitions ||
                t->partitions[s->partition].part != t->at[i])
                continue;
            is_counted[s->partition] = true;
            add_share(row, s, name);
            if (!s->has_state) forget(row, "sent_per_second");
            if (is_sqs && s->group_id.n > 0) set_by(c->queue_groups, s->group_id, json_null());
        }
    }
    for (int32_t i = 0; i < t->at[0]->partitions; i++) {
        if (is_counted[i]) continue;
        if (is_sqs || t->partitions[i].log == NULL) {
            forget_counts(row, !(is_sqs && t->at[0]->is_fifo));
        } else if (t->partitions[i].log->records > 0) { /* the group has no state there yet */
            add(row, "waiting", t->partitions[i].log->records);
            forget(row, "oldest_age_ms");
        }
    }
    free(is_counted);
    return row;
}

static json_t *unfinished_of(const json_t *row)
{
    if (json_is_null(json_object_get(row, "waiting"))) return json_null();
    return json_integer(tree_number(row, "waiting") + tree_number(row, "in_flight") +
                        tree_number(row, "failed"));
}

static json_t *dead_letters_of(const struct topic_parts *t)
{
    int64_t records = 0;
    for (int32_t i = 0; i < t->at[0]->partitions; i++) {
        const struct describe_queues_log *log = t->partitions[i].log;
        if (log == NULL || log->dead_letters < 0) return json_null();
        records += log->dead_letters;
    }
    return json_integer(records);
}

static void add_up_topic(struct census *c, struct topic_parts *t)
{
    choose_leaders(c, t);
    set_by(c->held, t->at[0]->name,
           t->at[0]->is_queue ? unfinished_of(add_topic(c, t, SLICE_NULL)) : dead_letters_of(t));
    json_t *added = json_object();
    for (size_t i = 0; i < t->n; i++) {
        for (uint32_t j = 0; j < t->at[i]->shares.n; j++) {
            const struct describe_queues_share *s = &t->at[i]->shares.at[j];
            if (s->is_queue_group || s->group_id.n == 0 || get_by(added, s->group_id) != NULL)
                continue;
            set_by(added, s->group_id, json_null());
            (void)add_topic(c, t, s->group_id);
        }
    }
    json_decref(added);
}

/* Of the responses about one topic, the first has the most partitions. */
static int by_name(const void *left, const void *right)
{
    const struct describe_queues_topic *a = *(const struct describe_queues_topic *const *)left,
                                       *b = *(const struct describe_queues_topic *const *)right;
    int order = slice_compare(a->name, b->name);
    return order != 0 ? order : (a->partitions < b->partitions) - (a->partitions > b->partitions);
}

static void add_up_topics(struct census *c)
{
    size_t n = 0;
    for (uint32_t i = 0; i < c->brokers.n; i++)
        n += response_of(c, i) != NULL ? response_of(c, i)->topics.n : 0;
    const struct describe_queues_topic **all =
        (const struct describe_queues_topic **)calloc(n + 1, sizeof *all);
    ASSERT(all != NULL);
    n = 0;
    for (uint32_t i = 0; i < c->brokers.n; i++) {
        const struct describe_queues_response *a = response_of(c, i);
        for (uint32_t j = 0; a != NULL && j < a->topics.n; j++)
            if (a->topics.at[j].partitions > 0) all[n++] = &a->topics.at[j];
        for (uint32_t j = 0; a != NULL && j < a->partial_groups.n; j++)
            forget_counts(row_of(c, a->partial_groups.at[j], false), false);
    }
    qsort((void *)all, n, sizeof *all, by_name);
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && slice_equal(all[end]->name, all[first]->name)) end++;
        add_up_topic(c, &(struct topic_parts){ .at = &all[first], .n = end - first });
    }
    free((void *)all);
}

/* ---- step 4 ---- */

static void add_listed_groups(void *arg, int32_t broker,
                              const struct list_groups_group_array *groups)
{
    struct census *c = arg;
    for (uint32_t i = 0; i < groups->n; i++) {
        struct slice id = groups->at[i].group_id;
        struct slice queue = queue_name_before(id, SQS_GROUP_SUFFIX);
        if (queue.n > 0 && c->responses_n == 0) forget_counts(row_of(c, queue, true), false);
        if (queue.n == 0 && queue_name_before(id, REDRIVE_GROUP_SUFFIX).n == 0 &&
            get_by(c->queue_groups, id) == NULL)
            (void)row_of(c, id, false);
    }
}

/* It has no workers, and is shown as the subscriptions of its queue. */
static bool is_feed_group(const json_t *row)
{
    struct slice name = show_string(json_object_get(row, "queue"));
    return !queue_is_sqs(row) && queue_name_before(name, FEED_GROUP_SUFFIX).n > 0;
}

static json_t *finished_rows(struct census *c)
{
    json_t *rows = json_array();
    json_t *wanted = c->name != NULL ? show_text(slice_of_text(c->name)) : NULL;
    for (void *it = json_object_iter(c->rows); it != NULL;
         it = json_object_iter_next(c->rows, it)) {
        json_t *row = json_object_iter_value(it);
        if (wanted != NULL && !json_equal(wanted, json_object_get(row, "queue"))) continue;
        if (is_feed_group(row)) continue;
        if (c->may_miss_topics &&
            slice_equal_text(show_string(json_object_get(row, "type")), "share"))
            forget_counts(row, false);
        const json_t *target = json_object_get(row, "dead_letter_queue");
        if (json_is_string(target)) {
            json_t *held = get_by(c->held, show_string(target));
            json_object_set(row, "dead_letters", held != NULL ? held : json_null());
        }
        json_array_append(rows, row);
    }
    json_decref(wanted);
    return show_sorted(rows, "queue");
}

int queue_rows_get(struct cli *cli, struct brokers *b, const char *name, json_t **out)
{
    struct census c = { .cli = cli, .name = name };
    int failed = brokers_all(b, loop_now_ms(&cli->loop) + cli->timeout_ms, &cli->arena, &c.brokers);
    if (failed != CLI_DONE) return failed;
    c.requests = arena_array(&cli->arena, c.brokers.n + 1, sizeof *c.requests);
    ASSERT(c.requests != NULL);
    struct describe_queues_request q = { .name = slice_of_text(name) };
    ask_brokers(&c, b, &q);
    q.topics = further_topics(&c);
    if (q.topics.n > 0) ask_brokers(&c, b, &q);
    check_responses(&c);
    c.rows = json_object();
    c.held = json_object();
    c.queue_groups = json_object();
    add_up_topics(&c);
    struct err gap;
    struct group_listing listing = { .brokers = c.brokers,
                                     .type = "share",
                                     .request_ms = REQUEST_MS,
                                     .visit = add_listed_groups,
                                     .arg = &c };
    bool has_all_groups = groups_each(cli, b, &listing, &gap);
    *out = finished_rows(&c);
    json_decref(c.rows);
    json_decref(c.held);
    json_decref(c.queue_groups);
    if (has_all_groups || c.responses_n > 0 || json_array_size(*out) > 0) return CLI_DONE;
    json_decref(*out);
    return cli_fail(cli, CLI_TIMED_OUT, "cannot list the queues: %s", gap.text);
}

static bool has_text(const json_t *array, const char *text)
{
    for (size_t i = 0; i < json_array_size(array); i++)
        if (slice_equal_text(show_string(json_array_get(array, i)), text)) return true;
    return false;
}

json_t *queue_rows_dependents(struct cli *cli, const json_t *rows, const char *name)
{
    json_t *names = json_array();
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *other = cli_name(cli, tree_text(row, "queue"));
        const char *target = tree_text(row, "dead_letter_queue");
        if (target != NULL && strcmp(target, name) == 0)
            cli_warn(cli,
                     "%s is the dead-letter queue of %s, whose failed messages then cannot move; "
                     "give it another one with flotilla queue config",
                     name, other);
        else if (!queue_is_sqs(row) && has_text(json_object_get(row, "topics"), name))
            cli_warn(cli, "share group %s also reads %s, and loses its messages", other, name);
        else
            continue;
        json_array_append(names, json_object_get(row, "queue"));
        stakes_note(cli, arena_printf(&cli->arena, "dependent %s %s", name, other),
                    "%s depended on it", other);
    }
    return names;
}
