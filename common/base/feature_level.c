#include "common/base/feature_level.h"

enum status feature_level_require(int32_t current, int32_t needed, const char *feature,
                                  struct err *err)
{
    if (current >= needed) return STATUS_OK;
    if (current == FEATURE_LEVEL_UNKNOWN)
        err_set(err,
                "%s needs feature level %d, and this process has not received the cluster's level "
                "yet. Try again; `flotilla cluster upgrade --finalize` raises the level.",
                feature, (int)needed);
    else
        err_set(err,
                "%s needs feature level %d, but the cluster is at level %d. Upgrade every "
                "controller and broker, then run `flotilla cluster upgrade --finalize`.",
                feature, (int)needed, (int)current);
    return STATUS_UNSUPPORTED_VERSION;
}
