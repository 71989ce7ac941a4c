/* Watching over what is hosted: how full the disk is (every five seconds, every second while it is
 * low; writes are refused before it is full, and come back by themselves), which records are too old,
 * which logs should begin a new file so that old ones can go. What goes is the leaders' decision
 * (partition_retain); where a file ends is everybody's own. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/partition/catalog_impl.h"
#include "broker/partition/low_disk.h"
#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"

enum { DISK_LOOK_MS = 5000, DISK_LOOK_LOW_MS = 1000 };
/* As in Kafka. A broker that restarts more often than the check interval must still delete. */
enum { FIRST_RETENTION_CHECK_MS = 30000 };
enum { RETENTION_ROUND_REPLICAS = 256 };
enum { LOW_DISK_QUEUE_CHECK_MS = 15000 };

static void on_disk_timer(struct env_timer *t);
static void disk_work(struct env_job *job);
static void on_disk_seen(struct env_job *job);
static void on_retention(struct env_timer *t);

void watch_feature_level(struct catalog *c)
{
    host_allow_clocks(c->opts.host, shard_feature_level(&c->shard) >= FEATURE_LEVEL_8);
}

/* ---- disk ---- */

void watch_first_look(struct catalog *c)
{
    c->disk_result = env_path_disk(c->env, c->data_folder, &c->disk_seen);
}

static void judge_disk(struct catalog *c)
{
    if (c->disk_result != STATUS_OK) return; /* what was known last */
    c->disk = c->disk_seen;
    uint64_t low = c->opts.low_disk_bytes, enough = low_disk_resume_bytes(low, c->disk.total_bytes);
    bool was_low = c->shard.is_disk_low;
    c->shard.is_disk_low = c->disk.free_bytes < (was_low ? enough : low);
    host_set_disk_low(c->opts.host, c->shard.is_disk_low);
    if (c->shard.is_disk_low && !was_low && c->disk.lacks_inodes)
        TRACE_ERROR(c->env->trace,
                    "file system has no free inodes, rejecting writes until files are deleted "
                    "directory=%s",
                    c->data_folder);
    else if (c->shard.is_disk_low && !was_low)
        TRACE_ERROR(c->env->trace,
                    "disk space is below low_disk, rejecting writes and moving leaderships away "
                    "directory=%s free_bytes=%" PRIu64 " low_disk=%" PRIu64
                    " resume_bytes=%" PRIu64,
                    c->data_folder, c->disk.free_bytes, low, enough);
    else if (was_low && !c->shard.is_disk_low)
        TRACE_INFO(c->env->trace,
                   "disk space recovered, accepting writes again directory=%s free_bytes=%" PRIu64,
                   c->data_folder, c->disk.free_bytes);
}

static void on_disk_timer(struct env_timer *t)
{
    struct catalog *c = CONTAINER_OF(t, struct catalog, disk_timer);
    catalog_spawn(c, &c->disk_job, disk_work, on_disk_seen);
}

static void disk_work(struct env_job *job)
{
    watch_first_look(CONTAINER_OF(job, struct catalog, disk_job));
}

/* A queue needs two or three retention checks to free its finished records. Sends are rejected meanwhile,
 * so a low disk does not wait for the usual interval. */
static void check_queues_on_low_disks(struct catalog *c)
{
    uint64_t now_ms = env_now_ms(c->env);
    if (c->is_quiet || c->opts.retention_check_ms <= LOW_DISK_QUEUE_CHECK_MS ||
        now_ms - c->queues_checked_ms < LOW_DISK_QUEUE_CHECK_MS)
        return;
    c->queues_checked_ms = now_ms;
    for (struct hosting *h = c->hostings; h != NULL; h = h->hh.next) {
        if (h->state != HOSTING_RUNNING || !h->place->topic->is_named) continue;
        if (!partition_spec(h->partition)->config.has_queue_retention &&
            !extensions_replace_retention(h->partition))
            continue;
        if (c->shard.is_disk_low || append_check_place(h->partition) == STATUS_DISK_FULL)
            partition_retain(h->partition, env_wall_ms(c->env));
    }
}

static void on_disk_seen(struct env_job *job)
{
    struct catalog *c = CONTAINER_OF(job, struct catalog, disk_job);
    catalog_job_done(c);
    judge_disk(c);
    watch_feature_level(c);
    rlog_balance_files(host_shard(c->opts.host));
    check_queues_on_low_disks(c);
    uint64_t pause_ms = c->shard.is_disk_low ? DISK_LOOK_LOW_MS : DISK_LOOK_MS;
    if (!c->is_quiet) env_timer_start(c->env, &c->disk_timer, pause_ms, on_disk_timer);
}

bool catalog_disk_is_low(const struct catalog *c)
{
    return c->shard.is_disk_low;
}

void catalog_disk(const struct catalog *c, uint64_t *free_bytes, uint64_t *total_bytes)
{
    *free_bytes = c->disk.total_bytes > 0 ? c->disk.free_bytes : 0; /* 0 and 0 mean unknown */
    *total_bytes = c->disk.total_bytes;
}

/* Compaction may be the only way to free space, so its reserve is never above low_disk. Otherwise a disk
 * could be too full to compact without being low. On a low disk it leaves what a log needs to go on
 * (common/raft/life.c). On another it leaves half of low_disk to the writes before the next check. */
uint64_t catalog_disk_to_leave(const struct catalog *c)
{
    uint64_t low = c->opts.low_disk_bytes, least = LIMIT_DISK_HEADROOM_BYTES;
    if (low < least) least = low;
    return !c->shard.is_disk_low && low / 2 > least ? low / 2 : least;
}

/* ---- ages ---- */

/* Deleting a segment takes about ten syncs, and many partitions often expire together. Each replica is
 * checked once per interval, but only about RETENTION_ROUND_REPLICAS of them at the same time. */
static void on_retention(struct env_timer *t)
{
    struct catalog *c = CONTAINER_OF(t, struct catalog, retention);
    int64_t wall_ms = env_wall_ms(c->env);
    size_t rounds = HASH_COUNT(c->hostings) / RETENTION_ROUND_REPLICAS + 1;
    size_t round = c->retention_round++ % rounds, i = 0;
    for (struct hosting *h = c->hostings; h != NULL; h = h->hh.next) {
        if (i++ % rounds != round || h->state != HOSTING_RUNNING) continue;
        if (!h->place->topic->is_named) continue;     /* P1: our defaults are not its settings */
        partition_roll_if_due(h->partition, wall_ms); /* first: the last file does not go */
        partition_retain(h->partition, wall_ms);
    }
    env_timer_start_us(c->env, &c->retention, c->opts.retention_check_ms * 1000 / rounds,
                       on_retention);
}

/* ---- begin, end ---- */

void watch_start(struct catalog *c)
{
    c->queues_checked_ms = env_now_ms(c->env);
    judge_disk(c);
    env_timer_start(c->env, &c->disk_timer, DISK_LOOK_MS, on_disk_timer);
    uint64_t check_ms = c->opts.retention_check_ms;
    if (check_ms > FIRST_RETENTION_CHECK_MS) check_ms = FIRST_RETENTION_CHECK_MS;
    env_timer_start(c->env, &c->retention, check_ms, on_retention);
}

void watch_stop(struct catalog *c)
{
    env_timer_stop(c->env, &c->disk_timer);
    env_timer_stop(c->env, &c->retention);
}
