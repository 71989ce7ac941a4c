#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#define LISTENERS(kafka, control)                                                                  \
    "listeners:\n  k: {bind: '" kafka "'}\n  c: {kind: control, bind: '" control "'}\n"

TEST(a_listener_beyond_loopback_needs_to_be_told_insecure)
{
    static const char why[] =
        "is not a loopback address, and connections are not both encrypted and authenticated. Use a loopback address";
    static const char *const beyond[] = { "10.0.0.1:1", "host:1", "[fd00::1]:1" };
    static const char *const loopback[] = { "127.1.2.3:1", "localhost:1", "[::1]:1" };
    char set[64], insecure[] = "insecure=true", expected[320];
    const char *const sets[] = { set, NULL }, *const both[] = { set, insecure, NULL };
    for (size_t i = 0; i < 3; i++) {
        snprintf(set, sizeof set, "listeners.kafka.bind=%s", beyond[i]);
        snprintf(
            expected, sizeof expected,
            "--set: listeners.kafka.bind: '%s' %s, give the listener tls and authentication, or accept the risk with insecure: true",
            beyond[i], why);
        assert_refused(CONFIG_BROKER, NULL, NO_ENVIRONMENT, sets, expected);
        config_free(loaded(CONFIG_BROKER, NULL, NO_ENVIRONMENT, both));
        snprintf(set, sizeof set, "listeners.kafka.bind=%s", loopback[i]);
        config_free(loaded(CONFIG_BROKER, NULL, NO_ENVIRONMENT, sets));
    }
    snprintf(set, sizeof set, "http=0.0.0.0:1");
    snprintf(
        expected, sizeof expected,
        "--set: http: '0.0.0.0:1' %s, set http_tls and http_token_file (or http_insecure), or accept the risk with insecure: true",
        why);
    assert_refused(CONFIG_CONTROLLER, NULL, NO_ENVIRONMENT, sets, expected);
    config_free(loaded(CONFIG_CONTROLLER, NULL, NO_ENVIRONMENT, both));
    assert_controller_file_refused(
        "\nlisten: 10.0.0.1:1\n",
        "c.yaml:2:9: listen: '10.0.0.1:1' is not a loopback address, "
        "and connections are not both encrypted and authenticated. "
        "Use a loopback address, set tls.cluster: require, or accept the risk with insecure: "
        "true");
}

TEST(a_wildcard_needs_an_address_that_others_are_told)
{
    assert_broker_file_refused("insecure: true\n" LISTENERS("0.0.0.0:1", "127.0.0.1:2"),
                               "c.yaml:3:13: listeners.k.bind: '0.0.0.0:1' is a wildcard "
                               "address; set listeners.k.advertised to the address that others "
                               "should connect to");
    assert_broker_file_refused("listeners:\n"
                               "  k: {bind: 127.0.0.1:1, advertised: '[::]:1'}\n",
                               "c.yaml:2:38: listeners.k.advertised: '[::]:1' is a wildcard "
                               "address, to which others cannot connect; allowed: a name or an "
                               "address of this machine");
    assert_controller_file_refused("insecure: true\nlisten: '[::]:1'\n",
                                   "c.yaml:2:9: listen: '[::]:1' is a wildcard address; set "
                                   "controllers or advertised to the address that others should "
                                   "connect to");
    assert_controller_file_refused("advertised: 0.0.0.0:1\n",
                                   "c.yaml:1:13: advertised: '0.0.0.0:1' is a wildcard address, "
                                   "to which others cannot connect; allowed: a name or an "
                                   "address of this machine");
    assert_broker_file_refused("controllers: [0.0.0.0:1]\n",
                               "c.yaml:1:15: controllers: '0.0.0.0:1' is a wildcard address, to "
                               "which others cannot connect; allowed: 1, 3 or 5 different "
                               "controllers, each HOST:PORT or ID@HOST:PORT");
}

TEST(sessions_that_no_consumer_can_have_are_refused)
{
    assert_broker_file_refused("group.max.session.timeout.ms: 5s\n",
                               "c.yaml:1:31: group.max.session.timeout.ms: '5000ms' is below "
                               "group.min.session.timeout.ms");
    assert_broker_file_refused("group.min.session.timeout.ms: 1h\n",
                               "c.yaml:1:31: group.min.session.timeout.ms: '3600000ms' is above "
                               "group.max.session.timeout.ms");
}

TEST(two_sockets_on_one_port_are_refused)
{
    assert_broker_file_refused(LISTENERS("127.0.0.1:1", "127.0.0.1:1"),
                               "c.yaml:3:28: listeners.c.bind: '127.0.0.1:1' is already used by "
                               "listeners.k.bind; choose another port");
    assert_broker_file_refused("insecure: true\nhttp: '[::]:1'\n"
                               "listeners:\n"
                               "  c: {kind: control, bind: 127.0.0.1:2}\n"
                               "  k: {bind: 127.0.0.1:1}\n",
                               "c.yaml:2:7: http: '[::]:1' is already used by listeners.k.bind; "
                               "choose another port");
    assert_controller_file_refused("http: localhost:9190\n",
                                   "c.yaml:1:7: http: 'localhost:9190' is already used by "
                                   "listen; choose another port");
    assert_controller_file_refused("listen: 127.0.0.1:9645\n",
                                   "c.yaml:1:9: listen: '127.0.0.1:9645' is already used by "
                                   "http; choose another port");
    config_free(
        loaded(CONFIG_BROKER, LISTENERS("127.0.0.1:1", "127.0.0.2:1"), NO_ENVIRONMENT, NO_SETS));
}

TEST(a_broker_has_one_control_listener_and_at_least_one_for_kafka)
{
    const char *const sets[] = { "listeners.more.kind=control", "listeners.more.bind=127.0.0.1:1",
                                 NULL };
    static const char *const environment[] = { "FLOTILLA_LISTENERS__KAFKA__KIND=control", NULL };
    assert_broker_file_refused("listeners: {k: {bind: 127.0.0.1:1}}\n",
                               "c.yaml:1:1: listeners: exactly one listener must have kind "
                               "control, for controllers and other brokers");
    assert_broker_file_refused("node_id: 1\nlisteners: {}\n",
                               "c.yaml:2:1: listeners: no listener has kind kafka, so clients "
                               "could not connect; add one");
    assert_refused(CONFIG_BROKER, NULL, NO_ENVIRONMENT, sets,
                   "--set: listeners: exactly one listener must have kind control, for "
                   "controllers and other brokers");
    assert_refused(CONFIG_BROKER, NULL, environment, NO_SETS,
                   "environment FLOTILLA_LISTENERS__KAFKA__KIND: listeners: no listener has "
                   "kind kafka, so clients could not connect; add one");
}

TEST(clients_have_no_listener_called_control)
{
    assert_broker_file_refused("listeners:\n"
                               "  peers: {kind: control, bind: 127.0.0.1:2}\n"
                               "  control: {bind: 127.0.0.1:1}\n",
                               "c.yaml:3:3: listeners.control: has kind kafka, but this name is "
                               "reserved for kind control; rename it or set kind: control");
}

TEST(a_listener_without_an_address_is_refused_where_it_is_named)
{
    const char *const sets[] = { "listeners.more.kind=kafka", NULL };
    assert_broker_file_refused("listeners:\n  k:\n    kind: kafka\n",
                               "c.yaml:2:3: listeners.k: has no bind address; add bind: "
                               "HOST:PORT");
    assert_refused(CONFIG_BROKER, NULL, NO_ENVIRONMENT, sets,
                   "--set: listeners.more: has no bind address; add bind: HOST:PORT");
}

TEST(a_controller_is_one_of_its_list_or_a_newcomer_that_says_so)
{
    static const char list[] = "controllers: [1@127.0.0.1:9190, 2@c2:1, 3@c3:1]\n";
    const char *const four[] = { "node_id=4", NULL };
    const char *const newcomer[] = { "node_id=4", "advertised=c4:1", NULL };
    const char *const other[] = { "advertised=c4:1", NULL };
    struct config *c = loaded(CONFIG_CONTROLLER, list, NO_ENVIRONMENT, NO_SETS);
    assert_int_equal(config_controller(c)->controllers.count, 3);
    assert_int_equal(config_controller(c)->advertised.port, 9190);
    config_free(c);
    assert_refused(CONFIG_CONTROLLER, list, NO_ENVIRONMENT, four,
                   "--set: node_id: '4' is not in controllers. Use one of the ids in that list "
                   "or, to join as a new controller, set advertised");
    assert_controller_file_refused("controllers: [2@c2:1]\n",
                                   "c.yaml:1:1: node_id: '1' is not in controllers. Use one of "
                                   "the ids in that list or, to join as a new controller, set "
                                   "advertised");
    c = loaded(CONFIG_CONTROLLER, list, NO_ENVIRONMENT, newcomer);
    assert_string_equal(config_controller(c)->advertised.host, "c4");
    assert_int_equal(config_controller(c)->controllers.count, 3);
    config_free(c);
    assert_refused(CONFIG_CONTROLLER, list, NO_ENVIRONMENT, other,
                   "--set: advertised: 'c4:1' differs from this node's address in controllers; "
                   "remove advertised or correct the list");
}

TEST(a_controller_without_a_list_is_all_of_them)
{
    const char *const sets[] = { "node_id=5", "insecure=true", "listen=[::]:1", "advertised=c5:1",
                                 NULL };
    struct config *c = loaded(CONFIG_CONTROLLER, NULL, NO_ENVIRONMENT, sets);
    const struct config_controller *k = config_controller(c);
    assert_int_equal(k->controllers.count, 1);
    assert_int_equal(k->controllers.item[0].node_id, 5);
    assert_string_equal(k->controllers.item[0].address.host, "c5");
    config_free(c);
}
