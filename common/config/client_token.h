/* The JAAS options of logins with a token, in the spellings of Apache Kafka, Strimzi and MSK. The
 * function returns NULL, or what is wrong. */
#ifndef FLOTILLA_CONFIG_CLIENT_TOKEN_H
#define FLOTILLA_CONFIG_CLIENT_TOKEN_H

#include "common/config/client_properties.h"
#include "common/config/java_properties.h"

/* Fills in what the properties themselves have left empty. */
const char *client_token_add_options(struct client_token *t, const struct jaas_options *options);

#define CLIENT_TOKEN_OTHER_GRANT                                                                   \
    "only the client_credentials grant with a client secret is supported"

#endif
