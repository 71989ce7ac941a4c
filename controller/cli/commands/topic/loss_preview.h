/* Tells which records a deletion or a change of settings would delete, and which groups still need
 * them. Both functions only warn, and give up soon if the brokers do not respond. */
#ifndef FLOTILLA_CLI_LOSS_PREVIEW_H
#define FLOTILLA_CLI_LOSS_PREVIEW_H

#include "common/config/topic.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/topic_set.h"
#include "proto/gen/incremental_alter_configs.h"

void loss_preview_deletion(struct cli *cli, const struct topic_set *topics);
/* `change` names a topic or the cluster's defaults. Returns false only if it is known to delete nothing.
 *
 * A step of a plan also returns true if records would expire sooner, whatever their present age, so that
 * a review and the later run agree. Its dry run adds the change to cli->step->planned_settings, and
 * assumes those that are there. */
bool loss_preview_settings(struct cli *cli,
                           const struct incremental_alter_configs_resource *change);
/* Whether the topic is known never to have had a record. */
bool loss_preview_is_unused(struct cli *cli, struct brokers *b, const char *topic);

#endif
