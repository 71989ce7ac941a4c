/* Finds the common typing mistakes behind a YAML file that was rejected: tabs, invisible
 * characters, key=value, key:value and unquoted IPv6 addresses. libyaml reports these as grammar
 * errors, often on a neighbouring line.
 *
 * Pure. It only explains a rejection and never causes one. */
#ifndef FLOTILLA_CONFIG_YAML_TYPO_H
#define FLOTILLA_CONFIG_YAML_TYPO_H

#include "common/config/document.h"

enum yaml_typo_scope {
    YAML_TYPO_IN_WORD,      /* a key or value was rejected: look for odd characters on its line */
    YAML_TYPO_IN_STRUCTURE, /* look for every mistake, on the line and its two neighbours */
};

/* Returns the cause and moves *mark to it, or returns NULL. */
const char *yaml_typo_find(struct slice text, enum yaml_typo_scope scope, struct config_mark *mark);

#endif
