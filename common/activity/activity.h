/* What clients have recently sent to one broker, and which topics they have written and read.
 *
 * A client is a user, an IP address, a client id and a library, so it outlives its connections, and
 * needs none over HTTP. docs/reference/client-activity.md has the rules and the limits.
 *
 * Owned by the service and used only on the event loop. Other modules only read the rows. It has no
 * timer; time is an argument. */
#ifndef FLOTILLA_ACTIVITY_ACTIVITY_H
#define FLOTILLA_ACTIVITY_ACTIVITY_H

#include "common/activity/rate_meter.h"
#include "common/activity/recent_table.h"
#include "common/base/uuid.h"
#include "common/security/principal.h"
#include "proto/gen/history_common.h"

enum {
    ACTIVITY_CLIENTS_MAX = 20000,
    ACTIVITY_USES_MAX = 50000,
    ACTIVITY_PARTITIONS_MAX = 100000,
    ACTIVITY_GROUPS_MAX = 50000,
    ACTIVITY_ERRORS_MAX = 10000,
    ACTIVITY_ERRORS_KEEP_MS = 3600 * 1000,
    ACTIVITY_NAME_MAX = 512, /* of a topic or group, as in ACLs */
    ACTIVITY_MESSAGE_MAX = 255,
    ACTIVITY_KEEP_MS = 25 * 3600 * 1000, /* so that a nightly job is always listed */
    ACTIVITY_RATES_MS = RATE_WINDOW_MS + RATE_BUCKET_MS + RECENT_PRECISION_MS, /* then they are 0 */
    ACTIVITY_CACHE_ROWS = 2048,
    ACTIVITY_TEXT_MAX = 127,
    ACTIVITY_BYTES_PER_REQUEST = 256, /* its weight when clients are ranked by their load */
    ACTIVITY_SLOW_WRITE_MS = 100,
    ACTIVITY_REPEAT_GAP_MS = 15000,
    /* An error is lasting once a client has had it for so long, without a longer pause. Libraries
     * reconnect at least every ten seconds, and a monitor's probe of a listener is rarer. */
    ACTIVITY_LASTING_MS = 3 * 60000,
    ACTIVITY_ERROR_GAP_MS = 60000,
    ACTIVITY_HANDSHAKE_GAP_MS = 14000,
    /* Many errors are fatal to an application, and Kubernetes waits up to five minutes before it
     * restarts it. Such a slow series must last longer, so that two deployments do not make one. */
    ACTIVITY_RESTART_GAP_MS = 6 * 60000,
    ACTIVITY_SLOWLY_LASTING_MS = 10 * 60000,
    /* A client sends each of its periodic Metadata requests to any one broker. */
    ACTIVITY_PATTERN_MS = 3600 * 1000,
};

enum activity_direction { ACTIVITY_WRITE, ACTIVITY_READ, ACTIVITY_DIRECTIONS };

struct activity_identity {
    struct env_ip ip;
    const char *principal, *client_id, *software;
};

struct activity_load {
    struct rate_meter bytes[ACTIVITY_DIRECTIONS]; /* of record batches */
    struct rate_meter writes, slow_writes;        /* batches */
};

struct activity_client {
    struct recent_row row;
    struct activity_identity identity; /* its texts are in the row's key */
    bool is_http;
    uint32_t connections; /* that are open */
    struct rate_meter requests, connects;
    struct rate_meter polls; /* queries that neither waited nor returned records */
    const char *poll_api;    /* of the latest one */
    struct activity_load load;
    uint64_t matches_patterns_until_ms; /* see activity_add_metadata */
};

/* One client's use of one topic. */
struct activity_use {
    struct recent_row row;
    struct recent_ref client;
    struct uuid topic_id;
    bool has_direction[ACTIVITY_DIRECTIONS];
    struct rate_meter bytes[ACTIVITY_DIRECTIONS];
    /* One sampled fetch, and how often it came again. A client that reads in a loop keeps repeating
     * it. Otherwise another one takes its place after ACTIVITY_REPEAT_GAP_MS. */
    struct activity_sample {
        int32_t partition;
        int64_t offset;
        uint64_t count, first_ms, last_ms;
    } sample;
};

struct activity_partition {
    struct recent_row row;
    struct uuid topic_id;
    int32_t index;
    struct rate_meter bytes[ACTIVITY_DIRECTIONS];
};

/* One client's membership of a group, or its commits to that group. */
struct activity_group {
    struct recent_row row;
    struct recent_ref client;
    const char *group; /* in the row's key */
};

/* An error in a response. The slices may be null. */
struct client_error {
    const char *request, *cause; /* "Produce" and "MESSAGE_TOO_LARGE" */
    struct slice topic, group, message;
    bool is_rejection;    /* repeating the request cannot succeed */
    bool precedes_login;  /* the user is unknown, and the message names no resource */
    bool is_of_queue;     /* the client knows `topic` as an SQS queue */
    bool is_handshake;    /* the connection ended before its first request */
    const char *advice;   /* static. NULL if repeating it is normal, or has a finding of its own. */
    struct slice subject; /* errors that differ in it, as in a transactional id, do not add up */
};

/* The responses to one client that had the same error. */
struct activity_error {
    struct recent_row row;
    struct recent_ref client;
    const char *request, *cause, *topic, *group; /* in the row's key; the last two may be empty */
    char message[ACTIVITY_MESSAGE_MAX + 1];      /* the latest */
    bool is_rejection;
    uint64_t count, last_response;
    uint64_t series_first_ms, slow_series_first_ms, series_last_ms;
};

struct activity {
    struct recent_table clients, uses, partitions, groups, errors;
    struct history_traffic requests; /* the writes and errors since the history's last sample */
    struct activity_load load;       /* of all clients */
    /* Set by a broker. Returns NULL for a deleted topic. */
    const char *(*topic_name)(void *owner, struct uuid topic_id);
    bool (*was_topic_deleted)(void *owner, struct slice name); /* also set by a broker */
    void *owner;
    /* private */
    uint64_t failed_responses, last_rejected_response;
    struct recent_row *use_cache[ACTIVITY_CACHE_ROWS], *partition_cache[ACTIVITY_CACHE_ROWS];
};

struct activity_transfer {
    enum activity_direction direction;
    struct uuid topic_id;
    int32_t partition;
    uint64_t size_bytes; /* 0: a reader that has caught up */
    bool has_offset;     /* the client chose where to read */
    int64_t offset;
    uint64_t duration_ms; /* of a write */
};

void activity_init(struct activity *a);
void activity_close(struct activity *a);
/* Finds or adds the client. Its id and its software are cut after ACTIVITY_TEXT_MAX bytes. */
struct recent_ref activity_identify(struct activity *a, const struct activity_identity *identity,
                                    uint64_t now_ms);
void activity_add_transfer(struct activity *a, struct activity_client *c,
                           const struct activity_transfer *t, uint64_t now_ms);
void activity_add_group(struct activity *a, struct recent_ref client, struct slice group,
                        uint64_t now_ms);
/* False for a node, for a client of the HTTP API, and for a client that has been forgotten. */
bool activity_is_connected_client(struct recent_ref client);
/* A librdkafka consumer with a pattern lists all topics, and never lets a request create one. It
 * also goes on asking for each topic that once matched, long after that has been deleted. */
struct activity_metadata {
    bool wants_all_topics, may_create_topics;
};
void activity_add_metadata(struct recent_ref client, struct activity_metadata m, uint64_t now_ms);
bool activity_matches_patterns(struct recent_ref client, uint64_t now_ms);
/* Precedes the errors of each response that has any. */
void activity_begin_errors(struct activity *a);
/* Returns NULL if this response has had the same error already, as for another partition. */
const struct activity_error *activity_add_error(struct activity *a, struct recent_ref client,
                                                const struct client_error *e, uint64_t now_ms);
/* As of its latest response. */
bool activity_error_is_lasting(const struct activity_error *e);
void activity_add_write(struct activity *a, uint64_t duration_us);
struct history_traffic activity_take_requests(struct activity *a);
/* Written and read together. */
double activity_byte_rate(const struct rate_meter bytes[ACTIVITY_DIRECTIONS], uint64_t now_ms);

#endif
