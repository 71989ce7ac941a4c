/* The schema ids and GUIDs that a validated topic accepts, as one metadata image gave them.
 *
 * A set never changes, so any thread may read it. Only the event loop takes and drops references. */
#ifndef FLOTILLA_PROTO_ALLOWED_SCHEMAS_H
#define FLOTILLA_PROTO_ALLOWED_SCHEMAS_H

#include "common/base/err.h"
#include "proto/schema_frame.h"

struct allowed_schemas;
struct cluster_image;
struct cluster_image_topic;

/* What the image's topics with RecordNameStrategy share, or NULL if it has no such topic. */
struct allowed_schemas *allowed_schemas_new_shared(const struct cluster_image *image);
/* NULL if the topic validates neither keys nor values. `shared` may be NULL. */
struct allowed_schemas *allowed_schemas_new(const struct cluster_image_topic *topic,
                                            struct allowed_schemas *shared);
/* These three accept NULL. The image borrows from the set. */
struct allowed_schemas *allowed_schemas_ref(struct allowed_schemas *s);
void allowed_schemas_unref(struct allowed_schemas *s);
void allowed_schemas_export(struct allowed_schemas *s, struct cluster_image *image,
                            struct cluster_image_topic *out);

/* For messages, such as "subject orders-value". */
void allowed_schemas_name_subjects(const struct allowed_schemas *s, enum record_part part,
                                   struct err *out);
bool allowed_schemas_validates(const struct allowed_schemas *s, enum record_part part);
bool allowed_schemas_has(const struct allowed_schemas *s, enum record_part part,
                         const struct schema_frame *frame);

/* A quick walk over the batch's uncompressed records. True means that they are well formed, have
 * consecutive offsets and name only allowed schemas. False decides nothing: the caller then examines
 * them with record_next and schema_frame_find, which are several times slower. */
bool allowed_schemas_accept_all(const struct allowed_schemas *s, const struct record_batch *batch,
                                struct slice plain);

#endif
