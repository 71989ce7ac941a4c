#include "controller/cli/commands/cluster_file/copied_passwords.h"

#include "common/security/access_rows.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/commands/cluster_file/file_reader.h"
#include "controller/cli/commands/security/user_commands.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_user_scram_credentials.h"

static bool is_password_of(const struct stored_credential_array *rows, const char *password)
{
    bool matches = false;
    for (uint32_t i = 0; !matches && i < rows->n; i++) {
        struct scram_credential credential;
        matches = !rows->at[i].is_superseded &&
                  access_credential_from_row(&rows->at[i], &credential) &&
                  scram_password_matches(&credential, slice_of_text(password));
    }
    return matches;
}

static int compare_copy(struct cli *cli, struct brokers *b, const struct declaration *user,
                        const char *mirror, struct plan *plan)
{
    static const struct exchange describe = EXCHANGE(API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0);
    struct describe_user_scram_credentials_user named = { .name = slice_of_text(user->name) };
    struct describe_user_scram_credentials_request q = { .users = { .at = &named, .n = 1 },
                                                         .wants_export = true,
                                                         .wants_secrets = true };
    struct describe_user_scram_credentials_response r;
    struct user_password password = { 0 };
    struct err err;
    enum status s =
        brokers_ask(b, BROKERS_IN_TURN, &describe, &q, cli->timeout_ms, &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (r.results.n != 1 || r.results.at->passwords.n == 0) return CLI_DONE;
    if (cluster_file_password(cli, user, password.text, sizeof password.text, &err) != STATUS_OK)
        return cli_fail(cli, CLI_USAGE, "%s", err.text);
    if (!is_password_of(&r.results.at->passwords, password.text))
        plan_remark(plan, REMARK_MISMATCH, user->place,
                    "user %s has another password than its secret, and is left to mirror %s",
                    user->name, mirror);
    explicit_bzero(&password, sizeof password);
    return CLI_DONE;
}

int copied_passwords_compare(struct cli *cli, const struct declarations *files,
                             const struct live_cluster *live, struct plan *plan)
{
    enum cli_exit exit = CLI_DONE;
    struct brokers *b = cli_brokers(cli, &exit);
    int failed = b != NULL ? CLI_DONE : (int)exit;
    for (size_t i = 0; failed == CLI_DONE && i < files->of[DECLARED_USER].n; i++) {
        const struct declaration *user = files->of[DECLARED_USER].at[i];
        const struct declaration *has = declarations_find(&live->set, DECLARED_USER, user->name);
        const char *mirror = has != NULL ? declared_text(&has->options, "mirror", NULL) : NULL;
        if (mirror != NULL && cluster_file_password_source(user, &(struct err){ 0 }) != NULL)
            failed = compare_copy(cli, b, user, mirror, plan);
    }
    return failed;
}
