/* groups -- consumer groups, as any Kafka client sees them: one question to whoever coordinates one, and
 * again to the next. */
#ifndef FLOTILLA_CLI_GROUPS_H
#define FLOTILLA_CLI_GROUPS_H

#include "controller/cli/client/brokers.h"

struct group_question {
    const char *group;
    const struct exchange *exchange;
    const void *request;
    /* The error code of the answer, of this consumer group as a whole. */
    int16_t (*code_of)(const void *response);
};

/* CLI_DONE: the response is in cli->arena, and its code is 0. Else it was said what failed. *coordinator,
 * if not NULL: who answered. */
int groups_ask(struct cli *cli, struct brokers *b, const struct group_question *q, void *response,
               int32_t *coordinator);
/* The same for the coordinator of the transactional id that q->group names. */
int transactional_id_ask(struct cli *cli, struct brokers *b, const struct group_question *q,
                         void *response, int32_t *coordinator);
/* Whether the coordinator lists the group with that type. */
int groups_has_type(struct cli *cli, struct brokers *b, const char *group, const char *type_name,
                    bool *out);

#endif
