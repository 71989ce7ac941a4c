/* An image becomes the view                          and when it fails
 * 1 check_place     this cluster's, not older        CONFLICT, FENCED, INVALID
 * 2 draft_*         new topics, brokers, controllers INVALID, and where; the draft is thrown away
 *                   are built beside the old ones
 * 3 check_against   the draft and what stays of the  INVALID: two topics of one name, one raft
 *                   old do not contradict            group twice
 * 4 take_*          from here on nothing can fail: leaders are carried over, the draft moves in */
#include <stdlib.h>

#include "broker/metadata/cluster_defaults.h"
#include "broker/metadata/cluster_impl.h"
#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "common/config/topic_role.h"

struct draft {
    const struct cluster_image *image;
    struct allowed_schemas *record_name_schemas;
    struct cluster_topic *topics; /* by id */
    struct cluster_topic *names;  /* the active ones among them */
    struct partition_index groups;
    struct cluster_broker *brokers;
    struct cluster_controller *controllers;
    size_t controllers_n;
    struct access *access; /* NULL if the image has no access section */
    struct err *err;
};

static char *text_of(struct slice s)
{
    char *text = malloc(s.n + 1);
    ASSERT(text != NULL);
    if (s.n > 0) memcpy(text, s.at, s.n);
    text[s.n] = '\0';
    return text;
}

static void *array_of(size_t n, size_t element_bytes)
{
    void *at = calloc(n > 0 ? n : 1, element_bytes);
    ASSERT(at != NULL);
    return at;
}

struct config_texts config_texts_of(const struct config_entry_array *entries)
{
    struct config_texts out = { array_of(entries->n, sizeof *out.at), 0 };
    for (uint32_t i = 0; i < entries->n; i++) {
        if (slice_is_null(entries->at[i].value)) continue; /* back to the default */
        out.at[out.n].name = text_of(entries->at[i].name);
        out.at[out.n].value = text_of(entries->at[i].value);
        out.n++;
    }
    return out;
}

/* ---- configurations ---- */

static void set_if_known(struct topic_config *config, const char *name, const char *value)
{
    topic_config_apply(config, slice_of_text(name), slice_of_text(value));
}

static void topic_configure(const struct cluster *c, struct cluster_topic *t)
{
    t->config = c->defaults;
    t->staging_target = NULL;
    for (size_t i = 0; i < t->configs_n; i++)
        set_if_known(&t->config, t->configs[i].name, t->configs[i].value);
    topic_role_resolve(&t->config, t->topic_id, slice_of_text(t->name), t->is_internal);
    for (size_t i = 0; t->config.role.kind == TOPIC_STAGING && i < t->configs_n; i++)
        if (strcmp(t->configs[i].name, STAGING_DELIVER_TO) == 0)
            t->staging_target = t->configs[i].value;
}

/* ---- 1 ---- */

static enum status check_place(const struct cluster *c, const struct cluster_image *image,
                               struct err *err)
{
    if (uuid_is_zero(image->cluster_id)) {
        err_set(err, "the metadata image has no cluster id");
        return STATUS_INVALID;
    }
    if (!uuid_is_zero(c->id) && !uuid_equal(c->id, image->cluster_id)) {
        char ours[UUID_TEXT_SIZE], theirs[UUID_TEXT_SIZE];
        uuid_to_text(c->id, ours);
        uuid_to_text(image->cluster_id, theirs);
        err_set(err,
                "the metadata image belongs to cluster %s, but this broker belongs to "
                "cluster %s",
                theirs, ours);
        return STATUS_CONFLICT;
    }
    if (image->version == 0) {
        err_set(err, "the metadata image has no version");
        return STATUS_INVALID;
    }
    if (image->version < c->version) {
        err_set(err, "metadata image %llu is older than the current version %llu",
                (unsigned long long)image->version, (unsigned long long)c->version);
        return STATUS_FENCED;
    }
    if (!image->is_full && c->version == 0) {
        err_set(err, "received incremental metadata up to version %llu before any full image",
                (unsigned long long)image->version);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

/* ---- 2 ---- */

static bool draft_replicas(struct draft *d, const struct cluster_image_partition *from,
                           struct cluster_partition *p)
{
    p->replicas_n = from->replicas.n;
    for (uint32_t i = 0; i < from->replicas.n; i++) {
        const struct cluster_image_replica *r = &from->replicas.at[i];
        p->replicas[i] = (struct cluster_replica){
            .broker = r->broker_id,
            .replica_id = r->replica_id,
            .is_voter = r->role == GROUP_ROLE_VOTER,
            .is_leaving = r->is_leaving,
            .is_lost = r->is_lost,
        };
        bool again = false;
        for (uint32_t j = 0; j < i; j++) again |= p->replicas[j].replica_id == r->replica_id;
        if (r->replica_id == 0 || r->broker_id < 0 || again) {
            err_set(d->err, "invalid replica %llu on broker %d", (unsigned long long)r->replica_id,
                    r->broker_id);
            return false;
        }
    }
    return true;
}

static bool draft_partition(struct draft *d, const struct cluster_image_partition *from,
                            struct cluster_topic *t, struct cluster_replica *replicas)
{
    if (from->partition < 0 || (size_t)from->partition >= t->partitions_n) {
        err_set(d->err, "invalid or repeated partition %d of %zu", from->partition,
                t->partitions_n);
        return false;
    }
    struct cluster_partition *p = &t->partitions[from->partition];
    const struct cluster_partition *same = partition_index_find(&d->groups, from->raft_group);
    if (from->raft_group == 0 || same != NULL || p->raft_group != 0) {
        err_set(d->err, "partition %d has an invalid or repeated Raft group %llu", from->partition,
                (unsigned long long)from->raft_group);
        return false;
    }
    p->partition = from->partition;
    p->raft_group = from->raft_group;
    p->is_founded = from->is_founded;
    p->preferred_broker = from->preferred_broker_id;
    p->leader_broker = from->leader_broker_id;
    p->leader_term = from->leader_term;
    p->topic = t;
    p->replicas = replicas;
    partition_index_add(&d->groups, p);
    return draft_replicas(d, from, p);
}

static bool draft_partitions(struct draft *d, const struct cluster_image_topic *from,
                             struct cluster_topic *t)
{
    t->partitions = array_of(from->partitions.n, sizeof *t->partitions);
    t->partitions_n = from->partitions.n;
    size_t replicas_n = 0;
    for (uint32_t i = 0; i < from->partitions.n; i++)
        replicas_n += from->partitions.at[i].replicas.n;
    struct cluster_replica *replicas = t->replicas = array_of(replicas_n, sizeof *replicas);
    for (uint32_t i = 0; i < from->partitions.n; i++) {
        if (!draft_partition(d, &from->partitions.at[i], t, replicas)) {
            err_wrap(d->err, "topic %s", t->name);
            return false;
        }
        replicas += from->partitions.at[i].replicas.n;
    }
    return true;
}

static bool draft_topic(struct draft *d, const struct cluster_image_topic *from)
{
    struct cluster_topic *t, *same, *same_name;
    if (uuid_is_zero(from->topic_id) || !topic_name_is_valid(from->name)) {
        err_set(d->err, "a topic has no id or an invalid name");
        return false;
    }
    HASH_FIND(by_id, d->topics, &from->topic_id, sizeof from->topic_id, same);
    HASH_FIND(by_name, d->names, from->name.at, from->name.n, same_name);
    bool is_deleting = from->state == CLUSTER_IMAGE_TOPIC_STATE_DELETING;
    if (same != NULL || (same_name != NULL && !is_deleting)) {
        err_set(d->err, "topic %s is listed twice", (same != NULL ? same : same_name)->name);
        return false;
    }
    t = array_of(1, sizeof *t);
    t->topic_id = from->topic_id;
    t->name = text_of(from->name);
    t->is_internal = from->is_internal;
    t->is_deleting = is_deleting;
    struct config_texts configs = config_texts_of(&from->configs);
    t->configs = configs.at;
    t->configs_n = configs.n;
    t->mirror = cluster_mirror_topic_copy(from->mirror);
    t->schemas = allowed_schemas_new(from, d->record_name_schemas);
    HASH_ADD(by_id, d->topics, topic_id, sizeof t->topic_id, t);
    if (!is_deleting) HASH_ADD_KEYPTR(by_name, d->names, t->name, from->name.n, t);
    return draft_partitions(d, from, t);
}

static bool draft_broker(struct draft *d, const struct cluster_image_broker *from)
{
    struct cluster_broker *b;
    HASH_FIND(hh, d->brokers, &from->node_id, sizeof from->node_id, b);
    if (from->node_id < 0 || b != NULL) {
        err_set(d->err, "broker %d is listed twice or has an invalid id", from->node_id);
        return false;
    }
    b = array_of(1, sizeof *b);
    b->node_id = from->node_id;
    b->rack = text_of(from->rack);
    b->machine = text_of(from->machine);
    b->state = from->state;
    b->is_silent = from->state == CLUSTER_IMAGE_BROKER_STATE_SILENT;
    b->is_active = b->is_silent || from->state == CLUSTER_IMAGE_BROKER_STATE_ACTIVE;
    b->folder_id = from->folder_id;
    b->boot = from->boot;
    b->draw = from->draw;
    b->listeners_n = from->listeners.n;
    b->listeners = array_of(b->listeners_n, sizeof *b->listeners);
    for (uint32_t i = 0; i < from->listeners.n; i++)
        b->listeners[i] = (struct cluster_listener){
            .name = text_of(from->listeners.at[i].name),
            .host = text_of(from->listeners.at[i].host),
            .port = from->listeners.at[i].port,
        };
    HASH_ADD(hh, d->brokers, node_id, sizeof b->node_id, b);
    return true;
}

static void draft_controllers(struct draft *d)
{
    const struct controller_member_array *from = &d->image->controllers;
    d->controllers = array_of(from->n, sizeof *d->controllers);
    d->controllers_n = from->n;
    for (uint32_t i = 0; i < from->n; i++)
        d->controllers[i] = (struct cluster_controller){
            .node_id = from->at[i].node_id,
            .replica_id = from->at[i].replica_id,
            .host = text_of(from->at[i].host),
            .port = from->at[i].port,
            .role = from->at[i].role,
            .folder_id = from->at[i].folder_id,
        };
}

static bool draft_all(struct draft *d)
{
    d->record_name_schemas = allowed_schemas_new_shared(d->image);
    for (uint32_t i = 0; i < d->image->topics.n; i++)
        if (!draft_topic(d, &d->image->topics.at[i])) return false;
    for (uint32_t i = 0; i < d->image->brokers.n; i++)
        if (!draft_broker(d, &d->image->brokers.at[i])) return false;
    draft_controllers(d);
    if (!cluster_restore_plan_is_valid(d->image->restore_plan, d->err)) return false;
    return slice_is_null(d->image->access) ||
           access_decode(d->image->access, &d->access, d->err) == STATUS_OK;
}

/* What was not taken over. */
static void draft_close(struct draft *d)
{
    allowed_schemas_unref(d->record_name_schemas);
    partition_index_clear(&d->groups);
    HASH_CLEAR(by_name, d->names);
    struct cluster_topic *t, *next;
    HASH_ITER(by_id, d->topics, t, next)
    {
        HASH_DELETE(by_id, d->topics, t);
        cluster_topic_free(t);
    }
    cluster_brokers_free(d->brokers);
    cluster_controllers_free(d->controllers, d->controllers_n);
    access_unref(d->access);
}

/* ---- 3 ---- */

/* A topic of the view that these changes leave as it is. */
static bool stays(const struct draft *d, const struct cluster_topic *t)
{
    struct cluster_topic *anew;
    if (t == NULL || d->image->is_full) return false;
    HASH_FIND(by_id, d->topics, &t->topic_id, sizeof t->topic_id, anew);
    if (anew != NULL) return false;
    for (uint32_t i = 0; i < d->image->deleted_topics.n; i++)
        if (uuid_equal(d->image->deleted_topics.at[i].topic_id, t->topic_id)) return false;
    return true;
}

static bool groups_fit(const struct cluster *c, struct draft *d, const struct cluster_topic *t)
{
    for (size_t i = 0; i < t->partitions_n; i++) {
        const struct cluster_partition *p = &t->partitions[i];
        const struct cluster_partition *known = cluster_group_find(c, p->raft_group);
        if (known == NULL) continue;
        bool is_same = uuid_equal(known->topic->topic_id, t->topic_id);
        if (is_same ? known->partition == p->partition : !stays(d, known->topic)) continue;
        err_set(d->err, "topic %s: Raft group %llu already belongs to partition %d of topic %s",
                t->name, (unsigned long long)p->raft_group, known->partition, known->topic->name);
        return false;
    }
    return true;
}

static bool check_against(const struct cluster *c, struct draft *d)
{
    for (const struct cluster_topic *t = d->topics; t != NULL; t = t->by_id.next) {
        const struct cluster_topic *before = cluster_topic_by_id(c, t->topic_id);
        /* recovered controllers may have missed that it grew */
        if (!d->image->is_full && before != NULL && before->partitions_n > t->partitions_n) {
            err_set(d->err, "topic %s shrank from %zu partitions to %zu", t->name,
                    before->partitions_n, t->partitions_n);
            return false;
        }
        const struct cluster_topic *namesake = cluster_topic_by_name(c, slice_of_text(t->name));
        if (!t->is_deleting && namesake != NULL && stays(d, namesake)) {
            err_set(d->err, "two topics are named %s", t->name);
            return false;
        }
        if (!groups_fit(c, d, t)) return false;
    }
    return true;
}

/* ---- 4 ---- */

/* The higher term wins; in the same term the leader's own word, else the controllers' newest. */
static void carry_leader(struct cluster *c, struct cluster_partition *p)
{
    struct early_leader *e;
    struct cluster_partition *known = cluster_group_find(c, p->raft_group);
    HASH_FIND(hh, c->early, &p->raft_group, sizeof p->raft_group, e);
    if (known != NULL) { /* it is dropped next */
        p->hearsay = known->hearsay;
        p->is_sync_known = known->is_sync_known;
        p->out_of_sync = known->out_of_sync;
        known->out_of_sync = NULL;
    }
    if (known != NULL && (known->leader_term > p->leader_term ||
                          (known->leader_term == p->leader_term && known->is_announced))) {
        p->leader_term = known->leader_term;
        p->leader_broker = known->leader_broker;
        p->is_announced = known->is_announced;
    }
    if (e != NULL && e->term >= p->leader_term) {
        p->leader_term = e->term;
        p->leader_broker = e->broker;
        cluster_partition_set_sync(p, &e->out_of_sync);
        p->is_announced = true;
    }
    if (e != NULL) {
        HASH_DEL(c->early, e);
        free(e);
    }
}

static size_t initial_partitions(const struct cluster *c, const struct cluster_topic *t)
{
    const struct cluster_topic *known = cluster_topic_by_id(c, t->topic_id);
    if (known != NULL) return known->initial_partitions_n;
    for (size_t i = 0; i < t->partitions_n; i++)
        if (t->partitions[i].is_founded) return 0;
    return t->partitions_n;
}

static void topic_drop(struct cluster *c, struct cluster_topic *t)
{
    cluster_changes_remove(c, t);
    if (!t->is_deleting) HASH_DELETE(by_name, c->topics_by_name, t);
    for (size_t i = 0; i < t->partitions_n; i++)
        partition_index_remove(&c->partitions, &t->partitions[i]);
    HASH_DELETE(by_id, c->topics_by_id, t);
    cluster_topic_free(t);
}

static void topic_drop_if_known(struct cluster *c, struct uuid topic_id)
{
    struct cluster_topic *t;
    HASH_FIND(by_id, c->topics_by_id, &topic_id, sizeof topic_id, t);
    if (t != NULL) topic_drop(c, t);
}

static void forget_deleted(struct cluster *c, struct uuid topic_id)
{
    struct deleted_topic *d;
    HASH_FIND(hh, c->deleted, &topic_id, sizeof topic_id, d);
    if (d == NULL) return;
    HASH_DEL(c->deleted, d);
    HASH_DELETE(by_name, c->deleted_by_name, d);
    free(d->name);
    free(d);
}

static void remember_deleted(struct cluster *c, struct uuid topic_id, struct slice name)
{
    if (cluster_is_deleted(c, topic_id)) return;
    struct deleted_topic *d = array_of(1, sizeof *d);
    d->topic_id = topic_id;
    d->name = text_of(name);
    HASH_ADD(hh, c->deleted, topic_id, sizeof d->topic_id, d);
    HASH_ADD_KEYPTR(by_name, c->deleted_by_name, d->name, strlen(d->name), d);
    if (HASH_COUNT(c->deleted) > DELETED_TOPICS_MAX)
        forget_deleted(c, c->deleted->topic_id); /* the oldest */
}

/* What is in the draft too is replaced; of a full image what is not there is gone. */
static void drop_old_topics(struct cluster *c, const struct draft *d)
{
    for (uint32_t i = 0; i < d->image->deleted_topics.n; i++) {
        const struct cluster_image_deleted_topic *gone = &d->image->deleted_topics.at[i];
        remember_deleted(c, gone->topic_id, gone->name);
        topic_drop_if_known(c, gone->topic_id);
    }
    for (const struct cluster_topic *t = d->topics; t != NULL; t = t->by_id.next)
        topic_drop_if_known(c, t->topic_id);
    if (!d->image->is_full) return;
    struct cluster_topic *t, *next;
    HASH_ITER(by_id, c->topics_by_id, t, next)
    {
        remember_deleted(c, t->topic_id, slice_of_text(t->name));
        topic_drop(c, t);
    }
}

static void take_topics(struct cluster *c, struct draft *d)
{
    struct cluster_topic *t, *next;
    for (t = d->topics; t != NULL; t = t->by_id.next) {
        t->initial_partitions_n = initial_partitions(c, t);
        for (size_t i = 0; i < t->partitions_n; i++) carry_leader(c, &t->partitions[i]);
    }
    drop_old_topics(c, d);
    partition_index_clear(&d->groups);
    HASH_CLEAR(by_name, d->names);
    HASH_ITER(by_id, d->topics, t, next)
    {
        if (!t->is_deleting) forget_deleted(c, t->topic_id); /* recovered controllers missed that */
        HASH_DELETE(by_id, d->topics, t);
        HASH_ADD(by_id, c->topics_by_id, topic_id, sizeof t->topic_id, t);
        if (!t->is_deleting)
            HASH_ADD_KEYPTR(by_name, c->topics_by_name, t->name, strlen(t->name), t);
        for (size_t i = 0; i < t->partitions_n; i++)
            partition_index_add(&c->partitions, &t->partitions[i]);
        topic_configure(c, t);
        cluster_changes_add(c, t);
        c->are_names_sorted = false;
    }
}

static int by_id_order(struct cluster_broker *a, struct cluster_broker *b)
{
    return (a->node_id > b->node_id) - (a->node_id < b->node_id);
}

static void take_brokers(struct cluster *c, struct draft *d)
{
    cluster_keep_stopping(c, d->brokers);
    cluster_brokers_free(c->brokers);
    cluster_controllers_free(c->controllers, c->controllers_n);
    config_texts_free(&c->configs);
    c->brokers = d->brokers;
    c->controllers = d->controllers;
    c->controllers_n = d->controllers_n;
    c->configs = config_texts_of(&d->image->cluster_configs);
    d->brokers = NULL;
    d->controllers = NULL;
    d->controllers_n = 0;
    HASH_SRT(hh, c->brokers, by_id_order);
}

static void configure_all(struct cluster *c)
{
    cluster_defaults_update(c);
    for (struct cluster_topic *t = c->topics_by_id; t != NULL; t = t->by_id.next)
        topic_configure(c, t);
}

/* The controllers omit the section while the broker's version is theirs, and both start empty. */
static void take_access(struct cluster *c, struct draft *d)
{
    if (d->access != NULL) {
        access_unref(c->access);
        c->access = access_ref(d->access);
    }
    if (c->access == NULL) c->access = access_new_empty();
}

/* The last step that can fail, because it changes the view. */
static bool apply_access_deltas(struct cluster *c, const struct draft *d)
{
    if (slice_is_null(d->image->access_deltas)) return true;
    if (c->access != NULL && d->access == NULL)
        return access_apply_deltas(c->access, d->image->access_deltas, d->err) == STATUS_OK;
    err_set(d->err, "changes to the access tables have no tables to apply to");
    return false;
}

enum status cluster_apply(struct cluster *c, const struct cluster_image *image, struct err *err)
{
    struct err ignored;
    struct draft d = { .image = image, .err = err != NULL ? err : &ignored };
    enum status s = check_place(c, image, d.err);
    if (s != STATUS_OK) return s;
    if (!draft_all(&d) || !check_against(c, &d) || !apply_access_deltas(c, &d)) {
        draft_close(&d);
        err_wrap(d.err, "metadata image %llu", (unsigned long long)image->version);
        return STATUS_INVALID;
    }
    cluster_changes_begin(c, image);
    cluster_restore_plan_take(c, image->restore_plan);
    c->id = image->cluster_id;
    c->version = image->version;
    c->term = image->term;
    c->feature_level = image->feature_level;
    c->next_schema_id = image->next_schema_id;
    c->restore_id = image->restore_id;
    c->restore_offsets_partitions = image->restore_offsets_partitions;
    take_access(c, &d);
    cluster_mirrors_take(c, image);
    take_topics(c, &d);
    cluster_groups_take(c, image);
    if (image->is_full || image->are_brokers_full) take_brokers(c, &d);
    if (c->changes.is_global) configure_all(c);
    cluster_changes_end(c);
    draft_close(&d);
    return STATUS_OK;
}
