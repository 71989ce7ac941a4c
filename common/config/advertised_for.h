/* The option advertised_for of a listener: a list of NETWORK=HOST:PORT, which gives the clients of
 * some networks another address for this broker. The functions keep no state. */
#ifndef FLOTILLA_CONFIG_ADVERTISED_FOR_H
#define FLOTILLA_CONFIG_ADVERTISED_FOR_H

#include "common/config/address.h"

/* On false, *entry is the first invalid entry and *why says what is wrong with it. */
bool advertised_for_check(const char *list, struct slice *entry, const char **why);
/* Finds the first entry whose network contains the client's IP address (IPv4 as ::ffff:a.b.c.d). */
bool advertised_for_find(const char *list, const uint8_t ip[16], struct config_address *out);

#endif
