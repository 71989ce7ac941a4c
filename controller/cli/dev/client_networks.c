#include "controller/cli/dev/client_networks.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The gateway of the interface's first route that has one, or 0. */
static struct in_addr gateway_of(const char *interface)
{
    struct in_addr gateway = { 0 };
    char line[256], name[IF_NAMESIZE], hex[9];
    FILE *routes = fopen("/proc/net/route", "re");
    if (routes == NULL) return gateway;
    while (gateway.s_addr == 0 && fgets(line, sizeof line, routes) != NULL)
        if (sscanf(line, "%15s %*s %8s", name, hex) == 2 && strcmp(name, interface) == 0)
            gateway.s_addr = (in_addr_t)strtoul(hex, NULL, 16);
    fclose(routes);
    return gateway;
}

static struct in_addr ipv4_of(const struct sockaddr *address)
{
    struct sockaddr_in v4;
    memcpy(&v4, address, sizeof v4);
    return v4.sin_addr;
}

static void describe_subnet(const struct ifaddrs *interface, uint16_t port, const char *published,
                            char out[CONFIG_TEXT_SIZE])
{
    char own_text[INET_ADDRSTRLEN], gateway_text[INET_ADDRSTRLEN], subnet_text[INET_ADDRSTRLEN];
    struct in_addr own = ipv4_of(interface->ifa_addr), mask = ipv4_of(interface->ifa_netmask);
    struct in_addr subnet = { own.s_addr & mask.s_addr };
    struct in_addr gateway = gateway_of(interface->ifa_name);
    int n = 0;
    inet_ntop(AF_INET, &own, own_text, sizeof own_text);
    inet_ntop(AF_INET, &gateway, gateway_text, sizeof gateway_text);
    inet_ntop(AF_INET, &subnet, subnet_text, sizeof subnet_text);
    if (gateway.s_addr != 0)
        n = snprintf(out, CONFIG_TEXT_SIZE, "%s=%.64s,", gateway_text, published);
    snprintf(out + n, CONFIG_TEXT_SIZE - (size_t)n, "%s=%.64s,%s/%d=%s:%u,", own_text, published,
             subnet_text, __builtin_popcount(mask.s_addr), own_text, port);
}

void client_networks_describe(uint16_t port, const char *published, char out[CONFIG_TEXT_SIZE])
{
    char subnet[CONFIG_TEXT_SIZE], others[CONFIG_TEXT_SIZE];
    struct ifaddrs *all = NULL;
    snprintf(others, sizeof others, "::/0=%.64s", published);
    char *end = stpcpy(out, "");
    if (getifaddrs(&all) != 0) all = NULL;
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        if (i->ifa_addr == NULL || i->ifa_addr->sa_family != AF_INET || i->ifa_netmask == NULL ||
            (i->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP)
            continue;
        describe_subnet(i, port, published, subnet);
        if (strlen(out) + strlen(subnet) + strlen(others) < CONFIG_TEXT_SIZE)
            end = stpcpy(end, subnet);
    }
    if (all != NULL) freeifaddrs(all);
    stpcpy(end, others);
}
