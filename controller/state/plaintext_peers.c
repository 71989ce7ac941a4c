#include "controller/state/plaintext_peers.h"

#include "common/config/config.h"
#include "common/net/secure.h"

bool plaintext_peers_would_include(const struct env *env, const char *host)
{
    struct config_address address = { .port = 0 };
    slice_to_text(slice_of_text(host), address.host, sizeof address.host);
    return secure_mode_of(env) < SECURE_DIAL && !config_address_is_loopback(&address);
}

bool plaintext_peers_exist(const struct env *env, struct store *s, int32_t own_node_id,
                           struct arena *arena)
{
    struct controller_rows rows;
    if (query_controllers(s, arena, &rows) != STATUS_OK) return true;
    for (size_t i = 0; i < rows.n; i++)
        if (rows.at[i].node_id != own_node_id &&
            plaintext_peers_would_include(env, rows.at[i].host))
            return true;
    return false;
}
