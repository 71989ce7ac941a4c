/* What one process said to another on a connection is said again, from its hello on, on a new connection from
 * the same machine: appends, votes, Start and Stop, of past terms and past lives. TCP doubles nothing; a proxy
 * that retries does, and one that held a connection back delivers it as late.
 *
 * Not what brokers say to controllers: among that are orders of people, which are obeyed whenever they come. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "tests/sim/random/storm.h"

enum { TAPES_MAX = 128, TAPE_BYTES = 64 << 10, DIAL_MS = 1000, LINGER_MS = 200 };
enum { ELECTION_TIMEOUT_MAX_MS = 2000 };

/* One connection, as far as it fits: it may end in the middle of a frame. */
struct tape {
    uint64_t connection;
    int from;
    struct env_address to;
    struct buf *said;
    size_t n;
    /* once it is played */
    struct sim_process *proxy;
    struct env *env;
    struct env_dial dial;
    struct env_stream *again;
    struct env_write write;
    struct env_timer timer;
};

struct echo {
    bool is_wanted;          /* by a line of this night */
    uint64_t heard_until_ms; /* a follower may take the latest replay for its leader until then */
    struct tape tapes[TAPES_MAX];
    size_t n;
};

/* ---- listening ---- */

/* NULL: nobody listens to that connection. */
static struct tape *tape_of(struct storm *s, const struct sim_sent *x)
{
    struct echo *e = s->echo;
    int from = storm_node_of(s, x->from);
    bool is_among_controllers = x->port == CONTROLLER_PORT && from < BROKER(1);
    if (from == 0 || (x->port != BROKER_PORT && !is_among_controllers)) return NULL;
    for (size_t i = 0; i < e->n; i++)
        if (e->tapes[i].connection == x->connection) return &e->tapes[i];
    if (e->n == TAPES_MAX) return NULL;
    struct tape *t = &e->tapes[e->n++];
    *t = (struct tape){ .connection = x->connection,
                        .from = from,
                        .to.port = x->port,
                        .said = buf_new(NULL, TAPE_BYTES) };
    const uint8_t *ip = x->to.bytes + 12;
    snprintf(t->to.host, sizeof t->to.host, "%u.%u.%u.%u", ip[0], ip[1], ip[2], ip[3]);
    return t;
}

static void hears(struct storm *s, const struct sim_sent *x)
{
    struct tape *t = s->echo->is_wanted ? tape_of(s, x) : NULL;
    if (t == NULL) return;
    size_t n = x->bytes.n < TAPE_BYTES - t->n ? x->bytes.n : TAPE_BYTES - t->n;
    memcpy(t->said->bytes + t->n, x->bytes.at, n);
    t->n += n;
}

/* ---- playing; answers are not read ---- */

static void on_over(struct env_timer *timer)
{
    env_stream_close(CONTAINER_OF(timer, struct tape, timer)->again);
}

static void on_written(struct env_write *w, enum status result)
{
    struct tape *t = CONTAINER_OF(w, struct tape, write);
    env_timer_start(t->env, &t->timer, LINGER_MS, on_over);
}

static void on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream)
{
    struct tape *t = CONTAINER_OF(d, struct tape, dial);
    if (result != STATUS_OK) return;
    t->again = take_stream;
    env_stream_write(t->again, &t->write, &(struct slice){ t->said->bytes, t->n }, 1, on_written);
}

static void play(void *arg)
{
    struct tape *t = arg;
    t->dial = (struct env_dial){ .to = t->to, .timeout_ms = DIAL_MS, .cb = on_dialed };
    env_dial_start(t->env, &t->dial);
}

/* All connections that one process has made so far, each once in a night. */
static bool replay(struct storm *s, const int32_t *a)
{
    int from = storm_node(s, a[0]);
    struct sim_process *proxy = NULL;
    for (struct tape *t = s->echo->tapes; t < s->echo->tapes + s->echo->n; t++) {
        if (t->from != from || t->env != NULL) continue;
        if (proxy == NULL)
            proxy = sim_process_new_beside(flotilla_process(s->f, from), "proxy",
                                           sim_disk_new(s->sim, NULL));
        t->env = sim_process_env(proxy);
        t->proxy = proxy;
        sim_process_call(proxy, play, t);
    }
    if (proxy == NULL) return false;
    s->echo->heard_until_ms = sim_now_ms(s->sim) + DIAL_MS + LINGER_MS + ELECTION_TIMEOUT_MAX_MS;
    return true;
}

bool storm_has_replayed_lately(const struct storm *s)
{
    return s->echo != NULL && sim_now_ms(s->sim) < s->echo->heard_until_ms;
}

/* ---- the part ---- */

static void prepare(struct storm *s)
{
    s->echo = calloc(1, sizeof *s->echo);
    ASSERT(s->echo != NULL);
    for (size_t i = 0; i < s->scenario->n; i++)
        s->echo->is_wanted |= s->scenario->deeds[i].verb->happens == replay;
}

static void end(struct storm *s)
{
    for (struct tape *t = s->echo->tapes; t < s->echo->tapes + s->echo->n; t++) {
        if (t->proxy != NULL && sim_process_is_alive(t->proxy))
            sim_process_crash(t->proxy, SIM_KILL);
        buf_unref(t->said);
    }
    free(s->echo);
    s->echo = NULL;
}

static const struct verb verbs[] = { { "replay", 6, { { ARGUMENT_NODE, 0, 0 } }, replay, false } };

const struct storm_part echo_part = {
    .verbs = { .part = "echo", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .prepare = prepare,
    .hears = hears,
    .end = end,
};
