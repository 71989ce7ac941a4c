#include "controller/cli/commands/cluster_file/declarations.h"

#include <stdint.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"

static const struct {
    const char *section, *noun;
} kind_words[DECLARED_KINDS_N] = {
    [DECLARED_CLUSTER] = { "cluster", "cluster" },
    [DECLARED_TOPIC] = { "topics", "topic" },
    [DECLARED_QUEUE] = { "queues", "queue" },
    [DECLARED_SUBSCRIPTION] = { "subscriptions", "subscription" },
    [DECLARED_GROUP] = { "groups", "group" },
    [DECLARED_SCHEMA] = { "schemas", "schema" },
    [DECLARED_USER] = { "users", "user" },
    [DECLARED_ACL] = { "acls", "ACL" },
    [DECLARED_QUOTA] = { "quotas", "quota" },
};

const char *declaration_section(enum declaration_kind kind)
{
    return kind_words[kind].section;
}

const char *declaration_noun(enum declaration_kind kind)
{
    return kind_words[kind].noun;
}

void declarations_init(struct declarations *set)
{
    *set = (struct declarations){ 0 };
    arena_init(&set->arena, SIZE_MAX / 2);
}

void declarations_close(struct declarations *set)
{
    for (size_t kind = 0; kind < DECLARED_KINDS_N; kind++) {
        HASH_CLEAR(hh, set->by_name[kind]);
        for (size_t i = 0; i < set->of[kind].n; i++) {
            struct declaration *d = set->of[kind].at[i];
            ARRAY_FREE(&d->options);
            ARRAY_FREE(&d->settings);
            ARRAY_FREE(&d->accepted);
        }
        ARRAY_FREE(&set->of[kind]);
    }
    ARRAY_FREE(&set->owns);
    ARRAY_FREE(&set->cluster_ids);
    arena_close(&set->arena);
}

static const char *copy_of(struct declarations *set, const char *text)
{
    if (text == NULL) return NULL;
    const char *copy = arena_text(&set->arena, slice_of_text(text));
    ASSERT(copy != NULL);
    return copy;
}

static struct declaration *find_by_key(const struct declarations *set, enum declaration_kind kind,
                                       const char *key)
{
    struct declaration *found = NULL;
    HASH_FIND(hh, set->by_name[kind], key, strlen(key), found);
    return found;
}

static void index_by_key(struct declarations *set, struct declaration *d, const char *key)
{
    ASSERT(find_by_key(set, d->kind, key) == NULL);
    HASH_ADD_KEYPTR(hh, set->by_name[d->kind], key, strlen(key), d);
}

static struct declaration *append_declaration(struct declarations *set, enum declaration_kind kind,
                                              const char *name, struct file_place place)
{
    struct declaration *d = arena_alloc(&set->arena, sizeof *d);
    ASSERT(d != NULL);
    *d = (struct declaration){ .kind = kind, .name = copy_of(set, name), .place = place };
    ARRAY_APPEND(&set->of[kind], d);
    return d;
}

struct declaration *declarations_add(struct declarations *set, enum declaration_kind kind,
                                     const char *name, struct file_place place)
{
    ASSERT(kind != DECLARED_SUBSCRIPTION);
    struct declaration *d = append_declaration(set, kind, name, place);
    if (kind != DECLARED_ACL && kind != DECLARED_QUOTA) index_by_key(set, d, d->name);
    return d;
}

/* The length keeps the two names apart, whichever characters they have. The caller frees the key. */
static char *subscription_key(const char *queue, const char *topic)
{
    struct text key = { 0 };
    text_add(&key, "%zu:%s%s", strlen(queue), queue, topic);
    return text_take(&key);
}

struct declaration *declarations_add_subscription(struct declarations *set, const char *queue,
                                                  const char *topic, struct file_place place)
{
    struct declaration *d = append_declaration(set, DECLARED_SUBSCRIPTION, queue, place);
    d->topic = copy_of(set, topic);
    char *key = subscription_key(queue, topic);
    index_by_key(set, d, copy_of(set, key));
    free(key);
    return d;
}

void declarations_append(struct declarations *set, declared_values *values,
                         struct declared_value value)
{
    ASSERT(value.text != NULL);
    value.key = copy_of(set, value.key);
    value.text = copy_of(set, value.text);
    ARRAY_APPEND(values, value);
}

void declarations_add_dropped(struct declarations *files, const struct declarations *previous)
{
    static const enum declaration_kind kinds[] = { DECLARED_CLUSTER, DECLARED_GROUP };
    for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++)
        for (size_t i = 0; i < previous->of[kinds[k]].n; i++) {
            const struct declaration *d = previous->of[kinds[k]].at[i];
            if (find_by_key(files, d->kind, d->name) == NULL)
                declarations_add(files, d->kind, d->name, d->place)->is_dropped = true;
        }
}

struct declaration *declarations_find(const struct declarations *set, enum declaration_kind kind,
                                      const char *name)
{
    ASSERT(kind != DECLARED_SUBSCRIPTION && kind != DECLARED_ACL && kind != DECLARED_QUOTA);
    return find_by_key(set, kind, name);
}

struct declaration *declarations_find_subscription(const struct declarations *set,
                                                   const char *queue, const char *topic)
{
    char *key = subscription_key(queue, topic);
    struct declaration *found = find_by_key(set, DECLARED_SUBSCRIPTION, key);
    free(key);
    return found;
}

const struct declared_value *declared_find(const declared_values *values, const char *key)
{
    for (size_t i = 0; i < values->n; i++)
        if (values->at[i].key != NULL && strcmp(values->at[i].key, key) == 0) return &values->at[i];
    return NULL;
}

const char *declared_text(const declared_values *values, const char *key, const char *otherwise)
{
    const struct declared_value *found = declared_find(values, key);
    return found != NULL ? found->text : otherwise;
}
