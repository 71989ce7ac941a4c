/* What is on disk at start                            and when it fails
 * 1 list_work (job)    the two folders are made if     cannot be read: the process ends, for a broker
 *                      missing, and listed             without its folders would call them lost
 * 2 identify_next      a few jobs at a time: whose is  no replica's name: a stranger, kept
 *   identify_work      each folder
 * 3 judge_all          when all are known: ours run    another cluster's, a tombstone: a stranger;
 *                                                      damaged: named as such; both kept
 * 4 done               what is not here now, is not here */
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/catalog_impl.h"
#include "common/base/array.h"
#include "common/base/assert.h"

enum { IDENTIFY_JOBS = 8, IDENTIFIED_PER_JOB = 32 };
/* From this many directories on, one syncfs replaces recovery's sync of each. */
enum { SYNCFS_FOLDERS_MIN = 16 };

struct names {
    char **at;
    size_t n, capacity;
};

struct folder {
    const char *name; /* NULL: no replica's */
    struct rlog_id named, found;
    char *access_error; /* DENIED: names the file and the cause */
    enum status result;
};

struct identify {
    struct env_job job;
    struct opening *opening;
    struct folder *of[IDENTIFIED_PER_JOB];
    size_t n; /* 0: idle */
};

struct opening {
    struct catalog *catalog;
    void (*done)(void *arg);
    void *done_arg;
    struct env_job job;
    struct names folders, trash, half_made;
    bool is_synced; /* all that the last process left in the page cache is durable */
    enum status result;
    struct folder *identified; /* one for each of `folders` */
    size_t next;
    size_t running;
    struct identify identify[IDENTIFY_JOBS];
};

static void list_work(struct env_job *job);
static void on_listed(struct env_job *job);
static void identify_next(struct opening *o);
static void identify_work(struct env_job *job);
static void on_identified(struct env_job *job);
static void judge_all(struct opening *o);

/* ---- strangers ---- */

void strangers_add(struct catalog *c, const char *name)
{
    ARRAY_RESIZE(c->strangers, c->strangers_n + 1);
    c->strangers[c->strangers_n] = strdup(name);
    ASSERT(c->strangers[c->strangers_n] != NULL);
    c->strangers_n++;
}

void strangers_remove(struct catalog *c, const char *name)
{
    for (size_t i = 0; i < c->strangers_n; i++) {
        if (strcmp(c->strangers[i], name) != 0) continue;
        free(c->strangers[i]);
        c->strangers[i] = c->strangers[--c->strangers_n];
        return;
    }
}

size_t catalog_strangers(const struct catalog *c, const char *const **names)
{
    *names = (const char *const *)c->strangers;
    return c->strangers_n;
}

static void quarantine(struct catalog *c, const char *name, const char *why)
{
    char escaped[TRACE_ESCAPED_SIZE];
    TRACE_WARN(c->env->trace, "ignoring an orphaned directory path=%s/%s reason=\"%s\"",
               c->partitions_folder, trace_escape(slice_of_text(name), escaped), why);
    strangers_add(c, name);
}

/* ---- 1 ---- */

static void names_add(void *arg, const char *name, bool is_folder)
{
    struct names *names = arg;
    ARRAY_GROW(names->at, names->capacity, names->n + 1);
    names->at[names->n] = strdup(name);
    ASSERT(names->at[names->n] != NULL);
    names->n++;
}

static void names_close(struct names *names)
{
    for (size_t i = 0; i < names->n; i++) free(names->at[i]);
    free(names->at);
    *names = (struct names){ 0 };
}

void opening_free(struct opening *o)
{
    if (o == NULL) return;
    for (size_t i = 0; o->identified != NULL && i < o->folders.n; i++)
        free(o->identified[i].access_error);
    names_close(&o->folders);
    names_close(&o->trash);
    names_close(&o->half_made);
    free(o->identified);
    free(o);
}

static enum status set_aside(struct catalog *c, const char *name)
{
    char from[STORAGE_PATH_SIZE], to[STORAGE_PATH_SIZE];
    path_join(from, c->partitions_folder, name);
    path_append(to, from, ".old");
    TRACE_WARN(c->env->trace, "setting a superseded replica aside path=%s", to);
    return env_path_rename(c->env, from, to);
}

enum status catalog_set_aside(struct catalog *c, bool (*selects)(void *arg, uint64_t replica_id),
                              void *arg)
{
    struct names folders = { 0 };
    ASSERT(!c->was_asked_to_open);
    enum status s = env_path_list(c->env, c->partitions_folder, names_add, &folders);
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    for (size_t i = 0; i < folders.n && s == STATUS_OK; i++) {
        struct rlog_id id;
        if (folder_name_parse(folders.at[i], &id) && selects(arg, id.replica_id))
            s = set_aside(c, folders.at[i]);
    }
    names_close(&folders);
    if (s == STATUS_OK) durable_sync_folder(c->env, c->partitions_folder);
    return s;
}

void catalog_open_all(struct catalog *c, void (*done)(void *arg), void *arg)
{
    ASSERT(!c->was_asked_to_open);
    c->was_asked_to_open = true;
    struct opening *o = calloc(1, sizeof *o);
    ASSERT(o != NULL);
    o->catalog = c;
    o->done = done;
    o->done_arg = arg;
    c->opening = o;
    catalog_spawn(c, &o->job, list_work, on_listed);
}

/* Copies of a re-founding that never came to its end: it begins anew. */
static void forget_half_made(struct opening *o)
{
    struct catalog *c = o->catalog;
    char path[STORAGE_PATH_SIZE];
    for (size_t i = 0; i < o->half_made.n; i++) {
        path_join(path, c->refound_folder, o->half_made.at[i]);
        (void)rlog_remove(c->env, path);
    }
}

static bool syncfs_reaches_partitions(const struct catalog *c)
{
    struct env_disk disk;
    return env_path_disk(c->env, c->partitions_folder, &disk) == STATUS_OK &&
           group_commit_reaches(host_shard(c->opts.host)->group_commit, disk.id);
}

/* It opens a descriptor of its own, so that it does not consume an error that the group commit must
 * see. Recovery syncs each directory if this fails. */
static bool sync_file_system(const struct catalog *c)
{
    char path[STORAGE_PATH_SIZE];
    struct env_file *anchor;
    path_join(path, c->data_folder, "syncfs.anchor");
    if (env_file_open(c->env, path, ENV_OPEN_READ, &anchor) != STATUS_OK) return false;
    bool is_synced = env_file_syncfs(anchor) == STATUS_OK;
    env_file_close(anchor);
    return is_synced;
}

static void list_work(struct env_job *job)
{
    struct opening *o = CONTAINER_OF(job, struct opening, job);
    struct catalog *c = o->catalog;
    struct env *env = c->env;
    enum status s = env_path_make_folder(env, c->partitions_folder);
    if (s == STATUS_OK) s = env_path_make_folder(env, c->trash_folder);
    if (s == STATUS_OK) s = env_path_make_folder(env, c->refound_folder);
    if (s == STATUS_OK) durable_sync_folder(env, c->data_folder);
    if (s == STATUS_OK)
        durable_sync_folder(env, c->partitions_folder); /* what is found there stays */
    if (s == STATUS_OK) s = env_path_list(env, c->partitions_folder, names_add, &o->folders);
    if (s == STATUS_OK) s = env_path_list(env, c->trash_folder, names_add, &o->trash);
    if (s == STATUS_OK) s = env_path_list(env, c->refound_folder, names_add, &o->half_made);
    if (s == STATUS_OK) forget_half_made(o);
    o->result = s;
    if (s != STATUS_OK) return;
    c->may_syncfs = syncfs_reaches_partitions(c);
    o->is_synced = c->may_syncfs && o->folders.n >= SYNCFS_FOLDERS_MIN && sync_file_system(c);
    watch_first_look(c);
}

static void opening_end(struct opening *o)
{
    struct catalog *c = o->catalog;
    void (*done)(void *) = o->done;
    void *arg = o->done_arg;
    c->opening = NULL;
    c->is_open = true;
    TRACE_INFO(c->env->trace, "scanned the data directory replicas=%u orphaned_directories=%zu",
               HASH_COUNT(c->hostings), c->strangers_n);
    opening_free(o);
    watch_start(c);
    if (done != NULL) done(arg);
}

static void on_listed(struct env_job *job)
{
    struct opening *o = CONTAINER_OF(job, struct opening, job);
    struct catalog *c = o->catalog;
    catalog_job_done(c);
    if (c->is_quiet) return;
    if (o->result != STATUS_OK) {
        struct err cause;
        env_failure_explain(c->env, o->result, c->partitions_folder, &cause);
        env_fatal(c->env, "%s", cause.text);
    }
    for (size_t i = 0; i < o->trash.n; i++) trash_found(c, o->trash.at[i]);
    o->identified = calloc(o->folders.n + 1, sizeof *o->identified);
    ASSERT(o->identified != NULL);
    identify_next(o);
}

/* ---- 2 ---- */

static struct identify *idle(struct opening *o)
{
    for (size_t i = 0; i < IDENTIFY_JOBS; i++)
        if (o->identify[i].n == 0) return &o->identify[i];
    return NULL;
}

static void take_next_folder(struct opening *o, struct identify *i)
{
    struct folder *f = &o->identified[o->next];
    const char *name = o->folders.at[o->next++];
    if (!folder_name_parse(name, &f->named)) {
        quarantine(o->catalog, name, "its name is not that of a replica directory");
        return;
    }
    f->name = name;
    i->of[i->n++] = f;
}

static void identify_next(struct opening *o)
{
    struct identify *i;
    while (o->next < o->folders.n && (i = idle(o)) != NULL) {
        while (o->next < o->folders.n && i->n < IDENTIFIED_PER_JOB) take_next_folder(o, i);
        if (i->n == 0) break;
        i->opening = o;
        o->running++;
        catalog_spawn(o->catalog, &i->job, identify_work, on_identified);
    }
    if (o->running == 0 && o->next == o->folders.n) judge_all(o);
}

static void identify_folder(const struct catalog *c, struct folder *f)
{
    char path[STORAGE_PATH_SIZE];
    path_join(path, c->partitions_folder, f->name);
    f->result = rlog_identify(c->env, path, &f->found);
    if (f->result != STATUS_DENIED) return;
    struct err cause;
    env_failure_explain(c->env, STATUS_DENIED, path, &cause);
    f->access_error = strdup(cause.text);
    ASSERT(f->access_error != NULL);
}

static void identify_work(struct env_job *job)
{
    struct identify *i = CONTAINER_OF(job, struct identify, job);
    for (size_t k = 0; k < i->n; k++) identify_folder(i->opening->catalog, i->of[k]);
}

static void on_identified(struct env_job *job)
{
    struct identify *i = CONTAINER_OF(job, struct identify, job);
    struct opening *o = i->opening;
    struct catalog *c = o->catalog;
    o->running--;
    i->n = 0;
    catalog_job_done(c);
    if (!c->is_quiet) identify_next(o);
}

/* ---- 3 ---- */

static void run_found(struct catalog *c, const struct folder *f)
{
    struct hosting *h = hosting_new(c, &f->found);
    struct partition_spec spec = { .id = f->found, .config = h->place->topic->config };
    snprintf(spec.topic, sizeof spec.topic, "%s", h->place->topic->name);
    hosting_run(h, &spec, NULL, c->opening->is_synced ? FOLDER_FOUND_AND_SYNCED : FOLDER_FOUND);
}

static void name_damaged(struct catalog *c, const struct folder *f)
{
    struct err what;
    err_set(&what, "%s/%s/partition.meta: %s", c->partitions_folder, f->name,
            status_text(f->result));
    hosting_damage(hosting_new(c, &f->named), &what); /* raft group 0: nobody can tell */
}

/* A directory that cannot be read is not corrupt. Its name and the hard state identify the replica,
 * which stays offline, reports the cause, and verifies partition.meta as soon as it can. */
static void identify_by_name(const struct catalog *c, struct folder *f)
{
    f->found = f->named;
    f->found.cluster_id = c->cluster_id;
    f->found.raft_group =
        hard_state_group_of(host_shard(c->opts.host)->hard_state, f->named.replica_id);
    if (f->found.raft_group != 0) f->result = STATUS_OK;
}

static void judge(struct catalog *c, struct folder *f)
{
    if (f->result == STATUS_DENIED) identify_by_name(c, f);
    bool is_named = uuid_equal(f->named.topic_id, f->found.topic_id) &&
                    f->named.partition == f->found.partition &&
                    f->named.replica_id == f->found.replica_id;
    if (f->result == STATUS_NOT_FOUND)
        quarantine(
            c, f->name,
            "it has no partition.meta: its creation was interrupted, or Flotilla did not create it");
    else if (f->result == STATUS_DENIED)
        quarantine(c, f->name, f->access_error);
    else if (f->result != STATUS_OK)
        name_damaged(c, f);
    else if (!is_named)
        quarantine(c, f->name, "its partition.meta names another replica");
    else if (!uuid_is_zero(c->cluster_id) && !uuid_equal(c->cluster_id, f->found.cluster_id))
        quarantine(c, f->name, "it belongs to another cluster");
    else if (c->opts.is_tombstoned(c->opts.owner, f->found.raft_group, f->found.replica_id))
        quarantine(c, f->name, "its replica was deleted and has not been erased yet");
    else
        run_found(c, f);
}

/* Only now: logs that are opened may take the last descriptors. They wait for more; a folder that could not be
 * identified for want of one would be called damaged. */
static void judge_all(struct opening *o)
{
    for (size_t i = 0; i < o->folders.n; i++)
        if (o->identified[i].name != NULL) judge(o->catalog, &o->identified[i]);
    opening_end(o);
}
