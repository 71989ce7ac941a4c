#include "common/config/state_setting.h"

#include <string.h>

#include "common/base/kept_name.h"
#include "common/config/sqs_queue.h"
#include "common/config/topic.h"

bool is_state_setting(const char *name)
{
    static const char *const names[] = { TOPIC_FENCED_BY, SQS_SETTING_CREATED, SQS_SETTING_CREATING,
                                         SQS_SETTING_MODIFIED };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0) return true;
    return strncmp(name, KEPT_SETTING_PREFIX, strlen(KEPT_SETTING_PREFIX)) == 0;
}
