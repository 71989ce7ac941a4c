/* founding_file -- `founding` in the data folder: how far this controller has come (founding.h), the
 * genesis it holds, and its own replica id in the metadata group. Checksummed; written beside,
 * synced, renamed, so that it is whole at any moment. It has a twin: one sector costs no folder.
 * effects blocking; at start, and while a cluster is being founded and nothing else runs */
#ifndef FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDING_FILE_H
#define FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDING_FILE_H

#include "common/base/err.h"
#include "common/env/env.h"
#include "controller/bootstrap/founding.h"

/* There are more rows than controllers while some are replaced: who is on its way out may still lead. */
enum { FOUNDING_MEMBERS_MAX = 2 * LIMIT_CONTROLLERS + 1 };

struct founding_member {
    int32_t node_id;
    uint64_t replica_id;
    struct env_address at;
    struct uuid folder_id;
};

struct founding_state {
    enum founding_phase phase;
    bool made_genesis;   /* by this node */
    struct uuid cluster; /* names the genesis, too */
    int64_t created_ms;
    int32_t feature_level; /* at which the cluster starts */
    uint64_t replica_id;   /* ours */
    struct founding_member members[FOUNDING_MEMBERS_MAX];
    size_t members_n;
};

/* No file: EMPTY. CORRUPT, IO, UNSUPPORTED_VERSION: err says which. */
enum status founding_file_read(struct env *env, const char *folder, struct founding_state *out,
                               struct err *err);
/* Durable when it returns. */
enum status founding_file_write(struct env *env, const char *folder,
                                const struct founding_state *state, struct err *err);

#endif
