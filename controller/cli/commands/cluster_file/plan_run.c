#include "controller/cli/commands/cluster_file/plan_run.h"

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/base/text.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/topic_set.h"
#include "controller/cli/commands/cluster_file/compare.h"
#include "controller/cli/commands/cluster_file/file_reader.h"
#include "controller/cli/commands/cluster_file/inner_call.h"
#include "controller/cli/commands/security/acl_commands.h"
#include "controller/cli/commands/security/user_commands.h"
#include "controller/cli/commands/topic/topic_creation.h"

enum {
    ERRORS_MAX = 20,             /* after that many, the other steps are not checked */
    DELETIONS_PER_REQUEST = 200, /* what the controllers take beside LIMIT_ACLS stored ones */
    FIRST_OPTION_WORD = 4,       /* in "flotilla topic config NAME --set ..." */
};

struct runner {
    struct cli *cli;
    const struct args *outer; /* of diff or apply */
    struct plan *plan;
    bool is_dry_run;
    struct args *args;
    struct user_password **passwords; /* of each step; NULL for most */
    json_t *planned_settings;         /* see struct cli_step */
};

/* ---- one command line ---- */

static void add_flag(struct args *args, const char *name)
{
    const struct option *flag = option_find(args->command, slice_of_text(name));
    if (flag != NULL && !args_has(args, name) && args->options_n < ARGS_OPTIONS_MAX)
        args->options[args->options_n++] = (struct args_option){ .option = flag, .text = "" };
}

/* Makes the line the arguments of the inner call. */
static int load(struct runner *r, const struct plan_command *line)
{
    struct err err;
    if (args_parse(r->outer->groups, line->words.n, line->words.at, r->args, &err) != STATUS_OK)
        return cli_fail(r->cli, CLI_USAGE, "%s", err.text);
    if (r->is_dry_run) add_flag(r->args, "dry-run");
    if (args_has_option(r->args, "dry-run") && args_is_dry_run(r->args) != r->is_dry_run)
        return cli_fail(r->cli, CLI_USAGE, "a command takes at most %d options", ARGS_OPTIONS_MAX);
    /* An overlapping run may have made the same change. */
    if (!r->is_dry_run) add_flag(r->args, "if-not-exists");
    add_flag(r->args, "if-exists");
    add_flag(r->args, "sqs"); /* a share group may have the queue's name */
    args_inherit(r->args, r->outer);
    return CLI_DONE;
}

/* ---- steps that share requests ---- */

static int run_alone(struct runner *r, struct plan_step *steps, size_t n)
{
    int failed = load(r, &steps->line);
    return failed != CLI_DONE ? failed : steps->line.command->run(r->cli, r->args);
}

static int create_topics(struct runner *r, struct plan_step *steps, size_t n)
{
    struct create_topics_topic *topics = arena_array(&r->cli->arena, n, sizeof *topics);
    ASSERT(topics != NULL);
    for (size_t i = 0; i < n; i++)
        if (load(r, &steps[i].line) != CLI_DONE ||
            topic_creation_parse(r->cli, &topics[i]) != CLI_DONE)
            return CLI_USAGE;
    return topic_creation_run(r->cli, topics, n);
}

static int configure_topics(struct runner *r, struct plan_step *steps, size_t n)
{
    if (load(r, &steps->line) != CLI_DONE) return CLI_USAGE;
    for (size_t i = 1; i < n; i++)
        r->args->positionals[r->args->positionals_n++] = steps[i].object->name;
    return run_topic_config(r->cli, r->args);
}

static int gather_acls(struct runner *r, struct plan_step *steps, size_t n, struct acl_list *out)
{
    size_t total = 0;
    for (size_t i = 0; i < n; i++) total += steps[i].items_n;
    *out = (struct acl_list){ .at = arena_array(&r->cli->arena, total, sizeof *out->at) };
    ASSERT(out->at != NULL);
    for (size_t i = 0; i < n; i++) {
        struct acl_list acls;
        if (load(r, &steps[i].line) != CLI_DONE || acl_commands_parse(r->cli, &acls) != CLI_DONE)
            return CLI_USAGE;
        ASSERT(acls.n == steps[i].items_n);
        for (uint32_t j = 0; j < acls.n; j++) out->at[out->n++] = acls.at[j];
    }
    return CLI_DONE;
}

static int add_acls(struct runner *r, struct plan_step *steps, size_t n)
{
    struct acl_list acls;
    int failed = gather_acls(r, steps, n, &acls);
    return failed != CLI_DONE ? failed : acl_commands_add(r->cli, acls);
}

static int delete_acls(struct runner *r, struct plan_step *steps, size_t n)
{
    struct acl_list acls;
    int failed = gather_acls(r, steps, n, &acls);
    if (failed != CLI_DONE) return failed;
    return r->is_dry_run ? acl_commands_check_may_alter(r->cli, "cannot delete the ACLs")
                         : acl_commands_delete(r->cli, acls);
}

static int set_passwords(struct runner *r, struct plan_step *steps, size_t n)
{
    if (load(r, &steps->line) != CLI_DONE) return CLI_USAGE;
    if (r->is_dry_run) return acl_commands_check_may_alter(r->cli, "cannot change users");
    struct user_change change = user_change_of_arguments(r->args);
    change.password = r->passwords[steps - r->plan->steps.at];
    ASSERT(n == 1 && change.password != NULL);
    return steps->action == STEP_CREATES ? user_create(r->cli, &change)
                                         : user_change_password(r->cli, &change);
}

static bool always(const struct runner *r, const struct plan_step *a, const struct plan_step *b)
{
    return true;
}

static bool in_dry_runs(const struct runner *r, const struct plan_step *a,
                        const struct plan_step *b)
{
    return r->is_dry_run;
}

static bool if_equally_forced(const struct runner *r, const struct plan_step *a,
                              const struct plan_step *b)
{
    return (declared_find(&a->object->options, "force") != NULL) ==
           (declared_find(&b->object->options, "force") != NULL);
}

/* A dry run previews each topic on its own. */
static bool if_equal_and_accepted(const struct runner *r, const struct plan_step *a,
                                  const struct plan_step *b)
{
    const struct line_words *x = &a->line.words, *y = &b->line.words;
    bool is_equal = !r->is_dry_run && a->is_accepted && b->is_accepted && x->n == y->n &&
                    a->object->name[0] != '-' && b->object->name[0] != '-';
    for (int i = FIRST_OPTION_WORD; is_equal && i < x->n; i++)
        is_equal = strcmp(x->at[i], y->at[i]) == 0;
    return is_equal;
}

static const struct batch_rule {
    int (*command)(struct cli *cli, const struct args *args);
    int (*run)(struct runner *r, struct plan_step *steps, size_t n);
    bool (*joins)(const struct runner *r, const struct plan_step *a, const struct plan_step *b);
    size_t items_max;
} batch_rules[] = {
    { run_topic_create, create_topics, always, ARGS_POSITIONALS_MAX },
    { run_topic_config, configure_topics, if_equal_and_accepted, TOPIC_BATCH_MAX },
    { run_acl_add, add_acls, if_equally_forced, LIMIT_ACCESS_CHANGES },
    { run_acl_delete, delete_acls, always, DELETIONS_PER_REQUEST },
    { run_user_create, set_passwords, in_dry_runs, SIZE_MAX },
    { run_user_password, set_passwords, in_dry_runs, SIZE_MAX },
    { NULL, run_alone, always, 0 },
};

static const struct batch_rule *rule_of(const struct plan_step *step)
{
    const struct batch_rule *rule = batch_rules;
    while (rule->command != NULL && rule->command != step->line.command->run) rule++;
    return rule;
}

/* How many steps from this one on run together. */
static size_t batch_size(const struct runner *r, const struct plan_step *first)
{
    const struct batch_rule *rule = rule_of(first);
    const struct plan_step *next = first + 1, *end = r->plan->steps.at + r->plan->steps.n;
    for (size_t items_n = first->items_n; next < end; next++) {
        items_n += next->items_n;
        if (next->line.command != first->line.command || next->phase != first->phase ||
            items_n > rule->items_max || (r->is_dry_run && next->depends) ||
            !rule->joins(r, first, next))
            break;
    }
    return (size_t)(next - first);
}

/* The caller reads the call's messages, and closes it. */
static int run_batch(struct runner *r, struct plan_step *steps, size_t n, struct inner_call *call,
                     struct cli_step *state)
{
    *state = (struct cli_step){ .is_accepted = steps->is_accepted,
                                .planned_settings = r->planned_settings };
    inner_call_begin(call, r->cli, r->args, state);
    int result = rule_of(steps)->run(r, steps, n);
    inner_call_end(call);
    return result;
}

static struct runner runner_new(struct cli *cli, struct plan *plan, bool is_dry_run)
{
    struct runner r = { cli, cli->args, plan, is_dry_run, .args = malloc(sizeof *r.args) };
    ASSERT(r.args != NULL);
    return r;
}

/* ---- checking ---- */

static void note_outcome(struct runner *r, struct plan_step *step, bool has_failed,
                         const char *message, struct inner_call *call)
{
    struct file_place place = step->object != NULL ? step->object->place : (struct file_place){ 0 };
    for (; message != NULL; message = inner_call_next_message(call)) {
        struct slice text = slice_of_text(message);
        if (slice_take_prefix(&text, "warning: ") || !has_failed)
            ARRAY_APPEND(&step->notes, arena_text(&r->plan->arena, text));
        else
            plan_remark(r->plan, REMARK_ERROR, place, "%s", message);
    }
}

/* Only a batch that has something to say is halved, until each message has its step. */
static int check_batch(struct runner *r, struct plan_step *steps, size_t n,
                       enum plan_purpose purpose)
{
    struct inner_call call;
    struct cli_step state;
    if (r->plan->remarks[REMARK_ERROR].n >= ERRORS_MAX) return CLI_DONE;
    int result = run_batch(r, steps, n, &call, &state);
    const char *message = inner_call_next_message(&call);
    r->plan->may_be_outdated |= result == CLI_EXISTS;
    bool is_excused = result != CLI_DONE && state.is_denied && purpose == PLAN_TO_SHOW;
    bool is_halved = n > 1 && message != NULL && !is_excused && result != CLI_TIMED_OUT;
    if (result == CLI_TIMED_OUT) {
        for (; message != NULL; message = inner_call_next_message(&call))
            cli_fail(r->cli, CLI_TIMED_OUT, "%s", message);
    } else if (is_excused) {
        r->plan->unchecked_n += n;
        for (; state.would_ask && message != NULL; message = inner_call_next_message(&call)) {
            struct slice text = slice_of_text(message); /* the denial is not why it would ask */
            if (slice_take_prefix(&text, "warning: "))
                ARRAY_APPEND(&steps->notes, arena_text(&r->plan->arena, text));
        }
    } else if (!is_halved) {
        size_t errors_n = r->plan->remarks[REMARK_ERROR].n;
        note_outcome(r, steps, result != CLI_DONE, message, &call);
        if (result != CLI_DONE && r->plan->remarks[REMARK_ERROR].n == errors_n)
            plan_remark(r->plan, REMARK_ERROR, (struct file_place){ 0 }, "the dry run of %s failed",
                        steps->line.text);
    }
    inner_call_close(&call);
    steps->is_blocked = (state.would_ask || plan_step_has_known_loss(steps)) && !steps->is_accepted;
    if (!is_halved) return result == CLI_TIMED_OUT ? result : CLI_DONE;
    result = check_batch(r, steps, n / 2, purpose);
    return result != CLI_DONE ? result : check_batch(r, steps + n / 2, n - n / 2, purpose);
}

/* It reads no secret, but apply could never read one that the files do not name. */
static int check_password_sources(struct cli *cli, const struct plan *plan)
{
    int failed = CLI_DONE;
    for (size_t i = 0; i < plan->steps.n; i++) {
        const struct plan_step *step = &plan->steps.at[i];
        struct err err;
        if (rule_of(step)->run == set_passwords &&
            cluster_file_password_source(step->object, &err) == NULL)
            failed = cli_fail(cli, CLI_USAGE, "%s", err.text);
    }
    return failed;
}

int plan_check(struct cli *cli, struct plan *plan, enum plan_purpose purpose)
{
    struct runner r = runner_new(cli, plan, true);
    int failed = check_password_sources(cli, plan);
    r.planned_settings = json_object();
    for (size_t i = 0, n = 0; failed == CLI_DONE && i < plan->steps.n; i += n) {
        struct plan_step *step = &plan->steps.at[i];
        bool has_dry_run = rule_of(step)->command != NULL ||
                           option_find(step->line.command, slice_of_text("dry-run")) != NULL;
        n = step->depends ? 1 : batch_size(&r, step);
        if (has_dry_run && !step->depends) failed = check_batch(&r, step, n, purpose);
    }
    json_decref(r.planned_settings);
    free(r.args);
    return failed;
}

static int check_schema(struct runner *r, const struct declaration *d, json_t *checks)
{
    struct plan_command line = compare_schema_check(r->outer->groups, d, r->plan);
    struct inner_call call;
    inner_call_begin(&call, r->cli, r->args, NULL);
    int result = load(r, &line);
    if (result == CLI_DONE) result = run_schema_check(r->cli, r->args);
    inner_call_end(&call);
    json_t *rows = json_loads(call.output, 0, NULL), *row = json_incref(json_array_get(rows, 0));
    const char *message = inner_call_next_message(&call);
    if (message == NULL) message = "the schema registry gave no verdict";
    if (row == NULL)
        row = json_pack("{s:o, s:b}", "failure", show_text(slice_of_text(message)), "is_mistake",
                        result == CLI_USAGE);
    json_object_set_new_nocheck(checks, d->name, row);
    if (result == CLI_TIMED_OUT) cli_fail(r->cli, CLI_TIMED_OUT, "%s", message);
    json_decref(rows);
    inner_call_close(&call);
    return result == CLI_TIMED_OUT ? result : CLI_DONE;
}

int plan_check_schemas(struct cli *cli, const struct declarations *files, struct plan *plan,
                       json_t **out)
{
    struct runner r = runner_new(cli, plan, false);
    int failed = CLI_DONE;
    *out = json_object();
    for (size_t i = 0; failed == CLI_DONE && i < files->of[DECLARED_SCHEMA].n; i++) {
        const struct declaration *d = files->of[DECLARED_SCHEMA].at[i];
        if (declared_find(&d->options, "file") != NULL) failed = check_schema(&r, d, *out);
    }
    free(r.args);
    return failed;
}

/* ---- applying ---- */

static void make_random_password(struct cli *cli, struct user_password *out)
{
    uint8_t random[32];
    env_random(cli->opts->env, random, sizeof random);
    hex_encode(slice_of(random, sizeof random), out->text);
    out->size_bytes = 2 * sizeof random;
    explicit_bzero(random, sizeof random);
}

static int read_passwords(struct runner *r)
{
    int failed = CLI_DONE;
    for (size_t i = 0; i < r->plan->steps.n; i++) {
        const struct plan_step *step = &r->plan->steps.at[i];
        if (rule_of(step)->run != set_passwords) continue;
        struct user_password *password = r->passwords[i] = calloc(1, sizeof *password);
        struct err err;
        ASSERT(password != NULL);
        if (step->action == STEP_REMOVES)
            make_random_password(r->cli, password);
        else if (cluster_file_password(r->cli, step->object, password->text, sizeof password->text,
                                       &err) == STATUS_OK)
            password->size_bytes = strlen(password->text);
        else
            failed = cli_fail(r->cli, CLI_USAGE, "%s", err.text);
    }
    return failed != CLI_DONE ? cli_fail(r->cli, CLI_USAGE, "nothing was changed") : CLI_DONE;
}

static int unblock(struct runner *r)
{
    size_t blocked_n = plan_count_blocked(r->plan);
    if (blocked_n > 0 && (!confirm_has_terminal(r->cli) || args_is_dry_run(r->outer)))
        return cli_fail(r->cli, CLI_FAILED, "nothing was changed, because %zu step%s blocked",
                        blocked_n, blocked_n == 1 ? " is" : "s are");
    for (size_t i = 0; i < r->plan->steps.n; i++) {
        struct plan_step *step = &r->plan->steps.at[i];
        if (!step->is_blocked) continue;
        if (!confirm_step(r->cli, "Run %s anyway?", step->line.text)) return CLI_FAILED;
        step->is_blocked = false;
        step->is_accepted = true;
    }
    return CLI_DONE;
}

/* The plan has shown the warnings of the dry runs. */
static void pass_on_messages(struct runner *r, struct inner_call *call, json_t *shown)
{
    for (const char *message; (message = inner_call_next_message(call)) != NULL;) {
        struct slice text = slice_of_text(message);
        slice_take_prefix(&text, "warning: ");
        if (json_object_getn(shown, (const char *)text.at, text.n) == NULL)
            cli_fail(r->cli, CLI_DONE, "%s", message);
    }
}

/* A shared request can succeed for some of its topics. Its output has an object for each of those. */
static void mark_changed_topics(struct plan_step *steps, size_t n, const char *output)
{
    json_error_t end;
    for (json_t *row; (row = json_loads(output, JSON_DISABLE_EOF_CHECK, &end)) != NULL;
         output += end.position) {
        for (size_t i = 0; i < n; i++)
            steps[i].is_done |=
                slice_equal_text(slice_of_text(tree_text(row, "topic")), steps[i].object->name);
        json_decref(row);
    }
}

static int run_steps(struct runner *r)
{
    int failed = CLI_DONE;
    for (size_t i = 0, n = 0; failed == CLI_DONE && i < r->plan->steps.n; i += n) {
        struct plan_step *steps = &r->plan->steps.at[i];
        struct inner_call call;
        struct cli_step state;
        json_t *shown = json_object();
        n = batch_size(r, steps);
        if (r->cli->opts->err_width > 0)
            cli_progress(r->cli, plan_printf(r->plan, "step %zu of %zu: %s", i + 1,
                                             r->plan->steps.n, steps->line.text));
        failed = run_batch(r, steps, n, &call, &state);
        for (size_t j = 0; j < n; j++) {
            steps[j].is_done = failed == CLI_DONE;
            for (size_t k = 0; k < steps[j].notes.n; k++)
                json_object_set_new_nocheck(shown, steps[j].notes.at[k], json_null());
        }
        if (failed != CLI_DONE && n > 1 && steps->object != NULL &&
            steps->object->kind == DECLARED_TOPIC)
            mark_changed_topics(steps, n, call.output);
        steps->is_blocked = failed != CLI_DONE && state.would_ask && !steps->is_accepted;
        pass_on_messages(r, &call, shown);
        inner_call_close(&call);
        json_decref(shown);
    }
    cli_progress(r->cli, NULL);
    return failed;
}

int plan_apply(struct cli *cli, struct plan *plan)
{
    struct runner r = runner_new(cli, plan, false);
    r.passwords = (struct user_password **)calloc(plan->steps.n + 1, sizeof *r.passwords);
    ASSERT(r.passwords != NULL && plan->remarks[REMARK_ERROR].n == 0 &&
           plan->remarks[REMARK_UNKNOWN].n == 0);
    int failed = read_passwords(&r);
    if (failed == CLI_DONE) failed = unblock(&r);
    plan->has_begun = failed == CLI_DONE && !args_is_dry_run(cli->args);
    if (plan->has_begun) failed = run_steps(&r);
    for (size_t i = 0; i < plan->steps.n; i++) {
        if (r.passwords[i] != NULL) explicit_bzero(r.passwords[i], sizeof *r.passwords[i]);
        free(r.passwords[i]);
    }
    free((void *)r.passwords);
    free(r.args);
    return failed;
}
