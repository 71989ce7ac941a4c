/* Rewrites the tail of a staging partition so that producing it again keeps its meaning. A replayed
 * message gets a new append time and a new id. Delays therefore become times, and the commands that
 * name a message of the tail are applied to it.
 *
 * A line is a record as record_tree returns it. `outcomes` is an object that starts empty. Pass all
 * lines in order to the first function, and then to the second. */
#ifndef FLOTILLA_CLI_MIRROR_STAGED_TAIL_H
#define FLOTILLA_CLI_MIRROR_STAGED_TAIL_H

#include <jansson.h>
#include <stdbool.h>

void staged_tail_note(json_t *outcomes, const json_t *line);
/* Returns false if the line is to be left out. */
bool staged_tail_rewrite(const json_t *outcomes, json_t *line);

#endif
