#include "controller/console/pins.h"

#include "controller/cli/commands/mirror/mirror_change.h"
#include "controller/cli/commands/security/user_commands.h"
#include "controller/console/view_registry.h"
#include "controller/console/views.h"

/* A subject has no id. Its versions are what a deletion removes, and what a new schema is compared with. */
static int identify_subject(struct cli *cli, const struct pin *pin, json_t **id)
{
    struct registry_reply reply;
    int failed = view_registry_get(
        cli, view_registry_target(cli, slice_of_text(pin->name), "/versions?deleted=true"), &reply);
    *id = reply.body;
    return failed;
}

static const struct pin_kind subject_kind = { "subject", "has got other versions",
                                              identify_subject };

static bool parse_pin(struct cli *cli, const json_t *object, struct pin *out)
{
    static const struct pin_kind *const kinds[] = { &topic_pin_kind, &mirror_pin_kind,
                                                    &subject_kind, &user_pin_kind, NULL };
    const char *name = view_name(cli, object, "name");
    if (name != NULL && name[0] != '\0' && strlen(name) <= INT16_MAX)
        for (size_t i = 0; kinds[i] != NULL; i++) {
            *out = (struct pin){ kinds[i], name };
            if (slice_equal_text(show_string(json_object_get(object, "kind")), kinds[i]->name))
                return true;
        }
    cli_fail(cli, CLI_USAGE, "a pin needs a known kind and a name");
    return false;
}

int view_pins(struct cli *cli, const json_t *parameters)
{
    json_t *objects = json_object_get(parameters, "objects");
    for (size_t i = 0; i < json_array_size(objects); i++) {
        json_t *object = json_array_get(objects, i), *id = NULL;
        struct pin pin = { 0 };
        int failed = parse_pin(cli, object, &pin) ? pin.kind->identify(cli, &pin, &id) : CLI_USAGE;
        if (failed != CLI_DONE) return failed;
        if (id != NULL) json_object_set_new(object, "id", id);
    }
    return view_print(cli, json_is_array(objects) ? json_incref(objects) : json_array());
}

int pins_check(struct cli *cli, const json_t *pins, bool *is_stale)
{
    for (size_t i = 0; i < json_array_size(pins); i++) {
        const json_t *object = json_array_get(pins, i);
        const char *change = NULL;
        struct pin pin = { 0 };
        if (!parse_pin(cli, object, &pin)) return CLI_USAGE;
        int failed = pin_find_change(cli, &pin, json_object_get(object, "id"), &change);
        if (failed != CLI_DONE) return failed;
        *is_stale = change != NULL;
        if (*is_stale)
            return cli_fail(cli, CLI_EXISTS,
                            "nothing was changed, because %s %s %s in the meantime", pin.kind->name,
                            pin.name, change);
    }
    return CLI_DONE;
}
