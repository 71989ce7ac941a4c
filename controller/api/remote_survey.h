/* Sends one RemoteReport to every node, and collects the responses.
 *
 * Used only on the event loop, on the controller leader. */
#ifndef FLOTILLA_CONTROLLER_API_REMOTE_SURVEY_H
#define FLOTILLA_CONTROLLER_API_REMOTE_SURVEY_H

#include "controller/api/admin.h"
#include "proto/gen/remote_report.h"

struct remote_survey {
    struct controller *controller;
    struct arena *arena;
    struct admin_call *call; /* NULL if no client has asked */
    /* Runs exactly once, never from inside remote_survey_start. */
    void (*on_done)(struct remote_survey *survey);
    /* Controllers first, then brokers. A node with a `problem` has an empty response. */
    struct remote_node_array nodes;
    struct remote_report_response *responses;
    /* private */
    struct survey_member *members;
    uint32_t waiting;
    struct env_deferred done;
};

/* It takes over the request's `user` and `on_gone`. False if the arena is full; nothing has started. */
bool remote_survey_start(struct remote_survey *survey, const struct remote_report_request *q);
/* No callback comes. Call it only after the node has closed, which ends the requests. */
void remote_survey_forget(struct remote_survey *survey);

#endif
