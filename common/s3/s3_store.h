/* The object store of real processes: S3 over libcurl, with one job for each attempt.
 *
 * It connects only to the configured endpoint or proxy, and follows no redirect. Unless an attempt
 * brings credentials (identity_store.h), it reads remote.credentials_file for every request.
 *
 * Owned by the program's main function, and used only on the event loop. */
#ifndef FLOTILLA_S3_S3_STORE_H
#define FLOTILLA_S3_S3_STORE_H

#include "common/config/remote.h"
#include "common/remote/object_store.h"

/* Fails if libcurl or remote.ca cannot be loaded. Bad credentials only fail the requests, so that
 * they do not keep a broker from serving its local records. `config` must outlive the store. */
enum status s3_store_open(struct env *env, const struct config_remote *config,
                          struct object_store **out, struct err *err);
/* No attempt may be running. Accepts NULL. */
void s3_store_free(struct object_store *store);

/* For --check-config. It also reads the credentials, but sends no request. */
enum status s3_store_check(struct env *env, const struct config_remote *config, struct err *err);

#endif
