/* The simulated bucket: an object store on virtual time that fails, hangs, corrupts reads, and
 * completes a write after its sender has given up or died.
 *
 * The test owns it. Set flotilla_opts.bucket, and free it after the cluster. It may outlive one
 * cluster and serve the next. Its keys include the nodes' prefix, which flotilla.c leaves empty. The
 * nodes keep the objects `owner/<n>` in it, and read them once a minute. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_BUCKET_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_BUCKET_H

#include "common/remote/object_store.h"
#include "tests/sim/env/env_sim.h"

struct sim_bucket;

enum sim_bucket_fault {
    SIM_BUCKET_NO_FAULT,
    SIM_BUCKET_FAIL,          /* HTTP 503, without an effect */
    SIM_BUCKET_REJECT,        /* HTTP 403 */
    SIM_BUCKET_HANG,          /* no response and no effect; the sender gives up after stall_ms */
    SIM_BUCKET_LOSE_RESPONSE, /* takes effect at once, but the sender sees a reset */
    SIM_BUCKET_LATE,      /* the sender gives up; it takes effect up to late_ms_max afterwards */
    SIM_BUCKET_CORRUPT,   /* a GET returns one flipped bit */
    SIM_BUCKET_FALSE_404, /* a GET does not find an object that exists */
    SIM_BUCKET_FAULTS
};

struct sim_bucket_request {
    struct sim_process *process;
    enum bucket_verb verb;
    const char *key;
    uint64_t position;
    size_t size_bytes;
};

/* May be changed at any time, and applies to the requests that start afterwards. */
struct sim_bucket_opts {
    uint32_t percent[SIM_BUCKET_FAULTS]; /* chance of each fault per request; at most 100 in all */
    uint64_t latency_ms_min, latency_ms_max;
    uint64_t stall_ms, late_ms_max;
    size_t page_size;       /* of listings */
    bool lists_as_archived; /* every object */
    /* Sees every request as it starts. A fault that it returns replaces the random one. */
    enum sim_bucket_fault (*on_request)(void *arg, const struct sim_bucket_request *request);
    /* Called after a PUT has taken effect, and before a DELETE of an existing object does. */
    void (*on_write)(void *arg, enum bucket_verb verb, const char *key);
    void *arg;
};

struct sim_bucket *sim_bucket_new(uint64_t seed);
void sim_bucket_free(struct sim_bucket *b);
struct sim_bucket_opts *sim_bucket_options(struct sim_bucket *b);
/* Sets every chance to 0. Late writes that are under way still arrive. */
void sim_bucket_heal(struct sim_bucket *b);
/* Sets env->object_store of the process's present incarnation. */
void sim_bucket_attach(struct sim_bucket *b, struct sim_process *process);

/* ---- inspection; the results are valid until the next write ---- */

struct sim_object {
    char *key;
    struct buf *body; /* a test may corrupt it in place */
};
/* The objects whose keys start with `prefix`, in ascending order. `out` may be NULL. */
size_t sim_bucket_objects(const struct sim_bucket *b, const char *prefix,
                          const struct sim_object **out);
/* NULL if there is no such object. */
struct buf *sim_bucket_find(const struct sim_bucket *b, const char *key);
void sim_bucket_store(struct sim_bucket *b, const char *key, struct slice body);
void sim_bucket_remove(struct sim_bucket *b, const char *key);
/* A new bucket with the same objects and no faults, as for a restore at this moment. */
struct sim_bucket *sim_bucket_copy(const struct sim_bucket *b, uint64_t seed);

/* Of all attempts so far, except those for `owner/`. */
struct sim_bucket_counts {
    uint64_t requests[BUCKET_VERBS];
    uint64_t put_bytes, get_bytes;
    uint64_t overwrites; /* PUTs that gave an existing key different bytes, except for backups */
    uint64_t faults;
    uint64_t writes_pending; /* started, and yet to take effect */
};
struct sim_bucket_counts sim_bucket_counts(const struct sim_bucket *b);

#endif
