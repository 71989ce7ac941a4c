#include <stdio.h>
#include <string.h>

#include "common/base/text.h"
#include "common/config/tree.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/commands/cluster_file/file_reader.h"
#include "tests/lib/c/test.h"

static const char *const file_names[] = { "base/a.yaml", "b.yaml", "c.yaml" };

static void describe_values(struct text *t, const char *label, const declared_values *values)
{
    for (size_t i = 0; i < values->n; i++)
        text_add(t, " %s%s=%s", label, values->at[i].key != NULL ? values->at[i].key : "",
                 values->at[i].text);
}

/* The declarations as one line, or the error. `texts` ends with NULL. The caller frees the result. */
static char *outcome_of(const struct command_group *groups, const char *const *texts)
{
    struct cluster_file files[3];
    struct declarations set;
    struct text t = { 0 };
    struct err err = { "" };
    size_t n = 0;
    for (; texts[n] != NULL; n++)
        files[n] = (struct cluster_file){ file_names[n], slice_of_text(texts[n]) };
    declarations_init(&set);
    bool is_read = cluster_files_parse(groups, files, n, &set, &err) == STATUS_OK;
    if (is_read) {
        describe_values(&t, "owns", &set.owns);
        describe_values(&t, "id", &set.cluster_ids);
    } else {
        text_put(&t, err.text);
    }
    for (enum declaration_kind kind = 0; is_read && kind < DECLARED_KINDS_N; kind++) {
        for (size_t i = 0; i < set.of[kind].n; i++) {
            const struct declaration *d = set.of[kind].at[i];
            text_add(&t, " [%s %s", declaration_noun(kind), d->name);
            if (d->topic != NULL) text_add(&t, " %s", d->topic);
            describe_values(&t, "--", &d->options);
            describe_values(&t, "", &d->settings);
            describe_values(&t, "accept", &d->accepted);
            text_put(&t, "]");
        }
    }
    declarations_close(&set);
    return text_take(&t);
}

static void check_declarations(const struct command_group *groups, const char *expected,
                               const char *const *texts)
{
    char *outcome = outcome_of(groups, texts);
    assert_string_equal(outcome + (outcome[0] == ' '), expected);
    free(outcome);
}

static void check_refusal(const char *place, const char *words, const char *const *texts)
{
    char *outcome = outcome_of(command_groups, texts);
    if (strncmp(outcome, place, strlen(place)) != 0 || strstr(outcome, words) == NULL ||
        strstr(outcome, "hunter2") != NULL)
        fail_msg("expected %s and \"%s\", but got: %.500s", place, words, outcome);
    free(outcome);
}

#define FILES(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define ASSERT_DECLARES(expected, ...)                                                             \
    check_declarations(command_groups, expected, FILES(__VA_ARGS__))
#define ASSERT_REFUSES(place, words, ...) check_refusal(place, words, FILES(__VA_ARGS__))

TEST(every_kind_becomes_the_options_of_its_commands)
{
    ASSERT_DECLARES(
        "owns=shop.* [cluster  log.retention.ms=7d]"
        " [topic shop.orders --partitions=12 retention.ms=3d accept=replication 3 to 1]"
        " [queue jobs --max-attempts=3 --lag-limit=2h] [group workers share.ordering=key]"
        " [schema s --file=base/order.avsc --compatibility=FULL]"
        " [user shop --password-env=SHOP] [ACL shop --producer=true --topic=a --topic=b]"
        " [quota  --for-user=shop producer_byte_rate=10MiB]",
        "owns: [shop.*]\n"
        "cluster: {config: {log.retention.ms: 7d}}\n"
        "topics:\n"
        "  shop.orders:\n"
        "    partitions: 12\n"
        "    config: {retention.ms: 3d}\n"
        "    accept: [replication 3 to 1]\n"
        "queues: {jobs: {max-attempts: 3, lag-limit: 2h}}\n"
        "groups: {workers: {config: {share.ordering: key}}}\n"
        "schemas: {s: {file: order.avsc, compatibility: FULL}}\n"
        "users: {shop: {password-env: SHOP}}\n"
        "acls: [{principal: shop, producer: true, deny: false, topic: [a, b]}]\n"
        "quotas: [{for-user: shop, producer_byte_rate: 10MiB}]\n");
}

TEST(a_new_option_or_command_needs_no_change_in_the_reader)
{
    static const struct option options[] = {
        { .name = "colour", .kind = OPTION_TEXT, .value = "NAME" },
        { 0 },
    };
    static const struct command commands[] = {
        { .name = "create", .options = options },
        { .name = "subscribe", .options = options },
        { 0 },
    };
    struct command_group groups[64] = { { .name = "queue", .commands = commands } };
    for (size_t i = 0; command_groups[i].commands != NULL; i++) groups[i + 1] = command_groups[i];
    check_declarations(
        groups, "[queue q --colour=red] [subscription q a --colour=blue]",
        FILES("queues: {q: {colour: red, subscriptions: {a: {colour: blue}, b: {}}}}",
              "queues: {q: {subscriptions: {b: null}}}"));
}

TEST(scalars_stay_text)
{
    ASSERT_DECLARES("[topic 007 a=0.50 b=no c=1e3 d=null e= f=compact,delete] [topic no]",
                    "topics:\n  007: {config: {a: 0.50, b: no, c: 1e3, d: 'null', e: '',"
                    " f: [compact, delete]}}\n  no:\n");
}

TEST(files_without_content_declare_nothing)
{
    ASSERT_DECLARES("", "", "# a comment\n---\n", "topics:\nacls: null\nqueues: {}\n---\n");
}

TEST(a_file_from_windows_gives_the_same_declarations)
{
    ASSERT_DECLARES("[topic a --partitions=2]", "\ufefftopics:\r\n  a:\r\n    partitions: 2\r\n");
}

TEST(a_later_file_replaces_single_keys_and_null_removes_them)
{
    ASSERT_DECLARES(
        "[topic a --partitions=2 --replication=3 x=1 z=4] [topic c] [topic d]",
        "topics: {a: {partitions: 1, config: {x: 1, y: 2, z: 3}}, b: {}, c: {partitions: 1}}",
        "topics: {a: {partitions: 2, replication: 3, config: {y: null, z: 4}}, b: ~, d: {}}",
        "topics:\n  a:\n  c: {partitions: null}\n");
    ASSERT_DECLARES("[topic a]", "topics: {a: {partitions: 1}}", "topics: {a: null}",
                    "topics: {a: {}}");
}

TEST(top_level_lists_are_joined_and_other_lists_are_replaced)
{
    ASSERT_DECLARES("owns=a* owns=b* [topic t accept=y] [ACL a] [ACL b]",
                    "{owns: a*, acls: [{principal: a}], topics: {t: {accept: [x]}}}",
                    "{owns: [b*], acls: [{principal: b}], topics: {t: {accept: [y]}}}");
    ASSERT_DECLARES("[ACL c]", "acls: [{principal: a}]", "acls: null", "acls: [{principal: c}]");
}

TEST(a_later_quota_of_the_same_clients_replaces_single_limits)
{
    ASSERT_DECLARES(
        "[quota  --for-user=a producer_byte_rate=3] [quota  --client-id=a request_percentage=5]",
        "quotas: [{for-user: a, producer_byte_rate: 1, consumer_byte_rate: 2}]",
        "quotas: [{producer_byte_rate: 3, consumer_byte_rate: null, for-user: a},"
        " {client-id: a, request_percentage: 5}]");
    ASSERT_REFUSES("base/a.yaml:3: ", "line 2 has a quota for the same clients",
                   "quotas:\n- {for-user: a}\n- {for-user: a}");
}

TEST(files_reach_only_the_clusters_that_all_of_them_list)
{
    ASSERT_DECLARES("id=y", "cluster-id: [x, y]", "cluster-id: y");
    ASSERT_DECLARES("", "cluster-id: x", "cluster-id: null");
    ASSERT_REFUSES("b.yaml:1: ", "in common with base/a.yaml:1", "cluster-id: x", "cluster-id: y");
    ASSERT_REFUSES("base/a.yaml:1: ", "names no cluster", "cluster-id: []");
}

TEST(a_path_is_relative_to_the_file_that_has_it)
{
    ASSERT_DECLARES(
        "[schema s --file=base/s.avsc] [schema t --file=t.avsc]"
        " [user u --password-file=/run/u]",
        "schemas: {s: {file: s.avsc}, t: {file: x}}\nusers: {u: {password-file: /run/u}}",
        "schemas: {t: {file: t.avsc}}");
}

TEST(aliases_are_copies_that_a_later_file_changes_separately)
{
    ASSERT_DECLARES(
        "[topic a --partitions=1 x=2] [topic b --partitions=5 x=1] [topic c x=1]",
        "x-small: &small {partitions: 1, config: {x: 1}}\n"
        "topics: {a: *small, b: {partitions: 5, <<: *small}, c: {<<: [*small], partitions: null}}",
        "topics: {a: {config: {x: 2}}}");
}

TEST(an_unknown_key_is_reported_with_its_place_and_the_nearest_key)
{
    ASSERT_REFUSES("b.yaml:3: ", "unknown key 'partitons' in topic a; did you mean 'partitions'?",
                   "topics: {a: {}}", "topics:\n  a:\n    partitons: 2");
    ASSERT_REFUSES("base/a.yaml:1: ", "did you mean 'topics'?", "topic: {}");
    ASSERT_REFUSES("base/a.yaml:1: ", "'replication'?", "topics: {a: {replicationFactor: 3}}");
    ASSERT_REFUSES("base/a.yaml:1: ", "'max-attempts'?", "queues: {a: {MAX_ATTEMPTS: 3}}");
    ASSERT_REFUSES("base/a.yaml:1: ", "'producer_byte_rate'?", "quotas: [{producer-byte-rate: 1}]");
    ASSERT_REFUSES("base/a.yaml:1: ", "under 'config'", "topics: {a: {retention.ms: 3}}");
    ASSERT_REFUSES("base/a.yaml:1: ", "the keys are partitions, ", "topics: {a: {wait: true}}");
}

TEST(a_password_in_the_file_is_refused_and_never_repeated)
{
    ASSERT_REFUSES("base/a.yaml:1: ", "use password-env", "users: {a: {password: hunter2}}");
    ASSERT_REFUSES("base/a.yaml:1: ", "'password: value'", "users: {a: {password=hunter2}}");
    ASSERT_REFUSES("base/a.yaml:1: ", "must be a mapping", "users: {a: hunter2}");
    ASSERT_REFUSES("base/a.yaml:1: ", "only the name", "users: {a: {password-env: hunter2!}}");
    ASSERT_REFUSES("b.yaml:1: ", "has both", "users: {a: {password-env: A}}",
                   "users: {a: {password-file: a}}");
}

TEST(a_mistake_names_its_line_and_cause)
{
    static const struct {
        const char *text, *words;
    } mistakes[] = {
        { "topics:\n  a: {partitions: many}", "partitions: 'many' is not a whole number" },
        { "queues:\n  a: {delay: 1d}", "delay: 1d is not in the range" },
        { "schemas:\n  a: {compatibility: ALL}", "'ALL' is not one of" },
        { "acls:\n- {principal: a, deny: maybe}", "neither true nor false" },
        { "acls:\n- {topic: a}", "has no principal" },
        { "acls:\n- shop", "must be a mapping" },
        { "acls:\n- principal: *\n", "begins with * in quotes" },
        { "\nacls: {principal: a}", "must be a list" },
        { "\ntopics: [a]", "must be a mapping" },
        { "topics:\n  a: {partitions: [1]}", "takes a single value" },
        { "topics:\n  a: {partitions: }", "has no value" },
        { "topics:\n  a: {config: {cleanup.policy: compact,delete}}", "has a comma" },
        { "topics:\n  a: {config: {a=1}}", "instead of =" },
        { "topics:\n  a: null", "no earlier file declares it" },
        { "topics:\n  a: {config: {x: null}}", "no earlier file sets it" },
        { "topics: {a: {},\n  a: {}}", "'a' is set twice, first on line 1" },
        { "topics:\n\ta: {}", "contains a tab" },
        { "topics:\n\u00a0\u00a0a: {}", "NO-BREAK SPACE" },
        { "topics:\n  \u201ca\u201d: {}", "LEFT DOUBLE QUOTATION MARK" },
        { "topics:\n  \"a\\0\": {}", "NUL" },
        { "topics:\n  a: !Ref b", "tags" },
        { "topics:\n  a: &a {config: *a}", "no value before *a" },
        { "topics:\n  a: {<<: 1}", "<< takes a mapping" },
        { "topics:\n  {{ name }}: {}", "templates" },
        { "topics:\n  \xe9: {}", "UTF-8" },
        { "topics: {}\n--- {}", "second YAML document" },
        { "\n```yaml\ntopics: {}", "Markdown fence" },
        { "owns:\n- a*b", "has a * before its end" },
    };
    for (size_t i = 0; i < sizeof mistakes / sizeof *mistakes; i++)
        ASSERT_REFUSES("base/a.yaml:2: ", mistakes[i].words, mistakes[i].text);
}

/* `head`, then `part` so many times with its number for %zu, then `tail`. */
static void check_repetition(const char *words, const char *head, const char *part, size_t n,
                             const char *tail)
{
    struct text t = { 0 };
    const char *number = strstr(part, "%zu");
    text_put(&t, head);
    for (size_t i = 0; i < n; i++) {
        if (number != NULL)
            text_add(&t, "%.*s%zu%s", (int)(number - part), part, i, number + 3);
        else
            text_put(&t, part);
    }
    text_put(&t, tail);
    ASSERT_REFUSES("base/a.yaml:", words, t.at);
    text_close(&t);
}

TEST(input_beyond_a_limit_is_refused)
{
    check_repetition("16 levels deep", "x-a: ", "[", 1000000, "");
    check_repetition("longer than 32767", "x-a: ", "a", CONFIG_TREE_TEXT_BYTES_MAX + 1, "");
    check_repetition("200 settings", "topics: {a: {config: {", "k%zu: 1, ", 201, "}}}");
    check_repetition("1000 patterns", "owns: [", "p%zu, ", 1001, "]");
    check_repetition("100 ids", "cluster-id: [", "c%zu, ", 101, "]");
    check_repetition("%TAG", "", "%TAG !t%zu! a\n", 100000, "---\n");
    check_repetition("'t5' is set twice, first on line 7", "topics:\n", "  t%zu: {}\n", 1000,
                     "  t5: {}");
}

TEST(aliases_count_against_the_limits)
{
    struct text wide = { 0 }, deep = { 0 }, long_text = { 0 };
    text_put(&wide, "x-0: &a0 a\n");
    text_put(&deep, "x-0: &a0 a\n");
    for (int i = 0; i < 20; i++) {
        text_add(&wide, "x-%d: &a%d [", i + 1, i + 1);
        for (int k = 0; k < 10; k++) text_add(&wide, "*a%d, ", i);
        text_put(&wide, "]\n");
        text_add(&deep, "x-%d: &a%d [*a%d]\n", i + 1, i + 1, i);
    }
    ASSERT_REFUSES("base/a.yaml:8: ", "more than 2000000 values", wide.at);
    ASSERT_REFUSES("base/a.yaml:16: ", "16 levels deep", deep.at);
    text_add(&long_text, "x-a: &a a%30000sa\nx-b: [", "");
    check_repetition("64 MiB of text", long_text.at, "*a, ", 3000, "]");
    text_close(&wide);
    text_close(&deep);
    text_close(&long_text);
}

TEST(large_sections_of_two_files_are_merged_by_name)
{
    struct text base = { 0 }, later = { 0 };
    struct declarations set;
    text_put(&base, "topics:\n");
    text_put(&later, "topics:\n");
    for (int i = 0; i < 20000; i++) {
        text_add(&base, "  t%d: {partitions: 1}\n", i);
        text_add(&later, "  t%d: %s\n", 19999 - i, i % 2 == 0 ? "null" : "{partitions: 2}");
    }
    struct cluster_file files[] = { { "a", slice_of_text(base.at) },
                                    { "b", slice_of_text(later.at) } };
    declarations_init(&set);
    assert_int_equal(cluster_files_parse(command_groups, files, 2, &set, NULL), STATUS_OK);
    assert_int_equal(set.of[DECLARED_TOPIC].n, 10000);
    assert_null(declarations_find(&set, DECLARED_TOPIC, "t1"));
    const struct declared_value *partitions =
        declared_find(&declarations_find(&set, DECLARED_TOPIC, "t0")->options, "partitions");
    assert_string_equal(partitions->text, "2");
    assert_string_equal(partitions->place.file, "b");
    assert_int_equal(partitions->place.line, 20001);
    declarations_close(&set);
    text_close(&base);
    text_close(&later);
}
