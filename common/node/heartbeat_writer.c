/* Decides whether the heartbeat in the bucket is that of this cluster, or of a copy with the
 * same cluster id.
 *
 * An unchanged clone has the same runs and addresses, so a starting node first needs a call to
 * have reached it: its own check of its registered address, or the call back of a peer that has
 * admitted it. It then writes at once if it has met the writer's run. Otherwise the first of
 * these cases applies:
 *
 * 1. It shares no controller's address with the writer, and the brokers' addresses differ too.
 *    It writes after `flotilla remote claim`, once the heartbeat has not changed for two
 *    intervals.
 * 2. The heartbeat is missing, or names no writer, as in release 0.5.0. The node writes at once,
 *    unless its own address has ever changed, which the empty file `moved` records. Then a
 *    missing heartbeat counts as case 1, and one without a name as case 4 or 5.
 * 3. It remembers the writer up to that age, and writes at once.
 * 4. It has seen the heartbeat change, which counts as case 1.
 * 5. None of these holds, as after a restore from snapshots. It writes once the heartbeat has
 *    not changed for two intervals. */
#include "common/node/heartbeat_writer.h"

#include <ctype.h>
#include <string.h>

#include "common/base/crc32c.h"
#include "common/base/host_port.h"
#include "common/config/config.h"
#include "common/node/node.h"
#include "common/node/witness.h"
#include "common/remote/owner_heartbeat.h"
#include "common/rpc/hello.h"
#include "common/storage/durable.h"
#include "proto/gen/hello.h"

/* What a node remembers after a crash can be this many seconds behind. */
enum { MEMORY_LAG_S = 12 };

static struct greeting own_run(const struct node *n)
{
    struct greeting_facts facts = hello_facts(&n->identity);
    return greeting_of(&facts);
}

static uint32_t hash_address(const char *host, uint16_t port)
{
    char text[LIMIT_ADDRESS];
    host_port_text(host, port, text);
    for (char *at = text; *at != '\0'; at++) *at = (char)tolower((unsigned char)*at);
    return crc32c(0, text, strlen(text));
}

/* A copy's metadata names the original's brokers too, until the first of its own has registered. */
struct broker_addresses {
    const struct mesh *mesh;
    uint32_t hash;
    bool is_confirmed; /* this node is one of those brokers, or one of them has admitted it */
};

static void add_broker(void *arg, struct process_id p, struct link *k)
{
    struct broker_addresses *all = arg;
    if (p.role != PROCESS_BROKER) return;
    all->hash += hash_address(link_address(k)->host, link_address(k)->port);
    all->is_confirmed |= mesh_is_up(all->mesh, p);
}

static struct broker_addresses broker_addresses(const struct node *n)
{
    struct broker_addresses all = { n->mesh,
                                    .is_confirmed = n->identity.process.role == PROCESS_BROKER };
    if (all.is_confirmed) all.hash = hash_address(n->identity.host, n->identity.port);
    mesh_each(n->mesh, add_broker, &all);
    return all;
}

void heartbeat_note_controllers(struct node *n, const struct config_controllers *configured)
{
    for (size_t i = 0; i < configured->count; i++) {
        uint32_t hash =
            hash_address(configured->item[i].address.host, configured->item[i].address.port);
        for (int shift = 0; shift < 32; shift += 8)
            n->controller_hashes[n->controller_hashes_bytes++] = (uint8_t)(hash >> shift);
    }
}

static bool has_moved(const struct node *n, char path[STORAGE_PATH_SIZE])
{
    path_join(path, n->identity.folder, "moved");
    return env_path_exists(n->env, path) != STATUS_NOT_FOUND;
}

void heartbeat_note_address(const struct node *n, const char *stored_host, uint16_t stored_port)
{
    char path[STORAGE_PATH_SIZE];
    uint32_t advertised = hash_address(n->identity.host, n->identity.port);
    if (advertised == hash_address(stored_host, stored_port) || has_moved(n, path)) return;
    (void)durable_replace(n->env, path, slice_of_text(""));
}

static bool shares_controller(const struct node *n, struct slice hashes)
{
    for (size_t i = 0; i + 4 <= hashes.n; i += 4)
        for (size_t k = 0; k < n->controller_hashes_bytes; k += 4)
            if (memcmp(hashes.at + i, n->controller_hashes + k, 4) == 0) return true;
    return hashes.n == 0;
}

void heartbeat_name_writer(void *node, struct owner_heartbeat *beat)
{
    const struct node *n = node;
    struct greeting own = own_run(n);
    beat->controllers = slice_of(n->controller_hashes, n->controller_hashes_bytes);
    beat->brokers = broker_addresses(n).hash;
    beat->node_id = own.process.node_id;
    beat->is_controller = own.process.role == PROCESS_CONTROLLER;
    beat->folder_id = own.folder_id;
    beat->boot = own.boot;
    beat->draw = own.draw;
    beat->age = own.age;
    beat->age_at_start = own.age_at_start;
}

/* Release 0.5.0 let a stopped cluster move without a claim, so its heartbeat need only stop changing. */
static enum heartbeat_writer find_anonymous_writer(const struct node *n,
                                                   const struct owner_heartbeat *beat)
{
    char path[STORAGE_PATH_SIZE];
    if (!has_moved(n, path)) return HEARTBEAT_WRITER_KNOWN;
    bool is_missing = uuid_is_zero(beat->cluster_id);
    return is_missing ? HEARTBEAT_WRITER_ELSEWHERE : HEARTBEAT_WRITER_UNKNOWN;
}

enum heartbeat_writer heartbeat_find_writer(void *node, const struct owner_heartbeat *beat)
{
    const struct node *n = node;
    /* An unchanged clone has all that its original remembers, but does not get the calls to it. */
    if (!witness_has_heard_itself(n->witness) && !acquaintances_have_taken_us(n->known))
        return HEARTBEAT_READER_UNREACHED;
    if (beat->boot == 0) return find_anonymous_writer(n, beat);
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
    if (own.draw == writer.draw || (met != NULL && met->draw == writer.draw))
        return HEARTBEAT_WRITER_KNOWN;
    struct broker_addresses brokers = broker_addresses(n);
    bool shares_brokers = brokers.is_confirmed && brokers.hash == beat->brokers;
    if (!shares_brokers && !shares_controller(n, beat->controllers))
        return HEARTBEAT_WRITER_ELSEWHERE;
    const struct greeting *known = uuid_equal(own.folder_id, writer.folder_id)
                                       ? &own
                                       : acquaintances_latest_run(n->known, &writer);
    /* Another run with the same or a higher start counter is a sibling, however old it is. */
    bool remembers = known != NULL && (known->boot > writer.boot || known->draw == writer.draw) &&
                     !greeting_is_outdated(known, &writer);
    return remembers ? HEARTBEAT_WRITER_KNOWN : HEARTBEAT_WRITER_UNKNOWN;
}
