/* Reads and changes settings: the only place where commands build DescribeConfigs. */
#ifndef FLOTILLA_CLI_CONFIGS_H
#define FLOTILLA_CLI_CONFIGS_H

#include "controller/cli/client/brokers.h"
#include "proto/config_resource.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/incremental_alter_configs.h"

enum {
    SOURCE_TOPIC = 1,
    SOURCE_BROKER_CHANGED = 2,
    SOURCE_CLUSTER = 3,
    SOURCE_BROKER = 4,
    SOURCE_DEFAULT = 5,
    SOURCE_GROUP = 8
};
enum { OPERATION_SET = 0, OPERATION_DELETE = 1 };

struct configs_query {
    enum config_resource_type type;
    struct slice name;         /* of one resource; null with `names` */
    struct string_array names; /* of many */
    const char *key;           /* NULL for all settings */
    bool wants_synonyms;
};

struct describe_configs_request *configs_request(struct configs_query query, struct arena *a);
/* As brokers_ask. *out has a result for each resource, and is empty after a failure. */
enum status configs_ask(struct brokers *b, int32_t node_id, struct configs_query query,
                        uint64_t timeout_ms, struct arena *a,
                        struct describe_configs_result_array *out, struct err *err);
/* NULL if the result lacks it, or is NULL. */
const struct describe_configs_config *configs_find(const struct describe_configs_result *r,
                                                   const char *name);
/* Null in the same cases. */
struct slice configs_value(const struct describe_configs_result *r, const char *name);

/* Sends the changes to the controllers, as cli_require does. */
int configs_alter(struct cli *cli, struct incremental_alter_configs_resource *changes,
                  bool validate_only, const char *what);

#endif
