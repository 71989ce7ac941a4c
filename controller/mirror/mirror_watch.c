#include "controller/mirror/mirror_watch.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "common/security/audit.h"
#include "controller/mirror/needed_topics.h"
#include "controller/mirror/registry_check.h"
#include "controller/mirror/schema_sync.h"
#include "controller/mirror/source_probe.h"
#include "controller/mirror/staging_check.h"
#include "controller/mirror/topic_plan.h"
#include "controller/mirror/user_check.h"
#include "controller/mirror/visibility_check.h"
#include "proto/mirror_selection.h"

/* ---- texts ---- */

void text_replace(char **text, const char *copied)
{
    free(*text);
    *text = copied != NULL ? strdup(copied) : NULL;
    ASSERT(copied == NULL || *text != NULL);
}

void text_list_add(struct text_list *list, const char *format, ...)
{
    enum { TEXTS_MAX = 64 };
    char line[1024], *text = NULL;
    if (list->texts.n == TEXTS_MAX) return;
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    text_replace(&text, line);
    ARRAY_APPEND(&list->texts, text);
}

void text_list_clear(struct text_list *list)
{
    for (size_t i = 0; i < list->texts.n; i++) free(list->texts.at[i]);
    ARRAY_FREE(&list->texts);
}

/* ---- topics ---- */

struct watched_topic *mirror_watch_find(const struct mirror_watch *w, struct slice name)
{
    struct watched_topic *t = NULL;
    if (name.n > 0) HASH_FIND(hh, w->watched, name.at, name.n, t);
    return t;
}

struct watched_topic *mirror_watch_topic(struct mirror_watch *w, const char *name)
{
    struct watched_topic *t = mirror_watch_find(w, slice_of_text(name));
    if (t != NULL) return t;
    size_t n = strlen(name);
    t = calloc(1, sizeof *t + n + 1);
    ASSERT(t != NULL);
    memcpy(t->name, name, n + 1);
    t->by_id = SOURCE_IS_UNSURE;
    HASH_ADD_KEYPTR(hh, w->watched, t->name, n, t);
    return t;
}

static void watched_topic_free(struct watched_topic *t)
{
    text_list_clear(&t->skipped_settings);
    ARRAY_FREE(&t->ends);
    free(t->detail);
    free(t->ends_error);
    free(t);
}

void mirror_watch_forget(struct mirror_watch *w, struct watched_topic *take_t)
{
    HASH_DEL(w->watched, take_t);
    watched_topic_free(take_t);
}

void watched_topic_set_reason(struct watched_topic *t, enum mirror_reason reason,
                              const char *detail)
{
    t->reason = reason;
    text_replace(&t->detail, detail);
}

static int compare_name(const void *name, const void *row)
{
    return slice_compare(*(const struct slice *)name,
                         slice_of_text(((const struct mirror_topic_row *)row)->name));
}

const struct mirror_topic_row *mirror_watch_row(const struct mirror_watch *w, struct slice name)
{
    if (w->topics.n == 0) return NULL;
    return bsearch(&name, w->topics.at, w->topics.n, sizeof *w->topics.at, compare_name);
}

enum source_presence mirror_watch_presence(const struct mirror_watch *w,
                                           const struct mirror_topic_row *row)
{
    struct slice name = slice_of_text(row->name);
    enum source_presence by_id = mirror_watch_find(w, name)->by_id;
    enum source_presence by_name =
        topic_plan_presence(row, kafka_metadata_topic(kafka_client_metadata(w->client), name));
    if (by_name == SOURCE_HAS_TOPIC || by_id == SOURCE_IS_UNSURE) return by_name;
    return by_id == SOURCE_HAS_TOPIC ? SOURCE_IS_UNSURE : by_id;
}

bool mirror_watch_is_uncreated(const struct mirror_watch *w, const struct watched_topic *t)
{
    struct slice name = slice_of_text(t->name);
    const struct stored_mirror *m = &w->row.stored;
    if (mirror_watch_row(w, name) != NULL) return false;
    const struct kafka_topic *source = kafka_metadata_topic(kafka_client_metadata(w->client), name);
    return source != NULL && topic_plan_wants(m, source);
}

bool mirror_watch_lacks(const struct mirror_watch *w, const struct watched_topic *t)
{
    return mirror_watch_is_uncreated(w, t) ||
           (t->is_recreated &&
            mirror_selects_topic(&w->row.stored.selection, slice_of_text(t->name)));
}

int64_t mirror_watch_age_ms(const struct mirror_watch *w, uint64_t then_ms)
{
    return then_ms == 0 ? -1 : (int64_t)(env_now_ms(w->env) - then_ms);
}

bool mirror_watch_observe(const struct mirror_watch *w, const struct mirror_topic_row *row,
                          struct arena *a, struct observed_topic *out)
{
    struct slice name = slice_of_text(row->name);
    const struct watched_topic *t = mirror_watch_find(w, name);
    const struct kafka_topic *source = kafka_metadata_topic(kafka_client_metadata(w->client), name);
    struct reported_partition *partitions =
        arena_array(a, (size_t)row->partitions, sizeof *partitions);
    if (partitions == NULL) return false;
    ASSERT(t != NULL);
    broker_reports_of_topic(w->all->reports, row, partitions);
    *out = (struct observed_topic){
        .row = row,
        .partitions = partitions,
        .ends = t->ends.at,
        .ends_n = t->ends.n,
        .ends_error = w->reason != MIRROR_REASON_NONE ? w->detail.text : t->ends_error,
        .reason = t->reason,
        .detail = t->detail,
        .is_missing = t->missing_rounds > 0,
        .is_recreated = t->is_recreated,
        .successor_id = t->successor_id,
        .is_returned = t->is_returned,
        .has_staging_topics = w->staging_topics > 0,
        .is_excluded = !mirror_selects_topic(&w->row.stored.selection, name),
        .is_listed = w->reason == MIRROR_REASON_NONE && source != NULL && source->error_code == 0,
    };
    return true;
}

/* ---- the rows ---- */

struct store *mirror_watch_store(const struct mirror_watch *w)
{
    return metadata_group_store(w->all->opts.metadata);
}

static void note_phase(struct mirror_watch *w, const struct mirror_topic_row *row)
{
    struct watched_topic *t = mirror_watch_topic(w, row->name);
    bool is_confirmed = row->stored.phase == MIRROR_PHASE_PROMOTING;
    w->topics_in[row->stored.phase]++;
    if (is_confirmed && !t->is_confirmed) w->confirmed_ms = env_now_ms(w->env);
    t->is_confirmed = is_confirmed;
    bool is_cut_short = row->stored.is_failover || row->stored.is_source_deleted;
    if (is_cut_short && !t->is_cut_short) w->cut_short_ms = env_now_ms(w->env);
    t->is_cut_short = is_cut_short;
    w->paused_topics += row->stored.is_paused;
    w->staging_topics += is_staging_topic(row->topic_id);
    if (row->stored.phase == MIRROR_PHASE_MIRRORING || !uuid_equal(t->ends_of, row->topic_id))
        ARRAY_FREE(&t->ends);
    t->ends_of = row->topic_id;
    t->is_returned &= row->stored.phase == MIRROR_PHASE_ENDED;
}

bool mirror_watch_load(struct mirror_watch *w)
{
    struct store *store = mirror_watch_store(w);
    struct slice name = slice_of_text(w->name);
    if (query_mirror_version(store, name) == w->row.version) return true;
    struct arena arena;
    struct mirror_row row;
    arena_init(&arena, SIZE_MAX); /* the limits on topics and partitions bound it */
    if (query_mirror(store, &arena, name, &row) != STATUS_OK ||
        row.stored.source_version != w->row.stored.source_version) {
        arena_close(&arena);
        return false;
    }
    if (row.stored.phase == MIRROR_PHASE_PROMOTING && w->row.stored.phase != row.stored.phase)
        w->confirmed_ms = env_now_ms(w->env);
    arena_close(&w->rows_arena);
    w->rows_arena = arena;
    w->row = row;
    if (row.stored.is_emptied) w->loss = SOURCE_LOSS_REPORTED;
    ASSERT(query_mirror_topics(store, &w->rows_arena, name, &w->topics) == STATUS_OK);
    memset(w->topics_in, 0, sizeof w->topics_in);
    w->paused_topics = w->staging_topics = 0;
    for (size_t i = 0; i < w->topics.n; i++) note_phase(w, &w->topics.at[i]);
    return true;
}

/* ---- life ---- */

static struct kafka_client *connect_to_source(struct mirror_watch *w)
{
    struct arena arena;
    struct mirror_source stored;
    arena_init(&arena, SIZE_MAX);
    ASSERT(query_mirror_source(mirror_watch_store(w), &arena, w->row.stored.name, &stored) ==
           STATUS_OK);
    struct kafka_source source = kafka_source_of_row(&stored);
    struct kafka_client *client = kafka_client_new(&(struct kafka_client_opts){
        .env = w->env,
        .account = &w->all->opts.node->account,
        .source = &source,
        .name = w->name,
        .cluster_id = w->row.stored.source_cluster_id,
    });
    arena_close(&arena);
    return client;
}

struct mirror_watch *mirror_watch_new(struct mirroring *m, const struct mirror_row *row)
{
    struct mirror_watch *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->all = m;
    w->env = m->opts.env;
    for (size_t i = 0; i < MIRROR_PARTS; i++) w->last_known_ms[i] = (int64_t)env_now_ms(w->env);
    slice_to_text(row->stored.name, w->name, sizeof w->name);
    w->row.stored.source_version = row->stored.source_version;
    bool is_loaded = mirror_watch_load(w);
    ASSERT(is_loaded);
    /* The previous leader may just have renamed a copy that lacks its last records. */
    if (w->row.stored.is_standby && query_kept_copies(mirror_watch_store(w), &w->rows_arena).n > 0)
        w->cut_short_ms = env_now_ms(w->env);
    w->client = connect_to_source(w);
    w->topic_sync = topic_sync_new(w);
    w->access_sync = access_sync_new(w);
    w->schema_sync = schema_sync_new(w);
    w->source_ends = source_ends_new(w);
    w->staging_check = staging_check_new(w);
    w->needed_topics = needed_topics_new(w);
    w->user_check = user_check_new(w);
    w->visibility_check = visibility_check_new(w);
    w->registry_check = registry_check_new(w);
    return w;
}

void mirror_watch_close(struct mirror_watch *w, void (*on_closed)(void *watch))
{
    w->is_closing = true;
    schema_sync_stop(w->schema_sync);
    kafka_client_close(w->client, on_closed, w);
}

void mirror_watch_free(struct mirror_watch *w)
{
    if (w->is_proposing_promotion) command_forget(&w->promotion_op);
    command_forget(&w->renaming_op);
    topic_sync_free(w->topic_sync);
    access_sync_free(w->access_sync);
    schema_sync_free(w->schema_sync);
    staging_check_free(w->staging_check);
    needed_topics_free(w->needed_topics);
    user_check_free(w->user_check);
    visibility_check_free(w->visibility_check);
    registry_check_free(w->registry_check);
    source_ends_free(w->source_ends);
    struct watched_topic *t = w->watched;
    HASH_CLEAR(hh, w->watched);
    while (t != NULL) {
        struct watched_topic *next = t->hh.next;
        watched_topic_free(t);
        t = next;
    }
    text_list_clear(&w->topic_notes);
    text_list_clear(&w->access_notes);
    text_list_clear(&w->late_topics);
    arena_close(&w->rows_arena);
    free(w);
}

/* ---- changes ---- */

void mirror_watch_propose(struct mirror_watch *w, struct command_op *op,
                          const struct metadata_command *command)
{
    char principal[MIRROR_NAME_BYTES_MAX + 8];
    snprintf(principal, sizeof principal, "Mirror:%s", w->name);
    command_start_as(w->all->opts.metadata, op, command, slice_of_text(principal));
}

void mirror_watch_audit(const struct mirror_watch *w, const char *api, enum acl_resource_type type,
                        struct slice name, const char *detail)
{
    struct node *node = w->all->opts.node;
    struct principal self;
    char text[ACL_BINDING_TEXT_SIZE + MIRROR_NAME_BYTES_MAX + 16];
    principal_init_node(&self, node->identity.process);
    snprintf(text, sizeof text, "mirror=%s %s", w->name, detail);
    audit_record(service_audit(node->service),
                 &(struct audit_event){ .kind = AUDIT_CHANGE,
                                        .outcome = AUDIT_SUCCESS,
                                        .principal = &self,
                                        .api = api,
                                        .resource_type = acl_resource_type_name(type),
                                        .resource = name,
                                        .detail = text });
}
