#include "controller/cli/client/command_config.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/system_ca.h"
#include "common/tls/ca_directory.h"

enum { STORES = 3 };

struct command_config {
    const char *path;
    struct client_properties properties;
    /* The TLS library takes paths, and a decrypted key must not reach a disk. */
    struct memory_file {
        int fd;
        char path[32];
        const char *name;
    } copies[STORES];
    size_t copies_n;
};

static bool is_world_readable(const char *path)
{
    struct stat about;
    return stat(path, &about) == 0 && S_ISREG(about.st_mode) && (about.st_mode & S_IROTH) != 0;
}

void command_config_warn_if_exposed(struct cli *cli, const char *path)
{
    if (is_world_readable(path))
        cli_warn(cli, "%s holds a secret, but every user can read it; run chmod o-rwx on it", path);
}

/* Kafka's tools get it as a system property, of which the last one counts. */
static const char *jaas_path_of_environment(struct cli *cli)
{
    static const char property[] = "-Djava.security.auth.login.config=";
    const char *at = cli_variable(cli, "KAFKA_OPTS"), *value = NULL;
    while (at != NULL && (at = strstr(at, property)) != NULL) value = at += strlen(property);
    if (value == NULL) return NULL;
    value += *value == '=';
    if (strncmp(value, "file:", 5) == 0) value += 5;
    return arena_text(&cli->arena, slice_of(value, strcspn(value, " \t\n")));
}

static enum status read_jaas_file(struct cli *cli, const char *user_option,
                                  struct client_properties *p, struct err *err)
{
    const char *path = p->jaas_path != NULL ? p->jaas_path : jaas_path_of_environment(cli);
    struct small_file file;
    if (path == NULL && p->is_jaas_file_optional) return STATUS_OK;
    if (path == NULL) {
        err_set(
            err,
            "security.protocol: SASL needs sasl.jaas.config, or sasl.username and sasl.password, or a JAAS file in KAFKA_OPTS=-Djava.security.auth.login.config=FILE, or --%s",
            user_option);
        return STATUS_INVALID;
    }
    enum status s = small_file_read(cli->opts->env, path, SMALL_FILE_PUBLIC, &file, err);
    if (s == STATUS_OK)
        s = client_properties_add_jaas(p, slice_of(file.text, file.size_bytes), err);
    if (s == STATUS_OK)
        command_config_warn_if_exposed(cli, path);
    else
        err_wrap(err, "the JAAS file %s", path);
    small_file_close(&file);
    return s;
}

bool command_config_read(struct cli *cli, const char *option, const char *user_option,
                         const char *path, struct client_properties *out)
{
    struct small_file file;
    struct err err;
    enum status s = small_file_read(cli->opts->env, path, SMALL_FILE_PUBLIC, &file, &err);
    if (s == STATUS_OK) {
        s = client_properties_parse(slice_of(file.text, file.size_bytes), out, &err);
        if (s == STATUS_OK &&
            (out->mechanism_without_login != NULL || out->is_jaas_file_optional) &&
            !args_has(cli->args, user_option))
            s = read_jaas_file(cli, user_option, out, &err);
        if (s != STATUS_OK) client_properties_close(out);
        if (s != STATUS_OK) err_wrap(&err, "%s", path);
    }
    small_file_close(&file);
    if (s != STATUS_OK) {
        cli_fail(cli, CLI_USAGE, "--%s: %s", option, err.text);
        return false;
    }
    if (out->warning != NULL) cli_warn(cli, "%s: %s", path, out->warning);
    /* Unlike a password file, this one exists already, and Kafka's tools accept any mode. */
    if (out->has_secret) command_config_warn_if_exposed(cli, path);
    return true;
}

bool command_config_get(struct cli *cli, const struct client_properties **out)
{
    const char *path =
        args_text(cli->args, "command-config", cli_variable(cli, "FLOTILLA_COMMAND_CONFIG"));
    *out = NULL;
    if (cli->command_config == NULL) {
        if (path == NULL || path[0] == '\0' || cli->opts->relay != NULL) return true;
        struct command_config *c = arena_alloc(&cli->arena, sizeof *c);
        ASSERT(c != NULL);
        *c = (struct command_config){ .path = path };
        if (!command_config_read(cli, "command-config", "user", path, &c->properties)) return false;
        cli->command_config = c;
    }
    *out = &cli->command_config->properties;
    return true;
}

/* ---- stores ---- */

static bool copy_to_memory(struct command_config *c, const char *name, const struct small_file *pem,
                           char path[TLS_PATH_SIZE], struct err *err)
{
    int fd = memfd_create("store", MFD_CLOEXEC);
    if (fd >= 0) {
        ASSERT(c->copies_n < STORES);
        struct memory_file *copy = &c->copies[c->copies_n++];
        *copy = (struct memory_file){ .fd = fd, .name = name };
        snprintf(copy->path, sizeof copy->path, "/proc/self/fd/%d", fd);
        snprintf(path, TLS_PATH_SIZE, "%s", copy->path);
    }
    if (fd >= 0 && fchmod(fd, 0600) == 0 &&
        write(fd, pem->text, pem->size_bytes) == (ssize_t)pem->size_bytes)
        return true;
    err_set(err, "cannot keep a copy of %s in memory: %s", name, strerror(errno));
    return false;
}

static const char *store_name(const struct client_store *store)
{
    return store->path != NULL ? store->path : store->setting;
}

bool command_config_read_store(struct cli *cli, const struct client_store *from,
                               enum keystore_part part, struct small_file *pem, struct err *err)
{
    struct small_file file = { 0 };
    struct stat about;
    if (part == KEYSTORE_TRUSTED && from->path != NULL && stat(from->path, &about) == 0 &&
        S_ISDIR(about.st_mode))
        return ca_directory_read(cli->opts->env, from->path, pem, err);
    if (from->path != NULL &&
        small_file_read_any(cli->opts->env, from->path, SMALL_FILE_PUBLIC, &file, err) != STATUS_OK)
        return false;
    struct keystore store = {
        .content =
            from->path != NULL ? slice_of(file.text, file.size_bytes) : slice_of_text(from->pem),
        .name = store_name(from),
        .password = from->password,
        .key_password = from->key_password,
    };
    bool ok = keystore_to_pem(&store, part, pem, err);
    small_file_close(&file);
    return ok;
}

static bool fill_path(struct cli *cli, const struct client_store *from, enum keystore_part part,
                      char path[TLS_PATH_SIZE])
{
    struct small_file pem = { 0 };
    struct err err;
    if (from->setting == NULL || path[0] != '\0') return true;
    bool ok = command_config_read_store(cli, from, part, &pem, &err) &&
              copy_to_memory(cli->command_config, store_name(from), &pem, path, &err);
    small_file_close(&pem);
    if (!ok)
        cli_fail(cli, CLI_USAGE, "%s: %s: %s", cli->command_config->path, from->setting, err.text);
    return ok;
}

static bool fill_system_cas(struct cli *cli, char path[TLS_PATH_SIZE])
{
    const char *bundle = system_ca_bundle(cli_variable(cli, "SSL_CERT_FILE"));
    if (bundle != NULL && slice_to_text(slice_of_text(bundle), path, TLS_PATH_SIZE)) return true;
    cli_fail(cli, CLI_USAGE, "%s names no CA, and this machine has no CA bundle; pass --ca FILE",
             cli->command_config->path);
    return false;
}

bool command_config_fill_tls(struct cli *cli, struct tls_files *files)
{
    const struct client_properties *p = &cli->command_config->properties;
    return fill_path(cli, &p->trust, KEYSTORE_TRUSTED, files->ca) &&
           (files->ca[0] != '\0' || fill_system_cas(cli, files->ca)) &&
           fill_path(cli, &p->certificate, KEYSTORE_CERTIFICATES, files->cert) &&
           fill_path(cli, &p->key, KEYSTORE_KEY, files->key);
}

void command_config_name_stores(const struct cli *cli, struct err *err)
{
    const struct command_config *c = cli->command_config;
    for (size_t i = 0; c != NULL && i < c->copies_n; i++) {
        struct err before = *err;
        const char *at = strstr(before.text, c->copies[i].path);
        if (at != NULL)
            err_set(err, "%.*s%s%s", (int)(at - before.text), before.text, c->copies[i].name,
                    at + strlen(c->copies[i].path));
    }
}

void command_config_close(struct cli *cli)
{
    struct command_config *c = cli->command_config;
    if (c == NULL) return;
    for (size_t i = 0; i < c->copies_n; i++) close(c->copies[i].fd);
    client_properties_close(&c->properties);
}
