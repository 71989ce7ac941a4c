/* Teams delete a primary's topics and pass their names on, while the standby restarts and loses its link.
 * Then the primary is lost. A plain model says which topics exist, and who owns each.
 *
 * N1  A topic's owner never reads the records of an earlier topic of that name.
 * N2  No ACL on topics, not even a wildcard, opens the copy of a deleted topic.
 * N3  Once the standby has caught up, and after the failover, its users and consumers get what the
 *     model gives them. That includes a deletion that the standby has only just noticed. */
#include "tests/lib/c/test.h"

#include "common/base/kept_name.h"
#include "common/security/authorizer.h"
#include "controller/inventory/mirror_inventory.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/standby_story.h"

enum { NAMES = 3, EVENTS = 14, STEP_MS = 100, EVENT_MS = 9000 };

#define AUDITOR "User:auditor"
#define BROKEN(...) kafka_fail(STANDBY->client, __VA_ARGS__)

/* The n-th topic has n records, its group is at offset n - 1, and only User:n owns it. */
static struct model_topic {
    const char *name;
    uint32_t number; /* 0: it is deleted */
    struct uuid id;
} model[NAMES];
static uint32_t topics_made;

static uint64_t dice(uint64_t sides)
{
    return sim_random(flotilla_sim(STANDBY->f), sides);
}

static const char *owner(uint32_t number)
{
    return TEXT("User:%u", number);
}

/* The simulated clients have no logins, so this asks what a Fetch would ask. */
static bool may_read(const char *user, const char *topic)
{
    struct principal principal;
    assert_true(principal_parse(&principal, slice_of_text(user)));
    const struct authorizer_client client = { .principal = &principal,
                                              .ip = &(struct env_ip){ { 0 } },
                                              .origin.mode = AUTHORIZER_ENFORCE };
    const struct authorizer_action action = { ACL_OP_READ, ACL_RESOURCE_TOPIC,
                                              .resource_name = slice_of_text(topic) };
    return authorizer_decide(service_authorizer(flotilla_broker(STANDBY->f, 1)->node.service),
                             &client, &action)
               .verdict == AUTHORIZER_GRANTED;
}

static void check_closed(void *arg, const struct cluster_topic *topic)
{
    if (kept_name_original(slice_of_text(topic->name)).n == 0) return;
    for (uint32_t n = 0; n <= topics_made; n++)
        if (may_read(n == 0 ? AUDITOR : owner(n), topic->name))
            BROKEN("N2: user %u reads %s", n, topic->name);
}

static void watch_for(uint64_t ms)
{
    for (uint64_t until_ms = now_ms() + ms; now_ms() < until_ms; flotilla_run(STANDBY->f, STEP_MS))
        for (const struct model_topic *m = model; m < model + NAMES; m++) {
            const struct cluster_topic *copy = local_topic(m->name);
            if (m->number != 0 && copy != NULL &&
                !uuid_equal(copy->mirror->source_topic_id, m->id) &&
                may_read(owner(m->number), m->name))
                BROKEN("N1: the owner of topic %u reads its predecessor", m->number);
        }
    cluster_each_topic(flotilla_broker(STANDBY->f, 1)->cluster, check_closed, NULL);
}

static void compare_records(const struct model_topic *m, size_t records, int64_t offset)
{
    struct consumed_log log = consumed_log_read(STANDBY->client, m->name, 0, ISOLATION_COMMITTED);
    if (log.records.n != records || mirror_offsets_read(STANDBY, "g", m->name, 0) != offset)
        BROKEN("N3: %s has %zu records instead of %zu, or another offset", m->name, log.records.n,
               records);
    consumed_log_close(&log);
}

static void compare_topics(void)
{
    for (const struct model_topic *m = model; m < model + NAMES; m++) {
        if (m->number != 0)
            compare_records(m, m->number, m->number - 1);
        else if (has_topic(STANDBY, m->name))
            BROKEN("N3: the deleted topic %s has its name", m->name);
    }
    cluster_each_topic(flotilla_broker(STANDBY->f, 1)->cluster, check_closed, NULL);
}

static void compare_readers(void)
{
    for (const struct model_topic *m = model; m < model + NAMES; m++) {
        assert_true(may_read(AUDITOR, m->name));
        for (uint32_t n = 1; n <= topics_made; n++)
            if (may_read(owner(n), m->name) != (n == m->number))
                BROKEN("N3: user %u has the wrong access to %s", n, m->name);
    }
}

/* ---- events ---- */

static void create_topic(struct model_topic *m)
{
    uint32_t number = ++topics_made;
    require(PRIMARY, TEXT("acl add %s --topic %s --operation read", owner(number), m->name));
    EVENTUALLY(kafka_create_topic(PRIMARY->client, m->name, 1, 1, PATIENCE_MS, NULL) == 0);
    EVENTUALLY(blocking_produce_values(PRIMARY->client, m->name, 0, 0, number) == 0);
    mirror_offsets_commit(PRIMARY, "g", m->name, 0, number - 1);
    m->number = number;
    m->id = cluster_topic_by_name(flotilla_broker(PRIMARY->f, 1)->cluster, slice_of_text(m->name))
                ->topic_id;
}

static void delete_topic(struct model_topic *m)
{
    require(PRIMARY, TEXT("topic delete %s --yes --wait", m->name));
    require(PRIMARY, TEXT("acl delete %s --all --yes", owner(m->number)));
    m->number = 0;
}

static void change_a_topic(void)
{
    struct model_topic *m = &model[dice(NAMES)];
    bool existed = m->number != 0;
    if (existed) delete_topic(m);
    if (!existed || dice(2) == 0) create_topic(m);
}

/* A new leader compares the ACLs at once, and so before it has confirmed a deletion. */
static void change_a_topic_without_the_controller(void)
{
    flotilla_kill(STANDBY->f, CONTROLLER(1), SIM_POWER_LOSS);
    change_a_topic();
    flotilla_start(STANDBY->f, CONTROLLER(1));
}

static void change_a_topic_without_the_link(void)
{
    clusters_cut(PRIMARY->f, STANDBY->f);
    change_a_topic();
    watch_for(dice(EVENT_MS));
    clusters_heal(PRIMARY->f, STANDBY->f);
}

static bool is_noticed(const char *name)
{
    const struct describe_mirrors_topic *copy = mirror_admin_topic(STANDBY, name, &arena);
    return copy == NULL || mirror_topic_is_gone(copy);
}

static void lose_the_primary(void)
{
    struct model_topic *m = &model[dice(NAMES)];
    if (m->number != 0) {
        require(PRIMARY, TEXT("topic delete %s --yes", m->name));
        m->number = 0;
        EVENTUALLY(is_noticed(m->name));
    }
    flotilla_kill(PRIMARY->f, BROKER(1), SIM_POWER_LOSS);
    flotilla_kill(PRIMARY->f, CONTROLLER(1), SIM_POWER_LOSS);
    require(STANDBY, "mirror failover m --yes --timeout 60s");
}

static void one_storm(void *arg, uint64_t seed)
{
    static void (*const events[])(void) = { change_a_topic, change_a_topic,
                                            change_a_topic_without_the_controller,
                                            change_a_topic_without_the_link };
    const struct flotilla_opts opts = { ONE_BROKER,
                                        .broker_sets = { "offsets.topic.num.partitions=1" } };
    mirror_story_begin(seed, &opts, &opts);
    topics_made = 0;
    fill(PRIMARY, "orders", 1);
    require(PRIMARY, "acl add " AUDITOR " --topic * --operation read");
    for (int i = 0; i < NAMES; i++) {
        model[i].name = TEXT("t%0*d", i == 0 ? LIMIT_TOPIC_NAME - 1 : 1, i);
        create_topic(&model[i]);
    }
    require(STANDBY, CREATE_STANDBY);
    for (int event = 0; event < EVENTS; event++) {
        events[dice(sizeof events / sizeof *events)]();
        watch_for(dice(EVENT_MS));
    }
    watch_for(TWO_ROUNDS_MS);
    await_passed_check();
    compare_topics();
    compare_readers();
    lose_the_primary();
    compare_topics();
    for (const struct model_topic *m = model; m < model + NAMES; m++) {
        if (m->number != 0) continue;
        require(STANDBY, TEXT("topic create %s --if-not-exists --wait", m->name));
        compare_records(m, 0, -1);
    }
    mirror_story_end(NULL);
}

TEST(users_and_consumers_of_a_standby_get_nothing_that_was_deleted)
{
    sim_for_seeds(1, 4, one_storm, NULL);
}
