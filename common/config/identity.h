/* The options that say where a node gets temporary AWS credentials, for its bucket or its mirrors. */
#ifndef FLOTILLA_CONFIG_IDENTITY_H
#define FLOTILLA_CONFIG_IDENTITY_H

#include "common/config/security.h"

enum config_identity_source {
    CONFIG_IDENTITY_NONE,
    CONFIG_IDENTITY_WEB_IDENTITY,
    CONFIG_IDENTITY_CONTAINER,
    CONFIG_IDENTITY_INSTANCE,
};

struct config_identity {
    enum config_identity_source source;
    char endpoint[CONFIG_TEXT_SIZE];
    char role_arn[CONFIG_TEXT_SIZE];
    char token_file[CONFIG_TEXT_SIZE];
    char ca[CONFIG_TEXT_SIZE];
};

struct config_mirror {
    struct config_identity identity;
    char credentials_file[CONFIG_TEXT_SIZE];
    char iam_hosts[CONFIG_TEXT_SIZE]; /* hosts and domains, separated by commas */
    char proxy[CONFIG_TEXT_SIZE];
};

#endif
