#include "broker/metadata/cluster_mirrors.h"

#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "common/base/assert.h"
#include "proto/mirror_selection.h"

const struct stored_mirror_array *cluster_mirrors(const struct cluster *c)
{
    return &c->mirrors;
}

const struct stored_mirror *cluster_mirror(const struct cluster *c, struct slice name)
{
    for (uint32_t i = 0; i < c->mirrors.n; i++)
        if (slice_equal(c->mirrors.at[i].name, name)) return &c->mirrors.at[i];
    return NULL;
}

uint64_t cluster_mirrors_version(const struct cluster *c)
{
    return c->mirrors_version;
}

bool cluster_lacks_mirror_secrets(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->mirrors.n; i++)
        if (c->mirrors.at[i].are_secrets_withheld) return true;
    return false;
}

const struct stored_mirror *cluster_standby_of(const struct cluster *c,
                                               const struct cluster_topic *t)
{
    if (t == NULL || t->mirror == NULL || t->mirror->phase >= MIRROR_PHASE_ENDING) return NULL;
    const struct stored_mirror *m = cluster_mirror(c, t->mirror->mirror);
    return m != NULL && m->is_standby ? m : NULL;
}

bool cluster_mirror_follows_group(const struct stored_mirror *m, struct slice group_id)
{
    return mirror_selects_group(&m->selection, group_id) &&
           !mirror_patterns_match(&m->forced_groups, group_id);
}

struct stored_mirror_partition cluster_mirror_partition(const struct cluster_topic *t,
                                                        int32_t partition)
{
    ASSERT(t->mirror != NULL && partition >= 0);
    if ((uint32_t)partition < t->mirror->partitions.n) return t->mirror->partitions.at[partition];
    struct stored_mirror_partition defaults;
    stored_mirror_partition_init(&defaults);
    return defaults;
}

struct stored_mirror_topic *cluster_mirror_topic_copy(const struct stored_mirror_topic *from)
{
    if (from == NULL) return NULL;
    size_t partitions_bytes = from->partitions.n * sizeof *from->partitions.at;
    struct stored_mirror_topic *to = malloc(sizeof *to + partitions_bytes + from->mirror.n);
    ASSERT(to != NULL);
    *to = *from;
    to->partitions.at = (struct stored_mirror_partition *)(to + 1);
    if (partitions_bytes > 0) memcpy(to->partitions.at, from->partitions.at, partitions_bytes);
    char *name = (char *)(to + 1) + partitions_bytes;
    if (from->mirror.n > 0) memcpy(name, from->mirror.at, from->mirror.n);
    to->mirror = slice_of(name, from->mirror.n);
    return to;
}

void cluster_mirrors_free(struct cluster *c)
{
    arena_close(&c->mirrors_arena);
    c->mirrors = (struct stored_mirror_array){ 0 };
}

/* Encoding and decoding makes a copy that does not point into the image. */
static void copy_mirror(struct arena *a, const struct stored_mirror *from, struct stored_mirror *to)
{
    struct writer w;
    writer_init(&w, NULL);
    stored_mirror_encode(&w, 0, from);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    struct slice bytes = buf_slice(encoded);
    void *kept = arena_alloc(a, bytes.n);
    ASSERT(kept != NULL);
    memcpy(kept, bytes.at, bytes.n);
    struct reader r = reader_of(slice_of(kept, bytes.n));
    buf_unref(encoded);
    stored_mirror_decode(&r, 0, a, to);
    enum status s = reader_done(&r);
    ASSERT(s == STATUS_OK);
}

static bool changes_mirror_topics(const struct cluster *c, const struct cluster_image *image)
{
    for (uint32_t i = 0; i < image->topics.n; i++) {
        const struct cluster_topic *known = cluster_topic_by_id(c, image->topics.at[i].topic_id);
        if (image->topics.at[i].mirror != NULL || (known != NULL && known->mirror != NULL))
            return true;
    }
    return c->mirrors.n > 0 && image->deleted_topics.n > 0;
}

/* Runs before the image's topics replace the known ones. */
void cluster_mirrors_take(struct cluster *c, const struct cluster_image *image)
{
    bool has_mirrors = image->is_full || !image->mirrors.is_null;
    if (has_mirrors || changes_mirror_topics(c, image)) c->mirrors_version++;
    if (!has_mirrors) return;
    cluster_mirrors_free(c);
    if (image->mirrors.n == 0) return;
    arena_init(&c->mirrors_arena, SIZE_MAX);
    bool fits = stored_mirror_array_init(&c->mirrors, &c->mirrors_arena, image->mirrors.n);
    ASSERT(fits);
    for (uint32_t i = 0; i < image->mirrors.n; i++)
        copy_mirror(&c->mirrors_arena, &image->mirrors.at[i], &c->mirrors.at[i]);
}
