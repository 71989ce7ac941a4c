/* The listeners drive these steps, by asking whether their requests are held:
 *
 * 1. The first request after a stall begins the hold.
 * 2. A broker that leads a partition as its only voter asks the controller leader for the version of
 *    the metadata, and waits until its own has reached that.
 * 3. The other leaders wait for their followers, who know of an election or a deletion.
 *
 * Another stall repeats step 2, because the response may be older than that stall. Data does not depend
 * on the controllers (P10), so step 2 ends after WAIT_MS without them.
 *
 * Step 3 takes at most half an election timeout, and a broker whose lag exceeds that skips it. */
#include "broker/agent/stall_hold.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/access.h"
#include "proto/gen/api.h"
#include "proto/gen/get_topic_metadata.h"

enum {
    /* Long enough for controllers that were paused too to elect a leader. */
    WAIT_MS = 3000,
    TRY_MS = 1000,
    /* A broker that stalls so often during one hold is overloaded, and might never serve again. It
     * skips step 2 for REST_MS. */
    STALLS_MAX = 4,
    REST_MS = 10000,
};

enum hold_step { HOLD_NONE, HOLD_TO_ASK, HOLD_ASKING, HOLD_FOR_METADATA, HOLD_FOR_FOLLOWERS };

struct stall_hold {
    struct env *env;
    const struct host *host;
    const struct cluster *cluster;
    struct client *client;
    enum hold_step step;
    struct stall stall; /* the latest that was seen */
    unsigned stalls;    /* during this hold */
    uint64_t rests_until_ms;
    uint64_t version; /* that HOLD_FOR_METADATA waits for */
    struct ask ask;
    bool is_ask_running; /* it may belong to an earlier stall */
};

struct stall_hold *stall_hold_new(struct env *env, const struct host *host,
                                  const struct cluster *cluster, struct client *client)
{
    struct stall_hold *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct stall_hold){ .env = env, .host = host, .cluster = cluster, .client = client };
    return s;
}

void stall_hold_free(struct stall_hold *s)
{
    free(s);
}

/* ---- the controllers' version ---- */

/* The request names no topic. The session's long poll brings the changes. */
static void encode_request(struct ask *a, struct writer *w)
{
    const struct stall_hold *s = CONTAINER_OF(a, struct stall_hold, ask);
    const struct access *access = cluster_access(s->cluster);
    struct get_topic_metadata_request q = {
        .since_version = (int64_t)cluster_version(s->cluster),
        .access_version = access != NULL ? access_version(access) : 0,
    };
    get_topic_metadata_request_encode(w, 0, &q);
}

struct response {
    bool is_ok;
    int32_t leader_id;
    uint64_t version;
};

static struct response decode_response(struct reader body)
{
    struct arena arena;
    struct get_topic_metadata_response a;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    get_topic_metadata_response_decode(&body, 0, &arena, &a);
    arena_close(&arena);
    if (reader_done(&body) != STATUS_OK) return (struct response){ .leader_id = -1 };
    return (struct response){ a.error_code == 0, a.leader_id, a.image.version };
}

static bool is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    struct response response = decode_response(body);
    *leader_id = response.leader_id;
    return !response.is_ok;
}

static void on_response(struct ask *a, enum status result, struct reader *body)
{
    struct stall_hold *s = CONTAINER_OF(a, struct stall_hold, ask);
    s->is_ask_running = false;
    if (s->step != HOLD_ASKING || result != STATUS_OK) return;
    s->version = decode_response(*body).version;
    s->step = HOLD_FOR_METADATA;
}

static void ask_for_version(struct stall_hold *s)
{
    if (s->is_ask_running || client_is_closing(s->client)) return;
    s->step = HOLD_ASKING;
    s->is_ask_running = true;
    s->ask = (struct ask){ .api_key = API_GET_TOPIC_METADATA,
                           .is_idempotent = true,
                           .timeout_ms = WAIT_MS,
                           .try_ms = TRY_MS,
                           .encode = encode_request,
                           .is_not_leading = is_not_leading,
                           .cb = on_response };
    ask_start(s->client, &s->ask);
}

/* ---- the hold ---- */

static void begin(struct stall_hold *s, struct stall stall, uint64_t now_ms)
{
    s->stall = stall;
    s->stalls = s->step == HOLD_NONE ? 1 : s->stalls + 1;
    if (s->stalls > STALLS_MAX) {
        s->rests_until_ms = now_ms + REST_MS;
        s->step = HOLD_NONE;
        return;
    }
    bool asks = now_ms >= s->rests_until_ms && stall_has_sole_voter(s->host);
    s->step = asks ? HOLD_TO_ASK : HOLD_FOR_FOLLOWERS;
}

static bool is_held(void *arg)
{
    struct stall_hold *s = arg;
    uint64_t now_ms = env_clock_us(s->env) / 1000; /* this very iteration may have stalled */
    struct stall stall = stall_latest(s->host, now_ms);
    if (stall.began_ms > s->stall.began_ms) begin(s, stall, now_ms);
    if (s->step == HOLD_NONE) return false;
    if (now_ms - s->stall.ended_ms >= WAIT_MS) s->step = HOLD_FOR_FOLLOWERS;
    if (s->step == HOLD_TO_ASK) ask_for_version(s);
    if (s->step == HOLD_FOR_METADATA && cluster_version(s->cluster) >= s->version)
        s->step = HOLD_FOR_FOLLOWERS;
    if (s->step == HOLD_FOR_FOLLOWERS && !stall_awaits_followers(s->host, now_ms))
        s->step = HOLD_NONE;
    return s->step != HOLD_NONE;
}

struct request_hold stall_hold_for_listener(struct stall_hold *s)
{
    return (struct request_hold){ .is_held = is_held, .arg = s };
}
