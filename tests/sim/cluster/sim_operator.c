#include "tests/sim/cluster/sim_operator.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/client/cli.h"
#include "tests/sim/cluster/problem_tally.h"

enum { ARGUMENTS_MAX = 32, PAUSE_MS = 300, AWAIT_MS = 120000 };

/* ---- the CLI ---- */

static void run_one_event(void *sim)
{
    bool has_run = sim_step(sim);
    ASSERT(has_run);
}

/* The CLI looks after each event whether its wait is over. */
static void ignore_stop(void *sim)
{
}

static char *controllers_variable(struct flotilla *f)
{
    struct text text = { 0 };
    for (int n = 1; n <= flotilla_controllers(f); n++)
        text_add(&text, "%s%s:%d", n == 1 ? "FLOTILLA_CONTROLLERS=" : ",",
                 flotilla_host(f, CONTROLLER(n)), CONTROLLER_PORT);
    return text_take(&text);
}

/* `argv` ends with NULL. If `output` is not NULL, it gets the standard output as JSON. */
static int run_cli(struct sim_operator *o, char *const *argv, json_t **output)
{
    char *environment[] = { controllers_variable(o->f), NULL }, *out, *err;
    size_t out_n, err_n;
    int argc = 0;
    while (argv[argc] != NULL) argc++;
    const struct cli_opts opts = { .env = sim_process_env(sysadmin_process(o->admin)),
                                   .run = run_one_event,
                                   .stop = ignore_stop,
                                   .arg = flotilla_sim(o->f),
                                   .out = open_memstream(&out, &out_n),
                                   .err = open_memstream(&err, &err_n),
                                   .in = -1,
                                   .environment = environment };
    int status = cli_main(&opts, argc, argv);
    fclose(opts.out);
    fclose(opts.err);
    snprintf(o->output, sizeof o->output, "%s", out);
    snprintf(o->warnings, sizeof o->warnings, "%s", err);
    if (output != NULL)
        *output = json_loads(out, 0, NULL);
    else if (status != CLI_DONE)
        snprintf(o->error, sizeof o->error, "%s", err);
    if (status == CLI_USAGE) fprintf(stderr, "broken: Advice: an invalid command line: %s", err);
    ASSERT(status != CLI_USAGE);
    free(environment[0]);
    free(out);
    free(err);
    return status;
}

static int run_line(struct sim_operator *o, char *line, json_t **output)
{
    char program[] = "flotilla", *argv[ARGUMENTS_MAX + 1] = { program };
    for (size_t n = 1; line != NULL; n++) {
        ASSERT(n < ARGUMENTS_MAX);
        argv[n] = strsep(&line, " ");
    }
    return run_cli(o, argv, output);
}

int operator_runs(struct sim_operator *o, const char *format, ...)
{
    char line[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    return run_line(o, line, NULL);
}

/* ---- the status ---- */

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static bool flag_of(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

static const json_t *problem_at(const json_t *status, size_t index)
{
    return json_array_get(json_object_get(status, "problems"), index);
}

/* The problems, and then the findings. */
static const json_t *listed_at(const json_t *status, size_t index)
{
    size_t problems = json_array_size(json_object_get(status, "problems"));
    return index < problems ? problem_at(status, index)
                            : json_array_get(json_object_get(status, "findings"), index - problems);
}

json_t *operator_status(struct sim_operator *o)
{
    char line[] = "cluster status --check --timeout 5s -o json";
    json_t *status;
    bool has_passed = run_line(o, line, &status) == CLI_DONE;
    ASSERT(status != NULL && has_passed == flag_of(status, "is_healthy"));
    const json_t *p = problem_at(status, 0);
    snprintf(o->problem, sizeof o->problem, "%s: %s", text_of(p, "code"), text_of(p, "message"));
    for (size_t i = 0; (p = listed_at(status, i)) != NULL; i++)
        problem_tally_note_code(o->f, slice_of_text(text_of(p, "code")));
    return status;
}

json_t *operator_reads(struct sim_operator *o, const char *command)
{
    char line[1024];
    json_t *output;
    snprintf(line, sizeof line, "%s", command);
    int status = run_line(o, line, &output);
    ASSERT(status == CLI_DONE && output != NULL);
    return output;
}

bool operator_sees(struct sim_operator *o, enum problem_code code)
{
    json_t *status = operator_status(o);
    bool is_listed = false;
    for (size_t i = 0; listed_at(status, i) != NULL; i++)
        is_listed |= strcmp(text_of(listed_at(status, i), "code"), problem_row(code)->code) == 0;
    json_decref(status);
    return is_listed;
}

bool operator_awaits(struct sim_operator *o, enum problem_code code)
{
    struct sim *sim = flotilla_sim(o->f);
    for (uint64_t end_ms = sim_now_ms(sim) + AWAIT_MS; sim_now_ms(sim) < end_ms;
         flotilla_run(o->f, PAUSE_MS))
        if (operator_sees(o, code)) return true;
    return false;
}

/* ---- remedies; each function returns whether it has changed anything ---- */

static bool run_command(struct sim_operator *o, const json_t *remedy)
{
    static const char waiting[] = "flotilla cluster status";
    const json_t *arguments = json_object_get(remedy, "arguments");
    char *argv[ARGUMENTS_MAX + 1] = { 0 };
    size_t n = json_array_size(arguments);
    ASSERT(n > 0 && n <= ARGUMENTS_MAX);
    if (strncmp(text_of(remedy, "command"), waiting, strlen(waiting)) == 0)
        return false; /* the next step does that */
    for (size_t i = 0; i < n; i++)
        argv[i] = strdup(json_string_value(json_array_get(arguments, i)));
    int status = run_cli(o, argv, NULL);
    for (size_t i = 0; i < n; i++) free(argv[i]);
    return status == CLI_DONE;
}

static bool start_nodes(struct sim_operator *o, bool is_broker, int id)
{
    int count = is_broker ? flotilla_brokers(o->f) : flotilla_controllers(o->f);
    bool has_started = false;
    for (int n = 1; n <= count; n++) {
        int node = is_broker ? BROKER(n) : CONTROLLER(n);
        if ((id == 0 || id == n) && !flotilla_is_alive(o->f, node) && !(o->lost_nodes & 1U << node))
            has_started |= flotilla_try_start(o->f, node);
    }
    return has_started;
}

static bool follow(struct sim_operator *o, const json_t *remedy)
{
    const char *name = text_of(remedy, "action");
    if (strcmp(name, "run") == 0) return run_command(o, remedy);
    enum remedy_action action = 0;
    while (strcmp(name, remedy_action_name(action)) != 0) action++;
    bool is_broker = strcmp(text_of(remedy, "node_role"), "broker") == 0;
    int id = (int)json_integer_value(json_object_get(remedy, "node_id"));
    if (action == REMEDY_START && start_nodes(o, is_broker, id)) return true;
    return o->act != NULL &&
           o->act(o->arg, action, id != 0 && is_broker ? BROKER(id) : CONTROLLER(id));
}

static bool is_concerned(const struct sim_operator *o, const json_t *problem)
{
    if (o->ignores_restarts && strcmp(text_of(problem, "code"), "node_restarting") == 0)
        return false;
    return !o->only_restores_redundancy || (flag_of(problem, "forbids_stop") &&
                                            strcmp(text_of(problem, "severity"), "warning") != 0);
}

enum risk { RISK_NONE, RISK_OF_LOSS, RISK_UNWEIGHED };

static bool has_risk(const json_t *remedy, enum risk risk)
{
    static const char condition[] = "only if";
    if (risk != RISK_UNWEIGHED) return flag_of(remedy, "is_lossy") == (risk == RISK_OF_LOSS);
    return strncmp(text_of(remedy, "description"), condition, strlen(condition)) != 0;
}

static bool follow_first(struct sim_operator *o, const json_t *status, enum risk risk)
{
    const json_t *p, *remedy;
    for (size_t i = 0; (p = problem_at(status, i)) != NULL; i++) {
        const json_t *remedies = is_concerned(o, p) ? json_object_get(p, "remedies") : NULL;
        for (size_t j = 0; (remedy = json_array_get(remedies, j)) != NULL; j++)
            if (has_risk(remedy, risk) && follow(o, remedy)) return true;
    }
    return false;
}

bool operator_step(struct sim_operator *o)
{
    json_t *status = operator_status(o);
    bool is_clear = true;
    for (size_t i = 0; problem_at(status, i) != NULL; i++)
        is_clear &= !is_concerned(o, problem_at(status, i));
    if (o->follows_printed_order)
        follow_first(o, status, RISK_UNWEIGHED);
    else if (!follow_first(o, status, RISK_NONE) && o->may_lose_records)
        follow_first(o, status, RISK_OF_LOSS);
    json_decref(status);
    return is_clear;
}

bool operator_resolves(struct sim_operator *o, uint64_t max_ms)
{
    struct sim *sim = flotilla_sim(o->f);
    for (uint64_t end_ms = sim_now_ms(sim) + max_ms; sim_now_ms(sim) < end_ms;
         flotilla_run(o->f, PAUSE_MS))
        if (operator_step(o)) return true;
    return false;
}
