/* Reads both clusters before a return: how far earlier runs have come, what happens to each topic, and
 * what would stop the return. The dry run and the real run share all of it. */
#include <inttypes.h>

#include "common/base/feature_level.h"
#include "common/base/kept_name.h"
#include "common/base/order.h"
#include "common/base/time_text.h"
#include "common/config/staging_topic.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/mirror/broker_settings.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/left_behind.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/cli/commands/mirror/source_options.h"
#include "controller/cli/commands/mirror/source_registry.h"
#include "controller/inventory/mirror_inventory.h"
#include "proto/gen/api.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/offset_for_leader_epoch.h"
#include "proto/mirror_selection.h"

struct planning {
    struct mirror_return *r;
    struct remote primary, standby;
    struct describe_mirrors_mirror_array mirrors; /* of the primary */
    ARRAY_OF(struct slice) recopied;     /* the topics that the primary may delete and copy again */
    ARRAY_OF(struct log_pair) continued; /* the topics whose logs decide about that */
    bool has_new_topics;                 /* a selected topic was created on the standby */
};

static int compare_name(const void *name, const void *topic)
{
    return slice_compare(*(const struct slice *)name,
                         ((const struct describe_mirrors_topic *)topic)->name);
}

const struct describe_mirrors_topic *return_topic_in(const struct describe_mirrors_mirror *m,
                                                     struct slice name)
{
    if (m->topics.n == 0) return NULL;
    return bsearch(&name, m->topics.at, m->topics.n, sizeof *m->topics.at, compare_name);
}

int64_t return_switch_offset(const struct describe_mirrors_mirror *m, struct slice topic,
                             int32_t partition)
{
    const struct describe_mirrors_topic *t = return_topic_in(m, topic);
    if (t == NULL || (uint32_t)partition >= t->partitions.n) return 0;
    return t->partitions.at[partition].end_offset > 0 ? t->partitions.at[partition].end_offset : 0;
}

bool return_renames(const struct mirror_return *r, const struct remote *primary, struct slice topic)
{
    const struct metadata_topic_result *ours = remote_topic(primary, topic);
    return ours != NULL && mirror_has_deleted_copy(&r->forward, ours->topic_id);
}

/* ---- where the logs part ---- */

/* `copy` has a report for each partition whose offset is still -1. */
static void add_epochs(const struct remote *primary, int32_t leader, const struct log_pair *t,
                       const struct describe_mirrors_topic *copy, struct arena *a,
                       struct offset_for_leader_epoch_request *q)
{
    struct offset_for_leader_epoch_topic topic = { .name = copy->name };
    topic.partitions.at = arena_array(a, t->partitions_n, sizeof *topic.partitions.at);
    for (uint32_t i = 0; i < t->partitions_n; i++)
        if (t->offsets[i] < 0 && remote_leader(primary, copy->name, (int32_t)i) == leader)
            topic.partitions.at[topic.partitions.n++] = (struct offset_for_leader_epoch_partition){
                .index = (int32_t)i,
                .current_leader_epoch = -1,
                .leader_epoch = copy->partitions.at[i].report->source_epoch
            };
    if (topic.partitions.n > 0) q->topics.at[q->topics.n++] = topic;
}

static int compare_topic(const void *name, const void *pair)
{
    return slice_compare(*(const struct slice *)name,
                         slice_of_text(((const struct log_pair *)pair)->topic));
}

static void take_epoch_ends(const struct mirror_return *r,
                            const struct offset_for_leader_epoch_topic_result *ends,
                            struct log_pair *topics, size_t n)
{
    const struct log_pair *t = bsearch(&ends->name, topics, n, sizeof *topics, compare_topic);
    for (uint32_t i = 0; t != NULL && t->offsets != NULL && i < ends->partitions.n; i++) {
        const struct offset_for_leader_epoch_partition_result *p = &ends->partitions.at[i];
        if (p->error_code != 0 || (uint32_t)p->index >= t->partitions_n ||
            t->offsets[p->index] >= 0)
            continue;
        int64_t switch_offset = return_switch_offset(&r->forward, ends->name, p->index);
        t->offsets[p->index] = min_i64(max_i64(p->end_offset, 0), switch_offset);
    }
}

/* Asks all leaders of the primary at once where the last copied epochs end. */
static void ask_for_epoch_ends(const struct mirror_return *r, struct remote *primary,
                               struct log_pair *topics, size_t n)
{
    const struct metadata_broker_array *brokers = &primary->metadata.brokers;
    struct arena a;
    arena_init(&a, SIZE_MAX / 2);
    struct broker_request *calls = arena_array(&a, brokers->n, sizeof *calls);
    for (uint32_t b = 0; b < brokers->n; b++) {
        struct offset_for_leader_epoch_request *q = arena_alloc(&a, sizeof *q);
        q->replica_id = -1;
        q->topics.at = arena_array(&a, n, sizeof *q->topics.at);
        calls[b] = (struct broker_request){ API_OFFSET_FOR_LEADER_EPOCH, 4, brokers->at[b].node_id,
                                            .request = q };
        for (const struct log_pair *t = topics; t < topics + n; t++) {
            const struct describe_mirrors_topic *copy =
                return_topic_in(&r->forward, slice_of_text(t->topic));
            if (t->offsets != NULL && copy != NULL)
                add_epochs(primary, calls[b].node_id, t, copy, &a, q);
        }
        if (q->topics.n > 0) remote_start(primary, &calls[b], &a);
    }
    brokers_wait(primary->brokers);
    for (uint32_t b = 0; b < brokers->n; b++) {
        const struct offset_for_leader_epoch_response *response = calls[b].response;
        for (uint32_t i = 0; response != NULL && i < response->topics.n; i++)
            take_epoch_ends(r, &response->topics.at[i], topics, n);
    }
    arena_close(&a);
}

/* The switch offsets, or -1 where the primary must tell the end of an epoch. */
static int64_t *known_tail_starts(struct mirror_return *r, const struct log_pair *t,
                                  struct err *err)
{
    const struct describe_mirrors_topic *copy =
        return_topic_in(&r->forward, slice_of_text(t->topic));
    int64_t *starts = arena_array(&r->arena, t->partitions_n, sizeof *starts);
    for (uint32_t i = 0; i < t->partitions_n; i++) {
        starts[i] = return_switch_offset(&r->forward, slice_of_text(t->topic), (int32_t)i);
        if (starts[i] == 0) continue;
        const struct mirror_partition_report *report = copy->partitions.at[i].report;
        if (report == NULL) {
            err_set(err,
                    "the standby does not serve partition %u; see flotilla cluster status there",
                    i);
            return NULL;
        }
        if (report->source_epoch >= 0) starts[i] = -1;
    }
    return starts;
}

static int find_sparse_topics(const struct remote *primary, struct remote *standby,
                              struct log_pair *topics, size_t n)
{
    struct cli *cli = standby->cli;
    struct arena outer = scratch_begin(cli);
    struct topic_settings *all = arena_array(&cli->arena, n, sizeof *all);
    int result = CLI_DONE;
    for (size_t i = 0; i < n; i++) all[i].topic = slice_of_text(topics[i].topic);
    inventory_settings(standby, all, n, &cli->arena);
    for (size_t i = 0; result == CLI_DONE && i < n; i++) {
        const struct metadata_topic_result *ours = remote_topic(primary, all[i].topic);
        const struct metadata_topic_result *theirs = remote_topic(standby, all[i].topic);
        if (all[i].failure != NULL)
            result = cli_fail(cli, CLI_FAILED, "cannot read the settings of topic %s on %s: %s",
                              topics[i].topic, standby->name, all[i].failure);
        else if (theirs == NULL || theirs->partitions.n < topics[i].partitions_n)
            result = cli_fail(cli, CLI_FAILED,
                              "topic %s has fewer partitions on the standby; run this again",
                              topics[i].topic);
        else
            topics[i].is_sparse = (ours != NULL && is_staging_topic(ours->topic_id)) ||
                                  inventory_config(&all[i]).is_compacted ||
                                  return_has_queue_retention(&all[i]);
    }
    scratch_end(cli, outer);
    return result;
}

int return_find_tail_starts(struct mirror_return *r, struct remote *primary, struct remote *standby,
                            struct log_pair *topics, size_t n, struct err *why)
{
    struct err err;
    if (remote_refresh(primary, &err) != STATUS_OK || remote_refresh(standby, &err) != STATUS_OK)
        return cli_fail(primary->cli, CLI_FAILED, "cannot read %s", err.text);
    for (size_t i = 0; i < n; i++) {
        const struct metadata_topic_result *ours =
            remote_topic(primary, slice_of_text(topics[i].topic));
        bool is_served = ours != NULL && ours->partitions.n == topics[i].partitions_n;
        err_set(&why[i], "the primary does not serve it; see flotilla cluster status there");
        topics[i].offsets = is_served ? known_tail_starts(r, &topics[i], &why[i]) : NULL;
    }
    ask_for_epoch_ends(r, primary, topics, n);
    for (size_t i = 0; i < n; i++) {
        for (uint32_t k = 0; topics[i].offsets != NULL && k < topics[i].partitions_n; k++) {
            if (topics[i].offsets[k] >= 0) continue;
            err_set(&why[i],
                    "the primary does not serve partition %u; see flotilla cluster status there",
                    k);
            topics[i].offsets = NULL;
        }
    }
    return find_sparse_topics(primary, standby, topics, n);
}

static int read_settings(struct remote *cluster, const char *topic, struct topic_settings *out)
{
    struct cli *cli = cluster->cli;
    *out = (struct topic_settings){ .topic = slice_of_text(topic) };
    inventory_settings(cluster, out, 1, &cli->arena);
    if (out->failure == NULL) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "cannot read the settings of topic %s on %s: %s", topic,
                    cluster->name, out->failure);
}

/* ---- both clusters ---- */

/* The brokers and the controllers can be named separately, so both must prove their cluster. */
static int open_cluster(struct cli *cli, const char *role, struct remote *out,
                        int32_t *feature_level)
{
    struct cluster_status_response status;
    char id[UUID_TEXT_SIZE];
    int result = cli_status(cli, NULL, &status);
    if (result == CLI_DONE) result = remote_open_local(out, cli);
    if (result != CLI_DONE) return cli_fail(cli, (enum cli_exit)result, "cannot read %s", role);
    out->name = role;
    *feature_level = status.feature_level;
    uuid_to_text(status.cluster_id, id);
    if (!slice_equal_text(out->metadata.cluster_id, id))
        return cli_fail(cli, CLI_USAGE,
                        "the brokers and controllers given for %s belong to different clusters",
                        role);
    return CLI_DONE;
}

/* ---- the standby ---- */

static const char *addresses_of(const struct remote *cluster, struct arena *a)
{
    enum { ADDRESSES_MAX = 3 };
    const char *list = "";
    for (uint32_t i = 0; i < cluster->metadata.brokers.n && i < ADDRESSES_MAX; i++) {
        const struct metadata_broker *b = &cluster->metadata.brokers.at[i];
        const char *host = arena_text(a, b->host);
        bool is_ipv6 = strchr(host, ':') != NULL;
        list = arena_printf(a, "%s%s%s%s%s:%d", list, i > 0 ? "," : "", is_ipv6 ? "[" : "", host,
                            is_ipv6 ? "]" : "", b->port);
    }
    return list;
}

static int check_restart(struct mirror_return *r, struct cli *cli)
{
    struct alter_mirror_request q = mirror_request(cli, ALTER_MIRROR_ACTION_RESTART, r->name);
    if (r->forward.phase != MIRROR_PHASE_ENDED) return CLI_DONE;
    if (r->forward.reason != MIRROR_REASON_NONE)
        findings_add(
            &r->plan, FINDING_WARNING, "mirror", r->name,
            "the standby could not read the primary lately, and can follow it only once it does: %s",
            arena_text(&r->arena, r->forward.detail));
    q.validate_only = true;
    return mirror_alter(cli, &q, NULL);
}

static bool lacks_a_leaders_report(const struct describe_mirrors_mirror *m)
{
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_partition_array *partitions = &m->topics.at[i].partitions;
        for (uint32_t k = 0; k < partitions->n; k++)
            if (partitions->at[k].end_offset > 0 && partitions->at[k].report == NULL) return true;
    }
    return false;
}

/* Only a partition's leader reports its last copied epoch. No broker does during an election, or while
 * the leadership moves back to a restarted broker, and return_find_tail_starts would then fail. */
static int describe_forward_mirror(struct mirror_return *r, struct cli *cli)
{
    enum { ELECTION_MS = 10000, PAUSE_MS = 1000 };
    uint64_t until_ms = loop_now_ms(&cli->loop) + ELECTION_MS;
    for (;; loop_pause(&cli->loop, PAUSE_MS)) {
        int result = mirror_describe(cli, r->name, MIRROR_PARTITIONS, &r->arena, &r->forward);
        if (result != CLI_DONE || r->forward.phase != MIRROR_PHASE_ENDED ||
            !lacks_a_leaders_report(&r->forward) || loop_now_ms(&cli->loop) >= until_ms)
            return result;
    }
}

int return_inspect_standby(struct mirror_return *r, struct cli *cli)
{
    struct remote standby = { 0 };
    int32_t feature_level = 0;
    int result = describe_forward_mirror(r, cli);
    if (result == CLI_NOT_FOUND)
        cli_fail(cli, CLI_NOT_FOUND,
                 "run this command against the standby, and name the primary with --to");
    if (result == CLI_DONE) result = open_cluster(cli, "the standby", &standby, &feature_level);
    if (result == CLI_DONE) result = check_restart(r, cli);
    if (result == CLI_DONE && r->forward.phase == MIRROR_PHASE_ENDED)
        result = return_find_redrives(r, ON_STANDBY, &standby);
    if (result == CLI_DONE) {
        r->standby_id = arena_slice(&r->arena, standby.metadata.cluster_id);
        r->source = source_options_read(cli, args_text(cli->args, "source", NULL),
                                        addresses_of(&standby, &r->arena));
        if (r->source == NULL) result = CLI_USAGE;
    }
    if (result == CLI_DONE && r->forward.phase == MIRROR_PHASE_ENDED &&
        feature_level >= FEATURE_LEVEL_8) {
        return_plan_fence(r, &standby);
        result = return_check_fence(r, cli);
    }
    remote_close(&standby);
    return result;
}

/* ---- topics ---- */

/* It may refresh the cluster's metadata. */
static const struct partition_offset *offsets_of(struct planning *p, struct remote *cluster,
                                                 enum offset_kind kind, const char *name,
                                                 uint32_t n)
{
    struct partition_offset *offsets = arena_array(&p->r->arena, n, sizeof *offsets);
    for (uint32_t i = 0; i < n; i++)
        offsets[i] =
            (struct partition_offset){ .topic = slice_of_text(name), .partition = (int32_t)i };
    inventory_offsets(cluster, kind, offsets, n);
    return offsets;
}

static bool starts_later_on_primary(struct planning *p, const char *name, uint32_t n)
{
    const struct partition_offset *ours = offsets_of(p, &p->primary, OFFSET_START, name, n);
    const struct partition_offset *theirs = offsets_of(p, &p->standby, OFFSET_START, name, n);
    for (uint32_t i = 0; i < n; i++)
        if (ours[i].offset > theirs[i].offset) return true;
    return false;
}

static bool has_grown_on_standby(struct planning *p, const char *name,
                                 const struct partition_offset *our_ends, uint32_t n)
{
    const struct partition_offset *theirs = offsets_of(p, &p->standby, OFFSET_END, name, n);
    for (uint32_t i = 0; i < n; i++)
        if (theirs[i].offset != our_ends[i].offset) return true;
    return false;
}

/* The reverse mirror may find that the standby has removed tombstones of such a topic. */
static bool may_be_compacted(struct planning *p, const char *name)
{
    struct topic_settings settings;
    struct arena outer = scratch_begin(p->standby.cli);
    bool may_be = read_settings(&p->standby, name, &settings) != CLI_DONE ||
                  inventory_config(&settings).is_compacted;
    scratch_end(p->standby.cli, outer);
    return may_be;
}

static bool has_subscriptions(struct planning *p, const char *name)
{
    struct topic_settings settings;
    struct arena outer = scratch_begin(p->standby.cli);
    bool has = read_settings(&p->standby, name, &settings) == CLI_DONE &&
               inventory_setting(&settings, TOPIC_QUEUE_SUBSCRIPTIONS).n > 0;
    scratch_end(p->standby.cli, outer);
    return has;
}

static void warn_of_replay(struct planning *p, const char *name)
{
    if (return_staged_ends(p->r, name).n > 0)
        findings_add(
            &p->r->plan, FINDING_WARNING, "topics", name,
            "the primary's deliveries of staged messages that the standby had too are saved apart, in a .repeated file. Do not replay it, because the standby has delivered or canceled those messages, or holds them");
    if (has_subscriptions(p, name))
        findings_add(
            &p->r->plan, FINDING_WARNING, "topics", name,
            "subscribes to topics, so replaying their files feeds it again. Replay only those of its own messages that were sent to it directly");
    if (may_be_compacted(p, name))
        findings_add(
            &p->r->plan, FINDING_WARNING, "topics", name,
            "compacted, so replaying its file would overwrite newer values. First remove the keys that were written since the switch");
}

/* The markers of open transactions can extend a shorter log to exactly the switch offset. The reverse
 * mirror would then continue it, without the records that the primary has lost. */
static bool may_reach_switch_offset(struct planning *p, const struct partition_offset *end)
{
    struct partition_offset stable = { .topic = end->topic, .partition = end->partition };
    if (end->offset >= return_switch_offset(&p->r->forward, end->topic, end->partition))
        return false;
    inventory_offsets(&p->primary, OFFSET_STABLE, &stable, 1);
    return stable.offset != end->offset;
}

/* Retention runs as soon as the primary starts. Returns the offsets of the tails that it has deleted. */
static int64_t report_deleted_tails(struct planning *p, const char *name, const int64_t *starts,
                                    const struct partition_offset *ends, uint32_t n)
{
    const struct partition_offset *firsts = offsets_of(p, &p->primary, OFFSET_START, name, n);
    int64_t deleted = 0;
    for (uint32_t i = 0; i < n; i++) {
        int64_t first = firsts[i].offset < ends[i].offset ? firsts[i].offset : ends[i].offset;
        if (first > starts[i]) deleted += first - starts[i];
    }
    if (deleted > 0)
        findings_add(&p->r->plan, FINDING_WARNING, "topics", name,
                     "the primary has already deleted %" PRId64
                     " offset%s that the standby had not copied, so those cannot be saved",
                     deleted, deleted == 1 ? "" : "s");
    return deleted;
}

/* A reverse mirror is sure to notice a fork only if that is evident, and the topic is not sparse. */
static void plan_tails(struct planning *p, const struct log_pair *logs)
{
    struct mirror_return *r = p->r;
    const char *name = logs->topic;
    const int64_t *starts = logs->offsets;
    uint32_t n = logs->partitions_n;
    const struct partition_offset *ends = offsets_of(p, &p->primary, OFFSET_END, name, n);
    bool has_diverged = logs->is_evident && !logs->is_sparse, is_undecided = false;
    int64_t tail_offsets = 0;
    for (uint32_t i = 0; i < n; i++) {
        if (ends[i].offset < 0) {
            findings_add(
                &r->plan, FINDING_BLOCKER, "topics", name,
                "the primary does not serve partition %u; see flotilla cluster status there", i);
            return;
        }
        if (may_reach_switch_offset(p, &ends[i]))
            is_undecided = true;
        else if (ends[i].offset != return_switch_offset(&r->forward, ends[i].topic, (int32_t)i))
            has_diverged = true;
        if (ends[i].offset > starts[i]) tail_offsets += ends[i].offset - starts[i];
    }
    bool is_replaced = return_replaces(r, slice_of_text(name));
    if (!has_diverged && is_undecided) {
        findings_add(
            &r->plan, FINDING_BLOCKER, "topics", name,
            "the primary has lost records of it, and has an open transaction in it. Run this again once that has ended; see flotilla transaction list there");
        return;
    }
    /* The standby may have no record left by which the reverse mirror could tell these logs apart. */
    if (!has_diverged && !is_replaced && tail_offsets > 0) {
        findings_add(
            &r->plan, FINDING_BLOCKER, "topics", name,
            "the clusters have different records at the same offsets. On the primary, save the topic with flotilla consume %s -o json, and delete it with flotilla topic delete %s",
            name, name);
        return;
    }
    bool is_recopied = has_diverged || is_replaced || starts_later_on_primary(p, name, n);
    bool is_compacted =
        !is_recopied && may_be_compacted(p, name) && has_grown_on_standby(p, name, ends, n);
    if (is_recopied || is_compacted) ARRAY_APPEND(&p->recopied, slice_of_text(name));
    r->expects_tails |= has_diverged || is_replaced;
    int64_t deleted_offsets = has_diverged ? report_deleted_tails(p, name, starts, ends, n) : 0;
    tail_offsets -= deleted_offsets;
    if (deleted_offsets > 0 && tail_offsets == 0)
        findings_add(&r->plan, FINDING_WARNING, "topics", name,
                     "diverged, with nothing left to save. The topic is deleted on the primary and "
                     "copied again, with its local settings");
    else if (has_diverged)
        findings_add(&r->plan, FINDING_WARNING, "topics", name,
                     "diverged: what only the primary has (%" PRId64 " offset%s) is saved in %s. "
                     "The topic is then deleted there and copied again, with its local settings",
                     tail_offsets, tail_offsets == 1 ? "" : "s", r->tails_directory);
    else if (is_replaced)
        findings_add(
            &r->plan, FINDING_NOTE, "topics", name,
            "copied again, because the primary may have finished or moved jobs that the standby still has");
    else if (is_recopied)
        findings_add(&r->plan, FINDING_NOTE, "topics", name,
                     "the standby has older records than the primary, so it may be copied again");
    else if (is_compacted)
        findings_add(&r->plan, FINDING_NOTE, "topics", name,
                     "compacted, so it is copied again if the standby may have removed tombstones");
    else
        findings_add(&r->plan, FINDING_NOTE, "topics", name, "continued without a new copy");
    if (has_diverged) warn_of_replay(p, name);
}

/* The records are compared below the switch offsets, and with fresh log start offsets. */
static int find_forks(struct planning *p, struct log_pair *forks)
{
    const struct preloaded_topics *ours = p->primary.preloaded, *theirs = p->standby.preloaded;
    for (size_t i = 0; i < p->continued.n; i++) {
        struct log_pair *t = &forks[i];
        *t = p->continued.at[i];
        if (t->offsets == NULL) continue;
        t->offsets = arena_array(&p->r->arena, t->partitions_n, sizeof *t->offsets);
        for (uint32_t k = 0; k < t->partitions_n; k++)
            t->offsets[k] =
                return_switch_offset(&p->r->forward, slice_of_text(t->topic), (int32_t)k);
    }
    p->primary.preloaded = p->standby.preloaded = NULL;
    int result = log_fork_find(&p->primary, &p->standby, forks, p->continued.n);
    p->primary.preloaded = ours;
    p->standby.preloaded = theirs;
    return result;
}

static void plan_continued_topics(struct planning *p)
{
    struct mirror_return *r = p->r;
    size_t n = p->continued.n;
    if (n == 0) return;
    struct log_pair *forks = arena_array(&r->arena, n, sizeof *forks);
    struct err *why = arena_array(&r->arena, n, sizeof *why);
    if (return_find_tail_starts(r, &p->primary, &p->standby, p->continued.at, n, why) != CLI_DONE ||
        find_forks(p, forks) != CLI_DONE) {
        findings_add(&r->plan, FINDING_BLOCKER, "topics", NULL,
                     "the primary's records cannot be compared with the standby's");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const int64_t *starts = p->continued.at[i].offsets;
        for (uint32_t k = 0; starts != NULL && k < forks[i].partitions_n; k++)
            forks[i].offsets[k] = min_i64(forks[i].offsets[k], starts[k]);
        if (starts != NULL)
            plan_tails(p, &forks[i]);
        else
            findings_add(&r->plan, FINDING_BLOCKER, "topics", forks[i].topic, "%s", why[i].text);
    }
}

/* The mirror of the primary that copies the topic now, or NULL. */
static const struct describe_mirrors_mirror *copier_of(const struct planning *p, struct slice name)
{
    for (uint32_t i = 0; i < p->mirrors.n; i++) {
        const struct describe_mirrors_topic *t = return_topic_in(&p->mirrors.at[i], name);
        if (t != NULL && !uuid_is_zero(t->topic_id) && t->phase != MIRROR_PHASE_ENDED)
            return &p->mirrors.at[i];
    }
    return NULL;
}

/* A mirror copies no pause, so the primary would deliver what was withdrawn there. */
static bool has_withdrawn_messages(struct planning *p, const struct describe_mirrors_topic *copy,
                                   const char *name)
{
    struct topic_settings settings;
    if (copy == NULL || !is_staging_topic(copy->topic_id) || !mirror_topic_is_deleted(copy))
        return false;
    return read_settings(&p->standby, name, &settings) != CLI_DONE ||
           slice_equal_text(inventory_setting(&settings, STAGING_DELIVER_PAUSED), "true");
}

static const char *period_text(struct cli *cli, const struct topic_settings *settings)
{
    struct topic_role role = inventory_config(settings).role;
    return role.has_period ? arena_printf(&cli->arena, "%s", duration_of(role.period_ms).text)
                           : "unlimited";
}

static void plan_period(struct planning *p, const char *name, const struct topic_settings *ours,
                        const struct topic_settings *theirs)
{
    if (ours->failure != NULL || theirs->failure != NULL ||
        inventory_config(ours).role.period_ms == inventory_config(theirs).role.period_ms)
        return;
    findings_add(
        &p->r->plan, FINDING_WARNING, "settings", name,
        "the retention period is %s on the primary, but %s on the standby. To keep the primary's, first set it on the standby",
        period_text(p->primary.cli, ours), period_text(p->primary.cli, theirs));
}

/* The primary may have changed them after the mirror's last reading, which only the operator knows. */
static void plan_settings(struct planning *p, const char *name)
{
    struct topic_settings ours = { .topic = slice_of_text(name) }, theirs = ours;
    static const char *const deleting[] = { "retention.ms", "retention.bytes", "cleanup.policy" };
    struct cli *cli = p->primary.cli;
    struct arena outer = scratch_begin(cli);
    inventory_settings(&p->primary, &ours, 1, &cli->arena);
    inventory_settings(&p->standby, &theirs, 1, &cli->arena);
    for (size_t i = 0;
         i < sizeof deleting / sizeof *deleting && ours.failure == NULL && theirs.failure == NULL;
         i++) {
        struct slice before = inventory_setting(&ours, deleting[i]);
        struct slice after = inventory_setting(&theirs, deleting[i]);
        if (!slice_equal(before, after))
            findings_add(
                &p->r->plan, FINDING_WARNING, "settings", name,
                "%s is %s on the primary, but %s on the standby. To keep the primary's, first set it on the standby",
                deleting[i], arena_text(&cli->arena, before), arena_text(&cli->arena, after));
    }
    plan_period(p, name, &ours, &theirs);
    scratch_end(cli, outer);
}

/* Also true if a partition is unavailable. */
static bool has_records_on_primary(struct planning *p, const char *name, uint32_t n)
{
    const struct partition_offset *starts = offsets_of(p, &p->primary, OFFSET_START, name, n);
    const struct partition_offset *ends = offsets_of(p, &p->primary, OFFSET_END, name, n);
    for (uint32_t i = 0; i < n; i++)
        if (ends[i].offset < 0 || ends[i].offset > starts[i].offset) return true;
    return false;
}

static bool is_queue_on_primary(struct planning *p, const char *name)
{
    struct topic_settings settings;
    struct arena outer = scratch_begin(p->primary.cli);
    bool is_queue = read_settings(&p->primary, name, &settings) == CLI_DONE &&
                    inventory_config(&settings).sqs_created_ms != 0;
    scratch_end(p->primary.cli, outer);
    return is_queue;
}

static void plan_topic(struct planning *p, const struct metadata_topic_result *theirs)
{
    struct mirror_return *r = p->r;
    const char *name = arena_text(&r->arena, theirs->name);
    const struct metadata_topic_result *ours = remote_topic(&p->primary, theirs->name);
    const struct describe_mirrors_topic *copy = return_topic_in(&r->forward, theirs->name);
    const struct describe_mirrors_mirror *copier = copier_of(p, theirs->name);
    bool is_original =
        copy != NULL && ours != NULL && uuid_equal(copy->source_topic_id, ours->topic_id);
    if (remote_denies(theirs->topic_authorized_operations, ACL_OP_READ))
        findings_add(&r->plan, FINDING_BLOCKER, "permissions", name,
                     "the user of the --source options may not read it on the standby");
    else if (copier != NULL && !slice_equal_text(copier->name, r->reverse_name))
        findings_add(&r->plan, FINDING_BLOCKER, "topics", name, "the primary's mirror %s copies it",
                     arena_text(&r->arena, copier->name));
    else if (copier != NULL &&
             return_topic_in(copier, theirs->name)->reason != MIRROR_REASON_DIVERGED)
        findings_add(&r->plan, FINDING_NOTE, "topics", name, "being copied since an earlier run");
    else if (ours == NULL && has_withdrawn_messages(p, copy, name))
        findings_add(
            &r->plan, FINDING_BLOCKER, "topics", name,
            "the primary had deleted this staging topic, and would deliver its messages. On the standby, drop them with flotilla topic delete %s, or deliver them with flotilla topic config %s --unset " STAGING_DELIVER_PAUSED,
            name, name);
    else if (ours == NULL && copy != NULL && copy->kept != DESCRIBE_MIRRORS_KEPT_NO)
        findings_add(&r->plan, return_blocker_unless_forced(r), "topics", name,
                     "the primary had deleted it. Delete it on the standby with flotilla topic "
                     "delete %s, or bring it back with --force",
                     name);
    else if (ours == NULL)
        findings_add(&r->plan, FINDING_NOTE, "topics", name,
                     "only on the standby, and copied in full");
    else if (!is_original && return_renames(r, &p->primary, theirs->name))
        findings_add(
            &r->plan, FINDING_WARNING, "topics", name,
            "the standby has deleted it and created it again. The primary's is renamed to " KEPT_NAME_PREFIX
            "TIME.%s, and the new one is copied",
            name);
    else if (!is_original && copier != NULL)
        findings_add(
            &r->plan, FINDING_WARNING, "topics", name,
            "the standby has lost records that an earlier run had copied. They are saved in %s, and the topic is copied again",
            r->tails_directory);
    else if (!is_original && !has_records_on_primary(p, name, ours->partitions.n))
        findings_add(
            &r->plan, FINDING_BLOCKER, "topics", name,
            "each cluster has created a topic of this name, and the primary's has no records. Stop applying cluster files to the primary, and run there: flotilla %s delete %s",
            is_queue_on_primary(p, name) ? "queue" : "topic", name);
    else if (!is_original)
        findings_add(
            &r->plan, FINDING_BLOCKER, "topics", name,
            "each cluster has a different topic of this name. Save one with flotilla consume %s -o json, and delete it with flotilla topic delete %s",
            name, name);
    else if (ours->partitions.n > theirs->partitions.n)
        findings_add(
            &r->plan, FINDING_BLOCKER, "topics", name,
            "the primary has more partitions. On the standby, run: flotilla topic grow %s %u", name,
            ours->partitions.n);
    else
        ARRAY_APPEND(&p->continued, (struct log_pair){ name, .partitions_n = ours->partitions.n });
    p->has_new_topics |= copy == NULL;
    if (is_original && copier == NULL && r->stage == RETURN_NOT_BEGUN) plan_settings(p, name);
}

/* The standby may have deleted it. An ordinary topic then only takes space, but a queue would run
 * jobs that were withdrawn. */
static void plan_kept_topic(struct planning *p, const struct metadata_topic_result *t)
{
    struct mirror_return *r = p->r;
    const char *name = arena_text(&r->arena, t->name);
    if (return_renames(r, &p->primary, t->name)) {
        findings_add(&r->plan, FINDING_WARNING, "topics", name,
                     "the standby has deleted it. The primary's is renamed to " KEPT_NAME_PREFIX
                     "TIME.%s",
                     name);
        return;
    }
    struct topic_settings settings;
    uint32_t partitions = t->partitions.n;
    bool delivers = is_staging_topic(t->topic_id);
    struct arena outer = scratch_begin(p->primary.cli);
    delivers = delivers || read_settings(&p->primary, name, &settings) != CLI_DONE ||
               inventory_setting(&settings, TOPIC_QUEUE_GROUP).n > 0 ||
               slice_equal_text(inventory_setting(&settings, TOPIC_QUEUE_RETENTION), "true");
    scratch_end(p->primary.cli, outer);
    if (delivers && has_records_on_primary(p, name, partitions))
        findings_add(
            &r->plan, return_blocker_unless_forced(r), "topics", name,
            "only the primary has it, and would deliver its messages. If it was deleted on the standby, delete it on the primary with flotilla topic delete; otherwise use --force");
    else
        findings_add(&r->plan, FINDING_NOTE, "topics", name, "only on the primary, and kept");
}

static void plan_topics(struct planning *p)
{
    struct mirror_return *r = p->r;
    const struct metadata_topic_result_array *theirs = &p->standby.metadata.topics;
    for (uint32_t i = 0; i < theirs->n; i++)
        if (inventory_is_copied(&r->forward.selection, &theirs->at[i]))
            plan_topic(p, &theirs->at[i]);
    plan_continued_topics(p);
    ARRAY_FREE(&p->continued);
    for (uint32_t i = 0; i < p->primary.metadata.topics.n; i++) {
        const struct metadata_topic_result *t = &p->primary.metadata.topics.at[i];
        if (inventory_is_copied(&r->forward.selection, t) &&
            remote_topic(&p->standby, t->name) == NULL)
            plan_kept_topic(p, t);
    }
    left_behind_hidden_topics(&p->standby, &r->forward.selection, FINDING_BLOCKER, &r->plan);
    left_behind_staging_topics(&p->standby, &r->forward.selection, FINDING_BLOCKER, &r->plan);
}

/* ---- the primary ---- */

static int find_stage(struct planning *p, struct cli *cli)
{
    struct mirror_return *r = p->r;
    const struct describe_mirrors_mirror *reverse = NULL;
    struct err err;
    int result = mirrors_describe_quietly(cli, NULL, MIRROR_TOPICS, &r->arena, &p->mirrors, &err);
    if (result != CLI_DONE) return cli_fail(cli, (enum cli_exit)result, "%s", err.text);
    for (uint32_t i = 0; i < p->mirrors.n; i++)
        if (slice_equal_text(p->mirrors.at[i].name, r->reverse_name)) reverse = &p->mirrors.at[i];
    if (reverse != NULL &&
        (!reverse->is_reverse || !slice_equal(reverse->source_cluster_id, r->standby_id)))
        return cli_fail(cli, CLI_EXISTS, "the primary has an unrelated mirror named %s",
                        r->reverse_name);
    r->has_reverse_mirror = reverse != NULL;
    if (r->forward.phase == MIRROR_PHASE_MIRRORING && r->forward.is_reverse)
        r->stage = RETURN_FOLLOWING;
    else if (r->forward.phase != MIRROR_PHASE_ENDED)
        return cli_fail(
            cli, CLI_FAILED,
            "mirror %s is neither promoted nor failed over, so there is nothing to return from",
            r->name);
    else if (reverse != NULL && reverse->phase != MIRROR_PHASE_ENDED)
        r->stage = reverse->phase < MIRROR_PHASE_PROMOTING ? RETURN_COPYING : RETURN_PROMOTING;
    /* An older reverse mirror is left over from the return before the last switch. */
    else if (reverse != NULL &&
             (!r->forward.is_reverse || reverse->created_ms > r->forward.created_ms))
        r->stage = RETURN_SWITCHED;
    return CLI_DONE;
}

/* The reverse mirror copies what the standby's mirror had copied. */
static int plan_creation(struct mirror_return *r, struct remote *standby, struct cli *cli)
{
    struct err subject;
    struct alter_mirror_request *q = &r->creation;
    *q = mirror_request(cli, ALTER_MIRROR_ACTION_CREATE, r->reverse_name);
    q->source = arena_alloc(&r->arena, sizeof *q->source);
    *q->source = mirror_source_of(cli, r->source);
    q->selection = &r->forward.selection;
    q->is_reverse = q->is_standby = true;
    q->skips_acls = r->forward.skips_acls;
    q->skips_quotas = r->forward.skips_quotas;
    q->bytes_per_second = (int64_t)r->forward.bytes_per_second;
    int result = mirror_rate_read(cli, &q->bytes_per_second);
    if (result == CLI_DONE) result = source_registry_read(r->cli, &q->registry);
    if (result != CLI_DONE) return result;
    if (q->registry == NULL && r->forward.registry_url.n > 0 && r->stage == RETURN_NOT_BEGUN)
        findings_add(
            &r->plan, FINDING_BLOCKER, "schemas", NULL,
            "the mirror copies schemas; give the standby's registry with --source-registry");
    else if (q->registry == NULL && r->stage == RETURN_NOT_BEGUN &&
             source_registry_is_omitted(standby, q->selection, &subject))
        findings_add(
            &r->plan, FINDING_BLOCKER, "schemas", NULL,
            "the standby's registry has %s. Give it with --source-registry, or leave it out with flotilla mirror update %s --exclude-topic SUBJECT, or all with --no-source-registry",
            subject.text, r->name);
    if (r->has_reverse_mirror) return CLI_DONE;
    struct alter_mirror_request trial = *q;
    trial.validate_only = true;
    result = source_registry_check(cli, q, NULL);
    return result == CLI_DONE ? mirror_alter(cli, &trial, NULL) : result;
}

/* A topic that was created on the standby keeps that cluster's defaults, such as its retention. */
static void plan_defaults(struct planning *p)
{
    const struct topic_settings theirs = broker_settings_read(&p->standby, &p->r->arena);
    const struct topic_settings ours = broker_settings_read(&p->primary, &p->r->arena);
    const struct defaults_comparison c = {
        &theirs,          &ours,
        "on the standby", "on the primary",
        FINDING_WARNING,  "a topic that was created on the standby keeps the standby's value"
    };
    broker_settings_compare_defaults(&c, &p->r->plan);
}

static int plan_copy(struct planning *p, struct cli *cli)
{
    int result = remote_open_source(&p->standby, cli, p->r->source, p->r->standby_id);
    if (result != CLI_DONE)
        return cli_fail(cli, (enum cli_exit)result,
                        "the --source options must say how the primary reaches the standby");
    p->standby.name = "the standby";
    inventory_preload(&p->primary, &p->r->forward.selection, &p->r->arena);
    inventory_preload(&p->standby, &p->r->forward.selection, &p->r->arena);
    result = return_find_queues(p->r, &p->primary, &p->standby);
    if (result != CLI_DONE) return result;
    return_read_staging_topics(p->r, &p->standby);
    return_plan_redrives(p->r);
    plan_topics(p);
    p->primary.preloaded = p->standby.preloaded = NULL;
    return_plan_groups(p->r, &p->primary, &p->standby,
                       &(struct string_array){ .at = p->recopied.at,
                                               .n = (uint32_t)p->recopied.n });
    ARRAY_FREE(&p->recopied);
    return_plan_access(p->r, &p->primary, &p->standby);
    if (p->has_new_topics) plan_defaults(p);
    if (p->r->expects_tails && args_has(cli->args, "dry-run"))
        result = return_try_directory(p->r, cli);
    return result == CLI_DONE ? plan_creation(p->r, &p->standby, cli) : result;
}

int return_inspect_primary(struct mirror_return *r, struct cli *cli)
{
    struct planning p = { .r = r };
    int32_t feature_level;
    int result = open_cluster(cli, "the primary", &p.primary, &feature_level);
    if (result == CLI_DONE &&
        !slice_equal(p.primary.metadata.cluster_id, r->forward.source_cluster_id))
        result = cli_fail(
            cli, CLI_FAILED,
            "--to leads to cluster %s, but mirror %s has copied cluster %s. To move to a new cluster, use flotilla migrate",
            arena_text(&r->arena, p.primary.metadata.cluster_id), r->name,
            arena_text(&r->arena, r->forward.source_cluster_id));
    if (result == CLI_DONE) result = find_stage(&p, cli);
    if (result == CLI_DONE && r->stage < RETURN_PROMOTING && !args_has(cli->args, "dry-run") &&
        !confirm_is_explicit(r->cli))
        result = cli_fail(cli, CLI_FAILED,
                          "there is no terminal to ask on; --yes goes on without asking");
    if (result == CLI_DONE && r->stage == RETURN_NOT_BEGUN)
        result = return_plan_usage(r, &p.primary);
    if (result == CLI_DONE && r->stage == RETURN_NOT_BEGUN)
        result = return_find_redrives(r, ON_PRIMARY, &p.primary);
    if (result == CLI_DONE && r->stage < RETURN_PROMOTING) result = plan_copy(&p, cli);
    remote_close(&p.standby);
    remote_close(&p.primary);
    return result;
}
