/* A producer uses a schema as soon as it is registered, which may be before this broker has heard of
 * it. An unknown id therefore starts a refresh:
 *
 * 1. Ask the controller leader for its metadata version, which it confirms with a quorum.
 * 2. Wait until the broker's usual metadata poll has brought that version.
 *
 * One refresh runs at a time, and serves all batches that arrived before its start. A waiting batch
 * holds up its partition. So after a refresh has failed, batches fail at once until one succeeds, and
 * a producer with a wrong id cannot stall the others while the controllers are down. */
#include "broker/agent/topic_schemas.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/controller_verify.h"

enum {
    REFRESH_TIMEOUT_MS = 3000,
    REFRESH_SPACING_MS = 10, /* bounds the load that wrong ids put on the controllers */
    OUTAGE_MS = 30000,       /* how long a failure is remembered */
};

struct topic_schemas {
    struct schema_directory directory;
    struct env *env;
    const struct cluster *cluster;
    struct client *client;
    enum { REFRESH_IDLE, REFRESH_ASKING, REFRESH_CATCHING_UP } state;
    uint64_t started, succeeded; /* refreshes are numbered from 1, and a ticket is such a number */
    uint64_t started_ms, outage_until_ms;
    uint64_t awaited_version;
    struct ask ask;
};

/* A staging topic validates for its target, whose leader does not check what is delivered. */
static struct allowed_schemas *allowed_in(const struct cluster *c, const struct cluster_topic *t)
{
    if (t == NULL) return NULL;
    if (t->staging_target == NULL) return t->schemas;
    const struct cluster_topic *target = cluster_topic_by_name(c, slice_of_text(t->staging_target));
    return target != NULL ? target->schemas : NULL;
}

static struct allowed_schemas *find(struct schema_directory *d, struct uuid topic_id)
{
    const struct cluster *c = CONTAINER_OF(d, struct topic_schemas, directory)->cluster;
    return allowed_in(c, cluster_topic_by_id(c, topic_id));
}

/* ---- a refresh ---- */

static void fail_refresh(struct topic_schemas *s)
{
    s->state = REFRESH_IDLE;
    s->outage_until_ms = env_now_ms(s->env) + OUTAGE_MS;
}

static void check_progress(struct topic_schemas *s)
{
    if (s->state != REFRESH_CATCHING_UP) return;
    if (cluster_version(s->cluster) >= s->awaited_version) {
        s->state = REFRESH_IDLE;
        s->succeeded = s->started;
        s->outage_until_ms = 0;
    } else if (env_now_ms(s->env) - s->started_ms >= REFRESH_TIMEOUT_MS) {
        fail_refresh(s);
    }
}

static void encode(struct ask *a, struct writer *w)
{
    controller_verify_request_encode(w, 0,
                                     &(struct controller_verify_request){ .wants_version = true });
}

static struct controller_verify_response decode(struct reader body)
{
    struct controller_verify_response r;
    struct arena arena;
    arena_init(&arena, KIB(4));
    controller_verify_response_decode(&body, 0, &arena, &r);
    arena_close(&arena);
    if (reader_done(&body) != STATUS_OK) controller_verify_response_init(&r);
    return r;
}

static bool is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    struct controller_verify_response r = decode(body);
    *leader_id = r.leader_id;
    return !r.is_leader;
}

static void on_response(struct ask *a, enum status result, struct reader *body)
{
    struct topic_schemas *s = CONTAINER_OF(a, struct topic_schemas, ask);
    ASSERT(s->state == REFRESH_ASKING);
    s->state = REFRESH_CATCHING_UP;
    s->awaited_version = result == STATUS_OK ? decode(*body).version : 0;
    if (s->awaited_version == 0) fail_refresh(s);
}

static void start_refresh(struct topic_schemas *s)
{
    s->state = REFRESH_ASKING;
    s->started++;
    s->started_ms = env_now_ms(s->env);
    s->ask = (struct ask){ .api_key = API_CONTROLLER_VERIFY,
                           .is_idempotent = true,
                           .timeout_ms = REFRESH_TIMEOUT_MS,
                           .try_ms = REFRESH_TIMEOUT_MS / 3,
                           .encode = encode,
                           .is_not_leading = is_not_leading,
                           .cb = on_response };
    ask_start(s->client, &s->ask);
}

static enum status refresh(struct schema_directory *d, uint64_t ticket)
{
    struct topic_schemas *s = CONTAINER_OF(d, struct topic_schemas, directory);
    uint64_t now_ms = env_now_ms(s->env);
    ASSERT(ticket <= s->started + 1);
    check_progress(s);
    if (s->succeeded >= ticket) return STATUS_OK;
    if (client_is_closing(s->client)) return STATUS_UNAVAILABLE;
    if (s->state == REFRESH_IDLE && now_ms - s->started_ms >= REFRESH_SPACING_MS) start_refresh(s);
    return now_ms < s->outage_until_ms ? STATUS_UNAVAILABLE : STATUS_BUSY;
}

/* ---- life ---- */

struct topic_schemas *topic_schemas_new(struct env *env, const struct cluster *cluster,
                                        struct client *client)
{
    struct topic_schemas *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct topic_schemas){ .directory = { .find = find, .refresh = refresh },
                                 .env = env,
                                 .cluster = cluster,
                                 .client = client };
    return s;
}

void topic_schemas_free(struct topic_schemas *s)
{
    ASSERT(s == NULL || s->state != REFRESH_ASKING);
    free(s);
}

struct append_schemas topic_schemas_for_append(struct topic_schemas *s,
                                               const struct cluster_topic *topic)
{
    if (allowed_in(s->cluster, topic) == NULL) return (struct append_schemas){ 0 };
    return (struct append_schemas){ .directory = &s->directory, .ticket = s->started + 1 };
}
