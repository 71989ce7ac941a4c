/* Compares the access keys of two clusters. Equal ids imply equal secrets. */
#ifndef FLOTILLA_CLI_MIRROR_ACCESS_KEYS_H
#define FLOTILLA_CLI_MIRROR_ACCESS_KEYS_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/remote.h"

struct access_keys_comparison {
    struct remote *from, *to; /* where the clients are, and where they will go */
    const struct string_array *user_excludes;
    /* For a return; may be NULL. By id, true for a key that `from` has created since its switch, and false
     * for one that it has deleted. */
    const json_t *changed_keys;
    bool are_keys_copied;
    enum finding_kind missing_kind, extra_kind; /* for a key that only `from`, or only `to`, has */
};

/* Returns false, with the cause, if a cluster does not list its users. */
bool access_keys_compare(const struct access_keys_comparison *c, struct findings *out,
                         struct err *err);

#endif
