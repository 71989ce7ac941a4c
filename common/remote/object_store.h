/* The I/O interface beneath struct bucket: one attempt of one request. The S3 client implements it
 * for real processes, and the simulator has its own. The process finds it in env->object_store.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_REMOTE_OBJECT_STORE_H
#define FLOTILLA_REMOTE_OBJECT_STORE_H

#include "common/base/arena.h"
#include "common/remote/bucket.h"

enum {
    OBJECT_KEY_SIZE = 1025, /* S3's limit, because a page may end with a key of another program */
    OBJECT_MESSAGE_SIZE = 400,
    OBJECT_STALL_MS = 30000, /* an attempt that makes no progress for so long fails */
};

struct aws_credentials;

/* The attempt and all that it points to stay in place until `done`. */
struct object_attempt {
    enum bucket_verb verb;
    char key[OBJECT_KEY_SIZE];         /* LIST: the prefix of the keys */
    char start_after[OBJECT_KEY_SIZE]; /* LIST; may be empty */
    const struct piece *pieces;        /* PUT */
    size_t pieces_n;
    bool if_absent;
    /* The first PUT of `remote check`. It needs new credentials, and may succeed with a warning in
     * `message`. */
    bool is_check;
    uint64_t position; /* GET */
    size_t size_bytes; /* GET as in struct bucket_get; PUT: of all pieces */
    bool is_whole;
    struct account *account;
    /* Of a cloud identity, and valid only during `start`. NULL means remote.credentials_file. */
    const struct aws_credentials *credentials;
    /* Runs exactly once, also after a cancellation, and never from inside start or cancel. */
    void (*done)(struct object_attempt *attempt);

    /* The store sets these before `done`. The starter releases `body` and `arena`. */
    enum bucket_outcome outcome;
    char message[OBJECT_MESSAGE_SIZE];
    struct buf *body;
    struct bucket_object *objects; /* in `arena`, with whole keys */
    size_t objects_n;
    bool has_more;
    struct arena arena;

    void *backend; /* the store's */
};

struct object_store {
    void (*start)(struct object_store *store, struct object_attempt *attempt);
    /* Ends the attempt within about a second. */
    void (*cancel)(struct object_store *store, struct object_attempt *attempt);
    /* May be NULL. Returns NULL, or a fault that will make attempts fail even if they still work. */
    const char *(*fault)(const struct object_store *store, uint64_t *failing_ms);
};

#endif
