/* Reads the controllers' notify.file. Almost any word in it may be a secret, so an error has a line,
 * a column and perhaps a receiver's name, and quotes nothing else. */
#ifndef FLOTILLA_NOTIFY_NOTIFY_FILE_H
#define FLOTILLA_NOTIFY_NOTIFY_FILE_H

#include "common/base/arena.h"
#include "common/env/env.h"
#include "common/security/sha256.h"
#include "controller/notify/formats.h"

enum {
    NOTIFY_RECEIVERS_MAX = 8, /* each can block one of a controller's 16 threads for HTTP */
    NOTIFY_NAME_BYTES_MAX = 40,
};
#define NOTIFY_HEARTBEAT "heartbeat"

struct notify_file {
    struct arena arena;
    const char *cluster_name;  /* may be NULL */
    struct receiver heartbeat; /* has only a name, a URL, a proxy and CAs; NULL as the URL: none */
    struct receiver receivers[NOTIFY_RECEIVERS_MAX];
    size_t receivers_n;
    bool states_receivers;        /* it has that key, perhaps as `receivers: {}` */
    uint8_t digest[SHA256_BYTES]; /* of the settings and the CAs */
};

/* Blocks; any thread. Returns NULL on failure. */
struct notify_file *notify_file_read(struct env *env, const char *path, struct err *err);
/* For a file that is meant for another machine, whose `ca` is therefore not read. */
bool notify_file_check(struct env *env, const char *path, struct err *err);
/* Accepts NULL. */
void notify_file_free(struct notify_file *f);

#define NOTIFY_NO_RECEIVER "it names no receiver; if that is intended, write `receivers: {}`"

/* The same read in a job. Once a load has found receivers, repeating it fails for a file that does
 * not state any, because that is what a failed or unfinished write leaves. */
struct notify_load {
    /* Runs once unless the load is canceled. Without a file, `error` says why. */
    void (*cb)(struct notify_load *load, struct notify_file *take_file, const char *error);
    struct notify_job *job; /* NULL unless it is running */
    bool had_receivers;     /* private */
};

void notify_load_start(struct notify_load *load, struct env *env, const char *path);
/* Does nothing unless it is running. The load may then be freed at once. */
void notify_load_cancel(struct notify_load *load);

#endif
