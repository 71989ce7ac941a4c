#include "controller/cli/commands/mirror/source_registry.h"

#include <ctype.h>
#include <strings.h>

#include "common/env/small_file.h"
#include "controller/cli/client/builtin_registry.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/preflight_impl.h"
#include "controller/inventory/mirror_subjects.h"
#include "proto/gen/api.h"
#include "proto/kafka_features.h"
#include "proto/mirror_selection.h"

enum { POLL_MS = 100, HTTP_OK = 200 };

static const char ids_in_use[] =
    "this cluster's registry has schemas, so a record that names an id of another registry may be "
    "decoded with the wrong schema; --source-registry URL compares the ids";

/* ---- options ---- */

static int read_file(struct cli *cli, const char *option, enum small_file_kind kind,
                     struct slice *out)
{
    const char *path = args_text(cli->args, option, NULL);
    struct small_file file;
    struct err err;
    if (path == NULL) return CLI_DONE;
    if (!args_has(cli->args, "source-registry"))
        return cli_fail(cli, CLI_USAGE, "--%s needs --source-registry URL", option);
    if (small_file_read(cli->opts->env, path, kind, &file, &err) != STATUS_OK)
        return cli_fail(cli, CLI_USAGE, "--%s: %s", option, err.text);
    size_t n = file.size_bytes;
    while (n > 0 && isspace((uint8_t)file.text[n - 1])) n--;
    *out = arena_slice(&cli->arena, slice_of(file.text, n));
    small_file_close(&file);
    return n > 0 ? CLI_DONE : cli_fail(cli, CLI_USAGE, "--%s: %s is empty", option, path);
}

int source_registry_read(struct cli *cli, struct mirror_registry **out)
{
    const char *url = args_text(cli->args, "source-registry", NULL);
    struct mirror_registry *r = arena_alloc(&cli->arena, sizeof *r);
    mirror_registry_init(r);
    *out = NULL;
    int result = read_file(cli, "source-registry-credentials", SMALL_FILE_SECRET, &r->credentials);
    if (result == CLI_DONE)
        result = read_file(cli, "source-registry-ca", SMALL_FILE_PUBLIC, &r->ca_pem);
    if (result != CLI_DONE || url == NULL) return result;
    bool is_plain = strncasecmp(url, "http://", strlen("http://")) == 0;
    if (!is_plain && strncasecmp(url, "https://", strlen("https://")) != 0)
        return cli_fail(cli, CLI_USAGE, "--source-registry must begin with http:// or https://");
    if (is_plain && r->ca_pem.n > 0)
        return cli_fail(cli, CLI_USAGE, "--source-registry-ca needs an address with https://");
    if (is_plain && r->credentials.n > 0)
        cli_warn(cli, "with http://, the registry's credentials travel unencrypted");
    r->url = slice_of_text(url);
    *out = r;
    return CLI_DONE;
}

/* ---- comparisons ---- */

/* `of` gives the mirror's name, and its registry unless the stored one is meant. NULL on failure. */
static const struct schema_comparison *
compare(struct cli *cli, const struct alter_mirror_request *of, struct arena *a, struct err *err)
{
    struct alter_mirror_request q = mirror_request(cli, ALTER_MIRROR_ACTION_COMPARE_SCHEMAS, "");
    struct ticker ticker = { .shown_ms = loop_now_ms(&cli->loop), .has_shown = true };
    uint64_t deadline_ms =
        args_has(cli->args, "timeout") ? ticker.shown_ms + cli->timeout_ms : UINT64_MAX;
    struct alter_mirror_response r = { 0 };
    q.name = of->name;
    q.registry = of->registry;
    q.is_reverse = of->is_reverse;
    q.validate_only = true;
    env_random(cli->opts->env, &q.check_id, sizeof q.check_id);
    while (mirror_alter_ask(cli, &q, a, &r, err) == CLI_DONE && r.schemas == NULL) {
        err_set(err, "the source's schema registry was not read within --timeout");
        if (loop_now_ms(&cli->loop) >= deadline_ms) break;
        ticker_show(cli, &ticker, "reading the source's schema registry");
        loop_pause(&cli->loop, POLL_MS);
    }
    cli_progress(cli, NULL);
    if (r.schemas == NULL || r.schemas->error.n == 0) return r.schemas;
    slice_to_text(r.schemas->error, err->text, sizeof err->text);
    return NULL;
}

static bool has_own_schemas(struct cli *cli)
{
    struct schema_registry_response r;
    struct err ignored;
    return builtin_registry_ask(cli, "GET", "/subjects?deleted=true&limit=1", NULL, &r, &ignored) ==
               STATUS_OK &&
           r.http_status == HTTP_OK && !slice_equal_text(r.body, "[]");
}

int source_registry_check(struct cli *cli, const struct alter_mirror_request *q,
                          const struct describe_mirrors_mirror *existing)
{
    struct err err;
    if (existing == NULL && q->registry == NULL && has_own_schemas(cli))
        cli_warn(cli, "%s", ids_in_use);
    if (q->registry == NULL || q->registry->url.n == 0) return CLI_DONE;
    if (existing != NULL && existing->has_registry_login && q->registry->credentials.n == 0 &&
        !args_has(cli->args, "force"))
        return cli_fail(
            cli, CLI_USAGE,
            "the mirror logs in to its registry, so give --source-registry-credentials again (--force drops them)");
    const struct schema_comparison *c = compare(cli, q, &cli->arena, &err);
    if (c == NULL) return cli_fail(cli, CLI_FAILED, "%s", err.text);
    for (uint32_t i = 0; i < c->findings.n; i++)
        if (c->findings.at[i].kind == SCHEMA_FINDING_KIND_BLOCKER)
            cli_warn(cli, "not copied: %s", arena_text(&cli->arena, c->findings.at[i].detail));
    return CLI_DONE;
}

bool source_registry_is_omitted(struct remote *source, const struct mirror_selection *selection,
                                struct err *subject)
{
    struct schema_registry_request request = mirror_subjects_request();
    struct broker_request q = { API_SCHEMA_REGISTRY, 0, BROKERS_ANY, .request = &request };
    struct api_versions_request features = kafka_features_request();
    struct broker_request probe = { API_API_VERSIONS, KAFKA_FEATURES_API_VERSION, BROKERS_ANY,
                                    .request = &features };
    if (mirror_excludes_schemas(selection)) return false;
    remote_start(source, &probe, &source->cli->arena);
    brokers_wait(source->brokers);
    if (!mirror_features_have_registry(probe.response)) return false;
    remote_start(source, &q, &source->cli->arena);
    brokers_wait(source->brokers);
    return q.response != NULL && mirror_subjects_find(selection, q.response, subject);
}

static void suggest_registry(struct inspection *x)
{
    struct slice topic = slice_of_text(MIRROR_SCHEMAS_TOPIC);
    struct err subject;
    if (!x->verify->skips[VERIFY_SCHEMAS] &&
        source_registry_is_omitted(x->source, x->creation->selection, &subject))
        findings_add(
            x->findings, FINDING_BLOCKER, "schemas", NULL,
            "the source's registry has %s; copy its schemas with --source-registry URL, or leave them out with --exclude-topic " MIRROR_SCHEMAS_TOPIC,
            subject.text);
    if (remote_topic(x->source, topic) != NULL &&
        mirror_selects_topic(x->creation->selection, topic))
        findings_add(
            x->findings, FINDING_NOTE, "schemas", NULL,
            "the source has a schema registry; --source-registry URL copies it into the built-in one");
}

void preflight_check_schemas(struct inspection *x)
{
    struct err err;
    if (!preflight_copies_schemas(x)) {
        suggest_registry(x);
        if (has_own_schemas(x->cli))
            findings_add(x->findings, FINDING_WARNING, "schemas", NULL, "%s", ids_in_use);
        return;
    }
    const struct schema_comparison *c = compare(x->cli, x->creation, &x->arena, &err);
    if (c == NULL) {
        findings_add(x->findings, FINDING_BLOCKER, "schemas", NULL, "%s", err.text);
        return;
    }
    preflight_check_subject_access(x, &c->record_subjects);
    x->out->schema_versions = c->versions;
    if (c->versions == 0)
        findings_add(x->findings, FINDING_BLOCKER, "schemas", NULL,
                     "there is no schema to copy; correct --source-registry, or leave it out");
    for (uint32_t i = 0; i < c->findings.n; i++) {
        const struct schema_finding *f = &c->findings.at[i];
        if (f->kind == SCHEMA_FINDING_KIND_DIFFERENCE) continue;
        findings_add(x->findings,
                     f->kind == SCHEMA_FINDING_KIND_BLOCKER ? FINDING_BLOCKER : FINDING_WARNING,
                     "schemas", NULL, "%s", text_of(x, f->detail));
    }
}

void verify_schemas(struct verification *v)
{
    struct err err;
    const struct schema_comparison *c =
        compare(v->cli, &(struct alter_mirror_request){ .name = v->mirror.name }, &v->arena, &err);
    if (c == NULL) {
        findings_add(v->findings, FINDING_UNCHECKED, "schemas", NULL, "%s", err.text);
        return;
    }
    v->compared[VERIFY_SCHEMAS] = c->versions;
    if (c->versions == 0)
        findings_add(v->findings, FINDING_UNCHECKED, "schemas", NULL,
                     "the source has no schema to compare; if that is right, add --skip schemas");
    for (uint32_t i = 0; i < c->findings.n; i++) {
        const struct schema_finding *f = &c->findings.at[i];
        bool is_note =
            f->kind == SCHEMA_FINDING_KIND_UNPARSED || f->kind == SCHEMA_FINDING_KIND_NOTE;
        v->may_yet_agree |= f->kind == SCHEMA_FINDING_KIND_DIFFERENCE;
        findings_add(v->findings, is_note ? FINDING_NOTE : FINDING_DIFFERENCE, "schemas", NULL,
                     "%s", arena_text(&v->arena, f->detail));
    }
}
