/* Looking names up                                     and when it fails
 * 1 refresh       each name whose time has come         -
 * 2 on_resolved   what it means now                     the old meaning stays, again in 2 s
 * allow_has of a stranger brings 1 forward: a peer that has moved is let in when it tries again. */
#include "common/net/allow.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"

enum {
    AGAIN_MS = 60000,
    FAILED_AGAIN_MS = 2000,
    STRANGER_MS = 1000, /* at most so often because of strangers */
    IPS_MAX = 16,
    ENTRIES_MAX = 1024,
};

static const uint8_t v4_mapped[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };

/* Addresses that begin with the first `bits` bits of `ip`. */
struct network {
    struct env_ip ip;
    unsigned bits; /* IPv4: 96 more than written */
};

struct name {
    struct allow *allow;
    struct env_resolve resolve;
    struct env_timer again;
    bool is_running, is_settled;
    uint64_t asked_us;
    struct env_ip ips[IPS_MAX];
    size_t ip_count;
};

struct allow {
    struct env *env;
    struct network *networks;
    size_t network_count;
    struct name **names;
    size_t name_count;
    bool is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct env_deferred closed;
};

/* ---- entries ---- */

static bool parse_ip(const char *text, struct env_ip *out, bool *is_v4)
{
    *is_v4 = false;
    if (inet_pton(AF_INET6, text, out->bytes) == 1) return true;
    *is_v4 = true;
    memcpy(out->bytes, v4_mapped, sizeof v4_mapped);
    return inet_pton(AF_INET, text, out->bytes + sizeof v4_mapped) == 1;
}

static bool parse_bits(const char *text, unsigned max, unsigned *out)
{
    unsigned value = 0;
    size_t n = strlen(text);
    if (n == 0 || n > 3) return false;
    for (; *text != '\0'; text++) {
        if (!isdigit((unsigned char)*text)) return false;
        value = value * 10 + (unsigned)(*text - '0');
    }
    *out = value;
    return value <= max;
}

static bool is_name(const char *text)
{
    size_t n = strlen(text);
    bool has_letter = false;
    if (n == 0 || n > 253 || text[0] == '-' || text[0] == '.') return false;
    for (; *text != '\0'; text++) {
        if (!isalnum((unsigned char)*text) && strchr("-._", *text) == NULL) return false;
        has_letter = has_letter || isalpha((unsigned char)*text);
    }
    return has_letter; /* 10.0.0.256 is a slip, not a name */
}

/* Bits behind the network's own must be 0: 10.1.2.3/8 is a slip. */
static bool host_bits_are_zero(const struct network *n)
{
    for (unsigned bit = n->bits; bit < 128; bit++) {
        if (n->ip.bytes[bit / 8] & (0x80u >> bit % 8)) return false;
    }
    return true;
}

enum entry { ENTRY_BAD, ENTRY_NETWORK, ENTRY_NAME };

static enum entry parse_entry(const char *entry, struct network *out, struct err *err)
{
    char text[300];
    bool is_v4;
    snprintf(text, sizeof text, "%s", entry);
    char *slash = strchr(text, '/');
    if (slash != NULL) *slash = '\0';
    if (!parse_ip(text, &out->ip, &is_v4)) {
        if (slash == NULL && is_name(entry)) return ENTRY_NAME;
        err_set(err,
                "'%s' is neither an address (10.1.2.3, ::1), nor a network (10.0.0.0/8), nor a "
                "host name",
                text);
        return ENTRY_BAD;
    }
    unsigned bits_max = is_v4 ? 32 : 128;
    out->bits = bits_max;
    if (slash != NULL && !parse_bits(slash + 1, bits_max, &out->bits)) {
        err_set(err, "'%s': /%s is not between /0 and /%u", entry, slash + 1, bits_max);
        return ENTRY_BAD;
    }
    out->bits += 128 - bits_max;
    if (!host_bits_are_zero(out)) {
        err_set(err, "'%s' is not a network: it has host bits set after its /%s prefix", entry,
                slash + 1);
        return ENTRY_BAD;
    }
    return ENTRY_NETWORK;
}

enum status allow_check(const char *entry, struct err *err)
{
    struct network unused;
    return parse_entry(entry, &unused, err) == ENTRY_BAD ? STATUS_INVALID : STATUS_OK;
}

/* ---- names ---- */

static void on_resolved(struct env_resolve *r, enum status result, const struct env_ip *ips,
                        size_t n);

static void look_up(struct name *name)
{
    if (name->is_running) return;
    name->is_running = true;
    name->asked_us = env_now_us(name->allow->env);
    env_timer_stop(name->allow->env, &name->again);
    env_resolve_start(name->allow->env, &name->resolve);
}

static void on_again(struct env_timer *t)
{
    look_up(CONTAINER_OF(t, struct name, again));
}

static void check_closed(struct allow *a);

static void on_resolved(struct env_resolve *r, enum status result, const struct env_ip *ips,
                        size_t n)
{
    struct name *name = CONTAINER_OF(r, struct name, resolve);
    struct allow *a = name->allow;
    name->is_running = false;
    name->is_settled = true;
    if (a->is_closing) {
        check_closed(a);
        return;
    }
    if (result == STATUS_OK) {
        name->ip_count = n < IPS_MAX ? n : IPS_MAX;
        memcpy(name->ips, ips, name->ip_count * sizeof *ips);
    }
    env_timer_start(a->env, &name->again, result == STATUS_OK ? AGAIN_MS : FAILED_AGAIN_MS,
                    on_again);
}

/* ---- asking ---- */

static bool network_has(const struct network *n, const struct env_ip *ip)
{
    unsigned whole = n->bits / 8, rest = n->bits % 8;
    if (memcmp(n->ip.bytes, ip->bytes, whole) != 0) return false;
    return rest == 0 || (n->ip.bytes[whole] ^ ip->bytes[whole]) >> (8 - rest) == 0;
}

static bool name_has(const struct name *name, const struct env_ip *ip)
{
    for (size_t i = 0; i < name->ip_count; i++) {
        if (memcmp(name->ips[i].bytes, ip->bytes, sizeof ip->bytes) == 0) return true;
    }
    return false;
}

bool allow_has(struct allow *a, const struct env_ip *ip)
{
    for (size_t i = 0; i < a->network_count; i++) {
        if (network_has(&a->networks[i], ip)) return true;
    }
    for (size_t i = 0; i < a->name_count; i++) {
        if (name_has(a->names[i], ip)) return true;
    }
    for (size_t i = 0; i < a->name_count && !a->is_closing; i++) {
        if (env_now_us(a->env) - a->names[i]->asked_us >= STRANGER_MS * 1000) look_up(a->names[i]);
    }
    return false;
}

bool allow_is_settled(const struct allow *a)
{
    for (size_t i = 0; i < a->name_count; i++) {
        if (!a->names[i]->is_settled) return false;
    }
    return true;
}

bool env_ip_is_loopback(const struct env_ip *ip)
{
    static const uint8_t v6[16] = { [15] = 1 };
    if (memcmp(ip->bytes, v4_mapped, sizeof v4_mapped) == 0) return ip->bytes[12] == 127;
    return memcmp(ip->bytes, v6, sizeof v6) == 0;
}

/* ---- life ---- */

static void add_network(struct allow *a, const struct network *n)
{
    for (size_t i = 0; i < a->network_count; i++) {
        if (memcmp(&a->networks[i], n, sizeof *n) == 0) return;
    }
    ARRAY_RESIZE(a->networks, a->network_count + 1);
    a->networks[a->network_count++] = *n;
}

static void add_name(struct allow *a, const char *host)
{
    for (size_t i = 0; i < a->name_count; i++) {
        if (strcmp(a->names[i]->resolve.host, host) == 0) return;
    }
    struct name *name = calloc(1, sizeof *name);
    ASSERT(name != NULL);
    ARRAY_RESIZE(a->names, a->name_count + 1);
    name->allow = a;
    name->resolve.cb = on_resolved;
    snprintf(name->resolve.host, sizeof name->resolve.host, "%s", host);
    a->names[a->name_count++] = name;
    look_up(name);
}

enum status allow_add(struct allow *a, const char *entry, struct err *err)
{
    struct network network;
    memset(&network, 0, sizeof network);
    if (a->network_count + a->name_count >= ENTRIES_MAX) {
        err_set(err, "the allow list has more than %d entries", ENTRIES_MAX);
        return STATUS_BUSY;
    }
    switch (parse_entry(entry, &network, err)) {
    case ENTRY_BAD: return STATUS_INVALID;
    case ENTRY_NETWORK: add_network(a, &network); break;
    case ENTRY_NAME: add_name(a, entry); break;
    }
    return STATUS_OK;
}

void allow_clear_networks(struct allow *a)
{
    a->network_count = 0;
}

enum status allow_new(struct env *env, const char *const *entries, size_t count, struct allow **out,
                      struct err *err)
{
    *out = NULL;
    for (size_t i = 0; i < count; i++) { /* before anything runs */
        if (allow_check(entries[i], err) != STATUS_OK) return STATUS_INVALID;
    }
    struct allow *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->env = env;
    for (size_t i = 0; i < count; i++) {
        enum status s = allow_add(a, entries[i], err);
        if (s != STATUS_OK) {
            allow_close(a, NULL, NULL);
            return s;
        }
    }
    *out = a;
    return STATUS_OK;
}

static void on_closed(struct env_deferred *d)
{
    struct allow *a = CONTAINER_OF(d, struct allow, closed);
    void (*cb)(void *arg) = a->on_closed;
    void *arg = a->on_closed_arg;
    for (size_t i = 0; i < a->name_count; i++) free(a->names[i]);
    free(a->names);
    free(a->networks);
    free(a);
    if (cb != NULL) cb(arg);
}

static void check_closed(struct allow *a)
{
    for (size_t i = 0; i < a->name_count; i++) {
        if (a->names[i]->is_running) return;
    }
    env_defer(a->env, &a->closed, on_closed);
}

void allow_close(struct allow *a, void (*cb)(void *arg), void *arg)
{
    if (a == NULL) return;
    a->is_closing = true;
    a->on_closed = cb;
    a->on_closed_arg = arg;
    for (size_t i = 0; i < a->name_count; i++) {
        env_timer_stop(a->env, &a->names[i]->again);
        if (a->names[i]->is_running) env_resolve_cancel(a->env, &a->names[i]->resolve);
    }
    check_closed(a);
}
