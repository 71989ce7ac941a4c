/* One reading of the source's registry, and its comparison with the built-in one.
 *
 * Runs on the controller leader's event loop. A round frees itself after its callback. */
#ifndef FLOTILLA_CONTROLLER_SCHEMA_COPY_COPY_ROUND_H
#define FLOTILLA_CONTROLLER_SCHEMA_COPY_COPY_ROUND_H

#include "controller/schema_copy/copy_plan.h"
#include "controller/schema_copy/source_transport.h"
#include "controller/state/metadata_group.h"

struct copy_round;

/* What the rounds of one controller share. It outlives them. */
struct copy_host {
    struct env *env;
    struct metadata_group *metadata;
    struct schema_registry *registry;
    const struct source_transport *transport;
    size_t jobs; /* that run, also for cancelled rounds */
    void (*on_job_ended)(void *owner);
    void *owner;
};

struct copy_result {
    struct copy_report report;      /* the callback takes it */
    struct source_listing *listing; /* likewise; for the next round, and may be NULL */
    size_t stored_changes;
};

struct copy_round_opts {
    enum copy_purpose purpose;
    const struct mirror_registry *source; /* is copied */
    int64_t first_copied_id;
    bool is_reverse;
    /* For COPY_TO_STORE. The commands fail once this mirror has stopped copying from this source. */
    const char *principal; /* valid until the callback or the cancellation */
    uint64_t source_version;
    struct source_listing *take_previous; /* may be NULL */
    /* Runs once unless the round is cancelled, and never from inside copy_round_start. */
    void (*cb)(void *arg, struct copy_result *result);
    void *arg;
};

struct copy_round *copy_round_start(struct copy_host *host, const struct copy_round_opts *opts);
/* Accepts NULL. */
void copy_round_cancel(struct copy_round *take_r);

#endif
