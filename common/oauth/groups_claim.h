/* Reads a user's groups from the claim that `oauth.groups_claim` names. */
#ifndef FLOTILLA_OAUTH_GROUPS_CLAIM_H
#define FLOTILLA_OAUTH_GROUPS_CLAIM_H

#include "common/base/buf.h"

/* `path` is the name of a claim, or else names that lead to a nested one, separated by dots. A claim that is
 * one string is split at `separator`, unless that is NULL or empty.
 *
 * Returns NULL and sets *groups to a list of common/security/group_list.h, which is NULL if the claim is
 * an empty array. If any group cannot be read, it returns a static reason instead, because a Deny could name
 * that group. */
const char *groups_claim_read(struct slice payload, const char *path, const char *separator,
                              struct buf **groups);

#endif
