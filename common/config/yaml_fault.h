/* The places and texts of mistakes in YAML, for document.c and tree.c. Pure. */
#ifndef FLOTILLA_CONFIG_YAML_FAULT_H
#define FLOTILLA_CONFIG_YAML_FAULT_H

#include <yaml.h>

#include "common/config/document.h"

struct config_mark yaml_fault_mark(yaml_mark_t mark);
/* Says why the parser of `text` has failed, and returns where. */
struct config_mark yaml_fault_describe(const yaml_parser_t *parser, struct slice text,
                                       struct err *what);
/* An editor may not show what breaks the structure at `line`. This appends the last tab, unusual
 * space or invisible character up to the next line, if there is one. */
void yaml_fault_add_hidden_cause(struct slice text, int line, struct err *what);
/* Whether it is an unusual space or an invisible character. */
bool yaml_fault_is_hidden(uint32_t code_point);

#endif
