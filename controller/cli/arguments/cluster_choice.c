#include "controller/cli/arguments/cluster_choice.h"

#include "common/config/config.h"
#include "common/config/list.h"

static bool share_an_address(const char *left, const char *right)
{
    struct slice a, b;
    if (left == NULL || right == NULL) return false;
    for (struct slice as = slice_of_text(left); config_list_next(&as, &a);)
        for (struct slice bs = slice_of_text(right); config_list_next(&bs, &b);)
            if (slice_equal(a, b)) return true;
    return false;
}

static bool disagrees(const struct cluster_choice *chosen, const struct cluster_source *other)
{
    if (other->label == NULL || share_an_address(chosen->controllers, other->controllers) ||
        share_an_address(chosen->bootstrap, other->bootstrap))
        return false;
    /* A broker's address cannot be compared with a controller's. That doubt deserves a warning only
     * if the command line does not show the winning address. */
    return chosen->origin != CLUSTER_FROM_OPTIONS ||
           (chosen->controllers != NULL && other->controllers != NULL) ||
           (chosen->bootstrap != NULL && other->bootstrap != NULL);
}

struct cluster_choice cluster_choose(const struct cluster_source sources[CLUSTER_FROM_DEFAULT])
{
    struct cluster_choice choice = { .origin = CLUSTER_FROM_DEFAULT,
                                     .label = "the default",
                                     .controllers = CONFIG_DEFAULT_CONTROLLER_ADDRESS };
    for (enum cluster_origin origin = 0; origin < CLUSTER_FROM_DEFAULT && choice.overruled == NULL;
         origin++) {
        const struct cluster_source *s = &sources[origin];
        if (choice.origin == CLUSTER_FROM_DEFAULT &&
            (s->controllers != NULL || s->bootstrap != NULL))
            choice = (struct cluster_choice){ origin, s->label, s->controllers, s->bootstrap,
                                              .overruled = NULL };
        else if (choice.origin < origin && disagrees(&choice, s))
            choice.overruled = s->label;
    }
    return choice;
}
