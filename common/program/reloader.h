/* Sets up a server's TLS from its configuration, and reloads both on SIGHUP:
 *
 * 1. A job reads the configuration again, from the same file, environment and arguments.
 * 2. The options that can change are copied into the running configuration (config_reload).
 * 3. The certificates are reloaded (tls_reload).
 * 4. The owner is told.
 *
 * If the configuration is invalid, the error is logged and step 2 is skipped. If step 3 fails, the
 * options that do not concern TLS have still changed, so that a broken certificate cannot keep an
 * operator from denying a principal.
 *
 * Owned by program_main and used only on the event loop. */
#ifndef FLOTILLA_PROGRAM_RELOADER_H
#define FLOTILLA_PROGRAM_RELOADER_H

#include "common/base/metrics.h"
#include "common/config/start.h"
#include "common/env/env.h"

struct reloader_opts {
    struct env *env;
    enum config_program program;
    struct config *config; /* the running one */
    int argc;
    char *const *argv;
    char *const *environment;
    config_read_file read_file;
    void (*on_reloaded)(void *owner); /* also when certificate files have changed */
    void *owner;
};

struct reloader;
struct tls_settings;

void reloader_tls_settings(enum config_program program, const struct config *config,
                           struct tls_settings *s);

/* Blocking. Fails if a certificate or key is unusable. */
enum status reloader_open(const struct reloader_opts *opts, struct reloader **out, struct err *err);
void reloader_reload(struct reloader *r);
void reloader_add_metrics(struct reloader *r, struct metrics *m);
/* After the last listener and link have closed. Frees `r` before it calls back. */
void reloader_close(struct reloader *r, void (*on_closed)(void *arg), void *arg);

#endif
