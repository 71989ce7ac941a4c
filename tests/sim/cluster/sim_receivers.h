/* Simulated receivers of alerts, behind the controllers' HTTP client. `pager` takes only pages, and
 * `chat` takes everything. They are global, because flotilla_opts.before_open has no argument. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_RECEIVERS_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_RECEIVERS_H

#include "common/health/problem_table.h"
#include "tests/sim/cluster/flotilla.h"

#define SIM_NOTIFY_PATH "notify.yaml"
#define SIM_NOTIFY_SECRET "classified" /* every URL and key contains it */
#define SIM_NOTIFY_FILE                                                                            \
    "heartbeat: https://heartbeat.test/classified\n"                                               \
    "receivers:\n"                                                                                 \
    "  chat: {format: webhook, url: https://chat.test/classified}\n"                               \
    "  pager: {format: webhook, url: https://pager.test/, secret: classified, urgency: page}\n"

enum sim_receiver_fault {
    SIM_RECEIVER_WORKS,
    SIM_RECEIVER_REJECTS, /* HTTP 403, with a body that repeats the URL */
    SIM_RECEIVER_HANGS,   /* until the timeout, whose details name the URL */
    SIM_RECEIVER_FAULTS,
};

struct sim_alert {
    bool is_open;
    unsigned opens, closes;
};

struct sim_receiver {
    enum sim_receiver_fault fault; /* a test may change it at any time */
    unsigned requests;
    char body[1536];                            /* of the last request */
    struct sim_alert alerts[PROBLEM_CODES + 1]; /* the last is for flotilla notify test */
};

extern struct sim_receivers {
    struct sim_receiver pager, chat, heartbeat;
} sim_receivers;

/* Resets the receivers. A controller of this cluster gets SIM_NOTIFY_FILE unless it has the file. */
void sim_receivers_configure(struct flotilla_opts *opts);

#endif
