#include "common/net/secure.h"

#include <stdio.h>

const struct secure_peer *secure_peer_of(const struct env_stream *stream)
{
    static const struct secure_peer plaintext = { .kind = SECURE_PEER_PLAINTEXT };
    return stream->secure_peer != NULL ? stream->secure_peer : &plaintext;
}

bool secure_peer_is(const struct secure_peer *peer, struct process_id process)
{
    bool has_role = (peer->kind == SECURE_PEER_BROKER && process.role == PROCESS_BROKER) ||
                    (peer->kind == SECURE_PEER_CONTROLLER && process.role == PROCESS_CONTROLLER);
    return has_role && peer->node_id == process.node_id;
}

const char *secure_peer_text(const struct secure_peer *peer, char out[SECURE_PEER_TEXT_SIZE])
{
    static const char *const prefixes[] = {
        [SECURE_PEER_PLAINTEXT] = "a plaintext peer",
        [SECURE_PEER_ANONYMOUS] = "an anonymous peer",
        [SECURE_PEER_USER] = "User:",
        [SECURE_PEER_ADMIN] = "Admin:",
        [SECURE_PEER_BROKER] = "broker",
        [SECURE_PEER_CONTROLLER] = "controller",
    };
    if (secure_peer_is_node(peer))
        snprintf(out, SECURE_PEER_TEXT_SIZE, "%s %d", prefixes[peer->kind], (int)peer->node_id);
    else if (peer->kind == SECURE_PEER_USER || peer->kind == SECURE_PEER_ADMIN)
        snprintf(out, SECURE_PEER_TEXT_SIZE, "%.6s%s", prefixes[peer->kind], peer->name);
    else
        snprintf(out, SECURE_PEER_TEXT_SIZE, "%s", prefixes[peer->kind]);
    return out;
}

const char *secure_mode_name(enum secure_mode mode)
{
    static const char *const names[] = { "off", "accept", "dial", "require" };
    return names[mode];
}
