/* Runs on the leading controller of a cluster with a bucket. It keeps a backup of the metadata there,
 * and restores a lost cluster or single topics. It remembers nothing that another leader would need.
 *
 * Owned by struct controller and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_CLUSTER_RESTORE_H
#define FLOTILLA_CONTROLLER_RESTORE_CLUSTER_RESTORE_H

#include "controller/reconcile/reconciler.h"
#include "controller/remote/broker_buckets.h"
#include "proto/gen/restore_cluster.h"

struct cluster_restore;
struct config_controller;
struct metadata_uploader;
struct remote_purger;

struct cluster_restore_opts {
    struct env *env;
    struct node *node; /* has a bucket */
    const struct config_controller *config;
    struct metadata_group *metadata;
    struct sessions *sessions;
    struct reconciler *reconciler;
    const struct broker_buckets *broker_buckets;
    const struct remote_purger *purger;
};

struct cluster_restore *cluster_restore_new(const struct cluster_restore_opts *opts);
/* These four accept NULL. Call cluster_restore_follow before cluster_restore_free. */
void cluster_restore_lead(struct cluster_restore *r);
void cluster_restore_follow(struct cluster_restore *r);
void cluster_restore_on_change(struct cluster_restore *r); /* of the metadata, also on a follower */
void cluster_restore_free(struct cluster_restore *r);

struct metadata_uploader *cluster_restore_uploader(const struct cluster_restore *r);

/* One RestoreCluster request. The results borrow until the next event-loop iteration. */
struct restore_call {
    const struct restore_cluster_request *request;
    struct arena arena; /* without a limit */
    struct restore_cluster_response response;
    struct metadata_command command; /* begins the restore, if the preview has no obstacle */
    struct err err;                  /* the cause of any result but OK */
};
/* Sets the results. Unless a restore runs, `preview` reads the bucket, and so does `start` if none
 * has run. */
enum status cluster_restore_describe(struct cluster_restore *r, struct restore_call *call);
/* What a running restore is doing, and why the last backup of the metadata failed. Each is "" if
 * there is nothing to say. */
const char *cluster_restore_detail(const struct cluster_restore *r);
const char *cluster_restore_backup_error(const struct cluster_restore *r);

#endif
