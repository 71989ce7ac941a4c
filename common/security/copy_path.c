#include "common/security/copy_path.h"

#include <stdio.h>

#include "common/base/assert.h"

#define PATH_OF(type, text) .resource_type = (type), .setting = (text), .owner_entry = text ".owner"

static const struct copy_path_type types[COPY_PATH_KINDS] = {
    [COPY_PATH_DELIVERY] = { "delivery", PATH_OF(ACL_RESOURCE_TOPIC, "flotilla.deliver.to") },
    [COPY_PATH_CHECK_REQUESTS] = { "check_requests",
                                   PATH_OF(ACL_RESOURCE_TOPIC, "flotilla.check.topic") },
    [COPY_PATH_DEAD_LETTERS] = { "dead_letters",
                                 PATH_OF(ACL_RESOURCE_GROUP, "errors.deadletterqueue.topic.name"),
                                 .contents_setting = "errors.deadletterqueue.copy.record.enable" },
};

const struct copy_path_type *copy_path_type(enum copy_path_kind kind)
{
    ASSERT(kind < COPY_PATH_KINDS);
    return &types[kind];
}

const char *copy_owner_text(const struct copy_owner *owner, char out[COPY_OWNER_TEXT_SIZE])
{
    char address[IP_TEXT_SIZE];
    snprintf(out, COPY_OWNER_TEXT_SIZE, "%s %s", ip_text(&owner->ip, address),
             principal_text(&owner->principal));
    return out;
}

bool copy_owner_parse(struct slice text, struct copy_owner *out)
{
    const uint8_t *space = text.n > 0 ? memchr(text.at, ' ', text.n) : NULL;
    *out = (struct copy_owner){ .principal.kind = PRINCIPAL_ANONYMOUS };
    if (space == NULL) return false;
    size_t n = (size_t)(space - text.at);
    return ip_parse(slice_of(text.at, n), &out->ip) &&
           principal_parse(&out->principal, slice_of(space + 1, text.n - n - 1));
}
