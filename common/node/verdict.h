/* The file `verdict` in a data directory. It says that the directory is an outdated copy, and then
 * what the operator has decided about it. The next start carries the decision out, before anything
 * else reads the directory, and removes the file last. A crash therefore only repeats the work.
 *
 * All functions block. */
#ifndef FLOTILLA_NODE_VERDICT_H
#define FLOTILLA_NODE_VERDICT_H

#include "common/identity/identity.h"
#include "proto/gen/hello.h"

struct hard_state;

struct directory_verdict {
    enum hello_decision decision;
    uint64_t boot, age; /* the highest that a peer has seen of this directory */
};

/* False if there is no verdict. An unreadable file counts as a verdict without a decision. */
bool verdict_read(const struct identity *self, struct directory_verdict *out);
/* OK, DISK_FULL or DENIED. */
enum status verdict_write(const struct identity *self, const struct directory_verdict *v);

/* If the decision is to replace the node, erases its data and gives the directory a new id. */
enum status verdict_apply_replace(struct identity *self, struct err *err);
/* If the decision is to accept the data, advances the start counter and the age beyond those of
 * every other copy. Peers then admit this copy, and reject the others. */
enum status verdict_apply_accept(struct identity *self, struct hard_state *hs, struct err *err);

#endif
