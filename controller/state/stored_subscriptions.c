#include "controller/state/stored_subscriptions.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/base/limits.h"
#include "common/base/siphash.h"
#include "common/base/text.h"
#include "controller/plan/mirror_steps.h"
#include "controller/state/applying.h"
#include "controller/state/query_mirrors.h"

#define SHOWN(slice) (int)(slice).n, (slice).n > 0 ? (const char *)(slice).at : ""

/* No list begins with a plus sign or has a line break. */
struct slice stored_subscriptions_encode(struct stored_subscriptions_change change, struct arena *a)
{
    return slice_of_text(
        arena_printf(a, "+%.*s\n%.*s", SHOWN(change.appended), SHOWN(change.subtracted)));
}

bool stored_subscriptions_decode(struct slice value, struct stored_subscriptions_change *out)
{
    const uint8_t *end = slice_take_prefix(&value, "+") ? memchr(value.at, '\n', value.n) : NULL;
    if (end == NULL) return false;
    out->appended = slice_take(&value, (size_t)(end - value.at));
    out->subtracted = slice_after(value, 1);
    return true;
}

enum status stored_subscriptions_result(struct slice list,
                                        struct stored_subscriptions_change change, struct arena *a,
                                        const char **out, struct err *why)
{
    enum status status =
        subscriptions_change(list, TOPIC_LIST_SUBTRACT, change.subtracted, a, out, why);
    if (status != STATUS_OK) return status;
    return subscriptions_change(slice_of_text(*out), TOPIC_LIST_APPEND, change.appended, a, out,
                                why);
}

/* ---- reading ---- */

/* With a null `out`, it only counts. */
static size_t find_subscribers(struct store *s, struct slice topic, struct arena *a,
                               struct subscribing_queue *out)
{
    size_t n = 0;
    if (store_feature_level(s) < FEATURE_LEVEL_8) return 0;
    struct sql q = SQL_QUERY(s,
                             "SELECT c.topic_id, t.name, c.value FROM topic_configs c"
                             " CROSS JOIN topics t USING (topic_id)"
                             " WHERE c.name = '" TOPIC_QUEUE_SUBSCRIPTIONS "'"
                             " AND instr(c.value, ?) > 0 AND t.state = 0 ORDER BY c.topic_id",
                             slice_is_null(topic) ? slice_of_text("") : topic);
    while (sql_row(&q)) {
        struct uuid id = sql_uuid(&q);
        struct slice name = sql_text(&q), list = sql_text(&q);
        if (!slice_is_null(topic) && !subscriptions_have(list, topic)) continue;
        if (out != NULL)
            out[n] = (struct subscribing_queue){ id, arena_slice(a, name), arena_slice(a, list) };
        n++;
    }
    sql_end(&q);
    return n;
}

size_t stored_subscribers_count(struct store *s, struct slice topic)
{
    return find_subscribers(s, topic, NULL, NULL);
}

struct subscribing_queues stored_subscribers(struct store *s, struct slice topic, struct arena *a)
{
    struct subscribing_queues all = { .n = stored_subscribers_count(s, topic) };
    if (all.n == 0) return all;
    all.at = arena_array(a, all.n, sizeof *all.at);
    ASSERT(all.at != NULL);
    all.n = find_subscribers(s, topic, a, all.at);
    return all;
}

struct subscribing_queues stored_subscribers_with_history(struct store *s, struct arena *a)
{
    struct subscribing_queues all = stored_subscribers(s, SLICE_NULL, a), kept = { .at = all.at };
    for (size_t i = 0; i < all.n; i++) {
        struct stored_mirror_topic *copy;
        if (memmem(all.at[i].list.at, all.at[i].list.n, "until=", strlen("until=")) == NULL)
            continue;
        ASSERT(query_mirror_topic(s, a, all.at[i].topic_id, &copy) == STATUS_OK);
        if (copy == NULL || !mirror_phase_is_copying(copy->phase)) kept.at[kept.n++] = all.at[i];
    }
    return kept;
}

struct slice stored_subscriptions_of(struct store *s, struct uuid queue_id, struct arena *a)
{
    struct sql q = SQL_QUERY(s,
                             "SELECT value FROM topic_configs WHERE topic_id = ?"
                             " AND name = '" TOPIC_QUEUE_SUBSCRIPTIONS "'",
                             queue_id);
    struct slice list = sql_row(&q) ? arena_slice(a, sql_text(&q)) : SLICE_NULL;
    sql_end(&q);
    return list;
}

static enum kafka_error admit(struct store *s, struct uuid queue_id, struct slice topic,
                              struct arena *a, struct err *why)
{
    struct topic_row source, queue;
    if (query_topic_by_name(s, a, topic, &source) != STATUS_OK || source.state != TOPIC_ACTIVE ||
        query_topic_by_id(s, a, queue_id, &queue) != STATUS_OK) {
        err_set(why, "Topic '%.*s' does not exist.", SHOWN(topic));
        return KAFKA_RESOURCE_NOT_FOUND;
    }
    if (uuid_equal(source.topic_id, queue_id) ||
        stored_subscriptions_of(s, source.topic_id, a).n > 0 ||
        stored_subscribers_count(s, slice_of_text(queue.name)) > 0) {
        err_set(why, "A topic cannot both subscribe to topics and feed queues.");
        return KAFKA_INVALID_CONFIG;
    }
    if (stored_subscribers_count(s, topic) < LIMIT_SUBSCRIPTIONS_PER_TOPIC) return KAFKA_NONE;
    err_set(why, "A topic can feed at most %d queues.", LIMIT_SUBSCRIPTIONS_PER_TOPIC);
    return KAFKA_POLICY_VIOLATION;
}

enum kafka_error stored_subscriptions_admit(struct store *s, struct uuid queue_id,
                                            struct slice topic, struct err *why)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* two names and a list */
    enum kafka_error error = admit(s, queue_id, topic, &arena, why);
    arena_close(&arena);
    return error;
}

/* ---- changing ---- */

static void put_list(struct applying *a, struct uuid queue_id, const char *list)
{
    if (list[0] == '\0')
        SQL_RUN(a->s,
                "DELETE FROM topic_configs WHERE topic_id = ?"
                " AND name = '" TOPIC_QUEUE_SUBSCRIPTIONS "'",
                queue_id);
    else
        SQL_RUN(a->s,
                "REPLACE INTO topic_configs (topic_id, name, value)"
                " VALUES (?, '" TOPIC_QUEUE_SUBSCRIPTIONS "', ?)",
                queue_id, slice_of_text(list));
    touch_topic(a, queue_id);
}

static void apply_change(struct applying *a, struct uuid queue_id,
                         struct stored_subscriptions_change change, struct arena *arena)
{
    struct slice before = stored_subscriptions_of(a->s, queue_id, arena);
    const char *after = "";
    struct err why;
    enum status status = stored_subscriptions_result(before, change, arena, &after, &why);
    if (status != STATUS_OK) {
        reject(a, status,
               status == STATUS_NOT_FOUND ? KAFKA_RESOURCE_NOT_FOUND : KAFKA_INVALID_CONFIG,
               "The subscriptions were changed in the meantime: %.200s.", why.text);
        return;
    }
    for (struct slice rest = slice_of_text(after), topic;
         subscriptions_next_topic(&rest, &topic);) {
        if (subscriptions_have(before, topic)) continue;
        enum kafka_error error = admit(a->s, queue_id, topic, arena, &why);
        if (error == KAFKA_NONE) continue;
        reject(a, STATUS_CONFLICT, error, "%.300s", why.text);
        return;
    }
    put_list(a, queue_id, after);
}

bool stored_subscriptions_apply_change(struct applying *a, struct uuid queue_id,
                                       const struct config_entry *c)
{
    struct stored_subscriptions_change change;
    if (!slice_equal_text(c->name, TOPIC_QUEUE_SUBSCRIPTIONS) ||
        !stored_subscriptions_decode(c->value, &change))
        return false;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to one list */
    apply_change(a, queue_id, change, &arena);
    arena_close(&arena);
    return true;
}

void stored_subscriptions_remove(struct applying *a, struct uuid queue_id, struct slice topic)
{
    struct arena arena;
    const char *rest;
    struct subscription_change item = { .to.topic = topic, .removal = SUBSCRIPTION_REMOVE_ALL };
    arena_init(&arena, SIZE_MAX); /* in proportion to one list */
    if (subscriptions_change(stored_subscriptions_of(a->s, queue_id, &arena), TOPIC_LIST_SUBTRACT,
                             slice_of_text(subscription_change_text(&item, &arena)), &arena, &rest,
                             NULL) == STATUS_OK)
        put_list(a, queue_id, rest);
    arena_close(&arena);
}

void stored_subscriptions_forget_topic(struct applying *a, struct uuid topic_id)
{
    struct arena arena;
    struct topic_row topic;
    arena_init(&arena, SIZE_MAX); /* the lists of the topic's subscribers */
    ASSERT(query_topic_by_id(a->s, &arena, topic_id, &topic) == STATUS_OK);
    struct slice name = slice_of_text(topic.name);
    struct subscribing_queues queues = stored_subscribers(a->s, name, &arena);
    struct text former = { 0 };
    for (size_t i = 0; i < queues.n; i++) {
        stored_subscriptions_remove(a, queues.at[i].topic_id, name);
        if (i < FORMER_SUBSCRIBERS_MAX)
            text_add(&former, "%s%.*s", i > 0 ? ";" : "", SHOWN(queues.at[i].name));
    }
    if (former.n > 0)
        SQL_RUN(a->s,
                "REPLACE INTO topic_configs (topic_id, name, value)"
                " VALUES (?, '" FORMER_SUBSCRIBERS_SETTING "', ?)",
                topic_id, slice_of(former.at, former.n));
    text_close(&former);
    arena_close(&arena);
}

/* ---- losses ---- */

/* The name goes on with the cause and the topic's id. The value is "RECORDS,NOTED_MS,TOPIC", with
 * one more than the records. A group's note has the group and its hash instead of the topic. */
#define LOSS_PREFIX KEPT_SETTING_PREFIX "loss."

struct config_entry subscription_loss_entry(const struct subscription_loss *loss, struct arena *a)
{
    char id[UUID_HEX_SIZE];
    bool is_of_group = loss->cause == SUBSCRIPTION_LOSS_UNFINISHED;
    struct slice subject = is_of_group ? loss->group : loss->topic;
    if (is_of_group)
        snprintf(id, sizeof id, "%016" PRIx64, siphash(&(struct siphash_secret){ 0 }, subject).low);
    else
        uuid_to_hex(loss->topic_id.bytes, id);
    return (struct config_entry){
        slice_of_text(arena_printf(a, LOSS_PREFIX "%d%s", (int)loss->cause, id)),
        slice_of_text(arena_printf(a, "%" PRId64 ",%" PRId64 ",%.*s", loss->records + 1,
                                   loss->noted_ms, SHOWN(subject))),
    };
}

static bool parse_loss(struct slice name, struct slice value, struct arena *a,
                       struct subscription_loss *out)
{
    struct slice subject = value;
    for (int commas = 0; commas < 2 && subject.n > 0; subject = slice_after(subject, 1))
        commas += subject.at[0] == ',';
    if (subject.n == 0 || !slice_take_prefix(&name, LOSS_PREFIX) || name.n == 0) return false;
    out->cause = (enum subscription_loss_cause)(name.at[0] - '0');
    out->records = subscription_offset(value, 0) - 1;
    out->noted_ms = subscription_offset(value, 1);
    if (out->cause == SUBSCRIPTION_LOSS_UNFINISHED) {
        out->group = arena_slice(a, subject);
        out->topic = out->queue;
        out->topic_id = out->queue_id;
        return true;
    }
    out->topic = arena_slice(a, subject);
    return uuid_from_hex(slice_after(name, 1), out->topic_id.bytes);
}

struct subscription_losses stored_subscription_losses(struct store *s, struct arena *a)
{
    ARRAY_OF(struct subscription_loss) found = { 0 };
    if (store_feature_level(s) < FEATURE_LEVEL_8) return (struct subscription_losses){ 0 };
    struct sql q =
        SQL_QUERY(s, "SELECT c.topic_id, t.name, c.name, c.value FROM topic_configs c"
                     " INDEXED BY topic_configs_by_losses CROSS JOIN topics t USING (topic_id)"
                     " WHERE c.name GLOB '" LOSS_PREFIX "*' AND t.state = 0"
                     " ORDER BY c.topic_id, c.name");
    while (sql_row(&q)) {
        struct subscription_loss loss = { .queue_id = sql_uuid(&q) };
        loss.queue = arena_slice(a, sql_text(&q));
        struct slice name = sql_text(&q), value = sql_text(&q);
        if (parse_loss(name, value, a, &loss)) ARRAY_APPEND(&found, loss);
    }
    sql_end(&q);
    struct subscription_losses all = { arena_array(a, found.n, sizeof *all.at), found.n };
    for (size_t i = 0; i < all.n; i++) all.at[i] = found.at[i];
    ARRAY_FREE(&found);
    return all;
}
