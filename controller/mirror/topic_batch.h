/* Brings some topics of a mirror in line with the source: creates them, adds partitions and changes
 * settings. Private to controller/mirror; a batch is embedded in its starter's state. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_TOPIC_BATCH_H
#define FLOTILLA_CONTROLLER_MIRROR_TOPIC_BATCH_H

#include "controller/mirror/mirror_watch.h"
#include "proto/gen/describe_configs.h"

enum { TOPIC_BATCH_MAX = 100 };

struct topic_batch {
    /* Called once, never from inside the start. */
    void (*cb)(struct topic_batch *b);
    /* Results. */
    bool has_changed;
    bool is_incomplete; /* the source did not respond, or the outcome of a command is unknown */
    /* private */
    struct mirror_watch *watch;
    struct arena arena;
    struct describe_configs_request request;
    struct kafka_call call;
    struct topic_change *changes;
    size_t changes_n, proposing;
};

/* The names stay valid until the callback. */
void topic_batch_start(struct topic_batch *b, struct mirror_watch *w, const char *const *names,
                       size_t n);
/* For a watch whose client has closed. Does nothing if the batch is not running. */
void topic_batch_abandon(struct topic_batch *b);

#endif
