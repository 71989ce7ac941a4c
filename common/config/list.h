/* Values and comma-separated lists, as people type them. The functions are pure. */
#ifndef FLOTILLA_CONFIG_LIST_H
#define FLOTILLA_CONFIG_LIST_H

#include "common/base/slice.h"

/* `text` without the white space and the pair of quotes that environment files leave around it. */
struct slice config_text_unwrap(struct slice text);
/* Takes the next item, unwrapped, off a comma-separated list. False if none is left. */
bool config_list_next(struct slice *list, struct slice *item);

#endif
