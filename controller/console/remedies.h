/* Gives the remedies of findings the form in which a page sends an action. Pure. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_REMEDIES_H
#define FLOTILLA_CONTROLLER_CONSOLE_REMEDIES_H

/* Adds "request": {"action": "acl/add", "args": [...], "options": {...}} to each remedy in the "findings"
 * of a JSON object, if the CLI accepts its "arguments". Both texts come from malloc. */
char *remedies_add_requests(char *take_output);

#endif
