#include "controller/console/logins.h"

#include <stdio.h>

#include "common/base/hex.h"
#include "common/net/http_site.h"

void login_secret_new(struct env *env, char out[LOGIN_SECRET_SIZE])
{
    uint8_t random[LOGIN_SECRET_SIZE / 2];
    env_random(env, random, sizeof random);
    hex_encode(slice_of(random, sizeof random), out);
    explicit_bzero(random, sizeof random);
}

static bool is_live(const struct login *login, uint64_t now_ms)
{
    return login->cookie[0] != '\0' && now_ms < login->active_ms + LOGIN_IDLE_MS &&
           now_ms < login->started_ms + LOGIN_LIFETIME_MS && !login->is_revoked &&
           (login->token_expires_ms == 0 || now_ms < login->token_expires_ms);
}

static struct login *slot_for(struct logins *all, const struct principal *user, uint64_t now_ms)
{
    struct login *oldest = &all->at[0], *oldest_own = NULL;
    for (struct login *l = all->at; l < all->at + LOGINS_MAX; l++) {
        if (!is_live(l, now_ms)) return l;
        if (l->active_ms < oldest->active_ms) oldest = l;
        if (principal_equal(&l->user, user) &&
            (oldest_own == NULL || l->active_ms < oldest_own->active_ms))
            oldest_own = l;
    }
    return oldest_own != NULL ? oldest_own : oldest;
}

struct login *logins_add(struct logins *all, struct env *env, const struct principal *user,
                         uint64_t now_ms)
{
    struct login *login = slot_for(all, user, now_ms);
    *login = (struct login){ .user = *user, .started_ms = now_ms, .active_ms = now_ms };
    login_secret_new(env, login->cookie);
    login_secret_new(env, login->csrf_token);
    return login;
}

struct login *logins_find(struct logins *all, const char *cookie, uint64_t now_ms)
{
    for (struct login *l = all->at; l < all->at + LOGINS_MAX; l++)
        if (is_live(l, now_ms) && http_secret_matches(l->cookie, cookie)) return l;
    return NULL;
}

const char *logins_why_ended(const struct logins *all, const char *cookie, uint64_t now_ms)
{
    for (const struct login *l = all->at; l < all->at + LOGINS_MAX; l++) {
        if (!http_secret_matches(l->cookie, cookie)) continue;
        if (l->is_revoked)
            return "the session has ended, because its password or key was changed, or its user was "
                   "deleted or locked out";
        if (l->token_expires_ms != 0 && now_ms >= l->token_expires_ms)
            return "the session has ended, because its token has expired";
        return l->active_ms + LOGIN_IDLE_MS < l->started_ms + LOGIN_LIFETIME_MS
                   ? "the session has ended after 30 minutes without a click"
                   : "the session has ended after 12 hours";
    }
    return cookie == NULL
               ? "the session has ended, because this browser has signed out"
               : "the session has ended, because it has expired or the controller has restarted";
}

void login_end(struct login *login)
{
    explicit_bzero(login, sizeof *login);
}
