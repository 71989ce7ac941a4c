/* The URLs of identity services and proxies. The functions are pure. */
#ifndef FLOTILLA_CONFIG_URL_H
#define FLOTILLA_CONFIG_URL_H

#include "common/config/address.h"

struct config_url {
    bool is_https;
    struct config_address address;
    struct slice path; /* with the query; borrowed, and may be empty */
};

/* Accepts only http[s]://HOST[:PORT][/PATH], so that no other parser can see another host in it. */
bool config_url_parse(struct slice text, struct config_url *out);

/* Whether a request stays unreadable to the network. */
static inline bool config_url_is_confidential(const struct config_url *url)
{
    return url->is_https || config_address_is_loopback(&url->address);
}

#define CONFIG_PROXY_FORM "http://[USER:PASSWORD@]HOST:PORT, with a percent-encoded password"
bool config_url_is_proxy(const char *text);
/* Returns `proxy`, or an empty text for http:// on loopback, which is confidential only as long as it
 * does not leave the machine. */
const char *config_url_proxy_for(const char *url, const char *proxy);

#endif
