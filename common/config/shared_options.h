/* The options that decide who a caller is, who is a super user and who is locked out. One node's file
 * would open the whole cluster through them, so each node reports them in its Hello, and the controller
 * leader compares the reports.
 *
 * Every option in struct config_security is shared unless shared_options.c makes an exception, so a new
 * one cannot be forgotten. A report has a line KEY=VALUE for each value that is not empty or zero, and
 * for each item of a list. It holds values instead of digests, because a controller may list fewer
 * items than the brokers, and applies their `deny_principals`.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_CONFIG_SHARED_OPTIONS_H
#define FLOTILLA_CONFIG_SHARED_OPTIONS_H

#include "common/base/process.h"
#include "common/base/slice.h"
#include "common/config/security.h"

/* Only the report of a broker without anonymous clients has this key. The nodes need not agree on it. */
#define SHARED_OPTIONS_LOGINS "logins"

/* The caller frees the report. */
char *shared_options_report(const struct config_security *config);
/* The report for another cluster. Values other than principals are checksums, because a URL may hold a
 * secret. The caller frees it. */
char *shared_options_summary(struct slice report);
/* Takes the next value of `key` off a report. Returns false if none is left. */
bool shared_options_next(struct slice *report, const char *key, struct slice *value);
bool shared_options_have(struct slice report, const char *key, struct slice wanted);

struct shared_report {
    struct process_id process;
    struct slice text;
};

struct shared_difference {
    const char *key;                 /* NULL if the nodes agree */
    struct process_id first, second; /* the second is more likely the one to correct */
};

struct shared_difference shared_options_compare(const struct shared_report *nodes, size_t n);
/* An option by which a broker of a copy may admit a caller that a broker of its original rejects, or
 * NULL. It takes two summaries, and ignores super_users, because a copy may have an administrator of its own. */
const char *shared_options_find_laxer(struct slice original, struct slice copy);

#endif
