/* Checks clear-text passwords against SCRAM credentials without blocking the event loop.
 *
 * Only one check runs in a job at a time, so waiting checks can be canceled and TLS handshakes get
 * their turn in between. The last correct password of each user is remembered as a keyed hash that
 * also covers the credential. A client that reconnects therefore costs no PBKDF2, and a changed
 * credential matches nothing.
 *
 * Owned by the authenticator and used only on the event loop. */
#ifndef FLOTILLA_SECURITY_PASSWORD_CHECKER_H
#define FLOTILLA_SECURITY_PASSWORD_CHECKER_H

#include "common/security/sasl_message.h"

struct password_checker;

/* One check, embedded in its starter's state. */
struct password_check {
    struct principal user;
    struct scram_credential credential;
    size_t password_bytes;
    uint8_t password[SASL_PASSWORD_BYTES_MAX];
    void (*cb)(struct password_check *check, bool matches);
    /* private */
    struct list node;
};

struct password_checker *password_checker_new(struct env *env);
/* Whether this password is known to be correct. It takes microseconds. */
bool password_checker_remembers(struct password_checker *p, const struct password_check *check);
void password_checker_start(struct password_checker *p, struct password_check *check);
/* The callback is not called, and the check may be freed at once. */
void password_checker_cancel(struct password_checker *p, struct password_check *check);
/* Forgets the users for which `keeps` returns false. */
void password_checker_prune(struct password_checker *p, bool (*keeps)(void *arg, struct slice user),
                            void *arg);
/* Starts no more jobs. Returns false if none runs; otherwise calls back when it has ended. */
bool password_checker_stop(struct password_checker *p, void (*on_stopped)(void *arg), void *arg);
void password_checker_free(struct password_checker *p);

#endif
