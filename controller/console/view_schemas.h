/* The views of the Schemas page. They are used as those of views.h are. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_VIEW_SCHEMAS_H
#define FLOTILLA_CONTROLLER_CONSOLE_VIEW_SCHEMAS_H

#include "controller/cli/client/cli.h"

/* The subjects of the schema registry that the user may see. */
int view_schema_subjects(struct cli *cli, const json_t *parameters);
/* {subject, version?}: the subject's version numbers, and one version, by default the latest. */
int view_schema_version(struct cli *cli, const json_t *parameters);

/* The topic whose ACLs the built-in registry applies to a subject. */
struct slice view_subject_topic(struct slice subject);
/* Fails unless the user may encode a record of the topic with this subject, or with any id if it is
 * null. An encoder's errors tell the names of a schema's fields. */
int view_schema_authorize_use(struct cli *cli, const char *topic, struct slice subject);

#endif
