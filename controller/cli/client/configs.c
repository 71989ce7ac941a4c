#include "controller/cli/client/configs.h"

#include "common/base/assert.h"
#include "controller/cli/client/admin.h"

struct describe_configs_request *configs_request(struct configs_query query, struct arena *a)
{
    if (!slice_is_null(query.name))
        query.names = (struct string_array){ .at = &query.name, .n = 1 };
    struct describe_configs_request *q = arena_alloc(a, sizeof *q);
    struct slice *key = arena_alloc(a, sizeof *key);
    ASSERT(q != NULL && key != NULL);
    *q = (struct describe_configs_request){ .include_synonyms = query.wants_synonyms };
    *key = slice_of_text(query.key);
    bool fits = describe_configs_resource_array_init(&q->resources, a, query.names.n);
    ASSERT(fits);
    struct string_array keys = { .at = key, .n = query.key != NULL, .is_null = query.key == NULL };
    for (uint32_t i = 0; i < query.names.n; i++)
        q->resources.at[i] =
            (struct describe_configs_resource){ (int8_t)query.type, query.names.at[i], keys };
    return q;
}

enum status configs_ask(struct brokers *b, int32_t node_id, struct configs_query query,
                        uint64_t timeout_ms, struct arena *a,
                        struct describe_configs_result_array *out, struct err *err)
{
    struct describe_configs_response r;
    enum status s = brokers_ask(b, node_id, &admin_describe_configs_api, configs_request(query, a),
                                timeout_ms, a, &r, err);
    if (s == STATUS_OK && !slice_is_null(query.name) && r.results.n != 1) {
        err_set(err, "the broker's response does not match the request");
        s = STATUS_MALFORMED;
    }
    *out = s == STATUS_OK ? r.results : (struct describe_configs_result_array){ 0 };
    return s;
}

const struct describe_configs_config *configs_find(const struct describe_configs_result *r,
                                                   const char *name)
{
    for (uint32_t i = 0; r != NULL && i < r->configs.n; i++)
        if (slice_equal_text(r->configs.at[i].name, name)) return &r->configs.at[i];
    return NULL;
}

struct slice configs_value(const struct describe_configs_result *r, const char *name)
{
    const struct describe_configs_config *found = configs_find(r, name);
    return found != NULL ? found->value : SLICE_NULL;
}

int configs_alter(struct cli *cli, struct incremental_alter_configs_resource *changes,
                  bool validate_only, const char *what)
{
    struct incremental_alter_configs_request q = { { .at = changes, .n = 1 }, validate_only };
    struct incremental_alter_configs_response r;
    return cli_require(cli, &admin_alter_configs_api, &q, &r, what);
}
