/* Configuration as people and their tools write it: each spelling gives the result of the plain
 * one, or an error that names the cause. */
#include <ctype.h>

#include "common/config/option.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdio.h>
#include <string.h>

#define LIST(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static void assert_same_broker(struct config *take_typed, const char *plain_file)
{
    struct config *plain = loaded(CONFIG_BROKER, plain_file, NO_ENVIRONMENT, NO_SETS);
    assert_memory_equal(config_broker(take_typed), config_broker(plain),
                        sizeof(struct config_broker));
    config_free(plain);
    config_free(take_typed);
}

static void assert_error_has(enum config_program program, const char *file,
                             const char *const *environment, const char *cause)
{
    struct config *c;
    struct err err;
    assert_int_equal(load(program, file, environment, NO_SETS, &c, &err), STATUS_INVALID);
    if (strstr(err.text, cause) == NULL) fail_msg("'%s' lacks '%s'", err.text, cause);
}

static void assert_only_warning_has(const struct config *c, const char *text)
{
    assert_non_null(config_warning(c, 0));
    assert_null(config_warning(c, 1));
    if (strstr(config_warning(c, 0), text) == NULL)
        fail_msg("'%s' lacks '%s'", config_warning(c, 0), text);
}

TEST(other_spellings_in_a_file_give_the_same_values)
{
    static const char *const rows[][2] = {
        { "\xef\xbb\xbfnode_id: 2\nrack: a\n", "node_id: 2\nrack: a\n" },
        { "\xef\xbb\xbf---\r\nnode_id: 2\r\n", "node_id: 2" },
        { "node_id: \"2\"", "node_id: 2" },
        { "insecure: yes", "insecure: true" },
        { "insecure: 'True'", "insecure: true" },
        { "auto.create.topics.enable: OFF", "auto.create.topics.enable: false" },
        { "log_level: DEBUG", "log_level: debug" },
        { "memory: 10GB", "memory: 10000000000" },
        { "memory: 10 GiB", "memory: 10737418240" },
        { "memory: 512Mi", "memory: 512MiB" },
        { "memory: 1.5 gib", "memory: 1536MiB" },
        { "log.retention.ms: 2 weeks", "log.retention.ms: 14d" },
        { "log.retention.ms: 1h30m", "log.retention.ms: 90m" },
        { "election_timeout: 1.5s", "election_timeout: 1500ms" },
        { "scrub_every: 0", "scrub_every: 0ms" },
        { "controllers: a:1, b:2,c:3", "controllers: [a:1, b:2, c:3]" },
        { "controllers: ['a:1, b:2, c:3']", "controllers: [a:1, b:2, c:3]" },
        { "allow: 10.0.0.0/8", "allow: [10.0.0.0/8]" },
        { "http: PLAINTEXT://127.0.0.1:1", "http: 127.0.0.1:1" },
        { "http: http://localhost.:1/", "http: localhost:1" },
        { "controllers: 1@CONTROLLER://a:1", "controllers: [1@a:1]" },
        { "broker.id: 4\nbroker.rack: a", "node_id: 4\nrack: a" },
        { "controller.quorum.voters: 1@a:1,2@b:1,3@c:1", "controllers: [1@a:1, 2@b:1, 3@c:1]" },
        { "log.retention.hours: 48", "log.retention.ms: 172800000" },
        { "log: {retention: {minutes: '60'}}", "log.retention.ms: 3600000" },
        { "log.retention.hours: -1", "log.retention.ms: -1" },
        { "log.roll.hours: 1", "log.roll.ms: 3600000" },
        /* As in Kafka, ms wins over minutes and minutes over hours, in any order. */
        { "log.retention.ms: 5\nlog.retention.hours: 1", "log.retention.ms: 5" },
        { "log.retention.hours: 1\nlog.retention.ms: 5", "log.retention.ms: 5" },
        { "log.retention.minutes: 5\nlog.retention.hours: 1", "log.retention.ms: 5m" },
    };
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_same_broker(loaded(CONFIG_BROKER, rows[i][0], NO_ENVIRONMENT, NO_SETS), rows[i][1]);
}

TEST(other_spellings_in_variables_and_sets_give_the_same_values)
{
    assert_same_broker(
        loaded(CONFIG_BROKER, "log.retention.ms: 5",
               LIST("FLOTILLA_LOG__RETENTION__HOURS=2", "FLOTILLA_NODE_ID=\"3\"\r"),
               LIST("controllers=[a:1, b:2, c:3]", "memory = 1 GiB")),
        "{log.retention.ms: 2h, node_id: 3, controllers: [a:1, b:2, c:3], memory: 1GiB}");
}

TEST(a_mistake_in_a_file_is_reported_with_its_cause)
{
    static const char *const rows[][2] = {
        { "log:\n\tretention.ms: 1d\n", "line 2 contains a tab" },
        { "log:\n  roll.ms: 1d\n\tretention.ms: 1d\n", "line 3 contains a tab" },
        { "\xff\xfen", "UTF-8" },
        { "node_id:\xc2\xa0 1\n", "line 1 contains a NO-BREAK SPACE" },
        { "node_id:\xc2\xa0 1\nrack: a\n", "line 1 contains a NO-BREAK SPACE" },
        { "node_id: \xc2\xa0"
          "1\n",
          "c.yaml:1:10: node_id: '\\xc2\\xa01'" },
        { "log:\n\xc2\xa0\xc2\xa0roll.ms: 1d\n", "line 2 contains a NO-BREAK SPACE" },
        { "rack: a\n\xe2\x80\x8bnode_id: 1\n", "c.yaml:2:1: \\xe2\\x80\\x8bnode_id: unknown key" },
        { "memory: \xe2\x80\x9c"
          "1GiB\xe2\x80\x9d\n",
          "c.yaml:1:9: memory: '\\xe2\\x80\\x9c1GiB" },
        { "node_id:1\n", "c.yaml:1:1: expected a section of key: value lines" },
        { "node_id:1\nrack: a\n", "c.yaml:1:1: expected a section of key: value lines" },
        { "rack: a\nnode_id:1\ninsecure: true\n", "write 'key: value'" },
        { "http: [::1]:9092\n", "an IPv6 address needs quotes" },
        { "controllers: [1@[::1]:9190]\n", "an IPv6 address needs quotes" },
        { "controllers:\n  - [::1]:9190\n", "an IPv6 address needs quotes" },
        { "# Kafka\nnode.id=1\n\nlog.dirs=/a\n", "c.yaml:2:1: expected a section of key: value" },
        { "log.dirs: /a\n", "is called data here" },
        { "advertised.listeners: a:1\n", "is called listeners.<name>.advertised here" },
        { "listeners: PLAINTEXT://a:1\n", "listeners.<name>.bind" },
        { "num.io.threads: 8\n", "this Kafka setting does not exist here" },
        { "log.retention.hour: 8\n", "did you mean log.retention.hours? It is in hours." },
        { "offsets.retention.minute: 8\n", "It is in minutes." },
        { "log.retention.hours: 0\n", "log.retention.hours: '0' is out of range" },
        { "memory: 1G\n", "ambiguous unit" },
        { "log.retention.ms: 1M\n", "ambiguous unit" },
        { "memory: 1,5GiB\n", "separator between its digits" },
        { "http: SASL_SSL://a:1\n", "asks for TLS or SASL" },
        { "http: a:1,b:2\n", "only one address" },
        { "data: /mnt/d1,/mnt/d2\n", "looks like a list" },
        { "data: /mnt/d1 /mnt/d2\n", "looks like a list" },
        { "data: $NOT_SET/x\n", "NOT_SET, which is empty or not set" },
        { "data: ~/x\n", "HOME, which is empty or not set" },
        { "data: ~kafka/x\n", "~user" },
        { "data: ${A:-/x}\n", "neither as $NAME nor as ${NAME}" },
    };
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_error_has(CONFIG_BROKER, rows[i][0], NO_ENVIRONMENT, rows[i][1]);
    assert_error_has(CONFIG_CONTROLLER, "listeners: CONTROLLER://a:1\n", NO_ENVIRONMENT,
                     "use listen");
}

TEST(a_host_name_keeps_its_final_dot)
{
    struct config *c =
        loaded(CONFIG_CONTROLLER, "controllers: [1@c.example.:1]\nadvertised: c.example:1",
               NO_ENVIRONMENT, NO_SETS);
    assert_string_equal(config_controller(c)->advertised.host, "c.example.");
    config_free(c);
}

TEST(the_data_directory_expands_the_tilde_and_variables)
{
    static const char *const rows[][2] = {
        { "data: ~/x", "data: /home/a/x" },
        { "data: '~'", "data: /home/a" },
        { "data: $HOME/x", "data: /home/a/x" },
        { "data: /d/${HOME_ID}b/$HOME_ID", "data: /d/7b/7" },
        { "data: /d/a~$/1$2", "data: /d/a~$/1$2" },
    };
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_same_broker(loaded(CONFIG_BROKER, rows[i][0], LIST("HOME_ID=7", "HOME=/home/a"),
                                  NO_SETS),
                           rows[i][1]);
    assert_error_has(CONFIG_BROKER, "data: $DISKS", LIST("DISKS=/a,/b"), "looks like a list");
}

static bool every_directory_exists(const char *path)
{
    return true;
}

TEST(an_existing_data_directory_of_the_literal_name_stays_in_use)
{
    static const char *const sets[] = { "data=~/x", "data=$HOME/x", "data=/a,/b" };
    for (size_t i = 0; i < COUNT(sets); i++) {
        struct config *c;
        struct config_sources from = { .program = CONFIG_CONTROLLER,
                                       .environment = (char *const *)LIST("HOME=/home/a"),
                                       .sets = &sets[i],
                                       .sets_count = 1,
                                       .is_directory = every_directory_exists };
        assert_int_equal(config_load(&from, &c, NULL), STATUS_OK);
        assert_string_equal(config_controller(c)->data, sets[i] + strlen("data="));
        assert_only_warning_has(c, "literal name");
        config_free(c);
    }
}

TEST(a_variable_that_is_no_option_causes_a_warning_only)
{
    static const char *const rows[][2] = {
        { "FLOTILLA_WEATHER=1", "unknown environment variable name=FLOTILLA_WEATHER" },
        { "FLOTILLA_=1", "name=FLOTILLA_" },
        { "FLOTILLA_VERSION=0.8.0", "name=FLOTILLA_VERSION" },
        { "FLOTILLA_HOME=/opt/flotilla", "name=FLOTILLA_HOME" },
        { "FLOTILLA_BROKER_HOST=a", "name=FLOTILLA_BROKER_HOST" },
        { "FLOTILLA_KAFKA_PORT=9092", "name=FLOTILLA_KAFKA_PORT" },
        { "FLOTILLA_CFG_=1", "name=FLOTILLA_CFG_" },
        { "FLOTILLA_INSTALL_DIR=/opt", "name=FLOTILLA_INSTALL_DIR" },
        { "FLOTILLA_HOST=a", "name=FLOTILLA_HOST" },
        { "FLOTILLA_PORT=9092", "name=FLOTILLA_PORT" },
        { "FLOTILLA_LICENSE_FILE=/a", "name=FLOTILLA_LICENSE_FILE" },
        { "FLOTILLA_NUM_IO_THREADS=8", "name=FLOTILLA_NUM_IO_THREADS" },
        { "FLOTILLA_LOG__FLUSH__INTERVAL__MS=1", "name=FLOTILLA_LOG__FLUSH__INTERVAL__MS" },
        { "FLOTILLA_LOG__INDEX__INTERVAL__BYTES=1", "name=FLOTILLA_LOG__INDEX__INTERVAL__BYTES" },
        { "FLOTILLA_MIN__INSYNC__REPLICAS=2", "name=FLOTILLA_MIN__INSYNC__REPLICAS" },
        { "FLOTILLA_AUTHENTICATION=mtls", "for controllers name=FLOTILLA_AUTHENTICATION" },
        { "FLOTILLA_CONTROLLERS=a:1,b:1", "format of the flotilla command" },
        { "KAFKA_LOG_DIRS=/a", "name=KAFKA_LOG_DIRS use_instead=FLOTILLA_DATA" },
        { "KAFKA_CFG_NODE_ID=2", "use_instead=FLOTILLA_NODE_ID" },
        { "KAFKA_LOG_ROLL_HOURS=2", "use_instead=FLOTILLA_LOG__ROLL__HOURS" },
        { "KAFKA_HEAP_OPTS=-Xmx1g", "ignoring Kafka environment variable name=KAFKA_HEAP_OPTS" },
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct config *c =
            loaded(CONFIG_BROKER, NULL, LIST(rows[i][0], "KAFKA_PORT=tcp://a:1"), NO_SETS);
        assert_only_warning_has(c, rows[i][1]);
        assert_same_broker(c, "");
    }
}

TEST(a_variable_that_spells_an_option_in_another_way_stops_the_start)
{
    static const char *const rows[][2] = {
        { "FLOTILLA_LOG_RETENTION_MS=-1", "did you mean FLOTILLA_LOG__RETENTION__MS?" },
        { "FLOTILLA_LOG__RETENTON__MS=-1", "FLOTILLA_LOG__RETENTION__MS?" },
        { "FLOTILLA_log.retention.hours=9", "FLOTILLA_LOG__RETENTION__HOURS?" },
        { "flotilla_log__retention__ms=-1", "FLOTILLA_LOG__RETENTION__MS?" },
        { "FLOTILLA_RETENTION_MS=-1", "FLOTILLA_LOG__RETENTION__MS?" },
        { "FLOTILLA_LOG_RETENTION_DAYS=90", "environment FLOTILLA_LOG_RETENTION_DAYS: " },
        { "FLOTILLA_LISTENERS_KAFKA_AUTHENTICATION=PLAIN",
          "FLOTILLA_LISTENERS__KAFKA__AUTHENTICATION?" },
        { "FLOTILLA_LISTENERS__KAFKA__AUTH=PLAIN",
          "environment FLOTILLA_LISTENERS__KAFKA__AUTH: " },
        { "FLOTILLA_DENY__PRINCIPALS=User:a", "FLOTILLA_DENY_PRINCIPALS?" },
        { "FLOTILLA_TLS__CERTIFICATE=/a", "environment FLOTILLA_TLS__CERTIFICATE: " },
        { "FLOTILLA_rack=1", "FLOTILLA_RACK?" },
        { "FLOTILLA_LOG_DIRS=/a", "FLOTILLA_DATA?" },
        { "FLOTILLA_LOG__CLEANUP__POLICY=compact", "flotilla cluster config" },
        { "FLOTILLA_CFG_LOG_RETENTION_MS=-1", "FLOTILLA_LOG__RETENTION__MS?" },
        { "FLOTILLA_BROKER__LOG__RETENTION__MS=-1", "FLOTILLA_LOG__RETENTION__MS?" },
        { "FLOTILLA_KAFKA_CFG_LOG_RETENTION_HOURS=-1", "FLOTILLA_LOG__RETENTION__HOURS?" },
        { "FLOTILLA_CFG_BROKER_ID=2", "FLOTILLA_BROKER__ID?" },
        { "FLOTILLA_CONTROLLER_DATA_DIR=/a", "FLOTILLA_DATA?" },
        { "FLOTILLA_CFG_LOG_CLEANUP_POLICY=compact", "flotilla cluster config" },
        { "FLOTILLA_DATA_DIR=/a", "FLOTILLA_DATA?" },
        { "FLOTILLA_DATADIR=/a", "FLOTILLA_DATA?" },
        { "FLOTILLA_DATA_PATH=/a", "FLOTILLA_DATA?" },
        { "FLOTILLA_TLS_CERT_FILE=/a", "FLOTILLA_TLS__CERT?" },
        { "FLOTILLA_BROKER_CONFIG=/a.yaml", "--config FILE" },
        { "FLOTILLA_CONFIG=/a.yaml", "--config FILE" },
    };
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_error_has(CONFIG_BROKER, NULL, LIST(rows[i][0]), rows[i][1]);
}

TEST(every_option_with_single_underscores_takes_effect_or_stops_the_start)
{
    for (size_t i = 0; i < config_options_count; i++) {
        char variable[160];
        int n = snprintf(variable, sizeof variable, "FLOTILLA_%s=1", config_options[i].key);
        if (strchr(variable, '.') == NULL) continue;
        for (char *at = variable; at < variable + n; at++)
            *at = (char)(*at == '.' ? '_' : *at == '*' ? 'A' : toupper((unsigned char)*at));
        for (enum config_program program = 0; program < CONFIG_PROGRAMS; program++)
            if (config_option_is_of(&config_options[i], program))
                assert_error_has(program, NULL, LIST(variable), "did you mean FLOTILLA_");
    }
}

TEST(a_list_that_is_set_twice_causes_a_warning)
{
    struct config *c = loaded(CONFIG_BROKER, NULL, NO_ENVIRONMENT,
                              LIST("deny_principals=User:a", "deny_principals=User:b"));
    assert_only_warning_has(c, "key=deny_principals");
    config_free(c);
}

TEST(a_set_wins_over_an_invalid_variable)
{
    struct config *c =
        loaded(CONFIG_CONTROLLER, NULL, LIST("FLOTILLA_CONTROLLERS=a:1", "FLOTILLA_NODE_ID=x"),
               LIST("controllers=2@b:1", "node.id=2"));
    assert_string_equal(config_controller(c)->advertised.host, "b");
    config_free(c);
}

TEST(a_controller_ignores_the_controller_list_of_the_command)
{
    const char *const *three = LIST("FLOTILLA_CONTROLLERS=127.0.0.1:9190,b:1,c:1");
    struct config *c =
        loaded(CONFIG_CONTROLLER, "controllers: [1@a:1, 2@b:1, 3@c:1]", three, NO_SETS);
    assert_string_equal(config_controller(c)->advertised.host, "a");
    assert_only_warning_has(c, "FLOTILLA_CONTROLLERS");
    config_free(c);
    config_free(
        loaded(CONFIG_CONTROLLER, NULL, LIST("FLOTILLA_CONTROLLERS=127.0.0.1:9190"), NO_SETS));
    /* Without another list, each of the three would bootstrap a cluster of its own. */
    assert_error_has(CONFIG_CONTROLLER, NULL, three, "a cluster of its own");
}

TEST(the_number_of_warnings_is_bounded)
{
    const char *environment[101] = { NULL };
    for (size_t i = 0; i < 100; i++) environment[i] = "KAFKA_X=1";
    struct config *c = loaded(CONFIG_BROKER, NULL, environment, NO_SETS);
    assert_string_equal(config_warning(c, 63), "further configuration warnings are not shown");
    assert_null(config_warning(c, 64));
    config_free(c);
}
