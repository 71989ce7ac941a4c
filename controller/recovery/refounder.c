/* A recovery                                          and when it fails
 * 1 open            the folder, locked; its tables     not of a founded cluster, in use: refused
 * 2 on_log_opened   its log, which says who votes      cannot be read: said, the tables count
 *   on_checked      read, as a start would
 * 3 on_answers      what those others say              they need no recovery: refused
 *   count_brokers   whether most brokers respond       they do not: refused, unless it is forced
 * 4 begin           `founding` says REFOUNDING         a crash before: nothing has happened
 *                                                      after: a normal start is refused, the next
 *                                                      --recover goes on here
 * 5 read_next ..    what the log has and the tables    cannot be read: said
 *   on_entries      do not is applied, committed or
 *                   not: nobody else can tell any more
 *   ask_brokers     newer metadata that a broker has   brokers that do not respond are named
 *                   cached is merged into the tables
 * 6 found           the tables, one transaction;       each step is whole or is done again
 *                   then a log that begins behind them
 * 7 on_promised     its term is promised; `founding`   -
 *                   says STARTED, under the new id
 * 8 end             the node is closed, then on_done
 *
 * 4 comes before 5 because entries that were applied cannot be taken back: in the old group others might
 * have replaced them. */
#include "controller/recovery/refounder.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/config/topic.h"
#include "common/node/heartbeat_writer.h"
#include "common/node/node.h"
#include "common/node/verdict.h"
#include "common/raft/configuration.h"
#include "controller/bootstrap/founding_file.h"
#include "controller/context/context.h"
#include "controller/recovery/catch_up.h"
#include "controller/recovery/inquiry.h"
#include "controller/recovery/refounding.h"
#include "controller/state/apply.h"
#include "controller/state/metadata_group.h"
#include "controller/state/query.h"
#include "controller/state/refound.h"

enum {
    READ_BYTES = 4 << 20,
    PEERS_MAX = 3 * FOUNDING_MEMBERS_MAX,
    TEXT_BYTES = 3072,
};

struct refounder {
    struct refounder_opts opts;
    struct env *env;
    struct node node;
    struct node_program program;
    bool is_node_open;
    struct founding_state state;
    char folder[256]; /* of the metadata group's replica */
    struct store *store;
    struct metadata_machine *machine;
    /* 2, 3 */
    uint32_t term; /* of the new group: above all that the old one can have reached */
    struct rlog_open opening;
    struct rlog *log; /* of the old one; NULL: there is none that can be read, or it is closed */
    struct inquiry *inquiry;
    struct inquiry_peer asked[PEERS_MAX]; /* a controller stands there once for each address */
    size_t asked_n;
    struct refounding_peer peers[PEERS_MAX + MEMBERS_MAX];
    size_t peers_n;
    bool votes;
    bool has_bad_entry;
    struct catch_up *broker_count;
    /* 5 */
    struct state_import import;
    char import_path[320];
    struct rlog_read reading;
    struct rlog_close closing;
    struct err unread; /* why the end of the log was not; "" = it was */
    bool is_full, is_refused;
    uint64_t version; /* up to which the metadata is kept; 0 = it was found so by an earlier try */
    struct catch_up *catch_up;
    /* 7, 8 */
    struct hard_state_put promise;
    bool is_done;
    char text[TEXT_BYTES];
    struct env_deferred ending;
};

static void open_log(struct refounder *r);
static void on_log_opened(struct rlog_open *op, enum status result, struct rlog *take_log);
static void check_from(struct refounder *r, uint64_t index);
static void on_checked(struct rlog_read *op, enum status result);
static void inquire(struct refounder *r);
static void on_answers(void *owner);
static void begin(struct refounder *r);
static void replay(struct refounder *r);
static void on_imported(struct state_import *op, enum status result);
static void read_next(struct refounder *r);
static void on_entries(struct rlog_read *op, enum status result);
static void close_log(struct refounder *r);
static void on_log_closed(struct rlog_close *op);
static void ask_brokers(struct refounder *r);
static void found(struct refounder *r);
static void on_promised(struct hard_state_put *put);
static void on_ending(struct env_deferred *d);
static void on_node_closed(void *arg);

/* ---- the end ---- */

__attribute__((format(printf, 2, 3))) static void say(struct refounder *r, const char *format, ...)
{
    size_t n = strlen(r->text);
    va_list args;
    va_start(args, format);
    vsnprintf(r->text + n, sizeof r->text - n, format, args);
    va_end(args);
}

static void end(struct refounder *r, bool is_done)
{
    r->is_done = is_done;
    env_defer(r->env, &r->ending, on_ending);
}

static void fail(struct refounder *r, const struct err *err)
{
    say(r, "%s\n", err->text);
    end(r, false);
}

static void on_ending(struct env_deferred *d)
{
    struct refounder *r = CONTAINER_OF(d, struct refounder, ending);
    metadata_machine_free(r->machine);
    store_close(r->store);
    r->machine = NULL;
    r->store = NULL;
    if (r->is_node_open)
        node_close(&r->node, 0, on_node_closed, r);
    else
        on_node_closed(r);
}

static void on_node_closed(void *arg)
{
    struct refounder *r = arg;
    r->opts.on_done(r->opts.owner, r->is_done, r->text);
}

void refounder_free(struct refounder *r)
{
    catch_up_free(r->catch_up);
    catch_up_free(r->broker_count);
    inquiry_free(r->inquiry);
    if (r->is_node_open) node_free(&r->node);
    free(r);
}

/* ---- 1: what is here ---- */

static void ignore_index(void *owner, uint64_t index)
{
}

/* The log is read, and nothing is appended to it. */
static const struct rlog_events log_events = { .on_durable = ignore_index,
                                               .on_disk_full = ignore_index };

static void ignore(void *owner)
{
}

/* It is fed, and is nobody's state machine. */
static const struct metadata_events machine_events = { .applied = ignore,
                                                       .replaced = ignore,
                                                       .has_no_room = ignore };

static enum status open_node(struct refounder *r, struct err *err)
{
    struct node_opts opts = controller_node_opts(r->env, r->opts.config);
    opts.program = &r->program;
    opts.owner = r;
    enum status s = node_open(&r->node, &opts, err);
    r->is_node_open = s == STATUS_OK;
    return s;
}

static enum status open_store(struct refounder *r, struct err *err)
{
    char path[256];
    snprintf(path, sizeof path, "%s/metadata.db", r->node.identity.folder);
    snprintf(r->folder, sizeof r->folder, "%s/metadata", r->node.identity.folder);
    enum status s = store_open(r->env, path, &r->store, err);
    if (s == STATUS_OK) metadata_machine_new(r->env, r->store, &machine_events, r, &r->machine);
    return s;
}

static struct refounding_peer *peer_of(struct refounder *r, int32_t node_id)
{
    size_t i = 0;
    while (i < r->peers_n && r->peers[i].node_id != node_id) i++;
    if (i == r->peers_n)
        r->peers[r->peers_n++] = (struct refounding_peer){ .node_id = node_id, .leader_id = -1 };
    return &r->peers[i];
}

static void add_address(struct refounder *r, int32_t node_id, const char *host, uint16_t port)
{
    for (size_t i = 0; i < r->asked_n; i++)
        if (r->asked[i].node_id == node_id && r->asked[i].at.port == port &&
            strcmp(r->asked[i].at.host, host) == 0)
            return;
    if (r->asked_n == PEERS_MAX) return;
    struct inquiry_peer *x = &r->asked[r->asked_n++];
    x->node_id = node_id;
    x->at.port = port;
    snprintf(x->at.host, sizeof x->at.host, "%s", host);
}

/* Where the tables say, where the others were when it was founded, and where the file says. This
 * controller's own addresses count too, because the original of a clone responds there. */
static void add_addresses(struct refounder *r)
{
    const struct config_controllers *list = &r->opts.config->controllers;
    struct controller_rows rows = { .n = 0 };
    struct arena arena;
    arena_init(&arena, KIB(256));
    enum status s = query_controllers(r->store, &arena, &rows);
    ASSERT(s == STATUS_OK);
    for (size_t i = 0; i < rows.n; i++) {
        add_address(r, rows.at[i].node_id, rows.at[i].host, rows.at[i].port);
        if (rows.at[i].node_id == r->opts.config->node_id)
            heartbeat_note_address(&r->node, rows.at[i].host, rows.at[i].port);
    }
    arena_close(&arena);
    for (size_t i = 0; i < r->state.members_n; i++)
        add_address(r, r->state.members[i].node_id, r->state.members[i].at.host,
                    r->state.members[i].at.port);
    for (size_t i = 0; i < list->count; i++)
        add_address(r, list->item[i].node_id, list->item[i].address.host,
                    list->item[i].address.port);
}

static void add_voter(struct refounder *r, int32_t node_id, uint64_t replica_id)
{
    if (replica_id == r->state.replica_id)
        r->votes = true;
    else
        peer_of(r, node_id)->votes = true;
}

/* As the log's newest configuration has them. Without a log: as the tables do, which may be behind it. */
static void add_voters(struct refounder *r)
{
    const struct rlog_configuration *all = NULL;
    size_t n = r->log != NULL ? rlog_configurations(r->log, &all) : 0;
    struct configuration c = { .n = 0 };
    struct controller_rows rows = { .n = 0 };
    struct arena arena;
    if (n > 0 && configuration_decode(buf_slice(all[n - 1].bytes), &c) == STATUS_OK) {
        for (size_t i = 0; i < c.n; i++)
            if (c.members[i].role == MEMBER_VOTER)
                add_voter(r, c.members[i].node_id, c.members[i].replica_id);
        return;
    }
    arena_init(&arena, KIB(256));
    (void)query_controllers(r->store, &arena, &rows);
    for (size_t i = 0; i < rows.n; i++)
        if (rows.at[i].voter && !rows.at[i].leaving)
            add_voter(r, rows.at[i].node_id, rows.at[i].replica_id);
    arena_close(&arena);
}

/* What nobody else can know is asked first: a wrong folder must not become one of ours. */
static enum status open(struct refounder *r, struct err *err)
{
    const char *data = r->opts.config->data;
    enum status s = founding_file_read(r->env, data, &r->state, err);
    if (s == STATUS_OK && r->state.phase < FOUNDING_STARTED) {
        err_set(err,
                "Cannot recover from %s: it is not the data directory of a controller in a "
                "bootstrapped cluster.",
                data);
        s = STATUS_NOT_FOUND;
    }
    if (s == STATUS_OK) s = open_node(r, err);
    if (s == STATUS_OK) s = open_store(r, err);
    return s;
}

struct refounder *refounder_start(const struct refounder_opts *opts)
{
    struct err err = { { 0 } };
    struct refounder *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->opts = *opts;
    r->env = opts->env;
    if (open(r, &err) == STATUS_OK)
        open_log(r);
    else
        fail(r, &err);
    return r;
}

/* ---- 2: the log ---- */

/* All zero without one. */
static struct rlog_facts log_facts(const struct refounder *r)
{
    struct rlog_facts f = { .last_index = 0 };
    if (r->log != NULL) rlog_facts(r->log, &f);
    return f;
}

/* The database is gone, or is an old one, and the log's checkpoint names no other. */
static bool tables_are_behind(const struct refounder *r)
{
    return store_facts(r->store)->applied_index < log_facts(r).checkpoint.index &&
           rlog_state_name(r->log)[0] == '\0';
}

static uint64_t draw(struct refounder *r, uint64_t below)
{
    uint64_t n;
    env_random(r->env, &n, sizeof n);
    return n % below;
}

/* A promise covers every term that its replica heard of. */
static uint32_t term_above(struct refounder *r, uint64_t old_replica_id)
{
    struct hard_state_value promised = { .term = 0 };
    uint32_t term = store_facts(r->store)->applied_term;
    (void)hard_state_get(host_shard(r->node.host)->hard_state, METADATA_RAFT_GROUP, old_replica_id,
                         &promised);
    if (promised.term > term) term = promised.term;
    return term + REFOUND_TERMS_MISSED_MAX + 1 + (uint32_t)draw(r, REFOUND_TERMS_MISSED_MAX);
}

/* No log is given up for what a person, or another try, can put right. True: it has ended. */
static bool ends_for_no_damage(struct refounder *r, enum status s)
{
    if (s != STATUS_DISK_FULL && s != STATUS_DENIED && s != STATUS_UNSUPPORTED_VERSION)
        return false;
    say(r, "%s: %s\n", r->folder, status_text(s));
    end(r, false);
    return true;
}

static void open_log(struct refounder *r)
{
    struct rlog_id old = { .replica_id = 0 };
    if (refound_is_done(r->store, r->state.replica_id) &&
        r->state.phase == FOUNDING_REFOUNDING) { /* the tables have all that there was */
        found(r);
        return;
    }
    enum status s = rlog_identify(r->env, r->folder, &old);
    r->term = term_above(r, old.replica_id);
    if (ends_for_no_damage(r, s)) return;
    if (s != STATUS_OK) {
        err_set(&r->unread, "%s: %s", r->folder, status_text(s));
        inquire(r);
        return;
    }
    r->opening = (struct rlog_open){
        .shard = host_shard(r->node.host), .events = &log_events, .owner = r, .cb = on_log_opened
    };
    snprintf(r->opening.folder, sizeof r->opening.folder, "%s", r->folder);
    rlog_open_start(&r->opening);
}

static void on_log_opened(struct rlog_open *op, enum status result, struct rlog *take_log)
{
    struct refounder *r = CONTAINER_OF(op, struct refounder, opening);
    r->log = take_log;
    if (ends_for_no_damage(r, result)) return;
    if (result != STATUS_OK)
        err_set(&r->unread, "%s", op->err.text[0] != '\0' ? op->err.text : status_text(result));
    struct rlog_facts f = log_facts(r);
    check_from(r, (tables_are_behind(r) ? f.base_index : f.checkpoint.index) + 1);
}

static void check_from(struct refounder *r, uint64_t index)
{
    uint64_t last = log_facts(r).last_index;
    if (index > last || r->has_bad_entry) {
        inquire(r);
        return;
    }
    r->reading = (struct rlog_read){
        .from_index = index, .to_index = last, .bytes_max = READ_BYTES, .cb = on_checked
    };
    if (rlog_read_start(r->log, &r->reading)) on_checked(&r->reading, STATUS_OK);
}

static void on_checked(struct rlog_read *op, enum status result)
{
    struct refounder *r = CONTAINER_OF(op, struct refounder, reading);
    uint64_t next = op->from_index + op->n;
    r->has_bad_entry = result != STATUS_OK || op->n == 0;
    rlog_read_close(op);
    check_from(r, next);
}

/* ---- 3: what the others say ---- */

static void inquire(struct refounder *r)
{
    if (r->state.phase != FOUNDING_REFOUNDING) { /* else it was decided */
        add_voters(r);
        add_addresses(r);
    }
    r->inquiry = inquiry_start(&(struct inquiry_opts){ .env = r->env,
                                                       .account = &r->node.account,
                                                       .cluster = r->state.cluster,
                                                       .peers = r->asked,
                                                       .peers_n = r->asked_n,
                                                       .cb = on_answers,
                                                       .owner = r });
}

static void refuse(struct refounder *r, const struct refounding_decision *d)
{
    char at[LIMIT_ADDRESS] = "";
    int32_t node_id = r->opts.config->node_id;
    int32_t other = r->peers_n > 0 ? r->peers[d->peer].node_id : -1;
    if (d->verdict == REFOUNDING_CLONED) other = node_id;
    for (size_t i = 0; i < r->asked_n; i++)
        if (r->asked[i].has_answered && r->asked[i].node_id == other)
            host_port_text(r->asked[i].at.host, r->asked[i].at.port, at);
    switch (d->verdict) {
    case REFOUNDING_GOES:
    case REFOUNDING_GOES_ON:
    case REFOUNDING_NOT_FOUNDED: UNREACHABLE();
    case REFOUNDING_NO_METADATA:
        say(r,
            "Cannot recover from controller %d: it never received the metadata, or it "
            "has lost its database and its log is incomplete. Nothing was changed. "
            "Recover from another controller.\n",
            node_id);
        break;
    case REFOUNDING_CLONED:
        say(r,
            "Controller %d is already running at %s, and a recovery from this copy would "
            "displace it. Nothing was changed.\n",
            node_id, at);
        break;
    case REFOUNDING_ALONE:
        say(r,
            "Controller %d is the only controller of its cluster, so there is nothing "
            "to recover. Nothing was changed. Start it without --recover.\n",
            node_id);
        break;
    case REFOUNDING_LED:
        say(r,
            "Controller %d at %s reports that controller %d is the leader, so the "
            "cluster needs no recovery. Nothing was changed.\n"
            "Start controller %d without --recover. If it is no longer a member, start "
            "it with an empty data directory and run `flotilla controller add`.\n",
            other, at, r->peers[d->peer].leader_id, node_id);
        break;
    case REFOUNDING_HAS_MAJORITY:
        say(r,
            "Controller %d at %s responds and has its metadata. Together with "
            "controller %d it forms a majority, so the cluster needs no recovery. "
            "Nothing was changed.\n"
            "Start controller %d without --recover. If one of the two then reports "
            "corrupt files or an outdated copy, stop that one and recover from the other.\n",
            other, at, node_id, node_id);
        break;
    }
    r->is_done = d->verdict == REFOUNDING_ALONE;
    r->is_refused = true;
    close_log(r);
}

/* Something was written since its founding, and is still here. A log up to some damage may be
 * of any age: without tables that is nothing. */
static bool has_metadata(const struct refounder *r)
{
    struct rlog_facts f = log_facts(r);
    bool has_gap = tables_are_behind(r) && (f.base_index > FOUNDING_INDEX || r->has_bad_entry);
    return !uuid_is_zero(store_facts(r->store)->cluster_id) ||
           (f.last_index > FOUNDING_INDEX && !has_gap);
}

static void refuse_without_brokers(struct refounder *r, const struct err *why)
{
    say(r,
        "Cannot recover: %s.\n"
        "The brokers know the changes that this controller missed, and undoing those can lose records. %s\n"
        "Start the brokers, which need no controller for that, and run --recover again. If they are permanently lost, add --force.\n",
        why->text,
        r->state.phase == FOUNDING_REFOUNDING ? "The recovery has started and must be completed."
                                              : "Nothing was changed.");
    r->is_refused = true;
    close_log(r);
}

static void on_brokers_counted(void *owner, enum status result, const struct err *err)
{
    if (result == STATUS_OK)
        begin(owner);
    else
        refuse_without_brokers(owner, err);
}

/* Step 5 asks them again, because the log may name more brokers than the tables do. */
static void count_brokers(struct refounder *r)
{
    r->broker_count = catch_up_start(&(struct catch_up_opts){ .env = r->env,
                                                              .account = &r->node.account,
                                                              .self = &r->node.identity,
                                                              .store = r->store,
                                                              .is_dry_run = true,
                                                              .cb = on_brokers_counted,
                                                              .owner = r });
}

static void on_answers(void *owner)
{
    struct refounder *r = owner;
    struct refounding_decision decision;
    bool has_original = false;
    for (size_t i = 0; i < r->asked_n; i++) {
        if (r->asked[i].node_id == r->opts.config->node_id) {
            has_original |= r->asked[i].has_answered;
            continue;
        }
        struct refounding_peer *p = peer_of(r, r->asked[i].node_id);
        p->has_answered |= r->asked[i].has_answered;
        if (r->asked[i].leader_id >= 0) p->leader_id = r->asked[i].leader_id;
    }
    struct refounding_facts facts = {
        .phase = r->state.phase,
        .has_metadata = has_metadata(r),
        .is_damaged = r->log == NULL || r->has_bad_entry || tables_are_behind(r) ||
                      r->node.identity.standing == STANDING_OUTDATED || r->opts.is_forced,
        .votes = r->votes,
        .has_original = has_original,
        .peers = r->peers,
        .peers_n = r->peers_n,
    };
    refounding_decide(&facts, &decision);
    if (decision.verdict == REFOUNDING_GOES && r->opts.is_forced)
        begin(r);
    else if (decision.verdict == REFOUNDING_GOES)
        count_brokers(r);
    else if (decision.verdict == REFOUNDING_GOES_ON)
        replay(r);
    else
        refuse(r, &decision);
}

/* ---- 4: no way back ---- */

static void begin(struct refounder *r)
{
    const struct config_controller *o = r->opts.config;
    struct err err = { { 0 } };
    struct founding_state next = { .phase = FOUNDING_REFOUNDING,
                                   .cluster = r->state.cluster,
                                   .created_ms = r->state.created_ms,
                                   .feature_level = r->state.feature_level,
                                   .members_n = 1 };
    next.replica_id = refound_replica_id(r->store, draw(r, REFOUND_MISSED_MAX));
    next.members[0] = (struct founding_member){ .node_id = o->node_id,
                                                .replica_id = next.replica_id,
                                                .at.port = o->advertised.port,
                                                .folder_id = r->node.identity.folder_id };
    snprintf(next.members[0].at.host, sizeof next.members[0].at.host, "%s", o->advertised.host);
    if (founding_file_write(r->env, o->data, &next, &err) != STATUS_OK) {
        say(r, "%s\n", err.text);
        r->is_refused = true;
        close_log(r);
        return;
    }
    r->state = next;
    replay(r);
}

/* ---- 5: what only the log has ---- */

static void no_room(struct refounder *r)
{
    say(r,
        "%s: the disk is full. The recovery has started and must be completed. "
        "Free disk space, then run --recover again.\n",
        r->opts.config->data);
    end(r, false);
}

static void close_log(struct refounder *r)
{
    if (r->log != NULL)
        rlog_close_start(r->log, &r->closing, on_log_closed);
    else
        on_log_closed(&r->closing);
}

/* As a replica does at every start. */
static void replay(struct refounder *r)
{
    struct rlog_facts f = log_facts(r);
    if (r->log == NULL) {
        close_log(r);
        return;
    }
    if (tables_are_behind(r)) { /* the log may still have what they lack */
        if (store_facts(r->store)->applied_index == 0)
            r->is_full = apply_nothing(r->store, FOUNDING_INDEX, FOUNDING_TERM) != STATUS_OK;
        read_next(r);
        return;
    }
    const char *name = rlog_state_name(r->log);
    snprintf(r->import_path, sizeof r->import_path, "%s/%s", r->folder, name);
    r->import = (struct state_import){ .path = name[0] != '\0' ? r->import_path : NULL,
                                       .index = f.checkpoint.index,
                                       .cb = on_imported };
    metadata_machine_table.import_state(r->machine, &r->import);
}

/* Entries that are applied already are left out. */
static void read_next(struct refounder *r)
{
    struct rlog_facts f;
    uint64_t from = store_facts(r->store)->applied_index + 1;
    rlog_facts(r->log, &f);
    if (from > f.last_index || r->unread.text[0] != '\0' || r->is_full) {
        close_log(r);
        return;
    }
    r->reading = (struct rlog_read){
        .from_index = from, .to_index = f.last_index, .bytes_max = READ_BYTES, .cb = on_entries
    };
    if (rlog_read_start(r->log, &r->reading)) on_entries(&r->reading, STATUS_OK);
}

static void on_imported(struct state_import *op, enum status result)
{
    struct refounder *r = CONTAINER_OF(op, struct refounder, import);
    r->is_full = result == STATUS_DISK_FULL;
    if (result != STATUS_OK) err_set(&r->unread, "%s: %s", r->folder, status_text(result));
    read_next(r);
}

static void on_entries(struct rlog_read *op, enum status result)
{
    struct refounder *r = CONTAINER_OF(op, struct refounder, reading);
    if (result == STATUS_OK && op->n == 0) result = STATUS_FAULTY;
    for (size_t i = 0; i < op->n && result == STATUS_OK; i++)
        metadata_machine_table.apply(r->machine, &op->entries[i]);
    if (result != STATUS_OK)
        err_set(&r->unread, "%s", op->err.text[0] != '\0' ? op->err.text : status_text(result));
    else
        r->is_full = store_facts(r->store)->applied_index < op->entries[op->n - 1].index;
    rlog_read_close(op);
    read_next(r);
}

static void on_log_closed(struct rlog_close *op)
{
    struct refounder *r = CONTAINER_OF(op, struct refounder, closing);
    r->log = NULL;
    if (r->is_refused)
        end(r, r->is_done);
    else if (r->is_full)
        no_room(r);
    else if (r->unread.text[0] != '\0' && uuid_is_zero(store_facts(r->store)->cluster_id))
        fail(r, &r->unread); /* nothing at all would be kept */
    else if (r->opts.has_asked_brokers)
        found(r);
    else
        ask_brokers(r);
}

static void on_caught_up(void *owner, enum status result, const struct err *err)
{
    struct refounder *r = owner;
    uint32_t term = term_above(r, r->state.replica_id); /* the merge may have raised it */
    if (term > r->term) r->term = term;
    if (result == STATUS_DISK_FULL)
        no_room(r);
    else if (result == STATUS_UNREACHABLE)
        refuse_without_brokers(r, err);
    else if (result != STATUS_OK)
        fail(r, err);
    else
        found(r);
}

static void ask_brokers(struct refounder *r)
{
    r->catch_up = catch_up_start(&(struct catch_up_opts){ .env = r->env,
                                                          .account = &r->node.account,
                                                          .self = &r->node.identity,
                                                          .store = r->store,
                                                          .is_forced = r->opts.is_forced,
                                                          .cb = on_caught_up,
                                                          .owner = r });
}

/* ---- 6: the new group ---- */

static bool lacks_brokers(const struct refounder *r)
{
    return r->catch_up != NULL ? catch_up_lacks_brokers(r->catch_up) : r->opts.lacks_brokers;
}

static enum status found_tables(struct refounder *r)
{
    const struct founding_member *self = &r->state.members[0];
    struct refound x = { .node_id = self->node_id,
                         .replica_id = self->replica_id,
                         .folder_id = self->folder_id,
                         .host = self->at.host,
                         .port = self->at.port,
                         .term = r->term,
                         .cluster_id = r->state.cluster,
                         .feature_level = r->state.feature_level,
                         .chance = draw(r, REFOUND_MISSED_MAX),
                         .pauses_retention = lacks_brokers(r) };
    if (!refound_is_done(r->store, x.replica_id)) r->version = store_facts(r->store)->version;
    return refound_tables(r->store, &x);
}

static struct rlog_id id_of(const struct refounder *r)
{
    return (struct rlog_id){ .cluster_id = r->state.cluster,
                             .raft_group = METADATA_RAFT_GROUP,
                             .replica_id = r->state.replica_id };
}

/* All that it had is in the tables, or somebody may yet get more out of it. */
static enum status put_log_away(struct refounder *r)
{
    char aside[sizeof r->folder + 8];
    snprintf(aside, sizeof aside, "%s.unread", r->folder);
    bool was_read =
        r->version != 0 && r->unread.text[0] == '\0'; /* by this try: of another nobody knows */
    if (was_read) return rlog_remove(r->env, r->folder);
    if (env_path_exists(r->env, aside) == STATUS_OK) (void)rlog_remove(r->env, aside);
    return env_path_rename(r->env, r->folder, aside);
}

static enum status found_log(struct refounder *r, struct err *err)
{
    const struct store_facts *facts = store_facts(r->store);
    struct rlog_id id = id_of(r), found = { .replica_id = 0 };
    enum status s = STATUS_OK;
    bool is_old =
        rlog_identify(r->env, r->folder, &found) != STATUS_OK || found.replica_id != id.replica_id;
    if (is_old && env_path_exists(r->env, r->folder) == STATUS_OK) s = put_log_away(r);
    if (s != STATUS_OK) err_set(err, "%s: %s", r->folder, status_text(s));
    if (s == STATUS_OK)
        s = replica_refound_folder(r->env, r->folder, &id, r->opts.config->node_id,
                                   facts->applied_index, facts->applied_term, err);
    return s;
}

static void found(struct refounder *r)
{
    struct err err = { { 0 } };
    enum status s = found_tables(r);
    if (s == STATUS_OK) s = found_log(r, &err);
    if (s == STATUS_DISK_FULL)
        no_room(r);
    else if (s != STATUS_OK)
        fail(r, &err);
    else
        hard_state_put(host_shard(r->node.host)->hard_state, METADATA_RAFT_GROUP,
                       r->state.replica_id,
                       (struct hard_state_value){ .term = store_facts(r->store)->applied_term },
                       &r->promise, on_promised);
}

/* ---- 7 ---- */

static size_t topics(struct refounder *r)
{
    struct topic_rows rows = { .n = 0 };
    struct arena arena;
    arena_init(&arena, MIB(256));
    (void)query_topics(r->store, &arena, &rows);
    arena_close(&arena);
    return rows.n;
}

const char refounder_pause_notice[] =
    "Retention is paused, because the brokers that did not respond may have known a longer one. "
    "Check the topics'\nsettings, then run `flotilla cluster config --unset " RETENTION_PAUSED_ROW
    "`.\n";

static void say_done(struct refounder *r)
{
    char cluster[UUID_TEXT_SIZE], kept[64] = "";
    uuid_to_text(r->state.cluster, cluster);
    if (r->version != 0)
        snprintf(kept, sizeof kept, " up to version %llu", (unsigned long long)r->version);
    say(r,
        "Controller %d is now the only controller of cluster %s.\n\n"
        "Kept: the metadata%s (topics: %zu). No partition was changed.\n",
        r->opts.config->node_id, cluster, kept, topics(r));
    if (r->unread.text[0] != '\0')
        say(r,
            "Not kept: the last entries of its log, which could not be read. The log "
            "was moved to metadata.unread. The error was: %s\n",
            r->unread.text);
    if (r->catch_up != NULL) say(r, "%s", catch_up_report(r->catch_up));
    if (refound_has_paused_retention(r->store)) say(r, "%s", refounder_pause_notice);
    say(r, "\nNext: start this controller without --recover. Then start the other "
           "controllers with EMPTY data\n"
           "directories, never with their old ones, and run `flotilla controller add "
           "ID@HOST:PORT` for each.\n");
}

/* The recovered directory is the last copy, whatever the brokers have seen of it before. */
static enum status accept_directory(struct refounder *r, struct err *err)
{
    struct directory_verdict v;
    (void)verdict_read(&r->node.identity, &v);
    v.decision = HELLO_DECISION_ACCEPT;
    enum status s = verdict_write(&r->node.identity, &v);
    if (s != STATUS_OK) err_set(err, "%s/verdict: %s", r->opts.config->data, status_text(s));
    return s;
}

static void on_promised(struct hard_state_put *put)
{
    struct refounder *r = CONTAINER_OF(put, struct refounder, promise);
    struct founding_state next = r->state;
    struct err err = { { 0 } };
    next.phase = FOUNDING_STARTED;
    enum status s = accept_directory(r, &err);
    if (s == STATUS_OK) s = founding_file_write(r->env, r->opts.config->data, &next, &err);
    if (s == STATUS_DISK_FULL)
        no_room(r);
    else if (s != STATUS_OK)
        fail(r, &err);
    if (s != STATUS_OK) return;
    say_done(r);
    end(r, true);
}
