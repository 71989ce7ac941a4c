/* The topic settings in which Flotilla keeps state of its own, such as the fence of a planned switch.
 *
 * Terraform and topic operators remove every setting of a topic that they do not declare. So
 * DescribeConfigs reports these as defaults, and only a request that names one changes it. */
#ifndef FLOTILLA_CONFIG_STATE_SETTING_H
#define FLOTILLA_CONFIG_STATE_SETTING_H

#include <stdbool.h>

bool is_state_setting(const char *name);

#endif
