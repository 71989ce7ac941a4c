#include <string.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/messages.h"

const struct message_type *message_type_find(const char *name)
{
    for (size_t i = 0; i < MESSAGE_TYPE_COUNT; i++)
        if (strcmp(message_types[i].name, name) == 0) return &message_types[i];
    return NULL;
}

struct api_messages api_messages_of(int16_t api_key)
{
    const struct api *api = api_find(api_key);
    ASSERT(api != NULL);
    return api_messages[api - api_table];
}
