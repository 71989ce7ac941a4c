/* What the scripted tests of schema validation and of mirrored schemas share. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SCHEMA_STORY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SCHEMA_STORY_H

#include <jansson.h>

#include "common/compress/recompress.h"
#include "proto/bytes.h"
#include "proto/gen/schema_registry.h"
#include "tests/sim/cluster/mirror_story.h"

#define TEXT(...) arena_printf(&arena, __VA_ARGS__)

static const char *const validated[] = { TOPIC_VALUE_VALIDATION, "true", NULL };

/* http_status is 0 if the request did not reach the registry. */
static inline struct schema_registry_response rest(struct served_cluster *c, const char *method,
                                                   const char *target, const char *body)
{
    struct schema_registry_request q = { .method = slice_of_text(method),
                                         .target = slice_of_text(target),
                                         .body = slice_of_text(body) };
    struct schema_registry_response r;
    int via = flotilla_controllers(c->f) == 1 ? VIA_CONTROLLER : 1;
    CALL(c, via, API_SCHEMA_REGISTRY, schema_registry, 0, &q, &r);
    return r;
}

static inline struct slice rest_get(struct served_cluster *c, const char *target)
{
    return rest(c, "GET", target, "").body;
}

static inline void allow_any_change(struct served_cluster *c)
{
    assert_int_equal(rest(c, "PUT", "/config", "{\"compatibility\":\"NONE\"}").http_status, 200);
}

/* The id, or 0. The text must need no escapes. */
static inline int32_t try_register(struct served_cluster *c, const char *subject, const char *text)
{
    struct slice body =
        rest(c, "POST", TEXT("/subjects/%s/versions", subject), TEXT("{\"schema\":\"%s\"}", text))
            .body;
    json_t *response = json_loadb((const char *)body.at, body.n, 0, NULL);
    int32_t id = (int32_t)json_integer_value(json_object_get(response, "id"));
    json_decref(response);
    return id;
}

static inline int32_t must_register(struct served_cluster *c, const char *subject, const char *text)
{
    int32_t id = try_register(c, subject, text);
    assert_true(id > 0);
    return id;
}

/* One record, whose value is only the schema's id. */
static inline struct buf *batch_with_id(struct served_cluster *c, int32_t id, unsigned codec)
{
    uint8_t value[5] = { 0 };
    bytes_put_u32(value + 1, (uint32_t)id);
    struct record r = { .timestamp_ms = env_wall_ms(c->client->env),
                        .value = slice_of(value, sizeof value) };
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    struct buf *plain = records_encode(NULL, &r, 1);
    struct recompressed packed;
    options.attributes = (uint16_t)codec;
    assert_int_equal(recompress(codec, buf_slice(plain), SLICE_NULL, &packed), STATUS_OK);
    struct buf *batch =
        record_batch_around(NULL, packed.bytes, 1, r.timestamp_ms, r.timestamp_ms, options);
    recompressed_close(&packed);
    buf_unref(plain);
    return batch;
}

static inline int16_t produce_id(struct served_cluster *c, const char *topic, int32_t id)
{
    return blocking_produce(c->client, topic, 0, batch_with_id(c, id, CODEC_NONE), NULL);
}

static inline void create_configured(struct served_cluster *c, const char *topic,
                                     const char *const *settings)
{
    char text[256];
    if (kafka_create_configured(c->client, topic, 1, settings, PATIENCE_MS, text) != 0)
        fail_msg("%s", text);
    await_end(c, topic, 0);
}

#endif
