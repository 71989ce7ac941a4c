#include "common/security/principal.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "common/security/distinguished_name.h"

static const char ANONYMOUS[] = "User:ANONYMOUS";

static const char *const PREFIXES[] = {
    [PRINCIPAL_ANONYMOUS] = "User:", [PRINCIPAL_USER] = "User:",   [PRINCIPAL_ADMIN] = "Admin:",
    [PRINCIPAL_NODE] = "Node:",      [PRINCIPAL_GROUP] = "Group:",
};

static const char *const METHOD_NAMES[AUTH_METHODS] = {
    [AUTH_NONE] = "none",
    [AUTH_MTLS] = "mtls",
    [AUTH_PLAIN] = "PLAIN",
    [AUTH_SCRAM_SHA_256] = "SCRAM-SHA-256",
    [AUTH_SCRAM_SHA_512] = "SCRAM-SHA-512",
    [AUTH_OAUTHBEARER] = "OAUTHBEARER",
    [AUTH_ACCESS_KEY] = "access_key",
};

static const uint8_t IPV4_PREFIX[12] = { [10] = 0xff, 0xff };

bool principal_name_is_valid(struct slice name)
{
    return name.n > 0 && name.n <= PRINCIPAL_NAME_MAX && utf8_is_printable(name);
}

bool principal_name_is_reserved(struct slice name)
{
    return slice_equal_text(name, "ANONYMOUS") || slice_equal_text(name, "*");
}

bool principal_init(struct principal *p, enum principal_kind kind, struct slice name)
{
    ASSERT(kind != PRINCIPAL_ANONYMOUS);
    *p = (struct principal){ .kind = PRINCIPAL_ANONYMOUS };
    if (!principal_name_is_valid(name)) return false;
    p->kind = kind;
    snprintf(p->text, sizeof p->text, "%s", PREFIXES[kind]);
    memcpy(p->text + strlen(PREFIXES[kind]), name.at, name.n);
    return true;
}

void principal_init_node(struct principal *p, struct process_id node)
{
    *p = (struct principal){ .kind = PRINCIPAL_NODE };
    snprintf(p->text, sizeof p->text, "%s%s/%d", PREFIXES[PRINCIPAL_NODE],
             node.role == PROCESS_BROKER ? "broker" : "controller", node.node_id);
}

bool principal_parse(struct principal *p, struct slice text)
{
    *p = (struct principal){ .kind = PRINCIPAL_ANONYMOUS };
    if (slice_equal_text(text, ANONYMOUS)) return true;
    for (enum principal_kind kind = PRINCIPAL_USER; kind <= PRINCIPAL_NODE; kind++)
        if (slice_take_prefix(&text, PREFIXES[kind])) return principal_init(p, kind, text);
    return false;
}

bool principal_parse_owner(struct principal *p, struct slice text)
{
    return slice_take_prefix(&text, PREFIXES[PRINCIPAL_GROUP])
               ? principal_init(p, PRINCIPAL_GROUP, text)
               : principal_parse(p, text);
}

const char *principal_text(const struct principal *p)
{
    return p->kind == PRINCIPAL_ANONYMOUS ? ANONYMOUS : p->text;
}

struct slice principal_name(const struct principal *p)
{
    return slice_of_text(principal_text(p) + strlen(PREFIXES[p->kind]));
}

bool principal_matches(const struct principal *p, const char *text)
{
    char storage[PRINCIPAL_TEXT_SIZE];
    if (strcmp(principal_text(p), text) == 0) return true;
    if (strchr(text, '=') == NULL) return false;
    struct slice former = distinguished_name_former(slice_of_text(principal_text(p)), storage);
    return !slice_is_null(former) && slice_equal_text(former, text);
}

bool principal_equal(const struct principal *a, const struct principal *b)
{
    return strcmp(principal_text(a), principal_text(b)) == 0;
}

const char *auth_method_name(enum auth_method method)
{
    ASSERT(method < AUTH_METHODS);
    return METHOD_NAMES[method];
}

enum auth_method auth_method_of(struct slice name)
{
    for (enum auth_method method = AUTH_NONE; method < AUTH_METHODS; method++) {
        if (slice_equal_text(name, METHOD_NAMES[method])) return method;
    }
    return AUTH_NONE;
}

const char *ip_text(const struct env_ip *ip, char out[IP_TEXT_SIZE])
{
    if (memcmp(ip->bytes, IPV4_PREFIX, sizeof IPV4_PREFIX) == 0)
        inet_ntop(AF_INET, ip->bytes + sizeof IPV4_PREFIX, out, IP_TEXT_SIZE);
    else
        inet_ntop(AF_INET6, ip->bytes, out, IP_TEXT_SIZE);
    return out;
}

bool ip_parse(struct slice text, struct env_ip *out)
{
    char copy[IP_TEXT_SIZE];
    if (!slice_to_text(text, copy, sizeof copy) || strlen(copy) != text.n) return false;
    memcpy(out->bytes, IPV4_PREFIX, sizeof IPV4_PREFIX);
    return inet_pton(AF_INET, copy, out->bytes + sizeof IPV4_PREFIX) == 1 ||
           inet_pton(AF_INET6, copy, out->bytes) == 1;
}
