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

struct fetch_sessions *fetch_sessions_new(uint64_t seed, size_t bytes_max);
void fetch_sessions_free(struct fetch_sessions *s);

/* Takes in what the request says of its session. NONE: q->topics are now all partitions that it reads,
 * those that went on without being named included. FETCH_SESSION_ID_NOT_FOUND (it begins anew then),
 * INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR: q->topics is empty. */
enum kafka_error fetch_session_begin(struct fetch_sessions *s, const struct principal *principal,
                                     struct fetch_request *q, int16_t version, struct arena *a,
                                     uint64_t now_ms);
/* The answer is about to leave: opens the session that q wanted, or leaves only news in `answer`. */
void fetch_session_answer(struct fetch_sessions *s, const struct principal *principal,
                          const struct fetch_request *q, int16_t version,
                          struct fetch_response *answer, uint64_t now_ms);

struct fetch_sessions_facts {
    size_t n, bytes;
    uint64_t driven_out;
};
struct fetch_sessions_facts fetch_sessions_facts(const struct fetch_sessions *s);

#endif
