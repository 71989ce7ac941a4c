/* Converts between the registry's rows and the JSON of Confluent's REST API, and computes the
 * hashes that identify a schema. The functions are pure, and their arenas must have no limit. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_SCHEMA_JSON_H
#define FLOTILLA_CONTROLLER_REGISTRY_SCHEMA_JSON_H

#include <jansson.h>

#include "controller/decode/schema_check.h"
#include "controller/state/schemas.h"

/* Of the `metadata` object of one schema, which is stored uncompressed. */
#define LIMIT_SCHEMA_METADATA_BYTES KIB(64)

/* Flotilla's own member of the global configuration. */
#define SETTING_RESTRICTION "restrictRegistration"

/* Reads `schema`, `schemaType`, `references`, `metadata`, `id` and `guid`. An absent id or GUID is
 * zero. Fails with STATUS_INVALID, STATUS_TOO_BIG, or STATUS_DENIED for a rule set. */
enum status schema_from_json(const json_t *object, struct arena *a, struct stored_schema *out,
                             struct slice *text, struct err *err);
/* The same members, except for `id`. */
json_t *schema_to_json(const struct stored_schema *schema, struct slice text);
/* A new reference. The object is empty if the schema has no metadata. */
json_t *schema_metadata_json(const struct stored_schema *schema);

/* Clients send null, "", [], {} or an object of those for a member that they do not use. */
bool schema_member_is_set(const json_t *object, const char *name);
/* Accepts -1 to INT32_MAX, also in a string. An absent member is 0. */
bool schema_member_number(const json_t *object, const char *name, int32_t *out);

/* Sets the three hashes. `description` is NULL for a text that has not been parsed. */
void schema_set_hashes(struct stored_schema *schema, struct slice text,
                       const struct schema_description *description);
/* Follows schema_set_hashes. Compresses the text, and derives a GUID if the schema has none. */
void schema_pack(struct stored_schema *schema, struct slice text, struct arena *a);

/* Removes the prefix of the default context, which any subject may have. */
struct slice subject_without_context(struct slice subject);
/* Removes the byte order mark with which some editors begin a file. */
struct slice schema_without_bom(struct slice text);
/* Why this cannot name a subject, or NULL. */
const char *subject_name_problem(struct slice subject);
bool schema_guid_parse(struct slice text, struct uuid *out);

/* Names are matched in any case. An unknown name, or NULL, gives the value UNSET. */
enum compatibility_level compatibility_level_parse(const char *name);
enum registry_mode registry_mode_parse(const char *name);
const char *compatibility_level_name(enum compatibility_level level);
const char *registry_mode_name(enum registry_mode mode);

#endif
