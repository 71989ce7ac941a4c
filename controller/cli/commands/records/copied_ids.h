/* Checks the schema ids in records that flotilla produce copies. An id belongs to one registry, so in
 * another cluster it can name another schema, and consumers would read other values without an error.
 * If the target topic has a subject, only the ids of that subject are admitted.
 *
 * Owned by the command, once for keys and once for values. It blocks while it asks the registry. */
#ifndef FLOTILLA_CLI_COPIED_IDS_H
#define FLOTILLA_CLI_COPIED_IDS_H

#include "controller/cli/client/cli.h"
#include "controller/decode/registry.h"
#include "proto/schema_frame.h"

/* All zeros has not asked the registry yet. */
struct copied_ids {
    enum { COPIED_IDS_UNKNOWN, COPIED_IDS_ANY, COPIED_IDS_OF_SUBJECT } admits;
    const char *subject; /* after following an alias; in the command's arena */
    int32_t *admitted;
    size_t n, capacity;
};

struct copied_id {
    int32_t id;
    const char *topic; /* the target */
    enum record_part part;
};

/* If it returns false, `err` says how to copy the records instead. */
bool copied_ids_admit(struct copied_ids *ids, struct cli *cli, struct registry *registry,
                      struct copied_id copied, struct err *err);
void copied_ids_close(struct copied_ids *ids);

#endif
