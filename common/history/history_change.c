#include "common/history/history_change.h"

#include <ctype.h>

enum detail_use {
    DETAIL_RESTRICTED, /* it may name any topic or group */
    DETAIL_SHOWN,      /* it names none */
    DETAIL_DROPPED,    /* it needs more than the event's permission */
};

struct wording {
    const char *api, *kind, *summary;
    enum detail_use detail;
};

/* Any other API is a "change" under its own name, with a restricted detail. */
static const struct wording WORDINGS[] = {
    { "AlterConfigs", "setting", "changed", DETAIL_RESTRICTED },
    { "IncrementalAlterConfigs", "setting", "changed", DETAIL_RESTRICTED },
    { "AlterClientQuotas", "setting", "quota", DETAIL_SHOWN },
    { "LogLevel", "setting", "log level", DETAIL_SHOWN },
    { "OffsetCommit", "reset", "offsets reset", DETAIL_RESTRICTED },
    { "AlterShareGroupOffsets", "reset", "offsets reset", DETAIL_RESTRICTED },
    { "OffsetDelete", "reset", "offsets deleted", DETAIL_RESTRICTED },
    { "DeleteShareGroupOffsets", "reset", "offsets deleted", DETAIL_RESTRICTED },
    { "CreateTopics", "change", "created", DETAIL_DROPPED },
    { "DeleteTopics", "change", "deleted", DETAIL_RESTRICTED },
    { "DeleteGroups", "change", "deleted", DETAIL_RESTRICTED },
    { "CreatePartitions", "change", "partitions added", DETAIL_SHOWN },
    { "DeleteRecords", "change", "records deleted", DETAIL_SHOWN },
    { "CreateAcls", "change", "ACL added", DETAIL_RESTRICTED },
    { "DeleteAcls", "change", "ACL deleted", DETAIL_RESTRICTED },
    { "AdminCommand", "change", "command", DETAIL_RESTRICTED },
};

static struct wording wording_of(const char *api)
{
    for (size_t i = 0; i < sizeof WORDINGS / sizeof *WORDINGS; i++)
        if (strcmp(api, WORDINGS[i].api) == 0) return WORDINGS[i];
    return (struct wording){ api, "change", api, DETAIL_RESTRICTED };
}

/* Kafka Streams purges these topics twice a minute. */
static bool is_routine_purge(const struct audit_event *change)
{
    struct slice name = change->resource, suffix = slice_of_text("-repartition");
    return strcmp(change->api, "DeleteRecords") == 0 && name.n > suffix.n &&
           slice_equal(slice_of(name.at + name.n - suffix.n, suffix.n), suffix);
}

static const char *object_of(const struct audit_event *change, struct arena *arena)
{
    if (strcmp(change->resource_type, "Cluster") == 0 || change->resource.n == 0) return "cluster";
    return arena_printf(arena, "%c%s %.*s", tolower((unsigned char)change->resource_type[0]),
                        change->resource_type + 1, (int)change->resource.n,
                        (const char *)change->resource.at);
}

static void set_texts(struct history_event *event, const struct audit_event *change,
                      struct wording wording, struct arena *arena)
{
    event->message = slice_of_text(wording.summary);
    if (change->detail == NULL || change->detail[0] == '\0') return;
    struct slice full =
        slice_of_text(arena_printf(arena, "%s: %s", wording.summary, change->detail));
    if (!slice_is_null(change->topic))
        event->message = slice_of_text(change->detail);
    else if (wording.detail == DETAIL_SHOWN)
        event->message = full;
    else if (wording.detail == DETAIL_RESTRICTED)
        event->detail = full;
}

static bool concerns(const struct audit_event *change, const char *resource_type)
{
    return strcmp(change->resource_type, resource_type) == 0;
}

bool history_change_describe(const struct audit_event *change, uint32_t index, struct arena *arena,
                             struct history_entry *out)
{
    /* Subjects have permissions of their own, and the registry keeps their versions. */
    if (index >= (change->changes != NULL ? change->changes->n : 1) || change->api == NULL ||
        concerns(change, "Subject") || is_routine_purge(change))
        return false;
    struct wording wording = wording_of(change->api);
    bool is_setting = change->changes != NULL || strcmp(wording.kind, "setting") == 0;
    struct history_event *event = arena_alloc(arena, sizeof *event);
    *event = (struct history_event){
        .kind = slice_of_text(wording.kind),
        .code = slice_of_text(change->api),
        .object = slice_of_text(object_of(change, arena)),
        .principal = slice_of_text(principal_text(change->principal)),
        .topic = concerns(change, "Topic") ? change->resource : change->topic,
        .group = concerns(change, "Group") ? change->resource : SLICE_NULL,
    };
    if (change->changes != NULL)
        event->message = change->changes->at[index];
    else
        set_texts(event, change, wording, arena);
    if (change->ip != NULL)
        event->address = slice_of_text(ip_text(change->ip, arena_alloc(arena, IP_TEXT_SIZE)));
    if (is_setting || concerns(change, "Cluster"))
        event->permission = HISTORY_PERMISSION_DESCRIBE_CONFIGS;
    else if (!slice_is_null(event->topic) || !slice_is_null(event->group))
        event->permission = HISTORY_PERMISSION_DESCRIBE;
    out->entry_class = is_setting ? HISTORY_CLASS_SETTING : HISTORY_CLASS_CHANGE;
    out->event = event;
    return true;
}
