#include "controller/cli/commands/records/copied_ids.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "controller/decode/decode.h"

/* A write must not depend on a registry, so one that cannot answer admits every id. */
static void find_subject(struct copied_ids *ids, struct cli *cli, struct registry *registry,
                         const char *subject)
{
    json_t *latest = NULL;
    struct err err;
    enum status s = registry_get_version(registry, slice_of_text(subject), -1, &latest, &err);
    const char *target = json_string_value(json_object_get(latest, "subject"));
    ids->subject = target != NULL ? arena_printf(&cli->arena, "%s", target) : subject;
    json_decref(latest);
    ids->admits = s == STATUS_OK ? COPIED_IDS_OF_SUBJECT : COPIED_IDS_ANY;
    if (s != STATUS_OK && s != STATUS_NOT_FOUND)
        cli_warn(cli, "schema ids cannot be compared with subject %s: %s", subject, err.text);
}

/* NOT_FOUND if no version of the subject has that id. `target` differs from it if it is an alias. */
static enum status find_id(struct registry *registry, int32_t id, const char *subject,
                           const char *target, struct err *err)
{
    char text[SCHEMA_ID_SIZE];
    json_t *uses = NULL;
    snprintf(text, sizeof text, "%d", id);
    enum status s = registry_get_uses(registry, text, subject, &uses, err);
    bool is_found = false;
    for (size_t i = 0; i < json_array_size(uses); i++) {
        const char *name = json_string_value(json_object_get(json_array_get(uses, i), "subject"));
        is_found |= name != NULL && strcmp(name, target) == 0;
    }
    json_decref(uses);
    return s == STATUS_OK && !is_found ? STATUS_NOT_FOUND : s;
}

bool copied_ids_admit(struct copied_ids *ids, struct cli *cli, struct registry *registry,
                      struct copied_id copied, struct err *err)
{
    if (ids->admits == COPIED_IDS_ANY) return true;
    for (size_t i = 0; i < ids->n; i++)
        if (ids->admitted[i] == copied.id) return true;
    const char *part = record_part_name(copied.part);
    const char *subject = arena_printf(&cli->arena, "%s-%s", copied.topic, part);
    if (ids->admits == COPIED_IDS_UNKNOWN) find_subject(ids, cli, registry, subject);
    if (ids->admits == COPIED_IDS_ANY) return true;
    enum status s = find_id(registry, copied.id, subject, ids->subject, err);
    if (s == STATUS_NOT_FOUND)
        err_set(err,
                "its schema id %d is not in subject %s, and can mean another schema in "
                "another cluster; to convert the records, run: flotilla consume SOURCE --decode -o "
                "json | flotilla produce %s --input json --%s-schema latest",
                copied.id, subject, copied.topic, part);
    if (s != STATUS_OK) return false;
    ids->admitted = array_reserve(ids->admitted, &ids->capacity, ids->n + 1, sizeof *ids->admitted);
    ids->admitted[ids->n++] = copied.id;
    return true;
}

void copied_ids_close(struct copied_ids *ids)
{
    free(ids->admitted);
}
