#include "controller/cli/commands/security/cert_directory.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/hex.h"
#include "common/base/text.h"
#include "controller/cli/files/output_file.h"

/* A path that does not fit becomes empty, so that using it fails. */
static const char *join(const char *directory, const char *name, char out[CERT_PATH_SIZE])
{
    if (snprintf(out, CERT_PATH_SIZE, "%s/%s", directory, name) >= CERT_PATH_SIZE) out[0] = '\0';
    return out;
}

static enum status explain(struct env *env, enum status s, const char *path, struct err *err)
{
    if (s != STATUS_OK) err_set(err, "cannot write %s: %s", path, env_failure_reason(env, s));
    return s;
}

static enum status write_file(struct env *env, const char *directory, const char *name,
                              const struct small_file *content, enum small_file_kind kind,
                              struct err *err)
{
    char path[CERT_PATH_SIZE], target[STORAGE_PATH_SIZE], temporary[STORAGE_PATH_SIZE];
    struct env_file *file = NULL;
    unsigned flags =
        ENV_OPEN_WRITE | ENV_OPEN_CREATE | (kind == SMALL_FILE_SECRET ? ENV_OPEN_PRIVATE : 0);
    enum status s = output_file_resolve(join(directory, name, path), target, err);
    if (s != STATUS_OK) return s;
    path_append(temporary, target, ".tmp");
    s = env_path_unlink(env, temporary);
    if (s == STATUS_OK) s = env_file_open(env, temporary, flags, &file);
    if (s == STATUS_OK) s = env_file_write(file, content->text, content->size_bytes, 0);
    if (s == STATUS_OK) s = env_file_datasync(file);
    env_file_close(file);
    if (s == STATUS_OK) s = env_path_rename(env, temporary, target);
    return explain(env, s, path, err);
}

static enum status copy_file(struct env *env, const char *from, const char *directory,
                             const char *name, struct err *err)
{
    struct small_file content;
    enum status s = small_file_read(env, from, SMALL_FILE_PUBLIC, &content, err);
    if (s == STATUS_OK) s = write_file(env, directory, name, &content, SMALL_FILE_PUBLIC, err);
    small_file_close(&content);
    return s;
}

void cert_entry_name(struct cert_entry *entry, const char *kind)
{
    const struct secure_peer *identity = &entry->identity;
    if (secure_peer_is_node(identity))
        snprintf(entry->name, sizeof entry->name, "%s-%d", kind, (int)identity->node_id);
    else if (identity->kind == SECURE_PEER_ADMIN && strcmp(identity->name, "admin") == 0)
        snprintf(entry->name, sizeof entry->name, "admin");
    else
        snprintf(entry->name, sizeof entry->name, "%s-%.64s", kind, identity->name);
}

bool cert_directory_has(const struct cert_directory *d, const char *name)
{
    char path[CERT_PATH_SIZE];
    return env_path_exists(d->env, join(d->path, name, path)) == STATUS_OK;
}

enum status cert_directory_create_ca(const struct cert_directory *d, int64_t valid_ms,
                                     struct err *err)
{
    struct tls_issued ca;
    enum status s = env_path_make_folder(d->env, d->path);
    if (s != STATUS_OK) return explain(d->env, s, d->path, err);
    tls_issue_ca(d->env, valid_ms, &ca);
    s = write_file(d->env, d->path, CERT_CA_KEY_FILE, &ca.key, SMALL_FILE_SECRET, err);
    if (s == STATUS_OK)
        s = write_file(d->env, d->path, CERT_CA_FILE, &ca.cert, SMALL_FILE_PUBLIC, err);
    tls_issued_close(&ca);
    return s != STATUS_OK ? s
                          : explain(d->env, env_path_sync_folder(d->env, d->path), d->path, err);
}

struct tls_ca *cert_directory_open_ca(const struct cert_directory *d, struct err *err)
{
    char bundle[CERT_PATH_SIZE], key[CERT_PATH_SIZE];
    return tls_ca_open(d->env, join(d->path, CERT_CA_FILE, bundle),
                       join(d->path, CERT_CA_KEY_FILE, key), err);
}

/* A JSON string is also a YAML string. */
static void add_path(struct text *text, const char *key, const char *directory)
{
    json_t *path = json_sprintf("%s/%s.pem", directory, key);
    char *quoted = json_dumps(path, JSON_ENCODE_ANY);
    text_add(text, "  %s: %s\n", key, quoted != NULL ? quoted : "\"\"");
    free(quoted);
    json_decref(path);
}

static enum status write_yaml(const struct cert_directory *d, const char *directory,
                              struct err *err)
{
    struct text text = { 0 };
    char *absolute = realpath(directory, NULL);
    const char *installed = d->install_path != NULL ? d->install_path
                            : absolute != NULL      ? absolute
                                                    : directory;
    text_add(&text, "tls:\n");
    add_path(&text, "ca", installed);
    add_path(&text, "cert", installed);
    add_path(&text, "key", installed);
    free(absolute);
    struct small_file yaml = { .text = text_take(&text) };
    yaml.size_bytes = strlen(yaml.text);
    enum status s = write_file(d->env, directory, "tls.yaml", &yaml, SMALL_FILE_PUBLIC, err);
    small_file_close(&yaml);
    return s;
}

/* A certificate can be revoked only by its fingerprint, so no renewal may forget one. A file that is
 * missing or holds no certificate has none. */
static enum status archive_certificate(struct env *env, const char *directory, const char *name,
                                       struct err *err)
{
    char path[CERT_PATH_SIZE], archive[CERT_PATH_SIZE], hex[2 * SECURE_FINGERPRINT_BYTES + 1];
    char archived_name[sizeof hex + sizeof ".pem"];
    struct secure_peer peer;
    struct err ignored;
    if (tls_certificate_read(env, join(directory, name, path), &peer, &ignored) != STATUS_OK)
        return STATUS_OK;
    snprintf(archived_name, sizeof archived_name, "%s.pem",
             hex_encode(slice_of(peer.fingerprint, sizeof peer.fingerprint), hex));
    join(directory, CERT_ARCHIVE, archive);
    enum status s = explain(env, env_path_make_folder(env, archive), archive, err);
    if (s == STATUS_OK) s = copy_file(env, path, archive, archived_name, err);
    if (s == STATUS_OK) s = explain(env, env_path_sync_folder(env, archive), archive, err);
    return s != STATUS_OK ? s : explain(env, env_path_sync_folder(env, directory), directory, err);
}

static enum status keep_previous(struct env *env, const char *directory, struct err *err)
{
    char path[CERT_PATH_SIZE];
    enum status s = archive_certificate(env, directory, CERT_PREVIOUS_FILE, err);
    if (s == STATUS_OK) s = archive_certificate(env, directory, "cert.pem", err);
    if (s != STATUS_OK) return s;
    return copy_file(env, join(directory, "cert.pem", path), directory, CERT_PREVIOUS_FILE, err);
}

enum status cert_directory_write_entry(const struct cert_directory *d,
                                       const struct cert_entry *entry,
                                       const struct tls_issued *issued, struct err *err)
{
    char directory[CERT_PATH_SIZE], path[CERT_PATH_SIZE];
    struct env *env = d->env;
    join(d->path, entry->name, directory);
    bool is_renewal = env_path_exists(env, join(directory, "cert.pem", path)) == STATUS_OK;
    enum status s = is_renewal ? keep_previous(env, directory, err)
                               : explain(env, env_path_make_folder(env, directory), directory, err);
    if (s == STATUS_OK)
        s = copy_file(env, join(d->path, CERT_CA_FILE, path), directory, CERT_CA_FILE, err);
    if (s == STATUS_OK)
        s = write_file(env, directory, "key.pem", &issued->key, SMALL_FILE_SECRET, err);
    if (s == STATUS_OK)
        s = write_file(env, directory, "cert.pem", &issued->cert, SMALL_FILE_PUBLIC, err);
    if (s == STATUS_OK && secure_peer_is_node(&entry->identity) &&
        (!is_renewal || d->install_path != NULL))
        s = write_yaml(d, directory, err);
    return s != STATUS_OK ? s : explain(env, env_path_sync_folder(env, directory), directory, err);
}
