/* Erasing a folder whose tombstone is committed       and when it fails
 * 1 trash_start         one that is on its way already -
 *                       is not begun again
 * 2 rename_work (job)   into <data>/trash, both        not there: already gone, which is fine;
 *                       folders synced                 another's folder: CONFLICT, nothing is moved
 * 3 on_renamed          who told us hears OK; the      -
 *                       grace begins
 * 4 remove_work (job)   files, then the folder         some are left: again after the grace
 *                       a portion: others need these  more are there: at once again
 *                       threads, to write
 * 5 on_removed          its votes are forgotten, it is reported as erased
 * A restart finds the rest in <data>/trash and goes on at 3. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/catalog_impl.h"
#include "common/base/assert.h"

enum { FILES_AT_ONCE = 8 };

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
    catalog_spawn(c, &t->job, rename_work, on_renamed);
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

static void rename_work(struct env_job *job)
{
    struct trash *t = CONTAINER_OF(job, struct trash, job);
    struct catalog *c = t->catalog;
    char from[STORAGE_PATH_SIZE], to[STORAGE_PATH_SIZE];
    path_join(from, c->partitions_folder, t->name);
    path_join(to, c->trash_folder, t->name);
    t->result = env_path_exists(c->env, from);
    if (t->result != STATUS_OK) return;
    if (!is_folder_of(t, from)) {
        t->result = STATUS_CONFLICT;
        return;
    }
    t->result = env_path_rename(c->env, from, to);
    if (t->result != STATUS_OK) return;
    durable_sync_folder(c->env, c->trash_folder);
    durable_sync_folder(c->env, c->partitions_folder);
}

static void erased_add(struct catalog *c, const struct rlog_id *id)
{
    if (id->raft_group == 0) return; /* its folder no longer said whose it was */
    if (c->erased_n == c->erased_capacity) {
        c->erased_capacity = c->erased_capacity * 2 + 16;
        c->erased = realloc(c->erased, c->erased_capacity * sizeof *c->erased);
        ASSERT(c->erased != NULL);
    }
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

static void on_renamed(struct env_job *job)
{
    struct trash *t = CONTAINER_OF(job, struct trash, job);
    struct catalog *c = t->catalog;
    struct catalog_stop *stop = t->stop;
    enum status s = t->result;
    catalog_job_done(c);
    if (s == STATUS_OK || s == STATUS_NOT_FOUND) {
        struct hosting *h = hosting_find(c, t->id.raft_group, t->id.replica_id);
        if (h != NULL) hosting_free(h);
        strangers_remove(c, t->name);
    }
    if (s == STATUS_OK) {
        t->stop = NULL;
        t->is_in_trash = true;
        TRACE_INFO(c->env->trace, "%s/%s is in the trash", c->partitions_folder, t->name);
        grace_start(t);
    } else {
        if (s == STATUS_NOT_FOUND) erased(t);
        trash_free(t);
    }
    stop_answer(stop, s == STATUS_NOT_FOUND ? STATUS_OK : s);
}

void trash_found(struct catalog *c, const char *name)
{
    struct rlog_id named;
    if (!folder_name_parse(name, &named)) {
        TRACE_WARN(c->env->trace, "%s holds something that was not put there by a broker",
                   c->trash_folder);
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
    path_join(folder, c->trash_folder, t->name);
    if (t->id.raft_group == 0 && rlog_identify(c->env, folder, &found) == STATUS_OK)
        t->id.raft_group = found.raft_group;
    t->result = rlog_remove_some(c->env, folder, FILES_AT_ONCE);
    if (t->result == STATUS_OK) durable_sync_folder(c->env, c->trash_folder);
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
        TRACE_WARN(c->env->trace, "%s/%s cannot be removed: %s", c->trash_folder, t->name,
                   status_text(t->result));
        grace_start(t);
        return;
    }
    TRACE_INFO(c->env->trace, "%s/%s is removed", c->trash_folder, t->name);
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
