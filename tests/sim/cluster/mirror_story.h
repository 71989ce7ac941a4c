/* What the scripted tests of the controllers' side of mirroring share. Include it after cmocka.h.
 * Each test starts `t` itself, and mirror_story_end is its teardown. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_STORY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_STORY_H

#include "broker/broker.h"
#include "common/rpc/client.h"
#include "controller/controller.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/mirror_admin.h"

enum { PATIENCE_MS = 60000, TWO_ROUNDS_MS = 65000 /* of settings, ACLs and quotas */ };

static struct two_clusters t;
static struct arena arena;

#define SOURCE (&t.source)
#define TARGET (&t.target)
#define ONE_BROKER .controllers = 1, .brokers = 1

#define EVENTUALLY(fact)                                                                           \
    do {                                                                                           \
        uint64_t deadline_ms = now_ms() + PATIENCE_MS;                                             \
        while (!(fact)) {                                                                          \
            if (now_ms() > deadline_ms) fail_msg("it never held: %s", #fact);                      \
            flotilla_run(t.target.f, 100);                                                         \
        }                                                                                          \
    } while (0)

/* Sends one request to broker `via`, or to the only controller if `via` is VIA_CONTROLLER. */
enum { VIA_CONTROLLER = 0 };
#define CALL(c, via, api, name, version, q, a)                                                     \
    do {                                                                                           \
        struct writer request;                                                                     \
        writer_init(&request, NULL);                                                               \
        name##_request_encode(&request, version, q);                                               \
        struct reader response = exchange(c, via, api, version, &request);                         \
        name##_response_decode(&response, version, &arena, a);                                     \
        assert_int_equal(reader_done(&response), STATUS_OK);                                       \
    } while (0)

/* NULL options mean one controller and one broker. The cluster stores ACLs also if it checks none. */
static inline struct flotilla_opts accepting_acls(const struct flotilla_opts *given)
{
    struct flotilla_opts opts = given != NULL ? *given : (struct flotilla_opts){ ONE_BROKER };
    size_t n = 0;
    while (opts.controller_sets[n] != NULL) n++;
    opts.controller_sets[n] = "development=true";
    return opts;
}

static inline void mirror_story_begin(uint64_t seed, const struct flotilla_opts *source,
                                      const struct flotilla_opts *target)
{
    const struct flotilla_opts of_source = accepting_acls(source),
                               of_target = accepting_acls(target);
    arena_init(&arena, SIZE_MAX);
    t = two_clusters_start(seed, &of_source, &of_target);
}

static inline int mirror_story_end(void **state)
{
    if (t.target.f != NULL) two_clusters_free(&t);
    t.target.f = NULL;
    arena_close(&arena);
    return 0;
}

static inline uint64_t now_ms(void)
{
    return sim_now_ms(flotilla_sim(t.target.f));
}

/* ---- texts ---- */

static inline bool contains(struct slice text, const char *words)
{
    return text.n > 0 && memmem(text.at, text.n, words, strlen(words)) != NULL;
}

static inline void expect_words(struct slice text, const char *words)
{
    if (!contains(text, words)) fail_msg("'%s' is not in: %s", words, arena_text(&arena, text));
}

/* From "a b*". */
static inline struct string_array words_of(const char *text)
{
    struct string_array words = { .at = arena_array(&arena, strlen(text), sizeof *words.at) };
    for (size_t n; *text != '\0'; text += n + (text[n] == ' '))
        words.at[words.n++] = slice_of(text, n = strcspn(text, " "));
    return words;
}

/* ---- requests ---- */

struct story_ask {
    struct ask ask;
    struct slice request, response;
    bool is_done;
};

static inline void story_encode(struct ask *a, struct writer *w)
{
    write_raw(w, CONTAINER_OF(a, struct story_ask, ask)->request);
}

static inline bool story_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    return false;
}

static inline void story_on_response(struct ask *a, enum status result, struct reader *body)
{
    struct story_ask *x = CONTAINER_OF(a, struct story_ask, ask);
    x->is_done = true;
    if (result == STATUS_OK) x->response = arena_slice(&arena, read_rest(body));
}

static inline struct slice bytes_of(struct writer *take_w)
{
    struct buf *encoded = writer_finish_buf(take_w);
    struct slice bytes = arena_slice(&arena, buf_slice(encoded));
    buf_unref(encoded);
    return bytes;
}

static inline void story_ask_start(struct story_ask *x, struct served_cluster *c, int16_t api_key,
                                   int16_t version, struct writer *take_request)
{
    *x = (struct story_ask){ .request = bytes_of(take_request) };
    x->ask = (struct ask){ .api_key = api_key,
                           .version = version,
                           .timeout_ms = PATIENCE_MS / 2,
                           .try_ms = PATIENCE_MS / 2,
                           .encode = story_encode,
                           .is_not_leading = story_is_not_leading,
                           .cb = story_on_response };
    ask_start(sysadmin_client(c->admin), &x->ask);
}

static inline struct reader exchange(struct served_cluster *c, int via, int16_t api_key,
                                     int16_t version, struct writer *take_request)
{
    if (via != VIA_CONTROLLER) {
        struct blocking_call call;
        write_raw(blocking_call_begin(&call, c->client, via, api_key, version),
                  bytes_of(take_request));
        assert_true(blocking_call_run(&call, &arena));
        return call.body;
    }
    struct story_ask x;
    story_ask_start(&x, c, api_key, version, take_request);
    while (!x.is_done) flotilla_run(c->f, 1);
    assert_false(slice_is_null(x.response));
    return reader_of(x.response);
}

static inline struct mirror_selection *selection_of(const char *topics, const char *excludes)
{
    struct mirror_selection *selection = arena_alloc(&arena, sizeof *selection);
    mirror_selection_init(selection);
    selection->topics = words_of(topics);
    selection->excludes = words_of(excludes);
    return selection;
}

/* Of a mirror that copies everything from `source`. */
static inline struct alter_mirror_request creation_from(struct served_cluster *source)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_CREATE);
    q.source = arena_alloc(&arena, sizeof *q.source);
    mirror_source_init(q.source);
    q.source->bootstrap = slice_of_text(flotilla_host(source->f, BROKER(1)));
    return q;
}

static inline void start_mirror(const char *topics, const char *excludes)
{
    struct alter_mirror_request q = creation_from(SOURCE);
    q.selection = selection_of(topics, excludes);
    mirror_admin_require(TARGET, &q);
}

static inline void reselect(const char *topics, const char *excludes)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.selection = selection_of(topics, excludes);
    mirror_admin_require(TARGET, &q);
}

static inline struct alter_mirror_request step_of(enum alter_mirror_action action,
                                                  const char *topics)
{
    struct alter_mirror_request q = mirror_admin_request(action);
    q.topics = words_of(topics);
    return q;
}

static inline void steer(enum alter_mirror_action action, const char *topics)
{
    struct alter_mirror_request q = step_of(action, topics);
    mirror_admin_require(TARGET, &q);
}

static inline void expect_refusal(struct alter_mirror_request q, enum status status,
                                  const char *words)
{
    char text[512];
    int code = mirror_admin_alter(TARGET, &q, text);
    expect_words(slice_of_text(text), words);
    assert_int_equal(code, status_code(status));
}

/* ---- topics and the status ---- */

/* A topic with ten records in partition 0. */
static inline void fill(struct served_cluster *c, const char *topic, int32_t partitions)
{
    create(c->client, topic, partitions, -1);
    EVENTUALLY(blocking_produce_values(c->client, topic, 0, 0, 10) == 0);
}

static inline int16_t produce_one(struct served_cluster *c, const char *topic)
{
    return blocking_produce_values(c->client, topic, 0, 0, 1);
}

static inline void await_end(struct served_cluster *c, const char *topic, int64_t offset)
{
    WANT(c->f, blocking_wait_for_end(c->client, topic, 0, offset, PATIENCE_MS));
}

/* For a log with a gap (partition_gap.h), whose end does not count its records. */
static inline void await_records(struct served_cluster *c, const char *topic, size_t n)
{
    size_t found = 0;
    for (uint64_t deadline_ms = now_ms() + PATIENCE_MS; found != n; flotilla_run(c->f, 100)) {
        if (now_ms() > deadline_ms) fail_msg("%s has %zu records, and not %zu", topic, found, n);
        struct consumed_log log = consumed_log_read(c->client, topic, 0, ISOLATION_COMMITTED);
        found = log.records.n;
        consumed_log_close(&log);
    }
}

/* As broker 1 of the target knows it; NULL if it does not. */
static inline const struct cluster_topic *local_topic(const char *name)
{
    return cluster_topic_by_name(flotilla_broker(t.target.f, 1)->cluster, slice_of_text(name));
}

static inline const struct describe_mirrors_mirror *describe(void)
{
    const struct describe_mirrors_mirror *m = mirror_admin_describe(TARGET, &arena);
    assert_non_null(m);
    return m;
}

static inline const struct describe_mirrors_topic *await_state(const char *topic,
                                                               enum describe_mirrors_state state)
{
    return mirror_admin_await(TARGET, topic, state, MIRROR_REASON_NONE, PATIENCE_MS, &arena);
}

static inline void await_blocked(struct served_cluster *c, const char *topic,
                                 enum mirror_reason reason, const char *words)
{
    expect_words(mirror_admin_await(c, topic, DESCRIBE_MIRRORS_STATE_BLOCKED, reason, PATIENCE_MS,
                                    &arena)
                     ->detail,
                 words);
}

static inline bool topic_says(const char *topic, const char *words)
{
    const struct describe_mirrors_topic *found = mirror_admin_topic(TARGET, topic, &arena);
    return found != NULL && contains(found->detail, words);
}

static inline bool has_text(const struct string_array *texts, const char *words)
{
    for (uint32_t i = 0; i < texts->n; i++)
        if (contains(texts->at[i], words)) return true;
    return false;
}

/* The findings of the target's `cluster status`, as lines of "topic kind: detail". */
static inline struct slice findings(void)
{
    struct cluster_status_response status;
    const char *text = "";
    assert_true(sysadmin_status(t.target.admin, &arena, &status));
    for (uint32_t i = 0; i < status.mirror_findings.n; i++) {
        const struct cluster_status_mirror_finding *f = &status.mirror_findings.at[i];
        text = arena_printf(&arena, "%s%s %s: %s\n", text,
                            f->topic.n > 0 ? arena_text(&arena, f->topic) : "-",
                            arena_text(&arena, f->kind), arena_text(&arena, f->detail));
    }
    return slice_of_text(text);
}

/* Creates a topic of one partition that is compacted within seconds. */
static inline void create_compacted_table(struct served_cluster *c, const char *topic,
                                          const char *delete_retention_ms)
{
    const char *const settings[] = { "cleanup.policy",
                                     "compact",
                                     "segment.ms",
                                     "500",
                                     "min.cleanable.dirty.ratio",
                                     "0",
                                     "delete.retention.ms",
                                     delete_retention_ms,
                                     NULL };
    assert_int_equal(kafka_create_configured(c->client, topic, 1, settings, PATIENCE_MS, NULL), 0);
}

#endif
