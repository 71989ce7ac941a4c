/* The views of the Schemas page. They are used as those of views.h are. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_VIEW_SCHEMAS_H
#define FLOTILLA_CONTROLLER_CONSOLE_VIEW_SCHEMAS_H

#include "controller/cli/client/cli.h"

/* The subjects of the schema registry that the user may see. */
int view_schema_subjects(struct cli *cli, const json_t *parameters);
/* {subject, version?}: the subject's version numbers, and one version, by default the latest. */
int view_schema_version(struct cli *cli, const json_t *parameters);

#endif
