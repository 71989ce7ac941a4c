#include "controller/console/pins.h"

#include "controller/cli/client/topic_status.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/console/view_registry.h"
#include "controller/console/views.h"

/* Each of these leaves *id NULL if there is no such object. */

static int identify_topic(struct cli *cli, const char *name, json_t **id)
{
    struct uuid topic_id;
    int failed = topic_status_id(cli, name, &topic_id);
    if (!uuid_is_zero(topic_id)) *id = show_uuid(topic_id);
    return failed;
}

static int identify_mirror(struct cli *cli, const char *name, json_t **id)
{
    struct describe_mirrors_mirror mirror;
    int failed = mirror_describe(cli, name, 0, &cli->arena, &mirror);
    if (failed == CLI_DONE) *id = json_integer(mirror.created_ms);
    return failed;
}

/* A subject has no id. Its versions are what a deletion removes, and what a new schema is compared with. */
static int identify_subject(struct cli *cli, const char *name, json_t **id)
{
    struct registry_reply reply;
    int failed =
        view_registry_get(cli,
                          view_registry_target(cli, slice_of_text(name), "/versions?deleted=true"),
                          &reply);
    *id = reply.body;
    return failed;
}

static const struct kind {
    const char *name, *change;
    int (*identify)(struct cli *cli, const char *name, json_t **id);
} kinds[] = {
    { "topic", "was deleted and created again", identify_topic },
    { "mirror", "was deleted and created again", identify_mirror },
    { "subject", "has got other versions", identify_subject },
};

/* The caller releases *id. */
static int identify(struct cli *cli, const json_t *object, const struct kind **kind, json_t **id)
{
    const char *name = view_name(cli, object, "name");
    *id = NULL;
    if (name != NULL && name[0] != '\0' && strlen(name) <= INT16_MAX)
        for (*kind = kinds; *kind < kinds + sizeof kinds / sizeof *kinds; ++*kind)
            if (slice_equal_text(show_string(json_object_get(object, "kind")), (*kind)->name))
                return (*kind)->identify(cli, name, id);
    cli_fail(cli, CLI_USAGE, "a pin needs a known kind and a name");
    return CLI_USAGE;
}

int view_pins(struct cli *cli, const json_t *parameters)
{
    json_t *objects = json_object_get(parameters, "objects"), *object, *id;
    const struct kind *kind;
    size_t i;
    json_array_foreach(objects, i, object)
    {
        int failed = identify(cli, object, &kind, &id);
        if (failed != CLI_DONE) return failed;
        if (id != NULL) json_object_set_new(object, "id", id);
    }
    return view_print(cli, json_is_array(objects) ? json_incref(objects) : json_array());
}

int pins_check(struct cli *cli, const json_t *pins, bool *is_stale)
{
    for (size_t i = 0; i < json_array_size(pins); i++) {
        const json_t *pin = json_array_get(pins, i), *shown = json_object_get(pin, "id");
        const struct kind *kind;
        json_t *id;
        int failed = identify(cli, pin, &kind, &id);
        if (failed != CLI_DONE) return failed;
        *is_stale = id != shown && !json_equal(id, shown);
        const char *change = id == NULL      ? "was deleted, or hidden from you,"
                             : shown == NULL ? "was created"
                                             : kind->change;
        json_decref(id);
        if (*is_stale)
            return cli_fail(cli, CLI_EXISTS,
                            "nothing was changed, because %s %s %s in the meantime", kind->name,
                            view_name(cli, pin, "name"), change);
    }
    return CLI_DONE;
}
