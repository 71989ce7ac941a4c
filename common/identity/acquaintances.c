#include "common/identity/acquaintances.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/env/env.h"

/* Who lives says hello on a link that is silent for a second (mesh.c). */
enum { SILENT_MS = 5000 };
/* How far the age that a peer has heard can be behind the real one. */
enum { AGE_LAG_S = 7 };
enum { TAKEN_MS = 3000 };
enum { EARLIER_MAX = 8 };

struct acquaintance {
    struct key {
        int32_t role, node_id;
    } key;
    struct greeting now;
    struct greeting earlier[EARLIER_MAX]; /* its other directories; boot 0: none */
    unsigned connections;                 /* open, with this folder and boot */
    uint64_t heard_ms;
    bool has_greeted; /* this process, as opposed to acquaintances_learn */
    char *options;    /* NULL until it has responded */
    UT_hash_handle hh;
};

struct acquaintances {
    struct env *env;
    struct acquaintance *by_process;
    uint64_t taken_until_ms, fenced_until_ms;
    void (*on_fenced)(void *arg);
    void *on_fenced_arg;
    void (*on_options)(void *arg);
    void *on_options_arg;
};

struct acquaintances *acquaintances_new(struct env *env)
{
    struct acquaintances *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->env = env;
    return a;
}

void acquaintances_free(struct acquaintances *a)
{
    if (a == NULL) return;
    struct acquaintance *q, *next;
    HASH_ITER(hh, a->by_process, q, next)
    {
        HASH_DEL(a->by_process, q);
        free(q->options);
        free(q);
    }
    free(a);
}

static struct acquaintance *find(const struct acquaintances *a, struct process_id p)
{
    struct key key = { .role = p.role, .node_id = p.node_id };
    struct acquaintance *q;
    HASH_FIND(hh, a->by_process, &key, sizeof key, q);
    return q;
}

static struct acquaintance *add(struct acquaintances *a, struct process_id p)
{
    struct acquaintance *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->key = (struct key){ .role = p.role, .node_id = p.node_id };
    HASH_ADD(hh, a->by_process, key, sizeof q->key, q);
    return q;
}

static bool same_run(const struct greeting *a, const struct greeting *b)
{
    return uuid_equal(a->folder_id, b->folder_id) && a->boot == b->boot && a->draw == b->draw;
}

static const char *role_text(const struct greeting *g)
{
    return g->process.role == PROCESS_CONTROLLER ? "controller" : "broker";
}

static bool is_alive(const struct acquaintances *a, const struct acquaintance *q)
{
    return q->connections > 0 && env_now_ms(a->env) - q->heard_ms < SILENT_MS;
}

static bool is_of(const struct greeting *known, const struct greeting *g)
{
    return known->boot != 0 && uuid_equal(known->folder_id, g->folder_id);
}

static struct greeting *run_of(struct acquaintance *q, const struct greeting *g)
{
    if (is_of(&q->now, g)) return &q->now;
    for (size_t i = 0; i < EARLIER_MAX; i++)
        if (is_of(&q->earlier[i], g)) return &q->earlier[i];
    return NULL;
}

/* The directory that has run least is forgotten first, so that repeated starts without the volume
 * do not erase the evidence about it. */
static struct greeting *spare_slot(struct acquaintance *q)
{
    struct greeting *youngest = q->earlier;
    for (struct greeting *e = q->earlier; e < q->earlier + EARLIER_MAX; e++) {
        if (e->boot == 0) return e;
        if (e->age < youngest->age) youngest = e;
    }
    return youngest;
}

static void change_directory(struct acquaintance *q, const struct greeting *next)
{
    struct greeting *slot = run_of(q, next);
    if (slot == NULL) slot = spare_slot(q);
    *slot = q->now;
    q->now = *next;
}

bool greeting_is_outdated(const struct greeting *run, const struct greeting *seen)
{
    if (!is_of(seen, run)) return false;
    /* A virtual machine that was reverted with its memory. */
    if (same_run(run, seen)) return run->age != 0 && run->age < seen->age;
    /* A copy of a running node counts its starts on, and only its age reveals it. */
    if (run->boot > seen->boot) return run->age_at_start != 0 && run->age_at_start < seen->age;
    /* A clone has the higher start counter, but its original has run for longer. */
    bool has_outrun = seen->age_at_start != 0 && run->age > seen->age + AGE_LAG_S;
    return !has_outrun;
}

static enum status judge_start(const struct greeting *known, const struct greeting *g,
                               struct err *err)
{
    if (same_run(g, known) || !greeting_is_outdated(g, known)) return STATUS_OK;
    if (g->boot < known->boot) {
        err_set(
            err,
            "%s %d rejected: its data directory is an outdated copy (start counter %llu, but %llu was already seen). A single delayed handshake from before a restart is harmless",
            role_text(g), g->process.node_id, (unsigned long long)g->boot,
            (unsigned long long)known->boot);
        return STATUS_FENCED;
    }
    if (g->boot > known->boot || g->age_at_start < known->age_at_start) {
        err_set(err, "%s %d rejected: its data directory is an outdated copy", role_text(g),
                g->process.node_id);
        return STATUS_FENCED;
    }
    err_set(
        err,
        "%s %d runs twice from copies of one data directory (start counter %llu). Stop the process that uses the copy",
        role_text(g), g->process.node_id, (unsigned long long)g->boot);
    return STATUS_CONFLICT;
}

static enum status judge_folder(const struct acquaintances *a, struct acquaintance *q,
                                const struct greeting *g, struct err *err)
{
    if (is_of(&q->now, g)) return judge_start(&q->now, g, err);
    if (is_alive(a, q)) {
        err_set(
            err,
            "%s %d is already running with another data directory: two processes have one node id",
            role_text(g), g->process.node_id);
        return STATUS_CONFLICT;
    }
    const struct greeting *earlier = run_of(q, g);
    return earlier != NULL ? judge_start(earlier, g, err) : STATUS_OK;
}

static enum greeting_news news_of(const struct greeting *known, const struct greeting *g)
{
    if (!uuid_equal(known->folder_id, g->folder_id)) return GREETING_OTHER_FOLDER;
    return same_run(known, g) ? GREETING_SAME : GREETING_REBOOTED;
}

enum status acquaintances_judge(struct acquaintances *a, struct uuid own_cluster_id,
                                const struct greeting *g, enum greeting_news *news, struct err *err)
{
    *news = GREETING_FIRST;
    if (!uuid_is_zero(own_cluster_id) && !uuid_is_zero(g->cluster_id) &&
        !uuid_equal(own_cluster_id, g->cluster_id)) {
        char ours[UUID_TEXT_SIZE], theirs[UUID_TEXT_SIZE];
        uuid_to_text(own_cluster_id, ours);
        uuid_to_text(g->cluster_id, theirs);
        err_set(err, "%s %d belongs to cluster %s, this is %s", role_text(g), g->process.node_id,
                theirs, ours);
        return STATUS_CONFLICT;
    }
    struct acquaintance *q = find(a, g->process);
    if (q == NULL) {
        q = add(a, g->process);
        q->now = *g;
        q->has_greeted = true;
        q->heard_ms = env_now_ms(a->env);
        return STATUS_OK;
    }
    enum status s = judge_folder(a, q, g, err);
    if (s != STATUS_OK) return s;
    *news = news_of(&q->now, g);
    uint64_t age = *news == GREETING_SAME && q->now.age > g->age ? q->now.age : g->age;
    if (*news != GREETING_SAME)
        q->connections = 0; /* those of an earlier run are on their way out */
    if (*news == GREETING_OTHER_FOLDER) change_directory(q, g);
    if (!q->has_greeted) *news = GREETING_FIRST;
    q->has_greeted = true;
    q->now = *g;
    q->now.age = age; /* hellos on two connections may change places */
    q->heard_ms = env_now_ms(a->env);
    return STATUS_OK;
}

enum status acquaintances_check(const struct acquaintances *a, const struct greeting *g,
                                struct err *err)
{
    struct acquaintance *q = find(a, g->process);
    return q != NULL ? judge_folder(a, q, g, err) : STATUS_OK;
}

void acquaintances_make_way(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && !is_of(&q->now, g)) q->connections = 0;
}

void acquaintances_heard(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && same_run(&q->now, g)) q->heard_ms = env_now_ms(a->env);
    a->taken_until_ms = env_now_ms(a->env) + TAKEN_MS;
}

void acquaintances_fenced_us(struct acquaintances *a)
{
    a->fenced_until_ms = env_now_ms(a->env) + TAKEN_MS;
    if (a->on_fenced != NULL) a->on_fenced(a->on_fenced_arg);
}

void acquaintances_watch_fencing(struct acquaintances *a, void (*on_fenced)(void *arg), void *arg)
{
    a->on_fenced = on_fenced;
    a->on_fenced_arg = arg;
}

bool acquaintances_have_taken_us(const struct acquaintances *a)
{
    uint64_t now_ms = env_now_ms(a->env);
    return now_ms < a->taken_until_ms && now_ms >= a->fenced_until_ms;
}

void acquaintances_connected(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && same_run(&q->now, g)) q->connections++;
}

void acquaintances_disconnected(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && same_run(&q->now, g) && q->connections > 0) q->connections--;
}

const struct greeting *acquaintances_find(const struct acquaintances *a, struct process_id process)
{
    const struct acquaintance *q = find(a, process);
    return q == NULL || !q->has_greeted ? NULL : &q->now;
}

void acquaintances_learn(struct acquaintances *a, const struct greeting *run)
{
    struct acquaintance *q = find(a, run->process);
    if (q == NULL) q = add(a, run->process);
    if (q->has_greeted) return;
    struct greeting *known = run_of(q, run);
    if (known == NULL)
        change_directory(q, run);
    else if (!greeting_is_outdated(run, known))
        *known = *run;
}

const struct greeting *acquaintances_latest_run(const struct acquaintances *a,
                                                const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    return q != NULL ? run_of(q, g) : NULL;
}

bool acquaintances_has_run(const struct acquaintances *a, const struct greeting *g)
{
    const struct greeting *latest = acquaintances_latest_run(a, g);
    return latest != NULL && same_run(latest, g);
}

void acquaintances_each(const struct acquaintances *a,
                        void (*each)(void *arg, const struct greeting *run), void *arg)
{
    for (const struct acquaintance *q = a->by_process; q != NULL; q = q->hh.next) {
        for (size_t i = 0; i < EARLIER_MAX; i++)
            if (q->earlier[i].boot != 0) each(arg, &q->earlier[i]);
        each(arg, &q->now);
    }
}

void acquaintances_note_options(struct acquaintances *a, struct process_id process,
                                struct slice report)
{
    struct acquaintance *q = find(a, process);
    ASSERT(q != NULL);
    if (q->options != NULL && slice_equal_text(report, q->options)) return;
    free(q->options);
    q->options = malloc(report.n + 1);
    ASSERT(q->options != NULL);
    slice_to_text(report, q->options, report.n + 1);
    if (a->on_options != NULL) a->on_options(a->on_options_arg);
}

struct slice acquaintances_options(const struct acquaintances *a, struct process_id process)
{
    const struct acquaintance *q = find(a, process);
    return slice_of_text(q != NULL ? q->options : NULL);
}

void acquaintances_watch_options(struct acquaintances *a, void (*on_options)(void *arg), void *arg)
{
    a->on_options = on_options;
    a->on_options_arg = arg;
}
