#include "tests/sim/cluster/env_counts.h"

static struct env_counts counts;
static const struct env *counted;
static const struct env_ops *plain;
static const struct env_file_ops *plain_file;

static enum status count_read(struct env_file *file, void *at, size_t n, uint64_t position,
                              size_t *got)
{
    counts.reads++;
    counts.read_bytes += n;
    return plain_file->read(file, at, n, position, got);
}

static enum status count_write(struct env_file *file, const struct slice *pieces, size_t n,
                               uint64_t position)
{
    for (size_t i = 0; i < n; i++) counts.written_bytes += pieces[i].n;
    return plain_file->writev(file, pieces, n, position);
}

static enum status open_counted(struct env *env, const char *path, unsigned flags,
                                struct env_file **out)
{
    static struct env_file_ops ops;
    enum status s = plain->file_open(env, path, flags, out);
    if (s != STATUS_OK || env != counted) return s;
    plain_file = (*out)->ops;
    ops = *plain_file;
    ops.read = count_read;
    ops.writev = count_write;
    (*out)->ops = &ops;
    return s;
}

static void count_job(struct env *env, struct env_job *job)
{
    counts.jobs += env == counted;
    plain->spawn(env, job);
}

static uint64_t count_clock_read(struct env *env)
{
    counts.clock_reads += env == counted;
    return plain->now_us(env);
}

const struct env_counts *env_counts_start(struct env *env)
{
    static struct env_ops ops;
    if (env->ops != &ops) plain = env->ops;
    ops = *plain;
    ops.file_open = open_counted;
    ops.spawn = count_job;
    ops.now_us = count_clock_read;
    env->ops = &ops;
    counted = env;
    counts = (struct env_counts){ 0 };
    return &counts;
}
