/* Reads the settings of a cluster's brokers, and compares the defaults of topics among them. */
#ifndef FLOTILLA_CLI_MIRROR_BROKER_SETTINGS_H
#define FLOTILLA_CLI_MIRROR_BROKER_SETTINGS_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/inventory.h"

/* Those of one broker, in the arena. There are none if the cluster withholds them. */
struct topic_settings broker_settings_read(struct remote *r, struct arena *a);

struct defaults_comparison {
    const struct topic_settings *there, *here;
    const char *there_name, *here_name; /* "at the source" */
    enum finding_kind kind;
    const char *advice;
};

/* Adds a finding for each default that both have, and that differs. */
void broker_settings_compare_defaults(const struct defaults_comparison *c, struct findings *out);

#endif
