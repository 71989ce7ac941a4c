#include "common/node/heartbeat_writer.h"

#include "common/node/node.h"
#include "common/remote/owner_heartbeat.h"
#include "common/rpc/hello.h"
#include "proto/gen/hello.h"

/* What a node remembers after a crash can be this many seconds behind. */
enum { MEMORY_LAG_S = 12 };

static struct greeting own_run(const struct node *n)
{
    struct greeting_facts facts = hello_facts(&n->identity);
    return greeting_of(&facts);
}

void heartbeat_name_writer(void *node, struct owner_heartbeat *beat)
{
    struct greeting own = own_run(node);
    beat->node_id = own.process.node_id;
    beat->is_controller = own.process.role == PROCESS_CONTROLLER;
    beat->folder_id = own.folder_id;
    beat->boot = own.boot;
    beat->draw = own.draw;
    beat->age = own.age;
    beat->age_at_start = own.age_at_start;
}

bool heartbeat_knows_writer(void *node, const struct owner_heartbeat *beat)
{
    const struct node *n = node;
    const struct greeting own = own_run(n);
    const struct greeting writer = {
        .process = { beat->node_id, beat->is_controller ? PROCESS_CONTROLLER : PROCESS_BROKER },
        .folder_id = beat->folder_id,
        .boot = beat->boot,
        .draw = beat->draw,
        .age = beat->age > MEMORY_LAG_S ? beat->age - MEMORY_LAG_S : 0,
        .age_at_start = beat->age_at_start,
    };
    const struct greeting *met = acquaintances_find(n->known, writer.process);
    if (own.draw == writer.draw || (met != NULL && met->draw == writer.draw)) return true;
    const struct greeting *known = uuid_equal(own.folder_id, writer.folder_id)
                                       ? &own
                                       : acquaintances_latest_run(n->known, &writer);
    /* Another run with the same or a higher start counter is a sibling, however old it is. */
    return known != NULL && (known->boot > writer.boot || known->draw == writer.draw) &&
           !greeting_is_outdated(known, &writer);
}
