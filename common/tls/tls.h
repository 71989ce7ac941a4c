/* The TLS of one process: its certificates, and the implementation of common/net/secure.h.
 *
 * tls_open installs it in env->secure before the first listener or link exists, and tls_close ends
 * it after the last one is closed. It is used only on the event loop. */
#ifndef FLOTILLA_TLS_TLS_H
#define FLOTILLA_TLS_TLS_H

#include "common/base/metrics.h"
#include "common/tls/identity.h"

enum { TLS_EXPIRY_WARNING_DAYS = 30 };
enum { TLS_PATH_SIZE = 512, TLS_LISTENERS_MAX = 8, TLS_LISTENER_NAME_SIZE = 64 };

/* Paths of PEM files; an empty one is not set. */
struct tls_files {
    char ca[TLS_PATH_SIZE]; /* verifies the peer */
    char cert[TLS_PATH_SIZE];
    char key[TLS_PATH_SIZE];
};

struct tls_listener_settings {
    char name[TLS_LISTENER_NAME_SIZE];
    struct tls_files files; /* without a CA, clients are not asked for a certificate */
    bool requires_certificate;
    char advertised_host[TLS_HOST_SIZE]; /* which its certificate should name; empty = any */
};

struct tls_settings {
    enum secure_mode mode;
    /* The broker or controller that `cluster.cert` must name. Zeroed in a client, which accepts no
     * connections and may have any certificate or none. */
    struct secure_peer self;
    struct tls_files cluster;
    char
        listeners_ca[TLS_PATH_SIZE]; /* of a client: verifies Kafka listeners; empty = cluster.ca */
    bool skips_host_check; /* of a client: a Kafka listener's certificate may name any host */
    char groups[TLS_PATH_SIZE];
    enum tls_user_name user_name;
    struct tls_listener_settings listeners[TLS_LISTENERS_MAX];
    size_t listeners_n;
    /* Shared by all HTTP servers of the process. It has no CA, and no certificate without HTTPS. */
    struct tls_listener_settings http;
    char http_token[TLS_PATH_SIZE];
    char oauth_ca[TLS_PATH_SIZE]; /* only its expiry is watched here */
};

struct tls_opts {
    struct env *env;
    const struct tls_settings *settings; /* copied */
    /* Called after each tls_reload, and whenever changed files have been loaded. If it is NULL, files
     * and established connections are not watched. */
    void (*on_reloaded)(void *owner);
    void *owner;
};

struct tls;

/* Blocking. On failure, `err` names the file and the cause. */
enum status tls_open(const struct tls_opts *opts, struct tls **out, struct err *err);
/* Loads and checks the files on a worker thread. If those of the cluster or of a listener are
 * unusable, the error is logged, and its earlier ones stay in effect until they are corrected. */
void tls_reload(struct tls *t, const struct tls_settings *settings);
/* Blocking. Loads the files without using them. Fails if a start would, or if a certificate is not
 * valid now. Calls back with each lesser problem. */
enum status tls_check(struct env *env, const struct tls_settings *settings,
                      void (*on_warning)(void *arg, const char *text), void *arg, struct err *err);
/* What the HTTP servers use: PEM text, and the token of /metrics. Each is NULL if it is not set. */
struct tls_http {
    const char *cert, *key, *token;
    const char *failure; /* not NULL: the files are unusable, and the texts are earlier ones */
};
/* Of the process's struct tls, if it has one. The texts are valid until the loop's next callback. */
struct tls_http tls_http_of(const struct env *env);
/* What its own certificate names. False if it has none, or one without a single identity. */
bool tls_own_identity(const struct tls *t, enum tls_user_name user_name, struct secure_peer *out);
void tls_add_metrics(struct tls *t, struct metrics *m);
/* Waits for running jobs, frees `t` and calls back, never from inside. */
void tls_close(struct tls *t, void (*on_closed)(void *arg), void *arg);

#endif
