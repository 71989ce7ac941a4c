/* What the clients and the checkers of the HTTP workload share. All times are the simulator's. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_HTTP_WORKLOAD_PRIVATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_HTTP_WORKLOAD_PRIVATE_H

#include <inttypes.h>

#include "common/base/array.h"
#include "proto/queue_receipt.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/http_workload.h"
#include "tests/sim/cluster/sim_http.h"

#define HTTP_FAIL(w, ...) kafka_fail((w)->admin, __VA_ARGS__)

/* On the topic of HTTP_JOBS, one has only Write and the other only Read. Neither may use its group. */
#define HTTP_WRITER "writer"
#define HTTP_READER "reader"

enum { HTTP_BATCH_MAX = 4, HTTP_CLIENTS = 10 };

/* Its body is its index in `messages`. A sender never repeats it. */
struct http_message {
    enum http_queue queue;
    int64_t due_ms; /* 0 without a delay */
    bool is_acknowledged, is_forbidden;
    bool may_be_finished; /* a client has tried to delete it, or its dead letter */
    bool is_abandoned;    /* its sender had gone before a broker read the request */
    int64_t offset;       /* in its queue; -1: not seen yet */
};

struct http_record {
    int64_t message;         /* -1: not seen yet */
    int64_t deleted_ms;      /* when a deletion was first acknowledged; 0: never */
    int lease_count;         /* the delivery count of the latest lease; 0: none */
    int64_t leased_ms;       /* when its client had that lease */
    int64_t hidden_until_ms; /* the earliest time at which it can end */
};

struct http_delivery {
    enum http_queue queue;
    int64_t offset, message;
    int count;
    int64_t requested_ms;
};

/* Has one request in flight, or pauses before the next. */
struct http_client {
    struct http_workload *workload;
    void (*begin)(struct http_client *c); /* its role */
    enum http_queue queue;
    void (*next)(struct http_client *c); /* NULL: `begin` */
    void (*on_response)(struct http_client *c, int status, json_t *body);
    struct sim_http *request;
    const char *operation; /* of the request; "REST" if it is none of SQS */
    int broker;
    int64_t requested_ms, resume_ms, disconnect_ms;
    int64_t position; /* a sender's first message in flight, or a reader's offset */
    bool has_left;    /* see struct sim_http_request */
    int visibility_s;
    struct http_held {
        struct http_delivery delivery;
        char handle[QUEUE_RECEIPT_TEXT_SIZE];
    } held[HTTP_BATCH_MAX];
    size_t held_n;
};

struct http_workload {
    struct flotilla *f;
    struct sim *sim;
    struct kafka *admin;
    enum { HTTP_RUNNING, HTTP_FINISHING, HTTP_STOPPING, HTTP_STOPPED } phase;
    int64_t finishing_since_ms;
    ARRAY_OF(struct http_message) messages;
    ARRAY_OF(struct http_record) records[HTTP_QUEUES]; /* by offset */
    int64_t clock_min_ms, clock_max_ms;                /* offsets that any broker's clock has had */
    char latest_handle[QUEUE_RECEIPT_TEXT_SIZE];       /* of HTTP_JOBS */
    struct http_client clients[HTTP_CLIENTS];
    struct http_share_consumer *consumer;
    struct {
        enum http_queue queue;
        uint64_t duration_ms;
        int64_t until_ms; /* when it stops waiting for an append */
    } stall;              /* of http_workload_stall_in_send */
    struct http_tally tally;
};

static inline int64_t http_now_ms(const struct http_workload *w)
{
    return (int64_t)sim_now_ms(w->sim);
}

/* No client finishes it, so it must become a dead letter. */
static inline bool http_is_poison(const struct http_delivery *d)
{
    return d->queue == HTTP_JOBS && d->message % 17 == 3;
}

/* ---- http_history.c ---- */

void http_history_note_clocks(struct http_workload *w);
/* A response has shown the message at this offset. The result is valid until the next such call. */
struct http_record *http_history_stored(struct http_workload *w, enum http_queue queue,
                                        int64_t offset, int64_t message);
void http_history_delivered(struct http_workload *w, const struct http_delivery *d);
/* Includes http_history_delivered. */
void http_history_leased(struct http_workload *w, const struct http_delivery *d, int visibility_s);
/* Before a change of the visibility is sent, and after it was acknowledged. */
void http_history_changing(struct http_workload *w, const struct http_delivery *d,
                           int64_t until_ms);
void http_history_changed(struct http_workload *w, const struct http_delivery *d, int64_t until_ms);
void http_history_deleting(struct http_workload *w, const struct http_delivery *d);
void http_history_deleted(struct http_workload *w, const struct http_delivery *d);
/* An acknowledged message that no client has tried to finish, or -1. */
int64_t http_history_unfinished(const struct http_workload *w);

/* ---- http_clients.c ---- */

void http_clients_init(struct http_workload *w);
/* Has an idle sender of the queue send at once. False if there is none. */
bool http_clients_send_now(struct http_workload *w, enum http_queue queue);
/* Returns whether a request is in flight afterwards. */
bool http_client_step(struct http_client *c);

/* ---- http_share_consumer.c ---- */

/* Takes the client, and works on HTTP_JOBS. */
struct http_share_consumer *http_share_consumer_new(struct http_workload *w, struct kafka *take_k,
                                                    const char *group);
/* The workload has stopped. */
void http_share_consumer_free(struct http_share_consumer *m);

#endif
