/* Checks a JSON document against a JSON Schema of the drafts 4 to 2020-12. Numbers are compared
 * exactly. `format` is only an annotation, as the later drafts define it. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_JSON_VALIDATE_H
#define FLOTILLA_DECODE_HELPER_JSON_VALIDATE_H

#include "controller/decode/json_tree.h"

struct json_validator;

struct json_validator *json_validator_new(void);
void json_validator_free(struct json_validator *v);
/* Adds a schema after those that it refers to. The last one is used for checking. */
bool json_validator_add(struct json_validator *v, const char *name, struct slice text,
                        struct err *err);
/* Says that the schemas came from local files, whose paths are their names. No registry has checked
 * them, so this fails unless they are well-formed. */
bool json_validator_use_files(struct json_validator *v, struct err *err);
/* `document` must have passed json_tree_check. It is also rejected if it cannot be checked, for
 * example because a $ref leads nowhere. */
bool json_validator_check(struct json_validator *v, const struct json_node *document,
                          struct err *err);

#endif
