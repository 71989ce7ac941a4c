/* The bucket of tiered storage, as one node uses it: asynchronous PUT, GET, DELETE and LIST.
 *
 * The bucket adds the configured prefix to keys, queues requests, limits the upload rate, retries,
 * counts requests and remembers the last failure for the status. It rejects writes once another
 * cluster owns the prefix. Each attempt goes to env->object_store (object_store.h).
 *
 * Owned by struct node, as `node.bucket`, which is NULL if no bucket is configured. Used only on
 * the event loop. It closes as one of the last steps of node_close. */
#ifndef FLOTILLA_REMOTE_BUCKET_H
#define FLOTILLA_REMOTE_BUCKET_H

#include "common/env/env.h"

enum {
    BUCKET_KEY_SIZE = 256,       /* of a key without the prefix, with the NUL */
    BUCKET_LIST_PAGE_MAX = 1000, /* objects in one page */
    BUCKET_READS_MAX = 3,        /* of an object that seems to be missing or corrupt */
};

#define BUCKET_RETRY_FOREVER UINT64_MAX
#define BUCKET_ARE_ARCHIVED                                                                        \
    "are archived, in a storage class that cannot be read; remove the lifecycle rule, and copy them back to a class such as STANDARD"

enum bucket_verb { BUCKET_PUT, BUCKET_GET, BUCKET_DELETE, BUCKET_LIST, BUCKET_VERBS };

enum bucket_outcome {
    BUCKET_OK,        /* also a DELETE of a key that does not exist */
    BUCKET_NOT_FOUND, /* GET: the key does not exist */
    /* PUT with if_absent: the key exists. An earlier attempt of the same request may have created
     * it, so read the object to learn whose it is. */
    BUCKET_EXISTS,
    /* A timeout, a reset, HTTP 409, 429 or 5xx, or a response that does not match the request.
     * Retried after 100 ms at first, and after at most 30 s. */
    BUCKET_UNAVAILABLE,
    /* HTTP 403, clock skew, a redirect, a missing bucket, a bad certificate or credentials file.
     * Retried every minute. */
    BUCKET_REJECTED,
    BUCKET_FENCED,  /* PUT and DELETE: another cluster owns the prefix. Not retried. */
    BUCKET_CORRUPT, /* GET: bucket_get.is_intact has rejected the bytes */
    BUCKET_OUTCOMES
};

/* Whether a GET has failed because of the object, and not because of the store. */
static inline bool bucket_is_damage(enum bucket_outcome outcome)
{
    return outcome == BUCKET_NOT_FOUND || outcome == BUCKET_CORRUPT;
}

struct bucket;
struct bucket_operation;

struct bucket_object {
    const char *key; /* without the configured prefix */
    uint64_t size_bytes;
    bool is_archived; /* in a storage class that refuses GET, except for a temporary copy */
};

/* Valid during the callback. After UNAVAILABLE, and after bucket_cancel, a PUT or DELETE may still
 * take effect at any later time. */
struct bucket_result {
    enum bucket_outcome outcome;
    const char *message; /* one printable line, in the store's words if it gave any; "" if OK */
    struct buf *body;    /* GET: exactly the requested bytes. Keep it with buf_ref. */
    const struct bucket_object *objects; /* LIST: in ascending order of their keys */
    size_t objects_n;
    bool has_more; /* LIST: the page is not empty, and the next one starts after its last key */
};

/* Embedded in its owner. A zeroed request is idle, and it is idle again when its callback runs. */
struct bucket_request {
    void (*cb)(struct bucket_request *request, const struct bucket_result *result);
    /* How long after the start UNAVAILABLE and REJECTED are retried. 0 means one attempt. An attempt
     * that makes no progress for 30 s fails. Time in the queue is not limited. */
    uint64_t retry_ms;
    /* private */
    struct bucket_operation *operation;
};

/* The functions that start a request copy their arguments. The callback runs exactly once unless
 * the request is canceled, and never from inside these functions. */

struct bucket_put {
    const char *key;
    const struct piece
        *pieces; /* the bucket takes references of its own; the bytes must not change */
    size_t pieces_n;
    bool if_absent; /* If-None-Match: * */
    bool is_marker; /* a tiny object that waits neither for other uploads nor for the rate limit */
};
void bucket_put(struct bucket *b, struct bucket_request *request, const struct bucket_put *put);

struct bucket_get {
    const char *key;
    uint64_t position;
    size_t size_bytes;       /* above 0. A range that the object does not contain is UNAVAILABLE. */
    bool is_whole;           /* reads the whole object, which may have at most size_bytes */
    struct account *account; /* of the body; may be NULL */
    /* Verifies the bytes, and may keep what it decodes: after true, the callback gets OK and the same
     * bytes. It must not start or cancel a request. A store can return a wrong result once, so the
     * outcome is NOT_FOUND or CORRUPT only after BUCKET_READS_MAX reads. With NULL, the store's first
     * response is final, which suits a key that is expected to be absent. */
    bool (*is_intact)(struct bucket_request *request, struct buf *body);
    bool verifies_in_job; /* is_intact runs on a worker thread; see bucket_try_cancel */
};
void bucket_get(struct bucket *b, struct bucket_request *request, const struct bucket_get *get);

void bucket_delete(struct bucket *b, struct bucket_request *request, const char *key);

struct bucket_list {
    const char *prefix;      /* of the keys; "" lists everything */
    const char *start_after; /* a key; NULL for the first page */
    bool
        wants_all_pages; /* the callback runs for each page, and the request goes on while has_more */
};
void bucket_list(struct bucket *b, struct bucket_request *request, const struct bucket_list *list);

/* No callback comes, and the request may be freed or reused at once. Accepts an idle request. */
void bucket_cancel(struct bucket_request *request);
/* The same for a GET with verifies_in_job. It returns false while the job runs, and the callback then
 * comes as soon as the job has ended. */
bool bucket_try_cancel(struct bucket_request *request);

static inline bool bucket_request_is_running(const struct bucket_request *request)
{
    return request->operation != NULL;
}

/* The message of a running request's latest failed attempt, or "". */
const char *bucket_request_failure(const struct bucket_request *request);

/* "ok", "not_found" and so on, for logs and metric labels. */
const char *bucket_outcome_name(enum bucket_outcome outcome);
const char *bucket_verb_name(enum bucket_verb verb);

#endif
