#include "controller/recovery/catch_up.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "controller/recovery/survey.h"
#include "controller/state/image.h"
#include "controller/state/merge_image.h"

struct catch_up {
    struct catch_up_opts opts;
    struct arena arena;
    struct cluster_image nodes; /* of version 0, so that the survey returns a broker's metadata */
    struct survey *survey;
    char *report;
};

/* A deposed leader's log can end with entries that never committed. Its version is then too high,
 * and only the term shows that the brokers have moved on. */
static bool is_newer(const struct cluster_image *image, const struct store_facts *tables)
{
    if (image->version == 0 || image->version == tables->version) return false;
    return image->version > tables->applied_index || image->term > tables->applied_term;
}

static enum status merge(struct store *store, struct cluster_image image, struct text *report,
                         struct err *err)
{
    struct merge_summary m;
    if (image.version <= store_facts(store)->applied_index)
        image.version = store_facts(store)->applied_index + 1;
    enum status s = merge_image(store, &image, &m, err);
    text_add(report,
             "Their metadata was newer and was merged. Topics adopted with their records: "
             "%u. Topics deleted: %u.\n"
             "Repeat a rebalance, decommission or maintenance that was running.\n",
             m.topics_adopted, m.topics_deleted);
    if (m.lacks_schemas)
        text_add(report,
                 "Warning: this controller has missed schemas, and brokers keep none. "
                 "Import them with their old ids; see docs/reference/schema-registry.md.\n");
    if (m.lacks_credentials)
        text_add(report, "Users and passwords are those of this controller, because brokers "
                         "send them only over TLS or loopback.\n");
    return s;
}

static void on_surveyed(void *owner)
{
    struct catch_up *c = owner;
    const struct survey_result *found = survey_result(c->survey);
    struct text report = { 0 };
    struct err err = { { 0 } };
    enum status s = STATUS_OK;
    if (found->brokers > 0 && !survey_has_majority(found) && !c->opts.is_forced) {
        s = STATUS_UNREACHABLE;
        err_set(&err, "only %u of %u brokers responded. Not reached: %.400s", found->responded,
                found->brokers, found->silent.text);
    }
    if (s != STATUS_OK || c->opts.is_dry_run) {
        c->opts.cb(c->opts.owner, s, &err);
        return;
    }
    text_add(&report, "%u of %u brokers responded.\n", found->responded, found->brokers);
    if (is_newer(found->newest, store_facts(c->opts.store)))
        s = merge(c->opts.store, *found->newest, &report, &err);
    if (found->responded < found->brokers)
        text_add(&report, "Not reached: %s.\n", found->silent.text);
    if (found->responded < found->brokers || found->brokers == 0)
        text_add(
            &report,
            "Possibly lost: changes that only the other controllers and unreached "
            "brokers knew. Their records stay\non the brokers, and `flotilla cluster "
            "status` lists the topics to adopt.\n"
            "Empty the data directory of any broker that `flotilla partition recover` has given up.\n");
    c->report = text_take(&report);
    c->opts.cb(c->opts.owner, s, &err);
}

struct catch_up *catch_up_start(const struct catch_up_opts *opts)
{
    struct catch_up *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->opts = *opts;
    arena_init(&c->arena, LIMIT_REQUEST_ARENA_BYTES);
    cluster_image_init(&c->nodes);
    enum status s = image_add_nodes(opts->store, &c->arena, &(struct image_live){ 0 }, &c->nodes);
    ASSERT(s == STATUS_OK); /* LIMIT_BROKERS is far below the arena's limit */
    c->survey = survey_start(&(struct survey_opts){ .env = opts->env,
                                                    .account = opts->account,
                                                    .self = opts->self,
                                                    .backup = &c->nodes,
                                                    .ends_at_majority = opts->is_dry_run,
                                                    .cb = on_surveyed,
                                                    .owner = c });
    return c;
}

bool catch_up_lacks_brokers(const struct catch_up *c)
{
    return c->opts.is_forced && !survey_has_majority(survey_result(c->survey));
}

const char *catch_up_report(const struct catch_up *c)
{
    return c->report;
}

void catch_up_free(struct catch_up *c)
{
    if (c == NULL) return;
    survey_free(c->survey);
    arena_close(&c->arena);
    free(c->report);
    free(c);
}
