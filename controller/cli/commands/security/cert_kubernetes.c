#include "controller/cli/commands/security/cert_kubernetes.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base64.h"
#include "common/base/text.h"
#include "common/tls/identity.h"
#include "controller/cli/files/output_file.h"
#include "controller/cli/records/record_view.h"

#define TOKEN_FILE "metrics-token"
#define ID_PLACEHOLDER "{id}"

/* A StatefulSet's name, which adds "-controller", may have 52 characters. */
enum { RELEASE_LENGTH_MAX = 40, LABEL_LENGTH_MAX = 63, TOKEN_BYTES = 24 };

/* ---- options ---- */

static bool is_dns_label(const char *text, size_t length_max)
{
    size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-");
    return n > 0 && n <= length_max && text[n] == '\0' && text[0] != '-' && text[n - 1] != '-';
}

static int refuse_any(struct cli *cli, const char *const *options, const char *why)
{
    for (; *options != NULL; options++)
        if (args_has(cli->args, *options))
            return cli_fail(cli, CLI_USAGE, "--%s %s", *options, why);
    return CLI_DONE;
}

int cert_kubernetes_check(struct cli *cli)
{
    static const char *const dependent[] = { "namespace",   "max-brokers",     "cluster-domain",
                                             "broker-host", "controller-host", NULL };
    static const char *const excluded[] = { "controller", "broker",      "admin",
                                            "for-user",   "install-dir", NULL };
    const char *release = args_text(cli->args, "kubernetes", NULL);
    const char *namespace = args_text(cli->args, "namespace", NULL);
    if (release == NULL) return refuse_any(cli, dependent, "needs --kubernetes");
    if (!is_dns_label(release, RELEASE_LENGTH_MAX) || release[0] < 'a')
        return cli_fail(cli, CLI_USAGE,
                        "--kubernetes: '%s' is not a valid release name; use up to %d lowercase "
                        "letters, digits and hyphens, starting with a letter",
                        release, RELEASE_LENGTH_MAX);
    if (namespace == NULL)
        return cli_fail(cli, CLI_USAGE,
                        "--kubernetes needs --namespace, which is part of the host names");
    if (!is_dns_label(namespace, LABEL_LENGTH_MAX))
        return cli_fail(cli, CLI_USAGE,
                        "--namespace: '%s' is not a valid namespace; use up to %d lowercase "
                        "letters, digits and hyphens",
                        namespace, LABEL_LENGTH_MAX);
    return refuse_any(cli, excluded,
                      "cannot be combined with --kubernetes; use --broker-host, --controller-host, "
                      "or a separate flotilla cert issue");
}

struct host_search {
    const char *service;
    bool is_found;
};

static void compare_host(void *arg, const char *host)
{
    struct host_search *s = arg;
    s->is_found |= strcmp(host, s->service) == 0;
}

static void note_identity(void *arg, const char *name, bool is_folder)
{
    static const char *const prefixes[] = { "admin", "broker-", "controller-" };
    bool *is_used = arg;
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        *is_used |= strncmp(name, prefixes[i], strlen(prefixes[i])) == 0;
}

int cert_kubernetes_check_directory(struct cli *cli)
{
    struct cert_directory d = { .env = cli->opts->env, .path = args_positional(cli->args, 0) };
    const char *release = args_text(cli->args, "kubernetes", ""),
               *namespace = args_text(cli->args, "namespace", "");
    bool is_used = false;
    enum status listed = env_path_list(d.env, d.path, note_identity, &is_used);
    if (listed == STATUS_NOT_FOUND || (listed == STATUS_OK && !is_used)) return CLI_DONE;
    struct host_search search = {
        .service = arena_printf(&cli->arena, "%s-controller-1.%s.svc", release, namespace),
    };
    const char *path = arena_printf(&cli->arena, "%s/controller-1/cert.pem", d.path);
    struct err err;
    if (tls_certificate_read_hosts(d.env, path, compare_host, &search, &err) == STATUS_OK &&
        search.is_found)
        return CLI_DONE;
    return cli_fail(
        cli, CLI_FAILED,
        "%s belongs to another cluster, because %s does not name %s. Clusters that share a CA can administer each other; run flotilla cert init with a new directory",
        d.path, path, search.service);
}

/* A renewal must not skip the brokers that an earlier --max-brokers added. */
int cert_kubernetes_brokers(struct cli *cli)
{
    struct cert_directory d = { .env = cli->opts->env, .path = args_positional(cli->args, 0) };
    int n = KUBERNETES_BROKERS_DEFAULT;
    while (n < KUBERNETES_BROKERS_MAX &&
           cert_directory_has(&d, arena_printf(&cli->arena, "broker-%d", n + 1)))
        n++;
    return (int)args_number(cli->args, "max-brokers", n);
}

/* ---- host names ---- */

/* Adds every spelling under which a pod can resolve the Service RELEASE-`suffix`. */
static void add_service(struct text *hosts, struct cli *cli, const char *suffix)
{
    const char *name =
        arena_printf(&cli->arena, "%s-%s", args_text(cli->args, "kubernetes", ""), suffix);
    const char *qualified =
        arena_printf(&cli->arena, "%s.%s", name, args_text(cli->args, "namespace", ""));
    text_add(hosts, "%s,%s,%s.svc,%s.svc.%s,", name, qualified, qualified, qualified,
             args_text(cli->args, "cluster-domain", "cluster.local"));
}

static void add_template(struct text *hosts, const char *text, int id)
{
    text_add(hosts, ",");
    for (const char *at; (at = strstr(text, ID_PLACEHOLDER)) != NULL;
         text = at + strlen(ID_PLACEHOLDER))
        text_add(hosts, "%.*s%d", (int)(at - text), text, id);
    text_add(hosts, "%s", text);
}

const char *cert_kubernetes_node(struct cli *cli, const char *role, int id)
{
    struct text hosts = { 0 };
    text_add(&hosts, "%d=", id);
    add_service(&hosts, cli, arena_printf(&cli->arena, "%s-%d", role, id));
    add_service(&hosts, cli, role);
    if (strcmp(role, "controller") == 0) {
        add_service(&hosts, cli, "console");
        add_service(&hosts, cli, "registry");
    } else {
        add_service(&hosts, cli, "http");
    }
    text_add(&hosts, "localhost"); /* for kubectl port-forward */
    const char *option = arena_printf(&cli->arena, "%s-host", role), *text;
    for (size_t i = 0; (text = args_repeated(cli->args, option, i)) != NULL; i++)
        add_template(&hosts, text, id);
    char *all = text_take(&hosts);
    text = arena_text(&cli->arena, slice_of_text(all));
    free(all);
    return text;
}

/* ---- Secrets ---- */

struct secrets {
    struct cli *cli;
    const struct cert_directory *directory;
    json_t *items;
    enum status status; /* the first failure */
    struct err err;
};

/* Returns the new Secret's data. */
static json_t *add_secret(struct secrets *s, const char *suffix, const char *type)
{
    const struct args *args = s->cli->args;
    json_t *data = json_object();
    json_array_append_new(s->items,
                          json_pack("{s:s, s:s, s:{s:s++, s:s}, s:s, s:o}", "apiVersion", "v1",
                                    "kind", "Secret", "metadata", "name",
                                    args_text(args, "kubernetes", ""), "-", suffix, "namespace",
                                    args_text(args, "namespace", ""), "type", type, "data", data));
    return data;
}

static void add_file(struct secrets *s, json_t *data, const char *key, const char *name)
{
    struct small_file file;
    if (s->status != STATUS_OK) return;
    const char *path = arena_printf(&s->cli->arena, "%s/%s", s->directory->path, name);
    s->status = small_file_read(s->directory->env, path, SMALL_FILE_PUBLIC, &file, &s->err);
    if (s->status != STATUS_OK) return;
    char *encoded = base64_encode_in(&s->cli->arena, slice_of(file.text, file.size_bytes));
    json_object_set_new(data, key, json_string(encoded));
    small_file_close(&file);
}

static void create_token(struct secrets *s)
{
    uint8_t bytes[TOKEN_BYTES];
    env_random(s->directory->env, bytes, sizeof bytes);
    char *token = base64_encode_in(&s->cli->arena, slice_of(bytes, sizeof bytes));
    const char *path = arena_printf(&s->cli->arena, "%s/" TOKEN_FILE, s->directory->path);
    s->status = output_file_replace(s->directory->env, path, slice_of_text(token), &s->err);
}

int cert_kubernetes_print(struct cli *cli, const struct cert_directory *directory,
                          const struct cert_entry *entries, size_t n)
{
    struct secrets s = {
        .cli = cli, .directory = directory, .items = json_array(), .status = STATUS_OK
    };
    if (!cert_directory_has(directory, TOKEN_FILE)) create_token(&s);
    add_file(&s, add_secret(&s, "metrics", "Opaque"), "token", TOKEN_FILE);
    for (size_t i = 0; i < n; i++) {
        json_t *data = add_secret(&s, entries[i].name, "kubernetes.io/tls");
        add_file(&s, data, "ca.crt", CERT_CA_FILE);
        add_file(&s, data, "tls.crt", arena_printf(&cli->arena, "%s/cert.pem", entries[i].name));
        add_file(&s, data, "tls.key", arena_printf(&cli->arena, "%s/key.pem", entries[i].name));
    }
    json_t *list =
        json_pack("{s:s, s:s, s:o}", "apiVersion", "v1", "kind", "List", "items", s.items);
    if (s.status == STATUS_OK) {
        json_dumpf(list, cli->opts->out, JSON_INDENT(2));
        fputc('\n', cli->opts->out);
    }
    json_decref(list);
    return s.status == STATUS_OK ? cli_flush(cli) : cli_fail(cli, CLI_FAILED, "%s", s.err.text);
}
