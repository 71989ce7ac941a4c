#include "controller/cli/arguments/command.h"

#include <string.h>

#include "common/base/edit_distance.h"

const struct option common_options[] = {
    { .name = "controllers",
      .letter = 'c',
      .kind = OPTION_TEXT,
      .value = "ADDRESSES",
      .help = "controller addresses as HOST:PORT,...; one that responds is enough. Default: "
              "$FLOTILLA_CONTROLLERS, or else 127.0.0.1:9190" },
    { .name = "bootstrap",
      .letter = 'b',
      .kind = OPTION_TEXT,
      .value = "ADDRESSES",
      .help = "broker addresses as HOST:PORT,...; every command accepts them instead of "
              "--controllers. Default: $FLOTILLA_BOOTSTRAP, or else the brokers that the "
              "controllers name" },
    { .name = "profile",
      .kind = OPTION_TEXT,
      .value = "NAME",
      .help = "use the addresses and credentials of this profile. Default: $FLOTILLA_PROFILE, or "
              "else the current profile if no address is given" },
    { .name = "command-config",
      .letter = 'F',
      .kind = OPTION_TEXT,
      .value = "FILE",
      .help = "take the brokers, TLS settings and login from a Java or librdkafka client's "
              "properties file. In consume, -F is --follow. Default: $FLOTILLA_COMMAND_CONFIG" },
    { .name = "certs",
      .kind = OPTION_TEXT,
      .value = "DIR",
      .help = "use TLS, with the ca.pem, cert.pem and key.pem in DIR. Default: $FLOTILLA_CERTS" },
    { .name = "ca",
      .kind = OPTION_TEXT,
      .value = "FILE",
      .help = "use TLS without a client certificate, and trust the CAs in FILE. With --certs, "
              "FILE verifies only Kafka listeners. Default: $FLOTILLA_CA" },
    { .name = "user",
      .kind = OPTION_TEXT,
      .value = "NAME",
      .help = "log in with SCRAM as this user. Default: $FLOTILLA_USER" },
    { .name = "password-file",
      .kind = OPTION_TEXT,
      .value = "FILE",
      .help = "file whose first line is the password of --user; it must not be world-readable. "
              "Default: $FLOTILLA_PASSWORD_FILE" },
    { .name = "sasl-mechanism",
      .kind = OPTION_CHOICE,
      .value = "NAME",
      .choices = "SCRAM-SHA-256|SCRAM-SHA-512|OAUTHBEARER|AWS_MSK_IAM",
      .help = "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM. Default: "
              "$FLOTILLA_SASL_MECHANISM, or else SCRAM-SHA-512 if the listener offers it" },
    { .name = "token-file",
      .kind = OPTION_TEXT,
      .value = "FILE",
      .help = "log in with the OAuth access token in FILE. Default: $FLOTILLA_TOKEN_FILE" },
    { .name = "token-command",
      .kind = OPTION_TEXT,
      .value = "COMMAND",
      .help = "log in with the access token that this shell command prints; it runs again before "
              "the token expires. Default: $FLOTILLA_TOKEN_COMMAND" },
    { .name = "oauth-url",
      .kind = OPTION_TEXT,
      .value = "URL",
      .help = "log in with a token from this endpoint; --user and --password-file give the client "
              "id and secret. Default: $FLOTILLA_OAUTH_URL" },
    { .name = "oauth-scope",
      .kind = OPTION_TEXT,
      .value = "SCOPE",
      .help = "scope to request for that token. Default: $FLOTILLA_OAUTH_SCOPE" },
    { .name = "oauth-ca",
      .kind = OPTION_TEXT,
      .value = "FILE",
      .help = "CAs that verify that endpoint. Default: $FLOTILLA_OAUTH_CA, or else the system's" },
    { .name = "aws-credentials",
      .kind = OPTION_TEXT,
      .value = "SOURCE",
      .help = "for AWS_MSK_IAM: web_identity, container, instance, environment, or the absolute "
              "path of a credentials file. Default: $FLOTILLA_AWS_CREDENTIALS" },
    { .name = "output",
      .letter = 'o',
      .kind = OPTION_CHOICE,
      .value = "FORMAT",
      .choices = "table|json",
      .help = "output format: table, or json for scripts. Default: table" },
    { .name = "json", .kind = OPTION_FLAG, .help = "the same as --output json" },
    { .name = "timeout",
      .letter = 't',
      .kind = OPTION_DURATION,
      .value = "DURATION",
      .min = 1,
      .max = 86400000,
      .help = "how long to retry and wait, as in 500ms, 30s or 5m. Default: 30s" },
    { .name = "verbose",
      .letter = 'v',
      .kind = OPTION_FLAG,
      .help = "log connections and retries to standard error" },
    { .name = "help", .letter = 'h', .kind = OPTION_FLAG, .help = "show this help" },
    { 0 },
};

static const struct option *option_in(const struct option *table, struct slice name, char letter)
{
    for (const struct option *o = table; o != NULL && o->name != NULL; o++)
        if (letter != '\0' ? o->letter == letter : slice_equal_text(name, o->name)) return o;
    return NULL;
}

static const struct option *option_of(const struct command *c, struct slice name, char letter)
{
    const struct option *o = option_in(c != NULL ? c->options : NULL, name, letter);
    return o != NULL ? o : option_in(common_options, name, letter);
}

const struct option *option_find(const struct command *c, struct slice name)
{
    return option_of(c, name, '\0');
}

const struct option *option_find_letter(const struct command *c, char letter)
{
    return option_of(c, SLICE_NULL, letter);
}

const struct command_group *command_group_find(const struct command_group *groups, const char *name)
{
    for (const struct command_group *g = groups; g->commands != NULL; g++)
        if (g->name != NULL && strcmp(g->name, name) == 0) return g;
    return NULL;
}

const struct command_group *command_group_of(const struct command_group *groups,
                                             const char *command_name)
{
    for (const struct command_group *g = groups; g->commands != NULL; g++)
        if (g->name == NULL && command_find(g, command_name) != NULL) return g;
    return NULL;
}

const char *command_subgroup_word(const struct command_group *parent, const struct command_group *g)
{
    if (parent == NULL || parent->name == NULL || g->name == NULL) return NULL;
    size_t n = strlen(parent->name);
    return strncmp(g->name, parent->name, n) == 0 && g->name[n] == ' ' ? g->name + n + 1 : NULL;
}

const struct command_group *command_subgroup_find(const struct command_group *groups,
                                                  const struct command_group *parent,
                                                  const char *word)
{
    for (const struct command_group *g = groups; g->commands != NULL; g++) {
        const char *last = command_subgroup_word(parent, g);
        if (last != NULL && strcmp(last, word) == 0) return g;
    }
    return NULL;
}

const struct command *command_find(const struct command_group *g, const char *name)
{
    for (const struct command *c = g->commands; c->name != NULL; c++)
        if (strcmp(c->name, name) == 0) return c;
    return NULL;
}

/* ---- the nearest word ---- */

enum { NEAR = 2 };

static void consider(const char *word, const char *candidate, const char **best, size_t *best_at)
{
    size_t d = edit_distance(word, candidate);
    if (d < *best_at && d < strlen(candidate)) {
        *best = candidate;
        *best_at = d;
    }
}

const char *command_nearest(const struct command_group *groups, const struct command_group *g,
                            const char *word)
{
    const char *best = NULL;
    size_t best_at = NEAR + 1;
    for (const struct command_group *all = groups; all->commands != NULL; all++) {
        if (g == NULL && all->name != NULL) consider(word, all->name, &best, &best_at);
        if (g != NULL ? all != g : all->name != NULL) continue;
        for (const struct command *c = all->commands; c->name != NULL; c++)
            consider(word, c->name, &best, &best_at);
    }
    return best;
}

const char *option_nearest(const struct command *c, const char *word)
{
    const char *best = NULL;
    size_t best_at = NEAR + 1;
    for (const struct option *o = common_options; o->name != NULL; o++)
        consider(word, o->name, &best, &best_at);
    for (const struct option *o = c != NULL ? c->options : NULL; o != NULL && o->name != NULL; o++)
        consider(word, o->name, &best, &best_at);
    return best;
}
