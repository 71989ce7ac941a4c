/* fetch_session -- what a reader has said once and need not say again (KIP-227): the partitions that it
 * reads, in which order, and what it was told of each. Its next request names only what it changes,
 * and the answer only what has news.
 *
 * life    a complete request's answer opens it -> fetch_session_begin, fetch_session_answer for each
 *         request that goes on with it -> it is ended, replaced, empty, or driven out
 * owner   struct broker; a session belongs to the principal that opened it, on any connection.
 *         For every other principal it does not exist
 * bound   LIMIT_FETCH_SESSIONS_BYTES for all. Beyond it who was silent longest is driven out; if
 *         nobody was silent the newcomer gets none, and says everything each time
 * pure    the time and the seed are arguments */
#ifndef FLOTILLA_BROKER_HANDLERS_FETCH_SESSION_H
#define FLOTILLA_BROKER_HANDLERS_FETCH_SESSION_H

#include "common/security/principal.h"
#include "proto/gen/fetch.h"
#include "proto/kafka_error.h"

struct fetch_sessions;
struct partition;
struct partition_facts;

struct fetch_sessions *fetch_sessions_new(uint64_t seed, size_t bytes_max);
void fetch_sessions_free(struct fetch_sessions *s);

/* Takes in what the request says of its session. NONE: q->topics are now all partitions that it reads
 * and that are not parked, named or not. FETCH_SESSION_ID_NOT_FOUND (it begins anew then),
 * INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR: q->topics is empty. */
enum kafka_error fetch_session_begin(struct fetch_sessions *s, const struct principal *principal,
                                     struct fetch_request *q, int16_t version, struct arena *a,
                                     uint64_t now_ms);
/* The answer is about to leave: opens the session that q wanted, or leaves only news in `answer`. */
void fetch_session_answer(struct fetch_sessions *s, const struct principal *principal,
                          const struct fetch_request *q, int16_t version,
                          struct fetch_response *answer, uint64_t now_ms);

/* ---- parked partitions ----
 *
 * A session parks a partition whose consumer has reached the high watermark and has been told so.
 * A Fetch does not visit it. The session unparks it when its partition_watch is called or a request
 * names it, and unparks all when the conditions change. */

/* What can change the result for a partition without calling its watches. */
struct fetch_conditions {
    uint64_t metadata_version, acl_generation;
    uint64_t groups; /* of the principal, which another login may change */
    uint64_t period; /* advances with time */
};
bool fetch_conditions_equal(const struct fetch_conditions *a, const struct fetch_conditions *b);

/* A leader that loses its majority stops serving before it steps down, which calls no watch. An idle
 * partition may therefore be skipped only until this time (P3). Followers rely on the period. */
uint64_t fetch_idle_until_ms(const struct partition *p);
/* The same for a caller that has just read the facts. */
uint64_t fetch_idle_until_ms_from(const struct partition *p, const struct partition_facts *facts);

/* Connects an incremental Fetch in progress with its session. The Fetch owns it. */
struct fetch_session_link {
    /* A parked partition has moved; or the link is gone, because the session has ended or has got a
     * newer request. The callback must not change any session. */
    void (*cb)(struct fetch_session_link *link);
    /* private */
    struct session *session;
};

/* Call it after fetch_session_begin has accepted `q`. It does nothing unless `q` is incremental. */
void fetch_session_link(struct fetch_sessions *s, const struct principal *principal,
                        const struct fetch_request *q, struct fetch_session_link *link);
void fetch_session_unlink(struct fetch_session_link *link);
bool fetch_session_is_linked(const struct fetch_session_link *link);
bool fetch_session_has_parked(const struct fetch_session_link *link);
/* Applies the conditions. True: the last list lacks a partition that must be visited. */
bool fetch_session_has_unparked(struct fetch_session_link *link, const struct fetch_conditions *now,
                                uint64_t now_ms);
/* The partitions that are not parked, in their order of reading. False: the arena is full. */
bool fetch_session_list(struct fetch_session_link *link, struct fetch_topic_array *out,
                        struct arena *a);
/* Call it after fetch_session_answer, for a partition that has not moved since its visit. */
void fetch_session_park(struct fetch_session_link *link, struct slice name, struct uuid topic_id,
                        int32_t index, struct partition *p);

/* ---- statistics ---- */

/* A Fetch, with or without a session, has looked at one partition. */
void fetch_sessions_count_visit(struct fetch_sessions *s);

struct fetch_sessions_facts {
    size_t n, bytes;
    uint64_t driven_out, partition_visits;
};
struct fetch_sessions_facts fetch_sessions_facts(const struct fetch_sessions *s);

#endif
