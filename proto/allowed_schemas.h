/* The schema ids and GUIDs that a validated topic accepts, as one metadata image gave them.
 *
 * A set never changes, so any thread may read it. Only the event loop takes and drops references. */
#ifndef FLOTILLA_PROTO_ALLOWED_SCHEMAS_H
#define FLOTILLA_PROTO_ALLOWED_SCHEMAS_H

#include "proto/schema_frame.h"

struct allowed_schemas;
struct cluster_image_topic;

/* NULL if the topic validates neither keys nor values. */
struct allowed_schemas *allowed_schemas_new(const struct cluster_image_topic *topic);
/* These three accept NULL. The image borrows from the set. */
struct allowed_schemas *allowed_schemas_ref(struct allowed_schemas *s);
void allowed_schemas_unref(struct allowed_schemas *s);
void allowed_schemas_export(struct allowed_schemas *s, struct cluster_image_topic *out);

const char *allowed_schemas_topic(const struct allowed_schemas *s);
bool allowed_schemas_validates(const struct allowed_schemas *s, enum record_part part);
bool allowed_schemas_has(const struct allowed_schemas *s, enum record_part part,
                         const struct schema_frame *frame);

/* A quick walk over the batch's uncompressed records. True means that they are well formed, have
 * consecutive offsets and name only allowed schemas. False decides nothing: the caller then examines
 * them with record_next and schema_frame_find, which are several times slower. */
bool allowed_schemas_accept_all(const struct allowed_schemas *s, const struct record_batch *batch,
                                struct slice plain);

#endif
