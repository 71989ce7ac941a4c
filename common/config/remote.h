/* The `remote` options of brokers and controllers: the bucket of tiered storage. */
#ifndef FLOTILLA_CONFIG_REMOTE_H
#define FLOTILLA_CONFIG_REMOTE_H

#include "common/config/identity.h"

enum {
    CONFIG_REMOTE_ENDPOINT_MAX = 200,
    CONFIG_REMOTE_NAME_MAX = 63, /* of a bucket or a region */
    CONFIG_REMOTE_PREFIX_MAX = 200,
    CONFIG_REMOTE_LOCATION_SIZE = 512,
};

struct config_remote {
    char endpoint[CONFIG_TEXT_SIZE]; /* "https://host[:port]", in lower case */
    char region[CONFIG_TEXT_SIZE];
    char bucket[CONFIG_TEXT_SIZE];
    char prefix[CONFIG_TEXT_SIZE]; /* without slashes at its ends; may be empty */
    char ca[CONFIG_TEXT_SIZE];
    char credentials_file[CONFIG_TEXT_SIZE];
    struct config_identity identity;
    char proxy[CONFIG_TEXT_SIZE];
    char kms_key[CONFIG_TEXT_SIZE];
    char storage_class[CONFIG_TEXT_SIZE];
    char backup_key_file[CONFIG_TEXT_SIZE];
    bool path_style;
    bool insecure;
    int64_t upload_rate_bytes; /* per second; 0 = unlimited */
    int64_t upload_every_ms;
    int64_t list_every_ms;
    int64_t delete_after_ms;
    int64_t keep_deleted_topics_ms;
    /* brokers only */
    int64_t memory_bytes;
    int64_t object_bytes;
};

static inline bool config_remote_is_set(const struct config_remote *remote)
{
    return remote->bucket[0] != '\0';
}

/* "https://host/bucket/prefix", whatever the style of the URLs. */
void config_remote_location(const struct config_remote *remote,
                            char out[CONFIG_REMOTE_LOCATION_SIZE]);

#endif
