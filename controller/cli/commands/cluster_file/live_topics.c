/* Reads the topics, and tells the queues and their parts from the others. */
#include "common/base/order.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

/* A topic and a queue share their names, so what hides one hides the other. */
static void note_unknown(struct live_reading *r, struct slice name, const char *reason)
{
    live_note(r->live->unknown[DECLARED_TOPIC], name, reason);
    live_note(r->live->unknown[DECLARED_QUEUE], name, reason);
}

static void note_taken(struct live_reading *r, struct slice name, const char *reason)
{
    live_note(r->live->conflicts[DECLARED_TOPIC], name, reason);
    live_note(r->live->conflicts[DECLARED_QUEUE], name, reason);
}

/* ---- one topic ---- */

const char *live_topic_refusal(struct live_reading *r, const struct topic_option *option,
                               struct slice value)
{
    struct topic_value parsed;
    struct err err;
    if (r->live->is_flotilla || slice_is_null(value)) return NULL;
    if (option == NULL) return "Flotilla has no such setting";
    if (topic_value_parse(option, value, &parsed, &err) == STATUS_OK) return NULL;
    return arena_printf(r->arena, "%s", err.text);
}

/* What the files give for the topic's setting, or NULL. */
static const char *wanted_setting(const struct live_reading *r, const char *topic, const char *name)
{
    const struct declaration *wanted =
        r->files != NULL ? declarations_find(r->files, DECLARED_TOPIC, topic) : NULL;
    return wanted != NULL ? declared_text(&wanted->settings, name, NULL) : NULL;
}

/* Every staging topic is created with these settings. A file may repeat them, and need not. */
static bool is_implied(const struct live_reading *r, const char *topic, struct slice setting)
{
    const char *name, *value;
    for (size_t i = 0; staging_topic_fixed_setting(i, &name, &value); i++)
        if (slice_equal_text(setting, name)) return wanted_setting(r, topic, name) == NULL;
    return false;
}

static void put_settings(struct live_reading *r, struct declaration *d,
                         const struct topic_settings *topic)
{
    bool is_staging = inventory_setting(topic, STAGING_DELIVER_TO).n > 0;
    for (const struct source_setting *s = topic->at; s < topic->at + topic->n; s++) {
        if (s->is_inherited || slice_equal_text(s->name, TOPIC_QUEUE_SUBSCRIPTIONS) ||
            slice_equal_text(s->name, SNS_SETTING_CREATED) ||
            (is_staging && is_implied(r, d->name, s->name)))
            continue;
        if (slice_equal_text(s->name, STAGING_DELIVER_TO))
            live_put(r, &d->options, "deliver-to", arena_text(r->arena, s->value));
        else if (slice_equal_text(s->name, STAGING_CHECK_TOPIC))
            live_put(r, &d->options, "check-topic", arena_text(r->arena, s->value));
        else
            live_put_setting(r, d, s->name, s->value,
                             live_topic_refusal(r, topic_option_find(s->name), s->value));
    }
}

/* This setting makes a topic an SNS topic. Its value is the time of the creation, which differs
 * between clusters and cannot change, so any value in the files counts as equal. */
static void put_sns_mark(struct live_reading *r, struct declaration *d)
{
    const char *wanted = wanted_setting(r, d->name, SNS_SETTING_CREATED);
    live_put(r, &d->settings, SNS_SETTING_CREATED, wanted != NULL ? wanted : "1");
}

static void declare_topic(struct live_reading *r, const struct topic_settings *topic,
                          const struct topic_config *config)
{
    uint32_t partitions = remote_topic(&r->remote, topic->topic)->partitions.n;
    struct declaration *d = live_declare(r, DECLARED_TOPIC, arena_text(r->arena, topic->topic));
    live_put(r, &d->options, "partitions", arena_printf(r->arena, "%u", partitions));
    put_settings(r, d, topic);
    if (config->sns_created_ms != 0) put_sns_mark(r, d);
}

static void take_topic(struct live_reading *r, const struct topic_settings *topic)
{
    json_t **conflicts = r->live->conflicts;
    if (topic->failure != NULL) {
        note_unknown(r, topic->topic, topic->failure);
        return;
    }
    struct topic_config config = inventory_config(topic);
    bool is_queue = config.queue_group[0] != '\0';
    if (is_queue) live_declare_queue(r, topic, &config);
    if (is_queue && config.sqs_created_ms != 0) {
        live_remark_queue(r, topic);
        live_note(conflicts[DECLARED_TOPIC], topic->topic, "it is an SQS queue");
        live_note(conflicts[DECLARED_GROUP], slice_of_text(config.queue_group),
                  "it is part of an SQS queue");
    } else if (!is_queue && inventory_setting(topic, SQS_SETTING_CREATING).n > 0) {
        /* As a queue it is absent, and creating it resumes the interrupted creation. */
        live_note(conflicts[DECLARED_TOPIC], topic->topic, "it is an unfinished SQS queue");
    } else {
        declare_topic(r, topic, &config);
        if (!is_queue)
            live_note(conflicts[DECLARED_QUEUE], topic->topic, "it is a topic, and no SQS queue");
    }
}

/* The responses list every setting of every topic, so they are not kept. */
static void read_batch(struct live_reading *r, const struct slice *names, size_t n)
{
    struct topic_settings topics[LIVE_BATCH_MAX];
    struct arena scratch;
    arena_init(&scratch, MIRROR_ARENA_BYTES);
    for (size_t i = 0; i < n; i++) topics[i] = (struct topic_settings){ .topic = names[i] };
    inventory_settings(&r->remote, topics, n, &scratch);
    for (size_t i = 0; i < n; i++) take_topic(r, &topics[i]);
    arena_close(&scratch);
}

/* ---- which topics ---- */

static void add_name(live_names *names, struct slice name)
{
    if (topic_name_is_valid(name)) ARRAY_APPEND(names, name);
}

static void add_names_of(live_names *names, const struct declaration *d)
{
    static const char *const references[] = { "deliver-to", "check-topic", "dead-letters" };
    struct slice name = slice_of_text(d->name);
    add_name(names, name);
    if (d->kind == DECLARED_GROUP) add_name(names, queue_name_before(name, SQS_GROUP_SUFFIX));
    if (d->topic != NULL) add_name(names, slice_of_text(d->topic));
    for (size_t i = 0; i < sizeof references / sizeof *references; i++)
        add_name(names, slice_of_text(declared_text(&d->options, references[i], "")));
}

/* A broker lists only the topics that the caller may describe, and the controllers list all. */
static void add_hidden_names(struct live_reading *r, live_names *names)
{
    struct cluster_status_response all;
    if (!topic_status_of_controllers(r->cli, NULL, &all)) {
        r->live->unlisted[DECLARED_TOPIC] =
            "some may be hidden from you; only the controllers list those, which needs Describe on the cluster";
        return;
    }
    for (uint32_t i = 0; i < all.partitions.n; i++) {
        const struct cluster_status_partition *p = &all.partitions.at[i];
        if (p->partition == 0 && !p->is_deleting && remote_topic(&r->remote, p->topic) == NULL &&
            inventory_is_copied(&r->selection, &(struct metadata_topic_result){ .name = p->topic }))
            ARRAY_APPEND(names, p->topic);
    }
}

static live_names names_in_scope(struct live_reading *r)
{
    static const enum declaration_kind kinds[] = { DECLARED_TOPIC, DECLARED_QUEUE,
                                                   DECLARED_SUBSCRIPTION, DECLARED_GROUP };
    const struct metadata_topic_result_array *listed = &r->remote.metadata.topics;
    live_names names = { 0 };
    for (size_t k = 0; r->files != NULL && k < sizeof kinds / sizeof *kinds; k++)
        for (size_t i = 0; i < r->files->of[kinds[k]].n; i++)
            add_names_of(&names, r->files->of[kinds[k]].at[i]);
    for (uint32_t i = 0; r->has_selection && i < listed->n; i++)
        if (inventory_is_copied(&r->selection, &listed->at[i]))
            ARRAY_APPEND(&names, listed->at[i].name);
    for (size_t kind = DECLARED_TOPIC; r->previous != NULL && kind <= DECLARED_QUEUE; kind++)
        for (size_t i = 0; i < r->previous->of[kind].n; i++)
            add_name(&names, slice_of_text(r->previous->of[kind].at[i]->name));
    live_names_sort(&names);
    return names;
}

/* The listing leaves out the topics that the caller may not describe, so this asks by name. */
static const struct metadata_response *ask_for_unlisted(struct live_reading *r, struct err *err)
{
    static const struct metadata_response none = { 0 };
    live_names names = names_in_scope(r);
    if (r->files == NULL && r->live->is_flotilla) add_hidden_names(r, &names);
    live_names_sort(&names);
    size_t n = 0;
    for (size_t i = 0; i < names.n; i++)
        if (remote_topic(&r->remote, names.at[i]) == NULL) names.at[n++] = names.at[i];
    const struct metadata_response *named =
        n > 0 ? inventory_topics_named(&r->remote, names.at, n, r->arena, err) : &none;
    ARRAY_FREE(&names);
    return named;
}

/* A new topic is not listed until its partitions have leaders. */
static bool awaits_leaders(const struct metadata_response *named)
{
    for (uint32_t i = 0; i < named->topics.n; i++)
        if (named->topics.at[i].error_code == KAFKA_LEADER_NOT_AVAILABLE) return true;
    return false;
}

static bool has_unlisted_topic(const struct live_reading *r, const struct metadata_response *named)
{
    for (uint32_t i = 0; i < named->topics.n; i++)
        if (named->topics.at[i].error_code == 0 &&
            remote_topic(&r->remote, named->topics.at[i].name) == NULL)
            return true;
    return false;
}

/* An overlapping run can create a topic after the listing, which is then read again from the brokers
 * in turn. An export need not have such a topic. */
static int find_hidden(struct live_reading *r)
{
    enum { PAUSE_MS = 250, LEADERS_MS = 10000 };
    struct err err;
    struct loop *loop = &r->cli->loop;
    const struct metadata_response *named;
    uint64_t until_ms = loop_now_ms(loop) + min_u64(r->cli->timeout_ms, LEADERS_MS);
    for (;; loop_pause(loop, PAUSE_MS)) {
        named = ask_for_unlisted(r, &err);
        if (named == NULL) return cli_fail(r->cli, CLI_TIMED_OUT, "cannot read %s", err.text);
        if (r->files == NULL || !awaits_leaders(named) || loop_now_ms(loop) >= until_ms) break;
    }
    for (uint32_t n = r->remote.metadata.brokers.n;
         r->files != NULL && n > 0 && has_unlisted_topic(r, named); n--)
        if (remote_refresh(&r->remote, &err) != STATUS_OK)
            return cli_fail(r->cli, CLI_TIMED_OUT, "cannot read %s", err.text);
    for (uint32_t i = 0; i < named->topics.n; i++) {
        int16_t code = named->topics.at[i].error_code;
        if (code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || (code == 0 && r->files == NULL) ||
            remote_topic(&r->remote, named->topics.at[i].name) != NULL)
            continue;
        note_unknown(r, named->topics.at[i].name,
                     code == 0 ? "the brokers disagree on whether it exists; try again"
                     : code == KAFKA_TOPIC_AUTHORIZATION_FAILED
                         ? "reading it needs Describe and DescribeConfigs on the topic"
                         : live_explain(r, code, SLICE_NULL));
    }
    return CLI_DONE;
}

int live_read_topics(struct live_reading *r)
{
    int result = find_hidden(r);
    if (result != CLI_DONE) return result;
    live_names names = names_in_scope(r), listed = { 0 };
    for (size_t i = 0; i < names.n; i++) {
        const struct metadata_topic_result *t = remote_topic(&r->remote, names.at[i]);
        if (t == NULL) continue;
        if (mirror_topic_is_internal(t->name, t->is_internal))
            note_taken(r, t->name, "it is an internal topic");
        else if (is_staging_topic(t->topic_id) && slice_has_suffix(t->name, SQS_STAGING_SUFFIX))
            note_taken(r, t->name, "it is part of an SQS queue");
        else
            ARRAY_APPEND(&listed, t->name);
    }
    for (size_t first = 0; first < listed.n; first += LIVE_BATCH_MAX)
        read_batch(r, listed.at + first, min_u64(LIVE_BATCH_MAX, listed.n - first));
    ARRAY_FREE(&names);
    ARRAY_FREE(&listed);
    return CLI_DONE;
}
