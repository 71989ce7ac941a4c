/* flotilla apply, diff and export with random files. A cluster gets another team's file and a first
 * random one. A second one is then applied by runs that are each killed after their first change.
 *
 * Converges  After apply has succeeded, the cluster matches the file, and a second run has no step.
 * Exports    An export has no difference from its cluster, and rebuilds it in an empty one.
 *            One that leaves out some topics grants no more than its cluster.
 * Keeps      No step loses records unless the file accepts that.
 * Drops      What only --previous declares has left, or is a mismatch. Topics and queues stay, and are listed.
 * Confined   Nothing changes that the file neither names nor owns.
 * Grants     No moment allows a request that both the first and the last state deny.
 * Declares   No moment allows a further request that the file does not allow itself, and a Deny leaves only
 *            if --previous has it.
 * Replays    The printed commands, read as a shell reads them, have the same effect. */
#include "tests/lib/c/test.h"

#include <sys/mman.h>
#include <unistd.h>
#include <wordexp.h>

#include "common/base/text.h"
#include "common/security/access.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/client/cli.h"
#include "controller/controller.h"
#include "tests/sim/cluster/declared_state.h"
#include "tests/sim/cluster/drawn_file.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/sim_queue_admin.h"

enum { SEEDS = 16, BROKERS = 3, PATIENCE_MS = 60000, AGING_MS = 70000, RUNS_MAX = 200 };

static const char other_team[] =
    "owns: [other*]\n"
    "topics: {other.log: {partitions: 2, config: {retention.ms: 9d}}}\n"
    "groups: {other-readers: {lag-limit: 1h}}\n"
    "users: {other: {password-env: OTHER_PASSWORD}}\n"
    "acls:\n"
    "  - {principal: other, producer: true, topic: [other.log]}\n"
    "  - {principal: shop, operation: [read], topic: [other.log]}\n"
    "  - {principal: shop, operation: [write], topic: [other.later]}\n"
    "  - {principal: other, operation: [describe], topic: [sho], prefixed: true}\n"
    "  - {principal: reports, operation: [read], topic: [sho], prefixed: true}\n"
    "  - {principal: shop-ci, deny: true, operation: [write], topic: [shop.t1]}\n"
    "quotas: [{for-user: other, consumer_byte_rate: 1MiB}]\n";

static struct scene {
    struct flotilla *f;
    struct sysadmin *admin;
    struct rng rng;
    char *out, *err; /* of the last command */
    /* A run is killed so many events after the metadata has passed this version. */
    bool is_doomed, is_killed;
    uint64_t doomed_version, events_left;
    uint64_t access_seen;
    uint32_t ever_granted;
} w;

#define DEMAND(invariant, fact, detail)                                                            \
    do {                                                                                           \
        if (fact) break;                                                                           \
        fprintf(stderr, "%s\n-- the last command printed:\n%s%s", detail, w.out, w.err);           \
        fail_msg("broken: %s: %s", invariant, #fact);                                              \
    } while (0)

static void demand_subset(const char *invariant, json_t *part, const json_t *whole)
{
    const char *missing = declared_state_missing(part, whole);
    DEMAND(invariant, missing == NULL, missing);
}

static void demand_state(const char *invariant, json_t *wanted)
{
    json_t *state = declared_state_of(w.f);
    demand_subset(invariant, wanted, state);
    demand_subset(invariant, state, wanted);
    json_decref(state);
}

/* ---- the world ---- */

static void open_cluster(uint64_t seed)
{
#define ACCESS "authorization=enforce", "super_users=User:ANONYMOUS"
    const struct flotilla_opts opts = {
        .controllers = 1,
        .brokers = BROKERS,
        .controller_sets = { ACCESS },
        .broker_sets = { ACCESS, "offsets.topic.num.partitions=1",
                         "log.retention.check.interval.ms=1000" },
    };
    w = (struct scene){ .f = flotilla_new(seed, &opts), .rng = { seed } };
    flotilla_start_all(w.f);
    flotilla_settle(w.f, PATIENCE_MS);
    w.admin = sysadmin_new(w.f, "pipeline");
    sim_queue_admin_install(w.f);
}

static void close_cluster(void)
{
    sysadmin_free(w.admin);
    flotilla_free(w.f);
    free(w.out);
    free(w.err);
}

static struct store *metadata_store(void)
{
    return metadata_group_store(flotilla_controller(w.f, 1)->metadata);
}

static uint64_t metadata_version(void)
{
    return store_facts(metadata_store())->applied_index;
}

/* Whether shop may write to the other team's staging topic, if that delivers to this one. */
static bool may_write_through_staging(const struct acl_set *acls, const char *target)
{
    struct acl_query query = { slice_of_text("User:shop"), .operation = ACL_OP_WRITE,
                               .resource_type = ACL_RESOURCE_TOPIC,
                               .resource_name = slice_of_text("other.later") };
    struct acl_decision first = acl_set_decide(acls, &query);
    query.resource_name = slice_of_text(target);
    return first.is_allowed && !acl_denies_onward(first, acl_set_decide(acls, &query));
}

/* A bit for each principal, topic and operation that the ACLs allow, and then those for a staging topic. */
static uint32_t granted_now(void)
{
    const struct acl_set *acls = access_acls(store_access(metadata_store()));
    uint32_t granted = 0;
    for (const char *const *user = drawn_principals; *user != NULL; user++)
        for (const char *const *topic = drawn_acl_topics; *topic != NULL; topic++)
            for (enum acl_operation op = ACL_OP_READ; op <= ACL_OP_WRITE; op++) {
                char principal[32];
                snprintf(principal, sizeof principal, "User:%s", *user);
                struct acl_query query = { slice_of_text(principal), .operation = op,
                                           .resource_type = ACL_RESOURCE_TOPIC,
                                           .resource_name = slice_of_text(*topic) };
                if (acl_set_decide(acls, &query).is_allowed)
                    granted |=
                        drawn_request_bit((size_t)(user - drawn_principals),
                                          (size_t)(topic - drawn_acl_topics), op == ACL_OP_WRITE);
            }
    for (size_t i = 0; drawn_acl_topics[i] != NULL; i++)
        if (may_write_through_staging(acls, drawn_acl_topics[i]))
            granted |= drawn_request_bit(3, i, true);
    return granted;
}

/* The cluster cannot tell a killed command from one that it can no longer reach. */
static void kill_command(void)
{
    struct sim_process *p = sysadmin_process(w.admin);
    sim_reject(p, flotilla_process(w.f, CONTROLLER(1)));
    for (int n = 1; n <= BROKERS; n++) sim_reject(p, flotilla_process(w.f, BROKER(n)));
    w.is_killed = true;
}

static void run_watched_event(void *sim)
{
    assert_true(sim_step(sim));
    uint64_t access = access_version(store_access(metadata_store()));
    if (access != w.access_seen) w.ever_granted |= granted_now();
    w.access_seen = access;
    if (w.is_doomed && !w.is_killed && metadata_version() > w.doomed_version &&
        w.events_left-- == 0)
        kill_command();
}

static void ignore_loop_stop(void *sim)
{
}

static void settle_cluster(void)
{
    flotilla_run(w.f, 3000);
    for (uint64_t version = 0; version != metadata_version(); flotilla_run(w.f, 3000)) {
        version = metadata_version();
        WANT(w.f, sysadmin_settle(w.admin, PATIENCE_MS));
    }
}

/* ---- commands ---- */

static int text_file(const char *text)
{
    int fd = memfd_create("cluster-file", 0);
    assert_int_equal(pwrite(fd, text, strlen(text), 0), strlen(text));
    return fd;
}

/* Runs the line as a shell would split it, with `input` on standard input. */
static int run_line(const char *line, const char *input)
{
    char *environment[] = { (char[]){ "FLOTILLA_CONTROLLERS=controller1:9190" },
                            (char[]){ "SHOP_PASSWORD=first-secret" },
                            (char[]){ "SHOP_CI_PASSWORD=second-secret" },
                            (char[]){ "OTHER_PASSWORD=third-secret" }, NULL };
    wordexp_t words;
    size_t out_n, err_n;
    DEMAND("Replays",
           wordexp("flotilla", &words, 0) == 0 &&
               wordexp(line, &words, WRDE_APPEND | WRDE_NOCMD) == 0,
           line);
    free(w.out);
    free(w.err);
    const struct cli_opts opts = { .env = sim_process_env(sysadmin_process(w.admin)),
                                   .run = run_watched_event,
                                   .stop = ignore_loop_stop,
                                   .arg = flotilla_sim(w.f),
                                   .out = open_memstream(&w.out, &out_n),
                                   .err = open_memstream(&w.err, &err_n),
                                   .in = text_file(input),
                                   .environment = environment };
    int status = cli_main(&opts, (int)words.we_wordc, words.we_wordv);
    fclose(opts.out);
    fclose(opts.err);
    close(opts.in);
    wordfree(&words);
    return status;
}

/* A file, the options with which it is applied, and a second file with what it accepts. */
struct release {
    const char *text, *options;
    json_t *accepted;
};

static int run_on(const char *command, const struct release *release)
{
    char line[256];
    char *accepted = release->accepted != NULL ? json_dumps(release->accepted, 0) : strdup("{}");
    int fd = text_file(accepted);
    snprintf(line, sizeof line, "%s - /proc/self/fd/%d %s", command, fd,
             release->options != NULL ? release->options : "");
    int status = run_line(line, release->text);
    close(fd);
    free(accepted);
    return status;
}

static size_t count_steps(const struct release *release)
{
    DEMAND("Converges", run_on("diff -o json", release) == CLI_DONE, release->text);
    json_t *plan = json_loads(w.out, 0, NULL);
    assert_true(json_is_array(json_object_get(plan, "steps")));
    size_t n = json_array_size(json_object_get(plan, "steps"));
    json_decref(plan);
    return n;
}

static json_t *member(json_t *object, const char *key)
{
    if (json_object_get(object, key) == NULL) json_object_set_new(object, key, json_object());
    return json_object_get(object, key);
}

/* Does what the plan tells the author of a blocked step. */
static void accept_blocked_steps(struct release *release)
{
    json_t *plan, *step;
    release->accepted = json_object();
    run_on("diff -o json", release);
    DEMAND("Keeps", (plan = json_loads(w.out, 0, NULL)) != NULL, release->text);
    for (size_t i = 0; (step = json_array_get(json_object_get(plan, "steps"), i)) != NULL; i++) {
        const json_t *words = json_object_get(step, "arguments");
        if (!json_is_true(json_object_get(step, "is_blocked"))) continue;
        const char *noun = json_string_value(json_array_get(words, 0));
        json_t *object = strcmp(noun, "cluster") == 0
                             ? member(release->accepted, "cluster")
                             : member(member(release->accepted,
                                             strcmp(noun, "queue") == 0 ? "queues" : "topics"),
                                      json_string_value(json_array_get(words, 2)));
        if (strcmp(json_string_value(json_array_get(words, 1)), "subscribe") == 0)
            object = member(member(object, "subscriptions"),
                            json_string_value(json_array_get(words, 3)));
        if (json_object_get(object, "accept") == NULL) tree_put(object, "accept", json_array());
        json_array_extend(json_object_get(object, "accept"), json_object_get(step, "accept"));
    }
    json_decref(plan);
}

static void apply_fully(const char *text)
{
    DEMAND("Converges", run_on("apply", &(struct release){ .text = text }) == CLI_DONE, text);
    settle_cluster();
}

/* Returns how many runs were killed. */
static size_t apply_with_kills(const struct release *release)
{
    for (size_t kills = 0;; kills++) {
        DEMAND("Converges", kills < RUNS_MAX, release->text);
        w.is_doomed = true;
        w.doomed_version = metadata_version();
        w.events_left = rng_below(&w.rng, 2) * rng_below(&w.rng, 40);
        int status = run_on("apply --timeout 5s", release);
        bool was_killed = w.is_killed;
        w.is_doomed = w.is_killed = false;
        sim_heal_all(flotilla_sim(w.f));
        DEMAND("Converges", status == CLI_DONE || was_killed, release->text);
        if (status == CLI_DONE) return kills;
        flotilla_run(w.f, rng_below(&w.rng, 1000));
    }
}

/* ---- records ---- */

struct old_records {
    struct kafka *k;
    bool is_written[DRAWN_TOPICS];
};

/* Every topic that would keep them gets records, which then grow older than the short retention. */
static struct old_records write_old_records(const struct drawn_file *first)
{
    struct old_records r = { .k = kafka_new(w.f, "shop", (const int[]){ 1, 0 }) };
    for (int i = 0; i < DRAWN_TOPICS; i++) {
        char topic[32];
        snprintf(topic, sizeof topic, "shop.t%d", i);
        r.is_written[i] =
            !first->has_short_retention[i] && flotilla_partition_leader(w.f, topic, 0) != 0;
        if (!r.is_written[i]) continue;
        struct kafka_writer *writer = kafka_writer_new(r.k, topic, topic, 0, brisk);
        WANT(w.f, kafka_writer_run(writer, 3, PATIENCE_MS));
        kafka_writer_stop(writer);
    }
    flotilla_run(w.f, AGING_MS);
    return r;
}

static void check_loss_is_blocked(const struct old_records *r, const struct drawn_file *second,
                                  const struct release *release, json_t *before)
{
    bool would_lose = false;
    for (int i = 0; i < DRAWN_TOPICS; i++)
        would_lose |= r->is_written[i] && second->has_short_retention[i];
    if (!would_lose) return;
    DEMAND("Keeps", run_on("apply", release) == CLI_FAILED, second->text);
    settle_cluster();
    demand_state("Keeps", before);
}

static void check_records_are_kept(const struct old_records *r, const struct drawn_file *second)
{
    for (int i = 0; i < DRAWN_TOPICS; i++) {
        char topic[32];
        if (!r->is_written[i] || second->has_short_retention[i]) continue;
        snprintf(topic, sizeof topic, "shop.t%d", i);
        struct kafka_log *log = kafka_read(r->k, topic, 0, PATIENCE_MS);
        DEMAND("Keeps", log != NULL && kafka_log_start(log) == 0 && kafka_log_end(log) >= 3, topic);
        kafka_log_free(log);
    }
}

/* Losses that show only after a compaction, a check or a later record. */
static void check_losses_were_accepted(const struct drawn_file *first,
                                       const struct drawn_file *second, json_t *accepted,
                                       json_t *before, json_t *after)
{
    static const struct {
        const char *object, *line, *entry;
        bool protects;
    } settings[] = {
        { "topic shop.table cleanup.policy=compact",
          "topic shop.table min.compaction.lag.ms=86400000", "min.compaction.lag.ms 1d to", true },
        { "topic shop.later flotilla.deliver.to=shop.t0", "topic shop.later flotilla.check.max=3",
          "flotilla.check.max default to 3", false },
        { "topic shop-orders.fifo flotilla.queue.group=shop-orders.fifo.sqs",
          "topic shop-orders.fifo flotilla.queue.sqs.deduplication.scope=messageGroup",
          "deduplication-scope group to", true },
    };
    char *entries = json_dumps(accepted, 0);
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        bool had = json_object_get(before, settings[i].line),
             has = json_object_get(after, settings[i].line);
        if (json_object_get(before, settings[i].object) && had != has &&
            had == settings[i].protects)
            DEMAND("Keeps", strstr(entries, settings[i].entry) != NULL, settings[i].line);
    }
    free(entries);
    const char *queue;
    json_t *now;
    json_object_foreach(second->subscriptions, queue, now)
    {
        json_t *old = json_object_get(first->subscriptions, queue);
        if (old != NULL && !json_equal(old, now) && strcmp(json_string_value(now), "{}") != 0)
            DEMAND("Keeps",
                   json_object_get(json_object_get(json_object_get(accepted, "queues"), queue),
                                   "subscriptions"),
                   queue);
    }
}

/* ---- the other invariants ---- */

/* What a run may remove. */
struct removals {
    bool prunes;
    const struct drawn_file *previous; /* it is given to --previous; may be NULL */
};

static bool is_shops_allow(const char *line)
{
    return strstr(line, "acl Allow ") == line && strstr(line, ":shop.") != NULL;
}

static bool was_declared(const char *line, struct removals removals)
{
    return removals.previous != NULL && json_object_get(removals.previous->expected, line) != NULL;
}

static bool may_change(const char *line, const struct drawn_file *file, struct removals removals)
{
    const char *name;
    json_t *unused;
    json_object_foreach(file->names, name, unused)
    {
        if (strstr(line, name) == line && line[strlen(name)] == ' ') return true;
    }
    if (was_declared(line, removals)) return true;
    if (strstr(line, "cluster ") == line) return strstr(file->text, "cluster:") != NULL;
    return (removals.prunes && is_shops_allow(line)) || strstr(line, "quota shop/ ") == line;
}

static void check_result(const struct drawn_file *file, struct removals removals, json_t *before,
                         json_t *after)
{
    const char *line;
    json_t *unused;
    demand_subset("Converges", file->expected, after);
    json_object_foreach(before, line, unused)
    {
        DEMAND("Declares",
               strstr(line, "acl Deny ") != line || was_declared(line, removals) ||
                   json_object_get(after, line),
               line);
        DEMAND("Confined", may_change(line, file, removals) || json_object_get(after, line), line);
    }
    json_object_foreach(after, line, unused)
    {
        DEMAND("Confined", strstr(line, "other") == NULL || json_object_get(before, line), line);
        bool must_leave = (removals.prunes && is_shops_allow(line)) ||
                          (was_declared(line, removals) && strstr(line, "acl Allow ") == line);
        DEMAND("Converges", !must_leave || json_object_get(file->expected, line), line);
    }
}

static bool plan_mentions(const json_t *plan, const char *kind, const char *words)
{
    const json_t *remarks = json_object_get(plan, kind);
    for (size_t i = 0; i < json_array_size(remarks); i++)
        if (strstr(tree_text(json_array_get(remarks, i), "text"), words) != NULL) return true;
    return false;
}

/* Whether a line that the file has dropped may stay without a mismatch. */
static bool is_harmless_remainder(const char *line, const struct drawn_file *file,
                                  const json_t *plan)
{
    char name[64], key[128];
    if (sscanf(line, "topic %63s", name) != 1 && sscanf(line, "group %63s", name) != 1)
        return false;
    if (strstr(line, " replicas ") != NULL || strstr(line, "share.delivery.count.limit=5") != NULL)
        return true; /* a size is not compared, and 5 is the default */
    if (line[0] == 'g' && strstr(name, ".sqs") == NULL) return false;
    if (line[0] == 'g') *strstr(name, ".sqs") = '\0';
    snprintf(key, sizeof key, "\n  %s: {", name);
    if (strstr(file->text, key) != NULL) return false;
    snprintf(key, sizeof key, " %s is in no file, and stays", name);
    return plan_mentions(plan, "extras", key);
}

static void check_dropped(const struct drawn_file *previous, const struct drawn_file *file,
                          const struct release *release, json_t *after)
{
    const char *line;
    json_t *unused;
    run_on("diff -o json", release);
    json_t *plan = json_loads(w.out, 0, NULL);
    json_object_foreach(previous->expected, line, unused)
    {
        if (json_object_get(file->expected, line) || !json_object_get(after, line)) continue;
        DEMAND("Drops",
               strstr(line, "acl ") == line
                   ? plan_mentions(plan, "mismatches", line + strlen("acl "))
                   : is_harmless_remainder(line, file, plan),
               line);
    }
    json_object_foreach(previous->subscriptions, line, unused)
    {
        char words[80];
        snprintf(words, sizeof words, "queue %s", line);
        if (json_object_get(file->subscriptions, line) == NULL)
            DEMAND("Drops", plan_mentions(plan, "mismatches", words), line);
    }
    json_decref(plan);
}

static void replay(char *plan)
{
    for (char *line; (line = strsep(&plan, "\n")) != NULL;) {
        if (line[0] == '\0' || strchr("+~-", line[0]) == NULL) continue;
        char *comment = strstr(line, "  # ");
        if (comment != NULL) *comment = '\0';
        DEMAND("Replays", run_line(line + 2, "second-secret\n") == CLI_DONE, line);
    }
    settle_cluster();
}

/* ---- the story ---- */

struct outcome {
    json_t *state;
    char *plan, *export, *partial_export;
    uint32_t granted;
};

static struct outcome apply_second_file(const struct drawn_file *first,
                                        const struct drawn_file *second, struct removals removals)
{
    char options[80];
    int previous = text_file(removals.previous != NULL ? removals.previous->text : "{}");
    snprintf(options, sizeof options, "--delete-users --previous /proc/self/fd/%d%s", previous,
             removals.prunes ? " --prune" : "");
    struct release release = { second->text, .options = options };
    struct old_records records = write_old_records(first);
    json_t *before = declared_state_of(w.f);
    demand_subset("Converges", first->expected, before);
    check_loss_is_blocked(&records, second, &release, before);
    accept_blocked_steps(&release);
    size_t steps = count_steps(&release);
    DEMAND("Converges", run_on("diff", &release) == CLI_DONE, second->text);
    struct outcome o = { .plan = strdup(w.out) };
    demand_state("Confined", before);

    uint32_t granted_before = w.ever_granted = granted_now();
    size_t kills = apply_with_kills(&release);
    DEMAND("Converges", count_steps(&release) == 0, second->text);
    DEMAND("Grants", (w.ever_granted & ~(granted_before | granted_now())) == 0, o.plan);
    DEMAND("Declares",
           (w.ever_granted & ~granted_before & ~(second->allowed & ~second->denied)) == 0, o.plan);
    assert_true(kills > 0 || steps < 2);
    settle_cluster();
    o.state = declared_state_of(w.f);
    o.granted = granted_now();
    check_result(second, removals, before, o.state);
    check_losses_were_accepted(first, second, release.accepted, before, o.state);
    if (removals.previous != NULL) check_dropped(first, second, &release, o.state);
    uint64_t version = metadata_version();
    DEMAND("Converges", run_on("apply", &release) == CLI_DONE && metadata_version() == version,
           second->text);
    check_records_are_kept(&records, second);

    DEMAND("Exports", run_line("export", "") == CLI_DONE && w.err[0] == '\0', "");
    o.export = strdup(w.out);
    DEMAND("Exports",
           run_on("diff --check", &(struct release){ o.export, .options = "--prune" }) == CLI_DONE,
           o.export);
    DEMAND("Exports", run_line("export --exclude shop.t1,shop.t2", "") == CLI_DONE, "");
    o.partial_export = strdup(w.out);
    json_decref(before);
    json_decref(release.accepted);
    kafka_free(records.k);
    close(previous);
    return o;
}

static void open_cluster_with(uint64_t seed, const struct drawn_file *first)
{
    open_cluster(seed);
    apply_fully(other_team);
    apply_fully(first->text);
}

static void run_story(void *unused, uint64_t seed)
{
    struct rng rng = { seed };
    struct drawn_file first = drawn_file_new(&rng, DRAWN_FIRST);
    struct drawn_file second = drawn_file_new(&rng, DRAWN_SECOND);
    open_cluster_with(seed, &first);
    struct outcome o =
        apply_second_file(&first, &second,
                          (struct removals){ seed % 4 != 0, seed % 2 == 0 ? &first : NULL });
    close_cluster();

    open_cluster_with(seed, &first);
    replay(o.plan);
    demand_state("Replays", o.state);
    close_cluster();

    open_cluster(seed);
    apply_fully(o.partial_export);
    DEMAND("Exports", (granted_now() & ~o.granted) == 0, o.partial_export);
    apply_fully(o.export);
    demand_state("Exports", o.state);
    close_cluster();

    json_decref(o.state);
    free(o.plan);
    free(o.export);
    free(o.partial_export);
    drawn_file_free(&first);
    drawn_file_free(&second);
}

TEST(random_files_with_a_kill_at_every_step_keep_all_invariants)
{
    sim_for_seeds(1, SEEDS, run_story, NULL);
}
