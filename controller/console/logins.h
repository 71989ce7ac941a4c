/* The sessions of signed-in browsers. A request must present two secrets of its session: the cookie,
 * which scripts cannot read, and the CSRF token, which other origins cannot read.
 *
 * Not thread-safe; struct console guards it with a mutex. Sessions are kept only in the memory of
 * one controller. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_LOGINS_H
#define FLOTILLA_CONTROLLER_CONSOLE_LOGINS_H

#include "common/security/principal.h"

enum {
    LOGIN_SECRET_SIZE = 65, /* 256 bits in hexadecimal, and a NUL */
    LOGIN_IDLE_MS = 30 * 60 * 1000,
    LOGIN_LIFETIME_MS = 12 * 60 * 60 * 1000,
    LOGINS_MAX = 256,
};

struct login {
    char cookie[LOGIN_SECRET_SIZE]; /* empty: the slot is free */
    char csrf_token[LOGIN_SECRET_SIZE];
    struct principal user;
    bool is_revoked; /* its user or its credential is no longer valid */
    uint32_t stamp;  /* from users_check_password or users_check_token */
    uint64_t started_ms, active_ms;
    uint64_t token_expires_ms; /* of a proxy's token with which it began; 0 for other sessions */
};

/* Zeroed: empty. */
struct logins {
    struct login at[LOGINS_MAX];
};

void login_secret_new(struct env *env, char out[LOGIN_SECRET_SIZE]);

/* When the table is full, this ends the least recently active session of the same user, or of any
 * user if there is none. */
struct login *logins_add(struct logins *all, struct env *env, const struct principal *user,
                         uint64_t now_ms);
/* NULL if there is no such session or it has expired. `cookie` may be NULL. */
struct login *logins_find(struct logins *all, const char *cookie, uint64_t now_ms);
/* For the user, when logins_find has found no session. The text is static. */
const char *logins_why_ended(const struct logins *all, const char *cookie, uint64_t now_ms);
void login_end(struct login *login);

#endif
