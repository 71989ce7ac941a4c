/* The last attempt to find a submitted schema in its subject. A version is similar if Confluent's
 * registry would return it for the request:
 *
 * - Their loose fingerprints are equal.
 * - Their references are equal, or the request has none.
 * - Their metadata is equal except for confluent:version, or the request has none.
 *
 * Loose fingerprints are computed on demand, so this also finds what an older release has stored.
 * Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_SIMILAR_SCHEMAS_H
#define FLOTILLA_CONTROLLER_REGISTRY_SIMILAR_SCHEMAS_H

#include "controller/registry/call.h"

/* A registration reads so many versions of its subject, newest first. */
#define LIMIT_SIMILAR_VERSIONS 1000

enum { LOOSE_CACHE_ENTRIES = 16384 };

/* The entry of a schema is the one at its id, modulo their number. */
struct loose_cache_entry {
    int32_t id;
    struct uuid text_hash;           /* a restore can give an id to another schema */
    struct uuid fingerprint;         /* a mirror sets it when a missing reference arrives */
    struct loose_fingerprints loose; /* zeros if the schema cannot be parsed */
};

/* Needs at.description. Sets at.similar_id to the id of the newest similar version, or to 0. */
void rest_find_similar(struct rest_call *c, rest_step *next);

#endif
