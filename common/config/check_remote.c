/* Checks the `remote` options and gives them one spelling, so that nodes can compare their buckets
 * as text. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/config/state.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

const struct config_remote *config_remote(const struct config *c)
{
    return c->program == CONFIG_BROKER ? &c->values.broker.remote : &c->values.controller.remote;
}

const struct config_mirror *config_mirror(const struct config *c)
{
    return c->program == CONFIG_BROKER ? &c->values.broker.mirror : &c->values.controller.mirror;
}

void config_remote_location(const struct config_remote *remote,
                            char out[CONFIG_REMOTE_LOCATION_SIZE])
{
    snprintf(out, CONFIG_REMOTE_LOCATION_SIZE, "%.*s/%.*s%s%.*s", CONFIG_REMOTE_ENDPOINT_MAX,
             remote->endpoint, CONFIG_REMOTE_NAME_MAX, remote->bucket,
             remote->prefix[0] != '\0' ? "/" : "", CONFIG_REMOTE_PREFIX_MAX, remote->prefix);
}

static bool refuse(struct config *c, const char *key, const char *why, struct err *err)
{
    char where[CONFIG_WHERE_SIZE];
    err_set(err, "%s: %s: %s", config_where(c, config_slot_named(c, key).origin, key, where), key,
            why);
    return false;
}

static bool consists_of(const char *text, const char *characters)
{
    return text[strspn(text, characters)] == '\0';
}

/* Keeps the bytes after the text zero, because configurations are compared byte by byte. */
static void remove_suffix(char *text, const char *suffix)
{
    while (slice_has_suffix(slice_of_text(text), suffix))
        memset(text + strlen(text) - strlen(suffix), 0, strlen(suffix));
}

/* The messages do not repeat the value, which may hold a password. */
static bool complete_endpoint(struct config *c, struct config_remote *r,
                              struct config_address *host, struct err *err)
{
    for (char *at = r->endpoint; *at != '\0'; at++) *at = (char)tolower((unsigned char)*at);
    bool is_https = strncmp(r->endpoint, "https://", 8) == 0;
    if (!is_https && strncmp(r->endpoint, "http://", 7) != 0)
        return refuse(c, "remote.endpoint", "must be a URL that starts with https:// or http://",
                      err);
    char *authority = r->endpoint + (is_https ? 8 : 7);
    remove_suffix(authority, "/");
    remove_suffix(authority, is_https ? ":443" : ":80");
    char with_port[CONFIG_TEXT_SIZE + 8];
    const char *why;
    bool has_port =
        strchr(authority, ':') != NULL && !slice_has_suffix(slice_of_text(authority), "]");
    snprintf(with_port, sizeof with_port, "%s%s", authority, has_port ? "" : ":1");
    if (!consists_of(authority, ALPHANUMERIC ".-_:[]") ||
        !config_address_parse(slice_of_text(with_port), host, &why))
        return refuse(
            c, "remote.endpoint",
            "must have only a host and optionally a port, as in https://s3.example.com:9000; "
            "the bucket belongs in remote.bucket, and keys in remote.credentials_file",
            err);
    if (!is_https && !r->insecure && !config_address_is_loopback(host))
        return refuse(c, "remote.endpoint",
                      "would send records unencrypted beyond loopback; use https://, or accept the "
                      "risk with remote.insecure: true",
                      err);
    return is_https || r->ca[0] == '\0' ||
           refuse(c, "remote.ca", "needs an https:// endpoint", err);
}

static bool complete_prefix(struct config *c, struct config_remote *r, struct err *err)
{
    char enclosed[CONFIG_TEXT_SIZE + 2];
    size_t leading = strspn(r->prefix, "/");
    memmove(r->prefix, r->prefix + leading, sizeof r->prefix - leading);
    remove_suffix(r->prefix, "/");
    if (r->prefix[0] == '\0') return true;
    snprintf(enclosed, sizeof enclosed, "/%s/", r->prefix);
    if (consists_of(r->prefix, ALPHANUMERIC "._-=/") && strstr(enclosed, "//") == NULL &&
        strstr(enclosed, "/./") == NULL && strstr(enclosed, "/../") == NULL)
        return true;
    return refuse(c, "remote.prefix",
                  "must consist of names separated by single slashes, each made of letters, digits "
                  "and . _ - =, and other than . and ..",
                  err);
}

/* A variable left in a shell must not send a cluster's records elsewhere. */
static bool check_sources(struct config *c, bool has_bucket, struct err *err)
{
    static const char *const keys[] = { "remote.endpoint", "remote.bucket", "remote.prefix",
                                        "remote.credentials_file" };
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct config_slot slot = config_slot_named(c, keys[i]);
        if (*(const char *)slot.field == '\0') continue;
        if (slot.origin->source != CONFIG_FROM_FILE)
            return refuse(c, keys[i], "can be set only in the configuration file", err);
        if (!has_bucket) return refuse(c, keys[i], "has no effect without remote.bucket", err);
    }
    return true;
}

static bool check_headers(struct config *c, const struct config_remote *r, struct err *err)
{
    if (!consists_of(r->kms_key, ALPHANUMERIC "._-:/"))
        return refuse(c, "remote.kms_key", "must be the id, alias or ARN of a KMS key", err);
    if (!consists_of(r->storage_class, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"))
        return refuse(c, "remote.storage_class",
                      "must be a name in upper case, such as STANDARD_IA", err);
    if (strcmp(r->storage_class, "GLACIER") == 0 || strcmp(r->storage_class, "DEEP_ARCHIVE") == 0)
        return refuse(
            c, "remote.storage_class",
            "archives objects, which consumers then cannot read; use STANDARD_IA or GLACIER_IR",
            err);
    return true;
}

bool config_complete_remote(struct config *c, struct err *err)
{
    struct config_remote *r =
        c->program == CONFIG_BROKER ? &c->values.broker.remote : &c->values.controller.remote;
    struct config_address host;
    if (config_slot_named(c, "remote.keep_deleted_topics").origin->source == CONFIG_FROM_DEFAULT)
        r->keep_deleted_topics_ms =
            config_slot_named(c, "remote.delete_after").origin->source == CONFIG_FROM_DEFAULT
                ? INT64_C(24) * 3600 * 1000
                : r->delete_after_ms;
    if (!check_sources(c, config_remote_is_set(r), err)) return false;
    if (!config_remote_is_set(r)) return true;
    if (r->endpoint[0] == '\0' ||
        (r->credentials_file[0] == '\0' && r->identity.source == CONFIG_IDENTITY_NONE))
        return refuse(
            c, "remote.bucket",
            "needs remote.endpoint and either remote.credentials_file or remote.identity.source",
            err);
    if (!consists_of(r->bucket, ALPHANUMERIC "._-") || !isalnum((unsigned char)r->bucket[0]))
        return refuse(c, "remote.bucket",
                      "must be only the bucket's name, without s3:// or a path; a path belongs in "
                      "remote.prefix",
                      err);
    if (!consists_of(r->region, ALPHANUMERIC "_-"))
        return refuse(c, "remote.region", "must be the name of a region, such as eu-west-1", err);
    if (!complete_endpoint(c, r, &host, err) || !complete_prefix(c, r, err) ||
        !check_headers(c, r, err))
        return false;
    /* Amazon's wildcard certificate does not cover a name with a dot. */
    if (config_slot_named(c, "remote.path_style").origin->source == CONFIG_FROM_DEFAULT)
        r->path_style = !slice_has_suffix(slice_of_text(host.host), ".amazonaws.com") ||
                        strchr(r->bucket, '.') != NULL;
    return true;
}
