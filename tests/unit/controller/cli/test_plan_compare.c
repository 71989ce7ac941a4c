/* The plan that follows from cluster files and a cluster, both given as text. */
#include "common/base/text.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/commands/cluster_file/compare.h"
#include "controller/cli/commands/cluster_file/file_reader.h"
#include "controller/cli/commands/cluster_file/plan_view.h"
#include "tests/lib/c/test.h"

struct plan_case {
    const char *files, *live, *previous;
    const struct acl_binding *acls; /* of the cluster; the last has no resource type */
    const char *schema_checks, *latest_schemas, *created; /* JSON */
    const char *caller, *restore;
    struct describe_mirrors_mirror *mirror;
    const char *copied_user; /* by that mirror */
    size_t copied_acls_n;    /* the first ones */
    bool prunes, sets_passwords, has_authorizer, deletes_users, is_caller_exempt;
};

#define PLAN_ACL(permission_, principal_, operation_, type, pattern, name)                         \
    { ACL_RESOURCE_##type,         slice_of_text(name), ACL_PATTERN_##pattern,                     \
      slice_of_text(principal_),   slice_of_text("*"),  ACL_OP_##operation_,                       \
      ACL_PERMISSION_##permission_ }
#define PLAN_ACLS(...) ((const struct acl_binding[]){ __VA_ARGS__, { 0 } })

static void declare_text(const char *yaml, struct declarations *out)
{
    struct cluster_file file = { "f.yaml", slice_of_text(yaml != NULL ? yaml : "") };
    struct err err;
    if (cluster_files_parse(command_groups, &file, 1, out, &err) != STATUS_OK)
        fail_msg("%s", err.text);
}

/* The errors with their lines, or else the plan without its summary. A "*" marks an accepted change that
 * may lose records, and "..." a step that gets no dry run. */
static char *plan_of_case(struct plan_case x)
{
    struct declarations files, previous;
    struct live_cluster live;
    struct plan plan;
    struct text text = { 0 };
    declarations_init(&files);
    declarations_init(&previous);
    live_cluster_init(&live);
    plan_init(&plan);
    declare_text(x.files, &files);
    declare_text(x.previous, &previous);
    declare_text(x.live, &live.set);
    declarations_add_dropped(&files, &previous);
    struct live_copied_acl copies[2];
    for (live.copied_acls = copies; live.copied_acls_n < x.copied_acls_n; live.copied_acls_n++)
        copies[live.copied_acls_n] = (struct live_copied_acl){ x.acls[live.copied_acls_n], "east" };
    if (x.copied_user != NULL)
        declarations_append(&live.set,
                            &declarations_find(&live.set, DECLARED_USER, x.copied_user)->options,
                            (struct declared_value){ "mirror", .text = "east" });
    live.is_caller_exempt = x.is_caller_exempt;
    for (const struct acl_binding *acl = x.acls; acl != NULL && acl->resource_type != 0; acl++)
        ARRAY_APPEND(&live.acls, *acl);
    if (x.latest_schemas != NULL)
        json_object_update_new(live.latest_schemas, json_loads(x.latest_schemas, 0, NULL));
    live.cluster_id = "here";
    live.caller = x.caller;
    live.restore = x.restore;
    live.has_authorizer = x.has_authorizer;
    live.mirrors = (struct describe_mirrors_mirror_array){ .at = x.mirror, .n = x.mirror != NULL };
    json_t *checks = json_loads(x.schema_checks != NULL ? x.schema_checks : "{}", 0, NULL);
    json_t *created = x.created != NULL ? json_loads(x.created, 0, NULL) : NULL;
    compare_cluster(&(struct compare_input){ command_groups, &files, &previous, &live, checks,
                                             x.prunes, x.sets_passwords,
                                             .deletes_users = x.deletes_users,
                                             .lists_created = created != NULL, .created = created },
                    &plan);
    for (size_t i = 0; i < plan.remarks[REMARK_ERROR].n; i++)
        text_add(&text, "%u: %s\n", plan.remarks[REMARK_ERROR].at[i].place.line,
                 plan.remarks[REMARK_ERROR].at[i].text);
    for (struct plan_step *step = plan.steps.at;
         step != NULL && step < plan.steps.at + plan.steps.n; step++) {
        bool may_lose = false;
        for (size_t i = 0; i < step->changes.n; i++) may_lose |= step->changes.at[i].may_lose;
        if (may_lose && step->is_accepted) ARRAY_APPEND(&step->notes, "*");
        if (step->depends) ARRAY_APPEND(&step->notes, "...");
    }
    char *shown = plan_view_text(&plan), *summary = shown + strlen(shown) - 1;
    while (summary > shown && summary[-1] != '\n') summary--;
    if (text.n == 0) text_append(&text, shown, (size_t)(summary - shown));
    free(shown);
    json_decref(checks);
    json_decref(created);
    plan_close(&plan);
    live_cluster_close(&live);
    declarations_close(&previous);
    declarations_close(&files);
    return text_take(&text);
}

#define EXPECT_PLAN(expected, ...)                                                                 \
    do {                                                                                           \
        char *planned = plan_of_case((struct plan_case){ __VA_ARGS__ });                           \
        assert_string_equal(planned, expected);                                                    \
        free(planned);                                                                             \
    } while (false)

#define LIVE_TOPIC(name, more) "topics: {" name ": {partitions: 2, replication: 3" more "}}\n"
#define LIVE_QUEUE(more) "queues: {q: {visibility-timeout: 30s, delay: 0ms" more "}}\n"

/* ---- order ---- */

TEST(steps_follow_the_order_that_never_grants_more_and_never_loses_records)
{
    EXPECT_PLAN("+ acl add eve --operation read --topic t --deny\n"
                "+ schema register t.avsc --subject t-value\n"
                "+ topic create t\n"
                "+ topic create later --deliver-to t\n    ...\n"
                "+ queue create failed --delay 1s\n"
                "+ queue create jobs --dead-letters failed\n"
                "~ queue config jobs --lag-limit 2h\n    ...\n"
                "+ queue subscribe jobs t\n    ...\n"
                "~ group config g --lag-limit 1h  # was default\n"
                "~ cluster config --set log.retention.ms=1d  # was default\n"
                "+ user create ann  # with the password from $ANN on standard input\n"
                "+ quota set producer_byte_rate=1MiB --for-user ann\n"
                "+ acl add ann --producer --topic t\n"
                "- acl delete User:bob --topic t --operation read\n"
                "- acl delete User:al --topic t --operation read --deny\n",
                .files =
                    "acls:\n- {principal: ann, producer: true, topic: [t]}\n"
                    "- {principal: eve, operation: [read], topic: [t], deny: true}\n"
                    "- {principal: al, operation: [read], topic: [t], deny: true, absent: true}\n"
                    "quotas: [{for-user: ann, producer_byte_rate: 1MiB}]\n"
                    "users: {ann: {password-env: ANN}}\n"
                    "cluster: {config: {log.retention.ms: 1d}}\n"
                    "groups: {g: {lag-limit: 1h}}\n"
                    "queues: {jobs: {dead-letters: failed, lag-limit: 2h, subscriptions: {t: {}}},"
                    " failed: {delay: 1s}}\n"
                    "topics: {later: {deliver-to: t}, t: {}}\n"
                    "schemas: {t-value: {file: t.avsc}}\n",
                .schema_checks = "{\"t-value\": {\"result\": \"new\"}}", .prunes = true,
                .acls = PLAN_ACLS(PLAN_ACL(DENY, "User:al", READ, TOPIC, LITERAL, "t"),
                                  PLAN_ACL(ALLOW, "User:bob", READ, TOPIC, LITERAL, "t")));
}

TEST(queues_that_are_each_others_dead_letter_queue_are_joined_after_both_exist)
{
    EXPECT_PLAN("+ queue create b\n+ queue create a --dead-letters b\n"
                "~ queue config b --dead-letters a --max-attempts 2\n    ...\n",
                .files = "queues: {a: {dead-letters: b}, b: {dead-letters: a, max-attempts: 2}}");
}

TEST(an_override_is_removed_only_after_the_default_has_changed)
{
    EXPECT_PLAN("~ cluster config --set log.retention.ms=30d  # was default\n"
                "- topic config t --unset retention.ms  # was 30d\n",
                .files = "cluster: {config: {log.retention.ms: 30d}}\ntopics: {t: {}}",
                .live = LIVE_TOPIC("t", ", config: {retention.ms: 30d}"), .prunes = true);
}

TEST(authorization_is_enforced_last_and_never_pruned)
{
    EXPECT_PLAN("~ cluster config --set authorization=audit  # was default\n"
                "+ acl add ann --operation read --topic t\n    ...\n"
                "~ cluster config --set authorization=enforce  # was audit\n    ...\n",
                .files = "cluster: {config: {authorization: enforce}}\n"
                         "acls: [{principal: ann, operation: [read], topic: [t]}]");
    EXPECT_PLAN("", .files = "cluster: {config: {}}", .prunes = true,
                .live = "cluster: {config: {authorization: enforce, retention.paused: 'true'}}");
}

/* ---- meanings ---- */

TEST(other_spellings_of_a_topics_settings_are_no_difference)
{
    EXPECT_PLAN("", .prunes = true,
                .files = "topics: {t: {config: {retention.ms: 3 days, segment.bytes: 64MiB, "
                         "min.cleanable.dirty.ratio: .5, cleanup.policy: 'compact, delete', "
                         "preallocate: FALSE, confluent.value.schema.validation: true}}}",
                .live =
                    LIVE_TOPIC("t", ", config: {retention.ms: 259200000, segment.bytes: 67108864, "
                                    "min.cleanable.dirty.ratio: 0.50, preallocate: false, "
                                    "cleanup.policy: 'delete,compact', "
                                    "flotilla.value.schema.validation: true}"));
}

TEST(a_queue_sends_only_the_options_that_differ)
{
    EXPECT_PLAN("~ queue config q --max-attempts 3  # was 5\n",
                .files = "queues: {q: {dead-letters: d, max-attempts: 3, retention: 14 days, "
                         "lag-limit: 120m, visibility-timeout: 30000ms}}",
                .live =
                    LIVE_QUEUE(", retention: 14d, dead-letters: d, max-attempts: 5, lag-limit: 2h"),
                .has_authorizer = true, .prunes = true);
}

TEST(a_groups_options_equal_the_settings_that_they_stand_for)
{
    const char *live = "groups: {g: {config: {flotilla.lag.limit.ms: 3600000, "
                       "errors.deadletterqueue.topic.name: dlq.g, "
                       "errors.deadletterqueue.copy.record.enable: true}}}";
    EXPECT_PLAN("", .files = "groups: {g: {lag-limit: 1h, dead-letters: dlq.g}}", .live = live,
                .prunes = true);
    EXPECT_PLAN("- group config g --lag-limit default  # was 1h\n", .live = live,
                .files = "groups: {g: {lag-limit: default, dead-letters: dlq.g}}");
    EXPECT_PLAN(
        "~ group config g --dead-letters dlq.h  # was dlq.g\n"
        "    User:ci becomes the owner of this path, and must keep Read on the group and its "
        "topics and Write on dlq.h\n",
        .files = "groups: {g: {lag-limit: 1h, dead-letters: dlq.h}}", .live = live,
        .caller = "User:ci", .has_authorizer = true);
}

TEST(a_role_adds_only_the_acls_that_the_cluster_lacks)
{
    EXPECT_PLAN("+ acl add User:ann --topic t --operation create --operation describe\n",
                .files = "acls:\n- {principal: ann, producer: true, topic: [t]}\n"
                         "- {principal: 'User:ann', operation: [Describe], topic: [t]}",
                .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:ann", WRITE, TOPIC, LITERAL, "t")));
}

TEST(an_acl_with_more_names_than_a_command_takes_becomes_several_steps)
{
    struct text file = { 0 };
    text_put(&file, "acls: [{principal: ann, consumer: true, group: [g], topic: [t0");
    for (int i = 1; i < 300; i++) text_add(&file, ", t%d", i);
    text_put(&file, "]}]");
    char *planned = plan_of_case((struct plan_case){ .files = file.at });
    for (int i = 0; i < 300; i++) {
        char word[32];
        snprintf(word, sizeof word, "--topic t%d", i);
        assert_non_null(strstr(planned, word));
    }
    assert_non_null(strstr(planned, "--group g"));
    free(planned);
    text_close(&file);
}

TEST(quotas_compare_numbers_and_addresses)
{
    EXPECT_PLAN(
        "~ quota set request_percentage=20 --for-user ann  # was 12.5\n",
        .files = "quotas:\n- {for-user: ann, producer_byte_rate: 1MiB, request_percentage: 20}\n"
                 "- {ip: '::1', connection_creation_rate: 5}",
        .live =
            "quotas:\n- {for-user: ann, producer_byte_rate: 1048576, request_percentage: 12.5}\n"
            "- {ip: '0:0:0:0:0:0:0:1', connection_creation_rate: 5.0}");
}

TEST(a_subscription_compares_its_filter_as_json)
{
    const char *live = LIVE_QUEUE(", subscriptions: {t: {filter: '{\"a\":[1]}'}}");
    EXPECT_PLAN("", .files = "queues: {q: {subscriptions: {t: {filter: '{ \"a\": [ 1 ] }'}}}}",
                .live = live);
    EXPECT_PLAN(
        "! queue subscribe q t --filter '{\"a\":[2]}'  # was {\"a\":[1]}\n"
        "    the queue can lose later records that no longer match the filter\n"
        "    to allow that, add to the subscription: accept: ['filter {\"a\":[1]} to {\"a\":[2]}']\n",
        .live = live,
        .files = "queues: {q: {subscriptions: {t: {filter: '{\"a\":[2]}', delivery: raw}}}}");
    EXPECT_PLAN("? queue subscribe q t --filter '{}'  # needs --prune\n", .live = live,
                .files = "queues: {q: {subscriptions: {t: {}}}}");
}

/* ---- sizes ---- */

TEST(a_size_that_the_files_lack_is_not_compared)
{
    EXPECT_PLAN("", .files = "topics: {t: {}}", .live = LIVE_TOPIC("t", ""), .prunes = true);
    EXPECT_PLAN("", .files = "topics: {t: {replication: -1}}", .live = LIVE_TOPIC("t", ""));
}

TEST(a_topic_grows_and_changes_its_replication_but_never_shrinks)
{
    EXPECT_PLAN("~ topic grow t 4  # was 2\n~ topic replication t 1  # was 3\n",
                .files = "topics: {t: {partitions: 4, replication: 1}}",
                .live = LIVE_TOPIC("t", ""));
    EXPECT_PLAN("x topic t has 2 partitions, and cannot shrink to 1\n",
                .files = "topics: {t: {partitions: 1}}", .live = LIVE_TOPIC("t", ""));
    EXPECT_PLAN("x topic t delivers to a, and deliver-to cannot be changed\n",
                .files = "topics: {t: {deliver-to: b}}",
                .live = LIVE_TOPIC("t", ", deliver-to: a"));
}

/* ---- accept ---- */

TEST(accept_needs_the_key_and_both_values_in_any_spelling)
{
    static const struct {
        const char *entry;
        bool is_accepted;
    } cases[] = {
        { "retention.ms 7d to 3d", true },       { "retention.ms 1w to 259200000", true },
        { "retention.ms 8d to 3d", false },      { "retention.ms 7d to 4d", false },
        { "segment.ms 7d to 3d", false },        { "retention.ms", false },
        { "retention.ms default to 3d", false }, { "retention.msx 7d to 3d", false },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char file[256], expected[256];
        snprintf(file, sizeof file,
                 "topics: {t: {config: {retention.ms: 3d, segment.ms: 1d}, accept: [%s]}}",
                 cases[i].entry);
        snprintf(
            expected, sizeof expected,
            "~ topic config t --set retention.ms=3d --set segment.ms=1d  # retention.ms was 7d, "
            "segment.ms was default\n%s",
            cases[i].is_accepted ? "    *\n" : "");
        EXPECT_PLAN(expected, .files = file,
                    .live = LIVE_TOPIC("t", ", config: {retention.ms: 7d}"));
    }
}

/* ---- what is removed ---- */

TEST(objects_that_the_files_lack_are_listed_if_owned_and_never_deleted)
{
    EXPECT_PLAN(
        "? topic shop.old is in no file, and stays\n? queue shop-old is in no file, and stays\n"
        "? user shop-old is in no file, and stays\n",
        .files = "owns: [shop*]", .prunes = true,
        .live = "topics: {shop.old: {}, other: {}}\nqueues: {shop-old: {}}\nusers: {shop-old: {}}");
}

TEST(extra_settings_are_listed_and_removed_only_by_prune)
{
    const char *files = "topics: {t: {}}\nqueues: {q: {}}";
    const char *live = LIVE_TOPIC("t", ", config: {segment.ms: 1d, flotilla.fenced.by: x}")
        LIVE_QUEUE(", retention: 1h, dead-letters: d, max-attempts: 2");
    EXPECT_PLAN("? topic config t --unset segment.ms  # needs --prune\n"
                "? queue config q --retention never --no-dead-letters  # needs --prune\n",
                .files = files, .live = live);
    EXPECT_PLAN("- topic config t --unset segment.ms  # was 1d\n"
                "~ queue config q --retention never --no-dead-letters  # retention was 1h, "
                "dead-letters was d\n",
                .files = files, .live = live, .prunes = true);
}

TEST(prune_keeps_what_dead_letters_has_set_on_its_topic)
{
    EXPECT_PLAN("", .files = "topics: {dlq.g: {}}", .prunes = true,
                .live = LIVE_TOPIC("dlq.g", ", config: {errors.deadletterqueue.group.enable: true, "
                                            "retention.ms: -1}"));
}

TEST(prune_deletes_only_acls_whose_resource_lies_wholly_within_owns)
{
    EXPECT_PLAN(
        "- acl delete User:a --topic shop.in --prefixed --operation read\n"
        "- acl delete User:a --topic shop.x --operation read --operation write\n"
        "- acl delete User:a --group jobs --operation read\n"
        "? 'Allow User:ci Write on Topic literal:shop.x from *' is in no file, and stays "
        "because it names you\n"
        "? User:b keeps Allows that are in no file, on resources that the files do not own: "
        "Allow User:b Read on Topic literal:* from *; Allow User:b Read on Topic "
        "prefixed:shop from *; Allow User:b Read on Group prefixed:jobs from *; flotilla acl list has 1 more\n",
        .files = "owns: [shop.*, jobs]", .prunes = true, .caller = "User:ci",
        .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:a", WRITE, TOPIC, LITERAL, "shop.x"),
                          PLAN_ACL(ALLOW, "User:a", READ, TOPIC, LITERAL, "shop.x"),
                          PLAN_ACL(ALLOW, "User:a", READ, TOPIC, PREFIXED, "shop.in"),
                          PLAN_ACL(ALLOW, "User:a", READ, GROUP, LITERAL, "jobs"),
                          PLAN_ACL(ALLOW, "User:b", READ, GROUP, PREFIXED, "jobs"),
                          PLAN_ACL(ALLOW, "User:b", READ, TOPIC, PREFIXED, "shop"),
                          PLAN_ACL(ALLOW, "User:b", READ, TOPIC, LITERAL, "*"),
                          PLAN_ACL(ALLOW, "User:b", ALTER, CLUSTER, LITERAL, "kafka-cluster"),
                          PLAN_ACL(ALLOW, "User:ci", WRITE, TOPIC, LITERAL, "shop.x")));
}

TEST(an_acl_on_another_teams_topic_does_not_make_the_files_own_that_topic)
{
    EXPECT_PLAN("", .files = "acls: [{principal: a, operation: [read], topic: [theirs]}]",
                .prunes = true,
                .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:a", READ, TOPIC, LITERAL, "theirs"),
                                  PLAN_ACL(ALLOW, "User:b", READ, TOPIC, LITERAL, "theirs")));
}

TEST(a_dropped_allow_is_listed_without_prune_also_outside_the_owned_resources)
{
    EXPECT_PLAN(
        "? acl delete User:a --topic t --operation read  # needs --prune\n"
        "? User:a keeps Allows that are in no file, on resources that the files do not own: "
        "Allow User:a Read on Group literal:g from *\n",
        .files = "topics: {t: {}}", .live = LIVE_TOPIC("t", ""),
        .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:a", READ, TOPIC, LITERAL, "t"),
                          PLAN_ACL(ALLOW, "User:a", READ, GROUP, LITERAL, "g")));
}

TEST(a_caller_of_unknown_name_prunes_no_right_to_alter_the_cluster)
{
    EXPECT_PLAN(
        "? 'Allow User:ci Alter on Cluster literal:kafka-cluster from *' is in no file, and "
        "stays because it may name you, and only the server can tell\n",
        .files = "owns: ['*']", .prunes = true,
        .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:ci", ALTER, CLUSTER, LITERAL, "kafka-cluster")));
}

TEST(an_allow_that_reaches_a_declared_topic_is_listed_after_its_principal_has_left)
{
    EXPECT_PLAN(
        "? User:vendor keeps Allows that are in no file, on resources that the files do not "
        "own: Allow User:vendor Read on Topic prefixed:pay. from *\n",
        .files = "topics: {pay.ledger: {}}", .live = LIVE_TOPIC("pay.ledger", ""), .prunes = true,
        .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:vendor", READ, TOPIC, PREFIXED, "pay."),
                          PLAN_ACL(ALLOW, "User:hr", READ, TOPIC, PREFIXED, "pay.m"),
                          PLAN_ACL(ALLOW, "User:hr", READ, GROUP, LITERAL, "*")));
}

#define PII_DENY "{principal: ann, deny: true, operation: [all], topic: [crm.pii]"

TEST(a_deny_leaves_only_if_that_is_declared_and_uncovers_no_foreign_allow)
{
    const struct acl_binding *acls =
        PLAN_ACLS(PLAN_ACL(DENY, "User:ann", ALL, TOPIC, LITERAL, "crm.pii"),
                  PLAN_ACL(ALLOW, "User:*", READ, TOPIC, LITERAL, "*"));
    const char *deletion = "- acl delete User:ann --topic crm.pii --operation all --deny\n";
    const char *allowing =
        "owns: [crm.*]\nacls: [{principal: '*', operation: [read], topic: ['*']}]";
    EXPECT_PLAN("? acl delete User:ann --topic crm.pii --operation all --deny  # needs an entry in "
                "acls with absent: true\n",
                .files = allowing, .acls = acls, .prunes = true);
    EXPECT_PLAN(deletion, .files = allowing, .previous = "acls: [" PII_DENY "}]", .acls = acls);
    EXPECT_PLAN(
        "x the files have dropped 'Deny User:ann All on Topic literal:crm.pii from *', which "
        "stays because it may limit 'Allow User:* Read on Topic literal:* from *', and that is in "
        "no file. Declare the Deny again, or with absent: true\n",
        .files = "acls: []", .previous = "acls: [" PII_DENY "}]", .acls = acls);
    EXPECT_PLAN(deletion, .files = "acls: [" PII_DENY ", absent: true}]", .acls = acls);
    EXPECT_PLAN("", .files = "acls: []", .previous = "acls: [" PII_DENY ", absent: true}]",
                .acls = acls);
    EXPECT_PLAN(
        "1: 'Deny User:ann All on Topic literal:crm.pii from *' is also declared as absent\n",
        .files = "acls: [" PII_DENY "}, " PII_DENY ", absent: true}]");
}

TEST(prune_keeps_what_pipelines_need_and_what_no_file_can_declare)
{
    EXPECT_PLAN(
        "- acl delete User:plan --topic t --operation write\n"
        "? 'Allow User:ci All on Topic literal:t from *' is in no file, and stays because its "
        "principal administers the cluster\n"
        "? 'Allow User:plan Describe on Topic literal:t from *' is in no file, and stays because its "
        "principal may check the files with flotilla diff\n"
        "? 'Allow User:x ClusterAction on Topic literal:t from *' is in no file, and stays because no "
        "file can declare it\n"
        "? User:ci keeps Allows that are in no file, on resources that the files do not own: "
        "Allow User:ci Alter on Cluster literal:kafka-cluster from *\n"
        "? User:plan keeps Allows that are in no file, on resources that the files do not own: "
        "Allow User:plan Describe on Cluster literal:kafka-cluster from *\n",
        .files = "owns: [t]", .prunes = true,
        .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:ci", ALL, TOPIC, LITERAL, "t"),
                          PLAN_ACL(ALLOW, "User:ci", ALTER, CLUSTER, LITERAL, "kafka-cluster"),
                          PLAN_ACL(ALLOW, "User:plan", DESCRIBE, CLUSTER, LITERAL, "kafka-cluster"),
                          PLAN_ACL(ALLOW, "User:plan", DESCRIBE, TOPIC, LITERAL, "t"),
                          PLAN_ACL(ALLOW, "User:plan", WRITE, TOPIC, LITERAL, "t"),
                          PLAN_ACL(ALLOW, "User:x", CLUSTER_ACTION, TOPIC, LITERAL, "t")));
}

TEST(a_deny_that_would_lock_the_caller_out_is_a_mistake)
{
    const char *files = "acls: [{principal: '*', deny: true, operation: [alter], cluster: true}]";
    EXPECT_PLAN(
        "1: 'Deny User:* Alter on Cluster literal:kafka-cluster from *' would lock you out, so "
        "that you could not apply these files. Apply them as a super user, or add force: true\n",
        .files = files, .caller = "User:ci");
    EXPECT_PLAN("+ acl add '*' --deny --operation alter --cluster\n", .files = files,
                .is_caller_exempt = true);
}

TEST(a_dropped_cluster_or_group_loses_only_the_settings_that_it_declared)
{
    EXPECT_PLAN("- group config g --unset flotilla.lag.limit.ms  # was 1h\n"
                "- cluster config --unset log.retention.ms  # was 30d\n",
                .files = "topics: {}", .prunes = true,
                .previous =
                    "cluster: {config: {log.retention.ms: 30d}}\ngroups: {g: {lag-limit: 1h}}",
                .live = "cluster: {config: {log.retention.ms: 30d, message.max.bytes: 2MiB}}\n"
                        "groups: {g: {config: {flotilla.lag.limit.ms: 3600000}}}");
}

TEST(a_dropped_audit_mode_or_subscription_is_a_mismatch)
{
    EXPECT_PLAN(
        "x authorization=audit is in no file, and stays, so no ACL is enforced. Declare the "
        "mode that you want\n",
        .files = "cluster: {}", .prunes = true,
        .live = "cluster: {config: {authorization: audit}}");
    EXPECT_PLAN("x the files have dropped the subscription of queue q to t. Its removal can lose "
                "messages, so add to the queue: accept: [subscription t to none]\n",
                .files = "queues: {q: {}}", .previous = "queues: {q: {subscriptions: {t: {}}}}",
                .live = LIVE_QUEUE(", subscriptions: {t: {}}"));
}

TEST(a_dropped_deny_stays_while_its_principal_has_any_undeclared_allow)
{
    EXPECT_PLAN(
        "x the files have dropped 'Deny User:ann All on Topic literal:crm.pii from *', which stays "
        "because it may limit 'Allow User:ann Write on Topic literal:later from *', and that is in "
        "no file. Declare the Deny again, or with absent: true\n",
        .files = "acls: []", .previous = "acls: [" PII_DENY "}]",
        .acls = PLAN_ACLS(PLAN_ACL(DENY, "User:ann", ALL, TOPIC, LITERAL, "crm.pii"),
                          PLAN_ACL(ALLOW, "User:bob", READ, TOPIC, LITERAL, "crm.pii"),
                          PLAN_ACL(ALLOW, "User:ann", WRITE, TOPIC, LITERAL, "later")));
}

TEST(no_exemption_from_prune_keeps_what_the_previous_files_declared)
{
    EXPECT_PLAN("~ queue config q --max-attempts 5  # was 1\n",
                .files = "queues: {q: {dead-letters: d}}",
                .previous = "queues: {q: {dead-letters: d, max-attempts: 1}}",
                .live = LIVE_QUEUE(", dead-letters: d, max-attempts: 1"));
#define MADE_QUEUE                                                                                 \
    ", config: {flotilla.queue.group: g, flotilla.queue.period.ms: 1h, max.message.bytes: 99}"
    const char *live = LIVE_TOPIC("q", MADE_QUEUE) LIVE_QUEUE("");
    const char *files = "topics: {q: {config: {flotilla.queue.group: g}}}";
    const char *removal =
        "- topic config q --unset flotilla.queue.period.ms --unset max.message.bytes  # "
        "flotilla.queue.period.ms was 1h, max.message.bytes was 99\n";
    EXPECT_PLAN(removal, .files = files, .live = live, .previous = LIVE_TOPIC("q", MADE_QUEUE));
    EXPECT_PLAN(removal, .files = files, .live = live, .prunes = true);
    EXPECT_PLAN(
        "~ group config g --set errors.deadletterqueue.copy.record.enable=true  # was false\n",
        .files = "groups: {g: {config: {errors.deadletterqueue.topic.name: d}}}",
        .previous = "groups: {g: {config: {errors.deadletterqueue.copy.record.enable: false}}}",
        .live = "groups: {g: {config: {errors.deadletterqueue.topic.name: d, "
                "errors.deadletterqueue.copy.record.enable: false}}}");
}

TEST(what_is_dropped_and_stays_in_force_is_a_mismatch)
{
    const char *feed = LIVE_QUEUE(", subscriptions: {t: {}}"),
               *ann = "users: {ann: {password-env: A}}";
    EXPECT_PLAN(
        "x the files have dropped queue q, whose subscription to t goes on. Its removal can lose "
        "messages, so declare the queue with accept: [subscription t to none], or run flotilla "
        "queue delete q\n? queue q is in no file, and stays\n",
        .files = "{}", .previous = feed, .live = feed);
    EXPECT_PLAN(
        "x the files have dropped the password of user ann, which stays in force because deleting "
        "the user needs --delete-users\n",
        .files = "{}", .previous = ann, .live = "users: {ann: {}}");
    EXPECT_PLAN(
        "x the files have dropped the password of user ann, which stays in force because they still "
        "name the user. Remove the user from them, which deletes it and keeps its ACLs, or "
        "declare a password\n",
        .files = "users: {ann: {}}", .previous = ann, .live = "users: {ann: {}}",
        .deletes_users = true);
    EXPECT_PLAN(
        "x the files have dropped compatibility of schema s, which stays in force because its removal "
        "also resets settings that are in no file. Declare those, or use --prune\n"
        "? schema config s --reset  # needs --prune\n",
        .files = "schemas: {s: {}}", .previous = "schemas: {s: {compatibility: NONE}}",
        .live = "schemas: {s: {compatibility: NONE, normalize: true}}");
}

TEST(with_a_list_of_created_access_what_the_files_have_found_stays)
{
    EXPECT_PLAN(
        "- user delete made\n"
        "- user password taken  # with a random password on standard input\n"
        "- acl delete User:made --topic t --operation read\n"
        "? the files have dropped user found, which stays with its password because they did not "
        "create it. To remove it, run flotilla user delete\n"
        "? the files have dropped user taken, which stays because they did not create it. It loses "
        "the password that they gave it, so set one with flotilla user password\n"
        "? the files have dropped 'Deny User:eve Read on Topic literal:t from *', which stays because "
        "they did not create it. To remove it, declare it with absent: true\n",
        .files = "{}", .live = "users: {made: {}, found: {}, taken: {}}",
        .previous = "users: {made: &p {password-env: P}, found: *p, taken: *p}\n"
                    "acls: [{principal: made, operation: read, topic: t}, "
                    "{principal: eve, deny: true, operation: read, topic: t}]",
        .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:made", READ, TOPIC, LITERAL, "t"),
                          PLAN_ACL(DENY, "User:eve", READ, TOPIC, LITERAL, "t")),
        .created = "{\"user made\": \"\", \"password taken\": \"1f\", "
                   "\"acl Allow User:made Read on Topic literal:t from *\": \"\"}",
        .deletes_users = true);
}

TEST(prune_deletes_only_the_quotas_of_the_files_users)
{
    EXPECT_PLAN(
        "- quota delete producer_byte_rate --for-user ann  # was 5\n", .files = "users: {ann: {}}",
        .live =
            "users: {ann: {}}\nquotas: [{for-user: ann, producer_byte_rate: 5}, "
            "{for-user: bob, producer_byte_rate: 5}, {default-user: true, producer_byte_rate: 5}]",
        .prunes = true);
}

TEST(previous_files_remove_exactly_what_they_declared)
{
    EXPECT_PLAN("- topic config t --unset segment.ms  # was 1d\n"
                "- acl delete User:a --group g --operation read\n"
                "? topic config t --unset flush.ms  # needs --prune\n"
                "? acl delete User:b --topic t --operation read  # needs --prune\n",
                .files = "topics: {t: {}}",
                .previous = "topics: {t: {config: {segment.ms: 2d}}}\n"
                            "acls: [{principal: a, operation: [read], group: [g]}]",
                .live = LIVE_TOPIC("t", ", config: {segment.ms: 1d, flush.ms: 1s}"),
                .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:a", READ, GROUP, LITERAL, "g"),
                                  PLAN_ACL(ALLOW, "User:b", READ, TOPIC, LITERAL, "t")));
}

TEST(a_subscription_is_removed_only_if_its_queue_accepts_that)
{
    const char *live = LIVE_QUEUE(", subscriptions: {t: {}}");
    const char *accepting = "queues: {q: {accept: [subscription t to none]}}";
    EXPECT_PLAN("? queue unsubscribe q t  # needs accept: [subscription t to none] in the queue, "
                "because it can lose messages\n",
                .files = "queues: {q: {}}", .live = live, .prunes = true);
    EXPECT_PLAN("? queue unsubscribe q t  # needs --prune\n", .files = accepting, .live = live);
    EXPECT_PLAN("- queue unsubscribe q t\n    *\n", .files = accepting, .live = live,
                .prunes = true);
}

/* ---- users and schemas ---- */

TEST(a_password_stays_unless_it_is_to_be_set_and_the_callers_own_changes_last)
{
    const char *files = "users: {ci: {password-env: A}, ann: {password-env: B}, old: {}}\n"
                        "acls: [{principal: ann, operation: [read], topic: [t]}]";
    const char *live = "users: {ci: {}, ann: {}, old: {}}";
    EXPECT_PLAN("+ acl add ann --operation read --topic t\n", .files = files, .live = live);
    EXPECT_PLAN("~ user password ann  # with the password from $B on standard input\n"
                "+ acl add ann --operation read --topic t\n"
                "~ user password ci  # with the password from $A on standard input\n",
                .files = files, .live = live, .sets_passwords = true, .caller = "User:ci");
}

TEST(an_older_version_of_a_schema_is_a_mismatch)
{
    EXPECT_PLAN(
        "x schema s is version 1 in the files, but the latest is 2, and registering it again "
        "changes nothing\n",
        .files = "schemas: {s: {file: s.avsc}}", .live = "schemas: {s: {}}",
        .schema_checks = "{\"s\": {\"result\": \"registered\", \"version\": 1}}",
        .latest_schemas = "{\"s\": {\"version\": 2}}");
}

TEST(a_schema_follows_its_references_and_its_level_and_precedes_its_lock)
{
    EXPECT_PLAN("+ schema register z.proto --subject z\n"
                "~ schema config a --compatibility FULL  # was default\n"
                "+ schema register a.proto --subject a --reference z.proto=z\n"
                "~ schema config a --mode READONLY  # was default\n",
                .files = "schemas: {a: {file: a.proto, reference: [z.proto=z], mode: READONLY, "
                         "compatibility: FULL}, z: {file: z.proto}}",
                .schema_checks =
                    "{\"a\": {\"result\": \"invalid\"}, \"z\": {\"result\": \"new\"}}");
}

/* ---- fates ---- */

TEST(a_standby_leaves_only_the_mirrors_own_rows_to_it_and_counts_their_differences)
{
    struct slice local = slice_of_text("local-*");
    struct describe_mirrors_topic copy = { .name = slice_of_text("copy"),
                                           .topic_id = { { 1 } },
                                           .phase = MIRROR_PHASE_MIRRORING };
    struct describe_mirrors_mirror mirror = { .name = slice_of_text("east"),
                                              .phase = MIRROR_PHASE_MIRRORING,
                                              .selection.excludes = { .at = &local, .n = 1 },
                                              .topics = { .at = &copy, .n = 1 },
                                              .is_standby = true,
                                              .uses_tls = true,
                                              .may_have_flotilla_source = true };
    EXPECT_PLAN(
        "+ topic create local-log\n"
        "x topic create t  # left to mirror east\n"
        "x topic grow copy 4  # left to mirror east\n"
        "x queue create local-jobs --dead-letters failed  # waits for queue failed, which is "
        "left to mirror east\n"
        "= topic copy is left to mirror east\n",
        .files = "topics: {t: {}, local-log: {}, copy: {partitions: 4}}\n"
                 "queues: {local-jobs: {dead-letters: failed}}",
        .live = LIVE_TOPIC("copy", ", config: {retention.ms: 1d}"), .mirror = &mirror,
        .prunes = true);
    EXPECT_PLAN(
        "x schema register t.avsc --subject t-value  # mirrored records need the source's schema "
        "ids; run flotilla mirror update east --source-registry URL\n",
        .files = "schemas: {t-value: {file: t.avsc}}", .mirror = &mirror,
        .schema_checks = "{\"t-value\": {\"result\": \"new\"}}");
    EXPECT_PLAN(
        "+ acl add eve --operation read --topic t --deny\n"
        "~ user password own  # with the password from $A on standard input\n"
        "+ quota set producer_byte_rate=5 --for-user own\n"
        "- user delete old\n"
        "- acl delete User:c --topic t --operation read\n"
        "x 'Allow User:b Read on Topic literal:t from *' is left to mirror east, which keeps it "
        "until its source has removed it\n"
        "x user create new  # left to mirror east\n"
        "= user copied is left to mirror east\n",
        .files =
            "owns: [t]\nquotas: [{for-user: own, producer_byte_rate: 5}]\n"
            "users: {own: {password-env: A}, copied: {password-env: B}, new: {password-env: C}}\n"
            "acls: [{principal: eve, operation: [read], topic: [t], deny: true}]",
        .previous = "users: {old: {password-env: D}, named: {}}", .deletes_users = true,
        .live = "users: {own: {}, copied: {}, old: {}, named: {}}", .copied_user = "copied",
        .acls = PLAN_ACLS(PLAN_ACL(ALLOW, "User:b", READ, TOPIC, LITERAL, "t"),
                          PLAN_ACL(ALLOW, "User:c", READ, TOPIC, LITERAL, "t")),
        .copied_acls_n = 1, .mirror = &mirror, .prunes = true, .sets_passwords = true);
}

TEST(a_running_restore_makes_the_plan_unknown)
{
    EXPECT_PLAN(
        "+ topic create t\nx a restore is running, and a new topic could take the name of one "
        "that returns: reading\n",
        .files = "topics: {t: {}}", .restore = "reading");
}

/* ---- mistakes ---- */

TEST(each_mistake_has_its_line_and_the_nearest_setting)
{
    EXPECT_PLAN(
        "1: the cluster's configuration: unknown setting 'retention.ms'; did you mean 'log.retention.ms'?\n"
        "5: topic t: unknown setting 'retension.ms'; did you mean 'retention.ms'?\n"
        "6: queue q: retention.ms is a setting of a topic, and not of a queue\n"
        "7: --producer needs a --topic\n",
        .files = "cluster: {config: {retention.ms: 1d}}\ntopics:\n  t:\n    config:\n"
                 "      retension.ms: 1d\nqueues: {q: {config: {retention.ms: 1d}}}\n"
                 "acls: [{principal: a, producer: true}]");
    EXPECT_PLAN("1: this is cluster here, which cluster-id does not list\n",
                .files = "cluster-id: [there]\ntopics: {t: {}}");
}

TEST(a_step_that_gets_no_dry_run_is_refused_if_it_cannot_work)
{
    EXPECT_PLAN("1: topic t needs the topic gone, which does not exist and is in no file\n",
                .files = "topics: {t: {deliver-to: gone, check-topic: checks}, checks: {}}");
    EXPECT_PLAN(
        "1: a subscription of queue q needs the topic gone, which does not exist and is in no file\n",
        .files = "queues: {q: {subscriptions: {gone: {}}}}");
    EXPECT_PLAN("1: subject s is read-only, so its settings change only with mode: READWRITE\n",
                .files = "schemas: {s: {compatibility: NONE}}",
                .live = "schemas: {s: {mode: READONLY}}");
    EXPECT_PLAN(
        "1: queue q: write max-attempts instead of the setting share.delivery.count.limit\n",
        .files = "queues: {q: {dead-letters: d, config: {share.delivery.count.limit: 4}}}");
}

TEST(a_name_cannot_forge_a_line_of_the_plan_or_a_shell_command)
{
    EXPECT_PLAN("~ group config $'a\\x0a+ b' --lag-limit 1h  # was default\n"
                "~ group config --lag-limit 1h -- '-$(x)'  # was default\n",
                .files = "groups: {\"a\\n+ b\": {lag-limit: 1h}, '-$(x)': {lag-limit: 1h}}");
}
