/* The form of an access key, with which Amazon's SDKs sign requests. The functions are pure.
 *
 * The id is a hash of the random secret. Two clusters that list the same id therefore have the same
 * secret, and a secret that was copied wrongly does not match its id. */
#ifndef FLOTILLA_SECURITY_ACCESS_KEY_H
#define FLOTILLA_SECURITY_ACCESS_KEY_H

#include "common/base/slice.h"

/* Amazon's lengths. Both consist of letters and digits, so they need no escaping in a URL. */
enum { ACCESS_KEY_ID_LENGTH = 20, ACCESS_KEY_SECRET_LENGTH = 40 };

struct access_key {
    char id[ACCESS_KEY_ID_LENGTH + 1];
    char secret[ACCESS_KEY_SECRET_LENGTH + 1];
};

void access_key_generate(const uint8_t random[ACCESS_KEY_SECRET_LENGTH], struct access_key *out);
/* No secret has the form of an id, so a text that passes may be logged. */
bool access_key_id_is_valid(struct slice id);
bool access_key_is_valid(struct slice id, struct slice secret);

#endif
