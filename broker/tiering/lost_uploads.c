#include "broker/tiering/lost_uploads.h"

#include "broker/tiering/tiering_impl.h"

enum { RETRY_MS = 10000 }; /* after that, the leader gives up its object */

/* A leader uploads only committed records, so an object ends no later than its term does. */
bool lost_uploads_include(const struct lost_uploads *u, const struct remote_key *key)
{
    const struct manifest *m = &u->tp->manifest;
    struct partition_facts facts;
    if (u->state == LOST_UPLOADS_NONE || m->chain.generation == 0 ||
        key->kind == REMOTE_KEY_PROBE || key->kind == REMOTE_KEY_GAP)
        return false;
    partition_facts(u->tp->partition, &facts);
    bool is_marker = key->kind == REMOTE_KEY_MARKER;
    uint64_t generation = is_marker ? key->marker.generation : key->object.generation;
    if (generation < m->chain.generation) return false;
    if (generation > m->newest_generation) return true;
    if (is_marker) return key->marker.log_start_offset > facts.log_start_offset;
    const struct remote_object *o = &key->object;
    if (o->end_offset <= m->chain.end_offset || tiering_leader_is_adding(u->tp->leader, o->nonce))
        return false;
    if (o->term == facts.term && !u->has_own_orphans) return true;
    return o->term > facts.term || o->end_offset > facts.high_watermark ||
           partition_epoch_at(u->tp->partition, o->end_offset - 1) > o->term;
}

static void list_after(struct lost_uploads *u, const char *key)
{
    struct remote_key_text prefix = remote_key_prefix(tiered_id(u->tp));
    bucket_list(u->tp->service->opts.bucket, &u->request,
                &(struct bucket_list){ .prefix = prefix.text, .start_after = key });
}

static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct lost_uploads *u = CONTAINER_OF(request, struct lost_uploads, request);
    for (size_t i = 0; i < result->objects_n; i++) {
        struct remote_key key;
        if (remote_key_parse(tiered_id(u->tp), result->objects[i].key, &key) &&
            lost_uploads_include(u, &key))
            u->state = LOST_UPLOADS_FOUND;
    }
    if (result->outcome == BUCKET_OK && u->state == LOST_UPLOADS_UNKNOWN) {
        if (result->has_more) {
            list_after(u, result->objects[result->objects_n - 1].key);
            return;
        }
        u->state = LOST_UPLOADS_NONE;
    }
    u->cb(u, result);
}

/* A merge can have replaced only the chain's last objects, so one page is usually enough. */
void lost_uploads_search(struct lost_uploads *u)
{
    const struct object_chain *chain = &u->tp->manifest.chain;
    ASSERT(u->state == LOST_UPLOADS_UNKNOWN);
    u->request.cb = on_listed;
    u->request.retry_ms = RETRY_MS;
    if (chain->objects.n <= TIERING_MERGE_OBJECTS_MAX) {
        list_after(u, NULL);
        return;
    }
    size_t i = chain->objects.n - TIERING_MERGE_OBJECTS_MAX - 1;
    struct remote_key_text key = remote_object_key(tiered_id(u->tp), &chain->objects.at[i]);
    list_after(u, key.text);
}
