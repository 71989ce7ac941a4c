/* A fence is raised in these steps:
 *
 * 1. Watch the topics until no client has written for ten seconds.
 * 2. Give the staging topics and the topics that feed queues a draining fence, and wait until no log
 *    grows any more. A delivery that
 *    step 3 interrupted would lack its receipt, and the other cluster would repeat it.
 * 3. Give all topics the full fence, and wait until every broker that responds has it.
 * 4. For a whole mirror, repeat this for the topics that were created before step 3 forbade that.
 *
 * The setting is the only state, so any process can complete or lift an interrupted fence. */
#include "controller/cli/commands/mirror/topic_fence.h"

#include "common/config/staging_topic.h"
#include "common/config/subscriptions.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/mirror_view.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "proto/gen/api.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/mirror_fence.h"
#include "proto/mirror_selection.h"

enum purpose { PURPOSE_CHECK, PURPOSE_RAISE, PURPOSE_LIFT };
enum { TOPICS_PER_REQUEST = 500, QUIET_MS = 10000, DRAINED_MS = 2000 };

/* The topics that a purpose changes, and those among them that deliver to others. */
struct choice {
    struct string_array topics, delivering;
    struct slice value; /* of the setting; null to lift the fence */
};

/* ---- requests ---- */

static int alter(struct remote *cluster, const struct string_array *topics,
                 struct incremental_alter_configs_config config, enum purpose purpose)
{
    struct cli *cli = cluster->cli;
    struct incremental_alter_configs_resource resources[TOPICS_PER_REQUEST];
    struct incremental_alter_configs_request request = { .resources.at = resources,
                                                         .validate_only =
                                                             purpose == PURPOSE_CHECK };
    config.operation = slice_is_null(config.value) ? OPERATION_DELETE : OPERATION_SET;
    for (uint32_t i = 0; i < topics->n; i++) {
        resources[request.resources.n++] = (struct incremental_alter_configs_resource){
            CONFIG_RESOURCE_TOPIC, topics->at[i], { .at = &config, .n = 1 }
        };
        if (request.resources.n < TOPICS_PER_REQUEST && i + 1 < topics->n) continue;
        struct broker_request q = { API_INCREMENTAL_ALTER_CONFIGS, 1, BROKERS_ANY,
                                    .request = &request };
        bool is_done = remote_ask(cluster, &q, &cli->arena) == STATUS_OK;
        const struct incremental_alter_configs_response *a = q.response;
        for (uint32_t k = 0; is_done && k < a->responses.n; k++) {
            is_done = a->responses.at[k].error_code == 0;
            if (is_done) continue;
            remote_explain(cluster, a->responses.at[k].error_code, a->responses.at[k].error_message,
                           &q.err);
            err_wrap(&q.err, "topic %s", arena_text(&cli->arena, a->responses.at[k].name));
        }
        if (!is_done)
            return cli_fail(cli, CLI_FAILED, "cannot change %s: %s",
                            arena_text(&cli->arena, config.name), q.err.text);
        request.resources.n = 0;
    }
    return CLI_DONE;
}

int topic_fence_set(struct remote *cluster, const struct string_array *topics, const char *name,
                    struct slice value)
{
    return alter(cluster, topics,
                 (struct incremental_alter_configs_config){ .name = slice_of_text(name),
                                                            .value = value },
                 PURPOSE_RAISE);
}

/* A broker that has lost the controllers would go on accepting records. Returns its id, or -1. */
static int32_t find_unaware_broker(struct remote *cluster, struct slice last_topic,
                                   struct slice value, struct arena *a)
{
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, last_topic, .key = TOPIC_FENCED_BY };
    const struct broker_request *calls =
        remote_ask_each(cluster, API_DESCRIBE_CONFIGS, 4, configs_request(query, a), a);
    for (uint32_t b = 0; b < cluster->metadata.brokers.n; b++) {
        const struct describe_configs_response *r = calls[b].response;
        if (calls[b].status == STATUS_OK && (r->results.n != 1 || r->results.at->configs.n != 1 ||
                                             !slice_equal(r->results.at->configs.at->value, value)))
            return cluster->metadata.brokers.at[b].node_id;
    }
    return -1;
}

/* Brokers apply the metadata in order, so the topic that was changed last stands for all. Returns the
 * id of a broker that lacks the value after the timeout, or -1. */
static int32_t await_brokers(struct remote *cluster, const struct string_array *topics,
                             struct slice value)
{
    enum { POLL_MS = 250 };
    struct cli *cli = cluster->cli;
    for (uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;;
         loop_pause(&cli->loop, POLL_MS)) {
        int32_t broker =
            find_unaware_broker(cluster, topics->at[topics->n - 1], value, &cli->arena);
        if (broker < 0 || loop_now_ms(&cli->loop) >= until_ms) return broker;
    }
}

static int await_quiet(struct remote *cluster, const struct topic_fence *f,
                       const struct string_array *topics, enum writers writers)
{
    struct cli *cli = cluster->cli;
    struct ticker ticker = { 0 };
    uint64_t begun_ms = loop_now_ms(&cli->loop);
    for (;;) {
        struct found_writer found;
        int result = return_find_writer(cluster, topics, writers,
                                        writers == WRITERS_CLIENTS ? QUIET_MS : DRAINED_MS, &found);
        if (result != CLI_DONE || found.topic.n == 0) return result;
        struct err why;
        err_set(&why, "topic %.*s is still written to on %s; stop its producers",
                (int)found.topic.n, (const char *)found.topic.at, f->role);
        /* A backlog that drains through a staging topic ends by itself. */
        bool is_in_time = loop_now_ms(&cli->loop) - begun_ms < cli->timeout_ms;
        bool waits = writers == WRITERS_CLIENTS
                         ? f->awaits_producers || (!found.is_client && is_in_time)
                         : is_in_time;
        result = waits ? ticker_pause(cli, &ticker, begun_ms, why.text)
                       : cli_fail(cli, CLI_FAILED, "%s", why.text);
        if (result != CLI_DONE) return result;
    }
}

static int raise_over(struct remote *cluster, const struct topic_fence *f, const struct choice *c)
{
    ticker_show(cluster->cli, &(struct ticker){ 0 },
                arena_printf(&cluster->cli->arena, "waiting for ten quiet seconds on %s", f->role));
    int result = await_quiet(cluster, f, &c->topics, WRITERS_CLIENTS);
    if (result != CLI_DONE) return result;
    const char *draining = arena_printf(&cluster->cli->arena, "%.*s" MIRROR_FENCE_DRAINING,
                                        (int)f->owner_id.n, (const char *)f->owner_id.at);
    result = topic_fence_set(cluster, &c->delivering, TOPIC_FENCED_BY, slice_of_text(draining));
    if (result == CLI_DONE && c->delivering.n > 0)
        result = await_quiet(cluster, f, &c->topics, WRITERS_ALL);
    if (result == CLI_DONE)
        result = topic_fence_set(cluster, &c->topics, TOPIC_FENCED_BY, c->value);
    int32_t unaware = result == CLI_DONE ? await_brokers(cluster, &c->topics, c->value) : -1;
    if (unaware >= 0)
        result = cli_fail(
            cluster->cli, CLI_TIMED_OUT,
            "broker %d of %s has not learned of the fence; see flotilla cluster status there",
            unaware, cluster->name);
    return result;
}

/* ---- one cluster ---- */

static struct string_array covered_topics(const struct remote *cluster, const struct topic_fence *f,
                                          struct arena *a)
{
    const struct metadata_topic_result_array *all = &cluster->metadata.topics;
    if (f->selection == NULL) return f->topics;
    struct string_array names = { .at = arena_array(a, all->n, sizeof *names.at) };
    for (uint32_t i = 0; i < all->n; i++)
        if (inventory_is_copied(f->selection, &all->at[i]) &&
            !mirror_patterns_match(&f->spared, all->at[i].name))
            names.at[names.n++] = arena_slice(a, all->at[i].name);
    return names;
}

/* Its keys are the topics that feed one of these. */
static json_t *subscribed_topics(const struct topic_settings *all, size_t n)
{
    json_t *topics = json_object();
    for (const struct topic_settings *s = all; s < all + n; s++)
        for (struct slice rest = inventory_setting(s, TOPIC_QUEUE_SUBSCRIPTIONS), topic;
             subscriptions_next_topic(&rest, &topic);)
            json_object_setn_new(topics, (const char *)topic.at, topic.n, json_true());
    return topics;
}

static void add_subscribed_topics(const struct topic_settings *all, size_t n, struct choice *c)
{
    json_t *subscribed = subscribed_topics(all, n);
    for (const struct slice *t = c->topics.at; t < c->topics.at + c->topics.n; t++)
        if (json_object_deln(subscribed, (const char *)t->at, t->n) == 0 && c->delivering.n < n)
            c->delivering.at[c->delivering.n++] = *t;
    json_decref(subscribed);
}

/* Without an owner, every fence is lifted. */
static int choose_topics(struct remote *cluster, const struct topic_fence *f, enum purpose purpose,
                         struct arena *a, struct choice *out)
{
    struct cli *cli = cluster->cli;
    const struct string_array covered = covered_topics(cluster, f, a);
    struct topic_settings *all = arena_array(a, covered.n, sizeof *all);
    size_t n = 0;
    for (uint32_t i = 0; i < covered.n; i++)
        if (remote_topic(cluster, covered.at[i]) != NULL) all[n++].topic = covered.at[i];
    inventory_settings(cluster, all, n, a);
    *out = (struct choice){ .topics.at = arena_array(a, n, sizeof(struct slice)),
                            .delivering.at = arena_array(a, n, sizeof(struct slice)) };
    for (const struct topic_settings *s = all; s < all + n; s++) {
        const char *name = arena_text(a, s->topic);
        if (s->failure != NULL)
            return cli_fail(cli, CLI_FAILED, "cannot read topic %s: %s", name, s->failure);
        struct slice value = inventory_setting(s, TOPIC_FENCED_BY);
        struct slice owner = mirror_fence_owner(value);
        bool is_own = owner.n > 0 && (f->owner_id.n == 0 || slice_equal(owner, f->owner_id));
        if (purpose != PURPOSE_LIFT && owner.n > 0 && !is_own)
            return cli_fail(
                cli, CLI_FAILED,
                "topic %s of %s was already switched to the cluster %s; if that is not in use, run flotilla mirror unfence on %s",
                name, f->role, arena_text(a, owner), f->role);
        bool is_paused = slice_equal_text(inventory_setting(s, STAGING_DELIVER_PAUSED), "true");
        bool is_open = !is_own || mirror_fence_is_draining(value);
        if (purpose == PURPOSE_LIFT ? is_own : is_open) out->topics.at[out->topics.n++] = s->topic;
        if (is_open && is_staging_topic(remote_topic(cluster, s->topic)->topic_id))
            out->delivering.at[out->delivering.n++] = s->topic;
        if (purpose == PURPOSE_CHECK && is_paused)
            cli_warn(
                cli,
                "staging topic %s is paused, and stays paused after the switch; flotilla topic config %s --unset " STAGING_DELIVER_PAUSED
                " resumes it",
                name, name);
    }
    add_subscribed_topics(all, n, out);
    return CLI_DONE;
}

static bool has_name(const struct string_array *names, struct slice name)
{
    for (uint32_t i = 0; i < names->n; i++)
        if (slice_equal(names->at[i], name)) return true;
    return false;
}

/* The standby refuses such a promotion too, but it learns of a new subscription only some time later. It
 * would then wait for the other end while this one is fenced. */
static int check_subscriptions(struct remote *cluster, const struct string_array *queues,
                               const struct string_array *others, struct arena *a)
{
    if (queues->n == 0 || others->n == 0) return CLI_DONE;
    struct topic_settings *all = arena_array(a, queues->n, sizeof *all);
    for (uint32_t i = 0; i < queues->n; i++) all[i].topic = queues->at[i];
    inventory_settings(cluster, all, queues->n, a);
    for (const struct topic_settings *s = all; s < all + queues->n; s++)
        for (struct slice rest = inventory_setting(s, TOPIC_QUEUE_SUBSCRIPTIONS), topic;
             subscriptions_next_topic(&rest, &topic);)
            if (has_name(others, topic))
                return cli_fail(cluster->cli, CLI_FAILED,
                                "queue %s subscribes to topic %s on %s, so they are switched "
                                "together; name both",
                                arena_text(a, s->topic), arena_text(a, topic), cluster->name);
    return CLI_DONE;
}

static int apply(struct cli *cli, const struct topic_fence *f, enum purpose purpose)
{
    bool is_complete = true;
    struct remote cluster;
    struct choice c = { 0 };
    struct arena arena;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    int result = remote_open_local(&cluster, cli);
    cluster.name = f->role;
    if (result == CLI_DONE && !slice_equal(cluster.metadata.cluster_id, f->cluster_id))
        result = cli_fail(cli, CLI_FAILED, "%s is the cluster %s, but its address leads to %s",
                          f->role, arena_text(&arena, f->cluster_id),
                          arena_text(&arena, cluster.metadata.cluster_id));
    if (result == CLI_DONE && purpose != PURPOSE_LIFT)
        result = check_subscriptions(&cluster, &f->topics, &f->staying, &arena);
    if (result == CLI_DONE && purpose != PURPOSE_LIFT)
        result = check_subscriptions(&cluster, &f->staying, &f->topics, &arena);
    if (result == CLI_DONE) result = choose_topics(&cluster, f, purpose, &arena, &c);
    if (purpose != PURPOSE_LIFT)
        c.value = mirror_fence_value(f->owner_id, f->selection, TOPIC_VALUE_BYTES_MAX, &arena,
                                     &is_complete);
    if (!is_complete && purpose == PURPOSE_CHECK)
        cli_warn(
            cli,
            "the mirror's selection exceeds %d bytes, so %s may still create topics that it selects",
            TOPIC_VALUE_BYTES_MAX, f->role);
    const struct incremental_alter_configs_config config = { .name = slice_of_text(TOPIC_FENCED_BY),
                                                             .value = c.value };
    if (result == CLI_DONE && c.topics.n > 0)
        result = purpose == PURPOSE_RAISE ? raise_over(&cluster, f, &c)
                                          : alter(&cluster, &c.topics, config, purpose);
    remote_close(&cluster);
    arena_close(&arena);
    return result;
}

int topic_fence_check(struct cli *cli, const struct topic_fence *f)
{
    return apply(cli, f, PURPOSE_CHECK);
}

int topic_fence_raise(struct cli *cli, const struct topic_fence *f)
{
    int result = apply(cli, f, PURPOSE_RAISE);
    return result == CLI_DONE && f->selection != NULL ? apply(cli, f, PURPOSE_RAISE) : result;
}

int topic_fence_lift(struct cli *cli, const struct topic_fence *f)
{
    return apply(cli, f, PURPOSE_LIFT);
}

/* ---- flotilla mirror unfence ---- */

/* The pause lets the leaders commit their gaps, which a record that came first would cancel. */
static int abandon_switch(struct remote *cluster, const struct string_array *topics)
{
    enum { COMMIT_MS = 1000 };
    const struct slice value = slice_of_text(MIRROR_FENCE_ABANDONED);
    int result = topic_fence_set(cluster, topics, TOPIC_FENCED_BY, value);
    if (result != CLI_DONE) return result;
    int32_t unaware = await_brokers(cluster, topics, value);
    if (unaware >= 0)
        cli_warn(
            cluster->cli,
            "broker %d has not learned of the change, so its partitions may reuse offsets of the other cluster",
            unaware);
    loop_sleep(&cluster->cli->loop, COMMIT_MS);
    return topic_fence_set(cluster, topics, TOPIC_FENCED_BY, SLICE_NULL);
}

static int unfence(struct remote *cluster, struct arena *a)
{
    struct cli *cli = cluster->cli;
    const struct metadata_topic_result_array *all = &cluster->metadata.topics;
    struct topic_fence f = { .topics.at = arena_array(a, all->n, sizeof *f.topics.at) };
    struct choice c = { 0 };
    for (uint32_t i = 0; i < all->n; i++) {
        bool is_named = cli->args->positionals_n == 0 && !all->at[i].is_internal;
        for (size_t k = 0; k < cli->args->positionals_n; k++)
            is_named |= mirror_pattern_matches(slice_of_text(args_positional(cli->args, k)),
                                               all->at[i].name);
        if (is_named) f.topics.at[f.topics.n++] = arena_slice(a, all->at[i].name);
    }
    int result = choose_topics(cluster, &f, PURPOSE_LIFT, a, &c);
    if (result != CLI_DONE) return result;
    const struct string_array fenced = c.topics;
    const char *count = arena_printf(a, "%u topic%s", fenced.n, fenced.n == 1 ? "" : "s");
    bool is_dry_run = args_has(cli->args, "dry-run");
    const char **names = arena_array(a, fenced.n + 1, sizeof *names);
    for (uint32_t i = 0; i < fenced.n; i++) names[i] = arena_text(a, fenced.at[i]);
    if (!is_dry_run && fenced.n > 0 &&
        !confirm_for_topics(cli, names, fenced.n,
                            "Make %s writable, although the other cluster may be writable too?",
                            count))
        return CLI_FAILED;
    if (!is_dry_run && fenced.n > 0) result = abandon_switch(cluster, &fenced);
    if (result != CLI_DONE) return result;
    json_t *tree = json_pack("{s:o}", "topics", mirror_view_strings(&fenced));
    return is_dry_run ? dry_run_done(cli, tree, "unfence %s", count)
                      : cli_done(cli, tree, "unfenced %s\n", count);
}

int run_mirror_unfence(struct cli *cli, const struct args *args)
{
    struct remote cluster;
    struct arena arena;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    int result = remote_open_local(&cluster, cli);
    if (result == CLI_DONE) result = unfence(&cluster, &arena);
    remote_close(&cluster);
    arena_close(&arena);
    return result;
}
