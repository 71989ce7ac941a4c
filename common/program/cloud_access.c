#include "common/program/cloud_access.h"

#include "common/config/url.h"
#include "common/s3/identity_store.h"
#include "common/s3/s3_store.h"
#include "common/tls/pem.h"

static bool read_cas(struct env *env, const char *path, struct cloud_identity *identity,
                     struct err *err)
{
    if (path[0] == '\0') return true;
    STACK_OF(X509) *cas = pem_read_certificates(env, path, err);
    if (cas == NULL) return false;
    struct small_file pem = pem_certificates_text(NULL, cas);
    identity->cas = cloud_identity_keep(identity, slice_of(pem.text, pem.size_bytes));
    small_file_close(&pem);
    pem_free_certificates(cas);
    return true;
}

static enum status open_cache(struct cloud_access *a, const struct aws_identity_opts *opts,
                              struct credential_cache **out, struct err *err)
{
    if (opts->config->source == CONFIG_IDENTITY_NONE) return STATUS_OK;
    struct cloud_identity *identity = aws_identity_new(opts, err);
    if (identity == NULL) return STATUS_INVALID;
    if (!read_cas(a->env, opts->config->ca, identity, err)) {
        err_wrap(err, "%s.ca", opts->section);
        cloud_identity_free(identity);
        return STATUS_INVALID;
    }
    *out = credential_cache_new(&a->cloud.http, identity);
    return STATUS_OK;
}

enum status cloud_access_open_bucket(struct cloud_access *a, struct err *err)
{
    const struct config_remote *remote = config_remote(a->config);
    struct config_url store;
    a->cloud.http = http_client_of_curl(a->env);
    if (!config_remote_is_set(remote)) return STATUS_OK;
    const struct aws_identity_opts opts = {
        .config = &remote->identity,
        .section = "remote.identity",
        .environment = a->environment,
        .region = remote->region,
        .proxy = remote->proxy,
        .is_outside_amazon = !config_url_parse(slice_of_text(remote->endpoint), &store) ||
                             !aws_host_is_amazons(store.address.host),
        .allows_cleartext = remote->insecure,
    };
    enum status s = s3_store_open(a->env, remote, &a->s3, err);
    if (s == STATUS_OK) s = open_cache(a, &opts, &a->bucket_credentials, err);
    if (a->bucket_credentials != NULL)
        a->identity_store = identity_store_new(a->env, a->s3, a->bucket_credentials);
    a->env->object_store = a->identity_store != NULL ? a->identity_store : a->s3;
    return s;
}

enum status cloud_access_open(struct cloud_access *a, struct err *err)
{
    const struct config_mirror *mirror = config_mirror(a->config);
    const struct aws_identity_opts opts = { .config = &mirror->identity,
                                            .section = "mirror.identity",
                                            .environment = a->environment,
                                            .proxy = mirror->proxy };
    enum status s = cloud_access_open_bucket(a, err);
    if (s != STATUS_OK) return s;
    a->cloud.proxy = mirror->proxy;
    a->cloud.msk_hosts = mirror->iam_hosts;
    a->env->cloud = &a->cloud;
    if (mirror->credentials_file[0] == '\0') return open_cache(a, &opts, &a->cloud.msk, err);
    a->cloud.msk =
        credential_cache_new(&a->cloud.http, aws_identity_of_file(mirror->credentials_file));
    return STATUS_OK;
}

void cloud_access_close(struct cloud_access *a)
{
    a->env->object_store = NULL;
    a->env->cloud = NULL;
    identity_store_free(a->identity_store);
    s3_store_free(a->s3);
    credential_cache_free(a->bucket_credentials);
    credential_cache_free(a->cloud.msk);
}

static enum status check_cache(struct credential_cache *cache, const char *name, struct err *err)
{
    enum status s = cache != NULL ? credential_cache_check(cache, err) : STATUS_OK;
    if (s != STATUS_OK) err_wrap(err, "%s", name);
    return s;
}

enum status cloud_access_check(struct cloud_access *a, struct err *err)
{
    enum status s = cloud_access_open(a, err);
    if (s == STATUS_OK && a->s3 != NULL) s = s3_store_check(a->env, config_remote(a->config), err);
    if (s == STATUS_OK) s = check_cache(a->bucket_credentials, "remote.identity", err);
    if (s == STATUS_OK) s = check_cache(a->cloud.msk, "mirror", err);
    cloud_access_close(a);
    return s;
}
