#include "common/config/address.h"
#include "common/base/host_port.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static const uint8_t v4_prefix[12] = { [10] = 0xff, [11] = 0xff };

/* ---- literals and names --------------------------------------------------------------------- */

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_alnum(uint8_t c)
{
    return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool ip_parse(const char *host, uint8_t out[16])
{
    if (inet_pton(AF_INET6, host, out) == 1) return true;
    memcpy(out, v4_prefix, sizeof v4_prefix);
    return inet_pton(AF_INET, host, out + sizeof v4_prefix) == 1;
}

static bool ip_is_v4(const uint8_t ip[16])
{
    return memcmp(ip, v4_prefix, sizeof v4_prefix) == 0;
}

/* RFC 1123, and underscores, which container networks use. Labels of 1 to 63, no dash at an end.
 * A last label of digits alone would be an IPv4 address, and a wrong one if we come here. */
static bool is_name(struct slice host)
{
    size_t label = 0;
    bool digits = true;
    if (host.n > 1 && host.at[host.n - 1] == '.') host.n--; /* a fully qualified name */
    for (size_t i = 0; i < host.n; i++) {
        uint8_t c = host.at[i];
        if (c == '.') {
            if (label == 0 || host.at[i - 1] == '-') return false;
            label = 0;
            digits = true;
            continue;
        }
        if (!is_alnum(c) && c != '_' && (c != '-' || label == 0)) return false;
        digits = digits && is_digit(c);
        if (++label > 63) return false;
    }
    return label > 0 && !digits && host.at[host.n - 1] != '-';
}

/* Decimal without sign or leading zero, at most `max`; -1 if it is anything else. */
static int64_t number_parse(struct slice text, int64_t max)
{
    if (text.n == 0 || text.n > 10 || (text.n > 1 && text.at[0] == '0')) return -1;
    int64_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (!is_digit(text.at[i])) return -1;
        n = n * 10 + (text.at[i] - '0');
    }
    return n > max ? -1 : n;
}

static bool refuse(const char **why, const char *text)
{
    *why = text;
    return false;
}

/* ---- host:port ------------------------------------------------------------------------------ */

static bool host_parse(struct slice host, bool in_brackets, char out[256], const char **why)
{
    uint8_t ip[16];
    if (host.n == 0) return refuse(why, "has no host (0.0.0.0 listens on all interfaces)");
    if (host.n > 253 || memchr(host.at, '\0', host.n) != NULL)
        return refuse(why, "has an invalid host name");
    slice_to_text(host, out, 256);
    if (in_brackets) {
        *why = "has an invalid IPv6 address in its brackets";
        return inet_pton(AF_INET6, out, ip) == 1;
    }
    if (memchr(host.at, ':', host.n) != NULL)
        return refuse(why, "has too many colons (IPv6 goes in brackets)");
    if (strcasecmp(out, "localhost.") == 0) out[host.n - 1] = '\0'; /* /etc/hosts has no dot */
    *why = "has an invalid host name";
    return inet_pton(AF_INET, out, ip) == 1 || is_name(host);
}

/* Kafka writes an address as LISTENER://host:port, and other tools as a URL. The prefix is dropped,
 * unless it asks for security that the connection would not have. */
static bool strip_scheme(struct slice *text, const char **why)
{
    static const char *const secure[] = { "ssl", "tls", "sasl", "https" };
    char scheme[64];
    size_t n = 0;
    while (n < text->n && (is_alnum(text->at[n]) || text->at[n] == '_' || text->at[n] == '-')) n++;
    if (n == 0 || text->n - n < 3 || memcmp(text->at + n, "://", 3) != 0 ||
        !slice_to_text(slice_of(text->at, n), scheme, sizeof scheme))
        return true;
    for (size_t i = 0; i < sizeof secure / sizeof secure[0]; i++)
        if (strcasestr(scheme, secure[i]) != NULL)
            return refuse(
                why, "asks for TLS or SASL, which separate options turn on; remove the prefix");
    *text = slice_of(text->at + n + 3, text->n - n - 3);
    if (text->n > 0 && text->at[text->n - 1] == '/') text->n--;
    return true;
}

bool config_address_parse(struct slice text, struct config_address *out, const char **why)
{
    struct slice host, port = SLICE_NULL;
    if (text.n > 0 && memchr(text.at, ',', text.n) != NULL)
        return refuse(why, "is a list, but only one address is expected");
    if (!strip_scheme(&text, why)) return false;
    bool in_brackets = text.n > 0 && text.at[0] == '[';
    if (in_brackets) {
        const uint8_t *close = memchr(text.at, ']', text.n);
        if (close == NULL) return refuse(why, "has a bracket that is not closed");
        host = slice_of(text.at + 1, (size_t)(close - text.at) - 1);
        size_t used = host.n + 2;
        if (text.n > used && text.at[used] == ':')
            port = slice_of(text.at + used + 1, text.n - used - 1);
    } else {
        const uint8_t *colon = text.n == 0 ? NULL : memrchr(text.at, ':', text.n);
        host = slice_of(text.at, colon == NULL ? text.n : (size_t)(colon - text.at));
        if (colon != NULL) port = slice_of(colon + 1, text.n - host.n - 1);
    }
    if (!host_parse(host, in_brackets, out->host, why)) return false;
    if (slice_is_null(port)) return refuse(why, "has no port");
    int64_t number = number_parse(port, UINT16_MAX);
    if (number <= 0) return refuse(why, "has an invalid port");
    out->port = (uint16_t)number;
    return true;
}

bool config_controller_address_parse(struct slice text, struct config_controller_address *out,
                                     const char **why)
{
    const uint8_t *at = text.n == 0 ? NULL : memchr(text.at, '@', text.n);
    out->node_id = -1;
    if (at == NULL) return config_address_parse(text, &out->address, why);
    int64_t node_id = number_parse(slice_of(text.at, (size_t)(at - text.at)), INT32_MAX);
    if (node_id < 0) return refuse(why, "has an invalid node id before the @");
    out->node_id = (int32_t)node_id;
    return config_address_parse(slice_of(at + 1, text.n - (size_t)(at + 1 - text.at)),
                                &out->address, why);
}

const char *config_address_text(const struct config_address *a, char out[LIMIT_ADDRESS])
{
    return host_port_text(a->host, a->port, out);
}

const char *config_controller_address_text(const struct config_controller_address *a,
                                           char out[LIMIT_ADDRESS])
{
    char address[LIMIT_ADDRESS];
    config_address_text(&a->address, address);
    if (a->node_id < 0)
        snprintf(out, LIMIT_ADDRESS, "%.*s", LIMIT_ADDRESS - 1, address);
    else
        snprintf(out, LIMIT_ADDRESS, "%d@%.*s", (int)a->node_id, LIMIT_ADDRESS - 13, address);
    return out;
}

bool config_address_is_set(const struct config_address *a)
{
    return a->host[0] != '\0';
}

/* ---- what a host means ---------------------------------------------------------------------- */

static size_t length_without_final_dot(const char *name)
{
    size_t n = strlen(name);
    return n > 0 && name[n - 1] == '.' ? n - 1 : n;
}

static bool host_equal(const char *a, const char *b)
{
    uint8_t ip_a[16], ip_b[16];
    bool is_ip = ip_parse(a, ip_a);
    if (is_ip != ip_parse(b, ip_b)) return false;
    if (is_ip) return memcmp(ip_a, ip_b, sizeof ip_a) == 0;
    size_t n = length_without_final_dot(a);
    return n == length_without_final_dot(b) && strncasecmp(a, b, n) == 0;
}

bool config_address_equal(const struct config_address *a, const struct config_address *b)
{
    return a->port == b->port && host_equal(a->host, b->host);
}

bool config_address_is_loopback(const struct config_address *a)
{
    uint8_t ip[16];
    if (!ip_parse(a->host, ip)) return strcasecmp(a->host, "localhost") == 0;
    if (ip_is_v4(ip)) return ip[12] == 127;
    return memcmp(ip, &in6addr_loopback, sizeof ip) == 0;
}

bool config_address_is_wildcard(const struct config_address *a)
{
    static const uint8_t zeros[16];
    uint8_t ip[16];
    if (!ip_parse(a->host, ip)) return false;
    return ip_is_v4(ip) ? memcmp(ip + 12, zeros, 4) == 0 : memcmp(ip, zeros, sizeof ip) == 0;
}

static bool names_loopback(const struct config_address *a, uint8_t ip[16])
{
    return !ip_parse(a->host, ip) && strcasecmp(a->host, "localhost") == 0;
}

/* A wildcard holds every address of its port (:: takes IPv4 too on Linux, unless told otherwise),
 * and localhost is both of its literals. */
bool config_address_collides(const struct config_address *a, const struct config_address *b)
{
    static const char *const literals[] = { "127.0.0.1", "::1" };
    uint8_t ip[16];
    if (a->port != b->port) return false;
    if (config_address_is_wildcard(a) || config_address_is_wildcard(b)) return true;
    for (size_t i = 0; i < 2; i++) {
        if (names_loopback(a, ip) && host_equal(b->host, literals[i])) return true;
        if (names_loopback(b, ip) && host_equal(a->host, literals[i])) return true;
    }
    return host_equal(a->host, b->host);
}

/* ---- networks ------------------------------------------------------------------------------- */

static bool has_bits_beyond(const uint8_t ip[16], unsigned prefix_bits)
{
    for (unsigned bit = prefix_bits; bit < 128; bit++)
        if (ip[bit / 8] & (0x80u >> bit % 8)) return true;
    return false;
}

bool config_network_parse(struct slice text, struct config_network *out, const char **why)
{
    char host[INET6_ADDRSTRLEN];
    const uint8_t *slash = text.n == 0 ? NULL : memchr(text.at, '/', text.n);
    struct slice ip = slice_of(text.at, slash == NULL ? text.n : (size_t)(slash - text.at));
    *why = "is not an IP address (host names are not supported here)";
    if (ip.n == 0 || memchr(ip.at, '\0', ip.n) != NULL || !slice_to_text(ip, host, sizeof host) ||
        !ip_parse(host, out->bytes))
        return false;
    bool is_v6 = strchr(host, ':') != NULL;
    int64_t prefix = is_v6 ? 128 : 32;
    if (slash != NULL) prefix = number_parse(slice_of(slash + 1, text.n - ip.n - 1), prefix);
    if (prefix < 0) return refuse(why, "has an invalid prefix length");
    out->prefix_bits = (uint8_t)(is_v6 ? prefix : prefix + 96);
    *why = "has bits set beyond its prefix";
    return !has_bits_beyond(out->bytes, out->prefix_bits);
}

const char *config_network_text(const struct config_network *n, char out[CONFIG_NETWORK_TEXT_SIZE])
{
    bool is_v4 = ip_is_v4(n->bytes) && n->prefix_bits >= 96;
    char host[INET6_ADDRSTRLEN];
    inet_ntop(is_v4 ? AF_INET : AF_INET6, is_v4 ? n->bytes + 12 : n->bytes, host, sizeof host);
    if (n->prefix_bits == 128)
        snprintf(out, CONFIG_NETWORK_TEXT_SIZE, "%s", host);
    else
        snprintf(out, CONFIG_NETWORK_TEXT_SIZE, "%s/%d", host, n->prefix_bits - (is_v4 ? 96 : 0));
    return out;
}
