/* Sends one request to every broker and controller in turn, and goes on past those that fail. */
#ifndef FLOTILLA_CLI_NODES_H
#define FLOTILLA_CLI_NODES_H

#include "controller/cli/client/brokers.h"

/* How every response of such a request begins. */
struct nodes_outcome {
    int16_t error_code;
    struct slice error_message;
    int32_t node_id;
};

struct nodes_question {
    const struct exchange *exchange;
    const void *request;
    struct nodes_outcome (*outcome_of)(const void *response);
    bool skips_brokers, skips_controllers;
    int32_t only_broker; /* -1: all */
    /* `role` is "broker" or "controller". The response is borrowed. */
    void (*on_response)(void *arg, const char *role, const void *response);
    /* If NULL, the failure is printed as an error. */
    void (*on_failure)(void *arg, const char *text);
    void *arg;
};

/* CLI_DONE if every node responded without an error. */
int nodes_ask(struct cli *cli, const struct nodes_question *q);

extern const struct exchange nodes_describe; /* DescribeNode */
struct nodes_outcome nodes_describe_outcome(const void *response);

#endif
