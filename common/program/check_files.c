#include "common/program/check_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv.h"
#include "common/net/http_credentials.h"
#include "common/oauth/oauth.h"
#include "common/program/cloud_access.h"
#include "common/program/reloader.h"
#include "common/security/backup_cipher.h"
#include "common/tls/tls.h"

static void print_warning(void *program, const char *text)
{
    fprintf(stderr, "%s: warning: %s\n", config_program_name(*(enum config_program *)program),
            text);
}

static enum status check_tls(struct env *env, enum config_program program,
                             const struct config *config, struct err *err)
{
    struct tls_settings *settings = malloc(sizeof *settings);
    ASSERT(settings != NULL);
    reloader_tls_settings(program, config, settings);
    enum status s = tls_check(env, settings, print_warning, &program, err);
    free(settings);
    return s;
}

static enum status check_http(struct env *env, const struct config_security *security,
                              struct err *err)
{
    struct http_credentials credentials;
    struct http_paths paths =
        http_paths_of((struct http_files){ .cert = security->http_tls.cert,
                                           .key = security->http_tls.key,
                                           .token = security->http_token_file });
    enum status s = http_credentials_read(env, &paths, &credentials, err);
    http_credentials_close(&credentials);
    if (s != STATUS_OK) err_wrap(err, "http");
    return s;
}

bool check_files(enum config_program program, const struct config *config)
{
    const struct config_security *security = config_security(config);
    const struct config_address *http =
        program == CONFIG_BROKER ? &config_broker(config)->http : &config_controller(config)->http;
    struct env_uv *uv = env_uv_new(&(struct env_uv_opts){ .trace_level_min = TRACE_ERROR });
    struct env *env = env_uv_env(uv);
    struct err err;
    enum status s = check_tls(env, program, config, &err);
    if (s == STATUS_OK && config_address_is_set(http)) s = check_http(env, security, &err);
    if (s == STATUS_OK && security->oauth.jwks[0] != '\0')
        s = oauth_check(env, security->oauth.jwks, security->oauth.jwks_ca, &err);
    struct cloud_access cloud = { .env = env, .config = config, .environment = environ };
    if (s == STATUS_OK) s = cloud_access_check(&cloud, &err);
    const char *key_file = config_remote(config)->backup_key_file;
    if (s == STATUS_OK && program == CONFIG_CONTROLLER && key_file[0] != '\0')
        s = backup_key_check(env, key_file, &err);
    env_uv_free(uv);
    if (s != STATUS_OK) fprintf(stderr, "%s: %s\n", config_program_name(program), err.text);
    return s == STATUS_OK;
}
