#include "tests/sim/cluster/drawn_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "tests/sim/cluster/declared_state.h"

#define DRAW(d, choices) (&(choices)[rng_below((d)->rng, sizeof(choices) / sizeof *(choices))])

const char *const drawn_principals[] = { "shop", "shop-ci", "reports", NULL };
const char *const drawn_acl_topics[] = { "shop.t0", "shop.t1", "shop.t2", NULL };

struct drawing {
    struct rng *rng;
    bool is_first;
    struct text text;
    struct drawn_file file;
};

/* A key of a file, and the setting that it stores. `stored` is NULL if that is not checked. */
struct drawn_key {
    const char *written, *stored;
};

static bool draws(struct drawing *d, unsigned percent)
{
    return rng_below(d->rng, 100) < percent;
}

static void add_key(struct drawing *d, const char *object, const struct drawn_key *key)
{
    text_add(&d->text, "%s, ", key->written);
    if (key->stored != NULL) declared_state_add(d->file.expected, "%s %s", object, key->stored);
}

static void draw_topic(struct drawing *d, int number)
{
    static const struct drawn_key retention[] = {
        { "retention.ms: 1m", "retention.ms=60000" },
        { "retention.ms: 3d", "retention.ms=259200000" },
        { "retention.ms: 259200000", "retention.ms=259200000" },
        { "retention.ms: -1", "retention.ms=-1" },
    };
    static const struct drawn_key others[] = {
        { "min.cleanable.dirty.ratio: 0.50", NULL },
        { "min.cleanable.dirty.ratio: .5", NULL },
        { "segment.bytes: 64MiB", "segment.bytes=67108864" },
        { "cleanup.policy: delete", "cleanup.policy=delete" },
        { "preallocate: FALSE", "preallocate=false" },
        { "max.message.bytes: 2MiB", "max.message.bytes=2097152" },
    };
    static const struct drawn_key replication[] = { { "replication: 1", "replicas 1" },
                                                    { "replication: 3", "replicas 3" } };
    char object[32];
    snprintf(object, sizeof object, "topic shop.t%d", number);
    declared_state_add(d->file.names, "%s", object);
    text_add(&d->text, "  shop.t%d: {", number);
    if (draws(d, 60)) text_add(&d->text, "partitions: %d, ", 1 + (int)rng_below(d->rng, 3));
    if (draws(d, 40)) add_key(d, object, DRAW(d, replication));
    text_put(&d->text, "config: {");
    const struct drawn_key *age = draws(d, 75) ? DRAW(d, retention) : NULL;
    if (draws(d, 20)) age = retention; /* so that most seeds shorten the retention of some topic */
    if (age != NULL) add_key(d, object, age);
    d->file.has_short_retention[number] = age == retention;
    if (draws(d, 75)) add_key(d, object, DRAW(d, others));
    text_put(&d->text, "}}\n");
}

static void draw_topics(struct drawing *d)
{
    text_put(&d->text, "topics:\n");
    if (draws(d, 50)) { /* It precedes its target in the file. */
        text_put(&d->text, "  shop.later: {deliver-to: shop.t0, ");
        if (draws(d, 50))
            add_key(d, "topic shop.later",
                    &(struct drawn_key){ "config: {flotilla.check.max: 3}",
                                         "flotilla.check.max=3" });
        text_put(&d->text, "}\n");
        declared_state_add(d->file.expected, "topic shop.later flotilla.deliver.to=shop.t0");
    }
    declared_state_add(d->file.names, "topic shop.later"); /* it grows with its target */
    declared_state_add(d->file.names, "topic shop.table");
    text_put(&d->text, "  shop.table: {config: {");
    add_key(d, "topic shop.table",
            &(struct drawn_key){ "cleanup.policy: compact", "cleanup.policy=compact" });
    if (draws(d, 50))
        add_key(d, "topic shop.table",
                &(struct drawn_key){ "min.compaction.lag.ms: 1d",
                                     "min.compaction.lag.ms=86400000" });
    text_put(&d->text, "}}\n");
    for (int i = 0; i < DRAWN_TOPICS; i++)
        if (i == 0 || draws(d, 75)) draw_topic(d, i);
}

static void draw_queue(struct drawing *d, const char *name, const char *dead_letters)
{
    static const struct drawn_key of_topic[] = {
        { "visibility-timeout: 90s", "flotilla.queue.sqs.visibility.ms=90000" },
        { "visibility-timeout: 30s", NULL },
        { "delay: 1m", "flotilla.queue.sqs.delay.ms=60000" },
        { "retention: 14d", "flotilla.queue.period.ms=1209600000" },
        { "retention: 1h", "flotilla.queue.period.ms=3600000" },
        { "retention: never", NULL },
    };
    static const struct drawn_key of_group[] = {
        { "lag-limit: 2h", "flotilla.lag.limit.ms=7200000" },
        { "lag-limit: off", "flotilla.lag.limit.ms=-1" },
        { "config: {share.retry.backoff.ms: 2s}", "share.retry.backoff.ms=2000" },
    };
    static const struct drawn_key attempts[] = {
        { "max-attempts: 1", "share.delivery.count.limit=1" },
        { "max-attempts: 3", "share.delivery.count.limit=3" },
        { "max-attempts: 5", "share.delivery.count.limit=5" },
    };
    static const struct drawn_key of_fifo[] = {
        { "deduplicate-by: content", "flotilla.queue.sqs.content.deduplication=true" },
        { "deduplication-scope: group", "flotilla.queue.sqs.deduplication.scope=messageGroup" },
    };
    static const char *const subscriptions[] = { "{}", "{filter: '{\"kind\": [\"paid\"]}'}",
                                                 "{filter: '{\"n\": [1]}', filter-on: body}" };
    char topic[64], group[64];
    snprintf(topic, sizeof topic, "topic %s", name);
    snprintf(group, sizeof group, "group %s.sqs", name);
    declared_state_add(d->file.names, "%s", topic);
    declared_state_add(d->file.names, "%s", group);
    declared_state_add(d->file.expected, "%s flotilla.queue.group=%s.sqs", topic, name);
    text_add(&d->text, "  %s: {", name);
    if (draws(d, 75)) add_key(d, topic, DRAW(d, of_topic));
    if (draws(d, 50)) add_key(d, group, DRAW(d, of_group));
    if (slice_has_suffix(slice_of_text(name), ".fifo")) {
        add_key(d, topic, DRAW(d, of_fifo));
    } else if (strcmp(name, "shop-feed") == 0 || draws(d, 50)) {
        const char *subscription = d->is_first && draws(d, 50) ? "{}" : *DRAW(d, subscriptions);
        text_add(&d->text, "subscriptions: {shop.t0: %s}, ", subscription);
        json_object_set_new(d->file.subscriptions, name, json_string(subscription));
    }
    if (dead_letters != NULL) {
        text_add(&d->text, "dead-letters: %s, ", dead_letters);
        declared_state_add(d->file.expected, "%s errors.deadletterqueue.topic.name=%s", group,
                           dead_letters);
        if (draws(d, d->is_first ? 90 : 40)) add_key(d, group, DRAW(d, attempts));
    }
    text_put(&d->text, "}\n");
}

static void draw_queues(struct drawing *d)
{
    text_put(&d->text, "queues:\n");
    bool has_dead_letters = draws(d, 75);
    draw_queue(d, "shop-jobs", has_dead_letters ? "shop-rejected" : NULL);
    if (has_dead_letters || draws(d, 50)) draw_queue(d, "shop-rejected", NULL);
    if (d->is_first || draws(d, 50)) draw_queue(d, "shop-feed", NULL);
    if (draws(d, 50)) draw_queue(d, "shop-orders.fifo", NULL);
}

static void draw_groups(struct drawing *d)
{
    static const char *const names[] = { "shop-billing", "shop-gateway-*",
                                         "shop-a b: $c #d \"é\"" };
    static const struct drawn_key keys[] = {
        { "lag-limit: 30m", "flotilla.lag.limit.ms=1800000" },
        { "config: {flotilla.lag.limit.ms: 1500}", "flotilla.lag.limit.ms=1500" },
        { "config: {share.auto.offset.reset: earliest}", "share.auto.offset.reset=earliest" },
    };
    text_put(&d->text, "groups:\n");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char object[64];
        if (i > 0 && draws(d, 30)) continue;
        snprintf(object, sizeof object, "group %s", names[i]);
        declared_state_add(d->file.names, "%s", object);
        text_add(&d->text, "  '%s': {", names[i]);
        add_key(d, object, DRAW(d, keys));
        if (i == 0 && draws(d, 50)) {
            add_key(d, object,
                    &(struct drawn_key){ "dead-letters: dlq.shop",
                                         "errors.deadletterqueue.topic.name=dlq.shop" });
            declared_state_add(d->file.names, "topic dlq.shop");
        }
        text_put(&d->text, "}\n");
    }
}

static void expect_acl(struct drawing *d, const char *permission, const char *principal,
                       const char *operation, const char *pattern, const char *topic)
{
    declared_state_add(d->file.expected, "acl %s User:%s %s on Topic %s:%s from *", permission,
                       principal, operation, pattern, topic);
}

/* `topic` is an index, or -1 for all three. */
static uint32_t requests_of(size_t principal, int topic, bool reads, bool writes)
{
    uint32_t bits = 0;
    for (size_t i = 0; drawn_acl_topics[i] != NULL; i++)
        if (topic < 0 || i == (size_t)topic)
            bits |= (reads ? drawn_request_bit(principal, i, false) : 0) |
                    (writes ? drawn_request_bit(principal, i, true) : 0);
    return bits;
}

/* A wide Allow with a narrow Deny shows whether the order of the steps is safe. An Allow on `*` lies outside
 * `owns`, so it outlives its file. */
static void draw_acls_of(struct drawing *d, size_t user)
{
    const char *principal = drawn_principals[user];
    int at = (int)rng_below(d->rng, 3);
    bool has_foreign_allow = strcmp(principal, "reports") == 0; /* from another team's file */
    bool is_wide = draws(d, has_foreign_allow ? 10 : 70), is_owned = draws(d, 60),
         is_all = draws(d, 40);
    if (is_wide) {
        text_add(&d->text, "  - {principal: \"%s\", operation: [%s], topic: %s}\n", principal,
                 is_all ? "all" : "read", is_owned ? "[shop.], prefixed: true" : "['*']");
        expect_acl(d, "Allow", principal, is_all ? "All" : "Read",
                   is_owned ? "prefixed" : "literal", is_owned ? "shop." : "*");
        d->file.allowed |= requests_of(user, -1, true, is_all);
    }
    is_all = draws(d, d->is_first ? 80 : 40);
    if (draws(d, is_wide || has_foreign_allow || d->is_first ? 80 : 20)) {
        text_add(&d->text, "  - {principal: \"User:%s\", deny: true, operation: %s, topic: %s}\n",
                 principal, is_all ? "all" : "read", drawn_acl_topics[at]);
        expect_acl(d, "Deny", principal, is_all ? "All" : "Read", "literal", drawn_acl_topics[at]);
        d->file.denied |= requests_of(user, at, true, is_all);
    }
    if (draws(d, 50)) return;
    at = (int)rng_below(d->rng, 3);
    const char *topic = drawn_acl_topics[at];
    text_add(&d->text, "  - {principal: \"%s\", producer: true, topic: [%s]}\n", principal, topic);
    expect_acl(d, "Allow", principal, "Write", "literal", topic);
    expect_acl(d, "Allow", principal, "Describe", "literal", topic);
    expect_acl(d, "Allow", principal, "Create", "literal", topic);
    d->file.allowed |= requests_of(user, at, false, true);
}

static void draw_access(struct drawing *d)
{
    static const struct drawn_key quotas[] = {
        { "producer_byte_rate: 10MiB", "producer_byte_rate=10485760" },
        { "producer_byte_rate: 1.048576E7", "producer_byte_rate=10485760" },
        { "request_percentage: 12.5", "request_percentage=12.5" },
    };
    text_put(&d->text, "users:\n  shop: {password-env: SHOP_PASSWORD}\n");
    declared_state_add(d->file.expected, "user shop");
    if (draws(d, 50)) {
        text_put(&d->text, "  shop-ci: {password-env: SHOP_CI_PASSWORD}\n");
        declared_state_add(d->file.expected, "user shop-ci");
    }
    text_put(&d->text, "acls:\n");
    for (size_t user = 0; drawn_principals[user] != NULL; user++) draw_acls_of(d, user);
    if (draws(d, 30)) return;
    text_put(&d->text, "quotas:\n  - {for-user: shop, ");
    add_key(d, "quota shop/", DRAW(d, quotas));
    text_put(&d->text, "}\n");
}

struct drawn_file drawn_file_new(struct rng *rng, enum drawn_version version)
{
    static const struct drawn_key of_cluster[] = {
        { "log.retention.ms: 30d", "log.retention.ms=2592000000" },
        { "message.max.bytes: 2MiB", "message.max.bytes=2097152" },
    };
    struct drawing d = { rng, version == DRAWN_FIRST,
                         .file = { .names = json_object(),
                                   .expected = json_object(),
                                   .subscriptions = json_object() } };
    text_put(&d.text, "owns: [shop.*, shop-*]\n");
    if (draws(&d, 50)) {
        text_put(&d.text, "cluster:\n  config: {");
        add_key(&d, "cluster", DRAW(&d, of_cluster));
        text_put(&d.text, "}\n");
    }
    draw_topics(&d);
    draw_queues(&d);
    draw_groups(&d);
    draw_access(&d);
    d.file.text = text_take(&d.text);
    return d.file;
}

void drawn_file_free(struct drawn_file *file)
{
    free(file->text);
    json_decref(file->subscriptions);
    json_decref(file->names);
    json_decref(file->expected);
}
