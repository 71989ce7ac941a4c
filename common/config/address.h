/* address -- host:port as people write it, and the networks that an allow list names.
 * Nothing is resolved here: names are resolved by whoever dials, each time anew. */
#ifndef FLOTILLA_CONFIG_ADDRESS_H
#define FLOTILLA_CONFIG_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/limits.h"
#include "common/base/slice.h"

struct config_address {
    char host[256]; /* a name, an IPv4 literal, or an IPv6 literal without brackets; "" = not set */
    uint16_t port;
};

/* A member of `controllers`: 1@host:port, or host:port where the node id does not matter. */
struct config_controller_address {
    int32_t node_id; /* -1: not given */
    struct config_address address;
};

/* An address or a CIDR. IPv4 is kept as ::ffff:a.b.c.d, so its prefix is 96 bits longer. */
struct config_network {
    uint8_t bytes[16];
    uint8_t prefix_bits; /* 0 to 128 */
};

/* "host:port" or "PLAINTEXT://host:port"; an IPv6 literal stands in brackets.
 * On false *why says what is wrong with it. */
bool config_address_parse(struct slice text, struct config_address *out, const char **why);
bool config_controller_address_parse(struct slice text, struct config_controller_address *out,
                                     const char **why);
/* "10.1.0.0/16", "::1", ...; bits beyond the prefix must be zero. */
bool config_network_parse(struct slice text, struct config_network *out, const char **why);

/* The same text forms again; returns out. */
const char *config_address_text(const struct config_address *a, char out[LIMIT_ADDRESS]);
const char *config_controller_address_text(const struct config_controller_address *a,
                                           char out[LIMIT_ADDRESS]);
enum { CONFIG_NETWORK_TEXT_SIZE = 52 };
const char *config_network_text(const struct config_network *n, char out[CONFIG_NETWORK_TEXT_SIZE]);

bool config_address_is_set(const struct config_address *a);
/* Names are compared without case and final dot, literals by value. */
bool config_address_equal(const struct config_address *a, const struct config_address *b);
/* 127.0.0.0/8, ::1 and the name localhost; any other name counts as beyond loopback. */
bool config_address_is_loopback(const struct config_address *a);
/* 0.0.0.0 and ::, which mean "every address of this machine" and are no destination. */
bool config_address_is_wildcard(const struct config_address *a);
/* Whether two sockets cannot be bound to both. */
bool config_address_collides(const struct config_address *a, const struct config_address *b);

#endif
