/* Recognizes the names of users, groups and clients that were mistyped in a way that makes a rule
 * about them match no client: a pattern, a list, a repeated prefix, stray spaces.
 *
 * Names are compared byte by byte, and almost any text is a legal name, so these checks are for what
 * people type. The functions are pure. */
#ifndef FLOTILLA_CONFIG_NAME_MISTAKE_H
#define FLOTILLA_CONFIG_NAME_MISTAKE_H

#include "common/base/err.h"
#include "common/base/slice.h"

enum name_mistake {
    NAME_PLAUSIBLE,
    NAME_DOUBTFUL, /* some real clients have such a name, as in "Doe, Jane" */
    NAME_MISTAKEN,
};

/* The name without the spaces, quotes and invisible characters around it. */
struct slice name_without_strays(struct slice name);

/* Unless a function finds nothing, `why` gives the cause and what was probably meant. */

/* Spaces, quotes or invisible characters around any name. */
bool name_has_stray_characters(struct slice name, struct err *why);
/* The name of a user or administrator, without its "User:" or "Admin:". */
enum name_mistake name_mistake_of_user(struct slice name, struct err *why);

#endif
