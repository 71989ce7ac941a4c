#include "common/config/mirror_defaults.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

bool mirror_default_is_compared(const struct topic_option *option)
{
    return option->broker_option != NULL && option->support == TOPIC_OPTION_HONOURED &&
           mirror_setting_is_copied(option);
}

static const struct source_setting *find(const struct source_setting *broker, size_t n,
                                         const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (slice_equal_text(broker[i].name, name) && !slice_is_null(broker[i].value))
            return &broker[i];
    return NULL;
}

/* Kafka leaves a period in milliseconds unset if it is given in a larger unit. */
const struct source_setting *mirror_default_find(const struct topic_option *option,
                                                 const struct source_setting *broker, size_t n,
                                                 struct topic_value *out)
{
    static const struct {
        const char *name, *coarser;
        int64_t unit_ms;
    } periods[] = {
        { "log.retention.ms", "log.retention.minutes", 60000 },
        { "log.retention.ms", "log.retention.hours", 3600000 },
        { "log.roll.ms", "log.roll.hours", 3600000 },
    };
    const struct source_setting *s = find(broker, n, option->broker_option);
    if (s != NULL) return topic_value_parse(option, s->value, out, NULL) == STATUS_OK ? s : NULL;
    for (size_t i = 0; i < sizeof periods / sizeof *periods; i++) {
        if (strcmp(periods[i].name, option->broker_option) != 0) continue;
        s = find(broker, n, periods[i].coarser);
        if (s == NULL || !slice_to_text(s->value, out->text, sizeof out->text)) continue;
        int64_t count = strtoll(out->text, NULL, 10);
        snprintf(out->text, sizeof out->text, "%" PRId64,
                 count < 0 || count > INT32_MAX ? -1 : count * periods[i].unit_ms);
        return s;
    }
    return NULL;
}
