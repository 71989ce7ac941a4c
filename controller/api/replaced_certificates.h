/* Revokes the certificates of a broker or controller whose machine has been replaced.
 *
 * Every controller notes which of its peers' certificates belong to members, so any of them can
 * revoke one once it leads. It acts only on what it has seen itself, and only from the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_REPLACED_CERTIFICATES_H
#define FLOTILLA_CONTROLLER_API_REPLACED_CERTIFICATES_H

struct controller;

/* Call it when the metadata, the leadership or the peers' certificates have changed. */
void replaced_certificates_review(struct controller *c);

#endif
