/* The options that decide who a caller is, who is a super user and who is locked out. Each node reports
 * them in its Hello. The controller leader puts the majority's in force (options_in_force.h), and
 * compares the reports for the status.
 *
 * Every option in struct config_security is shared unless shared_options.c makes an exception, so a new
 * one cannot be forgotten. A report has a line KEY=VALUE for each value that is not empty or zero, and
 * for each item of a list. For a file of CAs or keys it has the fingerprints of what the node has loaded.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_CONFIG_SHARED_OPTIONS_H
#define FLOTILLA_CONFIG_SHARED_OPTIONS_H

#include "common/base/process.h"
#include "common/base/slice.h"
#include "common/config/security.h"

/* Only the report of a broker without anonymous clients has this key. */
#define SHARED_OPTIONS_LOGINS "logins"
/* The keys of the fingerprints, which common/node/node_security.c adds. */
#define SHARED_OPTIONS_CA "tls.ca entries"
#define SHARED_OPTIONS_CLIENT_CA "tls.client_ca entries"
#define SHARED_OPTIONS_TOKEN_KEY "oauth.jwks entries"

/* The caller frees the report. */
char *shared_options_report(const struct config_security *config);
/* The report for another cluster. Values other than principals are checksums, because a URL may hold a
 * secret. The caller frees it. */
char *shared_options_summary(struct slice report);
bool shared_options_next_line(struct slice *report, struct slice *line);
/* Takes the next value of `key` off a report. Returns false if none is left. */
bool shared_options_next(struct slice *report, const char *key, struct slice *value);
bool shared_options_have(struct slice report, const char *key, struct slice wanted);
/* Whether the node uses what the key configures. A node that accepts no tokens has no issuer. */
bool shared_options_apply(const char *key, struct slice report);

struct shared_report {
    struct process_id process;
    struct slice text;
};

struct shared_difference {
    const char *key;                 /* NULL if the nodes agree */
    struct process_id first, second; /* the second is more likely the one to correct */
};

/* Nodes with a null text are left out. */
struct shared_difference shared_options_compare(const struct shared_report *nodes, size_t n);
/* The same for what no vote can close: the CAs that may issue a node's certificate, which must work
 * before there is any metadata, and a listener without logins. */
struct shared_difference shared_options_compare_entrances(const struct shared_report *nodes,
                                                          size_t n);
/* An option by which a broker of a copy may admit a caller that a broker of its original rejects, or
 * NULL. It takes two summaries, and ignores super_users, because a copy may have an administrator of its own. */
const char *shared_options_find_laxer(struct slice original, struct slice copy);

#endif
