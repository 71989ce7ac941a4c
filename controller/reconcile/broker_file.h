/* The options in a broker's file that must fit those of the other brokers, as it has registered them.
 * Plain data. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_BROKER_FILE_H
#define FLOTILLA_CONTROLLER_RECONCILE_BROKER_FILE_H

#include "common/config/config.h"
#include "common/config/file_option.h"

struct broker_file {
    int64_t values[FILE_OPTIONS];
    struct broker_file_listener {
        char name[CONFIG_NAME_SIZE];
        uint32_t authentication; /* as in struct config_listener */
    } listeners[CONFIG_LISTENERS_MAX];
    size_t listeners_n;
};

#endif
