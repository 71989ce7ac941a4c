#include "tests/sim/cluster/flotilla.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "common/base/assert.h"
#include "common/node/directory_check.h"
#include "common/raft/replica_private.h"
#include "controller/controller.h"
#include "controller/mirror/mirroring.h"
#include "controller/recovery/refounder.h"
#include "controller/recovery/restorer.h"
#include "controller/registry/schema_registry.h"
#include "tests/sim/cluster/scripted_registry.h"
#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/cluster/sim_identity.h"
#include "tests/sim/cluster/sim_schema_checker.h"

enum { CONFIG_TEXT = 2048 };
/* More than FLOTILLA_NODES, which sizes the workloads and checkers of the randomized runs. */
enum { NODES_MAX = FLOTILLA_CLONE };

struct node_of_flotilla;

/* One run of one node's program; lies on the heap as it was when its process died. */
struct incarnation {
    struct node_of_flotilla *node;
    struct broker *broker;
    struct controller *controller;
    struct sim_identity_node *identity;
    enum status opened;
    struct err err;
    bool is_stopping, is_stopped;
};

struct node_of_flotilla {
    struct flotilla *f;
    int number; /* CONTROLLER(n) or BROKER(n); of a clone, that of its original */
    char name[32];
    struct sim_disk *disk;
    struct sim_process *process;
    struct config *config;
    bool has_run;            /* the next start is another incarnation */
    struct incarnation *run; /* NULL before the first start and after a stop */
};

struct flotilla {
    struct flotilla_opts opts;
    struct sim *sim;
    uint64_t seed;
    const char *prefix;    /* of the host names */
    struct flotilla *next; /* in the ring of this world's clusters */
    bool is_freed;         /* it waits until the others are freed */
    struct node_of_flotilla nodes[NODES_MAX + 1];
    size_t deaths;
    bool (*on_death)(void *arg, int node);
    void (*on_end)(void *arg, int node);
    void *on_death_arg, *on_end_arg;
};

static bool is_controller(int node)
{
    return node <= FLOTILLA_CONTROLLERS;
}

static int number_of(int node)
{
    return is_controller(node) ? node : node - FLOTILLA_CONTROLLERS;
}

const char *flotilla_name(int node, char out[32])
{
    snprintf(out, 32, "%s%d", is_controller(node) ? "controller" : "broker", number_of(node));
    return out;
}

const char *flotilla_host(const struct flotilla *f, int node)
{
    return f->nodes[node].name;
}

/* ---- configuration: text, as an operator writes it ---- */

static void controllers_text(const struct flotilla *f, char out[512])
{
    size_t n = 0;
    for (int i = 1; i <= f->opts.controllers; i++)
        n += (size_t)snprintf(out + n, 512 - n, "%s%d@%scontroller%d:%d", i > 1 ? ", " : "", i,
                              f->prefix, i, CONTROLLER_PORT);
}

static void config_text(const struct flotilla *f, int node, char out[CONFIG_TEXT])
{
    char controllers[512];
    int n = number_of(node), id = n;
    if (node == BROKER(f->opts.brokers) && f->opts.namesake != 0) id = f->opts.namesake;
    controllers_text(f, controllers);
    if (is_controller(node))
        snprintf(out, CONFIG_TEXT,
                 "node_id: %d\ndata: data\nlisten: 0.0.0.0:%d\nadvertised: %s:%d\n"
                 "insecure: true\nmemory: 32MiB\nallow: [10.0.0.0/24]\ncontrollers: [%s]\n",
                 n, CONTROLLER_PORT, flotilla_host(f, node), CONTROLLER_PORT, controllers);
    else
        snprintf(
            out, CONFIG_TEXT,
            "%s%d\nnode_id: %d\ndata: data\ninsecure: true\nallow: [10.0.0.0/24]\nmemory: 32MiB\nlow_disk: 1MiB\n"
            "journal_size: 256KiB\n" /* Small, so that short runs recycle its files. */
            "listeners:\n  kafka:\n    kind: kafka\n    bind: 0.0.0.0:%d\n"
            "    advertised: %s:%d\n  control:\n    kind: control\n"
            "    bind: 0.0.0.0:%d\n    advertised: %s:%d\ncontrollers: [%s]\n",
            f->opts.has_racks ? "rack: r" : "#", n, id, KAFKA_PORT, flotilla_host(f, node),
            KAFKA_PORT, BROKER_PORT, flotilla_host(f, node), BROKER_PORT, controllers);
    if (!is_controller(node) && f->opts.machines != NULL)
        snprintf(out + strlen(out), CONFIG_TEXT - strlen(out), "machine: %c\n",
                 f->opts.machines[n - 1]);
    if (f->opts.bucket != NULL && (node >= 32 || !(f->opts.nodes_without_bucket & 1U << node)))
        snprintf(
            out + strlen(out), CONFIG_TEXT - strlen(out),
            "remote: {endpoint: \"https://store.test\", bucket: sim, credentials_file: unused}\n");
    if (f->opts.config_lines != NULL)
        snprintf(out + strlen(out), CONFIG_TEXT - strlen(out), "%s", f->opts.config_lines);
}

static struct config *config_of(const struct flotilla *f, int node, const char *const *own_sets)
{
    char text[CONFIG_TEXT];
    struct err err = { { 0 } };
    struct config *c = NULL;
    const char *sets[2 * FLOTILLA_SETS];
    const char *const *common = is_controller(node) ? f->opts.controller_sets : f->opts.broker_sets;
    size_t sets_n = 0;
    for (size_t i = 0; i < FLOTILLA_SETS && common[i] != NULL; i++) sets[sets_n++] = common[i];
    for (size_t i = 0; own_sets != NULL && i < FLOTILLA_SETS && own_sets[i] != NULL; i++)
        sets[sets_n++] = own_sets[i];
    config_text(f, node, text);
    struct config_sources from = { .program =
                                       is_controller(node) ? CONFIG_CONTROLLER : CONFIG_BROKER,
                                   .file_name = "flotilla.yaml",
                                   .file_text = slice_of_text(text),
                                   .sets = sets,
                                   .sets_count = sets_n };
    if (config_load(&from, &c, &err) != STATUS_OK) {
        fprintf(stderr, "%s\n%s", err.text, text);
        abort();
    }
    return c;
}

void flotilla_reconfigure(struct flotilla *f, int node, const char *const *sets)
{
    ASSERT(!flotilla_is_alive(f, node));
    config_free(f->nodes[node].config);
    f->nodes[node].config = config_of(f, node, sets);
}

void flotilla_configure_like(struct flotilla *f, const struct flotilla *original)
{
    for (int node = 1; node < FLOTILLA_CLONE; node++) {
        if (f->nodes[node].config == NULL) continue;
        ASSERT(!flotilla_is_alive(f, node));
        config_free(f->nodes[node].config);
        f->nodes[node].config = config_of(original, node, NULL);
    }
}

/* ---- birth ---- */

/* 0 if the process is no node of this cluster. */
static int number_of_process(const struct flotilla *f, const struct sim_process *p)
{
    for (int node = 1; node <= NODES_MAX; node++)
        if (f->nodes[node].process == p) return node;
    return 0;
}

static void on_death(void *arg, struct sim_process *p)
{
    struct flotilla *f = arg;
    while (number_of_process(f, p) == 0 && f->next != arg) f = f->next;
    if (sim_process_fatal(p) != NULL &&
        strstr(sim_process_fatal(p), DIRECTORY_CHECK_RESTART) != NULL &&
        flotilla_try_start(f, number_of_process(f, p)))
        return;
    f->deaths++;
    if (f->opts.may_die) return;
    if (f->on_death != NULL && f->on_death(f->on_death_arg, number_of_process(f, p))) return;
    fprintf(stderr, "%s ended by itself: %s\n", sim_process_name(p),
            sim_process_fatal(p) != NULL ? sim_process_fatal(p) : "?");
    flotilla_print(f);
    abort();
}

static void node_init(struct flotilla *f, int node)
{
    struct node_of_flotilla *n = &f->nodes[node];
    n->f = f;
    n->number = node;
    char name[32];
    int length = snprintf(n->name, sizeof n->name, "%s%s", f->prefix, flotilla_name(node, name));
    ASSERT(length < (int)sizeof n->name);
    n->disk = sim_disk_new(f->sim, f->opts.disk);
    n->process = sim_process_new(f->sim, n->name, n->disk);
    if (node != FLOTILLA_CLONE) n->config = config_of(f, node, NULL);
}

static bool exists(const struct flotilla *f, int node)
{
    return f->nodes[node].process != NULL;
}

static void nodes_init(struct flotilla *f)
{
    ASSERT(BROKER(f->opts.brokers) < FLOTILLA_CLONE);
    for (int i = 1; i <= f->opts.controllers; i++) node_init(f, CONTROLLER(i));
    for (int i = 1; i <= f->opts.brokers; i++) node_init(f, BROKER(i));
}

struct flotilla *flotilla_new(uint64_t seed, const struct flotilla_opts *opts)
{
    struct flotilla *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    struct sim_opts so = opts->sim != NULL ? *opts->sim : sim_opts_default();
    f->opts = *opts;
    f->prefix = "";
    f->next = f;
    so.on_death = on_death;
    so.on_death_arg = f;
    f->seed = seed;
    f->sim = sim_new(seed, &so);
    nodes_init(f);
    return f;
}

struct flotilla *flotilla_new_beside(struct flotilla *first, const char *prefix,
                                     const struct flotilla_opts *opts)
{
    struct flotilla *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->opts = *opts;
    f->prefix = prefix;
    f->sim = first->sim;
    f->seed = first->seed;
    f->next = first->next;
    first->next = f;
    nodes_init(f);
    return f;
}

static void nodes_free(struct flotilla *f)
{
    for (int i = 1; i <= NODES_MAX; i++) config_free(f->nodes[i].config);
    free(f);
}

void flotilla_free(struct flotilla *f)
{
    f->is_freed = true;
    for (const struct flotilla *other = f->next; other != f; other = other->next)
        if (!other->is_freed) return;
    sim_free(f->sim); /* buries what lives */
    while (f->next != f) {
        struct flotilla *other = f->next;
        f->next = other->next;
        nodes_free(other);
    }
    nodes_free(f);
}

uint64_t flotilla_seed(const struct flotilla *f)
{
    return f->seed;
}

struct sim *flotilla_sim(struct flotilla *f)
{
    return f->sim;
}

int flotilla_controllers(const struct flotilla *f)
{
    return f->opts.controllers;
}

int flotilla_brokers(const struct flotilla *f)
{
    return f->opts.brokers;
}

/* ---- processes ---- */

static void program_open(void *arg)
{
    struct incarnation *run = arg;
    struct node_of_flotilla *n = run->node;
    struct env *env = sim_process_env(n->process);
    if (n->f->opts.bucket != NULL) sim_bucket_attach(n->f->opts.bucket, n->process);
    if (n->f->opts.identity != NULL)
        run->identity = sim_identity_attach(n->f->opts.identity, n->process);
    if (n->f->opts.before_open != NULL) n->f->opts.before_open(n->number, env);
    if (is_controller(n->number))
        run->opened =
            controller_open(env, config_controller(n->config), &run->controller, &run->err);
    else
        run->opened = broker_open(env, config_broker(n->config), &run->broker, &run->err);
    if (is_controller(n->number) && run->opened == STATUS_OK) {
        schema_registry_set_checker(run->controller->registry, &sim_schema_checker);
        mirroring_set_transport(run->controller->mirroring, &scripted_registry_transport);
    }
}

static bool start(struct node_of_flotilla *n)
{
    if (n->has_run) sim_process_restart(n->process);
    n->has_run = true;
    struct incarnation *run = n->run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->node = n;
    sim_process_set_root(n->process, run, NULL);
    return !sim_process_call(n->process, program_open, run) || run->opened == STATUS_OK;
}

void flotilla_start(struct flotilla *f, int node)
{
    struct node_of_flotilla *n = &f->nodes[node];
    if (start(n)) return;
    fprintf(stderr, "%s cannot begin: %s\n", n->name, n->run->err.text);
    flotilla_print(f);
    abort();
}

bool flotilla_try_start(struct flotilla *f, int node)
{
    struct node_of_flotilla *n = &f->nodes[node];
    if (start(n)) return true;
    if (n->run->opened != STATUS_DISK_FULL && n->run->opened != STATUS_IO) {
        fprintf(stderr, "%s cannot begin: %s\n", n->name, n->run->err.text);
        flotilla_print(f);
        abort();
    }
    sim_process_crash(n->process, SIM_KILL);
    return false;
}

void flotilla_start_all(struct flotilla *f)
{
    for (int i = 1; i <= BROKER(f->opts.brokers); i++)
        if (exists(f, i) && !flotilla_is_alive(f, i)) flotilla_start(f, i);
}

void flotilla_kill(struct flotilla *f, int node, enum sim_crash how)
{
    ASSERT(flotilla_is_alive(f, node));
    if (f->on_end != NULL) f->on_end(f->on_end_arg, node);
    sim_process_crash(f->nodes[node].process, how);
}

enum { STOP_MS = 120000 }; /* running jobs may take 100 s of it, and a hung disk 40 s */

static void on_stopped(void *arg)
{
    ((struct incarnation *)arg)->is_stopped = true;
}

static void program_stop(void *arg)
{
    struct incarnation *run = arg;
    run->is_stopping = true;
    if (run->broker != NULL)
        broker_stop(run->broker, on_stopped, run);
    else
        controller_stop(run->controller, on_stopped, run);
}

static bool has_ended(void *arg)
{
    const struct incarnation *run = arg;
    return run->is_stopped || run->node->run != run || !sim_process_is_alive(run->node->process);
}

static void program_free(void *arg)
{
    struct incarnation *run = arg;
    if (run->broker != NULL)
        broker_free(run->broker);
    else
        controller_free(run->controller);
    sim_identity_detach(run->identity);
}

bool flotilla_try_stop(struct flotilla *f, int node)
{
    struct node_of_flotilla *n = &f->nodes[node];
    struct incarnation *run = n->run;
    sim_process_call(n->process, program_stop, run);
    if (!flotilla_run_until(f, has_ended, run, STOP_MS)) {
        fprintf(stderr, "%s does not stop\n", n->name);
        flotilla_print(f);
        abort();
    }
    flotilla_run(f, 50); /* kernels let go of what was closed */
    if (n->run != run || !sim_process_is_alive(n->process)) return false;
    if (f->on_end != NULL) f->on_end(f->on_end_arg, node);
    if (!sim_process_call(n->process, program_free, run)) return false;
    free(run);
    n->run = NULL;
    sim_process_set_root(n->process, NULL, NULL);
    size_t left = sim_process_exit(n->process);
    if (left != 0) {
        fprintf(stderr, "%s stopped and left %zu things behind\n", n->name, left);
        abort();
    }
    return true;
}

void flotilla_stop(struct flotilla *f, int node)
{
    bool stopped = flotilla_try_stop(f, node);
    ASSERT(stopped);
}

struct recovery {
    struct node_of_flotilla *node;
    const char *backup_path; /* of --restore */
    int first_broker;        /* of --restore-from-brokers; without either, --recover */
    bool is_forced;
    struct refounder *refounder;
    struct restorer *restorer;
    bool has_ended, is_done;
    char *text;
};

static void on_recovered(void *arg, bool is_done, const char *text)
{
    struct recovery *x = arg;
    x->has_ended = true;
    x->is_done = is_done;
    snprintf(x->text, 2048, "%s", text);
}

static void recovery_begin(void *arg)
{
    struct recovery *x = arg;
    if (x->node->f->opts.bucket != NULL)
        sim_bucket_attach(x->node->f->opts.bucket, x->node->process);
    if (x->node->f->opts.before_open != NULL)
        x->node->f->opts.before_open(x->node->number, sim_process_env(x->node->process));
    if (x->backup_path != NULL || x->first_broker != 0) {
        struct restorer_opts opts = {
            .env = sim_process_env(x->node->process),
            .config = config_controller(x->node->config),
            .path = x->backup_path,
            .broker = { .node_id = x->first_broker, .address.port = BROKER_PORT },
            .is_forced = x->is_forced,
            .on_done = on_recovered,
            .owner = x,
        };
        snprintf(opts.broker.address.host, sizeof opts.broker.address.host, "%s",
                 flotilla_host(x->node->f, BROKER(x->first_broker)));
        x->restorer = restorer_start(&opts);
        return;
    }
    x->refounder =
        refounder_start(&(struct refounder_opts){ .env = sim_process_env(x->node->process),
                                                  .config = config_controller(x->node->config),
                                                  .is_forced = x->is_forced,
                                                  .on_done = on_recovered,
                                                  .owner = x });
}

static void recovery_free(void *arg)
{
    struct recovery *x = arg;
    if (x->refounder != NULL) refounder_free(x->refounder);
    if (x->restorer != NULL) restorer_free(x->restorer);
}

static bool has_recovered(void *arg)
{
    const struct recovery *x = arg;
    return x->has_ended || !sim_process_is_alive(x->node->process);
}

static bool run_recovery(struct flotilla *f, int node, struct recovery x, char text[2048])
{
    struct node_of_flotilla *n = &f->nodes[node];
    x.node = n;
    x.text = text;
    ASSERT(!flotilla_is_alive(f, node));
    text[0] = '\0';
    n->run = NULL;
    if (n->has_run) sim_process_restart(n->process);
    n->has_run = true;
    sim_process_call(n->process, recovery_begin, &x);
    if (!flotilla_run_until(f, has_recovered, &x, STOP_MS)) abort();
    flotilla_run(f, 50);
    if (!sim_process_is_alive(n->process) || !sim_process_call(n->process, recovery_free, &x))
        return false;
    size_t left = sim_process_exit(n->process);
    if (left != 0) {
        fprintf(stderr, "the recovery of %s left %zu things behind\n", n->name, left);
        abort();
    }
    return x.is_done;
}

bool flotilla_recover(struct flotilla *f, int node, char text[2048])
{
    return run_recovery(f, node, (struct recovery){ 0 }, text);
}

bool flotilla_force_recover(struct flotilla *f, int node, char text[2048])
{
    return run_recovery(f, node, (struct recovery){ .is_forced = true }, text);
}

bool flotilla_restore(struct flotilla *f, int node, const char *path, char text[2048])
{
    return run_recovery(f, node, (struct recovery){ .backup_path = path }, text);
}

bool flotilla_force_restore(struct flotilla *f, int node, const char *path, char text[2048])
{
    return run_recovery(f, node, (struct recovery){ .backup_path = path, .is_forced = true }, text);
}

bool flotilla_restore_from_brokers(struct flotilla *f, int node, int broker, char text[2048])
{
    return run_recovery(f, node, (struct recovery){ .first_broker = broker }, text);
}

void flotilla_wipe(struct flotilla *f, int node)
{
    ASSERT(!flotilla_is_alive(f, node));
    sim_disk_remove(f->nodes[node].disk, "data");
}

void flotilla_restore_snapshot(struct flotilla *f, int node, const struct sim_disk *snapshot)
{
    flotilla_wipe(f, node);
    sim_disk_copy(f->nodes[node].disk, "data", snapshot, "data");
}

void flotilla_clone(struct flotilla *f, int node, const struct sim_disk *snapshot)
{
    struct node_of_flotilla *clone = &f->nodes[FLOTILLA_CLONE];
    if (!exists(f, FLOTILLA_CLONE)) node_init(f, FLOTILLA_CLONE);
    config_free(clone->config);
    char kafka[80], control[80];
    snprintf(kafka, sizeof kafka, "listeners.kafka.advertised=%s:%d", clone->name, KAFKA_PORT);
    snprintf(control, sizeof control, "listeners.control.advertised=%s:%d", clone->name,
             BROKER_PORT);
    clone->config =
        config_of(f, node, is_controller(node) ? NULL : (const char *[]){ kafka, control, NULL });
    clone->number = node;
    flotilla_restore_snapshot(f, FLOTILLA_CLONE, snapshot);
}

bool flotilla_is_member(struct flotilla *f, int node)
{
    const struct node *n = flotilla_node(f, node);
    return n != NULL && n->identity.standing == STANDING_MEMBER;
}

bool flotilla_is_alive(const struct flotilla *f, int node)
{
    const struct node_of_flotilla *n = &f->nodes[node];
    return n->run != NULL && sim_process_is_alive(n->process);
}

struct sim_process *flotilla_process(struct flotilla *f, int node)
{
    return f->nodes[node].process;
}

struct sim_disk *flotilla_disk(struct flotilla *f, int node)
{
    return f->nodes[node].disk;
}

struct broker *flotilla_broker(struct flotilla *f, int n)
{
    return flotilla_is_alive(f, BROKER(n)) ? f->nodes[BROKER(n)].run->broker : NULL;
}

struct controller *flotilla_controller(struct flotilla *f, int n)
{
    return flotilla_is_alive(f, CONTROLLER(n)) ? f->nodes[CONTROLLER(n)].run->controller : NULL;
}

const struct node *flotilla_node(struct flotilla *f, int node)
{
    if (!exists(f, node) || !flotilla_is_alive(f, node)) return NULL;
    return is_controller(f->nodes[node].number) ? &f->nodes[node].run->controller->node
                                                : &f->nodes[node].run->broker->node;
}

size_t flotilla_deaths(const struct flotilla *f)
{
    return f->deaths;
}

void flotilla_on_death(struct flotilla *f, bool (*fn)(void *arg, int node), void *arg)
{
    f->on_death = fn;
    f->on_death_arg = arg;
}

void flotilla_on_end(struct flotilla *f, void (*fn)(void *arg, int node), void *arg)
{
    f->on_end = fn;
    f->on_end_arg = arg;
}

/* ---- what is ---- */

int flotilla_leader(struct flotilla *f)
{
    int leader = 0;
    uint32_t term = 0;
    for (int i = 1; i <= f->opts.controllers; i++) {
        struct controller *c = flotilla_controller(f, i);
        if (c == NULL || !controller_leads(c) || metadata_group_term(c->metadata) <= term) continue;
        leader = i;
        term = metadata_group_term(c->metadata);
    }
    return leader;
}

static bool node_is_ready(struct flotilla *f, int node, char reason[256])
{
    struct incarnation *run = f->nodes[node].run;
    if (run->is_stopping) { /* The parts that would answer may be freed already. */
        snprintf(reason, 256, "stopping");
        return false;
    }
    return run->broker != NULL ? broker_is_ready(run->broker, reason)
                               : controller_is_ready(run->controller, reason);
}

bool flotilla_node_is_ready(struct flotilla *f, int node)
{
    char reason[256];
    return flotilla_is_alive(f, node) && node_is_ready(f, node, reason);
}

bool flotilla_is_ready(struct flotilla *f, char why[320])
{
    for (int i = 1; i <= BROKER(f->opts.brokers); i++) {
        char reason[256];
        if (!exists(f, i) || !flotilla_is_alive(f, i) || node_is_ready(f, i, reason)) continue;
        snprintf(why, 320, "%s: %s", f->nodes[i].name, reason);
        return false;
    }
    snprintf(why, 320, "no controller leads");
    return flotilla_leader(f) != 0;
}

struct served {
    const char *topic;
    int32_t partition;
    bool is;
    uint32_t term;
};

static void note_served(void *arg, struct partition *p)
{
    struct served *s = arg;
    const struct partition_spec *spec = partition_spec(p);
    struct partition_facts facts;
    if (strcmp(spec->topic, s->topic) != 0 || spec->id.partition != s->partition) return;
    partition_facts(p, &facts);
    if (!facts.is_serving || facts.is_closing_committed) return;
    s->is = true;
    s->term = facts.term;
}

int flotilla_partition_leader(struct flotilla *f, const char *topic, int32_t partition)
{
    int leader = 0;
    uint32_t term = 0;
    for (int i = 1; i <= f->opts.brokers; i++) {
        struct broker *b = flotilla_broker(f, i);
        struct served s = { .topic = topic, .partition = partition };
        if (b != NULL) catalog_each(b->catalog, note_served, &s);
        if (!s.is || s.term <= term) continue;
        leader = i;
        term = s.term;
    }
    return leader;
}

struct recruit {
    const char *topic;
    int32_t partition;
    uint64_t replica_id;
    int at_broker, leader, standby;
};

static void note_recruit(void *arg, struct partition *p)
{
    struct recruit *x = arg;
    const struct partition_spec *spec = partition_spec(p);
    struct replica_facts facts;
    if (partition_replica(p) == NULL || spec->id.partition != x->partition ||
        strcmp(spec->topic, x->topic) != 0)
        return;
    replica_facts(partition_replica(p), &facts);
    for (size_t i = 0; facts.role == REPLICA_LEADER && i < facts.members_n; i++) {
        if (facts.members[i].role != MEMBER_STANDBY) continue;
        x->replica_id = facts.members[i].replica_id;
        x->standby = facts.members[i].node_id;
        x->leader = x->at_broker;
    }
}

uint64_t flotilla_partition_standby(struct flotilla *f, const char *topic, int32_t partition,
                                    int *leader, int *standby)
{
    struct recruit x = { .topic = topic, .partition = partition };
    for (x.at_broker = 1; x.at_broker <= f->opts.brokers; x.at_broker++) {
        struct broker *b = flotilla_broker(f, x.at_broker);
        if (b != NULL) catalog_each(b->catalog, note_recruit, &x);
    }
    if (x.replica_id != 0) {
        *leader = x.leader;
        *standby = x.standby;
    }
    return x.replica_id;
}

struct heir {
    const char *topic;
    int32_t partition;
    int node_id;
};

static void note_heir(void *arg, struct partition *p)
{
    struct heir *h = arg;
    const struct partition_spec *spec = partition_spec(p);
    const struct replica *r = partition_replica(p);
    struct replica_facts facts;
    if (r == NULL || strcmp(spec->topic, h->topic) != 0 || spec->id.partition != h->partition)
        return;
    replica_facts(r, &facts);
    for (size_t i = 0; facts.role == REPLICA_LEADER && i < facts.members_n; i++)
        if (facts.members[i].replica_id == raft_transferee(&r->raft))
            h->node_id = facts.members[i].node_id;
}

int flotilla_partition_heir(struct flotilla *f, const char *topic, int32_t partition)
{
    struct heir h = { .topic = topic, .partition = partition };
    for (int i = 1; i <= f->opts.brokers; i++) {
        struct broker *b = flotilla_broker(f, i);
        if (b != NULL) catalog_each(b->catalog, note_heir, &h);
    }
    return h.node_id;
}

static void count_hosted(void *arg, const struct catalog_hosted *h)
{
    ++*(size_t *)arg;
}

size_t flotilla_hosted(struct flotilla *f, int broker)
{
    size_t n = 0;
    struct broker *b = flotilla_broker(f, broker);
    if (b != NULL) catalog_each_hosted(b->catalog, count_hosted, &n);
    return n;
}

struct folders {
    char last[256];
    size_t n;
};

static void count_folder(void *arg, const char *path, size_t bytes)
{
    struct folders *x = arg;
    const char *kinds[] = { "data/partitions/", "data/trash/" };
    for (size_t i = 0; i < 2; i++) {
        if (strncmp(path, kinds[i], strlen(kinds[i])) != 0) continue;
        size_t n = strlen(kinds[i]) + strcspn(path + strlen(kinds[i]), "/");
        if (strlen(x->last) == n && strncmp(x->last, path, n) == 0) continue;
        snprintf(x->last, sizeof x->last, "%.*s", (int)n, path);
        x->n++;
    }
}

size_t flotilla_folders(struct flotilla *f, int broker)
{
    struct folders x = { .n = 0 };
    sim_disk_walk(f->nodes[BROKER(broker)].disk, count_folder, &x);
    return x.n;
}

bool flotilla_metadata_is_even(struct flotilla *f)
{
    uint64_t index = 0, hash = 0;
    for (int i = 1; i <= f->opts.controllers; i++) {
        struct controller *c = flotilla_controller(f, i);
        if (c == NULL) continue;
        struct store *store = metadata_group_store(c->metadata);
        uint64_t applied = store_facts(store)->applied_index, content = store_hash(store);
        if (index != 0 && (applied != index || content != hash)) return false;
        index = applied;
        hash = content;
    }
    return true;
}

/* ---- time ---- */

void flotilla_run(struct flotilla *f, uint64_t ms)
{
    sim_run_for(f->sim, ms);
}

bool flotilla_run_until(struct flotilla *f, bool (*holds)(void *arg), void *arg, uint64_t max_ms)
{
    bool is_so = holds(arg); /* asked once a time: who asks a controller lets time pass */
    for (uint64_t ms = 0; ms < max_ms && !is_so; ms += 10) {
        sim_run_for(f->sim, 10);
        is_so = holds(arg);
    }
    return is_so;
}

static bool is_ready(void *arg)
{
    char why[320];
    return flotilla_is_ready(arg, why);
}

void flotilla_settle(struct flotilla *f, uint64_t max_ms)
{
    char why[320];
    if (flotilla_run_until(f, is_ready, f, max_ms)) return;
    flotilla_is_ready(f, why);
    fprintf(stderr, "after %llu ms not ready: %s\n", (unsigned long long)max_ms, why);
    flotilla_print(f);
    abort();
}

static void print_partition(void *arg, struct partition *p)
{
    struct partition_facts facts;
    const struct partition_spec *spec = partition_spec(p);
    partition_facts(p, &facts);
    fprintf(stderr,
            "    %s-%d replica %llu: role %d term %u serving %d leader %d, %llu..%llu (%llu)%s%s\n",
            spec->topic, spec->id.partition, (unsigned long long)spec->id.replica_id,
            (int)facts.role, facts.term, facts.is_serving, facts.leader_node,
            (unsigned long long)facts.log_start_offset, (unsigned long long)facts.high_watermark,
            (unsigned long long)facts.offset_end, facts.is_closing_committed ? " closed" : "",
            facts.stopped_why != NULL ? facts.stopped_why : "");
}

void flotilla_print(struct flotilla *f)
{
    fprintf(stderr, "at %.3f s\n", (double)sim_now_us(f->sim) / 1e6);
    for (int i = 1; i <= BROKER(f->opts.brokers); i++) {
        char reason[256] = "ready";
        if (!exists(f, i)) continue;
        if (!flotilla_is_alive(f, i) || f->nodes[i].run->opened != STATUS_OK) {
            fprintf(stderr, "  %s: dead\n", f->nodes[i].name);
            continue;
        }
        bool ready = node_is_ready(f, i, reason);
        fprintf(stderr, "  %s: %s\n", f->nodes[i].name, ready ? "ready" : reason);
        if (!is_controller(i) && !f->nodes[i].run->is_stopping)
            catalog_each(f->nodes[i].run->broker->catalog, print_partition, NULL);
    }
    sim_print_tail(f->sim, 60);
}
