/* env's files and paths on a struct sim_disk. Every operation goes through op_begin: does its
 * process still live, is this where the disk was told to crash, which fault does it meet, what does
 * it cost. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/env/env_sim.h"
#include "tests/sim/env/env_sim_device.h"
#include "tests/sim/env/env_sim_private.h"

struct sim_file {
    struct env_file base; /* first */
    struct list node;     /* env->files */
    struct sim_env *env;
    struct sim_inode *inode;
    char *path; /* when it was opened: faults go by it */
    bool writable, is_yielding;
    uint64_t errors_told, disk_errors_told; /* the kernel's cursors of this descriptor */
};

static struct sim_file *file_of(struct env_file *file)
{
    return (struct sim_file *)file;
}

/* ---- faults ---- */

static void rule_free(struct sim_fault_rule *r)
{
    list_remove(&r->node);
    free(r->pattern);
    free(r);
}

void sim_disk_free_faults(struct sim_disk *d)
{
    LIST_FOR_EACH_SAFE(it, &d->faults)
    rule_free(LIST_ENTRY(it, struct sim_fault_rule, node));
}

static struct sim_fault_rule *rule_add(struct sim_disk *d, unsigned ops, const char *pattern,
                                       enum sim_fault fault, uint64_t amount)
{
    struct sim_fault_rule *r = sim_alloc(sizeof *r);
    r->ops = ops;
    r->pattern = pattern != NULL ? strdup(pattern) : NULL;
    r->fault = fault;
    r->amount = amount;
    list_init(&r->node);
    list_push_back(&d->faults, &r->node);
    return r;
}

void sim_disk_fail_next(struct sim_disk *d, unsigned ops, const char *pattern, uint32_t nth,
                        enum sim_fault fault, uint64_t amount)
{
    ASSERT(nth > 0);
    struct sim_fault_rule *r = rule_add(d, ops, pattern, fault, amount);
    r->is_once = true;
    r->nth = nth;
}

void sim_disk_fail_always(struct sim_disk *d, unsigned ops, const char *pattern,
                          enum sim_fault fault, uint64_t amount)
{
    rule_add(d, ops, pattern, fault, amount);
}

void sim_disk_fail_often(struct sim_disk *d, unsigned ops, const char *pattern, uint32_t ppm,
                         enum sim_fault fault, uint64_t amount)
{
    ASSERT(ppm > 0);
    rule_add(d, ops, pattern, fault, amount)->ppm = ppm;
}

void sim_disk_heal(struct sim_disk *d)
{
    sim_disk_free_faults(d);
}

uint64_t sim_disk_faults_met(const struct sim_disk *d)
{
    return d->faults_met;
}

static uint64_t sum_of(const uint64_t counts[16], unsigned ops)
{
    uint64_t n = 0;
    for (unsigned bit = 0; bit < 16; bit++)
        if (ops & 1u << bit) n += counts[bit];
    return n;
}

uint64_t sim_disk_ops(const struct sim_disk *d, unsigned ops)
{
    return sum_of(d->ops, ops);
}

uint64_t sim_disk_ops_failed(const struct sim_disk *d, unsigned ops)
{
    return sum_of(d->ops_failed, ops);
}

void sim_disk_crash_at(struct sim_disk *d, uint64_t n, unsigned how)
{
    d->crash_in = n;
    d->crash_how = (enum sim_crash)how;
}

void sim_disk_watch(struct sim_disk *d, void (*fn)(void *arg), void *arg)
{
    d->on_change = fn;
    d->on_change_arg = arg;
}

static bool rule_strikes(struct sim_disk *d, struct sim_fault_rule *r, unsigned op,
                         const char *path)
{
    if (!(r->ops & op) || (r->pattern != NULL && fnmatch(r->pattern, path, 0) != 0)) return false;
    if (r->fault == SIM_FAULT_STUCK && r->amount * 1000 <= d->sim->now_us) return false;
    if (r->ppm > 0) return sim_chance(&d->sim->dice_disk, r->ppm, 1000000);
    return !r->is_once || --r->nth == 0;
}

/* ---- the gate ---- */

struct verdict {
    bool refused; /* answer `status`, do nothing */
    enum status status;
    bool faulty; /* a fault that changes what the operation does */
    enum sim_fault fault;
    uint64_t amount;
};

/* With what else this callback or work has waited for. */
static uint64_t time_until_us(const struct sim_env *e, uint64_t at_ms)
{
    uint64_t now_us = e->sim->now_us + e->cost_us;
    return at_ms * 1000 > now_us ? at_ms * 1000 - now_us : 0;
}

static void verdict_of_fault(struct sim_env *e, const struct sim_fault_rule *r, struct verdict *v)
{
    v->fault = r->fault;
    v->amount = r->amount;
    v->faulty = r->fault != SIM_FAULT_HANG && r->fault != SIM_FAULT_STUCK;
    switch (r->fault) {
    case SIM_FAULT_IO: v->status = STATUS_IO; break;
    case SIM_FAULT_FULL: v->status = STATUS_DISK_FULL; break;
    case SIM_FAULT_DENIED: v->status = STATUS_DENIED; break;
    case SIM_FAULT_HANG: sim_spend(e, r->amount * 1000); break;
    case SIM_FAULT_STUCK: sim_spend(e, time_until_us(e, r->amount)); break;
    case SIM_FAULT_LIE:
    case SIM_FAULT_FLIP:
    case SIM_FAULT_ZERO:
    case SIM_FAULT_MISDIRECT:
    case SIM_FAULT_WRITEBACK: break;
    }
    v->refused = v->status != STATUS_OK;
}

/* All rules count an operation that they match; the first one that strikes decides. */
static void meet_faults(struct sim_env *e, struct sim_disk *d, unsigned op, const char *path,
                        struct verdict *v)
{
    bool struck = false;
    LIST_FOR_EACH_SAFE(it, &d->faults)
    {
        struct sim_fault_rule *r = LIST_ENTRY(it, struct sim_fault_rule, node);
        if (!rule_strikes(d, r, op, path)) continue;
        if (!struck) verdict_of_fault(e, r, v);
        d->faults_met += !struck;
        d->ops_failed[__builtin_ctz(op)] += !struck && r->fault == SIM_FAULT_IO;
        struck = true;
        if (r->is_once) rule_free(r);
    }
}

static struct sim_range cost_of(const struct sim_disk *d, unsigned op)
{
    if (op & SIM_OP_READ) return d->opts.read_us;
    if (op & SIM_OP_WRITE) return d->opts.write_us;
    if (op & (SIM_OP_SYNC | SIM_OP_SYNC_FOLDER)) return d->opts.sync_us;
    return op & SIM_OP_SYNCFS ? d->opts.syncfs_us : d->opts.entry_us;
}

/* Whether this is where the process ends: a work that a crash tears does a few operations more. */
static bool is_cut_off(struct sim_env *e, struct sim_disk *d, unsigned op)
{
    if (e->life != SIM_ALIVE && e->tear_left == 0) return true;
    if (!(op & SIM_OPS_CHANGING)) return false;
    if (e->tear_left > 0) return --e->tear_left == 0;
    if (d->crash_in == 0 || --d->crash_in > 0) return false;
    sim_env_die(e, d->crash_how);
    return true;
}

static struct verdict op_begin(struct sim_env *e, unsigned op, const char *path)
{
    struct sim_disk *d = e->process->disk;
    struct verdict v = { .status = STATUS_OK };
    if (is_cut_off(e, d, op)) {
        v.refused = true;
        v.status = STATUS_IO;
        return v;
    }
    if ((op & SIM_OPS_CHANGING) && d->on_change != NULL) d->on_change(d->on_change_arg);
    d->ops[__builtin_ctz(op)]++;
    sim_mix_bytes(d->sim, path, strlen(path));
    sim_mix(d->sim, op, e->process->number);
    sim_spend(e, sim_draw(&d->sim->dice_disk, cost_of(d, op)));
    sim_charge(e, SIM_WORK_DISK_CALL, 1);
    meet_faults(e, d, op, path, &v);
    return v;
}

/* ---- space ---- */

static uint64_t blocks(uint64_t n)
{
    return (n + SIM_PAGE - 1) / SIM_PAGE * SIM_PAGE;
}

static uint64_t free_bytes(const struct sim_disk *d)
{
    uint64_t used = d->used_bytes + d->others_bytes;
    return used < d->opts.size_bytes ? d->opts.size_bytes - used : 0;
}

/* How far the file may grow. */
static uint64_t size_max(const struct sim_inode *i)
{
    return blocks(i->cached.n) + free_bytes(i->disk) / SIM_PAGE * SIM_PAGE;
}

/* ---- files ---- */

static enum status file_read(struct env_file *file, void *at, size_t n, uint64_t position,
                             size_t *got)
{
    struct sim_file *f = file_of(file);
    *got = 0;
    struct verdict v = op_begin(f->env, SIM_OP_READ, f->path);
    if (v.refused) return v.status;
    const struct sim_image *m = &f->inode->cached;
    if (position >= m->n || n == 0) return STATUS_OK;
    if (sim_broken_read(f->inode, position, n) != STATUS_OK) return STATUS_IO;
    *got = n < m->n - position ? n : m->n - position;
    memcpy(at, m->at + position, *got);
    f->env->process->disk->read_bytes += *got;
    if (v.faulty && v.fault == SIM_FAULT_FLIP) {
        uint64_t bit = rng_below(&f->env->sim->dice_disk, *got * 8);
        ((uint8_t *)at)[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    return STATUS_OK;
}

static uint8_t *join(const struct slice *pieces, size_t count, size_t *n)
{
    *n = 0;
    for (size_t k = 0; k < count; k++) *n += pieces[k].n;
    uint8_t *bytes = malloc(*n + 1);
    size_t at = 0;
    ASSERT(bytes != NULL);
    for (size_t k = 0; k < count; at += pieces[k++].n)
        if (pieces[k].n > 0) memcpy(bytes + at, pieces[k].at, pieces[k].n);
    return bytes;
}

/* The kernel tried to write back what is dirty in this file, and failed. */
static void writeback_fails(struct sim_inode *i, enum sim_kept kept)
{
    sim_inode_sync_failed(i, kept, &i->disk->sim->dice_disk);
    i->errors++;
    i->disk->errors++;
}

static void write_lies(struct sim_file *f, struct verdict v, uint8_t *bytes, size_t n,
                       uint64_t *position)
{
    struct rng *dice = &f->env->sim->dice_disk;
    if (v.fault == SIM_FAULT_FLIP) {
        uint64_t bit = rng_below(dice, n * 8);
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    } else if (v.fault == SIM_FAULT_ZERO) {
        size_t from = rng_below(dice, (n + SIM_SECTOR - 1) / SIM_SECTOR) * SIM_SECTOR;
        memset(bytes + from, 0, n - from < SIM_SECTOR ? n - from : SIM_SECTOR);
    } else if (v.fault == SIM_FAULT_MISDIRECT) {
        *position += v.amount != 0 ? v.amount : SIM_PAGE;
    }
}

static enum status store_bytes(struct sim_file *f, struct verdict v, uint8_t *bytes, size_t n,
                               uint64_t position)
{
    struct rng *dice = &f->env->sim->dice_disk;
    if (v.refused) {
        bool is_cut_off_now = f->env->life != SIM_ALIVE && f->env->tear_left == 0;
        sim_inode_write(f->inode, position, bytes, is_cut_off_now ? 0 : rng_below(dice, n + 1));
        return v.status;
    }
    if (v.faulty && n > 0) write_lies(f, v, bytes, n, &position);
    if (sim_broken_write(f->inode, position, n) != STATUS_OK) return STATUS_IO;
    uint64_t end_max = size_max(f->inode);
    if (position + n > end_max) {
        sim_inode_write(f->inode, position, bytes, position < end_max ? end_max - position : 0);
        return STATUS_DISK_FULL;
    }
    sim_inode_write(f->inode, position, bytes, n);
    if (v.faulty && v.fault == SIM_FAULT_WRITEBACK) writeback_fails(f->inode, SIM_KEPT_NOTHING);
    return STATUS_OK;
}

void sim_disk_limit_bandwidth(struct sim_disk *d, uint64_t mb_per_s)
{
    d->mb_per_s = mb_per_s;
}

static void wait_for_bandwidth(struct sim_env *e, size_t n)
{
    struct sim_disk *d = e->process->disk;
    uint64_t now_us = e->sim->now_us + e->cost_us;
    if (d->mb_per_s == 0) return;
    if (d->busy_until_us < now_us) d->busy_until_us = now_us;
    d->busy_until_us += n / d->mb_per_s;
    sim_spend(e, d->busy_until_us - now_us);
}

static enum status file_writev(struct env_file *file, const struct slice *pieces, size_t count,
                               uint64_t position)
{
    struct sim_file *f = file_of(file);
    ASSERT(f->writable);
    struct verdict v = op_begin(f->env, SIM_OP_WRITE, f->path);
    size_t n;
    uint8_t *bytes = join(pieces, count, &n);
    if (!v.refused) wait_for_bandwidth(f->env, n);
    sim_mix(f->env->sim, position, n);
    sim_mix_bytes(f->env->sim, bytes, n);
    enum status s = store_bytes(f, v, bytes, n, position);
    free(bytes);
    return s;
}

static enum status file_size(struct env_file *file, uint64_t *out)
{
    struct sim_file *f = file_of(file);
    struct verdict v = op_begin(f->env, SIM_OP_LOOK, f->path);
    *out = v.refused ? 0 : f->inode->cached.n;
    return v.status;
}

static enum status file_truncate(struct env_file *file, uint64_t size_bytes)
{
    struct sim_file *f = file_of(file);
    ASSERT(f->writable);
    struct verdict v = op_begin(f->env, SIM_OP_TRUNCATE, f->path);
    if (v.refused) return v.status;
    if (size_bytes > size_max(f->inode)) return STATUS_DISK_FULL;
    if (sim_broken_cut(f->inode, size_bytes) != STATUS_OK) return STATUS_IO;
    sim_inode_resize(f->inode, size_bytes);
    return STATUS_OK;
}

/* ---- syncs ---- */

/* An error that a descriptor was not told of yet; it is now. */
static bool tell(uint64_t *cursor, uint64_t errors, uint64_t *told)
{
    bool is_news = *cursor < errors;
    *cursor = *told = errors;
    return is_news;
}

static enum sim_kept kept_of(uint64_t amount)
{
    return amount == 1 ? SIM_KEPT_NOTHING : amount == 2 ? SIM_KEPT_ALL : SIM_KEPT_SOME;
}

static enum status file_datasync(struct env_file *file)
{
    struct sim_file *f = file_of(file);
    struct sim_inode *i = f->inode;
    struct verdict v = op_begin(f->env, SIM_OP_SYNC, f->path);
    if (v.refused) {
        if (f->env->life != SIM_ALIVE) return v.status;
        writeback_fails(i, kept_of(v.amount));
        tell(&f->errors_told, i->errors, &i->errors_told);
        return v.status;
    }
    if (v.faulty && v.fault == SIM_FAULT_LIE)
        sim_inode_sync_failed(i, SIM_KEPT_NOTHING, &f->env->sim->dice_disk);
    else
        sim_inode_sync(i);
    return tell(&f->errors_told, i->errors, &i->errors_told) ? STATUS_IO : STATUS_OK;
}

/* It makes nothing durable. A wait reports the errors that the next sync would have reported. */
static enum status file_writeback(struct env_file *file, enum env_writeback step)
{
    struct sim_file *f = file_of(file);
    struct sim_inode *i = f->inode;
    struct verdict v = op_begin(f->env, SIM_OP_WRITEBACK, f->path);
    if (v.refused && f->env->life != SIM_ALIVE) return v.status;
    if (v.refused) writeback_fails(i, kept_of(v.amount));
    if (step == ENV_WRITEBACK_START) return STATUS_OK;
    return tell(&f->errors_told, i->errors, &i->errors_told) ? STATUS_IO : STATUS_OK;
}

struct syncfs {
    struct verdict v;
    struct rng *dice;
};

static void syncfs_each(void *arg, struct sim_inode *i)
{
    const struct syncfs *s = arg;
    bool is_dirty = !list_is_empty(&i->changes);
    bool fails = s->v.refused && is_dirty && s->v.amount != 2 &&
                 (s->v.amount == 1 || rng_below(s->dice, 2) == 0);
    if (fails)
        writeback_fails(i, s->v.amount == 1 ? SIM_KEPT_NOTHING : SIM_KEPT_SOME);
    else if (s->v.faulty && s->v.fault == SIM_FAULT_LIE)
        sim_inode_sync_failed(i, SIM_KEPT_NOTHING, s->dice);
    else
        sim_inode_sync(i);
}

static enum status file_syncfs(struct env_file *file)
{
    struct sim_file *f = file_of(file);
    struct sim_disk *d = f->env->process->disk;
    struct syncfs s = { op_begin(f->env, SIM_OP_SYNCFS, f->path), &d->sim->dice_disk };
    if (s.v.refused && f->env->life != SIM_ALIVE) return s.v.status;
    sim_disk_each_inode(d, syncfs_each, &s);
    sim_journal_commit(d, NULL);
    bool is_news = tell(&f->disk_errors_told, d->errors, &d->errors_told) || s.v.refused;
    if (!is_news || !d->opts.syncfs_reports_errors) return STATUS_OK;
    return s.v.refused ? s.v.status : STATUS_IO;
}

/* ---- lock, close, open ---- */

static enum status file_lock(struct env_file *file)
{
    struct sim_file *f = file_of(file);
    struct verdict v = op_begin(f->env, SIM_OP_LOCK, f->path);
    if (v.refused) return v.status;
    if (f->inode->locked_by != NULL && f->inode->locked_by != f) return STATUS_BUSY;
    f->inode->locked_by = f;
    return STATUS_OK;
}

/* The kernel closes it; the handle stays for its program to close. */
static void file_detach(struct sim_file *f)
{
    if (f->inode == NULL) return;
    if (f->inode->locked_by == f) f->inode->locked_by = NULL;
    sim_inode_release(f->inode);
    sim_inode_unref(f->inode);
    f->inode = NULL;
}

static void file_close(struct env_file *file)
{
    struct sim_file *f = file_of(file);
    file_detach(f);
    list_remove(&f->node);
    free(f->path);
    free(f);
}

size_t sim_process_files(const struct sim_process *p)
{
    size_t n = 0;
    LIST_FOR_EACH(it, &p->env->files)
    n++;
    return n;
}

void sim_process_limit_files(struct sim_process *p, size_t n)
{
    p->files_max = n;
}

void sim_files_detach(struct sim_env *e)
{
    LIST_FOR_EACH(it, &e->files)
    file_detach(LIST_ENTRY(it, struct sim_file, node));
}

void sim_files_free(struct sim_env *e)
{
    LIST_FOR_EACH_SAFE(it, &e->files)
    file_close(&LIST_ENTRY(it, struct sim_file, node)->base);
}

static void file_prefetch(struct env_file *file, uint64_t position, size_t size_bytes)
{
    if (!file_of(file)->is_yielding) file_of(file)->inode->disk->prefetched_bytes += size_bytes;
}

uint64_t sim_disk_prefetched_bytes(const struct sim_disk *d)
{
    return d->prefetched_bytes;
}

uint64_t sim_disk_read_bytes(const struct sim_disk *d)
{
    return d->read_bytes;
}

static const struct env_file_ops file_ops = {
    .prefetch = file_prefetch,
    .close = file_close,
    .read = file_read,
    .writev = file_writev,
    .size = file_size,
    .truncate = file_truncate,
    .datasync = file_datasync,
    .syncfs = file_syncfs,
    .writeback = file_writeback,
    .lock = file_lock,
};

static struct env_file *file_new(struct sim_env *e, struct sim_inode *i, const char *normal,
                                 unsigned flags)
{
    struct sim_file *f = sim_alloc(sizeof *f);
    f->base.ops = &file_ops;
    f->env = e;
    f->inode = sim_inode_ref(i);
    sim_inode_hold(i);
    f->path = strdup(normal);
    f->writable = (flags & ENV_OPEN_WRITE) != 0;
    f->is_yielding = (flags & ENV_OPEN_YIELDING) != 0;
    f->errors_told = i->errors_told;
    f->disk_errors_told = e->process->disk->errors_told;
    list_init(&f->node);
    list_push_back(&e->files, &f->node);
    return &f->base;
}

static enum status create(struct sim_env *e, const char *normal, bool is_folder)
{
    struct sim_disk *d = e->process->disk;
    char name[256];
    struct sim_inode *folder = sim_disk_folder_of(d, normal, false, name);
    if (folder == NULL) return STATUS_NOT_FOUND;
    if (free_bytes(d) < SIM_PAGE) return STATUS_DISK_FULL;
    struct sim_inode *i = sim_inode_new(d, is_folder);
    sim_entry_link(d, folder, name, i);
    sim_inode_unref(i);
    return STATUS_OK;
}

enum status sim_file_open(struct env *env, const char *path, unsigned flags, struct env_file **out)
{
    struct sim_env *e = sim_env_of(env);
    struct sim_disk *d = e->process->disk;
    ASSERT(flags & (ENV_OPEN_READ | ENV_OPEN_WRITE));
    ASSERT((flags & ENV_OPEN_WRITE) || !(flags & (ENV_OPEN_CREATE | ENV_OPEN_CREATE_OR_OPEN)));
    char normal[4096];
    sim_path_normal(path, normal);
    *out = NULL;
    bool may_create = (flags & (ENV_OPEN_CREATE | ENV_OPEN_CREATE_OR_OPEN)) != 0;
    bool exists = sim_disk_find(d, normal, false) != NULL;
    struct verdict v = op_begin(e, !exists && may_create ? SIM_OP_CREATE : SIM_OP_OPEN, normal);
    if (v.refused) return v.status;
    if (e->process->files_max != 0 && sim_process_files(e->process) >= e->process->files_max)
        return STATUS_DENIED;
    if (exists && (flags & ENV_OPEN_CREATE)) return STATUS_EXISTS;
    if (!exists && !may_create) return STATUS_NOT_FOUND;
    if (!exists && (v.status = create(e, normal, false)) != STATUS_OK) return v.status;
    struct sim_inode *i = sim_disk_find(d, normal, false);
    if (i->is_folder) return STATUS_IO;
    *out = file_new(e, i, normal, flags);
    return STATUS_OK;
}

/* ---- paths ---- */

enum status sim_make_folder(struct env *env, const char *path)
{
    struct sim_env *e = sim_env_of(env);
    char normal[4096];
    sim_path_normal(path, normal);
    struct verdict v = op_begin(e, SIM_OP_MAKE_FOLDER, normal);
    if (v.refused) return v.status;
    const struct sim_inode *i = sim_disk_find(e->process->disk, normal, false);
    if (i != NULL) return i->is_folder ? STATUS_OK : STATUS_EXISTS;
    return create(e, normal, true);
}

static enum status may_replace(const struct sim_inode *i, const struct sim_inode *target)
{
    if (target == NULL || target == i) return STATUS_OK;
    if (target->is_folder != i->is_folder)
        return target->is_folder ? STATUS_IO : STATUS_NOT_FOUND; /* EISDIR, ENOTDIR */
    return target->is_folder && target->cached_entries.n > 0 ? STATUS_EXISTS : STATUS_OK;
}

enum status sim_rename(struct env *env, const char *from, const char *to)
{
    struct sim_env *e = sim_env_of(env);
    struct sim_disk *d = e->process->disk;
    char normal[4096], from_name[256], to_name[256];
    sim_path_normal(from, normal);
    struct verdict v = op_begin(e, SIM_OP_RENAME, normal);
    if (v.refused) return v.status;
    sim_mix_bytes(d->sim, to, strlen(to));
    struct sim_inode *i = sim_disk_find(d, from, false);
    struct sim_inode *from_folder = sim_disk_folder_of(d, from, false, from_name);
    struct sim_inode *to_folder = sim_disk_folder_of(d, to, false, to_name);
    if (i == NULL || to_folder == NULL) return STATUS_NOT_FOUND;
    const struct sim_inode *target = sim_disk_find(d, to, false);
    enum status s = may_replace(i, target);
    if (s == STATUS_OK && target != i)
        sim_entry_rename(d, from_folder, from_name, to_folder, to_name);
    return s;
}

/* Takes an entry away if it is of the kind asked for. */
static enum status take_away(struct sim_disk *d, const char *path, bool is_folder)
{
    char name[256];
    const struct sim_inode *i = sim_disk_find(d, path, false);
    if (i == NULL) return STATUS_NOT_FOUND;
    if (i->is_folder != is_folder)
        return is_folder ? STATUS_NOT_FOUND : STATUS_IO; /* ENOTDIR, EISDIR */
    if (i->cached_entries.n > 0) return STATUS_EXISTS;
    sim_entry_unlink(d, sim_disk_folder_of(d, path, false, name), name);
    return STATUS_OK;
}

enum status sim_unlink(struct env *env, const char *path)
{
    struct sim_env *e = sim_env_of(env);
    char normal[4096];
    sim_path_normal(path, normal);
    struct verdict v = op_begin(e, SIM_OP_UNLINK, normal);
    if (v.refused) return v.status;
    enum status s = take_away(e->process->disk, normal, false);
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

enum status sim_remove_folder(struct env *env, const char *path)
{
    struct sim_env *e = sim_env_of(env);
    char normal[4096];
    sim_path_normal(path, normal);
    struct verdict v = op_begin(e, SIM_OP_REMOVE_FOLDER, normal);
    return v.refused ? v.status : take_away(e->process->disk, normal, true);
}

enum status sim_sync_folder(struct env *env, const char *path)
{
    struct sim_env *e = sim_env_of(env);
    char normal[4096];
    sim_path_normal(path, normal);
    struct verdict v = op_begin(e, SIM_OP_SYNC_FOLDER, normal);
    if (v.refused) return v.status;
    struct sim_inode *i = sim_disk_find(e->process->disk, normal, false);
    if (i == NULL || !i->is_folder) return STATUS_NOT_FOUND;
    if (!v.faulty || v.fault != SIM_FAULT_LIE) sim_journal_commit(e->process->disk, i);
    return STATUS_OK;
}

enum status sim_list(struct env *env, const char *path,
                     void (*each)(void *arg, const char *name, bool is_folder), void *arg)
{
    struct sim_env *e = sim_env_of(env);
    char normal[4096];
    sim_path_normal(path, normal);
    struct verdict v = op_begin(e, SIM_OP_LIST, normal);
    if (v.refused) return v.status;
    const struct sim_inode *i = sim_disk_find(e->process->disk, normal, false);
    if (i == NULL || !i->is_folder) return STATUS_NOT_FOUND;
    /* as it is now: the callback may create entries */
    struct sim_entries now = { 0 };
    for (size_t k = 0; k < i->cached_entries.n; k++)
        sim_entries_put(&now, i->cached_entries.at[k].name, i->cached_entries.at[k].inode);
    for (size_t k = 0; k < now.n; k++) each(arg, now.at[k].name, now.at[k].inode->is_folder);
    sim_entries_clear(&now);
    return STATUS_OK;
}

enum status sim_exists(struct env *env, const char *path)
{
    struct sim_env *e = sim_env_of(env);
    char normal[4096];
    sim_path_normal(path, normal);
    struct verdict v = op_begin(e, SIM_OP_LOOK, normal);
    if (v.refused) return v.status;
    return sim_disk_find(e->process->disk, normal, false) != NULL ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status sim_disk_info(struct env *env, const char *path, struct env_disk *out)
{
    struct sim_env *e = sim_env_of(env);
    const struct sim_disk *d = e->process->disk;
    char normal[4096];
    sim_path_normal(path, normal);
    struct verdict v = op_begin(e, SIM_OP_LOOK, normal);
    if (v.refused) return v.status;
    if (sim_disk_find(d, normal, false) == NULL) return STATUS_NOT_FOUND;
    *out = (struct env_disk){ .free_bytes = free_bytes(d),
                              .total_bytes = d->opts.size_bytes,
                              .kind = d->opts.kind,
                              .block_bytes = SIM_PAGE,
                              .syncfs_reports_errors = d->opts.syncfs_reports_errors };
    return STATUS_OK;
}
