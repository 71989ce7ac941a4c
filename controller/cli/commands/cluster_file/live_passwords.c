#include "controller/cli/commands/cluster_file/live_passwords.h"

#include <inttypes.h>

#include "common/base/assert.h"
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

static int take_user(struct cli *cli, const struct declarations *files, struct declarations *live,
                     const struct describe_user_scram_credentials_result *r)
{
    const char *name = arena_text(&cli->arena, r->user);
    struct declaration *has = declarations_find(live, DECLARED_USER, name);
    const struct declaration *user = declarations_find(files, DECLARED_USER, name);
    struct user_password password = { 0 };
    struct err err;
    if (has == NULL) return CLI_DONE;
    if (r->password_stamp != 0)
        declarations_append(live, &has->options,
                            (struct declared_value){
                                LIVE_PASSWORD_STAMP,
                                .text = arena_printf(&cli->arena, "%" PRIx64, r->password_stamp) });
    if (user == NULL || r->passwords.n == 0 || cluster_file_password_source(user, &err) == NULL)
        return CLI_DONE;
    if (cluster_file_password(cli, user, password.text, sizeof password.text, &err) != STATUS_OK) {
        cli_fail(cli, CLI_USAGE, "%s", err.text);
        return cli_fail(cli, CLI_USAGE, "nothing was changed");
    }
    bool matches = is_password_of(&r->passwords, password.text);
    explicit_bzero(&password, sizeof password);
    declarations_append(live, &has->options,
                        (struct declared_value){ LIVE_PASSWORD_IS_SECRET,
                                                 .text = matches ? "true" : "false" });
    return CLI_DONE;
}

int live_passwords_read(struct cli *cli, struct live_scope scope, enum live_passwords_depth depth,
                        struct live_cluster *live)
{
    static const struct exchange describe = EXCHANGE(API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0);
    struct describe_user_scram_credentials_request q = {
        .users.at = arena_array(&cli->arena, live->set.of[DECLARED_USER].n + 1, sizeof *q.users.at),
        .wants_export = true,
        .wants_secrets = depth == LIVE_PASSWORDS_COMPARED
    };
    struct describe_user_scram_credentials_response r;
    struct err err;
    enum cli_exit exit = CLI_DONE;
    ASSERT(q.users.at != NULL);
    for (size_t i = 0; i < live->set.of[DECLARED_USER].n; i++) {
        const char *name = live->set.of[DECLARED_USER].at[i]->name;
        if (declarations_find(scope.files, DECLARED_USER, name) != NULL ||
            declarations_find(scope.previous, DECLARED_USER, name) != NULL)
            q.users.at[q.users.n++] =
                (struct describe_user_scram_credentials_user){ .name = slice_of_text(name) };
    }
    if (q.users.n == 0) return CLI_DONE;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return (int)exit;
    enum status s =
        brokers_ask(b, BROKERS_IN_TURN, &describe, &q, cli->timeout_ms, &cli->arena, &r, &err);
    int failed = s == STATUS_OK ? CLI_DONE : cli_fail_unanswered(cli, s, &err);
    for (uint32_t i = 0; failed == CLI_DONE && i < r.results.n; i++)
        failed = take_user(cli, scope.files, &live->set, &r.results.at[i]);
    return failed;
}
