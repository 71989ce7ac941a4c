/* Makes another server's text fit for logs and the status. Pure. */
#ifndef FLOTILLA_CLOUD_REDACT_H
#define FLOTILLA_CLOUD_REDACT_H

#include <stddef.h>

/* Writes one line of printable ASCII without double quotes, in which the secrets are replaced,
 * because servers like to repeat them. `secrets` ends with NULL, and may contain empty texts. */
void redact_line(const char *const *secrets, const char *text, char *out, size_t size);

#endif
