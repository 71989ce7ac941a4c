/* A member of a streams group: its metadata and tasks, and the group's indexes of them. */
#include <stdlib.h>

#include "broker/group/streams/streams_group_impl.h"

enum { COPY_BYTES = 128 }; /* about one entry of `copies` */

/* The active tasks are those of the base, which ensures that each has one owner. */
struct partition_set *streams_tasks(struct streams_member *m, enum task_stage stage,
                                    enum task_role role)
{
    if (role != ROLE_ACTIVE || stage == STAGE_REPORTED) return &m->sets[stage][role];
    if (stage == STAGE_TARGET) return &m->base.target;
    return stage == STAGE_ASSIGNED ? &m->base.assigned : &m->base.revoking;
}

enum task_role streams_role(struct streams_member *m, enum task_stage stage,
                            struct topic_partition task)
{
    enum task_role role = ROLE_ACTIVE;
    while (role < ROLES && !partition_set_has(streams_tasks(m, stage, role), task)) role++;
    return role;
}

bool streams_member_write(const struct streams_group *g, struct streams_member *m,
                          enum task_stage stage, struct arena *a, struct streams_tasks *out)
{
    return task_set_write(streams_tasks(m, stage, ROLE_ACTIVE), g->topology, a,
                          &out->active_tasks) &&
           task_set_write(streams_tasks(m, stage, ROLE_STANDBY), g->topology, a,
                          &out->standby_tasks) &&
           task_set_write(streams_tasks(m, stage, ROLE_WARMUP), g->topology, a, &out->warmup_tasks);
}

struct copy_key {
    uint64_t process;
    uint32_t subtopology;
    int32_t partition;
};

static struct copy_key key_of(const struct streams_member *m, struct topic_partition task)
{
    return (struct copy_key){ m->process, task_subtopology(task), task.partition };
}

bool streams_sibling_has(const struct streams_group *g, const struct streams_member *m,
                         struct topic_partition task)
{
    struct copy_key key = key_of(m, task);
    ASSERT(!m->is_tracked);
    return name_counts_get(&g->copies, slice_of(&key, sizeof key)) > 0;
}

static void count_copies(struct streams_group *g, struct streams_member *m,
                         void (*count)(struct name_counts *counts, struct slice name))
{
    for (enum task_stage stage = STAGE_ASSIGNED; stage <= STAGE_REVOKING; stage++)
        for (enum task_role role = 0; role < ROLES; role++) {
            const struct partition_set *set = streams_tasks(m, stage, role);
            for (uint32_t i = 0; i < set->n; i++) {
                struct copy_key key = key_of(m, set->at[i]);
                count(&g->copies, slice_of(&key, sizeof key));
            }
        }
}

static uint64_t hash_endpoint(struct streams_member *m)
{
    if (m->metadata.user_endpoint == NULL) return 0;
    uint64_t seed = streams_hash(m->endpoint.port, m->endpoint.host), sum = seed;
    for (enum task_role role = 0; role < ROLES; role++) {
        const struct partition_set *set = streams_tasks(m, STAGE_ASSIGNED, role);
        for (uint32_t i = 0; i < set->n; i++)
            sum += streams_hash(seed + role, slice_of(&set->at[i], TOPIC_PARTITION_KEY_BYTES));
    }
    return sum;
}

void streams_member_track(struct streams_group *g, struct streams_member *m)
{
    ASSERT(!m->is_tracked);
    m->is_tracked = true;
    count_copies(g, m, name_counts_add);
    m->endpoint_hash = hash_endpoint(m);
    g->endpoints_hash += m->endpoint_hash;
    streams_member_charge(m);
}

void streams_member_untrack(struct streams_group *g, struct streams_member *m)
{
    if (!m->is_tracked) return;
    m->is_tracked = false;
    count_copies(g, m, name_counts_remove);
    g->endpoints_hash -= m->endpoint_hash;
}

void streams_member_charge(struct streams_member *m)
{
    if (m->base.account == NULL) return;
    size_t bytes = (m->offsets.capacity + m->end_offsets.capacity + m->measured_ends.capacity) *
                       sizeof(struct task_offset) +
                   m->metadata.client_tags.n * sizeof(struct streams_key_value);
    for (enum task_stage stage = 0; stage < STAGES; stage++)
        for (enum task_role role = 0; role < ROLES; role++)
            bytes +=
                streams_tasks(m, stage, role)->capacity * sizeof(struct topic_partition) +
                (stage <= STAGE_REVOKING ? (size_t)streams_tasks(m, stage, role)->n * COPY_BYTES
                                         : 0);
    account_add(m->base.account, bytes);
    account_subtract(m->base.account, m->charged_bytes);
    m->charged_bytes = bytes;
}

static void decode_metadata(struct streams_member *m)
{
    struct streams_key_value_array *tags = &m->metadata.client_tags;
    struct reader r = reader_of(buf_slice(m->base.said));
    struct arena a;
    free(tags->at);
    arena_init(&a, SIZE_MAX); /* the bytes are our own */
    streams_member_value_decode(&r, 0, &a, &m->metadata);
    ASSERT(reader_done(&r) == STATUS_OK);
    struct streams_key_value *own = calloc(tags->n + 1, sizeof *own);
    ASSERT(own != NULL);
    for (uint32_t i = 0; i < tags->n; i++) own[i] = tags->at[i];
    tags->at = own;
    if (m->metadata.user_endpoint != NULL) {
        m->endpoint = *m->metadata.user_endpoint;
        m->metadata.user_endpoint = &m->endpoint;
    }
    arena_close(&a);
    m->base.instance_id = m->metadata.instance_id;
    m->base.rebalance_timeout_ms = m->metadata.rebalance_timeout_ms;
    m->process = streams_hash(0, m->metadata.process_id);
}

static bool has_same_place(const struct streams_member *m, const struct streams_member_value *next)
{
    const struct streams_endpoint *a = m->metadata.user_endpoint, *b = next->user_endpoint;
    if (m->base.said == NULL || !slice_equal(m->metadata.process_id, next->process_id))
        return false;
    return a == NULL || b == NULL ? a == b : a->port == b->port && slice_equal(a->host, b->host);
}

bool streams_member_update(struct streams_group *g, struct streams_member *m,
                           const struct streams_member_value *metadata)
{
    struct writer w;
    writer_init(&w, m->base.account);
    streams_member_value_encode(&w, 0, metadata);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    if (m->base.said != NULL && slice_equal(buf_slice(m->base.said), buf_slice(bytes))) {
        buf_unref(bytes);
        return false;
    }
    bool stays = has_same_place(m, metadata);
    if (!stays) streams_member_untrack(g, m);
    modern_unindex(&g->base, &m->base);
    buf_unref(m->base.said);
    m->base.said = bytes;
    decode_metadata(m);
    modern_index(&g->base, &m->base);
    if (stays) return true;
    streams_member_track(g, m);
    g->releases++;
    return true;
}

void streams_member_set_must_stop(struct streams_group *g, struct streams_member *m, bool must_stop)
{
    g->members_to_stop = g->members_to_stop - m->must_stop + must_stop;
    m->must_stop = must_stop;
}

struct slice streams_member_tag(const struct streams_member *m, struct slice name)
{
    const struct streams_key_value_array *tags = &m->metadata.client_tags;
    for (uint32_t i = 0; i < tags->n; i++)
        if (slice_equal(tags->at[i].key, name)) return tags->at[i].value;
    return SLICE_NULL;
}

void streams_member_close(struct modern_group *group, struct modern_member *member)
{
    struct streams_group *g = streams_group_of(group);
    struct streams_member *m = streams_member_of(member);
    streams_member_untrack(g, m);
    streams_member_set_must_stop(g, m, false);
    g->releases++;
    for (enum task_stage stage = 0; stage < STAGES; stage++)
        for (enum task_role role = 0; role < ROLES; role++)
            partition_set_clear(&m->sets[stage][role]);
    task_offsets_clear(&m->offsets);
    task_offsets_clear(&m->end_offsets);
    task_offsets_clear(&m->measured_ends);
    free(m->metadata.client_tags.at);
    if (member->account != NULL) account_subtract(member->account, m->charged_bytes);
}
