#include "controller/decode/schema_choice.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/uuid.h"
#include "controller/decode/registry.h"

/* Returns 0 unless the text is a number from 1 to INT32_MAX. */
static int32_t positive_number(const char *text)
{
    unsigned long long number = strtoull(text, NULL, 10);
    return text[strspn(text, "0123456789")] == '\0' && number <= INT32_MAX ? (int32_t)number : 0;
}

struct schema_choice schema_choice_parse(const char *text, const char *topic, enum record_part part,
                                         struct arena *a)
{
    struct schema_choice c = { .version = -1 };
    const char *colon = strrchr(text, ':'), *version = colon != NULL ? colon + 1 : text;
    uint8_t guid[16];
    if (positive_number(text) > 0) snprintf(c.id, sizeof c.id, "%d", positive_number(text));
    if (uuid_from_hex(slice_of_text(text), guid)) uuid_to_hex(guid, c.id);
    if (c.id[0] != '\0') return c;
    c.subject = slice_of_text(text);
    if (positive_number(version) > 0) c.version = positive_number(version);
    if (c.version > 0 || strcmp(version, "latest") == 0)
        c.subject.n = colon != NULL ? (size_t)(colon - text) : 0;
    if (c.subject.n == 0)
        c.subject = slice_of_text(arena_printf(a, "%s-%s", topic, record_part_name(part)));
    return c;
}

enum status schema_choice_resolve(struct schema_choice *choice, struct registry *registry,
                                  struct err *err)
{
    json_t *version = NULL;
    if (choice->id[0] != '\0') return STATUS_OK;
    enum status s = registry_get_version(registry, choice->subject, choice->version, &version, err);
    json_int_t id = json_integer_value(json_object_get(version, "id"));
    json_decref(version);
    if (id > 0 && id <= INT32_MAX) {
        snprintf(choice->id, sizeof choice->id, "%d", (int)id);
        return STATUS_OK;
    }
    if (s == STATUS_OK) err_set(err, "the schema registry's response has no valid id");
    if (choice->version > 0) err_wrap(err, "version %d", choice->version);
    err_wrap(err, "subject %.*s", (int)choice->subject.n, (const char *)choice->subject.at);
    return s == STATUS_OK || registry_is_silent(registry) ? STATUS_UNREACHABLE : s;
}
