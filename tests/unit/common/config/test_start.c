#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/version.h"
#include "common/config/start.h"

static char *read_good(const char *path, size_t *size_bytes, struct err *err)
{
    assert_string_equal(path, "some.yaml");
    *size_bytes = strlen("rack: a\n");
    return strdup("rack: a\n");
}

static char *read_wrong(const char *path, size_t *size_bytes, struct err *err)
{
    *size_bytes = strlen("rac: a\n");
    return strdup("rac: a\n");
}

static char *read_nothing(const char *path, size_t *size_bytes, struct err *err)
{
    err_set(err, "%s does not exist", path);
    return NULL;
}

static char *read_never(const char *path, size_t *size_bytes, struct err *err)
{
    fail();
    return NULL;
}

static enum config_start start(const char *word, const char *word2, config_read_file read_file,
                               struct config **config, char **text)
{
    char *const argv[] = { (char *)"x", (char *)word, (char *)word2, NULL };
    int argc = word == NULL ? 1 : word2 == NULL ? 2 : 3;
    char *const environment[] = { (char *)"FLOTILLA_NODE_ID=4", NULL };
    return config_start(CONFIG_BROKER, argc, argv, environment, read_file, config, text);
}

static void assert_answer(enum config_start got, enum config_start expected, char *text,
                          const char *expected_text)
{
    assert_int_equal(got, expected);
    assert_string_equal(text, expected_text);
    free(text);
}

TEST(a_program_runs_with_file_and_environment)
{
    struct config *config;
    char *text;
    assert_int_equal(start("--config", "some.yaml", read_good, &config, &text), CONFIG_START_RUN);
    assert_null(text);
    assert_string_equal(config_broker(config)->rack, "a");
    assert_int_equal(config_broker(config)->node_id, 4);
    config_free(config);
    assert_int_equal(start(NULL, NULL, read_never, &config, &text), CONFIG_START_RUN);
    config_free(config);
}

TEST(what_only_asks_is_answered_without_a_configuration)
{
    struct config *config;
    char *text;
    enum config_start s = start("--version", NULL, read_never, &config, &text);
    assert_answer(s, CONFIG_START_DONE, text,
                  "flotilla-broker " FLOTILLA_VERSION " (commit unknown)\n");
    s = start("--check-config", "--config=some.yaml", read_good, &config, &text);
    assert_answer(s, CONFIG_START_DONE, text, "some.yaml: the configuration is valid\n");
    config_free(config);
    assert_int_equal(start("--help", NULL, read_never, &config, &text), CONFIG_START_DONE);
    assert_memory_equal(text, "Usage: flotilla-broker ", 23);
    free(text);
    s = start("--print-config", "--config=some.yaml", read_good, &config, &text);
    assert_int_equal(s, CONFIG_START_DONE);
    assert_non_null(strstr(text, "# some.yaml:1:7\n"));
    assert_non_null(strstr(text, "# environment FLOTILLA_NODE_ID\n"));
    config_free(config);
    free(text);
}

TEST(what_is_wrong_is_said_with_the_programs_name)
{
    struct config *config;
    char *text;
    enum config_start s = start("--config=gone.yaml", NULL, read_nothing, &config, &text);
    assert_answer(s, CONFIG_START_REFUSED, text, "flotilla-broker: gone.yaml does not exist\n");
    s = start("--config=wrong.yaml", "--check-config", read_wrong, &config, &text);
    assert_answer(s, CONFIG_START_REFUSED, text,
                  "flotilla-broker: wrong.yaml:1:1: rac: unknown key; did you mean rack?\n");
    s = start("--sett", NULL, read_never, &config, &text);
    assert_answer(s, CONFIG_START_REFUSED, text,
                  "flotilla-broker: --sett: unknown option; see --help\n");
    assert_null(config);
}

TEST(kafkas_data_directory_stops_a_node_that_has_chosen_none)
{
    static const struct {
        const char *variable, *set;
        enum config_start expected;
    } rows[] = {
        { "KAFKA_LOG_DIRS=/var/lib/kafka/data", "log_level=info", CONFIG_START_REFUSED },
        { "KAFKA_CFG_LOG_DIR=/bitnami/kafka", "log_level=info", CONFIG_START_REFUSED },
        { "KAFKA_LOG_DIRS=/var/lib/kafka/data", "data=/srv/node", CONFIG_START_RUN },
        { "KAFKA_LOG_DIRS=", "log_level=info", CONFIG_START_RUN },
    };
    for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
        char *const argv[] = { (char *)"x", (char *)"--set", (char *)rows[i / 2].set, NULL };
        char *const environment[] = { (char *)rows[i / 2].variable, NULL };
        struct config *config;
        char *text;
        assert_int_equal(config_start(i % 2 == 0 ? CONFIG_BROKER : CONFIG_CONTROLLER, 3, argv,
                                      environment, read_never, &config, &text),
                         rows[i / 2].expected);
        if (config == NULL) assert_non_null(strstr(text, "FLOTILLA_DATA"));
        free(text);
        config_free(config);
    }
}

TEST(a_kafka_variable_stops_only_a_broker_that_would_delete_what_it_asks_to_keep)
{
    static const struct {
        const char *environment[3], *set, *advice; /* without advice, the broker starts */
    } rows[] = {
        { { "KAFKA_LOG_RETENTION_HOURS=168" }, "rack=a", NULL },
        { { "KAFKA_LOG_RETENTION_HOURS=1" }, "rack=a", NULL },
        { { "KAFKA_LOG_RETENTION_HOURS=" }, "rack=a", NULL },
        { { "KAFKA_CFG_LOG_RETENTION_MINUTES=10080" }, "rack=a", NULL },
        { { "KAFKA_LOG_RETENTION_HOURS=-1", "KAFKA_LOG_RETENTION_MS=1000" }, "rack=a", NULL },
        { { "KAFKA_LOG_RETENTION_BYTES=-1" }, "rack=a", NULL },
        { { "KAFKA_LOG_CLEANUP_POLICY=compact, delete" }, "rack=a", NULL },
        { { "KAFKA_LOG_RETENTION_HOURS=720" }, "log.retention.ms=30d", NULL },
        { { "KAFKA_LOG_RETENTION_MS=-1" }, "log.retention.ms=-1", NULL },
        { { "KAFKA_LOG_CLEANUP_POLICY=compact" }, "log.retention.ms=-1", NULL },
        { { "KAFKA_LOG_RETENTION_HOURS=169" }, "rack=a", "FLOTILLA_LOG__RETENTION__HOURS?" },
        { { "KAFKA_LOG_RETENTION_HOURS=-1" }, "rack=a", "__HOURS?" },
        { { "KAFKA_CFG_LOG_RETENTION_MS=-1" }, "rack=a", "__MS?" },
        { { "KAFKA_LOG_RETENTION_MINUTES=\"10081\"" }, "rack=a", "__MINUTES?" },
        { { "KAFKA_LOG_RETENTION_HOURS=9223372036854775807" }, "rack=a", "__HOURS?" },
        { { "KAFKA_LOG_RETENTION_MS=30d" }, "rack=a", "__MS?" },
        { { "KAFKA_LOG_RETENTION_HOURS=168" }, "log.retention.ms=1d", "__HOURS?" },
        { { "KAFKA_LOG_RETENTION_BYTES=-1" }, "log.retention.bytes=1GiB", "__BYTES?" },
        { { "KAFKA_CFG_LOG_CLEANUP_POLICY=compact" }, "rack=a", "flotilla cluster config" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char *const argv[] = { (char *)"x", (char *)"--set", (char *)rows[i].set, NULL };
        struct config *config;
        char *text;
        enum config_start got =
            config_start(CONFIG_BROKER, 3, argv, (char *const *)rows[i].environment, read_never,
                         &config, &text);
        assert_int_equal(got, rows[i].advice != NULL ? CONFIG_START_REFUSED : CONFIG_START_RUN);
        if (rows[i].advice != NULL) assert_non_null(strstr(text, rows[i].advice));
        free(text);
        config_free(config);
    }
}
