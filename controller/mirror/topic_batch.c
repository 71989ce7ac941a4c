/* 1. Request the topics' effective settings from the source.
 * 2. Plan each topic against the tables as they are now.
 * 3. Place the new partitions, and propose all commands at once.
 *
 * A topic is created together with its settings, so the local defaults never apply to its records. A
 * failure becomes the topic's reason, and a later comparison tries again. */
#include "controller/mirror/topic_batch.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "controller/mirror/queue_plan.h"
#include "controller/mirror/source_probe.h"
#include "controller/mirror/topic_plan.h"
#include "controller/state/former_topics.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

struct topic_change {
    struct topic_batch *batch;
    struct slice name;
    struct metadata_command command;
    struct command_op op;
    bool is_proposing;
};

static void finish(struct topic_batch *b)
{
    b->changes_n = 0;
    arena_close(&b->arena);
    b->cb(b);
}

void topic_batch_abandon(struct topic_batch *b)
{
    for (size_t i = 0; i < b->changes_n; i++)
        if (b->changes[i].is_proposing) command_forget(&b->changes[i].op);
    b->changes_n = 0;
    arena_close(&b->arena);
}

static void refuse(struct topic_batch *b, struct slice name, const char *why)
{
    struct watched_topic *t = mirror_watch_find(b->watch, name);
    if (t != NULL) watched_topic_set_reason(t, MIRROR_REASON_TOPIC_REFUSED, why);
}

static bool is_staging(const struct mirror_watch *w, const char *name)
{
    const struct kafka_topic *source =
        kafka_metadata_topic(kafka_client_metadata(w->client), slice_of_text(name));
    return source != NULL && is_staging_topic(source->id);
}

/* ---- 3 ---- */

static void record(const struct topic_change *c)
{
    struct mirror_watch *w = c->batch->watch;
    const char *api = "IncrementalAlterConfigs", *what = "mirror topic's settings changed";
    char detail[32] = "settings";
    if (c->command.kind != METADATA_COMMAND_SET_TOPIC_CONFIGS) {
        bool is_new = c->command.kind == METADATA_COMMAND_CREATE_TOPIC;
        api = is_new ? "CreateTopics" : "CreatePartitions";
        what = is_new ? "mirror topic created" : "mirror topic grown";
        snprintf(detail, sizeof detail, "new_partitions=%u", c->op.applied.partitions);
        w->all->opts.on_created(w->all->opts.owner, &c->op.applied);
    }
    TRACE_INFO(w->env->trace, "%s mirror=%s topic=%.*s", what, w->name, (int)c->name.n,
               (const char *)c->name.at);
    mirror_watch_audit(w, api, ACL_RESOURCE_TOPIC, c->name, detail);
}

static void on_applied(struct command_op *op, enum status result)
{
    struct topic_change *c = CONTAINER_OF(op, struct topic_change, op);
    struct topic_batch *b = c->batch;
    c->is_proposing = false;
    /* A staging topic may have grown with its target meanwhile. */
    if (result != STATUS_OK || (c->command.kind == METADATA_COMMAND_CREATE_PARTITIONS &&
                                op->applied.status == STATUS_CONFLICT)) {
        b->is_incomplete = true;
    } else if (op->applied.status != STATUS_OK) {
        refuse(b, c->name, op->applied.text);
    } else {
        b->has_changed = true;
        record(c);
    }
    if (--b->proposing == 0) finish(b);
}

static void propose(struct topic_change *c)
{
    c->is_proposing = true;
    c->batch->proposing++;
    c->op.cb = on_applied;
    mirror_watch_propose(c->batch->watch, &c->op, &c->command);
}

/* `placements` has one element for each change that creates partitions, in the same order. */
static void propose_all(struct topic_batch *b, const struct topic_placement *placements)
{
    for (struct topic_change *c = b->changes; c < b->changes + b->changes_n; c++) {
        if (c->command.kind == METADATA_COMMAND_SET_TOPIC_CONFIGS) {
            propose(c);
            continue;
        }
        const struct topic_placement *p = placements++;
        if (c->command.kind == METADATA_COMMAND_CREATE_TOPIC) {
            c->command.create_topic.replication_wish = p->replication_wish;
            c->command.create_topic.partitions = p->places;
        } else {
            c->command.create_partitions.partitions = p->places;
        }
        if (p->is_early)
            b->is_incomplete = true;
        else if (p->is_placed)
            propose(c);
        else
            refuse(b, c->name, p->err.text);
    }
}

/* ---- 2 ---- */

struct planning {
    struct topic_batch *batch;
    struct topic_config defaults;
    struct topic_placement *placements;
    size_t placements_n;
};

static struct topic_config local_defaults(struct topic_batch *b)
{
    struct topic_config defaults = topic_config_default();
    struct config_rows rows;
    ASSERT(query_cluster_configs(mirror_watch_store(b->watch), &b->arena, &rows) == STATUS_OK);
    for (size_t i = 0; i < rows.n; i++) {
        const struct topic_option *option = topic_option_of_broker(slice_of_text(rows.at[i].name));
        if (option != NULL)
            topic_config_apply(&defaults, slice_of_text(option->name),
                               slice_of_text(rows.at[i].value));
    }
    return defaults;
}

static struct metadata_command *add_change(struct planning *p, struct slice name,
                                           enum metadata_command_kind kind)
{
    struct topic_change *c = &p->batch->changes[p->batch->changes_n++];
    c->batch = p->batch;
    c->name = name;
    c->command.kind = kind;
    return &c->command;
}

static void plan_creation(struct planning *p, struct slice name, const struct kafka_topic *source,
                          const struct config_entry_array *settings)
{
    struct mirror_watch *w = p->batch->watch;
    struct metadata_command_create_topic *x =
        &add_change(p, name, METADATA_COMMAND_CREATE_TOPIC)->create_topic;
    const struct mirror_recopied_topic *before =
        former_topics_predecessor(&w->row.stored, mirror_watch_store(w), &p->batch->arena, name);
    uint8_t random[16];
    env_random(w->env, random, sizeof random);
    metadata_command_create_topic_init(x);
    x->topic_id = uuid_from_random(random);
    if (is_staging_topic(source->id)) x->topic_id = staging_topic_id(x->topic_id);
    x->name = name;
    x->created_ms = env_wall_ms(w->env);
    x->configs = *settings;
    x->mirror = slice_of_text(w->name);
    x->mirror_since_version = w->row.stored.since_version;
    x->source_topic_id = source->id;
    p->placements[p->placements_n++] = (struct topic_placement){
        .topic_id = x->topic_id,
        .replication_wish =
            before != NULL ? before->replication_wish : w->row.stored.replication_factor,
        .partitions = (int32_t)source->partitions_n,
    };
}

static void plan_update(struct planning *p, struct slice name, const struct mirror_topic_row *row,
                        const struct kafka_topic *source, const struct config_entry_array *settings)
{
    if (settings->n > 0)
        add_change(p, name, METADATA_COMMAND_SET_TOPIC_CONFIGS)->set_topic_configs =
            (struct metadata_command_set_topic_configs){ row->topic_id, *settings };
    if (source->partitions_n <= (uint32_t)row->partitions) return;
    add_change(p, name, METADATA_COMMAND_CREATE_PARTITIONS)->create_partitions =
        (struct metadata_command_create_partitions){ .topic_id = row->topic_id,
                                                     .partitions_before = row->partitions };
    p->placements[p->placements_n++] = (struct topic_placement){
        .topic_id = row->topic_id,
        .partitions_before = row->partitions,
        .partitions = (int32_t)source->partitions_n,
    };
}

static bool are_settings_given(struct watched_topic *t, const struct describe_configs_result *r)
{
    char text[256], why[384];
    if (r != NULL && r->error_code == 0 && r->configs.n > 0) return true;
    if (r != NULL && r->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        watched_topic_set_reason(t, MIRROR_REASON_SOURCE_DENIED,
                                 "the source denies DescribeConfigs on the topic");
        return false;
    }
    if (r != NULL && r->error_code != 0)
        snprintf(why, sizeof why, "DescribeConfigs failed with error %d: %s", r->error_code,
                 kafka_source_text(r->error_message, text, sizeof text));
    else
        snprintf(why, sizeof why, "the source reports no settings for the topic");
    watched_topic_set_reason(t, MIRROR_REASON_SOURCE_UNREACHABLE, why);
    return false;
}

/* Kafka does not list log.retention.hours among the synonyms of retention.ms. The default behind a
 * topic's own value therefore comes from the topics that have none. */
static void note_default_retention(struct mirror_watch *w, const struct describe_configs_result *r)
{
    for (uint32_t i = 0; i < r->configs.n; i++) {
        const struct describe_configs_config *c = &r->configs.at[i];
        if (slice_equal_text(c->name, "retention.ms") && c->value.n > 0 &&
            source_setting_of(c->name, c->value, c->source).is_inherited)
            slice_to_text(c->value, w->default_retention_ms, sizeof w->default_retention_ms);
    }
}

/* False if a broker has not reported its default, or has another one. */
static bool is_default_of_all_brokers(const struct mirror_watch *w, const struct mirror_setting *s)
{
    size_t n = broker_reports_count(w->all->reports), agreeing = 0;
    for (size_t i = 0; i < n; i++) {
        const struct mirror_report_response *report = broker_reports_at(w->all->reports, i);
        for (uint32_t k = 0; report != NULL && k < report->topic_defaults.n; k++)
            agreeing += slice_equal_text(report->topic_defaults.at[k].name, s->option->name) &&
                        slice_equal_text(report->topic_defaults.at[k].value, s->inherited);
    }
    return n > 0 && agreeing == n;
}

/* A topic that returns to its own cluster follows that cluster's defaults again, wherever that changes
 * no value now. A stored default would outlast a later change of the brokers' files. */
static void release_defaults(const struct mirror_watch *w, struct mirror_settings *wanted)
{
    for (struct mirror_setting *s = wanted->copied; s < wanted->copied + wanted->copied_n; s++)
        if (s->inherited != NULL && is_default_of_all_brokers(w, s)) s->inherited = NULL;
}

/* Leaves out the settings that an older broker of this cluster would ignore, until the upgrade is
 * finalized. */
static void withhold_new_settings(int32_t feature_level, struct watched_topic *t,
                                  struct mirror_settings *wanted)
{
    size_t n = 0;
    for (size_t i = 0; i < wanted->copied_n; i++) {
        const struct mirror_setting s = wanted->copied[i];
        int32_t needed = topic_value_feature_level(s.option, s.value);
        if (needed <= feature_level) {
            wanted->copied[n++] = s;
        } else if (strcmp(s.value, s.option->preset) != 0) {
            text_list_add(&t->skipped_settings, "%s=%s: it needs feature level %d", s.option->name,
                          s.value, needed);
        }
    }
    wanted->copied_n = n;
}

static enum status plan_settings(struct planning *p, struct watched_topic *t,
                                 const struct mirror_topic_row *row,
                                 const struct describe_configs_result *r,
                                 struct config_entry_array *out, struct err *err)
{
    struct arena *a = &p->batch->arena;
    struct source_setting *source = arena_array(a, r->configs.n, sizeof *source);
    struct mirror_settings wanted;
    struct config_rows stored = { .n = 0 };
    ASSERT(source != NULL);
    for (uint32_t i = 0; i < r->configs.n; i++) {
        const struct describe_configs_config *c = &r->configs.at[i];
        source[i] = source_setting_of(c->name, c->value, c->source);
        for (uint32_t j = 0; j < c->synonyms.n; j++) {
            const struct describe_configs_synonym *y = &c->synonyms.at[j];
            source_setting_add_synonym(&source[i], source_setting_of(y->name, y->value, y->source));
        }
        if (slice_equal_text(c->name, "retention.ms") && slice_is_null(source[i].default_value))
            source[i].default_value = slice_of_text(p->batch->watch->default_retention_ms);
    }
    const struct mirror_watch *w = p->batch->watch;
    struct settings_source from = { .is_flotilla = source_kind_of(w->client) == SOURCE_IS_FLOTILLA,
                                    .copies_schemas = w->row.stored.first_copied_id != 0 };
    ASSERT(mirror_settings_plan(source, r->configs.n, &p->defaults, from, a, &wanted));
    if (p->batch->watch->row.stored.is_reverse && row != NULL &&
        row->stored.phase == MIRROR_PHASE_PROMOTING)
        release_defaults(p->batch->watch, &wanted);
    text_list_clear(&t->skipped_settings);
    withhold_new_settings(store_feature_level(mirror_watch_store(p->batch->watch)), t, &wanted);
    for (size_t i = 0; i < wanted.skipped_n; i++)
        text_list_add(&t->skipped_settings, "%s", wanted.skipped[i]);
    if (row != NULL)
        ASSERT(query_topic_configs(mirror_watch_store(p->batch->watch), a, row->topic_id,
                                   &stored) == STATUS_OK);
    enum status status = topic_plan_settings(&wanted, &stored, &p->defaults, a, out, err);
    if (status != STATUS_OK) return status;
    if (row == NULL)
        topic_plan_inherit(&wanted,
                           former_topics_predecessor(&w->row.stored, mirror_watch_store(w), a,
                                                     slice_of_text(t->name)),
                           out);
    if (is_staging(w, t->name))
        return queue_plan_staging(row != NULL ? row->stored.phase : w->row.stored.phase,
                                  &r->configs, &stored, a, out, err);
    struct tiering_copy tiering = { .stated = wanted.tiering,
                                    .is_untiered_by_cluster = wanted.is_untiered_by_cluster,
                                    .has_bucket = w->all->opts.node->bucket != NULL,
                                    .is_reverse = w->row.stored.is_reverse,
                                    .feature_level = store_feature_level(mirror_watch_store(w)) };
    if (!topic_plan_tiering(tiering, &stored, out))
        text_list_add(&t->skipped_settings,
                      "remote.storage.enable=true: the copy sets it to false");
    return STATUS_OK;
}

static void plan_topic(struct planning *p, struct slice name,
                       const struct describe_configs_result *r)
{
    struct mirror_watch *w = p->batch->watch;
    struct watched_topic *t = mirror_watch_find(w, name);
    const struct mirror_topic_row *row = mirror_watch_row(w, name);
    const struct kafka_topic *source = kafka_metadata_topic(kafka_client_metadata(w->client), name);
    if (t == NULL || source == NULL ||
        (row != NULL ? !mirror_phase_is_copying(row->stored.phase)
                     : !topic_plan_wants(&w->row.stored, source)))
        return;
    t->described_ms = env_now_ms(w->env);
    if (!are_settings_given(t, r)) return;
    struct config_entry_array settings;
    struct err err = { { 0 } };
    if (plan_settings(p, t, row, r, &settings, &err) != STATUS_OK) {
        refuse(p->batch, name, err.text);
        return;
    }
    watched_topic_set_reason(t, MIRROR_REASON_NONE, NULL);
    if (row == NULL)
        plan_creation(p, name, source, &settings);
    else
        plan_update(p, name, row, source, &settings);
}

static const struct describe_configs_result *result_of(const struct describe_configs_response *a,
                                                       struct slice name)
{
    for (uint32_t i = 0; i < a->results.n; i++)
        if (a->results.at[i].type == CONFIG_RESOURCE_TOPIC &&
            slice_equal(a->results.at[i].name, name))
            return &a->results.at[i];
    return NULL;
}

static void plan(struct topic_batch *b, const struct describe_configs_response *a)
{
    const struct mirroring_opts *opts = &b->watch->all->opts;
    uint32_t n = b->request.resources.n;
    struct planning p = { .batch = b,
                          .defaults = local_defaults(b),
                          .placements = arena_array(&b->arena, n, sizeof *p.placements) };
    b->changes = arena_array(&b->arena, 2 * (size_t)n, sizeof *b->changes);
    ASSERT(p.placements != NULL && b->changes != NULL);
    for (uint32_t i = 0; i < a->results.n; i++) note_default_retention(b->watch, &a->results.at[i]);
    for (uint32_t i = 0; i < n; i++) {
        struct slice name = b->request.resources.at[i].name;
        plan_topic(&p, name, result_of(a, name));
    }
    if (p.placements_n > 0) opts->place(opts->owner, &b->arena, p.placements, p.placements_n);
    propose_all(b, p.placements);
}

/* ---- 1 ---- */

static void on_described(struct kafka_call *call, enum status result, void *response)
{
    struct topic_batch *b = CONTAINER_OF(call, struct topic_batch, call);
    struct mirror_watch *w = b->watch;
    mirroring_load(w->all);
    b->is_incomplete = result != STATUS_OK || w->is_closing || w->row.stored.is_paused;
    for (uint32_t i = 0; result != STATUS_OK && i < b->request.resources.n; i++) {
        struct watched_topic *t = mirror_watch_find(w, b->request.resources.at[i].name);
        if (t != NULL)
            watched_topic_set_reason(t, MIRROR_REASON_SOURCE_UNREACHABLE, call->err.text);
    }
    if (!b->is_incomplete) plan(b, response);
    if (b->proposing == 0) finish(b);
}

void topic_batch_start(struct topic_batch *b, struct mirror_watch *w, const char *const *names,
                       size_t n)
{
    ASSERT(n > 0 && n <= TOPIC_BATCH_MAX);
    *b = (struct topic_batch){ .cb = b->cb, .watch = w };
    arena_init(&b->arena, SIZE_MAX); /* the size of a response bounds it */
    describe_configs_request_init(&b->request);
    b->request.include_synonyms = true;
    ASSERT(describe_configs_resource_array_init(&b->request.resources, &b->arena, (uint32_t)n));
    for (size_t i = 0; i < n; i++) {
        b->request.resources.at[i].type = CONFIG_RESOURCE_TOPIC;
        b->request.resources.at[i].name = slice_of_text(names[i]);
        b->request.resources.at[i].keys.is_null = true;
        if (is_staging(w, names[i]))
            b->request.resources.at[i].keys = queue_plan_keys(ACL_RESOURCE_TOPIC, &b->arena);
    }
    b->call = (struct kafka_call){ .api_key = API_DESCRIBE_CONFIGS,
                                   .request = &b->request,
                                   .cb = on_described };
    kafka_call_start(w->client, &b->call);
}
