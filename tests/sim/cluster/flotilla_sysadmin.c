#include "tests/sim/cluster/flotilla_sysadmin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/rpc/client.h"
#include "proto/gen/api.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"
#include "tests/sim/cluster/problem_tally.h"

struct sysadmin {
    struct flotilla *f;
    struct sim_process *process;
    struct client *client;
    bool is_closed;
};

/* One question; the test waits for it. */
struct question {
    struct ask ask;
    const struct admin_command_request *command; /* NULL: the status */
    bool is_done;
    struct buf *body;
};

struct sysadmin *sysadmin_new(struct flotilla *f, const char *host)
{
    struct sysadmin *o = calloc(1, sizeof *o);
    ASSERT(o != NULL);
    struct env_address at[FLOTILLA_CONTROLLERS];
    size_t n = (size_t)flotilla_controllers(f);
    for (size_t i = 0; i < n; i++) {
        snprintf(at[i].host, sizeof at[i].host, "%s", flotilla_host(f, CONTROLLER((int)i + 1)));
        at[i].port = 9190;
    }
    struct sim *sim = flotilla_sim(f);
    o->f = f;
    o->process = sim_process_new(sim, host, sim_disk_new(sim, NULL));
    o->client = client_new(&(struct client_opts){
        .env = sim_process_env(o->process), .controllers = at, .controllers_n = n });
    return o;
}

static void on_closed(void *arg)
{
    ((struct sysadmin *)arg)->is_closed = true;
}

static bool is_closed(void *arg)
{
    return ((struct sysadmin *)arg)->is_closed;
}

void sysadmin_free(struct sysadmin *o)
{
    client_close(o->client, on_closed, o);
    ASSERT(flotilla_run_until(o->f, is_closed, o, 5000));
    client_free(o->client);
    ASSERT(sim_process_exit(o->process) == 0);
    free(o);
}

struct client *sysadmin_client(struct sysadmin *o)
{
    return o->client;
}

struct sim_process *sysadmin_process(struct sysadmin *o)
{
    return o->process;
}

/* ---- asking ---- */

static void encode(struct ask *a, struct writer *w)
{
    struct question *q = CONTAINER_OF(a, struct question, ask);
    if (q->command != NULL) {
        admin_command_request_encode(w, 0, q->command);
        return;
    }
    struct cluster_status_request status;
    cluster_status_request_init(&status);
    cluster_status_request_encode(w, 0, &status);
}

static bool is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    struct arena arena;
    int16_t error;
    arena_init(&arena, MIB(16));
    if (CONTAINER_OF(a, struct question, ask)->command != NULL) {
        struct admin_command_response r;
        admin_command_response_decode(&body, 0, &arena, &r);
        error = r.error_code;
        *leader_id = r.leader_id;
    } else {
        struct cluster_status_response r;
        cluster_status_response_decode(&body, 0, &arena, &r);
        error = r.error_code;
        *leader_id = r.leader_id;
    }
    arena_close(&arena);
    return status_of_code(error) == STATUS_NOT_LEADER;
}

static void on_answer(struct ask *a, enum status result, struct reader *body)
{
    struct question *q = CONTAINER_OF(a, struct question, ask);
    q->is_done = true;
    if (result == STATUS_OK) q->body = buf_copy(NULL, read_rest(body));
}

/* NULL: no answer. */
static struct buf *ask(struct sysadmin *o, const struct admin_command_request *command,
                       uint64_t timeout_ms)
{
    struct question q = { .command = command };
    q.ask = (struct ask){ .api_key = command != NULL ? API_ADMIN_COMMAND : API_CLUSTER_STATUS,
                          .is_idempotent = true,
                          .timeout_ms = timeout_ms,
                          .try_ms = timeout_ms,
                          .encode = encode,
                          .is_not_leading = is_not_leading,
                          .cb = on_answer };
    ask_start(o->client, &q.ask);
    while (!q.is_done) sim_run_for(flotilla_sim(o->f), 1);
    return q.body;
}

struct admin_command_request sysadmin_request(enum admin_command_kind kind)
{
    struct admin_command_request q;
    admin_command_request_init(&q);
    q.kind = kind;
    return q;
}

int sysadmin_command(struct sysadmin *o, const struct admin_command_request *q, uint64_t timeout_ms,
                     char text[512])
{
    struct buf *body = ask(o, q, timeout_ms);
    if (body == NULL) return -1;
    struct admin_command_response a;
    struct reader rd = reader_of(buf_slice(body));
    struct arena arena;
    arena_init(&arena, MIB(1));
    admin_command_response_decode(&rd, 0, &arena, &a);
    ASSERT(reader_done(&rd) == STATUS_OK);
    slice_to_text(a.error_code != 0 ? a.error_message : a.message, text, 512);
    int error = a.error_code;
    arena_close(&arena);
    buf_unref(body);
    return error;
}

/* ---- settings ---- */

struct alteration {
    struct ask ask;
    struct incremental_alter_configs_request request;
    int error;
    bool is_done;
};

static void encode_alteration(struct ask *a, struct writer *w)
{
    incremental_alter_configs_request_encode(w, 1,
                                             &CONTAINER_OF(a, struct alteration, ask)->request);
}

static int alteration_error(struct reader body)
{
    struct incremental_alter_configs_response r;
    struct arena arena;
    arena_init(&arena, MIB(1));
    incremental_alter_configs_response_decode(&body, 1, &arena, &r);
    ASSERT(r.responses.n == 1);
    int error = r.responses.at[0].error_code;
    arena_close(&arena);
    return error;
}

static bool is_not_controller(struct ask *a, struct reader body, int32_t *leader_id)
{
    *leader_id = -1;
    return alteration_error(body) == KAFKA_NOT_CONTROLLER;
}

static void on_altered(struct ask *a, enum status result, struct reader *body)
{
    struct alteration *x = CONTAINER_OF(a, struct alteration, ask);
    x->error = result == STATUS_OK ? alteration_error(*body) : -1;
    x->is_done = true;
}

int sysadmin_set(struct sysadmin *o, enum sysadmin_resource type, const char *name, const char *key,
                 const char *value)
{
    struct incremental_alter_configs_config config = { .name = slice_of_text(key),
                                                       .operation = value == NULL ? 1 : 0,
                                                       .value = slice_of_text(value) };
    struct incremental_alter_configs_resource resource = { .type = (int8_t)type,
                                                           .name = slice_of_text(name),
                                                           .configs = { .at = &config, .n = 1 } };
    struct alteration x = { .request.resources = { .at = &resource, .n = 1 } };
    x.ask = (struct ask){ .api_key = API_INCREMENTAL_ALTER_CONFIGS,
                          .version = 1,
                          .is_idempotent = true,
                          .timeout_ms = 10000,
                          .try_ms = 10000,
                          .encode = encode_alteration,
                          .is_not_leading = is_not_controller,
                          .cb = on_altered };
    ask_start(o->client, &x.ask);
    while (!x.is_done) sim_run_for(flotilla_sim(o->f), 1);
    return x.error;
}

/* ---- the status ---- */

bool sysadmin_status(struct sysadmin *o, struct arena *a, struct cluster_status_response *out)
{
    struct buf *body = ask(o, NULL, 5000);
    if (body == NULL) return false;
    struct reader rd = reader_of(arena_slice(a, buf_slice(body)));
    buf_unref(body);
    cluster_status_response_decode(&rd, 0, a, out);
    ASSERT(reader_done(&rd) == STATUS_OK);
    problem_tally_note(o->f, &out->problems);
    return out->error_code == 0;
}

static bool status_read(struct sysadmin *o, struct arena *arena, struct buf **body,
                        struct cluster_status_response *out)
{
    *body = ask(o, NULL, 5000);
    if (*body == NULL) return false;
    struct reader rd = reader_of(buf_slice(*body));
    cluster_status_response_decode(&rd, 0, arena, out);
    ASSERT(reader_done(&rd) == STATUS_OK);
    problem_tally_note(o->f, &out->problems);
    return out->error_code == 0;
}

static bool all_settled(const struct cluster_status_response *s, char why[512])
{
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->verdict == CLUSTER_STATUS_VERDICT_SETTLED) continue;
        snprintf(why, 512, "%.*s-%d: wanted %.*s; is %.*s; blocked by %.*s; next %.*s",
                 (int)p->topic.n, (const char *)p->topic.at, p->partition, (int)p->wanted.n,
                 (const char *)p->wanted.at, (int)p->actual.n, (const char *)p->actual.at,
                 (int)p->blocked_by.n, (const char *)p->blocked_by.at, (int)p->next_action.n,
                 (const char *)p->next_action.at);
        return false;
    }
    return true;
}

bool sysadmin_sees_all_settled(struct sysadmin *o, char why[512])
{
    struct cluster_status_response s;
    struct arena arena;
    struct buf *body = NULL;
    arena_init(&arena, MIB(16));
    snprintf(why, 512, "no controller answers");
    bool settled = status_read(o, &arena, &body, &s) && all_settled(&s, why);
    arena_close(&arena);
    buf_unref(body);
    return settled;
}

/* It stands still, runs on with damage that nobody can mend, or the status says that its folder is gone. */
static bool is_to_be_replaced(const struct cluster_status_partition *p,
                              const struct cluster_status_replica *r)
{
    char gone[64];
    snprintf(gone, sizeof gone, "no longer has replica %llu;", (unsigned long long)r->replica_id);
    bool is_gone = p->blocked_by.n > 0 &&
                   memmem(p->blocked_by.at, p->blocked_by.n, gone, strlen(gone)) != NULL;
    return r->is_wanted && (is_gone || slice_equal_text(r->state, "faulty") ||
                            slice_equal_text(r->state, "damaged"));
}

static bool first_faulty(const struct cluster_status_response *s, char topic[64],
                         int32_t *partition, int32_t *broker)
{
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        for (uint32_t j = 0; j < p->replicas.n; j++) {
            if (!is_to_be_replaced(p, &p->replicas.at[j])) continue;
            slice_to_text(p->topic, topic, 64);
            *partition = p->partition;
            *broker = p->replicas.at[j].broker_id;
            return true;
        }
    }
    return false;
}

bool sysadmin_sees_faulty(struct sysadmin *o, char topic[64], int32_t *partition, int32_t *broker)
{
    struct cluster_status_response s;
    struct arena arena;
    struct buf *body = NULL;
    arena_init(&arena, MIB(16));
    bool any = status_read(o, &arena, &body, &s) && first_faulty(&s, topic, partition, broker);
    arena_close(&arena);
    buf_unref(body);
    return any;
}

int sysadmin_leader(struct sysadmin *o, const char *topic, int32_t partition)
{
    struct cluster_status_response s;
    struct arena arena;
    struct buf *body = NULL;
    int leader = 0;
    arena_init(&arena, MIB(16));
    bool is_read = status_read(o, &arena, &body, &s);
    for (uint32_t i = 0; is_read && i < s.partitions.n; i++) {
        const struct cluster_status_partition *p = &s.partitions.at[i];
        if (slice_equal_text(p->topic, topic) && p->partition == partition && p->leader_term != 0)
            leader = p->leader_broker_id;
    }
    arena_close(&arena);
    buf_unref(body);
    return leader;
}

bool sysadmin_settle(struct sysadmin *o, uint64_t max_ms)
{
    char why[512];
    uint64_t end_ms = sim_now_ms(flotilla_sim(o->f)) + max_ms;
    while (!sysadmin_sees_all_settled(o, why)) {
        if (sim_now_ms(flotilla_sim(o->f)) >= end_ms) {
            fprintf(stderr, "not settled after %llu ms: %s\n", (unsigned long long)max_ms, why);
            return false;
        }
        flotilla_run(o->f, 100);
    }
    return true;
}

bool sysadmin_sees_all_vote(struct sysadmin *o)
{
    struct cluster_status_response s;
    struct arena arena;
    struct buf *body = NULL;
    arena_init(&arena, MIB(16));
    bool all = status_read(o, &arena, &body, &s) && s.controllers.n > 0;
    for (uint32_t i = 0; all && i < s.controllers.n; i++) {
        const struct cluster_status_controller *c = &s.controllers.at[i];
        all = c->role == GROUP_ROLE_VOTER && c->is_connected && c->problem.n == 0;
    }
    arena_close(&arena);
    buf_unref(body);
    return all;
}

void sysadmin_broker_state(struct sysadmin *o, int broker, char out[32])
{
    struct cluster_status_response s;
    struct arena arena;
    struct buf *body = NULL;
    arena_init(&arena, MIB(16));
    out[0] = '\0';
    if (status_read(o, &arena, &body, &s))
        for (uint32_t i = 0; i < s.brokers.n; i++)
            if (s.brokers.at[i].node_id == broker) slice_to_text(s.brokers.at[i].state, out, 32);
    arena_close(&arena);
    buf_unref(body);
}

int sysadmin_brokers(struct sysadmin *o)
{
    struct cluster_status_response s;
    struct arena arena;
    struct buf *body = NULL;
    int n = 0;
    arena_init(&arena, MIB(16));
    if (status_read(o, &arena, &body, &s))
        for (uint32_t i = 0; i < s.brokers.n; i++) n += s.brokers.at[i].is_connected;
    arena_close(&arena);
    buf_unref(body);
    return n;
}
