/* Tells a preview or a console page which changes the brokers would refuse for a topic. This is only
 * advice: what the user may not see counts as no restriction. */
#ifndef FLOTILLA_CLI_TOPIC_RESTRICTIONS_H
#define FLOTILLA_CLI_TOPIC_RESTRICTIONS_H

#include "controller/cli/client/cli.h"

/* Each is a reason, or NULL if nothing is known to prevent the change. */
struct topic_restrictions {
    const char *produce, *trim, *grow, *deletion;
};

struct topic_restrictions topic_restrictions_of(struct cli *cli, const char *topic);
/* One of the topics that is a standby's copy, or NULL. It takes one request for all of them. */
const char *topic_find_standby_copy(struct cli *cli, const char *const *topics, size_t n);

#endif
