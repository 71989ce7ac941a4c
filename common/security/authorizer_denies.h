/* Tells which principals an authorizer's Deny ACLs name, for the owners of copy paths. */
#ifndef FLOTILLA_SECURITY_AUTHORIZER_DENIES_H
#define FLOTILLA_SECURITY_AUTHORIZER_DENIES_H

#include "common/security/authorizer.h"

/* In any mode, and for any resource and host. User:* does not count. It may visit every ACL. */
bool authorizer_denies_name(const struct authorizer *a, struct slice principal);

#endif
