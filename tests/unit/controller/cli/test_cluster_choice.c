#include "common/config/config.h"
#include "controller/cli/arguments/cluster_choice.h"
#include "tests/lib/c/test.h"

TEST(without_a_source_the_default_controller_is_chosen)
{
    struct cluster_source sources[CLUSTER_FROM_DEFAULT] = { { .label = "the command line" } };
    struct cluster_choice choice = cluster_choose(sources);
    assert_string_equal(choice.controllers, CONFIG_DEFAULT_CONTROLLER_ADDRESS);
    assert_null(choice.overruled);
}

TEST(the_earlier_source_gives_all_addresses_and_the_later_one_is_named)
{
    for (int first = 0; first < CLUSTER_FROM_DEFAULT; first++)
        for (int second = first + 1; second < CLUSTER_FROM_DEFAULT; second++) {
            struct cluster_source sources[CLUSTER_FROM_DEFAULT] = { { 0 } };
            sources[first] = (struct cluster_source){ "first", .bootstrap = "a:1" };
            sources[second] = (struct cluster_source){ "second", "b:2", "b:1" };
            struct cluster_choice choice = cluster_choose(sources);
            assert_string_equal(choice.bootstrap, "a:1");
            assert_null(choice.controllers);
            assert_string_equal(choice.overruled, "second");
        }
}

TEST(sources_that_share_an_address_agree)
{
    struct cluster_source sources[CLUSTER_FROM_DEFAULT] = {
        [CLUSTER_FROM_PROFILE] = { "profile", .controllers = "b:2" },
        [CLUSTER_FROM_VARIABLES] = { "variables", .controllers = "a:2, b:2" },
    };
    assert_null(cluster_choose(sources).overruled);
}
