/* A controller, a broker or the command of --init, which runs as a child process.
 *
 * The child has a session of its own, so Ctrl-C reaches only the parent, which can then stop its
 * children in order. The child receives SIGTERM if the parent dies. A server reports its state
 * through the sd_notify protocol. */
#ifndef FLOTILLA_DEV_SERVER_H
#define FLOTILLA_DEV_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "common/base/err.h"

enum { SERVER_SETTINGS_MAX = 288 };

struct server {
    const char *program;     /* "flotilla-broker" */
    const char *config_file; /* may be NULL; the settings override it */
    char *settings[SERVER_SETTINGS_MAX];
    size_t settings_n;
    pid_t pid;     /* 0 unless it runs */
    int notify_fd; /* readable when server_read_status has something to read */
    char status[256];
    int wait_status; /* once it has exited */
};

void server_init(struct server *s, const char *program);
void server_close(struct server *s);

/* Adds a KEY=VALUE argument for --set. It replaces an earlier one with the same key. */
__attribute__((format(printf, 2, 3))) void server_set(struct server *s, const char *format, ...);
/* Runs the program that is installed beside this one, without the FLOTILLA_* and KAFKA_* variables. */
bool server_start(struct server *s, char *const *environment, struct err *err);
/* Runs a command with sh -e instead. The settings replace the FLOTILLA_* variables of its environment,
 * this program's directory leads its PATH, and its output goes to standard error. */
bool server_start_shell(struct server *s, const char *command, char *const *environment,
                        struct err *err);
/* Signals the process and those that it has started, if it runs. */
void server_signal(const struct server *s, int signal_number);
void server_read_status(struct server *s);
bool server_is_ready(const struct server *s);
/* Collects the exit status, if the process has exited. */
void server_reap(struct server *s);

#endif
