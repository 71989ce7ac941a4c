/* Finds the source's queues that a mirror omits although they subscribe to a selected topic. A switch
 * would move the topic's publishers away from them.
 *
 * Owned by struct needed_topics and used only on the event loop. Close it after the client has closed. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_OMITTED_SUBSCRIBERS_H
#define FLOTILLA_CONTROLLER_MIRROR_OMITTED_SUBSCRIBERS_H

#include "controller/mirror/mirror_watch.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/list_groups.h"

struct omitted_subscribers {
    struct mirror_watch *watch;
    void (*on_done)(struct omitted_subscribers *search);
    /* Results, until the next start. A broker that does not respond makes them incomplete. */
    struct text_list queues;
    bool is_complete;
    /* private */
    struct arena arena;
    int32_t last_broker;
    struct slice type, key;
    struct list_groups_request listing;
    struct describe_configs_request description;
    struct kafka_call call;
};

/* Set `watch` and `on_done` first. Returns false, and does not call back, if there is nothing to ask. */
bool omitted_subscribers_start(struct omitted_subscribers *search);
void omitted_subscribers_close(struct omitted_subscribers *search);

#endif
