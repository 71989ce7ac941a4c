/* program -- what main does in both programs: command line and configuration, the real environment,
 * signals, metrics over HTTP, an orderly end.
 *
 *   1 config_start        --help, --check-config and the like end here
 *   2 env, open           blocking: identity, files, listeners     refused: one line, exit 1
 *   3 loop                until a signal; SIGHUP reloads (reloader.h)
 *   4 SIGTERM, SIGINT     stop: leaderships move away, answers leave, logs close    a second: at once
 *
 * The only place above common/env that knows the real environment. */
#ifndef FLOTILLA_PROGRAM_PROGRAM_H
#define FLOTILLA_PROGRAM_PROGRAM_H

#include "common/base/diagnostics.h"
#include "common/base/metrics.h"
#include "common/config/arguments.h"
#include "common/config/config.h"
#include "common/env/env.h"

struct http_site;
struct listener_limit;

struct program {
    enum config_program which;
    enum status (*open)(struct env *env, const struct config *config, void **out, struct err *err);
    /* on_stopped comes once, never from inside. */
    void (*stop)(void *self, void (*on_stopped)(void *arg), void *arg);
    void (*free)(void *self);
    bool (*is_ready)(void *self, char reason[256]);
    bool (*has_caught_up)(void *self, char reason[256]);
    struct http_site *(*site)(void *self); /* may be NULL, and may return NULL */
    struct metrics *(*metrics)(void *self);
    struct diagnostics *(*diagnostics)(void *self);
    struct listener_limit *(*http_limit)(void *self);
    /* Called on SIGHUP, after config_reload has updated the configuration given to `open`, and when
     * certificates have changed. It is also called if the new configuration was rejected, so that log
     * files are reopened. */
    void (*reload)(void *self);
    /* For --check-config: the feature level of the node that runs on the configured data directory,
     * or FEATURE_LEVEL_UNKNOWN. */
    int32_t (*running_level)(struct env *env, const struct config *config);
    /* For --check-config: files that only this program reads. May be NULL. */
    enum status (*check_own_files)(struct env *env, const struct config *config, struct err *err);
    /* --recover and --restore; NULL in a broker. on_done comes once, never from inside; then free. */
    void *(*recover)(struct env *env, const struct config *config,
                     const struct arguments *arguments,
                     void (*on_done)(void *arg, bool is_done, const char *text), void *arg);
    void (*recover_free)(void *recovery);
};

/* What main returns: 0 after an orderly end, 1 if it could not begin or --recover came to nothing, 2 for a
 * wrong configuration. */
int program_main(const struct program *program, int argc, char *const *argv,
                 char *const *environment);

#endif
