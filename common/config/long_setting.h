/* The topic settings whose values can exceed a struct topic_value: tags, subscriptions, and the free
 * text of SQS's and SNS's attributes. They are stored byte for byte, and struct topic_config has none
 * of them. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_LONG_SETTING_H
#define FLOTILLA_CONFIG_LONG_SETTING_H

#include "common/config/topic.h"

bool topic_option_is_long(const struct topic_option *option);
/* Whether this may be the setting's value. If not, `expected` continues "expected ". */
bool long_setting_check(const struct topic_option *option, struct slice value,
                        struct err *expected);

#endif
