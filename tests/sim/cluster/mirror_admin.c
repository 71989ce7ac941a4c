#include "tests/sim/cluster/mirror_admin.h"

#include "common/base/assert.h"
#include "common/rpc/client.h"
#include "proto/status_code.h"

enum { TIMEOUT_MS = 10000, POLL_MS = 250 };

struct question {
    struct ask ask;
    const struct alter_mirror_request *alteration; /* NULL: DescribeMirrors */
    struct arena *arena;
    bool is_done;
    struct slice body; /* null without a response */
};

static void encode(struct ask *a, struct writer *w)
{
    const struct question *q = CONTAINER_OF(a, struct question, ask);
    struct describe_mirrors_request describe = { .name = slice_of_text(MIRROR_NAME),
                                                 .wants_partitions = true,
                                                 .wants_groups = true };
    if (q->alteration != NULL)
        alter_mirror_request_encode(w, 0, q->alteration);
    else
        describe_mirrors_request_encode(w, 0, &describe);
}

/* Both responses begin with the error code, its message and the leader. */
static bool is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    int16_t error = read_int16(&body);
    uint32_t message_length = read_uvarint(&body);
    if (message_length > 0) (void)read_raw(&body, message_length - 1);
    *leader_id = read_int32(&body);
    return status_of_code(error) == STATUS_NOT_LEADER;
}

static void on_response(struct ask *a, enum status result, struct reader *body)
{
    struct question *q = CONTAINER_OF(a, struct question, ask);
    q->is_done = true;
    if (result == STATUS_OK) q->body = arena_slice(q->arena, read_rest(body));
}

static struct slice ask(struct served_cluster *c, const struct alter_mirror_request *alteration,
                        struct arena *a)
{
    struct question q = { .alteration = alteration, .arena = a, .body = SLICE_NULL };
    q.ask = (struct ask){ .api_key = alteration != NULL ? API_ALTER_MIRROR : API_DESCRIBE_MIRRORS,
                          .is_idempotent = true,
                          .timeout_ms = TIMEOUT_MS,
                          .try_ms = TIMEOUT_MS,
                          .encode = encode,
                          .is_not_leading = is_not_leading,
                          .cb = on_response };
    ask_start(sysadmin_client(c->admin), &q.ask);
    while (!q.is_done) sim_run_for(flotilla_sim(c->f), 1);
    return q.body;
}

struct alter_mirror_request mirror_admin_request(enum alter_mirror_action action)
{
    struct alter_mirror_request q;
    alter_mirror_request_init(&q);
    q.action = action;
    q.name = slice_of_text(MIRROR_NAME);
    return q;
}

int mirror_admin_alter(struct served_cluster *c, const struct alter_mirror_request *q,
                       char text[512])
{
    struct arena arena;
    struct alter_mirror_response a = { .error_code = -1,
                                       .error_message = slice_of_text("no response") };
    arena_init(&arena, MIB(16));
    struct slice body = ask(c, q, &arena);
    if (!slice_is_null(body)) {
        struct reader r = reader_of(body);
        alter_mirror_response_decode(&r, 0, &arena, &a);
        ASSERT(reader_done(&r) == STATUS_OK);
    }
    slice_to_text(a.error_message, text, 512);
    arena_close(&arena);
    return a.error_code;
}

void mirror_admin_require(struct served_cluster *c, const struct alter_mirror_request *q)
{
    char text[512];
    if (mirror_admin_alter(c, q, text) != 0)
        kafka_fail(c->client, "mirror %s failed: %s", alter_mirror_action_text(q->action), text);
}

void mirror_admin_create(struct served_cluster *c, const char *bootstrap)
{
    mirror_admin_create_from(c, (struct mirror_source){ .bootstrap = slice_of_text(bootstrap) });
}

void mirror_admin_create_from(struct served_cluster *c, struct mirror_source source)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_CREATE);
    struct mirror_selection all;
    mirror_selection_init(&all);
    q.source = &source;
    q.selection = &all;
    q.skips_acls = q.skips_quotas = true;
    mirror_admin_require(c, &q);
}

const struct describe_mirrors_mirror *mirror_admin_describe(struct served_cluster *c,
                                                            struct arena *a)
{
    struct describe_mirrors_response response;
    struct slice body = ask(c, NULL, a);
    if (slice_is_null(body)) return NULL;
    struct reader r = reader_of(body);
    describe_mirrors_response_decode(&r, 0, a, &response);
    ASSERT(reader_done(&r) == STATUS_OK);
    return response.mirrors.n > 0 ? response.mirrors.at : NULL;
}

const struct describe_mirrors_topic *mirror_admin_topic(struct served_cluster *c, const char *topic,
                                                        struct arena *a)
{
    const struct describe_mirrors_mirror *m = mirror_admin_describe(c, a);
    for (uint32_t i = 0; m != NULL && i < m->topics.n; i++)
        if (slice_equal_text(m->topics.at[i].name, topic)) return &m->topics.at[i];
    return NULL;
}

const struct describe_mirrors_topic *mirror_admin_await(struct served_cluster *c, const char *topic,
                                                        enum describe_mirrors_state state,
                                                        enum mirror_reason reason, uint64_t max_ms,
                                                        struct arena *a)
{
    uint64_t deadline_ms = sim_now_ms(flotilla_sim(c->f)) + max_ms;
    const struct describe_mirrors_topic *t;
    while ((t = mirror_admin_topic(c, topic, a)) == NULL || t->state != state ||
           t->reason != reason) {
        if (sim_now_ms(flotilla_sim(c->f)) < deadline_ms)
            flotilla_run(c->f, POLL_MS);
        else if (t == NULL)
            kafka_fail(c->client, "the mirror does not list %s", topic);
        else
            kafka_fail(c->client, "%s should be %s (%s), but is %s (%s): %.*s", topic,
                       describe_mirrors_state_text(state), mirror_reason_text(reason),
                       describe_mirrors_state_text(t->state), mirror_reason_text(t->reason),
                       (int)t->detail.n, t->detail.n > 0 ? (const char *)t->detail.at : "");
    }
    return t;
}
