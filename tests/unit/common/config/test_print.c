#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdlib.h>
#include <string.h>

static void assert_same_when_loaded_again(enum config_program program, const char *text,
                                          const char *const *sets)
{
    struct config *c = loaded(program, text, NO_ENVIRONMENT, sets);
    char *printed = config_print(c);
    struct config *again = loaded(program, printed, NO_ENVIRONMENT, NO_SETS);
    char *printed_again = config_print(again);
    if (program == CONFIG_BROKER)
        assert_memory_equal(config_broker(c), config_broker(again), sizeof(struct config_broker));
    else
        assert_memory_equal(config_controller(c), config_controller(again),
                            sizeof(struct config_controller));
    assert_null(strstr(printed_again, "# default"));
    config_free(c);
    config_free(again);
    free(printed);
    free(printed_again);
}

TEST(what_is_printed_loads_again_as_the_same_values)
{
    const char *const sets[] = { "rack=a \"b\" \\ #: c",
                                 "insecure=true",
                                 "listeners.kafka.bind=[::]:1",
                                 "listeners.kafka.advertised=h:1",
                                 "allow=::1,10.0.0.0/8,fd00::/8",
                                 "controllers=1@[::1]:1,b:2,3@c:3",
                                 "log.retention.ms=-1",
                                 "log.retention.bytes=12345",
                                 "election_timeout=1501ms",
                                 "sync=filesystem",
                                 NULL };
    const char *const newcomer[] = { "node_id=4", "advertised=[::1]:9",
                                     "controllers=1@a:1,2@b:1,3@c:1", "data=null", NULL };
    assert_same_when_loaded_again(CONFIG_BROKER, NULL, NO_SETS);
    assert_same_when_loaded_again(CONFIG_BROKER, NULL, sets);
    assert_same_when_loaded_again(CONFIG_CONTROLLER, NULL, NO_SETS);
    assert_same_when_loaded_again(CONFIG_CONTROLLER, NULL, newcomer);
}

TEST(every_value_has_its_source_beside_it)
{
    const char *const environment[] = { "FLOTILLA_LISTENERS__KAFKA__BIND=127.0.0.1:7", NULL };
    const char *const sets[] = { "rack=r", NULL };
    struct config *c =
        loaded(CONFIG_BROKER, "num.partitions: 3\nallow:\n  - 10.1.2.3\n", environment, sets);
    char *printed = config_print(c);
    static const char *const lines[] = {
        "\nnode_id: 1                                          # default\n",
        "\nrack: r                                             # --set\n",
        "\nnum.partitions: 3                                   # c.yaml:1:17\n",
        "\nallow: [10.1.2.3]                                   # c.yaml:2:1\n",
        "\n    bind: 127.0.0.1:7                               "
        "# environment FLOTILLA_LISTENERS__KAFKA__BIND\n",
    };
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
        assert_non_null(strstr(printed, lines[i]));
    free(printed);
    config_free(c);
}

TEST(a_file_name_cannot_break_the_comments)
{
    struct config_sources from = { .program = CONFIG_BROKER,
                                   .file_name = "a\nrack: b",
                                   .file_text = slice_of_text("node_id: 2\n") };
    struct config *c;
    struct err err;
    assert_int_equal(config_load(&from, &c, &err), STATUS_OK);
    char *printed = config_print(c);
    assert_non_null(strstr(printed, "# a?rack: b:1:10\n"));
    free(printed);
    config_free(c);
}
