#include "controller/restore/topic_choice.h"

#include "common/config/file_option.h"
#include "common/config/internal_topic.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "controller/reconcile/missed_changes.h"
#include "controller/remote/purger.h"
#include "controller/state/kept_parts.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/remote_purges.h"
#include "controller/state/stored_subscriptions.h"
#include "controller/state/topic_defaults.h"
#include "proto/config_entries.h"

enum { NAMESAKES_MAX = 8 };

struct choosing {
    const struct cluster_restore_opts *opts;
    struct store *store;
    const struct restore_cluster_topic_choice *asked;
    bool is_forced, skips_gaps;
    struct arena *arena;
    struct err *err;
    struct topic_choice *out;
};

static enum status refuse(const struct choosing *c, enum status why, const char *text)
{
    err_set(c->err, "%s", text);
    return why;
}

/* ---- a new topic ---- */

static enum status find_source(const struct choosing *c, struct uuid *out)
{
    struct uuid ids[NAMESAKES_MAX + 1];
    struct topic_row live;
    size_t n = query_remote_purges_named(c->store, c->asked->name, ids, NAMESAKES_MAX);
    if (query_topic_by_name(c->store, c->arena, c->asked->name, &live) == STATUS_OK)
        ids[n++] = live.topic_id;
    if (n == 0)
        return refuse(c, STATUS_NOT_FOUND,
                      "no such topic exists, or was deleted within remote.keep_deleted_topics");
    *out = ids[0];
    if (n == 1) return STATUS_OK;
    const char *text =
        "several topics have had that name; choose one with --topic-id (oldest first):";
    for (size_t i = 0; i < n; i++) {
        char id[UUID_TEXT_SIZE];
        uuid_to_text(ids[i], id);
        text = arena_printf(c->arena, "%s %s", text, id);
    }
    return refuse(c, STATUS_CONFLICT, text);
}

static void set_config(struct arena *arena, struct config_entry_array *configs, const char *name,
                       const char *value)
{
    struct config_entry_array all = { .at = arena_array(arena, configs->n + (size_t)1,
                                                        sizeof *all.at) };
    for (uint32_t i = 0; i < configs->n; i++)
        if (!slice_equal_text(configs->at[i].name, name)) all.at[all.n++] = configs->at[i];
    all.at[all.n++] =
        (struct config_entry){ .name = slice_of_text(name), .value = slice_of_text(value) };
    *configs = all;
}

/* The listing tells how many partitions a forgotten topic had. Its settings must delete nothing. */
static struct topic_definition guess_definition(const struct choosing *c)
{
    struct topic_definition d = { .partitions = 1, .replication_wish = REPLICATION_WISH };
    set_config(c->arena, &d.configs, "cleanup.policy", "delete");
    set_config(c->arena, &d.configs, "retention.ms", "-1");
    set_config(c->arena, &d.configs, "retention.bytes", "-1");
    return d;
}

/* A queue's group holds its redrive policy, so a copy under another name needs its own. */
static void rename_queue_group(struct arena *arena, struct config_entry_array *configs,
                               struct slice name)
{
    const char *group = arena_printf(arena, "%s" SQS_GROUP_SUFFIX, arena_text(arena, name));
    if (strlen(group) > TOPIC_QUEUE_GROUP_BYTES_MAX) group = "";
    for (uint32_t i = 0; i < configs->n; i++)
        if (slice_equal_text(configs->at[i].name, TOPIC_QUEUE_GROUP) && configs->at[i].value.n > 0)
            configs->at[i].value = slice_of_text(group);
}

static void unset_config(struct config_entry_array *configs, const char *name)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < configs->n; i++)
        if (!slice_equal_text(configs->at[i].name, name)) configs->at[kept++] = configs->at[i];
    configs->n = kept;
}

/* No group has offsets in a new topic, so a queue would follow the first group that returns, and delete
 * the jobs of the others. As in a cluster's restore, a queue with a group of its own keeps its policy. */
static void hold_queue(struct arena *arena, struct config_entry_array *configs)
{
    if (slice_equal_text(config_entries_value(configs, TOPIC_QUEUE_RETENTION), "true") &&
        config_entries_value(configs, TOPIC_QUEUE_GROUP).n == 0)
        set_config(arena, configs, "cleanup.policy", "");
}

/* Removes a list of subscriptions, or of plain names. Returns the names in it. */
static struct string_array take_names(struct arena *arena, struct config_entry_array *configs,
                                      const char *setting)
{
    struct slice list = config_entries_value(configs, setting), name;
    uint32_t n = 0;
    for (struct slice rest = list; subscriptions_next_topic(&rest, &name);) n++;
    struct string_array names = { .at = arena_array(arena, n + 1, sizeof *names.at) };
    while (names.at != NULL && subscriptions_next_topic(&list, &name)) names.at[names.n++] = name;
    unset_config(configs, setting);
    return names;
}

/* Under another name, the copy's staging topics get other names too. */
static const char *name_of_staging(const struct choosing *c, const char *name, struct slice target)
{
    struct slice rest = slice_of_text(name);
    const char *source = arena_text(c->arena, c->asked->name);
    if (slice_equal(target, c->asked->name)) return arena_text(c->arena, rest);
    bool has_prefix = slice_take_prefix(&rest, source);
    return arena_printf(c->arena, "%.*s%s%.*s", (int)target.n, (const char *)target.at,
                        has_prefix ? "" : ".", (int)rest.n, (const char *)rest.at);
}

static enum status add_staging(const struct choosing *c, struct uuid id, const char *name,
                               struct slice target)
{
    struct topic_definition d;
    struct topic_row other;
    const char *new_name = name_of_staging(c, name, target);
    if (!query_topic_definition(c->store, c->arena, id, &d)) return STATUS_OK;
    if (!topic_name_is_valid(slice_of_text(new_name)))
        return refuse(
            c, STATUS_INVALID,
            "the name leaves no room for that of the topic's staging topic; choose a shorter one");
    if (query_topic_by_name(c->store, c->arena, slice_of_text(new_name), &other) == STATUS_OK)
        return refuse(
            c, STATUS_EXISTS,
            arena_printf(
                c->arena,
                "topic %s exists, and the pending messages need that name. Delete it, or choose another name with --as",
                new_name));
    set_config(c->arena, &d.configs, STAGING_DELIVER_TO, arena_text(c->arena, target));
    c->out->staging[c->out->staging_n++] =
        (struct source_topic){ .row = { .topic_id = id,
                                        .name = new_name,
                                        .partitions = d.partitions,
                                        .replication_wish = d.replication_wish },
                               .configs = d.configs };
    return STATUS_OK;
}

/* One that still exists delivers to the restored topic by itself. */
static enum status add_deleted_staging(const struct choosing *c, struct uuid id,
                                       struct slice target)
{
    struct topic_row row;
    struct remote_purge_row purge;
    if (query_topic_by_id(c->store, c->arena, id, &row) == STATUS_OK)
        return row.state == TOPIC_ACTIVE
                   ? STATUS_OK
                   : refuse(c, STATUS_NOT_READY,
                            "the topic's staging topic is still being deleted");
    if (!query_remote_purge(c->store, id, &purge) || remote_purger_has_begun(c->opts->purger, id))
        return STATUS_OK;
    return add_staging(c, id, purge.name, target);
}

static bool topic_is_tiered(const struct choosing *c, struct uuid topic_id)
{
    struct topic_definition d;
    if (!query_topic_definition(c->store, c->arena, topic_id, &d)) return false;
    struct slice own = config_entries_value(&d.configs, TOPIC_TIERING);
    return own.n > 0 ? slice_equal_text(own, "true") : tiering_is_inherited(c->store);
}

/* Of a live source, only an SQS queue's is copied. Other staging topics have producers of their own. */
static enum status choose_staging(const struct choosing *c, struct uuid source_id,
                                  const struct config_entry_array *configs, struct slice target)
{
    struct topic_row own, its_target;
    struct uuid id;
    const char *own_name =
        arena_printf(c->arena, "%s" SQS_STAGING_SUFFIX, arena_text(c->arena, c->asked->name));
    enum status s = STATUS_OK;
    if (c->asked->partition >= 0 || store_feature_level(c->store) < FEATURE_LEVEL_8 ||
        !topic_is_tiered(c, source_id))
        return s;
    c->out->staging = arena_array(c->arena, configs->n + (size_t)1, sizeof *c->out->staging);
    if (query_topic_by_name(c->store, c->arena, slice_of_text(own_name), &own) == STATUS_OK &&
        query_staging_target(c->store, c->arena, own.topic_id, &its_target) &&
        uuid_equal(its_target.topic_id, source_id) && its_target.state == TOPIC_ACTIVE)
        s = add_staging(c, own.topic_id, own_name, target);
    for (uint32_t i = 0; i < configs->n && s == STATUS_OK; i++)
        if (kept_parts_staging_id(&configs->at[i], &id)) s = add_deleted_staging(c, id, target);
    return s;
}

/* A copy of a live staging topic would deliver each message again. */
static enum status check_lone_staging(const struct choosing *c, struct uuid id,
                                      const struct topic_definition *d)
{
    struct topic_row row;
    struct slice target = config_entries_value(&d->configs, STAGING_DELIVER_TO);
    if (query_topic_by_id(c->store, c->arena, id, &row) == STATUS_OK)
        return refuse(c, row.state == TOPIC_ACTIVE ? STATUS_CONFLICT : STATUS_NOT_READY,
                      "a staging topic can be restored only after its deletion");
    if (store_feature_level(c->store) < FEATURE_LEVEL_8 || target.n == 0 ||
        c->asked->partition >= 0)
        return refuse(c, STATUS_CONFLICT,
                      "this staging topic returns only with `flotilla cluster restore`");
    if (query_topic_by_name(c->store, c->arena, target, &row) != STATUS_OK ||
        row.state != TOPIC_ACTIVE || row.partitions != d->partitions ||
        !topic_is_tiered(c, row.topic_id))
        return refuse(
            c, STATUS_CONFLICT,
            arena_printf(
                c->arena,
                "a staging topic needs its target %s, tiered and with partitions=%d; restore that first",
                arena_text(c->arena, target), (int)d->partitions));
    return STATUS_OK;
}

static enum status choose_copy(const struct choosing *c, struct slice target)
{
    struct uuid source_id = c->asked->topic_id;
    struct topic_definition d;
    struct topic_row other;
    if (!topic_name_is_valid(target) ||
        internal_topic_of(internal_topic_id(target, source_id)) != INTERNAL_TOPIC_NONE)
        return refuse(c, STATUS_INVALID, "the name is invalid, or is that of an internal topic");
    if (query_topic_that_collides(c->store, c->arena, target, &other) == STATUS_OK)
        return refuse(c, STATUS_EXISTS,
                      "another topic's name differs from the new one only in '.' and '_'");
    enum status s = uuid_is_zero(source_id) ? find_source(c, &source_id) : STATUS_OK;
    if (s != STATUS_OK) return s;
    if (remote_purger_has_begun(c->opts->purger, source_id))
        return refuse(c, STATUS_NOT_FOUND, "the topic was deleted, and its grace period is over");
    if (restore_plan_fills(c->store, source_id))
        return refuse(c, STATUS_CONFLICT, "the source is itself being restored");
    if (!query_topic_definition(c->store, c->arena, source_id, &d))
        d = guess_definition(c);
    else if (c->asked->partition >= d.partitions)
        return refuse(c, STATUS_NOT_FOUND, "the topic has no such partition");
    bool is_staging = is_staging_topic(source_id);
    s = is_staging ? check_lone_staging(c, source_id, &d)
                   : choose_staging(c, source_id, &d.configs, target);
    if (s != STATUS_OK) return s;
    if (!is_staging) set_config(c->arena, &d.configs, TOPIC_TIERING, "true");
    /* The progress of a subscription is in its topic, so a new queue would get that whole log. */
    c->out->former_sources = take_names(c->arena, &d.configs, TOPIC_QUEUE_SUBSCRIPTIONS);
    c->out->former_subscribers = take_names(c->arena, &d.configs, FORMER_SUBSCRIBERS_SETTING);
    if (queue_name_before(target, SNS_TOPIC_SUFFIX).n == 0)
        unset_config(&d.configs, SNS_SETTING_CREATED);
    c->out->restores_progress = !is_staging && store_feature_level(c->store) >= FEATURE_LEVEL_8;
    if (!slice_equal(target, c->asked->name))
        rename_queue_group(c->arena, &d.configs, target);
    else if (c->out->restores_progress)
        c->out->queue_group = config_entries_value(&d.configs, TOPIC_QUEUE_GROUP);
    if (!c->out->restores_progress) hold_queue(c->arena, &d.configs);
    c->out->kind = TOPIC_CHOICE_COPY;
    c->out->topic = (struct source_topic){ .row = { .topic_id = source_id,
                                                    .name = arena_text(c->arena, target),
                                                    .partitions = d.partitions,
                                                    .replication_wish = d.replication_wish },
                                           .configs = d.configs,
                                           .is_deleted_staging = is_staging };
    c->out->partitions.at = arena_alloc(c->arena, sizeof(int32_t));
    if (c->asked->partition >= 0)
        c->out->partitions.at[c->out->partitions.n++] = c->asked->partition;
    return STATUS_OK;
}

/* ---- a topic that exists ---- */

/* A partition is in the best state that one of its replicas is in. */
enum log_state { LOG_LOST, LOG_MAY_RETURN, LOG_PRESENT };

static enum log_state state_of_replica(const struct choosing *c, const struct wanted_partition *p,
                                       const struct wanted_replica *r)
{
    struct replica_report report;
    struct broker_row broker;
    if (r->fate == FATE_LOST) return LOG_LOST;
    if (query_broker(c->store, c->arena, r->broker, &broker) != STATUS_OK ||
        broker.state != BROKER_ACTIVE || !sessions_is_alive(c->opts->sessions, r->broker))
        return r->created || r->founder ? LOG_MAY_RETURN : LOG_LOST;
    if (!sessions_report(c->opts->sessions, r->broker, p->raft_group, r->replica_id, &report)) {
        if (!r->founder || p->founded) return LOG_LOST;
        return r->created ? LOG_MAY_RETURN : LOG_PRESENT; /* it is starting */
    }
    if (report.state == SEEN_FAULTY) return LOG_MAY_RETURN;
    return r->voter || report.state != SEEN_RUNNING || report.last_index > 0 ? LOG_PRESENT
                                                                             : LOG_LOST;
}

static enum log_state state_of_partition(const struct choosing *c, const struct wanted_partition *p)
{
    enum log_state best = LOG_LOST;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        enum log_state state = state_of_replica(c, p, r);
        if (state > best) best = state;
    }
    return best;
}

static enum status find_lost_partitions(const struct choosing *c, const struct topic_row *row)
{
    const struct wanted_partition *all =
        reconciler_topic_partitions(c->opts->reconciler, row->topic_id);
    struct int32_array *lost = &c->out->partitions;
    bool is_running = c->out->earlier != NULL && !c->out->earlier->is_done;
    if (all == NULL || reconciler_awaited_brokers(c->opts->reconciler) > 0)
        return refuse(c, STATUS_NOT_READY, "some brokers have not reported to this controller yet");
    lost->at = arena_array(c->arena, (size_t)row->partitions, sizeof *lost->at);
    for (int32_t i = 0; i < row->partitions; i++) {
        if (c->asked->partition >= 0 && c->asked->partition != i) continue;
        enum log_state state = state_of_partition(c, &all[i]);
        if (state == LOG_LOST || (state == LOG_MAY_RETURN && c->is_forced)) {
            lost->at[lost->n++] = i;
        } else if (state == LOG_MAY_RETURN && !is_running) {
            err_set(c->err,
                    "partition %d has a replica that is faulty, offline or awaits `flotilla broker "
                    "replace`, and may have records that the bucket lacks. If it is permanently "
                    "lost, add --force",
                    (int)i);
            return STATUS_CONFLICT;
        }
    }
    return STATUS_OK;
}

/* Whether the request repeats the command that began the restore. */
static bool is_repeated(const struct choosing *c, const struct topic_restore_plan *earlier)
{
    if (earlier == NULL) return false;
    bool has_partition = c->asked->partition < 0 || earlier->partitions.n == 0;
    for (uint32_t i = 0; i < earlier->partitions.n; i++)
        has_partition |= earlier->partitions.at[i] == c->asked->partition;
    if (!uuid_is_zero(c->asked->topic_id))
        return has_partition && uuid_equal(c->asked->topic_id, earlier->source_topic_id);
    return has_partition &&
           (slice_is_null(c->asked->new_name) || slice_equal(c->asked->name, earlier->source_name));
}

/* Why an earlier copy is not what the request asks for, or NULL. */
static const char *difference_of_copy(const struct choosing *c,
                                      const struct topic_restore_plan *earlier)
{
    struct topic_row live;
    if (uuid_equal(earlier->source_topic_id, earlier->topic_id) || c->asked->only_follows)
        return NULL;
    if (earlier->partitions.n > 0 && c->asked->partition < 0 && c->out->topic.row.partitions > 1)
        return "but only of one partition";
    if (c->skips_gaps && !earlier->skips_gaps) return "but without --on-missing skip";
    if (uuid_is_zero(c->asked->topic_id) &&
        query_topic_by_name(c->store, c->arena, c->asked->name, &live) == STATUS_OK &&
        !uuid_equal(live.topic_id, earlier->source_topic_id) &&
        !uuid_equal(live.topic_id, earlier->topic_id))
        return "whose name now belongs to another topic";
    return NULL;
}

static enum status follow(const struct choosing *c, const struct topic_restore_plan *earlier)
{
    char id[UUID_TEXT_SIZE];
    const char *difference = difference_of_copy(c, earlier);
    if (difference == NULL) return STATUS_OK;
    uuid_to_text(earlier->source_topic_id, id);
    err_set(c->err,
            "the topic exists as a copy of topic id %s, %s. Make another copy with --as NAME and "
            "--topic-id ID; a deleted topic stays only for remote.keep_deleted_topics",
            id, difference);
    return STATUS_EXISTS;
}

/* After a recovery of the controllers, a partition may live on replicas that the tables lack. */
static bool may_live_elsewhere(const struct choosing *c, struct uuid topic_id)
{
    const struct wanted *w = reconciler_wanted(c->opts->reconciler);
    const struct int32_array *lost = &c->out->partitions;
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        if (!uuid_equal(p->topic_id, topic_id)) continue;
        for (uint32_t j = 0; j < lost->n; j++)
            if (lost->at[j] == p->partition &&
                reconciler_may_be_outdated(c->opts->reconciler, p, c->err))
                return true;
    }
    return false;
}

static enum status choose_in_place(const struct choosing *c, const struct topic_row *row)
{
    struct stored_mirror_topic *mirror = NULL;
    struct topic_definition d;
    if (may_live_elsewhere(c, row->topic_id)) return STATUS_CONFLICT;
    if (query_mirror_topic(c->store, c->arena, row->topic_id, &mirror) != STATUS_OK ||
        mirror != NULL)
        return refuse(
            c, STATUS_CONFLICT,
            "the topic belongs to a mirror, which would lose its position; restore a copy with --as NAME");
    if (query_topic_definition(c->store, c->arena, row->topic_id, &d))
        c->out->topic.configs = d.configs;
    c->out->kind = TOPIC_CHOICE_IN_PLACE;
    c->out->restores_progress =
        !c->asked->ignores_groups && store_feature_level(c->store) >= FEATURE_LEVEL_8;
    return STATUS_OK;
}

static enum status choose_for_existing(const struct choosing *c, const struct topic_row *row)
{
    const struct restore_plan plan = restore_plan_of(c->store, c->arena);
    const struct topic_restore_plan *earlier = restore_plan_find(&plan, row->topic_id);
    bool is_copying = earlier != NULL && !earlier->is_done &&
                      !uuid_equal(earlier->source_topic_id, row->topic_id);
    bool is_own_source =
        slice_is_null(c->asked->new_name) &&
        (uuid_is_zero(c->asked->topic_id) || uuid_equal(c->asked->topic_id, row->topic_id));
    *c->out =
        (struct topic_choice){ .kind = TOPIC_CHOICE_FOLLOW, .topic.row = *row, .earlier = earlier };
    if (row->state != TOPIC_ACTIVE)
        return refuse(c, STATUS_NOT_READY, "a topic of that name is still being deleted");
    if (c->asked->partition >= row->partitions)
        return refuse(c, STATUS_NOT_FOUND, "the topic has no such partition");
    if (is_own_source && !is_copying && !c->asked->only_follows) {
        enum status s = find_lost_partitions(c, row);
        if (s != STATUS_OK) return s;
        if (c->out->partitions.n > 0) return choose_in_place(c, row);
    }
    if (is_repeated(c, earlier)) return follow(c, earlier);
    err_set(
        c->err,
        "topic %s exists%s. To restore a copy, or a deleted topic of that name, choose a free name with --as",
        row->name,
        is_own_source ? ", and a replica still has its log (see `flotilla cluster status`)" : "");
    return STATUS_EXISTS;
}

enum status topic_choice_make(const struct cluster_restore_opts *o, struct restore_call *call,
                              struct topic_choice *out)
{
    const struct choosing c = { .opts = o,
                                .store = restore_store(o),
                                .asked = call->request->topic,
                                .is_forced = call->request->is_forced,
                                .skips_gaps = call->request->skips_gaps,
                                .arena = &call->arena,
                                .err = &call->err,
                                .out = out };
    struct topic_row row;
    *out = (struct topic_choice){ .earlier = NULL };
    if (c.asked == NULL || !topic_name_is_valid(c.asked->name))
        return refuse(&c, STATUS_INVALID, "the name of the topic is invalid");
    struct slice target = slice_is_null(c.asked->new_name) ? c.asked->name : c.asked->new_name;
    if (query_topic_by_name(c.store, c.arena, target, &row) == STATUS_OK)
        return choose_for_existing(&c, &row);
    if (c.asked->only_follows)
        return refuse(&c, STATUS_NOT_FOUND,
                      "the topic was deleted, which has canceled its restore");
    return choose_copy(&c, target);
}
