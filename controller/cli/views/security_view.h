/* The security section of `flotilla cluster status`. Pure. */
#ifndef FLOTILLA_CLI_SECURITY_VIEW_H
#define FLOTILLA_CLI_SECURITY_VIEW_H

#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "proto/gen/cluster_status.h"

/* One object for each process. Empty if the cluster uses neither TLS nor ACLs. */
json_t *security_view_tree(const struct cluster_status_response *s);
void security_view_add(const struct cluster_status_response *s, struct text *out);
/* No node knows the administrator's own certificate. */
struct secure;
void security_view_add_own_expiry(const struct secure *own, int64_t now_ms, struct text *out);

#endif
