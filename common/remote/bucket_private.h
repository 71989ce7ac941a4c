/* What bucket.c, bucket_owner.c and bucket_probe.c share. */
#ifndef FLOTILLA_REMOTE_BUCKET_PRIVATE_H
#define FLOTILLA_REMOTE_BUCKET_PRIVATE_H

#include "common/remote/bucket_node.h"
#include "common/remote/object_store.h"

/* Each lane has its own queue and its own share of the job class, so that no read waits for an
 * upload, and the owner check waits for nothing. */
enum bucket_lane_id { LANE_UPLOAD, LANE_READ, LANE_MAINTENANCE, LANE_OWNER, LANES };

struct bucket_lane {
    struct list queue; /* of bucket_operation */
    unsigned running;
};

enum { FAILURE_OF_HEARTBEAT = BUCKET_VERBS, FAILURE_OF_OWNER_CHECK };

/* The consecutive failed attempts of one verb, of the heartbeat, or of the owner check. */
struct bucket_failure {
    enum bucket_outcome outcome; /* OK if the latest attempt did not fail */
    char message[OBJECT_MESSAGE_SIZE];
    uint64_t first_ms, last_ms;
    uint64_t quiet_until_ms; /* of the log */
    bool is_logged;
};

struct owner_check {
    struct bucket_owner known;
    uint64_t checked_ms; /* when the latest successful check ended */
    uint64_t failed_ms;  /* likewise, the latest that failed */
    uint64_t backoff_ms;
    bool needs_claim; /* why the latest check failed */
    bool may_adopt; /* the operator has allowed the next check to take a prefix without an owner */
    char fenced_message[OBJECT_MESSAGE_SIZE];
    struct env_timer timer;
    struct bucket_request request;
    uint64_t number;     /* the highest that the running check has seen */
    bool has_put;        /* the running check has tried to create an owner object */
    bool is_original;    /* no other cluster with this id was running when this process looked */
    bool has_seen_rival; /* a heartbeat of an unknown writer has changed */
    uint64_t watched_nonce, watched_ms; /* of such a heartbeat, and since when; 0: none */
    void (*on_claimed)(void *arg, enum bucket_outcome outcome, const char *message);
    void *on_claimed_arg;
};

struct bucket {
    struct bucket_opts opts;
    char key_prefix[BUCKET_KEY_SIZE]; /* empty, or ends with a slash */
    char location[CONFIG_REMOTE_LOCATION_SIZE];
    struct list operations;
    struct bucket_lane lanes[LANES];
    struct list awaiting_owner; /* writes that wait for the running owner check */
    struct env_deferred dispatch;
    struct env_timer pacing;
    uint64_t next_upload_us;
    struct bucket_failure failures[FAILURE_OF_OWNER_CHECK + 1];
    bool has_attempted;
    struct metric_family *requests, *bytes;
    struct owner_check owner;
    struct bucket_role role;
    struct {
        struct env_timer timer;
        struct bucket_request request;
    } heartbeat;
    struct bucket_probe *probe; /* NULL unless one runs */
    bool is_leading, is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

enum write_permit { WRITE_ALLOWED, WRITE_FENCED, WRITE_NEEDS_CHECK };

/* bucket_owner.c */
void owner_check_open(struct bucket *b);
void owner_check_close(struct bucket *b);
enum write_permit owner_check_permit(const struct bucket *b, enum bucket_verb verb);
/* Starts a check unless one runs. It ends with bucket_on_owner_checked. */
void owner_check_start(struct bucket *b);

/* owner_heartbeat.c */
void owner_heartbeat_start(struct bucket *b);
void owner_heartbeat_stop(struct bucket *b);

/* bucket.c */
/* Sets object_attempt.is_check for a request that has just been made. */
void bucket_mark_as_check(struct bucket_request *request);
void bucket_on_owner_checked(struct bucket *b, enum bucket_outcome outcome, const char *message);

#endif
