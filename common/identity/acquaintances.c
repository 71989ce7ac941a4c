#include "common/identity/acquaintances.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/env/env.h"

/* Who lives says hello on a link that is silent for a second (mesh.c). */
enum { SILENT_MS = 5000 };

/* What was heard last of a folder. */
struct folder_memory {
    struct greeting greeting;
    bool is_old_copy; /* what runs now, and was refused: greeting is of before */
};

struct acquaintance {
    struct key {
        int32_t role, node_id;
    } key;
    struct folder_memory now;
    struct folder_memory before; /* the folder that it had before this one; boot 0: none */
    unsigned connections;        /* open, with this folder and boot */
    uint64_t heard_ms;
    UT_hash_handle hh;
};

struct acquaintances {
    struct env *env;
    struct acquaintance *by_process;
    bool have_taken_us, have_fenced_us;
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

/* A copy counts its boots on from what it was: only its age tells. Once it was told so it remains what it is,
 * though it may grow older among those who never met the real one. */
static bool is_old_copy(struct folder_memory *m, const struct greeting *g)
{
    const struct greeting *known = &m->greeting;
    bool is_twin = g->boot == known->boot && g->draw != known->draw;
    uint64_t least_age = is_twin ? known->age_at_start : known->age;
    if (g->boot < known->boot || (g->boot == known->boot && !is_twin)) return false;
    if (g->age_at_start != 0 && g->age_at_start < least_age) m->is_old_copy = true;
    return m->is_old_copy;
}

static bool is_of(const struct folder_memory *m, const struct greeting *g)
{
    return uuid_equal(m->greeting.folder_id, g->folder_id);
}

static enum status judge_start(struct folder_memory *m, const struct greeting *g, struct err *err)
{
    const struct greeting *known = &m->greeting;
    if (g->boot < known->boot) {
        err_set(
            err,
            "%s %d rejected: its data directory is an outdated copy (start counter %llu, but %llu was already seen). If this repeats, restart it with an empty data directory; a single delayed handshake from before a restart is harmless",
            role_text(g), g->process.node_id, (unsigned long long)g->boot,
            (unsigned long long)known->boot);
        return STATUS_FENCED;
    }
    if (is_old_copy(m, g)) {
        err_set(
            err,
            "%s %d rejected: its data directory is an outdated copy. Restart it with an empty data directory",
            role_text(g), g->process.node_id);
        return STATUS_FENCED;
    }
    if (g->boot == known->boot && g->draw != known->draw) {
        err_set(
            err,
            "%s %d runs twice from copies of one data directory (start counter %llu). Stop the process that uses the copy",
            role_text(g), g->process.node_id, (unsigned long long)g->boot);
        return STATUS_CONFLICT;
    }
    return STATUS_OK;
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
    return q->before.greeting.boot != 0 && is_of(&q->before, g) ? judge_start(&q->before, g, err)
                                                                : STATUS_OK;
}

static enum greeting_news news_of(const struct greeting *known, const struct greeting *g)
{
    if (!uuid_equal(known->folder_id, g->folder_id)) return GREETING_OTHER_FOLDER;
    return g->boot > known->boot ? GREETING_REBOOTED : GREETING_SAME;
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
        q->now.greeting = *g;
        q->heard_ms = env_now_ms(a->env);
        return STATUS_OK;
    }
    enum status s = judge_folder(a, q, g, err);
    if (s != STATUS_OK) return s;
    *news = news_of(&q->now.greeting, g);
    uint64_t age =
        *news == GREETING_SAME && q->now.greeting.age > g->age ? q->now.greeting.age : g->age;
    if (*news != GREETING_SAME)
        q->connections = 0; /* those of an earlier run are on their way out */
    if (*news == GREETING_OTHER_FOLDER) {
        q->before = q->now;
        q->now.is_old_copy = false;
    }
    q->now.greeting = *g;
    q->now.greeting.age = age; /* hellos on two connections may change places */
    q->heard_ms = env_now_ms(a->env);
    return STATUS_OK;
}

void acquaintances_make_way(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && !is_of(&q->now, g)) q->connections = 0;
}

void acquaintances_heard(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && same_run(&q->now.greeting, g)) q->heard_ms = env_now_ms(a->env);
    a->have_taken_us = true;
}

void acquaintances_fenced_us(struct acquaintances *a)
{
    a->have_fenced_us = true;
}

bool acquaintances_have_taken_us(const struct acquaintances *a)
{
    return a->have_taken_us && !a->have_fenced_us;
}

void acquaintances_connected(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && same_run(&q->now.greeting, g)) q->connections++;
}

void acquaintances_disconnected(struct acquaintances *a, const struct greeting *g)
{
    struct acquaintance *q = find(a, g->process);
    if (q != NULL && same_run(&q->now.greeting, g) && q->connections > 0) q->connections--;
}

const struct greeting *acquaintances_find(const struct acquaintances *a, struct process_id process)
{
    const struct acquaintance *q = find(a, process);
    return q == NULL ? NULL : &q->now.greeting;
}
