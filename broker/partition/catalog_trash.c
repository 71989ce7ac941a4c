/* Erasing a folder whose tombstone is committed       and when it fails
 * 1 trash_start         one that is on its way already -
 *                       is not begun again
 * 2 rename_work (job)   into <data>/trash, both        not there: already gone, which is fine;
 *                       folders synced, once for all   another's folder: CONFLICT, nothing is moved
 *                       that wait
 * 3 on_renamed          who told us hears OK; the      -
 *                       grace begins
 * 4 remove_work (job)   files, then the folder         some are left: again after the grace
 *                       a portion: others need these  more are there: at once again
 *                       threads, to write
 * 5 on_removed          its votes are forgotten, it is reported as erased
 * A restart finds the rest in <data>/trash and goes on at 3.
 *
 * Some directories cannot be renamed: one in a lower layer of overlayfs, a mount point, or any on a
 * full copy-on-write file system. Such a directory is erased where it is. A restart would not resume
 * that, so the controller hears BUSY and repeats its request until the directory is gone.
 *
 * A directory that cannot be erased is listed in the cluster status, with the cause. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/catalog_impl.h"
#include "common/base/array.h"
#include "common/base/assert.h"

enum { FILES_AT_ONCE = 8, RENAMES_AT_ONCE = 256, RETRY_MS = 10000 };

static void rename_work(struct env_job *job);
static void on_renamed(struct env_job *job);
static void on_grace(struct env_timer *t);
static void remove_work(struct env_job *job);
static void on_removed(struct env_job *job);

static struct trash *trash_new(struct catalog *c, const char *name)
{
    struct trash *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->catalog = c;
    snprintf(t->name, sizeof t->name, "%s", name);
    list_init(&t->node);
    list_push_back(&c->trash, &t->node);
    HASH_ADD_STR(c->trash_by_name, name, t);
    return t;
}

static void trash_free(struct trash *t)
{
    list_remove(&t->node);
    HASH_DEL(t->catalog->trash_by_name, t);
    env_timer_stop(t->catalog->env, &t->grace);
    free(t);
}

void trash_free_all(struct catalog *c)
{
    LIST_FOR_EACH_SAFE(node, &c->trash)
    trash_free(LIST_ENTRY(node, struct trash, node));
}

static struct trash *trash_find(struct catalog *c, const char *name)
{
    struct trash *t;
    HASH_FIND_STR(c->trash_by_name, name, t);
    return t;
}

/* ---- into the trash ---- */

static struct trash *pop_trash(struct list *list)
{
    return LIST_ENTRY(list_pop_front(list), struct trash, renaming);
}

static void rename_next(struct catalog *c)
{
    if (!list_is_empty(&c->renaming) || list_is_empty(&c->to_rename)) return;
    for (size_t n = 0; n < RENAMES_AT_ONCE && !list_is_empty(&c->to_rename); n++)
        list_push_back(&c->renaming, list_pop_front(&c->to_rename));
    catalog_spawn(c, &c->rename_job, rename_work, on_renamed);
}

void trash_start(struct catalog *c, const struct rlog_id *id, struct catalog_stop *stop)
{
    char name[FOLDER_NAME_SIZE];
    folder_name(id, name);
    struct trash *t = trash_find(c, name);
    if (t != NULL) {
        stop_answer(stop, t->is_in_trash ? STATUS_OK : STATUS_BUSY);
        return;
    }
    t = trash_new(c, name);
    t->id = *id;
    t->stop = stop;
    list_init(&t->renaming);
    list_push_back(&c->to_rename, &t->renaming);
    rename_next(c);
}

/* The name says topic, partition and replica; the folder, if it still can, must agree. */
static bool is_folder_of(const struct trash *t, const char *folder)
{
    struct rlog_id found;
    if (rlog_identify(t->catalog->env, folder, &found) != STATUS_OK) return true;
    return found.replica_id == t->id.replica_id && found.raft_group == t->id.raft_group &&
           found.partition == t->id.partition && uuid_equal(found.topic_id, t->id.topic_id) &&
           uuid_equal(found.cluster_id, t->id.cluster_id);
}

static enum status move_to_trash(const struct trash *t)
{
    const struct catalog *c = t->catalog;
    char from[STORAGE_PATH_SIZE], to[STORAGE_PATH_SIZE];
    path_join(from, c->partitions_folder, t->name);
    path_join(to, c->trash_folder, t->name);
    enum status s = env_path_exists(c->env, from);
    if (s != STATUS_OK) return s;
    return is_folder_of(t, from) ? env_path_rename(c->env, from, to) : STATUS_CONFLICT;
}

static void rename_work(struct env_job *job)
{
    struct catalog *c = CONTAINER_OF(job, struct catalog, rename_job);
    bool has_moved = false;
    LIST_FOR_EACH(node, &c->renaming)
    {
        struct trash *t = LIST_ENTRY(node, struct trash, renaming);
        t->result = move_to_trash(t);
        has_moved |= t->result == STATUS_OK;
        if (t->result != STATUS_OK)
            snprintf(t->rename_error, sizeof t->rename_error, "%s",
                     env_failure_reason(c->env, t->result));
    }
    if (!has_moved) return;
    durable_sync_folder(c->env, c->trash_folder);
    durable_sync_folder(c->env, c->partitions_folder);
}

static void erased_add(struct catalog *c, const struct rlog_id *id)
{
    if (id->raft_group == 0) return; /* its folder no longer said whose it was */
    ARRAY_GROW(c->erased, c->erased_capacity, c->erased_n + 1);
    c->erased[c->erased_n++] = (struct catalog_erased){ id->raft_group, id->replica_id };
}

/* Nothing of it is left here but its votes. */
static void erased(struct trash *t)
{
    struct catalog *c = t->catalog;
    if (t->id.raft_group != 0)
        hard_state_forget(host_shard(c->opts.host)->hard_state, t->id.raft_group, t->id.replica_id);
    erased_add(c, &t->id);
}

static void grace_start(struct trash *t)
{
    if (!t->catalog->is_quiet)
        env_timer_start(t->catalog->env, &t->grace, t->catalog->opts.erase_grace_ms, on_grace);
}

/* The directory is no longer in <data>/partitions. */
static void forget_hosting(struct trash *t)
{
    struct hosting *h = hosting_find(t->catalog, t->id.raft_group, t->id.replica_id);
    if (h != NULL) hosting_free(h);
    strangers_remove(t->catalog, t->name);
}

static const char *parent_of(const struct trash *t)
{
    return t->is_in_trash ? t->catalog->trash_folder : t->catalog->partitions_folder;
}

static void finish_rename(struct trash *t)
{
    struct catalog *c = t->catalog;
    struct catalog_stop *stop = t->stop;
    enum status s = t->result;
    t->stop = NULL;
    if (s == STATUS_OK) {
        forget_hosting(t);
        t->is_in_trash = true;
        TRACE_INFO(c->env->trace, "replica directory moved to the trash directory=%s/%s",
                   c->partitions_folder, t->name);
        grace_start(t);
    } else if (s == STATUS_NOT_FOUND) {
        forget_hosting(t);
        erased(t);
        trash_free(t);
        s = STATUS_OK;
    } else if (s == STATUS_CONFLICT) {
        trash_free(t);
    } else {
        TRACE_INFO(c->env->trace,
                   "replica directory cannot move to the trash and will be erased in place "
                   "directory=%s/%s error=\"%s\"",
                   c->partitions_folder, t->name, t->rename_error);
        grace_start(t);
        s = STATUS_BUSY;
    }
    stop_answer(stop, s);
}

static void on_renamed(struct env_job *job)
{
    struct catalog *c = CONTAINER_OF(job, struct catalog, rename_job);
    while (!list_is_empty(&c->renaming)) finish_rename(pop_trash(&c->renaming));
    while (c->is_quiet && !list_is_empty(&c->to_rename)) {
        struct trash *t = pop_trash(&c->to_rename);
        stop_answer(t->stop, STATUS_CLOSED);
        trash_free(t);
    }
    rename_next(c);
    catalog_job_done(c);
}

void trash_found(struct catalog *c, const char *name)
{
    struct rlog_id named;
    char escaped[TRACE_ESCAPED_SIZE];
    if (!folder_name_parse(name, &named)) {
        TRACE_WARN(c->env->trace, "ignoring an unknown entry in the trash directory=%s name=%s",
                   c->trash_folder, trace_escape(slice_of_text(name), escaped));
        return;
    }
    struct trash *t = trash_new(c, name);
    t->id = named;
    t->is_in_trash = true;
    grace_start(t);
}

/* ---- and away ---- */

static void on_grace(struct env_timer *timer)
{
    struct trash *t = CONTAINER_OF(timer, struct trash, grace);
    catalog_spawn(t->catalog, &t->job, remove_work, on_removed);
}

static void remove_work(struct env_job *job)
{
    struct trash *t = CONTAINER_OF(job, struct trash, job);
    struct catalog *c = t->catalog;
    char folder[STORAGE_PATH_SIZE];
    struct rlog_id found;
    path_join(folder, parent_of(t), t->name);
    if (!t->is_in_trash && !is_folder_of(t, folder)) { /* It may have been unreadable before. */
        t->result = STATUS_CONFLICT;
        return;
    }
    if (t->id.raft_group == 0 && rlog_identify(c->env, folder, &found) == STATUS_OK)
        t->id.raft_group = found.raft_group;
    t->result = rlog_remove_some(c->env, folder, FILES_AT_ONCE);
    if (t->result == STATUS_NOT_FOUND && env_path_exists(c->env, folder) == STATUS_NOT_FOUND)
        t->result = STATUS_OK; /* An operator has removed it. */
    if (t->result == STATUS_OK) durable_sync_folder(c->env, parent_of(t));
}

/* Shows `problem` in the status in place of the previous one; "" shows none. */
static void set_problem(struct trash *t, const char *problem)
{
    struct catalog *c = t->catalog;
    if (strcmp(t->problem.text, problem) == 0) return;
    strangers_remove(c, t->problem.text);
    err_set(&t->problem, "%s", problem);
    if (problem[0] == '\0') return;
    strangers_add(c, t->problem.text);
    TRACE_WARN(c->env->trace, "erasing a replica failed, will retry directory=%s/%s error=\"%s\"",
               parent_of(t), t->name, problem);
}

enum status catalog_erase_failure(const struct catalog *c, struct err *why)
{
    for (const struct trash *t = c->trash_by_name; t != NULL; t = t->hh.next) {
        if (t->problem.text[0] == '\0') continue;
        *why = t->problem;
        return t->problem_result;
    }
    return STATUS_OK;
}

static void retry_later(struct trash *t)
{
    char folder[STORAGE_PATH_SIZE];
    struct err problem;
    path_join(folder, parent_of(t), t->name);
    env_failure_explain(t->catalog->env, t->result, folder, &problem);
    err_wrap(&problem, "deleted replica not erased");
    t->problem_result = t->result;
    set_problem(t, problem.text);
    if (!t->catalog->is_quiet) env_timer_start(t->catalog->env, &t->grace, RETRY_MS, on_grace);
}

static void on_removed(struct env_job *job)
{
    struct trash *t = CONTAINER_OF(job, struct trash, job);
    struct catalog *c = t->catalog;
    catalog_job_done(c);
    if (t->result == STATUS_BUSY) {
        if (!c->is_quiet) catalog_spawn(c, &t->job, remove_work, on_removed);
        return;
    }
    if (t->result != STATUS_OK) {
        retry_later(t);
        return;
    }
    TRACE_INFO(c->env->trace, "replica directory erased directory=%s/%s", parent_of(t), t->name);
    set_problem(t, "");
    if (!t->is_in_trash) forget_hosting(t);
    erased(t);
    trash_free(t);
}

size_t catalog_erased(const struct catalog *c, const struct catalog_erased **out)
{
    *out = c->erased;
    return c->erased_n;
}

void catalog_erased_forget(struct catalog *c, size_t n)
{
    ASSERT(n <= c->erased_n);
    if (n == 0) return;
    memmove(c->erased, c->erased + n, (c->erased_n - n) * sizeof *c->erased);
    c->erased_n -= n;
}
