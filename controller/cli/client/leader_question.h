/* One request to the leader of a partition, repeated until some leader has answered it. */
#ifndef FLOTILLA_CLI_LEADER_QUESTION_H
#define FLOTILLA_CLI_LEADER_QUESTION_H

#include "controller/cli/client/offsets.h"

struct leader_question {
    int32_t partition;
    const struct exchange *exchange;
    const void *request;
    struct slice (*message_of)(const void *response); /* NULL if the response has none */
    bool may_have_run_twice; /* a result: an earlier attempt had an unknown outcome */
};

/* Returns CLI_DONE, or reports the failure. The response is in cli->arena. */
int leader_question_ask(struct offsets *topic, struct leader_question *q, void *response);

#endif
