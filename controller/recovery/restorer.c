/* A restore has these steps:
 *
 * 1. Read or download the backup, verify it, and load it into a staging database in the empty data directory.
 * 2. Ask the other controllers. If one still has the cluster's metadata, stop.
 * 3. Ask the brokers for their cached metadata. If it names further controllers, repeat step 2.
 *    Then merge the newest into the staging database.
 * 4. Mark the directory as being recovered, and rename the staging database into place.
 * 5. Finish as --recover does: a new Raft group with a term and ids above all earlier ones.
 *
 * Without a backup, the staging database starts empty. Step 3 then comes before step 2, because only
 * the brokers know the cluster's id. If the bucket then has a backup of that cluster, it replaces the
 * empty database before the merge, because brokers keep no schemas.
 *
 * After a failure or a crash before step 4, the restore can simply be repeated. From step 4 on, the
 * controller refuses a normal start, and a repeated restore continues the first one. */
#include "controller/recovery/restorer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/base/text.h"
#include "common/security/access.h"
#include "common/security/backup_cipher.h"
#include "common/storage/durable.h"
#include "controller/bootstrap/founding_file.h"
#include "controller/recovery/backup_download.h"
#include "controller/recovery/inquiry.h"
#include "controller/recovery/refounder.h"
#include "controller/recovery/survey.h"
#include "controller/state/backup.h"
#include "controller/state/image.h"
#include "controller/state/merge_image.h"
#include "controller/state/refound.h"
#include "controller/state/snapshot.h"

/* Those of the configuration, of the backup and of the brokers' metadata. */
enum { PEERS_MAX = LIMIT_CONTROLLERS + (2 * FOUNDING_MEMBERS_MAX) };

struct restorer {
    struct restorer_opts opts;
    struct env *env;
    struct account account;
    struct identity identity;
    bool is_identity_open;
    char staging_path[STORAGE_PATH_SIZE], database_path[STORAGE_PATH_SIZE];
    struct store *staging;
    struct arena arena;
    /* Only the cluster's id, the version and the nodes. Without a backup, only the first broker. */
    struct cluster_image backup;
    bool has_opened_backup;
    bool lacks_secrets;      /* the backup was made for a bucket, without a key */
    bool lacks_access_keys;  /* it is not encrypted, and the cluster had some */
    uint64_t access_version; /* of the backup */
    struct inquiry_peer peers[PEERS_MAX];
    size_t peers_n;
    struct backup_download *download;
    struct inquiry *inquiry;
    struct survey *survey;
    struct refounder *refounder;
    struct text report;
    struct err err;
    struct env_deferred next;
};

static void close_directory(struct restorer *r)
{
    store_close(r->staging);
    r->staging = NULL;
    if (r->is_identity_open) identity_close(&r->identity);
    r->is_identity_open = false;
}

static void on_failed(struct env_deferred *d)
{
    struct restorer *r = CONTAINER_OF(d, struct restorer, next);
    char text[sizeof r->err.text + 192];
    bool suggests_older = r->download != NULL && r->survey == NULL && !r->has_opened_backup;
    if (r->staging != NULL) {
        store_close(r->staging);
        r->staging = NULL;
        backup_remove(r->env, r->staging_path);
    }
    close_directory(r);
    snprintf(text, sizeof text, "Cannot restore: %s.\n%s", r->err.text,
             suggests_older
                 ? "--verify-bucket lists the older backups, and --backup TIME chooses one.\n"
                 : "");
    r->opts.on_done(r->opts.owner, false, text);
}

/* r->err has the reason. */
static void fail(struct restorer *r)
{
    env_defer(r->env, &r->next, on_failed);
}

/* ---- 5 ---- */

static void report_next_steps(struct restorer *r)
{
    const struct config_controller *o = r->opts.config;
    char address[LIMIT_ADDRESS];
    for (const struct inquiry_peer *p = r->peers; p < r->peers + r->peers_n; p++)
        if (p->is_foreign)
            text_add(&r->report,
                     "Warning: controller %d at %s runs another cluster. If that was "
                     "bootstrapped by mistake, stop the controller and empty its data "
                     "directory.\n",
                     p->node_id, host_port_text(p->at.host, p->at.port, address));
    text_add(&r->report, "\nNext, start this controller as usual. Running brokers reconnect "
                         "by themselves.\n");
    if (o->controllers.count <= 1) return;
    text_add(&r->report, "Then start the other controllers with empty data directories, and "
                         "run:\n");
    for (size_t i = 0; i < o->controllers.count; i++)
        if (o->controllers.item[i].node_id != o->node_id)
            text_add(&r->report, "  flotilla controller add %s --wait\n",
                     config_controller_address_text(&o->controllers.item[i], address));
}

/* A restore that continues an interrupted one has no survey. */
static bool lacks_brokers(const struct restorer *r)
{
    return r->opts.is_forced &&
           (r->survey == NULL || !survey_has_majority(survey_result(r->survey)));
}

static void on_refounded(void *owner, bool is_done, const char *refounder_text)
{
    struct restorer *r = owner;
    if (lacks_brokers(r)) text_add(&r->report, "%s", refounder_pause_notice);
    text_add(&r->report, "Controller %d is now the only controller of the cluster.\n",
             r->opts.config->node_id);
    report_next_steps(r);
    char *text = text_take(&r->report);
    r->opts.on_done(r->opts.owner, is_done, is_done ? text : refounder_text);
    free(text);
}

static void refound(struct restorer *r)
{
    if (env_path_exists(r->env, r->staging_path) == STATUS_OK) {
        enum status s = durable_rename(r->env, r->staging_path, r->database_path);
        if (s != STATUS_OK) {
            err_set(&r->err, "%s: %s", r->database_path, status_text(s));
            fail(r);
            return;
        }
        durable_sync_folder(r->env, r->opts.config->data);
    }
    close_directory(r);
    r->refounder = refounder_start(&(struct refounder_opts){ .env = r->env,
                                                             .config = r->opts.config,
                                                             .has_asked_brokers = true,
                                                             .lacks_brokers = lacks_brokers(r),
                                                             .on_done = on_refounded,
                                                             .owner = r });
}

/* ---- 4 ---- */

static enum status mark_directory(struct restorer *r)
{
    const struct config_controller *o = r->opts.config;
    uint64_t chance = 0;
    env_random(r->env, &chance, sizeof chance);
    struct founding_state state = {
        .phase = FOUNDING_REFOUNDING,
        .cluster = r->identity.cluster_id,
        .feature_level = store_feature_level(r->staging),
        .replica_id = refound_replica_id(r->staging, chance % REFOUND_MISSED_MAX),
        .members_n = 1,
    };
    state.members[0] = (struct founding_member){ .node_id = o->node_id,
                                                 .replica_id = state.replica_id,
                                                 .at.port = o->advertised.port,
                                                 .folder_id = r->identity.folder_id };
    snprintf(state.members[0].at.host, sizeof state.members[0].at.host, "%s", o->advertised.host);

    /* After the checkpoint the database file is complete without its WAL. */
    uint64_t index = 0;
    enum status s = snapshot_checkpoint(r->staging, &index);
    if (s != STATUS_OK) {
        err_set(&r->err, "%s: %s", r->staging_path, status_text(s));
        return s;
    }
    store_close(r->staging);
    r->staging = NULL;
    r->identity.cluster_id = (struct uuid){ { 0 } }; /* so far it was set only in memory */
    s = identity_set_cluster(&r->identity, state.cluster, &r->err);
    return s == STATUS_OK ? founding_file_write(r->env, o->data, &state, &r->err) : s;
}

/* ---- 3 ---- */

static void report_rebuilt(struct restorer *r, const struct cluster_image *image,
                           const struct merge_summary *m)
{
    char cluster[UUID_TEXT_SIZE];
    uuid_to_text(image->cluster_id, cluster);
    text_add(&r->report,
             "Rebuilt cluster %s from their metadata version %" PRIu64 ". Topics adopted "
             "with their records: %u.\n"
             "Repeat a rebalance, decommission or maintenance that was running.\n",
             cluster, image->version, m->topics_adopted);
    if (m->lacks_credentials)
        text_add(&r->report,
                 "Warning: passwords were not recovered, because brokers send them only "
                 "over TLS or loopback. If the cluster had users, create them again.\n");
}

static enum status merge(struct restorer *r, const struct survey_result *found)
{
    text_add(&r->report, "%u of %u brokers responded.\n", found->responded, found->brokers);
    if (found->responded < found->brokers)
        text_add(&r->report, "Not reached: %s.\n", found->silent.text);
    if (found->newest->version <= store_facts(r->staging)->version) {
        if (found->responded > 0)
            text_add(&r->report, "They know of no change after the backup.\n");
        return STATUS_OK;
    }
    struct merge_summary m;
    enum status s = merge_image(r->staging, found->newest, &m, &r->err);
    text_add(&r->report,
             "Brokers keep no schemas. If the built-in registry had any%s, import them "
             "with their old ids; see docs/reference/schema-registry.md.\n",
             r->opts.path != NULL ? " that the backup lacks" : "");
    if (r->opts.path == NULL) {
        report_rebuilt(r, found->newest, &m);
        return s;
    }
    text_add(&r->report,
             "Their metadata is newer (version %" PRIu64 ") and was merged. Topics adopted "
             "with their records: %u. Topics deleted since the backup: %u.\n",
             found->newest->version, m.topics_adopted, m.topics_deleted);
    if (m.operations_cancelled > 0)
        text_add(&r->report,
                 "Operations that ran at the time of the backup were cancelled: %u. Repeat a "
                 "rebalance, decommission or maintenance that is still needed.\n",
                 m.operations_cancelled);
    if (m.lacks_credentials && !r->lacks_secrets)
        text_add(&r->report, "Users and passwords are those of the backup, because brokers "
                             "send them only over TLS or loopback.\n");
    return s;
}

static enum status recover_secrets(struct restorer *r, const struct survey_result *found)
{
    bool are_merged = false;
    if (!r->lacks_secrets) return STATUS_OK;
    enum status s = merge_credentials(r->staging, found->newest, &are_merged, &r->err);
    text_add(&r->report, "%s If a mirror cannot log in, give it its password or key again.\n",
             are_merged ? "The backup has no passwords, so the users are those of the brokers."
                        : "Warning: the backup has no passwords, and no broker sent any. If "
                          "the cluster had users, create them again.");
    return s;
}

static enum status recover_access_keys(struct restorer *r, const struct survey_result *found)
{
    bool are_merged = false;
    if (!r->lacks_access_keys) return STATUS_OK;
    enum status s =
        merge_access_keys(r->staging, found->newest, r->access_version, &are_merged, &r->err);
    text_add(
        &r->report, "%s\n",
        are_merged
            ? "The access keys are those of the brokers."
            : "Warning: the backup has no access keys, and no broker sent current ones. Add them again with flotilla user key create --id.");
    return s;
}

static bool inquire(struct restorer *r, const struct cluster_image *image);
static void download(struct restorer *r);

static void use_survey(struct restorer *r)
{
    const struct survey_result *found = survey_result(r->survey);
    if (found->brokers == 0 && !r->opts.is_forced) {
        err_set(&r->err, "the backup lists no broker, so topics created after it cannot be "
                         "adopted. Use a later backup, or add --force to accept that");
        fail(r);
    } else if (!survey_has_majority(found) && !r->opts.is_forced) {
        err_set(&r->err,
                "only %u of %u brokers responded, so the latest changes could be lost. "
                "Start the brokers, or add --force to accept that. Not reached: %.300s",
                found->responded, found->brokers, found->silent.text);
        fail(r);
    } else if (r->opts.path == NULL && r->download == NULL &&
               config_remote_is_set(&r->opts.config->remote)) {
        download(r);
    } else if (merge(r, found) != STATUS_OK || recover_secrets(r, found) != STATUS_OK ||
               recover_access_keys(r, found) != STATUS_OK || mark_directory(r) != STATUS_OK) {
        fail(r);
    } else {
        refound(r);
    }
}

static void on_surveyed(void *owner)
{
    struct restorer *r = owner;
    const struct survey_result *found = survey_result(r->survey);
    if (r->opts.path == NULL && found->newest == &r->backup) {
        err_set(&r->err,
                "no metadata came from %.300s. Give the node id and the control listener of a "
                "running broker",
                found->silent.text);
        fail(r);
    } else if (!inquire(r, found->newest)) {
        use_survey(r);
    }
}

static void survey(struct restorer *r)
{
    r->survey = survey_start(&(struct survey_opts){ .env = r->env,
                                                    .account = &r->account,
                                                    .self = &r->identity,
                                                    .backup = &r->backup,
                                                    .cb = on_surveyed,
                                                    .owner = r });
}

/* ---- 2 ---- */

static void on_inquired(void *owner)
{
    struct restorer *r = owner;
    for (size_t i = 0; i < r->peers_n; i++) {
        if (!r->peers[i].has_answered) continue;
        char address[LIMIT_ADDRESS];
        host_port_text(r->peers[i].at.host, r->peers[i].at.port, address);
        err_set(&r->err,
                "controller %d at %s still has this cluster's metadata. Add this controller with "
                "`flotilla controller add`, or, if that one has no quorum, run --recover there",
                r->peers[i].node_id, address);
        fail(r);
        return;
    }
    if (r->survey != NULL)
        use_survey(r);
    else
        survey(r);
}

static void add_peer(struct restorer *r, int32_t node_id, struct slice host, uint16_t port)
{
    const struct config_address *own = &r->opts.config->advertised;
    if (r->peers_n == PEERS_MAX || (slice_equal_text(host, own->host) && port == own->port)) return;
    for (const struct inquiry_peer *p = r->peers; p < r->peers + r->peers_n; p++)
        if (p->node_id == node_id && p->at.port == port && slice_equal_text(host, p->at.host))
            return;
    struct inquiry_peer *p = &r->peers[r->peers_n++];
    *p = (struct inquiry_peer){ .node_id = node_id, .at.port = port };
    slice_to_text(host, p->at.host, sizeof p->at.host);
}

/* Returns false if an earlier inquiry has asked all controllers that `image` names. */
static bool inquire(struct restorer *r, const struct cluster_image *image)
{
    size_t asked = r->peers_n;
    const struct config_controllers *configured = &r->opts.config->controllers;
    const struct controller_member_array *listed = &image->controllers;
    for (size_t i = 0; i < configured->count; i++)
        add_peer(r, configured->item[i].node_id, slice_of_text(configured->item[i].address.host),
                 configured->item[i].address.port);
    for (uint32_t i = 0; i < listed->n; i++)
        add_peer(r, listed->at[i].node_id, listed->at[i].host, listed->at[i].port);
    if (r->inquiry != NULL && r->peers_n == asked) return false;
    inquiry_free(r->inquiry);
    r->inquiry = inquiry_start(&(struct inquiry_opts){ .env = r->env,
                                                       .account = &r->account,
                                                       .cluster = r->identity.cluster_id,
                                                       .peers = r->peers,
                                                       .peers_n = r->peers_n,
                                                       .cb = on_inquired,
                                                       .owner = r });
    return true;
}

/* ---- 1 ---- */

static enum status open_backup(struct restorer *r, struct buf *stored, struct buf **file,
                               struct backup_body *body)
{
    const char *key_file = r->opts.config->remote.backup_key_file;
    enum status s = r->download != NULL
                        ? backup_decrypt_object(r->env, key_file, stored, file, &r->err)
                        : backup_decrypt(r->env, key_file, stored, file, &r->err);
    if (s == STATUS_OK) s = backup_file_decode(buf_slice(*file), body, &r->err);
    if (s != STATUS_OK) err_wrap(&r->err, "%s", r->opts.path);
    r->has_opened_backup = s == STATUS_OK;
    return s;
}

/* A zero cluster id stands for any cluster. */
static enum status open_directory(struct restorer *r, struct uuid cluster_id, bool *is_resumed)
{
    const struct config_controller *o = r->opts.config;
    struct process_id self = { .node_id = o->node_id, .role = PROCESS_CONTROLLER };
    struct founding_state state;
    enum status s = identity_open(r->env, o->data, self, &r->identity, &r->err);
    r->is_identity_open = s == STATUS_OK;
    if (s == STATUS_OK) s = founding_file_read(r->env, o->data, &state, &r->err);
    if (s != STATUS_OK) return s;
    if (uuid_is_zero(cluster_id)) cluster_id = r->identity.cluster_id;
    bool is_foreign =
        !uuid_is_zero(r->identity.cluster_id) && !uuid_equal(r->identity.cluster_id, cluster_id);
    *is_resumed = state.phase == FOUNDING_REFOUNDING && !is_foreign;
    if (*is_resumed) return STATUS_OK;
    if (is_foreign || state.phase != FOUNDING_EMPTY ||
        env_path_exists(r->env, r->database_path) != STATUS_NOT_FOUND) {
        err_set(&r->err,
                "%s holds a controller's data. If that is the brokers' cluster and is intact, use "
                "it, with --recover if the other controllers are lost. If it is corrupt, or a new "
                "cluster that was bootstrapped by mistake, move it away first",
                o->data);
        return STATUS_EXISTS;
    }
    r->identity.cluster_id = cluster_id;
    r->identity.port = o->advertised.port;
    snprintf(r->identity.host, sizeof r->identity.host, "%s", o->advertised.host);
    return STATUS_OK;
}

static enum status load(struct restorer *r, const struct backup_body *body)
{
    enum status s = backup_load(r->env, body, r->staging_path, &r->staging, &r->err);
    if (s != STATUS_OK) return s;

    cluster_image_init(&r->backup);
    r->backup.cluster_id = body->cluster_id;
    r->backup.version = store_facts(r->staging)->version;
    s = image_add_nodes(r->staging, &r->arena, &(struct image_live){ 0 }, &r->backup);
    if (s != STATUS_OK) err_set(&r->err, "%s: %s", r->opts.path, status_text(s));
    char cluster[UUID_TEXT_SIZE];
    uuid_to_text(body->cluster_id, cluster);
    text_add(&r->report, "Restored cluster %s from metadata version %" PRIu64 ".\n", cluster,
             r->backup.version);
    r->lacks_secrets = body->lacks_secrets;
    r->lacks_access_keys = body->lacks_access_keys;
    r->access_version = access_version(store_access(r->staging));
    if (r->lacks_secrets || r->lacks_access_keys)
        r->backup.version = 0; /* so that the survey returns a broker's metadata */
    return s;
}

static enum status load_nothing(struct restorer *r)
{
    const struct config_controller_address *first = &r->opts.broker;
    cluster_image_init(&r->backup);
    bool fits = cluster_image_broker_array_init(&r->backup.brokers, &r->arena, 1) &&
                listener_address_array_init(&r->backup.brokers.at->listeners, &r->arena, 1);
    ASSERT(fits);
    struct cluster_image_broker *b = r->backup.brokers.at;
    b->node_id = first->node_id;
    b->state = CLUSTER_IMAGE_BROKER_STATE_ACTIVE;
    b->listeners.at->name = slice_of_text("control");
    b->listeners.at->host = slice_of_text(first->address.host);
    b->listeners.at->port = first->address.port;
    backup_remove(r->env, r->staging_path);
    return store_open(r->env, r->staging_path, &r->staging, &r->err);
}

/* `stored` is NULL without a backup. */
static void begin(struct restorer *r, struct buf *stored)
{
    struct buf *file = NULL;
    struct backup_body body = { 0 };
    bool has_backup = stored != NULL, is_resumed = false;
    enum status s = has_backup ? open_backup(r, stored, &file, &body) : STATUS_OK;
    if (s == STATUS_OK) s = open_directory(r, body.cluster_id, &is_resumed);
    if (s == STATUS_OK && !is_resumed) s = has_backup ? load(r, &body) : load_nothing(r);
    buf_unref(file);
    if (s != STATUS_OK)
        fail(r);
    else if (is_resumed)
        refound(r);
    else if (has_backup)
        (void)inquire(r, &r->backup);
    else
        survey(r);
}

static void on_backup_read(void *owner, struct buf *stored, const char *why)
{
    struct restorer *r = owner;
    if (stored != NULL) {
        begin(r, stored);
        return;
    }
    err_set(&r->err, "%s: %s", r->opts.path, why);
    fail(r);
}

static void read_file(struct restorer *r)
{
    struct buf *stored = NULL;
    enum status s = durable_read(r->env, r->opts.path, LIMIT_BACKUP_BYTES + KIB(1), &stored);
    on_backup_read(r, s == STATUS_OK ? stored : NULL, status_text(s));
    buf_unref(stored);
}

/* A backup of another cluster, or of another history of this one, is left out. */
static void add_backup_to_survey(struct restorer *r, struct buf *stored, const char *why)
{
    const struct cluster_image *image = survey_result(r->survey)->newest;
    struct buf *file = NULL;
    struct backup_body body = { 0 };
    bool is_readable = stored != NULL && open_backup(r, stored, &file, &body) == STATUS_OK;
    bool fits = is_readable && uuid_equal(body.cluster_id, image->cluster_id) &&
                (image->version <= body.version || image->version > body.applied_index);
    enum status s = STATUS_OK;
    if (fits) {
        store_close(r->staging);
        s = load(r, &body);
    } else if (!is_readable && !backup_download_is_missing(r->download) && !r->opts.is_forced) {
        s = STATUS_IO;
        err_set(&r->err,
                "only the bucket has the schemas, and its backup cannot be read: %.300s. Use "
                "--restore-from-bucket with an older --backup, or add --force to lose them",
                why);
    } else {
        r->opts.path = NULL;
    }
    buf_unref(file);
    if (s == STATUS_OK)
        use_survey(r);
    else
        fail(r);
}

static void on_downloaded(void *owner, const char *key, struct buf *stored, const char *why)
{
    struct restorer *r = owner;
    char location[CONFIG_REMOTE_LOCATION_SIZE];
    config_remote_location(&r->opts.config->remote, location);
    r->opts.path = arena_printf(&r->arena, "%s/%s", location, key);
    if (stored != NULL) text_add(&r->report, "Read %s.\n", r->opts.path);
    if (r->survey != NULL)
        add_backup_to_survey(r, stored, why);
    else
        on_backup_read(r, stored, why);
}

static void download(struct restorer *r)
{
    const struct config_remote *remote = &r->opts.config->remote;
    if (!config_remote_is_set(remote)) {
        err_set(&r->err, "the configuration has no remote.bucket");
        fail(r);
        return;
    }
    r->download = backup_download_start(r->env, remote, r->opts.backup_ms, on_downloaded, r);
}

struct restorer *restorer_start(const struct restorer_opts *opts)
{
    struct restorer *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->opts = *opts;
    r->env = opts->env;
    account_init(&r->account, (size_t)opts->config->memory_bytes);
    arena_init(&r->arena, LIMIT_REQUEST_ARENA_BYTES);
    path_join(r->staging_path, opts->config->data, "restore.db");
    path_join(r->database_path, opts->config->data, "metadata.db");

    if (opts->is_backup_in_bucket)
        download(r);
    else if (opts->path != NULL)
        read_file(r);
    else
        begin(r, NULL);
    return r;
}

void restorer_free(struct restorer *r)
{
    if (r->refounder != NULL) refounder_free(r->refounder);
    backup_download_free(r->download);
    survey_free(r->survey);
    inquiry_free(r->inquiry);
    if (r->staging != NULL) store_end(r->staging);
    close_directory(r);
    free(text_take(&r->report));
    arena_close(&r->arena);
    free(r);
}
