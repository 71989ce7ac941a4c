/* Keeps the evidence about the peers' data directories, and testifies to it.
 *
 * A node remembers the latest run of every peer's directory, and of eight earlier directories.
 * It writes them to the file `peers` every five seconds and at shutdown, and a starting node
 * also learns all that the controllers remember. A witness remembers nothing of a Hello that
 * only checks a directory, except that a controller notes a member's certificate.
 *
 * Besides the runs that greeting_is_outdated compares, there are two proofs:
 *
 * - A starting node also calls its own registered address. If a member with the same directory
 *   id responds there, the caller is a clone, however recent.
 * - A broker's directory is outdated once another has replaced it. The controller leader
 *   testifies to that from the metadata. A directory that has never registered is new, not
 *   replaced. */
#include "common/node/witness.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/node/node_checks.h"
#include "common/node/peer_certificates.h"
#include "common/storage/durable.h"
#include "proto/gen/hello.h"

enum { MAGIC = 0x464c5052 /* "FLPR" */, FORMAT = 1, FILE_BYTES_MAX = 1 << 20 };
/* Most nodes have had one directory. The rest is for replaced disks and removed nodes. */
enum { RUNS_MAX = 4 * (LIMIT_BROKERS + LIMIT_CONTROLLERS) };
enum {
    SOLE_AFTER_MS = 2000, /* every running peer has connected again by then */
    ACCUSATION_KEPT_MS = 10000,
    UNSAVED_AGE_MAX_S = 10,
};

/* The running member that this node has last found outdated. */
struct accusation {
    int32_t node_id;
    uint64_t since_ms, until_ms;
};

struct witness {
    struct node *node;
    bool has_heard_itself;
    struct peer_certificates certificates;
    char path[STORAGE_PATH_SIZE];
    struct buf *saved, *saving; /* contents of the file; NULL: none */
    enum status result;
    struct env_job job;
    struct accusation of_broker, of_controller;
    uint64_t is_in_doubt_until_ms;
    uint64_t age;    /* of this node's own directory, */
    int64_t aged_ms; /* and the wall clock when it reached that age; 0: unknown */
    int64_t program_since_ms;
    bool needs_last_save;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* ---- the file ---- */

static enum status load(struct witness *w)
{
    struct slice body;
    enum status s = durable_read(w->node->env, w->path, FILE_BYTES_MAX, &w->saved);
    if (s == STATUS_OK) s = durable_unseal(MAGIC, FORMAT, buf_slice(w->saved), &body);
    if (s != STATUS_OK) return s;
    struct arena arena;
    struct hello_peers_file file;
    struct reader r = reader_of(body);
    arena_init(&arena, FILE_BYTES_MAX);
    hello_peers_file_decode(&r, 0, &arena, &file);
    s = reader_done(&r);
    for (uint32_t i = 0; s == STATUS_OK && i < file.runs.n; i++) {
        struct greeting run = hello_greeting_of_run(&file.runs.at[i]);
        acquaintances_learn(w->node->known, &run);
    }
    if (s == STATUS_OK) peer_certificates_load(&w->certificates, &file.certificates);
    if (s == STATUS_OK && file.program_level == w->node->identity.feature_level_max)
        w->program_since_ms = file.program_since_ms;
    if (s == STATUS_OK && file.aged_ms > 0) {
        uint64_t unsaved_s = w->age > file.age ? w->age - file.age : 0;
        if (unsaved_s > UNSAVED_AGE_MAX_S) unsaved_s = UNSAVED_AGE_MAX_S;
        w->aged_ms = file.aged_ms + ((int64_t)unsaved_s * 1000);
    }
    arena_close(&arena);
    return s;
}

struct witness *witness_new(struct node *n)
{
    struct witness *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->node = n;
    w->age = n->identity.age;
    w->program_since_ms = env_wall_ms(n->env);
    path_join(w->path, n->identity.folder, "peers");
    enum status s = load(w);
    if (s != STATUS_OK && s != STATUS_NOT_FOUND)
        TRACE_WARN(n->env->trace,
                   "cannot read what this node has seen of its peers, and will learn it again "
                   "file=%s error=\"%s\"",
                   w->path, status_text(s));
    return w;
}

static void add_run(void *arg, const struct greeting *run)
{
    struct hello_run_array *runs = arg;
    if (runs->n == RUNS_MAX) return;
    if (runs->at != NULL) runs->at[runs->n] = hello_run_of(run);
    runs->n++;
}

/* Empty if the arena is full. */
static struct hello_run_array all_runs(const struct witness *w, struct arena *arena)
{
    struct hello_run_array counted = { 0 };
    acquaintances_each(w->node->known, add_run, &counted);
    struct hello_run_array runs = { .at = arena_array(arena, counted.n, sizeof *runs.at) };
    if (runs.at != NULL) acquaintances_each(w->node->known, add_run, &runs);
    return runs;
}

static struct buf *encode(const struct witness *w)
{
    struct arena arena;
    struct writer out;
    arena_init(&arena, FILE_BYTES_MAX);
    writer_init(&out, NULL);
    struct hello_peers_file content = { .runs = all_runs(w, &arena),
                                        .age = w->age,
                                        .aged_ms = w->aged_ms,
                                        .program_level = w->node->identity.feature_level_max,
                                        .program_since_ms = w->program_since_ms };
    peer_certificates_store(&w->certificates, &arena, &content.certificates);
    hello_peers_file_encode(&out, 0, &content);
    struct buf *body = writer_finish_buf(&out),
               *file = durable_seal(MAGIC, FORMAT, buf_slice(body));
    buf_unref(body);
    arena_close(&arena);
    return file;
}

static void write_file(struct env_job *job)
{
    struct witness *w = CONTAINER_OF(job, struct witness, job);
    w->result = durable_replace(w->node->env, w->path, buf_slice(w->saving));
}

static void continue_closing(struct env_deferred *d)
{
    struct witness *w = CONTAINER_OF(d, struct witness, closed);
    if (w->saving == NULL && w->needs_last_save) {
        w->needs_last_save = false;
        witness_save(w);
    }
    if (w->saving == NULL) w->on_closed(w->on_closed_arg);
}

/* On a full disk the older file stays, and the next save tries again. */
static void on_written(struct env_job *job)
{
    struct witness *w = CONTAINER_OF(job, struct witness, job);
    buf_unref(w->result == STATUS_OK ? w->saved : w->saving);
    if (w->result == STATUS_OK) w->saved = w->saving;
    w->saving = NULL;
    if (w->on_closed != NULL) env_defer(w->node->env, &w->closed, continue_closing);
}

struct peer_certificates *peer_certificates_of(const struct node *n)
{
    return &n->witness->certificates;
}

int64_t witness_ran_until_ms(const struct witness *w)
{
    return w->aged_ms;
}

int64_t witness_program_since_ms(const struct node *n)
{
    return n->witness->program_since_ms;
}

void witness_save(struct witness *w)
{
    if (w->age != w->node->identity.age) w->aged_ms = env_wall_ms(w->node->env);
    w->age = w->node->identity.age;
    if (w->saving != NULL || uuid_is_zero(w->node->identity.cluster_id)) return;
    struct buf *file = encode(w);
    if (w->saved != NULL && slice_equal(buf_slice(file), buf_slice(w->saved))) {
        buf_unref(file);
        return;
    }
    w->saving = file;
    env_spawn(w->node->env, &w->job, ENV_JOB_OTHER, write_file, on_written);
}

void witness_close(struct witness *w, void (*on_closed)(void *arg), void *arg)
{
    w->on_closed = on_closed;
    w->on_closed_arg = arg;
    w->needs_last_save = true;
    env_defer(w->node->env, &w->closed, continue_closing);
}

void witness_free(struct witness *w)
{
    if (w == NULL) return;
    buf_unref(w->saved);
    buf_unref(w->saving);
    ARRAY_FREE(&w->certificates.all);
    free(w);
}

/* ---- checks ---- */

/* Returns whether the member is the only one of its role that this node finds outdated. A node that
 * contradicts several is probably the odd one itself: it may have been off while all the others
 * were restored from snapshots. */
static bool accuse_member(struct witness *w, struct process_id member)
{
    uint64_t now_ms = env_now_ms(w->node->env);
    struct accusation *a = member.role == PROCESS_BROKER ? &w->of_broker : &w->of_controller;
    if (now_ms >= a->until_ms)
        a->since_ms = now_ms;
    else if (a->node_id != member.node_id)
        w->is_in_doubt_until_ms = now_ms + ACCUSATION_KEPT_MS;
    a->node_id = member.node_id;
    a->until_ms = now_ms + ACCUSATION_KEPT_MS;
    return now_ms >= w->is_in_doubt_until_ms && now_ms - a->since_ms >= SOLE_AFTER_MS;
}

static void testify(struct witness *w, struct request *r, const struct greeting *theirs,
                    struct hello_testimony *out)
{
    const struct hello_request *q = REQUEST_DECODED(r, hello);
    struct node *n = w->node;
    const struct greeting *seen = acquaintances_latest_run(n->known, theirs);
    if (seen != NULL) out->seen = hello_run_of(seen);
    if (q->standing == STANDING_MEMBER && n->identity.process.role == PROCESS_CONTROLLER)
        peer_certificates_note(&w->certificates, theirs, &r->caller->secure);
    if (n->program->on_check != NULL) n->program->on_check(n->owner, r, out);
    if (q->standing == STANDING_STARTING && n->identity.process.role == PROCESS_CONTROLLER)
        out->others = all_runs(w, &r->arena);
    struct greeting shown = hello_greeting_of_run(&out->seen);
    if (q->standing == STANDING_MEMBER && greeting_is_outdated(theirs, &shown))
        out->is_sole_accused = accuse_member(w, theirs->process);
}

/* A copy from before a broker's first registration has no cluster id, but its directory is known. */
static bool is_of_this_cluster(const struct node *n, const struct greeting *theirs)
{
    return uuid_equal(theirs->cluster_id, n->identity.cluster_id) ||
           (uuid_is_zero(theirs->cluster_id) && theirs->process.role == PROCESS_BROKER &&
            acquaintances_latest_run(n->known, theirs) != NULL);
}

bool witness_has_heard_itself(const struct witness *w)
{
    return w->has_heard_itself;
}

void witness_respond(struct witness *w, struct request *take_r)
{
    const struct identity *self = &w->node->identity;
    const struct hello_request *q = REQUEST_DECODED(take_r, hello);
    struct greeting theirs = greeting_of(&q->me);
    struct hello_response a;
    struct hello_testimony testimony;
    hello_response_init(&a);
    hello_testimony_init(&testimony);
    a.testimony = &testimony;
    a.me.feature_level_max = self->feature_level_max; /* 0.7.0 and earlier leave it at 1 */
    bool is_self = theirs.draw == self->draw;
    w->has_heard_itself |= is_self;
    /* A clone's address is rarely admitted here, and this tells it nothing that it could misuse. */
    testimony.is_original = !is_self && uuid_equal(theirs.folder_id, self->folder_id) &&
                            self->standing == STANDING_MEMBER;
    if ((!is_self || q->standing == STANDING_MEMBER) && take_r->caller != NULL &&
        is_of_this_cluster(w->node, &theirs) &&
        node_is_authentic(w->node, theirs.process, take_r->caller))
        testify(w, take_r, &theirs, &testimony);
    REQUEST_RESPOND(take_r, hello, &a);
}
