#include "common/config/advertised_for.h"

#include <string.h>

#include "common/config/list.h"

static bool parse_entry(struct slice entry, struct config_network *network,
                        struct config_address *address, const char **why)
{
    const uint8_t *equals = entry.n > 0 ? memchr(entry.at, '=', entry.n) : NULL;
    *why = "has no '='";
    if (equals == NULL) return false;
    size_t network_bytes = (size_t)(equals - entry.at);
    if (!config_network_parse(slice_of(entry.at, network_bytes), network, why) ||
        !config_address_parse(slice_of(equals + 1, entry.n - network_bytes - 1), address, why))
        return false;
    *why = "names a wildcard address, to which clients cannot connect";
    return !config_address_is_wildcard(address);
}

static bool network_contains(const struct config_network *network, const uint8_t ip[16])
{
    for (unsigned bit = 0; bit < network->prefix_bits; bit++)
        if ((network->bytes[bit / 8] ^ ip[bit / 8]) & (0x80u >> bit % 8)) return false;
    return true;
}

bool advertised_for_check(const char *list, struct slice *entry, const char **why)
{
    struct config_network network;
    struct config_address address;
    for (struct slice rest = slice_of_text(list); config_list_next(&rest, entry);)
        if (!parse_entry(*entry, &network, &address, why)) return false;
    return true;
}

bool advertised_for_find(const char *list, const uint8_t ip[16], struct config_address *out)
{
    struct config_network network;
    const char *why = NULL;
    for (struct slice rest = slice_of_text(list), entry; config_list_next(&rest, &entry);)
        if (parse_entry(entry, &network, out, &why) && network_contains(&network, ip)) return true;
    return false;
}
