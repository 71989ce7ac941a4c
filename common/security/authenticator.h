/* What all logins of a process share: the users, the denied principals, the token verifier, and the
 * recent failures of each address. sasl_server.h runs one login against it.
 *
 * Owned by the gate of the service and used only on the event loop. */
#ifndef FLOTILLA_SECURITY_AUTHENTICATOR_H
#define FLOTILLA_SECURITY_AUTHENTICATOR_H

#include "common/base/metrics.h"
#include "common/security/scram.h"
#include "common/security/token_verifier.h"

struct access;
struct authenticator;
struct group_table;
struct password_checker;
struct stored_access_key;

struct authenticator_settings {
    /* Whether `deny_principals` lists the principal now. May be NULL. */
    bool (*is_denied)(const void *owner, const struct principal *principal);
    const void *owner;
    struct token_verifier *token_verifier; /* NULL without OAUTHBEARER */
    struct group_table *groups;            /* may be NULL without a verifier */
    bool ignores_groups; /* the verifier reads none, so those of every token are unknown */
};

struct authenticator *authenticator_new(struct env *env, struct metrics *metrics);
void authenticator_configure(struct authenticator *a,
                             const struct authenticator_settings *settings);
/* Notes the methods of a listener. */
void authenticator_offer(struct authenticator *a, unsigned methods);
/* Borrowed until the next call. NULL, as at first, means that the users are not known. */
void authenticator_set_access(struct authenticator *a, const struct access *access);
/* No login may be left, and the password checker must have stopped. */
void authenticator_free(struct authenticator *a);

/* Whether this process's `deny_principals` lists the principal. */
bool authenticator_denies(const struct authenticator *a, const struct principal *principal);
/* Whether a principal that logged in with `method` may still have a session: it is not denied, and
 * if it used a password, its user still exists. */
bool authenticator_admits(const struct authenticator *a, const struct principal *principal,
                          enum auth_method method);
/* Whether the key that has signed a token at its login is still in the key set. */
bool authenticator_has_signing_key(const struct authenticator *a, uint32_t key_stamp);
/* Counts the result of a login for the metrics. */
void authenticator_count(struct authenticator *a, enum auth_method method, bool is_success);
/* Changes when the user's password does, and is 0 if there is no such user. */
uint32_t authenticator_password_stamp(const struct authenticator *a, struct slice user);

/* NULL if there is none. Valid until the users change. */
const struct stored_access_key *authenticator_access_key(const struct authenticator *a,
                                                         struct slice key_id);

/* ---- for the logins ---- */

struct env *authenticator_env(const struct authenticator *a);
struct password_checker *authenticator_password_checker(const struct authenticator *a);
struct token_verifier *authenticator_token_verifier(const struct authenticator *a);
/* Gives the principal of a valid token its groups. Returns NULL, or why that is not possible now. */
const char *authenticator_add_groups(struct authenticator *a, struct token_claims *claims);
bool authenticator_knows_users(const struct authenticator *a);
/* The credential that `method` checks the user's password against; NULL if there is none. */
const struct scram_credential *authenticator_credential(const struct authenticator *a,
                                                        struct slice user, enum auth_method method);
/* A credential that no password matches. It looks like a real one, and is the same on every attempt
 * and every node, so that a client cannot find out which users exist. */
void authenticator_fake_credential(struct authenticator *a, struct slice user,
                                   enum auth_method method, struct scram_credential *out);

/* ---- slowing down the guessing of passwords; keys, tokens and certificates cannot be guessed ---- */

void authenticator_note_success(struct authenticator *a, const struct env_ip *ip,
                                struct slice user);
/* `password` is empty if the mechanism does not reveal it. */
void authenticator_note_failure(struct authenticator *a, const struct env_ip *ip, struct slice user,
                                struct slice password);
/* Whether this was the latest wrong password of a user that has logged in from the address. */
bool authenticator_repeats_failure(struct authenticator *a, const struct env_ip *ip,
                                   struct slice user, struct slice password);
/* How long a login from this address has to wait. */
uint64_t authenticator_penalty_ms(struct authenticator *a, const struct env_ip *ip);
/* Whether the user has logged in from this address, and few passwords were tried for it there since.
 * Its right password is then spared the penalty, because the address may be a load balancer's. */
bool authenticator_trusts(struct authenticator *a, const struct env_ip *ip, struct slice user);

#endif
