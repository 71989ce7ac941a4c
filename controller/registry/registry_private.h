/* What schema_registry.c, helper_job.c and similar_schemas.c share. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_REGISTRY_PRIVATE_H
#define FLOTILLA_CONTROLLER_REGISTRY_REGISTRY_PRIVATE_H

#include "controller/registry/call.h"
#include "controller/registry/checker.h"
#include "controller/registry/similar_schemas.h"

/* It has a copy of its input, because its request may time out while it runs. */
struct helper_job {
    struct env_job job;
    bool is_running;
    struct helper_process process;
    struct arena arena;
    struct schema_bundle schema, old_schema;
    enum schema_direction direction;
    enum helper_result result;
    struct schema_description description;
    struct slice problems;
    struct loose_cache_entry stored; /* for rest_describe_stored */
    struct err err;
};

struct schema_registry {
    struct env *env;
    struct node *node;
    struct metadata_group *metadata;
    const struct schema_checker *checker;
    struct list calls, runnable;
    struct {
        struct rest_call *holder;
        struct list waiting;
    } locks[LOCKS];
    size_t waiting_n;  /* for any lock */
    size_t body_bytes; /* of all calls */
    struct env_deferred run;
    struct env_timer rest; /* runs while other work has the event loop */
    uint64_t turn_us,
        used_us; /* the latest turn of the event loop with a step, and its steps' time */
    struct helper_job helper;
    struct loose_cache_entry *loose_cache; /* NULL until it is needed */
    struct metric_family *helper_results;
    uint64_t copy_wanted_ms;
    bool is_stopped;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* Gives LOCK_HELPER to the next request, or completes schema_registry_close. */
void schema_registry_on_helper_idle(struct schema_registry *r);

#endif
