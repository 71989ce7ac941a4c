#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdlib.h>
#include <string.h>

/* ---- defaults ------------------------------------------------------------------------------- */

TEST(without_any_source_a_broker_is_on_loopback_beside_one_controller)
{
    struct config *c = loaded(CONFIG_BROKER, NULL, NO_ENVIRONMENT, NO_SETS);
    const struct config_broker *b = config_broker(c);
    assert_int_equal(b->node_id, 1);
    assert_string_equal(b->data, "./flotilla-data/broker-1");
    assert_int_equal(b->listeners.count, 2);
    assert_string_equal(b->listeners.item[0].name, "kafka");
    assert_int_equal(b->listeners.item[0].kind, CONFIG_LISTENER_KAFKA);
    assert_int_equal(b->listeners.item[0].advertised.port, 9092);
    assert_int_equal(b->listeners.item[1].kind, CONFIG_LISTENER_CONTROL);
    assert_int_equal(b->listeners.item[1].bind.port, 9093);
    assert_int_equal(b->controllers.count, 1);
    assert_int_equal(b->controllers.item[0].node_id, -1);
    assert_int_equal(b->allow.count, 0);
    assert_true(b->auto_create_topics);
    assert_int_equal(b->default_replication, -1);
    assert_int_equal(b->message_max_bytes, LIMIT_BATCH_BYTES_DEFAULT);
    assert_int_equal(b->retention_ms, INT64_C(7) * 86400 * 1000);
    assert_int_equal(b->retention_bytes, CONFIG_UNLIMITED);
    assert_int_equal(b->election_timeout_ms, 750);
    config_free(c);
}

TEST(without_any_source_a_controller_is_where_that_broker_looks_for_it)
{
    struct config *b = loaded(CONFIG_BROKER, NULL, NO_ENVIRONMENT, NO_SETS);
    struct config *c = loaded(CONFIG_CONTROLLER, NULL, NO_ENVIRONMENT, NO_SETS);
    const struct config_controller *k = config_controller(c);
    assert_string_equal(k->data, "./flotilla-data/controller-1");
    assert_int_equal(k->controllers.count, 1);
    assert_int_equal(k->controllers.item[0].node_id, k->node_id);
    assert_true(config_address_equal(&k->controllers.item[0].address, &k->listen));
    assert_true(config_address_equal(&config_broker(b)->controllers.item[0].address, &k->listen));
    assert_false(config_address_collides(&config_broker(b)->http, &k->http));
    config_free(b);
    config_free(c);
}

TEST(an_empty_file_changes_nothing)
{
    static const char *const empty[] = { "", "\n", "# nothing\n", "---\n", "--- ~\n", "{}" };
    for (size_t i = 0; i < sizeof empty / sizeof empty[0]; i++) {
        struct config *c = loaded(CONFIG_BROKER, empty[i], NO_ENVIRONMENT, NO_SETS);
        assert_int_equal(config_broker(c)->listeners.count, 2);
        config_free(c);
    }
}

/* ---- a file ---------------------------------------------------------------------------------- */

TEST(a_file_fills_every_kind_of_field)
{
    struct config *c = loaded(CONFIG_BROKER,
                              "node_id: 7\n"
                              "data: /var/lib/flotilla\n"
                              "rack: 12\n"
                              "insecure: true\n"
                              "listeners:\n"
                              "  internal: {bind: '[::]:9092', advertised: broker7:9092}\n"
                              "  control:\n"
                              "    kind: control\n"
                              "    bind: 10.0.0.7:9093\n"
                              "controllers: [1@c1:9190, 2@c2:9190, \"3@[fd00::3]:9190\"]\n"
                              "allow:\n"
                              "  - 10.0.0.0/24\n"
                              "  - fd00::/8\n"
                              "log_level: warn\n"
                              "sync: file\n"
                              "memory: 1GiB\n"
                              "election_timeout: 2s\n"
                              "auto.create.topics.enable: false\n"
                              "default.replication.factor: 3\n"
                              "log.retention.ms: 1000\n",
                              NO_ENVIRONMENT, NO_SETS);
    const struct config_broker *b = config_broker(c);
    assert_int_equal(b->node_id, 7);
    assert_string_equal(b->data, "/var/lib/flotilla");
    assert_string_equal(b->rack, "12");
    assert_int_equal(b->listeners.count, 2);
    assert_string_equal(b->listeners.item[0].name, "internal");
    assert_int_equal(b->listeners.item[0].kind, CONFIG_LISTENER_KAFKA);
    assert_string_equal(b->listeners.item[0].bind.host, "::");
    assert_string_equal(b->listeners.item[0].advertised.host, "broker7");
    assert_int_equal(b->listeners.item[1].kind, CONFIG_LISTENER_CONTROL);
    assert_string_equal(b->listeners.item[1].advertised.host, "10.0.0.7");
    assert_int_equal(b->controllers.count, 3);
    assert_int_equal(b->controllers.item[2].node_id, 3);
    assert_string_equal(b->controllers.item[2].address.host, "fd00::3");
    assert_int_equal(b->allow.count, 2);
    assert_int_equal(b->allow.item[0].prefix_bits, 96 + 24);
    assert_int_equal(b->allow.item[1].prefix_bits, 8);
    assert_int_equal(b->log_level, TRACE_WARN);
    assert_int_equal(b->sync, CONFIG_SYNC_FILE);
    assert_int_equal(b->memory_bytes, 1 << 30);
    assert_int_equal(b->election_timeout_ms, 2000);
    assert_false(b->auto_create_topics);
    assert_int_equal(b->default_replication, 3);
    assert_int_equal(b->retention_ms, 1000);
    config_free(c);
}

TEST(nesting_and_dots_are_the_same)
{
    struct config *c = loaded(CONFIG_BROKER,
                              "log:\n"
                              "  retention: {ms: 1h, check.interval.ms: 1m}\n"
                              "  segment.bytes: 1MiB\n"
                              "listeners.kafka.bind: 127.0.0.1:1001\n"
                              "listeners.control: {bind: '127.0.0.1:1002', kind: control}\n",
                              NO_ENVIRONMENT, NO_SETS);
    const struct config_broker *b = config_broker(c);
    assert_int_equal(b->retention_ms, 3600 * 1000);
    assert_int_equal(b->retention_check_ms, 60 * 1000);
    assert_int_equal(b->segment_bytes, 1 << 20);
    assert_int_equal(b->listeners.count, 2);
    assert_int_equal(b->listeners.item[0].bind.port, 1001);
    config_free(c);
}

TEST(a_file_of_listeners_replaces_the_default_ones)
{
    struct config *c = loaded(CONFIG_BROKER,
                              "listeners:\n"
                              "  a: {bind: 127.0.0.1:1001}\n"
                              "  b: {bind: 127.0.0.1:1002, kind: control}\n",
                              NO_ENVIRONMENT, NO_SETS);
    assert_int_equal(config_broker(c)->listeners.count, 2);
    assert_string_equal(config_broker(c)->listeners.item[0].name, "a");
    config_free(c);
}

TEST(a_data_folder_is_named_after_the_node_unless_it_is_given)
{
    const char *const node[] = { "node_id=9", NULL };
    const char *const both[] = { "data=/d", "node_id=9", NULL };
    struct config *c = loaded(CONFIG_BROKER, NULL, NO_ENVIRONMENT, node);
    assert_string_equal(config_broker(c)->data, "./flotilla-data/broker-9");
    config_free(c);
    c = loaded(CONFIG_BROKER, NULL, NO_ENVIRONMENT, both);
    assert_string_equal(config_broker(c)->data, "/d");
    config_free(c);
}

/* ---- which source wins ------------------------------------------------------------------------ */

TEST(set_wins_over_environment_over_file_over_default)
{
    static const char *const environment[] = { "PATH=/bin", "FLOTILLA_RACK=env",
                                               "FLOTILLA_NUM__PARTITIONS=5", NULL };
    const char *const sets[] = { "num.partitions=6", "num.partitions=7", NULL };
    struct config *c =
        loaded(CONFIG_BROKER, "num.partitions: 4\nrack: file\nnode_id: 3\n", environment, sets);
    assert_int_equal(config_broker(c)->default_partitions, 7);
    assert_string_equal(config_broker(c)->rack, "env");
    assert_int_equal(config_broker(c)->node_id, 3);
    assert_int_equal(config_broker(c)->segment_bytes, 1 << 30);
    config_free(c);
}

TEST(a_list_of_a_later_source_replaces_the_whole_list)
{
    static const char *const environment[] = { "FLOTILLA_CONTROLLERS=1@a:1, 2@b:2 ,3@c:3", NULL };
    const char *const sets[] = { "allow=", NULL };
    struct config *c = loaded(CONFIG_BROKER, "controllers: [x:9]\nallow: [\"::1\", 127.0.0.1]\n",
                              environment, sets);
    const struct config_broker *b = config_broker(c);
    assert_int_equal(b->controllers.count, 3);
    assert_string_equal(b->controllers.item[1].address.host, "b");
    assert_int_equal(b->allow.count, 0);
    config_free(c);
}

/* As in a pod beside a Service that is called flotilla. */
TEST(what_kubernetes_says_of_services_is_passed_over)
{
    static const char *const environment[] = { "FLOTILLA_SERVICE_HOST=10.0.0.1",
                                               "FLOTILLA_SERVICE_PORT=9092",
                                               "FLOTILLA_SERVICE_PORT_KAFKA=9092",
                                               "FLOTILLA_PORT=tcp://10.0.0.1:9092",
                                               "FLOTILLA_PORT_9092_TCP=tcp://10.0.0.1:9092",
                                               "FLOTILLA_PORT_9092_TCP_PROTO=tcp",
                                               "FLOTILLA_PORT_9092_TCP_PORT=9092",
                                               "FLOTILLA_PORT_9092_TCP_ADDR=10.0.0.1",
                                               "FLOTILLA_BROKER_SERVICE_HOST=10.0.0.2",
                                               "FLOTILLA_RACK=A_SERVICE_PORT_1",
                                               NULL };
    struct config *c = loaded(CONFIG_BROKER, NULL, environment, NO_SETS);
    assert_string_equal(config_broker(c)->rack, "A_SERVICE_PORT_1");
    config_free(c);
    config_free(loaded(CONFIG_CONTROLLER, NULL, environment, NO_SETS));
}

/* A shell may still have what was exported for the flotilla command. */
TEST(what_comes_from_the_environment_is_known)
{
    static const char *const environment[] = { "FLOTILLA_CONTROLLERS=127.0.0.1:19401", "PATH=/bin",
                                               "FLOTILLA_BOOTSTRAP=a:1", "FLOTILLA_RACK=a", NULL };
    struct config *c =
        loaded(CONFIG_BROKER, "controllers: [127.0.0.1:9190]\n", environment, NO_SETS);
    assert_string_equal(config_variables(c), "FLOTILLA_CONTROLLERS, FLOTILLA_RACK");
    config_free(c);
    c = loaded(CONFIG_BROKER, "controllers: [127.0.0.1:9190]\n", NO_ENVIRONMENT, NO_SETS);
    assert_string_equal(config_variables(c), "");
    config_free(c);
}

TEST(environment_and_set_change_and_add_single_listeners)
{
    static const char *const environment[] = { "FLOTILLA_LISTENERS__KAFKA__BIND=127.0.0.1:1001",
                                               NULL };
    const char *const sets[] = { "listeners.more.bind=127.0.0.1:1003",
                                 "listeners.more.advertised=[::1]:1004", NULL };
    struct config *c = loaded(CONFIG_BROKER, NULL, environment, sets);
    const struct config_listeners *all = &config_broker(c)->listeners;
    assert_int_equal(all->count, 3);
    assert_int_equal(all->item[0].advertised.port, 1001);
    assert_int_equal(all->item[1].bind.port, 9093);
    assert_string_equal(all->item[2].name, "more");
    assert_string_equal(all->item[2].advertised.host, "::1");
    config_free(c);
}

TEST(a_variable_of_another_program_is_passed_over)
{
    static const char *const environment[] = { "FLOTILLA_RACK=a", "FLOTILLA_COMMAND_TIMEOUT=5s",
                                               "FLOTILLA_LISTENERS__KAFKA__BIND=127.0.0.1:1",
                                               "FLOTILLA_BOOTSTRAP=127.0.0.1:9092", NULL };
    struct config *c = loaded(CONFIG_CONTROLLER, NULL, environment, NO_SETS);
    assert_int_equal(config_controller(c)->command_timeout_ms, 5000);
    config_free(c);
    c = loaded(CONFIG_BROKER, NULL, environment, NO_SETS);
    assert_string_equal(config_broker(c)->rack, "a");
    config_free(c);
}

/* ---- refusals by source ------------------------------------------------------------------------ */

TEST(an_unknown_key_is_refused_where_it_stands_with_what_was_meant)
{
    static const char *const cases[][2] = {
        { "rack: a\nnodeid: 2\n", "c.yaml:2:1: nodeid: unknown key; did you mean node_id?" },
        { "partitions: 2\n", "c.yaml:1:1: partitions: unknown key; did you mean num.partitions?" },
        { "\n\nlog:\n  retention:\n    mss: 1\n",
          "c.yaml:5:5: log.retention.mss: unknown key; did you mean log.retention.ms? It is in "
          "milliseconds, unless it has a unit as in 7d." },
        { "log: {retentoin: {ms: 1}}\n",
          "c.yaml:1:7: log.retentoin: unknown key; did you mean log.retention.ms? It is in "
          "milliseconds, unless it has a unit as in 7d." },
        { "listeners:\n  a:\n    bin: 127.0.0.1:1\n",
          "c.yaml:3:5: listeners.a.bin: unknown key; did you mean listeners.a.bind?" },
        { "zookeeper: localhost\n", "c.yaml:1:1: zookeeper: unknown key; --help lists all keys" },
        { "\"\\x1b[2J\": 1\n", "c.yaml:1:1: \\x1b[2J: unknown key; --help lists all keys" },
        { "listen: 127.0.0.1:1\n",
          "c.yaml:1:1: listen: is an option of flotilla-controller, not of flotilla-broker" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_broker_file_refused(cases[i][0], cases[i][1]);
    assert_controller_file_refused(
        "node_id: 1\nlisteners: {}\n",
        "c.yaml:2:1: listeners: is an option of flotilla-broker, not of flotilla-controller; "
        "use listen");
}

TEST(a_key_given_twice_is_refused_with_the_line_of_the_first)
{
    static const char *const cases[][2] = {
        { "node_id: 1\nrack: a\nnode_id: 1\n",
          "c.yaml:3:1: node_id: is set twice, first on line 1" },
        { "log:\n  roll.ms: 1d\nlog.roll.ms: 1d\n",
          "c.yaml:3:1: log.roll.ms: is set twice, first on line 2" },
        { "log: {roll.ms: 1d}\nlog: {segment.bytes: 1MiB}\n",
          "c.yaml:2:1: log: is set twice, first on line 1" },
        { "listeners:\n  a: {bind: 127.0.0.1:1}\n  a: {kind: control}\n",
          "c.yaml:3:3: listeners.a: is set twice, first on line 2" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_broker_file_refused(cases[i][0], cases[i][1]);
}

TEST(a_value_of_the_wrong_type_is_refused_where_it_stands)
{
    static const char *const cases[][2] = {
        { "node_id: one\n",
          "c.yaml:1:10: node_id: 'one' is not a whole number; allowed: 0 to 2147483647" },
        { "insecure: maybe\n", "c.yaml:1:11: insecure: 'maybe' is not a boolean; allowed: true or "
                               "false" },
        { "node_id:\n  - 1\n",
          "c.yaml:2:3: node_id: expected a single value; an IPv6 address needs quotes" },
        { "node_id: {a: 1}\n",
          "c.yaml:1:10: node_id: expected a single value; an IPv6 address needs quotes" },
        { "node_id:\nrack: a\n",
          "c.yaml:1:9: node_id: has no value; remove the line to use the default" },
        { "rack: ~\n", "c.yaml:1:7: rack: has no value, because YAML reads ~ and null as "
                       "nothing; put it in quotes" },
        { "allow: [[::1]]\n",
          "c.yaml:1:9: allow: expected a single value; an IPv6 address needs quotes" },
        { "allow: [ ~ ]\n",
          "c.yaml:1:10: allow: has no value, because YAML reads ~ and null as nothing; put it "
          "in quotes" },
        { "listeners: [a]\n", "c.yaml:1:12: listeners: expected a section of key: value lines; "
                              "a listener is written as listeners.<name>.bind: HOST:PORT" },
        { "log: 1\n", "c.yaml:1:6: log: expected a section of key: value lines" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_broker_file_refused(cases[i][0], cases[i][1]);
}

TEST(an_impossible_value_is_refused_with_what_is_allowed)
{
    static const char *const cases[][2] = {
        { "node_id: -1\n", "c.yaml:1:10: node_id: '-1' is out of range; allowed: 0 to 2147483647" },
        { "num.partitions: 0\n",
          "c.yaml:1:17: num.partitions: '0' is out of range; allowed: 1 to 10000" },
        { "default.replication.factor: 6\n",
          "c.yaml:1:29: default.replication.factor: '6' is out of range; allowed: -1, or 1 to 5" },
        { "default.replication.factor: 0\n",
          "c.yaml:1:29: default.replication.factor: '0' is out of range; allowed: -1, or 1 to 5" },
        { "memory: 1KiB\n",
          "c.yaml:1:9: memory: '1KiB' is out of range; allowed: 16MiB to 1TiB, with a unit such "
          "as KiB, MiB, GiB, MB or GB" },
        { "memory: 64XB\n", "c.yaml:1:9: memory: '64XB' has an unknown unit; allowed: 16MiB to "
                            "1TiB, with a unit such as KiB, MiB, GiB, MB or GB" },
        { "election_timeout: 750\n",
          "c.yaml:1:19: election_timeout: '750' has no unit; allowed: 300ms to 1m, in ms, s, m, h "
          "or d" },
        { "sync: never\n",
          "c.yaml:1:7: sync: 'never' is not a known value; allowed: auto, file or filesystem" },
        { "data: ''\n", "c.yaml:1:7: data: '' is too short; allowed: text of 1 to 511 bytes" },
        { "http: 127.0.0.1\n", "c.yaml:1:7: http: '127.0.0.1' has no port; allowed: HOST:PORT, "
                               "as in 10.0.0.1:9092 or \"[::1]:9092\"" },
        { "http: 127.0.0.1:0\n", "c.yaml:1:7: http: '127.0.0.1:0' has an invalid port; allowed: "
                                 "HOST:PORT, as in 10.0.0.1:9092 or \"[::1]:9092\"" },
        { "allow:\n  - ::1\n  - 10.0.0.1/8\n",
          "c.yaml:3:5: allow: '10.0.0.1/8' has bits set beyond its prefix; allowed: up to 64 "
          "addresses and networks, as in 10.1.2.3, 10.1.0.0/16, fd00::/8" },
        { "controllers: [a:1, b:1]\n",
          "c.yaml:1:1: controllers: has an even number of entries; allowed: 1, 3 or 5 different "
          "controllers, each HOST:PORT or ID@HOST:PORT" },
        { "controllers: []\n",
          "c.yaml:1:1: controllers: has no entries; allowed: 1, 3 or 5 different controllers, "
          "each HOST:PORT or ID@HOST:PORT" },
        { "controllers:\n  - 1@a:1\n  - 1@b:1\n  - 3@c:1\n",
          "c.yaml:3:5: controllers: '1@b:1' repeats the node id of an earlier entry; allowed: "
          "1, 3 or 5 different controllers, each HOST:PORT or ID@HOST:PORT" },
        { "controllers: [a:1, A:1, c:1]\n",
          "c.yaml:1:20: controllers: 'A:1' repeats the address of an earlier entry; allowed: 1, "
          "3 or 5 different controllers, each HOST:PORT or ID@HOST:PORT" },
        { "controllers: [a:1, b:1, c:1, d:1, e:1, f:1, g:1]\n",
          "c.yaml:1:40: controllers: 'f:1' exceeds the maximum number of entries; allowed: 1, 3 "
          "or 5 different controllers, each HOST:PORT or ID@HOST:PORT" },
        { "listeners:\n  Ext: {bind: 127.0.0.1:1}\n",
          "c.yaml:2:3: listeners: 'Ext' is not a valid listener name; allowed: up to 32 "
          "characters from a-z, 0-9 and -, beginning with a letter" },
        { "listeners: {a: {}, b: {}, c: {}, d: {}, e: {}, f: {}, g: {}, h: {}, i: {}}\n",
          "c.yaml:1:69: listeners: 'i' exceeds the maximum number of entries; allowed: up to 8" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_broker_file_refused(cases[i][0], cases[i][1]);
    assert_controller_file_refused(
        "controllers: [a:1]\n",
        "c.yaml:1:15: controllers: 'a:1' has no node id; allowed: 1, 3 or 5 different "
        "controllers, each ID@HOST:PORT, as in 1@10.0.0.1:9190");
}

TEST(a_value_is_shown_escaped_and_cut)
{
    assert_broker_file_refused(
        "rack: \"a\\nb\"\n",
        "c.yaml:1:7: rack: 'a\\x0ab' contains control characters; allowed: text of 0 to 255 "
        "bytes");
    char text[1200] = "node_id: ";
    memset(text + strlen(text), 'x', 1000);
    struct config *c;
    struct err err;
    assert_int_equal(load(CONFIG_BROKER, text, NO_ENVIRONMENT, NO_SETS, &c, &err), STATUS_INVALID);
    assert_non_null(strstr(err.text, "xxx...' is not a whole number; allowed: 0 to 2147483647"));
}

TEST(a_refusal_names_the_variable_or_the_set)
{
    static const char *const variables[][2] = {
        { "FLOTILLA_NUM__PARTITIONS=0", "environment FLOTILLA_NUM__PARTITIONS: num.partitions: '0' "
                                        "is out of range; allowed: 1 to 10000" },
        { "FLOTILLA_ALLOW=::1,,::2",
          "environment FLOTILLA_ALLOW: allow: '' is not an IP address (host names are not "
          "supported here); allowed: up to 64 addresses and networks, as in 10.1.2.3, "
          "10.1.0.0/16, fd00::/8" },
    };
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        const char *const environment[] = { variables[i][0], NULL };
        assert_refused(CONFIG_BROKER, NULL, environment, NO_SETS, variables[i][1]);
    }
    static const char *const sets[][2] = {
        { "num.partitions=x",
          "--set: num.partitions: 'x' is not a whole number; allowed: 1 to 10000" },
        { "num.partitons=1", "--set: num.partitons: unknown key; did you mean num.partitions?" },
        { "listeners.kafka=1", "--set: listeners.kafka: is a section; set one of its keys, such "
                               "as listeners.<name>.bind" },
        { "rack", "--set: 'rack' has no equals sign; write KEY=VALUE" },
        { "=1", "--set: : unknown key; --help lists all keys" },
    };
    for (size_t i = 0; i < sizeof sets / sizeof sets[0]; i++) {
        const char *const list[] = { sets[i][0], NULL };
        assert_refused(CONFIG_BROKER, NULL, NO_ENVIRONMENT, list, sets[i][1]);
    }
}

TEST(a_file_too_large_to_be_one_is_refused_unread)
{
    char *text = malloc(CONFIG_FILE_BYTES_MAX + 2);
    memset(text, '#', CONFIG_FILE_BYTES_MAX + 1);
    text[CONFIG_FILE_BYTES_MAX + 1] = '\0';
    assert_broker_file_refused(text, "c.yaml: the file is larger than the limit of 1 MiB; check "
                                     "that it is a configuration file");
    free(text);
}
