/* The views of the built-in schema registry, which applies the user's ACLs itself. They are used as
 * those of views.h are. The console never changes an outside registry. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_VIEW_REGISTRY_H
#define FLOTILLA_CONTROLLER_CONSOLE_VIEW_REGISTRY_H

#include "controller/cli/client/cli.h"

/* {subject, type, schema, references?}: the version that has this schema, or else its problems. */
int view_schema_check(struct cli *cli, const json_t *parameters);
/* The same parameters: the id of the schema, after registering it. */
int view_schema_register(struct cli *cli, const json_t *parameters);
/* {subject?}: the compatibility level and the mode that apply, and whether they are its own. */
int view_schema_settings(struct cli *cli, const json_t *parameters);
/* {subject?, setting: "compatibility" | "mode", value}: an empty value resets the setting. */
int view_schema_configure(struct cli *cli, const json_t *parameters);
/* {subject, version?, is_permanent?} */
int view_schema_delete(struct cli *cli, const json_t *parameters);

struct registry_reply {
    json_t *body; /* NULL unless the request succeeded; the caller releases it */
    bool is_in_use;
};

/* Reads a resource of the REST API. One that does not exist is no failure. */
int view_registry_get(struct cli *cli, const char *target, struct registry_reply *out);
/* "/subjects/NAME" and `rest`. */
const char *view_registry_target(struct cli *cli, struct slice subject, const char *rest);

#endif
