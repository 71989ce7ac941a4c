#include "controller/api/rate_changes.h"

#include <inttypes.h>

#include "common/config/quantity.h"

enum { CHANGE_SET = 0, CHANGE_DELETE = 1 };

bool rate_change_parse_broker(struct slice name, int32_t *out)
{
    int64_t id = 0;
    const char *why = NULL;
    if (!quantity_parse(QUANTITY_COUNT, name, &id, &why) || id > INT32_MAX) return false;
    *out = (int32_t)id;
    return true;
}

static bool is_stored(const struct config_rows *stored, const char *key)
{
    for (size_t i = 0; i < stored->n; i++)
        if (strcmp(stored->at[i].name, key) == 0) return true;
    return false;
}

static struct admin_outcome check_broker(struct admin_call *c, struct store *store, int32_t broker)
{
    struct broker_row row;
    if (broker == RATE_SETTING_ALL_BROKERS) return admin_fine();
    enum status s = query_broker(store, c->arena, broker, &row);
    if (s == STATUS_NO_MEMORY) return admin_out_of_memory();
    if (s == STATUS_OK && row.state != BROKER_REMOVED) return admin_fine();
    return admin_fail(c, KAFKA_INVALID_REQUEST, "Broker %d is not registered in this cluster.",
                      (int)broker);
}

static struct admin_outcome check_value(struct admin_call *c, enum rate_setting setting,
                                        int32_t broker, struct slice text, struct slice *out)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    struct err err = { { 0 } };
    int64_t rate = 0;
    if (!rate_setting_parse(setting, text, &rate, &err))
        return admin_fail(c, KAFKA_INVALID_CONFIG, "%s", err.text);
    *out = slice_of_text(arena_printf(c->arena, "%" PRId64, rate));
    return slice_is_null(*out) ? admin_out_of_memory() : check_broker(c, store, broker);
}

struct admin_outcome rate_change_check(struct admin_call *c, const struct config_rows *stored,
                                       enum rate_setting setting, int32_t broker,
                                       const struct incremental_alter_configs_config *change,
                                       struct config_entry *out)
{
    char key[RATE_SETTING_KEY_SIZE];
    rate_setting_key(setting, broker, key);
    if (change->operation == CHANGE_DELETE && !is_stored(stored, key)) return admin_fine();
    if (change->operation != CHANGE_DELETE && change->operation != CHANGE_SET)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "%s is not a list, so APPEND and SUBTRACT do not apply. Use SET.",
                          rate_setting_name(setting));
    out->name = arena_slice(c->arena, slice_of_text(key));
    if (slice_is_null(out->name)) return admin_out_of_memory();
    return change->operation == CHANGE_SET
               ? check_value(c, setting, broker, change->value, &out->value)
               : admin_fine();
}
