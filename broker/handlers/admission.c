#include "broker/handlers/admission.h"

#include <string.h>

#include "broker/context/context.h"
#include "common/base/assert.h"
#include "common/net/allow.h"
#include "common/node/directory_check.h"
#include "common/node/heartbeat_writer.h"
#include "common/node/node_checks.h"
#include "common/rpc/hello_race.h"
#include "common/security/access.h"
#include "common/security/authorizer.h"
#include "proto/gen/api.h"

static bool is_controller_address(struct broker *b, const struct env_ip *ip)
{
    return allow_has(b->controllers, ip) || allow_has(b->allow, ip);
}

/* Connections within one machine come from these, whichever loopback address they go to. */
static bool is_localhost(const struct env_ip *ip)
{
    static const struct env_ip v4 = { { [10] = 0xff, 0xff, 127, 0, 0, 1 } }, v6 = { { [15] = 1 } };
    return memcmp(ip, &v4, sizeof *ip) == 0 || memcmp(ip, &v6, sizeof *ip) == 0;
}

/* The controllers accepted the broker's registration, so the address in it needs no `allow` entry
 * here. It counts only for that broker. */
static bool is_broker_address(struct broker *b, struct process_id peer, const struct env_ip *ip)
{
    return is_localhost(ip) || mesh_is_address_of(b->node.mesh, peer, ip) ||
           is_controller_address(b, ip);
}

const char *broker_check_controller(void *owner, const struct greeting *controller)
{
    struct broker *b = owner;
    return agent_is_outsider(b->agent, controller)
               ? "its data directory no longer belongs to a member of the controller quorum. Restart it with an empty one"
               : NULL;
}

const char *broker_check_address(void *owner, struct process_id process, const struct env_ip *ip)
{
    struct broker *b = owner;
    if (process.role == PROCESS_CONTROLLER && !is_controller_address(b, ip))
        return "the address is neither a controller's nor in `allow`";
    if (process.role == PROCESS_BROKER && !is_broker_address(b, process, ip))
        return "the address is neither in `allow` nor registered for that broker (yet); if it is the broker's, add it to `allow` on all brokers";
    return NULL;
}

/* A controller with a new id may have responded at a configured address. It must be able to call
 * back, because it gives this broker no metadata before that. */
static const char *check_controller_hello(struct broker *b, const struct greeting *theirs)
{
    if (!agent_knows(b->agent, theirs->process) && !acquaintances_has_run(b->node.known, theirs))
        return "no controller of this cluster has that node id";
    return broker_check_controller(b, theirs);
}

static const char *check_broker_hello(struct broker *b, const struct greeting *theirs)
{
    const struct cluster_broker *listed = cluster_broker(b->cluster, theirs->process.node_id);
    if (listed != NULL && uuid_equal(listed->folder_id, theirs->folder_id))
        acquaintances_make_way(b->node.known, theirs); /* another process may hold its node id */
    return agent_knows(b->agent, theirs->process) ? NULL : HELLO_NOT_REGISTERED;
}

const char *broker_check_hello(void *owner, const struct greeting *theirs,
                               const struct caller *caller)
{
    if (theirs->process.role == PROCESS_CONTROLLER) return check_controller_hello(owner, theirs);
    if (theirs->process.role == PROCESS_BROKER) return check_broker_hello(owner, theirs);
    return "only controllers and brokers may send Hello";
}

static void add_witness(void *check, const struct cluster_broker *peer)
{
    const struct cluster_listener *control = cluster_listener(peer, "control");
    if (control != NULL)
        directory_check_add_witness(check, (struct process_id){ peer->node_id, PROCESS_BROKER },
                                    control->host, control->port);
}

void broker_list_witnesses(void *owner)
{
    struct broker *b = owner;
    const struct cluster_controller *members;
    size_t n = cluster_controllers(b->cluster, &members);
    directory_check_add_controllers(b->node.check, &b->config->controllers);
    for (size_t i = 0; i < n; i++)
        directory_check_add_witness(b->node.check,
                                    (struct process_id){ members[i].node_id, PROCESS_CONTROLLER },
                                    members[i].host, members[i].port);
    cluster_each_broker(b->cluster, add_witness, b->node.check);
    const struct cluster_broker *self =
        cluster_broker(b->cluster, b->node.identity.process.node_id);
    const struct cluster_listener *at = self != NULL ? cluster_listener(self, "control") : NULL;
    if (at != NULL) heartbeat_note_address(&b->node, at->host, at->port);
}

static bool is_node_address(void *owner, const struct env_ip *ip)
{
    struct broker *b = owner;
    return is_localhost(ip) || is_controller_address(b, ip) || mesh_has_address(b->node.mesh, ip);
}

static bool is_revoked(void *owner, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES])
{
    const struct access *access = cluster_access(((struct broker *)owner)->cluster);
    return access != NULL && access_is_revoked(access, fingerprint);
}

void broker_admission_configure(struct broker *b)
{
    const struct config_broker *c = b->config;
    char text[CONFIG_NETWORK_TEXT_SIZE];
    allow_clear_networks(b->allow);
    for (size_t i = 0; i < c->allow.count; i++)
        (void)allow_add(b->allow, config_network_text(&c->allow.item[i], text), NULL);
    node_checks_configure(&b->node, &(struct node_checks_opts){
                                        .authorization = (uint8_t)c->security.authorization,
                                        .is_revoked = is_revoked,
                                        .is_node_address = is_node_address });
}

static bool said_hello_as(const struct request *r, enum process_role role)
{
    return r->caller != NULL && r->caller->said_hello && r->caller->greeting.process.role == role;
}

static bool is_authorized(struct broker *b, const struct request *r)
{
    bool is_controller =
        said_hello_as(r, PROCESS_CONTROLLER) && is_controller_address(b, &r->caller->ip);
    /* It asks where a change of a subscription begins. */
    if (is_controller && r->row->key == API_LIST_OFFSETS) return true;
    switch (r->row->api_class) {
    case API_DATA:
    case API_METADATA_READ:
    case API_METADATA_WRITE:
        return r->listener == LISTENER_KAFKA || said_hello_as(r, PROCESS_BROKER);
    case API_CONTROLLER:
        if (r->row->key == API_GET_CACHED_METADATA && said_hello_as(r, PROCESS_BROKER)) return true;
        return is_controller;
    case API_INTER_BROKER: /* broker_check_hello decides about a Hello */
        return r->row->handle == node_handle_hello || said_hello_as(r, PROCESS_BROKER);
    }
    UNREACHABLE();
}

/* Without metadata every ACL check would fail. Clients give up after an authorization error, but
 * retry after a disconnect. */
static bool lacks_acls(const struct broker *b, const struct request *r)
{
    return r->listener == LISTENER_KAFKA &&
           (cluster_access(b->cluster) == NULL || agent_withholds_access(b->agent)) &&
           authorizer_mode(service_authorizer(r->service)) == AUTHORIZER_ENFORCE;
}

static bool is_answered_from_metadata(const struct api_row *row)
{
    bool is_handshake = row->key == API_API_VERSIONS || row->key == API_SASL_HANDSHAKE ||
                        row->key == API_SASL_AUTHENTICATE;
    bool is_kafka_api = row->key < API_CONTROLLER_DISCOVER;
    return row->api_class == API_DATA ||
           (row->api_class == API_METADATA_READ && is_kafka_api && !is_handshake);
}

/* Any response would describe an empty cluster with one broker, and clients would believe it. After
 * a disconnect they try another broker. Requests that the controllers decide, and those with which
 * an operator inspects the node, are still served. */
static bool lacks_metadata(const struct broker *b, const struct request *r)
{
    return r->listener == LISTENER_KAFKA && cluster_version(b->cluster) == 0 &&
           is_answered_from_metadata(r->row);
}

static bool is_outdated_for(const struct broker *b, const struct request *r)
{
    return b->node.identity.standing == STANDING_OUTDATED && r->listener == LISTENER_KAFKA &&
           (is_answered_from_metadata(r->row) || r->row->api_class == API_METADATA_WRITE);
}

enum status broker_authorize(void *owner, const struct request *r, struct err *err)
{
    if (is_outdated_for(owner, r)) {
        err_set(err, "the broker's data directory is an outdated copy");
        return STATUS_NOT_READY;
    }
    if (lacks_acls(owner, r)) {
        err_set(err, "the broker enforces ACLs and has no metadata yet");
        return STATUS_DENIED;
    }
    if (lacks_metadata(owner, r)) {
        err_set(err, "the broker has no metadata yet");
        return STATUS_NOT_READY;
    }
    if (is_authorized(owner, r)) return STATUS_OK;
    err_set(err, "unauthorized inter-broker request from %s",
            r->caller != NULL ? r->caller->address : "a closed connection");
    return STATUS_DENIED;
}
