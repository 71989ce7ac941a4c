#include "controller/cli/commands/mirror/source_options.h"

#include "common/config/client_properties.h"
#include "common/tls/keystore.h"
#include "controller/cli/client/certs.h"
#include "controller/cli/client/command_config.h"
#include "controller/cli/client/token_options.h"

/* The files whose bytes a source borrows while it is put together. */
struct source_files {
    struct client_properties properties;
    struct small_file ca, certificate, key, password;
};

bool source_options_are_given(const struct args *args)
{
    for (const struct option *o = shared_source_options; o->name != NULL; o++)
        if (args_has(args, o->name)) return true;
    return false;
}

static struct slice content_of(const struct small_file *file)
{
    return slice_of(file->text, file->size_bytes);
}

/* A store that an option names replaces the one of the properties file. */
static bool read_store(struct cli *cli, struct client_store store, const char *option,
                       enum keystore_part part, struct small_file *pem)
{
    struct err err;
    if (args_has(cli->args, option))
        store = (struct client_store){ .setting = arena_printf(&cli->arena, "--%s", option),
                                       .path = args_text(cli->args, option, NULL) };
    if (store.setting == NULL || command_config_read_store(cli, &store, part, pem, &err))
        return true;
    cli_fail(cli, CLI_USAGE, "%s: %s", store.setting, err.text);
    return false;
}

static bool read_tls(struct cli *cli, struct source_files *f, struct kafka_source *out)
{
    const struct args *args = cli->args;
    const struct client_properties *p = &f->properties;
    const char *key_option = args_has(args, "source-key") ? "source-key" : "source-cert";
    if (!read_store(cli, p->trust, "source-ca", KEYSTORE_TRUSTED, &f->ca) ||
        !read_store(cli, p->certificate, "source-cert", KEYSTORE_CERTIFICATES, &f->certificate) ||
        !read_store(cli, p->key, key_option, KEYSTORE_KEY, &f->key))
        return false;
    out->uses_tls = p->uses_tls || args_has(args, "source-tls") || args_has(args, "source-ca") ||
                    args_has(args, key_option);
    out->skips_host_check = p->skips_host_check;
    out->ca = content_of(&f->ca);
    out->certificate = content_of(&f->certificate);
    out->key = content_of(&f->key);
    return true;
}

static bool read_password(struct cli *cli, struct source_files *f, struct kafka_source *out)
{
    const char *path = args_text(cli->args, "source-password-file", NULL);
    struct err err;
    const struct client_properties *p = &f->properties;
    out->password =
        slice_of_text(mechanism_uses_token(out->mechanism) ? p->token.client_secret : p->password);
    if (path == NULL) return true;
    if (small_file_read(cli->opts->env, path, SMALL_FILE_SECRET, &f->password, &err) == STATUS_OK) {
        out->password = slice_of(f->password.text, strcspn(f->password.text, "\n"));
        if (out->password.n > 0) return true;
        err_set(&err, "the first line of %s is empty", path);
    }
    cli_fail(cli, CLI_USAGE, "--source-password-file: %s", err.text);
    return false;
}

static bool is_cleartext(const struct kafka_source *s)
{
    return !s->uses_tls && slice_equal_text(s->mechanism, "PLAIN");
}

static const char *login_mistake(const struct kafka_source *s)
{
    if (slice_equal_text(s->mechanism, MECHANISM_MSK_IAM)) return NULL;
    if (mechanism_uses_token(s->mechanism) && (s->token.url.n == 0 || s->user.n == 0))
        return "OAUTHBEARER needs --source-oauth-url, --source-user and --source-password-file";
    if (s->user.n == 0)
        return s->password.n > 0 || s->mechanism.n > 0
                   ? "--source-password-file and --source-mechanism need --source-user"
                   : NULL;
    if (s->password.n == 0) return "--source-user needs --source-password-file FILE";
    if (is_cleartext(s) && !s->allows_cleartext_password)
        return "PLAIN without TLS sends the password unencrypted; add --source-ca FILE or "
               "--source-tls, or accept the risk with --source-insecure-cleartext-password";
    return NULL;
}

static bool read_login(struct cli *cli, struct source_files *f, struct kafka_source *out)
{
    const struct args *args = cli->args;
    const struct client_properties *p = &f->properties;
    const char *mechanism = p->mechanism != NULL ? p->mechanism : p->mechanism_without_login;
    const struct token_options given = { .url = args_text(args, "source-oauth-url", NULL),
                                         .scope = args_text(args, "source-oauth-scope", NULL),
                                         .ca_path = args_text(args, "source-oauth-ca", NULL) };
    if (p->token.mechanism != NULL) mechanism = p->token.mechanism;
    if (given.url != NULL) mechanism = MECHANISM_OAUTH;
    out->mechanism = slice_of_text(args_text(args, "source-mechanism", mechanism));
    const char *user = mechanism_uses_token(out->mechanism) ? p->token.client_id : p->user;
    out->user = slice_of_text(args_text(args, "source-user", user));
    if (!token_options_read(cli, out->mechanism, &given, &p->token, &out->token)) return false;
    out->allows_cleartext_password = args_has(args, "source-insecure-cleartext-password");
    if (!read_password(cli, f, out)) return false;
    const char *mistake = login_mistake(out);
    if (mistake != NULL) cli_fail(cli, CLI_USAGE, "%s", mistake);
    return mistake == NULL;
}

static bool read_all(struct cli *cli, const char *address, const char *default_address,
                     struct source_files *f, struct kafka_source *out)
{
    struct err err;
    if (args_has(cli->args, "source-config") &&
        !command_config_read(cli, "source-config", "source-user",
                             args_text(cli->args, "source-config", NULL), &f->properties))
        return false;
    if (address == NULL) address = f->properties.bootstrap;
    if (address == NULL) address = default_address;
    if (address == NULL) {
        cli_fail(cli, CLI_USAGE,
                 "name the source as HOST:PORT, or with bootstrap.servers in --source-config FILE");
        return false;
    }
    out->bootstrap = slice_of_text(address);
    if (!read_tls(cli, f, out) || !read_login(cli, f, out)) return false;
    if (kafka_source_check(cli->opts->env, out, &err) == STATUS_OK) return true;
    cli_fail(cli, CLI_USAGE, "invalid source: %s", err.text);
    return false;
}

struct kafka_source *source_options_read(struct cli *cli, const char *address,
                                         const char *default_address)
{
    struct source_files files = { 0 };
    struct kafka_source source = { 0 }, *copy = NULL;
    if (read_all(cli, address, default_address, &files, &source)) copy = kafka_source_copy(&source);
    client_properties_close(&files.properties);
    small_file_close(&files.ca);
    small_file_close(&files.certificate);
    small_file_close(&files.key);
    small_file_close(&files.password);
    return copy;
}
